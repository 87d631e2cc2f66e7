//! Mirrors the matching rules (docs/reference/matching.md) whose results no event reports: where an order
//! rests, and which events a command must still produce.

use exchange_messages::event::{CancelReason, Filled, Liquidity, OrderView};
use exchange_messages::terms::{OrderType, Phase, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{OrderId, Price, Qty};

/// The queue of an instrument that an order is in, or would be in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OrderQueue {
    /// The order book. This includes orders that match on entry and never rest.
    Book,
    /// The stop orders that wait for their trigger price.
    Stop,
    /// The orders that wait for the closing auction.
    Waiting,
}

/// The queue of a new order.
pub(crate) fn initial_queue(phase: Phase, terms: &Terms) -> OrderQueue {
    if is_stop(terms) {
        OrderQueue::Stop
    } else if is_at_the_close(terms) && phase != Phase::ClosingAuction {
        OrderQueue::Waiting
    } else {
        OrderQueue::Book
    }
}

pub(crate) fn is_stop(terms: &Terms) -> bool {
    matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit)
}

pub(crate) fn is_at_the_close(terms: &Terms) -> bool {
    terms.time_in_force == TimeInForce::AtTheClose
}

/// True for a market order, and for a stop order that becomes one.
pub(crate) fn is_unpriced(terms: &Terms) -> bool {
    matches!(terms.order_type, OrderType::Market | OrderType::Stop)
}

/// Whether an order's unfilled remainder may rest in the book.
pub(crate) fn may_rest(phase: Phase, terms: &Terms) -> bool {
    let immediate = matches!(terms.time_in_force, TimeInForce::ImmediateOrCancel | TimeInForce::FillOrKill);
    !immediate && (phase != Phase::Continuous || !is_unpriced(terms))
}

/// Whether a replaced order keeps its priority: price and display quantity must stay the same (for a stop
/// order, the stop price), and the quantity must fall.
#[must_use]
pub fn keeps_priority(queue: OrderQueue, was: &Terms, is: &Terms) -> bool {
    let standing = |terms: &Terms| match queue {
        OrderQueue::Book | OrderQueue::Waiting => (terms.price, terms.display),
        OrderQueue::Stop => (terms.stop_price, Qty(0)),
    };
    standing(was) == standing(is) && { is.qty } < { was.qty }
}

/// The base price for an unpriced order's collar: its stop price if it has one, or else the reference price.
pub(crate) fn base(terms: &Terms, reference: Price) -> Price {
    if is_stop(terms) { terms.stop_price } else { reference }
}

/// The quantity that an order displays when it comes to rest, or after a replenishment.
pub(crate) fn displayed(view: &OrderView) -> Qty {
    let (display, leaves) = ({ view.terms }.display, view.leaves);
    if display == Qty(0) { leaves } else { display.min(leaves) }
}

/// Tracks which events the current command must still produce, according to docs/reference/matching.md,
/// sections 3 and 5.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingEvents {
    /// Whether the second fill of a trade is still outstanding.
    pub(crate) half: bool,
    /// The incoming order, if it must still get a fill, restatement or cancel.
    pub(crate) order: Option<OrderId>,
    /// The quantity that an auction has yet to fill.
    pub(crate) auction: u64,
    /// The last incoming order, and its self-trade prevention mode.
    pub(crate) incoming: (OrderId, Option<SelfTrade>),
}

impl PendingEvents {
    /// Whether no further event must follow.
    pub(crate) fn is_empty(&self) -> bool {
        !self.half && self.order.is_none() && self.auction == 0
    }

    /// Records an incoming order. If it cannot rest, or has a minimum quantity (`least`), the same command
    /// must go on to fill or cancel it.
    pub(crate) fn order_entered(&mut self, order: &OrderView, rests: bool, least: Qty) {
        self.incoming = (order.order, Some({ order.terms }.self_trade));
        self.order = (!rests || least > Qty(0)).then_some(order.order);
    }

    /// Records one side of a trade. `rests` says whether the order's remainder is in the book.
    pub(crate) fn filled(&mut self, fill: &Filled, rests: bool) {
        self.half = !self.half;
        let OrderView { order, leaves, terms, .. } = fill.order;
        match fill.liquidity {
            Liquidity::Maker => {}
            Liquidity::Taker => self.order = (leaves > Qty(0) && !rests).then_some(order),
            Liquidity::Auction if terms.side == Side::Buy => {
                self.auction = self.auction.saturating_sub({ fill.last_qty }.0);
            }
            Liquidity::Auction => {}
        }
    }

    /// Records a cancelled order.
    pub(crate) fn cancelled(&mut self, order: OrderId, reason: CancelReason) {
        if self.order == Some(order) {
            self.order = None;
        } else if reason == CancelReason::SelfTrade {
            self.self_trade_prevented(order, true);
        }
    }

    /// Records an auction that trades this quantity.
    pub(crate) fn auction_started(&mut self, qty: Qty) {
        self.auction = qty.0;
    }

    /// Records that self-trade prevention reduced or cancelled `order`; `rests` says whether that order is in
    /// the book. Some prevention modes affect both the resting and the incoming order. The resting order's
    /// event then comes first, and one for the incoming order is still expected.
    pub(crate) fn self_trade_prevented(&mut self, order: OrderId, rests: bool) {
        let (incoming, mode) = self.incoming;
        if order == incoming {
            self.order = (!rests).then_some(order);
        } else if matches!(mode, Some(SelfTrade::CancelBoth | SelfTrade::Decrement)) {
            self.order = Some(incoming);
        }
    }
}
