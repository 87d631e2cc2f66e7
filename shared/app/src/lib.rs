//! What an application gives the engines of a cluster: a deterministic [`Machine`]. No I/O.
//!
//! - `machine`: the traits
//! - `agenda`: what a sequencer stamps for the application
//! - `replica`: a machine at a position of the log, with the running digest
//! - `sink`: the events of one command
//!
//! # Invariants
//!
//! - The same frames in the same order give the same events and digests, in every process and at every time.
//! - A frame that does not follow the last one, or that the machine cannot read, changes nothing.
//!
//! # Decisions
//!
//! - Replicas are generic, and the sink's methods are inline: a command takes about a thousand instructions, and the release profile
//!   does not optimize across crates.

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
