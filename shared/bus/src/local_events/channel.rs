//! The memory through which an engine lends its events to the readers in its process.
//!
//! The engine appends events to a block, and shares the block at the end of its duty cycle. A shared block is
//! immutable, so readers consume it without a copy and without holding the lock. The engine never waits for a
//! reader: one that falls too far behind finds its next event gone, and requests it from the network.

use crate::in_process::lock;
use crate::{Session, Waker};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use wire::Seq;

/// A block is shared as soon as it has this many bytes, so that a burst of events is freed in pieces.
const BLOCK_BYTES: usize = 32 << 10;
/// The capacity of a buffer, which has room for one more event when its block is almost full.
const BUFFER_BYTES: usize = BLOCK_BYTES + size_of::<u16>() + wire::MAX_MESSAGE_LEN;
/// The most memory that blocks occupy while they wait for a slow reader.
const MAX_HELD_BYTES: usize = 32 << 20;
/// How many buffers of consumed blocks are kept for reuse.
const MAX_SPARE_BUFFERS: usize = 64;

/// Consecutive events.
#[derive(Debug, Default)]
pub(super) struct Block {
    /// The number of the first event.
    pub(super) first: u64,
    /// One past the number of the last event.
    pub(super) end: u64,
    /// Each event after its length, as in a MoldUDP64 packet.
    pub(super) bytes: Vec<u8>,
}

/// How far a local engine has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The session of the last epoch whose first frame the engine has executed. Only readers in that session
    /// take its events, because an engine in another epoch may have executed frames that were truncated.
    pub session: Session,
    /// The last command that the engine has executed.
    pub executed: Seq,
    /// The last command whose events may be stored permanently: the engine is hot, or another engine had the
    /// same digest there.
    pub confirmed: Seq,
}

/// What the engine knows about one reader.
#[derive(Debug)]
struct ReaderSlot {
    /// The reader's next event. It no longer needs earlier ones.
    next: u64,
    /// Whether the engine's progress wakes the reader.
    is_waiting: bool,
    waker: Option<Waker>,
}

#[derive(Debug, Default)]
struct State {
    /// `None` while the engine's events must not be used.
    progress: Option<Progress>,
    /// Whether the engine has ended. Its last events remain valid.
    has_ended: bool,
    blocks: VecDeque<Arc<Block>>,
    /// The memory that `blocks` occupy.
    held_bytes: usize,
    /// One past the number of the last shared event.
    end: u64,
    /// The slots of readers that have ended are `None`.
    readers: Vec<Option<ReaderSlot>>,
    engine: Option<Waker>,
}

#[derive(Debug, Default)]
struct Channel {
    state: Mutex<State>,
    /// Counts the engine's changes to `state`, so that an idle reader need not take the lock.
    version: AtomicU64,
    /// The number of readers with clients that wait for events.
    awaiting_readers: AtomicUsize,
}

/// The meeting place of one process's engine and readers. Clones refer to the same one. It outlives the
/// nodes, which fail and restart separately.
#[derive(Clone, Debug, Default)]
pub struct LocalEvents(Arc<Channel>);

impl LocalEvents {
    /// Whether a client waits for the local engine's events, so that the engine must react to each commit.
    #[must_use]
    pub fn are_awaited(&self) -> bool {
        self.0.awaiting_readers.load(Ordering::SeqCst) > 0
    }

    /// Sets the waker that tells the engine when [`LocalEvents::are_awaited`] has changed.
    pub fn set_engine_waker(&self, waker: &Waker) {
        lock(&self.0.state).engine = Some(waker.clone());
    }

    /// Applies a change of the engine's, and wakes the readers that it concerns.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = lock(&self.0.state);
        change(&mut state);
        self.0.version.fetch_add(1, Ordering::SeqCst);
        let has_stopped = state.progress.is_none() || state.has_ended;
        let concerned = state.readers.iter().flatten().filter(|reader| reader.is_waiting || has_stopped);
        concerned.filter_map(|reader| reader.waker.as_ref()).for_each(Waker::wake);
    }
}

/// The engine's end of [`LocalEvents`]. A process has at most one at a time.
#[derive(Debug)]
pub struct LocalWriter {
    events: LocalEvents,
    /// The block that is being filled. `None` while the engine does not serve its process.
    open: Option<Block>,
    /// The progress that readers know.
    progress: Option<Progress>,
    spare_buffers: Vec<Vec<u8>>,
}

impl LocalWriter {
    /// Creates a writer that lends nothing until [`LocalWriter::begin`].
    #[must_use]
    pub fn new(events: LocalEvents) -> Self {
        Self { events, open: None, progress: None, spare_buffers: Vec::new() }
    }

    /// Whether the writer lends events.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.open.is_some()
    }

    /// Starts lending events, of which the first will have the number `next`.
    pub fn begin(&mut self, next: u64) {
        self.restart(Some(Block { first: next, end: next, bytes: Vec::with_capacity(BUFFER_BYTES) }));
    }

    /// Stops lending events, and takes back those that readers have not consumed, since they may be wrong.
    pub fn withdraw(&mut self) {
        if self.is_serving() {
            self.restart(None);
        }
    }

    fn restart(&mut self, open: Option<Block>) {
        let end = open.as_ref().map_or(0, |block| block.end);
        (self.open, self.progress) = (open, None);
        self.events.change(|state| {
            state.blocks.clear();
            (state.progress, state.has_ended, state.held_bytes, state.end) = (None, false, 0, end);
        });
    }

    /// Appends the next event, if the writer lends events. The event needs no checksum.
    #[inline]
    pub fn push(&mut self, event: &[u8]) {
        let Some(block) = &mut self.open else { return };
        // The cast is lossless, because an event's header states its length in 16 bits.
        block.bytes.extend_from_slice(&(event.len() as u16).to_be_bytes());
        block.bytes.extend_from_slice(event);
        block.end += 1;
        if block.bytes.len() >= BLOCK_BYTES {
            self.share();
        }
    }

    /// Shows readers the pushed events and the engine's progress.
    pub fn flush(&mut self, progress: Progress) {
        let Some(block) = &self.open else { return };
        if self.progress.replace(progress) != Some(progress) || block.end > block.first {
            self.share();
        }
    }

    fn share(&mut self) {
        let Self { events, open: Some(open), progress, spare_buffers } = self else { return };
        let full = (open.end > open.first).then(|| {
            // Copy a short block. If it kept its mostly empty buffer, a few hundred duty cycles would use up the
            // memory for slow readers.
            let bytes = if open.bytes.len() < BLOCK_BYTES / 2 {
                open.bytes.clone()
            } else {
                let spare = spare_buffers.pop().unwrap_or_else(|| Vec::with_capacity(BUFFER_BYTES));
                std::mem::replace(&mut open.bytes, spare)
            };
            open.bytes.clear();
            Arc::new(Block { first: std::mem::replace(&mut open.first, open.end), end: open.end, bytes })
        });
        events.change(|state| {
            (state.progress, state.end) = (*progress, open.end);
            if let Some(block) = full {
                state.held_bytes += block.bytes.capacity();
                state.blocks.push_back(block);
            }
            let needed = state.readers.iter().flatten().map(|reader| reader.next).min().unwrap_or(u64::MAX);
            while state.held_bytes > MAX_HELD_BYTES || state.blocks.front().is_some_and(|it| it.end <= needed)
            {
                let Some(block) = state.blocks.pop_front() else { break };
                state.held_bytes -= block.bytes.capacity();
                if spare_buffers.len() < MAX_SPARE_BUFFERS
                    && block.bytes.capacity() >= BUFFER_BYTES
                    && let Some(Block { mut bytes, .. }) = Arc::into_inner(block)
                {
                    bytes.clear();
                    spare_buffers.push(bytes);
                }
            }
        });
    }
}

impl Drop for LocalWriter {
    fn drop(&mut self) {
        self.events.change(|state| (state.has_ended, state.engine) = (true, None));
    }
}

/// What a reader finds at a local engine that serves its process.
#[derive(Debug)]
pub(super) struct Offer {
    pub(super) progress: Progress,
    pub(super) has_ended: bool,
    /// Whether the reader's next event is older than the oldest one held.
    pub(super) is_next_gone: bool,
    /// The block with the reader's next event.
    pub(super) block: Option<Arc<Block>>,
    /// One past the number of the last shared event.
    pub(super) end: u64,
}

/// A reader's end of [`LocalEvents`].
#[derive(Debug)]
pub(super) struct LocalReader {
    events: LocalEvents,
    /// The index of this reader's slot.
    slot: usize,
    /// The channel's version at the last look.
    seen: u64,
    is_awaiting: bool,
}

impl LocalReader {
    pub(super) fn new(events: LocalEvents) -> Self {
        let mut state = lock(&events.0.state);
        let slot = state.readers.iter().position(Option::is_none).unwrap_or_else(|| {
            state.readers.push(None);
            state.readers.len() - 1
        });
        state.readers[slot] = Some(ReaderSlot { next: u64::MAX, is_waiting: false, waker: None });
        drop(state);
        Self { events, slot, seen: 0, is_awaiting: false }
    }

    pub(super) fn set_waker(&self, waker: &Waker) {
        if let Some(slot) = &mut lock(&self.events.0.state).readers[self.slot] {
            slot.waker = Some(waker.clone());
        }
    }

    /// Tells the engine whether a client of this reader waits for events.
    pub(super) fn set_awaiting(&mut self, is_awaiting: bool) {
        if std::mem::replace(&mut self.is_awaiting, is_awaiting) == is_awaiting {
            return;
        }
        let Channel { state, awaiting_readers, .. } = &*self.events.0;
        if is_awaiting {
            awaiting_readers.fetch_add(1, Ordering::SeqCst);
        } else {
            awaiting_readers.fetch_sub(1, Ordering::SeqCst);
        }
        let mut state = lock(state);
        state.readers[self.slot].iter_mut().for_each(|slot| slot.is_waiting |= is_awaiting);
        state.engine.iter().for_each(Waker::wake);
    }

    /// Whether the engine has changed anything since the last look.
    pub(super) fn has_news(&self) -> bool {
        self.events.0.version.load(Ordering::SeqCst) != self.seen
    }

    /// Looks for event `next`, and releases the earlier ones. The engine's further progress wakes this reader
    /// if a client waits, or if `lacks` returns true for the current progress.
    pub(super) fn look(&mut self, next: u64, lacks: impl FnOnce(Progress) -> bool) -> Option<Offer> {
        let mut state = lock(&self.events.0.state);
        self.seen = self.events.0.version.load(Ordering::SeqCst);
        let is_waiting = self.is_awaiting || state.progress.is_some_and(lacks);
        if let Some(slot) = &mut state.readers[self.slot] {
            (slot.next, slot.is_waiting) = (next, is_waiting);
        }
        let State { progress, has_ended, ref blocks, end, .. } = *state;
        let block = blocks.get(blocks.partition_point(|block| block.end <= next));
        let is_next_gone = next < block.map_or(end, |block| block.first);
        let block = block.filter(|_| !is_next_gone).cloned();
        Some(Offer { progress: progress?, has_ended, is_next_gone, block, end })
    }
}

impl Drop for LocalReader {
    fn drop(&mut self) {
        self.set_awaiting(false);
        lock(&self.events.0.state).readers[self.slot] = None;
    }
}
