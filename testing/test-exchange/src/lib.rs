//! An exchange for tests, compiled once for all crates that need one.
//!
//! | module | what it holds |
//! |---|---|
//! | [`support`] | a log that sequences frames, a venue with instruments and accounts, and events as owned values |
//! | [`naive`] | a second exchange, written from the rulebook alone. It uses none of the engine's code |
//! | [`pair`] | generates commands, and compares the engine with the naive exchange after each |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "fixtures whose names say what they are")]
#![allow(unreachable_pub, clippy::new_without_default, reason = "fixtures, not a library's interface")]
#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

pub mod naive;
pub mod pair;
pub mod support;
