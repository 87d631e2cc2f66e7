//! Records which forms of the staff pages were carried out, so that each counts once and a logout ends its session
//! at every instance.
//!
//! The records are idempotency keys, and expire with those of the API. That is later than any session ends, and a form
//! is valid only in the session that has shown it. Each key contains a newline, which a key in an HTTP header cannot,
//! so a member of staff and a caller with the same name share no keys.

use super::stories::{self, KnownAnswer};
use super::{Connection, DatabaseError};
use crate::time::Time;

/// What a record is about.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Key<'a> {
    /// The form with this id.
    Form(&'a str),
    /// The logout of the session with this id.
    Logout(&'a str),
}

impl Key<'_> {
    fn text(self) -> String {
        match self {
            Self::Form(id) => format!("form\n{id}"),
            Self::Logout(session) => format!("logout\n{session}"),
        }
    }
}

/// The record under a member's key, if there is one.
pub(crate) fn find(
    connection: &mut Connection,
    member: &str,
    key: Key<'_>,
) -> Result<Option<KnownAnswer>, DatabaseError> {
    stories::answer_of(connection, member, &key.text())
}

/// Reserves a form's or a logout's idempotency key. Returns `None` if the key is new, and otherwise the stored outcome
/// of its first use. If a concurrent transaction has reserved the key, this waits until that transaction ends, so a
/// double click gets the outcome of the first click.
pub(crate) fn claim(
    connection: &mut Connection,
    member: &str,
    key: Key<'_>,
    digest: &str,
    now: Time,
) -> Result<Option<KnownAnswer>, DatabaseError> {
    let added = connection.execute(
        "INSERT INTO idempotency_key (caller, idempotency_key, request_digest, status, body, created_at) VALUES ($1, $2, $3, 303, '', $4)
         ON CONFLICT DO NOTHING",
        &[member.into(), key.text().into(), digest.into(), now.into()],
    )?;
    if added > 0 { Ok(None) } else { find(connection, member, key) }
}

/// Stores the result in a record that this transaction has claimed.
pub(crate) fn finish(
    connection: &mut Connection,
    member: &str,
    key: Key<'_>,
    result: &str,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE idempotency_key SET body = $3 WHERE caller = $1 AND idempotency_key = $2",
        &[member.into(), key.text().into(), result.into()],
    )?;
    Ok(())
}
