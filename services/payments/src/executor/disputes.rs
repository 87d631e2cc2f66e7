//! Carries out disputes and collects debts.

use super::flows::{Flow, House, unanswered};
use super::{App, DEBTS, FEES, provider_calls};
use crate::database::stories::{Fact, Note};
use crate::database::{Connection, DatabaseError, debtors, disputes};
use crate::dispute::debt::{self, Collect, Debtor};
use crate::dispute::{Action, Dispute, Input, Part};
use crate::money::{Amount, Currency};
use crate::provider::Answer;
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::wallet::{LegsTransfer, NoAnswer, Transfer, WalletAnswer};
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

    fn plan(&mut self, now: Time) -> Option<Action> {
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

    async fn carry_out(&self, app: &App, action: &Action) -> (Input, Note) {
        let result = match *action {
            Action::Locate => locate(self, app).await,
            Action::FindRefunded => find_refunded(self, app).await,
            Action::Ask => return ask(self, app).await,
            Action::Take(index) => {
                take(self, app, &self.parts[index]).await.map(|taken| Input::Taken(index, taken))
            }
            Action::Settle(index) => settle(self, app, index).await,
            Action::Adjust(index) => adjust(self, app, index).await,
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

async fn locate(dispute: &Dispute, app: &App) -> Result<Input, NoAnswer> {
    let (wanted, now) = (dispute.clone(), app.now());
    let keeps_commission = app.policies.keeps_commission();
    let found = app
        .database
        .run(move |connection| disputes::locate(connection, &wanted, None, keeps_commission, now))
        .await;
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
    provider_calls::ask(app, app.provider.dispute_request(&dispute.id), read, unanswered).await
}

/// Debits the account's available balance, up to the transfer's amount, and returns the amount taken. The id
/// is looked up first, because the wallet may have executed it with a different amount before a database
/// restore.
async fn take_available(app: &App, transfer: &Transfer) -> Result<Amount, NoAnswer> {
    let taken = async || {
        let Some(known) = app.wallet.find(&transfer.transaction_id).await? else { return Ok(None) };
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
    match app.wallet.transfer_available(transfer).await {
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

async fn take(dispute: &Dispute, app: &App, part: &Part) -> Result<Amount, NoAnswer> {
    let transfer = Transfer {
        transaction_id: part.transaction_id(&dispute.id, "take"),
        from: part.account.clone(),
        to: app.clearing(),
        amount: part.total(),
        currency: dispute.currency,
    };
    take_available(app, &transfer).await
}

/// Settles one account's share of a dispute, after the account has been debited. The clearing account ends up
/// with its share of the disputed amount, and the fee account with its share of the fee. Whatever the seller
/// could not pay is booked as a debt.
async fn settle(dispute: &Dispute, app: &App, index: usize) -> Result<Input, NoAnswer> {
    let part = &dispute.parts[index];
    let payer = if part.is_unowned() { FEES } else { DEBTS };
    let legs = vec![
        (payer.to_owned(), -part.debt()),
        (app.clearing(), part.amount - part.taken),
        (FEES.to_owned(), part.fee),
    ];
    let transfer = LegsTransfer::new(part.transaction_id(&dispute.id, "settle"), legs, dispute.currency);
    move_legs(app, &transfer, index, Input::Settled(index)).await
}

async fn adjust(dispute: &Dispute, app: &App, index: usize) -> Result<Input, NoAnswer> {
    let (part, change) = (&dispute.parts[index], dispute.next_change(index));
    let legs = vec![
        (app.clearing(), -change.amount),
        (FEES.to_owned(), -change.fee),
        (disputes::account_for(part, change).to_owned(), change.total()),
    ];
    let transfer =
        LegsTransfer::new(part.transaction_id(&dispute.id, &part.next_step()), legs, dispute.currency);
    let done = Input::Adjusted(index, part.applied);
    let input = move_legs(app, &transfer, index, done.clone()).await?;
    if input == done {
        return Ok(done);
    }
    // The wallet rejected the transfer, so a retry would use a new id. Check first whether the current id has
    // already moved money, because the retry would then pay twice.
    let known = app.wallet.find(&transfer.transaction_id).await?;
    Ok(match known.filter(|known| known.state.is_some()) {
        None => input,
        Some(known) if transfer.legs.iter().all(|leg| known.legs.contains(leg)) => done,
        Some(_) => Input::Refused(format!(
            "the wallet has already executed the transfer {} with other amounts, so it is not sent again: book the rest of this dispute by hand",
            transfer.transaction_id
        )),
    })
}

async fn move_legs(app: &App, transfer: &LegsTransfer, index: usize, done: Input) -> Result<Input, NoAnswer> {
    if transfer.legs.is_empty() {
        return Ok(done);
    }
    match app.wallet.transfer_legs(transfer).await {
        WalletAnswer::Done => Ok(done),
        WalletAnswer::Refused(reason) => {
            let accounts: Vec<&str> = transfer.legs.iter().map(|(account, _)| account.as_str()).collect();
            let reason = format!(
                "the wallet refuses a transfer between {} ({reason}): correct the accounts, for example let those of the service go below zero, and resend",
                accounts.join(", ")
            );
            Ok(Input::TransferRefused(index, reason))
        }
        WalletAnswer::Unanswered { reason, wait } => Err(NoAnswer { reason, wait }),
    }
}

/// Parses a debtor's id as used in histories and leases: `CURRENCY/ACCOUNT`. The account comes last because
/// it may contain any character.
fn parse_debtor(id: &str) -> Option<(Currency, &str)> {
    let (code, account) = id.split_once('/')?;
    Some((Currency::from_code(code)?, account))
}

impl Flow for Debtor {
    type Action = Collect;
    type Input = debt::Input;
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

    fn plan(&mut self, now: Time) -> Option<Collect> {
        Self::plan(self, now)
    }

    fn handle(&mut self, now: Time, input: debt::Input) {
        Self::handle(self, now, input);
    }

    fn stopped(&self) -> Option<&str> {
        self.progress.stopped.as_deref()
    }

    fn describe(&self, action: &Collect) -> Note {
        Fact::AskedWallet.note(format!("collect the debt of {} ({})", self.account, action.transaction_id))
    }

    async fn carry_out(&self, app: &App, action: &Collect) -> (debt::Input, Note) {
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
            take_available(app, &transfer)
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
        (input, note)
    }
}
