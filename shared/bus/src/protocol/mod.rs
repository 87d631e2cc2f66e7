//! The protocol without I/O and without a clock: MoldUDP64 packets, publisher, receiver with gap repair, and the responder to
//! repair requests. Sockets and the simulator drive it alike.

pub(crate) mod batch;
pub(crate) mod buffers;
pub(crate) mod bundle;
pub(crate) mod directory;
pub(crate) mod fragments;
pub(crate) mod frame_batch;
pub mod gap;
pub mod mold;
mod overflow;
pub mod publisher;
pub mod receiver;
pub mod repair;
pub mod session;
pub(crate) mod verdict;
