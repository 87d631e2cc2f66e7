//! Market data over FIX: books by price, trades and trading status.
//!
//! | file | job |
//! |---|---|
//! | `updates` | on the publishing thread: collects what the events change |
//! | `books` | the FIX thread's copy of the market, which these updates keep current |
//! | `requests`, `messages` | reads V and e; writes W, X, Y and f |
//! | `subscription` | what one subscriber has of one book, and what it must be sent |
//! | `member` | one member's FIX session |
//! | `sessions` | the sessions that operators have created |
//! | `server` | sockets, TLS and timers. Logons take the same path as at a gateway |
//!
//! # Invariants
//!
//! - The publishing thread never waits for the FIX thread, and that thread never waits for a member.
//! - A subscriber gets every trade and every status, or a Logout. Changes of a level between two messages are merged.
//! - Nothing here is stored: a session and its subscriptions end with their connection.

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
