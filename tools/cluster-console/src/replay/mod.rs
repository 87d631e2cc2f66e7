//! `lockstep replay`: executes a log again at full speed, as a starting engine does, but without its network.
//!
//! | module | what it holds |
//! |---|---|
//! | [`read_ahead`] | one thread reads and checks frames while another executes them |
//! | [`compare`] | two builds over the same log |
//! | [`command`] | the command |
//!
//! The directory is only read: no lock is taken, and a logger may write to it meanwhile.

pub mod command;
pub mod compare;

pub use command::{ReplayArgs, Replayed};
pub use engine_state::execute::{Executed, Span, execute, fresh};
pub use engine_state::read_ahead;
