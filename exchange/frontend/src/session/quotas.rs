//! Per-session limits on the message rate, on requests in flight, and on mass status requests.
//!
//! Above the soft rate limit, requests are rejected, but cancels still pass because they reduce risk. Above
//! the hard limit, the client is logged out. The caller supplies the time.

use crate::fix::requests::{LedgerRequest, PossResendRequest, Rejection, Request};
use exchange_config::SessionLimits;
use node::TokenBucket;
use std::collections::VecDeque;
use std::fmt;
use wire::Nanos;

/// A mass request counts as this many messages, because the exchange scans every order of the session.
const MASS_REQUEST_WEIGHT: u32 = 50;
/// Input counts as at least one message per this many bytes, even if it contains no valid message.
const BYTES_PER_MESSAGE: u64 = 512;
/// How long a session must wait to log on again after exceeding its hard limit. Each reconnect costs the
/// exchange two commands.
const LOCKOUT: Nanos = Nanos::SECOND;

/// Text (58) for a request other than a new order whose participant has used its share of a full window.
pub(super) const SHARE_USED: &str = "the exchange is too busy: this gateway has too many requests of yours in flight; nothing was done, try again later";

/// The quota that a request has exceeded, with the configured limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuotaExceeded {
    /// Too many messages a second.
    Rate(u32),
    /// Too many requests without an answer.
    InFlight(u32),
    /// A mass status request came too soon after the previous one, whose response is charged at this many
    /// orders per second.
    OrderList(u32),
    /// The gateway's window is full, and the participant has used its share.
    Share,
}

impl fmt::Display for QuotaExceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rate(limit) => write!(
                f,
                "too many messages: this session may send {limit} a second; cancels still work, try again later"
            ),
            Self::InFlight(limit) => write!(
                f,
                "too many requests without an answer: this session may have {limit}; cancels still work, try again later"
            ),
            Self::Share => f.write_str(SHARE_USED),
            Self::OrderList(u32::MAX) => f.write_str(
                "the open orders that were asked for before are still being reported: one such request at a time",
            ),
            Self::OrderList(limit) => write!(
                f,
                "the open orders that were asked for before are still being reported: one such request at a time, and {limit} orders a second"
            ),
        }
    }
}

/// The quotas of all sessions, by the sessions' indices.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quotas {
    sessions: Vec<SessionQuota>,
    unanswered: UnansweredRequests,
    /// For each session, the command number of its latest mass status request.
    order_lists: Vec<u64>,
    /// The number of this gateway's last command that the exchange has answered.
    answered: u64,
}

impl Quotas {
    /// Adds a quota, and returns its index.
    pub(crate) fn add(&mut self, limits: SessionLimits) -> usize {
        self.sessions.push(SessionQuota::new(limits));
        self.order_lists.push(0);
        self.sessions.len() - 1
    }

    pub(crate) fn limits(&self, client: usize) -> SessionLimits {
        self.sessions[client].limits
    }

    /// Charges `count` ledger operations to the quota. Returns the exceeded limit, if any.
    pub(crate) fn check_operations(
        &mut self,
        now: Nanos,
        client: usize,
        count: u32,
        undelivered: u32,
    ) -> Option<QuotaExceeded> {
        let quota = &mut self.sessions[client];
        quota
            .count_request(now, count, false)
            .or_else(|| quota.check_in_flight(self.unanswered.of(client) + undelivered))
    }

    /// Charges an application message to the quota. Returns the exceeded limit, if any. Cancels always pass,
    /// because they reduce risk. So do invalid messages, which are rejected anyway. `undelivered` answers count
    /// as requests in flight.
    pub(crate) fn check(
        &mut self,
        now: Nanos,
        client: usize,
        request: &Result<Request, Rejection>,
        undelivered: u32,
    ) -> Option<QuotaExceeded> {
        if let Ok(Request::Ledger(LedgerRequest::Batch(batch))) = request {
            return self.check_operations(now, client, batch.operations, undelivered);
        }
        let always_passes = matches!(
            request,
            Ok(Request::Cancel(_)
                | Request::MassCancel(_)
                | Request::Invalid(_)
                | Request::PossResend(PossResendRequest::Cancel(_)))
                | Err(_)
        ) || matches!(request, Ok(Request::Quote(quote)) if quote.is_cancel());
        let is_mass_request = matches!(
            request,
            Ok(Request::MassCancel(_)
                | Request::MassStatus(_)
                | Request::Holdings(_)
                | Request::Definitions(_))
        );
        let quota = &mut self.sessions[client];
        let weight = match request {
            Ok(Request::Quote(quote)) if quote.entries > 0 => quote.entries,
            _ if is_mass_request => MASS_REQUEST_WEIGHT,
            _ => 1,
        };
        let exceeded = quota.count_request(now, weight, always_passes);
        let in_flight = quota.check_in_flight(self.unanswered.of(client) + undelivered);
        match request {
            _ if always_passes => exceeded,
            // The gateway answers these itself.
            Ok(Request::ReferenceData(_) | Request::Definitions(_)) => exceeded,
            Ok(Request::MassStatus(_)) => exceeded
                .or_else(|| quota.check_order_list(now, self.order_lists[client] > self.answered))
                .or(in_flight),
            _ => exceeded.or(in_flight),
        }
    }

    /// Records that a request was sent as command `number`. `lists_orders` is true for a mass status request.
    pub(crate) fn handle_sent(&mut self, number: u64, client: usize, lists_orders: bool) {
        self.unanswered.add(number, client);
        if lists_orders {
            self.order_lists[client] = number;
        }
    }

    /// Charges the session for a mass status response that lists `orders` open orders.
    pub(crate) fn handle_order_list(&mut self, now: Nanos, client: usize, orders: u32) {
        self.sessions[client].handle_order_list(now, orders);
    }

    /// Releases the in-flight quota of all commands up to number `upto`, which have been answered. Calls
    /// `released` for each request, with the index of its quota and that quota's limit on requests in flight.
    pub(crate) fn handle_answered(&mut self, upto: u64, mut released: impl FnMut(usize, u32)) {
        self.unanswered.remove_upto(upto, |client| released(client, self.sessions[client].limits.in_flight));
        self.answered = upto;
    }

    /// Charges received input against the hard limit. `messages` is the session's running total, and `bytes`
    /// is the size of this read. If the client must be logged out, returns the limit in messages per second.
    pub(crate) fn count_received(
        &mut self,
        now: Nanos,
        client: usize,
        messages: u64,
        bytes: usize,
    ) -> Option<u32> {
        self.sessions[client].count_received(now, messages, bytes as u64)
    }

    /// Whether the session may not log on yet, because it has just been logged out for exceeding its hard
    /// rate limit.
    pub(crate) fn is_locked_out(&self, now: Nanos, client: usize) -> bool {
        self.sessions[client].is_locked_out(now)
    }

    /// The number of unanswered requests of one session.
    pub(crate) fn unanswered_of(&self, client: usize) -> u32 {
        self.unanswered.of(client)
    }

    /// The number of unanswered requests across all sessions.
    pub(crate) fn unanswered(&self) -> usize {
        self.unanswered.len()
    }
}

/// The quota of one session. It outlives the session's connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct SessionQuota {
    limits: SessionLimits,
    requests: TokenBucket,
    messages: TokenBucket,
    /// The total number of messages received, across all connections.
    received: u64,
    /// Heavy requests, such as mass cancels, count as several messages. This is the excess over one message
    /// each that has yet to be charged against the hard limit.
    extra_weight: u64,
    /// Further mass status requests are rejected until this time.
    listing_until: Nanos,
    locked_out_until: Nanos,
}

impl SessionQuota {
    const fn new(limits: SessionLimits) -> Self {
        let SessionLimits { rate, hard_rate, .. } = limits;
        Self {
            limits,
            requests: TokenBucket::full(rate),
            messages: TokenBucket::full(hard_rate),
            received: 0,
            extra_weight: 0,
            listing_until: Nanos(0),
            locked_out_until: Nanos(0),
        }
    }

    /// Charges an application message against the soft rate limit. With `always_passes`, the message is
    /// charged but never rejected.
    fn count_request(&mut self, now: Nanos, weight: u32, always_passes: bool) -> Option<QuotaExceeded> {
        // Cap the weight, so that a single heavy request can still pass under a low limit.
        let weight = u64::from(weight.min(self.limits.rate));
        self.extra_weight += weight - 1;
        let is_within = self.requests.take(now, weight);
        (!is_within && !always_passes).then_some(QuotaExceeded::Rate(self.limits.rate))
    }

    /// Blocks further mass status requests for as long as `orders` messages would take at the session's rate
    /// limit.
    fn handle_order_list(&mut self, now: Nanos, orders: u32) {
        let takes = u64::from(orders) * Nanos::SECOND.0 / u64::from(self.limits.rate);
        self.listing_until = now.saturating_add(Nanos(takes));
    }

    /// Allows one mass status request at a time. `is_awaited` means that the previous one is still
    /// unanswered.
    fn check_order_list(&self, now: Nanos, is_awaited: bool) -> Option<QuotaExceeded> {
        (is_awaited || now < self.listing_until).then_some(QuotaExceeded::OrderList(self.limits.rate))
    }

    /// Returns the exceeded limit if the session already has its maximum of unanswered requests.
    fn check_in_flight(&self, in_flight: u32) -> Option<QuotaExceeded> {
        let limit = self.limits.in_flight;
        (in_flight >= limit).then_some(QuotaExceeded::InFlight(limit))
    }

    fn count_received(&mut self, now: Nanos, messages: u64, bytes: u64) -> Option<u32> {
        let new = messages.saturating_sub(std::mem::replace(&mut self.received, messages));
        let new = new + std::mem::take(&mut self.extra_weight);
        let is_within = self.messages.take(now, new.max(bytes / BYTES_PER_MESSAGE));
        if !is_within {
            self.locked_out_until = now.saturating_add(LOCKOUT);
        }
        (!is_within).then_some(self.limits.hard_rate)
    }

    fn is_locked_out(&self, now: Nanos) -> bool {
        now < self.locked_out_until
    }
}

/// The unanswered client requests, ordered by command number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct UnansweredRequests {
    requests: VecDeque<UnansweredRequest>,
    /// The number of unanswered requests of each session, by session index.
    counts: Vec<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct UnansweredRequest {
    /// The number of the command that carries the request.
    number: u64,
    client: u32,
}

impl UnansweredRequests {
    /// Adds a request. Command numbers must not decrease from one call to the next.
    fn add(&mut self, number: u64, client: usize) {
        if self.counts.len() <= client {
            self.counts.resize(client + 1, 0);
        }
        self.counts[client] += 1;
        let client = u32::try_from(client).expect("the index of a session or participant");
        self.requests.push_back(UnansweredRequest { number, client });
    }

    /// Removes the requests whose commands, up to and including `number`, have been answered.
    fn remove_upto(&mut self, number: u64, mut removed: impl FnMut(usize)) {
        while let Some(request) = self.requests.front()
            && request.number <= number
        {
            self.counts[request.client as usize] -= 1;
            removed(request.client as usize);
            self.requests.pop_front();
        }
    }

    fn of(&self, client: usize) -> u32 {
        self.counts.get(client).copied().unwrap_or(0)
    }

    fn len(&self) -> usize {
        self.requests.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LIMITS: SessionLimits = SessionLimits { rate: 10, hard_rate: 20, in_flight: 3 };

    #[test]
    fn beyond_its_rate_a_session_can_only_cancel_until_time_refills_its_quota() {
        let mut quota = SessionQuota::new(LIMITS);
        let now = Nanos(5 * Nanos::SECOND.0);
        for _ in 0..10 {
            assert_eq!(quota.count_request(now, 1, false), None);
        }
        assert_eq!(quota.count_request(now, 1, false), Some(QuotaExceeded::Rate(10)));
        assert_eq!(quota.count_request(now, 1, true), None);
        let tenth = |nth: u64| Nanos(now.0 + nth * Nanos::SECOND.0 / 10);
        assert_eq!(quota.count_request(Nanos(tenth(1).0 - 1), 1, false), Some(QuotaExceeded::Rate(10)));
        assert_eq!(quota.count_request(tenth(3), 1, false), None);
    }

    #[test]
    fn bytes_without_messages_count_too() {
        let mut quota = SessionQuota::new(LIMITS);
        assert_eq!(quota.count_received(Nanos(0), 1, 180), None);
        assert_eq!(quota.count_received(Nanos(0), 1, 18 * BYTES_PER_MESSAGE), None);
        assert_eq!(quota.count_received(Nanos(0), 2, 180), None);
        assert_eq!(quota.count_received(Nanos(0), 2, BYTES_PER_MESSAGE), Some(20));
    }

    #[test]
    fn a_request_for_all_orders_counts_as_many_messages() {
        let mut quota = SessionQuota::new(SessionLimits { rate: 120, hard_rate: 220, ..LIMITS });
        for _ in 0..2 {
            assert_eq!(quota.count_request(Nanos(0), MASS_REQUEST_WEIGHT, false), None);
        }
        let exceeded = quota.count_request(Nanos(0), MASS_REQUEST_WEIGHT, false);
        assert_eq!(exceeded, Some(QuotaExceeded::Rate(120)));
        assert_eq!(quota.count_request(Nanos(0), MASS_REQUEST_WEIGHT, true), None);
        assert_eq!(quota.count_received(Nanos(0), 4, 0), None, "200 of 220");
        assert_eq!(quota.count_request(Nanos(0), MASS_REQUEST_WEIGHT, true), None);
        assert_eq!(quota.count_received(Nanos(0), 5, 0), Some(220));
        let mut narrow = SessionQuota::new(LIMITS);
        assert_eq!(
            narrow.count_request(Nanos(0), MASS_REQUEST_WEIGHT, false),
            None,
            "it has a whole second's worth"
        );
        assert_eq!(narrow.count_received(Nanos(0), 1, 0), None, "a single request is never too much");
    }

    #[test]
    fn a_new_order_is_refused_when_too_many_requests_have_no_answer() {
        let quota = SessionQuota::new(LIMITS);
        let exceeded = Some(QuotaExceeded::InFlight(3));
        assert_eq!((quota.check_in_flight(2), quota.check_in_flight(3)), (None, exceeded));
    }

    proptest! {
        #[test]
        fn each_client_has_the_requests_that_it_sent_and_that_were_not_answered(
            steps in prop::collection::vec((1u64..4, 0usize..5, prop::option::weighted(0.4, 0u64..30)), 1..100),
        ) {
            let (mut requests, mut sent, mut number, mut answered) =
                (UnansweredRequests::default(), Vec::new(), 0, 0);
            for (more, client, answer) in steps {
                // Some commands are not a client's request.
                number += more;
                requests.add(number, client);
                sent.push((number, client));
                if let Some(back) = answer {
                    answered = answered.max(number.saturating_sub(back));
                    requests.remove_upto(answered, |_| {});
                }
                let open = |client: usize| sent.iter().filter(|s| s.0 > answered && s.1 == client).count();
                for client in 0..5 {
                    prop_assert_eq!(requests.of(client) as usize, open(client));
                }
                prop_assert_eq!(requests.len(), (0..5).map(open).sum::<usize>());
            }
        }
    }
}
