//! A zero-copy view of the consecutive frames in one datagram, so that a node can consume them in a single
//! call.
//!
//! A frame that several commands [share](wire::shared_frame) is preceded by placeholders, which take up
//! sequence numbers of the stream. Consumers never see them.

use crate::gap::Delivery;
use crate::mold::Blocks;
use crate::verdict::Verdict;
use wire::shared_frame::is_placeholder;
use wire::{Frame, FrameError};

/// A callback that consumes a prefix of a batch and returns how many frames it took. The rest count as
/// [refused](Delivery::Refused).
pub type TakeBatch<'a> = &'a mut dyn FnMut(&FrameBatch<'_>) -> usize;

/// Adapts a batch callback into a per-frame callback by wrapping each frame in a batch of one.
pub(crate) fn singly(take: TakeBatch<'_>) -> impl FnMut(u64, &[u8]) -> Delivery {
    |number, frame| {
        let is_taken = is_placeholder(frame) || take(&FrameBatch::single(number, frame)) > 0;
        if is_taken { Delivery::Accepted } else { Delivery::Refused }
    }
}

/// One or more frames with consecutive numbers.
#[derive(Clone, Debug)]
pub struct FrameBatch<'a> {
    first: u64,
    count: usize,
    head: &'a [u8],
    tail: Blocks<'a>,
    /// The frames as they arrived, if they arrived packed.
    packed: Blocks<'a>,
    /// All frames in the source datagram, including any skipped ones, and its cached validation results.
    datagram: Option<(Blocks<'a>, &'a Verdict)>,
}

impl<'a> FrameBatch<'a> {
    /// A batch of one frame.
    #[inline]
    #[must_use]
    pub fn single(number: u64, frame: &'a [u8]) -> Self {
        Self {
            first: number,
            count: 1,
            head: frame,
            tail: Blocks::NONE,
            packed: Blocks::NONE,
            datagram: None,
        }
    }

    /// The `count` frames of a datagram.
    pub(crate) fn of(first: u64, count: usize, blocks: Blocks<'a>, verdict: &'a Verdict) -> Self {
        let mut tail = blocks.clone();
        let head = tail.next().unwrap_or_default();
        Self { first, count, head, tail, packed: Blocks::NONE, datagram: Some((blocks, verdict)) }
    }

    /// Adds the blocks from which the frames were unpacked.
    pub(crate) fn unpacked_from(self, packed: Blocks<'a>) -> Self {
        Self { packed, ..self }
    }

    /// The number of its first frame.
    #[must_use]
    pub const fn first(&self) -> u64 {
        self.first
    }

    /// One past the sequence number of the last frame.
    #[must_use]
    pub const fn end(&self) -> u64 {
        self.first + self.count as u64
    }

    /// Drops the first `count` frames. Returns `None` if none remain.
    pub(crate) fn skip(mut self, count: usize) -> Option<Self> {
        if count >= self.count {
            return None;
        }
        if let Some(before) = count.checked_sub(1) {
            self.head = self.tail.nth(before)?;
            self.packed.nth(before);
        }
        Some(Self { first: self.first + count as u64, count: self.count - count, ..self })
    }

    /// The bytes under each sequence number, including placeholders.
    #[inline]
    pub(crate) fn blocks(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let (mut next, mut tail) = (Some(self.head), self.tail.clone());
        std::iter::from_fn(move || next.take().or_else(|| tail.next()))
    }

    /// Each frame, with the distance of its number from the batch's first.
    #[inline]
    fn with_offsets(&self) -> impl Iterator<Item = (usize, &'a [u8])> + use<'a> {
        let mut head = (!is_placeholder(self.head)).then_some((0, self.head));
        let (mut tail, mut offset) = (self.tail.clone(), 0);
        std::iter::from_fn(move || {
            head.take().or_else(|| {
                offset += 1 + tail.skip_placeholders();
                Some((offset, tail.next()?))
            })
        })
    }

    /// The bytes of each frame.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.with_offsets().map(|(_, frame)| frame)
    }

    /// How many sequence numbers are consumed once a consumer has taken `frames` frames: all those before the
    /// first frame that it refused.
    #[inline]
    pub(crate) fn numbers_consumed(&self, frames: usize) -> usize {
        if frames == self.count {
            return frames;
        }
        self.with_offsets().nth(frames).map_or(self.count, |(offset, _)| offset)
    }

    /// The packed form of each frame, or `None` if it did not arrive packed. The iterator never ends; zip it
    /// with the frames.
    #[inline]
    pub fn packed(&self) -> impl Iterator<Item = Option<&'a [u8]>> + use<'a> {
        let mut packed = self.packed.clone();
        std::iter::repeat_with(move || packed.next_frame())
    }

    /// Passes the frames to `take` in order, until it refuses one. Returns how many it accepted.
    #[inline]
    pub fn take_each(&self, mut take: impl FnMut(u64, &[u8]) -> Delivery) -> usize {
        let is_taken =
            |&(offset, frame): &(usize, &[u8])| take(self.first + offset as u64, frame).is_accepted();
        self.with_offsets().take_while(is_taken).count()
    }

    /// Parses the batch as log frames. The subscription must already have verified their checksums.
    ///
    /// The first node in the process to call this verifies the hash chain within the datagram and caches the
    /// result. In every node, [`Frame::follows`] then needs to hash only the batch's first frame.
    #[inline]
    pub fn sequenced(&self) -> impl Iterator<Item = Result<Frame<'a>, FrameError>> + use<'a> {
        let is_chained = self.count > 1
            && self
                .datagram
                .as_ref()
                .is_some_and(|(all, verdict)| verdict.is_chained(|| is_chained(all.clone())));
        let mut previous = None;
        self.iter().map(move |bytes| {
            let frame = Frame::read_verified(bytes)?;
            let behind = previous.replace(frame.position().chain).filter(|_| is_chained);
            Ok(behind.map_or(frame, |chain| frame.verified_behind(chain)))
        })
    }
}

/// Whether the frames form an unbroken hash chain, each continuing from the previous one.
fn is_chained(mut blocks: Blocks<'_>) -> bool {
    let mut previous = None;
    std::iter::from_fn(|| blocks.next_frame()).all(|bytes| {
        Frame::read_verified(bytes).is_ok_and(|frame| {
            previous.replace(frame.position()).is_none_or(|previous| frame.follows(previous))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mold::{Packet, header};
    use wire::frame::{self, Origin};
    use wire::{Chain, Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, SourceSeq};

    /// Builds a datagram of four frames in which frame `foreign` breaks the hash chain.
    fn datagram(foreign: u64) -> Vec<u8> {
        let (mut datagram, mut last) = (header(b"DEMS000001", 1, 4).to_vec(), Position::GENESIS);
        for number in 1..=4 {
            let origin = Origin {
                source: NodeId(1),
                incarnation: Incarnation(0),
                source_seq: SourceSeq(0),
                received: Nanos(0),
            };
            let mut bytes = [0; MAX_FRAME_LEN];
            let length = frame::write(&mut bytes, origin, &wire::command::Tick {});
            if number == foreign {
                last.chain = Chain(7);
            }
            last = frame::stamp(&mut bytes[..length], last, Epoch(1), Nanos(number));
            datagram.extend((length as u16).to_be_bytes());
            datagram.extend(&bytes[..length]);
        }
        datagram
    }

    /// For each frame, whether it follows the one before.
    fn links(datagram: &[u8], verdict: &Verdict) -> Vec<bool> {
        let batch = FrameBatch::of(1, 4, Packet::parse(datagram).unwrap().blocks(), verdict);
        let mut last = Position::GENESIS;
        let frames = batch.sequenced().map(Result::unwrap);
        frames.map(|frame| frame.follows(std::mem::replace(&mut last, frame.position()))).collect()
    }

    #[test]
    fn every_node_finds_a_frame_of_another_history_wherever_it_stands() {
        for foreign in 0..=4 {
            let (datagram, verdict) = (datagram(foreign), Verdict::default());
            let expected: Vec<_> = (1..=4).map(|number| number != foreign).collect();
            for _node in 0..2 {
                assert_eq!(links(&datagram, &verdict), expected);
            }
        }
    }

    #[test]
    fn only_the_first_node_computes_the_chain_within_a_datagram() {
        let verdict = Verdict::default();
        links(&datagram(0), &verdict);
        assert_eq!(links(&datagram(3), &verdict), [true; 4], "the verdict is believed");
        assert_eq!(links(&datagram(1), &verdict), [false, true, true, true], "the first frame is not");
    }
}
