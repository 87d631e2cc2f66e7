//! An engine treats each command of a shared frame by itself: it can stop, wait and resume within the frame.

use crate::harness::history::{opening, start_epoch};
use crate::harness::{NODE, Rig, TOKEN, position};
use app::Replica;
use engine::{PoisonCommand, PoisonInMemory, PoisonStore};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::EventData;
use exchange_messages::terms::Side;
use node::configuration::Standby;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, order};
use wire::event::PublishingEngine;
use wire::{Digest, Event, Frame, Position, Seq};

const ORDERS: u64 = 8;

/// An epoch, an instrument, two sessions, and one frame of orders that trade with each other.
fn history(log: &mut Log) -> Vec<Vec<u8>> {
    let mut frames = opening(log);
    let orders = (0..ORDERS).map(|n| {
        let (session, side) = if n % 2 == 0 { (ALICE, Side::Buy) } else { (BOB, Side::Sell) };
        Log::new().stamp(GATEWAY, INCARNATION, &order(session, &format!("o{n}"), side, 30, 100))
    });
    frames.extend(log.stamp_shared(orders));
    assert_eq!(Frame::read(frames.last().unwrap()).unwrap().header().command_count(), ORDERS);
    frames
}

/// The digest after the commands up to `last`, without the one at `skipped`.
fn digest(history: &[Vec<u8>], last: Seq, skipped: Option<Position>) -> Digest {
    let mut replica: Replica<_> = TestVenue::blank(LIMITS).replica;
    for bytes in history {
        let mut commands = Frame::read(bytes).unwrap().commands().unwrap().after(replica.position());
        while let Some(command) = commands.next_command().filter(|it| it.position().seq <= last) {
            let is_skipped = Some(command.position()) == skipped;
            if is_skipped { replica.skip(&command) } else { replica.apply(&command) }.unwrap();
        }
    }
    replica.digest()
}

#[test]
fn each_order_has_its_own_id_and_cause_although_the_ring_is_shorter_than_the_frame() {
    let history = history(&mut Log::new());
    let last = position(history.last().unwrap());
    let mut rig = Rig::new(LIMITS, 2);
    rig.name_hot(1, NODE, TOKEN);
    rig.sequence(1, &history);
    rig.receive_leader(1, Position::GENESIS, last);
    rig.run();
    assert_eq!((rig.position(), rig.engine.matcher.digest()), (last, digest(&history, last.seq, None)));
    let wires = rig.wires.borrow();
    let accepted = wires.repairable.values().filter_map(|bytes| {
        let event = Event::read(bytes).unwrap();
        let Ok(EventData::Accepted(body)) = event.stored() else { return None };
        Some(({ body.order.order }.0, event.cause()))
    });
    let expected =
        (last.seq.0 + 1 - ORDERS..=last.seq.0).map(|seq| (seq, Position { seq: Seq(seq), ..last }));
    assert_eq!(accepted.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
}

#[test]
fn a_program_that_applies_whole_frames_gets_the_same_events_as_an_engine() {
    let history = history(&mut Log::new());
    let [mut whole, mut singly] = [(); 2].map(|()| TestVenue::blank(LIMITS).replica);
    let (mut of_whole, mut of_singly) = (Vec::new(), Vec::new());
    for bytes in &history {
        let frame = Frame::read(bytes).unwrap();
        whole.apply(&frame).unwrap();
        whole.finish_events(PublishingEngine::default(), |event| of_whole.push(event.to_vec()));
        let mut commands = frame.commands().unwrap().after(singly.position());
        while let Some(command) = commands.next_command() {
            singly.apply(&command).unwrap();
            singly.finish_events(PublishingEngine::default(), |event| of_singly.push(event.to_vec()));
        }
    }
    assert!(of_whole == of_singly);
    assert_eq!(whole.checkpoint(), singly.checkpoint());
    assert!(whole.apply(&Frame::read(history.last().unwrap()).unwrap()).is_err(), "nothing executes twice");
}

#[test]
fn an_engine_stops_within_a_frame_and_a_quarantine_leaves_out_only_that_command() {
    let history = history(&mut Log::new());
    let last = position(history.last().unwrap());
    let poisoned = Position { seq: Seq(last.seq.0 - 3), ..last };
    let mut poison = PoisonInMemory::default();
    poison
        .note(&PoisonCommand { at: poisoned, words: "no such level".to_owned(), frame: Vec::new() })
        .unwrap();
    let mut rig = Rig::without_quarantine_list(LIMITS, 64, Standby::Muted, poison);
    rig.report_quarantined(&[]);
    rig.sequence(1, &history);
    rig.receive_leader(1, Position::GENESIS, last);
    rig.run();
    let before = Seq(poisoned.seq.0 - 1);
    assert_eq!((rig.position().seq, rig.engine.matcher.digest()), (before, digest(&history, before, None)));
    assert_eq!(rig.engine.receiver.stopped(), Some(poisoned));
    rig.report_quarantined(&[poisoned]);
    rig.run();
    assert_eq!(
        (rig.position(), rig.engine.matcher.digest()),
        (last, digest(&history, last.seq, Some(poisoned)))
    );
}

#[test]
fn a_quarantine_within_a_committed_frame_takes_effect_before_and_after_its_execution() {
    let history = history(&mut Log::new());
    let last = position(history.last().unwrap());
    for (back, is_known_early) in
        [0, 3, ORDERS - 1].into_iter().flat_map(|back| [(back, true), (back, false)])
    {
        let skipped = Position { seq: Seq(last.seq.0 - back), ..last };
        let mut rig = Rig::without_quarantine_list(LIMITS, 64, Standby::Muted, PoisonInMemory::default());
        rig.report_quarantined(is_known_early.then_some(skipped).as_slice());
        rig.sequence(1, &history);
        rig.receive_leader(1, Position::GENESIS, last);
        rig.run();
        assert_eq!(
            rig.engine.matcher.digest(),
            digest(&history, last.seq, is_known_early.then_some(skipped))
        );
        rig.report_quarantined(&[skipped]);
        rig.run();
        assert_eq!(rig.engine.matcher.digest(), digest(&history, last.seq, Some(skipped)));
    }
}

#[test]
fn an_engine_rebuilds_if_a_new_epoch_drops_a_frame_that_it_has_executed() {
    let mut log = Log::new();
    let old = history(&mut log);
    let kept = &old[..old.len() - 1];
    let parent = position(kept.last().unwrap());
    let mut rig = Rig::new(LIMITS, 64);
    rig.name_hot(1, NODE, TOKEN);
    rig.sequence(1, &old);
    rig.receive_leader(1, Position::GENESIS, parent);
    rig.run();
    assert_eq!(rig.position(), log.last, "the hot engine does not wait for the commit");
    log.last = parent;
    let new = [kept, &[start_epoch(&mut log, 2)]].concat();
    rig.sequence(2, &new);
    rig.receive_leader(2, parent, log.last);
    rig.run();
    assert_eq!((rig.position(), rig.engine.matcher.digest()), (log.last, digest(&new, log.last.seq, None)));
}
