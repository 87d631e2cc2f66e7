//! The reporter as a node: follows the events, keeps the store up to date, writes the end of each day.

use crate::checkpoint::VERSION;
use crate::days::{TradingDay, TradingDays};
use crate::directory::{Directory, remove_days_before};
use crate::end_of_day;
use crate::parts::{File, OtherHistory, StoreProgress, Task};
use crate::repair::Scrubber;
use crate::reporter::{ReportError, Reporter, Settings};
use crate::retry::Retry;
use crate::store::{PROBLEM, Store, StoreError};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::calendar::Date;
use exchange_state::{PointInTimeReplay, limits_of};
use follower::{
    Checkpoints, EventPosition, Follower, FollowerNode, NotInHistory, Progress, Received, StatusThread, View,
};
use node::configuration::{Archive, Destination};
use node::disk::archived_reports;
use node::metrics::{Counter, Metrics};
use node::{Clock, Configuration, Shutdown, Started, health};
use std::time::Duration;
use wire::{Event, Nanos, Position};

/// A day's end-of-day reports are skipped if the loggers cannot supply the engine's state for this long, so
/// that the other reports can continue.
const END_OF_DAY_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The reporter alternates between writing files for this long and reading events for this long. With
/// thousands of instruments, writing all changed files takes far longer, and a single poll for events between
/// writes would not keep up with the stream.
const WRITE_TIME: Nanos = Nanos::from_millis(250);

/// The reporter with its store.
#[derive(Debug)]
pub struct ReporterNode {
    reporter: Reporter,
    store: Store,
    point_in_time: PointInTimeReplay,
    cluster: u64,
    /// The interval between two writes of new records.
    write_interval: Nanos,
    written_at: Nanos,
    /// The end of the current time slice for reading events. Writes wait until then, unless the stream is
    /// idle or the write backlog is too large.
    receives_until: Nanos,
    clock: Clock,
    shutdown: Shutdown,
    metrics: StoreMetrics,
    /// Temporarily `None` while a checkpoint is being loaded.
    checkpoints: Option<Checkpoints>,
}

/// Metrics of the store.
#[derive(Clone, Debug, Default)]
struct StoreMetrics {
    files: Counter,
    failures: Counter,
}

impl StoreMetrics {
    fn register(registry: &Metrics) -> Self {
        let metrics = Self::default();
        let help = "Files that were written to the report store";
        registry.add("lockstep_reporter_files_written", help, metrics.files.clone());
        let help = "How often the report store rejected something or did not answer in time";
        registry.add("lockstep_reporter_store_failures", help, metrics.failures.clone());
        metrics
    }
}

/// Runs the reporter until the process is told to stop.
///
/// # Errors
/// The store cannot be read or was written from another history, the events contradict each other, or
/// following them fails.
pub fn run(started: &Started) -> anyhow::Result<()> {
    let progress = Progress::default();
    // Start reporting status before opening the store, which can take a long time.
    let status = StatusThread::start(started, &progress)?;
    remove_old_reports(started).context("cannot start the thread that removes old reports")?;
    let mut node = match ReporterNode::open(started) {
        Ok(node) => node,
        Err(error) if started.shutdown.requested() => {
            tracing::warn!("stopped before it was known how far the reports are written: {error:#}");
            return status.stop();
        }
        Err(error) => return Err(error),
    };
    // Replaying would reveal the reports of another history only once the log has grown as long as they are.
    let StoreProgress { from, upto: written, .. } = node.reporter.parts.written;
    if let Err(NotInHistory::Other(found)) = follower::check_history(started, written) {
        return Err(OtherHistory { from, written, found }.into());
    }
    // Restore a checkpoint if there is one. Without it, even events that are already in the reports must be
    // replayed, to rebuild the open orders and the trades that can still be busted.
    let position = node.begin();
    if let Destination::Directory(path) = started.description.reports_of(&started.node) {
        let mut scrubber =
            Scrubber { started: started.clone(), directory: Directory::open(&path)?, has_warned: false };
        follower::start_scrubber(started, move |pace| scrubber.pass(pace))
            .context("cannot start the thread that checks the reports")?;
    }
    let mut follower = Follower::of_node(started, position);
    follower::follow(started, &mut follower, &mut node, &progress, status)?;
    node.reporter.request_write();
    node.run_tasks(Nanos(u64::MAX))?;
    node.close();
    Ok(())
}

/// Starts the retention thread that archives or deletes old reports, if retention is configured and the store
/// is a directory.
fn remove_old_reports(started: &Started) -> std::io::Result<()> {
    let Started { description: configuration, node, .. } = started;
    let Archive { directory: root, reports, .. } = configuration.archive.clone();
    let (Some(kept), Destination::Directory(reports)) = (reports, configuration.reports_of(node)) else {
        return Ok(());
    };
    let archive = root.as_deref().map(|root| archived_reports(root, node));
    node::retention::start(started, kept, move |before| {
        if let Some(root) = root.as_ref().filter(|root| !root.is_dir()) {
            let text = format!("there is no directory {}: is its disk mounted?", root.display());
            return Err(std::io::Error::new(std::io::ErrorKind::NotFound, text));
        }
        remove_days_before(&reports, Date::of(before), archive.as_deref())
    })
}

impl ReporterNode {
    /// Opens the store and finds where to resume writing, retrying while the store is unreachable.
    ///
    /// # Errors
    /// The store is unreadable or holds another cluster's reports, or shutdown is requested before it
    /// responds.
    pub fn open(started: &Started) -> anyhow::Result<Self> {
        let Started { description: configuration, node, clock, shutdown, .. } = started;
        let cluster = configuration.cluster_id();
        let store = Store::open(&configuration.reports_of(node))?.until(shutdown.clone());
        let metrics = StoreMetrics::register(&started.metrics);
        let progress = read_progress(&store, cluster, *clock, shutdown, &metrics)?;
        tracing::info!(store = %store, upto = %progress.upto, "the reports continue there");
        Ok(Self {
            reporter: Reporter::new(&settings(configuration), progress)
                .with_days(trading_days(configuration)),
            store,
            point_in_time: point_in_time(started, "snapshots")?,
            cluster,
            write_interval: configuration.reports.every,
            written_at: clock.now(),
            receives_until: Nanos(0),
            clock: *clock,
            shutdown: shutdown.clone(),
            metrics,
            checkpoints: Some(Checkpoints::of(started, VERSION)),
        })
    }

    /// Restores the reporter's state from a checkpoint, if there is one that is consistent with the stored
    /// report files. Returns the position of the last event that the state includes.
    pub fn begin(&mut self) -> EventPosition {
        let Some(mut checkpoints) = self.checkpoints.take() else { return self.reporter.position() };
        let position = checkpoints.restore(&mut |from| {
            let mut restored = self.reporter.clone();
            restored.restore(from)?;
            self.reporter = restored;
            Ok(())
        });
        self.checkpoints = Some(checkpoints);
        position
    }

    fn save(&self) -> Vec<u8> {
        let mut to = Vec::new();
        self.reporter.save(&mut to);
        to
    }

    /// Writes a final checkpoint at shutdown, unless report writes are still pending.
    pub fn close(mut self) {
        let checkpoints = self.checkpoints.take().filter(|_| self.reporter.is_idle());
        if let Some(checkpoints) = checkpoints {
            checkpoints.write_last(self.reporter.position(), || self.save(), || Ok(()));
        }
    }

    /// Performs queued writes for about `time`, or longer while the backlog is too large. A failed write is
    /// retried in place, because tasks must complete in order.
    fn run_tasks(&mut self, time: Nanos) -> anyhow::Result<()> {
        let (began, mut retry) = (self.clock.now(), Retry::new(self.clock));
        while let Some(task) = self.reporter.next_task() {
            let done = match task {
                Task::Files(files) => self.store.write(files).map_err(anyhow::Error::from).map(|()| {
                    self.metrics.files.inc_by(files.len() as u64);
                }),
                Task::EndOfDay { day, upto } => {
                    let (day, upto) = (*day, *upto);
                    self.end_of_day_files(day, upto).and_then(|files| Ok(self.store.write(&files)?))
                }
            };
            let error = match done {
                Ok(()) => {
                    if let Some(took) = retry.succeed() {
                        health::current().set_problem(PROBLEM, None);
                        tracing::info!(store = %self.store, ?took, "the reports continue");
                    }
                    self.reporter.complete_task();
                    if self.clock.now().since(began) >= time && !self.reporter.is_behind() {
                        return Ok(());
                    }
                    continue;
                }
                Err(error) => error,
            };
            self.metrics.failures.inc();
            if self.shutdown.requested() {
                tracing::warn!(
                    store = %self.store,
                    "stopped before everything was written; the next start writes the rest: {error:#}"
                );
                return Ok(());
            }
            let should_log = retry.fail();
            if let Some(Task::EndOfDay { day, .. }) = self.reporter.next_task()
                && retry.elapsed() > END_OF_DAY_TIMEOUT
                && !error.is::<StoreError>()
            {
                tracing::error!(day = %day.date, "the day's balances and books are left out: {error:#}");
                self.reporter.complete_task();
                retry = Retry::new(self.clock);
                continue;
            }
            if should_log {
                tracing::warn!(store = %self.store, "the reports cannot continue at the moment; retrying: {error:#}");
                report_problem(&self.store, &error);
            }
            retry.pause(&self.shutdown);
        }
        Ok(())
    }

    /// The files for the end of a day.
    fn end_of_day_files(&mut self, day: TradingDay, upto: Position) -> anyhow::Result<Vec<File>> {
        let began = self.clock.now();
        let replica = self.point_in_time.state_at(day.last(), upto)?;
        let files = end_of_day::files(replica, self.reporter.record_builder(), day, self.cluster);
        let took = Duration::from_nanos(self.clock.now().since(began).0);
        tracing::info!(day = %day.date, at = %replica.position(), ?took, "the day is over: balances and books are written from the engine's state");
        Ok(files)
    }
}

/// Reports the failure in `/readyz` and on the console.
fn report_problem(store: &Store, error: &dyn std::fmt::Display) {
    health::current().set_problem(PROBLEM, Some(format!("the reports in {store} cannot continue: {error}")));
}

pub(crate) fn settings(configuration: &Configuration) -> Settings {
    let (limits, cluster) = (limits_of(configuration), configuration.cluster_id());
    Settings {
        cluster,
        open_orders: limits.resting_orders,
        trades: limits.trades,
        rows: configuration.reports.rows,
    }
}

/// Creates a replayer for past engine states. It stores its snapshots in `folder`, inside the node's data
/// directory.
pub(crate) fn point_in_time(started: &Started, folder: &str) -> anyhow::Result<PointInTimeReplay> {
    let Started { description: configuration, node, .. } = started;
    let snapshots = archive::SnapshotStore::open(&configuration.data_of(node).join(folder))
        .context("cannot keep snapshots while they are read")?;
    Ok(PointInTimeReplay::new(
        configuration.loggers(),
        configuration.cluster_id(),
        limits_of(configuration),
        snapshots,
    ))
}

/// The trading days of the exchange's calendar, or UTC days if it has none.
pub(crate) fn trading_days(configuration: &Configuration) -> TradingDays {
    let Some(calendar) = configuration.venue().calendar.clone() else { return TradingDays::default() };
    TradingDays::new(move |at| {
        let day = calendar.trading_day(at);
        TradingDay { date: day.date, begin: day.begin, end: day.end }
    })
}

/// Reads the store's progress, retrying after transient errors.
fn read_progress(
    store: &Store,
    cluster: u64,
    clock: Clock,
    shutdown: &Shutdown,
    metrics: &StoreMetrics,
) -> anyhow::Result<StoreProgress> {
    let mut retry = Retry::new(clock);
    loop {
        let error = match store.progress(cluster) {
            Ok(progress) => {
                health::current().set_problem(PROBLEM, None);
                return Ok(progress);
            }
            Err(error) => error,
        };
        metrics.failures.inc();
        if !error.may_pass() || shutdown.requested() {
            return Err(
                anyhow::Error::from(error).context(format!("the reports in {store} cannot be continued"))
            );
        }
        if retry.fail() {
            tracing::warn!(%store, "the report store cannot be read at the moment; retrying: {error}");
            report_problem(store, &error);
        }
        retry.pause(shutdown);
    }
}

impl View for ReporterNode {
    type Error = ReportError;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), ReportError> {
        self.reporter.handle(event)
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

impl FollowerNode for ReporterNode {
    fn rest(&mut self, now: Nanos, received: Received) -> anyhow::Result<()> {
        if now.since(self.written_at) >= self.write_interval {
            self.written_at = now;
            self.reporter.request_write();
        }
        if received == Received::Quiet {
            self.reporter.check_clock(now);
        }
        if now >= self.receives_until || received == Received::Quiet || self.reporter.is_behind() {
            self.run_tasks(WRITE_TIME)?;
            self.receives_until = self.clock.now().saturating_add(WRITE_TIME);
        }
        if received == Received::Quiet {
            // Free the replayed engine state while idle. The next end-of-day report starts from a snapshot
            // again.
            drop(self.point_in_time.take());
        }
        let is_due = self.checkpoints.as_ref().is_some_and(|checkpoints| checkpoints.is_due(now, received));
        if is_due && self.reporter.is_idle() {
            let state = self.save();
            if let Some(checkpoints) = &mut self.checkpoints {
                checkpoints.write(now, self.reporter.position(), state, || Ok(()));
            }
        }
        Ok(())
    }
}
