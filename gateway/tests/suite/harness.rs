//! The test harness: gateways, sequencer and engine wired together, with clients at the other end, all driven
//! by one clock.

use crate::exchange::{self, Core};
use crate::ledger_ids::FollowedIndex;
use crate::log_source::LogSource;
use crate::logons::TestVerifier;
use crate::memory::{Hub, Memory};
use crate::message::FixMessage;
use crate::network::Network;
use crate::used_ids::TestIndex;
use ::calendar::{ResetPolicy, SessionSchedule};
use ::exchange::Limits;
use cluster::GatewayInstance;
use exchange_config::SessionLimits;
use exchange_frontend::{ClientConfig, ClientSessions, PendingLogonLimits, SessionsConfig, ThrottleSettings};
use exchange_messages::terms::CancelOnDisconnect;
use fix::{Config, MemoryOutbox, Session, Version};
use gateway::{BackpressureLimits, ClientEvent, ClientOutput, ConnectionId, GatewayNode, GatewaySettings};
use node::configuration::Divergence;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr};
use wire::*;

pub(crate) const START: Nanos = Nanos(1_800_000_000_000_000_000);
/// Time between two steps.
const STEP: Nanos = Nanos(200_000);
/// The address of most clients.
const HOME: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// A client's TCP connection, as both of its ends see it.
#[derive(Default)]
struct TestConnection {
    gateway: usize,
    to_gateway: Vec<u8>,
    to_client: Vec<u8>,
    messages: VecDeque<FixMessage>,
    /// All messages since the last look at the transcript, heartbeats too.
    transcript: Vec<String>,
    is_closed: bool,
    is_broken: bool,
    /// Bytes for the client are lost.
    loses_output: bool,
    /// The client uses another connection by now, and only answers a Logout here.
    is_left: bool,
    /// It has begun with a message of the binary protocol. Its output stays in `to_client`.
    is_binary: bool,
}

/// The process of a gateway.
struct TestGateway {
    id: NodeId,
    node: GatewayNode<Memory, exchange_frontend::ExchangeFrontend>,
    /// The work that it has reported so far.
    work: usize,
}

/// A client. Its session outlives connections and gateways.
struct Client {
    fix: Session<MemoryOutbox>,
    connection: Option<ConnectionId>,
    /// The last connection, open or not: its messages can still be read.
    last: Option<ConnectionId>,
    /// Application messages, each once and in order. A possible resend counts only if it is new.
    received: Vec<FixMessage>,
    exec_ids: BTreeSet<String>,
    /// The ClOrdID of an order that follows the answer to the next Logon.
    at_logon: Option<String>,
}

/// What tests can change.
#[derive(Clone, Debug)]
pub(crate) struct HarnessConfig {
    pub(crate) gateways: usize,
    pub(crate) in_flight_limit: u64,
    pub(crate) max_report: wire::ReportSeq,
    pub(crate) reset_on_logon: bool,
    /// When clients may be logged on, and when their numbers begin at 1.
    pub(crate) schedule: SessionSchedule,
    /// Positions that gateways remember, and the most uncommitted frames.
    pub(crate) remembered: usize,
    /// Reports wait for the commit.
    pub(crate) commit_gate: bool,
    /// What gateways do while engines differ.
    pub(crate) divergence: Divergence,
    /// The clients' version of FIX.
    pub(crate) version: Version,
    /// When gateways refuse new orders.
    pub(crate) backpressure: BackpressureLimits,
    /// How much each client may ask for.
    pub(crate) limits: SessionLimits,
    /// What becomes of each client's orders when it is gone.
    pub(crate) cancel: CancelOnDisconnect,
    /// Limits for connections that have not logged on.
    pub(crate) pending_logons: PendingLogonLimits,
    /// Checks the passwords of Logons; `None`: they need none.
    pub(crate) verifier: Option<TestVerifier>,
    /// The index of used client order ids, if gateways have one.
    pub(crate) used_ids: Option<TestIndex>,
    /// The same, if it follows the events as in a gateway's process.
    pub(crate) followed_ids: Option<FollowedIndex>,
    /// The limits of the engine.
    pub(crate) engine: Limits,
    /// The rules of the exchange: those of a new cluster, unless a test is about earlier ones.
    pub(crate) rules: Rules,
}

pub(crate) const UNLIMITED: SessionLimits =
    SessionLimits { rate: u32::MAX, hard_rate: u32::MAX, in_flight: u32::MAX };

impl Default for HarnessConfig {
    fn default() -> Self {
        Self {
            gateways: 1,
            max_report: wire::ReportSeq::LIMIT,
            in_flight_limit: 1_000,
            reset_on_logon: false,
            schedule: SessionSchedule::default(),
            remembered: 4_096,
            commit_gate: true,
            divergence: Divergence::Halt,
            version: Version::default(),
            backpressure: exchange::BACKPRESSURE,
            limits: UNLIMITED,
            cancel: CancelOnDisconnect::NEVER,
            pending_logons: PendingLogonLimits {
                logon_timeout: Nanos(10 * Nanos::SECOND.0),
                max_logon_bytes: 4 << 10,
                max_received_bytes: 64 << 10,
                max_connections: 16,
                throttle: ThrottleSettings { max_failures: 0, retry_interval: Nanos::SECOND },
            },
            verifier: None,
            used_ids: None,
            followed_ids: None,
            engine: exchange::engine_limits(),
            rules: ::exchange::RULES,
        }
    }
}

pub(crate) struct Harness {
    pub(crate) now: Nanos,
    pub(crate) network: Network,
    pub(crate) core: Core,
    pub(crate) hub: Hub,
    config: HarnessConfig,
    log_source: LogSource,
    gateways: Vec<TestGateway>,
    /// Processes that were started: each has a token of its own.
    started: u64,
    clients: Vec<Client>,
    connections: BTreeMap<ConnectionId, TestConnection>,
    next_connection: u64,
}

pub(crate) const CLIENTS: usize = 4;

fn sessions_config(config: &HarnessConfig, gateway: NodeId) -> SessionsConfig {
    SessionsConfig {
        gateway,
        comp_id: "EXCHANGE".to_owned(),
        clients: (1..=CLIENTS)
            .map(|n| ClientConfig {
                session: SessionId(n as u32),
                comp_id: format!("CLIENT{n}"),
                version: config.version,
                limits: config.limits,
                cancel_on_disconnect: config.cancel,
                schedule: if config.reset_on_logon {
                    SessionSchedule { reset: ResetPolicy::Logon, ..config.schedule.clone() }
                } else {
                    config.schedule.clone()
                },
            })
            .collect(),
        heartbeat_limits_secs: (5, 60),
        pending_logons: config.pending_logons,
        venue: None,
        resend_messages: 4_096,
        resend_bytes: 1 << 18,
        max_report: config.max_report,
        compact_events: true,
        in_flight_limit: config.in_flight_limit,
    }
}

impl TestGateway {
    fn new(hub: &Hub, config: &HarnessConfig, log_source: &LogSource, id: NodeId, token: u64) -> Self {
        let settings = GatewaySettings {
            commit_gate: config.commit_gate,
            divergence: config.divergence,
            backpressure: config.backpressure,
            ..exchange::settings(id, token, config.remembered)
        };
        let ring = usize::try_from(config.in_flight_limit).unwrap();
        let ports = exchange::ports(hub, id, ring, log_source);
        let mut frontend = exchange_frontend::ExchangeFrontend::new(&sessions_config(config, id));
        if let Some(verifier) = &config.verifier {
            frontend = frontend.with_passwords(Box::new(verifier.clone()));
        }
        if let Some(index) = &config.used_ids {
            frontend = frontend.with_used_ids(Box::new(index.clone()));
        }
        if let Some(index) = &config.followed_ids {
            frontend = frontend.with_used_ids(Box::new(index.reader()));
        }
        Self { id, node: GatewayNode::new(frontend, settings, ports), work: 0 }
    }

    fn lane(&self) -> GatewayInstance {
        GatewayInstance { gateway: self.id, incarnation: self.node.frontend().sessions().incarnation() }
    }

    /// Whether the gateway has everything from the exchange.
    fn is_up_to_date(&self, core: &Core) -> bool {
        let node = &self.node;
        node.frontend().sessions().is_open()
            && node.frontend().sessions().admission().in_flight() == 0
            && node.committed() == core.last()
            && node.frontend().sessions().last_event().0 == core.events.len() as u64
    }
}

impl Harness {
    pub(crate) fn new() -> Self {
        Self::with(HarnessConfig::default())
    }

    /// A cluster that has not activated the newest rules.
    pub(crate) fn under(rules: Rules) -> Self {
        Self::with(HarnessConfig { rules, ..HarnessConfig::default() })
    }

    /// Everything is up, and no client is connected. Client `n` (from 0) has session `n + 1` and CompID
    /// `CLIENT{n + 1}`.
    pub(crate) fn with(config: HarnessConfig) -> Self {
        let (hub, log_source) = (Hub::default(), LogSource::default());
        let ids: Vec<_> = (0..config.gateways).map(|n| NodeId(10 + n as u16)).collect();
        let fix = |n: usize| Config {
            version: config.version,
            max_inbox: 16 << 20,
            ..Config::initiator(&format!("CLIENT{}", n + 1), "EXCHANGE")
        };
        let client = |n: usize| Client {
            fix: Session::new(fix(n), MemoryOutbox::new(1 << 18, 4_096)),
            connection: None,
            last: None,
            received: Vec::new(),
            exec_ids: BTreeSet::new(),
            at_logon: None,
        };
        let mut harness = Self {
            now: START,
            network: Network::default(),
            core: Core::new(&hub, START, ids.clone(), config.engine, config.rules),
            gateways: ids
                .iter()
                .map(|id| TestGateway::new(&hub, &config, &log_source, *id, u64::from(id.0)))
                .collect(),
            log_source,
            started: 1_000,
            hub,
            clients: (0..CLIENTS).map(client).collect(),
            connections: BTreeMap::new(),
            next_connection: 1,
            config,
        };
        harness.settle();
        harness
    }

    /// Activates later rules.
    pub(crate) fn activate(&mut self, rules: Rules) {
        self.core.submit(self.now, &wire::command::RulesVersion { rules, reserved: [0; 4] });
        self.settle();
    }

    // -- time -----------------------------------------------------------------------------------------------

    fn step(&mut self, passes: Nanos) {
        self.now = self.now.saturating_add(passes);
        self.core.step(self.now, &mut self.network);
        self.log_source.take_events(&self.core);
        for at in 0..self.gateways.len() {
            self.drive_gateway(at);
        }
        for entry in self.connections.values_mut().filter(|entry| entry.is_left && !entry.is_closed) {
            entry.is_broken |= FixMessage::all_of(&std::mem::take(&mut entry.to_client))
                .iter()
                .any(|message| message.get(35) == "5");
        }
        for at in 0..self.clients.len() {
            self.drive_client(at);
        }
    }

    fn drive_gateway(&mut self, at: usize) {
        let Self { gateways, connections, now, .. } = self;
        let TestGateway { node, work, .. } = &mut gateways[at];
        let waiting: Vec<_> = connections
            .iter()
            .filter(|(_, entry)| entry.gateway == at && !entry.is_closed)
            .map(|(id, _)| *id)
            .collect();
        for connection in waiting {
            let entry = connections.get_mut(&connection).unwrap();
            let bytes = std::mem::take(&mut entry.to_gateway);
            let gone = entry.is_broken;
            if !bytes.is_empty() {
                node.handle_client(*now, connection, ClientEvent::Received(&bytes), &mut |o| {
                    carry_out(o, connections);
                });
            }
            if gone && !connections[&connection].is_closed {
                connections.get_mut(&connection).unwrap().is_closed = true;
                node.handle_client(*now, connection, ClientEvent::Disconnected, &mut |o| {
                    carry_out(o, connections);
                });
            }
        }
        *work += node.do_work(*now, &mut |o| carry_out(o, connections)).unwrap();
    }

    fn drive_client(&mut self, at: usize) {
        let client = &mut self.clients[at];
        let Some(connection) = client.connection else { return };
        let entry = self.connections.get_mut(&connection).unwrap();
        client.fix.handle_bytes(self.now, &std::mem::take(&mut entry.to_client));
        client.fix.handle_timeout(self.now);
        loop {
            match client.fix.poll_output() {
                None => break,
                Some(fix::Output::Transmit(bytes)) => entry.to_gateway.extend_from_slice(bytes),
                Some(fix::Output::Application(message)) => {
                    let message = FixMessage::of(&message);
                    let is_new =
                        message.get(17).is_empty() || client.exec_ids.insert(message.get(17).to_owned());
                    if message.get(97) != "Y" || is_new {
                        client.received.push(message);
                    }
                }
                Some(fix::Output::Disconnect(_)) => {
                    entry.is_broken = true;
                    client.connection = None;
                    return;
                }
                Some(fix::Output::LoggedOn { .. }) => {
                    let Some(name) = client.at_logon.take() else { continue };
                    client.fix.send(self.now, "D", |f| {
                        for (tag, value) in
                            [(11, &*name), (55, "ABC"), (54, "1"), (38, "1"), (40, "2"), (44, "1.00")]
                        {
                            f.str(tag, value);
                        }
                        f.timestamp(60, self.now);
                    });
                }
                Some(_) => {}
            }
        }
        if entry.is_closed {
            client.fix.disconnected(self.now);
            client.connection = None;
        }
    }

    /// Runs some steps, whether anything happens in them or not.
    pub(crate) fn run_steps(&mut self, steps: usize) {
        for _ in 0..steps {
            self.step(STEP);
        }
    }

    /// Runs until no message is on its way any more.
    pub(crate) fn settle(&mut self) {
        let mut quiet = 0;
        for _ in 0..50_000 {
            let before = (self.core.frames.len(), self.core.applied(), self.received_so_far());
            self.step(STEP);
            let Core { leads, loggers_write, engine_runs, admits, .. } = self.core;
            let reachable = !self.network.cut && leads && loggers_write && engine_runs && admits;
            let busy = reachable && !self.gateways.iter().all(|gateway| gateway.is_up_to_date(&self.core));
            let still = before == (self.core.frames.len(), self.core.applied(), self.received_so_far());
            quiet = if still && !busy && self.network.is_idle() { quiet + 1 } else { 0 };
            if quiet == 5 {
                return;
            }
        }
        panic!("it never comes to rest");
    }

    fn received_so_far(&self) -> usize {
        self.connections
            .values()
            .map(|entry| entry.messages.len() + entry.to_gateway.len() + usize::from(entry.is_closed))
            .sum()
    }

    /// Lets this time pass, in steps of a hundredth of a second.
    pub(crate) fn run_seconds(&mut self, seconds: u64) {
        for _ in 0..seconds * 100 {
            self.step(Nanos(10_000_000));
        }
    }

    // -- clients --------------------------------------------------------------------------------------------

    fn open(&mut self, gateway: usize, from: IpAddr) -> ConnectionId {
        let connection = ConnectionId(self.next_connection);
        self.next_connection += 1;
        self.connections.insert(connection, TestConnection { gateway, ..TestConnection::default() });
        self.handle_event(connection, ClientEvent::Connected(from));
        connection
    }

    /// Opens a connection that no client's session uses.
    pub(crate) fn open_connection(&mut self, gateway: usize) -> ConnectionId {
        self.open(gateway, HOME)
    }

    /// Opens one from another address.
    pub(crate) fn open_connection_from(&mut self, from: u8) -> ConnectionId {
        self.open(0, Ipv4Addr::new(10, 0, 0, from).into())
    }

    /// Gateway 0 has more connections than its sockets allow.
    pub(crate) fn exceed_connection_limit(&mut self) {
        let Self { gateways, connections, now, .. } = self;
        let event = ClientEvent::ConnectionLimitExceeded;
        gateways[0].node.handle_client(*now, ConnectionId(0), event, &mut |o| carry_out(o, connections));
    }

    /// The gateway's sockets report an event of a connection.
    fn handle_event(&mut self, connection: ConnectionId, event: ClientEvent<'_>) {
        let Self { gateways, connections, now, .. } = self;
        let node = &mut gateways[connections[&connection].gateway].node;
        node.handle_client(*now, connection, event, &mut |o| carry_out(o, connections));
    }

    /// The client's connection accepts no more bytes until it reads, or accepts them again.
    pub(crate) fn block_sending(&mut self, client: usize, clogged: bool) {
        let connection = self.connection_of(client);
        self.handle_event(connection, ClientEvent::SendBlocked(clogged));
    }

    /// More bytes wait for the client than the gateway's sockets allow.
    pub(crate) fn exceed_send_buffer(&mut self, client: usize) {
        let connection = self.connection_of(client);
        self.handle_event(connection, ClientEvent::SendBufferExceeded);
    }

    /// Sends bytes over a connection.
    pub(crate) fn send_bytes(&mut self, connection: ConnectionId, bytes: &[u8]) {
        self.connections.get_mut(&connection).unwrap().to_gateway.extend_from_slice(bytes);
    }

    /// Opens a connection for the binary protocol.
    pub(crate) fn open_binary_connection(&mut self, gateway: usize) -> ConnectionId {
        let connection = self.open(gateway, HOME);
        self.connections.get_mut(&connection).unwrap().is_binary = true;
        connection
    }

    /// Takes the gateway's bytes on such a connection.
    pub(crate) fn take_bytes(&mut self, connection: ConnectionId) -> Vec<u8> {
        std::mem::take(&mut self.connections.get_mut(&connection).unwrap().to_client)
    }

    pub(crate) fn is_closed(&self, connection: ConnectionId) -> bool {
        self.connections[&connection].is_closed
    }

    /// Takes the gateway's messages on a connection, without heartbeats and resend requests.
    pub(crate) fn messages_on(&mut self, connection: ConnectionId) -> Vec<FixMessage> {
        self.connections.get_mut(&connection).unwrap().messages.drain(..).collect()
    }

    /// Takes all messages of the gateway on a connection.
    pub(crate) fn transcript(&mut self, connection: ConnectionId) -> Vec<String> {
        std::mem::take(&mut self.connections.get_mut(&connection).unwrap().transcript)
    }

    /// Connects a client to a gateway; its Logon is on its way.
    pub(crate) fn connect(&mut self, client: usize, gateway: usize) {
        self.dial(client, gateway, false);
    }

    /// Connects a client whose Logon resets both numbers.
    pub(crate) fn connect_with_reset(&mut self, client: usize, gateway: usize) {
        self.dial(client, gateway, true);
    }

    fn dial(&mut self, client: usize, gateway: usize, reset: bool) {
        let connection = self.open(gateway, HOME);
        let (now, client) = (self.now, &mut self.clients[client]);
        if let Some(left) = client.connection.replace(connection) {
            self.connections.get_mut(&left).unwrap().is_left = true;
        }
        client.last = Some(connection);
        if reset { client.fix.connected_with_reset(now) } else { client.fix.connected(now) }
    }

    /// The client's engine keeps no messages from here on, so it answers a ResendRequest with a gap fill to its next number.
    pub(crate) fn gap_fill(&mut self, client: usize) {
        *self.clients[client].fix.outbox_mut() = MemoryOutbox::default();
    }

    /// The client's engine begins a session day without a connection: both its numbers are 1.
    pub(crate) fn begin_client_day(&mut self, client: usize) {
        self.clients[client].fix.reset();
    }

    /// Logs clients on through gateway 0, and takes their messages.
    pub(crate) fn log_on<const N: usize>(&mut self, clients: [usize; N]) {
        for client in clients {
            self.connect(client, 0);
        }
        self.settle();
        for client in clients {
            assert!(
                self.is_logged_on(client),
                "client {client} could not log on: {:?}",
                self.take_messages(client)
            );
            self.take_messages(client);
        }
    }

    /// The client closes its connection.
    pub(crate) fn disconnect(&mut self, client: usize) {
        let (now, client) = (self.now, &mut self.clients[client]);
        if let Some(connection) = client.connection.take() {
            client.fix.disconnected(now);
            self.connections.get_mut(&connection).unwrap().is_broken = true;
        }
    }

    /// A connection breaks.
    pub(crate) fn break_connection(&mut self, connection: ConnectionId) {
        self.connections.get_mut(&connection).unwrap().is_broken = true;
    }

    pub(crate) fn log_out(&mut self, client: usize) {
        self.clients[client].fix.logout(self.now, format_args!("bye"));
    }

    pub(crate) fn is_connected(&self, client: usize) -> bool {
        self.clients[client].connection.is_some()
    }

    /// Whether the client is connected to this gateway.
    pub(crate) fn is_linked(&self, client: usize, gateway: usize) -> bool {
        self.clients[client]
            .connection
            .is_some_and(|connection| self.connections[&connection].gateway == gateway)
    }

    /// Messages to the client are lost from here on.
    pub(crate) fn stop_reading(&mut self, client: usize) {
        let connection = self.connection_of(client);
        self.connections.get_mut(&connection).unwrap().loses_output = true;
    }

    /// The client hangs: its connection stays open, but it neither reads nor sends.
    pub(crate) fn freeze(&mut self, client: usize) {
        self.clients[client].connection = None;
    }

    pub(crate) fn is_logged_on(&self, client: usize) -> bool {
        self.clients[client].fix.is_logged_on()
    }

    /// The client's last connection, open or not.
    pub(crate) fn connection_of(&self, client: usize) -> ConnectionId {
        self.clients[client].last.expect("the client has connected")
    }

    /// The client sends a message of `tag=value|tag=value`. TransactTime (60) is added where it is needed,
    /// and HandlInst (21) for FIX 4.2; 97=Y goes into the header. Without a connection the message waits.
    pub(crate) fn send(&mut self, client: usize, msg_type: &str, line: &str) {
        let now = self.now;
        let fix = &mut self.clients[client].fix;
        let fields: Vec<_> = line.split('|').map(|field| field.split_once('=').unwrap()).collect();
        fix.set_possible_resend(fields.contains(&("97", "Y")));
        fix.send(now, msg_type, |f| {
            for (tag, value) in fields.iter().filter(|(tag, _)| *tag != "97") {
                f.str(tag.parse().unwrap(), value);
            }
            if matches!(msg_type, "D" | "F" | "G" | "q") {
                f.timestamp(60, now);
            }
            if matches!(msg_type, "D" | "G") {
                f.char(21, '1');
            }
        });
        fix.set_possible_resend(false);
    }

    pub(crate) fn send_test_request(&mut self, client: usize) {
        self.clients[client].fix.send_test_request(self.now);
    }

    /// Sends a LedgerBatchRequest with these bytes as its operations.
    pub(crate) fn send_batch(&mut self, client: usize, token: u64, operations: &[u8]) {
        self.clients[client].fix.send(self.now, "UB", |f| {
            f.u64(5030, token);
            f.u64(95, operations.len() as u64);
            f.raw(&[b"96=", operations, b"\x01"].concat());
        });
    }

    /// Sends a day order on `ABC` with a limit: `side` 1 buys, 2 sells.
    pub(crate) fn order(&mut self, client: usize, name: &str, side: u8, qty: u64, price: &str) {
        self.send(client, "D", &format!("11={name}|55=ABC|54={side}|38={qty}|40=2|44={price}"));
    }

    /// Sends an order the moment that the client's Logon is answered, before its engine reads the next message.
    pub(crate) fn order_at_logon(&mut self, client: usize, name: &str) {
        self.clients[client].at_logon = Some(name.to_owned());
    }

    /// Takes the messages to a client, without heartbeats and resend requests.
    pub(crate) fn take_messages(&mut self, client: usize) -> Vec<FixMessage> {
        let connection = self.connection_of(client);
        self.messages_on(connection)
    }

    /// Takes the next message to the client, which must have these fields.
    pub(crate) fn expect_message(&mut self, client: usize, line: &str) -> FixMessage {
        let connection = self.connection_of(client);
        let message = self.connections.get_mut(&connection).unwrap().messages.pop_front();
        let message = message.unwrap_or_else(|| panic!("client {client} got no message, but expects {line}"));
        assert!(message.has(line), "client {client} expects {line} but got {message}");
        message
    }

    /// Takes messages to the client until one has these fields.
    pub(crate) fn expect_later(&mut self, client: usize, line: &str) -> FixMessage {
        let connection = self.connection_of(client);
        let messages = &mut self.connections.get_mut(&connection).unwrap().messages;
        let all: Vec<_> = messages.iter().cloned().collect();
        let at = messages.iter().position(|message| message.has(line));
        let at = at.unwrap_or_else(|| panic!("client {client} expects {line} and got {all:?}"));
        messages.drain(..=at).next_back().unwrap()
    }

    /// Checks that the gateway has closed the client's connection without a message.
    pub(crate) fn expect_silent_close(&mut self, client: usize) {
        self.expect_nothing(client);
        assert!(!self.is_connected(client), "client {client} is still connected");
    }

    pub(crate) fn expect_nothing(&mut self, client: usize) {
        let unread = self.take_messages(client);
        assert!(unread.is_empty(), "client {client} got {unread:?}");
    }

    /// Every application message that the client has received, in order.
    pub(crate) fn received(&self, client: usize) -> &[FixMessage] {
        &self.clients[client].received
    }

    // -- gateways -------------------------------------------------------------------------------------------

    pub(crate) fn gateway(&self, gateway: usize) -> &ClientSessions {
        self.gateways[gateway].node.frontend().sessions()
    }

    pub(crate) fn node(&self, gateway: usize) -> &GatewayNode<Memory, exchange_frontend::ExchangeFrontend> {
        &self.gateways[gateway].node
    }

    /// Whether the first gateway would read more of this client.
    pub(crate) fn may_read(&mut self, client: usize) -> bool {
        let connection = self.connection_of(client);
        self.gateways[0].node.may_read(self.now, connection)
    }

    /// How much work the gateway has reported.
    pub(crate) fn work_of(&self, gateway: usize) -> usize {
        self.gateways[gateway].work
    }

    /// The gateway's process dies and starts again. With `lingering`, packets of the former incarnation are
    /// still on their way.
    pub(crate) fn restart(&mut self, gateway: usize, lingering: bool) {
        for entry in self.connections.values_mut().filter(|entry| entry.gateway == gateway) {
            entry.is_closed = true;
        }
        if lingering {
            self.core.replay_packets(self.gateways[gateway].lane());
        }
        self.started += 1;
        let id = self.gateways[gateway].id;
        self.gateways[gateway] =
            TestGateway::new(&self.hub, &self.config, &self.log_source, id, self.started);
    }

    /// Loggers have the log from here on, and a snapshot of the engine's present state.
    pub(crate) fn take_snapshot(&mut self) {
        self.log_source.take_snapshot(&self.core);
    }

    /// Retention removes all events so far from the loggers.
    pub(crate) fn remove_events(&mut self) {
        self.log_source.remove_events();
    }

    /// Loggers have the log as it is now.
    pub(crate) fn keep_log(&mut self) {
        self.log_source.take_log(&self.core);
    }

    /// Processes that start from here on find nothing but the streams.
    pub(crate) fn lose_archive(&mut self) {
        self.log_source = LogSource::default();
    }

    /// The commands of a second process of a gateway.
    pub(crate) fn another_process(&self, gateway: usize) -> gateway::CommandSender {
        gateway::CommandSender::new(self.gateways[gateway].id, self.config.in_flight_limit)
    }

    pub(crate) fn shut_down(&mut self, gateway: usize) {
        let Self { gateways, connections, now, .. } = self;
        gateways[gateway].node.handle_shutdown(*now, &mut |o| carry_out(o, connections)).unwrap();
    }

    // -- the exchange ---------------------------------------------------------------------------------------

    /// The other sequencer takes over, from a log that lacks the last frames.
    pub(crate) fn fail_over(&mut self, lacks: usize) {
        self.core.fail_over(self.now, lacks);
    }

    /// The events of all sessions in their order.
    pub(crate) fn events(&self) -> impl Iterator<Item = Event<'_>> {
        self.core.events.iter().map(|bytes| Event::read(bytes).unwrap())
    }
}

fn carry_out(output: ClientOutput<'_>, connections: &mut BTreeMap<ConnectionId, TestConnection>) {
    match output {
        ClientOutput::Transmit(connection, bytes) => {
            let entry = connections.get_mut(&connection).unwrap();
            assert!(!entry.is_closed, "no message is sent over a closed connection");
            if !entry.loses_output {
                entry.to_client.extend_from_slice(bytes);
            }
            if entry.is_binary {
                return;
            }
            let messages = FixMessage::all_of(bytes);
            messages.iter().for_each(FixMessage::check);
            entry.transcript.extend(messages.iter().map(FixMessage::to_string));
            entry
                .messages
                .extend(messages.into_iter().filter(|message| !matches!(message.get(35), "0" | "1" | "2")));
        }
        ClientOutput::Close(connection) => {
            let entry = connections.get_mut(&connection).unwrap();
            assert!(!entry.is_closed, "a connection is closed once");
            entry.is_closed = true;
        }
    }
}
