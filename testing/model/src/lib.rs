//! The view change, explored exhaustively within small bounds.
//!
//! The actors of the model run the cores of the binaries (`cluster::{Acceptor, Candidacy, CommitTracker,
//! CommittedStream, ControlState}`) on real frames. The model adds what the cores take as given: network,
//! disks, crashes, and the glue of the drivers.
//!
//! ```text
//!   bounds        the size of the model
//!   log           logs of frames, and all released frames
//!   logger        an acceptor and its disk
//!   process       a granted process: first a candidate, then a leader
//!   observer      a follower that moves from epoch to epoch and receives messages late
//!   state         one state of the model, and which states count as the same
//!   action        the possible actions, and what each does
//!   properties    the invariants, and the cases that must be covered
//!   view_change   the exploration and its outcome
//! ```
//!
//! # Invariants
//!
//! - Every transition is a method of the cores, never a copy of their rules.
//! - The network keeps every message for good. Any may be received at any time, again, or never, so loss,
//!   duplication and reordering need no actions of their own.

#![forbid(unsafe_code)]

pub mod action;
pub mod bounds;
mod damage;
pub mod log;
pub mod logger;
pub mod observer;
pub mod process;
pub mod properties;
pub mod state;
pub mod view_change;

pub use bounds::Bounds;
pub use properties::{Invariant, Violation};
pub use view_change::{Outcome, ViewChange, check};
