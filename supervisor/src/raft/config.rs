//! The configuration of the control log, and the errors of starting and running it.

use seal::Key;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use wire::NodeId;

/// Raft's timeouts. The leader sends a heartbeat every `heartbeat`. A follower that received none for
/// `election_max` and then for a random time between `election_min` and `election_max` becomes a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The interval of heartbeats.
    pub heartbeat: Duration,
    /// The minimum election timeout. It must cover three heartbeats, and also four round trips, because a
    /// vote request opens a new connection.
    pub election_min: Duration,
    /// The maximum election timeout, which must exceed `election_min`. A wider range makes split votes rarer.
    pub election_max: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(500),
            election_max: Duration::from_millis(1_000),
        }
    }
}

/// The parameters of [`RaftLog::start`](super::RaftLog::start).
#[derive(Clone, Debug)]
pub struct RaftLogConfig {
    /// The cluster's id. Supervisors and stores of other clusters are refused.
    pub cluster: u64,
    /// The cluster's key. If there is one, connections must authenticate with it.
    pub key: Option<Key>,
    /// The id of this supervisor.
    pub node: NodeId,
    /// All supervisors including this one, with their listening addresses. Those that do not vote yet are
    /// added to the voters.
    pub peers: BTreeMap<NodeId, SocketAddr>,
    /// The directory of the store. It is created if it is missing.
    pub directory: PathBuf,
    /// Raft's timeouts.
    pub timing: Timing,
    /// The number of entries after which openraft's log is truncated; applied records are kept. At least 10.
    pub snapshot_after: u64,
}

impl RaftLogConfig {
    /// The default of `snapshot_after`.
    pub const SNAPSHOT_AFTER: u64 = 5_000;

    /// Validates the settings, and returns openraft's configuration and the address to listen on.
    ///
    /// # Errors
    /// A value is out of range or inconsistent with another.
    pub(super) fn check(&self) -> Result<(openraft::Config, SocketAddr), RaftLogError> {
        let invalid = |reason: String| Err(RaftLogError::Config(reason));
        let Some(&address) = self.peers.get(&self.node) else {
            return invalid(format!("supervisor {} is not among the peers", self.node));
        };
        if self.peers.contains_key(&NodeId(0)) {
            return invalid("0 is not a valid node id".into());
        }
        let Timing { heartbeat, election_min, election_max } = self.timing;
        if heartbeat < Duration::from_millis(1)
            || election_min < 3 * heartbeat
            || election_max <= election_min
        {
            return invalid(format!(
                "heartbeat {heartbeat:?}, election timeout {election_min:?} to {election_max:?}: \
                 the lower limit must be at least three heartbeats, and below the upper one"
            ));
        }
        if self.snapshot_after < 10 {
            return invalid(format!("cutting the log after {} entries is too often", self.snapshot_after));
        }
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let config = openraft::Config {
            cluster_name: format!("{:016x}", self.cluster),
            // Elections start disabled. The `control_candidacy` task enables them once this supervisor may
            // become a candidate.
            enable_elect: false,
            heartbeat_interval: millis(heartbeat),
            election_timeout_min: millis(election_min),
            election_timeout_max: millis(election_max),
            install_snapshot_timeout: millis(election_max).max(2_000),
            max_payload_entries: super::connection::MAX_ENTRIES,
            snapshot_max_chunk_size: super::connection::CHUNK_LEN as u64,
            snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(self.snapshot_after),
            replication_lag_threshold: self.snapshot_after.saturating_mul(2),
            max_in_snapshot_log_to_keep: self.snapshot_after / 5,
            ..openraft::Config::default()
        };
        match config.validate() {
            Ok(config) => Ok((config, address)),
            Err(error) => invalid(error.to_string()),
        }
    }
}

/// Why the control log cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum RaftLogError {
    /// The configuration is invalid.
    #[error("the supervisors' log cannot run like this: {0}")]
    Config(String),
    /// The store's directory or file cannot be read or written.
    #[error("{path}: {source}; check the disk and the permissions", path = path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another process has the store open.
    #[error("{path} is in use: is this supervisor already running?", path = path.display())]
    InUse {
        /// The store.
        path: PathBuf,
    },
    /// The file of the store is damaged.
    #[error(
        "{path} is damaged ({reason}). Move it away and start again: the other supervisors fill it, provided that they \
         run. Never do so for a second one before the first has caught up",
        path = path.display()
    )]
    Damaged {
        /// The store.
        path: PathBuf,
        /// The damage found.
        reason: String,
    },
    /// The store belongs to another supervisor or cluster.
    #[error(
        "{path} belongs to supervisor {found_node} of cluster {found_cluster:016x}, and this is supervisor {node} of cluster \
         {cluster:016x}. Give each supervisor a data directory of its own, or correct the configuration",
        path = path.display()
    )]
    Foreign {
        /// The store.
        path: PathBuf,
        /// The cluster id recorded in the store.
        found_cluster: u64,
        /// The supervisor id recorded in the store.
        found_node: u64,
        /// The configured cluster.
        cluster: u64,
        /// The configured supervisor.
        node: u64,
    },
    /// The store was written by another version of this program.
    #[error("{path} has format {found}, and this program knows {known}: start the version that wrote it", path = path.display())]
    Format {
        /// The store.
        path: PathBuf,
        /// The format found.
        found: u32,
        /// The format that this program reads.
        known: u32,
    },
    /// Listening at the address failed.
    #[error("cannot listen at {address} for other supervisors: {source}")]
    Listen {
        /// This supervisor's address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A committed record cannot be decoded. Skipping it would make this supervisor's state differ from the
    /// others'.
    #[error(
        "record {index} of the control log cannot be read ({reason}): start the version of this program that the others run"
    )]
    Record {
        /// The index of the record.
        index: u64,
        /// The error of decoding it.
        reason: String,
    },
    /// Raft has stopped, usually because of a disk failure.
    #[error("the supervisors' log has stopped: {0}")]
    Stopped(String),
}
