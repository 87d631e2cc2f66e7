//! The payment service: moves money in and out through payment providers, and reconciles it with their
//! statements.
//!
//! ```text
//!   shops, buyers ──▶ api ──▶ database ◀── executor ──▶ provider: the hosted page, refunds
//!   webhooks ───────▶                          │   └──▶ wallet: the sellers' money
//!                                              └─ pay_in, pay_out, dispute: what comes next
//!   files of providers and banks ──▶ statement ──▶ reconciliation ──▶ corrections, and questions for people
//! ```
//!
//! - `pay_in`, `pay_out`, `dispute`: state machines, without I/O, for payments, pay-outs and disputes
//! - `policies`, `verification`: pay-out rules, commissions and identity checks
//! - `provider`, `wallet`, `availability`: the protocols of the provider and the wallet, and outage detection
//! - `executor`: performs the actions that the state machines plan, and persists each step before performing
//!   it
//! - `reconciler`: reconciles files with the database using the `statements` crate, and fetches the
//!   provider's balance transactions every night
//! - `database`: SQLite or PostgreSQL
//! - `shop_webhooks`: webhooks sent to shops
//! - `books`: notices a restore of the wallet or the database, stops money, and repairs
//! - `comparison`: the nightly comparison of the database with the wallet
//! - `bookings`, `account_statement`, `exports`, `spreadsheet`: manual bookings, sellers' statements and CSV
//!   files
//! - `decisions`: the finance team's decisions on disputes and debts
//! - `charges`: buyers' payment attempts
//! - `links`, `erasure`: protection of buyers' personal data
//! - `exposure`: rejects settings that would expose a secret
//! - `logins`: the callers and staff, reloaded when the secrets file changes
//! - `health`: metrics and the readiness probe
//! - `staff`: web pages for support, finance and operators
//! - `people`, `command`: the command line
//!
//! # Terms
//!
//! - The *wallet* is the cluster's ledger, reached through a web node. It holds the sellers' balances.
//! - A *session*, or *page*, is a checkout session: the provider's hosted payment page.
//! - A *token* is the provider's id for a session, refund, pay-out or reversal.
//! - A *stopped* payment is dead-lettered: it is no longer retried and needs an operator.
//! - A *story* is the recorded history of a payment: its requests, responses, webhooks and operator actions.
//!
//! # Invariants
//! - The id of each transfer, refund and checkout session is derived from what caused it, so retries are
//!   idempotent.
//! - No card number is stored or logged: a request that contains one is rejected.
//!
//! # Decisions
//!
//! - Payments are kept in a SQL database, separate from the cluster's log, because payment teams query it.
//!   The money itself is in the wallet. Each of the two holds enough to repair the other after a restore.
//! - A seller's shortfall after a dispute is booked as a debt to an account of the service, not as a negative
//!   balance. The ledger allows a negative balance only on accounts whose owner may overdraw them with any
//!   transfer.
//! - A provider implementation does no I/O: it builds requests and parses responses. Tests can therefore run
//!   a payment against every lost or duplicated message in milliseconds.

#![forbid(unsafe_code)]

pub mod account_statement;
mod api;
pub mod availability;
pub mod bookings;
pub mod books;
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
mod exposure;
mod health;
pub mod links;
mod logins;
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
