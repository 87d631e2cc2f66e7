//! The invariants of the ledger.

use super::Outcome;
use crate::Ledger;
use exchange_messages::terms::AccountStatus;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, ParticipantId};
use std::collections::BTreeMap;
use wire::Seq;

/// A violated invariant of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// An account's reserved balance differs from what its open orders and holds need.
    #[error(
        "account {account} has {withheld} reserved in currency {currency}, its open orders and holds need {needed}"
    )]
    Withheld {
        /// The account that has the balance.
        account: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// The reserved amount.
        withheld: Money,
        /// The amount that its orders and holds need.
        needed: Money,
    },
    /// An open hold is not found by its id, or has no amount.
    #[error("the hold of command {request} is not found by its id, or reserves nothing")]
    Hold {
        /// The sequence number of the command that placed the hold.
        request: Seq,
    },
    /// A ledger account cannot be found by name, or its count of incoming holds is wrong.
    #[error("account {account} is not found by its name, or counts other holds than there are")]
    Account {
        /// The id of the account.
        account: AccountId,
    },
    /// A count that the ledger keeps is wrong.
    #[error("the ledger keeps a wrong count: {what}")]
    Count {
        /// Which count is wrong.
        what: &'static str,
    },
    /// Money was created or lost.
    #[error("{found} of currency {currency} are in the exchange, {moved} were deposited")]
    Money {
        /// The currency.
        currency: CurrencyId,
        /// The sum of all balances and fees.
        found: Money,
        /// Deposits less withdrawals.
        moved: Money,
    },
}

impl Ledger {
    /// Checks the ledger's invariants, in time proportional to its size. `needs` is what the caller's open orders
    /// reserve in each balance, and `currency_of` gives the currency of a contract.
    pub fn audit(
        &self,
        needs: BTreeMap<(AccountId, CurrencyId), i128>,
        currency_of: impl Fn(InstrumentId) -> CurrencyId,
    ) -> Result<(), Violation> {
        self.audit_reservations(needs)?;
        self.audit_holds()?;
        self.audit_money(currency_of)
    }

    /// Checks that each balance reserves exactly what its orders and holds need.
    fn audit_reservations(
        &self,
        mut needs: BTreeMap<(AccountId, CurrencyId), i128>,
    ) -> Result<(), Violation> {
        for hold in self.holds.iter() {
            *needs.entry((hold.debit, hold.currency)).or_default() += hold.amount.0;
        }
        for (account, currency, cash) in self.all_balances() {
            let needed = Money(needs.get(&(account, currency)).copied().unwrap_or_default());
            if cash.withheld != needed {
                return Err(Violation::Withheld { account, currency, withheld: cash.withheld, needed });
            }
        }
        Ok(())
    }

    /// Checks that money was neither created nor lost. In each currency, all balances and pools plus the collected
    /// fees (the house account `fees`) must equal deposits less withdrawals (owed by the house account `bank`).
    fn audit_money(&self, currency_of: impl Fn(InstrumentId) -> CurrencyId) -> Result<(), Violation> {
        let mut found: BTreeMap<CurrencyId, i128> = BTreeMap::new();
        for (_, currency, cash) in self.all_balances() {
            *found.entry(currency).or_default() += cash.available.0 + cash.withheld.0;
        }
        for (id, listed) in &self.accounts.contracts.listed {
            *found.entry(currency_of(*id)).or_default() += listed.pool.0;
        }
        for (currency, defined) in self.accounts.currencies() {
            let found = Money(found.get(&currency).copied().unwrap_or_default() + defined.collected.0);
            if found != defined.moved {
                return Err(Violation::Money { currency, found, moved: defined.moved });
            }
        }
        Ok(())
    }

    /// Checks the holds, their idempotency keys and each participant's slot counts.
    fn audit_holds(&self) -> Result<(), Violation> {
        let opened = &self.accounts.opened;
        let mut incoming: BTreeMap<AccountId, u32> = BTreeMap::new();
        let mut held: BTreeMap<ParticipantId, u32> = BTreeMap::new();
        let mut timed = 0;
        for hold in self.holds.iter() {
            *incoming.entry(hold.credit).or_default() += 1;
            *held.entry(hold.participant).or_default() += 1;
            timed += usize::from(self.holds.expires(hold).0 != 0);
            let known = self.find_id(hold.participant, &hold.id);
            let is_known =
                known.is_some_and(|used| used.first == hold.first && used.outcome == Outcome::Executed);
            if !is_known || hold.amount.0 <= 0 {
                return Err(Violation::Hold { request: hold.first });
            }
        }
        if timed != self.holds.timed() {
            return Err(Violation::Count { what: "the number of holds that expire" });
        }
        let receives = |account: &AccountId| {
            opened.terms(*account).is_some_and(|terms| terms.status == AccountStatus::ReceiveOnly)
        };
        if let Some(account) = self.moved.keys().find(|account| !receives(account)) {
            return Err(Violation::Account { account: *account });
        }
        let mut places: BTreeMap<ParticipantId, u32> = BTreeMap::new();
        for (account, name, terms) in opened.iter() {
            let currencies = opened.balances(account).count();
            *places.entry(terms.participant).or_default() +=
                u32::try_from(currencies.max(1)).unwrap_or(u32::MAX);
            // Looking up millions of names takes about a second, so do it only in debug builds.
            if cfg!(debug_assertions) && self.find_opened(&name) != Some(account) {
                return Err(Violation::Account { account });
            }
        }
        for (counts, shares) in [(&places, opened.places()), (&held, self.holds.shares())] {
            let is_equal = counts.iter().all(|(participant, count)| shares.taken(*participant) == *count);
            if !is_equal || counts.values().sum::<u32>() != shares.total() {
                return Err(Violation::Count { what: "the places of a participant" });
            }
        }
        let kept = self.accounts.all_incoming().chain(opened.all_incoming());
        for (account, kept) in kept.filter(|(_, kept)| *kept != 0) {
            if incoming.remove(&account) != Some(kept) {
                return Err(Violation::Account { account });
            }
        }
        match incoming.first_key_value() {
            Some((account, _)) => Err(Violation::Account { account: *account }),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Capacity;

    /// The other tests rely on the audit to notice a broken ledger.
    #[test]
    fn a_broken_invariant_is_found() {
        let capacity =
            Capacity { participants: 4, accounts: 4, currencies: 2, instruments: 1, holdings: 4, names: 8 };
        let mut ledger = Ledger::new(&capacity);
        assert_eq!(ledger.audit_holds(), Ok(()));
        let (account, transit) = (AccountId(1 << 20), AccountId((1 << 20) + 1));
        ledger.moved.insert(account, transit);
        assert_eq!(
            ledger.audit_holds(),
            Err(Violation::Account { account }),
            "an account that was never opened has moved"
        );
    }
}
