//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod bucket;
mod contracts;
mod crashes;
mod expected;
mod history;
mod process_kills;
mod queries;
mod transfers;
