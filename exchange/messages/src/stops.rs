//! Stop-losses on limit orders (one-cancels-other), and trailing stops. Since rules version 9.
//!
//! Both are attachments of an order, and are echoed in every event about it. A reader that ignores them sees
//! an ordinary limit order, or a stop order with its first stop price, and keeps a correct book.

use crate::attachment::AttachmentKind;
use crate::event::{OrderView, Replaced};
use crate::market::MarketTerms;
use crate::terms::{MAX_PRICE, OrderType, Side, Terms};
use crate::{ClOrdId, OrderId, Price};
use wire::attachment::{Attachment, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// A stop on a limit order. When a trade reaches the stop price, what remains of the order leaves its place in
/// the book and executes at another price.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct StopLoss {
    /// The price that triggers the stop.
    pub stop_price: Price,
    /// The order's limit once it has triggered; 0 to execute at the market.
    pub limit: Price,
    /// The engine sets this to 1 when the stop triggers. Requests have 0.
    pub is_triggered: u8,
}

impl Attachment for StopLoss {
    const KIND: u8 = AttachmentKind::StopLoss as u8;
}

impl StopLoss {
    /// A stop-loss for a request.
    #[must_use]
    pub const fn new(stop_price: Price, limit: Price) -> Self {
        Self { stop_price, limit, is_triggered: 0 }
    }

    /// The stop-loss among an order's attachments, unless it has triggered.
    #[must_use]
    pub fn waiting(attachments: Attachments<'_>) -> Option<Self> {
        attachments.value().filter(|stop_loss: &Self| stop_loss.is_triggered == 0)
    }

    /// The terms of the stop order that would execute like this stop-loss on a limit order with `terms`.
    #[must_use]
    pub fn as_stop(self, terms: &Terms) -> Terms {
        let order_type = if { self.limit } == Price(0) { OrderType::Stop } else { OrderType::StopLimit };
        let post_only = crate::terms::PostOnly::No;
        Terms { order_type, post_only, price: self.limit, stop_price: self.stop_price, ..*terms }
    }

    /// Whether this stop-loss's limit is at or beyond that of its order, where a triggered order would not trade.
    #[must_use]
    pub fn has_unreachable_limit(self, terms: &Terms) -> bool {
        let (own, of_order) = (self.limit, terms.price);
        own != Price(0) && if terms.side == Side::Buy { own <= of_order } else { own >= of_order }
    }

    /// Whether a change from `before` moves the stop price past a limit that stays as it is.
    #[must_use]
    pub fn passes_its_limit(self, before: Self, side: Side) -> bool {
        let is_past = |Self { stop_price, limit, .. }| {
            if side == Side::Buy { stop_price > limit } else { stop_price < limit }
        };
        let limit = self.limit;
        limit != Price(0) && limit == { before.limit } && is_past(self) && !is_past(before)
    }

    /// The highest of an order's three prices, at which a buy reserves funds.
    #[must_use]
    pub fn highest_price(self, limit: Price) -> Price {
        limit.max(self.stop_price).max(self.limit)
    }
}

/// The distance at which a stop order's stop price follows the best price since its entry. Exactly one of
/// `ticks` and `basis_points` is above 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Trail {
    /// The distance in ticks.
    pub ticks: u32,
    /// The distance in hundredths of a percent of the best price; below 10,000.
    pub basis_points: u32,
    /// The size of a tick. The engine sets it to the tick at the last price when it accepts the distance.
    pub tick: Price,
}

impl Attachment for Trail {
    const KIND: u8 = AttachmentKind::Trail as u8;
}

impl Trail {
    /// The basis points of the whole price.
    pub const WHOLE: u32 = 10_000;

    /// Whether exactly one distance is given, and it is in range.
    #[must_use]
    pub const fn is_valid(self) -> bool {
        (self.ticks == 0) != (self.basis_points == 0) && self.basis_points < Self::WHOLE
    }

    /// The stop price of an order on `side` whose best price is `best`: the highest since its entry for a
    /// sell, and the lowest for a buy. A distance in basis points is rounded up to a price unit.
    #[must_use]
    pub fn stop_price(self, side: Side, best: Price) -> Price {
        let share =
            best.0.unsigned_abs().saturating_mul(self.basis_points.into()).div_ceil(Self::WHOLE.into());
        let distance = { self.tick }.0.saturating_mul(self.ticks.into()).saturating_add_unsigned(share);
        Price(match side {
            Side::Buy => best.0.saturating_add(distance),
            Side::Sell => best.0.saturating_sub(distance),
        })
    }

    /// The stop price in the terms of an order whose best price is `best`. It is rounded to a tick, away from the
    /// market, so that it is never reached before the exact one. `None` if there is no price to follow, or the
    /// result is not a valid price.
    #[must_use]
    pub fn first_stop_price(self, side: Side, best: Price, market: &MarketTerms) -> Option<Price> {
        let exact = Some(self.stop_price(side, best))
            .filter(|exact| best.0 > 0 && (1..=MAX_PRICE.0).contains(&exact.0))?;
        let tick = market.tick_at(exact).0;
        Some(Price(if side == Side::Buy { exact.0 + tick - 1 } else { exact.0 } / tick * tick))
    }
}

/// A trailing stop whose best price a bust or correction has changed. A list of them is attached to an otherwise
/// unchanged `BandsChanged`. Since rules version 10.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct MovedStop {
    /// The stop order.
    pub order: OrderId,
    /// The price that it trails from now on.
    pub best: Price,
}

impl MovedStop {
    /// The most that one event lists.
    pub const PER_EVENT: usize = 200;
}

/// The terms that a replace request does not name, and for which the gateway has filled in defaults. An order with a
/// stop-loss and a trailing stop keep their own instead. This is the first reserved byte of the request's terms, since an
/// attachment would keep ordinary replaces off the fast path. Since rules version 10.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unnamed(u8);

impl Unnamed {
    /// The time in force, and the expiry unless the request has one.
    pub const TIME_IN_FORCE: Self = Self(1);
    /// Whether the order may take liquidity.
    pub const POST_ONLY: Self = Self(2);
    /// The self-trade prevention.
    pub const SELF_TRADE: Self = Self(4);
    /// The stop price in the request's [`StopLoss`].
    pub const STOP_LOSS_PRICE: Self = Self(8);
    /// The limit in the request's [`StopLoss`].
    pub const STOP_LOSS_LIMIT: Self = Self(16);

    /// Whether a request with these terms leaves this term unnamed.
    #[must_use]
    pub const fn is_in(self, requested: &Terms) -> bool {
        requested.reserved[0] & self.0 != 0
    }

    /// Marks this term as unnamed in a request.
    pub const fn add_to(self, requested: &mut Terms) {
        requested.reserved[0] |= self.0;
    }
}

crate::attachment::attachments! {
    /// The current stop price of a trailing stop. Attached to its `Triggered` event and its status reports.
    TrailedStop(Price);
    /// Marks the cancellation of an order whose stop-loss has triggered, and whose
    /// [successor](ClOrdId::of_successor) follows in the next events. The value is always 1. Since rules version 10.
    Continued(u8);
}

/// The ClOrdID of a successor begins with this.
const SUCCESSOR_PREFIX: &str = "~s";

impl ClOrdId {
    /// The ClOrdID of the stop order that continues `order` in an auction, after the stop-loss of `order` has triggered.
    /// It is `~s` and the order id, which has at most 16 digits.
    #[must_use]
    pub fn of_successor(order: OrderId) -> Self {
        let mut field = [0; Self::MAX];
        field.iter_mut().zip(format!("{SUCCESSOR_PREFIX}{order}").bytes()).for_each(|(to, byte)| *to = byte);
        zerocopy::transmute!(field)
    }
}

impl OrderView {
    /// The order that this one continues, if it is a [successor](ClOrdId::of_successor).
    #[must_use]
    pub fn predecessor(&self) -> Option<OrderId> {
        let cl_ord_id = { self.order }.is_quote().then_some(self.cl_ord_id)?;
        let digits = cl_ord_id.as_bytes().strip_prefix(SUCCESSOR_PREFIX.as_bytes())?;
        str::from_utf8(digits).ok()?.parse().ok().map(OrderId)
    }
}

/// A stop-loss changes an order's price without a request from its owner. Readers of releases up to 0.4.0 accept
/// a new price only in a `Replaced` event that also changes the client order id. The engine therefore reports
/// the trigger in two such events: the first clears the id, and the second restores it with the new price.
/// [`ExchangeEvent::data`](crate::ExchangeEvent::data) hides this from readers.
impl Replaced {
    /// Whether this is the first event of a triggered stop-loss, which changes nothing that clients see.
    #[must_use]
    pub fn precedes_trigger(&self) -> bool {
        ({ self.order.cl_ord_id }) == ClOrdId::default()
    }

    /// Whether this event reports a triggered stop-loss, and not the replace request of a client.
    #[must_use]
    pub fn is_trigger(&self) -> bool {
        ({ self.orig_cl_ord_id }) == ClOrdId::default()
    }
}
