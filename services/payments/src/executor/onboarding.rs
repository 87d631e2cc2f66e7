//! Makes up for lost webhooks about sellers who have finished their onboarding. The provider's lists cannot: it lists
//! accounts by their creation, and has their events only under each account.

use super::App;
use super::provider_calls::ask_about_account;
use crate::database::{Connection, DatabaseError, connected_accounts};
use crate::provider::{AccountAction, AccountAnswer};
use crate::shop_webhooks::events;

/// The most accounts in one pass, which shares the provider's rate limit with payments.
const ACCOUNTS_PER_PASS: u32 = 1_000;

/// Asks the provider about the accounts that were unfinished, and tells the shops of those that no longer are.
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
