//! The state of a running cluster, for programs that are no nodes of it: the operators' console, the launcher
//! and the web page.
//!
//! ```text
//!   board    the status of every node: as a table, as JSON, and until the cluster has settled
//!   events   failovers, silent nodes, restarts and disputes, detected from status and control messages
//!   monitor  a connection to a cluster, for a console
//! ```
//!
//! Invariant: all of it comes from what the nodes report. Nothing here changes how a node works.

#![forbid(unsafe_code)]

pub mod board;
pub mod events;
pub mod monitor;
