//! A stop-loss without a limit trades exactly as a plain stop does, also in an auction.

use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::SetBands;
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{Bands, OrderType, Phase, Side, Transfer};
use exchange_messages::{Price, Qty};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::support::{
    ACME, ALICE, BOB, LIMITS, SAVINGS, TestVenue, VAULT, act, cancel, for_account, funds, lines, order,
    replace, replace_with_terms, venue_under, with_terms,
};
use wire::Rules;

/// A market at 100 with a corridor of 5%, in which Bob has plenty of everything. Alice has 10 shares and `money`.
fn market(rules: Rules, money: i128) -> TestVenue {
    let mut venue = venue_under(rules, LIMITS, |terms| {
        funds(terms);
        (terms.tick, terms.lot) = (Price(1), Qty(1));
    });
    let bands = Bands { reference: Price(100), ..Bands::default() };
    let controls = PriceControls {
        dynamic_corridor: Corridor(500),
        interruption_ms: 120_000,
        ..PriceControls::default()
    };
    venue.send_with(&SetBands { instrument: ACME, reserved: [0; 4], bands, act: act() }, &controls);
    venue.money(VAULT, Transfer::Deposit, 1_000_000_000_000);
    venue.shares(VAULT, Transfer::Deposit, 100_000);
    venue.money(SAVINGS, Transfer::Deposit, money);
    venue.shares(SAVINGS, Transfer::Deposit, 10);
    [Side::Buy, Side::Sell].into_iter().for_each(|side| _ = bob(&mut venue, side, 1, 100));
    venue
}

fn bob(venue: &mut TestVenue, side: Side, qty: u64, price: i64) -> Vec<String> {
    let name = format!("bob{}", venue.log.last.seq);
    venue.run(&for_account(VAULT, order(BOB, &name, side, qty, price)))
}

/// Enters Alice's order for 10, which has a stop-loss or is the equivalent plain stop.
fn protect(venue: &mut TestVenue, side: Side, stop_price: i64, is_plain: bool) -> Vec<String> {
    let limit_order =
        for_account(SAVINGS, order(ALICE, "a", side, 10, if side == Side::Sell { 150 } else { 50 }));
    if !is_plain {
        return lines(&venue.send_with(&limit_order, &StopLoss::new(Price(stop_price), Price(0))));
    }
    venue.run(&with_terms(limit_order, |terms| {
        (terms.order_type, terms.price, terms.stop_price) = (OrderType::Stop, Price(0), Price(stop_price));
    }))
}

/// Triggers Alice's stop-loss into an auction. Returns the venue, her order's id and the last events.
fn crash(rules: Rules) -> (TestVenue, u64, Vec<String>) {
    let mut venue = market(rules, 1);
    protect(&mut venue, Side::Sell, 97, false);
    let id = venue.log.last.seq.0;
    for (qty, price) in [(1, 97), (20, 94), (100, 93)] {
        bob(&mut venue, Side::Buy, qty, price);
    }
    let events = bob(&mut venue, Side::Sell, 30, 90);
    (venue, id, events)
}

#[test]
fn in_an_auction_it_is_a_market_order_and_is_not_displayed() {
    for rules in [Rules(10), exchange::RULES] {
        let (mut venue, ..) = crash(rules);
        assert_eq!(venue.depth(Side::Sell), [(90, 29, 0)]);
        assert!(venue.phase(Phase::Continuous).contains(&"uncrossed: 39 at 93".to_owned()));
        assert_eq!(venue.position(SAVINGS), 0);
        venue.audit();
    }
}

#[test]
fn it_triggers_in_one_event_keeps_its_id_and_can_be_reduced() {
    let (mut venue, _, mut events) = crash(exchange::RULES);
    events.retain(|event| event.starts_with("a "));
    assert_eq!(events, ["a triggered"]);
    let smaller = replace_with_terms(replace(ALICE, "b", "a", Side::Sell, 4, 0), |terms| {
        terms.order_type = OrderType::Stop;
    });
    assert_eq!(venue.run(&smaller)[0], "b replaces a");
    assert!(venue.phase(Phase::Continuous).iter().any(|event| event.starts_with("b filled 4 at")));
    venue.audit();
}

#[test]
fn under_rules_10_a_successor_takes_its_place() {
    let (mut venue, id, events) = crash(Rules(10));
    let ending =
        ["a Cancelled: NoLiquidity".to_owned(), format!("~s{id} accepted"), format!("~s{id} triggered")];
    assert!(events.ends_with(&ending), "{events:?}");
    assert_eq!(
        venue.run(&cancel(ALICE, "x", &format!("~s{id}"), Side::Sell)),
        [format!("~s{id} Cancelled: Requested")]
    );
    venue.audit();
}

#[test]
fn under_the_default_corridor_a_stop_sells_after_a_gap_of_50_percent() {
    for is_plain in [true, false] {
        let mut venue = market(exchange::RULES, 1);
        let bands = SetBands { instrument: ACME, reserved: [0; 4], bands: Bands::default(), act: act() };
        venue.send_with(&bands, &PriceControls::FALLBACK);
        protect(&mut venue, Side::Sell, 97, is_plain);
        bob(&mut venue, Side::Buy, 100, 50);
        let events = bob(&mut venue, Side::Sell, 1, 50);
        assert!(!events.iter().any(|event| event.contains("filled")), "{events:?}");
        venue.log.now = venue.log.now.saturating_add(wire::Nanos::from_millis(121_000));
        venue.send(&wire::command::Tick {});
        assert_eq!(venue.position(SAVINGS), 0);
    }
}

#[test]
fn it_gives_the_same_trades_as_a_plain_stop_in_the_same_market() {
    let mut venue = market(exchange::RULES, 1_000_000_000);
    protect(&mut venue, Side::Buy, 103, true);
    let (_, reserved) = venue.cash(SAVINGS);
    let (mut successors, mut short_of_money) = (0, 0);
    for (seed, rules) in (0..400).flat_map(|seed| [(seed, Rules(10)), (seed, exchange::RULES)]) {
        let [plain, protected] = [true, false].map(|is_plain| {
            let mut random = SmallRng::seed_from_u64(seed);
            let (side, worse) = if random.random() { (Side::Buy, 1) } else { (Side::Sell, -1) };
            // A buy may be unable to pay much more than its stop price.
            let mut venue = market(rules, reserved * random.random_range(100..106) / 100);
            assert_eq!(protect(&mut venue, side, 100 + 3 * worse, is_plain), ["a accepted"]);
            let mut events = Vec::new();
            for _ in 0..random.random_range(1..7) {
                bob(
                    &mut venue,
                    side.opposite(),
                    random.random_range(1..8),
                    100 + worse * random.random_range(2..9),
                );
            }
            events.extend(bob(
                &mut venue,
                side,
                random.random_range(1..12),
                100 + worse * random.random_range(3..9),
            ));
            events.extend(bob(
                &mut venue,
                side.opposite(),
                random.random_range(1..20),
                100 + worse * random.random_range(4..12),
            ));
            events.extend(venue.phase(Phase::Continuous));
            venue.audit();
            successors += usize::from(events.iter().any(|event| event.starts_with("~s")));
            short_of_money += usize::from(side == Side::Buy && (11..20).contains(&venue.position(SAVINGS)));
            let trades: Vec<_> =
                events.iter().filter_map(|event| Some(event.split_once(" filled ")?.1.to_owned())).collect();
            (trades, venue.position(SAVINGS), venue.cash(SAVINGS))
        });
        assert_eq!(protected, plain, "seed {seed}");
    }
    assert!(successors > 50 && short_of_money > 10, "{successors}, {short_of_money}");
}
