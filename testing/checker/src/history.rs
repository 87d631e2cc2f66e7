//! Finds the log that is the history, and where other logs differ from it.
//!
//! The history is the log whose last frame has the highest epoch, and among those the longest. A log that is
//! not a prefix of it has a *fork*. A fork is legitimate as long as none of its frames was committed, that
//! is, held by a majority of the loggers of the frame's own epoch.

use crate::check::{CheckError, Logger, ProgressReporter};
use crate::log::LogSummary;
use crate::promise::{Promise, Verdict};
use crate::segments::{JournalReader, Stream};
use std::collections::VecDeque;
use wire::{Frame, NodeId, Position, Seq};

/// The index of the log that is the history; `None` without frames.
#[must_use]
pub fn choose(logs: &[LogSummary]) -> Option<usize> {
    let filled = logs.iter().enumerate().filter(|(_, log)| log.frames > 0);
    let best = filled.max_by_key(|(at, log)| (log.last.epoch, log.last.seq, std::cmp::Reverse(*at)));
    best.map(|(at, _)| at)
}

/// A log at its present command.
struct Cursor {
    segments: JournalReader,
    /// The present command and the later ones of its frame, each as a frame of its own.
    commands: VecDeque<Vec<u8>>,
    here: Option<Position>,
    fork: Option<Fork>,
}

/// Where a log leaves the history.
struct Fork {
    from: Position,
    to: Position,
    frames: u64,
    lost_committed: u64,
}

impl Cursor {
    fn advance(&mut self) -> Result<(), CheckError> {
        self.commands.pop_front();
        while self.commands.is_empty() && self.segments.advance()? {
            // Invalid frames were reported when the log was checked by itself.
            let Ok(mut commands) = Frame::read(self.segments.message()).and_then(|frame| frame.commands())
            else {
                continue;
            };
            while let Some(command) = commands.next_command() {
                self.commands.push_back(command.bytes().to_vec());
            }
        }
        self.here = self.command().map(|command| command.position());
        Ok(())
    }

    fn command(&self) -> Option<Frame<'_>> {
        Frame::of_bytes(self.commands.front()?)
    }
}

/// Reads all logs side by side, compares them, and passes every command of the history to `visit`.
pub(crate) fn read_history(
    loggers: &[Logger],
    chosen: usize,
    verdict: &mut Verdict,
    progress: &mut ProgressReporter<'_>,
    visit: &mut dyn FnMut(&Frame<'_>, &mut Verdict) -> Result<(), CheckError>,
) -> Result<(), CheckError> {
    let logs = std::mem::take(&mut verdict.logs);
    let mut cursors = Vec::new();
    for logger in loggers {
        let segments = JournalReader::open(&logger.directory.join("log"), Stream::Frames)?;
        let mut cursor = Cursor { segments, commands: VecDeque::new(), here: None, fork: None };
        cursor.advance()?;
        cursors.push(cursor);
    }
    while let Some(seq) = cursors.iter().filter_map(|cursor| cursor.here).map(|here| here.seq).min() {
        let at = |cursor: &Cursor| cursor.here.filter(|here| here.seq == seq);
        let history = at(&cursors[chosen]);
        if history.is_some() {
            verdict.counts.frames += 1;
            progress.report(&logs[chosen].name, "history", verdict.counts.frames);
            if let Some(command) = cursors[chosen].command() {
                visit(&command, verdict)?;
            }
        }
        let diverged = |cursor: &Cursor| at(cursor).filter(|here| history != Some(*here));
        if cursors.iter().any(|cursor| diverged(cursor).is_some()) {
            let here: Vec<Option<Position>> = cursors.iter().map(diverged).collect();
            leave(&logs, &here, history, &mut cursors, verdict);
        }
        for cursor in cursors.iter_mut().filter(|cursor| at(cursor).is_some()) {
            cursor.advance()?;
        }
    }
    for (log, cursor) in logs.iter().zip(&cursors) {
        if let Some(fork) = &cursor.fork {
            verdict.counts.forks += 1;
            verdict.counts.forked_frames += fork.frames;
            verdict.notes.push(format!(
                "{}'s log leaves the history with {} and holds {} frames beyond, to {}; {}",
                log.name,
                fork.from,
                fork.frames,
                fork.to,
                if fork.lost_committed == 0 {
                    "none of them was committed"
                } else {
                    "COMMITTED frames are among them"
                }
            ));
        }
    }
    verdict.counts.epochs = logs[chosen].epochs.len() as u64;
    verdict.last = logs[chosen].last;
    verdict.logs = logs;
    Ok(())
}

/// Some logs have another frame here than the history.
fn leave(
    logs: &[LogSummary],
    here: &[Option<Position>],
    history: Option<Position>,
    cursors: &mut [Cursor],
    verdict: &mut Verdict,
) {
    for (at, position) in here.iter().enumerate() {
        let Some(position) = *position else { continue };
        let (log, fork) = (&logs[at], &mut cursors[at].fork);
        if let (None, Some(history)) = (&fork, history)
            && history.epoch == position.epoch
        {
            verdict.add(Promise::OneHistory, || {
                format!(
                    "epoch {} has two frames with number {}: {}'s log has {position}, the history {history}",
                    position.epoch, position.seq, log.name
                )
            });
        }
        let fork = fork.get_or_insert(Fork { from: position, to: position, frames: 0, lost_committed: 0 });
        (fork.to, fork.frames) = (position, fork.frames + 1);
        let holders: Vec<usize> = (0..here.len()).filter(|other| here[*other] == Some(position)).collect();
        let Some(majority) = majority_of(logs, &holders, position) else { continue };
        if votes(logs, &holders, &majority.loggers) >= majority.need {
            fork.lost_committed += 1;
            // Reported once for each frame, by the first logger that has it.
            if holders.first() == Some(&at) {
                report_overruled(logs, &holders, position, history, majority.need, verdict);
            }
        }
    }
}

fn report_overruled(
    logs: &[LogSummary],
    holders: &[usize],
    position: Position,
    history: Option<Position>,
    need: usize,
    verdict: &mut Verdict,
) {
    verdict.add(Promise::OneHistory, || {
        let names: Vec<_> = holders.iter().map(|at| logs[*at].name.as_str()).collect();
        let instead = match history {
            Some(history) => format!("the history has {history} instead"),
            None => format!("the history ends before {}", Seq(position.seq.0)),
        };
        format!(
            "committed frame {position} was overruled: {} hold it, {need} loggers of epoch {} are a majority; {instead}",
            names.join(", "),
            position.epoch
        )
    });
}

struct Majority {
    loggers: Vec<NodeId>,
    need: usize,
}

/// The voters for a frame, according to a log that has it. `None` if it could not be committed, because its
/// epoch was not open yet.
fn majority_of(logs: &[LogSummary], holders: &[usize], position: Position) -> Option<Majority> {
    let summary = holders.iter().find_map(|at| logs[*at].epoch(position.epoch))?;
    summary.opens.filter(|opens| *opens <= position.seq)?;
    let loggers: Vec<NodeId> = summary.loggers.iter().map(|(node, _)| *node).collect();
    let need = loggers.len() / 2 + 1;
    Some(Majority { loggers, need })
}

/// The number of holders that vote. A logger without a known node id counts as a voter.
fn votes(logs: &[LogSummary], holders: &[usize], loggers: &[NodeId]) -> usize {
    holders.iter().filter(|at| logs[**at].node.is_none_or(|node| loggers.contains(&node))).count()
}
