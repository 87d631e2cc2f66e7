//! Self-service API keys: a customer creates and revokes keys using a key that has the `KEYS` scope. These
//! requests are ledger operations, which makes them idempotent.

use super::responses::{Rejection, Request};
use crate::{Context, Ledger, Parties};
use exchange_messages::AccountId;
use exchange_messages::batch::{AddKey, RefusalDetail, RemoveKey};
use exchange_messages::keys::ApiKey;
use wire::Nanos;

/// The maximum number of valid API keys for a participant that is not a customer. Before rules version 7, it
/// applies to all participants and counts every key they ever had.
const MAX_OWN_KEYS: u32 = 1_000;

impl Ledger {
    /// Creates an API key. It cannot have more scopes or a later expiry than the key that creates it.
    pub(super) fn add_own_key(
        &mut self,
        &AddKey { scopes, expires, token, .. }: &AddKey,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let own = sending_key(request, &context.parties)?;
        let lasts_longer = { own.expires } != Nanos(0) && (expires == Nanos(0) || expires > { own.expires });
        if lasts_longer || !own.scopes.includes(scopes) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        let (participant, state) = (request.participant, ApiKey { token, expires, scopes, is_revoked: 0 });
        let most = self.customer_terms(participant).map_or(MAX_OWN_KEYS, |terms| terms.keys);
        let key = context.parties.add_key(request.sender.session, state, most, context.timestamp)?;
        self.respond_to_change(AccountId(0), request, context);
        context.parties.announce_key(context.events, key);
        Ok(())
    }

    pub(super) fn remove_own_key(
        &mut self,
        &RemoveKey { key, .. }: &RemoveKey,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        sending_key(request, &context.parties)?;
        context.parties.revoke_key(request.participant, key)?;
        self.respond_to_change(AccountId(0), request, context);
        context.parties.announce_key(context.events, key);
        Ok(())
    }
}

/// The API key that sent the request. Ordinary sessions are rejected: no scopes restrict them, so they could
/// grant a key any scope.
fn sending_key(request: &Request<'_>, parties: &impl Parties) -> Result<ApiKey, RefusalDetail> {
    parties.key(request.sender.session).ok_or(RefusalDetail::KeyNotPermitted)
}
