//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod digest_comparison;
mod dispute_replay;
mod divergence;
mod failover;
mod frame_gate;
mod harness;
mod node;
mod one_operator;
mod other_machine;
mod poison;
mod shared_frames;
mod snapshot_file;
mod snapshot_writer;
mod takeover;
