//! Many requests to the ledger in one HTTP request. Each is executed or refused by itself, in their order, and answered as if it had come
//! alone.

use super::answers::{Executed, WalletAccount};
use super::requests::{self, BalanceTransfer, LegsTransfer, NewAccount, NewHold};
use super::{check_report, clusters, opened_account, report_of, resolve, router, sent_to_cluster};
use crate::answered::AnsweredOrders;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::json;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::idempotency::{IDEMPOTENCY_KEY, IdempotencyKey};
use crate::router::{LedgerReport, LedgerRequest, LedgerResult};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use futures_util::future::join_all;
use serde::Serialize;
use std::ops::RangeInclusive;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::terms::{HoldAction, TransferMode};
use wire::{ClOrdId, Nanos};

/// The address.
pub(in crate::api) const PATH: &str = "/v1/wallet/bulk";
/// The requests of a bulk.
const REQUESTS: RangeInclusive<usize> = 1..=1_000;
/// Holds that are ended at the same time. Each takes a place in the session's queue.
const HOLDS_AT_ONCE: usize = 100;
/// After this time no further requests of a bulk are sent, so that its answer does not wait for one timeout after the other.
const SEND_WITHIN: Nanos = Nanos(5 * Nanos::SECOND.0);
/// The kinds of requests by the names of their fields.
const KINDS: [(&str, Kind); 7] = [
    ("open", Kind::Open),
    ("transfer", Kind::Transfer),
    ("legs", Kind::Legs),
    ("hold", Kind::Hold),
    ("post", Kind::Post),
    ("void", Kind::Void),
    ("post_sent", Kind::PostSent),
];

#[derive(Clone, Copy)]
enum Kind {
    Open,
    Transfer,
    Legs,
    Hold,
    Post,
    Void,
    PostSent,
}

/// Requests to the ledger.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bulk {
    /// They are executed in this order, each by itself.
    #[schema(min_items = 1, max_items = 1000)]
    requests: Vec<BulkRequest>,
}

/// One request: exactly one of its fields is there.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BulkRequest {
    /// Open an account.
    open: Option<NewAccount>,
    /// Transfer money between two accounts.
    transfer: Option<BalanceTransfer>,
    /// Transfer money between several accounts at once.
    legs: Option<LegsTransfer>,
    /// Withhold money for a transfer.
    hold: Option<NewHold>,
    /// Transfer withheld money, or a part of it.
    post: Option<PostOf>,
    /// Release withheld money.
    void: Option<VoidOf>,
    /// For coordinators: post money that has arrived in another cluster.
    post_sent: Option<PostSentOf>,
}

/// The hold that is posted.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostOf {
    /// The id of the hold.
    #[schema(pattern = "^[ -~]{1,45}$")]
    transaction_id: String,
    /// The amount; all of it without this field. The rest is released.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
}

/// The hold that is voided.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidOf {
    /// The id of the hold.
    #[schema(pattern = "^[ -~]{1,45}$")]
    transaction_id: String,
}

/// The money that has arrived.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostSentOf {
    /// Of `GET /v1/wallet/sent`.
    credit_id: String,
}

/// The answers to a bulk, in the order of its requests.
#[derive(Serialize, ToSchema)]
pub(crate) struct BulkResults {
    /// One for each request.
    results: Vec<BulkResult>,
}

/// The answer to one request of a bulk.
#[derive(Serialize, ToSchema)]
pub(crate) struct BulkResult {
    /// The HTTP status that the request alone would have had.
    status: u16,
    /// The account, after `open`.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<WalletAccount>,
    /// What was executed, after any other request.
    #[serde(skip_serializing_if = "Option::is_none")]
    executed: Option<Executed>,
    /// Why it was not done, or why that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Problem>,
}

impl BulkResult {
    fn executed(status: StatusCode, executed: Executed) -> Self {
        Self { status: status.as_u16(), account: None, executed: Some(executed), error: None }
    }

    fn opened(status: StatusCode, account: WalletAccount) -> Self {
        Self { status: status.as_u16(), account: Some(account), executed: None, error: None }
    }
}

impl From<Problem> for BulkResult {
    fn from(problem: Problem) -> Self {
        Self { status: problem.status, account: None, executed: None, error: Some(problem) }
    }
}

/// The end of a hold. It can only be made into a request once this node has the hold.
struct HoldEnd {
    hold: String,
    action: HoldAction,
    amount: Option<String>,
}

/// Neighbouring requests of a bulk that are sent without waiting for each other.
#[derive(Default)]
struct Group {
    /// Their places in the bulk.
    places: Vec<usize>,
    /// One of these two is empty.
    requests: Vec<(ClOrdId, LedgerRequest)>,
    hold_ends: Vec<HoldEnd>,
}

/// The requests of a bulk as they were read.
#[derive(Default)]
struct Groups(Vec<Group>);

impl Groups {
    /// The last group if a further request fits into it, else a new one.
    fn open(&mut self, place: usize, fits: impl Fn(&Group) -> bool) -> &mut Group {
        if !self.0.last().is_some_and(fits) {
            self.0.push(Group::default());
        }
        let group = self.0.last_mut().expect("one was added if there was none");
        group.places.push(place);
        group
    }

    /// Reads the request at this place of the bulk.
    fn add(&mut self, app: &App, trader: Trader, place: usize, request: Fields) -> Result<(), Problem> {
        let (kind, mut fields) = only_kind(request)?;
        let own_id = |fields: &mut Fields| requests::transaction_id(&HeaderMap::new(), fields);
        let request = match kind {
            Kind::Open => (app.cl_ord_ids.next(), LedgerRequest::Open(requests::new_account(fields)?)),
            Kind::Transfer => (own_id(&mut fields)?, requests::balance_transfer(&app.state(), fields)?),
            Kind::Legs => (own_id(&mut fields)?, requests::legs(&app.state(), fields)?),
            Kind::Hold => {
                (own_id(&mut fields)?, requests::transfer(&app.state(), fields, TransferMode::Hold)?)
            }
            Kind::PostSent => {
                let id = Fields::required("credit_id", fields.text("credit_id")?)?;
                fields.finish()?;
                clusters::resolution(app, trader, &id, HoldAction::Post, None)?
            }
            Kind::Post | Kind::Void => {
                let hold = Fields::required("transaction_id", fields.text("transaction_id")?)?;
                let (action, amount) = match kind {
                    Kind::Post => (HoldAction::Post, fields.text("amount")?),
                    _ => (HoldAction::Void, None),
                };
                fields.finish()?;
                let fits = |group: &Group| {
                    (1..HOLDS_AT_ONCE).contains(&group.hold_ends.len())
                        && group.hold_ends.iter().all(|end| end.hold != hold)
                };
                self.open(place, fits).hold_ends.push(HoldEnd { hold, action, amount });
                return Ok(());
            }
        };
        self.open(place, |group| group.hold_ends.is_empty()).requests.push(request);
        Ok(())
    }
}

/// The one field of a request.
fn only_kind(mut request: Fields) -> Result<(Kind, Fields), Problem> {
    let mut found = Vec::with_capacity(1);
    for (name, kind) in KINDS {
        found.extend(request.object(name)?.map(|fields| (kind, fields)));
    }
    request.finish()?;
    let only = found.pop().filter(|_| found.is_empty());
    only.ok_or_else(|| {
        let detail = format!("give exactly one of {}", KINDS.map(|(name, _)| name).join(", "));
        Problem::rule("requests", Code::MalformedRequest, detail)
    })
}

/// Executes many requests to the ledger.
#[utoipa::path(
    post, path = "/v1/wallet/bulk", tag = "wallet", operation_id = "bulkTransfers", request_body = Bulk,
    responses(
        (status = 200, description = "each request has its own answer", body = BulkResults),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "it has an Idempotency-Key, or more requests than the key may send in a second", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange; nothing was done", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(in crate::api) async fn bulk(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    if IdempotencyKey::of_header(&headers)?.is_some() {
        let detail = "the requests of a bulk have ids of their own: transaction_id";
        return Err(Problem::rule(IDEMPOTENCY_KEY, Code::UnknownField, detail));
    }
    let mut fields = Fields::of_body(&body)?;
    let requests = fields.objects("requests", &REQUESTS)?;
    fields.finish()?;
    let (count, most) = (u32::try_from(requests.len()).unwrap_or(u32::MAX), app.settings().max_key_rate);
    if count > most {
        let detail =
            format!("a key may send {most} requests a second, and so in one bulk: divide these {count}");
        return Err(Problem::rule("requests", Code::InvalidField, detail));
    }
    // One was counted with the bulk itself.
    trader.count(&app, count - 1)?;

    let (mut groups, mut results) = (Groups::default(), Vec::with_capacity(requests.len()));
    for (place, request) in requests.into_iter().enumerate() {
        results.push(groups.add(&app, trader, place, request).err().map(BulkResult::from));
    }
    let until = app.clock.now().saturating_add(SEND_WITHIN);
    for group in groups.0.iter().take_while(|_| app.clock.now() < until) {
        let answers = if group.hold_ends.is_empty() {
            execute_in_order(&app, trader, &group.requests).await?
        } else {
            end_holds(&app, trader, &group.hold_ends).await
        };
        for (place, answer) in group.places.iter().zip(answers) {
            results[*place] = Some(answer);
        }
    }
    let results = results.into_iter().map(|result| result.unwrap_or_else(|| not_sent().into())).collect();
    Ok(json(&BulkResults { results }))
}

fn not_sent() -> Problem {
    let detail = "the requests before it in the bulk have taken too long; this one was not sent";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
}

async fn execute_in_order(
    app: &App,
    trader: Trader,
    requests: &[(ClOrdId, LedgerRequest)],
) -> Result<Vec<BulkResult>, Problem> {
    let outcomes = router(app)?.request_ledger_in_order(trader.session, requests).await;
    let reports: Vec<_> = outcomes.into_iter().map(|outcome| report_of(app, outcome)).collect();
    // One wait for the events serves all answers that are read from this node's state.
    let reads_state = requests.iter().zip(&reports).any(|((_, request), report)| match request {
        LedgerRequest::Open(_) => true,
        LedgerRequest::Send(_) => report.as_ref().is_ok_and(is_repeated),
        _ => false,
    });
    let has_events = reads_state && AnsweredOrders::arrived(app).await;
    let mut results = Vec::with_capacity(requests.len());
    for ((id, request), report) in requests.iter().zip(reports) {
        let executed = match report {
            Ok(report) => check_report(app, trader, *id, request, report).await,
            Err(problem) => Err(problem),
        };
        let answer = match request {
            LedgerRequest::Open(name) => opened_account(app, trader, *name, executed)
                .map(|(status, account)| BulkResult::opened(status, account)),
            LedgerRequest::Send(_) => executed
                .and_then(|report| sent_to_cluster(app, trader, *id, has_events && is_repeated(&report)))
                .map(|(status, executed)| BulkResult::executed(status, executed)),
            LedgerRequest::ResolveSent { .. } => {
                clusters::resolved(*id, executed).map(|done| BulkResult::executed(StatusCode::OK, done))
            }
            _ => executed.map(|_| BulkResult::executed(StatusCode::OK, Executed::new(*id))),
        };
        results.push(answer.unwrap_or_else(BulkResult::from));
    }
    Ok(results)
}

fn is_repeated(report: &LedgerReport) -> bool {
    report.result != LedgerResult::Done
}

/// Ends different holds. Their order does not matter: each has its money already.
async fn end_holds(app: &App, trader: Trader, ends: &[HoldEnd]) -> Vec<BulkResult> {
    let ends = ends.iter().map(|end| resolve(app, trader, &end.hold, end.action, end.amount.as_deref()));
    let answer = |ended: Result<Executed, Problem>| {
        ended.map_or_else(BulkResult::from, |done| BulkResult::executed(StatusCode::OK, done))
    };
    join_all(ends).await.into_iter().map(answer).collect()
}
