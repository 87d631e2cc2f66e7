//! The timers of a service.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Nanos, Seq};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Timers {
    by_id: BTreeMap<u64, Nanos>,
    by_time: BTreeSet<(Nanos, u64)>,
    /// When an operator quarantines (skips) a request's frame, the timers due at it are postponed to the next
    /// frame. This is the number of that next frame. Snapshots need not store it, because they are taken only
    /// at frames without a request, and those never postpone timers.
    #[serde(skip)]
    postponed_to: Option<Seq>,
}

impl Timers {
    /// Sets a timer, or cancels it if `due` is `None`.
    pub(crate) fn set(&mut self, id: u64, due: Option<Nanos>) {
        if let Some(before) = self.by_id.remove(&id) {
            self.by_time.remove(&(before, id));
        }
        if let Some(due) = due {
            self.by_id.insert(id, due);
            self.by_time.insert((due, id));
        }
    }

    /// Removes the earliest due timer and returns its id. Ties are broken by id.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<u64> {
        let &(_, id) = self.by_time.first().filter(|(due, _)| *due <= now)?;
        self.set(id, None);
        Some(id)
    }

    pub(crate) fn due_times(&self) -> impl Iterator<Item = Nanos> {
        self.by_time.iter().map(|(due, _)| *due)
    }

    /// Handles the timers that are due at a quarantined frame, and returns how many it has dropped.
    ///
    /// An operator quarantines (skips) a frame that stopped the engines, but the log does not say whether its
    /// request or a timer was at fault. If the frame has a request, the timers may be fine, so they are
    /// postponed to the next frame. If it has no request, or if that next frame is quarantined too, the
    /// timers are dropped, because otherwise they would stop the engines at every frame.
    pub(crate) fn quarantine(&mut self, frame: Seq, now: Nanos, is_request: bool) -> u64 {
        if is_request && self.postponed_to != Some(frame) {
            let is_due = self.by_time.first().is_some_and(|(due, _)| *due <= now);
            self.postponed_to = is_due.then(|| frame.next());
            return 0;
        }
        std::iter::from_fn(|| self.poll(now)).count() as u64
    }
}
