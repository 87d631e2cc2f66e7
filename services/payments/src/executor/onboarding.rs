//! Polls the provider for sellers who have finished their onboarding, in case the `account.updated` webhook was
//! lost. The usual catch-up cannot find them: the provider lists accounts only by creation time, and the platform's
//! list of events omits those of connected accounts.

use super::App;
use super::provider_calls::ask_about_account;
use crate::database::{Connection, DatabaseError, connected_accounts};
use crate::provider::{AccountAction, AccountAnswer};
use crate::shop_webhooks::events;

/// The maximum number of accounts polled per hourly check. Each costs one request, and payments need the same rate
/// limit at the provider.
const ACCOUNTS_PER_PASS: u32 = 1_000;

/// Fetches the connected accounts whose onboarding the database records as unfinished. For each that is now
/// finished, updates the database and queues an `account.updated` webhook for the shop.
pub(super) async fn check(app: &App) -> Result<(), DatabaseError> {
    let unfinished =
        |connection: &mut Connection| connected_accounts::unfinished(connection, ACCOUNTS_PER_PASS);
    for token in app.database.run(unfinished).await? {
        match ask_about_account(app, AccountAction::Ask(&token)).await {
            AccountAnswer::Account(connected) if connected.has_details => {
                let now = app.now();
                let tell = move |connection: &mut Connection| {
                    connected_accounts::keep(connection, &connected)?;
                    events::publish_account(
                        connection,
                        &connected,
                        &format!("{} finished", connected.token),
                        now,
                    )
                };
                app.database.run(tell).await?;
            }
            AccountAnswer::Unanswered(_) => break,
            _ => {}
        }
    }
    Ok(())
}
