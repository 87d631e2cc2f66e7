//! Restricts the names of new accounts, above all those that a customer may open. Since rules version 7.
//!
//! Deposits are addressed by account name, so a customer must not be able to squat on a name that an operator
//! will later give to someone else. Colons divide a name into parts, and the first part is its *prefix*.

use crate::Ledger;
use exchange_messages::customers::owner_in_name;
use exchange_messages::strings::is_hidden;
use exchange_messages::{AccountId, AccountName, ExchangeRules, ParticipantId};
use std::collections::BTreeMap;

/// Maps each name prefix that operators have used to its sole owner, or to [`SHARED`].
pub(crate) type NamePrefixes = BTreeMap<AccountName, ParticipantId>;

const SHARED: ParticipantId = ParticipantId(0);

/// The key for a name's prefix. It includes the colon, so that an empty prefix has a key too.
fn prefix_of(name: &str) -> Option<AccountName> {
    AccountName::key_of(&name.as_bytes()[..=name.find(':')?]).ok()
}

impl Ledger {
    /// Whether the name is one of those that the payment service gives to its own accounts.
    pub(crate) fn is_service_name(&self, name: &str) -> bool {
        self.rules.reserves_service_names()
            && (name.starts_with("payments-") || name.starts_with("clearing-"))
    }

    /// Whether the name has characters that a reader cannot see, so that it could pass for another name.
    pub(crate) fn is_deceptive_name(&self, name: &str) -> bool {
        self.rules.rejects_deceptive_names() && (name.trim().len() != name.len() || name.contains(is_hidden))
    }

    /// Marks a participant as a customer by recording its first account. Reserves that account's prefix as
    /// shared, because later customers will use it too.
    pub fn make_customer(&mut self, participant: ParticipantId, first: AccountId, name: AccountName) {
        self.accounts.participant_mut(participant).expect("it owns an account").first_account = first;
        self.reserve_prefix(name, SHARED);
    }

    /// Reserves the prefix of an account that an operator opened for `owner`. A prefix used for several
    /// owners becomes shared.
    pub(crate) fn reserve_prefix(&mut self, name: AccountName, owner: ParticipantId) {
        let (kept, own) = (self.strings.kept.get(&crate::strings::of_account(name)), name.to_id().text());
        if let Some(prefix) = prefix_of(kept.map_or(own.as_str(), |kept| kept)) {
            let known = self.name_prefixes.entry(prefix).or_insert(owner);
            *known = if *known == owner { owner } else { SHARED };
        }
    }

    /// Whether `participant` is a customer that may not open an account with this name. Names are
    /// hierarchical (`a:b` is an ancestor of `a:b:c`), and the customer must own the nearest ancestor that
    /// exists, if any. If operators have reserved the name's prefix (its first part) for other participants,
    /// the customer must own an ancestor that is longer than that prefix.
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
                // Anyone can open an account named `users`, so owning it must not grant the right to open
                // `users:4712`.
                return terms.participant != participant || is_reserved && !name[..end].contains(':');
            }
        }
        is_reserved
    }
}
