//! Pay-in: the state of a checkout, from the request of the shop to the money in the sellers' wallets.
//!
//! This is a core: it knows no network, database or clock. [`Checkout::plan`] says what to do next, the driver stores
//! the state, does it, and gives the answer to [`Checkout::handle`].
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
//! - Only pages that this installation opened count.
//! - The sellers get the money of one page, once. What any other page takes is refunded.
//! - A refund whose outcome is unknown is never taken as failed: the provider is asked first.
//! - Every refund ends by itself, and the money of a failed one returns to those who paid it.
//! - What is not finished has a time at which it goes on, or is stopped with a reason for the operator.

mod failure;
mod held;
mod messages;
mod order;
mod refund;
mod refund_reports;
mod refund_steps;
mod session;
mod shares;

pub use crate::progress::RETRIES;
pub use failure::{Failure, FailureCode};
pub use held::Held;
pub use messages::{Action, Input, RefundReport, SessionReport};
pub use order::{Commission, Order, OrderStatus};
pub use refund::{Refund, RefundError, RefundState, Repayment};
pub use session::{Session, SessionState};

use crate::money::{Amount, Currency};
use crate::progress;
use crate::time::Time;
use std::time::Duration;

const LONGEST_POLL: Duration = Duration::from_secs(3600);
/// Money that was paid and has not reached the sellers for so long needs an operator's eye.
const SLOW: Duration = Duration::from_secs(15 * 60);

/// A checkout: what a buyer pays at once, for one seller or several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkout {
    /// The shop's id.
    pub id: String,
    /// The currency of all orders.
    pub currency: Currency,
    /// What the sellers get.
    pub orders: Vec<Order>,
    /// What the shop has prepared for the buyer's visit.
    pub visit: Visit,
    /// Why the orders that failed did so.
    pub failure: Option<Failure>,
    /// The hosted pages, the newest last.
    pub sessions: Vec<Session>,
    /// Money that goes back.
    pub refunds: Vec<Refund>,
    /// When the shop sent it.
    pub created_at: Time,
    /// When it fails if nobody has paid.
    pub pay_until: Time,
    /// The page whose money the sellers get.
    pub accepted: Option<u32>,
    /// The buyer asked for a page after the last one expired.
    pub wants_page: bool,
    /// Attempts in a row without an answer.
    pub failures: u32,
    /// When to go on. `None` if nothing is left to do, or if it is stopped.
    pub due: Option<Time>,
    /// Why it does not go on without an operator.
    pub stopped: Option<String>,
}

/// What the shop has prepared for the buyer's visit to the provider's page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Visit {
    /// Where the buyer goes after paying.
    pub return_url: Option<String>,
    /// Where the page's back link leads.
    pub cancel_url: Option<String>,
    /// The buyer's e-mail address, filled in at the page.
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

    /// What an operator should look at.
    #[must_use]
    pub fn alert(&self, now: Time) -> Option<String> {
        if let Some(reason) = &self.stopped {
            return Some(reason.clone());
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

    /// Says what to do next. Store the state before you do it. Without an action, `due` says when to ask again.
    pub fn plan(&mut self, now: Time) -> Option<Action> {
        if self.stopped.is_some() {
            self.due = None;
            return None;
        }
        if self.failures > 0 && self.due.is_some_and(|due| due > now) {
            return None;
        }
        self.sort_payments(now);
        self.stop_if_refused();
        if self.stopped.is_some() {
            return None;
        }
        let action = self
            .next_credit()
            .or_else(|| self.next_release(now))
            .or_else(|| self.next_refund(now))
            .or_else(|| self.next_page_action(now));
        if action.is_some() {
            self.due = Some(now);
        } else {
            // What failed is no longer attempted, so new work must not wait for its next attempt.
            self.failures = 0;
        }
        action
    }

    /// Whether a page was paid, and it is not decided yet who gets its money.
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

    /// Fails a checkout that is not paid, and has its page closed. A payment at the last moment is refunded.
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

    /// Has the executor look at it, unless it waits for an operator or for its next attempt.
    pub fn wake(&mut self, now: Time) {
        if self.stopped.is_none() && self.failures == 0 {
            self.due = Some(now);
        }
    }

    /// Accepts the money of one page, and returns that of any other.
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

    /// When something has to be asked for again, or the time to pay is over.
    fn next_wake_up(&self) -> Option<Time> {
        let sessions = self.sessions.iter().filter_map(|session| session.next_poll);
        let refunds = self
            .refunds
            .iter()
            .filter(|refund| matches!(refund.state, RefundState::Pending | RefundState::Requested));
        let releases = self.orders.iter().filter_map(Order::release_at);
        let deadline = self.is_payable().then_some(self.pay_until);
        // Behind the deadline only a payment in progress keeps a checkout open, which is asked for anyway.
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

    /// Takes an answer or an event. Both may come twice, late and in any order.
    pub fn handle(&mut self, now: Time, input: Input) {
        // Otherwise the pauses between attempts would never grow: the question before each attempt is answered.
        let ends_failures = !matches!(
            input,
            Input::PageWanted | Input::BuyerReturned | Input::FoundInFile | Input::NoRefund(_)
        );
        match input {
            Input::Unanswered { reason, wait } => return self.retry_later(now, &reason, wait),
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
            Input::RefundRefused(number, reason) => self.refuse_refund(number, reason),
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
            Input::DebitRefused(number, reason) => self.refuse_debit(number, &reason),
            Input::Repaid(number) => self.end_repayment(number, Repayment::Done),
            Input::RepaymentRefused(number) => self.end_repayment(number, Repayment::Refused),
            Input::PageRefused(number, failure) => self.refuse_page(number, failure),
            Input::Released { order } => self.handle_release(&order),
            Input::ReleaseRefused { order, reason } => self.refuse_release(&order, &reason),
            Input::CreditRefused { order, transaction_id, reason } => {
                self.refuse_credit(&order, &transaction_id, &reason);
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
            Input::Unanswered { .. } => {}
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

    fn refuse_credit(&mut self, order: &str, transaction_id: &str, reason: &str) {
        let is_it =
            |candidate: &&mut Order| candidate.id == order && candidate.transaction_id() == transaction_id;
        let Some(order) = self.orders.iter_mut().find(is_it).filter(|order| !order.wallet_updated) else {
            return;
        };
        order.refused_credits += 1;
        order.refusal = Some(reason.to_owned());
        self.stop_if_refused();
    }

    /// Stops for an operator if the wallet refuses a seller. The other sellers get their money first: otherwise it would not
    /// be known whether they have it, and the payment could not be given up.
    fn stop_if_refused(&mut self) {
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

    fn refuse_page(&mut self, number: u32, failure: Failure) {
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

    /// Goes on after an operator has looked at it. The provider is asked before anything is sent again.
    pub fn resume(&mut self, now: Time) {
        self.stopped = None;
        self.failures = 0;
        self.due = Some(now);
        for order in &mut self.orders {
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

    /// Gives the payment up: sellers who have no money get none, and the buyer gets theirs back. Refunds that the provider
    /// has not answered are not sent again.
    ///
    /// # Errors
    /// It is not known whether a seller has the money.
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
