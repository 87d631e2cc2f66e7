//! Messages for orders with any combination of details and [optional attributes](exchange_messages::attributes).

use crate::Text;
use crate::details::{Party, ShortSale};
use crate::orders::OrderTerms;
use crate::record::records;
use exchange_messages::{AccountId, Money, OrderId};
use wire::SessionId;

records! {
    /// A new order that can have everything that a NewOrder, a DetailedOrder and a ConditionalOrder can.
    AttributedOrder = 50 {
        /// Its instructions.
        terms: OrderTerms,
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// With a quantity of 0: the money to trade for, without fees. Otherwise 0.
        amount: Money,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Null unless it is a short sale.
        short_sale: Option<ShortSale>,
        /// Its optional attributes, each at most once.
        attributes: Vec<AttributeValue>,
        /// As in a DetailedOrder.
        parties: Vec<Party>,
        /// The client order id, which the session uses once in a trading day.
        request_id: Text,
    }

    /// A DetailedReplace that also changes attributes. The order keeps those that are not listed.
    AttributedReplace = 51 {
        /// All its new instructions.
        terms: OrderTerms,
        /// The exchange's number of the order, or 0.
        order_id: OrderId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Null unless it is a short sale.
        short_sale: Option<ShortSale>,
        /// The attributes that change.
        attributes: Vec<AttributeValue>,
        /// As in a DetailedOrder.
        parties: Vec<Party>,
        /// A new client order id, which the order has from then on.
        request_id: Text,
        /// A client order id of the order. It may be empty if `order_id` is given.
        original_id: Text,
    }

    /// An optional attribute of an order.
    AttributeValue {
        /// 1 stopLossPrice, 2 stopLossLimit, 4 trailingTicks, 5 trailingBasisPoints, 6 reduceOnly.
        attribute_id: u16,
        /// A price in the instrument's units, a whole number, or 0 or 1 for a flag.
        attribute_value: i64,
    }
}

impl AttributeValue {
    /// The entry for an attribute of the table.
    #[must_use]
    pub const fn new(attribute: &exchange_messages::attributes::Attribute, value: i64) -> Self {
        Self { attribute_id: attribute.id, attribute_value: value }
    }
}

impl AttributedOrder {
    /// An order for the participant's first account, without details.
    pub fn new(id: impl Into<Text>, terms: OrderTerms, attributes: Vec<AttributeValue>) -> Self {
        Self {
            terms,
            account: AccountId(0),
            amount: Money(0),
            on_behalf_of: SessionId(0),
            short_sale: None,
            attributes,
            parties: Vec::new(),
            request_id: id.into(),
        }
    }
}
