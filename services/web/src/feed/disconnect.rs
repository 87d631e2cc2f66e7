//! Cancel on disconnect for a WebSocket. When the connection ends, this node cancels the key's orders. While the client answers, the node
//! keeps moving a deadline in the engine, which cancels them if the node itself dies.

use crate::api::fields::Fields;
use crate::api::trading::{self, Answer, Answered};
use crate::api::{Code, Problem, RequestQueue, Subject, Trader};
use crate::app::App;
use crate::deadlines::{Connection, Deadlines};
use axum::http::StatusCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;
use wire::Nanos;

/// The field of the request.
pub(super) const REQUEST: &str = "cancelOnDisconnect";
/// The timeout in milliseconds if the request has none, the shortest one, and the longest. Any silent connection is closed then.
const DEFAULT_TIMEOUT_MS: u64 = 10_000;
const MIN_TIMEOUT_MS: u64 = 1_000;
const MAX_TIMEOUT_MS: u64 = 40_000;
/// Pings in one timeout. A deadline counts from the last pong, so a renewal can be late by half of the timeout.
const PINGS: u32 = 4;

static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// What a connection has asked for.
pub(super) struct CancelOnDisconnect {
    owner: Connection,
    /// Whose orders are cancelled, and after which silence.
    armed: Option<(Trader, Duration)>,
    renewal: Option<JoinHandle<()>>,
}

impl CancelOnDisconnect {
    pub(super) fn new() -> Self {
        Self { owner: Connection(CONNECTIONS.fetch_add(1, Ordering::Relaxed)), armed: None, renewal: None }
    }

    /// The interval of pings, and the silence after which the client counts as gone; `None` while it is off.
    pub(super) fn timing(&self) -> Option<(Duration, Duration)> {
        self.armed.map(|(_, timeout)| (timeout / PINGS, timeout))
    }

    /// Turns it on or off. Later requests of the connection wait until the engine has the deadline.
    pub(super) fn submit(
        &mut self,
        app: &Arc<App>,
        queue: &RequestQueue,
        trader: Trader,
        mut fields: Fields,
    ) -> Result<impl Future<Output = Answered> + use<>, Problem> {
        let mut request = Fields::required(REQUEST, fields.object(REQUEST)?)?;
        let timeout_ms = request.number("timeout", 0..=MAX_TIMEOUT_MS)?.unwrap_or(DEFAULT_TIMEOUT_MS);
        request.finish().and(fields.finish())?;
        if (1..MIN_TIMEOUT_MS).contains(&timeout_ms) {
            let detail =
                format!("timeout must be at least {MIN_TIMEOUT_MS} milliseconds, or 0 to turn it off");
            return Err(Problem::field("timeout", detail));
        }
        if self.armed.is_some_and(|(armed, _)| armed.session != trader.session) {
            let detail =
                "this connection has cancelOnDisconnect for another key: use one connection for each key";
            return Err(Problem::rule("token", Code::InvalidField, detail));
        }
        trading::require_rules_6(app, REQUEST)?;
        self.armed = (timeout_ms > 0).then(|| (trader, Duration::from_millis(timeout_ms)));
        let (app, owner) = (Arc::clone(app), self.owner);
        Ok(queue.push(Subject::All).run(async move {
            let deadline =
                (timeout_ms > 0).then(|| app.clock.now().saturating_add(Nanos::from_millis(timeout_ms)));
            Deadlines::set(&app, trader, owner, deadline).await?;
            Ok((StatusCode::OK, Answer::CancelTime(deadline)))
        }))
    }

    /// Moves the deadline. The client has been silent for this time.
    pub(super) fn renew(&mut self, app: &Arc<App>, silence: Duration) {
        let Some((trader, timeout)) = self.armed else { return };
        if self.renewal.as_ref().is_some_and(|renewal| !renewal.is_finished()) {
            return;
        }
        let left = u64::try_from(timeout.saturating_sub(silence).as_nanos()).unwrap_or(u64::MAX);
        let (deadline, app, owner) =
            (app.clock.now().saturating_add(Nanos(left)), Arc::clone(app), self.owner);
        self.renewal = Some(tokio::spawn(async move {
            // Then the earlier deadline holds, and the next ping tries again.
            let _ = Deadlines::set(&app, trader, owner, Some(deadline)).await;
        }));
    }

    /// Cancels the orders after the connection's last requests. If that fails, the deadline stays, and the engine cancels them.
    pub(super) fn handle_end(&self, app: &Arc<App>, queue: &RequestQueue) {
        let Some((trader, _)) = self.armed else { return };
        let (app, owner) = (Arc::clone(app), self.owner);
        tokio::spawn(queue.push(Subject::All).run(async move {
            trading::cancel_all(&app, trader, None, None).await?;
            Deadlines::set(&app, trader, owner, None).await
        }));
    }
}
