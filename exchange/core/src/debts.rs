//! Debts: a bust or correction takes money or shares back also where they are spent. Rules 7.

use crate::exchange::{CommandContext, Exchange};
use crate::trades::Trade;
use wire::command::OperatorAction;
use wire::operators::{Balance, Debt};
use wire::{AttachmentKind, CurrencyId, InstrumentId};
use zerocopy::IntoBytes;

/// What the accounts of a trade have available of all that it has moved.
pub(crate) struct Available(Vec<(Balance, i128)>);

impl Exchange {
    /// Nothing where short sales are allowed and no money is checked.
    pub(crate) fn available_around(&self, trade: &Trade) -> Available {
        let market = self.instruments.get(trade.instrument).map(|found| found.market);
        let Some(market) = market.filter(|market| market.is_funded() && self.rules.reports_debts()) else {
            return Available(Vec::new());
        };
        let money = |currency| (currency, InstrumentId(0));
        let delivered = if market.has_base() { money(market.base) } else { (CurrencyId(0), market.id) };
        let balances = [trade.buyer.account, trade.seller.account].into_iter().flat_map(|account| {
            [money(market.currency), delivered].map(|(currency, instrument)| Balance {
                account,
                currency,
                instrument,
            })
        });
        let count = if trade.buyer.account == trade.seller.account { 2 } else { 4 };
        Available(balances.take(count).map(|balance| (balance, self.available_of(balance))).collect())
    }

    fn available_of(&self, Balance { account, currency, instrument }: Balance) -> i128 {
        if currency != CurrencyId(0) {
            return self.accounts.cash(account, currency).available.0;
        }
        let holding = self.accounts.find_holding(account, instrument).map(|id| self.accounts.holding(id));
        holding.map_or(0, |holding| holding.position - i128::from(holding.open_sells.0))
    }

    /// The balances that are below zero now, and lower than before.
    pub(crate) fn debts_since(&self, Available(before): &Available) -> Vec<Debt> {
        let debt = |&(of, before): &(Balance, i128)| {
            let after = self.available_of(of);
            (after < before.min(0)).then_some(Debt { of, amount: -after })
        };
        before.iter().filter_map(debt).collect()
    }

    /// Remembers the debts of a bust or correction, and forgets those that are paid.
    pub(crate) fn record_debts(
        &mut self,
        debts: &[Debt],
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        let unpaid = self.debts.iter().copied().filter(|balance| self.available_of(*balance) < 0);
        self.debts = unpaid.chain(debts.iter().map(|debt| debt.of)).collect();
        if !debts.is_empty() {
            // The other events go to the two sides, and neither may see the other's balances.
            self.announce_unchanged_limit(act, context);
            report_debts(debts, context);
        }
    }

    /// How many balances are still below zero after a bust or correction.
    #[must_use]
    pub fn unpaid_debts(&self) -> usize {
        self.debts.iter().filter(|balance| self.available_of(**balance) < 0).count()
    }
}

/// Adds them to the last event.
pub(crate) fn report_debts(debts: &[Debt], context: &mut CommandContext<'_>) {
    context.events.change_last(|attached| attached.add_bytes(AttachmentKind::Debts, debts.as_bytes()));
}
