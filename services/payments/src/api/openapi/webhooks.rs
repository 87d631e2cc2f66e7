//! The webhooks that shops receive.

use super::schemas::of;
use crate::api::responses::{AccountUpdate, Dispute, PayOut, PaymentOrder};
use crate::api::values::Time;
use serde_json::{Value, json};

/// A type of event, the schema of its `data`, and its meaning.
type Event = (&'static str, fn() -> Value, &'static str);

const EVENTS: &[Event] = &[
    ("payment_order.succeeded", of::<PaymentOrder>, "The buyer has paid and the seller is credited"),
    ("payment_order.failed", of::<PaymentOrder>, "The order has failed"),
    (
        "payment_order.released",
        of::<PaymentOrder>,
        "The seller has received money that the shop had asked to hold",
    ),
    ("refund.done", of::<PaymentOrder>, "The provider has refunded the buyer"),
    ("refund.failed", of::<PaymentOrder>, "A refund has failed, possibly after it was done"),
    ("refund.refused", of::<PaymentOrder>, "The seller lacks the money for a refund"),
    ("pay_out.paid", of::<PayOut>, "The destination has the money"),
    ("pay_out.failed", of::<PayOut>, "The provider could not pay"),
    ("pay_out.refused", of::<PayOut>, "The wallet or the pay-out rules rejected the pay-out"),
    ("pay_out.returned", of::<PayOut>, "The bank returned the pay-out, or all of it was reversed"),
    ("reversal.done", of::<PayOut>, "The money of a reversal is back in the wallet"),
    ("reversal.failed", of::<PayOut>, "The provider rejected a reversal"),
    ("account.updated", of::<AccountUpdate>, "A connected account that this caller onboarded has changed"),
    ("dispute.inquiry", of::<Dispute>, "The buyer's bank asks about a payment"),
    ("dispute.inquiry_closed", of::<Dispute>, "The inquiry ended without a dispute"),
    ("dispute.evidence_due", of::<Dispute>, "A payment is disputed, and evidence is due"),
    ("dispute.under_review", of::<Dispute>, "The bank is reviewing the evidence"),
    ("dispute.lost", of::<Dispute>, "The buyer keeps the money"),
    ("dispute.won", of::<Dispute>, "The sellers get back what the provider returns"),
];

pub(super) fn webhooks() -> Value {
    let webhook = |&(kind, data, summary): &Event| {
        let (mut timestamp, mut data) = (of::<Time>(), data());
        timestamp["description"] =
            "When it happened. Events can arrive in any order, and more than once.".into();
        data["description"] = "The state at that time.".into();
        let properties =
            json!({"type": {"type": "string", "const": kind}, "timestamp": timestamp, "data": data});
        let schema =
            json!({"type": "object", "required": ["data", "timestamp", "type"], "properties": properties});
        let operation = json!({
            "operationId": kind,
            "tags": ["Webhooks"],
            "summary": summary,
            "security": [],
            "parameters": http_common::webhooks::header_parameters(),
            "requestBody": {"required": true, "content": {"application/json": {"schema": schema}}},
            "responses": {
                "2XX": {"description": "The event is delivered."},
                "410": {"description": "The event is not sent again."},
                "default": {"description": "The event is retried for three days. `Retry-After` is honoured up to a day."},
            },
        });
        (kind, json!({"post": operation}))
    };
    EVENTS.iter().map(webhook).collect()
}
