//! The state of the exchange as a JSON document, and as text.

use super::contracts;
use crate::statement::escape;
use app::Replica;
use exchange::{BookView, Exchange, LevelView};
use exchange_messages::terms::{InstrumentTerms, Side};
use exchange_messages::{AccountId, Price};
pub(crate) use fix::amount::format as decimal;
use serde_json::{Value, json};
use std::fmt::Write as _;
pub(crate) use views::documents::moment;
use views::documents::{Account, Holding, quantity};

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
    document["accounts"] = accounts(exchange, None).into();
    document
}

/// The cash balances and positions of all accounts that ever had either, or `only` of one. That one is shown without its
/// empty holdings, as a web node shows it.
pub(super) fn accounts(exchange: &Exchange, only: Option<AccountId>) -> Vec<Value> {
    let is_wanted = |account| only.is_none_or(|only| only == account);
    let mut accounts = std::collections::BTreeMap::<AccountId, Account>::new();
    for (account, currency, cash) in exchange.cash_balances().filter(|row| is_wanted(row.0)) {
        let Some(currency) = exchange.currency(currency) else { continue };
        accounts.entry(account).or_default().add_money(currency, cash.available, cash.withheld);
    }
    for (account, instrument, held) in exchange.holdings().filter(|row| is_wanted(row.0)) {
        let Some(known) = exchange.instrument(instrument) else { continue };
        let results = instrument.is_contract().then(|| exchange.position(account, instrument));
        let results = results.and_then(|position| contracts::position(exchange, instrument, position));
        let holding = Holding {
            position: held.position,
            open_buys: held.open_buys,
            open_sells: held.open_sells,
            results,
        };
        if only.is_none() || !holding.is_empty() {
            accounts.entry(account).or_default().add_holding(&known.terms, holding);
        }
    }
    accounts.into_iter().map(|(account, document)| document.finish(account)).collect()
}

fn level(level: &LevelView, terms: &InstrumentTerms) -> Value {
    json!({
        "price": decimal(level.price.0, terms.price_decimals),
        "quantity": quantity(level.qty, terms),
        "hidden": quantity(level.hidden, terms),
        "orders": level.orders,
    })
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
