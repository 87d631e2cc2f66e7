//! How the exchange is administered. No I/O.
//!
//! | file | job |
//! |---|---|
//! | `agenda`, `calendar_steps` | what the leading sequencer stamps: the configuration's entries, and the trading calendar |
//! | `defined` | what the log defines, so that a new leader can continue |
//! | `commands`, `actions` | operators' commands from what they type; the same in words |

#![forbid(unsafe_code)]

pub mod actions;
mod agenda;
mod calendar_steps;
pub mod commands;
mod defined;

pub use agenda::ExchangeAgenda;
pub use defined::encode;
