//! All client sessions of a gateway, as one state machine.
//!
//! The inputs are connection events, committed exchange events and the time. The outputs are commands for the
//! sequencer and messages for clients. Each client's requests are forwarded in order, and its reports are
//! delivered in order. The module does no I/O, so the simulator runs the same code.
//!
//! | module | responsibility |
//! |---|---|
//! | `client`, `core` | one session, and its protocol-independent state |
//! | `fix`, `binary` | protocol-specific state and inbound messages |
//! | `requests` | forwards or rejects requests |
//! | `closed` | which requests a closed cluster accepts |
//! | `events` | turns committed events into reports |
//! | `logons`, `logouts` | starts and ends sessions |
//! | `directory`, `work` | session lookup; work queues and timers |
//! | `created` | sessions that operators create at run time |
//! | `delivery` | tracks delivered and missed reports |
//! | `held` | requests waiting for the used-id index, or for the budget of cancels |
//! | `shares` | whose share of the gateway's window a request uses |
//! | `undelivered` | answers that have not reached the client's socket |
//! | `quotas` | rate and in-flight limits per session |
//! | `customers` | limits per customer of a trusted session |
//! | `subscriptions` | subscriptions to trading phase changes |

mod binary;
mod client;
mod closed;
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
mod recent_events;
mod requests;
mod shares;
mod slices;
mod subscriptions;
mod undelivered;
mod waiting_events;
mod work;

pub use self::requests::HALTED_TEXT;
use crate::exchange::used_ids::{UsedIdIndex, UsedIds};
use ::fix::Version;
use archive::ReportRange;
use authentication::PendingLogonLimits;
use calendar::SessionSchedule;
use customers::CustomerQuotas;
use directory::Directory;
use events::ExchangeView;
use exchange_config::{SessionLimits, Venue};
use exchange_messages::terms::CancelOnDisconnect;
use frontend::ConnectionRejection;
use frontend::ShedOrders;
use frontend::{Admission, CommandSender};
pub(crate) use frontend::{ClientEvent, CommandId, ConnectionId, Out, SessionOutput};
use logons::Logons;
use quotas::Quotas;
pub(crate) use recent_events::RECENT_EVENT_BYTES;
use std::sync::Arc;
use subscriptions::PhaseSubscriptions;
use wire::{Incarnation, Nanos, NodeId, Outbound, ReportSeq, SessionId};
use work::WorkQueues;

/// A client that may log on.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// The client's session id.
    pub session: SessionId,
    /// The client's CompID.
    pub comp_id: String,
    /// The FIX version that the client uses.
    pub version: Version,
    /// The client's rate and in-flight limits.
    pub limits: SessionLimits,
    /// The default cancel-on-disconnect policy. A Logon may override it.
    pub cancel_on_disconnect: CancelOnDisconnect,
    /// When the client may be logged on, and when its sequence numbers reset.
    pub schedule: SessionSchedule,
}

/// The configuration of a gateway's sessions.
#[derive(Clone, Debug)]
pub struct SessionsConfig {
    /// This gateway's node id.
    pub gateway: NodeId,
    /// The exchange's CompID.
    pub comp_id: String,
    /// The clients that may log on.
    pub clients: Vec<ClientConfig>,
    /// The cluster's configuration, with the sessions in the same order as `clients`. A session cannot log on
    /// if its configuration contradicts the log.
    pub venue: Option<Arc<Venue>>,
    /// The smallest and the largest HeartBtInt (108), in seconds.
    pub heartbeat_limits_secs: (u64, u64),
    /// Limits for connections that have not logged on.
    pub pending_logons: PendingLogonLimits,
    /// The maximum number of sent messages that each session keeps in memory for resends.
    pub resend_messages: usize,
    /// The maximum total size of the sent messages that each session keeps in memory for resends.
    pub resend_bytes: usize,
    /// The maximum number of commands in flight to the sequencer.
    pub in_flight_limit: u64,
    /// The report number at which a session must log on again to reset its numbering; see
    /// [`ReportSeq::LIMIT`].
    pub max_report: ReportSeq,
    /// Whether to ask the engine to report binary-protocol ledger batches in compact events, which each hold
    /// several transfers.
    pub compact_events: bool,
}

/// The sessions of all clients.
pub struct ClientSessions {
    /// The settings, kept for sessions that are added later. Its `clients` list is empty.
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
    recent_events: recent_events::RecentEvents,
    shed: ShedOrders,
    /// The number of reports that the gateway has generated itself. Used to give each a unique id.
    own_reports: u64,
}

impl ClientSessions {
    /// Creates the sessions. They process events at once, but reject logons until the cluster has assigned
    /// the gateway an incarnation (the number that identifies this start of it).
    #[must_use]
    pub fn new(config: &SessionsConfig) -> Self {
        let mut sessions = Self {
            config: SessionsConfig { clients: Vec::new(), ..config.clone() },
            commands: CommandSender::new(config.gateway, config.in_flight_limit),
            exchange: ExchangeView {
                zone: config.venue.as_ref().and_then(|venue| Some(venue.calendar.as_ref()?.zone().clone())),
                ..ExchangeView::default()
            },
            clients: Directory::default(),
            work: WorkQueues::default(),
            logons: Logons::new(config.pending_logons),
            quotas: Quotas::default(),
            customers: CustomerQuotas::default(),
            subscriptions: PhaseSubscriptions::default(),
            used_ids: UsedIds::default(),
            recent_events: recent_events::RecentEvents::default(),
            shed: ShedOrders::default(),
            own_reports: 0,
        };
        for (index, client) in config.clients.iter().enumerate() {
            let session = config.venue.as_ref().and_then(|venue| venue.sessions.get(index));
            sessions.add_session(client, session.map(|session| session.participant));
        }
        sessions
    }

    /// Sets the size of the cache of other gateways' events, in bytes.
    pub(crate) fn cache_recent_events(&mut self, bytes: usize) {
        self.recent_events.capacity = bytes;
    }

    /// Sets the index in which request ids are looked up.
    pub(crate) fn set_used_ids(&mut self, index: Box<dyn UsedIdIndex>) {
        self.used_ids = UsedIds::new(index);
    }

    // -- state ----------------------------------------------------------------------------------------------

    /// The incarnation number that distinguishes this start of the gateway from earlier ones, or 0 until the
    /// cluster has assigned it.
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

    /// The admission control state, which tracks the commands in flight.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.commands.admission
    }

    /// The number of client requests that await a response.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.quotas.unanswered()
    }

    /// Number of sessions that are logged on.
    #[must_use]
    pub fn logged_on(&self) -> usize {
        self.clients.logged_on
    }

    /// Whether new orders and replaces are being rejected because the engines have diverged.
    #[must_use]
    pub fn is_halted(&self) -> bool {
        self.exchange.is_halted
    }

    /// Counts of the new orders rejected because the exchange was overloaded or halted.
    #[must_use]
    pub fn shed(&self) -> &ShedOrders {
        &self.shed
    }

    /// The number of the last event handled.
    #[must_use]
    pub fn last_event(&self) -> Outbound {
        self.exchange.last_event
    }

    // -- the state of the exchange, as the link reports it --------------------------------------------------

    /// Releases the in-flight quota of all commands up to number `upto`, which have been answered.
    pub fn handle_answered(&mut self, upto: u64) {
        self.quotas.handle_answered(upto, |index, limit| self.clients[index].core.handle_answer(limit));
        self.customers.handle_answered(upto);
    }

    /// Records a heartbeat from another gateway.
    pub fn handle_gateway_alive(&mut self, now: Nanos, gateway: NodeId) {
        self.logons.live_gateways.insert(gateway, now);
    }

    /// Halts or resumes trading. Trading halts when the engines diverge, until the faulty one is identified.
    pub fn set_halted(&mut self, is_halted: bool) {
        self.exchange.is_halted = is_halted;
    }

    // -- clients --------------------------------------------------------------------------------------------

    /// Handles an event on a client connection.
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
                let crowded_out = self.logons.pending.make_room(now, ConnectionRejection::TooManyConnections);
                crowded_out.into_iter().for_each(|other| out(SessionOutput::Close(other)));
            }
            ClientEvent::Received(bytes) => match self.clients.by_connection.get(&connection) {
                Some(&index) => self.handle_bytes(now, index, bytes, out),
                None => self.handle_logon_bytes(now, connection, bytes, out),
            },
            ClientEvent::SendBlocked(is_blocked) => {
                if let Some(&index) = self.clients.by_connection.get(&connection) {
                    self.clients[index].core.release_delivered();
                    let connection = &mut self.clients[index].core.connection;
                    connection
                        .iter_mut()
                        .for_each(|connection| connection.blocked_since = is_blocked.then_some(now));
                    // This fetches the reports that were held back, continues a resend, and sets the timer.
                    self.work.enqueue(index);
                }
            }
            ClientEvent::SendBufferExceeded => self.handle_slow_reader(now, connection, out),
            ClientEvent::Disconnected => self.handle_disconnected(now, connection, out),
        }
    }

    // -- time -----------------------------------------------------------------------------------------------

    /// Runs expired timers, flushes queued output and retries commands that could not be sent. Returns the
    /// number of work items done.
    pub fn handle_time(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = self.continue_held(now, out)
            + self.continue_resends(now, out)
            + self.report_waiting(now, out)
            + self.request_slice(now, out);
        while let Some(index) = self.work.next_with_outputs() {
            self.process_outputs(now, index, out);
            work += 1;
        }
        while let Some(index) = self.work.next_due(now) {
            work += 1;
            self.give_up_logon(now, index);
            self.end_hours(now, index);
            self.log_out_stalled(now, index, out);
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
        work + self.fetch_missing_events(now, out)
    }

    /// Takes the missed events from the cache, or else has them fetched. A range stays queued while sending to its
    /// client is blocked.
    fn fetch_missing_events(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let clients = &self.clients;
        let is_readable = |(reports, _): &mut (ReportRange, Outbound)| {
            clients
                .by_session
                .get(&reports.session)
                .is_none_or(|index| !clients[*index].core.is_send_blocked())
        };
        let ready: Vec<_> = self.work.missing_events.extract_if(.., is_readable).collect();
        for &(wanted, upto) in &ready {
            let cached = self.clients.by_session.get(&wanted.session).and_then(|&index| {
                Some((index, self.recent_events.find(self.clients[index].core.latest_cached, &wanted)?))
            });
            let Some((index, events)) = cached else {
                out(SessionOutput::Fetch(wanted, upto));
                continue;
            };
            if self.handle_fetched(now, &archive::FetchedReports { wanted, events }).is_err() {
                // The loggers' copy of the remaining events decides whether that is an error.
                self.recent_events.clear();
                let missing = self.clients[index].core.delivery.fetch_missing();
                self.work.missing_events.extend(missing.map(|reports| (reports, upto)));
                self.work.enqueue(index);
            }
        }
        ready.len()
    }

    /// Whether there is nothing to do now.
    #[must_use]
    pub fn is_idle(&self, now: Nanos) -> bool {
        self.next_deadline().is_none_or(|deadline| now < deadline)
            && self.work.is_empty()
            && self.logons.pending.is_empty()
            && self.logons.duplicates.is_empty()
    }

    /// Whether a client of this gateway may be waiting for events addressed to `session`. True if that
    /// session's client is connected here. Also true if the session is unknown, because such events (a phase
    /// change, for example) may concern any client.
    pub(crate) fn awaits_events_of(&self, session: SessionId) -> bool {
        self.clients
            .by_session
            .get(&session)
            .is_none_or(|index| self.clients[*index].core.connection.is_some())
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
            client.stall_deadline(),
            logon,
            closes.filter(|_| client.is_logged_on()),
        ];
        if let Some(due) = times.into_iter().flatten().min() {
            self.work.set_timer(index, due);
        }
    }
}
