//! Runs any [`Service`] on the cluster, and executes each request of a client once.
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
//! - A session has one request in flight. The state keeps its number and reply, so a repetition at any gateway gets the first reply.
//! - Each command of a gateway has one reply event.
//! - A call of the service that panics has no effect.
//!
//! # Decisions
//!
//! - An engine has two copies of the service, and calls the second one after the first has returned. A panic is undone from the
//!   second. Checkpoints for that would pause every request, and the engine's own way, a quarantine, waits for an operator.
//! - A session's id is the number of the frame that opened it. So one that was evicted never returns, and its client learns that.
//! - Publications are numbered like the reports of a session, which loggers can look up.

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
