//! One socket of the kernel for all members of a group in a process.
//!
//! Each member has a descriptor of its own for that socket, so each decides by itself whether datagrams wake its thread. The member that
//! reads first verifies the seals, and puts the batch into the mailboxes of all. A member that is slow only fills its own mailbox.

use crate::datagrams::DatagramPool;
use crate::in_process::{Mailbox, lock};
use crate::kernel_reader::{KernelReader, Read};
use crate::readiness::{self, Cycle};
use crate::socket::{BusError, OpenedSocket, SocketOptions, open_group};
use crate::verdict::Verdict;
use quinn_udp::UdpSocketState;
use std::io;
use std::net::{SocketAddrV4, UdpSocket};
use std::sync::{Arc, Mutex, Weak};

static GROUPS: Mutex<Vec<Weak<Group>>> = Mutex::new(Vec::new());

/// A group that this process has joined. It leaves it with the last member.
#[derive(Debug)]
struct Group {
    address: SocketAddrV4,
    options: SocketOptions,
    opened: OpenedSocket,
    reading: Mutex<Reading>,
}

/// Locked from a read until its batch is in all mailboxes, so that each member gets the batches in their order.
#[derive(Debug)]
struct Reading {
    reader: KernelReader,
    pool: DatagramPool,
    mailboxes: Vec<Arc<Mailbox>>,
    /// The last cycle in which the socket was read until it was empty.
    drained_in: Option<Cycle>,
}

/// A socket's share of a group.
#[derive(Debug)]
pub(crate) struct Membership(Arc<Group>);

impl Membership {
    /// Joins the group, unless this process has. Returns another descriptor of its socket.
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

    /// Puts what is read from now on into this mailbox too, until it is closed.
    pub(crate) fn deliver_to(&self, mailbox: &Arc<Mailbox>) {
        lock(&self.0.reading).mailboxes.push(Arc::clone(mailbox));
    }

    /// Reads one batch into the mailboxes of all members, unless another member has read everything in this cycle.
    pub(crate) fn read(
        &self,
        socket: (&UdpSocket, &UdpSocketState),
        cycle: Option<Cycle>,
    ) -> io::Result<Read> {
        let Reading { reader, pool, mailboxes, drained_in } = &mut *lock(&self.0.reading);
        let mut read = Ok(Read { datagrams: 0, has_more: false });
        if cycle.is_some() && cycle == *drained_in {
            return read;
        }
        mailboxes.retain(|mailbox| mailbox.is_open());
        // Members that datagrams wake learn of this read through their mailboxes, and need no system call of their own.
        let woken =
            || mailboxes.iter().map(|mailbox| mailbox.descriptor).filter(|it| readiness::wakes_reader(*it));
        woken().for_each(readiness::mark_drained);
        let batch = pool.write(|batch| {
            read = reader.read(socket, |from, bytes| batch.push(from, bytes, Verdict::default()));
        });
        if read.as_ref().is_ok_and(|read| read.has_more) {
            woken().for_each(readiness::schedule_read);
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
