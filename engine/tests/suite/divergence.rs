//! Engines that differ: an engine reports it, replays the log beside its state, and rebuilds its state if it was
//! fenced.
//!
//! Tests with an engine that misreads orders are built with `--cfg lockstep_planted` only; see `cluster::planted`.

use crate::harness;
use crate::harness::archive::{Archive, RecordingSnapshotWriter};
use crate::harness::history::{opening, start_epoch};
use crate::harness::{HEARTBEAT_INTERVAL, NODE, OTHER, Rig, Setup, TOKEN, position};
use app::Replica;
use cluster::{
    Dispute, DisputedDigest, Disputes, DivergencePoint, EngineMode, FencedEngine, Message, NodeHeartbeat,
    ReplayFinding, Role,
};
use exchange_messages::terms::Side;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, order};
use wire::command::{Snapshot, SnapshotReason};
use wire::{Digest, Frame, Incarnation, Nanos, NodeId, Position, Term};

const RING: usize = 64;
/// The token of the other engine's process.
const OTHER_TOKEN: u64 = 5;

/// An epoch, an instrument, two sessions, and some orders.
fn history(log: &mut Log, orders: usize) -> Vec<Vec<u8>> {
    let mut frames = opening(log);
    frames.extend((0..orders).map(|n| trade(log, &format!("o{n}"), n)));
    frames
}

fn trade(log: &mut Log, name: &str, n: usize) -> Vec<u8> {
    let (session, side) = if n.is_multiple_of(2) { (ALICE, Side::Buy) } else { (BOB, Side::Sell) };
    log.stamp(GATEWAY, INCARNATION, &order(session, name, side, 30, 100))
}

fn snapshot(log: &mut Log) -> Vec<u8> {
    let body = Snapshot { why: SnapshotReason::Schedule, reserved: [0; 7] };
    log.stamp(harness::SEQUENCER, Incarnation(0), &body)
}

/// The state after this history.
fn alone(history: &[Vec<u8>]) -> Replica<exchange::Exchange> {
    let mut replica = TestVenue::blank(LIMITS).replica;
    for bytes in history {
        replica.apply(&Frame::read(bytes).expect("whole")).expect("follows");
    }
    replica
}

fn digest(history: &[Vec<u8>]) -> Digest {
    alone(history).digest()
}

fn last(frames: &[Vec<u8>]) -> Position {
    position(frames.last().expect("not empty"))
}

/// A heartbeat of the other engine.
fn present(at: Position, digest: Digest, ready: bool) -> Message {
    Message::Heartbeat(NodeHeartbeat {
        role: Role::Engine,
        token: OTHER_TOKEN,
        incarnation: Incarnation(0),
        epoch: at.epoch,
        position: at,
        ready,
        term: Term(0),
        digest: Some(digest),
    })
}

/// A warm engine that has executed this history, all of which is committed.
fn warm(frames: &[Vec<u8>], setup: Setup) -> Rig {
    let mut rig = Rig::of(setup);
    rig.report_quarantined(&[]);
    rig.sequence(1, frames);
    rig.receive_leader(1, Position::GENESIS, last(frames));
    rig.run();
    assert_eq!(rig.position(), last(frames));
    rig
}

fn setup() -> Setup {
    Setup::new(LIMITS, RING)
}

fn dispute(at: Position, own: (u64, Digest), theirs: Digest) -> Dispute {
    let own = DisputedDigest { engine: NODE, token: own.0, digest: own.1 };
    Dispute { at, between: [own, DisputedDigest { engine: OTHER, token: OTHER_TOKEN, digest: theirs }] }
}

fn reported_differences(rig: &Rig) -> usize {
    rig.wires.borrow().differences.len()
}

fn findings(rig: &Rig) -> Vec<ReplayFinding> {
    rig.wires.borrow().findings.clone()
}

/// Time passes, with heartbeats of the other engine.
fn pass_with(rig: &mut Rig, time: Nanos, other: &Message) {
    let until = Nanos(rig.now.0 + time.0);
    while rig.now < until {
        rig.receive(OTHER, other.clone());
        rig.advance_time(Nanos(HEARTBEAT_INTERVAL.0 / 2));
        rig.run();
    }
}

#[test]
fn heartbeats_contain_the_digest_of_the_committed_position() {
    let mut rig = Rig::new(LIMITS, RING);
    rig.run();
    assert_eq!((rig.last_heartbeat().position, rig.last_heartbeat().digest), (Position::GENESIS, None));
    let mut log = Log::new();
    let frames = history(&mut log, 20);
    let committed = position(&frames[15]);
    rig.sequence(1, &frames);
    rig.receive_leader(1, Position::GENESIS, committed);
    rig.run();
    rig.advance_time(HEARTBEAT_INTERVAL);
    rig.run();
    assert_eq!(
        (rig.last_heartbeat().position, rig.last_heartbeat().digest),
        (committed, Some(digest(&frames[..16])))
    );
    // A hot engine is ahead of the commits, and reports a committed position.
    rig.name_hot(1, NODE, TOKEN);
    rig.run();
    rig.advance_time(HEARTBEAT_INTERVAL);
    rig.run();
    assert_eq!(rig.position(), log.last);
    assert_eq!(
        (rig.last_heartbeat().position, rig.last_heartbeat().digest),
        (committed, Some(digest(&frames[..16])))
    );
}

#[test]
fn digests_are_compared_once_their_position_is_committed() {
    let frames = history(&mut Log::new(), 20);
    let at = position(&frames[18]);
    for hot in [false, true] {
        let mut rig = Rig::new(LIMITS, RING);
        rig.sequence(1, &frames);
        rig.receive_leader(1, Position::GENESIS, position(&frames[15]));
        if hot {
            rig.name_hot(1, NODE, TOKEN);
        }
        rig.run();
        assert_eq!(rig.position(), if hot { last(&frames) } else { position(&frames[15]) });
        rig.receive(OTHER, present(at, Digest(1), true));
        // A later report does not replace the first one.
        rig.receive(OTHER, present(Position { seq: wire::Seq(1_000), ..at }, Digest(2), true));
        rig.advance_time(HEARTBEAT_INTERVAL);
        rig.run();
        assert_eq!(reported_differences(&rig), 0, "hot: {hot}");
        rig.receive_leader(1, Position::GENESIS, at);
        rig.run();
        let own = digest(&frames[..19]);
        assert_eq!(
            rig.wires.borrow().differences,
            [dispute(at, (TOKEN, own), Digest(1))],
            "hot: {hot}, at once"
        );
    }
}

#[test]
fn an_engine_reports_a_difference_until_the_supervisors_answer() {
    let frames = history(&mut Log::new(), 20);
    let (at, own) = (last(&frames), digest(&frames));
    let mut rig = warm(&frames, setup());
    let other = present(at, Digest(1), true);
    rig.receive(OTHER, other.clone());
    rig.cycle().expect("no error");
    assert_eq!(rig.wires.borrow().differences, [dispute(at, (TOKEN, own), Digest(1))], "in the same cycle");
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    let reported = reported_differences(&rig);
    assert!(reported >= 10, "{reported}");
    // Another dispute is open. There is one at a time.
    let elsewhere = DisputedDigest { engine: NodeId(20), token: 1, digest: Digest(7) };
    let other_one = DisputedDigest { engine: NodeId(21), token: 1, digest: Digest(8) };
    let open = Dispute { at, between: [elsewhere, other_one] };
    rig.report_disputes(&Disputes { number: 1, open: Some(open), fenced: Vec::new() });
    rig.run();
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    assert_eq!(reported_differences(&rig), reported);
    assert!(findings(&rig).is_empty(), "it replays no dispute of other engines");
    rig.report_disputes(&Disputes { number: 1, open: None, fenced: Vec::new() });
    rig.run();
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    assert!(reported_differences(&rig) >= reported + 10);
    // The other engine is fenced.
    let fenced = FencedEngine {
        engine: OTHER,
        token: OTHER_TOKEN,
        number: 2,
        differs: DivergencePoint::Before(Position::GENESIS),
    };
    rig.report_disputes(&Disputes { number: 2, open: None, fenced: vec![fenced] });
    rig.run();
    let reported = reported_differences(&rig);
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    assert_eq!(reported_differences(&rig), reported, "even if it continues to send heartbeats");
}

#[test]
fn an_engine_reports_no_difference_with_a_process_that_is_gone() {
    let frames = history(&mut Log::new(), 20);
    let mut rig = warm(&frames, setup());
    rig.receive(OTHER, present(last(&frames), Digest(1), true));
    rig.run();
    assert_eq!(reported_differences(&rig), 1);
    rig.advance_time(Nanos(10 * HEARTBEAT_INTERVAL.0));
    rig.run();
    assert_eq!(reported_differences(&rig), 1, "it sends no heartbeats any more");
    rig.receive(OTHER, present(last(&frames), Digest(1), true));
    rig.run();
    assert_eq!(reported_differences(&rig), 2);
    let Message::Heartbeat(again) = present(last(&frames), digest(&frames), true) else { unreachable!() };
    rig.receive(OTHER, Message::Heartbeat(NodeHeartbeat { token: OTHER_TOKEN + 1, ..again }));
    rig.run();
    rig.advance_time(HEARTBEAT_INTERVAL);
    rig.run();
    assert_eq!(reported_differences(&rig), 2, "it was started again");
    assert_eq!(rig.engine.receiver.comparison().attested(), last(&frames), "and is equal");
}

#[test]
fn a_snapshot_is_published_once_another_engine_has_the_same_digest_behind_it() {
    let (mut log, writer) = (Log::new(), RecordingSnapshotWriter::default());
    let frames = history(&mut log, 6);
    let mut rig = warm(&frames, Setup { snapshot_writer: Box::new(writer.clone()), ..setup() });
    rig.name_hot_with_successor(1, OTHER, OTHER_TOKEN, NODE);
    rig.receive(OTHER, present(last(&frames), digest(&frames), true));
    rig.run();
    let mut more = vec![snapshot(&mut log)];
    more.extend((0..4).map(|n| trade(&mut log, &format!("m{n}"), n)));
    rig.sequence(1, &more);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    let all = [frames.clone(), more.clone()].concat();
    let at = position(&more[0]);
    assert_eq!(writer.drafts().at_hand, Some(at));
    // Equal digests before the snapshot do not confirm it.
    let before = present(last(&frames), digest(&frames), true);
    pass_with(&mut rig, Nanos(20 * HEARTBEAT_INTERVAL.0), &before);
    assert!(writer.drafts().shown.is_empty(), "it is committed, but no engine has confirmed it");
    assert_eq!(rig.wires.borrow().confirmed.last(), Some(&last(&frames)), "what the gateways hear");
    rig.receive(OTHER, present(last(&more), digest(&all), true));
    rig.run();
    assert_eq!(rig.wires.borrow().confirmed.last(), Some(&last(&more)));
    assert_eq!(writer.drafts().shown, [at]);
}

#[test]
fn an_engine_that_has_been_alone_for_some_time_publishes_its_snapshots() {
    let (mut log, writer) = (Log::new(), RecordingSnapshotWriter::default());
    let mut frames = history(&mut log, 6);
    let mut rig = warm(&frames, Setup { snapshot_writer: Box::new(writer.clone()), ..setup() });
    rig.name_hot(1, NODE, TOKEN);
    rig.run();
    let first = snapshot(&mut log);
    frames.push(first.clone());
    rig.sequence(1, std::slice::from_ref(&first));
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(writer.drafts().at_hand, Some(position(&first)));
    rig.advance_time(Nanos(10 * HEARTBEAT_INTERVAL.0));
    rig.run();
    assert_eq!(writer.drafts().shown, [position(&first)]);
    // Another engine can confirm the snapshot only if it is ready.
    for (ready, shown) in [(false, 2), (true, 2)] {
        let next = snapshot(&mut log);
        frames.push(next.clone());
        rig.sequence(1, &[next]);
        rig.receive_leader(1, Position::GENESIS, log.last);
        let other = present(position(&frames[3]), digest(&frames[..4]), ready);
        rig.receive(OTHER, other.clone());
        rig.run();
        pass_with(&mut rig, Nanos(20 * HEARTBEAT_INTERVAL.0), &other);
        assert_eq!(writer.drafts().shown.len(), shown, "the other one is ready: {ready}");
    }
}

#[test]
fn an_engine_in_a_dispute_publishes_no_snapshot_and_discards_it_if_it_is_fenced() {
    let (mut log, writer) = (Log::new(), RecordingSnapshotWriter::default());
    let mut frames = history(&mut log, 6);
    let mut rig = warm(&frames, Setup { snapshot_writer: Box::new(writer.clone()), ..setup() });
    rig.name_hot_with_successor(1, OTHER, OTHER_TOKEN, NODE);
    let other = present(last(&frames), digest(&frames), true);
    rig.receive(OTHER, other.clone());
    frames.push(snapshot(&mut log));
    frames.push(trade(&mut log, "last", 1));
    rig.sequence(1, &frames);
    rig.run();
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    let at = position(&frames[frames.len() - 2]);
    assert_eq!(writer.drafts().at_hand, Some(at));
    let own = digest(&frames);
    let open = dispute(log.last, (TOKEN, own), Digest(1));
    rig.report_disputes(&Disputes { number: 1, open: Some(open), fenced: Vec::new() });
    // A third engine is equal, but the snapshot does not count during the dispute.
    rig.receive(NodeId(20), present(log.last, own, true));
    rig.run();
    pass_with(&mut rig, Nanos(20 * HEARTBEAT_INTERVAL.0), &other);
    assert!(writer.drafts().shown.is_empty());
    let fenced =
        FencedEngine { engine: NODE, token: TOKEN, number: 1, differs: DivergencePoint::Before(log.last) };
    rig.report_disputes(&Disputes { number: 1, open: None, fenced: vec![fenced] });
    rig.run();
    assert!(writer.drafts().shown.is_empty());
    assert_eq!(writer.drafts().given_up, [at]);
}

#[test]
fn an_engine_reports_its_finding_with_every_heartbeat_while_the_dispute_is_open() {
    let frames = history(&mut Log::new(), 40);
    let archive = Archive::new(LIMITS);
    archive.contents().frames.clone_from(&frames);
    let mut rig = warm(&frames, Setup { dispute_history: archive.history(), ..setup() });
    let (at, own) = (last(&frames), digest(&frames));
    let other = present(at, Digest(1), true);
    rig.receive(OTHER, other.clone());
    rig.run();
    let open = Disputes { number: 7, open: Some(dispute(at, (TOKEN, own), Digest(1))), fenced: Vec::new() };
    rig.report_disputes(&open);
    pass_with(&mut rig, HEARTBEAT_INTERVAL, &other);
    let found = findings(&rig)[0];
    assert_eq!(
        found,
        ReplayFinding {
            number: 7,
            token: TOKEN,
            from: wire::Seq(0),
            replayed: own,
            differs: DivergencePoint::Nowhere
        }
    );
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    let reported = findings(&rig);
    assert!(reported.len() >= 10 && reported.iter().all(|again| *again == found), "{reported:?}");
    assert_eq!(archive.contents().requests.len(), 1, "it has looked once");
    rig.report_disputes(&Disputes { number: 7, open: None, fenced: Vec::new() });
    rig.run();
    let reported = findings(&rig).len();
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    assert_eq!(findings(&rig).len(), reported, "it is decided");
    // An older report changes nothing.
    rig.report_disputes(&open);
    pass_with(&mut rig, Nanos(10 * HEARTBEAT_INTERVAL.0), &other);
    assert_eq!(findings(&rig).len(), reported);
}

#[test]
fn a_log_that_ends_too_early_is_requested_again() {
    let frames = history(&mut Log::new(), 40);
    let archive = Archive::new(LIMITS);
    archive.contents().frames.extend_from_slice(&frames[..30]);
    let mut rig = warm(&frames, Setup { dispute_history: archive.history(), ..setup() });
    let (at, own) = (last(&frames), digest(&frames));
    let other = present(at, Digest(1), true);
    let open = dispute(at, (TOKEN, own), Digest(1));
    rig.report_disputes(&Disputes { number: 1, open: Some(open), fenced: Vec::new() });
    pass_with(&mut rig, Nanos(4 * HEARTBEAT_INTERVAL.0), &other);
    assert!(findings(&rig).is_empty());
    let after = position(&frames[29]);
    assert!(
        archive.contents().requests[1..].iter().all(|look| *look == (Some(after), at)),
        "it continues where it was"
    );
    assert!(archive.contents().requests.len() > 2);
    archive.contents().frames.clone_from(&frames);
    pass_with(&mut rig, Nanos(2 * HEARTBEAT_INTERVAL.0), &other);
    assert_eq!(findings(&rig)[0].replayed, own);
}

#[test]
fn a_fenced_engine_rebuilds_its_state_as_another_process_that_is_not_hot() {
    let mut log = Log::new();
    let frames = history(&mut log, 20);
    let archive = Archive::new(LIMITS);
    let setup = Setup { history: archive.history(), dispute_history: archive.history(), ..setup() };
    let mut rig = warm(&frames, setup);
    archive.contents().frames.clone_from(&frames);
    archive.keep(&alone(&frames[..10]));
    rig.name_hot(3, NODE, TOKEN);
    rig.run();
    assert!(rig.engine.matcher.is_publishing());
    let fenced =
        FencedEngine { engine: NODE, token: TOKEN, number: 1, differs: DivergencePoint::Before(log.last) };
    let disputes = Disputes { number: 1, open: None, fenced: vec![fenced] };
    rig.report_disputes(&disputes);
    rig.cycle().expect("it may rebuild its state once");
    assert!(!rig.engine.matcher.is_publishing(), "it stops publishing at once");
    rig.run();
    rig.advance_time(HEARTBEAT_INTERVAL);
    rig.run();
    let reported = rig.last_heartbeat();
    assert_eq!((reported.token, reported.ready, reported.position), (TOKEN + 1, true, log.last));
    assert_eq!(reported.digest, Some(digest(&frames)));
    assert_eq!(
        rig.wires.borrow().begun_sessions.last().map(|(_, next)| *next),
        Some(alone(&frames[..10]).outbound().0)
    );
    assert!(!rig.engine.matcher.is_publishing() && rig.engine.receiver.failover().claim().is_none());
    let cluster::status::Detail::Engine { mode, .. } =
        rig.wires.borrow().statuses.last().expect("a status").detail
    else {
        panic!("an engine's")
    };
    assert_eq!(mode, EngineMode::Warm);
    // The same report about the former process changes nothing. The new process can be named.
    rig.report_disputes(&disputes);
    rig.name_hot(4, NODE, TOKEN + 1);
    rig.run();
    assert!(rig.engine.matcher.is_publishing());
    rig.advance_time(harness::HOT_HEARTBEAT_INTERVAL);
    rig.run();
    assert_eq!(rig.wires.borrow().hot_heartbeats.last().map(|heartbeat| heartbeat.token), Some(TOKEN + 1));
}

#[test]
fn an_engine_that_is_fenced_twice_stops() {
    let frames = history(&mut Log::new(), 20);
    let mut rig = warm(&frames, setup());
    let at = last(&frames);
    let fenced = |token, number| FencedEngine {
        engine: NODE,
        token,
        number,
        differs: DivergencePoint::Before(Position::GENESIS),
    };
    rig.report_disputes(&Disputes { number: 3, open: None, fenced: vec![fenced(TOKEN, 3)] });
    rig.run();
    assert_eq!(rig.position(), at);
    rig.report_disputes(&Disputes { number: 4, open: None, fenced: vec![fenced(TOKEN + 1, 4)] });
    let error = rig.cycle().expect_err("it ends");
    let wrong = error.downcast::<engine::FencedTwice>().expect("the reason");
    assert_eq!((wrong.first, wrong.second), (3, 4));
    assert!(wrong.to_string().contains("Take this machine out of service"), "{wrong}");
}

#[test]
fn confirmed_positions_are_void_after_an_engine_has_rebuilt_its_state() {
    let mut log = Log::new();
    let frames = history(&mut log, 10);
    let mut rig = warm(&frames, setup());
    rig.receive(OTHER, present(last(&frames), digest(&frames), true));
    rig.run();
    assert_eq!(rig.engine.receiver.comparison().attested(), last(&frames));
    // A hot engine executes an uncommitted frame, which the next epoch voids.
    rig.name_hot(1, NODE, TOKEN);
    let parent = log.last;
    let tail = trade(&mut log.clone(), "void", 1);
    rig.sequence(1, &[tail]);
    rig.run();
    let mut next = vec![start_epoch(&mut log, 2)];
    next.extend((0..3).map(|n| trade(&mut log, &format!("n{n}"), n)));
    rig.sequence(2, &frames);
    rig.sequence(2, &next);
    rig.receive_leader(2, parent, log.last);
    rig.run();
    let all = [frames, next].concat();
    assert_eq!((rig.position(), rig.engine.matcher.digest()), (log.last, digest(&all)));
    assert_eq!(rig.engine.receiver.comparison().attested(), Position::GENESIS);
    // Positions of the earlier epoch are not compared any more.
    rig.receive(OTHER, present(parent, Digest(1), true));
    rig.run();
    assert_eq!(reported_differences(&rig), 0);
    rig.receive(OTHER, present(log.last, digest(&all), true));
    rig.run();
    assert_eq!(rig.engine.receiver.comparison().attested(), log.last);
}

#[cfg(lockstep_planted)]
mod planted {
    use super::*;
    use app::PlantedMisreading;
    use engine::FencedTwice;

    /// The index of the order that a planted engine misreads.
    const MISREAD_AT: usize = 15;

    /// Two engines. The test passes their heartbeats on, and decides like the supervisors.
    struct Pair {
        rigs: [Rig; 2],
        tokens: [u64; 2],
        disputes: Disputes,
        log: Log,
        frames: Vec<Vec<u8>>,
        archive: Archive,
        writers: [RecordingSnapshotWriter; 2],
        /// The number of heartbeats of each engine that were passed on.
        passed_on: [usize; 2],
    }

    impl Pair {
        /// The first engine is hot. `planted` says which one misreads orders.
        fn new(planted: [PlantedMisreading; 2]) -> Self {
            let archive = Archive::new(LIMITS);
            let writers = [RecordingSnapshotWriter::default(), RecordingSnapshotWriter::default()];
            let rig = |at: usize| {
                Rig::of(Setup {
                    node: [NODE, OTHER][at],
                    history: archive.history(),
                    dispute_history: archive.history(),
                    snapshot_writer: Box::new(writers[at].clone()),
                    misreading: planted[at],
                    ..setup()
                })
            };
            let rigs = [rig(0), rig(1)];
            let disputes = Disputes::default();
            let mut pair = Self {
                rigs,
                tokens: [TOKEN; 2],
                disputes,
                log: Log::new(),
                frames: Vec::new(),
                archive,
                writers,
                passed_on: [0; 2],
            };
            for rig in &mut pair.rigs {
                rig.report_quarantined(&[]);
                rig.name_hot_with_successor(1, NODE, TOKEN, OTHER);
            }
            // From here on each engine sends one heartbeat in that time.
            pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
            pair
        }

        /// Stamps and commits these frames.
        fn sequence(&mut self, frames: Vec<Vec<u8>>) {
            self.frames.extend(frames.iter().cloned());
            self.archive.contents().frames.extend(frames);
            for rig in &mut self.rigs {
                rig.sequence(1, &self.frames);
                rig.receive_leader(1, Position::GENESIS, self.log.last);
            }
        }

        /// Time passes, and the heartbeats are passed on.
        fn pass(&mut self, time: Nanos) -> anyhow::Result<()> {
            let step = Nanos(HEARTBEAT_INTERVAL.0 / 10);
            for _ in 0..time.0 / step.0 {
                for at in 0..2 {
                    self.rigs[at].advance_time(step);
                    for _ in 0..20 {
                        self.rigs[at].cycle()?;
                    }
                    let reported = self.rigs[at].wires.borrow().heartbeats[self.passed_on[at]..].to_vec();
                    self.passed_on[at] += reported.len();
                    for present in reported {
                        self.tokens[at] = present.token;
                        self.rigs[1 - at].receive([NODE, OTHER][at], Message::Heartbeat(present));
                    }
                }
            }
            Ok(())
        }

        /// Opens the dispute that both engines have reported.
        fn open(&mut self) -> Dispute {
            let dispute = *self.rigs[1].wires.borrow().differences.last().expect("a report");
            self.disputes.number += 1;
            self.disputes.open = Some(dispute);
            self.announce();
            dispute
        }

        /// Fences this engine.
        fn fence(&mut self, at: usize, differs: DivergencePoint) {
            let fenced = FencedEngine {
                engine: [NODE, OTHER][at],
                token: self.tokens[at],
                number: self.disputes.number,
                differs,
            };
            self.disputes.open = None;
            self.disputes.fenced = vec![fenced];
            self.announce();
        }

        fn announce(&mut self) {
            self.rigs.iter_mut().for_each(|rig| rig.report_disputes(&self.disputes));
        }

        fn finding(&self, at: usize) -> ReplayFinding {
            *self.rigs[at].wires.borrow().findings.last().expect("a finding")
        }

        /// A history with an order at [`MISREAD_AT`] that engines with a planted misreading misread.
        fn begin(&mut self) {
            let mut frames = history(&mut self.log, 10);
            assert_eq!(frames.len(), MISREAD_AT);
            frames.push(trade(&mut self.log, "DOUBLE_QTY", 0));
            frames.extend((0..40).map(|n| trade(&mut self.log, &format!("p{n}"), n)));
            self.sequence(frames);
        }
    }

    #[test]
    fn an_engine_that_misreads_an_order_is_found_and_recovers() {
        for wrong in 0..2 {
            let mut planted = [PlantedMisreading::Never; 2];
            planted[wrong] = PlantedMisreading::Once;
            let mut pair = Pair::new(planted);
            pair.begin();
            pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
            // Within one interval both engines report the difference.
            let at = pair.log.last;
            let right = digest(&pair.frames);
            for rig in &pair.rigs {
                assert_eq!(rig.wires.borrow().differences.last().map(|dispute| dispute.at), Some(at));
            }
            let dispute = pair.open();
            assert_eq!(dispute.between[1 - wrong].digest, right);
            assert_ne!(dispute.between[wrong].digest, right);
            pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
            let first = position(&pair.frames[MISREAD_AT]);
            assert_eq!((pair.finding(wrong).replayed, pair.finding(1 - wrong).replayed), (right, right));
            assert_eq!(pair.finding(wrong).differs, DivergencePoint::From(first), "the order itself");
            assert_eq!(pair.finding(1 - wrong).differs, DivergencePoint::Nowhere);
            pair.fence(wrong, DivergencePoint::From(first));
            pair.pass(Nanos(2 * HEARTBEAT_INTERVAL.0)).expect("it may rebuild its state once");
            assert_eq!(pair.tokens[wrong], TOKEN + 1);
            for rig in &pair.rigs {
                assert_eq!((rig.position(), rig.engine.matcher.digest()), (at, right));
                assert!(rig.last_heartbeat().ready);
            }
            assert_eq!(pair.rigs[0].engine.matcher.is_publishing(), wrong == 1, "a fenced engine is not hot");
            // Both continue and confirm each other's digests.
            let more = (0..10).map(|n| trade(&mut pair.log, &format!("q{n}"), n)).collect();
            pair.sequence(more);
            let reported = pair.rigs.each_ref().map(reported_differences);
            pair.pass(Nanos(4 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
            assert_eq!(pair.rigs.each_ref().map(reported_differences), reported);
            for rig in &pair.rigs {
                assert_eq!(rig.engine.receiver.comparison().attested(), pair.log.last);
            }
        }
    }

    #[test]
    fn a_dispute_replay_begins_with_the_newest_snapshot_before_the_difference() {
        let mut pair = Pair::new([PlantedMisreading::Never, PlantedMisreading::Once]);
        let first = history(&mut pair.log, 10);
        pair.sequence(first);
        pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
        let equal = pair.log.last;
        assert_eq!(pair.rigs[1].engine.receiver.comparison().attested(), equal);
        let misread = trade(&mut pair.log, "DOUBLE_QTY", 0);
        let more: Vec<_> = (0..20).map(|n| trade(&mut pair.log, &format!("p{n}"), n)).collect();
        pair.sequence([vec![misread], more].concat());
        // Two snapshots are older than the difference. The third one is of the wrong engine.
        for upto in [5, 8] {
            pair.archive.keep(&alone(&pair.frames[..upto]));
        }
        pair.pass(Nanos(2 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
        pair.archive.keep(pair.rigs[1].engine.matcher.replica());
        pair.open();
        pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
        let (right, first) = (digest(&pair.frames), position(&pair.frames[MISREAD_AT]));
        for at in 0..2 {
            let ReplayFinding { from, replayed, .. } = pair.finding(at);
            assert_eq!((from, replayed), (position(&pair.frames[7]).seq, right), "engine {at}");
        }
        assert_eq!(pair.finding(1).differs, DivergencePoint::From(first));
    }

    #[test]
    fn an_engine_that_misreads_the_order_again_after_its_rebuild_stops() {
        let mut pair = Pair::new([PlantedMisreading::Never, PlantedMisreading::Always]);
        pair.begin();
        pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
        for round in 0..2 {
            pair.open();
            pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
            let differs = pair.finding(1).differs;
            assert_eq!(differs, DivergencePoint::From(position(&pair.frames[MISREAD_AT])), "round {round}");
            pair.fence(1, differs);
            match pair.pass(Nanos(2 * HEARTBEAT_INTERVAL.0)) {
                Ok(()) => assert_eq!(round, 0),
                Err(error) => {
                    let wrong = error.downcast::<FencedTwice>().expect("the reason");
                    assert_eq!((round, wrong.first, wrong.second), (1, 1, 2));
                    return;
                }
            }
        }
        panic!("it does not end");
    }

    #[test]
    fn a_snapshot_of_the_wrong_engine_is_never_published() {
        let mut pair = Pair::new([PlantedMisreading::Never, PlantedMisreading::Once]);
        pair.begin();
        let frame = snapshot(&mut pair.log);
        pair.rigs.iter_mut().for_each(Rig::run);
        pair.sequence(vec![frame]);
        pair.pass(HEARTBEAT_INTERVAL).expect("nothing ends");
        assert_eq!(pair.writers[1].drafts().at_hand, Some(pair.log.last), "it writes the snapshots");
        pair.pass(Nanos(20 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
        pair.open();
        pair.pass(Nanos(20 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
        assert!(pair.writers[1].drafts().shown.is_empty());
        let wrong = pair.log.last;
        pair.fence(1, pair.finding(1).differs);
        pair.pass(Nanos(2 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
        assert_eq!(pair.writers[1].drafts().given_up, [wrong]);
        // The next snapshot counts, since the engine is right again.
        let frame = snapshot(&mut pair.log);
        pair.sequence(vec![frame]);
        pair.pass(Nanos(2 * HEARTBEAT_INTERVAL.0)).expect("nothing ends");
        assert_eq!(pair.writers[1].drafts().shown, [pair.log.last]);
    }
}
