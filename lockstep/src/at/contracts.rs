//! `lockstep contract show`, and the contracts in the state's document.

use super::document::{decimal, moment, unquoted};
use super::state_at_loggers;
use super::trial_balance::write_table;
use anyhow::Context;
use exchange::Exchange;
use exchange_messages::contracts::{ContractPosition, ContractState};
use exchange_messages::{InstrumentId, Price};
use serde_json::{Value, json};
use std::io::Write;
use std::path::PathBuf;
use wire::Nanos;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct ShowArgs {
    /// Show only this contract, and its positions.
    symbol: Option<String>,
    /// Show only the contracts in this state. Settled ones leave the exchange when the day ends, and stay in the reports.
    #[arg(long, value_parser = ["trading", "ended", "announced", "settling", "settled"], conflicts_with = "symbol")]
    state: Option<String>,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

impl ShowArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// No logger responds, or there is no such contract.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let replica = state_at_loggers(&self.config, Nanos(u64::MAX))?;
        let exchange = replica.machine();
        let mut all = exchange.contracts().filter_map(|view| Some((view.id, contract(exchange, view.id)?)));
        let document = if let Some(symbol) = &self.symbol {
            let missing = || format!("SYMBOL: there is no contract {symbol:?}: leave it out to see all");
            let (id, found) = all.find(|(_, found)| found["symbol"] == **symbol).with_context(missing)?;
            json!({ "contracts": [found], "positions": positions(exchange, id) })
        } else {
            let is_wanted = |found: &Value| self.state.as_ref().is_none_or(|state| found["state"] == **state);
            let mut found: Vec<_> = all.map(|(_, found)| found).filter(is_wanted).collect();
            found.sort_by_cached_key(|found| [&found["expiry"], &found["symbol"]].map(unquoted));
            json!({ "contracts": found })
        };
        if self.json {
            return Ok(writeln!(out, "{document:#}")?);
        }
        // Most contracts have no event, and only a waiting result has a time of payment.
        let is_used = |title: &&str| {
            document["contracts"].as_array().into_iter().flatten().any(|found| !found[*title].is_null())
        };
        let mut titles = vec!["symbol", "description", "state", "expiry", "currency"];
        titles.extend(["event", "payment_time"].into_iter().filter(is_used));
        let texts = titles.len();
        titles.extend(["cap", "final_price", "pool"]);
        write_table(out, &titles, texts, cells(&document["contracts"], &titles))?;
        if self.symbol.is_some() {
            let titles = ["account", "position", "entry_price", "realized", "unrealized"];
            writeln!(out)?;
            write_table(out, &titles, 1, cells(&document["positions"], &titles))?;
        }
        Ok(())
    }
}

fn cells(rows: &Value, columns: &[&str]) -> Vec<Vec<String>> {
    let cell = |value: &Value| if value.is_null() { "-".to_owned() } else { unquoted(value) };
    let line = |row: &Value| columns.iter().map(|column| cell(&row[*column])).collect();
    rows.as_array().into_iter().flatten().map(line).collect()
}

/// A contract's terms, state and pool; `None` for any other instrument.
pub(super) fn contract(exchange: &Exchange, id: InstrumentId) -> Option<Value> {
    let (view, terms) = (exchange.contract(id)?, exchange.instrument(id)?.terms);
    let ((code, decimals), contract) = (exchange.currency(terms.currency)?, view.contract);
    let price = |price: Price| decimal(price.0, terms.price_decimals);
    let time = |time| moment(time).replace(".000000000", "");
    let waiting = view.result.filter(|_| contract.state == ContractState::Ended);
    Some(json!({
        "symbol": terms.symbol.to_string(),
        "description": view.description,
        "event": Some(view.question.event).filter(|event| !event.is_empty()).map(|event| event.to_string()),
        "state": waiting.map_or(contract.state.name(), |_| "announced"),
        "start": Some(view.question.start).filter(|start| *start != Nanos(0)).map(time),
        "wait_seconds": view.question.wait.0.div_ceil(Nanos::SECOND.0),
        "payment_time": waiting.and_then(|result| result.payment_time()).map(time),
        "void": view.result.is_some_and(|result| result.is_void != 0),
        "expiry": time(contract.expiry),
        "currency": code.to_string(),
        "cap": price(contract.cap),
        "final_price": (contract.state >= ContractState::Settling).then_some(contract.final_price).or(waiting.map(|it| it.price)).map(price),
        "pool": decimal(view.pool.0, decimals),
    }))
}

/// An open position with its entry price and results. The unrealized result is that at the final price if it is known, and
/// otherwise at the price of the last trade.
pub(super) fn position(exchange: &Exchange, id: InstrumentId, position: ContractPosition) -> Option<Value> {
    let (contract, known) = (exchange.contract(id)?.contract, exchange.instrument(id)?);
    let (terms, (_, decimals)) = (known.terms, exchange.currency(known.terms.currency)?);
    let price = if contract.state >= ContractState::Settling { contract.final_price } else { known.last };
    (position.size != 0).then(|| {
        let scale = 10_u64.pow((decimals - terms.value_decimals()).into());
        json!({
            "position": decimal(position.size, terms.quantity_decimals()),
            "entry_price": decimal(position.entry_price().0, terms.price_decimals),
            "realized": decimal({ position.realized }.0, decimals),
            "unrealized": decimal(position.unrealized(price, scale).0, decimals),
        })
    })
}

fn positions(exchange: &Exchange, id: InstrumentId) -> Vec<Value> {
    let rows = exchange.positions().filter(|row| row.1 == id).filter_map(|(account, _, held)| {
        let name = exchange.account_name(account).map(|name| exchange.account_string(name).to_string());
        let mut row = position(exchange, id, held)?;
        row["account"] = name.unwrap_or_else(|| account.to_string()).into();
        Some(row)
    });
    rows.collect()
}
