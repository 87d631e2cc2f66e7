//! The money, positions and executions of an API key's owner.

use super::errors;
use super::guard::Trader;
use super::list_cursor::List;
use super::problem::Problem;
use super::query::{Period, Query, TwoWayPaging, matching, named, query, values};
use super::reads::charge_search;
use super::{Cursor, Format, csv, history_unavailable, instrument_if_given, json};
use crate::app::App;
use crate::json::{Fill, Movement, MovementType, amount};
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use exchange_messages::{AccountId, Money, OrderId, ParticipantId};
use serde::Serialize;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use views::history::{
    AccountMovement, HistoricExecution, LogKey, LogView, MissingHistory, MovementKind, Owner, Page,
};
use views::wallet::Statement;
use wire::Nanos;

/// Executions.
#[derive(Serialize, ToSchema)]
pub(crate) struct Executions {
    /// One execution for each side of a trade that belongs to this key or its participant.
    pub(crate) executions: Vec<Fill>,
    /// The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    pub(crate) next: Option<String>,
}

/// The accounts and fee tier of the key's owner.
#[derive(Serialize, ToSchema)]
pub(crate) struct Holdings {
    /// The accounts that are numbered or have traded. The first is the default for orders.
    pub(crate) accounts: Vec<Account>,
    /// The owner's tier in the `feeTiers` of every instrument.
    #[serde(rename = "feeTier")]
    pub(crate) fee_tier: u8,
}

/// One account.
#[derive(Serialize, ToSchema)]
pub(crate) struct Account {
    /// The account's name, or its number if it has no name.
    pub(crate) id: String,
    /// The balance in each currency.
    pub(crate) balances: Vec<Balance>,
    /// The position in each instrument.
    pub(crate) positions: Vec<Position>,
}

/// Money in one currency.
#[derive(Serialize, ToSchema)]
pub(crate) struct Balance {
    /// The currency code.
    pub(crate) currency: String,
    /// The amount available to spend.
    #[schema(format = "decimal")]
    pub(crate) available: String,
    /// The amount reserved for open orders and holds.
    #[schema(format = "decimal")]
    pub(crate) withheld: String,
}

/// Shares of one instrument.
#[derive(Serialize, ToSchema)]
pub(crate) struct Position {
    /// The instrument's symbol.
    pub(crate) symbol: String,
    /// The quantity held, including reserved shares. Negative for a short position.
    #[schema(format = "decimal")]
    pub(crate) quantity: String,
    /// The quantity reserved for open orders.
    #[schema(format = "decimal")]
    pub(crate) withheld: String,
}

/// A page of changes to balances and positions.
#[derive(Serialize, ToSchema)]
pub(crate) struct Movements {
    /// The changes.
    pub(crate) movements: Vec<Movement>,
    /// The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    pub(crate) next: Option<String>,
}

query! {
    ExecutionsQuery {
        /// only those of this symbol
        symbol: Option<String>,
        /// only those of this order
        order as "orderId": Option<u64>,
        period: Period,
        page: TwoWayPaging,
        /// the response format; default `json`
        format: Option<Format>,
    }
}

/// Lists executions, of any day.
#[utoipa::path(
    get, path = "/v1/execution", tag = "account", operation_id = "listExecutions",
    params(ExecutionsQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", content((Executions = "application/json"), (String = "text/csv"))),
        errors::UnknownSymbol, errors::CursorLost, errors::InvalidTimes, errors::CatchingUp,
    ),
)]
pub(super) async fn executions(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(query): Query<ExecutionsQuery>,
) -> Result<Response, Problem> {
    List::Executions(Owner::Key(trader.session))
        .check_cursor(&app, trader, &headers, query.page.cursor()?)
        .await?;
    executions_of(&app, trader, Owner::Key(trader.session), query)
}

/// The page of an owner's executions that a query asks for.
pub(super) fn executions_of(
    app: &App,
    trader: Trader,
    owner: Owner,
    ExecutionsQuery { symbol, order, period, page, format }: ExecutionsQuery,
) -> Result<Response, Problem> {
    const COLUMNS: [&str; 11] = [
        "id",
        "orderId",
        "time",
        "symbol",
        "side",
        "orderType",
        "price",
        "quantity",
        "fee",
        "maker",
        "state",
    ];
    let (order, period) = (order.map(OrderId), period.range(app)?);
    let (limit, cursor) = (page.paging.limit.of(format), page.cursor()?);
    let (instrument, log) = {
        let state = app.state();
        let log = state.history.log::<HistoricExecution>(LogKey::Executions(owner));
        (instrument_if_given(&state, symbol.as_deref())?, log)
    };
    let is_asked = |execution: &HistoricExecution| {
        instrument.is_none_or(|id| { execution.instrument } == id)
            && order.is_none_or(|id| { execution.order } == id)
    };
    // In a self-trade, both executions belong to this owner. Keep them on the same page.
    let is_same_trade = |a: &HistoricExecution, b: &HistoricExecution| { a.trade } == { b.trade };
    let page = || match cursor {
        Cursor::Before(before) => {
            let below = log.partition_point(&|it| { it.at } >= period.end)?.min(before);
            log.page(below, limit, period.start, &is_asked, &is_same_trade)
        }
        Cursor::After(after) => {
            let from = log.partition_point(&|it| { it.trade }.0 > after && { it.at } >= period.start)?;
            let page = log.page_forward(from, limit, period.end, &is_asked, &is_same_trade)?;
            let last = page.next.map(|next| log.get(next - 1)).transpose()?.flatten();
            Ok(Page { next: last.map(|last| { last.trade }.0), ..page })
        }
    };
    let Page { records, next } = page().map_err(|error| history_unavailable(&error))?;
    charge_search(app, trader, log.records_read());
    let executions = app.show(&records, |(_, record), state| Fill::of_record(record, state));
    Ok(match format.unwrap_or_default() {
        Format::Json => json(&Executions { executions, next: next.map(|next| next.to_string()) }),
        Format::Csv => csv::response("executions", &COLUMNS, &executions, next.map(|next| next.to_string())),
    })
}

/// The value `all` of the parameter `include`.
#[derive(Clone, Copy)]
pub(crate) struct All;

const MOVEMENT_TYPES: [(&str, MovementKind); 7] = [
    ("deposit", MovementKind::Deposit),
    ("withdrawal", MovementKind::Withdrawal),
    ("trade", MovementKind::Trade),
    ("fee", MovementKind::Fee),
    ("correction", MovementKind::Correction),
    ("transfer", MovementKind::Transfer),
    ("settlement", MovementKind::Settlement),
];

values! {
    All: matching("^all$"), |fields, name| fields.word(name, &[("all", Self)]);
    MovementKind: named::<MovementType>(), |fields, name| fields.word(name, &MOVEMENT_TYPES);
}

query! {
    MovementsQuery {
        /// only those of this type
        kind as "type": Option<MovementKind>,
        /// if the owner has numbered accounts, `all` adds the accounts opened by name, and uses different ids and cursors
        include: Option<All>,
        period: Period,
        page: TwoWayPaging,
        /// the response format; default `json`
        format: Option<Format>,
    }
}

/// Lists deposits, withdrawals, transfers, trades, fees and settlements, of any day.
#[utoipa::path(
    get, path = "/v1/movement", tag = "account", operation_id = "listMovements",
    params(MovementsQuery),
    responses(
        (status = 200, description = "the newest first; with `after` the oldest", content((Movements = "application/json"), (String = "text/csv"))),
        errors::CursorLost, errors::InvalidTimes, errors::CatchingUp,
    ),
)]
pub(super) async fn movements(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    Query(query): Query<MovementsQuery>,
) -> Result<Response, Problem> {
    let owner = app.state().ledger.participant_of(trader.session).unwrap_or_default();
    List::Movements { owner, has_all: query.include.is_some() }
        .check_cursor(&app, trader, &headers, query.page.cursor()?)
        .await?;
    movements_of(&app, Some(trader), owner, query)
}

/// Serves a page of a participant's movements. For an operator, `trader` is `None` and all accounts are
/// included.
pub(crate) fn movements_of(
    app: &App,
    trader: Option<Trader>,
    owner: ParticipantId,
    MovementsQuery { kind, include, period, page, format }: MovementsQuery,
) -> Result<Response, Problem> {
    const COLUMNS: [&str; 9] =
        ["id", "time", "account", "type", "asset", "amount", "balance", "tradeId", "symbol"];
    let (period, has_all) = (period.range(app)?, include.is_some() || trader.is_none());
    let (limit, cursor) = (page.paging.limit.of(format), page.cursor()?);
    let state = app.state();
    let (page, searched) = if lists_statement(&state, owner, has_all) {
        let statement = Statement::of(&state.history, owner, true);
        drop(state);
        (statement.movements(cursor, &period, limit, kind), statement.records_read())
    } else {
        let log = state.history.log(LogKey::Movements(owner));
        drop(state);
        (numbered_movements(&log, cursor, &period, limit, kind), log.records_read())
    };
    let Page { records, next } = page.map_err(|error| history_unavailable(&error))?;
    charge_search(app, trader, searched);
    let movements = app.show(&records, |(id, record), state| Movement::of(*id, record, state));
    Ok(match format.unwrap_or_default() {
        Format::Json => json(&Movements { movements, next: next.map(|next| next.to_string()) }),
        Format::Csv => csv::response("movements", &COLUMNS, &movements, next.map(|next| next.to_string())),
    })
}

/// Chooses the source for listing a participant's balance changes ("movements"). Returns true for its
/// statement, which covers all its accounts, and false for the history log that covers only its configured
/// (numbered) accounts. The two sources have different cursors.
pub(super) fn lists_statement(state: &ExchangeState, owner: ParticipantId, has_all: bool) -> bool {
    let first = state.ledger.trading_accounts(owner).next();
    has_all || first.is_none_or(|first| state.ledger.owner_of(first).is_none())
}

/// A page of movements in the configured (numbered) accounts only. A movement's id is its record index plus
/// one.
fn numbered_movements(
    log: &LogView<AccountMovement>,
    cursor: Cursor,
    period: &Range<Nanos>,
    limit: usize,
    kind: Option<MovementKind>,
) -> io::Result<Page<AccountMovement>> {
    if log.has_provisional_numbers() {
        return Err(MissingHistory::error());
    }
    let is_asked = |movement: &AccountMovement| kind.is_none_or(|kind| movement.kind == kind);
    let mut page = match cursor {
        Cursor::Before(before) => {
            let below = log.partition_point(&|it| { it.at } >= period.end)?.min(before);
            log.page(below, limit, period.start, &is_asked, &|_, _| false)?
        }
        Cursor::After(after) => {
            let from = log.partition_point(&|it| { it.at } >= period.start)?.max(after);
            log.page_forward(from, limit, period.end, &is_asked, &|_, _| false)?
        }
    };
    page.records.iter_mut().for_each(|(number, _)| *number += 1);
    Ok(page)
}

/// Shows balances and positions.
#[utoipa::path(
    get, path = "/v1/account", tag = "account", operation_id = "getAccount",
    responses(
        (status = 200, description = "all accounts of this key's owner", body = Holdings),
        errors::CatchingUp,
    ),
)]
pub(super) async fn holdings(State(app): State<Arc<App>>, trader: Trader) -> Response {
    let holdings = {
        let state = app.state();
        let owner = state.ledger.participant_of(trader.session).unwrap_or_default();
        let first = state.default_account(owner);
        let others = state.ledger.trading_accounts(owner).filter(|account| Some(*account) != first);
        let accounts = first.into_iter().chain(others).map(|account| of_account(&state, account)).collect();
        Holdings { accounts, fee_tier: state.ledger.markets.tier(owner) }
    };
    json(&holdings)
}

pub(crate) fn of_account(state: &ExchangeState, account: AccountId) -> Account {
    let balance = |(currency, Money(available), Money(withheld))| {
        let known = state.ledger.currency(currency)?;
        let (available, withheld) = (amount(available, known.decimals), amount(withheld, known.decimals));
        Some(Balance { currency: known.code.to_string(), available, withheld })
    };
    let position = |(instrument, has): (_, i128)| {
        let (symbol, decimals) = crate::json::names(state, instrument);
        let withheld = state.withheld_shares(account, instrument);
        Position { symbol, quantity: decimals.shares_text(has), withheld: decimals.shares_text(withheld) }
    };
    Account {
        id: state.wallet.name(account),
        balances: state.balances(account).into_iter().filter_map(balance).collect(),
        positions: state.ledger.shares_of(account).map(position).collect(),
    }
}
