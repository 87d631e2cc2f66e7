//! Carries a group's traffic over Aeron, with one MoldUDP64 packet per Aeron message. This crate still does
//! its own sequencing, heartbeats and retransmission, so a subscriber that Aeron drops can detect and fill
//! the gap.
//!
//! The eight reserved bytes of each Aeron header hold the publisher's address for retransmit requests.
//!
//! On networks without multicast, publications use Aeron's multi-destination cast to the members' hosts.

mod client;
mod driver;

use crate::batch::{Destination, Transmit};
use crate::fault::{FaultInjector, Faults};
use crate::group_socket::AeronOptions;
use crate::socket::{BusError, SocketOptions};
use crate::transport::Socket;
use crate::udp::{DatagramSocket, SendOutcome};
use crate::unicast::{AnnouncedMembership, Members};
use aeron_rs::concurrent::atomic_buffer::AtomicBuffer;
use aeron_rs::concurrent::logbuffer::buffer_claim::BufferClaim;
use aeron_rs::concurrent::logbuffer::data_frame_header;
use aeron_rs::concurrent::logbuffer::header::Header;
use aeron_rs::subscription::Subscription;
use aeron_rs::utils::errors::AeronError;
use aeron_rs::utils::types::Index;
use client::{Client, ClientState, Publication, lock};
use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::sync::{Arc, Mutex};
use wire::Nanos;

pub use driver::MediaDriver;

/// How many times a publisher reads its socket between two runs of the Aeron client conductor, which handles
/// the media driver's messages and sends the client's heartbeat.
const READS_PER_CONDUCTOR_RUN: u32 = 16;
/// Poll interval of a subscriber without wake-ups.
const POLL_INTERVAL_WITHOUT_WAKEUPS: Nanos = Nanos::from_millis(5);
/// The maximum number of messages in one read.
const MAX_MESSAGES_PER_READ: i32 = 64;
/// The number of attempts to claim buffer space. A message that does not fit in the current term buffer needs
/// a retry in the next one.
const OFFER_ATTEMPTS: usize = 3;
/// The value of Aeron's two timeouts for untethered (droppable) subscribers. Aeron waits this long before
/// dropping a stalled subscriber, and as long again before releasing its position. The publisher and the
/// host's other subscribers can be blocked for both periods.
const DROP_SUBSCRIBER_AFTER: &str = "50ms";

/// The channel of a multicast group's subscription.
fn multicast_channel(group: SocketAddrV4, options: &SocketOptions) -> String {
    let interface = match options.interface {
        Ipv4Addr::UNSPECIFIED => String::new(),
        interface => format!("|interface={interface}"),
    };
    format!("aeron:udp?endpoint={group}{interface}")
}

fn aeron_error(address: SocketAddrV4) -> impl FnOnce(String) -> BusError {
    move |reason| BusError::Aeron { address, reason }
}

/// The fatal error for a node whose media driver has exited. Without the driver, none of the node's packets
/// are delivered.
fn driver_gone(options: &AeronOptions) -> io::Error {
    io::Error::new(
        io::ErrorKind::NotConnected,
        format!(
            "the media driver in {} has exited: start it, and then this node again",
            options.directory.display()
        ),
    )
}

/// Publishes to a group through Aeron. Retransmit requests and responses are UDP datagrams.
pub struct AeronPublisher {
    group: SocketAddrV4,
    peers: DatagramSocket,
    // Drop order matters: this field is closed through `client`, so it must be declared first.
    publication: Publication,
    client: Client,
    options: AeronOptions,
    channel: String,
    /// The interface for multicast; `None` without multicast.
    interface: Option<Ipv4Addr>,
    /// The address for retransmit requests, encoded for the reserved field of each Aeron header.
    return_address: i64,
    reads: u32,
    /// On networks without multicast, the group's members and the destinations already registered with the
    /// driver.
    destinations: Option<(Members, Vec<SocketAddrV4>)>,
}

impl AeronPublisher {
    pub(crate) fn open(
        options: &AeronOptions,
        group: SocketAddrV4,
        peers: DatagramSocket,
        socket: &SocketOptions,
        max_datagram: usize,
    ) -> Result<Self, BusError> {
        let frame = data_frame_header::LENGTH as usize;
        let destinations = socket.unicast.map(|unicast| unicast.members(socket, true)).transpose()?;
        let destinations = destinations.map(|members| (members, Vec::new()));
        let (way, interface) = match destinations {
            Some(_) => ("aeron:udp?control-mode=manual".to_owned(), None),
            None => (format!("aeron:udp?endpoint={group}|ttl={}", socket.ttl.max(1)), Some(socket.interface)),
        };
        let channel =
            format!("{way}|mtu={}|term-length={}|fc=max", max_datagram / frame * frame, options.term_length);
        let mut client = Client::connect(options).map_err(aeron_error(group))?;
        let publication = client.publish(&channel, interface).map_err(aeron_error(group))?;
        let return_address = to_reserved(peers.local_addr());
        let options = options.clone();
        Ok(Self {
            group,
            peers,
            publication,
            client,
            options,
            channel,
            interface,
            return_address,
            reads: 0,
            destinations,
        })
    }

    /// The address that receives retransmit requests.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddrV4 {
        self.peers.local_addr()
    }

    /// Always 1, so that Aeron never accepts only part of a batch, however small its flow-control window is.
    #[must_use]
    pub const fn max_segments(&self) -> usize {
        1
    }

    /// Injects faults into received requests from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        self.peers.set_faults(faults);
    }

    /// Runs the conductor periodically, and opens a new client if the driver has dropped this one.
    fn run_client(&mut self) -> io::Result<()> {
        self.reads = self.reads.wrapping_add(1);
        if !self.reads.is_multiple_of(READS_PER_CONDUCTOR_RUN) {
            return Ok(());
        }
        match self.client.run_conductor() {
            ClientState::Connected => self.follow_members(),
            ClientState::DriverGone => Err(driver_gone(&self.options)),
            ClientState::Lost => {
                tracing::warn!(group = %self.group, "publishing through a new client of the media driver");
                let mut client = Client::connect(&self.options).map_err(io::Error::other)?;
                self.publication = client.publish(&self.channel, self.interface).map_err(io::Error::other)?;
                self.client = client;
                let known = self.destinations.as_ref().map_or(&[][..], |(_, known)| known);
                self.publication.redirect(&[], known).map_err(io::Error::other)
            }
        }
    }

    fn follow_members(&mut self) -> io::Result<()> {
        if let Some((members, known)) = &mut self.destinations
            && members.update(self.group)
        {
            self.publication.redirect(known, members.addresses()).map_err(io::Error::other)?;
            members.addresses().clone_into(known);
        }
        Ok(())
    }

    fn offer(&self, message: &[u8]) -> io::Result<SendOutcome> {
        let mut publication = lock(&self.publication.0);
        let length = i32::try_from(message.len()).map_err(io::Error::other)?;
        for _ in 0..OFFER_ATTEMPTS {
            let mut claim = BufferClaim::default();
            match publication.try_claim(length, &mut claim) {
                Ok(_) => {
                    claim.buffer().put_bytes(data_frame_header::LENGTH, message);
                    claim.set_reserved_value(self.return_address);
                    claim.commit();
                    return Ok(SendOutcome::Sent);
                }
                Err(AeronError::AdminAction) => {}
                Err(AeronError::BackPressured) => return Ok(SendOutcome::WouldBlock),
                // Neither case is fatal: there is no subscriber, or the next conductor run will reconnect.
                Err(AeronError::NotConnected | AeronError::PublicationClosed) => {
                    return Ok(SendOutcome::Lost);
                }
                Err(error) => {
                    let message = format!(
                        "Aeron accepts no more data on {}: {error}. Start this node again",
                        self.channel
                    );
                    return Err(io::Error::other(message));
                }
            }
        }
        Ok(SendOutcome::WouldBlock)
    }
}

impl Socket for AeronPublisher {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        self.run_client()?;
        self.peers.recv(show)
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        if to == SocketAddr::V4(self.group) { self.offer(bytes) } else { self.peers.send_to(bytes, to) }
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        if transmit.to != Destination::Group || group != SocketAddr::V4(self.group) {
            return self.peers.send(transmit, group);
        }
        for datagram in transmit.datagrams() {
            let sent = self.offer(datagram)?;
            if sent != SendOutcome::Sent {
                return Ok(sent);
            }
        }
        Ok(SendOutcome::Sent)
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        Socket::descriptors(&self.peers, out);
    }

    fn poll_interval(&self) -> Option<Nanos> {
        Some(self.options.poll_interval)
    }
}

/// Subscribes to a group through Aeron.
pub struct AeronSubscriber {
    group: SocketAddrV4,
    // Drop order matters: this field is closed through `client`, so it must be declared first.
    subscription: Arc<Mutex<Subscription>>,
    client: Client,
    options: AeronOptions,
    channel: String,
    /// The number of images (connected publications) at the last conductor run.
    images: usize,
    /// A private copy of the message being read. If this process stalls mid-read, Aeron drops the subscriber
    /// and overwrites the original, so the bytes could change after their checksums were verified.
    message: Vec<u8>,
    has_wakeups: bool,
    faults: Option<Box<FaultInjector>>,
    _announced: Option<AnnouncedMembership>,
}

impl AeronSubscriber {
    pub(crate) fn open(
        options: &AeronOptions,
        group: SocketAddrV4,
        socket: &SocketOptions,
    ) -> Result<Self, BusError> {
        let (way, announced) = match socket.unicast {
            // Always use the group's port. The media driver binds it, so all subscribers on the host can
            // share it.
            Some(unicast) => {
                let (at, announced) = unicast.join(group, socket, |at, _| Ok((at, at.port())))?;
                (format!("aeron:udp?endpoint={at}"), Some(announced))
            }
            None => (multicast_channel(group, socket), None),
        };
        // Do not add `rejoin=false`: after a period of silence, the driver would ignore the publication for
        // as long as this host has any subscriber.
        let channel = format!(
            "{way}|tether=false|untethered-window-limit-timeout={DROP_SUBSCRIBER_AFTER}|untethered-linger-timeout={DROP_SUBSCRIBER_AFTER}"
        );
        let mut client = Client::connect(options).map_err(aeron_error(group))?;
        let subscription = client.subscribe(&channel).map_err(aeron_error(group))?;
        let options = options.clone();
        Ok(Self {
            group,
            subscription,
            client,
            options,
            channel,
            images: 0,
            message: Vec::new(),
            has_wakeups: true,
            faults: None,
            _announced: announced,
        })
    }

    /// The group.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddrV4 {
        self.group
    }

    /// Always 1. The value is irrelevant because a subscriber never sends.
    #[must_use]
    pub const fn max_segments(&self) -> usize {
        1
    }

    /// Injects faults into received messages from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        self.faults = (!faults.is_off()).then(|| Box::new(FaultInjector::new(faults)));
    }

    /// Runs the conductor, and resubscribes if an image has disappeared. Either its publication closed or
    /// Aeron dropped this subscriber; a new subscription rejoins all live publications in both cases.
    fn run_client(&mut self) -> io::Result<()> {
        match self.client.run_conductor() {
            ClientState::DriverGone => return Err(driver_gone(&self.options)),
            ClientState::Lost => {
                tracing::warn!(group = %self.group, "subscribed through a new client of the media driver");
                let mut client = Client::connect(&self.options).map_err(io::Error::other)?;
                self.subscription = client.subscribe(&self.channel).map_err(io::Error::other)?;
                self.client = client;
                self.images = 0;
            }
            ClientState::Connected => {}
        }
        let images = lock(&self.subscription).image_count();
        if images < self.images {
            tracing::debug!(group = %self.group, images, "a publication is gone: subscribing again");
            self.subscription = self.client.subscribe(&self.channel).map_err(io::Error::other)?;
            self.images = 0;
        } else {
            self.images = images;
        }
        Ok(())
    }
}

impl Socket for AeronSubscriber {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        self.run_client()?;
        let (faults, bytes) = (&mut self.faults, &mut self.message);
        let mut subscription = lock(&self.subscription);
        let mut read = || {
            let mut take = |buffer: &AtomicBuffer, offset: Index, length: Index, header: &Header| {
                let from = from_reserved(header.reserved_value());
                // Bounds-check `length`: if Aeron has overwritten the header, it can be any value.
                let rest = &buffer.as_slice()[offset as usize..];
                let Some(message) = usize::try_from(length).ok().and_then(|length| rest.get(..length)) else {
                    return;
                };
                message.clone_into(bytes);
                match faults {
                    None => show(from, bytes),
                    Some(faults) => faults.pass(from, bytes, &mut |from, bytes| show(from, bytes)),
                }
            };
            subscription.poll(&mut take, MAX_MESSAGES_PER_READ)
        };
        // Retry an empty poll once. It may have consumed only the padding at the end of a term buffer, with
        // messages waiting in the next.
        let shown = match read() {
            0 => read(),
            shown => shown,
        };
        Ok(usize::try_from(shown).unwrap_or(0))
    }

    fn send_to(&mut self, _bytes: &[u8], _to: SocketAddr) -> io::Result<SendOutcome> {
        Ok(SendOutcome::Lost)
    }

    fn send(&mut self, _transmit: &Transmit<'_>, _group: SocketAddr) -> io::Result<SendOutcome> {
        Ok(SendOutcome::Lost)
    }

    fn descriptors(&self, _out: &mut Vec<RawFd>) {}

    fn set_wakeups(&mut self, has_wakeups: bool) {
        self.has_wakeups = has_wakeups;
    }

    fn poll_interval(&self) -> Option<Nanos> {
        let without_wakeups = self.options.poll_interval.max(POLL_INTERVAL_WITHOUT_WAKEUPS);
        Some(if self.has_wakeups { self.options.poll_interval } else { without_wakeups })
    }
}

/// Encodes an address for the reserved bytes of a message's header.
fn to_reserved(address: SocketAddrV4) -> i64 {
    i64::from(u32::from(*address.ip())) << 16 | i64::from(address.port())
}

fn from_reserved(value: i64) -> SocketAddr {
    let [_, _, a, b, c, d, high, low] = value.to_be_bytes();
    SocketAddr::from(([a, b, c, d], u16::from_be_bytes([high, low])))
}

impl fmt::Debug for AeronPublisher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AeronPublisher").field("channel", &self.channel).finish_non_exhaustive()
    }
}

impl fmt::Debug for AeronSubscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AeronSubscriber").field("channel", &self.channel).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repair_address_survives_the_message_header() {
        for text in ["127.0.0.1:31011", "255.255.255.255:65535", "10.0.0.1:1"] {
            let address: SocketAddrV4 = text.parse().unwrap();
            assert_eq!(from_reserved(to_reserved(address)), SocketAddr::V4(address));
        }
    }
}
