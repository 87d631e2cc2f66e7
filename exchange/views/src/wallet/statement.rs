//! A participant's statement: all changes to its accounts, in log order.
//!
//! It merges two disjoint logs, the postings and the other changes (`FurtherEntry`). They must stay separate,
//! because clients hold postings' record numbers as cursors, and inserting other records would shift those.

use super::postings::{Positioned, PostingPage, search_earlier, search_postings};
use super::{Posting, PostingKind};
use crate::history::{AccountMovement, History, LogKey, LogView, MAX_SEARCHED, MovementKind, Page, Record};
use exchange_messages::{InstrumentId, ParticipantId, TradeId};
use std::io;
use std::ops::Range;
use wire::{Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The id of a balance change ("movement") in a statement is its log position times this factor, plus its
/// index among the changes at that position. The factor is large enough, because one position covers at most
/// one batch, which has up to 256 postings.
pub const IDS_PER_POSITION: u64 = 1_000;

/// An account change that is not a posting: a movement of shares, or a deposit, withdrawal or trade of a
/// configured (numbered) account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct FurtherEntry {
    /// The event that reported the change.
    pub event: Outbound,
    /// The change.
    pub movement: AccountMovement,
}

impl Record for FurtherEntry {
    fn at(&self) -> Nanos {
        self.movement.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.movement.at = at;
    }
}

impl Positioned for FurtherEntry {
    fn position(&self) -> Outbound {
        self.event
    }
}

impl Posting {
    /// The posting as a change of the total balance, or `None` if it only reserves or releases money.
    fn movement(&self) -> Option<AccountMovement> {
        let kind = match self.kind {
            _ if !self.changes_account() => return None,
            PostingKind::Deposit => MovementKind::Deposit,
            PostingKind::Withdrawal => MovementKind::Withdrawal,
            PostingKind::Transfer | PostingKind::Leg | PostingKind::Post => MovementKind::Transfer,
            PostingKind::Trade => MovementKind::Trade,
            PostingKind::Fee => MovementKind::Fee,
            PostingKind::Correction => MovementKind::Correction,
            PostingKind::Settlement => MovementKind::Settlement,
            _ => return None,
        };
        Some(AccountMovement {
            at: self.at,
            account: self.account,
            instrument: InstrumentId(0),
            currency: self.currency,
            kind,
            settled: self.settled(),
            reserved: 0,
            amount: { self.amount }.0,
            balance: { self.available }.0 + { self.withheld }.0,
            trade: TradeId(self.trade().unwrap_or(0)),
        })
    }
}

/// Where a page begins, and in which direction it is read.
#[derive(Clone, Copy, Debug)]
pub enum Cursor {
    /// Pages backwards from this point, newest first.
    Before(u64),
    /// Pages forwards from this point, oldest first.
    After(u64),
}

/// A page of a statement. It never splits the entries of one log position.
#[derive(Debug)]
pub struct Entries {
    /// The page's postings, in the order of the log.
    pub postings: Vec<Posting>,
    /// Its other changes, in the order of the log.
    pub further: Vec<FurtherEntry>,
    /// The last position that was searched. `has_more` says whether the search can continue from there.
    pub last: Outbound,
    /// Whether the search can continue after `last`.
    pub has_more: bool,
}

impl From<PostingPage> for Entries {
    fn from(PostingPage { postings, last, has_more }: PostingPage) -> Self {
        Self { postings, further: Vec::new(), last, has_more }
    }
}

impl Entries {
    /// Merges a page of postings with a page of the other account changes. If one search stopped earlier than
    /// the other, entries beyond that point are dropped, so that the merged page has no gaps.
    fn of(postings: PostingPage, further: PostingPage<FurtherEntry>, is_forward: bool) -> Self {
        let ends = [(postings.last, postings.has_more), (further.last, further.has_more)];
        let progress = |position: Outbound| if is_forward { position.0 } else { !position.0 };
        let cut = ends.iter().filter(|(_, has_more)| *has_more).min_by_key(|(last, _)| progress(*last));
        let (last, has_more) =
            *cut.or(ends.iter().max_by_key(|(last, _)| progress(*last))).unwrap_or(&ends[0]);
        let (mut postings, mut further) = (postings.postings, further.postings);
        postings.retain(|posting| progress(posting.event) <= progress(last));
        further.retain(|entry| progress(entry.event) <= progress(last));
        Self { postings, further, last, has_more }
    }

    /// The movements with their ids, the oldest first.
    fn movements(&self) -> Vec<(u64, AccountMovement)> {
        let of_postings =
            self.postings.iter().filter_map(|posting| Some(({ posting.event }.0, posting.movement()?)));
        let mut all: Vec<_> =
            of_postings.chain(self.further.iter().map(|entry| ({ entry.event }.0, entry.movement))).collect();
        all.sort_by_key(|(position, _)| *position);
        for at_position in all.chunk_by_mut(|one, next| one.0 == next.0) {
            (0..).zip(at_position).for_each(|(place, (id, _))| *id = *id * IDS_PER_POSITION + place);
        }
        all
    }
}

/// The history of one participant. Reading from it needs no lock.
#[derive(Debug)]
pub struct Statement {
    /// The participant's postings.
    pub postings: LogView<Posting>,
    /// The changes that are not postings. Empty unless `has_all` was set.
    pub further: LogView<FurtherEntry>,
}

impl Statement {
    /// Opens a participant's statement. With `has_all`, it includes the changes that are not postings.
    pub fn of(history: &History, owner: ParticipantId, has_all: bool) -> Self {
        let key = LogKey::FurtherEntries(owner);
        let further = if has_all { history.log(key) } else { History::default().log(key) };
        Self { postings: history.log(LogKey::Postings(owner)), further }
    }

    /// The cost of all reads so far, measured in records.
    pub fn records_read(&self) -> u64 {
        self.postings.records_read() + self.further.records_read()
    }

    /// The first changes of money after a position, about `limit` of them.
    ///
    /// # Errors
    /// The node lacks some of them, or a file cannot be read.
    pub fn after(&self, after: Outbound, limit: usize) -> io::Result<Entries> {
        self.search(after, &(Nanos(0)..Nanos(u64::MAX)), limit, &|_| true, &|_| true)
    }

    /// About `limit` matching changes of money after a position and within `period`.
    pub fn search(
        &self,
        after: Outbound,
        period: &Range<Nanos>,
        limit: usize,
        posting_matches: &dyn Fn(&Posting) -> bool,
        further_matches: &dyn Fn(&AccountMovement) -> bool,
    ) -> io::Result<Entries> {
        let is_asked = |entry: &FurtherEntry| { entry.movement.instrument } == InstrumentId(0) && further_matches(&entry.movement);
        let postings = search_postings(&self.postings, after, period, limit, posting_matches)?;
        Ok(Entries::of(postings, search_postings(&self.further, after, period, limit, &is_asked)?, true))
    }

    /// A page of the movements of money and shares, with their ids. It may be short if few are of this kind.
    ///
    /// # Errors
    /// The node lacks some of them, or a file cannot be read.
    pub fn movements(
        &self,
        mut cursor: Cursor,
        period: &Range<Nanos>,
        limit: usize,
        kind: Option<MovementKind>,
    ) -> io::Result<Page<AccountMovement>> {
        let (mut records, wanted) = (Vec::new(), limit + 1);
        loop {
            let (found, has_more) = self.next_movements(&mut cursor, period, wanted)?;
            records.extend(
                found.into_iter().filter(|(_, movement)| kind.is_none_or(|kind| movement.kind == kind)),
            );
            if records.len() >= wanted {
                records.truncate(limit);
                return Ok(Page { next: records.last().map(|(id, _)| *id), records });
            }
            let (Cursor::Before(next) | Cursor::After(next)) = cursor;
            let ends_at_gap = matches!(cursor, Cursor::Before(_))
                && self
                    .incomplete_until()?
                    .is_some_and(|until| (next / IDS_PER_POSITION).saturating_sub(1) <= until.0);
            if !has_more || ends_at_gap || self.records_read() >= MAX_SEARCHED as u64 {
                return Ok(Page { records, next: has_more.then_some(next) });
            }
        }
    }

    /// The last position whose entries may be missing or removed, or `None` if the statement is complete.
    fn incomplete_until(&self) -> io::Result<Option<Outbound>> {
        Ok(self.postings.incomplete_until()?.max(self.further.incomplete_until()?))
    }

    /// The last position at which retention may have removed entries, with its time.
    pub fn removed_until(&self) -> io::Result<Option<(Outbound, Nanos)>> {
        let of_postings = self.postings.oldest_after_removal()?.map(|oldest| (oldest.event, oldest.at));
        Ok(of_postings.max(self.further.oldest_after_removal()?.map(|oldest| (oldest.event, oldest.at()))))
    }

    /// Reads about `count` movements in the cursor's direction and advances the cursor. Also returns whether
    /// more may follow.
    fn next_movements(
        &self,
        cursor: &mut Cursor,
        period: &Range<Nanos>,
        count: usize,
    ) -> io::Result<(Vec<(u64, AccountMovement)>, bool)> {
        let moves = |posting: &Posting| posting.movement().is_some();
        Ok(match cursor {
            Cursor::After(id) => {
                let (from, after) =
                    (*id, Outbound((id.saturating_add(1) / IDS_PER_POSITION).saturating_sub(1)));
                let postings = search_postings(&self.postings, after, period, count, &moves)?;
                let entries = Entries::of(
                    postings,
                    search_postings(&self.further, after, period, count, &|_| true)?,
                    true,
                );
                *id = entries.last.0.saturating_mul(IDS_PER_POSITION).saturating_add(IDS_PER_POSITION - 1);
                (entries.movements().into_iter().filter(|(id, _)| *id > from).collect(), entries.has_more)
            }
            Cursor::Before(id) => {
                let (below, before) = (*id, Outbound(id.div_ceil(IDS_PER_POSITION)));
                let postings = search_earlier(&self.postings, before, period, count, &moves)?;
                let entries = Entries::of(
                    postings,
                    search_earlier(&self.further, before, period, count, &|_| true)?,
                    false,
                );
                *id = entries.last.0.saturating_mul(IDS_PER_POSITION);
                (
                    entries.movements().into_iter().rev().filter(|(id, _)| *id < below).collect(),
                    entries.has_more,
                )
            }
        })
    }
}
