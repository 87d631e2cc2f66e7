//! The supervisors: they detect failed nodes, decide in a replicated log which nodes lead, and announce the
//! decisions.
//!
//! [`cluster::Supervisor`] holds the rules and does no I/O, [`raft`] is the replicated log, and
//! [`SupervisorNode`] joins the two over any transport and any [`cluster::ControlLog`].
//!
//! # Invariants
//!
//! - Every decision is a compare-and-set in the control log: a record names the state that it expects, and
//!   has no effect if another record came first. So all supervisors can propose, and all of them reach the
//!   same state.
//! - An operator's instruction is followed once, before it expires, and only with valid signatures of
//!   operators who have the permission that it needs.
//! - A leader that hears no majority of the loggers chooses no sequencer and no engine, and hands the lead to a supervisor that does.
//! - Without a majority of the supervisors nothing is decided. Trading continues with the nodes that already
//!   lead.
//!
//! # Decisions
//!
//! - The leading supervisor and the leading sequencer avoid one host, whose death would add an election to the failover: epochs go to
//!   other hosts, and the supervisor beside the sequencer is the last to stand for election. Neither is moved only for that, since a
//!   needless epoch can fail too.
//! - Where supervisors have the choice, the hot engine and the leading sequencer are in one process: an order takes one hop less, and
//!   clients notice the death of one host of three, not of two. Neither is moved only for that.

#![forbid(unsafe_code)]

mod exit_watch;
mod instructions;
mod node;
pub mod raft;
mod service;
mod tcp_probe;

pub use crate::node::{SupervisorNode, SupervisorPorts, roster, timeouts};
pub use instructions::InstructionVerifier;
pub use service::{open, run};
