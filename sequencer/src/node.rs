//! The sequencer: it stands by, is granted an epoch, adopts the best log, and leads until another process is granted the
//! next epoch.

mod administration;
mod candidate;
mod fitness;
mod standby;
mod waking;

use crate::command_sequencer::CommandSequencer;
use crate::committed_state::{CommittedState, FrameUpdate};
use crate::gateway_monitor::GatewayMonitor;
use crate::settings::SequencerSettings;
use crate::snapshot_schedule::SnapshotSchedule;
use crate::stamp::Stamper;
use anyhow::Context;
use app::{Agenda, Takeover};
use archive::CatchUp;
use bus::mold::{Packet, RequestPacket};
use bus::{Delivery, Publication, Session, Socket, StreamKind, Subscription, Transport};
use candidate::{AdoptedLog, CandidateState};
use cluster::planted::{Fault, planted};
use cluster::status::{Detail, Traffic};
use cluster::{
    Candidacy, CommittedStream, GatewayInstance, Grant, LeaderHeartbeat, Message, NodeHeartbeat,
    OperatorCommand, PrepareResponse, Quarantine, Role, StreamState,
};
use node::status::{StatusReport, traffic_of};
use node::{ControlGroup, Duty, StatusPublisher, StreamPosition};
pub use standby::check_snapshot;
use std::os::fd::RawFd;
use wire::command::{
    self, AdoptedHistory, CommitStart, EpochOpen, EpochStart, OperatorAction, Presence, RulesVersion,
    Snapshot, Tick,
};
use wire::{Ack, Epoch, Frame, Incarnation, Nanos, Position, Rules, Term};

/// Batches of datagrams received in one cycle before the stamped frames are sent.
const MAX_BATCHES_PER_CYCLE: usize = 4;
/// A sequencer never asks for the chain of an earlier position.
const REMEMBERED_POSITIONS: usize = 1;

/// The sequencer's sockets and streams.
#[derive(Debug)]
pub struct SequencerPorts<T: Transport> {
    /// The control group: grants, promises, the leader's heartbeats.
    pub control: ControlGroup<T::Socket>,
    /// The loggers' acknowledgements.
    pub acks: T::Socket,
    /// The gateways' commands.
    pub commands: T::Socket,
    /// The sequenced stream of this sequencer.
    pub publication: T::Publication,
    /// The sequenced stream of another leader, or the log of a logger.
    pub subscription: T::Subscription,
    /// Decides from where committed frames are read: the stream, the loggers' logs, or a snapshot.
    pub catch_up: CatchUp,
    /// Reports its status.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// The role of this process at the moment.
#[derive(Debug)]
enum SequencerState {
    /// It follows the leader.
    Standby,
    /// It was granted an epoch, and collects promises and the best log.
    Candidate(Box<CandidateState>),
    /// It stamps commands.
    Leader(Box<LeaderState>),
}

/// What a leader knows of its epoch.
#[derive(Debug)]
struct LeaderState {
    grant: Grant,
    parent: Position,
    sequencer: CommandSequencer,
    snapshots: SnapshotSchedule,
    gateway_monitor: GatewayMonitor,
    /// `EpochOpen` is stamped, or the epoch needs none.
    is_open_stamped: bool,
    /// Quarantined commands that the stream names.
    quarantined: Vec<Position>,
    /// The last operator command that is stamped.
    last_operator_command: u64,
    /// The active rules.
    rules: Rules,
}

/// A sequencer, generic over the transport.
#[derive(Debug)]
pub struct SequencerNode<T: Transport> {
    settings: SequencerSettings,
    ports: SequencerPorts<T>,
    state: SequencerState,
    /// The last heartbeat of the leader that is followed.
    leader_heartbeat: Option<LeaderHeartbeat>,
    leader_heartbeat_at: Nanos,
    /// Frames that are received or stamped, and not committed.
    following: CommittedStream<FrameUpdate>,
    committed_state: CommittedState,
    /// The state comes from a snapshot whose frames may have been lost since. It counts as committed only once an epoch that
    /// adopts it is open.
    is_unproven: bool,
    /// Quarantined commands, as the supervisors report them.
    quarantined: Vec<Quarantine>,
    /// Operator commands that are not committed yet, in their order, as the supervisors report them.
    operator_commands: Vec<OperatorCommand>,
    /// The highest epoch known. Grants and heartbeats of lower ones are ignored.
    highest_epoch: Epoch,
    next_leader_heartbeat_at: Nanos,
    next_heartbeat_at: Nanos,
    /// When there is work besides stamping, though nothing is received.
    due: Nanos,
    traffic: Traffic,
    /// What is added to the process's clock for a stamp.
    clock_step: cluster::ClockOffset,
    /// Whether its last heartbeat said that it is ready.
    was_ready: bool,
    /// Since when its process is about to end.
    leaving_since: Option<Nanos>,
    /// When another sequencer was last ready.
    successor_heard_at: Option<Nanos>,
    /// A gateway waits for an incarnation.
    are_incarnations_wanted: bool,
}

impl<T: Transport> SequencerNode<T> {
    /// A sequencer without any history.
    pub fn new(settings: SequencerSettings, agenda: Box<dyn Agenda>, mut ports: SequencerPorts<T>) -> Self {
        // A leader needs nothing of the stream, and a standby can wait for it.
        ports.subscription.set_wakeups(false);
        Self {
            settings,
            ports,
            state: SequencerState::Standby,
            leader_heartbeat: None,
            leader_heartbeat_at: Nanos(0),
            following: CommittedStream::new(Position::GENESIS, REMEMBERED_POSITIONS),
            committed_state: CommittedState { ledger: StreamState::default(), agenda },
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
            leaving_since: None,
            successor_heard_at: None,
            are_incarnations_wanted: false,
        }
    }

    /// Whether it leads.
    #[must_use]
    pub fn leads(&self) -> bool {
        matches!(self.state, SequencerState::Leader(_))
    }

    /// The parent of its own epoch, if it leads.
    #[must_use]
    pub fn parent(&self) -> Option<Position> {
        match &self.state {
            SequencerState::Leader(leader) => Some(leader.parent),
            _ => None,
        }
    }

    /// The last position that it stamped or received.
    #[must_use]
    pub fn position(&self) -> Position {
        self.following.last()
    }

    /// The last position that it knows to be committed.
    #[must_use]
    pub fn committed(&self) -> Position {
        if self.is_unproven { Position::GENESIS } else { self.following.committed() }
    }

    /// The epoch that it leads or follows.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.following.epoch()
    }

    /// The sequenced stream, which answers followers while the process ends.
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
                Message::PrepareResponse(answer) => self.handle_prepare_response(now, &answer),
                Message::Leader(leading) => {
                    self.schedule_reads();
                    self.handle_leading(now, from, leading);
                }
                // The list only grows.
                Message::Quarantined(list) if list.len() > self.quarantined.len() => self.quarantined = list,
                Message::OperatorCommands(list) => self.operator_commands = list,
                Message::TakeSnapshot => {
                    if let SequencerState::Leader(leader) = &mut self.state {
                        leader.snapshots.request();
                    }
                }
                Message::Heartbeat(present) if present.role == Role::Sequencer => {
                    self.handle_sequencer_heartbeat(now, &present);
                }
                Message::Heartbeat(present) if present.role == Role::Gateway => {
                    self.are_incarnations_wanted |= present.incarnation == Incarnation(0);
                    if let SequencerState::Leader(leader) = &mut self.state {
                        leader.gateway_monitor.handle_heartbeat(now, from, present.incarnation);
                    }
                }
                _ => {}
            }
        }
        self.check_clock();
        Ok(work)
    }

    /// An epoch was granted: to this process, or to another one, so that this one's epoch ends.
    fn handle_grant(&mut self, now: Nanos, grant: Grant) {
        if let SequencerState::Leader(leader) = &mut self.state
            && (leader.grant.epoch, leader.grant.nonce) == (grant.epoch, grant.nonce)
        {
            leader.grant.started |= grant.started;
            return;
        }
        if grant.epoch <= self.highest_epoch {
            return;
        }
        self.step_down(grant.epoch);
        let is_own = grant.sequencer == self.settings.node
            && (grant.nonce == self.settings.token || planted(Fault::ContinueEpoch));
        if is_own {
            // The candidacy stands on the committed position, which does not move from here on.
            self.apply_committed();
            if grant.adopted == AdoptedHistory::MayLack && self.following.last() != Position::GENESIS {
                tracing::warn!(epoch = %grant.epoch, "this process may hold discarded frames: it starts from the loggers' logs");
                self.forget();
            }
            let committed = self.committed();
            tracing::info!(epoch = %grant.epoch, loggers = %grant.loggers, quorum = %grant.quorum.voters(), %committed, "granted an epoch; asking the loggers for their promises");
            self.subscribe_to_history(grant.epoch);
            let adopted_log = AdoptedLog::new(committed, self.settings.max_uncommitted);
            let candidacy = Candidacy::new(grant, committed, self.settings.candidate_timeouts, now);
            self.state =
                SequencerState::Candidate(Box::new(CandidateState { candidacy, adopted_log, fetch: None }));
        }
    }

    /// Forgets all history.
    fn forget(&mut self) {
        self.following = CommittedStream::new(Position::GENESIS, REMEMBERED_POSITIONS);
        self.committed_state.restore(StreamState::default(), &[]);
        self.is_unproven = false;
    }

    /// Leaves every epoch below this one.
    fn step_down(&mut self, epoch: Epoch) {
        self.highest_epoch = epoch;
        self.leader_heartbeat = None;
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
                // The uncommitted tail may become void, so this ring must not repair it, now or in a later epoch of this
                // process.
                let session = self.settings.names.of(StreamKind::Sequenced, leader.grant.epoch);
                self.ports.publication.begin_session(session, self.committed().seq.next().0);
                self.ports.publication.set_muted(true);
            }
        }
        if self.is_unproven {
            self.forget();
        }
    }

    /// Receives only answers to this epoch's requests: frames of other sessions that are still on their way are void here.
    fn subscribe_to_history(&mut self, epoch: Epoch) {
        let next = self.following.committed().seq.next();
        self.ports.subscription.begin_session(self.settings.names.of(StreamKind::History, epoch), next.0);
    }

    fn handle_prepare_response(&mut self, now: Nanos, answer: &PrepareResponse) {
        if let SequencerState::Candidate(candidate) = &mut self.state {
            candidate.candidacy.handle_response(now, answer);
        }
    }

    fn receive_acks(&mut self) -> anyhow::Result<usize> {
        let Self { state, following, ports, settings, .. } = self;
        // A candidate adopts behind the position that was committed when it was granted its epoch.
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
        self.is_unproven &= !(self.leads() && self.following.commit_tracker().is_open());
    }

    /// Receives the leader's stream, or the best log.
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
        work += self.advance_candidacy(now)?;
        Ok(work)
    }

    /// Begins the epoch on the adopted log.
    fn begin(&mut self, now: Nanos, parent: Position) -> anyhow::Result<()> {
        let SequencerState::Candidate(candidate) =
            std::mem::replace(&mut self.state, SequencerState::Standby)
        else {
            unreachable!("only a candidate begins an epoch")
        };
        let CandidateState { candidacy, adopted_log, .. } = *candidate;
        self.ports.catch_up.stop();
        let grant = candidacy.grant().clone();
        let (time, clock_step) = (self.time(now), self.clock_step);
        let Self { following, ports, settings, committed_state, .. } = self;
        // All frames behind the committed position come from the adopted log.
        following.handle_epoch(grant.epoch, Position::GENESIS);
        let (mut present, mut adopted) = (committed_state.ledger.clone(), Vec::new());
        for (position, entry) in adopted_log.entries() {
            following.adopt(position, entry.clone());
            present.apply(entry.entry);
            adopted.push(entry.logged);
        }
        let session = settings.names.of(StreamKind::Sequenced, grant.epoch);
        ports
            .subscription
            .begin_session(settings.names.of(StreamKind::History, grant.epoch), parent.seq.0 + 1);
        ports.publication.begin_session(session, adopted_log.tail_begins_at());
        ports.publication.set_muted(false);
        // Some followers may lack the tail. It is sent again, so that they need not ask for it.
        for frame in adopted_log.tail() {
            ports.publication.publish(frame);
        }
        let ledger = &present;
        let mut stamper = Stamper::new(settings.node, grant.epoch, parent, ledger.timestamp());
        stamper.set_clock_step(clock_step);
        let gateways = settings.gateways.keys().copied();
        let mut sequencer = CommandSequencer::new(settings.schema, stamper, gateways, ledger, settings.gap);
        // A new log has missed no step.
        let since = if parent == Position::GENESIS { time } else { ledger.timestamp() };
        let rules = if ledger.has_rules() { ledger.rules() } else { settings.schema.newest_rules() };
        let log = Takeover { adopted: &adopted, rules, founded: ledger.founding_commands(), since };
        let founding = committed_state.agenda.begin(time, log);
        sequencer.set_time_limit(committed_state.agenda.barrier());
        let is_open_stamped = grant.opening == CommitStart::AtStart;
        tracing::info!(epoch = %grant.epoch, %parent, adopted = adopted_log.len(), "epoch begun");
        let quarantined = ledger.quarantined().to_vec();
        let snapshots = SnapshotSchedule::new(settings.snapshots, ledger.last_snapshot().seq, now);
        let gateway_monitor = GatewayMonitor::new(settings.silence_timeout, ledger, now);
        let last_operator_command = ledger.last_operator_command();
        let leader = LeaderState {
            grant,
            parent,
            sequencer,
            snapshots,
            gateway_monitor,
            is_open_stamped,
            quarantined,
            last_operator_command,

            rules,
        };
        self.state = SequencerState::Leader(Box::new(leader));
        self.stamp_epoch_start(now, &present)?;
        self.stamp_all(now, &founding)?;
        self.next_leader_heartbeat_at = now;
        Ok(())
    }

    fn stamp_epoch_start(&mut self, now: Nanos, present: &StreamState) -> anyhow::Result<()> {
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
            reserved: [0; 6],
        };
        self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &start, out))?;
        if !present.has_rules() {
            let schema = self.settings.schema;
            let level = schema.name().map_or(0, |_| cluster::schema::LEVEL);
            let rules = RulesVersion { rules: schema.newest_rules(), reserved: [level, 0, 0, 0] };
            self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &rules, out))?;
        }
        Ok(())
    }

    /// Stamps, publishes the frames, and follows them like those of any other leader.
    fn stamp_own<R>(
        &mut self,
        stamp: impl FnOnce(&mut CommandSequencer, &mut dyn FnMut(&[u8])) -> R,
    ) -> anyhow::Result<R> {
        let Self { state, following, ports, .. } = self;
        let SequencerState::Leader(leader) = state else { unreachable!("only a leader stamps") };
        let mut mismatch = None;
        let result = stamp(&mut leader.sequencer, &mut |bytes| {
            ports.publication.publish(bytes);
            mismatch = mismatch.or(follow_own(following, bytes));
        });
        match mismatch {
            Some(error) => Err(error.into()),
            None => Ok(result),
        }
    }

    fn receive_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let time = self.time(now);
        let Self { state, following, ports, settings, traffic, .. } = self;
        let mut work = 0;
        let mut mismatch = None;
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let SequencerPorts { commands, publication, .. } = ports;
            let received = commands
                .recv(&mut |_, bytes| {
                    traffic.datagrams += 1;
                    let Some((instance, packet)) = parse_command_packet(settings.names.tag, bytes) else {
                        traffic.unusable += 1;
                        return;
                    };
                    let SequencerState::Leader(leader) = state else { return };
                    let room = match leader.sequencer.time_limit() <= time {
                        // A request that arrives after a step is due must not be executed before it.
                        true => 0,
                        false => settings.max_uncommitted.saturating_sub(following.uncommitted()),
                    };
                    let handled = leader.sequencer.handle_packet(now, instance, &packet, room, &mut |frame| {
                        publication.publish(frame);
                        mismatch = mismatch.or(follow_own(following, frame));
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
        self.ports.publication.set_rules(self.committed_state.ledger.cluster_rules());
        self.ports.publication.do_work(now).context("cannot publish the sequenced stream")
    }

    /// Stamps everything besides newly received commands, and requests missing ones.
    fn lead(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let time = self.time(now);
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let room = self.settings.max_uncommitted.saturating_sub(self.following.uncommitted());
        let opens_now = !leader.is_open_stamped && leader.grant.started;
        leader.is_open_stamped |= opens_now;
        let waits = leader.sequencer.time_limit() <= time;
        let idle =
            time.since(leader.sequencer.last_time()) >= self.settings.tick_interval && room > 0 && !waits;
        let for_gateways = if waits { 0 } else { room };
        let mut work = match self.stamp_own(|sequencer, out| sequencer.drain(now, for_gateways, out))? {
            Ok(stamped) => stamped,
            Err(violation) => {
                tracing::error!(%violation, "a gateway broke the protocol: no more commands of this incarnation are accepted; restart it");
                1
            }
        };
        if opens_now {
            self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &EpochOpen {}, out))?;
            work += 1;
        }
        if idle {
            self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &Tick {}, out))?;
            work += 1;
        }
        work += self.stamp_steps(now)?;
        work += self.stamp_agenda(now)?;
        work += self.stamp_quarantines(now)?;
        work += self.stamp_operator_commands(now)?;
        work += self.stamp_gateway_presence(now)?;
        work += self.stamp_snapshot_marker(now, room)? + self.request_missing_commands(now)?;
        Ok(work)
    }

    /// Stamps quarantined commands, so that a replay of the log alone leaves them out too.
    fn stamp_quarantines(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let room = self.settings.max_uncommitted.saturating_sub(self.following.uncommitted());
        let news = self.quarantined.iter().find(|entry| !leader.quarantined.contains(&entry.position));
        let Some(&Quarantine { position, by, why }) = news.filter(|_| room > 0) else { return Ok(0) };
        leader.quarantined.push(position);
        let Position { epoch, seq, chain } = position;
        let body =
            command::Quarantine { seq, chain, epoch, reserved: [0; 4], act: OperatorAction { by, why } };
        self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &body, out))?;
        tracing::warn!(%position, %by, %why, "the stream now marks this command as quarantined");
        Ok(1)
    }

    /// Stamps each operator command once. The log shows the number of the last one.
    fn stamp_operator_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let operator_commands = std::mem::take(&mut self.operator_commands);
        let mut work = 0;
        for command in &operator_commands {
            let room = self.settings.max_uncommitted.saturating_sub(self.following.uncommitted());
            // The supervisors repeat a command until it is committed, so one without room comes again.
            let SequencerState::Leader(leader) = &mut self.state else { break };
            if !leader.is_open_stamped || room == 0 {
                break;
            }
            if command.number <= leader.last_operator_command {
                continue;
            }
            leader.last_operator_command = command.number;
            let number = command.number;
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
                self.handle_time_reset(now);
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

    /// Stamps which gateways are silent: their clients' orders may have to be cancelled.
    fn stamp_gateway_presence(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &mut self.state else { return Ok(0) };
        let room = self.settings.max_uncommitted.saturating_sub(self.following.uncommitted());
        let Some(change) =
            (leader.is_open_stamped && room > 0).then(|| leader.gateway_monitor.poll(now)).flatten()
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

    /// Stamps the command behind which engines take a snapshot, if one is due.
    fn stamp_snapshot_marker(&mut self, now: Nanos, room: usize) -> anyhow::Result<usize> {
        let SequencerState::Leader(leader) = &self.state else { return Ok(0) };
        let at = leader.sequencer.position().seq;
        let Some(why) = leader.snapshots.due(now, at).filter(|_| leader.is_open_stamped && room > 0) else {
            return Ok(0);
        };
        let body = Snapshot { why, reserved: [0; 7] };
        let at = self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &body, out))?;
        tracing::info!(%at, ?why, "a snapshot is due: its position is stamped");
        if let SequencerState::Leader(leader) = &mut self.state {
            leader.snapshots.handle_snapshot(now, at.seq);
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
            // The heartbeat reports the latest commit.
            self.schedule_reads();
            self.receive_acks()?;
        }
        if let SequencerState::Leader(leader) = &self.state
            && is_heartbeat_due
        {
            self.next_leader_heartbeat_at = now.next_period(self.settings.leader_heartbeat_interval);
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
                    self.committed_state.ledger.last_operator_command()
                },
            };
            self.ports.control.send(Message::Leader(leading));
            if leading.open && !self.is_unproven && std::mem::take(&mut self.are_incarnations_wanted) {
                let used = self
                    .committed_state
                    .ledger
                    .gateways()
                    .map(|(gateway, progress)| (gateway, progress.incarnation));
                self.ports.control.send(Message::UsedIncarnations(used.collect()));
            }
            work += 1;
        }
        let ready = self.is_ready();
        if now >= self.next_heartbeat_at || ready != self.was_ready {
            if self.was_ready && self.leads() && self.ports.control.stands_still() {
                tracing::warn!(
                    "this process was stalled for most of the last seconds: it asks to be replaced"
                );
            }
            self.was_ready = ready;
            self.next_heartbeat_at = now.next_period(self.settings.heartbeat_interval);
            self.ports.control.send(Message::Heartbeat(NodeHeartbeat {
                role: Role::Sequencer,
                token: self.settings.token,
                incarnation: Incarnation(0),
                epoch: self.following.epoch(),
                position: self.committed(),
                ready,
                term: Term(0),
                digest: None,
            }));
            work += 1;
        }
        if self.ports.status_publisher.is_due(now) {
            let report = self.status(now);
            self.ports.status_publisher.set_log_ahead(match &self.state {
                SequencerState::Leader(leader) => leader.sequencer.last_time().since(self.time(now)),
                _ => Nanos(0),
            });
            self.ports.status_publisher.publish(now, report);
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
                refused: counters.refused_packets,
                closed_lanes: counters.closed_instances,
                waits: counters.waits,
            },
        }
    }
}

impl<T: Transport> Duty for SequencerNode<T> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        // All other nodes wait for stamped commands, and for nothing else of this cycle.
        let steps = self.stamp_steps(now)?;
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

/// Follows a frame that this sequencer has just stamped.
fn follow_own(
    following: &mut CommittedStream<FrameUpdate>,
    bytes: &[u8],
) -> Option<cluster::HistoryMismatch> {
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
