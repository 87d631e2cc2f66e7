//! Order status requests.

use exchange_messages::command::*;
use exchange_messages::event::OrderStatus;
use exchange_messages::terms::*;
use exchange_messages::{ClOrdId, InstrumentId, Qty};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, OwnedEvent, SAVINGS, SentEvent, TestVenue, accepted, act, cancel, cl_ord_id, for_account,
    mass_status, order, replace, status, venue_with,
};
use wire::SessionId;

use Side::{Buy, Sell};

#[test]
fn the_status_of_an_open_order_is_found_by_any_of_its_cl_ord_ids() {
    let mut venue = venue_with(|_| {});
    let id = accepted(&venue.send(&for_account(SAVINGS, order(ALICE, "a", Buy, 30, 100))));
    venue.send(&order(BOB, "s", Sell, 10, 100));
    venue.send(&replace(ALICE, "b", "a", Buy, 40, 95));
    venue.send(&replace(ALICE, "c", "b", Buy, 50, 95));
    for text in ["a", "b", "c"] {
        let events = venue.send(&status(ALICE, text));
        let [SentEvent { session: ALICE, body: OwnedEvent::StatusReported(body), .. }] = events[..] else {
            panic!("{events:?}")
        };
        let order = body.order;
        assert_eq!(
            ({ order.order }, order.cl_ord_id, order.status),
            (id, cl_ord_id("c"), OrderStatus::PartiallyFilled)
        );
        assert_eq!(({ order.cum }, { order.leaves }, { order.account }), (Qty(10), Qty(40), SAVINGS));
        assert_eq!((body.asked, body.request), (cl_ord_id(text), cl_ord_id("please")));
    }
}

#[test]
fn the_status_of_a_closed_order_is_found_by_any_of_its_cl_ord_ids() {
    let mut venue = venue_with(|_| {});
    venue.send(&order(BOB, "s", Sell, 30, 100));
    venue.send(&order(ALICE, "filled", Buy, 20, 100));
    venue.send(&order(ALICE, "part", Buy, 20, 100));
    venue.send(&cancel(ALICE, "away", "part", Buy));
    venue.send(&order(ALICE, "none", Buy, 20, 90));
    venue.send(&CancelFor { session: ALICE, cl_ord_id: cl_ord_id("none"), act: act() });
    for (text, line) in [
        ("filled", "filled was Filled"),
        ("part", "part was Cancelled"),
        ("away", "part was Cancelled"),
        ("none", "none was Cancelled"),
    ] {
        assert_eq!(venue.run(&status(ALICE, text)), [line]);
    }
}

#[test]
fn rejected_orders_and_those_of_other_sessions_are_unknown() {
    let mut venue = venue_with(|_| {});
    venue.send(&order(ALICE, "refused", Buy, 0, 100));
    venue.send(&order(BOB, "his", Buy, 10, 100));
    for text in ["refused", "his", "never"] {
        assert_eq!(venue.run(&status(ALICE, text)), [format!("{text}: UnknownOrder")]);
    }
    assert_eq!(venue.run(&status(SessionId(4), "his")), ["his: NotLoggedOn"]);
}

#[test]
fn closed_orders_are_forgotten_at_the_end_of_the_day() {
    let mut venue = venue_with(|_| {});
    let lasting = |session, text: &str| {
        support::with_terms(order(session, text, Buy, 10, 90), |t| {
            t.time_in_force = TimeInForce::GoodTillCancel;
        })
    };
    venue.send(&order(ALICE, "day", Buy, 10, 90));
    venue.send(&lasting(ALICE, "a"));
    let change = replace(ALICE, "b", "a", Buy, 20, 90);
    venue.send(&support::replace_with_terms(change, |t| t.time_in_force = TimeInForce::GoodTillCancel));
    venue.phase(Phase::Closed);
    assert_eq!(venue.run(&status(ALICE, "day")), ["day was Expired"]);
    venue.send(&EndDay { act: act() });
    assert_eq!(venue.run(&status(ALICE, "day")), ["day: UnknownOrder"]);
    assert_eq!(venue.run(&status(ALICE, "a")), ["b is New"]);
    venue.audit();
}

#[test]
fn a_mass_status_request_reports_all_open_orders_by_number() {
    let mut venue = venue_with(|_| {});
    venue.send(&support::define(support::OTHER, b"BOLT"));
    venue.send(&for_account(SAVINGS, order(ALICE, "a1", Buy, 10, 90)));
    venue.send(&order(BOB, "his", Buy, 10, 95));
    venue.send(&support::with_terms(order(ALICE, "a2", Sell, 10, 200), |t| t.instrument = support::OTHER));
    venue.send(&order(ALICE, "a3", Buy, 10, 95));
    for (scope, expected) in [
        (MassScope::Session, &["1 of 3: a1 is New", "2 of 3: a2 is New", "3 of 3: a3 is New"][..]),
        (MassScope::Instrument, &["1 of 2: a1 is New", "2 of 2: a3 is New"]),
        (MassScope::Account, &["1 of 1: a1 is New"]),
        (MassScope::Participant, &["1 of 3: a1 is New", "2 of 3: a2 is New", "3 of 3: a3 is New"]),
        (MassScope::Everything, &["all: UnsupportedOrder"]),
    ] {
        assert_eq!(venue.run(&mass_status(ALICE, scope)), expected);
    }
    venue.send(&cancel(BOB, "away", "his", Buy));
    assert_eq!(venue.run(&mass_status(BOB, MassScope::Session)), ["all: UnknownOrder"]);
    let unknown =
        MassStatusRequest { instrument: InstrumentId(7), ..mass_status(BOB, MassScope::Instrument) };
    assert_eq!(venue.run(&unknown), ["all: UnknownInstrument"]);
    assert_eq!(venue.run(&mass_status(SessionId(4), MassScope::Session)), ["all: NotLoggedOn"]);
}

#[test]
fn a_status_request_changes_no_order_and_uses_up_no_cl_ord_id() {
    let mut venue: TestVenue = venue_with(|_| {});
    venue.send(&order(ALICE, "a", Buy, 10, 90));
    let (used, open) = (venue.replica.machine().names_used(), venue.replica.machine().resting_orders());
    for number in [7, 8] {
        venue.send(&StatusRequest { client_seq: number, ..status(ALICE, "a") });
        venue.send(&MassStatusRequest { client_seq: number, ..mass_status(ALICE, MassScope::Session) });
    }
    assert_eq!(
        (venue.replica.machine().names_used(), venue.replica.machine().resting_orders()),
        (used, open)
    );
    assert_eq!(venue.replica.machine().session(ALICE).map(|s| s.next_client_seq), Some(9));
    accepted(&venue.send(&order(ALICE, "please", Buy, 10, 90)));
    let nameless = StatusRequest { request: ClOrdId::default(), ..status(ALICE, "a") };
    assert_eq!(venue.run(&nameless), ["a is New"]);
}
