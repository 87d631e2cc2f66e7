//! Price-time matching of one instrument, as the benchmark requires it.

#![forbid(unsafe_code)]

use crate::messages::{BUY, Cancel, Modify, NewOrder, Report, ReportKind};
use book::{Direction, LadderId, OrderStore, Room, Slot};
use exchange_messages::Qty;

const BIDS: LadderId = LadderId(0);
const ASKS: LadderId = LadderId(1);

/// The capacity allocated in advance. The number of orders is limited; the index grows if necessary.
const CAPACITY: Room = Room { orders: 1 << 20, levels: 1 << 14, pages: 1 << 12 };
const FIRST_CHAINS: usize = 1 << 12;

/// Receives reports.
pub(crate) trait ReportSink {
    /// Sends a report.
    fn send(&mut self, report: Report);
}

/// An open order. Its tag in the store is its side.
#[derive(Clone, Copy)]
struct Open {
    id: u64,
    /// The next order of its chain in the index.
    next: Slot,
}

/// The book of one instrument, with an index of its open orders.
pub(crate) struct Matcher {
    store: OrderStore<Open>,
    /// The newest order of each chain, by a hash of the client order id. There are at least twice as many chains as orders, and few more,
    /// so that they stay in the caches.
    chains: Vec<Slot>,
}

impl Matcher {
    pub(crate) fn new() -> Self {
        let mut store = OrderStore::new(CAPACITY);
        assert_eq!((store.open(Direction::Falling), store.open(Direction::Rising)), (BIDS, ASKS));
        Self { store, chains: vec![Slot::NONE; FIRST_CHAINS] }
    }

    #[inline(always)]
    fn ladder(side: u8) -> LadderId {
        if side == BUY { BIDS } else { ASKS }
    }

    #[inline(always)]
    fn chain_of(&self, id: u64) -> usize {
        (id.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) as usize & self.chains.len().wrapping_sub(1)
    }

    /// Takes an order out of the index; [`Slot::NONE`] if it is not open.
    #[inline(always)]
    fn unindex(&mut self, id: u64) -> Slot {
        let chain = self.chain_of(id);
        let (mut before, mut slot) = (Slot::NONE, self.chains[chain]);
        while let Some(&open) = self.store.get(slot) {
            if open.id == id {
                match before {
                    Slot::NONE => self.chains[chain] = open.next,
                    before => self.store.order_mut(before).next = open.next,
                }
                break;
            }
            (before, slot) = (slot, open.next);
        }
        slot
    }

    #[cold]
    fn grow(&mut self) {
        self.chains = vec![Slot::NONE; self.chains.len() * 4];
        let open: Vec<_> = self.store.slots().map(|(slot, open)| (slot, open.id)).collect();
        for (slot, id) in open {
            let chain = self.chain_of(id);
            self.store.order_mut(slot).next = std::mem::replace(&mut self.chains[chain], slot);
        }
    }

    #[inline(always)]
    pub(crate) fn new_order(&mut self, new: &NewOrder, sink: &mut impl ReportSink) {
        let NewOrder { order, sequence, price, quantity, side, .. } = *new;
        sink.send(Report::of(ReportKind::OrderAck, sequence, order, side, price, quantity));
        let left = self.match_order(order, sequence, price, quantity, side, sink);
        if left == 0 {
            return;
        }
        if new.immediate_or_cancel == 0 {
            self.rest(order, price, left, side);
        } else {
            sink.send(Report::of(ReportKind::CancelAck, sequence, order, side, price, left));
        }
    }

    #[inline(always)]
    pub(crate) fn cancel(&mut self, cancel: &Cancel, sink: &mut impl ReportSink) {
        let Cancel { order, sequence } = *cancel;
        let slot = self.unindex(order);
        if slot == Slot::NONE {
            return sink.send(Report::of(ReportKind::CancelReject, sequence, order, 0, 0, 0));
        }
        let side = (self.store.tag(slot) & 1) as u8;
        let price = self.store.key(slot);
        self.store.remove(slot);
        sink.send(Report::of(ReportKind::CancelAck, sequence, order, side, price, 0));
    }

    #[inline(always)]
    pub(crate) fn modify(&mut self, modify: &Modify, sink: &mut impl ReportSink) {
        let Modify { order, sequence, price, quantity, side, .. } = *modify;
        let slot = self.unindex(order);
        if slot == Slot::NONE {
            return sink.send(Report::of(ReportKind::ModifyReject, sequence, order, 0, 0, 0));
        }
        self.store.remove(slot);
        sink.send(Report::of(ReportKind::ModifyAck, sequence, order, side, price, quantity));
        let left = self.match_order(order, sequence, price, quantity, side, sink);
        if left > 0 {
            self.rest(order, price, left, side);
        }
    }

    /// Matches with the other side at `price` or better, and returns the remaining quantity.
    #[inline(always)]
    fn match_order(
        &mut self,
        order: u64,
        sequence: u64,
        price: i64,
        quantity: u32,
        side: u8,
        sink: &mut impl ReportSink,
    ) -> u32 {
        let against = if side == BUY { ASKS } else { BIDS };
        let mut left = quantity;
        while left > 0 {
            let Some(best) = self.store.best_key(against) else { break };
            if if side == BUY { best > price } else { best < price } {
                break;
            }
            let maker = self.store.best(against).expect("it has a best key").first();
            let id = self.store.order(maker).id;
            let open = self.store.leaves(maker);
            let qty = open.min(Qty(u64::from(left)));
            if self.store.fill(maker, qty) == Qty(0) {
                self.unindex(id);
                self.store.vacate(maker);
            }
            let traded = u32::try_from(qty.0).expect("no more than the 32 bits left");
            left -= traded;
            sink.send(Report::trade(sequence, best, traded, id, order));
        }
        left
    }

    #[inline(always)]
    fn rest(&mut self, order: u64, price: i64, left: u32, side: u8) {
        let left = Qty(u64::from(left));
        if self.store.len() >= self.chains.len() / 2 {
            self.grow();
        }
        let chain = self.chain_of(order);
        let slot =
            self.store.insert(Open { id: order, next: self.chains[chain] }, left, left, u32::from(side));
        self.store.join(slot, Self::ladder(side), price);
        self.chains[chain] = slot;
    }

    pub(crate) fn best_bid(&self) -> Option<i64> {
        self.store.best_key(BIDS)
    }

    pub(crate) fn best_ask(&self) -> Option<i64> {
        self.store.best_key(ASKS)
    }

    /// The quantity at a price.
    pub(crate) fn depth(&self, price: i64, side: u8) -> u64 {
        self.store.level_at(Self::ladder(side), price).map_or(0, |level| level.total().0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ReportSink for Vec<(ReportKind, u64, i64, u32)> {
        fn send(&mut self, report: Report) {
            let order = if report.kind == ReportKind::Trade { report.maker } else { report.order };
            self.push((report.kind, order, report.price, report.quantity));
        }
    }

    fn new(order: u64, side: u8, quantity: u32, price: i64, immediate_or_cancel: u8) -> NewOrder {
        NewOrder { order, sequence: order, price, quantity, side, immediate_or_cancel, reserved: [0; 2] }
    }

    const SELL: u8 = 1;

    #[test]
    fn the_best_price_and_then_the_oldest_order_trade_first_at_the_makers_price() {
        let (mut matcher, mut reports) = (Matcher::new(), Vec::new());
        for (order, price) in [(1, 102), (2, 101), (3, 101)] {
            matcher.new_order(&new(order, SELL, 10, price, 0), &mut reports);
        }
        reports.clear();
        matcher.new_order(&new(4, BUY, 25, 101, 0), &mut reports);
        let expected = [
            (ReportKind::OrderAck, 4, 101, 25),
            (ReportKind::Trade, 2, 101, 10),
            (ReportKind::Trade, 3, 101, 10),
        ];
        assert_eq!(reports, expected);
        assert_eq!(
            (matcher.best_bid(), matcher.best_ask(), matcher.depth(101, BUY)),
            (Some(101), Some(102), 5)
        );
    }

    #[test]
    fn the_rest_of_an_immediate_order_is_cancelled_and_unknown_orders_are_rejected() {
        let (mut matcher, mut reports) = (Matcher::new(), Vec::new());
        matcher.new_order(&new(1, BUY, 10, 100, 0), &mut reports);
        matcher.new_order(&new(2, SELL, 15, 100, 1), &mut reports);
        matcher.cancel(&Cancel { order: 1, sequence: 3 }, &mut reports);
        let modify = Modify { order: 7, sequence: 4, price: 1, quantity: 1, side: BUY, reserved: [0; 3] };
        matcher.modify(&modify, &mut reports);
        assert_eq!(
            reports[3..],
            [
                (ReportKind::CancelAck, 2, 100, 5),
                (ReportKind::CancelReject, 1, 0, 0),
                (ReportKind::ModifyReject, 7, 0, 0),
            ]
        );
        assert_eq!((matcher.best_bid(), matcher.best_ask()), (None, None));
    }

    #[test]
    fn a_modified_order_goes_to_the_back_and_may_trade_at_once() {
        let (mut matcher, mut reports) = (Matcher::new(), Vec::new());
        matcher.new_order(&new(1, BUY, 10, 100, 0), &mut reports);
        matcher.new_order(&new(2, BUY, 10, 100, 0), &mut reports);
        matcher.new_order(&new(3, SELL, 10, 105, 0), &mut reports);
        reports.clear();
        let modify =
            |order, price, side| Modify { order, sequence: 9, price, quantity: 11, side, reserved: [0; 3] };
        matcher.modify(&modify(1, 100, BUY), &mut reports);
        matcher.modify(&modify(3, 99, SELL), &mut reports);
        let expected = [
            (ReportKind::ModifyAck, 1, 100, 11),
            (ReportKind::ModifyAck, 3, 99, 11),
            (ReportKind::Trade, 2, 100, 10),
            (ReportKind::Trade, 1, 100, 1),
        ];
        assert_eq!(reports, expected);
        assert_eq!((matcher.depth(100, BUY), matcher.best_ask()), (10, None));
    }

    #[test]
    fn every_open_order_is_found_once_however_the_index_has_grown() {
        let (mut matcher, mut reports) = (Matcher::new(), Vec::new());
        let ids = || (1..=5 * FIRST_CHAINS as u64).map(|number| number.wrapping_mul(number << 20 | 1));
        ids().for_each(|id| matcher.new_order(&new(id, BUY, 10, 100, 0), &mut reports));
        matcher.new_order(&new(0, SELL, 1_000, 100, 1), &mut reports);
        for round in 0..2 {
            reports.clear();
            ids().rev().for_each(|order| matcher.cancel(&Cancel { order, sequence: 2 }, &mut reports));
            let cancelled =
                reports.iter().filter(|report| report.0 == ReportKind::CancelAck).map(|report| report.1);
            let open: Vec<_> = ids().skip(100).filter(|_| round == 0).collect();
            assert!(cancelled.rev().eq(open), "the first hundred are filled");
        }
    }
}
