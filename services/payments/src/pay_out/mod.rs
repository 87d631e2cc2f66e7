//! Pay-out: money that leaves a wallet for its owner's connected account at the provider, or for the operator's own bank.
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

mod funds;
mod messages;
mod reversal;

pub use funds::Funds;
pub use messages::{Action, Input, PayOutReport, PayOutStatus, ProviderState};
pub use reversal::{Reversal, ReversalError, ReversalReport, ReversalState};

use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::sending::{Sending, Step};
use crate::time::Time;
use crate::wallet::HoldState;
use std::time::Duration;

/// The first and the longest interval at which the provider is asked about a pay-out on its way.
const FIRST_POLL: Duration = Duration::from_secs(300);
const LONGEST_POLL: Duration = Duration::from_secs(6 * 3600);
/// A bank may return money that it has received. Days after which a finished pay-out is asked for.
const LATE_POLLS: [u64; 4] = [1, 3, 7, 14];
/// The ids of connected accounts begin like this.
pub const CONNECTED_ACCOUNT: &str = "acct_";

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
    /// The provider's id of a connected account, or of a bank account or card of the operator.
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
    /// The provider's id.
    pub token: Option<String>,
    /// The attempts to send it.
    pub sending: Sending,
    /// The provider's balance was too low, and is asked for before the next attempt.
    pub awaits_funds: bool,
    /// The source balance that pays it. It changes only while the idempotency key is spent.
    pub source: Option<String>,
    /// How much of it the provider reports as reversed.
    pub reversed: Amount,
    /// Money that is taken back from the connected account.
    pub reversals: Vec<Reversal>,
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
            token: None,
            sending: Sending::default(),
            awaits_funds: false,
            source: None,
            reversed: Amount::ZERO,
            reversals: Vec::new(),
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
            _ if self.sum_of_reversals(|reversal| reversal.state == ReversalState::Done) >= self.amount => {
                PayOutStatus::Returned
            }
            _ if self.is_refused => PayOutStatus::Refused,
            None => PayOutStatus::Requested,
            Some(HoldState::Held) => PayOutStatus::Pending,
            Some(HoldState::Posted) => PayOutStatus::Paid,
            Some(HoldState::Released) => PayOutStatus::Failed,
        }
    }

    /// Whether it goes to a connected account.
    #[must_use]
    pub fn is_transfer(&self) -> bool {
        self.destination.starts_with(CONNECTED_ACCOUNT)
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
            (HoldState::Held, P::Unsent) if self.awaits_funds => {
                let action = if self.sending.is_absent { Action::AskBalance } else { Action::Find };
                self.next_poll.is_none_or(|at| at <= now).then_some(action)
            }
            (HoldState::Held, P::Unsent | P::Refused) => {
                match self.sending.next(now, self.provider == P::Refused) {
                    Step::Wait(until) => {
                        self.next_poll = Some(until);
                        None
                    }
                    Step::Find => Some(Action::Find),
                    Step::Send(key) => Some(Action::Send { key }),
                    Step::End => Some(Action::Release),
                }
            }
            (_, P::Unsent) if !self.sending.is_absent => Some(Action::Find),
            (HoldState::Held, P::Failed) => Some(Action::Release),
            (HoldState::Held, P::Paid) => Some(Action::Post),
            (HoldState::Posted, P::Failed) => Some(Action::Return { transaction_id: self.return_id() }),
            (HoldState::Held | HoldState::Posted, P::Pending) => self.poll(now),
            (HoldState::Posted, P::Paid) => self.next_reversal(now).or_else(|| self.poll(now)),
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
        match input {
            // Otherwise the pauses between attempts would never grow: the question before each attempt is answered.
            Input::Unknown | Input::Reversals(_) => self.progress.proceed(now),
            Input::Unanswered { .. }
            | Input::KeySpent(_)
            | Input::LacksFunds(_)
            | Input::Balance(_)
            | Input::ReversalKeySpent(..) => {}
            _ => self.progress.go_on(now),
        }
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
            Input::Unknown => self.sending.is_absent = self.provider <= ProviderState::Refused,
            Input::SendRefused(reason) => {
                if self.provider == ProviderState::Unsent {
                    self.sending.refused();
                    self.provider = ProviderState::Refused;
                    self.reason = Some(reason);
                }
            }
            Input::LacksFunds(reason) if self.provider == ProviderState::Unsent => {
                self.lack_funds(now, reason);
            }
            Input::Balance(funds) if self.provider == ProviderState::Unsent && self.awaits_funds => {
                self.handle_balance(now, funds.as_deref());
            }
            // It was given up meanwhile, or another process was faster.
            Input::LacksFunds(_) => self.sending.spend_key(true),
            Input::Balance(_) => {}
            Input::KeySpent(reason) => {
                self.sending.spend_key(false);
                self.progress.retry_later(&self.id, now, &reason, None);
                if self.provider == ProviderState::Unsent {
                    self.reason = Some(reason);
                }
            }
            Input::Reversals(reports) => self.handle_reversals(now, reports),
            Input::Reversed(report) => self.handle_reversal(now, report),
            Input::ReversalRefused(name, reason) => {
                let requested = self.reversal_mut(&name, ReversalState::Requested);
                if let Some(reversal) = requested.filter(|reversal| reversal.failure.is_none()) {
                    reversal.sending.refused();
                    reversal.failure = Some(reason);
                }
            }
            Input::ReversalKeySpent(name, reason) => {
                if let Some(reversal) = self.reversal_mut(&name, ReversalState::Requested) {
                    reversal.sending.spend_key(false);
                }
                self.progress.retry_later(&self.id, now, &reason, None);
            }
            Input::ReversalCredited(name) => {
                if let Some(reversal) = self.reversal_mut(&name, ReversalState::Pending) {
                    reversal.state = ReversalState::Done;
                }
            }
            Input::ReversalCreditRefused(name, reason) => {
                if let Some(reversal) = self.reversal_mut(&name, ReversalState::Pending) {
                    reversal.refused_credits += 1;
                }
                self.handle_wallet_refusal(&reason);
            }
            Input::Refused(reason) => {
                self.progress.stop(format!("the provider refuses a request: {reason}"));
            }
            Input::Unanswered { reason, wait } => self.progress.retry_later(&self.id, now, &reason, wait),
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
        let is_other = self.token.as_ref().is_some_and(|token| *token != report.token)
            || (&report.account, report.amount, report.currency)
                != (&self.account, self.amount, self.currency);
        if is_other {
            return self.progress.stop(format!(
                "the provider has another payment under this pay-out's id ({}): reverse or book it by hand, then resend",
                report.token
            ));
        }
        let before = self.provider;
        self.reversed = self.reversed.max(report.reversed);
        self.token = Some(report.token);
        self.since = self.since.min(report.created_at);
        // Webhooks come in any order: a state never goes back.
        self.provider = self.provider.max(report.state);
        if self.provider != before {
            self.sending.is_absent = false;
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
        self.sending.is_absent = false;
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
        for reversal in
            self.reversals.iter_mut().filter(|reversal| reversal.state == ReversalState::Requested)
        {
            reversal.failure.get_or_insert_with(|| "an operator has given it up".to_owned());
        }
    }
}
