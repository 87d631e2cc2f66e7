//! `lockstep check` compares a configuration file with the running cluster's log, so that mistakes are found
//! before any node loads the file. `lockstep calendar` shows the upcoming steps of the trading calendar.

use anyhow::{Context, bail, ensure};
use exchange_config::{Comparison, Contradiction, Definitions, ExchangeConfiguration as _};
use exchange_messages::EventData;
use launcher::stdout;
use node::{Clock, Configuration};
use std::io::Write;
use std::path::PathBuf;
use wire::{Attachments, Outbound};

/// Prints the configuration's security gaps, and how it differs from the log.
///
/// # Errors
/// An entry contradicts the log.
pub(crate) fn check(configuration: &Configuration) -> anyhow::Result<()> {
    let (file, mut out) = (configuration.path.display(), stdout());
    super::exposure::print(configuration, &mut out)?;
    let (log, upto) = definitions(configuration)?;
    let Comparison { contradictions, mut differences, additions, .. } = configuration.venue().compare(&log);
    differences.extend(configuration.venue().compare_protection(&log));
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

/// Fetches the reference data defined in the log from the first logger that responds. Also returns the number
/// of the last event covered.
pub(super) fn definitions(configuration: &Configuration) -> anyhow::Result<(Definitions, Outbound)> {
    read_log(configuration, Definitions::handle_attached)
}

/// Like [`definitions`], but builds any summary of the events, to which `apply` adds each.
pub(super) fn read_log<T: Default>(
    configuration: &Configuration,
    apply: impl Fn(&mut T, &EventData<'_>, Attachments<'_>),
) -> anyhow::Result<(T, Outbound)> {
    let mut reasons = Vec::new();
    for logger in configuration.event_peers() {
        let mut log = T::default();
        match follower::read_definitions(logger, &mut |data, attached| apply(&mut log, data, attached)) {
            Ok(last) => return Ok((log, last)),
            Err(error) => reasons.push(format!("{error:#}")),
        }
    }
    bail!("no logger returned the definitions of the log: {}", reasons.join("; "))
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
