//! Reads and writes a state machine's snapshots, and rebuilds its state or events from the log. This crate is
//! shared by the engine and by programs that only read history.

#![forbid(unsafe_code)]

mod events;
pub mod execute;
mod moment;
mod panics;
pub mod read_ahead;
pub mod snapshots;

pub use events::{EventReplay, Replay, Replayer, first_event};
pub use moment::Moment;
pub use panics::catch_panic;
