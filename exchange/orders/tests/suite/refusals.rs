//! An event that contradicts earlier ones is rejected with its fault and changes nothing.

use crate::views::{LIMITS, Views, buy, sell};
use exchange_messages::command::{BustTrade, CorrectTrade, SetPhase};
use exchange_messages::event::{
    Accepted, Filled, OrderStatus, PhaseChanged, Restated, TradeCorrected, Triggered,
};
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{EventData, ExchangeEvent, Notional, OrderId, Price, Qty, TradeId, event};
use orders::{Fault, Limits, Outcome, Part};
use test_exchange::support::{ACME, ALICE, BOB, cancel, cl_ord_id, replace};
use wire::event::{EventBody, EventMetadata, PublishingEngine};
use wire::operators::OperatorAction;
use wire::{Event, MAX_FRAME_LEN, Outbound, ReportSeq};

/// The event with another address.
fn readdressed(bytes: &[u8], change: impl FnOnce(&mut EventMetadata)) -> Vec<u8> {
    let event = Event::read(bytes).expect("whole");
    macro_rules! again {
        ($($kind:ident)*) => {
            match event.stored().expect("readable") {
                $(EventData::$kind(body) => written(&event, change, body),)*
                other => panic!("add {other:?} here"),
            }
        };
    }
    again!(Accepted Filled Cancelled Replaced Triggered Restated TradeBusted TradeCorrected PhaseChanged)
}

/// The event with another body.
fn with<B: EventBody>(bytes: &[u8], body: &B) -> Vec<u8> {
    written(&Event::read(bytes).expect("whole"), |_| {}, body)
}

fn written<B: EventBody>(event: &Event<'_>, change: impl FnOnce(&mut EventMetadata), body: &B) -> Vec<u8> {
    let header = event.header();
    let mut address = EventMetadata {
        outbound: header.outbound,
        cause: event.cause(),
        timestamp: header.timestamp,
        session: header.session,
        report: header.report,
    };
    change(&mut address);
    let mut to = [0; MAX_FRAME_LEN];
    let length = wire::event::write(&mut to, address, body);
    wire::event::set_publisher(&mut to[..length], PublishingEngine::default());
    to[..length].to_vec()
}

macro_rules! body {
    ($bytes:expr, $kind:ident) => {
        match Event::read($bytes).expect("whole").stored() {
            Ok(EventData::$kind(body)) => *body,
            other => panic!("{other:?}"),
        }
    };
}

#[test]
fn an_unknown_event_is_skipped_only_if_its_kind_says_that_this_is_safe() {
    let mut views = Views::new(&LIMITS);
    let events = views.events_of(&sell("a", 50, 100));
    let of_kind = |kind: u8| {
        let mut bytes = events[0].clone();
        bytes[std::mem::offset_of!(wire::event::EventHeader, kind)] = kind;
        wire::prelude::seal(&mut bytes);
        bytes
    };
    let kind = event::FIRST_SKIPPABLE_KIND - 1;
    let fault = Fault::Body(wire::FrameError::UnknownKind { kind });
    views.expect_fault(&of_kind(kind), fault);
    assert!(fault.to_string().contains("upgrade this program"), "{fault}");

    let (skippable, number) = (of_kind(event::FIRST_SKIPPABLE_KIND), Outbound(views.applied + 1));
    let skippable = Event::read(&skippable).expect("whole");
    assert_eq!(views.orders.apply(&skippable), Ok(Outcome::Nothing));
    assert_eq!(views.books.apply(&skippable), Ok(orders::Touched::Nothing));
    assert_eq!((views.orders.last(), views.books.last(), views.orders.open_count()), (number, number, 0));
}

#[test]
fn a_missing_or_repeated_event_is_a_gap() {
    let mut views = Views::new(&LIMITS);
    let events = views.events_of(&sell("a", 50, 100));
    let expected = Outbound(views.applied + 1);
    let ahead = readdressed(&events[0], |address| address.outbound.0 += 1);
    views.expect_fault(&ahead, Fault::Gap { expected });
    views.take(&events[0]);
    views.expect_fault(&events[0], Fault::Gap { expected: Outbound(expected.0 + 1) });
    assert_eq!((views.orders.last(), views.books.last()), (expected, expected));
}

#[test]
fn a_missing_report_number_is_detected() {
    let mut views = Views::new(&LIMITS);
    let events = views.events_of(&sell("a", 50, 100));
    let last = views.orders.last_report(ALICE);
    for found in [last, ReportSeq(last.0 + 2)] {
        let wrong = readdressed(&events[0], |address| address.report = found);
        views.expect_orders_fault(&wrong, Fault::ReportGap { session: ALICE, last, found });
    }
    views.take(&events[0]);
    assert_eq!(views.orders.last_report(ALICE), ReportSeq(last.0 + 1));
}

#[test]
fn a_new_order_needs_its_commands_number_and_an_unused_cl_ord_id_and_must_be_unfilled() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let first = views.orders.named(ALICE, cl_ord_id("a")).expect("open").view;
    let events = views.events_of(&sell("b", 50, 100));
    let body = body!(&events[0], Accepted);
    let number = body.order.order;
    let but = |change: &dyn Fn(&mut Accepted)| {
        let mut other = body;
        change(&mut other);
        with(&events[0], &other)
    };
    let differs = |order, part| Fault::Differs { order, part };
    views.expect_fault(&but(&|b| b.order.order = OrderId(99)), differs(number, Part::Order));
    views.expect_fault(&but(&|b| b.order.cum = Qty(1)), differs(number, Part::Cum));
    views.expect_fault(&but(&|b| b.order.leaves = Qty(40)), differs(number, Part::Leaves));
    views.expect_fault(&but(&|b| b.order.notional = Notional(1)), differs(number, Part::Notional));
    views.expect_fault(&but(&|b| b.order.status = OrderStatus::Filled), differs(number, Part::Status));
    views.expect_fault(&but(&|b| b.order.terms.price = Price(-5)), differs(number, Part::Terms));
    let unknown = but(&|b| b.order.terms.instrument.0 = 7);
    views.expect_fault(&unknown, Fault::UnknownInstrument(exchange_messages::InstrumentId(7)));
    let taken = but(&|b| b.order.cl_ord_id = cl_ord_id("a"));
    views.expect_orders_fault(&taken, Fault::NameTaken { order: first.order, name: cl_ord_id("a") });
    let again = readdressed(&with(&events[0], &Accepted { order: first }), |address| {
        address.cause.seq = wire::Seq({ first.order }.0);
    });
    views.expect_fault(&again, Fault::KnownOrder(first.order));
    views.take(&events[0]);
}

#[test]
fn a_fill_must_match_an_open_order_of_the_book() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let maker = views.orders.named(ALICE, cl_ord_id("a")).expect("open").view.order;
    let events = views.events_of(&buy("b", 30, 105));
    views.take(&events[0]);
    let body = body!(&events[1], Filled);
    let but = |change: &dyn Fn(&mut Filled)| {
        let mut other = body;
        change(&mut other);
        with(&events[1], &other)
    };
    let differs = |part| Fault::Differs { order: maker, part };
    views.expect_fault(&but(&|b| b.order.order = OrderId(77)), Fault::UnknownOrder(OrderId(77)));
    views.expect_fault(&but(&|b| b.last_qty = Qty(20)), differs(Part::Cum));
    views.expect_fault(&but(&|b| b.last_qty = Qty(60)), differs(Part::Leaves));
    views.expect_fault(&but(&|b| b.last_qty = Qty(0)), differs(Part::Cum));
    views.expect_fault(&but(&|b| b.last_price = Price(105)), differs(Part::Notional));
    views.expect_fault(&but(&|b| b.last_price = Price(-100)), differs(Part::Notional));
    views.expect_fault(&but(&|b| b.order.status = OrderStatus::Filled), differs(Part::Status));
    views.expect_fault(&but(&|b| b.order.account.0 += 1), differs(Part::Account));
    views.expect_fault(&but(&|b| b.order.cl_ord_id = cl_ord_id("z")), differs(Part::Name));
    views.expect_fault(&but(&|b| b.order.terms.qty = Qty(60)), differs(Part::Terms));
    let worse = but(&|b| {
        b.last_price = Price(95);
        b.order.notional = Notional(30 * 95);
    });
    views.expect_books_fault(&worse, Fault::NotInBook(maker));
    let (expected, found) = (TradeId(1), TradeId(2));
    views.expect_orders_fault(&but(&|b| b.trade = found), Fault::TradeGap { expected, found });
    let elsewhere = readdressed(&events[1], |address| {
        address.session = BOB;
        address.report = ReportSeq(3);
    });
    views.expect_fault(&elsewhere, Fault::OtherSession { order: maker, owner: ALICE });
    views.take(&events[1]);
    assert!(!views.books.is_settled(ACME), "one side of the match is missing");
    views.take(&events[2]);
    assert!(views.books.is_settled(ACME));
}

#[test]
fn the_two_fills_of_a_trade_are_consecutive_and_agree() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let events = views.events_of(&buy("b", 30, 105));
    views.take(&events[0]);
    views.take(&events[1]);
    let half = Fault::HalfTrade(TradeId(1));
    let body = body!(&events[2], Filled);
    views.expect_orders_fault(&with(&events[2], &Restated { order: body.order }), half);
    views.expect_orders_fault(&with(&events[2], &Filled { trade: TradeId(2), ..body }), half);
    let differs = Fault::TradeDiffers(TradeId(1));
    views.expect_orders_fault(&with(&events[2], &Filled { contra: OrderId(9), ..body }), differs);
    let mut dearer = Filled { last_price: Price(105), ..body };
    dearer.order.notional = Notional(30 * 105);
    views.expect_orders_fault(&with(&events[2], &dearer), differs);
    views.take(&events[2]);
    let execution = views.orders.execution(TradeId(1)).expect("kept");
    let sides = [execution.buyer, execution.seller].map(|party| party.expect("both have come").session);
    assert_eq!(sides, [BOB, ALICE]);
}

#[test]
fn replaces_cancels_and_restatements_must_agree_with_the_order() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let order = views.orders.named(ALICE, cl_ord_id("a")).expect("open").view.order;
    let differs = |part| Fault::Differs { order, part };
    let events = views.events_of(&replace(ALICE, "c", "a", Side::Sell, 40, 100));
    let body = body!(&events[0], Replaced);
    let mut other = body;
    other.orig_cl_ord_id = cl_ord_id("x");
    views.expect_fault(&with(&events[0], &other), differs(Part::Name));
    let mut other = body;
    other.order.terms.side = Side::Buy;
    views.expect_fault(&with(&events[0], &other), differs(Part::Terms));
    let mut other = body;
    other.order.leaves = Qty(50);
    views.expect_fault(&with(&events[0], &other), differs(Part::Leaves));
    for (qty, leaves) in [(60, 50), (40, 50), (50, 0)] {
        let mut order = views.orders.order(order).expect("open").view;
        order.terms.qty = Qty(qty);
        order.leaves = Qty(leaves);
        views.expect_fault(&with(&events[0], &Restated { order }), differs(Part::Leaves));
    }
    let view = views.orders.named(ALICE, cl_ord_id("a")).expect("still its name").view;
    views.expect_fault(&with(&events[0], &Triggered { order: view }), Fault::NoStop(order));
    views.take(&events[0]);
    let known = views.orders.named(ALICE, cl_ord_id("c")).expect("its name now");
    assert_eq!(known.former_names, [cl_ord_id("a")]);
    assert!(views.orders.named(ALICE, cl_ord_id("a")).is_none());

    let events = views.events_of(&cancel(ALICE, "d", "c", Side::Sell));
    let mut other = body!(&events[0], Cancelled);
    other.order.leaves = Qty(40);
    views.expect_fault(&with(&events[0], &other), differs(Part::Leaves));
    let mut other = body!(&events[0], Cancelled);
    other.order.status = OrderStatus::Expired;
    views.expect_fault(&with(&events[0], &other), differs(Part::Status));
    views.take(&events[0]);
    let after = readdressed(&events[0], |address| {
        address.outbound.0 += 1;
        address.report.0 += 1;
    });
    views.expect_fault(&after, Fault::UnknownOrder(order));
    assert!(views.orders.order(order).is_some_and(|order| order.done));
}

#[test]
fn busts_and_corrections_change_an_execution_that_is_not_busted() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    views.execute(&buy("b", 30, 105));
    let act = OperatorAction::default();
    let trade = TradeId(1);
    // One event for each side, and one for the reference price.
    let outcomes =
        [Outcome::TradeChanged(trade), Outcome::TradeChanged(trade), Outcome::InstrumentChanged(ACME)];
    let events = views.events_of(&CorrectTrade { trade, price: Price(95), qty: Qty(20), act });
    let other = TradeCorrected {
        trade: event::TradeSide { trade: TradeId(5), ..body!(&events[0], TradeCorrected).trade },
        act,
    };
    views.expect_orders_fault(&with(&events[0], &other), Fault::UnknownTrade(TradeId(5)));
    let mut other = body!(&events[0], TradeCorrected);
    other.trade.order = OrderId(1);
    views.expect_orders_fault(&with(&events[0], &other), Fault::TradeDiffers(trade));
    assert_eq!(events.iter().map(|bytes| views.take(bytes)).collect::<Vec<_>>(), outcomes);
    let execution = *views.orders.execution(trade).expect("kept");
    assert_eq!((execution.price, execution.qty), (Price(95), Qty(20)));
    assert_eq!(execution.standing, orders::ExecutionState::Corrected);

    let events = views.events_of(&BustTrade { trade, act });
    assert_eq!(events.iter().map(|bytes| views.take(bytes)).collect::<Vec<_>>(), outcomes);
    let execution = *views.orders.execution(trade).expect("kept");
    assert_eq!(execution.standing, orders::ExecutionState::Busted);
    let again = readdressed(&events[0], |address| {
        address.outbound.0 += 3;
        address.report.0 += 1;
    });
    views.expect_orders_fault(&again, Fault::UnknownTrade(trade));
}

#[test]
fn a_phase_change_must_start_from_the_present_phase() {
    let mut views = Views::new(&LIMITS);
    let command =
        SetPhase { instrument: ACME, phase: Phase::Halted, reserved: [0; 3], act: OperatorAction::default() };
    let events = views.events_of(&command);
    let other = PhaseChanged { before: Phase::PreOpen, ..body!(&events[0], PhaseChanged) };
    views.expect_fault(&with(&events[0], &other), Fault::OtherPhase(ACME));
    views.take(&events[0]);
    assert_eq!(views.books.instrument(ACME).expect("defined").phase(), Phase::Halted);
}

#[test]
fn an_order_beyond_the_capacity_is_rejected_until_another_one_ends() {
    let mut views = Views::new(&Limits { open_orders: 1, ..LIMITS });
    views.execute(&sell("a", 50, 100));
    let events = views.events_of(&sell("b", 50, 100));
    views.expect_fault(&events[0], Fault::NoRoom);
    let mut views = Views::new(&Limits { open_orders: 1, ..LIMITS });
    views.execute(&sell("a", 50, 100));
    views.execute(&cancel(ALICE, "c", "a", Side::Sell));
    views.execute(&sell("b", 50, 100));
}

#[test]
fn finished_orders_are_dropped_when_there_are_too_many_and_on_request() {
    let mut views = Views::new(&Limits { done_orders: 2, ..LIMITS });
    for text in ["a", "b", "c"] {
        views.execute(&sell(text, 50, 100));
        views.execute(&cancel(ALICE, &format!("no-{text}"), text, Side::Sell));
    }
    let known =
        |views: &Views| ["a", "b", "c"].map(|text| views.orders.named(ALICE, cl_ord_id(text)).is_some());
    assert_eq!(known(&views), [false, true, true]);
    views.orders.forget_done();
    assert_eq!(known(&views), [false; 3]);
    assert_eq!(views.orders.open_count(), 0);
}
