//! Passes reports of corrupt records from the readers of a logger's files to its scrubber.

use journal::{JournalError, Stream};
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum number of queued reports of corrupt records. Further reports are dropped, and the scrubber
/// finds those records in its next regular pass.
const MAX_REPORTS: usize = 64;

/// A queue of records suspected to be corrupt. Clones share the same queue.
#[derive(Clone, Debug, Default)]
pub struct DamageReports(Arc<Mutex<Vec<(Stream, u64)>>>);

impl DamageReports {
    /// Reports the record with this number.
    pub fn report(&self, stream: Stream, number: u64) {
        let mut reports = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if reports.len() < MAX_REPORTS && !reports.contains(&(stream, number)) {
            reports.push((stream, number));
        }
    }

    /// Reports the record named in `error`, or the requested record `asked` if the error names none.
    pub(crate) fn report_error(&self, stream: Stream, error: &JournalError, asked: u64) {
        self.report(stream, if let JournalError::Damaged { number, .. } = error { *number } else { asked });
    }

    /// Takes all reports.
    #[must_use]
    pub fn take(&self) -> Vec<(Stream, u64)> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
