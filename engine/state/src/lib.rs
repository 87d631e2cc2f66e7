//! The state of the exchange outside a running engine: in snapshot files, and rebuilt from the log. The engine and the programs that
//! only read its history share this crate.

#![forbid(unsafe_code)]

mod events;
pub mod execute;
mod limits;
mod panics;
mod point_in_time;
pub mod read_ahead;
pub mod snapshot_file;

pub use events::EventReplay;
pub use limits::limits_of;
pub use panics::catch_panic;
pub use point_in_time::{Moment, PointInTimeError, PointInTimeReplay};
