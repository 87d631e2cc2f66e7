//! What distinguishes this installation from others.

use super::{Connection, DatabaseError};
use crate::ids::uuid_of;
use crate::links::Links;
use crate::time::Time;

/// The mark of this installation at a provider, and its links for buyers. The first mark is derived from the service's address, so
/// that a database that is restored from any backup gets the same one; it stays when the address changes.
pub(crate) fn load(
    connection: &mut Connection,
    provider: &str,
    url: &str,
    new_key: &str,
    now: Time,
) -> Result<(String, Links), DatabaseError> {
    let row = connection.query_one(
        "INSERT INTO installation (provider, mark, link_key, link_key_since) VALUES ($1, $2, $3, $4) ON CONFLICT (provider) DO UPDATE
         SET link_key = COALESCE(installation.link_key, excluded.link_key),
         link_key_since = COALESCE(installation.link_key_since, excluded.link_key_since) RETURNING mark, link_key, link_key_since",
        &[provider.into(), uuid_of(&["installation", provider, url]).into(), new_key.into(), now.into()],
    )?;
    let row = row.ok_or_else(|| DatabaseError::Content("the table installation takes no row".to_owned()))?;
    let links = Links::new(url.to_owned(), &row.get::<String>("link_key")?, row.get("link_key_since")?);
    Ok((row.get("mark")?, links))
}
