//! Orders that have waited too long on their way to the log.

use exchange::Exchange;
use exchange_messages::attachment::TooOld;
use exchange_messages::command::{SetDropCopy, SetMaxOrderAge};
use exchange_messages::terms::{DropCopy, InstrumentTerms, MassScope, Side, Transfer};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::{
    ALICE, BOB, CALENDAR, CAROL, GATEWAY, INCARNATION, LIMITS, SAVINGS, TestVenue, act, cancel, for_account,
    funds, lines, mass_cancel, order, replace, venue_under, venue_with,
};
use wire::command::ResetTime;
use wire::event::{self, PublishingEngine};
use wire::{Event, Nanos, Rules};

const LIMIT: Nanos = Nanos::from_millis(2_000);
const IN_TIME: Nanos = Nanos::from_millis(1_990);
const LATE: Nanos = Nanos::from_millis(2_010);

fn set_limit(venue: &mut TestVenue) -> Vec<String> {
    venue.log.now = Nanos(1_800_000_000 * Nanos::SECOND.0);
    let command = OwnedCommand::extra(&SetMaxOrderAge { limit: LIMIT });
    let frame = command.stamp(&mut venue.log, CALENDAR.0, CALENDAR.1);
    lines(&venue.apply(&frame))
}

fn limited(change: impl FnOnce(&mut InstrumentTerms)) -> TestVenue {
    let mut venue = venue_with(change);
    assert!(set_limit(&mut venue).is_empty());
    venue
}

/// Executes a command of this age. The line of an event that is marked as too old says so.
fn aged(venue: &mut TestVenue, age: Nanos, command: impl Into<OwnedCommand>) -> Vec<String> {
    let frame = command.into().stamp_aged(&mut venue.log, GATEWAY, INCARNATION, age);
    let mut lines = lines(&venue.apply(&frame));
    for (line, bytes) in lines.iter_mut().zip(venue.replica.events()) {
        let mut bytes = bytes.to_vec();
        event::set_publisher(&mut bytes, PublishingEngine::default());
        if Event::read(&bytes).unwrap().attachments().value::<TooOld>().is_some() {
            line.push_str(", too old");
        }
    }
    lines
}

#[test]
fn an_old_order_is_rejected_and_leaves_its_id_free_also_where_it_would_take_the_fast_path() {
    let mut venue = limited(funds);
    venue.money(SAVINGS, Transfer::Deposit, 1_000_000_000);
    let buy = |id| for_account(SAVINGS, order(ALICE, id, Side::Buy, 10, 100));
    assert_eq!(aged(&mut venue, IN_TIME, buy("a")), ["a accepted"]);
    let cash = venue.cash(SAVINGS);
    assert_eq!(aged(&mut venue, LATE, buy("b")), ["b refused: BookFull, too old"]);
    assert_eq!(venue.cash(SAVINGS), cash);
    assert_eq!(aged(&mut venue, IN_TIME, buy("b")), ["b accepted"]);
}

#[test]
fn an_old_retry_of_an_order_that_executed_gets_its_result() {
    let (mut venue, buy) = (limited(|_| {}), order(ALICE, "a", Side::Buy, 10, 100));
    venue.send(&buy);
    assert_eq!(aged(&mut venue, LATE, buy), ["a refused: DuplicateClOrdId"]);
    assert_eq!(aged(&mut venue, LATE, OwnedCommand::from(buy).resent()), ["a is New"]);
    let larger = replace(ALICE, "b", "a", Side::Buy, 20, 100);
    venue.send(&larger);
    assert_eq!(aged(&mut venue, LATE, larger), ["b refused: DuplicateClOrdId"]);
}

#[test]
fn only_what_adds_risk_expires() {
    for (side, towards) in [(Side::Buy, 5), (Side::Sell, -5)] {
        let mut venue = limited(|_| {});
        venue.send(&order(ALICE, "a", side, 30, 100));
        venue.send(&order(ALICE, "other", side, 30, 100));
        for (qty, price) in [(40, 100), (10, 100 + towards)] {
            let events = aged(&mut venue, LATE, replace(ALICE, "b", "a", side, qty, price));
            assert_eq!(events, ["b refused: BookFull, too old"]);
        }
        assert_eq!(aged(&mut venue, LATE, replace(ALICE, "b", "a", side, 20, 100)), ["b replaces a"]);
        assert_eq!(
            aged(&mut venue, LATE, replace(ALICE, "c", "b", side, 20, 100 - towards)),
            ["c replaces b"]
        );
        assert_eq!(aged(&mut venue, LATE, cancel(ALICE, "d", "c", side)), ["c Cancelled: Requested"]);
        assert_eq!(aged(&mut venue, LATE, mass_cancel(ALICE, "e", MassScope::Session))[1], "e: 1 cancelled");
    }
}

#[test]
fn the_sender_learns_the_cause_even_if_its_reports_are_copied() {
    let mut venue = limited(|_| {});
    let (scope, copies) = (MassScope::Session, DropCopy::Given);
    venue.send(&SetDropCopy {
        session: CAROL,
        scope,
        copies,
        reserved: [0; 2],
        subject: ALICE.0,
        act: act(),
    });
    let events = aged(&mut venue, LATE, order(ALICE, "a", Side::Buy, 10, 100));
    assert!(
        !events.is_empty() && events.iter().all(|line| line == "a refused: BookFull, too old"),
        "{events:?}"
    );
}

#[test]
fn an_order_that_arrived_before_a_reset_of_the_time_executes_and_later_ones_expire_as_before() {
    let mut venue = limited(|_| {});
    let (arrival, mut unsequenced) = (venue.log.now, test_exchange::support::Log::new());
    let mut frame = unsequenced.stamp(GATEWAY, INCARNATION, &order(BOB, "a", Side::Buy, 10, 100));
    wire::arrival::write(&mut frame, |_| arrival);
    venue.log.now.0 -= 3_600 * Nanos::SECOND.0;
    let reset = OwnedCommand::extra(&ResetTime { act: act() }).stamp(&mut venue.log, GATEWAY, INCARNATION);
    venue.apply(&reset);
    let frame = venue.log.stamp_frame(frame);
    assert_eq!(lines(&venue.apply(&frame)), ["a accepted"]);
    assert_eq!(aged(&mut venue, LATE, order(BOB, "b", Side::Buy, 10, 100)), ["b refused: BookFull, too old"]);
}

#[test]
fn a_snapshot_keeps_the_limit() {
    let mut bytes = Vec::new();
    limited(|_| {}).replica.machine().snapshot(&mut bytes).unwrap();
    let restored = Exchange::new(LIMITS).unwrap().restore(&mut bytes.as_slice()).unwrap();
    assert_eq!(restored.max_order_age(), LIMIT);
}

#[test]
fn no_order_expires_under_rules_9() {
    let mut venue = venue_under(Rules(9), LIMITS, |_| {});
    assert_eq!(set_limit(&mut venue), ["refused: OutOfRange"]);
    assert_eq!(aged(&mut venue, LATE, order(ALICE, "a", Side::Buy, 10, 100)), ["a accepted"]);
    assert_eq!(venue.replica.machine().snapshot_version(), 13);
}
