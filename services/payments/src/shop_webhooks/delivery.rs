//! Delivers events to shops, with retries. Each endpoint has its own queue, so an unresponsive shop does not
//! delay the others.

use super::addresses::ShopAddress;
use super::events::{self, DueDelivery, Outcome};
use crate::database::{Connection, DatabaseError};
use crate::executor::App;
use crate::provider::Response;
use crate::time::Time;
use http_common::webhooks::Signer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

const HOUR: u64 = 3600;
/// Seconds between attempts: 76 hours in all, as Standard Webhooks recommends, so that a shop can be down for
/// a weekend.
const RETRIES: [u64; 13] =
    [5, 30, 120, 600, 1800, HOUR, 2 * HOUR, 4 * HOUR, 8 * HOUR, 12 * HOUR, 12 * HOUR, 12 * HOUR, 24 * HOUR];
/// The maximum number of concurrent requests per endpoint.
const CONCURRENCY: usize = 8;
/// The lease on a delivery. It outlasts any request, so another process takes over only abandoned deliveries.
const LEASE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(500);
/// A shop's response body is truncated to this many characters for storage.
const KEPT_TEXT: usize = 200;
const GONE: u16 = 410;

/// Decides a delivery's outcome from the shop's response, and formats the response for staff. `attempts`
/// includes this attempt.
fn outcome_of(answer: &Result<Response, String>, event: &str, attempts: u32, now: Time) -> (Outcome, String) {
    let text = match answer {
        Ok(response) => {
            let body = String::from_utf8_lossy(&response.body);
            format!("{} {}", response.status, body.chars().take(KEPT_TEXT).collect::<String>())
        }
        Err(reason) => format!("no answer: {reason}"),
    };
    let wait = match answer {
        Ok(response) if (200..300).contains(&response.status) => return (Outcome::Taken, text),
        // 410 Gone means that the shop wants no retries.
        Ok(response) if response.status == GONE => return (Outcome::Stopped, text),
        Ok(response) => response.retry_after.unwrap_or_default(),
        Err(_) => Duration::ZERO,
    };
    let delay = usize::try_from(attempts).ok().and_then(|attempts| RETRIES.get(attempts.checked_sub(1)?));
    let Some(seconds) = delay else { return (Outcome::Stopped, text) };
    // Add up to 25% jitter, so that the events from one outage are not all retried together.
    let spread = event.bytes().fold(0_u64, |sum, byte| (sum * 31 + u64::from(byte)) % 250);
    let delay = Duration::from_millis(seconds * (1000 + spread));
    (Outcome::Later(now.after(delay.max(wait.min(Duration::from_secs(24 * 3600))))), text)
}

/// Starts a delivery task per endpoint, and fans out new events for the life of the process.
pub async fn run(app: Arc<App>, addresses: Vec<(ShopAddress, Signer)>) {
    let names: Vec<(String, String)> =
        addresses.iter().map(|(address, _)| (address.caller.clone(), address.url.clone())).collect();
    for (address, signer) in addresses {
        tokio::spawn(serve(Arc::clone(&app), address.caller, address.url, Arc::new(signer)));
    }
    loop {
        let (names, now) = (names.clone(), app.now());
        let plan = move |connection: &mut Connection| events::plan_deliveries(connection, &names, now);
        match app.database.run::<_, DatabaseError>(plan).await {
            Ok(0) => tokio::time::sleep(PAUSE).await,
            Ok(_) => {}
            Err(error) => {
                tracing::warn!("webhooks to shops wait: {error}");
                tokio::time::sleep(4 * PAUSE).await;
            }
        }
    }
}

/// The delivery loop for one endpoint.
async fn serve(app: Arc<App>, caller: String, url: String, signer: Arc<Signer>) {
    let places = Arc::new(Semaphore::new(CONCURRENCY));
    loop {
        let free = u32::try_from(places.available_permits()).unwrap_or_default();
        let (now, shop, address) = (app.now(), caller.clone(), url.clone());
        let claim =
            move |connection: &mut Connection| events::claim(connection, &shop, &address, now, LEASE, free);
        let due = if free == 0 { Ok(Vec::new()) } else { app.database.run::<_, DatabaseError>(claim).await };
        let due = due.unwrap_or_else(|error| {
            tracing::warn!(url, "webhooks to this address wait: {error}");
            Vec::new()
        });
        let is_idle = due.is_empty();
        for delivery in due {
            let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
            let (app, url, signer) = (Arc::clone(&app), url.clone(), Arc::clone(&signer));
            tokio::spawn(async move {
                if let Err(error) = send(&app, url, &signer, delivery).await {
                    tracing::warn!("a webhook is sent again, since its outcome is not stored: {error}");
                }
                drop(place);
            });
        }
        if is_idle {
            tokio::time::sleep(PAUSE).await;
        }
    }
}

async fn send(app: &App, url: String, signer: &Signer, delivery: DueDelivery) -> Result<(), DatabaseError> {
    let DueDelivery { event, content, attempts } = delivery;
    let answer = signer.post(&app.http, &url, &event, app.now().seconds(), content).await;
    let now = app.now();
    let (outcome, text) = outcome_of(&answer, &event, attempts + 1, now);
    if outcome == Outcome::Stopped {
        tracing::error!(url, event, "a shop does not accept a webhook: {text}");
    }
    app.database.run(move |connection| events::finish(connection, &event, &url, &text, &outcome, now)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_sent_again_for_three_days_unless_it_is_taken_or_not_wanted() {
        let now = Time(1_798_104_600_000);
        let answer = |status| Ok(Response { status, retry_after: None, body: b"text".to_vec() });
        assert_eq!(outcome_of(&answer(204), "msg_1", 1, now).0, Outcome::Taken);
        assert_eq!(outcome_of(&answer(410), "msg_1", 1, now), (Outcome::Stopped, "410 text".to_owned()));
        for (attempts, seconds) in (1_u32..).zip(RETRIES) {
            // A redirect also counts as a failure.
            for failed in [answer(302), answer(400), answer(500), Err("timeout".to_owned())] {
                let Outcome::Later(at) = outcome_of(&failed, "msg_1", attempts, now).0 else {
                    panic!("attempt {attempts} was the last one")
                };
                let waited = at.since(now).as_millis();
                assert!(
                    (u128::from(seconds) * 1000..=u128::from(seconds) * 1250).contains(&waited),
                    "{waited}"
                );
            }
        }
        let (mut last, mut attempts) = (now, 1);
        while let Outcome::Later(at) = outcome_of(&answer(500), "msg_1", attempts, last).0 {
            (last, attempts) = (at, attempts + 1);
        }
        assert!((72..96).contains(&(last.since(now).as_secs() / HOUR)), "{last}");
        let busy =
            Ok(Response { status: 429, retry_after: Some(Duration::from_secs(100)), body: Vec::new() });
        assert_eq!(outcome_of(&busy, "msg_1", 1, now).0, Outcome::Later(now.after(Duration::from_secs(100))));
    }
}
