//! The gateway frontend that all services share. It forwards client messages to the log and routes the
//! responses back. Sessions live in the replicated state rather than here, so a client can retry through any
//! gateway.

use crate::client::Error;
use crate::protocol::{self, COMMAND_KIND, Head, Kind, Malformed, MessageReader};
use crate::publications::{Entry, Missing, Publications};
use crate::subscriber::{Obstacle, Subscriber};
use archive::{FetchedReports, SnapshotMetadata};
use cluster::StreamState;
use frontend::{
    ClientEvent, CommandId, CommandSender, ConnectionId, Frontend, FrontendStatus, Out, Restrictions,
    SessionOutput, ShedOrders,
};
use node::{Configuration, NodeEntry};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use wire::{AttachmentKind, Event, FrameError, Nanos, NodeId, Outbound, Rules};
use zerocopy::IntoBytes;

/// The maximum number of unanswered messages per connection. This many replies fit into the send buffer that
/// a gateway allows a slow reader.
pub(crate) const MAX_IN_FLIGHT: usize = 1_024;
/// The time between two heartbeats to followers.
const HEARTBEAT_INTERVAL: Nanos = Nanos::from_millis(250);
/// A connection without a subscription is closed after this long without a message.
pub(crate) const IDLE_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);

#[derive(Debug, Default)]
struct Connection {
    reader: MessageReader,
    unsent: Vec<u8>,
    in_flight: usize,
    heard_at: Nanos,
    is_blocked: bool,
}

/// The gateway frontend for a service: it handles client connections and subscriptions.
pub struct ServiceFrontend {
    commands: CommandSender,
    connections: BTreeMap<ConnectionId, Connection>,
    /// The command number and originating connection of each unanswered command, oldest first.
    unanswered: VecDeque<(u64, ConnectionId)>,
    /// The connections with something to send.
    ready: BTreeSet<ConnectionId>,
    /// The subscription of each connection that follows publications.
    followers: BTreeMap<ConnectionId, Subscriber>,
    publications: Publications,
    /// The number of this gateway's last command whose response has committed.
    answered: u64,
    /// The command number of the most recent probe; see [`Self::probe`].
    last_probe: u64,
    /// Whether followers must be served in this duty cycle, because a publication, a fetched page or possibly
    /// a probe's response has arrived.
    has_news: bool,
    restrictions: Restrictions,
    is_open: bool,
    is_stopping: bool,
    last_event: Outbound,
    shed: ShedOrders,
    heartbeat_at: Nanos,
}

impl ServiceFrontend {
    /// Creates the frontend for the gateway `node` from the configuration.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry) -> Self {
        Self::new(node.id, configuration.rings.commands as u64)
    }

    /// Creates a frontend that allows at most `limit` commands in flight.
    #[must_use]
    pub fn new(gateway: NodeId, limit: u64) -> Self {
        Self {
            commands: CommandSender::new(gateway, limit),
            connections: BTreeMap::new(),
            unanswered: VecDeque::new(),
            ready: BTreeSet::new(),
            followers: BTreeMap::new(),
            publications: Publications::default(),
            answered: 0,
            last_probe: 0,
            restrictions: Restrictions::default(),
            has_news: false,
            is_open: false,
            is_stopping: false,
            last_event: Outbound(0),
            shed: ShedOrders::default(),
            heartbeat_at: Nanos(0),
        }
    }

    fn handle_bytes(
        &mut self,
        now: Nanos,
        id: ConnectionId,
        bytes: &[u8],
        out: Out<'_>,
    ) -> Result<(), Malformed> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        connection.reader.extend(bytes);
        while let Some((head, payload)) = connection.reader.poll()? {
            connection.heard_at = now;
            let overload = self.commands.admission.overload();
            let answer = if head.kind == Kind::Follow {
                let follower = Subscriber::new(head.number, payload, &self.publications);
                let following = follower.head(Kind::Following);
                self.followers.insert(id, follower);
                following
            } else if !head.is_command() {
                return Err(Malformed::OtherProtocol);
            } else if overload.is_some() || self.restrictions.is_halted {
                self.shed.add(overload.filter(|_| !self.restrictions.is_halted));
                head.answer(Kind::Busy)
            } else if connection.in_flight == MAX_IN_FLIGHT || self.is_stopping {
                head.answer(Kind::Busy)
            } else {
                if !payload.is_empty() {
                    self.commands.attached.add_bytes(AttachmentKind::Payload, payload);
                }
                self.commands.send_encoded(now, COMMAND_KIND, head.as_bytes(), out);
                self.unanswered.push_back((self.commands.admission.numbered(), id));
                connection.in_flight += 1;
                continue;
            };
            answer.write(&[], &mut connection.unsent);
            self.ready.insert(id);
        }
        Ok(())
    }

    /// Sends the connection's pending output and `error`, if any, then closes the connection.
    fn disconnect(&mut self, id: ConnectionId, error: Option<&str>, out: Out<'_>) {
        self.followers.remove(&id);
        let mut unsent = self.connections.remove(&id).unwrap_or_default().unsent;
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

    /// Returns whether the connection may have more to send in the next cycle.
    fn send(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) -> bool {
        let is_behind = self.serve_follower(now, id, out);
        let Some(connection) = self.connections.get_mut(&id) else { return false };
        if connection.unsent.is_empty() {
            return false;
        }
        out(SessionOutput::Transmit(id, &connection.unsent));
        connection.unsent.clear();
        is_behind
    }

    /// Queues publications if the connection has a subscription. Returns whether more can be queued in the
    /// next cycle.
    fn serve_follower(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else { return false };
        let Some(connection) = self.connections.get_mut(&id).filter(|it| !it.is_blocked) else {
            return false;
        };
        match follower.write(&self.publications, self.answered, &mut connection.unsent) {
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
                // Do not cache the miss: a retry may reach another logger that still has the publication.
                self.publications.evict(number);
                let text =
                    format!("the loggers do not have publication {number} any more: follow from a later one");
                self.disconnect(id, Some(&text), out);
            }
        }
        false
    }

    /// Sends a no-op command to find out whether a follower is ahead only because this gateway lags. Each
    /// follower gets at most one probe. If the gateway cannot send commands now, it retries after a later
    /// heartbeat.
    fn probe(&mut self, now: Nanos, id: ConnectionId, out: Out<'_>) {
        let Some(follower) = self.followers.get_mut(&id).filter(|it| it.probe.is_none()) else { return };
        if self.commands.admission.overload().is_none() && !self.restrictions.is_halted && !self.is_stopping {
            // Closing session 0 is a no-op that engines of every release respond to, because no session has
            // that id.
            self.commands.send_encoded(now, COMMAND_KIND, Head::new(Kind::Close, 0).as_bytes(), out);
            self.last_probe = self.commands.admission.numbered();
            follower.probe = Some(self.last_probe);
        }
    }
}

/// Returns the number of the last publication that the snapshot covers.
fn last_publication(snapshot: &SnapshotMetadata) -> Result<u64, FrameError> {
    let (event, _) = protocol::read_event(&Event::read(snapshot.definitions())?)?;
    Ok(event.head.number.saturating_sub(1))
}

impl Frontend for ServiceFrontend {
    const TIMED_KINDS: RangeInclusive<u8> = COMMAND_KIND..=COMMAND_KIND;

    fn commands(&self) -> &CommandSender {
        &self.commands
    }

    fn commands_mut(&mut self) -> &mut CommandSender {
        &mut self.commands
    }

    fn handle_client(&mut self, now: Nanos, id: ConnectionId, event: ClientEvent<'_>, out: Out<'_>) {
        match event {
            ClientEvent::Connected(_)
                if self.is_open && !self.is_stopping && !self.restrictions.is_drained =>
            {
                self.connections.insert(id, Connection { heard_at: now, ..Connection::default() });
            }
            ClientEvent::Connected(_) | ClientEvent::SendBufferExceeded => self.disconnect(id, None, out),
            ClientEvent::Received(bytes) => {
                if let Err(error) = self.handle_bytes(now, id, bytes, out) {
                    self.disconnect(id, Some(&error.to_string()), out);
                }
            }
            ClientEvent::SendBlocked(is_blocked) => {
                self.connections.entry(id).and_modify(|connection| connection.is_blocked = is_blocked);
                self.ready.insert(id);
            }
            ClientEvent::Disconnected => {
                self.connections.remove(&id);
                self.followers.remove(&id);
            }
            ClientEvent::Certified(_) | ClientEvent::ConnectionLimitExceeded => {}
        }
    }

    fn handle_event(&mut self, _now: Nanos, event: &Event<'_>) -> Result<(), FrameError> {
        self.last_event = event.header().outbound;
        let (protocol::EventBody { route, head }, payload) = protocol::read_event(event)?;
        let own = self.commands.instance;
        if head.kind == Kind::Publication {
            self.publications.push(head.number, Entry::new(event, payload));
            self.has_news = true;
        } else if (route.gateway, route.incarnation) == (own.gateway, own.incarnation) {
            self.is_open = true;
            self.has_news |= self.answered < self.last_probe;
            self.answered = route.command;
            while let Some(&(command, id)) =
                self.unanswered.front().filter(|(command, _)| *command <= route.command)
            {
                self.unanswered.pop_front();
                let Some(connection) = self.connections.get_mut(&id) else { continue };
                connection.in_flight -= 1;
                if command == route.command {
                    head.write(payload, &mut connection.unsent);
                    self.ready.insert(id);
                }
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
        self.ready.is_empty() && now < self.heartbeat_at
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
            cluster_rules: Rules(cluster::schema::LEVEL.into()),
            shed: &self.shed,
        }
    }

    fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String> {
        StreamState::read(snapshot.ledger()).map_err(|error| error.to_string())?;
        last_publication(snapshot).map(drop).map_err(|error| error.to_string())
    }

    fn restore(&mut self, snapshot: &SnapshotMetadata) -> anyhow::Result<()> {
        self.publications = Publications::after(last_publication(snapshot)?);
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
        *self = Self { shed: self.shed, is_stopping: self.is_stopping, ..new };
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
