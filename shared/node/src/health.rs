//! The state of a node as its log lines, its metrics and its health checks show it.
//!
//! Duty cycles write here and never wait: they store numbers, and skip a status while a reader takes the last
//! one. A process that is one node has one [`Health`]. One that runs several nodes has another for each, and its threads
//! say for which of them they work ([`set_current`]).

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
    /// The last number that it has stamped, executed, written or seen.
    pub seq: Seq,
}

/// What a process knows of its own health.
#[derive(Debug)]
pub struct Health {
    /// The name of the node, once it is known.
    node: OnceLock<String>,
    epoch: AtomicU32,
    seq: AtomicU64,
    threads: Mutex<Vec<Arc<DutyCycle>>>,
    /// The last status that no reader has taken yet.
    status: Mutex<Option<Status>>,
    /// The epoch or term in which the node was the active one of its role at its last status; 0: it was not.
    active_term: AtomicU64,
    takeovers: AtomicU64,
    /// When a message of another node arrived last in the control group; 0: none has yet.
    peer_heard_at: AtomicU64,
    /// A logger: whether it votes ([`VOTES_UNKNOWN`], [`VOTES`], [`DOES_NOT_VOTE`]).
    votes: AtomicU8,
    /// An engine: the client order ids that were used today.
    client_order_ids: AtomicU64,
    /// An engine: the balances that a bust or correction has left below zero.
    pub(crate) unpaid_debts: AtomicU64,
    /// An engine: how full its limits are.
    limits: Mutex<Vec<LimitUsage>>,
    /// The memory that the node could still use, in bytes; 0 while that is not known.
    free_memory: AtomicU64,
    /// What keeps the node from its work though it runs, by subject.
    problems: Mutex<BTreeMap<&'static str, String>>,
    /// What the node's files take, since the last scan.
    disk_usage: Mutex<Option<Arc<DiskUsage>>>,
    /// How often the node was started again in this process.
    restarts: AtomicU32,
    /// See [`Health::clock_offset`] and [`Health::clock_step`]; [`UNKNOWN_OFFSET`] for `None`.
    clock_offset: AtomicI64,
    clock_step: AtomicI64,
    /// See [`Health::log_ahead`].
    log_ahead: AtomicU64,
    /// The subjects whose archive cannot be written; `None` at a node without an archive.
    failing_archives: Mutex<BTreeSet<&'static str>>,
    /// A node that probes: what it receives from other hosts, and which of them it can connect to.
    links: Mutex<(Option<Vec<Link>>, Vec<TcpLink>)>,
    /// Whether the node has ever done its work in this process.
    was_ready: AtomicBool,
}

const UNKNOWN_OFFSET: i64 = i64::MIN;

/// It is not known yet whether this node votes, or the node is no logger.
const VOTES_UNKNOWN: u8 = 0;
const VOTES: u8 = 1;
const DOES_NOT_VOTE: u8 = 2;

/// The duty cycle of one thread. It has a cache line of its own, since the thread writes it all the time.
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

/// The thread whose last cycle began the longest ago.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowestThread {
    /// Its name.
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

/// The health of the node for which this thread works: that of the process, unless [`set_current`] has named another.
#[must_use]
pub fn current() -> &'static Health {
    CURRENT.get().unwrap_or(&THIS_PROCESS)
}

/// The calling thread works for this node from now on. Its log lines name the node.
pub fn set_current(health: &'static Health) {
    CURRENT.set(Some(health));
}

/// Has a new thread work for the same node as the calling one.
pub fn inherit<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let current = CURRENT.get();
    move || {
        CURRENT.set(current);
        work()
    }
}

/// Bits of a process number of Linux. Those above count how often a node was started in its process.
const PROCESS_BITS: u32 = 22;

/// The number of the operating system's process in what a node reports as its process.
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
            limits: Mutex::new(Vec::new()),
            free_memory: AtomicU64::new(0),
            problems: Mutex::new(BTreeMap::new()),
            disk_usage: Mutex::new(None),
            restarts: AtomicU32::new(0),
            clock_offset: AtomicI64::new(UNKNOWN_OFFSET),
            clock_step: AtomicI64::new(UNKNOWN_OFFSET),
            log_ahead: AtomicU64::new(0),
            failing_archives: Mutex::new(BTreeSet::new()),
            links: Mutex::new((None, Vec::new())),
            was_ready: AtomicBool::new(false),
        }
    }

    /// The health of a node beside others in its process.
    #[must_use]
    pub fn of_node(name: &str) -> Self {
        let health = Self::new();
        health.set_node(name);
        health
    }

    /// The node is started again in this process.
    pub fn restart(&self) {
        self.restarts.fetch_add(1, Ordering::Relaxed);
        self.threads.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.problems.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.status.lock().unwrap_or_else(PoisonError::into_inner).take();
        self.active_term.store(0, Ordering::Relaxed);
        self.peer_heard_at.store(0, Ordering::Relaxed);
        self.votes.store(VOTES_UNKNOWN, Ordering::Relaxed);
    }

    /// Tells this run of the node from others: the number of the process, and above it how often the node was started again in
    /// it.
    #[must_use]
    pub fn process(&self) -> u32 {
        std::process::id() | (self.restarts.load(Ordering::Relaxed) << PROCESS_BITS)
    }

    /// Sets the name of the node that this process is.
    pub fn set_node(&self, name: &str) {
        // A second name changes nothing: tests start several nodes in one process.
        let _ = self.node.set(name.to_owned());
    }

    /// The name of the node; `None` in a process that is no node.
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

    /// The thread whose last cycle began the longest ago; `None` before the first duty cycle begins and after
    /// the last one has ended.
    #[must_use]
    pub fn slowest_thread(&self, now: Nanos) -> Option<SlowestThread> {
        let threads = self.threads.lock().unwrap_or_else(PoisonError::into_inner);
        let running = threads.iter().filter(|cycle| !cycle.has_ended.load(Ordering::Relaxed));
        let age = |cycle: &Arc<DutyCycle>| now.since(Nanos(cycle.last_began.load(Ordering::Relaxed)));
        let slowest = running.max_by_key(|cycle| age(cycle))?;
        Some(SlowestThread { thread: slowest.thread.clone(), age: age(slowest) })
    }

    /// Stores the node's status for the metrics. It is skipped if a reader holds the last one: the next
    /// follows soon.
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

    /// Whether the node has caught up with the cluster since its process started, whatever has happened since.
    #[must_use]
    pub fn was_ready(&self) -> bool {
        self.was_ready.load(Ordering::Relaxed)
    }

    /// Sets what arrives from the other hosts. It is skipped while another thread holds it: the next follows soon.
    pub(crate) fn set_links(&self, udp: Vec<Link>) {
        if let Ok(mut links) = self.links.try_lock() {
            links.0 = Some(udp);
        }
    }

    /// Sets the results of the last attempts to connect to the other hosts.
    pub fn set_tcp_links(&self, tcp: Vec<TcpLink>) {
        self.links.lock().unwrap_or_else(PoisonError::into_inner).1 = tcp;
    }

    /// Both kinds of links, for a duty cycle, which must not wait: `None` while another thread holds them.
    pub(crate) fn try_links(&self) -> Option<(Option<Vec<Link>>, Vec<TcpLink>)> {
        Some(self.links.try_lock().ok()?.clone())
    }

    /// Takes the last status, if there is a new one. This does not wait either, so that the writer never has
    /// to wake a reader.
    #[must_use]
    pub fn take_status(&self) -> Option<Status> {
        self.status.try_lock().ok()?.take()
    }

    /// Records that a message of another node arrived in the control group.
    pub(crate) fn record_peer(&self, now: Nanos) {
        self.peer_heard_at.store(now.0, Ordering::Relaxed);
    }

    /// Time since the last message of another node; `None` if none ever arrived: this node may be the first
    /// of its cluster.
    #[must_use]
    pub fn isolated_for(&self, now: Nanos) -> Option<Nanos> {
        let heard_at = Nanos(self.peer_heard_at.load(Ordering::Relaxed));
        (heard_at != Nanos(0)).then(|| now.since(heard_at))
    }

    /// Sets whether this logger votes, in its present incarnation and the epoch that was granted last.
    pub(crate) fn set_votes(&self, votes: bool) {
        self.votes.store(if votes { VOTES } else { DOES_NOT_VOTE }, Ordering::Relaxed);
    }

    /// Whether this logger votes; `None` if it is not known yet, or if the node is no logger.
    #[must_use]
    pub fn votes(&self) -> Option<bool> {
        match self.votes.load(Ordering::Relaxed) {
            VOTES => Some(true),
            DOES_NOT_VOTE => Some(false),
            _ => None,
        }
    }

    /// Sets the number of client order ids that were used on this trading day.
    pub(crate) fn set_client_order_ids(&self, used: u64) {
        self.client_order_ids.store(used, Ordering::Relaxed);
    }

    /// The client order ids that were used on this trading day; 0 at a node that is no engine.
    #[must_use]
    pub fn client_order_ids(&self) -> u64 {
        self.client_order_ids.load(Ordering::Relaxed)
    }

    /// Sets how full the limits of this engine are. It is skipped while a reader copies them: the next follows soon.
    pub(crate) fn set_limits(&self, usage: &[LimitUsage]) {
        if let Ok(mut limits) = self.limits.try_lock() {
            usage.clone_into(&mut limits);
        }
    }

    /// How full the limits of this engine are; empty at any other node, and before the first status.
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

    /// A step of this host's clock that the process has not adopted; `None` at a node that compares no clocks.
    #[must_use]
    pub fn clock_step(&self) -> Option<ClockOffset> {
        Some(ClockOffset(self.clock_step.load(Ordering::Relaxed))).filter(|step| step.0 != UNKNOWN_OFFSET)
    }

    pub(crate) fn set_log_ahead(&self, ahead: Nanos) {
        self.log_ahead.store(ahead.0, Ordering::Relaxed);
    }

    /// At the leading sequencer: by how much the log's last time stamp is ahead of the present.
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

    pub(crate) fn set_free_memory(&self, bytes: u64) {
        self.free_memory.store(bytes, Ordering::Relaxed);
    }

    /// The memory that the node could still use, in bytes, if that is known.
    #[must_use]
    pub fn free_memory(&self) -> Option<u64> {
        Some(self.free_memory.load(Ordering::Relaxed)).filter(|bytes| *bytes != 0)
    }

    /// Reports what keeps the node from its work though it runs, in words for the operator, or that this is
    /// over (`None`). Each subject has one problem at a time. `/readyz`, `lockstep status` and the metrics
    /// show it.
    ///
    /// Call this when the problem changes and not in every cycle: it waits for a reader that copies the
    /// problems.
    pub fn set_problem(&self, subject: &'static str, problem: Option<String>) {
        let mut problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        match problem {
            Some(words) => problems.insert(subject, words),
            None => problems.remove(subject),
        };
    }

    /// What keeps the node from its work at the moment, in the order of the subjects.
    #[must_use]
    pub fn problems(&self) -> Vec<String> {
        self.problems.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// The problems, for a duty cycle, which must not wait: `None` while another thread holds them.
    #[must_use]
    pub(crate) fn try_problems(&self) -> Option<Vec<String>> {
        Some(self.problems.try_lock().ok()?.values().cloned().collect())
    }

    /// Sets what the node's files take.
    pub(crate) fn set_disk_usage(&self, usage: DiskUsage) {
        *self.disk_usage.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(usage));
    }

    /// What the node's files take, for a duty cycle, which must not wait: `None` before the first scan, and while another
    /// thread stores the result of one.
    #[must_use]
    pub(crate) fn try_disk_usage(&self) -> Option<Arc<DiskUsage>> {
        self.disk_usage.try_lock().ok()?.clone()
    }

    /// How often the node has become the active one of its role: the sequencer or supervisor that leads, or
    /// the hot engine.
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

/// The epoch or term in which a node is the active one of its role; 0 if it is not, or if its role has none.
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
        // With a lock that waits, this would never return.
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
