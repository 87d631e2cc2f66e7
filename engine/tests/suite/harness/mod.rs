//! One engine on a transport in memory. The test plays the sequencer and the supervisors, and sees the engine's
//! output.

#![allow(dead_code, unreachable_pub)]

pub mod archive;
pub mod history;

use app::{Machine, Replica};
use bus::{
    Delivery, Publication, PublicationStats, SendOutcome, Session, Socket, StreamKind, Subscription,
    SubscriptionStats, Transmit, Transport,
};
use cluster::status::{Detail, PositionDigest};
use cluster::{
    Dispute, Disputes, EngineLimits, Envelope, HotEngine, LeaderHeartbeat, Message, NodeHeartbeat,
    Quarantine, ReplayFinding, Status, StoppedEngine, control,
};
use engine::node::SnapshotTaker;
use engine::{
    EngineNode, EnginePorts, EngineSettings, FailoverTimeouts, HistorySource, InlineDisputeReplay,
    NoHistorySource, NoSnapshotWriter, PoisonInMemory,
};
use exchange::{Exchange, Limits};
use node::configuration::Standby;
use node::{ControlGroup, Duty, MulticastSender, SessionNames, StatusPublisher};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::rc::Rc;
use wire::{
    EngineHeartbeat, Epoch, Frame, Nanos, NodeId, OperatorName, Outbound, Position, ReasonText, Term,
};

pub const NODE: NodeId = NodeId(2);
pub const OTHER: NodeId = NodeId(3);
pub const SEQUENCER: NodeId = NodeId(1);
pub const TOKEN: u64 = 77;
const CLUSTER: u64 = 5;
const LEAD: Nanos = Nanos::from_millis(5);
pub const HOT_HEARTBEAT_INTERVAL: Nanos = Nanos::from_micros(100);
pub const TAKEOVER: Nanos = Nanos::from_micros(400);
/// The silence of the sequencer after which an engine is cut off.
pub const CUT_OFF: Nanos = Nanos::from_millis(40);
pub const NAMES: SessionNames = SessionNames { tag: *b"TST" };

/// A published event: session, number, bytes.
pub type PublishedEvent = (Session, u64, Vec<u8>);

/// The input and the output of the engine.
#[derive(Debug, Default)]
pub struct Wires {
    /// The available frames of the sequenced sessions.
    sessions: BTreeMap<Session, BTreeMap<u64, Vec<u8>>>,
    control: VecDeque<Vec<u8>>,
    received_heartbeats: VecDeque<Vec<u8>>,
    pub heartbeats: Vec<NodeHeartbeat>,
    /// The reported differences.
    pub differences: Vec<Dispute>,
    /// The reported findings.
    pub findings: Vec<ReplayFinding>,
    /// The messages that it has stopped.
    pub stop_messages: Vec<StoppedEngine>,
    /// The messages that it is hot.
    pub claims: Vec<HotEngine>,
    /// The positions that it has reported as confirmed by another engine.
    pub confirmed: Vec<Position>,
    /// The reported limits.
    pub limits: Vec<EngineLimits>,
    /// Its heartbeats as the hot engine.
    pub hot_heartbeats: Vec<EngineHeartbeat>,
    pub statuses: Vec<Status>,
    pub events: Vec<PublishedEvent>,
    /// The event sessions that were begun, with their first numbers.
    pub begun_sessions: Vec<(Session, u64)>,
    /// The repairable events of the present session.
    pub repairable: BTreeMap<u64, Vec<u8>>,
    /// Whether events cannot be sent.
    pub broken: bool,
}

impl Wires {
    /// Makes these frames of an epoch's session available.
    pub fn sequence(&mut self, epoch: u32, frames: &[Vec<u8>]) {
        let session = NAMES.of(StreamKind::Sequenced, Epoch(epoch));
        let all = self.sessions.entry(session).or_default();
        for bytes in frames {
            let (first, last) =
                (wire::Frame::read(bytes).expect("whole").header().first_seq(), position(bytes).seq);
            all.extend((first.0..last.0).map(|number| (number, wire::shared_frame::PLACEHOLDER.to_vec())));
            all.insert(last.0, bytes.clone());
        }
    }
}

type Shared = Rc<RefCell<Wires>>;

#[derive(Debug)]
pub struct Memory;

impl Transport for Memory {
    type Publication = Events;
    type Subscription = Sequenced;
    type Socket = MemorySocket;
}

#[derive(Debug)]
pub struct Events {
    wires: Shared,
    session: Session,
    next: u64,
    muted: bool,
}

impl Publication for Events {
    fn publish(&mut self, frame: &[u8]) -> u64 {
        let mut wires = self.wires.borrow_mut();
        wires.repairable.insert(self.next, frame.to_vec());
        if !self.muted {
            wires.events.push((self.session, self.next, frame.to_vec()));
        }
        self.next += 1;
        self.next - 1
    }

    fn next_number(&self) -> u64 {
        self.next
    }

    fn begin_session(&mut self, session: Session, next: u64) {
        (self.session, self.next) = (session, next);
        let mut wires = self.wires.borrow_mut();
        wires.begun_sessions.push((session, next));
        wires.repairable.split_off(&next);
    }

    fn set_muted(&mut self, muted: bool) {
        self.muted = muted;
    }

    fn resend_from(&mut self, number: u64) {
        let mut wires = self.wires.borrow_mut();
        let again: Vec<_> =
            wires.repairable.range(number..).map(|(n, bytes)| (self.session, *n, bytes.clone())).collect();
        wires.events.extend(again);
    }

    fn release_below(&mut self, _number: u64) {}
    fn end_session(&mut self) {}
    fn set_destination(&mut self, _destination: SocketAddrV4) {}

    fn do_work(&mut self, _now: Nanos) -> io::Result<usize> {
        if self.wires.borrow().broken { Err(io::Error::other("the network is gone")) } else { Ok(0) }
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }

    fn descriptors(&self, _out: &mut Vec<RawFd>) {}

    fn stats(&self) -> PublicationStats {
        PublicationStats::default()
    }
}

#[derive(Debug)]
pub struct Sequenced {
    wires: Shared,
    session: Session,
    expected: u64,
    known: u64,
}

impl Subscription for Sequenced {
    fn poll(&mut self, _now: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> io::Result<usize> {
        let wires = self.wires.borrow();
        let began = self.expected;
        while let Some(frame) = wires.sessions.get(&self.session).and_then(|all| all.get(&self.expected))
            && deliver(self.expected, frame) == Delivery::Accepted
        {
            self.expected += 1;
        }
        Ok((self.expected - began) as usize)
    }

    fn begin_session(&mut self, session: Session, expected: u64) {
        (self.session, self.expected, self.known) = (session, expected, expected);
    }

    fn expect_below(&mut self, _now: Nanos, next: u64) {
        self.known = self.known.max(next);
    }

    fn set_repair_sources(&mut self, sources: Vec<SocketAddr>) {
        assert_eq!(sources, [address(11), address(14)], "the epoch's sequencer, then the loggers");
    }

    fn announced_next(&self) -> Option<u64> {
        None
    }

    fn expected(&self) -> u64 {
        self.expected
    }

    fn lag(&self) -> u64 {
        self.known.saturating_sub(self.expected)
    }

    fn last_received(&self) -> Option<Nanos> {
        None
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }

    fn descriptors(&self, _out: &mut Vec<RawFd>) {}

    fn stats(&self) -> SubscriptionStats {
        SubscriptionStats::default()
    }
}

/// A socket of the control group or of the heartbeats. Sent messages are sorted by their type.
#[derive(Debug)]
pub struct MemorySocket {
    wires: Shared,
    kind: SocketKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SocketKind {
    Control,
    Heartbeats,
}

impl Socket for MemorySocket {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        let mut wires = self.wires.borrow_mut();
        let waiting: Vec<_> = match self.kind {
            SocketKind::Control => wires.control.drain(..).collect(),
            SocketKind::Heartbeats => wires.received_heartbeats.drain(..).collect(),
        };
        drop(wires);
        waiting.iter().for_each(|bytes| show(address(1), bytes));
        Ok(waiting.len())
    }

    fn send_to(&mut self, bytes: &[u8], _to: SocketAddr) -> io::Result<SendOutcome> {
        let mut wires = self.wires.borrow_mut();
        if let Ok(heartbeat) = EngineHeartbeat::read(bytes) {
            wires.hot_heartbeats.push(heartbeat);
        } else if let Ok(status) = control::decode::<Status>(bytes) {
            wires.statuses.push(status);
        } else {
            match control::decode::<Envelope>(bytes).expect("a status or a message").message {
                Message::Heartbeat(present) => wires.heartbeats.push(present),
                Message::HotEngine(hot) => wires.claims.push(hot),
                Message::EngineStopped(stopped) => wires.stop_messages.push(stopped),
                Message::EnginesDiffer(dispute) => wires.differences.push(dispute),
                Message::DisputeFinding(finding) => wires.findings.push(finding),
                Message::EngineLimits(limits) => wires.limits.push(limits),
                Message::Confirmed { upto, .. } => wires.confirmed.push(upto),
                other => panic!("an engine does not send {other:?}"),
            }
        }
        Ok(SendOutcome::Sent)
    }

    fn send(&mut self, _transmit: &Transmit<'_>, _group: SocketAddr) -> io::Result<SendOutcome> {
        unreachable!("the events have a publication")
    }

    fn descriptors(&self, _out: &mut Vec<RawFd>) {}
}

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// The parts of an engine except the transport.
pub struct Setup<M: Machine = Exchange> {
    pub node: NodeId,
    pub limits: M::Config,
    pub ring: usize,
    pub standby: Standby,
    pub poison: PoisonInMemory,
    /// The source of its state.
    pub history: Box<dyn HistorySource<Replica<M>>>,
    /// The source of dispute replays.
    pub dispute_history: Box<dyn HistorySource<Replica<M>>>,
    pub snapshot_writer: Box<dyn SnapshotTaker<M>>,
    #[cfg(lockstep_planted)]
    pub misreading: app::PlantedMisreading,
}

impl Setup {
    /// An engine that has only the stream, and writes no snapshots.
    pub fn new(limits: Limits, ring: usize) -> Self {
        Self::of_machine(limits, ring)
    }
}

impl<M: Machine> Setup<M> {
    pub fn of_machine(limits: M::Config, ring: usize) -> Self {
        Self {
            node: NODE,
            limits,
            ring,
            standby: Standby::Muted,
            poison: PoisonInMemory::default(),
            history: Box::new(NoHistorySource),
            dispute_history: Box::new(NoHistorySource),
            snapshot_writer: Box::new(NoSnapshotWriter),
            #[cfg(lockstep_planted)]
            misreading: app::PlantedMisreading::default(),
        }
    }
}

/// The interval of the engine's heartbeats.
pub const HEARTBEAT_INTERVAL: Nanos = Nanos::from_millis(50);

/// One engine and its environment.
pub struct Rig<M: Machine = Exchange> {
    pub engine: EngineNode<Memory, M>,
    pub wires: Shared,
    pub now: Nanos,
}

impl Rig {
    /// An engine before the first frame, with a ring of this length.
    pub fn new(limits: Limits, ring: usize) -> Self {
        Self::standing_by(limits, ring, Standby::Muted)
    }

    /// The same, with this behaviour while another engine is hot.
    pub fn standing_by(limits: Limits, ring: usize, standby: Standby) -> Self {
        let mut rig = Self::without_quarantine_list(limits, ring, standby, PoisonInMemory::default());
        rig.report_quarantined(&[]);
        rig
    }

    /// The same, before the list of quarantined commands, and with the record of an earlier process.
    pub fn without_quarantine_list(
        limits: Limits,
        ring: usize,
        standby: Standby,
        poison: PoisonInMemory,
    ) -> Self {
        Self::of(Setup { standby, poison, ..Setup::new(limits, ring) })
    }
}

impl<M: Machine> Rig<M> {
    /// An engine with these parts.
    pub fn of(setup: Setup<M>) -> Self {
        let Setup { node, limits, ring, standby, poison, history, dispute_history, snapshot_writer, .. } =
            setup;
        let wires = Shared::default();
        let socket = |kind| MemorySocket { wires: Rc::clone(&wires), kind };
        let control = || socket(SocketKind::Control);
        let sender = || MulticastSender::new(control(), address(5));
        let never = NAMES.of(StreamKind::Sequenced, Epoch(0));
        let ports = EnginePorts {
            control: ControlGroup::new(CLUSTER, node, control(), sender(), LEAD),
            sequenced: Sequenced { wires: Rc::clone(&wires), session: never, expected: 1, known: 1 },
            heartbeats_in: socket(SocketKind::Heartbeats),
            heartbeats_out: sender(),
            events: Events { wires: Rc::clone(&wires), session: never, next: 1, muted: true },
            status_publisher: StatusPublisher::new(CLUSTER, node, 1, Nanos(1), sender()),
            poison_store: Box::new(poison),
            history,
            snapshot_writer,
            dispute_replayer: Box::new(InlineDisputeReplay::new(dispute_history, limits.clone(), 16)),
            local: None,
        };
        let settings = EngineSettings {
            hand_over_timeout: wire::Nanos(0),
            node,
            token: TOKEN,
            names: NAMES,
            sequencers: [(SEQUENCER, address(11))].into(),
            loggers: vec![address(14)],
            cluster: CLUSTER,
            heartbeat_interval: HEARTBEAT_INTERVAL,
            hot_heartbeat_interval: HOT_HEARTBEAT_INTERVAL,
            failover_timeouts: FailoverTimeouts { takeover: TAKEOVER, leader: CUT_OFF },
            takeover_backoff: 20,
            standby,
            local_timing: None,
            max_uncommitted: 4_096,
            ring_frames: ring,
            remembered_digests: 1 << 12,
            machine: limits,
            #[cfg(lockstep_planted)]
            misreading: setup.misreading,
        };
        let engine = EngineNode::new(settings, ports).expect("the test's limits can be granted");
        Self { engine, wires, now: Nanos::SECOND }
    }

    /// Makes these frames of an epoch's session available.
    pub fn sequence(&mut self, epoch: u32, frames: &[Vec<u8>]) {
        self.wires.borrow_mut().sequence(epoch, frames);
    }

    /// A node sends a message to the control group.
    pub fn receive(&mut self, from: NodeId, message: Message) {
        let bytes = control::encode(&Envelope { cluster: CLUSTER, from, message }).expect("short");
        self.wires.borrow_mut().control.push_back(bytes);
    }

    /// The sequencer of an epoch sends its heartbeat, with this committed position.
    pub fn receive_leader(&mut self, epoch: u32, parent: Position, committed: Position) {
        let session = NAMES.of(StreamKind::Sequenced, Epoch(epoch));
        let last = self.wires.borrow().sessions.get(&session).and_then(|all| all.values().last().cloned());
        let last = last.map_or(parent, |bytes| position(&bytes));
        let leading = LeaderHeartbeat {
            epoch: Epoch(epoch),
            nonce: u64::from(epoch),
            parent,
            last,
            committed,
            start_held: true,
            open: true,
            operator_commands: 0,
        };
        self.receive(SEQUENCER, Message::Leader(leading));
    }

    /// A supervisor reports the quarantined positions.
    pub fn report_quarantined(&mut self, positions: &[Position]) {
        let by = OperatorName::new(b"desk").expect("short");
        let why = ReasonText::new(b"it panics").expect("short");
        let list = positions.iter().map(|position| Quarantine { position: *position, by, why });
        self.receive(NodeId(9), Message::Quarantined(list.collect()));
    }

    /// A supervisor names the hot engine.
    pub fn name_hot(&mut self, term: u32, engine: NodeId, token: u64) {
        let hot =
            HotEngine { term: Term(term), engine, token, successor: None, snapshot_writer: Some(engine) };
        self.receive(NodeId(9), Message::HotEngine(hot));
    }

    /// A supervisor names the hot engine and its successor.
    pub fn name_hot_with_successor(&mut self, term: u32, engine: NodeId, token: u64, successor: NodeId) {
        let (successor, writer) = (Some(successor), Some(successor));
        self.receive(
            NodeId(9),
            Message::HotEngine(HotEngine {
                term: Term(term),
                engine,
                token,
                successor,
                snapshot_writer: writer,
            }),
        );
    }

    /// A supervisor reports the disputes.
    pub fn report_disputes(&mut self, disputes: &Disputes) {
        self.receive(NodeId(9), Message::Disputes(disputes.clone()));
    }

    /// The other engine sends a heartbeat as the hot one.
    pub fn hot_heartbeat(&mut self, term: u32, epoch: u32, next: Outbound) {
        let heartbeat = EngineHeartbeat {
            cluster: CLUSTER,
            engine: OTHER,
            token: 1,
            term: Term(term),
            epoch: Epoch(epoch),
            next,
        };
        self.wires.borrow_mut().received_heartbeats.push_back(heartbeat.to_bytes().to_vec());
    }

    /// Time passes without a message.
    pub fn advance_time(&mut self, time: Nanos) {
        self.now = Nanos(self.now.0 + time.0);
    }

    /// One cycle of both agents.
    pub fn cycle(&mut self) -> anyhow::Result<usize> {
        self.now = Nanos(self.now.0 + 1_000);
        self.engine.do_work(self.now)
    }

    /// Runs cycles until there is no work left.
    pub fn run(&mut self) {
        for _ in 0..10_000 {
            let before = (self.position(), self.engine.receiver.gate().last_taken());
            self.cycle().expect("no error");
            let idle = self.wires.borrow().control.is_empty();
            if idle && before == (self.position(), self.engine.receiver.gate().last_taken()) {
                // One more cycle reports everything.
                self.cycle().expect("no error");
                return;
            }
        }
        panic!("the engine does not come to rest");
    }

    pub fn position(&self) -> Position {
        self.engine.matcher.position()
    }

    /// The marks in the last status.
    pub fn marks(&self) -> Vec<PositionDigest> {
        match &self.wires.borrow().statuses.last().expect("a status").detail {
            Detail::Engine { marks, .. } => marks.clone(),
            other => panic!("no engine's: {other:?}"),
        }
    }

    /// The engine's last heartbeat.
    pub fn last_heartbeat(&self) -> NodeHeartbeat {
        *self.wires.borrow().heartbeats.last().expect("a message")
    }
}

/// The position of a frame.
pub fn position(bytes: &[u8]) -> Position {
    Frame::read(bytes).expect("a whole frame").position()
}
