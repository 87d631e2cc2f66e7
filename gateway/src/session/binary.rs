//! What a client sends in the binary protocol. Its requests continue in [`super::requests`] like those of FIX.

use crate::binary::connection::Input;
use crate::binary::requests::{self, CLIENT_SEQ, Invalid, RequestReader};
use crate::exchange::used_ids::RequestIds;
use crate::session::requests::Resubmission;
use crate::session::{ClientSessions, Out, SessionOutput};
use sbe::ClientMessage;
use wire::keys::TokenHash;
use wire::{Nanos, Rules};

impl ClientSessions {
    /// Whether a session may act for API keys over its present connection. The engine decides that too; here it decides whose quota counts.
    #[inline]
    pub(super) fn is_trusted(&self, index: usize) -> bool {
        let client = &self.clients[index];
        client.binary.is_some() && self.accounts.trusted_token(client.id) == Some(client.token)
    }

    /// Handles the messages that have arrived, and writes those that wait.
    pub(super) fn process_binary(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        while let client = &mut self.clients[index]
            && client.held.is_none()
            && let Some(input) = client.binary.as_mut().and_then(|binary| binary.poll(now))
        {
            match input {
                Input::Request(message) => self.handle_binary_request(now, index, &message, out),
                Input::Logon(logon) => {
                    client.token = TokenHash::of_proof(&logon.token_proof);
                    match requests::read_logon(
                        &logon,
                        client.fix.config().heartbeat_limits_secs,
                        client.cancel_on_disconnect,
                    ) {
                        Ok(_) if self.is_open && !self.instruments.rules.has_attachments() => {
                            let rules = Rules::ATTACHMENTS_SINCE;
                            let text = format!(
                                "the binary protocol begins with rules {rules}: an operator activates them with `lockstep rules {rules}`"
                            );
                            client.refuse_logon(now, &text);
                        }
                        Ok(cancel) => self.request_logon(now, index, (CLIENT_SEQ.into(), true), cancel, out),
                        Err(text) => client.refuse_logon(now, &text),
                    }
                }
                Input::LoggedOut => client.handle_logout(now, self.commands.instance),
            }
        }
        let client = &mut self.clients[index];
        let (Some(binary), Some(connection)) = (&mut client.binary, client.connection) else { return };
        binary.flush(now, |bytes| out(SessionOutput::Transmit(connection, bytes)));
        if let Some(why) = binary.closing() {
            tracing::info!(client = client.comp_id, ?why, "closing the binary connection");
            client.disconnected(now);
            self.close(now, index, why, out);
        }
    }

    fn handle_binary_request(&mut self, now: Nanos, index: usize, message: &ClientMessage, out: Out<'_>) {
        let client = &mut self.clients[index];
        let (session, self_trade, accounts) = (client.id, client.self_trade, &self.accounts);
        client.request_owner =
            Some(requests::on_behalf_of(message)).filter(|owner| owner.0 != 0).unwrap_or(session);
        let (compact_events, attached) = (self.config.compact_events, &mut client.attached);
        let rules = self.instruments.rules;
        match (RequestReader { session, self_trade, compact_events, rules, accounts, attached }).read(message)
        {
            Ok(request) => match self.used_ids.check(&request, rules, accounts, &mut client.attached) {
                RequestIds::Loading => self.hold(now, index, request),
                ids => self.handle_message(now, index, Ok(request), Resubmission::No, ids, out),
            },
            Err(Invalid { code, text }) => {
                client.binary.iter_mut().for_each(|binary| binary.reject(now, code, &text));
            }
        }
    }
}
