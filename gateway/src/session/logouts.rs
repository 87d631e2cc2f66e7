//! How a session ends: its connection is closed, its client is logged out, and the exchange is told.

use crate::exchange::used_ids::RequestIds;
use crate::session::{ClientSessions, ConnectionId, Out, SessionOutput};
use fix::DisconnectReason;
use wire::Nanos;
use wire::command::{LogoutReason, SessionLogout};

/// Text (58) for a client that does not read.
const SLOW_READER: &str = "too much waits to be read: read faster, log on again, and ask for what is missing";

/// Text (58) for the clients of a gateway that an operator drains.
const DRAINED: &str =
    "this gateway is being taken out of service: log on at another one, which knows all that is missing here";

/// Text (58) for the clients of a gateway that stops.
const SHUTDOWN: &str = "the gateway is shutting down";

/// Time for the answers to a client's requests before it is logged out.
const ANSWER_TIMEOUT: Nanos = Nanos(1_000_000_000);

/// Why a client is logged out at [`wire::ReportSeq::LIMIT`].
pub(super) const NUMBERS_USED_UP: &str = "this session has used up its report numbers: log on again, in FIX with ResetSeqNumFlag(141)=Y, \
                                          and from rules 6 on they begin at 1";

impl ClientSessions {
    /// Logs a client out whose report numbers would soon overflow in the engines. They begin again only if it has all reports.
    #[inline]
    pub(super) fn enforce_report_limit(&mut self, now: Nanos, index: usize) {
        let client = &mut self.clients[index];
        if client.latest_report() >= self.max_report
            && client.has_all_reports()
            && client.is_logged_on()
            && client.pending_logout.is_none()
        {
            tracing::warn!(client = client.comp_id, "{NUMBERS_USED_UP}");
            client.pending_logout = Some((NUMBERS_USED_UP, now.saturating_add(ANSWER_TIMEOUT)));
            self.pending_logouts.insert(index);
        }
    }

    // -- connections ----------------------------------------------------------------------------------------

    pub(super) fn handle_disconnected(&mut self, now: Nanos, connection: ConnectionId, out: Out<'_>) {
        self.pending_logons.handle_disconnected(connection);
        self.duplicate_logons.remove(connection);
        if let Some(index) = self.by_connection.remove(&connection) {
            self.clients[index].disconnected(now);
            self.end_session(now, index, LogoutReason::Disconnected, out);
        }
    }

    /// Closes the connection of a session. `why` is the reason of its FIX session.
    pub(super) fn close(&mut self, now: Nanos, index: usize, why: DisconnectReason, out: Out<'_>) {
        if let Some(connection) = self.clients[index].connection {
            self.by_connection.remove(&connection);
            out(SessionOutput::Close(connection));
        }
        let reason = match why {
            DisconnectReason::PeerLogout | DisconnectReason::LogoutComplete => LogoutReason::Requested,
            _ => LogoutReason::Gateway,
        };
        self.end_session(now, index, reason, out);
    }

    /// Closes the connection of a session without waiting for the client's answer to a Logout.
    fn close_now(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        if self.clients[index].connection.is_some() {
            self.clients[index].disconnected(now);
            self.close(now, index, DisconnectReason::LogoutTimeout, out);
        }
    }

    /// The connection of a session is closed. The exchange is told if the session was open there.
    fn end_session(&mut self, now: Nanos, index: usize, reason: LogoutReason, out: Out<'_>) {
        self.release_held(now, index, RequestIds::Unchecked, out);
        let client = &mut self.clients[index];
        client.connection = None;
        client.logon_requested_at = None;
        client.queued_logon = None;
        client.pending_logout = None;
        client.unprocessed = Vec::new();
        client.stop_reports();
        self.pending_logouts.remove(&index);
        self.subscriptions.remove_client(index);
        let was_open = std::mem::take(&mut client.is_open_at_exchange);
        self.update_count(index);
        if !was_open {
            return;
        }
        let client = &mut self.clients[index];
        // Orders in the book may still be filled. The client gets those reports when it comes back, through
        // this gateway or another one.
        tracing::info!(client = client.comp_id, ?reason, "session ended");
        client.queued_logout = Some(reason);
        self.queued_logouts.insert(index);
        self.send_queued_logouts(now, out);
    }

    /// Sends logouts as long as there is room for commands.
    pub(super) fn send_queued_logouts(&mut self, now: Nanos, out: Out<'_>) {
        while let Some(&index) = self.queued_logouts.first() {
            // The logout counts refused requests as received. Even a client that logged out itself may not have read their answers.
            self.record_refusals(now, index, out);
            let client = &mut self.clients[index];
            let reason = client.queued_logout.expect("a session in the queue has a logout");
            if client.has_mark() && !self.commands.try_send(now, &client.mark().to_command(client.id), out) {
                return;
            }
            let client_seq = u32::try_from(client.fix.next_in()).unwrap_or(u32::MAX);
            let logout = SessionLogout { session: client.id, client_seq, reason, reserved: [0; 7] };
            if !self.commands.try_send(now, &logout, out) {
                return;
            }
            client.queued_logout = None;
            self.queued_logouts.pop_first();
        }
    }

    // -- clients that break a limit -------------------------------------------------------------------------

    /// Logs a client out that sends more messages than its hard limit allows.
    pub(super) fn enforce_hard_limit(&mut self, now: Nanos, index: usize, bytes: usize, out: Out<'_>) {
        if self.is_trusted(index) {
            return;
        }
        let client = &mut self.clients[index];
        let Some(limit) = self.quotas.count_received(now, index, client.received_messages(), bytes) else {
            return;
        };
        tracing::warn!(
            client = client.comp_id,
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
        // The client's answer would come after all its other messages.
        self.close_now(now, index, out);
    }

    /// Logs a client out that does not read, or not fast enough. It can log on again and have everything
    /// resent.
    pub(super) fn handle_slow_reader(&mut self, now: Nanos, connection: ConnectionId, out: Out<'_>) {
        let Some(&index) = self.by_connection.get(&connection) else {
            return out(SessionOutput::Close(connection));
        };
        self.release_held(now, index, RequestIds::Unchecked, out);
        let client = &mut self.clients[index];
        tracing::warn!(client = client.comp_id, "a client does not read what it is told: logging it out");
        client.logout(now, format_args!("{SLOW_READER}"));
        self.process_outputs(now, index, out);
        self.close_now(now, index, out);
    }

    /// Closes the connection of a client that got too many messages since the last committed delivery mark: a
    /// gateway that takes the session over could not know how many.
    pub(super) fn close_unmarked(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &mut self.clients[index];
        tracing::error!(
            client = client.comp_id,
            "closing the connection: the client got so many messages since the last committed delivery mark that no other gateway could continue its numbers"
        );
        client.disconnected(now);
        self.close(now, index, DisconnectReason::LogoutTimeout, out);
    }

    // -- logouts by schedule and by operators ---------------------------------------------------------------

    /// Logs a client out when its schedule ends the session.
    pub(super) fn end_hours(&mut self, now: Nanos, index: usize) {
        let client = &mut self.clients[index];
        if client.closes_at.is_some_and(|closes| closes <= now) && client.is_logged_on() {
            client.closes_at = None;
            let text = client
                .closed_text(now)
                .unwrap_or_else(|| "the session's day is over: log on again".to_owned());
            client.logout(now, format_args!("{text}"));
        }
    }

    /// Drains this gateway, or ends that. A drained gateway accepts no clients, and logs out those that it
    /// has once their requests are answered.
    pub fn set_drained(&mut self, now: Nanos, is_drained: bool, out: Out<'_>) {
        if self.closed_text.is_some() == is_drained || self.closed_text == Some(SHUTDOWN) {
            return;
        }
        if is_drained {
            tracing::warn!(
                clients = self.logged_on,
                "an operator drains this gateway: its clients are logged out, and can log on at another one"
            );
            return self.begin_logouts(now, DRAINED);
        }
        self.closed_text = None;
        for index in std::mem::take(&mut self.pending_logouts) {
            let client = &mut self.clients[index];
            client.pending_logout = None;
            let unprocessed = std::mem::take(&mut client.unprocessed);
            client.handle_bytes(now, &unprocessed);
            self.process_outputs(now, index, out);
        }
        tracing::info!("an operator has ended the drain of this gateway: it accepts clients again");
    }

    /// Begins to end every session, as [`ClientSessions::set_drained`] does.
    /// [`ClientSessions::handle_shutdown`] ends those that are left.
    pub fn begin_shutdown(&mut self, now: Nanos) {
        self.begin_logouts(now, SHUTDOWN);
    }

    fn begin_logouts(&mut self, now: Nanos, text: &'static str) {
        self.closed_text = Some(text);
        let deadline = now.saturating_add(ANSWER_TIMEOUT);
        for (index, client) in
            self.clients.iter_mut().enumerate().filter(|(_, client)| client.connection.is_some())
        {
            client.pending_logout = Some((text, deadline));
            self.pending_logouts.insert(index);
        }
    }

    /// Logs out the clients with a pending logout whose requests are answered, or whose time is over.
    pub(super) fn log_out_answered(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let Self { pending_logouts, clients, quotas, .. } = self;
        let is_due = |index: &usize| {
            let client = &clients[*index];
            let is_answered =
                quotas.unanswered_of(*index) == 0 && !client.poss_dup.has_queued() && client.held.is_none();
            is_answered || client.pending_logout.is_none_or(|(_, deadline)| deadline <= now)
        };
        let due: Vec<_> = pending_logouts.iter().copied().filter(is_due).collect();
        for index in &due {
            self.pending_logouts.remove(index);
            let client = &mut self.clients[*index];
            let Some((text, _)) = client.pending_logout.take() else { continue };
            client.logout(now, format_args!("{text}"));
            let unprocessed = std::mem::take(&mut client.unprocessed);
            client.handle_bytes(now, &unprocessed);
            self.process_outputs(now, *index, out);
        }
        due.len()
    }

    /// Ends every session: clients that are logged on get a Logout, and the exchange is told. The clients'
    /// answers are not waited for.
    pub fn handle_shutdown(&mut self, now: Nanos, out: Out<'_>) {
        for index in 0..self.clients.len() {
            self.release_held(now, index, RequestIds::Unchecked, out);
            self.clients[index].logout(now, format_args!("{SHUTDOWN}"));
            self.process_outputs(now, index, out);
            self.close_now(now, index, out);
        }
    }
}
