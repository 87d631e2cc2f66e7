//! The exchange's part of a gateway: requests become commands, and events become reports, in FIX or in the binary protocol.
//!
//! | folder | job |
//! |---|---|
//! | `gateway` | all of this as a [`frontend::Frontend`] |
//! | `logon` | connections that have not logged on: authentication, the throttle for wrong passwords, duplicate logons |
//! | `session` | the clients' sessions: their requests, and the delivery of their reports |
//! | `fix`, `binary` | the two codecs: each reads requests from its messages, and writes events as its messages |
//! | `exchange` | instruments, accounts and used ids, as the events tell them |
//! | `io` | the threads for passwords and used ids. The rest does no I/O |
//!
//! # Invariants
//!
//! - Every event of a session is reported once and in order, also when its client changes gateways
//!   (`session::delivery`).
//! - Messages to a client are numbered at most [`wire::command::MOST_UNMARKED`] beyond the last committed
//!   delivery mark. A gateway that takes over the session of a dead one skips as many (`session::delivery`).
//! - A refusal tells the client what to do.
//! - A connection has no session before its client is identified, and learns nothing if it fails to be
//!   (`logon::pending`).
//! - Addresses that guess passwords are slowed down, and cannot lock out other clients (`logon::throttle`).
//! - A password is overwritten where it is read (`logon::identity`), and checked on a thread of its own
//!   (`io::passwords`).

#![forbid(unsafe_code)]

mod binary;
mod exchange;
mod fix;
mod gateway;
mod io;
mod logon;
mod session;
mod settings;

pub use crate::exchange::used_ids::UsedIdIndex;
pub use crate::gateway::ExchangeFrontend;
pub use crate::io::passwords::PasswordThread;
pub use crate::logon::credentials;
pub use crate::logon::identity::{LogonCredentials, PasswordCheck, PasswordVerdict, PasswordVerifier};
pub use crate::logon::pending::{IdentifiedConnection, LogonDecision, PendingLogonLimits, PendingLogons};
pub use crate::logon::throttle::{LoginThrottle, ThrottleSettings};
pub use crate::session::{ClientConfig, ClientSessions, HALTED_TEXT, SessionsConfig};
use frontend::ConnectionId;
pub use identifiers::{CopiedIndex, CopyError, copy_index};
