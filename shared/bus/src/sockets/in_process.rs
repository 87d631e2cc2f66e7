//! Delivers datagrams between sockets in the same process, bypassing the kernel.
//!
//! A process that runs several nodes calls [`enable`] before opening their sockets. Each socket then gets a
//! mailbox, registered under its address or group. A datagram for a local address goes only to that mailbox.
//! A datagram for a group goes to the local members' mailboxes, and also through the kernel if there may be
//! remote members. A socket filter drops the copy that the kernel loops back.
//!
//! Datagrams that other processes send through [`shared_memory`](crate::shared_memory) arrive in the same
//! mailboxes.
//!
//! Mailboxes hold references, so all members of a group share one copy of the bytes. That includes datagrams
//! read from the kernel (`group_members`).
//!
//! The protocols above see ordinary UDP semantics: a full mailbox drops datagrams like a full socket buffer,
//! and streams recover them by retransmission.

use crate::datagrams::{DatagramPool, Datagrams};
use crate::readiness::{self, Wakeups};
use crate::shared_memory::{self, PeerSockets};
use crate::transport::ShowShared;
use crate::verdict::Verdict;
use crate::{Reader, Waker};
use socket2::{SockFilter, SockRef};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// A mailbox's capacity in bytes. Further datagrams are dropped, and the reader must request their
/// retransmission.
const MAX_MAILBOX_BYTES: usize = 16 << 20;
/// A sender clears its route cache when it grows beyond this many destinations.
const MAX_ROUTES: usize = 16;
/// The sentinel index for a thread or socket that has no slot in shared memory.
pub(crate) const NOT_SHARED: usize = usize::MAX;

static IS_ENABLED: AtomicBool = AtomicBool::new(false);
/// The registry's generation counter. Incrementing it invalidates senders' cached routes.
static CHANGES: AtomicU64 = AtomicU64::new(1);
static REGISTRY: Mutex<Registry> = Mutex::new(Registry { members: Vec::new(), internal: Vec::new() });

#[derive(Debug)]
struct Registry {
    members: Vec<Member>,
    /// Groups whose senders and members are all in this process.
    internal: Vec<SocketAddrV4>,
}

/// An open socket of this process.
#[derive(Debug)]
struct Member {
    /// The socket's own address, or the group's address if the socket has joined a group.
    address: SocketAddrV4,
    socket: Weak<UdpSocket>,
    mailbox: Weak<Mailbox>,
}

impl Member {
    /// The socket's in-process receive queue, or `None` if the socket has been closed.
    fn open_mailbox(&self) -> Option<Arc<Mailbox>> {
        self.mailbox.upgrade().filter(|mailbox| mailbox.is_open())
    }
}

/// Enables in-process delivery for sockets opened from now on. `internal` lists the groups whose senders and
/// members are all in this process; their traffic never goes through the kernel.
pub fn enable(internal: &[SocketAddrV4]) {
    lock(&REGISTRY).internal = internal.to_vec();
    IS_ENABLED.store(true, Ordering::Release);
    CHANGES.fetch_add(1, Ordering::Release);
}

/// Whether [`enable`] was called.
pub(crate) fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Acquire)
}

pub(crate) fn lock<T>(cell: &Mutex<T>) -> MutexGuard<'_, T> {
    // Poisoning is safe to ignore: no node code runs under these locks, and each update is a single step.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Invalidates the cached routes of every sender in this process.
pub(crate) fn count_change() {
    CHANGES.fetch_add(1, Ordering::Release);
}

/// The registry's current generation. Senders and readers refresh their caches when it changes.
pub(crate) fn changes() -> u64 {
    CHANGES.load(Ordering::Acquire)
}

/// The mailboxes (in-process receive queues) of the open sockets that `reader`'s thread reads, each with its
/// socket's address.
pub(crate) fn mailboxes_of(reader: &Arc<Reader>) -> Vec<(SocketAddrV4, Arc<Mailbox>)> {
    let registry = lock(&REGISTRY);
    let open = registry.members.iter().filter_map(|member| Some((member.address, member.open_mailbox()?)));
    let is_own = |mailbox: &Mailbox| {
        lock(&mailbox.content).waker.as_ref().is_some_and(|waker| Arc::ptr_eq(&waker.reader, reader))
    };
    open.filter(|(_, mailbox)| is_own(mailbox)).collect()
}

/// Registers the node to wake when a datagram arrives for any of `descriptors`.
pub fn set_waker(descriptors: &[RawFd], waker: Option<&Waker>) {
    for member in &lock(&REGISTRY).members {
        if let Some(mailbox) = member.open_mailbox()
            && descriptors.contains(&mailbox.descriptor)
        {
            lock(&mailbox.content).waker = waker.cloned();
            mailbox.share(member.address, waker.map(|waker| waker.reader.slot()));
        }
    }
    count_change();
}

#[derive(Debug, Default)]
struct Content {
    batches: Vec<Arc<Datagrams>>,
    /// The total size of `batches`, in bytes.
    size: usize,
    waker: Option<Waker>,
    /// The group to which the socket currently publishes a stream, if any.
    published_group: Option<SocketAddr>,
}

/// A socket's in-process receive queue.
#[derive(Debug)]
pub(crate) struct Mailbox {
    pub(crate) descriptor: RawFd,
    content: Mutex<Content>,
    /// Whether the socket is closed. Cached routes can keep the mailbox alive, so new lookups must check this
    /// flag and skip it.
    is_closed: AtomicBool,
    /// The socket's slot in shared memory, or `NOT_SHARED`.
    shared_at: AtomicUsize,
}

impl Mailbox {
    /// Enqueues a batch, or drops it if the mailbox is full. Wakes the reader and returns `true` if the batch
    /// was queued and wake-ups are enabled.
    pub(crate) fn deliver(&self, batch: &Arc<Datagrams>) -> bool {
        let mut content = lock(&self.content);
        let Content { batches, size, waker, .. } = &mut *content;
        if *size + batch.size() > MAX_MAILBOX_BYTES {
            return false;
        }
        *size += batch.size();
        batches.push(Arc::clone(batch));
        let wakes = readiness::wakeups(self.descriptor) != Wakeups::None;
        if wakes {
            readiness::set_mail(self.descriptor, true);
            waker.iter().for_each(Waker::wake);
        }
        wakes
    }

    /// Advertises in shared memory which thread reads this socket, so that other processes can reach it.
    /// `None` withdraws the entry.
    fn share(&self, address: SocketAddrV4, reader: Option<usize>) {
        let wakes = readiness::wakes_reader(self.descriptor);
        let at = reader.filter(|slot| *slot != NOT_SHARED);
        let at = at.and_then(|slot| shared_memory::add_socket(address, slot, wakes));
        let before = self.shared_at.swap(at.unwrap_or(NOT_SHARED), Ordering::Relaxed);
        if before != NOT_SHARED {
            shared_memory::remove_socket(before);
        }
    }

    /// Publishes to other processes of the host whether datagrams wake the reader.
    pub(crate) fn share_wakeups(&self, enabled: bool) {
        let at = self.shared_at.load(Ordering::Relaxed);
        if at != NOT_SHARED {
            shared_memory::set_wakes(at, enabled);
        }
    }

    /// Wakes the reader for datagrams that arrived while its wake-ups were off.
    pub(crate) fn announce_backlog(&self) {
        let content = lock(&self.content);
        let is_in_kernel = readiness::is_reported(self.descriptor) && readiness::report(self.descriptor);
        if is_in_kernel || !content.batches.is_empty() {
            readiness::set_mail(self.descriptor, true);
            content.waker.iter().for_each(Waker::wake);
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.is_closed.load(Ordering::Acquire)
    }
}

/// A socket's in-process endpoint: its own mailbox and its cached routes to other sockets.
#[derive(Debug)]
pub(crate) struct Delivery {
    mailbox: Arc<Mailbox>,
    /// A scratch vector that is swapped with the mailbox's queue on each read, so that both allocations are
    /// reused.
    read: Vec<Arc<Datagrams>>,
    /// The buffer pool for datagrams sent to other sockets in this process.
    sent: DatagramPool,
    address: SocketAddrV4,
    /// Whether all senders to this socket's group are in this process, so that nothing arrives through the
    /// kernel.
    is_internal: bool,
    changes: u64,
    routes: Vec<(SocketAddr, Route)>,
    /// The cached result of [`Delivery::has_publisher_in_thread`], and the registry generation for which it
    /// is valid.
    has_publisher: (bool, u64),
}

#[derive(Clone, Debug)]
struct Route {
    mailboxes: Vec<Arc<Mailbox>>,
    /// Sockets of other processes that are reached through shared memory.
    peers: Option<PeerSockets>,
    /// Whether datagrams on this route must also be sent through the kernel.
    leaves_process: bool,
}

impl Delivery {
    /// Registers a mailbox under `address` for a newly opened socket. Returns `None` if in-process delivery
    /// is disabled.
    pub(crate) fn open(socket: &Arc<UdpSocket>, address: SocketAddrV4) -> Option<Self> {
        if !is_enabled() {
            return None;
        }
        let descriptor = socket.as_raw_fd();
        let mailbox = Arc::new(Mailbox {
            descriptor,
            content: Mutex::default(),
            is_closed: AtomicBool::new(false),
            shared_at: AtomicUsize::new(NOT_SHARED),
        });
        let mut registry = lock(&REGISTRY);
        registry.members.push(Member {
            address,
            socket: Arc::downgrade(socket),
            mailbox: Arc::downgrade(&mailbox),
        });
        filter_own_datagrams(&mut registry.members);
        let is_internal = registry.internal.contains(&address);
        CHANGES.fetch_add(1, Ordering::Release);
        Some(Self {
            mailbox,
            read: Vec::new(),
            sent: DatagramPool::default(),
            address,
            is_internal,
            changes: 0,
            routes: Vec::new(),
            has_publisher: (false, 0),
        })
    }

    /// Whether all traffic arrives in-process, so that the kernel socket need not be read.
    pub(crate) const fn is_internal(&self) -> bool {
        self.is_internal
    }

    pub(crate) fn mailbox(&self) -> &Arc<Mailbox> {
        &self.mailbox
    }

    /// See [`crate::Socket::set_published_group`].
    pub(crate) fn set_published_group(&self, group: Option<SocketAddr>) {
        if std::mem::replace(&mut lock(&self.mailbox.content).published_group, group) != group {
            count_change();
            // Wake the nodes on this thread. A subscriber among them may have disabled wake-ups from other
            // processes because this socket was publishing the same stream, and must reconsider that choice.
            let waker = lock(&self.mailbox.content).waker.clone();
            for (_, mailbox) in waker.iter().flat_map(|waker| mailboxes_of(&waker.reader)) {
                lock(&mailbox.content).waker.iter().for_each(Waker::wake);
            }
        }
    }

    /// Whether a socket on the same thread publishes to this socket's group. The reader can rely on such a
    /// publisher and need not wake up for other processes' copies of the stream: sharing a thread, the
    /// publisher cannot be frozen while the reader runs.
    pub(crate) fn has_publisher_in_thread(&mut self) -> bool {
        let changes = changes();
        if self.has_publisher.1 != changes {
            let waker = lock(&self.mailbox.content).waker.clone();
            let group = Some(self.address.into());
            let mut others = waker.iter().flat_map(|waker| mailboxes_of(&waker.reader));
            self.has_publisher =
                (others.any(|(_, other)| lock(&other.content).published_group == group), changes);
        }
        self.has_publisher.0
    }

    /// Drains the mailbox into `show` and returns the number of datagrams.
    pub(crate) fn receive(&mut self, show: ShowShared<'_>) -> usize {
        let mut content = lock(&self.mailbox.content);
        // Clear the has-mail flag while holding the mailbox's lock. Senders set it under the same lock, so no
        // notification is lost.
        readiness::set_mail(self.mailbox.descriptor, false);
        std::mem::swap(&mut content.batches, &mut self.read);
        content.size = 0;
        drop(content);
        self.read.drain(..).map(|batch| batch.show(show)).sum()
    }

    /// Delivers datagrams of `segment_len` bytes (the last one may be shorter) in this process. Returns
    /// whether the kernel must send them too.
    pub(crate) fn send(&mut self, bytes: &[u8], segment_len: usize, to: SocketAddr) -> bool {
        let changes = CHANGES.load(Ordering::Acquire);
        if self.changes != changes || self.routes.len() > MAX_ROUTES {
            self.routes.clear();
            self.changes = changes;
        }
        let known = self.routes.iter().position(|(known, _)| *known == to).unwrap_or_else(|| {
            self.routes.push((to, Route::find(to)));
            self.routes.len() - 1
        });
        let (_, Route { mailboxes, peers, leaves_process }) = &self.routes[known];
        // Send to other processes first, so that they wake up in parallel with the local delivery.
        if let (Some(peers), SocketAddr::V4(to)) = (peers, to) {
            peers.send(self.address, to, bytes, segment_len);
        }
        if !mailboxes.is_empty() {
            // Multicast data needs no verification, because this process has just computed its checksums. A
            // unicast response may come from disk, so receivers must still check it.
            let verdict = || if to.ip().is_multicast() { Verdict::intact() } else { Verdict::default() };
            let from = self.address.into();
            let batch = self.sent.write(|batch| {
                bytes.chunks(segment_len.max(1)).for_each(|datagram| batch.push(from, datagram, verdict()));
            });
            for mailbox in mailboxes {
                mailbox.deliver(batch);
            }
        }
        *leaves_process
    }
}

impl Drop for Delivery {
    /// Closes the mailbox and invalidates cached routes, so that senders drop their references to it.
    fn drop(&mut self) {
        self.mailbox.is_closed.store(true, Ordering::Release);
        self.mailbox.share(self.address, None);
        lock(&self.mailbox.content).batches.clear();
        // The group sockets filter out datagrams that come from this process's own ports. Remove this
        // socket's port from those filters: the kernel may reassign it to another process, whose datagrams
        // must get through.
        filter_own_datagrams(&mut lock(&REGISTRY).members);
        count_change();
    }
}

impl Route {
    fn find(to: SocketAddr) -> Self {
        let registry = lock(&REGISTRY);
        let members = registry.members.iter().filter(|member| SocketAddr::V4(member.address) == to);
        let open = members.filter_map(|member| member.open_mailbox());
        let mailboxes: Vec<_> = open.collect();
        let leaves_process = if to.ip().is_multicast() {
            !registry.internal.iter().any(|group| SocketAddr::V4(*group) == to)
        } else {
            mailboxes.is_empty()
        };
        let peers = match to {
            SocketAddr::V4(to) if leaves_process => PeerSockets::find(to, mailboxes.len()),
            _ => None,
        };
        Self { mailboxes, leaves_process: leaves_process && peers.is_none(), peers }
    }
}

/// Prunes closed sockets, then installs a BPF filter on each group socket to drop this process's own
/// looped-back datagrams.
fn filter_own_datagrams(members: &mut Vec<Member>) {
    members.retain(|member| member.open_mailbox().is_some());
    let mut sources = BTreeMap::<Ipv4Addr, Vec<u16>>::new();
    for member in members.iter().filter(|member| !member.address.ip().is_multicast()) {
        sources.entry(*member.address.ip()).or_default().push(member.address.port());
    }
    let program = drop_program(&sources);
    for member in members.iter().filter(|member| member.address.ip().is_multicast()) {
        let Some(socket) = member.socket.upgrade() else { continue };
        // Failure is not fatal: without the filter, some datagrams merely arrive twice.
        if let Err(error) = SockRef::from(&*socket).attach_filter(&program) {
            // Remove the old filter, which may still block a port that we have closed. Detaching fails only
            // if there is no filter.
            let _ = SockRef::from(&*socket).detach_filter();
            tracing::debug!(address = %member.address, %error, "a socket receives this process's own datagrams twice");
        }
    }
}

/// Linux's `SKF_NET_OFF`: BPF offsets added to this are relative to the IP header. Plain offsets are relative
/// to the UDP header, which starts with the source port.
const IP_HEADER: u32 = 0xfff0_0000;
const IP_SOURCE: u32 = IP_HEADER + 12;
const UDP_SOURCE_PORT: u32 = 0;
// Instructions of the classic Berkeley packet filter.
const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const JUMP: u16 = 0x05;
const JUMP_IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

/// Builds a BPF program that drops datagrams whose source address and port are in `sources`.
fn drop_program(sources: &BTreeMap<Ipv4Addr, Vec<u16>>) -> Vec<SockFilter> {
    let mut program = Vec::new();
    for (address, ports) in sources {
        program.push(SockFilter::new(LOAD_WORD, 0, 0, IP_SOURCE));
        program.push(SockFilter::new(JUMP_IF_EQUAL, 1, 0, (*address).into()));
        // If the address differs, skip the port load and the two instructions per port. This needs an
        // unconditional jump, because conditional ones have too short a range.
        program.push(SockFilter::new(JUMP, 0, 0, 1 + 2 * ports.len() as u32));
        program.push(SockFilter::new(LOAD_HALF, 0, 0, UDP_SOURCE_PORT));
        for port in ports {
            program.push(SockFilter::new(JUMP_IF_EQUAL, 0, 1, (*port).into()));
            program.push(SockFilter::new(RETURN, 0, 0, 0));
        }
    }
    program.push(SockFilter::new(RETURN, 0, 0, u32::MAX));
    program
}
