//! `lockstep contract show`, and the contracts in the state's document.

use super::document::unquoted;
use super::state_at_loggers;
use super::trial_balance::write_table;
use super::web_node::WebNodeArgs;
use anyhow::Context;
use exchange::Exchange;
use exchange_control::contracts::KnownContract;
use exchange_messages::InstrumentId;
use exchange_messages::contracts::{ContractPosition, ContractState};
use serde_json::{Value, json};
use std::io::Write;
use std::path::PathBuf;
use views::documents;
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
    #[command(flatten)]
    web_node: WebNodeArgs,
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
        let query: Vec<_> = self.symbol.iter().map(|symbol| ("symbol", symbol.as_str())).collect();
        let mut document = match self.web_node.ask(&self.config, "contracts", &query)? {
            Some(document) => document,
            None => self.replay()?,
        };
        if let Some(Value::Array(found)) = document.get_mut("contracts") {
            found.retain(|found| self.state.as_ref().is_none_or(|state| found["state"] == **state));
            found.sort_by_cached_key(|found| [&found["expiry"], &found["symbol"]].map(unquoted));
        }
        if let Some(Value::Array(positions)) = document.get_mut("positions") {
            positions.sort_by_cached_key(|position| {
                let name = unquoted(&position["account"]);
                (name.parse::<u32>().ok(), name)
            });
        }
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

    fn replay(&self) -> anyhow::Result<Value> {
        let replica = state_at_loggers(&self.config, Nanos(u64::MAX))?;
        let exchange = replica.machine();
        let mut all = exchange.contracts().filter_map(|view| Some((view.id, contract(exchange, view.id)?)));
        let Some(symbol) = &self.symbol else {
            return Ok(json!({ "contracts": all.map(|(_, found)| found).collect::<Vec<_>>() }));
        };
        let missing = || format!("SYMBOL: there is no contract {symbol:?}: leave it out to see all");
        let (id, found) = all.find(|(_, found)| found["symbol"] == **symbol).with_context(missing)?;
        Ok(json!({ "contracts": [found], "positions": positions(exchange, id) }))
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
    let known =
        KnownContract { terms, contract: view.contract, question: view.question, result: view.result };
    Some(documents::contract(&known, view.description, view.pool, exchange.currency(terms.currency)?))
}

/// An open position with its entry price and results. The unrealized result is that at the final price if it is known, and
/// otherwise at the price of the last trade.
pub(super) fn position(exchange: &Exchange, id: InstrumentId, position: ContractPosition) -> Option<Value> {
    let (contract, known) = (exchange.contract(id)?.contract, exchange.instrument(id)?);
    let mark = if contract.state >= ContractState::Settling { contract.final_price } else { known.last };
    documents::position(position, &known.terms, mark, exchange.currency(known.terms.currency)?)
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
