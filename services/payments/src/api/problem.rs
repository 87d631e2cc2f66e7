//! API errors as `application/problem+json`, in the same format as the other services.

use super::MAX_BODY;
use crate::database::DatabaseError;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use http_common::problem::ProblemDetails;

/// An API error response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) status: StatusCode,
    /// The machine-readable error code. Its meaning is stable across releases.
    pub(crate) code: &'static str,
    /// The human-readable explanation.
    pub(crate) detail: String,
    pub(crate) field: Option<String>,
}

impl Problem {
    pub(crate) fn new(status: StatusCode, code: &'static str, detail: impl Into<String>) -> Self {
        Self { status, code, detail: detail.into(), field: None }
    }

    /// A 422 error: a business rule rejects the value of `field`.
    pub(crate) fn rejected(code: &'static str, field: &str, detail: impl Into<String>) -> Self {
        Self { field: Some(field.to_owned()), ..Self::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail) }
    }

    /// A 400 error: `field` is missing, malformed or unknown.
    pub(crate) fn field(field: &str, detail: impl std::fmt::Display) -> Self {
        let detail = format!("{field} {detail}");
        Self { field: Some(field.to_owned()), ..Self::new(StatusCode::BAD_REQUEST, "invalidField", detail) }
    }
}

/// Converts axum's plain-text rejections of a path or body, which occur before the handler runs, to
/// `problem+json`.
pub(super) async fn replace_rejection(response: Response) -> Response {
    let is_plain =
        response.headers().get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"text/plain"));
    match response.status() {
        status @ StatusCode::PAYLOAD_TOO_LARGE if is_plain => {
            Problem::new(status, "bodyTooLarge", format!("the body may have up to {} KiB", MAX_BODY >> 10))
                .into_response()
        }
        status @ StatusCode::BAD_REQUEST if is_plain => {
            let detail = "the path must be percent-encoded UTF-8, and the body must be complete";
            Problem::new(status, "malformedRequest", detail).into_response()
        }
        _ => response,
    }
}

impl From<DatabaseError> for Problem {
    fn from(error: DatabaseError) -> Self {
        tracing::warn!("a request is refused: {error}");
        if matches!(error, DatabaseError::Commit(_)) {
            let detail = "the database did not confirm the commit, so the outcome is unknown: repeat the same request, with the same ids and Idempotency-Key";
            return Self::new(StatusCode::SERVICE_UNAVAILABLE, "outcomeUnknown", detail);
        }
        let detail = "the database does not answer; nothing was done, try again";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let is_temporary =
            [StatusCode::SERVICE_UNAVAILABLE, StatusCode::TOO_MANY_REQUESTS].contains(&self.status);
        let (field, retry_after) = (self.field.as_deref(), is_temporary.then_some(1));
        ProblemDetails { field, retry_after, ..ProblemDetails::new(self.status, self.code, &self.detail) }
            .into_response()
    }
}
