//! Holds each event until its originating command (its *cause*) is committed, so that a sequencer failover
//! cannot undo a result that a client has seen.
//!
//! The hot engine executes speculatively, in parallel with replication, so that the commit adds no network
//! hop. A new leader may drop an uncommitted command and reuse its sequence number. The gate therefore checks
//! the cause's chain hash as well, and discards events from an abandoned history.

use cluster::CommittedStream;
use cluster::planted::{Fault, planted};
use wire::{Event, Outbound};

/// What to do with the next event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    /// The originating command is committed, so the event may be sent to clients.
    Deliver,
    /// The originating command is not committed yet. Check the event again later.
    Wait,
    /// The originating command was dropped in a failover. Discard the event; a different one will reuse its
    /// number.
    Void,
}

/// Releases events in order as their originating commands commit, and tracks the last one released.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CommitGate {
    /// Whether events wait for the commit. Disabling this can lose acknowledged orders, so it is only for
    /// benchmarks.
    is_enabled: bool,
    released: Outbound,
    void_events: u64,
}

impl CommitGate {
    pub(crate) fn new(is_enabled: bool) -> Self {
        Self { is_enabled, released: Outbound(0), void_events: 0 }
    }

    /// Marks all events up to `event` as released, because a snapshot covers them.
    pub(crate) fn skip_to(&mut self, event: Outbound) {
        self.released = event;
    }

    /// Decides what to do with the next event, and marks it as released if it may be delivered.
    pub(crate) fn check<I>(&mut self, event: &Event<'_>, stream: &CommittedStream<I>) -> Release {
        let cause = event.cause();
        if self.is_enabled {
            if cause.seq > stream.committed().seq {
                return Release::Wait;
            }
            // Discard the event if the log has a different command at its sequence number. `holds` returns
            // `None` if the command is too old to check, and such an event is safe to deliver: an engine that
            // publishes in this epoch has executed the epoch's first frame, so its earlier history matches
            // the log.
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
    #[inline]
    pub(crate) fn released(&self) -> Outbound {
        self.released
    }

    /// The number of events discarded because their originating command was dropped from the log.
    #[inline]
    pub(crate) fn void_events(&self) -> u64 {
        self.void_events
    }
}
