//! Message types specific to the exchange application. The crate root re-exports these modules.

pub(crate) mod administration;
pub(crate) mod attachments;
pub mod attributes;
pub mod auction;
pub mod batch;
pub mod calendar;
pub(crate) mod commands;
pub mod contracts;
pub mod customers;
pub(crate) mod events;
pub mod extension;
pub(crate) mod extra_events;
pub mod holdings;
pub mod keys;
pub(crate) mod ledger;
pub mod long_text;
pub mod market;
pub mod quotes;
pub mod stops;
pub mod strings;
pub mod terms;
pub(crate) mod texts;
pub(crate) mod units;
