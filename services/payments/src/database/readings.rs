//! How far each of the provider's lists has been read.

use super::{Connection, DatabaseError};
use crate::provider::Listing;
use crate::time::Time;
use std::time::Duration;

/// A database of an earlier release does not say up to when the lists are read. Then they are read from so long before its
/// newest entry.
const UNKNOWN_READING: Duration = Duration::from_secs(24 * 3600);

/// The state of one list.
#[derive(Clone, Debug)]
pub(crate) struct Reading {
    /// All that the provider did before this time is known.
    pub(crate) until: Time,
    /// When an unfinished reading began, and the last object that it has stored. Lists begin with the newest.
    pub(crate) position: Option<(Time, String)>,
}

/// The name of a list's row.
pub(crate) fn key(provider: &str, listing: Listing) -> String {
    if listing == Listing::Pages { provider.to_owned() } else { format!("{provider}/{}", listing.name()) }
}

/// When something was last recorded in a story.
pub(crate) fn newest_step(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value("SELECT MAX(happened_at) FROM attempt", &[])
}

/// Adds the rows that are missing. Before schema 6 the row of the pages stood for all lists.
pub(crate) fn prepare(connection: &mut Connection, provider: &str, now: Time) -> Result<(), DatabaseError> {
    let until = match load(connection, provider)? {
        Some(pages) => pages.until,
        None => newest_step(connection)?.unwrap_or(now).before(UNKNOWN_READING),
    };
    for listing in Listing::ALL {
        let sql =
            "INSERT INTO provider_reading (provider, read_until) VALUES ($1, $2) ON CONFLICT DO NOTHING";
        connection.execute(sql, &[key(provider, listing).into(), until.into()])?;
    }
    Ok(())
}

pub(crate) fn load(connection: &mut Connection, key: &str) -> Result<Option<Reading>, DatabaseError> {
    let sql = "SELECT read_until, began_at, last_object FROM provider_reading WHERE provider = $1";
    let Some(row) = connection.query_one(sql, &[key.into()])? else { return Ok(None) };
    let position = row.get::<Option<Time>>("began_at")?.zip(row.get("last_object")?);
    Ok(Some(Reading { until: row.get("read_until")?, position }))
}

pub(crate) fn set_position(
    connection: &mut Connection,
    key: &str,
    position: Option<(Time, String)>,
) -> Result<(), DatabaseError> {
    let (began, last) = position.unzip();
    let sql = "UPDATE provider_reading SET began_at = $2, last_object = $3 WHERE provider = $1";
    connection.execute(sql, &[key.into(), began.into(), last.into()]).map(drop)
}

/// Notes that all before `until` is known. `false` if the stored time is before `last`, which this process has seen there: then
/// an older backup was restored.
pub(crate) fn advance(
    connection: &mut Connection,
    key: &str,
    last: Time,
    until: Time,
) -> Result<bool, DatabaseError> {
    // Clocks of other instances may be ahead.
    let changed = connection.execute(
        "UPDATE provider_reading SET read_until = CASE WHEN read_until < $3 THEN $3 ELSE read_until END, began_at = NULL, last_object = NULL
         WHERE provider = $1 AND read_until >= $2",
        &[key.into(), last.into(), until.into()],
    )?;
    Ok(changed > 0)
}
