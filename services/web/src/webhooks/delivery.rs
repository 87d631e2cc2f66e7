//! Delivers a participant's postings to one webhook receiver, in order and at least once. Each log position
//! is one message, which is retried until the receiver acknowledges it.

use super::cursor::Cursor;
use super::receivers::Receiver;
use crate::api::wallet::answers::{PostingView, entry_views};
use crate::app::App;
use crate::feed::Topic;
use crate::wallet::Statement;
use http_common::client::HttpClient;
use serde_json::json;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use wire::{Nanos, Outbound};

/// The approximate number of postings per page. The cursor is saved after each page, so a killed node
/// redelivers at most one page.
const PAGE_LEN: usize = 100;
/// The type of a message with the postings of one position.
const POSTINGS: &str = "wallet.postings";
/// The type of the message that tells the receiver that retention has removed undelivered postings up to a
/// position.
const REMOVED: &str = "wallet.history_removed";
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(300);
/// How often to poll for postings, because a node that is catching up sends no notifications.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Delivery {
    pub(super) app: Arc<App>,
    pub(super) client: HttpClient,
    pub(super) receiver: Receiver,
    /// The file of the cursor.
    pub(super) path: PathBuf,
}

impl Delivery {
    /// Delivers for as long as the node runs.
    pub(super) async fn run(self) {
        let wakeup = Arc::<Notify>::default();
        self.app.channels.channel(Topic::Postings(self.receiver.participant)).subscribe(&wakeup);
        // Wait until the node has caught up. Otherwise a saved cursor that is ahead of the node's state would
        // look as if a restore had discarded its position, and postings would be delivered again.
        self.wait_until_current().await;
        let (mut after, mut failures) = (None, 0);
        loop {
            match self.send_page(&mut after).await {
                Ok(true) => failures = 0,
                Ok(false) => _ = tokio::time::timeout(POLL_INTERVAL, wakeup.notified()).await,
                Err(error) => {
                    tracing::warn!(webhook = self.receiver.name, %error, "the webhook waits, since its postings cannot be read");
                    tokio::time::sleep(retry_delay(failures, None)).await;
                    failures += 1;
                }
            }
        }
    }

    async fn wait_until_current(&self) {
        while !self.app.progress.is_current(self.app.clock.now()) {
            tokio::time::sleep(POLL_INTERVAL / 10).await;
        }
    }

    fn statement(&self) -> Statement {
        Statement::of(&self.app.state().history, self.receiver.participant, self.receiver.has_all)
    }

    /// Sends the next page of postings and advances `after`, which is loaded from the saved cursor if it is
    /// `None`. Returns whether there were any postings.
    async fn send_page(&self, after: &mut Option<Outbound>) -> io::Result<bool> {
        let after = match after {
            Some(after) => after,
            unknown => {
                let resumed =
                    Cursor::read(&self.path).map(|cursor| cursor.resume_in(&self.statement())).transpose()?;
                unknown.insert(resumed.unwrap_or(self.receiver.after))
            }
        };
        if let Some((position, at)) = self.statement().removed_until()?.filter(|(until, _)| until > after) {
            tracing::warn!(
                webhook = self.receiver.name,
                seq = position.0,
                "postings were removed before the receiver had them"
            );
            let cursor = Cursor { position, at };
            self.deliver(cursor, REMOVED, &[], &mut None).await;
            self.store(&mut Some(cursor));
            *after = position;
        }
        let page = self.statement().after(*after, PAGE_LEN)?;
        let of_postings = page.postings.iter().map(|posting| (posting.event, posting.at));
        let times: BTreeMap<_, _> =
            of_postings.chain(page.further.iter().map(|entry| (entry.event, entry.movement.at))).collect();
        let (views, mut confirmed) = (entry_views(&self.app, &page)?, None);
        let mut rest = &views[..];
        for (&position, &at) in &times {
            let cursor = Cursor { position, at };
            // Some log positions have only records of rejected requests. Those are absent from `views`, so no
            // message is sent for such a position.
            let (views, later) = rest.split_at(rest.partition_point(|view| view.seq == position.0));
            if !views.is_empty() {
                self.deliver(cursor, POSTINGS, views, &mut confirmed).await;
            }
            (rest, confirmed) = (later, Some(cursor));
        }
        *after = page.last;
        self.store(&mut confirmed);
        // Yield to the other receivers on this thread, since a page with only rejections never awaits.
        tokio::task::yield_now().await;
        Ok(page.has_more || !times.is_empty())
    }

    /// Sends one message, retrying until the receiver acknowledges it. `unstored` is the cursor of the
    /// earlier messages that were acknowledged but not yet saved to disk. It is saved on the first failure,
    /// since the retries may take long.
    async fn deliver(
        &self,
        cursor: Cursor,
        kind: &str,
        postings: &[PostingView],
        unstored: &mut Option<Cursor>,
    ) {
        let (Receiver { name, participant, url, signer, .. }, cluster) =
            (&self.receiver, &self.app.configuration.name);
        let (seq, at) = (cursor.position.0, cursor.at.0);
        // The message id is the same at every web node, so receivers can deduplicate. It includes the time,
        // so a log position that is reused after a restore of the cluster gets a new id.
        let hash = blake3::hash(format!("{cluster} {participant} {seq} {at}").as_bytes());
        let id = format!("msg_{}{}", &hash.to_hex()[..32], if kind == REMOVED { "_removed" } else { "" });
        let time = jiff::Timestamp::from_nanosecond(at.into())
            .expect("64 bits of nanoseconds end before the year 9999");
        let data =
            json!({ "cluster": cluster, "participant": participant.0, "seq": seq, "postings": postings });
        let body = json!({ "type": kind, "timestamp": time.to_string(), "data": data }).to_string();
        for failures in 0.. {
            // A node that is not current may hold postings that the cluster has given up.
            self.wait_until_current().await;
            let now = (self.app.clock.now().0 / Nanos::SECOND.0).cast_signed();
            let (problem, retry_after) = match signer.post(&self.client, url, &id, now, body.clone()).await {
                Ok(response) if (200..300).contains(&response.status) => {
                    if failures > 0 {
                        tracing::info!(webhook = name, seq, failures, "the webhook is delivered again");
                    }
                    return;
                }
                Ok(response) => (format!("status {}", response.status), response.retry_after),
                Err(reason) => (reason, None),
            };
            self.store(unstored);
            let delay = retry_delay(failures, retry_after);
            tracing::warn!(
                webhook = name,
                seq,
                "the webhook has failed, and is retried in {delay:?}: {problem}"
            );
            tokio::time::sleep(delay).await;
        }
    }

    fn store(&self, cursor: &mut Option<Cursor>) {
        if let Some(Err(error)) = cursor.take().map(|cursor| cursor.write(&self.path)) {
            tracing::warn!(file = %self.path.display(), %error, "the cursor of a webhook cannot be stored: a restart repeats more postings");
        }
    }
}

/// Exponential backoff. The receiver's `Retry-After` can lengthen the delay, but not beyond `LONGEST_RETRY`.
fn retry_delay(failures: u32, retry_after: Option<Duration>) -> Duration {
    FIRST_RETRY
        .saturating_mul(2_u32.saturating_pow(failures))
        .max(retry_after.unwrap_or_default())
        .min(LONGEST_RETRY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_slow_down_to_a_limit() {
        let seconds =
            |failures, asked: Option<u64>| retry_delay(failures, asked.map(Duration::from_secs)).as_secs();
        assert_eq!([0, 1, 8, 9, u32::MAX].map(|failures| seconds(failures, None)), [1, 2, 256, 300, 300]);
        assert_eq!([0, 30, u64::MAX].map(|asked| seconds(0, Some(asked))), [1, 30, 300]);
    }
}
