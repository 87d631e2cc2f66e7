//! `lockstep check` compares a configuration file with the running cluster's log, so that mistakes are found
//! before any node loads the file. `lockstep calendar` shows the upcoming steps of the trading calendar.

use anyhow::{Context, bail, ensure};
use archive::HistoryClient;
use exchange_config::{Comparison, Contradiction, Definitions, ExchangeConfiguration as _};
use exchange_messages::{Command, ExchangeFrame as _};
use launcher::stdout;
use node::{Clock, Configuration};
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use wire::{Event, Frame, Outbound, Position, prelude};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Prints the configuration's security gaps, and how it differs from the log.
///
/// # Errors
/// An entry contradicts the log.
pub(crate) fn check(configuration: &Configuration) -> anyhow::Result<()> {
    let (file, mut out) = (configuration.path.display(), stdout());
    super::exposure::print(configuration, &mut out)?;
    let (log, upto) = definitions(configuration)?;
    ensure!(
        logged_cluster(configuration)? == configuration.cluster_id(),
        "{file} contradicts the log: name = \"{}\", but the log is that of a cluster with another name. Restore the name: a node with this file would refuse its data",
        configuration.name
    );
    let Comparison { contradictions, mut differences, additions, .. } = configuration.venue().compare(&log);
    differences.extend(configuration.venue().compare_protection(&log));
    differences.extend(configuration.venue().compare_drop_copies(&log));
    if contradictions.is_empty() && differences.is_empty() && additions.is_empty() {
        writeln!(out, "{file} says the same as the log (up to event {upto})")?;
        return Ok(());
    }
    let mut list = |title: &str, found: &[Contradiction]| -> anyhow::Result<()> {
        if !found.is_empty() {
            writeln!(out, "{title}")?;
        }
        found.iter().try_for_each(|one| writeln!(out, "  {one}")).context("cannot write")
    };
    list("CONTRADICTS THE LOG", &contradictions)?;
    list("differs from the log", &differences)?;
    if !additions.is_empty() {
        writeln!(out, "new, and not in the log yet")?;
    }
    let by_operators = !configuration.operators.entries.is_empty();
    for addition in &additions {
        let how = if by_operators {
            format!("an operator adds it: lockstep define {}", addition.define)
        } else {
            "it is defined when a sequencer that has read this file begins to lead".to_owned()
        };
        writeln!(out, "  {}: {how}", addition.name)?;
    }
    ensure!(
        contradictions.is_empty(),
        "{file} contradicts the log ({} times): sessions among these entries cannot log on. Other differences are ignored: the log overrides the file",
        contradictions.len()
    );
    Ok(())
}

/// The id of the cluster that has written the log, from the newest snapshot or else from the first frames.
fn logged_cluster(configuration: &Configuration) -> anyhow::Result<u64> {
    let logger = *archive::current_loggers(&configuration.loggers())?.first().context("no logger answers")?;
    let connect = || HistoryClient::connect(logger, CONNECT_TIMEOUT);
    let mut client = connect()?;
    if let Some(newest) = client.list_snapshots()?.last() {
        return Ok(client.fetch_metadata(newest.position.seq, newest.position)?.info().cluster);
    }
    let mut events = connect()?.follow_events(Outbound(1))?;
    let piece = events.next_piece()?;
    let first = Event::read(piece.get(..prelude::peek(piece)?.length.into()).unwrap_or_default())?;
    let mut frames = client.fetch_log(Position::GENESIS, first.cause())?;
    while let Some(bytes) = frames.next_frame()? {
        if let Ok(Command::EpochStart(start)) = Frame::read(bytes)?.command() {
            return Ok(start.cluster);
        }
    }
    bail!("the log does not begin with the start of an epoch")
}

/// Fetches the reference data defined in the log. Also returns the number of the last event covered.
pub(super) fn definitions(configuration: &Configuration) -> anyhow::Result<(Definitions, Outbound)> {
    follower::read_definitions(&configuration.loggers(), Definitions::handle_attached)
}

/// The options of `lockstep calendar`.
#[derive(clap::Args)]
pub(crate) struct CalendarArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// The number of steps.
    #[arg(long, value_name = "COUNT", default_value_t = 14)]
    steps: usize,
}

pub(crate) fn calendar(args: &CalendarArgs) -> anyhow::Result<()> {
    let configuration = Configuration::load(&args.config)?;
    let Some(calendar) = &configuration.venue().calendar else {
        bail!(
            "{} has no times in [calendar]: operators open and close the exchange (`lockstep phase`, `lockstep end-day`)",
            args.config.display()
        );
    };
    let mut out = stdout();
    let mut before = None;
    // Skip consecutive duplicates, since the calendar repeats "closed" just before the day ends.
    let steps =
        calendar.upcoming(Clock::start().now()).filter(|step| before.replace(step.step) != Some(step.step));
    for step in steps.take(args.steps) {
        writeln!(out, "{}  {}", calendar.zone().show(step.at), step.step).context("cannot write")?;
    }
    Ok(())
}
