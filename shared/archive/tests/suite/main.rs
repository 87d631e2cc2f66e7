//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod damage;
mod descriptors;
mod history_fetcher;
mod history_server;
mod rate;
mod report_fetcher;
mod round_trip;
mod sealed;
mod serving_support;
mod store;
mod support;
mod survey;
