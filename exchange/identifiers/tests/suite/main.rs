//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod appended;
mod disk;
mod history;
mod live_copy;
mod model;
mod released;
mod subject;
mod swapped;
