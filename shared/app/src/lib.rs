//! The interface between an application and the cluster's engines: a deterministic state [`Machine`]. This
//! crate does no I/O.
//!
//! - `machine`: the traits that an application implements
//! - `agenda`: the commands that the sequencer originates for the application
//! - `replica`: a machine together with its log position and running digest
//! - `sink`: collects the events of one command
//!
//! # Invariants
//!
//! - The same frames in the same order produce the same events and digests, in any process and at any time.
//! - A frame that does not follow the previous one, or that the machine cannot decode, changes nothing.
//!
//! # Decisions
//!
//! - Replicas are generic and the sink's methods are inlined, because call overhead matters: a command takes
//!   only about a thousand instructions, and the release profile does not optimize across crates.

#![forbid(unsafe_code)]

mod agenda;
mod machine;
mod replica;
mod sink;
mod state_digest;

pub use agenda::{Agenda, Logged, NoAgenda, OwnCommand, Takeover};
pub use machine::{
    Decoded, Executor, Gauges, LOOKAHEAD, Machine, RestoreError, UnknownRules, Usage, to_announce,
};
#[cfg(lockstep_planted)]
pub use machine::{Misreading, PlantedMisreading};
pub use replica::{Divergence, MARK_EVERY, MARKS_KEPT, Mark, Replica, ReplicaCheckpoint};
pub use sink::{EventSink, Savepoint, Written};
pub use state_digest::digest_of;
