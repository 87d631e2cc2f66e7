//! A frame that a starting logger cannot read, and its repair by the core of the binaries.

use crate::logger::Logger;
use crate::properties::{Invariant, Violation};
use cluster::acceptor::LogView;
use journal::Stream;
use journal::repair::{DamagedRange, RecordSource, Records};
use std::ops::RangeInclusive;
use wire::Position;

/// What a logger can read of its log, of whatever history.
struct Readable<'a>(&'a Logger);

impl RecordSource for Readable<'_> {
    fn fetch(&mut self, _: Stream, numbers: RangeInclusive<u64>) -> Option<Records> {
        let frames = self.0.log.frames().iter().map(|frame| (frame.position.seq, frame));
        let intact = frames.filter(|(seq, _)| numbers.contains(&seq.0) && self.0.damaged != Some(*seq));
        Some(intact.map(|(seq, frame)| (seq.0, frame.bytes().into())).collect())
    }
}

/// Whether a logger can repair its log from those of the others.
///
/// # Errors
/// It would get other frames than it had.
pub(crate) fn can_repair(loggers: &[Logger], at: usize) -> Result<bool, Violation> {
    let logger = &loggers[at];
    let last = logger.log.last();
    let end = Some(last).filter(|last| logger.damaged != Some(last.seq));
    let range = DamagedRange {
        stream: Stream::Frames,
        first: 1,
        last: last.seq.0,
        before: Some(Position::GENESIS),
        end,
        hash: None,
    };
    let own = Readable(logger).fetch(Stream::Frames, 1..=last.seq.0).unwrap_or_default();
    let others = loggers.iter().filter(|other| other.node() != logger.node());
    let mut sources: Vec<_> =
        others.map(|other| Box::new(Readable(other)) as Box<dyn RecordSource>).collect();
    let Ok((_, records)) = range.rebuild(&own, &mut sources) else { return Ok(false) };
    if records.iter().map(|record| &**record).eq(logger.log.frames().iter().map(|frame| frame.bytes())) {
        return Ok(true);
    }
    Err(Violation::new(
        Invariant::AcknowledgedIsHeld,
        format!("{} is repaired with other frames", logger.voter),
    ))
}
