//! Large mass cancels, which are reported in slices.

use exchange::Limits;
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{EndDay, NextSlice, SetMarket};
use exchange_messages::market::Delisted;
use exchange_messages::terms::{MassScope, Phase, PostOnly, Side, Trading};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::{
    ACME, ALICE, BOB, GATEWAY, HOUSE, INCARNATION, LIMITS, TestVenue, act, cancel, lines, mass_cancel,
    mass_cancel_for, order, replace, venue_with_limits, with_terms,
};
use wire::command::Tick;
use wire::{Nanos, Seq};

/// A venue with slices of four orders, in which Alice has bid 100 - 5n with her order `a{n}`, for n up to 9. She has
/// cancelled them all, and the first four are reported.
fn cancelling() -> TestVenue {
    let mut venue = with_ten_orders();
    assert_eq!(venue.run(&mass_cancel(ALICE, "all", MassScope::Session)), cancelled(0..4));
    venue
}

fn cancelled(numbers: impl IntoIterator<Item = u32>) -> Vec<String> {
    numbers.into_iter().map(|n| format!("a{n} Cancelled: MassCancel")).collect()
}

fn next_slice(venue: &mut TestVenue, after: Seq) -> Vec<String> {
    let frame = OwnedCommand::extra(&NextSlice { after }).stamp(&mut venue.log, GATEWAY, INCARNATION);
    lines(&venue.apply(&frame))
}

fn after_timeout(venue: &mut TestVenue) -> Vec<String> {
    venue.log.now = venue.log.now.saturating_add(Nanos::SECOND);
    venue.run(&Tick {})
}

#[test]
fn each_request_gets_one_slice_and_the_result_comes_last() {
    let mut venue = cancelling();
    let first = venue.log.last.seq;
    assert_eq!(venue.run(&order(BOB, "b", Side::Sell, 10, 105)), ["b accepted"]);
    assert_eq!(next_slice(&mut venue, first), cancelled(4..8));
    let second = venue.log.last.seq;
    assert!(next_slice(&mut venue, first).is_empty(), "another gateway asks for the same slice");
    assert_eq!(
        next_slice(&mut venue, second),
        [cancelled(8..10), vec!["all: 10 cancelled".to_owned()]].concat()
    );
    assert!(venue.depth(Side::Buy).is_empty());
}

#[test]
fn an_order_first_reports_only_the_cancellations_that_it_would_meet() {
    let mut venue = cancelling();
    let post_only = with_terms(order(BOB, "b", Side::Sell, 10, 75), |terms| terms.post_only = PostOnly::Yes);
    assert_eq!(venue.run(&post_only), [cancelled(4..6), vec!["b accepted".to_owned()]].concat());
    assert_eq!(venue.run(&replace(BOB, "c", "b", Side::Sell, 10, 70))[..1], cancelled([6]));
    assert_eq!(
        venue.run(&cancel(ALICE, "x", "a9", Side::Buy)),
        ["a9 Cancelled: MassCancel", "x refused: TooLate"]
    );
    assert_eq!(after_timeout(&mut venue), [cancelled(7..9), vec!["all: 10 cancelled".to_owned()]].concat());
    venue.audit();
}

#[test]
fn a_second_mass_cancel_counts_no_order_twice_and_is_answered_after_the_first() {
    let mut venue = cancelling();
    venue.send(&order(ALICE, "new", Side::Buy, 10, 50));
    assert!(venue.run(&mass_cancel_for(MassScope::Everything, 0)).is_empty());
    assert_eq!(after_timeout(&mut venue), cancelled(4..8));
    assert_eq!(
        after_timeout(&mut venue)[2..],
        ["all: 10 cancelled", "new Cancelled: Operator", "1 cancelled for others"]
    );
}

#[test]
fn the_close_and_the_end_of_the_day_leave_nothing_pending() {
    let mut venue = cancelling();
    assert_eq!(venue.phase(Phase::Closed)[..6], cancelled(4..10));
    assert_eq!(venue.end_day()[0], "all: 10 cancelled");
}

#[test]
fn a_snapshot_has_the_remaining_slices() {
    let mut venue = cancelling();
    venue.send(&cancel(ALICE, "x", "a5", Side::Buy));
    venue.send(&mass_cancel_for(MassScope::Everything, 0));
    let (mut bytes, mut original) = (Vec::new(), venue.replica.machine().clone());
    original.snapshot(&mut bytes).unwrap();
    let empty = exchange::Exchange::new(Limits { resting_orders: 100, ..LIMITS }).unwrap();
    let mut restored = empty.restore(&mut &bytes[..]).unwrap();
    for expected in [4, 3] {
        venue.log.now = venue.log.now.saturating_add(Nanos::SECOND);
        let tick = venue.log.stamp(GATEWAY, INCARNATION, &Tick {});
        let [events, again] = [&mut original, &mut restored].map(|exchange| {
            let mut sink = exchange::EventSink::with_capacity(8);
            test_exchange::support::execute(exchange, &wire::Frame::read(&tick).unwrap(), &mut sink);
            sink.iter().map(<[u8]>::to_vec).collect::<Vec<_>>()
        });
        assert_eq!((events.len(), &events), (expected, &again));
    }
}

/// A venue with slices of four orders, in which Alice has ten day orders.
fn with_ten_orders() -> TestVenue {
    let mut venue = venue_with_limits(Limits { resting_orders: 100, ..LIMITS }, |_| {});
    (0..10).for_each(|n| _ = venue.send(&order(ALICE, &format!("a{n}"), Side::Buy, 10, 100 - 5 * n)));
    venue
}

fn count(events: &[String], ending: &str) -> usize {
    events.iter().filter(|event| event.ends_with(ending)).count()
}

#[test]
fn the_kill_switch_stops_all_orders_at_once_and_reports_them_in_slices() {
    let mut venue = with_ten_orders();
    assert_eq!(count(&venue.kill_switch(HOUSE, Trading::Stopped), "ParticipantStopped"), 4);
    assert_eq!(count(&after_timeout(&mut venue), "ParticipantStopped"), 4);
    assert_eq!(count(&after_timeout(&mut venue), "ParticipantStopped"), 2);
    venue.audit();
}

#[test]
fn a_delisting_closes_the_market_at_once_and_reports_its_orders_in_slices() {
    let mut venue = with_ten_orders();
    let delist = OwnedCommand::extra(&SetMarket { instrument: ACME, act: act() }).with(&Delisted(1));
    let frame = delist.stamp(&mut venue.log, GATEWAY, INCARNATION);
    assert_eq!(count(&lines(&venue.apply(&frame)), "Operator"), 4);
    assert_eq!(venue.run(&order(BOB, "b", Side::Sell, 10, 50)), ["b refused: NotInThisPhase"]);
    assert_eq!(count(&[after_timeout(&mut venue), after_timeout(&mut venue)].concat(), "Operator"), 6);
    venue.audit();
}

#[test]
fn the_day_ends_with_the_last_slice_of_its_orders_and_frees_their_ids() {
    let mut venue = with_ten_orders();
    assert_eq!(lines(&venue.send_with(&EndDay { act: act() }, &KeepPhases(1))).len(), 4);
    assert_eq!(venue.run(&order(BOB, "of the new day", Side::Sell, 10, 105)), ["of the new day accepted"]);
    assert_eq!(count(&[after_timeout(&mut venue), after_timeout(&mut venue)].concat(), "Expired"), 6);
    assert_eq!(venue.run(&order(ALICE, "a9", Side::Buy, 10, 90)), ["a9 accepted"]);
    assert_eq!(venue.depth(Side::Sell), [(105, 10, 0)]);
    venue.audit();
}
