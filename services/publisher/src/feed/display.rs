//! Tracks which orders the feed displays, and emits the messages that add, execute, reduce, replace and
//! delete them.

use super::{FIRST_FEED_REFERENCE, Feed, letter};
use crate::itch::{
    AddOrder, Number, OrderCancel, OrderDelete, OrderExecuted, OrderExecutedWithPrice, OrderReplace, Stock,
};
use exchange_messages::event::Filled;
use exchange_messages::terms::{OrderType, Side};
use exchange_messages::{ExchangeRules, InstrumentId, OrderId, Qty, TradeId};
use orders::{OrderQueue, RestingOrder};

/// An order as consumers see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DisplayedOrder {
    pub(crate) reference: u64,
    pub(crate) shares: u64,
}

/// The order reference under which an order will appear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReferenceKind {
    /// Use the exchange's order id, because the order is being displayed for the first time.
    OrderId,
    /// Use a new reference that the feed assigns itself. This applies to an order that was displayed before
    /// (an iceberg's next slice, for example), or that was not displayed when it was entered.
    Assigned,
}

/// An order's fields, converted to the feed's format.
struct DisplayFields {
    locate: u16,
    stock: Stock,
    side: u8,
    shares: u64,
    price: Number,
}

impl Feed {
    /// The displayed fields of an order in the book. Orders without a price wait for an auction and are not
    /// displayed.
    fn display(&mut self, order: OrderId) -> Option<DisplayFields> {
        let (place, RestingOrder { view, price, shown, .. }) = self.market.books().order(order)?;
        let terms = view.terms;
        let unpriced = matches!(terms.order_type, OrderType::Market | OrderType::Stop);
        if place != OrderQueue::Book || unpriced || shown == Qty(0) {
            return None;
        }
        let listing = self.listings.get_mut(&{ terms.instrument })?;
        let price = listing.price(price, &mut self.limitations)?;
        let shares = listing.shares(shown, &mut self.limitations);
        Some(DisplayFields {
            locate: listing.locate,
            stock: listing.stock,
            side: letter(terms.side),
            shares,
            price,
        })
    }

    /// Queues an order to be added to the feed once all events of the current command have been applied.
    pub(super) fn display_later(&mut self, order: OrderId, instrument: InstrumentId, kind: ReferenceKind) {
        self.to_display.insert(order, kind);
        self.to_display_in = instrument;
    }

    /// Publishes the orders queued by `display_later`, once the current command has completed.
    pub(super) fn display_settled(&mut self) {
        let (instrument, books) = (self.to_display_in, self.market.books());
        if self.to_display.is_empty() || !books.is_settled(instrument) {
            return;
        }
        if self.to_display.len() == 1 {
            let only = self.to_display.drain().next();
            only.into_iter().for_each(|(order, kind)| self.add(order, kind));
            return;
        }
        // Consumers append each new order to its price level, so the messages must follow the order of the
        // queue.
        let mut to_display = Vec::with_capacity(self.to_display.len());
        for order in [Side::Buy, Side::Sell].into_iter().flat_map(|side| books.queue(instrument, side)) {
            let order = order.view.order;
            to_display.extend(self.to_display.remove(&order).map(|kind| (order, kind)));
            if self.to_display.is_empty() {
                break;
            }
        }
        self.to_display.clear();
        to_display.into_iter().for_each(|(order, kind)| self.add(order, kind));
    }

    fn add(&mut self, order: OrderId, kind: ReferenceKind) {
        let Some(DisplayFields { locate, stock, side, shares, price }) = self.display(order) else { return };
        let reference = match kind {
            ReferenceKind::OrderId => order.0,
            ReferenceKind::Assigned => FIRST_FEED_REFERENCE | (self.last + 1),
        };
        self.emit(locate, |head| AddOrder { head, reference, side, shares: Number(shares), stock, price });
        self.displayed.insert(order, DisplayedOrder { reference, shares });
    }

    /// Removes an order from the feed when it leaves the book other than by a fill.
    pub(super) fn delete(&mut self, order: OrderId, instrument: InstrumentId) {
        self.to_display.remove(&order);
        if let Some(DisplayedOrder { reference, .. }) = self.displayed.remove(&order) {
            self.emit(self.locate(instrument), |head| OrderDelete { head, reference });
        }
    }

    /// Publishes any decrease in the displayed quantity of an order that keeps its priority.
    pub(super) fn reduce(&mut self, order: OrderId, instrument: InstrumentId) {
        let Some(DisplayedOrder { reference, shares }) = self.displayed.get(&order).copied() else { return };
        let Some(now) = self.display(order) else { return self.delete(order, instrument) };
        if now.shares < shares {
            let less = Number(shares - now.shares);
            self.emit(now.locate, |head| OrderCancel { head, reference, shares: less });
            self.displayed.insert(order, DisplayedOrder { reference, shares: now.shares });
        }
    }

    /// Publishes a replace that loses priority. If the new order trades before resting, the old one is
    /// deleted now and the remainder is added afterwards.
    pub(super) fn replace(&mut self, order: OrderId, instrument: InstrumentId, in_book: bool) {
        let is_complete = in_book && self.market.books().is_settled(instrument);
        if is_complete
            && let Some(DisplayedOrder { reference: original, .. }) = self.displayed.get(&order).copied()
            && let Some(DisplayFields { locate, shares, price, .. }) = self.display(order)
        {
            let reference = FIRST_FEED_REFERENCE | (self.last + 1);
            self.emit(locate, |head| OrderReplace {
                head,
                original,
                reference,
                shares: Number(shares),
                price,
            });
            self.displayed.insert(order, DisplayedOrder { reference, shares });
            return;
        }
        self.delete(order, instrument);
        if in_book {
            self.display_later(order, instrument, ReferenceKind::Assigned);
        }
    }

    /// Publishes a fill of a resting order. The displayed part becomes an Order Executed message, and any
    /// hidden part a Trade message.
    pub(super) fn fill_in_book(&mut self, fill: &Filled) {
        let (order, terms, qty, trade) = (fill.order.order, fill.order.terms, fill.last_qty, fill.trade);
        let instrument = terms.instrument;
        let mut hidden = qty.0;
        if let Some(DisplayedOrder { reference, shares }) = self.displayed.get(&order).copied() {
            let executed = shares.min(qty.0);
            hidden -= executed;
            self.emit(self.locate(instrument), |head| OrderExecuted {
                head,
                reference,
                shares: Number(executed),
                trade: trade.0,
            });
            if executed < shares {
                self.displayed.insert(order, DisplayedOrder { reference, shares: shares - executed });
            } else {
                self.displayed.remove(&order);
                // If the order is an iceberg, display its next slice once the command completes.
                self.display_later(order, instrument, ReferenceKind::Assigned);
            }
        }
        if hidden > 0 {
            self.print_trade(instrument, terms.side, fill.last_price, Qty(hidden), trade);
        }
    }

    /// Publishes an auction fill. Its executions are marked non-printable, because the Cross Trade message
    /// already reports the auction's total volume.
    pub(super) fn fill_in_auction(&mut self, fill: &Filled) {
        let sizes_trades = self.market.books().rules().sizes_auction_trades();
        let executed = self.reduce_in_auction(fill, if sizes_trades { fill.last_qty } else { Qty(u64::MAX) });
        if sizes_trades && fill.order.terms.side == Side::Buy && executed < { fill.last_qty }.0 {
            self.execute_hidden(fill);
        }
    }

    /// Reduces an order's displayed quantity after an auction fill. Up to `most` of the reduction is
    /// published as executed and the rest as cancelled. Returns the executed quantity.
    fn reduce_in_auction(&mut self, fill: &Filled, most: Qty) -> u64 {
        let (order, instrument) = (fill.order.order, fill.order.terms.instrument);
        let Some(was) = self.displayed.get(&order).copied() else { return 0 };
        let (reference, shares) = (was.reference, was.shares);
        let now = self.display(order).map_or(0, |now| now.shares);
        // An auction can replenish a partly consumed iceberg slice. ITCH cannot increase an order, so remove
        // it completely and add it again.
        let grows = now > shares;
        let less = if grows { shares } else { shares - now };
        let Some(listing) = self.listings.get(&instrument).filter(|_| less > 0) else { return 0 };
        let (locate, price) = (listing.locate, listing.scaled(fill.last_price));
        // If the auction price does not fit the field, publish the whole reduction as a cancel, so that
        // consumers' books stay correct.
        let executed = price.map_or(0, |price| {
            self.print_unprintable(locate, reference, less.min(most.0), fill.trade, price);
            less.min(most.0)
        });
        if executed < less {
            self.emit(locate, |head| OrderCancel { head, reference, shares: Number(less - executed) });
        }
        if less < shares {
            self.displayed.insert(order, DisplayedOrder { shares: now, ..was });
        } else {
            self.displayed.remove(&order);
            if grows {
                self.display_later(order, instrument, ReferenceKind::Assigned);
            }
        }
        executed
    }

    /// Publishes the full size of an auction trade whose buy order was partly or wholly hidden, so that
    /// consumers know how much a later bust reverses. The message must be non-printable, since the Cross
    /// Trade message already counts the volume. In ITCH only an order execution can be non-printable, so this
    /// adds a synthetic order and executes it immediately.
    fn execute_hidden(&mut self, fill: &Filled) {
        let Some(listing) = self.listings.get_mut(&{ fill.order.terms.instrument }) else { return };
        let Some(price) = listing.scaled(fill.last_price) else { return };
        let (locate, stock, shares) =
            (listing.locate, listing.stock, listing.shares(fill.last_qty, &mut self.limitations));
        let (reference, side) = (FIRST_FEED_REFERENCE | (self.last + 1), letter(Side::Buy));
        self.emit(locate, |head| AddOrder { head, reference, side, shares: Number(shares), stock, price });
        self.print_unprintable(locate, reference, shares, fill.trade, price);
    }

    fn print_unprintable(&mut self, locate: u16, reference: u64, shares: u64, trade: TradeId, price: Number) {
        let (shares, trade) = (Number(shares), trade.0);
        self.emit(locate, |head| OrderExecutedWithPrice {
            head,
            reference,
            shares,
            trade,
            printable: b'N',
            price,
        });
    }
}
