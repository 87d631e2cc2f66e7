//! Decides, from the answers of all loggers, which of them a follower may read, and how current the follower
//! is. This module does no I/O.
//!
//! One logger does not speak for the cluster. It may be cut off, or hold a history that an operator has given
//! up, and in both cases it merely looks idle. The follower therefore asks every logger for its state.
//!
//! - **Reading.** A journal may be read if it was verified in the latest epoch that any logger knows. For a
//!   node of the cluster, a majority of the voters must also have answered recently. Without them, a later
//!   epoch could exist that the follower cannot see.
//! - **Being current.** Every committed frame is in the log of at least one voter of any majority. So whenever a
//!   majority has answered, the longest of their logs is a *target* that covers everything committed until
//!   then. Once a journal has the events of that target, the follower can be compared with it by event number.
//!   The follower is as current as the latest target that it has reached.
//! - **Another history.** A follower with more events than the log is only *ahead*, because a journal may
//!   lag. It is *contradicted* once the log can never have those events.

use crate::logger_state::{EventId, JournalState, LoggerState, VerifiedEvents};
use cluster::Electorate;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use wire::{Epoch, Nanos, Outbound, Position, Seq};

/// What a follower must know before it reads a logger's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// A majority of the voters has answered recently, and the logger is not behind any of them.
    Majority,
    /// The logger is not behind any other that has answered. This suits a reader that is to get whatever is
    /// left of a cluster, or that does not know all its loggers.
    NoLaterEpoch,
}

/// Why a follower may not read a logger's events at the moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Objection {
    /// The logger has not answered recently.
    #[error("it does not answer")]
    Silent,
    /// No majority of the voters has answered recently.
    #[error("no majority of the voting loggers answers, so its history may have been given up")]
    NoMajority,
    /// The logger has not compared its events with the log yet.
    #[error("it has not compared its events with the log yet")]
    Unverified,
    /// The logger does not know an epoch that the follower or another logger knows.
    #[error("it has not reached epoch {0}")]
    Outdated(Epoch),
}

/// Proof that a follower has applied events of another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The logger whose history lacks those events.
    pub logger: SocketAddr,
    /// The command with which its history ends.
    pub found: Position,
}

#[derive(Clone, Debug)]
struct Answered {
    state: LoggerState,
    /// A time at or before which the answer was true.
    at: Nanos,
}

/// What the cluster had committed and executed, at most, at one time.
#[derive(Clone, Copy, Debug)]
struct Target {
    at: Nanos,
    log: Position,
    executed: Position,
    /// Set once a journal has caught up with the target: the epoch and the last event that the journals had.
    events: Option<(Epoch, Outbound)>,
}

/// The loggers' latest answers, and what follows from them for one follower.
#[derive(Clone, Debug)]
pub struct Survey {
    evidence: Evidence,
    /// Answers and targets expire after this time.
    max_age: Nanos,
    /// An expired answer stays, because an epoch that a logger has known remains proof against earlier ones.
    answers: BTreeMap<SocketAddr, Option<Answered>>,
    /// The targets that the follower has not reached, oldest first.
    targets: VecDeque<Target>,
    /// The time of the latest target.
    majority_at: Option<Nanos>,
    /// The last event that the follower has applied, and since when it is the last.
    applied: EventId,
    applied_at: Nanos,
    /// The latest epoch whose history is known to contain `applied`.
    verified_in: Epoch,
    current_as_of: Option<Nanos>,
    ahead_since: Option<Nanos>,
}

/// Orders logs as a new leader does.
fn rank(position: Position) -> (Epoch, Seq) {
    (position.epoch, position.seq)
}

/// The latest time at which a majority of the voters had answered, and the longest of their logs. Each answer comes
/// with a time at or before which it was true.
pub(crate) fn latest_majority<T: Copy + Ord>(answers: &[(&LoggerState, T)]) -> Option<(T, Position)> {
    let grants = answers.iter().filter_map(|(state, _)| state.grant.as_ref());
    let grant = grants.max_by_key(|grant| (grant.epoch, grant.started))?;
    let among = |voters: &Electorate| {
        // A voter that has promised a later epoch may have been replaced in it.
        let votes = |state: &LoggerState| voters.contains(state.voter) && state.promised <= grant.epoch;
        let mut answers: Vec<_> = answers.iter().filter(|(state, _)| votes(state)).collect();
        answers.sort_by_key(|(_, at)| Reverse(*at));
        let majority = answers.get(..voters.majority())?;
        let longest = majority.iter().map(|(state, _)| state.last).max_by_key(|it| rank(*it))?;
        Some((majority.last()?.1, longest))
    };
    let (at, log) = among(&grant.loggers)?;
    if grant.started {
        return Some((at, log));
    }
    // Until the epoch is known to have started, the previous voters may still be the ones that commit.
    let (earlier_at, earlier_log) = among(grant.quorum.voters())?;
    Some((at.min(earlier_at), std::cmp::max_by_key(log, earlier_log, |it| rank(*it))))
}

impl Survey {
    /// Creates a survey of `loggers`, whose answers count for `max_age`.
    #[must_use]
    pub fn new(loggers: impl IntoIterator<Item = SocketAddr>, evidence: Evidence, max_age: Nanos) -> Self {
        Self {
            evidence,
            max_age,
            answers: loggers.into_iter().map(|logger| (logger, None)).collect(),
            targets: VecDeque::new(),
            majority_at: None,
            applied: EventId::NONE,
            applied_at: Nanos(0),
            verified_in: Epoch(0),
            current_as_of: None,
            ahead_since: None,
        }
    }

    /// Handles a logger's answer, which was true at or after the time `at`.
    pub fn handle_answer(&mut self, now: Nanos, logger: SocketAddr, at: Nanos, state: LoggerState) {
        self.answers.insert(logger, Some(Answered { state, at }));
        if let Some(target) = self.target(now).filter(|target| Some(target.at) > self.majority_at) {
            self.majority_at = Some(target.at);
            self.targets.push_back(target);
        }
        self.targets.retain(|target| now.since(target.at) <= self.max_age);
        self.find_events_of_targets(now);
        self.pass_reached_targets();
    }

    /// Handles the follower's progress. `verified_in` is the epoch that [`Survey::admit`] returned for the last
    /// logger that turned out to have the event `applied`.
    pub fn handle_applied(&mut self, now: Nanos, applied: EventId, verified_in: Epoch) {
        if applied != self.applied {
            (self.applied, self.applied_at) = (applied, now);
        }
        self.verified_in = verified_in;
        self.pass_reached_targets();
    }

    /// Decides whether the follower may read a logger's events, and returns the epoch of its journal. That
    /// epoch is 0 if it is unknown, or if the logger has no journal.
    ///
    /// # Errors
    /// The logger may hold another history than the cluster's.
    pub fn admit(&self, now: Nanos, logger: SocketAddr) -> Result<Epoch, Objection> {
        let answered = self.answers.get(&logger).and_then(Option::as_ref);
        let answered = answered.filter(|it| self.is_fresh(now, it.at)).ok_or(Objection::Silent)?;
        let latest = self.latest_epoch().max(self.applied.cause.epoch);
        match answered.state.journal {
            JournalState::Absent => Ok(Epoch(0)),
            JournalState::Unverified => Err(Objection::Unverified),
            JournalState::Verified(events) if events.epoch < latest => Err(Objection::Outdated(latest)),
            JournalState::Verified(events) if self.has_evidence(now) => Ok(events.epoch),
            JournalState::Verified(_) => Err(Objection::NoMajority),
        }
    }

    /// Whether the follower should go on reading a logger that was admitted with `epoch`.
    #[must_use]
    pub fn keeps(&self, now: Nanos, logger: SocketAddr, epoch: Epoch) -> bool {
        // A logger may truncate its journal when the epoch changes. The follower must then reconnect, because
        // the old connection can still deliver truncated events.
        self.admit(now, logger) == Ok(epoch) && !self.has_better_source(now, logger)
    }

    /// The latest time up to which the follower is known to have all committed events, if there is one.
    #[must_use]
    pub fn current_as_of(&self) -> Option<Nanos> {
        // An ordinary failover takes nothing back, so only an accepted loss ends the follower's claim early.
        let is_fenced = self.states().any(|(_, state, _)| state.fence > self.verified_in);
        self.current_as_of.filter(|_| !is_fenced)
    }

    /// Whether the follower's last event has been beyond the end of every responding logger's journal for
    /// `max_age`. A shorter time proves nothing, because the journals may only be lagging.
    #[must_use]
    pub fn is_ahead(&self, now: Nanos) -> bool {
        self.ahead_since.is_some_and(|since| now.since(since) >= self.max_age)
    }

    /// Returns proof that the cluster's log will never reach the follower's last event. A log that has an
    /// event of that number is not judged here; the follower compares the two when it connects.
    #[must_use]
    pub fn contradiction(&self, now: Nanos) -> Option<Contradiction> {
        let EventId { number, cause } = self.applied;
        // Events are in the order of their commands, so a later command cannot have an earlier event.
        let has_passed = |(_, _, events): &(_, _, VerifiedEvents)| {
            events.last.number < number && rank(events.last.cause) > rank(cause)
        };
        if let Some((logger, _, events)) = self.journals(now).find(has_passed) {
            return self.has_evidence(now).then_some(Contradiction { logger, found: events.last.cause });
        }
        // A committed command is in the logs of a majority. All loggers must lack it, however, because those
        // that answer could be the ones that were given up.
        let lacking =
            self.states().filter(|(_, state, at)| *at > self.applied_at && rank(state.last) < rank(cause));
        let is_proven = self.evidence == Evidence::Majority
            && self.has_majority(now)
            && lacking.count() == self.answers.len();
        let longest = self.states().filter(|_| is_proven).max_by_key(|(_, state, _)| rank(state.last));
        longest.map(|(logger, state, _)| Contradiction { logger, found: state.last })
    }

    /// Whether a majority of the voters has answered recently.
    #[must_use]
    pub fn has_majority(&self, now: Nanos) -> bool {
        self.majority_at.is_some_and(|at| self.is_fresh(now, at))
    }

    /// Whether a journal has the events of all that was committed at the time `at`.
    pub(crate) fn has_events_as_of(&self, at: Nanos) -> bool {
        self.targets.iter().any(|target| target.at >= at && target.events.is_some())
            || self.current_as_of >= Some(at)
    }

    /// Whether this logger has a journal of the latest epoch.
    pub(crate) fn has_journal(&self, now: Nanos, logger: SocketAddr) -> bool {
        self.journals(now).any(|(other, ..)| other == logger)
    }

    fn has_evidence(&self, now: Nanos) -> bool {
        self.evidence == Evidence::NoLaterEpoch || self.has_majority(now)
    }

    fn is_fresh(&self, now: Nanos, at: Nanos) -> bool {
        now.since(at) <= self.max_age
    }

    /// Each logger's latest state with its time, however old it is.
    fn states(&self) -> impl Iterator<Item = (SocketAddr, &LoggerState, Nanos)> {
        let answers = self.answers.iter();
        answers.filter_map(|(logger, answered)| answered.as_ref().map(|it| (*logger, &it.state, it.at)))
    }

    fn latest_epoch(&self) -> Epoch {
        self.states().map(|(_, state, _)| state.latest_epoch()).max().unwrap_or(Epoch(0))
    }

    /// The loggers that have answered recently and whose journals belong to the latest epoch.
    fn journals(&self, now: Nanos) -> impl Iterator<Item = (SocketAddr, &LoggerState, VerifiedEvents)> {
        let latest = self.latest_epoch();
        self.states().filter_map(move |(logger, state, at)| match state.journal {
            JournalState::Verified(events) if events.epoch >= latest && self.is_fresh(now, at) => {
                Some((logger, state, events))
            }
            _ => None,
        })
    }

    /// The latest target that the answers establish, if the voters in effect have answered.
    fn target(&self, now: Nanos) -> Option<Target> {
        let answers: Vec<_> = self.states().map(|(_, state, at)| (state, at)).collect();
        let (at, log) = latest_majority(&answers)?;
        let fresh = self.states().filter(|(_, _, at)| self.is_fresh(now, *at));
        let executed = fresh.map(|(_, state, _)| state.executed).max_by_key(|it| rank(*it))?;
        Some(Target { at, log, executed, events: None })
    }

    fn find_events_of_targets(&mut self, now: Nanos) {
        let journals: Vec<_> = self.journals(now).map(|(_, state, events)| (state.last, events)).collect();
        let Some(last) = journals.iter().map(|(_, events)| events.last.number).max() else { return };
        let epoch = self.latest_epoch();
        for target in self.targets.iter_mut().filter(|target| target.events.is_none()) {
            let holds = |(log, events): &(Position, VerifiedEvents)| {
                rank(*log) >= rank(target.log) && rank(events.covered) >= rank(target.executed)
            };
            if journals.iter().any(holds) {
                target.events = Some((epoch, last));
                let is_ahead = target.at > self.applied_at && last < self.applied.number;
                self.ahead_since = self.ahead_since.or(Some(now)).filter(|_| is_ahead);
            }
        }
    }

    fn pass_reached_targets(&mut self) {
        let is_reached = |target: &Target| {
            target
                .events
                .is_some_and(|(epoch, last)| self.verified_in >= epoch && self.applied.number >= last)
        };
        if let Some(reached) = self.targets.iter().rposition(is_reached) {
            self.current_as_of = self.current_as_of.max(Some(self.targets[reached].at));
            self.ahead_since = None;
            self.targets.drain(..=reached);
        }
    }

    /// Whether the follower would fall out of date at `source`, and another logger can prevent that. The limits
    /// leave time for the switch.
    fn has_better_source(&self, now: Nanos, source: SocketAddr) -> bool {
        let is_silent = |logger: SocketAddr| {
            self.states().any(|(other, _, at)| other == logger && now.since(at).0 > self.max_age.0 / 2)
        };
        if is_silent(source) {
            return self.journals(now).any(|(logger, ..)| !is_silent(logger));
        }
        let Some((_, _, own)) = self.journals(now).find(|(logger, ..)| *logger == source) else {
            return false;
        };
        let lacks_events = |target: &Target| {
            now.since(target.at).0 > self.max_age.0 / 2
                && target.events.is_some_and(|(_, last)| last > own.last.number)
        };
        self.applied.number >= own.last.number && self.targets.iter().any(lacks_events)
    }
}
