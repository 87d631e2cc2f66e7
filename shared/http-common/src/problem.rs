//! Error responses in the problem details format (RFC 9457).

use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

pub(crate) const MEDIA_TYPE: &str = "application/problem+json";

/// Why a request was not executed. Each service has its own codes.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ProblemDetails<'a, C> {
    /// The HTTP status.
    pub status: u16,
    /// The machine-readable error code.
    pub code: C,
    /// What is wrong, and what to do about it.
    pub detail: &'a str,
    /// The field, parameter or header at fault, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<&'a str>,
    /// Seconds after which the same request may succeed.
    #[serde(skip)]
    pub retry_after: Option<u64>,
}

impl<'a, C: Serialize> ProblemDetails<'a, C> {
    /// A problem that concerns no single field.
    pub fn new(status: StatusCode, code: C, detail: &'a str) -> Self {
        Self { status: status.as_u16(), code, detail, field: None, retry_after: None }
    }

    pub(crate) fn body(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("numbers and strings")
    }
}

impl<C: Serialize> IntoResponse for ProblemDetails<'_, C> {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = (status, self.body()).into_response();
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
        if let Some(seconds) = self.retry_after {
            headers.insert(RETRY_AFTER, seconds.into());
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}
