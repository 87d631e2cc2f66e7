//! The events of one command: encoded, numbered, and held until they are published.

use wire::attachment::Attachment;
use wire::event::EventMetadata;
use wire::{
    AttachmentBuffer, Attachments, Event, EventBody, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq,
    SessionId, event,
};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// Room for one event, aligned to a cache line. One with long attachments continues in the next ones.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C, align(64))]
struct EventBuffer([u8; MAX_FRAME_LEN]);

/// The events of one command, encoded but not yet sealed with their sender. The sink counts the outbound number, which goes on
/// from command to command. The number within a session belongs to the session table.
#[derive(Clone, Debug)]
pub struct EventSink {
    /// Never shrinks: the first `used` buffers hold events, the rest is spare.
    buffers: Vec<EventBuffer>,
    used: usize,
    lengths: Vec<u16>,
    next: Outbound,
    cause: Position,
    timestamp: Nanos,
}

/// How far a command's events were at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Savepoint {
    events: usize,
    used: usize,
}

/// The place of an event of the present command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    at: usize,
    length: usize,
}

impl EventSink {
    /// An empty sink with room for this many events of one command. It grows if a command causes more, which is rare.
    #[must_use]
    pub fn with_capacity(events: usize) -> Self {
        let events = events.max(1);
        Self {
            buffers: vec![EventBuffer([0; MAX_FRAME_LEN]); events],
            used: 0,
            lengths: Vec::with_capacity(events),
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
    pub(crate) fn clear(&mut self) {
        self.lengths.clear();
        self.used = 0;
    }

    pub(crate) fn savepoint(&self) -> Savepoint {
        Savepoint { events: self.len(), used: self.used }
    }

    /// Removes the events since the savepoint, and calls `removed` with the session of each.
    pub(crate) fn roll_back(&mut self, to: Savepoint, mut removed: impl FnMut(SessionId)) {
        let mut at = to.used;
        for length in self.lengths.drain(to.events..) {
            removed(event::addressee(&self.buffers[at].0).0);
            at += usize::from(length).div_ceil(MAX_FRAME_LEN);
            self.next.0 -= 1;
        }
        self.used = to.used;
    }

    /// Adds an event for `session` with its report number.
    #[inline]
    pub fn emit<B: EventBody>(&mut self, session: SessionId, report: ReportSeq, body: &B) {
        let (to, metadata) = self.add::<B>(session, report);
        event::write(to, metadata, body);
    }

    /// The same for a body that is made in its place.
    #[inline(always)]
    pub(crate) fn emit_with<B: EventBody>(&mut self, session: SessionId, report: ReportSeq, body: impl FnOnce() -> B) {
        let (to, metadata) = self.add::<B>(session, report);
        event::write_header::<B>(to, metadata);
        to[event::EVENT_HEADER_LEN..][..size_of::<B>()].copy_from_slice(body().as_bytes());
    }

    /// The buffer and the header of the next event.
    #[inline(always)]
    fn add<B: EventBody>(&mut self, session: SessionId, report: ReportSeq) -> (&mut [u8; MAX_FRAME_LEN], EventMetadata) {
        self.lengths.push(const { (event::EVENT_HEADER_LEN + size_of::<B>()) as u16 });
        if self.used >= self.buffers.len() {
            self.grow();
        }
        let metadata = EventMetadata { outbound: self.next, cause: self.cause, timestamp: self.timestamp, session, report };
        let buffer = &mut self.buffers[self.used];
        (self.used, self.next) = (self.used + 1, Outbound(self.next.0.wrapping_add(1)));
        (&mut buffer.0, metadata)
    }

    /// Adds attachments to the last event, which has none yet.
    #[inline]
    pub(crate) fn attach(&mut self, attachments: Attachments<'_>) {
        if !attachments.is_empty() {
            self.append(attachments);
        }
    }

    /// The same for an event of this kind that fits into its buffer with them.
    #[inline(always)]
    pub(crate) fn attach_short<B: EventBody>(&mut self, attachments: Attachments<'_>) {
        let length = attachments.append_to(&mut self.buffers[self.used - 1].0, event::EVENT_HEADER_LEN + size_of::<B>());
        *self.lengths.last_mut().expect("there is an event") = length as u16; // at most a buffer
    }

    #[inline(never)]
    fn append(&mut self, attachments: Attachments<'_>) {
        let (at, last) = (self.used - 1, self.lengths.len() - 1);
        let length = usize::from(self.lengths[last]);
        self.used = at + (length + attachments.added_len()).div_ceil(MAX_FRAME_LEN);
        while self.used > self.buffers.len() {
            self.grow();
        }
        let length = attachments.append_to(self.buffers[at..].as_mut_bytes(), length);
        self.lengths[last] = u16::try_from(length).expect("an event is at most MAX_MESSAGE_LEN bytes");
    }

    /// Adds an attachment to the last event, if there is one. It may have others.
    pub(crate) fn add_to_last(&mut self, value: &impl Attachment) {
        let Some(event) = self.iter().last().and_then(|bytes| Event::read_verified(bytes).ok()) else {
            return;
        };
        let (mut all, added) = (AttachmentBuffer::default(), event.attachments().added_len());
        all.set(event.attachments());
        all.add(value);
        let last = self.lengths.len() - 1;
        self.used -= usize::from(self.lengths[last]).div_ceil(MAX_FRAME_LEN) - 1;
        self.lengths[last] -= added as u16;
        self.append(all.get());
    }

    /// The last event, which has no attachments yet, goes to an agent.
    pub(crate) fn mark_last_for(&mut self, agent: SessionId) {
        event::mark_copy(&mut self.buffers[self.used - 1].0, event::CopyOf::new(0, agent));
    }

    /// Where the last event lies.
    pub(crate) fn last(&self) -> Option<Written> {
        let length = usize::from(*self.lengths.last()?);
        Some(Written { at: self.used - length.div_ceil(MAX_FRAME_LEN), length })
    }

    pub(crate) fn bytes(&self, Written { at, length }: Written) -> &[u8] {
        &self.buffers[at..].as_bytes()[..length]
    }

    /// Adds a copy of an earlier event for another session. `of` says which event it is.
    pub(crate) fn copy(&mut self, original: Written, session: SessionId, report: ReportSeq, of: event::CopyOf) {
        let (at, count) = (self.used, original.length.div_ceil(MAX_FRAME_LEN));
        self.used += count;
        while self.used > self.buffers.len() {
            self.grow();
        }
        self.buffers.copy_within(original.at..original.at + count, at);
        let (header, _) = event::EventHeader::mut_from_prefix(&mut self.buffers[at].0).expect("a buffer holds a header");
        (header.outbound, header.session, header.report, header.copy) = (self.next, session, report, of);
        self.lengths.push(header.length);
        self.next = self.next.next();
    }

    /// Adds an event that is addressed to no session.
    #[inline(never)]
    pub fn announce<B: EventBody>(&mut self, body: &B) {
        self.emit(SessionId(0), ReportSeq(0), body);
    }

    /// Number of events that the command caused.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lengths.len()
    }

    /// True if the command caused none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.lengths.is_empty()
    }

    /// The outbound number of the next event.
    #[must_use]
    pub fn outbound(&self) -> Outbound {
        self.next
    }

    /// The encoded events, in order.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        let mut rest = self.buffers.as_bytes();
        self.lengths.iter().map(move |length| {
            let (buffers, after) = rest.split_at(usize::from(*length).next_multiple_of(MAX_FRAME_LEN));
            rest = after;
            &buffers[..usize::from(*length)]
        })
    }

    /// The event, if the command caused exactly one.
    #[inline]
    pub(crate) fn only_mut(&mut self) -> Option<&mut [u8]> {
        let [length] = self.lengths[..] else { return None };
        self.buffers.as_mut_bytes().get_mut(..length.into())
    }

    /// The encoded events, in order, to put the sender in.
    pub fn iter_mut(&mut self) -> impl ExactSizeIterator<Item = &mut [u8]> {
        let mut rest = self.buffers.as_mut_bytes();
        self.lengths.iter().map(move |length| {
            let room = usize::from(*length).next_multiple_of(MAX_FRAME_LEN);
            let (buffers, after) = std::mem::take(&mut rest).split_at_mut(room);
            rest = after;
            &mut buffers[..usize::from(*length)]
        })
    }

    #[cold]
    fn grow(&mut self) {
        let room = self.buffers.len() * 2;
        self.buffers.resize(room, EventBuffer([0; MAX_FRAME_LEN]));
        self.lengths.reserve_exact(room.saturating_sub(self.lengths.len()));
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
