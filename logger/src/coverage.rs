//! Estimates up to which command the event journal is complete.
//!
//! Not every command has an event, so a journal that is cut off from the engines looks like one of a quiet
//! cluster. Followers tell the two apart by comparing what the engines have executed with what the journal
//! covers.

use wire::{Nanos, Position, Seq};

/// The journal counts as cut off from the hot engine after this many heartbeat intervals of silence.
const SILENT_HEARTBEATS: u64 = 3;
/// The longest time allowed for an announcement of events or of a commit to arrive. It does not grow with the
/// cluster's timeouts, because followers must be confirmed within two seconds.
pub(crate) const MAX_ANNOUNCEMENT_DELAY: Nanos = Nanos::from_millis(50);

/// The state of the event journal's source at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Intake {
    /// The number of the next event to store.
    pub(crate) next: u64,
    /// How many further events the source has announced.
    pub(crate) lag: u64,
    /// Whether the source is the engine of this process.
    pub(crate) is_local: bool,
    /// The last command that the logger knows to be committed.
    pub(crate) committed: Seq,
}

/// An executed command that the journal does not cover yet.
#[derive(Clone, Copy, Debug)]
struct Awaited {
    executed: Position,
    /// When the command was first known to be committed while the journal had a source.
    committed_at: Option<Nanos>,
    /// The number that follows the events which had been announced a moment later.
    end: Option<u64>,
}

/// Tracks the last command whose events are all stored.
#[derive(Debug)]
pub(crate) struct Coverage {
    covered: Position,
    awaited: Option<Awaited>,
    hot_heard_at: Option<Nanos>,
}

impl Coverage {
    pub(crate) fn new() -> Self {
        Self { covered: Position::GENESIS, awaited: None, hot_heard_at: None }
    }

    pub(crate) fn handle_hot_heartbeat(&mut self, now: Nanos) {
        self.hot_heard_at = Some(now);
    }

    /// A new epoch may drop the commands of events that were announced.
    pub(crate) fn handle_epoch(&mut self) {
        self.awaited = None;
    }

    /// Returns the last covered command, given the last one that an engine has `executed`.
    pub(crate) fn update(
        &mut self,
        now: Nanos,
        heartbeat_interval: Nanos,
        executed: Position,
        intake: Intake,
    ) -> Position {
        let is_recent = |at| now.since(at).0 <= SILENT_HEARTBEATS * heartbeat_interval.0;
        let has_source = intake.is_local || self.hot_heard_at.is_some_and(is_recent);
        self.awaited.take_if(|awaited| awaited.executed.epoch != executed.epoch);
        if let Some(awaited) = &mut self.awaited {
            // An engine that has just begun to publish needs a moment to announce its events.
            let delay = heartbeat_interval.min(MAX_ANNOUNCEMENT_DELAY);
            let is_announced = awaited.committed_at.is_some_and(|at| now.since(at) >= delay);
            if awaited.end.is_none() && has_source && is_announced {
                awaited.end = Some(intake.next + intake.lag);
            }
        }
        if let Some(awaited) = self.awaited.take_if(|it| it.end.is_some_and(|end| end <= intake.next)) {
            self.covered = awaited.executed;
        }
        let awaited = self.awaited.get_or_insert(Awaited { executed, committed_at: None, end: None });
        // Wait until this logger's commit index reaches the command. Before that, the engine in this process may
        // not have executed it, so the journal would show no lag although clients already have its reports.
        let is_committed = has_source && awaited.executed.seq <= intake.committed;
        awaited.committed_at = awaited.committed_at.or(Some(now)).filter(|_| is_committed);
        self.covered
    }

    /// The last covered command, without a look at the source.
    pub(crate) fn covered(&self) -> Position {
        self.covered
    }
}
