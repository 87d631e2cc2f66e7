//! The exchange's administrative commands, from both sequencers and operators. This crate does no I/O.
//!
//! | file | job |
//! |---|---|
//! | `agenda`, `calendar_steps` | commands that the leader issues: configuration entries and calendar steps |
//! | `defined` | tracks the definitions in the log, so that a new leader can resume |
//! | `commands` | builds operator commands from user input |
//! | `actions` | describes operator actions in plain language |

#![forbid(unsafe_code)]

pub mod actions;
mod agenda;
mod calendar_steps;
pub mod commands;
mod defined;

pub use agenda::ExchangeAgenda;
pub use defined::encode;
