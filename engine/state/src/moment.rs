//! Maps a point in time to a prefix of the log.

use archive::SnapshotStore;
use wire::{Nanos, Seq};

/// A point in time in the log, allowing for clock resets. If an operator has set the log's time back, frames
/// before that reset can have timestamps later than the time it was set to. Those frames are treated as if
/// they had the reset's timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    at: Nanos,
    /// The sequence number of the last clock reset to a time at or before `at`, or 0 if there is none.
    reset: Seq,
}

impl Moment {
    /// Creates the moment for time `at`. `resets` comes from [`cluster::StreamState::time_resets`].
    #[must_use]
    pub fn new(at: Nanos, resets: &[(Seq, Nanos)]) -> Self {
        Self { at, reset: resets.iter().rfind(|(_, time)| *time <= at).map_or(Seq(0), |(seq, _)| *seq) }
    }

    /// Creates the moment for time `at`, reading the clock resets from the newest snapshot in `store`.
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
