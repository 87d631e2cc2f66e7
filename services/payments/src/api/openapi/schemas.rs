//! The schemas of requests and responses.

use super::errors;
use crate::api::pay_outs::LONGEST_DESTINATION;
use crate::api::requests::{
    LONGEST_ACCOUNT, LONGEST_EMAIL, LONGEST_ID, LONGEST_NAME, LONGEST_URL, MOST_ORDERS,
};
use crate::dispute::DisputeStatus;
use crate::pay_in::{FailureCode, OrderStatus, RefundState};
use crate::pay_out::{PayOutStatus, ReversalState};
use crate::verification::Level;
use serde_json::{Map, Value, json};

/// The name, schema and description of a field.
type Field = (&'static str, Value, &'static str);

pub(super) fn named(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

pub(super) fn string() -> Value {
    json!({"type": "string"})
}

pub(super) fn date() -> Value {
    json!({"type": "string", "format": "date"})
}

fn boolean() -> Value {
    json!({"type": "boolean"})
}

fn list(item: Value) -> Value {
    Value::from_iter([("type", "array".into()), ("items", item)])
}

fn nullable(schema: Value) -> Value {
    Value::from_iter([("anyOf", vec![schema, json!({"type": "null"})])])
}

/// A request field in which `null` and the empty string mean the same as its absence.
fn blankable(schema: Value) -> Value {
    Value::from_iter([("anyOf", vec![schema, json!({"const": ""}), json!({"type": "null"})])])
}

fn one_of<T>(names: &[(T, &str)]) -> Value {
    json!({"type": "string", "enum": names.iter().map(|(_, name)| name).collect::<Vec<_>>()})
}

/// An object that has all of these fields.
pub(super) fn object(fields: impl IntoIterator<Item = Field>) -> Value {
    let mut properties = Map::new();
    for (name, mut schema, description) in fields {
        if !description.is_empty() {
            schema["description"] = description.into();
        }
        properties.insert(name.to_owned(), schema);
    }
    json!({"type": "object", "required": properties.keys().collect::<Vec<_>>(), "properties": properties})
}

/// An object that needs only some of its fields.
fn partial(required: &[&str], fields: impl IntoIterator<Item = Field>) -> Value {
    let mut schema = object(fields);
    schema["required"] = required.into();
    schema
}

fn request(required: &[&str], fields: impl IntoIterator<Item = Field>) -> Value {
    let mut schema = partial(required, fields);
    schema["additionalProperties"] = false.into();
    schema
}

pub(super) fn schemas() -> Value {
    [values(), requests(), payments(), pay_outs(), accounts()].into_iter().flatten().collect()
}

#[rustfmt::skip]
fn values() -> Vec<(&'static str, Value)> {
    vec![
        ("Id", json!({"type": "string", "pattern": "^[A-Za-z0-9_.:-]+$", "minLength": 1, "maxLength": LONGEST_ID,
            "description": "An id that the caller chooses. Checkouts, orders and pay-outs have separate name spaces."})),
        ("AccountName", json!({"type": "string", "pattern": "^[^\\x00-\\x1f\\x7f-\\x9f]*[^\\x00-\\x20\\x7f-\\x9f][^\\x00-\\x1f\\x7f-\\x9f]*$", "minLength": 1, "maxLength": LONGEST_ACCOUNT,
            "description": "The name of an account in the wallet."})),
        ("Currency", json!({"type": "string", "pattern": "^[A-Za-z]{3}$", "examples": ["EUR"],
            "description": "An ISO 4217 code. Responses use upper case."})),
        ("PayableAmount", json!({"type": "string", "pattern": "^[0-9]+(\\.[0-9]{0,4})?$", "examples": ["12.50"],
            "description": "Above zero, with no more decimals than the currency has, and in a step that the provider can move (0.01 KWD, 1 MGA)."})),
        ("Amount", json!({"type": "string", "pattern": "^-?[0-9]+(\\.[0-9]+)?$", "examples": ["12.50"]})),
        ("Time", json!({"type": "string", "format": "date-time", "examples": ["2026-12-24T09:30:00.000Z"]})),
        ("Url", json!({"type": "string", "pattern": "^https?://[A-Za-z0-9\\[][!-~]*$", "maxLength": LONGEST_URL})),
        ("Email", json!({"type": "string", "pattern": "^\\s*\\S+@[^@\\s]*\\.[^@\\s]*\\s*$", "maxLength": LONGEST_EMAIL})),
        ("CheckoutStatus", json!({"type": "string", "enum": ["OPEN", "PAID", "FAILED"]})),
        ("Problem", partial(&["status", "code", "detail"], [
            ("status", json!({"type": "integer"}), "The HTTP status."),
            ("code", json!({"type": "string", "enum": errors::all_codes()}), "What is wrong, for programs. Each response explains its codes."),
            ("detail", string(), "What is wrong and what to do, for people."),
            ("field", string(), "The field, parameter or header that is wrong."),
        ])),
    ]
}

#[rustfmt::skip]
fn requests() -> Vec<(&'static str, Value)> {
    const STORED: &str = "Any JSON. It is stored with the checkout.";
    let orders = json!({"type": "array", "items": named("NewPaymentOrder"), "minItems": 1, "maxItems": MOST_ORDERS});
    let name = json!({"type": "string", "pattern": "^[^\\x00-\\x1f\\x7f-\\x9f]*$", "maxLength": LONGEST_NAME});
    let share = json!({"type": "string", "pattern": "^[0-9]+(\\.[0-9]*)? *%$"});
    let destination = json!({"type": "string", "pattern": "^[A-Za-z0-9_.:-]+$", "maxLength": LONGEST_DESTINATION});
    vec![
        ("NewCheckout", request(&["checkout_id", "payment_orders"], [
            ("checkout_id", named("Id"), ""),
            ("payment_orders", orders, "All in one currency, each with its own id. The buyer pays their total at once."),
            ("return_url", blankable(named("Url")), "Where the buyer goes after the provider's page. Arriving there does not prove a payment."),
            ("cancel_url", blankable(named("Url")), "Where the back link of the provider's page leads."),
            ("buyer_email", blankable(named("Email")), "Prefilled on the provider's page."),
            ("buyer_account", nullable(json!({"type": "string", "pattern": "^[^\\x00-\\x1f\\x7f-\\x9f]*$", "maxLength": LONGEST_ACCOUNT})), "The shop's name for the buyer."),
            ("buyer_info", json!({}), STORED),
            ("seller_info", json!({}), STORED),
            ("credit_card_info", json!({}), "Any JSON, such as a token, but never a card number. It is stored with the checkout."),
        ])),
        ("NewPaymentOrder", request(&["payment_order_id", "seller_account", "amount", "currency"], [
            ("payment_order_id", named("Id"), ""),
            ("seller_account", named("AccountName"), "The credit account."),
            ("amount", named("PayableAmount"), ""),
            ("currency", named("Currency"), ""),
            ("name", nullable(name), "The item's name on the provider's page. Default: the order's id."),
            ("commission", blankable(share), "The marketplace's share, from `0%` to `100%` with up to 4 decimals. Needs `[commission]` in the configuration, which also sets the default."),
        ])),
        ("NewRefund", request(&["refund_id"], [
            ("refund_id", named("Id"), "Unique within the checkout."),
            ("amount", nullable(named("PayableAmount")), "Default: all that is left of the order."),
        ])),
        ("NewPayOut", request(&["pay_out_id", "account", "amount", "currency"], [
            ("pay_out_id", named("Id"), ""),
            ("account", named("AccountName"), "The account that is debited."),
            ("amount", named("PayableAmount"), ""),
            ("currency", named("Currency"), ""),
            ("destination", nullable(destination), "The provider's id of a connected account (`acct_`), or of the operator's own bank account or card (`ba_`, `card_`). Never an account number. Default: the seller's connected account."),
        ])),
        ("NewReversal", request(&["reversal_id"], [
            ("reversal_id", named("Id"), "Unique within the pay-out."),
            ("amount", nullable(named("PayableAmount")), "Default: all that is left of the pay-out."),
        ])),
        ("NewOnboardingLink", request(&["return_url", "refresh_url"], [
            ("return_url", named("Url"), "Where the seller goes after the form, finished or not."),
            ("refresh_url", named("Url"), "Where the seller goes if the link is used or has expired. Create a new link there."),
            ("country", nullable(json!({"type": "string", "pattern": "^[A-Z]{2}$"})), "The seller's country (ISO 3166). Default: the operator's. Used only when the connected account is created."),
            ("email", blankable(named("Email")), "Used only when the connected account is created."),
            ("service_agreement", json!({"enum": ["full", "recipient", null], "default": "full"}), "Stripe requires `recipient` for sellers outside the region that the operator's account can transfer to. Used only when the connected account is created."),
        ])),
    ]
}

#[rustfmt::skip]
fn payments() -> Vec<(&'static str, Value)> {
    vec![
        ("Checkout", object([
            ("checkout_id", named("Id"), ""),
            ("checkout_status", named("CheckoutStatus"), ""),
            ("created_at", named("Time"), ""),
            ("pay_until", named("Time"), "The checkout expires if it is unpaid by then."),
            ("payment_url", json!({"type": "string", "format": "uri"}), "Send the buyer here."),
            ("is_payment_done", boolean(), "Whether every order is `SUCCESS`."),
            ("payment_orders", list(named("PaymentOrder")), ""),
        ])),
        ("CheckoutPage", object([
            ("checkouts", list(named("Checkout")), "Newest first."),
            ("next", nullable(named("Id")), "Pass it as `before` for the next page. Null on the last page."),
        ])),
        ("PaymentOrder", object([
            ("payment_order_id", named("Id"), ""),
            ("checkout_id", named("Id"), ""),
            ("name", nullable(string()), ""),
            ("seller_account", named("AccountName"), ""),
            ("amount", named("Amount"), "What the buyer pays for it."),
            ("commission", nullable(named("Amount")), "The marketplace's part of the amount."),
            ("held_amount", named("Amount"), "The part that is still held back from the seller."),
            ("held_until", nullable(named("Time")), "When that part is released."),
            ("currency", named("Currency"), ""),
            ("payment_order_status", one_of(&OrderStatus::NAMES), "`SUCCESS`: the buyer has paid and the seller is credited."),
            ("failure_code", nullable(one_of(&FailureCode::NAMES)), "Why the order is `FAILED`, for programs."),
            ("failure_reason", nullable(string()), "The same, for people."),
            ("ledger_updated", boolean(), "Whether the service's ledger has the payment."),
            ("wallet_updated", boolean(), "Whether the wallet has credited the seller."),
            ("refunds", list(named("Refund")), "Including those made in the provider's dashboard."),
        ])),
        ("Refund", object([
            ("refund_id", string(), ""),
            ("payment_order_id", named("Id"), ""),
            ("amount", nullable(named("Amount")), ""),
            ("currency", named("Currency"), ""),
            ("refund_status", one_of(&RefundState::NAMES), "`REFUSED`: the seller lacks the money. `FAILED`: the provider could not refund it, and the money returns to the seller. `DONE` can still become `FAILED`."),
            ("failure_reason", nullable(string()), ""),
        ])),
        ("Dispute", object([
            ("dispute_id", string(), "The provider's id."),
            ("checkout_id", nullable(named("Id")), "Null if no checkout has the disputed payment."),
            ("amount", named("Amount"), ""),
            ("fee", nullable(named("Amount")), "The provider's fee. Null until it has withdrawn the money."),
            ("returned_fee", nullable(named("Amount")), "The part of the fee that it returned. Null until it has returned the money."),
            ("currency", named("Currency"), ""),
            ("dispute_status", one_of(&DisputeStatus::NAMES), "An inquiry moves no money."),
            ("reason", string(), "The provider's reason code, such as `fraudulent`."),
            ("evidence_due", nullable(named("Time")), "The deadline for evidence in the provider's dashboard."),
            ("payment_orders", list(object([
                ("payment_order_id", named("Id"), ""),
                ("seller_account", named("AccountName"), ""),
                ("amount", named("Amount"), ""),
                ("commission", nullable(named("Amount")), "What is taken back from the marketplace."),
                ("fee", named("Amount"), ""),
            ])), "Who bears which part."),
        ])),
    ]
}

#[rustfmt::skip]
fn pay_outs() -> Vec<(&'static str, Value)> {
    vec![
        ("PayOut", object([
            ("pay_out_id", named("Id"), ""),
            ("account", named("AccountName"), ""),
            ("amount", named("Amount"), ""),
            ("currency", named("Currency"), ""),
            ("destination", string(), "The provider's id of the receiver."),
            ("pay_out_status", one_of(&PayOutStatus::NAMES), "`REFUSED`: the wallet or the pay-out rules rejected it. `FAILED`: the provider could not pay it. `RETURNED`: the bank returned it, or all of it was reversed. In these three the money is in the wallet."),
            ("reason", nullable(string()), "Why it is waiting or was not paid."),
            ("created_at", named("Time"), ""),
            ("reversals", list(named("Reversal")), "Including those made in the provider's dashboard."),
        ])),
        ("Reversal", object([
            ("reversal_id", string(), ""),
            ("pay_out_id", named("Id"), ""),
            ("amount", named("Amount"), ""),
            ("currency", named("Currency"), ""),
            ("reversal_status", one_of(&ReversalState::NAMES), ""),
            ("failure_reason", nullable(string()), ""),
        ])),
    ]
}

#[rustfmt::skip]
fn accounts() -> Vec<(&'static str, Value)> {
    vec![
        ("Account", object([
            ("account", string(), ""),
            ("level", one_of(&Level::NAMES), "The verification level."),
            ("reason", nullable(string()), "Why the operator set this level."),
            ("changed_at", nullable(named("Time")), "When the level was set."),
            ("may_receive", nullable(named("Amount")), "The limit of this level, in each currency. Null without a limit."),
            ("may_be_paid_out", boolean(), "Whether its level and debts allow pay-outs."),
            ("connected_account", nullable(named("ConnectedAccount")), "Null before onboarding. Only `id` while the provider does not respond."),
            ("debts", list(object([
                ("amount", named("Amount"), ""),
                ("currency", named("Currency"), ""),
                ("since", named("Time"), ""),
            ])), "What the seller owes after disputes and refunds."),
        ])),
        ("ConnectedAccount", partial(&["id"], [
            ("id", string(), "The provider's id."),
            ("details_submitted", boolean(), "Whether the seller has finished the provider's form."),
            ("transfers_enabled", boolean(), "Whether it can receive pay-outs."),
            ("payouts_enabled", boolean(), "Whether the provider sends its money to the seller's bank."),
            ("requirements", list(string()), "What the provider still needs from the seller."),
            ("disabled_reason", nullable(string()), ""),
        ])),
        ("AccountUpdate", object([
            ("account", named("AccountName"), ""),
            ("connected_account", named("ConnectedAccount"), ""),
        ])),
        ("OnboardingLink", object([
            ("url", json!({"type": "string", "format": "uri"}), "Redirect the seller here. The link works once."),
            ("expires_at", named("Time"), ""),
            ("connected_account", string(), "The provider's id."),
        ])),
        ("Balances", object([
            ("balance", named("Amount"), "What payments have put into the account, less what they have taken. Trades and wallet transfers are not included."),
            ("held", named("Amount"), "What is held back for the account."),
            ("debt", named("Amount"), "What it owes."),
        ])),
        ("Statement", object([
            ("account", named("AccountName"), ""),
            ("currency", named("Currency"), ""),
            ("from", date(), ""),
            ("until", date(), ""),
            ("opening", named("Balances"), "At the start of the period."),
            ("closing", named("Balances"), "At the end of the period."),
            ("totals", json!({"type": "object", "additionalProperties": named("Amount")}), "The sum of each kind of line in the whole period."),
            ("lines", list(named("StatementLine")), "Oldest first."),
            ("next", nullable(string()), "Pass it as `after` for the next page. Null on the last page."),
        ])),
        ("StatementLine", object([
            ("time", named("Time"), ""),
            ("kind", string(), "Such as `sale`, `commission`, `held`, `released`, `refund`, `dispute`, `fee`, `debt` or `pay_out`."),
            ("reference", string(), "The id of the order, refund, dispute, pay-out or booking."),
            ("checkout_id", nullable(string()), ""),
            ("description", string(), ""),
            ("amount", named("Amount"), "Negative for a debit."),
            ("balance", named("Amount"), "After this line, like `held` and `debt`."),
            ("held", named("Amount"), ""),
            ("debt", named("Amount"), ""),
            ("transaction_id", string(), "The wallet's id of the transfer."),
        ])),
    ]
}
