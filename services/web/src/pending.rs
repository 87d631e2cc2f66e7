//! Matches in-flight requests with the news that they were executed.
//!
//! The web node gets that news twice: first from the gateway's reports, and then from the log's events, which the
//! loggers deliver up to `timing.lead` (a configured delay) later. The events are the fallback if the gateway has
//! died. Whichever source comes first resolves the request, and the other is ignored.
//!
//! Reports and events identify a request only by its id, which all retries share. That is enough for a success,
//! which holds for every attempt. A rejection holds for one attempt only, so rejections are not matched here: each
//! attempt gets its own from the binary client, which matches responses in order.

use exchange_messages::event::{EventData, OrderStatus, RejectReason};
use exchange_messages::{ClOrdId, ExchangeEvent, Notional, OrderId, Qty};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use tokio::sync::oneshot;
use views::ExchangeState;
use wire::event::Event;
use wire::{Nanos, Outbound, Seq, SessionId};

/// The state of an order after a request, according to the gateway's reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OrderReport {
    pub(crate) order: OrderId,
    /// The last event of the request for this order.
    pub(crate) event: Outbound,
    /// When the request was executed.
    pub(crate) at: Nanos,
    pub(crate) status: OrderStatus,
    pub(crate) cancel_reason: Option<exchange_messages::event::CancelReason>,
    pub(crate) qty: Qty,
    pub(crate) filled: Qty,
    pub(crate) open: Qty,
    /// The total value of its fills, from which the average price is computed.
    pub(crate) notional: Notional,
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestOutcome {
    /// The request was executed, and this node has applied its events. Holds the order that it entered or
    /// changed.
    Done(OrderId),
    /// The gateway reported that the request was executed. Its events may not have reached this node yet.
    Reported(OrderReport),
    /// All selected orders were cancelled.
    CancelledAll {
        /// The number of cancelled orders.
        orders: u32,
        /// The last event that the request has caused.
        event: Outbound,
    },
    /// The engine rejected the request.
    EngineRejected {
        /// The reason.
        reason: RejectReason,
        /// The order that the request referred to or, for a duplicate ClOrdID, the order that already uses
        /// the id. 0 if there is none.
        order: OrderId,
    },
    /// The engine rejected the request because it had waited too long on its way.
    TooOld,
    /// A gateway rejected the request, so it never reached the sequencer.
    GatewayRejected {
        /// The gateway's text.
        reason: String,
        /// Whether a retry may succeed soon.
        retryable: bool,
    },
}

type RequestKey = (SessionId, ClOrdId);

/// The pending requests by session and ClOrdID.
#[derive(Debug, Default)]
pub(crate) struct PendingRequests {
    requests: Mutex<Requests>,
    /// The number of entries in `requests`. It lets the event thread skip the lock while there are none.
    count: AtomicUsize,
    next_id: AtomicU64,
    /// The number of the last event that has arrived from the loggers.
    last_event: AtomicU64,
}

#[derive(Debug, Default)]
struct Requests {
    waiting: BTreeMap<RequestKey, Waiter>,
    /// Counts the requests that a gateway report has resolved, but whose event has not arrived yet. That
    /// event must not resolve a later request with the same ClOrdID.
    reported: BTreeMap<RequestKey, u32>,
}

#[derive(Debug)]
struct Waiter {
    request_id: u64,
    /// The last event that had arrived when the request was registered.
    after: Outbound,
    /// The request's first event has arrived, but more, such as fills, may follow.
    is_incomplete: bool,
    resolve: oneshot::Sender<RequestOutcome>,
}

/// A pending request. It is removed when this is dropped.
#[derive(Debug)]
pub(crate) struct PendingRequest<'a> {
    pending: &'a PendingRequests,
    key: RequestKey,
    number: u64,
    outcome: oneshot::Receiver<RequestOutcome>,
}

impl PendingRequest<'_> {
    /// Waits for the outcome. Returns `None` if the request's entry was removed without being resolved.
    pub(crate) async fn outcome(&mut self) -> Option<RequestOutcome> {
        (&mut self.outcome).await.ok()
    }
}

#[cfg(test)]
impl PendingRequest<'_> {
    /// The outcome, if it is known already.
    pub(crate) fn try_outcome(&mut self) -> Option<RequestOutcome> {
        self.outcome.try_recv().ok()
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        // Remove only this request's own entry. Once it is resolved, another request may have registered the
        // same ClOrdID.
        self.pending.take(&self.key, |waiting| waiting.request_id == self.number);
    }
}

impl PendingRequests {
    /// Registers a request. Must be called before it is sent. `None` if a request with this ClOrdID is
    /// pending.
    pub(crate) fn register(&self, session: SessionId, name: ClOrdId) -> Option<PendingRequest<'_>> {
        let (resolve, outcome) = oneshot::channel();
        let key = (session, name);
        let mut requests = self.lock();
        if requests.waiting.contains_key(&key) {
            return None;
        }
        let number = self.next_id.fetch_add(1, Ordering::Relaxed);
        let after = Outbound(self.last_event.load(Ordering::Acquire));
        requests.waiting.insert(key, Waiter { request_id: number, after, is_incomplete: false, resolve });
        self.update_count(&requests);
        Some(PendingRequest { pending: self, key, number, outcome })
    }

    /// Resolves a request from a gateway report, and arranges for its event to be ignored when that arrives
    /// from the loggers. `event` is that event's number.
    pub(crate) fn resolve_reported(
        &self,
        session: SessionId,
        name: ClOrdId,
        event: Outbound,
        outcome: RequestOutcome,
    ) {
        let key = (session, name);
        let mut requests = self.lock();
        // If the report's event had arrived before this request was registered, the report belongs to an earlier
        // request with the same id.
        if requests.waiting.get(&key).is_some_and(|waiting| event <= waiting.after) {
            return;
        }
        let Some(waiting) = requests.waiting.remove(&key) else { return };
        if !waiting.is_incomplete {
            *requests.reported.entry(key).or_default() += 1;
        }
        self.update_count(&requests);
        let _ = waiting.resolve.send(outcome);
    }

    /// Notes that a request's event has arrived. Returns the request id if the request is still waiting for
    /// its outcome.
    fn handle_event(&self, key: &RequestKey) -> Option<u64> {
        let mut requests = self.lock();
        if let Some(reported) = requests.reported.get_mut(key) {
            *reported -= 1;
            if *reported == 0 {
                requests.reported.remove(key);
            }
            self.update_count(&requests);
            return None;
        }
        let waiting = requests.waiting.get_mut(key)?;
        waiting.is_incomplete = true;
        Some(waiting.request_id)
    }

    /// Resolves the request with the id `number`, if it is still waiting.
    fn resolve_request(&self, key: &RequestKey, number: u64, outcome: RequestOutcome) {
        if let Some(waiting) = self.take(key, |waiting| waiting.request_id == number) {
            let _ = waiting.resolve.send(outcome);
        }
    }

    fn take(&self, key: &RequestKey, is_meant: impl Fn(&Waiter) -> bool) -> Option<Waiter> {
        let mut requests = self.lock();
        let waiting = &mut requests.waiting;
        let found = if waiting.get(key).is_some_and(is_meant) { waiting.remove(key) } else { None };
        self.update_count(&requests);
        found
    }

    fn update_count(&self, requests: &Requests) {
        self.count.store(requests.waiting.len() + requests.reported.len(), Ordering::Release);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Requests> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Resolves pending requests from the committed events.
#[derive(Debug, Default)]
pub(crate) struct OutcomeTracker {
    /// Requests whose command may produce more events, as (key, request id, order, command).
    incomplete: Vec<(RequestKey, u64, OrderId, Seq)>,
    /// The command that caused the last event.
    command: Seq,
}

impl OutcomeTracker {
    /// Applies an event.
    pub(crate) fn record(&mut self, event: &Event<'_>, pending: &PendingRequests) {
        let header = event.header();
        self.command = header.cause_seq;
        pending.last_event.store({ header.outbound }.0, Ordering::Release);
        if pending.count.load(Ordering::Acquire) == 0 || header.copied().is_some() {
            return;
        }
        let session = header.session;
        let Ok(data) = event.data() else { return };
        let (name, outcome) = match data {
            // Do not resolve the request yet: the order's immediate fills may follow.
            EventData::Accepted(body) => {
                return self.wait_for_completion(session, body.order.cl_ord_id, body.order.order, pending);
            }
            EventData::Replaced(body) => {
                return self.wait_for_completion(session, body.order.cl_ord_id, body.order.order, pending);
            }
            EventData::Cancelled(body) => (body.request, RequestOutcome::Done(body.order.order)),
            EventData::MassCancelled(body) => {
                (body.request, RequestOutcome::CancelledAll { orders: body.count, event: header.outbound })
            }
            _ => return,
        };
        let key = (session, name);
        if let Some(number) = pending.handle_event(&key) {
            pending.resolve_request(&key, number, outcome);
        }
    }

    fn wait_for_completion(
        &mut self,
        session: SessionId,
        name: ClOrdId,
        order: OrderId,
        pending: &PendingRequests,
    ) {
        let key = (session, name);
        if let Some(number) = pending.handle_event(&key) {
            self.incomplete.push((key, number, order, self.command));
        }
    }

    /// Resolves the requests whose commands will produce no more events. `all` means that the event stream is
    /// idle, so every command is complete. Under steady load the stream is never idle, so a command also
    /// counts as complete once an event of a later command has arrived.
    pub(crate) fn complete_requests(&mut self, state: &ExchangeState, all: bool, pending: &PendingRequests) {
        let last = self.command;
        self.incomplete.retain(|(key, number, order, command)| {
            let is_complete = all || last > *command || state.is_complete(*order);
            if is_complete {
                pending.resolve_request(key, *number, RequestOutcome::Done(*order));
            }
            !is_complete
        });
    }

    /// Whether no request waits for further events.
    #[must_use]
    pub(crate) fn is_idle(&self) -> bool {
        self.incomplete.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: SessionId = SessionId(1);

    fn name(text: &str) -> ClOrdId {
        ClOrdId::new(text.as_bytes()).expect("short")
    }

    #[test]
    fn a_request_is_resolved_once_and_its_name_is_free_again_when_it_is_dropped() {
        let pending = PendingRequests::default();
        let mut pending_request = pending.register(SESSION, name("a")).expect("no request is pending yet");
        assert!(pending.register(SESSION, name("a")).is_none(), "one pending request for each ClOrdID");
        assert!(pending.register(SessionId(2), name("a")).is_some());
        pending.resolve_reported(SESSION, name("a"), Outbound(1), RequestOutcome::Done(OrderId(7)));
        pending.resolve_reported(SESSION, name("a"), Outbound(1), RequestOutcome::Done(OrderId(9)));
        assert_eq!(pending_request.outcome.try_recv(), Ok(RequestOutcome::Done(OrderId(7))));
        let again = pending.register(SESSION, name("a")).expect("the first request was resolved");
        drop(pending_request);
        assert!(
            pending.register(SESSION, name("a")).is_none(),
            "a resolved request does not remove its successor"
        );
        drop(again);
        assert_eq!(pending.handle_event(&(SESSION, name("a"))), None, "the first request's event");
        assert_eq!(pending.count.load(Ordering::Acquire), 0);
    }

    #[test]
    fn the_late_report_of_an_answered_request_does_not_answer_its_successor() {
        let pending = PendingRequests::default();
        pending.last_event.store(7, Ordering::Release);
        let mut retry = pending.register(SESSION, name("a")).expect("event 7 has answered the first attempt");
        pending.resolve_reported(SESSION, name("a"), Outbound(7), RequestOutcome::Done(OrderId(9)));
        assert_eq!(retry.try_outcome(), None);
        pending.resolve_reported(SESSION, name("a"), Outbound(8), RequestOutcome::Done(OrderId(1)));
        assert_eq!(retry.try_outcome(), Some(RequestOutcome::Done(OrderId(1))));
    }

    #[test]
    fn the_event_of_an_answered_request_does_not_answer_its_successor() {
        let (pending, key) = (PendingRequests::default(), (SESSION, name("a")));
        let register = || pending.register(SESSION, name("a")).expect("the first one was answered");
        drop(register());
        let first = register();
        pending.resolve_reported(SESSION, name("a"), Outbound(1), RequestOutcome::Done(OrderId(9)));
        drop(first);
        let mut second = register();
        assert_eq!(pending.handle_event(&key), None, "it belongs to the first one");
        let number = pending.handle_event(&key).expect("this one is its own");
        // The request's first event has arrived, and the gateway's report overtakes the remaining ones.
        pending.resolve_reported(SESSION, name("a"), Outbound(1), RequestOutcome::Done(OrderId(9)));
        assert_eq!(second.try_outcome(), Some(RequestOutcome::Done(OrderId(9))));
        let mut third = register();
        pending.resolve_request(&key, number, RequestOutcome::Done(OrderId(1)));
        assert_eq!(third.try_outcome(), None, "it is another request");
        assert!(pending.handle_event(&key).is_some(), "nothing is left of the second one");
    }
}
