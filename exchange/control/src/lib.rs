//! The exchange's administrative commands, from both sequencers and operators. This crate does no I/O.
//!
//! | file | job |
//! |---|---|
//! | `agenda`, `calendar_steps` | commands that the leader issues: configuration entries and calendar steps |
//! | `defined` | tracks the definitions in the log, so that a new leader can resume |
//! | `commands`, `contracts` | build operator commands from user input |
//! | `actions` | describes operator actions in plain language |
//! | `trial_balance`, `spreadsheet` | sums balances by group of accounts for operators; CSV cells |
//! | `period_report` | the trial balance for a period or by value date, and the form in which any trial balance is shown |

#![forbid(unsafe_code)]

pub mod actions;
mod agenda;
pub mod books;
mod calendar_steps;
pub mod commands;
pub mod contracts;
mod defined;
pub mod period_report;
pub mod spreadsheet;
pub mod trial_balance;

pub use agenda::ExchangeAgenda;
pub use defined::encode;
