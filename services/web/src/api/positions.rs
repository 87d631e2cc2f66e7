//! The positions in contracts of an API key's owner.

use super::guard::Trader;
use super::problem::Problem;
use super::query::{Limit, Paging, Query, matching, query, values};
use super::reads::charge_search;
use super::{Format, csv, entry, errors, history_unavailable, instrument_if_given, json};
use crate::app::App;
use crate::contracts::{ClosedPosition, ContractPosition};
use axum::extract::State;
use axum::response::Response;
use exchange_messages::{AccountId, InstrumentId};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use views::contracts::{PositionKey, PositionRecord};
use views::history::{LogKey, MAX_SEARCHED, Page};

/// A page of positions in contracts.
#[derive(Serialize, ToSchema)]
pub(crate) struct ContractPositions {
    /// The open positions, by account.
    pub(crate) positions: Vec<ContractPosition>,
    /// The next page's cursor: pass it as `after`. Null on the last page.
    pub(crate) next: Option<String>,
}

/// A page of closed positions.
#[derive(Serialize, ToSchema)]
pub(crate) struct ClosedPositions {
    /// The newest first.
    positions: Vec<ClosedPosition>,
    /// The next page's cursor: pass it as `before`. Null on the last page.
    next: Option<String>,
}

/// A cursor names the first position of its page, with the account in the upper half.
fn cursor_of(record: &PositionRecord) -> u64 {
    u64::from(record.account.0) << u32::BITS | u64::from(record.instrument.0)
}

fn key_of(cursor: u64) -> PositionKey {
    (AccountId((cursor >> u32::BITS) as u32), InstrumentId(cursor as u32))
}

/// Unlike other cursors, this one can use all 64 bits.
pub(crate) struct PositionCursor(u64);

values! {
    PositionCursor: matching("^[0-9]{1,20}$"), |fields, name| Ok(fields.id(name)?.map(Self));
}

query! {
    PositionsQuery {
        /// only those in this contract
        symbol: Option<String>,
        /// only those of this account
        account: Option<String>,
        /// the maximum number of results
        limit: Limit,
        /// the previous page's `next` cursor
        after: Option<PositionCursor>,
    }
}

/// Lists the open positions in contracts.
#[utoipa::path(
    get, path = "/v1/position", tag = "account", operation_id = "listPositions",
    params(PositionsQuery),
    responses(
        (status = 200, description = "those of all accounts of this key's owner", body = ContractPositions),
        (status = 422, description = "the owner has no such account"),
        errors::UnknownSymbol, errors::CatchingUp,
    ),
)]
pub(super) async fn list(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(PositionsQuery { symbol, account, limit, after }): Query<PositionsQuery>,
) -> Result<Response, Problem> {
    let (limit, first) = (limit.get(), key_of(after.map_or(0, |after| after.0)));
    let (mut records, mut searched, mut next) = (Vec::new(), 0, None);
    {
        let state = app.state();
        let owner = state.ledger.participant_of(trader.session).unwrap_or_default();
        let instrument = instrument_if_given(&state, symbol.as_deref())?;
        let account = account.map(|name| entry::read_account(&state, owner, &name)).transpose()?;
        let all = state.positions_of(owner, first.max((account.unwrap_or_default(), InstrumentId(0))));
        for record in all.take_while(|record| account.is_none_or(|account| account == { record.account })) {
            let is_asked = instrument.is_none_or(|id| id == { record.instrument });
            if is_asked && records.len() == limit || searched == MAX_SEARCHED {
                next = Some(cursor_of(&record).to_string());
                break;
            }
            records.extend(is_asked.then_some(record));
            searched += 1;
        }
    }
    charge_search(&app, trader, searched as u64);
    let positions = app.show(&records, ContractPosition::of).into_iter().flatten().collect();
    Ok(json(&ContractPositions { positions, next }))
}

query! {
    ClosedQuery {
        /// only those in this contract
        symbol: Option<String>,
        paging: Paging,
        /// `csv` for a spreadsheet
        format: Option<Format>,
    }
}

/// Lists what settlements and fills have closed of positions in contracts, with its cost, payment and result.
#[utoipa::path(
    get, path = "/v1/position/closed", tag = "account", operation_id = "listClosedPositions",
    params(ClosedQuery),
    responses(
        (status = 200, description = "those of all accounts of this key's owner, since rules 11", content((ClosedPositions = "application/json"), (String = "text/csv"))),
        errors::UnknownSymbol, errors::CatchingUp,
    ),
)]
pub(super) async fn closed(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(ClosedQuery { symbol, paging, format }): Query<ClosedQuery>,
) -> Result<Response, Problem> {
    let (limit, before) = (paging.limit.of(format), paging.before());
    let (instrument, log) = {
        let state = app.state();
        let owner = state.ledger.participant_of(trader.session).unwrap_or_default();
        (instrument_if_given(&state, symbol.as_deref())?, state.history.log(LogKey::ClosedPositions(owner)))
    };
    let is_asked =
        |record: &views::contracts::ClosedPosition| instrument.is_none_or(|id| id == { record.instrument });
    let page = if log.has_provisional_numbers() {
        Err(views::history::MissingHistory::error())
    } else {
        log.page(before, limit, wire::Nanos(0), &is_asked, &|_, _| false)
    };
    let Page { records, next } = page.map_err(|error| history_unavailable(&error))?;
    charge_search(&app, trader, log.records_read());
    let positions: Vec<_> = app.show(&records, ClosedPosition::of).into_iter().flatten().collect();
    let next = next.map(|next| next.to_string());
    Ok(match format.unwrap_or_default() {
        Format::Json => json(&ClosedPositions { positions, next }),
        Format::Csv => csv::response("positions", &ClosedPosition::COLUMNS, &positions, next),
    })
}
