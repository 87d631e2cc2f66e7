//! Self-service API keys: a customer creates and revokes keys using a key that has the `KEYS` scope. These
//! requests are ledger operations, which makes them idempotent.

use super::responses::{Rejection, Request};
use crate::exchange::{CommandContext, Exchange};
use crate::sessions::keys::Key;
use wire::batch::{AddKey, RefusalDetail, RemoveKey};
use wire::event::RejectReason;
use wire::keys::ApiKey;
use wire::{AccountId, Nanos, SessionId};

/// The maximum number of valid API keys for a participant that is not a customer. Before rules version 7, it
/// applies to all participants and counts every key they ever had.
const MAX_OWN_KEYS: u32 = 1_000;
/// The maximum number of API keys that a participant can create in 24 hours. Creation is rate-limited because
/// a key's id and memory are never reclaimed.
const MAX_CREATED_A_DAY: u32 = 10_000;
const DAY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

impl Exchange {
    /// Creates an API key. It cannot have more scopes or a later expiry than the key that creates it.
    pub(super) fn add_own_key(
        &mut self,
        &AddKey { scopes, expires, token, .. }: &AddKey,
        request: &Request<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), Rejection> {
        let own = self.sending_key(request)?.state;
        let lasts_longer = { own.expires } != Nanos(0) && (expires == Nanos(0) || expires > { own.expires });
        if lasts_longer || !own.scopes.includes(scopes) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        let (participant, state) = (request.participant, ApiKey { token, expires, scopes, is_revoked: 0 });
        let (now, keys, counts_valid) =
            (context.timestamp, &self.sessions.keys, self.rules.counts_valid_keys());
        let counts =
            |key: &SessionId| !counts_valid || keys.get(*key).is_some_and(|key| key.state.is_valid_at(now));
        let most = self.customer_terms(participant).map_or(MAX_OWN_KEYS, |terms| terms.keys);
        let recent = keys
            .created
            .get(&participant)
            .filter(|(since, _)| (*since..since.saturating_add(DAY)).contains(&now));
        let (since, created) = recent.copied().unwrap_or((now, 0));
        if keys.of(participant).filter(counts).count() >= most as usize || created >= MAX_CREATED_A_DAY {
            return Err(RejectReason::OpenOrdersLimit.into());
        }
        self.check_new_key(&state, now)?;
        let key = self.add_key(Key { participant, state })?;
        if counts_valid {
            self.sessions.keys.created.insert(participant, (since, created + 1));
            self.sessions.keys.unlist_revoked(participant, |key| self.session_orders.count(key) > 0);
        }
        self.respond_to_change(AccountId(0), request, context);
        self.announce_key_state(key, context);
        Ok(())
    }

    pub(super) fn remove_own_key(
        &mut self,
        &RemoveKey { key, .. }: &RemoveKey,
        request: &Request<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), Rejection> {
        self.sending_key(request)?;
        let found = self.sessions.keys.get(key).filter(|found| found.participant == request.participant);
        found.ok_or(RejectReason::OutOfRange)?;
        self.sessions.keys.revoke(key)?;
        self.respond_to_change(AccountId(0), request, context);
        self.announce_key_state(key, context);
        Ok(())
    }

    /// The API key that sent the request. Ordinary sessions are rejected: no scopes restrict them, so they
    /// could grant a key any scope.
    fn sending_key(&self, request: &Request<'_>) -> Result<Key, RefusalDetail> {
        self.sessions.keys.get(request.sender.session).copied().ok_or(RefusalDetail::KeyNotPermitted)
    }
}
