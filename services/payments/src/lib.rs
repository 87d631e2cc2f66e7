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
//! - `reconciler`: reconciles files with the database, by the crate `statements`, and fetches the provider's balance transactions every night
//! - `database`: SQLite or PostgreSQL
//! - `shop_webhooks`: what shops are told
//! - `comparison`: the database against the wallet, every night
//! - `bookings`, `account_statement`, `exports`, `spreadsheet`: what finance books by hand, a seller's statement, CSV files
//! - `decisions`: what finance decides about disputes and debts
//! - `charges`: each try of a buyer to pay
//! - `links`, `erasure`: the buyers' privacy
//! - `health`: metrics and the probe
//! - `staff`: pages for the people who look after payments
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
mod decisions;
pub mod dispute;
pub mod erasure;
pub mod executor;
mod exports;
mod health;
pub mod links;
pub mod pay_in;
pub mod pay_out;
mod people;
pub mod policies;
mod progress;
pub mod provider;
pub mod reconciler;
pub mod sending;
mod server;
pub mod service;
pub mod shop_webhooks;
mod spreadsheet;
pub mod staff;
pub mod verification;
pub mod wallet;

pub use payments_values::{ids, money, time};
pub use statements::{reconciliation, statement};
