//! Carries money between clusters (docs/guides/several-clusters.md).
//!
//! | file | job |
//! |---|---|
//! | `core` | what comes next for each transfer; a state machine without I/O |
//! | `fence` | whether transfers between two clusters may run |
//! | `book` | what two clusters have booked of each other's transfers, and where they differ |
//! | `comparison` | reads those books |
//! | `repair` | stops a pair of clusters, settles the differences, and lets it continue |
//! | `web_node` | their requests as those of a web node, and the answers |
//! | `unfenced` | the same for clusters that are not linked |
//! | `http` | sends them |
//! | `configuration` | which clusters there are |
//! | `service` | joins these until the process is told to stop |
//! | `command` | `lockstep coordinate` |
//!
//! # Decisions
//!
//! - A cross-cluster transfer is a hold that only the owner of that cluster's account can end. So the log has the phase of each
//!   transfer, and coordinators have no state that could be lost or differ.
//! - To give up a transfer, a coordinator uses up the id of its credit: it ends a hold named like the request itself, which no engine
//!   can find, so the rejection is final. That needs no command of its own, and works for a participant that is stopped.
//! - Every post, credit and return of a cross-cluster transfer names its request, whatever id a repair gives it. So a comparison is a
//!   sum for each request, and a repair needs no record of its own. A link keeps the number of its last repair, so that no request from
//!   before it passes.
//! - Coordinators talk to web nodes, not to gateways: these know from the log what became of an id, also of one that engines have
//!   forgotten.

#![forbid(unsafe_code)]

pub mod book;
pub mod command;
pub mod comparison;
pub mod configuration;
pub mod core;
pub mod fence;
mod http;
pub mod repair;
pub mod service;
mod unfenced;
mod web_node;

pub use configuration::Configuration;
pub use core::{Action, Answer, ClusterId, Coordinator, Event, Request};
