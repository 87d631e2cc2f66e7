//! Non-generic public wrappers around [snapshots](crate::snapshots) for the exchange.

use crate::snapshots::{self, Unusable};
use archive::{SnapshotFault, SnapshotHead, SnapshotReader, SnapshotStore, UnpublishedFile};
use cluster::StreamStateError;
use exchange::snapshot::{OLDEST_SNAPSHOT_VERSION, SNAPSHOT_VERSION};
use exchange::{Exchange, Limits, LimitsError, Replica, SnapshotError, UnknownRules};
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
        "its state has version {found}, this build reads {OLDEST_SNAPSHOT_VERSION} to {SNAPSHOT_VERSION}: run the build that wrote it to use it"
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
    /// The exchange's state cannot be restored from the snapshot.
    #[error(transparent)]
    State(#[from] SnapshotError),
    /// A limit of this engine is too high.
    #[error(transparent)]
    Limits(#[from] LimitsError),
}

impl From<Unusable<Exchange>> for UnusableSnapshot {
    fn from(error: Unusable<Exchange>) -> Self {
        match error {
            Unusable::File(error) => error.into(),
            Unusable::Damaged(error) => error.into(),
            Unusable::OtherCluster { found, expected } => Self::OtherCluster { found, expected },
            Unusable::OtherMachine { found } => Self::OtherMachine { found },
            Unusable::UnknownRules(error) => error.into(),
            Unusable::Ledger(error) => error.into(),
            Unusable::State(error) | Unusable::OtherConfig(error) => error.into(),
            Unusable::Config(error) => error.into(),
        }
    }
}

/// Writes the state of a replica as a snapshot into `to`, which must be empty.
pub fn write_to<W: Write + Seek>(
    replica: &Replica<Exchange>,
    cluster: u64,
    to: W,
) -> io::Result<(SnapshotHead, W)> {
    snapshots::write_to(replica.machine(), &replica.checkpoint(), cluster, to)
}

/// Writes a snapshot of the replica to the store. The returned file is complete and synced, but the caller
/// must publish it. Writing is throttled so that it does not delay real-time threads.
pub fn write(
    replica: &Replica<Exchange>,
    cluster: u64,
    store: &SnapshotStore,
) -> Result<(SnapshotHead, UnpublishedFile), archive::SnapshotError> {
    snapshots::write(replica.machine(), &replica.checkpoint(), cluster, store)
}

/// Restores a replica from a snapshot.
///
/// All engines must reject the same orders. Since rules version 4, limits that affect rejections are
/// therefore taken from the snapshot; under earlier rules, `limits` must match them. Limits that only reserve
/// memory may differ.
pub fn read<R: Read>(
    snapshot: SnapshotReader<R>,
    limits: Limits,
    cluster: u64,
) -> Result<Replica<Exchange>, UnusableSnapshot> {
    Ok(snapshots::read::<Exchange>(snapshot, &limits, cluster)?.into())
}

/// Restores a replica from the newest usable snapshot, reading each file at most once. `told` is called with
/// the sequence number and the reason for each snapshot that is skipped.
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
