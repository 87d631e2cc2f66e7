//! Client order ids in bounded memory, and the room for open orders.

use exchange::Limits;
use exchange_messages::OrderId;
use exchange_messages::command::*;
use exchange_messages::event::{OrderStatus, RejectReason, ResponseTo};
use exchange_messages::extension::{ChangeIdCheck, EndedOrder, Extended, IdCheck, PossibleResend, Resent};
use exchange_messages::terms::*;
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, CAROL, LIMITS, OwnedEvent, OwnedExtension, SentEvent, TestVenue, accepted, act, cancel,
    cancel_rejected, cl_ord_id, order, reason, rejected, replace, status, venue_with_limits, with_terms,
};
use wire::{CommandBody, Seq, SessionId};

use Side::{Buy, Sell};

/// A venue under rules 3 that remembers forty ids.
fn venue() -> TestVenue {
    with_room(Limits { names: 40, resting_orders: 20, ..LIMITS })
}

fn with_room(limits: Limits) -> TestVenue {
    venue_with_limits(limits, |_| {})
}

/// Bob uses so many ids that all earlier ones are forgotten, except those of open orders.
fn forget(venue: &mut TestVenue) {
    let round = venue.log.last.seq.0;
    for n in 0..80 {
        let immediate = with_terms(order(BOB, &format!("x{round}-{n}"), Sell, 10, 5_000), |t| {
            t.time_in_force = TimeInForce::ImmediateOrCancel;
        });
        let sent = send_checked(venue, immediate, OrderId(0));
        accepted(&sent);
    }
}

/// What a gateway knows whose index is complete.
fn check(venue: &TestVenue, known: OrderId) -> IdCheck {
    IdCheck { checked: venue.log.last.seq, known }
}

fn send_checked<B: CommandBody + Copy>(venue: &mut TestVenue, body: B, known: OrderId) -> Vec<SentEvent> {
    let extension = check(venue, known);
    venue.send(&Extended { body, extension })
}

fn send_change<B: CommandBody + Copy>(
    venue: &mut TestVenue,
    body: B,
    known: OrderId,
    original: OrderId,
) -> Vec<SentEvent> {
    let extension = ChangeIdCheck { own: check(venue, known), original };
    venue.send(&Extended { body, extension })
}

#[test]
fn a_forgotten_id_is_a_duplicate_if_the_gateway_knows_it() {
    let mut venue = venue();
    let first = accepted(&venue.send(&order(BOB, "first", Sell, 10, 1_000)));
    venue.send(&order(ALICE, "buys it", Buy, 10, 1_000));
    assert_eq!(rejected(&venue.send(&order(BOB, "first", Sell, 10, 1_000))).1, first, "it is remembered");
    forget(&mut venue);
    let again = order(BOB, "first", Sell, 10, 1_000);
    assert_eq!(reason(&venue.send(&again)), RejectReason::IdUnchecked);
    let early = IdCheck { checked: Seq(3), known: OrderId(0) };
    assert_eq!(reason(&venue.send(&Extended { body: again, extension: early })), RejectReason::IdUnchecked);
    assert_eq!(rejected(&send_checked(&mut venue, again, first)), (RejectReason::DuplicateClOrdId, first));
    let extension = Resent { check: check(&venue, first), possible_resend: PossibleResend::Yes };
    let resent = venue.send(&Extended { body: again, extension });
    assert_eq!(rejected(&resent), (RejectReason::DuplicateClOrdId, first));
    // A refusal uses up no id.
    let new = order(BOB, "new", Sell, 10, 1_000);
    assert_eq!(reason(&venue.send(&new)), RejectReason::IdUnchecked);
    accepted(&send_checked(&mut venue, new, OrderId(0)));
    assert!(venue.replica.machine().names_used() <= 40);
    venue.audit();
}

#[test]
fn an_open_order_is_found_by_its_present_id_without_any_check() {
    let mut venue = venue();
    accepted(&venue.send(&order(ALICE, "rests", Buy, 10, 100)));
    accepted(&venue.send(&order(ALICE, "changes", Buy, 10, 100)));
    forget(&mut venue);
    assert_eq!(venue.run(&status(ALICE, "rests")), ["rests is New"]);
    assert_eq!(reason(&venue.send(&order(ALICE, "rests", Buy, 10, 100))), RejectReason::DuplicateClOrdId);
    let change = replace(ALICE, "changed", "changes", Buy, 20, 100);
    let refused = (RejectReason::IdUnchecked, ResponseTo::Replace);
    let (reason, _, _, to) = cancel_rejected(&venue.send(&change));
    assert_eq!((reason, to), refused, "a repeated replace would change the order again");
    assert_eq!(send_change(&mut venue, change, OrderId(0), OrderId(0)).len(), 1);
    assert_eq!(venue.run(&status(ALICE, "changed")), ["changed is New"]);
    for orig in ["rests", "changed"] {
        venue.send(&cancel(ALICE, &format!("without {orig}"), orig, Buy));
    }
    assert_eq!(venue.replica.machine().resting_orders(), 0);
    venue.audit();
}

#[test]
fn an_open_order_is_found_by_a_forgotten_id_that_the_gateway_knows() {
    let mut venue = venue();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    venue.send(&replace(ALICE, "b", "a", Buy, 20, 100));
    forget(&mut venue);
    assert_eq!(venue.run(&status(ALICE, "a")), ["a: IdUnchecked"]);
    assert_eq!(support::lines(&send_checked(&mut venue, status(ALICE, "a"), id)), ["b is New"]);
    let duplicate = send_checked(&mut venue, order(ALICE, "a", Buy, 10, 100), id);
    assert_eq!(rejected(&duplicate), (RejectReason::DuplicateClOrdId, id));
    assert!(matches!(duplicate[0].more, Some(OwnedExtension::Order(_))), "with the state of the order");
    let repeated = send_change(&mut venue, replace(ALICE, "a", "b", Buy, 30, 100), id, OrderId(0));
    assert_eq!(cancel_rejected(&repeated).0, RejectReason::DuplicateClOrdId);
    // Another session's gateway cannot reach it.
    let other = send_checked(&mut venue, status(BOB, "a"), id);
    assert_eq!(support::lines(&other), ["a: TooLate"]);
    send_change(&mut venue, cancel(ALICE, "x", "a", Buy), OrderId(0), id);
    assert_eq!(venue.replica.machine().resting_orders(), 0);
    venue.audit();
}

#[test]
fn requests_for_a_forgotten_order_come_too_late() {
    let mut venue = venue();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    venue.send(&cancel(ALICE, "x", "a", Buy));
    forget(&mut venue);
    let late = send_change(&mut venue, cancel(ALICE, "y", "a", Buy), OrderId(0), id);
    let expected = (RejectReason::TooLate, id, OrderStatus::Rejected, ResponseTo::Cancel);
    assert_eq!(cancel_rejected(&late), expected);
    let late = send_change(&mut venue, replace(ALICE, "y", "a", Buy, 20, 100), OrderId(0), id);
    assert_eq!(cancel_rejected(&late).0, RejectReason::TooLate);
    let asked = send_checked(&mut venue, status(ALICE, "a"), id);
    let [SentEvent { body: OwnedEvent::StatusRejected(body), more, .. }] = asked[..] else {
        panic!("{asked:?}")
    };
    assert_eq!(
        (body.reason, more),
        (RejectReason::TooLate, Some(OwnedExtension::Ended(EndedOrder { order: id })))
    );
    let unknown = send_change(&mut venue, cancel(ALICE, "y", "never", Buy), OrderId(0), OrderId(0));
    assert_eq!(cancel_rejected(&unknown).0, RejectReason::UnknownOrder);
    let unchecked = venue.send(&cancel(ALICE, "y", "never", Buy));
    assert_eq!(cancel_rejected(&unchecked).0, RejectReason::IdUnchecked);
}

#[test]
fn an_order_that_is_replaced_all_day_takes_no_room_from_others() {
    let mut venue = venue();
    accepted(&venue.send(&order(ALICE, "a0", Buy, 10, 100)));
    for n in 0..500 {
        let change = replace(ALICE, &format!("a{}", n + 1), &format!("a{n}"), Buy, 10 + 10 * (n % 2), 100);
        send_change(&mut venue, change, OrderId(0), OrderId(0));
        accepted(&send_checked(&mut venue, order(BOB, &format!("b{n}"), Sell, 10, 1_000), OrderId(0)));
        venue.send(&cancel(BOB, &format!("c{n}"), &format!("b{n}"), Sell));
    }
    assert_eq!(venue.run(&status(ALICE, "a500")), ["a500 is New"]);
    venue.audit();
}

#[test]
fn the_end_of_the_day_frees_forgotten_ids() {
    let mut venue = venue();
    let lasting = |text: &str| {
        with_terms(order(ALICE, text, Buy, 10, 90), |t| t.time_in_force = TimeInForce::GoodTillCancel)
    };
    let day = accepted(&venue.send(&order(ALICE, "day", Buy, 10, 90)));
    let kept = accepted(&venue.send(&lasting("kept")));
    let change = support::replace_with_terms(replace(ALICE, "kept 2", "kept", Buy, 20, 90), |t| {
        t.time_in_force = TimeInForce::GoodTillCancel;
    });
    venue.send(&change);
    venue.phase(Phase::Closed);
    venue.phase(Phase::Continuous);
    forget(&mut venue);
    assert!(venue.replica.machine().names_forgotten().is_some());
    venue.phase(Phase::Closed);
    venue.end_day();
    assert_eq!(venue.replica.machine().names_forgotten(), None);
    venue.phase(Phase::Continuous);
    // The gateway's index may still be that of yesterday.
    accepted(&send_checked(&mut venue, order(ALICE, "day", Buy, 10, 90), day));
    let again = send_checked(&mut venue, lasting("kept"), kept);
    assert_eq!(rejected(&again), (RejectReason::DuplicateClOrdId, kept), "its order is open");
    assert_eq!(venue.run(&status(ALICE, "kept 2")), ["kept 2 is New"]);
    venue.audit();
}

#[test]
fn a_trade_is_busted_although_its_orders_are_forgotten() {
    let mut venue = venue();
    venue.send(&order(BOB, "sold", Sell, 10, 1_000));
    venue.send(&order(ALICE, "bought", Buy, 10, 1_000));
    venue.send(&order(ALICE, "still open", Buy, 20, 1_000));
    venue.send(&order(BOB, "sold too", Sell, 10, 1_000));
    venue.send(&replace(ALICE, "renamed", "still open", Buy, 30, 1_000));
    forget(&mut venue);
    let state = |events: &[SentEvent]| match events[0].more {
        Some(OwnedExtension::Execution(change)) => ({ change.order.cum }.0, change.order.status),
        other => panic!("{other:?}"),
    };
    let bust = |trade| BustTrade { trade: exchange_messages::TradeId(trade), act: act() };
    assert_eq!(state(&venue.send(&bust(1))), (0, OrderStatus::Cancelled));
    let busted = venue.send(&bust(2));
    assert_eq!(state(&busted), (0, OrderStatus::New), "the open order is found by its number");
    let OwnedEvent::TradeBusted(body) = busted[0].body else { panic!("{busted:?}") };
    assert_eq!(body.trade.cl_ord_id, cl_ord_id("renamed"));
    venue.audit();
}

/// How many orders the session can have open, when it enters one after the other.
fn fill_up(venue: &mut TestVenue, session: SessionId, text: &str) -> (usize, RejectReason) {
    for n in 0.. {
        let resting = order(session, &format!("{text}{n}"), Buy, 10, 100);
        let sent = send_checked(venue, resting, OrderId(0));
        if let OwnedEvent::Rejected(body) = sent[0].body {
            return (n, body.reason);
        }
    }
    unreachable!("some order is refused")
}

#[test]
fn one_participant_gets_half_of_the_room_and_there_is_always_some_for_others() {
    let mut venue = with_room(Limits { names: 1_000, resting_orders: 100, ..LIMITS });
    let full = RejectReason::OpenOrdersLimit;
    assert_eq!(fill_up(&mut venue, ALICE, "a"), (50, full));
    assert_eq!(fill_up(&mut venue, CAROL, "c"), (0, full), "she trades for the same participant");
    assert_eq!(fill_up(&mut venue, BOB, "b"), (25, full));
    venue.send(&support::logon(SessionId(4)));
    venue.send(&support::logon(SessionId(5)));
    assert_eq!(fill_up(&mut venue, SessionId(4), "d"), (13, full), "a session without a participant");
    assert_eq!(fill_up(&mut venue, SessionId(5), "e"), (6, full), "so is this one");
    // What others leave is free for all.
    venue.send(&support::mass_cancel(BOB, "m", MassScope::Session));
    // A change of phase reports the remaining slices.
    venue.go_through(&[exchange_messages::terms::Phase::Halted, exchange_messages::terms::Phase::Continuous]);
    assert_eq!(fill_up(&mut venue, SessionId(4), "f").0, 9);
    let immediate = with_terms(order(ALICE, "ioc", Buy, 10, 100), |t| {
        t.time_in_force = TimeInForce::ImmediateOrCancel;
    });
    accepted(&venue.send(&immediate));
    venue.audit();
}
