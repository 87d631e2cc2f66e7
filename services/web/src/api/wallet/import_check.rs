//! Tells an import, for many ids and accounts at once, what it must know to predict a rejection. Asking for each id
//! separately would take as many requests as the import has rows.

use super::answers::{TransferView, WalletAccount, is_owned};
use super::lookup::find_request;
use super::position::{Freshness, with_position};
use super::reads::read_files;
use super::{owner_of, requests};
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::api::query::Query;
use crate::api::{errors, json};
use crate::app::App;
use axum::body::Bytes;
use axum::extract::{RawQuery, State};
use axum::response::Response;
use exchange_messages::ParticipantId;
use exchange_messages::batch::LedgerRights;
use exchange_messages::keys::Scopes;
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::Nanos;

/// The most ids, and the most accounts, in one request.
const MAX_ITEMS: usize = 1_000;
/// The rate limit counts this many ids or accounts as one request.
const ITEMS_PER_REQUEST: usize = 16;

/// The ids and accounts to look up.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImportCheckRequest {
    /// Ids of requests of this key's owner.
    #[schema(max_items = 1000)]
    transaction_ids: Option<Vec<String>>,
    /// Names of accounts.
    #[schema(max_items = 1000)]
    accounts: Option<Vec<String>>,
}

/// What the ledger has of the ids and accounts, and what this key may import.
#[derive(Serialize, ToSchema)]
pub(crate) struct ImportCheck {
    /// The requests whose ids are used.
    transfers: Vec<TransferView>,
    /// The accounts that belong to this key's owner and, if that is a custodian, to others.
    accounts: Vec<WalletAccount>,
    /// The names that belong to other participants.
    taken_names: Vec<String>,
    /// For a custodian, the owner of each of `taken_names`.
    owners: Vec<i64>,
    /// Whether this key may move money between the accounts of others.
    is_custodian: bool,
    /// The start of the open period of the books, in Unix milliseconds; 0 if nothing is closed.
    closed_before: i64,
    /// The time zone of the books.
    time_zone: String,
    /// All currencies.
    currencies: Vec<ImportCurrency>,
    /// The number of this key's owner.
    participant: i64,
    /// Whether the value dates of this key's owner count.
    counts_value_dates: bool,
    /// Whether its value dates count and it may also set a negative `min_balance`.
    may_import_credit: bool,
    /// Whether this key may set limits.
    may_manage: bool,
    /// The number of requests that this key may send in a second.
    rate_limit: i64,
}

/// A currency of the ledger.
#[derive(Serialize, ToSchema)]
struct ImportCurrency {
    /// The currency code.
    code: String,
    /// The number of digits after the decimal point.
    decimals: i64,
}

/// Looks up many ids and accounts before an import. It changes nothing, but needs the scope `transfer`.
#[utoipa::path(
    post, path = "/v1/wallet/import_check", tag = "wallet", operation_id = "checkImport", request_body = ImportCheckRequest,
    params(Freshness),
    responses(
        (status = 200, description = "what the ledger has", body = ImportCheck, headers(("Lockstep-Seq" = String, description = "the response reflects at least this log position"))),
        (status = 410, description = "one of the ids is used, and its request is no longer kept"),
        (status = 422, description = "an id or a name is invalid, or there are too many"),
        errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn check(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(freshness): Query<Freshness>,
    RawQuery(query): RawQuery,
    body: Bytes,
) -> Result<Response, Problem> {
    // The answer shows which names are taken, which otherwise only an attempt to open them does.
    trader.require(Scopes::TRANSFER)?;
    let mut fields = Fields::of_body(&body)?;
    let (ids, names) = (list(&mut fields, "transaction_ids")?, list(&mut fields, "accounts")?);
    fields.finish()?;
    let cost = u32::try_from((ids.len() + names.len()) / ITEMS_PER_REQUEST).unwrap_or(u32::MAX);
    app.requests.charge(app.clock.now(), trader.client(), cost);
    // This read is a POST, and only a GET is made consistent before its handler runs.
    crate::api::consistency::wait(&app, trader, query.as_deref()).await?;
    drop(app.read(trader, freshness.into()).await?);
    let position = app.state().place.outbound;
    let found = read_files(move || Ok(look_up(&app, trader, &ids, &names).map(|found| json(&found)))).await?;
    Ok(with_position(found, position))
}

fn list(fields: &mut Fields, name: &'static str) -> Result<Vec<String>, Problem> {
    let items = fields.list(name)?.unwrap_or_default();
    if items.len() > MAX_ITEMS {
        return Err(Problem::rule(
            name,
            Code::InvalidField,
            format!("{name} has up to {MAX_ITEMS} items: split it"),
        ));
    }
    // The schema cannot state this rule for the items of a list, so breaking it gets 422 and not 400.
    if let Some(Err(problem)) = items.iter().map(|item| requests::id(name, item)).find(Result::is_err) {
        return Err(Problem::rule(name, Code::InvalidField, problem.detail));
    }
    Ok(items)
}

fn look_up(app: &App, trader: Trader, ids: &[String], names: &[String]) -> Result<ImportCheck, Problem> {
    let (owner, mut check) = terms_of(app, trader);
    for id in ids {
        if let Some(known) = find_request(app, owner, requests::id("transaction_ids", id)?)? {
            check.transfers.push(TransferView { transaction_id: id.clone(), ..known.view(app, id)? });
        }
    }
    for name in names {
        let (key, state) = (requests::account("accounts", name)?, app.state());
        match state.wallet.find(&state.ledger, key) {
            Some(account) if is_owned(&state, account, owner) => {
                check.accounts.push(WalletAccount::of(&state, account));
            }
            Some(account) => {
                check.taken_names.push(name.clone());
                if let Some(other) =
                    state.wallet.owner_of(&state.ledger, account).filter(|_| check.is_custodian)
                {
                    check.accounts.push(WalletAccount::of(&state, account));
                    check.owners.push(other.0.into());
                }
            }
            None => {}
        }
    }
    Ok(check)
}

/// The key's owner, and the part of the answer that does not depend on the request.
fn terms_of(app: &App, trader: Trader) -> (ParticipantId, ImportCheck) {
    let state = app.state();
    let owner = owner_of(&state, trader);
    let rights = state.wallet.value_dates.tracker.rights_of(owner);
    let currencies = state.ledger.currencies.values();
    let check = ImportCheck {
        transfers: Vec::new(),
        accounts: Vec::new(),
        taken_names: Vec::new(),
        owners: Vec::new(),
        is_custodian: state.wallet.custodians.contains(&owner)
            && trader.scopes.includes(Scopes::WITHDRAW.with(Scopes::READ)),
        closed_before: { state.books.closed_before }.0.div_ceil(Nanos::MILLI.0).cast_signed(),
        time_zone: state.books.zone_name(),
        currencies: currencies
            .map(|it| ImportCurrency { code: it.code.to_string(), decimals: it.decimals.into() })
            .collect(),
        participant: owner.0.into(),
        counts_value_dates: rights.is_some(),
        may_import_credit: rights.is_some_and(|rights| rights.has(LedgerRights::CREDIT)),
        may_manage: trader.scopes.includes(Scopes::MANAGE),
        rate_limit: app.requests.rate_of(trader.client()).into(),
    };
    (owner, check)
}
