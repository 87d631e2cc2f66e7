//! The gateway's helper thread, which maintains the used-id index.

mod event_queue;
mod index_audit;
mod index_backlog;
pub(crate) mod used_ids;
