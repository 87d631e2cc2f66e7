//! The resend store, which keeps sent application messages and Rejects. Any sequence number that it lacks is
//! gap-filled when the peer requests it.

use crate::Fields;
use std::collections::VecDeque;
use wire::Nanos;

/// The header of a sent message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent<'a> {
    /// MsgType(35).
    pub msg_type: &'a [u8],
    /// The first SendingTime(52), for OrigSendingTime(122).
    pub sending_time: Nanos,
    /// PossResend(97): its content may have been sent under another number.
    pub possible_resend: bool,
}

/// The application messages of one session by MsgSeqNum(34). An implementation can keep them in memory, or
/// write them again from a log. The default value is empty and keeps nothing.
pub trait Outbox: Default {
    /// Keeps a message that was sent as number `seq`, higher than any before. `body` has the fields after
    /// the standard header, each with its SOH.
    fn put(&mut self, seq: u64, sent: Sent<'_>, body: &[u8]);

    /// The lowest number at or above `from` that can be resent.
    fn next_from(&self, from: u64) -> Option<u64>;

    /// The header of message `seq`; `None` if it cannot be resent.
    fn head(&self, seq: u64) -> Option<Sent<'_>>;

    /// Writes the body of message `seq`, for which [`Outbox::head`] is `Some`.
    fn write_body(&self, seq: u64, fields: &mut Fields<'_>);

    /// Removes all messages. Called when the sequence numbers are reset.
    fn clear(&mut self);

    /// The sequence number below which messages have been evicted, if the code that drives the session can
    /// rebuild them for a resend. The session then asks for them with [`crate::Output::RecallRequested`]. The
    /// default is `None`, with which evicted messages are gap-filled.
    fn evicted_below(&self) -> Option<u64> {
        None
    }
}

/// An inline MsgType(35), sized for the longest type in any FIX version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct MsgType {
    text: [u8; MsgType::MAX],
    len: u8,
}

impl MsgType {
    const MAX: usize = 3;

    fn new(msg_type: &[u8]) -> Option<MsgType> {
        let mut text = [0; MsgType::MAX];
        text.get_mut(..msg_type.len())?.copy_from_slice(msg_type);
        Some(MsgType { text, len: msg_type.len() as u8 })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Entry {
    seq: u64,
    sending_time: Nanos,
    /// The offset of this message's body, counting all bytes stored (including evicted ones) since the last
    /// [`Outbox::clear`].
    at: u64,
    len: u32,
    msg_type: MsgType,
    possible_resend: bool,
}

/// Keeps the newest messages in memory, bounded by number and bytes; the oldest are evicted. Memory is
/// allocated as it is needed, so a quiet session costs little.
///
/// Invariants: entries ascend in `seq` and `at`; `bytes` holds their bodies in the same order, and nothing
/// else.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MemoryOutbox {
    entries: VecDeque<Entry>,
    bytes: VecDeque<u8>,
    max_bytes: usize,
    max_messages: usize,
    forgotten: u64,
}

impl MemoryOutbox {
    /// Keeps at most `max_messages` messages, whose bodies have at most `max_bytes` bytes.
    pub fn new(max_bytes: usize, max_messages: usize) -> MemoryOutbox {
        MemoryOutbox {
            entries: VecDeque::new(),
            bytes: VecDeque::new(),
            max_bytes,
            max_messages,
            forgotten: 0,
        }
    }

    /// The number of messages that were evicted or did not fit. They are gap-filled when the peer requests
    /// them.
    pub fn forgotten(&self) -> u64 {
        self.forgotten
    }

    /// The most messages that can be kept.
    pub fn capacity(&self) -> usize {
        self.max_messages
    }

    /// The number of messages kept.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether no message is kept.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn entry(&self, seq: u64) -> Option<&Entry> {
        self.entries.binary_search_by_key(&seq, |entry| entry.seq).ok().map(|at| &self.entries[at])
    }

    fn evict_oldest(&mut self) {
        if let Some(oldest) = self.entries.pop_front() {
            self.bytes.drain(..oldest.len as usize);
            self.forgotten += 1;
        }
    }
}

/// Reserves capacity for `more` elements. It doubles the capacity, but never beyond `max` elements.
fn reserve_within<T>(kept: &mut VecDeque<T>, more: usize, max: usize) {
    let need = kept.len() + more;
    if need > kept.capacity() {
        let capacity = need.max(kept.capacity() * 2).min(max);
        kept.reserve_exact(capacity - kept.len());
    }
}

impl Outbox for MemoryOutbox {
    fn put(&mut self, seq: u64, sent: Sent<'_>, body: &[u8]) {
        assert!(self.entries.back().is_none_or(|e| e.seq < seq), "sequence numbers ascend, {seq} does not");
        let msg_type = MsgType::new(sent.msg_type);
        let Some(msg_type) = msg_type.filter(|_| body.len() <= self.max_bytes && self.max_messages > 0)
        else {
            self.forgotten += 1;
            return;
        };
        while self.entries.len() == self.max_messages || self.bytes.len() + body.len() > self.max_bytes {
            self.evict_oldest();
        }
        let at = self.entries.back().map_or(0, |last| last.at + u64::from(last.len));
        reserve_within(&mut self.entries, 1, self.max_messages);
        reserve_within(&mut self.bytes, body.len(), self.max_bytes);
        self.bytes.extend(body);
        self.entries.push_back(Entry {
            seq,
            sending_time: sent.sending_time,
            at,
            len: body.len() as u32,
            msg_type,
            possible_resend: sent.possible_resend,
        });
    }

    fn next_from(&self, from: u64) -> Option<u64> {
        let index = self.entries.partition_point(|e| e.seq < from);
        self.entries.get(index).map(|e| e.seq)
    }

    fn head(&self, seq: u64) -> Option<Sent<'_>> {
        let entry = self.entry(seq)?;
        Some(Sent {
            msg_type: &entry.msg_type.text[..usize::from(entry.msg_type.len)],
            sending_time: entry.sending_time,
            possible_resend: entry.possible_resend,
        })
    }

    fn write_body(&self, seq: u64, fields: &mut Fields<'_>) {
        let (Some(entry), Some(first)) = (self.entry(seq), self.entries.front()) else { return };
        let from = (entry.at - first.at) as usize;
        let to = from + entry.len as usize;
        // The ring buffer exposes its contents as two slices, and the message's body may span both.
        let (front, back) = self.bytes.as_slices();
        let border = front.len();
        fields.part(&front[from.min(border)..to.min(border)]);
        fields.part(&back[from.max(border) - border..to.max(border) - border]);
    }

    fn clear(&mut self) {
        self.entries.clear();
        self.bytes.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn body(outbox: &MemoryOutbox, seq: u64) -> Option<Vec<u8>> {
        outbox.head(seq)?;
        let mut out = Vec::new();
        outbox.write_body(seq, &mut Fields::new(&mut out));
        Some(out)
    }

    #[test]
    fn a_message_larger_than_the_bound_is_not_kept() {
        let mut outbox = MemoryOutbox::new(8, 4);
        outbox.put(
            1,
            Sent { msg_type: b"8", sending_time: Nanos(1), possible_resend: false },
            b"58=123456\x01",
        );
        assert_eq!((outbox.len(), outbox.forgotten()), (0, 1));
    }

    proptest! {
        #[test]
        fn the_newest_messages_that_fit_are_kept_complete(
            lens in proptest::collection::vec(0usize..40, 1..80), size in 1usize..120, most in 1usize..8,
        ) {
            let mut outbox = MemoryOutbox::new(size, most);
            let mut model: Vec<(u64, Vec<u8>)> = Vec::new();
            for (i, len) in lens.iter().enumerate() {
                let seq = i as u64 * 3 + 1;
                let mut text = vec![b'a' + (i % 26) as u8; *len];
                text.push(1);
                outbox.put(seq, Sent { msg_type: b"AE", sending_time: Nanos(seq), possible_resend: seq.is_multiple_of(2) }, &text);
                if text.len() <= size {
                    model.push((seq, text));
                }
                while model.len() > most || model.iter().map(|(_, text)| text.len()).sum::<usize>() > size {
                    model.remove(0);
                }
                prop_assert_eq!(outbox.len(), model.len());
                prop_assert_eq!(outbox.forgotten() as usize + outbox.len(), i + 1);
                prop_assert!(outbox.bytes.capacity() <= size && outbox.entries.capacity() <= most);
                for (seq, text) in &model {
                    prop_assert_eq!(&body(&outbox, *seq).unwrap(), text);
                    prop_assert_eq!(outbox.head(*seq).unwrap(), Sent { msg_type: b"AE", sending_time: Nanos(*seq), possible_resend: seq.is_multiple_of(2) });
                    prop_assert_eq!(outbox.next_from(*seq - 1), Some(*seq));
                }
            }
        }
    }
}
