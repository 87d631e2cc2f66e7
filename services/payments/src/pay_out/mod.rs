//! Pay-out: money that leaves a wallet for its owner's bank account or card.
//!
//! This is a core, as `pay_in` is: [`PayOut::plan`] says what to do next, the driver stores the state, does it, and
//! gives the answer to [`PayOut::handle`].
//!
//! ```text
//!   REQUESTED ──▶ the money is withheld: PENDING ──▶ does the provider know it? ──▶ no: it is sent
//!       └─ the wallet refuses: REFUSED                                 │
//!                  ┌──────────────────────────────────────────────────┴──────────┐
//!   the provider cannot pay: the money is released          it has paid: the withheld money is transferred
//!                FAILED                                         PAID ──▶ the bank returns it ──▶ RETURNED
//! ```
//!
//! # Invariants
//! - The provider pays only what the wallet withholds at that time.
//! - The provider is asked by our reference before anything is sent, so a restored backup pays nothing again.
//! - Money is released only once it is certain that the provider does not pay.

mod messages;

pub use messages::{Action, Input, PayOutReport, PayOutStatus, ProviderState};

use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::time::Time;
use crate::wallet::HoldState;
use std::time::Duration;

/// The first and the longest interval at which the provider is asked about a pay-out on its way.
const FIRST_POLL: Duration = Duration::from_secs(300);
const LONGEST_POLL: Duration = Duration::from_secs(6 * 3600);
/// A bank may return money that it has received. Days after which a finished pay-out is asked for.
const LATE_POLLS: [u64; 4] = [1, 3, 7, 14];
/// No request is on its way for so long.
const LATEST_ARRIVAL: Duration = Duration::from_secs(3600);

/// Money that leaves a wallet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOut {
    /// The caller's id.
    pub id: String,
    /// The account that pays.
    pub account: String,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The provider's token for a bank account or a card.
    pub destination: String,
    /// What the wallet has done. `None` before it was asked, and if it has refused.
    pub hold: Option<HoldState>,
    /// The money has come back into the wallet.
    pub is_returned: bool,
    /// The wallet or the rules have refused to withhold the money.
    pub is_refused: bool,
    /// Transfers back into the wallet that it has refused for good. Their ids are used up.
    pub refused_returns: u32,
    /// What the provider has done.
    pub provider: ProviderState,
    /// The provider was asked whether it knows the pay-out, and does not.
    pub is_unknown: bool,
    /// The provider's id.
    pub token: Option<String>,
    /// How often it was sent, and when the last time.
    pub sends: u32,
    /// When it was last sent.
    pub sent_at: Option<Time>,
    /// The time from which on the provider may know it.
    pub since: Time,
    /// How often the provider was asked since its state has changed.
    pub polls: u32,
    /// When it is asked again.
    pub next_poll: Option<Time>,
    /// Why it was refused, failed or returned.
    pub reason: Option<String>,
    /// When it was asked for.
    pub created_at: Time,
    /// When it goes on.
    pub progress: Progress,
}

impl PayOut {
    /// A pay-out that is asked for.
    #[must_use]
    pub fn new(
        id: String,
        account: String,
        amount: Amount,
        currency: Currency,
        destination: String,
        now: Time,
    ) -> Self {
        Self {
            id,
            account,
            amount,
            currency,
            destination,
            hold: None,
            is_returned: false,
            is_refused: false,
            refused_returns: 0,
            provider: ProviderState::Unsent,
            is_unknown: false,
            token: None,
            sends: 0,
            sent_at: None,
            since: now,
            polls: 0,
            next_poll: None,
            reason: None,
            created_at: now,
            progress: Progress::new(now),
        }
    }

    /// A pay-out that only the provider knows, since an older backup of the database was restored.
    #[must_use]
    pub fn of_report(report: PayOutReport, now: Time) -> Self {
        let (id, account, destination) =
            (report.id.clone(), report.account.clone(), report.destination.clone());
        let mut found = Self::new(id, account, report.amount, report.currency, destination, now);
        found.created_at = report.created_at;
        found.handle(now, Input::Report(report));
        found
    }

    /// Its state.
    #[must_use]
    pub fn status(&self) -> PayOutStatus {
        match self.hold {
            _ if self.is_returned => PayOutStatus::Returned,
            _ if self.is_refused => PayOutStatus::Refused,
            None => PayOutStatus::Requested,
            Some(HoldState::Held) => PayOutStatus::Pending,
            Some(HoldState::Posted) => PayOutStatus::Paid,
            Some(HoldState::Released) => PayOutStatus::Failed,
        }
    }

    /// The id under which the wallet withholds the money.
    #[must_use]
    pub fn hold_id(&self) -> String {
        uuid_of(&["pay-out", &self.id])
    }

    /// The id of the transfer back into the wallet.
    #[must_use]
    pub fn return_id(&self) -> String {
        uuid_of(&["returned-pay-out", &self.id, &self.refused_returns.to_string()])
    }

    /// Says what to do next. Store the state before you do it.
    pub fn plan(&mut self, now: Time) -> Option<Action> {
        if self.progress.is_waiting(now) {
            return None;
        }
        let action = self.next_action(now);
        if self.progress.stopped.is_none() {
            self.progress.due = if action.is_some() { Some(now) } else { self.next_poll };
        }
        action
    }

    fn next_action(&mut self, now: Time) -> Option<Action> {
        use ProviderState as P;
        if self.is_returned || self.is_refused {
            self.next_poll = None;
            return None;
        }
        let Some(hold) = self.hold else { return Some(Action::Hold) };
        match (hold, self.provider) {
            (_, P::Unsent) if !self.is_unknown => Some(Action::Find),
            (HoldState::Held, P::Unsent) => {
                // Once it is sent, its fate is unknown until the answer is here.
                self.is_unknown = false;
                self.sends += 1;
                self.sent_at = Some(now);
                Some(Action::Send { key: format!("pay-out/{}", self.id) })
            }
            (HoldState::Held, P::Refused) => self.release_if_certain(now),
            (HoldState::Held, P::Failed) => Some(Action::Release),
            (HoldState::Held, P::Paid) => Some(Action::Post),
            (HoldState::Posted, P::Failed) => Some(Action::Return { transaction_id: self.return_id() }),
            (HoldState::Held, P::Pending) | (HoldState::Posted, P::Pending | P::Paid) => self.poll(now),
            (HoldState::Released, P::Unsent | P::Refused | P::Failed) => {
                self.next_poll = None;
                None
            }
            (HoldState::Released, P::Pending | P::Paid) => {
                let reason =
                    "the provider pays money that was released in the wallet: take it from the account";
                self.progress.stop(reason.to_owned());
                None
            }
            (HoldState::Posted, P::Unsent | P::Refused) => {
                let reason = "the wallet has paid it, and the provider does not know it: look for it there";
                self.progress.stop(reason.to_owned());
                None
            }
        }
    }

    /// An earlier request without an answer may still arrive at the provider, and be taken.
    fn release_if_certain(&mut self, now: Time) -> Option<Action> {
        let certain_at = self.sent_at.filter(|_| self.sends > 1).map(|at| at.after(LATEST_ARRIVAL));
        if let Some(at) = certain_at.filter(|at| *at > now) {
            self.next_poll = Some(at);
            return None;
        }
        if std::mem::take(&mut self.is_unknown) { Some(Action::Release) } else { Some(Action::Find) }
    }

    fn poll(&mut self, now: Time) -> Option<Action> {
        let token = self.token.clone().filter(|_| self.next_poll.is_some_and(|at| at <= now))?;
        Some(Action::Ask { token })
    }

    fn poll_interval(&self) -> Option<Duration> {
        match self.provider {
            ProviderState::Pending => {
                Some(FIRST_POLL.saturating_mul(1 << self.polls.min(10)).min(LONGEST_POLL))
            }
            ProviderState::Paid => {
                let days = LATE_POLLS.get(usize::try_from(self.polls).ok()?)?;
                Some(Duration::from_secs(days * 24 * 3600))
            }
            ProviderState::Unsent | ProviderState::Refused | ProviderState::Failed => None,
        }
    }

    /// Takes an answer or an event. Both may come twice, late and in any order.
    pub fn handle(&mut self, now: Time, input: Input) {
        if let Input::Unanswered { reason, wait } = input {
            return self.progress.retry_later(&self.id, now, &reason, wait);
        }
        self.progress.go_on(now);
        match input {
            Input::Hold(state, since) => {
                // A hold ends once.
                if self.hold.is_none_or(|hold| hold == HoldState::Held) {
                    self.hold = Some(state);
                }
                self.since = self.since.min(since);
            }
            // Another process was faster.
            Input::NotHeld(_) if self.hold.is_some() => {}
            Input::NotHeld(reason) if self.provider > ProviderState::Refused => {
                self.progress.stop(format!(
                    "the provider pays it, and the wallet does not withhold the money ({reason}): take it from the account"
                ));
            }
            Input::NotHeld(reason) => {
                self.is_refused = true;
                self.reason = Some(reason);
            }
            Input::Returned => self.is_returned = true,
            Input::WalletRefused(reason) => self.handle_wallet_refusal(&reason),
            Input::Report(report) => self.handle_report(now, report),
            Input::Unknown => self.is_unknown = self.provider <= ProviderState::Refused,
            Input::SendRefused(reason) => {
                if self.provider == ProviderState::Unsent {
                    self.provider = ProviderState::Refused;
                    self.reason = Some(reason);
                }
            }
            Input::Refused(reason) => {
                self.progress.stop(format!("the provider refuses a request: {reason}"));
            }
            Input::Unanswered { .. } => {}
        }
    }

    fn handle_wallet_refusal(&mut self, reason: &str) {
        if self.hold == Some(HoldState::Posted) && !self.is_returned {
            self.refused_returns += 1;
        }
        self.progress.stop(format!(
            "the wallet refuses it ({reason}): correct the account {} and resend",
            self.account
        ));
    }

    fn handle_report(&mut self, now: Time, report: PayOutReport) {
        let before = self.provider;
        self.token = Some(report.token);
        self.since = self.since.min(report.created_at);
        // Webhooks come in any order: a state never goes back.
        self.provider = self.provider.max(report.state);
        if self.provider != before {
            self.is_unknown = false;
            self.reason = report.reason;
        }
        if self.provider != before || self.next_poll.is_some_and(|at| at <= now) {
            self.polls = if self.provider == before { self.polls + 1 } else { 0 };
            self.next_poll = self.poll_interval().map(|interval| now.after(interval));
        }
    }

    /// Goes on after an operator has looked at it. The provider is asked before anything is sent again.
    pub fn resume(&mut self, now: Time) {
        self.progress.resume(now);
        self.is_unknown = false;
        self.next_poll = self.next_poll.map(|at| at.min(now));
    }

    /// The provider's files show something that is not known here: it is asked at once.
    pub fn ask_again(&mut self, now: Time) {
        self.next_poll = self.token.is_some().then_some(now);
        if self.progress.stopped.is_none() {
            self.progress.due = Some(now);
        }
    }

    /// Gives it up: the money is released as soon as it is certain that the provider does not pay.
    pub fn give_up(&mut self, now: Time) {
        self.resume(now);
        if self.provider == ProviderState::Unsent && !self.is_refused {
            self.provider = ProviderState::Refused;
            self.reason = Some("an operator has given it up".to_owned());
        }
    }
}
