//! Collects the events of one command until the engine publishes them.
//!
//! Events are encoded directly into reusable buffers, so the usual command allocates nothing. Each event gets
//! the next *outbound number*, a gap-free sequence across all commands. It depends only on the log, so
//! receivers can deduplicate the events of different engines.

use wire::attachment::Attachment;
use wire::event::EventMetadata;
use wire::{
    AttachmentBuffer, Attachments, Event, EventBody, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq,
    SessionId, SingleAttachment, event,
};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// The maximum number of event buffers that the sink adds at once when it is full. The limit is small enough
/// that the newly zeroed buffers are still in the CPU's cache when events are written to them.
const MAX_ADDED_BUFFERS: usize = 512;
/// When the sink outgrows its allocation, it reserves this multiple of the size that it needs, so that
/// reallocations, which copy all events, are rare.
const RESERVE_FACTOR: usize = 4;

/// A cache-line-aligned slot for one event. An event with long attachments spills into the following slots.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C, align(64))]
struct EventBuffer([u8; MAX_FRAME_LEN]);

impl EventBuffer {
    /// The length of the event that begins here.
    #[inline(always)]
    fn event_len(&self) -> usize {
        event::EventHeader::ref_from_prefix(&self.0).map_or(0, |(header, _)| header.length.into())
    }
}

/// The encoded events of one command, without their publisher and checksum. The sink assigns each event its
/// sequence number in the event stream (its outbound number), and these continue across commands. Per-session
/// report numbers come from the caller's session table.
#[derive(Clone, Debug)]
pub struct EventSink {
    /// Never shrinks: the first `used` buffers hold events, the rest is spare.
    buffers: Vec<EventBuffer>,
    used: usize,
    /// The number of events. `last` is the index of the buffer in which the newest event starts.
    count: usize,
    last: usize,
    next: Outbound,
    cause: Position,
    timestamp: Nanos,
    /// Where [`EventSink::change_last`] edits attachments, so that it need not allocate.
    scratch: AttachmentBuffer,
}

/// A point in the current command's events to which the sink can roll back.
#[derive(Clone, Copy, Debug)]
pub struct Savepoint {
    used: usize,
    last: usize,
}

/// A handle to an event that the current command has emitted.
#[derive(Clone, Copy, Debug)]
pub struct Written(usize);

impl EventSink {
    /// Creates an empty sink with capacity for `events` events per command. It grows in the rare case that a
    /// command emits more.
    #[must_use]
    pub fn with_capacity(events: usize) -> Self {
        let events = events.max(1);
        Self {
            buffers: vec![EventBuffer([0; MAX_FRAME_LEN]); events],
            used: 0,
            count: 0,
            last: 0,
            next: Outbound(1),
            cause: Position::GENESIS,
            timestamp: Nanos(0),
            scratch: AttachmentBuffer::default(),
        }
    }

    /// Resumes numbering at `next` when a replica is restored from a checkpoint.
    pub(crate) fn resume(&mut self, next: Outbound) {
        self.clear();
        self.next = next;
    }

    /// Starts a new command and clears the previous command's events. New events will carry `cause` (the
    /// command's position) and `timestamp`.
    #[inline]
    pub fn begin(&mut self, cause: Position, timestamp: Nanos) {
        self.clear();
        self.cause = cause;
        self.timestamp = timestamp;
    }

    /// Clears the events, without resetting the sequence number of the next event.
    #[inline]
    pub(crate) fn clear(&mut self) {
        (self.used, self.count) = (0, 0);
    }

    /// Marks the current end of the events, for a later [`EventSink::roll_back`].
    #[inline]
    #[must_use]
    pub fn savepoint(&self) -> Savepoint {
        Savepoint { used: self.used, last: self.last }
    }

    /// Removes the events since the savepoint, and calls `removed` with the session of each.
    pub fn roll_back(&mut self, to: Savepoint, mut removed: impl FnMut(SessionId)) {
        let mut at = to.used;
        while at < self.used {
            removed(event::addressee(&self.buffers[at].0).0);
            at += self.buffers[at].event_len().div_ceil(MAX_FRAME_LEN);
            (self.count, self.next.0) = (self.count - 1, self.next.0 - 1);
        }
        (self.used, self.last) = (to.used, to.last);
    }

    /// Adds an event addressed to `session`. `report` is the event's sequence number among that session's
    /// events.
    #[inline]
    pub fn emit<B: EventBody>(&mut self, session: SessionId, report: ReportSeq, body: &B) {
        let (to, metadata) = self.add(session, report);
        event::write(to, metadata, body);
    }

    /// Like `emit`, but takes a closure so that the body can be constructed in place.
    #[inline(always)]
    pub fn emit_with<B: EventBody>(
        &mut self,
        session: SessionId,
        report: ReportSeq,
        body: impl FnOnce() -> B,
    ) {
        let (to, metadata) = self.add(session, report);
        event::write_header::<B>(to, metadata);
        to[event::EVENT_HEADER_LEN..][..size_of::<B>()].copy_from_slice(body().as_bytes());
    }

    /// Allocates the next event, and returns its buffer and header metadata. The caller must write the header
    /// and the body.
    #[inline(always)]
    pub fn add(
        &mut self,
        session: SessionId,
        report: ReportSeq,
    ) -> (&mut [u8; MAX_FRAME_LEN], EventMetadata) {
        let at = self.used;
        if at >= self.buffers.len() {
            self.grow();
        }
        let metadata = EventMetadata {
            outbound: self.next,
            cause: self.cause,
            timestamp: self.timestamp,
            session,
            report,
        };
        // Wrapping arithmetic is safe here: neither the buffered events nor the all-time total can approach
        // 2⁶⁴.
        (self.last, self.used) = (at, at.wrapping_add(1));
        (self.count, self.next) = (self.count.wrapping_add(1), Outbound(self.next.0.wrapping_add(1)));
        (&mut self.buffers[at].0, metadata)
    }

    /// Appends attachments to the last event, which must not have any yet.
    #[inline]
    pub fn attach(&mut self, attachments: Attachments<'_>) {
        if !attachments.is_empty() {
            self.append(self.buffers[self.last].event_len(), attachments);
        }
    }

    /// A fast path for `attach`, for one attachment. The last event must have body type `B`, and no extension.
    #[inline(always)]
    pub fn attach_single<B: EventBody>(&mut self, value: impl Attachment + Copy) {
        let (length, single) = (event::EVENT_HEADER_LEN + size_of::<B>(), SingleAttachment::new(value));
        let attachments = single.attachments();
        if length + attachments.added_len() <= MAX_FRAME_LEN {
            attachments.append_to(&mut self.buffers[self.last].0, length);
        } else {
            self.end_last_at(length + attachments.added_len());
            attachments.append_to(self.buffers[self.last..].as_mut_bytes(), length);
        }
    }

    /// Changes the last event's header as [`event::mark_copy`] does.
    #[inline]
    pub fn mark_last(&mut self, of: event::CopyOf) {
        event::mark_copy(&mut self.buffers[self.last].0, of);
    }

    /// Writes attachments at byte offset `length` of the last event.
    #[inline(never)]
    fn append(&mut self, length: usize, attachments: Attachments<'_>) {
        self.end_last_at(length + attachments.added_len());
        attachments.append_to(self.buffers[self.last..].as_mut_bytes(), length);
    }

    /// Resizes the last event's allocation to hold `length` bytes, growing the sink if necessary.
    #[inline]
    pub fn end_last_at(&mut self, length: usize) {
        self.used = self.last + length.div_ceil(MAX_FRAME_LEN);
        while self.used > self.buffers.len() {
            self.grow();
        }
    }

    /// Adds an attachment to the last event, keeping its existing ones. Does nothing if there is no event.
    pub fn add_to_last(&mut self, value: &impl Attachment) {
        self.change_last(|all| all.add(value));
    }

    /// Lets `add` append any number of attachments to the last event. Does nothing if there is no event.
    pub fn change_last(&mut self, add: impl FnOnce(&mut AttachmentBuffer)) {
        let mut all = std::mem::take(&mut self.scratch);
        if let Some(event) = self.last().and_then(|last| Event::read_verified(self.bytes(last)).ok()) {
            all.set(event.attachments());
            add(&mut all);
            self.append(event.bytes().len() - event.attachments().added_len(), all.get());
        }
        self.scratch = all;
    }

    /// The last event's buffer, with capacity for `more` extra bytes. If `more` is not 0, call
    /// [`EventSink::end_last_at`] afterwards with the final length.
    #[inline]
    pub fn last_mut(&mut self, more: usize) -> &mut [u8] {
        self.end_last_at(self.buffers[self.last].event_len() + more);
        self.buffers[self.last..].as_mut_bytes()
    }

    /// The header of the last event.
    #[inline]
    #[must_use]
    pub fn last_header(&self) -> Option<&event::EventHeader> {
        let header = event::EventHeader::ref_from_prefix(&self.buffers[self.last].0).ok();
        header.filter(|_| self.count > 0).map(|(header, _)| header)
    }

    /// A handle to the last event, if the current command has emitted any.
    #[inline]
    #[must_use]
    pub fn last(&self) -> Option<Written> {
        (self.count > 0).then_some(Written(self.last))
    }

    /// The encoded bytes of an event that the current command has emitted.
    #[inline]
    #[must_use]
    pub fn bytes(&self, Written(at): Written) -> &[u8] {
        &self.buffers[at..].as_bytes()[..self.buffers[at].event_len()]
    }

    /// Emits a copy of an earlier event, addressed to another session. `of` identifies the original in the
    /// copy's header.
    pub fn copy(
        &mut self,
        Written(original): Written,
        session: SessionId,
        report: ReportSeq,
        of: event::CopyOf,
    ) {
        let outbound = self.add(session, report).1.outbound;
        self.end_last_at(self.buffers[original].event_len());
        self.buffers.copy_within(original..original + self.used - self.last, self.last);
        let (header, _) = event::EventHeader::mut_from_prefix(&mut self.buffers[self.last].0)
            .expect("a buffer holds a header");
        (header.outbound, header.session, header.report, header.copy) = (outbound, session, report, of);
    }

    /// Adds a copy of an event that another sink holds. It must have the next sequence number.
    pub(crate) fn add_encoded(&mut self, event: &[u8]) {
        self.add(SessionId(0), ReportSeq(0));
        self.end_last_at(event.len());
        self.buffers[self.last..].as_mut_bytes()[..event.len()].copy_from_slice(event);
    }

    /// Adds an event that is addressed to no session.
    #[inline(never)]
    pub fn announce<B: EventBody>(&mut self, body: &B) {
        self.emit(SessionId(0), ReportSeq(0), body);
    }

    /// Number of events that the command caused.
    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether the current command has emitted no events.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The position of the command whose events these are.
    #[must_use]
    pub fn cause(&self) -> Position {
        self.cause
    }

    /// The sequence number that the next event will get in the event stream.
    #[inline]
    #[must_use]
    pub fn outbound(&self) -> Outbound {
        self.next
    }

    /// The encoded events, in order.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        let mut rest = &self.buffers[..];
        (0..self.count).map(move |_| {
            let (event, length) = (rest, rest[0].event_len());
            rest = &rest[length.div_ceil(MAX_FRAME_LEN)..];
            &event.as_bytes()[..length]
        })
    }

    /// The event, if the command caused exactly one.
    #[inline]
    pub(crate) fn only(&self) -> Option<&[u8]> {
        let length = self.buffers.first().filter(|_| self.count == 1)?.event_len();
        self.buffers.as_bytes().get(..length)
    }

    /// See [`EventSink::only`].
    #[inline]
    pub(crate) fn only_mut(&mut self) -> Option<&mut [u8]> {
        let length = self.buffers.first().filter(|_| self.count == 1)?.event_len();
        self.buffers.as_mut_bytes().get_mut(..length)
    }

    /// Mutable access to the encoded events, in order, for filling in the publisher.
    #[inline]
    pub fn iter_mut(&mut self) -> impl ExactSizeIterator<Item = &mut [u8]> {
        let mut rest = &mut self.buffers[..];
        (0..self.count).map(move |_| {
            let length = rest[0].event_len();
            let (event, after) = std::mem::take(&mut rest).split_at_mut(length.div_ceil(MAX_FRAME_LEN));
            rest = after;
            &mut event.as_mut_bytes()[..length]
        })
    }

    /// Adds buffers. Page faults dominate the cost of a command with very many events, so this reserves
    /// address space generously, asks for huge pages, and touches only the buffers that are needed next.
    #[cold]
    fn grow(&mut self) {
        let len = self.buffers.len() + self.buffers.len().min(MAX_ADDED_BUFFERS);
        if len > self.buffers.capacity() {
            let mut larger = memory::with_huge_pages(Vec::with_capacity(RESERVE_FACTOR * len));
            larger.extend_from_slice(&self.buffers);
            self.buffers = larger;
        }
        self.buffers.resize(len, EventBuffer([0; MAX_FRAME_LEN]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(IntoBytes, Immutable)]
    #[repr(C)]
    struct Counted(u32);

    impl EventBody for Counted {
        const KIND: u8 = wire::prelude::FIRST_EVENT_KIND;
    }

    #[test]
    fn events_are_numbered_across_commands_and_keep_their_order_when_the_sink_grows() {
        let mut sink = EventSink::with_capacity(2);
        sink.begin(Position::GENESIS, Nanos(7));
        for count in 0..5 {
            sink.announce(&Counted(count));
        }
        assert_eq!(sink.len(), 5);
        assert_eq!(sink.outbound(), Outbound(6));
        sink.begin(Position::GENESIS, Nanos(8));
        sink.announce(&Counted(9));
        assert_eq!(sink.iter().len(), 1);
        for bytes in sink.iter_mut() {
            event::set_publisher(bytes, event::PublishingEngine::default());
            let header = *Event::read(bytes).expect("spoken and sealed").header();
            assert_eq!({ header.outbound }, Outbound(6));
            assert_eq!({ header.timestamp }, Nanos(8));
        }
    }
}
