//! The coordinator, which completes transfers between clusters (docs/guides/several-clusters.md).
//!
//! The sending cluster reserves the payer's money. A coordinator credits the payee in the receiving cluster
//! and then posts the reservation, or voids it if the credit is finally rejected. Every step is idempotent,
//! so any number of coordinators can run, and any of them can crash.
//!
//! | file | job |
//! |---|---|
//! | `core` | decides each transfer's next step; a state machine without I/O |
//! | `fence` | decides whether transfers between two clusters may run |
//! | `book` | tallies both clusters' records of their transfers and finds discrepancies |
//! | `comparison` | reads those records from the clusters |
//! | `repair` | stops a pair of clusters' transfers, settles the discrepancies, and resumes |
//! | `web_node` | translates actions into web node requests and interprets the responses |
//! | `unfenced` | that translation for clusters that are not linked |
//! | `http` | the HTTP client, with failover between web nodes |
//! | `configuration` | the list of clusters |
//! | `service` | the main loop |
//! | `command` | `lockstep coordinate` |
//!
//! # Decisions
//!
//! - A cross-cluster transfer is a hold that only the owner of the transit account can post or void. The logs
//!   therefore record each transfer's phase, and coordinators have no state that could be lost or diverge.
//! - To abandon a transfer, a coordinator consumes the credit's idempotency key. It uses the key to void a
//!   hold with that same id, which cannot exist, so the engine's rejection is final. This needs no dedicated
//!   command, and works even if the participant is stopped.
//! - Every post, credit and return identifies its original request, even if a repair books it under another
//!   id. Reconciliation is therefore a sum per request, and a repair needs no journal of its own. A link
//!   keeps the number of its last repair, which fences requests issued before that repair.
//! - Coordinators talk to web nodes instead of gateways, because web nodes know the outcome of every id from
//!   the log, including ids that the engines have evicted.

#![forbid(unsafe_code)]

pub mod book;
pub mod command;
pub mod comparison;
pub mod configuration;
pub mod core;
pub mod fence;
mod http;
pub mod repair;
pub mod service;
mod unfenced;
mod web_node;

pub use configuration::Configuration;
pub use core::{Action, Answer, ClusterId, Coordinator, Event, Request};
