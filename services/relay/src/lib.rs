//! Asynchronously replicates every committed frame and event to a secondary site, over TLS.
//!
//! ```text
//!   primary site                                   secondary site
//!   loggers ── LocalLoggers ── sender ═══ TLS ═══ receiver ── log/ and events/, as a logger keeps them
//! ```
//!
//! [`sender`] runs as a node of the primary cluster, and [`receiver`] runs at the secondary site. Frames and
//! events each have their own connection, which resumes after the last message on the secondary's disk.
//! [`takeover`] starts a cluster from that copy. `docs/guides/second-site.md` is the operator's guide.
//!
//! # Invariants
//!
//! - No node waits for the relay, so the copy can lack the most recently committed messages.
//! - The secondary acknowledges a message only after syncing it to disk.
//! - A takeover reports what will be lost before it changes anything.

#![forbid(unsafe_code)]

mod command;
mod lag;
mod loggers;
mod protocol;
pub mod receiver;
pub mod sender;
pub mod takeover;
pub mod tls;

pub use command::SiteCommand;
pub use sender::run;
