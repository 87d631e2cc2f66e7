//! Finds postings and accounts by one key and value of their metadata.
//!
//! Postings share the index of [references](super::references). Like all of the history, that index must be a function
//! of the events alone, and release 0.6.0 writes it too. So only postings under rules version 11 are entered, and a search
//! scans the earlier ones.
//!
//! A posting is entered only for the participant that sent its request, because nobody else may read its metadata. The
//! index has hashes, so a search confirms each match.

use super::references::{ReferenceSearch, key};
use super::{IdKind, Posting, Wallet};
use crate::history::LogView;
use exchange_messages::{AttachmentKind, ClOrdId, ParticipantId};
use std::collections::BTreeMap;
use twox_hash::XxHash3_64;
use wire::{Attachments, Outbound};

/// Stands for all entries of a hold that is older than the index. Its end is a candidate in every search.
const ANY_ENTRY: u64 = 0;

/// One key of some metadata, with its value.
#[derive(Clone, Debug)]
pub struct MetadataEntry {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
}

/// Metadata from a binary client can be any bytes. Only a JSON object of strings has entries.
fn entries(metadata: &[u8]) -> impl Iterator<Item = MetadataEntry> {
    let object = serde_json::from_slice::<BTreeMap<String, String>>(metadata);
    object.into_iter().flatten().map(|(key, value)| MetadataEntry { key, value })
}

/// The hash of each entry of some metadata.
pub(super) fn hashes(metadata: &[u8]) -> impl Iterator<Item = u64> {
    entries(metadata).map(|entry| entry.hash())
}

impl MetadataEntry {
    /// Whether `metadata` has this entry.
    pub fn is_in(&self, metadata: &[u8]) -> bool {
        entries(metadata).any(|entry| entry.key == self.key && entry.value == self.value)
    }

    pub(super) fn hash(&self) -> u64 {
        XxHash3_64::oneshot_with_seed(self.key.len() as u64, [&*self.key, &self.value].concat().as_bytes())
    }
}

/// What the wallet needs to enter postings by their metadata.
#[derive(Clone, Debug, Default)]
pub(crate) struct MetadataIndex {
    /// The position after which postings are entered.
    since: Option<Outbound>,
    /// The hashes of open holds that have metadata, which the hold's end inherits.
    holds: BTreeMap<(ParticipantId, ClOrdId), Vec<u64>>,
    /// The hashes of the current request, until its first posting in the sender's own accounts is entered.
    pending: Vec<u64>,
}

impl persist::Persist for MetadataIndex {
    fn save(&self, to: &mut Vec<u8>) {
        self.since.save(to);
        self.holds.save(to);
    }

    fn load(from: &mut persist::Reader<'_>) -> Result<Self, persist::Malformed> {
        Ok(Self { since: from.read()?, holds: from.read()?, pending: Vec::new() })
    }
}

impl MetadataIndex {
    pub(super) fn begin(&mut self, position: Outbound) {
        self.since.get_or_insert(position);
    }

    /// Takes the metadata of a request whose postings follow.
    pub(super) fn handle_request(&mut self, attachments: Attachments<'_>) {
        self.pending.clear();
        if let Some(metadata) = attachments.get(AttachmentKind::Metadata).filter(|_| self.since.is_some()) {
            self.pending.extend(hashes(metadata));
        }
    }

    /// Keeps the current request's metadata for the end of the hold that it places.
    pub(super) fn handle_hold(&mut self, hold: &Posting) {
        if !self.pending.is_empty() {
            self.holds.insert((hold.requester, hold.id), self.pending.clone());
        }
    }

    /// Adds the metadata of a hold to that of the request which ends it.
    pub(super) fn handle_end(&mut self, hold: &Posting) {
        self.pending.extend(self.holds.remove(&(hold.requester, hold.id)).into_iter().flatten());
        if self.since.is_some_and(|since| since > { hold.event }) && hold.details != Default::default() {
            self.pending.push(ANY_ENTRY);
        }
    }
}

impl Wallet {
    /// Enters a posting, which is record `number` of the owner's log. A search reads the rest of its position anyway.
    pub(super) fn index_metadata(&mut self, owner: ParticipantId, number: u64, posting: &Posting) {
        if self.metadata.pending.is_empty() || owner != { posting.requester } || !posting.changes_account() {
            return;
        }
        for hash in self.metadata.pending.drain(..) {
            self.references.insert_key(owner, IdKind::Metadata, key(&hash.to_le_bytes()), number);
        }
    }

    /// Starts a search by metadata. Returns `None` if there is no index, in which case the caller must scan the log.
    pub fn search_metadata(&self, owner: ParticipantId, entry: &MetadataEntry) -> Option<MetadataSearch> {
        let since = self.metadata.since.filter(|_| !self.references.is_incomplete())?;
        let search =
            |hash: u64| self.references.search_key(owner, IdKind::Metadata, key(&hash.to_le_bytes()));
        Some(MetadataSearch { since, index: ReferenceSearch(vec![search(entry.hash()), search(ANY_ENTRY)]) })
    }
}

/// A search by metadata that can continue after the state lock is released.
#[derive(Debug)]
pub struct MetadataSearch {
    since: Outbound,
    index: ReferenceSearch,
}

impl MetadataSearch {
    /// The search in the index, unless `log` may have postings after the position `after` that are older than the index.
    pub fn covering(self, log: &LogView<Posting>, after: Outbound) -> Option<ReferenceSearch> {
        let is_newer = |first: Option<Posting>| first.is_none_or(|first| self.since < { first.event });
        (after >= self.since || log.get(log.begin()).is_ok_and(is_newer)).then_some(self.index)
    }
}
