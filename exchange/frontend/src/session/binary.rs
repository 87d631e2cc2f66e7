//! The binary-protocol state of a session, and the handling of its inbound messages. Decoded requests are
//! passed to [`super::requests`], so that both protocols share the same id checks, quotas and overload
//! handling.

use crate::binary::connection::{BinaryConnection, Input};
use crate::binary::reports::markets;
use crate::binary::requests::{self, CLIENT_SEQ, Invalid, RequestReader};
use crate::fix::requests::DefinitionsRequest;
use crate::session::client::ClientSession;
use crate::session::{ClientSessions, Out, SessionOutput};
use exchange_messages::keys::TokenHash;
use sbe::ClientMessage;
use sbe::session::Logon;
use wire::{Nanos, SessionId};

pub(crate) struct BinarySession {
    /// The current connection, if it uses the binary protocol.
    pub(super) connection: Option<Box<BinaryConnection>>,
    /// The number of messages received on this session's earlier binary connections.
    earlier_messages: u64,
    /// The hash of the token presented in the current connection's Logon.
    pub(super) token: TokenHash,
    /// The session or API key for which the last request was sent.
    pub(super) request_owner: SessionId,
}

impl BinarySession {
    pub(super) fn new(session: SessionId) -> Self {
        Self { connection: None, earlier_messages: 0, token: TokenHash::NONE, request_owner: session }
    }

    pub(super) fn connected(&mut self, now: Nanos) {
        (self.connection, self.token) = (Some(Box::new(BinaryConnection::new(now))), TokenHash::NONE);
    }

    pub(super) fn disconnected(&mut self) {
        (self.earlier_messages, self.connection) = (self.received(), None);
    }

    /// The total number of binary messages received, across all connections of the session.
    pub(super) fn received(&self) -> u64 {
        self.earlier_messages + self.connection.as_ref().map_or(0, |connection| connection.received())
    }
}

impl ClientSessions {
    /// Whether the session's current connection may act for API keys. The engine enforces this permission
    /// itself; the gateway needs it to choose whose quota to charge.
    #[inline]
    pub(super) fn is_trusted(&self, index: usize) -> bool {
        let client = &self.clients[index];
        client.is_binary()
            && self.exchange.accounts.trusted_token(client.core.id) == Some(client.binary.token)
    }

    /// Handles the messages received from a binary client, then flushes its pending output.
    pub(super) fn process_binary(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        while let ClientSession { core, binary, .. } = &mut self.clients[index]
            && core.held.is_none()
            && let Some(input) = binary.connection.as_mut().and_then(|binary| binary.poll(now))
        {
            match input {
                Input::Request(message) => self.handle_binary_request(now, index, &message, out),
                Input::Logon(logon) => self.handle_binary_logon(now, index, &logon, out),
                Input::LoggedOut => core.ownership.handle_logout(now, self.commands.instance),
            }
        }
        let client = &mut self.clients[index];
        let (Some(binary), Some(connection)) = (&mut client.binary.connection, client.core.connection_id())
        else {
            return;
        };
        binary.flush(now, |bytes| out(SessionOutput::Transmit(connection, bytes)));
        if let Some(why) = binary.closing() {
            tracing::info!(client = client.core.comp_id, ?why, "closing the binary connection");
            client.disconnected(now);
            self.close(now, index, why, out);
        }
    }

    fn handle_binary_logon(&mut self, now: Nanos, index: usize, logon: &Logon, out: Out<'_>) {
        let client = &mut self.clients[index];
        client.binary.token = TokenHash::of_proof(&logon.token_proof);
        let (min_secs, max_secs) = self.config.heartbeat_limits_secs;
        match requests::read_logon(logon, min_secs, max_secs, client.core.cancel_on_disconnect) {
            Ok(cancel) => {
                // A binary logon leaves the session's FIX sequence numbers alone, unless the report numbers are
                // used up, because those can only be reset together with the FIX numbers.
                let resets = client.core.delivery.latest() >= self.config.max_report;
                self.request_logon(now, index, CLIENT_SEQ.into(), resets, cancel, out);
            }
            Err(text) => client.reject_logon(now, &text),
        }
    }

    fn handle_binary_request(&mut self, now: Nanos, index: usize, message: &ClientMessage, out: Out<'_>) {
        let ClientSession { core, binary, .. } = &mut self.clients[index];
        binary.request_owner =
            Some(requests::on_behalf_of(message)).filter(|owner| owner.0 != 0).unwrap_or(core.id);
        let reader = RequestReader {
            session: core.id,
            self_trade: core.self_trade,
            compact_events: self.config.compact_events,
            rules: self.exchange.instruments.rules,
            accounts: &self.exchange.accounts,
            attached: &mut core.attached,
        };
        match reader.read(message) {
            Ok(request) => self.admit(now, index, request, out),
            Err(Invalid { code, text }) => {
                binary.connection.iter_mut().for_each(|binary| binary.reject(now, code, &text));
            }
        }
    }

    pub(super) fn answer_definitions(&mut self, now: Nanos, index: usize, request: DefinitionsRequest) {
        let Some(connection) = &mut self.clients[index].binary.connection else { return };
        markets::answer(connection, now, request, &self.exchange.instruments);
        if let DefinitionsRequest::Phases(subscribes) = request {
            self.subscriptions.set_for_all(index, subscribes);
        }
    }
}
