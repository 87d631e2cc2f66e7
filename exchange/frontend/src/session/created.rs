//! Sessions that operators create at run time. Their CompIDs and password hashes come from the log, not from
//! the configuration.

use crate::session::binary::BinarySession;
use crate::session::client::ClientSession;
use crate::session::core::SessionCore;
use crate::session::fix::FixSession;
use crate::session::{ClientConfig, ClientSessions};
use calendar::ResetPolicy;
use exchange_messages::ParticipantId;
use exchange_messages::customers::FixVersion;
use exchange_messages::terms::{CancelOnDisconnect, SelfTrade};
use fix::{Config, MemoryOutbox, Version};
use wire::{Nanos, SessionId};

impl ClientSessions {
    /// Adds a session, whether configured or created at run time, under the next free index.
    pub(super) fn add_session(&mut self, client: &ClientConfig, participant: Option<ParticipantId>) {
        let config = &self.config;
        let fix = Config {
            version: client.version,
            heartbeat_limits_secs: config.heartbeat_limits_secs,
            logon_timeout: config.pending_logons.logon_timeout,
            reset_on_logon: client.schedule.reset == ResetPolicy::Logon,
            resends_in_pieces: true,
            ..Config::acceptor(&config.comp_id, &client.comp_id)
        };
        let self_trade = participant.and_then(|owner| config.venue.as_ref()?.self_trade.get(&owner).copied());
        self.clients.add(ClientSession {
            core: SessionCore::new(client, self_trade.unwrap_or(SelfTrade::Allow)),
            fix: FixSession::new(fix, MemoryOutbox::new(config.resend_bytes, config.resend_messages)),
            binary: BinarySession::new(client.session),
        });
        self.quotas.add(client.limits);
        self.work.add_session();
        self.exchange.comp_ids.insert(client.session, client.comp_id.clone());
    }

    /// Adds a session that an operator has created. If it already exists, updates its password and logs its
    /// client out.
    pub(super) fn handle_created(&mut self, now: Nanos, session: SessionId) {
        let Some((&(comp_id, login), venue)) =
            self.exchange.accounts.created.get(&session).zip(self.config.venue.as_ref())
        else {
            return;
        };
        let comp_id = comp_id.to_string();
        match self.clients.by_comp_id.get(comp_id.as_bytes()).copied() {
            Some(index) if self.clients[index].core.id != session => {
                return tracing::warn!(
                    comp_id,
                    "an operator has created a session with the CompID of a [[session]]: rename that one"
                );
            }
            Some(index) => {
                if self.clients[index].core.connection.is_some() {
                    self.clients[index].logout(
                        now,
                        format_args!("the exchange has changed or revoked the password of this session"),
                    );
                    self.work.enqueue(index);
                }
            }
            None => {
                let (limits, schedule) = venue.created_sessions.clone();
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
                self.add_session(&client, self.exchange.accounts.participant(session));
            }
        }
        self.logons.pending.set_password(comp_id.into_bytes(), login.password);
    }
}
