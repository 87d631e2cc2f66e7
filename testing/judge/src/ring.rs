//! The queue of reports to the harness's thread: one writer, one reader, wait-free while it is not full.
//!
//! It has a power of two of cells of half a cache line. A report takes one cell; a trade, which names two
//! orders, takes two. The writer owns the cells from `head` (read) on, the reader those up to `tail`
//! (written). Each side publishes its counter, which never wraps, with release, and reads the other one with
//! acquire. The writer publishes after [`PUBLISH_BATCH`] cells and on flush, so the reader takes the cache line of
//! `tail` from the writer once a batch, not once a report.

#![allow(unsafe_code)]

use crate::messages::{Report, ReportKind};
use std::cell::{Cell, UnsafeCell};
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Cells between two publications.
const PUBLISH_BATCH: usize = 128;

/// How many cells ahead of the writer a cache line is prefetched. The reader used it last, or it is not in
/// any cache.
const PREFETCH_CELLS: usize = 64;

/// Half a cache line. The second cell of a trade holds the taker in `order`.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(32))]
struct PackedReport {
    kind: ReportKind,
    side: u8,
    quantity: u32,
    sequence: u64,
    /// The order; in a trade the maker.
    order: u64,
    price: i64,
}

const _: () = assert!(size_of::<PackedReport>() == 32);

struct RingCell(UnsafeCell<PackedReport>);

/// Keeps the data of both threads on different cache lines, also against the adjacent-line prefetcher.
#[repr(align(128))]
struct CacheLinePadded<T>(T);

/// State that only the writer touches.
struct Writer {
    tail: Cell<usize>,
    published: Cell<usize>,
    /// The reader's counter as last read.
    head: Cell<usize>,
}

/// A queue of reports. One thread calls `push` and `flush`, one other thread `drain`.
pub(crate) struct Ring {
    writer: CacheLinePadded<Writer>,
    tail: CacheLinePadded<AtomicUsize>,
    head: CacheLinePadded<AtomicUsize>,
    cells: Box<[RingCell]>,
}

// SAFETY: what is not atomic is used by one thread alone (the writer's counters) or by one at a time (a cell, handed over
// by the release of one counter and the acquire of the other); the unsafe calls say which thread may make them.
unsafe impl Sync for Ring {}

impl Ring {
    /// A ring for at least `capacity` reports of any type, with its memory already touched.
    pub(crate) fn new(capacity: u32) -> Self {
        let cells = (2 * capacity as usize).max(4 * PUBLISH_BATCH).next_power_of_two();
        let empty = PackedReport {
            kind: ReportKind::OrderAck,
            side: 0,
            quantity: 0,
            sequence: 0,
            order: 0,
            price: 0,
        };
        Self {
            writer: CacheLinePadded(Writer {
                tail: Cell::new(0),
                published: Cell::new(0),
                head: Cell::new(0),
            }),
            tail: CacheLinePadded(AtomicUsize::new(0)),
            head: CacheLinePadded(AtomicUsize::new(0)),
            cells: std::iter::repeat_with(|| RingCell(UnsafeCell::new(empty))).take(cells).collect(),
        }
    }

    #[inline(always)]
    fn cell(&self, at: usize) -> *mut PackedReport {
        self.cells[at & (self.cells.len() - 1)].0.get()
    }

    /// Appends a report. Returns false if the ring is full.
    ///
    /// # Safety
    ///
    /// Only ever called by the one thread that writes.
    #[inline(always)]
    pub(crate) unsafe fn push(&self, report: Report) -> bool {
        let Writer { tail, published, head } = &self.writer.0;
        let at = tail.get();
        if at + 2 - head.get() > self.cells.len() {
            head.set(self.head.0.load(Ordering::Acquire));
            if at + 2 - head.get() > self.cells.len() {
                self.publish(at, published);
                return false;
            }
        }
        let Report { kind, side, sequence, order, price, quantity, maker, taker, .. } = report;
        let mut next = at + 1;
        let first = if kind == ReportKind::Trade { maker } else { order };
        let packed = PackedReport { kind, side, quantity, sequence, order: first, price };
        // SAFETY: these cells are the writer's: the reader reads below the published tail, which is at most `at`, and has
        // passed their previous content, since `head` (read with acquire) leaves room for both. There is one writer.
        unsafe { self.cell(at).write(packed) };
        if kind == ReportKind::Trade {
            // SAFETY: as above.
            unsafe { (&raw mut (*self.cell(next)).order).write(taker) };
            next += 1;
        }
        tail.set(next);
        #[cfg(target_arch = "x86_64")]
        {
            use std::arch::x86_64::{_MM_HINT_ET0, _mm_prefetch};
            // SAFETY: a hint, which reads and writes nothing.
            unsafe { _mm_prefetch::<_MM_HINT_ET0>(self.cell(next + PREFETCH_CELLS).cast()) };
        }
        if next - published.get() >= PUBLISH_BATCH {
            self.publish(next, published);
        }
        true
    }

    #[inline(always)]
    fn publish(&self, tail: usize, published: &Cell<usize>) {
        self.tail.0.store(tail, Ordering::Release);
        published.set(tail);
    }

    /// Publishes all appended reports.
    ///
    /// # Safety
    ///
    /// Only ever called by the one thread that writes.
    pub(crate) unsafe fn flush(&self) {
        self.publish(self.writer.0.tail.get(), &self.writer.0.published);
    }

    /// Moves as many reports to `out` as there are and fit, and returns their number.
    ///
    /// # Safety
    ///
    /// Only ever called by the one thread that reads.
    pub(crate) unsafe fn drain(&self, out: &mut [MaybeUninit<Report>]) -> usize {
        let mut head = self.head.0.load(Ordering::Relaxed);
        let tail = self.tail.0.load(Ordering::Acquire);
        let mut count = 0;
        for to in out {
            if head == tail {
                break;
            }
            // SAFETY: the cell was written before `tail` was published, and the writer leaves it alone until `head` has
            // passed it. There is one reader.
            let PackedReport { kind, side, quantity, sequence, order, price } = unsafe { *self.cell(head) };
            head += 1;
            if kind == ReportKind::Trade {
                // SAFETY: as above: both cells of a trade are published at once.
                let taker = unsafe { (&raw const (*self.cell(head)).order).read() };
                head += 1;
                to.write(Report::trade(sequence, price, quantity, order, taker));
            } else {
                to.write(Report::of(kind, sequence, order, side, price, quantity));
            }
            count += 1;
        }
        self.head.0.store(head, Ordering::Release);
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The `n`th report; every third one is a trade.
    fn report(n: u64) -> Report {
        let price = -n.cast_signed();
        match n % 3 {
            0 => Report::trade(n, price, n as u32, n + 1, n + 2),
            1 => Report::of(ReportKind::OrderAck, n, n + 1, 1, price, u32::MAX),
            _ => Report::of(ReportKind::CancelReject, n, u64::MAX, 0, 0, 0),
        }
    }

    /// Drains what there is, as one reader; returns how many there were, each checked against its number.
    fn drain(ring: &Ring, from: u64, most: usize) -> u64 {
        let mut out = vec![MaybeUninit::uninit(); most];
        // SAFETY: each test has one reader.
        let count = unsafe { ring.drain(&mut out) };
        for (n, drained) in (from..).zip(&out[..count]) {
            // SAFETY: `drain` wrote this many.
            assert_eq!(unsafe { drained.assume_init() }, report(n));
        }
        count as u64
    }

    #[test]
    fn reports_arrive_in_order_at_another_thread_over_many_laps() {
        const REPORTS: u64 = 200_000;
        let ring = Ring::new(300);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for n in 0..REPORTS {
                    // SAFETY: the one writer.
                    while !unsafe { ring.push(report(n)) } {
                        std::hint::spin_loop();
                    }
                }
                // SAFETY: the one writer.
                unsafe { ring.flush() };
            });
            let mut drained = 0;
            while drained < REPORTS {
                drained += drain(&ring, drained, 1 + (drained % 256) as usize);
            }
            assert_eq!(drain(&ring, REPORTS, 1), 0);
        });
    }

    #[test]
    fn pushed_reports_are_visible_after_a_full_batch_or_a_flush() {
        let ring = Ring::new(1000);
        // SAFETY: this test is writer and reader on one thread.
        assert!(unsafe { ring.push(report(0)) });
        assert_eq!(drain(&ring, 0, 10), 0);
        // SAFETY: as above.
        unsafe { ring.flush() };
        assert_eq!(drain(&ring, 0, 10), 1);
        for n in 1..=PUBLISH_BATCH as u64 {
            // SAFETY: as above.
            assert!(unsafe { ring.push(report(n)) });
        }
        assert!(drain(&ring, 1, 1000) >= 3 * PUBLISH_BATCH as u64 / 4);
    }

    #[test]
    fn a_full_ring_accepts_nothing_and_keeps_all_its_reports() {
        let ring = Ring::new(500);
        let mut held = 0;
        // SAFETY: this test is writer and reader on one thread.
        while unsafe { ring.push(report(held)) } {
            held += 1;
        }
        assert!(held >= 500, "room for as many as were asked for: {held}");
        assert_eq!(drain(&ring, 0, 1), 1);
        assert_eq!(drain(&ring, 1, 10_000), held - 1);
    }
}
