//! Tracks debts, which arise when a bust or correction claws back money or shares that were already spent.
//! Since rules version 7.

use crate::Ledger;
use crate::Market;
use exchange_messages::operators::{Balance, Debt};
use exchange_messages::{AccountId, CurrencyId, ExchangeRules, InstrumentId};

/// The available amount of each balance that a trade affects, for both accounts.
pub struct Available(Vec<(Balance, i128)>);

impl Ledger {
    /// Captures the available balances that a trade affects. The result is empty if the instrument does not
    /// check funds, since short positions are then allowed.
    pub fn available_around(&self, market: &impl Market, buyer: AccountId, seller: AccountId) -> Available {
        if !market.is_funded() || !self.rules.reports_debts() {
            return Available(Vec::new());
        }
        let money = |currency| (currency, InstrumentId(0));
        let delivered = if market.has_base() { money(market.base()) } else { (CurrencyId(0), market.id()) };
        let balances = [buyer, seller].into_iter().flat_map(|account| {
            [money(market.currency()), delivered].map(|(currency, instrument)| Balance {
                account,
                currency,
                instrument,
            })
        });
        let count = if buyer == seller { 2 } else { 4 };
        Available(balances.take(count).map(|balance| (balance, self.available_of(balance))).collect())
    }

    fn available_of(&self, Balance { account, currency, instrument }: Balance) -> i128 {
        if currency != CurrencyId(0) {
            return self.accounts.cash(account, currency).available.0;
        }
        let holding = self.accounts.find_holding(account, instrument).map(|id| self.accounts.holding(id));
        holding.map_or(0, |holding| holding.position - i128::from(holding.open_sells.0))
    }

    /// The debts that a bust or correction created or increased: available balances that are negative, and
    /// lower than in `before`.
    pub fn debts_since(&self, Available(before): &Available) -> Vec<Debt> {
        let debt = |&(of, before): &(Balance, i128)| {
            let after = self.available_of(of);
            (after < before.min(0)).then_some(Debt { of, amount: -after })
        };
        before.iter().filter_map(debt).collect()
    }

    /// Records the debts from a bust or correction, and drops earlier debts that have been repaid.
    pub fn record_debts(&mut self, debts: &[Debt]) {
        let unpaid = self.debts.iter().copied().filter(|balance| self.available_of(*balance) < 0);
        self.debts = unpaid.chain(debts.iter().map(|debt| debt.of)).collect();
    }

    /// How many balances are still below zero after a bust or correction.
    #[must_use]
    pub fn unpaid_debts(&self) -> usize {
        self.debts.iter().filter(|balance| self.available_of(**balance) < 0).count()
    }
}
