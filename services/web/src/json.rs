//! The JSON representation used in responses and channels. Prices and amounts are decimal strings, because
//! floats would round them. Order and trade ids are strings too, because they may exceed the precision of
//! floats. Times are milliseconds since the Unix epoch.

use decimals::decimal;
use exchange_messages::attributes::{OrderAttributes, REDUCE_ONLY, ValueType};
use exchange_messages::contracts::PositionShrank;
use exchange_messages::event::{Liquidity, OrderStatus, OrderView};
use exchange_messages::terms::{InstrumentTerms, PostOnly};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Notional, Price, Qty, terms};
use market::{Candle, TradeStatus};
use orders::{Instrument, LevelView, TrackedOrder};
use serde::Serialize;
use utoipa::ToSchema;
use views::history::{AccountMovement, FinishedOrder, HistoricExecution, HistoricTrade, MovementKind};
use views::order_attributes::AttributedTerms;
use views::state::{ExchangeState, entered_as, unplaced_order};
use wire::Nanos;

pub(crate) use decimals::amount::format as amount;

/// Formats an amount as a decimal string, without allocating if the string is short.
pub(crate) fn short_amount(value: exchange_messages::Money, decimals: u8) -> smol_str::SmolStr {
    thread_local!(static DIGITS: std::cell::RefCell<Vec<u8>> = const { std::cell::RefCell::new(Vec::new()) });
    DIGITS.with_borrow_mut(|digits| {
        digits.clear();
        decimals::decimal::write_scaled(digits, value.0, decimals);
        std::str::from_utf8(digits).expect("digits, a point and a minus").into()
    })
}

/// The digits after the decimal point of an instrument's prices and quantities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Decimals {
    pub(crate) price: u8,
    pub(crate) qty: u8,
}

impl Decimals {
    pub(crate) const fn of(terms: &InstrumentTerms) -> Self {
        Self { price: terms.price_decimals, qty: terms.quantity_decimals() }
    }

    pub(crate) fn price_text(self, price: Price) -> String {
        amount(price.0, self.price)
    }

    pub(crate) fn qty_text(self, qty: Qty) -> String {
        self.shares_text(qty.0)
    }

    /// Formats a quantity. Zero is written without decimals, so that clients can compare it with `"0"`.
    pub(crate) fn shares_text(self, units: impl Into<i128>) -> String {
        let units = units.into();
        if units == 0 { "0".to_owned() } else { amount(units, self.qty) }
    }
}

pub(crate) const fn millis(at: Nanos) -> u64 {
    at.0 / Nanos::MILLI.0
}

/// Defines the JSON counterpart of a wire enum, with conversions in both directions.
macro_rules! named_values {
    ($(#[$doc:meta])* $name:ident of $of:ty { $($(#[$vdoc:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
        #[serde(rename_all = "camelCase")]
        pub(crate) enum $name {
            $($(#[$vdoc])* $variant,)*
        }

        impl $name {
            /// All values with their names.
            #[allow(dead_code, reason = "some types are only written")]
            pub(crate) const NAMES: &[(&str, Self)] = &[$(($text, Self::$variant),)*];
        }

        impl From<$of> for $name {
            fn from(value: $of) -> Self {
                match value {
                    $(<$of>::$variant => Self::$variant,)*
                }
            }
        }

        impl From<$name> for $of {
            fn from(word: $name) -> Self {
                match word {
                    $($name::$variant => Self::$variant,)*
                }
            }
        }
    };
}

named_values!(
    /// Buy or sell.
    Side of terms::Side {
        /// Buy.
        Buy = "buy",
        /// Sell.
        Sell = "sell",
    }
);
named_values!(
    /// How an order is priced, and when it becomes active.
    OrderType of terms::OrderType {
        /// At any price that the instrument allows.
        Market = "market",
        /// At its price or better.
        Limit = "limit",
        /// Waits for its stop price, then is a market order.
        Stop = "stop",
        /// Waits for its stop price, then is a limit order.
        StopLimit = "stopLimit",
    }
);
named_values!(
    /// An order's time in force.
    TimeInForce of terms::TimeInForce {
        /// Until the close of the trading day.
        Day = "day",
        /// Until it is cancelled.
        GoodTillCancel = "goodTillCancel",
        /// What is not filled at once is cancelled.
        ImmediateOrCancel = "immediateOrCancel",
        /// Filled at once in whole, or cancelled.
        FillOrKill = "fillOrKill",
        /// Until its expiry.
        GoodTillDate = "goodTillDate",
        /// For the opening auction only.
        AtTheOpen = "atTheOpen",
        /// For the closing auction only.
        AtTheClose = "atTheClose",
    }
);
named_values!(
    /// What happens if an incoming order would match another order of the same participant.
    SelfTradePrevention of terms::SelfTrade {
        /// They trade.
        Allow = "allow",
        /// The incoming order is cancelled.
        CancelNewest = "cancelNewest",
        /// The resting order is cancelled.
        CancelOldest = "cancelOldest",
        /// Both are cancelled.
        CancelBoth = "cancelBoth",
        /// Both are reduced by the smaller open quantity.
        Decrement = "decrement",
    }
);
named_values!(
    /// The status of an order.
    Status of OrderStatus {
        /// The order has no fills.
        New = "new",
        /// The order is partially filled.
        PartiallyFilled = "partiallyFilled",
        /// The order is completely filled.
        Filled = "filled",
        /// It was cancelled.
        Cancelled = "cancelled",
        /// It was rejected.
        Rejected = "rejected",
        /// The order has expired.
        Expired = "expired",
    }
);
named_values!(
    /// Why an order was cancelled or has expired.
    CancelReason of exchange_messages::event::CancelReason {
        /// Its owner cancelled it.
        Requested = "requested",
        /// It was immediate-or-cancel, and this is what remained.
        ImmediateRemainder = "immediateRemainder",
        /// It was a market order, and found no more counterparties; or see `cancelText`.
        NoLiquidity = "noLiquidity",
        /// It was fill-or-kill, and could not be filled completely.
        FillOrKill = "fillOrKill",
        /// Its minimum quantity could not be filled on entry.
        MinimumQuantity = "minimumQuantity",
        /// It would have matched another order of its participant.
        SelfTrade = "selfTrade",
        /// It reached the end of its trading day, or its expiry time.
        Expired = "expired",
        /// It was for an auction only, and this is what remained.
        AuctionRemainder = "auctionRemainder",
        /// Its owner cancelled all orders.
        MassCancel = "massCancel",
        /// An operator cancelled it, or delisted its instrument.
        Operator = "operator",
        /// Its participant was stopped.
        ParticipantStopped = "participantStopped",
        /// Its client disconnected, or its dead man's switch fired.
        ClientGone = "clientGone",
    }
);
named_values!(
    /// The phase of trading that an instrument is in.
    Phase of terms::Phase {
        /// Nothing can be entered.
        Closed = "closed",
        /// Orders are entered, nothing is matched.
        PreOpen = "preOpen",
        /// The call of the opening auction.
        OpeningAuction = "openingAuction",
        /// Orders are matched as they come.
        Continuous = "continuous",
        /// The call of the closing auction.
        ClosingAuction = "closingAuction",
        /// Suspended.
        Halted = "halted",
    }
);
named_values!(
    /// Whether a trade stands, was corrected or was busted.
    TradeState of TradeStatus {
        /// The trade stands as executed.
        Done = "done",
        /// The trade's price or quantity was corrected.
        Corrected = "corrected",
        /// The exchange cancelled the trade.
        Busted = "busted",
    }
);

/// An order's current state.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Order {
    /// The order id assigned by the exchange.
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) id: String,
    /// The client order id: the Idempotency-Key or `clientOrderId` sent with the order.
    pub(crate) client_order_id: String,
    /// When the order was accepted, in Unix milliseconds.
    pub(crate) creation_time: u64,
    /// The instrument's symbol.
    pub(crate) symbol: String,
    /// Buy or sell.
    pub(crate) side: Side,
    /// The order type.
    pub(crate) order_type: OrderType,
    /// The time in force.
    pub(crate) time_in_force: TimeInForce,
    /// When a `goodTillDate` order expires, in Unix milliseconds.
    pub(crate) expire_time: Option<u64>,
    /// The limit price, if any.
    #[schema(format = "decimal")]
    pub(crate) price: Option<String>,
    /// The trigger price of a stop order. For a trailing stop, it is the current one.
    #[schema(format = "decimal")]
    pub(crate) stop_price: Option<String>,
    /// The optional attributes that the order has. `api::attributes` adds them to the schema.
    #[serde(flatten)]
    #[schema(ignore)]
    pub(crate) attributes: Attributes,
    /// Only in the answer about this single order: the market order that has taken the rest to an auction, after the
    /// stop-loss has triggered. The fills and the status are then those of both orders together.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) successor_id: Option<String>,
    /// The order whose stop-loss this market order continues in an auction. Absent for other orders.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) predecessor_id: Option<String>,
    /// True while a stop order that has triggered is still open, as in an auction. Absent for other orders.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub(crate) triggered: bool,
    /// Whether the order is post-only: rejected if it would match on entry.
    pub(crate) post_only: bool,
    /// The self-trade prevention mode.
    pub(crate) self_trade_prevention: SelfTradePrevention,
    /// The total quantity, including the filled quantity.
    #[schema(format = "decimal")]
    pub(crate) quantity: String,
    /// The cumulative filled quantity.
    #[schema(format = "decimal")]
    pub(crate) filled_quantity: String,
    /// The quantity still open.
    #[schema(format = "decimal")]
    pub(crate) remaining_quantity: String,
    /// The average fill price. Null if nothing is filled.
    #[schema(format = "decimal")]
    pub(crate) average_price: Option<String>,
    /// The order's status.
    pub(crate) status: Status,
    /// Why the order was cancelled or has expired. Absent for other orders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cancel_reason: Option<CancelReason>,
    /// Present if a reduce-only order was cancelled because its position had become too small.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cancel_text: Option<&'static str>,
    /// The trading account's name or number.
    pub(crate) account: Option<String>,
}

/// An order's attributes, which serialize as one field each.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Attributes {
    pub(crate) values: OrderAttributes,
    decimals: u8,
}

impl Serialize for Attributes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.values.iter().map(|(attribute, value)| {
            let value: serde_json::Value = match attribute.value_type {
                ValueType::Price => amount(i128::from(value), self.decimals).into(),
                ValueType::Count(_) => value.into(),
                ValueType::Flag => (value != 0).into(),
            };
            (attribute.name, value)
        }))
    }
}

/// A copy of an open order. It lets the caller release the state lock and convert the order to JSON later.
pub(crate) struct OrderCopy(OrderView, ClOrdId, Nanos);

impl OrderCopy {
    pub(crate) fn of(known: &TrackedOrder) -> Self {
        Self(known.view, entered_as(known), known.since)
    }

    pub(crate) fn show(&self, state: &ExchangeState) -> Order {
        Order::new(&self.0, state.attributes.terms_of(&self.0), self.1, self.2, state)
    }
}

impl Order {
    pub(crate) fn of(known: &TrackedOrder, state: &ExchangeState) -> Self {
        Self::new(&known.view, state.attributes.terms_of(&known.view), entered_as(known), known.since, state)
    }

    /// Converts a finished order from the history, applying any later bust or correction.
    pub(crate) fn of_finished(finished: &FinishedOrder, state: &ExchangeState) -> Self {
        Self::of_record(&state.amendments.order(finished.view), finished.entered_as, finished.since, state)
    }

    /// Converts an order as a history record holds it.
    pub(crate) fn of_record(
        view: &OrderView,
        entered_as: ClOrdId,
        since: Nanos,
        state: &ExchangeState,
    ) -> Self {
        Self::new(view, AttributedTerms::of_stored(view.terms), entered_as, since, state)
    }

    pub(crate) fn lacks_cancel_reason(&self) -> bool {
        matches!(self.status, Status::Cancelled | Status::Expired) && self.cancel_reason.is_none()
    }

    pub(crate) fn set_cancel_reason(&mut self, reason: Option<exchange_messages::event::CancelReason>) {
        // Neither history records nor all reports have the engine's mark. A reduce-only limit order has no other way
        // to end with this reason.
        let has_shrunk = reason == Some(PositionShrank::REASON)
            && self.order_type == OrderType::Limit
            && self.attributes.values.get(REDUCE_ONLY) == Some(1);
        (self.cancel_reason, self.cancel_text) =
            (reason.map(Into::into), has_shrunk.then_some(PositionShrank::TEXT));
    }

    /// An order that is about to be entered.
    pub(crate) fn requested(
        order: AttributedTerms,
        entered_as: ClOrdId,
        account: AccountId,
        state: &ExchangeState,
    ) -> Self {
        Self::new(
            &OrderView { account, ..unplaced_order(order.terms, entered_as) },
            order,
            entered_as,
            Nanos(0),
            state,
        )
    }

    /// Sets the prices and the attributes.
    pub(crate) fn set_prices(
        &mut self,
        AttributedTerms { terms, attributes }: AttributedTerms,
        decimals: Decimals,
    ) {
        let price = |price: Price| (price != Price(0)).then(|| decimals.price_text(price));
        (self.price, self.stop_price) = (price(terms.price), price(terms.stop_price));
        self.attributes = Attributes { values: attributes, decimals: decimals.price };
    }

    fn new(
        view: &OrderView,
        attributed: AttributedTerms,
        entered_as: ClOrdId,
        since: Nanos,
        state: &ExchangeState,
    ) -> Self {
        let terms = attributed.terms;
        let (symbol, decimals) = names(state, terms.instrument);
        let average = ({ view.cum } > Qty(0)).then(|| average_price(view.notional, view.cum, decimals.price));
        let mut order = Self {
            id: { view.order }.to_string(),
            client_order_id: state.client_order_id(view.order, entered_as),
            creation_time: millis(since),
            symbol,
            side: terms.side.into(),
            order_type: terms.order_type.into(),
            time_in_force: terms.time_in_force.into(),
            expire_time: ({ terms.expire } != Nanos(0)).then(|| millis(terms.expire)),
            price: None,
            stop_price: None,
            attributes: Attributes::default(),
            successor_id: None,
            predecessor_id: view.predecessor().map(|order| order.to_string()),
            triggered: matches!(terms.order_type, terms::OrderType::Stop | terms::OrderType::StopLimit)
                && { view.leaves } > Qty(0)
                && state.orders.order(view.order).is_some_and(|known| known.triggered),
            post_only: terms.post_only == PostOnly::Yes,
            self_trade_prevention: terms.self_trade.into(),
            quantity: decimals.qty_text(terms.qty),
            filled_quantity: decimals.qty_text(view.cum),
            remaining_quantity: decimals.qty_text(view.leaves),
            average_price: average,
            status: view.status.into(),
            cancel_reason: None,
            cancel_text: None,
            account: ({ view.account } != AccountId(0)).then(|| state.wallet.name(view.account)),
        };
        order.set_prices(attributed, decimals);
        order.set_cancel_reason(views::history::cancel_reason_of(view));
        order
    }
}

/// One side of a trade, as its owner sees it.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Fill {
    /// The trade id, shared by both sides.
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) id: String,
    /// The order that was filled.
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) order_id: String,
    /// The trade time, in Unix milliseconds.
    pub(crate) time: u64,
    /// The instrument's symbol.
    pub(crate) symbol: String,
    /// Buy or sell.
    pub(crate) side: Side,
    /// The type of the filled order, if known.
    pub(crate) order_type: Option<OrderType>,
    /// The trade price.
    #[schema(format = "decimal")]
    pub(crate) price: String,
    /// The traded quantity.
    #[schema(format = "decimal")]
    pub(crate) quantity: String,
    /// The fee paid, in the instrument's currency.
    #[schema(format = "decimal")]
    pub(crate) fee: Option<String>,
    /// Whether the order was resting when it was filled; absent in auctions.
    pub(crate) maker: Option<bool>,
    /// Whether the trade stands, was corrected or was busted.
    pub(crate) state: TradeState,
}

impl Fill {
    /// Converts an execution from the history, applying any later bust or correction.
    pub(crate) fn of_record(record: &HistoricExecution, state: &ExchangeState) -> Self {
        let HistoricExecution { trade, order, at, instrument, side, order_type, liquidity, .. } = *record;
        let (symbol, decimals) = names(state, instrument);
        let currency = state.orders.instrument(instrument).map(|known| known.terms.currency);
        let currency = currency.and_then(|currency| state.ledger.currency(currency));
        let correction = state.correction(trade);
        let (price, qty) = correction.map_or((record.price, record.qty), |now| (now.price, now.qty));
        let fee = correction.and_then(|now| now.fee(side)).unwrap_or(record.fee);
        Self {
            id: trade.to_string(),
            order_id: order.to_string(),
            time: millis(at),
            symbol,
            side: side.into(),
            order_type: Some(order_type.into()),
            price: decimals.price_text(price),
            quantity: decimals.qty_text(qty),
            fee: currency.map(|currency| amount(fee.0, currency.decimals)),
            maker: match liquidity {
                Liquidity::Maker => Some(true),
                Liquidity::Taker => Some(false),
                Liquidity::Auction => None,
            },
            state: correction.map_or(TradeState::Done, |now| now.standing.into()),
        }
    }
}

/// Why money or shares of an account changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum MovementType {
    /// Paid in, or delivered to the exchange.
    Deposit,
    /// Paid out, or delivered by the exchange.
    Withdrawal,
    /// Paid or received for a trade.
    Trade,
    /// The fee of a trade.
    Fee,
    /// A trade was corrected or undone by the exchange.
    Correction,
    /// Transferred from or to another account.
    Transfer,
    /// Paid for a position in a contract at its final price.
    Settlement,
}

/// A change of an account's money or shares.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Movement {
    /// The movement's id. Later movements have higher ids.
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) id: String,
    /// The time of the movement, in Unix milliseconds.
    pub(crate) time: u64,
    /// The account.
    pub(crate) account: String,
    /// The reason for the movement.
    #[serde(rename = "type")]
    pub(crate) kind: MovementType,
    /// The currency, or the symbol of the shares.
    pub(crate) asset: String,
    /// The amount: positive for a credit, negative for a debit.
    #[schema(format = "decimal")]
    pub(crate) amount: String,
    /// The balance after the movement, including reserved amounts.
    #[schema(format = "decimal")]
    pub(crate) balance: String,
    /// The id of the trade that caused the movement, if any.
    pub(crate) trade_id: Option<String>,
    /// The contract of a settlement. Absent for other types.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) symbol: Option<String>,
}

impl Movement {
    pub(crate) fn of(number: u64, movement: &AccountMovement, state: &ExchangeState) -> Self {
        let AccountMovement { currency, instrument, trade, account, kind, .. } = *movement;
        let (asset, decimals) = match state.ledger.currency(currency) {
            Some(currency) => (currency.code.to_string(), currency.decimals),
            None => {
                let (symbol, decimals) = names(state, instrument);
                (symbol, decimals.qty)
            }
        };
        Self {
            id: number.to_string(),
            time: millis(movement.at),
            account: state.wallet.name(account),
            kind: match kind {
                MovementKind::Deposit => MovementType::Deposit,
                MovementKind::Withdrawal => MovementType::Withdrawal,
                MovementKind::Trade => MovementType::Trade,
                MovementKind::Fee => MovementType::Fee,
                MovementKind::Correction => MovementType::Correction,
                MovementKind::Transfer => MovementType::Transfer,
                MovementKind::Settlement => MovementType::Settlement,
            },
            asset,
            amount: amount(movement.amount, decimals),
            balance: amount(movement.balance, decimals),
            trade_id: (trade != exchange_messages::TradeId(0)).then(|| trade.to_string()),
            symbol: contract_symbol(state, movement.settled),
        }
    }
}

/// A trade as published to all clients.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Trade {
    /// The trade id. Later trades have higher ids.
    #[schema(pattern = "^[0-9]+$")]
    pub(crate) id: String,
    /// The trade time, in Unix milliseconds.
    pub(crate) time: u64,
    /// The trade price.
    #[schema(format = "decimal")]
    pub(crate) price: String,
    /// The traded quantity.
    #[schema(format = "decimal")]
    pub(crate) quantity: String,
    /// The aggressor's side. Null in auctions.
    pub(crate) taker: Option<Side>,
    /// Whether the trade stands, was corrected or was busted.
    pub(crate) state: TradeState,
}

impl Trade {
    pub(crate) fn of(trade: &market::Trade, decimals: Decimals) -> Self {
        Self {
            id: trade.trade.to_string(),
            time: millis(trade.at),
            price: decimals.price_text(trade.price),
            quantity: decimals.qty_text(trade.qty),
            taker: trade.taker.map(Into::into),
            state: trade.standing.into(),
        }
    }

    /// Converts a trade from the history, applying any later bust or correction.
    pub(crate) fn of_record(record: &HistoricTrade, decimals: Decimals, state: &ExchangeState) -> Self {
        let HistoricTrade { trade, at, price, qty, taker, .. } = *record;
        let correction = state.correction(trade);
        let (price, qty) = correction.map_or((price, qty), |now| (now.price, now.qty));
        let taker: Option<terms::Side> = taker.into();
        Self {
            id: trade.to_string(),
            time: millis(at),
            price: decimals.price_text(price),
            quantity: decimals.qty_text(qty),
            taker: taker.map(Into::into),
            state: correction.map_or(TradeState::Done, |now| now.standing.into()),
        }
    }
}

/// A book level: the price and its displayed quantity.
pub(crate) type Level = [String; 2];

pub(crate) fn level(price: Price, qty: Qty, decimals: Decimals) -> Level {
    [decimals.price_text(price), decimals.qty_text(qty)]
}

pub(crate) fn levels(levels: &[LevelView], decimals: Decimals) -> Vec<Level> {
    levels.iter().map(|it| level(it.price, it.qty, decimals)).collect()
}

/// A candle (OHLCV). Intervals without trades have no candle.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Bar {
    /// The start of the interval, in Unix milliseconds.
    pub(crate) time: u64,
    /// The first price.
    #[schema(format = "decimal")]
    pub(crate) open: String,
    /// The highest price.
    #[schema(format = "decimal")]
    pub(crate) high: String,
    /// The lowest price.
    #[schema(format = "decimal")]
    pub(crate) low: String,
    /// The last price.
    #[schema(format = "decimal")]
    pub(crate) close: String,
    /// The traded quantity.
    #[schema(format = "decimal")]
    pub(crate) volume: String,
}

impl Bar {
    pub(crate) fn of(candle: &Candle, decimals: Decimals) -> Self {
        let price = |price: Price| decimals.price_text(price);
        Self {
            time: millis(candle.begin),
            open: price(candle.open),
            high: price(candle.high),
            low: price(candle.low),
            close: price(candle.close),
            volume: decimals.qty_text(candle.volume),
        }
    }
}

/// The lowest sell price and the highest buy price that the price bands and collar currently allow. `None`
/// means no limit.
pub(crate) fn price_limits(instrument: &Instrument) -> [Option<Price>; 2] {
    let (bands, tick) = (instrument.terms.bands, instrument.terms.tick);
    let is_collared = { bands.collar } != Price(0) && instrument.reference != Price(0);
    let limit = |side, band: Price| {
        (is_collared || band != Price(0)).then(|| bands.protection(tick, side, instrument.reference))
    };
    [limit(terms::Side::Sell, bands.low), limit(terms::Side::Buy, bands.high)]
}

/// The symbol and the decimals of an instrument.
pub(crate) fn names(state: &ExchangeState, instrument: InstrumentId) -> (String, Decimals) {
    let found = state.orders.instrument(instrument);
    found.map_or_else(
        || (instrument.to_string(), Decimals::default()),
        |it| ({ it.terms.symbol }.to_string(), Decimals::of(&it.terms)),
    )
}

/// The symbol of a contract, or `None` for any other id.
pub(crate) fn contract_symbol(state: &ExchangeState, id: InstrumentId) -> Option<String> {
    id.is_contract().then(|| names(state, id).0)
}

/// An order's average price, with two more decimals than prices have.
pub(crate) fn average_price(notional: Notional, filled: Qty, price_decimals: u8) -> String {
    let mut text = Vec::with_capacity(24);
    decimal::write_average(&mut text, notional.0, filled.0, price_decimals, price_decimals + 2);
    String::from_utf8(text).expect("digits and a point")
}
