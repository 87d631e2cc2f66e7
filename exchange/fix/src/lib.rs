//! The FIX protocol: codec and session, without I/O and without a clock.
//!
//! | module | content |
//! |---|---|
//! | [`frame`] | where a message begins and ends in a byte stream |
//! | [`message`] | a parsed view over one message |
//! | [`plain_order`] | the usual orders, cancels and replaces, read in one pass |
//! | [`version`] | the supported versions of FIX |
//! | [`dictionary`] | which fields a message of a version may and must have |
//! | [`writer`] | a message as bytes |
//! | [`decimal`], [`amount`], [`timestamp`] | values as text |
//! | [`error`] | what is wrong with a field, as a session reject reports it |
//! | [`outbox`] | sent messages, kept for resends |
//! | [`secret`] | a password, which is never logged |
//! | [`session`] | logon and logout, heartbeats, sequence numbers, gaps and resends |
//! | [`tags`] | names of tags and message types |
//!
//! Invariants:
//!
//! - This crate knows nothing of the exchange.
//! - Session and codec know no version by name: the differences are in a [`dictionary::Dictionary`].
//! - A sequence number counts as received when its message is given to the driver.
//! - Every reject says in Text(58) what was wrong.
#![forbid(unsafe_code)]

pub mod frame;
pub mod outbox;
pub mod plain_order;
pub mod reject_texts;
pub mod secret;
pub mod session;
pub mod writer;

use decimals::word;

pub use decimals::{amount, decimal};
pub use error::{FieldError, RejectReason};
pub use fix_dictionary::{SOH, dictionary, error, message, tags, timestamp, version};
pub use frame::{Garbled, Scan, scan};
pub use message::{FieldTable, Message};
pub use outbox::{MemoryOutbox, Outbox, Sent};
pub use plain_order::PlainOrder;
pub use secret::Secret;
pub use session::{Config, DisconnectReason, LogonRequest, Output, Role, Session};
pub use version::Version;
pub use writer::{Fields, Header, Writer};
