//! Selects UDP multicast or Aeron for a stream's group traffic. Point-to-point traffic always uses UDP.

#[cfg(feature = "aeron")]
use crate::aeron;
use crate::batch::Transmit;
use crate::bundle::Bundling;
use crate::fault::Faults;
use crate::socket::{BusError, SocketOptions};
use crate::transport::{ShowShared, Socket};
use crate::udp::{DatagramSocket, SendOutcome};
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::path::PathBuf;
use wire::Nanos;

/// Length of Aeron's message header, and alignment of its frames, in bytes.
const AERON_FRAME_ALIGNMENT: usize = 32;

/// The transport for a group's traffic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum GroupTransport {
    /// UDP: multicast, or unicast if the socket's options say so.
    #[default]
    Multicast,
    /// Aeron, through the media driver of this host.
    Aeron(AeronOptions),
}

/// Options for Aeron.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AeronOptions {
    /// The media driver's directory.
    pub directory: PathBuf,
    /// Length of a term buffer in bytes: a power of two, at least 64 KiB. A publication and each of its
    /// images map three of them.
    pub term_length: usize,
    /// Interval at which a sleeping reader polls, since no descriptor reports that Aeron has messages.
    pub poll_interval: Nanos,
}

impl GroupTransport {
    /// The longest MoldUDP64 packet that fits in `max_datagram` bytes after the transport's own overhead.
    #[must_use]
    pub const fn longest_packet(&self, max_datagram: usize) -> usize {
        match self {
            Self::Multicast => max_datagram,
            Self::Aeron(_) => (max_datagram / AERON_FRAME_ALIGNMENT * AERON_FRAME_ALIGNMENT)
                .saturating_sub(AERON_FRAME_ALIGNMENT),
        }
    }
}

/// A UDP socket, or one that reaches its group through Aeron.
#[derive(Debug)]
pub enum GroupSocket {
    /// All traffic is UDP.
    Udp(DatagramSocket),
    /// Publishes to its group through Aeron.
    #[cfg(feature = "aeron")]
    AeronPublisher(aeron::AeronPublisher),
    /// Subscribes to its group through Aeron.
    #[cfg(feature = "aeron")]
    AeronSubscriber(aeron::AeronSubscriber),
}

/// Forwards a call to whichever socket variant is active.
macro_rules! each {
    ($line:expr, $socket:ident => $call:expr) => {
        match $line {
            GroupSocket::Udp($socket) => $call,
            #[cfg(feature = "aeron")]
            GroupSocket::AeronPublisher($socket) => $call,
            #[cfg(feature = "aeron")]
            GroupSocket::AeronSubscriber($socket) => $call,
        }
    };
}

impl GroupSocket {
    /// Opens a socket that publishes to this group and receives retransmit requests at `bind`.
    pub(crate) fn open_publisher(
        transport: &GroupTransport,
        group: SocketAddrV4,
        bind: SocketAddrV4,
        options: &SocketOptions,
        max_datagram: usize,
    ) -> Result<Self, BusError> {
        let socket = DatagramSocket::bind(bind, options)?;
        match transport {
            GroupTransport::Multicast => Ok(Self::Udp(socket)),
            #[cfg(feature = "aeron")]
            GroupTransport::Aeron(aeron) => {
                aeron::AeronPublisher::open(aeron, group, socket, options, max_datagram)
                    .map(Self::AeronPublisher)
            }
            #[cfg(not(feature = "aeron"))]
            GroupTransport::Aeron(_) => {
                let _ = max_datagram;
                Err(BusError::AeronNotBuilt { address: group })
            }
        }
    }

    /// Opens a socket that subscribes to this group.
    pub(crate) fn open_subscriber(
        transport: &GroupTransport,
        group: SocketAddrV4,
        options: &SocketOptions,
    ) -> Result<Self, BusError> {
        match transport {
            GroupTransport::Multicast => DatagramSocket::join(group, options).map(Self::Udp),
            #[cfg(feature = "aeron")]
            GroupTransport::Aeron(aeron) => {
                aeron::AeronSubscriber::open(aeron, group, options).map(Self::AeronSubscriber)
            }
            #[cfg(not(feature = "aeron"))]
            GroupTransport::Aeron(_) => Err(BusError::AeronNotBuilt { address: group }),
        }
    }

    /// Its UDP address; for a subscriber, the group's address.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddrV4 {
        each!(self, socket => socket.local_addr())
    }

    /// The maximum number of datagrams in one batch.
    #[must_use]
    pub fn max_segments(&self) -> usize {
        each!(self, socket => socket.max_segments())
    }

    /// Injects faults into received datagrams from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        each!(self, socket => socket.set_faults(faults));
    }
}

impl Socket for GroupSocket {
    #[inline]
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        each!(self, socket => Socket::recv(socket, show))
    }

    #[inline]
    fn recv_shared(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        each!(self, socket => Socket::recv_shared(socket, show))
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        each!(self, socket => Socket::send_to(socket, bytes, to))
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        each!(self, socket => Socket::send(socket, transmit, group))
    }

    fn send_bundled(
        &mut self,
        bytes: &[u8],
        group: SocketAddr,
        bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        each!(self, socket => Socket::send_bundled(socket, bytes, group, bundling))
    }

    fn set_published_group(&mut self, group: Option<SocketAddr>) {
        each!(self, socket => Socket::set_published_group(socket, group));
    }

    fn prefer_own_thread(&mut self) {
        each!(self, socket => Socket::prefer_own_thread(socket));
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        each!(self, socket => Socket::descriptors(socket, out));
    }

    #[inline]
    fn set_wakeups(&mut self, enabled: bool) {
        each!(self, socket => Socket::set_wakeups(socket, enabled));
    }

    #[inline]
    fn schedule_read(&mut self) {
        each!(self, socket => Socket::schedule_read(socket));
    }

    fn force_read(&mut self) {
        each!(self, socket => Socket::force_read(socket));
    }

    #[inline]
    fn may_have_data(&self) -> bool {
        each!(self, socket => Socket::may_have_data(socket))
    }

    #[inline]
    fn poll_interval(&self) -> Option<Nanos> {
        each!(self, socket => Socket::poll_interval(socket))
    }
}
