//! Serves `lockstep balance` and `contract show`, which would otherwise have to replay the log.

use super::Admin;
use crate::api::query::{Query, query};
use crate::api::{Code, Problem, json};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use exchange_messages::AccountName;
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;
use utoipa::ToSchema;

/// What `lockstep balance` or `contract show` prints with `--json`. It includes everything that was acknowledged before the request.
#[derive(Serialize, ToSchema)]
#[schema(value_type = Object)]
pub(super) struct Document(Value);

query! {
    BalanceQuery {
        /// the account's name or number
        account: String,
    }
}

query! {
    ContractsQuery {
        /// only this contract, with its positions
        symbol: Option<String>,
    }
}

/// An operator who has just given a command expects to see its effect.
async fn catch_up(admin: &Admin) -> Result<(), Problem> {
    let app = &admin.app;
    if app.consistent_reads.wait_repeatedly(app).await && !app.state().wallet.is_partial {
        return Ok(());
    }
    let detail =
        "this web node cannot confirm that it has the whole present state: retry, or ask another one";
    Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::NotCurrent, detail))
}

pub(super) async fn balance(
    State(admin): State<Arc<Admin>>,
    Query(BalanceQuery { account }): Query<BalanceQuery>,
) -> Result<Response, Problem> {
    catch_up(&admin).await?;
    let state = admin.app.state();
    let found =
        AccountName::key_of(account.as_bytes()).ok().and_then(|name| state.wallet.find(&state.ledger, name));
    let document = found.and_then(|account| state.account_document(account));
    Ok(json(&Document(
        document.ok_or_else(|| Problem::not_found(Code::UnknownAccount, "there is no such account"))?,
    )))
}

pub(super) async fn contracts(
    State(admin): State<Arc<Admin>>,
    Query(ContractsQuery { symbol }): Query<ContractsQuery>,
) -> Result<Response, Problem> {
    catch_up(&admin).await?;
    let Some(symbol) = symbol else {
        let all: Vec<_> = admin.app.state().ledger.contracts.existing(0).map(|(index, _)| index).collect();
        let contracts = admin
            .app
            .show(&all, |index, state| state.contract_document(state.ledger.contracts.all().get(*index)?));
        return Ok(json(&Document(
            json!({ "contracts": contracts.into_iter().flatten().collect::<Vec<_>>() }),
        )));
    };
    let (contract, records) = {
        let state = admin.app.state();
        let id = state
            .instrument(&symbol)
            .map(|found| found.terms.instrument)
            .filter(|id| !state.ledger.contracts.is_removed(*id));
        let contract = id.and_then(|id| state.contract_document(state.ledger.contracts.get(id)?));
        let contract =
            contract.ok_or_else(|| Problem::not_found(Code::UnknownSymbol, "there is no such contract"))?;
        let own = state.positions.range(..).filter(|((_, (_, instrument)), _)| Some(*instrument) == id);
        (contract, own.map(|(_, record)| *record).collect::<Vec<_>>())
    };
    let positions = admin.app.show(&records, |record, state| {
        let mut position = state.position_document(record)?;
        position["account"] = state.wallet.name(record.account).into();
        Some(position)
    });
    Ok(json(&Document(
        json!({ "contracts": [contract], "positions": positions.into_iter().flatten().collect::<Vec<_>>() }),
    )))
}
