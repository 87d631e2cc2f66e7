//! The traits through which nodes use the network: ordered, gap-free streams and plain datagram sockets.
//!
//! Nodes are generic over [`Transport`], so the same code runs on real sockets and in the simulator. Nodes
//! poll these interfaces from their event loop and supply the current time.

use crate::batch::Transmit;
use crate::bundle::Bundling;
use crate::frame_batch::{TakeBatch, singly};
use crate::gap::Delivery;
use crate::multicast_request::MulticastRequest;
use crate::publisher::PublisherStats;
use crate::receiver::ReceiverStats;
use crate::session::Session;
use crate::udp::SendOutcome;
use crate::verdict::Verdict;
use std::fmt::Debug;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use wire::{Ack, Nanos, NodeId};

/// Selects the stream and socket implementations that a node uses.
pub trait Transport {
    /// The publishing end of a stream.
    type Publication: Publication + Debug;
    /// The receiving end of a stream.
    type Subscription: Subscription + Debug;
    /// A datagram socket, without ordering or retransmission.
    type Socket: Socket + Debug;
}

/// Counters of a publication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PublicationStats {
    /// Counters of the publisher.
    pub publisher: PublisherStats,
    /// Retransmit requests for another session.
    pub foreign: u64,
    /// Received datagrams that were not valid retransmit requests.
    pub malformed: u64,
    /// Sends that the kernel refused. To the receivers these are lost datagrams.
    pub send_errors: u64,
}

/// Counters of a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionStats {
    /// Counters of the receiver.
    pub receiver: ReceiverStats,
    /// Retransmit requests that the kernel refused to send.
    pub send_errors: u64,
}

/// The publishing end of a stream.
///
/// A duty cycle calls [`Publication::publish`] any number of times, then [`Publication::do_work`].
pub trait Publication {
    /// Appends a frame of 1 to [`wire::MAX_MESSAGE_LEN`] bytes and returns its number. It is sent by the next
    /// `do_work` at the latest.
    fn publish(&mut self, frame: &[u8]) -> u64;

    /// Publishes a frame under as many sequence numbers as it has commands, and returns the last of them.
    #[inline]
    fn publish_frame(&mut self, frame: &[u8]) -> u64 {
        for _ in 1..wire::frame::header_of(frame).map_or(1, wire::FrameHeader::command_count) {
            self.publish(wire::shared_frame::PLACEHOLDER);
        }
        self.publish(frame)
    }

    /// Like [`Publication::publish`], but also computes the message's checksum. A muted publication may defer
    /// that until the message is requested.
    fn publish_with_checksum(&mut self, message: &mut [u8]) -> u64 {
        wire::prelude::seal(message);
        self.publish(message)
    }

    /// The sequence number that the next frame will get.
    fn next_number(&self) -> u64;

    /// Starts a new MoldUDP64 session at sequence number `next`. Earlier frames can still be retransmitted in
    /// the new session; frames from `next` on are discarded.
    fn begin_session(&mut self, session: Session, next: u64);

    /// Mutes or unmutes the publication. While muted, it sends only requested retransmissions.
    fn set_muted(&mut self, muted: bool);

    /// Resends all frames from `number` on that are still retained.
    fn resend_from(&mut self, number: u64);

    /// Takes the readers' requests for the multicast that `do_work` has received since the previous call, as
    /// one. The caller decides whether to unmute the publication.
    fn take_multicast_request(&mut self) -> Option<MulticastRequest> {
        None
    }

    /// Sends in the most compact form that all nodes can read once `rules` are active.
    fn set_rules(&mut self, _rules: wire::Rules) {}

    /// Marks the frames below this number as no longer needed; see [`crate::Retention`].
    fn release_below(&mut self, number: u64);

    /// Ends the session: end-of-session packets are sent periodically, and retransmit requests are still
    /// answered.
    fn end_session(&mut self);

    /// Changes the group or peer to send to.
    fn set_destination(&mut self, destination: SocketAddrV4);

    /// Sends pending frames, heartbeats and retransmissions. Returns a work count. If it is non-zero, call
    /// again without waiting for a descriptor, because there may be more to do.
    ///
    /// # Errors
    /// Fails only on unrecoverable errors, such as a datagram that exceeds the interface's MTU. A lost
    /// datagram is not an error.
    fn do_work(&mut self, now: Nanos) -> io::Result<usize>;

    /// The time by which `do_work` must be called, even if nothing else happens.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Adds the descriptors that become readable when there is work. They may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// The counters.
    fn stats(&self) -> PublicationStats;
}

/// The receiving end of a stream.
pub trait Subscription {
    /// Receives packets, delivers frames in order and requests missing ones. Returns a work count. If it is
    /// non-zero, poll again without waiting for a descriptor, because there may be more to do. If `deliver`
    /// refuses a frame, poll again once the consumer has capacity.
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    fn poll(&mut self, now: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> io::Result<usize>;

    /// Like [`Subscription::poll`], and delivers the frames of a datagram together.
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    fn poll_batches(&mut self, now: Nanos, take: TakeBatch<'_>) -> io::Result<usize> {
        self.poll(now, &mut singly(take))
    }

    /// Switches to another session, from frame `expected` on, and drops buffered frames of the previous one.
    fn begin_session(&mut self, session: Session, expected: u64);

    /// Tells the subscription that all frames below `next` exist, so that it requests any missing ones
    /// without waiting for a packet to reveal the gap.
    fn expect_below(&mut self, now: Nanos, next: u64);

    /// Sets the addresses among which retransmit requests rotate.
    fn set_repair_sources(&mut self, sources: Vec<SocketAddr>);

    /// Restricts an event stream to one engine. Other engines' events on the group are ignored, and
    /// retransmit requests go only to the configured repair sources.
    fn follow_only(&mut self, _engine: NodeId) {}

    /// Asks the publisher at `publisher` to multicast the stream, and to resend it from `resend_from` on. The
    /// request can get lost. Transports whose publishers always multicast ignore it.
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    fn request_multicast(&mut self, _publisher: SocketAddr, _resend_from: Option<u64>) -> io::Result<()> {
        Ok(())
    }

    /// Takes the latest logger acknowledgement piggybacked on the sequenced stream since the previous call.
    fn take_ack(&mut self) -> Option<Ack> {
        None
    }

    /// The sender's next sequence number, according to the session's most recent packet; `None` until a
    /// packet arrives.
    fn announced_next(&self) -> Option<u64>;

    /// The sequence number of the next frame to deliver.
    fn expected(&self) -> u64;

    /// The number of frames that are known to exist but have not been delivered yet.
    fn lag(&self) -> u64;

    /// Whether the subscription is so far behind that it drops the frames that are published now.
    fn is_beyond_window(&self) -> bool {
        false
    }

    /// Frame `number`, if it has arrived and is waiting to be delivered.
    fn peek(&self, _number: u64) -> Option<&[u8]> {
        None
    }

    /// When the next expected frame was first requested, if it is still missing. Always `None` for transports
    /// that never request retransmissions.
    fn missing_since(&self) -> Option<Nanos> {
        None
    }

    /// Sets whether group packets wake a sleeping thread. Readers that are not latency-sensitive can disable
    /// this; packets are then read only after [`Self::schedule_read`].
    /// Retransmissions always wake the thread.
    fn set_wakeups(&mut self, _enabled: bool) {}

    /// See [`Socket::prefer_own_thread`].
    fn prefer_own_thread(&mut self) {
        self.set_wakeups(true);
    }

    /// Makes the next [`Subscription::poll`] read the packets that have arrived without a wake-up.
    fn schedule_read(&mut self) {}

    /// Whether a read might return packets. `false` means that, as far as this process knows, none are
    /// waiting.
    fn may_have_data(&self) -> bool {
        true
    }

    /// Time of the publisher's last packet.
    fn last_received(&self) -> Option<Nanos>;

    /// The time by which `poll` must be called, even if no packet arrives.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Adds the descriptors that become readable when there is work. They may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// The counters.
    fn stats(&self) -> SubscriptionStats;
}

/// A callback that receives a datagram's sender, its bytes and its cached validation results.
pub type ShowShared<'a> = &'a mut dyn FnMut(SocketAddr, &[u8], &Verdict);

/// A nonblocking datagram socket, to peers and groups, without ordering or retransmission.
pub trait Socket {
    /// Receives one batch and passes each datagram to `show`, with its sender. Returns the number of
    /// datagrams; 0 if none is waiting.
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize>;

    /// Like [`Socket::recv`], but also passes each datagram's [`Verdict`]: the validation results shared by
    /// all readers in this process.
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    fn recv_shared(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        self.recv(&mut |from, bytes| show(from, bytes, &Verdict::default()))
    }

    /// Sends one datagram.
    ///
    /// # Errors
    /// An unrecoverable error, such as a datagram that is longer than the interface allows.
    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome>;

    /// Sends one datagram to a group, allowing it to be delayed and bundled with others. Members in this
    /// process always receive it immediately.
    ///
    /// # Errors
    /// See [`Socket::send_to`].
    fn send_bundled(
        &mut self,
        bytes: &[u8],
        group: SocketAddr,
        _bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        self.send_to(bytes, group)
    }

    /// Declares the group, if any, to which this socket currently publishes every frame of a stream.
    /// Subscribers on the same thread then need not wake up for other publishers' copies of that stream: see
    /// [`Socket::prefer_own_thread`].
    fn set_published_group(&mut self, _group: Option<SocketAddr>) {}

    /// Sends a batch of datagrams from a publisher or repair responder. `group` is the address for
    /// [`crate::Destination::Group`].
    ///
    /// # Errors
    /// See [`Socket::send_to`].
    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome>;

    /// Adds the descriptor that becomes readable when a datagram arrives. It may be watched edge-triggered.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// Sets whether datagrams wake a sleeping thread. Without wake-ups they are read only after
    /// [`Self::schedule_read`].
    fn set_wakeups(&mut self, _enabled: bool) {}

    /// Enables wake-ups like `set_wakeups(true)`, but for a group on which several publishers send the same
    /// stream. While one of those publishers runs on the calling thread, the redundant copies from other
    /// processes do not wake the thread. Call this in every duty cycle.
    fn prefer_own_thread(&mut self) {
        self.set_wakeups(true);
    }

    /// Makes the next [`Socket::recv`] read the datagrams that have arrived without a wake-up.
    fn schedule_read(&mut self) {}

    /// Like [`Self::schedule_read`], but includes datagrams that arrived after the thread's last poll. Call it
    /// before concluding that a peer is silent, because the thread may have been suspended since that poll.
    fn force_read(&mut self) {
        self.schedule_read();
    }

    /// Whether a read might return packets. `false` means that, as far as this process knows, none are
    /// waiting.
    fn may_have_data(&self) -> bool {
        true
    }

    /// The interval at which to poll a socket that has no descriptor to report that it is readable or
    /// writable.
    fn poll_interval(&self) -> Option<Nanos> {
        None
    }
}
