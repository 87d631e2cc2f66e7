//! The binary protocol's codec: translates client messages into commands, and events into reports.

pub(crate) mod connection;
mod details;
pub(crate) mod reports;
pub(crate) mod requests;
