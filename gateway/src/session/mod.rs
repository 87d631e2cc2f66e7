//! All clients' sessions of a gateway: what their connections and the exchange do goes in, commands and
//! messages come out.
//!
//! | file | job |
//! |---|---|
//! | `requests` | what a client sends: its requests go to the exchange, or are refused |
//! | `binary`, `protocol` | the same in the binary protocol; what a session does alike in both |
//! | `events` | what the exchange answers: events become reports |
//! | `logons`, `logouts` | how a session begins and ends |
//! | `client` | the state of one session |
//! | `created` | sessions that the log has, and the configuration does not |
//! | `delivery` | which reports a client has got, and which it has missed |
//! | `poss_dup` | requests that a client sends again |
//! | `refusal_log` | refusals of this gateway, recorded for the next one |
//! | `held` | requests that wait for the index of used ids |
//! | `quotas` | how much a client may ask for |
//! | `customers` | the same for those whose requests a trusted session sends |
//! | `subscriptions` | clients that are told of trading phases |

mod binary;
mod client;
mod created;
mod customers;
mod delivery;
mod events;
mod held;
mod logons;
mod logouts;
mod poss_dup;
mod protocol;
mod quotas;
mod refusal_log;
mod requests;
mod subscriptions;

pub use self::requests::HALTED_TEXT;
use crate::exchange::admission::{Admission, CommandSender};
use crate::exchange::reference_data::{DefaultAccounts, Instruments};
use crate::exchange::shedding::ShedOrders;
use crate::exchange::used_ids::{UsedIdIndex, UsedIds};
use crate::logon::duplicates::DuplicateLogons;
use crate::logon::pending::{PendingLogonLimits, PendingLogons};
use crate::logon::refusals::ConnectionRefusal;
use archive::ReportRange;
use calendar::SessionSchedule;
use client::ClientSession;
use cluster::GatewayInstance;
use cluster::status::Overload;
use customers::CustomerQuotas;
use fix::Version;
use hashbrown::HashMap;
use held::HeldSessions;
use node::Configuration;
use node::configuration::{Definitions, SessionLimits};
use quotas::Quotas;
use rustc_hash::FxBuildHasher;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::net::IpAddr;
use std::sync::Arc;
use subscriptions::PhaseSubscriptions;
use wire::command::CancelOnDisconnect;
use wire::{Incarnation, Nanos, NodeId, Outbound, ReportSeq, SessionId};

/// The number of a client's TCP connection. It is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// What happened on a client's connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEvent<'a> {
    /// A client has connected from this address.
    Connected(IpAddr),
    /// The client's certificate was verified. It names these CompIDs, and the client can log on as no other.
    Certified(Vec<String>),
    /// There are more connections than allowed: one that has not logged on is to be closed.
    ConnectionLimitExceeded,
    /// The client has sent these bytes.
    Received(&'a [u8]),
    /// The connection accepts no more bytes until the client reads (true), or accepts them again (false).
    SendBlocked(bool),
    /// More bytes wait for the client than allowed.
    SendBufferExceeded,
    /// The connection is lost.
    Disconnected,
}

/// What the sessions want done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionOutput<'a> {
    /// Send this command to the sequencer. It has the next number of this gateway instance.
    Command(&'a [u8]),
    /// Send these bytes to a client.
    Transmit(ConnectionId, &'a [u8]),
    /// Send what still waits, then close the connection. No more events of it are reported.
    Close(ConnectionId),
    /// Fetch these events from the log, which stand at this event at the latest, and hand them to
    /// [`ClientSessions::handle_fetched`].
    Fetch(ReportRange, Outbound),
}

/// Identifies a command of a gateway in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CommandId {
    /// The incarnation that sent it.
    pub incarnation: Incarnation,
    /// Its number in that incarnation.
    pub number: u64,
}

/// Takes the outputs of a call.
pub(crate) type Out<'o> = &'o mut dyn FnMut(SessionOutput<'_>);

/// A client that may log on.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// The number of its session.
    pub session: SessionId,
    /// Its CompID.
    pub comp_id: String,
    /// Its version of FIX.
    pub version: Version,
    /// How much it may ask for.
    pub limits: SessionLimits,
    /// What becomes of its orders when it is gone. Its Logon may say otherwise.
    pub cancel_on_disconnect: CancelOnDisconnect,
    /// When it may be logged on, and when its numbers begin at 1.
    pub schedule: SessionSchedule,
}

/// The configuration of a gateway's sessions.
#[derive(Clone, Debug)]
pub struct SessionsConfig {
    /// The number of the gateway.
    pub gateway: NodeId,
    /// The exchange's CompID.
    pub comp_id: String,
    /// The clients that may log on.
    pub clients: Vec<ClientConfig>,
    /// The cluster's configuration, with the sessions in the same order as `clients`. A session is refused if
    /// the log contradicts it.
    pub cluster: Option<Arc<Configuration>>,
    /// The smallest and the largest HeartBtInt (108), in seconds.
    pub heartbeat_limits_secs: (u64, u64),
    /// Limits for connections that have not logged on.
    pub pending_logons: PendingLogonLimits,
    /// Messages that each session keeps for resends.
    pub resend_messages: usize,
    /// Bytes that each session keeps for resends.
    pub resend_bytes: usize,
    /// Commands that may be on their way to the sequencer.
    pub in_flight_limit: u64,
    /// The report numbers of a session begin again after this one; see [`ReportSeq::LIMIT`].
    pub max_report: ReportSeq,
    /// Whether batches of the binary protocol ask for compact events.
    pub compact_events: bool,
}

/// The sessions of all clients. A session goes by its index in `clients`.
pub struct ClientSessions {
    commands: CommandSender,
    /// Without its clients: for those that are added later.
    config: SessionsConfig,
    /// The latest incarnation of this gateway in the committed log.
    latest_incarnation: Incarnation,
    comp_id: String,
    /// The `GatewayOpen` of this incarnation has come back from the exchange.
    is_open: bool,
    max_report: ReportSeq,
    instruments: Instruments,
    accounts: DefaultAccounts,
    cluster: Option<Arc<Configuration>>,
    definitions: Definitions,
    subscriptions: PhaseSubscriptions,
    clients: Vec<ClientSession>,
    quotas: Quotas,
    customers: CustomerQuotas,
    by_comp_id: BTreeMap<Vec<u8>, usize>,
    by_session: HashMap<SessionId, usize, FxBuildHasher>,
    by_connection: HashMap<ConnectionId, usize, FxBuildHasher>,
    /// CompIDs by session, for copies of reports.
    comp_ids: HashMap<SessionId, String, FxBuildHasher>,
    pending_logons: PendingLogons,
    duplicate_logons: DuplicateLogons,
    /// When each other gateway was last known to be alive.
    live_gateways: BTreeMap<NodeId, Nanos>,
    /// Start of the present trading day; 0 if it is not known.
    day_began: Nanos,
    /// The engine has the ids of all requests since then.
    ids_known_since: Nanos,
    /// Sessions that have outputs.
    queue: Vec<usize>,
    /// Sessions that go on with a resend in the next cycle.
    resend_queue: Vec<usize>,
    timers: BinaryHeap<Reverse<(Nanos, usize)>>,
    /// Sessions with a logon that could not be sent yet.
    queued_logons: BTreeSet<usize>,
    /// Sessions with a logout that could not be sent yet.
    queued_logouts: BTreeSet<usize>,
    /// Sessions that are logged out once their requests are answered.
    pending_logouts: BTreeSet<usize>,
    /// Sessions with possible duplicates about which the engine is to be asked.
    queued_poss_dups: BTreeSet<usize>,
    /// Number of sessions that are logged on.
    logged_on: usize,
    /// The last event that was taken.
    last_event: Outbound,
    /// Events that clients have missed and that are to be fetched, each with the last event of the log at
    /// that time.
    missing_events: Vec<(ReportRange, Outbound)>,
    /// Engines differ: new orders and replaces are refused.
    is_halted: bool,
    /// Why this gateway accepts no clients, if it does not.
    closed_text: Option<&'static str>,
    shed: ShedOrders,
    used_ids: UsedIds,
    held: HeldSessions,
    /// Number of reports that the gateway made by itself.
    own_reports: u64,
}

impl ClientSessions {
    /// Begins without an incarnation: events are taken, and clients are refused.
    #[must_use]
    pub fn new(config: &SessionsConfig) -> Self {
        let clients: Vec<_> = config
            .clients
            .iter()
            .enumerate()
            .map(|(index, client)| {
                let self_trade = config.cluster.as_ref().and_then(|cluster| {
                    let session = cluster.sessions.get(index)?;
                    cluster.extensions.self_trade.get(&session.participant).copied()
                });
                config.session_of(client, self_trade)
            })
            .collect();
        Self {
            commands: CommandSender {
                instance: GatewayInstance { gateway: config.gateway, incarnation: Incarnation(0) },
                admission: Admission::new(config.in_flight_limit),
                attached: Default::default(),
                long_frame: Vec::new(),
            },
            config: SessionsConfig { clients: Vec::new(), ..config.clone() },
            latest_incarnation: Incarnation(0),
            comp_id: config.comp_id.clone(),
            is_open: false,
            max_report: config.max_report,
            instruments: Instruments::default(),
            accounts: DefaultAccounts::default(),
            cluster: config.cluster.clone(),
            definitions: Definitions::default(),
            subscriptions: PhaseSubscriptions::default(),
            by_comp_id: clients
                .iter()
                .enumerate()
                .map(|(index, client)| (client.comp_id.clone().into_bytes(), index))
                .collect(),
            by_session: clients.iter().enumerate().map(|(index, client)| (client.id, index)).collect(),
            by_connection: HashMap::default(),
            comp_ids: clients.iter().map(|client| (client.id, client.comp_id.clone())).collect(),
            clients,
            quotas: Quotas::new(config.clients.iter().map(|client| client.limits)),
            customers: CustomerQuotas::default(),
            pending_logons: PendingLogons::new(config.pending_logons),
            duplicate_logons: DuplicateLogons::default(),
            live_gateways: BTreeMap::new(),
            day_began: Nanos(0),
            ids_known_since: Nanos(0),
            queue: Vec::new(),
            resend_queue: Vec::new(),
            timers: BinaryHeap::new(),
            queued_logons: BTreeSet::new(),
            queued_logouts: BTreeSet::new(),
            pending_logouts: BTreeSet::new(),
            queued_poss_dups: BTreeSet::new(),
            logged_on: 0,
            last_event: Outbound(0),
            missing_events: Vec::new(),
            is_halted: false,
            closed_text: None,
            shed: ShedOrders::default(),
            used_ids: UsedIds::default(),
            held: HeldSessions::default(),
            own_reports: 0,
        }
    }

    /// Looks the ids of requests up in this index.
    pub(crate) fn set_used_ids(&mut self, index: Box<dyn UsedIdIndex>) {
        self.used_ids = UsedIds::new(index);
    }

    // -- state ----------------------------------------------------------------------------------------------

    /// The incarnation of this process; 0 until it was given one.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.commands.instance.incarnation
    }

    fn has_incarnation(&self) -> bool {
        self.incarnation() != Incarnation(0)
    }

    /// Whether clients can log on.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// The commands in flight.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.commands.admission
    }

    /// Requests of clients without an answer.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.quotas.unanswered()
    }

    /// Number of sessions that are logged on.
    #[must_use]
    pub fn logged_on(&self) -> usize {
        self.logged_on
    }

    /// Whether new orders and replaces are refused since engines differ.
    #[must_use]
    pub fn is_halted(&self) -> bool {
        self.is_halted
    }

    /// New orders that were refused since the exchange was overloaded or halted.
    #[must_use]
    pub fn shed(&self) -> &ShedOrders {
        &self.shed
    }

    /// The last event that was taken.
    #[must_use]
    pub fn last_event(&self) -> Outbound {
        self.last_event
    }

    // -- the state of the exchange, as the link reports it --------------------------------------------------

    /// The commands up to this one were answered.
    pub fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto);
        self.customers.handle_answered(upto);
    }

    /// Another gateway has reported that it is alive.
    pub fn handle_gateway_alive(&mut self, now: Nanos, gateway: NodeId) {
        self.live_gateways.insert(gateway, now);
    }

    /// Halts trading while engines differ and it is not known which one is wrong, or ends the halt.
    pub fn set_halted(&mut self, is_halted: bool) {
        self.is_halted = is_halted;
    }

    /// Sets why the exchange accepts no new orders, if it does not.
    pub fn set_exchange_overload(&mut self, overload: Option<Overload>) {
        self.commands.admission.set_exchange_overload(overload);
    }

    // -- clients --------------------------------------------------------------------------------------------

    /// Takes an event of a client's connection.
    pub fn handle_client(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        event: ClientEvent<'_>,
        out: Out<'_>,
    ) {
        match event {
            ClientEvent::Connected(address) => {
                let crowded_out = self.pending_logons.handle_connected(now, connection, address);
                crowded_out.into_iter().for_each(|other| out(SessionOutput::Close(other)));
            }
            ClientEvent::Certified(comp_ids) => self.pending_logons.handle_certificate(connection, comp_ids),
            ClientEvent::ConnectionLimitExceeded => {
                let crowded_out = self.pending_logons.make_room(now, ConnectionRefusal::TooManyConnections);
                crowded_out.into_iter().for_each(|other| out(SessionOutput::Close(other)));
            }
            ClientEvent::Received(bytes) => match self.by_connection.get(&connection) {
                Some(&index) => self.handle_bytes(now, index, bytes, out),
                None => self.handle_logon_bytes(now, connection, bytes, out),
            },
            ClientEvent::SendBlocked(is_blocked) => {
                if let Some(&index) = self.by_connection.get(&connection) {
                    self.clients[index].is_send_blocked = is_blocked;
                    self.queue_resend(index);
                }
            }
            ClientEvent::SendBufferExceeded => self.handle_slow_reader(now, connection, out),
            ClientEvent::Disconnected => self.handle_disconnected(now, connection, out),
        }
    }

    // -- time -----------------------------------------------------------------------------------------------

    /// Does what is due: timers, queued outputs, and commands that could not be sent before. Returns how much
    /// was done.
    pub fn handle_time(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = self.continue_held(now, out) + self.continue_resends(now, out);
        while let Some(index) = self.queue.pop() {
            self.clients[index].is_queued = false;
            self.process_outputs(now, index, out);
            work += 1;
        }
        while let Some(&Reverse((due, index))) = self.timers.peek()
            && due <= now
        {
            self.timers.pop();
            work += 1;
            if self.clients[index].timer != Some(due) {
                // The timer was set to an earlier time since, which is in the heap too.
                continue;
            }
            self.clients[index].timer = None;
            self.give_up_logon(now, index);
            self.end_hours(now, index);
            self.clients[index].handle_timeout(now);
            self.process_outputs(now, index, out);
        }
        while let Some(connection) = self.pending_logons.poll_closed(now) {
            out(SessionOutput::Close(connection));
            work += 1;
        }
        work += self.decide_duplicate_logon(now, out);
        work += self.log_out_answered(now, out);
        work += self.send_queued_logons(now, out);
        work += self.ask_about_poss_dups(now, out);
        self.send_queued_logouts(now, out);
        work + self.fetch_missing_events(out)
    }

    /// Fetches missing events. Those of a client that does not read wait until it does.
    fn fetch_missing_events(&mut self, out: Out<'_>) -> usize {
        let Self { missing_events, by_session, clients, .. } = self;
        let is_readable = |(reports, _): &mut (ReportRange, Outbound)| {
            let client = by_session.get(&reports.session).map(|index| &clients[*index]);
            !client.is_some_and(|client| client.is_send_blocked && client.connection.is_some())
        };
        let mut work = 0;
        for (reports, upto) in missing_events.extract_if(.., is_readable) {
            out(SessionOutput::Fetch(reports, upto));
            work += 1;
        }
        work
    }

    /// Whether there is nothing to do now.
    #[must_use]
    pub fn is_idle(&self, now: Nanos) -> bool {
        let Self {
            queue,
            resend_queue,
            missing_events,
            pending_logons,
            duplicate_logons,
            queued_logons,
            queued_logouts,
            pending_logouts,
            queued_poss_dups,
            ..
        } = self;
        self.next_deadline().is_none_or(|deadline| now < deadline)
            && queue.is_empty()
            && resend_queue.is_empty()
            && missing_events.is_empty()
            && pending_logons.is_empty()
            && duplicate_logons.is_empty()
            && queued_logons.is_empty()
            && queued_logouts.is_empty()
            && pending_logouts.is_empty()
            && queued_poss_dups.is_empty()
    }

    /// The next time at which there is something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let timer = self.timers.peek().map(|Reverse((due, _))| *due);
        let logouts = self
            .pending_logouts
            .iter()
            .filter_map(|index| self.clients[*index].pending_logout.map(|(_, deadline)| deadline));
        let logons =
            self.pending_logons.next_deadline().into_iter().chain(self.duplicate_logons.next_deadline());
        timer.into_iter().chain(logons).chain(logouts).chain(self.held.next_deadline()).min()
    }

    /// Sets the session's timer if something is due before it. A timer that fires too early only sets itself
    /// again, so messages need not move it.
    fn set_timer(&mut self, index: usize) {
        let client = &mut self.clients[index];
        let logon = client.logon_requested_at.map(|since| since.saturating_add(logons::LOGON_TIMEOUT));
        let closes = client.closes_at.filter(|_| client.is_logged_on());
        let Some(due) = client.next_deadline().into_iter().chain(logon).chain(closes).min() else {
            return;
        };
        if client.timer.is_none_or(|set| due < set) {
            client.timer = Some(due);
            self.timers.push(Reverse((due, index)));
        }
    }

    /// Has the session's outputs processed in this cycle.
    fn enqueue(&mut self, index: usize) {
        let client = &mut self.clients[index];
        if !client.is_queued {
            client.is_queued = true;
            self.queue.push(index);
        }
    }

    /// Updates the number of sessions that are logged on.
    fn update_count(&mut self, index: usize) {
        let client = &mut self.clients[index];
        let is_logged_on = client.connection.is_some() && client.is_logged_on();
        match (std::mem::replace(&mut client.is_counted, is_logged_on), is_logged_on) {
            (false, true) => self.logged_on += 1,
            (true, false) => self.logged_on -= 1,
            _ => {}
        }
    }
}
