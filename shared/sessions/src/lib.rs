//! Runs any [`Service`] on the cluster, and executes each client request once however often it is retried.
//!
//! | file | job |
//! |---|---|
//! | `service` | the trait that users implement |
//! | `machine`, `table`, `timers` | the service in an engine, with the sessions and timers in its state |
//! | `gateway`, `publications`, `subscriber` | its frontend |
//! | `protocol`, `schema` | its messages |
//! | `client` | its clients, with and without I/O |
//!
//! # Invariants
//!
//! - A session has at most one request in flight. The replicated state stores the session's last request
//!   number and reply, so a retry through any gateway gets the original reply.
//! - Every command from a gateway produces exactly one reply event.
//! - A call into the service that panics has no effect.
//!
//! # Decisions
//!
//! - An engine keeps two copies of the service, and calls the second only after the first has returned. If
//!   the first panics, it is restored from the second. Rolling back from checkpoints would stall all
//!   requests, and the engine's usual response to a panic, a quarantine, needs an operator.
//! - A session's id is the sequence number of the frame that opened it. An evicted session can therefore
//!   never be recreated, and its client finds out about the eviction.
//! - Publications are numbered like a session's reports, because loggers can already look those up.

#![forbid(unsafe_code)]

pub mod client;
mod gateway;
mod machine;
pub mod protocol;
mod publications;
mod schema;
mod service;
mod subscriber;
mod table;
mod timers;

pub use gateway::ServiceFrontend;
pub use machine::ServiceMachine;
pub use protocol::MAX_BODY_BYTES;
pub use schema::schema_of;
pub use service::{Context, Service};
pub use table::MAX_SESSIONS;
