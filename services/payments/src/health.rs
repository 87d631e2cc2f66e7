//! The `/metrics` and `/healthz` endpoints. The service is healthy if it can accept a payment, which requires
//! only the database.

use crate::comparison;
use crate::database::{Connection, DatabaseError, checkouts, reconciliations, statements};
use crate::executor::App;
use crate::shop_webhooks::events;
use crate::time::Time;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use http_common::monitoring::RequestMonitor;
use prometheus_client::encoding::prometheus_text;
use prometheus_client::registry::Registry;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The health probe's timeout. It is shorter than the database's own, so the probe responds even while the
/// database hangs.
const TIME_LIMIT: Duration = Duration::from_secs(2);
/// The timeout for the metrics queries, so that a scrape gets a response even while the database hangs.
const METRICS_TIME_LIMIT: Duration = Duration::from_secs(5);

/// Responds 200 if a writable transaction commits through the same queue that requests use. If the service is
/// still catching up on provider activity that it may have missed, the body says so. The status stays 200,
/// because that is no reason to route requests to another instance.
async fn health(State(app): State<Arc<App>>) -> (StatusCode, String) {
    let probe =
        app.database.run(|connection| connection.query("SELECT MAX(version) FROM schema_version", &[]));
    let silent = |_| Err(DatabaseError::Unavailable(format!("no answer within {TIME_LIMIT:?}")));
    match tokio::time::timeout(TIME_LIMIT, probe).await.unwrap_or_else(silent) {
        Ok(_) => {
            let behind = app
                .catch_up
                .report()
                .map(|(began, missing)| format!("catching up since {began}: {missing}\n"));
            (StatusCode::OK, format!("ok\n{}", behind.unwrap_or_default()))
        }
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
    }
}

pub(crate) fn router(app: Arc<App>, monitor: &RequestMonitor) -> Router {
    let mut requests = Registry::default();
    requests.register(
        "payments_http_requests",
        "Requests by `listener`, `method`, `route` and `status`. The status is 499 if the client did not wait for the response",
        monitor.counts(),
    );
    requests.register(
        "payments_http_request_seconds",
        "The time from a request's headers to its response, by `listener`, `method` and `route`",
        monitor.durations(),
    );
    let requests = Arc::new(requests);
    let all_metrics = move |app| async move {
        let mut text = metrics(app).await;
        prometheus_text::encode(&mut text, &requests).expect("writing to a string does not fail");
        text
    };
    Router::new().route("/metrics", get(all_metrics)).route("/healthz", get(health)).with_state(app)
}

/// Renders the metrics of the service's work in Prometheus' text format.
async fn metrics(State(app): State<Arc<App>>) -> String {
    let now = app.now();
    let read = move |connection: &mut Connection| {
        let (webhooks, mismatches) = (events::backlog(connection, now)?, statements::count_open(connection)?);
        let compared = comparison::last_time(connection)?;
        let reconciled = reconciliations::last_time(connection)?;
        Ok::<_, DatabaseError>((
            checkouts::backlog(connection, now)?,
            webhooks,
            mismatches,
            compared,
            reconciled,
        ))
    };
    let backlog = tokio::time::timeout(METRICS_TIME_LIMIT, app.database.run(read)).await;
    let backlog = backlog.unwrap_or(Err(DatabaseError::Overloaded));
    let mut text = String::new();
    let mut gauge = |name: &str, help: &str, value: i64| {
        let _ = writeln!(
            text,
            "# HELP payments_{name} {help}\n# TYPE payments_{name} gauge\npayments_{name} {value}"
        );
    };
    gauge(
        "provider_sweeps",
        "Whether the provider pays its whole balance to the operator's bank automatically.",
        i64::from(app.provider_sweeps.load(Ordering::Relaxed)),
    );
    let catching_up = app.catch_up.report().map_or(0, |(began, _)| now.since(began).as_secs().max(1));
    gauge(
        "catch_up_seconds",
        "How long the provider's lists have been read since the start; 0 once all are read.",
        i64::try_from(catching_up).unwrap_or(i64::MAX),
    );
    gauge(
        "reload_failing",
        "1 while a changed certificate or secrets file cannot be reloaded: the log says why.",
        i64::from(node::health::this_process().is_reload_failing()),
    );
    gauge(
        "books_differ",
        "1 while money waits, because the database and the wallet differ or cannot be compared.",
        i64::from(app.books.obstacle().is_some()),
    );
    gauge("database_up", "Whether the database answers.", i64::from(backlog.is_ok()));
    if let Ok((backlog, (webhooks_stopped, webhooks_due), mismatches, compared, reconciled)) = backlog {
        let seconds = |since: Option<Time>| {
            i64::try_from(since.map_or(0, |since| now.since(since).as_secs())).unwrap_or(i64::MAX)
        };
        gauge(
            "webhooks_stopped",
            "Webhooks that a shop has not accepted, and that are not sent again.",
            webhooks_stopped,
        );
        gauge(
            "oldest_due_webhook_seconds",
            "How long the oldest webhook to a shop is due.",
            seconds(webhooks_due),
        );
        gauge("mismatches", "Mismatches that need manual review.", mismatches);
        if compared.is_some() {
            gauge(
                "comparison_age_seconds",
                "The time since payments and wallet were compared.",
                seconds(compared),
            );
        }
        let help = "Whether the provider's movements were ever reconciled.";
        gauge("reconciled", help, i64::from(reconciled.is_some()));
        if reconciled.is_some() {
            let help = "The time since the provider's movements were reconciled.";
            gauge("reconciliation_age_seconds", help, seconds(reconciled));
        }
        let late = backlog.oldest.map_or(0, |oldest| now.since(oldest).as_secs());
        gauge("stopped", "Payments that wait for an operator.", backlog.stopped);
        gauge("due", "Payments whose next step is due.", backlog.due);
        gauge("disputes_evidence_due", "Disputes that wait for evidence.", backlog.evidence_due);
        gauge(
            "oldest_due_seconds",
            "How long the oldest of them has waited.",
            i64::try_from(late).unwrap_or(i64::MAX),
        );
    }
    let mut counter = |name: &str, help: &str, value: u64| {
        let _ = writeln!(
            text,
            "# HELP payments_{name} {help}\n# TYPE payments_{name} counter\npayments_{name} {value}"
        );
    };
    counter(
        "events_of_other_mode_total",
        "Webhooks that were ignored because their livemode is not that of the key.",
        app.events_of_other_mode.load(Ordering::Relaxed),
    );
    text
}
