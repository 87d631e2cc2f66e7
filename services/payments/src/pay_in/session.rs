//! Opens, polls and expires checkout sessions, the provider's hosted payment pages.
//!
//! If the response to an open request is lost, the retry opens another session under a new idempotency key.
//! This is safe because a buyer cannot pay in a session whose URL this service never received.

use super::{Action, Checkout, FailureCode, LONGEST_POLL, OrderStatus, SessionReport};
use crate::money::{Amount, Currency};
use crate::progress::doubling;
use crate::time::Time;
use std::time::Duration;

/// Bounds on a checkout session's lifetime. The provider accepts 30 minutes to 24 hours, measured on its own
/// clock from the request's arrival, so both bounds leave ten minutes for skew and latency. A session that
/// outlives its checkout is expired explicitly.
const LONGEST_PAGE: Duration = Duration::from_secs(24 * 3600 - 600);
const SHORTEST_PAGE: Duration = Duration::from_secs(40 * 60);
/// The initial interval for polling an open session, in case its webhook is lost. It doubles up to
/// `LONGEST_POLL`.
const FIRST_POLL: Duration = Duration::from_secs(60);
/// Hours between successive polls of an expired session. A bank may confirm a payment after the session has
/// expired.
const LATE_POLLS: [u64; 4] = [1, 6, 24, 72];

/// The state of a checkout session. It only advances, in declaration order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionState {
    /// The session was requested, but no response has arrived.
    Requested,
    /// The buyer can pay.
    Open,
    /// The buyer has submitted the payment, and the bank is still processing it.
    Processing,
    /// The session ended without a payment.
    Expired,
    /// The request to open the session was rejected.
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

/// A checkout session: a payment page hosted by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The session's number within the checkout, starting at 1.
    pub number: u32,
    /// The session's state.
    pub state: SessionState,
    /// The provider's id of the session.
    pub token: Option<String>,
    /// Where the buyer pays.
    pub url: Option<String>,
    /// When the session was requested from the provider.
    pub requested_at: Time,
    /// The number of polls since the last state change.
    pub polls: u32,
    /// When to poll the provider next.
    pub next_poll: Option<Time>,
    /// The provider's id of the payment.
    pub payment: Option<String>,
    /// What was paid.
    pub paid: Option<(Amount, Currency)>,
}

impl Session {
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

    /// The delay until the next poll, or `None` to stop polling.
    fn poll_interval(&self) -> Option<Duration> {
        match self.state {
            SessionState::Requested | SessionState::Refused => None,
            SessionState::Open | SessionState::Processing => {
                Some(doubling(FIRST_POLL, LONGEST_POLL, self.polls))
            }
            SessionState::Expired => {
                let hours = LATE_POLLS.get(usize::try_from(self.polls).ok()?)?;
                Some(Duration::from_secs(hours * 3600))
            }
            // Keep polling a paid session until the provider reports its payment id.
            SessionState::Paid => self.payment.is_none().then_some(LONGEST_POLL),
        }
    }
}

impl Checkout {
    pub(super) fn next_page_action(&mut self, now: Time) -> Option<Action> {
        let is_payable = self.is_payable();
        let current = self.sessions.last().map(|session| session.number);
        let is_late = now >= self.pay_until;
        // Expire open sessions that must no longer take a payment, and poll those that are due.
        for session in &mut self.sessions {
            let is_current = is_payable && Some(session.number) == current;
            let Session { number, state, .. } = *session;
            let token = session.token.clone();
            match (state, token) {
                (SessionState::Open, Some(token)) if !is_current || is_late => {
                    return Some(Action::ExpireSession { number, token });
                }
                (SessionState::Requested, _) => {
                    // The request to open this session ended without a usable response. Treat the session as
                    // expired, and open a new one if it is still needed.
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
        // Whether the buyer has no session in which to pay. That includes a last session in the state `Paid`:
        // if the checkout still awaits payment, that session's payment was not accepted and is being
        // refunded.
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

    /// Whether `report` answers an earlier request to open a session, while a request for a newer session is
    /// still in flight. Two workers can overlap like this after an operator resends the checkout. The worker
    /// with the earlier response must then stop. Otherwise each worker would keep abandoning the other's
    /// session and opening a new one, and the buyer would never get a page.
    #[must_use]
    pub fn is_overtaken(&self, report: &SessionReport) -> bool {
        let is_answered =
            |session: &Session| session.token.is_none() && Some(session.number) == report.number;
        self.sessions.split_last().is_some_and(|(last, earlier)| {
            last.state == SessionState::Requested && earlier.iter().any(is_answered)
        })
    }

    /// Whether this installation opened the reported session.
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
            // The session is ours but unknown, so it was lost in a database restore. Add it again.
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
        // Webhooks arrive out of order, so never move the state backwards.
        session.state = session.state.max(report.state);
        if session.state == SessionState::Paid {
            session.paid = session.paid.or(report.amount);
        }
        // A duplicate webhook must not postpone the next poll.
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
