//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod append_and_read;
mod archiving;
mod damage;
mod directory;
mod golden;
mod packed;
mod rate;
mod reading;
mod repair;
mod sealing;
mod shared_frames;
mod support;
mod syncing;
mod write_amplification;
