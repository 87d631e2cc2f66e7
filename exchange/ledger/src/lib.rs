//! The ledger (docs/reference/ledger.md): participants, their accounts, and all money and shares. It executes
//! clients' transfers and holds, and knows no orders or books.
//!
//! A [`Ledger`] has three kinds of callers:
//!
//! - **Clients' requests** enter at [`Ledger::execute`], [`Ledger::execute_legs`] and [`Ledger::execute_batch`].
//!   Every request has an id that serves as its idempotency key, and linked requests succeed or fail together.
//!   The ledger asks the caller's [`Parties`] who has sent a request, and responds through them.
//! - **A matcher** reserves with [`Accounts::open_order`], settles with [`Accounts::settle_fill`] and releases
//!   with [`Accounts::close_order`]. It describes an order as an [`Exposure`], and its instrument as a
//!   [`Market`]. Orders and transfers use the same balances, so reserved money cannot also be transferred.
//! - **Operators' commands** return the reason for a rejection, which the caller reports.
//!
//! | file | contents |
//! |---|---|
//! | `parties` | what the ledger needs from its caller |
//! | `requests`, `responses` | atomic, idempotent execution of requests; response events |
//! | `transfers`, `checks`, `fast_path` | opening accounts, transfers and holds; who may pay and receive |
//! | `value_dates` | which value dates are accepted, and when their money counts |
//! | `changes` | state mutations, and the undo log for linked operations |
//! | `settings` | balance bounds and other settings of an account's owner |
//! | `links` | transit accounts, and the log positions of other clusters |
//! | `sent_money` | cross-cluster transfers |
//! | `moved_accounts` | accounts that moved to another cluster, and the forwarding of their money |
//! | `balances` | account lookup by name or id; deposits and withdrawals |
//! | `own_keys` | API keys that a customer creates and revokes |
//! | `customers`, `name_prefixes` | customers' quotas; who may open which name |
//! | `accounts` | currencies, participants, configured accounts, holdings; reservation and settlement |
//! | `opened_trading`, `debts` | trading from opened accounts; balances that a bust made negative |
//! | `opened_accounts`, `holds`, `ids`, `strings` | the stores: opened accounts, open holds, idempotency keys, long names |
//! | `growing_index`, `growing_list` | a hash table and a list that grow without a pause |
//! | `limits`, `shares` | capacities; each participant's quota of them |
//! | `operators`, `lookahead` | operator commands; prefetching |
//! | `view`, `snapshot`, `audit` | read access; the stored form; invariant checks |
//!
//! # Invariants
//!
//! - The state is a pure function of the [`Capacity`] and the calls. There is no I/O and no clock.
//! - Money and shares are neither created nor lost, which [`Ledger::audit`] checks.
//!
//! # Decisions
//!
//! - Opened accounts are numbered from 2²⁰, above the highest possible limit for configured accounts, so that
//!   raising that limit causes no overlap.
//! - Hash tables grow one bucket at a time (linear hashing) and lists grow within reserved address space, so no
//!   request waits while millions of entries move.
//! - A single command in the source cluster moves an account to another cluster. From then on, the engine
//!   itself forwards all money that the account has or receives as cross-cluster transfers. So a move has no
//!   steps that a failure could interrupt, coordinators need not know about it, and the log always shows what
//!   is still in flight. The owner opens the destination account in the usual way, because no cluster trusts
//!   another to say who owns an account.
//! - [`Parties`] and [`Market`] are type parameters, so the code that uses them is compiled in the caller's
//!   crate. Installed builds have no link-time optimization, so every other function that an order or a
//!   transfer calls needs `#[inline]`.

#![forbid(unsafe_code)]

mod accounts;
mod audit;
mod balances;
mod changes;
mod checks;
mod customers;
mod debts;
mod fast_path;
mod growing_index;
mod growing_list;
mod holds;
mod ids;
mod limits;
mod links;
mod lookahead;
mod moved_accounts;
mod name_prefixes;
mod opened_accounts;
mod opened_trading;
mod operators;
mod own_keys;
mod parties;
mod requests;
mod responses;
mod sent_money;
mod settings;
mod shares;
mod snapshot;
mod strings;
mod transfers;
mod value_dates;
mod view;

pub use accounts::fast_path::{BalanceId, FastFill, Reservation, small_funds};
pub use accounts::positions::{Contracts, ListedContract, PositionKey, REDUCE_ONLY, signed};
pub use accounts::settlement::{Exposure, Market, RiskRequest, notional_value, required_funds, small_value};
pub use accounts::{Account, Accounts, Cash, Currency, Holding, HoldingId, Participant};
pub use audit::Violation;
pub use debts::Available;
pub use limits::{
    Capacity, MAX_ACCOUNTS, MAX_CURRENCIES, MAX_HOLDINGS, MAX_MONEY, MAX_NAMES, MAX_PARTICIPANTS, MAX_SHARES,
};
pub use parties::{Context, MovedSession, Parties};
pub use snapshot::Section;
pub use view::HoldView;

use customers::CustomerSettings;
use exchange_messages::books::Books;
use exchange_messages::operators::Balance;
use exchange_messages::{AccountId, AccountName, ClOrdId, ExchangeRules, ParticipantId};
use growing_index::GrowingIndex;
use growing_list::GrowingList;
use holds::{Hold, HoldKind, Holds};
use ids::{Outcome, RequestIds, UsedId};
use lookahead::Lookahead;
use name_prefixes::NamePrefixes;
use opened_accounts::{AccountTerms, LedgerAccounts};
use settings::{Bounds, Settings};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Nanos, Rules, Seq};
use zerocopy::IntoBytes;

/// The id of the first account that a client opens. Configured accounts have lower ids, however far their
/// limit is raised.
pub const FIRST_ACCOUNT: AccountId = AccountId(MAX_ACCOUNTS);

/// The names of the house accounts.
const HOUSE_ACCOUNTS: [&[u8]; 2] = [b"bank", b"fees"];

/// The state of the ledger.
#[derive(Clone, Debug)]
pub struct Ledger {
    /// The balances and holdings, on which a matcher reserves and settles.
    pub accounts: Accounts,
    /// What is closed, and the time zone.
    pub books: Books,
    rules: Rules,
    customers: CustomerSettings,
    name_prefixes: NamePrefixes,
    /// The balances that a bust or correction made negative. Some may have been repaid since.
    debts: BTreeSet<Balance>,
    holds: Holds,
    ids: RequestIds,
    /// Maps each account that moved to another cluster to that cluster's transit account.
    moved: BTreeMap<AccountId, AccountId>,
    settings: Settings,
    strings: strings::Strings,
    /// Mixed into every hash, so that clients cannot craft colliding names or ids. It affects only the memory
    /// layout, and is not part of the replicated state.
    seed: u64,
    /// Tracks prefetching for upcoming requests. Not part of the replicated state.
    lookahead: Lookahead,
    scratch: changes::Scratch,
}

impl Ledger {
    /// An empty ledger. Opened accounts, holds and idempotency keys take memory only as they are used.
    pub fn new(limits: &Capacity) -> Self {
        Self {
            accounts: Accounts::new(limits),
            books: Books::default(),
            rules: Rules(0),
            customers: CustomerSettings::default(),
            name_prefixes: NamePrefixes::new(),
            debts: BTreeSet::new(),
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
    pub fn raise(&mut self, limits: &Capacity) {
        self.accounts.raise(limits);
        self.holds.raise(limits.participants, limits.names);
        self.ids.raise(limits.names);
    }

    /// Sets the rules version under which all later calls are executed.
    pub fn set_rules(&mut self, rules: Rules) {
        self.rules = rules;
    }

    /// Takes over what `unused` may have been told before anything was defined in it. A caller uses this to
    /// replace a ledger by one with a lower capacity.
    pub fn inherit(&mut self, unused: &mut Self) {
        self.set_seed(unused.seed);
        if unused.rules.lower_limits_keep_history() {
            self.settings = std::mem::take(&mut unused.settings);
        }
        self.customers = std::mem::take(&mut unused.customers);
        self.books = unused.books;
    }

    #[inline]
    fn hash_name(&self, name: &AccountName) -> u64 {
        hash_name(self.seed, name)
    }

    #[inline]
    fn hash_id(&self, participant: ParticipantId, id: &ClOrdId) -> u64 {
        hash_id(self.seed, participant, id)
    }

    /// Looks up an idempotency key among the recent requests and the open holds. Evicted keys are not found.
    #[inline]
    fn find_id(&self, participant: ParticipantId, id: &ClOrdId) -> Option<UsedId> {
        let hash = self.hash_id(participant, id);
        let remembered = self.ids.find(hash, participant, id).copied();
        remembered.or_else(|| self.holds.find(hash, participant, id).map(|at| self.holds.get(at).used_id()))
    }

    /// Reinserts evicted idempotency keys that a gateway found in its on-disk index. Keys outside the evicted
    /// range are ignored, because the engine's own table is authoritative there.
    pub fn recall(&mut self, ids: &[exchange_messages::batch::RecalledId]) {
        for used in ids.iter().filter_map(UsedId::recalled) {
            let is_evicted = (Seq(1)..=self.ids.evicted).contains(&used.first);
            if is_evicted && self.find_id(used.participant, &used.id).is_none() {
                self.use_id(used);
            }
        }
    }

    /// Records an idempotency key with the outcome of its request.
    #[inline]
    fn use_id(&mut self, used: UsedId) {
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
    #[inline]
    fn open_hold(&mut self, hold: Hold, expires: Nanos) {
        let (hash, seed) = (self.hash_id(hold.participant, &hold.id), self.seed);
        self.holds.open(hash, hold, expires, |hold| self::hash_id(seed, hold.participant, &hold.id));
    }

    /// Finds a participant's open, unexpired hold with this id and kind, and returns its index.
    #[inline]
    fn find_hold(&self, participant: ParticipantId, id: &ClOrdId, kind: HoldKind, now: Nanos) -> Option<u32> {
        let at = self.holds.find(self.hash_id(participant, id), participant, id)?;
        let hold = self.holds.get(at);
        let expires = self.holds.expires(hold);
        (hold.kind == kind && (expires == Nanos(0) || expires > now)).then_some(at)
    }

    /// Removes a hold that has ended.
    #[inline]
    fn take_hold(&mut self, at: u32) -> Hold {
        let hold = self.holds.get(at);
        let hash = self.hash_id(hold.participant, &hold.id);
        self.holds.remove(hash, at)
    }

    /// The smallest value of `Capacity::names` that would fit both the ledger's open holds and its account
    /// slots. The capacities of both derive from that limit.
    pub fn names_needed(&self) -> u32 {
        self.holds
            .shares()
            .total()
            .max(self.accounts.opened.places().total().div_ceil(limits::PLACES_PER_NAME))
    }

    /// Sets the hash seed, but only while the ledger is empty: existing entries were hashed with the old
    /// seed.
    pub fn set_seed(&mut self, seed: u64) {
        if self.accounts.opened.is_empty() && self.ids.is_empty() {
            self.seed = seed;
        }
    }

    /// The account that was opened under this name.
    #[inline]
    fn find_opened(&self, name: &AccountName) -> Option<AccountId> {
        let opened = &self.accounts.opened;
        self.find_announced(name).or_else(|| opened.find(self.hash_name(name), name))
    }

    /// Opens an account, whose name must be new.
    fn open_named(&mut self, name: AccountName, participant: ParticipantId) -> AccountId {
        let seed = self.seed;
        self.accounts.opened.open(hash_name(seed, &name), name, participant, |name| hash_name(seed, name))
    }

    /// Rolls back the last [`Ledger::open_named`], which must have been for `name`.
    fn remove_newest_account(&mut self, name: &AccountName) {
        self.accounts.opened.remove_newest(self.hash_name(name));
    }
}

/// Odd numbers with well mixed bits.
const FACTORS: [u64; 2] = [0x9E37_79B9_7F4A_7C15, 0xD6E8_FEB8_6659_FD93];

#[inline]
fn hash_name(seed: u64, name: &AccountName) -> u64 {
    hash(seed, 0, IntoBytes::as_bytes(name))
}

/// [Counted ids](ClOrdId::split_counter) get neighbouring buckets, two to each, and differ in their tags.
#[inline]
fn hash_id(seed: u64, participant: ParticipantId, id: &ClOrdId) -> u64 {
    let (stem, place) = id.split_counter();
    hash(seed, participant.0, &stem.as_bytes()[..ClOrdId::MAX]).wrapping_add(place / 2) ^ place << 50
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
