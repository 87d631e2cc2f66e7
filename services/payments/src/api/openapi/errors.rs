//! The error codes, and the responses that carry them.

use super::schemas::named;
use serde_json::{Map, Value, json};

/// Each code with its HTTP status and its meaning.
#[rustfmt::skip]
const CODES: &[(u16, &str, &str)] = &[
    (400, "malformedRequest", "The body is not JSON, or the request cannot be decoded."),
    (400, "invalidField", "The field, parameter or header in `field` is missing, malformed or unknown."),
    (400, "invalidWebhook", "The signature is missing, wrong or too old, or the body is not an event."),
    (401, "unauthorized", "The token is missing or unknown."),
    (403, "payOutsDisabled", "The service's configuration has no `[pay_out]`."),
    (403, "notPermitted", "The service's configuration does not allow this caller to do this."),
    (404, "notFound", "There is no such endpoint."),
    (404, "unknownPayment", "The caller has no checkout or payment order with this id."),
    (404, "unknownPayOut", "The caller has no pay-out with this id."),
    (404, "unknownDispute", "The caller has no dispute with this id."),
    (404, "unknownAccount", "The wallet has no such account. Open it first."),
    (404, "unknownProvider", "This is not the name of the configured provider."),
    (405, "methodNotAllowed", "The endpoint supports only the methods in `Allow`."),
    (409, "ambiguousId", "The id names a checkout and an order of another checkout. Use `/v1/checkouts/{id}` or `/v1/payment-orders/{id}`."),
    (413, "bodyTooLarge", "The body exceeds the limit."),
    (422, "cardNumber", "The request contains a card number. Nothing was stored."),
    (422, "idempotencyKeyReused", "The `Idempotency-Key` was used for another request."),
    (422, "reservedAccount", "The account belongs to the service."),
    (422, "checkoutExists", "The `checkout_id` was used with other fields, or by another caller."),
    (422, "orderExists", "A `payment_order_id` belongs to another checkout."),
    (422, "amountTooSmall", "The total is below the provider's minimum charge."),
    (422, "notVerified", "A seller would exceed the limit of its verification level."),
    (422, "alreadyPaid", "The buyer has paid. Refund the orders instead."),
    (422, "notPaid", "The order is not paid."),
    (422, "disputed", "The payment is disputed, so a refund would return the money twice."),
    (422, "notHeld", "The order was not created with `hold`."),
    (422, "releaseExists", "The `release_id` was used for another release of this order."),
    (422, "releaseTooLarge", "The amount exceeds what is still held."),
    (422, "refundExists", "The `refund_id` was used for another refund of this checkout."),
    (422, "refundTooLarge", "The amount exceeds what is left of the order."),
    (422, "notPayable", "The account has a debt or is not fully verified."),
    (422, "notConnected", "The account has no connected account. Onboard the seller first."),
    (422, "wrongDestination", "The destination is not this seller's connected account."),
    (422, "payOutExists", "The `pay_out_id` was used with other fields, or by another caller."),
    (422, "notReversible", "The pay-out is not a paid transfer to a connected account, or has too many reversals."),
    (422, "reversalExists", "The `reversal_id` was used for another reversal of this pay-out."),
    (422, "reversalTooLarge", "The amount exceeds what is left of the pay-out."),
    (422, "wrongCountry", "The connected account is in another country. `replace` creates a new one."),
    (422, "providerRefused", "The provider rejected the request. `detail` has its reason."),
    (429, "requestInProgress", "A request with this `Idempotency-Key` is in progress."),
    (503, "unavailable", "The database, the wallet or the provider does not respond. Repeat the request."),
    (503, "outcomeUnknown", "The database did not confirm the commit, so the request may have been executed. Repeat it with the same ids and `Idempotency-Key`."),
];

pub(super) fn all_codes() -> Vec<&'static str> {
    CODES.iter().map(|(_, code, _)| *code).collect()
}

/// The responses for these codes, by status.
pub(super) fn responses(codes: &[&str]) -> Map<String, Value> {
    let used: Vec<_> = CODES.iter().filter(|(_, code, _)| codes.contains(code)).collect();
    let response = |errors: &[&(u16, &str, &str)]| {
        let (status, code, meaning) = *errors[0];
        let lines: Vec<_> =
            errors.iter().map(|(_, code, meaning)| format!("- `{code}`: {meaning}")).collect();
        let codes: Vec<_> = errors.iter().map(|(_, code, _)| code).collect();
        let mut response = json!({
            "description": lines.join("\n"),
            "content": {"application/problem+json": {
                "schema": {"allOf": [named("Problem"), {"properties": {"status": {"const": status}, "code": {"enum": codes}}}]},
                "example": {"status": status, "code": code, "detail": meaning},
            }},
        });
        if matches!(status, 429 | 503) {
            response["headers"] = json!({"Retry-After": {"description": "Seconds to wait.", "required": true, "schema": {"type": "integer"}}});
        }
        (status.to_string(), response)
    };
    used.chunk_by(|a, b| a.0 == b.0).map(response).collect()
}
