//! The interface of the control log for the duty cycle. Only `start` and `stop` wait.

use super::client::Peers;
use super::config::{RaftLogConfig, RaftLogError};
use super::disk::Disk;
use super::leadership::LeadershipView;
use super::lineage::{Lineage, OwnLineage};
use super::runtime::{OpenedLog, QUEUE_LEN, STOP_LIMIT, ThreadPorts, run};
use super::types::Payload;
use cluster::Hearing;
use cluster::control::encode;
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::net::TcpListener;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc as std_mpsc};
use std::thread::JoinHandle;
use tokio::sync::{mpsc, oneshot};
use wire::NodeId;

/// Called on Raft's thread when there may be new records or the leadership may have changed. It must not
/// block.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// The capacity of the queue of proposals, far more than a duty cycle proposes.
const PROPOSALS_LEN: usize = 64;

/// A committed record.
pub(super) struct Applied<R> {
    pub(super) index: u64,
    pub(super) record: R,
}

/// The control log of one supervisor. `R` is the record: a control message, so at most
/// [`MAX_CONTROL_LEN`](cluster::control::MAX_CONTROL_LEN) bytes.
pub struct RaftLog<R> {
    node: NodeId,
    applied: mpsc::Receiver<Applied<R>>,
    proposals: mpsc::Sender<Payload>,
    dropped: AtomicU64,
    refused: Arc<AtomicU64>,
    view: Arc<LeadershipView>,
    peers: Arc<Peers>,
    thread: Option<Thread>,
    _record: PhantomData<fn(R)>,
}

/// Raft's running thread.
struct Thread {
    stop: oneshot::Sender<()>,
    /// Disconnected when the thread ends.
    ended: std_mpsc::Receiver<()>,
    handle: JoinHandle<()>,
}

impl<R: Serialize + DeserializeOwned + Send + 'static> RaftLog<R> {
    /// Opens the store, listens and starts Raft. Does not wait for a leader.
    ///
    /// # Errors
    ///
    /// An invalid configuration; a store that is damaged, in use or of another supervisor; an address that is
    /// in use.
    pub fn start(config: RaftLogConfig, wake: Wake) -> Result<Self, RaftLogError> {
        let (raft, address) = config.check()?;
        let node = config.node;
        let listen = |source| RaftLogError::Listen { address, source };
        let listener = TcpListener::bind(address).map_err(listen)?;
        listener.set_nonblocking(true).map_err(listen)?;
        let disk = Disk::open(&config.directory, config.cluster, u64::from(config.node.0))?;

        let (applied_sender, applied) = mpsc::channel(QUEUE_LEN);
        let (proposals, proposals_receiver) = mpsc::channel(PROPOSALS_LEN);
        let (stop, stopped) = oneshot::channel();
        let (started_sender, started) = std_mpsc::channel();
        let (end_guard, ended) = std_mpsc::channel();
        let view = Arc::new(LeadershipView::new());
        let refused = Arc::new(AtomicU64::new(0));
        let ports = ThreadPorts {
            applied: applied_sender,
            proposals: proposals_receiver,
            stop: stopped,
            started: started_sender,
            view: Arc::clone(&view),
            refused: Arc::clone(&refused),
            wake,
        };
        let peers = Arc::new(Peers::new(&config, OwnLineage::read(&config.directory)?));
        let opened = OpenedLog { config, raft, peers: Arc::clone(&peers), disk, listener };
        let handle = std::thread::Builder::new().name("raft".into()).spawn(move || {
            run(opened, ports);
            drop(end_guard);
        });
        let handle = handle.map_err(|error| RaftLogError::Stopped(error.to_string()))?;
        let log = Self {
            node,
            applied,
            proposals,
            dropped: AtomicU64::new(0),
            refused,
            view,
            peers,
            thread: Some(Thread { stop, ended, handle }),
            _record: PhantomData,
        };
        started.recv().unwrap_or_else(|_| Err(RaftLogError::Stopped("its thread ended early".into())))?;
        Ok(log)
    }

    /// Proposes a record if this supervisor is the leader; otherwise the record is dropped and counted. A
    /// committed one is returned by [`poll_applied`](Self::poll_applied) later; a proposal can also be lost
    /// without notice.
    #[expect(clippy::needless_pass_by_value, reason = "a caller must not use the record after proposing it")]
    pub fn propose(&self, record: R) {
        let bytes = match encode(&record) {
            Ok(bytes) => bytes,
            Err(error) => {
                tracing::error!("a record of the control log cannot be written: {error}");
                self.dropped.fetch_add(1, Ordering::Relaxed);
                return;
            }
        };
        if !self.is_leader() || self.proposals.try_send(Payload(bytes)).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The next committed record and its index. After a start it begins with the first record ever, and
    /// returns each one once, in order. Indexes increase, with gaps.
    pub fn poll_applied(&mut self) -> Option<(u64, R)> {
        self.applied.try_recv().ok().map(|Applied { index, record }| (index, record))
    }
}

impl<R> RaftLog<R> {
    /// Whether this supervisor is the leader, had contact with a majority within the shortest election
    /// timeout, and has delivered all records of earlier leaders to [`poll_applied`](Self::poll_applied). The
    /// answer can be outdated when it is used.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.view.is_leader()
    }

    /// Whether this supervisor lets the others try first when the leader has failed. It still votes, and becomes a candidate if they do
    /// not succeed.
    pub fn defer_candidacy(&self, defers: bool) {
        self.view.defer_candidacy(defers);
    }

    /// Says what this supervisor hears. See [`cluster::ControlLog::set_hearing`].
    pub fn set_hearing(&self, hearing: Hearing) {
        self.view.set_hearing(hearing);
    }

    /// Names the supervisors that operators have removed, or `None` while records may be missing. Only a leader that knows them changes
    /// the voters.
    pub fn set_removed(&self, removed: Option<&BTreeSet<NodeId>>) {
        *self.view.removed() = removed.cloned();
    }

    /// The supervisors that vote. During a change these are the old and the new ones.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        self.view.voters().clone()
    }

    /// The origin of this log, if it began with a restore.
    #[must_use]
    pub fn lineage(&self) -> Option<Lineage> {
        self.peers.lineage.get()
    }

    /// Whether this supervisor has met no leader, but a supervisor of another lineage.
    #[must_use]
    pub fn is_shut_out(&self) -> bool {
        !self.view.has_met_leader() && self.peers.has_met_other_lineage.load(Ordering::Relaxed)
    }

    /// Whether this supervisor votes, and no change of the voters is under way.
    #[must_use]
    pub fn is_voter(&self) -> bool {
        self.view.is_voter()
    }

    /// The last known leader; it may have failed.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.view.leader()
    }

    /// Raft's term.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.view.term()
    }

    /// Why Raft has stopped on this supervisor, if it has. Only a restart of the process helps.
    #[must_use]
    pub fn failure(&self) -> Option<RaftLogError> {
        self.view.failure().map(RaftLogError::Stopped)
    }

    /// The number of proposals dropped since this supervisor was not the leader, the queue was full or the
    /// record was too long.
    #[must_use]
    pub fn dropped_proposals(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// The number of refused connections: from another cluster or version, or from an unknown supervisor.
    #[must_use]
    pub fn refused_connections(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Stops Raft and closes the store, within a few seconds.
    pub fn stop(mut self) {
        self.end();
    }

    fn end(&mut self) {
        let Some(Thread { stop, ended, handle }) = self.thread.take() else { return };
        let _ = stop.send(());
        match ended.recv_timeout(3 * STOP_LIMIT) {
            Err(std_mpsc::RecvTimeoutError::Disconnected) => {
                if handle.join().is_err() {
                    tracing::error!("the thread of the supervisors' log panicked");
                }
            }
            _ => tracing::warn!("the thread of the supervisors' log does not end; it is left behind"),
        }
    }
}

impl<R> Drop for RaftLog<R> {
    fn drop(&mut self) {
        self.end();
    }
}

impl cluster::ControlLog for RaftLog<cluster::ControlRecord> {
    fn propose(&mut self, record: cluster::ControlRecord) {
        Self::propose(self, record);
    }

    fn poll_applied(&mut self) -> Option<cluster::ControlRecord> {
        // A supervisor announces what its records say, and these may be from before a restore.
        self.view.has_met_leader().then(|| Self::poll_applied(self))?.map(|(_, record)| record)
    }

    fn may_propose(&self) -> bool {
        self.is_leader()
    }

    fn knows_leader(&self) -> bool {
        // A leader without contact to a majority does not count. A new supervisor is not ready before it votes.
        self.is_voter()
            && self.view.has_met_leader()
            && self.leader().is_some_and(|leader| leader != self.node || self.is_leader())
    }

    fn set_hearing(&mut self, hearing: Hearing) {
        Self::set_hearing(self, hearing);
    }

    fn voters(&self) -> Vec<NodeId> {
        Self::voters(self)
    }
}
