//! Executes pay-outs: places a hold in the wallet, has the provider pay, and then posts or voids the hold.
//!
//! The hold's state is always read back from the wallet, and is checked again before each send. A database
//! restored from a backup therefore cannot pay out money that is no longer reserved.

use super::flows::{Flow, House, unanswered};
use super::{App, is_own_account, provider_calls};
use crate::books::{Cause, Effect, Operation, Waiting};
use crate::database::stories::{Fact, Note};
use crate::database::{
    Connection, DatabaseError, account_checks, connected_accounts, debtors, disputes, ledger_entries,
    pay_outs,
};
use crate::money::Amount;
use crate::pay_out::{Action, Input, PayOut, ProviderState};
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::verification::Limits;
use crate::wallet::{HoldState, HttpWallet, NoAnswer, OperationKind, Transfer, WalletAnswer};
use std::time::Duration;

const NOT_CONFIGURED: &str = "pay-outs are not configured any more";

impl Flow for PayOut {
    type Action = Action;
    type Input = Input;
    const KIND: &'static str = "pay-out";
    const CLAIM: &'static str =
        "WITH due AS (SELECT pay_out_id AS id FROM pay_out WHERE due_at <= $1 AND leased_until <= $1 ORDER BY due_at LIMIT $3 {skip_locked})
         UPDATE pay_out SET leased_until = $2 WHERE pay_out_id IN (SELECT id FROM due) RETURNING pay_out_id";
    const LEASE: &'static str = "UPDATE pay_out SET leased_until = $2 WHERE pay_out_id = $1";

    fn load(connection: &mut Connection, id: &str) -> Result<Option<Self>, DatabaseError> {
        pay_outs::load(connection, id)
    }

    fn store(
        &self,
        before: &Self,
        connection: &mut Connection,
        house: &House,
        now: Time,
    ) -> Result<(), DatabaseError> {
        pay_outs::store(connection, before, self, &house.clearing, now)?;
        events::publish_pay_out(connection, before, self, now)
    }

    fn plan(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        self.plan_around(now, waiting)
    }

    fn set_obstacle(&mut self, obstacle: Option<String>) {
        self.obstacle = obstacle;
    }

    fn handle(&mut self, now: Time, input: Input) {
        Self::handle(self, now, input);
    }

    fn stopped(&self) -> Option<&str> {
        self.progress.stopped.as_deref()
    }

    fn describe(&self, action: &Action) -> Note {
        let Self { account, destination, .. } = self;
        let text = match action {
            Action::Hold => format!("withhold the money of {account} ({})", self.hold_id()),
            Action::Post => format!("transfer the withheld money of {account}"),
            Action::Release => format!("release the withheld money of {account}"),
            Action::Return { transaction_id } => format!("return the money to {account} ({transaction_id})"),
            Action::Find => "does the provider know the pay-out?".to_owned(),
            Action::AskBalance => "which of its balances has the money?".to_owned(),
            Action::Send { .. } => match &self.source {
                Some(source) => format!("pay out to {destination}, from the balance {source}"),
                None => format!("pay out to {destination}"),
            },
            Action::Ask { token } => format!("what is the state of the pay-out? ({token})"),
            Action::ListReversals => "which reversals does the provider know?".to_owned(),
            Action::SendReversal { name, .. } => format!("take money back from {destination} ({name})"),
            Action::CreditReversal { transaction_id, .. } => {
                format!("return the money to {account} ({transaction_id})")
            }
        };
        let is_of_wallet = matches!(
            action,
            Action::Hold
                | Action::Post
                | Action::Release
                | Action::Return { .. }
                | Action::CreditReversal { .. }
        );
        if is_of_wallet { Fact::AskedWallet.note(text) } else { Fact::AskedProvider.note(text) }
    }

    fn effect(&self, action: &Action, _: &House) -> Effect {
        let pay_out = self.id.clone();
        let kind = match action {
            Action::Hold => OperationKind::Hold,
            Action::Post => OperationKind::Post,
            Action::Release => OperationKind::Void,
            Action::Return { transaction_id } | Action::CreditReversal { transaction_id, .. } => {
                return Effect::Wallet(Operation::transfer(
                    transaction_id.clone(),
                    Cause::ReturnedPayOut { pay_out },
                ));
            }
            Action::Send { .. } | Action::SendReversal { .. } => return Effect::Provider,
            Action::Find | Action::AskBalance | Action::Ask { .. } | Action::ListReversals => {
                return Effect::None;
            }
        };
        Effect::Wallet(Operation { id: self.hold_id(), kind, cause: Cause::PayOut { pay_out } })
    }

    async fn carry_out(&self, app: &App, wallet: &HttpWallet, action: &Action) -> (Input, Note) {
        let input = match action {
            Action::Hold => hold(self, app, wallet).await,
            Action::Post => end_hold(self, app, HoldState::Posted).await,
            Action::Release => end_hold(self, app, HoldState::Released).await,
            Action::Return { transaction_id } => credit(self, app, wallet, transaction_id, self.amount)
                .await
                .map(|rejection| rejection.map_or(Input::Returned, Input::WalletRefused)),
            Action::CreditReversal { name, amount, transaction_id } => {
                credit(self, app, wallet, transaction_id, *amount).await.map(|rejection| match rejection {
                    None => Input::ReversalCredited(name.clone()),
                    Some(reason) => Input::ReversalCreditRefused(name.clone(), reason),
                })
            }
            Action::Send { .. } => match obstacle(self, app).await {
                Ok(None) => return ask(self, app, action).await,
                Ok(Some(input)) => Ok(input),
                Err(NoAnswer { reason, wait }) => {
                    Ok(Input::NotSent { planned: self.sending.clone(), reason, wait })
                }
            },
            Action::Find
            | Action::AskBalance
            | Action::Ask { .. }
            | Action::ListReversals
            | Action::SendReversal { .. } => {
                return ask(self, app, action).await;
            }
        };
        let input = input.unwrap_or_else(|NoAnswer { reason, wait }| Input::Unanswered { reason, wait });
        let note = describe_answer(&input);
        (input, note)
    }
}

fn describe_answer(input: &Input) -> Note {
    match input {
        Input::Hold(HoldState::Held, _) => Fact::Done.note("the money is withheld"),
        Input::Hold(HoldState::Posted, _) => Fact::Done.note("the withheld money was transferred"),
        Input::Hold(HoldState::Released, _) => Fact::Done.note("the withheld money was released"),
        Input::NotHeld(reason) => Fact::Rejected.note(format!("the money is not withheld: {reason}")),
        Input::WalletRefused(reason) | Input::ReversalCreditRefused(_, reason) => {
            Fact::Rejected.note(format!("the wallet refuses: {reason}"))
        }
        Input::SendRefused(reason) => Fact::Rejected.note(format!("it is not sent: {reason}")),
        Input::NotSent { reason, .. } => Fact::Answer.note(format!("it is sent later: {reason}")),
        Input::Unanswered { reason, .. } => unanswered(reason),
        _ => Fact::Done.note("the money is in the wallet again"),
    }
}

async fn ask(pay_out: &PayOut, app: &App, action: &Action) -> (Input, Note) {
    let read = |reply: &_| app.provider.pay_out_answer(pay_out, action, reply);
    let unanswered = |reason| Input::Unanswered { reason, wait: None };
    provider_calls::ask(app, app.provider.pay_out_request(pay_out, action), read, unanswered).await
}

/// Transfers money back into the wallet. Returns the reason if the wallet refuses.
async fn credit(
    pay_out: &PayOut,
    app: &App,
    wallet: &HttpWallet,
    transaction_id: &str,
    amount: Amount,
) -> Result<Option<String>, NoAnswer> {
    let transfer = Transfer {
        transaction_id: transaction_id.to_owned(),
        from: app.clearing(),
        to: pay_out.account.clone(),
        amount,
        currency: pay_out.currency,
    };
    match wallet.transfer(&transfer).await {
        WalletAnswer::Done => Ok(None),
        WalletAnswer::Refused(reason) => Ok(Some(reason)),
        WalletAnswer::Unanswered { reason, wait } => Err(NoAnswer { reason, wait }),
    }
}

/// Looks up the hold's current state in the wallet. The response to a repeated hold request does not say
/// whether the hold is still open.
async fn find_hold(pay_out: &PayOut, app: &App) -> Result<Option<Input>, NoAnswer> {
    let known = app.wallet.find(&pay_out.hold_id()).await?;
    Ok(known.map(|known| match known.state {
        Some(state) => Input::Hold(state, known.at),
        None => Input::NotHeld("the wallet has refused it before".to_owned()),
    }))
}

async fn hold(pay_out: &PayOut, app: &App, wallet: &HttpWallet) -> Result<Input, NoAnswer> {
    // The hold may already exist, for example after a database restore.
    if let Some(known) = find_hold(pay_out, app).await? {
        return Ok(known);
    }
    // Skip the policy checks if the provider has already accepted the pay-out.
    if pay_out.provider <= ProviderState::Refused
        && let Some(answer) = rejection(pay_out, app).await?
    {
        // Another instance may have passed the checks a moment ago, and its hold may even be why the funds are missing
        // now. Block the id before rejecting the pay-out, or that hold would reserve the money forever.
        app.wallet.block(&pay_out.hold_id()).await?;
        return Ok(find_hold(pay_out, app)
            .await?
            .filter(|known| matches!(known, Input::Hold(..)))
            .unwrap_or(answer));
    }
    let transfer = Transfer {
        transaction_id: pay_out.hold_id(),
        from: pay_out.account.clone(),
        to: app.clearing(),
        amount: pay_out.amount,
        currency: pay_out.currency,
    };
    match wallet.hold(&transfer, None).await {
        WalletAnswer::Done => {
            let missing =
                || NoAnswer { reason: "the wallet does not show the hold yet".to_owned(), wait: None };
            find_hold(pay_out, app).await?.ok_or_else(missing)
        }
        WalletAnswer::Refused(reason) => Ok(Input::NotHeld(reason)),
        WalletAnswer::Unanswered { reason, wait } => Err(NoAnswer { reason, wait }),
    }
}

/// Checks a pay-out just before it is sent, which can be days after its hold was placed. Returns the input that
/// prevents the send, `None` to allow it, or an error to retry later.
async fn obstacle(pay_out: &PayOut, app: &App) -> Result<Option<Input>, NoAnswer> {
    let later = |reason: &str| NoAnswer { reason: reason.to_owned(), wait: None };
    // A restored database may show a hold that has since been voided.
    match find_hold(pay_out, app).await? {
        Some(Input::Hold(HoldState::Held, _)) => {}
        Some(ended @ Input::Hold(..)) => return Ok(Some(ended)),
        _ => return Err(later("the wallet does not show the hold")),
    }
    if pay_out.sending.is_repeat() {
        return Ok(None);
    }
    if app.policies.pay_out.is_none() {
        return Ok(Some(Input::SendRefused(NOT_CONFIGURED.to_owned())));
    }
    // The wallet posts a hold whatever has happened to its account since, so it does not enforce this.
    if let Some(status) = app.wallet.restriction(&pay_out.account).await? {
        return Ok(Some(Input::SendRefused(format!("the account is {status} in the wallet"))));
    }
    let (wanted, is_verified) = (pay_out.clone(), app.policies.verification.is_some());
    let found = app.database.run(move |connection| seller_obstacle(connection, &wanted, is_verified)).await;
    found.map_err(|error| later(&error.to_string()))
}

/// Checks whether the seller's disputes, debts, verification level or connected account prevent sending the
/// pay-out. If so, returns the state machine input that delays or rejects it.
fn seller_obstacle(
    connection: &mut Connection,
    pay_out: &PayOut,
    is_verified: bool,
) -> Result<Option<Input>, DatabaseError> {
    let PayOut { account, destination, .. } = pay_out;
    // Read the disputes before the debts. In the opposite order, a dispute that becomes a debt between the
    // two reads would be missed.
    if disputes::is_being_charged(connection, account)? {
        let reason = "a dispute of the account must be booked first".to_owned();
        return Ok(Some(Input::NotSent { planned: pay_out.sending.clone(), reason, wait: None }));
    }
    if connected_accounts::is_wrong_destination(connection, account, destination)? {
        let reason =
            format!("{destination} is no longer the connected account of {account}: request a new pay-out");
        return Ok(Some(Input::SendRefused(reason)));
    }
    Ok(account_rejection(connection, account, is_verified)?.map(Input::SendRefused))
}

/// Checks the pay-out policy. Returns `NotHeld` to reject the pay-out, `None` to allow it, or an error to
/// retry later.
async fn rejection(pay_out: &PayOut, app: &App) -> Result<Option<Input>, NoAnswer> {
    if pay_out.provider == ProviderState::Refused {
        let reason = pay_out.reason.clone().unwrap_or_default();
        return Ok(Some(Input::NotHeld(reason)));
    }
    let Some(policy) = &app.policies.pay_out else {
        return Ok(Some(Input::NotHeld(NOT_CONFIGURED.to_owned())));
    };
    let (after, is_verified, now) = (policy.after, app.policies.verification.is_some(), app.now());
    let wanted = pay_out.clone();
    // Read the balance before the recent sales. In the opposite order, a sale credited between the two reads
    // would count as payable.
    let available = app.wallet.available(&pay_out.account, pay_out.currency).await?;
    let since = now.before(after);
    let rules = move |connection: &mut Connection| {
        let PayOut { account, currency, .. } = &wanted;
        if let Some(rejection) = account_rejection(connection, account, is_verified)? {
            return Ok(Err(Some(rejection)));
        }
        if pay_outs::must_wait(connection, &wanted)? {
            return Ok(Err(None));
        }
        ledger_entries::recent_sales(connection, account, *currency, since).map(Ok)
    };
    let answer = app.database.run(rules).await;
    let answer = answer.map_err(|error: DatabaseError| NoAnswer { reason: error.to_string(), wait: None })?;
    let (recent, last) = match answer {
        Ok(recent) => recent,
        Err(Some(rejection)) => return Ok(Some(Input::NotHeld(rejection))),
        Err(None) => {
            let reason = "an earlier pay-out of the account comes first".to_owned();
            return Err(NoAnswer { reason, wait: None });
        }
    };
    // Skip the balance check if there is no waiting period, or if the wallet does not show us the account.
    // The wallet will itself reject a hold that it cannot place.
    let Some(available) = available.filter(|_| !after.is_zero()) else { return Ok(None) };
    let payable = (available - recent).max(Amount::ZERO);
    if pay_out.amount <= payable {
        return Ok(None);
    }
    let text = |amount: Amount| format!("{} {}", amount.to_text(pay_out.currency), pay_out.currency);
    if recent.is_zero() {
        return Ok(Some(Input::NotHeld(format!("insufficientFunds: the account has {}", text(available)))));
    }
    let from = last.map_or(now, |last| last.after(after));
    Ok(Some(Input::NotHeld(format!(
        "{} can leave now: {} came from buyers less than {} ago, the last of it can leave from {from} on",
        text(payable),
        text(recent),
        describe_time(after)
    ))))
}

/// The reason why `account` is not eligible for pay-outs, if any.
pub(crate) fn account_rejection(
    connection: &mut Connection,
    account: &str,
    is_verified: bool,
) -> Result<Option<String>, DatabaseError> {
    if is_own_account(account) {
        return Ok(Some("the account belongs to the payment service".to_owned()));
    }
    if is_verified {
        let check = account_checks::load(connection, account)?;
        if let Some(rejection) = Limits::pay_out_rejection(check.as_ref()) {
            return Ok(Some(format!("the account {rejection}")));
        }
    }
    let debts = debtors::of_account(connection, account)?;
    Ok(debts.first().map(|debt| {
        format!(
            "the account owes {} {} after disputes or refunds, which what it receives pays first",
            debt.owed.to_text(debt.currency),
            debt.currency
        )
    }))
}

fn describe_time(time: Duration) -> String {
    let hours = time.as_secs() / 3600;
    match hours {
        0 => format!("{} minutes", time.as_secs().div_ceil(60)),
        1 => "an hour".to_owned(),
        2..48 => format!("{hours} hours"),
        _ => format!("{} days", hours / 24),
    }
}

async fn end_hold(pay_out: &PayOut, app: &App, end: HoldState) -> Result<Input, NoAnswer> {
    let answer = app.wallet.end_hold(&pay_out.hold_id(), end).await;
    if let WalletAnswer::Unanswered { reason, wait } = &answer {
        tracing::debug!(pay_out = pay_out.id, ?wait, "the end of a hold is not certain: {reason}");
    }
    // Read the hold's actual state: it may already have been voided when we meant to post it, or vice versa.
    match (find_hold(pay_out, app).await?, answer) {
        (Some(Input::Hold(HoldState::Held, _)), WalletAnswer::Refused(reason)) => {
            Ok(Input::WalletRefused(reason))
        }
        (Some(Input::Hold(HoldState::Held, _)), WalletAnswer::Unanswered { reason, wait }) => {
            Err(NoAnswer { reason, wait })
        }
        (Some(Input::Hold(HoldState::Held, _)) | None, _) => {
            let reason = "the wallet does not show the end of the hold yet".to_owned();
            Err(NoAnswer { reason, wait: None })
        }
        (Some(known), _) => Ok(known),
    }
}
