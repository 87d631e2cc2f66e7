//! Shares one kernel socket among all of a process's members of a group, so that each datagram is read and
//! authenticated once.
//!
//! Each member holds its own duplicate of the descriptor, so it can choose whether datagrams wake its thread.
//! Whichever member reads first authenticates the batch and puts it in every member's mailbox. A slow member
//! only fills its own mailbox.

use crate::datagrams::DatagramPool;
use crate::in_process::{Mailbox, lock};
use crate::kernel_reader::{KernelReader, Read};
use crate::readiness::{self, Cycle};
use crate::socket::{BusError, OpenedSocket, SocketOptions, open_group};
use crate::verdict::Verdict;
use quinn_udp::UdpSocketState;
use std::io;
use std::net::{SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::{Arc, Mutex, Weak};

static GROUPS: Mutex<Vec<Weak<Group>>> = Mutex::new(Vec::new());

/// A group that this process has joined. The process leaves the group when the last `Membership` is dropped.
#[derive(Debug)]
struct Group {
    address: SocketAddrV4,
    options: SocketOptions,
    opened: OpenedSocket,
    reading: Mutex<Reading>,
}

/// The group's shared read state. Its lock is held from the read until the batch is in every mailbox, so all
/// members see batches in order.
#[derive(Debug)]
struct Reading {
    reader: KernelReader,
    pool: DatagramPool,
    mailboxes: Vec<Arc<Mailbox>>,
    /// The last cycle in which the socket was read until it was empty.
    drained_in: Option<Cycle>,
}

/// One member's handle on the group's shared kernel socket.
#[derive(Debug)]
pub(crate) struct Membership(Arc<Group>);

impl Membership {
    /// Joins the group, reusing this process's socket for it if one exists. Returns a duplicate of the
    /// socket's descriptor.
    pub(crate) fn join(
        address: SocketAddrV4,
        options: &SocketOptions,
    ) -> Result<(UdpSocket, Self), BusError> {
        let mut groups = lock(&GROUPS);
        groups.retain(|group| group.strong_count() > 0);
        let is_same = |group: &Arc<Group>| group.address == address && group.options == *options;
        let known = groups.iter().filter_map(Weak::upgrade).find(is_same);
        let group = match known {
            Some(group) => group,
            None => {
                let opened = open_group(address, options)?;
                let reader = KernelReader::new(opened.address, options.key);
                let reading = Mutex::new(Reading {
                    reader,
                    pool: DatagramPool::default(),
                    mailboxes: Vec::new(),
                    drained_in: None,
                });
                let group = Arc::new(Group { address: opened.address, options: *options, opened, reading });
                groups.push(Arc::downgrade(&group));
                group
            }
        };
        let failed = |source| BusError::Open { address, step: "share the socket", source };
        Ok((group.opened.socket.try_clone().map_err(failed)?, Self(group)))
    }

    /// The socket's address, and the size of its receive buffer.
    pub(crate) fn granted(&self) -> (SocketAddrV4, usize) {
        (self.0.address, self.0.opened.receive_buffer)
    }

    /// The descriptor of which each member holds a duplicate.
    pub(crate) fn original(&self) -> RawFd {
        self.0.opened.socket.as_raw_fd()
    }

    /// Registers `mailbox` to receive every future batch, until the mailbox is closed.
    pub(crate) fn deliver_to(&self, mailbox: &Arc<Mailbox>) {
        lock(&self.0.reading).mailboxes.push(Arc::clone(mailbox));
    }

    /// Reads one batch into the mailboxes of all members, unless another member has read everything in this
    /// cycle.
    pub(crate) fn read(
        &self,
        socket: &UdpSocket,
        state: &UdpSocketState,
        cycle: Option<Cycle>,
    ) -> io::Result<Read> {
        let Reading { reader, pool, mailboxes, drained_in } = &mut *lock(&self.0.reading);
        let mut read = Ok(Read { datagrams: 0, has_more: false });
        if cycle.is_some() && cycle == *drained_in {
            return read;
        }
        mailboxes.retain(|mailbox| mailbox.is_open());
        // The other members get this batch through their mailboxes, so they can skip their own system call.
        let descriptors = || mailboxes.iter().map(|mailbox| mailbox.descriptor);
        descriptors().for_each(readiness::mark_drained_by_other);
        let batch = pool.write(|batch| {
            read = reader.read(socket, state, |from, bytes| batch.push(from, bytes, Verdict::default()));
        });
        if read.as_ref().is_ok_and(|read| read.has_more) {
            // The socket has more datagrams, so mark every member's descriptor as readable again. Sleeping
            // members need no separate wake-up: the mailbox deliveries below wake them.
            descriptors().for_each(|descriptor| _ = readiness::report(descriptor));
        } else {
            *drained_in = cycle;
        }
        if read.as_ref().is_ok_and(|read| read.datagrams > 0) {
            for mailbox in mailboxes.iter() {
                mailbox.deliver(batch);
            }
        }
        read
    }

    /// See [`crate::DatagramSocket::rejected`].
    pub(crate) fn rejected(&self) -> u64 {
        lock(&self.0.reading).reader.rejected
    }
}
