//! Reads of the ledger: accounts, their past, postings and transfers.

use super::answers::{PostingView, Postings, TransferView, WalletAccount, WalletAccounts};
use super::lookup::find_transfer;
use super::{find_own_account, owner_of, problems, requests};
use crate::api::fields::{Fields, Time};
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::api::{Format, PageSize, csv, history_unavailable, json};
use crate::app::App;
use crate::history::LogKey;
use crate::state::ExchangeState;
use crate::wallet::{AccountPast, Posting, postings_after};
use axum::extract::{Path, RawQuery, State};
use axum::response::Response;
use std::sync::Arc;
use wire::{AccountId, Nanos, Outbound};

/// The account with this name, if it belongs to the key's owner.
fn own_account(state: &ExchangeState, trader: Trader, name: &str) -> Result<AccountId, Problem> {
    let name = requests::account("account", name).map_err(|_| problems::unknown_account())?;
    find_own_account(state, trader, name)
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
pub(in crate::api) async fn accounts(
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
pub(in crate::api) async fn account(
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
pub(in crate::api) async fn history(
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
pub(in crate::api) async fn postings(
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
pub(in crate::api) async fn transfer(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let id = requests::id("transaction_id", &id).map_err(|_| problems::unknown_transfer())?;
    let known = find_transfer(&app, trader, id)?.ok_or_else(problems::unknown_transfer)?;
    let view = TransferView::of(&app.state(), &known.postings, known.end.as_ref());
    Ok(json(&view.ok_or_else(problems::unknown_transfer)?))
}
