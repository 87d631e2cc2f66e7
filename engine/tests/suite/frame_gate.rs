//! Whatever happens to epochs and engines, the executed frames form one history, and finally that of the cluster.

use cluster::LeaderHeartbeat;
use engine::node::{FrameGate, GateDecision};
use proptest::prelude::*;
use test_exchange::support::Log;
use wire::command::Tick;
use wire::{Epoch, Frame, Incarnation, Nanos, NodeId, Position, Seq};

/// An event of a test.
#[derive(Clone, Copy, Debug)]
enum TestEvent {
    /// The leader stamps some frames.
    Stamp(usize),
    /// More frames are committed, and the leader reports it.
    Commit(usize),
    /// Some frames reach the engine.
    Arrive(usize),
    /// Another leader begins an epoch, and keeps this number of uncommitted frames.
    Epoch(usize),
    /// A late heartbeat of the earlier leader.
    LateHeartbeat,
    /// The engine is promoted or demoted.
    Hot(bool),
}

fn event() -> impl Strategy<Value = TestEvent> {
    prop_oneof![
        4 => (1..6_usize).prop_map(TestEvent::Stamp),
        3 => (0..6_usize).prop_map(TestEvent::Commit),
        5 => (1..9_usize).prop_map(TestEvent::Arrive),
        2 => (0..6_usize).prop_map(TestEvent::Epoch),
        1 => Just(TestEvent::LateHeartbeat),
        2 => any::<bool>().prop_map(TestEvent::Hot),
    ]
}

struct World {
    history: Vec<Vec<u8>>,
    committed: usize,
    epoch: u32,
    old: Option<LeaderHeartbeat>,
    now: u64,
    gate: FrameGate,
    /// The next frame of the session.
    next: usize,
    executed: Vec<Position>,
    hot: bool,
}

fn position(bytes: &[u8]) -> Position {
    Frame::read(bytes).expect("whole").position()
}

impl World {
    fn position_at(&self, len: usize) -> Position {
        len.checked_sub(1).map_or(Position::GENESIS, |at| position(&self.history[at]))
    }

    fn stamp(&mut self, frames: usize) {
        let mut log = Log {
            last: self.position_at(self.history.len()),
            epoch: Epoch(self.epoch),
            now: Nanos(self.now),
        };
        for _ in 0..frames {
            self.history.push(log.stamp(NodeId(1), Incarnation(0), &Tick {}));
        }
        // All frames have different timestamps.
        self.now = log.now.0;
    }

    fn lead(&mut self, parent: Position) {
        let leading = LeaderHeartbeat {
            epoch: Epoch(self.epoch),
            nonce: u64::from(self.epoch),
            parent,
            last: self.position_at(self.history.len()),
            committed: self.position_at(self.committed),
            start_held: true,
            open: true,
            operator_commands: 0,
        };
        if let Some(from) = self.gate.handle_leading(&leading) {
            self.next = usize::try_from(from.0).expect("small") - 1;
        }
    }

    fn arrive(&mut self, frames: usize) {
        for _ in 0..frames {
            let Some(bytes) = self.history.get(self.next) else { return };
            let frame = Frame::read(bytes).expect("whole");
            let here = frame.position();
            match self.gate.check(&frame) {
                GateDecision::Execute => {
                    let before = self.executed.last().copied().unwrap_or(Position::GENESIS);
                    assert!(frame.follows(before), "executed in order, and in one history");
                    assert!(
                        self.hot || here.seq.0 <= self.committed as u64,
                        "warm, it takes only what is committed"
                    );
                    self.executed.push(here);
                }
                GateDecision::Skip => assert!(self.executed.contains(&here)),
                GateDecision::Wait => return,
                GateDecision::Void(position_at) => {
                    assert!(self.executed.contains(&position_at), "it was executed");
                    assert_ne!(
                        self.position_at(usize::try_from(position_at.seq.0).expect("small")),
                        position_at,
                        "and is void"
                    );
                    self.executed.clear();
                    self.gate.restart_at(Position::GENESIS);
                    self.next = usize::try_from(self.gate.next().0).expect("small") - 1;
                    continue;
                }
                GateDecision::Diverged(mismatch) => {
                    panic!("nothing that is committed is ever lost: {mismatch}")
                }
            }
            self.gate.handle_taken(here);
            self.next += 1;
        }
    }

    fn handle(&mut self, event: TestEvent) {
        match event {
            TestEvent::Stamp(frames) => self.stamp(frames),
            TestEvent::Commit(frames) => {
                self.committed = (self.committed + frames).min(self.history.len());
                self.lead(Position::GENESIS);
            }
            TestEvent::Arrive(frames) => self.arrive(frames),
            TestEvent::Epoch(kept) => {
                self.old = Some(LeaderHeartbeat {
                    epoch: Epoch(self.epoch),
                    nonce: u64::from(self.epoch),
                    parent: Position::GENESIS,
                    last: self.position_at(self.history.len()),
                    committed: self.position_at(self.history.len()),
                    start_held: true,
                    open: true,
                    operator_commands: 0,
                });
                self.history.truncate(self.committed + kept);
                let parent = self.position_at(self.history.len());
                self.epoch += 1;
                self.stamp(1);
                self.lead(parent);
            }
            TestEvent::LateHeartbeat => {
                if let Some(old) = self.old {
                    assert_eq!(self.gate.handle_leading(&old), None);
                }
            }
            TestEvent::Hot(hot) => {
                self.hot = hot;
                self.gate.set_hot(hot);
            }
        }
        let committed = self.gate.last_committed();
        assert!(committed.seq.0 <= self.committed as u64, "only committed frames count as committed");
        assert_eq!(self.position_at(usize::try_from(committed.seq.0).expect("small")), committed);
        assert_eq!(self.gate.last_taken(), self.executed.last().copied().unwrap_or(Position::GENESIS));
    }
}

proptest! {
    #[test]
    fn the_executed_frames_form_one_history_and_finally_that_of_the_cluster(events in prop::collection::vec(event(), 1..80)) {
        let mut world = World {
            history: Vec::new(),
            committed: 0,
            epoch: 1,
            old: None,
            now: 1,
            gate: FrameGate::new(64),
            next: 0,
            executed: Vec::new(),
            hot: false,
        };
        world.stamp(1);
        world.lead(Position::GENESIS);
        for event in events {
            world.handle(event);
        }
        world.committed = world.history.len();
        world.lead(Position::GENESIS);
        world.arrive(1_000);
        let history: Vec<_> = world.history.iter().map(|bytes| position(bytes)).collect();
        prop_assert_eq!(&world.executed, &history);
        prop_assert_eq!(world.gate.uncommitted(), 0);
    }
}

#[test]
fn a_hot_engine_executes_a_limited_number_of_uncommitted_frames() {
    let mut log = Log::new();
    let mut gate = FrameGate::new(3);
    gate.set_hot(true);
    let leading = |committed: Position| LeaderHeartbeat {
        epoch: Epoch(1),
        nonce: 1,
        parent: Position::GENESIS,
        last: Position::GENESIS,
        committed,
        start_held: true,
        open: true,
        operator_commands: 0,
    };
    assert_eq!(gate.handle_leading(&leading(Position::GENESIS)), Some(Seq(1)));
    let frames: Vec<_> = (0..4).map(|_| log.stamp(NodeId(1), Incarnation(0), &Tick {})).collect();
    for bytes in &frames[..3] {
        assert_eq!(gate.check(&Frame::read(bytes).expect("whole")), GateDecision::Execute);
        gate.handle_taken(position(bytes));
    }
    assert_eq!(gate.check(&Frame::read(&frames[3]).expect("whole")), GateDecision::Wait);
    // Another process claims to lead this epoch, which was not granted to it.
    assert_eq!(gate.handle_leading(&LeaderHeartbeat { nonce: 2, ..leading(position(&frames[2])) }), None);
    assert_eq!(gate.last_committed(), Position::GENESIS);
    gate.handle_leading(&leading(position(&frames[0])));
    assert_eq!(gate.check(&Frame::read(&frames[3]).expect("whole")), GateDecision::Execute);
    assert_eq!((gate.uncommitted(), gate.last_committed()), (2, position(&frames[0])));
}

#[test]
fn frames_up_to_the_parent_of_an_epoch_are_not_received_again() {
    let mut log = Log::new();
    let mut gate = FrameGate::new(8);
    gate.set_hot(true);
    let leading = |epoch: u32, parent: Position| LeaderHeartbeat {
        epoch: Epoch(epoch),
        nonce: 1,
        parent,
        last: parent,
        committed: Position::GENESIS,
        start_held: true,
        open: false,
        operator_commands: 0,
    };
    gate.handle_leading(&leading(1, Position::GENESIS));
    let frames: Vec<_> = (0..4).map(|_| log.stamp(NodeId(1), Incarnation(0), &Tick {})).collect();
    for bytes in &frames {
        gate.handle_taken(position(bytes));
    }
    // The next epoch adopts three of the four frames. The fourth is compared with its replacement.
    let parent = position(&frames[2]);
    assert_eq!(gate.handle_leading(&leading(2, parent)), Some(parent.seq.next()));
    assert_eq!(gate.check(&Frame::read(&frames[3]).expect("whole")), GateDecision::Skip);
    // If the engine does not have the parent, it requests all uncommitted frames.
    let strange = Position { chain: wire::Chain(7), ..parent };
    assert_eq!(gate.handle_leading(&leading(3, strange)), Some(Seq(1)));
}

#[test]
#[should_panic(expected = "may not speculate")]
fn a_muted_engine_that_takes_an_uncommitted_frame_stops() {
    let frame = Log::new().stamp(NodeId(1), Incarnation(0), &Tick {});
    FrameGate::new(8).handle_taken(position(&frame));
}
