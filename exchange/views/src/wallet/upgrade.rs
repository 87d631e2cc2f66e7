//! Converts postings from a checkpoint of release 0.1 to the current format.
//!
//! The old postings lack the credit totals, the link from a hold's resolution to the hold, and a shared
//! position for a transfer's legs. All of that can be derived by reading them in event order, so no logger is
//! needed.
//!
//! The converted postings keep their record numbers and go to files with new names. The old files stay valid
//! for the old release.

use super::{Posting, PostingKind, Wallet};
use crate::history::{History, LogKey, LogView, RECORDS_PER_READ, Record, RecordLog};
use exchange_messages::{Money, ParticipantId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::io;
use std::mem::offset_of;
use wire::{Nanos, Outbound};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// A posting of release 0.1: the first fields of a [`Posting`].
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct ShortPosting {
    at: Nanos,
    rest: [u8; 148],
}

const _: () = assert!(size_of::<ShortPosting>() == offset_of!(Posting, credits));

impl Record for ShortPosting {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl ShortPosting {
    fn extended(self) -> io::Result<Posting> {
        let mut bytes = [0; size_of::<Posting>()];
        bytes[..size_of::<Self>()].copy_from_slice(self.as_bytes());
        let damaged = |_| io::Error::new(io::ErrorKind::InvalidData, "a posting is damaged");
        Posting::try_read_from_bytes(&bytes).map_err(damaged)
    }
}

/// A reader of one participant's old-format postings.
struct Source {
    owner: ParticipantId,
    log: LogView<ShortPosting>,
    next: u64,
    postings: VecDeque<Posting>,
}

impl Source {
    fn next_event(&mut self) -> io::Result<Option<Outbound>> {
        if self.postings.is_empty() {
            for short in self.log.range(self.next, RECORDS_PER_READ)? {
                self.postings.push_back(short.extended()?);
                self.next += 1;
            }
        }
        Ok(self.postings.front().map(|posting| posting.event))
    }
}

impl Wallet {
    /// Converts all postings.
    ///
    /// # Errors
    /// A file cannot be read or written.
    pub(crate) fn upgrade(&mut self, history: &mut History) -> io::Result<()> {
        let mut sources = take_sources(history);
        self.is_partial = sources.iter().any(|source| source.next > 0);
        let mut heads = BinaryHeap::new();
        for (index, source) in sources.iter_mut().enumerate() {
            heads.extend(source.next_event()?.map(|event| Reverse((event, index))));
        }
        let mut postings = Vec::new();
        while let Some(Reverse((event, index))) = heads.pop() {
            let source = &mut sources[index];
            postings.extend(source.postings.pop_front().map(|posting| (source.owner, posting)));
            heads.extend(source.next_event()?.map(|event| Reverse((event, index))));
            if heads.peek().is_some_and(|Reverse((next, _))| *next == event) {
                continue;
            }
            self.convert_event(history, &postings);
            postings.clear();
            for mut pending in history.pending_writes() {
                pending.write()?;
                history.handle_written(&pending);
            }
        }
        // Discard the checksums of the converted files. The old files had none, so their data is unverified,
        // and checksums would make any corruption in it look valid.
        history.set_checksums(&BTreeMap::new());
        Ok(())
    }

    /// Converts the postings of one event, each with the owner of its log.
    fn convert_event(&mut self, history: &mut History, postings: &[(ParticipantId, Posting)]) {
        // Infer the requester: it is the owner of the log with a `ForeignLeg` copy, or else the payer.
        let requested = postings.iter().min_by_key(|(_, posting)| {
            (posting.kind != PostingKind::ForeignLeg, { posting.amount } > Money(0))
        });
        let Some(&(requester, mut first)) = requested else { return };
        first.requester = requester;
        if matches!(first.kind, PostingKind::Post | PostingKind::Void | PostingKind::Expire) {
            first = self.holds.close(first);
        }
        let event = self.positions.without_step(first.event, first.at, first.leg);
        let Posting { held, code, reference, .. } = first;
        for (owner, posting) in postings {
            let number = history.end(LogKey::Postings(*owner));
            self.append(
                history,
                *owner,
                number,
                Posting { event, requester, held, code, reference, ..*posting },
            );
        }
    }
}

/// Replaces each old-format log with an empty new one that starts at the same record number, and returns
/// readers for the old logs.
fn take_sources(history: &mut History) -> Vec<Source> {
    let owners = history.logs.keys().filter_map(|key| match key {
        LogKey::ShortPostings(owner) => Some(*owner),
        _ => None,
    });
    let owners: Vec<_> = owners.collect();
    let take = |owner| {
        let log = history.log::<ShortPosting>(LogKey::ShortPostings(owner));
        let first = log.begin();
        history.logs.remove(&LogKey::ShortPostings(owner));
        history.resets.remove(&LogKey::ShortPostings(owner));
        history.logs.insert(LogKey::Postings(owner), RecordLog::starting_at(LogKey::Postings(owner), first));
        Source { owner, log, next: first, postings: VecDeque::new() }
    };
    owners.into_iter().map(take).collect()
}
