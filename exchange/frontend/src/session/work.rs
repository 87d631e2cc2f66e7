//! Which sessions have something to do, and when.

use crate::exchange::used_ids::RequestIds;
use crate::session::held::HeldSessions;
use archive::ReportRange;
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use wire::command::CancelOrder;
use wire::{AttachmentBuffer, Nanos, Outbound};

/// A session's places in the queues that it enters with every message.
#[derive(Clone, Copy, Default)]
struct Places {
    has_outputs: bool,
    timer: Option<Nanos>,
}

/// Sessions go by their indexes.
#[derive(Default)]
pub(super) struct WorkQueues {
    places: Vec<Places>,
    outputs: Vec<usize>,
    timers: BinaryHeap<Reverse<(Nanos, usize)>>,
    /// They continue a resend in the next cycle.
    pub(super) resends: BTreeSet<usize>,
    /// They have a logon that could not be sent yet.
    pub(super) logons: BTreeSet<usize>,
    /// The same for a logout.
    pub(super) logouts: BTreeSet<usize>,
    /// They are logged out once their requests are answered.
    pub(super) pending_logouts: BTreeSet<usize>,
    /// They have possible duplicates about which the engine is to be asked.
    pub(super) poss_dups: BTreeSet<usize>,
    pub(super) held: HeldSessions,
    /// Cancels of the session whose bytes are being handled. Empty at any other time.
    pub(super) deferred: Vec<(CancelOrder, RequestIds, AttachmentBuffer)>,
    /// Events that clients have missed and that are to be fetched, each with the last event of the log at that time.
    pub(super) missing_events: Vec<(ReportRange, Outbound)>,
}

impl WorkQueues {
    pub(super) fn add_session(&mut self) {
        self.places.push(Places::default());
    }

    /// Has the session's outputs processed in this cycle.
    pub(super) fn enqueue(&mut self, index: usize) {
        if !std::mem::replace(&mut self.places[index].has_outputs, true) {
            self.outputs.push(index);
        }
    }

    pub(super) fn next_with_outputs(&mut self) -> Option<usize> {
        self.outputs.pop().inspect(|index| self.places[*index].has_outputs = false)
    }

    /// Sets the session's timer unless it fires earlier. One that fires too early only sets itself again, so messages need not move it.
    pub(super) fn set_timer(&mut self, index: usize, due: Nanos) {
        let timer = &mut self.places[index].timer;
        if timer.is_none_or(|set| due < set) {
            *timer = Some(due);
            self.timers.push(Reverse((due, index)));
        }
    }

    /// The next session whose timer has fired.
    pub(super) fn next_due(&mut self, now: Nanos) -> Option<usize> {
        while let Some(&Reverse((due, index))) = self.timers.peek()
            && due <= now
        {
            self.timers.pop();
            // Otherwise it was set to an earlier time since, which is in the heap too.
            if self.places[index].timer.take_if(|set| *set == due).is_some() {
                return Some(index);
            }
        }
        None
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        self.timers.peek().map(|Reverse((due, _))| *due).into_iter().chain(self.held.next_deadline()).min()
    }

    /// Whether nothing waits but for a time.
    pub(super) fn is_empty(&self) -> bool {
        let sets = [&self.resends, &self.logons, &self.logouts, &self.pending_logouts, &self.poss_dups];
        self.outputs.is_empty() && self.missing_events.is_empty() && sets.iter().all(|set| set.is_empty())
    }
}
