//! Sends requests to the provider, paced below its rate limit and with quick retries where they are safe.

use super::App;
use crate::database::stories::{Fact, Note};
use crate::provider::{AccountAction, AccountAnswer, Answer, Reply, Request};
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of requests for one action, such as paging through a long list.
const MOST_REQUESTS: usize = 1000;
/// The delays before the immediate retries of a failed request, which precede the normal backoff. A request
/// is retried in this way only if it failed within `QUICK` of being sent.
const QUICK_PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
const QUICK: Duration = Duration::from_secs(2);

/// Spaces requests evenly.
#[derive(Debug)]
pub struct Pacer {
    interval: Duration,
    next: Mutex<Instant>,
}

impl Pacer {
    /// A pacer for this many requests a second.
    #[must_use]
    pub fn new(per_second: NonZeroU32) -> Self {
        Self { interval: Duration::from_secs(1) / per_second.get(), next: Mutex::new(Instant::now()) }
    }

    /// Reserves the next slot, and returns the time at which the request may be sent.
    fn reserve(&self, now: Instant) -> Instant {
        let mut next = self.next.lock().unwrap_or_else(PoisonError::into_inner);
        let slot = now.max(*next);
        *next = slot + self.interval;
        slot
    }
}

/// Whether a failed request may be sent again, unchanged, without asking the provider about it first.
fn can_repeat(request: &Request, answer: &Result<Reply, String>) -> bool {
    match answer {
        Ok(reply) if reply.status < 400 || reply.retry_after.is_some_and(|wait| wait >= QUICK) => false,
        Ok(Reply { should_retry: Some(should_retry), .. }) => *should_retry,
        Ok(reply) => reply.status == 429 || (request.is_harmless && reply.status >= 500),
        Err(_) => request.is_harmless,
    }
}

/// Sends a request to the provider.
pub(crate) async fn send(app: &App, request: &Request) -> Result<Reply, String> {
    let mut pauses = QUICK_PAUSES.iter();
    loop {
        let now = Instant::now();
        let slot = app.pacer.reserve(now);
        if slot > now {
            tokio::time::sleep_until(slot).await;
        }
        let answer = send_once(app, request).await;
        match pauses.next() {
            Some(pause) if can_repeat(request, &answer) && slot.elapsed() < QUICK => {
                tokio::time::sleep(*pause).await;
            }
            _ => {
                // A 500 concerns a single request. If it were recorded as an outage, the next successful
                // response would count as a recovery and cancel that request's backoff.
                let status = answer.as_ref().ok().map(|reply| reply.status);
                if status != Some(500) {
                    app.provider_availability.record(status);
                }
                return answer;
            }
        }
    }
}

async fn send_once(app: &App, request: &Request) -> Result<Reply, String> {
    let authorization = format!("Bearer {}", app.provider_key);
    let mut headers = vec![("authorization", authorization.as_str())];
    headers.extend(request.headers.iter().map(|(name, value)| (*name, value.as_str())));
    if request.method == "POST" {
        headers.push(("content-type", "application/x-www-form-urlencoded"));
    }
    let url = format!("{}{}", app.provider_url, request.path);
    let (response, headers) =
        app.http.send_for_headers(request.method, &url, &headers, request.form.clone()).await?;
    let should_retry = headers.get("stripe-should-retry").and_then(|value| value.to_str().ok()?.parse().ok());
    Ok(Reply {
        status: response.status,
        retry_after: response.retry_after,
        should_retry,
        body: response.body,
    })
}

/// Performs an action at the provider, which may take several requests. Returns the resulting input and a
/// note for the payment's history.
pub(super) async fn ask<I>(
    app: &App,
    mut request: Request,
    read: impl Fn(&Reply) -> Answer<I>,
    unanswered: impl FnOnce(String) -> I,
) -> (I, Note) {
    let mut reason = "the provider's list does not end".to_owned();
    for _ in 0..MOST_REQUESTS {
        match send(app, &request).await.map(|reply| (read(&reply), reply)) {
            Ok((Answer::Input(input), reply)) => {
                return (
                    input,
                    Fact::Replied.note(format!("{} {}", reply.status, String::from_utf8_lossy(&reply.body))),
                );
            }
            Ok((Answer::Next(next), _)) => request = next,
            Err(error) => {
                reason = error;
                break;
            }
        }
    }
    let note = Fact::Unanswered.note(format!("no answer of the provider: {reason}"));
    (unanswered(reason), note)
}

/// Asks the provider about sellers' accounts.
pub(crate) async fn ask_about_account(app: &App, action: AccountAction<'_>) -> AccountAnswer {
    let reply = send(app, &app.provider.account_request(action)).await;
    reply.map_or_else(AccountAnswer::Unanswered, |reply| app.provider.account_answer(action, &reply))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_spaced_evenly_and_idle_time_is_not_saved_up() {
        let pacer = Pacer::new(NonZeroU32::new(20).expect("above zero"));
        let now = Instant::now() + Duration::from_secs(60);
        let slots: Vec<_> = (0..41).map(|_| pacer.reserve(now) - now).collect();
        assert_eq!([slots[0], slots[1], slots[40]], [0, 50, 2000].map(Duration::from_millis));
    }

    #[test]
    fn money_is_sent_again_at_once_only_if_the_provider_says_so() {
        for (is_harmless, status, should_retry, expected) in [
            (false, 500, None, false),
            (false, 503, Some(true), true),
            (false, 429, None, true),
            (false, 400, Some(true), true),
            (true, 500, None, true),
            (true, 500, Some(false), false),
            (true, 404, None, false),
        ] {
            let request = Request {
                method: "POST",
                path: String::new(),
                headers: Vec::new(),
                form: String::new(),
                is_harmless,
            };
            let reply = Reply { status, should_retry, ..Reply::default() };
            assert_eq!(can_repeat(&request, &Ok(reply)), expected, "{is_harmless} {status} {should_retry:?}");
        }
    }
}
