//! The interface through which an engine takes snapshots.

use crate::snapshot::SnapshotOutcome;
use app::ReplicaCheckpoint;
use std::{fmt, io};
use wire::Position;

/// Writes a consistent snapshot in the background, pausing the replica only to capture its state.
///
/// 1. Call `begin` right after executing the command that requests a snapshot.
/// 2. Call `show()` once the position returned by [`SnapshotTaker::at`] is committed and a peer engine, if
///    there is one, has confirmed the digest. The snapshot stays unpublished until then. Call `give_up()`
///    instead if an epoch change discards that position.
/// 3. Call `poll()` until it returns the outcome.
pub trait SnapshotTaker<M>: fmt::Debug + Send {
    /// Starts writing the current state. Fails if another snapshot is in progress or a system call fails.
    fn begin(&mut self, machine: &M, at: &ReplicaCheckpoint) -> io::Result<()>;

    /// The position of the snapshot that is being written.
    fn at(&self) -> Option<Position>;

    /// Publishes the snapshot as soon as it is complete.
    fn show(&mut self);

    /// Aborts the snapshot. [`SnapshotTaker::poll`] returns the outcome once cleanup has finished.
    fn give_up(&mut self);

    /// Returns the outcome of a finished snapshot exactly once. Never blocks.
    fn poll(&mut self) -> Option<SnapshotOutcome>;
}
