//! The routes and their OpenAPI 3.1 document. Its schemas derive from the types; `tests/suite/openapi.rs`
//! checks the operations against the service.

mod errors;
mod operations;
mod schemas;
mod webhooks;

pub(super) use operations::routes;

use super::MAX_BODY;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::IntoResponse;
use serde_json::{Value, json};
use std::sync::LazyLock;

static DOCUMENT: LazyLock<String> = LazyLock::new(|| document().to_string());

/// Get this document
#[utoipa::path(
    get, path = "/v1/openapi.json", tag = "Without a token", operation_id = "getOpenApi",
    responses((status = 200, description = "The document.", body = Object, content_type = "application/json")),
)]
async fn show() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-cache")], DOCUMENT.as_str())
}

fn document() -> Value {
    let description = format!(
        "Take payments, refund them, and pay sellers out.\n\n\
         - Amounts are decimal strings. Times are RFC 3339, in UTC.\n\
         - A caller sees only its own checkouts and pay-outs, unless it is one of `admin_callers`.\n\
         - Unknown request fields are rejected. Responses may gain fields.\n\
         - A request body has at most {} KiB. A body that contains a card number is rejected and not stored.\n\
         - Errors are `application/problem+json`. After 429, 503 or a lost response, repeat the same request with the same ids.",
        MAX_BODY >> 10
    );
    let (paths, of_paths) = operations::describe();
    http_common::openapi::for_generators(json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Lockstep payments",
            "version": "1",
            "description": description,
        },
        "servers": [{"url": "/"}],
        "security": [{"token": []}],
        "paths": paths,
        "webhooks": webhooks::webhooks(),
        "components": {
            "schemas": schemas::schemas(of_paths),
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer", "description": "A token from `[callers]` in the service's secrets file."},
            },
        },
    }))
}
