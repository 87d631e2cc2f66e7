//! Runs your state machine on Lockstep's cluster: implement [`Service`], and call [`main`].
//!
//! ```no_run
//! use lockstep_cluster::{Context, Service};
//! use std::io::{self, Read, Write};
//!
//! #[derive(Default)]
//! struct Counter(u64);
//!
//! impl Service for Counter {
//!     const NAME: &'static str = "counter";
//!
//!     fn request(&mut self, context: &mut Context, _body: &[u8]) {
//!         self.0 += 1;
//!         context.reply(self.0.to_string());
//!     }
//!
//!     fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
//!         write!(to, "{}", self.0)
//!     }
//!
//!     fn restore(from: &mut impl Read) -> io::Result<Self> {
//!         io::read_to_string(from)?.parse().map(Self).map_err(io::Error::other)
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     lockstep_cluster::main::<Counter>()
//! }
//! ```
//!
//! Programs reach it with a [`Client`], and [`simulation`] tests it under faults. `docs/guides/own-state-machine.md` is the guide.

#![forbid(unsafe_code)]

mod application;
mod commands;
mod init;
mod operator;
mod requests;
pub mod simulation;

pub use commands::main;
pub use sessions::client::{Client, Error, Publication, Subscription, Ticket};
pub use sessions::{Context, MAX_BODY_BYTES, MAX_SESSIONS, Service};
