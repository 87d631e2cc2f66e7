//! The containers of the exchange and its ledger, and the encoding of their snapshots. The containers grow in
//! small steps, so that no command waits while all their entries move.

#![forbid(unsafe_code)]

mod block_queue;
mod expiry;
mod index;
mod registry;
pub mod sections;

pub use block_queue::BlockQueue;
pub use expiry::{Expiries, Expiry, Timer};
pub use index::{HashIndex, Vacancy};
pub use registry::Registry;
