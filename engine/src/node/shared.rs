//! The state that the receiving and the matching thread share beside the ring. Each cell holds the newest value.

use super::digest_history::{DigestHistory, DigestRange, RememberedDigests};
use app::Replica;
use cluster::status::Traffic;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::{Digest, Epoch, Outbound, Position, Rules, Seq, Term};

/// The instructions of the receiving thread for the matching one. They change seldom.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Instructions {
    /// The number of rebuilds of the state. What was executed in an earlier generation is void.
    pub generation: u32,
    /// The token of the process that this engine counts as.
    pub token: u64,
    /// The highest known term.
    pub term: Term,
    /// Whether this engine is the hot one of that term. With `standby = "echo"` its successor publishes too.
    pub is_hot: bool,
    /// Publish events in that term after this number of frames was taken from the ring; `None`: publish none.
    pub publish_after: Option<u64>,
    /// The first event that the engine before this one had not published by its last heartbeat, and the epoch of
    /// that.
    pub published_before: Option<(Epoch, Outbound)>,
    /// Whether this engine writes the snapshots.
    pub writes_snapshots: bool,
}

/// The receiving thread's part of the status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    pub generation: u32,
    /// The last position of this generation that is known to be committed.
    pub committed: Position,
    pub attested: DigestAgreement,
    pub epoch: Epoch,
    pub ready: bool,
    /// The command before which this engine has stopped, since it made the engine panic.
    pub stopped: Option<Position>,
    pub traffic: Traffic,
    pub lag: u64,
}

/// Up to which position of this generation another engine had the same digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DigestAgreement {
    /// This engine differs from another one, so its state must not be used.
    #[default]
    Disputed,
    /// Up to this position.
    Upto(Position),
    /// There is no other engine that is ready.
    NoPeer,
}

impl DigestAgreement {
    /// Whether the state behind this frame may be used.
    pub(crate) fn covers(self, seq: Seq) -> bool {
        match self {
            Self::Disputed => false,
            Self::Upto(position) => seq <= position.seq,
            Self::NoPeer => true,
        }
    }

    /// The last position at which another engine had the same digest.
    pub(crate) fn position(self) -> Option<Position> {
        match self {
            Self::Upto(position) if position != Position::GENESIS => Some(position),
            _ => None,
        }
    }
}

/// The progress of the matching thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    pub generation: u32,
    /// The first frame of this generation with a known digest.
    pub first: Seq,
    /// The last executed position.
    pub applied: Position,
    /// The rules that are active there; 0 before the log names any.
    pub rules: Rules,
}

/// The number of snapshot commands whose digests are kept, however old they are. That is more than the retained
/// snapshots.
const MAX_SNAPSHOT_DIGESTS: usize = 64;

/// The shared cells. A lock is held for one copy, by one of two threads.
#[derive(Debug)]
pub(crate) struct Shared<M> {
    /// Counts the instructions. The matching thread reads it without a lock, to see whether there are new ones.
    version: AtomicU64,
    instructions: Mutex<Instructions>,
    report: Mutex<Report>,
    progress: Mutex<Progress>,
    /// The state that the next generation begins with; `None`: an empty one.
    initial_state: Mutex<Option<Box<Replica<M>>>>,
    /// The digests behind the last executed frames. The progress says up to which.
    digests: DigestHistory,
    /// The digests at the beginning of this generation and behind the last snapshot commands. They show whether a
    /// snapshot holds what this engine had at its position.
    snapshot_digests: Mutex<VecDeque<(Seq, Digest)>>,
}

fn lock<T>(cell: &Mutex<T>) -> MutexGuard<'_, T> {
    // Plain values, written whole: a thread that panicked has left none half written.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<M> Shared<M> {
    /// With room for this number of digests.
    pub(crate) fn new(remembered: usize) -> Self {
        Self {
            version: AtomicU64::new(0),
            instructions: Mutex::default(),
            report: Mutex::default(),
            progress: Mutex::default(),
            initial_state: Mutex::default(),
            digests: DigestHistory::new(remembered),
            snapshot_digests: Mutex::default(),
        }
    }

    pub(crate) fn instruct(&self, instructions: Instructions) {
        *lock(&self.instructions) = instructions;
        self.version.fetch_add(1, Ordering::Release);
    }

    /// The number of instructions so far.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    pub(crate) fn instructions(&self) -> Instructions {
        *lock(&self.instructions)
    }

    pub(crate) fn set_report(&self, report: Report) {
        *lock(&self.report) = report;
    }

    pub(crate) fn report(&self) -> Report {
        *lock(&self.report)
    }

    /// Sets the state that the next generation begins with.
    pub(crate) fn set_initial_state(&self, replica: Box<Replica<M>>) {
        *lock(&self.initial_state) = Some(replica);
    }

    /// Takes the state that this generation begins with; `None`: an empty one.
    pub(crate) fn take_initial_state(&self) -> Option<Box<Replica<M>>> {
        lock(&self.initial_state).take()
    }

    pub(crate) fn set_progress(&self, progress: Progress) {
        *lock(&self.progress) = progress;
    }

    pub(crate) fn progress(&self) -> Progress {
        *lock(&self.progress)
    }

    /// Begins a generation behind this frame. Readers see it from the next reported progress on.
    pub(crate) fn begin_digests(&self, seq: Seq, digest: Digest) {
        lock(&self.snapshot_digests).clear();
        self.record_snapshot_digest(seq, digest);
        self.digests.set(seq, digest);
    }

    /// Keeps the digest behind a snapshot command.
    pub(crate) fn record_snapshot_digest(&self, seq: Seq, digest: Digest) {
        let mut snapshot_digests = lock(&self.snapshot_digests);
        if snapshot_digests.len() == MAX_SNAPSHOT_DIGESTS {
            snapshot_digests.pop_front();
        }
        snapshot_digests.push_back((seq, digest));
    }

    /// Records the digest behind an executed frame. Readers see it from the next reported progress on.
    pub(crate) fn record_digest(&self, seq: Seq, digest: Digest) {
        self.digests.set(seq, digest);
    }

    /// The running digest behind a frame of this generation, if it is remembered.
    pub(crate) fn digest_at(&self, generation: u32, seq: Seq) -> Option<Digest> {
        self.digests.get(seq, &|| self.digest_range(generation))
    }

    /// All remembered digests of this generation, up to this frame.
    pub(crate) fn remembered_digests(&self, generation: u32, upto: Seq) -> RememberedDigests {
        let digests = self.digests.copy(upto, &|| self.digest_range(generation));
        if self.progress().generation != generation {
            return digests;
        }
        let snapshot_digests = lock(&self.snapshot_digests);
        let earlier = snapshot_digests.iter().copied().filter(|(seq, _)| *seq <= upto && *seq != Seq(0));
        digests.with_landmarks(earlier)
    }

    /// Only the receiving thread calls this, and only it begins generations: none begins meanwhile.
    fn digest_range(&self, generation: u32) -> DigestRange {
        let progress = self.progress();
        if progress.generation == generation {
            // Before the first frame there is nothing to compare.
            DigestRange { first: progress.first.max(Seq(1)), last: progress.applied.seq }
        } else {
            DigestRange { first: Seq(1), last: Seq(0) }
        }
    }
}
