//! The schemas, which derive from the types of requests and responses.

use super::errors;
use crate::api::{requests, responses};
use serde_json::{Value, json};
use utoipa::{OpenApi, ToSchema};

/// The request and response types that the operations and webhooks refer to. The schemas of their fields'
/// types are included automatically.
#[derive(OpenApi)]
#[openapi(components(schemas(
    requests::NewCheckout,
    requests::NewRefund,
    requests::NewRelease,
    requests::NewPayOut,
    requests::NewReversal,
    requests::NewOnboardingLink,
    responses::CheckoutPage,
    responses::Dispute,
    responses::PayOut,
    responses::Account,
    responses::AccountUpdate,
    responses::OnboardingLink,
    responses::Statement,
)))]
struct Types;

pub(super) fn schemas() -> Value {
    let mut schemas = json!(Types::openapi().components.unwrap_or_default().schemas);
    schemas["Problem"] = json!({"type": "object", "required": ["status", "code", "detail"], "properties": {
        "status": {"type": "integer", "description": "The HTTP status."},
        "code": {"type": "string", "enum": errors::all_codes(), "description": "What is wrong, for programs. Each response explains its codes."},
        "detail": {"type": "string", "description": "What is wrong and what to do, for people."},
        "field": {"type": "string", "description": "The field, parameter or header that is wrong."},
    }});
    schemas["CheckoutOrOrder"] = json!({
        "description": "A checkout, or an order, which has `payment_order_id`.",
        "oneOf": [of::<responses::Checkout>(), of::<responses::PaymentOrder>()],
    });
    schemas
}

pub(super) fn named(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// A reference to the schema of a type.
pub(super) fn of<T: ToSchema>() -> Value {
    named(&T::name())
}

pub(super) fn string() -> Value {
    json!({"type": "string"})
}

pub(super) fn date() -> Value {
    json!({"type": "string", "format": "date"})
}
