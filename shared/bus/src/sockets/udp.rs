//! UDP sockets that send and receive batches of datagrams in one system call, and seal them where the cluster
//! has a key.

use crate::batch::{Destination, MAX_BATCH_BYTES, MAX_BATCH_SEGMENTS, Transmit};
use crate::fault::{FaultInjector, Faults};
use crate::group_members::Membership;
use crate::in_process::{self, Delivery};
use crate::kernel_reader::{self, KernelReader, system_time};
use crate::readiness;
use crate::socket::{BusError, OpenedSocket, SocketOptions, open_group, open_unicast};
use crate::transport::{ShowShared, Socket};
use crate::unicast::{AnnouncedMembership, Members, send_to_each};
use crate::verdict::Verdict;
use quinn_udp::{UdpSockRef, UdpSocketState};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use seal::{DatagramSealer, SEAL_LEN, SenderId};
use std::io;
use std::net::{SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;

/// The most bytes of a batch with its seals.
const MAX_SEALED_BATCH_BYTES: usize = MAX_BATCH_BYTES + MAX_BATCH_SEGMENTS * SEAL_LEN;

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
    socket: Arc<UdpSocket>,
    state: UdpSocketState,
    address: SocketAddrV4,
    receive_buffer: usize,
    reading: Reading,
    faults: Option<Box<FaultInjector>>,
    /// `None` in a cluster without a key.
    sealer: Option<Box<DatagramSealer>>,
    /// Exchanges datagrams with the other sockets of this process; `None` if the kernel carries all.
    delivery: Option<Box<Delivery>>,
    /// Where datagrams to a group go in a network without multicast.
    members: Option<Members>,
}

/// The reader of the kernel's socket.
#[derive(Debug)]
enum Reading {
    Alone {
        reader: Box<KernelReader>,
        _announced: Option<AnnouncedMembership>,
    },
    /// Any member of the group in this process, for all of them.
    Shared(Membership),
}

impl DatagramSocket {
    /// Opens a socket with its own address, to receive at and to send from, also to groups. Port 0 lets the
    /// system choose.
    ///
    /// # Errors
    /// [`BusError`], which names the address.
    pub fn bind(address: SocketAddrV4, options: &SocketOptions) -> Result<Self, BusError> {
        Self::alone(open_unicast(address, options)?, options)
    }

    /// Opens a socket that receives one group.
    ///
    /// # Errors
    /// [`BusError`], which names the group.
    pub fn join(group: SocketAddrV4, options: &SocketOptions) -> Result<Self, BusError> {
        if in_process::is_enabled() {
            let (socket, membership) = Membership::join(group, options)?;
            let granted = membership.granted();
            return Self::new(Arc::new(socket), granted, Reading::Shared(membership), options);
        }
        Self::alone(open_group(group, options)?, options)
    }

    fn alone(opened: OpenedSocket, options: &SocketOptions) -> Result<Self, BusError> {
        let OpenedSocket { socket, address, receive_buffer, announced } = opened;
        let reader = Box::new(KernelReader::new(address, options.key));
        Self::new(
            socket,
            (address, receive_buffer),
            Reading::Alone { reader, _announced: announced },
            options,
        )
    }

    fn new(
        socket: Arc<UdpSocket>,
        (address, receive_buffer): (SocketAddrV4, usize),
        reading: Reading,
        options: &SocketOptions,
    ) -> Result<Self, BusError> {
        let state = kernel_reader::prepare(&socket, address)?;
        let sealer = options.key.map(|key| {
            let sender = SenderId::new(SmallRng::from_os_rng().random());
            Box::new(DatagramSealer::new(key, sender, MAX_SEALED_BATCH_BYTES))
        });
        let delivery = Delivery::open(&socket, address).map(Box::new);
        if let (Reading::Shared(membership), Some(delivery)) = (&reading, &delivery) {
            membership.deliver_to(delivery.mailbox());
        }
        let members =
            options.unicast.map(|unicast| unicast.members(options, delivery.is_none())).transpose()?;
        Ok(Self { socket, state, address, receive_buffer, reading, faults: None, sealer, delivery, members })
    }

    /// Injects faults into received datagrams from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        self.faults = (!faults.is_off()).then(|| Box::new(FaultInjector::new(faults)));
    }

    /// The address to which others send: its own one, or that of its group.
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
        self.recv_shared(&mut |from, bytes, _| show(from, bytes))
    }

    /// Receives one batch, without injected faults.
    fn read(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        let (socket, descriptor) = ((&*self.socket, &self.state), self.socket.as_raw_fd());
        if let Some(delivery) = &mut self.delivery {
            let received = delivery.receive(show);
            if received > 0 || delivery.is_internal() {
                return Ok(received);
            }
        }
        if !readiness::may_be_readable(descriptor) {
            return Ok(0);
        }
        // Cleared before the read: if another thread reports the socket as readable meanwhile, that must not
        // be lost.
        readiness::mark_drained(descriptor);
        let read = match &mut self.reading {
            Reading::Alone { reader, .. } => {
                reader.read(socket, |from, bytes| show(from, bytes, &Verdict::default()))?
            }
            Reading::Shared(membership) => {
                let mut read = membership.read(socket)?;
                if let Some(delivery) = &mut self.delivery {
                    // Another member may have read what was reported to this one.
                    delivery.mailbox().schedule_read();
                    read.datagrams = read.datagrams.max(delivery.receive(show));
                }
                read
            }
        };
        if read.has_more {
            readiness::schedule_read(descriptor);
        }
        Ok(read.datagrams)
    }

    /// Sends one datagram.
    ///
    /// # Errors
    /// See [`DatagramSocket::send`].
    pub fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        self.send(&Transmit { to: Destination::Peer(to), bytes, segment_len: bytes.len() }, to)
    }

    /// Number of received datagrams that were dropped because their seal is missing, has another key, or is
    /// for another port or time.
    #[must_use]
    pub fn rejected(&self) -> u64 {
        match &self.reading {
            Reading::Alone { reader, .. } => reader.rejected,
            Reading::Shared(membership) => membership.rejected(),
        }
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
        match self.sealer.take() {
            None => self.send_to_all(transmit, to),
            Some(mut sealer) => {
                let bytes = sealer.seal(system_time(), to.port(), transmit.datagrams());
                let sealed = Transmit { bytes, segment_len: transmit.segment_len + SEAL_LEN, ..*transmit };
                let sent = self.send_to_all(&sealed, to);
                self.sealer = Some(sealer);
                sent
            }
        }
    }

    /// Delivers datagrams within this process. Returns whether the kernel must send them too.
    fn deliver(&mut self, bytes: &[u8], segment_len: usize, to: SocketAddr) -> bool {
        self.delivery.as_mut().is_none_or(|delivery| delivery.send(bytes, segment_len, to))
    }

    /// Sends to an address, or to each member if it is that of a group and the network has no multicast.
    fn send_to_all(&mut self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        match (&mut self.members, to) {
            (Some(members), SocketAddr::V4(group)) if group.ip().is_multicast() => members.update(group),
            _ => return self.send_batch(transmit, to),
        };
        let mut left = self.members.as_ref().map_or(&[][..], Members::addresses);
        let is_one_call = transmit.bytes.len() <= transmit.segment_len || self.max_segments() > 1;
        while let Some(&first) = left.first() {
            let sent = if is_one_call {
                send_to_each(&self.socket, transmit.bytes, transmit.segment_len, left)
            } else {
                0
            };
            // Sent alone, it tells why it fails. A member that cannot be reached must not keep the datagrams from the others.
            if sent == 0 && self.send_batch(transmit, first.into())? == SendOutcome::WouldBlock {
                return Ok(SendOutcome::WouldBlock);
            }
            left = &left[sent.max(1)..];
        }
        Ok(SendOutcome::Sent)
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

    fn recv_shared(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        let Some(mut faults) = self.faults.take() else { return self.read(show) };
        let mut show = |from, bytes: &[u8]| show(from, bytes, &Verdict::default());
        let received = self.read(&mut |from, bytes, _| faults.pass(from, bytes, &mut show));
        self.faults = Some(faults);
        received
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
