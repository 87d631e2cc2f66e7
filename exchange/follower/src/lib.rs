//! Follows the exchange: applies every committed event once and in order, from any earlier event on.
//!
//! A follower stores its [`EventPosition`] together with its own state, in one transaction, and continues there after a
//! restart.
//!
//! Invariants:
//! - It reads the loggers' journals of events over TCP, which hold only committed events.
//! - The exchange does not know its followers, and never waits for one.
//! - A position is an event's number and its cause, so that another history is detected.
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
//! let configuration = node::Configuration::load("cluster.toml".as_ref()).expect("the cluster's configuration");
//! let mut count = Count::default();
//! let mut follower = Follower::new(configuration.event_peers(), EventPosition::default());
//! while follower.receive(&mut count)? != Received::Quiet {}
//! println!("{} events so far", count.0);
//! # Ok(()) }
//! ```
//!
//! [`run`] runs a follower as a node of the cluster, with its position in `lockstep status`, metrics and signals.
//! [`Progress`] tells how old its state can be.
//!
//! [`Checkpoints`] keep a node's state, so that it need not read all events after a restart.
//!
//! Other nodes use `archive::CatchUp` to return to the multicast stream after a gap. A follower does not need it: it has no
//! stream to leave and no snapshot to begin with. It changes to another logger after an error, and [`FollowError::Gone`]
//! tells the operator what to do if no logger has the next event.
//!
//! # Decisions
//!
//! - Followers read the journals of events over TCP, not the multicast. It holds committed events only, from the first one on, so a
//!   slow follower needs nothing else. It costs some milliseconds.
//! - Nodes that follow save their own state, and nothing of the exchange's: its snapshots lack what they have computed from the past,
//!   such as a feed's numbers. A checkpoint must agree with the history and with the node's files, so losing one only costs time.

#![forbid(unsafe_code)]

mod checkpoints;
mod definitions;
mod follower;
mod node;
mod progress;
mod scrubbing;

pub use crate::node::{FollowerNode, StatusThread, follow, run};
pub use checkpoints::Checkpoints;
pub use definitions::read_definitions;
pub use follower::{EventPosition, FollowError, Follower, Received, View};
pub use progress::{MAX_STALENESS, Progress};
pub use scrubbing::{replay, start_scrubber};

#[doc(hidden)]
pub use crate::node::FollowerNode as Station;

/// The former name of [`EventPosition`].
#[deprecated(note = "renamed to `EventPosition`")]
pub type Place = EventPosition;

/// The former name of [`Received`].
#[deprecated(note = "renamed to `Received`")]
pub type Heard = Received;
