//! Compares the trailing stops with a list in which each stop has its own best price.

use book::TrailingStops;
use exchange_messages::stops::Trail;
use exchange_messages::terms::Side;
use exchange_messages::{OrderId, Price};
use proptest::prelude::*;

proptest! {
    #[test]
    fn the_same_stops_trigger_at_the_same_prices(
        sells in any::<bool>(),
        steps in prop::collection::vec((0..5_u8, 1..40_u32, -30..=30_i64), 1..400),
    ) {
        let (side, sign) = if sells { (Side::Sell, 1) } else { (Side::Buy, -1) };
        let (mut stops, mut list, mut last) = (TrailingStops::new(side), Vec::new(), Price(20_000));
        for (id, (kind, distance, change)) in (1..).map(OrderId).zip(steps) {
            if kind < 2 {
                let (ticks, basis_points) = if kind == 0 { (distance, 0) } else { (0, distance) };
                let trail = Trail { ticks, basis_points, tick: Price(2) };
                stops.insert(id, trail, last, ());
                list.push((id, trail, last, ()));
            } else if kind == 2 && !list.is_empty() {
                stops.remove(list.remove(distance as usize % list.len()).0);
            } else {
                last.0 += change;
                let mut triggered: Vec<_> = std::iter::from_fn(|| stops.pop_reached(last)).collect();
                triggered.sort_unstable();
                stops.follow(last);
                let reached = list.extract_if(.., |(_, trail, best, ())| sign * (trail.stop_price(side, *best).0 - last.0) >= 0);
                let expected: Vec<_> = reached.map(|(id, trail, best, ())| (id, trail.stop_price(side, best), ())).collect();
                prop_assert_eq!(triggered, expected);
                list.iter_mut().for_each(|(_, _, best, ())| best.0 = sign * (sign * best.0).max(sign * last.0));
            }
            prop_assert_eq!(&stops.iter().collect::<Vec<_>>(), &list);
        }
    }
}
