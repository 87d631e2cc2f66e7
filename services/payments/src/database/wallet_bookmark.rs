//! Stores how far the wallet's postings have been read, and to which history that position belongs.

use super::mismatches::{self, RestoreMismatch};
use super::{Connection, DatabaseError};
use crate::ids::uuid_of;
use crate::time::Time;
use crate::wallet::postings::Cursor;
use std::time::Duration;

/// The first reading begins this long before the database's last step, because the cluster has its own clock.
const CLOCK_DIFFERENCE: Duration = Duration::from_secs(24 * 3600);

/// The stored cursor.
#[derive(Clone, Debug)]
pub(crate) struct Bookmark {
    /// It counts how often the bookmark was moved back. What a process has read in an earlier generation may
    /// belong to a lost history, and is not stored.
    pub(crate) generation: i64,
    pub(crate) cursor: Cursor,
}

pub(crate) fn load(connection: &mut Connection) -> Result<Bookmark, DatabaseError> {
    let row = connection
        .query_one("SELECT generation, wallet_position, history, since FROM wallet_bookmark", &[])?;
    let row =
        row.ok_or_else(|| DatabaseError::Content("the table wallet_bookmark lacks its row".to_owned()))?;
    let since = row.get::<Option<Time>>("since")?.map(|since| since.before(CLOCK_DIFFERENCE));
    let cursor = Cursor { position: row.get("wallet_position")?, history: row.get("history")?, since };
    Ok(Bookmark { generation: row.get("generation")?, cursor })
}

/// Moves the bookmark forwards, unless another process has read further. Returns `false` if the bookmark was
/// moved back in the meantime.
pub(crate) fn advance(connection: &mut Connection, reached: &Bookmark) -> Result<bool, DatabaseError> {
    let changed = connection.execute(
        "UPDATE wallet_bookmark SET history = CASE WHEN wallet_position <= $2 THEN $3 ELSE history END,
         wallet_position = CASE WHEN wallet_position <= $2 THEN $2 ELSE wallet_position END WHERE generation = $1",
        &[reached.generation.into(), reached.cursor.position.into(), reached.cursor.history.clone().into()],
    )?;
    Ok(changed > 0)
}

/// Records a sign that the wallet or the database has gone back. If both have, they agree with each other, and only
/// the provider knows what was paid since.
pub(crate) fn suspect_restore(connection: &mut Connection, now: Time) -> Result<(), DatabaseError> {
    connection.execute("UPDATE wallet_bookmark SET restore_suspected_at = $1", &[now.into()]).map(drop)
}

/// The time of the last call of [`suspect_restore`], by any process.
pub(crate) fn restore_suspected_at(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value("SELECT restore_suspected_at FROM wallet_bookmark", &[])
}

/// Moves the bookmark back to `position`, unless another process has already done so. If the wallet `has_lost`
/// the end of its log, this also discards the checkpoints of the nightly comparison that lie beyond it.
pub(crate) fn rewind(
    connection: &mut Connection,
    from: &Bookmark,
    position: i64,
    has_lost: bool,
    now: Time,
) -> Result<(), DatabaseError> {
    let changed = connection.execute(
        "UPDATE wallet_bookmark SET generation = generation + 1, wallet_position = $2, history = NULL WHERE generation = $1",
        &[from.generation.into(), position.into()],
    )?;
    if changed > 0 && has_lost {
        connection.execute("DELETE FROM comparison WHERE wallet_position > $1", &[position.into()])?;
        suspect_restore(connection, now)?;
    }
    Ok(())
}

/// Continues at `earliest`, because the wallet has removed the postings before it. If reading had already
/// begun, the gap may hide forgotten operations, and becomes a mismatch.
pub(crate) fn skip_to(
    connection: &mut Connection,
    from: &Bookmark,
    earliest: Time,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE wallet_bookmark SET generation = generation + 1, wallet_position = 0, history = NULL, since = $2 WHERE generation = $1",
        &[from.generation.into(), earliest.after(CLOCK_DIFFERENCE).into()],
    )?;
    let currency =
        connection.value("SELECT currency FROM ledger_entry ORDER BY booked_at DESC LIMIT 1", &[])?;
    let Some(currency) = currency.filter(|_| from.cursor.position > 0) else { return Ok(()) };
    let explanation = format!(
        "the wallet has removed its postings before {earliest}, and this database had not read them all. If the service was only stopped, close this. If the database was restored, first repeat what staff decided between its backup and that time"
    );
    let id = uuid_of(&["removed postings", &from.cursor.position.to_string()]);
    let gap = RestoreMismatch {
        id: &id,
        reference: "wallet",
        at: earliest,
        currency,
        amounts: [None; 2],
        explanation,
    };
    mismatches::raise_after_restore(connection, &gap, now)
}
