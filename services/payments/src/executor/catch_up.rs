//! Reads what the provider has done without this service knowing it: an older backup of the database may have been
//! restored, and without this, buyers could be charged again for what it lacks.

use super::{App, BANK, DEBTS, FEES, HELD, receive, send};
use crate::database::{Connection, DatabaseError, checkouts, stories};
use crate::pay_in::Input;
use crate::provider::{Event, Listing};
use crate::time::Time;
use crate::wallet::WalletAnswer;
use std::time::Duration;

/// A database of an earlier release does not say up to when the pages are read. Then they are read from so long before its
/// newest entry on.
const UNKNOWN_READING: Duration = Duration::from_secs(24 * 3600);
/// Pay-outs and disputes are few. Their webhooks may have been lost for so long.
const MONEY_OUT_OVERLAP: Duration = Duration::from_secs(24 * 3600);

/// Opens the accounts of the service, reads what the provider did since the time up to which it is known, and returns the
/// new one.
pub(super) async fn prepare(app: &App) -> Result<Time, String> {
    for account in [&*app.clearing(), FEES, BANK, DEBTS, HELD] {
        match app.wallet.open_account(account).await {
            WalletAnswer::Done => {}
            WalletAnswer::Refused(reason) | WalletAnswer::Unanswered { reason, .. } => {
                return Err(format!("the wallet does not open the account {account}: {reason}"));
            }
        }
    }
    let (provider, now) = (app.provider_name.clone(), app.now());
    let read_until = move |connection: &mut Connection| {
        let known = stories::read_until(connection, &provider)?;
        let newest = stories::newest_request(connection)?;
        Ok(known.unwrap_or_else(|| newest.unwrap_or(now).before(UNKNOWN_READING)))
    };
    let since = app.database.run(read_until).await.map_err(|error: DatabaseError| error.to_string())?;
    let found = read_listing(app, Listing::Pages, since).await?;
    tracing::info!(pages = found, %since, "the provider's pages are read: payments go on");
    list_money_out(app, since).await;
    note_reading(app, Time(0), now).await;
    Ok(now)
}

/// Notes in the database that it has all that the provider did before a time, and returns up to when that is certain.
/// `None` if an older backup was restored since the `last` note: it has the time of the backup.
pub(super) async fn note_reading(app: &App, last: Time, until: Time) -> Option<Time> {
    let provider = app.provider_name.clone();
    let note = move |connection: &mut Connection| stories::set_read_until(connection, &provider, last, until);
    match app.database.run::<_, DatabaseError>(note).await {
        Ok(true) => Some(until),
        Ok(false) => None,
        Err(error) => {
            tracing::warn!("the next start reads more of the provider's pages: {error}");
            Some(last)
        }
    }
}

/// Reads disputes and pay-outs since some time. The key of a service that has neither may lack the permission.
pub(super) async fn list_money_out(app: &App, since: Time) {
    for listing in [Listing::PayOuts, Listing::Disputes] {
        if let Err(reason) = read_listing(app, listing, since.before(MONEY_OUT_OVERLAP)).await {
            tracing::warn!(?listing, "the provider does not list them: {reason}");
        }
    }
}

/// Whether the database has this page, in this state or a later one. That is so for nearly all of them, and a start must
/// not take minutes for it.
fn is_known(connection: &mut Connection, event: &Event) -> Result<bool, DatabaseError> {
    let (Some(id), Some(Input::Session(page))) = (&event.checkout, &event.input) else { return Ok(false) };
    let checkout = checkouts::load(connection, id)?;
    let mut known = checkout.iter().flat_map(|checkout| &checkout.sessions);
    Ok(known.any(|known| known.token.as_ref() == Some(&page.token) && known.state >= page.state))
}

/// Reads what the provider has done since some time, and returns how much it was.
async fn read_listing(app: &App, listing: Listing, since: Time) -> Result<usize, String> {
    let (mut after, mut found) = (None, 0);
    let now = app.now();
    loop {
        let response = send(app, &app.provider.sweep(listing, since, after.as_deref())).await?;
        let sweep = app.provider.read_sweep(listing, &response);
        let sweep = sweep.ok_or_else(|| {
            let body = String::from_utf8_lossy(&response.body).chars().take(300).collect::<String>();
            format!("the provider answers {} {body}", response.status)
        })?;
        found += sweep.events.len();
        let (clearing, provider) = (app.clearing(), app.provider_name.clone());
        let store = move |connection: &mut Connection| {
            // What belongs to no known checkout is kept until the shop sends its request again.
            for (event, content) in &sweep.events {
                if !is_known(connection, event)? {
                    receive(connection, &provider, event, content, &clearing, now)?;
                }
            }
            Ok::<_, DatabaseError>(())
        };
        app.database.run(store).await.map_err(|error| error.to_string())?;
        after = sweep.next;
        if after.is_none() {
            return Ok(found);
        }
    }
}
