//! Endpoints for pay-outs, their reversals, and disputes.
//!
//! A handler only validates and stores a request, idempotently on the caller's id. The executor checks the
//! balance and moves the money afterwards.

use super::once::{IdempotencyKey, REPEATED, Request};
use super::problem::Problem;
use super::requests::{self, NewPayOut, NewReversal, check_amount, currency, payable, seller};
use super::responses::{self, json};
use super::values::Id;
use super::{Api, Caller};
use crate::database::stories::{self, Fact};
use crate::database::{Connection, checkouts, connected_accounts, disputes, pay_outs};
use crate::executor::flows::story_of;
use crate::executor::pay_outs::account_rejection;
use crate::pay_out::{PayOut, ReversalError};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use std::sync::Arc;

const DESTINATION: &str = "destination";

/// Resolves a pay-out's destination, which defaults to the seller's connected account. A destination named in
/// the request is checked, so that the money of a seller onboarded through this service never goes to another
/// seller's connected account.
fn destination_of(
    connection: &mut Connection,
    account: &str,
    named: Option<String>,
) -> Result<String, Problem> {
    let Some(named) = named else {
        let detail = format!(
            "the account {account} has no connected account: POST /v1/accounts/{account}/onboarding makes one"
        );
        let own = connected_accounts::token_of(connection, account)?;
        return own.ok_or_else(|| Problem::rejected("notConnected", "account", detail));
    };
    if connected_accounts::is_wrong_destination(connection, account, &named)? {
        let detail = format!("{named} is not the connected account of {account}: leave destination out");
        return Err(Problem::rejected("wrongDestination", DESTINATION, detail));
    }
    Ok(named)
}

/// Pay a seller
///
/// The balance is checked after the response: a pay-out that exceeds it becomes `REFUSED`.
#[utoipa::path(
    post, path = "/v1/pay-outs", tag = "Pay-outs", operation_id = "createPayOut", params(IdempotencyKey),
    request_body(content = NewPayOut, example = json!({"pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR"})),
    responses(
        (status = 201, description = "The pay-out is stored.", body = responses::PayOut, example = json!({
            "pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR", "destination": "acct_1",
            "pay_out_status": "REQUESTED", "reason": null, "created_at": "2026-12-24T09:30:00.000Z", "reversals": [],
        })),
        (status = 200, description = REPEATED, body = responses::PayOut),
    ),
)]
pub(super) async fn create(
    State(api): State<Api>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, app) = (api.pay_out_caller(&headers)?, &api.app);
    let wanted: NewPayOut = requests::read(&body)?;
    let (id, account, currency) =
        (wanted.pay_out_id.0, seller("account", wanted.account.0)?, currency(&wanted.currency)?);
    let (amount, named) =
        (payable(&wanted.amount.0, currency)?, wanted.destination.map(|destination| destination.0));
    check_amount(&*app.provider, amount, currency)?;
    let request = Request::new(caller.name.clone(), "/v1/pay-outs", &headers, &body, app.now())?;
    let (is_verified, now) = (app.policies.verification.is_some(), request.at);
    let work = move |connection: &mut Connection| {
        let created_at = pay_outs::queue_time(connection, &account, now)?;
        if pay_outs::load(connection, &id)?.is_none() {
            if let Some(rejection) = account_rejection(connection, &account, is_verified)? {
                return Err(Problem::rejected("notPayable", "account", rejection));
            }
            let destination = destination_of(connection, &account, named.clone())?;
            let wanted = PayOut::new(id.clone(), account.clone(), amount, currency, destination, created_at);
            // If a concurrent request inserted this id first, fall through and treat this one as a repeat.
            if pay_outs::create(connection, &wanted)? {
                pay_outs::assign(connection, &id, &caller.name)?;
                let text = format!("{} asks for the pay-out", caller.name);
                stories::record(connection, &story_of::<PayOut>(&id), now, &Fact::ShopAsked.note(text))?;
                return Ok((201, json(responses::PayOut::new(&wanted)).to_string()));
            }
        }
        let is_same = |known: &PayOut| {
            (&known.account, known.amount, known.currency) == (&account, amount, currency)
                && named.as_ref().map_or(known.is_transfer(), |named| *named == known.destination)
        };
        let known = find(connection, &caller, &id)?.filter(is_same).ok_or_else(|| {
            let detail =
                format!("pay-out {id} exists with other fields, or of another caller: give each its own id");
            Problem::rejected("payOutExists", "pay_out_id", detail)
        })?;
        pay_outs::assign(connection, &id, &caller.name)?;
        Ok((200, json(responses::PayOut::new(&known)).to_string()))
    };
    api.answer(request, work).await
}

/// The pay-out with this id, if the caller may use it.
fn find(connection: &mut Connection, caller: &Caller, id: &str) -> Result<Option<PayOut>, Problem> {
    let may_use = caller.may_use(pay_outs::caller(connection, id)?.as_deref());
    Ok(if may_use { pay_outs::load(connection, id)? } else { None })
}

fn unknown() -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "unknownPayOut", "this caller has no pay-out with this id")
}

/// Get a pay-out and its reversals
#[utoipa::path(
    get, path = "/v1/pay-outs/{id}", tag = "Pay-outs", operation_id = "getPayOut", params(("id" = Id, Path, example = "p-1")),
    responses((status = 200, description = "The pay-out.", body = responses::PayOut)),
)]
pub(super) async fn show(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    api.read(move |connection| {
        find(connection, &caller, &id)?.as_ref().map(responses::PayOut::new).ok_or_else(unknown)
    })
    .await
}

/// Take money back from a connected account
///
/// The money returns to the seller's account in the wallet.
#[utoipa::path(
    post, path = "/v1/pay-outs/{id}/reversals", tag = "Pay-outs", operation_id = "createReversal",
    params(("id" = Id, Path, example = "p-1"), IdempotencyKey),
    request_body(content = NewReversal, example = json!({"reversal_id": "v-1", "amount": "10.00"})),
    responses(
        (status = 201, description = "The reversal is stored.", body = responses::Reversal, example = json!({
            "reversal_id": "v-1", "pay_out_id": "p-1", "amount": "10.00", "currency": "EUR", "reversal_status": "REQUESTED", "failure_reason": null,
        })),
        (status = 200, description = REPEATED, body = responses::Reversal),
    ),
)]
pub(super) async fn reverse(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, app) = (api.pay_out_caller(&headers)?, Arc::clone(&api.app));
    let (NewReversal { reversal_id: Id(name), amount }, now) = (requests::read(&body)?, app.now());
    let request =
        Request::new(caller.name.clone(), &format!("/v1/pay-outs/{id}/reversals"), &headers, &body, now)?;
    let work = move |connection: &mut Connection| {
        let before = find(connection, &caller, &id)?.ok_or_else(unknown)?;
        let mut pay_out = before.clone();
        let amount = amount.map(|amount| payable(&amount.0, pay_out.currency)).transpose()?;
        amount.map_or(Ok(()), |amount| check_amount(&*app.provider, amount, pay_out.currency))?;
        pay_out.request_reversal(&name, amount, now).map_err(|error| {
            let (code, field) = match error {
                ReversalError::NotReversible | ReversalError::TooMany => ("notReversible", "pay_out_id"),
                ReversalError::TooMuch => ("reversalTooLarge", "amount"),
                ReversalError::NameUsed => ("reversalExists", "reversal_id"),
            };
            Problem::rejected(code, field, error.to_string())
        })?;
        let is_new = pay_out != before;
        if is_new {
            pay_outs::store(connection, &before, &pay_out, &app.clearing(), now)?;
            let text = format!("{} asks for the reversal {name}", caller.name);
            stories::record(connection, &story_of::<PayOut>(&id), now, &Fact::ShopAsked.note(text))?;
        }
        let reversal = pay_out.reversals.iter().find(|reversal| reversal.name == name).ok_or_else(unknown)?;
        Ok((if is_new { 201 } else { 200 }, json(responses::Reversal::new(&pay_out, reversal)).to_string()))
    };
    api.answer(request, work).await
}

/// Get a dispute
///
/// The `dispute.*` webhooks carry its id.
#[utoipa::path(
    get, path = "/v1/disputes/{id}", tag = "Payments", operation_id = "getDispute", params(("id" = String, Path, example = "dp_1")),
    responses((status = 200, description = "The dispute.", body = responses::Dispute)),
)]
pub(super) async fn show_dispute(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let caller = api.caller(&headers)?;
    api.read(move |connection| {
        let dispute = disputes::load(connection, &id)?;
        let may_use = match dispute.as_ref().and_then(|dispute| dispute.checkout.as_deref()) {
            Some(checkout) => caller.may_use(checkouts::caller(connection, checkout)?.as_deref()),
            None => caller.is_admin,
        };
        let unknown = || {
            Problem::new(StatusCode::NOT_FOUND, "unknownDispute", "this caller has no dispute with this id")
        };
        dispute.as_ref().filter(|_| may_use).map(responses::Dispute::new).ok_or_else(unknown)
    })
    .await
}
