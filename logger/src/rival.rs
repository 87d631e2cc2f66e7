//! Detects a leader that keeps committing even though this logger has promised to reject it. That implies
//! that other loggers have lost their promises, for example because their disks were reverted to an older
//! state.

use cluster::{LeaderHeartbeat, Promise};
use wire::{Nanos, Seq};

/// How long a rejected leader must keep committing before it is reported. A normally deposed leader stops
/// much sooner.
const REPORTED_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);

/// Watches the heartbeats of a leader that this logger has promised to reject, to detect whether that leader
/// is nevertheless still committing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RivalLeader {
    leader: Promise,
    committed: Seq,
    /// When tracking of this leader began. `advanced_at` is when its commit position last moved.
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

    /// Whether the rival leader is still committing and has been for at least `REPORTED_AFTER`.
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
