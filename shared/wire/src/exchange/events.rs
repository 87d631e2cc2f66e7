//! Reads and writes the bodies of the exchange's events.

use crate::event::{CopyOf, EVENT_HEADER_LEN, EventHeader, EventMetadata};
use crate::prelude::VERSION;
use crate::{Epoch, Event, EventBody, EventData, EventExtension, FrameError, MAX_FRAME_LEN, NodeId, Term};
use zerocopy::{IntoBytes, KnownLayout, TryFromBytes};

/// Events of this and higher kinds are [safe to skip](Event::is_skippable).
pub const FIRST_SKIPPABLE_KIND: u8 = 0xF0;

impl<'a> Event<'a> {
    /// The body, read in place.
    pub fn data(&self) -> Result<EventData<'a>, FrameError> {
        EventData::read(self.header().kind, self.parts().0)
    }

    /// Whether a reader that does not know this kind of event may ignore it. Later releases choose such a kind for an
    /// event that changes no order, balance or definition.
    #[inline]
    #[must_use]
    pub fn is_skippable(&self) -> bool {
        self.header().kind >= FIRST_SKIPPABLE_KIND
    }

    /// Like [`Event::data`], but returns `None` for an event that is [safe to skip](Event::is_skippable), and for one that
    /// has its own accessor: [`Event::contract`] or [`Event::compact_transfers`]. A reader must stop at an error.
    #[inline]
    pub fn base_data(&self) -> Result<Option<EventData<'a>>, FrameError> {
        match self.data() {
            Err(_)
                if self.is_skippable() || self.contract().is_some() || self.compact_transfers().is_some() =>
            {
                Ok(None)
            }
            data => data.map(Some),
        }
    }

    /// Returns the body if the event is of `B`'s kind and its fields are valid. Any extension or attachments
    /// are ignored.
    #[inline]
    #[must_use]
    pub fn body<B: EventBody + TryFromBytes + KnownLayout>(&self) -> Option<&'a B> {
        let bytes = self.bytes().get(EVENT_HEADER_LEN..).filter(|_| self.header().kind == B::KIND as u8)?;
        B::try_ref_from_prefix(bytes).ok().map(|(body, _)| body)
    }

    /// The former name of [`Event::data`].
    #[deprecated(note = "renamed to `data`")]
    pub fn happening(&self) -> Result<EventData<'a>, FrameError> {
        self.data()
    }

    /// The optional extra fields that follow the event's body, if there are any.
    #[must_use]
    pub fn extension(&self) -> Option<EventExtension<'a>> {
        EventExtension::read(self.header().kind, self.parts().0)
    }
}

/// Writes an event into `to` and returns its length. [`set_publisher`] adds the publishing engine before it
/// is sent.
#[inline(always)]
pub fn write<B: EventBody>(to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata, body: &B) -> usize {
    let length = write_header::<B>(to, metadata);
    to[EVENT_HEADER_LEN..length].copy_from_slice(body.as_bytes());
    length
}

/// Writes only the event header and returns the full event's length. The caller writes the body.
#[inline(always)]
pub fn write_header<B: EventBody>(to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
    write_header_of::<B>(B::KIND as u8, to, metadata)
}

#[inline(always)]
pub(crate) fn write_header_of<B>(kind: u8, to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
    const { assert!(EVENT_HEADER_LEN + size_of::<B>() <= MAX_FRAME_LEN) };
    let length = EVENT_HEADER_LEN + size_of::<B>();
    let header = EventHeader {
        crc: 0,
        length: u16::try_from(length).expect("asserted above: at most MAX_FRAME_LEN"),
        kind,
        version: VERSION,
        outbound: metadata.outbound,
        spoken_in: Epoch(0),
        term: Term(0),
        speaker: NodeId(0),
        reserved: [0; 6],
        cause_seq: metadata.cause.seq,
        cause_chain: metadata.cause.chain,
        cause_epoch: metadata.cause.epoch,
        session: metadata.session,
        timestamp: metadata.timestamp,
        report: metadata.report,
        copy: CopyOf::default(),
    };
    to[..EVENT_HEADER_LEN].copy_from_slice(header.as_bytes());
    length
}

/// The former name of [`EventData`].
#[deprecated(note = "renamed to `EventData`")]
pub type Happening<'a> = EventData<'a>;
