//! Damage that readers of a logger's files have met, for the logger's scrubber.

use journal::{JournalError, Stream};
use std::sync::{Arc, Mutex, PoisonError};

/// More reports than this wait for the scrubber's next pass.
const MAX_REPORTS: usize = 64;

/// Records that may be damaged. Clones share them.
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

    /// Reports the record that an error names, or else the one that was asked for.
    pub(crate) fn report_error(&self, stream: Stream, error: &JournalError, asked: u64) {
        self.report(stream, if let JournalError::Damaged { number, .. } = error { *number } else { asked });
    }

    /// Takes all reports.
    #[must_use]
    pub fn take(&self) -> Vec<(Stream, u64)> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
