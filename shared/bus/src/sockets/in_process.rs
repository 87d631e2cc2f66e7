//! Datagrams between sockets of one process, which do not pass through the kernel.
//!
//! A process that runs several nodes calls [`enable`] before it opens their sockets. Each socket then has a mailbox
//! under its address or its group. A datagram to an address of this process goes into its mailbox only. One to a
//! group goes into the mailboxes of the group's members in this process, and through the kernel if there may be
//! members elsewhere. The kernel would return it to this process too, so the sockets filter it out.
//!
//! Other processes of the host can be reached through [`shared_memory`](crate::shared_memory). What comes from there goes into the
//! same mailboxes.
//!
//! A mailbox holds no copy: all members of a group borrow the same bytes, also those from the kernel (`group_members`).
//!
//! The protocols see no difference. A full mailbox drops datagrams, as the buffer of a socket does, and the streams
//! repair them.

use crate::datagrams::{DatagramPool, Datagrams};
use crate::readiness::{self, Wakeups};
use crate::shared_memory::{self, PeerSockets};
use crate::transport::ShowShared;
use crate::verdict::Verdict;
use socket2::{SockFilter, SockRef};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// The most bytes that wait in a mailbox. A reader that is so far behind requests the rest again.
const MAX_MAILBOX_BYTES: usize = 16 << 20;
/// Destinations that a sender remembers.
const MAX_ROUTES: usize = 16;
/// No place in shared memory.
const NOT_SHARED: usize = usize::MAX;

static IS_ENABLED: AtomicBool = AtomicBool::new(false);
/// Counts the changes of the registry. Senders find their destinations again after one.
static CHANGES: AtomicU64 = AtomicU64::new(1);
static REGISTRY: Mutex<Registry> = Mutex::new(Registry { members: Vec::new(), internal: Vec::new() });

#[derive(Debug)]
struct Registry {
    members: Vec<Member>,
    /// Groups without senders and members outside of this process.
    internal: Vec<SocketAddrV4>,
}

/// An open socket of this process.
#[derive(Debug)]
struct Member {
    /// Its own address, or that of its group.
    address: SocketAddrV4,
    socket: Weak<UdpSocket>,
    mailbox: Weak<Mailbox>,
}

impl Member {
    /// Its mailbox, unless its socket is closed.
    fn open_mailbox(&self) -> Option<Arc<Mailbox>> {
        self.mailbox.upgrade().filter(|mailbox| mailbox.is_open())
    }
}

/// Sockets that are opened from now on exchange datagrams without the kernel. The kernel carries nothing for
/// the `internal` groups: all their senders and members are in this process.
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
    // No code of a node runs under these locks, and each change is one step.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Has the senders of this process find their destinations again.
pub(crate) fn count_change() {
    CHANGES.fetch_add(1, Ordering::Release);
}

/// The number of changes that senders and readers have to follow.
pub(crate) fn changes() -> u64 {
    CHANGES.load(Ordering::Acquire)
}

/// The open mailboxes that this thread reads, with their addresses.
pub(crate) fn mailboxes_of(reader: &Arc<Reader>) -> Vec<(SocketAddrV4, Arc<Mailbox>)> {
    let registry = lock(&REGISTRY);
    let open = registry.members.iter().filter_map(|member| Some((member.address, member.open_mailbox()?)));
    let is_own = |mailbox: &Mailbox| {
        lock(&mailbox.content).reader.as_ref().is_some_and(|other| Arc::ptr_eq(other, reader))
    };
    open.filter(|(_, mailbox)| is_own(mailbox)).collect()
}

/// A thread that reads sockets, as their senders in the same process see it.
pub struct Reader {
    /// Its place in shared memory.
    slot: AtomicUsize,
    is_asleep: AtomicBool,
    /// Datagrams have arrived since the thread began to read its sockets.
    has_mail: AtomicBool,
    wake: Box<dyn Fn() + Send + Sync>,
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").field("is_asleep", &self.is_asleep).finish_non_exhaustive()
    }
}

impl Reader {
    /// A thread that `wake` wakes.
    pub fn new(wake: impl Fn() + Send + Sync + 'static) -> Self {
        Self {
            slot: AtomicUsize::new(NOT_SHARED),
            is_asleep: AtomicBool::new(false),
            has_mail: AtomicBool::new(false),
            wake: Box::new(wake),
        }
    }

    /// Sets its place in shared memory.
    pub(crate) fn set_slot(&self, slot: Option<usize>) {
        self.slot.store(slot.unwrap_or(NOT_SHARED), Ordering::Relaxed);
    }

    /// Called by the thread before it reads all its sockets, which includes what has arrived until now.
    pub fn begin_cycle(&self) {
        readiness::begin_cycle();
        self.has_mail.swap(false, Ordering::SeqCst);
    }

    /// Called by the thread before it sleeps. False if datagrams have arrived since the last call, or since the last
    /// [`Reader::begin_cycle`]: then it must read its sockets again.
    pub fn may_sleep(&self) -> bool {
        self.is_asleep.store(true, Ordering::SeqCst);
        if self.has_mail.swap(false, Ordering::SeqCst) {
            self.is_asleep.store(false, Ordering::SeqCst);
            return false;
        }
        true
    }

    /// Called by the thread when it goes on.
    pub fn awake(&self) {
        self.is_asleep.store(false, Ordering::Relaxed);
    }

    fn notify(&self) {
        self.has_mail.store(true, Ordering::SeqCst);
        if self.is_asleep.load(Ordering::SeqCst) && self.is_asleep.swap(false, Ordering::SeqCst) {
            (self.wake)();
        }
    }
}

/// Wakes this thread when a datagram arrives at one of these descriptors.
pub fn set_reader(descriptors: &[RawFd], reader: Option<&Arc<Reader>>) {
    for member in &lock(&REGISTRY).members {
        if let Some(mailbox) = member.open_mailbox()
            && descriptors.contains(&mailbox.descriptor)
        {
            lock(&mailbox.content).reader = reader.cloned();
            mailbox.share(member.address, reader.map(|reader| reader.slot.load(Ordering::Relaxed)));
        }
    }
    count_change();
}

#[derive(Debug, Default)]
struct Content {
    batches: Vec<Arc<Datagrams>>,
    /// Their size in bytes.
    size: usize,
    reader: Option<Arc<Reader>>,
    /// The group to which the socket sends a stream at present.
    published_group: Option<SocketAddr>,
}

/// The datagrams that other sockets of this process have sent to one.
#[derive(Debug)]
pub(crate) struct Mailbox {
    pub(crate) descriptor: RawFd,
    content: Mutex<Content>,
    /// Whether the reader is to look into it.
    is_readable: AtomicBool,
    /// Its socket is closed. Senders may still hold the mailbox, and must not find it for each other.
    is_closed: AtomicBool,
    /// The socket's place in shared memory.
    shared_at: AtomicUsize,
}

impl Mailbox {
    /// Puts datagrams in, and wakes the reader if it is to read them at once. Returns whether it is.
    pub(crate) fn deliver(&self, batch: &Arc<Datagrams>) -> bool {
        let mut content = lock(&self.content);
        let Content { batches, size, reader, .. } = &mut *content;
        if *size + batch.size() > MAX_MAILBOX_BYTES {
            return false;
        }
        *size += batch.size();
        batches.push(Arc::clone(batch));
        let wakes = readiness::wakeups(self.descriptor) != Wakeups::None;
        if wakes {
            self.is_readable.store(true, Ordering::Release);
            if let Some(reader) = reader {
                reader.notify();
            }
        }
        wakes
    }

    /// Publishes to other processes of the host which thread reads the socket; `None` if none does.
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

    /// Makes the next read look into it.
    pub(crate) fn schedule_read(&self) {
        self.is_readable.store(true, Ordering::Release);
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.is_closed.load(Ordering::Acquire)
    }

    pub(crate) fn is_readable(&self) -> bool {
        self.is_readable.load(Ordering::Acquire)
    }
}

/// A socket's own mailbox, and what it knows of those of others.
#[derive(Debug)]
pub(crate) struct Delivery {
    mailbox: Arc<Mailbox>,
    /// The batches that are read, whose list takes the next ones.
    read: Vec<Arc<Datagrams>>,
    /// What it has sent to other sockets of this process.
    sent: DatagramPool,
    address: SocketAddrV4,
    /// Whether nothing comes through the kernel: all senders to its group are in this process.
    is_internal: bool,
    changes: u64,
    routes: Vec<(SocketAddr, Route)>,
    /// The result of [`Delivery::has_publisher_in_thread`], and the number of changes at that time.
    has_publisher: (bool, u64),
}

#[derive(Clone, Debug)]
struct Route {
    mailboxes: Vec<Arc<Mailbox>>,
    /// Sockets of other processes that are reached through shared memory.
    peers: Option<PeerSockets>,
    /// Whether the kernel must send it too.
    leaves_process: bool,
}

impl Delivery {
    /// The mailbox of a socket that was just opened; `None` if this process has no use for it. `source` is the address from
    /// which the socket sends.
    pub(crate) fn open(socket: &Arc<UdpSocket>, address: SocketAddrV4) -> Option<Self> {
        if !is_enabled() {
            return None;
        }
        let descriptor = socket.as_raw_fd();
        let mailbox = Arc::new(Mailbox {
            descriptor,
            content: Mutex::default(),
            is_readable: AtomicBool::new(false),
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

    /// Whether the socket need not be read.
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
        }
    }

    /// Whether a socket of the same thread publishes to this one's group. That publisher cannot stall while this reader runs.
    pub(crate) fn has_publisher_in_thread(&mut self) -> bool {
        let changes = changes();
        if self.has_publisher.1 != changes {
            let reader = lock(&self.mailbox.content).reader.clone();
            let group = Some(self.address.into());
            let mut others = reader.iter().flat_map(mailboxes_of);
            self.has_publisher =
                (others.any(|(_, other)| lock(&other.content).published_group == group), changes);
        }
        self.has_publisher.0
    }

    /// Passes on what has arrived. Returns the number of datagrams.
    pub(crate) fn receive(&mut self, show: ShowShared<'_>) -> usize {
        if !self.mailbox.is_readable() {
            return 0;
        }
        // Cleared before the read: a datagram that comes meanwhile must not be forgotten.
        self.mailbox.is_readable.store(false, Ordering::SeqCst);
        let mut content = lock(&self.mailbox.content);
        std::mem::swap(&mut content.batches, &mut self.read);
        content.size = 0;
        drop(content);
        self.read.drain(..).map(|batch| batch.show(show)).sum()
    }

    /// Delivers datagrams of `segment_len` bytes (the last one may be shorter) in this process. Returns whether the kernel
    /// must send them too.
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
        // First those that have to be woken: their processors work while this one goes on.
        if let (Some(peers), SocketAddr::V4(to)) = (peers, to) {
            peers.send(self.address, to, bytes, segment_len);
        }
        if !mailboxes.is_empty() {
            // This process has just computed the checksums of what it multicasts. A unicast reply may hold bytes from a disk.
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
    /// Senders find no way to the mailbox any more, and let go of it.
    fn drop(&mut self) {
        self.mailbox.is_closed.store(true, Ordering::Release);
        self.mailbox.share(self.address, None);
        lock(&self.mailbox.content).batches.clear();
        // The kernel may give its port to another process, whose datagrams must pass.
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

/// Forgets closed sockets, and has the kernel drop what it returns of the open ones' datagrams to groups.
fn filter_own_datagrams(members: &mut Vec<Member>) {
    members.retain(|member| member.open_mailbox().is_some());
    let mut sources = BTreeMap::<Ipv4Addr, Vec<u16>>::new();
    for member in members.iter().filter(|member| !member.address.ip().is_multicast()) {
        sources.entry(*member.address.ip()).or_default().push(member.address.port());
    }
    let program = drop_program(&sources);
    for member in members.iter().filter(|member| member.address.ip().is_multicast()) {
        let Some(socket) = member.socket.upgrade() else { continue };
        // Without the filter, a few more datagrams come twice.
        if let Err(error) = SockRef::from(&*socket).attach_filter(&program) {
            // The earlier filter may name a closed port. This fails only if there is none.
            let _ = SockRef::from(&*socket).detach_filter();
            tracing::debug!(address = %member.address, %error, "a socket receives this process's own datagrams twice");
        }
    }
}

/// Offsets from here on count from the header of the IP packet (`SKF_NET_OFF` of Linux). Others count from that of UDP, which
/// begins with the sender's port.
const IP_HEADER: u32 = 0xfff0_0000;
const IP_SOURCE: u32 = IP_HEADER + 12;
const UDP_SOURCE_PORT: u32 = 0;
// Instructions of the classic Berkeley packet filter.
const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const JUMP: u16 = 0x05;
const JUMP_IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

/// A filter that drops what comes from these addresses and ports.
fn drop_program(sources: &BTreeMap<Ipv4Addr, Vec<u16>>) -> Vec<SockFilter> {
    let mut program = Vec::new();
    for (address, ports) in sources {
        program.push(SockFilter::new(LOAD_WORD, 0, 0, IP_SOURCE));
        program.push(SockFilter::new(JUMP_IF_EQUAL, 1, 0, (*address).into()));
        // Over the load, and two instructions for each port. A conditional jump does not reach far enough.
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
