//! Talks to a web node for an import. It has one request in flight at a time, because a transfer may need the money
//! of the one before it. Every request is idempotent, so any whose outcome is unknown is simply sent again.

use super::encryption::EncryptionArgs;
use super::messages::{BulkResults, Check, KnownTransfer, Problem};
use super::note;
use anyhow::{Context, bail, ensure};
use http_common::client::{ClientLimits, HttpClient};
use node::Clock;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::time::Duration;
use wire::Nanos;

const CHECK_PATH: &str = "/v1/wallet/import_check?consistent=true";
const BULK_PATH: &str = "/v1/wallet/bulk";
/// The web node's limits for the items of a request, and for the bodies of a check and of a batch, less a margin.
const MAX_ITEMS: usize = 1_000;
const MAX_CHECK_LEN: usize = 16_000;
const MAX_BULK_LEN: usize = 1_000_000;
/// How long the import may make no progress before it gives up.
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(500);
const PROGRESS_INTERVAL: Nanos = Nanos(2 * Nanos::SECOND.0);
const RATE_ADVICE: &str = "an operator can raise web.max_key_rate, and web.max_customer_rate if it is set";

/// Whether a request with this answer may succeed if it is sent again.
pub(super) fn is_temporary(status: u16, problem: &Problem) -> bool {
    matches!(status, 429 | 502..=504) || problem.code == "requestInProgress"
}

/// Takes the next items that fit into one request.
fn next_batch<T>(
    items: &mut std::iter::Peekable<impl Iterator<Item = T>>,
    most: usize,
    mut room: usize,
    len: impl Fn(&T) -> usize,
    begins_batch: impl Fn(&T) -> bool,
) -> Vec<T> {
    let mut is_first = true;
    let mut fits = |item: &T| {
        (std::mem::take(&mut is_first) || !begins_batch(item))
            && room.checked_sub(len(item) + 1).inspect(|left| room = *left).is_some()
    };
    std::iter::from_fn(|| items.next_if(&mut fits)).take(most).collect()
}

pub(super) struct WebNode {
    runtime: tokio::runtime::Runtime,
    http: HttpClient,
    url: String,
    authorization: String,
    clock: Clock,
    /// The requests that the key may send in a second, or `None` before the first answer.
    rate_limit: Option<usize>,
    advanced_at: Nanos,
    reported_at: Nanos,
    /// Why a request had to be repeated since the last report of progress.
    delay: Option<String>,
}

impl WebNode {
    pub(super) fn new(url: &str, token: &str, encryption: &EncryptionArgs) -> anyhow::Result<Self> {
        let limits = ClientLimits { max_response_bytes: 64 << 20, ..ClientLimits::default() };
        let clock = Clock::start();
        Ok(Self {
            runtime: tokio::runtime::Builder::new_current_thread().enable_all().build()?,
            http: encryption.client(url, limits)?,
            url: url.trim_end_matches('/').to_owned(),
            authorization: format!("Bearer {}", token.trim()),
            clock,
            rate_limit: None,
            advanced_at: clock.now(),
            reported_at: clock.now(),
            delay: None,
        })
    }

    pub(super) fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::from_nanosecond(self.clock.now().0.into())
            .expect("64 bits of nanoseconds end before the year 9999")
    }

    /// The currencies, and what the key may do.
    pub(super) fn terms(&mut self) -> anyhow::Result<Check> {
        let terms: Check = self.post(CHECK_PATH, "{}")?;
        self.rate_limit = Some(terms.rate_limit.max(1));
        Ok(terms)
    }

    /// Calls `visit` with the request that has used each of these ids, if any has.
    pub(super) fn find_transfers(
        &mut self,
        ids: &[&str],
        visit: &mut dyn FnMut(KnownTransfer),
    ) -> anyhow::Result<()> {
        self.look_up("transaction_ids", ids, |found| found.transfers.into_iter().for_each(&mut *visit))
    }

    /// The accounts with these names, and the names that others have taken.
    pub(super) fn find_accounts(&mut self, names: &[&str]) -> anyhow::Result<Check> {
        let mut all = Check::default();
        self.look_up("accounts", names, |found| {
            all.accounts.extend(found.accounts);
            all.taken_names.extend(found.taken_names);
            all.owners.extend(found.owners);
        })?;
        Ok(all)
    }

    fn look_up(&mut self, field: &str, keys: &[&str], mut visit: impl FnMut(Check)) -> anyhow::Result<()> {
        let (mut quoted, mut done) = (keys.iter().map(|key| json!(key).to_string()).peekable(), 0);
        self.advanced_at = self.clock.now();
        while done < keys.len() {
            let batch = next_batch(&mut quoted, MAX_ITEMS, MAX_CHECK_LEN, String::len, |_| false);
            visit(self.post(CHECK_PATH, &format!("{{\"{field}\":[{}]}}", batch.join(",")))?);
            done += batch.len();
            self.advance(&format!("looked up {done} of {} {field}", keys.len()));
        }
        Ok(())
    }

    pub(super) fn warn_of_rate_limit(&self, requests: usize) {
        if let Some(rate) = self.rate_limit.filter(|rate| requests / rate >= 5) {
            note(&format!(
                "this key may send {rate} rows a second, so the import takes at least {} seconds: {RATE_ADVICE}",
                requests / rate
            ));
        }
    }

    /// Sends the items of batches in order, each with its line in the file.
    pub(super) fn send(
        &mut self,
        what: &str,
        items: impl ExactSizeIterator<Item = (usize, String)>,
    ) -> anyhow::Result<()> {
        // A batch of a whole second's allowance would have to wait until none of that is used.
        let most = self.rate_limit.map_or(MAX_ITEMS, |rate| (rate / 2).clamp(1, MAX_ITEMS));
        let (count, mut items, mut done, began) = (items.len(), items.peekable(), 0, self.clock.now());
        self.advanced_at = began;
        let progress = |done: usize, now: Nanos| {
            format!(
                "sent {done} of {count} {what}, {} a second",
                done as u64 * Nanos::SECOND.0 / now.since(began).0.max(1)
            )
        };
        while done < count {
            // The web node builds a reversal from its original, which must therefore be in an earlier batch.
            let is_reversal = |(_, item): &(usize, String)| item.starts_with("{\"reverse\"");
            let mut batch = next_batch(&mut items, most, MAX_BULK_LEN, |(_, item)| item.len(), is_reversal);
            while !batch.is_empty() {
                let accepted = self
                    .send_batch(&batch)
                    .with_context(|| format!("the import has stopped after {done} of {count} {what}"))?;
                done += batch.drain(..accepted).len();
                if accepted > 0 {
                    self.advance(&progress(done, self.clock.now()));
                }
            }
        }
        if count > 0 {
            note(&progress(done, self.clock.now()));
        }
        Ok(())
    }

    /// Returns how many of the first items were accepted. The others must be sent again.
    fn send_batch(&mut self, batch: &[(usize, String)]) -> anyhow::Result<usize> {
        let items: Vec<_> = batch.iter().map(|(_, item)| item.as_str()).collect();
        let BulkResults { results } =
            self.post(BULK_PATH, &format!("{{\"requests\":[{}]}}", items.join(",")))?;
        ensure!(
            results.len() == batch.len(),
            "the web node has answered {} of {} rows",
            results.len(),
            batch.len()
        );
        let Some((index, failed)) = results.iter().enumerate().find(|(_, result)| result.status >= 300)
        else {
            return Ok(batch.len());
        };
        let Problem { code, detail } = &failed.error;
        ensure!(
            is_temporary(failed.status, &failed.error),
            "line {} was rejected after all, and later rows of its batch may have been executed: {code}: {detail}. Correct the \
             cause, and repeat the command",
            batch[index].0
        );
        self.pause(format!("{code}: {detail}"), RETRY_PAUSE)?;
        Ok(index)
    }

    fn post<T: DeserializeOwned>(&mut self, path: &str, body: &str) -> anyhow::Result<T> {
        loop {
            let (url, headers) = (
                format!("{}{path}", self.url),
                [("authorization", &*self.authorization), ("content-type", "application/json")],
            );
            let response =
                match self.runtime.block_on(self.http.send("POST", &url, &headers, body.to_owned())) {
                    Ok(response) => response,
                    Err(error) if self.rate_limit.is_none() => {
                        bail!("{} does not answer: {error}. Check --url", self.url)
                    }
                    Err(error) => {
                        self.pause(format!("{} does not answer: {error}", self.url), RETRY_PAUSE)?;
                        continue;
                    }
                };
            if response.status == 200 {
                return serde_json::from_slice(&response.body)
                    .with_context(|| format!("the answer of {url} cannot be read"));
            }
            // A proxy's error has no such body, and is described by its status alone.
            let problem: Problem = serde_json::from_slice(&response.body).unwrap_or_default();
            let cause = format!("{url} answers {} {}", response.status, problem.detail);
            ensure!(is_temporary(response.status, &problem), "{cause}");
            let cause = if response.status == 429 {
                format!("the rate limit, as {}: {RATE_ADVICE}", problem.detail)
            } else {
                cause
            };
            self.pause(cause, response.retry_after.unwrap_or(RETRY_PAUSE))?;
        }
    }

    fn pause(&mut self, cause: String, wait: Duration) -> anyhow::Result<()> {
        let stalled = self.clock.now().since(self.advanced_at);
        ensure!(stalled < PATIENCE, "no progress for a minute: {cause}. Repeat the command to continue");
        self.delay = Some(cause);
        if stalled > PROGRESS_INTERVAL {
            self.report("waiting");
        }
        std::thread::park_timeout(wait.min(Duration::from_nanos(PATIENCE.0)));
        Ok(())
    }

    fn advance(&mut self, progress: &str) {
        self.advanced_at = self.clock.now();
        self.report(progress);
    }

    fn report(&mut self, progress: &str) {
        if self.clock.now().since(self.reported_at) >= PROGRESS_INTERVAL {
            self.reported_at = self.clock.now();
            note(
                &self
                    .delay
                    .take()
                    .map_or_else(|| progress.to_owned(), |delay| format!("{progress}; slowed by {delay}")),
            );
        }
    }
}
