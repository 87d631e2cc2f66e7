//! API key state derived from the log: the keys that operators have created, and which web node sessions
//! share a token.

use exchange_messages::EventData;
use exchange_messages::ExchangeEvent;
use exchange_messages::keys::{ApiKey, Scopes, TokenHash};
use persist::{Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Event, Nanos, Outbound, SessionId};

/// The API keys and the sessions' logon tokens, as of the last applied event.
#[derive(Clone, Debug, Default)]
pub struct Keyring {
    keys: BTreeMap<SessionId, ApiKey>,
    by_token: BTreeMap<TokenHash, SessionId>,
    /// Each session's logon token, and the number of the event that set it.
    logons: BTreeMap<SessionId, (TokenHash, Outbound)>,
    by_logon: BTreeSet<(TokenHash, Outbound, SessionId)>,
}

impl Keyring {
    pub(crate) fn apply(&mut self, event: &Event<'_>) {
        match event.data() {
            Ok(EventData::KeyChanged(body, &key)) => self.set_key(body.session, key),
            Ok(EventData::LogonTokenChanged(body, &token)) => {
                self.set_logon(body.session, token, event.header().outbound);
            }
            _ => {}
        }
    }

    fn set_key(&mut self, number: SessionId, key: ApiKey) {
        self.keys.insert(number, key);
        self.by_token.insert(key.token, number);
    }

    fn set_logon(&mut self, session: SessionId, token: TokenHash, since: Outbound) {
        if let Some((token, since)) = self.logons.remove(&session) {
            self.by_logon.remove(&(token, since, session));
        }
        if token != TokenHash::NONE {
            self.logons.insert(session, (token, since));
            self.by_logon.insert((token, since, session));
        }
    }

    /// The id of the key with this token, even if the key is expired or revoked.
    pub fn find(&self, token: TokenHash) -> Option<SessionId> {
        self.by_token.get(&token).copied()
    }

    /// The API key with this id, if it is stored in the log.
    pub fn key(&self, number: SessionId) -> Option<ApiKey> {
        self.keys.get(&number).copied()
    }

    /// The token of a session's last logon.
    pub fn logon_token(&self, session: SessionId) -> Option<TokenHash> {
        self.logons.get(&session).map(|(token, _)| *token)
    }

    /// All sessions that share this session's token, ordered by when they first presented it. A session
    /// without a token yields only itself.
    pub(crate) fn sharing(&self, session: SessionId) -> impl Iterator<Item = SessionId> + Clone {
        let token = self.logon_token(session);
        let all = token.into_iter().flat_map(move |token| self.logons_with(token));
        all.chain(token.is_none().then_some(session))
    }

    /// The sessions that log on with this token, ordered by when they first presented it.
    pub(crate) fn logons_with(&self, token: TokenHash) -> impl Iterator<Item = SessionId> + Clone {
        let range = (token, Outbound(0), SessionId(0))..=(token, Outbound(u64::MAX), SessionId(u32::MAX));
        self.by_logon.range(range).map(|(.., session)| *session)
    }
}

type SavedKey = (SessionId, [u8; 32], (Nanos, u8, u8));
type SavedLogon = (SessionId, [u8; 32], Outbound);

impl Persist for Keyring {
    fn save(&self, to: &mut Vec<u8>) {
        let key =
            |(&number, key): (_, &ApiKey)| (number, key.token.0, (key.expires, key.scopes.0, key.is_revoked));
        self.keys.iter().map(key).collect::<Vec<SavedKey>>().save(to);
        let logons = self.by_logon.iter().map(|&(token, since, session)| (session, token.0, since));
        logons.collect::<Vec<SavedLogon>>().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut keyring = Self::default();
        for (number, token, (expires, scopes, is_revoked)) in from.read::<Vec<SavedKey>>()? {
            keyring.set_key(
                number,
                ApiKey { token: TokenHash(token), expires, scopes: Scopes(scopes), is_revoked },
            );
        }
        for (session, token, since) in from.read::<Vec<SavedLogon>>()? {
            keyring.set_logon(session, TokenHash(token), since);
        }
        Ok(keyring)
    }
}
