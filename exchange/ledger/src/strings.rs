//! Stores the full strings of account names and open holds' ids that do not fit in their 20-byte keys
//! ([`exchange_messages::strings`]).

use super::responses::Request;
use crate::Ledger;
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{AccountName, ClOrdId, ParticipantId};
use std::collections::BTreeMap;
use wire::Attachments;

/// Identifies a stored string: the hold's participant (0 for an account name), and the 20-byte key.
pub(crate) type StringKey = (ParticipantId, ClOrdId);

/// The key under which the full string of a long account name is stored.
pub(crate) fn of_account(name: AccountName) -> StringKey {
    (ParticipantId(0), name.to_id())
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Strings {
    pub(crate) kept: BTreeMap<StringKey, Box<str>>,
    /// The keys of strings that were added or released during this command. Those whose account or hold does
    /// not exist are dropped afterwards, not at once, because a chain of linked requests can still be rolled
    /// back. Empty between commands.
    changed: Vec<StringKey>,
}

impl Strings {
    /// Stores the full string for a key, if it is attached to the operation or to its command.
    #[inline]
    pub(super) fn keep(&mut self, key: StringKey, request: &Request<'_>, command: Attachments<'_>) {
        if let Some(string) =
            request.operation.attachments.attached_string(key.1).or_else(|| command.attached_string(key.1))
        {
            self.kept.insert(key, string.into());
            self.changed.push(key);
        }
    }

    /// Returns the full id string of a hold that is ending, and schedules it for cleanup.
    #[inline]
    pub(super) fn release(&mut self, key: StringKey) -> Option<Box<str>> {
        let string = key.1.is_hashed().then(|| self.kept.get(&key))??.clone();
        self.changed.push(key);
        Some(string)
    }
}

impl Ledger {
    /// Whether there is an account or an open hold with this key.
    pub(crate) fn has_string_key(&self, (participant, key): StringKey) -> bool {
        if participant == ParticipantId(0) {
            self.find_opened(&zerocopy::transmute!(key)).is_some()
        } else {
            self.holds.find(self.hash_id(participant, &key), participant, &key).is_some()
        }
    }

    /// Drops the strings of ended holds, and of accounts and holds that were rolled back.
    #[inline]
    pub(super) fn drop_unused_strings(&mut self) {
        while let Some(key) = self.strings.changed.pop() {
            if !self.has_string_key(key) {
                self.strings.kept.remove(&key);
            }
        }
    }
}
