//! Payment orders. Each is the part of a checkout that goes to one seller.

use super::{Held, Hold};
use crate::ids::uuid_of;
use crate::money::Amount;

/// The state of a payment order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderStatus {
    /// No checkout session has been opened yet.
    NotStarted,
    /// The buyer can pay, or has paid and the seller has not been credited yet.
    Executing,
    /// The seller has the money.
    Success,
    /// The seller gets no money.
    Failed,
}

impl OrderStatus {
    /// All states with their names in the database and the API.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::NotStarted, "NOT_STARTED"),
        (Self::Executing, "EXECUTING"),
        (Self::Success, "SUCCESS"),
        (Self::Failed, "FAILED"),
    ];
}

/// The marketplace's part of an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commission {
    /// The marketplace's account.
    pub account: String,
    /// The part of the order's amount that the marketplace receives.
    pub amount: Amount,
}

/// A payment order: the part of a checkout that goes to one seller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The order id, chosen by the shop.
    pub id: String,
    /// The item name on the provider's checkout page. Defaults to the id.
    pub name: Option<String>,
    /// The seller's account.
    pub seller: String,
    /// The amount that the buyer pays, including the commission.
    pub amount: Amount,
    /// The marketplace's share of the amount.
    pub commission: Option<Commission>,
    /// The part that is held back and credited to the seller later. `None` before the buyer has paid, or if
    /// no hold-back policy applies.
    pub held: Option<Held>,
    /// Set if the shop has asked to hold the proceeds. `held` is then `None`.
    pub hold: Option<Hold>,
    /// The order's status.
    pub status: OrderStatus,
    /// Whether the payment is recorded in the `ledger_entry` table.
    pub ledger_updated: bool,
    /// Whether the seller's wallet has the money.
    pub wallet_updated: bool,
    /// The number of transfer ids consumed, normally by final rejections from the wallet. The next transfer's
    /// id is derived from this count, so that a retry gets a fresh id.
    pub refused_credits: u32,
    /// Why the wallet rejected the last credit, or the release of `held`.
    pub refusal: Option<String>,
}

impl Order {
    /// An order that is not paid yet.
    #[must_use]
    pub fn new(id: String, seller: String, amount: Amount) -> Self {
        Self {
            id,
            name: None,
            seller,
            amount,
            commission: None,
            held: None,
            hold: None,
            status: OrderStatus::NotStarted,
            ledger_updated: false,
            wallet_updated: false,
            refused_credits: 0,
            refusal: None,
        }
    }

    /// The id of the transfer to the seller.
    #[must_use]
    pub fn transaction_id(&self) -> String {
        uuid_of(&["credit", &self.id, &self.refused_credits.to_string()])
    }

    /// The marketplace's commission, or zero if the order has none.
    #[must_use]
    pub fn commission_amount(&self) -> Amount {
        self.commission.as_ref().map_or(Amount::ZERO, |commission| commission.amount)
    }
}
