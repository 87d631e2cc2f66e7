//! State shared between the receiving and matching threads, apart from the frame ring.
//!
//! Each cell holds only its latest value, so a slow reader cannot cause a backlog. Instructions, reports and
//! progress carry a *generation*, which increases with every state rebuild, so that a reader can recognise
//! stale values.

use super::digest_history::{DigestHistory, DigestRange, RememberedDigests};
use super::local_outlet::Audience;
use app::Replica;
use cluster::status::Traffic;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::{Digest, Epoch, Outbound, Position, Rules, Seq, Term};

/// Instructions from the receiving thread to the matching thread. They change rarely.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Instructions {
    /// Incremented to request a state rebuild, which discards everything executed in earlier generations.
    pub generation: u32,
    /// The token that currently identifies this process to the cluster.
    pub token: u64,
    /// The highest known term.
    pub term: Term,
    /// Whether this engine is hot in `term`. This differs from publishing: with `standby = "echo"`, the
    /// successor publishes too.
    pub is_hot: bool,
    /// Start publishing once this many frames in total have been taken from the ring. `None` mutes the
    /// engine.
    pub publish_after: Option<u64>,
    /// The epoch and next event number from the previous hot engine's last heartbeat. Publishing resumes at
    /// that event.
    pub published_before: Option<(Epoch, Outbound)>,
    /// Whether this engine writes the snapshots.
    pub writes_snapshots: bool,
    /// Whether the readers in this process may take the engine's events.
    pub serves_process: bool,
}

/// The receiving thread's state, which the matching thread needs for status reports and snapshot decisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    pub generation: u32,
    /// The last position accepted for execution since the latest state rebuild that is known to be committed.
    pub committed: Position,
    pub attested: DigestAgreement,
    pub epoch: Epoch,
    pub ready: bool,
    /// The position of the poison command before which this engine has stopped, if any.
    pub stopped: Option<Position>,
    pub traffic: Traffic,
    pub lag: u64,
}

/// How far a peer engine has confirmed this engine's digest since the last state rebuild.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DigestAgreement {
    /// This engine's digest differs from a peer's, so its state cannot be trusted.
    #[default]
    Disputed,
    /// A peer had the same digest at this position, which confirms everything before it.
    Upto(Position),
    /// No other engine is ready, so no confirmation is required.
    NoPeer,
}

impl DigestAgreement {
    /// Whether the state after frame `seq` is trusted enough to be published as a snapshot.
    #[inline]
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
    /// The first frame with a known digest since the last state rebuild.
    pub first: Seq,
    /// The last executed position.
    pub applied: Position,
    /// The rules version active at `applied`, or 0 before the log has activated one.
    pub rules: Rules,
}

/// How many digests at snapshot commands are kept, regardless of their age. This exceeds the number of
/// retained snapshots.
const MAX_SNAPSHOT_DIGESTS: usize = 64;

/// The cells shared by the two engine threads. Each lock is held only long enough to copy a value.
#[derive(Debug)]
pub(crate) struct Shared<M> {
    /// Incremented whenever `instructions` changes, so that the matching thread can poll without locking.
    version: AtomicU64,
    instructions: Mutex<Instructions>,
    report: Mutex<Report>,
    progress: Mutex<Progress>,
    audience: Mutex<Audience>,
    /// A replica restored from a snapshot, with the number of the state rebuild (generation) that must start
    /// from it. A rebuild with any other number starts from an empty state.
    initial_state: Mutex<Option<(u32, Box<Replica<M>>)>>,
    /// The digests after the most recent frames. `progress` defines the valid range.
    digests: DigestHistory,
    /// The digests at the position where the last state rebuild started, and at recent snapshot commands.
    /// When the log is replayed to resolve a digest mismatch, they are used to check that the starting
    /// snapshot matches this engine's history.
    snapshot_digests: Mutex<VecDeque<(Seq, Digest)>>,
}

fn lock<T>(cell: &Mutex<T>) -> MutexGuard<'_, T> {
    // Poisoning can be ignored: the cells hold plain values that a panic cannot leave half written.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<M> Shared<M> {
    /// Creates the shared state with capacity for `remembered` digests.
    pub(crate) fn new(remembered: usize) -> Self {
        Self {
            version: AtomicU64::new(0),
            instructions: Mutex::default(),
            report: Mutex::default(),
            progress: Mutex::default(),
            audience: Mutex::default(),
            initial_state: Mutex::default(),
            digests: DigestHistory::new(remembered),
            snapshot_digests: Mutex::default(),
        }
    }

    pub(crate) fn instruct(&self, instructions: Instructions) {
        *lock(&self.instructions) = instructions;
        self.version.fetch_add(1, Ordering::Release);
    }

    /// A counter that increases whenever the instructions change.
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

    /// Hands the matching thread a replica restored from a snapshot, to use for state rebuild number
    /// `generation`.
    pub(crate) fn set_initial_state(&self, generation: u32, replica: Box<Replica<M>>) {
        *lock(&self.initial_state) = Some((generation, replica));
    }

    /// Takes the replica that was restored from a snapshot for state rebuild number `generation`. `None`
    /// means that this rebuild starts from an empty state.
    pub(crate) fn take_initial_state(&self, generation: u32) -> Option<Box<Replica<M>>> {
        // The receiving thread may already have stored the replica for a later rebuild. Leave that one in
        // place.
        let (stored, replica) = lock(&self.initial_state).take_if(|(stored, _)| *stored <= generation)?;
        (stored == generation).then_some(replica)
    }

    pub(crate) fn set_progress(&self, progress: Progress) {
        *lock(&self.progress) = progress;
    }

    pub(crate) fn progress(&self) -> Progress {
        *lock(&self.progress)
    }

    pub(crate) fn set_audience(&self, audience: Audience) {
        *lock(&self.audience) = audience;
    }

    pub(crate) fn audience(&self) -> Audience {
        *lock(&self.audience)
    }

    /// Restarts the digest history at frame `seq` after a rebuild. Readers see it after the next
    /// `set_progress`.
    pub(crate) fn begin_digests(&self, seq: Seq, digest: Digest) {
        lock(&self.snapshot_digests).clear();
        self.record_snapshot_digest(seq, digest);
        self.digests.set(seq, digest);
    }

    /// Records the digest at a snapshot command, evicting the oldest if the list is full.
    pub(crate) fn record_snapshot_digest(&self, seq: Seq, digest: Digest) {
        let mut snapshot_digests = lock(&self.snapshot_digests);
        if snapshot_digests.len() == MAX_SNAPSHOT_DIGESTS {
            snapshot_digests.pop_front();
        }
        snapshot_digests.push_back((seq, digest));
    }

    /// Records the digest after frame `seq`. Readers see it after the next `set_progress`.
    pub(crate) fn record_digest(&self, seq: Seq, digest: Digest) {
        self.digests.set(seq, digest);
    }

    /// Returns the running digest after frame `seq`, if it is still retained and `generation` is the number
    /// of the matching thread's latest state rebuild.
    pub(crate) fn digest_at(&self, generation: u32, seq: Seq) -> Option<Digest> {
        self.digests.get(seq, &|| self.digest_range(generation))
    }

    /// Copies the retained digests of `generation`, up to and including frame `upto`.
    pub(crate) fn remembered_digests(&self, generation: u32, upto: Seq) -> RememberedDigests {
        let digests = self.digests.copy(upto, &|| self.digest_range(generation));
        if self.progress().generation != generation {
            return digests;
        }
        let snapshot_digests = lock(&self.snapshot_digests);
        let earlier = snapshot_digests.iter().copied().filter(|(seq, _)| *seq <= upto && *seq != Seq(0));
        digests.with_landmarks(earlier)
    }

    /// Returns the range of valid digests, which is empty until the matching thread has carried out state
    /// rebuild number `generation`. No further rebuild can start during this call, because the receiving
    /// thread is both the only caller and the only thread that starts one.
    fn digest_range(&self, generation: u32) -> DigestRange {
        let progress = self.progress();
        if progress.generation == generation {
            // Exclude genesis (sequence 0), where there is nothing to compare.
            DigestRange { first: progress.first.max(Seq(1)), last: progress.applied.seq }
        } else {
            DigestRange { first: Seq(1), last: Seq(0) }
        }
    }
}
