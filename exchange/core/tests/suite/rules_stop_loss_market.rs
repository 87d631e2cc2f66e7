//! Rules 10: a stop-loss without a limit trades exactly as a plain stop does, also in an auction.

use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::SetBands;
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{Bands, OrderType, Phase, Side, Transfer};
use exchange_messages::{Price, Qty};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::support::{
    ACME, ALICE, BOB, SAVINGS, TestVenue, VAULT, act, cancel, for_account, funds, lines, order, venue_with,
    with_terms,
};

/// A market at 100 with a corridor of 5%, in which Bob has plenty of everything. Alice has 10 shares and `money`.
fn market(money: i128) -> TestVenue {
    let mut venue = venue_with(|terms| {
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

/// Returns the venue and the ClOrdID of the successor.
fn crash() -> (TestVenue, String) {
    let mut venue = market(1);
    protect(&mut venue, Side::Sell, 97, false);
    let successor = format!("~s{}", venue.log.last.seq);
    [(1, 97), (20, 94), (100, 93)]
        .into_iter()
        .for_each(|(qty, price)| _ = bob(&mut venue, Side::Buy, qty, price));
    let events = bob(&mut venue, Side::Sell, 30, 90);
    let ending = [
        "a Cancelled: NoLiquidity".to_owned(),
        format!("{successor} accepted"),
        format!("{successor} triggered"),
    ];
    assert!(events.ends_with(&ending), "{events:?}");
    (venue, successor)
}

#[test]
fn in_an_auction_it_is_a_market_order_and_is_not_displayed() {
    let (mut venue, _) = crash();
    assert_eq!(venue.depth(Side::Sell), [(90, 29, 0)]);
    assert!(venue.phase(Phase::Continuous).contains(&"uncrossed: 39 at 93".to_owned()));
    assert_eq!(venue.position(SAVINGS), 0);
    venue.audit();
}

#[test]
fn the_successor_can_be_cancelled() {
    let (mut venue, successor) = crash();
    assert_eq!(
        venue.run(&cancel(ALICE, "x", &successor, Side::Sell)),
        [format!("{successor} Cancelled: Requested")]
    );
    venue.audit();
}

#[test]
fn it_gives_the_same_trades_as_a_plain_stop_in_the_same_market() {
    let mut venue = market(1_000_000_000);
    protect(&mut venue, Side::Buy, 103, true);
    let (_, reserved) = venue.cash(SAVINGS);
    let (mut successors, mut short_of_money) = (0, 0);
    for seed in 0..400 {
        let [plain, protected] = [true, false].map(|is_plain| {
            let mut random = SmallRng::seed_from_u64(seed);
            let (side, worse) = if random.random() { (Side::Buy, 1) } else { (Side::Sell, -1) };
            // A buy may be unable to pay much more than its stop price.
            let mut venue = market(reserved * random.random_range(100..106) / 100);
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
