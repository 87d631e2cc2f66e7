//! Tracks which sockets may be readable, to avoid system calls on empty ones. A node has about a dozen
//! sockets, and usually only one has data.
//!
//! A thread drains all its sockets before it sleeps in epoll (`node::Idle`). A drained socket is then skipped
//! until epoll reports it readable again. Descriptors that no thread watches are always read.
//!
//! Waking a thread costs more than handling a datagram, so sockets that are not latency-sensitive can opt out
//! of wake-ups. Their data waits until the reader schedules a read.

use std::cell::Cell;
use std::os::fd::RawFd;
use std::sync::atomic::{AtomicU8, Ordering};
use std::thread::ThreadId;

/// No thread waits for this descriptor.
const UNWATCHED: u8 = 0;
/// The descriptor may be readable.
const READABLE: u8 = 1;
/// The socket was read until it was empty, and was not reported as readable since.
const DRAINED: u8 = 2;

/// Readiness states, indexed by descriptor. Descriptors beyond the table are always read. Each entry is owned
/// by the thread that polls and reads the socket.
static STATES: [AtomicU8; 1024] = [const { AtomicU8::new(UNWATCHED) }; 1024];

/// The [`Wakeups`] of each descriptor.
static WAKEUPS: [AtomicU8; 1024] = [const { AtomicU8::new(Wakeups::All as u8) }; 1024];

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

/// Identifies one duty cycle of one thread. The thread's nodes all use the cycle's start time, so datagrams
/// that arrive later can wait for the next cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cycle(ThreadId, u64);

/// Advances the calling thread's cycle counter.
pub(crate) fn begin_cycle() {
    let next = CYCLE.get().map(|Cycle(thread, number)| Cycle(thread, number + 1));
    CYCLE.set(next.or_else(|| Some(Cycle(std::thread::current().id(), 0))));
}

/// The calling thread's current cycle, or `None` if `descriptor` is not being watched.
pub(crate) fn cycle_of(descriptor: RawFd) -> Option<Cycle> {
    CYCLE.get().filter(|_| state(descriptor).is_some_and(|state| state.load(Ordering::Relaxed) != UNWATCHED))
}

fn state(descriptor: RawFd) -> Option<&'static AtomicU8> {
    STATES.get(usize::try_from(descriptor).ok()?)
}

fn wakeups_cell(descriptor: RawFd) -> Option<&'static AtomicU8> {
    WAKEUPS.get(usize::try_from(descriptor).ok()?)
}

/// Starts tracking `descriptor`. The caller must then call [`mark_readable`] whenever it becomes readable.
pub fn watch(descriptor: RawFd) {
    mark_readable(descriptor);
}

/// Marks the descriptor as possibly readable, so that the next read is not skipped.
pub fn mark_readable(descriptor: RawFd) {
    if let Some(state) = state(descriptor) {
        state.store(READABLE, Ordering::Relaxed);
    }
}

/// Whether datagrams of other processes wake the thread that waits for the descriptor.
#[must_use]
#[inline]
pub fn wakes_reader(descriptor: RawFd) -> bool {
    wakeups(descriptor) == Wakeups::All
}

pub(crate) fn wakeups(descriptor: RawFd) -> Wakeups {
    let stored = wakeups_cell(descriptor).map_or(0, |cell| cell.load(Ordering::Relaxed));
    [Wakeups::All, Wakeups::OwnProcess, Wakeups::None][usize::from(stored)]
}

pub(crate) fn set_wakeups(descriptor: RawFd, wakeups: Wakeups) {
    if let Some(cell) = wakeups_cell(descriptor) {
        cell.store(wakeups as u8, Ordering::Relaxed);
    }
}

/// Makes the next cycle read the descriptor.
pub(crate) fn schedule_read(descriptor: RawFd) {
    if !may_be_readable(descriptor) {
        mark_readable(descriptor);
    }
}

/// Stops tracking a descriptor that is closed or no longer polled.
pub fn unwatch(descriptor: RawFd) {
    set_wakeups(descriptor, Wakeups::All);
    if let Some(state) = state(descriptor) {
        state.store(UNWATCHED, Ordering::Relaxed);
    }
}

/// Whether the descriptor may be readable.
#[must_use]
pub fn may_be_readable(descriptor: RawFd) -> bool {
    state(descriptor).is_none_or(|state| state.load(Ordering::Relaxed) != DRAINED)
}

/// Marks the socket as empty, so that reads are skipped until it is reported readable again. Call it just
/// before draining the socket.
pub fn mark_drained(descriptor: RawFd) {
    if let Some(state) = state(descriptor)
        && state.load(Ordering::Relaxed) == READABLE
    {
        state.store(DRAINED, Ordering::Relaxed);
    }
}
