//! Endpoints for sellers' accounts: status, statements, and onboarding at the provider.

use super::problem::Problem;
use super::requests::{self, NewOnboardingLink, ServiceAgreement};
use super::responses::{Account, ConnectedAccount, Debt, OnboardingLink, Pending, Statement, json};
use super::values::{AccountName, Amount};
use super::{Api, Caller, json_response};
use crate::database::account_statements::{self, Parameters, StatementError};
use crate::database::{Connection, DatabaseError, account_checks, connected_accounts, debtors, holds};
use crate::executor::App;
use crate::executor::provider_calls::ask_about_account;
use crate::provider::{AccountAction, AccountAnswer};
use crate::verification::Level;
use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;

/// Converts an unexpected provider response into an API error.
fn problem_of(answer: AccountAnswer) -> Problem {
    match answer {
        AccountAnswer::Refused(reason) => Problem::new(
            StatusCode::UNPROCESSABLE_ENTITY,
            "providerRefused",
            format!("the provider rejects it: {reason}"),
        ),
        other => {
            tracing::warn!("the provider does not answer about a connected account: {other:?}");
            Problem::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "unavailable",
                "the provider does not answer: try again",
            )
        }
    }
}

/// Whether a new connected account (the seller's account at the provider) must be created. That is so if the
/// seller has none, if the provider has deleted it, or if the request asks to replace it with one in another
/// country.
async fn needs_account(
    app: &App,
    caller: &Caller,
    account: &str,
    wanted: &NewOnboardingLink,
) -> Result<bool, Problem> {
    let name = account.to_owned();
    let find = move |connection: &mut Connection| {
        let Some(token) = connected_accounts::token_of(connection, &name)? else { return Ok(None) };
        Ok::<_, DatabaseError>(
            connected_accounts::owner_of(connection, &token)?.map(|(_, owner)| (token, owner)),
        )
    };
    let Some((token, owner)) = app.database.run(find).await? else { return Ok(true) };
    let replaces = wanted.replace == Some(true);
    match (ask_about_account(app, AccountAction::Ask(&token)).await, &wanted.country) {
        (AccountAnswer::Gone, _) => {}
        (AccountAnswer::Account(present), Some(country)) => {
            match present.country.filter(|present| *present != country.0) {
                Some(_) if replaces => {}
                Some(present) => {
                    let detail = format!(
                        "the connected account {token} is in {present}, which cannot be changed: send \"replace\": true for a new one. Money in the present one stays there"
                    );
                    return Err(Problem::rejected("wrongCountry", "country", detail));
                }
                None => return Ok(false),
            }
        }
        (other, Some(_)) if replaces => return Err(problem_of(other)),
        _ => return Ok(false),
    }
    if !caller.may_use(owner.as_deref()) {
        let detail = "another caller has onboarded this seller: only that one or one of admin_callers can replace its connected account";
        return Err(Problem::new(StatusCode::FORBIDDEN, "notPermitted", detail));
    }
    Ok(true)
}

async fn create_account(app: &App, account: &str, wanted: &NewOnboardingLink) -> Result<(), Problem> {
    let unavailable = |_| {
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "the wallet does not answer: try again")
    };
    if !app.wallet.has_account(account).await.map_err(unavailable)? {
        let detail =
            "the wallet has no account with this name that belongs to the service's key: open it first";
        return Err(Problem::new(StatusCode::NOT_FOUND, "unknownAccount", detail));
    }
    let name = account.to_owned();
    let create = AccountAction::Create {
        account,
        generation: app
            .database
            .run(move |connection| connected_accounts::next_generation(connection, &name))
            .await?,
        country: wanted.country.as_ref().map(|country| &*country.0),
        email: wanted.email.as_ref().map(|email| email.0.trim()).filter(|email| !email.is_empty()),
        is_recipient: wanted.service_agreement == Some(ServiceAgreement::Recipient),
    };
    match ask_about_account(app, create).await {
        AccountAnswer::Account(created) => {
            Ok(app.database.run(move |connection| connected_accounts::keep(connection, &created)).await?)
        }
        other => Err(problem_of(other)),
    }
}

/// Create a link to the provider's form for a seller
///
/// The first request also creates the seller's connected account, and so does the first one after the provider has deleted it. Every request returns a new link.
#[utoipa::path(
    post, path = "/v1/accounts/{account}/onboarding", tag = "Accounts", operation_id = "createOnboardingLink",
    params(("account" = AccountName, Path, example = "alice")),
    request_body(content = NewOnboardingLink, example = json!({
        "return_url": "https://shop.example/seller", "refresh_url": "https://shop.example/seller/onboard", "country": "DE",
    })),
    responses((status = 201, description = "The link.", body = OnboardingLink, example = json!({
        "url": "https://provider.example/setup/1", "expires_at": "2026-12-24T09:35:00.000Z", "connected_account": "acct_1",
    }))),
)]
pub(super) async fn onboard(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, app) = (api.pay_out_caller(&headers)?, &api.app);
    let (account, wanted) =
        (requests::seller("account", account)?, requests::read::<NewOnboardingLink>(&body)?);
    if needs_account(app, &caller, &account, &wanted).await? {
        create_account(app, &account, &wanted).await?;
    }
    let assign = move |connection: &mut Connection| {
        connected_accounts::assign(connection, &account, &caller.name)?;
        // Read the id back, because a concurrent request may have stored a different connected account first.
        connected_accounts::token_of(connection, &account)
    };
    let token = app.database.run(assign).await?;
    let token = token
        .ok_or_else(|| problem_of(AccountAnswer::Unanswered("the account lacks our metadata".to_owned())))?;
    let link = AccountAction::Link {
        token: &token,
        return_url: &wanted.return_url.0,
        refresh_url: &wanted.refresh_url.0,
    };
    match ask_about_account(app, link).await {
        AccountAnswer::Link(url, expires_at) => {
            let link = OnboardingLink { url, expires_at: expires_at.into(), connected_account: token };
            Ok(json_response(201, json(link).to_string()))
        }
        other => Err(problem_of(other)),
    }
}

/// Get a seller's verification level, debts and connected account
///
/// A name that the service has never seen is an unverified account without debts.
#[utoipa::path(
    get, path = "/v1/accounts/{account}", tag = "Accounts", operation_id = "getAccount", params(("account" = String, Path, example = "alice")),
    responses((status = 200, description = "The account.", body = Account)),
)]
pub(super) async fn show_account(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
) -> Result<Response, Problem> {
    api.sellers_caller(&headers)?;
    let name = account.clone();
    let read = move |connection: &mut Connection| {
        Ok::<_, DatabaseError>((
            account_checks::load(connection, &name)?,
            debtors::of_account(connection, &name)?,
            holds::pending(connection, &name)?,
            connected_accounts::token_of(connection, &name)?,
        ))
    };
    let (check, debts, pending, token) = api.app.database.run(read).await?;
    let connected_account = match token {
        Some(token) => match ask_about_account(&api.app, AccountAction::Ask(&token)).await {
            AccountAnswer::Account(connected) => Some(ConnectedAccount::new(&connected)),
            AccountAnswer::Gone => None,
            // If the provider is unavailable, return the connected account's id without its state. The rest
            // of the response does not need the provider.
            _ => Some(ConnectedAccount::without_state(token)),
        },
        None => None,
    };
    let limits = &api.app.policies.verification;
    let level = check.as_ref().map_or(Level::Unverified, |check| check.level);
    let body = Account {
        account,
        level,
        changed_at: check.as_ref().map(|check| check.changed_at.into()),
        reason: check.map(|check| check.reason),
        may_receive: limits
            .as_ref()
            .and_then(|limits| limits.of(level))
            .map(|limit| Amount(limit.to_plain_text())),
        may_be_paid_out: debts.is_empty() && (limits.is_none() || level == Level::Full),
        connected_account,
        debts: debts.iter().map(Debt::new).collect(),
        pending: pending.into_iter().map(Pending::new).collect(),
    };
    Ok(json_response(200, json(body).to_string()))
}

/// Get a seller's statement
///
/// It shows the payments of all callers, so with several callers only `admin_callers` may read it.
#[utoipa::path(
    get, path = "/v1/accounts/{account}/statement", tag = "Accounts", operation_id = "getStatement",
    params(("account" = AccountName, Path, example = "alice"), Parameters),
    responses((status = 200, description = "A page of the statement.", body = Statement)),
)]
pub(super) async fn statement(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let (caller, now) = (api.caller(&headers)?, api.app.now());
    if !caller.is_admin && api.logins.current().is_shared {
        let detail = "a statement shows the payments of all callers: add this caller to admin_callers of the service's configuration";
        return Err(Problem::new(StatusCode::FORBIDDEN, "notPermitted", detail));
    }
    let account = requests::seller("account", account)?;
    let parameters: Parameters = requests::query(query.as_deref())?;
    let read = move |connection: &mut Connection| match account_statements::page(
        connection,
        &account,
        &parameters,
        now,
    ) {
        Ok(page) => Ok(Ok(page.to_json())),
        Err(StatementError::Invalid(invalid)) => Ok(Err(Problem::field(invalid.field, invalid.problem))),
        Err(StatementError::Database(error)) => Err(error),
    };
    Ok(json_response(200, api.reader.run(read).await??.to_string()))
}
