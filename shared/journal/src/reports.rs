//! Finds the events of individual client sessions in a journal of events, while it is being written.

use crate::error::JournalError;
use crate::files;
use crate::header::Stream;
use crate::history::{Piece, SegmentCursor, SegmentFile};
use crate::landmarks::Landmarks;
use crate::report_reader::{ResumePoint, events};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use wire::{Event, Outbound, ReportSeq, SessionId};

/// A range of one client session's events, identified by their per-session report numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReportRange {
    /// The client session.
    pub session: SessionId,
    /// The exclusive lower bound of the range.
    pub behind: ReportSeq,
    /// The inclusive upper bound of the range.
    pub upto: ReportSeq,
}

/// The number of the last event in a journal; 0 if it is empty.
///
/// # Errors
/// A file cannot be read, or does not hold the next record.
pub fn last_event(dir: &Path) -> Result<Outbound, JournalError> {
    Landmarks::default().last_event(dir)
}

/// Returns those events in the `wanted` ranges that the journal holds, concatenated in journal order.
///
/// The search runs backwards from the newest segment. Each session's report numbers have no gaps, so it can
/// stop as soon as it has found the start of every range.
///
/// # Errors
/// A file cannot be read, or does not hold the next record.
pub fn reports(dir: &Path, wanted: &[ReportRange]) -> Result<Vec<u8>, JournalError> {
    Landmarks::default().reports(dir, wanted)
}

/// For each session, the report numbers still to be found, as (exclusive start, inclusive end).
type Missing = BTreeMap<SessionId, (ReportSeq, ReportSeq)>;

impl Landmarks {
    /// Returns the same as [`last_event`] for the journal that has these landmarks, but reads less.
    ///
    /// # Errors
    /// A file cannot be read, or does not hold the next record.
    pub fn last_event(&self, dir: &Path) -> Result<Outbound, JournalError> {
        let Some(newest) = files::firsts(dir)?.pop_last() else { return Ok(Outbound(0)) };
        let Some(segment) = SegmentFile::open(dir, newest, Stream::Events)? else { return Ok(Outbound(0)) };
        let mut cursor = SegmentCursor::to_the_end(segment, dir);
        if let Some(landmark) = self.of_segment(newest).first() {
            cursor.move_to(*landmark)?;
        }
        cursor.skip(&mut Piece::new(), u64::MAX)?;
        Ok(Outbound(cursor.next() - 1))
    }

    /// Returns the same as [`reports()`] for the journal that has these landmarks, but reads less if the
    /// events are recent.
    ///
    /// # Errors
    /// A file cannot be read, or does not hold the next record.
    pub fn reports(&self, dir: &Path, wanted: &[ReportRange]) -> Result<Vec<u8>, JournalError> {
        self.search(dir, wanted, &mut BTreeMap::new())
    }

    /// Like [`Landmarks::reports`], but also adds to `ends` where each range ends.
    pub(crate) fn search(
        &self,
        dir: &Path,
        wanted: &[ReportRange],
        ends: &mut BTreeMap<SessionId, ResumePoint>,
    ) -> Result<Vec<u8>, JournalError> {
        let mut missing: Missing = wanted
            .iter()
            .filter(|reports| reports.behind < reports.upto)
            .map(|reports| (reports.session, (reports.behind, reports.upto)))
            .collect();
        let mut found: Vec<Vec<u8>> = Vec::new();
        let mut piece = Piece::new();
        for first in files::firsts(dir)?.into_iter().rev() {
            if missing.is_empty() {
                break;
            }
            let Some(segment) = SegmentFile::open(dir, first, Stream::Events)? else { break };
            let (mut cursor, mut last) = (SegmentCursor::to_the_end(segment, dir), u64::MAX);
            for landmark in self.of_segment(first) {
                if !missing.is_empty() && cursor.move_to(landmark)? {
                    found.push(find_up_to(&mut cursor, last, &mut missing, ends, &mut piece)?);
                    last = landmark.number - 1;
                }
            }
            cursor.rewind();
            found.push(find_up_to(&mut cursor, last, &mut missing, ends, &mut piece)?);
        }
        found.reverse();
        Ok(found.concat())
    }
}

/// Returns the wanted events from the cursor up to record `last` or the end of the segment, and shrinks or
/// removes their ranges in `missing`.
fn find_up_to(
    cursor: &mut SegmentCursor,
    last: u64,
    missing: &mut Missing,
    ends: &mut BTreeMap<SessionId, ResumePoint>,
    piece: &mut Piece,
) -> Result<Vec<u8>, JournalError> {
    let mut found = Vec::new();
    let mut lowest: BTreeMap<SessionId, ReportSeq> = BTreeMap::new();
    // The sessions for which the scan has reached the end of the wanted range. Once that holds for all of
    // them, the rest of the segment is skipped. Without this shortcut, a long resend, which fetches many
    // small ranges, would read all newer segments in full for each range.
    let mut passed = BTreeSet::new();
    while passed.len() < missing.len()
        && let start = cursor.position()
        && cursor.read(piece, last)?
    {
        for (number, event) in events(piece) {
            let (session, report) = wire::event::addressee(event);
            if let Some((behind, upto)) = missing.get(&session)
                && *behind < report
                && report <= *upto
            {
                // Skip a damaged event. The receiver can detect the gap in the report numbers.
                if Event::read(event).is_ok() {
                    found.extend_from_slice(event);
                }
                lowest.entry(session).or_insert(report);
                if report == *upto {
                    ends.entry(session).or_insert(ResumePoint::new(report, number, start));
                }
            }
            // Once a session's report number reaches the end of its wanted range, no wanted event can follow
            // in this segment. Do not conclude that from a very high number: report numbers wrap around to 1
            // at `ReportSeq::LIMIT`, so lower ones may still follow.
            if missing.get(&session).is_some_and(|(_, upto)| report >= *upto)
                && report.0 < ReportSeq::LIMIT.0 / 2
            {
                passed.insert(session);
            }
        }
    }
    for (session, lowest) in lowest {
        let (behind, _) = missing[&session];
        if lowest == behind.next() {
            missing.remove(&session);
        } else {
            missing.insert(session, (behind, ReportSeq(lowest.0 - 1)));
        }
    }
    Ok(found)
}
