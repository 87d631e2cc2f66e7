//! UDP sockets that send and receive batches of datagrams in one system call, and seal them where the cluster
//! has a key.

use crate::batch::{Destination, MAX_BATCH_BYTES, MAX_BATCH_SEGMENTS, Transmit};
use crate::fault::{FaultInjector, Faults};
use crate::in_process::Delivery;
use crate::interfaces;
use crate::readiness;
use crate::socket::{BusError, OpenedSocket, SocketOptions, open_group, open_unicast};
use crate::transport::Socket;
use quinn_udp::{RecvMeta, UdpSockRef, UdpSocketState};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use seal::{DatagramError, DatagramSealer, DatagramVerifier, SEAL_LEN, SenderId};
use std::io::{self, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};
use wire::Nanos;

/// Number of receive buffers that one system call fills.
const RECEIVE_BUFFERS: usize = 16;
/// Length of a receive buffer, in bytes. With GRO the kernel joins datagrams of equal length from one sender,
/// up to the length of an IP packet.
const RECEIVE_BUFFER_LEN: usize = 65_536;

/// The most pending network errors that one call skips.
const MAX_PENDING_ERRORS: usize = 4;

/// The most bytes of a batch with its seals.
const MAX_SEALED_BATCH_BYTES: usize = MAX_BATCH_BYTES + MAX_BATCH_SEGMENTS * SEAL_LEN;

const _: () = assert!(RECEIVE_BUFFERS <= quinn_udp::BATCH_SIZE);
const _: () = assert!(MAX_SEALED_BATCH_BYTES <= crate::mold::MAX_UDP_PAYLOAD);

/// Result of a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The kernel accepted the datagrams.
    Sent,
    /// The send buffer is full: send again later. Some datagrams of a batch may have been sent.
    WouldBlock,
    /// The network refused it, for example because an interface is down. The datagrams count as lost.
    Lost,
}

/// A nonblocking UDP socket with preallocated buffers for batches.
#[derive(Debug)]
pub struct DatagramSocket {
    /// Shared with the thread that renews group memberships ([`interfaces`]).
    socket: Arc<UdpSocket>,
    state: UdpSocketState,
    address: SocketAddrV4,
    receive_buffer: usize,
    buffers: Box<[u8]>,
    metas: [RecvMeta; RECEIVE_BUFFERS],
    faults: Option<Box<FaultInjector>>,
    sealing: Option<Box<Sealing>>,
    /// Received datagrams without a valid seal.
    rejected: u64,
    /// Exchanges datagrams with the other sockets of this process; `None` if the kernel carries all.
    delivery: Option<Box<Delivery>>,
}

/// Seals and verifies datagrams in a cluster with a key.
#[derive(Debug)]
struct Sealing {
    sealer: DatagramSealer,
    opener: DatagramVerifier,
}

/// The system's time, with which datagrams are sealed and verified. It follows corrections of the clock.
#[expect(clippy::disallowed_methods, reason = "the protocol cores never see this time")]
fn now() -> Nanos {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Nanos(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

impl DatagramSocket {
    /// Opens a socket with its own address, to receive at and to send from, also to groups. Port 0 lets the
    /// system choose.
    ///
    /// # Errors
    /// [`BusError`], which names the address.
    pub fn bind(address: SocketAddrV4, options: &SocketOptions) -> Result<Self, BusError> {
        Self::new(open_unicast(address, options)?, None, options)
    }

    /// Opens a socket that receives one multicast group.
    ///
    /// # Errors
    /// [`BusError`], which names the group.
    pub fn join(group: SocketAddrV4, options: &SocketOptions) -> Result<Self, BusError> {
        Self::new(open_group(group, options)?, Some(*group.ip()), options)
    }

    fn new(opened: OpenedSocket, group: Option<Ipv4Addr>, options: &SocketOptions) -> Result<Self, BusError> {
        let OpenedSocket { socket, address, receive_buffer } = opened;
        let socket = Arc::new(socket);
        interfaces::check_periodically(&socket, group, options.interface);
        let state = UdpSocketState::new(UdpSockRef::from(&socket)).map_err(|source| BusError::Open {
            address,
            step: "prepare the socket for batches",
            source,
        })?;
        let buffers = vec![0; RECEIVE_BUFFERS * RECEIVE_BUFFER_LEN].into_boxed_slice();
        let metas = [RecvMeta::default(); RECEIVE_BUFFERS];
        let sealing = options.key.map(|key| {
            let sealer = DatagramSealer::new(
                key,
                SenderId::new(SmallRng::from_os_rng().random()),
                MAX_SEALED_BATCH_BYTES,
            );
            Box::new(Sealing { sealer, opener: DatagramVerifier::new(key, address.port(), now()) })
        });
        let delivery = Delivery::open(&socket, address).map(Box::new);
        Ok(Self {
            socket,
            state,
            address,
            receive_buffer,
            buffers,
            metas,
            faults: None,
            sealing,
            rejected: 0,
            delivery,
        })
    }

    /// Injects faults into received datagrams from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        self.faults = (!faults.is_off()).then(|| Box::new(FaultInjector::new(faults)));
    }

    /// The bound address.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddrV4 {
        self.address
    }

    /// Size of the kernel's receive buffer, in bytes.
    #[must_use]
    pub const fn receive_buffer(&self) -> usize {
        self.receive_buffer
    }

    /// The most datagrams in one batch; 1 if the kernel cannot split batches.
    #[must_use]
    pub fn max_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    /// Receives one batch and passes each datagram to `show`, with its sender. Returns the number of
    /// datagrams received: 0 if none is waiting, otherwise there may be more.
    ///
    /// # Errors
    /// Any error of the kernel but an empty queue and network errors.
    pub fn recv(&mut self, mut show: impl FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        if let Some(delivery) = &mut self.delivery {
            let received = match &mut self.faults {
                None => delivery.receive(&mut show),
                Some(faults) => delivery.receive(&mut |from, bytes| faults.pass(from, bytes, &mut show)),
            };
            if received > 0 || delivery.is_internal() {
                return Ok(received);
            }
        }
        let descriptor = self.socket.as_raw_fd();
        if !readiness::may_be_readable(descriptor) {
            return Ok(0);
        }
        // Cleared before the read: if another thread reports the socket as readable meanwhile, that must not
        // be lost.
        readiness::mark_drained(descriptor);
        let mut chunks = self.buffers.chunks_exact_mut(RECEIVE_BUFFER_LEN);
        let mut slices: [IoSliceMut<'_>; RECEIVE_BUFFERS] =
            std::array::from_fn(|_| IoSliceMut::new(chunks.next().expect("one buffer for each slice")));
        let socket = UdpSockRef::from(&self.socket);
        let mut result = self.state.recv(socket, &mut slices, &mut self.metas);
        for _ in 0..MAX_PENDING_ERRORS {
            match &result {
                Err(error) if is_pending_error(error) => {
                    tracing::debug!(address = %self.address, %error, "the network reported an error");
                    result = self.state.recv(UdpSockRef::from(&self.socket), &mut slices, &mut self.metas);
                }
                _ => break,
            }
        }
        let filled = match result {
            Ok(filled) => filled,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
            Err(error) => return Err(error),
        };
        if filled == RECEIVE_BUFFERS {
            readiness::schedule_read(descriptor);
        }
        let now = if self.sealing.is_some() && filled > 0 { now() } else { Nanos(0) };
        let mut received = 0;
        for (meta, buffer) in self.metas[..filled].iter().zip(self.buffers.chunks_exact(RECEIVE_BUFFER_LEN)) {
            // An empty datagram has no stride, and no protocol here uses one.
            received += usize::from(meta.len == 0);
            for datagram in buffer[..meta.len].chunks(meta.stride.max(1)) {
                received += 1;
                let opened = match &mut self.sealing {
                    None => Ok(datagram),
                    Some(sealing) => sealing.opener.verify(now, datagram),
                };
                let datagram = match opened {
                    Ok(datagram) => datagram,
                    // Networks duplicate datagrams, so this needs no warning.
                    Err(DatagramError::Replayed) => continue,
                    Err(why) => {
                        self.rejected += 1;
                        if self.rejected.is_power_of_two() {
                            let (address, from, times) = (self.address, meta.addr, self.rejected);
                            tracing::warn!(%address, %from, times, "a datagram is dropped: {why}");
                        }
                        continue;
                    }
                };
                match &mut self.faults {
                    None => show(meta.addr, datagram),
                    Some(faults) => faults.pass(meta.addr, datagram, &mut show),
                }
            }
        }
        Ok(received)
    }

    /// Sends one datagram.
    ///
    /// # Errors
    /// See [`DatagramSocket::send`].
    pub fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        let Some(to) = seal::names::resolve(to) else { return Ok(SendOutcome::Lost) };
        if !self.deliver(bytes, bytes.len(), to) {
            return Ok(SendOutcome::Sent);
        }
        match self.sealing.take() {
            None => self.send_segments(bytes, None, to),
            Some(mut sealing) => {
                let sealed = sealing.sealer.seal(now(), to.port(), std::iter::once(bytes));
                let sent = self.send_segments(sealed, None, to);
                self.sealing = Some(sealing);
                sent
            }
        }
    }

    /// Number of received datagrams that were dropped because their seal is missing, has another key, or is
    /// for another port or time.
    #[must_use]
    pub const fn rejected(&self) -> u64 {
        self.rejected
    }

    /// Sends a batch of a publisher or responder. `group` is the address for [`Destination::Group`].
    ///
    /// # Errors
    /// Only a permanent fault: datagrams that are longer than the interface allows.
    pub fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        let to = match transmit.to {
            Destination::Group => group,
            Destination::Peer(peer) => peer,
        };
        let Some(to) = seal::names::resolve(to) else { return Ok(SendOutcome::Lost) };
        if !self.deliver(transmit.bytes, transmit.segment_len, to) {
            return Ok(SendOutcome::Sent);
        }
        match self.sealing.take() {
            None => self.send_batch(transmit, to),
            Some(mut sealing) => {
                let bytes = sealing.sealer.seal(now(), to.port(), transmit.datagrams());
                let sealed = Transmit { bytes, segment_len: transmit.segment_len + SEAL_LEN, ..*transmit };
                let sent = self.send_batch(&sealed, to);
                self.sealing = Some(sealing);
                sent
            }
        }
    }

    /// Delivers datagrams within this process. Returns whether the kernel must send them too.
    fn deliver(&mut self, bytes: &[u8], segment_len: usize, to: SocketAddr) -> bool {
        self.delivery.as_mut().is_none_or(|delivery| delivery.send(bytes, segment_len, to))
    }

    fn send_batch(&self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        let many = transmit.bytes.len() > transmit.segment_len;
        if many && self.max_segments() > 1 {
            let sent = self.send_segments(transmit.bytes, Some(transmit.segment_len), to)?;
            // This call shows whether the device can split batches. If it cannot, the datagrams are sent one
            // by one.
            if sent != SendOutcome::Lost || self.max_segments() > 1 {
                return Ok(sent);
            }
        }
        for datagram in transmit.datagrams() {
            let sent = self.send_segments(datagram, None, to)?;
            if sent != SendOutcome::Sent {
                return Ok(sent);
            }
        }
        Ok(SendOutcome::Sent)
    }

    fn send_segments(
        &self,
        contents: &[u8],
        segment_size: Option<usize>,
        destination: SocketAddr,
    ) -> io::Result<SendOutcome> {
        let transmit = quinn_udp::Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
        match self.state.try_send(UdpSockRef::from(&self.socket), &transmit) {
            Ok(()) => Ok(SendOutcome::Sent),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(SendOutcome::WouldBlock),
            Err(error) if quinn_udp::is_msg_size_err(&error) => Err(io::Error::new(
                error.kind(),
                format!(
                    "{} bytes to {destination} are more than the interface takes in one datagram; \
                     configure shorter datagrams",
                    segment_size.unwrap_or(contents.len())
                ),
            )),
            Err(error) => {
                tracing::debug!(%destination, %error, "a datagram could not be sent");
                Ok(SendOutcome::Lost)
            }
        }
    }
}

impl DatagramSocket {
    /// Makes the next read look for datagrams of this process.
    fn schedule_delivery(&self) {
        if let Some(delivery) = &self.delivery {
            delivery.mailbox().schedule_read();
        }
    }
}

/// Whether the error reports an earlier datagram or an interface rather than this call. The kernel reports it
/// once.
fn is_pending_error(error: &io::Error) -> bool {
    use io::ErrorKind::{
        ConnectionRefused, ConnectionReset, HostUnreachable, NetworkDown, NetworkUnreachable,
    };
    matches!(
        error.kind(),
        ConnectionRefused | ConnectionReset | HostUnreachable | NetworkDown | NetworkUnreachable
    )
}

impl Drop for DatagramSocket {
    /// Removes the descriptor from the readiness table: the kernel reuses its number for the next file that
    /// is opened.
    fn drop(&mut self) {
        readiness::unwatch(self.as_raw_fd());
    }
}

impl AsRawFd for DatagramSocket {
    fn as_raw_fd(&self) -> RawFd {
        self.socket.as_raw_fd()
    }
}

impl Socket for DatagramSocket {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        Self::recv(self, show)
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        Self::send_to(self, bytes, to)
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        Self::send(self, transmit, group)
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        out.push(self.as_raw_fd());
    }

    fn set_wakeups(&mut self, enabled: bool) {
        let descriptor = self.as_raw_fd();
        if enabled == readiness::wakes_reader(descriptor) {
            return;
        }
        if enabled {
            self.schedule_delivery();
        }
        readiness::set_wakeups(descriptor, enabled);
        if let Some(delivery) = &self.delivery {
            delivery.mailbox().share_wakeups(readiness::wakes_reader(descriptor));
        }
    }

    fn schedule_read(&mut self) {
        self.schedule_delivery();
        readiness::schedule_read(self.as_raw_fd());
    }

    fn may_have_data(&self) -> bool {
        match &self.delivery {
            Some(delivery) if delivery.mailbox().is_readable() => true,
            Some(delivery) if delivery.is_internal() => false,
            _ => readiness::may_be_readable(self.as_raw_fd()),
        }
    }
}
