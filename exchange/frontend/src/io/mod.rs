//! The gateway's helper threads: one checks passwords, and one maintains the used-id index.

mod event_queue;
mod index_backlog;
pub(crate) mod passwords;
pub(crate) mod used_ids;
