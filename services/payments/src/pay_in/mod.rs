//! Pay-in: the state machine of a checkout, from the shop's request to the credit in the sellers' wallets.
//!
//! The module uses no network, database or clock, so tests can lose and duplicate any message.
//! [`Checkout::plan`] returns the next action. The executor persists the state, performs the action, and
//! passes the response to [`Checkout::handle`]. A *page* is a checkout session hosted by the provider.
//!
//! ```text
//!              ┌────────── the page expired, and the buyer asks for another one ──────────┐
//!              ▼                                                                          │
//!   open a hosted page ──▶ the buyer pays ──▶ ledger ──▶ each seller's wallet ──▶ SUCCESS │
//!              │                  └─ nobody pays in time ──▶ the page is closed ──▶ FAILED │
//!              └─ no answer: open another page                                             │
//! ```
//!
//! # Invariants
//! - Sessions that this installation did not open are ignored.
//! - Sellers are credited once, from one session. A payment in any other session is refunded.
//! - A refund with an unknown outcome is never assumed to have failed: the provider is queried first.
//! - Every refund reaches a final state automatically. A failed refund is repaid to the accounts that funded
//!   it.
//! - An unfinished checkout either has a due time or is dead-lettered with a reason for the operator.

mod failure;
mod held;
mod hold;
mod messages;
mod order;
mod redirection;
mod refund;
mod refund_reports;
mod refund_steps;
mod session;
mod shares;

pub use crate::progress::RETRIES;
pub use failure::{Failure, FailureCode};
pub use held::Held;
pub use hold::{Hold, Release, ReleaseError};
pub use messages::{Action, Input, RefundReport, SessionReport};
pub use order::{Commission, Order, OrderStatus};
pub use refund::{Refund, RefundError, RefundState, Repayment};
pub use session::{Session, SessionState};

use crate::books::Waiting;
use crate::money::{Amount, Currency};
use crate::progress;
use crate::time::Time;
use std::time::Duration;

const LONGEST_POLL: Duration = Duration::from_secs(3600);
/// A checkout whose next step is overdue by more than this is flagged for an operator.
const SLOW: Duration = Duration::from_secs(15 * 60);

/// A single payment by a buyer, covering orders from one or more sellers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkout {
    /// The checkout id, chosen by the shop.
    pub id: String,
    /// The currency of all orders.
    pub currency: Currency,
    /// The payment orders, each of which credits one seller.
    pub orders: Vec<Order>,
    /// The shop's settings for the provider's checkout page.
    pub visit: Visit,
    /// Why the checkout's orders failed, if any did.
    pub failure: Option<Failure>,
    /// The checkout sessions, oldest first.
    pub sessions: Vec<Session>,
    /// The refunds, across all orders and sessions.
    pub refunds: Vec<Refund>,
    /// When the shop created the checkout.
    pub created_at: Time,
    /// The deadline after which an unpaid checkout fails.
    pub pay_until: Time,
    /// The number of the session whose payment is credited to the sellers.
    pub accepted: Option<u32>,
    /// Whether to open a new session, because the buyer wants to pay and the last session has ended.
    pub wants_page: bool,
    /// The number of consecutive failed attempts, which determines the backoff.
    pub failures: u32,
    /// When the next step is due. `None` if the checkout is finished or dead-lettered.
    pub due: Option<Time>,
    /// Why the checkout is dead-lettered and needs an operator.
    pub stopped: Option<String>,
}

/// The shop's settings for the provider's checkout page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Visit {
    /// Where the buyer goes after paying.
    pub return_url: Option<String>,
    /// Where the page's back link leads.
    pub cancel_url: Option<String>,
    /// The buyer's e-mail address, used to prefill the checkout page.
    pub buyer_email: Option<String>,
}

/// Why a checkout cannot be cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the buyer has paid, or the bank is processing the payment: refund the orders once they have succeeded"
)]
pub struct AlreadyPaid;

/// Why a checkout cannot be given up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not known whether the seller of {order} has the money: resend the payment first")]
pub struct CreditUnknown {
    /// The order.
    pub order: String,
}

impl Checkout {
    /// A checkout that is not paid yet.
    #[must_use]
    pub fn new(id: String, currency: Currency, orders: Vec<Order>, now: Time, pay_until: Time) -> Self {
        Self {
            id,
            currency,
            orders,
            visit: Visit::default(),
            failure: None,
            sessions: Vec::new(),
            refunds: Vec::new(),
            created_at: now,
            pay_until,
            accepted: None,
            wants_page: false,
            failures: 0,
            due: Some(now),
            stopped: None,
        }
    }

    /// What the buyer pays.
    #[must_use]
    pub fn total(&self) -> Amount {
        self.orders.iter().map(|order| order.amount).sum()
    }

    /// Whether every order has its final state.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        self.orders.iter().all(|order| matches!(order.status, OrderStatus::Success | OrderStatus::Failed))
    }

    /// Whether the buyer's money is still expected.
    fn is_payable(&self) -> bool {
        self.accepted.is_none() && !self.is_decided()
    }

    /// Whether nothing is left to do.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.is_decided() && self.due.is_none() && self.stopped.is_none()
    }

    /// Where the buyer can pay at the moment.
    #[must_use]
    pub fn page(&self) -> Option<&str> {
        let is_payable = self.is_payable();
        let open = self.sessions.last().filter(|session| is_payable && session.state == SessionState::Open);
        open.and_then(|session| session.url.as_deref())
    }

    /// Describes the problem if the checkout needs an operator's attention.
    #[must_use]
    pub fn alert(&self, now: Time) -> Option<String> {
        if let Some(reason) = self.stopped.clone().or_else(|| self.refused_release()) {
            return Some(reason);
        }
        let is_late = self.due.is_some_and(|due| now.since(due) > SLOW);
        if is_late {
            return Some("its next step is overdue: is the executor running?".to_owned());
        }
        (self.failures > 0 && self.accepted.is_some() && !self.is_decided())
            .then(|| "the buyer has paid, and the seller waits".to_owned())
    }

    /// The order with this id.
    #[must_use]
    pub fn order(&self, id: &str) -> Option<&Order> {
        self.orders.iter().find(|order| order.id == id)
    }

    fn session_mut(&mut self, number: u32) -> Option<&mut Session> {
        self.sessions.iter_mut().find(|session| session.number == number)
    }

    fn refund_mut(&mut self, number: u32) -> Option<&mut Refund> {
        self.refunds.iter_mut().find(|refund| refund.number == number)
    }

    /// Returns the next action. The caller must persist the checkout before performing it. If there is no
    /// action, `due` says when to call again.
    pub fn plan(&mut self, now: Time) -> Option<Action> {
        self.plan_around(now, &Waiting::default())
    }

    /// Like [`Self::plan`], but skips the actions that are `waiting`. They stay due.
    pub(crate) fn plan_around(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        if self.stopped.is_some() {
            self.due = None;
            return None;
        }
        if self.failures > 0 && self.due.is_some_and(|due| due > now) {
            return None;
        }
        self.sort_payments(now);
        self.reduce_reservations();
        self.stop_if_rejected();
        if self.stopped.is_some() {
            return None;
        }
        let action = self
            .next_credit()
            .or_else(|| self.next_release(now, waiting))
            .or_else(|| self.next_refund(now, waiting))
            .or_else(|| self.next_requested_release(now, waiting))
            .or_else(|| self.next_page_action(now));
        if action.is_some() || waiting.reason.is_some() {
            self.due = Some(now);
        } else {
            // Nothing is left to do for now, so any action that failed earlier needs no retry. Reset the
            // backoff so that it does not delay new work.
            self.failures = 0;
        }
        action
    }

    /// Whether a session is paid but its payment has been neither accepted nor scheduled for a refund.
    fn is_unsorted(&self, session: &Session) -> bool {
        session.state == SessionState::Paid
            && self.accepted != Some(session.number)
            && self.refunds.iter().all(|refund| refund.session != session.number)
    }

    /// Whether the buyer has paid, or the bank is processing the payment.
    #[must_use]
    pub fn has_payment(&self) -> bool {
        let is_paying =
            |session: &Session| session.state == SessionState::Processing || self.is_unsorted(session);
        self.accepted.is_some() || self.sessions.iter().any(is_paying)
    }

    /// Fails an unpaid checkout, which makes the executor expire its session. A payment that races with the
    /// cancellation is refunded.
    ///
    /// # Errors
    /// The buyer has paid.
    pub fn cancel(&mut self, failure: Failure, now: Time) -> Result<(), AlreadyPaid> {
        if self.accepted.is_none() && self.is_decided() {
            return Ok(());
        }
        if self.has_payment() {
            return Err(AlreadyPaid);
        }
        self.fail_orders(failure);
        self.resume(now);
        Ok(())
    }

    /// Makes the checkout due now, unless it is dead-lettered or backing off.
    pub fn wake(&mut self, now: Time) {
        if self.stopped.is_none() && self.failures == 0 {
            self.due = Some(now);
        }
    }

    /// Accepts the first valid payment, and schedules a refund for any that is a duplicate, late, or of the
    /// wrong amount.
    fn sort_payments(&mut self, now: Time) {
        let total = (self.total(), self.currency);
        for index in 0..self.sessions.len() {
            let Session { number, paid, .. } = self.sessions[index];
            if !self.is_unsorted(&self.sessions[index]) {
                continue;
            }
            let reason = if self.accepted.is_some() {
                "the buyer paid twice"
            } else if self.is_decided() {
                "the buyer paid after the payment had failed"
            } else if paid.is_some_and(|paid| paid != total) {
                "the buyer paid another amount"
            } else {
                self.accepted = Some(number);
                for order in &mut self.orders {
                    order.status = OrderStatus::Executing;
                    order.ledger_updated = true;
                    let proceeds = order.amount - order.commission_amount();
                    order.hold.iter_mut().for_each(|hold| hold.amount = proceeds);
                }
                continue;
            };
            self.add_own_refund(format!("page-{number}"), number, None, reason, now);
        }
    }

    fn next_credit(&self) -> Option<Action> {
        self.accepted?;
        let is_next = |order: &&Order| order.status == OrderStatus::Executing && order.refusal.is_none();
        let order = self.orders.iter().find(is_next)?;
        Some(Action::Credit {
            order: order.id.clone(),
            seller: order.seller.clone(),
            amount: order.amount,
            transaction_id: order.transaction_id(),
        })
    }

    /// The earliest of the next poll, the next release of held money, and the payment deadline.
    fn next_wake_up(&self) -> Option<Time> {
        let sessions = self.sessions.iter().filter_map(|session| session.next_poll);
        let refunds = self
            .refunds
            .iter()
            .filter(|refund| matches!(refund.state, RefundState::Pending | RefundState::Requested));
        let releases = self.orders.iter().filter_map(|order| order.release_at().or(order.hold_ends_at()));
        let deadline = self.is_payable().then_some(self.pay_until);
        // A payment in progress keeps the checkout open past its deadline. Its session is polled anyway, so
        // the deadline needs no wake-up.
        let deadline = deadline.filter(|_| !self.has_payment());
        sessions.chain(refunds.map(|refund| refund.next_poll)).chain(releases).chain(deadline).min()
    }

    fn fail_orders(&mut self, failure: Failure) {
        if self.is_decided() {
            return;
        }
        self.failure = Some(failure);
        for order in self.orders.iter_mut().filter(|order| order.status != OrderStatus::Success) {
            order.status = OrderStatus::Failed;
        }
    }

    /// Applies a response or an event. Inputs may be duplicated, delayed or reordered.
    pub fn handle(&mut self, now: Time, input: Input) {
        // These inputs do not reset the backoff. In particular, a successful lookup (`NoRefund`) precedes
        // each refund retry, so resetting on it would keep the delay from ever growing.
        let ends_failures = !matches!(
            input,
            Input::PageWanted | Input::BuyerReturned | Input::FoundInFile | Input::NoRefund(_)
        );
        match input {
            Input::Unanswered { reason, wait } => return self.retry_later(now, &reason, wait),
            Input::DebitRecorded { number, held, commission, answer } => {
                self.correct_refund(number, held, commission);
                return self.handle(now, *answer);
            }
            Input::Session(report) if !self.owns(&report) => return,
            _ if ends_failures => {
                if self.is_out_of_attempts() {
                    self.stopped = None;
                }
                self.failures = 0;
            }
            _ => {}
        }
        match input {
            Input::Session(report) => self.handle_session(now, report),
            Input::Refund(report) => self.handle_refund(now, &report),
            Input::NoRefund(number) => {
                self.handle_no_refund(now, number);
                self.due = self.stopped.is_none().then_some(now);
            }
            Input::RefundRefused(number, reason) => self.handle_refund_rejection(number, reason),
            Input::RefundKeySpent { number, reason, had_no_effect } => {
                self.spend_refund_key(now, number, reason, had_no_effect);
            }
            Input::Credited { order, held_before } => {
                if let Some(order) = self.orders.iter_mut().find(|candidate| candidate.id == order) {
                    if let Some((held, amount)) = order.held.as_mut().zip(held_before) {
                        held.amount = amount;
                    }
                    order.wallet_updated = true;
                    order.status = OrderStatus::Success;
                    order.refusal = None;
                }
            }
            Input::Debited(number) => {
                if let Some(refund) = self.refund_mut(number) {
                    refund.is_debited = true;
                }
            }
            Input::DebitRefused(number, reason) => self.handle_debit_rejection(number, &reason),
            Input::Repaid(number) => self.end_repayment(number, Repayment::Done),
            Input::RepaymentRefused(number) => self.end_repayment(number, Repayment::Refused),
            Input::PageRefused(number, failure) => self.handle_page_rejection(number, failure),
            Input::Released { order } => self.handle_release(&order),
            Input::ReleaseRefused { order, reason } => self.handle_release_rejection(&order, reason),
            Input::HoldReleased { order, release } => {
                self.hold_mut(&order).into_iter().for_each(|hold| hold.confirm(release.clone()));
            }
            Input::HoldReleaseRefused { order, name, reason } => {
                self.handle_hold_rejection(&order, &name, reason);
            }
            Input::ReleaseMarked { order, name } => {
                self.release_mut(&order, &name).into_iter().for_each(|release| release.is_marked = true);
            }
            Input::CreditRefused { order, transaction_id, reason } => {
                self.handle_credit_rejection(&order, &transaction_id, &reason);
            }
            Input::Refused { reason } => self.stop(format!("the provider refuses a request: {reason}")),
            Input::PageWanted => {
                let is_over =
                    |session: &Session| matches!(session.state, SessionState::Expired | SessionState::Paid);
                self.wants_page |=
                    self.is_payable() && now < self.pay_until && self.sessions.last().is_some_and(is_over);
            }
            Input::BuyerReturned => {
                for session in &mut self.sessions {
                    session.next_poll = session.next_poll.map(|at| at.min(now));
                }
            }
            Input::FoundInFile => {
                for session in self.sessions.iter_mut().filter(|session| session.token.is_some()) {
                    session.next_poll = Some(now);
                }
                for refund in self.refunds.iter_mut().filter(|refund| refund.token.is_some()) {
                    refund.is_in_doubt = refund.state != RefundState::Failed;
                }
            }
            Input::Unanswered { .. } | Input::DebitRecorded { .. } => {}
        }
        self.wake(now);
    }

    fn is_out_of_attempts(&self) -> bool {
        usize::try_from(self.failures).is_ok_and(|failures| failures > RETRIES.len())
    }

    fn retry_later(&mut self, now: Time, reason: &str, wait: Option<Duration>) {
        self.failures += 1;
        match progress::delay(&self.id, self.failures) {
            Some(delay) => self.due = Some(now.after(delay.max(wait.unwrap_or_default()))),
            None => self.stop(format!("{} attempts have failed; the last one: {reason}", self.failures)),
        }
    }

    fn stop(&mut self, reason: String) {
        self.stopped = Some(reason);
        self.due = None;
    }

    fn handle_credit_rejection(&mut self, order: &str, transaction_id: &str, reason: &str) {
        let is_it =
            |candidate: &&mut Order| candidate.id == order && candidate.transaction_id() == transaction_id;
        let Some(order) = self.orders.iter_mut().find(is_it).filter(|order| !order.wallet_updated) else {
            return;
        };
        order.refused_credits += 1;
        order.refusal = Some(reason.to_owned());
        self.stop_if_rejected();
    }

    /// Dead-letters the checkout if the wallet rejected a credit, but only after all other credits have an
    /// outcome. An operator cannot give the payment up while any credit's outcome is unknown.
    fn stop_if_rejected(&mut self) {
        let mut open = self.orders.iter().filter(|order| order.status == OrderStatus::Executing);
        let Some(order) = open.clone().find(|order| order.refusal.is_some()) else { return };
        if self.accepted.is_none() || open.any(|order| order.refusal.is_none()) {
            return;
        }
        let reason = format!(
            "the buyer has paid, but the wallet refuses the seller {} of {} ({}): correct the account and resend, or give the payment up",
            order.seller,
            order.id,
            order.refusal.as_deref().unwrap_or_default()
        );
        self.stop(reason);
    }

    fn handle_page_rejection(&mut self, number: u32, failure: Failure) {
        let is_current = self.sessions.last().is_some_and(|session| session.number == number);
        let Some(session) =
            self.session_mut(number).filter(|session| session.state == SessionState::Requested)
        else {
            return;
        };
        session.state = SessionState::Refused;
        if is_current && !self.has_payment() {
            self.fail_orders(failure);
        }
    }

    /// Clears the dead-letter state and the backoff. The provider is queried before anything is resent.
    pub fn resume(&mut self, now: Time) {
        self.stopped = None;
        self.failures = 0;
        self.due = Some(now);
        for order in self.orders.iter_mut().filter(|order| order.status != OrderStatus::Success) {
            order.refusal = None;
        }
        for session in &mut self.sessions {
            session.next_poll = session.next_poll.map(|at| at.min(now));
        }
        for refund in &mut self.refunds {
            refund.sending.is_absent = false;
            refund.next_poll = refund.next_poll.min(now);
        }
    }

    /// Abandons the payment: orders that have not been credited fail, and their total is refunded to the
    /// buyer. If the retries are exhausted, refunds that got no response from the provider are not resent.
    ///
    /// # Errors
    /// The outcome of a credit is unknown.
    pub fn give_up(&mut self, now: Time) -> Result<(), CreditUnknown> {
        let unpaid = || self.orders.iter().filter(|order| order.status == OrderStatus::Executing);
        if let Some(order) = unpaid().find(|order| self.accepted.is_some() && order.refusal.is_none()) {
            return Err(CreditUnknown { order: order.id.clone() });
        }
        let returned: Amount = unpaid().map(|order| order.amount).sum();
        if self.is_out_of_attempts() {
            for refund in self.refunds.iter_mut().filter(|refund| refund.state == RefundState::Requested) {
                refund.failure.get_or_insert_with(|| "an operator has given it up".to_owned());
            }
        }
        if let Some(accepted) = self.accepted.filter(|_| !returned.is_zero()) {
            let reason = "the wallet refuses the seller";
            self.add_own_refund(format!("given-up-{accepted}"), accepted, Some(returned), reason, now);
        }
        self.fail_orders(FailureCode::GivenUp.because("an operator has given the payment up"));
        self.resume(now);
        Ok(())
    }
}
