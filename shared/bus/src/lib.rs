//! Streams of numbered frames over MoldUDP64: published to a group, delivered in order and without gaps.
//!
//! A frame is opaque here: 1 to [`wire::MAX_MESSAGE_LEN`] bytes, numbered 1, 2, 3, ... within its stream.
//!
//! ```text
//! nodes use    Publication, Subscription, Socket: traits                                 transport
//! drivers      MulticastPublication, MulticastSubscription                               multicast
//! sockets      DatagramSocket; GroupSocket: a group over UDP multicast or Aeron          sockets/
//!              to each member, where the network has no multicast                        sockets/unicast
//!              between nodes of one process without the kernel                           sockets/in_process
//!              short datagrams of a thread's nodes as one                                sockets/outbox
//!              between processes of one host through shared memory                       sockets/shared_memory
//! no I/O       Publisher; Receiver = session filter + GapRepair; RepairResponder         protocol/
//! ```
//!
//! The protocol cores have no I/O and no clock. Sockets and the simulator drive them alike:
//!
//! 1. Sending: `publish` any number of frames. Once a cycle call `handle_request` for each request received,
//!    `flush`, `handle_tick(now)`, then `poll_transmit` until `None`.
//! 2. Receiving: once a cycle call `drain`, `handle_datagram(now, ..)` for each datagram, then
//!    `poll_request(now)` until `None`. Wake up at `next_deadline`, or when a consumer that refused a frame
//!    has room again.
//!
//! Invariants:
//!
//! - A frame is delivered once and in order, or not at all.
//! - A process reads a group from the kernel once, checks a datagram once ([`Verdict`]), and its nodes borrow the same bytes and take them as one [`FrameBatch`].
//! - The protocol cores are pure and `Clone`: time and datagrams are inputs.
//! - After start-up, and outside of a burst, nothing is allocated for a frame of up to [`wire::MAX_FRAME_LEN`] bytes. Longer ones need memory of their own,
//!   and travel in fragments if they do not fit a datagram.
//! - A publisher can keep a burst beyond its ring, for as long as receivers request it. It never waits for one.
//! - Repair is bounded for each request and in each cycle, so it cannot starve live traffic.
//! - What carries a group, multicast, [`Unicast`] or Aeron (`docs/reference/network.md`), is chosen where a socket is opened. Nothing above the
//!   sockets depends on it.
//! - Sockets join their groups again after a network interface was deleted and created anew ([`interfaces`]).
//!
//! # Decisions
//!
//! - Nodes that share a process exchange the same datagrams as others, through memory (`sockets/in_process.rs`). That lies below the
//!   streams, so numbers, sessions, repair and their simulator cases hold there too, and no node knows where the others run.
//! - A process reads each group through one socket and checks a datagram once; its nodes borrow the bytes (`group_members.rs`,
//!   `protocol/verdict.rs`). Each node still has its own place in the stream, so a slow one loses datagrams and repairs them alone.
//! - Bundles lie below the streams too, and are unpacked where a process reads a socket (`sockets/outbox.rs`). Only heartbeats and frames
//!   wait for one: events would make clients wait, and answers to repair requests are rare.
//! - Processes of one host can exchange them through shared memory (`sockets/shared_memory`). Each writes one ring, which the others
//!   only read: no lock, no queue and no answer connects them, so one that dies or is frozen delays none. A group uses it only if all
//!   its members do, so no datagram comes twice, and an earlier release needs no special case.
//! - Aeron replaces the socket of a group, not the transport: numbers, heartbeats, repair and history are needed over it as well.

pub mod multicast;
mod protocol;
mod sockets;
pub mod transport;

pub(crate) use protocol::{batch, buffers, bundle, directory, fragments, frame_batch, verdict};
pub use protocol::{gap, mold, publisher, receiver, repair, session};
#[cfg(feature = "aeron")]
pub use sockets::aeron;
pub(crate) use sockets::{
    datagrams, group_members, group_socket, kernel_reader, kernel_writer, outbox, unicast,
};
pub use sockets::{fault, in_process, interfaces, readiness, shared_memory, socket, udp};

pub use batch::{DEFAULT_MAX_DATAGRAM, Destination, MAX_BATCH_SEGMENTS, Transmit};
pub use buffers::FrameRing;
pub use bundle::Bundling;
pub use fault::Faults;
pub use frame_batch::{FrameBatch, TakeBatch};
pub use gap::{Delivery, GapConfig, GapRepair, GapRequest, GapStats};
pub use group_socket::{AeronOptions, GroupSocket, GroupTransport};
pub use multicast::{Multicast, MulticastPublication, MulticastSubscription, PublicationConfig};
pub use outbox::Outbox;
pub use publisher::{Publisher, PublisherConfig};
pub use receiver::{DatagramKind, Receiver};
pub use repair::RepairResponder;
pub use session::{Session, SessionError, StreamKind};
pub use socket::{BusError, SocketOptions};
pub use transport::{Publication, PublicationStats, Socket, Subscription, SubscriptionStats, Transport};
pub use udp::{DatagramSocket, SendOutcome};
pub use unicast::{Unicast, UnicastConfig};
pub use verdict::Verdict;
