//! The sans-I/O protocol layer: MoldUDP64 packets, the publisher, the receiver with gap recovery, and the
//! retransmission responder. Time is an input, so real sockets and the simulator drive the same code.

pub(crate) mod batch;
pub(crate) mod buffers;
pub(crate) mod bundle;
pub(crate) mod directory;
pub(crate) mod fragments;
pub(crate) mod frame_batch;
pub mod gap;
mod long_frames;
pub mod mold;
pub(crate) mod multicast_request;
mod overflow;
pub mod publisher;
pub mod receiver;
pub mod repair;
pub mod session;
pub(crate) mod verdict;
