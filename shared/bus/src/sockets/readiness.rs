//! Which sockets may be readable, so that a node reads only those. It has a dozen sockets, and most of the
//! time one of them has data.
//!
//! The thread that sleeps in epoll (`node::Idle`) reads all sockets until they are empty before it sleeps,
//! and epoll then reports the readable ones. In between, a socket that was read until it was empty stays
//! empty as far as its reader knows, and another read would cost a system call for nothing. A descriptor that
//! no thread waits for is always read.
//!
//! Some sockets do not need to be read at once. They can be excluded from wake-ups, and then keep their data
//! until the reader schedules a read: waking a thread costs more than handling a single datagram.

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

/// States by descriptor number. Higher numbers are always read. Each entry belongs to the thread that reads
/// the socket and waits for it.
static STATES: [AtomicU8; 1024] = [const { AtomicU8::new(UNWATCHED) }; 1024];

/// The [`Wakeups`] of each descriptor.
static WAKEUPS: [AtomicU8; 1024] = [const { AtomicU8::new(Wakeups::All as u8) }; 1024];

thread_local! {
    static CYCLE: Cell<Option<Cycle>> = const { Cell::new(None) };
}

/// The datagrams that wake the reader of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wakeups {
    All,
    OwnProcess,
    None,
}

/// One cycle of one thread. Its nodes all use the time of its start, so datagrams that arrive later can wait for the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cycle(ThreadId, u64);

/// The calling thread begins its next cycle.
pub(crate) fn begin_cycle() {
    let next = CYCLE.get().map(|Cycle(thread, number)| Cycle(thread, number + 1));
    CYCLE.set(next.or_else(|| Some(Cycle(std::thread::current().id(), 0))));
}

/// The present cycle of the calling thread, if it waits for this descriptor.
pub(crate) fn cycle_of(descriptor: RawFd) -> Option<Cycle> {
    CYCLE.get().filter(|_| state(descriptor).is_some_and(|state| state.load(Ordering::Relaxed) != UNWATCHED))
}

fn state(descriptor: RawFd) -> Option<&'static AtomicU8> {
    STATES.get(usize::try_from(descriptor).ok()?)
}

fn wakeups_cell(descriptor: RawFd) -> Option<&'static AtomicU8> {
    WAKEUPS.get(usize::try_from(descriptor).ok()?)
}

/// A thread waits for this descriptor from now on and calls [`mark_readable`] whenever it is readable.
pub fn watch(descriptor: RawFd) {
    mark_readable(descriptor);
}

/// The descriptor may be readable.
pub fn mark_readable(descriptor: RawFd) {
    if let Some(state) = state(descriptor) {
        state.store(READABLE, Ordering::Relaxed);
    }
}

/// Whether datagrams of other processes wake the thread that waits for the descriptor.
#[must_use]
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

/// Removes the descriptor: it is closed, or no thread waits for it any more.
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

/// The socket is being read until it is empty, and is not readable until it is reported again.
pub fn mark_drained(descriptor: RawFd) {
    if let Some(state) = state(descriptor)
        && state.load(Ordering::Relaxed) == READABLE
    {
        state.store(DRAINED, Ordering::Relaxed);
    }
}
