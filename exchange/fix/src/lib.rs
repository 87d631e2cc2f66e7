//! The FIX codec and session layer. It does no I/O and reads no clock. The caller, called the *driver*,
//! supplies bytes and time, so the same code runs on sockets and in simulation.
//!
//! | module | content |
//! |---|---|
//! | [`frame`] | finds message boundaries in a byte stream |
//! | [`message`] | a parsed view of one message |
//! | [`plain_order`] | the single-pass fast path for ordinary orders, cancels and replaces |
//! | [`version`] | the supported versions of FIX |
//! | [`dictionary`] | the allowed and required fields of each message |
//! | [`writer`] | message encoding |
//! | [`decimal`], [`amount`], [`timestamp`] | values as text |
//! | [`error`] | field errors, as reported in a session-level Reject |
//! | [`outbox`] | sent messages, kept for resends |
//! | [`secret`] | a password, which is never logged |
//! | [`session`] | logon and logout, heartbeats, sequence numbers, gaps and resends |
//! | [`tags`] | names of tags and message types |
//!
//! Invariants:
//!
//! - This crate contains none of the exchange's state or business logic.
//! - The session and the codec never branch on a specific FIX version. The differences are in a
//!   [`dictionary::Dictionary`].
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
