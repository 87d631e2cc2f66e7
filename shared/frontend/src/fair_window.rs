//! Decides whose requests a gateway admits when the cluster cannot keep up. This module does no I/O.
//!
//! Overload is judged by *delay*: the age of the oldest unanswered request. That one figure covers the
//! loggers, the engines and the network. As in CoDel, a burst that drains is not overload, but a queue that
//! stands is. The *window*, the number of unanswered requests, is then limited to what the cluster answers
//! within a target delay. A fixed limit would either be too long for a slow cluster, or throttle a fast one.
//!
//! A full window is divided equally among the members that have requests in it, and whoever is below their
//! share is still admitted. The delay limits the window only while members compete, so a lone bulk client
//! may use all of it.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::VecDeque;
use wire::Nanos;

/// The delay never limits the window to fewer requests than this. A smaller window would lower the throughput,
/// because the loggers sync many commands at once.
pub const MIN_WINDOW: u32 = 256;
/// During an overload, the number of unanswered requests is limited to a value between these two.
///
/// An overload begins when that number reaches its [hard limit](FairWindow::set_max_len), which clients that wait for
/// their responses never reach. A longer queue would add no throughput. It would only delay other members' requests and
/// an operator's halt.
const MIN_OVERLOAD_WINDOW: u64 = 1_024;
const MAX_OVERLOAD_WINDOW: u64 = 4_096;
/// The target delay is this fraction of the patience (see [`Progress::patience`]): 31 ms by default.
const TARGET_DIVISOR: u64 = 32;
/// A queue counts as standing while its delay exceeds this fraction of the patience: 250 ms by default. That
/// is well above the delay of a busy cluster that keeps up.
/// An overload ends once the window has had free capacity for the same time.
const STANDING_DIVISOR: u64 = 4;
/// Members count as competing for this many times the patience after two had requests in the window. A member
/// that sends one order every few seconds therefore finds a short queue.
const COMPETITION_FACTOR: u64 = 4;

/// Whoever has one share of the window: a participant of the exchange, or a caller of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member(pub u64);

/// The budget to which a request is charged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestClass {
    /// The request may add risk. It is admitted only if all of the member's requests are within its share.
    Order,
    /// The request changes nothing. Like the following classes, it has a share of its own, so that a member's
    /// orders cannot use it up.
    Query,
    /// The request reduces risk.
    Cancel,
    /// The request cancels many orders.
    MassCancel,
}

/// What the gateway knows of the cluster's progress in one duty cycle.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The number of the gateway's last command that has been answered.
    pub answered: u64,
    /// The number of its last command that the hot engine has reported as executed. An engine ignores some
    /// commands without an event, and an idle cluster would then look stalled.
    pub executed: u64,
    /// How long answers may be absent, or a queue may stand, before requests are rejected. It must exceed the
    /// duration of a failover.
    pub patience: Nanos,
}

#[derive(Clone, Copy, Debug)]
struct UnansweredRequest {
    number: u64,
    sent_at: Nanos,
    member: Member,
    class: RequestClass,
    /// Whether the window was empty, so that this request measures the delay without a queue.
    is_alone: bool,
}

/// The measurements of one period, which lasts as long as the target delay.
#[derive(Clone, Copy, Debug, Default)]
struct Period {
    began: Nanos,
    answers: u64,
    worst_delay: Nanos,
}

/// A gateway's unanswered requests, and the limit on them.
#[derive(Clone, Debug, Default)]
pub struct FairWindow {
    requests: VecDeque<UnansweredRequest>,
    /// The number of unanswered requests of each class, for each member that has any.
    members: HashMap<Member, [u32; 4], FxBuildHasher>,
    /// The time for which the gateway has been running; all other times here are readings of it. It skips most
    /// of a pause of the gateway's own process, for which the cluster is not to blame.
    clock: Nanos,
    last_now: Nanos,
    patience: Nanos,
    answered: u64,
    answered_at: Nanos,
    is_stalled: bool,
    /// The delay without a queue. A slow disk or a distant logger raises it, and no limit would lower it.
    base_delay: Option<Nanos>,
    period: Period,
    /// A moving average of the number of answers in a period.
    throughput: u64,
    standing_since: Option<Nanos>,
    /// The limit that the delay calls for, and when the delay last exceeded its target.
    delay_limit: Option<(u64, Nanos)>,
    competing_until: Nanos,
    max_len: Option<u64>,
    /// When the current overload ends, unless the window fills again.
    overloaded_until: Nanos,
    limiting_until: Nanos,
}

impl FairWindow {
    /// Sets a hard limit on unanswered requests. The limit by delay reacts only after about a second, in which clients
    /// could build up a long queue.
    pub fn set_max_len(&mut self, max_len: u64) {
        self.max_len = Some(max_len);
    }

    /// Records that a member's request was sent as command `number`. Numbers must not decrease.
    #[inline]
    pub fn add(&mut self, now: Nanos, number: u64, member: Member, class: RequestClass) {
        self.advance_clock(now);
        let is_alone = self.requests.is_empty();
        self.requests.push_back(UnansweredRequest { number, sent_at: self.clock, member, class, is_alone });
        self.members.entry(member).or_default()[class as usize] += 1;
        if self.members.len() > 1 {
            self.competing_until = self.clock.saturating_add(Nanos(COMPETITION_FACTOR * self.patience.0));
        }
        if self.reached_limit(RequestClass::Order).is_some() {
            self.limiting_until = self.clock.saturating_add(self.patience);
            self.detect_overload();
        }
    }

    fn detect_overload(&mut self) {
        if self.current_max_len(RequestClass::Order).is_some_and(|limit| self.requests.len() as u64 >= limit)
        {
            // If the gateway's process is paused, `advance_clock` counts at most this interval. The extra nanosecond
            // keeps the overload in effect after such a pause.
            self.overloaded_until = self.clock.saturating_add(Nanos(self.fraction(STANDING_DIVISOR).0 + 1));
        }
    }

    #[inline]
    fn current_max_len(&self, class: RequestClass) -> Option<u64> {
        let limit = self.max_len?;
        if self.clock >= self.overloaded_until {
            return Some(limit);
        }
        Some(limit.min(match class {
            // The window that is answered within half of the target delay.
            RequestClass::Order | RequestClass::Query => {
                (self.throughput / 2).clamp(MIN_OVERLOAD_WINDOW, MAX_OVERLOAD_WINDOW)
            }
            // Cancels get the largest limit. An excess cancel is not rejected: the gateway stops reading its session
            // until there is room, which also delays all of that session's later requests.
            RequestClass::Cancel | RequestClass::MassCancel => MAX_OVERLOAD_WINDOW,
        }))
    }

    /// Removes the answered requests, and adapts the limit to the delay. Call it in every duty cycle, after the
    /// events have been read.
    pub fn update(&mut self, now: Nanos, progress: Progress) {
        self.patience = progress.patience;
        self.advance_clock(now);
        self.detect_overload();
        // A report of execution can overtake the events, so rely on it only when they have stopped.
        let is_quiet = self.clock.since(self.answered_at) >= self.fraction(STANDING_DIVISOR);
        self.remove_upto(if is_quiet { progress.answered.max(progress.executed) } else { progress.answered });
        let delay = self.requests.front().map_or(Nanos(0), |oldest| self.clock.since(oldest.sent_at));
        self.is_stalled = delay.min(self.clock.since(self.answered_at)) >= self.patience;
        self.adapt_limit(delay);
    }

    #[inline]
    fn advance_clock(&mut self, now: Nanos) {
        let passed = now.since(std::mem::replace(&mut self.last_now, now));
        self.clock = self.clock.saturating_add(passed.min(self.fraction(STANDING_DIVISOR)));
    }

    #[inline]
    fn fraction(&self, divisor: u64) -> Nanos {
        Nanos(self.patience.0 / divisor)
    }

    /// A fraction of the patience, plus an allowance for the delay that no queue causes.
    fn threshold(&self, divisor: u64) -> Nanos {
        Nanos(self.fraction(divisor).0 + self.base_delay.map_or(0, |base| 2 * base.0))
    }

    fn remove_upto(&mut self, answered: u64) {
        if answered > self.answered {
            (self.answered, self.answered_at) = (answered, self.clock);
        }
        while let Some(&request) = self.requests.front().filter(|request| request.number <= answered) {
            self.requests.pop_front();
            self.period.answers += 1;
            if let hashbrown::hash_map::Entry::Occupied(mut counts) = self.members.entry(request.member) {
                counts.get_mut()[request.class as usize] -= 1;
                if *counts.get() == [0; 4] {
                    counts.remove();
                }
            }
            if request.is_alone {
                // The estimate rises only slowly, so that a request that met a failover does not distort it.
                let step = self.fraction(TARGET_DIVISOR).0 / 16;
                let most = self.base_delay.map_or(self.patience, |base| Nanos(base.0 + step));
                self.base_delay = Some(self.clock.since(request.sent_at).min(most));
            }
        }
    }

    fn adapt_limit(&mut self, delay: Nanos) {
        let (clock, target) = (self.clock, self.threshold(TARGET_DIVISOR));
        let is_standing = delay > self.threshold(STANDING_DIVISOR);
        self.standing_since = is_standing.then(|| self.standing_since.unwrap_or(clock));
        self.period.worst_delay = self.period.worst_delay.max(delay);
        let length = clock.since(self.period.began);
        if length <= target {
            return;
        }
        let period = std::mem::replace(&mut self.period, Period { began: clock, ..Period::default() });
        self.throughput = u64::midpoint(self.throughput, period.answers.saturating_mul(target.0) / length.0);
        let has_stood = self.standing_since.is_some_and(|since| clock.since(since) >= self.patience);
        self.delay_limit = match self.delay_limit {
            None if !has_stood => None,
            // The target is met. Probe for more capacity, and lift the limit once the overload is over.
            Some((limit, late_at)) if period.worst_delay <= target => {
                (clock.since(late_at) < self.patience).then_some((limit + limit / 4, late_at))
            }
            // By Little's law, a window of one period's answers has the target delay.
            _ => Some((self.throughput.max(MIN_WINDOW.into()), clock)),
        };
    }

    /// The limit on unanswered requests, if one applies and the window has reached it.
    #[inline]
    fn reached_limit(&self, class: RequestClass) -> Option<u64> {
        let by_delay = self.delay_limit.filter(|_| self.clock < self.competing_until).map(|(limit, _)| limit);
        let limit = by_delay.into_iter().chain(self.current_max_len(class)).min();
        limit.filter(|limit| self.requests.len() as u64 >= *limit)
    }

    /// Whether the window has room for a member's request. With `is_short_of_memory`, the window counts as full
    /// at its present size.
    #[inline]
    pub(crate) fn admits(&self, member: Member, class: RequestClass, is_short_of_memory: bool) -> bool {
        let full = self.reached_limit(class).or(is_short_of_memory.then_some(self.requests.len() as u64));
        let Some(size) = full else { return true };
        let Some(counts) = self.members.get(&member) else { return true };
        let used = if class == RequestClass::Order { counts.iter().sum() } else { counts[class as usize] };
        u64::from(used) < (size / self.members.len() as u64).max(1)
    }

    /// The number of a member's unanswered requests of one class.
    #[must_use]
    #[inline]
    pub fn unanswered(&self, member: Member, class: RequestClass) -> u32 {
        self.members.get(&member).map_or(0, |counts| counts[class as usize])
    }

    /// If requests have waited for the whole patience without any answer, the command number of the oldest.
    #[inline]
    pub(crate) fn stalled_at(&self) -> Option<u64> {
        self.requests.front().filter(|_| self.is_stalled).map(|oldest| oldest.number)
    }

    /// Whether the window has recently been full.
    #[must_use]
    pub fn is_limiting(&self) -> bool {
        self.clock < self.limiting_until
    }
}

#[cfg(test)]
mod tests;
