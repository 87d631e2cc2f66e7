//! The endpoints that each execute one ledger write. They run as a batch of one through `writes`, so a
//! request is validated and deduplicated in the same way alone as in a batch.

use super::executed::{Executed, OpenedAccount};
use super::problems;
use super::requests::{self, Kind, PartlyParsed};
use super::schemas::{self};
use super::writes::{self, Answer, Write};
use crate::api::errors;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::problem::Problem;
use crate::app::App;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use exchange_messages::ClOrdId;
use exchange_messages::event::RejectReason;
use std::sync::Arc;

async fn execute(
    app: &App,
    trader: Trader,
    kind: Kind,
    headers: &HeaderMap,
    fields: Fields,
) -> Result<Answer, Problem> {
    let request = PartlyParsed::new(kind, headers, fields)?.read(app, trader, app.cl_ord_ids.next())?;
    writes::execute_one(app, trader, Write::Single(request)).await
}

/// Parses an optional body. An empty body or `null` has no fields.
fn optional_body(body: &[u8]) -> Result<Fields, Problem> {
    if matches!(body.trim_ascii(), b"" | b"null") { Fields::of_query(None) } else { Fields::of_body(body) }
}

/// Parses a body and adds the account from the URL path as a field.
fn with_account(body: &[u8], account: String) -> Result<Fields, Problem> {
    let unknown = |_| problems::of(RejectReason::UnknownAccount).of("account");
    requests::account("account", &account).map_err(unknown)?;
    Fields::of_body(body)?.with("account", account)
}

/// Posts or voids a hold.
async fn end_hold(
    app: &App,
    trader: Trader,
    kind: Kind,
    headers: &HeaderMap,
    hold: String,
    body: &[u8],
) -> Result<Answer, Problem> {
    // Ignore an Idempotency-Key that is invalid or equals the hold's id, which some clients send. This is
    // safe, because a hold can be resolved only once anyway.
    let key = requests::header_id(headers)
        .ok()
        .flatten()
        .filter(|key| ClOrdId::key_of(hold.as_bytes()) != Ok(*key));
    let request = PartlyParsed::new(kind, headers, optional_body(body)?.with("hold_id", hold)?)?;
    let request = request.read(app, trader, key.unwrap_or_else(|| app.cl_ord_ids.next()))?;
    writes::execute_one(app, trader, Write::Single(request)).await
}

/// Opens an account.
#[utoipa::path(
    post, path = "/v1/wallet/accounts", tag = "wallet", operation_id = "openWalletAccount", request_body = schemas::NewAccount,
    responses(
        (status = 200, description = "the key's owner already has this account", body = OpenedAccount),
        (status = 201, description = "the account was opened", body = OpenedAccount),
        errors::OfLedgerWrite,
        (status = 409, description = "the name is taken"),
    ),
)]
pub(in crate::api) async fn open(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Open, &headers, Fields::of_body(&body)?).await
}

/// Transfers money from one account to another, here or in another cluster.
#[utoipa::path(
    post, path = "/v1/wallet/balance_transfer", tag = "wallet", operation_id = "transferBalance", request_body = schemas::BalanceTransfer,
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the transfer was executed, by this attempt or an earlier one; or the other cluster rejected it (`failed`)", body = Executed),
        (status = 202, description = "the money is in flight to the other cluster (`pending`)", body = Executed),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn balance_transfer(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Transfer, &headers, Fields::of_body(&body)?).await
}

/// Transfers money between several accounts at once.
#[utoipa::path(
    post, path = "/v1/wallet/transfers", tag = "wallet", operation_id = "transferLegs", request_body = schemas::LegsTransfer,
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the request was executed, by this attempt or an earlier one", body = Executed),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn transfer_legs(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Legs, &headers, Fields::of_body(&body)?).await
}

/// Reserves money for a transfer.
#[utoipa::path(
    post, path = "/v1/wallet/holds", tag = "wallet", operation_id = "holdBalance", request_body = schemas::NewHold,
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the request was executed, by this attempt or an earlier one", body = Executed),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Hold, &headers, Fields::of_body(&body)?).await
}

/// Transfers reserved money, or a part of it.
#[utoipa::path(
    post, path = "/v1/wallet/holds/{transaction_id}/post", tag = "wallet", operation_id = "postHold", request_body = Option<schemas::PostHold>,
    params(
        ("transaction_id" = String, Path, description = "the id of the hold"),
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the hold was posted with this amount, by this attempt or an earlier one", body = Executed),
        (status = 404, description = "the key's owner has no such hold"),
        errors::OfLedgerWrite,
        (status = 409, description = "the hold was voided, has expired, or was posted with another amount or under another id"),
    ),
)]
pub(in crate::api) async fn post_hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(hold): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    end_hold(&app, trader, Kind::Post, &headers, hold, &body).await
}

/// Releases reserved money.
#[utoipa::path(
    post, path = "/v1/wallet/holds/{transaction_id}/void", tag = "wallet", operation_id = "voidHold", request_body = Option<schemas::VoidHold>,
    params(
        ("transaction_id" = String, Path, description = "the id of the hold"),
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the reserved money was released, by this attempt or an earlier one", body = Executed),
        (status = 404, description = "the key's owner has no such hold"),
        errors::OfLedgerWrite,
        (status = 409, description = "the hold was posted, has expired, or was voided under another id"),
    ),
)]
pub(in crate::api) async fn void_hold(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(hold): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    end_hold(&app, trader, Kind::Void, &headers, hold, &body).await
}

/// Reverses a transfer or a posted hold, at most once.
#[utoipa::path(
    post, path = "/v1/wallet/transfers/{transaction_id}/reverse", tag = "wallet", operation_id = "reverseTransfer", request_body = Option<schemas::NewReversal>,
    params(
        ("transaction_id" = String, Path, description = "the id of the transfer to reverse"),
    ),
    responses(
        (status = 200, description = "the transfer was reversed, by this attempt or an earlier one", body = Executed),
        (status = 404, description = "this key's owner has sent no request with this id"),
        errors::OfLedgerWrite,
        (status = 409, description = "the original moved no money in this cluster, or was reversed by another request"),
    ),
)]
pub(in crate::api) async fn reverse(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(original): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Reverse, &headers, optional_body(&body)?.with("transaction_id", original)?)
        .await
}

/// Freezes, reopens or closes an account. The key needs `manage_accounts`.
#[utoipa::path(
    post, path = "/v1/wallet/accounts/{account}/status", tag = "wallet", operation_id = "setWalletAccountStatus", request_body = schemas::NewStatus,
    params(
        ("account" = String, Path, description = "the account's name"),
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the request was executed, by this attempt or an earlier one", body = Executed),
        errors::OfLedgerWrite,
        (status = 409, description = "the account has money or open holds, so it cannot be closed"),
    ),
)]
pub(in crate::api) async fn set_status(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(account): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Status, &headers, with_account(&body, account)?).await
}

/// Replaces the limits of a balance. The key needs `manage_accounts`.
#[utoipa::path(
    post, path = "/v1/wallet/accounts/{account}/limits", tag = "wallet", operation_id = "setWalletAccountLimits", request_body = schemas::NewLimits,
    params(
        ("account" = String, Path, description = "the account's name"),
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the request was executed, by this attempt or an earlier one", body = Executed),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn set_limits(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(account): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Limits, &headers, with_account(&body, account)?).await
}

/// Replaces the metadata of an account.
#[utoipa::path(
    post, path = "/v1/wallet/accounts/{account}/metadata", tag = "wallet", operation_id = "setWalletAccountMetadata", request_body = schemas::NewMetadata,
    params(
        ("account" = String, Path, description = "the account's name"),
        ("Idempotency-Key" = Option<String>, Header, description = "the id of the request, if `transaction_id` is left out", pattern = "^[!-~]{1,128}$"),
    ),
    responses(
        (status = 200, description = "the request was executed, by this attempt or an earlier one", body = Executed),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn set_metadata(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(account): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    execute(&app, trader, Kind::Metadata, &headers, with_account(&body, account)?).await
}
