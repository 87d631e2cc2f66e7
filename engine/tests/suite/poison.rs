//! A command that makes an engine panic: the engine records it and stops. After a restart it stops before the
//! command, and leaves it out once an operator has quarantined it.
//!
//! Tests that need such a command are built with `--cfg lockstep_planted` only; see `cluster::planted`.

use crate::harness;
use crate::harness::archive::Archive;
use crate::harness::history::opening;
use crate::harness::{NODE, Rig, Setup, TOKEN, position};
use app::Replica;
use engine::{PoisonCommand, PoisonInMemory, PoisonStore, ReceivingThread, SharedMatcher};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::{EventData, RejectReason};
use exchange_messages::terms::Side;
use node::Duty;
use node::configuration::Standby;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, order};
use wire::command::Quarantine;
use wire::operators::OperatorAction;
use wire::{Digest, Event, Frame, Incarnation, Outbound, Position};

const RING: usize = 64;

/// An epoch, an instrument, two sessions, and ten orders. Planted builds panic at the name of the order at `POISON`.
fn history(log: &mut Log) -> Vec<Vec<u8>> {
    let mut frames = opening(log);
    for n in 0..10 {
        let (session, side) = if n % 2 == 0 { (ALICE, Side::Buy) } else { (BOB, Side::Sell) };
        let name = if frames.len() == POISON { "POISON".to_owned() } else { format!("o{n}") };
        frames.push(log.stamp(GATEWAY, INCARNATION, &order(session, &name, side, 30, 100)));
    }
    frames
}

/// The index of the poisonous order: a buy that a later sell would match.
const POISON: usize = 9;

/// The command that quarantines a position.
fn quarantine(log: &mut Log, poisoned: Position) -> Vec<u8> {
    let Position { epoch, seq, chain } = poisoned;
    let body = Quarantine { seq, chain, epoch, reserved: [0; 4], act: OperatorAction::default() };
    log.stamp(harness::SEQUENCER, Incarnation(0), &body)
}

/// The digest and the next event after this history, without the command at `skipped`.
fn alone(history: &[Vec<u8>], skipped: Option<usize>) -> (Digest, Outbound) {
    let mut replica: Replica<_> = TestVenue::blank(LIMITS).replica;
    for (at, bytes) in history.iter().enumerate() {
        let frame = Frame::read(bytes).expect("whole");
        if Some(at) == skipped { replica.skip(&frame) } else { replica.apply(&frame) }.expect("follows");
    }
    (replica.digest(), replica.outbound())
}

fn state(rig: &Rig) -> (Digest, Outbound) {
    (rig.engine.matcher.digest(), rig.engine.matcher.replica().outbound())
}

/// The record of an earlier process about the poisonous order.
fn recorded(history: &[Vec<u8>]) -> PoisonInMemory {
    let mut poison = PoisonInMemory::default();
    let frame = history[POISON].clone();
    poison
        .note(&PoisonCommand { at: position(&frame), words: "no such level".to_owned(), frame })
        .expect("in memory");
    poison
}

/// A restarted engine that has received a committed history.
fn again(history: &[Vec<u8>], poison: PoisonInMemory) -> Rig {
    let mut rig = Rig::without_quarantine_list(LIMITS, RING, Standby::Muted, poison);
    rig.sequence(1, history);
    rig.receive_leader(1, Position::GENESIS, position(history.last().expect("not empty")));
    rig.run();
    rig
}

#[test]
fn an_engine_executes_nothing_before_it_has_the_list_of_quarantined_commands() {
    let history = history(&mut Log::new());
    let history = &history[..POISON];
    let mut rig = again(history, PoisonInMemory::default());
    assert_eq!((rig.position(), rig.last_heartbeat().ready), (Position::GENESIS, false));
    rig.report_quarantined(&[]);
    rig.run();
    assert_eq!((state(&rig), rig.last_heartbeat().ready), (alone(history, None), true));
}

#[test]
fn a_restarted_engine_stops_before_the_recorded_command_and_reports_it() {
    let history = history(&mut Log::new());
    let mut rig = again(&history, recorded(&history));
    rig.report_quarantined(&[]);
    rig.name_hot(1, NODE, TOKEN);
    rig.run();
    assert_eq!(state(&rig), alone(&history[..POISON], None), "all before it is executed");
    rig.advance_time(wire::Nanos::SECOND);
    rig.run();
    assert!(!rig.last_heartbeat().ready && !rig.engine.matcher.is_publishing());
    assert_eq!(rig.last_heartbeat().position, position(&history[POISON - 1]));
    {
        let wires = rig.wires.borrow();
        let message = wires.stop_messages.last().expect("a message");
        assert_eq!(
            (message.token, message.at, &message.frame),
            (TOKEN, position(&history[POISON]), &history[POISON])
        );
        assert_eq!(message.panic_message, "no such level");
        let cluster::status::Detail::Engine { stopped, ready, .. } =
            wires.statuses.last().expect("a status").detail
        else {
            panic!("an engine's")
        };
        assert_eq!((stopped, ready), (Some(position(&history[POISON]).seq), false));
    }
    // An operator quarantines the command.
    rig.report_quarantined(&[position(&history[POISON])]);
    rig.run();
    assert_eq!(state(&rig), alone(&history, Some(POISON)));
    rig.advance_time(wire::Nanos::SECOND);
    rig.run();
    assert!(rig.last_heartbeat().ready && rig.engine.matcher.is_publishing());
}

#[test]
fn an_engine_leaves_out_a_quarantined_command_and_rejects_the_order() {
    let history = history(&mut Log::new());
    let poisoned = position(&history[POISON]);
    for poison in [PoisonInMemory::default(), recorded(&history)] {
        let mut rig = Rig::without_quarantine_list(LIMITS, RING, Standby::Muted, poison);
        rig.report_quarantined(&[poisoned]);
        rig.name_hot(1, NODE, TOKEN);
        rig.sequence(1, &history);
        rig.receive_leader(1, Position::GENESIS, position(history.last().expect("not empty")));
        rig.run();
        assert_eq!(state(&rig), alone(&history, Some(POISON)));
        let wires = rig.wires.borrow();
        let caused = |bytes: &&Vec<u8>| Event::read(bytes).expect("whole").cause() == poisoned;
        let events: Vec<_> = wires.repairable.values().filter(caused).collect();
        let [event] = events[..] else { panic!("{} events", events.len()) };
        let event = Event::read(event).expect("whole");
        assert_eq!({ event.header().session }, ALICE);
        assert!(
            matches!(event.stored(), Ok(EventData::Rejected(body)) if body.reason == RejectReason::Quarantined)
        );
    }
}

#[test]
fn a_recorded_command_of_another_history_does_not_stop_the_engine() {
    let (ours, mut other) = (history(&mut Log::new()), Log::new());
    other.now = wire::Nanos(77_000);
    let other = history(&mut other);
    assert_eq!(position(&ours[POISON]).seq, position(&other[POISON]).seq);
    let ours = &ours[..];
    let (before, after) = (&ours[..POISON], &ours[POISON + 1..]);
    let mut rig = again(before, recorded(&other));
    rig.report_quarantined(&[]);
    rig.run();
    assert!(rig.last_heartbeat().ready, "the history is not that long yet");
    drop(rig);
    if !PLANTED {
        let mut rig = again(ours, recorded(&other));
        rig.report_quarantined(&[position(&other[POISON])]);
        rig.run();
        assert_eq!(state(&rig), alone(ours, None), "nor is anything left out, {} frames", after.len());
        assert!(rig.last_heartbeat().ready);
    }
}

/// Whether this build panics at the history's poisonous order.
const PLANTED: bool = cfg!(lockstep_planted);

#[test]
fn an_engine_that_learns_of_a_quarantine_too_late_rebuilds_its_state() {
    if PLANTED {
        return; // such an engine cannot be too late
    }
    let mut log = Log::new();
    let mut frames = history(&mut log);
    let poisoned = position(&frames[POISON]);
    let mut rig = again(&frames, PoisonInMemory::default());
    rig.report_quarantined(&[]);
    rig.run();
    assert_eq!(state(&rig), alone(&frames, None));
    rig.report_quarantined(&[poisoned]);
    rig.run();
    assert_eq!(state(&rig), alone(&frames, Some(POISON)), "a supervisor has reported it");
    // The stream alone reports it, to an engine with an old list.
    frames.push(quarantine(&mut log, poisoned));
    frames.push(log.stamp(GATEWAY, INCARNATION, &order(ALICE, "last", Side::Buy, 30, 100)));
    let mut rig = again(&frames, PoisonInMemory::default());
    rig.report_quarantined(&[]);
    rig.run();
    assert_eq!(state(&rig), alone(&frames, Some(POISON)), "the stream has reported it");
    rig.advance_time(wire::Nanos::SECOND);
    rig.run();
    assert!(rig.last_heartbeat().ready);
}

#[test]
fn a_rebuild_after_a_late_quarantine_executes_frames_that_are_available_at_once() {
    if PLANTED {
        return; // such an engine cannot be too late
    }
    let mut log = Log::new();
    let mut frames = history(&mut log);
    let poisoned = position(&frames[POISON]);
    let archive = Archive::new(LIMITS);
    let mut rig = Rig::of(Setup { history: archive.history(), ..Setup::new(LIMITS, RING) });
    archive.contents().frames.clone_from(&frames);
    rig.report_quarantined(&[]);
    rig.name_hot(1, NODE, TOKEN);
    rig.sequence(1, &frames);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    assert_eq!(state(&rig), alone(&frames, None));
    // There is no message in the control group, and the log is available.
    frames.push(quarantine(&mut log, poisoned));
    frames.push(log.stamp(GATEWAY, INCARNATION, &order(ALICE, "last", Side::Buy, 30, 100)));
    rig.sequence(1, &frames);
    rig.run();
    assert_eq!(state(&rig), alone(&frames, Some(POISON)));
}

#[test]
fn frames_that_reach_the_matcher_in_the_cycle_of_a_rebuild_are_executed() {
    // The receiving thread executes up to eight frames itself, before the end of its cycle.
    let frames = history(&mut Log::new())[..8].to_vec();
    let last = position(&frames[7]);
    let archive = Archive::new(LIMITS);
    archive.contents().frames.clone_from(&frames);
    let mut rig = Rig::of(Setup { history: archive.history(), ..Setup::new(LIMITS, RING) });
    rig.report_quarantined(&[]);
    rig.name_hot(1, NODE, TOKEN);
    rig.sequence(1, &frames);
    rig.receive_leader(1, Position::GENESIS, last);
    rig.run();
    rig.report_quarantined(&[last]);
    {
        let matching = &SharedMatcher::new(&mut rig.engine.matcher);
        ReceivingThread { receiver: &mut rig.engine.receiver, matching }.do_work(rig.now).unwrap();
    }
    rig.run();
    assert_eq!(state(&rig), alone(&frames, Some(7)));
}

#[test]
fn a_known_quarantine_in_the_stream_changes_nothing() {
    let mut log = Log::new();
    let mut frames = history(&mut log);
    let poisoned = position(&frames[POISON]);
    frames.push(quarantine(&mut log, poisoned));
    let mut rig = again(&frames, PoisonInMemory::default());
    rig.report_quarantined(&[poisoned]);
    rig.run();
    let begun = rig.wires.borrow().begun_sessions.len();
    assert_eq!((state(&rig), begun), (alone(&frames, Some(POISON)), 1), "it began once");
}

#[cfg(lockstep_planted)]
mod planted {
    use super::*;
    use engine::Poisoned;

    /// Runs until the engine ends with an error.
    fn until_it_ends(rig: &mut Rig) -> Poisoned {
        for _ in 0..10_000 {
            if let Err(error) = rig.cycle() {
                return error.downcast::<Poisoned>().expect("a panic");
            }
        }
        panic!("it does not end");
    }

    #[test]
    fn an_engine_records_the_command_that_made_it_panic_and_all_engines_have_the_same_state_without_it() {
        let mut log = Log::new();
        let frames = history(&mut log);
        let poisoned = position(&frames[POISON]);
        let mut states = Vec::new();
        for hot in [true, false] {
            let poison = PoisonInMemory::default();
            let mut rig = Rig::without_quarantine_list(LIMITS, RING, Standby::Muted, poison.clone());
            rig.report_quarantined(&[]);
            if hot {
                rig.name_hot(1, NODE, TOKEN);
            }
            rig.sequence(1, &frames);
            // The hot engine executes the command before it is committed, the warm one after.
            let committed = if hot { POISON - 1 } else { frames.len() - 1 };
            rig.receive_leader(1, Position::GENESIS, position(&frames[committed]));
            let end = until_it_ends(&mut rig);
            assert_eq!((end.at, end.kind.as_str()), (poisoned, "NewOrder"));
            assert!(end.words.contains("a planted panic"), "{}", end.words);
            let words = end.to_string();
            assert!(words.contains(&format!("lockstep quarantine {} --config", poisoned.seq)), "{words}");
            let command = poison.load().expect("the command is recorded");
            assert_eq!((command.at, &command.frame), (poisoned, &frames[POISON]));
            drop(rig);
            // Twice, like a service that is restarted again and again.
            for _ in 0..2 {
                let mut rig = again(&frames, poison.clone());
                rig.report_quarantined(&[]);
                rig.run();
                assert_eq!(rig.position(), position(&frames[POISON - 1]));
            }
            let mut rig = again(&frames, poison);
            rig.report_quarantined(&[]);
            rig.run();
            rig.report_quarantined(&[poisoned]);
            rig.run();
            states.push(state(&rig));
        }
        // An engine that never executed the command.
        let mut rig = again(&frames, PoisonInMemory::default());
        rig.report_quarantined(&[poisoned]);
        rig.run();
        states.push(state(&rig));
        assert_eq!(states, [alone(&frames, Some(POISON)); 3]);
    }
}
