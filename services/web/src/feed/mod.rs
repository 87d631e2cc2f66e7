//! Push channels and the WebSocket connections that subscribe to them.
//!
//! ```text
//!   events ─▶ FeedConflator ─▶ Channel (a ring of updates) ─▶ Channels::notify_subscribers ─▶ Subscriber: one task for each
//!   status ─▶ watch ─────────▶ Channel                         in random order                  client reads at its own pace
//! ```
//!
//! Writing to a channel never waits for subscribers, and a slow connection costs no more than a fast one.

mod channel;
mod cluster;
mod conflator;
mod disconnect;
mod order_snapshot;
mod orders;
mod outlet;
mod phases;
mod positions;
mod postings;
mod subscriber;
mod update_budget;
mod websocket;

pub(crate) use cluster::{LatencySamples, publish_cluster_state};
pub(crate) use conflator::FeedConflator;
pub(crate) use subscriber::UPDATES_PER_REQUEST;
pub(crate) use websocket::serve_client;

use crate::intervals::Interval;
use channel::{Channel, SnapshotFn};
use exchange_messages::{InstrumentId, ParticipantId};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use tokio::sync::Notify;
use tokio::sync::watch::{Receiver, Sender};
use transit::Token;
use update_budget::UpdateBudget;
use views::history::Owner;

/// The topic of a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Book(InstrumentId),
    Trades(InstrumentId),
    Candles(InstrumentId, Interval),
    Ticker(InstrumentId),
    /// The trading phases of all instruments.
    Phases,
    /// The orders of an API key or a participant. Updates are read from the owner's history log.
    Orders(Owner),
    /// A participant's ledger postings. Updates are read from its history log.
    Postings(ParticipantId),
    /// The changes of a participant's accounts other than of their money, also read from a history log.
    Accounts(ParticipantId),
    /// A participant's positions in contracts, also read from a history log.
    Positions(ParticipantId),
    Cluster,
    ClusterEvents,
}

impl Topic {
    /// Whether the topic carries exchange data, as opposed to the status of the cluster's nodes.
    pub(crate) const fn is_of_exchange(self) -> bool {
        !matches!(self, Self::Cluster | Self::ClusterEvents)
    }
}

/// All channels. Their number is limited by the instruments, sessions and resolutions.
#[derive(Default)]
pub(crate) struct Channels {
    channels: RwLock<BTreeMap<Topic, Arc<Channel>>>,
    /// Channels with new updates whose subscribers were not notified yet.
    updated: Mutex<Vec<Arc<Channel>>>,
    wakeup: Notify,
    /// The shared memory limit for the buffered updates of all channels.
    budget: Mutex<UpdateBudget>,
    /// Whether the channels with exchange data are up to date. The cluster status channels always are.
    current: Sender<bool>,
    /// Identifies the cluster's last restore, or is 0 if there has been none. See [`Self::history_of`].
    history: AtomicU64,
}

impl std::fmt::Debug for Channels {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Channels")
    }
}

impl Channels {
    /// The channel of a topic.
    pub(crate) fn channel(&self, topic: Topic) -> Arc<Channel> {
        let known = self.channels.read().unwrap_or_else(PoisonError::into_inner).get(&topic).cloned();
        known.unwrap_or_else(|| {
            let mut channels = self.channels.write().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(channels.entry(topic).or_default())
        })
    }

    /// Whether a topic has a channel. One that had a channel loses it only when its contract is removed.
    pub(crate) fn has(&self, topic: Topic) -> bool {
        self.channels.read().unwrap_or_else(PoisonError::into_inner).contains_key(&topic)
    }

    /// Drops the channels of a contract that was removed.
    fn remove_instrument(&self, id: InstrumentId) {
        let mut channels = self.channels.write().unwrap_or_else(PoisonError::into_inner);
        let candles = Interval::ALL.map(|interval| Topic::Candles(id, interval));
        for topic in [Topic::Book(id), Topic::Trades(id), Topic::Ticker(id)].iter().chain(&candles) {
            channels.remove(topic);
        }
    }

    /// Publishes an update and notifies the subscribers. The message is a JSON object without `after`.
    pub(crate) fn publish(&self, channel: &Arc<Channel>, seq: u64, message: &str, snapshot: SnapshotFn) {
        let bytes = message.len();
        channel.publish(seq, message, snapshot);
        self.budget.lock().unwrap_or_else(PoisonError::into_inner).add(channel, seq, bytes);
        self.notify(channel);
    }

    /// Restarts a channel with a new snapshot and notifies the subscribers.
    pub(crate) fn restart(&self, topic: Topic, seq: u64, snapshot: SnapshotFn) {
        let channel = self.channel(topic);
        channel.restart(seq, snapshot);
        self.notify(&channel);
    }

    /// Records the log's last restore. Call this before publishing any event that follows the restore.
    fn set_history(&self, last_restore: Token) {
        self.history.store(last_restore.0, Ordering::Release);
    }

    /// The `history` token to send in a public channel's messages. It identifies the cluster's last restore,
    /// after which event numbers are reused, so that old positions can be told from new ones. A failover
    /// reuses no event number, and leaves the token unchanged. `None` if there has been no restore, or the
    /// topic carries no exchange data.
    fn history_of(&self, topic: Topic) -> Option<Token> {
        let history = self.history.load(Ordering::Acquire);
        (history != 0 && topic.is_of_exchange()).then_some(Token(history))
    }

    /// Whether the channels with exchange data are up to date.
    pub(crate) fn is_current(&self) -> bool {
        *self.current.borrow()
    }

    /// Marks the channels with exchange data as up to date or stale, and notifies all connections of a
    /// change.
    pub(crate) fn set_current(&self, current: bool) {
        self.current.send_if_modified(|known| std::mem::replace(known, current) != current);
    }

    /// Returns a receiver that is notified when the channels become up to date or stale.
    pub(crate) fn watch_current(&self) -> Receiver<bool> {
        self.current.subscribe()
    }

    /// Publishes a complete state that replaces all earlier ones.
    pub(crate) fn publish_state(&self, channel: &Arc<Channel>, seq: u64, message: &str) {
        channel.publish_state(seq, message);
        self.notify(channel);
    }

    fn notify(&self, channel: &Arc<Channel>) {
        // A client reads a channel after it has subscribed, so a later subscriber misses nothing.
        if !channel.has_subscribers() {
            return;
        }
        self.updated.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::clone(channel));
        self.wakeup.notify_one();
    }

    /// Wakes the subscribers of updated channels, forever. This is a separate task, so that the cost of
    /// publishing does not grow with the number of subscribers.
    pub(crate) async fn notify_subscribers(self: Arc<Self>, seed: u64) {
        let mut random = SmallRng::seed_from_u64(seed);
        loop {
            self.wakeup.notified().await;
            let updated = std::mem::take(&mut *self.updated.lock().unwrap_or_else(PoisonError::into_inner));
            updated.iter().for_each(|channel| channel.notify_all(&mut random));
        }
    }
}
