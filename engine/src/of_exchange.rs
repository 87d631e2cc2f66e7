//! Entry points and re-exports for an engine whose state machine is the exchange.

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

/// Runs the exchange's engine in two threads until shutdown.
///
/// # Errors
/// See [`run_machine`](crate::run_machine).
pub fn run(started: &Started) -> anyhow::Result<()> {
    crate::run_machine::<Exchange>(started, limits_of(&started.description))
}

/// Opens the exchange's engine as a single-threaded service.
///
/// # Errors
/// See [`open_machine`](crate::open_machine).
pub fn open(started: &Started) -> anyhow::Result<Box<dyn Service>> {
    crate::open_machine::<Exchange>(started, limits_of(&started.description))
}
