//! Sessions that operators have created while the exchange runs. The log has their CompIDs and the hashes of their passwords.

use crate::session::client::ClientSession;
use crate::session::{ClientConfig, ClientSessions, SessionsConfig};
use calendar::ResetPolicy;
use fix::{Config, MemoryOutbox, Version};
use wire::command::{CancelOnDisconnect, SelfTrade};
use wire::customers::FixVersion;
use wire::{Nanos, SessionId};

impl SessionsConfig {
    /// The session of a client, before its first logon.
    pub(super) fn session_of(&self, client: &ClientConfig, self_trade: Option<SelfTrade>) -> ClientSession {
        let fix = Config {
            version: client.version,
            heartbeat_limits_secs: self.heartbeat_limits_secs,
            logon_timeout: self.pending_logons.logon_timeout,
            reset_on_logon: client.schedule.reset == ResetPolicy::Logon,
            resends_in_pieces: true,
            ..Config::acceptor(&self.comp_id, &client.comp_id)
        };
        let outbox = MemoryOutbox::new(self.resend_bytes, self.resend_messages);
        ClientSession::new(client, fix, outbox, self_trade.unwrap_or(SelfTrade::Allow))
    }
}

impl ClientSessions {
    /// Adds a session if an operator has created it, or takes its new password.
    pub(super) fn handle_created(&mut self, now: Nanos, session: SessionId) {
        let Some((&(comp_id, login), cluster)) =
            self.accounts.created.get(&session).zip(self.cluster.as_ref())
        else {
            return;
        };
        let comp_id = comp_id.to_string();
        match self.by_comp_id.get(comp_id.as_bytes()).copied() {
            Some(index) if self.clients[index].id != session => {
                return tracing::warn!(
                    comp_id,
                    "an operator has created a session with the CompID of a [[session]]: rename that one"
                );
            }
            Some(index) => {
                if self.clients[index].connection.is_some() {
                    self.clients[index].logout(
                        now,
                        format_args!("the exchange has changed or revoked the password of this session"),
                    );
                    self.enqueue(index);
                }
            }
            None => {
                let (limits, schedule) = cluster.extensions.created_sessions.clone();
                let version =
                    if login.version == FixVersion::Fix42 { Version::Fix42 } else { Version::Fix44 };
                let cancel_on_disconnect = CancelOnDisconnect::NEVER;
                let client = ClientConfig {
                    session,
                    comp_id: comp_id.clone(),
                    version,
                    limits,
                    cancel_on_disconnect,
                    schedule,
                };
                let participant = self.accounts.participant(session);
                let self_trade =
                    participant.and_then(|owner| cluster.extensions.self_trade.get(&owner).copied());
                let index = self.quotas.add(limits);
                self.clients.push(self.config.session_of(&client, self_trade));
                self.by_comp_id.insert(comp_id.clone().into_bytes(), index);
                self.by_session.insert(session, index);
                self.comp_ids.insert(session, comp_id.clone());
            }
        }
        self.pending_logons.set_password(comp_id.into_bytes(), login.password);
    }
}
