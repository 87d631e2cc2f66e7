//! The in-memory table of client-opened ledger accounts.
//!
//! It must hold tens of millions of accounts, so each name is stored only once, and only the first currency's
//! balance is inline, since most accounts have just one. Rarer data lives in side maps.

use super::Posting;
use super::metadata::{self, MetadataEntry};
use super::scan::{Change, Changes};
use exchange_messages::batch::{Action, NO_HIGHEST, NO_LOWEST, SetBounds};
use exchange_messages::event::{AccountMoved, AccountOpened, AccountStatusChanged};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, AttachmentKind, CurrencyId, Money, ParticipantId};
use hashbrown::HashTable;
use persist::{Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use twox_hash::XxHash3_64;
use wire::Attachments;
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The number of accounts per chunk. Chunks are never reallocated, so growth causes no pause.
const CHUNK_LEN: usize = 1 << 14;
/// The name index is split into this many hash tables, so that each resize rehashes only a small part.
const NAME_TABLES: usize = 1 << 10;
/// The postings of a balance form a backward-linked list on disk. The record number of one posting in this
/// many is kept in memory, so that a search for a past balance need not walk the whole list.
pub(super) const CHECKPOINT_INTERVAL: u32 = 256;

/// An account, with the balance of its first currency inline.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Account {
    name: AccountName,
    owner: ParticipantId,
    status: AccountStatus,
    overdraft: Overdraft,
    /// The currency of `balance`: the first that the account has held, or 0 if none.
    currency: CurrencyId,
    balance: Balance,
}

/// The money of an account in one currency.
#[derive(Clone, Copy, Debug, Default, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Balance {
    available: Money,
    /// The record number of this balance's latest posting in the owner's log, plus one. 0 means none.
    last: u64,
    /// How many postings this balance has.
    postings: u32,
    /// See [`Funds::credits`].
    credits: u128,
}

// Including its entries in the name index and its owner's list, an account takes about 86 bytes.
const _: () = assert!(size_of::<Account>() == 72);

/// Money in one currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Funds {
    /// What can be spent.
    pub available: Money,
    /// What is reserved for holds and orders.
    pub withheld: Money,
    /// The total credits to this balance, modulo 2^128.
    pub credits: u128,
}

impl Funds {
    /// The total debits from this balance, modulo 2^128.
    pub fn debits(self) -> u128 {
        self.credits.wrapping_sub(self.available.0.wrapping_add(self.withheld.0).cast_unsigned())
    }
}

/// The entry points into one balance's backward-linked list of postings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PostingChain {
    pub(crate) currency: CurrencyId,
    /// The record number of the latest posting, plus one. 0 means none.
    pub(crate) last: u64,
    /// The record number of every `CHECKPOINT_INTERVAL`th posting, in ascending order.
    pub(crate) checkpoints: Vec<u64>,
}

/// All client-opened accounts. Their ids are consecutive, starting at `first`.
#[derive(Clone, Debug, Default)]
pub struct Accounts {
    seed: u64,
    first: AccountId,
    chunks: Vec<Vec<Account>>,
    /// The indices of accounts by their names.
    names: Vec<HashTable<u32>>,
    /// Each owner's account indices, in opening order.
    owned: BTreeMap<ParticipantId, Vec<u32>>,
    /// Balances in currencies other than an account's first.
    other_currencies: BTreeMap<(AccountId, CurrencyId), Balance>,
    /// The reserved amounts. Zero entries are removed.
    withheld: BTreeMap<(AccountId, CurrencyId), Money>,
    /// The status of each configured account for which an operator has changed it.
    trading: BTreeMap<AccountId, (AccountStatus, Overdraft)>,
    /// Maps each account that has moved to another cluster to that cluster's transit account.
    pub(crate) moved: BTreeMap<AccountId, AccountId>,
    /// The record number of every 256th posting of each balance, used as starting points for history
    /// searches.
    checkpoints: BTreeMap<(AccountId, CurrencyId), Vec<u64>>,
    /// The minimum and maximum allowed balance, for each balance on which the owner has set a limit.
    bounds: BTreeMap<(AccountId, CurrencyId), (Money, Money)>,
    metadata: BTreeMap<AccountId, Vec<u8>>,
    /// The accounts by their owner and the hash of each entry of their metadata.
    by_metadata: BTreeSet<(ParticipantId, u64, AccountId)>,
    pub(super) changes: Arc<Changes>,
}

fn hash(seed: u64, name: AccountName) -> u64 {
    XxHash3_64::oneshot_with_seed(seed, IntoBytes::as_bytes(&name))
}

/// Selects a name's table by the middle bits of its hash, because the table itself uses the lowest and
/// highest bits.
fn table_of(hash: u64) -> usize {
    (hash >> 32) as usize % NAME_TABLES
}

/// Implements `Persist` without the last field, `credits`, to stay compatible with older checkpoints.
/// [`Accounts::save_additions`] saves that field.
macro_rules! persist_without_credits {
    ($($name:ty),*) => {$(
        impl Persist for $name {
            fn save(&self, to: &mut Vec<u8>) {
                to.extend_from_slice(&self.as_bytes()[..size_of::<Self>() - size_of::<u128>()]);
            }

            fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
                let (wrong, mut bytes) = (from.malformed(), [0; size_of::<Self>()]);
                let len = bytes.len() - size_of::<u128>();
                bytes[..len].copy_from_slice(from.take(len)?);
                Self::try_read_from_bytes(&bytes).map_err(|_| wrong)
            }
        }
    )*};
}

persist_without_credits!(Account, Balance);

impl Persist for Accounts {
    /// Omits the name index and the owners' lists, which are rebuilt on loading.
    fn save(&self, to: &mut Vec<u8>) {
        (self.seed, self.first).save(to);
        self.len().save(to);
        self.chunks.iter().flatten().for_each(|account| account.save(to));
        self.other_currencies.save(to);
        self.withheld.save(to);
        self.trading.save(to);
        self.checkpoints.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::default();
        (all.seed, all.first) = from.read()?;
        for _ in 0..from.count()? {
            all.push(from.read()?);
        }
        all.other_currencies = from.read()?;
        all.withheld = from.read()?;
        all.trading = from.read()?;
        all.checkpoints = from.read()?;
        Ok(all)
    }
}

impl Accounts {
    /// Saves the fields that the oldest checkpoint format lacks.
    pub(crate) fn save_additions(&self, to: &mut Vec<u8>) {
        let balances = self.chunks.iter().flatten().map(|account| &account.balance);
        balances.chain(self.other_currencies.values()).for_each(|balance| { balance.credits }.save(to));
        self.bounds.save(to);
        self.metadata.save(to);
    }

    pub(crate) fn restore_additions(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        let balances = self.chunks.iter_mut().flatten().map(|account| &mut account.balance);
        for balance in balances.chain(self.other_currencies.values_mut()) {
            balance.credits = from.read()?;
        }
        self.bounds = from.read()?;
        for (account, metadata) in from.read::<BTreeMap<AccountId, Vec<u8>>>()? {
            self.set_metadata(account, Some(metadata));
        }
        Ok(())
    }

    pub(super) fn set_seed(&mut self, seed: u64) {
        assert!(self.chunks.is_empty(), "names are found by the seed with which they were entered");
        self.seed = seed;
    }

    /// The number of accounts.
    pub(crate) fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK_LEN + last.len())
    }

    /// Adds a newly opened account. Account ids must be consecutive.
    pub(super) fn open(&mut self, opened: &AccountOpened) {
        let len = self.len();
        if len == 0 {
            self.first = opened.account;
        }
        let Ok(index) = u32::try_from(len) else { return };
        if { opened.account }.0 != self.first.0 + index {
            tracing::error!(account = %{ opened.account }, "an account does not follow the one before: it is left out");
            return;
        }
        self.push(Account {
            name: opened.name,
            owner: opened.participant,
            status: AccountStatus::Open,
            overdraft: Overdraft::Refused,
            currency: CurrencyId(0),
            balance: Balance::default(),
        });
    }

    /// Appends an account, and indexes it by name and owner.
    fn push(&mut self, account: Account) {
        let len = self.len();
        let Ok(index) = u32::try_from(len) else { return };
        if len == 0 {
            self.names = vec![HashTable::new(); NAME_TABLES];
        }
        if len.is_multiple_of(CHUNK_LEN) {
            self.chunks.push(Vec::with_capacity(CHUNK_LEN));
        }
        let (name, owner, chunks, seed) = (account.name, account.owner, &mut self.chunks, self.seed);
        if let Some(chunk) = chunks.last_mut() {
            chunk.push(account);
        }
        let hash_of =
            |index: &u32| hash(seed, account_at(chunks, *index).map_or(name, |account| account.name));
        let hash = hash(seed, name);
        self.names[table_of(hash)].insert_unique(hash, index, hash_of);
        self.owned.entry(owner).or_default().push(index);
    }

    /// Replaces an account's metadata with the metadata that an event carries, or removes it if the event has
    /// none.
    pub(super) fn describe(&mut self, account: AccountId, attachments: Attachments<'_>) {
        self.set_metadata(account, attachments.get(AttachmentKind::Metadata).map(<[u8]>::to_vec));
    }

    fn set_metadata(&mut self, account: AccountId, new: Option<Vec<u8>>) {
        let Some(owner) = self.owner_of(account) else { return };
        if let Some(old) = self.metadata.remove(&account) {
            metadata::hashes(&old).for_each(|hash| _ = self.by_metadata.remove(&(owner, hash, account)));
        }
        if let Some(new) = new {
            self.by_metadata.extend(metadata::hashes(&new).map(|hash| (owner, hash, account)));
            self.metadata.insert(account, new);
        }
    }

    /// An owner's accounts below the number `before` whose metadata has an entry, the newest first. Each comes with its
    /// number, as a cursor.
    pub fn with_metadata(
        &self,
        owner: ParticipantId,
        entry: &MetadataEntry,
        before: u64,
    ) -> impl Iterator<Item = (u64, AccountId)> {
        let (hash, before) = (entry.hash(), AccountId(u32::try_from(before).unwrap_or(u32::MAX)));
        let candidates = self.by_metadata.range((owner, hash, AccountId(0))..(owner, hash, before)).rev();
        candidates
            .map(|&(.., account)| (account.0.into(), account))
            .filter(|(_, account)| self.metadata(*account).is_some_and(|metadata| entry.is_in(metadata)))
    }

    /// An account's metadata as JSON, if it has any.
    pub fn metadata(&self, account: AccountId) -> Option<&[u8]> {
        self.metadata.get(&account).map(Vec::as_slice)
    }

    fn set_bounds(&mut self, account: AccountId, &SetBounds { currency, lowest, highest, .. }: &SetBounds) {
        if (lowest, highest) == (NO_LOWEST, NO_HIGHEST) {
            self.bounds.remove(&(account, currency));
        } else {
            self.bounds.insert((account, currency), (lowest, highest));
        }
    }

    /// An account's minimum and maximum allowed balance, for each currency in which the owner has set a
    /// limit.
    pub fn bounds(
        &self,
        account: AccountId,
    ) -> impl Iterator<Item = (CurrencyId, Option<Money>, Option<Money>)> {
        let set = |bound: Money, none: Money| (bound != none).then_some(bound);
        let own = self.bounds.range((account, CurrencyId(0))..=(account, CurrencyId(u16::MAX)));
        own.map(move |((_, id), (lowest, highest))| (*id, set(*lowest, NO_LOWEST), set(*highest, NO_HIGHEST)))
    }

    /// Applies a change to an account's status, limits or metadata.
    pub(super) fn change(&mut self, changed: &AccountStatusChanged, attachments: Attachments<'_>) {
        match Action::of_event(attachments) {
            None | Some(Action::SetStatus(_)) => self.change_status(changed),
            Some(Action::SetBounds(bounds)) => self.set_bounds(changed.account, bounds),
            Some(Action::Describe(_)) => self.describe(changed.account, attachments),
            Some(_) => {}
        }
    }

    fn change_status(&mut self, changed: &AccountStatusChanged) {
        let terms = (changed.status, changed.overdraft);
        match self.account_mut(changed.account) {
            Some(account) => (account.status, account.overdraft) = terms,
            None => _ = self.trading.insert(changed.account, terms),
        }
        self.moved.remove(&{ changed.account });
    }

    /// Marks an account as moved to another cluster.
    pub(super) fn move_away(&mut self, moved: &AccountMoved) {
        if let Some(account) = self.account_mut(moved.account) {
            (account.status, account.overdraft) = (AccountStatus::ReceiveOnly, Overdraft::Refused);
            self.moved.insert(moved.account, moved.via);
        }
    }

    /// The cluster to which an account has moved, if any.
    pub fn moved_to(&self, account: AccountId) -> Option<String> {
        self.name(*self.moved.get(&account)?)?.cluster()
    }

    fn account(&self, account: AccountId) -> Option<&Account> {
        account_at(&self.chunks, account.0.checked_sub(self.first.0)?)
    }

    /// Prefetches an account into the CPU cache.
    pub(crate) fn prefetch(&self, account: AccountId) {
        if let Some(account) = self.account(account) {
            memory::prefetch_bytes(account.as_bytes());
        }
    }

    fn account_mut(&mut self, account: AccountId) -> Option<&mut Account> {
        let index = account.0.checked_sub(self.first.0)? as usize;
        self.chunks.get_mut(index / CHUNK_LEN)?.get_mut(index % CHUNK_LEN)
    }

    /// The account with this name.
    pub(super) fn find(&self, name: AccountName) -> Option<AccountId> {
        let hash = hash(self.seed, name);
        let is_same = |index: &u32| account_at(&self.chunks, *index).is_some_and(|known| known.name == name);
        let index = self.names.get(table_of(hash))?.find(hash, is_same)?;
        Some(AccountId(self.first.0 + index))
    }

    /// The name of a client-opened account. A long one is given as its hash.
    pub fn name(&self, account: AccountId) -> Option<AccountName> {
        self.account(account).map(|account| account.name)
    }

    /// The owner of a client-opened account. `None` for a configured account.
    pub fn owner_of(&self, account: AccountId) -> Option<ParticipantId> {
        self.account(account).map(|account| account.owner)
    }

    /// The status and overdraft setting of a client-opened or configured account.
    pub fn status(&self, account: AccountId) -> (AccountStatus, Overdraft) {
        let opened = self.account(account).map(|account| (account.status, account.overdraft));
        let changed = || self.trading.get(&account).copied();
        opened.or_else(changed).unwrap_or((AccountStatus::Open, Overdraft::Refused))
    }

    /// A participant's accounts, newest first, each with its index in opening order. Only indices below
    /// `before` are returned.
    pub fn owned_by(&self, owner: ParticipantId, before: u64) -> impl Iterator<Item = (u64, AccountId)> {
        let owned = self.owned.get(&owner).map_or(&[][..], Vec::as_slice);
        let end = usize::try_from(before).unwrap_or(usize::MAX).min(owned.len());
        let numbered = owned[..end].iter().enumerate().rev();
        numbered.map(|(number, index)| (number as u64, AccountId(self.first.0 + index)))
    }

    /// Updates a balance from the posting that will be record `number` of the owner's log. Returns the values
    /// for two of the posting's fields: `previous`, the record number plus one of the balance's preceding
    /// posting, and `nth`, the balance's count of postings including this one. Both are 0 if the posting
    /// changes no balance in this table.
    pub(super) fn post(&mut self, posting: &Posting, number: u64) -> (u64, u32) {
        let (account, currency) = (posting.account, posting.currency);
        if !posting.changes_account() || self.account(account).is_none() {
            return (0, 0);
        }
        if self.changes.are_wanted() {
            let before =
                self.totals_of(account).find(|(of, _)| *of == currency).map_or(0, |(_, total)| total);
            self.changes.push(Change { account, currency, before, after: posting.total() });
        }
        self.set_withheld((account, currency), posting.withheld);
        let Some(balance) = self.balance_mut(account, currency) else { return (0, 0) };
        let (previous, nth) = (balance.last, balance.postings.saturating_add(1));
        *balance = Balance { available: posting.available, last: number + 1, postings: nth, ..*balance };
        if nth.is_multiple_of(CHECKPOINT_INTERVAL) {
            self.checkpoints.entry((account, currency)).or_default().push(number);
        }
        (previous, nth)
    }

    fn set_withheld(&mut self, key: (AccountId, CurrencyId), withheld: Money) {
        if withheld == Money(0) {
            self.withheld.remove(&key)
        } else {
            self.withheld.insert(key, withheld)
        };
    }

    /// Updates a balance after an order has reserved or released funds, which creates no posting.
    pub(super) fn set_funds(
        &mut self,
        account: AccountId,
        currency: CurrencyId,
        available: Money,
        withheld: Money,
    ) {
        self.set_withheld((account, currency), withheld);
        let is_known = self.all_balances(account).any(|(known, _)| known == currency);
        if let Some(balance) = is_known.then(|| self.balance_mut(account, currency)).flatten() {
            balance.available = available;
        }
    }

    /// The first account that was opened for a participant.
    pub(crate) fn first_of(&self, owner: ParticipantId) -> Option<AccountId> {
        self.owned.get(&owner)?.first().map(|index| AccountId(self.first.0 + index))
    }

    /// An account's available and reserved money together, by currency.
    pub(super) fn totals_of(&self, account: AccountId) -> impl Iterator<Item = (CurrencyId, i128)> {
        let total = move |(currency, balance): (_, Balance)| {
            (currency, { balance.available }.0 + self.withheld(account, currency).0)
        };
        self.all_balances(account).map(total)
    }

    /// The accounts of `owner`, or of everybody, in ascending order and without the first `skipped`.
    pub fn in_order(&self, owner: Option<ParticipantId>, skipped: usize) -> impl Iterator<Item = AccountId> {
        let owned = owner.and_then(|owner| self.owned.get(&owner)?.get(skipped..)).unwrap_or_default();
        let all = if owner.is_none() { skipped..self.len() } else { 0..0 };
        // `push` has checked that each index fits.
        owned
            .iter()
            .copied()
            .chain(all.map(|index| index as u32))
            .map(|index| AccountId(self.first.0 + index))
    }

    /// Adds a posting's credit to its balance's total credits, and returns the new total. Returns 0 if the
    /// posting changes no balance in this table.
    pub(super) fn add_credit(&mut self, posting: &Posting) -> u128 {
        if !posting.changes_account() {
            return 0;
        }
        let Some(balance) = self.balance_mut(posting.account, posting.currency) else { return 0 };
        balance.credits = { balance.credits }.wrapping_add(posting.credit());
        balance.credits
    }

    fn balance_mut(&mut self, id: AccountId, currency: CurrencyId) -> Option<&mut Balance> {
        let account = self.account_mut(id)?;
        if { account.currency } == CurrencyId(0) {
            account.currency = currency;
        }
        if { account.currency } != currency {
            return Some(self.other_currencies.entry((id, currency)).or_default());
        }
        // Look the account up again: returning the first borrow would extend it over the branch above.
        self.account_mut(id).map(|account| &mut account.balance)
    }

    /// The reserved balance of a client-opened account.
    pub(super) fn withheld(&self, account: AccountId, currency: CurrencyId) -> Money {
        self.withheld.get(&(account, currency)).copied().unwrap_or_default()
    }

    fn all_balances(&self, id: AccountId) -> impl Iterator<Item = (CurrencyId, Balance)> {
        let first = self.account(id).map(|account| (account.currency, account.balance));
        let first = first.filter(|(currency, _)| *currency != CurrencyId(0));
        let other_currencies = self.other_currencies.range((id, CurrencyId(0))..=(id, CurrencyId(u16::MAX)));
        first.into_iter().chain(other_currencies.map(|((_, currency), balance)| (*currency, *balance)))
    }

    /// The balances of a client-opened account, by currency.
    pub fn funds(&self, account: AccountId) -> Vec<(CurrencyId, Funds)> {
        let of = |(currency, balance): (CurrencyId, Balance)| {
            let withheld = self.withheld(account, currency);
            (currency, Funds { available: balance.available, withheld, credits: balance.credits })
        };
        self.all_balances(account).map(of).collect()
    }

    /// The entry points into an account's postings, one chain per currency.
    pub fn chains(&self, account: AccountId) -> Vec<PostingChain> {
        let of = |(currency, balance): (CurrencyId, Balance)| {
            let checkpoints = self.checkpoints.get(&(account, currency)).cloned().unwrap_or_default();
            PostingChain { currency, last: balance.last, checkpoints }
        };
        self.all_balances(account).map(of).collect()
    }
}

fn account_at(chunks: &[Vec<Account>], index: u32) -> Option<&Account> {
    chunks.get(index as usize / CHUNK_LEN)?.get(index as usize % CHUNK_LEN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::ClOrdId;

    fn opened(account: u32, name: &str, owner: u32) -> AccountOpened {
        let name = AccountName::encode(name.as_bytes()).expect("short");
        let (account, participant) = (AccountId(account), ParticipantId(owner));
        AccountOpened { account, participant, name, request: ClOrdId::default() }
    }

    #[test]
    fn an_account_takes_about_86_bytes() {
        const ACCOUNTS: u32 = 1_000_000;
        let mut accounts = Accounts::default();
        for at in 0..ACCOUNTS {
            accounts.open(&opened(at, &format!("c{at}"), 1));
        }
        let chunks = accounts.chunks.len() * CHUNK_LEN * size_of::<Account>();
        let names: usize = accounts.names.iter().map(HashTable::allocation_size).sum();
        let owned: usize = accounts.owned.values().map(|owned| owned.capacity() * size_of::<u32>()).sum();
        let each = (chunks + names + owned) / ACCOUNTS as usize;
        assert!((76..=91).contains(&each), "{each} bytes: docs/reference/wallet.md has the number");
    }

    #[test]
    fn every_account_is_found_by_its_name_and_listed_by_its_owner() {
        const ACCOUNTS: u32 = 3 * CHUNK_LEN as u32 / 2;
        let mut accounts = Accounts::default();
        accounts.set_seed(7);
        for at in 0..ACCOUNTS {
            accounts.open(&opened(500 + at, &format!("customer-{at}"), at % 3));
        }
        assert_eq!(accounts.len(), ACCOUNTS as usize);
        for at in (0..ACCOUNTS).step_by(97) {
            let name = AccountName::new(format!("customer-{at}").as_bytes()).expect("short");
            assert_eq!(accounts.find(name), Some(AccountId(500 + at)));
            assert_eq!(accounts.owner_of(AccountId(500 + at)), Some(ParticipantId(at % 3)));
        }
        assert_eq!(accounts.find(AccountName::new(b"nobody").expect("short")), None);
        let newest: Vec<_> = accounts.owned_by(ParticipantId(1), u64::MAX).take(2).collect();
        let last = ACCOUNTS - 1 - (ACCOUNTS - 2) % 3;
        let count = u64::from(ACCOUNTS / 3);
        assert_eq!(newest, [(count - 1, AccountId(500 + last)), (count - 2, AccountId(497 + last))]);
        assert_eq!(accounts.owned_by(ParticipantId(1), 1).collect::<Vec<_>>(), [(0, AccountId(501))]);
        assert_eq!(accounts.owned_by(ParticipantId(9), u64::MAX).count(), 0);
    }
}
