//! A past moment of a log.

use archive::SnapshotStore;
use wire::{Nanos, Seq};

/// A moment of the log. Frames whose time was taken back later count as stamped at the time of that reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    at: Nanos,
    /// The last reset of the time at or before this moment.
    reset: Seq,
}

impl Moment {
    /// `resets` are those of [`cluster::StreamState::time_resets`].
    #[must_use]
    pub fn new(at: Nanos, resets: &[(Seq, Nanos)]) -> Self {
        Self { at, reset: resets.iter().rfind(|(_, time)| *time <= at).map_or(Seq(0), |(seq, _)| *seq) }
    }

    /// The same with the resets that the newest of these snapshots knows.
    #[must_use]
    pub fn by_snapshots(store: &SnapshotStore, at: Nanos) -> Self {
        let state = store
            .newest(&mut |_, _| {}, |seq| anyhow::Ok(cluster::StreamState::read(store.read(seq)?.ledger())?));
        Self::new(at, state.ok().flatten().unwrap_or_default().time_resets())
    }

    /// Whether the frame with this number and time stamp is at or before the moment.
    #[must_use]
    pub fn includes(self, seq: Seq, timestamp: Nanos) -> bool {
        seq <= self.reset || timestamp <= self.at
    }
}
