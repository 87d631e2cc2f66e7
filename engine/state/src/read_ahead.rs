//! A two-thread pipeline: one thread reads and verifies frames while another executes them. Frames travel in
//! batches, whose buffers are recycled.
//!
//! The module is independent of where the frames come from, so it fits between any slow source and a busy
//! consumer.

use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;

/// The size at which a batch is handed over: large enough to amortise the handover, small enough to fit in a
/// core's cache.
const BATCH_BYTES: usize = 128 << 10;
/// The maximum number of batches that have been read but not yet executed.
const MAX_BATCHES: usize = 16;

/// Consecutive frames.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Batch {
    /// Adds one frame's bytes.
    pub fn push(&mut self, frame: &[u8]) {
        self.bytes.extend_from_slice(frame);
        self.ends.push(self.bytes.len());
    }

    /// The frames, in order.
    pub fn frames(&self) -> impl Iterator<Item = &[u8]> {
        let starts = [0].into_iter().chain(self.ends.iter().copied());
        starts.zip(&self.ends).map(|(start, end)| &self.bytes[start..*end])
    }

    /// The number of frames.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether there is no frame.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Removes all frames, but keeps the memory.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }
}

/// The producer's end of the pipeline, used by the reading thread.
#[derive(Debug)]
pub struct FrameReader {
    batch: Batch,
    full: SyncSender<Batch>,
    empty: Receiver<Batch>,
}

impl FrameReader {
    /// Queues one frame. Blocks while the queue is full, and returns `Break` if the consumer has stopped.
    pub fn push(&mut self, frame: &[u8]) -> ControlFlow<()> {
        self.batch.push(frame);
        if self.batch.bytes.len() < BATCH_BYTES { ControlFlow::Continue(()) } else { self.hand_over() }
    }

    fn hand_over(&mut self) -> ControlFlow<()> {
        let next = self.empty.try_recv().unwrap_or_default();
        let full = std::mem::replace(&mut self.batch, next);
        match self.full.send(full) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        }
    }
}

/// The consumer's end of the pipeline, used by the executing thread.
#[derive(Debug)]
pub struct ReadAhead<T> {
    full: Receiver<Batch>,
    empty: SyncSender<Batch>,
    thread: JoinHandle<T>,
}

impl<T: Send + 'static> ReadAhead<T> {
    /// Runs `read` on a new thread. It should return when its source ends or [`FrameReader::push`] returns
    /// `Break`.
    pub fn start(read: impl FnOnce(&mut FrameReader) -> T + Send + 'static) -> std::io::Result<Self> {
        let (send_full, full) = sync_channel(MAX_BATCHES);
        let (empty, receive_empty) = sync_channel(MAX_BATCHES);
        let mut reader = FrameReader { batch: Batch::default(), full: send_full, empty: receive_empty };
        let work = move || {
            let outcome = read(&mut reader);
            if !reader.batch.is_empty() {
                // An error means that the consumer has stopped.
                let _ = reader.hand_over();
            }
            outcome
        };
        let thread = std::thread::Builder::new().name("read ahead".to_owned()).spawn(work)?;
        Ok(Self { full, empty, thread })
    }

    /// The next batch; `None` at the end.
    pub fn next_batch(&mut self) -> Option<Batch> {
        self.full.recv().ok()
    }

    /// Returns a batch's memory to the reader.
    pub fn recycle(&mut self, mut batch: Batch) {
        batch.clear();
        // If the channel is full or closed, the reader no longer needs this buffer.
        if let Err(TrySendError::Full(batch) | TrySendError::Disconnected(batch)) = self.empty.try_send(batch)
        {
            drop(batch);
        }
    }

    /// Stops reading, and returns the result of the reading thread.
    ///
    /// # Panics
    /// If the reading thread has panicked.
    pub fn finish(self) -> T {
        drop(self.full);
        match self.thread.join() {
            Ok(outcome) => outcome,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_frame_arrives_once_and_in_order_and_the_result_of_the_reader_is_returned() {
        let mut ahead = ReadAhead::start(|to| {
            for number in 0..100_000_u32 {
                // Frames of different lengths.
                let frame = [number.to_le_bytes(); 40];
                assert!(to.push(&frame.as_flattened()[..4 + number as usize % 150]).is_continue());
            }
            "the end"
        })
        .unwrap();
        let mut next = 0;
        while let Some(batch) = ahead.next_batch() {
            for frame in batch.frames() {
                assert_eq!(frame.len(), 4 + next as usize % 150);
                assert_eq!(frame[..4], u32::to_le_bytes(next));
                next += 1;
            }
            ahead.recycle(batch);
        }
        assert_eq!((next, ahead.finish()), (100_000, "the end"));
    }

    #[test]
    fn the_reader_stops_when_the_consumer_has_stopped() {
        let ahead = ReadAhead::start(|to| {
            let mut pushed = 0_u64;
            while to.push(&[0; 1024]).is_continue() {
                pushed += 1;
            }
            pushed
        })
        .unwrap();
        // The source never ends by itself.
        assert!(ahead.finish() < 1_000_000);
    }
}
