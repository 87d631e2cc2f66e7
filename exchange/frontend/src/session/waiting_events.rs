//! A session's events that cannot be reported yet, because earlier ones are missing or the socket is full.
//!
//! They could all be fetched from the log later. But a fetch is slower than a busy session's trading, so such a
//! session would never catch up after its socket was full for a moment.

use std::collections::VecDeque;
use wire::ReportSeq;

/// The most bytes of events to buffer for one session. Further events are fetched from the log when their turn
/// comes, so the client gets their reports later, but complete and in order.
pub(super) const MAX_WAITING_BYTES: usize = 8 << 20;

/// A bounded queue of one session's unreported events, oldest first. Events that did not fit leave gaps in the
/// report numbers, which the gateway fills from the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct WaitingEvents {
    events: VecDeque<(ReportSeq, Box<[u8]>)>,
    bytes: usize,
}

impl WaitingEvents {
    /// Keeps an event if it fits.
    pub(super) fn push(&mut self, report: ReportSeq, event: &[u8]) {
        if self.bytes + event.len() <= MAX_WAITING_BYTES {
            self.bytes += event.len();
            self.events.push_back((report, event.into()));
        }
    }

    /// Discards the events up to `delivered`, and returns the report number of the next one.
    #[inline]
    pub(super) fn first_after(&mut self, delivered: ReportSeq) -> Option<ReportSeq> {
        while self.events.front()?.0 <= delivered {
            self.pop();
        }
        self.events.front().map(|(report, _)| *report)
    }

    pub(super) fn pop(&mut self) -> Option<Box<[u8]>> {
        let (_, event) = self.events.pop_front()?;
        self.bytes -= event.len();
        if self.events.is_empty() {
            self.clear();
        }
        Some(event)
    }

    /// Discards all events, and frees their memory.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}
