//! The state of the exchange as a JSON document, and as text.

use super::contracts;
use crate::statement::escape;
use app::Replica;
use exchange::{BookView, Exchange, LevelView};
use exchange_messages::calendar::Date;
use exchange_messages::terms::{InstrumentTerms, Side};
use exchange_messages::{AccountId, Price, Qty};
pub(crate) use fix::amount::format as decimal;
use serde_json::{Map, Value, json};
use std::fmt::Write as _;
use wire::Nanos;

/// Builds the JSON document: the log position, each order book to a depth of `levels`, and each account's
/// balances.
#[must_use]
pub fn build(replica: &Replica<Exchange>, levels: usize) -> Value {
    let (exchange, at) = (replica.machine(), replica.position());
    let books = exchange.instruments().map(|known| {
        let terms = known.terms;
        let side = |side| -> Vec<Value> {
            let book = exchange.book(terms.instrument);
            let levels = book.iter().flat_map(|book: &BookView<'_>| book.levels(side)).take(levels);
            levels.map(|level| self::level(&level, &terms)).collect()
        };
        let mut book = json!({
            "symbol": terms.symbol.to_string(),
            "phase": words(&format!("{:?}", terms.phase)),
            "last": (known.last != Price(0)).then(|| decimal(known.last.0, terms.price_decimals)),
            "bids": side(Side::Buy),
            "offers": side(Side::Sell),
        });
        if let Some(contract) = contracts::contract(exchange, terms.instrument) {
            book["contract"] = contract;
        }
        book
    });
    let books: Vec<Value> = books.collect();
    let mut document = json!({
        "epoch": at.epoch.0,
        "sequence": at.seq.0,
        "chain": format!("{:016x}", at.chain.0),
        "stamped": moment(replica.stream_state().timestamp()),
    });
    // `json!` would copy them, and they can take hundreds of megabytes.
    document["books"] = books.into();
    document["accounts"] = accounts(exchange, |_| true).into();
    document
}

/// The cash balances and positions of the accounts that `is_wanted` selects. Accounts that never had either
/// are omitted.
pub(super) fn accounts(exchange: &Exchange, is_wanted: impl Fn(AccountId) -> bool) -> Vec<Value> {
    let mut accounts = std::collections::BTreeMap::<u32, [Map<String, Value>; 2]>::new();
    for (account, currency, cash) in exchange.cash_balances().filter(|row| is_wanted(row.0)) {
        let Some((code, decimals)) = exchange.currency(currency) else { continue };
        let money = json!({
            "available": decimal(cash.available.0, decimals),
            "withheld": decimal(cash.withheld.0, decimals),
        });
        accounts.entry(account.0).or_default()[0].insert(code.to_string(), money);
    }
    for (account, instrument, holding) in exchange.holdings().filter(|row| is_wanted(row.0)) {
        let Some(known) = exchange.instrument(instrument) else { continue };
        let mut shares = json!({
            "position": decimal(holding.position, known.terms.quantity_decimals()),
            "open_buys": quantity(holding.open_buys, &known.terms),
            "open_sells": quantity(holding.open_sells, &known.terms),
        });
        if instrument.is_contract()
            && let Some(Value::Object(results)) =
                contracts::position(exchange, instrument, exchange.position(account, instrument))
        {
            results.into_iter().for_each(|(name, value)| shares[name] = value);
        }
        accounts.entry(account.0).or_default()[1].insert({ known.terms.symbol }.to_string(), shares);
    }
    let accounts = accounts.into_iter().map(|(account, [money, positions])| {
        Value::from_iter([
            ("account", Value::from(account)),
            ("money", money.into()),
            ("positions", positions.into()),
        ])
    });
    accounts.collect()
}

fn level(level: &LevelView, terms: &InstrumentTerms) -> Value {
    json!({
        "price": decimal(level.price.0, terms.price_decimals),
        "quantity": quantity(level.qty, terms),
        "hidden": quantity(level.hidden, terms),
        "orders": level.orders,
    })
}

/// A quantity as JSON: a number, or a decimal string if the instrument allows fractions.
fn quantity(qty: Qty, terms: &InstrumentTerms) -> Value {
    match terms.quantity_decimals() {
        0 => qty.0.into(),
        decimals => decimal(qty.0, decimals).into(),
    }
}

/// Formats a timestamp as ISO 8601 with nanosecond precision.
pub(crate) fn moment(at: Nanos) -> String {
    let (seconds, nanos) = (at.0 / Nanos::SECOND.0 % 86_400, at.0 % Nanos::SECOND.0);
    format!(
        "{}T{:02}:{:02}:{:02}.{nanos:09}Z",
        Date::of(at),
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60
    )
}

/// Converts the name of an enum variant into words.
fn words(name: &str) -> String {
    let lower = |letter: char| letter.to_ascii_lowercase();
    let parts = name.char_indices().flat_map(|(at, letter)| {
        let blank = (at > 0 && letter.is_ascii_uppercase()).then_some(' ');
        blank.into_iter().chain([lower(letter)])
    });
    parts.collect()
}

/// Formats the document as text.
#[must_use]
pub fn to_text(document: &Value) -> String {
    fn list(value: &Value) -> &[Value] {
        value.as_array().map_or(&[], Vec::as_slice)
    }
    let mut text = format!(
        "after frame {} of epoch {} (chain {}), stamped {}\n",
        document["sequence"],
        document["epoch"],
        unquoted(&document["chain"]),
        unquoted(&document["stamped"])
    );
    // Writing to a string does not fail.
    for book in list(&document["books"]) {
        let last = book["last"].as_str().map_or_else(String::new, |last| format!(", last {last}"));
        let _ = writeln!(text, "\n{}: {}{last}", unquoted(&book["symbol"]), unquoted(&book["phase"]));
        if let Some(contract) = book.get("contract") {
            let [description, state, cap, pool, currency] =
                ["description", "state", "cap", "pool", "currency"]
                    .map(|name| escape(&unquoted(&contract[name])));
            let _ = writeln!(text, "contract: {state}, cap {cap}, pool {pool} {currency}: {description}");
        }
        let (bids, offers) = (list(&book["bids"]), list(&book["offers"]));
        if bids.is_empty() && offers.is_empty() {
            continue;
        }
        let _ = writeln!(
            text,
            "{:>8}{:>14}{:>16} | {:<16}{:<14}ORDERS",
            "ORDERS", "QUANTITY", "BID", "OFFER", "QUANTITY"
        );
        for at in 0..bids.len().max(offers.len()) {
            let cell = |side: &[Value], key: &str| {
                side.get(at).map_or_else(String::new, |level| unquoted(&level[key]))
            };
            let (bid, offer) = (|key| cell(bids, key), |key| cell(offers, key));
            let line = format!(
                "{:>8}{:>14}{:>16} | {:<16}{:<14}{}",
                bid("orders"),
                bid("quantity"),
                bid("price"),
                offer("price"),
                offer("quantity"),
                offer("orders")
            );
            let _ = writeln!(text, "{}", line.trim_end());
        }
    }
    for account in list(&document["accounts"]) {
        let _ = writeln!(text, "\naccount {}", account["account"]);
        text += &balances_text(account);
    }
    text
}

pub(super) fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A line for each currency and instrument of an account.
pub(super) fn balances_text(account: &Value) -> String {
    let mut text = String::new();
    for (code, money) in account["money"].as_object().into_iter().flatten() {
        let (available, withheld) = (unquoted(&money["available"]), unquoted(&money["withheld"]));
        let _ = writeln!(text, "  {code:<16} {available} available, {withheld} reserved");
    }
    for (symbol, shares) in account["positions"].as_object().into_iter().flatten() {
        let (buys, sells) = (unquoted(&shares["open_buys"]), unquoted(&shares["open_sells"]));
        let entry = shares["entry_price"].as_str().map_or_else(String::new, |price| format!(" at {price}"));
        let _ = writeln!(
            text,
            "  {symbol:<16} {}{entry}, open to buy {buys}, to sell {sells}",
            unquoted(&shares["position"])
        );
    }
    text
}
