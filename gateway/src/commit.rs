//! Holds events until the commands that caused them are committed. So a change of sequencers cannot lose what
//! was reported to a client.

use cluster::CommittedStream;
use cluster::planted::{Fault, planted};
use wire::{Event, Outbound};

/// What to do with the next event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    /// Its cause is committed: clients may be told.
    Deliver,
    /// Its cause is not committed yet.
    Wait,
    /// Its cause is not part of the followed history. An event with the same number and other content will
    /// follow.
    Void,
}

/// Checks events in their order, and remembers the last one that was released.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CommitGate {
    /// Whether events wait for the commit. Without, an acknowledged order can be lost: for measurements only.
    is_enabled: bool,
    released: Outbound,
    void_events: u64,
}

impl CommitGate {
    pub(crate) fn new(is_enabled: bool) -> Self {
        Self { is_enabled, released: Outbound(0), void_events: 0 }
    }

    /// The events up to this one are known from a snapshot.
    pub(crate) fn skip_to(&mut self, event: Outbound) {
        self.released = event;
    }

    /// Checks the next event. One that may be delivered counts as released.
    pub(crate) fn check<I>(&mut self, event: &Event<'_>, stream: &CommittedStream<I>) -> Release {
        let cause = event.cause();
        if self.is_enabled {
            if cause.seq > stream.committed().seq {
                return Release::Wait;
            }
            // A cause that is too old to be remembered is in the history: the engine that publishes this
            // epoch's events has executed its first frame, and so everything that leads up to it.
            if stream.holds(cause) == Some(false) && !planted(Fault::JudgeEventByNumber) {
                self.void_events += 1;
                tracing::debug!(%cause, event = %{ event.header().outbound }, "an event is discarded: its command is not in the history");
                return Release::Void;
            }
        }
        self.released = event.header().outbound;
        Release::Deliver
    }

    /// The last event that was released.
    pub(crate) fn released(&self) -> Outbound {
        self.released
    }

    /// Events that were dropped since the history does not hold their cause.
    pub(crate) fn void_events(&self) -> u64 {
        self.void_events
    }
}
