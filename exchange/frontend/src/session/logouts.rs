//! Ends sessions: logs the client out, closes the connection, and records the logout in the log, so that any
//! gateway can resume the session.

use crate::exchange::used_ids::RequestIds;
use crate::session::core::PendingLogout;
use crate::session::{ClientSessions, ConnectionId, Out, SessionOutput};
use authentication::REVOKED_TEXT;
use exchange_messages::command::{LogoutReason, SessionLogout};
use fix::DisconnectReason;
use wire::Nanos;

/// Text (58) for a client that does not read.
const SLOW_READER: &str =
    "too many messages are unread: read faster, log on again, and ask for what is missing";

/// Text (58) for the clients of a gateway that an operator drains.
const DRAINED: &str =
    "this gateway is being taken out of service: log on at another one, which resends what you have missed";

/// Text (58) for the clients of a gateway that stops.
const SHUTDOWN: &str = "the gateway is shutting down";

/// How long a pending logout waits for the responses to the client's outstanding requests.
const RESPONSE_TIMEOUT: Nanos = Nanos(1_000_000_000);

/// Why a client is logged out at [`wire::ReportSeq::LIMIT`].
pub(super) const REPORT_NUMBERS_EXHAUSTED: &str = "this session has used up its report numbers: log on again, in FIX with ResetSeqNumFlag(141)=Y, \
                                          and they begin at 1";

impl ClientSessions {
    /// Logs a client out before its report numbers overflow in the engines. Waits until all reports are
    /// delivered, because the numbers can only be reset then.
    #[inline]
    pub(super) fn enforce_report_limit(&mut self, now: Nanos, index: usize) {
        let delivery = &self.clients[index].core.delivery;
        if delivery.latest() >= self.config.max_report && delivery.delivered() >= delivery.latest() {
            self.begin_logout(now, index, REPORT_NUMBERS_EXHAUSTED);
        }
    }

    /// Schedules the logout of a client that has hit a limit. The logout waits for outstanding requests to be
    /// answered.
    pub(super) fn begin_logout(&mut self, now: Nanos, index: usize, text: &'static str) {
        let core = &self.clients[index].core;
        if core.logout_deadline().is_none() && self.clients[index].is_logged_on() {
            tracing::warn!(client = core.comp_id, "{text}");
            self.set_pending_logout(now, index, text);
        }
    }

    fn set_pending_logout(&mut self, now: Nanos, index: usize, text: &'static str) {
        let Some(connection) = &mut self.clients[index].core.connection else { return };
        let unprocessed =
            connection.pending_logout.take().map(|pending| pending.unprocessed).unwrap_or_default();
        connection.pending_logout =
            Some(PendingLogout { text, deadline: now.saturating_add(RESPONSE_TIMEOUT), unprocessed });
        self.work.pending_logouts.insert(index);
    }

    // -- connections ----------------------------------------------------------------------------------------

    pub(super) fn handle_disconnected(&mut self, now: Nanos, connection: ConnectionId, out: Out<'_>) {
        self.logons.pending.handle_disconnected(connection);
        self.logons.duplicates.remove(connection);
        if let Some(index) = self.clients.by_connection.remove(&connection) {
            let has_logged_out = self.clients[index].fix.session.is_peer_logging_out();
            let reason = if has_logged_out { LogoutReason::Requested } else { LogoutReason::Disconnected };
            self.clients[index].disconnected(now);
            self.end_session(now, index, reason, out);
        }
    }

    /// Closes a session's connection and ends the session. `why` is the protocol layer's reason.
    pub(super) fn close(&mut self, now: Nanos, index: usize, why: DisconnectReason, out: Out<'_>) {
        if let Some(connection) = self.clients[index].core.connection_id() {
            self.clients.by_connection.remove(&connection);
            out(SessionOutput::Close(connection));
        }
        // Only a Logout that the client initiated counts as requested, not a reply to the gateway's Logout.
        let reason =
            if why == DisconnectReason::PeerLogout { LogoutReason::Requested } else { LogoutReason::Gateway };
        self.end_session(now, index, reason, out);
    }

    /// Closes the connection of a session without waiting for the client's answer to a Logout.
    fn close_now(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        if self.clients[index].core.connection.is_some() {
            self.clients[index].disconnected(now);
            self.close(now, index, DisconnectReason::LogoutTimeout, out);
        }
    }

    /// Cleans up after a session's connection has closed, and queues a logout command if the exchange
    /// considers the session open.
    fn end_session(&mut self, now: Nanos, index: usize, reason: LogoutReason, out: Out<'_>) {
        self.release_held(now, index, RequestIds::Unchecked, out);
        let client = &mut self.clients[index];
        client.core.connection = None;
        client.core.ownership.logon_requested_at = None;
        client.core.ownership.queued_logon = None;
        client.stop_reports();
        self.work.pending_logouts.remove(&index);
        self.subscriptions.remove_client(index);
        let was_open = std::mem::take(&mut client.core.ownership.is_open_at_exchange);
        self.clients.update_count(index);
        if !was_open {
            return;
        }
        let client = &mut self.clients[index];
        // Orders in the book may still be filled. The client gets those reports when it comes back, through
        // this gateway or another one.
        tracing::info!(client = client.core.comp_id, ?reason, "session ended");
        client.core.ownership.queued_logout = Some(reason);
        self.work.logouts.insert(index);
        self.send_queued_logouts(now, out);
    }

    /// Sends queued logouts while the command window has capacity.
    pub(super) fn send_queued_logouts(&mut self, now: Nanos, out: Out<'_>) {
        while let Some(&index) = self.work.logouts.first() {
            // The logout command records the inbound sequence number, so the client will never be asked to
            // resend the requests that the gateway rejected. Write those rejections to the log first, so that
            // they can be resent. Even a client that logged out voluntarily may not have read them.
            if !self.record_answers(now, index, false, out) {
                return;
            }
            let client = &mut self.clients[index];
            let reason = client.core.ownership.queued_logout.expect("a session in the queue has a logout");
            if client.core.ownership.has_mark() && !client.send_mark(now, &mut self.commands, out) {
                return;
            }
            // The logout carries the next expected inbound sequence number. Send 0 instead if this gateway
            // does not own the session, because its copy of the numbers is stale until its logon is
            // sequenced.
            let next_in = if client.core.ownership.is_owned { client.fix.session.next_in() } else { 0 };
            let client_seq = u32::try_from(next_in).unwrap_or(u32::MAX);
            let logout = SessionLogout { session: client.core.id, client_seq, reason, reserved: [0; 7] };
            if !self.commands.try_send(now, &logout, out) {
                return;
            }
            client.core.ownership.queued_logout = None;
            self.work.logouts.pop_first();
        }
    }

    // -- clients that break a limit -------------------------------------------------------------------------

    /// Logs the client out if it has exceeded its hard limit on messages per second.
    pub(super) fn enforce_hard_limit(&mut self, now: Nanos, index: usize, bytes: usize, out: Out<'_>) {
        if self.is_trusted(index) {
            return;
        }
        let client = &mut self.clients[index];
        let Some(limit) = self.quotas.count_received(now, index, client.received_messages(), bytes) else {
            return;
        };
        tracing::warn!(
            client = client.core.comp_id,
            limit,
            "a client sends more messages a second than its hard limit: logging it out"
        );
        self.release_held(now, index, RequestIds::Unchecked, out);
        let client = &mut self.clients[index];
        client.logout(
            now,
            format_args!(
                "too many messages: more than {limit} a second end a session; log on again, and send less"
            ),
        );
        self.process_outputs(now, index, out);
        // Do not wait for the client's Logout reply, which would be queued after the rest of its flood.
        self.close_now(now, index, out);
    }

    /// Logs out a client that reads too slowly and has overflowed its send buffer. It can log on again and
    /// have the missed messages resent.
    pub(super) fn handle_slow_reader(&mut self, now: Nanos, connection: ConnectionId, out: Out<'_>) {
        let Some(&index) = self.clients.by_connection.get(&connection) else {
            return out(SessionOutput::Close(connection));
        };
        self.release_held(now, index, RequestIds::Unchecked, out);
        let client = &mut self.clients[index];
        tracing::warn!(client = client.core.comp_id, "a client does not read its messages: logging it out");
        client.logout(now, format_args!("{SLOW_READER}"));
        self.process_outputs(now, index, out);
        self.close_now(now, index, out);
    }

    /// Logs out a client that has stopped reading, so that cancel on disconnect protects it.
    pub(super) fn log_out_stalled(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &self.clients[index];
        if let Some((deadline, connection)) = client.stall_deadline().zip(client.core.connection_id())
            && deadline <= now
        {
            self.handle_slow_reader(now, connection, out);
        }
    }

    /// Disconnects a client that has been sent too many messages since the last committed delivery watermark.
    /// If it were sent more, a gateway that takes over could reuse sequence numbers.
    pub(super) fn close_unmarked(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &mut self.clients[index];
        if client.core.connection.is_some() {
            tracing::error!(
                client = client.core.comp_id,
                "closing the connection: the client got so many messages since the last committed delivery mark that no other gateway could continue its numbers"
            );
        }
        client.disconnected(now);
        self.close(now, index, DisconnectReason::LogoutTimeout, out);
    }

    // -- logouts by schedule and by operators ---------------------------------------------------------------

    /// Logs a client out when its schedule ends the session.
    pub(super) fn end_hours(&mut self, now: Nanos, index: usize) {
        let client = &mut self.clients[index];
        let is_logged_on = client.is_logged_on();
        let connection = client.core.connection.as_mut().filter(|_| is_logged_on);
        if connection.and_then(|connection| connection.closes_at.take_if(|closes| *closes <= now)).is_some() {
            let text = client
                .core
                .closed_text(now)
                .unwrap_or_else(|| "the session's day is over: log on again".to_owned());
            client.logout(now, format_args!("{text}"));
        }
    }

    /// Ends the session whose password was removed, and the logons that have already shown that password.
    pub(crate) fn handle_revoked(&mut self, now: Nanos, comp_id: &str, out: Out<'_>) {
        self.logons.pending.handle_revoked(now, comp_id.as_bytes());
        let Some(&index) = self.clients.by_comp_id.get(comp_id.as_bytes()) else { return };
        if let Some((waiting, _)) = self.logons.duplicates.take_if(|duplicate| duplicate.client == index) {
            out(SessionOutput::Close(waiting));
        }
        self.release_held(now, index, RequestIds::Unchecked, out);
        self.clients[index].logout(now, format_args!("{REVOKED_TEXT}"));
        self.process_outputs(now, index, out);
        // Do not wait for the client's Logout reply, since it could send requests until then.
        self.close_now(now, index, out);
    }

    /// Starts or stops draining this gateway. A draining gateway rejects logons, and logs each client out
    /// once its requests are answered.
    pub fn set_drained(&mut self, now: Nanos, is_drained: bool, out: Out<'_>) {
        if self.logons.closed_text.is_some() == is_drained || self.logons.closed_text == Some(SHUTDOWN) {
            return;
        }
        if is_drained {
            tracing::warn!(
                clients = self.clients.logged_on,
                "an operator drains this gateway: its clients are logged out, and can log on at another one"
            );
            return self.begin_logouts(now, DRAINED);
        }
        self.logons.closed_text = None;
        for index in std::mem::take(&mut self.work.pending_logouts) {
            let client = &mut self.clients[index];
            client
                .core
                .take_pending_logout()
                .iter()
                .for_each(|pending| client.handle_bytes(now, &pending.unprocessed));
            self.process_outputs(now, index, out);
        }
        tracing::info!("an operator has ended the drain of this gateway: it accepts clients again");
    }

    /// Starts a graceful shutdown: rejects new logons, and logs each client out once its requests are
    /// answered. [`ClientSessions::handle_shutdown`] later ends any remaining sessions.
    pub fn begin_shutdown(&mut self, now: Nanos) {
        self.begin_logouts(now, SHUTDOWN);
    }

    fn begin_logouts(&mut self, now: Nanos, text: &'static str) {
        self.logons.closed_text = Some(text);
        self.clients.indexes().for_each(|index| self.set_pending_logout(now, index, text));
    }

    /// Carries out each pending logout whose client has no unanswered requests, or whose deadline has passed.
    pub(super) fn log_out_answered(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let is_due = |index: &usize| {
            let client = &self.clients[*index];
            let is_answered = self.quotas.unanswered_of(*index) == 0
                && !client.fix.has_questions()
                && client.core.held.is_none();
            is_answered || client.core.logout_deadline().is_none_or(|deadline| deadline <= now)
        };
        let due: Vec<_> = self.work.pending_logouts.iter().copied().filter(is_due).collect();
        for index in &due {
            self.work.pending_logouts.remove(index);
            let client = &mut self.clients[*index];
            let Some(PendingLogout { text, unprocessed, .. }) = client.core.take_pending_logout() else {
                continue;
            };
            client.logout(now, format_args!("{text}"));
            client.handle_bytes(now, &unprocessed);
            self.process_outputs(now, *index, out);
        }
        due.len()
    }

    /// Ends every session: clients that are logged on get a Logout, and the exchange is told. The clients'
    /// answers are not waited for.
    pub fn handle_shutdown(&mut self, now: Nanos, out: Out<'_>) {
        for index in self.clients.indexes() {
            self.release_held(now, index, RequestIds::Unchecked, out);
            self.clients[index].logout(now, format_args!("{SHUTDOWN}"));
            self.process_outputs(now, index, out);
            self.close_now(now, index, out);
        }
    }
}
