//! The way from the receiving to the matching thread: frames in batches, and a wakeup for the sleeping thread.
//!
//! It holds up to `rings.engine` frames. While the engine keeps up, the same few batches go back and forth and stay in the caches.

use mio::Waker;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering, fence};
use std::sync::{Arc, OnceLock};
use wire::{MAX_FRAME_LEN, Position};

/// The most frames of a batch.
const BATCH_FRAMES: usize = 256;
/// The empty batches at the start, and the most that are kept: those of the longest cycle.
const FIRST_BATCHES: usize = 8;
const SPARE_BATCHES: usize = 32;

/// What the matching thread does with a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// Execute it.
    Execute,
    /// Leave its command out: it is quarantined.
    Skip,
}

/// What the receiving thread knows of a frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reception {
    /// The engine's generation when the frame was received.
    pub(crate) generation: u32,
    pub(crate) disposition: Disposition,
    /// The position that it was found to follow; `None` if its chain was not checked.
    pub(crate) follows: Option<Position>,
}

/// Frames, end to end.
#[derive(Debug, Default)]
struct Batch {
    bytes: Vec<u8>,
    /// Where each begins and ends.
    frames: Vec<(usize, usize, Reception)>,
}

/// What the two ends share beside the batches.
#[derive(Debug, Default)]
struct Signals {
    asleep: AtomicBool,
    waker: OnceLock<Arc<Waker>>,
    /// The numbers of frames that were passed on, and taken.
    flushed: AtomicU64,
    popped: AtomicU64,
}

/// The receiving thread's end.
#[derive(Debug)]
pub(crate) struct RingProducer {
    open: Batch,
    full: rtrb::Producer<Batch>,
    empty: rtrb::Consumer<Batch>,
    signals: Arc<Signals>,
    len: u64,
    pushed: u64,
}

/// The matching thread's end.
#[derive(Debug)]
pub(crate) struct RingConsumer {
    full: rtrb::Consumer<Batch>,
    empty: rtrb::Producer<Batch>,
    waiting: Waiting,
    signals: Arc<Signals>,
    len: usize,
}

/// The frames that the matching thread has received and not taken.
#[derive(Debug, Default)]
pub(crate) struct Waiting {
    batches: VecDeque<Batch>,
    /// The next frame to take.
    next: Cursor,
}

#[derive(Clone, Copy, Debug, Default)]
struct Cursor {
    batch: usize,
    frame: usize,
    /// The number of frames before it, since the start.
    count: u64,
}

/// Creates a ring for this number of frames.
pub(crate) fn ring(len: usize) -> (RingProducer, RingConsumer) {
    // Each batch has a frame, so there is always room for it.
    let (full_in, full_out) = rtrb::RingBuffer::new(len);
    let (mut empty_in, empty_out) = rtrb::RingBuffer::new(SPARE_BATCHES);
    let batch = || Batch {
        bytes: Vec::with_capacity(BATCH_FRAMES * MAX_FRAME_LEN),
        frames: Vec::with_capacity(BATCH_FRAMES),
    };
    for _ in 0..FIRST_BATCHES {
        empty_in.push(batch()).expect("more can be kept");
    }
    let signals = Arc::new(Signals::default());
    (
        RingProducer {
            open: batch(),
            full: full_in,
            empty: empty_out,
            signals: Arc::clone(&signals),
            len: len as u64,
            pushed: 0,
        },
        RingConsumer { full: full_out, empty: empty_in, waiting: Waiting::default(), signals, len },
    )
}

impl RingProducer {
    /// Copies a frame into the ring; false if it is full. The matching thread sees it after [`RingProducer::flush`].
    pub(crate) fn push(&mut self, frame: &[u8], reception: Reception) -> bool {
        if self.pushed - self.signals.popped.load(Ordering::Acquire) >= self.len {
            return false;
        }
        let Batch { bytes, frames } = &mut self.open;
        frames.push((bytes.len(), bytes.len() + frame.len(), reception));
        bytes.extend_from_slice(frame);
        self.pushed += 1;
        if frames.len() == BATCH_FRAMES {
            self.flush();
        }
        true
    }

    /// Passes on the pushed frames.
    pub(crate) fn flush(&mut self) {
        if !self.open.frames.is_empty() {
            let batch = std::mem::replace(&mut self.open, self.empty.pop().unwrap_or_default());
            self.signals.flushed.store(self.pushed, Ordering::Release);
            self.full.push(batch).expect("there are no more batches than frames");
        }
    }

    /// The number of frames pushed so far.
    pub(crate) fn pushed(&self) -> u64 {
        self.pushed
    }

    /// Wakes the matching thread after a batch of frames, or after new instructions.
    pub(crate) fn wake_matcher(&self) {
        // Both threads have a fence between their write and their read: either the matching thread sees the frame, or
        // this one sees that it sleeps.
        fence(Ordering::SeqCst);
        if self.signals.asleep.load(Ordering::Relaxed)
            && self.signals.asleep.swap(false, Ordering::Relaxed)
            && let Some(waker) = self.signals.waker.get()
            && let Err(error) = waker.wake()
        {
            tracing::warn!(%error, "cannot wake the matching thread; it wakes by itself at its next deadline");
        }
    }
}

impl Cursor {
    /// The frame here, if there is one. The cursor moves behind it.
    fn advance<'a>(&mut self, batches: &'a VecDeque<Batch>) -> Option<(&'a [u8], &'a Reception)> {
        let batch = batches.get(self.batch)?;
        let (begin, end, reception) = &batch.frames[self.frame];
        (self.frame, self.count) = (self.frame + 1, self.count + 1);
        if self.frame == batch.frames.len() {
            (self.batch, self.frame) = (self.batch + 1, 0);
        }
        Some((&batch.bytes[*begin..*end], reception))
    }
}

impl Waiting {
    /// Takes the next frames, up to so many.
    pub(crate) fn take(&mut self, most: usize) -> impl Iterator<Item = (&[u8], &Reception)> {
        let Self { batches, next } = self;
        let batches = &*batches;
        std::iter::from_fn(move || next.advance(batches)).take(most)
    }
}

impl RingConsumer {
    /// Lends the waiting frames, until [`RingConsumer::give_back`].
    pub(crate) fn lend(&mut self) -> Waiting {
        while let Ok(batch) = self.full.pop() {
            self.waiting.batches.push_back(batch);
        }
        std::mem::take(&mut self.waiting)
    }

    /// Makes room where frames were taken.
    pub(crate) fn give_back(&mut self, mut waiting: Waiting) {
        let done = std::mem::take(&mut waiting.next.batch);
        for mut batch in waiting.batches.drain(..done) {
            batch.bytes.clear();
            batch.frames.clear();
            // One beyond the spare ones is freed.
            let _ = self.empty.push(batch);
        }
        self.signals.popped.store(waiting.next.count, Ordering::Release);
        self.waiting = waiting;
    }

    /// The number of frames taken so far.
    pub(crate) fn popped(&self) -> u64 {
        self.waiting.next.count
    }

    /// Sets how this thread is woken.
    pub(crate) fn set_waker(&mut self, waker: Arc<Waker>) {
        let _ = self.signals.waker.set(waker);
    }

    /// Announces that this thread will sleep unless a frame waits. Returns whether it may. New instructions have to
    /// be checked after this.
    pub(crate) fn may_sleep(&mut self) -> bool {
        self.signals.asleep.store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        if self.used() == 0 {
            return true;
        }
        self.signals.asleep.store(false, Ordering::Relaxed);
        false
    }

    /// The number of waiting frames.
    pub(crate) fn used(&self) -> usize {
        (self.signals.flushed.load(Ordering::Acquire) - self.popped()) as usize // at most the length
    }

    /// The number of frames that fit.
    pub(crate) fn len(&self) -> usize {
        self.len
    }
}
