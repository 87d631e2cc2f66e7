//! When the next snapshot is due: after a number of commands, after some time, or on an operator's request.

use wire::command::SnapshotReason;
use wire::{Nanos, Seq};

/// The shortest time between two snapshots that operators request.
const MIN_REQUEST_INTERVAL: Nanos = Nanos::SECOND;

/// The interval of snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotInterval {
    /// A snapshot is due after this many commands, counting each operation of a batch. 0 disables this trigger.
    pub commands: u64,
    /// A snapshot is due after this long, provided that the log has grown. 0 disables this trigger.
    pub every: Nanos,
}

/// Tracks when the leader should sequence the next snapshot marker. Each epoch has its own schedule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotSchedule {
    interval: SnapshotInterval,
    /// The sequence number and time of the last snapshot. Until this epoch takes its first snapshot, the time
    /// is the epoch's start.
    last: (Seq, Nanos),
    /// The [batched operations](crate::SequencingCounters::batched) of this epoch up to the last snapshot.
    batched: u64,
    is_requested: bool,
}

impl SnapshotSchedule {
    /// The schedule of an epoch that begins now. The log's last snapshot was taken at frame `last`.
    #[must_use]
    pub fn new(interval: SnapshotInterval, last: Seq, now: Nanos) -> Self {
        Self { interval, last: (last, now), batched: 0, is_requested: false }
    }

    /// Requests an unscheduled snapshot.
    pub fn request(&mut self) {
        self.is_requested = true;
    }

    /// The reason to take a snapshot after frame `at`, or `None` if none is due. `batched` is the epoch's count of
    /// batched operations.
    #[must_use]
    pub fn due(&self, now: Nanos, at: Seq, batched: u64) -> Option<SnapshotReason> {
        let SnapshotInterval { commands, every } = self.interval;
        let (last, taken) = self.last;
        let (frames, time) = (at.0.saturating_sub(last.0), now.since(taken));
        if frames == 0 {
            return None;
        }
        if self.is_requested && time >= MIN_REQUEST_INTERVAL {
            return Some(SnapshotReason::Asked);
        }
        let enough = commands > 0 && frames + (batched - self.batched) >= commands
            || every > Nanos(0) && time >= every;
        enough.then_some(SnapshotReason::Schedule)
    }

    /// Records that a snapshot marker was sequenced at `at`, which restarts the interval.
    pub fn handle_snapshot(&mut self, now: Nanos, at: Seq, batched: u64) {
        (self.last, self.batched) = ((at, now), batched);
        self.is_requested = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: SnapshotInterval = SnapshotInterval { commands: 100, every: Nanos(60 * Nanos::SECOND.0) };
    const BEGAN: Nanos = Nanos(5 * Nanos::SECOND.0);

    fn schedule(interval: SnapshotInterval) -> SnapshotSchedule {
        SnapshotSchedule::new(interval, Seq(1_000), BEGAN)
    }

    fn after(seconds: u64) -> Nanos {
        Nanos(BEGAN.0 + seconds * Nanos::SECOND.0)
    }

    #[test]
    fn one_is_due_after_so_many_frames_and_then_after_as_many_more() {
        let mut schedule = schedule(INTERVAL);
        assert_eq!(schedule.due(BEGAN, Seq(1_099), 0), None);
        assert_eq!(schedule.due(BEGAN, Seq(1_100), 0), Some(SnapshotReason::Schedule));
        schedule.handle_snapshot(BEGAN, Seq(1_101), 0);
        assert_eq!(schedule.due(BEGAN, Seq(1_200), 0), None);
        assert_eq!(schedule.due(BEGAN, Seq(1_201), 0), Some(SnapshotReason::Schedule));
    }

    #[test]
    fn one_is_due_after_the_time_if_anything_has_happened() {
        let schedule = schedule(INTERVAL);
        assert_eq!(schedule.due(after(59), Seq(1_001), 0), None);
        assert_eq!(schedule.due(after(60), Seq(1_000), 0), None);
        assert_eq!(schedule.due(after(60), Seq(1_001), 0), Some(SnapshotReason::Schedule));
    }

    #[test]
    fn an_operator_gets_one_at_once_but_not_one_after_the_other() {
        let mut schedule = schedule(INTERVAL);
        schedule.request();
        assert_eq!(schedule.due(after(2), Seq(1_001), 0), Some(SnapshotReason::Asked));
        schedule.handle_snapshot(after(2), Seq(1_002), 0);
        assert_eq!(schedule.due(after(3), Seq(1_003), 0), None, "it was answered");
        schedule.request();
        assert_eq!(schedule.due(Nanos(after(2).0 + 5), Seq(1_003), 0), None);
        assert_eq!(schedule.due(after(3), Seq(1_003), 0), Some(SnapshotReason::Asked));
    }

    #[test]
    fn where_nothing_is_scheduled_none_is_due_unless_it_is_asked_for() {
        let mut schedule = schedule(SnapshotInterval { commands: 0, every: Nanos(0) });
        assert_eq!(schedule.due(after(100_000), Seq(1 << 40), 0), None);
        schedule.request();
        assert_eq!(schedule.due(after(100_000), Seq(1 << 40), 0), Some(SnapshotReason::Asked));
    }

    #[test]
    fn each_operation_of_a_batch_counts() {
        let interval = SnapshotInterval { commands: 1_000, every: Nanos(0) };
        let mut schedule = SnapshotSchedule::new(interval, Seq(0), Nanos(0));
        assert_eq!(schedule.due(Nanos(0), Seq(9), 9 * 99), None);
        assert_eq!(schedule.due(Nanos(0), Seq(10), 10 * 99), Some(SnapshotReason::Schedule));
        schedule.handle_snapshot(Nanos(0), Seq(11), 10 * 99);
        assert_eq!(schedule.due(Nanos(0), Seq(20), 19 * 99), None);
    }
}
