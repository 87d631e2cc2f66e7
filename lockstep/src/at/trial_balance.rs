//! `lockstep trial-balance`: every currency and asset by group of accounts, from an engine's state.

use super::document::moment;
use super::{Time, state_at_loggers};
use crate::statement::escape;
use engine::Exchange;
use exchange_control::spreadsheet;
use exchange_control::trial_balance::{Asset, COLUMNS, Group, Row, TrialBalance};
use serde_json::json;
use std::io::{self, Write};
use std::path::PathBuf;
use wire::{AccountId, Nanos};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct TrialBalanceArgs {
    /// A past time in UTC, as in 2026-12-31T23:59:59.999Z. Default: now.
    #[arg(long, value_name = "TIME")]
    at: Option<Time>,
    /// Show the accounts whose names have this prefix as one group. It can be repeated. Other accounts are grouped
    /// by their names up to the first colon.
    #[arg(long, value_name = "PREFIX")]
    group: Vec<String>,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Print CSV.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

impl TrialBalanceArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// No logger responds, the log of that time is missing, or a total is not zero.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let replica =
            state_at_loggers(&self.config, self.at.as_ref().map_or(Nanos(u64::MAX), |time| time.0))?;
        let (exchange, sequence, stamped) =
            (replica.machine(), replica.position().seq.0, moment(replica.stream_state().timestamp()));
        let report = sum(exchange, self.group.clone());
        let rows = report.rows(|asset| describe(exchange, asset).unwrap_or_default());
        if self.json {
            let row = |Row { asset, group, accounts, amounts: [debit, credit, balance] }| json!({ "asset": asset, "group": group, "accounts": accounts, "debit": debit, "credit": credit, "balance": balance });
            let rows: Vec<_> = rows.into_iter().map(row).collect();
            writeln!(
                out,
                "{:#}",
                json!({ "sequence": sequence, "stamped": stamped, "balanced": report.is_balanced(), "rows": rows })
            )?;
        } else if self.csv {
            for line in cells(rows) {
                write!(out, "{}\r\n", line.map(|text| spreadsheet::cell(&text)).join(","))?;
            }
        } else {
            writeln!(out, "after frame {sequence}, stamped {stamped}\n")?;
            write_table(out, &cells(rows))?;
        }
        anyhow::ensure!(
            report.is_balanced(),
            "a total is not zero, so the state is damaged: halt trading, and run `lockstep replay` on each logger's log"
        );
        Ok(())
    }
}

fn sum(exchange: &Exchange, groups: Vec<String>) -> TrialBalance {
    let mut report = TrialBalance::with_groups(groups);
    let mut add = |account: AccountId, asset, balance| {
        let name = exchange.account_name(account).map(|name| exchange.account_string(name).to_string());
        let group = name.map_or(Group::Numbered, |name| report.group_of(&name));
        report.add(asset, group, balance);
    };
    for (account, currency, cash) in exchange.cash_balances() {
        add(account, Asset::Currency(currency), cash.available.0 + cash.withheld.0);
    }
    for (account, instrument, holding) in exchange.holdings() {
        add(account, Asset::Shares(instrument), holding.position);
    }
    for (currency, ..) in exchange.currencies() {
        report.add(Asset::Currency(currency), Group::Fees, exchange.collected(currency).0);
        report.add(Asset::Currency(currency), Group::Bank, -exchange.deposited(currency).0);
    }
    for instrument in exchange.instruments().map(|known| known.terms.instrument) {
        report.add(Asset::Shares(instrument), Group::Bank, -exchange.deposited_shares(instrument));
    }
    report
}

fn describe(exchange: &Exchange, asset: Asset) -> Option<(String, u8)> {
    match asset {
        Asset::Currency(id) => exchange.currency(id).map(|(code, decimals)| (code.to_string(), decimals)),
        Asset::Shares(id) => exchange
            .instrument(id)
            .map(|known| ({ known.terms.symbol }.to_string(), known.terms.quantity_decimals())),
    }
}

/// The header and the rows as text.
fn cells(rows: Vec<Row>) -> Vec<[String; 6]> {
    let line = |Row { asset, group, accounts, amounts: [debit, credit, balance] }| {
        [asset, group, accounts.to_string(), debit, credit, balance]
    };
    [COLUMNS.map(str::to_owned)].into_iter().chain(rows.into_iter().map(line)).collect()
}

fn write_table(out: &mut dyn Write, lines: &[[String; 6]]) -> io::Result<()> {
    let width =
        |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or_default();
    let widths: [usize; 6] = std::array::from_fn(width);
    for [asset, group, numbers @ ..] in lines {
        write!(out, "{asset:<0$}  {1:<2$}", widths[0], escape(group), widths[1])?;
        for (number, width) in numbers.iter().zip(&widths[2..]) {
            write!(out, "  {number:>width$}")?;
        }
        writeln!(out)?;
    }
    Ok(())
}
