//! The reporter's core, which consumes events and produces files to write. It does no I/O and reads no clock.

use crate::days::TradingDays;
use crate::parts::{OtherHistory, PartWriter, StoreProgress, Task};
use crate::record_builder::{RecordBuilder, RecordError};
use exchange_messages::ExchangeEvent;
use follower::{EventPosition, View};
use wire::{Event, Nanos};

/// Why an event cannot be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    /// The event contradicts earlier ones.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The stored reports have diverged from the cluster's history.
    #[error(transparent)]
    OtherHistory(#[from] OtherHistory),
}

/// The settings of a reporter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The cluster's id: [`wire::cluster_id`] of its name.
    pub cluster: u64,
    /// The limit of open orders in the exchange.
    pub open_orders: u32,
    /// How many recent trades can still be corrected or busted.
    pub trades: u32,
    /// The number of rows after which a new part (set of files) begins. A new day also begins one.
    pub rows: usize,
}

/// Turns events into records, and records into files. The caller drives it as follows:
///
/// 1. Pass every event to [`View::handle`], starting from event 1 or from the checkpoint. Events already in
///    the store are not written again, but later records depend on them.
/// 2. Call [`Reporter::request_write`] regularly, so that new records become readable before their part is
///    complete. Call [`Reporter::check_clock`] when no events are waiting.
/// 3. Perform each task from [`Reporter::next_task`] in turn, and confirm it with
///    [`Reporter::complete_task`].
#[derive(Clone, Debug)]
pub struct Reporter {
    pub(crate) record_builder: RecordBuilder,
    pub(crate) parts: PartWriter,
}

impl Reporter {
    /// Creates a reporter that resumes writing from the store's `progress`.
    #[must_use]
    pub fn new(settings: &Settings, progress: StoreProgress) -> Self {
        let Settings { cluster, open_orders, trades, rows } = *settings;
        Self {
            record_builder: RecordBuilder::new(open_orders, trades),
            parts: PartWriter::new(cluster, rows, progress),
        }
    }

    /// Uses the trading days of a calendar instead of UTC days.
    #[must_use]
    pub fn with_days(self, days: TradingDays) -> Self {
        Self { parts: self.parts.with_days(days), ..self }
    }

    /// Requests that all records since the last call are written.
    pub fn request_write(&mut self) {
        self.parts.request_write();
    }

    /// Ends the trading day once the wall clock has passed it. Call this only when caught up with the event
    /// stream.
    pub fn check_clock(&mut self, now: Nanos) {
        self.parts.check_clock(now);
    }

    /// The next task.
    #[must_use]
    pub fn next_task(&self) -> Option<&Task> {
        self.parts.next_task()
    }

    /// Confirms that the task is done.
    pub fn complete_task(&mut self) {
        self.parts.complete_task();
    }

    /// Whether the write backlog is so large that the caller should stop applying events.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.parts.is_behind()
    }

    /// Whether no writes are pending, so that a checkpoint can be taken.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.parts.is_idle()
    }

    /// The last event that was applied.
    #[must_use]
    pub fn position(&self) -> EventPosition {
        self.parts.place()
    }

    /// The record builder, which knows all participants.
    #[must_use]
    pub fn record_builder(&self) -> &RecordBuilder {
        &self.record_builder
    }
}

/// Passes the records of an event to each writer.
pub(crate) fn apply(
    event: &Event<'_>,
    records: &mut RecordBuilder,
    writers: &mut [&mut PartWriter],
) -> Result<(), ReportError> {
    writers.iter_mut().try_for_each(|writer| writer.begin(event))?;
    event.try_for_each_part(|event| {
        writers.iter_mut().for_each(|writer| writer.long_ids.apply(event, records));
        records.apply(event, &mut |record| writers.iter_mut().for_each(|writer| writer.add(record)))
    })?;
    writers.iter_mut().for_each(|writer| writer.end());
    Ok(())
}

impl View for Reporter {
    type Error = ReportError;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), ReportError> {
        apply(event, &mut self.record_builder, &mut [&mut self.parts])
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}
