//! Reads the statement of an account from `ledger_entry`, a page at a time.

use super::{Connection, DatabaseError, Row, Value};
use crate::account_statement::output::{Format, Page};
use crate::account_statement::{self, Balances, Entry, InvalidField, Line, Request, Totals};
use crate::money::{Amount, Currency};
use crate::time::Time;

pub(crate) const DEFAULT_PAGE_ENTRIES: u32 = 100;
pub(crate) const MAX_PAGE_ENTRIES: u32 = 1000;

/// Why a statement could not be produced.
#[derive(Debug, thiserror::Error)]
pub enum StatementError {
    /// A parameter is missing or wrong.
    #[error(transparent)]
    Invalid(#[from] InvalidField),
    /// The database has failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
}

/// The parameters of a statement as a user has typed them. Each may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize, utoipa::IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Parameters {
    /// Required unless the account has used exactly one currency.
    #[param(value_type = Option<crate::api::values::Currency>)]
    pub currency: String,
    /// The first day, in UTC. Default: the first of the month of `until`.
    #[param(format = Date)]
    pub from: String,
    /// The last day, in UTC. Default: today.
    #[param(format = Date)]
    pub until: String,
    /// Ledger entries per page. An entry can have two lines.
    #[param(value_type = Option<i32>, minimum = 1, maximum = 1000, default = 100)]
    pub limit: String,
    /// The `next` of the previous page.
    pub after: String,
}

/// Expands to three queries for the entries of account `$1`: as the credit account, the debit account, and
/// `on_behalf_of`. Each query has an index, and their results are disjoint.
macro_rules! queries {
    ($columns:literal, $rest:literal) => {
        [
            concat!(
                "SELECT ",
                $columns,
                " FROM ledger_entry WHERE credit_account = $1 AND debit_account <> $1 ",
                $rest
            ),
            concat!(
                "SELECT ",
                $columns,
                " FROM ledger_entry WHERE debit_account = $1 AND credit_account <> $1 ",
                $rest
            ),
            concat!("SELECT ", $columns, " FROM ledger_entry WHERE on_behalf_of = $1 ", $rest),
        ]
    };
}

fn query_all(
    connection: &mut Connection,
    queries: [&'static str; 3],
    parameters: &[Value],
) -> Result<Vec<Row>, DatabaseError> {
    let mut rows = Vec::new();
    for query in queries {
        rows.extend(connection.query(query, parameters)?);
    }
    Ok(rows)
}

/// The currencies in which an account has entries.
///
/// # Errors
/// A query fails.
pub fn currencies(connection: &mut Connection, account: &str) -> Result<Vec<Currency>, DatabaseError> {
    let rows = query_all(connection, queries!("DISTINCT currency", ""), &[account.into()])?;
    let mut found = rows.iter().map(|row| row.get("currency")).collect::<Result<Vec<Currency>, _>>()?;
    found.sort_by(|a, b| a.code().cmp(b.code()));
    found.dedup();
    Ok(found)
}

/// Validates the parameters and fills in their defaults.
///
/// # Errors
/// A parameter is invalid, or a query failed.
pub fn request(
    connection: &mut Connection,
    account: &str,
    parameters: &Parameters,
    now: Time,
) -> Result<Request, StatementError> {
    let invalid = |field, problem: String| InvalidField { field, problem };
    if account.is_empty() || account.contains(char::is_control) {
        return Err(invalid("account", "name an account".to_owned()).into());
    }
    let currency = if parameters.currency.is_empty() {
        match &currencies(connection, account)?[..] {
            [only] => Ok(*only),
            [] => Err(invalid(
                "currency",
                format!("{account} has no payments: check the name, or name a currency"),
            )),
            several => {
                let codes: Vec<&str> = several.iter().map(Currency::code).collect();
                Err(invalid("currency", format!("name one of {}", codes.join(", "))))
            }
        }
    } else {
        Currency::from_code(&parameters.currency.to_uppercase())
            .ok_or_else(|| invalid("currency", "write a code of ISO 4217, such as EUR".to_owned()))
    };
    Ok(Request::new(account, currency?, &parameters.from, &parameters.until, now.date())?)
}

/// Adds the entries of `[start, end)` to opening balances. The database sums them, so that few rows come
/// back.
fn totals(
    connection: &mut Connection,
    request: &Request,
    opening: Balances,
    [start, end]: [Time; 2],
) -> Result<Totals, DatabaseError> {
    // Amounts are stored as decimal strings, so group them by their number of decimals and sum them as
    // integers. The query must locate the `/` in an entry id and the `.` in an amount. SQLite and PostgreSQL
    // have no common function for that, so it uses `ltrim` to strip the characters before them.
    let queries = queries!(
        "CASE WHEN entry_id LIKE '%/%'
              THEN substr(entry_id, 1, length(entry_id) - length(ltrim(entry_id, 'abcdefghijklmnopqrstuvwxyz0123456789-_')) + 1) ELSE '' END AS kind,
         debit_account, credit_account, CAST(length(ltrim(ltrim(amount, '-0123456789'), '.')) AS BIGINT) AS decimals,
         COALESCE(on_behalf_of <> $1, FALSE) AS is_for_other_seller, CAST(SUM(CAST(replace(amount, '.', '') AS BIGINT)) AS BIGINT) AS units",
        "AND currency = $2 AND confirmed_at >= $3 AND confirmed_at < $4 GROUP BY 1, 2, 3, 4, 5"
    );
    let parameters = [(&request.account).into(), request.currency.code().into(), start.into(), end.into()];
    let entry = |row: &Row| {
        let decimals = usize::try_from(row.get::<u32>("decimals")?).unwrap_or_default();
        let amount = Amount::from_units(row.get("units")?, decimals);
        Ok(Entry {
            id: row.get("kind")?,
            debit: row.get("debit_account")?,
            credit: row.get("credit_account")?,
            amount,
            is_for_other_seller: row.get("is_for_other_seller")?,
            ..Entry::default()
        })
    };
    let rows = query_all(connection, queries, &parameters)?;
    let entries = rows.iter().map(entry).collect::<Result<Vec<_>, DatabaseError>>()?;
    Ok(Totals::new(&request.account, opening, &entries))
}

fn opening(connection: &mut Connection, request: &Request) -> Result<Balances, DatabaseError> {
    Ok(totals(connection, request, Balances::default(), [Time(0), request.start])?.balances)
}

/// The account's earliest ledger entries in `[start, end)`, sorted by time. Credits, debits and entries made
/// on the account's behalf are queried separately, each up to `limit`, so the result can have three times
/// that many.
fn entries(
    connection: &mut Connection,
    request: &Request,
    [start, end]: [Time; 2],
    limit: u32,
) -> Result<Vec<Entry>, DatabaseError> {
    let queries = queries!(
        "entry_id, debit_account, credit_account, amount, confirmed_at, checkout_id, reason, COALESCE(transaction_id, entry_id) AS transaction_id,
         COALESCE(on_behalf_of <> $1, FALSE) AS is_for_other_seller",
        "AND currency = $2 AND confirmed_at >= $3 AND confirmed_at < $4 ORDER BY confirmed_at LIMIT $5"
    );
    let parameters =
        [(&request.account).into(), request.currency.code().into(), start.into(), end.into(), limit.into()];
    let entry = |row: &Row| {
        Ok(Entry {
            id: row.get("entry_id")?,
            debit: row.get("debit_account")?,
            credit: row.get("credit_account")?,
            amount: row.get("amount")?,
            at: row.get("confirmed_at")?,
            checkout: row.get("checkout_id")?,
            reason: row.get("reason")?,
            transaction_id: row.get("transaction_id")?,
            is_for_other_seller: row.get("is_for_other_seller")?,
        })
    };
    let rows = query_all(connection, queries, &parameters)?;
    let mut entries = rows.iter().map(entry).collect::<Result<Vec<_>, DatabaseError>>()?;
    entries.sort_by_key(|entry| entry.at);
    Ok(entries)
}

/// The statement lines for about `limit` entries from `start` on, and the start of the next page. Entries
/// with the same timestamp are never split across pages, so a transfer's entries stay together.
fn lines(
    connection: &mut Connection,
    request: &Request,
    start: Time,
    balances: Balances,
    limit: u32,
) -> Result<(Vec<Line>, Option<Time>), DatabaseError> {
    let mut found = entries(connection, request, [start, request.end], limit + 1)?;
    let mut next = found.get(limit as usize).map(|entry| entry.at);
    found.retain(|entry| next.is_none_or(|next| entry.at < next));
    if let Some(crowded) = next.filter(|_| found.is_empty()) {
        let end = Time(crowded.0 + 1);
        (found, next) = (entries(connection, request, [crowded, end], u32::MAX)?, Some(end));
    }
    Ok((account_statement::lines(&request.account, balances, found), next))
}

/// One page of a statement.
///
/// # Errors
/// A parameter is wrong, or a query fails.
pub fn page(
    connection: &mut Connection,
    account: &str,
    parameters: &Parameters,
    now: Time,
) -> Result<Page, StatementError> {
    let request = request(connection, account, parameters, now)?;
    let Parameters { after, limit, .. } = parameters;
    let limit = if limit.is_empty() { Some(DEFAULT_PAGE_ENTRIES) } else { limit.parse().ok() };
    let limit = limit.filter(|limit| (1..=MAX_PAGE_ENTRIES).contains(limit)).ok_or_else(|| InvalidField {
        field: "limit",
        problem: format!("write a number from 1 to {MAX_PAGE_ENTRIES}"),
    })?;
    let start = if after.is_empty() { Some(request.start) } else { after.parse().ok().map(Time) };
    let start =
        start.filter(|start| (request.start..=request.end).contains(start)).ok_or_else(|| InvalidField {
            field: "after",
            problem: "pass the `next` of the previous page, with the same period".to_owned(),
        })?;
    let opening = opening(connection, &request)?;
    let before = totals(connection, &request, opening, [request.start, start])?.balances;
    let (lines, next) = lines(connection, &request, start, before, limit)?;
    let closing = totals(connection, &request, opening, [request.start, request.end])?;
    Ok(Page { request, opening, closing, lines, next })
}

/// Writes a whole statement in parts of bounded size.
#[derive(Clone, Debug)]
pub struct Export {
    request: Request,
    format: Format,
    progress: Progress,
}

#[derive(Clone, Copy, Debug)]
enum Progress {
    New,
    At(Time, Balances),
    Done,
}

impl Export {
    /// An export that has written nothing yet.
    #[must_use]
    pub fn new(request: Request, format: Format) -> Self {
        Self { request, format, progress: Progress::New }
    }

    /// The next part; `None` after the last one.
    ///
    /// # Errors
    /// A query fails.
    pub fn next_part(&mut self, connection: &mut Connection) -> Result<Option<Vec<u8>>, DatabaseError> {
        let Self { request, format, progress } = self;
        match *progress {
            Progress::New => {
                let balances = opening(connection, request)?;
                *progress = Progress::At(request.start, balances);
                Ok(Some(format.opening(request, balances)))
            }
            Progress::At(start, balances) => {
                let (lines, next) = lines(connection, request, start, balances, MAX_PAGE_ENTRIES)?;
                let balances = lines.last().map_or(balances, |line| line.after);
                let mut part = format.lines(&lines, request.currency);
                if next.is_none() {
                    part.extend(format.closing(request, balances));
                }
                *progress = next.map_or(Progress::Done, |next| Progress::At(next, balances));
                Ok(Some(part))
            }
            Progress::Done => Ok(None),
        }
    }
}
