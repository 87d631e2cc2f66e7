//! The per-node state behind log lines, metrics and health checks.
//!
//! Duty cycles update this state without blocking: they store atomics, and drop a status update if a reader
//! holds the lock. A single-node process has one [`Health`]. A process with several nodes has an additional
//! one per node, and each thread declares which node it is working for with [`set_current`].

use crate::disk::DiskUsage;
use crate::status::{LimitUsage, TcpLink};
use cluster::links::Link;
use cluster::status::Detail;
use cluster::{ClockOffset, EngineMode, Status};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use wire::{Epoch, Nanos, Seq};

/// How far a node has got in the sequenced stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamPosition {
    /// The epoch that the node follows.
    pub epoch: Epoch,
    /// The last sequence number that the node has assigned, executed, written or seen, depending on its role.
    pub seq: Seq,
}

/// The health state of a node or process, shared between its threads.
#[derive(Debug)]
pub struct Health {
    /// The name of the node, once it is known.
    node: OnceLock<String>,
    epoch: AtomicU32,
    seq: AtomicU64,
    threads: Mutex<Vec<Arc<DutyCycle>>>,
    /// The last status that no reader has taken yet.
    status: Mutex<Option<Status>>,
    /// The epoch or term in which the node was leader or hot engine as of its last status, or 0 if it was on
    /// standby.
    active_term: AtomicU64,
    takeovers: AtomicU64,
    /// When the last control message from another node arrived, or 0 if none has yet.
    peer_heard_at: AtomicU64,
    /// Whether this logger votes: [`VOTES_UNKNOWN`], [`VOTES`] or [`DOES_NOT_VOTE`].
    votes: AtomicU8,
    /// Engines only: the number of client order ids that the engine remembers, which the setting
    /// `engine.names` limits.
    client_order_ids: AtomicU64,
    /// Engines only: the number of balances that a bust or correction has left negative.
    pub(crate) unpaid_debts: AtomicU64,
    /// Engines only: the number of a service's requests and timers that have panicked.
    pub(crate) panics: AtomicU64,
    /// Engines only: see [`crate::status::Supplement::lost_timers`].
    pub(crate) lost_timers: AtomicU64,
    /// Engines only: see [`crate::status::Supplement::last_upgrade_step`].
    pub(crate) is_upgrade_incomplete: AtomicBool,
    /// Engines only: whether the last snapshot has failed.
    pub(crate) is_snapshot_failing: AtomicBool,
    /// Engines only: the utilization of each limit.
    limits: Mutex<Vec<LimitUsage>>,
    /// The memory that the node could still use, in bytes; 0 while that is not known.
    free_memory: AtomicU64,
    /// Problems that prevent the running node from doing its work, keyed by subject.
    problems: Mutex<BTreeMap<&'static str, String>>,
    /// The result of the last disk scan.
    disk_usage: Mutex<Option<Arc<DiskUsage>>>,
    /// How many times the node has been restarted within this process.
    restarts: AtomicU32,
    /// See [`Health::clock_offset`] and [`Health::clock_step`]; [`UNKNOWN_OFFSET`] for `None`.
    clock_offset: AtomicI64,
    clock_step: AtomicI64,
    /// See [`Health::log_ahead`].
    log_ahead: AtomicU64,
    /// Whether the node reports that the cluster waits for an operator to open it.
    pub(crate) is_cluster_closed: AtomicBool,
    /// The names of the node's archiving tasks, such as "retention", whose last attempt to write an archive
    /// failed.
    failing_archives: Mutex<BTreeSet<&'static str>>,
    /// The kinds of reloadable files, such as passwords or certificates, that have changed on disk but could
    /// not be reloaded.
    failing_reloads: Mutex<BTreeSet<&'static str>>,
    /// Set only on the node that tests the network on behalf of its host: the results of the UDP probes from
    /// other hosts and of the TCP probes to them.
    links: Mutex<(Option<Vec<Link>>, Vec<TcpLink>)>,
    /// Whether the node has been ready at any time since the process started.
    was_ready: AtomicBool,
}

const UNKNOWN_OFFSET: i64 = i64::MIN;

/// The voting state is not known yet, or the node is not a logger.
const VOTES_UNKNOWN: u8 = 0;
const VOTES: u8 = 1;
const DOES_NOT_VOTE: u8 = 2;

/// The liveness record of one thread's duty cycle. It has its own cache line to avoid false sharing, since
/// the thread writes it on every cycle.
#[derive(Debug)]
#[repr(align(64))]
struct DutyCycle {
    thread: String,
    /// When the last cycle began.
    last_began: AtomicU64,
    has_ended: AtomicBool,
}

/// Held by a thread while its duty cycle runs.
#[derive(Debug)]
pub(crate) struct DutyCycleGuard(Arc<DutyCycle>);

/// The thread that has gone longest without starting a duty cycle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowestThread {
    /// The thread's name.
    pub thread: String,
    /// Time since its last cycle began.
    pub age: Nanos,
}

static THIS_PROCESS: Health = Health::new();

/// The health of this process.
#[must_use]
pub fn this_process() -> &'static Health {
    &THIS_PROCESS
}

thread_local! {
    static CURRENT: Cell<Option<&'static Health>> = const { Cell::new(None) };
}

/// The health of the node that the calling thread is working for, as set by [`set_current`]. Defaults to the
/// health of the process.
#[must_use]
pub fn current() -> &'static Health {
    CURRENT.get().unwrap_or(&THIS_PROCESS)
}

/// Associates the calling thread with a node, whose name then appears in the thread's log lines.
pub fn set_current(health: &'static Health) {
    CURRENT.set(Some(health));
}

/// Wraps a new thread's closure so that the thread is associated with the same node as the caller.
pub fn inherit<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let current = CURRENT.get();
    move || {
        CURRENT.set(current);
        work()
    }
}

/// The width of a Linux PID in bits. In a reported process id, the higher bits count the node's in-process
/// restarts.
const PROCESS_BITS: u32 = 22;

/// Extracts the operating system's PID from the process id that a node reports.
#[must_use]
pub const fn system_process(process: u32) -> u32 {
    process & ((1 << PROCESS_BITS) - 1)
}

impl Health {
    /// The health of a process that has just begun.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            node: OnceLock::new(),
            epoch: AtomicU32::new(0),
            seq: AtomicU64::new(0),
            threads: Mutex::new(Vec::new()),
            status: Mutex::new(None),
            active_term: AtomicU64::new(0),
            takeovers: AtomicU64::new(0),
            peer_heard_at: AtomicU64::new(0),
            votes: AtomicU8::new(VOTES_UNKNOWN),
            client_order_ids: AtomicU64::new(0),
            unpaid_debts: AtomicU64::new(0),
            panics: AtomicU64::new(0),
            lost_timers: AtomicU64::new(0),
            is_upgrade_incomplete: AtomicBool::new(false),
            is_snapshot_failing: AtomicBool::new(false),
            limits: Mutex::new(Vec::new()),
            free_memory: AtomicU64::new(0),
            problems: Mutex::new(BTreeMap::new()),
            disk_usage: Mutex::new(None),
            restarts: AtomicU32::new(0),
            clock_offset: AtomicI64::new(UNKNOWN_OFFSET),
            clock_step: AtomicI64::new(UNKNOWN_OFFSET),
            log_ahead: AtomicU64::new(0),
            is_cluster_closed: AtomicBool::new(false),
            failing_archives: Mutex::new(BTreeSet::new()),
            failing_reloads: Mutex::new(BTreeSet::new()),
            links: Mutex::new((None, Vec::new())),
            was_ready: AtomicBool::new(false),
        }
    }

    /// Creates the health state for a node that shares its process with others.
    #[must_use]
    pub fn of_node(name: &str) -> Self {
        let health = Self::new();
        health.set_node(name);
        health
    }

    /// Resets the per-run state when the node is restarted within this process.
    pub fn restart(&self) {
        self.restarts.fetch_add(1, Ordering::Relaxed);
        self.threads.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.problems.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.failing_reloads.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.status.lock().unwrap_or_else(PoisonError::into_inner).take();
        self.active_term.store(0, Ordering::Relaxed);
        self.peer_heard_at.store(0, Ordering::Relaxed);
        self.votes.store(VOTES_UNKNOWN, Ordering::Relaxed);
    }

    /// An id for this run of the node: the PID in the low bits, and the number of in-process restarts in the
    /// high bits.
    #[must_use]
    pub fn process(&self) -> u32 {
        std::process::id() | (self.restarts.load(Ordering::Relaxed) << PROCESS_BITS)
    }

    /// Sets the node's name.
    pub fn set_node(&self, name: &str) {
        // Ignore later calls, because tests start several nodes in one process.
        let _ = self.node.set(name.to_owned());
    }

    /// The node's name, or `None` if this process is not a node.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        self.node.get().map(String::as_str)
    }

    /// The node's position after its last cycle that did any work.
    #[must_use]
    pub fn position(&self) -> StreamPosition {
        StreamPosition {
            epoch: Epoch(self.epoch.load(Ordering::Relaxed)),
            seq: Seq(self.seq.load(Ordering::Relaxed)),
        }
    }

    pub(crate) fn set_position(&self, position: StreamPosition) {
        self.epoch.store(position.epoch.0, Ordering::Relaxed);
        self.seq.store(position.seq.0, Ordering::Relaxed);
    }

    /// Registers the duty cycle of the calling thread, which begins now.
    pub(crate) fn begin_duty_cycle(&self, now: Nanos) -> DutyCycleGuard {
        let thread = std::thread::current().name().unwrap_or("unnamed").to_owned();
        let cycle =
            DutyCycle { thread, last_began: AtomicU64::new(now.0), has_ended: AtomicBool::new(false) };
        let cycle = Arc::new(cycle);
        self.threads.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::clone(&cycle));
        DutyCycleGuard(cycle)
    }

    /// The thread that has gone longest without starting a duty cycle, or `None` if no duty cycle is running.
    #[must_use]
    pub fn slowest_thread(&self, now: Nanos) -> Option<SlowestThread> {
        let threads = self.threads.lock().unwrap_or_else(PoisonError::into_inner);
        let running = threads.iter().filter(|cycle| !cycle.has_ended.load(Ordering::Relaxed));
        let age = |cycle: &Arc<DutyCycle>| now.since(Nanos(cycle.last_began.load(Ordering::Relaxed)));
        let slowest = running.max_by_key(|cycle| age(cycle))?;
        Some(SlowestThread { thread: slowest.thread.clone(), age: age(slowest) })
    }

    /// Stores the node's status for the metrics. To avoid blocking, the status is dropped if a reader holds
    /// the lock; the next one follows soon.
    pub fn set_status(&self, status: Status) {
        let active_term = active_term(&status);
        if active_term != 0 && active_term != self.active_term.load(Ordering::Relaxed) {
            self.takeovers.fetch_add(1, Ordering::Relaxed);
        }
        self.active_term.store(active_term, Ordering::Relaxed);
        if status.unready().is_none() && self.votes() != Some(false) {
            self.was_ready.store(true, Ordering::Relaxed);
        }
        if let Ok(mut last) = self.status.try_lock() {
            *last = Some(status);
        }
    }

    /// Whether the node has caught up with the cluster at least once since its process started.
    #[must_use]
    pub fn was_ready(&self) -> bool {
        self.was_ready.load(Ordering::Relaxed)
    }

    /// Stores the results of the UDP probes from other hosts. To avoid blocking, the update is dropped if the
    /// lock is held; the next one follows soon.
    pub(crate) fn set_links(&self, udp: Vec<Link>) {
        if let Ok(mut links) = self.links.try_lock() {
            links.0 = Some(udp);
        }
    }

    /// Sets the results of the last attempts to connect to the other hosts.
    pub fn set_tcp_links(&self, tcp: Vec<TcpLink>) {
        self.links.lock().unwrap_or_else(PoisonError::into_inner).1 = tcp;
    }

    /// Returns the UDP and TCP probe results without blocking the duty cycle, or `None` if the lock is held.
    pub(crate) fn try_links(&self) -> Option<(Option<Vec<Link>>, Vec<TcpLink>)> {
        Some(self.links.try_lock().ok()?.clone())
    }

    /// Takes the latest status, if there is a new one. This uses `try_lock` so that the duty cycle never has
    /// to wake a waiting reader when it unlocks.
    #[must_use]
    pub fn take_status(&self) -> Option<Status> {
        self.status.try_lock().ok()?.take()
    }

    /// Records that a message of another node arrived in the control group.
    pub(crate) fn record_peer(&self, now: Nanos) {
        self.peer_heard_at.store(now.0, Ordering::Relaxed);
    }

    /// The time since the last message from another node. `None` if none has ever arrived, which is normal
    /// for the first node of a cluster to start.
    #[must_use]
    pub fn isolated_for(&self, now: Nanos) -> Option<Nanos> {
        let heard_at = Nanos(self.peer_heard_at.load(Ordering::Relaxed));
        (heard_at != Nanos(0)).then(|| now.since(heard_at))
    }

    /// Records whether this logger, under its current incarnation (voting identity), is a voter in the latest
    /// epoch that the supervisors have granted.
    pub(crate) fn set_votes(&self, votes: bool) {
        self.votes.store(if votes { VOTES } else { DOES_NOT_VOTE }, Ordering::Relaxed);
    }

    /// Whether this logger votes. `None` if that is not known yet or the node is not a logger.
    #[must_use]
    pub fn votes(&self) -> Option<bool> {
        match self.votes.load(Ordering::Relaxed) {
            VOTES => Some(true),
            DOES_NOT_VOTE => Some(false),
            _ => None,
        }
    }

    /// Sets the number of client order ids that the engine remembers, which the setting `engine.names`
    /// limits.
    pub(crate) fn set_client_order_ids(&self, used: u64) {
        self.client_order_ids.store(used, Ordering::Relaxed);
    }

    /// The number of client order ids that the engine remembers, which the setting `engine.names` limits. 0
    /// if the node is not an engine.
    #[must_use]
    pub fn client_order_ids(&self) -> u64 {
        self.client_order_ids.load(Ordering::Relaxed)
    }

    /// Stores the utilization of this engine's limits. To avoid blocking, the update is dropped if a reader
    /// holds the lock; the next one follows soon.
    pub(crate) fn set_limits(&self, usage: &[LimitUsage]) {
        if let Ok(mut limits) = self.limits.try_lock() {
            usage.clone_into(&mut limits);
        }
    }

    /// The utilization of this engine's limits. Empty for other roles and before the first status.
    #[must_use]
    pub fn limits(&self) -> Vec<LimitUsage> {
        self.limits.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_clock(&self, offset: Option<ClockOffset>, step: ClockOffset) {
        self.clock_offset.store(offset.map_or(UNKNOWN_OFFSET, |offset| offset.0), Ordering::Relaxed);
        self.clock_step.store(step.0, Ordering::Relaxed);
    }

    /// By how much this host's clock is ahead of a majority of the loggers' hosts, if they agree on a time.
    #[must_use]
    pub fn clock_offset(&self) -> Option<ClockOffset> {
        Some(ClockOffset(self.clock_offset.load(Ordering::Relaxed)))
            .filter(|offset| offset.0 != UNKNOWN_OFFSET)
    }

    /// How far the system clock has been stepped without the process applying the step to its own time, which
    /// it does only once other hosts confirm it. `None` if the node does not compare clocks.
    #[must_use]
    pub fn clock_step(&self) -> Option<ClockOffset> {
        Some(ClockOffset(self.clock_step.load(Ordering::Relaxed))).filter(|step| step.0 != UNKNOWN_OFFSET)
    }

    pub(crate) fn set_log_ahead(&self, ahead: Nanos) {
        self.log_ahead.store(ahead.0, Ordering::Relaxed);
    }

    /// Leading sequencer only: how far the log's last timestamp is ahead of the current time.
    #[must_use]
    pub fn log_ahead(&self) -> Nanos {
        Nanos(self.log_ahead.load(Ordering::Relaxed))
    }

    /// Reports whether the last attempt to write one of the node's archives has failed.
    pub fn set_archive_failing(&self, subject: &'static str, is_failing: bool) {
        let mut failing = self.failing_archives.lock().unwrap_or_else(PoisonError::into_inner);
        if is_failing {
            failing.insert(subject)
        } else {
            failing.remove(subject)
        };
    }

    /// Whether an archive cannot be written.
    #[must_use]
    pub fn is_archive_failing(&self) -> bool {
        !self.failing_archives.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// Records whether the last attempt to reload the files named by `subject`, such as passwords or
    /// certificates, failed. Unlike `set_problem`, this does not fail the node's readiness check. Otherwise
    /// one bad file deployed to all hosts would take them all out of the load balancer.
    pub fn set_reload_failing(&self, subject: &'static str, is_failing: bool) {
        let mut failing = self.failing_reloads.lock().unwrap_or_else(PoisonError::into_inner);
        if is_failing {
            failing.insert(subject);
        } else {
            failing.remove(subject);
        }
    }

    /// Whether changed operators, passwords or certificates cannot be reloaded.
    #[must_use]
    pub fn is_reload_failing(&self) -> bool {
        !self.failing_reloads.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    pub(crate) fn set_free_memory(&self, bytes: u64) {
        self.free_memory.store(bytes, Ordering::Relaxed);
    }

    /// The memory that the node could still use, in bytes, if that is known.
    #[must_use]
    pub fn free_memory(&self) -> Option<u64> {
        Some(self.free_memory.load(Ordering::Relaxed)).filter(|bytes| *bytes != 0)
    }

    /// Sets the operator-facing description of a problem that prevents the node from working, or clears it
    /// with `None`. Each subject has at most one problem. Problems appear in `/readyz`, `lockstep status` and
    /// the metrics.
    ///
    /// Call this only when the problem changes, not in every cycle, because it blocks while a reader copies
    /// the problems.
    pub fn set_problem(&self, subject: &'static str, problem: Option<String>) {
        let mut problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        match problem {
            Some(words) => problems.insert(subject, crate::console_name::apply(words)),
            None => problems.remove(subject),
        };
    }

    /// The problems that currently prevent the node from working, sorted by subject.
    #[must_use]
    pub fn problems(&self) -> Vec<String> {
        self.problems.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Returns the current problems without blocking the duty cycle, or `None` if the lock is held.
    #[must_use]
    pub(crate) fn try_problems(&self) -> Option<Vec<String>> {
        Some(self.problems.try_lock().ok()?.values().cloned().collect())
    }

    /// Stores the result of a disk scan.
    pub(crate) fn set_disk_usage(&self, usage: DiskUsage) {
        *self.disk_usage.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(usage));
    }

    /// Returns the last disk scan's result without blocking the duty cycle. `None` before the first scan or
    /// if the lock is held.
    #[must_use]
    pub(crate) fn try_disk_usage(&self) -> Option<Arc<DiskUsage>> {
        self.disk_usage.try_lock().ok()?.clone()
    }

    /// How many times the node has become the leading sequencer, the leading supervisor or the hot engine.
    #[must_use]
    pub fn takeovers(&self) -> u64 {
        self.takeovers.load(Ordering::Relaxed)
    }
}

impl Default for Health {
    fn default() -> Self {
        Self::new()
    }
}

impl DutyCycleGuard {
    /// Records that a cycle begins.
    pub(crate) fn begin_cycle(&self, now: Nanos) {
        self.0.last_began.store(now.0, Ordering::Relaxed);
    }
}

impl Drop for DutyCycleGuard {
    fn drop(&mut self) {
        self.0.has_ended.store(true, Ordering::Relaxed);
    }
}

/// The epoch in which a sequencer leads, the term in which an engine is hot, or 1 for the leading supervisor.
/// 0 for all other nodes.
fn active_term(status: &Status) -> u64 {
    match &status.detail {
        Detail::Sequencer { leads, .. } => u64::from(*leads) * u64::from(status.epoch.0),
        Detail::Engine { mode, term, .. } => u64::from(*mode == EngineMode::Hot) * u64::from(term.0),
        Detail::Supervisor { leads, .. } => u64::from(*leads),
        Detail::Logger { .. } | Detail::Gateway { .. } | Detail::Follower { .. } | Detail::Relay { .. } => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::status::Traffic;
    use wire::{NodeId, Position};

    fn sequencer(epoch: u32, leads: bool) -> Status {
        Status {
            cluster: 1,
            node: NodeId(1),
            process: 1,
            at: Nanos(1),
            epoch: Epoch(epoch),
            position: Position::GENESIS,
            lag: 0,
            traffic: Traffic::default(),
            detail: Detail::Sequencer {
                leads,
                hears_leader: true,
                committed: Seq(0),
                lanes: 0,
                refused: 0,
                closed_lanes: 0,
                waits: 0,
            },
        }
    }

    #[test]
    fn each_epoch_that_a_sequencer_leads_counts_as_one_takeover() {
        let health = Health::new();
        for (epoch, leads) in [(1, false), (2, true), (2, true), (3, false), (4, true), (5, true), (5, true)]
        {
            health.set_status(sequencer(epoch, leads));
        }
        assert_eq!(health.takeovers(), 3);
    }

    #[test]
    fn a_node_does_not_wait_for_a_reader_that_holds_its_last_status() {
        let health = Health::new();
        health.set_status(sequencer(1, false));
        let held = health.status.lock().unwrap();
        // A blocking lock would deadlock here.
        health.set_status(sequencer(2, false));
        assert_eq!(held.as_ref().map(|status| status.epoch), Some(Epoch(1)));
        drop(held);
        health.set_status(sequencer(3, false));
        assert_eq!(health.take_status().map(|status| status.epoch), Some(Epoch(3)));
        assert_eq!(health.take_status(), None);
    }

    #[test]
    fn each_subject_has_one_problem_until_it_is_over() {
        let health = Health::new();
        health.set_problem("disk", Some("the disk is nearly full".to_owned()));
        health.set_problem("disk", Some("the disk is full".to_owned()));
        health.set_problem("network", Some("the interface is gone".to_owned()));
        assert_eq!(health.problems(), ["the disk is full", "the interface is gone"]);
        health.set_problem("disk", None);
        assert_eq!(health.try_problems().unwrap(), ["the interface is gone"]);
    }

    #[test]
    fn the_slowest_thread_is_the_one_whose_last_cycle_began_the_longest_ago() {
        let health = Health::new();
        assert_eq!(health.slowest_thread(Nanos(5)), None);
        let one = health.begin_duty_cycle(Nanos(10));
        let other = health.begin_duty_cycle(Nanos(10));
        one.begin_cycle(Nanos(30));
        assert_eq!(health.slowest_thread(Nanos(50)).map(|slowest| slowest.age), Some(Nanos(40)));
        drop(other);
        assert_eq!(health.slowest_thread(Nanos(50)).map(|slowest| slowest.age), Some(Nanos(20)));
    }
}
