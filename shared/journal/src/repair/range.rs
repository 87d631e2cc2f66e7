//! Puts a range of records together from several copies, each of which may be damaged or of another history. No I/O.

use super::RepairError;
use crate::segment::check_record;
use crate::{Digest, SegmentHasher, Stream};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use wire::event::{PublishingEngine, set_publisher};
use wire::{Event, Frame, Position, Seq};

/// Messages that have passed their checksum, by number.
pub type Records = BTreeMap<u64, Box<[u8]>>;

/// The position before a range, and its records.
pub type Rebuilt = (Position, Vec<Box<[u8]>>);

/// Another copy of a stream.
pub trait RecordSource {
    /// The intact records that it has among these numbers; `None` if it cannot be asked now.
    fn fetch(&mut self, stream: Stream, numbers: RangeInclusive<u64>) -> Option<Records>;
}

/// A range of a journal with damage in it, and what is known about it.
#[derive(Clone, Copy, Debug)]
pub struct DamagedRange {
    /// The stream.
    pub stream: Stream,
    /// The first number.
    pub first: u64,
    /// The last number.
    pub last: u64,
    /// The position before the first frame, if the damage has spared it.
    pub before: Option<Position>,
    /// The position of the last frame, if it is known. Its chain covers all frames before.
    pub end: Option<Position>,
    /// The hash of the range's seal, if it has one.
    pub hash: Option<Digest>,
}

impl DamagedRange {
    /// The position before the range, and its records. Sources are asked one after the other until the range is proven: first for the
    /// records that `own` lacks, then for all.
    ///
    /// # Errors
    /// Nothing could prove the range, or the copies together do not have it.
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
        // The frame before the range has the position that a damaged header lacks.
        let all = self.first.saturating_sub(1).max(1)..=self.last;
        let lacks =
            |number: &u64| !own.contains_key(number) && (*number >= self.first || self.before.is_none());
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

    /// Where histories fork, the next frame of either fits. So each copy gets its turn as the first.
    fn assemble_in_any_order(&self, own: &Records, copies: &[Records]) -> Option<Rebuilt> {
        (0..copies.len()).find_map(|turn| {
            let others: Vec<_> = copies[turn..].iter().chain(&copies[..turn]).collect();
            self.assemble(&[&[own], &others[..]].concat())
                .or_else(|| self.assemble(&[&others[..], &[own]].concat()))
        })
    }

    /// Takes each record from the first copy in which it follows the one before.
    fn assemble(&self, copies: &[&Records]) -> Option<Rebuilt> {
        let previous = self.first - 1;
        let is_plain = self.stream == Stream::Events || previous == 0;
        let plain = is_plain.then_some(Position { seq: Seq(previous), ..Position::GENESIS });
        let found = copies.iter().filter_map(|copy| Some(Frame::read(copy.get(&previous)?).ok()?.position()));
        plain.into_iter().chain(self.before).chain(found).find_map(|before| {
            let (mut last, mut hasher, mut records) = (before, SegmentHasher::default(), Vec::new());
            for number in self.first..=self.last {
                let mut candidates = copies.iter().filter_map(|copy| copy.get(&number));
                let (record, position) = candidates
                    .find_map(|record| Some((record, check_record(self.stream, last, record).ok()?)))?;
                hasher.add(record);
                records.push(record);
                last = position;
            }
            let is_proven = match self.hash {
                Some(hash) => hasher.finish() == hash,
                None => self.end.is_none_or(|end| end == last),
            };
            is_proven.then(|| (before, records.into_iter().cloned().collect()))
        })
    }
}

/// Loggers can have the same event from different engines. This gives each the engine of its neighbour in the own journal.
fn take_publishers(events: &mut Records, own: &Records) {
    for (number, event) in events {
        let neighbour = own.range(..*number).next_back().or_else(|| own.range(*number..).next());
        if let (Some(Ok(neighbour)), Ok(_)) =
            (neighbour.map(|(_, bytes)| Event::read(bytes)), Event::read(event))
        {
            let header = neighbour.header();
            set_publisher(
                event,
                PublishingEngine { epoch: header.spoken_in, term: header.term, node: header.speaker },
            );
        }
    }
}
