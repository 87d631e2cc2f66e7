//! Replicates the exchange to another site: every committed frame and every event, over TCP with TLS.
//!
//! ```text
//!   primary site                                   secondary site
//!   loggers ── LocalLoggers ── sender ═══ TLS ═══ receiver ── log/ and events/, as a logger keeps them
//! ```
//!
//! [`sender`] runs as a node of the cluster, [`receiver`] at the secondary site. Each stream has its own
//! connection, and continues behind what the secondary site has on its disk. [`takeover`] starts a cluster
//! there from the copy. `docs/guides/second-site.md` is the operator's page.
//!
//! # Invariants
//!
//! - No node of the exchange waits for the relay. The last committed messages can therefore be missing in the
//!   copy.
//! - What is acknowledged is on the secondary site's disk.
//! - A takeover says exactly what is lost before anything is given up.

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
