//! What open orders reserve, as running totals, so that a balance does not depend on the number of its orders.
//!
//! The totals follow from the open orders, and are not part of a checkpoint.

use crate::state::ExchangeState;
use exchange_control::trial_balance::Asset;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, OrderId};
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use orders::Outcome;
use rustc_hash::FxBuildHasher;

/// An account, and what is reserved in it.
type Key = (AccountId, Asset);

/// The reservations of open orders.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reservations {
    orders: HashMap<OrderId, (Key, i128), FxBuildHasher>,
    /// Totals of zero are removed.
    totals: HashMap<Key, i128, FxBuildHasher>,
}

impl Reservations {
    fn set(&mut self, order: OrderId, reserved: Option<(Key, i128)>) {
        let before = match reserved {
            Some(reserved) => self.orders.insert(order, reserved),
            None => self.orders.remove(&order),
        };
        for (key, amount) in reserved.into_iter().chain(before.map(|(key, amount)| (key, -amount))) {
            match self.totals.entry(key) {
                Entry::Occupied(total) if *total.get() == -amount => _ = total.remove(),
                entry => *entry.or_default() += amount,
            }
        }
    }

    fn total(&self, account: AccountId, asset: Asset) -> i128 {
        self.totals.get(&(account, asset)).copied().unwrap_or(0)
    }
}

impl ExchangeState {
    /// What an order reserves, if it is open and reserves anything.
    fn reservation_of(&self, id: OrderId) -> Option<(Key, i128)> {
        let (_, mut resting) = self.market.books().order(id)?;
        resting.price = self.market_buys.0.get(&id).copied().unwrap_or(resting.price);
        let order = self.attributes.terms_of(&resting.view);
        if let Some(stop_loss) = order.attributes.stop_loss()
            && stop_loss.is_triggered == 0
        {
            resting.price = stop_loss.highest_price(resting.price);
        }
        let terms = &self.orders.instrument(order.terms.instrument)?.terms;
        let asset = self
            .ledger
            .withheld_currency(terms, order.terms.side)
            .map_or(Asset::Shares(terms.instrument), Asset::Currency);
        let amount = if order.is_reduce_only() { 0 } else { self.ledger.needs(terms, &resting) };
        (amount != 0).then_some(((resting.view.account, asset), amount))
    }

    /// Updates the reservation of the order that an event has changed. The books must have applied the event.
    pub(crate) fn update_reservation(&mut self, outcome: &Outcome) {
        if let Outcome::Opened { order, .. }
        | Outcome::Changed { after: order, .. }
        | Outcome::Filled { after: order, .. }
        | Outcome::Done { after: order, .. } = outcome
        {
            self.reservations.set(order.order, self.reservation_of(order.order));
        }
    }

    pub(crate) fn recompute_reservations(&mut self) {
        let mut all = Reservations::default();
        self.orders.open().for_each(|order| all.set(order.view.order, self.reservation_of(order.view.order)));
        self.reservations = all;
    }

    /// The available and reserved balance of a configured or client-opened account, by currency.
    pub fn balances(&self, account: AccountId) -> Vec<(CurrencyId, Money, Money)> {
        if self.ledger.owner_of(account).is_none() {
            let funds = self.wallet.accounts.funds(account).into_iter();
            return funds.map(|(currency, funds)| (currency, funds.available, funds.withheld)).collect();
        }
        let balance = |(currency, Money(total))| {
            let withheld = self.reservations.total(account, Asset::Currency(currency))
                + self.ledger.held(account, currency).0;
            (currency, Money(total - withheld), Money(withheld))
        };
        self.ledger.money_of(account).map(balance).collect()
    }

    /// The money that an account can spend in a currency.
    pub fn available(&self, account: AccountId, currency: CurrencyId) -> Money {
        let balance = self.balances(account).into_iter().find(|(of, ..)| *of == currency);
        balance.map_or(Money(0), |(_, available, _)| available)
    }

    /// The shares of an instrument that are reserved for an account's open sell orders.
    pub fn withheld_shares(&self, account: AccountId, id: InstrumentId) -> i128 {
        self.reservations.total(account, Asset::Shares(id))
    }
}
