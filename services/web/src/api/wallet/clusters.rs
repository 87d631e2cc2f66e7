//! The endpoints for coordinators, the services that carry transfers from one cluster to another. These are
//! for clusters without a link between them; linked clusters use the `links` module.
//!
//! A coordinator lists the transfers in flight, credits each in the destination cluster, and then posts or
//! voids it here. Both steps use the transfer's `credit_id` as their idempotency key, so coordinators can
//! safely retry or race. `docs/guides/several-clusters.md` has the protocol.

use super::answers::{TransferView, amount_of, code, is_owned};
use super::executed::Executed;
use super::lookup::find_transfer;
use super::submit::{execute, send};
use super::{owner_of, problems, requests};
use crate::answered::AnsweredOrders;
use crate::api::errors;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::json;
use crate::api::problem::{Code, Problem};
use crate::api::query::{Limit, Query, query};
use crate::app::App;
use crate::json::millis;
use crate::router::{LedgerReport, LedgerResult, OwnedOperation};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::response::Response;
use exchange_messages::batch::{Resolve, ResolveSent};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::HoldAction;
use exchange_messages::{ClOrdId, Money};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use views::wallet::OpenTransfer;
use wire::Outbound;

/// Money that is in flight to another cluster.
#[derive(Serialize, ToSchema)]
pub(crate) struct SentTransfer {
    /// The id under which the other cluster credits the money, and this one posts it.
    credit_id: String,
    /// The destination cluster.
    to_cluster: String,
    /// The credit account in the destination cluster.
    to_account: String,
    /// The amount, as a decimal string.
    #[schema(format = "decimal")]
    amount: String,
    /// The currency code.
    currency: String,
    /// The sending participant's number.
    participant: u32,
    /// The sender's id for the transfer.
    transaction_id: String,
    /// When the transfer was sent, in Unix milliseconds.
    time: u64,
    /// The transfer's log position (event sequence number).
    seq: u64,
}

impl SentTransfer {
    /// Converts an open cross-cluster transfer for the API. The destination cluster is derived from the name
    /// of the local transit account (`via`). Returns `None` if that name refers to no cluster.
    fn of(state: &ExchangeState, sent: &OpenTransfer) -> Option<Self> {
        Some(Self {
            credit_id: sent.credit_id.to_string(),
            to_cluster: state.wallet.accounts.name(sent.via)?.cluster()?,
            to_account: sent.credit.to_string(),
            amount: amount_of(state, sent.currency, sent.amount),
            currency: code(state, sent.currency),
            participant: sent.participant.0,
            transaction_id: sent.id.to_string(),
            time: millis(sent.at),
            seq: sent.event.0,
        })
    }
}

/// Money in flight to other clusters.
#[derive(Serialize, ToSchema)]
pub(crate) struct SentTransfers {
    /// The name of this cluster.
    cluster: String,
    /// The transfers in flight, oldest first.
    sent: Vec<SentTransfer>,
}

query! {
    SentQuery {
        /// only what was sent after this position of the log
        after: Option<Outbound>,
        /// the maximum number of results
        limit: Limit,
    }
}

/// Lists the money in flight to other clusters through accounts of this key's owner.
#[utoipa::path(
    get, path = "/v1/wallet/sent", tag = "clusters", operation_id = "listSentMoney",
    params(SentQuery),
    responses(
        (status = 200, description = "the transfers that are neither posted nor voided", body = SentTransfers),
        errors::CatchingUp,
    ),
)]
pub(in crate::api) async fn sent(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(SentQuery { after, limit }): Query<SentQuery>,
) -> Result<Response, Problem> {
    let (after, limit) = (after.unwrap_or_default(), limit.get());
    let state = app.state();
    let owner = owner_of(&state, trader);
    let own = state.wallet.sent.sent_after(after).filter(|sent| is_owned(&state, sent.via, owner));
    let sent = own.filter_map(|transfer| SentTransfer::of(&state, transfer)).take(limit).collect();
    Ok(json(&SentTransfers { cluster: state.wallet.sent.cluster().to_owned(), sent }))
}

/// Why the other cluster has rejected the money.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidSent {
    /// The `refusal` or `code` in the other cluster's response. It is reported to the sender.
    refusal: Option<Code>,
}

/// Posts a transfer that has arrived in another cluster to that cluster's transit account.
#[utoipa::path(
    post, path = "/v1/wallet/sent/{credit_id}/post", tag = "clusters", operation_id = "postSentMoney",
    params(("credit_id" = String, Path, description = "the transfer's `credit_id` from `GET /v1/wallet/sent`")),
    responses(
        (status = 200, description = "the transfer was posted, by this attempt or an earlier one", body = Executed),
        (status = 409, description = "no money with this id is in flight"),
        (status = 422, description = "rejected by the rules"),
        errors::Malformed, errors::NotPermitted, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(in crate::api) async fn post_sent(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    read_body(&body)?.finish()?;
    resolve(&app, trader, &id, HoldAction::Post, None).await
}

/// Releases money that another cluster has rejected.
#[utoipa::path(
    post, path = "/v1/wallet/sent/{credit_id}/void", tag = "clusters", operation_id = "voidSentMoney", request_body = Option<VoidSent>,
    params(("credit_id" = String, Path, description = "the transfer's `credit_id` from `GET /v1/wallet/sent`")),
    responses(
        (status = 200, description = "the reserved money was released, by this attempt or an earlier one", body = Executed),
        (status = 409, description = "no money with this id is in flight"),
        (status = 422, description = "rejected by the rules"),
        errors::NotPermitted, errors::Unreachable, errors::OutcomeUnknown,
    ),
)]
pub(in crate::api) async fn void_sent(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = read_body(&body)?;
    let refusal = fields.text("refusal")?;
    fields.finish()?;
    // Translate the other cluster's error code into a reject reason. If the code is unknown, void the
    // transfer without a reason: the payer must get the money back regardless.
    let reason = refusal.and_then(|code| match &*code {
        "maxBalanceExceeded" => Some(RejectReason::OutOfRange),
        "transitAccount" => Some(RejectReason::AccountNotPermitted),
        code => problems::reason_of(code),
    });
    resolve(&app, trader, &id, HoldAction::Void, reason).await
}

fn read_body(body: &Bytes) -> Result<Fields, Problem> {
    let is_empty = matches!(body.trim_ascii(), b"" | b"null");
    if is_empty { Fields::of_query(None) } else { Fields::of_body(body) }
}

/// Posts or voids a cross-cluster transfer. Its `credit_id` is the idempotency key, so it is resolved only
/// once.
async fn resolve(
    app: &App,
    trader: Trader,
    id: &str,
    action: HoldAction,
    reason: Option<RejectReason>,
) -> Result<Response, Problem> {
    let operation = resolution(app, trader, id, action, reason)?;
    let report = resolved(execute(app, trader, &operation).await)?;
    Ok(json(&Executed::of(&app.state(), operation.id().text().as_str().into(), &report)))
}

/// Builds the operation that posts or voids the cross-cluster transfer with this `credit_id`.
pub(super) fn resolution(
    app: &App,
    trader: Trader,
    id: &str,
    action: HoldAction,
    reason: Option<RejectReason>,
) -> Result<OwnedOperation, Problem> {
    let credit_id = requests::id("credit_id", id).map_err(|_| problems::not_on_its_way())?;
    let found = {
        let state = app.state();
        let owner = owner_of(&state, trader);
        let sent = state.wallet.sent.find(credit_id).copied();
        sent.filter(|sent| is_owned(&state, sent.via, owner))
    };
    let OpenTransfer { participant, id: sent, .. } = found.ok_or_else(problems::not_on_its_way)?;
    let reason = reason.map_or(0, |reason| reason as u8);
    Ok(OwnedOperation::new(&ResolveSent {
        id: credit_id,
        participant,
        sent,
        action,
        reason,
        reserved: [0; 2],
    }))
}

/// Maps the result of posting or voiding a cross-cluster transfer to the error that coordinators expect.
pub(super) fn resolved(executed: Result<LedgerReport, Problem>) -> Result<LedgerReport, Problem> {
    executed.map_err(|problem| match problem.code {
        // Another coordinator resolved the transfer first, with the same or a different outcome.
        Code::HoldFinished | Code::TransactionIdReused => problems::not_on_its_way(),
        _ => problem,
    })
}

/// Blocks future requests with this id, and shows the outcome if one was already executed.
#[utoipa::path(
    delete, path = "/v1/wallet/transfers/{transaction_id}", tag = "wallet", operation_id = "cancelTransfer",
    params(("transaction_id" = String, Path, description = "the id of the request", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")),
    responses(
        (status = 200, description = "the request's outcome: `refused` unless it was already executed", body = TransferView),
        (status = 400, description = "the id is invalid"),
        (status = 404, description = "the id was used for a request that is not a transfer"),
        (status = 409, description = "a request with this id is in progress"),
        (status = 422, description = "rejected by the rules"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it"),
        errors::NotPermitted, errors::OutcomeUnknown,
    ),
)]
pub(in crate::api) async fn cancel(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(asked): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    read_body(&body)?.finish()?;
    let id = requests::id("transaction_id", &asked)?;
    use_up(&app, trader, id).await?;
    if !AnsweredOrders::wait_until_reflected(&app).await {
        let then = "this web node does not know the outcome of the request; retry later";
        return Err(Problem::not_current(&app.progress, app.clock.now(), then));
    }
    let known = find_transfer(&app, trader, id)?.ok_or_else(problems::unknown_transfer)?;
    Ok(json(&known.view(&app, &asked)?))
}

/// Consumes an idempotency key if it is still unused, so that no later request can execute under it.
///
/// To do so, it sends a request with this id to void a hold with the same id. No such hold can exist, so the
/// engine rejects the request permanently, which consumes the id. This works even for a participant that is
/// stopped or has no account.
async fn use_up(app: &App, trader: Trader, id: ClOrdId) -> Result<(), Problem> {
    let void = Resolve { id, hold: id, amount: Money(0), action: HoldAction::Void, reserved: [0; 7] };
    match send(app, trader, &OwnedOperation::new(&void)).await?.result {
        LedgerResult::Done
        | LedgerResult::Repeated
        | LedgerResult::Rejected {
            reason: RejectReason::UnknownHold | RejectReason::IdReused | RejectReason::DuplicateClOrdId,
            ..
        } => Ok(()),
        LedgerResult::Rejected { reason, .. } => Err(problems::of(reason)),
    }
}
