//! The schemas, which derive from the types of requests and responses.

use super::errors;
use crate::api::responses;
use serde_json::{Value, json};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{OpenApi, ToSchema};

/// The types that only webhooks refer to. The schemas of their fields' types are included automatically.
#[derive(OpenApi)]
#[openapi(components(schemas(responses::AccountUpdate)))]
struct Types;

/// All schemas, given those of the operations' bodies.
pub(super) fn schemas(of_paths: Vec<(String, RefOr<Schema>)>) -> Value {
    let mut schemas = Types::openapi().components.unwrap_or_default().schemas;
    schemas.extend(of_paths);
    let mut schemas = json!(schemas);
    schemas["Problem"] = json!({"type": "object", "required": ["status", "code", "detail"], "properties": {
        "status": {"type": "integer", "description": "The HTTP status."},
        "code": {"type": "string", "enum": errors::all_codes(), "description": "What is wrong, for programs. Each response explains its codes."},
        "detail": {"type": "string", "description": "What is wrong and what to do, for people."},
        "field": {"type": "string", "description": "The field, parameter or header that is wrong."},
    }});
    schemas
}

pub(super) fn named(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// A reference to the schema of a type.
pub(super) fn of<T: ToSchema>() -> Value {
    named(&T::name())
}
