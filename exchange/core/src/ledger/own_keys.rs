//! API keys that a customer creates and revokes with a key that has the scope for it. They are operations of the ledger, so each is
//! executed once for its id.

use super::answers::{Refusal, Request};
use crate::exchange::{CommandContext, Exchange};
use crate::keys::Key;
use wire::batch::{AddKey, RefusalDetail, RemoveKey};
use wire::event::RejectReason;
use wire::keys::ApiKey;
use wire::{AccountId, Nanos, SessionId};

/// The valid keys of a participant that is no customer; before rules 7, all keys that any participant has had.
const MAX_OWN_KEYS: u32 = 1_000;
/// A key keeps its number and its memory for good, so a participant creates no more in 24 hours.
const MAX_CREATED_A_DAY: u32 = 10_000;
const DAY: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

impl Exchange {
    /// The new key can do no more than the one that creates it, and expires no later.
    pub(super) fn add_own_key(
        &mut self,
        &AddKey { scopes, expires, token, .. }: &AddKey,
        request: &Request<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), Refusal> {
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
        self.answer_change(AccountId(0), request, context);
        self.announce_key_state(key, context);
        Ok(())
    }

    pub(super) fn remove_own_key(
        &mut self,
        &RemoveKey { key, .. }: &RemoveKey,
        request: &Request<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), Refusal> {
        self.sending_key(request)?;
        let found = self.sessions.keys.get(key).filter(|found| found.participant == request.participant);
        found.ok_or(RejectReason::OutOfRange)?;
        self.sessions.keys.revoke(key)?;
        self.answer_change(AccountId(0), request, context);
        self.announce_key_state(key, context);
        Ok(())
    }

    /// A session has no scopes, so it could give a key any.
    fn sending_key(&self, request: &Request<'_>) -> Result<Key, RefusalDetail> {
        self.sessions.keys.get(request.sender.session).copied().ok_or(RefusalDetail::KeyNotPermitted)
    }
}
