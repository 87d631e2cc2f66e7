//! When a clock is confirmed, contradicted and corrected.

use cluster::{ClockOffset, HostClocks};
use wire::{Nanos, NodeId};

const INTERVAL: Nanos = Nanos::from_millis(20);
const DAY: i64 = 86_400 * Nanos::SECOND.0 as i64;

/// A node on the host of logger 1.
struct Node {
    clocks: HostClocks,
    now: Nanos,
}

impl Node {
    fn among(loggers: u16) -> Self {
        let clocks =
            HostClocks::new((1..=loggers).map(NodeId).collect(), vec![NodeId(1)], INTERVAL, Nanos::MILLI);
        Self { clocks, now: Nanos(1_800_000_000 * Nanos::SECOND.0) }
    }

    /// So many rounds of heartbeats. Each logger's clock is ahead of the node's by this much; that of logger 1 is the system's.
    fn hear(&mut self, rounds: usize, ahead: &[i64]) -> &HostClocks {
        for _ in 0..rounds {
            self.now = self.now.saturating_add(INTERVAL);
            for (logger, ahead) in (1..).zip(ahead) {
                self.clocks.handle_reading(
                    self.now,
                    NodeId(logger),
                    7,
                    Some(ClockOffset(*ahead).add_to(self.now)),
                );
            }
            self.clocks.update(self.now, ClockOffset(ahead[0]));
        }
        &self.clocks
    }
}

#[test]
fn one_heartbeat_of_a_majority_confirms_a_clock() {
    assert!(!Node::among(3).hear(9, &[0]).is_confirmed());
    assert!(Node::among(3).hear(1, &[0, 3_000_000]).is_confirmed());
}

#[test]
fn a_host_that_starts_a_day_ahead_is_not_confirmed_until_its_clock_is_corrected() {
    let mut node = Node::among(3);
    let clocks = node.hear(9, &[0, -DAY, -DAY]);
    assert_eq!((clocks.is_confirmed(), clocks.system_offset()), (false, Some(ClockOffset(DAY))));
    let clocks = node.hear(5, &[-DAY; 3]);
    assert_eq!((clocks.is_confirmed(), clocks.adopted()), (true, ClockOffset(-DAY)));
}

#[test]
fn a_step_of_one_host_is_not_adopted_and_its_time_stays_confirmed() {
    let mut node = Node::among(3);
    node.hear(5, &[0; 3]);
    let clocks = node.hear(50, &[DAY, 0, 0]);
    assert_eq!(
        (clocks.is_confirmed(), clocks.adopted(), clocks.pending_step()),
        (true, ClockOffset(0), ClockOffset(DAY))
    );
    assert_eq!(node.hear(5, &[DAY, DAY, 0]).adopted(), ClockOffset(DAY));
}

#[test]
fn a_majority_with_another_time_contradicts_and_hosts_that_disagree_do_not() {
    let mut node = Node::among(3);
    node.hear(5, &[0; 3]);
    let clocks = node.hear(50, &[0, DAY, -DAY]);
    assert_eq!((clocks.is_confirmed(), clocks.majority()), (true, None));
    assert!(!node.hear(5, &[0, DAY, DAY]).is_confirmed());
}

#[test]
fn a_single_host_keeps_its_time_after_a_large_step_and_follows_a_small_one() {
    let mut node = Node::among(1);
    assert!(node.hear(5, &[0]).is_confirmed());
    assert_eq!(node.hear(9, &[-200_000_000]).adopted(), ClockOffset(-200_000_000));
    let clocks = node.hear(50, &[DAY]);
    assert_eq!((clocks.is_confirmed(), clocks.adopted()), (true, ClockOffset(-200_000_000)));
}

#[test]
fn heartbeats_that_waited_for_a_suspended_node_contradict_nothing() {
    let mut node = Node::among(3);
    node.hear(5, &[0; 3]);
    let suspended_at = node.now;
    node.now = node.now.saturating_add(Nanos(30 * INTERVAL.0));
    for sent in 0..10 {
        for logger in 1..=3 {
            node.clocks.handle_reading(node.now, NodeId(logger), 7, Some(Nanos(suspended_at.0 + sent)));
        }
        node.clocks.update(node.now, ClockOffset(0));
        assert!(node.clocks.is_confirmed());
    }
}

#[test]
fn loggers_of_an_earlier_release_do_not_keep_a_sequencer_from_leading() {
    let mut node = Node::among(3);
    for logger in 2..=3 {
        node.clocks.handle_reading(node.now, NodeId(logger), 7, None);
    }
    node.clocks.update(node.now, ClockOffset(DAY));
    assert_eq!((node.clocks.is_confirmed(), node.clocks.adopted()), (true, ClockOffset(0)));
}

#[test]
fn after_an_accepted_loss_the_remaining_logger_is_the_majority() {
    let mut node = Node::among(3);
    node.clocks.set_voters([NodeId(1)].into_iter());
    assert!(node.hear(1, &[0]).is_confirmed());
}
