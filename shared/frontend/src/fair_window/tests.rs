//! Runs the window against a model of a cluster: one queue with a capacity and a fixed latency.

use super::*;
use RequestClass::{Cancel, MassCancel, Order, Query};

const GREEDY: Member = Member(1);
const POLITE: Member = Member(2);

/// Time passes in steps of a millisecond.
#[derive(Default)]
struct Model {
    window: FairWindow,
    millis: u64,
    /// The number of answers in a millisecond.
    capacity: u64,
    latency: u64,
    /// When each unanswered request was sent.
    queue: VecDeque<u64>,
    answered: u64,
    executed: u64,
    worst_delay: u64,
}

impl Model {
    fn new(capacity: u64, latency: u64) -> Self {
        let mut model = Self { capacity, latency, ..Self::default() };
        model.step();
        model
    }

    fn step(&mut self) {
        self.millis += 1;
        for _ in 0..self.capacity {
            let Some(&sent) = self.queue.front().filter(|sent| **sent + self.latency <= self.millis) else {
                break;
            };
            self.queue.pop_front();
            (self.answered, self.worst_delay) = (self.answered + 1, self.worst_delay.max(self.millis - sent));
        }
        let progress = Progress { answered: self.answered, executed: self.executed, patience: Nanos::SECOND };
        self.window.update(Nanos::from_millis(self.millis), progress);
    }

    fn run(&mut self, millis: u64) {
        (0..millis).for_each(|_| self.step());
    }

    /// Offers requests, and returns how many were rejected.
    fn offer(&mut self, member: Member, class: RequestClass, count: u64) -> u64 {
        let mut rejected = 0;
        for _ in 0..count {
            if self.window.admits(member, class, false) {
                self.queue.push_back(self.millis);
                let number = self.answered + self.queue.len() as u64;
                self.window.add(Nanos::from_millis(self.millis), number, member, class);
            } else {
                rejected += 1;
            }
        }
        rejected
    }

    /// The greedy member sends at a rate, and the polite one has one order at a time. Returns the rejections of
    /// each.
    fn compete(&mut self, millis: u64, rate: u64) -> (u64, u64) {
        let (mut greedy, mut polite) = (0, 0);
        for _ in 0..millis {
            polite += self.offer(POLITE, Order, u64::from(self.window.unanswered(POLITE, Order) == 0));
            greedy += self.offer(GREEDY, Order, rate);
            self.step();
        }
        (greedy, polite)
    }
}

#[test]
fn a_lasting_overload_costs_only_the_greedy_member_and_keeps_the_cluster_busy_with_a_short_queue() {
    for (capacity, latency, most_delay) in [(100, 1, 125), (10, 1, 125), (20, 100, 450)] {
        let mut model = Model::new(capacity, latency);
        assert_eq!(model.compete(8_000, capacity * 3 / 2).1, 0);
        let before = model.answered;
        model.worst_delay = 0;
        let (greedy, polite) = model.compete(5_000, capacity * 3 / 2);
        assert!(greedy > 0 && polite == 0 && model.window.is_limiting());
        assert!(model.worst_delay <= most_delay, "{} ms at {capacity}", model.worst_delay);
        assert!(model.answered - before >= 4_900 * capacity, "{} at {capacity}", model.answered - before);
    }
}

#[test]
fn the_limit_is_lifted_when_the_overload_ends_although_bursts_continue() {
    let mut model = Model::new(100, 1);
    model.compete(5_000, 150);
    for _ in 0..20 {
        model.offer(GREEDY, Order, 1_000);
        model.compete(100, 0);
    }
    assert_eq!(model.offer(GREEDY, Order, 50_000), 0);
    assert!(!model.window.is_limiting());
}

#[test]
fn neither_a_burst_nor_a_failover_is_an_overload() {
    let mut model = Model::new(100, 1);
    model.compete(100, 30);
    assert_eq!(model.offer(GREEDY, Order, 50_000), 0);
    assert_eq!(model.compete(2_000, 30), (0, 0));
    model.capacity = 0;
    assert_eq!((model.compete(700, 30), model.window.stalled_at()), ((0, 0), None));
    model.capacity = 100;
    assert_eq!(model.compete(2_000, 30), (0, 0));
}

#[test]
fn a_lone_member_may_use_the_whole_window_until_another_one_arrives() {
    let mut model = Model::new(2, 1);
    for _ in 0..5_000 {
        assert_eq!(model.offer(GREEDY, Order, 3), 0);
        model.step();
    }
    assert_eq!(model.offer(POLITE, Order, 1), 0);
    assert_eq!(model.offer(GREEDY, Order, 1), 1);
}

#[test]
fn each_class_but_orders_has_a_share_of_its_own() {
    let mut model = Model::new(0, 1);
    model.window.set_max_len(100);
    assert_eq!(model.offer(GREEDY, Order, 110), 10);
    assert_eq!(model.offer(POLITE, Cancel, 60), 10);
    assert_eq!(model.offer(POLITE, Order, 1), 1, "its cancels count against its orders");
    assert_eq!([Query, Cancel, MassCancel].map(|class| model.offer(GREEDY, class, 60)), [10; 3]);
    model.window.max_len = None;
    assert_eq!(model.offer(GREEDY, Order, 1), 0);
    assert!(!model.window.admits(GREEDY, Order, true) && model.window.admits(POLITE, Order, true));
}

#[test]
fn a_deep_pipeline_is_served_but_an_overload_gets_a_short_queue() {
    let mut model = Model::new(400, 1);
    model.window.set_max_len(24_576);
    for _ in 0..3_000 {
        assert_eq!(model.offer(GREEDY, Order, 16_384 - model.queue.len() as u64), 0);
        model.step();
    }
    for millis in 0..3_000 {
        model.offer(GREEDY, Order, 800);
        assert_eq!(model.offer(POLITE, Order, 1), 0);
        model.worst_delay = if millis < 200 { 0 } else { model.worst_delay };
        model.step();
        assert!(millis < 200 || model.queue.len() >= 400, "the cluster has run dry");
    }
    assert!(model.worst_delay <= 11, "{}", model.worst_delay);
    model.run(1_100);
    assert_eq!(model.offer(GREEDY, Order, 16_384), 0);
}

#[test]
fn a_gateway_that_gets_a_small_part_of_the_capacity_keeps_a_shorter_queue_in_an_overload() {
    let mut model = Model::new(80, 1);
    model.window.set_max_len(24_576);
    for millis in 0..3_000 {
        model.offer(GREEDY, Order, 800);
        assert_eq!(model.offer(POLITE, Order, 1), 0);
        model.worst_delay = if millis < 1_000 { 0 } else { model.worst_delay };
        model.step();
        assert!(millis < 1_000 || model.queue.len() >= 80, "the cluster has run dry");
    }
    assert!(model.worst_delay <= 20, "{}", model.worst_delay);
    assert_eq!(model.offer(GREEDY, Cancel, 2_048), 0, "its cancels keep their share of the longer queue");
}

#[test]
fn the_queue_of_an_overload_stays_short_across_a_pause_of_the_cluster_or_the_gateway() {
    let mut model = Model::new(80, 1);
    model.window.set_max_len(24_576);
    for millis in 0..4_000 {
        model.capacity = if (1_000..1_600).contains(&millis) { 0 } else { 80 };
        model.offer(GREEDY, Order, 800);
        assert!(millis < 500 || model.queue.len() <= 4_096, "{} at {millis}", model.queue.len());
        model.millis += if millis == 3_000 { 2_000 } else { 0 };
        model.step();
    }
}

#[test]
fn a_load_that_the_cluster_sustains_is_served_whole_again_after_a_pause_has_filled_the_window() {
    let mut model = Model::new(100, 1);
    model.window.set_max_len(24_576);
    let mut rejected = |millis: u64, pause: u64| {
        let step = |at| {
            model.capacity = if at % 500 < pause { 0 } else { 100 };
            model.step();
            model.offer(GREEDY, Order, 70)
        };
        (0..millis).map(step).sum::<u64>()
    };
    assert!(rejected(500, 400) > 0);
    // Each of these pauses would fill the window of an overload.
    rejected(1_000, 40);
    assert_eq!(rejected(5_000, 40), 0);
}

#[test]
fn a_second_without_any_answer_is_a_stall_which_one_answer_ends() {
    let mut model = Model::new(0, 1);
    model.run(5_000);
    model.offer(POLITE, Order, 2);
    model.run(999);
    assert_eq!(model.window.stalled_at(), None);
    model.run(1);
    assert_eq!(model.window.stalled_at(), Some(1));
    model.capacity = 1;
    model.run(1);
    assert_eq!(model.window.stalled_at(), None);
}

#[test]
fn a_pause_of_the_gateway_itself_is_not_a_stall() {
    let mut model = Model::new(0, 1);
    model.offer(POLITE, Order, 1);
    model.millis += 10_000;
    model.run(500);
    assert_eq!(model.window.stalled_at(), None);
}

#[test]
fn a_request_that_was_executed_without_an_event_is_not_a_stall() {
    let mut model = Model::new(0, 1);
    model.offer(POLITE, Query, 1);
    model.executed = 1;
    model.run(2_000);
    assert_eq!((model.window.stalled_at(), model.window.unanswered(POLITE, Query)), (None, 0));
}
