//! Pages through one of the provider's list endpoints, and processes each object as if a webhook had reported
//! it.

use super::{App, leases, receive, send};
use crate::database::readings::{self, Reading};
use crate::database::{Connection, DatabaseError, checkouts};
use crate::pay_in::Input;
use crate::provider::{Event, Listing, Report};
use crate::time::Time;

/// Whether the database already has this refund in the reported state, or this checkout session in that state
/// or a later one. Nearly all listed objects are known, and skipping them keeps startup from taking minutes.
fn is_known(connection: &mut Connection, event: &Event) -> Result<bool, DatabaseError> {
    if let Some(Report::Refund(report)) = &event.report {
        let Some(id) = checkouts::of_payment(connection, &report.payment)? else { return Ok(false) };
        let checkout = checkouts::load(connection, &id)?;
        let mut known = checkout.iter().flat_map(|checkout| &checkout.refunds);
        return Ok(
            known.any(|known| known.token.as_ref() == Some(&report.token) && known.state == report.state)
        );
    }
    let (Some(id), Some(Input::Session(page))) = (&event.checkout, &event.input) else { return Ok(false) };
    let checkout = checkouts::load(connection, id)?;
    let mut known = checkout.iter().flat_map(|checkout| &checkout.sessions);
    Ok(known.any(|known| known.token.as_ref() == Some(&page.token) && known.state >= page.state))
}

/// Reads a provider list from its stored watermark, and returns the new watermark: the time up to which the
/// list has been read.
pub(super) async fn read_missing(app: &App, listing: Listing) -> Result<Time, String> {
    loop {
        let key = readings::key(&app.provider_name, listing);
        let stored = app.database.run(move |connection| readings::load(connection, &key)).await;
        let reading =
            stored.map_err(|error| error.to_string())?.ok_or("the table provider_reading lacks its row")?;
        let is_resumed = reading.position.is_some();
        let until = read(app, listing, reading, true).await?;
        // If this pass resumed an interrupted one, it missed the objects created since that one began. Loop
        // to read those too.
        if !is_resumed {
            return Ok(until);
        }
    }
}

/// Rereads a provider list from `since`, in case webhooks were lost. Returns the time at which this pass
/// began.
pub(super) async fn read_again(app: &App, listing: Listing, since: Time) -> Result<Time, String> {
    read(app, listing, Reading { until: since, position: None }, false).await
}

async fn read(app: &App, listing: Listing, reading: Reading, stores_position: bool) -> Result<Time, String> {
    let (began, mut after) = reading.position.unzip();
    let (began, since, mut may_restart) = (began.unwrap_or(app.now()), reading.until, after.is_some());
    loop {
        let response = send(app, &app.provider.sweep(listing, since, after.as_deref())).await?;
        let is_rejected = matches!(response.status, 400 | 403 | 404);
        // The object used as the resume cursor may have been deleted. Restart from the first page.
        if std::mem::take(&mut may_restart) && is_rejected {
            after = None;
            continue;
        }
        let sweep = match app.provider.read_sweep(listing, &response) {
            Some(sweep) => sweep,
            // A restricted API key may lack access to features that this installation does not use. Treat the
            // list as empty.
            None if is_rejected && listing != Listing::Pages => {
                tracing::warn!(
                    ?listing,
                    status = response.status,
                    "the provider rejects a list, so lost webhooks about these stay lost"
                );
                Default::default()
            }
            None => {
                let body = String::from_utf8_lossy(&response.body).chars().take(300).collect::<String>();
                return Err(format!("the provider answers {} {body}", response.status));
            }
        };
        after.clone_from(&sweep.next);
        // One transaction locks the subjects of a whole page, so it can deadlock with another instance's, and is then
        // repeated.
        let store = |now| {
            let (clearing, provider, sweep) = (app.clearing(), app.provider_name.clone(), sweep.clone());
            move |connection: &mut Connection| {
                // Events for an unknown checkout are stored, and replayed when the shop resends that checkout.
                for (event, content) in &sweep.events {
                    if !is_known(connection, event)? {
                        receive(connection, &provider, event, content, &clearing, now)?;
                    }
                }
                let key = readings::key(&provider, listing);
                match sweep.next {
                    _ if !stores_position => Ok(true),
                    Some(last) => {
                        readings::set_position(connection, &key, Some((began, last))).map(|()| true)
                    }
                    None => readings::advance(connection, &key, since, began),
                }
            }
        };
        if !leases::store(app, store).await.map_err(|error| error.to_string())? {
            return Err("an older backup was restored meanwhile".to_owned());
        }
        app.wake.notify_one();
        if after.is_none() {
            return Ok(began);
        }
    }
}
