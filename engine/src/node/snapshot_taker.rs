//! The port through which an engine takes snapshots.

use crate::snapshot::SnapshotOutcome;
use app::ReplicaCheckpoint;
use std::{fmt, io};
use wire::Position;

/// Writes the state of a replica at one moment, and pauses the replica only for that moment.
///
/// 1. `begin` behind the command that asks for a snapshot.
/// 2. `show()` when the position of [`SnapshotTaker::at`] is committed, which may be at once, or `give_up()` if an epoch
///    change has voided it. The snapshot is not published before.
/// 3. `poll()` until it returns the outcome.
pub trait SnapshotTaker<M>: fmt::Debug + Send {
    /// Begins to write the present state. Fails while another snapshot is being written, or if the system refuses.
    fn begin(&mut self, machine: &M, at: &ReplicaCheckpoint) -> io::Result<()>;

    /// The position of the snapshot that is being written.
    fn at(&self) -> Option<Position>;

    /// Publishes the snapshot as soon as it is complete.
    fn show(&mut self);

    /// Discards the snapshot. [`SnapshotTaker::poll`] returns the outcome when nothing is left of it.
    fn give_up(&mut self);

    /// Returns the outcome, once. Never blocks.
    fn poll(&mut self) -> Option<SnapshotOutcome>;
}
