//! Checks each logger's log by itself: numbers, chain, time, epochs.

use crate::check::{CheckError, Logger, ProgressReporter};
use crate::promise::{Promise, Verdict};
use crate::segments::{JournalReader, Stream};
use exchange_messages::{Command, ExchangeFrame};
use std::path::Path;
use wire::command::{CommitStart, EpochStart, MAX_LOGGERS};
use wire::shared_frame::SHARED_KIND;
use wire::{Chain, Epoch, Frame, Incarnation, Nanos, NodeId, Position, Seq};

/// An epoch according to its first frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EpochSummary {
    /// The position of its `EpochStart`.
    pub start: Position,
    /// Its sequencer.
    pub sequencer: NodeId,
    /// The nonce of the sequencer's process.
    pub nonce: u64,
    /// The loggers that vote in it.
    pub loggers: Vec<(NodeId, Incarnation)>,
    /// The first frame that can be committed; `None` if its `EpochOpen` is missing.
    pub opens: Option<Seq>,
}

/// The contents of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSummary {
    /// The logger.
    pub name: String,
    /// Its node id, if known.
    pub node: Option<NodeId>,
    /// The number of commands in its frames.
    pub frames: u64,
    /// The position of the last frame.
    pub last: Position,
    /// The epochs that begin in this log.
    pub epochs: Vec<EpochSummary>,
    /// The size of a torn end.
    pub torn_bytes: u64,
}

impl LogSummary {
    /// The epoch with this number, if it begins in this log.
    #[must_use]
    pub fn epoch(&self, epoch: Epoch) -> Option<&EpochSummary> {
        self.epochs.iter().find(|known| known.start.epoch == epoch)
    }
}

/// The state while a log is read.
struct LogChecker<'a> {
    name: &'a str,
    cluster: Option<u64>,
    previous: Position,
    stamped: Nanos,
    /// The highest epoch so far. It may differ from that of `previous` if epochs fall.
    epoch: Epoch,
    epochs: Vec<EpochSummary>,
    verdict: &'a mut Verdict,
}

/// Reads and checks a log.
pub(crate) fn check(
    logger: &Logger,
    verdict: &mut Verdict,
    progress: &mut ProgressReporter<'_>,
) -> Result<LogSummary, CheckError> {
    let mut segments = JournalReader::open(&logger.directory.join("log"), Stream::Frames)?;
    let mut checker = LogChecker {
        name: &logger.name,
        cluster: None,
        previous: Position::GENESIS,
        stamped: Nanos(0),
        epoch: Epoch(0),
        epochs: Vec::new(),
        verdict,
    };
    let mut frames = 0;
    while segments.advance()? {
        frames += wire::frame::header_of(segments.message()).map_or(1, wire::FrameHeader::command_count);
        progress.report(&logger.name, "log", frames);
        checker.cluster = segments.cluster();
        match Frame::read(segments.message()) {
            Ok(frame) => checker.frame(&frame, &segments),
            Err(error) => {
                checker.found(format_args!("{} has an invalid frame: {error}", segments.location()));
            }
        }
    }
    let LogChecker { previous: last, epochs, verdict, .. } = checker;
    let torn_bytes = segments.torn_bytes();
    if torn_bytes > 0 {
        verdict
            .notes
            .push(format!("{}'s log has a torn end of {torn_bytes} bytes after {last}", logger.name));
    }
    Ok(LogSummary { name: logger.name.clone(), node: logger.node, frames, last, epochs, torn_bytes })
}

impl LogChecker<'_> {
    fn found(&mut self, finding: std::fmt::Arguments<'_>) {
        let name = self.name;
        self.verdict.add(Promise::LogsSound, || format!("{name}: {finding}"));
    }

    fn frame(&mut self, frame: &Frame<'_>, segments: &JournalReader) {
        let (here, before, place) = (frame.position(), self.previous, segments.location());
        if let Some(claimed) = segments.before()
            && claimed != before
        {
            self.found(format_args!(
                "{place}: the segment's header continues {claimed}, the log stands at {before}"
            ));
        }
        let (first, expected) = (frame.header().first_seq(), before.seq.next());
        if first != expected {
            self.found(format_args!("gap: frame {expected} should stand in {place}, and {first} does"));
        } else if !continues(frame, before.chain) {
            self.found(format_args!("chain: frame {} in {place} does not continue {before}", here.seq));
        }
        if here.epoch < before.epoch {
            self.found(format_args!(
                "epoch: frame {} in {place} is of epoch {}, the one before it of {}",
                here.seq, here.epoch, before.epoch
            ));
        }
        let stamped = frame.header().timestamp;
        if frame.header().kind == exchange_messages::CommandKind::ResetTime as u8 {
            self.stamped = stamped;
        }
        if stamped < self.stamped {
            let last = self.stamped;
            self.found(format_args!(
                "time: frame {} in {place} is stamped {stamped}, one before it {last}",
                here.seq
            ));
        }
        self.stamped = self.stamped.max(stamped);
        let start = match frame.command() {
            _ if frame.header().kind == SHARED_KIND => {
                if let Err(error) = decode_each(frame) {
                    self.found(format_args!(
                        "a command of frame {} in {place} cannot be read: {error}",
                        here.seq
                    ));
                }
                None
            }
            Ok(Command::EpochStart(start)) => Some(start),
            Ok(Command::EpochOpen(_)) => {
                if let Some(epoch) = self.epochs.last_mut().filter(|last| last.start.epoch == here.epoch) {
                    epoch.opens = epoch.opens.or(Some(here.seq));
                }
                None
            }
            Ok(_) => None,
            Err(error) => {
                self.found(format_args!("frame {} in {place} cannot be read: {error}", here.seq));
                None
            }
        };
        self.note_epoch(here, start, segments);
        self.previous = here;
    }

    fn note_epoch(&mut self, here: Position, start: Option<&EpochStart>, segments: &JournalReader) {
        let place = segments.location();
        let Some(start) = start else {
            if here.epoch > self.epoch {
                self.found(format_args!(
                    "epoch {} begins with frame {} in {place}, which is not an EpochStart",
                    here.epoch, here.seq
                ));
                self.epoch = here.epoch;
            }
            return;
        };
        let begun = self.epoch;
        if here.epoch <= begun {
            self.found(format_args!(
                "epoch {} is started again by frame {} in {place}, after epoch {begun} had begun",
                here.epoch, here.seq
            ));
        }
        self.epoch = self.epoch.max(here.epoch);
        let parent = Position { epoch: start.parent_epoch, seq: start.parent_seq, chain: start.parent_chain };
        if parent != self.previous {
            let before = self.previous;
            self.found(format_args!(
                "epoch {} names {parent} as its parent, and follows {before} in {place}",
                here.epoch
            ));
        }
        let (cluster, count) = (start.cluster, usize::from(start.logger_count));
        if self.cluster.is_some_and(|own| own != cluster) {
            self.found(format_args!("epoch {} in {place} is of another cluster", here.epoch));
        }
        if count == 0 || count > MAX_LOGGERS {
            self.found(format_args!("epoch {} in {place} names {count} loggers", here.epoch));
        }
        let members = start.loggers;
        let loggers = members.iter().take(count).map(|member| (member.node, member.incarnation)).collect();
        let (sequencer, nonce) = (start.sequencer, start.nonce);
        let opens = (start.opening == CommitStart::AtStart).then_some(here.seq);
        self.epochs.push(EpochSummary { start: here, sequencer, nonce, loggers, opens });
    }
}

fn decode_each(frame: &Frame<'_>) -> Result<(), wire::FrameError> {
    let mut commands = frame.commands()?;
    while let Some(command) = commands.next_command() {
        command.command()?;
    }
    Ok(())
}

/// Whether the frame's chain continues this one, regardless of number and epoch.
fn continues(frame: &Frame<'_>, chain: Chain) -> bool {
    let seq = Seq(frame.header().first_seq().0.saturating_sub(1));
    let before = Position { epoch: frame.position().epoch, seq, chain };
    frame.follows(before)
}

/// Checks that each epoch has the same beginning in all logs.
pub(crate) fn compare_epochs(verdict: &mut Verdict) {
    let logs = std::mem::take(&mut verdict.logs);
    for (at, log) in logs.iter().enumerate() {
        for here in &log.epochs {
            let other = logs[..at].iter().find_map(|other| {
                other.epoch(here.start.epoch).filter(|there| there.start != here.start).map(|e| (other, e))
            });
            if let Some((other, there)) = other {
                verdict.add(Promise::LogsSound, || {
                    format!(
                        "epoch {} was started twice: as {} with nonce {:x} in {}'s log, as {} with nonce {:x} in {}'s",
                        here.start.epoch, there.start, there.nonce, other.name, here.start, here.nonce, log.name
                    )
                });
            }
        }
    }
    verdict.logs = logs;
}

/// The name of a directory in messages.
pub(crate) fn name_of(directory: &Path) -> String {
    directory
        .file_name()
        .map_or_else(|| directory.display().to_string(), |n| n.to_string_lossy().into_owned())
}
