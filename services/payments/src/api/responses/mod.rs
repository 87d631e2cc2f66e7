//! The bodies of API responses and shop webhooks. The OpenAPI document takes its schemas from these types and
//! their doc comments.

mod accounts;
mod pay_outs;
mod payments;

pub(super) use accounts::ConnectedAccount;
pub(crate) use accounts::{Account, AccountUpdate, Debt, OnboardingLink, Pending, Statement};
pub(crate) use pay_outs::{PayOut, Reversal};
pub(crate) use payments::{Checkout, CheckoutPage, CheckoutStatus, Dispute, PaymentOrder, Refund};

pub(crate) fn json(response: impl serde::Serialize) -> serde_json::Value {
    serde_json::to_value(response).expect("the keys of responses are strings")
}
