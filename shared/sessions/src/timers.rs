//! The timers of a service.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use wire::Nanos;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Timers {
    by_id: BTreeMap<u64, Nanos>,
    by_time: BTreeSet<(Nanos, u64)>,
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
}
