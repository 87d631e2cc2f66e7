//! Endpoints with which a participant lists, creates and revokes its own API keys.

use super::errors;
use super::fields::{Fields, Time, whole};
use super::guard::Trader;
use super::problem::{Code, Problem};
use super::wallet::submit;
use crate::answered::AnsweredOrders;
use crate::app::App;
use crate::json::millis;
use crate::router::{LedgerResult, OwnedOperation};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use exchange_messages::ParticipantId;
use exchange_messages::batch::{AddKey, RefusalDetail, RemoveKey};
use exchange_messages::event::RejectReason;
use exchange_messages::keys::{KeyId, Scopes, TokenHash};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use wire::{Nanos, SessionId};

/// An API key.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Key {
    /// The key's id.
    id: String,
    /// The key's permissions: read, trade, transfer, withdraw, manage, keys.
    scopes: Vec<&'static str>,
    /// When the key expires, in Unix milliseconds. Null if it never does.
    expire_time: Option<u64>,
    /// Whether the key is revoked.
    revoked: bool,
    /// The bearer token. It is returned only when the key is created, and is not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<String>,
}

impl Key {
    fn of(state: &ExchangeState, number: SessionId) -> Option<Self> {
        let key = state.keyring.key(number)?;
        let scopes =
            Scopes::NAMED.into_iter().filter(|(_, scope)| key.scopes.includes(*scope)).map(|(name, _)| name);
        Some(Self {
            id: number.to_string(),
            scopes: scopes.collect(),
            expire_time: ({ key.expires } != Nanos(0)).then(|| millis(key.expires)),
            revoked: key.is_revoked != 0,
            token: None,
        })
    }

    /// All keys of a participant, the oldest first.
    pub(crate) fn all_of(state: &ExchangeState, owner: ParticipantId) -> Vec<Self> {
        state.ledger.sessions_of(owner).filter_map(|number| Self::of(state, number)).collect()
    }
}

/// The API keys of a participant.
#[derive(Serialize, ToSchema)]
pub(crate) struct Keys {
    /// The keys, oldest first, excluding those configured in a web node's key file.
    keys: Vec<Key>,
    /// The `id` of the calling key.
    own: String,
}

/// A new API key.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewKey {
    /// The new key's permissions: a subset of the calling key's scopes.
    scopes: Vec<String>,
    /// When the new key expires, in Unix milliseconds or ISO 8601. Default and maximum: the calling key's
    /// expiry.
    #[schema(value_type = Option<Time>)]
    expire_time: Option<u64>,
}

/// Generates a random 256-bit secret, for use as an API token or a session password.
pub(crate) fn new_token() -> String {
    hex::encode(rand::random::<[u8; 32]>())
}

/// The scopes with these names.
pub(crate) fn scopes(names: &[String]) -> Result<Scopes, Problem> {
    let wrong = || {
        Problem::rule(
            "scopes",
            Code::InvalidField,
            format!("scopes must be a list with some of {}", Scopes::ALL),
        )
    };
    let scope =
        |name: &String| Scopes::NAMED.into_iter().find(|(known, _)| known == name).map(|(_, scope)| scope);
    let all = names.iter().try_fold(Scopes(0), |all, name| Some(all.with(scope(name)?)));
    let all = all.filter(|all| *all != Scopes(0)).ok_or_else(wrong)?;
    // `withdraw` allows nothing without `transfer`, so it implies that scope.
    Ok(if all.includes(Scopes::WITHDRAW) { all.with(Scopes::TRANSFER) } else { all })
}

/// Lists the API keys of the key's participant.
#[utoipa::path(
    get, path = "/v1/keys", tag = "account", operation_id = "listKeys",
    responses(
        (status = 200, description = "the participant's keys, without their tokens", body = Keys),
        errors::NotPermitted, errors::CatchingUp,
    ),
)]
pub(super) async fn list(State(app): State<Arc<App>>, trader: Trader) -> Response {
    let owner = app.state().ledger.participant_of(trader.session).unwrap_or_default();
    let numbers: Vec<_> = app.state().ledger.sessions_of(owner).collect();
    let keys = app.show(&numbers, |number, state| Key::of(state, *number)).into_iter().flatten().collect();
    super::json(&Keys { keys, own: trader.session.to_string() })
}

/// Creates an API key. It needs the scope `keys`.
#[utoipa::path(
    post, path = "/v1/keys", tag = "account", operation_id = "createKey", request_body = NewKey,
    responses(
        (status = 201, description = "the key, with its token", body = Key),
        (status = 422, description = "the expiry is in the past, or there are too many keys"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it"),
        (status = 504, description = "timed out with an unknown outcome: list the keys, and revoke one whose token you lack"),
        errors::NotPermitted,
    ),
)]
pub(super) async fn create(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let scopes = scopes(&Fields::required("scopes", fields.list("scopes")?)?)?;
    let own_expiry = app.state().keyring.key(trader.session).map(|own| own.expires);
    let expires = fields.time("expireTime", &*app)?.or(own_expiry).unwrap_or_default();
    fields.finish()?;
    let token = new_token();
    let hash = TokenHash::of_token(token.as_bytes());
    let add = OwnedOperation::new(&AddKey { id: app.cl_ord_ids.next(), scopes, expires, token: hash });
    let invalid = Problem::rule("expireTime", Code::InvalidTime, "expireTime must be in the future");
    execute(&app, trader, &add, invalid).await?;
    let key = Key { token: Some(token), ..find(&app, |state| state.keyring.find(hash))? };
    Ok((StatusCode::CREATED, super::json(&key)).into_response())
}

/// Revokes an API key for good. It needs the scope `keys`. The key's open orders stay.
#[utoipa::path(
    delete, path = "/v1/keys/{id}", tag = "account", operation_id = "revokeKey",
    params(("id" = String, Path, description = "the key's id", pattern = "^[0-9]{1,19}$")),
    responses(
        (status = 200, description = "the key is revoked", body = Key),
        (status = 404, description = "the participant has no such key"),
        (status = 503, description = "the exchange cannot be reached, or this node is catching up with it"),
        errors::NotPermitted, errors::OutcomeUnknown,
    ),
)]
pub(super) async fn revoke(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let unknown = Problem::not_found(Code::NotFound, "this participant has no such key");
    let key =
        whole(&id).and_then(|id| u32::try_from(id).ok()).map(SessionId).ok_or_else(|| unknown.clone())?;
    execute(&app, trader, &OwnedOperation::new(&RemoveKey { id: app.cl_ord_ids.next(), key }), unknown)
        .await?;
    Ok(super::json(&find(&app, |_| Some(key))?))
}

/// Executes a key operation, and waits for its events to reach this node. Returns `invalid` if the engine
/// rejects a value as out of range.
async fn execute(
    app: &App,
    trader: Trader,
    operation: &OwnedOperation,
    invalid: Problem,
) -> Result<(), Problem> {
    let forbidden = |detail: &str| Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail);
    if !trader.session.is_key() {
        return Err(forbidden(
            "a key in a web node's file cannot create or revoke keys: ask the exchange for one that can",
        ));
    }
    let report = submit::send(app, trader, operation).await?;
    match (report.result, report.detail) {
        (LedgerResult::Rejected { .. }, Some(RefusalDetail::KeyNotPermitted)) => {
            Err(forbidden("a new key may do no more than the one that creates it, and expire no later"))
        }
        (LedgerResult::Rejected { reason: RejectReason::OutOfRange, .. }, _) => Err(invalid),
        (LedgerResult::Rejected { reason: RejectReason::OpenOrdersLimit, .. }, _) => Err(Problem::rule(
            "scopes",
            Code::Rejected,
            "this participant has as many keys as it may have, or has created 10,000 in a day: revoke some, or ask the exchange",
        )),
        _ => {
            submit::check(app, trader, operation, report).await?;
            AnsweredOrders::wait_until_reflected(app).await;
            Ok(())
        }
    }
}

fn find(app: &App, number: impl FnOnce(&ExchangeState) -> Option<SessionId>) -> Result<Key, Problem> {
    let state = app.state();
    let late = || Problem::not_current(&app.progress, app.clock.now(), "it was done; list the keys later");
    number(&state).and_then(|number| Key::of(&state, number)).ok_or_else(late)
}
