//! Files that only one node may read: passwords, tokens, private keys, and the TLS configuration made from
//! keys and certificates; and the operators' public keys.
//!
//! Invariants:
//!
//! - A file of secrets is refused if other users of the host may read or change it.
//! - Files are read again when they change. A new version that cannot be used changes nothing.

#![forbid(unsafe_code)]

mod credentials;
mod expiry;
mod files;
mod operators;
mod tls;

pub use credentials::{CredentialsError, read_credentials};
pub use expiry::report_expiry;
pub use files::{CHECK_INTERVAL, SecretsError, WatchedFiles, read, write};
pub use operators::LiveOperators;
pub use tls::{TlsIdentity, client_config, server_config};
