//! Joins the engine to the exchange, for the engine's binary and for `lockstep`.
//!
//! Generic code is optimized like the crate that instantiates it. These functions are not generic, so the engine
//! is fully optimized also in `lockstep`, which is not.

#![forbid(unsafe_code)]

use exchange::Exchange;
use exchange_state::limits_of;
use node::{Service, Started};

/// Runs the exchange's engine in two threads until shutdown.
///
/// # Errors
/// See [`engine::run_machine`].
pub fn run(started: &Started) -> anyhow::Result<()> {
    engine::run_machine::<Exchange>(started, limits_of(&started.description))
}

/// Opens the exchange's engine as a single-threaded service.
///
/// # Errors
/// See [`engine::open_machine`].
pub fn open(started: &Started) -> anyhow::Result<Box<dyn Service>> {
    engine::open_machine::<Exchange>(started, limits_of(&started.description))
}
