//! Sends requests to the gateways and waits for their outcomes.
//!
//! Each API key in the node's key file has its own session, and the keys stored in the log share the node's
//! trusted session. Sessions use the binary protocol.
//!
//! A request lost in a gateway failover is resent under the same id, which the engine executes at most once.
//! If a request may have been executed, its error is always `RequestError::Unknown`, never one that claims
//! that it was not sent.

mod binary;
mod doubts;
mod operation;
mod report;
mod request;
mod session;

pub(crate) use operation::{Currency, OwnedOperation, fits_batch};
pub(crate) use report::{LedgerOutcome, LedgerReport, LedgerResult, ReportedBalance};
pub(crate) use request::{CancelScope, ExchangeRequest, RequestKind};
pub(crate) use session::{SessionConfig, TlsTrust};

use crate::keys::Grants;
use crate::pending::{PendingRequests, RequestOutcome};
use client::Client;
use doubts::Doubts;
use exchange_messages::keys::KeyId;
use exchange_messages::{CurrencyCode, CurrencyId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use wire::SessionId;

/// The time limit for a request, including failovers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a request has no outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    /// Another request with this ClOrdID is pending.
    #[error("a request with this Idempotency-Key is in flight: wait for its answer")]
    Duplicate,
    /// There is no connection to the exchange. The request was not sent.
    #[error("the exchange cannot be reached at the moment; this request was not sent")]
    Unreachable,
    /// The request was sent, but its outcome is unknown.
    #[error(
        "the exchange has not answered in time, and may have executed the request: retry with the same Idempotency-Key"
    )]
    Unknown,
}

/// Keeps the session of one entry of the key file open whenever its key is granted, and publishes its client.
/// Returns when the node stops.
async fn keep_open(
    config: SessionConfig,
    pending: Arc<PendingRequests>,
    mut grants: watch::Receiver<Grants>,
    client: watch::Sender<Option<Client>>,
) {
    let session = config.session;
    while grants.wait_for(|grants| grants.contains_key(&session)).await.is_ok() {
        client.send_replace(Some(binary::start(config.clone(), Arc::clone(&pending))));
        drop(grants.wait_for(|grants| !grants.contains_key(&session)).await);
        // The session logs out once the requests that still hold its client have finished.
        client.send_replace(None);
    }
}

/// Sends requests to the exchange and returns their outcomes.
#[derive(Debug)]
pub(crate) struct OrderRouter {
    /// Each session's client. It is `None` while the session's key is revoked.
    sessions: BTreeMap<SessionId, watch::Receiver<Option<Client>>>,
    trusted: Option<SessionId>,
    pending: Arc<PendingRequests>,
    /// Orders and ledger operations have separate ids.
    doubted_orders: Doubts,
    doubted_operations: Doubts,
}

impl OrderRouter {
    /// Starts a session for each configuration. A session is logged out while `grants` lacks it.
    ///
    /// # Panics
    /// There is no runtime.
    #[must_use]
    pub(crate) fn open(
        configs: Vec<SessionConfig>,
        pending: &Arc<PendingRequests>,
        grants: &watch::Receiver<Grants>,
    ) -> Self {
        let open = |config: SessionConfig| {
            let (session, (client, clients)) = (config.session, watch::channel(None));
            tokio::spawn(keep_open(config, Arc::clone(pending), grants.clone(), client));
            (session, clients)
        };
        let trusted = configs.iter().find(|config| config.is_trusted).map(|config| config.session);
        Self {
            sessions: configs.into_iter().map(open).collect(),
            trusted,
            pending: Arc::clone(pending),
            doubted_orders: Doubts::default(),
            doubted_operations: Doubts::default(),
        }
    }

    /// The client for a session, or for an API key stored in the log. If the session's key has only just been
    /// granted, this waits until its client is started.
    pub(crate) async fn client(&self, session: SessionId) -> Result<Client, RequestError> {
        let session = self.trusted.filter(|_| session.is_key()).unwrap_or(session);
        let clients = self.sessions.get(&session).ok_or(RequestError::Unreachable)?;
        if let Some(client) = Option::clone(&clients.borrow()) {
            return Ok(client);
        }
        let mut clients = clients.clone();
        // Box the rare case, or its state would enlarge the future of every order.
        let client = Box::pin(timeout(REQUEST_TIMEOUT, clients.wait_for(Option::is_some))).await;
        client.ok().and_then(|client| client.ok()?.clone()).ok_or(RequestError::Unreachable)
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
        binary::request(&self.client(session).await?, owner, &self.pending, &self.doubted_orders, request)
            .await
    }

    /// Sends ledger operations for a session or an API key, and returns the outcome of each. `code_of` looks up currency
    /// codes. For `in_order`, see [`client::Operations::in_order`].
    pub(crate) async fn request_operations(
        &self,
        owner: SessionId,
        operations: &[OwnedOperation],
        in_order: bool,
        code_of: impl Fn(CurrencyId) -> Option<CurrencyCode>,
    ) -> Vec<Result<LedgerOutcome, RequestError>> {
        let doubts = &self.doubted_operations;
        match self.client(owner).await {
            Ok(client) => {
                binary::request_operations(&client, owner, doubts, operations, in_order, code_of).await
            }
            Err(error) => vec![Err(error); operations.len()],
        }
    }
}
