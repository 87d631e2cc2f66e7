//! Datagrams that have arrived together, in memory that all their readers in a process borrow.

use crate::transport::ShowShared;
use crate::verdict::Verdict;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

/// The most batches that a writer follows until their readers have released them. It leaves earlier ones to the allocator.
const MAX_LENT: usize = 256;
/// The most released batches that it keeps, and the bytes of memory for each. Some may have more while others have less: a reader
/// that is behind fills large ones, and has the least time to allocate them again.
const MAX_SPARE: usize = 64;
const MAX_SPARE_BYTES: usize = 128 << 10;

/// Datagrams, end to end.
#[derive(Debug, Default)]
pub(crate) struct Datagrams {
    bytes: Vec<u8>,
    /// Sender, length and verdict of each.
    entries: Vec<(SocketAddr, usize, Verdict)>,
}

impl Datagrams {
    pub(crate) fn push(&mut self, from: SocketAddr, datagram: &[u8], verdict: Verdict) {
        self.bytes.extend_from_slice(datagram);
        self.entries.push((from, datagram.len(), verdict));
    }

    /// Its size in bytes.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len() + size_of::<Self>() + size_of_val(&self.entries[..])
    }

    /// Passes on each datagram, and returns their number.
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

/// The batches of one writer. The memory of one is used again when all readers have released it.
#[derive(Debug, Default)]
pub(crate) struct DatagramPool {
    /// The oldest first.
    lent: VecDeque<Arc<Datagrams>>,
    /// The last one is the most likely to be in the caches.
    spare: Vec<Arc<Datagrams>>,
}

impl DatagramPool {
    /// A batch with what `fill` writes.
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
