//! Numbers of the exchange, each with a type of its own so that they cannot be confused.

#[cfg(feature = "exchange")]
pub use crate::exchange::units::*;
use serde::{Deserialize, Serialize};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The longest message (command frame or event) without attachments, in bytes.
pub const MAX_FRAME_LEN: usize = 256;

/// The longest message that any stream carries, in bytes: one with attachments.
pub const MAX_MESSAGE_LEN: usize = 8_192;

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

#[cfg(feature = "exchange")]
pub(crate) use number_type;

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
    /// The term of office of one sequencer process. The first is 1; 0 means that none has begun.
    Epoch(u32)
);
number_type!(
    /// The running hash over every frame up to and including one: two logs that agree on it agree on all before it.
    Chain(u64)
);
number_type!(
    /// The running hash of an engine over positions, commands and events.
    Digest(u64)
);
number_type!(
    /// A node of the cluster, by its number in the configuration; 0 is none.
    NodeId(u16)
);
number_type!(
    /// An incarnation of a gateway. It rises with each start, so that commands of earlier ones can be
    /// refused.
    Incarnation(u32)
);
number_type!(
    /// The number of a command within one incarnation of its gateway. The first is 1.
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
    /// The term of a hot engine: it rises with each takeover. Equal terms are ordered by node.
    Term(u32)
);
number_type!(
    /// A release of the engine's rules, made active by a sequenced command.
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

    /// The next multiple of the interval. Periodic work that is scheduled like this falls on common moments, and wakes a thread once
    /// for all of it.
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
    /// At this number gateways log a client out, and its next logon lets the numbers begin again. Until then the session gets no more drop
    /// copies: the numbers above are left for the events of its open orders and holds.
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
