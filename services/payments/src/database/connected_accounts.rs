//! Which account at the provider belongs to which seller. Its state is not stored: the provider is asked for it.

use super::{Connection, DatabaseError};
use crate::provider::ConnectedAccount;

/// The provider's id of a seller's connected account.
///
/// # Errors
/// The database refuses it.
pub fn token_of(connection: &mut Connection, account: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT provider_token FROM connected_account WHERE account = $1", &[account.into()])
}

/// The generation of the connected account that would replace a seller's present one.
///
/// # Errors
/// The database rejects it.
pub fn next_generation(connection: &mut Connection, account: &str) -> Result<u32, DatabaseError> {
    let sql = "SELECT generation + 1 FROM connected_account WHERE account = $1";
    Ok(connection.value(sql, &[account.into()])?.unwrap_or_default())
}

/// The seller whose connected account has this id, and the caller who onboarded it.
///
/// # Errors
/// The database refuses it.
pub fn owner_of(
    connection: &mut Connection,
    token: &str,
) -> Result<Option<(String, Option<String>)>, DatabaseError> {
    let row = connection.query_one(
        "SELECT account, caller FROM connected_account WHERE provider_token = $1",
        &[token.into()],
    )?;
    row.map(|row| Ok((row.get("account")?, row.get("caller")?))).transpose()
}

/// Keeps a connected account that this installation created. The latest generation counts. A lost answer may have left a
/// seller with two of it: the first one whose form was finished counts, and until then the first one known.
///
/// # Errors
/// The database refuses it.
pub fn keep(connection: &mut Connection, connected: &ConnectedAccount) -> Result<(), DatabaseError> {
    let Some(account) = &connected.account else { return Ok(()) };
    connection.execute(
        "INSERT INTO connected_account (account, provider_token, has_details, generation) VALUES ($1, $2, $3, $4) ON CONFLICT (account)
         DO UPDATE SET provider_token = excluded.provider_token, has_details = excluded.has_details, generation = excluded.generation
         WHERE excluded.generation > connected_account.generation
         OR (excluded.generation = connected_account.generation AND excluded.has_details AND NOT connected_account.has_details)",
        &[account.into(), (&connected.token).into(), connected.has_details.into(), connected.generation.into()],
    )?;
    Ok(())
}

/// Notes who has onboarded a seller, if it is not known.
///
/// # Errors
/// The database refuses it.
pub fn assign(connection: &mut Connection, account: &str, caller: &str) -> Result<(), DatabaseError> {
    let sql = "UPDATE connected_account SET caller = $2 WHERE account = $1 AND caller IS NULL";
    connection.execute(sql, &[account.into(), caller.into()])?;
    Ok(())
}
