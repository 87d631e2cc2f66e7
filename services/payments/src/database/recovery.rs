//! What waits for its next attempt goes on at once when an outage is over.

use super::{Connection, DatabaseError};
use crate::time::Time;

/// The next attempt counts as any other one: what fails for a reason of its own is stopped in the end.
const GO_ON: [&str; 4] = [
    "UPDATE payment_event SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE pay_out SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE dispute SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
    "UPDATE debtor SET due_at = $1 WHERE due_at > $1 AND failures > 0 AND stopped IS NULL",
];

/// Makes everything due whose last attempt had no answer, and returns how much it was.
///
/// # Errors
/// The database refuses it.
pub fn go_on(connection: &mut Connection, now: Time) -> Result<u64, DatabaseError> {
    let mut count = 0;
    for sql in GO_ON {
        count += connection.execute(sql, &[now.into()])?;
    }
    Ok(count)
}
