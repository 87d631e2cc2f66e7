//! The sequencer's duty cycle and its three roles.
//!
//! - A *standby* follows the leader's log, so that it has little to fetch after a failover.
//! - A *candidate* has been granted an epoch. It collects the loggers' promises and adopts the most
//!   up-to-date log.
//! - A *leader* sequences commands until it learns of a later epoch or its clock is no longer confirmed.
//!
//! A grant names one process, so a restarted sequencer never resumes its old epoch, and each epoch has a
//! single writer. The leader publishes frames without waiting for earlier ones to commit, up to
//! `max_uncommitted`, which operators' commands may exceed. It applies its own frames to its state only when
//! they commit, exactly as a standby does, so it can step down without rolling anything back.

mod administration;
mod candidate;
mod fitness;
mod handover;
mod standby;
mod waking;

use crate::command_sequencer::CommandSequencer;
use crate::committed_state::{CommittedState, FrameUpdate};
use crate::gateway_monitor::GatewayMonitor;
use crate::recent_frames::RecentFrames;
use crate::settings::SequencerSettings;
use crate::snapshot_schedule::SnapshotSchedule;
use crate::stamp::Stamper;
use anyhow::Context;
use app::{Agenda, Takeover};
use archive::CatchUp;
use bus::mold::{Packet, RequestPacket};
use bus::{Delivery, Publication, Session, Socket, StreamKind, Subscription, Transport};
use candidate::{AdoptedLog, CandidateState};
use cluster::status::{Detail, Traffic};
use cluster::{
    Candidacy, Closure, ClosureReason, CommittedStream, GatewayInstance, Grant, HistoryMismatch,
    LeaderHeartbeat, LoggerQuorum, Message, NodeHeartbeat, OperatorCommand, PrepareResponse, Quarantine,
    Role, StreamState,
};
use handover::Handover;
use node::status::{StatusReport, traffic_of};
use node::{ControlGroup, Duty, StatusPublisher, StreamPosition};
pub use standby::check_snapshot;
use std::collections::BTreeMap;
use std::os::fd::RawFd;
use wire::command::{
    AdoptedHistory, CommitStart, EpochOpen, EpochStart, Presence, RulesVersion, Snapshot, Tick,
};
use wire::operators::OperatorAction;
use wire::{Ack, Epoch, Frame, Incarnation, Nanos, NodeId, Position, Rules, Term, command};

/// The maximum number of datagram batches read from a socket per cycle, before the sequenced frames are sent.
const MAX_BATCHES_PER_CYCLE: usize = 4;
/// The size of the window of past chain hashes. The minimum suffices, because a sequencer never looks one up.
const CHAIN_WINDOW_LEN: usize = 1;

/// The sequencer's sockets and streams.
#[derive(Debug)]
pub struct SequencerPorts<T: Transport> {
    /// The control group: grants, promises, the leader's heartbeats.
    pub control: ControlGroup<T::Socket>,
    /// The loggers' acknowledgements.
    pub acks: T::Socket,
    /// The gateways' commands.
    pub commands: T::Socket,
    /// The stream on which this sequencer publishes frames while it leads.
    pub publication: T::Publication,
    /// Receives the leader's frames as a standby, or a logger's log as a candidate.
    pub subscription: T::Subscription,
    /// Decides from where committed frames are read: the stream, the loggers' logs, or a snapshot.
    pub catch_up: CatchUp,
    /// Publishes the sequencer's status.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// The role of this process at the moment.
#[derive(Debug)]
enum SequencerState {
    /// Following the leader's log.
    Standby,
    /// Collecting promises and fetching the most up-to-date log for a granted epoch.
    Candidate(Box<CandidateState>),
    /// Sequencing commands.
    Leader(Box<LeaderState>),
}

/// The state that a sequencer keeps only while it leads an epoch.
#[derive(Debug)]
struct LeaderState {
    grant: Grant,
    parent: Position,
    sequencer: CommandSequencer,
    snapshots: SnapshotSchedule,
    gateway_monitor: GatewayMonitor,
    /// Whether `EpochOpen` has been sequenced. Also true if the epoch does not need one.
    is_open_stamped: bool,
    /// The positions for which the log already contains a `Quarantine` frame.
    quarantined: Vec<Position>,
    /// The number of the last operator command that was sequenced or skipped.
    last_operator_command: u64,
    /// Operator commands from [`Message::LaterOperatorCommands`] by their numbers, while they wait for their predecessor
    /// or for capacity.
    later_operator_commands: BTreeMap<u64, OperatorCommand>,
    /// The active rules.
    rules: Rules,
}

/// A sequencer, generic over the transport.
#[derive(Debug)]
pub struct SequencerNode<T: Transport> {
    settings: SequencerSettings,
    ports: SequencerPorts<T>,
    state: SequencerState,
    /// The last heartbeat from the leader that this standby follows.
    leader_heartbeat: Option<LeaderHeartbeat>,
    leader_heartbeat_at: Nanos,
    /// The followed leader, until it is known to have exited or stepped down.
    live_leader: Option<NodeId>,
    /// The epoch that is reserved for this process, and when the supervisors last announced it.
    reservation: Option<(Grant, Nanos)>,
    /// While this is set, a leader sequences nothing.
    handover: Option<Handover>,
    recent_frames: RecentFrames,
    /// Buffers received and locally sequenced frames until they commit.
    following: CommittedStream<FrameUpdate>,
    committed_state: CommittedState,
    /// Whether this sequencer's state must not be reported as committed yet. This is set when it loads a
    /// snapshot while an operator is recovering the cluster from data loss, because the surviving logs may
    /// lack frames that the snapshot covers. It is cleared once this sequencer leads an epoch that has
    /// started to commit.
    is_unproven: bool,
    /// Quarantined commands, as the supervisors report them.
    quarantined: Vec<Quarantine>,
    /// Operator commands that are not committed yet, in their order, as the supervisors report them.
    operator_commands: Vec<OperatorCommand>,
    /// The highest epoch known. Grants and heartbeats of lower ones are ignored.
    highest_epoch: Epoch,
    next_leader_heartbeat_at: Nanos,
    next_heartbeat_at: Nanos,
    /// The next timer deadline. Until then, a cycle with no other input only sequences and publishes
    /// commands.
    due: Nanos,
    traffic: Traffic,
    /// The offset added to the process's monotonic clock to produce timestamps.
    clock_step: cluster::ClockOffset,
    quorum: LoggerQuorum,
    /// Whether this sequencer leads, but receives heartbeats from too few loggers.
    is_deaf: bool,
    /// The readiness reported in this sequencer's last heartbeat.
    was_ready: bool,
    /// Whether this sequencer's last heartbeat reported that it is starved of CPU time.
    was_starved: bool,
    /// When a graceful shutdown began, if one is in progress.
    shutdown_began_at: Option<Nanos>,
    /// When another sequencer last reported that it is ready to lead.
    successor_heard_at: Option<Nanos>,
    /// Whether a newly started gateway is waiting for the supervisors to issue its incarnation number. The
    /// leader then tells them which numbers the log already contains (`UsedIncarnations`).
    are_incarnations_wanted: bool,
    /// The rules in this sequencer's last `ActiveRules`.
    announced_rules: Rules,
}

impl<T: Transport> SequencerNode<T> {
    /// Creates a standby with an empty log.
    pub fn new(settings: SequencerSettings, agenda: Box<dyn Agenda>, mut ports: SequencerPorts<T>) -> Self {
        // Incoming frames need not wake the thread: a leader ignores them, and a standby is not
        // latency-sensitive.
        ports.subscription.set_wakeups(false);
        Self {
            quorum: LoggerQuorum::new(settings.failover),
            is_deaf: false,
            settings,
            ports,
            state: SequencerState::Standby,
            leader_heartbeat: None,
            leader_heartbeat_at: Nanos(0),
            live_leader: None,
            reservation: None,
            handover: None,
            recent_frames: RecentFrames::default(),
            following: CommittedStream::new(Position::GENESIS, CHAIN_WINDOW_LEN),
            committed_state: CommittedState { stream_state: StreamState::default(), agenda },
            is_unproven: false,
            quarantined: Vec::new(),
            operator_commands: Vec::new(),
            highest_epoch: Epoch(0),
            next_leader_heartbeat_at: Nanos(0),
            next_heartbeat_at: Nanos(0),
            due: Nanos(0),
            traffic: Traffic::default(),
            clock_step: cluster::ClockOffset(0),
            was_ready: false,
            was_starved: false,
            shutdown_began_at: None,
            successor_heard_at: None,
            are_incarnations_wanted: false,
            announced_rules: Rules(0),
        }
    }

    /// Whether this sequencer is the leader.
    #[must_use]
    pub fn leads(&self) -> bool {
        matches!(self.state, SequencerState::Leader(_))
    }

    /// The last position before this sequencer's epoch, or `None` if it is not the leader.
    #[must_use]
    pub fn parent(&self) -> Option<Position> {
        match &self.state {
            SequencerState::Leader(leader) => Some(leader.parent),
            _ => None,
        }
    }

    /// The position of the last frame sequenced or received.
    #[must_use]
    pub fn position(&self) -> Position {
        self.following.last()
    }

    /// The last position known to be committed.
    #[must_use]
    pub fn committed(&self) -> Position {
        if self.is_unproven { Position::GENESIS } else { self.following.committed() }
    }

    /// The epoch that this sequencer leads or follows.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.following.epoch()
    }

    /// The outgoing frame stream, exposed so that the service can keep serving retransmissions during
    /// shutdown.
    pub fn publication(&mut self) -> &mut T::Publication {
        &mut self.ports.publication
    }

    fn receive_control(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut inbox = Vec::new();
        let work = self
            .ports
            .control
            .poll(now, &mut |from, message| inbox.push((from, message)))
            .context("cannot receive from the control group")?;
        for (from, message) in inbox {
            match message {
                Message::Granted(grant) => self.handle_grant(now, grant),
                Message::Reserved(reserved) => self.handle_reservation(now, reserved),
                Message::PrepareResponse(response) => self.handle_prepare_response(now, &response),
                Message::Leader(leading) => {
                    self.schedule_reads();
                    HistoryMismatch::check_leader(&leading, self.following.epoch(), self.committed())?;
                    self.handle_leading(now, from, leading);
                }
                // The quarantine list is append-only, so a shorter list is stale.
                Message::Quarantined(list) if list.len() > self.quarantined.len() => self.quarantined = list,
                Message::OperatorCommands(list) => self.operator_commands = list,
                Message::LaterOperatorCommands(list) => {
                    if let SequencerState::Leader(leader) = &mut self.state {
                        leader
                            .later_operator_commands
                            .extend(list.into_iter().map(|command| (command.number, command)));
                    }
                }
                Message::TakeSnapshot => {
                    if let SequencerState::Leader(leader) = &mut self.state {
                        leader.snapshots.request();
                    }
                }
                Message::Heartbeat(heartbeat) if heartbeat.role == Role::Sequencer => {
                    self.handle_sequencer_heartbeat(now, &heartbeat);
                    self.check_leader_left(from, &heartbeat);
                }
                Message::Heartbeat(heartbeat) if heartbeat.role == Role::Logger => {
                    self.quorum.handle_heartbeat(now, from);
                }
                Message::Heartbeat(heartbeat) if heartbeat.role == Role::Gateway => {
                    self.are_incarnations_wanted |= heartbeat.incarnation == Incarnation(0);
                    if let SequencerState::Leader(leader) = &mut self.state {
                        leader.gateway_monitor.handle_heartbeat(now, from, heartbeat.incarnation);
                    }
                }
                _ => {}
            }
        }
        for sequencer in self.ports.control.exits().to_vec() {
            self.handle_exit(now, sequencer);
        }
        self.check_clock();
        self.check_hearing(now);
        Ok(work)
    }

    /// Acts on the grant of a newer epoch. It ends this sequencer's current role, and makes it a candidate if it
    /// names this process.
    fn accept_grant(&mut self, now: Nanos, grant: Grant) {
        self.step_down(grant.epoch);
        if !self.is_own(&grant) {
            return;
        }
        // Apply everything committed so far. The candidacy builds on the committed position, which must not move
        // until the epoch begins.
        self.apply_committed();
        if grant.adopted == AdoptedHistory::MayLack && self.following.last() != Position::GENESIS {
            tracing::warn!(epoch = %grant.epoch, "this process may hold discarded frames: it starts from the loggers' logs");
            self.discard_state();
        }
        let committed = self.committed();
        tracing::info!(epoch = %grant.epoch, loggers = %grant.loggers, quorum = %grant.quorum.voters(), %committed, "granted an epoch; asking the loggers for their promises");
        self.subscribe_to_history(grant.epoch);
        let adopted_log = AdoptedLog::new(committed, self.settings.max_uncommitted.deep);
        let tail = adopted_log.continued_with(std::mem::take(&mut self.recent_frames).after(committed.seq));
        let candidacy =
            Candidacy::new(grant, committed, self.settings.candidate_timeouts, now).with_tail(tail.last());
        self.state =
            SequencerState::Candidate(Box::new(CandidateState { candidacy, adopted_log, tail, fetch: None }));
    }

    /// Discards all state derived from the log, as if the process had just started.
    fn discard_state(&mut self) {
        self.following = CommittedStream::new(Position::GENESIS, CHAIN_WINDOW_LEN);
        self.committed_state.restore(StreamState::default(), &[]);
        self.is_unproven = false;
    }

    /// Becomes a standby and ignores epochs below `epoch` from now on.
    fn step_down(&mut self, epoch: Epoch) {
        self.highest_epoch = epoch;
        (self.leader_heartbeat, self.live_leader) = (None, None);
        self.handover.take_if(|handover| handover.epoch() <= epoch);
        self.ports.catch_up.stop();
        match std::mem::replace(&mut self.state, SequencerState::Standby) {
            SequencerState::Standby => {}
            SequencerState::Candidate(candidate) => {
                let own = candidate.candidacy.grant().epoch;
                tracing::warn!(%own, later = %epoch, "another epoch was granted before this one began");
                self.subscribe_to_history(epoch);
            }
            SequencerState::Leader(leader) => {
                tracing::warn!(own = %leader.grant.epoch, later = %epoch, uncommitted = self.following.uncommitted(), "another epoch was granted: stamping ends here");
                // The next leader may truncate the uncommitted tail. Drop it from the retransmission ring, so
                // that it is never resent, even if this process leads again later.
                let session = self.settings.names.of(StreamKind::Sequenced, leader.grant.epoch);
                self.ports.publication.begin_session(session, self.committed().seq.next().0);
                self.ports.publication.set_muted(true);
            }
        }
        if self.is_unproven {
            self.discard_state();
        }
    }

    /// Switches the subscription to the MoldUDP64 session in which loggers send their logs to the candidate
    /// for `epoch`. This discards frames from earlier leaders that are still in flight.
    fn subscribe_to_history(&mut self, epoch: Epoch) {
        let next = self.following.committed().seq.next();
        self.ports.subscription.begin_session(self.settings.names.of(StreamKind::History, epoch), next.0);
    }

    fn handle_prepare_response(&mut self, now: Nanos, response: &PrepareResponse) {
        if let SequencerState::Candidate(candidate) = &mut self.state {
            candidate.candidacy.handle_response(now, response);
        }
    }

    fn receive_acks(&mut self) -> anyhow::Result<usize> {
        let Self { state, following, ports, settings, .. } = self;
        // A candidate ignores acknowledgements. It fetches the log from the position that was committed when
        // its epoch was granted, so its commit index must not move until the epoch begins.
        let counts = !matches!(state, SequencerState::Candidate(_));
        let mut handle = |ack: Option<Ack>| {
            if let Some(ack) = ack.filter(|ack| counts && ack.cluster == settings.cluster) {
                following.handle_ack(&ack);
            }
        };
        handle(ports.subscription.take_ack());
        let mut work = 0;
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let received = ports
                .acks
                .recv(&mut |_, bytes| handle(Ack::read(bytes).ok()))
                .context("cannot receive acknowledgements")?;
            work += received;
            if received == 0 {
                break;
            }
        }
        self.apply_committed();
        Ok(work)
    }

    /// Applies the frames that are newly committed.
    fn apply_committed(&mut self) {
        while let Some((_, entry)) = self.following.poll_committed() {
            self.committed_state.apply(entry);
        }
        self.ports.publication.release_below(self.following.committed().seq.next().0);
        self.ports.publication.set_rules(self.committed_state.stream_state.cluster_rules());
        self.recent_frames.trim(self.following.committed().seq, self.following.last().seq);
        self.is_unproven &= !(self.leads() && self.following.commit_tracker().is_open());
    }

    /// Receives frames: the leader's stream for a standby, or the log to adopt for a candidate.
    fn receive_stream(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = match &mut self.state {
            SequencerState::Standby => self.catch_up(now)? + self.receive_from_leader(now)?,
            SequencerState::Candidate(_) => self.fetch_best_log(now)? + self.receive_from_holder(now)?,
            // A leader receives its own frames, and drops them.
            SequencerState::Leader(_) => self
                .ports
                .subscription
                .poll(now, &mut |_, _| Delivery::Refused)
                .context("cannot receive the sequenced stream")?,
        };
        work += self.poll_handover(now);
        work += self.advance_candidacy(now)?;
        Ok(work)
    }

    /// Turns the candidate into the leader. The new epoch continues the adopted log, which ends at `parent`.
    fn begin(&mut self, now: Nanos, parent: Position) -> anyhow::Result<()> {
        let SequencerState::Candidate(candidate) =
            std::mem::replace(&mut self.state, SequencerState::Standby)
        else {
            unreachable!("only a candidate begins an epoch")
        };
        let CandidateState { candidacy, adopted_log, .. } = *candidate;
        self.ports.catch_up.stop();
        let grant = candidacy.grant().clone();
        self.assert_may_lead(&grant);
        let (time, clock_step) = (self.time(now), self.clock_step);
        let Self { following, ports, settings, committed_state, .. } = self;
        // Passing `GENESIS` drops all buffered uncommitted frames. The adopted log replaces them.
        following.handle_epoch(grant.epoch, Position::GENESIS);
        let (mut stream_state, mut adopted) = (committed_state.stream_state.clone(), Vec::new());
        for (position, entry) in adopted_log.entries() {
            following.adopt(position, entry.clone());
            stream_state.apply(entry.entry);
            adopted.push(entry.logged);
        }
        let session = settings.names.of(StreamKind::Sequenced, grant.epoch);
        ports
            .subscription
            .begin_session(settings.names.of(StreamKind::History, grant.epoch), parent.seq.0 + 1);
        ports.publication.begin_session(session, adopted_log.tail_begins_at());
        ports.publication.set_muted(false);
        // Republish the tail of the adopted log, so that followers that lack it need not request
        // retransmission.
        for frame in adopted_log.tail() {
            ports.publication.publish_frame(frame);
        }
        // Scheduled commands that fell due after the log's last timestamp were missed and must still be
        // sequenced. A new log has missed none, so start from the current time.
        let since = if parent == Position::GENESIS { time } else { stream_state.timestamp() };
        if let Some(reason) = closure_reason(&grant) {
            stream_state.close(Closure { reason, epoch: grant.epoch, after: parent.seq, since });
        }
        if let Some(closure) = stream_state.closure() {
            tracing::warn!("the cluster is {closure}. {}", cluster::closure::NEXT_STEP);
        }
        let mut stamper = Stamper::new(settings.node, grant.epoch, parent, stream_state.timestamp());
        stamper.set_clock_step(clock_step);
        let gateways = settings.gateways.keys().copied();
        let mut sequencer =
            CommandSequencer::new(settings.schema, stamper, gateways, &stream_state, settings.gap);
        let rules =
            if stream_state.has_rules() { stream_state.rules() } else { settings.schema.newest_rules() };
        let log = Takeover { adopted: &adopted, rules, founded: stream_state.founding_commands(), since };
        let founding = committed_state.agenda.begin(time, log);
        sequencer.set_time_limit(committed_state.agenda.barrier());
        let is_open_stamped = grant.opening == CommitStart::AtStart;
        tracing::info!(epoch = %grant.epoch, %parent, adopted = adopted_log.len(), "epoch begun");
        let quarantined = stream_state.quarantined().to_vec();
        let snapshots = SnapshotSchedule::new(settings.snapshots, stream_state.last_snapshot().seq, now);
        let gateway_monitor = GatewayMonitor::new(settings.silence_timeout, &stream_state, now);
        let last_operator_command = stream_state.last_operator_command();
        let leader = LeaderState {
            grant,
            parent,
            sequencer,
            snapshots,
            gateway_monitor,
            is_open_stamped,
            quarantined,
            last_operator_command,
            later_operator_commands: BTreeMap::new(),
            rules,
        };
        self.state = SequencerState::Leader(Box::new(leader));
        self.stamp_epoch_start(now, &stream_state)?;
        self.stamp_all(now, &founding)?;
        self.next_leader_heartbeat_at = now;
        Ok(())
    }

    fn stamp_epoch_start(&mut self, now: Nanos, stream_state: &StreamState) -> anyhow::Result<()> {
        let SequencerState::Leader(leader) = &self.state else { return Ok(()) };
        let (loggers, logger_count) = leader.grant.loggers.to_members();
        let start = EpochStart {
            parent_epoch: leader.parent.epoch,
            sequencer: self.settings.node,
            logger_count,
            parent_seq: leader.parent.seq,
            parent_chain: leader.parent.chain,
            nonce: leader.grant.nonce,
            cluster: self.settings.cluster,
            loggers,
            opening: leader.grant.opening,
            adopted: leader.grant.adopted,
            reserved: closure_reason(&leader.grant).map_or([0; 6], ClosureReason::mark),
        };
        self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &start, out))?;
        if !stream_state.has_rules() {
            let schema = self.settings.schema;
            let rules = match schema.name() {
                Some(_) => cluster::schema::service_activation(schema.newest_rules()),
                None => RulesVersion { rules: schema.newest_rules(), reserved: [0; 4] },
            };
            self.stamp_own(|sequencer, out| {
                sequencer.stamp_command(now, &rules, out);
                sequencer.handle_activation(&rules);
            })?;
        }
        Ok(())
    }

    /// Calls `stamp` to sequence commands. Each resulting frame is published, and then buffered until it
    /// commits, just as a standby buffers the frames that it receives.
    fn stamp_own<R>(
        &mut self,
        stamp: impl FnOnce(&mut CommandSequencer, &mut dyn FnMut(&[u8])) -> R,
    ) -> anyhow::Result<R> {
        let Self { state, following, ports, .. } = self;
        let SequencerState::Leader(leader) = state else { unreachable!("only a leader stamps") };
        let mut mismatch = None;
        let result = stamp(&mut leader.sequencer, &mut |bytes| {
            ports.publication.publish_frame(bytes);
            mismatch = mismatch.or(buffer_own_frame(following, bytes));
        });
        match mismatch {
            Some(error) => Err(error.into()),
            None => Ok(result),
        }
    }

    fn receive_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let time = self.time(now);
        let (is_leaving, max_uncommitted) = (self.handover.is_some(), self.max_uncommitted());
        let Self { state, following, ports, settings, traffic, .. } = self;
        let mut work = 0;
        let mut mismatch = None;
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let SequencerPorts { commands, publication, .. } = ports;
            let received = commands
                .recv_shared(&mut |_, bytes, verdict| {
                    traffic.datagrams += 1;
                    let bytes = verdict.unpacked(bytes).unwrap_or_default();
                    let Some((instance, packet)) = parse_command_packet(settings.names.tag, bytes) else {
                        traffic.unusable += 1;
                        return;
                    };
                    let SequencerState::Leader(leader) = state else { return };
                    let capacity = match is_leaving || leader.sequencer.time_limit() <= time {
                        // A scheduled command, such as a market open, is due. Queue incoming requests until
                        // that command has been sequenced, so that they cannot overtake it.
                        true => 0,
                        false => max_uncommitted.saturating_sub(following.uncommitted_slots()),
                    };
                    let handled = leader.sequencer.handle_packet(now, instance, &packet, capacity, &mut |frame| {
                        publication.publish_frame(frame);
                        mismatch = mismatch.or(buffer_own_frame(following, frame));
                    });
                    if let Err(violation) = handled {
                        tracing::error!(%violation, "a gateway broke the protocol: no more commands of this incarnation are accepted; restart it");
                    }
                })
                .context("cannot receive commands")?;
            work += received;
            if received == 0 {
                break;
            }
        }
        match mismatch {
            Some(error) => Err(error.into()),
            None => Ok(work),
        }
    }

    fn publish(&mut self, now: Nanos) -> anyhow::Result<usize> {
        self.ports.publication.do_work(now).context("cannot publish the sequenced stream")
    }

    /// The limit on uncommitted commands under the committed rules, in [slots](wire::slots).
    fn max_uncommitted(&self) -> usize {
        self.settings.max_uncommitted.under(self.committed_state.stream_state.cluster_rules())
    }

    /// How many more slots may be sequenced before the limit on uncommitted commands is reached.
    fn capacity(&self) -> usize {
        self.max_uncommitted().saturating_sub(self.following.uncommitted_slots())
    }

    /// Does the leader's work outside the fast path: sequences queued and self-originated commands, and asks
    /// gateways to retransmit missing ones.
    fn lead(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        if self.handover.is_some() {
            return Ok(0);
        }
        let mut work = 0;
        if !leader.is_open_stamped && leader.grant.started {
            leader.is_open_stamped = true;
            self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &EpochOpen {}, out))?;
            work += 1;
        }
        // These go before the gateways' queued commands, which under overload use up all remaining capacity.
        work += self.stamp_steps(now)?;
        work += self.stamp_agenda(now)?;
        work += self.stamp_quarantines(now)?;
        work += self.stamp_operator_commands(now)?;
        let capacity = self.capacity();
        work += self.stamp_queued_commands(now, capacity)?;
        // A gateway's silence must follow its queued orders in the log, or cancel-on-disconnect would miss them.
        work += self.stamp_gateway_presence(now)?;
        work += self.stamp_snapshot_marker(now, capacity)? + self.request_missing_commands(now)?;
        Ok(work)
    }

    /// Sequences up to `capacity` of the gateways' queued commands, or a `Tick` if the log has been idle.
    fn stamp_queued_commands(&mut self, now: Nanos, capacity: usize) -> anyhow::Result<usize> {
        let (time, tick_interval) = (self.time(now), self.settings.tick_interval);
        let SequencerState::Leader(leader) = &self.state else { return Ok(0) };
        // Nothing may overtake a scheduled command that is due.
        if capacity == 0 || leader.sequencer.time_limit() <= time {
            return Ok(0);
        }
        self.stamp_own(|sequencer, out| match sequencer.drain(now, capacity, out) {
            Ok(0) if time.since(sequencer.idle_since()) >= tick_interval => {
                sequencer.stamp_command(now, &Tick {}, out);
                1
            }
            Ok(stamped) => stamped,
            Err(violation) => {
                tracing::error!(%violation, "a gateway broke the protocol: no more commands of this incarnation are accepted; restart it");
                1
            }
        })
    }

    /// Records the next newly quarantined position in the log, so that a replay of the log alone also skips
    /// that command.
    fn stamp_quarantines(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let capacity = self.capacity();
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let news = self.quarantined.iter().find(|entry| !leader.quarantined.contains(&entry.position));
        let Some(&Quarantine { position, by, why }) = news.filter(|_| capacity > 0) else { return Ok(0) };
        leader.quarantined.push(position);
        let Position { epoch, seq, chain } = position;
        let body =
            command::Quarantine { seq, chain, epoch, reserved: [0; 4], act: OperatorAction { by, why } };
        self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &body, out))?;
        tracing::warn!(%position, %by, %why, "the stream now marks this command as quarantined");
        Ok(1)
    }

    /// Sequences pending operator commands, using their numbers to skip any that the log already contains.
    ///
    /// The first datagram of them is exempt from the limit on uncommitted commands, so that a halt or a kill switch
    /// never waits for members' traffic. That datagram also bounds the excess. Later commands need capacity, but get it
    /// before the gateways do.
    fn stamp_operator_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut first = std::mem::take(&mut self.operator_commands).into_iter();
        let mut work = 0;
        while let Some(command) = &first.next().or_else(|| self.next_later_operator_command()) {
            // Dropping the rest of the list is safe, because the supervisors resend each command until it
            // commits.
            let SequencerState::Leader(leader) = &mut self.state else { break };
            if !leader.is_open_stamped {
                break;
            }
            if command.number <= leader.last_operator_command {
                continue;
            }
            leader.last_operator_command = command.number;
            let (number, was_closed) = (command.number, leader.sequencer.is_closed());
            if !self.is_supported_by_engines(command) {
                continue;
            }
            let stamped = self.stamp_own(|sequencer, out| {
                let before = sequencer.last_time();
                sequencer
                    .stamp_operator_command(now, command, out)
                    .map(|position| (position, sequencer.last_time() < before))
            })?;
            if stamped.is_some_and(|(_, went_back)| went_back) {
                cluster::invariant!(
                    command.command.kind == wire::ClusterCommandKind::ResetTime as u8,
                    "the timestamp of frame {} goes backwards without a ResetTime",
                    self.following.last()
                );
                self.handle_time_reset(now);
            }
            if let SequencerState::Leader(leader) = &mut self.state
                && was_closed
                && !leader.sequencer.is_closed()
            {
                // Release 0.6.0 cannot read the snapshots of a closed cluster, and a rollback needs one that it can.
                leader.snapshots.request();
                tracing::warn!("an operator has opened the cluster");
            }
            match stamped.map(|(position, _)| position) {
                Some(position) => tracing::info!(%position, number, "an operator's command is sequenced"),
                None => {
                    tracing::error!(
                        number,
                        "an operator has sent a command that this build does not know: it is skipped. Run the release that all supervisors run"
                    );
                }
            }
            work += 1;
        }
        Ok(work)
    }

    /// Takes the operator command that directly follows the last sequenced one, if it has arrived and there is capacity.
    fn next_later_operator_command(&mut self) -> Option<OperatorCommand> {
        let capacity = self.capacity();
        let SequencerState::Leader(leader) = &mut self.state else { return None };
        let next = leader.last_operator_command + 1;
        // The supervisors repeat commands until they commit, so some are already sequenced.
        leader.later_operator_commands.retain(|number, _| *number >= next);
        if capacity == 0 { None } else { leader.later_operator_commands.remove(&next) }
    }

    /// Records in the log that a gateway has gone silent or come back. Cancel-on-disconnect for its clients
    /// depends on this.
    fn stamp_gateway_presence(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let capacity = self.capacity();
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let Some(change) =
            (leader.is_open_stamped && capacity > 0).then(|| leader.gateway_monitor.poll(now)).flatten()
        else {
            return Ok(0);
        };
        self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &change, out))?;
        let (gateway, incarnation) = (change.gateway, change.incarnation);
        match change.presence {
            Presence::Silent => {
                tracing::warn!(%gateway, %incarnation, "a gateway is silent: its clients count as disconnected");
            }
            Presence::Heard => tracing::info!(%gateway, %incarnation, "a gateway is reachable"),
        }
        Ok(1)
    }

    /// Sequences a `Snapshot` marker if one is due. Engines take the snapshot after executing the marker.
    fn stamp_snapshot_marker(&mut self, now: Nanos, capacity: usize) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &self.state else { return Ok(0) };
        let (at, batched) = (leader.sequencer.position().seq, leader.sequencer.counters().batched);
        let Some(why) =
            leader.snapshots.due(now, at, batched).filter(|_| leader.is_open_stamped && capacity > 0)
        else {
            return Ok(0);
        };
        let body = Snapshot { why, reserved: [0; 7] };
        let at = self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &body, out))?;
        tracing::info!(%at, ?why, "a snapshot is due: its position is stamped");
        if let SequencerState::Leader(leader) = &mut self.state {
            leader.snapshots.handle_snapshot(now, at.seq, batched);
        }
        Ok(1)
    }

    fn request_missing_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let mut work = 0;
        while let Some((instance, request)) = leader.sequencer.poll_request(now) {
            work += 1;
            self.traffic.repaired += u64::from(request.count);
            let session = self.settings.names.of_gateway(instance).to_bytes();
            let packet = RequestPacket { session, first: request.first, count: request.count }.to_bytes();
            if let Some(gateway) = self.settings.gateways.get(&instance.gateway) {
                self.ports
                    .commands
                    .send_to(&packet, *gateway)
                    .context("cannot request commands from a gateway")?;
            }
        }
        Ok(work)
    }

    fn send_heartbeats(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        let is_heartbeat_due = self.leads() && now >= self.next_leader_heartbeat_at;
        if is_heartbeat_due {
            // Read pending acknowledgements first, so that the heartbeat carries the latest commit index.
            self.schedule_reads();
            self.receive_acks()?;
        }
        if let SequencerState::Leader(leader) = &self.state
            && is_heartbeat_due
        {
            self.next_leader_heartbeat_at = now.next_period(self.settings.leader_heartbeat_interval);
            self.assert_may_lead(&leader.grant);
            cluster::invariant!(
                leader.sequencer.position() == self.following.last(),
                "the leader has sequenced up to {}, but tracks commits up to {}",
                leader.sequencer.position(),
                self.following.last()
            );
            let commit = self.following.commit_tracker();
            let leading = LeaderHeartbeat {
                epoch: leader.grant.epoch,
                nonce: leader.grant.nonce,
                parent: leader.parent,
                last: self.following.last(),
                committed: self.committed(),
                start_held: commit.start_is_held(),
                open: commit.is_open(),
                operator_commands: if self.is_unproven {
                    0
                } else {
                    self.committed_state.stream_state.last_operator_command()
                },
            };
            self.ports.control.send(Message::Leader(leading));
            if leading.open && !self.is_unproven && std::mem::take(&mut self.are_incarnations_wanted) {
                let used = self
                    .committed_state
                    .stream_state
                    .gateways()
                    .map(|(gateway, progress)| (gateway, progress.incarnation));
                self.ports.control.send(Message::UsedIncarnations(used.collect()));
            }
            work += 1;
        }
        let ready = self.is_ready();
        if now >= self.next_heartbeat_at || ready != self.was_ready {
            let is_starved = self.check_starvation();
            self.was_ready = ready;
            self.next_heartbeat_at = now.next_period(self.settings.heartbeat_interval);
            let heartbeat = NodeHeartbeat {
                role: Role::Sequencer,
                token: self.settings.token,
                incarnation: Incarnation(0),
                epoch: self.highest_epoch,
                position: self.committed(),
                ready,
                term: Term(0),
                digest: None,
            };
            self.ports.control.send(Message::Heartbeat(heartbeat.with_starvation(is_starved)));
            work += 1;
        }
        let rules = self.committed_state.stream_state.cluster_rules();
        let is_status_due = self.ports.status_publisher.is_due(now);
        if (is_status_due || rules != self.announced_rules)
            && self.leads()
            && !self.is_unproven
            && rules.reserves_epochs()
        {
            self.announced_rules = rules;
            self.ports.control.send(Message::ActiveRules(rules));
        }
        if is_status_due {
            let report = self.status(now);
            self.ports.status_publisher.set_log_ahead(match &self.state {
                SequencerState::Leader(leader) => leader.sequencer.last_time().since(self.time(now)),
                _ => Nanos(0),
            });
            let closure = self.committed_state.stream_state.closure().filter(|_| self.leads());
            self.ports.status_publisher.set_closure(closure);
            self.ports.status_publisher.publish(now, report);
            // Only the exchange's log has an audit trail.
            let is_audited = self.leads() && self.settings.schema.name().is_none();
            if is_audited && rules.audits_operators() {
                self.ports.control.send(Message::AcceptsAuditNotes);
            }
            if is_audited && rules.audits_operator_changes() {
                self.ports.control.send(Message::AcceptsOperatorNotes);
            }
            work += 1;
        }
        Ok(work)
    }

    fn status(&self, now: Nanos) -> StatusReport {
        let received = traffic_of(&self.ports.subscription.stats());
        let (counters, gateways, duplicates) = match &self.state {
            SequencerState::Leader(leader) => {
                (leader.sequencer.counters(), leader.sequencer.open_gateways(), leader.sequencer.duplicates())
            }
            _ => Default::default(),
        };
        let own = Traffic { delivered: counters.stamped, duplicates, ..self.traffic };
        StatusReport {
            epoch: self.following.epoch(),
            position: self.following.last(),
            lag: if self.leads() { 0 } else { self.ports.subscription.lag() },
            traffic: own.plus(if self.leads() { Traffic::default() } else { received }),
            detail: Detail::Sequencer {
                leads: self.leads(),
                hears_leader: self.leader_heartbeat.is_some()
                    && now.since(self.leader_heartbeat_at) < self.settings.silence_timeout,
                committed: self.committed().seq,
                lanes: u32::try_from(gateways).unwrap_or(u32::MAX),
                refused: counters.rejected_packets,
                closed_lanes: counters.closed_instances,
                waits: counters.waits,
            },
        }
    }
}

impl<T: Transport> Duty for SequencerNode<T> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        // Fast path: sequence and publish first, because that is the only part of the cycle that other nodes
        // are waiting for.
        let steps = if self.handover.is_none() { self.stamp_steps(now)? } else { 0 };
        let stamped = steps + self.receive_commands(now)? + self.publish(now)?;
        if now < self.due && self.is_idle(now) {
            return Ok(stamped);
        }
        let mut work = stamped + self.receive_control(now)?;
        work += self.receive_acks()?;
        work += self.receive_stream(now)?;
        let led = self.lead(now)?;
        if led > 0 {
            work += led + self.publish(now)?;
        }
        work += self.send_heartbeats(now)?;
        let needs_acks = self.needs_acks();
        self.ports.acks.set_wakeups(needs_acks);
        self.due = self.deadline().unwrap_or(now);
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        Some(StreamPosition { epoch: self.epoch(), seq: self.position().seq })
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.next_request_at().into_iter().chain([self.due]).min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.ports.control.descriptors(out);
        self.ports.acks.descriptors(out);
        self.ports.commands.descriptors(out);
        self.ports.publication.descriptors(out);
        self.ports.subscription.descriptors(out);
    }
}

/// The reason for which the granted epoch closes the cluster, if it does.
fn closure_reason(grant: &Grant) -> Option<ClosureReason> {
    (grant.adopted == AdoptedHistory::MayLack).then_some(ClosureReason::LossAccepted)
}

/// Buffers a frame that this sequencer has just produced until it commits, without verifying its checksum or
/// chain hash again.
fn buffer_own_frame(following: &mut CommittedStream<FrameUpdate>, bytes: &[u8]) -> Option<HistoryMismatch> {
    let frame = Frame::read_verified(bytes).expect("it was stamped a moment ago");
    let frame = frame.verified_behind(following.last().chain);
    following.handle_frame(&frame, FrameUpdate::from_frame(&frame)).err()
}

/// Parses a packet of a gateway's command stream, if it belongs to this cluster.
fn parse_command_packet(tag: [u8; 3], bytes: &[u8]) -> Option<(GatewayInstance, Packet<'_>)> {
    let packet = Packet::parse(bytes).ok()?;
    let session = Session::parse(packet.session()).ok()?;
    if session.tag() != tag || session.stream() != StreamKind::Commands {
        return None;
    }
    Some((GatewayInstance::from_session_number(session.number())?, packet))
}
