//! Tells readers on other threads where recent records begin.
//!
//! Records vary in length, so a reader can find one only by walking its segment from a known record. After a
//! failover, clients wait for the last few events of the journal, and walking a whole segment to reach them
//! takes tens of milliseconds. The writer therefore shares the offsets of some recent records. They are hints:
//! a reader checks the record that it finds there, and can always start at the segment's header instead.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The writer adds a landmark about this many times per segment.
const LANDMARKS_PER_SEGMENT: usize = 256;

/// Where a written record begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Landmark {
    /// The number of the first record of the segment.
    pub(crate) segment: u64,
    /// The number of the record.
    pub(crate) number: u64,
    /// The record's offset in the segment.
    pub(crate) offset: u64,
}

/// The offsets of some recent records of a journal. Clones share them. The default has none.
#[derive(Clone, Debug, Default)]
pub struct Landmarks(Arc<Mutex<VecDeque<Landmark>>>);

impl Landmarks {
    /// Notes that `len` bytes of records were written at `start`, in a segment of `segment_len` bytes.
    #[inline]
    pub(crate) fn handle_written(&self, start: Landmark, len: usize, segment_len: usize) {
        let spacing = (segment_len / LANDMARKS_PER_SEGMENT).next_power_of_two() as u64;
        if (start.offset ^ (start.offset + len as u64)) < spacing {
            return;
        }
        // The writer must not wait for a reader, whose thread has a lower priority.
        if let Ok(mut landmarks) = self.0.try_lock() {
            if landmarks.len() == LANDMARKS_PER_SEGMENT {
                landmarks.pop_front();
            }
            landmarks.push_back(start);
        }
    }

    /// Removes all landmarks, before the journal is truncated.
    pub(crate) fn clear(&self) {
        self.lock().clear();
    }

    /// Returns landmarks of one segment, newest first. The distance between them doubles with their age, so
    /// a search for a recent record reads little, and a search for an old one makes only a few attempts.
    pub(crate) fn of_segment(&self, segment: u64) -> Vec<Landmark> {
        let landmarks = self.lock();
        let newest_first = (1_usize..).zip(landmarks.iter().rev());
        let chosen = newest_first.filter(|(age, it)| age.is_power_of_two() && it.segment == segment);
        chosen.map(|(_, landmark)| *landmark).collect()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Landmark>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
