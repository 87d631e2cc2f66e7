//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod account_statement;
mod business_events;
mod catch_up;
mod comparison;
mod database;
mod database_concurrency;
mod database_failures;
mod database_tls;
mod dispute;
mod emulate;
mod exposure;
mod holds;
mod marketplace;
mod money_out;
mod month;
mod nightly;
mod openapi;
mod pay_in;
mod pay_out;
mod privacy;
mod reconciliation;
mod reconciliation_fetch;
mod reconciliation_history;
mod reconciliation_property;
mod restores;
mod restores_at_random;
mod returned_money;
mod sandbox;
mod service;
mod staff;
mod stripe;
mod support;
