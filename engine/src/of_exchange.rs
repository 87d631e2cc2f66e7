//! The engine with the exchange as its machine.

pub use crate::node::limits_of;
pub use crate::snapshot::{Moment, PointInTimeError, PointInTimeReplay, SnapshotWriter, snapshot_file};
pub use ::exchange;
#[cfg(lockstep_planted)]
pub use ::exchange::misreading;
#[allow(deprecated)]
pub use ::exchange::{Behind, Departure, Told};
pub use ::exchange::{
    BookView, CancelOnDisconnectState, Cash, DeliveryState, Divergence, EventSink, Exchange, Holding,
    Instrument, LOOKAHEAD, LevelView, LimitUsage, Limits, LimitsError, MARK_EVERY, MARKS_KEPT, Mark, Owner,
    RULES, Replica, ReplicaCheckpoint, Sequenced, Session, SnapshotError, StateMachine, UnknownRules,
    Violation, instruments, limits, machine, replica, sessions, sink,
};
use node::{Service, Started};

/// See [`run_machine`](crate::run_machine).
///
/// # Errors
/// The same.
pub fn run(started: &Started) -> anyhow::Result<()> {
    crate::run_machine::<Exchange>(started, limits_of(&started.description))
}

/// See [`open_machine`](crate::open_machine).
///
/// # Errors
/// The same.
pub fn open(started: &Started) -> anyhow::Result<Box<dyn Service>> {
    crate::open_machine::<Exchange>(started, limits_of(&started.description))
}
