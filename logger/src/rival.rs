//! Notices an epoch that keeps committing although this logger's promise forbids following it. The other loggers must then have
//! forgotten their promises, as after their disks went back in time.

use cluster::{LeaderHeartbeat, Promise};
use wire::{Nanos, Seq};

/// A deposed leader commits for a moment at most.
const REPORTED_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);

/// The last leader that this logger could not follow.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RivalLeader {
    leader: Promise,
    committed: Seq,
    /// When its commits were first and last seen to advance.
    since: Nanos,
    advanced_at: Nanos,
}

impl RivalLeader {
    /// Handles the heartbeat of a leader that does not have this logger's promise.
    pub(crate) fn handle_heartbeat(&mut self, now: Nanos, leading: &LeaderHeartbeat) {
        let (leader, committed) =
            (Promise { epoch: leading.epoch, nonce: leading.nonce }, leading.committed.seq);
        let has_stopped = now.since(self.advanced_at) >= REPORTED_AFTER;
        if leader == self.leader && committed > self.committed && !has_stopped {
            (self.committed, self.advanced_at) = (committed, now);
        } else if has_stopped || leader.epoch > self.leader.epoch {
            *self = Self { leader, committed, since: now, advanced_at: now };
        }
    }

    /// Whether it commits, and has done so for seconds.
    pub(crate) fn commits(&self, now: Nanos) -> bool {
        self.advanced_at.since(self.since) >= REPORTED_AFTER && now.since(self.advanced_at) < REPORTED_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Epoch, Position};

    #[test]
    fn only_a_leader_that_keeps_committing_is_a_rival() {
        for (step, is_rival) in [(0, false), (1, true)] {
            let (mut rival, at) = (RivalLeader::default(), |second| Nanos((100 + second) * Nanos::SECOND.0));
            for second in 0..=6 {
                let committed = Position { seq: Seq(9 + step * second), ..Position::GENESIS };
                let (parent, last) = (Position::GENESIS, committed);
                let leading = LeaderHeartbeat {
                    epoch: Epoch(3),
                    nonce: 1,
                    parent,
                    last,
                    committed,
                    start_held: true,
                    open: true,
                    operator_commands: 0,
                };
                rival.handle_heartbeat(at(second), &leading);
                assert_eq!(rival.commits(at(second)), is_rival && second >= 5);
            }
            assert!(!rival.commits(at(11)));
        }
    }
}
