//! Finds postings by the reference that the client gave the transfer. Several postings can share a log
//! position and a reference. The index points only to the first of them, and the search reads the rest
//! sequentially.

use super::postings::{PostingPage, first_searched};
use super::transfers::IndexSearch;
use super::{IdKind, Posting, Wallet};
use crate::history::{LogView, MAX_SEARCHED};
use exchange_messages::ParticipantId;
use std::io;
use std::ops::Range;
use wire::{Nanos, Outbound};

/// Entries of the index that are read for one page.
const MAX_POSITIONS: usize = 2_048;

/// The key of a reference or a hash in the index.
pub(super) fn key(reference: &[u8]) -> [u8; 20] {
    std::array::from_fn(|at| reference.get(at).copied().unwrap_or(0))
}

impl Wallet {
    /// Indexes a posting by its reference, if it has one. `number` is its record number in the owner's log.
    pub(super) fn index_reference(&mut self, owner: ParticipantId, number: u64, posting: &Posting) {
        let entry = (owner, posting.event, posting.reference);
        if posting.reference != [0; 16] && std::mem::replace(&mut self.last_reference, entry) != entry {
            self.references.insert_key(owner, IdKind::Reference, key(&posting.reference), number);
        }
    }

    /// Starts a search by reference. Returns `None` if the index is incomplete or the reference is zero, in
    /// which case the caller must scan the log.
    pub fn search_reference(&self, owner: ParticipantId, reference: [u8; 16]) -> Option<ReferenceSearch> {
        let is_indexed = reference != [0; 16] && !self.references.is_incomplete();
        is_indexed.then(|| {
            ReferenceSearch(vec![self.references.search_key(owner, IdKind::Reference, key(&reference))])
        })
    }
}

/// A search for the postings under any of some keys. It can continue after the state lock is released.
#[derive(Debug)]
pub struct ReferenceSearch(pub(super) Vec<IndexSearch>);

impl ReferenceSearch {
    /// Like [`search_postings`](super::postings::search_postings), but visits only the positions that have
    /// the reference.
    ///
    /// # Errors
    /// The node lacks some of the postings, or a file cannot be read.
    pub fn page(
        &self,
        log: &LogView<Posting>,
        after: Outbound,
        period: &Range<Nanos>,
        limit: usize,
        matches: &dyn Fn(&Posting) -> bool,
    ) -> io::Result<PostingPage> {
        // Skip the binary search of the log if there is no lower bound, since it costs more than the index
        // lookup.
        let is_bounded = after != Outbound(0) || period.start != Nanos(0) || log.begin() > 0;
        let mut unread = if is_bounded { first_searched(log, after, period)? } else { 0 };
        // The requested range reaches back before the first readable posting. The index still lists the
        // unreadable postings, so search it from the start, and fail only if one of them has this reference.
        if unread < log.begin() {
            unread = 0;
        }
        let mut numbers = Vec::new();
        for search in &self.0 {
            numbers.extend(search.numbers(unread, MAX_POSITIONS)?);
        }
        numbers.sort_unstable();
        numbers.truncate(MAX_POSITIONS);
        let mut page =
            PostingPage { postings: Vec::new(), last: after, has_more: numbers.len() == MAX_POSITIONS };
        for number in numbers {
            if number < unread {
                continue;
            }
            log.check_kept(number)?;
            let first = log.require(number)?;
            if { first.at } >= period.end {
                return Ok(PostingPage { has_more: false, ..page });
            }
            if page.postings.len() >= limit || log.records_read() >= MAX_SEARCHED as u64 {
                return Ok(PostingPage { has_more: true, ..page });
            }
            unread = number;
            while let Some(posting) = log.get(unread)?.filter(|posting| { posting.event } == { first.event })
            {
                page.postings.extend((matches(&posting) && { posting.event } > after).then_some(posting));
                unread += 1;
            }
            page.last = page.last.max(first.event);
        }
        Ok(page)
    }
}
