//! Checks a node's clock against the clocks of a majority of the loggers' hosts.
//!
//! Each process runs on a monotonic clock, `now`, initialised from the system clock at startup. Loggers
//! include their host's system clock in their heartbeats. A leader needs a majority of the loggers anyway, so
//! using them as the time reference adds no dependency.

use crate::planted::{Fault, planted};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use wire::{Nanos, NodeId};

/// Clocks agree if they differ by no more than this.
pub const CLOCK_TOLERANCE: Nanos = Nanos::from_millis(500);
/// The smallest detectable step of the system clock. Anything smaller is indistinguishable from the jitter of
/// reading two clocks.
const SMALLEST_STEP: Nanos = Nanos::MILLI;
/// The number of clock readings kept per logger. Until this many have arrived, a logger's clock cannot be
/// used to declare this node's clock wrong, or to confirm a jump of the system clock.
const READINGS: usize = 5;
/// A logger's clock readings expire after this many heartbeat intervals without a heartbeat.
const EXPIRES_AFTER: u64 = 40;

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

    /// Converts `time` from the reference clock to the offset clock.
    #[must_use]
    pub const fn add_to(self, time: Nanos) -> Nanos {
        Nanos(time.0.saturating_add_signed(self.0))
    }

    /// The inverse of [`ClockOffset::add_to`].
    #[must_use]
    pub const fn subtract_from(self, time: Nanos) -> Nanos {
        Nanos(time.0.saturating_add_signed(self.0.saturating_neg()))
    }

    /// Subtracts `other` from this offset, saturating on overflow.
    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    /// The absolute value of the offset.
    #[must_use]
    pub const fn size(self) -> Nanos {
        Nanos(self.0.unsigned_abs())
    }

    /// The offset in seconds.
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

/// The most recent readings of a logger's clock, each stored as an offset from this process's monotonic
/// clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Readings {
    token: u64,
    /// Empty if the logger runs an older release that does not report its clock.
    offsets: VecDeque<ClockOffset>,
    /// When the newest reading was added. Heartbeats merged into that reading do not update this time.
    at: Nanos,
}

impl Readings {
    /// Estimates the logger's clock offset as the second-highest reading. Delivery delays are common and make
    /// readings too low. A reading is too high only in the rare case that this thread was suspended just
    /// after reading its own clock.
    fn offset(&self) -> Option<ClockOffset> {
        let mut sorted = [None; READINGS];
        sorted.iter_mut().zip(&self.offsets).for_each(|(slot, offset)| *slot = Some(*offset));
        sorted.sort_unstable();
        sorted[READINGS - 2].or(sorted[READINGS - 1])
    }
}

/// Tracks the loggers' clocks, to decide whether this node's time is trustworthy and whether to follow a jump
/// (step) of its system clock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HostClocks {
    tolerance: Nanos,
    heartbeat_interval: Nanos,
    /// The voting loggers, a majority of which must agree on the time.
    voters: Vec<NodeId>,
    /// The loggers on this node's host.
    local: Vec<NodeId>,
    readings: BTreeMap<NodeId, Readings>,
    /// Three offsets from this process's monotonic clock: to the system clock, to the time that this node
    /// uses for timestamps, and to the time on which a majority of the loggers agrees.
    system: ClockOffset,
    adopted: ClockOffset,
    majority: Option<ClockOffset>,
    is_confirmed: bool,
    hears_majority: bool,
}

impl HostClocks {
    /// Creates a tracker whose clock is not yet confirmed. `local` lists the loggers on this node's host. The
    /// node may read a heartbeat up to `read_interval` late, so the tolerance is at least twice that.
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

    /// Sets the voting loggers to those of the most recently granted epoch. They can be a subset of the
    /// configured loggers, if an operator has chosen to continue without some that were lost.
    pub fn set_voters(&mut self, voters: impl Iterator<Item = NodeId>) {
        self.voters.clear();
        self.voters.extend(voters);
    }

    /// Records the clock reading from a logger's heartbeat. `token` identifies the logger's process.
    pub fn handle_reading(&mut self, now: Nanos, logger: NodeId, token: u64, clock: Option<Nanos>) {
        let readings = self.readings.entry(logger).or_default();
        if readings.token != token || now.since(readings.at).0 > EXPIRES_AFTER * self.heartbeat_interval.0 {
            readings.token = token;
            readings.offsets.clear();
        }
        let Some(offset) = clock.map(|clock| ClockOffset::between(clock, now)) else {
            readings.at = now;
            return;
        };
        match readings.offsets.back_mut() {
            // Heartbeats that queued in the socket arrive in a burst. Merge them into one reading and keep
            // the newest.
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

    /// Re-evaluates the majority's time, any pending clock step, and whether this node's clock is confirmed.
    /// `system` is how far the system clock is ahead of `now`.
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
            // The system clock has jumped. Follow it only if a majority of the loggers agrees with the new
            // time. Loggers on this host share the clock and always agree, so a large jump away from a
            // confirmed time also needs the agreement of a logger on another host.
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
            now.since(readings.at).0 <= EXPIRES_AFTER * self.heartbeat_interval.0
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

    /// Whether a majority has confirmed this node's time, and no majority has agreed on a different time
    /// since. A correct monotonic clock stays correct, so the confirmation holds while too few hosts are
    /// reachable or while they disagree.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.is_confirmed || planted(Fault::LeadWithAnyClock)
    }

    /// Whether enough loggers are reporting their clocks to form a majority.
    #[must_use]
    pub fn hears_majority(&self) -> bool {
        self.hears_majority
    }

    /// The offset to add to this process's monotonic clock to get timestamps. It is the sum of the jumps of
    /// the system clock that a majority of the loggers has confirmed.
    #[must_use]
    pub fn adopted(&self) -> ClockOffset {
        self.adopted
    }

    /// The offset from this process's monotonic clock to the time on which a majority of the loggers agrees,
    /// or `None` if no majority agrees.
    #[must_use]
    pub fn majority(&self) -> Option<ClockOffset> {
        self.majority
    }

    /// By how much the system's clock is ahead of the majority's time, if there is one.
    #[must_use]
    pub fn system_offset(&self) -> Option<ClockOffset> {
        self.majority.map(|majority| self.system.minus(majority))
    }

    /// How far the system clock has jumped away from the time that this node uses for timestamps, while the
    /// loggers have not confirmed that jump; 0 if there is no such jump.
    #[must_use]
    pub fn pending_step(&self) -> ClockOffset {
        Some(self.system.minus(self.adopted)).filter(|step| step.size() > SMALLEST_STEP).unwrap_or_default()
    }
}
