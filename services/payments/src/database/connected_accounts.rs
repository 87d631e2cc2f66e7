//! Maps sellers to their connected accounts at the provider, and records whether each seller has submitted
//! their details (`has_details`). The rest of an account's state is fetched from the provider when needed.

use super::{Connection, DatabaseError};
use crate::pay_out::CONNECTED_ACCOUNT;
use crate::provider::ConnectedAccount;

/// The provider's id of a seller's connected account.
///
/// # Errors
/// A database operation failed.
pub fn token_of(connection: &mut Connection, account: &str) -> Result<Option<String>, DatabaseError> {
    connection.value("SELECT provider_token FROM connected_account WHERE account = $1", &[account.into()])
}

/// The generation number to give a seller's next connected account at the provider. It is zero for the first
/// account, and rises by one each time the account is replaced.
///
/// # Errors
/// A database operation failed.
pub fn next_generation(connection: &mut Connection, account: &str) -> Result<u32, DatabaseError> {
    let sql = "SELECT generation + 1 FROM connected_account WHERE account = $1";
    Ok(connection.value(sql, &[account.into()])?.unwrap_or_default())
}

/// The seller who owns the connected account `token`, and the caller that onboarded the seller.
///
/// # Errors
/// A database operation failed.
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

/// Whether a pay-out from the seller `account` to `destination` would go to the wrong connected account. If
/// the seller has a connected account, every other one is wrong. If the seller has none, those of other
/// sellers are wrong.
pub(crate) fn is_wrong_destination(
    connection: &mut Connection,
    account: &str,
    destination: &str,
) -> Result<bool, DatabaseError> {
    Ok(match token_of(connection, account)? {
        Some(own) => destination.starts_with(CONNECTED_ACCOUNT) && destination != own,
        None => owner_of(connection, destination)?.is_some(),
    })
}

/// Records a connected account that this installation created for a seller. It replaces the seller's stored
/// account if it has a higher generation number, which means that it was created as a replacement.
///
/// A lost response can leave a seller with two accounts of the same generation. The one that was recorded
/// first is kept, unless the other one completes onboarding before it.
///
/// # Errors
/// A database operation failed.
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

/// The provider's ids of up to `limit` accounts whose sellers have not submitted their details. They are chosen at
/// random, so that abandoned ones cannot crowd out the others.
pub(crate) fn unfinished(connection: &mut Connection, limit: u32) -> Result<Vec<String>, DatabaseError> {
    let sql =
        "SELECT provider_token FROM connected_account WHERE has_details = $1 ORDER BY RANDOM() LIMIT $2";
    connection.column(sql, &[false.into(), limit.into()])
}

/// Records the caller that onboarded a seller, unless one is already recorded.
///
/// # Errors
/// A database operation failed.
pub fn assign(connection: &mut Connection, account: &str, caller: &str) -> Result<(), DatabaseError> {
    let sql = "UPDATE connected_account SET caller = $2 WHERE account = $1 AND caller IS NULL";
    connection.execute(sql, &[account.into(), caller.into()])?;
    Ok(())
}
