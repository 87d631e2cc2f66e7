//! Wakes a node from within its process. A [`Waker`] marks one node as having input, and its [`Reader`] wakes
//! the node's thread. That takes a system call only if the thread is asleep.

use crate::in_process::NOT_SHARED;
use crate::readiness;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Requests a duty cycle of one node. Clones refer to the same node.
#[derive(Clone, Debug)]
pub struct Waker {
    is_woken: Arc<AtomicBool>,
    pub(crate) reader: Arc<Reader>,
}

impl Waker {
    /// Creates a waker for a node that runs on `reader`'s thread. The waker starts in the woken state, so
    /// that the node gets its first cycle without waiting for input.
    #[must_use]
    pub fn new(reader: &Arc<Reader>) -> Self {
        Self { is_woken: Arc::new(AtomicBool::new(true)), reader: Arc::clone(reader) }
    }

    /// Requests a cycle, which will see everything that the caller has written before this call.
    #[inline]
    pub fn wake(&self) {
        self.is_woken.store(true, Ordering::SeqCst);
        self.reader.notify();
    }

    /// Whether a cycle is requested.
    #[must_use]
    #[inline]
    pub fn is_woken(&self) -> bool {
        self.is_woken.load(Ordering::SeqCst)
    }

    /// Clears the request and returns whether there was one. Call it before the cycle, so that input that
    /// arrives during the cycle requests another.
    #[inline]
    pub fn take(&self) -> bool {
        self.is_woken() && self.is_woken.swap(false, Ordering::SeqCst)
    }
}

/// A handle with which in-process senders wake a thread that reads sockets.
pub struct Reader {
    /// The thread's slot in shared memory, or `NOT_SHARED`.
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
    /// Creates a handle that calls `wake` to wake the thread.
    pub fn new(wake: impl Fn() + Send + Sync + 'static) -> Self {
        Self {
            slot: AtomicUsize::new(NOT_SHARED),
            is_asleep: AtomicBool::new(false),
            has_mail: AtomicBool::new(false),
            wake: Box::new(wake),
        }
    }

    /// Records the thread's slot in shared memory.
    pub(crate) fn set_slot(&self, slot: Option<usize>) {
        self.slot.store(slot.unwrap_or(NOT_SHARED), Ordering::Relaxed);
    }

    pub(crate) fn slot(&self) -> usize {
        self.slot.load(Ordering::Relaxed)
    }

    /// Call this before reading all of the thread's sockets. It clears the pending-mail flag, since those
    /// reads cover everything delivered so far.
    pub fn begin_cycle(&self) {
        readiness::begin_cycle();
        self.has_mail.swap(false, Ordering::SeqCst);
    }

    /// Call this before the thread sleeps. Returns `false` if datagrams have arrived since the previous call
    /// or [`Reader::begin_cycle`], in which case the thread must read its sockets again instead.
    pub fn may_sleep(&self) -> bool {
        self.is_asleep.store(true, Ordering::SeqCst);
        if self.has_mail.swap(false, Ordering::SeqCst) {
            self.is_asleep.store(false, Ordering::SeqCst);
            return false;
        }
        true
    }

    /// Call this when the thread resumes after sleeping.
    pub fn awake(&self) {
        self.is_asleep.store(false, Ordering::Relaxed);
    }

    #[inline]
    fn notify(&self) {
        self.has_mail.store(true, Ordering::SeqCst);
        if self.is_asleep.load(Ordering::SeqCst) && self.is_asleep.swap(false, Ordering::SeqCst) {
            (self.wake)();
        }
    }
}
