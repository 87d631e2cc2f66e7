//! Between messages of the binary protocol and the exchange's commands and events.

pub(crate) mod connection;
pub(crate) mod reports;
pub(crate) mod requests;
