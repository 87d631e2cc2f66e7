//! Sellers' accounts: what they may do, and their connected accounts at the provider.

use super::json::connected_account_json;
use super::problem::Problem;
use super::requests::{self, Fields, read_json};
use super::{Api, json_response};
use crate::database::account_statements::{self, Parameters, StatementError};
use crate::database::{Connection, DatabaseError, account_checks, connected_accounts, debtors};
use crate::executor::provider_calls::ask_about_account;
use crate::provider::{AccountAction, AccountAnswer};
use crate::verification::Level;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use axum::routing::{get, post};
use serde_json::json;

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/v1/accounts/{account}", get(show_account))
        .route("/v1/accounts/{account}/statement", get(statement))
        .route("/v1/accounts/{account}/onboarding", post(onboard))
}

/// The error for an answer of the provider that is not the expected one.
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

/// Makes a link to the provider's form for a seller, and first its connected account if it has none.
async fn onboard(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, app) = (api.pay_out_caller(&headers)?, &api.app);
    let account = requests::seller("account", account)?;
    let mut fields = Fields::of(read_json(&body)?, "the body")?;
    let mut url = |name| requests::url(&mut fields, name)?.ok_or_else(|| Problem::field(name, "is missing"));
    let (return_url, refresh_url) = (url("return_url")?, url("refresh_url")?);
    let (country, email) = (fields.optional("country")?, requests::email(&mut fields, "email")?);
    let is_recipient = match fields.optional("service_agreement")?.as_deref() {
        None | Some("full") => false,
        Some("recipient") => true,
        Some(_) => return Err(Problem::field("service_agreement", "must be \"full\" or \"recipient\"")),
    };
    fields.finish()?;
    if country.as_ref().is_some_and(|code| code.len() != 2 || !code.bytes().all(|b| b.is_ascii_uppercase())) {
        return Err(Problem::field("country", "must be a code of ISO 3166, as in \"DE\""));
    }
    let name = account.clone();
    let mut created = None;
    if app.database.run(move |connection| connected_accounts::token_of(connection, &name)).await?.is_none() {
        let known = app.wallet.has_account(&account).await.map_err(|_| {
            Problem::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "unavailable",
                "the wallet does not answer: try again",
            )
        })?;
        if !known {
            let detail =
                "the wallet has no account with this name that belongs to the service's key: open it first";
            return Err(Problem::new(StatusCode::NOT_FOUND, "unknownAccount", detail));
        }
        let create = AccountAction::Create {
            account: &account,
            country: country.as_deref(),
            email: email.as_deref(),
            is_recipient,
        };
        match ask_about_account(app, create).await {
            AccountAnswer::Account(connected) => created = Some(connected),
            other => return Err(problem_of(other)),
        }
    }
    let keep = move |connection: &mut Connection| {
        if let Some(created) = created {
            connected_accounts::keep(connection, &created)?;
        }
        connected_accounts::assign(connection, &account, &caller.name)?;
        // A concurrent request may have stored another one first.
        connected_accounts::token_of(connection, &account)
    };
    let token = app.database.run(keep).await?;
    let token = token
        .ok_or_else(|| problem_of(AccountAnswer::Unanswered("the account lacks our metadata".to_owned())))?;
    match ask_about_account(
        app,
        AccountAction::Link { token: &token, return_url: &return_url, refresh_url: &refresh_url },
    )
    .await
    {
        AccountAnswer::Link(url, expires_at) => {
            let body = json!({"url": url, "expires_at": expires_at.to_string(), "connected_account": token});
            Ok(json_response(201, body.to_string()))
        }
        other => Err(problem_of(other)),
    }
}

/// What an account may do, and what it owes.
async fn show_account(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
) -> Result<Response, Problem> {
    api.caller(&headers)?;
    let name = account.clone();
    let read = move |connection: &mut Connection| {
        Ok::<_, DatabaseError>((
            account_checks::load(connection, &name)?,
            debtors::of_account(connection, &name)?,
            connected_accounts::token_of(connection, &name)?,
        ))
    };
    let (check, debts, token) =
        api.app.database.run(read).await.map_err(|error: DatabaseError| Problem::from(error))?;
    let connected = match &token {
        Some(token) => Some(match ask_about_account(&api.app, AccountAction::Ask(token)).await {
            AccountAnswer::Account(connected) => connected_account_json(&connected),
            // The rest of the answer does not depend on the provider.
            _ => json!({"id": token}),
        }),
        None => None,
    };
    let limits = &api.app.policies.verification;
    let level = check.as_ref().map_or(Level::Unverified, |check| check.level);
    let limit = limits.as_ref().and_then(|limits| limits.of(level));
    let debt = |debt: &crate::dispute::debt::Debtor| {
        json!({
            "amount": debt.owed.to_text(debt.currency),
            "currency": debt.currency.code(),
            "since": debt.since.to_string(),
        })
    };
    let body = json!({
        "account": account,
        "level": level.name(),
        "reason": check.as_ref().map(|check| &check.reason),
        "changed_at": check.as_ref().map(|check| check.changed_at.to_string()),
        // In each currency. Without a limit there is none.
        "may_receive": limit.map(|limit| limit.to_plain_text()),
        "may_be_paid_out": debts.is_empty() && (limits.is_none() || level == Level::Full),
        "connected_account": connected,
        "debts": debts.iter().map(debt).collect::<Vec<_>>(),
    });
    Ok(json_response(200, body.to_string()))
}

/// A page of a seller's statement. It shows the payments of all callers.
async fn statement(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(account): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let (caller, now) = (api.caller(&headers)?, api.app.now());
    if !caller.is_admin && api.callers.len() > 1 {
        let detail = "a statement shows the payments of all callers: add this caller to admin_callers of the service's configuration";
        return Err(Problem::new(StatusCode::FORBIDDEN, "notPermitted", detail));
    }
    let account = requests::seller("account", account)?;
    let mut fields = Fields::of_query(query.as_deref());
    let mut take = |name| fields.optional(name).map(Option::unwrap_or_default);
    let parameters = Parameters {
        currency: take("currency")?,
        from: take("from")?,
        until: take("until")?,
        after: take("after")?,
        limit: take("limit")?,
    };
    fields.finish()?;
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
