//! Runs a logger in a real process. One thread appends to the journals and serves retransmit requests, while
//! background threads do the blocking disk work.

mod archive_mover;
mod copies;
mod disk_threads;
mod durability;
mod event_rebuild;
mod history_server;
mod loss_watch;
mod open;
mod page_cache;
mod published_state;
mod scrubber;

use self::archive_mover::ArchiveMover;
use self::copies::RepairSources;
use self::disk_threads::{DiskTasks, Freshness, MaintainedJournal, SyncMetrics, SyncSchedule};
use self::loss_watch::{LossWatch, WatchedState};
use self::open::{LoggerOnDisk, Syncers};
use self::published_state::StatePublisher;
use self::scrubber::{ScrubbedJournal, Scrubber};
use archive::{DamageReports, JournalEpoch};
use journal::Stream;
use node::configuration::Durability;
use node::process::spawn_essential;
use node::{Duty, Service, Shutdown, Started, StreamPosition, Waker, health};
use std::iter::once;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::{JoinHandle, Thread};
use wire::{Nanos, Position};

/// The longest that a logger waits for outstanding frames during shutdown.
const DRAIN_TIMEOUT: Nanos = Nanos::SECOND;

/// Opens a logger. Its log is verified first.
///
/// # Errors
/// One of its files, sockets or threads cannot be opened.
pub fn open(started: &Started, replayer: engine_state::Replayer) -> anyhow::Result<Box<dyn Service>> {
    let Started { description: configuration, node: entry, clock, shutdown, .. } = started;
    let mut threads = DiskThreads::default();
    // Start the history server before opening the journals, so that loggers that start together can fetch
    // from each other.
    let (event_epoch, damage) = (JournalEpoch::default(), DamageReports::default());
    let (landmarks, published_state) = (Arc::new(OnceLock::new()), StatePublisher::default());
    let last_request = Arc::new(OnceLock::new());
    let (service, limits) = history_server::open(
        configuration,
        entry,
        event_epoch.clone(),
        published_state.reader(*clock),
        Arc::clone(&last_request),
        Arc::clone(&landmarks),
        damage.clone(),
    )?;
    threads.start("service", shutdown, move |done| history_server::serve(service, done))?;
    let copies = RepairSources::of(started);
    let (mut node, Syncers { frames, events }) = open::open(started, &copies, replayer)?;
    last_request.get_or_init(|| node.last_request());
    if let Some(journal) = node.event_journal() {
        landmarks.get_or_init(|| journal.landmarks());
    }
    let loss_watch = LossWatch::new(started);
    loss_watch.stored().into_iter().for_each(|committed| node.set_committed(committed));
    let watch = loss_watch.clone();
    threads.start("loss-watch", shutdown, move |done| {
        watch.run(done);
        Ok(())
    })?;
    let events_journal =
        node.event_journal().map(|journal| ("events", journal, Stream::Events, limits.events));
    let journals: Vec<_> =
        once(("log", node.log(), Stream::Frames, limits.log)).chain(events_journal).collect();
    let scrubbed = journals.iter().map(|(_, journal, stream, _)| ScrubbedJournal {
        dir: journal.dir().to_owned(),
        options: open::options(started, *stream),
        syncer: journal.syncer(),
    });
    let scrubber = Scrubber::new(started, scrubbed.collect(), copies, damage.clone());
    threads.start("scrub", shutdown, move |done| {
        scrubber.run(done);
        Ok(())
    })?;
    let maintained = journals.into_iter().map(|(name, journal, stream, limit)| MaintainedJournal {
        journal: name,
        stream,
        syncer: journal.syncer(),
        archive_limit: Some(limit),
        freshness: Freshness::default(),
    });
    let maintained = maintained.collect();
    if let Some(root) = configuration.archive.directory.clone() {
        let mover = ArchiveMover { root, data: configuration.data_of(entry), node: entry.name.clone() };
        threads.start("archive", shutdown, move |done| {
            mover.run(done);
            Ok(())
        })?;
    }
    let metrics = SyncMetrics::register(&started.metrics);
    let (frames, events) = (
        metrics.measure("log", frames, *clock),
        events.map(|events| metrics.measure("events", events, *clock)),
    );
    let (synced, committer) = match configuration.log.durability {
        Durability::Written => (once(frames).chain(events).collect(), None),
        Durability::Synced => {
            let (pending, acks) = (node.delegate_acks(), configuration.publish_acks(entry)?);
            let committer = threads.start("commit", shutdown, move |done| {
                disk_threads::group_commit(frames, &pending, acks, done)
            })?;
            (events.into_iter().collect(), Some(committer))
        }
    };
    let voters = configuration.voters();
    let index = voters.iter().position(|voter| *voter == entry.id).unwrap_or_default();
    let schedule = SyncSchedule::of(configuration.log.sync_every, index, voters.len());
    let tasks = DiskTasks { synced, maintained, schedule };
    let clock = *clock;
    let (notify, appends) = sync_channel(1);
    threads.appends = Some(notify);
    threads
        .start("disk", shutdown, move |done| disk_threads::maintain_journals(tasks, appends, clock, done))?;
    Ok(Box::new(LoggerService {
        node,
        threads,
        committer,
        woken_at: [Position::GENESIS; 2],
        next_event: None,
        duplicate: None,
        event_epoch,
        published_state,
        damage,
        loss_watch,
        watched: WatchedState::INITIAL,
        last_work: 0,
        drain_until: None,
    }))
}

/// The logger's background threads. They are stopped after the service's last duty cycle, and a failure in
/// any of them stops the service.
#[derive(Debug, Default)]
struct DiskThreads {
    done: Shutdown,
    /// Tells the maintenance thread that something was appended.
    appends: Option<SyncSender<()>>,
    threads: Vec<JoinHandle<anyhow::Result<()>>>,
}

impl DiskThreads {
    /// Spawns an essential thread: if it exits, the service shuts down.
    fn start(
        &mut self,
        name: &str,
        shutdown: &Shutdown,
        work: impl FnOnce(&Shutdown) -> anyhow::Result<()> + Send + 'static,
    ) -> anyhow::Result<Thread> {
        let done = self.done.clone();
        let handle = spawn_essential(name, shutdown, move |_| work(&done))?;
        let thread = handle.thread().clone();
        self.threads.push(handle);
        Ok(thread)
    }

    /// Stops all threads and waits for them to exit.
    ///
    /// # Errors
    /// A thread failed or panicked.
    fn join(&mut self) -> anyhow::Result<()> {
        self.done.request();
        self.appends = None;
        let mut ended = Ok(());
        for thread in self.threads.drain(..) {
            thread.thread().unpark();
            ended = ended.and(thread.join().unwrap_or_else(|_| anyhow::bail!("a disk thread panicked")));
        }
        ended
    }
}

impl Drop for DiskThreads {
    fn drop(&mut self) {
        if let Err(error) = self.join() {
            tracing::error!("{error:#}");
        }
    }
}

struct LoggerService {
    node: LoggerOnDisk,
    threads: DiskThreads,
    /// The thread that syncs after appends; `None` if acknowledgements do not wait for syncs.
    committer: Option<Thread>,
    /// The values of two positions when the disk threads were last woken: the end of the log, and the last
    /// position handed to the syncing thread to acknowledge. The threads are woken again when either changes.
    woken_at: [Position; 2],
    /// The end of the event journal when the maintenance thread was last woken.
    next_event: Option<u64>,
    /// The address of another process that is running with this logger's node id, as last reported to the
    /// health check.
    duplicate: Option<SocketAddr>,
    /// The epoch to which the stored events belong, for the history server.
    event_epoch: JournalEpoch,
    published_state: StatePublisher,
    /// Forwards reports of corrupt records to the scrubber.
    damage: DamageReports,
    loss_watch: LossWatch,
    /// The state last passed to `loss_watch`.
    watched: WatchedState,
    /// The amount of work done in the last duty cycle. Zero means idle.
    last_work: usize,
    /// During shutdown, the deadline for receiving outstanding frames.
    drain_until: Option<Nanos>,
}

impl LoggerService {
    fn wake_disk_threads(&mut self) {
        let log = [self.node.log().last_position(), self.node.offered()];
        let next_event = self.node.event_journal().map(journal::Journal::next);
        if log != self.woken_at {
            self.committer.iter().for_each(Thread::unpark);
        }
        if (log, next_event) != (self.woken_at, self.next_event) {
            (self.woken_at, self.next_event) = (log, next_event);
            // If the channel is full, the thread has a notification already.
            self.threads.appends.iter().for_each(|appends| _ = appends.try_send(()));
        }
    }
}

impl Duty for LoggerService {
    fn on_start(&mut self, waker: &Waker) {
        self.node.on_start(waker);
    }

    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let work = self.node.do_work(now)?;
        self.wake_disk_threads();
        self.last_work = work;
        let event_epoch = self.node.event_epoch();
        self.event_epoch.set(event_epoch);
        if self.published_state.is_due(now, event_epoch) {
            self.published_state.publish(now, event_epoch, self.node.state_for_followers(now));
        }
        if let Some((stream, number)) = self.node.take_damaged() {
            self.damage.report(stream, number);
        }
        let watched = WatchedState { committed: self.node.committed(), has_rival: self.node.has_rival(now) };
        if watched != self.watched && self.loss_watch.set(watched) {
            self.watched = watched;
        }
        let duplicate = self.node.duplicate();
        if duplicate != self.duplicate {
            self.duplicate = duplicate;
            let describe =
                |address| format!("another process runs as this logger at {address}: stop one of them");
            health::current().set_problem("duplicate", duplicate.map(describe));
        }
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        self.node.position()
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.node.next_deadline().into_iter().chain([self.published_state.next_deadline()]).min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.node.descriptors(out);
    }
}

impl Service for LoggerService {
    /// Delays shutdown until in-flight and missing frames have arrived, or the drain timeout expires. When a
    /// whole cluster is stopped, the sequencer stops first, so no node may be able to resend them after the
    /// restart.
    fn finish(&mut self, now: Nanos) -> anyhow::Result<bool> {
        self.node.schedule_event_read();
        let Some(until) = self.drain_until else {
            self.drain_until = Some(now.saturating_add(DRAIN_TIMEOUT));
            return Ok(false);
        };
        let missing = self.node.lag();
        if self.last_work == 0 && missing == 0 {
            return Ok(true);
        }
        if now >= until && missing > 0 {
            tracing::warn!(missing, "stopping before the missing frames have arrived");
        }
        Ok(now >= until)
    }

    fn close(self: Box<Self>) -> anyhow::Result<()> {
        let Self { node, mut threads, .. } = *self;
        // Record a clean shutdown only if every disk thread has exited without an error.
        threads.join()?;
        node.close()
    }
}
