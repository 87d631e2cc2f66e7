//! Attachments: type-length-value fields that follow the body and extension of a command or event. Since
//! rules version 6.
//!
//! They add optional or variable-length data without changing released body layouts. A message with
//! attachments has wire version [`ATTACHED_VERSION`] and up to [`MAX_MESSAGE_LEN`] bytes; a message without
//! them keeps the size and version of earlier releases. Body and extension accessors skip attachments, so
//! code that is unaware of them keeps working.

use crate::MAX_MESSAGE_LEN;
use crate::prelude::{ATTACHED_VERSION, Prelude};
use zerocopy::{FromBytes, Immutable, IntoBytes, TryFromBytes};

/// The size of an attachment's header: a one-byte kind and a two-byte length.
pub const HEAD_LEN: usize = 3;
/// The size of the trailer that ends a message and holds the total length of its attachments.
pub const TRAILER_LEN: usize = 2;
/// A request's attachments are echoed in its events if their kind is below this value.
const FIRST_NOT_RETURNED: u8 = 0x80;
/// The maximum total size of the attachments that are echoed from a request into its events. This many bytes
/// fit after any event body.
pub const MAX_RETURNED_LEN: usize = 4_096;

/// The kinds of attachments that the cluster itself uses. An application defines further kinds, and readers ignore
/// those that they do not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ClusterAttachmentKind {
    /// [`Receipt`](crate::operators::Receipt).
    Receipt = 0xAC,
    /// On a `Propose` command, the operator's signed instruction that awaits approval. It is encoded like the
    /// files that the console's `--hand-over` option writes.
    Instruction = 0xB1,
    /// [`Approval`](crate::operators::Approval).
    Approval = 0xB2,
    /// The payload of a custom service's request, reply or publication.
    Payload = 0xC2,
    /// [`OpenCluster`](crate::operators::OpenCluster).
    OpenCluster = 0xD0,
}

impl From<ClusterAttachmentKind> for u8 {
    #[inline]
    fn from(kind: ClusterAttachmentKind) -> Self {
        kind as Self
    }
}

/// An attachment with a fixed layout.
pub trait Attachment: TryFromBytes + IntoBytes + Immutable {
    /// The tag that identifies this attachment type on the wire.
    const KIND: u8;
}

/// An attachment behind its kind and length. Its size is a constant, so writing it needs no buffer and no loop.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(C, packed)]
pub struct SingleAttachment<T: Copy>(u8, [u8; 2], T);

impl<T: Attachment + Copy> SingleAttachment<T> {
    /// Puts the header before `value`.
    #[inline(always)]
    pub fn new(value: T) -> Self {
        Self(T::KIND, (size_of::<T>() as u16).to_le_bytes(), value)
    }

    /// The list whose only entry is this attachment.
    #[inline(always)]
    #[must_use]
    pub fn attachments(&self) -> Attachments<'_> {
        Attachments(self.as_bytes())
    }
}

/// A validated, zero-copy view of a message's attachments, which are in strictly ascending order of kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attachments<'a>(&'a [u8]);

impl<'a> Attachments<'a> {
    /// No attachments.
    pub const NONE: Self = Self(&[]);

    /// Validates encoded attachments. Returns `None` if one is truncated or the kinds are not strictly
    /// ascending.
    #[inline]
    #[must_use]
    pub fn read(bytes: &'a [u8]) -> Option<Self> {
        let (mut rest, mut last) = (bytes, None);
        while !rest.is_empty() {
            let (kind, _, after) = first(rest)?;
            if last.replace(kind).is_some_and(|last| last >= kind) {
                return None;
            }
            rest = after;
        }
        Some(Self(bytes))
    }

    /// Splits the bytes after a message's header into the body (including any extension) and the attachments.
    /// Returns `None` if the attachments are missing or invalid.
    #[inline]
    #[must_use]
    pub fn split(bytes: &'a [u8]) -> Option<(&'a [u8], Self)> {
        let (rest, length) = bytes.split_last_chunk::<TRAILER_LEN>()?;
        let (body, attachments) = rest.split_at(rest.len().checked_sub(u16::from_le_bytes(*length).into())?);
        Self::read(attachments)
            .filter(|found| {
                !found.is_empty()
                    && (found.0.len() <= MAX_RETURNED_LEN || found.returned().0.len() <= MAX_RETURNED_LEN)
            })
            .map(|found| (body, found))
    }

    /// The encoded attachments, without the trailer.
    #[must_use]
    pub const fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Whether there are no attachments.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// The number of bytes that the attachments add to a message, including the trailer.
    #[must_use]
    pub const fn added_len(self) -> usize {
        if self.is_empty() { 0 } else { self.0.len() + TRAILER_LEN }
    }

    /// Iterates over the attachments as `(kind, value)` pairs.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = (u8, &'a [u8])> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (kind, value, after) = first(rest)?;
            rest = after;
            Some((kind, value))
        })
    }

    /// Returns the raw value of the attachment of the given kind, if present.
    #[inline]
    #[must_use]
    pub fn get(self, kind: impl Into<u8>) -> Option<&'a [u8]> {
        let kind = kind.into();
        self.iter().find(|(found, _)| *found == kind).map(|(_, value)| value)
    }

    /// Reads an attachment as a slice of `T`. The slice is empty if the attachment is missing or malformed.
    #[must_use]
    pub fn list<T: FromBytes + Immutable>(self, kind: impl Into<u8>) -> &'a [T] {
        self.get(kind).and_then(|bytes| <[T]>::ref_from_bytes(bytes).ok()).unwrap_or_default()
    }

    /// Decodes the attachment of type `T`. Returns `None` if it is missing or malformed.
    #[inline]
    #[must_use]
    pub fn value<T: Attachment>(self) -> Option<T> {
        T::try_read_from_bytes(self.get(T::KIND)?).ok()
    }

    /// The attachment of type `T`, if there is no other.
    #[inline(always)]
    #[must_use]
    pub fn only<T: Attachment>(self) -> Option<T> {
        let ([kind, length @ ..], value) = self.0.split_first_chunk::<HEAD_LEN>()?;
        let is_only = *kind == T::KIND && usize::from(u16::from_le_bytes(*length)) == value.len();
        is_only.then(|| T::try_read_from_bytes(value).ok())?
    }

    /// The subset of a request's attachments that is echoed in its response and in every later event about
    /// its order.
    #[inline]
    #[must_use]
    pub fn returned(self) -> Self {
        let returned = self.iter().take_while(|(kind, _)| *kind < FIRST_NOT_RETURNED);
        Self(&self.0[..returned.map(|(_, value)| HEAD_LEN + value.len()).sum()])
    }

    /// Appends the attachments to the message in `message[..length]` and returns its new length. The caller
    /// must then write the checksum.
    ///
    /// # Panics
    /// If `message` has no space for [`Attachments::added_len`] more bytes, or the message would be too long.
    #[inline]
    pub fn append_to(self, message: &mut [u8], length: usize) -> usize {
        if self.is_empty() {
            return length;
        }
        let end = length + self.added_len();
        assert!(end <= MAX_MESSAGE_LEN, "a message of {end} bytes is too long");
        message[length..end - TRAILER_LEN].copy_from_slice(self.0);
        message[end - TRAILER_LEN..end].copy_from_slice(&(self.0.len() as u16).to_le_bytes());
        let (prelude, _) = Prelude::mut_from_prefix(message).expect("a message begins with its prelude");
        (prelude.length, prelude.version) = (end as u16, ATTACHED_VERSION);
        end
    }
}

/// The kind and the value of the first attachment, and the bytes after it.
#[inline]
fn first(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[kind, low, high], rest) = bytes.split_first_chunk::<HEAD_LEN>()?;
    let (value, rest) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
    Some((kind, value, rest))
}

/// An owned buffer for building or storing attachments. [`AttachmentBuffer::clear`] keeps the allocation for
/// reuse.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AttachmentBuffer(Vec<u8>);

impl AttachmentBuffer {
    /// A buffer with one attachment.
    #[must_use]
    pub fn of<T: Attachment>(value: &T) -> Self {
        let mut buffer = Self::default();
        buffer.add(value);
        buffer
    }

    /// The attachments.
    #[must_use]
    pub fn get(&self) -> Attachments<'_> {
        Attachments(&self.0)
    }

    /// Removes all attachments.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Replaces the buffer's contents with a copy of `attachments`.
    #[inline]
    pub fn set(&mut self, attachments: Attachments<'_>) {
        self.0.clear();
        self.0.extend_from_slice(attachments.0);
    }

    /// Where the attachment of the given kind begins, or would be inserted.
    #[inline]
    fn offset_of(&self, kind: u8) -> usize {
        let lower = self.get().iter().take_while(|(found, _)| *found < kind);
        lower.map(|(_, value)| HEAD_LEN + value.len()).sum()
    }

    /// Removes the attachment of the given kind, if there is one.
    pub fn remove(&mut self, kind: impl Into<u8>) {
        let kind = kind.into();
        let at = self.offset_of(kind);
        if let Some(len) = self.get().get(kind).map(<[u8]>::len) {
            self.0.drain(at..at + HEAD_LEN + len);
        }
    }

    /// Adds an attachment. Its kind must not already be present.
    pub fn add<T: Attachment>(&mut self, value: &T) {
        self.add_with(T::KIND, |to| to.extend_from_slice(value.as_bytes()));
    }

    /// Overwrites the attachment of type `T`. Does nothing if it is missing or has a different length.
    pub fn replace<T: Attachment>(&mut self, value: &T) {
        if let Some(before) = self.get_mut(T::KIND).filter(|before| before.len() == size_of::<T>()) {
            before.copy_from_slice(value.as_bytes());
        }
    }

    /// The value of the attachment of the given kind, for changing it in place.
    pub fn get_mut(&mut self, kind: impl Into<u8>) -> Option<&mut [u8]> {
        let kind = kind.into();
        let at = self.offset_of(kind) + HEAD_LEN;
        let len = self.get().get(kind)?.len();
        Some(&mut self.0[at..][..len])
    }

    /// Adds a raw attachment, unless `value` is empty. The kind must not already be present.
    pub fn add_bytes(&mut self, kind: impl Into<u8>, value: &[u8]) {
        self.add_with(kind, |to| to.extend_from_slice(value));
    }

    /// Appends `parts` to the attachment of the given kind, creating it if needed. The value must stay below
    /// 64 KiB.
    ///
    /// # Panics
    /// If the value gets more than 65,535 bytes.
    pub fn extend(&mut self, kind: impl Into<u8>, parts: &[&[u8]]) {
        let kind = kind.into();
        let at = self.offset_of(kind);
        let before = self.get().get(kind).map(<[u8]>::len);
        if before.is_none() {
            self.0.splice(at..at, [kind, 0, 0]);
        }
        let (end, len) = (at + HEAD_LEN + before.unwrap_or(0), self.0.len());
        self.0.splice(end..end, parts.iter().copied().flatten().copied());
        let length =
            u16::try_from(before.unwrap_or(0) + self.0.len() - len).expect("the caller limits the value");
        self.0[at + 1..at + HEAD_LEN].copy_from_slice(&length.to_le_bytes());
    }

    /// Adds an attachment whose value is the bytes that `write` appends. An empty value is omitted. The kind
    /// must not already be present.
    ///
    /// # Panics
    /// If the value has more than 65,535 bytes.
    pub fn add_with(&mut self, kind: impl Into<u8>, write: impl FnOnce(&mut Vec<u8>)) {
        let kind = kind.into();
        debug_assert!(self.get().get(kind).is_none(), "kind {kind:#04x} is attached once");
        let (at, end) = (self.offset_of(kind), self.0.len());
        self.0.extend_from_slice(&[kind, 0, 0]);
        write(&mut self.0);
        let length = self.0.len() - end - HEAD_LEN;
        if length == 0 {
            return self.0.truncate(end);
        }
        let written = u16::try_from(length).expect("the caller limits the value");
        self.0[end + 1..end + HEAD_LEN].copy_from_slice(&written.to_le_bytes());
        if at < end {
            self.0[at..].rotate_right(HEAD_LEN + length);
        }
    }
}
