//! Cancel on disconnect for WebSockets.
//!
//! When the connection ends, this node cancels the API key's orders. To cover a crash of the node itself, it
//! also arms a dead man's switch in the engine, and keeps extending the deadline while the client responds to
//! pings.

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

/// The message field that requests cancel on disconnect.
pub(super) const REQUEST: &str = "cancelOnDisconnect";
/// The default cancel-on-disconnect timeout, followed by the allowed range. The maximum equals the idle time
/// after which every WebSocket is closed anyway.
const DEFAULT_TIMEOUT_MS: u64 = 10_000;
const MIN_TIMEOUT_MS: u64 = 1_000;
const MAX_TIMEOUT_MS: u64 = 40_000;
/// The number of pings per cancel-on-disconnect timeout. Each ping also renews the engine's deadline, to one
/// timeout after the client's last message. With four pings, a renewal can be half a timeout late before the
/// engine cancels a live client's orders.
const PINGS: u32 = 4;

static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// A connection's cancel-on-disconnect setting.
pub(super) struct CancelOnDisconnect {
    owner: Connection,
    /// The trader whose orders will be cancelled, and the timeout. `None` while disabled.
    armed: Option<(Trader, Duration)>,
    renewal: Option<JoinHandle<()>>,
}

impl CancelOnDisconnect {
    pub(super) fn new() -> Self {
        Self { owner: Connection(CONNECTIONS.fetch_add(1, Ordering::Relaxed)), armed: None, renewal: None }
    }

    /// The ping interval, and the silence after which the client counts as disconnected. `None` while cancel
    /// on disconnect is disabled.
    pub(super) fn timing(&self) -> Option<(Duration, Duration)> {
        self.armed.map(|(_, timeout)| (timeout / PINGS, timeout))
    }

    /// Enables or disables cancel on disconnect. The connection's later requests wait until the engine has
    /// the deadline.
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
        self.armed = (timeout_ms > 0).then(|| (trader, Duration::from_millis(timeout_ms)));
        let (app, owner) = (Arc::clone(app), self.owner);
        Ok(queue.push(Subject::All).run(move || async move {
            let deadline =
                (timeout_ms > 0).then(|| app.clock.now().saturating_add(Nanos::from_millis(timeout_ms)));
            Deadlines::set(&app, trader, owner, deadline).await?;
            Ok((StatusCode::OK, Answer::CancelTime(deadline)))
        }))
    }

    /// Extends the engine's deadline. `silence` is the time since the client's last message.
    pub(super) fn renew(&mut self, app: &Arc<App>, silence: Duration) {
        let Some((trader, timeout)) = self.armed else { return };
        if self.renewal.as_ref().is_some_and(|renewal| !renewal.is_finished()) {
            return;
        }
        let left = u64::try_from(timeout.saturating_sub(silence).as_nanos()).unwrap_or(u64::MAX);
        let (deadline, app, owner) =
            (app.clock.now().saturating_add(Nanos(left)), Arc::clone(app), self.owner);
        self.renewal = Some(tokio::spawn(async move {
            // On failure the previous deadline stays in force, and the next ping retries.
            let _ = Deadlines::set(&app, trader, owner, Some(deadline)).await;
        }));
    }

    /// Cancels the key's orders once the closed connection's remaining requests have finished. If that fails,
    /// the deadline stays armed and the engine cancels them.
    pub(super) fn handle_end(&self, app: &Arc<App>, queue: &RequestQueue) {
        let Some((trader, _)) = self.armed else { return };
        let (app, owner) = (Arc::clone(app), self.owner);
        tokio::spawn(queue.push(Subject::All).run(move || async move {
            trading::cancel_all(&app, trader, None, None).await?;
            Deadlines::set(&app, trader, owner, None).await
        }));
    }
}
