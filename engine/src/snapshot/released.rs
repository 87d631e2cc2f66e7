//! The public snapshot-writer API, specialised for an [`exchange::Replica`].

use super::{ForkSnapshotWriter, NoSnapshotWriter, SnapshotOutcome, SnapshotUploader};
use crate::node::SnapshotTaker;
use exchange::{Exchange, Replica};
use std::{fmt, io};
use wire::Position;

/// Writes a consistent snapshot in the background, pausing the replica only to capture its state.
///
/// 1. Call `begin(&replica)` right after executing the command that requests a snapshot.
/// 2. Call `show()` once the position returned by [`SnapshotWriter::at`] is committed, which may be
///    immediately. The snapshot stays unpublished until then. Call `give_up()` instead if an epoch change
///    discards that position.
/// 3. Call `poll()` until it returns the outcome.
pub trait SnapshotWriter: fmt::Debug + Send {
    /// Starts writing the current state. Fails if another snapshot is in progress or a system call fails.
    fn begin(&mut self, replica: &Replica<Exchange>) -> io::Result<()>;

    /// The position of the snapshot that is being written.
    fn at(&self) -> Option<Position>;

    /// Publishes the snapshot as soon as it is complete.
    fn show(&mut self);

    /// Aborts the snapshot. [`SnapshotWriter::poll`] returns the outcome once cleanup has finished.
    fn give_up(&mut self);

    /// Returns the outcome of a finished snapshot exactly once. Never blocks.
    fn poll(&mut self) -> Option<SnapshotOutcome>;

    /// Whether a snapshot is being written.
    fn is_busy(&self) -> bool {
        self.at().is_some()
    }
}

macro_rules! as_taker {
    ($writer:ty) => {
        impl SnapshotWriter for $writer {
            fn begin(&mut self, replica: &Replica<Exchange>) -> io::Result<()> {
                SnapshotTaker::begin(self, replica.machine(), &replica.checkpoint())
            }

            fn at(&self) -> Option<Position> {
                SnapshotTaker::<Exchange>::at(self)
            }

            fn show(&mut self) {
                SnapshotTaker::<Exchange>::show(self);
            }

            fn give_up(&mut self) {
                SnapshotTaker::<Exchange>::give_up(self);
            }

            fn poll(&mut self) -> Option<SnapshotOutcome> {
                SnapshotTaker::<Exchange>::poll(self)
            }
        }
    };
}

as_taker!(ForkSnapshotWriter);
as_taker!(NoSnapshotWriter);

impl<W: SnapshotWriter> SnapshotWriter for SnapshotUploader<W> {
    fn begin(&mut self, replica: &Replica<Exchange>) -> io::Result<()> {
        self.writer.begin(replica)
    }

    fn at(&self) -> Option<Position> {
        self.writer.at()
    }

    fn show(&mut self) {
        self.writer.show();
    }

    fn give_up(&mut self) {
        self.writer.give_up();
    }

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        self.writer.poll().inspect(|outcome| self.upload(outcome))
    }
}
