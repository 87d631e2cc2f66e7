//! Two engines monitor each other on a machine with too few processors, and on one where engines fail.

use cluster::{HotEngine, NodeHeartbeat, Role};
use engine::FailoverTimeouts;
use engine::node::FailoverState;
use wire::{EngineHeartbeat, Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq, Term};

const NODES: [NodeId; 2] = [NodeId(2), NodeId(3)];
const TAKEOVER: Nanos = Nanos::from_millis(10);
const TIMEOUTS: FailoverTimeouts = FailoverTimeouts { takeover: TAKEOVER, leader: Nanos::from_millis(40) };
/// The interval of the hot engine's heartbeats.
const STEP: Nanos = Nanos::from_millis(2);
const STEPS_PER_HEARTBEAT: u64 = 25;
const STEPS_PER_MINUTE: u64 = 30_000;

/// A message of one engine to the other.
#[derive(Clone, Copy, Debug)]
enum Message {
    HotHeartbeat(EngineHeartbeat),
    Claim(HotEngine),
    Heartbeat(NodeHeartbeat),
}

struct Engine {
    failover: FailoverState,
    /// The engine gets no processor before this step.
    runs_again_at: u64,
    inbox: Vec<Message>,
}

/// Both engines, and the random numbers for their share of the processors.
struct Pair {
    engines: [Engine; 2],
    step: u64,
    random: u64,
    takeovers: u64,
}

impl Pair {
    fn new(seed: u64) -> Self {
        let engine = |at: usize| {
            let mut failover = FailoverState::new(NODES[at], at as u64, TIMEOUTS);
            failover.handle_progress(Seq(1), Seq(1));
            Engine { failover, runs_again_at: 0, inbox: Vec::new() }
        };
        let mut pair = Self { engines: [engine(0), engine(1)], step: 1_000_000, random: seed, takeovers: 0 };
        pair.name(1, 0);
        pair
    }

    /// The supervisors name the hot engine, and the other one as its successor.
    fn name(&mut self, term: u32, hot: usize) {
        let now = self.now();
        let (successor, writer) = (Some(NODES[1 - hot]), Some(NODES[1 - hot]));
        let token = self.engines[hot].failover.token();
        for engine in &mut self.engines {
            let hot =
                HotEngine { term: Term(term), engine: NODES[hot], token, successor, snapshot_writer: writer };
            engine.failover.handle_hot_engine(now, hot);
        }
    }

    fn now(&self) -> Nanos {
        Nanos(self.step * STEP.0)
    }

    fn draw(&mut self, below: u64) -> u64 {
        // Knuth's linear congruential generator: its upper bits are random enough for this.
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % below
    }

    /// Two milliseconds pass. An engine that has a processor handles the received messages, then checks for a
    /// takeover, then sends.
    fn pass(&mut self) {
        self.step += 1;
        let now = self.now();
        for at in 0..2 {
            if self.step < self.engines[at].runs_again_at {
                continue;
            }
            let Engine { failover, inbox, .. } = &mut self.engines[at];
            failover.handle_leader(now);
            for message in inbox.drain(..) {
                match message {
                    Message::HotHeartbeat(heartbeat) => {
                        failover.handle_hot_heartbeat(now, heartbeat);
                    }
                    Message::Claim(hot) => {
                        failover.handle_hot_engine(now, hot);
                    }
                    Message::Heartbeat(heartbeat) => {
                        failover.handle_heartbeat(now, NODES[1 - at], &heartbeat);
                    }
                }
            }
            let mut sent = Vec::new();
            if let Some(hot) = failover.poll_takeover(now) {
                self.takeovers += 1;
                sent.push(Message::Claim(hot));
            }
            let (term, token) = (failover.term(), failover.token());
            if failover.is_hot() {
                let (epoch, next) = (Epoch(1), Outbound(1));
                sent.push(Message::HotHeartbeat(EngineHeartbeat {
                    cluster: 1,
                    engine: NODES[at],
                    token,
                    term,
                    epoch,
                    next,
                }));
            }
            if self.step.is_multiple_of(STEPS_PER_HEARTBEAT) {
                sent.push(Message::Heartbeat(NodeHeartbeat {
                    role: Role::Engine,
                    token,
                    incarnation: Incarnation(0),
                    epoch: Epoch(1),
                    position: Position::GENESIS,
                    ready: true,
                    term,
                    digest: None,
                }));
            }
            self.engines[1 - at].inbox.extend(sent);
        }
    }

    /// From time to time an engine gets no processor for less than `longest` steps.
    fn run_overloaded(&mut self, steps: u64, longest: u64) {
        for _ in 0..steps {
            for at in 0..2 {
                if self.step >= self.engines[at].runs_again_at && self.draw(40) == 0 {
                    self.engines[at].runs_again_at = self.step + self.draw(longest);
                }
            }
            self.pass();
        }
    }
}

#[test]
fn false_takeovers_become_rare_on_an_overloaded_machine_and_stop_afterwards() {
    for seed in 1..=2 {
        let mut pair = Pair::new(seed);
        pair.run_overloaded(10 * STEPS_PER_MINUTE, 30);
        let takeovers = pair.takeovers;
        assert!((4..=60).contains(&takeovers), "{takeovers} takeovers in ten minutes, seed {seed}");
        // Then both engines get enough processor time.
        (0..25 * STEPS_PER_MINUTE).for_each(|_| pair.pass());
        assert_eq!(pair.takeovers, takeovers);
        let named: Vec<_> = pair.engines.iter().map(|engine| engine.failover.is_hot()).collect();
        assert_eq!(named.iter().filter(|named| **named).count(), 1, "{named:?}");
        for engine in &pair.engines {
            assert_eq!(engine.failover.takeover_after(pair.now()), TAKEOVER);
        }
    }
}

#[test]
fn the_timeout_grows_no_further_than_the_back_off_allows() {
    for (factor, longest) in [(1, TAKEOVER), (3, Nanos(3 * TAKEOVER.0)), (1_000, Nanos(1_000 * TAKEOVER.0))] {
        let mut failover = FailoverState::new(NODES[0], 0, TIMEOUTS).with_backoff(factor);
        let now = Nanos::SECOND;
        // The two engines take over from each other, again and again.
        for term in 1..100_u32 {
            let at = term as usize % 2;
            let (engine, token) = (NODES[at], at as u64);
            let hot = HotEngine { term: Term(term), engine, token, successor: None, snapshot_writer: None };
            failover.handle_hot_engine(now, hot);
        }
        assert_eq!(failover.takeover_after(now), longest);
    }
}

#[test]
fn repeated_real_failures_do_not_delay_the_next_takeover() {
    let mut pair = Pair::new(1);
    for round in 1..50 {
        let hot = pair.engines.iter().position(|engine| engine.failover.is_hot()).expect("one is");
        (0..100).for_each(|_| pair.pass());
        let (died, before) = (pair.step, pair.takeovers);
        pair.engines[hot].runs_again_at = u64::MAX;
        while pair.takeovers == before {
            pair.pass();
            assert!(pair.step < died + 50, "death {round} was not answered");
        }
        assert!(pair.step - died <= TAKEOVER.0 / STEP.0 + 1, "death {round}: {} steps", pair.step - died);
        // It restarts as another process without state, and the supervisors name it as the successor.
        let mut failover = FailoverState::new(NODES[hot], 100 + round, TIMEOUTS);
        failover.handle_progress(Seq(1), Seq(1));
        pair.engines[hot] = Engine { failover, runs_again_at: 0, inbox: Vec::new() };
        let term = pair.engines[1 - hot].failover.term();
        pair.name(term.0, 1 - hot);
    }
}

/// A successor that has received neither the leader nor the hot engine for a second, at the leader's next heartbeat.
fn successor_after_a_stall() -> (FailoverState, Nanos) {
    let mut pair = Pair::new(1);
    (0..100).for_each(|_| pair.pass());
    let (mut successor, now) = (pair.engines[1].failover.clone(), pair.now().saturating_add(Nanos::SECOND));
    assert_eq!(successor.poll_takeover(now), None, "it is cut off");
    successor.handle_leader(now);
    (successor, now)
}

#[test]
fn a_hot_engine_that_stalled_with_the_leader_has_its_whole_time_when_that_is_back() {
    let (mut successor, now) = successor_after_a_stall();
    assert_eq!(successor.poll_takeover(Nanos(now.0 + TAKEOVER.0 - 1)), None);
    assert!(successor.poll_takeover(now.saturating_add(TAKEOVER)).is_some());
}

#[test]
fn a_hot_engine_that_failed_with_the_leader_is_replaced_as_soon_as_another_one_leads() {
    let (mut successor, now) = successor_after_a_stall();
    successor.handle_epoch(Seq(1));
    assert!(successor.poll_takeover(now).is_some());
}

#[test]
fn a_hot_engine_gets_time_for_a_command_that_paused_its_successor_too_but_not_for_ever() {
    let mut pair = Pair::new(1);
    (0..100).for_each(|_| pair.pass());
    let mut successor = pair.engines[1].failover.clone();
    let taken_over = std::iter::once(0).chain(300..2_000).find(|millis| {
        let now = pair.now().saturating_add(Nanos::from_millis(*millis));
        successor.handle_leader(now);
        successor.handle_cycle(now, TIMEOUTS.leader);
        successor.poll_takeover(now).is_some()
    });
    assert_eq!(taken_over, Some(300 + 3 * 300 + 10));
}

#[test]
fn an_engine_that_falls_behind_has_still_been_ready_until_it_is_blocked_or_rebuilds() {
    let mut behind = FailoverState::new(NODES[0], 0, TIMEOUTS);
    assert!(!behind.has_been_ready());
    behind.handle_progress(Seq(1), Seq(1));
    behind.handle_progress(Seq(1), Seq(100_000));
    assert!(!behind.is_ready() && behind.has_been_ready());

    let (mut blocked, mut rebuilding) = (behind.clone(), behind);
    blocked.set_blocked(true);
    rebuilding.reset(Seq(100_000));
    for mut engine in [blocked, rebuilding] {
        engine.handle_progress(Seq(1), Seq(100_000));
        assert!(!engine.has_been_ready());
    }
}
