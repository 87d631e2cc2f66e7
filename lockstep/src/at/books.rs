//! `lockstep journal` and `lockstep books show`, and the days that commands take in the books' time zone.

use super::state_at_loggers;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::books::{When, Zone, zone_of};
use exchange_control::period_report::iso;
use exchange_control::spreadsheet;
use node::Configuration;
use serde_json::json;
use std::cell::OnceCell;
use std::io::Write;
use std::path::{Path, PathBuf};
use views::JournalLine;
use wire::Nanos;

/// Parses a day, a time with its offset, or `now`, which is the latest possible time.
///
/// # Errors
/// The text is none of these.
pub fn parse_when(text: &str) -> Result<When, String> {
    if text == "now" {
        Ok(When::Instant(Nanos(u64::MAX)))
    } else {
        text.parse().map_err(|error| format!("{error}"))
    }
}

/// Converts days to instants. The time zone is loaded at the first day, because that needs the exchange's state.
pub struct Days<F> {
    load: F,
    zone: OnceCell<Zone>,
}

/// The days of a running cluster's books.
pub fn days_at_loggers(config: &Path) -> Days<impl Fn() -> anyhow::Result<Zone>> {
    Days::new(|| Ok(zone_of(state_at_loggers(config, Nanos(u64::MAX))?.machine().books())?))
}

impl<F: Fn() -> anyhow::Result<Zone>> Days<F> {
    pub(crate) const fn new(load: F) -> Self {
        Self { load, zone: OnceCell::new() }
    }

    fn zone(&self) -> anyhow::Result<Zone> {
        let zone = self.zone.get().cloned().map_or_else(&self.load, Ok)?;
        Ok(self.zone.get_or_init(|| zone).clone())
    }

    /// The instant that `when` stands for.
    ///
    /// # Errors
    /// It is a day, and the zone cannot be loaded.
    pub fn instant(&self, when: When) -> anyhow::Result<Nanos> {
        when.instant(|| self.zone())
    }
}

/// The options of `lockstep books show`.
#[derive(Clone, Debug, clap::Args)]
pub struct ShowArgs {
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
    /// No logger responds.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let books = state_at_loggers(&self.config, Nanos(u64::MAX))?.machine().books();
        let (zone, closed) = (zone_of(books)?, Some(books.closed_before).filter(|at| *at != Nanos(0)));
        match closed {
            _ if self.json => {
                writeln!(out, "{:#}", json!({ "time_zone": zone.name(), "closed_before": closed.map(iso) }))?;
            }
            Some(at) => writeln!(out, "closed before {}", zone.show(at))?,
            None => writeln!(out, "nothing is closed; days begin in {zone}")?,
        }
        Ok(())
    }
}

/// The options of `lockstep journal`.
#[derive(Clone, Debug, clap::Args)]
pub struct JournalArgs {
    /// The start of the period: a day of the books such as 2026-03-01, or a time with its offset.
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    from: When,
    /// The first day or time that is left out, such as 2026-04-01.
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    before: When,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

const COLUMNS: [&str; 15] = [
    "day",
    "counts_at",
    "counts_by",
    "booked",
    "value_date",
    "seq",
    "type",
    "transaction_id",
    "account",
    "asset",
    "debit",
    "credit",
    "code",
    "reference",
    "metadata",
];

impl JournalArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// No logger responds, or early events have been removed.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let (configuration, days) = (Configuration::load(&self.config)?, days_at_loggers(&self.config));
        let (period, zone) = (days.instant(self.from)?..days.instant(self.before)?, days.zone()?);
        anyhow::ensure!(!period.is_empty(), "--from must be earlier than --before");
        let collect = |_: &mut dyn Write| views::journal_from_events(&configuration, period.clone());
        let lines = progress::show("reading the history", "events", out, collect)?;
        Ok(spreadsheet::write_table(out, &COLUMNS, lines.map(|line| cells(line, &zone)))?)
    }
}

fn cells(line: JournalLine, zone: &Zone) -> Vec<String> {
    let JournalLine { counts_at, counts_by, booked, seq, kind, id, account, asset, amount, details } = line;
    let (debit, credit) = amount.strip_prefix('-').map_or(("", amount.as_str()), |debit| (debit, ""));
    let optional = |cell: Option<String>| cell.unwrap_or_default();
    vec![
        zone.date(counts_at).to_string(),
        iso(counts_at),
        counts_by.to_owned(),
        iso(booked),
        optional(details.value_date.map(iso)),
        seq.to_string(),
        kind.to_owned(),
        id,
        account,
        asset,
        debit.to_owned(),
        credit.to_owned(),
        optional(details.code.map(|code| code.to_string())),
        optional(details.reference_text()),
        optional(details.metadata.map(|bytes| String::from_utf8_lossy(&bytes.0).into_owned())),
    ]
}
