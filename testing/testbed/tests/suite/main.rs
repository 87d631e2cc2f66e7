//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod acceptance;
mod administration;
mod at;
mod backup;
mod bank;
mod binary_protocol;
mod bit_rot;
mod burst;
mod calendar;
mod changed_configuration;
mod chaos;
mod chaos_series;
mod checkpoints;
mod client_order_ids;
mod clients;
#[path = "../../../../services/publisher/tests/suite/consumer/mod.rs"]
mod consumer;
mod deployment;
mod end_to_end;
#[cfg(lockstep_planted)]
mod engine_panic;
mod event_journals;
mod failover;
mod fix_client;
mod followers;
mod full_disk;
mod host_faults;
mod host_names;
mod lab;
mod leadership;
mod ledger_console;
mod load;
mod manual;
mod manual_structure;
mod many_instruments;
mod market_data;
mod market_fix;
mod market_lines;
mod neighbours;
mod operator_mistakes;
mod operators;
mod page;
mod passwords;
mod payments;
mod payments_over_days;
mod payments_under_kills;
mod power_cut;
mod public_benchmark;
mod quick_starts;
mod quickfix;
mod relay;
mod sample_client;
mod schema;
mod shapes;
mod since_snapshot;
mod snapshots;
mod support;
mod throughput;
mod tls;
mod wallet;
mod wallet_bulk;
mod wallet_links;
mod wallet_reads;
mod wallet_writes;
mod web;
mod web_api;
mod web_bots;
mod web_deadlines;
mod web_keys;
mod web_market;
mod webhooks;
mod wrong_clocks;
#[cfg(lockstep_planted)]
mod wrong_engine;
