//! Accounts and contracts as the JSON that `lockstep at`, `balance` and `contract show` print.
//!
//! The command line fills these from an engine's state, and a web node from its views, so both spell them alike.

use crate::ExchangeState;
use crate::contracts::{ListedContract, PositionRecord};
use decimals::amount::format as decimal;
use exchange_control::contracts::KnownContract;
use exchange_messages::contracts::{ContractPosition, ContractState};
use exchange_messages::terms::{Checks, InstrumentTerms, Side};
use exchange_messages::{AccountId, CurrencyCode, InstrumentId, Money, Price, Qty};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use wire::Nanos;

/// A currency's code and decimals.
pub type Currency = (CurrencyCode, u8);

/// A timestamp in ISO 8601, with nanoseconds.
#[must_use]
pub fn moment(at: Nanos) -> String {
    let time = jiff::Timestamp::from_nanosecond(at.0.into());
    format!("{:.9}", time.expect("64 bits of nanoseconds end before the year 9999"))
}

/// A quantity: a number, or a decimal string if the instrument allows fractions.
#[must_use]
pub fn quantity(qty: Qty, terms: &InstrumentTerms) -> Value {
    match terms.quantity_decimals() {
        0 => qty.0.into(),
        decimals => decimal(qty.0, decimals).into(),
    }
}

/// A contract's terms, state and pool.
#[must_use]
pub fn contract(known: &KnownContract, description: &str, pool: Money, (code, decimals): Currency) -> Value {
    let KnownContract { terms, contract, question, result } = *known;
    let price = |price: Price| decimal(price.0, terms.price_decimals);
    let time = |time| moment(time).replace(".000000000", "");
    let waiting = result.filter(|_| contract.state == ContractState::Ended);
    let final_price = (contract.state >= ContractState::Settling).then_some(contract.final_price);
    json!({
        "symbol": terms.symbol.to_string(),
        "description": description,
        "event": Some(question.event).filter(|event| !event.is_empty()).map(|event| event.to_string()),
        "state": waiting.map_or(contract.state.name(), |_| "announced"),
        "start": Some(question.start).filter(|start| *start != Nanos(0)).map(time),
        "wait_seconds": question.wait.0.div_ceil(Nanos::SECOND.0),
        "payment_time": waiting.and_then(|result| result.payment_time()).map(time),
        "void": result.is_some_and(|result| result.is_void != 0),
        "expiry": time(contract.expiry),
        "currency": code.to_string(),
        "cap": price(contract.cap),
        "final_price": final_price.or(waiting.map(|it| it.price)).map(price),
        "pool": decimal(pool.0, decimals),
    })
}

/// A position with its entry price and its results at the price `mark`; `None` if it is closed.
#[must_use]
pub fn position(
    position: ContractPosition,
    terms: &InstrumentTerms,
    mark: Price,
    (_, decimals): Currency,
) -> Option<Value> {
    (position.size != 0).then(|| {
        let scale = 10_u64.pow((decimals - terms.value_decimals()).into());
        json!({
            "position": decimal(position.size, terms.quantity_decimals()),
            "entry_price": decimal(position.entry_price().0, terms.price_decimals),
            "realized": decimal({ position.realized }.0, decimals),
            "unrealized": decimal(position.unrealized(mark, scale).0, decimals),
        })
    })
}

/// What an account has of an instrument.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Holding {
    /// The position, which is negative if it is short.
    pub position: i128,
    /// The open quantity of its buy orders.
    pub open_buys: Qty,
    /// The open quantity of its sell orders.
    pub open_sells: Qty,
    /// In a contract, the result of [`position`].
    pub results: Option<Value>,
}

impl Holding {
    /// Whether it has neither a position nor an open order.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Collects an account's money and holdings.
#[derive(Debug, Default)]
pub struct Account {
    money: Map<String, Value>,
    positions: Map<String, Value>,
}

impl Account {
    /// Adds the balance in a currency.
    pub fn add_money(&mut self, (code, decimals): Currency, available: Money, withheld: Money) {
        let money =
            json!({ "available": decimal(available.0, decimals), "withheld": decimal(withheld.0, decimals) });
        self.money.insert(code.to_string(), money);
    }

    /// Adds a holding.
    pub fn add_holding(&mut self, terms: &InstrumentTerms, holding: Holding) {
        let mut shares = json!({
            "position": decimal(holding.position, terms.quantity_decimals()),
            "open_buys": quantity(holding.open_buys, terms),
            "open_sells": quantity(holding.open_sells, terms),
        });
        if let Some(Value::Object(results)) = holding.results {
            results.into_iter().for_each(|(name, value)| shares[name] = value);
        }
        self.positions.insert({ terms.symbol }.to_string(), shares);
    }

    /// The document of the account with this number.
    #[must_use]
    pub fn finish(self, account: AccountId) -> Value {
        // `json!` would copy the maps.
        Value::from_iter([
            ("account", Value::from(account.0)),
            ("money", self.money.into()),
            ("positions", self.positions.into()),
        ])
    }
}

/// The documents of the views. Each is `None` only if a contract's currency was never defined.
impl ExchangeState {
    fn currency_of(&self, id: exchange_messages::CurrencyId) -> Option<Currency> {
        self.ledger.currency(id).map(|currency| (currency.code, currency.decimals))
    }

    /// See [`contract`].
    pub fn contract_document(&self, listed: &ListedContract) -> Option<Value> {
        Some(contract(
            &listed.known(),
            &listed.description,
            listed.pool,
            self.currency_of(listed.terms.currency)?,
        ))
    }

    /// See [`position`].
    pub fn position_document(&self, record: &PositionRecord) -> Option<Value> {
        let terms = &self.ledger.contracts.get(record.instrument)?.terms;
        position(record.position, terms, self.valued(record).price, self.currency_of(terms.currency)?)
    }

    /// An account with its money and the holdings that are not empty.
    pub fn account_document(&self, account: AccountId) -> Option<Value> {
        let (mut document, mut holdings) = (Account::default(), BTreeMap::<InstrumentId, Holding>::new());
        for (currency, available, withheld) in self.balances(account) {
            document.add_money(self.currency_of(currency)?, available, withheld);
        }
        for (instrument, shares) in self.ledger.shares_of(account) {
            holdings.entry(instrument).or_default().position = shares;
        }
        if let Some(owner) = self.wallet.owner_of(&self.ledger, account) {
            let positions = self.positions_of(owner, (account, InstrumentId(0)));
            for record in positions.take_while(|record| { record.account } == account) {
                let holding = holdings.entry(record.instrument).or_default();
                (holding.position, holding.results) =
                    (record.position.size.into(), self.position_document(&record));
            }
            for order in self
                .open_orders_within(owner)
                .map(|order| order.view)
                .filter(|view| { view.account } == account)
            {
                let holding = holdings.entry(order.terms.instrument).or_default();
                let open = if order.terms.side == Side::Buy {
                    &mut holding.open_buys
                } else {
                    &mut holding.open_sells
                };
                open.0 += { order.leaves }.0;
            }
        }
        for (instrument, holding) in holdings.into_iter().filter(|(_, holding)| !holding.is_empty()) {
            // The engine keeps no holdings of an instrument without checks.
            let terms = self.orders.instrument(instrument).map(|found| found.terms);
            if let Some(terms) = terms.filter(|terms| terms.checks != Checks::None) {
                document.add_holding(&terms, holding);
            }
        }
        Some(document.finish(account))
    }
}
