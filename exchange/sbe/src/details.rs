//! Messages for orders that carry FIX parties or a short-sale marking.

use crate::Text;
use crate::orders::OrderTerms;
use crate::record::{enums, records};
use exchange_messages::{AccountId, Money, OrderId};
use wire::SessionId;

enums! {
    /// The mark of a short sale, with the values of Side (54) in FIX.
    ShortSale {
        /// Sell short.
        Marked = 5,
        /// Sell short exempt.
        Exempt = 6,
    }
}

records! {
    /// A NewOrder with details that its reports repeat, and that drop copies and the audit trail have.
    DetailedOrder = 18 {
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
        /// Up to 1,024 bytes in FIX, where each takes 19 and its id.
        parties: Vec<Party>,
        /// The client order id, which the session uses once in a trading day.
        request_id: Text,
    }

    /// A ReplaceOrder with the details that the order has from then on.
    DetailedReplace = 19 {
        /// All its new instructions.
        terms: OrderTerms,
        /// The exchange's number of the order, or 0.
        order_id: OrderId,
        /// The API key or session whose request it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Null unless it is a short sale.
        short_sale: Option<ShortSale>,
        /// As in a DetailedOrder.
        parties: Vec<Party>,
        /// A new client order id, which the order has from then on.
        request_id: Text,
        /// A client order id of the order. It may be empty if `order_id` is given.
        original_id: Text,
    }

    /// Comes right before each ExecutionReport of an order that has details, also of one that was entered in
    /// FIX 4.4.
    OrderDetails = 35 {
        /// The number of that report.
        report: u64,
        /// Null unless it is a short sale.
        short_sale: Option<ShortSale>,
        /// As the order has them.
        parties: Vec<Party>,
    }

    /// Somebody who has a part in an order.
    Party {
        /// PartyRole (452) of FIX 4.4, such as 3 for the client and 12 for the trader; 0 for none.
        role: u8,
        /// PartyIDSource (447) as an ASCII code, such as 68 (D) for an id of your own; 0 for none.
        source: u8,
        /// PartyID (448), in printable ASCII.
        party_id: Text,
    }
}
