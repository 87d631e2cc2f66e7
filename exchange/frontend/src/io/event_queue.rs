//! Passes committed events from the gateway's thread to the used-id index thread, without ever blocking the
//! gateway.
//!
//! Reading every event again from a logger would cost the logger and the gateway a tenth of their time. The
//! index therefore asks a logger only for events that the queue cannot supply: those from before the gateway
//! started, those dropped because the queue was full, and those from a standby engine whose results no other
//! engine confirmed.

use identifiers::{AppliedEvents, IdEvent};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use wire::Seq;

/// Events are sent together once this many have accumulated.
const BATCH_EVENTS: usize = 256;

/// Creates a queue that holds `capacity` events, in addition to those that the index is processing.
///
/// The receiver swaps the whole buffer for its own empty one. While it keeps up, both sides reuse a small
/// amount of memory, which stays in the CPU caches.
pub(super) fn event_queue(capacity: usize) -> (EventSender, EventReceiver) {
    let shared = Arc::new(Shared {
        events: Mutex::new(Vec::with_capacity(capacity)),
        last_dropped: 0.into(),
        last_revoked: 0.into(),
        limit: u64::MAX.into(),
    });
    let (notify, arrivals) = sync_channel(1);
    let sender = EventSender {
        notify,
        batch: Vec::with_capacity(2 * BATCH_EVENTS),
        capacity,
        shared: Arc::clone(&shared),
        last: 0,
    };
    (
        sender,
        EventReceiver { events: Vec::with_capacity(capacity), next: 0, shared, arrivals, continues: None },
    )
}

/// The queued events, and the watermarks by which the gateway flags events as dropped, revoked or
/// unconfirmed.
struct Shared {
    events: Mutex<Vec<IdEvent>>,
    /// The number of the last event dropped because the queue was full. It reveals the gap even if no later
    /// event arrives.
    last_dropped: AtomicU64,
    /// Queued events up to this number must not be applied to the index, because some of them came from a
    /// standby engine and will never be confirmed. The index fetches them from a logger instead.
    last_revoked: AtomicU64,
    /// The sequence number of the last command whose events may be applied. Events of later commands stay
    /// queued until a second engine has confirmed the results.
    limit: AtomicU64,
}

/// The sending half of the queue, used by the gateway's thread.
pub(super) struct EventSender {
    /// Wakes the index thread from [`EventReceiver::wait`].
    pub(super) notify: SyncSender<()>,
    /// Events that are not sent yet.
    batch: Vec<IdEvent>,
    capacity: usize,
    shared: Arc<Shared>,
    /// The number of the last event added.
    last: u64,
}

impl EventSender {
    /// Lets `append` add an event's entries to the local batch, which is moved into the queue by the next
    /// [`EventSender::send`].
    #[inline]
    pub(super) fn add_with<R>(&mut self, append: impl FnOnce(&mut Vec<IdEvent>) -> R) -> R {
        let result = append(&mut self.batch);
        let Some(event) = self.batch.last() else { return result };
        self.last = event.position.last.0;
        // Never split a multi-part event across batches. If early parts were dropped and the last one queued,
        // the receiver could not detect the gap.
        if self.batch.len() >= BATCH_EVENTS && !event.is_continued {
            self.send();
        }
        result
    }

    /// Moves the batch into the queue without blocking, dropping events that do not fit. If the receiver
    /// holds the lock, the batch is kept for the next call.
    pub(super) fn send(&mut self) {
        if !self.batch.is_empty()
            && let Ok(mut queued) = self.shared.events.try_lock()
        {
            let fitting = self.batch.len().min(self.capacity - queued.len());
            queued.extend_from_slice(&self.batch[..fitting]);
            if fitting < self.batch.len() {
                self.shared.last_dropped.store(self.last, Ordering::Relaxed);
            }
            self.batch.clear();
            drop(queued);
            // If the channel is full, the receiver has a notification already.
            let _ = self.notify.try_send(());
        }
    }

    /// Stops the receiver from applying the events of commands with a sequence number above `cause`. They
    /// stay queued until the limit is raised. Must be called before such an event is added.
    pub(super) fn set_limit(&mut self, cause: Seq) {
        self.shared.limit.store(cause.0, Ordering::Release);
    }

    /// Invalidates all events added so far, so that the index fetches them from a logger instead. Must be
    /// called before the limit is raised.
    pub(super) fn revoke(&mut self) {
        self.shared.last_revoked.store(self.last, Ordering::Relaxed);
    }
}

/// The receiving half of the queue, used by the index thread.
pub(super) struct EventReceiver {
    /// The events taken from the shared queue. `next` is the index of the first unprocessed one.
    events: Vec<IdEvent>,
    next: usize,
    shared: Arc<Shared>,
    arrivals: Receiver<()>,
    /// The position of the last queued event that was applied, or skipped because the index already had it.
    /// The queue is used only while this equals the index's own position.
    continues: Option<AppliedEvents>,
}

impl EventReceiver {
    /// Whether the queued events prove that the index, whose last event is `applied`, was built from a log
    /// history that a restore has since discarded. Epochs never decrease along one history. So if a queued
    /// event has a later epoch than the index's last event but no higher number, the histories differ. Asking
    /// the loggers would not reveal this while their journals are still shorter than the index.
    pub(super) fn contradicts(&self, applied: AppliedEvents) -> bool {
        self.continues.is_some_and(|seen| seen.last <= applied.last && seen.cause.epoch > applied.cause.epoch)
    }

    /// Blocks until events are sent or `timeout` has passed. Returns false at once if the caller must poll
    /// instead, because events are waiting for their confirmation or the sender is gone.
    pub(super) fn wait(&self, timeout: Duration) -> bool {
        self.next == self.events.len()
            && self.arrivals.recv_timeout(timeout) != Err(RecvTimeoutError::Disconnected)
    }

    /// The number of events in the shared queue.
    pub(super) fn waiting(&self) -> usize {
        self.shared.events.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// Applies the queued events that follow `applied`, and returns how many there were. Returns `None` if
    /// the next event must be fetched from a logger.
    ///
    /// The index on disk may come from a different log history than the queued events. The queue is therefore
    /// used only once it has delivered the same event as the index's last one: equal positions imply equal
    /// logs up to that point. If the two differ, only a logger can tell which history is the current one.
    pub(super) fn take(
        &mut self,
        mut applied: AppliedEvents,
        mut apply: impl FnMut(&IdEvent),
    ) -> Option<usize> {
        let mut count = 0;
        // Process the leftovers from the previous call first, then swap in the shared queue.
        for is_refilled in [false, true] {
            if is_refilled {
                self.events.clear();
                self.next = 0;
                let mut queued = self.shared.events.lock().unwrap_or_else(PoisonError::into_inner);
                std::mem::swap(&mut self.events, &mut queued);
            }
            // Order matters: take the events, then load the limit, then the revocation. The sender lowers the
            // limit before queueing an event, and raises it only after revoking.
            let limit = self.shared.limit.load(Ordering::Acquire);
            let last_revoked = self.shared.last_revoked.load(Ordering::Relaxed);
            while let Some(event) = self.events.get(self.next) {
                let position = event.position;
                if position.last > applied.last {
                    let is_next = self.continues == Some(applied) && position.last == applied.last.next();
                    if !is_next || position.last.0 <= last_revoked {
                        return (count > 0).then_some(count);
                    }
                    if position.cause.seq.0 > limit {
                        return Some(count);
                    }
                    apply(event);
                    if event.is_continued {
                        self.next += 1;
                        continue;
                    }
                    (applied, count) = (position, count + 1);
                }
                (self.continues, self.next) = (Some(position), self.next + 1);
            }
        }
        let lacks_events = self.shared.last_dropped.load(Ordering::Relaxed) > applied.last.0;
        (count > 0 || self.continues == Some(applied) && !lacks_events).then_some(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    impl EventSender {
        fn add(&mut self, event: IdEvent) {
            self.add_with(|batch| batch.push(event));
        }
    }
    use wire::{Chain, Epoch, Outbound, Position, Seq};

    fn position(number: u64, history: u64) -> AppliedEvents {
        let cause = Position { epoch: Epoch(1), seq: Seq(number / 2), chain: Chain(history) };
        AppliedEvents { last: Outbound(number), cause }
    }

    fn send(sender: &mut EventSender, numbers: impl IntoIterator<Item = u64>, history: u64) {
        for number in numbers {
            let mut event = IdEvent::default();
            event.position = position(number, history);
            sender.add(event);
        }
        sender.send();
    }

    fn take(receiver: &mut EventReceiver, applied: u64) -> Option<Vec<u64>> {
        let mut numbers = Vec::new();
        let count = receiver.take(position(applied, 1), |event| numbers.push(event.position.last.0))?;
        assert_eq!(count, numbers.len());
        Some(numbers)
    }

    #[test]
    fn the_queue_counts_behind_an_event_that_the_index_has_too() {
        let (mut sender, mut receiver) = event_queue(8);
        assert_eq!(take(&mut receiver, 4), None, "the gateway has no event yet");
        send(&mut sender, 5..=7, 1);
        assert_eq!(take(&mut receiver, 4), None, "the history is not compared yet");
        assert_eq!(take(&mut receiver, 5), Some(vec![6, 7]));
        assert_eq!(take(&mut receiver, 7), Some(vec![]));
        assert_eq!(take(&mut receiver, 0), None, "the index is set up again");
    }

    #[test]
    fn events_that_found_no_room_come_from_a_logger() {
        let (mut sender, mut receiver) = event_queue(4);
        send(&mut sender, 1..=9, 1);
        assert_eq!(take(&mut receiver, 1), Some(vec![2, 3, 4]));
        assert_eq!(take(&mut receiver, 4), None, "no later event is needed to show the gap");
        send(&mut sender, 10..=12, 1);
        assert_eq!([4, 9].map(|applied| take(&mut receiver, applied)), [None, None]);
        assert_eq!(take(&mut receiver, 11), Some(vec![12]));
    }

    #[test]
    fn an_event_counts_only_with_all_its_parts() {
        let (mut sender, mut receiver) = event_queue(BATCH_EVENTS - 1);
        let mut applied = 0;
        send(&mut sender, 1..=1, 1);
        for (number, parts) in [(2, 200), (3, 100)] {
            for remaining in (0..parts).rev() {
                let mut part = IdEvent::default();
                (part.position, part.is_continued) = (position(number, 1), remaining > 0);
                sender.add(part);
                // The index drains the queue while the gateway is partway through event 3.
                if (number, remaining) == (3, 10) {
                    assert_eq!(receiver.take(position(1, 1), |_| applied += 1), Some(0));
                }
            }
        }
        assert_eq!(receiver.take(position(1, 1), |_| applied += 1), Some(1));
        assert_eq!(applied, BATCH_EVENTS - 1, "all of event 2, and what fits of event 3");
        send(&mut sender, 4..=4, 1);
        assert_eq!(take(&mut receiver, 2), None);
        assert_eq!(take(&mut receiver, 3), None, "the queue has never had that event as a whole");
    }

    #[test]
    fn events_of_another_history_are_not_applied() {
        let (mut sender, mut receiver) = event_queue(8);
        send(&mut sender, 1..=6, 2);
        assert_eq!([3, 3, 6].map(|applied| take(&mut receiver, applied)), [None, None, None]);
    }

    #[test]
    fn events_wait_for_the_limit_and_revoked_ones_come_from_a_logger() {
        let (mut sender, mut receiver) = event_queue(16);
        sender.set_limit(Seq(1));
        send(&mut sender, 1..=8, 1);
        assert_eq!([1, 3].map(|applied| take(&mut receiver, applied)), [Some(vec![2, 3]), Some(vec![])]);
        sender.set_limit(Seq(2));
        assert_eq!(take(&mut receiver, 3), Some(vec![4, 5]));
        sender.revoke();
        sender.set_limit(Seq(u64::MAX));
        send(&mut sender, 9..=10, 1);
        assert_eq!([5, 7].map(|applied| take(&mut receiver, applied)), [None, None]);
        assert_eq!(take(&mut receiver, 8), Some(vec![9, 10]));
    }

    proptest! {
        #[test]
        fn the_index_gets_every_event_once_and_in_order(steps in prop::collection::vec((0_u64..12, 0_u64..12), 1..60)) {
            let (mut sender, mut receiver) = event_queue(8);
            let (mut sent, mut applied) = (0, 0);
            for (new, fetched) in steps {
                send(&mut sender, sent + 1..=sent + new, 1);
                sent += new;
                match take(&mut receiver, applied) {
                    Some(numbers) => {
                        prop_assert!(numbers.iter().copied().eq(applied + 1..=applied + numbers.len() as u64));
                        applied += numbers.len() as u64;
                    }
                    None => applied += fetched,
                }
            }
        }
    }
}
