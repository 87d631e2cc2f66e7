//! The results of applying an event: what it changed, or how it contradicts earlier events.

use exchange_messages::event::{CancelReason, OrderView};
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, InstrumentId, OrderId, Price, Qty, TradeId};
use thiserror::Error;
use wire::{FrameError, Outbound, ReportSeq, SessionId};

/// What an event changed for an [`crate::OrderManager`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing that the manager tracks changed, as with rejections, logons, ledger and administrative events.
    Nothing,
    /// An order was accepted.
    Opened {
        /// The session that owns it.
        session: SessionId,
        /// The new order.
        order: OrderView,
    },
    /// An order was replaced, triggered or restated. A replace that reduces the quantity to what is already
    /// filled finishes the order.
    Changed {
        /// The session that owns it.
        session: SessionId,
        /// The order before.
        before: OrderView,
        /// The order after.
        after: OrderView,
    },
    /// An order traded. It is finished if no open quantity remains.
    Filled {
        /// The session that owns it.
        session: SessionId,
        /// The order before.
        before: OrderView,
        /// The order after.
        after: OrderView,
        /// The trade id.
        trade: TradeId,
        /// The order on the other side.
        contra: OrderId,
        /// The price.
        price: Price,
        /// The quantity.
        qty: Qty,
    },
    /// An order was cancelled or has expired.
    Done {
        /// The session that owns it.
        session: SessionId,
        /// The order before.
        before: OrderView,
        /// The order after.
        after: OrderView,
        /// The reason.
        reason: CancelReason,
    },
    /// One side of a trade was busted or corrected.
    TradeChanged(TradeId),
    /// An instrument was defined, or its phase, price bands, lead market maker or prices changed.
    InstrumentChanged(InstrumentId),
    /// The day is over. Finished orders and executions are dropped.
    DayEnded,
}

/// What an event changed in [`crate::Books`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Touched {
    /// No resting order changed.
    Nothing,
    /// Up to two price levels changed on one side of a book.
    Levels {
        /// The instrument.
        instrument: InstrumentId,
        /// The side.
        side: Side,
        /// The price of the order's level before; `None` if it was not in the book.
        was: Option<Price>,
        /// The price of the order's level after; `None` if it is not in the book.
        is: Option<Price>,
    },
    /// Anything about the instrument may have changed, because it was defined or its phase or bands changed.
    Whole(InstrumentId),
}

/// An event that contradicts earlier ones. It changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("event {outbound}: {fault}")]
pub struct Inconsistent {
    /// The number of the event.
    pub outbound: Outbound,
    /// What is wrong with it.
    pub fault: Fault,
}

/// The field of an order in which an event differs from the expected state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Part {
    /// Its order id.
    #[error("number")]
    Order,
    /// Its terms.
    #[error("terms")]
    Terms,
    /// Its status.
    #[error("status")]
    Status,
    /// Its filled quantity.
    #[error("filled quantity")]
    Cum,
    /// Its open quantity.
    #[error("open quantity")]
    Leaves,
    /// The sum of price times quantity.
    #[error("notional")]
    Notional,
    /// Its ClOrdID.
    #[error("client order id")]
    Name,
    /// Its account.
    #[error("account")]
    Account,
}

/// What is wrong with an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Fault {
    /// The event number is not the next one.
    #[error("event {expected} was to come: events are missing, or came twice")]
    Gap {
        /// The expected event number.
        expected: Outbound,
    },
    /// The report number is not the next one of its session.
    #[error("report {found} of session {session} follows report {last}")]
    ReportGap {
        /// The session.
        session: SessionId,
        /// The session's last report number.
        last: ReportSeq,
        /// The report number of this event.
        found: ReportSeq,
    },
    /// The body cannot be read.
    #[error("{0}")]
    Body(FrameError),
    /// The order is not open.
    #[error("order {0} is not open")]
    UnknownOrder(OrderId),
    /// The order was accepted before.
    #[error("order {0} was accepted before")]
    KnownOrder(OrderId),
    /// The order belongs to another session.
    #[error("order {order} is session {owner}'s")]
    OtherSession {
        /// The order.
        order: OrderId,
        /// Its owner.
        owner: SessionId,
    },
    /// Another order of the session has this ClOrdID.
    #[error("order {order} is called {name:?} already")]
    NameTaken {
        /// The order that has the ClOrdID.
        order: OrderId,
        /// The ClOrdID.
        name: ClOrdId,
    },
    /// The order's new state does not follow from the previous one.
    #[error("the {part} of order {order} does not follow from earlier events")]
    Differs {
        /// The order.
        order: OrderId,
        /// The part that differs.
        part: Part,
    },
    /// The filled order is not in the book, or not at this price or in this quantity.
    #[error("order {0} is not in the book for this fill")]
    NotInBook(OrderId),
    /// The triggered order was not an untriggered stop order.
    #[error("order {0} is not a waiting stop")]
    NoStop(OrderId),
    /// The instrument was not defined.
    #[error("instrument {0} is not defined")]
    UnknownInstrument(InstrumentId),
    /// The instrument was defined before.
    #[error("instrument {0} was defined before")]
    KnownInstrument(InstrumentId),
    /// The instrument has no tick size.
    #[error("instrument {0} has no tick")]
    NoTick(InstrumentId),
    /// The phase change starts from a phase that the instrument is not in.
    #[error("instrument {0} is in another phase than the event says")]
    OtherPhase(InstrumentId),
    /// The trade id is not the next one.
    #[error("trade {found} where trade {expected} was to come")]
    TradeGap {
        /// The expected trade id.
        expected: TradeId,
        /// The trade id of this event.
        found: TradeId,
    },
    /// Another event arrived between the two fills of a trade.
    #[error("the other side of trade {0} was to come")]
    HalfTrade(TradeId),
    /// The two sides of a trade, or a trade and its later change, contradict each other.
    #[error("an event of trade {0} contradicts an earlier one")]
    TradeDiffers(TradeId),
    /// A bust or correction refers to a trade that is not from this trading day, or is already busted.
    #[error("trade {0} cannot be changed: it is not of this day, or was undone")]
    UnknownTrade(TradeId),
    /// More orders are open than the consumer has capacity for.
    #[error("no capacity for another order: the limit of the consumer is below the engine's")]
    NoRoom,
}
