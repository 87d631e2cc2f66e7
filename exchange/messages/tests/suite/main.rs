//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod attachments;
mod batches;
mod bodies;
mod compact_events;
mod extensions;
mod ledger_requests;
mod long_ids;
mod round_trip;
