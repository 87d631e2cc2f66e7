//! Keeps a payment step from being interrupted: renews this process's lease during slow requests, and retries
//! storing the response through short database outages.

use super::App;
use crate::database::{Connection, DatabaseError};
use crate::time::Time;
use std::time::Duration;

/// The lease duration. Another process takes over work whose lease has not been renewed for this long.
pub(super) const LEASE: Duration = Duration::from_secs(10);
/// How often the lease of a slow request is renewed.
const RENEWAL: Duration = Duration::from_secs(3);
/// The pause between two attempts to store the answer to a request.
const PAUSE: Duration = Duration::from_millis(200);

/// Awaits `request`, renewing the lease in the meantime. `sql` must set the lease expiry of row `$1` to `$2`.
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

/// Stores a response, retrying transient database errors for up to one lease duration. Dropping the response
/// would mean repeating the request. `step` builds the transaction for each attempt.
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
