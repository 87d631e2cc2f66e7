//! The error responses that several routes have in their OpenAPI description.
//!
//! A handler's `#[utoipa::path]` names the ones that apply, and gives its other errors a status and a
//! description. [`complete`] adds those that follow from the route itself, and the body of each.

use std::collections::BTreeMap;
use utoipa::IntoResponses;
use utoipa::openapi::path::{Operation, ParameterIn};
use utoipa::openapi::{Content, Ref, RefOr, Response};

macro_rules! error_responses {
    ($($name:ident: $($status:literal $description:literal),+;)+) => {$(
        pub(crate) struct $name;

        impl IntoResponses for $name {
            fn responses() -> BTreeMap<String, RefOr<Response>> {
                BTreeMap::from([$(($status.to_string(), Response::new($description).into())),+])
            }
        }
    )+};
}

error_responses! {
    Malformed: 400 "malformed";
    NotPermitted: 403 "this key may not do it";
    UnknownSymbol: 404 "no such symbol";
    UnknownOrder: 404 "this key has no such order";
    UnknownAccount: 404 "the key's owner has no such account";
    CursorLost: 409 "the cursor was lost in a restore";
    InvalidTimes: 422 "the times are invalid";
    Rejected: 422 "rejected by the rules of the exchange";
    CatchingUp: 503 "this node is catching up with the exchange: see Retry-After";
    PositionNotReached: 503 "this node has not reached the position, or lacks that history: see Retry-After";
    Unreachable: 503 "the exchange cannot be reached, or this node is catching up with it; nothing was done";
    OutcomeUnknown: 504 "timed out with an unknown outcome: retry";
    OutcomeOfKeyUnknown: 504 "timed out with an unknown outcome: retry with the same Idempotency-Key";
    Unauthorized: 401 "without a valid key";
    TooManyRequests: 429 "too many requests: see Retry-After";
    OfBody: 408 "the body did not arrive in time", 413 "the body is too long";
    OfLedgerWrite:
        403 "a debit account, or one that is changed, is not this key's, or the key may not do it",
        409 "a request with this id is in progress, or the state does not allow it",
        422 "rejected by the rules, or the id was used for another request",
        503 "the exchange cannot be reached, or this node is catching up with it: retry with the same id",
        504 "timed out with an unknown outcome: retry with the same id";
    OfFunding:
        400 "malformed",
        403 "this key or its owner may not do it",
        404 "no such payment, or no payment service",
        408 "the body did not arrive in time",
        413 "the body is too long",
        422 "the payment service rejects it",
        503 "no answer: repeat the request, with the same id";
}

/// Adds the errors that follow from an operation's key, query, headers and body, unless the operation describes
/// them itself. Then gives every error its body.
pub(super) fn complete(operation: &mut Operation) {
    let has_body = operation.request_body.is_some();
    let has_fields = operation.parameters.iter().flatten().any(is_in_query_or_header);
    let implied = [
        Some(TooManyRequests::responses()),
        operation.security.is_some().then(Unauthorized::responses),
        (has_body || has_fields).then(Malformed::responses),
        has_body.then(OfBody::responses),
    ];
    let responses = &mut operation.responses.responses;
    for (status, response) in implied.into_iter().flatten().flatten() {
        responses.entry(status).or_insert(response);
    }
    for (status, response) in responses {
        if let (true, RefOr::T(response)) = (status.starts_with(['4', '5']), response) {
            let problem = Content::new(Some(Ref::from_schema_name("Problem")));
            response.content.insert("application/problem+json".to_owned(), problem.into());
        }
    }
}

fn is_in_query_or_header(parameter: &RefOr<utoipa::openapi::path::Parameter>) -> bool {
    matches!(parameter, RefOr::T(parameter) if matches!(parameter.parameter_in, ParameterIn::Query | ParameterIn::Header))
}
