//! Between clients and the exchange: requests become commands, and events become reports, in FIX or in the binary protocol.
//!
//! | folder | job |
//! |---|---|
//! | `io`, `service` | the clients' sockets, TLS, the thread that checks passwords; the gateway as its process runs it |
//! | `logon` | connections that have not logged on: authentication, the throttle for wrong passwords, duplicate logons |
//! | `session` | the clients' sessions: their requests, and the delivery of their reports |
//! | `fix`, `binary` | the two codecs: each reads requests from its messages, and writes events as its messages |
//! | `exchange` | the way to the sequencer and back: admission, the link, the commit rule, backpressure |
//!
//! The rest does no I/O but through ports. A driver, `service` or the simulator, hands in the
//! [`ClientEvent`]s of the clients' connections ([`GatewayNode::handle_client`]), then calls
//! [`GatewayNode::do_work`], once a cycle. Both hand back [`ClientOutput`]s at once. The next cycle is due at
//! [`GatewayNode::next_deadline`].
//!
//! # Invariants
//!
//! - A client is told of an event only once the command that caused it is committed (`exchange::commit`).
//! - Every event of a session is reported once and in order, also when its client changes gateways
//!   (`session::delivery`).
//! - Messages to a client are numbered at most [`wire::command::MOST_UNMARKED`] beyond the last committed
//!   delivery mark. A gateway that takes over the session of a dead one skips as many (`session::delivery`).
//! - Overload is refused before a command has a number. A command that has one is sent until it is committed
//!   (`exchange::admission`).
//! - A refusal tells the client what to do.
//! - A connection has no session before its client is identified, and learns nothing if it fails to be
//!   (`logon::pending`).
//! - Addresses that guess passwords are slowed down, and cannot lock out other clients (`logon::throttle`).
//! - A password is overwritten where it is read (`logon::identity`), and checked on a thread of its own
//!   (`io::passwords`).
//!
//! # Decisions
//!
//! - A gateway takes each event from whichever engine is first, which is the one in its own process if that publishes. The second copy
//!   is dropped by its header. Journals and id indexes keep what they take, so they prefer the hot engine
//!   (`logger/src/event_sources.rs`, `exchange/confirmation.rs`).
//! - Engines report up to where they have executed. What lies between that and the committed position is the backlog that gateways
//!   reject orders by, even if the engine is frozen.

#![forbid(unsafe_code)]

mod binary;
mod exchange;
mod fix;
mod io;
mod logon;
mod node;
mod service;
mod session;
mod settings;

pub use crate::exchange::admission::{Admission, Pressure, Superseded};
pub use crate::exchange::backpressure::BackpressureLimits;
pub use crate::exchange::beginning::check_snapshot;
pub use crate::exchange::link::GatewayPorts;
pub use crate::exchange::shedding::ShedOrders;
pub use crate::exchange::used_ids::UsedIdIndex;
pub use crate::io::channel::certified_comp_ids;
pub use crate::io::passwords::PasswordThread;
pub use crate::logon::credentials;
pub use crate::logon::identity::{LogonCredentials, PasswordCheck, PasswordVerdict, PasswordVerifier};
pub use crate::logon::pending::{IdentifiedConnection, LogonDecision, PendingLogonLimits, PendingLogons};
pub use crate::logon::refusals::{ConnectionRefusal, RefusalLog};
pub use crate::logon::throttle::{LoginThrottle, ThrottleSettings};
pub use crate::node::{ClientOutput, GatewayNode};
pub use crate::service::{open, run};
pub use crate::session::{
    ClientConfig, ClientEvent, ClientSessions, CommandId, ConnectionId, HALTED_TEXT, SessionOutput,
    SessionsConfig,
};
pub use crate::settings::{GatewaySettings, SequencerAddresses};
pub use identifiers::{CopiedIndex, CopyError, copy_index};
