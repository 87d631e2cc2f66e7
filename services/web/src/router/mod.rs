//! Sends requests to the gateways and waits for their outcomes.
//!
//! Each API key in the node's key file has its own session, and the keys stored in the log share the node's
//! trusted session. Sessions use the binary protocol (`binary`). Before rules version 6, gateways may run an
//! earlier release, so sessions use FIX (`session`) and switch when that version is activated.
//!
//! A request lost in a gateway failover is resent under the same id, which the engine executes at most once.
//! If a request may have been executed, its error is always `RequestError::Unknown`, never one that claims
//! that it was not sent.

mod binary;
mod ledger;
mod operation;
mod report;
mod request;
mod session;

pub(crate) use binary::request_operations;
pub(crate) use ledger::{Currency, LedgerOutcome, LedgerRequest};
pub(crate) use operation::{OwnedOperation, fits_batch};
pub(crate) use report::{LedgerReport, LedgerResult, ReportedBalance};
pub(crate) use request::{CancelScope, ExchangeRequest, RequestKind};
pub(crate) use session::{SessionConfig, TlsTrust};

use crate::keys::Grants;
use crate::pending::{PendingRequests, RequestOutcome};
use client::Client;
use node::Clock;
use session::FixClient;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout, timeout_at};
use wire::terms::Side;
use wire::{ClOrdId, InstrumentId, SessionId, Symbol};

/// The capacity of a FIX session's send queue. Requests that are submitted together take one slot.
const QUEUED_REQUESTS: usize = 256;
/// The time limit for a request, including failovers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a request has no outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    /// Another request with this ClOrdID is pending.
    #[error("a request with this Idempotency-Key is in flight: wait for its answer")]
    Duplicate,
    /// Too many requests of the session are waiting.
    #[error("too many requests of this key are in flight")]
    QueueFull,
    /// There is no connection to the exchange. The request was not sent.
    #[error("the exchange cannot be reached at the moment; this request was not sent")]
    Unreachable,
    /// The request was sent, but its outcome is unknown.
    #[error(
        "the exchange has not answered in time, and may have executed the request: retry with the same Idempotency-Key"
    )]
    Unknown,
}

/// How sessions talk to the gateways.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Fix,
    Binary,
}

/// The handle for sending a session's requests, in its current protocol.
#[derive(Clone, Debug)]
pub(crate) enum Route {
    Fix(FixHandle),
    Binary(Client),
}

/// Submits requests to a FIX session. The session ends when the last handle is dropped.
#[derive(Clone, Debug)]
pub(crate) struct FixHandle {
    /// Each item is a list of requests that are sent in order over the same connection.
    requests: mpsc::Sender<Vec<ExchangeRequest>>,
    is_up: watch::Receiver<bool>,
}

impl FixHandle {
    /// Hands requests to the session once it is logged on.
    async fn submit(&self, requests: Vec<ExchangeRequest>, until: Instant) -> Result<(), RequestError> {
        let mut is_up = self.is_up.clone();
        if !timeout_at(until, is_up.wait_for(|up| *up)).await.is_ok_and(|up| up.is_ok()) {
            return Err(RequestError::Unreachable);
        }
        self.requests.try_send(requests).map_err(|_| RequestError::QueueFull)
    }
}

/// Runs the session of one entry of the key file.
struct SessionTask {
    config: SessionConfig,
    clock: Clock,
    pending: Arc<PendingRequests>,
    ledger: Arc<PendingRequests<LedgerOutcome>>,
    protocol: watch::Receiver<Option<Protocol>>,
    route: watch::Sender<Option<Route>>,
}

impl SessionTask {
    /// Keeps the session open whenever its key is granted. Returns when the node stops.
    async fn run(mut self, mut grants: watch::Receiver<Grants>) {
        let session = self.config.session;
        while grants.wait_for(|grants| grants.contains_key(&session)).await.is_ok() {
            let serving = async {
                self.open().await;
                std::future::pending::<()>().await;
            };
            let revoked = async { drop(grants.wait_for(|grants| !grants.contains_key(&session)).await) };
            tokio::select! {
                () = serving => {}
                () = revoked => {}
            }
            // The session logs out once the requests that still hold its handle have finished.
            self.route.send_replace(None);
        }
    }

    /// Publishes the session's route, until that is the binary protocol. Returns `None` if the node stops first.
    async fn open(&mut self) -> Option<()> {
        let Self { config, clock, pending, ledger, protocol, route } = self;
        if *protocol.wait_for(Option::is_some).await.ok()? == Some(Protocol::Fix) {
            let ((requests, inbox), (up, is_up)) = (mpsc::channel(QUEUED_REQUESTS), watch::channel(false));
            let mut client = FixClient::new(config.clone(), *clock, inbox, Arc::clone(pending), up);
            client.ledger = Arc::clone(ledger);
            let fix = tokio::spawn(client.run());
            route.send_replace(Some(Route::Fix(FixHandle { requests, is_up })));
            protocol.wait_for(|now| *now == Some(Protocol::Binary)).await.ok()?;
            // Stop handing out FIX handles, and let the requests that hold one finish before switching.
            route.send_replace(None);
            fix.await.ok()?;
        }
        route.send_replace(Some(Route::Binary(binary::start(config.clone(), Arc::clone(pending)))));
        Some(())
    }
}

/// Sends requests to the exchange and returns their outcomes.
#[derive(Debug)]
pub(crate) struct OrderRouter {
    /// Each session's route. It is `None` until the rules version is known, while the session switches
    /// protocol, and while its key is revoked.
    sessions: BTreeMap<SessionId, watch::Receiver<Option<Route>>>,
    trusted: Option<SessionId>,
    pending: Arc<PendingRequests>,
    /// The pending ledger requests. They are tracked apart from orders, because their ids are a separate
    /// namespace.
    ledger: Arc<PendingRequests<LedgerOutcome>>,
}

impl OrderRouter {
    /// Starts a session for each configuration, in a task of its own, once `protocol` is known. A session
    /// is logged out while `grants` lacks it.
    ///
    /// # Panics
    /// There is no runtime.
    #[must_use]
    pub(crate) fn open(
        configs: Vec<SessionConfig>,
        clock: Clock,
        pending: &Arc<PendingRequests>,
        protocol: &watch::Receiver<Option<Protocol>>,
        grants: &watch::Receiver<Grants>,
    ) -> Self {
        let ledger = Arc::<PendingRequests<LedgerOutcome>>::default();
        let open = |config: SessionConfig| {
            let (session, (route, routes)) = (config.session, watch::channel(None));
            let (pending, ledger, protocol) = (Arc::clone(pending), Arc::clone(&ledger), protocol.clone());
            tokio::spawn(SessionTask { config, clock, pending, ledger, protocol, route }.run(grants.clone()));
            (session, routes)
        };
        let trusted = configs.iter().find(|config| config.is_trusted).map(|config| config.session);
        let sessions = configs.into_iter().map(open).collect();
        Self { sessions, trusted, pending: Arc::clone(pending), ledger }
    }

    /// The route for a session, or for an API key stored in the log. With `needs_binary`, waits until the
    /// session has switched to the binary protocol.
    pub(crate) async fn route(&self, session: SessionId, needs_binary: bool) -> Result<Route, RequestError> {
        let session = self.trusted.filter(|_| session.is_key()).unwrap_or(session);
        let routes = self.sessions.get(&session).ok_or(RequestError::Unreachable)?;
        let fits = |route: &Option<Route>| {
            route.as_ref().is_some_and(|route| !needs_binary || matches!(route, Route::Binary(_)))
        };
        if let Some(route) = Some(routes.borrow()).filter(|route| fits(route)).and_then(|route| route.clone())
        {
            return Ok(route);
        }
        let mut routes = routes.clone();
        let route = Box::pin(timeout(REQUEST_TIMEOUT, routes.wait_for(fits))).await;
        route.ok().and_then(|route| route.ok()?.clone()).ok_or(RequestError::Unreachable)
    }

    /// Sends an order request through `session` on behalf of `owner`, and waits for its outcome. A request
    /// lost in a gateway failure is resent with the same ClOrdID, which the engine accepts only once.
    ///
    /// # Errors
    /// The request was not sent, or its outcome is unknown.
    pub(crate) async fn request(
        &self,
        session: SessionId,
        owner: SessionId,
        request: &ExchangeRequest,
    ) -> Result<RequestOutcome, RequestError> {
        match self.route(session, owner != session || session.is_key()).await? {
            // Box the rare case, or its state would enlarge the future of every order.
            Route::Fix(handle) => Box::pin(self.request_over_fix(session, handle, request)).await,
            Route::Binary(client) => binary::request(&client, owner, &self.pending, request).await,
        }
    }

    async fn request_over_fix(
        &self,
        session: SessionId,
        session_handle: FixHandle,
        request: &ExchangeRequest,
    ) -> Result<RequestOutcome, RequestError> {
        let until = Instant::now() + REQUEST_TIMEOUT;
        let mut was_sent = false;
        loop {
            let mut pending_request =
                self.pending.register(session, request.cl_ord_id).ok_or(RequestError::Duplicate)?;
            let submitted = session_handle.submit(vec![*request], until).await;
            // If an earlier attempt was sent, it may have been executed. When a resend then fails, report an
            // unknown outcome instead of telling the client that nothing was done.
            submitted.map_err(|error| if was_sent { RequestError::Unknown } else { error })?;
            was_sent = true;
            match timeout_at(until, pending_request.outcome()).await {
                Ok(Some(RequestOutcome::Lost)) => {}
                Ok(Some(outcome)) => return Ok(outcome),
                Ok(None) | Err(_) => return Err(RequestError::Unknown),
            }
        }
    }

    /// Sends ledger requests in order, one FIX message each, and returns their outcomes. Requests lost in a
    /// gateway failure are resent in the same order, which is safe because the engine executes each id at
    /// most once.
    pub(crate) async fn request_ledger_in_order(
        &self,
        session: SessionId,
        handle: &FixHandle,
        requests: &[(ClOrdId, LedgerRequest)],
    ) -> Vec<Result<LedgerOutcome, RequestError>> {
        let mut outcomes = vec![Err(RequestError::Unreachable); requests.len()];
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
            if let Err(error) = handle.submit(sent.collect(), until).await {
                for (at, _) in waiting {
                    // A request that was sent before may have been executed, so its outcome must stay
                    // unknown.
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

fn ledger_request(id: ClOrdId, request: LedgerRequest) -> ExchangeRequest {
    ExchangeRequest {
        account: wire::AccountId(0),
        cl_ord_id: id,
        string: None,
        first_attempt: None,
        instrument: InstrumentId(0),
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

    #[test]
    fn a_request_that_was_sent_is_never_answered_as_not_sent() {
        let id = ClOrdId::new(b"t-1").expect("short");
        let open = LedgerRequest::Open(AccountName::encode(b"alice").expect("short"));
        let ((requests, mut inbox), (up, is_up)) = (mpsc::channel(1), watch::channel(true));
        let router = OrderRouter {
            sessions: BTreeMap::new(),
            trusted: None,
            pending: Arc::default(),
            ledger: Arc::default(),
        };
        let (handle, sent) = (FixHandle { requests, is_up }, [(id, open), (id, open)]);
        let last_gateway_is_lost = async {
            let sent = inbox.recv().await.expect("the router sends");
            up.send_replace(false);
            drop(up);
            sent.iter()
                .for_each(|request| router.ledger.resolve(SESSION, request.cl_ord_id, LedgerOutcome::Lost));
        };
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().build().expect("it needs no threads");
        let outcomes = runtime.block_on(async {
            tokio::join!(router.request_ledger_in_order(SESSION, &handle, &sent), last_gateway_is_lost).0
        });
        assert_eq!(outcomes, [Err(RequestError::Unknown), Err(RequestError::Duplicate)]);
    }
}
