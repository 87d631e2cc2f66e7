//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod calls;
mod consumer;
mod contracts;
mod feed_and_books;
mod fix_members;
#[path = "../../../../exchange/fix/tests/suite/support/stock.rs"]
mod stock;
mod support;
mod wide_feed;
