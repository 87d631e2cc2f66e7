//! The ledger (docs/internals/ledger.md): accounts that clients open, holds, and transfers among opened and
//! configured accounts.
//!
//! Every request has an id that serves as its idempotency key, and linked requests succeed or fail together.
//! The ledger and the matcher share the balances in [`crate::accounts`], so money that an order has reserved
//! cannot also be transferred. Account ids below [`FIRST_ACCOUNT`] belong to configured accounts.
//!
//! | file | contents |
//! |---|---|
//! | `requests`, `responses` | atomic, idempotent execution of requests; response events |
//! | `transfers`, `checks` | opening accounts, transfers and holds; who may pay and receive |
//! | `changes` | state mutations, and the undo log for linked operations |
//! | `settings` | balance bounds and other settings of an account's owner |
//! | `links` | transit accounts, and the log positions of other clusters |
//! | `sent_money` | cross-cluster transfers |
//! | `moved_accounts` | accounts that moved to another cluster, and the forwarding of their money |
//! | `balances` | account lookup by name or id; deposits and withdrawals |
//! | `own_keys` | API keys that a customer creates and revokes |
//! | `accounts`, `holds`, `ids` | the stores: opened accounts, open holds, idempotency keys |
//! | `growing_index`, `growing_list` | a hash table and a list that grow without a pause |
//! | `shares` | each participant's quota of a store's capacity |
//! | `operators`, `lookahead`, `audit` | operator commands; prefetching; invariant checks |

mod accounts;
mod audit;
mod balances;
mod changes;
mod checks;
mod fast_path;
mod growing_index;
mod growing_list;
mod holds;
mod ids;
mod links;
mod lookahead;
mod moved_accounts;
mod operators;
mod own_keys;
mod requests;
mod responses;
mod sent_money;
mod settings;
mod shares;
pub(crate) mod strings;
mod transfers;

pub(crate) use accounts::{AccountTerms, LedgerAccounts};
pub(crate) use audit::audit_ledger;
pub(crate) use growing_index::GrowingIndex;
pub(crate) use growing_list::GrowingList;
pub(crate) use holds::{Hold, HoldKind, Holds};
pub(crate) use ids::{Outcome, RequestIds, UsedId};
pub(crate) use settings::{Bounds, Settings};

use crate::exchange::Exchange;
use crate::limits::{Limits, MAX_ACCOUNTS};
use lookahead::Lookahead;
use std::collections::BTreeMap;
use wire::{AccountId, AccountName, ClOrdId, Nanos, ParticipantId, Seq};
use zerocopy::IntoBytes;

/// The id of the first account that a client opens. Configured accounts have lower ids, however far their
/// limit is raised.
pub(crate) const FIRST_ACCOUNT: AccountId = AccountId(MAX_ACCOUNTS);

/// The ledger has no capacity limit of its own. Its number of account slots is this factor times
/// [`Limits::names`], the limit on stored ClOrdIDs.
const PLACES_PER_NAME: u32 = 16;
/// The maximum number of account slots.
const MOST_PLACES: u32 = 1 << 27;

/// The names of the house accounts.
const HOUSE_ACCOUNTS: [&[u8]; 2] = [b"bank", b"fees"];

/// The state of the ledger.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    pub(crate) holds: Holds,
    pub(crate) ids: RequestIds,
    /// Maps each account that moved to another cluster to that cluster's transit account.
    pub(crate) moved: BTreeMap<AccountId, AccountId>,
    pub(crate) settings: Settings,
    pub(crate) strings: strings::Strings,
    /// Mixed into every hash, so that clients cannot craft colliding names or ids. It affects only the memory
    /// layout, and is not part of the replicated state.
    pub(crate) seed: u64,
    /// Tracks prefetching for upcoming requests. Not part of the replicated state.
    lookahead: Lookahead,
    scratch: changes::Scratch,
}

impl Ledger {
    /// An empty ledger. It allocates memory as it is used.
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            holds: Holds::new(limits.participants, limits.names),
            ids: RequestIds::new(limits.names),
            moved: BTreeMap::new(),
            settings: Settings::default(),
            strings: strings::Strings::default(),
            scratch: changes::Scratch::default(),
            seed: 0,
            lookahead: Lookahead::default(),
        }
    }

    /// Raises the ledger's capacities to match `limits`.
    pub(crate) fn raise(&mut self, limits: &Limits) {
        self.holds.raise(limits.participants, limits.names);
        self.ids.raise(limits.names);
    }

    fn hash_name(&self, name: &AccountName) -> u64 {
        hash_name(self.seed, name)
    }

    pub(super) fn hash_id(&self, participant: ParticipantId, id: &ClOrdId) -> u64 {
        hash_id(self.seed, participant, id)
    }

    /// Looks up an idempotency key among the recent requests and the open holds. Evicted keys are not found.
    pub(crate) fn find_id(&self, participant: ParticipantId, id: &ClOrdId) -> Option<UsedId> {
        let hash = self.hash_id(participant, id);
        let remembered = self.ids.find(hash, participant, id).copied();
        remembered.or_else(|| self.holds.find(hash, participant, id).map(|at| self.holds.get(at).used_id()))
    }

    /// Reinserts evicted idempotency keys that a gateway found in its on-disk index. Keys outside the evicted
    /// range are ignored, because the engine's own table is authoritative there.
    pub(crate) fn recall(&mut self, ids: &[wire::batch::RecalledId]) {
        for used in ids.iter().filter_map(UsedId::recalled) {
            let is_evicted = (Seq(1)..=self.ids.evicted).contains(&used.first);
            if is_evicted && self.find_id(used.participant, &used.id).is_none() {
                self.use_id(used);
            }
        }
    }

    /// Records an idempotency key with the outcome of its request.
    pub(crate) fn use_id(&mut self, used: UsedId) {
        self.use_hashed_id(self.hash_id(used.participant, &used.id), used);
    }

    #[inline(always)]
    fn use_hashed_id(&mut self, hash: u64, used: UsedId) {
        let seed = self.seed;
        self.ids.insert(hash, used, |used| self::hash_id(seed, used.participant, &used.id));
    }

    /// Whether this idempotency key belongs to neither a recent request nor an open hold. Like
    /// [`Ledger::find_id`], it cannot see evicted keys.
    #[inline(always)]
    fn is_unused_id(&self, hash: u64, participant: ParticipantId, id: &ClOrdId) -> bool {
        self.ids.find(hash, participant, id).is_none() && self.holds.find(hash, participant, id).is_none()
    }

    /// Adds an open hold.
    pub(crate) fn open_hold(&mut self, hold: Hold, expires: Nanos) {
        let (hash, seed) = (self.hash_id(hold.participant, &hold.id), self.seed);
        self.holds.open(hash, hold, expires, |hold| self::hash_id(seed, hold.participant, &hold.id));
    }

    /// Finds a participant's open, unexpired hold with this id and kind, and returns its index.
    pub(crate) fn find_hold(
        &self,
        participant: ParticipantId,
        id: &ClOrdId,
        kind: HoldKind,
        now: Nanos,
    ) -> Option<u32> {
        let at = self.holds.find(self.hash_id(participant, id), participant, id)?;
        let hold = self.holds.get(at);
        let expires = self.holds.expires(hold);
        (hold.kind == kind && (expires == Nanos(0) || expires > now)).then_some(at)
    }

    /// Removes a hold that has ended.
    pub(crate) fn remove_hold(&mut self, at: u32) -> Hold {
        let hold = self.holds.get(at);
        let hash = self.hash_id(hold.participant, &hold.id);
        self.holds.remove(hash, at)
    }
}

impl Exchange {
    /// The smallest value of `Limits::names` that would fit both the ledger's open holds and its account
    /// slots. The capacities of both derive from that limit.
    pub(crate) fn names_of_ledger(&self) -> u32 {
        self.ledger
            .holds
            .shares()
            .total()
            .max(self.accounts.opened.places().total().div_ceil(PLACES_PER_NAME))
    }

    /// Sets the hash seed, but only while the ledger is empty: existing entries were hashed with the old
    /// seed.
    pub(crate) fn seed_ledger(&mut self, seed: u64) {
        if self.accounts.opened.is_empty() && self.ledger.ids.is_empty() {
            self.ledger.seed = seed;
        }
    }

    /// The account that was opened under this name.
    #[inline]
    pub(crate) fn find_opened(&self, name: &AccountName) -> Option<AccountId> {
        let opened = &self.accounts.opened;
        self.ledger.find_announced(opened, name).or_else(|| opened.find(self.ledger.hash_name(name), name))
    }

    /// Opens an account, whose name must be new.
    pub(crate) fn open_named(&mut self, name: AccountName, participant: ParticipantId) -> AccountId {
        let seed = self.ledger.seed;
        self.accounts.opened.open(hash_name(seed, &name), name, participant, |name| hash_name(seed, name))
    }

    /// Rolls back the last [`Exchange::open_named`], which must have been for `name`.
    fn remove_newest_account(&mut self, name: &AccountName) {
        self.accounts.opened.remove_newest(self.ledger.hash_name(name));
    }
}

/// The number of account slots that these limits allow.
pub(crate) fn places(limits: &Limits) -> u32 {
    limits.names.saturating_mul(PLACES_PER_NAME).min(MOST_PLACES)
}

/// Odd numbers with well mixed bits.
const FACTORS: [u64; 2] = [0x9E37_79B9_7F4A_7C15, 0xD6E8_FEB8_6659_FD93];

#[inline]
fn hash_name(seed: u64, name: &AccountName) -> u64 {
    hash(seed, 0, IntoBytes::as_bytes(name))
}

#[inline]
fn hash_id(seed: u64, participant: ParticipantId, id: &ClOrdId) -> u64 {
    hash(seed, participant.0, IntoBytes::as_bytes(id))
}

/// Hashes the 20 bytes of `text` together with `number`. Every output bit depends on the whole input.
#[inline]
fn hash(seed: u64, number: u32, text: &[u8]) -> u64 {
    let word = |at: usize| u64::from_le_bytes(text[at..at + 8].try_into().expect("eight bytes of twenty"));
    let fold = |one: u64, other: u64| {
        let product = u128::from(one) * u128::from(other);
        product as u64 ^ (product >> 64) as u64
    };
    let last = word(12) >> 32 | u64::from(number) << 32;
    fold(fold(word(0) ^ seed, word(8) ^ FACTORS[0]) ^ last, seed ^ FACTORS[1])
}

/// Whether this is a well-formed account name: either a printable string, or the encoding of a longer string,
/// which starts with a non-printable byte.
fn is_valid_name(name: &AccountName) -> bool {
    let text = name.as_bytes();
    let is_encoded = text.first().is_some_and(|first| !(b' '..=b'~').contains(first));
    is_encoded || AccountName::new(text) == Ok(*name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &[u8]) -> AccountName {
        AccountName::new(text).expect("short and printable")
    }

    #[test]
    fn a_name_is_a_text_or_the_encoding_of_one() {
        assert!(is_valid_name(&name(b"alice")) && is_valid_name(&name(&[b'x'; 20])));
        assert!(!is_valid_name(&AccountName::default()), "empty");
        let mut bytes = [0; 20];
        bytes[..4].copy_from_slice(b"a\0bc");
        assert!(!is_valid_name(&zerocopy::transmute!(bytes)), "a text with something behind its end");
        bytes[0] = 0x81;
        assert!(is_valid_name(&zerocopy::transmute!(bytes)), "an encoded one may have any bytes");
    }

    #[test]
    fn hashes_depend_on_every_byte_and_on_the_number() {
        let mut hashes = std::collections::BTreeSet::new();
        for at in 0..20 {
            for bit in 0..8 {
                let mut text = [b'0'; 20];
                text[at] ^= 1 << bit;
                // Compare only the hash bits that the index uses: the bucket and the tag.
                let hash = hash(7, 0, &text);
                hashes.insert((hash & 0xFFFF, hash >> 48));
            }
        }
        assert_eq!(hashes.len(), 160);
        assert_ne!(hash(7, 1, &[b'0'; 20]), hash(7, 2, &[b'0'; 20]));
    }
}
