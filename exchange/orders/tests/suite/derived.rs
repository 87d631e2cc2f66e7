//! What the books derive from the rulebook: positions of orders, their prices, and which orders never rest.

use crate::views::{LIMITS, Views, buy, sell};
use exchange_messages::command::SetPhase;
use exchange_messages::terms::{OrderType, Phase, Side, TimeInForce};
use exchange_messages::{Price, Qty};
use orders::Touched;
use test_exchange::support::{ACME, ALICE, replace, replace_with_terms, with_terms};
use wire::operators::OperatorAction;

#[test]
fn a_replaced_iceberg_and_a_market_order_in_an_auction_have_their_position_in_the_engine() {
    let mut views = Views::new(&LIMITS);
    let set = |phase| SetPhase { instrument: ACME, phase, reserved: [0; 3], act: OperatorAction::default() };
    views.execute(&set(Phase::Halted));
    views.execute(&set(Phase::PreOpen));
    views.execute(&with_terms(sell("ice", 50, 100), |terms| terms.display = Qty(20)));
    views.execute(&sell("plain", 10, 100));
    let ice = |text: &str, orig: &str, qty| {
        replace_with_terms(replace(ALICE, text, orig, Side::Sell, qty, 100), |terms| terms.display = Qty(20))
    };
    let queue = |views: &Views| -> Vec<(u64, u64)> {
        views.books.queue(ACME, Side::Sell).map(|it| ({ it.view.leaves }.0, it.shown.0)).collect()
    };
    views.execute(&ice("ice2", "ice", 40));
    assert_eq!(queue(&views), [(40, 20), (10, 10)], "it keeps its place");
    views.execute(&ice("ice3", "ice2", 60));
    assert_eq!(queue(&views), [(10, 10), (60, 20)], "it does not");
    views.execute(&with_terms(buy("m", 10, 0), |terms| terms.order_type = OrderType::Market));
    assert!(views.books.best(ACME, Side::Buy).is_none(), "a market order has no price level");
    assert_eq!(views.books.market_orders(ACME, Side::Buy).count(), 1);
}

#[test]
fn orders_that_never_rest_never_appear_in_the_book() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let market = with_terms(buy("m", 10, 0), |terms| terms.order_type = OrderType::Market);
    let immediate =
        with_terms(buy("i", 10, 100), |terms| terms.time_in_force = TimeInForce::ImmediateOrCancel);
    let whole = with_terms(buy("w", 90, 100), |terms| terms.time_in_force = TimeInForce::FillOrKill);
    for command in [market, immediate, whole] {
        let touched = views.execute_observed(&command);
        let bids = touched.iter().filter(|it| matches!(it, Touched::Levels { side: Side::Buy, .. }));
        assert_eq!(bids.count(), 0, "{touched:?}");
        assert_eq!(touched.first(), Some(&Touched::Nothing), "accepted, and shown nowhere");
    }
    assert!(views.books.best(ACME, Side::Buy).is_none());
    assert_eq!(views.books.open_count(), 1);
}

#[test]
fn a_book_is_not_settled_while_an_incoming_order_is_matched() {
    let mut views = Views::new(&LIMITS);
    views.execute(&sell("a", 50, 100));
    let events = views.events_of(&buy("b", 70, 105));
    let settled: Vec<bool> = events
        .iter()
        .map(|bytes| {
            views.take(bytes);
            views.books.is_settled(ACME)
        })
        .collect();
    assert_eq!(settled, [false, false, true], "accepted, the maker's side, the taker's");
    let best = views.books.best(ACME, Side::Buy).map(|level| (level.price, level.qty));
    assert_eq!(best, Some((Price(105), Qty(20))));
}
