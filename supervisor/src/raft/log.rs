//! The duty cycle's interface to the control log. Only `start` and `stop` block.

use super::client::Peers;
use super::config::{RaftLogConfig, RaftLogError};
use super::disk::{Disk, meta};
use super::leadership::LeadershipView;
use super::lineage::{Lineage, OwnLineage};
use super::rejoin::{self, Stage};
use super::runtime::{OpenedLog, QUEUE_LEN, STOP_LIMIT, ThreadPorts, run};
use super::types::{LogId, Payload};
use cluster::Hearing;
use cluster::control::{MAX_RECORD_LEN, encode_within};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::net::TcpListener;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc as std_mpsc};
use std::thread::JoinHandle;
use tokio::sync::{mpsc, oneshot};
use wire::{Epoch, NodeId};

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

/// The control log of one supervisor. `R` is the record, of at most
/// [`MAX_RECORD_LEN`](cluster::control::MAX_RECORD_LEN) bytes.
pub struct RaftLog<R> {
    node: NodeId,
    applied: mpsc::Receiver<Applied<R>>,
    /// The index of the last entry that was applied before this start.
    applied_before: Option<u64>,
    is_replaying: bool,
    proposals: mpsc::Sender<Payload>,
    dropped: AtomicU64,
    rejected: Arc<AtomicU64>,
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
    /// The configuration is invalid, the address is in use, or the store is corrupt, locked, or belongs to
    /// another supervisor.
    pub fn start(config: RaftLogConfig, wake: Wake) -> Result<Self, RaftLogError> {
        let (raft, address) = config.check()?;
        let node = config.node;
        let listen = |source| RaftLogError::Listen { address, source };
        let listener = TcpListener::bind(address).map_err(listen)?;
        listener.set_nonblocking(true).map_err(listen)?;
        let disk = Disk::open(&config.directory, config.cluster, u64::from(config.node.0))?;
        let (lineage, path) = (OwnLineage::read(&config.directory)?, config.directory.clone());
        let stage = Stage::stored(&disk)
            .map_err(|error| RaftLogError::Damaged { path: path.clone(), reason: error.to_string() })?;
        let applied_before = disk
            .meta::<LogId>(meta::LAST_APPLIED)
            .map_err(|error| RaftLogError::Damaged { path: path.clone(), reason: error.to_string() })?
            .map(|last| last.index);
        let is_restored = rejoin::prepare(&path, &stage, lineage.get())
            .map_err(|source| RaftLogError::Io { path, source })?;

        let (applied_sender, applied) = mpsc::channel(QUEUE_LEN);
        let (proposals, proposals_receiver) = mpsc::channel(PROPOSALS_LEN);
        let (stop, stopped) = oneshot::channel();
        let (started_sender, started) = std_mpsc::channel();
        let (end_guard, ended) = std_mpsc::channel();
        let view = Arc::new(LeadershipView::new(stage));
        let rejected = Arc::new(AtomicU64::new(0));
        let ports = ThreadPorts {
            applied: applied_sender,
            proposals: proposals_receiver,
            stop: stopped,
            started: started_sender,
            view: Arc::clone(&view),
            rejected: Arc::clone(&rejected),
            wake,
        };
        let peers = Arc::new(Peers::new(&config, lineage, is_restored));
        let opened = OpenedLog { config, raft, peers: Arc::clone(&peers), disk, listener };
        let handle = std::thread::Builder::new().name("raft".into()).spawn(move || {
            run(opened, ports);
            drop(end_guard);
        });
        let handle = handle.map_err(|error| RaftLogError::Stopped(error.to_string()))?;
        let log = Self {
            node,
            applied,
            applied_before,
            is_replaying: false,
            proposals,
            dropped: AtomicU64::new(0),
            rejected,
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
        let bytes = match encode_within::<MAX_RECORD_LEN, _>(&record) {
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

    /// The next committed record and its index. After every start, the whole history is replayed from the
    /// first record, each exactly once and in order. Indexes increase but can have gaps.
    pub fn poll_applied(&mut self) -> Option<(u64, R)> {
        let Applied { index, record } = self.applied.try_recv().ok()?;
        self.is_replaying = Some(index) <= self.applied_before;
        Some((index, record))
    }

    /// See [`cluster::ControlLog::is_replaying`].
    #[must_use]
    pub fn is_replaying(&self) -> bool {
        self.is_replaying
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

    /// Sets whether the leading sequencer is on this supervisor's host. If so, this supervisor hands over
    /// leadership, and lets the others stand for election first. It still votes, and becomes a candidate if
    /// they do not succeed.
    pub fn set_beside_sequencer(&self, is_beside: bool) {
        self.view.set_beside_sequencer(is_beside);
    }

    /// Sets the highest epoch that the control log or any logger knows, which a recovery's fence must exceed.
    pub fn set_known_epoch(&self, epoch: Epoch) {
        self.view.set_known_epoch(epoch);
    }

    /// Reports whether a majority of the loggers is reachable. See [`cluster::ControlLog::set_hearing`].
    pub fn set_hearing(&self, hearing: Hearing) {
        self.view.set_hearing(hearing);
    }

    /// Sets the supervisors that operators have removed. Pass `None` while some records may not have been
    /// applied yet; the leader makes no membership changes until it has the full list.
    pub fn set_removed(&self, removed: Option<&BTreeSet<NodeId>>) {
        *self.view.removed() = removed.cloned();
    }

    /// The voting supervisors. During joint consensus, this is the union of the old and new voters.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        self.view.voters().clone()
    }

    /// Identifies this control log's latest restore or recovery, if any.
    #[must_use]
    pub fn lineage(&self) -> Option<Lineage> {
        self.peers.lineage.get()
    }

    /// Whether this supervisor has missed a restore or a recovery of the cluster, so that the others reject it.
    #[must_use]
    pub fn is_shut_out(&self) -> bool {
        self.view.agreement().is_shut_out
    }

    /// What keeps an operator's waiver from taking effect, if anything does.
    #[must_use]
    pub fn waiver_obstacle(&self) -> Option<String> {
        self.view.obstacle().clone()
    }

    /// If this supervisor has a newly created store, returns the peers that have not responded and from which
    /// it must hear before it may vote.
    #[must_use]
    pub fn awaited_peers(&self) -> Vec<NodeId> {
        self.view.awaited().iter().filter_map(|id| u16::try_from(*id).ok()).map(NodeId).collect()
    }

    /// The voters whose applied records differ from this supervisor's.
    #[must_use]
    pub fn differing_peers(&self) -> Vec<NodeId> {
        self.view.agreement().differing.iter().copied().collect()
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

    /// The fatal error that stopped Raft on this supervisor, if any. Recovery requires restarting the
    /// process.
    #[must_use]
    pub fn failure(&self) -> Option<RaftLogError> {
        self.view.failure().map(RaftLogError::Stopped)
    }

    /// The number of proposals dropped because this supervisor was not the leader, the queue was full or the
    /// record was too long.
    #[must_use]
    pub fn dropped_proposals(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// The number of refused connections: from another cluster or version, or from an unknown supervisor.
    #[must_use]
    pub fn rejected_connections(&self) -> u64 {
        self.rejected.load(Ordering::Relaxed)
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
        // Return no records until this supervisor has had contact with a Raft leader. If it missed a restore
        // of the cluster, its stored records are obsolete, and it would announce them as current decisions.
        self.view.has_met_leader().then(|| Self::poll_applied(self))?.map(|(_, record)| record)
    }

    fn is_replaying(&self) -> bool {
        Self::is_replaying(self)
    }

    fn may_propose(&self) -> bool {
        self.is_leader()
    }

    fn knows_leader(&self) -> bool {
        // Do not count this supervisor as the leader once its lease has expired. Also require it to be a
        // voter, so that a new supervisor does not report ready while it is a learner.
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

    fn fence(&self) -> Option<Epoch> {
        self.lineage().map(|lineage| lineage.epoch)
    }
}
