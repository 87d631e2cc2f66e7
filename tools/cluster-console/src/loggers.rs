//! `lockstep snapshot` requests a snapshot and waits until the loggers have it. `lockstep wal` shows what the
//! loggers hold.

use anyhow::{Context, ensure};
use archive::{HistoryClient, SnapshotEntry};
use cluster::Schema;
use cluster::status::Detail;
use cluster::{Message, Role};
use node::{Clock, Configuration, Dialect, NodeEntry, Shutdown};
use seal::Peer;
use serde_json::json;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;
use watch::monitor::ClusterMonitor;
use wire::{Nanos, Position, Seq};

const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// How often the loggers are asked for the snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The options of `lockstep snapshot`.
#[derive(Clone, Debug, clap::Args)]
pub struct SnapshotArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
    /// Seconds to wait for the loggers to store the snapshot.
    #[arg(long, default_value_t = 30)]
    patience: u64,
}

/// Requests a snapshot, and prints which loggers have it.
pub fn snapshot(dialect: Dialect, arguments: &SnapshotArgs) -> anyhow::Result<()> {
    let configuration = Configuration::load_for(dialect, &arguments.config)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let clock = Clock::start();
    let loggers: Vec<_> = configuration
        .nodes_of(Role::Logger)
        .map(|logger| (logger.name.clone(), configuration.peer(logger)))
        .collect();
    let newest_of = |logger: Peer| -> Option<Position> {
        let listed = HistoryClient::connect(logger, CONNECT_TIMEOUT)
            .and_then(|mut client| client.list_snapshots())
            .ok()?;
        listed.last().map(|newest| newest.position)
    };
    let before = loggers.iter().filter_map(|(_, logger)| newest_of(*logger)).map(|at| at.seq).max();
    let mut monitor = ClusterMonitor::open(configuration, arguments.interface)?;
    let until = clock.now().saturating_add(Nanos(arguments.patience.saturating_mul(Nanos::SECOND.0)));
    let mut waiting = loggers.clone();
    let mut has_snapshot = false;
    let mut out = launcher::stdout();
    while !waiting.is_empty() && clock.now() < until && !shutdown.requested() {
        if !has_snapshot {
            // The request may be lost, so it is repeated until a logger has the snapshot.
            monitor.send(Message::TakeSnapshot);
        }
        std::thread::park_timeout(POLL_INTERVAL);
        monitor.poll(&mut |_, _| {})?;
        for (name, logger) in std::mem::take(&mut waiting) {
            match newest_of(logger).filter(|at| Some(at.seq) > before) {
                Some(at) => {
                    has_snapshot = true;
                    writeln!(out, "{name} has the snapshot after {at}")?;
                }
                None => waiting.push((name, logger)),
            }
        }
    }
    let failure = monitor
        .configuration
        .nodes_of(Role::Engine)
        .find_map(|engine| monitor.board.supplement(engine.id)?.snapshot_failure.as_ref());
    if let Some(reason) = failure.filter(|_| !has_snapshot) {
        anyhow::bail!("no logger has a new snapshot. The last one failed: {reason}");
    }
    let names: Vec<_> = waiting.into_iter().map(|(name, _)| name).collect();
    ensure!(
        names.len() < loggers.len(),
        "no logger has a new snapshot after {} s: is there a leading sequencer and a ready engine (`lockstep status`)? A large state needs a longer --patience",
        arguments.patience
    );
    if !names.is_empty() {
        writeln!(out, "not at {}: a logger that was away is offered the next one", names.join(", "))?;
    }
    Ok(())
}

/// How long to wait for a status of each logger.
const STATUS_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);

/// The options of `lockstep wal`.
#[derive(Clone, Debug, clap::Args)]
pub struct WalArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
    /// Print the log's frames from this number on, one per line, instead of the loggers' state.
    #[arg(long, value_name = "NUMBER")]
    from: Option<u64>,
    /// The number of frames.
    #[arg(long, default_value_t = 20, requires = "from")]
    count: u64,
    /// Print a JSON object for each logger.
    #[arg(long, conflicts_with = "from")]
    json: bool,
}

/// The state of a logger.
struct LoggerState<'a> {
    logger: &'a NodeEntry,
    peer: Peer,
    /// The logger's status, or `None` if it has not reported.
    detail: Option<Detail>,
    /// The logger's snapshots, or `None` if it cannot be reached over TCP.
    snapshots: Option<Vec<SnapshotEntry>>,
}

impl LoggerState<'_> {
    /// The last frame that the logger has acknowledged.
    fn last(&self) -> Option<Position> {
        match self.detail {
            Some(Detail::Logger { acknowledged, .. }) => Some(acknowledged),
            _ => None,
        }
    }
}

/// Prints the state of the loggers, or frames of the log.
pub fn wal(dialect: Dialect, arguments: &WalArgs) -> anyhow::Result<()> {
    let configuration = Configuration::load_for(dialect, &arguments.config)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut monitor = ClusterMonitor::open(configuration.clone(), arguments.interface)?;
    let loggers: Vec<&NodeEntry> = configuration.nodes_of(Role::Logger).collect();
    let until = monitor.now().saturating_add(STATUS_TIMEOUT);
    while loggers.iter().any(|logger| monitor.board.status(logger.id).is_none())
        && monitor.now() < until
        && !shutdown.requested()
    {
        monitor.poll(&mut |_, _| {})?;
    }
    let states: Vec<_> = loggers
        .into_iter()
        .map(|logger| {
            let peer = configuration.peer(logger);
            LoggerState {
                logger,
                peer,
                detail: monitor.board.status(logger.id).map(|status| status.detail.clone()),
                snapshots: HistoryClient::connect(peer, CONNECT_TIMEOUT)
                    .and_then(|mut client| client.list_snapshots())
                    .ok(),
            }
        })
        .collect();
    let mut out = launcher::stdout();
    match arguments.from {
        Some(from) => frames(dialect.schema, &states, Seq(from), arguments.count, &mut out),
        None if arguments.json => objects(&states, &mut out),
        None => table(&states, &mut out),
    }
}

fn table(states: &[LoggerState<'_>], out: &mut dyn Write) -> anyhow::Result<()> {
    let mut rows =
        vec!["LOGGER\tLAST FRAME\tON DISK\tLAST EVENT\tSEGMENTS\tMIB\tSNAPSHOTS BEHIND".to_owned()];
    for LoggerState { logger, detail, snapshots, .. } in states {
        let figures = match detail {
            Some(Detail::Logger { acknowledged, synced, events, segments, bytes, .. }) => {
                let mib = *bytes as f64 / f64::from(1 << 20);
                format!("{}\t{synced}\t{events}\t{segments}\t{mib:.1}", acknowledged.seq)
            }
            _ => "silent\t\t\t\t".to_owned(),
        };
        let numbers = |all: &Vec<SnapshotEntry>| {
            let numbers: Vec<_> = all.iter().map(|one| one.position.seq.to_string()).collect();
            if numbers.is_empty() { "none".to_owned() } else { numbers.join(", ") }
        };
        let snapshots = snapshots.as_ref().map_or("not reached".to_owned(), numbers);
        rows.push(format!("{}\t{figures}\t{snapshots}", logger.name));
    }
    Ok(write!(out, "{}", watch::columns::align(rows))?)
}

fn objects(states: &[LoggerState<'_>], out: &mut dyn Write) -> anyhow::Result<()> {
    for LoggerState { logger, detail, snapshots, .. } in states {
        let snapshots = snapshots.as_ref().map(|all| {
            all.iter()
                .map(|one| json!({ "position": one.position.seq.0, "bytes": one.length }))
                .collect::<Vec<_>>()
        });
        let object = match detail {
            Some(Detail::Logger { acknowledged, synced, events, segments, bytes, .. }) => json!({
                "logger": logger.name, "silent": false, "position": acknowledged.seq.0, "synced": synced.0, "events": events.0,
                "segments": segments, "bytes": bytes, "snapshots": snapshots,
            }),
            _ => json!({ "logger": logger.name, "silent": true, "snapshots": snapshots }),
        };
        writeln!(out, "{object}")?;
    }
    Ok(())
}

/// Prints frames from the logger with the longest log. Reading starts at the position of the last snapshot
/// before `from`.
fn frames(
    schema: &dyn Schema,
    states: &[LoggerState<'_>],
    from: Seq,
    count: u64,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    ensure!(from.0 > 0 && count > 0, "frames are numbered from 1, and the count must be at least 1");
    let longest =
        states.iter().filter_map(|state| Some((state.last()?, state))).max_by_key(|(last, _)| last.seq);
    let (last, LoggerState { logger, peer, snapshots, .. }) =
        longest.context("no logger has sent its status: does the cluster run (`lockstep status`)?")?;
    ensure!(from <= last.seq, "the log ends with frame {} ({})", last.seq, logger.name);
    let snapshots = snapshots.iter().flatten().map(|one| one.position);
    let begin = snapshots.filter(|at| at.seq < from).max_by_key(|at| at.seq).unwrap_or(Position::GENESIS);
    let mut client = HistoryClient::connect(*peer, CONNECT_TIMEOUT)?;
    let mut frames = client.fetch_log(begin, last)?;
    let upto = from.0.saturating_add(count - 1).min(last.seq.0);
    while frames.last().seq.0 < upto {
        let Some(frame) = frames.next_frame()? else { break };
        for line in cluster::text::frame_lines(schema, frame, from..=Seq(upto)) {
            writeln!(out, "{line}")?;
        }
    }
    Ok(())
}
