//! Writes a replica's state to a snapshot file, and restores a replica after checking that the file is
//! compatible.

use app::{EventSink, Machine, Replica, ReplicaCheckpoint, RestoreError, UnknownRules};
use archive::{
    SnapshotFault, SnapshotFileWriter, SnapshotHead, SnapshotInfo, SnapshotReader, SnapshotStore,
    ThrottledWriter, UnpublishedFile,
};
use cluster::{StreamState, StreamStateError};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::path::Path;

/// Why an engine cannot use a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum Unusable<M: Machine> {
    /// The file cannot be opened.
    #[error(transparent)]
    File(#[from] archive::SnapshotError),
    /// The file is damaged.
    #[error("{0}")]
    Damaged(#[from] SnapshotFault),
    /// The snapshot belongs to another cluster.
    #[error(
        "it is of cluster {found:016x}, this engine is of {expected:016x}: the directory or the cluster's name is the wrong one"
    )]
    OtherCluster {
        /// The cluster id in the snapshot's header.
        found: u64,
        /// The cluster of this engine.
        expected: u64,
    },
    /// This build cannot read the snapshot's state format.
    #[error(
        "its state has version {found}, this build reads {} to {}: run the build that wrote it to use it", M::SNAPSHOT_VERSIONS.start(), M::SNAPSHOT_VERSIONS.end()
    )]
    OtherMachine {
        /// The state format version in the snapshot's header.
        found: u32,
    },
    /// The snapshot requires a newer rules version than this build supports.
    #[error("{0}: run a build that has these rules to use it")]
    UnknownRules(#[from] UnknownRules),
    /// The snapshot's `StreamState` section cannot be decoded.
    #[error(transparent)]
    Ledger(#[from] StreamStateError),
    /// The machine's state cannot be restored from the snapshot.
    #[error(transparent)]
    State(Box<M::StateError>),
    /// The snapshot conflicts with this engine's configuration. See [`RestoreError::OtherConfig`].
    #[error(transparent)]
    OtherConfig(Box<M::StateError>),
    /// This engine's machine configuration is invalid.
    #[error(transparent)]
    Config(M::ConfigError),
}

/// Builds the sections that precede the machine's state in the file: metadata, stream state and definitions.
fn file_front(
    machine: &impl Machine,
    at: &ReplicaCheckpoint,
    cluster: u64,
) -> (SnapshotInfo, Vec<u8>, Vec<u8>) {
    let mut stream_state = Vec::new();
    at.ledger.write(&mut stream_state);
    let info = SnapshotInfo {
        cluster,
        machine: machine.snapshot_version(),
        position: at.position,
        rules: machine.rules(),
        timestamp: at.ledger.timestamp(),
        outbound: at.outbound,
        digest: at.digest,
    };
    (info, stream_state, machine.definitions(info.position, info.timestamp, info.outbound))
}

/// Writes a machine as a snapshot into `to`, which must be empty.
pub fn write_to<W: Write + Seek>(
    machine: &impl Machine,
    at: &ReplicaCheckpoint,
    cluster: u64,
    to: W,
) -> io::Result<(SnapshotHead, W)> {
    let (info, stream_state, definitions) = file_front(machine, at, cluster);
    let mut to = SnapshotFileWriter::begin(to, info, &stream_state, &definitions)?;
    machine.snapshot(&mut to)?;
    to.finish()
}

/// Writes a snapshot of the machine to the store. The returned file is complete and synced, but the caller
/// must publish it. Writing is throttled so that it does not delay real-time threads.
pub fn write(
    machine: &impl Machine,
    at: &ReplicaCheckpoint,
    cluster: u64,
    store: &SnapshotStore,
) -> Result<(SnapshotHead, UnpublishedFile), archive::SnapshotError> {
    let (info, stream_state, definitions) = file_front(machine, at, cluster);
    let mut to = store.begin(info, &stream_state, &definitions)?;
    let written = machine.snapshot(&mut ThrottledWriter::new(&mut to));
    written.map_err(|error| to.failed(error))?;
    to.finish()
}

/// Reads a snapshot file back, and checks it with its hashes and [`Machine::check_snapshot`]. Reading is
/// throttled so that it does not delay real-time threads.
pub fn check<M: Machine>(path: &Path) -> io::Result<()> {
    let state = SnapshotReader::open(File::open(path)?).and_then(SnapshotReader::state);
    let mut state =
        ThrottledReader { from: state.map_err(io::Error::other)?, pauses: ThrottledWriter::new(io::sink()) };
    crate::catch_panic(|| M::check_snapshot(&mut state))
        .map_err(|message| io::Error::other(format!("`restore` has panicked: {message}")))??;
    io::copy(&mut state, &mut io::sink())?;
    state.from.finish().map_err(io::Error::other)
}

/// A reader that pauses as often as a [`ThrottledWriter`] does.
struct ThrottledReader<R> {
    from: R,
    pauses: ThrottledWriter<io::Sink>,
}

impl<R: Read> Read for ThrottledReader<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(bytes)?;
        self.pauses.write_all(&bytes[..read])?;
        Ok(read)
    }
}

/// Restores a replica from a snapshot.
pub fn read<M: Machine>(
    snapshot: SnapshotReader<impl Read>,
    config: &M::Config,
    cluster: u64,
) -> Result<Replica<M>, Unusable<M>> {
    let SnapshotHead { info, .. } = *snapshot.head();
    if info.cluster != cluster {
        return Err(Unusable::OtherCluster { found: info.cluster, expected: cluster });
    }
    if !M::SNAPSHOT_VERSIONS.contains(&info.machine) {
        return Err(Unusable::OtherMachine { found: info.machine });
    }
    if info.rules > M::NEWEST_RULES {
        return Err(UnknownRules { asked: info.rules, known: M::NEWEST_RULES }.into());
    }
    let stream_state = StreamState::read(snapshot.ledger())?;
    let empty = M::new(config).map_err(Unusable::Config)?;
    let mut state = snapshot.state()?;
    let machine = match empty.restore(&mut state) {
        Ok(machine) => Ok(machine),
        // An I/O error comes from the snapshot reader, so report it as a fault of the file.
        Err(RestoreError::Io(error)) => return Err(SnapshotFault::of_io(error).into()),
        Err(RestoreError::Invalid(error)) => Err(Unusable::State(Box::new(error))),
        Err(RestoreError::OtherConfig(error)) => Err(Unusable::OtherConfig(Box::new(error))),
    };
    // An invalid state usually means a damaged file, but the hash can be checked only at the end. Finish
    // reading, and prefer to report the damage.
    let machine = match (machine, state.finish()) {
        (Ok(machine), Ok(())) => machine,
        (Err(error), Ok(()) | Err(SnapshotFault::Unpacked { .. })) => return Err(error),
        (_, Err(fault)) => return Err(fault.into()),
    };
    let sink = EventSink::with_capacity(M::reserved_events(config));
    let SnapshotInfo { position, digest, outbound, .. } = info;
    Ok(Replica::restore(
        machine,
        sink,
        ReplicaCheckpoint { position, digest, outbound, ledger: stream_state },
    ))
}
