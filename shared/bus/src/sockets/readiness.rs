//! Tracks which sockets may be readable, to avoid system calls on empty ones. A node has about a dozen
//! sockets, and usually only one has data.
//!
//! A thread drains its sockets before it sleeps in epoll (`node::Idle`). A drained socket is then skipped
//! until epoll reports it readable again. Descriptors that no thread watches are always read.
//!
//! Waking a thread costs more than handling a datagram, so sockets that are not latency-sensitive can opt out
//! of wake-ups. Their data waits until the reader schedules a read. If the same kernel socket is polled for
//! another node, that read needs a system call only if the poll has reported data.

use std::cell::Cell;
use std::os::fd::RawFd;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU8, AtomicU64, Ordering};
use std::thread::ThreadId;

/// Nothing reports when data arrives, so the socket must be assumed to have some.
const UNKNOWN: u8 = 0;
/// The socket may have data.
const READABLE: u8 = 1;
/// The socket was read until it was empty, and was not reported as readable since.
const DRAINED: u8 = 2;

/// Marks a descriptor that shares its kernel socket with no other node.
const NOT_SHARED: RawFd = -1;

/// What is known about one descriptor.
struct Entry {
    /// Whether the next read asks the kernel.
    state: AtomicU8,
    /// Whether epoll has reported data on the kernel socket since it was last drained. Unlike `state`, this
    /// is also updated while the descriptor's wake-ups are off.
    reported: AtomicU8,
    /// Whether the next read checks the socket's in-process mailbox.
    has_mail: AtomicBool,
    wakeups: AtomicU8,
    /// See [`shared_socket`].
    shared_socket: AtomicI32,
}

/// The entries, indexed by descriptor. Descriptors beyond the table are always read.
static ENTRIES: [Entry; 1024] = [const {
    Entry {
        state: AtomicU8::new(UNKNOWN),
        reported: AtomicU8::new(UNKNOWN),
        has_mail: AtomicBool::new(false),
        wakeups: AtomicU8::new(Wakeups::All as u8),
        shared_socket: AtomicI32::new(NOT_SHARED),
    }
}; 1024];

static WAKEUP_CHANGES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static CYCLE: Cell<Option<Cycle>> = const { Cell::new(None) };
}

/// Which senders' datagrams wake a socket's reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wakeups {
    All,
    OwnProcess,
    None,
}

/// Identifies one duty cycle of one thread, so that a socket shared by several nodes is drained only once per
/// cycle. All nodes on the thread treat the cycle's start as the current time, so datagrams that arrive later
/// in the cycle can wait for the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cycle(ThreadId, u64);

/// Advances the calling thread's cycle counter.
pub(crate) fn begin_cycle() {
    let next = CYCLE.get().map(|Cycle(thread, number)| Cycle(thread, number + 1));
    CYCLE.set(next.or_else(|| Some(Cycle(std::thread::current().id(), 0))));
}

/// The calling thread's current cycle, or `None` if `descriptor` is not being watched.
pub(crate) fn cycle_of(descriptor: RawFd) -> Option<Cycle> {
    CYCLE.get().filter(|_| entry(descriptor).is_some_and(|it| it.state.load(Ordering::Relaxed) != UNKNOWN))
}

#[inline]
fn entry(descriptor: RawFd) -> Option<&'static Entry> {
    ENTRIES.get(usize::try_from(descriptor).ok()?)
}

#[inline]
fn update(descriptor: RawFd, change: impl FnOnce(&Entry)) {
    if let Some(entry) = entry(descriptor) {
        change(entry);
    }
}

/// Sets `cell` to `to` only if it is `from`, so that `UNKNOWN` is never overwritten.
#[inline]
fn replace(cell: &AtomicU8, from: u8, to: u8) {
    let _ = cell.compare_exchange(from, to, Ordering::Relaxed, Ordering::Relaxed);
}

/// Starts tracking `descriptor`. The caller must then call [`report`] whenever it becomes readable.
pub fn watch(descriptor: RawFd) {
    update(descriptor, |entry| entry.state.store(READABLE, Ordering::Relaxed));
}

/// Stops tracking a descriptor that is closed or no longer polled.
pub fn unwatch(descriptor: RawFd) {
    set_wakeups(descriptor, Wakeups::All);
    set_polled(descriptor, false);
    update(descriptor, |entry| entry.state.store(UNKNOWN, Ordering::Relaxed));
}

/// Records whether the descriptor's kernel socket is registered with its thread's poll. A new registration
/// starts as drained, because the next poll reports any data that is already waiting.
pub fn set_polled(descriptor: RawFd, is_polled: bool) {
    let reported = if is_polled { DRAINED } else { UNKNOWN };
    update(descriptor, |entry| entry.reported.store(reported, Ordering::Relaxed));
}

/// Records that the poll has reported data. Returns whether the descriptor's node is to be woken.
#[must_use]
#[inline]
pub fn report(descriptor: RawFd) -> bool {
    update(descriptor, |entry| replace(&entry.reported, DRAINED, READABLE));
    let wakes = wakes_reader(descriptor);
    if wakes {
        force_read(descriptor);
    }
    wakes
}

/// Whether the poll has reported data that nobody has read yet.
pub(crate) fn is_reported(descriptor: RawFd) -> bool {
    entry(descriptor).is_some_and(|entry| entry.reported.load(Ordering::Relaxed) == READABLE)
}

/// Records that another node is about to drain the kernel socket that `descriptor` shares with it.
pub(crate) fn mark_drained_by_other(descriptor: RawFd) {
    // The other node will move the datagrams into this descriptor's in-process mailbox. If this descriptor
    // has wake-ups disabled, that delivery notifies nobody, so a read that is already scheduled must not be
    // cancelled.
    if wakes_reader(descriptor) {
        mark_drained(descriptor);
    } else {
        update(descriptor, |entry| replace(&entry.reported, READABLE, DRAINED));
    }
}

/// Marks the socket as empty, so that reads are skipped until it is reported readable again. Call it just
/// before draining the socket.
#[inline]
pub fn mark_drained(descriptor: RawFd) {
    update(descriptor, |entry| {
        replace(&entry.state, READABLE, DRAINED);
        replace(&entry.reported, READABLE, DRAINED);
    });
}

/// Makes the next read ask the kernel, unless the poll has shown that the socket is empty.
#[inline]
pub(crate) fn schedule_read(descriptor: RawFd) {
    if entry(descriptor).is_some_and(|entry| entry.reported.load(Ordering::Relaxed) != DRAINED) {
        force_read(descriptor);
    }
}

/// Makes the next read ask the kernel.
#[inline]
pub(crate) fn force_read(descriptor: RawFd) {
    update(descriptor, |entry| replace(&entry.state, DRAINED, READABLE));
}

/// Whether the next read must ask the kernel.
#[must_use]
#[inline]
pub fn may_be_readable(descriptor: RawFd) -> bool {
    entry(descriptor).is_none_or(|entry| entry.state.load(Ordering::Relaxed) != DRAINED)
}

/// Whether the next read must check the socket's in-process mailbox.
#[inline]
pub(crate) fn has_mail(descriptor: RawFd) -> bool {
    entry(descriptor).is_none_or(|entry| entry.has_mail.load(Ordering::Acquire))
}

#[inline]
pub(crate) fn set_mail(descriptor: RawFd, has_mail: bool) {
    update(descriptor, |entry| entry.has_mail.store(has_mail, Ordering::Release));
}

/// Whether datagrams of other processes wake the thread that waits for the descriptor.
#[must_use]
#[inline]
pub fn wakes_reader(descriptor: RawFd) -> bool {
    wakeups(descriptor) == Wakeups::All
}

#[inline]
pub(crate) fn wakeups(descriptor: RawFd) -> Wakeups {
    let stored = entry(descriptor).map_or(0, |entry| entry.wakeups.load(Ordering::Relaxed));
    [Wakeups::All, Wakeups::OwnProcess, Wakeups::None][usize::from(stored)]
}

pub(crate) fn set_wakeups(descriptor: RawFd, wakeups: Wakeups) {
    update(descriptor, |entry| {
        entry.wakeups.store(wakeups as u8, Ordering::Relaxed);
        WAKEUP_CHANGES.fetch_add(1, Ordering::Release);
    });
}

/// A counter that rises whenever [`wakes_reader`] may have changed for any descriptor.
#[must_use]
#[inline]
pub fn wakeup_changes() -> u64 {
    WAKEUP_CHANGES.load(Ordering::Acquire)
}

/// If `descriptor` is one node's duplicate of a kernel socket that several nodes can share, returns the
/// socket's original descriptor.
#[must_use]
pub fn shared_socket(descriptor: RawFd) -> Option<RawFd> {
    Some(entry(descriptor)?.shared_socket.load(Ordering::Relaxed)).filter(|shared| *shared != NOT_SHARED)
}

pub(crate) fn set_shared_socket(descriptor: RawFd, original: Option<RawFd>) {
    update(descriptor, |entry| entry.shared_socket.store(original.unwrap_or(NOT_SHARED), Ordering::Relaxed));
}
