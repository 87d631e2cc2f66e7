//! Conversions between column values and amounts, currencies and states.

use super::{DatabaseError, Row, Value};
use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::sending::Sending;

/// The name of a state.
pub(crate) fn name_of<T: PartialEq + Copy>(names: &[(T, &'static str)], value: T) -> &'static str {
    names.iter().find(|(known, _)| *known == value).map_or("", |(_, name)| name)
}

/// The state with this name.
pub(super) fn value_of<T: Copy>(names: &[(T, &'static str)], name: &str) -> Result<T, DatabaseError> {
    let found = names.iter().find(|(_, known)| *known == name);
    found.map(|(value, _)| *value).ok_or_else(|| DatabaseError::Content(format!("unknown state {name:?}")))
}

pub(super) fn amount(text: &str) -> Result<Amount, DatabaseError> {
    Amount::parse(text).map_err(|error| DatabaseError::Content(format!("{text:?}: {error}")))
}

pub(super) fn currency(code: &str) -> Result<Currency, DatabaseError> {
    Currency::from_code(code).ok_or_else(|| DatabaseError::Content(format!("unknown currency {code:?}")))
}

/// Reads the scheduling columns that pay-outs, disputes and debtors share.
pub(super) fn progress(row: &Row) -> Result<Progress, DatabaseError> {
    Ok(Progress { failures: row.get("failures")?, due: row.get("due_at")?, stopped: row.get("stopped")? })
}

/// Reads the retry and idempotency columns that refunds, pay-outs and reversals share.
pub(super) fn sending(row: &Row) -> Result<Sending, DatabaseError> {
    Ok(Sending {
        key: row.get("key_number")?,
        is_key_spent: row.get("is_key_spent")?,
        open_requests: row.get("sends")?,
        sent_at: row.get("sent_at")?,
        is_absent: row.get("is_unknown")?,
    })
}

/// Appends to `parameters` the values for the columns that [`sending`] reads.
pub(super) fn with_sending(parameters: &[Value], sending: &Sending) -> Vec<Value> {
    let Sending { key, is_key_spent, open_requests, sent_at, is_absent } = *sending;
    [parameters, &[key.into(), is_key_spent.into(), open_requests.into(), sent_at.into(), is_absent.into()]]
        .concat()
}
