//! Sequence gap recovery in both directions: requesting missing messages from the peer, and serving its
//! ResendRequests.

use super::core::{Core, MAX_SEQ_NUM, MessageOutcome, ResendRange};
use crate::error::{FieldError, RejectReason};
use crate::message::Message;
use crate::tags::{self, msg_type};
use crate::writer::write_message;
use crate::{Header, Outbox};
use std::collections::BTreeMap;
use std::ops::Range;
use wire::Nanos;

/// The size of each chunk when `resends_in_pieces` is set.
pub(super) const RESEND_PIECE_BYTES: usize = 16 << 10;

/// A ResendRequest that we have sent, and for which some messages are still outstanding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct PendingResendRequest {
    /// The highest number that is known to be missing or queued.
    pub(super) through: u64,
    /// When the last request was sent.
    pub(super) at: Nanos,
}

/// An entry in the queue of messages that arrived ahead of the expected sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Queued {
    /// The message, to be handled when its number is the expected one.
    Message(Vec<u8>),
    /// A placeholder for a message that was processed on arrival despite the gap, such as a Logon or
    /// ResendRequest. Once the gap is filled, it only advances the expected sequence number.
    Handled,
}

/// An inbound sequence gap, and the later messages queued until it is filled. The queue is bounded by count
/// and bytes; messages that do not fit are dropped and requested again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Gap {
    pub(super) requested: Option<PendingResendRequest>,
    /// Whether an out-of-order message was dropped, because the queue was full, since our last ResendRequest.
    pub(super) dropped: bool,
    /// NewSeqNo(36) of the last gap fill.
    filled_to: u64,
    waiting: BTreeMap<u64, Queued>,
    bytes: usize,
}

impl Gap {
    pub(super) fn clear(&mut self) {
        *self = Gap::default();
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether there is no gap: no queued message, outstanding ResendRequest or unfinished gap fill.
    pub(super) fn is_closed(&self) -> bool {
        self.waiting.is_empty() && self.requested.is_none() && self.filled_to == 0
    }

    /// Queues a placeholder for the out-of-order message `seq`, which has already been processed. If the
    /// queue is full, the message will be requested again instead.
    pub(super) fn mark_handled(&mut self, seq: u64, max_messages: usize) {
        if self.waiting.contains_key(&seq) {
            return;
        }
        if self.waiting.len() >= max_messages {
            self.dropped = true;
            return;
        }
        self.waiting.insert(seq, Queued::Handled);
    }

    /// Queues a message. Returns false if the queue is full.
    pub(super) fn enqueue(
        &mut self,
        seq: u64,
        message: &[u8],
        max_messages: usize,
        max_bytes: usize,
    ) -> bool {
        if self.waiting.contains_key(&seq) {
            return true;
        }
        if self.waiting.len() >= max_messages || self.bytes + message.len() > max_bytes {
            self.dropped = true;
            return false;
        }
        self.bytes += message.len();
        self.waiting.insert(seq, Queued::Message(message.to_vec()));
        true
    }

    /// Removes and returns the queued entry with sequence number `next_in`, if any. Entries with lower
    /// numbers are discarded, because a gap fill has skipped over them.
    pub(super) fn take(&mut self, next_in: u64) -> Option<Queued> {
        while let Some(first) = self.waiting.first_entry() {
            if *first.key() > next_in {
                return None;
            }
            let seq = *first.key();
            let waiting = first.remove();
            if let Queued::Message(bytes) = &waiting {
                self.bytes -= bytes.len();
            }
            if seq == next_in {
                return Some(waiting);
            }
        }
        None
    }

    /// Ends the gap once all requested messages have arrived.
    pub(super) fn close_if_filled(&mut self, next_in: u64) {
        if self.requested.is_some_and(|requested| requested.through < next_in) {
            self.requested = None;
            self.dropped = false;
        }
    }
}

impl ResendRange {
    /// The smallest range that contains both.
    fn union(self, other: Self) -> Self {
        let through = self.through.zip(other.through).map(|(one, other)| one.max(other));
        Self { from: self.from.min(other.from), through }
    }
}

impl<O: Outbox> Core<O> {
    /// Handles a sequence gap revealed by message `seq`. Sends a ResendRequest for the missing messages,
    /// unless one is already outstanding.
    pub(super) fn on_early_message(&mut self, seq: u64) {
        match &mut self.gap.requested {
            Some(requested) => requested.through = requested.through.max(seq - 1),
            None => {
                self.gap.requested = Some(PendingResendRequest { through: seq - 1, at: self.now });
                self.send_resend_request();
            }
        }
    }

    /// Sends a ResendRequest from the expected number to infinity (EndSeqNo(16)=0).
    pub(super) fn send_resend_request(&mut self) {
        let begin = self.next_in;
        self.resend_request_seqs.rotate_right(1);
        self.resend_request_seqs[0] = self.next_out;
        self.send_admin(msg_type::RESEND_REQUEST, |fields| {
            fields.u64(tags::BEGIN_SEQ_NO, begin);
            fields.u64(tags::END_SEQ_NO, 0);
        });
        self.counters.gaps_asked += 1;
        self.gap.dropped = false;
        if let Some(requested) = &mut self.gap.requested {
            requested.at = self.now;
        }
    }

    /// Serves the peer's ResendRequest immediately, even if it arrived out of sequence. Only then do we
    /// request the messages that we are missing. Otherwise, if both sides had a gap, each would wait for the
    /// other.
    pub(super) fn on_resend_request(&mut self, message: &Message<'_>, seq: u64) -> MessageOutcome {
        let is_early = seq > self.next_in;
        self.count_received(seq);
        self.gap.close_if_filled(self.next_in);
        match self.requested_range(message) {
            Err(error) => self.reject_field(message, &error),
            Ok(range) => self.answer_resend_request(range),
        }
        if is_early {
            self.gap.mark_handled(seq, self.config.max_queued_messages);
            self.on_early_message(seq);
        }
        MessageOutcome::None
    }

    /// The sequence number from which the outbox is complete.
    fn first_stored(&self) -> u64 {
        self.outbox.evicted_below().map_or(self.first_own_seq, |below| below.max(self.first_own_seq))
    }

    /// Resends a range. If it starts before the oldest message in the outbox, the application is first asked
    /// to rebuild the older messages.
    pub(super) fn answer_resend_request(&mut self, range: ResendRange) {
        if range.from < self.first_stored() {
            self.recall_range = Some(self.recall_range.map_or(range, |waiting| waiting.union(range)));
            self.recall_due = true;
        } else {
            self.resend(range);
        }
    }

    /// The sequence numbers that a resend needs but that are older than the outbox, so that the application
    /// must rebuild their messages. `None` if no resend is waiting for such messages.
    pub(super) fn numbers_to_recall(&self) -> Option<Range<u64>> {
        let waiting = [self.recall_range, self.resending.filter(|_| self.awaits_recall)];
        let from = waiting.into_iter().flatten().map(|range| range.from).min()?;
        Some(from..self.first_stored().max(from))
    }

    /// Returns the sequence numbers whose messages the application must rebuild for a resend, unless it has
    /// already been asked for them.
    pub(super) fn take_recall(&mut self) -> Option<Range<u64>> {
        std::mem::take(&mut self.recall_due).then(|| self.numbers_to_recall())?
    }

    /// Starts or continues a resend that was waiting for messages older than the outbox. The application has
    /// rebuilt `messages`, which cover the sequence numbers in `numbers`.
    pub(super) fn on_recalled(&mut self, messages: O, numbers: Range<u64>) {
        if self.numbers_to_recall().is_none() {
            return;
        }
        (self.recalled_messages, self.recalled_numbers, self.awaits_recall) = (messages, numbers, false);
        if let Some(range) = self.recall_range.take() {
            self.add_to_resend(range);
        }
        self.resend_piece(self.piece_len());
    }

    fn requested_range(&self, message: &Message<'_>) -> Result<ResendRange, FieldError> {
        self.config.dictionary().check(message)?;
        let begin = message.u64(tags::BEGIN_SEQ_NO)?;
        let end = message.u64(tags::END_SEQ_NO)?;
        let wrong = |tag: u32| {
            Err(FieldError::wrong(RejectReason::ValueOutOfRange, tag, message.get(tag).unwrap_or_default()))
        };
        if begin == 0 || begin >= self.next_out {
            return wrong(tags::BEGIN_SEQ_NO);
        }
        if end != 0 && end < begin {
            return wrong(tags::END_SEQ_NO);
        }
        Ok(ResendRange { from: begin, through: (end != 0).then(|| end.min(self.next_out - 1)) })
    }

    /// Resends a range: application messages as they were, and each run of other messages as one gap fill.
    pub(super) fn resend(&mut self, range: ResendRange) {
        let was_idle = self.resending.is_none();
        self.add_to_resend(range);
        if was_idle {
            self.resend_piece(self.piece_len());
        }
    }

    /// Merges `range` into any resend in progress, so that a peer that sends many requests does not get many
    /// resends.
    fn add_to_resend(&mut self, range: ResendRange) {
        self.resend_begin = range.from;
        self.resending = Some(self.resending.map_or(range, |current| current.union(range)));
    }

    fn piece_len(&self) -> usize {
        if self.config.resends_in_pieces { RESEND_PIECE_BYTES } else { usize::MAX }
    }

    /// Continues the current resend until at least `bytes` bytes are written or the range is complete.
    /// Messages are never split.
    pub(super) fn resend_piece(&mut self, bytes: usize) {
        let Some(ResendRange { from: mut at, through }) = self.resending else { return };
        let end = through.unwrap_or(self.next_out - 1);
        let (written, first_stored) = (self.out.len(), self.first_stored());
        let full = written.saturating_add(bytes);
        // Move both stores out of `self`, so that they can be read while `self` is mutably borrowed.
        let (others, own) = (std::mem::take(&mut self.recalled_messages), std::mem::take(&mut self.outbox));
        while at <= end && self.out.len() < full {
            let is_recalled = at < first_stored;
            if is_recalled && !self.recalled_numbers.contains(&at) {
                self.recall_due |= !std::mem::replace(&mut self.awaits_recall, true);
                break;
            }
            // The application supplies messages older than the outbox one range at a time. A gap fill must
            // stop at the end of the current range, because the next one may contain messages to resend.
            let recalled = others.next_from(at).unwrap_or(u64::MAX).min(self.recalled_numbers.end);
            let next = if is_recalled && recalled < first_stored {
                Some(recalled)
            } else {
                own.next_from(at.max(first_stored))
            };
            let next = next.filter(|next| *next <= end).unwrap_or(end + 1);
            if next > at {
                self.send_gap_fills(at, next);
                at = next;
                continue;
            }
            self.resend_message(if is_recalled { &others } else { &own }, at);
            at += 1;
        }
        (self.recalled_messages, self.outbox) = (others, own);
        self.resending = Some(ResendRange { from: at, through });
        if at > end {
            self.stop_resending();
        }
        if self.out.len() > written {
            self.last_sent_at = self.now;
        }
    }

    pub(super) fn stop_resending(&mut self) {
        (self.awaits_recall, self.recalled_numbers) = (false, 0..0);
        self.resending = None;
        self.recalled_messages = O::default();
    }

    /// Sends a gap fill from `at` to `next`. It may add redundant gap fills that also end at `next`: one that
    /// starts just after this connection's Logon, and one at each ResendRequest that we sent within the
    /// range.
    ///
    /// Many FIX engines queue messages that arrive early, including our Logon but not our ResendRequests.
    /// After processing its queue, such a peer expects a number beyond `at`. It would drop the first gap fill
    /// as a duplicate, and needs one that starts at the number it expects. A peer that does expect `at`
    /// ignores the extra ones as duplicates.
    fn send_gap_fills(&mut self, at: u64, next: u64) {
        self.send_gap_fill(at, next);
        if at < self.logon_seq || at == self.resend_begin {
            return;
        }
        let behind_logon = if at == self.logon_seq { at + 1 } else { 0 };
        let [one, two, three, four] = self.resend_request_seqs;
        let mut starts = [behind_logon, one, two, three, four];
        starts.sort_unstable();
        let mut last = at;
        for start in starts.into_iter().filter(|start| *start < next) {
            if start > last {
                self.send_gap_fill(start, next);
                last = start;
            }
        }
    }

    fn resend_message(&mut self, messages: &O, seq: u64) {
        let Some(sent) = messages.head(seq) else {
            return self.send_gap_fill(seq, seq + 1);
        };
        let header = Header {
            begin_string: self.config.begin_string(),
            msg_type: sent.msg_type,
            sender: self.config.sender.as_bytes(),
            target: &self.target,
            seq,
            sending_time: self.now,
            // OrigSendingTime must not be after SendingTime, but the original sender's clock may have been
            // ahead of ours.
            original_sending_time: Some(sent.sending_time.min(self.now)),
            possible_resend: sent.possible_resend,
        };
        write_message(&mut self.out, &header, |fields| messages.write_body(seq, fields));
        self.counters.resent += 1;
        self.counters.sent += 1;
    }

    /// Sends a SequenceReset in gap-fill mode with the number `from`. The next number is `next`.
    fn send_gap_fill(&mut self, from: u64, next: u64) {
        let header = Header {
            begin_string: self.config.begin_string(),
            msg_type: msg_type::SEQUENCE_RESET.as_bytes(),
            sender: self.config.sender.as_bytes(),
            target: &self.target,
            seq: from,
            sending_time: self.now,
            original_sending_time: Some(self.now),
            possible_resend: false,
        };
        write_message(&mut self.out, &header, |fields| {
            fields.u64(tags::NEW_SEQ_NO, next);
            fields.bool(tags::GAP_FILL_FLAG, true);
        });
        self.counters.gap_filled += next - from;
        self.counters.sent += 1;
    }

    /// Handles an in-sequence gap fill, whose own number has already been consumed. The peer will not resend
    /// the messages before NewSeqNo(36).
    pub(super) fn on_gap_fill(&mut self, message: &Message<'_>) -> MessageOutcome {
        match message.u64(tags::NEW_SEQ_NO) {
            // NewSeqNo(36) must be above the gap fill's own sequence number. `next_in` is already that number
            // plus one.
            Ok(next) if (self.next_in..=MAX_SEQ_NUM).contains(&next) => {
                self.gap.filled_to = next;
                self.pass_filled();
            }
            Ok(next) => self.reject_new_seq_no(message, next),
            Err(error) => self.reject_field(message, &error),
        }
        MessageOutcome::None
    }

    /// Advances the inbound sequence number through a gap fill, stopping at any application message that is
    /// already queued. Many FIX engines gap-fill up to their next outbound number, which also covers requests
    /// sent since the Logon. Those requests must still be answered.
    pub(super) fn pass_filled(&mut self) {
        if self.next_in >= self.gap.filled_to {
            self.gap.filled_to = 0;
            return;
        }
        let is_request = |bytes: &[u8]| {
            let field = bytes.split(|byte| *byte == crate::SOH).nth(2);
            field.and_then(|field| field.strip_prefix(b"35=")).is_some_and(|kind| !msg_type::is_admin(kind))
        };
        let mut covered = self.gap.waiting.range(self.next_in..self.gap.filled_to);
        let arrived =
            covered.find(|(_, queued)| matches!(queued, Queued::Message(bytes) if is_request(bytes)));
        self.next_in = arrived.map_or(self.gap.filled_to, |(seq, _)| *seq);
        self.gap.close_if_filled(self.next_in);
    }

    /// Handles a SequenceReset in reset mode, which is meant for disasters. Its own number is not checked,
    /// and the expected number never goes back.
    pub(super) fn on_sequence_reset(&mut self, message: &Message<'_>) -> MessageOutcome {
        if let Err(error) = self.config.dictionary().check(message) {
            self.reject_field(message, &error);
            return MessageOutcome::None;
        }
        match message.u64(tags::NEW_SEQ_NO) {
            Ok(next) if (self.next_in..=MAX_SEQ_NUM).contains(&next) => {
                self.next_in = next;
                self.gap.close_if_filled(next);
            }
            Ok(next) => self.reject_new_seq_no(message, next),
            Err(error) => self.reject_field(message, &error),
        }
        MessageOutcome::None
    }

    /// Rejects an invalid NewSeqNo(36). FIX acceptance test 11c expects no RefTagID(371), so only the text
    /// names the tag.
    fn reject_new_seq_no(&mut self, message: &Message<'_>, next: u64) {
        let words = RejectReason::ValueOutOfRange.words();
        let expected = self.next_in;
        if next < expected {
            let text = format_args!("{words}: NewSeqNo(36)={next}, expecting {expected} or more");
            self.reject(message, RejectReason::ValueOutOfRange, None, text);
        } else {
            let text = format_args!("{words}: NewSeqNo(36)={next}, expecting {MAX_SEQ_NUM} or less");
            self.reject(message, RejectReason::ValueOutOfRange, None, text);
        }
    }
}
