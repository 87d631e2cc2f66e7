//! Commands that read whole logs: `lockstep at` and `statement`. The operators' console is in the program.

#![forbid(unsafe_code)]

pub mod at;
pub mod statement;
