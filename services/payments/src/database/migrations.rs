//! Schema migrations. A database with any earlier schema version is upgraded when it is opened.

use super::{Connection, DatabaseError, Value};
use std::time::Duration;

/// The statement timeout for migrations, which may have to rewrite the largest table.
const TIME_LIMIT: Duration = Duration::from_secs(6 * 3600);

/// The SQL for each schema version. A released migration must never change.
pub const MIGRATIONS: [&str; 9] = [
    include_str!("1.sql"),
    include_str!("2.sql"),
    include_str!("3.sql"),
    include_str!("4.sql"),
    concat!(
        include_str!("5/payments.sql"),
        include_str!("5/reconciliation.sql"),
        include_str!("5/finance.sql")
    ),
    include_str!("6.sql"),
    include_str!("7.sql"),
    include_str!("8.sql"),
    include_str!("9.sql"),
];

/// Upgrades the schema to the current version, in one transaction.
///
/// # Errors
/// A statement failed, or the schema is from a later release.
pub fn migrate(connection: &mut Connection) -> Result<(), DatabaseError> {
    migrate_to(connection, MIGRATIONS.len())
}

/// Upgrades the schema to `version`.
///
/// # Errors
/// As for [`migrate`].
pub fn migrate_to(connection: &mut Connection, version: usize) -> Result<(), DatabaseError> {
    connection.transaction(|connection| {
        if !connection.is_sqlite() {
            // Serialize instances that start concurrently. This advisory lock key is reserved for migrations.
            connection.batch("SELECT pg_advisory_xact_lock(7061796)")?;
        }
        connection.batch("CREATE TABLE IF NOT EXISTS schema_version (version BIGINT PRIMARY KEY)")?;
        let found = connection.value("SELECT MAX(version) FROM schema_version", &[])?.unwrap_or(0);
        let known = i64::try_from(MIGRATIONS.len()).unwrap_or(i64::MAX);
        if found > known {
            return Err(DatabaseError::TooNew { found, known });
        }
        for (number, sql) in (1_i64..).zip(&MIGRATIONS[..version]) {
            if number > found {
                connection.set_time_limit(TIME_LIMIT)?;
                connection.batch(sql)?;
                connection
                    .execute("INSERT INTO schema_version (version) VALUES ($1)", &[Value::Integer(number)])?;
            }
        }
        Ok(())
    })
}
