//! The writers of snapshots, for an [`exchange::Replica`].

use super::{ForkSnapshotWriter, NoSnapshotWriter, SnapshotOutcome, SnapshotUploader};
use crate::node::SnapshotTaker;
use exchange::{Exchange, Replica};
use std::{fmt, io};
use wire::Position;

/// Writes the state of a replica at one moment, and pauses the replica only for that moment.
///
/// 1. `begin(&replica)` behind the command that asks for a snapshot.
/// 2. `show()` when the position of [`SnapshotWriter::at`] is committed, which may be at once, or `give_up()` if an epoch
///    change has voided it. The snapshot is not published before.
/// 3. `poll()` until it returns the outcome.
pub trait SnapshotWriter: fmt::Debug + Send {
    /// Begins to write the present state. Fails while another snapshot is being written, or if the system refuses.
    fn begin(&mut self, replica: &Replica<Exchange>) -> io::Result<()>;

    /// The position of the snapshot that is being written.
    fn at(&self) -> Option<Position>;

    /// Publishes the snapshot as soon as it is complete.
    fn show(&mut self);

    /// Discards the snapshot. [`SnapshotWriter::poll`] returns the outcome when nothing is left of it.
    fn give_up(&mut self);

    /// Returns the outcome, once. Never blocks.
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
