//! Splits a byte stream into messages. Each message starts with the Simple Open Framing Header (length and
//! encoding type, big endian), followed by the SBE message header.

/// The maximum length of a message in bytes, including its headers.
pub const MAX_MESSAGE_LEN: usize = 65_536;
/// The version of the schema.
pub const SCHEMA_VERSION: u16 = 0;
pub(crate) const SCHEMA_ID: u16 = 0x4C53;

/// The framing header's code for SBE 1.0, little endian.
const ENCODING: u16 = 0xEB50;
/// The combined length of the framing header and the SBE message header.
pub(crate) const HEADERS_LEN: usize = 14;

/// The headers of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The length of the whole message in bytes, including the headers.
    pub len: usize,
    /// The length of the block of fixed-size fields (SBE `blockLength`).
    pub block_len: u16,
    /// The message type (SBE `templateId`).
    pub template: u16,
    /// The sender's version of the schema.
    pub version: u16,
}

/// A complete message whose body is not decoded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// The parsed framing and SBE headers.
    pub header: Header,
    /// The bytes after the headers.
    pub body: &'a [u8],
}

/// Why the next bytes of a stream are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FramingError {
    /// The message exceeds the size limit. The reader can skip it and continue.
    #[error("the message has {} bytes, and {MAX_MESSAGE_LEN} is the limit: split it", .0.len)]
    TooLong(Header),
    /// The length is less than that of the headers.
    #[error(
        "the framing header has the length {0}: it is big endian, and counts all {HEADERS_LEN} bytes of the headers"
    )]
    TooShort(usize),
    /// The framing header's encoding type is not little-endian SBE 1.0.
    #[error(
        "the framing header has the encoding {0:#06X}, not {ENCODING:#06X}: was the length of the message before it right?"
    )]
    Encoding(u16),
    /// The message header has the wrong `schemaId`.
    #[error("the message header has the schemaId {0}, not {SCHEMA_ID}")]
    Schema(u16),
}

/// Whether a connection that starts with these bytes uses the binary protocol rather than FIX. A binary
/// message starts with the high byte of its length, which is zero; FIX starts with `8`.
#[must_use]
pub fn begins_message(bytes: &[u8]) -> bool {
    bytes.first() == Some(&0)
}

/// Returns the first message in `bytes`, or `None` if it is incomplete.
///
/// # Errors
/// The headers are invalid, or the message is too long.
#[inline]
pub fn scan(bytes: &[u8]) -> Result<Option<Frame<'_>>, FramingError> {
    let Some(head) = bytes.first_chunk::<HEADERS_LEN>() else { return Ok(None) };
    let len = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize;
    let encoding = u16::from_be_bytes([head[4], head[5]]);
    let [block_len, template, schema, version] =
        [6, 8, 10, 12].map(|at| u16::from_le_bytes([head[at], head[at + 1]]));
    let header = Header { len, block_len, template, version };
    if encoding != ENCODING {
        Err(FramingError::Encoding(encoding))
    } else if schema != SCHEMA_ID {
        Err(FramingError::Schema(schema))
    } else if len < HEADERS_LEN {
        Err(FramingError::TooShort(len))
    } else if len > MAX_MESSAGE_LEN {
        Err(FramingError::TooLong(header))
    } else {
        Ok(bytes.get(HEADERS_LEN..len).map(|body| Frame { header, body }))
    }
}

/// Appends the headers, calls `write` to append the body, then fills in the total length.
#[inline]
pub(crate) fn write(to: &mut Vec<u8>, template: u16, block_len: usize, write: impl FnOnce(&mut Vec<u8>)) {
    let start = to.len();
    let mut head = [0; HEADERS_LEN];
    head[4..6].copy_from_slice(&ENCODING.to_be_bytes());
    for (at, value) in [(6, block_len as u16), (8, template), (10, SCHEMA_ID), (12, SCHEMA_VERSION)] {
        head[at..at + 2].copy_from_slice(&value.to_le_bytes());
    }
    to.extend_from_slice(&head);
    write(to);
    let len = u32::try_from(to.len() - start).unwrap_or(u32::MAX);
    to[start..start + 4].copy_from_slice(&len.to_be_bytes());
}
