//! The table of the endpoints. Each row yields both a route and its OpenAPI description, so neither can exist
//! without the other.
//!
//! The method, the path and the description are in the handler's `#[utoipa::path]`.

use super::errors;
use crate::api::{self, Api, accounts, buyers, checkouts, pay_outs, refunds, releases};
use axum::Router;
use serde_json::{Value, json};
use utoipa::openapi::{RefOr, Schema};
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;

const PUBLIC: &str = "Without a token";

/// Each route with its own error codes. [`usual_errors`] adds those that follow from its parameters and its body.
#[rustfmt::skip]
fn table() -> Vec<(UtoipaMethodRouter<Api>, &'static [&'static str])> {
    vec![
        (routes!(checkouts::create), &["reservedAccount", "checkoutExists", "orderExists", "amountTooSmall", "notVerified"]),
        (routes!(checkouts::list), &[]),
        (routes!(checkouts::show), &["unknownPayment"]),
        (routes!(checkouts::cancel), &["unknownPayment", "alreadyPaid"]),
        (routes!(checkouts::show_order), &["unknownPayment"]),
        (routes!(checkouts::show_either), &["unknownPayment", "ambiguousId"]),
        (routes!(refunds::create), &["unknownPayment", "notPaid", "disputed", "refundExists", "refundTooLarge"]),
        (routes!(releases::create), &["unknownPayment", "notHeld", "notPaid", "releaseExists", "releaseTooLarge"]),
        (routes!(pay_outs::show_dispute), &["unknownDispute"]),
        (routes!(pay_outs::create), &["payOutsDisabled", "notPermitted", "reservedAccount", "notPayable", "notConnected", "wrongDestination", "payOutExists"]),
        (routes!(pay_outs::show), &["unknownPayOut"]),
        (routes!(pay_outs::reverse), &["payOutsDisabled", "notPermitted", "unknownPayOut", "notReversible", "reversalExists", "reversalTooLarge"]),
        (routes!(accounts::show_account), &["notPermitted"]),
        (routes!(accounts::onboard), &["payOutsDisabled", "notPermitted", "unknownAccount", "reservedAccount", "wrongCountry", "providerRefused"]),
        (routes!(accounts::statement), &["notPermitted", "reservedAccount"]),
        (routes!(buyers::pay), &["unknownPayment"]),
        (routes!(buyers::returned), &["unknownPayment"]),
        (routes!(api::webhook), &["invalidWebhook", "unknownProvider", "bodyTooLarge", "unavailable", "outcomeUnknown"]),
        (routes!(super::show), &[]),
    ]
}

pub(in crate::api) fn routes() -> Router<Api> {
    let mut router = Router::new();
    for ((_, paths, handler), _) in table() {
        for path in paths.paths.keys() {
            router = router.route(path, handler.clone());
        }
    }
    router
}

/// The error codes that an operation has because of its kind.
fn usual_errors(operation: &Value) -> Vec<&'static str> {
    let has = |key: &str, value: &str| {
        operation["parameters"].as_array().into_iter().flatten().any(|it| it[key] == value)
    };
    let needs_token = operation["tags"][0] != PUBLIC;
    let kinds: [(bool, &[&str]); 5] = [
        (needs_token, &["unauthorized", "unavailable", "outcomeUnknown"]),
        (has("in", "path"), &["malformedRequest", "notFound"]),
        (has("in", "query"), &["invalidField"]),
        (
            has("name", idempotency_key::HEADER),
            &["invalidField", "cardNumber", "idempotencyKeyReused", "requestInProgress"],
        ),
        (
            needs_token && operation.get("requestBody").is_some(),
            &["malformedRequest", "invalidField", "bodyTooLarge", "cardNumber"],
        ),
    ];
    kinds.into_iter().filter(|(applies, _)| *applies).flat_map(|(_, codes)| codes).copied().collect()
}

/// The document's paths, and the schemas that they refer to.
pub(super) fn describe() -> (Value, Vec<(String, RefOr<Schema>)>) {
    let (mut all_paths, mut all_schemas) = (json!({}), Vec::new());
    for ((schemas, paths, _), own_errors) in table() {
        all_schemas.extend(schemas);
        for (path, item) in paths.paths {
            for (method, operation) in json!(item).as_object_mut().into_iter().flatten() {
                for (status, response) in errors::responses(&[own_errors, &usual_errors(operation)].concat())
                {
                    operation["responses"][status] = response;
                }
                if operation["tags"][0] == PUBLIC {
                    operation["security"] = json!([]);
                }
                // The staff's form sends the statement's empty fields too, and they select the defaults.
                if operation["operationId"] == "getStatement" {
                    let parameters = operation["parameters"].as_array_mut().into_iter().flatten();
                    parameters
                        .filter(|it| it["in"] == "query")
                        .for_each(|it| it["allowEmptyValue"] = true.into());
                }
                all_paths[&path][method] = operation.take();
            }
        }
    }
    (all_paths, all_schemas)
}
