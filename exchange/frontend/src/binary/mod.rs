//! Between messages of the binary protocol and the exchange's commands and events.

pub(crate) mod connection;
mod details;
pub(crate) mod reports;
pub(crate) mod requests;
