//! Commands of rules 6 about customers, API keys and tokens, and agents that send requests for others.

use super::generator::{act, logon};
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use exchange_messages::command::{
    CreateCustomer, CreateKey, OpenAccountFor, RevokeKey, SetSession, TrustSession,
};
use exchange_messages::customers::{FIRST_CREATED, FixVersion, SessionLogin};
use exchange_messages::keys::{Agent, KeyId, LogonToken, Scopes, TokenHash};
use exchange_messages::operators::{AllKeys, SCOPED_SINCE};
use exchange_messages::terms::Verification;
use exchange_messages::{AccountId, CompId, ParticipantName};
use wire::{Nanos, SessionId};

/// The token that most logons show, so sessions that an operator moves to one participant share it.
const USUAL_TOKEN: TokenHash = TokenHash([1; 32]);
const OTHER_TOKEN: TokenHash = TokenHash([2; 32]);

/// The session that acts for keys most of the time.
const USUAL_AGENT: SessionId = SessionId(1);

/// How many of the newest keys are used.
const RECENT_KEYS: usize = 4;

fn any_token(d: &mut Draw) -> TokenHash {
    d.weighed(&[(10, USUAL_TOKEN), (1, OTHER_TOKEN), (1, TokenHash::NONE)])
}

fn trust(session: SessionId, token: TokenHash) -> OwnedCommand {
    OwnedCommand::extra(&TrustSession { session, reserved: [0; 4], token, act: act() })
}

/// Mostly all, else any combination, rarely an invalid one.
pub(super) fn any_scopes(d: &mut Draw) -> Scopes {
    let some = Scopes(d.below(65) as u8);
    d.weighed(&[(8, Scopes::ALL), (1, Scopes(Scopes::ALL.0 - Scopes::WITHDRAW.0)), (2, some)])
}

/// One of the newest keys, rarely one that does not exist.
pub(super) fn any_key(model: &Model, d: &mut Draw) -> SessionId {
    let keys: Vec<_> = model.keys().rev().take(RECENT_KEYS).map(|(key, _)| key).collect();
    if keys.is_empty() || d.one_in(40) { SessionId::LAST_KEY } else { d.of(&keys) }
}

/// Mostly a trusted session.
pub(super) fn any_agent(d: &mut Draw) -> SessionId {
    d.weighed(&[(20, USUAL_AGENT), (1, SessionId(2)), (2, SessionId(4))])
}

/// Logons show a token. Requests of keys come from an agent, and a few of sessions do.
pub(super) fn with_sender(command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
    match command.owner() {
        _ if matches!(command, OwnedCommand::SessionLogon(_)) => command.with(&LogonToken(any_token(d))),
        Some(owner) if owner.is_key() && !d.one_in(40) => command.with(&Agent(any_agent(d))),
        Some(_) if d.one_in(60) => command.with(&Agent(SessionId(1 + d.below(4) as u32))),
        _ => command,
    }
}

impl Generator {
    /// Restores the trust in an agent, and replaces keys that are revoked or have expired.
    pub(super) fn keep_keys_usable(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        if !model.is_trusted(USUAL_AGENT) && d.one_in(40) {
            return Some(if d.one_in(2) { logon(USUAL_AGENT) } else { trust(USUAL_AGENT, USUAL_TOKEN) });
        }
        let valid = model.keys().rev().take(RECENT_KEYS).filter(|(_, is_valid)| *is_valid).count();
        (valid < 2 && d.one_in(40)).then(|| self.create_key(d))
    }

    /// A token that no key has, rarely a used one or none.
    pub(super) fn new_token(&mut self, d: &mut Draw) -> TokenHash {
        self.tokens += u64::from(!d.one_in(12));
        let mut token = [0xAA; 32];
        token[..8].copy_from_slice(&self.tokens.to_le_bytes());
        if d.one_in(12) { TokenHash::NONE } else { TokenHash(token) }
    }

    pub(super) fn any_expiry(&self, d: &mut Draw) -> Nanos {
        Nanos(d.weighed(&[(8, 0), (3, self.now + 300), (2, self.now + 5_000_000), (1, self.now)]))
    }

    fn create_key(&mut self, d: &mut Draw) -> OwnedCommand {
        let (participant, scopes, expires) = (self.any_participant(d), any_scopes(d), self.any_expiry(d));
        let token = self.new_token(d);
        OwnedCommand::extra(&CreateKey { participant, scopes, reserved: [0; 3], expires, token, act: act() })
    }

    pub(super) fn customers_and_keys(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let act = act();
        let creating = if self.creates_customers { 4 } else { 0 };
        match d.weighed(&[(6, 0), (4, 1), (3, 2), (creating, 3), (2, 4), (creating, 5)]) {
            0 => self.create_key(d),
            1 => {
                let command =
                    OwnedCommand::extra(&RevokeKey { key: any_key(model, d), reserved: [0; 4], act });
                if self.latest >= SCOPED_SINCE && d.one_in(4) { command.with(&AllKeys(1)) } else { command }
            }
            2 => trust(if d.one_in(2) { any_agent(d) } else { self.any_session(d) }, any_token(d)),
            3 => OwnedCommand::extra(&CreateCustomer {
                name: ParticipantName::new(d.of(&[&b"Carla"[..], b""])).unwrap_or_default(),
                account: self.new_account_name(d),
                verification: d.weighed(&[(4, Verification::Verified), (1, Verification::Pending)]),
                scopes: any_scopes(d),
                expires: self.any_expiry(d),
                token: self.new_token(d),
                act,
            }),
            4 => {
                let (participant, account) = (self.any_participant(d), self.new_account_name(d));
                OwnedCommand::extra(&OpenAccountFor { participant, account, act })
            }
            _ => {
                let comp_id =
                    CompId::new(d.of(&[&b"CHARLIE"[..], b"DELTA", b"ALFA", b""])).unwrap_or_default();
                let version = d.weighed(&[(4, FixVersion::Fix44), (1, FixVersion::Fix42)]);
                let login = SessionLogin { version, password: any_token(d), account: AccountId(0) };
                OwnedCommand::extra(&SetSession { participant: self.any_participant(d), comp_id, login, act })
            }
        }
    }

    /// The sessions beyond those of the prologue: keys, mostly valid ones, and the first session that an operator creates.
    pub(super) fn further_sessions(&self, model: &Model, d: &mut Draw) -> Vec<SessionId> {
        let takes_any = d.one_in(8);
        let keys = model.keys().rev().take(RECENT_KEYS).filter(|(_, is_valid)| *is_valid || takes_any);
        keys.map(|(key, _)| key)
            .chain((self.creates_customers || takes_any).then_some(SessionId(FIRST_CREATED)))
            .collect()
    }
}
