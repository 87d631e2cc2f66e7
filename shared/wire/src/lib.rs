//! The messages of the cluster: frames, commands and events. `docs/internals/wire.md` specifies them byte by byte.
//!
//! Every message begins with the same 16 bytes, the [`prelude`], so that `bus` and `journal` can transport
//! and check messages that they do not understand. Behind it follows either a [`frame`] header (a command,
//! stamped by the sequencer) or an [`event`] header (its result, published by an engine).
//!
//! Messages are packed and little endian, and are read in place: a [`Frame`] or an [`Event`] is a checked
//! view of the bytes, never a copy.
//!
//! Orders, money and all other messages of the exchange need the default feature `exchange`. The cluster builds without it.
//!
//! Invariants:
//!
//! - No I/O, no clock, and no allocation but in the caller's buffers.
//! - Bytes are checked before any field is read from them.
//! - A position is always epoch, sequence number and chain, never a number alone.
//! - An event contains everything that its report to the client needs.
//!
//! # Decisions
//!
//! - Bodies are packed structs of typed fields, read in place. Big-endian machines are refused at compile time.
//! - Prices are integers in units of 10⁻ᵈ, not ticks, so that only the engine knows the tick.
//! - An id that 20 bytes cannot hold has a hash for its key, and its string is attached. The key is printable, so programs that know no
//!   strings still have a valid id.
//! - What has no fixed length is an attachment after the body. So released bodies and plain orders keep their size, and the engine
//!   repeats a broker's fields without knowing FIX.
//! - A damaged frame counts as a lost datagram. Any other fault in a frame was there when it was sent, and stops the reader.
//! - A transfer's legs name all amounts but the last, which makes the sum zero. So six legs and the gateway's word on the id fit into a
//!   frame.
//! - A batch causes the released kinds of events, with attachments, unless it asks for [compact](event::compact) ones. Gateways ask only
//!   where the configuration says so, because programs may rely on a number for each transfer. The old commands are executed as chains of
//!   one operation.

#![forbid(unsafe_code)]

#[cfg(target_endian = "big")]
compile_error!(
    "frames are little endian and read in place: a big-endian machine would need a converting reader"
);

pub mod ack;
pub mod attachment;
pub mod beat;
mod bodies;
pub mod command;
pub mod error;
pub mod event;
#[cfg(feature = "exchange")]
mod exchange;
pub mod extra;
pub mod frame;
pub mod operators;
pub mod position;
pub mod prelude;
mod rules;
pub mod text;
pub mod units;

pub use ack::Ack;
pub use attachment::{AttachmentBuffer, AttachmentKind, Attachments};
pub use beat::EngineHeartbeat;
pub use command::{Command, CommandBody, CommandKind};
pub use error::FrameError;
pub use event::Event;
pub use extra::{AnyCommand, ExtraCommand, ExtraCommandBody, ExtraCommandKind};
pub use frame::{Frame, FrameHeader};
pub use position::Position;
pub use text::{OperatorName, ReasonText, TextError, hexadecimal};
pub use units::*;

#[allow(deprecated, reason = "the former names stay usable")]
pub use {beat::Beat, text::Why};

#[cfg(feature = "exchange")]
#[allow(deprecated, reason = "the former names stay usable")]
pub use {
    event::{EventBody, EventData, EventKind, Happening},
    exchange::extra_events::ExtraEvent,
    exchange::texts::*,
    exchange::{
        auction, batch, calendar, customers, extension, holdings, keys, long_text, market, quotes, strings,
        terms,
    },
    extension::{CommandExtension, EventExtension},
    long_text::{LongText, LongTextError},
};

/// The source of operators' commands. No node has this number, and their source numbers never restart.
pub const OPERATORS: NodeId = NodeId(0);

/// The cluster's id in logs and epochs: XXH3-64 of its name.
#[must_use]
pub fn cluster_id(name: &str) -> u64 {
    twox_hash::XxHash3_64::oneshot(name.as_bytes())
}
