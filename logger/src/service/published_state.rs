//! Passes the logger's state from its writing thread to the history server, which tells it to followers.

use archive::LoggerState;
use node::Clock;
use std::sync::{Arc, Mutex, PoisonError};
use wire::{Epoch, Nanos};

/// How often the state is published. Followers subtract its age, so this only adds to their staleness.
const INTERVAL: Nanos = Nanos::from_millis(50);

/// The latest state, and when it was taken.
type Shared = Arc<Mutex<Option<(LoggerState, Nanos)>>>;

/// The writing thread's side.
#[derive(Debug, Default)]
pub(super) struct StatePublisher {
    shared: Shared,
    due: Nanos,
    /// The published epoch of the event journal.
    event_epoch: Option<Epoch>,
}

impl StatePublisher {
    /// Returns the function with which the history server reads the state and its age.
    pub(super) fn reader(&self, clock: Clock) -> archive::StateSource {
        let shared = Arc::clone(&self.shared);
        Box::new(move || {
            let (state, at) = shared.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
            Some((state, clock.now().since(at)))
        })
    }

    /// Whether to publish now. A new epoch of the event journal is due at once, because followers wait for it
    /// after a failover.
    pub(super) fn is_due(&self, now: Nanos, event_epoch: Option<Epoch>) -> bool {
        now >= self.due || event_epoch != self.event_epoch
    }

    /// Publishes the state without blocking. If a reader holds the lock, the state stays due.
    pub(super) fn publish(&mut self, now: Nanos, event_epoch: Option<Epoch>, state: LoggerState) {
        match self.shared.try_lock() {
            Ok(mut shared) => {
                *shared = Some((state, now));
                (self.due, self.event_epoch) = (now.next_period(INTERVAL), event_epoch);
            }
            Err(_) => self.due = now.saturating_add(Nanos::MILLI),
        }
    }

    pub(super) fn next_deadline(&self) -> Nanos {
        self.due
    }
}
