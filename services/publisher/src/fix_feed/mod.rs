//! Market data over FIX: price-level books, trades and trading status.
//!
//! | file | job |
//! |---|---|
//! | `updates` | collects market changes on the publishing thread |
//! | `books` | the FIX thread's copy of the market, maintained from those changes |
//! | `requests`, `messages` | parses message types V and e; encodes W, X, Y and f |
//! | `subscription` | computes the refresh for one subscriber to one book |
//! | `member` | one member's FIX session |
//! | `sessions` | learns from the log which sessions operators have created |
//! | `server` | sockets, TLS and timers. Logons are authenticated by the gateway's code |
//!
//! # Invariants
//!
//! - The publishing thread never waits for the FIX thread, and the FIX thread never waits for a member.
//! - A subscriber either receives every trade and status change, or is logged out. Changes to a price level
//!   may be conflated.
//! - Nothing is persisted: a session and its subscriptions end with the connection.

mod books;
mod member;
mod messages;
mod requests;
mod server;
mod sessions;
mod subscription;
mod updates;

pub use books::{Changes, PublicBooks};
pub use member::{Member, MemberLimits};
pub(crate) use server::{FixServer, UpdateSender};
pub(crate) use sessions::SessionSender;
pub use updates::{UpdateCollector, Updates};
