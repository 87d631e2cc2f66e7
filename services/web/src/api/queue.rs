//! Serializes requests that concern the same order, so that they take effect in arrival order.
//!
//! Each request waits for the responses to the earlier ones. A replace must wait because FIX resends all of
//! an order's terms, so it needs the current ones. A cancel must wait because it needs the order's id.
//! Requests for different orders run concurrently.

use super::problem::{Code, Problem};
use axum::http::StatusCode;
use exchange_messages::ClOrdId;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use wire::{Nanos, SessionId};

/// The orders that a request is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// No order that another request could refer to.
    Nothing,
    /// The order that was or will be entered with one of these ClOrdIDs.
    Order(SessionId, [ClOrdId; 4]),
    /// Any order.
    All,
}

impl Subject {
    fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::All, _) | (_, Self::All) => true,
            (Self::Order(session, ids), Self::Order(other_session, others)) => {
                session == other_session && ids.iter().any(|id| others.contains(id))
            }
            _ => false,
        }
    }
}

/// The unfinished requests, in arrival order.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestQueue(Arc<Mutex<Entries>>);

#[derive(Debug, Default)]
struct Entries {
    entries: Vec<Entry>,
    next_number: u64,
}

#[derive(Debug)]
struct Entry {
    number: u64,
    subject: Subject,
    /// Wakes the request if it is still waiting. Dropping this sender makes the request fail without being
    /// sent.
    start: Option<oneshot::Sender<()>>,
}

/// A request's position in a queue. It leaves the queue when this is dropped.
#[derive(Debug)]
pub(crate) struct Turn {
    queue: RequestQueue,
    number: u64,
    start: Option<oneshot::Receiver<()>>,
    has_failed: bool,
}

impl RequestQueue {
    /// Adds a request after all earlier ones.
    pub(crate) fn push(&self, subject: Subject) -> Turn {
        let mut queue = self.lock();
        let number = queue.next_number;
        queue.next_number += 1;
        let waits = queue.entries.iter().any(|earlier| earlier.subject.overlaps(&subject));
        let (sender, start) = waits.then(oneshot::channel).unzip();
        queue.entries.push(Entry { number, subject, start: sender });
        Turn { queue: self.clone(), number, start, has_failed: false }
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn {
    /// Executes the request once all earlier requests for the same order have completed.
    ///
    /// If the exchange did not respond to one of the earlier requests, this request fails without being sent:
    /// the earlier one may still take effect, so the order's terms are unknown. Failing early also bounds the
    /// wait.
    ///
    /// `request` is a closure because a future that is passed to an `async fn` takes its size twice.
    pub(crate) async fn run<T, F: Future<Output = Result<T, Problem>>>(
        mut self,
        request: impl FnOnce() -> F,
    ) -> Result<T, Problem> {
        if let Some(start) = self.start.take()
            && start.await.is_err()
        {
            let detail = "not sent, because the exchange did not answer an earlier request about the same order: resend both";
            let problem = Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail);
            return Err(problem.with_retry_after(Nanos::SECOND));
        }
        // Assume failure until there is a result, because this future is dropped if the client disconnects.
        self.has_failed = true;
        let result = request().await;
        self.has_failed =
            result.as_ref().is_err_and(|problem| problem.status >= StatusCode::SERVICE_UNAVAILABLE.as_u16());
        result
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let entries = &mut self.queue.lock().entries;
        let Some(at) = entries.iter().position(|entry| entry.number == self.number) else { return };
        let ended = entries.remove(at).subject;
        if self.has_failed {
            entries.retain(|entry| entry.start.is_none() || !entry.subject.overlaps(&ended));
        }
        for at in at..entries.len() {
            let (earlier, rest) = entries.split_at_mut(at);
            let Entry { subject, start, .. } = &mut rest[0];
            if let Some(start) = start.take_if(|_| !earlier.iter().any(|it| it.subject.overlaps(subject))) {
                // The waiting request's client may have disconnected.
                let _ = start.send(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn order(name: &str) -> Subject {
        Subject::Order(SessionId(1), [ClOrdId::new(name.as_bytes()).expect("short"); 4])
    }

    fn started(queue: &RequestQueue) -> Vec<u64> {
        queue.lock().entries.iter().filter(|entry| entry.start.is_none()).map(|entry| entry.number).collect()
    }

    fn answer(turn: Turn, status: StatusCode) -> Option<u16> {
        let result =
            turn.run(|| async { Err::<(), _>(Problem::new(status, Code::Rejected, "")) }).now_or_never();
        result.and_then(Result::err).map(|problem| problem.status)
    }

    #[test]
    fn a_request_waits_only_for_earlier_ones_about_its_order() {
        let queue = RequestQueue::default();
        let subjects = [order("a"), order("a"), order("b"), Subject::Nothing, Subject::All, order("c")];
        let [a, second_a, b, unnamed, all, _c] = subjects.map(|subject| queue.push(subject));
        assert_eq!(started(&queue), [0, 2, 3]);
        assert_eq!(answer(a, StatusCode::UNPROCESSABLE_ENTITY), Some(422));
        assert_eq!(started(&queue), [1, 2, 3], "a rejection is an answer");
        drop((second_a, b));
        assert_eq!(started(&queue), [3]);
        drop(unnamed);
        assert_eq!(started(&queue), [4]);
        drop(all);
        assert_eq!(started(&queue), [5]);
    }

    #[test]
    fn requests_after_one_with_an_unknown_outcome_are_not_sent() {
        let queue = RequestQueue::default();
        let [a, second_a, b, second_b] = ["a", "a", "b", "b"].map(|name| queue.push(order(name)));
        assert_eq!(answer(a, StatusCode::GATEWAY_TIMEOUT), Some(504));
        assert_eq!(answer(second_a, StatusCode::CONFLICT), Some(503));
        assert_eq!([b, second_b].map(|turn| answer(turn, StatusCode::CONFLICT)), [Some(409); 2]);
    }
}
