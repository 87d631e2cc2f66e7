//! The exchange behind the gateways, in memory: supervisors, two sequencers of which one leads, three
//! loggers, two engines. Sequencing, logging and execution can each be held up, and uncommitted frames can be
//! lost.

use crate::log_source::LogSource;
use crate::memory::{Hub, Memory, Port, at};
use crate::network::Network;
use ::exchange::{EventSink, Exchange, Limits, Replica};
use archive::CatchUp;
use bus::mold::{Packet, RequestPacket};
use bus::{
    GapConfig, MulticastPublication, Publication, Publisher, PublisherConfig, Receiver, Session, Socket,
    StreamKind,
};
use cluster::{
    Disputes, Electorate, Envelope, GatewayInstance, HotEngine, IssuedIncarnation, LeaderHeartbeat, Message,
    NodeHeartbeat, Role, StreamState, StreamUpdate, Voter, control,
};
use exchange_messages::ExchangeFrame;
use exchange_messages::command::*;
use exchange_messages::terms::*;
use exchange_messages::*;
use gateway::{BackpressureLimits, GatewayPorts, GatewaySettings, SequencerAddresses};
use node::configuration::Divergence;
use node::{ControlGroup, MulticastSender, SessionNames, StatusPublisher};
use sequencer::{CommandSequencer, Stamper};
use std::collections::BTreeMap;
use std::net::{SocketAddr, SocketAddrV4};
use wire::command::*;
use wire::event;
use wire::operators::OperatorAction;
use wire::*;
use zerocopy::FromBytes;

const CLUSTER: u64 = 77;
const NAMES: SessionNames = SessionNames { tag: *b"TST" };
const SEQUENCED: SocketAddrV4 = at(1);
const EVENTS: SocketAddrV4 = at(2);
const CONTROL: SocketAddrV4 = at(3);
pub(crate) const ACKS: SocketAddrV4 = at(4);
const STATUS: SocketAddrV4 = at(5);
const ENGINE: SocketAddrV4 = at(50);
/// The loggers that vote, each in its first incarnation.
pub(crate) const LOGGERS: [NodeId; 3] = [NodeId(4), NodeId(5), NodeId(6)];
const HEARTBEAT_NS: u64 = 1_000_000;
const LEAD: Nanos = Nanos(5_000_000);
/// Time between two reports of an engine, or of a supervisor about engines.
const PRESENT: Nanos = Nanos(10_000_000);
/// The hot engine and its successor.
const ENGINES: [NodeId; 2] = [NodeId(2), NodeId(3)];
/// Frames and events that are kept for repair.
const RING: usize = 1 << 13;

const GAP: GapConfig =
    GapConfig { window: 256, request_after_ns: 100_000, retry_after_ns: 2_000_000, max_request: 64 };

/// The sequencer of an epoch.
const fn sequencer_of(epoch: Epoch) -> u16 {
    1 + ((epoch.0 - 1) % 2) as u16
}

fn publication(hub: &Hub, own: SocketAddrV4, to: SocketAddrV4, ring: usize) -> MulticastPublication<Port> {
    let no_session = NAMES.of(StreamKind::Status, Epoch(0));
    let config = PublisherConfig { ring, heartbeat_ns: HEARTBEAT_NS, ..PublisherConfig::new(no_session) };
    let mut publication = MulticastPublication::with_socket(hub.open(own), to, Publisher::new(&config));
    publication.set_muted(true);
    publication
}

/// Where a gateway answers repair requests for its commands.
fn commands_of(gateway: NodeId) -> SocketAddrV4 {
    at(100 + gateway.0)
}

/// The ports of a gateway's process.
pub(crate) fn ports(
    hub: &Hub,
    gateway: NodeId,
    commands: usize,
    log_source: &LogSource,
) -> GatewayPorts<Memory> {
    let speaker = |group: SocketAddrV4| MulticastSender::new(hub.open_any(), SocketAddr::V4(group));
    let follow = |group: SocketAddrV4, kind, repair: Vec<SocketAddr>| {
        let receiver = Receiver::new(NAMES.of(kind, Epoch(0)), 1, GAP);
        bus::MulticastSubscription::with_sockets(hub.open(group), hub.open_any(), receiver, repair)
    };
    GatewayPorts {
        control: ControlGroup::new(CLUSTER, gateway, hub.open(CONTROL), speaker(CONTROL), LEAD),
        acks: hub.open(ACKS),
        sequenced: follow(SEQUENCED, StreamKind::Sequenced, Vec::new()),
        events: bus::EventReader::new(
            follow(EVENTS, StreamKind::Events, vec![ENGINE.into()]),
            vec![ENGINE.into()],
            bus::LocalTiming { lead: LEAD },
            None,
        ),
        catch_up: CatchUp::new(log_source.history()),
        missed_reports: log_source.reports(),
        commands: publication(hub, commands_of(gateway), at(9), commands),
        status_publisher: StatusPublisher::new(CLUSTER, gateway, 1, Nanos::SECOND, speaker(STATUS)),
    }
}

/// The limits that tests use where they need no others.
pub(crate) const BACKPRESSURE: BackpressureLimits = BackpressureLimits {
    engine_backlog: 32_768,
    max_unanswered: 24_576,
    leader_timeout: Nanos(500_000_000),
    report_validity: Nanos(2 * PRESENT.0),
    successor_patience: Nanos::SECOND,
    answer_patience: Nanos::SECOND,
};

/// The settings of a gateway's process.
pub(crate) fn settings(gateway: NodeId, token: u64, remembered: usize) -> GatewaySettings {
    let sequencer =
        |n: u16| (NodeId(n), SequencerAddresses { commands: at(20 + n), repair: at(30 + n).into() });
    GatewaySettings {
        engines: std::collections::BTreeMap::new(),
        event_loggers: Vec::new(),
        node: gateway,
        token,
        cluster: CLUSTER,
        names: NAMES,
        sequencers: [1, 2].map(sequencer).into(),
        loggers: Vec::new(),
        remembered,
        present: PRESENT,
        commit_gate: true,
        divergence: Divergence::Halt,
        backpressure: BACKPRESSURE,
    }
}

fn instrument(id: u32, symbol: &str, price_decimals: u8, tick: i64, lot: u64) -> InstrumentTerms {
    let symbol = Symbol::new(symbol.as_bytes()).unwrap();
    InstrumentTerms::plain(InstrumentId(id), symbol, price_decimals, Price(tick), Qty(lot))
}

/// An operator's name and reason.
pub(crate) fn act() -> OperatorAction {
    OperatorAction { by: OperatorName::new(b"desk").unwrap(), why: ReasonText::new(b"because").unwrap() }
}

/// The limits of the engine that tests use where they need no others.
pub(crate) fn engine_limits() -> Limits {
    Limits { resting_orders: 1 << 12, names: 1 << 14, ..Limits::default() }
}

fn fresh_engine(limits: Limits) -> Replica<Exchange> {
    Replica::new(Exchange::new(limits).unwrap(), EventSink::with_capacity(64))
}

/// Everything behind the gateways.
pub(crate) struct Core {
    hub: Hub,
    gateways: Vec<NodeId>,
    epoch: Epoch,
    /// The last position before the present epoch.
    parent: Position,
    pub(crate) intake: CommandSequencer,
    /// The log, as the leader has it.
    pub(crate) frames: Vec<Vec<u8>>,
    pub(crate) committed: Position,
    pub(crate) engine: Replica<Exchange>,
    limits: Limits,
    /// The rules with which the log begins.
    rules: Rules,
    /// The events of that log.
    pub(crate) events: Vec<Vec<u8>>,
    /// Events of the first kind are published as the second, to imitate the engine of a later release.
    pub(crate) disguise: Option<(EventKind, u8)>,
    applied: usize,
    /// The leader is alive.
    pub(crate) leads: bool,
    /// The leader does not report that it leads.
    pub(crate) leads_in_silence: bool,
    /// Two of the three loggers write frames, and acknowledge them.
    pub(crate) loggers_write: bool,
    /// The engine executes frames.
    pub(crate) engine_runs: bool,
    /// Committed frames that the successor has not executed.
    pub(crate) successor_lags: u64,
    /// The supervisors issue incarnations to gateways.
    pub(crate) admits: bool,
    admitted: BTreeMap<NodeId, IssuedIncarnation>,
    commands: BTreeMap<u16, Port>,
    control: Port,
    frame_stream: MulticastPublication<Port>,
    event_stream: MulticastPublication<Port>,
    acked: Position,
    ack_at: Nanos,
    lead_at: Nanos,
    present_at: Nanos,
    /// Packets of a former incarnation that arrive again once a later one is open.
    old_packets: Vec<(GatewayInstance, Vec<u8>)>,
    /// Every packet that gateways have sent.
    sent: Vec<(GatewayInstance, Vec<u8>)>,
}

impl Core {
    pub(crate) fn new(hub: &Hub, now: Nanos, gateways: Vec<NodeId>, limits: Limits, rules: Rules) -> Self {
        let stamper = Stamper::new(NodeId(1), Epoch(1), Position::GENESIS, Nanos(0));
        let mut core = Self {
            hub: hub.clone(),
            intake: CommandSequencer::new(
                &exchange_schema::ExchangeSchema,
                stamper,
                gateways.iter().copied(),
                &StreamState::default(),
                GAP,
            ),
            gateways,
            epoch: Epoch(1),
            parent: Position::GENESIS,
            frames: Vec::new(),
            committed: Position::GENESIS,
            engine: fresh_engine(limits),
            limits,
            rules,
            events: Vec::new(),
            disguise: None,
            applied: 0,
            leads: true,
            leads_in_silence: false,
            loggers_write: true,
            engine_runs: true,
            successor_lags: 0,
            admits: true,
            admitted: BTreeMap::new(),
            commands: [1, 2].map(|n| (n, hub.open(at(20 + n)))).into(),
            control: hub.open(CONTROL),
            frame_stream: publication(hub, at(31), SEQUENCED, RING),
            event_stream: publication(hub, ENGINE, EVENTS, RING),
            acked: Position::GENESIS,
            ack_at: now,
            lead_at: now,
            present_at: now,
            old_packets: Vec::new(),
            sent: Vec::new(),
        };
        core.event_stream.set_muted(false);
        core.begin_epoch(now, Position::GENESIS);
        core
    }

    /// The last stamped position.
    pub(crate) fn last(&self) -> Position {
        self.intake.position()
    }

    /// The present epoch.
    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Sequencer and engine cannot repeat what they have published so far.
    pub(crate) fn forget_published(&mut self) {
        let n = sequencer_of(self.epoch);
        self.frame_stream = publication(&self.hub, at(30 + n), SEQUENCED, RING);
        self.event_stream = publication(&self.hub, ENGINE, EVENTS, RING);
        let (next_command, next_event) = (self.last().seq.next().0, self.events.len() as u64 + 1);
        self.frame_stream.begin_session(NAMES.of(StreamKind::Sequenced, self.epoch), next_command);
        self.event_stream.begin_session(NAMES.of(StreamKind::Events, self.epoch), next_event);
        self.frame_stream.set_muted(false);
        self.event_stream.set_muted(false);
    }

    /// The commands in the log, each as a frame of its own.
    pub(crate) fn commands(&self) -> Vec<Vec<u8>> {
        let mut all = Vec::new();
        for bytes in &self.frames {
            let mut commands = Frame::read(bytes).unwrap().commands().unwrap();
            while let Some(command) = commands.next_command() {
                all.push(command.to_checksummed());
            }
        }
        all
    }

    /// The number of uncommitted commands.
    pub(crate) fn uncommitted(&self) -> usize {
        usize::try_from(self.last().seq.0 - self.committed.seq.0).unwrap()
    }

    // -- the change of sequencer ----------------------------------------------------------------------------

    /// The other sequencer takes over in the next epoch, from a log that lacks the frames of the last `lacks`
    /// commands. The engine is built again from that log.
    pub(crate) fn fail_over(&mut self, now: Nanos, lacks: usize) {
        assert!(lacks <= self.uncommitted(), "what is committed is in every log that is adopted");
        let kept = self.last().seq.0 - lacks as u64;
        self.frames.retain(|bytes| Frame::read(bytes).unwrap().position().seq.0 <= kept);
        let mut ledger = StreamState::default();
        let mut parent = Position::GENESIS;
        for bytes in &self.frames {
            let frame = Frame::read(bytes).unwrap();
            ledger.apply(StreamUpdate::from_frame(&frame));
            parent = frame.position();
        }
        self.epoch = Epoch(self.epoch.0 + 1);
        let n = sequencer_of(self.epoch);
        let stamper = Stamper::new(NodeId(n), self.epoch, parent, ledger.timestamp());
        self.intake = CommandSequencer::new(
            &exchange_schema::ExchangeSchema,
            stamper,
            self.gateways.iter().copied(),
            &ledger,
            GAP,
        );
        self.frame_stream = publication(&self.hub, at(30 + n), SEQUENCED, RING);
        for frame in &self.frames {
            self.frame_stream.publish_frame(frame);
        }
        self.leads = true;
        (self.engine, self.applied) = (fresh_engine(self.limits), 0);
        self.events.clear();
        self.begin_epoch(now, parent);
    }

    fn begin_epoch(&mut self, now: Nanos, parent: Position) {
        self.frame_stream.begin_session(NAMES.of(StreamKind::Sequenced, self.epoch), parent.seq.0 + 1);
        self.frame_stream.set_muted(false);
        let voters = LOGGERS.map(|node| Voter { node, incarnation: Incarnation(1) });
        let (loggers, logger_count) = Electorate::new(voters).to_members();
        let start = EpochStart {
            parent_epoch: parent.epoch,
            sequencer: NodeId(sequencer_of(self.epoch)),
            logger_count,
            parent_seq: parent.seq,
            parent_chain: parent.chain,
            nonce: u64::from(self.epoch.0),
            cluster: CLUSTER,
            loggers,
            opening: CommitStart::AtStart,
            adopted: Default::default(),
            reserved: [0; 6],
        };
        self.submit(now, &start);
        if parent == Position::GENESIS {
            self.submit(now, &RulesVersion { rules: self.rules, reserved: [0; 4] });
            self.define_market(now);
        }
        (self.parent, self.lead_at) = (parent, now);
    }

    /// Defines the market. Participant 1 has sessions 1 and 2 and accounts 11 and 12, participant 2 has
    /// session 3 and account 21; session 4 has no participant. ABC and LOT need no account. FND is settled in
    /// USD, with a fee of 0.1 % for makers and 0.2 % for takers.
    fn define_market(&mut self, now: Nanos) {
        let code = CurrencyCode::new(b"USD").unwrap();
        self.submit(now, &DefineCurrency { currency: CurrencyId(1), decimals: 4, reserved: [0; 5], code });
        for (participant, name) in [(1, "One"), (2, "Two")] {
            let name = ParticipantName::new(name.as_bytes()).unwrap();
            let participant = ParticipantId(participant);
            self.submit(now, &DefineParticipant { participant, reserved: [0; 4], name });
        }
        for (account, participant) in [(12, 1), (11, 1), (21, 2)] {
            let (account, participant) = (AccountId(account), ParticipantId(participant));
            self.submit(now, &DefineAccount { account, participant });
        }
        for (session, participant) in [(1, 1), (2, 1), (3, 2)] {
            let (session, participant) = (SessionId(session), ParticipantId(participant));
            self.submit(now, &AssignSession { session, participant });
        }
        self.submit(now, &DefineInstrument { terms: instrument(1, "ABC", 2, 5, 1) });
        self.submit(now, &DefineInstrument { terms: instrument(2, "LOT", 0, 1, 100) });
        let terms = InstrumentTerms {
            currency: CurrencyId(1),
            checks: Checks::Funds,
            maker_fee: 1_000,
            taker_fee: 2_000,
            ..instrument(3, "FND", 2, 1, 1)
        };
        self.submit(now, &DefineInstrument { terms });
        for account in [11, 21].map(AccountId) {
            let (currency, direction) = (CurrencyId(1), Transfer::Deposit);
            let (amount, qty) = (Money(100_000_000), Qty(1_000));
            self.submit(now, &MoveMoney { account, currency, direction, reserved: 0, amount, act: act() });
            let (instrument, reserved) = (InstrumentId(3), [0; 7]);
            self.submit(now, &MoveShares { account, instrument, direction, reserved, qty, act: act() });
        }
    }

    /// Sequences a command of the sequencer or of an operator.
    pub(crate) fn submit<B: CommandBody>(&mut self, now: Nanos, body: &B) {
        let Self { intake, frames, frame_stream, .. } = self;
        intake.stamp_command(now, body, &mut |frame| keep(frame, frames, frame_stream));
    }

    /// Sequences the limit on the age of orders, as a leader does from its configuration.
    pub(crate) fn set_max_order_age(&mut self, now: Nanos, limit: Nanos) {
        let Self { intake, frames, frame_stream, .. } = self;
        let command = app::OwnCommand::of(&exchange_messages::command::SetMaxOrderAge { limit });
        intake.stamp_encoded(now, &command, &mut |frame| keep(frame, frames, frame_stream));
    }

    /// Sequences an operator's command of rules 6 or later.
    pub(crate) fn submit_extra<B: wire::CommandBody>(&mut self, now: Nanos, body: &B) {
        self.stamp_operator_command(now, cluster::AdminCommand::of(body));
    }

    /// The same where the exchange tells an operator from the calendar.
    pub(crate) fn submit_as_operator<B: CommandBody>(&mut self, now: Nanos, body: &B) {
        self.stamp_operator_command(now, cluster::AdminCommand::of(body));
    }

    pub(crate) fn stamp_operator_command(&mut self, now: Nanos, command: cluster::AdminCommand) {
        let Self { intake, frames, frame_stream, .. } = self;
        let of_operators =
            |frame: &&Vec<u8>| { wire::Frame::read(frame).unwrap().header().source } == wire::OPERATORS;
        let number = frames.iter().filter(of_operators).count() as u64 + 1;
        let command = cluster::OperatorCommand { number, command };
        intake.stamp_operator_command(now, &command, &mut |frame| keep(frame, frames, frame_stream)).unwrap();
    }

    // -- a turn ---------------------------------------------------------------------------------------------

    /// Every node takes what has come, and sends.
    pub(crate) fn step(&mut self, now: Nanos, network: &mut Network) {
        self.supervise();
        let arrived = self.take_commands(network);
        if self.leads {
            self.sequence(now, &arrived);
            self.lead(now);
            self.frame_stream.do_work(now).unwrap();
        }
        self.execute();
        self.event_stream.do_work(now).unwrap();
        self.write(now);
        self.report_engines(now);
    }

    /// The engines report that they are alive, and a supervisor reports which one is hot.
    fn report_engines(&mut self, now: Nanos) {
        if now < self.present_at {
            return;
        }
        self.present_at = now.saturating_add(PRESENT);
        let [engine, successor] = ENGINES;
        let (term, second) = (Term(1), Some(successor));
        let hot = HotEngine { term, engine, token: 1, successor: second, snapshot_writer: second };
        self.send_control(NodeId(90), Message::HotEngine(hot));
        let committed = self.committed.seq.0;
        let executed =
            [committed.min(self.engine.position().seq.0), committed.saturating_sub(self.successor_lags)];
        for (engine, seq) in ENGINES.into_iter().zip(executed) {
            let present = NodeHeartbeat {
                role: Role::Engine,
                token: 1,
                incarnation: Incarnation(0),
                epoch: self.epoch,
                position: Position { seq: Seq(seq), ..self.committed },
                ready: true,
                term,
                digest: None,
            };
            self.send_control(engine, Message::Heartbeat(present));
        }
    }

    fn supervise(&mut self) {
        for (_, bytes) in self.control.take() {
            let Envelope { from, message, .. } = control::decode(&bytes).unwrap();
            let Message::Heartbeat(present) = message else { continue };
            if present.role != Role::Gateway || present.incarnation != Incarnation(0) || !self.admits {
                continue;
            }
            let last = self.admitted.get(&from).copied();
            let grant = match last {
                Some(grant) if grant.token == present.token => grant,
                _ => {
                    let incarnation = Incarnation(last.map_or(0, |grant| grant.incarnation.0) + 1);
                    IssuedIncarnation { node: from, token: present.token, incarnation }
                }
            };
            self.admitted.insert(from, grant);
            self.send_control(NodeId(90), Message::IncarnationIssued(grant));
        }
    }

    /// A supervisor reports which engines differ.
    pub(crate) fn report_disputes(&mut self, disputes: Disputes) {
        self.send_control(NodeId(90), Message::Disputes(disputes));
    }

    /// A supervisor reports the nodes that an operator has drained. `moves` numbers the reports.
    pub(crate) fn report_drained(&mut self, moves: u64, nodes: &[NodeId]) {
        self.send_control(NodeId(90), Message::Drained { moves, nodes: nodes.to_vec() });
    }

    fn send_control(&mut self, from: NodeId, message: Message) {
        let bytes = control::encode(&Envelope { cluster: CLUSTER, from, message }).unwrap();
        self.control.send_to(&bytes, SocketAddr::V4(CONTROL)).unwrap();
    }

    /// The packets that arrive at the leader.
    fn take_commands(&mut self, network: &mut Network) -> Vec<(GatewayInstance, Vec<u8>)> {
        let present = sequencer_of(self.epoch);
        let mut sent = Vec::new();
        for (n, port) in &mut self.commands {
            let came = port.take();
            if *n == present && self.leads {
                let unpacked = |bytes: &[u8]| bus::Verdict::default().unpacked(bytes).unwrap().to_vec();
                sent.extend(
                    came.iter().map(|(_, bytes)| unpacked(bytes)).map(|bytes| (lane_of(&bytes), bytes)),
                );
            }
        }
        self.sent.extend(sent.iter().cloned());
        let is_over = |lane: &GatewayInstance| {
            let mut headers = self.frames.iter().map(|bytes| *Frame::read(bytes).unwrap().header());
            headers.any(|header| {
                let (gateway, incarnation) = (header.source, header.incarnation);
                gateway == lane.gateway && incarnation > lane.incarnation
            })
        };
        sent.extend(self.old_packets.iter().filter(|(lane, _)| is_over(lane)).cloned());
        network.carry(sent)
    }

    fn sequence(&mut self, now: Nanos, arrived: &[(GatewayInstance, Vec<u8>)]) {
        for (lane, bytes) in arrived {
            let packet = Packet::parse(bytes).unwrap();
            let Self { intake, frames, frame_stream, .. } = self;
            intake
                .handle_packet(now, *lane, &packet, usize::MAX, &mut |frame| {
                    keep(frame, frames, frame_stream);
                })
                .unwrap_or_else(|refusal| panic!("{refusal}"));
        }
        if now.since(self.intake.last_time()) >= Nanos::SECOND {
            self.submit(now, &Tick {});
        }
        while let Some((lane, request)) = self.intake.poll_request(now) {
            let session = NAMES.of_gateway(lane).to_bytes();
            let packet = RequestPacket { session, first: request.first, count: request.count };
            let port = self.commands.get_mut(&sequencer_of(self.epoch)).unwrap();
            port.send_to(&packet.to_bytes(), SocketAddr::V4(commands_of(lane.gateway))).unwrap();
        }
    }

    fn lead(&mut self, now: Nanos) {
        if now < self.lead_at || self.leads_in_silence {
            return;
        }
        self.lead_at = now.saturating_add(LEAD);
        let leading = LeaderHeartbeat {
            epoch: self.epoch,
            nonce: u64::from(self.epoch.0),
            parent: self.parent,
            last: self.last(),
            committed: self.committed,
            start_held: self.committed.epoch == self.epoch,
            open: self.committed.epoch == self.epoch,
            operator_commands: 0,
        };
        self.send_control(NodeId(sequencer_of(self.epoch)), Message::Leader(leading));
    }

    fn execute(&mut self) {
        while self.engine_runs && self.applied < self.frames.len() {
            let frame = Frame::read(&self.frames[self.applied]).unwrap();
            if let Ok(Command::EpochStart(_)) = frame.command() {
                let session = NAMES.of(StreamKind::Events, frame.position().epoch);
                self.event_stream.begin_session(session, self.engine.outbound().0);
            }
            self.engine.apply(&frame).unwrap();
            self.applied += 1;
            let speaker = event::PublishingEngine { epoch: self.epoch, term: Term(1), node: NodeId(2) };
            for event in self.engine.events_mut() {
                let (header, _) = event::EventHeader::mut_from_prefix(event).unwrap();
                if let Some((_, kind)) = self.disguise.filter(|(known, _)| *known as u8 == header.kind) {
                    header.kind = kind;
                }
                event::set_publisher(event, speaker);
                self.event_stream.publish(event);
                self.events.push(event.to_vec());
            }
        }
    }

    fn write(&mut self, now: Nanos) {
        let last = self.last();
        if !self.loggers_write || self.acked == last && now < self.ack_at {
            return;
        }
        self.ack_at = now.saturating_add(LEAD);
        self.acked = last;
        self.committed = last;
        for logger in [LOGGERS[0], LOGGERS[2]] {
            self.acknowledge(logger, 1, last);
        }
    }

    /// A logger acknowledges the log up to this position, in one of its incarnations.
    pub(crate) fn acknowledge(&mut self, logger: NodeId, incarnation: u32, position: Position) {
        let ack = Ack { cluster: CLUSTER, logger, incarnation: Incarnation(incarnation), position };
        self.control.send_to(&ack.to_bytes(), SocketAddr::V4(ACKS)).unwrap();
    }

    /// Publishes an event under the next number of the present session, as an engine with another history
    /// would.
    pub(crate) fn publish_foreign_event(&mut self, number: Outbound, bytes: &[u8]) {
        let mut other = publication(&self.hub, at(59), EVENTS, 8);
        other.begin_session(NAMES.of(StreamKind::Events, self.epoch), number.0);
        other.set_muted(false);
        other.publish(bytes);
        other.do_work(Nanos(0)).unwrap();
    }

    /// The packets of this incarnation will arrive again, once a later one is open.
    pub(crate) fn replay_packets(&mut self, lane: GatewayInstance) {
        self.old_packets.extend(self.sent.iter().filter(|(of, _)| *of == lane).cloned());
    }

    /// The last incarnation that was issued to a gateway.
    pub(crate) fn incarnation_of(&self, gateway: NodeId) -> Incarnation {
        self.admitted.get(&gateway).map_or(Incarnation(0), |grant| grant.incarnation)
    }

    /// The terms and accounts of all new orders in the log.
    pub(crate) fn orders(&self) -> Vec<(Terms, AccountId)> {
        let asked = |bytes: &Vec<u8>| match Frame::read(bytes).unwrap().command().unwrap() {
            Command::NewOrder(order) => Some((order.terms, order.account)),
            _ => None,
        };
        self.commands().iter().filter_map(asked).collect()
    }

    /// Frames that the engine has executed.
    pub(crate) fn applied(&self) -> usize {
        self.applied
    }
}

fn keep(frame: &[u8], frames: &mut Vec<Vec<u8>>, frame_stream: &mut MulticastPublication<Port>) {
    frames.push(frame.to_vec());
    frame_stream.publish_frame(frame);
}

fn lane_of(packet: &[u8]) -> GatewayInstance {
    let session = Session::parse(Packet::parse(packet).unwrap().session()).unwrap();
    GatewayInstance::from_session_number(session.number()).unwrap()
}
