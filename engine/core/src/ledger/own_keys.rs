//! API keys that a customer creates and revokes with a key that has the scope for it. They are operations of the ledger, so each is
//! executed once for its id.

use super::answers::{Refusal, Request};
use crate::exchange::{CommandContext, Exchange};
use crate::keys::Key;
use wire::batch::{AddKey, RefusalDetail, RemoveKey};
use wire::event::RejectReason;
use wire::keys::ApiKey;
use wire::{AccountId, Nanos};

/// The keys that a participant can have had. A key keeps its memory for good.
const MAX_OWN_KEYS: usize = 1_000;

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
        if self.sessions.keys.of(participant).count() >= MAX_OWN_KEYS {
            return Err(RejectReason::OpenOrdersLimit.into());
        }
        self.check_new_key(&state, context.timestamp)?;
        let key = self.add_key(Key { participant, state })?;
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
