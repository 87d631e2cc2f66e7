//! The gateway frontend that all services share. It forwards client messages to the log and routes the
//! responses back. Sessions live in the replicated state rather than here, so a client can retry through any
//! gateway.

use crate::client::Error;
use crate::logons::Logons;
use crate::protocol::{
    self, CALLER, COMMAND_KIND, Head, IDLE_TIMEOUT, Kind, MAX_BODY_BYTES, MAX_IN_FLIGHT, MAX_REPLY_BYTES,
    Malformed, MessageReader,
};
use crate::publications::{Entry, Missing, Publications};
use crate::revision::Revision;
use crate::subscriber::{Obstacle, Subscriber};
use archive::{FetchedReports, SnapshotMetadata};
use authentication::{LogonDecision, PasswordVerifier, PendingLogonLimits};
use cluster::StreamState;
use cluster::status::Overload;
use frontend::{
    ClientEvent, CommandId, CommandSender, ConnectionId, ConnectionRejection, Frontend, FrontendStatus,
    Member, Out, RequestClass, Restrictions, SessionOutput, ShedOrders,
};
use node::{Configuration, NodeEntry, Started, Waker};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use wire::{ClusterAttachmentKind, Event, FrameError, Nanos, NodeId, Outbound};
use zerocopy::IntoBytes;

/// The interval between heartbeats to followers, the clients that subscribe to publications.
const HEARTBEAT_INTERVAL: Nanos = Nanos::from_millis(250);
/// The response to every failed logon. It does not say which names exist.
const LOGON_FAILED: &str = "this gateway requires a logon with a caller's name and its password or certificate. Check them; after several failures, wait before you try again";

#[derive(Debug, Default)]
struct Connection {
    /// The name under which the client has logged on. It is empty if the client has not.
    caller: Vec<u8>,
    /// The caller's share of the gateway's window. Each anonymous connection has a share of its own.
    member: Option<Member>,
    reader: MessageReader,
    unsent: Vec<u8>,
    in_flight: usize,
    /// The responses that have been queued since the socket last accepted bytes. They still count as in flight.
    undelivered: usize,
    heard_at: Nanos,
    is_blocked: bool,
}

/// The gateway frontend for a service: it handles client connections and subscriptions.
pub struct ServiceFrontend {
    commands: CommandSender,
    connections: BTreeMap<ConnectionId, Connection>,
    /// `None` if this gateway serves anonymous clients.
    logons: Option<Logons>,
    /// The active revision, if it is one that engines announce by number, and otherwise 0.
    announced_revision: Revision,
    /// The parts received so far of a long reply. One reply's events are consecutive.
    long_reply: Vec<u8>,
    /// The command number and originating connection of each unanswered command, oldest first.
    unanswered: VecDeque<(u64, ConnectionId)>,
    /// The connections with something to send.
    ready: BTreeSet<ConnectionId>,
    /// The subscription of each connection that follows publications.
    followers: BTreeMap<ConnectionId, Subscriber>,
    publications: Publications,
    /// The number of this gateway's last command whose response has committed.
    answered: u64,
    /// The command number of the most recent probe, a no-op command that the gateway sends as a read barrier;
    /// see [`Self::probe`].
    last_probe: u64,
    /// Whether to revisit all subscriptions in this duty cycle. It is set when something that a subscriber
    /// may be waiting for arrives: a new publication, older ones fetched from a logger, or a response while a
    /// probe (a no-op command used as a read barrier) is outstanding.
    has_news: bool,
    restrictions: Restrictions,
    /// Says which requests a closed cluster accepts. Without it, none is.
    schema: Option<&'static dyn cluster::Schema>,
    is_open: bool,
    is_stopping: bool,
    last_event: Outbound,
    shed: ShedOrders,
    heartbeat_at: Nanos,
}

impl ServiceFrontend {
    /// Creates the frontend for a gateway process. It authenticates clients if the configuration has passwords
    /// or an authority for their certificates.
    ///
    /// # Errors
    /// The credentials file is rejected, or a thread cannot be started.
    pub fn open(started: &Started) -> anyhow::Result<Self> {
        Ok(Self { logons: Logons::open(started)?, ..Self::of(&started.description, &started.node) })
    }

    /// Requires every client to log on, with a certificate or with a password that `verifier` checks.
    #[must_use]
    pub fn with_logons(
        self,
        limits: PendingLogonLimits,
        verifier: Option<Box<dyn PasswordVerifier + Send>>,
    ) -> Self {
        Self { logons: Some(Logons::new(limits, verifier)), ..self }
    }

    /// Creates a frontend for the gateway `node` that serves anonymous clients.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry) -> Self {
        Self {
            schema: Some(configuration.schema()),
            ..Self::new(node.id, configuration.rings.commands as u64)
        }
    }

    /// Creates a frontend that allows at most `limit` commands in flight.
    #[must_use]
    pub fn new(gateway: NodeId, limit: u64) -> Self {
        Self {
            commands: CommandSender::new(gateway, limit),
            connections: BTreeMap::new(),
            logons: None,
            announced_revision: Revision::default(),
            long_reply: Vec::new(),
            unanswered: VecDeque::new(),
            ready: BTreeSet::new(),
            followers: BTreeMap::new(),
            publications: Publications::default(),
            answered: 0,
            last_probe: 0,
            restrictions: Restrictions::default(),
            schema: None,
            has_news: false,
            is_open: false,
            is_stopping: false,
            last_event: Outbound(0),
            shed: ShedOrders::default(),
            heartbeat_at: Nanos(0),
        }
    }

    fn handle_connected(&mut self, now: Nanos, id: ConnectionId, address: IpAddr, out: Out<'_>) {
        self.connections.insert(id, Connection { heard_at: now, ..Connection::default() });
        if let Some(logons) = &mut self.logons
            && let Some(evicted) = logons.pending.handle_connected(now, id, address)
        {
            self.disconnect(evicted, None, out);
        }
    }

    fn handle_bytes(&mut self, now: Nanos, id: ConnectionId, bytes: &[u8], out: Out<'_>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        if !self.announced_revision.serves_clients() {
            return self.disconnect(id, Some(Self::BELOW_FLOOR), out);
        }
        if let Some(logons) = self.logons.as_mut().filter(|_| connection.caller.is_empty()) {
            let decision = logons.pending.handle_bytes(now, id, bytes);
            return self.handle_decision(now, id, decision, out);
        }
        connection.reader.extend(bytes);
        if let Err(error) = self.handle_messages(now, id, out) {
            self.disconnect(id, Some(&error.to_string()), out);
        }
    }

    fn handle_decision(&mut self, now: Nanos, id: ConnectionId, decision: LogonDecision, out: Out<'_>) {
        let identified = match decision {
            LogonDecision::Wait => return,
            LogonDecision::Accept(identified) if identified.is_authenticated => identified,
            LogonDecision::Accept(_) | LogonDecision::Close => {
                return self.disconnect(id, Some(LOGON_FAILED), out);
            }
        };
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.caller = identified.comp_id;
        let mut hasher = DefaultHasher::new();
        connection.caller.hash(&mut hasher);
        connection.member = Some(Member(hasher.finish()));
        Head::new(Kind::LoggedOn, 0).write(&[], &mut connection.unsent);
        self.ready.insert(id);
        // The client may have sent further messages without waiting for the response to its Logon.
        if let Ok(Some((_, logon))) = protocol::first_message(&identified.received, MAX_BODY_BYTES) {
            self.handle_bytes(now, id, &identified.received[size_of::<Head>() + logon.len()..], out);
        }
    }

    fn poll_logons(&mut self, now: Nanos, out: Out<'_>) {
        while let Some((id, decision)) = self.logons.as_mut().and_then(|logons| logons.poll(now)) {
            self.handle_decision(now, id, decision, out);
        }
        // Close a revoked caller's connections without an `Error` message, so that the client logs on again. That
        // tells it of the refusal, unless it has a certificate, which needs no password.
        while let Some(caller) = self.logons.as_mut().and_then(|logons| logons.poll_revoked(now)) {
            let own =
                self.connections.iter().filter(|(_, connection)| connection.caller == caller.as_bytes());
            for id in own.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.disconnect(id, None, out);
            }
        }
        // Close a connection whose logon has timed out without sending an `Error` message. The client would
        // treat that as a final rejection, whereas after a plain disconnect it tries again.
        while let Some(id) = self.logons.as_mut().and_then(|logons| logons.pending.poll_closed(now)) {
            self.disconnect(id, None, out);
        }
    }

    fn handle_messages(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) -> Result<(), Malformed> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        let mut closed_for = None;
        while let Some((head, payload)) = connection.reader.poll_up_to(MAX_BODY_BYTES)? {
            connection.heard_at = now;
            // The gateway cannot tell which of a service's requests reduce risk, so all count as orders.
            let member = connection.member.unwrap_or(Member(id.0));
            let overload = self.commands.admission.obstacle(member, RequestClass::Order);
            let answer = if head.kind == Kind::Follow {
                let follower = Subscriber::new(head.number, payload, &self.publications);
                let following = follower.head(Kind::Following);
                self.followers.insert(id, follower);
                following
            } else if head.kind == Kind::Logon {
                return Err(Malformed::UnexpectedLogon);
            } else if !head.is_command() {
                return Err(Malformed::OtherProtocol);
            } else if let Some(closure) = self.restrictions.closure
                && head.kind == Kind::Request
                && !self.schema.is_some_and(|schema| schema.accepts_while_closed(payload))
            {
                closed_for = Some(closure.reason);
                head.answer(Kind::Busy)
            } else if overload.is_some() || self.restrictions.is_halted {
                self.shed.add(overload.filter(|_| !self.restrictions.is_halted));
                head.answer(Kind::Busy)
            } else if connection.in_flight + connection.undelivered >= MAX_IN_FLIGHT || self.is_stopping {
                head.answer(Kind::Busy)
            } else {
                if !connection.caller.is_empty() {
                    self.commands.attached.add_bytes(CALLER, &connection.caller);
                }
                if !payload.is_empty() {
                    self.commands.attached.add_bytes(ClusterAttachmentKind::Payload, payload);
                }
                self.commands.send_encoded(now, COMMAND_KIND, head.as_bytes(), out);
                self.unanswered.push_back((self.commands.admission.numbered(), id));
                self.commands.admission.add_request(now, member, RequestClass::Order);
                connection.in_flight += 1;
                continue;
            };
            answer.write(&[], &mut connection.unsent);
            self.ready.insert(id);
        }
        // `Busy` tells the client that a request was not executed, and only an `Error` can tell it why.
        if let Some(reason) = closed_for {
            self.disconnect(id, Some(reason.rejection()), out);
        }
        Ok(())
    }

    /// Routes the response to this gateway's command `answered` to the connection that sent it.
    fn handle_response(&mut self, answered: u64, head: Head, payload: &[u8]) {
        self.is_open = true;
        self.has_news |= self.answered < self.last_probe;
        self.answered = answered;
        while let Some(&(command, id)) = self.unanswered.front().filter(|(command, _)| *command <= answered) {
            self.unanswered.pop_front();
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            connection.in_flight -= 1;
            connection.undelivered += usize::from(connection.is_blocked);
            if command == answered {
                head.write(payload, &mut connection.unsent);
                self.ready.insert(id);
            }
        }
    }

    fn remove(&mut self, id: ConnectionId) -> Option<Connection> {
        if let Some(logons) = &mut self.logons {
            logons.pending.handle_disconnected(id);
        }
        self.followers.remove(&id);
        self.connections.remove(&id)
    }

    /// Sends the connection's pending output and `error`, if any, then closes the connection.
    fn disconnect(&mut self, id: ConnectionId, error: Option<&str>, out: Out<'_>) {
        let mut unsent = self.remove(id).map_or_else(Vec::new, |connection| connection.unsent);
        if let Some(text) = error {
            Head::new(Kind::Error, 0).write(text.as_bytes(), &mut unsent);
        }
        if !unsent.is_empty() {
            out(SessionOutput::Transmit(id, &unsent));
        }
        out(SessionOutput::Close(id));
    }

    fn handle_heartbeat(&mut self, now: Nanos, out: Out<'_>) {
        self.heartbeat_at = now.next_period(HEARTBEAT_INTERVAL);
        // An overloaded gateway may have lost contact with the cluster. Suppress its heartbeats, so that
        // subscribers time out and switch to another gateway.
        let is_healthy = self.commands.admission.overload().is_none();
        let mut idle = Vec::new();
        for (&id, connection) in &mut self.connections {
            match self.followers.get(&id) {
                Some(follower) if is_healthy && !connection.is_blocked => {
                    follower.head(Kind::Following).write(&[], &mut connection.unsent);
                    self.ready.insert(id);
                }
                None if now.since(connection.heard_at) >= IDLE_TIMEOUT => idle.push(id),
                _ => {}
            }
        }
        idle.into_iter().for_each(|id| self.disconnect(id, None, out));
    }

    /// Transmits a connection's pending output, including any publications that are due to it. Returns
    /// whether it may have more to send in the next cycle.
    fn send(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) -> bool {
        let is_behind = self.serve_follower(now, id, out);
        let Some(connection) = self.connections.get_mut(&id) else { return false };
        if connection.unsent.is_empty() {
            return false;
        }
        out(SessionOutput::Transmit(id, &connection.unsent));
        connection.unsent.clear();
        connection.unsent.shrink_to(MAX_REPLY_BYTES);
        is_behind
    }

    /// Queues publications if the connection has a subscription. Returns whether more can be queued in the
    /// next cycle.
    fn serve_follower(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else { return false };
        let Some(connection) = self.connections.get_mut(&id).filter(|it| !it.is_blocked) else {
            return false;
        };
        // A gateway that is cut off may be in a history that was given up. It must neither begin to send that
        // history, nor tell a follower of the surviving one that its position is lost.
        let is_cut_off =
            matches!(self.commands.admission.overload(), Some(Overload::Leaderless | Overload::Loggers));
        if is_cut_off && !follower.has_begun {
            return false;
        }
        follower.has_begun = true;
        match follower.write(&self.publications, &connection.caller, self.answered, &mut connection.unsent) {
            Ok(()) => return follower.next < self.publications.next(),
            Err(Obstacle::Ahead) => self.probe(now, id, out),
            Err(Obstacle::Lost) => {
                let text = Error::HistoryLost(follower.next - 1).to_string();
                follower.head(Kind::Error).write(text.as_bytes(), &mut connection.unsent);
                self.disconnect(id, None, out);
            }
            Err(Obstacle::Missing(number, Missing::NotFetched)) => {
                if let Some(range) = self.publications.fetch(number) {
                    out(SessionOutput::Fetch(range, self.last_event));
                }
            }
            Err(Obstacle::Missing(number, Missing::Removed)) => {
                // The logger that was asked no longer has this publication. Evict its response from the
                // cache, because a retry may reach another logger that still has it.
                self.publications.evict(number);
                let text =
                    format!("the loggers do not have publication {number} any more: follow from a later one");
                self.disconnect(id, Some(&text), out);
            }
        }
        false
    }

    /// Called when a subscriber asks to resume after a publication that this gateway has not seen. Sends a
    /// no-op command (a probe) as a read barrier: if the publication is still unknown once the response
    /// arrives, it is not in the log. At most one probe is sent per subscription. If the gateway cannot send
    /// commands now, it retries after a later heartbeat.
    fn probe(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) {
        let Some(follower) = self.followers.get_mut(&id).filter(|it| it.probe.is_none()) else { return };
        if self.commands.admission.overload().is_none() && !self.restrictions.is_halted && !self.is_stopping {
            // Closing session 0 is a no-op, because no session has that id.
            self.commands.send_encoded(now, COMMAND_KIND, Head::new(Kind::Close, 0).as_bytes(), out);
            self.last_probe = self.commands.admission.numbered();
            follower.probe = Some(self.last_probe);
        }
    }
}

/// Reads the message header that a service's engine stores in the definitions section of a snapshot. Its
/// `number` is the number of the next publication, and its `token` is the revision.
fn announcement(snapshot: &SnapshotMetadata) -> Result<Head, FrameError> {
    protocol::read_event(&Event::read(snapshot.definitions())?).map(|(event, _)| event.head)
}

impl ServiceFrontend {
    /// Notes which revision the log has activated, from an engine's event or a snapshot's [`announcement`].
    fn handle_announcement(&mut self, head: Head) {
        self.announced_revision = Revision(u8::try_from(head.token).unwrap_or(u8::MAX));
    }
}

impl Frontend for ServiceFrontend {
    const TIMED_KINDS: RangeInclusive<u8> = COMMAND_KIND..=COMMAND_KIND;
    const BELOW_FLOOR: &'static str = cluster::closure::SERVICE_BELOW_FLOOR;

    fn commands(&self) -> &CommandSender {
        &self.commands
    }

    fn commands_mut(&mut self) -> &mut CommandSender {
        &mut self.commands
    }

    fn handle_client(&mut self, now: Nanos, id: ConnectionId, event: ClientEvent<'_>, out: Out<'_>) {
        match event {
            ClientEvent::Connected(address)
                if self.is_open && !self.is_stopping && !self.restrictions.is_drained =>
            {
                self.handle_connected(now, id, address, out);
            }
            ClientEvent::Connected(_) | ClientEvent::SendBufferExceeded => self.disconnect(id, None, out),
            ClientEvent::Received(bytes) => self.handle_bytes(now, id, bytes, out),
            ClientEvent::SendBlocked(is_blocked) => {
                if let Some(connection) = self.connections.get_mut(&id) {
                    (connection.is_blocked, connection.undelivered) = (is_blocked, 0);
                }
                self.ready.insert(id);
            }
            ClientEvent::Disconnected => drop(self.remove(id)),
            ClientEvent::Certified(names) => {
                if let Some(logons) = &mut self.logons {
                    logons.pending.handle_certificate(id, names);
                }
            }
            ClientEvent::ConnectionLimitExceeded => {
                if let Some(logons) = &mut self.logons
                    && let Some(evicted) =
                        logons.pending.make_room(now, ConnectionRejection::TooManyConnections)
                {
                    self.disconnect(evicted, None, out);
                }
            }
        }
    }

    fn handle_event(&mut self, _now: Nanos, event: &Event<'_>) -> Result<(), FrameError> {
        self.last_event = event.header().outbound;
        let (protocol::EventBody { route, head }, payload) = protocol::read_event(event)?;
        let own = self.commands.instance;
        match head.kind {
            Kind::Publication | Kind::PublicationPart => {
                self.publications.push(head.number, Entry::new(event, head, payload));
                self.has_news = true;
            }
            Kind::Activated => self.handle_announcement(head),
            _ if (route.gateway, route.incarnation) != (own.gateway, own.incarnation) => {}
            Kind::ReplyPart => self.long_reply.extend_from_slice(payload),
            _ if self.long_reply.is_empty() => self.handle_response(route.command, head, payload),
            _ => {
                let mut reply = std::mem::take(&mut self.long_reply);
                reply.extend_from_slice(payload);
                self.handle_response(route.command, head, &reply);
            }
        }
        Ok(())
    }

    fn handle_fetched(&mut self, _now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError> {
        self.has_news = true;
        self.publications.handle_fetched(fetched)
    }

    fn set_restrictions(&mut self, now: Nanos, restrictions: Restrictions, out: Out<'_>) {
        self.restrictions = restrictions;
        // When draining, simply disconnect all clients. They retry their requests at another gateway.
        if restrictions.is_drained {
            self.handle_shutdown(now, out);
        }
    }

    fn do_work(&mut self, now: Nanos, _answered: u64, out: Out<'_>) -> usize {
        self.poll_logons(now, out);
        if now >= self.heartbeat_at {
            self.handle_heartbeat(now, out);
        }
        let mut ready = std::mem::take(&mut self.ready);
        if std::mem::take(&mut self.has_news) {
            ready.extend(self.followers.keys());
        }
        let work = ready.len();
        ready.retain(|id| self.send(now, *id, out));
        self.ready = ready;
        work
    }

    fn is_idle(&self, now: Nanos) -> bool {
        self.ready.is_empty()
            && now < self.heartbeat_at
            && self.logons.as_ref().is_none_or(|logons| logons.pending.is_empty())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        Some(self.heartbeat_at)
    }

    fn status(&self) -> FrontendStatus<'_> {
        FrontendStatus {
            is_open: self.is_open,
            sessions: self.connections.len(),
            unanswered: self.unanswered.len(),
            last_event: self.last_event,
            cluster_rules: self.announced_revision.cluster_rules(),
            shed: &self.shed,
        }
    }

    fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String> {
        StreamState::read(snapshot.ledger()).map_err(|error| error.to_string())?;
        announcement(snapshot).map(drop).map_err(|error| error.to_string())
    }

    fn restore(&mut self, snapshot: &SnapshotMetadata) -> anyhow::Result<()> {
        let head = announcement(snapshot)?;
        self.publications = Publications::after(head.number.saturating_sub(1));
        self.handle_announcement(head);
        self.long_reply.clear();
        self.last_event = Outbound(snapshot.info().outbound.0.saturating_sub(1));
        let own = self.commands.instance;
        if let Some(last) = CommandId::last_of(own.gateway, &StreamState::read(snapshot.ledger())?) {
            self.commands.handle_committed(last)?;
            self.is_open |= last.incarnation == own.incarnation;
        }
        Ok(())
    }

    fn restart(&mut self, now: Nanos, out: Out<'_>) {
        self.handle_shutdown(now, out);
        let new = Self::new(self.commands.instance.gateway, self.commands.admission.limit());
        *self = Self { logons: self.logons.take(), shed: self.shed, is_stopping: self.is_stopping, ..new };
    }

    fn on_start(&mut self, waker: &Waker) {
        if let Some(logons) = &self.logons {
            logons.waker.get_or_init(|| waker.clone());
        }
    }

    fn begin_shutdown(&mut self, _now: Nanos) {
        self.is_stopping = true;
    }

    fn handle_shutdown(&mut self, _now: Nanos, out: Out<'_>) {
        while let Some((&id, _)) = self.connections.first_key_value() {
            self.disconnect(id, None, out);
        }
    }
}
