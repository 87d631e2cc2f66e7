//! Newtypes for times, ids and sequence numbers, so that the compiler catches mix-ups.

use serde::{Deserialize, Serialize};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The longest message (command frame or event) without attachments, in bytes.
pub const MAX_FRAME_LEN: usize = 256;

/// The maximum length of a message with attachments, in bytes. No stream carries anything longer.
pub const MAX_MESSAGE_LEN: usize = 8_192;

/// Defines a newtype for a number that messages contain.
#[macro_export]
macro_rules! number_type {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(Serialize, Deserialize, FromBytes, IntoBytes, KnownLayout, Immutable)]
        #[repr(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number_type!(
    /// Nanoseconds: since the Unix epoch for a timestamp, otherwise a duration.
    Nanos(u64)
);
number_type!(
    /// The number of a command in the sequenced stream. The first is 1; 0 is the position before it.
    Seq(u64)
);
number_type!(
    /// The number of an event in the events stream. The first is 1; 0 is the position before it.
    Outbound(u64)
);
number_type!(
    /// One sequencer process's period as leader, like a Raft term. The first is 1; 0 means that none has
    /// begun.
    Epoch(u32)
);
number_type!(
    /// A chain hash: the running hash of the log up to and including a given frame. Logs with the same chain
    /// hash agree on all earlier frames.
    Chain(u64)
);
number_type!(
    /// An engine's running hash of positions, commands and events. Engines compare digests to detect
    /// divergence.
    Digest(u64)
);
number_type!(
    /// A node of the cluster, by its number in the configuration; 0 is none.
    NodeId(u16)
);
number_type!(
    /// A gateway's incarnation number. It increases on every start, so that commands from earlier
    /// incarnations can be fenced off.
    Incarnation(u32)
);
number_type!(
    /// A gateway's own sequence number for a command. It starts at 1 each time the gateway starts (as a new
    /// incarnation).
    SourceSeq(u64)
);
number_type!(
    /// A FIX or HTTP session of a participant, by its number in the configuration.
    SessionId(u32)
);
number_type!(
    /// The number of an event among those addressed to one session; the first is 1.
    ReportSeq(u32)
);
number_type!(
    /// The hot engine's term, which increases with each takeover. Ties are broken by node id.
    Term(u32)
);
number_type!(
    /// A version of the engine's rules, activated by a command in the log.
    Rules(u32)
);

impl Nanos {
    /// One microsecond.
    pub const MICRO: Self = Self(1_000);
    /// One millisecond.
    pub const MILLI: Self = Self(1_000_000);
    /// One second.
    pub const SECOND: Self = Self(1_000_000_000);

    /// This many milliseconds.
    #[must_use]
    pub const fn from_millis(ms: u64) -> Self {
        Self(ms * 1_000_000)
    }

    /// This many microseconds.
    #[must_use]
    pub const fn from_micros(us: u64) -> Self {
        Self(us * 1_000)
    }

    /// The sum, limited to the largest value.
    #[must_use]
    pub const fn saturating_add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    /// The first multiple of `interval` after this time. Aligning periodic tasks this way makes their
    /// deadlines coincide, so one wake-up serves them all.
    #[must_use]
    pub const fn next_period(self, interval: Self) -> Self {
        let latest = self.saturating_add(interval).0;
        if interval.0 == 0 { self } else { Self(latest - latest % interval.0) }
    }

    /// The time since `earlier`, or zero if that lies in the future.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Self {
        Self(self.0.saturating_sub(earlier.0))
    }
}

impl Seq {
    /// The number after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl Outbound {
    /// The number after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl ReportSeq {
    /// Keeps a session's 32-bit report number from overflowing. When the number reaches this value, the
    /// gateway logs the client out, and the next logon restarts the numbering. Until that logon the session
    /// gets no drop copies, which saves the remaining numbers for events about its own open orders and holds.
    pub const LIMIT: Self = Self(4_000_000_000);

    /// The number after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl SourceSeq {
    /// The number after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}
