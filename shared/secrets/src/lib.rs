//! Loads a node's secret files (passwords, tokens and private keys), builds TLS configurations from keys and
//! certificates, and tracks the operators' public keys.
//!
//! Invariants:
//!
//! - A secret file is rejected if other users of the host can read or modify it.
//! - Files are reloaded when they change. If the new version is invalid, the previous one stays in effect,
//!   and `lockstep_reload_failing` raises an alert.
//! - A cluster without configured operators accepts instructions from anyone. A reload that removes the last
//!   operator never puts a cluster into that state.

#![forbid(unsafe_code)]

mod certificate;
mod credentials;
mod expiry;
mod files;
mod gateways;
mod operators;
mod tls;

pub use certificate::Subject;
pub use credentials::{CredentialsError, read_credentials};
pub use expiry::report_expiry;
pub use files::{CHECK_INTERVAL, SecretsError, WatchedFiles, read, read_again, write};
pub use gateways::{AUTHORITY_FILE, GatewayAddress, GatewayRoute, GatewayTrust};
pub use operators::{LiveOperators, OperatorChange, key_digits};
pub use tls::{TlsIdentity, client_config, crypto_provider, server_config};

/// What an operator signs before the challenge of a sign-in. It keeps that signature from being valid for an instruction.
pub const SIGN_IN_PREFIX: &str = "lockstep sign-in\0";
