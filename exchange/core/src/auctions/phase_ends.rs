//! Cancels the orders that expire when the opening auction ends or the market closes. In a large book, most
//! orders stay open, so finding the few to cancel must be cheap.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::open_orders::OrderRecord;
use crate::orders::{LadderKind, Order};
use book::Slot;
use exchange_messages::event::CancelReason;
use exchange_messages::terms::TimeInForce::{
    AtTheClose, AtTheOpen, Day, FillOrKill, GoodTillCancel, GoodTillDate, ImmediateOrCancel,
};
use exchange_messages::{ClOrdId, InstrumentId, OrderId};

/// Walking a linked queue costs about this many times as much per order as scanning the order store
/// sequentially.
const QUEUE_COST: usize = 8;

pub(crate) type FoundOrder = (InstrumentId, OrderId, Slot);

/// At the close, orders are cancelled in three passes: auction-only orders, then day orders, then market
/// orders. These are the cancel reasons of the passes, in that order.
const REASONS: [CancelReason; 3] =
    [CancelReason::AuctionRemainder, CancelReason::Expired, CancelReason::NoLiquidity];

fn reason_at_close(order: &Order) -> Option<CancelReason> {
    match order.terms().time_in_force {
        AtTheOpen | AtTheClose => Some(CancelReason::AuctionRemainder),
        Day | ImmediateOrCancel | FillOrKill => Some(CancelReason::Expired),
        _ => (order.ladder == LadderKind::Book && order.is_unpriced()).then_some(CancelReason::NoLiquidity),
    }
}

/// The orders that match `wanted`, sorted by instrument and order id.
fn select<'a>(
    orders: impl Iterator<Item = (Slot, &'a OrderRecord)>,
    wanted: impl Fn(&OrderRecord) -> bool,
) -> Vec<FoundOrder> {
    let found = orders.filter(|(_, record)| wanted(record));
    let mut found: Vec<_> = found.map(|(slot, record)| (record.instrument(), record.id(), slot)).collect();
    found.sort_unstable();
    found
}

fn may_end_at_close(record: &OrderRecord) -> bool {
    !matches!(record.time_in_force(), GoodTillCancel | GoodTillDate) || record.is_unpriced()
}

impl Exchange {
    /// Runs `close`, which closes all instruments, after finding all candidates for cancellation in a single
    /// scan. `close` must not enter new orders.
    pub(crate) fn closing_all<R>(&mut self, close: impl FnOnce(&mut Self) -> R) -> R {
        self.scratch.closing = Some(select(self.orders.records(), may_end_at_close));
        let result = close(self);
        self.scratch.closing = None;
        result
    }

    fn select_in(&self, id: InstrumentId, wanted: impl Fn(&OrderRecord) -> bool) -> Vec<FoundOrder> {
        let ladders = self.instruments.get(id).into_iter().flat_map(|found| found.market.ladders());
        let levels = ladders.flat_map(|ladder| self.orders.levels(ladder));
        let levels: Vec<_> = levels.collect();
        let count: usize = levels.iter().map(|level| level.orders() as usize).sum();
        if count == 0 || count * QUEUE_COST < self.orders.len() {
            let slots = levels.into_iter().flat_map(|level| self.orders.queue(level));
            select(slots.map(|slot| (slot, self.orders.record(slot))), wanted)
        } else {
            select(self.orders.records(), |record| record.instrument() == id && wanted(record))
        }
    }

    /// Cancels what was not filled in the opening auction and cannot rest in the book.
    pub(crate) fn cancel_after_opening(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        for (.., slot) in
            self.select_in(id, |record| record.time_in_force() == AtTheOpen || record.is_unpriced())
        {
            let order = self.orders.order(slot);
            let is_remainder = order.terms().time_in_force == AtTheOpen;
            let reason =
                if is_remainder { CancelReason::AuctionRemainder } else { CancelReason::NoLiquidity };
            if order.ladder == LadderKind::Book {
                self.cancel_resting(slot, reason, ClOrdId::default(), context);
            }
        }
    }

    /// Cancels the instrument's orders that do not carry over to the next trading day.
    pub(crate) fn cancel_after_close(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        let mut left = match &self.scratch.closing {
            Some(all) => {
                let from = &all[all.partition_point(|(instrument, ..)| *instrument < id)..];
                from[..from.partition_point(|(instrument, ..)| *instrument == id)].to_vec()
            }
            None => self.select_in(id, may_end_at_close),
        };
        for wanted in REASONS {
            left.retain(|&(.., slot)| {
                // The candidates may have been collected before the closing auction, which may have filled
                // and removed this order.
                let found = self
                    .orders
                    .is_occupied(slot)
                    .then(|| reason_at_close(&self.orders.order(slot)))
                    .flatten();
                if found == Some(wanted) {
                    self.cancel_resting(slot, wanted, ClOrdId::default(), context);
                }
                found.is_some_and(|found| found != wanted)
            });
        }
    }
}
