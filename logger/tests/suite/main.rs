//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod archive_catch_up;
mod damage;
mod following;
mod log_transfer;
mod process;
mod process_support;
mod promises;
mod reading;
mod shared_frames;
mod storage;
mod support;
