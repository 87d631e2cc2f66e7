//! Hosted pages: opened, polled and closed.
//!
//! If the answer to a request for a page is lost, the next attempt opens another page under a new key. That is safe: a
//! buyer cannot pay at a page whose address this service never learned.

use super::{Action, Checkout, FailureCode, LONGEST_POLL, OrderStatus, SessionReport};
use crate::money::{Amount, Currency};
use crate::time::Time;
use std::time::Duration;

/// The provider accepts a lifetime of 30 minutes to 24 hours, by its own clock and from the moment when the request arrives.
/// These leave ten minutes for both. A page that outlives its checkout is closed by a request.
const LONGEST_PAGE: Duration = Duration::from_secs(24 * 3600 - 600);
const SHORTEST_PAGE: Duration = Duration::from_secs(40 * 60);
/// The first and the longest interval at which an open page is asked for, in case its webhook is lost.
const FIRST_POLL: Duration = Duration::from_secs(60);
/// A bank may confirm a payment after the provider has closed the page. Hours after which a closed page is asked for.
const LATE_POLLS: [u64; 4] = [1, 6, 24, 72];

/// The state of a hosted page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionState {
    /// The provider was asked for it, and its answer is not known.
    Requested,
    /// The buyer can pay.
    Open,
    /// The buyer has finished, and the bank has not.
    Processing,
    /// It ended without money.
    Expired,
    /// The provider refused to open it.
    Refused,
    /// The buyer has paid.
    Paid,
}

impl SessionState {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 6] = [
        (Self::Requested, "REQUESTED"),
        (Self::Open, "OPEN"),
        (Self::Processing, "PROCESSING"),
        (Self::Expired, "EXPIRED"),
        (Self::Refused, "REFUSED"),
        (Self::Paid, "PAID"),
    ];
}

/// A hosted page of the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// 1 for the first page of a checkout.
    pub number: u32,
    /// Its state.
    pub state: SessionState,
    /// The provider's token.
    pub token: Option<String>,
    /// Where the buyer pays.
    pub url: Option<String>,
    /// When the provider was first asked for it.
    pub requested_at: Time,
    /// How often it was asked for since its state has changed.
    pub polls: u32,
    /// When it is asked for again.
    pub next_poll: Option<Time>,
    /// The provider's id of the payment.
    pub payment: Option<String>,
    /// What was paid.
    pub paid: Option<(Amount, Currency)>,
}

impl Session {
    /// A page that the provider is asked for.
    fn new(number: u32, now: Time) -> Self {
        Self {
            number,
            state: SessionState::Requested,
            token: None,
            url: None,
            requested_at: now,
            polls: 0,
            next_poll: None,
            payment: None,
            paid: None,
        }
    }

    pub(super) fn is_due(&self, now: Time) -> bool {
        self.next_poll.is_some_and(|at| at <= now)
    }

    /// The time until it is asked for again.
    fn poll_interval(&self) -> Option<Duration> {
        match self.state {
            SessionState::Requested | SessionState::Refused => None,
            SessionState::Open | SessionState::Processing => {
                Some(FIRST_POLL.saturating_mul(1 << self.polls.min(10)).min(LONGEST_POLL))
            }
            SessionState::Expired => {
                let hours = LATE_POLLS.get(usize::try_from(self.polls).ok()?)?;
                Some(Duration::from_secs(hours * 3600))
            }
            // Its payment may not be known yet.
            SessionState::Paid => self.payment.is_none().then_some(LONGEST_POLL),
        }
    }
}

impl Checkout {
    pub(super) fn next_page_action(&mut self, now: Time) -> Option<Action> {
        let is_payable = self.is_payable();
        let current = self.sessions.last().map(|session| session.number);
        let is_late = now >= self.pay_until;
        // A closed page takes no payment.
        for session in &mut self.sessions {
            let is_current = is_payable && Some(session.number) == current;
            let Session { number, state, .. } = *session;
            let token = session.token.clone();
            match (state, token) {
                (SessionState::Open, Some(token)) if !is_current || is_late => {
                    return Some(Action::ExpireSession { number, token });
                }
                (SessionState::Requested, _) => {
                    // The request is over, and has brought no page.
                    session.state = SessionState::Expired;
                    self.wants_page |= is_current;
                }
                (_, Some(token)) if session.is_due(now) => {
                    return Some(Action::AskSession { number, token });
                }
                _ => {}
            }
        }
        let last = self.sessions.last().map(|session| session.state);
        // If the last page was paid and the checkout is still payable, its money was returned.
        let has_no_page = last.is_none_or(|state| state > SessionState::Processing);
        if is_payable && has_no_page && !self.has_payment() {
            if is_late {
                self.fail_orders(FailureCode::Expired.because("the buyer did not pay in time"));
            } else if last == Some(SessionState::Refused) {
                self.fail_orders(FailureCode::ProviderRefused.because("the provider refuses to open a page"));
            } else if last.is_none() || self.wants_page {
                return Some(self.add_session(now));
            }
        }
        self.due = self.next_wake_up();
        None
    }

    fn add_session(&mut self, now: Time) -> Action {
        let number = self.sessions.iter().map(|session| session.number).max().unwrap_or(0) + 1;
        self.wants_page = false;
        for order in &mut self.orders {
            order.status = OrderStatus::Executing;
        }
        self.sessions.push(Session::new(number, now));
        let expires_at = self.pay_until.clamp(now.after(SHORTEST_PAGE), now.after(LONGEST_PAGE));
        Action::OpenSession { number, key: format!("{}/{number}", self.id), expires_at }
    }

    /// Whether this answers a request for a page while a later one is in flight, as after an operator's resend. If each answer then gave
    /// up the other's page for a new one, the buyer would never get any.
    #[must_use]
    pub fn is_overtaken(&self, report: &SessionReport) -> bool {
        let is_answered =
            |session: &Session| session.token.is_none() && Some(session.number) == report.number;
        self.sessions.split_last().is_some_and(|(last, earlier)| {
            last.state == SessionState::Requested && earlier.iter().any(is_answered)
        })
    }

    /// Whether this installation opened the page.
    #[must_use]
    pub fn owns(&self, report: &SessionReport) -> bool {
        report.is_own || self.sessions.iter().any(|session| session.token.as_ref() == Some(&report.token))
    }

    pub(super) fn handle_session(&mut self, now: Time, report: SessionReport) {
        let by_token = self.sessions.iter().position(|session| session.token.as_ref() == Some(&report.token));
        let by_number = || {
            let is_it = |session: &Session| session.token.is_none() && Some(session.number) == report.number;
            self.sessions.iter().position(is_it)
        };
        let index = by_token.or_else(by_number).unwrap_or_else(|| {
            // Opened before an older backup of the database was restored.
            let next = self.sessions.iter().map(|session| session.number).max().unwrap_or(0) + 1;
            let is_free = |number: &u32| self.sessions.iter().all(|session| session.number != *number);
            self.sessions.push(Session::new(report.number.filter(is_free).unwrap_or(next), now));
            self.sessions.len() - 1
        });
        let session = &mut self.sessions[index];
        let before = session.state;
        session.token = Some(report.token);
        session.url = report.url.or(session.url.take());
        session.payment = report.payment.or(session.payment.take());
        // Webhooks come in any order: a state never goes back.
        session.state = session.state.max(report.state);
        if session.state == SessionState::Paid {
            session.paid = session.paid.or(report.amount);
        }
        // A repeated webhook does not replace a question.
        if session.state != before || session.is_due(now) {
            session.polls = if session.state == before { session.polls + 1 } else { 0 };
            session.next_poll = session.poll_interval().map(|interval| now.after(interval));
        }
        if !self.is_decided() {
            for order in self.orders.iter_mut().filter(|order| order.status == OrderStatus::NotStarted) {
                order.status = OrderStatus::Executing;
            }
        }
    }
}
