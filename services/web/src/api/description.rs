//! The OpenAPI description, generated from the request handlers.

use super::{Format, Problem, bodies, fields, headers, market, order_list, routes};
use crate::webhooks;
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use std::sync::LazyLock;
use utoipa::openapi::OpenApi;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::{Modify, OpenApi as _};

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Lockstep", version = "1", license(name = "Apache-2.0 OR MIT"),
        description = "Trade, and see the market. Prices and amounts are decimal strings, times are milliseconds since the Unix epoch."
    ),
    components(schemas(market::Stretch, fields::Time, Format, order_list::OrderFilter, Problem, webhooks::Webhook<'_>, webhooks::WebhookBatch<'_>)),
    modifiers(&Routes, &Key),
)]
struct Description;

/// The routes and their schemas.
struct Routes;

impl Modify for Routes {
    fn modify(&self, description: &mut OpenApi) {
        routes::describe(description);
        super::attributes::describe(description);
    }
}

/// The security scheme of API keys.
struct Key;

impl Modify for Key {
    fn modify(&self, description: &mut OpenApi) {
        let scheme = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
        description.components.get_or_insert_default().add_security_scheme("key", scheme);
    }
}

/// The routes and schemas as they derive from the handlers. [`published_openapi`] completes them.
#[must_use]
pub fn openapi() -> OpenApi {
    Description::openapi()
}

/// The OpenAPI 3.1 document that a web node serves.
#[must_use]
pub fn published_openapi() -> Value {
    let mut document = json!(openapi());
    for (path, item) in document["paths"].as_object_mut().into_iter().flatten() {
        for (_, operation) in item.as_object_mut().into_iter().flatten() {
            headers::describe(path, operation);
            // Only coordinators call these operations, so generated clients leave them out.
            if operation["tags"][0] == "clusters" {
                operation["x-internal"] = true.into();
            }
        }
    }
    document["webhooks"] = webhooks::describe();
    http_common::openapi::for_generators(document)
}

/// The serialized OpenAPI document, plain and gzipped.
static SERIALIZED: LazyLock<[Vec<u8>; 2]> = LazyLock::new(|| {
    let plain = serde_json::to_vec(&published_openapi()).expect("texts, numbers and lists of them");
    let compressed = bodies::gzip(&plain);
    [plain, compressed]
});

pub(super) async fn show(headers: HeaderMap) -> Response {
    let about = [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-cache"), (VARY, "accept-encoding")];
    let [plain, compressed] = &*SERIALIZED;
    if bodies::accepts_gzip(&headers) {
        (about, [(CONTENT_ENCODING, "gzip")], compressed.as_slice()).into_response()
    } else {
        (about, plain.as_slice()).into_response()
    }
}
