//! Tracks probes: requests without effect, which a node sends through the log as a read barrier.
//!
//! The gateway's report gives only the number of a probe's event. A node that follows a history which was
//! given up has an event of that number too. So the node looks for the probe's id among the events that it
//! applies.

use exchange_messages::ClOrdId;
use exchange_messages::event::TransferRejected;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::time::Instant;
use wire::{Event, Outbound, SessionId};

/// A probe that the engine has answered.
#[derive(Clone, Debug)]
pub(super) struct Probe {
    pub(super) sent: Instant,
    /// The number of the event with which the engine answered the probe.
    pub(super) event: Outbound,
    /// Whether this node has applied the probe's own event, and not merely one with its number.
    pub(super) is_applied: Arc<AtomicBool>,
}

/// The probes of a node.
#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// Each API key's last probe. A key has at most one probe in flight, which serves all of its reads that
    /// began before the probe was sent.
    last: Mutex<BTreeMap<SessionId, Arc<tokio::sync::Mutex<Option<Probe>>>>>,
    /// The probes whose events this node has not applied yet.
    awaited: Mutex<BTreeMap<ClOrdId, Weak<AtomicBool>>>,
}

impl Probes {
    pub(super) fn last_of(&self, key: SessionId) -> Arc<tokio::sync::Mutex<Option<Probe>>> {
        Arc::clone(self.last.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default())
    }

    /// Returns a flag that is set when the probe with this id is applied. Call this before sending the probe,
    /// because its event can arrive before its report.
    pub(super) fn await_event(&self, id: ClOrdId) -> Arc<AtomicBool> {
        let (is_applied, mut awaited) =
            (Arc::default(), self.awaited.lock().unwrap_or_else(PoisonError::into_inner));
        awaited.retain(|_, flag| flag.strong_count() > 0);
        awaited.insert(id, Arc::downgrade(&is_applied));
        is_applied
    }

    /// Handles an event that the node applies. The engine rejects every probe.
    pub(crate) fn handle_event(&self, event: &Event<'_>) {
        if let Some(TransferRejected { id, .. }) = event.body()
            && let Some(flag) = self.awaited.lock().unwrap_or_else(PoisonError::into_inner).remove(id)
            && let Some(is_applied) = flag.upgrade()
        {
            is_applied.store(true, Ordering::Release);
        }
    }
}
