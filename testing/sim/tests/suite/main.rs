//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod binary_clients;
mod catch_up;
mod clusters;
mod contracts;
#[allow(dead_code, reason = "these tests need a part of it")]
#[path = "../../../../exchange/identifiers/tests/suite/disk/mod.rs"]
mod disk;
#[cfg(lockstep_planted)]
mod divergence;
mod failover;
mod false_alarms;
mod floor;
mod forgotten_ids;
mod host_faults;
mod large_commands;
mod local_events;
mod makers;
mod new_log;
mod overload;
mod placement;
#[cfg(lockstep_planted)]
mod planted;
#[cfg(lockstep_planted)]
mod poison;
mod recovery;
mod scenarios;
mod seeds;
mod zones;
