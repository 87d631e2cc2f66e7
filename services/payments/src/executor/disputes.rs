//! Carries out disputes and collects debts.

use super::flows::{Flow, House, unanswered};
use super::{App, DEBTS, FEES, HELD, provider_calls};
use crate::books::cause::{DisputeCause, Payer, debtor_id};
use crate::books::{Cause, Effect, Operation, Waiting};
use crate::database::alerts::Alert;
use crate::database::stories::{Fact, Note};
use crate::database::{Connection, DatabaseError, debtors, disputes, holds};
use crate::dispute::debt::{self, Collect, Debtor};
use crate::dispute::{Action, Dispute, DisputeReport, Input, Part};
use crate::money::{Amount, Currency};
use crate::provider::Answer;
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::wallet::{HttpWallet, LegsTransfer, NoAnswer, Transfer, WalletAnswer};
use std::collections::BTreeMap;

impl Flow for Dispute {
    type Action = Action;
    type Input = Input;
    const KIND: &'static str = "dispute";
    const CLAIM: &'static str =
        "WITH due AS (SELECT dispute_id AS id FROM dispute WHERE due_at <= $1 AND leased_until <= $1 ORDER BY due_at LIMIT $3 {skip_locked})
         UPDATE dispute SET leased_until = $2 WHERE dispute_id IN (SELECT id FROM due) RETURNING dispute_id";
    const LEASE: &'static str = "UPDATE dispute SET leased_until = $2 WHERE dispute_id = $1";

    fn load(connection: &mut Connection, id: &str) -> Result<Option<Self>, DatabaseError> {
        disputes::load(connection, id)
    }

    fn store(
        &self,
        before: &Self,
        connection: &mut Connection,
        house: &House,
        now: Time,
    ) -> Result<(), DatabaseError> {
        disputes::store(connection, before, self, &house.clearing, now)?;
        events::publish_dispute(connection, before, self, now)
    }

    fn plan(&mut self, now: Time, _: &Waiting) -> Option<Action> {
        Self::plan(self, now)
    }

    fn handle(&mut self, now: Time, input: Input) {
        Self::handle(self, now, input);
    }

    fn stopped(&self) -> Option<&str> {
        self.progress.stopped.as_deref()
    }

    fn describe(&self, action: &Action) -> Note {
        let account = |index: &usize| &self.parts[*index].account;
        match action {
            Action::Locate => Fact::Request.note(format!("whose sale was {}?", self.payment)),
            Action::Take(index) => {
                Fact::AskedWallet.note(format!("take the disputed money from {}", account(index)))
            }
            Action::Settle(index) => {
                Fact::AskedWallet.note(format!("book the fee, and what {} lacks as a debt", account(index)))
            }
            Action::Adjust(index) => {
                let change = self.next_change(*index).total();
                let (amount, currency) = (change.abs().to_text(self.currency), self.currency);
                let what = if change.is_negative() { "add to the debt of" } else { "give back to" };
                Fact::AskedWallet.note(format!("{what} {}: {amount} {currency}", account(index)))
            }
            Action::FindRefunded => Fact::Request.note("how much of the disputed money was refunded?"),
            Action::Ask => Fact::AskedProvider.note("what is the state of the dispute?"),
        }
    }

    fn effect(&self, action: &Action, house: &House) -> Effect {
        let (index, transaction, transfer) = match *action {
            Action::Locate => return Effect::Split,
            Action::FindRefunded | Action::Ask => return Effect::None,
            Action::Take(index) => {
                let id = self.parts[index].transaction_id(&self.id, "take");
                return Effect::Wallet(Operation::transfer(id, cause_of(self, index, 0)));
            }
            Action::Settle(index) => (index, 0, settlement(self, index, &house.clearing)),
            Action::Adjust(index) => {
                (index, self.parts[index].applied, adjustment(self, index, Amount::ZERO, &house.clearing))
            }
        };
        if transfer.legs.is_empty() {
            return Effect::None;
        }
        Effect::Wallet(Operation::transfer(transfer.transaction_id, cause_of(self, index, transaction)))
    }

    async fn carry_out(&self, app: &App, wallet: &HttpWallet, action: &Action) -> (Input, Note) {
        let result = match *action {
            Action::Locate => locate(self, app).await,
            Action::FindRefunded => find_refunded(self, app).await,
            Action::Ask => return ask(self, app).await,
            Action::Take(index) => take(self, app, wallet, index).await,
            Action::Settle(index) => {
                move_legs(wallet, &settlement(self, index, &app.clearing()), index, Input::Settled(index))
                    .await
            }
            Action::Adjust(index) => adjust(self, app, wallet, index).await,
        };
        let input = result.unwrap_or_else(|NoAnswer { reason, wait }| Input::Unanswered { reason, wait });
        let note = match &input {
            Input::Located(checkout, _) => Fact::Answer.note(format!("it belongs to {checkout}")),
            Input::Refunded(amounts, _) => {
                Fact::Answer.note(if amounts.iter().all(|amount| amount.is_zero()) {
                    "nobody has paid twice"
                } else {
                    "those who have also paid a refund are repaid first"
                })
            }
            Input::NotLocated => Fact::Answer.note("the payment is not known"),
            Input::Taken(_, amount) => Fact::Done.note(format!(
                "the seller has paid {} {}",
                amount.to_text(self.currency),
                self.currency
            )),
            Input::TransferRefused(_, reason) | Input::Refused(reason) => Fact::Rejected.note(reason),
            Input::Unanswered { reason, .. } => unanswered(reason),
            _ => Fact::Done.note("the wallet has done it"),
        };
        (input, note)
    }
}

/// The cause of the transfer that books the provider's transaction with this index for the part at `index`.
fn cause_of(dispute: &Dispute, index: usize, transaction: u32) -> Cause {
    let part = &dispute.parts[index];
    let is_latest = dispute.parts.last().is_some_and(|last| last.assignment == part.assignment);
    let returned = dispute.transactions.get(transaction as usize).and_then(|booked| booked.returned);
    Cause::Dispute(DisputeCause {
        dispute: dispute.id.clone(),
        order: part.order.clone(),
        payer: if part.is_commission { Payer::Marketplace } else { Payer::Seller },
        amount: part.amount.to_plain_text(),
        fee: part.fee.to_plain_text(),
        assignment: part.assignment.to_string(),
        assigned_order: dispute.order.clone().filter(|_| is_latest),
        transaction: transaction.to_string(),
        returned: returned.map(Amount::to_plain_text),
    })
}

/// Raises a mismatch if the provider has reported a fee that cannot be read.
pub(super) fn check_fee(
    connection: &mut Connection,
    report: &DisputeReport,
    now: Time,
) -> Result<(), DatabaseError> {
    if !report.has_unreadable_fee {
        return Ok(());
    }
    Alert::UnreadableFee.raise(connection, &report.id, "fee", report.amount, report.currency, now)
}

async fn locate(dispute: &Dispute, app: &App) -> Result<Input, NoAnswer> {
    let (wanted, now) = (dispute.clone(), app.now());
    let keeps_commission = app.policies.keeps_commission();
    let locate = move |connection: &mut Connection| {
        let found = disputes::locate(connection, &wanted, None, keeps_commission, now)?;
        let recorded = disputes::recorded_parts(connection, &wanted, 0)?.filter(|_| wanted.fee.is_some());
        Ok(found.map(|(checkout, parts)| (checkout, recorded.unwrap_or(parts))))
    };
    let found = app.database.run(locate).await;
    let found = found.map_err(|error: DatabaseError| NoAnswer { reason: error.to_string(), wait: None })?;
    Ok(found.map_or(Input::NotLocated, |(checkout, parts)| Input::Located(checkout, parts)))
}

async fn find_refunded(dispute: &Dispute, app: &App) -> Result<Input, NoAnswer> {
    let (wanted, now) = (dispute.clone(), app.now());
    let found = app.database.run(move |connection| disputes::refunded(connection, &wanted, now)).await;
    let refunded = found.map_err(|error| NoAnswer { reason: error.to_string(), wait: None })?;
    Ok(Input::Refunded(refunded, find_transferred(dispute, app).await?))
}

/// For each part (one account's share of the dispute), looks up the transfers that the wallet has already
/// made for the provider's transactions after the initial withdrawal. The search continues beyond the
/// transactions in the database, because a restored database may lack the later ones.
async fn find_transferred(dispute: &Dispute, app: &App) -> Result<Vec<BTreeMap<u32, Amount>>, NoAnswer> {
    let mut parts = dispute.parts.clone();
    let mut position: u32 = 1;
    loop {
        let mut has_more = (position as usize) < dispute.transactions.len();
        for part in &mut parts {
            part.applied = position;
            if let Some(amount) = find_adjustment(&dispute.id, app, part).await? {
                part.transferred.insert(position, amount);
                has_more = true;
            }
        }
        if !has_more {
            return Ok(parts.into_iter().map(|part| part.transferred).collect());
        }
        position += 1;
    }
}

/// Looks up the transfer that books the provider's next transaction for `part`. If the wallet has executed
/// it, returns the amount that the clearing account paid. Each rejected attempt found on the way increments
/// `part.refusals`, from which the next attempt's id is derived.
async fn find_adjustment(dispute: &str, app: &App, part: &mut Part) -> Result<Option<Amount>, NoAnswer> {
    let clearing = app.clearing();
    loop {
        let id = part.transaction_id(dispute, &part.next_step());
        let Some(known) = app.wallet.find(&id).await? else { return Ok(None) };
        if known.state.is_some() {
            let own = known.legs.iter().filter(|(account, _)| *account == clearing);
            return Ok(Some(own.map(|(_, amount)| -*amount).sum()));
        }
        part.refusals += 1;
    }
}

async fn ask(dispute: &Dispute, app: &App) -> (Input, Note) {
    let read = |reply: &_| Answer::Input(app.provider.dispute_answer(reply));
    let unanswered = |reason| Input::Unanswered { reason, wait: None };
    let (input, note) =
        provider_calls::ask(app, app.provider.dispute_request(&dispute.id), read, unanswered).await;
    let Input::Report(report) = input else { return (input, note) };
    let (checked, now) = (report.clone(), app.now());
    match app.database.run(move |connection| check_fee(connection, &checked, now)).await {
        Ok(()) => (Input::Current(report, dispute.next_poll), note),
        Err(error) => (unanswered(error.to_string()), note),
    }
}

/// Debits the account's available balance, up to the transfer's amount, and returns the amount taken. The id
/// is looked up first, because the wallet may have executed it with a different amount before a database
/// restore.
async fn take_available(wallet: &HttpWallet, transfer: &Transfer) -> Result<Amount, NoAnswer> {
    let taken = async || {
        let Some(known) = wallet.find(&transfer.transaction_id).await? else { return Ok(None) };
        match (known.state, known.legs.first()) {
            (None, _) => Ok(Some(Amount::ZERO)),
            // Both legs of a plain transfer have the same amount.
            (Some(_), Some((_, amount))) => Ok(Some(amount.abs())),
            (Some(_), None) => Err(NoAnswer {
                reason: "the wallet shows the transfer without an amount".to_owned(),
                wait: None,
            }),
        }
    };
    if let Some(known) = taken().await? {
        return Ok(known);
    }
    match wallet.transfer_available(transfer).await {
        WalletAnswer::Done => {
            let missing =
                || NoAnswer { reason: "the wallet does not show the transfer yet".to_owned(), wait: None };
            taken().await?.ok_or_else(missing)
        }
        // The account is empty, barred from paying, or unknown.
        WalletAnswer::Refused(_) => Ok(Amount::ZERO),
        WalletAnswer::Unanswered { reason, wait } => Err(NoAnswer { reason, wait }),
    }
}

/// What the order's hold pays in `step`, the next transfer of the part at `index`. The amount is reserved until
/// the wallet has answered.
async fn from_hold(dispute: &Dispute, app: &App, index: usize, step: &str) -> Result<Amount, NoAnswer> {
    let (part, failed) =
        (&dispute.parts[index], |error: DatabaseError| NoAnswer { reason: error.to_string(), wait: None });
    let order = part.order.clone();
    if part.is_commission
        || !app.database.run(move |connection| holds::exists(connection, &order)).await.map_err(failed)?
    {
        return Ok(Amount::ZERO);
    }
    let known = app.wallet.find(&part.transaction_id(&dispute.id, step)).await?;
    let paid = |(account, amount): &(String, Amount)| if account == HELD { -*amount } else { Amount::ZERO };
    let recorded = known.map(|known| known.state.map_or(Amount::ZERO, |_| known.legs.iter().map(paid).sum()));
    let (planned, clearing, now) = (dispute.clone(), app.clearing(), app.now());
    let reserve = move |connection: &mut Connection| {
        disputes::reserve_from_hold(connection, (&planned, index), recorded, &clearing, now)
    };
    app.database.run(reserve).await.map_err(failed)?.map_err(|reason| NoAnswer { reason, wait: None })
}

/// Debits the order's hold if it has money, and otherwise the account. Whatever is missing becomes a debt, which is
/// collected from the account at once as far as its balance allows.
async fn take(dispute: &Dispute, app: &App, wallet: &HttpWallet, index: usize) -> Result<Input, NoAnswer> {
    let (part, currency, held) =
        (&dispute.parts[index], dispute.currency, from_hold(dispute, app, index, "take").await?);
    let (transaction_id, to) = (part.transaction_id(&dispute.id, "take"), app.clearing());
    if !held.is_zero() {
        let transfer =
            LegsTransfer::new(transaction_id, vec![(HELD.to_owned(), -held), (to, held)], currency);
        return move_legs(wallet, &transfer, index, Input::Taken(index, held)).await;
    }
    let transfer =
        Transfer { transaction_id, from: part.account.clone(), to, amount: part.total(), currency };
    take_available(wallet, &transfer).await.map(|taken| Input::Taken(index, taken))
}

async fn adjust(dispute: &Dispute, app: &App, wallet: &HttpWallet, index: usize) -> Result<Input, NoAnswer> {
    let part = &dispute.parts[index];
    let transfer =
        adjustment(dispute, index, from_hold(dispute, app, index, &part.next_step()).await?, &app.clearing());
    move_legs(wallet, &transfer, index, Input::Adjusted(index, part.applied)).await
}

/// The transfer that settles one account's share of a dispute, after the account has been debited. The clearing
/// account ends up with its share of the disputed amount, and the fee account with its share of the fee.
/// Whatever the seller could not pay is booked as a debt.
fn settlement(dispute: &Dispute, index: usize, clearing: &str) -> LegsTransfer {
    let part = &dispute.parts[index];
    let payer = if part.is_unowned() { FEES } else { DEBTS };
    let legs = vec![
        (payer.to_owned(), -part.debt()),
        (clearing.to_owned(), part.amount - part.taken),
        (FEES.to_owned(), part.fee),
    ];
    LegsTransfer::new(part.transaction_id(&dispute.id, "settle"), legs, dispute.currency)
}

/// The transfer that books the provider's next transaction for the part at `index`.
fn adjustment(dispute: &Dispute, index: usize, from_hold: Amount, clearing: &str) -> LegsTransfer {
    let (part, change) = (&dispute.parts[index], dispute.next_change(index));
    let legs = vec![
        (clearing.to_owned(), -change.amount),
        (FEES.to_owned(), -change.fee),
        (disputes::account_for(part, change).to_owned(), change.total() + from_hold),
        (HELD.to_owned(), -from_hold),
    ];
    LegsTransfer::new(part.transaction_id(&dispute.id, &part.next_step()), legs, dispute.currency)
}

async fn move_legs(
    wallet: &HttpWallet,
    transfer: &LegsTransfer,
    index: usize,
    done: Input,
) -> Result<Input, NoAnswer> {
    if transfer.legs.is_empty() {
        return Ok(done);
    }
    let reason = match wallet.transfer_legs(transfer).await {
        WalletAnswer::Done => return Ok(done),
        WalletAnswer::Refused(reason) => reason,
        WalletAnswer::Unanswered { reason, wait } => return Err(NoAnswer { reason, wait }),
    };
    // After a rejection, a retry would use a new id. Check first whether the current id has already moved
    // money, because the retry would then pay twice.
    Ok(match wallet.find(&transfer.transaction_id).await?.filter(|known| known.state.is_some()) {
        Some(known) if transfer.legs.iter().all(|leg| known.legs.contains(leg)) => done,
        Some(_) => Input::Refused(format!(
            "the wallet has already executed the transfer {} with other amounts, so it is not sent again: book the rest of this dispute by hand",
            transfer.transaction_id
        )),
        None => {
            let accounts: Vec<&str> = transfer.legs.iter().map(|(account, _)| account.as_str()).collect();
            let reason = format!(
                "the wallet refuses a transfer between {} ({reason}): correct the accounts, for example let those of the service go below zero, and resend",
                accounts.join(", ")
            );
            Input::TransferRefused(index, reason)
        }
    })
}

/// Parses a debtor's id as used in histories and leases: `CURRENCY/ACCOUNT`. The account comes last because
/// it may contain any character.
fn parse_debtor(id: &str) -> Option<(Currency, &str)> {
    let (code, account) = id.split_once('/')?;
    Some((Currency::from_code(code)?, account))
}

impl Flow for Debtor {
    type Action = Collect;
    /// The due time for which the attempt was planned, and its result.
    type Input = (Option<Time>, debt::Input);
    const KIND: &'static str = "debt";
    const CLAIM: &'static str =
        "WITH due AS (SELECT currency || '/' || account AS id FROM debtor WHERE due_at <= $1 AND leased_until <= $1 ORDER BY due_at LIMIT $3 {skip_locked})
         UPDATE debtor SET leased_until = $2 WHERE currency || '/' || account IN (SELECT id FROM due) RETURNING currency || '/' || account";
    const LEASE: &'static str = "UPDATE debtor SET leased_until = $2 WHERE currency || '/' || account = $1";

    fn load(connection: &mut Connection, id: &str) -> Result<Option<Self>, DatabaseError> {
        parse_debtor(id).map_or(Ok(None), |(currency, account)| debtors::load(connection, account, currency))
    }

    fn store(
        &self,
        before: &Self,
        connection: &mut Connection,
        _: &House,
        now: Time,
    ) -> Result<(), DatabaseError> {
        if before == self { Ok(()) } else { debtors::store(connection, before, self, now) }
    }

    fn plan(&mut self, now: Time, _: &Waiting) -> Option<Collect> {
        Self::plan(self, now)
    }

    fn handle(&mut self, now: Time, (planned_due, input): Self::Input) {
        self.finish_attempt(now, planned_due, input);
    }

    fn stopped(&self) -> Option<&str> {
        self.progress.stopped.as_deref()
    }

    fn describe(&self, action: &Collect) -> Note {
        Fact::AskedWallet.note(format!("collect the debt of {} ({})", self.account, action.transaction_id))
    }

    fn effect(&self, action: &Collect, _: &House) -> Effect {
        let cause = Cause::DebtCollection { debtor: debtor_id(&self.account) };
        Effect::Wallet(Operation::transfer(action.transaction_id.clone(), cause))
    }

    async fn carry_out(&self, app: &App, wallet: &HttpWallet, action: &Collect) -> (Self::Input, Note) {
        let transfer = Transfer {
            transaction_id: action.transaction_id.clone(),
            from: self.account.clone(),
            to: DEBTS.to_owned(),
            amount: self.owed,
            currency: self.currency,
        };
        let collect = async {
            let available = app.wallet.available(&self.account, self.currency).await?;
            let is_known = app.wallet.find(&action.transaction_id).await?.is_some();
            if !is_known && available.is_none_or(|available| available <= Amount::ZERO) {
                return Ok(debt::Input::Empty);
            }
            take_available(wallet, &transfer)
                .await
                .map(|amount| debt::Input::Collected(self.collections, amount))
        };
        let input = collect
            .await
            .unwrap_or_else(|NoAnswer { reason, wait }| debt::Input::Unanswered { reason, wait });
        let note = match &input {
            debt::Input::Collected(_, amount) => {
                Fact::Done.note(format!("{} {} collected", amount.to_text(self.currency), self.currency))
            }
            debt::Input::Empty => Fact::Answer.note("the account has no money"),
            debt::Input::Unanswered { reason, .. } => unanswered(reason),
        };
        ((self.progress.due, input), note)
    }
}
