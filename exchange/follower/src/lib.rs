//! Follows the exchange: applies every committed event exactly once and in order, starting at any position.
//!
//! A follower stores its [`EventPosition`] in the same transaction as its own state, and resumes there after
//! a restart.
//!
//! Invariants:
//!
//! - A follower reads the loggers' event journals over TCP. They hold only committed events.
//! - The exchange does not track its followers, and never waits for one.
//! - A position identifies both an event and its originating command, so a diverged history is detected.
//! - One logger does not speak for the cluster. A follower asks all of them for their state, reads none that
//!   is behind the latest epoch, and is current only as far as a majority of the voters confirms
//!   ([`archive::Survey`]).
//!
//! ```no_run
//! use follower::{EventPosition, Follower, Received, View};
//! use wire::Event;
//!
//! /// Counts events.
//! #[derive(Default)]
//! struct Count(u64);
//!
//! impl View for Count {
//!     type Error = std::convert::Infallible;
//!
//!     fn handle(&mut self, _event: &Event<'_>) -> Result<(), Self::Error> {
//!         self.0 += 1;
//!         Ok(())
//!     }
//! }
//!
//! # fn main() -> Result<(), follower::FollowError<std::convert::Infallible>> {
//! use exchange_config::ExchangeConfiguration as _;
//! let configuration = node::Configuration::load("cluster.toml".as_ref()).expect("the cluster's configuration");
//! let mut count = Count::default();
//! let mut follower = Follower::of_cluster(&configuration, EventPosition::default());
//! while follower.receive(&mut count)? != Received::Quiet {}
//! println!("{} events so far", count.0);
//! # Ok(()) }
//! ```
//!
//! [`run`] runs a follower as a cluster node, with metrics, signal handling and its position in
//! `lockstep status`. [`Progress`] bounds how stale its state is. [`Checkpoints`] save the state, so that a
//! restart need not replay all events.
//!
//! Unlike other nodes, a follower does not need `archive::CatchUp`: it has no multicast stream to rejoin and
//! loads no engine snapshot. After an error it switches to another logger. If no logger has the next event,
//! [`FollowError::Gone`] tells the operator what to do.
//!
//! # Decisions
//!
//! - Followers read the event journals instead of the multicast stream. A journal holds only committed events
//!   and goes back to the first one, so a slow follower needs no separate recovery path. The cost is a few
//!   milliseconds of latency.
//! - Followers checkpoint their own state instead of using the engines' snapshots, which lack data derived
//!   from history, such as a feed's sequence numbers. A checkpoint is used only if it matches the log and the
//!   node's files. Losing one costs only replay time.

#![forbid(unsafe_code)]

mod checkpoints;
mod definitions;
mod follower;
mod history_check;
mod node;
mod progress;
mod scrubbing;
mod surveyor;

pub use crate::node::{FollowerNode, StatusThread, follow, run};
pub use checkpoints::Checkpoints;
pub use definitions::read_definitions;
pub use follower::{EventPosition, FollowError, Follower, Received, View};
pub use history_check::{NotInHistory, check_history};
pub use progress::{MAX_STALENESS, Progress};
pub use scrubbing::{replay, start_scrubber};
