//! Commands that read whole logs: `lockstep replay`, `at`, `statement`, `backup` and `restore`. The operators' console is in the program.

#![forbid(unsafe_code)]

pub mod at;
pub mod backup;
pub mod replay;
pub mod statement;
