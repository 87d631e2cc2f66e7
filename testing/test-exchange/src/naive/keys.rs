//! API keys, and sessions that act for others (`docs/internals/sessions.md`).

use super::{Fault, Model};
use exchange_messages::command::{
    CancelOrder, CreateKey, MassCancel, MassStatusRequest, ReplaceOrder, StatusRequest, TrustSession,
};
use exchange_messages::event::{
    CancelRejected, MassCancelRejected, MassStatusRejected, OrderStatus, RejectReason, Rejected, ResponseTo,
    SessionAssigned, StatusRejected, TransferRejected,
};
use exchange_messages::keys::{KeyId, LogonToken, Scopes, TokenHash};
use exchange_messages::{Command, OrderId, ParticipantId};
use wire::{Seq, SessionId};

#[derive(Clone, Copy, Debug)]
pub(super) struct Key {
    pub(super) participant: u32,
    pub(super) scopes: Scopes,
    /// 0 for never.
    pub(super) expires: u64,
    pub(super) token: TokenHash,
    pub(super) is_revoked: bool,
    pub(super) maker: Option<SessionId>,
}

impl Key {
    pub(super) fn new(participant: u32, scopes: Scopes, expires: wire::Nanos, token: TokenHash) -> Self {
        Self { participant, scopes, expires: expires.0, token, is_revoked: false, maker: None }
    }

    fn has_expired(&self, now: u64) -> bool {
        self.expires != 0 && self.expires <= now
    }
}

impl Model {
    pub(super) fn key(&self, key: SessionId) -> Option<&Key> {
        self.keys.get(key.0.checked_sub(SessionId::FIRST_KEY.0)? as usize)
    }

    pub(super) fn check_key(&self, key: &Key) -> Result<(), RejectReason> {
        if key.token == TokenHash::NONE || !(1..=63).contains(&key.scopes.0) || key.has_expired(self.now) {
            return Err(RejectReason::OutOfRange);
        }
        if self.keys.iter().any(|other| other.token == key.token) {
            return Err(RejectReason::AlreadyDefined);
        }
        Ok(())
    }

    pub(super) fn add_key(&mut self, key: Key) {
        self.keys.push(key);
        self.announce_session(SessionId(SessionId::FIRST_KEY.0 + self.keys.len() as u32 - 1));
    }

    pub(super) fn announce_session(&mut self, session: SessionId) {
        self.announce(SessionAssigned { session, participant: ParticipantId(self.participant_of(session)) });
    }

    pub(super) fn create_key(&mut self, c: &CreateKey) -> Result<(), RejectReason> {
        let key = Key::new({ c.participant }.0, c.scopes, c.expires, c.token);
        self.check_key(&key)?;
        if !self.participants.contains_key(&key.participant) {
            return Err(RejectReason::UnknownParticipant);
        }
        self.add_key(key);
        Ok(())
    }

    fn descends_from(&self, key: SessionId, ancestor: SessionId) -> bool {
        let maker = self.key(key).and_then(|key| key.maker);
        maker.is_some_and(|maker| maker == ancestor || self.descends_from(maker, ancestor))
    }

    /// An operator's revocation.
    pub(super) fn revoke_with_descendants(&mut self, key: SessionId) -> Result<(), RejectReason> {
        let owner = self.key(key).ok_or(RejectReason::OutOfRange)?.participant;
        let is_all = self.rules >= 11
            && self.attached.get().value::<exchange_messages::operators::AllKeys>().is_some();
        for (other, _) in self.keys().filter(|(other, _)| *other != key).collect::<Vec<_>>() {
            let Key { participant, is_revoked, .. } = *self.key(other).expect("it is listed");
            if !is_revoked && (is_all && participant == owner || self.descends_from(other, key)) {
                self.revoke_key(other)?;
            }
        }
        self.revoke_key(key)
    }

    pub(super) fn revoke_key(&mut self, key: SessionId) -> Result<(), RejectReason> {
        self.key(key).ok_or(RejectReason::OutOfRange)?;
        self.keys[(key.0 - SessionId::FIRST_KEY.0) as usize].is_revoked = true;
        self.announce_session(key);
        Ok(())
    }

    pub(super) fn trust_session(&mut self, c: &TrustSession) -> Result<(), RejectReason> {
        if !self.is_valid_session(c.session) {
            return Err(RejectReason::OutOfRange);
        }
        self.trusted.insert({ c.session }.0, c.token);
        self.announce_session(c.session);
        Ok(())
    }

    fn token_of(&self, session: SessionId) -> TokenHash {
        self.logon_tokens.get(&session.0).copied().unwrap_or(TokenHash::NONE)
    }

    /// A logon has shown a token, or none.
    pub(super) fn show_token(&mut self, session: SessionId) {
        let LogonToken(token) = self.attached.get().value().unwrap_or_default();
        if token != self.token_of(session) {
            self.logon_tokens.insert(session.0, token);
            self.announce_session(session);
        }
    }

    /// Whether both are one session, or have one participant and one token.
    pub(super) fn shares_with(&self, one: SessionId, other: SessionId) -> bool {
        one == other
            || self.token_of(one) != TokenHash::NONE
                && self.token_of(one) == self.token_of(other)
                && self.participant_of(one) == self.participant_of(other)
    }

    /// Whether the session may act for API keys.
    pub fn is_trusted(&self, session: SessionId) -> bool {
        let token = self.token_of(session);
        token != TokenHash::NONE && self.trusted.get(&session.0) == Some(&token)
    }

    /// What an agent may do for a key now.
    pub(super) fn scopes_for(&self, agent: SessionId, key: SessionId) -> Scopes {
        let is_valid = |key: &&Key| {
            (!key.is_revoked || self.fault == Some(Fault::RevokedKeyActs)) && !key.has_expired(self.now)
        };
        self.key(key).filter(is_valid).filter(|_| self.is_trusted(agent)).map_or(Scopes(0), |key| key.scopes)
    }

    /// Lets the agent act for the session of the request, or rejects that as the agent's own and returns false.
    pub(super) fn begin_acting(&mut self, agent: SessionId, command: &Command<'_>) -> bool {
        let (owner, seq, needed) = match command {
            Command::NewOrder(c) => (c.session, c.client_seq, Some(Scopes::TRADE)),
            Command::CancelOrder(c) => (c.session, c.client_seq, Some(Scopes::TRADE)),
            Command::ReplaceOrder(c) => (c.session, c.client_seq, Some(Scopes::TRADE)),
            Command::MassCancel(c) => (c.session, c.client_seq, Some(Scopes::TRADE)),
            Command::StatusRequest(c) => (c.session, c.client_seq, Some(Scopes::READ)),
            Command::MassStatusRequest(c) => (c.session, c.client_seq, Some(Scopes::READ)),
            // In the ledger an agent acts through batches only.
            Command::OpenAccount(c) => (c.session, c.client_seq, None),
            Command::TransferMoney(c) => (c.session, c.client_seq, None),
            Command::ResolveHold(c) => (c.session, c.client_seq, None),
            Command::TransferLegs(c) => (c.session, c.client_seq, None),
            Command::SendMoney(c) => (c.session, c.client_seq, None),
            Command::ResolveSent(c) => (c.session, c.client_seq, None),
            _ => return true,
        };
        self.note(agent, seq);
        let is_permitted = needed.is_some_and(|needed| {
            self.scopes_for(agent, owner).includes(needed) || self.shares_with(agent, owner)
        });
        let reason = if !self.is_logged_on(agent) {
            RejectReason::NotLoggedOn
        } else if self.receives_copies(agent) {
            RejectReason::DropCopyOnly
        } else if !is_permitted {
            RejectReason::NotPermitted
        } else {
            self.acting = Some((owner, agent));
            return true;
        };
        self.reject_for(agent, command, reason);
        false
    }

    /// Rejects a request about orders that was first attempted before this trading day began.
    pub(super) fn reject_if_late(&mut self, command: &Command<'_>) -> bool {
        let first = self.attached.get().value::<exchange_messages::attachment::FirstAttempt>();
        let (session, seq) = match command {
            _ if self.rules < 8 || first.is_none_or(|first| { first.0 }.0 >= self.day_began) => return false,
            Command::NewOrder(c) => (c.session, c.client_seq),
            Command::CancelOrder(c) => (c.session, c.client_seq),
            Command::ReplaceOrder(c) => (c.session, c.client_seq),
            Command::MassCancel(c) => (c.session, c.client_seq),
            _ => return false,
        };
        self.note(session, seq);
        let reason =
            if self.is_logged_on(session) { RejectReason::IdUnchecked } else { RejectReason::NotLoggedOn };
        self.reject_for(session, command, reason);
        true
    }

    /// When the trading day began.
    pub fn day_began(&self) -> u64 {
        self.day_began
    }

    /// A rejection that shows nothing of the owner's orders.
    fn reject_for(&mut self, agent: SessionId, command: &Command<'_>, reason: RejectReason) {
        let change = |instrument, response_to, request, orig_cl_ord_id| CancelRejected {
            order: OrderId(0),
            instrument,
            status: OrderStatus::Rejected,
            response_to,
            reason,
            reserved: 0,
            request,
            orig_cl_ord_id,
        };
        let kind = command.kind() as u8;
        let transfer = |id| TransferRejected { id, kind, reason, leg: 0, reserved: 0, first: Seq(0) };
        match *command {
            Command::NewOrder(c) => {
                let order = Self::rejected_view(c);
                self.report(agent, Rejected { order, original: OrderId(0), reason, reserved: [0; 7] });
            }
            Command::CancelOrder(&CancelOrder { instrument, cl_ord_id, orig_cl_ord_id, .. }) => {
                self.report(agent, change(instrument, ResponseTo::Cancel, cl_ord_id, orig_cl_ord_id));
            }
            Command::ReplaceOrder(&ReplaceOrder { terms, cl_ord_id, orig_cl_ord_id, .. }) => {
                self.report(agent, change(terms.instrument, ResponseTo::Replace, cl_ord_id, orig_cl_ord_id));
            }
            Command::MassCancel(&MassCancel { scope, cl_ord_id: request, .. }) => {
                self.report(agent, MassCancelRejected { request, scope, reason, reserved: [0; 2] });
            }
            Command::StatusRequest(&StatusRequest { instrument, side, cl_ord_id, request, .. }) => {
                let (asked, reserved) = (cl_ord_id, [0; 2]);
                self.report(agent, StatusRejected { instrument, side, reason, reserved, asked, request });
            }
            Command::MassStatusRequest(&MassStatusRequest { scope, instrument, request, .. }) => {
                let reserved = [0; 2];
                self.report(agent, MassStatusRejected { request, instrument, scope, reason, reserved });
            }
            Command::OpenAccount(c) => self.report(agent, transfer(c.request)),
            Command::TransferMoney(c) => self.report(agent, transfer(c.id)),
            Command::ResolveHold(c) => self.report(agent, transfer(c.id)),
            Command::TransferLegs(c) => self.report(agent, transfer(c.id)),
            Command::SendMoney(c) => self.report(agent, transfer(c.id)),
            Command::ResolveSent(c) => self.report(agent, transfer(c.id)),
            other => panic!("no request: {other:?}"),
        }
    }

    /// The session that sends the present request for this one.
    pub(super) fn agent_of(&self, session: SessionId) -> Option<SessionId> {
        self.acting.filter(|(owner, _)| *owner == session).map(|(_, agent)| agent)
    }

    /// All keys, and whether each is valid now.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = (SessionId, bool)> {
        let number = |at: usize| SessionId(SessionId::FIRST_KEY.0 + at as u32);
        let keys = self.keys.iter().enumerate();
        keys.map(move |(at, key)| (number(at), !key.is_revoked && !key.has_expired(self.now)))
    }
}
