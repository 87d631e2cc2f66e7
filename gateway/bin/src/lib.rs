//! Joins the gateway to the exchange, for the gateway's binary and for `lockstep`.
//!
//! Generic code is optimized like the crate that instantiates it. This function is not generic, so the gateway
//! is fully optimized also in `lockstep`, which is not.

#![forbid(unsafe_code)]

use exchange_frontend::ExchangeFrontend;
use node::{Service, Started};

/// Calls [`gateway::open`] with the exchange's frontend.
pub fn open(started: &Started) -> anyhow::Result<Box<dyn Service>> {
    gateway::open(started, ExchangeFrontend::open)
}
