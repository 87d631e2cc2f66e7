//! Local events: a gateway or logger that shares a process with an engine takes that engine's events from
//! memory, so that nobody has to pack, send and receive them.
//!
//! ```text
//! engine ── LocalWriter ──▶ LocalEvents ──▶ EventReader ──▶ gateway or logger
//!                                             ▲     │
//!              hot engine, successor ═════════╝     └──▶ requests the multicast while it needs it
//! ```
//!
//! An [`EventReader`] has one source at a time: the engine of its process, or an ordinary subscription. Both
//! number the events alike, so it switches by continuing with its next number at the other source. Whatever
//! goes wrong with the local engine, the remedy is the subscription, with its retransmissions.

mod channel;
mod reader;
mod watch;

pub use channel::{LocalEvents, LocalWriter, Progress};
pub use reader::{EventReader, TakeEvents};

use wire::Nanos;

/// The intervals of local events. Idle nodes learn of commits from the leading sequencer's heartbeats, so all
/// intervals are multiples of that heartbeat's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalTiming {
    /// The interval of the leading sequencer's heartbeats.
    pub lead: Nanos,
}

impl LocalTiming {
    /// The shortest interval between two announcements of the hot engine's digest. A journal stores events
    /// after each heartbeat of the leading sequencer, and should not have to wait for the digest then.
    #[must_use]
    pub const fn announcement(self) -> Nanos {
        Nanos(self.lead.0 / 2)
    }

    /// How long an engine multicasts after a request. Several repetitions in a row can get lost.
    #[must_use]
    pub const fn lease(self) -> Nanos {
        Nanos(10 * self.renewal().0)
    }

    /// The interval at which a reader repeats its request for the multicast.
    const fn renewal(self) -> Nanos {
        Nanos(2 * self.lead.0)
    }

    /// How long a local engine may make no progress although more is committed. If no client waits for its
    /// events, the engine itself looks for commits only once per heartbeat, and so gets more time.
    const fn patience(self, are_events_awaited: bool) -> Nanos {
        if are_events_awaited { self.lead } else { Nanos(4 * self.lead.0) }
    }

    /// A local engine that trails the log by this long counts as lagging.
    const fn longest_lag(self) -> Nanos {
        Nanos(10 * self.lead.0)
    }

    /// How long a lagging engine may make no progress, or get no confirmation. It pauses whenever it waits for the
    /// CPU or for frames that it has dropped.
    const fn patience_with_lag(self) -> Nanos {
        Nanos(200 * self.lead.0)
    }

    /// How long a journal waits for a further confirmation of its local engine's digest.
    const fn longest_unconfirmed(self) -> Nanos {
        Nanos(60 * self.lead.0)
    }

    /// How long the network may take to deliver events that a slow local engine already has.
    const fn longest_repair(self) -> Nanos {
        Nanos(4 * self.lead.0)
    }

    /// How long a local engine must keep up before a reader returns to it.
    const fn probation(self) -> Nanos {
        Nanos(20 * self.lead.0)
    }
}
