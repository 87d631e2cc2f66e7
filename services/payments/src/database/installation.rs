//! This installation's identity. Its *mark* is an id that it puts in the metadata of objects at the provider,
//! to tell them from those of other programs. Its link key signs the URLs that buyers are sent to.

use super::{Connection, DatabaseError};
use crate::ids::uuid_of;
use crate::links::Links;
use crate::time::Time;

/// Loads or creates this installation's mark (the id that tags its objects at the provider) and the key that
/// signs buyers' links. The mark is initially derived from the service's URL, so a database restored from any
/// backup gets the same one. Once stored, it is kept even if the URL changes.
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
