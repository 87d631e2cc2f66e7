//! Decides whether a local engine keeps up well enough to be a reader's source. No I/O.
//!
//! The yardstick is the reader's own commit index, up to which any healthy engine executes. Lag is measured in
//! time, which is what clients notice, and so the limits hold at any rate of commands.
//!
//! The multicast costs every host CPU time, so a host that requests it because it is slow falls further behind, and
//! slows the others too. A reader therefore leaves an engine that has stopped, but keeps one that merely lags. If it
//! has left a slow engine after all, it returns when the network turns out to be slower still.

use super::LocalTiming;
use wire::{Nanos, Seq};

/// Why a reader cannot use the engine of its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Trouble {
    #[error("the engine of this process has ended, is catching up, or differs from another engine")]
    NotServing,
    #[error("the engine of this process no longer has the next event")]
    EventGone,
    #[error("the engine of this process makes no progress")]
    Stalled,
    #[error("no other engine confirms the digest of the engine of this process")]
    Unconfirmed,
    #[error("the stream of events begins again")]
    Resubscribed,
}

/// Compares a local engine's progress with the commit index.
#[derive(Debug)]
pub(super) struct EngineWatch {
    timing: LocalTiming,
    /// While the engine is behind the reader's commit index: its position, and since when it is there.
    standstill: Option<(Seq, Nanos)>,
    /// The end of the log at some time, which the engine has not reached yet, and that time.
    pursuit: Option<(Seq, Nanos)>,
    /// Whether the engine's current pursuit, or else its last one, has taken too long.
    is_lagging: bool,
    /// The furthest position in any engine's heartbeat.
    furthest_reported: Seq,
    /// While executed commands lack a confirmation: the last confirmed one, and since when it is the last.
    unconfirmed: Option<(Seq, Nanos)>,
    /// Since when there has been no trouble.
    healthy_since: Option<Nanos>,
    /// Whether the reader has left the engine for its speed, and has had no other trouble since.
    is_merely_slow: bool,
    /// While the engine is ahead of the network: one past its last event at some time, and that time.
    ahead: Option<(u64, Nanos)>,
}

impl EngineWatch {
    pub(super) fn new(timing: LocalTiming) -> Self {
        Self {
            timing,
            standstill: None,
            pursuit: None,
            is_lagging: false,
            furthest_reported: Seq(0),
            unconfirmed: None,
            healthy_since: None,
            is_merely_slow: false,
            ahead: None,
        }
    }

    /// Notes how far an engine has executed, according to its heartbeat.
    pub(super) fn handle_heartbeat(&mut self, executed: Seq) {
        self.furthest_reported = self.furthest_reported.max(executed);
    }

    /// Discards the reported positions, because an epoch reuses sequence numbers after an accepted loss.
    pub(super) fn handle_new_session(&mut self) {
        (self.furthest_reported, self.pursuit) = (Seq(0), None);
    }

    /// Judges the confirmations of an engine's digest. They come from the hot engine, so if they are merely
    /// late, its multicast would be late too. The limit is therefore much longer than that on progress.
    pub(super) fn check_confirmation(
        &mut self,
        now: Nanos,
        confirmed: Seq,
        wanted: Seq,
    ) -> Result<(), Trouble> {
        let unchanged = self.unconfirmed.filter(|(known, _)| *known == confirmed);
        self.unconfirmed = (confirmed < wanted).then_some(unchanged.unwrap_or((confirmed, now)));
        let patience = self.unless_lagging(self.timing.longest_unconfirmed());
        match self.unconfirmed {
            Some((_, since)) if now.since(since) >= patience => Err(Trouble::Unconfirmed),
            _ => Ok(()),
        }
    }

    /// Judges an engine whose events are available up to the command `available`.
    pub(super) fn check(
        &mut self,
        now: Nanos,
        available: Seq,
        committed: Seq,
        are_events_awaited: bool,
    ) -> Result<(), Trouble> {
        let patience = self.timing.patience(are_events_awaited);
        // A reader that comes this late was paused itself, and its engine with it.
        let was_paused = self.stalls_at(are_events_awaited).is_some_and(|at| now.since(at) > patience);
        let unchanged = self.standstill.filter(|(reached, _)| *reached == available && !was_paused);
        self.standstill = (available < committed).then_some(unchanged.unwrap_or((available, now)));
        if unchanged.is_none() {
            self.measure_lag(now, available, committed);
        }
        if self.stalls_at(are_events_awaited).is_some_and(|at| now >= at) {
            return Err(Trouble::Stalled);
        }
        self.healthy_since.get_or_insert(now);
        Ok(())
    }

    /// Times the engine's way to the end of the log. On a slow host the reader's commit index trails too, so the
    /// other engines' heartbeats also count.
    fn measure_lag(&mut self, now: Nanos, available: Seq, committed: Seq) {
        let is_late = self.pursuit.is_some_and(|(_, since)| now.since(since) >= self.timing.longest_lag());
        let unreached = self.pursuit.filter(|(target, _)| available < *target);
        let end = committed.max(self.furthest_reported);
        self.is_lagging = available < end && (is_late || self.is_lagging && unreached.is_some());
        self.pursuit = unreached.or((available < end).then_some((end, now)));
    }

    fn unless_lagging(&self, patience: Nanos) -> Nanos {
        if self.is_lagging { self.timing.patience_with_lag() } else { patience }
    }

    /// When the engine counts as stalled, unless it makes progress.
    pub(super) fn stalls_at(&self, are_events_awaited: bool) -> Option<Nanos> {
        let patience = self.unless_lagging(self.timing.patience(are_events_awaited));
        self.standstill.map(|(_, since)| since.saturating_add(patience))
    }

    /// Starts the engine's probation again. `was_source` says whether the reader leaves the engine now.
    pub(super) fn handle_trouble(&mut self, trouble: Trouble, was_source: bool) {
        (self.standstill, self.healthy_since) = (None, None);
        self.is_merely_slow = trouble == Trouble::Stalled && (was_source || self.is_merely_slow);
        self.ahead = self.ahead.filter(|_| !was_source);
    }

    /// Whether a reader that waits for event `next` from the network should return to its slow engine, which has
    /// the events below `end`. Under overload, a gap is repaired more slowly than new events arise. The reader
    /// would then fall behind what its engine holds, and could not return until the overload ends.
    pub(super) fn is_network_slower(&mut self, now: Nanos, next: u64, end: u64) -> bool {
        let unreached = self.ahead.filter(|(target, _)| next < *target);
        self.ahead = (self.is_merely_slow && next < end).then_some(unreached.unwrap_or((end, now)));
        self.ahead.is_some_and(|(_, since)| now.since(since) >= self.timing.longest_repair())
    }

    /// Whether the engine has kept up for long enough that a reader may return to it. Without this delay, each
    /// request would wait for an engine that stalls again and again.
    pub(super) fn has_recovered(&self, now: Nanos) -> bool {
        !self.is_lagging
            && self.healthy_since.is_some_and(|since| now.since(since) >= self.timing.probation())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMING: LocalTiming = LocalTiming { lead: Nanos::from_millis(5) };

    /// The first trouble, and its millisecond, of an engine whose position and commit index are `at(millis)`.
    fn first_trouble(is_awaited: bool, at: impl Fn(u64) -> (u64, u64)) -> Option<(u64, Trouble)> {
        first_trouble_beside(is_awaited, |millis| at(millis).1, &at)
    }

    /// Like [`first_trouble`], while the fastest other engine reports the position `other(millis)`.
    fn first_trouble_beside(
        is_awaited: bool,
        other: impl Fn(u64) -> u64,
        at: impl Fn(u64) -> (u64, u64),
    ) -> Option<(u64, Trouble)> {
        let mut watch = EngineWatch::new(TIMING);
        (0..2_000).find_map(|millis| {
            let (available, committed) = at(millis);
            watch.handle_heartbeat(Seq(other(millis)));
            let checked = watch.check(Nanos::from_millis(millis), Seq(available), Seq(committed), is_awaited);
            Some((millis, checked.err()?))
        })
    }

    #[test]
    fn an_idle_engine_and_one_that_always_trails_a_little_are_healthy() {
        assert_eq!(first_trouble(true, |_| (7, 7)), None);
        assert_eq!(first_trouble(true, |millis| (100 * millis, 100 * millis + 900)), None);
    }

    #[test]
    fn an_engine_without_progress_is_given_up_sooner_if_clients_wait() {
        let frozen = |millis| (7, if millis < 100 { 7 } else { 8 });
        assert_eq!(first_trouble(true, frozen), Some((105, Trouble::Stalled)));
        assert_eq!(first_trouble(false, frozen), Some((120, Trouble::Stalled)));
    }

    #[test]
    fn an_engine_that_progresses_is_kept_however_far_it_falls_behind() {
        assert_eq!(first_trouble(true, |millis| (millis, 10 * millis)), None);
    }

    #[test]
    fn a_lagging_engine_may_pause_for_longer_even_if_the_reader_lags_with_it() {
        let in_bursts = |millis| if millis < 100 { millis } else { millis / 100 * 100 };
        assert_eq!(first_trouble_beside(true, |millis| 10 * millis, |at| (in_bursts(at), at + 1)), None);
        let frozen = |millis: u64| (millis.min(100), 10 * millis);
        assert_eq!(first_trouble(true, frozen), Some((1_100, Trouble::Stalled)));
    }

    #[test]
    fn an_engine_that_has_caught_up_is_given_up_as_quickly_as_before() {
        let at = |millis: u64| (if millis < 200 { millis / 2 } else { millis.min(400) }, millis);
        assert_eq!(first_trouble(true, at), Some((406, Trouble::Stalled)));
    }

    #[test]
    fn a_pause_of_the_whole_host_is_no_stall_of_its_engine() {
        let mut watch = EngineWatch::new(TIMING);
        for millis in [0, 90, 91] {
            assert_eq!(watch.check(Nanos::from_millis(millis), Seq(7), Seq(8), true), Ok(()));
        }
    }

    #[test]
    fn confirmations_may_be_late_but_must_not_cease() {
        let mut watch = EngineWatch::new(TIMING);
        let mut is_unconfirmed = |millis: &u64| {
            let confirmed = Seq(millis.min(&500) / 100);
            watch.check_confirmation(Nanos::from_millis(*millis), confirmed, Seq(1_000)).is_err()
        };
        assert_eq!((0..1_000).find(&mut is_unconfirmed), Some(800));
    }
}
