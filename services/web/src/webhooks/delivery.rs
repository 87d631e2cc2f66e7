//! Delivers a participant's postings and changes of accounts to one webhook receiver, in order and at least
//! once. Each message is retried until the receiver acknowledges it.

use super::backlog::{Backlog, ReceiverMetrics};
use super::cursor::Cursor;
use super::messages::{BATCH, BatchedWebhook, Webhook, WebhookBatch, WebhookData, WebhookType};
use super::receivers::Receiver;
use crate::account_changes::{AccountChange, ChangePage};
use crate::api::wallet::answers::{PostingView, entry_views};
use crate::app::App;
use crate::feed::Topic;
use backon::{BackoffBuilder, ExponentialBuilder};
use http_common::client::HttpClient;
use serde_json::json;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use views::account_changes::ChangeLog;
use views::history::History;
use views::wallet::Statement;
use wire::{Nanos, Outbound};

/// The approximate number of postings per page. The cursor is saved after each page, so a killed node
/// redelivers at most one page.
const PAGE_LEN: usize = 100;
const LONGEST_RETRY: Duration = Duration::from_secs(300);
/// The delays between attempts. They double, and never end.
const RETRIES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_secs(1))
    .with_max_delay(LONGEST_RETRY)
    .without_max_times();
/// How often to poll for postings, because a node that is catching up sends no notifications.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The content of one request to the receiver.
enum Message {
    Accounts(Vec<AccountChange>),
    Postings(Vec<PostingView>),
    /// Retention has removed undelivered postings up to the message's position.
    HistoryRemoved,
}

/// The messages of consecutive log positions.
#[derive(Default)]
struct Page(BTreeMap<Outbound, (Nanos, Vec<Message>)>);

impl Page {
    /// The messages of a position, which is added to the page even if it gets none.
    fn messages(&mut self, position: Outbound, at: Nanos) -> &mut Vec<Message> {
        &mut self.0.entry(position).or_insert((at, Vec::new())).1
    }
}

pub(super) struct Delivery {
    pub(super) app: Arc<App>,
    pub(super) client: HttpClient,
    pub(super) receiver: Receiver,
    /// The file of the cursor.
    pub(super) path: PathBuf,
    pub(super) metrics: ReceiverMetrics,
    /// The position up to which the receiver has everything. `None` until the saved cursor has been loaded.
    pub(super) acknowledged: watch::Sender<Option<Outbound>>,
}

impl Delivery {
    /// Delivers for as long as the node runs.
    pub(super) async fn run(self) {
        tokio::join!(self.keep_delivering(), self.keep_measuring());
    }

    /// Updates the metrics of the backlog, which grows while a delivery waits for its next attempt.
    async fn keep_measuring(&self) {
        let mut last_measured = self.app.clock.now();
        loop {
            let now = self.app.clock.now();
            let waiting_since = match self.backlog() {
                Some(backlog) => {
                    last_measured = now;
                    self.metrics.records.set(backlog.records.cast_signed());
                    backlog.oldest.unwrap_or(now)
                }
                // Delivery cannot read these records either, so the age must rise until the alert fires.
                None => last_measured,
            };
            self.metrics.age_seconds.set((now.since(waiting_since).0 / Nanos::SECOND.0).cast_signed());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns `None` if the node cannot tell yet, or cannot read the records. Delivery logs the reason.
    fn backlog(&self) -> Option<Backlog> {
        let (acknowledged, (statement, changes)) = ((*self.acknowledged.borrow())?, self.logs());
        let backlog = Backlog::default().with(&statement.postings, acknowledged).ok()?;
        backlog.with(&statement.further, acknowledged).ok()?.with(&changes.records, acknowledged).ok()
    }

    async fn keep_delivering(&self) {
        let (wakeup, owner) = (Arc::<Notify>::default(), self.receiver.participant);
        for topic in [Topic::Postings(owner), Topic::Accounts(owner)] {
            self.app.channels.channel(topic).subscribe(&wakeup);
        }
        // Wait until the node has caught up. Otherwise a saved cursor that is ahead of the node's state would
        // look as if a restore had discarded its position, and postings would be delivered again.
        self.wait_until_current().await;
        let mut delays = RETRIES.build();
        loop {
            match self.send_page().await {
                Ok(true) => delays = RETRIES.build(),
                Ok(false) => _ = tokio::time::timeout(POLL_INTERVAL, wakeup.notified()).await,
                Err(error) => {
                    tracing::warn!(webhook = self.receiver.name, %error, "the webhook waits, since its postings cannot be read");
                    tokio::time::sleep(delays.next().expect("the delays never end")).await;
                }
            }
        }
    }

    async fn wait_until_current(&self) {
        while !self.app.progress.is_current(self.app.clock.now()) {
            tokio::time::sleep(POLL_INTERVAL / 10).await;
        }
    }

    /// The logs that the receiver has asked for, as of one position. The others are empty.
    fn logs(&self) -> (Statement, ChangeLog) {
        let (Receiver { participant, has_all, has_accounts, .. }, state) = (&self.receiver, self.app.state());
        let of_accounts = if *has_accounts { &state.history } else { &History::default() };
        (Statement::of(&state.history, *participant, *has_all), ChangeLog::of(of_accounts, *participant))
    }

    /// Sends the next page of messages. Returns whether there may be more.
    async fn send_page(&self) -> io::Result<bool> {
        let Page(positions) = self.read_page()?;
        let (mut unstored, mut batch) = (None, Vec::new());
        for (&position, (at, messages)) in &positions {
            let cursor = Cursor { position, at: *at };
            let messages = messages.iter().map(|message| self.describe(cursor, message));
            if self.receiver.takes_batches {
                batch.extend(messages);
                if positions.last_key_value().is_some_and(|(last, _)| position < *last) {
                    continue;
                }
                self.deliver_batch(&batch).await;
            } else {
                for BatchedWebhook { id, message } in messages {
                    self.deliver(&id, position.0, json!(message).to_string(), &mut unstored).await;
                }
            }
            self.acknowledged.send_replace(Some(position));
            unstored = Some(cursor);
        }
        self.store(&mut unstored);
        // Yield to the other receivers on this thread, since a page with only rejections never awaits.
        tokio::task::yield_now().await;
        Ok(!positions.is_empty())
    }

    /// Reads the positions after the acknowledged one, which is first loaded from the saved cursor if necessary.
    fn read_page(&self) -> io::Result<Page> {
        let ((statement, changes), known) = (self.logs(), *self.acknowledged.borrow());
        let after = match known {
            Some(after) => after,
            None => Cursor::read(&self.path)
                .map_or(Ok(self.receiver.after), |cursor| cursor.resume_in(&statement, &changes))?,
        };
        self.acknowledged.send_replace(Some(after));
        // At each position the changes of accounts come first, so that a receiver knows an account before its
        // first posting.
        let (mut page, changes) =
            (Page::default(), ChangePage::after(&changes, &self.app, after, PAGE_LEN as u64)?);
        for (at, change) in changes.changes {
            let messages = page.messages(Outbound(change.seq), at);
            match messages.last_mut() {
                Some(Message::Accounts(earlier)) => earlier.push(change),
                _ => messages.push(Message::Accounts(vec![change])),
            }
        }
        let postings_end = self.add_postings(&mut page, &statement, after)?;
        // Where one log has more than was read, the later positions of the other log wait for the next page.
        if let Some(end) = postings_end.into_iter().chain(changes.has_more.then_some(changes.last)).min() {
            page.0.retain(|position, _| *position <= end);
        }
        Ok(page)
    }

    /// Adds the next postings to a page. Returns the last position that was read, if more follow.
    fn add_postings(
        &self,
        page: &mut Page,
        statement: &Statement,
        after: Outbound,
    ) -> io::Result<Option<Outbound>> {
        if let Some((position, at)) = statement.removed_until()?.filter(|(until, _)| *until > after) {
            tracing::warn!(
                webhook = self.receiver.name,
                seq = position.0,
                "postings were removed before the receiver had them"
            );
            page.messages(position, at).push(Message::HistoryRemoved);
            return Ok(Some(position));
        }
        let entries = statement.after(after, PAGE_LEN)?;
        let mut views = entry_views(&self.app, &entries)?.into_iter().peekable();
        let of_postings = entries.postings.iter().map(|posting| (posting.event, posting.at));
        let mut times: BTreeMap<_, _> =
            of_postings.chain(entries.further.iter().map(|entry| (entry.event, entry.movement.at))).collect();
        if entries.last > after {
            // The search skips movements of shares, but the cursor must pass them too. The log's current time
            // serves as well as theirs to tell this position from a reused one after a restore.
            times.entry(entries.last).or_insert(self.app.state().history.time);
        }
        for (position, at) in times {
            // Some log positions have only records of rejected requests. Those are absent from `views`, so no
            // message is sent for such a position.
            let views: Vec<_> = std::iter::from_fn(|| views.next_if(|view| view.seq == position.0)).collect();
            page.messages(position, at).extend((!views.is_empty()).then_some(Message::Postings(views)));
        }
        Ok(entries.has_more.then_some(entries.last))
    }

    /// A message's id and body.
    fn describe<'a>(&'a self, cursor: Cursor, message: &'a Message) -> BatchedWebhook<'a> {
        let (participant, cluster) = (self.receiver.participant, &self.app.configuration.name);
        let (seq, at) = (cursor.position.0, cursor.at.0);
        let (kind, id_suffix, postings, changes) = match message {
            Message::Accounts(changes) => (WebhookType::Accounts, "_accounts", &[][..], Some(&changes[..])),
            Message::Postings(postings) => (WebhookType::Postings, "", &postings[..], None),
            Message::HistoryRemoved => (WebhookType::HistoryRemoved, "_removed", &[][..], None),
        };
        // The message id is the same at every web node, so receivers can deduplicate. It includes the time,
        // so a log position that is reused after a restore of the cluster gets a new id.
        let hash = blake3::hash(format!("{cluster} {participant} {seq} {at}").as_bytes());
        let id = format!("msg_{}{id_suffix}", &hash.to_hex()[..32]);
        let time = jiff::Timestamp::from_nanosecond(at.into())
            .expect("64 bits of nanoseconds end before the year 9999");
        let data = WebhookData { cluster, participant: participant.0, seq, postings, changes };
        BatchedWebhook { id, message: Webhook { kind, timestamp: time.to_string(), data } }
    }

    async fn deliver_batch(&self, data: &[BatchedWebhook<'_>]) {
        let (Some(first), Some(last)) = (data.first(), data.last()) else { return };
        // Web nodes divide the messages differently. Two batches have the same id only if they have the same messages.
        let id =
            format!("batch_{}", &blake3::hash(format!("{} {}", first.id, last.id).as_bytes()).to_hex()[..32]);
        let body = json!(WebhookBatch { kind: BATCH, timestamp: &last.message.timestamp, data }).to_string();
        self.deliver(&id, first.message.data.seq, body, &mut None).await;
    }

    /// Sends one request, retrying until the receiver acknowledges it. `unstored` is the cursor of the
    /// earlier messages that were acknowledged but not yet saved to disk. It is saved on the first failure,
    /// since the retries may take long.
    async fn deliver(&self, id: &str, seq: u64, body: String, unstored: &mut Option<Cursor>) {
        let Receiver { name, url, signer, .. } = &self.receiver;
        for (failures, backoff) in RETRIES.build().enumerate() {
            // A node that is not current may hold postings that the cluster has given up.
            self.wait_until_current().await;
            let now = (self.app.clock.now().0 / Nanos::SECOND.0).cast_signed();
            let (problem, retry_after) = match signer.post(&self.client, url, id, now, body.clone()).await {
                Ok(response) if (200..300).contains(&response.status) => {
                    if failures > 0 {
                        tracing::info!(webhook = name, seq, failures, "the webhook is delivered again");
                    }
                    return;
                }
                Ok(response) => (format!("status {}", response.status), response.retry_after),
                Err(reason) => (reason, None),
            };
            self.metrics.failures.inc();
            self.store(unstored);
            let delay = retry_delay(backoff, retry_after);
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

/// The receiver's `Retry-After` can lengthen the delay, but not beyond `LONGEST_RETRY`.
fn retry_delay(backoff: Duration, retry_after: Option<Duration>) -> Duration {
    retry_after.map_or(backoff, |asked| asked.clamp(backoff, LONGEST_RETRY))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_slow_down_to_a_limit() {
        let seconds = |failures, asked: Option<u64>| {
            retry_delay(RETRIES.build().nth(failures).unwrap(), asked.map(Duration::from_secs)).as_secs()
        };
        assert_eq!([0, 1, 8, 9, 1_000].map(|failures| seconds(failures, None)), [1, 2, 256, 300, 300]);
        assert_eq!([0, 30, u64::MAX].map(|asked| seconds(0, Some(asked))), [1, 30, 300]);
    }
}
