//! Pooled, reference-counted batches of datagrams, which all readers in a process share without copying.

use crate::transport::ShowShared;
use crate::verdict::Verdict;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

/// The maximum number of in-use batches that a pool tracks for reuse. Older ones are simply freed when their
/// last reader drops them.
const MAX_LENT: usize = 256;
/// The maximum number of free batches that a pool keeps for reuse, and the average memory allowed for each.
/// Individual batches may exceed the average: a reader that is falling behind needs large batches, and
/// reallocating them would slow it down further.
const MAX_SPARE: usize = 64;
const MAX_SPARE_BYTES: usize = 128 << 10;

/// Datagrams, end to end.
#[derive(Debug, Default)]
pub(crate) struct Datagrams {
    bytes: Vec<u8>,
    /// The sender, length and cached validation results of each datagram.
    entries: Vec<(SocketAddr, usize, Verdict)>,
}

impl Datagrams {
    pub(crate) fn push(&mut self, from: SocketAddr, datagram: &[u8], verdict: Verdict) {
        self.bytes.extend_from_slice(datagram);
        self.entries.push((from, datagram.len(), verdict));
    }

    /// The batch's size in bytes, including bookkeeping.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len() + size_of::<Self>() + size_of_val(&self.entries[..])
    }

    /// Calls `show` for each datagram and returns the count.
    pub(crate) fn show(&self, show: ShowShared<'_>) -> usize {
        let mut bytes = &self.bytes[..];
        for (from, length, verdict) in &self.entries {
            let (datagram, rest) = bytes.split_at(*length);
            bytes = rest;
            show(*from, datagram, verdict);
        }
        self.entries.len()
    }
}

/// One writer's pool of batches. A batch is recycled once all readers have dropped it.
#[derive(Debug, Default)]
pub(crate) struct DatagramPool {
    /// Batches that readers may still hold, oldest first.
    lent: VecDeque<Arc<Datagrams>>,
    /// Free batches, reused LIFO because the most recent is likeliest to be in the CPU cache.
    spare: Vec<Arc<Datagrams>>,
}

impl DatagramPool {
    /// Takes an empty batch from the pool, fills it with `fill` and returns it.
    pub(crate) fn write(&mut self, fill: impl FnOnce(&mut Datagrams)) -> &Arc<Datagrams> {
        let is_released = |batch: &Arc<Datagrams>| Arc::strong_count(batch) == 1;
        while self.lent.len() == MAX_LENT || self.lent.front().is_some_and(is_released) {
            let oldest =
                self.lent.pop_front().filter(|batch| is_released(batch) && self.spare.len() < MAX_SPARE);
            self.spare.extend(oldest);
        }
        let mut batch = self.spare.pop().unwrap_or_default();
        let datagrams = Arc::get_mut(&mut batch).expect("no reader has it");
        datagrams.entries.clear();
        datagrams.bytes.clear();
        if datagrams.bytes.capacity() > MAX_SPARE_BYTES {
            let others: usize = self.spare.iter().map(|other| other.bytes.capacity()).sum();
            datagrams
                .bytes
                .shrink_to((MAX_SPARE * MAX_SPARE_BYTES).saturating_sub(others).max(MAX_SPARE_BYTES));
        }
        fill(datagrams);
        self.lent.push_back(batch);
        self.lent.back().expect("it was just added")
    }
}
