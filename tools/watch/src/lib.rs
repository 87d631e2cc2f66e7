//! Observes a running cluster from outside, for the operator console, the launcher and the web page.
//!
//! ```text
//!   board    the status of every node: as a table, as JSON, and until the cluster has settled
//!   columns  aligns the tables that consoles print
//!   events   failovers, silent nodes, restarts and disputes, detected from status and control messages
//!   monitor  a connection to a cluster, for a console
//! ```
//!
//! Invariant: everything is derived from the nodes' own reports. Nothing in this crate changes how a node
//! behaves.

#![forbid(unsafe_code)]

pub mod board;
pub mod columns;
pub mod events;
pub mod monitor;
