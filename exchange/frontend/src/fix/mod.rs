//! The FIX application codec: translates client messages into commands, and events into reports.

pub(crate) mod reports;
pub(crate) mod requests;
