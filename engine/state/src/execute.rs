//! Executes the log of a directory with a replica.

use crate::read_ahead::ReadAhead;
use anyhow::Context;
use app::{Executor, LOOKAHEAD, Machine, Replica};
use journal::{Expected, JournalError, Stream, scan_with_archive};
use node::Clock;
use std::iter::repeat;
use std::ops::ControlFlow;
use std::path::Path;
use wire::{Command, CommandKind, Frame, Nanos, Position, Seq, prelude};

/// The executed part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Executed {
    /// The number of frames.
    pub frames: u64,
    /// Time from the first read to the last executed frame.
    pub took: Nanos,
    /// Bytes of a torn write after the last frame.
    pub torn_bytes: u64,
}

impl Executed {
    /// Frames per second.
    #[must_use]
    pub fn rate(&self) -> f64 {
        self.frames as f64 / (self.took.0.max(1) as f64 / 1e9)
    }
}

/// A part of a log.
#[derive(Clone, Copy, Debug)]
pub struct Span<'a> {
    /// The directory with its segments.
    pub log: &'a Path,
    /// The last frame, if the log does not end before it.
    pub until: Seq,
}

/// A replica before the first frame, with all its memory allocated and touched.
pub fn fresh<M: Machine>(config: &M::Config) -> anyhow::Result<Replica<M>> {
    let mut replica = Replica::empty(config)?;
    replica.prefault();
    Ok(replica)
}

/// The number of the first frame of a log, in its archive or in its segments.
///
/// # Errors
/// The log cannot be read.
pub fn first_frame(log: &Path) -> Result<Seq, JournalError> {
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    let scanned = scan_with_archive(log, expected, 0, &mut |_| ControlFlow::Break(()))?;
    Ok(scanned.before.seq.next())
}

/// Executes the frames after the replica's position. Calls `each` after every frame, which may stop the execution.
///
/// Another thread reads the segments and checks every frame (checksum, number, epoch, chain) while this one executes. Commands that the log quarantines, also after the end of the span, are skipped. The search for
/// them does not count in the time.
pub fn execute<M: Executor>(
    replica: &mut Replica<M>,
    span: Span<'_>,
    mut each: impl FnMut(&mut Replica<M>) -> anyhow::Result<ControlFlow<()>>,
) -> anyhow::Result<Executed> {
    let (log, until) = (span.log.to_owned(), span.until);
    let from = replica.position().seq.next();
    let begins = first_frame(&log).with_context(|| log.display().to_string())?;
    anyhow::ensure!(
        begins <= from,
        "{} begins with frame {begins}, archive included, and frame {from} is needed: put the segments that were moved away \
         back into `archive/`",
        log.display()
    );
    let skipped = read_quarantined(&log, from).with_context(|| log.display().to_string())?;
    let clock = Clock::start();
    let began = clock.now();
    let mut ahead = ReadAhead::start(move |to| -> Result<u64, JournalError> {
        // Read before the scan: the disk may confirm frames meanwhile that lie behind the end that the scan finds.
        let synced = journal::read_watermark(&log);
        let mut broke_off = until < from;
        let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
        let scanned = scan_with_archive(&log, expected, from.0, &mut |seen| {
            let number = seen.position.seq;
            if number >= from && number <= until && to.push(seen.message).is_break() {
                broke_off = true;
            }
            broke_off |= number >= until;
            if broke_off { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if broke_off {
            return Ok(0);
        }
        scanned.judge(synced, false)?;
        Ok(scanned.torn_bytes())
    })
    .context("cannot start a thread")?;
    let (mut frames, mut flow) = (0, ControlFlow::Continue(()));
    // The last executed frame of those that the other thread has checked, each against the one before.
    let mut before = None;
    'all: while let Some(batch) = ahead.next_batch() {
        let next = batch.frames().skip(LOOKAHEAD).map(Some).chain(repeat(None));
        for (bytes, next) in batch.frames().zip(next) {
            if let Some(Ok(next)) = next.map(Frame::read_verified) {
                replica.announce(&next);
            }
            let frame = Frame::read_verified(bytes).context("a frame that was read as a good one")?;
            if !skipped.is_empty() && skipped.contains(&frame.position()) {
                replica.skip(&frame)?;
            } else if let Some(before) = before {
                replica.apply_behind(before, &frame)?;
            } else {
                replica.apply(&frame)?;
            }
            before = Some(frame.position());
            frames += 1;
            flow = each(replica)?;
            if flow.is_break() {
                break 'all;
            }
        }
        ahead.recycle(batch);
    }
    let took = clock.now().since(began);
    let torn_bytes = ahead.finish().with_context(|| span.log.display().to_string())?;
    Ok(Executed { frames, took, torn_bytes: if flow.is_break() { 0 } else { torn_bytes } })
}

/// The positions of the commands that the log quarantines from this number to its end. A quarantine comes after its command, so the log is
/// read first.
fn read_quarantined(log: &Path, from: Seq) -> Result<Vec<Position>, JournalError> {
    let mut positions = Vec::new();
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    scan_with_archive(log, expected, from.0, &mut |seen| {
        let is_quarantine =
            prelude::peek(seen.message).is_ok_and(|head| head.kind == CommandKind::Quarantine as u8);
        if is_quarantine
            && let Ok(Ok(Command::Quarantine(body))) = Frame::read(seen.message).map(|frame| frame.command())
        {
            positions.push(Position { epoch: body.epoch, seq: body.seq, chain: body.chain });
        }
        ControlFlow::Continue(())
    })?;
    Ok(positions)
}
