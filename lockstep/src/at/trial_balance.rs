//! `lockstep trial-balance`: every currency and asset by group of accounts. Balances at a log time come from an
//! engine's state. A period, value dates and positions need the postings, which come from the loggers' events.

use super::books::{days_at_loggers, parse_when};
use super::document::moment;
use super::{Time, state_at_loggers};
use crate::statement::escape;
use exchange::Exchange;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::books::When;
use exchange_control::period_report::{Basis, LatePosting, PeriodRow, Question, Report, Subject, iso};
use exchange_control::spreadsheet;
use exchange_control::trial_balance::{Asset, Group, Row, TrialBalance};
use exchange_messages::AccountId;
use node::Configuration;
use serde_json::{Value, json};
use std::io::{self, Write};
use std::ops::Range;
use std::path::PathBuf;
use tabwriter::{Alignment, TabWriter};
use wire::{Nanos, Outbound};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct TrialBalanceArgs {
    /// A past time with its offset, as in 2026-12-31T23:59:59.999Z. Default: now.
    #[arg(long, value_name = "TIME", group = "end")]
    at: Option<Time>,
    /// The start of a period: a time with its offset, or a day of the books such as 2026-03-01. Shows opening balances, debits, credits and
    /// closing balances. This reads the whole log, as --before and --seq do.
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    from: Option<When>,
    /// In place of --at: the first time or day that does not count, such as 2026-04-01.
    #[arg(long, value_name = "TIME", value_parser = parse_when, group = "end")]
    before: Option<When>,
    /// Count each posting at its value date, if its sender had the right to set one.
    #[arg(long, requires = "end")]
    by_value_date: bool,
    /// Repeat an earlier report: leave out what was booked after its position.
    #[arg(long, value_name = "N")]
    seq: Option<u64>,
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
        let configuration = Configuration::load(&self.config)?;
        let days = days_at_loggers(&self.config);
        let [from, before] =
            [self.from, self.before].map(|when| when.map(|when| days.instant(when)).transpose());
        // `now` is parsed as the maximum time.
        let before = before?.or(self.at.map(|at| at.0.saturating_add(Nanos(1))));
        let question = Question {
            groups: self.group.clone(),
            basis: if self.by_value_date { Basis::ValueDate } else { Basis::LogTime },
            from: from?,
            before: before
                .map(|before| if before == Nanos(u64::MAX) { node::Clock::start().now() } else { before }),
            seq: self.seq.map(Outbound),
        };
        anyhow::ensure!(
            question.before.is_none() || question.from <= question.before,
            "--from is after the end"
        );
        let needs_postings = self.by_value_date || self.from.or(self.before).is_some() || self.seq.is_some();
        let (report, frame) = if needs_postings {
            let sum =
                |_: &mut dyn Write| views::trial_balance_from_events(&configuration, &question, &|| true);
            (progress::show("reading the history", "events", out, sum)?, None)
        } else {
            let replica = state_at_loggers(&self.config, self.at.map_or(Nanos(u64::MAX), |time| time.0))?;
            let (exchange, stamped) = (replica.machine(), replica.stream_state().timestamp());
            let subject = Subject {
                cluster: configuration.name.clone(),
                basis: Basis::LogTime,
                from: None,
                before: question.before.unwrap_or(stamped.saturating_add(Nanos(1))),
                seq: replica.outbound(),
            };
            let describe = |asset| describe(exchange, asset).unwrap_or_default();
            (
                Report::of_balances(subject, &sum(exchange, question.groups), describe),
                Some((replica.position().seq.0, moment(stamped))),
            )
        };
        if self.json {
            let mut document = to_json(&report);
            if let Some((sequence, stamped)) = frame {
                (document["sequence"], document["stamped"]) = (sequence.into(), stamped.into());
            }
            writeln!(out, "{document:#}")?;
        } else if self.csv {
            let (titles, lines) = report.table_with_subject();
            out.write_all(&spreadsheet::table(&titles, lines))?;
        } else {
            if let Some((sequence, stamped)) = frame {
                writeln!(out, "after frame {sequence}, stamped {stamped}")?;
            }
            write_text(out, &report)?;
        }
        anyhow::ensure!(
            report.is_balanced,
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
    // A position in a contract is no asset. The money behind it is in the contract's pool.
    for (account, instrument, holding) in exchange.holdings().filter(|row| !row.1.is_contract()) {
        add(account, Asset::Shares(instrument), holding.position);
    }
    for view in exchange.contracts() {
        if let Some(known) = exchange.instrument(view.id) {
            report.add(Asset::Currency(known.terms.currency), Group::Pools, view.pool.0);
        }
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

fn to_json(report: &Report) -> Value {
    let row = |Row { asset, group, accounts, amounts: [debit, credit, balance] }: &Row| json!({ "asset": asset, "group": group, "accounts": accounts, "debit": debit, "credit": credit, "balance": balance });
    let period_row =
        |PeriodRow { asset, group, amounts: [opening, debits, credits, closing], .. }: &PeriodRow| json!({ "asset": asset, "group": group, "opening": opening, "debits": debits, "credits": credits, "closing": closing });
    let late =
        |LatePosting { seq, booked, value_date, transaction_id, account, asset, amount }: &LatePosting| {
            json!({
                "seq": seq.0, "booked": booked, "value_date": value_date, "transaction_id": transaction_id,
                "account": account, "asset": asset, "amount": amount,
            })
        };
    let Subject { cluster, basis, from, before, seq } = &report.subject;
    json!({
        "cluster": cluster,
        "basis": basis.name(),
        "from": from.map(iso),
        "before": iso(*before),
        "seq": seq.0,
        "balanced": report.is_balanced,
        "rows": report.rows.iter().map(row).collect::<Value>(),
        "period": report.period.iter().flatten().map(period_row).collect::<Value>(),
        "late_count": report.late_count,
        "late_postings": report.late.iter().map(late).collect::<Value>(),
    })
}

fn write_text(out: &mut dyn Write, report: &Report) -> io::Result<()> {
    let Subject { cluster, basis, from, before, seq } = &report.subject;
    let (basis, from) = (
        basis.name().replace('_', " "),
        from.map_or_else(String::new, |from| format!(" from {},", iso(from))),
    );
    writeln!(out, "{cluster} by {basis},{from} before {}, up to seq {seq}\n", iso(*before))?;
    let (titles, lines) = report.table();
    write_table(out, &titles, 2, lines)?;
    if report.late_count > 0 {
        let (count, listed) = (report.late_count, report.late.len());
        writeln!(out, "\n{count} postings were dated into the period after its end. The last {listed}:\n")?;
        let line = |late: &LatePosting| {
            [&late.booked, &late.value_date, &late.transaction_id, &late.account, &late.asset, &late.amount]
                .map(String::clone)
                .to_vec()
        };
        let titles = ["booked", "value_date", "transaction_id", "account", "asset", "amount"];
        write_table(out, &titles, 5, report.late.iter().map(line).collect())?;
    }
    Ok(())
}

/// Writes a table whose first `texts` columns are aligned to the left, and the others to the right.
pub(super) fn write_table(
    out: &mut dyn Write,
    titles: &[&str],
    texts: usize,
    mut lines: Vec<Vec<String>>,
) -> io::Result<()> {
    lines.iter_mut().flatten().for_each(|cell| *cell = escape(cell));
    lines.insert(0, titles.iter().map(|&title| title.to_owned()).collect());
    // A `TabWriter` has one alignment for all its columns.
    let align = |columns: Range<usize>, alignment| {
        let mut text = Vec::new();
        let mut table = TabWriter::new(&mut text).minwidth(0).alignment(alignment);
        for line in &lines {
            writeln!(table, "{}\t", line[columns.clone()].join("\t"))?;
        }
        table.flush()?;
        String::from_utf8(text).map_err(io::Error::other)
    };
    let (left, right) = (align(0..texts, Alignment::Left)?, align(texts..titles.len(), Alignment::Right)?);
    left.lines().zip(right.lines()).try_for_each(|(left, right)| writeln!(out, "{left}{}", right.trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_aligned_to_the_left_and_amounts_to_the_right() {
        let lines = [["USD", "a\tb", "", "-1.50"], ["EUR", "", "7", "12345.00"]];
        let lines = lines.map(|line| line.map(str::to_owned).to_vec()).to_vec();
        let mut out = Vec::new();
        write_table(&mut out, &["asset", "group", "n", "net"], 2, lines).unwrap();
        let expected =
            ["asset  group     n       net", "USD    a\\u0009b        -1.50", "EUR              7  12345.00"];
        assert_eq!(String::from_utf8(out).unwrap().lines().collect::<Vec<_>>(), expected);
    }
}
