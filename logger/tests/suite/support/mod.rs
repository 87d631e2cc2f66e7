//! A logger on a real disk in a temporary directory, with transports in memory.

#![allow(dead_code, reason = "each test file uses its part")]

use archive::{CatchUp, EventSource, FetchStart, Fetched, FetchedEvent, HistoryRequest, HistorySource};
use bus::mold::RequestPacket;
use bus::{
    Delivery, Publication, PublicationStats, SendOutcome, Session, Socket, StreamKind, Subscription,
    SubscriptionStats, Transmit, Transport,
};
use cluster::{
    Envelope, IssuedIncarnation, LeaderHeartbeat, Message, NodeHeartbeat, PrepareResponse, control,
};
use exchange_messages::event::EpochStarted;
use journal::{Journal, JournalError, Options, Stream};
use logger::{
    DurableState, Extent, Log, LoggerDisk, LoggerNode, LoggerPorts, LoggerSettings, PromiseFile,
    PromiseStore, Unsynced,
};
use node::configuration::Durability;
use node::{ControlGroup, Duty, MulticastSender, SessionNames, StatusPublisher};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use wire::command::{CommitStart, EpochStart, Tick};
use wire::event;
use wire::event::EventMetadata;
use wire::frame::{self, Origin};
use wire::*;

pub(crate) const NAMES: SessionNames = SessionNames { tag: *b"TST" };
pub(crate) const LOGGER: NodeId = NodeId(4);
const SEQUENCER: NodeId = NodeId(1);
const LEAD: Nanos = Nanos::from_millis(5);
const ACKS: u16 = 1;
const CONTROL: u16 = 2;
const STATUS: u16 = 3;

fn group(port: u16) -> SocketAddr {
    SocketAddr::from(([239, 0, 0, 1], port))
}

pub(crate) fn cluster() -> u64 {
    wire::cluster_id("test")
}

/// An observable action of a logger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    Saved(DurableState),
    Sent(Message),
    Acked(Ack),
    /// The peer's port, the session and the blocks of a datagram.
    Answered(u16, Session, Vec<Vec<u8>>),
}

/// A network without loss, and the recorded outputs.
#[derive(Debug, Default)]
pub(crate) struct TestNetwork {
    outputs: Vec<Output>,
    control: VecDeque<Vec<u8>>,
    requests: VecDeque<(SocketAddr, Vec<u8>)>,
    /// The messages of each session, by number.
    published: BTreeMap<Session, BTreeMap<u64, Vec<u8>>>,
    /// The subscribed sessions, with the first requested number.
    subscriptions: Vec<(Session, u64)>,
    promise_store_fails: bool,
    disk_has_failed: bool,
}

pub(crate) type SharedNetwork = Rc<RefCell<TestNetwork>>;

#[derive(Debug)]
pub(crate) struct MemoryTransport;

impl Transport for MemoryTransport {
    type Publication = NoPublication;
    type Subscription = MemorySubscription;
    type Socket = MemorySocket;
}

/// A logger publishes no stream.
#[derive(Debug)]
pub(crate) enum NoPublication {}

impl Publication for NoPublication {
    fn publish(&mut self, _: &[u8]) -> u64 {
        match *self {}
    }
    fn next_number(&self) -> u64 {
        match *self {}
    }
    fn begin_session(&mut self, _: Session, _: u64) {
        match *self {}
    }
    fn set_muted(&mut self, _: bool) {
        match *self {}
    }
    fn resend_from(&mut self, _number: u64) {}
    fn release_below(&mut self, _: u64) {
        match *self {}
    }
    fn end_session(&mut self) {
        match *self {}
    }
    fn set_destination(&mut self, _: SocketAddrV4) {
        match *self {}
    }
    fn do_work(&mut self, _: Nanos) -> io::Result<usize> {
        match *self {}
    }
    fn next_deadline(&self) -> Option<Nanos> {
        match *self {}
    }
    fn descriptors(&self, _: &mut Vec<RawFd>) {
        match *self {}
    }
    fn stats(&self) -> PublicationStats {
        match *self {}
    }
}

/// Receives all published messages of its session at once.
#[derive(Debug)]
pub(crate) struct MemorySubscription {
    network: SharedNetwork,
    session: Session,
    expected: u64,
}

impl Subscription for MemorySubscription {
    fn poll(&mut self, _: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> io::Result<usize> {
        let mut work = 0;
        let published = self.network.borrow().published.get(&self.session).cloned().unwrap_or_default();
        while let Some(message) = published.get(&self.expected) {
            if deliver(self.expected, message) == Delivery::Refused {
                // A socket may have more messages in the same cycle, so a refusal must be repeated.
                assert_eq!(deliver(self.expected, message), Delivery::Refused);
                break;
            }
            self.expected += 1;
            work += 1;
        }
        Ok(work)
    }
    fn begin_session(&mut self, session: Session, expected: u64) {
        self.network.borrow_mut().subscriptions.push((session, expected));
        (self.session, self.expected) = (session, expected);
    }
    fn expect_below(&mut self, _: Nanos, _: u64) {}
    fn set_repair_sources(&mut self, _: Vec<SocketAddr>) {}
    fn announced_next(&self) -> Option<u64> {
        None
    }
    fn expected(&self) -> u64 {
        self.expected
    }
    fn lag(&self) -> u64 {
        0
    }
    fn missing_since(&self) -> Option<Nanos> {
        let network = self.network.borrow();
        let published = network.published.get(&self.session)?;
        let missing =
            !published.contains_key(&self.expected) && published.range(self.expected..).next().is_some();
        missing.then_some(Nanos(0))
    }
    fn last_received(&self) -> Option<Nanos> {
        None
    }
    fn next_deadline(&self) -> Option<Nanos> {
        None
    }
    fn descriptors(&self, _: &mut Vec<RawFd>) {}
    fn stats(&self) -> SubscriptionStats {
        SubscriptionStats::default()
    }
}

/// The log of another logger, from this number on. That includes its archive.
#[derive(Clone, Debug, Default)]
pub(crate) struct OtherLog {
    frames: Vec<Vec<u8>>,
    first: u64,
}

impl OtherLog {
    fn position(&self, seq: u64) -> Option<Position> {
        match seq {
            _ if seq + 1 < self.first => None,
            0 => Some(Position::GENESIS),
            _ => self.frames.get(seq as usize - 1).map(|frame| Frame::read(frame).unwrap().position()),
        }
    }
}

/// Fetches frames from that log.
#[derive(Debug)]
struct TestHistorySource {
    other_log: Arc<Mutex<OtherLog>>,
    found: VecDeque<Vec<u8>>,
    nothing: bool,
}

impl HistorySource for TestHistorySource {
    fn request(&mut self, HistoryRequest { start: since, upto }: HistoryRequest) {
        let other_log = self.other_log.lock().unwrap();
        let FetchStart::FirstHeld(positions) = since else { panic!("a logger begins with no snapshot") };
        assert!(positions.is_sorted_by(|one, next| one.seq > next.seq), "{positions:?}");
        self.found.clear();
        self.nothing = false;
        if other_log.position(upto.seq.0) == Some(upto) {
            match positions.into_iter().find(|at| other_log.position(at.seq.0) == Some(*at)) {
                Some(after) => {
                    let frames = &other_log.frames[after.seq.0 as usize..upto.seq.0 as usize];
                    self.found.extend(frames.iter().cloned());
                }
                None => self.nothing = true,
            }
        }
    }

    fn poll(&mut self) -> Fetched<'_> {
        match self.found.front() {
            Some(frame) => Fetched::Frame(frame),
            None if self.nothing => Fetched::NotHeld,
            None => Fetched::End,
        }
    }

    fn advance(&mut self) {
        self.found.pop_front();
    }
}

/// The journal of events of another logger, archive included, from this number on.
#[derive(Clone, Debug, Default)]
pub(crate) struct OtherEvents {
    pub(crate) events: Vec<Vec<u8>>,
    pub(crate) first: u64,
    /// The first numbers of the requests.
    pub(crate) requests: Vec<u64>,
}

/// Fetches events from that journal.
#[derive(Debug)]
struct TestEventSource {
    other_events: Arc<Mutex<OtherEvents>>,
    found: VecDeque<Vec<u8>>,
    gone: Option<Outbound>,
}

impl EventSource for TestEventSource {
    fn request(&mut self, from: Outbound) {
        let mut other = self.other_events.lock().unwrap();
        other.requests.push(from.0);
        let has_it = from.0 >= other.first;
        self.gone = (!has_it).then_some(Outbound(other.first));
        let skipped = if has_it { from.0 as usize - 1 } else { usize::MAX };
        self.found = other.events.iter().skip(skipped).cloned().collect();
    }

    fn poll(&mut self) -> FetchedEvent<'_> {
        let end = self.gone.map_or(FetchedEvent::End, FetchedEvent::Gone);
        self.found.front().map_or(end, |event| FetchedEvent::Event(event))
    }

    fn advance(&mut self) {
        self.found.pop_front();
    }
}

#[derive(Clone, Copy, Debug)]
enum Inbox {
    Nothing,
    Control,
    Requests,
}

#[derive(Debug)]
pub(crate) struct MemorySocket {
    network: SharedNetwork,
    inbox: Inbox,
}

impl Socket for MemorySocket {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        let heard: Vec<_> = match self.inbox {
            Inbox::Nothing => Vec::new(),
            Inbox::Control => {
                self.network.borrow_mut().control.drain(..).map(|bytes| (group(CONTROL), bytes)).collect()
            }
            Inbox::Requests => self.network.borrow_mut().requests.drain(..).collect(),
        };
        heard.iter().for_each(|(from, bytes)| show(*from, bytes));
        Ok(heard.len())
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        let output = if to == group(ACKS) {
            Output::Acked(Ack::read(bytes).unwrap())
        } else if to == group(CONTROL) {
            Output::Sent(control::decode::<Envelope>(bytes).unwrap().message)
        } else if to == group(STATUS) {
            return Ok(SendOutcome::Sent);
        } else {
            let packet = bus::mold::Packet::parse(bytes).unwrap();
            let session = Session::parse(packet.session()).unwrap();
            Output::Answered(to.port(), session, packet.blocks().map(<[u8]>::to_vec).collect())
        };
        self.network.borrow_mut().outputs.push(output);
        Ok(SendOutcome::Sent)
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        let to = match transmit.to {
            bus::Destination::Group => group,
            bus::Destination::Peer(peer) => peer,
        };
        for datagram in transmit.datagrams() {
            self.send_to(datagram, to)?;
        }
        Ok(SendOutcome::Sent)
    }

    fn descriptors(&self, _: &mut Vec<RawFd>) {}
}

/// The real file. Each saved state is recorded.
#[derive(Debug)]
pub(crate) struct RecordingPromiseStore {
    network: SharedNetwork,
    file: PromiseFile,
}

impl PromiseStore for RecordingPromiseStore {
    fn load(&mut self) -> io::Result<DurableState> {
        self.file.load()
    }

    fn save(&mut self, state: &DurableState) -> io::Result<()> {
        if self.network.borrow().promise_store_fails {
            return Err(io::Error::other("the disk is gone"));
        }
        self.file.save(state)?;
        self.network.borrow_mut().outputs.push(Output::Saved(*state));
        Ok(())
    }
}

/// A real journal with a disk that can fail.
#[derive(Debug)]
pub(crate) struct FailingLog {
    network: SharedNetwork,
    journal: Journal,
}

impl std::ops::Deref for FailingLog {
    type Target = Journal;

    fn deref(&self) -> &Journal {
        &self.journal
    }
}

impl Log for FailingLog {
    fn set_aside(&mut self, after: u64, overruled: logger::Overruled) -> anyhow::Result<()> {
        self.journal.set_aside(after, overruled)
    }
    fn append(&mut self, message: &[u8]) -> Result<(), JournalError> {
        self.healthy()?;
        self.journal.append(message)
    }
    fn get(&self, number: u64) -> Option<&[u8]> {
        self.journal.get(number)
    }
    fn first(&self) -> u64 {
        self.journal.first()
    }
    fn healthy(&self) -> Result<(), JournalError> {
        if self.network.borrow().disk_has_failed {
            let (dir, reason) = (self.journal.dir().into(), "input/output error".into());
            return Err(JournalError::Failed { dir, reason });
        }
        Log::healthy(&self.journal)
    }
    fn next(&self) -> u64 {
        self.journal.next()
    }
    fn last_position(&self) -> Position {
        self.journal.last_position()
    }
    fn position_of(&self, number: u64) -> Option<Position> {
        self.journal.position_of(number)
    }
    fn synced(&self) -> u64 {
        self.journal.synced()
    }
    fn truncate_after(&mut self, number: u64) -> Result<(), JournalError> {
        self.journal.truncate_after(number)
    }
    fn sync_now(&mut self) -> Result<u64, JournalError> {
        self.journal.sync_now()
    }
    fn extent(&self) -> Extent {
        self.journal.extent()
    }
}

/// The conditions of a logger's start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Start {
    pub(crate) durability: Durability,
    pub(crate) unsynced: Unsynced,
    pub(crate) token: u64,
    pub(crate) listen: Nanos,
}

impl Default for Start {
    fn default() -> Self {
        Self { durability: Durability::Written, unsynced: Unsynced::Intact, token: 1, listen: Nanos(0) }
    }
}

/// A logger's process.
pub(crate) struct Process {
    pub(crate) node: LoggerNode<MemoryTransport, FailingLog, RecordingPromiseStore>,
    pub(crate) network: SharedNetwork,
    other_log: Arc<Mutex<OtherLog>>,
    pub(crate) other_events: Arc<Mutex<OtherEvents>>,
    now: Nanos,
}

impl Process {
    pub(crate) fn start(dir: &Path, start: Start) -> Self {
        Self::start_among(dir, start, 0).unwrap()
    }

    /// Starts a logger in a cluster with this number of other loggers.
    pub(crate) fn start_among(dir: &Path, start: Start, other_nodes: usize) -> anyhow::Result<Self> {
        let network = SharedNetwork::default();
        let mut promise_store =
            RecordingPromiseStore { network: Rc::clone(&network), file: PromiseFile::new(dir) };
        let mut journal = |name, stream| {
            let options =
                Options { cluster: cluster(), stream, segment_len: 4096, create: true, power_cut: false };
            logger::open_journal(
                &dir.join(name),
                &options,
                other_nodes,
                &mut |_, _| Ok(false),
                &mut promise_store,
                &mut |_| {},
            )
            .map(|(journal, _)| FailingLog { network: Rc::clone(&network), journal })
        };
        let (frames, events) = (journal("log", Stream::Frames)?, journal("events", Stream::Events)?);
        let other_log = Arc::<Mutex<OtherLog>>::default();
        let search =
            TestHistorySource { other_log: Arc::clone(&other_log), found: VecDeque::new(), nothing: false };
        let other_events = Arc::<Mutex<OtherEvents>>::default();
        let archived_events =
            TestEventSource { other_events: Arc::clone(&other_events), found: VecDeque::new(), gone: None };
        let port = |inbox| MemorySocket { network: Rc::clone(&network), inbox };
        let speaker = |to| MulticastSender::new(port(Inbox::Nothing), group(to));
        let deaf = |stream| MemorySubscription {
            network: Rc::clone(&network),
            session: NAMES.of(stream, Epoch(0)),
            expected: 1,
        };
        let ports = LoggerPorts {
            control: ControlGroup::new(cluster(), LOGGER, port(Inbox::Control), speaker(CONTROL), LEAD),
            acks: speaker(ACKS),
            sequenced: deaf(StreamKind::Sequenced),
            catch_up: CatchUp::new(Box::new(search)),
            events: Some(bus::EventReader::new(
                deaf(StreamKind::Events),
                Vec::new(),
                bus::LocalTiming { lead: LEAD },
                None,
            )),
            archived_events: Box::new(archived_events),
            requests: port(Inbox::Requests),
            status_publisher: StatusPublisher::new(cluster(), LOGGER, 1, Nanos::SECOND, speaker(STATUS)),
        };
        let (unsynced, durability) = (start.unsynced, start.durability);
        let disk = LoggerDisk { frames, events: Some(events), promise_store, unsynced, durability };
        let settings = LoggerSettings {
            cluster: cluster(),
            node: LOGGER,
            token: start.token,
            names: NAMES,
            durability: start.durability,
            max_datagram: 1472,
            ack_interval: Nanos::from_millis(10),
            heartbeat_interval: Nanos::from_millis(50),
            startup_listen_time: start.listen,
            sequencers: BTreeMap::new(),
            engines: BTreeMap::new(),
            loggers: Vec::new(),
            event_loggers: Vec::new(),
        };
        let node = LoggerNode::open(settings, ports, disk)?;
        Ok(Self { node, network, other_log, other_events, now: Nanos::SECOND })
    }

    /// Another logger serves this history from frame `first` on, archive included.
    pub(crate) fn set_other_log(&mut self, history: &History, first: u64) {
        *self.other_log.lock().unwrap() = OtherLog { frames: history.frames.clone(), first };
    }

    /// A process with an incarnation.
    pub(crate) fn with_incarnation(dir: &Path, start: Start) -> Self {
        let mut process = Self::start(dir, start);
        process.admit(start.token, 1);
        process
    }

    pub(crate) fn try_receive(&mut self, from: NodeId, message: Message) -> anyhow::Result<()> {
        let envelope = Envelope { cluster: cluster(), from, message };
        self.network.borrow_mut().control.push_back(control::encode(&envelope).unwrap());
        self.try_run()
    }

    pub(crate) fn receive(&mut self, message: Message) {
        self.try_receive(SEQUENCER, message).unwrap();
    }

    pub(crate) fn prepare(&mut self, epoch: u32, nonce: u64) {
        self.receive(Message::Prepare { epoch: Epoch(epoch), nonce });
    }

    pub(crate) fn admit(&mut self, token: u64, incarnation: u32) {
        self.receive(Message::IncarnationIssued(IssuedIncarnation {
            node: LOGGER,
            token,
            incarnation: Incarnation(incarnation),
        }));
    }

    /// The epoch's sequencer leads and publishes this whole history.
    pub(crate) fn follow(&mut self, history: &History, committed: u64) {
        self.publish(history);
        self.receive(Message::Leader(history.leading(committed)));
    }

    /// Publishes this history in its session.
    pub(crate) fn publish(&mut self, history: &History) {
        self.publish_in(history.epoch().0, &history.frames);
    }

    /// Publishes exactly these frames in the session of this epoch.
    pub(crate) fn publish_in(&mut self, epoch: u32, frames: &[Vec<u8>]) {
        let session = NAMES.of(StreamKind::Sequenced, Epoch(epoch));
        self.network.borrow_mut().published.insert(session, (1..).zip(frames.iter().cloned()).collect());
    }

    /// Publishes this history from frame `first` on; the frames before it are archived.
    pub(crate) fn publish_from(&mut self, history: &History, first: u64) {
        self.publish(history);
        let session = NAMES.of(StreamKind::Sequenced, history.epoch());
        let mut network = self.network.borrow_mut();
        network.published.get_mut(&session).unwrap().retain(|number, _| *number >= first);
    }

    /// Publishes these events in the session of this epoch from number `first` on; those before it are archived.
    pub(crate) fn publish_events_from(&mut self, epoch: u32, events: &[Vec<u8>], first: u64) {
        self.publish_events(epoch, events);
        let session = NAMES.of(StreamKind::Events, Epoch(epoch));
        let mut network = self.network.borrow_mut();
        network.published.get_mut(&session).unwrap().retain(|number, _| *number >= first);
    }

    /// Publishes these events in the session of this epoch.
    pub(crate) fn publish_events(&mut self, epoch: u32, events: &[Vec<u8>]) {
        let session = NAMES.of(StreamKind::Events, Epoch(epoch));
        let published = (1..).zip(events.iter().cloned()).collect();
        self.network.borrow_mut().published.insert(session, published);
    }

    pub(crate) fn request_repair(&mut self, stream: StreamKind, epoch: u32, first: u64, count: u16) {
        let session = NAMES.of(stream, Epoch(epoch)).to_bytes();
        let packet = RequestPacket { session, first, count };
        let peer = SocketAddr::from(([127, 0, 0, 1], 99));
        self.network.borrow_mut().requests.push_back((peer, packet.to_bytes().to_vec()));
        self.run();
    }

    fn try_run(&mut self) -> anyhow::Result<()> {
        // Cycles are repeated at the same time until there is no more work.
        while self.node.do_work(self.now)? > 0 {}
        Ok(())
    }

    pub(crate) fn run(&mut self) {
        self.try_run().unwrap();
    }

    /// Advances the time.
    pub(crate) fn advance(&mut self, time: Nanos) {
        self.try_advance(time).unwrap();
    }

    pub(crate) fn try_advance(&mut self, time: Nanos) -> anyhow::Result<()> {
        self.now = self.now.saturating_add(time);
        self.try_run()
    }

    /// Makes the disk fail.
    pub(crate) fn fail_disk(&mut self) {
        self.network.borrow_mut().disk_has_failed = true;
    }

    /// The outputs since the last call.
    pub(crate) fn outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.network.borrow_mut().outputs)
    }

    pub(crate) fn acks(&mut self) -> Vec<Position> {
        self.outputs()
            .into_iter()
            .filter_map(|output| if let Output::Acked(ack) = output { Some(ack.position) } else { None })
            .collect()
    }

    pub(crate) fn promises(&mut self) -> Vec<PrepareResponse> {
        let answer = |output| {
            if let Output::Sent(Message::PrepareResponse(answer)) = output { Some(answer) } else { None }
        };
        self.outputs().into_iter().filter_map(answer).collect()
    }

    pub(crate) fn repaired(&mut self) -> Vec<Vec<u8>> {
        let blocks = |output| if let Output::Answered(_, _, blocks) = output { blocks } else { Vec::new() };
        self.outputs().into_iter().flat_map(blocks).collect()
    }

    pub(crate) fn heartbeats(&mut self) -> Vec<NodeHeartbeat> {
        let present = |output| {
            if let Output::Sent(Message::Heartbeat(present)) = output { Some(present) } else { None }
        };
        self.outputs().into_iter().filter_map(present).collect()
    }

    /// The first requested numbers of its subscriptions to this session.
    pub(crate) fn subscribed_from(&self, stream: StreamKind, epoch: u32) -> Vec<u64> {
        let session = NAMES.of(stream, Epoch(epoch));
        self.network
            .borrow()
            .subscriptions
            .iter()
            .filter(|(subscriptions, _)| *subscriptions == session)
            .map(|(_, from)| *from)
            .collect()
    }

    pub(crate) fn fail_promise_store(&mut self) {
        self.network.borrow_mut().promise_store_fails = true;
    }

    /// Kills the process. Unsynced data survives in the page cache.
    pub(crate) fn kill(self) {}

    /// The last position of its log.
    pub(crate) fn last(&self) -> Position {
        self.node.log().last_position()
    }

    /// The frames of its log.
    pub(crate) fn frames(&self) -> Vec<Vec<u8>> {
        self.node.log().iter_from(1).map(<[u8]>::to_vec).collect()
    }

    /// The stored events.
    pub(crate) fn events(&self) -> Vec<Vec<u8>> {
        self.node.event_journal().unwrap().iter_from(1).map(<[u8]>::to_vec).collect()
    }
}

/// A history of frames.
#[derive(Clone, Debug)]
pub(crate) struct History {
    /// What the stream carries under each number: a frame or a placeholder.
    pub(crate) frames: Vec<Vec<u8>>,
    pub(crate) positions: Vec<Position>,
    nonce: u64,
    parent: Position,
}

impl History {
    /// The first epoch, with this number of ticks behind its start.
    pub(crate) fn first(ticks: usize) -> Self {
        let mut history =
            Self { frames: Vec::new(), positions: Vec::new(), nonce: 0, parent: Position::GENESIS };
        history.start(1);
        history.ticks(ticks);
        history
    }

    /// The next epoch: it adopts this number of frames, begins, and stamps ticks.
    pub(crate) fn next(&self, epoch: u32, adopted: usize, ticks: usize) -> Self {
        let mut history = self.clone();
        history.frames.truncate(adopted);
        history.positions.truncate(adopted);
        history.start(epoch);
        history.ticks(ticks);
        history
    }

    fn start(&mut self, epoch: u32) {
        self.parent = self.last();
        self.nonce = 100 + u64::from(epoch);
        let Position { epoch: parent_epoch, seq: parent_seq, chain: parent_chain } = self.parent;
        let body = EpochStart {
            parent_epoch,
            sequencer: SEQUENCER,
            logger_count: 0,
            parent_seq,
            parent_chain,
            nonce: self.nonce,
            cluster: cluster(),
            loggers: Default::default(),
            opening: CommitStart::AtStart,
            adopted: Default::default(),
            reserved: [0; 6],
        };
        self.stamp(Epoch(epoch), &body);
    }

    pub(crate) fn ticks(&mut self, count: usize) {
        for _ in 0..count {
            self.stamp(self.epoch(), &Tick {});
        }
    }

    /// Adds `count` frames, each of which `size` requests share.
    pub(crate) fn requests(&mut self, count: usize, size: usize) {
        let id = exchange_messages::ClOrdId::new(b"id").unwrap();
        let cancel = exchange_messages::command::CancelOrder {
            session: SessionId(1),
            client_seq: 0,
            instrument: exchange_messages::InstrumentId(1),
            side: exchange_messages::terms::Side::Buy,
            reserved: [0; 3],
            cl_ord_id: id,
            orig_cl_ord_id: id,
        };
        let (mut builder, mut to) = (wire::shared_frame::FrameBuilder::default(), [0; MAX_FRAME_LEN]);
        for _ in 0..count {
            let before = self.last();
            for source_seq in (before.seq.0 + 1..).take(size).map(SourceSeq) {
                let origin =
                    Origin { source: NodeId(9), incarnation: Incarnation(1), source_seq, received: Nanos(0) };
                let length = frame::write(&mut to, origin, &cancel);
                assert!(builder.add(&wire::Frame::read(&to[..length]).unwrap()));
            }
            let mut bytes = builder.finish().unwrap().to_vec();
            let last = frame::stamp(&mut bytes, before, before.epoch, Nanos(before.seq.0));
            self.frames.extend((1..size).map(|_| wire::shared_frame::PLACEHOLDER.to_vec()).chain([bytes]));
            self.positions
                .extend((before.seq.0 + 1..=last.seq.0).map(|seq| Position { seq: wire::Seq(seq), ..last }));
        }
    }

    /// The frames as a log stores them.
    pub(crate) fn records(&self) -> Vec<Vec<u8>> {
        self.frames.iter().filter(|frame| !wire::shared_frame::is_placeholder(frame)).cloned().collect()
    }

    fn stamp<B: CommandBody>(&mut self, epoch: Epoch, body: &B) {
        let mut to = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: SEQUENCER,
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let length = frame::write(&mut to, origin, body);
        let position = frame::stamp(&mut to[..length], self.last(), epoch, Nanos(self.frames.len() as u64));
        self.frames.push(to[..length].to_vec());
        self.positions.push(position);
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.last().epoch
    }

    pub(crate) fn nonce(&self) -> u64 {
        self.nonce
    }

    pub(crate) fn last(&self) -> Position {
        self.position(self.positions.len() as u64)
    }

    pub(crate) fn position(&self, seq: u64) -> Position {
        match seq {
            0 => Position::GENESIS,
            _ => self.positions[seq as usize - 1],
        }
    }

    pub(crate) fn leading(&self, committed: u64) -> LeaderHeartbeat {
        LeaderHeartbeat {
            epoch: self.epoch(),
            nonce: self.nonce,
            parent: self.parent,
            last: self.last(),
            committed: self.position(committed),
            start_held: true,
            open: committed > self.parent.seq.0,
            operator_commands: 0,
        }
    }

    /// The event with this number, caused by frame `cause`.
    pub(crate) fn event(&self, outbound: u64, cause: u64) -> Vec<u8> {
        let mut to = [0; MAX_FRAME_LEN];
        let address = EventMetadata {
            outbound: Outbound(outbound),
            cause: self.position(cause),
            timestamp: Nanos(0),
            session: SessionId(0),
            report: ReportSeq(0),
        };
        let body = EpochStarted { sequencer: SEQUENCER, adopted: Default::default(), reserved: [0; 5] };
        let length = event::write(&mut to, address, &body);
        let speaker = event::PublishingEngine { epoch: self.epoch(), term: Term(1), node: NodeId(2) };
        event::set_publisher(&mut to[..length], speaker);
        to[..length].to_vec()
    }
}

/// Removes a part of a logger's directory.
pub(crate) fn wipe(dir: &Path, part: &str) {
    let path: PathBuf = dir.join(part);
    if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }.unwrap();
}
