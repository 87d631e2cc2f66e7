//! Locates other copies of a logger's journals, at peer loggers and in the archive, and repairs damage from
//! them.

use archive::PeerSource;
use cluster::Role;
use journal::repair::{DirectorySource, RecordSource, RepairError};
use journal::{Damage, Expected, JournalError, Options, Stream};
use node::metrics::{Counter, Gauge};
use node::{Shutdown, Started};
use seal::Peer;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often a starting logger retries its peers. It logs a message once every `ATTEMPTS_PER_MESSAGE`
/// attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
const ATTEMPTS_PER_MESSAGE: u64 = 40;

/// The sources from which damage can be repaired, and the repair metrics.
#[derive(Clone, Debug)]
pub(super) struct RepairSources {
    pub(super) peers: Vec<Peer>,
    /// The peers that keep an event journal.
    pub(super) event_peers: Vec<Peer>,
    cluster: u64,
    archive: Option<PathBuf>,
    pub(super) repairs: Counter,
    pub(super) damaged: Gauge,
}

impl RepairSources {
    pub(super) fn of(started: &Started) -> Self {
        let Started { description: configuration, node, metrics, .. } = started;
        let others = configuration.nodes_of(Role::Logger).filter(|other| other.id != node.id);
        let with_events = configuration.event_loggers().filter(|other| other.id != node.id);
        let copies = Self {
            peers: others.map(|other| configuration.peer(other)).collect(),
            event_peers: with_events.map(|other| configuration.peer(other)).collect(),
            cluster: configuration.cluster_id(),
            archive: configuration.archive.directory.clone(),
            repairs: Counter::default(),
            damaged: Gauge::default(),
        };
        metrics.add(
            "lockstep_logger_repairs",
            "Damaged files that were repaired from other copies",
            copies.repairs.clone(),
        );
        metrics.add(
            "lockstep_logger_damaged_files",
            "Damaged files that could not be repaired yet",
            copies.damaged.clone(),
        );
        copies
    }

    /// The peers that store this stream.
    pub(super) fn peers_with(&self, stream: Stream) -> &[Peer] {
        if stream == Stream::Frames { &self.peers } else { &self.event_peers }
    }

    /// Returns the repair sources for `stream` in order of preference: peers first, then archive directories.
    pub(super) fn sources(&self, stream: Stream) -> Vec<Box<dyn RecordSource>> {
        let peers =
            self.peers_with(stream).iter().map(|peer| Box::new(PeerSource(*peer)) as Box<dyn RecordSource>);
        let archived = self
            .archived(stream)
            .into_iter()
            .map(|dir| Box::new(DirectorySource { dir, cluster: self.cluster }) as _);
        peers.chain(archived).collect()
    }

    /// Lists the archive directories, from any logger, that hold segments of this cluster and stream.
    fn archived(&self, stream: Stream) -> Vec<PathBuf> {
        let within =
            |dir: PathBuf| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
        let expected = Expected { cluster: Some(self.cluster), stream: Some(stream) };
        let is_ours = |dir: &PathBuf| {
            let found = journal::scan(dir, expected, 0, &mut |_| ControlFlow::Break(()));
            !matches!(
                found,
                Err(JournalError::NotFound { .. }
                    | JournalError::OtherCluster { .. }
                    | JournalError::OtherStream { .. })
            )
        };
        let is_journal = |dir: &PathBuf| {
            let name = dir.file_name().unwrap_or_default().to_string_lossy();
            name.split('-').next() == Some(if stream == Stream::Frames { "log" } else { "events" })
        };
        self.archive
            .clone()
            .into_iter()
            .flat_map(within)
            .flat_map(within)
            .filter(is_journal)
            .filter(is_ours)
            .collect()
    }

    /// Repairs damage found at startup, and returns false if that is impossible. Blocks and retries while an
    /// unreachable peer might have the only intact copy.
    pub(super) fn repair(
        &self,
        dir: &Path,
        options: &Options,
        damage: Damage,
        found: &JournalError,
        shutdown: &Shutdown,
    ) -> anyhow::Result<bool> {
        self.damaged.set(1);
        for attempt in 0_u64.. {
            match damage.repair(dir, options, &mut self.sources(options.stream)) {
                Ok(path) => {
                    tracing::warn!(path = %path.display(), "damage was repaired from other copies; watch this disk: {}", describe_damage(found));
                    self.repairs.inc();
                    self.damaged.set(0);
                    return Ok(true);
                }
                Err(error @ RepairError::NoCopy { is_final: false, .. }) => {
                    if attempt.is_multiple_of(ATTEMPTS_PER_MESSAGE) {
                        tracing::error!(
                            "this logger waits for the repair of damage: {error}. Start all other loggers. {}",
                            describe_damage(found)
                        );
                    }
                    anyhow::ensure!(!shutdown.requested(), "stopped before the damage was repaired");
                    std::thread::park_timeout(RETRY_INTERVAL);
                }
                Err(error) => {
                    tracing::error!(journal = %options.stream, "damage cannot be repaired: {error}");
                    break;
                }
            }
        }
        self.damaged.set(0);
        Ok(false)
    }
}

/// Describes the damage in `error`, omitting the advice to the operator.
pub(super) fn describe_damage(error: &JournalError) -> String {
    match error {
        JournalError::Damaged { file, offset, number, fault, .. } => {
            format!("{}, offset {offset}, number {number}: {fault}", file.display())
        }
        JournalError::Header { file, fault } => format!("{}: {fault}", file.display()),
        JournalError::Rewritten { file, .. } => {
            format!("{} has valid records that are not the sealed ones", file.display())
        }
        JournalError::Short { file, .. } | JournalError::Unsealed { file, .. } => {
            format!("{} is cut or missing", file.display())
        }
        JournalError::MissingSegment { expected, .. } => {
            format!("the segment that begins with number {expected} is missing")
        }
        other => other.to_string(),
    }
}
