//! Reads client sessions' backlogs forwards.
//!
//! A gateway fetches a long backlog in many small ranges. The journal has no index by session, so the first
//! range takes a [backward search](crate::reports()) through everything newer. Repeating that search for each
//! range would make a session fall further behind the more it lags. The reader therefore leaves a *resume
//! point* where a range ends, and continues from there.
//!
//! A resume point is only a shortcut. Whenever it does not lead to the whole range, the backward search
//! decides.

use crate::error::JournalError;
use crate::header::Stream;
use crate::history::{Piece, SegmentCursor, SegmentFile};
use crate::landmarks::{Landmark, Landmarks};
use crate::reports::ReportRange;
use crate::segment::padded_len;
use std::collections::BTreeMap;
use std::path::Path;
use wire::{Event, Outbound, ReportSeq, SessionId, prelude};

/// A resume point is dropped if the journal has grown by this many events since its last use. The session has
/// probably caught up, and its next range is found sooner from the end.
const MAX_IDLE_EVENTS: u64 = 1 << 20;
/// The size of one read. A range begins in the piece in which the previous one ended, so that piece is read
/// twice.
const READ_LEN: usize = 64 << 10;

/// The last event of a range that was read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResumePoint {
    report: ReportSeq,
    /// The event's number in the journal.
    number: u64,
    /// A record at or shortly before the event.
    start: Landmark,
    /// The session's report numbers do not restart between the event and this record.
    checked: Landmark,
    /// The journal's last event when the resume point was last used.
    used_at: Outbound,
}

impl ResumePoint {
    pub(crate) fn new(report: ReportSeq, number: u64, start: Landmark) -> Self {
        Self { report, number, start, checked: start, used_at: Outbound(0) }
    }
}

/// Finds sessions' events for one client. It must be replaced by a new one if the journal is truncated.
#[derive(Debug, Default)]
pub struct ReportReader {
    points: BTreeMap<SessionId, ResumePoint>,
}

/// A range that is being read forwards.
struct Reading {
    range: ReportRange,
    point: ResumePoint,
    /// Where the next piece begins.
    next: Landmark,
    events: Vec<u8>,
}

impl ReportReader {
    /// Returns the same events as [`Landmarks::reports`], with each session's in order. `last` is the
    /// journal's last event, and each session may appear only once in `wanted`.
    ///
    /// # Errors
    /// A file cannot be read, or does not hold the next record.
    pub fn reports(
        &mut self,
        dir: &Path,
        landmarks: &Landmarks,
        last: Outbound,
        wanted: &[ReportRange],
    ) -> Result<Vec<u8>, JournalError> {
        self.points.retain(|_, point| last.0.saturating_sub(point.used_at.0) <= MAX_IDLE_EVENTS);
        let mut readings = BTreeMap::new();
        for &range in wanted {
            let point = self.points.remove(&range.session);
            // Another logger may have served the ranges since the resume point.
            if let Some(point) = point.filter(|it| it.report <= range.behind && range.behind < range.upto) {
                readings
                    .insert(range.session, Reading { range, point, next: point.checked, events: Vec::new() });
            }
        }
        let (mut found, mut ends) = (Vec::new(), BTreeMap::new());
        if !readings.is_empty() {
            let piece = &mut Piece::with_read_len(READ_LEN);
            // The backward search reports damage, if the range needs the damaged records.
            let complete = drop_renumbered(dir, last, &mut readings, piece)
                .and_then(|()| read_forwards(dir, readings, piece));
            for reading in complete.into_iter().flatten() {
                found.extend(reading.events);
                ends.insert(reading.range.session, reading.point);
            }
        }
        let others: Vec<_> =
            wanted.iter().filter(|range| !ends.contains_key(&range.session)).copied().collect();
        found.extend(landmarks.search(dir, &others, &mut ends)?);
        self.points
            .extend(ends.into_iter().map(|(session, end)| (session, ResumePoint { used_at: last, ..end })));
        Ok(found)
    }
}

/// Removes the sessions whose report numbers have restarted since their resume point, because their range
/// means the new numbers. This reads only what has been written since the previous check.
fn drop_renumbered(
    dir: &Path,
    last: Outbound,
    readings: &mut BTreeMap<SessionId, Reading>,
    piece: &mut Piece,
) -> Result<(), JournalError> {
    let Some(mut at) = earliest(readings) else { return Ok(()) };
    while at.number <= last.0 {
        // Without this check, no resume point can be trusted.
        let Some(end) = read_piece(dir, at, piece)? else {
            readings.clear();
            break;
        };
        for (number, event) in events(piece) {
            let (session, report) = wire::event::addressee(event);
            let is_repeated =
                |it: &Reading| number > it.point.number && (1..=it.point.report.0).contains(&report.0);
            if readings.get(&session).is_some_and(is_repeated) {
                readings.remove(&session);
            }
        }
        at = end;
    }
    for reading in readings.values_mut() {
        (reading.point.checked, reading.next) = (at, reading.point.start);
    }
    Ok(())
}

/// Returns the readings whose whole range follows their resume point, without a gap and undamaged. Sessions
/// that are at the same place share a read, and the records between distant ones are skipped.
fn read_forwards(
    dir: &Path,
    mut readings: BTreeMap<SessionId, Reading>,
    piece: &mut Piece,
) -> Result<Vec<Reading>, JournalError> {
    let mut complete = Vec::new();
    while let Some(start) = earliest(&readings)
        && let Some(end) = read_piece(dir, start, piece)?
    {
        for (number, event) in events(piece) {
            let (session, report) = wire::event::addressee(event);
            let is_unread = |it: &&mut Reading| number > it.point.number && report != ReportSeq(0);
            let Some(reading) = readings.get_mut(&session).filter(is_unread) else { continue };
            if report != reading.point.report.next() || Event::read(event).is_err() {
                readings.remove(&session);
                continue;
            }
            reading.point = ResumePoint { report, number, start, ..reading.point };
            if report > reading.range.behind {
                reading.events.extend_from_slice(event);
            }
            if report == reading.range.upto {
                complete.extend(readings.remove(&session));
            }
        }
        readings.values_mut().filter(|it| it.next.number < end.number).for_each(|it| it.next = end);
    }
    Ok(complete)
}

fn earliest(readings: &BTreeMap<SessionId, Reading>) -> Option<Landmark> {
    readings.values().map(|reading| reading.next).min_by_key(|next| next.number)
}

/// Reads some records from `start` on, and returns where they end. Returns `None` at the end of the journal.
fn read_piece(dir: &Path, start: Landmark, piece: &mut Piece) -> Result<Option<Landmark>, JournalError> {
    // A segment is named after its first record, so the second name is that of the following segment.
    for first in [start.segment, start.number] {
        let Some(segment) = SegmentFile::open(dir, first, Stream::Events)? else { continue };
        let mut cursor = SegmentCursor::to_the_end(segment, dir);
        if first == start.segment {
            cursor.return_to(start);
        }
        if cursor.read(piece, u64::MAX)? {
            return Ok(Some(cursor.position()));
        }
    }
    Ok(None)
}

/// The events of a piece, each with its number.
pub(crate) fn events(piece: &Piece) -> impl Iterator<Item = (u64, &[u8])> {
    let mut rest = piece.messages();
    std::iter::from_fn(move || {
        let prelude = prelude::peek(rest).ok()?;
        let length = usize::from(prelude.length);
        Some((prelude.number, &rest.split_off(..padded_len(length))?[..length]))
    })
}
