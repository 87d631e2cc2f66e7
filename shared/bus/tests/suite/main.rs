//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

#[cfg(feature = "aeron")]
mod aeron;
mod conformance;
mod gap_model;
mod gap_repair;
mod in_process;
mod local_events;
mod loopback;
mod lossy_network;
mod no_allocation;
mod sealed;
mod unicast;
