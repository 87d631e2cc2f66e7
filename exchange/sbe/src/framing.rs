//! Messages in a byte stream. Each begins with the Simple Open Framing Header (its length and its encoding, big endian) and SBE's
//! message header.

/// The longest message, with its headers.
pub const MAX_MESSAGE_LEN: usize = 65_536;
/// The version of the schema.
pub const SCHEMA_VERSION: u16 = 0;
pub(crate) const SCHEMA_ID: u16 = 0x4C53;

/// The framing header's code for SBE 1.0, little endian.
const ENCODING: u16 = 0xEB50;
/// Bytes of both headers.
pub(crate) const HEADERS_LEN: usize = 14;

/// The headers of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// Bytes of the whole message.
    pub len: usize,
    /// Bytes of its fixed fields.
    pub block_len: u16,
    /// Which message it is.
    pub template: u16,
    /// The sender's version of the schema.
    pub version: u16,
}

/// A whole message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Its headers.
    pub header: Header,
    /// What follows them.
    pub body: &'a [u8],
}

/// Why the next bytes of a stream are no message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FramingError {
    /// The stream can be read on after this message.
    #[error("the message has {} bytes, and {MAX_MESSAGE_LEN} is the limit: split it", .0.len)]
    TooLong(Header),
    /// The length is less than that of the headers.
    #[error(
        "the framing header has the length {0}: it is big endian, and counts all {HEADERS_LEN} bytes of the headers"
    )]
    TooShort(usize),
    /// The framing header names another encoding.
    #[error(
        "the framing header has the encoding {0:#06X}, not {ENCODING:#06X}: was the length of the message before it right?"
    )]
    Encoding(u16),
    /// The message header names another schema.
    #[error("the message header has the schemaId {0}, not {SCHEMA_ID}")]
    Schema(u16),
}

/// Whether a connection that begins with these bytes uses this protocol. FIX begins with `8`.
#[must_use]
pub fn begins_message(bytes: &[u8]) -> bool {
    bytes.first() == Some(&0)
}

/// The first message of these bytes; `None` if it is not complete.
///
/// # Errors
/// Its headers are wrong.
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

/// Appends a message whose body `write` appends.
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
