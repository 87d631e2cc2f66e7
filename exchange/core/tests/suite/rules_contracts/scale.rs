//! Many positions in one contract, and many contracts.

use super::*;
use test_support::allocations;

/// Test builds audit every account after each command, so `lockstep bench pauses --positions` covers the large case.
#[test]
fn a_command_pays_at_most_one_slice_and_spot_orders_go_on() {
    const SLICE: usize = 16;
    let positions: u32 = 320;
    let limits = Limits { accounts: positions + 2, holdings: 2 * positions, ..LIMITS };
    let mut market = Market::with_limits(limits);
    market.venue.money(VAULT, Transfer::Deposit, i128::from(positions) * 50 * CENT);
    market.place(BEN, Sell, positions.into(), 50);
    for number in 3..positions + 2 {
        let trader = market.add_trader(number);
        market.place(trader, Buy, 1, 50);
    }
    market.end();
    let is_payment = |line: &&String| line.contains("is paid");
    let mut paid = market.settle(100).iter().filter(is_payment).count();
    assert_eq!(paid, SLICE);
    for slice in 1..positions as usize / SLICE {
        let next = OwnedCommand::extra(&NextSlice { after: market.venue.log.last.seq });
        let sell = NewOrder { account: VAULT, ..order(BOB, &format!("s{slice}"), Sell, 10, 100) };
        assert_eq!(market.venue.send(&sell).len(), 1);
        let buy = NewOrder { account: SAVINGS, ..order(ALICE, &format!("b{slice}"), Buy, 10, 100) };
        assert_eq!(market.venue.send(&buy).len(), 3, "it trades, and pays no position");
        let events = lines(&market.send(next));
        assert_eq!(events.len(), SLICE + 1);
        paid += events.iter().filter(is_payment).count();
    }
    assert_eq!((paid, market.pool(), market.exchange().positions().count()), (positions as usize, 0, 0));
    market.venue.audit();
}

/// Drops the venue's copy of the engine until the next command. A copy lacks the capacity that the original has reserved,
/// so its tables grow up to their bounds.
fn without_second_engine(venue: TestVenue) -> TestVenue {
    let mut single = TestVenue::of(venue.replica);
    single.log = venue.log;
    single
}

/// Lists, trades and settles this many contracts on each of 100 days.
fn churn(per_day: u32) {
    let limits = Limits { instruments: per_day + 2, holdings: 4 * per_day, names: 8 * per_day, ..LIMITS };
    let mut market = Market::unlisted(exchange::RULES, limits);
    let mut sizes = Vec::with_capacity(100);
    for day in 0..100 {
        for number in 0..per_day {
            assert_eq!(market.list(&listing(&format!("C{:05}", day * per_day + number))).len(), 2);
            market.trade(ANNA, BEN, 1, 50);
            market.end();
            assert_eq!(market.settle(if number % 2 == 0 { 0 } else { 100 }).len(), 4);
        }
        assert_eq!(market.end_day().len(), per_day as usize + 2);
        market.venue.log.now = market.venue.log.now.saturating_add(DAY);
        market.venue = without_second_engine(market.venue);
        // Some tables map their memory themselves, so the allocator does not see them. The snapshot shows their rows.
        let snapshot = market.snapshot().len();
        sizes.push([allocations::live_bytes(), snapshot]);
    }
    market.venue.audit();
    assert_eq!((market.gain(ANNA), market.gain(BEN)), (0, 0));
    assert_eq!(market.list(&listing("C00000")).len(), 2, "its symbol is free again");
    for (measure, name) in ["heap", "snapshot"].into_iter().enumerate() {
        let largest = |days: &[[usize; 2]]| days.iter().map(|sizes| sizes[measure]).max().unwrap();
        // The nodes of a tree come and go, but a leak of four bytes for each contract would fail this.
        let (early, late) = (largest(&sizes[..50]), largest(&sizes[50..]));
        assert!(
            late < early + 4 * 50 * per_day as usize,
            "the {name} has grown from {early} to {late} bytes"
        );
    }
}

#[test]
fn memory_stops_growing_once_the_first_symbols_are_free_again() {
    churn(20);
}

#[test]
fn seventy_thousand_contracts_pass_through_bounded_memory() {
    churn(700);
}
