//! The threads beside the gateway: one checks passwords, one keeps the index of used ids.

mod event_queue;
mod index_backlog;
pub(crate) mod passwords;
pub(crate) mod used_ids;
