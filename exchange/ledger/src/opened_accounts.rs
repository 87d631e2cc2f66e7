//! The store of accounts that clients have opened, indexed by name, with their balances. It is compact enough
//! for tens of millions: an account and its first balance share one cache line, and each additional currency
//! takes most of another.

use super::FIRST_ACCOUNT;
use super::growing_index::GrowingIndex;
use super::growing_list::GrowingList;
use super::shares::Shares;
use crate::accounts::Cash;
use crate::limits::{MAX_CURRENCIES, MAX_PARTICIPANTS};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, CurrencyId, ParticipantId};

/// An account's owner, status and overdraft setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AccountTerms {
    pub(crate) participant: ParticipantId,
    pub(crate) status: AccountStatus,
    pub(crate) overdraft: Overdraft,
}

/// The terms of an account and the currency of its first balance, in four bytes.
#[derive(Clone, Copy, Debug)]
struct PackedTerms(u32);

const CURRENCY_SHIFT: u32 = 20;
const STATUS_SHIFT: u32 = 28;
const OVERDRAFT_BIT: u32 = 1 << 31;

const _: () = assert!(MAX_PARTICIPANTS <= 1 << CURRENCY_SHIFT);
const _: () = assert!(MAX_CURRENCIES <= 1 << (STATUS_SHIFT - CURRENCY_SHIFT));

impl PackedTerms {
    #[inline]
    fn new(terms: AccountTerms, currency: CurrencyId) -> Self {
        let overdraft = if terms.overdraft == Overdraft::Allowed { OVERDRAFT_BIT } else { 0 };
        let status = (terms.status as u32) << STATUS_SHIFT;
        Self(terms.participant.0 | u32::from(currency.0) << CURRENCY_SHIFT | status | overdraft)
    }

    #[inline]
    fn terms(self) -> AccountTerms {
        AccountTerms {
            participant: ParticipantId(self.0 & ((1 << CURRENCY_SHIFT) - 1)),
            status: match self.0 >> STATUS_SHIFT & 7 {
                1 => AccountStatus::Open,
                2 => AccountStatus::ReceiveOnly,
                3 => AccountStatus::Frozen,
                _ => AccountStatus::Closed,
            },
            overdraft: if self.0 & OVERDRAFT_BIT == 0 { Overdraft::Refused } else { Overdraft::Allowed },
        }
    }

    /// The currency of the account's first balance; 0 if it has no balance yet.
    #[inline]
    fn currency(self) -> CurrencyId {
        CurrencyId((self.0 >> CURRENCY_SHIFT) as u16 & ((1 << (STATUS_SHIFT - CURRENCY_SHIFT)) - 1))
    }
}

#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
struct LedgerAccount {
    /// The account's balance in the first currency that it used.
    cash: Cash,
    name: AccountName,
    terms: PackedTerms,
    /// The index of the account's second balance, which starts a linked list, or [`NONE`].
    further: u32,
    /// The number of open holds that would credit this account.
    incoming: u32,
}

const _: () = assert!(size_of::<LedgerAccount>() == 64);

/// Terminates an account's linked list of balances.
const NONE: u32 = u32::MAX;
/// An account index that means "not found".
pub(super) const NO_ACCOUNT: u32 = u32::MAX;

/// A balance in a currency other than the account's first.
#[derive(Clone, Copy, Debug)]
struct FurtherBalance {
    cash: Cash,
    currency: CurrencyId,
    /// The index of the account's next balance, or [`NONE`].
    next: u32,
}

/// The place of an opened account's balance: in the account itself, or in the list of further balances.
#[derive(Clone, Copy, Debug)]
pub(crate) enum OpenedBalance {
    First(usize),
    Further(usize),
}

/// All opened accounts, in id order.
#[derive(Clone, Debug)]
pub(crate) struct LedgerAccounts {
    accounts: GrowingList<LedgerAccount>,
    further: GrowingList<FurtherBalance>,
    names: GrowingIndex,
    /// Slot usage per participant. An account takes one slot, plus one for each currency beyond its first.
    places: Shares,
}

#[inline]
fn position(account: AccountId) -> Option<usize> {
    account.0.checked_sub(FIRST_ACCOUNT.0).map(|at| at as usize)
}

#[inline]
fn number(at: u32) -> AccountId {
    AccountId(FIRST_ACCOUNT.0 + at)
}

impl LedgerAccounts {
    pub(crate) fn new(participants: u32, places: u32) -> Self {
        Self {
            accounts: GrowingList::new(),
            further: GrowingList::new(),
            names: GrowingIndex::new(),
            places: Shares::new(participants, places),
        }
    }

    /// Raises the limits on participants and account slots.
    pub(crate) fn raise(&mut self, participants: u32, places: u32) {
        self.places.raise(participants, places);
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.accounts.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    #[inline]
    pub(crate) fn places(&self) -> &Shares {
        &self.places
    }

    #[inline]
    pub(super) fn find(&self, hash: u64, name: &AccountName) -> Option<AccountId> {
        self.names.find(hash, |at| self.accounts[at as usize].name == *name).map(number)
    }

    /// Adds an account. The caller has checked that its name is new.
    pub(super) fn open(
        &mut self,
        hash: u64,
        name: AccountName,
        participant: ParticipantId,
        hash_of: impl Fn(&AccountName) -> u64,
    ) -> AccountId {
        let at = u32::try_from(self.accounts.len()).expect("there are fewer places");
        let terms = AccountTerms { participant, status: AccountStatus::Open, overdraft: Overdraft::Refused };
        self.accounts.push(LedgerAccount {
            cash: Cash::default(),
            name,
            terms: PackedTerms::new(terms, CurrencyId(0)),
            further: NONE,
            incoming: 0,
        });
        let accounts = &self.accounts;
        self.names.insert(hash, at, |at| hash_of(&accounts[at as usize].name));
        self.places.take(participant);
        number(at)
    }

    /// Rolls back the last [`LedgerAccounts::open`]. The account must have no balance.
    pub(super) fn remove_newest(&mut self, hash: u64) {
        let account = self.accounts.pop().expect("one was opened");
        self.names.remove(hash, u32::try_from(self.accounts.len()).expect("there are fewer places"));
        self.places.release(account.terms.terms().participant);
    }

    /// Rolls back the creation of the newest balance, which must belong to this account and be zero.
    pub(super) fn remove_newest_balance(&mut self, account: AccountId) {
        let found = self.existing(account);
        let (terms, second) = (found.terms.terms(), found.further);
        if second == NONE {
            found.terms = PackedTerms::new(terms, CurrencyId(0));
            return;
        }
        self.further.pop();
        self.places.release(terms.participant);
        let removed = u32::try_from(self.further.len()).expect("there are fewer places");
        if second == removed {
            self.existing(account).further = NONE;
            return;
        }
        let mut before = second as usize;
        while self.further[before].next != removed {
            before = self.further[before].next as usize;
        }
        self.further[before].next = NONE;
    }

    #[inline]
    fn get(&self, account: AccountId) -> Option<&LedgerAccount> {
        self.accounts.get(position(account)?)
    }

    #[inline]
    fn existing(&mut self, account: AccountId) -> &mut LedgerAccount {
        let found = position(account).and_then(|at| self.accounts.get_mut(at));
        found.expect("the caller has found the account")
    }

    #[inline]
    pub(crate) fn name(&self, account: AccountId) -> Option<AccountName> {
        self.get(account).map(|found| found.name)
    }

    #[inline]
    pub(crate) fn terms(&self, account: AccountId) -> Option<AccountTerms> {
        self.get(account).map(|found| found.terms.terms())
    }

    /// Replaces the terms of an existing account.
    pub(crate) fn set_terms(&mut self, account: AccountId, terms: AccountTerms) {
        let found = self.existing(account);
        found.terms = PackedTerms::new(terms, found.terms.currency());
    }

    /// The number of open holds that would credit this account, which must exist.
    #[inline]
    pub(crate) fn incoming(&mut self, account: AccountId) -> &mut u32 {
        &mut self.existing(account).incoming
    }

    /// The balances of an account, in the order of their first use.
    pub(crate) fn balances(&self, account: AccountId) -> impl Iterator<Item = (CurrencyId, Cash)> + Clone {
        let found = self.get(account).filter(|found| found.terms.currency() != CurrencyId(0));
        let first = found.map(|found| (found.terms.currency(), found.cash));
        let further = std::iter::successors(
            found.and_then(|found| self.further.get(found.further as usize)),
            |balance| self.further.get(balance.next as usize),
        );
        first.into_iter().chain(further.map(|balance| (balance.currency, balance.cash)))
    }

    /// An account's money in a currency; `None` if it never had any.
    #[inline(always)]
    pub(crate) fn cash(&self, account: AccountId, currency: CurrencyId) -> Option<Cash> {
        let found = self.get(account)?;
        if found.terms.currency() == currency {
            return Some(found.cash);
        }
        self.further_cash(found.further, currency)
    }

    /// Like [`Self::find_further`], out of line, because most transfers are in an account's first currency.
    #[inline(never)]
    fn further_cash(&self, next: u32, currency: CurrencyId) -> Option<Cash> {
        self.find_further(next, currency).map(|(_, cash)| *cash)
    }

    /// Searches the list of further balances that begins at `next`.
    #[inline(always)]
    fn find_further(&self, mut next: u32, currency: CurrencyId) -> Option<(u32, &Cash)> {
        loop {
            let balance = self.further.get(next as usize)?;
            if balance.currency == currency {
                return Some((next, &balance.cash));
            }
            next = balance.next;
        }
    }

    /// Where an account's money in a currency is stored; `None` if it never had any.
    #[inline(always)]
    pub(crate) fn find_balance(&self, account: AccountId, currency: CurrencyId) -> Option<OpenedBalance> {
        let at = position(account)?;
        let found = self.accounts.get(at)?;
        if found.terms.currency() == currency {
            return Some(OpenedBalance::First(at));
        }
        self.find_further(found.further, currency).map(|(at, _)| OpenedBalance::Further(at as usize))
    }

    #[inline(always)]
    pub(crate) fn balance(&self, balance: OpenedBalance) -> &Cash {
        match balance {
            OpenedBalance::First(at) => &self.accounts[at].cash,
            OpenedBalance::Further(at) => &self.further[at].cash,
        }
    }

    #[inline(always)]
    pub(crate) fn balance_mut(&mut self, balance: OpenedBalance) -> &mut Cash {
        match balance {
            OpenedBalance::First(at) => &mut self.accounts[at].cash,
            OpenedBalance::Further(at) => &mut self.further[at].cash,
        }
    }

    /// Whether the account needs a new balance slot for this currency, but its participant has no capacity
    /// left.
    #[inline]
    pub(crate) fn lacks_place(&self, account: AccountId, currency: CurrencyId) -> bool {
        let Some(found) = self.get(account) else { return false };
        let first = found.terms.currency();
        first != currency
            && first != CurrencyId(0)
            && self.cash(account, currency).is_none()
            && !self.places.has_capacity(found.terms.terms().participant)
    }

    /// An existing account's balance in this currency, created on first use.
    #[inline(always)]
    pub(crate) fn cash_mut(&mut self, account: AccountId, currency: CurrencyId) -> &mut Cash {
        let at = position(account).expect("the caller has found the account");
        let found = &mut self.accounts[at];
        if found.terms.currency() == CurrencyId(0) {
            found.terms = PackedTerms::new(found.terms.terms(), currency);
        }
        if found.terms.currency() == currency {
            return &mut self.accounts[at].cash;
        }
        let at = self.find_or_add_further(at, currency);
        &mut self.further[at as usize].cash
    }

    #[inline(never)]
    fn find_or_add_further(&mut self, account: usize, currency: CurrencyId) -> u32 {
        let (mut last, mut at) = (NONE, self.accounts[account].further);
        while at != NONE {
            let balance = &self.further[at as usize];
            if balance.currency == currency {
                return at;
            }
            (last, at) = (at, balance.next);
        }
        let added = u32::try_from(self.further.len()).expect("there are fewer places");
        self.further.push(FurtherBalance { cash: Cash::default(), currency, next: NONE });
        match last {
            NONE => self.accounts[account].further = added,
            last => self.further[last as usize].next = added,
        }
        self.places.take(self.accounts[account].terms.terms().participant);
        added
    }

    /// All accounts, by number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (AccountId, AccountName, AccountTerms)> + Clone {
        (0..).map(number).zip(self.accounts.iter()).map(|(id, found)| (id, found.name, found.terms.terms()))
    }

    /// Iterates over all balances, ordered by account id, then by when the account first used each currency.
    pub(crate) fn all_balances(&self) -> impl Iterator<Item = (AccountId, CurrencyId, Cash)> + Clone {
        self.iter().flat_map(|(account, ..)| {
            self.balances(account).map(move |(currency, cash)| (account, currency, cash))
        })
    }

    /// For each account, the number of open holds that would credit it.
    pub(super) fn all_incoming(&self) -> impl Iterator<Item = (AccountId, u32)> {
        (0..).map(number).zip(self.accounts.iter()).map(|(account, found)| (account, found.incoming))
    }

    // Prefetching.

    /// Prefetches what [`LedgerAccounts::find`] reads first.
    #[inline]
    pub(super) fn prefetch_index(&self, hash: u64) {
        self.names.prefetch(hash);
    }

    /// The index of the account whose name probably has this hash, or [`NO_ACCOUNT`]. Call `prefetch_index`
    /// earlier, so that the bucket is already cached.
    #[inline]
    pub(super) fn find_probable(&self, hash: u64) -> u32 {
        self.names.find(hash, |_| true).unwrap_or(NO_ACCOUNT)
    }

    /// Prefetches the account at index `at`.
    #[inline]
    pub(super) fn prefetch(&self, at: u32) {
        self.accounts.prefetch(at as usize);
    }

    /// Confirms a guess from `find_probable`: returns the id and terms of the account at index `at`, if it
    /// has this name.
    #[inline(always)]
    pub(super) fn with_terms(&self, at: u32, name: &AccountName) -> Option<(AccountId, AccountTerms)> {
        self.accounts
            .get(at as usize)
            .filter(|found| found.name == *name)
            .map(|found| (number(at), found.terms.terms()))
    }

    /// Confirms a guess from `find_probable`: returns the id of the account at index `at`, if it has this
    /// name.
    #[inline]
    pub(super) fn confirm(&self, at: u32, name: &AccountName) -> Option<AccountId> {
        self.accounts.get(at as usize).filter(|found| found.name == *name).map(|_| number(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::Money;

    #[test]
    fn terms_and_currency_survive_in_four_bytes() {
        for status in AccountStatus::ALL {
            for overdraft in Overdraft::ALL {
                for (participant, currency) in [(0, 0), (1, 255), (MAX_PARTICIPANTS - 1, 1)] {
                    let (participant, currency) = (ParticipantId(participant), CurrencyId(currency));
                    let terms = AccountTerms { participant, status: *status, overdraft: *overdraft };
                    let packed = PackedTerms::new(terms, currency);
                    assert_eq!((packed.terms(), packed.currency()), (terms, currency));
                }
            }
        }
    }

    #[test]
    fn an_account_has_a_balance_for_each_currency_that_it_used() {
        let mut accounts = LedgerAccounts::new(4, 8);
        let name = AccountName::new(b"alice").expect("short");
        let alice = accounts.open(9, name, ParticipantId(2), |_| 9);
        assert_eq!((alice, accounts.find(9, &name)), (FIRST_ACCOUNT, Some(alice)));
        for currency in [5, 3, 5, 7, 3, 7] {
            accounts.cash_mut(alice, CurrencyId(currency)).available.0 += i128::from(currency);
        }
        let balances: Vec<_> =
            accounts.balances(alice).map(|(currency, cash)| (currency.0, cash.available.0)).collect();
        assert_eq!(balances, [(5, 10), (3, 6), (7, 14)]);
        assert_eq!(accounts.cash(alice, CurrencyId(7)).map(|cash| cash.available), Some(Money(14)));
        assert_eq!(accounts.cash(alice, CurrencyId(8)), None);
        assert_eq!(accounts.places().taken(ParticipantId(2)), 3, "the account, and two further currencies");
    }
}
