//! The parts of the gateway's process that use the operating system: sockets, TLS, the thread that checks
//! passwords. They belong to the binary alone; the library does no I/O.

pub(crate) mod channel;
pub(crate) mod connections;
pub(crate) mod duplicate_process;
mod event_queue;
mod index_backlog;
pub(crate) mod passwords;
mod proxied;
pub(crate) mod used_ids;
