//! A WebSocket push channel, such as one instrument's order book, with its recent updates and its
//! subscribers.

use axum::extract::ws::Utf8Bytes;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use tokio::sync::Notify;

/// The number of updates that a channel keeps for slow or reconnecting clients. Clients that have missed more
/// get a snapshot.
const UPDATES_KEPT: usize = 256;

/// Writes a snapshot of the channel on demand.
pub(crate) type SnapshotFn = Arc<dyn Fn() -> String + Send + Sync>;

/// A snapshot that is written at most once and shared by all subscribers. It can list every instrument, so
/// writing it for each of many subscribers would stall the thread that serves all reads.
struct SharedSnapshot {
    write: SnapshotFn,
    text: OnceLock<Utf8Bytes>,
}

impl SharedSnapshot {
    fn new(write: SnapshotFn) -> Arc<Self> {
        Arc::new(Self { write, text: OnceLock::new() })
    }

    fn text(&self) -> Utf8Bytes {
        self.text.get_or_init(|| (self.write)().into()).clone()
    }
}

/// The changes after event `after`, up to and including event `seq`.
#[derive(Clone, Debug)]
struct Update {
    after: u64,
    seq: u64,
    /// A JSON object whose first field is `after`.
    text: Utf8Bytes,
}

impl Update {
    /// This update's message for a client that has received everything up to event `seen`. Web nodes group
    /// events into updates differently, so for a client that reconnected from another node, `seen` can fall
    /// inside this update. The message's `after` field is then rewritten to `seen`.
    fn message_after(&self, seen: u64) -> Utf8Bytes {
        match self.text.split_once(',') {
            Some((_, fields)) if seen > self.after => with_after(seen, fields),
            _ => self.text.clone(),
        }
    }
}

/// Prepends `after` to a JSON object. `fields` is that object without its opening brace.
fn with_after(after: u64, fields: &str) -> Utf8Bytes {
    format!("{{\"after\":{after},{fields}").into()
}

#[derive(Default)]
struct ChannelLog {
    updates: VecDeque<Update>,
    last: u64,
    /// `None` until the channel has started.
    snapshot: Option<Arc<SharedSnapshot>>,
}

/// A push channel to which WebSocket clients subscribe. Updates are numbered by the events that caused them,
/// so clients can continue at another web node.
#[derive(Default)]
pub(crate) struct Channel {
    log: Mutex<ChannelLog>,
    subscribers: Mutex<Vec<Weak<Notify>>>,
}

/// The updates that a client has not received yet.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NewUpdates {
    pub(crate) texts: Vec<Utf8Bytes>,
    /// The last event that the updates cover. If the channel has not started, this is the client's previous
    /// position, if any.
    pub(crate) seen: Option<u64>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Channel {
    /// Restarts the channel with the state at event `seq`. A client that has seen exactly this event needs no
    /// snapshot.
    pub(crate) fn restart(&self, seq: u64, snapshot: SnapshotFn) {
        let snapshot = Some(SharedSnapshot::new(snapshot));
        *lock(&self.log) = ChannelLog { updates: VecDeque::new(), last: seq, snapshot };
    }

    /// Publishes the changes since the last update up to event `seq`, with a new snapshot. The message is a
    /// JSON object, and the channel adds `after`.
    pub(crate) fn publish(&self, seq: u64, message: &str, snapshot: SnapshotFn) {
        let mut log = lock(&self.log);
        let after = std::mem::replace(&mut log.last, seq);
        if log.updates.len() == UPDATES_KEPT {
            log.updates.pop_front();
        }
        log.updates.push_back(Update {
            after,
            seq,
            text: with_after(after, message.trim_start_matches('{')),
        });
        log.snapshot = Some(SharedSnapshot::new(snapshot));
    }

    /// Drops the updates up to event `seq`.
    pub(crate) fn evict_upto(&self, seq: u64) {
        let mut log = lock(&self.log);
        let evicted = log.updates.partition_point(|update| update.seq <= seq);
        log.updates.drain(..evicted);
        if log.updates.is_empty() {
            log.updates.shrink_to_fit();
        }
    }

    /// Publishes a complete state. Earlier states are no longer sent.
    pub(crate) fn publish_state(&self, seq: u64, text: &str) {
        let snapshot = text.to_owned();
        self.restart(seq, Arc::new(move || snapshot.clone()));
    }

    /// The updates after event `seen`. Returns a snapshot instead if they are no longer buffered, or the
    /// client has seen nothing.
    pub(crate) fn updates_since(&self, seen: Option<u64>) -> NewUpdates {
        let log = lock(&self.log);
        let last = log.last;
        let Some(snapshot) = log.snapshot.clone() else { return NewUpdates { texts: Vec::new(), seen } };
        let first = log.updates.front().map_or(last, |first| first.after);
        if let Some(seen) = seen.filter(|seen| (first..=last).contains(seen)) {
            let from = log.updates.partition_point(|update| update.seq <= seen);
            let texts = log.updates.range(from..).map(|update| update.message_after(seen)).collect();
            return NewUpdates { texts, seen: Some(last) };
        }
        // Release the lock before serializing the snapshot, so that the publishing thread does not wait.
        drop(log);
        NewUpdates { texts: vec![snapshot.text()], seen: Some(last) }
    }

    /// Notifies `wakeup` of every update until it is dropped.
    pub(crate) fn subscribe(&self, wakeup: &Arc<Notify>) {
        lock(&self.subscribers).push(Arc::downgrade(wakeup));
    }

    /// Whether the channel has any subscribers.
    pub(crate) fn has_subscribers(&self) -> bool {
        !lock(&self.subscribers).is_empty()
    }

    /// Stops notifying `wakeup`.
    pub(crate) fn unsubscribe(&self, wakeup: &Arc<Notify>) {
        lock(&self.subscribers).retain(|subscriber| !std::ptr::eq(subscriber.as_ptr(), Arc::as_ptr(wakeup)));
    }

    /// Notifies all subscribers in random order, so that none is always first.
    pub(crate) fn notify_all(&self, random: &mut SmallRng) {
        let mut subscribers = lock(&self.subscribers);
        subscribers.shuffle(random);
        subscribers.retain(|subscriber| match subscriber.upgrade() {
            Some(wakeup) => {
                wakeup.notify_one();
                true
            }
            None => false,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    fn channel(upto: u64) -> Channel {
        let channel = Channel::default();
        for seq in (10..=upto).step_by(10) {
            channel.publish(seq, &format!("{{to {seq}}}"), Arc::new(move || format!("snapshot at {seq}")));
        }
        channel
    }

    fn update(after: u64, seq: u64) -> String {
        format!("{{\"after\":{after},to {seq}}}")
    }

    fn texts(channel: &Channel, seen: Option<u64>) -> Vec<String> {
        channel.updates_since(seen).texts.iter().map(|text| text.to_string()).collect()
    }

    #[test]
    fn a_reconnecting_client_gets_the_missed_updates_and_others_a_snapshot() {
        let channel = channel(40);
        assert_eq!(texts(&channel, None), ["snapshot at 40"]);
        assert_eq!(texts(&channel, Some(20)), [update(20, 30), update(30, 40)]);
        // Another web node may split the updates differently. `after` must still match the client's last
        // `seq`.
        assert_eq!(texts(&channel, Some(25)), [update(25, 30), update(30, 40)]);
        assert_eq!(texts(&channel, Some(40)), [""; 0]);
        assert_eq!(texts(&channel, Some(41)), ["snapshot at 40"], "the client has seen another history");
        assert_eq!(
            Channel::default().updates_since(Some(7)),
            NewUpdates { texts: Vec::new(), seen: Some(7) },
            "the channel has not begun"
        );
    }

    #[test]
    fn subscribers_share_one_snapshot_until_the_next_update() {
        let channel = channel(40);
        let (first, second) = (channel.updates_since(None), channel.updates_since(None));
        assert_eq!(first.texts[0].as_str().as_ptr(), second.texts[0].as_str().as_ptr());
        channel.publish(50, "{to 50}", Arc::new(|| "snapshot at 50".to_owned()));
        assert_eq!(texts(&channel, None), ["snapshot at 50"]);
    }

    #[test]
    fn a_restarted_channel_sends_a_snapshot_to_clients_without_the_state() {
        let channel = channel(40);
        channel.restart(50, Arc::new(|| "snapshot at 50".to_owned()));
        assert_eq!(texts(&channel, Some(40)), ["snapshot at 50"]);
        assert_eq!(texts(&channel, None), ["snapshot at 50"]);
        assert_eq!(texts(&channel, Some(50)), [""; 0], "the client has this state");
        channel.publish(60, "{to 60}", Arc::new(|| "snapshot at 60".to_owned()));
        assert_eq!(texts(&channel, Some(50)), [update(50, 60)]);
    }

    #[test]
    fn a_slow_reader_needs_bounded_memory_and_gets_a_snapshot() {
        let channel = channel(10 * (UPDATES_KEPT as u64 + 5));
        let kept: Vec<_> = (50..).step_by(10).take(UPDATES_KEPT).map(|seq| update(seq, seq + 10)).collect();
        assert_eq!(texts(&channel, Some(50)), kept);
        assert_eq!(texts(&channel, Some(40)), [format!("snapshot at {}", 10 * (UPDATES_KEPT + 5))]);
    }

    #[tokio::test]
    async fn no_subscriber_is_always_first() {
        let channel = Channel::default();
        let wakeups: Vec<Arc<Notify>> = (0..8).map(|_| Arc::default()).collect();
        wakeups.iter().for_each(|wakeup| channel.subscribe(wakeup));
        let mut random = SmallRng::seed_from_u64(1);
        let firsts: std::collections::BTreeSet<_> = (0..100)
            .map(|_| {
                channel.notify_all(&mut random);
                channel.subscribers.lock().expect("no panic")[0].as_ptr() as usize
            })
            .collect();
        assert_eq!(firsts.len(), wakeups.len());
        drop(wakeups);
        channel.notify_all(&mut random);
        assert!(channel.subscribers.lock().expect("no panic").is_empty(), "dropped subscribers are removed");
    }
}
