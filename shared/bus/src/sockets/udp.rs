//! The nonblocking datagram socket that nodes use.
//!
//! Datagrams go through in-process mailboxes or shared memory where possible, and otherwise through the
//! kernel, a batch per system call. Every path has UDP semantics; ordering and retransmission are left to the
//! stream layer.

use crate::batch::{Destination, Transmit};
use crate::bundle::Bundling;
use crate::fault::{FaultInjector, Faults};
use crate::group_members::Membership;
use crate::in_process::{self, Delivery, lock};
use crate::kernel_reader::{self, KernelReader};
use crate::kernel_writer::KernelWriter;
use crate::outbox;
use crate::readiness::{self, Wakeups};
use crate::socket::{BusError, OpenedSocket, SocketOptions, open_group, open_unicast};
use crate::transport::{ShowShared, Socket};
use crate::unicast::AnnouncedMembership;
use crate::verdict::Verdict;
use quinn_udp::UdpSocketState;
use std::io;
use std::net::{SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::{Arc, Mutex};

/// Result of a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The kernel accepted the datagrams.
    Sent,
    /// The send buffer is full: send again later. Some datagrams of a batch may have been sent.
    WouldBlock,
    /// The send failed, for example because an interface is down. The datagrams are treated as lost.
    Lost,
}

/// A nonblocking UDP socket with preallocated buffers for batches.
#[derive(Debug)]
pub struct DatagramSocket {
    socket: Arc<UdpSocket>,
    /// The descriptor of `socket`, copied here because every cycle looks it up several times.
    descriptor: RawFd,
    state: Arc<UdpSocketState>,
    address: SocketAddrV4,
    receive_buffer: usize,
    reading: Reading,
    faults: Option<Box<FaultInjector>>,
    /// The send side, shared with the thread's outbox while a bundle from this socket is pending.
    writer: Arc<Mutex<KernelWriter>>,
    /// Whether the thread's outbox may still hold datagrams from this socket.
    has_waiting: bool,
    /// The in-process delivery state; `None` if all traffic goes through the kernel.
    delivery: Option<Box<Delivery>>,
}

/// Whether this socket reads from the kernel by itself or shares a reader.
#[derive(Debug)]
enum Reading {
    Alone {
        reader: Box<KernelReader>,
        _announced: Option<AnnouncedMembership>,
    },
    /// The group's members in this process share one kernel socket, and whichever reads it delivers to all.
    Shared(Membership),
}

impl DatagramSocket {
    /// Opens a socket bound to `address`. It receives unicast, and can send to both peers and groups. Port 0
    /// lets the system choose.
    ///
    /// # Errors
    /// Returns a [`BusError`] that includes the address.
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
            let (address, receive_buffer) = membership.granted();
            return Self::new(
                Arc::new(socket),
                address,
                receive_buffer,
                Reading::Shared(membership),
                options,
            );
        }
        Self::alone(open_group(group, options)?, options)
    }

    fn alone(opened: OpenedSocket, options: &SocketOptions) -> Result<Self, BusError> {
        let OpenedSocket { socket, address, receive_buffer, announced } = opened;
        let reader = Box::new(KernelReader::new(address, options.key));
        Self::new(socket, address, receive_buffer, Reading::Alone { reader, _announced: announced }, options)
    }

    fn new(
        socket: Arc<UdpSocket>,
        address: SocketAddrV4,
        receive_buffer: usize,
        reading: Reading,
        options: &SocketOptions,
    ) -> Result<Self, BusError> {
        let state = Arc::new(kernel_reader::prepare(&socket, address)?);
        let delivery = Delivery::open(&socket, address).map(Box::new);
        if let (Reading::Shared(membership), Some(delivery)) = (&reading, &delivery) {
            membership.deliver_to(delivery.mailbox());
        }
        let members =
            options.unicast.map(|unicast| unicast.members(options, delivery.is_none())).transpose()?;
        let writer = Arc::new(Mutex::new(KernelWriter::new(
            Arc::clone(&socket),
            Arc::clone(&state),
            options.key,
            members,
        )));
        let descriptor = socket.as_raw_fd();
        if let Reading::Shared(membership) = &reading {
            readiness::set_shared_socket(descriptor, Some(membership.original()));
        }
        Ok(Self {
            socket,
            descriptor,
            state,
            address,
            receive_buffer,
            reading,
            faults: None,
            writer,
            has_waiting: false,
            delivery,
        })
    }

    /// Injects faults into received datagrams from now on.
    pub fn set_faults(&mut self, faults: Faults) {
        self.faults = (!faults.is_off()).then(|| Box::new(FaultInjector::new(faults)));
    }

    /// The address that others send to: the socket's own, or its group's.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddrV4 {
        self.address
    }

    /// Size of the kernel's receive buffer, in bytes.
    #[must_use]
    pub const fn receive_buffer(&self) -> usize {
        self.receive_buffer
    }

    /// The maximum number of datagrams per batch; 1 if the kernel does not support GSO.
    #[must_use]
    pub fn max_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    /// Receives one batch and passes each datagram to `show`, with its sender. Returns the number of
    /// datagrams. If that is not 0, more may be waiting.
    ///
    /// # Errors
    /// Returns any OS error other than `WouldBlock` and asynchronous network errors.
    pub fn recv(&mut self, mut show: impl FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        self.recv_shared(&mut |from, bytes, _| show(from, bytes))
    }

    /// Receives one batch, without injected faults.
    fn read(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        let (socket, state, descriptor) = (&*self.socket, &*self.state, self.descriptor);
        if let Some(delivery) = &mut self.delivery {
            let received = if readiness::has_mail(descriptor) { delivery.receive(show) } else { 0 };
            if delivery.is_internal() {
                readiness::mark_drained(descriptor);
            }
            if received > 0 || delivery.is_internal() {
                return Ok(received);
            }
        }
        if !readiness::may_be_readable(descriptor) {
            return Ok(0);
        }
        // Clear readiness before reading, so that a concurrent notification from another thread is not lost.
        readiness::mark_drained(descriptor);
        let read = match &mut self.reading {
            Reading::Alone { reader, .. } => {
                reader.read(socket, state, |from, bytes| show(from, bytes, &Verdict::default()))?
            }
            Reading::Shared(membership) => {
                let mut read = membership.read(socket, state, readiness::cycle_of(descriptor))?;
                if let Some(delivery) = &mut self.delivery {
                    // Check the mailbox even if this read found nothing: another member may already have
                    // moved the datagrams there.
                    read.datagrams = read.datagrams.max(delivery.receive(show));
                }
                read
            }
        };
        if read.has_more {
            readiness::force_read(descriptor);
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

    /// The number of datagrams dropped because authentication failed: the trailer was missing, or had the
    /// wrong key, port or time.
    #[must_use]
    pub fn rejected(&self) -> u64 {
        match &self.reading {
            Reading::Alone { reader, .. } => reader.rejected,
            Reading::Shared(membership) => membership.rejected(),
        }
    }

    /// Sends a batch of datagrams from a publisher or repair responder. `group` is the address for
    /// [`Destination::Group`].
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
        self.send_through_kernel(transmit, to)
    }

    fn send_through_kernel(&mut self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        // Earlier datagrams from this socket may still be waiting in the thread's outbox to be sent as a
        // bundle. Send those first: overtaking them would create a gap that receivers mistake for packet
        // loss.
        if std::mem::take(&mut self.has_waiting) {
            outbox::flush_from(&self.writer);
        }
        lock(&self.writer).send(transmit, to)
    }

    /// Delivers datagrams within this process. Returns whether the kernel must send them too.
    fn deliver(&mut self, bytes: &[u8], segment_len: usize, to: SocketAddr) -> bool {
        self.delivery.as_mut().is_none_or(|delivery| delivery.send(bytes, segment_len, to))
    }

    #[inline]
    fn wake_for(&mut self, wakeups: Wakeups) {
        if wakeups != readiness::wakeups(self.descriptor) {
            self.change_wakeups(wakeups);
        }
    }

    fn change_wakeups(&mut self, wakeups: Wakeups) {
        readiness::set_wakeups(self.descriptor, wakeups);
        let Some(delivery) = &self.delivery else { return };
        delivery.mailbox().share_wakeups(readiness::wakes_reader(self.descriptor));
        if wakeups != Wakeups::None {
            delivery.mailbox().announce_backlog();
        }
    }

    fn read_with_faults(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        let Some(mut faults) = self.faults.take() else { return self.read(show) };
        let mut show = |from, bytes: &[u8]| show(from, bytes, &Verdict::default());
        let received = self.read(&mut |from, bytes, _| faults.pass(from, bytes, &mut show));
        self.faults = Some(faults);
        received
    }
}

impl Drop for DatagramSocket {
    /// Removes the descriptor from the readiness table: the kernel reuses its number for the next file that
    /// is opened.
    fn drop(&mut self) {
        readiness::unwatch(self.descriptor);
        readiness::set_shared_socket(self.descriptor, None);
    }
}

impl AsRawFd for DatagramSocket {
    fn as_raw_fd(&self) -> RawFd {
        self.descriptor
    }
}

impl Socket for DatagramSocket {
    #[inline]
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        Self::recv(self, show)
    }

    #[inline]
    fn recv_shared(&mut self, show: ShowShared<'_>) -> io::Result<usize> {
        if self.may_have_data() { self.read_with_faults(show) } else { Ok(0) }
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

    fn send_bundled(
        &mut self,
        bytes: &[u8],
        group: SocketAddr,
        bundling: Bundling,
    ) -> io::Result<SendOutcome> {
        if !self.deliver(bytes, bytes.len(), group) {
            return Ok(SendOutcome::Sent);
        }
        if outbox::add(&self.writer, bytes, group, bundling) {
            self.has_waiting = true;
            return Ok(SendOutcome::Sent);
        }
        self.send_through_kernel(&Transmit { to: Destination::Group, bytes, segment_len: bytes.len() }, group)
    }

    fn set_published_group(&mut self, group: Option<SocketAddr>) {
        self.delivery.iter().for_each(|delivery| delivery.set_published_group(group));
    }

    #[inline]
    fn set_wakeups(&mut self, enabled: bool) {
        self.wake_for(if enabled { Wakeups::All } else { Wakeups::None });
    }

    fn prefer_own_thread(&mut self) {
        let is_published = self.delivery.as_mut().is_some_and(|delivery| delivery.has_publisher_in_thread());
        self.wake_for(if is_published { Wakeups::OwnProcess } else { Wakeups::All });
    }

    #[inline]
    fn schedule_read(&mut self) {
        readiness::set_mail(self.descriptor, self.delivery.is_some());
        readiness::schedule_read(self.descriptor);
    }

    #[inline]
    fn force_read(&mut self) {
        self.schedule_read();
        readiness::force_read(self.descriptor);
    }

    #[inline]
    fn may_have_data(&self) -> bool {
        readiness::may_be_readable(self.descriptor) | readiness::has_mail(self.descriptor)
    }
}
