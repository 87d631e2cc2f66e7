//! Stores a watermark for each of the provider's list endpoints: the time up to which the service has read
//! that list to find activity that it missed.

use super::{Connection, DatabaseError};
use crate::provider::Listing;
use crate::time::Time;
use std::time::Duration;

/// A database from an earlier release does not record how far the provider's lists have been read. Reading
/// then starts this long before the newest entry in any payment's history.
const UNKNOWN_READING: Duration = Duration::from_secs(24 * 3600);

/// The progress of reading one of the provider's lists.
#[derive(Clone, Debug)]
pub(crate) struct Reading {
    /// The watermark: everything that the provider did before this time is known.
    pub(crate) until: Time,
    /// For an unfinished pass, its start time and the id of the last object stored. Lists run from newest to
    /// oldest.
    pub(crate) position: Option<(Time, String)>,
}

/// The key of a list's row in `provider_reading`.
pub(crate) fn key(provider: &str, listing: Listing) -> String {
    if listing == Listing::Pages { provider.to_owned() } else { format!("{provider}/{}", listing.name()) }
}

/// The time of the newest entry in any payment's history.
pub(crate) fn newest_step(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value("SELECT MAX(happened_at) FROM attempt", &[])
}

/// Creates a watermark row for each of the provider's lists that has none. A new row copies the watermark of
/// the checkout sessions, because that one row covered all lists before version 6 of the database schema.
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

/// Advances a list's watermark to `until`. Returns `false` if the stored watermark is earlier than `last`,
/// the value this process saw before, which means that a backup was restored.
pub(crate) fn advance(
    connection: &mut Connection,
    key: &str,
    last: Time,
    until: Time,
) -> Result<bool, DatabaseError> {
    // Never move the watermark backwards, since another instance's clock may be ahead of ours.
    let changed = connection.execute(
        "UPDATE provider_reading SET read_until = CASE WHEN read_until < $3 THEN $3 ELSE read_until END, began_at = NULL, last_object = NULL
         WHERE provider = $1 AND read_until >= $2",
        &[key.into(), last.into(), until.into()],
    )?;
    Ok(changed > 0)
}
