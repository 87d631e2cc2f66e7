//! A supervisor's decision logic: failure detection, failover and membership changes.
//!
//! Every supervisor tracks the nodes' heartbeats and applies the control log. The Raft leader also proposes
//! records, one at a time, for example to replace a silent sequencer or to promote a caught-up logger. A
//! decision is announced only after it is applied, and the announcement is repeated because datagrams can be
//! lost.
//!
//! Safety does not depend on accurate failure detection. Records are compare-and-set operations, so a stale
//! proposal has no effect, and a false suspicion only costs an unnecessary failover. This module does no I/O,
//! so the simulator can drive it deterministically.

mod dispute;
mod engines;
mod hearing;
mod instructions;
mod loggers;
mod new_log;
mod quarantine;
mod quorum_loss;
mod reservation;
mod rollback;
mod sequencers;

use crate::control_log::{ChangeReason, ControlRecord, ControlState};
use crate::electorate::Voter;
use crate::message::{HotEngine, LeaderHeartbeat, Message, NodeHeartbeat};
use crate::planted::{Fault, planted};
use crate::role::Role;
use crate::suspicion::SuspicionTimeout;
use dispute::DisputeState;
use instructions::PendingInstructions;
use quarantine::QuarantineRequests;
use quorum_loss::QuorumWatch;
use rollback::Acknowledged;
use std::collections::{BTreeMap, VecDeque};
use wire::{Epoch, Incarnation, Nanos, NodeId, Position, Seq};

pub use dispute::DisputeBlocker;
pub use hearing::Hearing;
pub use sequencers::MAX_SEQUENCER_LAG;

/// The timeouts of a supervisor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SupervisorTimeouts {
    /// A node is considered failed after this long without a heartbeat.
    pub failover: Nanos,
    /// The interval for repeating announcements.
    pub announce: Nanos,
    /// A proposal that was not applied within this time is repeated.
    pub propose_again: Nanos,
}

/// The timeout for replacing a stalled sequencer doubles with each consecutive epoch that commits nothing, at
/// most this many times.
const MAX_DOUBLINGS: u32 = 5;
/// The sequencer's failover timeout grows when leaders that were only slow get replaced. This caps it, as a
/// multiple of the configured timeout. The cap is low because clients have to wait out this timeout.
const MAX_SEQUENCER_FACTOR: u64 = 4;
/// The hot engine's failover timeout grows when engines that were only slow get replaced. This caps it, as a
/// multiple of the configured timeout. The cap can be high because, after a real failure, the standby engine
/// takes over without waiting for the supervisors.
const MAX_ENGINE_FACTOR: u64 = 16;

/// The configured nodes, by role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Roster {
    /// The loggers.
    pub loggers: Vec<NodeId>,
    /// The engines. The first one becomes the first hot engine, unless another one shares a process with the
    /// leading sequencer.
    pub engines: Vec<NodeId>,
    /// The sequencers.
    pub sequencers: Vec<NodeId>,
    /// The gateways.
    pub gateways: Vec<NodeId>,
}

/// The last heartbeat of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LastHeartbeat {
    heartbeat: NodeHeartbeat,
    at: Nanos,
    /// How many committed commands the node had not applied when the heartbeat arrived. A later comparison
    /// would count the heartbeat's age as lag.
    lag: u64,
}

/// The progress of the current epoch's sequencer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LeaderProgress {
    /// When the leader's last heartbeat arrived or, before the first one, when its epoch was granted.
    last_heartbeat: Nanos,
    /// The last time at which frames were committed, or none were waiting.
    last_progress: Nanos,
    heartbeat: Option<LeaderHeartbeat>,
    /// Whether the leader's process is known to have exited, so that failover need not wait for a timeout.
    has_exited: bool,
}

/// A process that was replaced on suspicion of failure. If it turns out to be alive, the suspicion was a
/// false alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct ReplacedProcess {
    node: NodeId,
    token: u64,
    /// The epoch or term of its replacement.
    since: u32,
}

/// Detects the failure of the active sequencer or engine, with a timeout that adapts to false alarms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct FailureDetector {
    timeout: SuspicionTimeout,
    replaced: Option<ReplacedProcess>,
}

impl FailureDetector {
    fn new(failover: Nanos, max_factor: u64) -> Self {
        let longest = Nanos(failover.0.saturating_mul(max_factor));
        Self { timeout: SuspicionTimeout::new(failover, longest), replaced: None }
    }

    /// Checks a heartbeat for evidence of a false alarm. `known` is the latest epoch or term that the sender
    /// knows. A replaced process that has learned of its own replacement was evidently still alive.
    fn handle_heartbeat(&mut self, now: Nanos, node: NodeId, token: u64, known: u32) {
        let is_alive = |replaced: &mut ReplacedProcess| {
            (replaced.node, replaced.token) == (node, token) && known >= replaced.since
        };
        if self.replaced.take_if(is_alive).is_some() {
            self.timeout.handle_false_alarm(now);
        }
    }

    /// Whether a node whose last heartbeat arrived at `last` has timed out.
    fn has_failed(&self, now: Nanos, last: Nanos) -> bool {
        now.since(last) >= self.timeout.at(last)
    }
}

/// The state of one supervisor.
///
/// Its driver calls
///
/// 1. [`Supervisor::handle_applied`] for each record of the control log,
/// 2. [`Supervisor::handle_message`] for each message of the control group,
/// 3. [`Supervisor::poll_hearing`], and passes the result to the control log,
/// 4. [`Supervisor::poll_proposal`] until it returns `None`, if the supervisor is the leader,
/// 5. [`Supervisor::poll_announcement`] until it returns `None`, and sends each message to the control group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Supervisor {
    roster: Roster,
    /// The sequencers on this supervisor's host, which a host failure would take down with it.
    local_sequencers: Vec<NodeId>,
    /// The (sequencer, engine) pairs that share a process.
    colocated: Vec<(NodeId, NodeId)>,
    timeouts: SupervisorTimeouts,
    control: ControlState,
    heartbeats: BTreeMap<NodeId, LastHeartbeat>,
    /// Whether heartbeats are arriving from a majority of the loggers, and when that last changed.
    hearing: Option<(bool, Nanos)>,
    acknowledged: BTreeMap<NodeId, Acknowledged>,
    /// If this control log was created when the cluster was restored, the sequence number of the frame that
    /// marks the restore. The restored logs end with that frame.
    restored_at: Option<Seq>,
    /// See [`Supervisor::set_fence`].
    fence: Option<Epoch>,
    /// See [`Supervisor::set_may_begin_log`].
    may_begin_log: bool,
    /// See [`Supervisor::set_may_reserve`].
    may_reserve: bool,
    /// When the latest reservation was applied.
    reserved_at: Nanos,
    leader: Option<LeaderProgress>,
    /// The highest sequence number that a sequencer has reported as committed.
    committed: Seq,
    sequencer_detector: FailureDetector,
    engine_detector: FailureDetector,
    /// When an engine first became ready. Tracked only until the first hot engine is appointed.
    engine_ready_since: Option<Nanos>,
    /// When the hot engine changed last, or this supervisor stopped being deaf.
    hot_engine_since: Nanos,
    /// When the hot engine last reported that it is ready.
    hot_engine_ready_at: Nanos,
    /// When engines began reporting a term higher than the one in the control log.
    overtaken_since: Option<Nanos>,
    /// The sequence number at which the hot engine is stuck while another engine is ahead, and when that
    /// began.
    lagging_since: Option<(Seq, Nanos)>,
    /// The highest-ranked announcement from an engine that it has taken over as the hot engine. It may not be
    /// in the control log yet.
    takeover: Option<HotEngine>,
    /// The highest epoch that a logger has promised or holds frames of.
    highest_promised: Epoch,
    /// The highest incarnation number (which increases with each restart) that each gateway has used in the
    /// log, as reported by the leading sequencer.
    used_incarnations: Option<BTreeMap<NodeId, Incarnation>>,
    /// When this supervisor first saw a leading sequencer report that its epoch had started to commit.
    open_since: Option<Nanos>,
    /// Each learner's catch-up target: the end of the log when the learner was first seen.
    learners: BTreeMap<Voter, Seq>,
    /// The frame that a majority of the remaining voters must hold before a removed logger is demoted.
    demotion_after: Option<Seq>,
    /// The last proposal and its time, until it is applied.
    proposed: Option<(ControlRecord, Nanos)>,
    /// The number of consecutive epochs that committed nothing.
    unsuccessful_epochs: u32,
    announcements: VecDeque<Message>,
    announce_at: Nanos,
    /// The time of the last call of `poll_proposal`. Only the leader calls it.
    polled_at: Nanos,
    quorum_watch: QuorumWatch,
    quarantine_requests: QuarantineRequests,
    disputes: DisputeState,
    instructions: PendingInstructions,
}

impl Supervisor {
    /// A supervisor without any records.
    #[must_use]
    pub fn new(roster: Roster, timeouts: SupervisorTimeouts) -> Self {
        Self {
            roster,
            local_sequencers: Vec::new(),
            colocated: Vec::new(),
            timeouts,
            control: ControlState::default(),
            heartbeats: BTreeMap::new(),
            hearing: None,
            acknowledged: BTreeMap::new(),
            restored_at: None,
            fence: None,
            may_begin_log: true,
            may_reserve: false,
            reserved_at: Nanos(0),
            leader: None,
            committed: Seq(0),
            sequencer_detector: FailureDetector::new(timeouts.failover, MAX_SEQUENCER_FACTOR),
            engine_detector: FailureDetector::new(timeouts.failover, MAX_ENGINE_FACTOR),
            engine_ready_since: None,
            hot_engine_since: Nanos(0),
            hot_engine_ready_at: Nanos(0),
            overtaken_since: None,
            lagging_since: None,
            takeover: None,
            highest_promised: Epoch(0),
            used_incarnations: None,
            open_since: None,
            learners: BTreeMap::new(),
            demotion_after: None,
            proposed: None,
            unsuccessful_epochs: 0,
            announcements: VecDeque::new(),
            announce_at: Nanos(0),
            polled_at: Nanos(0),
            quorum_watch: QuorumWatch::default(),
            quarantine_requests: QuarantineRequests::default(),
            disputes: DisputeState::default(),
            instructions: PendingInstructions::default(),
        }
    }

    /// Sets the sequencers that run on this supervisor's host. The supervisor prefers to grant epochs to
    /// other sequencers: if one host ran both leaders, its failure would add a Raft election to the failover
    /// time.
    pub fn set_local_sequencers(&mut self, sequencers: Vec<NodeId>) {
        self.local_sequencers = sequencers;
    }

    /// Whether the latest epoch was granted to a sequencer on this supervisor's host, and another host has a
    /// supervisor.
    #[must_use]
    pub fn is_beside_leading_sequencer(&self) -> bool {
        self.control.highest_grant().is_some_and(|grant| self.local_sequencers.contains(&grant.sequencer))
    }

    /// Sets the (sequencer, engine) pairs that share a process. The supervisor prefers to make both members
    /// of a pair active. That saves each order a network hop, and leaves only one host whose failure clients
    /// notice.
    pub fn set_colocated(&mut self, sequencers_and_engines: Vec<(NodeId, NodeId)>) {
        self.colocated = sequencers_and_engines;
    }

    /// Records that the cluster was restored and that the restored logs end at `last`. The first epoch then
    /// needs only a majority of the loggers instead of all of them.
    pub fn set_restored_at(&mut self, last: Option<Seq>) {
        self.restored_at = last;
    }

    /// Sets the [fencing epoch](crate::fence) of the latest restore or recovery. The control log may lack
    /// decisions that were made before it. So the sequencer and the hot engine are replaced unless their epoch
    /// and term are above the fence, and numbers that the sequenced log uses are taken from that log.
    pub fn set_fence(&mut self, fence: Option<Epoch>) {
        self.fence = fence.filter(|_| !planted(Fault::SkipFence));
    }

    /// The highest epoch that the control log or any logger knows.
    #[must_use]
    pub fn highest_known_epoch(&self) -> Epoch {
        self.control.last_used_epoch().max(self.highest_promised)
    }

    /// Applies the next record of the control log. Returns false if it had no effect.
    pub fn handle_applied(&mut self, now: Nanos, record: &ControlRecord) -> bool {
        if self.proposed.as_ref().is_some_and(|(proposed, _)| proposed == record) {
            self.proposed = None;
        }
        let leading = self.control.highest_grant().map(|grant| (grant.sequencer, grant.nonce));
        let hot = self.control.hot_engine().map(|hot| (hot.engine, hot.token));
        let effective = self.control.apply(record);
        if effective {
            match record {
                ControlRecord::Grant { epoch, why, .. } => {
                    let suspect = leading.filter(|_| *why == ChangeReason::Silent);
                    self.sequencer_detector.replaced = replaced_process(suspect, epoch.0);
                }
                ControlRecord::HotEngine { hot: next, why, .. } => {
                    let suspect = hot.filter(|_| matches!(why, ChangeReason::Silent | ChangeReason::Stalled));
                    self.engine_detector.replaced = replaced_process(suspect, next.term.0);
                }
                _ => {}
            }
            match record {
                ControlRecord::Grant { .. } => {
                    self.unsuccessful_epochs = (self.unsuccessful_epochs + 1).min(MAX_DOUBLINGS + 1);
                    self.leader = Some(LeaderProgress {
                        last_heartbeat: now,
                        last_progress: now,
                        heartbeat: None,
                        has_exited: false,
                    });
                }
                // Every supervisor of this control log must be able to read such records now.
                ControlRecord::Reserve { .. } => (self.reserved_at, self.may_reserve) = (now, true),
                ControlRecord::HotEngine { .. } => self.hot_engine_since = now,
                ControlRecord::Dispute { .. } | ControlRecord::Settle { .. } => self.disputes.reset(now),
                ControlRecord::Instruction(_) => self.handle_accepted_instruction(now),
                ControlRecord::Instructions(_) => {
                    self.handle_accepted_instruction(now);
                    self.allow_pipelining();
                }
                _ => {}
            }
            self.announce_at = now;
        }
        effective
    }

    /// Handles a message of the control group.
    pub fn handle_message(&mut self, now: Nanos, from: NodeId, message: &Message) {
        match message {
            Message::Heartbeat(heartbeat) => {
                if heartbeat.role == Role::Logger {
                    // Also consider the epoch of the last frame. A logger seeded with another site's log has
                    // promised nothing yet, but holds frames from that site's epochs.
                    self.highest_promised =
                        self.highest_promised.max(heartbeat.epoch).max(heartbeat.position.epoch);
                    self.check_for_rollback(now, from, heartbeat);
                }
                let NodeHeartbeat { role, token, epoch, term, ready, .. } = *heartbeat;
                match role {
                    Role::Sequencer => self.sequencer_detector.handle_heartbeat(now, from, token, epoch.0),
                    Role::Engine if ready => {
                        self.engine_detector.handle_heartbeat(now, from, token, term.0);
                        if self.control.hot_engine().is_some_and(|hot| hot.engine == from) {
                            self.hot_engine_ready_at = now;
                        }
                    }
                    _ => {}
                }
                let lag = self.committed.0.saturating_sub(heartbeat.position.seq.0);
                self.heartbeats.insert(from, LastHeartbeat { heartbeat: *heartbeat, at: now, lag });
            }
            Message::Leader(leading) => self.handle_leader_heartbeat(now, *leading),
            Message::UsedIncarnations(used) => self.used_incarnations = Some(used.iter().copied().collect()),
            Message::EngineStopped(stopped) => self.handle_stopped_engine(from, stopped),
            Message::EnginesDiffer(dispute) => self.handle_reported_dispute(now, from, *dispute),
            Message::DisputeFinding(finding) => self.handle_finding(from, *finding),
            Message::HotEngine(hot) if hot.engine == from => {
                self.takeover = self.takeover.into_iter().chain([*hot]).max_by_key(HotEngine::rank);
            }
            _ => {}
        }
    }

    fn handle_leader_heartbeat(&mut self, now: Nanos, leading: LeaderHeartbeat) {
        let granted = self.control.highest_grant();
        let Some(leader) = &mut self.leader else { return };
        if granted.is_none_or(|grant| (grant.epoch, grant.nonce) != (leading.epoch, leading.nonce)) {
            return;
        }
        leader.last_heartbeat = now;
        self.open_since = self.open_since.or(leading.open.then_some(now));
        let idle = leading.open && leading.committed == leading.last;
        if idle || leading.committed.seq > self.committed {
            leader.last_progress = now;
            self.committed = leading.committed.seq;
            if leading.open {
                self.unsuccessful_epochs = 0;
            }
        }
        leader.heartbeat = Some(leading);
        self.handle_committed_commands(leading.operator_commands);
    }

    /// The next record to propose. Only the leader may call this.
    pub fn poll_proposal(&mut self, now: Nanos) -> Option<ControlRecord> {
        self.polled_at = now;
        self.check_quorum(now);
        let overtaken = self.control.hot_engine().is_some_and(|hot| self.highest_known_term(now) > hot.term);
        self.overtaken_since = overtaken.then(|| self.overtaken_since.unwrap_or(now));
        self.lagging_since = self.lagging_since(now);
        self.engine_ready_since = self.engine_ready_since(now);
        if let Some((_, since)) = &self.proposed
            && now.since(*since) < self.timeouts.propose_again
        {
            return None;
        }
        let record = self
            .issue_incarnation(now)
            .or_else(|| self.record_start())
            .or_else(|| self.grant_epoch(now))
            .or_else(|| self.promote_learner(now))
            .or_else(|| self.demote_removed_logger(now))
            .or_else(|| self.decide_about_engines(now))
            .or_else(|| self.reserve_epoch(now))
            .or_else(|| self.accept_instructions(now))?;
        self.proposed = Some((record.clone(), now));
        Some(record)
    }

    /// Proposes the next decision about engines. A supervisor that is cut off from the loggers' heartbeats
    /// proposes nothing, because it cannot tell which engines are alive.
    fn decide_about_engines(&mut self, now: Nanos) -> Option<ControlRecord> {
        if self.is_deaf(now) {
            return None;
        }
        self.record_takeover()
            .or_else(|| self.settle_dispute(now))
            .or_else(|| self.open_dispute(now))
            .or_else(|| self.name_hot_engine(now))
            .or_else(|| self.name_standbys(now))
            .or_else(|| self.quarantine_command(now))
    }

    /// The next message for the control group.
    pub fn poll_announcement(&mut self, now: Nanos) -> Option<Message> {
        if now >= self.announce_at {
            self.announce_at = now.next_period(self.timeouts.announce);
            self.announcements.clear();
            self.announcements.extend(self.control.highest_grant().cloned().map(Message::Granted));
            self.announcements.extend(self.control.hot_engine().map(Message::HotEngine));
            // Only the Raft leader announces a quorum loss. `polled_at == now` is true only on the leader,
            // because only it calls `poll_proposal`, which sets `polled_at`, just before this function.
            let loss = self.quorum_loss().filter(|_| self.polled_at == now);
            self.announcements.extend(loss.cloned().map(Message::QuorumLost));
            // A supervisor that an operator has given up cannot be the Raft leader, so its reservation expires.
            let reserved = self.control.reservation().filter(|_| self.polled_at == now);
            self.announcements.extend(reserved.cloned().map(Message::Reserved));
            self.announcements.extend(self.quarantine_announcement());
            self.announcements.extend(self.dispute_announcement());
            self.announcements.extend(self.quarantine_rejection(now).filter(|_| self.polled_at == now));
            let for_operators = self.operator_announcements(now, self.polled_at == now);
            self.announcements.extend(for_operators);
            for (node, LastHeartbeat { heartbeat, .. }) in &self.heartbeats {
                let issued = self.control.issued_incarnation(*node);
                let news = issued.filter(|issued| {
                    issued.token == heartbeat.token && issued.incarnation > heartbeat.incarnation
                });
                self.announcements.extend(news.map(Message::IncarnationIssued));
            }
        }
        self.announcements.pop_front()
    }

    /// When to poll again if no message arrives: at the next announcement, or when the sequencer would time
    /// out.
    #[must_use]
    pub fn next_deadline(&self, leads: bool) -> Nanos {
        let failure = self.leader.filter(|_| leads).map(|leader| {
            let due = leader.last_heartbeat.saturating_add(self.heartbeat_timeout(&leader));
            // If the sequencer timed out before the last poll and could not be replaced, its deadline is in
            // the past. Retry at the next announcement instead of waking up immediately.
            if due < self.polled_at { self.announce_at } else { due }
        });
        failure.map_or(self.announce_at, |due| due.min(self.announce_at))
    }

    /// The state after all applied records.
    #[must_use]
    pub fn control(&self) -> &ControlState {
        &self.control
    }

    /// The last heartbeat of the current epoch's sequencer.
    #[must_use]
    pub fn leader_heartbeat(&self) -> Option<LeaderHeartbeat> {
        self.leader.and_then(|leader| leader.heartbeat)
    }

    /// Whether a sequencer or engine may hold frames that a restore or a recovery has given up. It does not if
    /// it has no frames, or has applied one from after the fence.
    fn may_hold_lost_frames(&self, heartbeat: NodeHeartbeat) -> bool {
        heartbeat.position != Position::GENESIS && Some(heartbeat.position.epoch) <= self.fence
    }

    /// How many committed commands a node had not applied at its last heartbeat. A node that was never heard
    /// has the highest lag.
    fn lag_of(&self, node: NodeId) -> u64 {
        self.heartbeats.get(&node).map_or(u64::MAX, |last| last.lag)
    }

    /// The last heartbeat of a node, if it is not older than the failover timeout.
    fn heartbeat_of(&self, now: Nanos, node: NodeId) -> Option<NodeHeartbeat> {
        let last = self.heartbeats.get(&node)?;
        (now.since(last.at) < self.timeouts.failover).then_some(last.heartbeat)
    }
}

fn replaced_process(suspect: Option<(NodeId, u64)>, since: u32) -> Option<ReplacedProcess> {
    suspect.map(|(node, token)| ReplacedProcess { node, token, since })
}
