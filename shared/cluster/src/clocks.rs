//! Whether a node's clock agrees with those of a majority of the loggers' hosts.
//!
//! A process has a monotonic clock, `now`, which was set from the system's clock at its start. Each logger sends its host's system
//! clock with its heartbeats. A leader needs a majority of the loggers anyway, so their clocks add no dependency.

use crate::planted::{Fault, planted};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use wire::{Nanos, NodeId};

/// Clocks agree if they differ by no more than this.
pub const CLOCK_TOLERANCE: Nanos = Nanos::from_millis(500);
/// A smaller step of the system's clock cannot be told from the error of reading two clocks.
const SMALLEST_STEP: Nanos = Nanos::MILLI;
/// The readings of a logger that are kept. Only so many can contradict a clock, or confirm a step.
const READINGS: usize = 5;
/// A logger's readings are forgotten after so many missing heartbeats.
const FORGOTTEN_AFTER: u64 = 40;

/// By how much one clock is ahead of another, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClockOffset(pub i64);

impl ClockOffset {
    /// By how much `time` is ahead of `reference`.
    #[must_use]
    pub fn between(time: Nanos, reference: Nanos) -> Self {
        let ahead = i128::from(time.0) - i128::from(reference.0);
        Self(i64::try_from(ahead).unwrap_or(if ahead < 0 { -i64::MAX } else { i64::MAX }))
    }

    /// The time on the other clock.
    #[must_use]
    pub const fn add_to(self, time: Nanos) -> Nanos {
        Nanos(time.0.saturating_add_signed(self.0))
    }

    /// The inverse of [`ClockOffset::add_to`].
    #[must_use]
    pub const fn subtract_from(self, time: Nanos) -> Nanos {
        Nanos(time.0.saturating_add_signed(self.0.saturating_neg()))
    }

    /// This offset less another one.
    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    /// Its size in either direction.
    #[must_use]
    pub const fn size(self) -> Nanos {
        Nanos(self.0.unsigned_abs())
    }

    /// In seconds.
    #[must_use]
    pub fn seconds(self) -> f64 {
        self.0 as f64 / 1e9
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s {}", self.seconds().abs(), if self.0 < 0 { "behind" } else { "ahead" })
    }
}

/// The last readings of a logger's clock, as offsets to `now`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Readings {
    token: u64,
    /// Empty for a logger of an earlier release, which sends none.
    offsets: VecDeque<ClockOffset>,
    /// When the last entry was begun.
    at: Nanos,
}

impl Readings {
    /// Delays make readings too low, and are common. A reading is too high only if this thread was suspended just after it had read
    /// its own clock. So the second highest one counts.
    fn offset(&self) -> Option<ClockOffset> {
        let mut sorted = [None; READINGS];
        sorted.iter_mut().zip(&self.offsets).for_each(|(slot, offset)| *slot = Some(*offset));
        sorted.sort_unstable();
        sorted[READINGS - 2].or(sorted[READINGS - 1])
    }
}

/// What a node knows of the loggers' clocks, and the time that follows from it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HostClocks {
    tolerance: Nanos,
    heartbeat_interval: Nanos,
    /// The loggers whose majority counts.
    voters: Vec<NodeId>,
    /// The loggers on this node's host.
    local: Vec<NodeId>,
    readings: BTreeMap<NodeId, Readings>,
    /// The system's clock, the adopted time and the majority's time, each as an offset to `now`.
    system: ClockOffset,
    adopted: ClockOffset,
    majority: Option<ClockOffset>,
    is_confirmed: bool,
    hears_majority: bool,
}

impl HostClocks {
    /// `local` are the loggers on this node's host. A node reads heartbeats up to `read_interval` late.
    #[must_use]
    pub fn new(
        loggers: Vec<NodeId>,
        local: Vec<NodeId>,
        heartbeat_interval: Nanos,
        read_interval: Nanos,
    ) -> Self {
        Self {
            tolerance: CLOCK_TOLERANCE.max(Nanos(2 * read_interval.0)),
            heartbeat_interval,
            voters: loggers,
            local,
            readings: BTreeMap::new(),
            system: ClockOffset(0),
            adopted: ClockOffset(0),
            majority: None,
            is_confirmed: false,
            hears_majority: false,
        }
    }

    /// Sets the loggers of the latest grant. After an accepted loss they are fewer than the configured ones.
    pub fn set_voters(&mut self, voters: impl Iterator<Item = NodeId>) {
        self.voters.clear();
        self.voters.extend(voters);
    }

    /// Takes the clock in a heartbeat of a logger's process.
    pub fn handle_reading(&mut self, now: Nanos, logger: NodeId, token: u64, clock: Option<Nanos>) {
        let readings = self.readings.entry(logger).or_default();
        if readings.token != token || now.since(readings.at).0 > FORGOTTEN_AFTER * self.heartbeat_interval.0 {
            readings.token = token;
            readings.offsets.clear();
        }
        let Some(offset) = clock.map(|clock| ClockOffset::between(clock, now)) else {
            readings.at = now;
            return;
        };
        match readings.offsets.back_mut() {
            // Heartbeats that have waited in the socket arrive together, and count as one: the newest.
            Some(last) if now.since(readings.at).0 < self.heartbeat_interval.0 / 2 => {
                *last = offset.max(*last);
            }
            _ => {
                if readings.offsets.len() == READINGS {
                    readings.offsets.pop_front();
                }
                readings.offsets.push_back(offset);
                readings.at = now;
            }
        }
    }

    /// Decides again. `system` is by how much the system's clock is ahead of `now`.
    pub fn update(&mut self, now: Nanos, system: ClockOffset) {
        self.system = system;
        let needed = self.voters.len() / 2 + 1;
        let mut steady = [ClockOffset(0); wire::command::MAX_LOGGERS];
        let count = steady.iter_mut().zip(self.steady(now)).map(|(slot, (_, offset))| *slot = offset).count();
        steady[..count].sort_unstable();
        self.hears_majority = count >= needed;
        let median = steady[count / 2];
        self.majority = (self.support(now, median).0 >= needed).then_some(median);

        let step = system.minus(self.adopted).size();
        if step > SMALLEST_STEP {
            // A host cannot confirm its own step.
            let (agreeing, has_other_host) = self.support(now, system);
            let is_harmless = step <= self.tolerance || !self.is_confirmed;
            if agreeing >= needed && (has_other_host || is_harmless) || planted(Fault::AdoptAnyStep) {
                self.adopted = system;
            }
        }

        let agrees = |(_, readings): &(NodeId, &Readings)| {
            readings.offset().is_none_or(|offset| offset.minus(self.adopted).size() <= self.tolerance)
        };
        if self.heard(now).filter(agrees).count() >= needed {
            self.is_confirmed = true;
        } else if self.majority.is_some_and(|majority| self.support(now, majority).1) {
            self.is_confirmed = false;
        }
    }

    fn heard(&self, now: Nanos) -> impl Iterator<Item = (NodeId, &Readings)> {
        let known = self.voters.iter().filter_map(|voter| Some((*voter, self.readings.get(voter)?)));
        known.filter(move |(_, readings)| {
            now.since(readings.at).0 <= FORGOTTEN_AFTER * self.heartbeat_interval.0
        })
    }

    fn steady(&self, now: Nanos) -> impl Iterator<Item = (NodeId, ClockOffset)> {
        let steady = self.heard(now).filter(|(_, readings)| readings.offsets.len() == READINGS);
        steady.filter_map(|(logger, readings)| Some((logger, readings.offset()?)))
    }

    /// How many loggers agree with this clock, and whether one of them is on another host.
    fn support(&self, now: Nanos, clock: ClockOffset) -> (usize, bool) {
        let agreeing = self.steady(now).filter(|(_, offset)| offset.minus(clock).size() <= self.tolerance);
        agreeing.fold((0, false), |(count, other), (logger, _)| {
            (count + 1, other || !self.local.contains(&logger))
        })
    }

    /// Whether a majority has confirmed the adopted time, and none has agreed on another time since. A monotonic clock stays right
    /// while too few hosts are heard, or while they disagree.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.is_confirmed || planted(Fault::LeadWithAnyClock)
    }

    /// Whether enough loggers are heard to confirm a clock.
    #[must_use]
    pub fn hears_majority(&self) -> bool {
        self.hears_majority
    }

    /// What to add to `now` for a time stamp: the steps of the system's clock that a majority has confirmed.
    #[must_use]
    pub fn adopted(&self) -> ClockOffset {
        self.adopted
    }

    /// What to add to `now` for the time on which a majority agrees, if there is one.
    #[must_use]
    pub fn majority(&self) -> Option<ClockOffset> {
        self.majority
    }

    /// By how much the system's clock is ahead of the majority's time, if there is one.
    #[must_use]
    pub fn system_offset(&self) -> Option<ClockOffset> {
        self.majority.map(|majority| self.system.minus(majority))
    }

    /// A step of the system's clock that is not adopted; 0 without one.
    #[must_use]
    pub fn pending_step(&self) -> ClockOffset {
        Some(self.system.minus(self.adopted)).filter(|step| step.size() > SMALLEST_STEP).unwrap_or_default()
    }
}
