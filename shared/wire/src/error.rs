//! Errors from decoding a frame or event.

use crate::{MAX_FRAME_LEN, MAX_MESSAGE_LEN};

/// Why a message failed validation. Decoding returns this error instead of a view, so callers never read the
/// fields of an invalid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The input is shorter than the structure being read.
    #[error("truncated: {have} bytes where at least {need} are needed")]
    Truncated {
        /// Number of bytes received.
        have: usize,
        /// Number of bytes needed.
        need: usize,
    },
    /// The length field exceeds the limit of a message.
    #[error(
        "oversized: the length field says {length} bytes, the limit is {MAX_FRAME_LEN}, or {MAX_MESSAGE_LEN} with attachments"
    )]
    Oversized {
        /// The value of the length field, or the number of bytes received.
        length: usize,
    },
    /// The length field differs from the number of bytes received.
    #[error("the length field says {declared} bytes, {have} came")]
    Length {
        /// The value of the length field.
        declared: usize,
        /// Number of bytes received.
        have: usize,
    },
    /// The checksum does not match the bytes.
    #[error("corrupt: checksum {found:08x} computed, {declared:08x} declared")]
    Corrupt {
        /// The checksum in the message.
        declared: u32,
        /// The checksum of the received bytes.
        found: u32,
    },
    /// A wire version that this build does not support.
    #[error(
        "wire version {found} is used there, {} and {} here: upgrade the older node",
        crate::prelude::VERSION,
        crate::prelude::ATTACHED_VERSION
    )]
    Version {
        /// The version in the message.
        found: u8,
    },
    /// The kind is unknown or unexpected, such as an event where a command is required.
    #[error("kind 0x{kind:02x} is not known here: if a later release wrote it, upgrade this program")]
    UnknownKind {
        /// The kind byte.
        kind: u8,
    },
    /// The body has the wrong length for its kind, or a field has an invalid value.
    #[error("the body of kind 0x{kind:02x} ({have} bytes) has the wrong length or a value outside its table")]
    Body {
        /// The kind byte.
        kind: u8,
        /// Length of the body, in bytes.
        have: usize,
    },
}
