//! The successor takes over when the hot engine's heartbeats are missing: when it does, when it does not, and from
//! which event on it publishes.

use crate::harness::history::opening;
use crate::harness::{CUT_OFF, HOT_HEARTBEAT_INTERVAL, NAMES, NODE, OTHER, Rig, TAKEOVER, TOKEN, position};
use bus::StreamKind;
use exchange_messages::terms::Side;
use node::Duty;
use node::configuration::Standby;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, order};
use wire::{Epoch, Event, Nanos, NodeId, Outbound, Position, Term};

/// The first frames of a history, and some trades.
fn history(log: &mut Log, trades: usize) -> Vec<Vec<u8>> {
    let mut frames = opening(log);
    frames.extend((0..trades).map(|n| trade(log, n)));
    frames
}

fn trade(log: &mut Log, n: usize) -> Vec<u8> {
    let (side, session) = if n.is_multiple_of(2) { (Side::Buy, ALICE) } else { (Side::Sell, BOB) };
    log.stamp(GATEWAY, INCARNATION, &order(session, &format!("t{n}"), side, 30, 100))
}

/// A warm engine: ten frames are committed and five are not. The other engine is hot in term 3, and `successor` is
/// its successor.
fn standing_by(successor: NodeId, standby: Standby) -> (Rig, Log, Vec<Vec<u8>>) {
    let (mut rig, mut log) = (Rig::standing_by(LIMITS, 64, standby), Log::new());
    let frames = history(&mut log, 11);
    rig.sequence(1, &frames);
    rig.receive_leader(1, Position::GENESIS, position(&frames[9]));
    rig.name_hot_with_successor(3, OTHER, 1, successor);
    rig.run();
    (rig, log, frames)
}

fn successor() -> (Rig, Log, Vec<Vec<u8>>) {
    standing_by(NODE, Standby::Muted)
}

fn claims(rig: &Rig) -> usize {
    rig.wires.borrow().claims.len()
}

#[test]
fn the_successor_takes_over_exactly_after_the_configured_silence() {
    let (mut rig, log, _) = successor();
    for _ in 0..50 {
        rig.hot_heartbeat(3, 1, Outbound(5));
        rig.advance_time(HOT_HEARTBEAT_INTERVAL);
        rig.run();
        assert!(!rig.engine.matcher.is_publishing());
    }
    let turn = rig.engine.receiver.failover().takeover_at().expect("its turn may come");
    assert!(rig.engine.receiver.next_deadline().is_some_and(|at| at <= turn), "it wakes at that time");
    rig.now = Nanos(turn.0 - 1_002);
    rig.cycle().expect("no error");
    assert!(!rig.engine.matcher.is_publishing(), "a moment too early");
    rig.now = turn;
    rig.run();
    assert!(rig.engine.matcher.is_publishing());
    assert_eq!(rig.position(), log.last, "it has executed all received frames");
    let claim = rig.wires.borrow().claims[0];
    assert_eq!((claim.term, claim.engine, claim.token), (Term(4), NODE, TOKEN));
    assert_eq!(claim.successor, Some(OTHER), "if the former engine is alive after all");
}

#[test]
fn repeated_false_takeovers_delay_the_next_one_for_a_while() {
    let (mut rig, ..) = successor();
    skip_time(&mut rig, Nanos(2 * Nanos::SECOND.0));
    let mut term = 3;
    let mut patience = Vec::new();
    for _ in 0..7 {
        term += 2;
        rig.receive_leader(1, Position::GENESIS, Position::GENESIS);
        // The same process of the other engine is hot again, so it was alive.
        rig.name_hot_with_successor(term, OTHER, 1, NODE);
        patience.push(turn_after_a_beat(&mut rig, term));
        rig.now = rig.engine.receiver.failover().takeover_at().expect("its turn may come");
        rig.run();
        assert!(rig.engine.matcher.is_publishing());
    }
    assert_eq!(patience, [1, 1, 1, 1, 2, 4, 8]);
    assert_eq!(rig.engine.receiver.failover().false_takeovers(), 6);
    rig.name_hot_with_successor(term + 2, OTHER, 1, NODE);
    let mut patience = Vec::new();
    for _ in 0..6 {
        rig.receive_leader(1, Position::GENESIS, Position::GENESIS);
        patience.push(turn_after_a_beat(&mut rig, term + 2));
        skip_time(&mut rig, Nanos(5 * Nanos::SECOND.0));
    }
    assert_eq!(patience, [16, 8, 4, 2, 1, 1]);
}

/// Advances the time, with regular cycles at its end. A bare jump would look like a long command, for which the
/// hot engine gets extra time.
fn skip_time(rig: &mut Rig, time: Nanos) {
    let step = crate::harness::HEARTBEAT_INTERVAL;
    for passed in [Nanos(time.0 - 3 * step.0), step, step, step] {
        rig.advance_time(passed);
        rig.cycle().expect("no error");
    }
}

/// Receives a heartbeat of the other engine. Returns the time until the takeover, as a multiple of the configured
/// silence.
fn turn_after_a_beat(rig: &mut Rig, term: u32) -> u64 {
    rig.hot_heartbeat(term, 1, Outbound(5));
    rig.cycle().expect("no error");
    let turn = rig.engine.receiver.failover().takeover_at().expect("its turn may come");
    (turn.0 - rig.now.0) / TAKEOVER.0
}

#[test]
fn a_successor_publishes_all_events_after_the_last_heartbeat_again() {
    let (mut rig, mut log, _) = successor();
    let committed = rig.engine.matcher.replica().outbound();
    assert!(committed.0 > 6);
    rig.hot_heartbeat(3, 1, Outbound(6));
    rig.run();
    rig.advance_time(TAKEOVER);
    rig.run();
    let frame = trade(&mut log, 20);
    rig.sequence(1, &[frame]);
    rig.run();
    let end = rig.engine.matcher.replica().outbound();
    let wires = rig.wires.borrow();
    let numbers: Vec<_> = wires.events.iter().map(|(_, number, _)| *number).collect();
    assert_eq!(numbers, (6..end.0).collect::<Vec<_>>(), "from there on, each once, without a gap");
    let session = NAMES.of(StreamKind::Events, Epoch(1));
    assert!(wires.events.iter().all(|(said_in, ..)| *said_in == session));
    let (.., last) = wires.events.last().expect("an event");
    assert_eq!({ Event::read(last).expect("whole").header().term }, Term(4));
    let heartbeat = wires.hot_heartbeats.last().expect("a heartbeat");
    assert_eq!(
        (heartbeat.term, heartbeat.engine, heartbeat.token, heartbeat.epoch),
        (Term(4), NODE, TOKEN, Epoch(1))
    );
}

#[test]
fn heartbeats_keep_their_interval_under_load_and_contain_the_next_event() {
    let (mut rig, mut log, _) = successor();
    rig.hot_heartbeat(3, 1, Outbound(1));
    rig.run();
    rig.advance_time(TAKEOVER);
    rig.run();
    rig.wires.borrow_mut().hot_heartbeats.clear();
    let began = rig.now;
    for n in 0..200 {
        let frame = trade(&mut log, 100 + n);
        rig.sequence(1, &[frame]);
        rig.advance_time(Nanos(HOT_HEARTBEAT_INTERVAL.0 / 10));
        rig.cycle().expect("no error");
    }
    let passed = rig.now.since(began).0 / HOT_HEARTBEAT_INTERVAL.0;
    rig.advance_time(HOT_HEARTBEAT_INTERVAL);
    rig.run();
    let wires = rig.wires.borrow();
    let beats = wires.hot_heartbeats.len() as u64;
    assert!(beats <= passed + 3 && beats + 3 >= passed, "{beats} heartbeats in {passed} intervals");
    assert!(wires.hot_heartbeats.is_sorted_by_key(|heartbeat| heartbeat.next));
    assert_eq!(wires.hot_heartbeats.last().expect("there are").next.0, wires.repairable.len() as u64 + 1);
}

#[test]
fn only_a_successor_that_has_received_a_heartbeat_in_the_term_takes_over() {
    let (mut rig, ..) = successor();
    rig.advance_time(Nanos::from_millis(20));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing(), "without a heartbeat the supervisors decide");
    let (mut rig, ..) = standing_by(NodeId(8), Standby::Muted);
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    rig.advance_time(Nanos::from_millis(20));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing(), "another one is the successor");
    assert_eq!(claims(&rig), 0);
}

#[test]
fn waiting_heartbeats_are_handled_before_the_check_for_a_takeover() {
    let (mut rig, ..) = successor();
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    rig.advance_time(Nanos::from_millis(20));
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing(), "the engine itself did not run");
}

#[test]
fn an_engine_that_is_cut_off_from_the_sequencer_does_not_take_over() {
    let (mut rig, log, frames) = successor();
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    rig.advance_time(Nanos(CUT_OFF.0 * 2));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing());
    assert!(rig.engine.receiver.failover().takeover_at().is_none(), "and it does not spin");
    rig.receive_leader(1, Position::GENESIS, position(&frames[12]));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing(), "the hot engine's next heartbeat may follow");
    rig.advance_time(TAKEOVER);
    rig.run();
    assert!(rig.engine.matcher.is_publishing(), "the cluster is reachable, and the hot engine is not");
    assert_eq!(rig.position(), log.last);
}

#[test]
fn a_lagging_successor_does_not_take_over() {
    let (mut rig, mut log) = (Rig::new(LIMITS, 64), Log::new());
    let frames = history(&mut log, 11);
    rig.sequence(1, &frames[..5]);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.name_hot_with_successor(3, OTHER, 1, NODE);
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    assert!(!rig.last_heartbeat().ready);
    rig.advance_time(Nanos::from_millis(10));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing());
}

#[test]
fn a_hot_engine_stops_publishing_at_the_first_heartbeat_of_a_higher_term() {
    let (mut rig, ..) = successor();
    rig.name_hot(4, NODE, TOKEN);
    rig.run();
    assert!(rig.engine.matcher.is_publishing());
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    assert!(rig.engine.matcher.is_publishing(), "a lower term is ignored");
    rig.hot_heartbeat(5, 1, Outbound(5));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing());
    let beats = rig.wires.borrow().hot_heartbeats.len();
    rig.advance_time(Nanos::from_millis(5));
    rig.run();
    assert_eq!(rig.wires.borrow().hot_heartbeats.len(), beats, "and sends no heartbeats");
}

#[test]
fn of_two_engines_with_the_same_term_the_higher_node_number_stays_hot() {
    let (mut rig, ..) = successor();
    rig.name_hot(4, NODE, TOKEN);
    rig.run();
    assert!(NODE < OTHER);
    rig.hot_heartbeat(4, 1, Outbound(5));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing());
}

#[test]
fn an_engine_repeats_the_message_that_it_has_taken_over() {
    let (mut rig, ..) = successor();
    rig.hot_heartbeat(3, 1, Outbound(5));
    rig.run();
    rig.advance_time(TAKEOVER);
    rig.run();
    let once = claims(&rig);
    rig.advance_time(Nanos::from_millis(60));
    rig.run();
    assert!(claims(&rig) > once);
    assert!(rig.wires.borrow().claims.iter().all(|hot| hot.term == Term(4)));
}

#[test]
fn an_echoing_engine_publishes_all_events_but_sends_no_hot_heartbeats() {
    let (mut rig, mut log, _) = standing_by(NODE, Standby::Echo);
    assert_eq!(rig.position(), log.last, "it executes what comes, as a hot one does");
    let first = rig.engine.matcher.replica().outbound();
    let frame = trade(&mut log, 20);
    rig.sequence(1, &[frame]);
    rig.run();
    let wires = rig.wires.borrow();
    assert!(
        wires.events.iter().any(|(_, number, _)| *number == first.0),
        "it publishes the same events as the hot engine"
    );
    assert!(wires.hot_heartbeats.is_empty(), "only the hot engine sends these heartbeats");
}

#[test]
fn a_third_engine_executes_only_committed_frames_until_it_is_the_successor() {
    let (mut rig, log, frames) = standing_by(NodeId(8), Standby::Echo);
    assert_eq!((rig.position(), rig.engine.matcher.is_publishing()), (position(&frames[9]), false));
    rig.name_hot_with_successor(3, OTHER, 1, NODE);
    rig.run();
    assert_eq!((rig.position(), rig.engine.matcher.is_publishing()), (log.last, true));
    rig.name_hot_with_successor(3, OTHER, 1, NodeId(8));
    rig.run();
    assert!(!rig.engine.matcher.is_publishing(), "another one is the successor again");
}
