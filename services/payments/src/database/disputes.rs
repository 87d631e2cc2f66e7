//! Disputes in the database.

use super::ledger_entries::{self, LedgerEntry};
use super::values::progress;
use super::{Connection, DatabaseError, Row, Value, debtors, wallet_operations};
use crate::books::cause::{Cause, Payer};
use crate::dispute::shortfalls::Returned;
use crate::dispute::{Cost, Dispute, Part, PartState, Transaction, divide};
use crate::executor::{DEBTS, FEES, HELD};
use crate::money::Amount;
use crate::pay_in::{Order, OrderStatus};
use crate::time::Time;
use std::collections::BTreeMap;

/// Inserts a dispute that the provider reported. Returns `false` if it already exists.
///
/// # Errors
/// A database operation failed.
pub fn create(connection: &mut Connection, dispute: &Dispute) -> Result<bool, DatabaseError> {
    let added = connection.execute(
        "INSERT INTO dispute (dispute_id, provider_payment, amount, currency, dispute_status, reason, searches, created_at, failures, leased_until,
         is_foreign) VALUES ($1, $2, $3, $4, 'INQUIRY', '', $5, $6, $5, $7, $8) ON CONFLICT DO NOTHING",
        &[
            (&dispute.id).into(),
            (&dispute.payment).into(),
            dispute.amount.to_text(dispute.currency).into(),
            dispute.currency.code().into(),
            Value::Integer(0),
            dispute.created_at.into(),
            Time(0).into(),
            false.into(),
        ],
    )?;
    Ok(added > 0)
}

/// Loads a dispute, and locks it until the transaction ends.
///
/// # Errors
/// A query failed, or a row has invalid values.
pub fn load(connection: &mut Connection, id: &str) -> Result<Option<Dispute>, DatabaseError> {
    let key = [id.into()];
    let row = connection.query_one(
        "SELECT dispute_id, provider_payment, checkout_id, amount, currency, fee, dispute_status, reason, evidence_due, searches, next_poll,
         created_at, failures, due_at, stopped, is_foreign, assigned_order FROM dispute WHERE dispute_id = $1 {lock}",
        &key,
    )?;
    let Some(row) = row else { return Ok(None) };
    let parts = connection.query(
        "SELECT payment_order_id, account, amount, fee, part_state, taken, refusals, is_commission, assignment, applied, refunded,
         transferred, from_hold, next_from_hold FROM dispute_part WHERE dispute_id = $1 ORDER BY position",
        &key,
    )?;
    let part = |part: &Row| {
        Ok(Part {
            order: part.get("payment_order_id")?,
            account: part.get("account")?,
            amount: part.get("amount")?,
            fee: part.get("fee")?,
            state: part.get("part_state")?,
            taken: part.get("taken")?,
            from_hold: part.get::<Option<Amount>>("from_hold")?.unwrap_or_default(),
            next_from_hold: part.get("next_from_hold")?,
            refusals: part.get("refusals")?,
            is_commission: part.get("is_commission")?,
            assignment: part.get("assignment")?,
            applied: part.get("applied")?,
            refunded: part.get("refunded")?,
            transferred: transferred_of(part)?,
        })
    };
    Ok(Some(Dispute {
        id: row.get("dispute_id")?,
        payment: row.get("provider_payment")?,
        checkout: row.get("checkout_id")?,
        amount: row.get("amount")?,
        currency: row.get("currency")?,
        fee: row.get::<Option<Amount>>("fee")?,
        transactions: transactions(connection, id)?,
        order: row.get("assigned_order")?,
        status: row.get("dispute_status")?,
        reason: row.get("reason")?,
        evidence_due: row.get("evidence_due")?,
        parts: parts.iter().map(part).collect::<Result<_, DatabaseError>>()?,
        is_foreign: row.get("is_foreign")?,
        searches: row.get("searches")?,
        next_poll: row.get("next_poll")?,
        created_at: row.get("created_at")?,
        progress: progress(&row)?,
    }))
}

fn transferred_of(part: &Row) -> Result<BTreeMap<u32, Amount>, DatabaseError> {
    let text: String = part.get("transferred")?;
    let invalid = || DatabaseError::Content(format!("a dispute's earlier transfers: {text}"));
    let mut all = BTreeMap::new();
    for (position, amount) in serde_json::from_str::<BTreeMap<u32, String>>(&text).map_err(|_| invalid())? {
        all.insert(position, Amount::parse(&amount).map_err(|_| invalid())?);
    }
    Ok(all)
}

fn transferred_text(part: &Part) -> String {
    let entries =
        part.transferred.iter().map(|(position, amount)| (position.to_string(), amount.to_plain_text()));
    entries.collect::<serde_json::Value>().to_string()
}

fn transactions(connection: &mut Connection, id: &str) -> Result<Vec<Transaction>, DatabaseError> {
    let rows = connection.query(
        "SELECT balance_amount, balance_currency, returned, returned_fee FROM dispute_transaction WHERE dispute_id = $1 ORDER BY position",
        &[id.into()],
    )?;
    let transaction = |row: &Row| {
        let in_balance = row.get::<Option<Amount>>("balance_amount")?.zip(row.get("balance_currency")?);
        Ok(Transaction { in_balance, returned: row.get("returned")?, returned_fee: row.get("returned_fee")? })
    };
    rows.iter().map(transaction).collect()
}

fn store_transactions(connection: &mut Connection, dispute: &Dispute) -> Result<(), DatabaseError> {
    for (position, Transaction { in_balance, returned, returned_fee }) in (0_i64..).zip(&dispute.transactions)
    {
        connection.execute(
            "INSERT INTO dispute_transaction (dispute_id, position, balance_amount, balance_currency, returned, returned_fee)
             VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (dispute_id, position) DO UPDATE SET returned = excluded.returned",
            &[
                (&dispute.id).into(),
                position.into(),
                in_balance.map(|(amount, currency)| amount.to_text(currency)).into(),
                in_balance.map(|(_, currency)| currency.to_string()).into(),
                returned.map(|amount| amount.to_text(dispute.currency)).into(),
                returned_fee.to_text(dispute.currency).into(),
            ],
        )?;
    }
    Ok(())
}

/// Stores the changes from `before` to `after`, and books the resulting debts and ledger entries.
///
/// # Errors
/// A database operation failed.
pub fn store(
    connection: &mut Connection,
    before: &Dispute,
    after: &Dispute,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    if before == after {
        return Ok(());
    }
    let text = |amount: Amount| amount.to_text(after.currency);
    connection.execute(
        "UPDATE dispute SET checkout_id = $2, fee = $3, dispute_status = $4, reason = $5, evidence_due = $6, searches = $7, next_poll = $8,
         failures = $9, due_at = $10, stopped = $11, is_foreign = $12, amount = $13, returned_fee = $14, assigned_order = $15
         WHERE dispute_id = $1",
        &[
            (&after.id).into(),
            after.checkout.clone().into(),
            after.fee.map(text).into(),
            after.status.into(),
            (&after.reason).into(),
            after.evidence_due.into(),
            after.searches.into(),
            after.next_poll.into(),
            after.progress.failures.into(),
            after.progress.due.into(),
            after.progress.stopped.clone().into(),
            after.is_foreign.into(),
            text(after.amount).into(),
            after.returned().map(|returned| text(returned.fee)).into(),
            after.order.clone().into(),
        ],
    )?;
    if before.transactions != after.transactions {
        store_transactions(connection, after)?;
    }
    for (position, (index, part)) in (0_i64..).zip(after.parts.iter().enumerate()) {
        let former = before.parts.get(index);
        if former == Some(part) {
            continue;
        }
        connection.execute(
            "INSERT INTO dispute_part (dispute_id, position, payment_order_id, account, amount, fee, part_state, taken,
             refusals, is_commission, assignment, applied, refunded, transferred, from_hold, next_from_hold)
             VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16)
             ON CONFLICT (dispute_id, position)
             DO UPDATE SET part_state = excluded.part_state, taken = excluded.taken, refusals = excluded.refusals, applied = excluded.applied,
             refunded = excluded.refunded, transferred = excluded.transferred, from_hold = excluded.from_hold,
             next_from_hold = excluded.next_from_hold",
            &[
                (&after.id).into(),
                position.into(),
                (&part.order).into(),
                (&part.account).into(),
                text(part.amount).into(),
                text(part.fee).into(),
                part.state.into(),
                text(part.taken).into(),
                part.refusals.into(),
                part.is_commission.into(),
                part.assignment.into(),
                part.applied.into(),
                part.refunded.map(text).into(),
                transferred_text(part).into(),
                text(part.from_hold).into(),
                part.next_from_hold.map(text).into(),
            ],
        )?;
        let claimed = part.claim_on_hold() - former.map(Part::claim_on_hold).unwrap_or_default();
        change_hold(connection, after, &part.order, -claimed, clearing, now)?;
        match former {
            Some(former) if former.applied < part.applied => {
                book_change(connection, after, former, before.next_change(index), clearing, now)?;
            }
            Some(former) if former.state != part.state => {
                book_withdrawal(connection, after, part, clearing, now)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Adds `change` to what is held for an order of the disputed checkout.
fn change_hold(
    connection: &mut Connection,
    dispute: &Dispute,
    order: &str,
    change: Amount,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(id) = dispute.checkout.as_deref().filter(|_| !change.is_zero()) else { return Ok(()) };
    let Some(before) = super::checkouts::load(connection, id)? else { return Ok(()) };
    let mut after = before.clone();
    after.hold_mut(order).into_iter().for_each(|hold| hold.amount += change);
    // The hold may have ended meanwhile, so that what comes back is due for release.
    after.wake(now);
    super::checkouts::store(connection, &before, &after, clearing, now)
}

/// Decides what the order's hold pays in the next transfer of the part at `index`, and reserves that. `recorded`
/// is the amount if the wallet already has the transfer, and `planned` the dispute as it was when the transfer was
/// planned. The inner error says why the transfer must not be sent now.
pub(crate) fn reserve_from_hold(
    connection: &mut Connection,
    (planned, index): (&Dispute, usize),
    recorded: Option<Amount>,
    clearing: &str,
    now: Time,
) -> Result<Result<Amount, String>, DatabaseError> {
    // If another instance has finished the transfer meanwhile, a reservation would take the money from the hold twice.
    let step =
        |dispute: &Dispute| dispute.parts.get(index).map(|part| (part.state, part.applied, part.refusals));
    let Some(before) = load(connection, &planned.id)?.filter(|stored| step(stored) == step(planned)) else {
        return Ok(Err("another instance has made the transfer".to_owned()));
    };
    let (mut after, part) = (before.clone(), &before.parts[index]);
    let checkout = super::checkouts::load(connection, before.checkout.as_deref().unwrap_or_default())?;
    let held = match checkout.as_ref().and_then(|checkout| checkout.order(&part.order)) {
        Some(order) if order.status == OrderStatus::Success => order.held_amount(),
        Some(order) if order.status == OrderStatus::Failed => Amount::ZERO,
        _ => return Ok(Err(format!("the order {} is not credited yet", part.order))),
    };
    let amount = recorded.or(part.next_from_hold).unwrap_or_else(|| before.next_from_hold(index, held));
    after.parts[index].next_from_hold = Some(amount);
    store(connection, &before, &after, clearing, now).map(|()| Ok(amount))
}

/// A ledger entry as (debit account, credit account, amount, reason). A negative amount swaps the accounts.
type Entry<'a> = (&'a str, &'a str, Amount, &'a str);

/// Books the ledger entries for the step that was just completed for one account's share of a dispute: `take`
/// debits the account, and `settle` books the fee and whatever the account could not pay.
fn book_withdrawal(
    connection: &mut Connection,
    dispute: &Dispute,
    part: &Part,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let (step, entries) = match part.state {
        PartState::Taken if !part.from_hold.is_zero() => {
            ("take", vec![(HELD, clearing, part.taken, "a dispute")])
        }
        PartState::Taken => ("take", vec![(&*part.account, clearing, part.taken, "a dispute")]),
        _ if part.is_unowned() => {
            ("settle", vec![(FEES, clearing, part.amount, "a dispute over money that no seller received")])
        }
        _ => {
            debtors::add(connection, &part.account, dispute.currency, &dispute.id, part.debt(), now)?;
            let debt = (DEBTS, clearing, part.debt(), "the seller owes it after a dispute");
            ("settle", vec![debt, (clearing, FEES, part.fee, "the fee of a dispute")])
        }
    };
    book(connection, dispute, part, step, entries, now)
}

/// The account to credit or debit when a payer's share of a dispute changes by `change`. This is normally the
/// payer's own account. An extra charge to a seller is instead booked as a debt, which is then collected as
/// far as the seller's balance allows.
pub(crate) fn account_for(part: &Part, change: Cost) -> &str {
    if change.total().is_negative() && !part.is_unowned() { DEBTS } else { &part.account }
}

/// Books a change in one account's share of a dispute. The share changes when the provider returns or
/// withdraws money after the initial withdrawal, or when staff assign the dispute to an order.
fn book_change(
    connection: &mut Connection,
    dispute: &Dispute,
    part: &Part,
    change: Cost,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let (account, from_hold) = (account_for(part, change), part.next_from_hold.unwrap_or_default());
    if account == DEBTS {
        debtors::add(
            connection,
            &part.account,
            dispute.currency,
            &dispute.id,
            -change.total() - from_hold,
            now,
        )?;
    } else {
        let of_account = dispute.parts.iter().filter(|other| other.account == account);
        let original_debt = of_account.map(Part::debt).sum();
        let returned = Returned { cause: &dispute.id, amount: change.total() + from_hold, original_debt };
        let credit_id = part.transaction_id(&dispute.id, &part.next_step());
        debtors::recover(connection, account, dispute.currency, returned, &credit_id, now)?;
    }
    let reason = match part.assignment {
        0 if change.amount.is_negative() => "the provider has withdrawn more for a dispute",
        0 => "the provider has returned disputed money",
        _ => "a dispute was assigned to an order",
    };
    let entries = vec![
        (clearing, account, change.amount + from_hold, reason),
        (FEES, account, change.fee, "the fee of a dispute"),
        (HELD, clearing, from_hold, reason),
    ];
    book(connection, dispute, part, &part.next_step(), entries, now)
}

fn book(
    connection: &mut Connection,
    dispute: &Dispute,
    part: &Part,
    step: &str,
    entries: Vec<Entry<'_>>,
    now: Time,
) -> Result<(), DatabaseError> {
    for (index, (debit, credit, amount, reason)) in entries.into_iter().enumerate() {
        let (debit, credit) = if amount.is_negative() { (credit, debit) } else { (debit, credit) };
        let entry = LedgerEntry {
            id: format!("dispute/{}/{}/{step}/{index}", dispute.id, part.name()),
            checkout: dispute.checkout.as_deref(),
            seller: (!part.is_unowned()).then_some(&*part.account),
            debit,
            credit,
            amount: amount.abs(),
            currency: dispute.currency,
            reason,
            transaction_id: Some(part.transaction_id(&dispute.id, step)),
            confirmed_at: Some(now),
        };
        ledger_entries::book(connection, entry, now)?;
    }
    Ok(())
}

/// Finds the disputed payment's checkout and computes who bears the dispute. If `about` names an order, that
/// order bears the whole fee, and the amount up to its share of the payment.
///
/// # Errors
/// A database operation failed.
pub fn locate(
    connection: &mut Connection,
    dispute: &Dispute,
    about: Option<&str>,
    keeps_commission: bool,
    now: Time,
) -> Result<Option<(String, Vec<Part>)>, DatabaseError> {
    let Some(id) = super::checkouts::of_payment(connection, &dispute.payment)? else { return Ok(None) };
    let Some(checkout) = super::checkouts::load(connection, &id)? else { return Ok(None) };
    let Some(fee) = dispute.fee else { return Ok(Some((id, Vec::new()))) };
    let payer = |(order, left): (Option<Order>, Amount)| match order {
        Some(order) => (order.id, order.seller, left),
        None => (String::new(), FEES.to_owned(), left),
    };
    let shares = checkout.dispute_shares(&dispute.payment, dispute.amount, now);
    let orders: Vec<_> = shares.into_iter().map(payer).collect();
    let (first, others): (Vec<_>, Vec<_>) =
        orders.into_iter().partition(|(order, ..)| Some(&**order) == about);
    let own = dispute.amount.min(first.iter().map(|(.., left)| *left).sum());
    let own_fee = if own.is_zero() { Amount::ZERO } else { fee };
    let mut parts = divide(&first, own, own_fee, dispute.currency);
    parts.extend(divide(&others, dispute.amount - own, fee - own_fee, dispute.currency));
    if !keeps_commission {
        let split = |part: &mut Part| part.split_commission(checkout.order(&part.order)?, dispute.currency);
        let commissions: Vec<Part> = parts.iter_mut().filter_map(split).collect();
        parts.extend(commissions);
    }
    let mut redirected = Amount::ZERO;
    for part in parts.iter_mut().filter(|part| !part.is_commission) {
        let Some(order) = checkout.order(&part.order) else { continue };
        let never_received = checkout.redirected_part(order, part.amount);
        (part.amount, redirected) = (part.amount - never_received, redirected + never_received);
    }
    match parts.iter_mut().find(|part| part.is_unowned()) {
        Some(unowned) => unowned.amount += redirected,
        None => parts.push(Part::new("", FEES, redirected, Amount::ZERO)),
    }
    parts.retain(|part| !part.total().is_zero());
    Ok(Some((id, parts)))
}

/// The parts of a dispute's original split (`assignment` 0) or of its next assignment, according to the causes
/// of its forgotten transfers. A split depends on the refunds at its time, so a restored database may compute
/// another one. Returns `None` unless the causes account for the whole dispute.
pub(crate) fn recorded_parts(
    connection: &mut Connection,
    dispute: &Dispute,
    assignment: u32,
) -> Result<Option<Vec<Part>>, DatabaseError> {
    let causes = wallet_operations::forgotten_causes(connection, &dispute.id)?;
    let Some(id) = super::checkouts::of_payment(connection, &dispute.payment)? else { return Ok(None) };
    let Some(checkout) = super::checkouts::load(connection, &id)?.filter(|_| !causes.is_empty()) else {
        return Ok(None);
    };
    // An assignment makes no transfer for a payer whose share it leaves as it was.
    let mut parts: Vec<Part> = dispute.payers().cloned().collect();
    for cause in causes {
        let Cause::Dispute(cause) = cause else { continue };
        let Some((amount, fee)) = cause.shares().filter(|_| cause.assignment() == assignment) else {
            continue;
        };
        let (order, is_commission) = (checkout.order(&cause.order), cause.payer == Payer::Marketplace);
        let account = match order {
            Some(order) if is_commission => order.commission.as_ref().map(|commission| &*commission.account),
            Some(order) => Some(&*order.seller),
            None => cause.order.is_empty().then_some(FEES),
        };
        let Some(account) = account else { return Ok(None) };
        let part = Part { is_commission, ..Part::new(&cause.order, account, amount, fee) };
        match parts.iter_mut().find(|known| known.is_same_payer(&part)) {
            Some(known) => *known = part,
            None => parts.push(part),
        }
    }
    parts.retain(|part| !part.total().is_zero());
    Ok((parts.iter().map(|part| part.amount).sum::<Amount>() == dispute.amount).then_some(parts))
}

/// For each account's share of a dispute, how much of that share the account has also refunded to the buyer,
/// and so has paid twice. The dispute's checkout must have been found.
///
/// # Errors
/// A database operation failed, or the dispute's checkout is missing.
pub fn refunded(
    connection: &mut Connection,
    dispute: &Dispute,
    now: Time,
) -> Result<Vec<Amount>, DatabaseError> {
    let missing = || DatabaseError::Content(format!("the dispute {} has no checkout", dispute.id));
    let id = dispute.checkout.as_deref().ok_or_else(missing)?;
    let checkout = super::checkouts::load(connection, id)?.ok_or_else(missing)?;
    // Passing a disputed amount of zero yields what is left of each order after its pending and completed
    // refunds.
    let shares = checkout.dispute_shares(&dispute.payment, Amount::ZERO, now);
    Ok(dispute.refunded(|wanted| {
        let own =
            shares.iter().filter(|(order, _)| order.as_ref().map_or("", |order| order.id.as_str()) == wanted);
        own.map(|(_, left)| *left).sum()
    }))
}

/// Whether the provider has withdrawn money for a dispute that is still to be charged to `account`.
pub(crate) fn is_being_charged(connection: &mut Connection, account: &str) -> Result<bool, DatabaseError> {
    let count = connection.count(
        "SELECT COUNT(*) FROM dispute d WHERE d.fee IS NOT NULL AND (d.due_at IS NOT NULL OR d.stopped IS NOT NULL) AND (
         EXISTS (SELECT 1 FROM dispute_part p WHERE p.dispute_id = d.dispute_id AND p.account = $1 AND p.part_state IN ('DUE', 'TAKEN'))
         OR (NOT EXISTS (SELECT 1 FROM dispute_part p WHERE p.dispute_id = d.dispute_id)
         AND EXISTS (SELECT 1 FROM hosted_session s JOIN payment_order o ON o.checkout_id = s.checkout_id
         WHERE s.provider_payment = d.provider_payment AND o.seller_account = $1)))",
        &[account.into()],
    )?;
    Ok(count > 0)
}

/// Lists the newest disputes, optionally only the undecided ones.
///
/// # Errors
/// A database operation failed.
pub fn list(connection: &mut Connection, only_open: bool, most: u32) -> Result<Vec<Dispute>, DatabaseError> {
    let sql = if only_open {
        "SELECT dispute_id FROM dispute WHERE dispute_status IN ('INQUIRY', 'EVIDENCE_DUE', 'UNDER_REVIEW') ORDER BY created_at DESC LIMIT $1"
    } else {
        "SELECT dispute_id FROM dispute ORDER BY created_at DESC LIMIT $1"
    };
    let ids = connection.column::<String>(sql, &[most.into()])?;
    let mut found = Vec::new();
    for id in &ids {
        found.extend(load(connection, id)?);
    }
    Ok(found)
}

/// Whether the checkout has a chargeback that is undecided or lost. Inquiries do not count.
///
/// # Errors
/// A database operation failed.
pub fn is_disputed(connection: &mut Connection, checkout: &str) -> Result<bool, DatabaseError> {
    Ok(connection.count(
        "SELECT COUNT(*) FROM dispute WHERE checkout_id = $1 AND dispute_status IN ('EVIDENCE_DUE', 'UNDER_REVIEW', 'LOST')",
        &[checkout.into()],
    )? > 0)
}
