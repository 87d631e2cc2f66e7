//! The market data publisher: order books and trades of the exchange as NASDAQ ITCH 5.0 messages in MoldUDP64
//! packets, sent by multicast. docs/reference/market-data.md describes the feeds to consumers.
//!
//! - [`Feed`] and [`DepthFeed`] turn events into messages, order by order and level by level.
//! - [`itch`], [`blocks`] and [`soup`] hold the message formats and framings.
//! - [`PublisherNode`] follows the events and publishes the messages.
//! - [`FeedChannel`] is a multicast group with its retransmission: recent messages from memory, older ones
//!   from a file.
//! - [`SnapshotServer`] sends the present state of a feed to consumers that join late, as Nasdaq's GLIMPSE
//!   does.
//! - [`fix_feed`] serves books, trades and trading status to members without multicast.
//!
//! # Invariants
//!
//! - Messages and their numbers are a pure function of the events from event 1 on, however these are batched,
//!   so all publishers send the same. A checkpoint stands for all events up to its own.
//! - An order appears in the feed only when it rests in the book.
//! - No damaged message is retransmitted. A damaged part of a file is replaced only by the bytes that it had.
//! - No message is published twice on a channel, not even after a restart.
//! - What does not fit the fields of ITCH is reported to the operator ([`ItchLimitation`]). The wide format holds
//!   everything.
//! - Snapshots and retransmissions are served within fixed limits, and no feed waits for a consumer.
//!
//! # Decisions
//!
//! - What ITCH's fields cannot hold is in a second format of the same feed, not in further messages: ITCH parsers stop at a type that
//!   they do not know.
//! - Market data over FIX has a thread with its own copy of the books, so neither a snapshot nor a slow member delays the multicast.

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
