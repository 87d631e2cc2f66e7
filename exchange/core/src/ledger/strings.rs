//! The strings of account names and of the ids of open holds, where 20 bytes cannot hold them ([`wire::strings`]).

use super::answers::Request;
use crate::exchange::Exchange;
use std::collections::BTreeMap;
use wire::{AccountName, Attachments, ClOrdId, ParticipantId};

/// The participant of a hold, or 0 for the name of an account; and the key.
pub(crate) type StringKey = (ParticipantId, ClOrdId);

/// The key under which the name of an account is kept.
pub(crate) fn of_account(name: AccountName) -> StringKey {
    (ParticipantId(0), name.to_id())
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Strings {
    pub(crate) kept: BTreeMap<StringKey, Box<str>>,
    /// Those whose account or hold may be gone. A chain can be undone, so that is known only at its end. Empty between commands.
    changed: Vec<StringKey>,
}

impl Strings {
    /// Keeps the string of a key, if the request or its command has it.
    #[inline]
    pub(super) fn keep(&mut self, key: StringKey, request: &Request<'_>, command: Attachments<'_>) {
        if let Some(string) =
            request.operation.attachments.attached_string(key.1).or_else(|| command.attached_string(key.1))
        {
            self.kept.insert(key, string.into());
            self.changed.push(key);
        }
    }

    /// The string of a hold that ends.
    #[inline]
    pub(super) fn release(&mut self, key: StringKey) -> Option<Box<str>> {
        let string = key.1.is_hashed().then(|| self.kept.get(&key))??.clone();
        self.changed.push(key);
        Some(string)
    }
}

impl Exchange {
    /// Whether there is an account or an open hold with this key.
    pub(crate) fn has_string_key(&self, (participant, key): StringKey) -> bool {
        if participant == ParticipantId(0) {
            self.find_opened(&zerocopy::transmute!(key)).is_some()
        } else {
            self.ledger.holds.find(self.ledger.hash_id(participant, &key), participant, &key).is_some()
        }
    }

    /// Drops the strings of holds that have ended, and of what a chain has taken back.
    #[inline]
    pub(super) fn drop_unused_strings(&mut self) {
        while let Some(key) = self.ledger.strings.changed.pop() {
            if !self.has_string_key(key) {
                self.ledger.strings.kept.remove(&key);
            }
        }
    }
}
