//! Pay-out: the state machine that moves money from a wallet to its owner's connected account at the
//! provider, or to the operator's own bank.
//!
//! Like `pay_in`, this module does no I/O. [`PayOut::plan`] returns the next action. The executor persists
//! the state, performs the action, and passes the response to [`PayOut::handle`]. A hold in the wallet keeps
//! the money from being spent until the provider's outcome is known.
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
//! - A pay-out is sent to the provider only while its money is on hold in the wallet.
//! - Every send is preceded by a lookup of our reference at the provider, so a database restore cannot cause
//!   a double payment.
//! - The seller's eligibility is checked again before each send, unless an earlier send has an unknown
//!   outcome. That send is repeated under its own idempotency key.
//! - The hold is voided only once it is certain that the provider will not pay.

mod funds;
mod messages;
mod reversal;

pub use funds::Funds;
pub use messages::{Action, Input, PayOutReport, PayOutStatus, ProviderState};
pub use reversal::{Reversal, ReversalError, ReversalReport, ReversalState};

use crate::books::Waiting;
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::progress::{Progress, doubling};
use crate::sending::{Sending, Step};
use crate::time::Time;
use crate::wallet::HoldState;
use std::time::Duration;

/// The initial and maximum interval for polling a pending pay-out.
const FIRST_POLL: Duration = Duration::from_secs(300);
const LONGEST_POLL: Duration = Duration::from_secs(6 * 3600);
/// Days between successive polls of a paid pay-out, because the bank may still return the money.
const LATE_POLLS: [u64; 4] = [1, 3, 7, 14];
/// The prefix of the provider's connected account ids.
pub const CONNECTED_ACCOUNT: &str = "acct_";

/// Money that leaves a wallet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOut {
    /// The pay-out id, chosen by the caller.
    pub id: String,
    /// The wallet account to debit.
    pub account: String,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The provider's id of a connected account, or of a bank account or card of the operator.
    pub destination: String,
    /// The state of the hold in the wallet. `None` until the wallet confirms the hold, or if the hold was
    /// rejected.
    pub hold: Option<HoldState>,
    /// Whether the amount became a debt instead of being held. That happens if both the database and the wallet
    /// were restored, and the account lacks what the provider has paid since. `hold` then counts as posted.
    pub is_owed: bool,
    /// The money has come back into the wallet.
    pub is_returned: bool,
    /// Whether the wallet or the pay-out policy rejected the hold.
    pub is_refused: bool,
    /// The number of return transfers that the wallet rejected permanently. Each consumed its transfer id, so
    /// the next id is derived from this count.
    pub refused_returns: u32,
    /// The pay-out's state at the provider.
    pub provider: ProviderState,
    /// The provider's id of the pay-out.
    pub token: Option<String>,
    /// The retry and idempotency state of the request to the provider.
    pub sending: Sending,
    /// Set when the balance at the provider was too low. The balance is then checked before the next attempt.
    pub awaits_funds: bool,
    /// Which of our balances at the provider to pay from, or `None` for the default. It changes only after
    /// the provider has cached an error under the current idempotency key. The next request then uses a new
    /// key, so one key never covers two different requests.
    pub source: Option<String>,
    /// How much of the pay-out the provider reports as reversed.
    pub reversed: Amount,
    /// Money that is taken back from the connected account.
    pub reversals: Vec<Reversal>,
    /// The earliest time at which the provider could have created the pay-out. Lookups search from this time
    /// on.
    pub since: Time,
    /// The number of polls since the last state change at the provider.
    pub polls: u32,
    /// When to poll the provider next.
    pub next_poll: Option<Time>,
    /// Why it was refused, failed or returned.
    pub reason: Option<String>,
    /// Why its next step is delayed.
    pub obstacle: Option<String>,
    /// When the pay-out was requested.
    pub created_at: Time,
    /// The due time, backoff and dead-letter state.
    pub progress: Progress,
}

impl PayOut {
    /// Creates a newly requested pay-out.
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
            is_owed: false,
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
            obstacle: None,
            created_at: now,
            progress: Progress::new(now),
        }
    }

    /// Rebuilds a pay-out that was lost in a database restore from the provider's report.
    #[must_use]
    pub fn of_report(report: PayOutReport, now: Time) -> Self {
        let (id, account, destination) =
            (report.id.clone(), report.account.clone(), report.destination.clone());
        let mut found = Self::new(id, account, report.amount, report.currency, destination, now);
        found.created_at = report.created_at;
        found.handle(now, Input::Report(report));
        found
    }

    /// The overall status that callers see.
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

    /// Why the pay-out is waiting or was not paid.
    #[must_use]
    pub fn explanation(&self) -> Option<&String> {
        let is_open = matches!(self.status(), PayOutStatus::Requested | PayOutStatus::Pending);
        self.obstacle.as_ref().filter(|_| is_open).or(self.reason.as_ref())
    }

    /// Whether something delays the pay-out before the provider has accepted it, so that giving it up can end it.
    #[must_use]
    pub fn is_held_up(&self) -> bool {
        let is_open = matches!(self.status(), PayOutStatus::Requested | PayOutStatus::Pending);
        is_open && self.provider == ProviderState::Unsent && self.explanation().is_some()
    }

    /// Whether the destination is a connected account. The provider calls such a pay-out a transfer.
    #[must_use]
    pub fn is_transfer(&self) -> bool {
        self.destination.starts_with(CONNECTED_ACCOUNT)
    }

    /// The transaction id of the hold in the wallet.
    #[must_use]
    pub fn hold_id(&self) -> String {
        uuid_of(&["pay-out", &self.id])
    }

    /// The id of the transfer back into the wallet.
    #[must_use]
    pub fn return_id(&self) -> String {
        uuid_of(&["returned-pay-out", &self.id, &self.refused_returns.to_string()])
    }

    /// Returns the next action. The caller must persist the pay-out before performing it.
    pub fn plan(&mut self, now: Time) -> Option<Action> {
        self.plan_around(now, &Waiting::default())
    }

    /// Like [`Self::plan`], but prefers an action that is not `waiting`.
    pub(crate) fn plan_around(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        if self.progress.is_waiting(now) {
            return None;
        }
        let action = self.next_action(now, waiting);
        if self.progress.stopped.is_none() {
            self.progress.due = if action.is_some() { Some(now) } else { self.next_poll };
        }
        action
    }

    fn next_action(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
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
            (HoldState::Posted, P::Paid) => self.next_reversal(now, waiting).or_else(|| self.poll(now)),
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
            ProviderState::Pending => Some(doubling(FIRST_POLL, LONGEST_POLL, self.polls)),
            ProviderState::Paid => {
                let days = LATE_POLLS.get(usize::try_from(self.polls).ok()?)?;
                Some(Duration::from_secs(days * 24 * 3600))
            }
            ProviderState::Unsent | ProviderState::Refused | ProviderState::Failed => None,
        }
    }

    /// Applies a response or an event. Inputs may be duplicated, delayed or reordered.
    pub fn handle(&mut self, now: Time, input: Input) {
        match input {
            // Keep the failure count. A successful lookup precedes each retry, so resetting the count here
            // would keep the backoff from ever growing.
            Input::Unknown | Input::Reversals(_) => self.progress.proceed(now),
            Input::Unanswered { .. }
            | Input::NotSent { .. }
            | Input::KeySpent(_)
            | Input::LacksFunds(_)
            | Input::Balance(_)
            | Input::ReversalKeySpent(..) => {}
            _ => self.progress.go_on(now),
        }
        match input {
            Input::Hold(state, since) => {
                // A posted or voided hold is final, so ignore later reports about it.
                if self.hold.is_none_or(|hold| hold == HoldState::Held) {
                    self.hold = Some(state);
                }
                self.since = self.since.min(since);
            }
            // The rejection is stale: another process has already placed the hold.
            Input::NotHeld(_) if self.hold.is_some() => {}
            Input::NotHeld(reason) if self.provider == ProviderState::Failed => {
                self.is_refused = true;
                self.reason.get_or_insert(reason);
            }
            Input::NotHeld(_) if self.provider > ProviderState::Refused => {
                (self.hold, self.is_owed) = (Some(HoldState::Posted), true);
            }
            Input::NotHeld(reason) => {
                self.is_refused = true;
                self.reason = Some(reason);
            }
            Input::Returned => self.is_returned = true,
            Input::WalletRefused(reason) => self.handle_wallet_rejection(&reason),
            Input::Report(report) => self.handle_report(now, report),
            Input::Unknown => self.sending.is_absent = self.provider <= ProviderState::Refused,
            Input::SendRefused(reason) => {
                if self.provider == ProviderState::Unsent {
                    self.sending.rejected();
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
            // This insufficient-funds error is stale: the pay-out was given up in the meantime, or another
            // process has sent it. Only record that the attempt had no effect.
            Input::LacksFunds(_) => self.sending.spend_key(true),
            Input::Balance(_) => {}
            Input::NotSent { planned, reason, wait } => {
                // The planned request was never sent, so stop counting it as in flight, but only if the retry
                // state is unchanged since it was planned. Otherwise a duplicate of this input could discount
                // an earlier request whose outcome is still unknown.
                if self.sending == planned {
                    self.sending.rejected();
                }
                self.delay(now, reason, wait);
            }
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
                    reversal.sending.rejected();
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
                self.handle_wallet_rejection(&reason);
            }
            Input::Refused(reason) => {
                self.progress.stop(format!("the provider refuses a request: {reason}"));
            }
            Input::Unanswered { reason, wait } => self.delay(now, reason, wait),
        }
    }

    fn delay(&mut self, now: Time, reason: String, wait: Option<Duration>) {
        self.progress.retry_later(&self.id, now, &reason, wait);
        self.obstacle = Some(reason);
    }

    fn handle_wallet_rejection(&mut self, reason: &str) {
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
        // Webhooks arrive out of order, so never move the state backwards.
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

    /// Resumes the pay-out at an operator's request. The provider is queried before anything is resent.
    pub fn resume(&mut self, now: Time) {
        self.progress.resume(now);
        self.sending.is_absent = false;
        self.next_poll = self.next_poll.map(|at| at.min(now));
    }

    /// Schedules an immediate poll, because the provider's files show something that our records lack.
    pub fn ask_again(&mut self, now: Time) {
        self.next_poll = self.token.is_some().then_some(now);
        if self.progress.stopped.is_none() {
            self.progress.due = Some(now);
        }
    }

    /// Abandons the pay-out. The hold is voided as soon as it is certain that the provider will not pay.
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
