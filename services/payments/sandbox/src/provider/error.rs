//! Stripe's errors.

use serde_json::{Value, json};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) status: u16,
    kind: &'static str,
    code: Option<&'static str>,
    pub(crate) param: Option<String>,
    pub(crate) message: String,
    /// The header `Stripe-Should-Retry`.
    pub(super) should_retry: Option<bool>,
    /// Whether the error is stored under the request's idempotency key, and so is repeated on a retry. As at
    /// Stripe, that happens only if the request passed validation and began to execute.
    pub(super) is_stored: bool,
}

impl ApiError {
    fn new(status: u16, message: impl Into<String>) -> Self {
        Self {
            status,
            kind: "invalid_request_error",
            code: None,
            param: None,
            message: message.into(),
            should_retry: Some(false),
            is_stored: true,
        }
    }

    pub(super) fn with_code(self, code: &'static str) -> Self {
        Self { code: Some(code), ..self }
    }

    pub(super) fn with_param(self, param: &str) -> Self {
        Self { param: Some(param.to_owned()), ..self }
    }

    /// A well-formed request that the rules do not allow.
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self::new(400, message)
    }

    /// A parameter that fails validation.
    pub(crate) fn invalid(param: &str, message: impl Into<String>) -> Self {
        Self { is_stored: false, ..Self::new(400, message).with_param(param) }
    }

    /// An unknown id in the URL.
    pub(crate) fn not_found(name: &str, id: &str) -> Self {
        Self::new(404, format!("No such {name}: '{id}'")).with_code("resource_missing")
    }

    /// An unknown id in a parameter.
    pub(super) fn no_such(param: &str, name: &str, id: &str) -> Self {
        Self { status: 400, ..Self::not_found(name, id).with_param(param) }
    }

    pub(super) fn no_access(account: &str) -> Self {
        let message = format!(
            "The provided key does not have access to account '{account}' (or that account does not exist)."
        );
        Self::new(403, message).with_code("account_invalid")
    }

    pub(super) fn balance_insufficient() -> Self {
        Self::new(400, "You have insufficient available funds in your Stripe account.")
            .with_code("balance_insufficient")
    }

    pub(super) fn key_reused(key: &str) -> Self {
        let message = format!(
            "Keys for idempotent requests can only be used with the same parameters they were first used with. \
             Try using a key other than '{key}' if you meant to execute a different request."
        );
        Self { kind: "idempotency_error", ..Self::new(400, message) }
    }

    pub(crate) fn unknown_url(method: &str, path: &str) -> Self {
        Self { is_stored: false, ..Self::new(404, format!("Unrecognized request URL ({method}: {path}).")) }
    }

    pub(crate) fn unauthorized() -> Self {
        Self::new(401, "Invalid API Key provided")
    }

    pub(crate) fn rate_limit() -> Self {
        Self { should_retry: None, ..Self::new(429, "Request rate limit exceeded.").with_code("rate_limit") }
    }

    /// The request did not reach its endpoint.
    pub(crate) fn unavailable() -> Self {
        Self { kind: "api_error", should_retry: Some(true), ..Self::new(503, "The API is unavailable.") }
    }

    /// A 500 error, after which the request may or may not have taken effect.
    pub(super) fn internal() -> Self {
        Self { kind: "api_error", ..Self::new(500, "An unknown error occurred.") }
    }

    pub(super) fn json(&self) -> Value {
        let mut error = json!({"type": self.kind, "message": self.message});
        if let Some(code) = self.code {
            error["code"] = code.into();
        }
        if let Some(param) = &self.param {
            error["param"] = param.as_str().into();
        }
        json!({"error": error})
    }
}
