//! Answers that a gateway gives by itself, for instance under overload. No event stands behind them, so they would be lost with the
//! gateway or the connection.
//!
//! While no later request has reached the exchange, the next gateway finds the numbers of their requests missing, and asks for them. So
//! before any command counts those numbers as received, the gateway records the answers in the log. The next one [sends them
//! again](super::recall), as they were and under their own numbers.
//!
//! A record is a list of messages, each a [`Head`] and its fields. A field that equals the one at the same place in the message before
//! it is empty. The list is compressed, since every node handles it, and every logger keeps it.

use super::poss_dup::refused_upto;
use crate::session::client::ClientSession;
use crate::session::{ClientSessions, Out};
use fix::{Fields, MemoryOutbox, Outbox, SOH, Sent};
use frontend::Pressure;
use std::collections::VecDeque;
use std::iter::zip;
use wire::attachment::MAX_RETURNED_LEN;
use wire::{AttachmentBuffer, AttachmentKind, Attachments, Nanos};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The most bytes of a record, which leaves room for the heads of two attachments, and for what LZ4 adds at worst. It holds
/// about 60 refusals for overload.
const MAX_RECORD_LEN: usize = MAX_RETURNED_LEN - 16 - (MAX_RETURNED_LEN / 255 + 16);
/// In a message that no record could hold, each field is cut to so many bytes. Only a field that repeats the client's is that long.
const MAX_FIELD_LEN: usize = 256;
/// A client is logged out when more records wait.
const MAX_WAITING_RECORDS: usize = 2_048;
/// Answers are recorded after this time, even if no request follows.
const RECORD_DELAY: Nanos = Nanos::from_millis(100);

/// Text (58) for that client.
const TOO_MANY_REFUSALS: &str =
    "too many requests were rejected while the exchange could take none: log on at another gateway, or later";

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    /// MsgSeqNum (34).
    seq: u64,
    sending_time: Nanos,
    msg_type: u8,
    /// The bytes of the fields.
    len: u16,
}

/// The messages that a session keeps for resends, and copies of the answers that the log does not have yet.
#[derive(Debug, Default)]
pub(crate) struct RecordingOutbox {
    messages: MemoryOutbox,
    /// The next messages report events.
    pub(super) is_paused: bool,
    records: VecDeque<Vec<u8>>,
    /// The fields of the last answer in the last record.
    previous: Vec<u8>,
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

/// The first field, and the others.
fn split_field(body: &[u8]) -> Option<(&[u8], &[u8])> {
    body.iter().position(|byte| *byte == SOH).map(|end| (&body[..end], &body[end + 1..]))
}

/// The fields with which both messages begin.
fn common_fields<'a>(body: &'a [u8], other: &[u8]) -> &'a [u8] {
    let words = zip(body.as_chunks::<8>().0, other.as_chunks::<8>().0);
    let at = 8 * words.take_while(|(one, other)| one == other).count();
    let len = at + zip(&body[at..], &other[at..]).take_while(|(one, other)| one == other).count();
    &body[..body[..len].iter().rposition(|byte| *byte == SOH).map_or(0, |end| end + 1)]
}

/// Appends the fields of a message, empty where the one before has the same. Most are, so they are compared together.
fn write_changes(record: &mut Vec<u8>, mut body: &[u8], mut previous: &[u8], field_len: usize) {
    loop {
        let same = common_fields(body, previous);
        record.resize(record.len() + memchr::memchr_iter(SOH, same).count(), SOH);
        let Some((field, rest)) = split_field(&body[same.len()..]) else { return };
        record.extend_from_slice(&field[..field.len().min(field_len)]);
        record.push(SOH);
        (body, previous) = (rest, split_field(&previous[same.len()..]).unwrap_or_default().1);
    }
}

fn attach(record: &[u8], to: &mut AttachmentBuffer) {
    to.add_bytes(AttachmentKind::GatewayAnswers, &lz4_flex::block::compress(record));
}

impl RecordingOutbox {
    pub(super) fn waiting_records(&self) -> usize {
        self.records.len()
    }

    pub(super) fn begin_record(&mut self, now: Nanos) {
        if self.records.is_empty() {
            self.due = now.saturating_add(RECORD_DELAY);
        }
        self.records.push_back(Vec::with_capacity(MAX_RECORD_LEN));
        self.previous.clear();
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
        write_changes(record, body, &self.previous, field_len);
        // The next answer cannot refer to fields that were cut.
        if field_len == usize::MAX { body } else { &[] }.clone_into(&mut self.previous);
        let len = (record.len() - head_at.end) as u16; // at most a record's
        record[head_at].copy_from_slice(Head { seq, sending_time, msg_type, len }.as_bytes());
    }
}

impl Outbox for RecordingOutbox {
    #[inline]
    fn put(&mut self, seq: u64, sent: Sent<'_>, body: &[u8]) {
        self.messages.put(seq, sent, body);
        // Reference data can be asked for again.
        if let (false, &[msg_type @ (b'3' | b'j' | b'8' | b'9' | b'r')]) = (self.is_paused, sent.msg_type) {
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
    }
}

/// An answer of another gateway.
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

/// The answers that an event records.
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
    /// Whether it would soon be logged out for the answers that wait for the log.
    pub(in crate::session) fn has_many_unrecorded(&self) -> bool {
        self.fix.session.outbox().records.len() > MAX_WAITING_RECORDS / 2
    }

    /// When its answers are recorded at the latest, if some wait and the exchange would take them.
    pub(in crate::session) fn record_deadline(&self) -> Option<Nanos> {
        let (outbox, ownership) = (self.fix.session.outbox(), &self.core.ownership);
        (!outbox.records.is_empty() && ownership.is_settled() && ownership.is_open_at_exchange)
            .then_some(outbox.due)
    }
}

impl ClientSessions {
    /// Records all answers of the session, as far as there is room for commands. Returns false if there is not. With `counts` the log
    /// also counts all its messages as received, so no request may be undecided.
    ///
    /// Questions about [possible duplicates](super::poss_dup) go with them: no other gateway would ask for those requests again, except
    /// under rules without records.
    #[inline]
    pub(in crate::session) fn record_answers(
        &mut self,
        now: Nanos,
        index: usize,
        counts: bool,
        out: Out<'_>,
    ) -> bool {
        while !self.clients[index].fix.session.outbox().records.is_empty()
            || self.clients[index].can_ask() && self.exchange.instruments.rules.has_attachments()
        {
            if matches!(self.commands.admission.pressure(), Pressure::Full(_)) {
                return false;
            }
            self.send_record_or_question(now, index, counts, out);
        }
        true
    }

    /// Sends the records that are full or have waited. They take no more than a quarter of the commands in flight.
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
                    self.begin_logout(now, index, TOO_MANY_REFUSALS);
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
        if !core.ownership.is_owned || !self.exchange.instruments.rules.has_attachments() {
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
        self.commands.send(now, &refused_upto(core.id, received), out);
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
