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
//!              └─ no answer: ask the provider by our reference, before sending again       │
//! ```
//!
//! # Invariants
//! - The sellers get the money of one page, once. What any other page takes is refunded.
//! - A request whose outcome is unknown is never taken as failed: the provider is asked first.
//! - What is not finished has a time at which it goes on, or is stopped with a reason for the operator.

mod held;
mod messages;
mod order;
mod refund;
mod session;

pub use crate::progress::RETRIES;
pub use held::Held;
pub use messages::{Action, Input, RefundReport, SessionReport};
pub use order::{Commission, Order, OrderStatus};
pub use refund::{Refund, RefundError, RefundState};
pub use session::{Session, SessionState};

use crate::money::{Amount, Currency};
use crate::progress;
use crate::time::Time;
use std::time::Duration;

/// Providers keep idempotency keys for 24 hours. Ours are not used in the last one.
pub const KEY_LIFETIME: Duration = Duration::from_secs(23 * 3600);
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

/// Why a checkout cannot be given up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not known whether the seller of {order} has the money: resend the payment first")]
pub struct CreditUnknown {
    /// The order.
    pub order: String,
}

impl Checkout {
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
            return Some("it should have gone on, and did not: is the executor running?".to_owned());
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
        }
        action
    }

    /// Accepts the money of one page, and returns that of any other.
    fn sort_payments(&mut self, now: Time) {
        let total = (self.total(), self.currency);
        for index in 0..self.sessions.len() {
            let Session { number, state, paid, .. } = self.sessions[index];
            let is_sorted =
                self.accepted == Some(number) || self.refunds.iter().any(|refund| refund.session == number);
            if state != SessionState::Paid || is_sorted {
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
            self.add_refund(format!("page-{number}"), None, number, None, reason, now);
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
        let is_processing = self.sessions.iter().any(|session| session.state == SessionState::Processing);
        let deadline = deadline.filter(|_| !is_processing);
        sessions.chain(refunds.map(|refund| refund.next_poll)).chain(releases).chain(deadline).min()
    }

    fn fail_orders(&mut self) {
        for order in &mut self.orders {
            if order.status != OrderStatus::Success {
                order.status = OrderStatus::Failed;
            }
        }
    }

    /// Takes an answer or an event. Both may come twice, late and in any order.
    pub fn handle(&mut self, now: Time, input: Input) {
        if let Input::Unanswered { reason, wait } = input {
            return self.retry_later(now, &reason, wait);
        }
        let is_answer = !matches!(input, Input::PageWanted | Input::BuyerReturned | Input::FoundInFile);
        if is_answer && usize::try_from(self.failures).is_ok_and(|failures| failures > RETRIES.len()) {
            // It was stopped for want of answers.
            self.stopped = None;
        }
        match input {
            Input::Session(report) => self.handle_session(now, report),
            Input::NoSession(number) => self.handle_no_session(now, number),
            Input::Refund(report) => self.handle_refund(now, report),
            Input::NoRefund(number) => {
                if let Some(refund) = self.refund_mut(number) {
                    refund.is_unknown = refund.state == RefundState::Requested;
                    refund.next_poll = now.after(session::FIRST_POLL);
                }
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
            Input::DebitRefused(number, reason) => {
                if let Some(refund) = self.refund_mut(number).filter(|refund| !refund.is_debited) {
                    refund.state = RefundState::Refused;
                    refund.reason = format!("{}, but the wallet refuses: {reason}", refund.reason);
                    let (order, held) = (refund.order.clone(), std::mem::take(&mut refund.held));
                    self.return_held(&order.unwrap_or_default(), held);
                }
            }
            Input::Released { order } => self.handle_release(&order),
            Input::ReleaseRefused { order, reason } => self.refuse_release(&order, &reason),
            Input::CreditRefused { order, transaction_id, reason } => {
                self.refuse_credit(&order, &transaction_id, &reason);
            }
            Input::Refused { action, reason } => self.handle_refusal(&action, &reason),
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
            }
            Input::Unanswered { .. } => {}
        }
        if is_answer {
            self.failures = 0;
        }
        // A page that is wanted must not skip the time to wait after a failure.
        if self.stopped.is_none() && (is_answer || self.failures == 0) {
            self.due = Some(now);
        }
    }

    fn retry_later(&mut self, now: Time, reason: &str, wait: Option<Duration>) {
        self.failures += 1;
        match progress::delay(&self.id, self.failures) {
            Some(delay) => self.due = Some(now.after(delay.max(wait.unwrap_or_default()))),
            None => self.stop(format!("{} attempts had no answer; the last one: {reason}", self.failures)),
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

    fn handle_refusal(&mut self, action: &Action, reason: &str) {
        match action {
            Action::OpenSession { number, .. } => {
                if let Some(session) =
                    self.session_mut(*number).filter(|session| session.state == SessionState::Requested)
                {
                    session.state = SessionState::Refused;
                }
            }
            _ => self.stop(format!("the provider refuses a request: {reason}")),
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
            session.is_unknown = false;
            session.next_poll = session.next_poll.map(|at| at.min(now));
        }
        for refund in &mut self.refunds {
            refund.is_unknown = false;
            if refund.state == RefundState::Failed {
                refund.state = RefundState::Requested;
                refund.failed_attempts += 1;
                refund.token = None;
            }
        }
    }

    /// Gives the payment up: sellers who have no money get none, and the buyer gets theirs back.
    ///
    /// # Errors
    /// It is not known whether a seller has the money.
    pub fn give_up(&mut self, now: Time) -> Result<(), CreditUnknown> {
        if let Some(accepted) = self.accepted {
            let unpaid: Vec<&Order> =
                self.orders.iter().filter(|order| order.status == OrderStatus::Executing).collect();
            if let Some(order) = unpaid.iter().find(|order| order.refusal.is_none()) {
                return Err(CreditUnknown { order: order.id.clone() });
            }
            let returned: Amount = unpaid.iter().map(|order| order.amount).sum();
            if !returned.is_zero() {
                let name = format!("given-up-{accepted}");
                self.add_refund(name, None, accepted, Some(returned), "the wallet refuses the seller", now);
            }
        }
        self.fail_orders();
        self.resume(now);
        Ok(())
    }
}
