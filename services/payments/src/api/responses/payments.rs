//! Checkouts, orders, refunds and disputes.

use crate::api::values::{AccountName, Amount, Currency, Id, Time};
use crate::dispute::{self, DisputeStatus};
use crate::links::Links;
use crate::pay_in::{self, FailureCode, OrderStatus, RefundState};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum CheckoutStatus {
    Open,
    Paid,
    Failed,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Checkout {
    checkout_id: Id,
    checkout_status: CheckoutStatus,
    created_at: Time,
    /// The checkout expires if it is unpaid by then.
    pay_until: Time,
    /// Send the buyer here. It contains a secret.
    payment_url: String,
    /// Whether every order is `SUCCESS`.
    is_payment_done: bool,
    payment_orders: Vec<PaymentOrder>,
}

impl Checkout {
    pub(crate) fn new(checkout: &pay_in::Checkout, links: &Links) -> Self {
        Self {
            checkout_id: Id(checkout.id.clone()),
            checkout_status: match checkout.accepted {
                Some(_) => CheckoutStatus::Paid,
                None if checkout.is_decided() => CheckoutStatus::Failed,
                None => CheckoutStatus::Open,
            },
            created_at: checkout.created_at.into(),
            pay_until: checkout.pay_until.into(),
            payment_url: links.to_pay(checkout),
            is_payment_done: checkout.orders.iter().all(|order| order.status == OrderStatus::Success),
            payment_orders: checkout.orders.iter().map(|order| PaymentOrder::new(checkout, order)).collect(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct CheckoutPage {
    /// Newest first.
    pub(crate) checkouts: Vec<Checkout>,
    /// Pass it as `before` for the next page. Null on the last page.
    #[schema(required)]
    pub(crate) next: Option<Id>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct PaymentOrder {
    payment_order_id: Id,
    checkout_id: Id,
    #[schema(required)]
    name: Option<String>,
    seller_account: AccountName,
    /// The amount that the buyer pays for this order.
    amount: Amount,
    /// The marketplace's part of the amount.
    #[schema(required)]
    commission: Option<Amount>,
    /// The part that is still held back from the seller.
    held_amount: Amount,
    /// When `held_amount` is released to the seller. Null if only a request releases it.
    #[schema(required)]
    held_until: Option<Time>,
    /// The releases of an order that was created with `hold`. Absent for other orders.
    #[serde(skip_serializing_if = "Option::is_none")]
    releases: Option<Vec<Release>>,
    currency: Currency,
    /// `SUCCESS`: the buyer has paid and the seller is credited, apart from `held_amount`.
    payment_order_status: OrderStatus,
    /// The machine-readable reason why the order is `FAILED`.
    #[schema(required)]
    failure_code: Option<FailureCode>,
    /// The human-readable reason why the order is `FAILED`.
    #[schema(required)]
    failure_reason: Option<String>,
    /// Whether the service's ledger has the payment.
    ledger_updated: bool,
    /// Whether the wallet has credited the seller.
    wallet_updated: bool,
    /// The order's refunds, including those made in the provider's dashboard.
    refunds: Vec<Refund>,
}

#[derive(Serialize, ToSchema)]
struct Release {
    /// The shop's id, or one that begins with `automatic/` or `staff/`.
    release_id: String,
    amount: Amount,
    /// Whether the seller, or `recipient`, has the money.
    is_done: bool,
    /// Why the wallet has rejected the release. Its money is held again until staff resend it. Absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    failure_reason: Option<String>,
    /// The account to which staff have sent the money, because the seller cannot receive it. Absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    recipient: Option<String>,
}

impl PaymentOrder {
    pub(crate) fn new(checkout: &pay_in::Checkout, order: &pay_in::Order) -> Self {
        let amount = |amount| Amount::new(amount, checkout.currency);
        let failure = checkout.failure.as_ref().filter(|_| order.status == OrderStatus::Failed);
        let refunds = checkout.refunds.iter().filter(|refund| refund.order.as_ref() == Some(&order.id));
        let release = |release: &pay_in::Release| Release {
            release_id: release.name.clone(),
            amount: amount(release.amount),
            is_done: release.is_done,
            failure_reason: release.refusal.clone(),
            recipient: release.recipient.clone(),
        };
        Self {
            payment_order_id: Id(order.id.clone()),
            checkout_id: Id(checkout.id.clone()),
            name: order.name.clone(),
            seller_account: AccountName(order.seller.clone()),
            amount: amount(order.amount),
            commission: order.commission.as_ref().map(|commission| amount(commission.amount)),
            held_amount: amount(order.held_amount()),
            held_until: order.held_until().map(Time::from),
            releases: order.hold.as_ref().map(|hold| hold.releases.iter().map(release).collect()),
            currency: checkout.currency.into(),
            payment_order_status: order.status,
            failure_code: failure.map(|failure| failure.code),
            failure_reason: failure.map(|failure| failure.reason.clone()),
            ledger_updated: order.ledger_updated,
            wallet_updated: order.wallet_updated,
            refunds: refunds.map(|refund| Refund::new(checkout, refund)).collect(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Refund {
    refund_id: String,
    payment_order_id: Id,
    #[schema(required)]
    amount: Option<Amount>,
    currency: Currency,
    /// `REFUSED`: the seller lacks the money. `FAILED`: the provider could not refund it, and the money returns to the seller.
    /// `DONE` can still become `FAILED`.
    refund_status: RefundState,
    #[schema(required)]
    failure_reason: Option<String>,
}

impl Refund {
    pub(crate) fn new(checkout: &pay_in::Checkout, refund: &pay_in::Refund) -> Self {
        Self {
            refund_id: refund.name.clone(),
            payment_order_id: Id(refund.order.clone().unwrap_or_default()),
            amount: refund.amount.map(|amount| Amount::new(amount, checkout.currency)),
            currency: checkout.currency.into(),
            refund_status: refund.state,
            failure_reason: refund.failure.clone().filter(|_| !refund.is_live()),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Dispute {
    /// The dispute's id at the provider.
    dispute_id: String,
    /// Null if no checkout has the disputed payment.
    #[schema(required)]
    checkout_id: Option<Id>,
    amount: Amount,
    /// The provider's fee. Null until it has withdrawn the money.
    #[schema(required)]
    fee: Option<Amount>,
    /// The part of `amount` that the provider has returned; negative if it withdrew more. Null until money
    /// moves after the first withdrawal.
    #[schema(required)]
    returned_amount: Option<Amount>,
    /// The part of `fee` that the provider has returned; negative if it charged more.
    #[schema(required)]
    returned_fee: Option<Amount>,
    currency: Currency,
    /// The dispute's status. An inquiry moves no money.
    dispute_status: DisputeStatus,
    /// The provider's reason code, such as `fraudulent`.
    reason: String,
    /// The deadline for evidence in the provider's dashboard.
    #[schema(required)]
    evidence_due: Option<Time>,
    /// Each order's share of the disputed amount and fee.
    payment_orders: Vec<DisputedOrder>,
}

#[derive(Serialize, ToSchema)]
struct DisputedOrder {
    payment_order_id: Id,
    seller_account: AccountName,
    amount: Amount,
    /// The commission reclaimed from the marketplace.
    #[schema(required)]
    commission: Option<Amount>,
    fee: Amount,
}

impl Dispute {
    pub(crate) fn new(dispute: &dispute::Dispute) -> Self {
        let amount = |amount| Amount::new(amount, dispute.currency);
        let order = |part: &dispute::Part| {
            let commission = dispute.payers().find(|other| other.is_commission && other.order == part.order);
            DisputedOrder {
                payment_order_id: Id(part.order.clone()),
                seller_account: AccountName(part.account.clone()),
                amount: amount(part.amount),
                commission: commission.map(|commission| amount(commission.amount)),
                fee: amount(part.fee),
            }
        };
        Self {
            dispute_id: dispute.id.clone(),
            checkout_id: dispute.checkout.clone().map(Id),
            amount: amount(dispute.amount),
            fee: dispute.fee.map(amount),
            returned_amount: dispute.returned().map(|returned| amount(returned.amount)),
            returned_fee: dispute.returned().map(|returned| amount(returned.fee)),
            currency: dispute.currency.into(),
            dispute_status: dispute.status,
            reason: dispute.reason.clone(),
            evidence_due: dispute.evidence_due.map(Time::from),
            payment_orders: dispute
                .payers()
                .filter(|part| !part.is_unowned() && !part.is_commission)
                .map(order)
                .collect(),
        }
    }
}
