//! Carries money between clusters (docs/SITES.md).
//!
//! | file | job |
//! |---|---|
//! | `core` | what comes next for each transfer; a state machine without I/O |
//! | `web_node` | its requests as those of a web node, and their answers |
//! | `http` | sends them |
//! | `configuration` | which clusters there are |
//! | `service` | joins these until the process is told to stop |
//! | `command` | `lockstep coordinate` |
//! | `comparison` | compares the books of two clusters, transfer by transfer |

#![forbid(unsafe_code)]

pub mod command;
pub mod comparison;
pub mod configuration;
pub mod core;
pub mod http;
pub mod service;
pub mod web_node;

pub use configuration::Configuration;
pub use core::{Action, Answer, ClusterId, Coordinator, Event, Request};
