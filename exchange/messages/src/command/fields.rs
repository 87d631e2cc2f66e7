//! Field types used in the exchange's commands.

use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Why a session ended.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum LogoutReason {
    /// The client asked for it.
    Requested = 1,
    /// The connection went away.
    Disconnected = 2,
    /// The gateway ended it, after a protocol error or at its shutdown.
    Gateway = 3,
}

/// Whether a logon starts the FIX sequence numbers over at 1 (FIX 141).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum ResetSeqNums {
    /// The numbers continue.
    No = 0,
    /// The numbers restart at 1.
    Yes = 1,
}

/// Whether a gateway asks the engine for a session's stored FIX sequence numbers when the client logs on.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum SequenceNumberRequest {
    /// The gateway does not request them, because its release predates this feature.
    Unasked = 0,
    /// The gateway requests them, so the engine publishes [`crate::event::SessionNumbers`] before
    /// [`crate::event::SessionOpened`].
    Asked = 1,
}

/// The maximum number of locally generated messages (heartbeats, gateway rejections) that a gateway may send
/// to a client after the last committed [`SessionMark`], the command that records in the log which sequence
/// numbers the gateway has used. After a failover, the new gateway skips this many FIX sequence numbers to
/// avoid reusing any.
pub const MOST_UNMARKED: u64 = 65_536;
