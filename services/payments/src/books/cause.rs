//! Why the service has sent an operation. The wallet stores the cause as the operation's metadata, so that a
//! restored database can learn what it has forgotten.
//!
//! The cluster's log cannot be erased. A cause therefore holds ids and amounts, but no names or free text.
//! Its field names are a stored format. All values are strings, as the wallet requires.

use crate::ids::uuid_of;
use crate::money::Amount;
use crate::pay_in::Release;
use crate::wallet::OperationKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The metadata key that tells this installation's operations from those of others with the same API key.
const INSTALLATION: &str = "lockstep_installation";

/// The business event behind an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "cause", rename_all = "snake_case")]
pub(crate) enum Cause {
    Sale {
        checkout: String,
        order: String,
    },
    /// Held-back money is released to the seller.
    Release {
        checkout: String,
        order: String,
    },
    /// Money that a shop had asked to hold is released to the seller.
    HoldRelease {
        checkout: String,
        order: String,
        release: String,
        extent: Extent,
    },
    /// The [marker](Release::marker_id) of a release of the rest that has moved no money.
    EndOfHold {
        checkout: String,
        order: String,
        release: String,
    },
    Refund {
        checkout: String,
        order: String,
        refund: String,
    },
    FailedRefund {
        checkout: String,
        order: String,
        refund: String,
    },
    /// A refund that no seller's account has paid or received: a debt, or money for the finance team.
    RefundWithoutSeller {
        checkout: String,
    },
    PayOut {
        pay_out: String,
    },
    /// The bank has returned a pay-out, or it was reversed.
    ReturnedPayOut {
        pay_out: String,
    },
    Dispute(DisputeCause),
    DebtCollection {
        debtor: String,
    },
    /// A repair has lent an account what it lacked for the lost operation with this id.
    Shortfall {
        operation: String,
    },
    WriteOff {
        debtor: String,
    },
    ReversedWriteOff {
        debtor: String,
    },
    ManualBooking {
        mismatch: String,
        class: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reverses: Option<String>,
    },
    /// Fees, a conversion, or a pay-out's arrival at the bank.
    Reconciliation,
    /// An earlier release has sent the operation without a cause, or a later one with a new kind of cause.
    #[serde(other)]
    Unknown,
}

/// How much of a hold a release was asked to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Extent {
    Part,
    Rest,
}

/// Who pays a part of a dispute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Payer {
    Seller,
    Marketplace,
}

/// The part of a dispute that a transfer belongs to, with the decisions that have shaped the part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DisputeCause {
    pub(crate) dispute: String,
    /// Empty for money that no seller received.
    pub(crate) order: String,
    pub(crate) payer: Payer,
    /// The part's share of the disputed amount.
    pub(crate) amount: String,
    /// The part's share of the provider's fee.
    pub(crate) fee: String,
    /// How often staff had assigned the dispute when the part was added.
    pub(crate) assignment: String,
    /// The order to which staff have assigned the dispute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) assigned_order: Option<String>,
    /// The index of the provider's transaction that the transfer books.
    pub(crate) transaction: String,
    /// The total that the provider had returned with that transaction. Staff may have entered it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) returned: Option<String>,
}

impl DisputeCause {
    pub(crate) fn assignment(&self) -> u32 {
        self.assignment.parse().unwrap_or_default()
    }

    /// The part's shares of the amount and of the fee.
    pub(crate) fn shares(&self) -> Option<(Amount, Amount)> {
        Amount::parse(&self.amount).ok().zip(Amount::parse(&self.fee).ok())
    }
}

/// Identifies a debtor's account without its name.
pub(crate) fn debtor_id(account: &str) -> String {
    uuid_of(&["debtor", account])
}

impl Cause {
    pub(crate) fn of_release(checkout: String, order: String, release: &Release) -> Self {
        let extent = if release.is_final { Extent::Rest } else { Extent::Part };
        Self::HoldRelease { checkout, order, release: release.name.clone(), extent }
    }

    /// The id of the checkout, pay-out, dispute or debtor. Empty if there is none.
    pub(crate) fn subject(&self) -> &str {
        match self {
            Self::Sale { checkout: id, .. }
            | Self::Release { checkout: id, .. }
            | Self::HoldRelease { checkout: id, .. }
            | Self::EndOfHold { checkout: id, .. }
            | Self::Refund { checkout: id, .. }
            | Self::FailedRefund { checkout: id, .. }
            | Self::RefundWithoutSeller { checkout: id }
            | Self::PayOut { pay_out: id }
            | Self::ReturnedPayOut { pay_out: id }
            | Self::Dispute(DisputeCause { dispute: id, .. })
            | Self::DebtCollection { debtor: id }
            | Self::WriteOff { debtor: id }
            | Self::ReversedWriteOff { debtor: id } => id,
            Self::Shortfall { .. } | Self::ManualBooking { .. } | Self::Reconciliation | Self::Unknown => "",
        }
    }

    /// Whether this is a decision of staff, a shop or a repair that changes what a seller owes or has. The operations after it can be
    /// derived correctly only if it is applied at its place among them.
    pub(crate) fn is_decision(&self) -> bool {
        match self {
            Self::Dispute(part) => part.assignment() > 0,
            other => matches!(
                other,
                Self::WriteOff { .. }
                    | Self::HoldRelease { .. }
                    | Self::EndOfHold { .. }
                    | Self::Shortfall { .. }
            ),
        }
    }

    /// The operation's metadata. `mark` identifies this installation.
    pub(crate) fn to_metadata(&self, mark: &str) -> Value {
        let mut metadata = self.to_json();
        metadata[INSTALLATION] = mark.into();
        metadata
    }

    /// Reads an operation's metadata. Returns `None` unless the installation with `mark` has written it.
    pub(crate) fn of_metadata(metadata: &Value, mark: &str) -> Option<Self> {
        (metadata[INSTALLATION] == mark).then(|| Self::deserialize(metadata).unwrap_or(Self::Unknown))
    }

    pub(crate) fn to_json(&self) -> Value {
        serde_json::to_value(self).expect("a cause has only strings")
    }

    /// Describes the cause for staff.
    pub(crate) fn describe(&self, kind: OperationKind) -> String {
        match self {
            Self::Sale { checkout, order } => format!("the sale of order {order} in checkout {checkout}"),
            Self::Release { order, .. } => format!("the release of what was held back of order {order}"),
            Self::HoldRelease { order, release, .. } => format!("release {release} of order {order}"),
            Self::EndOfHold { order, release, .. } => {
                format!("the marker for release {release} of order {order}")
            }
            Self::Shortfall { operation } => {
                format!("the loan of what was spent of the lost operation {operation}")
            }
            Self::Refund { order, refund, .. } => format!("refund {refund} of order {order}"),
            Self::FailedRefund { order, refund, .. } => {
                format!("the return of the failed refund {refund} of order {order}")
            }
            Self::RefundWithoutSeller { checkout } => format!("a refund of checkout {checkout}"),
            Self::PayOut { pay_out } => match kind {
                OperationKind::Hold => format!("the hold for pay-out {pay_out}"),
                OperationKind::Void => format!("the release of the hold for pay-out {pay_out}"),
                OperationKind::Post | OperationKind::Transfer => format!("pay-out {pay_out}"),
            },
            Self::ReturnedPayOut { pay_out } => format!("money that came back from pay-out {pay_out}"),
            Self::Dispute(DisputeCause { dispute, order, assigned_order: Some(to), .. })
                if self.is_decision() =>
            {
                format!(
                    "the part of order {order} in dispute {dispute}, which staff have assigned to order {to}"
                )
            }
            Self::Dispute(DisputeCause { dispute, order, .. }) if order.is_empty() => {
                format!("dispute {dispute}")
            }
            Self::Dispute(DisputeCause { dispute, order, .. }) => {
                format!("the part of order {order} in dispute {dispute}")
            }
            Self::DebtCollection { .. } => "the collection of a debt".to_owned(),
            Self::WriteOff { .. } => "the write-off of a debt".to_owned(),
            Self::ReversedWriteOff { .. } => "the reversal of a write-off".to_owned(),
            Self::ManualBooking { mismatch, .. } => format!("a manual booking for mismatch {mismatch}"),
            Self::Reconciliation => "a booking of a reconciliation".to_owned(),
            Self::Unknown => "a transfer of another release".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_cause_keeps_its_stored_form_and_belongs_to_one_installation() {
        let cause = Cause::Sale { checkout: "c-1".to_owned(), order: "o-1".to_owned() };
        let stored =
            json!({"cause": "sale", "checkout": "c-1", "order": "o-1", "lockstep_installation": "ours"});
        assert_eq!(cause.to_metadata("ours"), stored);
        assert_eq!(Cause::of_metadata(&stored, "ours"), Some(cause));
        assert_eq!(Cause::of_metadata(&stored, "theirs"), None);
        let later = json!({"cause": "something_new", "lockstep_installation": "ours"});
        assert_eq!(Cause::of_metadata(&later, "ours"), Some(Cause::Unknown));
    }
}
