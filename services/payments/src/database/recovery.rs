//! Cuts retry backoff short when an outage ends.

use super::{Connection, DatabaseError};
use crate::time::Time;

/// SQL that makes all work that is backing off due at time `$1`. It keeps the failure count, so work that
/// fails for a reason other than the outage is still dead-lettered eventually.
const GO_ON: [&str; 4] = [
    "UPDATE payment_event SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE pay_out SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE dispute SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE debtor SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
];

/// Makes all work that is backing off due now, and returns the number of items affected.
///
/// # Errors
/// A database operation failed.
pub fn go_on(connection: &mut Connection, now: Time) -> Result<u64, DatabaseError> {
    let mut count = 0;
    for sql in GO_ON {
        count += connection.execute(sql, &[now.into()])?;
    }
    Ok(count)
}
