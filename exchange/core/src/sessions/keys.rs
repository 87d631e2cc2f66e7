//! API keys, and the authorisation of *agents*: sessions that send requests on behalf of an API key or
//! another session. See [`exchange_messages::keys`].
//!
//! Keys and trust are replicated state, so a revocation takes effect at one log position, whichever gateway a
//! request comes through.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::SessionOrders;
use crate::sessions::Sessions;
use crate::sessions::rejections::sender_of;
use app::EventSink;
use collections::Registry;
use exchange_messages::command::{CreateKey, RevokeKey, TrustSession};
use exchange_messages::event::{RejectReason, SessionAssigned};
use exchange_messages::keys::{ApiKey, KeyId, LogonToken, Scopes, TokenHash, Trusted};
use exchange_messages::operators::AllKeys;
use exchange_messages::{Command, CommandKind, ExchangeRules, ParticipantId};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use wire::{AttachmentBuffer, Nanos, Rules, SessionId};

/// The maximum number of API keys that a participant can create in 24 hours. Creation is rate-limited because
/// a key's id and memory are never reclaimed.
const MAX_CREATED_A_DAY: u32 = 10_000;

const DAY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

/// A key and its owner.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Key {
    pub(crate) participant: ParticipantId,
    pub(crate) state: ApiKey,
    /// The key with which this one was made. Unknown before rules version 11.
    pub(crate) maker: Option<SessionId>,
}

/// All API keys, plus the hashes of the tokens that sessions present at logon.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// The API keys, indexed by [`place`].
    keys: Registry<Key>,
    count: u32,
    used_tokens: BTreeSet<TokenHash>,
    by_participant: BTreeSet<(ParticipantId, SessionId)>,
    /// For rate limiting: the start of each participant's current window, and the number of keys it has
    /// created since.
    pub(crate) created: BTreeMap<ParticipantId, (Nanos, u32)>,
    /// The sessions that operators trust to send requests on behalf of API keys, each with the hash of the
    /// token that it must present at logon.
    pub(crate) trusted: BTreeMap<SessionId, TokenHash>,
    /// The token that each session presented at its last logon, if any.
    logon_tokens: BTreeMap<SessionId, TokenHash>,
    by_logon_token: BTreeSet<(TokenHash, SessionId)>,
}

/// The index of an API key in the key table. An ordinary session id wraps to an out-of-range index.
#[inline]
pub(crate) fn place(key: SessionId) -> usize {
    key.0.wrapping_sub(SessionId::FIRST_KEY.0) as usize
}

impl Keys {
    #[inline]
    pub(crate) fn get(&self, key: SessionId) -> Option<&Key> {
        self.keys.get(place(key))
    }

    /// Iterates over all API keys in id order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (SessionId, &Key)> + Clone {
        (SessionId::FIRST_KEY.0..).map(SessionId).zip(self.keys.iter())
    }

    pub(crate) fn len(&self) -> u32 {
        self.count
    }

    /// Removes the participant's revoked keys that have no open orders from the per-participant index behind
    /// [`Keys::of`]. This only speeds up later scans; the keys themselves stay stored.
    pub(crate) fn unlist_revoked(
        &mut self,
        participant: ParticipantId,
        has_orders: impl Fn(SessionId) -> bool,
    ) {
        let is_gone = |key: &SessionId| self.keys[place(*key)].state.is_revoked != 0 && !has_orders(*key);
        for key in self.of(participant).filter(is_gone).collect::<Vec<_>>() {
            self.by_participant.remove(&(participant, key));
        }
    }

    /// The participant's API keys. Revoked and expired keys remain listed at least as long as they have open
    /// orders.
    pub(crate) fn of(&self, participant: ParticipantId) -> impl Iterator<Item = SessionId> {
        let all = (participant, SessionId::FIRST_KEY)..=(participant, SessionId::LAST_KEY);
        self.by_participant.range(all).map(|(_, key)| *key)
    }

    /// The id for a new API key with this token. Fails if ids are exhausted or the token was used before.
    fn next_number(&self, token: TokenHash) -> Result<SessionId, RejectReason> {
        match SessionId(SessionId::FIRST_KEY.0 + self.count) {
            number if number > SessionId::LAST_KEY => Err(RejectReason::BookFull),
            _ if self.used_tokens.contains(&token) => Err(RejectReason::AlreadyDefined),
            number => Ok(number),
        }
    }

    pub(crate) fn revoke(&mut self, key: SessionId) -> Result<(), RejectReason> {
        self.keys.get_mut(place(key)).ok_or(RejectReason::OutOfRange)?.state.is_revoked = 1;
        Ok(())
    }

    /// The keys that `key` has made, directly or through others, in id order.
    fn descendants(&self, key: SessionId) -> BTreeSet<SessionId> {
        let mut found = BTreeSet::new();
        // A key is created after the key that made it, so one pass in id order finds every generation.
        for (id, Key { maker, .. }) in self.iter().skip(place(key)) {
            if maker.is_some_and(|maker| maker == key || found.contains(&maker)) {
                found.insert(id);
            }
        }
        found
    }

    /// Restores a key's maker from a snapshot. Returns `None` unless that is an earlier key of the same participant.
    pub(crate) fn restore_maker(&mut self, key: SessionId, maker: SessionId) -> Option<()> {
        let owner = self.get(maker).filter(|_| maker < key)?.participant;
        self.keys.get_mut(place(key)).filter(|key| key.participant == owner)?.maker = Some(maker);
        Some(())
    }

    pub(crate) fn add(&mut self, key: Key, orders: &mut SessionOrders) -> Result<SessionId, RejectReason> {
        let number = self.next_number(key.state.token)?;
        self.used_tokens.insert(key.state.token);
        self.by_participant.insert((key.participant, number));
        self.count += 1;
        self.keys.raise(self.count);
        self.keys[place(number)] = key;
        orders.raise_keys(self.count);
        Ok(number)
    }

    pub(crate) fn logon_tokens(&self) -> impl Iterator<Item = (SessionId, TokenHash)> + Clone {
        self.logon_tokens.iter().map(|(session, token)| (*session, *token))
    }

    /// Records the token from a session's logon. Returns whether it changed.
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

    pub(crate) fn check_new(&self, state: &ApiKey, rules: Rules, now: Nanos) -> Result<(), RejectReason> {
        let ApiKey { token, scopes, .. } = *state;
        let is_valid = token != TokenHash::NONE
            && scopes != Scopes(0)
            && Scopes::ALL.includes(scopes)
            && state.is_valid_at(now);
        if !is_valid || !rules.has_api_keys() {
            return Err(RejectReason::OutOfRange);
        }
        self.next_number(token).map(|_| ())
    }

    /// The scopes that `agent` may exercise for an API key. Empty unless the agent is trusted and the key is
    /// valid at `now`.
    pub(crate) fn scopes(&self, agent: SessionId, key: SessionId, now: Nanos) -> Scopes {
        let valid = self.get(key).filter(|key| key.state.is_valid_at(now) && self.is_trusted(agent));
        valid.map_or(Scopes(0), |key| key.state.scopes)
    }

    /// Adds a key that a participant asks for itself, unless it has `most` keys or has created too many today.
    pub(crate) fn add_own(
        &mut self,
        key: Key,
        most: u32,
        rules: Rules,
        now: Nanos,
        orders: &mut SessionOrders,
    ) -> Result<SessionId, RejectReason> {
        let (participant, counts_valid) = (key.participant, rules.counts_valid_keys());
        let counts =
            |key: &SessionId| !counts_valid || self.get(*key).is_some_and(|key| key.state.is_valid_at(now));
        let recent = self
            .created
            .get(&participant)
            .filter(|(since, _)| (*since..since.saturating_add(DAY)).contains(&now));
        let (since, created) = recent.copied().unwrap_or((now, 0));
        if self.of(participant).filter(counts).count() >= most as usize || created >= MAX_CREATED_A_DAY {
            return Err(RejectReason::OpenOrdersLimit);
        }
        self.check_new(&key.state, rules, now)?;
        let number = self.add(key, orders)?;
        if counts_valid {
            self.created.insert(participant, (since, created + 1));
            self.unlist_revoked(participant, |key| orders.count(key) > 0);
        }
        Ok(number)
    }
}

impl Sessions {
    pub(crate) fn announce_key(&self, key: SessionId, events: &mut EventSink) {
        let found = self.keys.get(key).expect("the caller has found it");
        self.announce_session(key, &AttachmentBuffer::of(&found.state), events);
    }

    fn announce_session(&self, session: SessionId, attached: &AttachmentBuffer, events: &mut EventSink) {
        events.announce(&SessionAssigned { session, participant: self.participant(session) });
        events.attach(attached.get());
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
        let created = self.sessions.keys.check_new(&state, self.rules, context.timestamp).and_then(|()| {
            self.ledger.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant)?;
            self.sessions.keys.add(Key { participant, state, maker: None }, &mut self.session_orders)
        });
        match created {
            Ok(key) => self.sessions.announce_key(key, context.events),
            Err(reason) => reject_command(CommandKind::CreateKey, reason, context),
        }
    }

    /// Revokes a key and those that it has made, since a thief could otherwise keep access with a key of their own.
    pub(crate) fn revoke_key(
        &mut self,
        &RevokeKey { key, .. }: &RevokeKey,
        context: &mut CommandContext<'_>,
    ) {
        let keys = &self.sessions.keys;
        let Some(&Key { participant, .. }) = keys.get(key) else {
            return reject_command(CommandKind::RevokeKey, RejectReason::OutOfRange, context);
        };
        let mut others = match context.attachments.value() {
            Some(AllKeys(_)) if self.rules.revokes_descendant_keys() => keys.of(participant).collect(),
            _ => keys.descendants(key),
        };
        others.retain(|other| *other != key && keys.get(*other).is_some_and(|it| it.state.is_revoked == 0));
        // The audit trail describes a command by its last event, so revoke the key that the operator named last.
        for key in others.into_iter().chain([key]) {
            self.sessions.keys.revoke(key).expect("it was just found");
            self.sessions.announce_key(key, context.events);
        }
    }

    pub(crate) fn trust_session(&mut self, command: &TrustSession, context: &mut CommandContext<'_>) {
        let TrustSession { session, token, .. } = *command;
        if self.sessions.get(session).is_none() || !self.rules.has_api_keys() {
            return reject_command(CommandKind::TrustSession, RejectReason::OutOfRange, context);
        }
        let trusted = &mut self.sessions.keys.trusted;
        match token {
            TokenHash::NONE => trusted.remove(&session),
            token => trusted.insert(session, token),
        };
        self.sessions.announce_session(session, &AttachmentBuffer::of(&Trusted(token)), context.events);
    }

    // -- clients --------------------------------------------------------------------------------------------

    /// Records the token that a logon presents. A logon without one clears the session's previous token.
    pub(crate) fn show_token(&mut self, session: SessionId, context: &mut CommandContext<'_>) {
        let shown: LogonToken = context.attachments.value().unwrap_or_default();
        if self.sessions.keys.set_logon_token(session, shown.0) {
            self.sessions.announce_session(session, &AttachmentBuffer::of(&shown), context.events);
        }
    }

    /// This session, plus the other sessions of its participant that logged on with the same token.
    pub(crate) fn sessions_sharing(&self, session: SessionId) -> SmallVec<SessionId, 4> {
        let keys = &self.sessions.keys;
        let Some(&token) = keys.logon_tokens.get(&session) else { return SmallVec::from([session]) };
        let participant = self.sessions.participant(session);
        let all = keys.by_logon_token.range((token, SessionId(0))..=(token, SessionId(u32::MAX)));
        all.map(|(_, other)| *other)
            .filter(|other| self.sessions.participant(*other) == participant)
            .collect()
    }

    /// Authorises `agent` to act for the command's session until the command ends. On failure, rejects the
    /// command and returns false. The rejection is reported to the agent, so that no session can inject
    /// events into another's history.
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
                self.sessions.keys.scopes(agent, owner, context.timestamp).includes(needed)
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
        self.reject_unread(command, agent, reason, context.attachments, context.events);
        false
    }
}
