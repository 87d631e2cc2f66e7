//! The supervisors detect failed nodes, decide in a replicated log which nodes lead, and announce the
//! decisions.
//!
//! [`cluster::Supervisor`] contains the decision logic and does no I/O, [`raft`] implements the replicated
//! *control log*, and [`SupervisorNode`] joins the two over any transport and any [`cluster::ControlLog`].
//!
//! # Invariants
//!
//! - Every decision is a compare-and-set in the control log: a record names the state that it expects, and
//!   has no effect if another record came first. Proposals from any supervisor are therefore safe, and all
//!   supervisors reach the same state.
//! - An operator's instruction is executed at most once, before it expires, and only with valid signatures
//!   from operators who have the required permission.
//! - A Raft leader that is cut off from a majority of the loggers appoints no sequencer or engine, and
//!   transfers leadership to a supervisor that is not cut off.
//! - After a restore or a recovery, the supervisors that missed it can neither vote nor lead, and the others
//!   grant only epochs that the old cluster cannot have reached.
//! - No new log begins while `backup.to` holds the backup of an earlier one.
//! - Without a majority of the supervisors, no decisions are made. Trading continues with the current
//!   sequencer and engines.
//!
//! # Decisions
//!
//! - The Raft leader and the leading sequencer preferably run on different hosts, because losing both would
//!   add an election to the failover. Epochs are granted to other hosts, and the supervisor on the
//!   sequencer's host is the last to stand for election. If both lead on one host anyway, Raft leadership
//!   moves, since clients would notice an epoch change.
//! - The hot engine and the leading sequencer preferably share a process. That saves each order a network
//!   hop, and clients notice the failure of only one of three hosts instead of two. Neither role is moved for
//!   this reason alone.

#![forbid(unsafe_code)]

mod denials;
mod founding;
mod instructions;
mod node;
mod notes;
pub mod raft;
mod service;
mod tcp_probe;

pub use crate::node::{SupervisorNode, SupervisorPorts, roster, timeouts};
pub use instructions::InstructionVerifier;
pub use service::{open, run};
