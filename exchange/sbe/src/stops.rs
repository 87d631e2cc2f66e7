//! Messages for limit orders with a stop-loss, and for trailing stops. Since rules version 9.

use crate::Text;
use crate::orders::OrderTerms;
use crate::record::records;
use exchange_messages::{AccountId, OrderId, Price};
use wire::SessionId;

records! {
    /// A new Limit order with a stop-loss, or a new Stop order that trails. The terms of the latter have the
    /// stopPrice 0. Its timeInForce must be GoodTillCancel, GoodTillDate or Day.
    ConditionalOrder = 27 {
        /// Its instructions.
        terms: OrderTerms,
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// The price at which the stop-loss triggers; 0 for a trailing stop.
        stop_loss_price: Price,
        /// The order's limit once the stop-loss has triggered; 0 to execute at the market.
        stop_loss_limit: Price,
        /// The distance of a trailing stop in ticks, or 0.
        trail_ticks: u32,
        /// The distance of a trailing stop in basis points, or 0.
        trail_basis_points: u32,
        /// The client order id, which the session uses once in a trading day.
        request_id: Text,
    }

    /// A ReplaceOrder that also changes the order's stop-loss or trailing distance. A plain ReplaceOrder keeps them.
    ConditionalReplace = 28 {
        /// All its new instructions.
        terms: OrderTerms,
        /// The exchange's number of the order, or 0.
        order_id: OrderId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// As in a ConditionalOrder.
        stop_loss_price: Price,
        /// As in a ConditionalOrder.
        stop_loss_limit: Price,
        /// As in a ConditionalOrder.
        trail_ticks: u32,
        /// As in a ConditionalOrder.
        trail_basis_points: u32,
        /// A new client order id, which the order has from then on.
        request_id: Text,
        /// A client order id of the order. It may be empty if `order_id` is given.
        original_id: Text,
    }

    /// Comes right before each ExecutionReport of an order with a stop-loss, and of a trailing stop.
    OrderCondition = 39 {
        /// The number of that report.
        report: u64,
        /// As in a ConditionalOrder.
        stop_loss_price: Price,
        /// As in a ConditionalOrder.
        stop_loss_limit: Price,
        /// As in a ConditionalOrder.
        trail_ticks: u32,
        /// As in a ConditionalOrder.
        trail_basis_points: u32,
        /// Whether the stop-loss has triggered.
        is_triggered: bool,
    }
}

impl ConditionalOrder {
    /// A limit order that is good till cancel, with a stop-loss at the market.
    pub fn with_stop_loss(id: impl Into<Text>, terms: OrderTerms, stop_loss_price: Price) -> Self {
        Self {
            terms: OrderTerms {
                time_in_force: exchange_messages::terms::TimeInForce::GoodTillCancel,
                ..terms
            },
            account: AccountId(0),
            on_behalf_of: SessionId(0),
            stop_loss_price,
            stop_loss_limit: Price(0),
            trail_ticks: 0,
            trail_basis_points: 0,
            request_id: id.into(),
        }
    }

    /// A stop that is good till cancel, and trails by this many ticks. The type and price in `terms` are ignored.
    pub fn trailing(id: impl Into<Text>, terms: OrderTerms, trail_ticks: u32) -> Self {
        let terms =
            OrderTerms { order_type: exchange_messages::terms::OrderType::Stop, price: Price(0), ..terms };
        Self { trail_ticks, ..Self::with_stop_loss(id, terms, Price(0)) }
    }
}
