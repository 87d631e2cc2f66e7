//! Dead man's switches, which cancel an API key's orders when a deadline passes.
//!
//! The timers run in the engine, so they fire even if the web node dies. Each key has one switch of its own,
//! plus one per web node. The per-node switch is set to the earliest deadline among the key's
//! cancel-on-disconnect connections to that node.

use crate::api::trading;
use crate::api::{Code, Problem, Trader};
use crate::app::App;
use crate::router::CancelScope;
use axum::http::StatusCode;
use exchange_messages::ClOrdId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{sleep, timeout};
use wire::{Nanos, SessionId};

/// The longest timeout in milliseconds: a day.
pub(crate) const MAX_TIMEOUT_MS: u64 = 86_400_000;
/// How long a request to set a deadline waits for the same API key's earlier deadline requests to finish.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of ClOrdIDs that a session's deadline requests rotate through. Used ClOrdIDs are stored until
/// the end of the trading day, so a new one for every request would use more and more memory.
const CL_ORD_IDS: usize = 16;

/// Identifies a WebSocket connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Connection(pub(crate) u64);

/// The deadlines of each API key that has ever set one. A key's entry stays locked while its request is in
/// flight, so the engine receives the key's requests in order.
#[derive(Debug, Default)]
pub(crate) struct Deadlines(Mutex<BTreeMap<SessionId, Arc<Mutex<SessionDeadlines>>>>);

#[derive(Debug, Default)]
struct SessionDeadlines {
    deadlines: BTreeMap<Connection, Nanos>,
    /// The deadline last sent to the engine, and the latest time at which the engine's timer for it expires.
    armed: Option<(Nanos, Nanos)>,
    cl_ord_ids: Vec<ClOrdId>,
}

impl SessionDeadlines {
    async fn send(&mut self, app: &App, trader: Trader, scope: CancelScope) -> Result<(), Problem> {
        if self.cl_ord_ids.is_empty() {
            self.cl_ord_ids.resize_with(CL_ORD_IDS, || app.cl_ord_ids.next());
        }
        self.cl_ord_ids.rotate_left(1);
        trading::cancel_after(app, trader, self.cl_ord_ids[0], scope).await
    }
}

impl Deadlines {
    async fn lock(app: &App, trader: Trader) -> Result<OwnedMutexGuard<SessionDeadlines>, Problem> {
        let session = Arc::clone(app.deadlines.0.lock().await.entry(trader.session).or_default());
        timeout(LOCK_TIMEOUT, session.lock_owned()).await.map_err(|_| {
            let detail =
                "not sent, because the exchange has not answered an earlier deadline of this key: resend it";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND)
        })
    }

    /// Sets the API key's own dead man's switch to fire in `ms` milliseconds; 0 disarms it.
    pub(crate) async fn set_for_key(app: &App, trader: Trader, ms: u64) -> Result<(), Problem> {
        Self::lock(app, trader)
            .await?
            .send(app, trader, CancelScope::SessionAfter { ms, is_of_node: false })
            .await
    }

    /// Sets a connection's deadline, or removes it.
    pub(crate) async fn set(
        app: &App,
        trader: Trader,
        owner: Connection,
        deadline: Option<Nanos>,
    ) -> Result<(), Problem> {
        let mut session = Self::lock(app, trader).await?;
        let now = app.clock.now();
        // The deadline last sent to the engine has passed by this node's clock, but the engine's timer may
        // not have fired yet. Wait until it must have: replacing the timer now would leave the orders
        // uncancelled.
        if let Some((_, latest)) = session.armed.filter(|(armed, latest)| (*armed..*latest).contains(&now)) {
            sleep(Duration::from_nanos(latest.since(now).0)).await;
        }
        let now = app.clock.now();
        let mut deadlines = session.deadlines.clone();
        deadlines.retain(|other, deadline| *other != owner && *deadline > now);
        deadlines.extend(deadline.map(|deadline| (owner, deadline)));
        let earliest = deadlines.values().min().copied();
        // Send at least 1 ms while there is a deadline, because 0 disarms the switch.
        let delay_ms = earliest.map_or(0, |earliest| earliest.since(now).0.div_ceil(Nanos::MILLI.0).max(1));
        let sent =
            session.send(app, trader, CancelScope::SessionAfter { ms: delay_ms, is_of_node: true }).await;
        if sent.as_ref().err().is_none_or(|problem| problem.code == Code::OutcomeUnknown) {
            let latest = app.clock.now().saturating_add(Nanos::from_millis(delay_ms));
            (session.deadlines, session.armed) = (deadlines, earliest.map(|earliest| (earliest, latest)));
        }
        sent
    }
}
