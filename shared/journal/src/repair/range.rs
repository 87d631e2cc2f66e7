//! Reassembles a range of records from several copies, any of which may be damaged or come from a divergent
//! history. No I/O.

use super::RepairError;
use crate::segment::{check_record, numbers_in};
use crate::{Digest, Form, SegmentHasher, Stream};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use wire::event::{PublishingEngine, set_publisher};
use wire::{Event, Frame, Position, Seq};

/// Messages with valid checksums, keyed by sequence number. The key of a shared frame is its last number.
pub type Records = BTreeMap<u64, Box<[u8]>>;

/// A reassembled range: the position that precedes it, and its records.
pub type Rebuilt = (Position, Vec<Box<[u8]>>);

/// Another copy of a journal, from which damaged records can be fetched.
pub trait RecordSource {
    /// Returns the source's intact records in the range `numbers`, or `None` if the source is currently
    /// unavailable.
    fn fetch(&mut self, stream: Stream, numbers: RangeInclusive<u64>) -> Option<Records>;
}

/// A damaged range of a journal, with the values against which a repair can be verified.
#[derive(Clone, Copy, Debug)]
pub struct DamagedRange {
    /// The stream.
    pub stream: Stream,
    /// The sequence number of the first record in the range.
    pub first: u64,
    /// The sequence number of the last record in the range.
    pub last: u64,
    /// The position before the first frame, if the segment header is intact.
    pub before: Option<Position>,
    /// The position of the last frame, if known. Its chain hash verifies all earlier frames.
    pub end: Option<Position>,
    /// The hash of the range's seal, if it has one.
    pub hash: Option<Digest>,
}

impl DamagedRange {
    /// Reassembles the range from the local intact records in `own` and from `sources`. The sources are
    /// queried in turn until the result verifies: first for only the missing records, then for the whole
    /// range.
    ///
    /// # Errors
    /// There is nothing to verify the range against, or the copies together do not contain it.
    pub fn rebuild(
        &self,
        own: &Records,
        sources: &mut [Box<dyn RecordSource + '_>],
    ) -> Result<Rebuilt, RepairError> {
        if self.stream == Stream::Frames && self.end.is_none() && self.hash.is_none() {
            return Err(RepairError::NoProof);
        }
        if let Some(rebuilt) = self.assemble(&[own]) {
            return Ok(rebuilt);
        }
        // Include the frame before the range. It supplies the starting position if the segment header is
        // damaged.
        let all = self.first.saturating_sub(1).max(1)..=self.last;
        let lacks = |number: &u64| {
            covering(own, *number).is_none() && (*number >= self.first || self.before.is_none())
        };
        let missing = all.clone().find(lacks).zip(all.clone().rfind(lacks));
        let mut is_final = true;
        for numbers in missing.map(|(first, last)| first..=last).into_iter().chain([all]) {
            let mut copies = Vec::new();
            for source in &mut *sources {
                let Some(mut copy) = source.fetch(self.stream, numbers.clone()) else {
                    is_final = false;
                    continue;
                };
                copies.push(copy.clone());
                if self.stream == Stream::Events {
                    take_publishers(&mut copy, own);
                    copies.push(copy);
                }
                if let Some(rebuilt) = self.assemble_in_any_order(own, &copies) {
                    return Ok(rebuilt);
                }
            }
        }
        let (first, last) = missing.unwrap_or((self.first, self.last));
        Err(RepairError::NoCopy { first, last, is_final })
    }

    /// Tries to assemble the range with each copy in turn as the preferred one. Where two histories fork,
    /// both next frames continue the chain, so a single greedy pass could follow the wrong branch.
    fn assemble_in_any_order(&self, own: &Records, copies: &[Records]) -> Option<Rebuilt> {
        (0..copies.len()).find_map(|turn| {
            let others: Vec<_> = copies[turn..].iter().chain(&copies[..turn]).collect();
            self.assemble(&[&[own], &others[..]].concat())
                .or_else(|| self.assemble(&[&others[..], &[own]].concat()))
        })
    }

    /// Builds the range record by record, taking each from the first of `copies` whose version validly
    /// follows the previous record. Returns the result only if it matches the segment's stored hash (seal)
    /// or, without one, the expected end position.
    fn assemble(&self, copies: &[&Records]) -> Option<Rebuilt> {
        let previous = self.first - 1;
        let is_plain = self.stream == Stream::Events || previous == 0;
        let plain = is_plain.then_some(Position { seq: Seq(previous), ..Position::GENESIS });
        let found = copies.iter().filter_map(|copy| Some(Frame::read(copy.get(&previous)?).ok()?.position()));
        plain.into_iter().chain(self.before).chain(found).find_map(|before| {
            let (mut last, mut records) = (before, Vec::new());
            while last.seq.0 < self.last {
                let mut candidates = copies.iter().filter_map(|copy| covering(copy, last.seq.0 + 1));
                let (record, position) = candidates
                    .find_map(|record| Some((record, check_record(self.stream, last, record).ok()?)))?;
                records.push(record);
                last = position;
            }
            let is_proven = match self.hash {
                // The header that names the form may be the damaged part.
                Some(hash) => {
                    [Form::SealedPacked, Form::Packed].into_iter().any(|form| hash_as(form, &records) == hash)
                }
                None => self.end.is_none_or(|end| end == last),
            };
            is_proven.then(|| (before, records.into_iter().map(Box::from).collect()))
        })
    }
}

/// The hash of a segment of this form that holds `messages`.
pub(super) fn hash_as(form: Form, messages: &[impl AsRef<[u8]>]) -> Digest {
    let mut hasher = SegmentHasher::new(form);
    messages.iter().for_each(|message| hasher.add(message.as_ref()));
    hasher.finish()
}

/// The record that covers `number`, if there is one.
fn covering(records: &Records, number: u64) -> Option<&[u8]> {
    let (last, record) = records.range(number..).next()?;
    (last - number < numbers_in(record)).then_some(record)
}

/// An event's header names the engine that published it, and another logger may have received the same event
/// from a different engine. Its copy would then not match the stored hash (seal) of our segment. This
/// overwrites those header fields in each fetched event with the values from a neighbouring intact event in
/// the local journal. Since rules version 10 no journal stores those fields, and the copies are equal.
fn take_publishers(events: &mut Records, own: &Records) {
    for (number, event) in events {
        let neighbour = own.range(..*number).next_back().or_else(|| own.range(*number..).next());
        let is_named = Event::read(event).is_ok_and(|event| !event.header().is_stored_unnamed());
        if is_named && let Some(Ok(neighbour)) = neighbour.map(|(_, bytes)| Event::read(bytes)) {
            let header = neighbour.header();
            set_publisher(
                event,
                PublishingEngine { epoch: header.spoken_in, term: header.term, node: header.speaker },
            );
        }
    }
}
