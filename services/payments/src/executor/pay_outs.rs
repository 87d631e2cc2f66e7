//! Carries out pay-outs: withholds the money, lets the provider pay, and ends the hold.

use super::flows::{Flow, House, unanswered};
use super::{App, MOST_REQUESTS, send};
use crate::database::{Connection, DatabaseError, account_checks, debtors, ledger_entries, pay_outs};
use crate::money::Amount;
use crate::pay_out::{Action, Input, PayOut, ProviderState};
use crate::provider::Answer;
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::verification::Limits;
use crate::wallet::{HoldState, NoAnswer, Transfer, WalletAnswer};
use std::time::Duration;

impl Flow for PayOut {
    type Action = Action;
    type Input = Input;
    const KIND: &'static str = "pay-out";
    const CLAIM: &'static str =
        "UPDATE pay_out SET leased_until = $2 WHERE leased_until <= $1 AND pay_out_id IN
         (SELECT pay_out_id FROM pay_out WHERE due_at <= $1 AND leased_until <= $1 ORDER BY due_at LIMIT $3)
         RETURNING pay_out_id";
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

    fn plan(&mut self, now: Time) -> Option<Action> {
        Self::plan(self, now)
    }

    fn handle(&mut self, now: Time, input: Input) {
        Self::handle(self, now, input);
    }

    fn stopped(&self) -> Option<&str> {
        self.progress.stopped.as_deref()
    }

    fn describe(&self, action: &Action) -> String {
        let Self { account, destination, .. } = self;
        match action {
            Action::Hold => format!("withhold the money of {account} ({})", self.hold_id()),
            Action::Post => format!("transfer the withheld money of {account}"),
            Action::Release => format!("release the withheld money of {account}"),
            Action::Return { transaction_id } => format!("return the money to {account} ({transaction_id})"),
            Action::Find => "does the provider know the pay-out?".to_owned(),
            Action::Send { .. } => format!("pay out to {destination}"),
            Action::Ask { token } => format!("what is the state of the pay-out? ({token})"),
        }
    }

    async fn carry_out(&self, app: &App, action: &Action) -> (Input, String) {
        let input = match action {
            Action::Hold => hold(self, app).await,
            Action::Post => end_hold(self, app, HoldState::Posted).await,
            Action::Release => end_hold(self, app, HoldState::Released).await,
            Action::Return { transaction_id } => {
                let transfer = Transfer {
                    transaction_id: transaction_id.clone(),
                    from: app.clearing(),
                    to: self.account.clone(),
                    amount: self.amount,
                    currency: self.currency,
                };
                Ok(match app.wallet.transfer(&transfer).await {
                    WalletAnswer::Done => Input::Returned,
                    WalletAnswer::Refused(reason) => Input::WalletRefused(reason),
                    WalletAnswer::Unanswered { reason, wait } => Input::Unanswered { reason, wait },
                })
            }
            Action::Find | Action::Send { .. } | Action::Ask { .. } => return ask(self, app, action).await,
        };
        match input {
            Ok(input) => {
                let text = describe_answer(&input);
                (input, text)
            }
            Err(answer) => {
                let text = unanswered(&answer);
                (Input::Unanswered { reason: answer.reason, wait: answer.wait }, text)
            }
        }
    }
}

fn describe_answer(input: &Input) -> String {
    match input {
        Input::Hold(HoldState::Held, _) => "the money is withheld".to_owned(),
        Input::Hold(HoldState::Posted, _) => "the withheld money was transferred".to_owned(),
        Input::Hold(HoldState::Released, _) => "the withheld money was released".to_owned(),
        Input::NotHeld(reason) => format!("the money is not withheld: {reason}"),
        Input::Returned => "the money is in the wallet again".to_owned(),
        Input::WalletRefused(reason) => format!("the wallet refuses: {reason}"),
        Input::Unanswered { reason, .. } => format!("no answer: {reason}"),
        _ => String::new(),
    }
}

async fn ask(pay_out: &PayOut, app: &App, action: &Action) -> (Input, String) {
    let mut request = app.provider.pay_out_request(pay_out, action);
    for _ in 0..MOST_REQUESTS {
        let response = match send(app, &request).await {
            Ok(response) => response,
            Err(reason) => {
                let text = format!("no answer of the provider: {reason}");
                return (Input::Unanswered { reason, wait: None }, text);
            }
        };
        match app.provider.pay_out_answer(pay_out, action, &response) {
            Answer::Input(input) => {
                let text = format!("{} {}", response.status, String::from_utf8_lossy(&response.body));
                return (input, text);
            }
            Answer::Next(next) => request = next,
        }
    }
    let reason = "the provider's list does not end".to_owned();
    (Input::Unanswered { reason: reason.clone(), wait: None }, reason)
}

/// What the wallet knows of the hold: its answers do not say whether a repeated hold is still open.
async fn find_hold(pay_out: &PayOut, app: &App) -> Result<Option<Input>, NoAnswer> {
    let known = app.wallet.find(&pay_out.hold_id()).await?;
    Ok(known.map(|known| match known.state {
        Some(state) => Input::Hold(state, known.at),
        None => Input::NotHeld("the wallet has refused it before".to_owned()),
    }))
}

async fn hold(pay_out: &PayOut, app: &App) -> Result<Input, NoAnswer> {
    // An older backup of the database may have been restored.
    if let Some(known) = find_hold(pay_out, app).await? {
        return Ok(known);
    }
    // What the provider pays already needs no permission.
    if pay_out.provider <= ProviderState::Refused
        && let Some(answer) = refusal(pay_out, app).await?
    {
        return Ok(answer);
    }
    let transfer = Transfer {
        transaction_id: pay_out.hold_id(),
        from: pay_out.account.clone(),
        to: app.clearing(),
        amount: pay_out.amount,
        currency: pay_out.currency,
    };
    match app.wallet.hold(&transfer).await {
        WalletAnswer::Done => {
            let missing =
                || NoAnswer { reason: "the wallet does not show the hold yet".to_owned(), wait: None };
            find_hold(pay_out, app).await?.ok_or_else(missing)
        }
        WalletAnswer::Refused(reason) => Ok(Input::NotHeld(reason)),
        WalletAnswer::Unanswered { reason, wait } => Err(NoAnswer { reason, wait }),
    }
}

/// Why the money may not leave, or not yet.
async fn refusal(pay_out: &PayOut, app: &App) -> Result<Option<Input>, NoAnswer> {
    if pay_out.provider == ProviderState::Refused {
        let reason = pay_out.reason.clone().unwrap_or_default();
        return Ok(Some(Input::NotHeld(reason)));
    }
    let Some(policy) = &app.policies.pay_out else {
        return Ok(Some(Input::NotHeld("pay-outs are not configured any more".to_owned())));
    };
    let (after, is_verified, now) = (policy.after, app.policies.verification.is_some(), app.now());
    let wanted = pay_out.clone();
    let since = now.before(after);
    let rules = move |connection: &mut Connection| {
        let PayOut { account, currency, .. } = &wanted;
        if let Some(refusal) = account_refusal(connection, account, is_verified)? {
            return Ok(Err(Some(refusal)));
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
        Err(Some(refusal)) => return Ok(Some(Input::NotHeld(refusal))),
        Err(None) => {
            let reason = "an earlier pay-out of the account comes first".to_owned();
            return Err(NoAnswer { reason, wait: None });
        }
    };
    if recent.is_zero() {
        return Ok(None);
    }
    let available = app.wallet.available(&pay_out.account, pay_out.currency).await?.unwrap_or_default();
    let payable = (available - recent).max(Amount::ZERO);
    if pay_out.amount <= payable {
        return Ok(None);
    }
    let text = |amount: Amount| format!("{} {}", amount.to_text(pay_out.currency), pay_out.currency);
    let from = last.map_or(now, |last| last.after(after));
    Ok(Some(Input::NotHeld(format!(
        "{} can leave now: {} came from buyers less than {} ago, the last of it can leave from {from} on",
        text(payable),
        text(recent),
        describe_time(after)
    ))))
}

/// Why an account is not paid out.
pub(crate) fn account_refusal(
    connection: &mut Connection,
    account: &str,
    is_verified: bool,
) -> Result<Option<String>, DatabaseError> {
    if is_verified {
        let check = account_checks::load(connection, account)?;
        if let Some(refusal) = Limits::pay_out_refusal(check.as_ref()) {
            return Ok(Some(format!("the account {refusal}")));
        }
    }
    let debts = debtors::of_account(connection, account)?;
    Ok(debts.first().map(|debt| {
        format!(
            "the account owes {} {} after disputes, which what it receives pays first",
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
    // It may have ended before, and in the other way.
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
