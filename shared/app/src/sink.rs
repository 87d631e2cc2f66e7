//! The events of one command: encoded, numbered, and held until they are published.

#[cfg(feature = "exchange")]
use wire::EventBody;
use wire::attachment::Attachment;
use wire::event::EventMetadata;
use wire::{
    AttachmentBuffer, Attachments, Event, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq, SessionId,
    event,
};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// Room for one event, aligned to a cache line. One with long attachments continues in the next ones.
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

/// The events of one command, encoded but not yet sealed with their sender. The sink counts the outbound number, which goes on
/// from command to command. The number within a session belongs to the session table.
#[derive(Clone, Debug)]
pub struct EventSink {
    /// Never shrinks: the first `used` buffers hold events, the rest is spare.
    buffers: Vec<EventBuffer>,
    used: usize,
    /// The number of events, and the first buffer of the last one.
    count: usize,
    last: usize,
    next: Outbound,
    cause: Position,
    timestamp: Nanos,
}

/// How far a command's events were at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Savepoint {
    used: usize,
    last: usize,
}

/// The place of an event of the present command.
#[derive(Clone, Copy, Debug)]
pub struct Written(usize);

impl EventSink {
    /// An empty sink with room for this many events of one command. It grows if a command causes more, which is rare.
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
        }
    }

    /// Continues with this outbound number, behind events that another process wrote.
    pub(crate) fn resume(&mut self, next: Outbound) {
        self.clear();
        self.next = next;
    }

    /// Clears the events of the last command. The following ones are caused by `cause` and have this timestamp.
    #[inline]
    pub fn begin(&mut self, cause: Position, timestamp: Nanos) {
        self.clear();
        self.cause = cause;
        self.timestamp = timestamp;
    }

    /// Clears the events; the outbound number stays.
    #[inline]
    pub(crate) fn clear(&mut self) {
        (self.used, self.count) = (0, 0);
    }

    /// For [`EventSink::roll_back`].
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

    /// Adds an event for `session` with its report number.
    #[inline]
    #[cfg(feature = "exchange")]
    pub fn emit<B: EventBody>(&mut self, session: SessionId, report: ReportSeq, body: &B) {
        let (to, metadata) = self.add(session, report);
        event::write(to, metadata, body);
    }

    /// The same for a body that is made in its place.
    #[inline(always)]
    #[cfg(feature = "exchange")]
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

    /// Adds an event, and returns its buffer and what belongs into its header. The caller writes both.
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
        // Neither events in memory nor those of all time come near 2⁶⁴.
        (self.last, self.used) = (at, at.wrapping_add(1));
        (self.count, self.next) = (self.count.wrapping_add(1), Outbound(self.next.0.wrapping_add(1)));
        (&mut self.buffers[at].0, metadata)
    }

    /// Adds attachments to the last event, which has none yet.
    #[inline]
    pub fn attach(&mut self, attachments: Attachments<'_>) {
        if !attachments.is_empty() {
            self.append(self.buffers[self.last].event_len(), attachments);
        }
    }

    /// The same for an event of this kind that fits into its buffer with them.
    #[inline(always)]
    #[cfg(feature = "exchange")]
    pub fn attach_short<B: EventBody>(&mut self, attachments: Attachments<'_>) {
        attachments.append_to(&mut self.buffers[self.last].0, event::EVENT_HEADER_LEN + size_of::<B>());
    }

    /// Writes attachments after so many bytes of the last event.
    #[inline(never)]
    fn append(&mut self, length: usize, attachments: Attachments<'_>) {
        self.end_last_at(length + attachments.added_len());
        attachments.append_to(self.buffers[self.last..].as_mut_bytes(), length);
    }

    /// Gives the last event the buffers for so many bytes.
    #[inline]
    pub fn end_last_at(&mut self, length: usize) {
        self.used = self.last + length.div_ceil(MAX_FRAME_LEN);
        while self.used > self.buffers.len() {
            self.grow();
        }
    }

    /// Adds an attachment to the last event, if there is one. It may have others.
    pub fn add_to_last(&mut self, value: &impl Attachment) {
        self.change_last(|all| all.add(value));
    }

    /// The same for any number of them.
    pub fn change_last(&mut self, add: impl FnOnce(&mut AttachmentBuffer)) {
        let Some(event) = self.last().and_then(|last| Event::read_verified(self.bytes(last)).ok()) else {
            return;
        };
        let mut all = AttachmentBuffer::default();
        all.set(event.attachments());
        add(&mut all);
        self.append(event.bytes().len() - event.attachments().added_len(), all.get());
    }

    /// The last event, with room for so many more bytes. [`EventSink::end_last_at`] must follow if there are any.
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

    /// The place of the last event.
    #[inline]
    #[must_use]
    pub fn last(&self) -> Option<Written> {
        (self.count > 0).then_some(Written(self.last))
    }

    /// An event of the present command.
    #[inline]
    #[must_use]
    pub fn bytes(&self, Written(at): Written) -> &[u8] {
        &self.buffers[at..].as_bytes()[..self.buffers[at].event_len()]
    }

    /// Adds a copy of an earlier event for another session. `of` says which event it is.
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

    /// Adds an event that is addressed to no session.
    #[inline(never)]
    #[cfg(feature = "exchange")]
    pub fn announce<B: EventBody>(&mut self, body: &B) {
        self.emit(SessionId(0), ReportSeq(0), body);
    }

    /// Number of events that the command caused.
    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// True if the command caused none.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The outbound number of the next event.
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

    /// The encoded events, in order, to put the sender in.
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

    #[cold]
    fn grow(&mut self) {
        let room = self.buffers.len() * 2;
        self.buffers.resize(room, EventBuffer([0; MAX_FRAME_LEN]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::event::RulesActivated;
    use wire::{Event, Rules};

    fn body(rules: u32) -> RulesActivated {
        RulesActivated { rules: Rules(rules), reserved: [0; 4] }
    }

    #[test]
    fn events_are_numbered_across_commands_and_keep_their_order_when_the_sink_grows() {
        let mut sink = EventSink::with_capacity(2);
        sink.begin(Position::GENESIS, Nanos(7));
        for rules in 0..5 {
            sink.announce(&body(rules));
        }
        assert_eq!(sink.len(), 5);
        assert_eq!(sink.outbound(), Outbound(6));
        sink.begin(Position::GENESIS, Nanos(8));
        sink.announce(&body(9));
        assert_eq!(sink.iter().len(), 1);
        for bytes in sink.iter_mut() {
            event::set_publisher(bytes, event::PublishingEngine::default());
            let header = *Event::read(bytes).expect("spoken and sealed").header();
            assert_eq!({ header.outbound }, Outbound(6));
            assert_eq!({ header.timestamp }, Nanos(8));
        }
    }
}
