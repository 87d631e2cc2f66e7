//! Order entry requests and their reports.

use crate::member::Member;
use crate::record::{DecodeError, Record, enums, records};
use crate::schema::{MemberName, Schema};
use crate::{Bytes, Text};
use exchange_messages::attachment::TooOld;
use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, RejectReason};
use exchange_messages::terms::{
    MassScope, OrderType, PostOnly, SelfTrade, Side, Terms, TimeInForce, Trading,
};
use exchange_messages::{AccountId, InstrumentId, Money, Notional, OrderId, Price, Qty, TradeId};
use wire::{Nanos, Outbound, SessionId};

enums! {
    /// What an [`ExecutionReport`] reports.
    ExecutionKind {
        /// A new order was accepted.
        Accepted = 1,
        /// A part of the order, or all of it, has traded.
        Filled = 2,
        /// The rest of the order was cancelled, or has expired.
        Cancelled = 3,
        /// The order has other terms.
        Replaced = 4,
        /// The stop price was reached.
        Triggered = 5,
        /// Self-trade prevention has reduced the quantity.
        Restated = 6,
        /// The answer to a status request.
        Status = 7,
        /// An operator has taken a trade back.
        Busted = 8,
        /// An operator has changed a trade.
        Corrected = 9,
    }

    /// The kind of a request that the engine has rejected.
    RequestKind {
        /// A [`NewOrder`].
        NewOrder = 1,
        /// A [`CancelOrder`].
        CancelOrder = 2,
        /// A [`ReplaceOrder`].
        ReplaceOrder = 3,
        /// A [`MassCancel`].
        MassCancel = 4,
        /// An [`OrderStatusRequest`].
        OrderStatus = 5,
        /// An [`OpenOrdersRequest`].
        OpenOrders = 6,
    }
}

records! {
    /// The instructions of an order. In the schema they are fields of their message.
    #[derive(Copy)]
    OrderTerms {
        /// The number of the instrument.
        instrument: InstrumentId,
        /// Buy or sell.
        side: Side,
        /// Market, limit, stop or stop limit.
        order_type: OrderType,
        /// How long it stays.
        time_in_force: TimeInForce,
        /// Self-trade prevention; null for the participant's default.
        self_trade: Option<SelfTrade>,
        /// It is rejected if it would trade at once.
        post_only: bool,
        /// The limit; 0 for an order without one.
        price: Price,
        /// The whole quantity, including what is filled.
        quantity: Qty,
        /// 0 unless it is a stop order.
        stop_price: Price,
        /// The quantity that the book shows; 0 for all.
        display_quantity: Qty,
        /// The least that must trade on entry; 0 for none.
        minimum_quantity: Qty,
        /// Nanoseconds since 1970; 0 unless it is good till date.
        expire_time: Nanos,
    }

    /// A new order.
    NewOrder = 10 {
        /// Its instructions.
        terms: OrderTerms,
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// With a quantity of 0: the money to trade for, without fees. Otherwise 0.
        amount: Money,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// The client order id, which the session uses once in a trading day.
        request_id: Text,
    }

    /// Cancels an order.
    CancelOrder = 11 {
        /// The order's instrument.
        instrument: InstrumentId,
        /// The order's side.
        side: Side,
        /// The exchange's number of the order, or 0.
        order_id: OrderId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// A new client order id.
        request_id: Text,
        /// A client order id of the order. It may be empty if `order_id` is given.
        original_id: Text,
    }

    /// Changes an order.
    ReplaceOrder = 12 {
        /// All its new instructions.
        terms: OrderTerms,
        /// The exchange's number of the order, or 0.
        order_id: OrderId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// A new client order id, which the order has from then on.
        request_id: Text,
        /// A client order id of the order. It may be empty if `order_id` is given.
        original_id: Text,
    }

    /// Cancels open orders of the session, or of its participant.
    MassCancel = 13 {
        /// Session, Instrument or Account: the session's orders. Participant: those of all its sessions and
        /// keys.
        scope: MassScope,
        /// The number of the instrument or the account; otherwise 0.
        subject: u32,
        /// Cancel later, unless another such request comes first (a dead man's switch). Only for the session.
        delayed: bool,
        /// The delay in milliseconds, up to a day; 0 calls the cancel off.
        delay_ms: u32,
        /// With `delayed`: the switch is one of this session's own, beside that of the orders' owner.
        own_switch: bool,
        /// With the scope Participant: only the order with this number. Otherwise 0.
        order_id: OrderId,
        /// With the scope Participant: its own kill switch. Stopped also rejects new orders; Allowed ends
        /// that, and cancels nothing.
        trading: Option<Trading>,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Comes back in the answer.
        request_id: Text,
    }

    /// A mass cancel that is safe to retry. A repetition cancels nothing and gets the first answer, as long as
    /// it is among the owner's last 64 such requests of the trading day. Since rules version 9.
    IdempotentMassCancel = 26 {
        /// The instrument whose orders are cancelled; 0 for all of the session's orders.
        instrument: InstrumentId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// The idempotency key. Using it for another instrument is rejected with DuplicateClOrdId.
        request_id: Text,
    }

    /// A request that may be a retry. Client order ids expire with the trading day, so the engine rejects it
    /// with IdUnchecked if a day has ended since its first attempt.
    DatedRequest = 25 {
        /// A `transact_time` that the client had received before it first sent the request. The engine derives the trading day from it.
        first_attempt: Nanos,
        /// An order, a cancel, a replace or a mass cancel, with both of its headers.
        encoded_request: Bytes,
    }

    /// Asks how an order stands.
    OrderStatusRequest = 14 {
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Comes back in the answer.
        request_id: Text,
        /// A client order id of the order, or of a request for it.
        original_id: Text,
    }

    /// Asks for the open orders of the session, or of its participant. If there is none, it is rejected with
    /// UnknownOrder.
    OpenOrdersRequest = 15 {
        /// Session, Instrument or Account: the session's orders. Participant: those of all its sessions and
        /// keys.
        scope: MassScope,
        /// The number of the instrument or the account; otherwise 0.
        subject: u32,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Comes back in the answers.
        request_id: Text,
    }

    /// What has happened to an order, and how it stands afterwards. Of an order that has ended, a status or a
    /// changed trade has only instrument and side among the terms.
    ExecutionReport = 30 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log, which is ExecID (17) in FIX.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// What has happened.
        kind: ExecutionKind,
        /// The state of the order.
        status: OrderStatus,
        /// The request that has caused it has no further report. Not every request's last report says so.
        last: bool,
        /// In a drop copy: the number of the order's session. Otherwise 0.
        copy_of: SessionId,
        /// The exchange's number of the order.
        order_id: OrderId,
        /// The number of its account.
        account: AccountId,
        /// Its instructions now.
        terms: OrderTerms,
        /// The quantity that has traded.
        filled_quantity: Qty,
        /// The quantity that can still trade.
        open_quantity: Qty,
        /// Price times quantity, summed over its fills.
        notional: Notional,
        /// The number of the trade; 0 without one.
        trade_id: TradeId,
        /// The price of the trade.
        trade_price: Price,
        /// The quantity of the trade.
        trade_quantity: Qty,
        /// The fee of the trade.
        fee: Money,
        /// The order's part in a fill.
        liquidity: Option<Liquidity>,
        /// Why it was cancelled.
        cancel_reason: Option<CancelReason>,
        /// In a list of open orders: how many follow this one.
        remaining: u32,
        /// The API key or session for which this one has sent the request. Otherwise 0, also if it may not
        /// act for that one.
        on_behalf_of: SessionId,
        /// The client order id that the order has now.
        client_order_id: Text,
        /// The request that this report answers; empty if it answers none.
        request_id: Text,
    }

    /// A lean report that a request for one order was executed: the order was accepted, replaced or cancelled. It
    /// takes the place of an ExecutionReport, and leaves out what the client has sent.
    OrderUpdate = 47 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The exchange's number of the order.
        order_id: OrderId,
        /// The quantity that can still trade.
        open_quantity: Qty,
        /// Accepted, Replaced or Cancelled.
        kind: ExecutionKind,
        /// The state of the order.
        status: OrderStatus,
        /// The request has no further report. Not every request's last report says so.
        last: bool,
        /// The request that this report answers.
        request_id: Text,
    }

    /// A lean report of a fill. It takes the place of an ExecutionReport, and leaves out the order's instructions
    /// and totals.
    OrderFill = 48 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The exchange's number of the order.
        order_id: OrderId,
        /// The quantity that can still trade.
        open_quantity: Qty,
        /// The number of the trade.
        trade_id: TradeId,
        /// The price of the trade.
        trade_price: Price,
        /// The quantity of the trade.
        trade_quantity: Qty,
        /// The fee of the trade.
        fee: Money,
        /// The order's part in the fill.
        liquidity: Liquidity,
        /// The state of the order.
        status: OrderStatus,
        /// The request that has caused it has no further report. Not every request's last report says so.
        last: bool,
        /// The client order id that the order has now.
        client_order_id: Text,
    }

    /// The engine has rejected a request about orders.
    RequestRejected = 31 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The kind of the request.
        request: RequestKind,
        /// The reason.
        reason: RejectReason,
        /// In a drop copy: the number of the request's session. Otherwise 0.
        copy_of: SessionId,
        /// The order that the request names, or that has its id already; 0 for none.
        order_id: OrderId,
        /// The state of that order, if it is known.
        status: Option<OrderStatus>,
        /// The API key or session for which this one has sent the request. Otherwise 0, also if it may not
        /// act for that one.
        on_behalf_of: SessionId,
        /// The id of the request.
        request_id: Text,
        /// More about the reason; often empty.
        text: Text,
    }

    /// The answer to a MassCancel. The reports of the cancelled orders come before it.
    MassCancelReport = 32 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// How many orders were cancelled.
        cancelled: u32,
        /// The API key or session for which this one has sent the request. Otherwise 0, also if it may not
        /// act for that one.
        on_behalf_of: SessionId,
        /// The id of the request.
        request_id: Text,
    }
}

impl Member for OrderTerms {
    const BLOCK_LEN: usize = <Self as Record>::BLOCK_LEN;

    #[inline]
    fn read(block: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError> {
        Self::read_members(block, rest)
    }

    #[inline]
    fn write(&self, to: &mut Vec<u8>) {
        self.write_record(to);
    }

    fn describe(schema: &mut Schema, _: MemberName) {
        Self::describe_members(schema);
    }
}

impl OrderTerms {
    /// A limit order for the day.
    #[must_use]
    pub fn limit(instrument: InstrumentId, side: Side, price: Price, quantity: Qty) -> Self {
        Self { self_trade: None, ..Terms::limit(instrument, side, price, quantity).into() }
    }

    /// Converts these terms to the log's representation. `self_trade` is the default self-trade prevention,
    /// used if the order specifies none.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn to_terms(self, self_trade: SelfTrade) -> Terms {
        Terms {
            order_type: self.order_type,
            time_in_force: self.time_in_force,
            self_trade: self.self_trade.unwrap_or(self_trade),
            post_only: if self.post_only { PostOnly::Yes } else { PostOnly::No },
            stop_price: self.stop_price,
            display: self.display_quantity,
            min_qty: self.minimum_quantity,
            expire: self.expire_time,
            ..Terms::limit(self.instrument, self.side, self.price, self.quantity)
        }
    }
}

#[doc(hidden)]
impl From<Terms> for OrderTerms {
    #[inline]
    fn from(terms: Terms) -> Self {
        Self {
            instrument: terms.instrument,
            side: terms.side,
            order_type: terms.order_type,
            time_in_force: terms.time_in_force,
            self_trade: Some(terms.self_trade),
            post_only: terms.post_only == PostOnly::Yes,
            price: terms.price,
            quantity: terms.qty,
            stop_price: terms.stop_price,
            display_quantity: terms.display,
            minimum_quantity: terms.min_qty,
            expire_time: terms.expire,
        }
    }
}

impl NewOrder {
    /// An order for the participant's first account.
    pub fn new(id: impl Into<Text>, terms: OrderTerms) -> Self {
        Self {
            terms,
            account: AccountId(0),
            amount: Money(0),
            on_behalf_of: SessionId(0),
            request_id: id.into(),
        }
    }
}

impl MassCancel {
    /// Cancels all orders of the session, or of its participant, at once.
    #[must_use]
    pub fn new(request_id: impl Into<Text>, scope: MassScope) -> Self {
        Self {
            scope,
            subject: 0,
            delayed: false,
            delay_ms: 0,
            own_switch: false,
            order_id: OrderId(0),
            trading: None,
            on_behalf_of: SessionId(0),
            request_id: request_id.into(),
        }
    }
}

impl RequestRejected {
    /// Whether the request waited too long in the exchange. It has had no effect, and may be sent again.
    #[must_use]
    pub fn is_too_old(&self) -> bool {
        // The schema's reasons cannot grow without breaking generated decoders, so the text carries this one.
        self.reason == TooOld::REASON && *self.text == *TooOld::TEXT.as_bytes()
    }
}
