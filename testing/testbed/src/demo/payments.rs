//! `lockstep demo --payments`: buyers pay while all that they need is killed at random, and every cent is explained.

use super::DemoArgs;
use crate::goals::{Goals, Weight};
use crate::payments::{self, PaymentReport, PaymentTrial};
use anyhow::ensure;
use launcher::{LocalCluster, binaries_beside_this_one};
use node::Shutdown;
use std::io::Write;
use std::path::Path;
use wire::Nanos;

/// Differences of one kind that are listed.
const MOST_LINES: usize = 10;

/// Runs the payments, and reports.
pub(super) fn run(
    args: &DemoArgs,
    mut cluster: LocalCluster,
    directory: &Path,
    count: usize,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    ensure!(count > 0, "--payments needs a number above zero");
    let mut out = launcher::stdout();
    let (trial, directory) =
        (PaymentTrial { payments: count, seed: args.drive.seed }, directory.join("payments"));
    let binaries = binaries_beside_this_one()?;
    let report = payments::run(&mut cluster, &binaries, &directory, &trial, shutdown, &mut out)?;
    cluster.stop()?;
    write_table(&mut out, &report)?;

    let mut goals = Goals::default();
    let lists = [
        ("buyers_charged_twice", &report.charged_twice),
        ("payments_lost", &report.lost),
        ("payments_stuck", &report.stuck),
        ("balances_wrong", &report.wrong),
        ("mismatches", &report.mismatches),
    ];
    for (name, found) in lists {
        for line in found.iter().take(MOST_LINES) {
            writeln!(out, "{name}: {line}")?;
        }
        goals.add(Weight::Safety, name, found.len(), 0, found.is_empty());
    }
    let unexplained = report.unexplained().iter().map(|cents| cents.abs()).sum::<i64>();
    goals.add(Weight::Safety, "cents_unexplained", unexplained, 0, unexplained == 0);
    let killed = report.killed.len();
    goals.add(Weight::Safety, "kinds_of_processes_killed", killed, ">=3", killed >= 3);
    goals.write_if_missed_or(args.wants_goals(), &mut out)?;
    goals.check()?;
    let (buyers, paid) = (report.movements.charged.count, dollars(report.movements.charged.cents));
    writeln!(
        out,
        "\n{buyers} buyers paid {paid} USD while the payment service and the processes around it were killed at random."
    )?;
    writeln!(
        out,
        "No buyer was charged twice, no payment was lost, and every cent is explained.\nEvery guarantee held."
    )?;
    Ok(())
}

/// An amount with a comma before each group of three digits.
fn dollars(cents: i64) -> String {
    let (sign, cents) = (if cents < 0 { "-" } else { "" }, cents.unsigned_abs());
    format!("{sign}{}.{:02}", super::grouped(cents / 100), cents % 100)
}

fn write_table(out: &mut dyn Write, report: &PaymentReport) -> anyhow::Result<()> {
    let killed: Vec<String> =
        report.killed.iter().map(|(name, count)| format!("{name} {count} times")).collect();
    writeln!(
        out,
        "\nkilled: {}\n{} buyers left without paying; {} checkouts of an unknown seller failed before anyone paid\n\
         {} payments needed an operator, {} more were resent early by one; {} s\n",
        killed.join(", "),
        report.left,
        report.turned_away,
        report.alerts,
        report.hurried,
        report.took.0 / Nanos::SECOND.0,
    )?;
    let mut row = |name: &str, count: Option<usize>, cents: i64| {
        let count = count.map_or(String::new(), |count| count.to_string());
        writeln!(out, "{name:<42}{count:>8}{:>16}", dollars(cents))
    };
    let [not_moved, not_owned, not_cleared] = report.unexplained();
    row("the provider's balance, USD", None, report.balance)?;
    for (name, share) in report.movements.rows() {
        row(&format!("  {name}"), Some(share.count), share.cents)?;
    }
    row("  not explained", None, not_moved)?;
    row("balances in the cluster's ledger", None, report.balance)?;
    for (name, cents) in &report.owners {
        row(&format!("  {name}"), None, *cents)?;
    }
    row("  not explained", None, not_owned)?;
    row("the clearing account", None, report.clearing)?;
    row("  not explained", None, not_cleared)?;
    writeln!(out)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_grouped() {
        let texts = [0, 5, -12_345, 123_456_789, -100_000_000].map(dollars);
        assert_eq!(texts, ["0.00", "0.05", "-123.45", "1,234,567.89", "-1,000,000.00"]);
    }
}
