//! `lockstep at`: books, money and positions as they were at any time, from the nearest snapshot and the log
//! after it.

use anyhow::Context;
use app::Replica;
use archive::SnapshotStore;
use cluster::AdminCommand;
pub(crate) use cluster_console::Time;
use cluster_console::replay::{Span, execute, fresh};
use engine_state::snapshots;
use exchange::{Exchange, Limits};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::Command;
use exchange_messages::drafts::{self, DraftId};
use exchange_state::{PointInTimeReplay, limits_of};
use journal::{Expected, Stream, scan_with_archive};
use node::Configuration;
use std::io::Write;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use wire::{Frame, Nanos, Seq};

pub mod balance;
pub mod books;
pub mod confirmation;
pub mod contracts;
pub mod document;
pub mod trial_balance;
mod web_node;

/// The default number of price levels per side in the text output.
const LEVELS: usize = 5;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct AtArgs {
    /// The time with its offset, as in 2026-12-19T14:30:00Z; or "now".
    #[arg(value_name = "TIME")]
    time: Time,
    /// Read the log in this directory, such as data/logger-1/log. By default it is fetched from the running
    /// cluster.
    #[arg(value_name = "DIR")]
    log: Option<PathBuf>,
    /// The cluster's configuration. With a log directory, it is optional and supplies only the engine's
    /// limits.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Price levels of each side; by default 5 as text, and all as JSON.
    #[arg(long, value_name = "N")]
    levels: Option<usize>,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

impl AtArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The log or the snapshots that are needed are missing.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let replica = match &self.log {
            Some(log) => {
                let limits = match &self.config {
                    Some(config) => limits_of(&Configuration::load(config)?),
                    None => Limits::default(),
                };
                progress::show("replaying the log", "commands", out, |_| {
                    state_in_log(log, self.time.0, limits)
                })?
            }
            None => {
                state_at_loggers(self.config.as_deref().unwrap_or(Path::new("cluster.toml")), self.time.0)?
            }
        };
        let levels = self.levels.unwrap_or(if self.json { usize::MAX } else { LEVELS });
        let document = document::build(&replica, levels);
        if self.json {
            writeln!(out, "{document:#}")?;
        } else {
            write!(out, "{}", document::to_text(&document))?;
        }
        Ok(())
    }
}

/// Reconstructs the state at time `at` from a running cluster's loggers.
fn state_at_loggers(config: &Path, at: Nanos) -> anyhow::Result<Replica<Exchange>> {
    let configuration = Configuration::load(config)?;
    let aside =
        tempfile::tempdir().context("cannot create a temporary directory for the snapshot: check TMPDIR")?;
    let loggers = configuration.loggers();
    let (cluster, limits) = (configuration.cluster_id(), limits_of(&configuration));
    let mut past = PointInTimeReplay::new(loggers, cluster, limits, SnapshotStore::open(aside.path())?);
    let last = past.last()?;
    progress::show("replaying the log", "commands", &mut std::io::sink(), |_| {
        past.state_at(at, last).map(drop)
    })?;
    past.take().context("the replay has produced no state")
}

/// The commands of a draft that an operator has uploaded to a running cluster.
///
/// # Errors
/// No logger responds, or the cluster does not have the draft.
pub fn draft_at_loggers(config: &Path, id: DraftId) -> anyhow::Result<Vec<AdminCommand>> {
    let replica = state_at_loggers(config, Nanos(u64::MAX))?;
    let commands = replica.machine().draft(id).and_then(drafts::commands);
    let commands =
        commands.with_context(|| format!("the draft {id} was executed already, or has expired"))?;
    let encode = |(command, attached): (Command<'_>, _)| {
        AdminCommand { kind: command.kind() as u8, body: command.body_bytes().to_vec() }.with(attached)
    };
    Ok(commands.into_iter().map(encode).collect())
}

/// Reconstructs, from a log directory, the state after the last frame with a timestamp at or before `at`.
pub(crate) fn state_in_log(log: &Path, at: Nanos, limits: Limits) -> anyhow::Result<Replica<Exchange>> {
    let mut replica = match restore_snapshot(log, at, limits)? {
        Some(replica) => replica,
        None => fresh::<Exchange>(&limits)?,
    };
    let (mut until, moment) = (replica.position().seq, locate_time(log, at));
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    scan_with_archive(log, expected, until.next().0, &mut |seen| match Frame::read(seen.message) {
        Ok(frame) if moment.includes(seen.position.seq, frame.header().timestamp) => {
            until = until.max(seen.position.seq);
            ControlFlow::Continue(())
        }
        _ => ControlFlow::Break(()),
    })
    .with_context(|| log.display().to_string())?;
    if until > replica.position().seq {
        execute(&mut replica, Span { log, until }, |_| Ok(ControlFlow::Continue(())))?;
    }
    Ok(replica)
}

/// Converts the time `at` into a cut-off that tells which frames of this log to include. Timestamps alone are
/// not enough, because an operator may have reset the log's time backwards. The newest snapshot records where
/// that happened.
pub(crate) fn locate_time(log: &Path, at: Nanos) -> engine_state::Moment {
    engine_state::Moment::by_snapshots(&SnapshotStore::open_read_only(&log.with_file_name("snapshots")), at)
}

/// Loads the newest valid snapshot taken at or before `at`, from the directory next to the log.
pub(crate) fn restore_snapshot(
    log: &Path,
    at: Nanos,
    limits: Limits,
) -> anyhow::Result<Option<Replica<Exchange>>> {
    let Some(beside) = log.parent() else { return Ok(None) };
    let store = SnapshotStore::open_read_only(&beside.join("snapshots"));
    let mut on_skip = |seq: Seq, error: &anyhow::Error| tracing::info!(snapshot = %seq, "not begun with this snapshot: {error:#}");
    Ok(store.newest(&mut on_skip, |seq| {
        let about = store.head(seq)?.info;
        anyhow::ensure!(about.timestamp <= at, "it was taken after the requested time");
        // Accept the cluster id that the snapshot itself records. The log that is replayed next must continue
        // from the snapshot anyway.
        Ok(snapshots::read::<Exchange>(store.read(seq)?, &limits, about.cluster)?)
    })?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_parsed_as_iso_8601() {
        let half_past = Nanos(1_797_690_600 * Nanos::SECOND.0);
        for text in ["2026-12-19T14:30:00Z", "2026-12-19 14:30Z", "2026-12-19T15:30:00.000+01:00"] {
            assert_eq!(text.parse::<Time>().map(|time| time.0), Ok(half_past), "{text}");
        }
        assert!("now".parse::<Time>().unwrap().0 > Nanos(1_700_000_000 * Nanos::SECOND.0));
        for text in
            ["", "14:30", "2026-02-30T00:00:00Z", "2026-12-19T14:30:00", "2026-12-19 14:30", "yesterday"]
        {
            assert!(text.parse::<Time>().unwrap_err().contains("as in 2026"), "{text}");
        }
    }
}
