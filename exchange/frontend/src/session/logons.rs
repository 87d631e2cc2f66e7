//! Session logon. The gateway identifies the connection, sends a logon command to the exchange, and accepts
//! the client's Logon only when the resulting event has committed. Going through the log orders competing
//! logons at different gateways, and gives the new owner the session's sequence numbers.

use crate::logon::duplicates::{DuplicateLogon, DuplicateLogons, reject_duplicate};
use crate::logon::identity::{PendingLogons, is_addressed_to};
use crate::session::core::ClientConnection;
use crate::session::{ClientSessions, ConnectionId, Out, SessionOutput};
use LogonObstacle::{Lasting, Temporary};
use authentication::{
    IdentifiedConnection, LogonDecision, PasswordCheck, PasswordVerdict, PasswordVerifier, PendingLogonLimits,
};
use exchange_messages::attachment::Renumber;
use exchange_messages::command::{BeginNumbers, ResetSeqNums, SequenceNumberRequest, SessionLogon};
use exchange_messages::keys::{LogonToken, TokenHash};
use exchange_messages::terms::CancelOnDisconnect;
use frontend::ConnectionRejection;
use std::collections::BTreeMap;
use wire::{Nanos, NodeId};

/// How long to wait for the exchange to sequence a logon before rejecting it.
pub(super) const LOGON_TIMEOUT: Nanos = Nanos(5_000_000_000);

/// A connection that was active within this time is assumed alive, so an unauthenticated second Logon is
/// rejected without probing. Anyone could have sent that Logon, and it should not disturb the connected
/// client.
const RECENTLY_ACTIVE: Nanos = Nanos(2_000_000_000);

/// Another gateway counts as alive for this long after its last heartbeat.
const GATEWAY_TIMEOUT: Nanos = Nanos(1_000_000_000);

/// Why a client cannot log on, with the text for the client and the gateway's log.
enum LogonObstacle {
    /// The client only needs to retry, here or at another gateway. This is routine during a failover.
    Temporary(String),
    /// The client or an operator has to change something, or the session is outside its hours.
    Lasting(String),
}

/// Connections that are not yet bound to a session, and the state needed to admit them.
pub(super) struct Logons {
    pub(super) pending: PendingLogons,
    pub(super) duplicates: DuplicateLogons,
    /// When each other gateway was last known to be alive.
    pub(super) live_gateways: BTreeMap<NodeId, Nanos>,
    /// The reason given to clients while this gateway is draining or shutting down.
    pub(super) closed_text: Option<&'static str>,
}

impl Logons {
    pub(super) fn new(limits: PendingLogonLimits) -> Self {
        Self {
            pending: PendingLogons::new(limits),
            duplicates: DuplicateLogons::default(),
            live_gateways: BTreeMap::new(),
            closed_text: None,
        }
    }
}

impl ClientSessions {
    // -- identification -------------------------------------------------------------------------------------

    /// Handles bytes from a connection that is not yet bound to a session.
    pub(super) fn handle_logon_bytes(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        bytes: &[u8],
        out: Out<'_>,
    ) {
        if let Some(may_wait) = self.logons.duplicates.handle_bytes(connection, bytes) {
            if !may_wait && let Some(duplicate) = self.logons.duplicates.remove(connection) {
                let rejection = ConnectionRejection::TooMuchData;
                self.logons.pending.log_rejection(now, rejection, &duplicate.identified);
                out(SessionOutput::Close(connection));
            }
            return;
        }
        let decision = self.logons.pending.handle_bytes(now, connection, bytes);
        self.carry_out(now, connection, decision, out);
    }

    /// Requires every later Logon to carry a password; see [`ClientSessions::poll_password_check`].
    pub fn require_passwords(&mut self) {
        self.logons.pending.require_passwords();
    }

    /// Returns the next password to be checked.
    pub fn poll_password_check(&mut self, now: Nanos) -> Option<PasswordCheck> {
        self.logons.pending.poll_password_check(now)
    }

    /// Returns the next password to be checked for which `verifier` has room.
    pub(crate) fn poll_password_check_for(
        &mut self,
        now: Nanos,
        verifier: &dyn PasswordVerifier,
    ) -> Option<PasswordCheck> {
        self.logons.pending.poll_password_check_if(now, |comp_id| verifier.has_room_for(comp_id))
    }

    /// Handles the result of a password check.
    pub fn handle_verdict(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        verdict: PasswordVerdict,
        out: Out<'_>,
    ) {
        let decision = self.logons.pending.handle_verdict(now, connection, verdict);
        self.carry_out(now, connection, decision, out);
    }

    fn carry_out(&mut self, now: Nanos, connection: ConnectionId, decision: LogonDecision, out: Out<'_>) {
        match decision {
            LogonDecision::Wait => {}
            LogonDecision::Close => out(SessionOutput::Close(connection)),
            LogonDecision::Accept(identified) => self.handle_identified(now, connection, identified, out),
        }
    }

    /// Binds an identified connection to its session. If the session is already connected, treats the Logon
    /// as a duplicate.
    fn handle_identified(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        identified: IdentifiedConnection,
        out: Out<'_>,
    ) {
        let Some(&index) = self.clients.by_comp_id.get(&identified.comp_id) else {
            self.logons.pending.log_rejection(now, ConnectionRejection::UnknownCompId, &identified);
            return out(SessionOutput::Close(connection));
        };
        let client = &mut self.clients[index];
        let Some(present) = &client.core.connection else {
            return self.connect_session(now, index, connection, &identified, out);
        };
        if !identified.is_authenticated && now.since(present.received_at) < RECENTLY_ACTIVE {
            self.logons.pending.log_rejection(now, ConnectionRejection::AlreadyConnected, &identified);
            return out(SessionOutput::Close(connection));
        }
        client.probe(now);
        let earlier = self.logons.duplicates.add(now, connection, index, identified);
        earlier.into_iter().for_each(|earlier| out(SessionOutput::Close(earlier)));
        self.work.enqueue(index);
    }

    fn connect_session(
        &mut self,
        now: Nanos,
        index: usize,
        connection: ConnectionId,
        identified: &IdentifiedConnection,
        out: Out<'_>,
    ) {
        self.clients.by_connection.insert(connection, index);
        let client = &mut self.clients[index];
        client.core.connection = Some(ClientConnection::new(now, connection, identified.address));
        let explains =
            identified.is_authenticated || is_addressed_to(&self.config.comp_id, &identified.received, now);
        client.fix.session.set_explains_refusals(explains);
        client.connected(now, &identified.received);
        self.process_outputs(now, index, out);
    }

    /// Resolves one duplicate Logon. The new connection gets the session if the old one has closed or did not
    /// answer the probe in time.
    pub(super) fn decide_duplicate_logon(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let decided = self.logons.duplicates.take_if(|duplicate| {
            let present = self.clients[duplicate.client].core.connection.as_ref();
            present.is_none_or(|present| present.received_at > duplicate.probed_at)
                || duplicate.deadline() <= now
        });
        let Some((connection, DuplicateLogon { client: index, identified, probed_at })) = decided else {
            return 0;
        };
        let client = &mut self.clients[index];
        if let Some(present) =
            client.core.connection.as_ref().filter(|present| present.received_at > probed_at)
        {
            self.logons.pending.log_rejection(now, ConnectionRejection::AlreadyConnected, &identified);
            let address = identified.is_authenticated.then_some(present.address);
            let address = address.map_or_else(String::new, |address| format!(" from {address}"));
            let text = format!(
                "this session is connected already{address}, and that client answers: one client at a time uses a session"
            );
            let (config, next_out) = (client.fix.session.config(), client.fix.session.next_out());
            reject_duplicate(config, next_out, now, &identified.received, &text, &mut |bytes| {
                out(SessionOutput::Transmit(connection, bytes));
            });
            out(SessionOutput::Close(connection));
            return 1;
        }
        if client.core.connection.is_some() {
            tracing::warn!(
                client = client.core.comp_id,
                "the client has connected again, and its former connection is silent: that one is closed"
            );
            client.disconnected(now);
            self.close(now, index, fix::DisconnectReason::HeartbeatTimeout, out);
        }
        self.connect_session(now, index, connection, &identified, out);
        1
    }

    // -- the Logon ------------------------------------------------------------------------------------------

    /// Forwards a Logon to the exchange, or rejects it. `seq` is its MsgSeqNum (34), and `resets` says
    /// whether it resets both sequence numbers.
    pub(super) fn request_logon(
        &mut self,
        now: Nanos,
        index: usize,
        seq: u64,
        resets: bool,
        cancel: CancelOnDisconnect,
        out: Out<'_>,
    ) {
        let client = &mut self.clients[index];
        client.fix.reset_logon_seq = if resets { seq } else { 0 };
        // The Logon may be an in-session reset, so pause delivery. Events that arrive before it is sequenced
        // are reported afterwards.
        client.stop_reports();
        let logon = SessionLogon {
            session: client.core.id,
            client_seq: u32::try_from(seq).unwrap_or(u32::MAX),
            reset: if resets { ResetSeqNums::Yes } else { ResetSeqNums::No },
            numbers: SequenceNumberRequest::Asked,
            cancel,
        };
        let obstacle = self.logon_obstacle(now, index, resets);
        let client = &mut self.clients[index];
        // Bring the log's delivery watermark up to date before the logon. This is best effort: if the
        // watermark cannot be sent, some reports are repeated.
        if obstacle.is_none() && client.core.ownership.has_mark() {
            client.send_mark(now, &mut self.commands, out);
        }
        if let Some(obstacle @ (Temporary(text) | Lasting(text))) = &obstacle {
            tracing::warn!(client = client.core.comp_id, text, "logon refused");
            match obstacle {
                Temporary(_) => client.reject_logon_as_retryable(now, text),
                Lasting(_) => client.reject_logon(now, text),
            }
        } else {
            client.core.ownership.logon_requested_at = Some(now);
            client.core.ownership.queued_logon = Some(logon);
            self.work.logons.insert(index);
            self.send_queued_logons(now, out);
        }
    }

    /// Returns the reason if the client cannot log on now.
    fn logon_obstacle(&mut self, now: Nanos, index: usize, resets: bool) -> Option<LogonObstacle> {
        if self.clients[index].core.delivery.latest() >= self.config.max_report && !resets {
            return Some(Lasting(super::logouts::REPORT_NUMBERS_EXHAUSTED.to_owned()));
        }
        let is_mismatched = self.exchange.is_open && self.contradicts_log(index);
        let is_alive = |received: &Nanos| now.since(*received) < GATEWAY_TIMEOUT;
        let text = if let Some(text) = self.logons.closed_text {
            text
        } else if !self.has_incarnation() {
            "the exchange is not reachable yet; try again in a moment"
        } else if !self.exchange.is_open {
            "the gateway is still catching up with the exchange; try again in a moment"
        } else if !self.rules().serves_clients() {
            // Because no client logs on below the floor, no request needs to be checked against older rules.
            return Some(Lasting(cluster::closure::EXCHANGE_BELOW_FLOOR.to_owned()));
        } else if is_mismatched {
            let text = "this session is not configured as the exchange's log knows it: its operator has to fix that, and its gateway's log says how";
            return Some(Lasting(text.to_owned()));
        } else if self.exchange.accounts.trusted_token(self.clients[index].core.id).is_some()
            && !self.is_trusted(index)
        {
            // This session acts for many customers' API keys, but the client has not presented its token.
            // Reject the logon, because it would replay the missed reports of all those customers.
            let text = "this session acts for API keys: log on with the token that an operator has given to `lockstep trust`";
            return Some(Lasting(text.to_owned()));
        } else if let Some(text) = self.clients[index].core.closed_text(now) {
            return Some(Lasting(text));
        } else if self.quotas.is_locked_out(now, index) {
            "the session was logged out for sending too many messages: log on again after a second"
        } else if let Some(gateway) = self.clients[index].core.ownership.competing_gateway(now)
            && self.logons.live_gateways.get(&gateway).is_some_and(is_alive)
        {
            return Some(Temporary(format!(
                "another client uses this session through gateway {gateway}: one client at a time does; log that one out first"
            )));
        } else {
            return None;
        };
        Some(Temporary(text.to_owned()))
    }

    /// Whether the session's configuration contradicts the replicated log, so that its client would trade for
    /// the wrong participant. Warns once about each contradiction.
    pub(super) fn contradicts_log(&mut self, index: usize) -> bool {
        let Some(venue) = &self.config.venue else { return false };
        let found = venue
            .sessions
            .get(index)
            .and_then(|session| venue.contradiction(session, &self.exchange.definitions));
        let found = found.map(|found| found.to_string());
        let client = &mut self.clients[index];
        if found != client.core.config_mismatch {
            if let Some(text) = &found {
                tracing::warn!("{text}. This session cannot log on until then; others can");
            }
            client.core.config_mismatch = found;
        }
        client.core.config_mismatch.is_some()
    }

    /// Sends queued logons while the command window has capacity. The session's timer rejects a logon that
    /// waits too long.
    pub(super) fn send_queued_logons(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = 0;
        while let Some(&index) = self.work.logons.first() {
            let client = &mut self.clients[index];
            if let Some(logon) = client.core.ownership.queued_logon {
                let is_binary = client.is_binary();
                // First write to the log any rejections that the gateway issued itself and has not recorded
                // yet. They refer to sequence numbers that the logon may reset.
                if !self.record_answers(now, index, true, out) {
                    break;
                }
                let begins = (logon.reset == ResetSeqNums::No && !is_binary)
                    .then(|| self.begin_numbers(now, index, logon.client_seq))
                    .flatten();
                if let Some(begins) = begins
                    && !self.commands.try_send(now, &begins, out)
                {
                    break;
                }
                let client = &self.clients[index];
                if is_binary && client.binary.token != TokenHash::NONE {
                    self.commands.attached.add(&LogonToken(client.binary.token));
                }
                if client.core.delivery.latest() >= self.config.max_report {
                    self.commands.attached.add(&Renumber(1));
                }
                let is_sent = self.commands.try_send(now, &logon, out);
                self.commands.attached.clear();
                if !is_sent {
                    break;
                }
                let client = &mut self.clients[index];
                if is_binary && logon.reset == ResetSeqNums::Yes {
                    client.fix.session.reset();
                    client.fix.clear_requests();
                }
                client.core.ownership.queued_logon = None;
                client.core.ownership.logons_in_flight += 1;
                client.core.ownership.is_open_at_exchange = true;
                // This logon supersedes the previous one. Drop any queued logout, which would now end the new
                // session.
                client.core.ownership.queued_logout = None;
                self.work.logouts.remove(&index);
            }
            self.work.logons.pop_first();
            work += 1;
        }
        work
    }

    /// Builds the command for the scheduled reset of a session's sequence numbers, sent just before a logon.
    /// The exchange knows when the numbers were last reset, and acts only if a new session day has begun
    /// since. On a new day, a client that restarts at MsgSeqNum 1 is accepted, and one that continues with
    /// its old numbers keeps them.
    fn begin_numbers(&self, now: Nanos, index: usize, client_seq: u32) -> Option<BeginNumbers> {
        let client = &self.clients[index];
        let since = client.core.schedule.last_reset(now, self.exchange.day_began)?;
        Some(BeginNumbers { session: client.core.id, client_seq, since })
    }

    /// Rejects a Logon that the exchange has not sequenced in time.
    pub(super) fn give_up_logon(&mut self, now: Nanos, index: usize) {
        let client = &mut self.clients[index];
        if let Some(since) = client.core.ownership.logon_requested_at
            && since.saturating_add(LOGON_TIMEOUT) <= now
        {
            let text = if client.core.ownership.queued_logon.is_some() {
                "the exchange is too busy; try again later"
            } else {
                "the exchange core cannot be reached; try again later"
            };
            tracing::error!(
                client = client.core.comp_id,
                text,
                "the exchange core did not answer a logon in time: is the sequencer up, and an engine hot?"
            );
            client.reject_logon_as_retryable(now, text);
        }
    }
}
