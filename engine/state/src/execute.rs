//! Replays an on-disk log into a replica.

use crate::read_ahead::{FrameReader, ReadAhead};
use anyhow::Context;
use app::{Divergence, Executor, LOOKAHEAD, Machine, Replica};
use journal::{Expected, JournalError, Stream, scan_with_archive};
use node::Clock;
use std::iter::repeat;
use std::ops::ControlFlow;
use std::path::Path;
use wire::{ClusterCommand, ClusterCommandKind, Frame, Nanos, Position, Seq, prelude};

/// Statistics about a finished replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Executed {
    /// How many commands were executed. A frame that holds several commands counts once for each.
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

/// Which log to replay, and how far.
#[derive(Clone, Copy, Debug)]
pub struct Span<'a> {
    /// The directory that holds the log's segments.
    pub log: &'a Path,
    /// The last command to execute. The replay stops earlier if the log ends.
    pub until: Seq,
}

/// Creates an empty replica.
pub fn fresh<M: Machine>(config: &M::Config) -> anyhow::Result<Replica<M>> {
    Ok(Replica::empty(config)?)
}

/// Returns the sequence number of the log's first frame, including archived segments.
///
/// # Errors
/// The log cannot be read.
pub fn first_frame(log: &Path) -> Result<Seq, JournalError> {
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    let scanned = scan_with_archive(log, expected, 0, &mut |_| ControlFlow::Break(()))?;
    Ok(scanned.before.seq.next())
}

/// Returns the sequence number of the log's last frame, or `until` if that is lower.
///
/// # Errors
/// The log cannot be read, or is damaged.
pub fn last_frame(log: &Path, until: Seq) -> Result<Seq, JournalError> {
    let synced = journal::read_watermark(log);
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    let mut is_reached = false;
    let scanned = scan_with_archive(log, expected, 0, &mut |seen| {
        is_reached = seen.position.seq >= until;
        if is_reached { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    if is_reached {
        return Ok(until);
    }
    // While a logger appends, the scan can see a gap in the unsynced tail, as it would after a power cut.
    scanned.judge(synced, true)?;
    Ok(scanned.last.seq)
}

/// Executes the commands after the replica's position. Calls `each` after every command; it can stop the replay.
///
/// A second thread reads the segments and verifies every frame (checksum, sequence number, epoch, hash chain)
/// while this one executes. Quarantined commands are skipped, even if their `Quarantine` frame lies beyond
/// the span. The scan that finds them is not included in the reported time.
pub fn execute<M: Executor>(
    replica: &mut Replica<M>,
    span: Span<'_>,
    mut each: impl FnMut(&mut Replica<M>) -> anyhow::Result<ControlFlow<()>>,
) -> anyhow::Result<Executed> {
    let (log, until) = (span.log.to_owned(), span.until);
    let mut last = replica.position();
    let from = last.seq.next();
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
    let mut ahead = ReadAhead::start(move |to| -> anyhow::Result<u64> {
        // Read the sync watermark before scanning. A live writer could otherwise raise it past the end that
        // the scan found, which would look like lost frames.
        let synced = journal::read_watermark(&log);
        let mut flow = Ok(if until < from { ControlFlow::Break(()) } else { ControlFlow::Continue(()) });
        let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
        let scanned = scan_with_archive(&log, expected, from.0, &mut |seen| {
            if seen.position.seq >= from && from <= until {
                // The scan has verified each frame against its predecessor, so only the first needs hashing.
                let is_verified = last.seq >= from;
                flow = push_commands(seen.message, last, is_verified, until, to);
                last = seen.position;
            }
            flow.unwrap_or(ControlFlow::Break(()))
        })?;
        if flow?.is_break() {
            return Ok(0);
        }
        scanned.judge(synced, false)?;
        Ok(scanned.torn_bytes())
    })
    .context("cannot start a thread")?;
    let (mut frames, mut flow) = (0, ControlFlow::Continue(()));
    'all: while let Some(batch) = ahead.next_batch() {
        progress::advance(batch.frames().count() as u64);
        let next = batch.frames().skip(LOOKAHEAD).map(Some).chain(repeat(None));
        for (bytes, next) in batch.frames().zip(next) {
            if let Some(Ok(next)) = next.map(Frame::read_verified) {
                replica.announce(&next);
            }
            let frame = Frame::read_verified(bytes).context("a frame that was read as a good one")?;
            // The reading thread has checked that each command follows the one before.
            let before = replica.position();
            if !skipped.is_empty() && skipped.contains(&frame.position()) {
                replica.skip(&frame.verified_behind(before.chain))?;
            } else {
                replica.apply_behind(before, &frame)?;
            }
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

/// Queues a frame's commands in the range (`last`, `until`] for execution. `is_verified` says that the frame is
/// known to follow `last`. Breaks once `until` is reached or the replay has stopped.
fn push_commands(
    message: &[u8],
    last: Position,
    is_verified: bool,
    until: Seq,
    to: &mut FrameReader,
) -> Result<ControlFlow<()>, Divergence> {
    let unreadable =
        |reason| Divergence::Unreadable { at: Position { seq: last.seq.next(), ..last }, reason };
    let frame = Frame::read_verified(message).map_err(unreadable)?;
    let frame = if is_verified { frame.verified_behind(last.chain) } else { frame };
    if !frame.extends(last) {
        return Err(Divergence::DoesNotFollow { last, frame: frame.position() });
    }
    let mut commands = frame.commands().map_err(unreadable)?.after(last);
    while let Some(command) = commands.next_command() {
        if to.push(command.bytes()).is_break() || command.position().seq >= until {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

/// Collects the positions named by `Quarantine` frames from `from` to the end of the log. This needs a
/// separate pass, because a `Quarantine` frame comes after the command that it refers to.
fn read_quarantined(log: &Path, from: Seq) -> Result<Vec<Position>, JournalError> {
    let mut positions = Vec::new();
    let expected = Expected { stream: Some(Stream::Frames), ..Expected::default() };
    scan_with_archive(log, expected, from.0, &mut |seen| {
        let is_quarantine =
            prelude::peek(seen.message).is_ok_and(|head| head.kind == ClusterCommandKind::Quarantine as u8);
        if is_quarantine
            && let Ok(Ok(ClusterCommand::Quarantine(body))) =
                Frame::read(seen.message).map(|frame| frame.cluster_command())
        {
            positions.push(Position { epoch: body.epoch, seq: body.seq, chain: body.chain });
        }
        ControlFlow::Continue(())
    })?;
    Ok(positions)
}
