//! The exchange-specific half of a gateway. It turns client requests into commands, and committed events into
//! reports, over FIX or the binary protocol.
//!
//! The state needed to resume a session lives in the replicated log, so a client can reconnect to any
//! gateway.
//!
//! | module | responsibility |
//! |---|---|
//! | `gateway` | exposes this crate as a [`frontend::Frontend`] |
//! | `logon` | connections before logon: authentication, password throttling, duplicate logons |
//! | `session` | client sessions: request handling and report delivery |
//! | `fix`, `binary` | the two codecs: each decodes requests and encodes events as reports |
//! | `exchange` | instruments, accounts and used ids, as derived from events |
//! | `io` | the password thread and the used-id thread. The rest does no I/O |
//!
//! # Invariants
//!
//! - Every event of a session is reported once and in order, even if the client changes gateways
//!   (`session::delivery`).
//! - A gateway sends a client at most [`wire::command::MOST_UNMARKED`] messages that report no event after
//!   the last committed delivery watermark. A gateway that takes over from a failed one skips that many
//!   sequence numbers, so none is reused (`session::delivery`).
//! - Every rejection tells the client what to do next.
//! - A connection is bound to a session only after its client is identified. A client that fails
//!   identification is told nothing (`logon::pending`).
//! - Addresses that guess passwords are throttled, and cannot lock out other clients (`logon::throttle`).
//! - A password is overwritten in the receive buffer as soon as it is parsed (`logon::identity`), and is
//!   checked on a separate thread (`io::passwords`).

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
