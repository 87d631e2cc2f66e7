//! Reads a history log without the state lock. All history reads go through this view, which knows the first
//! record that is available. Reading records that the node lacks, or that retention has removed, returns an
//! error and never a silently shortened list.

use super::{Damaged, KeptRecords, Record};
use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use store::{BLOCK_LEN, CheckedStream, Store};
use wire::{Nanos, Outbound};

/// The most records scanned for one page. At this limit the page is returned short, with a cursor to
/// continue.
pub const MAX_SEARCHED: usize = 100_000;
/// Records that are read at once.
pub(crate) const RECORDS_PER_READ: u64 = 256;
/// The fixed cost of a short file read, expressed as the equivalent number of sequentially read records.
const RECORDS_PER_ACCESS: u64 = 16;

/// The error for a read that needs records which this node does not have.
#[derive(Debug, thiserror::Error)]
#[error("this web node lacks that part of the history")]
pub struct MissingHistory;

impl MissingHistory {
    /// This error as an I/O error.
    pub fn error() -> io::Error {
        io::Error::other(Self)
    }

    /// Whether an error means that the node lacks history.
    pub fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// The error for a read that needs records which retention has removed.
#[derive(Debug, thiserror::Error)]
#[error(
    "this needs history that the exchange no longer keeps: the earliest time available is {0}. Ask with such a startTime. A transaction_id of the time before stays used"
)]
pub struct RemovedHistory(jiff::Timestamp);

impl RemovedHistory {
    /// Whether an error means that retention has removed history.
    pub fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

pub(super) fn read<R: Record>(bytes: &[u8]) -> Option<R> {
    R::try_read_from_bytes(bytes).ok()
}

/// A page of records with their numbers.
#[derive(Debug)]
pub struct Page<R> {
    /// The records, each with its number.
    pub records: Vec<(u64, R)>,
    /// The cursor for the next page, if there may be one. Going backwards, that page starts below this record
    /// number; going forwards, it starts at it.
    pub next: Option<u64>,
}

/// A point-in-time view of one history log.
#[derive(Debug)]
pub struct LogView<R> {
    pub(super) file: Option<CheckedStream>,
    /// The store with the records that retention has set aside.
    pub(super) store: Option<Store>,
    /// The node lacks the records before this one.
    pub(super) first: u64,
    /// All missing records come from this event or earlier ones.
    pub(super) missing_until: Outbound,
    pub(super) written: u64,
    pub(super) recent: Vec<R>,
    /// The points at which the cluster's time was set back, as (record number, new time). See
    /// [`super::History::resets`].
    pub(super) resets: Vec<(u64, Nanos)>,
    pub(super) records_read: AtomicU64,
    /// A cache of the blocks verified by the last short read, as (first record number, records). The next
    /// read is often nearby.
    pub(super) last_read: Mutex<(u64, Vec<R>)>,
}

impl<R: Record> LogView<R> {
    /// One past the number of the last record.
    pub fn end(&self) -> u64 {
        self.written + self.recent.len() as u64
    }

    /// The cost of all reads through this view so far, measured in records.
    pub fn records_read(&self) -> u64 {
        self.records_read.load(Ordering::Relaxed)
    }

    /// The number of the first record that can be read.
    pub fn begin(&self) -> u64 {
        let removed = self.file.as_ref().map_or(0, |file| file.stream.first_readable());
        removed.div_ceil(size_of::<R>() as u64).max(self.first)
    }

    /// Whether records are missing just before the first readable one. Records removed by retention do not
    /// count as missing.
    fn has_gap(&self) -> bool {
        self.first > 0 && self.begin() == self.first
    }

    /// If records are missing, the latest event that they may come from.
    pub fn missing_until(&self) -> Option<Outbound> {
        self.has_gap().then_some(self.missing_until)
    }

    /// Whether the records' numbers are temporary. This node lacks an unknown number of earlier records, so
    /// it will renumber the later ones once it has rebuilt those from the events. See
    /// [`History::begin_late`](super::History::begin_late).
    pub fn has_provisional_numbers(&self) -> bool {
        self.first == super::gaps::UNKNOWN_GAP
    }

    /// The oldest readable record, if retention has removed the ones before it. Retention always leaves one
    /// record from before the retention period, so every record within the period comes after this one.
    pub(crate) fn oldest_after_removal(&self) -> io::Result<Option<R>> {
        let begin = self.begin();
        if begin == self.first {
            return Ok(None);
        }
        // If the archive's disk is just not mounted, report the records as temporarily missing instead of
        // removed.
        if self.file.as_ref().is_some_and(|file| file.stream.is_archive_missing()) {
            return Err(MissingHistory::error());
        }
        self.get(begin)?.map(Some).ok_or_else(MissingHistory::error)
    }

    /// Why the records before [`LogView::begin`] cannot be read.
    pub fn error_before_begin(&self) -> io::Error {
        match self.oldest_after_removal() {
            Ok(Some(oldest)) => {
                let millisecond = (oldest.at().0 / Nanos::MILLI.0 + 1).cast_signed();
                let time = jiff::Timestamp::from_millisecond(millisecond);
                io::Error::other(RemovedHistory(
                    time.expect("64 bits of nanoseconds end before the year 9999"),
                ))
            }
            Ok(None) => MissingHistory::error(),
            Err(error) => error,
        }
    }

    /// Fails if the node lacks the record with this number, or retention has removed it.
    pub fn check_kept(&self, number: u64) -> io::Result<()> {
        if number < self.begin() { Err(self.error_before_begin()) } else { Ok(()) }
    }

    /// If retention has removed record `number`, returns the first readable record's number instead, for
    /// callers that can do without the removed records. Records that this node merely lacks are not skipped,
    /// so reading them still fails.
    pub fn skip_removed(&self, number: u64) -> u64 {
        if self.has_gap() { number } else { number.max(self.begin()) }
    }

    /// Reads a record that is known to have existed. If retention has removed it from the log, looks among
    /// the records that retention set aside ([`KeptRecords`]).
    ///
    /// # Errors
    /// The node lacks the record, retention has removed it, or the file cannot be read.
    pub(crate) fn require(&self, number: u64) -> io::Result<R> {
        match self.get(number)? {
            Some(record) => Ok(record),
            None if number >= self.end() => Err(MissingHistory::error()),
            None => {
                let kept = KeptRecords::of(self)?.map(|kept| kept.find(number)).transpose()?;
                kept.flatten().ok_or_else(|| self.error_before_begin())
            }
        }
    }

    /// Like [`Self::require`], but returns `None` if retention has removed the record.
    pub fn unless_removed(&self, number: u64) -> io::Result<Option<R>> {
        match self.require(number) {
            Err(error) if RemovedHistory::is_cause_of(&error) => Ok(None),
            found => found.map(Some),
        }
    }

    /// The number of the first record whose event is later than `after`.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn first_after(&self, after: Outbound, event_of: &dyn Fn(&R) -> Outbound) -> io::Result<u64> {
        let number = self.partition_point(&|record| event_of(record) > after)?;
        Ok(if after >= self.missing_until { number.max(self.first) } else { number })
    }

    /// The record with this number, or `None` if it is outside the readable range.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn get(&self, number: u64) -> io::Result<Option<R>> {
        if number < self.begin() || number >= self.end() {
            return Ok(None);
        }
        Ok(self.records(number, number + 1)?.pop())
    }

    /// Up to `count` records from number `from` on.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn range(&self, from: u64, count: u64) -> io::Result<Vec<R>> {
        self.check_kept(from)?;
        let begin = from.min(self.end());
        self.records(begin, begin.saturating_add(count).min(self.end()))
    }

    /// Reads the records `begin..end` from the file and the buffer, and applies any time resets.
    fn records(&self, begin: u64, end: u64) -> io::Result<Vec<R>> {
        self.records_read.fetch_add(end - begin, Ordering::Relaxed);
        let mut records = match &self.file {
            Some(file) if begin < end.min(self.written) => {
                self.read_file(file, begin, end.min(self.written))?
            }
            _ => Vec::new(),
        };
        let index = |number: u64| usize::try_from(number.saturating_sub(self.written)).unwrap_or(usize::MAX);
        records.extend_from_slice(&self.recent[index(begin)..index(end)]);
        for (before, time) in &self.resets {
            let earlier = (begin..*before).zip(&mut records).filter(|(_, record)| record.at() > *time);
            earlier.for_each(|(_, record)| record.set_at(*time));
        }
        Ok(records)
    }

    fn read_file(&self, file: &CheckedStream, begin: u64, end: u64) -> io::Result<Vec<R>> {
        let len = size_of::<R>() as u64;
        if (end - begin) * len > BLOCK_LEN {
            return read_records(file, begin, end);
        }
        let mut last_read = self.last_read.lock().unwrap_or_else(PoisonError::into_inner);
        if begin < last_read.0 || end > last_read.0 + last_read.1.len() as u64 {
            self.records_read.fetch_add(RECORDS_PER_ACCESS, Ordering::Relaxed);
            let first = (begin * len / BLOCK_LEN * BLOCK_LEN).div_ceil(len).max(self.first).min(begin);
            let last = ((end * len).next_multiple_of(BLOCK_LEN) / len).min(self.written);
            *last_read = (first, read_records(file, first, last)?);
        }
        Ok(last_read.1[(begin - last_read.0) as usize..(end - last_read.0) as usize].to_vec())
    }

    /// Visits the records before number `below`, newest first, until `visit` breaks.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) fn visit_newest(
        &self,
        below: u64,
        visit: &mut dyn FnMut(u64, &R) -> ControlFlow<()>,
    ) -> io::Result<()> {
        let mut end = below.min(self.end());
        while end > self.begin() {
            let begin = end.saturating_sub(RECORDS_PER_READ).max(self.begin());
            for (number, record) in
                (begin..end).zip(self.records(begin, end)?).collect::<Vec<_>>().iter().rev()
            {
                if visit(*number, record).is_break() {
                    return Ok(());
                }
            }
            end = begin;
        }
        Ok(())
    }

    /// A page of the records that match `is_asked`, newest first, from below record number `below` back to
    /// time `start`. Records that `belong_together` count as one towards `limit` and stay on the same page.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn page(
        &self,
        below: u64,
        limit: usize,
        start: Nanos,
        is_asked: &dyn Fn(&R) -> bool,
        belong_together: &dyn Fn(&R, &R) -> bool,
    ) -> io::Result<Page<R>> {
        self.check_kept(below.min(self.end()).saturating_sub(1))?;
        // A page that reaches missing or removed records must not look like the last one. Give it a cursor,
        // so that the next request gets the error.
        let mut next = Some(self.begin()).filter(|begin| *begin > 0);
        let (mut records, mut count, mut searched) = (Vec::<(u64, R)>::new(), 0, 0);
        self.visit_newest(below, &mut |number, record| {
            searched += 1;
            if record.at() < start {
                next = None;
                return ControlFlow::Break(());
            }
            if is_asked(record) {
                let is_new = records.last().is_none_or(|(_, last)| !belong_together(last, record));
                count += usize::from(is_new);
                if count <= limit {
                    records.push((number, *record));
                }
            }
            if count > limit || searched >= MAX_SEARCHED {
                next = Some(number + u64::from(count > limit));
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        Ok(Page { records, next })
    }

    /// A page of the records that match `is_asked`, oldest first, from record number `from` up to but
    /// excluding time `end`. Records are grouped as in [`Self::page`].
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn page_forward(
        &self,
        from: u64,
        limit: usize,
        end: Nanos,
        is_asked: &dyn Fn(&R) -> bool,
        belong_together: &dyn Fn(&R, &R) -> bool,
    ) -> io::Result<Page<R>> {
        self.check_kept(from)?;
        let (mut records, mut previous, mut count) = (Vec::<(u64, R)>::new(), None, 0);
        let mut number = from;
        while number < self.end() {
            for record in self.records(number, self.end().min(number + RECORDS_PER_READ))? {
                if record.at() >= end {
                    return Ok(Page { records, next: None });
                }
                let is_asked = is_asked(&record);
                let is_new = |last: &R| !belong_together(last, &record);
                count += usize::from(is_asked && records.last().is_none_or(|(_, last)| is_new(last)));
                let has_searched_enough = number - from >= MAX_SEARCHED as u64;
                if count > limit || has_searched_enough && previous.as_ref().is_some_and(is_new) {
                    return Ok(Page { records, next: Some(number) });
                }
                if is_asked {
                    records.push((number, record));
                }
                (previous, number) = (Some(record), number + 1);
            }
        }
        Ok(Page { records, next: None })
    }

    /// The first record that matches `is_searched` among the `count` records starting at `from`.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn find_from(
        &self,
        from: u64,
        count: u64,
        is_searched: &dyn Fn(&R) -> bool,
    ) -> io::Result<Option<R>> {
        let (mut begin, last) = (from.max(self.begin()), from.saturating_add(count).min(self.end()));
        while begin < last {
            let end = last.min(begin + RECORDS_PER_READ);
            if let Some(found) = self.records(begin, end)?.into_iter().find(is_searched) {
                return Ok(Some(found));
            }
            begin = end;
        }
        self.check_kept(from).map(|()| None)
    }

    /// Binary search for the first record that satisfies `is_behind`, which must be false for all earlier
    /// records and true for all later ones. If even the first readable record satisfies it, the true result
    /// may be an earlier record that is missing or removed. In that case, returns the number of the last
    /// unreadable record, so that reading from there fails instead of silently skipping records.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn partition_point(&self, is_behind: &dyn Fn(&R) -> bool) -> io::Result<u64> {
        let begin = self.begin();
        let (mut low, mut high) = (begin, self.end());
        while low < high {
            let (middle, record) = self.readable_near_middle(low, high)?;
            if is_behind(&record) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        Ok(if low == begin { low.saturating_sub(1) } else { low })
    }

    /// Picks a pivot for the binary search: the middle record, or a nearby one if the middle is corrupt.
    /// Corruption then fails only the searches whose result lies near it.
    fn readable_near_middle(&self, low: u64, high: u64) -> io::Result<(u64, R)> {
        let (middle, step) = (low + (high - low) / 2, (BLOCK_LEN / size_of::<R>() as u64).max(1));
        let read = |number: u64| self.records(number, number + 1).map(|records| (number, records[0]));
        read(middle).or_else(|error| {
            let distances = std::iter::successors(Some(step), |distance| distance.checked_mul(2));
            let near =
                distances.take_while(|distance| Damaged::is_cause_of(&error) && *distance < high - low);
            let mut others = near.flat_map(|distance| [middle + distance, middle.saturating_sub(distance)]);
            let found = others.find_map(|number| (low..high).contains(&number).then(|| read(number).ok())?);
            found.ok_or(error)
        })
    }
}

impl LogView<u8> {
    /// Reads a small value from anywhere in a log of bytes. Unlike [`Self::range`], it does not decode
    /// the whole block, which would be wasted on reads that are far apart.
    ///
    /// # Errors
    /// The node lacks the bytes, or the file cannot be read.
    pub(crate) fn value_at<T: zerocopy::FromBytes>(&self, offset: u64) -> io::Result<T> {
        let len = size_of::<T>() as u64;
        let bytes = match &self.file {
            Some(file) if offset >= self.first && offset + len <= self.written => {
                // Linked records often lie in the same block, and each read verifies a whole one.
                let mut last_read = self.last_read.lock().unwrap_or_else(PoisonError::into_inner);
                if offset < last_read.0 || offset + len > last_read.0 + last_read.1.len() as u64 {
                    self.records_read.fetch_add(RECORDS_PER_ACCESS, Ordering::Relaxed);
                    let first = (offset / BLOCK_LEN * BLOCK_LEN).max(self.first);
                    *last_read = (
                        first,
                        file.read(first..(offset + len).next_multiple_of(BLOCK_LEN).min(self.written))?,
                    );
                }
                self.records_read.fetch_add(1, Ordering::Relaxed);
                last_read.1[(offset - last_read.0) as usize..][..len as usize].to_vec()
            }
            _ => self.range(offset, len)?,
        };
        T::read_from_bytes(&bytes).map_err(|_| MissingHistory::error())
    }
}

fn read_records<R: Record>(file: &CheckedStream, begin: u64, end: u64) -> io::Result<Vec<R>> {
    let len = size_of::<R>() as u64;
    let bytes = file.read(begin * len..end * len)?;
    let records: Vec<R> = bytes.chunks_exact(size_of::<R>()).filter_map(read).collect();
    if records.len() as u64 == end - begin {
        Ok(records)
    } else {
        Err(io::Error::new(io::ErrorKind::InvalidData, "a record of the history is damaged"))
    }
}
