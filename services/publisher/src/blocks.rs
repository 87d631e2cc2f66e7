//! Length-prefixed message blocks, the framing used by MoldUDP64 packets and ITCH files.

/// The size in bytes of each message's big-endian length prefix.
pub const LENGTH: usize = 2;

/// A buffer of length-prefixed messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocks {
    bytes: Vec<u8>,
    count: u64,
}

impl Blocks {
    /// Appends a message.
    ///
    /// # Panics
    /// If it is longer than a frame of the bus.
    pub fn push(&mut self, message: &[u8]) {
        self.push_with(|to| to.extend_from_slice(message));
    }

    /// Appends a message that `write` encodes directly into the buffer, and fills in its length prefix.
    pub(crate) fn push_with(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let begin = self.bytes.len();
        self.bytes.extend_from_slice(&[0; LENGTH]);
        write(&mut self.bytes);
        let length = self.bytes.len() - begin - LENGTH;
        assert!(length <= wire::MAX_FRAME_LEN, "a message fits a frame");
        self.bytes[begin..begin + LENGTH].copy_from_slice(&(length as u16).to_be_bytes());
        self.count += 1;
    }

    /// The number of messages.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// All messages with their lengths.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The messages in their order.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        messages(&self.bytes)
    }

    /// Removes all messages and keeps the allocated memory.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.count = 0;
    }
}

/// The complete messages at the beginning of a buffer.
pub fn messages(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk::<LENGTH>()?;
        let (message, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
        bytes = rest;
        Some(message)
    })
}
