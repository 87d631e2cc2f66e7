//! Reads request bodies within size and time limits, and compresses large responses.

use super::problem::{Code, Problem};
use super::{guard, wallet};
use crate::app::App;
use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::{
    ACCEPT_ENCODING, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, VARY,
};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The maximum size of a request body in bytes. An order needs about a hundredth of this, and a batch has at
/// most twenty orders.
pub(super) const MAX_BODY_LEN: usize = 16 << 10;
/// The maximum body size of a wallet batch: about a kilobyte for each of its requests.
const MAX_BULK_LEN: usize = 1 << 20;
/// The time limit for receiving a body. It matches the limit for the headers.
const BODY_TIMEOUT: Duration = Duration::from_secs(15);
/// The minimum size for compressing a response. Shorter ones fit in one packet anyway.
const MIN_COMPRESSED_LEN: u64 = 1_400;

/// Reads the whole body before the request is handled.
pub(crate) async fn read(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    // Batch endpoints accept larger bodies, but only from authenticated clients, so that anonymous ones
    // cannot make the node buffer that much.
    let is_bulk = [wallet::bulk::PATH, wallet::links::STEPS_PATH].contains(&request.uri().path());
    let has_key = |token| super::Trader::authenticate(&app, token).is_ok();
    let limit = if is_bulk && guard::token(request.headers()).is_some_and(has_key) {
        MAX_BULK_LEN
    } else {
        MAX_BODY_LEN
    };
    read_up_to(limit, is_bulk, request, next).await
}

/// The same for the administration API, whose listener is private. Lists of contracts with their rules are long.
pub(crate) async fn read_of_operator(request: Request, next: Next) -> Response {
    let is_list =
        request.uri().path().starts_with("/admin/v1/contracts") && guard::token(request.headers()).is_some();
    read_up_to(if is_list { 2 * MAX_BULK_LEN } else { MAX_BODY_LEN }, false, request, next).await
}

async fn read_up_to(limit: usize, is_bulk: bool, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    if body.is_end_stream() {
        return next.run(Request::from_parts(parts, body)).await;
    }
    let problem = match timeout(BODY_TIMEOUT, to_bytes(body, limit)).await {
        Ok(Ok(bytes)) => return next.run(Request::from_parts(parts, Body::from(bytes))).await,
        Ok(Err(_)) if is_bulk && limit < MAX_BULK_LEN => {
            let detail = "a batch needs a valid token: Authorization: Bearer TOKEN";
            Problem::new(StatusCode::UNAUTHORIZED, Code::Unauthorized, detail).of("Authorization")
        }
        // Either the body is too large, or the client has disconnected and will not see the response anyway.
        Ok(Err(_)) => {
            let detail = format!("the body must have {limit} bytes at most");
            Problem::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BodyTooLarge, detail)
        }
        Err(_) => {
            let detail = format!("the body did not arrive within {} seconds", BODY_TIMEOUT.as_secs());
            Problem::new(StatusCode::REQUEST_TIMEOUT, Code::RequestTimeout, detail)
        }
    };
    let mut response = problem.into_response();
    // Close the connection, or the unread rest of the body would be parsed as the next request.
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    response
}

/// Compresses a large text or JSON response, if the client accepts gzip (`is_wanted`).
pub(super) async fn compress(response: Response, is_wanted: bool) -> Response {
    let kind = response.headers().get(CONTENT_TYPE).map_or(&b""[..], HeaderValue::as_bytes);
    let is_text = kind.starts_with(b"text/") || kind.starts_with(b"application/json");
    let length = response.body().size_hint().exact().unwrap_or(0);
    if !is_text || length < MIN_COMPRESSED_LEN || response.headers().contains_key(CONTENT_ENCODING) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.append(VARY, HeaderValue::from_static("accept-encoding"));
    if !is_wanted {
        return Response::from_parts(parts, body);
    }
    match to_bytes(body, usize::MAX).await.map(|bytes| gzip(&bytes)) {
        Ok(compressed) => {
            parts.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            parts.headers.remove(CONTENT_LENGTH);
            Response::from_parts(parts, Body::from(compressed))
        }
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Whether `Accept-Encoding` lists `gzip` or `*` with a non-zero weight (RFC 9110).
pub(super) fn accepts_gzip(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        matches!(name.trim(), "gzip" | "*") && weight.is_none_or(|weight| weight > 0.0)
    })
}

/// Compresses with gzip, favouring speed over size.
pub(super) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(bytes.len() / 4), Compression::fast());
    let written = encoder.write_all(bytes).and_then(|()| encoder.finish());
    written.expect("memory takes everything")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_used_only_where_it_is_accepted() {
        let accepts = |value: &'static str| {
            accepts_gzip(&HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_static(value))]))
        };
        assert!(accepts("gzip") && accepts("deflate, gzip;q=0.5, br") && accepts("*"));
        assert!(!accepts("") && !accepts("br") && !accepts("gzip;q=0") && !accepts_gzip(&HeaderMap::new()));
    }
}
