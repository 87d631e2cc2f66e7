//! Generated order flow that resembles a market's. It is a pure function of the seed and of the reports so far.

use super::messages::{Action, Request};
use super::orders::Orders;
use super::plan::FlowShape;
use exchange_messages::terms::{OrderType, Side, TimeInForce};
use launcher::Instrument;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// The mid price never falls below this number of ticks, so that no price reaches zero.
pub(super) const MIN_MID_TICKS: i64 = 200;
/// The first mid price if the plan sets none.
const DEFAULT_MID_TICKS: i64 = 10_000;
/// Percentages of new orders near the touch, cancels and replaces. The other requests cross the spread.
const ADDS: u32 = 45;
const CANCELS: u32 = 40;
const REPLACES: u32 = 7;
/// A session with more resting orders than this cancels instead of adding.
const MAX_RESTING: usize = 2_000;
/// The mid price moves by one tick with one request in this number.
const REQUESTS_PER_TICK: u32 = 50;
/// The largest distance of an order from the touch.
const MAX_DEPTH_TICKS: i64 = 100;
/// For full books: the number of a session's resting orders, and the range of their prices.
const DEEP_RESTING: usize = 120;
const DEEP_TICKS: i64 = 26;
/// The percentage of new orders while a session has fewer.
const DEEP_ADDS: u32 = 85;
/// The distance from the mid price of orders that shall only rest.
const RESTING_TICKS: std::ops::Range<i64> = 1_000..3_000;
/// How far a crossing order reaches beyond the mid price.
const REACH_TICKS: i64 = 4;
/// Quantities in lots; small ones are more frequent.
const LOTS: [u64; 10] = [1, 1, 1, 1, 2, 2, 3, 5, 10, 20];

#[derive(Clone, Debug)]
struct Market {
    tick: i64,
    lot: u64,
    mid_ticks: i64,
}

/// The flow over all sessions and instruments.
#[derive(Clone, Debug)]
pub struct Flow {
    rng: SmallRng,
    markets: Vec<Market>,
    shape: FlowShape,
}

impl Flow {
    /// The flow of this seed.
    ///
    /// # Panics
    /// If there is no instrument, or more than 65,536.
    #[must_use]
    pub fn new(seed: u64, instruments: &[Instrument]) -> Self {
        assert!(
            !instruments.is_empty() && instruments.len() <= 1 << 16,
            "requests name instruments by a u16"
        );
        let market = |i: &Instrument| Market {
            tick: i.tick,
            lot: i.lot,
            mid_ticks: i.start_price.map_or(DEFAULT_MID_TICKS, |p| p / i.tick).max(MIN_MID_TICKS),
        };
        let markets = instruments.iter().map(market).collect();
        Self { rng: SmallRng::seed_from_u64(seed), markets, shape: FlowShape::Market }
    }

    /// Sets the kind of the flow.
    #[must_use]
    pub fn with_shape(self, shape: FlowShape) -> Self {
        Self { shape, ..self }
    }

    /// The next request of this session, which cancels and replaces only its own resting orders.
    pub fn next(&mut self, session: u16, orders: &Orders) -> Request {
        let instrument = self.rng.random_range(0..self.markets.len());
        if self.shape == FlowShape::Resting {
            return self.rest(session, instrument);
        }
        self.walk(instrument);
        let resting = orders.resting_count(session);
        let roll = self.rng.random_range(0..100);
        match roll {
            _ if self.shape == FlowShape::Deep && resting < DEEP_RESTING && roll < DEEP_ADDS => {
                self.add(session, instrument)
            }
            _ if roll < ADDS && resting < MAX_RESTING => self.add(session, instrument),
            _ if roll < ADDS + CANCELS && resting > 0 => self.cancel(session, orders),
            _ if roll < ADDS + CANCELS => self.add(session, instrument),
            _ if roll < ADDS + CANCELS + REPLACES && resting > 0 => self.replace(session, orders),
            _ if roll < ADDS + CANCELS + REPLACES => self.add(session, instrument),
            _ => self.cross(session, instrument),
        }
    }

    fn walk(&mut self, instrument: usize) {
        if self.rng.random_range(0..REQUESTS_PER_TICK) == 0 {
            let up = self.rng.random::<bool>();
            let mid = &mut self.markets[instrument].mid_ticks;
            *mid = (*mid + if up { 1 } else { -1 }).max(MIN_MID_TICKS);
        }
    }

    fn side(&mut self) -> Side {
        if self.rng.random() { Side::Buy } else { Side::Sell }
    }

    /// A price behind the touch. Each further tick is half as likely.
    fn passive_price(&mut self, side: Side, instrument: usize) -> i64 {
        let depth = match self.shape {
            FlowShape::Deep => self.rng.random_range(0..DEEP_TICKS),
            FlowShape::Market | FlowShape::Resting => {
                i64::from(self.rng.random::<u64>().trailing_ones()).min(MAX_DEPTH_TICKS)
            }
        };
        let market = &self.markets[instrument];
        let ticks = match side {
            Side::Buy => market.mid_ticks - 1 - depth,
            Side::Sell => market.mid_ticks + 1 + depth,
        };
        ticks * market.tick
    }

    fn qty(&mut self, instrument: usize) -> u64 {
        LOTS[self.rng.random_range(0..LOTS.len())] * self.markets[instrument].lot
    }

    fn add(&mut self, session: u16, instrument: usize) -> Request {
        let side = self.side();
        Request {
            session,
            instrument: instrument as u16,
            action: Action::New { order_type: OrderType::Limit, time_in_force: TimeInForce::Day },
            side,
            price: self.passive_price(side, instrument),
            qty: self.qty(instrument),
        }
    }

    /// An order far from the mid price, with a price above zero however low the mid price is.
    fn rest(&mut self, session: u16, instrument: usize) -> Request {
        let (side, away) = (self.side(), self.rng.random_range(RESTING_TICKS));
        let market = &self.markets[instrument];
        let ticks = match side {
            Side::Buy => (market.mid_ticks - away).max(1 + away % (MIN_MID_TICKS / 2)),
            Side::Sell => market.mid_ticks + away,
        };
        Request {
            session,
            instrument: instrument as u16,
            action: Action::New { order_type: OrderType::Limit, time_in_force: TimeInForce::Day },
            side,
            price: ticks * market.tick,
            qty: self.qty(instrument),
        }
    }

    fn cancel(&mut self, session: u16, orders: &Orders) -> Request {
        let resting = orders.resting_order(session, self.rng.random_range(0..orders.resting_count(session)));
        Request {
            session,
            instrument: resting.instrument,
            action: Action::Cancel(resting.order),
            side: resting.side,
            price: resting.price,
            qty: resting.qty,
        }
    }

    /// Half of the replaces change the price, half the quantity, which stays above the filled part.
    fn replace(&mut self, session: u16, orders: &Orders) -> Request {
        let resting = orders.resting_order(session, self.rng.random_range(0..orders.resting_count(session)));
        let instrument = usize::from(resting.instrument);
        let (price, qty) = if self.rng.random() {
            (self.passive_price(resting.side, instrument), resting.qty)
        } else {
            let lot = self.markets[instrument].lot;
            let filled_lots = resting.cum_qty.div_ceil(lot) * lot;
            (resting.price, filled_lots + self.qty(instrument))
        };
        Request {
            session,
            instrument: resting.instrument,
            action: Action::Replace(resting.order),
            side: resting.side,
            price,
            qty,
        }
    }

    /// Mostly immediate limit orders, some limit orders whose rest stays in the book, and a few market orders.
    fn cross(&mut self, session: u16, instrument: usize) -> Request {
        let side = self.side();
        let market = &self.markets[instrument];
        let reach = if side == Side::Buy { REACH_TICKS } else { -REACH_TICKS };
        let limit = (market.mid_ticks + reach) * market.tick;
        let (order_type, time_in_force, price) = match self.rng.random_range(0..10) {
            0 => (OrderType::Market, TimeInForce::ImmediateOrCancel, 0),
            1..=3 => (OrderType::Limit, TimeInForce::Day, limit),
            _ => (OrderType::Limit, TimeInForce::ImmediateOrCancel, limit),
        };
        Request {
            session,
            instrument: instrument as u16,
            action: Action::New { order_type, time_in_force },
            side,
            price,
            qty: self.qty(instrument),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::{ClientOrderIds, ExchangeReport, RequestId};
    use std::collections::BTreeSet;
    use wire::Nanos;

    fn instruments() -> Vec<Instrument> {
        let one = |symbol: &str, tick, lot, start_price| Instrument {
            symbol: symbol.into(),
            price_decimals: 2,
            tick,
            qty_decimals: 0,
            lot,
            start_price,
        };
        vec![one("A", 1, 1, None), one("B", 5, 100, Some(5_000))]
    }

    fn acknowledge(orders: &mut Orders, n: u64, id: RequestId, request: &Request) {
        let cl_ord_id = orders.cl_ord_id(id);
        let text = n.to_string();
        let (exec_type, ord_status, leaves) = match request.action {
            Action::New { .. } => (b'0', b'0', request.qty),
            Action::Cancel(_) => (b'4', b'4', 0),
            Action::Replace(_) => (b'5', b'0', request.qty),
        };
        let report = ExchangeReport {
            cl_ord_id: cl_ord_id.as_bytes(),
            exec_id: text.as_bytes(),
            exec_type,
            ord_status,
            cum_qty: Some(0),
            leaves_qty: Some(leaves),
            ..ExchangeReport::default()
        };
        orders.handle_execution(Nanos(n), request.session, &report);
    }

    /// The requests of a run in which each is acknowledged at once and nothing trades.
    fn run(seed: u64, count: u64) -> (Vec<Request>, Orders) {
        let instruments = instruments();
        let mut orders = Orders::new(ClientOrderIds::new(Nanos::SECOND), instruments.clone(), 3);
        let mut flow = Flow::new(seed, &instruments);
        let mut all = Vec::new();
        for n in 0..count {
            let request = flow.next((n % 3) as u16, &orders);
            let (id, _) = orders.send(Nanos(n + 1), request);
            acknowledge(&mut orders, n + 1, id, &request);
            all.push(request);
        }
        (all, orders)
    }

    #[test]
    fn the_same_seed_and_reports_give_the_same_flow_and_another_seed_another() {
        assert_eq!(run(7, 5_000).0, run(7, 5_000).0);
        assert_ne!(run(7, 5_000).0, run(8, 5_000).0);
    }

    #[test]
    fn crossing_orders_cancels_and_replaces_have_their_planned_shares() {
        let (all, orders) = run(1, 50_000);
        let share =
            |which: &dyn Fn(&Request) -> bool| all.iter().filter(|r| which(r)).count() * 1000 / all.len();
        let crossing =
            share(&|r| matches!(r.action, Action::New { time_in_force: TimeInForce::ImmediateOrCancel, .. }));
        let cancels = share(&|r| matches!(r.action, Action::Cancel(_)));
        let replaces = share(&|r| matches!(r.action, Action::Replace(_)));
        assert!((45..=68).contains(&crossing), "{crossing}");
        assert!((385..=415).contains(&cancels), "{cancels}");
        assert!((60..=80).contains(&replaces), "{replaces}");
        assert_eq!(orders.counters().answered, 50_000);
    }

    #[test]
    fn resting_flow_stays_far_from_the_mid_price() {
        let instruments = instruments();
        let orders = Orders::new(ClientOrderIds::new(Nanos::SECOND), instruments.clone(), 1);
        let mut flow = Flow::new(1, &instruments).with_shape(FlowShape::Resting);
        for _ in 0..10_000 {
            let request = flow.next(0, &orders);
            let market = &flow.markets[usize::from(request.instrument)];
            let away = request.price / market.tick - market.mid_ticks;
            let away = if request.side == Side::Buy { -away } else { away };
            assert!(!request.action.is_immediate() && request.price > 0 && away >= 100, "{request:?}");
        }
    }

    #[test]
    fn a_session_changes_only_its_own_orders_that_are_acknowledged_and_open() {
        let (all, orders) = run(3, 20_000);
        let mut open = BTreeSet::new();
        for (id, request) in all.iter().enumerate() {
            match request.action {
                Action::New { .. } if !request.action.is_immediate() => {
                    open.insert((request.session, id as u32));
                }
                Action::New { .. } => {}
                Action::Cancel(order) => assert!(open.remove(&(request.session, order.0))),
                Action::Replace(order) => assert!(open.contains(&(request.session, order.0))),
            }
        }
        assert_eq!((0..3).map(|s| orders.resting_count(s)).sum::<usize>(), open.len());
    }

    #[test]
    fn prices_are_on_tick_and_above_zero_and_quantities_in_lots() {
        let instruments = instruments();
        for request in run(5, 20_000).0 {
            let instrument = &instruments[usize::from(request.instrument)];
            let market = matches!(request.action, Action::New { order_type: OrderType::Market, .. });
            assert!(if market { request.price == 0 } else { request.price > 0 }, "{request:?}");
            assert_eq!(request.price % instrument.tick, 0, "{request:?}");
            assert!(request.qty > 0 && request.qty % instrument.lot == 0, "{request:?}");
        }
    }
}
