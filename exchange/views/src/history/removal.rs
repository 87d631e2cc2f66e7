//! Removes the records of a log that are older than its retention period.

use super::records::TimedRecords;
use super::{Damaged, LogKey, RECORDS_PER_READ};
use std::io;
use store::CheckedStream;
use wire::Nanos;

/// A record's timestamp is considered implausible if it is more than this far in the future.
const MAX_CLOCK_LEAD: Nanos = Nanos(86_400 * Nanos::SECOND.0);

impl LogKey {
    /// Removes the records older than `before` from this log's stream. The newest expired record is kept, because it
    /// proves to readers that nothing after it was removed.
    ///
    /// The scan is deliberately linear. A binary search would infer the age of all earlier records from a single one, and
    /// history of the first releases has no checksums, so one zeroed page could delete half of a recent history.
    ///
    /// # Errors
    /// The store cannot be read, or its archive cannot be written.
    pub(crate) fn remove_before(self, file: &CheckedStream, before: Nanos, now: Nanos) -> io::Result<()> {
        let (stream, len) = (&file.stream, self.record_len());
        let first = stream.first_kept().max(stream.written().start).div_ceil(len);
        let (end, mut newest_old) = (file.checksums.end / len, first);
        let Some(TimedRecords { time_at, .. }) = Self::records_of(&file.name) else { return Ok(()) };
        // Most logs are shorter than the unit of removal, and need not be read.
        if file.checksums.end <= stream.first_kept() + store::archived::BLOCK_LEN {
            return Ok(());
        }
        'scan: for from in (first..end).step_by(RECORDS_PER_READ as usize) {
            let bytes = match file.read(from * len..end.min(from + RECORDS_PER_READ) * len) {
                Err(error) if Damaged::is_cause_of(&error) => continue,
                bytes => bytes?,
            };
            for (number, record) in (from..).zip(bytes.chunks_exact(len as usize)) {
                // Damaged records, and timestamps that are zero or far in the future, say nothing about age. They are
                // removed only if an expired record follows them.
                match record[time_at..].first_chunk().map_or(0, |time| u64::from_le_bytes(*time)) {
                    0 => {}
                    time if time < before.0 => newest_old = number,
                    time if time > now.saturating_add(MAX_CLOCK_LEAD).0 => {}
                    _ => break 'scan,
                }
            }
        }
        if newest_old > first { stream.remove_before(newest_old * len) } else { Ok(()) }
    }
}
