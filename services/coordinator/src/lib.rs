//! Carries money between clusters (docs/SITES.md).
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
