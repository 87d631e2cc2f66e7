//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod broker_kit;
mod codec;
mod common;
mod definitions;
mod fuzz;
mod long_messages;
mod memory;
mod reconnect;
mod resends;
mod session;
mod standard;
mod support;
