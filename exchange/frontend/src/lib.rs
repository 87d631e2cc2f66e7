//! The exchange-specific half of a gateway. It turns client requests into commands, and committed events into
//! reports, over FIX or the binary protocol.
//!
//! The state needed to resume a session lives in the replicated log, so a client can reconnect to any
//! gateway.
//!
//! | module | responsibility |
//! |---|---|
//! | `gateway` | exposes this crate as a [`frontend::Frontend`] |
//! | `logon` | parsing Logons for the crate `authentication`; duplicate logons |
//! | `session` | client sessions: request handling and report delivery |
//! | `fix`, `binary` | the two codecs: each decodes requests and encodes events as reports |
//! | `exchange` | instruments, accounts and used ids, as derived from events |
//! | `io` | the used-id thread. The rest does no I/O |
//!
//! # Invariants
//!
//! - Every event of a session is reported once and in order, even if the client changes gateways
//!   (`session::delivery`).
//! - A gateway sends a client at most [`exchange_messages::command::MOST_UNMARKED`] messages that report no event after
//!   the last committed delivery watermark. A gateway that takes over from a failed one skips that many
//!   sequence numbers, so none is reused (`session::delivery`).
//! - Every rejection tells the client what to do next.
//! - A connection is bound to a session only after its client is identified. A client that fails
//!   identification is told nothing.
//! - A password is overwritten in the receive buffer as soon as it is parsed (`logon::identity`).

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
pub use crate::logon::identity::{ExchangeLogon, PendingLogons};
pub use crate::session::{ClientConfig, ClientSessions, HALTED_TEXT, SessionsConfig};
pub use authentication::{
    IdentifiedConnection, LoginThrottle, LogonCredentials, LogonDecision, PasswordCheck, PasswordThread,
    PasswordVerdict, PasswordVerifier, PendingLogonLimits, REVOKED_TEXT, ThrottleSettings, credentials,
};
pub use identifiers::{CopiedIndex, CopyError, copy_index};
