//! The traits between nodes and their network: streams (publication and subscription) and datagram sockets.
//! The binaries use sockets, the simulator a transport of its own.

use crate::batch::Transmit;
use crate::bundle::Bundling;
use crate::frame_batch::{TakeBatch, singly};
use crate::gap::Delivery;
use crate::publisher::PublisherStats;
use crate::receiver::ReceiverStats;
use crate::session::Session;
use crate::udp::SendOutcome;
use crate::verdict::Verdict;
use std::fmt::Debug;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use wire::{Ack, Nanos, NodeId, Rules};

/// The types of one transport.
pub trait Transport {
    /// The publishing end of a stream.
    type Publication: Publication + Debug;
    /// The receiving end of a stream.
    type Subscription: Subscription + Debug;
    /// A datagram socket, without order or repair.
    type Socket: Socket + Debug;
}

/// Counters of a publication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PublicationStats {
    /// Counters of the publisher.
    pub publisher: PublisherStats,
    /// Repair requests for another session.
    pub foreign: u64,
    /// Received datagrams that are no valid request.
    pub malformed: u64,
    /// Sends that the kernel refused. To the receivers these are lost datagrams.
    pub send_errors: u64,
}

/// Counters of a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionStats {
    /// Counters of the receiver.
    pub receiver: ReceiverStats,
    /// Repair requests that the kernel refused to send.
    pub send_errors: u64,
}

/// The publishing end of a stream.
///
/// A duty cycle calls [`Publication::publish`] any number of times, then [`Publication::do_work`].
pub trait Publication {
    /// Appends a frame of 1 to [`wire::MAX_MESSAGE_LEN`] bytes and returns its number. It is sent by the next
    /// `do_work` at the latest.
    fn publish(&mut self, frame: &[u8]) -> u64;

    /// The same for a message that lacks its checksum. A muted publication may put that off until the message is requested.
    fn publish_with_checksum(&mut self, message: &mut [u8]) -> u64 {
        wire::prelude::seal(message);
        self.publish(message)
    }

    /// The number that the next frame will get.
    fn next_number(&self) -> u64;

    /// Begins another session whose next frame has the number `next`. Frames below it are kept and repaired
    /// in the new session; frames from it on are dropped.
    fn begin_session(&mut self, session: Session, next: u64);

    /// Mutes or unmutes the publication. While muted it sends nothing but answers to repair requests.
    fn set_muted(&mut self, muted: bool);

    /// Sets the active rules of the exchange. From rules 6 on no receiver is of an earlier release, so datagrams may be padded, bundled
    /// and encrypted.
    fn set_rules(&mut self, _rules: Rules) {}

    /// Sends the frames from this number on again, as far as they are kept.
    fn resend_from(&mut self, number: u64);

    /// Marks the frames below this number as no longer needed.
    fn release_below(&mut self, number: u64);

    /// Ends the session: end-of-session packets are sent periodically, and repair requests are still
    /// answered.
    fn end_session(&mut self);

    /// Changes the group or peer to send to.
    fn set_destination(&mut self, destination: SocketAddrV4);

    /// Sends published frames, heartbeats and repairs. Returns the amount of work done: while it is not 0
    /// there may be more, even if no descriptor becomes readable.
    ///
    /// # Errors
    /// A permanent fault, such as datagrams that are longer than the interface allows. A lost datagram is no
    /// error.
    fn do_work(&mut self, now: Nanos) -> io::Result<usize>;

    /// When to call `do_work` if nothing happens before.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Adds the descriptors that become readable when there is work. They may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// The counters.
    fn stats(&self) -> PublicationStats;
}

/// The receiving end of a stream.
pub trait Subscription {
    /// Receives packets, delivers frames in order and requests missing ones. Returns the amount of work done:
    /// while it is not 0 there may be more, even if no descriptor becomes readable. After a refused frame,
    /// call it again when the consumer has room.
    ///
    /// # Errors
    /// A permanent fault.
    fn poll(&mut self, now: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> io::Result<usize>;

    /// Like [`Subscription::poll`], and delivers the frames of a datagram together.
    ///
    /// # Errors
    /// A permanent fault.
    fn poll_batches(&mut self, now: Nanos, take: TakeBatch<'_>) -> io::Result<usize> {
        self.poll(now, &mut singly(take))
    }

    /// Switches to another session, from frame `expected` on, and drops buffered frames of the previous one.
    fn begin_session(&mut self, session: Session, expected: u64);

    /// Records that all frames below `next` exist in this session, although no packet has shown them, so that
    /// missing ones are requested.
    fn expect_below(&mut self, now: Nanos, next: u64);

    /// Sets the addresses to request repairs from, in turn.
    fn set_repair_sources(&mut self, sources: Vec<SocketAddr>);

    /// For a stream of events: takes from the group only those of this engine, and requests missing ones only from the repair sources.
    fn follow_only(&mut self, _engine: NodeId) {}

    /// For the sequenced stream: the last acknowledgement that has come with its frames since the last call.
    fn take_ack(&mut self) -> Option<Ack> {
        None
    }

    /// The next number according to the last packet of this session; `None` before the first one.
    fn announced_next(&self) -> Option<u64>;

    /// The next number to deliver.
    fn expected(&self) -> u64;

    /// Number of frames that are known to exist and not delivered.
    fn lag(&self) -> u64;

    /// Since when the next frame has been requested without success; `None` while no frame is missing, or if
    /// the transport never requests any.
    fn missing_since(&self) -> Option<Nanos> {
        None
    }

    /// Sets whether packets of the group wake a sleeping thread. Without wake-ups they are read after
    /// [`Self::schedule_read`], or at the next periodic wake-up: for readers that do not need them at once. Answers to
    /// repair requests always wake.
    fn set_wakeups(&mut self, _enabled: bool) {}

    /// See [`Socket::prefer_own_thread`].
    fn prefer_own_thread(&mut self) {
        self.set_wakeups(true);
    }

    /// Makes the next [`Subscription::poll`] read the socket although no wake-up has reported it as readable.
    fn schedule_read(&mut self) {}

    /// Whether packets may be waiting. False only if none are, as far as this process knows.
    fn may_have_data(&self) -> bool {
        true
    }

    /// Time of the publisher's last packet.
    fn last_received(&self) -> Option<Nanos>;

    /// When to call `poll` if nothing arrives before.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Adds the descriptors that become readable when there is work. They may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// The counters.
    fn stats(&self) -> SubscriptionStats;
}

/// Takes a datagram with its sender and its verdict.
pub type ShowShared<'a> = &'a mut dyn FnMut(SocketAddr, &[u8], &Verdict);

/// A nonblocking datagram socket, to peers and groups, without order or repair.
pub trait Socket {
    /// Receives one batch and passes each datagram to `show`, with its sender. Returns the number of
    /// datagrams; 0 if none is waiting.
    ///
    /// # Errors
    /// A permanent fault.
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize>;

    /// Like [`Socket::recv`], with what other sockets of this process have found out about each datagram.
    ///
    /// # Errors
    /// A permanent fault.
    fn recv_shared(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        self.recv(&mut |from, bytes| show(from, bytes, &Verdict::default()))
    }

    /// Sends one datagram.
    ///
    /// # Errors
    /// A permanent fault, such as a datagram that is longer than the interface allows.
    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome>;

    /// Like [`Socket::send_to`], to a group. Members in this process get the datagram at once, the others perhaps in a bundle.
    ///
    /// # Errors
    /// As there.
    fn send_bundled(
        &mut self,
        bytes: &[u8],
        group: SocketAddr,
        _bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        self.send_to(bytes, group)
    }

    /// See [`Publication::set_rules`].
    fn set_rules(&mut self, _rules: Rules) {}

    /// Sets the group to which this socket sends a whole stream at present.
    fn set_published_group(&mut self, _group: Option<SocketAddr>) {}

    /// Sends a batch of a publisher or responder. `group` is the address for [`crate::Destination::Group`].
    ///
    /// # Errors
    /// See [`Socket::send_to`].
    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome>;

    /// Adds the descriptor that becomes readable when a datagram arrives. It may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// Sets whether datagrams wake a sleeping thread. Without wake-ups they are read after [`Self::schedule_read`], or
    /// at the next periodic wake-up.
    fn set_wakeups(&mut self, _enabled: bool) {}

    /// Like `set_wakeups(true)`, for a group with several publishers of the same stream. If one of them runs in this thread at present,
    /// the copies of other processes cause no wake-ups. Call it in each cycle.
    fn prefer_own_thread(&mut self) {
        self.set_wakeups(true);
    }

    /// Makes the next [`Socket::recv`] read the socket although no wake-up has reported it as readable.
    fn schedule_read(&mut self) {}

    /// Whether packets may be waiting. False only if none are, as far as this process knows.
    fn may_have_data(&self) -> bool {
        true
    }

    /// The interval at which to poll a socket that has no descriptor to report that it is readable or
    /// writable.
    fn poll_interval(&self) -> Option<Nanos> {
        None
    }
}
