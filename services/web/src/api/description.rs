//! The OpenAPI description, generated from the request handlers.

use super::{Format, Problem, bodies, fields, market, order_list, routes};
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use std::sync::LazyLock;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::{OpenApi, RefOr, Schema};
use utoipa::{Modify, OpenApi as _};

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Lockstep", version = "1", license(name = "Apache-2.0 OR MIT"),
        description = "Trade, and see the market. Prices and amounts are decimal strings, times are milliseconds since the Unix epoch."
    ),
    components(schemas(market::Stretch, fields::Time, Format, order_list::OrderFilter, Problem)),
    modifiers(&Routes, &Key, &QuantityOrAmount),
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

/// Adds the rule that a new order needs `quantity` or `amount`, which the derived schema cannot express.
struct QuantityOrAmount;

impl Modify for QuantityOrAmount {
    fn modify(&self, description: &mut OpenApi) {
        let schemas = &mut description.components.get_or_insert_default().schemas;
        if let Some(RefOr::T(Schema::Object(order))) = schemas.get_mut("NewOrder") {
            let has =
                |name: &str| json!({ "required": [name], "properties": { name: { "type": "string" } } });
            let either = json!([has("quantity"), has("amount")]);
            order.extensions.get_or_insert_default().insert("anyOf".to_owned(), either);
        }
    }
}

/// The OpenAPI 3.1 document.
#[must_use]
pub fn openapi() -> OpenApi {
    Description::openapi()
}

/// The serialized OpenAPI document, plain and gzipped.
static SERIALIZED: LazyLock<[Vec<u8>; 2]> = LazyLock::new(|| {
    let plain = serde_json::to_vec(&openapi()).expect("texts, numbers and lists of them");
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
