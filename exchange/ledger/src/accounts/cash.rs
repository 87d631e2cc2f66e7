//! The balances of configured accounts, by account and currency.

use crate::accounts::{Cash, hash};
use crate::limits::Capacity;
use crate::{GrowingIndex, GrowingList};
use exchange_messages::{AccountId, CurrencyId, InstrumentId};
use memory::{prefetch, with_huge_pages};
use std::ops::{Index, IndexMut};

/// Stores balances in a dense array sized for the initial account and currency limits. Balances beyond those
/// limits go into a hash table, so raising a limit moves no data.
#[derive(Clone, Debug)]
pub(crate) struct CashTable {
    /// The dense array, indexed by account, then currency.
    balances: Vec<Cash>,
    /// The number of currencies per account in `balances`.
    currencies: usize,
    further: GrowingList<FurtherBalance>,
    index: GrowingIndex,
}

#[derive(Clone, Copy, Debug)]
struct FurtherBalance {
    account: AccountId,
    currency: CurrencyId,
    cash: Cash,
}

/// The balance of an account that never had money in a currency.
const NOTHING: Cash = Cash::NONE;

#[inline]
fn hash_of(account: AccountId, currency: CurrencyId) -> u64 {
    hash(account, InstrumentId(u32::from(currency.0)))
}

impl CashTable {
    pub(crate) fn new(limits: &Capacity) -> Self {
        let (accounts, currencies) = (limits.accounts as usize, limits.currencies as usize);
        Self {
            balances: with_huge_pages(vec![NOTHING; accounts * currencies]),
            currencies,
            further: GrowingList::new(),
            index: GrowingIndex::new(),
        }
    }

    /// The balance's index in the dense array; `None` if it is beyond the initial limits.
    #[inline(always)]
    pub(crate) fn position(&self, account: AccountId, currency: CurrencyId) -> Option<usize> {
        let currency = usize::from(currency.0);
        // This cannot overflow, because both factors fit in 32 bits.
        let at = (account.0 as usize).wrapping_mul(self.currencies).wrapping_add(currency);
        (currency < self.currencies && at < self.balances.len()).then_some(at)
    }

    /// The balance at an index returned by [`CashTable::position`].
    #[inline(always)]
    pub(crate) fn at(&self, position: usize) -> &Cash {
        &self.balances[position]
    }

    #[inline(always)]
    pub(crate) fn at_mut(&mut self, position: usize) -> &mut Cash {
        &mut self.balances[position]
    }

    #[cold]
    fn find_further(&self, account: AccountId, currency: CurrencyId) -> Option<u32> {
        self.index.find(hash_of(account, currency), |at| {
            let found = &self.further[at as usize];
            (found.account, found.currency) == (account, currency)
        })
    }

    #[cold]
    fn find_or_add_further(&mut self, account: AccountId, currency: CurrencyId) -> &mut Cash {
        let found = self.find_further(account, currency);
        let at = found.unwrap_or_else(|| {
            let added = u32::try_from(self.further.len()).expect("the limits give fewer than 2^28");
            self.further.push(FurtherBalance { account, currency, cash: NOTHING });
            let further = &self.further;
            self.index.insert(hash_of(account, currency), added, |at| {
                let FurtherBalance { account, currency, .. } = further[at as usize];
                hash_of(account, currency)
            });
            added
        });
        &mut self.further[at as usize].cash
    }

    /// Prefetches a balance.
    #[inline]
    pub(crate) fn prefetch(&self, account: AccountId, currency: CurrencyId) {
        prefetch(&self.balances, account.0 as usize * self.currencies + usize::from(currency.0));
    }
}

impl Index<(AccountId, CurrencyId)> for CashTable {
    type Output = Cash;

    #[inline(always)]
    fn index(&self, (account, currency): (AccountId, CurrencyId)) -> &Cash {
        match self.position(account, currency) {
            Some(at) => &self.balances[at],
            None => {
                self.find_further(account, currency).map_or(&NOTHING, |at| &self.further[at as usize].cash)
            }
        }
    }
}

impl IndexMut<(AccountId, CurrencyId)> for CashTable {
    #[inline(always)]
    fn index_mut(&mut self, (account, currency): (AccountId, CurrencyId)) -> &mut Cash {
        match self.position(account, currency) {
            Some(at) => &mut self.balances[at],
            None => self.find_or_add_further(account, currency),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::Money;

    #[test]
    fn each_account_has_its_own_balance_in_each_currency_within_the_first_limits_and_beyond() {
        let mut cash = CashTable::new(&Capacity {
            accounts: 4,
            currencies: 3,
            participants: 1,
            instruments: 1,
            holdings: 1,
            names: 1,
        });
        let all = || (1..9).flat_map(|account| (1..7).map(move |currency| (account, currency)));
        for (account, currency) in all() {
            let of = (AccountId(account), CurrencyId(currency));
            assert_eq!(cash[of], NOTHING);
            cash[of].available = Money(i128::from(account * 100) + i128::from(currency));
        }
        for (account, currency) in all() {
            let found = cash[(AccountId(account), CurrencyId(currency))].available;
            assert_eq!(found.0, i128::from(account * 100) + i128::from(currency));
        }
    }
}
