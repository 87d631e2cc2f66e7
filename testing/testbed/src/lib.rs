//! Tries whole clusters of real processes: order flow, faults, labs, benchmarks, and the demo.
//!
//! | module | what it holds |
//! |---|---|
//! | [`cluster`] | labs, another site, and what a stopped cluster leaves for the checker |
//! | [`clients`] | clients other than the load generator: idle, abusive, HTTP, WebSocket |
//! | [`load`] | the load generator: generated or recorded order flow through FIX sessions |
//! | [`chaos`] | fault injection under load, and the checker's verdict |
//! | [`bench`] | measurements, each beside a baseline of the same machine |
//! | [`demo`] | `lockstep demo` |
//! | [`wallet`] | transfers over HTTP while nodes are killed |
//! | [`payments`] | buyers pay while the payment service, the provider, the database and nodes are killed |
//! | [`goals`] | the lines `GOAL name value target met` |
//!
//! The program `lockstep` has a command for each. The real-cluster tests stand in `testing/testbed/tests`.

#![forbid(unsafe_code)]

pub mod bench;
pub mod chaos;
pub mod clients;
pub mod cluster;
pub mod demo;
pub mod goals;
pub mod payments;
pub mod wallet;

pub use load;
