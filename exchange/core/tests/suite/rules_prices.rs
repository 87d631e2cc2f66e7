//! Rules 6: auction prices, calls that end by themselves, corridors, halts, busts, and what market buys cost.

use exchange_messages::attachment::{Amount, ShortSale};
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::{EndDay, NewOrder, SetBands, SetPhase, SetReference};
use exchange_messages::terms::{
    Bands, InstrumentTerms, OrderType, Phase, SelfTrade, Side, TimeInForce, Transfer,
};
use exchange_messages::{Money, Price, Qty};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::{
    ACME, ALICE, BOB, CALENDAR, CAROL, SAVINGS, TestVenue, VAULT, act, cl_ord_id, for_account, funds, lines,
    order, venue_with, with_terms,
};
use wire::command::Tick;
use wire::{Event, Nanos};

use Phase::{Closed, ClosingAuction, Continuous, Halted, OpeningAuction};
use Side::{Buy, Sell};

/// In place of a limit.
const MARKET: i64 = 0;

/// Tick and lot are 1.
fn venue(reference: i64, controls: PriceControls, change: impl FnOnce(&mut InstrumentTerms)) -> TestVenue {
    let mut venue = venue_with(|terms| {
        (terms.tick, terms.lot) = (Price(1), Qty(1));
        change(terms);
    });
    let bands = Bands { reference: Price(reference), ..Bands::default() };
    venue.send_with(&SetBands { instrument: ACME, reserved: [0; 4], bands, act: act() }, &controls);
    venue
}

fn priced(order: NewOrder) -> NewOrder {
    with_terms(order, |t| {
        t.order_type = if { t.price }.0 == MARKET { OrderType::Market } else { OrderType::Limit }
    })
}

fn buy(text: &str, qty: u64, price: i64) -> NewOrder {
    priced(for_account(SAVINGS, order(ALICE, text, Buy, qty, price)))
}

fn sell(text: &str, qty: u64, price: i64) -> NewOrder {
    priced(for_account(VAULT, order(BOB, text, Sell, qty, price)))
}

fn scheduled(venue: &mut TestVenue, phase: Phase) -> Vec<String> {
    let command = SetPhase { instrument: ACME, phase, reserved: [0; 3], act: act() };
    lines(&venue.send_from(CALENDAR.0, CALENDAR.1, &command))
}

fn wait(venue: &mut TestVenue, seconds: u64) -> Vec<String> {
    venue.log.now.0 += seconds * Nanos::SECOND.0;
    venue.run(&Tick {})
}

fn prices(venue: &TestVenue) -> (i64, i64) {
    let instrument = venue.replica.machine().instrument(ACME).unwrap();
    (instrument.last.0, instrument.reference.0)
}

/// The report of an auction among these quantities and limits.
fn auction(reference: i64, bids: &[(u64, i64)], offers: &[(u64, i64)]) -> Option<String> {
    let mut venue = venue(reference, PriceControls::default(), |t| t.phase = OpeningAuction);
    for (nth, (qty, price)) in bids.iter().enumerate() {
        venue.send(&buy(&format!("b{nth}"), *qty, *price));
    }
    for (nth, (qty, price)) in offers.iter().enumerate() {
        venue.send(&sell(&format!("s{nth}"), *qty, *price));
    }
    venue.phase(Continuous).iter().find_map(|line| line.strip_prefix("uncrossed: ").map(str::to_owned))
}

/// Deutsche Börse, "Market Model for the Trading Venue Xetra", examples of matching in auctions.
#[test]
fn the_auction_examples_of_xetra_give_their_prices() {
    let is = |found: Option<String>, expected: &str| assert_eq!(found.as_deref(), Some(expected));
    // One limit has the highest volume.
    is(
        auction(0, &[(200, 202), (200, 201), (300, 200)], &[(100, 200), (200, 198), (400, 197)]),
        "700 at 200",
    );
    // Several limits, and a surplus of bids; of offers.
    is(auction(0, &[(400, 202), (200, 201)], &[(300, 199), (200, 198)]), "500 at 201");
    is(auction(0, &[(300, 202), (200, 201)], &[(400, 199), (200, 198)]), "500 at 199");
    // Several limits, and surpluses on both sides: the reference price decides.
    for (reference, expected) in
        [(203, "100 at 202"), (202, "100 at 202"), (199, "100 at 199"), (198, "100 at 199")]
    {
        is(auction(reference, &[(100, MARKET), (100, 199)], &[(100, MARKET), (100, 202)]), expected);
    }
    // Several limits and no surplus.
    for (reference, expected) in [(202, "500 at 201"), (200, "500 at 200"), (198, "500 at 199")] {
        is(auction(reference, &[(300, 202), (200, 201)], &[(300, 199), (200, 198)]), expected);
    }
    // Only market orders can be executed: at the reference price.
    is(auction(200, &[(900, MARKET)], &[(800, MARKET)]), "800 at 200");
    // No limit is executable.
    assert_eq!(auction(200, &[(80, 200)], &[(80, 201)]), None);
}

#[test]
fn a_surplus_of_market_orders_trades_at_a_limit_or_the_reference_price() {
    assert_eq!(auction(2000, &[(100, 2000)], &[(500, MARKET)]).unwrap(), "100 at 2000");
    assert_eq!(auction(2000, &[(500, MARKET)], &[(40, 2002), (40, 2004)]).unwrap(), "80 at 2004");
    assert_eq!(auction(0, &[(500, MARKET)], &[(100, MARKET)]), None, "there is no price");
}

fn corridors() -> PriceControls {
    PriceControls {
        dynamic_corridor: Corridor(500),
        static_corridor: Corridor(1_000),
        interruption_ms: 120_000,
        ..PriceControls::default()
    }
}

#[test]
fn a_cascade_of_stops_ends_at_the_corridor_and_trading_resumes_by_an_auction() {
    let mut venue = venue(2000, corridors(), |_| {});
    for step in 0..19 {
        let price = 2000 - 40 * step;
        venue.send(&buy(&format!("b{step}"), 1, price));
        venue.send(&with_terms(sell(&format!("s{step}"), 1, MARKET), |t| {
            (t.order_type, t.stop_price) = (OrderType::Stop, Price(price));
        }));
    }
    assert!(venue.run(&sell("one", 1, MARKET)).contains(&"1 is OpeningAuction after Continuous".to_owned()));
    assert_eq!(prices(&venue).0, 1920);
    assert_eq!(wait(&mut venue, 119), [""; 0]);
    venue.send(&buy("rescue", 5, 1950));
    assert_eq!(wait(&mut venue, 1)[..2], ["1 is Continuous after OpeningAuction", "uncrossed: 1 at 1950"]);
}

#[test]
fn small_steps_end_at_the_static_corridor() {
    let mut venue = venue(2000, corridors(), |_| {});
    for price in [2080, 2160, 2240] {
        venue.send(&sell(&format!("s{price}"), 1, price));
        venue.send(&buy(&format!("b{price}"), 1, price));
    }
    assert_eq!(prices(&venue).0, 2160);
    assert_eq!(venue.phase(Continuous)[1], "uncrossed: 1 at 2240", "an operator uncrosses at once");
}

#[test]
fn a_call_is_extended_so_often_and_no_more() {
    let controls = PriceControls {
        auction_corridor: Corridor(500),
        extensions: 2,
        extension_ms: 60_000,
        ..PriceControls::default()
    };
    for (bid, price) in [(buy("far", 1, 3000), 3000), (buy("unfilled", 2, MARKET), 2000)] {
        let mut venue = venue(2000, controls, |t| t.phase = ClosingAuction);
        venue.send(&bid);
        venue.send(&sell("s", 1, price));
        let extended = ["1 is ClosingAuction after ClosingAuction"];
        assert_eq!(scheduled(&mut venue, Closed), extended);
        assert_eq!(wait(&mut venue, 60), extended);
        assert_eq!(wait(&mut venue, 60)[1], format!("uncrossed: 1 at {price}"));
    }
}

#[test]
fn calls_end_at_moments_that_differ_and_follow_from_the_log() {
    let length = |earlier_commands| {
        let controls = PriceControls { random_end_ms: 30_000, ..PriceControls::default() };
        let mut venue = venue(2000, controls, |t| t.phase = OpeningAuction);
        (0..earlier_commands).for_each(|_| drop(venue.send(&Tick {})));
        scheduled(&mut venue, Continuous);
        (1..=30).find(|_| !wait(&mut venue, 1).is_empty()).expect("the call ends within its random time")
    };
    let lengths: std::collections::BTreeSet<u64> = (0..60).map(length).collect();
    assert!(lengths.len() > 15, "{lengths:?}");
    assert_eq!(length(7), length(7));
}

#[test]
fn a_halt_lasts_through_days_until_an_operator_lifts_it() {
    let mut venue = venue(2000, PriceControls::default(), |_| {});
    venue.send(&buy("day", 1, 2000));
    venue.phase(Halted);
    assert_eq!(scheduled(&mut venue, ClosingAuction), [""; 0]);
    assert_eq!(scheduled(&mut venue, Closed), ["day Expired: Expired"]);
    assert_eq!(lines(&venue.send_from(CALENDAR.0, CALENDAR.1, &EndDay { act: act() }))[0], "DayEnded");
    for phase in [OpeningAuction, Continuous] {
        assert_eq!(scheduled(&mut venue, phase), [""; 0]);
    }
    assert_eq!(venue.phase(Continuous), ["1 is Continuous after Halted"]);
}

#[test]
fn a_busted_price_is_neither_last_nor_reference_and_an_operator_can_set_the_reference() {
    let mut venue = venue(1990, PriceControls::default(), |_| {});
    for price in [2000, 150] {
        venue.send(&sell(&format!("s{price}"), 1, price));
        venue.send(&buy(&format!("b{price}"), 1, price));
    }
    venue.bust(2);
    assert_eq!(prices(&venue), (2000, 2000));
    venue.correct(1, 1, 2010);
    assert_eq!(prices(&venue), (2010, 2010));
    venue.bust(1);
    assert_eq!(prices(&venue), (0, 1990));
    let command = OwnedCommand::extra(&SetReference {
        instrument: ACME,
        reserved: [0; 4],
        price: Price(2500),
        act: act(),
    });
    let frame = command.stamp(&mut venue.log, wire::OPERATORS, wire::Incarnation(0));
    venue.apply(&frame);
    assert_eq!(prices(&venue), (0, 2500));
}

#[test]
fn fill_or_kill_counts_the_orders_of_others_before_an_own_one() {
    let mut venue = venue(0, PriceControls::default(), |_| {});
    venue.send(&sell("other", 10, 2000));
    venue.send(&for_account(SAVINGS, order(CAROL, "own", Sell, 10, 2000)));
    venue.send(&sell("behind", 10, 2000));
    let all = |text, qty, mode| {
        with_terms(buy(text, qty, 2000), |t| {
            (t.time_in_force, t.self_trade) = (TimeInForce::FillOrKill, mode);
        })
    };
    assert_eq!(venue.run(&all("more", 11, SelfTrade::CancelNewest))[1], "more Cancelled: FillOrKill");
    assert_eq!(
        venue.clone().run(&all("before", 10, SelfTrade::CancelNewest))[2],
        "before filled 10 at 2000 (Taker)"
    );
    assert_eq!(venue.run(&all("around", 20, SelfTrade::CancelOldest))[5], "around filled 10 at 2000 (Taker)");
}

/// Alice has 204 EUR: ten shares at 20.00, and the fee.
fn funded(phase: Phase) -> TestVenue {
    let mut venue = venue(1000, PriceControls::default(), |t| {
        funds(t);
        t.phase = phase;
    });
    venue.money(SAVINGS, Transfer::Deposit, 2_040_000);
    venue.shares(VAULT, Transfer::Deposit, 100);
    venue.send(&sell("s", 100, 2000));
    venue
}

#[test]
fn a_market_buy_needs_what_the_offers_cost() {
    let mut venue = funded(Continuous);
    assert_eq!(venue.run(&buy("eleven", 11, MARKET)), ["eleven refused: InsufficientFunds"]);
    let by_amount = venue.clone().send_with(&buy("amount", 0, MARKET), &Amount(Money(1_190_000)));
    assert_eq!(lines(&by_amount)[2], "amount filled 5 at 2000 (Taker, fee 20000)");
    venue.send(&buy("ten", 10, MARKET));
    assert_eq!((venue.position(SAVINGS), venue.cash(SAVINGS)), (10, (0, 0)));
}

#[test]
fn a_market_buy_that_cannot_pay_the_auction_price_leaves_the_auction() {
    for (qty, position, cash) in [(10, 10, 0), (11, 0, 2_040_000)] {
        let mut venue = funded(OpeningAuction);
        // The second event tells market data which quantity the auction leaves out.
        let events = if position == 0 { &["b accepted", "BandsChanged"][..] } else { &["b accepted"] };
        assert_eq!(venue.run(&buy("b", qty, MARKET)), events);
        assert_eq!(venue.depth(Buy), [], "it is on no price level");
        venue.phase(Continuous);
        assert_eq!((venue.position(SAVINGS), venue.cash(SAVINGS)), (position, (cash, 0)));
    }
}

#[test]
fn a_market_buy_that_cannot_pay_does_not_hide_an_auction_price_outside_the_corridor() {
    let controls = PriceControls {
        auction_corridor: Corridor(200),
        extensions: 1,
        extension_ms: 60_000,
        ..PriceControls::default()
    };
    let mut venue = venue(2000, controls, |t| {
        funds(t);
        t.phase = OpeningAuction;
    });
    // A hundred shares at 20.05, and the fee.
    venue.money(SAVINGS, Transfer::Deposit, 20_451_000);
    venue.money(VAULT, Transfer::Deposit, 10_000_000);
    venue.shares(VAULT, Transfer::Deposit, 100);
    venue.send(&sell("low", 10, 1600));
    venue.send(&sell("high", 90, 2010));
    venue.send(&for_account(VAULT, order(BOB, "bid", Buy, 10, 1600)));
    assert_eq!(venue.run(&buy("market", 100, MARKET))[0], "market accepted");
    assert_eq!(scheduled(&mut venue, Continuous), ["1 is OpeningAuction after OpeningAuction"]);
    assert!(wait(&mut venue, 60).contains(&"uncrossed: 10 at 1600".to_owned()));
}

#[test]
fn what_is_attached_to_an_order_comes_back_with_its_fills_and_their_bust() {
    let short_sales = |venue: &TestVenue| {
        let attached = |bytes: &[u8]| {
            let mut bytes = bytes.to_vec();
            wire::event::set_publisher(&mut bytes, Default::default());
            let event = Event::read(&bytes).unwrap();
            event.attachments().value::<ShortSale>().map(|_| event.header().session)
        };
        venue.replica.events().filter_map(attached).collect::<Vec<_>>()
    };
    let mut venue = venue(0, PriceControls::default(), |_| {});
    venue.send_with(&sell("short", 1, 2000), &ShortSale(b'5'));
    assert_eq!((short_sales(&venue), venue.queue(Sell)), (vec![BOB], vec![cl_ord_id("short")]));
    venue.send(&buy("b", 1, 2000));
    assert_eq!(short_sales(&venue), [BOB]);
    venue.bust(1);
    assert_eq!(short_sales(&venue), [BOB]);
}
