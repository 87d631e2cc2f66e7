//! All clients' sessions of a gateway: what their connections and the exchange do goes in, commands and
//! messages come out.
//!
//! | file | job |
//! |---|---|
//! | `client`, `core` | one session, and its part that knows no protocol |
//! | `fix`, `binary` | its parts in the two protocols, and what a client sends in each |
//! | `requests` | requests go to the exchange, or are refused |
//! | `events` | what the exchange answers: events become reports |
//! | `logons`, `logouts` | how a session begins and ends |
//! | `directory`, `work` | how sessions are found; which have something to do |
//! | `created` | sessions that the log has, and the configuration does not |
//! | `delivery` | which reports a client has got, and which it has missed |
//! | `held` | requests that wait for the index of used ids |
//! | `quotas` | how much a client may ask for |
//! | `customers` | the same for those whose requests a trusted session sends |
//! | `subscriptions` | clients that are told of trading phases |

mod binary;
mod client;
mod core;
mod created;
mod customers;
mod delivery;
mod directory;
mod events;
mod fix;
mod held;
mod logons;
mod logouts;
mod quotas;
mod requests;
mod subscriptions;
mod work;

pub use self::requests::HALTED_TEXT;
use crate::exchange::used_ids::{UsedIdIndex, UsedIds};
use crate::logon::pending::PendingLogonLimits;
use ::fix::Version;
use archive::ReportRange;
use calendar::SessionSchedule;
use customers::CustomerQuotas;
use directory::Directory;
use events::ExchangeView;
use frontend::ConnectionRefusal;
use frontend::ShedOrders;
use frontend::{Admission, CommandSender};
pub(crate) use frontend::{ClientEvent, CommandId, ConnectionId, Out, SessionOutput};
use logons::Logons;
use node::Configuration;
use node::configuration::SessionLimits;
use quotas::Quotas;
use std::sync::Arc;
use subscriptions::PhaseSubscriptions;
use wire::command::CancelOnDisconnect;
use wire::{Incarnation, Nanos, NodeId, Outbound, ReportSeq, SessionId};
use work::WorkQueues;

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

/// The sessions of all clients.
pub struct ClientSessions {
    /// Without its clients: for those that are added later.
    config: SessionsConfig,
    pub(crate) commands: CommandSender,
    exchange: ExchangeView,
    clients: Directory,
    work: WorkQueues,
    logons: Logons,
    quotas: Quotas,
    customers: CustomerQuotas,
    subscriptions: PhaseSubscriptions,
    used_ids: UsedIds,
    shed: ShedOrders,
    /// Number of reports that the gateway made by itself.
    own_reports: u64,
}

impl ClientSessions {
    /// Begins without an incarnation: events are taken, and clients are refused.
    #[must_use]
    pub fn new(config: &SessionsConfig) -> Self {
        let mut sessions = Self {
            config: SessionsConfig { clients: Vec::new(), ..config.clone() },
            commands: CommandSender::new(config.gateway, config.in_flight_limit),
            exchange: ExchangeView::default(),
            clients: Directory::default(),
            work: WorkQueues::default(),
            logons: Logons::new(config.pending_logons),
            quotas: Quotas::default(),
            customers: CustomerQuotas::default(),
            subscriptions: PhaseSubscriptions::default(),
            used_ids: UsedIds::default(),
            shed: ShedOrders::default(),
            own_reports: 0,
        };
        for (index, client) in config.clients.iter().enumerate() {
            let session = config.cluster.as_ref().and_then(|cluster| cluster.sessions.get(index));
            sessions.add_session(client, session.map(|session| session.participant));
        }
        sessions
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
        self.exchange.is_open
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
        self.clients.logged_on
    }

    /// Whether new orders and replaces are refused since engines differ.
    #[must_use]
    pub fn is_halted(&self) -> bool {
        self.exchange.is_halted
    }

    /// New orders that were refused since the exchange was overloaded or halted.
    #[must_use]
    pub fn shed(&self) -> &ShedOrders {
        &self.shed
    }

    /// The last event that was taken.
    #[must_use]
    pub fn last_event(&self) -> Outbound {
        self.exchange.last_event
    }

    // -- the state of the exchange, as the link reports it --------------------------------------------------

    /// The commands up to this one were answered.
    pub fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto);
        self.customers.handle_answered(upto);
    }

    /// Another gateway has reported that it is alive.
    pub fn handle_gateway_alive(&mut self, now: Nanos, gateway: NodeId) {
        self.logons.live_gateways.insert(gateway, now);
    }

    /// Halts trading while engines differ and it is not known which one is wrong, or ends the halt.
    pub fn set_halted(&mut self, is_halted: bool) {
        self.exchange.is_halted = is_halted;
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
                let crowded_out = self.logons.pending.handle_connected(now, connection, address);
                crowded_out.into_iter().for_each(|other| out(SessionOutput::Close(other)));
            }
            ClientEvent::Certified(comp_ids) => self.logons.pending.handle_certificate(connection, comp_ids),
            ClientEvent::ConnectionLimitExceeded => {
                let crowded_out = self.logons.pending.make_room(now, ConnectionRefusal::TooManyConnections);
                crowded_out.into_iter().for_each(|other| out(SessionOutput::Close(other)));
            }
            ClientEvent::Received(bytes) => match self.clients.by_connection.get(&connection) {
                Some(&index) => self.handle_bytes(now, index, bytes, out),
                None => self.handle_logon_bytes(now, connection, bytes, out),
            },
            ClientEvent::SendBlocked(is_blocked) => {
                if let Some(&index) = self.clients.by_connection.get(&connection) {
                    let connection = &mut self.clients[index].core.connection;
                    connection.iter_mut().for_each(|connection| connection.is_send_blocked = is_blocked);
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
        while let Some(index) = self.work.next_with_outputs() {
            self.process_outputs(now, index, out);
            work += 1;
        }
        while let Some(index) = self.work.next_due(now) {
            work += 1;
            self.give_up_logon(now, index);
            self.end_hours(now, index);
            self.clients[index].handle_timeout(now);
            self.process_outputs(now, index, out);
        }
        while let Some(connection) = self.logons.pending.poll_closed(now) {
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
        let clients = &self.clients;
        let is_readable = |(reports, _): &mut (ReportRange, Outbound)| {
            clients
                .by_session
                .get(&reports.session)
                .is_none_or(|index| !clients[*index].core.is_send_blocked())
        };
        let mut work = 0;
        for (reports, upto) in self.work.missing_events.extract_if(.., is_readable) {
            out(SessionOutput::Fetch(reports, upto));
            work += 1;
        }
        work
    }

    /// Whether there is nothing to do now.
    #[must_use]
    pub fn is_idle(&self, now: Nanos) -> bool {
        self.next_deadline().is_none_or(|deadline| now < deadline)
            && self.work.is_empty()
            && self.logons.pending.is_empty()
            && self.logons.duplicates.is_empty()
    }

    /// The next time at which there is something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let logouts =
            self.work.pending_logouts.iter().map(|index| self.clients[*index].core.logout_deadline());
        let logons = [self.logons.pending.next_deadline(), self.logons.duplicates.next_deadline()];
        logouts.chain(logons).chain([self.work.next_deadline()]).flatten().min()
    }

    fn set_timer(&mut self, index: usize) {
        let client = &self.clients[index];
        let logon =
            client.core.ownership.logon_requested_at.map(|since| since.saturating_add(logons::LOGON_TIMEOUT));
        let closes = client.core.connection.as_ref().and_then(|connection| connection.closes_at);
        let times = [
            client.next_deadline(),
            client.record_deadline(),
            logon,
            closes.filter(|_| client.is_logged_on()),
        ];
        if let Some(due) = times.into_iter().flatten().min() {
            self.work.set_timer(index, due);
        }
    }
}
