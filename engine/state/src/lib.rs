//! The state of a machine outside a running engine: in snapshot files, and rebuilt from the log. The engine and the programs that
//! only read its history share this crate.

#![forbid(unsafe_code)]

mod events;
#[cfg(feature = "exchange")]
mod exchange;
pub mod execute;
mod moment;
mod panics;
pub mod read_ahead;
pub mod snapshots;

#[cfg(feature = "exchange")]
pub use self::exchange::{PointInTimeError, PointInTimeReplay, exchange_replayer, limits_of, snapshot_file};
pub use events::{EventReplay, Replay, Replayer, first_event};
pub use moment::Moment;
pub use panics::catch_panic;
