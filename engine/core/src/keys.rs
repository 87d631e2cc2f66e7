//! API keys, and which session may act for whom: see [`wire::keys`].

use crate::exchange::{CommandContext, Exchange};
use crate::registry::Registry;
use crate::rejections::sender_of;
use smallvec::{SmallVec, smallvec};
use std::collections::{BTreeMap, BTreeSet};
use wire::event::{AdministrationRefused, RejectReason, SessionAssigned};
use wire::extra::{CreateKey, RevokeKey, TrustSession};
use wire::keys::{ApiKey, LogonToken, Scopes, TokenHash, Trusted};
use wire::{AttachmentBuffer, Command, ExtraCommandKind, Nanos, ParticipantId, SessionId};

/// A key and its owner.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Key {
    pub(crate) participant: ParticipantId,
    pub(crate) state: ApiKey,
}

/// All keys, and the tokens of sessions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// By [`place`].
    keys: Registry<Key>,
    count: u32,
    used_tokens: BTreeSet<TokenHash>,
    /// The token with which each trusted session must log on.
    pub(crate) trusted: BTreeMap<SessionId, TokenHash>,
    /// The token of each session's last logon, if that had one.
    logon_tokens: BTreeMap<SessionId, TokenHash>,
    by_logon_token: BTreeSet<(TokenHash, SessionId)>,
}

/// The place of a key among all keys. That of a session is beyond any.
#[inline]
pub(crate) fn place(key: SessionId) -> usize {
    key.0.wrapping_sub(SessionId::FIRST_KEY.0) as usize
}

impl Keys {
    pub(crate) fn get(&self, key: SessionId) -> Option<&Key> {
        self.keys.get(place(key))
    }

    /// By number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (SessionId, &Key)> + Clone {
        (SessionId::FIRST_KEY.0..).map(SessionId).zip(self.keys.iter())
    }

    fn add(&mut self, key: Key) -> Result<SessionId, RejectReason> {
        let number = SessionId(SessionId::FIRST_KEY.0 + self.count);
        if number > SessionId::LAST_KEY {
            return Err(RejectReason::BookFull);
        }
        if !self.used_tokens.insert(key.state.token) {
            return Err(RejectReason::AlreadyDefined);
        }
        self.count += 1;
        self.keys.raise(self.count);
        self.keys[place(number)] = key;
        Ok(number)
    }

    pub(crate) fn logon_tokens(&self) -> impl Iterator<Item = (SessionId, TokenHash)> + Clone {
        self.logon_tokens.iter().map(|(session, token)| (*session, *token))
    }

    /// Returns whether it is another one than before.
    pub(crate) fn set_logon_token(&mut self, session: SessionId, token: TokenHash) -> bool {
        let before = self.logon_tokens.remove(&session).unwrap_or(TokenHash::NONE);
        self.by_logon_token.remove(&(before, session));
        if token != TokenHash::NONE {
            self.logon_tokens.insert(session, token);
            self.by_logon_token.insert((token, session));
        }
        before != token
    }

    fn is_trusted(&self, session: SessionId) -> bool {
        self.trusted.get(&session).is_some_and(|token| self.logon_tokens.get(&session) == Some(token))
    }
}

/// The scope that a request about orders needs; `None` for other commands.
fn needed_scope(command: &Command<'_>) -> Option<Scopes> {
    match command {
        Command::NewOrder(_)
        | Command::CancelOrder(_)
        | Command::ReplaceOrder(_)
        | Command::MassCancel(_) => Some(Scopes::TRADE),
        Command::StatusRequest(_) | Command::MassStatusRequest(_) => Some(Scopes::READ),
        _ => None,
    }
}

impl Exchange {
    // -- operators ------------------------------------------------------------------------------------------

    pub(crate) fn create_key(&mut self, command: &CreateKey, context: &mut CommandContext<'_>) {
        let CreateKey { participant, scopes, expires, token, .. } = *command;
        let state = ApiKey { token, expires, scopes, is_revoked: 0 };
        let is_valid = token != TokenHash::NONE
            && scopes != Scopes(0)
            && Scopes::ALL.includes(scopes)
            && state.is_valid_at(context.timestamp);
        let created = if !is_valid || !self.rules.has_api_keys() {
            Err(RejectReason::OutOfRange)
        } else if self.accounts.participant(participant).is_none() {
            Err(RejectReason::UnknownParticipant)
        } else {
            self.add_key(Key { participant, state })
        };
        let done = created.map(|key| (key, AttachmentBuffer::of(&state)));
        self.announce_key(ExtraCommandKind::CreateKey, done, context);
    }

    pub(crate) fn add_key(&mut self, key: Key) -> Result<SessionId, RejectReason> {
        let number = self.sessions.keys.add(key)?;
        self.session_orders.raise_keys(self.sessions.keys.count);
        Ok(number)
    }

    pub(crate) fn revoke_key(&mut self, command: &RevokeKey, context: &mut CommandContext<'_>) {
        let found = self.sessions.keys.keys.get_mut(place(command.key)).ok_or(RejectReason::OutOfRange);
        let done = found.map(|key| {
            key.state.is_revoked = 1;
            (command.key, AttachmentBuffer::of(&key.state))
        });
        self.announce_key(ExtraCommandKind::RevokeKey, done, context);
    }

    pub(crate) fn trust_session(&mut self, command: &TrustSession, context: &mut CommandContext<'_>) {
        let TrustSession { session, token, .. } = *command;
        let done = if self.sessions.get(session).is_some() && self.rules.has_api_keys() {
            let trusted = &mut self.sessions.keys.trusted;
            match token {
                TokenHash::NONE => trusted.remove(&session),
                token => trusted.insert(session, token),
            };
            Ok((session, AttachmentBuffer::of(&Trusted(token))))
        } else {
            Err(RejectReason::OutOfRange)
        };
        self.announce_key(ExtraCommandKind::TrustSession, done, context);
    }

    fn announce_key(
        &self,
        kind: ExtraCommandKind,
        done: Result<(SessionId, AttachmentBuffer), RejectReason>,
        context: &mut CommandContext<'_>,
    ) {
        match done {
            Ok((session, attached)) => self.announce_session(session, &attached, context),
            Err(reason) => {
                context.events.announce(&AdministrationRefused {
                    kind: kind as u8,
                    reason,
                    reserved: [0; 6],
                });
            }
        }
    }

    fn announce_session(
        &self,
        session: SessionId,
        attached: &AttachmentBuffer,
        context: &mut CommandContext<'_>,
    ) {
        context
            .events
            .announce(&SessionAssigned { session, participant: self.sessions.participant(session) });
        context.events.attach(attached.get());
    }

    // -- clients --------------------------------------------------------------------------------------------

    /// Takes the token of a logon. Without one, the session no longer has that of an earlier logon.
    pub(crate) fn show_token(&mut self, session: SessionId, context: &mut CommandContext<'_>) {
        let shown: LogonToken = context.attachments.value().unwrap_or_default();
        if self.sessions.keys.set_logon_token(session, shown.0) {
            self.announce_session(session, &AttachmentBuffer::of(&shown), context);
        }
    }

    /// The session, and those of its participant that have logged on with the same token.
    pub(crate) fn sessions_sharing(&self, session: SessionId) -> SmallVec<[SessionId; 4]> {
        let keys = &self.sessions.keys;
        let Some(&token) = keys.logon_tokens.get(&session) else { return smallvec![session] };
        let participant = self.sessions.participant(session);
        let all = keys.by_logon_token.range((token, SessionId(0))..=(token, SessionId(u32::MAX)));
        all.map(|(_, other)| *other)
            .filter(|other| self.sessions.participant(*other) == participant)
            .collect()
    }

    /// What an agent may do for an API key at this time.
    pub(crate) fn key_scopes(&self, agent: SessionId, key: SessionId, now: Nanos) -> Scopes {
        let keys = &self.sessions.keys;
        let valid = keys.get(key).filter(|key| key.state.is_valid_at(now) && keys.is_trusted(agent));
        valid.map_or(Scopes(0), |key| key.state.scopes)
    }

    /// Lets an agent act for the command's session until the end of the command. Otherwise it rejects the command and returns false.
    /// The rejection is the agent's own event, so that no session can put events into the history of another one.
    #[inline(never)]
    pub(crate) fn begin_acting(
        &mut self,
        agent: SessionId,
        command: &Command<'_>,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let Some((owner, client_seq)) = sender_of(command) else { return true };
        let is_permitted = needed_scope(command).is_some_and(|needed| {
            if owner.is_key() {
                self.key_scopes(agent, owner, context.timestamp).includes(needed)
            } else {
                self.sessions_sharing(agent).contains(&owner)
            }
        });
        let reason = if !self.sessions.accept_message(agent, context.sender, client_seq) {
            RejectReason::NotLoggedOn
        } else if self.sessions.copies.has_any(agent) {
            RejectReason::DropCopyOnly
        } else if !is_permitted {
            RejectReason::NotPermitted
        } else {
            self.sessions.act_for(Some((owner, agent)));
            return true;
        };
        self.reject_unread(command, (agent, reason), context.attachments, context.events);
        false
    }
}
