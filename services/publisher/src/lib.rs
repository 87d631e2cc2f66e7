//! The market data publisher. It multicasts the exchange's order books and trades as NASDAQ ITCH 5.0 messages
//! in MoldUDP64 packets. docs/reference/market-data.md describes the feeds for consumers.
//!
//! - [`Feed`] turns events into order-by-order messages, and [`DepthFeed`] into price-level messages.
//! - [`itch`], [`blocks`] and [`soup`] define the message formats and their framing.
//! - [`PublisherNode`] follows the events and publishes the messages.
//! - [`FeedChannel`] is a multicast group with retransmission. It serves recent messages from memory and
//!   older ones from a file.
//! - [`SnapshotServer`] sends a feed's current state to late joiners, like Nasdaq's GLIMPSE.
//! - [`fix_feed`] serves books, trades and trading status over FIX, for members without multicast.
//!
//! # Invariants
//!
//! - Messages and their sequence numbers are a pure function of the events from event 1 onwards, regardless
//!   of batching, so all publishers send identical feeds. Loading a checkpoint is equivalent to replaying the
//!   events that it covers.
//! - An order appears in the feed only once it rests in the book.
//! - Corrupt messages are never retransmitted. A corrupt block of a file is overwritten only with its
//!   original bytes.
//! - No message is published twice on a channel, even after a restart.
//! - Values that do not fit ITCH's fields are reported to the operator ([`ItchLimitation`]). The wide format
//!   can represent them.
//! - Snapshots and retransmissions use bounded resources, and no feed waits for a consumer.
//!
//! # Decisions
//!
//! - Values too large for ITCH are offered in a separate wide format of the same feed. Extra message types
//!   would not work, because ITCH parsers stop at an unknown type.
//! - FIX market data runs on its own thread with its own copy of the books, so neither a snapshot nor a slow
//!   member delays the multicast.

#![forbid(unsafe_code)]

mod archive;
pub mod blocks;
mod calls;
mod channel;
mod checkpoint;
mod checksums;
pub mod depth;
mod feed;
pub mod fix_feed;
pub mod itch;
mod listing;
mod node;
mod repair;
mod service;
mod snapshot_server;
pub mod soup;

pub use self::node::PublisherNode;
pub use channel::{ChannelConfig, FeedChannel};
pub use depth::DepthFeed;
pub use feed::{FIRST_FEED_REFERENCE, Feed};
pub use listing::{ItchLimitation, Listing};
pub use service::run;
pub use snapshot_server::{Snapshot, SnapshotHandover, SnapshotServer};
