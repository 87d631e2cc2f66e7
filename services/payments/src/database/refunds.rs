//! Refunds in the database, and the ledger entries that follow from them.

use super::alerts::Alert;
use super::ledger_entries::{self, LedgerEntry};
use super::values::{sending, with_sending};
use super::{Connection, DatabaseError, Row, debtors};
use crate::dispute::shortfalls::Returned;
use crate::executor::{DEBTS, HELD};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::pay_in::{Checkout, Order, Refund, RefundState, Repayment};
use crate::time::Time;

pub(super) fn load(connection: &mut Connection, checkout: &str) -> Result<Vec<Refund>, DatabaseError> {
    let rows = connection.query(
        "SELECT refund_number, session_number, amount, refund_state, may_owe, is_owed, failed_attempts, provider_token, next_poll, created_at, reason,
         refund_name, payment_order_id, is_debited, commission, held, failure, repayment, is_in_doubt,
         key_number, is_key_spent, sends, sent_at, is_unknown FROM refund WHERE checkout_id = $1 ORDER BY refund_number",
        &[checkout.into()],
    )?;
    rows.iter().map(refund_of).collect()
}

fn refund_of(row: &Row) -> Result<Refund, DatabaseError> {
    Ok(Refund {
        number: row.get("refund_number")?,
        session: row.get("session_number")?,
        amount: row.get::<Option<Amount>>("amount")?,
        state: row.get("refund_state")?,
        may_owe: row.get("may_owe")?,
        is_owed: row.get("is_owed")?,
        failed_attempts: row.get("failed_attempts")?,
        token: row.get("provider_token")?,
        next_poll: row.get("next_poll")?,
        created_at: row.get("created_at")?,
        reason: row.get("reason")?,
        name: row.get("refund_name")?,
        order: row.get("payment_order_id")?,
        is_debited: row.get("is_debited")?,
        commission: row.get::<Option<Amount>>("commission")?.unwrap_or_default(),
        held: row.get::<Option<Amount>>("held")?.unwrap_or_default(),
        failure: row.get("failure")?,
        repayment: row.get("repayment")?,
        is_in_doubt: row.get("is_in_doubt")?,
        sending: sending(row)?,
    })
}

/// Stores the refunds that have changed.
pub(super) fn store(
    connection: &mut Connection,
    before: &Checkout,
    after: &Checkout,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    for refund in &after.refunds {
        let former = before.refunds.iter().find(|former| former.number == refund.number);
        if former == Some(refund) {
            continue;
        }
        store_row(connection, after, refund)?;
        let Some(order) = refund.order.as_deref().and_then(|order| after.order(order)) else { continue };
        let booking = Booking { checkout: after, order, refund, clearing, now };
        if refund.is_debited && !former.is_some_and(|former| former.is_debited) {
            if refund.is_owed { booking.debt(connection)? } else { booking.debit(connection)? }
        }
        if refund.repayment == Some(Repayment::Done) && former.is_none_or(|former| former.repayment.is_none())
        {
            booking.repayment(connection)?;
        }
    }
    if after.stopped.is_none() && after.refunds.iter().any(|refund| refund.state == RefundState::Failed) {
        book_unclaimed(connection, after, clearing, now)?;
    }
    Ok(())
}

fn store_row(connection: &mut Connection, checkout: &Checkout, refund: &Refund) -> Result<(), DatabaseError> {
    let text = |amount: Amount| amount.to_text(checkout.currency);
    let parameters = [
        (&checkout.id).into(),
        refund.number.into(),
        refund.session.into(),
        refund.amount.map(text).into(),
        refund.state.into(),
        refund.is_owed.into(),
        refund.failed_attempts.into(),
        refund.token.clone().into(),
        refund.next_poll.into(),
        refund.created_at.into(),
        (&refund.reason).into(),
        (&refund.name).into(),
        refund.order.clone().into(),
        refund.is_debited.into(),
        text(refund.commission).into(),
        Some(refund.held).filter(|held| !held.is_zero()).map(text).into(),
        refund.failure.clone().into(),
        refund.repayment.into(),
        refund.is_in_doubt.into(),
        refund.may_owe.into(),
    ];
    connection.execute(
        "INSERT INTO refund (checkout_id, refund_number, session_number, amount, refund_state, is_owed, failed_attempts, provider_token,
         next_poll, created_at, reason, refund_name, payment_order_id, is_debited, commission, held, failure, repayment, is_in_doubt,
         may_owe, key_number, is_key_spent, sends, sent_at, is_unknown)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21, $22, $23, $24, $25)
         ON CONFLICT (checkout_id, refund_number) DO UPDATE SET refund_state = $5, is_owed = $6, provider_token = $8, next_poll = $9,
         is_debited = $14, commission = $15, held = $16, failure = $17, repayment = $18, is_in_doubt = $19,
         key_number = $21, is_key_spent = $22, sends = $23, sent_at = $24, is_unknown = $25",
        &with_sending(&parameters, &refund.sending),
    )?;
    Ok(())
}

/// Books the ledger entries of a refund that is charged to an order.
struct Booking<'a> {
    checkout: &'a Checkout,
    order: &'a Order,
    refund: &'a Refund,
    clearing: &'a str,
    now: Time,
}

impl Booking<'_> {
    /// The key under which a debtor's record tracks the debt that this refund caused.
    fn cause(&self) -> String {
        format!("refund/{}/{}", self.checkout.id, self.refund.name)
    }

    /// The three accounts that fund the refund, with their amounts: the seller, the held account and the
    /// marketplace.
    fn parts(&self) -> [(&str, Amount); 3] {
        let Refund { commission, held, .. } = *self.refund;
        let marketplace = self.order.commission.as_ref().map_or("", |commission| &commission.account);
        let own = self.checkout.amount_of(self.refund) - commission - held;
        [(self.refund.payer(self.order), own), (HELD, held), (marketplace, commission)]
    }

    /// Builds a ledger entry that is marked as already confirmed by the wallet.
    fn entry<'a>(
        &'a self,
        kind: &str,
        [debit, credit]: [&'a str; 2],
        amount: Amount,
        reason: &'a str,
    ) -> LedgerEntry<'a> {
        LedgerEntry {
            id: format!("{kind}/{}/{}", self.checkout.id, self.refund.name),
            checkout: Some(&self.checkout.id),
            seller: Some(&self.order.seller),
            debit,
            credit,
            amount,
            currency: self.checkout.currency,
            reason,
            transaction_id: Some(self.refund.transaction_id(&self.checkout.id)),
            confirmed_at: Some(self.now),
        }
    }

    fn debit(&self, connection: &mut Connection) -> Result<(), DatabaseError> {
        let kinds = [
            ("refund", "a refund"),
            ("refunded-held", "a refund of money that was held back"),
            ("refunded-commission", "the marketplace's part of a refund"),
        ];
        for ((kind, reason), (account, amount)) in kinds.into_iter().zip(self.parts()) {
            ledger_entries::book(
                connection,
                self.entry(kind, [account, self.clearing], amount, reason),
                self.now,
            )?;
        }
        Ok(())
    }

    /// Books a refund that goes ahead although the wallet rejected the debit. Held-back money pays its part.
    /// The rest becomes debt, which is collected immediately as far as the balances allow.
    fn debt(&self, connection: &mut Connection) -> Result<(), DatabaseError> {
        let kinds = [
            ("owed-refund", "the seller owes it after a refund"),
            ("refunded-held", "a refund of money that was held back"),
            ("owed-commission", "the marketplace owes it after a refund"),
        ];
        for ((kind, reason), (account, amount)) in kinds.into_iter().zip(self.parts()) {
            let payer = if account == HELD { HELD } else { DEBTS };
            let entry = self.entry(kind, [payer, self.clearing], amount, reason);
            let seller = if account == HELD { entry.seller } else { Some(account) };
            ledger_entries::book(connection, to_be_sent(LedgerEntry { seller, ..entry }), self.now)?;
            if account != HELD {
                debtors::add(connection, account, self.checkout.currency, &self.cause(), amount, self.now)?;
            }
        }
        Ok(())
    }

    fn repayment(&self, connection: &mut Connection) -> Result<(), DatabaseError> {
        let kinds = [
            ("returned-refund", "a refund has failed"),
            ("returned-held", "a refund of money that was held back has failed"),
            ("returned-commission", "the marketplace's part of a refund that has failed"),
        ];
        for ((kind, reason), (account, amount)) in kinds.into_iter().zip(self.parts()) {
            let transaction_id = Some(self.refund.repayment_id(&self.checkout.id));
            let entry =
                LedgerEntry { transaction_id, ..self.entry(kind, [self.clearing, account], amount, reason) };
            let original_debt = if self.refund.is_owed { amount } else { Amount::ZERO };
            let returned = Returned { cause: &self.cause(), amount, original_debt };
            debtors::recover(connection, account, self.checkout.currency, returned, &entry.id, self.now)?;
            ledger_entries::book(connection, entry, self.now)?;
        }
        Ok(())
    }
}

/// The id of the transfer that sends a refund's entry of this kind by itself.
pub(crate) fn sent_entry_id(kind: &str, checkout: &str, refund: &str) -> String {
    uuid_of(&["entry", &format!("{kind}/{checkout}/{refund}")])
}

/// Marks an entry as unconfirmed and detaches it from its checkout, which makes the executor send it to the
/// wallet.
fn to_be_sent(entry: LedgerEntry<'_>) -> LedgerEntry<'_> {
    LedgerEntry {
        checkout: None,
        transaction_id: Some(uuid_of(&["entry", &entry.id])),
        confirmed_at: None,
        ..entry
    }
}

/// Handles failed refunds whose money cannot go back to a seller: parks the money in `payments-held`, and
/// raises a mismatch for the finance team.
fn book_unclaimed(
    connection: &mut Connection,
    checkout: &Checkout,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let (id, currency, unclaimed) = (&checkout.id, checkout.currency, checkout.unclaimed());
    let booked =
        connection.value("SELECT unclaimed FROM payment_event WHERE checkout_id = $1", &[id.into()])?;
    let change = unclaimed - booked.unwrap_or_default();
    if change.is_zero() {
        return Ok(());
    }
    let total = unclaimed.to_text(currency);
    connection.execute(
        "UPDATE payment_event SET unclaimed = $2 WHERE checkout_id = $1",
        &[id.into(), (&total).into()],
    )?;
    let (debit, credit, reason) = if change.is_negative() {
        (HELD, clearing, "the buyer was refunded at the provider")
    } else {
        (clearing, HELD, "a refund has failed, and the buyer is owed the money")
    };
    let entry = LedgerEntry {
        id: format!("unclaimed/{id}/{}/{total}", checkout.refunds.len()),
        checkout: None,
        seller: None,
        debit,
        credit,
        amount: change.abs(),
        currency,
        reason,
        transaction_id: None,
        confirmed_at: None,
    };
    if unclaimed.is_zero() {
        Alert::Unclaimed.close(connection, id, reason, now)?;
    } else if !change.is_negative() {
        Alert::Unclaimed.raise(connection, id, &entry.id, change, currency, now)?;
    }
    ledger_entries::book(connection, to_be_sent(entry), now)
}
