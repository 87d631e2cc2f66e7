//! Records in the log the rejections that a gateway generates itself, for example under overload. The code
//! calls them *answers*. They correspond to no event, so they would otherwise be lost with the gateway or the
//! connection.
//!
//! Until a later request reaches the exchange, a gateway that takes over sees a sequence gap and asks the
//! client to resend the rejected requests. The rejections must therefore be recorded before any command marks
//! those sequence numbers as received. The next gateway then [resends them](super::recall) unchanged, under
//! their original numbers.
//!
//! A record is a list of messages, each a [`Head`] followed by its fields. A field is left empty if it equals
//! the field at the same position in the previous message. The list is also compressed, because every node
//! processes it and every logger stores it.

use super::poss_dup::rejected_upto;
use super::report_numbers::ReportNumbers;
use crate::session::client::ClientSession;
use crate::session::delivery::DeliveryMark;
use crate::session::{ClientSessions, Out};
use exchange_messages::AttachmentKind;
use fix::{Fields, MemoryOutbox, Outbox, SOH, Sent};
use frontend::Pressure;
use std::collections::VecDeque;
use std::iter::zip;
use wire::attachment::MAX_RETURNED_LEN;
use wire::{AttachmentBuffer, Attachments, Nanos};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The maximum size of a record, leaving space for two attachment headers and LZ4's worst-case expansion. A
/// record holds about 60 overload rejections.
const MAX_RECORD_LEN: usize = MAX_RETURNED_LEN - 16 - (MAX_RETURNED_LEN / 255 + 16);
/// If a message is too large for a record, each field is truncated to this length. Only fields echoed from
/// the client can be longer.
const MAX_FIELD_LEN: usize = 256;
/// A client is logged out when more than this many of its rejection records are waiting to be sent.
const MAX_WAITING_RECORDS: usize = 2_048;
/// Rejections are recorded after this delay, even if no further request arrives.
const RECORD_DELAY: Nanos = Nanos::from_millis(100);

/// Text (58) for a client that is logged out for exceeding `MAX_WAITING_RECORDS`.
const TOO_MANY_REJECTIONS: &str =
    "too many requests were rejected while the exchange could take none: log on at another gateway, or later";

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    /// MsgSeqNum (34).
    seq: u64,
    sending_time: Nanos,
    msg_type: u8,
    /// The length of the encoded fields, in bytes.
    len: u16,
}

/// A resend store that also collects the gateway's own rejections until they are recorded in the log.
#[derive(Debug, Default)]
pub(crate) struct RecordingOutbox {
    messages: MemoryOutbox,
    /// The number of messages that had been evicted when the outbox was last cleared.
    earlier_evictions: u64,
    pub(super) reports: ReportNumbers,
    /// Suspends recording while messages are written that can be rebuilt from events.
    pub(super) is_paused: bool,
    records: VecDeque<Vec<u8>>,
    encoder: DeltaEncoder,
    due: Nanos,
}

impl From<MemoryOutbox> for RecordingOutbox {
    fn from(messages: MemoryOutbox) -> Self {
        Self { messages, ..Self::default() }
    }
}

fn fields(body: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr::memchr_iter(SOH, body).map(move |end| &body[std::mem::replace(&mut start, end + 1)..end])
}

fn common_prefix_len(one: &[u8], other: &[u8]) -> usize {
    let words = zip(one.as_chunks::<8>().0, other.as_chunks::<8>().0);
    let at = 8 * words.take_while(|(one, other)| one == other).count();
    at + zip(&one[at..], &other[at..]).take_while(|(one, other)| one == other).count()
}

/// Encodes each message of a record as its changes from the previous one.
#[derive(Debug, Default)]
struct DeltaEncoder {
    /// The body of the previous message.
    previous: Vec<u8>,
    /// The length of each of its fields, including the separator.
    field_lens: Vec<usize>,
}

impl DeltaEncoder {
    /// Makes the next message be written in full.
    fn reset(&mut self) {
        self.previous.clear();
        self.field_lens.clear();
    }

    /// Appends `body` to `record`, leaving each unchanged field empty, and cutting the others to `max_field_len`.
    /// Most fields are unchanged, so whole runs of them are compared at once.
    fn write(&mut self, record: &mut Vec<u8>, body: &[u8], max_field_len: usize) {
        let (mut rest, mut previous, mut field) = (body, &self.previous[..], 0);
        loop {
            let mut same = common_prefix_len(rest, previous);
            while let Some(&len) = self.field_lens.get(field).filter(|len| **len <= same) {
                record.push(SOH);
                (rest, previous, same, field) = (&rest[len..], &previous[len..], same - len, field + 1);
            }
            let Some(end) = rest[same..].iter().position(|byte| *byte == SOH).map(|end| same + end) else {
                break;
            };
            record.extend_from_slice(&rest[..end.min(max_field_len)]);
            record.push(SOH);
            match self.field_lens.get_mut(field) {
                Some(len) => previous = &previous[std::mem::replace(len, end + 1)..],
                None => self.field_lens.push(end + 1),
            }
            (rest, field) = (&rest[end + 1..], field + 1);
        }
        self.field_lens.truncate(field);
        body.clone_into(&mut self.previous);
    }
}

fn attach(record: &[u8], to: &mut AttachmentBuffer) {
    to.add_bytes(AttachmentKind::GatewayAnswers, &lz4_flex::block::compress(record));
}

impl RecordingOutbox {
    /// Records the sequence number under which a report was sent.
    #[inline]
    pub(super) fn note_report(&mut self, sent: DeliveryMark) {
        self.reports.push(sent, || self.messages.next_from(0));
    }

    pub(super) fn waiting_records(&self) -> usize {
        self.records.len()
    }

    pub(super) fn begin_record(&mut self, now: Nanos) {
        if self.records.is_empty() {
            self.due = now.saturating_add(RECORD_DELAY);
        }
        self.records.push_back(Vec::with_capacity(MAX_RECORD_LEN));
        self.encoder.reset();
    }

    #[inline(never)]
    fn add_answer(&mut self, seq: u64, sending_time: Nanos, msg_type: u8, body: &[u8]) {
        let most = size_of::<Head>() + body.len();
        if self.records.back().is_none_or(|record| record.len() + most > MAX_RECORD_LEN) {
            self.begin_record(sending_time);
        }
        let field_len = if most > MAX_RECORD_LEN { MAX_FIELD_LEN } else { usize::MAX };
        let Some(record) = self.records.back_mut() else { return };
        let head_at = record.len()..record.len() + size_of::<Head>();
        record.resize(head_at.end, 0);
        self.encoder.write(record, body, field_len);
        if field_len < usize::MAX {
            // A truncated message cannot serve as the base for the next delta.
            self.encoder.reset();
        }
        let len = (record.len() - head_at.end) as u16; // bounded by the size of a record
        record[head_at].copy_from_slice(Head { seq, sending_time, msg_type, len }.as_bytes());
    }
}

impl Outbox for RecordingOutbox {
    #[inline]
    fn put(&mut self, seq: u64, sent: Sent<'_>, body: &[u8]) {
        self.messages.put(seq, sent, body);
        // Record only rejections and notices of lost reports. A client can simply request reference data
        // again.
        if let (false, &[msg_type @ (b'3' | b'j' | b'8' | b'9' | b'r' | b'B')]) =
            (self.is_paused, sent.msg_type)
        {
            self.add_answer(seq, sent.sending_time, msg_type, body);
        }
    }

    fn next_from(&self, from: u64) -> Option<u64> {
        self.messages.next_from(from)
    }

    fn head(&self, seq: u64) -> Option<Sent<'_>> {
        self.messages.head(seq)
    }

    fn write_body(&self, seq: u64, fields: &mut Fields<'_>) {
        self.messages.write_body(seq, fields);
    }

    fn clear(&mut self) {
        self.messages.clear();
        self.records.clear();
        (self.earlier_evictions, self.reports) = (self.messages.forgotten(), ReportNumbers::default());
    }

    fn evicted_below(&self) -> Option<u64> {
        self.messages.next_from(0).filter(|_| self.messages.forgotten() > self.earlier_evictions)
    }
}

/// A rejection that another gateway sent, decoded from its record in the log.
pub(super) struct RecordedAnswer {
    pub(super) seq: u64,
    sending_time: Nanos,
    msg_type: u8,
    body: Vec<u8>,
}

impl RecordedAnswer {
    pub(super) fn put(&self, to: &mut MemoryOutbox) {
        let sent =
            Sent { msg_type: &[self.msg_type], sending_time: self.sending_time, possible_resend: false };
        to.put(self.seq, sent, &self.body);
    }
}

/// Decodes the gateway rejections recorded in an event's attachments.
pub(super) fn recorded(attached: Attachments<'_>) -> impl Iterator<Item = RecordedAnswer> {
    let decompress = |block| lz4_flex::block::decompress(block, MAX_RECORD_LEN).ok();
    let record = attached.get(AttachmentKind::GatewayAnswers).and_then(decompress).unwrap_or_default();
    let (mut at, mut last) = (0, Vec::new());
    std::iter::from_fn(move || {
        let (Head { seq, sending_time, msg_type, len }, after) =
            Head::read_from_prefix(&record[at..]).ok()?;
        let (changed, after) = after.split_at_checked(len.into())?;
        let (mut body, mut previous) = (Vec::new(), fields(&last));
        for field in fields(changed) {
            let before = previous.next().unwrap_or_default();
            body.extend_from_slice(if field.is_empty() { before } else { field });
            body.push(SOH);
        }
        drop(previous);
        (at, last) = (record.len() - after.len(), body.clone());
        Some(RecordedAnswer { seq, sending_time, msg_type, body })
    })
}

impl ClientSession {
    /// Whether the backlog of unrecorded rejections is over half the limit at which the client is logged out.
    pub(in crate::session) fn has_many_unrecorded(&self) -> bool {
        self.fix.session.outbox().records.len() > MAX_WAITING_RECORDS / 2
    }

    /// The deadline for recording pending rejections. `None` if there are none, or if the exchange would not
    /// accept a record now.
    pub(in crate::session) fn record_deadline(&self) -> Option<Nanos> {
        let (outbox, ownership) = (self.fix.session.outbox(), &self.core.ownership);
        (!outbox.records.is_empty() && ownership.is_settled() && ownership.is_open_at_exchange)
            .then_some(outbox.due)
    }
}

impl ClientSessions {
    /// Sends all pending rejection records of the session. Returns false if the command window fills up
    /// first.
    ///
    /// If `counts` is true, the last record also marks all of the client's messages as received. The caller
    /// must then ensure that every request has been either forwarded or rejected.
    ///
    /// Queued status queries for [possible duplicates](super::poss_dup) are sent too, because a gateway that
    /// takes over would not ask the client to resend those requests.
    #[inline]
    pub(in crate::session) fn record_answers(
        &mut self,
        now: Nanos,
        index: usize,
        counts: bool,
        out: Out<'_>,
    ) -> bool {
        while !self.clients[index].fix.session.outbox().records.is_empty()
            || self.clients[index].has_status_queries()
        {
            if matches!(self.commands.admission.pressure(), Pressure::Full(_)) {
                return false;
            }
            self.send_record_or_question(now, index, counts, out);
        }
        true
    }

    /// Sends the rejection records that are full or overdue, using at most a quarter of the command window.
    #[inline]
    pub(in crate::session) fn record_due_answers(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        while let client = &mut self.clients[index]
            && let Some(due) = client.record_deadline()
        {
            let (counts, outbox) = (client.core.held.is_none(), client.fix.session.outbox_mut());
            if now < due && outbox.records.len() == 1 {
                return;
            }
            if self.commands.admission.in_flight() * 4 >= self.commands.admission.limit() {
                outbox.due = if now < due { due } else { now.saturating_add(RECORD_DELAY) };
                if outbox.records.len() > MAX_WAITING_RECORDS {
                    self.begin_logout(now, index, TOO_MANY_REJECTIONS);
                }
                return;
            }
            self.send_record(now, index, counts, out);
        }
    }

    #[cold]
    pub(super) fn send_record(&mut self, now: Nanos, index: usize, counts: bool, out: Out<'_>) {
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        let records = &mut fix.session.outbox_mut().records;
        let (record, is_last) = (records.pop_front().unwrap_or_default(), records.is_empty());
        if !core.ownership.is_owned {
            return;
        }
        let received = if counts && is_last && !fix.has_questions() { fix.session.next_in() - 1 } else { 0 };
        if record.is_empty() && received == 0 {
            return;
        }
        self.commands.attached.add_bytes(AttachmentKind::RefusedRequests, &[1]);
        if !record.is_empty() {
            attach(&record, &mut self.commands.attached);
        }
        self.commands.send(now, &rejected_upto(core.id, received), out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn answers_are_read_as_they_were_sent_but_for_fields_that_no_record_could_hold(
            messages in prop::collection::vec(
                prop::collection::vec(prop_oneof![20 => "[1-3]=[ab]", 5 => "58=x{300}", 1 => "55=y{5000}"], 1..14),
                1..60,
            ),
        ) {
            let mut outbox = RecordingOutbox::default();
            let body = |fields: &[String], most: usize| fields.iter().flat_map(|field| field.bytes().take(most).chain([SOH])).collect::<Vec<_>>();
            for (seq, fields) in (1..).zip(&messages) {
                outbox.put(seq, Sent { msg_type: b"j", sending_time: Nanos(seq), possible_resend: false }, &body(fields, usize::MAX));
            }
            let mut read = Vec::new();
            for record in &outbox.records {
                prop_assert!(record.len() <= MAX_RECORD_LEN);
                let mut attached = AttachmentBuffer::default();
                attach(record, &mut attached);
                read.extend(recorded(attached.get()));
            }
            prop_assert_eq!(read.len(), messages.len());
            for ((seq, fields), answer) in (1..).zip(&messages).zip(read) {
                let whole = body(fields, usize::MAX);
                let expected = if size_of::<Head>() + whole.len() > MAX_RECORD_LEN { body(fields, MAX_FIELD_LEN) } else { whole };
                prop_assert_eq!((answer.seq, answer.sending_time, answer.body), (seq, Nanos(seq), expected));
            }
        }
    }
}
