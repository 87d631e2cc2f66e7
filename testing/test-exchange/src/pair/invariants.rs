//! What must hold for contracts after every command, and the comparison of their state.

use super::{ACCOUNTS, CURRENCIES, Pair, same};
use crate::support::{OwnedEvent, SentEvent};
use exchange::{EventSink, Exchange, Replica};
use exchange_messages::contracts::ContractState;
use exchange_messages::market::Balances;
use exchange_messages::{AccountId, CurrencyId, EventData, ExchangeEvent, InstrumentId, Money};
use std::collections::{BTreeMap, BTreeSet};
use wire::Event;

/// The account and instrument of an event that can change what an order or a position holds.
fn subject_of(event: &Event<'_>) -> Option<(AccountId, InstrumentId)> {
    let order = match event.stored().ok()? {
        EventData::PositionSettled(body) => return Some((body.account, body.instrument)),
        EventData::Accepted(body) => body.order,
        EventData::Filled(body) => body.order,
        EventData::Cancelled(body) => body.order,
        EventData::Replaced(body) => body.order,
        EventData::Restated(body) => body.order,
        _ => return None,
    };
    Some((order.account, order.terms.instrument))
}

impl Pair {
    /// Replaces the engine by one that is restored from its snapshot.
    pub fn restore_from_snapshot(&mut self) -> Result<(), String> {
        let (replica, mut bytes) = (&self.venue.replica, Vec::new());
        replica.machine().snapshot(&mut bytes).map_err(|error| error.to_string())?;
        let empty = Exchange::new(*replica.machine().limits()).map_err(|error| error.to_string())?;
        let restored = empty.restore(&mut bytes.as_slice()).map_err(|error| error.to_string())?;
        same("digest", "the restored engine", &restored.digest(), &replica.machine().digest())?;
        self.venue.replica = Replica::restore(restored, EventSink::with_capacity(64), replica.checkpoint());
        Ok(())
    }

    fn currency_of(&self, id: InstrumentId) -> Option<CurrencyId> {
        self.model.instrument(id).map(|(terms, ..)| terms.currency)
    }

    /// The money in the engine's pools.
    pub(super) fn pooled(&self, currency: CurrencyId) -> i128 {
        let contracts = self.venue.replica.machine().contracts();
        contracts.filter(|view| self.currency_of(view.id) == Some(currency)).map(|view| view.pool.0).sum()
    }

    /// Checks the engine's state after a command with these events.
    pub(super) fn check_contracts(&mut self, events: &[SentEvent]) -> Result<(), String> {
        if self.model.contracts().next().is_none() {
            return Ok(());
        }
        self.check_pools()?;
        self.check_sums_of_money()?;
        self.check_balances(events)
    }

    /// Sizes sum to zero, a pool is minus the sum of the loans, and settlement leaves it empty.
    fn check_pools(&self) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        for view in exchange.contracts() {
            let outcomes = exchange.contracts().filter(|other| {
                !view.question.event.is_empty() && other.question.event == view.question.event
            });
            let price = |other: exchange::ContractView<'_>| {
                other.result.map_or(other.contract.final_price, |result| result.price).0
            };
            if outcomes.map(price).sum::<i64>() > { view.contract.cap }.0 {
                return Err(format!("the final prices of the event {} exceed its cap", view.question.event));
            }
            let (id, state) = (view.id, view.contract.state);
            let positions =
                exchange.positions().filter(|(_, of, _)| *of == id).map(|(.., position)| position);
            let positions: Vec<_> = positions.collect();
            let unit = self.model.unit_value(id);
            let sizes: i128 = positions.iter().map(|position| i128::from(position.size)).sum();
            let loans: i128 = positions.iter().map(|position| position.loan).sum();
            // In mid-settlement the sizes need not cancel out, and the pool holds what the remaining positions are worth.
            let worth = (sizes * i128::from({ view.contract.final_price }.0) - loans) * unit;
            let holds = view.pool == Money(worth)
                && worth >= 0
                && (sizes == 0 || state == ContractState::Settling)
                && (positions.is_empty() || state != ContractState::Settled);
            if !holds {
                return Err(format!("{id} is {state:?} with the pool {:?} and {positions:?}", view.pool));
            }
        }
        Ok(())
    }

    /// Accounts, pools and fees sum to the deposits.
    fn check_sums_of_money(&self) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        for currency in (1..CURRENCIES).map(CurrencyId) {
            let opened = exchange.opened_accounts().map(|(account, ..)| account);
            let accounts = (1..ACCOUNTS).map(AccountId).chain(opened);
            let cash = accounts.map(|account| exchange.cash(account, currency));
            let owned: i128 = cash.map(|cash| cash.available.0 + cash.withheld.0).sum();
            let sum = owned + self.pooled(currency) + exchange.collected(currency).0;
            same("sum of money", currency, &sum, self.money.get(&currency.0).unwrap_or(&0))?;
        }
        Ok(())
    }

    /// For each account that the command has touched: it reserves what its open orders need, its last event has its
    /// balances if it was opened by name, and it is in debt only if something else than a contract has caused that.
    fn check_balances(&mut self, events: &[SentEvent]) -> Result<(), String> {
        let (exchange, mut attached) = (self.venue.replica.machine(), BTreeMap::new());
        let mut is_all_about_contracts = true;
        for bytes in self.venue.replica.events() {
            let mut bytes = bytes.to_vec();
            wire::event::set_publisher(&mut bytes, wire::event::PublishingEngine::default());
            let event = Event::read(&bytes).map_err(|error| error.to_string())?;
            match subject_of(&event).filter(|(_, id)| id.is_contract()) {
                Some((account, id)) if event.header().copied().is_none() => {
                    let balances = event.attachments().value::<Balances>();
                    attached.extend(self.currency_of(id).map(|currency| ((account, currency), balances)));
                }
                Some(_) => {}
                None => {
                    is_all_about_contracts &= matches!(
                        event.stored(),
                        Ok(EventData::ContractChanged(_) | EventData::PositionSettled(_))
                    );
                }
            }
        }
        let has_fill = events.iter().any(|event| matches!(event.body, OwnedEvent::Filled(_)));
        let mut debtors = BTreeSet::new();
        let opened = exchange.opened_accounts().map(|(account, ..)| account);
        for account in (1..ACCOUNTS).map(AccountId).chain(opened) {
            for currency in (1..CURRENCIES).map(CurrencyId) {
                let cash = exchange.cash(account, currency);
                debtors.extend((cash.available < Money(0)).then_some((account, currency)));
            }
        }
        for (key @ (account, currency), balances) in attached {
            let cash = exchange.cash(account, currency);
            same("cash", key, &(cash.available, cash.withheld), &self.model.cash(account, currency))?;
            if is_all_about_contracts && account.0 >= 1 << 20 {
                let quote = balances.map(|balances| balances.quote);
                same("attached balances", key, &quote, &Some([cash.available, cash.withheld]))?;
            }
            if is_all_about_contracts && has_fill && debtors.contains(&key) && !self.debtors.contains(&key) {
                return Err(format!("a contract has left {key:?} in debt: {cash:?}"));
            }
        }
        self.debtors = debtors;
        Ok(())
    }

    /// Compares the contracts, their books and their positions.
    pub(super) fn compare_contracts(&self) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        let ids: Vec<_> = self.model.contracts().map(|(id, _)| id).collect();
        let listed: BTreeSet<_> = exchange.contracts().map(|view| view.id).collect();
        same("contracts", "the exchange", &Vec::from_iter(listed), &ids)?;
        for id in ids {
            self.compare_instrument(id)?;
            let view = exchange.contract(id).map(|view| (view.contract, view.pool, view.description));
            same("contract", id, &view, &self.model.contract(id))?;
            let question = exchange.contract(id).map(|view| (view.question, view.result));
            same("question", id, &question, &Some(self.model.question(id)))?;
            let own = exchange.positions().filter(|(_, of, _)| *of == id);
            let mut positions: Vec<_> = own.map(|(account, _, position)| (account, position)).collect();
            positions.sort_by_key(|(account, _)| *account);
            same("positions", id, &positions, &self.model.positions_in(id))?;
        }
        Ok(())
    }
}
