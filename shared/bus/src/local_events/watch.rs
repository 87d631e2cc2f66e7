//! Decides whether a local engine keeps up well enough to be a reader's source. No I/O.
//!
//! The yardstick is the reader's own commit index. Any healthy engine executes up to there, so the reader
//! needs no message from the engines that are ahead. Lag is measured in time, which is what clients notice,
//! and so the limits hold at any rate of commands.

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
    #[error("the engine of this process stays far behind")]
    FarBehind,
    #[error("the stream of events begins again")]
    Resubscribed,
}

/// An engine's way to a commit index that it has not reached yet.
#[derive(Clone, Copy, Debug)]
struct Pursuit {
    /// The commit index at the time `since`.
    target: Seq,
    since: Nanos,
    /// The engine's position at the time `progressed_at`.
    reached: Seq,
    progressed_at: Nanos,
}

/// Compares a local engine's progress with the commit index.
#[derive(Debug)]
pub(super) struct EngineWatch {
    timing: LocalTiming,
    pursuit: Option<Pursuit>,
    /// Since when there has been no trouble.
    healthy_since: Option<Nanos>,
}

impl EngineWatch {
    pub(super) fn new(timing: LocalTiming) -> Self {
        Self { timing, pursuit: None, healthy_since: None }
    }

    /// Judges an engine whose events are available up to the command `available`.
    pub(super) fn check(
        &mut self,
        now: Nanos,
        available: Seq,
        committed: Seq,
        are_events_awaited: bool,
    ) -> Result<(), Trouble> {
        let begun = Pursuit { target: committed, since: now, reached: available, progressed_at: now };
        self.pursuit = match self.pursuit {
            _ if available >= committed => None,
            Some(old) if available >= old.target => Some(begun),
            Some(old) if available > old.reached => {
                Some(Pursuit { reached: available, progressed_at: now, ..old })
            }
            old => old.or(Some(begun)),
        };
        match self.pursuit {
            Some(_) if self.stalls_at(are_events_awaited).is_some_and(|at| now >= at) => {
                Err(Trouble::Stalled)
            }
            Some(pursuit) if now.since(pursuit.since) >= self.timing.longest_lag() => Err(Trouble::FarBehind),
            _ => {
                self.healthy_since.get_or_insert(now);
                Ok(())
            }
        }
    }

    /// When the engine counts as stalled, unless it makes progress.
    pub(super) fn stalls_at(&self, are_events_awaited: bool) -> Option<Nanos> {
        let patience = self.timing.patience(are_events_awaited);
        self.pursuit.map(|pursuit| pursuit.progressed_at.saturating_add(patience))
    }

    /// Starts the engine's probation again.
    pub(super) fn handle_trouble(&mut self) {
        (self.pursuit, self.healthy_since) = (None, None);
    }

    /// Whether the engine has kept up for long enough that a reader may return to it. Without this delay, each
    /// request would wait for an engine that is always a little too slow.
    pub(super) fn has_recovered(&self, now: Nanos) -> bool {
        self.healthy_since.is_some_and(|since| now.since(since) >= self.timing.probation())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMING: LocalTiming = LocalTiming { lead: Nanos::from_millis(5) };

    /// The first trouble, and its millisecond, of an engine whose position and commit index are `at(millis)`.
    fn first_trouble(is_awaited: bool, at: impl Fn(u64) -> (u64, u64)) -> Option<(u64, Trouble)> {
        let mut watch = EngineWatch::new(TIMING);
        (0..1_000).find_map(|millis| {
            let (available, committed) = at(millis);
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
    fn an_engine_that_progresses_but_stays_far_behind_is_given_up() {
        assert_eq!(first_trouble(true, |millis| (millis, millis + 60)), Some((50, Trouble::FarBehind)));
    }
}
