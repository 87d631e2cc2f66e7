//! Writes the state of a replica to a snapshot file, and restores a replica from a file that this engine can use.

use archive::{
    SnapshotFault, SnapshotFileWriter, SnapshotHead, SnapshotInfo, SnapshotReader, SnapshotStore,
    ThrottledWriter, UnpublishedFile,
};
use cluster::{StreamState, StreamStateError};
use exchange::snapshot::{OLDEST_SNAPSHOT_VERSION, SNAPSHOT_VERSION};
use exchange::{
    EventSink, Exchange, Limits, LimitsError, RULES, Replica, ReplicaCheckpoint, SnapshotError, StateMachine,
    UnknownRules,
};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use wire::Seq;

/// Why an engine cannot use a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum UnusableSnapshot {
    /// The file cannot be opened.
    #[error(transparent)]
    File(#[from] archive::SnapshotError),
    /// The file is damaged.
    #[error("{0}")]
    Damaged(#[from] SnapshotFault),
    /// It belongs to another cluster.
    #[error(
        "it is of cluster {found:016x}, this engine is of {expected:016x}: the directory or the cluster's name is the wrong one"
    )]
    OtherCluster {
        /// The cluster in its head.
        found: u64,
        /// The cluster of this engine.
        expected: u64,
    },
    /// This build does not read its version of the state.
    #[error(
        "its state has version {found}, this build reads {OLDEST_SNAPSHOT_VERSION} to {SNAPSHOT_VERSION}: run the build that wrote it to use it"
    )]
    OtherMachine {
        /// The version in its head.
        found: u32,
    },
    /// It needs later rules than this build has.
    #[error("{0}: run a build that has these rules to use it")]
    UnknownRules(#[from] UnknownRules),
    /// Its stream state cannot be read.
    #[error(transparent)]
    Ledger(#[from] StreamStateError),
    /// Its state cannot be restored.
    #[error(transparent)]
    State(#[from] SnapshotError),
    /// A limit of this engine is too high.
    #[error(transparent)]
    Limits(#[from] LimitsError),
}

/// The parts of the file before the state: metadata, stream state and definitions.
fn file_front(replica: &Replica<Exchange>, cluster: u64) -> (SnapshotInfo, Vec<u8>, Vec<u8>) {
    let mut ledger = Vec::new();
    replica.stream_state().write(&mut ledger);
    let info = SnapshotInfo {
        cluster,
        machine: replica.machine().snapshot_version(),
        position: replica.position(),
        rules: replica.machine().rules(),
        timestamp: replica.stream_state().timestamp(),
        outbound: replica.outbound(),
        digest: replica.digest(),
    };
    let definitions = replica.machine().definitions(info.position, info.timestamp, info.outbound);
    (info, ledger, definitions)
}

/// Writes the state of a replica as a snapshot into `to`, which must be empty.
pub fn write_to<W: Write + Seek>(
    replica: &Replica<Exchange>,
    cluster: u64,
    to: W,
) -> io::Result<(SnapshotHead, W)> {
    let (info, ledger, definitions) = file_front(replica, cluster);
    let mut to = SnapshotFileWriter::begin(to, info, &ledger, &definitions)?;
    replica.machine().snapshot(&mut to)?;
    to.finish()
}

/// Writes the state of a replica as a snapshot into the store. The file is complete and synced, and the caller
/// publishes it. The writer pauses regularly, so that threads with real-time priority are not held up.
pub fn write(
    replica: &Replica<Exchange>,
    cluster: u64,
    store: &SnapshotStore,
) -> Result<(SnapshotHead, UnpublishedFile), archive::SnapshotError> {
    let (info, ledger, definitions) = file_front(replica, cluster);
    let mut to = store.begin(info, &ledger, &definitions)?;
    let written = replica.machine().snapshot(&mut ThrottledWriter::new(&mut to));
    written.map_err(|error| to.failed(error))?;
    to.finish()
}

/// Restores a replica from a snapshot. All engines must reject the same orders: the limits that decide that come from the
/// snapshot under rules 4, and must be the same before. Reserved memory may differ.
pub fn read<R: Read>(
    snapshot: SnapshotReader<R>,
    limits: Limits,
    cluster: u64,
) -> Result<Replica<Exchange>, UnusableSnapshot> {
    let SnapshotHead { info, .. } = *snapshot.head();
    if info.cluster != cluster {
        return Err(UnusableSnapshot::OtherCluster { found: info.cluster, expected: cluster });
    }
    if !(OLDEST_SNAPSHOT_VERSION..=SNAPSHOT_VERSION).contains(&info.machine) {
        return Err(UnusableSnapshot::OtherMachine { found: info.machine });
    }
    if info.rules > RULES {
        return Err(UnknownRules { asked: info.rules, known: RULES }.into());
    }
    let ledger = StreamState::read(snapshot.ledger())?;
    let exchange = Exchange::new(limits)?;
    let mut state = snapshot.state()?;
    let machine = match exchange.restore(&mut state) {
        Ok(machine) => {
            state.finish()?;
            machine
        }
        // The state machine passes on the errors of the file.
        Err(SnapshotError::Io(error)) => return Err(SnapshotFault::of_io(error).into()),
        // An impossible state is most often that of a damaged file, whose checksum stands at its end.
        Err(error) => {
            return Err(match state.finish() {
                Ok(()) | Err(SnapshotFault::Unpacked { .. }) => error.into(),
                Err(fault) => fault.into(),
            });
        }
    };
    let sink = EventSink::with_capacity(limits.events_reserved as usize);
    let SnapshotInfo { position, digest, outbound, .. } = info;
    Ok(Replica::restore(machine, sink, ReplicaCheckpoint { position, digest, outbound, ledger }))
}

/// Restores a replica from the newest snapshot that this engine can use. `told` receives the number of each skipped
/// one, and the reason. Each file is read once.
pub fn newest(
    store: &SnapshotStore,
    limits: Limits,
    cluster: u64,
    told: &mut dyn FnMut(Seq, &UnusableSnapshot),
) -> Result<Option<Replica<Exchange>>, archive::SnapshotError> {
    store.newest(told, |seq| {
        let snapshot: SnapshotReader<File> = store.read(seq)?;
        read(snapshot, limits, cluster)
    })
}
