//! What a request has attached, such as its metadata. It has no fixed length, so it is in a log of bytes, and the postings of the request
//! refer to it.

use super::Posting;
use crate::history::{History, LogKey, LogView};
use std::io;
use wire::{AttachmentBuffer, AttachmentKind, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The attachments that are stored.
const STORED: [AttachmentKind; 11] = [
    AttachmentKind::Strings,
    AttachmentKind::Metadata,
    AttachmentKind::ValueDate,
    AttachmentKind::Reverses,
    AttachmentKind::Partner,
    AttachmentKind::Carried,
    AttachmentKind::Rebook,
    AttachmentKind::Origin,
    AttachmentKind::Original,
    AttachmentKind::HistoryId,
    AttachmentKind::Reference,
];

/// Where the details of a posting are in the log. Most have none.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub(crate) struct DetailsRange {
    offset: u64,
    len: u16,
}

/// Stores those of an event's attachments that are kept.
pub(super) fn store(history: &mut History, attachments: Attachments<'_>) -> DetailsRange {
    if attachments.is_empty() {
        return DetailsRange::default();
    }
    let mut kept = AttachmentBuffer::default();
    for kind in STORED {
        if let Some(value) = attachments.get(kind) {
            kept.add_bytes(kind, value);
        }
    }
    let bytes = kept.get().bytes();
    if bytes.is_empty() {
        return DetailsRange::default();
    }
    let len = u16::try_from(bytes.len()).expect("they are a part of one event");
    let range = DetailsRange { offset: history.end(LogKey::Details), len };
    history.push_bytes(LogKey::Details, bytes);
    range
}

/// The stored attachments of one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Details(Vec<u8>);

impl Details {
    /// Replaces the key of an id or a name by its string, if that is here.
    pub(crate) fn expand(&self, shown: &mut String) {
        let key = wire::ClOrdId::new(shown.as_bytes()).ok();
        if let Some(string) = key.and_then(|key| self.attachments().attached_string(key)) {
            string.clone_into(shown);
        }
    }

    /// The text behind the request's reference.
    pub(crate) fn reference(&self) -> Option<&str> {
        str::from_utf8(self.attachments().get(AttachmentKind::Reference)?).ok()
    }

    pub(crate) fn attachments(&self) -> Attachments<'_> {
        Attachments::read(&self.0).unwrap_or(Attachments::NONE)
    }
}

/// The details of all postings so far. Reading needs no lock.
#[derive(Debug)]
pub(crate) struct DetailsLog(LogView<u8>);

impl DetailsLog {
    pub(crate) fn of(history: &History) -> Self {
        Self(history.log(LogKey::Details))
    }

    /// Those of a posting.
    ///
    /// # Errors
    /// The node lacks them, or the file cannot be read.
    pub(crate) fn read(&self, posting: &Posting) -> io::Result<Details> {
        let DetailsRange { offset, len } = posting.details;
        if len == 0 {
            return Ok(Details::default());
        }
        let bytes = self.0.range(offset, len.into())?;
        if bytes.len() != usize::from(len) || Attachments::read(&bytes).is_none() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the details of a posting are damaged"));
        }
        Ok(Details(bytes))
    }
}
