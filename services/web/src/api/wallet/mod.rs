//! The ledger over HTTP: accounts, transfers, holds and their past.
//!
//! | file | job |
//! |---|---|
//! | `requests` | reads the fields of requests |
//! | `answers` | accounts, postings and transfers in JSON |
//! | `reads`, `lookup` | accounts and their past; requests by their ids |
//! | `position` | how recent a read must be |
//! | `problems` | refusals by the ledger |
//! | `clusters` | money between clusters |
//! | `bulk` | many requests in one |

pub(crate) mod answers;
pub(super) mod bulk;
pub(super) mod clusters;
mod lookup;
pub(crate) mod position;
pub(crate) mod problems;
pub(super) mod reads;
pub(crate) mod requests;

use super::fields::Fields;
use super::guard::Trader;
use super::json;
use super::problem::{Code, Problem};
use super::trading::unanswered;
use crate::answered::AnsweredOrders;
use crate::app::App;
use crate::router::{
    Currency, LedgerOutcome, LedgerReport, LedgerRequest, LedgerResult, OrderRouter, RequestError,
};
use crate::state::ExchangeState;
use crate::wallet::{Posting, PostingKind};
use answers::{Executed, TransferView, WalletAccount, is_owned};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use lookup::{KnownTransfer, find_transfer};
use std::sync::Arc;
use wire::event::RejectReason;
use wire::terms::{AmountRule, HoldAction, TransferLeg, TransferMode};
use wire::{AccountId, AccountName, ClOrdId, CurrencyId, Money, Nanos, ParticipantId};
use zerocopy::TryFromBytes;

/// The connection to the exchange.
fn router(app: &App) -> Result<&OrderRouter, Problem> {
    app.router.as_ref().ok_or_else(|| {
        let detail = "no transfers are taken here";
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
    })
}

/// Sends a request until its outcome is known.
async fn send(
    app: &App,
    trader: Trader,
    id: ClOrdId,
    request: LedgerRequest,
) -> Result<LedgerReport, Problem> {
    report_of(app, router(app)?.request_ledger(trader.session, id, request).await)
}

/// The exchange's report, or why there is none.
fn report_of(app: &App, outcome: Result<LedgerOutcome, RequestError>) -> Result<LedgerReport, Problem> {
    let outcome = outcome.map_err(|error| {
        let detail = match error {
            RequestError::Duplicate => "a request with this transaction_id is on its way: wait for its answer",
            RequestError::Unknown => {
                "the exchange has not answered in time, and may have done it all the same: ask again with the same transaction_id"
            }
            _ => return unanswered(error),
        };
        unanswered(error).saying(detail)
    })?;
    let report = match outcome {
        LedgerOutcome::Reported(report) => report,
        LedgerOutcome::GatewayRejected { reason, retryable: true } => {
            let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, reason);
            return Err(problem.later(Nanos::SECOND));
        }
        LedgerOutcome::GatewayRejected { reason, retryable: false } => {
            return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, reason));
        }
        LedgerOutcome::Lost => return Err(unanswered(RequestError::Unknown)),
    };
    // Reads after this answer include its effect (read your writes).
    app.answered.record_event(report.event);
    Ok(report)
}

/// Executes a request. A refusal is an error.
async fn execute(
    app: &App,
    trader: Trader,
    id: ClOrdId,
    request: LedgerRequest,
) -> Result<LedgerReport, Problem> {
    let report = send(app, trader, id, request).await?;
    check_report(app, trader, id, &request, report).await
}

/// Passes a report on if it shows that this request was executed.
async fn check_report(
    app: &App,
    trader: Trader,
    id: ClOrdId,
    request: &LedgerRequest,
    report: LedgerReport,
) -> Result<LedgerReport, Problem> {
    match report.result {
        LedgerResult::Rejected { reason: RejectReason::DuplicateClOrdId, .. } => {
            // The exchange has forgotten what it did with the id, and this node has not.
            return find_repeated(app, trader, id, request).await.map(|()| report);
        }
        LedgerResult::Rejected { reason: RejectReason::AccountMoved, leg } => {
            // This node knows where the account is once it has the event.
            AnsweredOrders::arrived(app).await;
            return Err(refused_since_moved(&app.state(), leg, request));
        }
        LedgerResult::Rejected { reason, leg } => return Err(refused(reason, leg, request)),
        LedgerResult::Done | LedgerResult::Repeated => {}
    }
    let state = app.state();
    if request.was_executed_as(&report, |name| state.wallet.find(&state.ledger, name)) {
        drop(state);
        Ok(report)
    } else {
        // The report is that of an earlier request, whose client did not wait for it.
        Err(problems::reused())
    }
}

/// Compares a request with the one that has used its id before.
async fn find_repeated(
    app: &App,
    trader: Trader,
    id: ClOrdId,
    request: &LedgerRequest,
) -> Result<(), Problem> {
    AnsweredOrders::arrived(app).await;
    let known = find_transfer(app, trader, id)?.ok_or_else(problems::reused)?;
    let refusal = known.postings.first().map_or(0, |posting| posting.reason);
    if let Ok(reason) = RejectReason::try_read_from_bytes(&[refusal]) {
        return Err(refused(reason, 0, request));
    }
    if known.is_request(&app.state(), request) { Ok(()) } else { Err(problems::reused()) }
}

/// The error for a refused request, with the field at fault.
fn refused(reason: RejectReason, leg: u8, request: &LedgerRequest) -> Problem {
    let problem = problems::of(reason);
    match (request, reason, leg) {
        (LedgerRequest::Legs { .. }, _, 1..) => {
            let detail = format!("leg {leg}: {}", problem.detail);
            problem.saying(detail).of("legs")
        }
        (LedgerRequest::Send(_), _, 2) => problems::unknown_cluster(),
        (LedgerRequest::Transfer(_) | LedgerRequest::Send(_), RejectReason::InsufficientFunds, _) => {
            problem.of("amount")
        }
        (LedgerRequest::Transfer(_), RejectReason::AccountNotPermitted, _)
        | (LedgerRequest::Transfer(_) | LedgerRequest::Send(_), _, 1) => problem.of("from_account"),
        (LedgerRequest::Transfer(_), _, 2) => problem.of("to_account"),
        (LedgerRequest::Open(_), RejectReason::AlreadyDefined | RejectReason::OutOfRange, _) => {
            problem.of("account")
        }
        _ => problem,
    }
}

/// The error for an account that pays and is in another cluster now.
fn refused_since_moved(state: &ExchangeState, leg: u8, request: &LedgerRequest) -> Problem {
    let payer = match request {
        LedgerRequest::Transfer(terms) => Some(terms.debit),
        LedgerRequest::Send(terms) => Some(terms.debit),
        LedgerRequest::Legs { legs, .. } => legs.get(usize::from(leg.max(1)) - 1).map(|leg| leg.account),
        _ => None,
    };
    let account = payer.and_then(|payer| state.wallet.find(&state.ledger, payer));
    let cluster = account.and_then(|account| state.wallet.accounts.moved_to(account));
    let problem = problems::moved(cluster.as_deref());
    match request {
        LedgerRequest::Legs { .. } => {
            let detail = format!("leg {leg}: {}", problem.detail);
            problem.saying(detail).of("legs")
        }
        _ => problem.of("from_account"),
    }
}

/// The participant that owns a key.
fn owner_of(state: &ExchangeState, trader: Trader) -> ParticipantId {
    state.ledger.participant_of(trader.session).unwrap_or_default()
}

fn find_own_account(state: &ExchangeState, trader: Trader, name: AccountName) -> Result<AccountId, Problem> {
    let account = state.wallet.find(&state.ledger, name);
    let own = account.filter(|account| is_owned(state, *account, owner_of(state, trader)));
    own.ok_or_else(problems::unknown_account)
}

impl KnownTransfer {
    /// Whether the log shows the execution of exactly this request.
    fn is_request(&self, state: &ExchangeState, request: &LedgerRequest) -> bool {
        let Some(first) = self.postings.first() else { return false };
        let code = state.ledger.currency(first.currency).map(|currency| currency.code);
        let is_account = |name, account| state.wallet.find(&state.ledger, name) == Some(account);
        match request {
            LedgerRequest::Transfer(terms) => {
                let paid = Money(-{ first.amount }.0);
                let timeout = Nanos(u64::from(terms.timeout) * Nanos::SECOND.0);
                let expires =
                    if terms.timeout == 0 { Nanos(0) } else { { first.at }.saturating_add(timeout) };
                let kind = match terms.mode {
                    TransferMode::Immediate => PostingKind::Transfer,
                    TransferMode::Hold => PostingKind::Hold,
                };
                let is_amount = match terms.rule {
                    AmountRule::Exact => paid == terms.amount,
                    AmountRule::UpToAvailable => paid <= terms.amount,
                };
                is_amount
                    && (first.kind, code) == (kind, Some(terms.currency.code))
                    && (first.code, first.reference, { first.expires })
                        == (terms.code, terms.reference, expires)
                    && is_account(terms.debit, first.account)
                    && is_account(terms.credit, first.other)
            }
            LedgerRequest::Legs { legs, currency } => {
                let legs = legs.iter().filter(|leg| !leg.account.is_empty());
                let is_leg = |(posting, leg): (&Posting, &TransferLeg)| {
                    Money(leg.amount.into()) == { posting.amount } && is_account(leg.account, posting.account)
                };
                code == Some(currency.code)
                    && self.postings.len() == legs.clone().count()
                    && self.postings.iter().zip(legs).all(is_leg)
            }
            LedgerRequest::Send(terms) => {
                (Money(-{ first.amount }.0), code) == (terms.amount, Some(terms.currency.code))
                    && first.account_there() == Some(terms.credit)
                    && (first.code, first.reference) == (terms.code, terms.reference)
                    && is_account(terms.debit, first.account)
                    && is_account(terms.via, first.other)
            }
            // These need no id of the client.
            LedgerRequest::Open(_) | LedgerRequest::Resolve { .. } | LedgerRequest::ResolveSent { .. } => {
                false
            }
        }
    }
}

/// Opens an account.
#[utoipa::path(
    post, path = "/v1/wallet/accounts", tag = "wallet", operation_id = "openWalletAccount", request_body = requests::NewAccount,
    responses(
        (status = 200, description = "this key's owner has it already", body = WalletAccount),
        (status = 201, description = "it was opened", body = WalletAccount),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "this key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "the name is taken", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn open(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let name = requests::new_account(Fields::of_body(&body)?)?;
    // The name itself is unique, so the request needs no id of the client.
    let id = requests::header_id(&headers)?.unwrap_or_else(|| app.cl_ord_ids.next());
    let opened = execute(&app, trader, id, LedgerRequest::Open(name)).await;
    AnsweredOrders::arrived(&app).await;
    let (status, account) = opened_account(&app, trader, name, opened)?;
    Ok((status, json(&account)).into_response())
}

/// The answer to the opening of an account, once its event has arrived.
fn opened_account(
    app: &App,
    trader: Trader,
    name: AccountName,
    opened: Result<LedgerReport, Problem>,
) -> Result<(StatusCode, WalletAccount), Problem> {
    let status = match opened {
        Ok(LedgerReport { result: LedgerResult::Done, .. }) => StatusCode::CREATED,
        Ok(_) => StatusCode::OK,
        Err(problem) if problem.code == Code::AccountExists => StatusCode::OK,
        Err(problem) => return Err(problem),
    };
    let state = app.state();
    match find_own_account(&state, trader, name) {
        Ok(account) => Ok((status, WalletAccount::of(&state, account))),
        Err(_) if status == StatusCode::OK => Err(problems::of(RejectReason::AlreadyDefined).of("account")),
        // It was opened, but its event has not arrived in time.
        Err(_) => Err(Problem::not_current(
            &app.progress,
            app.clock.now(),
            "the account was opened: ask for it later",
        )),
    }
}

/// Transfers money from one account to another, here or in another cluster.
#[utoipa::path(
    post, path = "/v1/wallet/balance_transfer", tag = "wallet", operation_id = "transferBalance", request_body = requests::BalanceTransfer,
    params(("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 200, description = "it was executed, now or before; or the other cluster has refused it (`failed`)", body = Executed),
        (status = 202, description = "the money is on its way to the other cluster (`pending`)", body = Executed),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "the account that pays is not this key's, or the key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "a request with this id is in progress", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules, or the id was used for another request", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again with the same id", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn balance_transfer(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let id = requests::transaction_id(&headers, &mut fields)?;
    let request = requests::balance_transfer(&app.state(), fields)?;
    let report = execute(&app, trader, id, request).await?;
    if !matches!(request, LedgerRequest::Send(_)) {
        return Ok(json(&Executed::new(id)));
    }
    let is_known = report.result != LedgerResult::Done && AnsweredOrders::arrived(&app).await;
    let (status, answer) = sent_to_cluster(&app, trader, id, is_known)?;
    Ok((status, json(&answer)).into_response())
}

/// The answer to money for another cluster. `is_known`: it was sent before, and this node can tell what has become of it.
fn sent_to_cluster(
    app: &App,
    trader: Trader,
    id: ClOrdId,
    is_known: bool,
) -> Result<(StatusCode, Executed), Problem> {
    let mut answer = Executed { status: "pending", ..Executed::new(id) };
    if is_known {
        let known = find_transfer(app, trader, id)?;
        let state = app.state();
        let view = known.and_then(|known| TransferView::of(&state, &known.postings, known.end.as_ref()));
        answer = view.map_or(answer, |view| Executed::sent(id, &view));
    }
    let status = if answer.status == "pending" { StatusCode::ACCEPTED } else { StatusCode::OK };
    Ok((status, answer))
}

/// Transfers money between several accounts at once.
#[utoipa::path(
    post, path = "/v1/wallet/transfers", tag = "wallet", operation_id = "transferLegs", request_body = requests::LegsTransfer,
    params(("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 200, description = "it was executed, now or before", body = Executed),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "an account that pays is not this key's, or the key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "a request with this id is in progress", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules, or the id was used for another request", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again with the same id", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn transfer_legs(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let id = requests::transaction_id(&headers, &mut fields)?;
    let request = requests::legs(&app.state(), fields)?;
    execute(&app, trader, id, request).await?;
    Ok(json(&Executed::new(id)))
}

/// Withholds money for a transfer.
#[utoipa::path(
    post, path = "/v1/wallet/holds", tag = "wallet", operation_id = "holdBalance", request_body = requests::NewHold,
    params(("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$")),
    responses(
        (status = 200, description = "it was executed, now or before", body = Executed),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "the account that pays is not this key's, or the key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "a request with this id is in progress", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules, or the id was used for another request", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again with the same id", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let id = requests::transaction_id(&headers, &mut fields)?;
    let request = requests::transfer(&app.state(), fields, TransferMode::Hold)?;
    execute(&app, trader, id, request).await?;
    Ok(json(&Executed::new(id)))
}

/// Transfers withheld money, or a part of it.
#[utoipa::path(
    post, path = "/v1/wallet/holds/{transaction_id}/post", tag = "wallet", operation_id = "postHold", request_body = Option<requests::PostHold>,
    params(("transaction_id" = String, Path, description = "the id of the hold")),
    responses(
        (status = 200, description = "it was posted with this amount, now or before", body = Executed),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "this key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 404, description = "no hold of this key's owner", body = Problem, content_type = "application/problem+json"),
        (status = 408, description = "the body did not arrive in time", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "it was voided, has expired, or was posted with another amount", body = Problem, content_type = "application/problem+json"),
        (status = 413, description = "the body is too long", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn post_hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let is_empty = matches!(body.trim_ascii(), b"" | b"null");
    let mut fields = if is_empty { Fields::of_query(None)? } else { Fields::of_body(&body)? };
    let amount = fields.text("amount")?;
    fields.finish()?;
    Ok(json(&resolve(&app, trader, &id, HoldAction::Post, amount.as_deref()).await?))
}

/// Releases withheld money.
#[utoipa::path(
    post, path = "/v1/wallet/holds/{transaction_id}/void", tag = "wallet", operation_id = "voidHold",
    params(("transaction_id" = String, Path, description = "the id of the hold")),
    responses(
        (status = 200, description = "it was voided, now or before", body = Executed),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 403, description = "this key may not do it", body = Problem, content_type = "application/problem+json"),
        (status = 404, description = "no hold of this key's owner", body = Problem, content_type = "application/problem+json"),
        (status = 409, description = "it was posted, or has expired", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "refused by the rules", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it; nothing was done", body = Problem, content_type = "application/problem+json"),
        (status = 504, description = "not known in time: ask again", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn void_hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    if !body.is_empty() {
        Fields::of_body(&body)?.finish()?;
    }
    Ok(json(&resolve(&app, trader, &id, HoldAction::Void, None).await?))
}

/// Ends a hold. A hold ends once, so a repeated request finds that it was done, and needs no id of its own.
async fn resolve(
    app: &App,
    trader: Trader,
    id: &str,
    action: HoldAction,
    amount: Option<&str>,
) -> Result<Executed, Problem> {
    let hold = requests::id("transaction_id", id).map_err(|_| problems::unknown_transfer())?;
    let find = async || {
        if !AnsweredOrders::arrived(app).await {
            let then = "it is not known whether anything was done; ask again later";
            return Err(Problem::not_current(&app.progress, app.clock.now(), then));
        }
        find_transfer(app, trader, hold)
    };
    let known = find().await?.ok_or_else(problems::unknown_transfer)?;
    let Some(held) = known.postings.first().filter(|posting| posting.kind == PostingKind::Hold) else {
        let detail = "this transaction_id is that of no hold";
        return Err(Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail));
    };
    let currency = currency_of(&app.state(), held.currency)?;
    let amount = amount.map(|text| requests::amount(text, currency, false)).transpose()?;
    let whole = Money(-{ held.amount }.0);
    if amount.is_some_and(|amount| amount > whole) {
        return Err(Problem::rule("amount", Code::InvalidField, "amount is above what is withheld"));
    }
    let is_done = |known: &KnownTransfer| {
        known.end.as_ref().map(|end| match action {
            HoldAction::Post => {
                end.kind == PostingKind::Post && -{ end.amount }.0 == amount.unwrap_or(whole).0
            }
            _ => end.kind == PostingKind::Void,
        })
    };
    let answer = |is_same| if is_same { Ok(Executed::new(hold)) } else { Err(problems::unknown_hold()) };
    if let Some(is_same) = is_done(&known) {
        return answer(is_same);
    }
    let request = LedgerRequest::Resolve { hold, action, amount: amount.map(|amount| (amount, currency)) };
    match execute(app, trader, app.cl_ord_ids.next(), request).await {
        Ok(_) => answer(true),
        // An earlier request of this client may have ended it.
        Err(problem) if problem.code == Code::HoldFinished => {
            answer(find().await?.as_ref().and_then(is_done).unwrap_or(false))
        }
        Err(problem) => Err(problem),
    }
}

fn currency_of(state: &ExchangeState, id: CurrencyId) -> Result<Currency, Problem> {
    let known = state.ledger.currency(id).ok_or_else(|| problems::of(RejectReason::UnknownCurrency))?;
    Ok(Currency { code: known.code, decimals: known.decimals })
}
