//! Payments: money in and out through payment providers, and its reconciliation with their statements.
//!
//! ```text
//!   shops, buyers ──▶ api ──▶ database ◀── executor ──▶ provider: the hosted page, refunds
//!   webhooks ───────▶                          │   └──▶ wallet: the sellers' money
//!                                              └─ pay_in, pay_out, dispute: what comes next
//!   files of providers and banks ──▶ statement ──▶ reconciliation ──▶ corrections, and questions for people
//! ```
//!
//! - `pay_in`, `pay_out`, `dispute`: the states of payments, pay-outs and disputes; cores without I/O
//! - `policies`, `verification`: who is paid out and when, commissions, identity checks
//! - `provider`, `wallet`, `availability`: the protocols of the other side, and whether it answers
//! - `executor`: carries out what these say, and stores each step before it is done
//! - `statement`, `reconciliation`: files against the ledger; without I/O too
//! - `reconciler`: does that with the database, and fetches the provider's balance transactions every night
//! - `database`: SQLite or PostgreSQL
//! - `shop_webhooks`: what shops are told
//! - `comparison`: the database against the wallet, every night
//! - `bookings`, `account_statement`, `exports`, `spreadsheet`: what finance books by hand, a seller's statement, CSV files
//! - `charges`: each try of a buyer to pay
//! - `staff`: pages for the people who look after payments
//! - `sandbox`: a provider and a wallet for tests
//! - `people`, `command`: what operators type
//!
//! # Invariants
//! - Each transfer, refund and page has an id that is computed from its cause, so a repeated request counts once.
//! - No card number is stored or logged: a request that holds one is refused.
//!
//! # Decisions
//!
//! - Payments have a database beside the log, since payment teams query it. The money is in the wallet; a transfer that the database
//!   has lost is found again by its id, which is computed from its cause.
//! - A provider's list has no filter for our references. So payments whose answers were lost do not read it one by one: one reading
//!   serves all of them (`executor/known_pages.rs`).
//! - What a seller lacks after a dispute is a debt to an account of the service, not a balance below zero: the ledger lets an account
//!   go below zero only if its owner may do so with any transfer.
//! - A payment provider is a protocol without a network: it makes requests and reads answers. So the state of a payment is tested
//!   against everything that can be lost or repeated, in milliseconds.

#![forbid(unsafe_code)]

pub mod account_statement;
mod api;
pub mod availability;
pub mod bookings;
pub mod card_numbers;
pub mod charges;
pub mod command;
pub mod comparison;
pub mod configuration;
pub mod database;
pub mod dispute;
pub mod executor;
mod exports;
mod health;
pub mod ids;
pub mod money;
pub mod pay_in;
pub mod pay_out;
mod people;
pub mod policies;
mod progress;
pub mod provider;
pub mod reconciler;
pub mod reconciliation;
pub mod sandbox;
pub mod sending;
mod server;
pub mod service;
pub mod shop_webhooks;
mod spreadsheet;
pub mod staff;
pub mod statement;
pub mod time;
pub mod verification;
pub mod wallet;
