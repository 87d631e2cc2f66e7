//! The ledger over HTTP: accounts, transfers, holds and their past.
//!
//! | file | job |
//! |---|---|
//! | `requests` | reads the fields of requests |
//! | `answers` | accounts, postings and transfers in JSON |
//! | `problems` | refusals by the ledger |
//! | `clusters` | money between clusters |
//! | `bulk` | many requests in one |

pub(crate) mod answers;
pub(super) mod bulk;
pub(super) mod clusters;
pub(crate) mod problems;
pub(crate) mod requests;

use super::fields::{Fields, Time};
use super::guard::Trader;
use super::problem::{Code, Problem};
use super::trading::unanswered;
use super::{Format, PageSize, csv, history_unavailable, json};
use crate::answered::AnsweredOrders;
use crate::app::App;
use crate::history::LogKey;
use crate::router::{
    Currency, LedgerOutcome, LedgerReport, LedgerRequest, LedgerResult, OrderRouter, RequestError,
};
use crate::state::ExchangeState;
use crate::wallet::{AccountPast, IdKind, Posting, PostingKind, postings_after};
use answers::{Executed, PostingView, Postings, TransferView, WalletAccount, WalletAccounts, is_owned};
use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use std::sync::Arc;
use wire::event::RejectReason;
use wire::terms::{AmountRule, HoldAction, TransferLeg, TransferMode};
use wire::{AccountId, AccountName, ClOrdId, CurrencyId, Money, Nanos, Outbound, ParticipantId};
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

/// The account with this name, if it belongs to the key's owner.
fn own_account(state: &ExchangeState, trader: Trader, name: &str) -> Result<AccountId, Problem> {
    let name = requests::account("account", name).map_err(|_| problems::unknown_account())?;
    find_own_account(state, trader, name)
}

fn find_own_account(state: &ExchangeState, trader: Trader, name: AccountName) -> Result<AccountId, Problem> {
    let account = state.wallet.find(&state.ledger, name);
    let own = account.filter(|account| is_owned(state, *account, owner_of(state, trader)));
    own.ok_or_else(problems::unknown_account)
}

/// A request as it stands in the log, with the end of its hold.
struct KnownTransfer {
    postings: Vec<Posting>,
    end: Option<Posting>,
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

/// The request of the key's owner with this id.
fn find_transfer(app: &App, trader: Trader, id: ClOrdId) -> Result<Option<KnownTransfer>, Problem> {
    let (request, end, log) = {
        let state = app.state();
        let owner = owner_of(&state, trader);
        let search = |kind| state.wallet.transfers.search(owner, kind, id);
        let log = state.history.log::<Posting>(LogKey::Postings(owner));
        (search(IdKind::Request), search(IdKind::Resolution), log)
    };
    let find = || {
        let Some((number, first)) = request.find(&log)? else { return Ok(None) };
        let is_held = matches!(first.kind, PostingKind::Hold | PostingKind::Sent);
        let end = if is_held { end.find(&log)? } else { None };
        let postings = log.range(number, u64::from(first.legs.max(1)))?;
        Ok(Some(KnownTransfer { postings, end: end.map(|(_, posting)| posting) }))
    };
    find().map_err(|error| history_unavailable(&error))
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

/// Lists the accounts of this key's owner.
#[utoipa::path(
    get, path = "/v1/wallet/accounts", tag = "wallet", operation_id = "listWalletAccounts",
    params(
        ("limit" = Option<u64>, Query, description = "how many at the most", minimum = 1, maximum = 1000),
        ("before" = Option<String>, Query, description = "the `next` of the page before", pattern = "^[0-9]{1,19}$"),
    ),
    responses(
        (status = 200, description = "the newest first", body = WalletAccounts),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange: see Retry-After", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn accounts(
    State(app): State<Arc<App>>,
    trader: Trader,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let limit = PageSize::limit(&mut fields)?;
    let before = fields.id("before")?.unwrap_or(u64::MAX);
    fields.finish()?;
    let state = app.state();
    let mut owned = state.wallet.accounts.owned_by(owner_of(&state, trader), before);
    let page: Vec<_> = owned.by_ref().take(limit).collect();
    let next = owned.next().and(page.last()).map(|(number, _)| number.to_string());
    let accounts = page.iter().map(|(_, account)| WalletAccount::of(&state, *account)).collect();
    Ok(json(&WalletAccounts { accounts, next }))
}

/// Shows an account, at present or at a past moment.
#[utoipa::path(
    get, path = "/v1/wallet/accounts/{account}", tag = "wallet", operation_id = "getWalletAccount",
    params(
        ("account" = String, Path, description = "its name"),
        ("at" = Option<Time>, Query, description = "the balances at the end of this millisecond"),
        ("seq" = Option<String>, Query, description = "the balances after this position of the log", pattern = "^[0-9]{1,19}$"),
    ),
    responses(
        (status = 200, description = "the account", body = WalletAccount),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 404, description = "no account of this key's owner", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "no plausible time, or an account whose past is in /v1/movement", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange: see Retry-After", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn account(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let at = fields.time("at")?;
    let seq = requests::position(&mut fields, "seq")?;
    fields.finish()?;
    let (account, past) = {
        let state = app.state();
        let account = own_account(&state, trader, &name)?;
        if at.is_none() && seq.is_none() {
            return Ok(json(&WalletAccount::of(&state, account)));
        }
        (account, past_of(&state, account)?)
    };
    let end = at.map_or(Nanos(u64::MAX), |at| at.saturating_add(Nanos::MILLI));
    let upto = Outbound(seq.unwrap_or(u64::MAX));
    let postings = past.balances(&|_, posting| { posting.at } >= end || { posting.event } > upto);
    let postings = postings.map_err(|error| history_unavailable(&error))?;
    Ok(json(&WalletAccount::after(&app.state(), account, &postings)))
}

/// The past of an account of the ledger.
fn past_of(state: &ExchangeState, account: AccountId) -> Result<AccountPast, Problem> {
    let owner = state.wallet.accounts.owner_of(account).ok_or_else(|| {
        let detail = "this account can trade: GET /v1/movement has every change of its money";
        Problem::rule("account", Code::InvalidField, detail)
    })?;
    let log = state.history.log(LogKey::Postings(owner));
    Ok(AccountPast { log, chains: state.wallet.accounts.chains(account) })
}

/// Lists the changes of an account's balances.
#[utoipa::path(
    get, path = "/v1/wallet/accounts/{account}/history", tag = "wallet", operation_id = "listWalletHistory",
    params(
        ("account" = String, Path, description = "its name"),
        ("startTime" = Option<Time>, Query, description = "none before this time"),
        ("endTime" = Option<Time>, Query, description = "none at this time or later"),
        ("limit" = Option<u64>, Query, description = "how many at the most", minimum = 1, maximum = 1000),
        ("before" = Option<String>, Query, description = "the `next` of the page before", pattern = "^[0-9]{1,19}$"),
        ("format" = Option<Format>, Query, description = "`json` if it is left out"),
    ),
    responses(
        (status = 200, description = "the newest first", content((Postings = "application/json"), (String = "text/csv"))),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 404, description = "no account of this key's owner", body = Problem, content_type = "application/problem+json"),
        (status = 422, description = "no plausible times, or an account whose past is in /v1/movement", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange: see Retry-After", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn history(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let period = fields.period()?;
    let PageSize { format, limit } = PageSize::read(&mut fields)?;
    let before = fields.id("before")?.unwrap_or(u64::MAX);
    fields.finish()?;
    let (past, moved_to) = {
        let state = app.state();
        let account = own_account(&state, trader, &name)?;
        (past_of(&state, account)?, state.wallet.accounts.moved_to(account))
    };
    let is_behind = |number: u64, posting: &Posting| number >= before || { posting.at } >= period.end;
    let found = past.newest(&is_behind, limit + 1).map_err(|error| history_unavailable(&error))?;
    let found: Vec<_> = found.into_iter().take_while(|(_, posting)| { posting.at } >= period.start).collect();
    let next = (found.len() > limit).then(|| found[limit - 1].0.to_string());
    let state = app.state();
    let page = found.iter().take(limit);
    let postings: Vec<_> = page.filter_map(|(_, posting)| PostingView::of(posting, &state)).collect();
    Ok(match format {
        Format::Json => json(&Postings { postings, next, moved_to }),
        Format::Csv => csv::response("history", &PostingView::COLUMNS, &postings),
    })
}

/// Lists the changes of all accounts of this key's owner, in the order of the log.
#[utoipa::path(
    get, path = "/v1/wallet/postings", tag = "wallet", operation_id = "listWalletPostings",
    params(
        ("after" = Option<String>, Query, description = "only those behind this position of the log", pattern = "^[0-9]{1,19}$"),
        ("limit" = Option<u64>, Query, description = "about how many; those of one moment are never divided", minimum = 1, maximum = 1000),
    ),
    responses(
        (status = 200, description = "the oldest first; `next` is `after` of the next page", body = Postings),
        (status = 400, description = "malformed", body = Problem, content_type = "application/problem+json"),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange: see Retry-After", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn postings(
    State(app): State<Arc<App>>,
    trader: Trader,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let after = requests::position(&mut fields, "after")?.unwrap_or(0);
    let limit = PageSize::limit(&mut fields)?;
    fields.finish()?;
    let log = {
        let state = app.state();
        state.history.log(LogKey::Postings(owner_of(&state, trader)))
    };
    let found = postings_after(&log, Outbound(after), limit).map_err(|error| history_unavailable(&error))?;
    let next = found.postings.last().filter(|_| found.has_more).map(|posting| { posting.event }.to_string());
    let state = app.state();
    let postings = found.postings.iter().filter_map(|posting| PostingView::of(posting, &state)).collect();
    Ok(json(&Postings { postings, next, moved_to: None }))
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

/// Shows what became of a request.
#[utoipa::path(
    get, path = "/v1/wallet/transfers/{transaction_id}", tag = "wallet", operation_id = "getTransfer",
    params(("transaction_id" = String, Path, description = "the id of the request")),
    responses(
        (status = 200, description = "the request", body = TransferView),
        (status = 401, description = "without a valid key", body = Problem, content_type = "application/problem+json"),
        (status = 404, description = "this key's owner has sent no request with this id", body = Problem, content_type = "application/problem+json"),
        (status = 429, description = "too much at once: see Retry-After", body = Problem, content_type = "application/problem+json"),
        (status = 503, description = "this node is catching up with the exchange: see Retry-After", body = Problem, content_type = "application/problem+json"),
    ),
    security(("key" = []))
)]
pub(super) async fn transfer(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let id = requests::id("transaction_id", &id).map_err(|_| problems::unknown_transfer())?;
    let known = find_transfer(&app, trader, id)?.ok_or_else(problems::unknown_transfer)?;
    let view = TransferView::of(&app.state(), &known.postings, known.end.as_ref());
    Ok(json(&view.ok_or_else(problems::unknown_transfer)?))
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
