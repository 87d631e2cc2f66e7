//! Stores requests' attachments, such as metadata. Postings have a fixed size, so attachments go to a
//! separate byte log, and postings refer to them by offset.

use super::Posting;
use crate::history::{History, LogKey, LogView};
use exchange_messages::AttachmentKind;
use exchange_messages::strings::AttachedStrings;
use std::io;
use wire::{AttachmentBuffer, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The kinds of optional request data ("attachments") that are saved in the details log. Others are dropped.
const STORED: [AttachmentKind; 13] = [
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
    AttachmentKind::CountsAt,
    AttachmentKind::ClosedBefore,
];

/// The location of a posting's details in the details log. Empty for most postings.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub(crate) struct DetailsRange {
    offset: u64,
    len: u16,
}

/// Appends an event's attachments of the `STORED` kinds to the details log, and returns their location.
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
pub struct Details(Vec<u8>);

impl Details {
    /// Replaces a hashed id or account name with its full string, if the request attached it.
    pub fn expand(&self, shown: &mut String) {
        let key = exchange_messages::ClOrdId::new(shown.as_bytes()).ok();
        if let Some(string) = key.and_then(|key| self.attachments().attached_string(key)) {
            string.clone_into(shown);
        }
    }

    /// The request's reference text. The posting itself stores only its hash.
    pub fn reference(&self) -> Option<&str> {
        str::from_utf8(self.attachments().get(AttachmentKind::Reference)?).ok()
    }

    /// The attachments as the request carried them.
    pub fn attachments(&self) -> Attachments<'_> {
        Attachments::read(&self.0).unwrap_or(Attachments::NONE)
    }
}

/// The details of all postings so far. Reading needs no lock.
#[derive(Debug)]
pub struct DetailsLog(LogView<u8>);

impl DetailsLog {
    /// Opens the log of details.
    pub fn of(history: &History) -> Self {
        Self(history.log(LogKey::Details))
    }

    /// Reads a posting's details.
    ///
    /// # Errors
    /// The node lacks them, or the file cannot be read.
    pub fn read(&self, posting: &Posting) -> io::Result<Details> {
        self.at(posting.details)
    }

    pub(crate) fn at(&self, DetailsRange { offset, len }: DetailsRange) -> io::Result<Details> {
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
