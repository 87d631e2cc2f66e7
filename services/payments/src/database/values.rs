//! Amounts, currencies and states as columns hold them.

use super::{DatabaseError, Row};
use crate::money::{Amount, Currency};
use crate::progress::Progress;

/// The name of a state.
pub(crate) fn name_of<T: PartialEq + Copy>(names: &[(T, &'static str)], value: T) -> &'static str {
    names.iter().find(|(known, _)| *known == value).map_or("", |(_, name)| name)
}

/// The state with this name.
pub(super) fn value_of<T: Copy>(names: &[(T, &'static str)], name: &str) -> Result<T, DatabaseError> {
    let found = names.iter().find(|(_, known)| *known == name);
    found.map(|(value, _)| *value).ok_or_else(|| DatabaseError::Content(format!("unknown state {name:?}")))
}

/// The state in a column.
pub(super) fn state<T: Copy>(
    row: &Row,
    column: usize,
    names: &[(T, &'static str)],
) -> Result<T, DatabaseError> {
    value_of(names, &row.get::<String>(column)?)
}

pub(super) fn amount(text: &str) -> Result<Amount, DatabaseError> {
    Amount::parse(text).map_err(|error| DatabaseError::Content(format!("{text:?}: {error}")))
}

/// The amount in a column; `None` if it has none.
pub(super) fn optional_amount(row: &Row, column: usize) -> Result<Option<Amount>, DatabaseError> {
    row.get::<Option<String>>(column)?.map(|text| amount(&text)).transpose()
}

/// The amount in a column.
pub(super) fn amount_in(row: &Row, column: usize) -> Result<Amount, DatabaseError> {
    amount(&row.get::<String>(column)?)
}

pub(super) fn currency(code: &str) -> Result<Currency, DatabaseError> {
    Currency::from_code(code).ok_or_else(|| DatabaseError::Content(format!("unknown currency {code:?}")))
}

/// The currency in a column.
pub(super) fn currency_in(row: &Row, column: usize) -> Result<Currency, DatabaseError> {
    currency(&row.get::<String>(column)?)
}

/// The columns `failures`, `due_at` and `stopped`, from this one on.
pub(super) fn progress(row: &Row, column: usize) -> Result<Progress, DatabaseError> {
    Ok(Progress { failures: row.get(column)?, due: row.get(column + 1)?, stopped: row.get(column + 2)? })
}
