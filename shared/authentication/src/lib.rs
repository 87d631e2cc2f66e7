//! Authenticates newly connected clients, for the exchange and for any other application. A client's name is
//! called a *CompID* here, as in FIX. An application supplies its [`LogonProtocol`].
//!
//! | module | responsibility |
//! |---|---|
//! | `identity` | the interfaces to an application's protocol and to the password check |
//! | `pending`, `throttle` | connections that have not logged on, and the penalties for wrong passwords |
//! | `credentials`, `passwords` | the file of password hashes, and the thread that checks against it |
//!
//! # Invariants
//!
//! - Addresses that guess passwords are throttled, and cannot lock out other clients.
//! - Slow password hashes are checked on a separate thread, so a logon delays no request.
//! - A password that is removed from the file ends its sessions. One that is changed does not, so that it can be
//!   rotated without an interruption.

#![forbid(unsafe_code)]

pub mod credentials;
mod identity;
mod passwords;
mod pending;
mod throttle;

pub use identity::{
    FirstMessage, LogonCredentials, LogonProtocol, PasswordCheck, PasswordVerdict, PasswordVerifier,
    REVOKED_TEXT,
};
pub use password::Secret;
pub use passwords::PasswordThread;
pub use pending::{IdentifiedConnection, LogonDecision, PendingLogonLimits, PendingLogons};
pub use throttle::{LoginThrottle, ThrottleSettings};
