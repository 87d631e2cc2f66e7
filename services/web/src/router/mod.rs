//! Routes requests to the exchange. Each API key belongs to a FIX session, so its orders have the same
//! admission, limits and permissions as any others, and the exchange needs no knowledge of HTTP.

mod batch;
mod ledger;
mod operation;
mod report;
mod request;
mod session;

pub(crate) use batch::fits_batch;
pub(crate) use ledger::{Currency, LedgerOutcome, LedgerRequest};
pub(crate) use operation::OwnedOperation;
pub(crate) use report::{LedgerReport, LedgerResult, ReportedBalance};
pub(crate) use request::{CancelScope, FixRequest, RequestKind};
pub(crate) use session::{SessionConfig, TlsTrust};

use crate::pending::{PendingRequests, RequestOutcome};
use batch::{Batch, BatchOutcome, PendingBatch};
use node::Clock;
use session::{FixClient, Submission};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};
use wire::terms::Side;
use wire::{ClOrdId, SessionId, Symbol};

/// The requests of a session that may wait to be sent. Those that are sent together count as one.
const QUEUED_REQUESTS: usize = 256;
/// The time limit for a request, including failovers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a request has no outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    /// Another request with this ClOrdID is pending.
    #[error("a request with this Idempotency-Key is on its way: wait for its answer")]
    Duplicate,
    /// Too many requests of the session are waiting.
    #[error("too many requests of this key are on their way")]
    QueueFull,
    /// There is no connection to the exchange. The request was not sent.
    #[error("the exchange cannot be reached at the moment; this request was not sent")]
    Unreachable,
    /// The request was sent, but its outcome is unknown.
    #[error(
        "the exchange has not answered in time, and may have done it all the same: ask again with the same Idempotency-Key"
    )]
    Unknown,
}

/// The connection of one session.
#[derive(Debug)]
struct SessionHandle {
    requests: mpsc::Sender<Submission>,
    is_up: watch::Receiver<bool>,
}

impl SessionHandle {
    /// Hands requests to the session once it is logged on.
    async fn submit(&self, requests: Submission, until: Instant) -> Result<(), RequestError> {
        let mut is_up = self.is_up.clone();
        if !timeout_at(until, is_up.wait_for(|up| *up)).await.is_ok_and(|up| up.is_ok()) {
            return Err(RequestError::Unreachable);
        }
        self.requests.try_send(requests).map_err(|_| RequestError::QueueFull)
    }
}

/// Sends requests to the exchange and returns their outcomes.
#[derive(Debug)]
pub(crate) struct OrderRouter {
    sessions: BTreeMap<SessionId, SessionHandle>,
    pending: Arc<PendingRequests>,
    /// Requests to the ledger, whose ids are others than those of orders.
    ledger: Arc<PendingRequests<LedgerOutcome>>,
}

impl OrderRouter {
    /// Starts a FIX session for each configuration, in a task of its own.
    ///
    /// # Panics
    /// There is no runtime.
    #[must_use]
    pub(crate) fn open(configs: Vec<SessionConfig>, clock: Clock, pending: &Arc<PendingRequests>) -> Self {
        let ledger = Arc::<PendingRequests<LedgerOutcome>>::default();
        let open = |config: SessionConfig| {
            let (requests, inbox) = mpsc::channel(QUEUED_REQUESTS);
            let (tell, is_up) = watch::channel(false);
            let session = config.session;
            let mut client = FixClient::new(config, clock, inbox, Arc::clone(pending), tell);
            client.ledger = Arc::clone(&ledger);
            tokio::spawn(client.run());
            (session, SessionHandle { requests, is_up })
        };
        let sessions = configs.into_iter().map(open).collect();
        Self { sessions, pending: Arc::clone(pending), ledger }
    }

    /// Sends a request and waits for its outcome. A request that was lost with a gateway is sent again with
    /// the same ClOrdID, which the exchange accepts only once.
    ///
    /// # Errors
    /// The outcome is not known.
    pub(crate) async fn request(
        &self,
        session: SessionId,
        request: FixRequest,
    ) -> Result<RequestOutcome, RequestError> {
        let session_handle = self.sessions.get(&session).ok_or(RequestError::Unreachable)?;
        let until = Instant::now() + REQUEST_TIMEOUT;
        let mut was_sent = false;
        loop {
            let mut pending_request =
                self.pending.register(session, request.cl_ord_id).ok_or(RequestError::Duplicate)?;
            let submitted = session_handle.submit(Submission::Requests(vec![request]), until).await;
            // A lost request may have been executed, so the client must not be told that nothing was done.
            submitted.map_err(|error| if was_sent { RequestError::Unknown } else { error })?;
            was_sent = true;
            match timeout_at(until, pending_request.outcome()).await {
                Ok(Some(RequestOutcome::Lost)) => {}
                Ok(Some(outcome)) => return Ok(outcome),
                Ok(None) | Err(_) => return Err(RequestError::Unknown),
            }
        }
    }

    /// Sends operations in their order and in few batches, and returns the outcome of each. Batches that were lost with a gateway are
    /// sent again in the same order: the exchange executes each id once.
    pub(crate) async fn request_operations(
        &self,
        session: SessionId,
        operations: &[OwnedOperation],
    ) -> Vec<Result<LedgerOutcome, RequestError>> {
        let Some(handle) = self.sessions.get(&session) else {
            return vec![Err(RequestError::Unreachable); operations.len()];
        };
        let batches: Vec<_> = Batch::pack(operations).into_iter().map(Arc::new).collect();
        let mut outcomes: Vec<_> = batches.iter().map(|_| Err(RequestError::Unreachable)).collect();
        let until = Instant::now() + REQUEST_TIMEOUT;
        let mut unanswered: Vec<usize> = (0..batches.len()).collect();
        while !unanswered.is_empty() {
            let prepare = |at: usize| {
                let (outcome, answer) = oneshot::channel();
                (PendingBatch { batch: Arc::clone(&batches[at]), outcome }, (at, answer))
            };
            let (pending, answers): (Vec<_>, Vec<_>) = unanswered.drain(..).map(prepare).unzip();
            let submitted = handle.submit(Submission::Batches(pending), until).await;
            for (at, answer) in answers {
                outcomes[at] = match (submitted, &outcomes[at]) {
                    // A lost batch may have been executed.
                    (Err(_), Ok(BatchOutcome::Lost)) => continue,
                    (Err(error), _) => Err(error),
                    (Ok(()), _) => {
                        timeout_at(until, answer).await.ok().and_then(Result::ok).ok_or(RequestError::Unknown)
                    }
                };
                if outcomes[at] == Ok(BatchOutcome::Lost) {
                    unanswered.push(at);
                }
            }
        }
        let of_each = |(outcome, batch): (_, Arc<Batch>)| match outcome {
            Ok(BatchOutcome::Reported(reports)) => {
                reports.into_iter().map(|report| Ok(LedgerOutcome::Reported(Box::new(report)))).collect()
            }
            Ok(BatchOutcome::GatewayRejected { reason, retryable }) => {
                vec![Ok(LedgerOutcome::GatewayRejected { reason, retryable }); batch.len]
            }
            Ok(BatchOutcome::Lost) => vec![Err(RequestError::Unknown); batch.len],
            Err(error) => vec![Err(error); batch.len],
        };
        outcomes.into_iter().zip(batches).flat_map(of_each).collect()
    }

    /// The same with one message for each request, as rules 3 to 5 need it.
    pub(crate) async fn request_ledger_in_order(
        &self,
        session: SessionId,
        requests: &[(ClOrdId, LedgerRequest)],
    ) -> Vec<Result<LedgerOutcome, RequestError>> {
        let mut outcomes = vec![Err(RequestError::Unreachable); requests.len()];
        let Some(handle) = self.sessions.get(&session) else { return outcomes };
        let until = Instant::now() + REQUEST_TIMEOUT;
        let mut unanswered: Vec<usize> = (0..requests.len()).collect();
        while !unanswered.is_empty() {
            let mut waiting = Vec::with_capacity(unanswered.len());
            for at in std::mem::take(&mut unanswered) {
                match self.ledger.register(session, requests[at].0) {
                    Some(pending) => waiting.push((at, pending)),
                    None => outcomes[at] = Err(RequestError::Duplicate),
                }
            }
            let sent = waiting.iter().map(|(at, _)| ledger_request(requests[*at].0, requests[*at].1));
            if let Err(error) = handle.submit(Submission::Requests(sent.collect()), until).await {
                for (at, _) in waiting {
                    // A lost request may have been executed.
                    if outcomes[at] != Err(RequestError::Unknown) {
                        outcomes[at] = Err(error);
                    }
                }
                break;
            }
            for (at, mut pending) in waiting {
                outcomes[at] = match timeout_at(until, pending.outcome()).await {
                    Ok(Some(LedgerOutcome::Lost)) => {
                        unanswered.push(at);
                        Err(RequestError::Unknown)
                    }
                    Ok(Some(outcome)) => Ok(outcome),
                    Ok(None) | Err(_) => Err(RequestError::Unknown),
                };
            }
        }
        outcomes
    }
}

fn ledger_request(id: ClOrdId, request: LedgerRequest) -> FixRequest {
    FixRequest {
        cl_ord_id: id,
        symbol: Symbol::default(),
        side: Side::Buy,
        kind: RequestKind::Ledger(request),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::AccountName;

    const SESSION: SessionId = SessionId(3);

    /// Runs requests against a session that loses all of them with its connection, and never returns.
    fn after_the_last_gateway_is_lost<T>(requests: impl AsyncFnOnce(&OrderRouter) -> T) -> T {
        let ((sender, mut inbox), (tell, is_up)) = (mpsc::channel(1), watch::channel(true));
        let sessions = BTreeMap::from([(SESSION, SessionHandle { requests: sender, is_up })]);
        let router = OrderRouter { sessions, pending: Arc::default(), ledger: Arc::default() };
        let session = async {
            let sent = inbox.recv().await.expect("the router sends");
            tell.send_replace(false);
            drop(tell);
            match sent {
                Submission::Requests(requests) => {
                    for request in requests {
                        router.ledger.resolve(SESSION, request.cl_ord_id, LedgerOutcome::Lost);
                    }
                }
                Submission::Batches(batches) => {
                    for batch in batches {
                        batch.outcome.send(BatchOutcome::Lost).expect("the router waits");
                    }
                }
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        runtime.expect("it needs no threads").block_on(async { tokio::join!(requests(&router), session).0 })
    }

    #[test]
    fn a_request_that_was_sent_is_never_answered_as_not_sent() {
        let id = ClOrdId::new(b"t-1").expect("short");
        let name = AccountName::encode(b"alice").expect("short");
        let operations = [OwnedOperation::new(&wire::batch::Open { name, id })];
        let in_batch = after_the_last_gateway_is_lost(async |router| {
            router.request_operations(SESSION, &operations).await
        });
        assert_eq!(in_batch, [Err(RequestError::Unknown)]);
        let open = LedgerRequest::Open(name);
        let in_order = after_the_last_gateway_is_lost(async |router| {
            router.request_ledger_in_order(SESSION, &[(id, open), (id, open)]).await
        });
        assert_eq!(in_order, [Err(RequestError::Unknown), Err(RequestError::Duplicate)]);
    }
}
