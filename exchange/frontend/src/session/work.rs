//! Work queues and timers, so that a duty cycle visits only the sessions that have something to do.

use super::slices::SliceRequest;
use crate::exchange::used_ids::RequestIds;
use crate::session::held::HeldSessions;
use archive::ReportRange;
use exchange_messages::command::CancelOrder;
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use wire::{AttachmentBuffer, Nanos, Outbound};

/// Records whether a session is already in the output queue and the timer heap, so that not every message
/// adds an entry.
#[derive(Clone, Copy, Default)]
struct QueueMembership {
    has_outputs: bool,
    timer: Option<Nanos>,
}

/// The pending work of all sessions, which are identified by index.
#[derive(Default)]
pub(super) struct WorkQueues {
    places: Vec<QueueMembership>,
    outputs: Vec<usize>,
    timers: BinaryHeap<Reverse<(Nanos, usize)>>,
    /// Sessions that continue a resend in the next duty cycle.
    pub(super) resends: BTreeSet<usize>,
    /// Clients whose next reports are waiting in memory, and can be sent.
    pub(super) waiting_events: BTreeSet<usize>,
    /// Sessions with a logon command waiting to be sent.
    pub(super) logons: BTreeSet<usize>,
    /// Sessions with a logout command waiting to be sent.
    pub(super) logouts: BTreeSet<usize>,
    /// Sessions to log out once their requests are answered.
    pub(super) pending_logouts: BTreeSet<usize>,
    /// Sessions with PossDup requests whose outcome must be queried from the engine.
    pub(super) poss_dups: BTreeSet<usize>,
    pub(super) held: HeldSessions,
    /// The deferred cancels of the session whose input is being processed. Empty at all other times.
    pub(super) deferred: Vec<(CancelOrder, RequestIds, AttachmentBuffer)>,
    /// Ranges of missed events to fetch, each with the number of the latest event when the gap was found.
    pub(super) missing_events: Vec<(ReportRange, Outbound)>,
    /// When to ask for the next slice of a large mass cancel.
    pub(super) next_slice: Option<SliceRequest>,
}

impl WorkQueues {
    pub(super) fn add_session(&mut self) {
        self.places.push(QueueMembership::default());
    }

    /// Schedules the session's output for processing in this duty cycle.
    pub(super) fn enqueue(&mut self, index: usize) {
        if !std::mem::replace(&mut self.places[index].has_outputs, true) {
            self.outputs.push(index);
        }
    }

    pub(super) fn next_with_outputs(&mut self) -> Option<usize> {
        self.outputs.pop().inspect(|index| self.places[*index].has_outputs = false)
    }

    /// Sets the session's timer, unless it is already due earlier. A timer that fires early is simply
    /// re-armed, which avoids a heap update for every message.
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
            // Skip stale heap entries, which remain when a timer is moved to an earlier time.
            if self.places[index].timer.take_if(|set| *set == due).is_some() {
                return Some(index);
            }
        }
        None
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        let timer = self.timers.peek().map(|Reverse((due, _))| *due);
        [timer, self.held.next_deadline(), self.next_slice.map(|request| request.due)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Whether no work is pending, apart from timers and held requests.
    pub(super) fn is_empty(&self) -> bool {
        let sets = [
            &self.resends,
            &self.waiting_events,
            &self.logons,
            &self.logouts,
            &self.pending_logouts,
            &self.poss_dups,
        ];
        self.outputs.is_empty() && self.missing_events.is_empty() && sets.iter().all(|set| set.is_empty())
    }
}
