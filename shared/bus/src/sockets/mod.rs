//! The I/O layer: batched UDP, in-process and shared-memory delivery, group membership, readiness tracking,
//! fault injection, and unicast or Aeron as alternatives to multicast.

#[cfg(feature = "aeron")]
pub mod aeron;
pub(crate) mod datagrams;
pub mod fault;
pub(crate) mod group_members;
pub(crate) mod group_socket;
pub mod in_process;
pub mod interfaces;
pub(crate) mod kernel_reader;
pub(crate) mod kernel_writer;
pub(crate) mod outbox;
pub mod readiness;
pub mod shared_memory;
pub mod socket;
pub mod udp;
pub(crate) mod unicast;
pub(crate) mod waker;
