//! An engine in the protocol: what it executes, when it publishes, and how it rebuilds its state after an epoch
//! change has voided frames.

use crate::harness;
use crate::harness::history::{opening, opening_under, start_epoch};
use crate::harness::{NAMES, NODE, OTHER, Rig, TOKEN, position};
use app::MARK_EVERY;
use bus::{Session, StreamKind};
use cluster::Message;
use engine::{EngineNode, MatchingThread, ReceivingThread, SharedMatcher};
use exchange_messages::terms::Side;
use node::Duty;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, order};
use wire::command::Tick;
use wire::{Digest, Epoch, Event, Frame, Incarnation, Outbound, Position, Rules, Seq, Term};

const RING: usize = 64;

/// An order, which causes at least one event.
fn trade(log: &mut Log, name: &str) -> Vec<u8> {
    let side = if log.last.seq.0.is_multiple_of(2) { Side::Buy } else { Side::Sell };
    let session = if side == Side::Buy { ALICE } else { BOB };
    log.stamp(GATEWAY, INCARNATION, &order(session, name, side, 30, 100))
}

pub(crate) fn trades(log: &mut Log, name: &str, number: usize) -> Vec<Vec<u8>> {
    (0..number).map(|n| trade(log, &format!("{name}{n}"))).collect()
}

/// The digest and the next event of an engine that executes only this history.
fn alone(history: &[Vec<u8>]) -> (Digest, Outbound) {
    let mut replica = TestVenue::blank(LIMITS).replica;
    for bytes in history {
        replica.apply(&Frame::read(bytes).expect("whole")).expect("follows");
    }
    (replica.digest(), replica.outbound())
}

fn state(rig: &Rig) -> (Digest, Outbound) {
    (rig.engine.matcher.digest(), rig.engine.matcher.replica().outbound())
}

fn events_of(epoch: u32) -> Session {
    NAMES.of(StreamKind::Events, Epoch(epoch))
}

/// A warm engine that has executed ten committed frames and has received five uncommitted ones.
fn warm() -> (Rig, Log, Vec<Vec<u8>>) {
    warm_under(exchange::RULES)
}

fn warm_under(rules: Rules) -> (Rig, Log, Vec<Vec<u8>>) {
    let (mut rig, mut log) = (Rig::new(LIMITS, RING), Log::new());
    let mut history = opening_under(rules, &mut log);
    history.extend(trades(&mut log, "c", 5));
    let committed = log.last;
    history.extend(trades(&mut log, "u", 5));
    rig.sequence(1, &history);
    rig.receive_leader(1, Position::GENESIS, committed);
    rig.run();
    (rig, log, history)
}

/// The same engine, hot in term 3: it has executed all fifteen frames.
fn hot() -> (Rig, Log, Vec<Vec<u8>>) {
    let (mut rig, log, history) = warm();
    rig.name_hot(3, NODE, TOKEN);
    rig.run();
    assert_eq!(rig.position(), log.last);
    (rig, log, history)
}

#[test]
fn an_engine_in_a_shared_thread_executes_in_one_cycle_what_it_has_received() {
    let (mut rig, mut log) = (Rig::new(LIMITS, 1_024), Log::new());
    rig.sequence(1, &opening(&mut log));
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    let ticks: Vec<_> = (0..500).map(|_| log.stamp(GATEWAY, INCARNATION, &Tick {})).collect();
    rig.sequence(1, &ticks);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.cycle().unwrap();
    assert_eq!(rig.position(), log.last);
}

#[test]
fn a_warm_engine_executes_only_committed_frames() {
    let (mut rig, log, history) = warm();
    assert_eq!(rig.position(), position(&history[9]));
    rig.receive_leader(1, Position::GENESIS, position(&history[11]));
    rig.run();
    assert_eq!(rig.position(), position(&history[11]));
    rig.receive_leader(1, Position::GENESIS, position(&history[10]));
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&history));
    assert!(rig.wires.borrow().events.is_empty(), "and it publishes nothing");
}

#[test]
fn the_receiving_thread_executes_single_frames_and_leaves_bursts_to_the_matching_thread() {
    let (mut rig, mut log, mut history) = hot();
    for (number, by_the_receiver) in [(1, true), (40, false)] {
        let more = trades(&mut log, &format!("n{number}-"), number);
        history.extend(more);
        rig.sequence(1, &history);
        let Rig { engine: EngineNode { receiver, matcher }, now, .. } = &mut rig;
        let matching = &SharedMatcher::new(matcher);
        ReceivingThread { receiver, matching }.do_work(*now).expect("no error");
        let waits = MatchingThread(matching).position().expect("it has executed").seq < log.last.seq;
        assert_eq!(waits, !by_the_receiver, "of {number}");
        MatchingThread(matching).do_work(*now).expect("no error");
        assert_eq!(state(&rig), alone(&history));
    }
}

#[test]
fn after_an_error_in_one_thread_the_other_one_executes_no_frame() {
    let (mut rig, mut log, mut history) = hot();
    history.extend(trades(&mut log, "f", 1));
    rig.sequence(1, &history);
    rig.wires.borrow_mut().broken = true;
    let Rig { engine: EngineNode { receiver, matcher }, now, wires } = &mut rig;
    let matching = &SharedMatcher::new(matcher);
    let receiving = &mut ReceivingThread { receiver, matching };
    receiving.do_work(*now).expect_err("the network is gone");
    // The publication works again, but the engine's state is unknown.
    wires.borrow_mut().broken = false;
    let published = wires.borrow().events.len();
    history.extend(trades(&mut log, "g", 1));
    wires.borrow_mut().sequence(1, &history);
    receiving.do_work(*now).expect("it receives");
    MatchingThread(matching).do_work(*now).expect("there is nothing to do");
    assert_eq!(wires.borrow().events.len(), published);
}

#[test]
fn an_engine_is_ready_once_it_has_executed_the_committed_frames_of_an_epoch() {
    let mut rig = Rig::new(LIMITS, RING);
    rig.run();
    let heartbeat = rig.last_heartbeat();
    assert_eq!((heartbeat.ready, heartbeat.epoch, heartbeat.token), (false, Epoch(0), TOKEN));
    let (rig, _, history) = warm();
    let heartbeat = rig.last_heartbeat();
    assert_eq!(
        (heartbeat.ready, heartbeat.epoch, heartbeat.position),
        (true, Epoch(1), position(&history[9]))
    );
}

#[test]
fn a_promoted_engine_executes_uncommitted_frames_at_once_and_publishes_in_its_term() {
    let (mut rig, mut log, history) = warm();
    rig.name_hot(3, NODE, TOKEN);
    rig.cycle().expect("no error");
    assert_eq!(rig.position(), log.last, "in the very cycle");
    assert!(rig.engine.matcher.is_publishing());
    let next = trade(&mut log, "n");
    rig.sequence(1, std::slice::from_ref(&next));
    rig.run();
    assert_eq!(rig.position(), log.last);
    let wires = rig.wires.borrow();
    let (session, number, bytes) = &wires.events[0];
    assert_eq!(
        (*session, *number),
        (events_of(1), alone(&history).1.0),
        "it continues at the first uncommitted event"
    );
    let header = *Event::read(bytes).expect("a whole event").header();
    assert_eq!(({ header.term }, { header.spoken_in }, { header.speaker }), (Term(3), Epoch(1), NODE));
    assert_eq!(wires.heartbeats.last().expect("a message").term, Term(3));
    assert_eq!(wires.begun_sessions, [(events_of(1), 1)]);
    assert_eq!(
        wires.repairable.len() as u64,
        number + wires.events.len() as u64 - 1,
        "it can repair everything"
    );
}

#[test]
fn a_promoted_engine_publishes_only_after_it_has_executed_all_received_frames() {
    let (mut rig, mut log) = (Rig::new(LIMITS, 1024), Log::new());
    let mut history = opening(&mut log);
    let committed = log.last;
    history.extend(trades(&mut log, "u", 500));
    rig.sequence(1, &history);
    rig.receive_leader(1, Position::GENESIS, committed);
    rig.run();
    rig.name_hot(1, NODE, TOKEN);
    while rig.position() != log.last {
        assert!(!rig.engine.matcher.is_publishing(), "at {}", rig.position());
        rig.cycle().expect("no error");
    }
    assert!(rig.engine.matcher.is_publishing());
    assert!(rig.wires.borrow().events.is_empty(), "receivers request the earlier events");
}

#[test]
fn an_engine_stays_warm_if_another_process_of_its_node_is_named() {
    let (mut rig, _, history) = warm();
    rig.name_hot(3, NODE, TOKEN + 1);
    rig.run();
    assert_eq!(rig.position(), position(&history[9]));
    assert!(!rig.engine.matcher.is_publishing());
}

#[test]
fn an_engine_that_learns_of_a_higher_term_stops_publishing_and_executes_only_committed_frames() {
    let (mut rig, mut log, mut history) = hot();
    rig.name_hot(2, OTHER, 1);
    rig.run();
    assert!(rig.engine.matcher.is_publishing(), "a lower term is ignored");
    rig.name_hot(4, OTHER, 1);
    let more = trades(&mut log, "m", 3);
    rig.sequence(1, &more);
    rig.run();
    assert!(!rig.engine.matcher.is_publishing());
    assert_eq!(rig.position(), position(&history[14]), "what it has executed stays, and nothing comes to it");
    assert!(rig.wires.borrow().events.is_empty());
    history.extend(more);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&history));
    assert!(rig.wires.borrow().events.is_empty(), "it executes them without publishing");
}

#[test]
fn a_hot_engine_executes_no_frame_twice_if_the_next_epoch_keeps_them() {
    let (mut rig, mut log, mut history) = hot();
    let parent = log.last;
    history.push(start_epoch(&mut log, 2));
    history.extend(trades(&mut log, "n", 2));
    rig.sequence(2, &history);
    let outbound = alone(&history[..15]).1;
    rig.receive_leader(2, parent, position(&history[9]));
    rig.run();
    assert_eq!(state(&rig), alone(&history));
    assert!(rig.engine.matcher.is_publishing());
    let wires = rig.wires.borrow();
    assert_eq!(wires.begun_sessions, [(events_of(1), 1), (events_of(2), outbound.0)]);
    assert!(wires.events.iter().all(|(session, ..)| *session == events_of(2)));
    let spoken: Vec<_> = wires.events.iter().map(|(_, number, _)| *number).collect();
    assert_eq!(spoken, (outbound.0..alone(&history).1.0).collect::<Vec<_>>());
}

/// Another history: its epoch continues from the twelfth frame, so that later executed frames are void.
fn void(history: &[Vec<u8>], more: usize) -> (Log, Vec<Vec<u8>>) {
    let mut log = Log { last: position(&history[11]), epoch: Epoch(1), now: wire::Nanos(9_000) };
    let mut other = history[..12].to_vec();
    other.push(start_epoch(&mut log, 2));
    other.extend(trades(&mut log, "o", more));
    (log, other)
}

#[test]
fn an_engine_with_void_frames_publishes_nothing_until_it_has_rebuilt_its_state() {
    let (mut rig, _, history) = hot();
    let (log, other) = void(&history, 70);
    rig.sequence(2, &other);
    rig.receive_leader(2, position(&history[11]), log.last);
    rig.cycle().expect("no error");
    assert!(!rig.engine.matcher.is_publishing());
    assert_eq!(rig.position(), Position::GENESIS);
    assert!(!rig.last_heartbeat().ready);
    rig.cycle().expect("no error");
    assert_eq!(rig.position().seq, Seq(RING as u64), "as much as the ring holds");
    assert!(!rig.last_heartbeat().ready, "it has not caught up");
    assert!(!rig.engine.matcher.is_publishing());
    rig.run();
    assert_eq!(state(&rig), alone(&other));
    assert!(rig.last_heartbeat().ready);
    assert!(rig.engine.matcher.is_publishing(), "it is still the one that is named");
    let wires = rig.wires.borrow();
    let (session, _) = wires.begun_sessions.last().expect("begun");
    assert_eq!(*session, events_of(2));
    assert_eq!(wires.repairable.len() as u64, alone(&other).1.0 - 1, "it can repair all of the new history");
}

#[test]
fn a_demoted_engine_rebuilds_its_state_if_its_uncommitted_frames_are_void() {
    let (mut rig, _, history) = hot();
    rig.name_hot(4, OTHER, 1);
    rig.run();
    let (log, other) = void(&history, 1);
    rig.sequence(2, &other);
    rig.receive_leader(2, position(&history[11]), log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&other));
    assert!(!rig.engine.matcher.is_publishing());
}

#[test]
fn an_engine_that_rebuilds_its_state_executes_no_void_frames_from_its_ring() {
    let (mut rig, mut log, mut history) = hot();
    // The matching agent does not run: received frames stay in the ring.
    history.extend(trades(&mut log, "v", RING));
    rig.sequence(1, &history);
    use node::Duty;
    rig.engine.receiver.do_work(rig.now).expect("no error");
    let (log, other) = void(&history, 5);
    rig.sequence(2, &other);
    rig.receive_leader(2, position(&history[11]), log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&other));
}

#[test]
fn an_engine_with_another_committed_history_stops_and_names_the_position() {
    let (mut rig, _, history) = warm();
    let (log, _) = void(&history, 0);
    let mut log = Log { last: Position { seq: Seq(9), ..position(&history[3]) }, ..log };
    let foreign: Vec<_> = (0..3).map(|n| trade(&mut log, &format!("s{n}"))).collect();
    rig.sequence(2, &foreign);
    rig.receive_leader(2, Position::GENESIS, log.last);
    let error = rig.cycle().expect_err("it must not go on").to_string();
    assert!(error.contains(&position(&history[9]).to_string()), "{error}");
    assert_eq!(rig.position(), position(&history[9]));
}

#[test]
fn an_engine_that_starts_late_executes_a_log_that_is_longer_than_its_ring() {
    let mut log = Log::new();
    let mut history = opening(&mut log);
    history.extend(trades(&mut log, "c", 10 * RING));
    let mut rig = Rig::new(LIMITS, RING);
    rig.sequence(4, &history);
    rig.receive_leader(4, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&history));
    assert!(rig.last_heartbeat().ready);
}

#[test]
fn digests_of_uncommitted_positions_are_not_reported() {
    let (mut rig, mut log, mut history) = hot();
    let seen = |rig: &Rig| rig.marks().iter().map(|mark| mark.position.seq.0).collect::<Vec<_>>();
    assert_eq!(seen(&rig), [] as [u64; 0], "fifteen are executed, ten are committed");
    history.extend((0..MARK_EVERY * 2).map(|_| log.stamp(harness::SEQUENCER, Incarnation(0), &Tick {})));
    rig.sequence(1, &history);
    rig.run();
    assert_eq!(rig.position(), log.last);
    assert_eq!(seen(&rig), [] as [u64; 0]);
    rig.receive_leader(1, Position::GENESIS, position(&history[1500]));
    rig.run();
    assert_eq!(seen(&rig), [MARK_EVERY]);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(seen(&rig), [log.last.seq.0, 2 * MARK_EVERY, MARK_EVERY], "at rest, engines meet at the end");
    let mark = rig.marks()[0];
    assert_eq!((mark.position, mark.digest), (log.last, alone(&history).0));
}

#[test]
fn a_digest_that_an_epoch_change_voids_is_never_reported() {
    let (mut rig, mut log, mut history) = hot();
    history.extend((0..MARK_EVERY).map(|_| log.stamp(harness::SEQUENCER, Incarnation(0), &Tick {})));
    rig.sequence(1, &history);
    rig.run();
    let (mut log, mut other) = void(&history, 0);
    other.extend((0..MARK_EVERY).map(|_| log.stamp(harness::SEQUENCER, Incarnation(0), &Tick {})));
    rig.sequence(2, &other);
    rig.receive_leader(2, position(&history[11]), log.last);
    rig.run();
    let of_place = |seq: u64| position(&other[usize::try_from(seq).expect("small") - 1]);
    for status in &rig.wires.borrow().statuses {
        let cluster::status::Detail::Engine { marks, .. } = &status.detail else { panic!("an engine's") };
        for mark in marks {
            assert_eq!(mark.position, of_place(mark.position.seq.0), "of the history that stands");
        }
    }
    assert_eq!(state(&rig), alone(&other));
}

/// The other engine is hot. Its limits are those of this one, except for client order ids.
fn beside_a_hot_engine_with_names(rig: &mut Rig, names: u64) -> anyhow::Result<usize> {
    rig.cycle()?;
    let mut limits = rig.wires.borrow().limits.last().expect("it sends its limits").clone();
    limits.token = 1;
    limits.limits.iter_mut().filter(|(name, _)| name == "names").for_each(|(_, limit)| *limit = names);
    rig.receive(OTHER, Message::EngineLimits(limits));
    rig.cycle()
}

#[test]
fn before_rules_4_an_engine_with_other_limits_than_the_hot_one_stops_and_names_them() {
    let (mut rig, ..) = warm_under(Rules(3));
    rig.name_hot(2, OTHER, 1);
    assert!(beside_a_hot_engine_with_names(&mut rig, u64::from(LIMITS.names)).is_ok());
    let error = beside_a_hot_engine_with_names(&mut rig, 7).expect_err("it would reject other orders");
    assert!(error.is::<node::ConfigurationConflict>(), "a restart would not help");
    let message = error.to_string();
    let names = format!("`names` is {} here and 7 there", LIMITS.names);
    assert!(
        message.contains("[engine]") && message.contains(&names) && message.contains("start it again"),
        "{message}"
    );
}

#[test]
fn before_rules_4_an_engine_ignores_the_limits_of_warm_engines_and_of_earlier_processes() {
    let (mut rig, ..) = warm_under(Rules(3));
    rig.name_hot(2, NODE, TOKEN);
    assert!(beside_a_hot_engine_with_names(&mut rig, 7).is_ok());
    let (mut rig, ..) = warm_under(Rules(3));
    rig.name_hot(2, OTHER, 99);
    assert!(beside_a_hot_engine_with_names(&mut rig, 7).is_ok(), "the process with these limits is gone");
}
