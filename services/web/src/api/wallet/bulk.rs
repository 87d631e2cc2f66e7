//! The batch endpoint: many ledger requests in one HTTP request.
//!
//! The requests execute in order, and each gets the response that it would get alone. A batch is not atomic;
//! clients that need atomicity use a group, which can be one item of a batch.

use super::executed::{Executed, ExecutedGroup, OpenedAccount};
use super::groups;
use super::requests::{KINDS, PartlyParsed};
use super::schemas::Bulk;
use super::writes::{self, Answer, Write};
use crate::api::bodies::MAX_BODY_LEN;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::json;
use crate::api::problem::Problem;
use crate::app::App;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use serde::Serialize;
use std::ops::RangeInclusive;
use std::sync::Arc;
use utoipa::ToSchema;

/// The path of the batch endpoint.
pub(in crate::api) const PATH: &str = "/v1/wallet/bulk";
/// The allowed number of requests in a batch.
const REQUESTS: RangeInclusive<usize> = 1..=1_000;

/// The answers to a batch, in the order of its requests.
#[derive(Serialize, ToSchema)]
pub(crate) struct BulkResults {
    /// One for each request.
    results: Vec<BulkResult>,
}

/// The answer to one request of a batch.
#[derive(Serialize, ToSchema)]
pub(crate) struct BulkResult {
    /// The HTTP status that the request alone would have had.
    status: u16,
    /// The result of an `open` request.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<OpenedAccount>,
    /// The result of a request other than `open` or `group`.
    #[serde(skip_serializing_if = "Option::is_none")]
    executed: Option<Executed>,
    /// The result of a `group` request.
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<ExecutedGroup>,
    /// The error, if the request failed or its outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Problem>,
}

impl From<Result<Answer, Problem>> for BulkResult {
    fn from(answer: Result<Answer, Problem>) -> Self {
        let status = answer.as_ref().map_or_else(|problem| problem.status, |answer| answer.status().as_u16());
        let empty = Self { status, account: None, executed: None, group: None, error: None };
        match answer {
            Ok(Answer::Opened(account)) => Self { account: Some(account), ..empty },
            Ok(Answer::Executed(executed)) => Self { executed: Some(executed), ..empty },
            Ok(Answer::Group(group)) => Self { group: Some(group), ..empty },
            Err(problem) => Self { error: Some(problem), ..empty },
        }
    }
}

/// Executes many requests to the ledger.
#[utoipa::path(
    post, path = PATH, tag = "wallet", operation_id = "bulkTransfers", request_body = Bulk,
    responses(
        (status = 200, description = "each request has its own answer", body = BulkResults),
        (status = 422, description = "the batch has an Idempotency-Key, or more requests than the API key may send in a second"),
        (status = 503, description = "this node is catching up with the exchange; nothing was done"),
    ),
)]
pub(in crate::api) async fn bulk(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    groups::reject_key(&headers)?;
    let parse = move |app: &App, body: &[u8]| {
        Fields::read_batch(body, "requests", &REQUESTS, |request| read(app, trader, request))
    };
    // A batch that is no larger than any other request is not worth two thread switches.
    let writes = if body.len() <= MAX_BODY_LEN {
        parse(&app, &body)?
    } else {
        let (sender, shared) = (super::owner_of(&app.state(), trader), Arc::clone(&app));
        app.batch_parsers.run(sender, move || parse(&shared, &body)).await?
    };
    let count = writes.iter().map(|write| write.as_ref().map_or(1, |write| write.requests().len())).sum();
    groups::count(&app, trader, "requests", count)?;
    let answers = writes::execute_in_order(&app, trader, &writes).await;
    Ok(json(&BulkResults { results: answers.into_iter().map(BulkResult::from).collect() }))
}

fn read(app: &App, trader: Trader, mut request: Fields) -> Result<Write, Problem> {
    if let Some(group) = request.object("group")? {
        request.finish()?;
        return groups::read(app, trader, group);
    }
    let unread = PartlyParsed::of_item("requests", &KINDS, request)?;
    let spare = unread.id.unwrap_or_else(|| app.cl_ord_ids.next());
    unread.read(app, trader, spare).map(Write::Single)
}
