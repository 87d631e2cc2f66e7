//! What keeps a step of a payment together: the lease that reserves it for this process, and patience with the database.

use super::App;
use crate::database::{Connection, DatabaseError};
use crate::time::Time;
use std::time::Duration;

/// Another process takes over what was not renewed for so long.
pub(super) const LEASE: Duration = Duration::from_secs(10);
/// How often the lease of a slow request is renewed.
const RENEWAL: Duration = Duration::from_secs(3);
/// The pause between two attempts to store the answer to a request.
const PAUSE: Duration = Duration::from_millis(200);

/// Waits for the answer to a request, and renews the lease meanwhile. `sql` changes the end of the lease of `$1` to `$2`.
pub(super) async fn renewed<T>(
    app: &App,
    sql: &'static str,
    id: &str,
    request: impl Future<Output = T>,
) -> T {
    let mut request = std::pin::pin!(request);
    loop {
        if let Ok(answer) = tokio::time::timeout(RENEWAL, &mut request).await {
            return answer;
        }
        let (id, until) = (id.to_owned(), app.now().after(LEASE));
        let renew = move |connection: &mut Connection| connection.execute(sql, &[id.into(), until.into()]);
        let renewed: Result<_, DatabaseError> = app.database.run(renew).await;
        if let Err(error) = renewed {
            tracing::debug!("a lease is not renewed: {error}");
        }
    }
}

/// Stores an answer, and waits while the database is down: a lost answer would have to be asked for again. `step` makes
/// the work for each attempt.
pub(super) async fn store<T, W>(app: &App, step: impl Fn(Time) -> W) -> Result<T, DatabaseError>
where
    T: Send + 'static,
    W: FnOnce(&mut Connection) -> Result<T, DatabaseError> + Send + 'static,
{
    let began = app.now();
    loop {
        match app.database.run(step(app.now())).await {
            Err(error) if error.may_pass() && app.now().since(began) < LEASE => {
                tokio::time::sleep(PAUSE).await;
            }
            result => return result,
        }
    }
}
