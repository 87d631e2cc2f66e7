//! The commands that replay whole logs: `lockstep at` and `lockstep statement`; and `lockstep import`. The operator
//! console is in the binary target.

#![forbid(unsafe_code)]

pub mod at;
pub mod import;
pub mod statement;
