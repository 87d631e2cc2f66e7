//! Which names of accounts a customer may open. Rules 7.
//!
//! Deposits are sent to names, so a customer must not take one that an operator will give to someone else. Colons divide a name into
//! parts, and its *prefix* is the first one.

use crate::exchange::Exchange;
use std::collections::BTreeMap;
use wire::customers::owner_in_name;
use wire::{AccountId, AccountName, ParticipantId};

/// The prefixes of the accounts that operators have opened, each with its only owner or [`SHARED`].
pub(crate) type NamePrefixes = BTreeMap<AccountName, ParticipantId>;

const SHARED: ParticipantId = ParticipantId(0);

/// With its colon, so that an empty one has a key too.
fn prefix_of(name: &str) -> Option<AccountName> {
    AccountName::key_of(&name.as_bytes()[..=name.find(':')?]).ok()
}

impl Exchange {
    /// Marks the account with which a customer is created. Later customers will have its prefix too.
    pub(crate) fn make_customer(&mut self, participant: ParticipantId, first: AccountId, name: AccountName) {
        self.accounts.participant_mut(participant).expect("it owns an account").first_account = first;
        self.reserve_prefix(name, SHARED);
    }

    /// An operator has opened this account for this owner.
    pub(crate) fn reserve_prefix(&mut self, name: AccountName, owner: ParticipantId) {
        let (kept, own) =
            (self.ledger.strings.kept.get(&crate::ledger::strings::of_account(name)), name.to_id().text());
        if let Some(prefix) = prefix_of(kept.map_or(own.as_str(), |kept| kept)) {
            let known = self.name_prefixes.entry(prefix).or_insert(owner);
            *known = if *known == owner { owner } else { SHARED };
        }
    }

    /// Whether a name is closed to this participant. The nearest account above it decides, unless operators use its prefix for others.
    pub(crate) fn is_closed_name(&self, name: &str, participant: ParticipantId) -> bool {
        let Some(prefix) = prefix_of(name).filter(|_| self.first_account(participant).is_some()) else {
            return false;
        };
        if let Some(owner) = owner_in_name(name) {
            return owner != participant.to_string();
        }
        let is_reserved = self.name_prefixes.get(&prefix).is_some_and(|owner| *owner != participant);
        for (end, _) in name.rmatch_indices(':') {
            let above =
                AccountName::key_of(&name.as_bytes()[..end]).ok().and_then(|above| self.find_account(&above));
            if let Some(terms) = above.and_then(|account| self.accounts.terms(account)) {
                // Anyone can open the account `users`, which must not give it `users:4712`.
                return terms.participant != participant || is_reserved && !name[..end].contains(':');
            }
        }
        is_reserved
    }
}
