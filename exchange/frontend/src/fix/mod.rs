//! Between FIX messages and the exchange's commands and events.

pub(crate) mod reports;
pub(crate) mod requests;
