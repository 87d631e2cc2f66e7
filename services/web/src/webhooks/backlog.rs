//! The metrics that show how far each webhook receiver is behind. Their only label is the receiver's name,
//! which the operator has chosen.

use node::metrics::{Counter, Gauge, Metrics};
use prometheus_client::metrics::family::Family;
use std::io;
use views::history::LogView;
use views::wallet::Positioned;
use wire::{Nanos, Outbound};

type ByWebhook<M> = Family<[(&'static str, String); 1], M>;

/// The metrics of all receivers.
#[derive(Default)]
pub(super) struct WebhookMetrics {
    records: ByWebhook<Gauge>,
    age: ByWebhook<Gauge>,
    failures: ByWebhook<Counter>,
}

/// The metrics of one receiver.
pub(super) struct ReceiverMetrics {
    pub(super) records: Gauge,
    pub(super) age_seconds: Gauge,
    pub(super) failures: Counter,
}

impl WebhookMetrics {
    pub(super) fn register(metrics: &Metrics) -> Self {
        let all = Self::default();
        metrics.add(
            "lockstep_webhook_backlog",
            "Postings and account changes that wait for each `webhook`. Requests between them that moved no money also count",
            all.records.clone(),
        );
        metrics.add(
            "lockstep_webhook_backlog_age_seconds",
            "The age of the oldest record that waits for each `webhook`, or how long the node has been unable to read it",
            all.age.clone(),
        );
        metrics.add(
            "lockstep_webhook_failures",
            "Attempts that each `webhook` has not acknowledged",
            all.failures.clone(),
        );
        all
    }

    pub(super) fn of(&self, receiver: &str) -> ReceiverMetrics {
        let label = [("webhook", receiver.to_owned())];
        ReceiverMetrics {
            records: self.records.get_or_create_owned(&label),
            age_seconds: self.age.get_or_create_owned(&label),
            failures: self.failures.get_or_create_owned(&label),
        }
    }
}

/// The records that a receiver has not acknowledged.
#[derive(Clone, Copy, Default)]
pub(super) struct Backlog {
    pub(super) records: u64,
    pub(super) oldest: Option<Nanos>,
}

impl Backlog {
    /// Extends this backlog by the records of `log` that the webhook receiver has not yet acknowledged, which are those
    /// after the event `acknowledged`. Records that retention has deleted can no longer be sent, and are not counted.
    ///
    /// # Errors
    /// The node lacks the oldest unacknowledged record, or the file cannot be read.
    pub(super) fn with<R: Positioned>(self, log: &LogView<R>, acknowledged: Outbound) -> io::Result<Self> {
        // Most receivers are up to date, which the last record shows without a search.
        if log.get(log.end().saturating_sub(1))?.is_some_and(|last| last.position() <= acknowledged) {
            return Ok(self);
        }
        let first = log.skip_removed(log.first_after(acknowledged, &R::position)?);
        let oldest = log.range(first, 1)?.first().map(R::at);
        Ok(Self {
            records: self.records + (log.end() - first),
            oldest: self.oldest.into_iter().chain(oldest).min(),
        })
    }
}
