//! Tracks debts, which arise when a bust or correction claws back money or shares that were already spent.
//! Since rules version 7.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::trades::Trade;
use wire::command::OperatorAction;
use wire::operators::{Balance, Debt};
use wire::{AttachmentKind, CurrencyId, InstrumentId};
use zerocopy::IntoBytes;

/// The available amount of each balance that a trade affects, for both accounts.
pub(crate) struct Available(Vec<(Balance, i128)>);

impl Exchange {
    /// Captures the available balances that a trade affects. The result is empty if the instrument does not
    /// check funds, since short positions are then allowed.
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

    /// The debts that a bust or correction created or increased: available balances that are negative, and
    /// lower than in `before`.
    pub(crate) fn debts_since(&self, Available(before): &Available) -> Vec<Debt> {
        let debt = |&(of, before): &(Balance, i128)| {
            let after = self.available_of(of);
            (after < before.min(0)).then_some(Debt { of, amount: -after })
        };
        before.iter().filter_map(debt).collect()
    }

    /// Records and reports the debts from a bust or correction, and drops earlier debts that have been
    /// repaid.
    pub(crate) fn record_debts(
        &mut self,
        debts: &[Debt],
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        let unpaid = self.debts.iter().copied().filter(|balance| self.available_of(*balance) < 0);
        self.debts = unpaid.chain(debts.iter().map(|debt| debt.of)).collect();
        if !debts.is_empty() {
            // Report debts in a separate event. The other events go to the buyer and the seller, who must not
            // see each other's balances.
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

/// Attaches the debts to the last event.
pub(crate) fn report_debts(debts: &[Debt], context: &mut CommandContext<'_>) {
    context.events.change_last(|attached| attached.add_bytes(AttachmentKind::Debts, debts.as_bytes()));
}
