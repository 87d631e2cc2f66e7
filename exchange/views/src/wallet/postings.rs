//! Postings, which record every change to a ledger balance.
//!
//! All postings of a participant's accounts are in one log, in event order. Each links to the previous
//! posting of the same balance, so one account's history can be read without scanning the others. Each also
//! stores the resulting balance, so a past balance needs no summing.

use super::accounts::CHECKPOINT_INTERVAL;
use super::accounts::{Funds, PostingChain};
use super::details::DetailsRange;
use crate::history::{LogView, MAX_SEARCHED, Page, RECORDS_PER_READ, Record, RemovedHistory};
use exchange_messages::batch::RefusalDetail;
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, InstrumentId, Money, ParticipantId};
use std::collections::BinaryHeap;
use std::io;
use std::ops::{ControlFlow, Range};
use wire::{Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Why a balance has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub enum PostingKind {
    /// An operator paid money in.
    Deposit = 1,
    /// An operator paid money out.
    Withdrawal = 2,
    /// Money was transferred.
    Transfer = 3,
    /// Money was put on hold.
    Hold = 4,
    /// A hold was posted to its credit account.
    Post = 5,
    /// A hold was released on request.
    Void = 6,
    /// A hold was released because it timed out.
    Expire = 7,
    /// One leg of a multi-leg transfer.
    Leg = 8,
    /// The requester's copy of a leg on another participant's account.
    ForeignLeg = 9,
    /// A request was rejected, and its id consumed. No balance has changed.
    Rejected = 10,
    /// Money was put on hold for a cross-cluster transfer.
    Sent = 11,
    /// A request that changes no balance was executed. Since rules version 6.
    Executed = 12,
    /// Paid or received in a trade.
    Trade = 13,
    /// The fee or the rebate of a trade.
    Fee = 14,
    /// A trade was busted or corrected.
    Correction = 15,
    /// A position in a contract was paid at the final price.
    Settlement = 16,
}

/// When a custodian pays from another participant's account, the debit posting is also copied to the
/// custodian's log, so that the custodian can look up its request. This `detail` value marks the copy.
pub(super) const CUSTODY: u8 = u8::MAX;

/// A change of a balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Posting {
    /// The log time.
    pub at: Nanos,
    /// The posting's log position: the first event of its chain of linked operations or its multi-leg
    /// transfer.
    pub event: Outbound,
    /// The record number of the same balance's previous posting, plus one. 0 means none.
    pub(crate) previous: u64,
    /// The posting's 1-based ordinal among those of its balance.
    pub(crate) nth: u32,
    /// The account whose balance has changed.
    pub account: AccountId,
    /// The counterparty account, or 0 if there is none or more than one.
    pub other: AccountId,
    /// The currency of all amounts.
    pub currency: CurrencyId,
    /// A client-defined code.
    pub code: u16,
    /// Why the balance has changed.
    pub kind: PostingKind,
    /// The 1-based index among the transfer's `legs`, or 0 if the posting is not a leg. For a rejection, the
    /// leg at fault.
    pub leg: u8,
    /// The number of the transfer's legs, or 0 if the posting is not a leg.
    pub legs: u8,
    /// The [`exchange_messages::event::RejectReason`] given by this cluster or the destination cluster, or 0 if the
    /// request was not rejected.
    pub reason: u8,
    /// Id of the request; empty if there was none.
    pub id: ClOrdId,
    /// The id of the hold that this posting resolves. For [`PostingKind::Sent`], it instead stores the credit
    /// account in the destination cluster ([`Posting::account_there`]).
    pub hold: ClOrdId,
    /// Positive for money received, and negative for money paid or put on hold.
    pub amount: Money,
    /// The available balance after this posting.
    pub available: Money,
    /// The reserved balance after this posting.
    pub withheld: Money,
    /// When the hold expires; 0 for never.
    pub expires: Nanos,
    /// A client-defined reference: a UUID, or the hash of a text.
    pub reference: [u8; 16],
    // The posting format of release 0.1 (`ShortPosting`) has only the fields above.
    /// The balance's total credits including this posting, modulo 2^128.
    pub(crate) credits: u128,
    /// The participant that made the request. For a post, void or expiry, the one that placed the hold.
    pub requester: ParticipantId,
    /// For a post, void or expiry: the record number of the hold's posting in `requester`'s log, plus one.
    /// For a trade's posting: the trade id. For a settlement: the contract's id. Otherwise 0.
    pub held: u64,
    /// The hash by which the engine recognises a retry of the request. It is 0 before rules version 6.
    pub fingerprint: u64,
    pub(crate) details: DetailsRange,
    /// The [`RefusalDetail`] for a rejection, [`CUSTODY`] for a custodian's copy, and otherwise 0.
    pub(crate) detail: u8,
}

impl Record for Posting {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

/// A record with a position in the log. Positions never decrease.
pub trait Positioned: Record {
    /// The record's position in the log.
    fn position(&self) -> Outbound;
}

impl Positioned for Posting {
    fn position(&self) -> Outbound {
        self.event
    }
}

impl<R: Positioned> LogView<R> {
    /// The last position whose records may be missing or removed, or `None` if the log is complete.
    pub(crate) fn incomplete_until(&self) -> io::Result<Option<Outbound>> {
        Ok(self.oldest_after_removal()?.map(|oldest| oldest.position()).or(self.missing_until()))
    }
}

persist::persist_bytes!(Posting);

/// Reinterprets an account name as an id of the same size, so that it can be stored in `Posting::hold`.
pub(super) fn as_id(name: AccountName) -> ClOrdId {
    zerocopy::transmute!(name)
}

impl Posting {
    /// Whether this record changes one of the log owner's balances, as opposed to only recording a request.
    pub const fn changes_account(&self) -> bool {
        use PostingKind::{Executed, ForeignLeg, Rejected};
        !matches!(self.kind, ForeignLeg | Rejected | Executed) && self.detail != CUSTODY
    }

    /// For a cross-cluster transfer, the credit account in the destination cluster.
    pub fn account_there(&self) -> Option<AccountName> {
        (self.kind == PostingKind::Sent).then(|| zerocopy::transmute!(self.hold))
    }

    /// The id of the trade that caused this posting, if any.
    pub fn trade(&self) -> Option<u64> {
        matches!(self.kind, PostingKind::Trade | PostingKind::Fee | PostingKind::Correction)
            .then_some(self.held)
    }

    /// The contract whose settlement caused this posting, or 0.
    pub fn settled(&self) -> InstrumentId {
        InstrumentId(if self.kind == PostingKind::Settlement { self.held as u32 } else { 0 })
    }

    /// The more specific cause of a rejection, if any.
    pub fn rejection_detail(&self) -> Option<RefusalDetail> {
        RefusalDetail::try_read_from_bytes(&[self.detail]).ok()
    }

    /// The amount by which this posting increases the total balance (available plus reserved), or 0 if it
    /// does not.
    pub(super) fn credit(&self) -> u128 {
        u128::try_from(self.change()).unwrap_or(0)
    }

    /// The change of the total balance, which is 0 if the posting only reserves or releases money.
    pub(super) fn change(&self) -> i128 {
        use PostingKind::{Correction, Deposit, Fee, Leg, Post, Settlement, Trade, Transfer, Withdrawal};
        let moves_money = matches!(
            self.kind,
            Deposit | Withdrawal | Transfer | Post | Leg | Trade | Fee | Correction | Settlement
        );
        if moves_money { self.amount.0 } else { 0 }
    }

    /// The available and reserved balance after this posting together.
    pub const fn total(&self) -> i128 {
        self.available.0 + self.withheld.0
    }

    /// The balance after this posting.
    pub fn funds(&self) -> Funds {
        Funds { available: self.available, withheld: self.withheld, credits: self.credits }
    }

    /// A template posting with only its time and position filled in.
    pub(super) fn blank(at: Nanos, event: Outbound) -> Self {
        Self {
            at,
            event,
            previous: 0,
            nth: 0,
            account: AccountId(0),
            other: AccountId(0),
            currency: CurrencyId(0),
            code: 0,
            kind: PostingKind::Rejected,
            leg: 0,
            legs: 0,
            reason: 0,
            id: ClOrdId::default(),
            hold: ClOrdId::default(),
            amount: Money(0),
            available: Money(0),
            withheld: Money(0),
            expires: Nanos(0),
            reference: [0; 16],
            credits: 0,
            requester: ParticipantId(0),
            held: 0,
            fingerprint: 0,
            details: DetailsRange::default(),
            detail: 0,
        }
    }
}

/// Tests whether a posting, given with its record number, is after the point in time being searched for. Once
/// true, it must be true for all later postings.
pub(crate) type IsBehind<'a> = &'a dyn Fn(u64, &Posting) -> bool;

/// One account's posting history, which can be read without the state lock.
#[derive(Debug)]
pub struct AccountPast {
    /// The postings of all accounts of the owner.
    pub log: LogView<Posting>,
    /// The account's entry points into that log, one for each currency.
    pub chains: Vec<PostingChain>,
}

impl AccountPast {
    /// A balance's last posting for which `is_behind` is false, with its record number.
    pub(super) fn last_before(
        &self,
        chain: &PostingChain,
        is_behind: IsBehind<'_>,
    ) -> io::Result<Option<(u64, Posting)>> {
        let (mut low, mut high) = (0, chain.checkpoints.len());
        while low < high {
            let middle = low + (high - low) / 2;
            let number = chain.checkpoints[middle];
            // A posting that is no longer available is older than all the remaining ones, so continue the
            // search among later postings. If the target itself is no longer available, the walk below
            // returns an error.
            if self.log.get(number)?.is_some_and(|posting| is_behind(number, &posting)) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        // `chain.checkpoints` lists every 256th posting. Start at the first of those after the target time,
        // or else at the latest posting, and follow the `previous` links back. That takes at most 256 steps.
        let mut next = chain.checkpoints.get(low).map_or(chain.last, |number| number + 1);
        while next > 0 {
            let posting = self.log.require(next - 1)?;
            if !is_behind(next - 1, &posting) {
                return Ok(Some((next - 1, posting)));
            }
            next = posting.previous;
        }
        Ok(None)
    }

    /// Like [`search_postings`], but reads only the postings in these chains, which may be those of several accounts.
    ///
    /// # Errors
    /// The node lacks some of the postings, or a file cannot be read.
    pub fn search(
        &self,
        after: Outbound,
        period: &Range<Nanos>,
        limit: usize,
        matches: &dyn Fn(&Posting) -> bool,
    ) -> io::Result<PostingPage> {
        let first = first_searched(&self.log, after, period)?;
        self.log.check_kept(first)?;
        // Chains link backwards, so each is read from a checkpoint at least a page ahead. `found` has every posting
        // before the position `complete_before`.
        let (mut found, mut complete_before) = (Vec::new(), Outbound(u64::MAX));
        for chain in &self.chains {
            let ahead = chain.checkpoints.partition_point(|number| *number < first)
                + limit.div_ceil(CHECKPOINT_INTERVAL as usize);
            let mut next = chain.checkpoints.get(ahead).map_or(chain.last, |number| number + 1);
            if next < chain.last {
                complete_before = complete_before.min(self.log.require(next - 1)?.event);
            }
            while next > first {
                let posting = self.log.require(next - 1)?;
                found.push((next, posting));
                next = posting.previous;
            }
        }
        found.sort_unstable_by_key(|(number, _)| *number);
        let mut page = PostingPage { postings: Vec::new(), last: after, has_more: false };
        for (_, posting) in found.into_iter().take_while(|(_, posting)| posting.at() < period.end) {
            let is_full = page.postings.len() >= limit && posting.position() != page.last;
            if is_full || posting.position() >= complete_before {
                return Ok(PostingPage { has_more: true, ..page });
            }
            page.postings.extend(matches(&posting).then_some(posting));
            page.last = posting.position();
        }
        Ok(page)
    }

    /// A page of the account's postings, newest first, from the point defined by `is_behind` back to `start`.
    /// A page that reaches removed postings has a cursor, so that the next request gets the error.
    ///
    /// # Errors
    /// The files cannot be read, or the page's first posting may have been removed.
    pub fn newest(&self, is_behind: IsBehind<'_>, start: Nanos, limit: usize) -> io::Result<Page<Posting>> {
        // Each currency's postings form their own backward-linked list. Merge the lists with a max-heap of
        // each one's next record number. A number before the first readable record, such as the 0 pushed
        // below, stands for a posting that retention has removed.
        let mut heads = BinaryHeap::new();
        for chain in &self.chains {
            match self.last_before(chain, is_behind) {
                Err(error) if RemovedHistory::is_cause_of(&error) => heads.push(0),
                head => heads.extend(head?.map(|(number, _)| number)),
            }
        }
        let mut records: Vec<(u64, Posting)> = Vec::new();
        while let Some(number) = heads.pop() {
            match (self.log.get(number)?, records.last()) {
                (Some(posting), _) if { posting.at } < start => break,
                (Some(posting), _) if records.len() < limit => {
                    heads.extend({ posting.previous }.checked_sub(1));
                    records.push((number, posting));
                }
                (None, _) if self.log.oldest_after_removal()?.is_some_and(|oldest| { oldest.at } < start) => {
                    break;
                }
                (None, _) if self.log.missing_until().is_some() => return Err(self.log.error_before_begin()),
                (_, Some(&(last, _))) => return Ok(Page { records, next: Some(last) }),
                (_, None) => return Err(self.log.error_before_begin()),
            }
        }
        Ok(Page { records, next: None })
    }
}

/// Postings in the order of the log.
#[derive(Debug)]
pub struct PostingPage<R = Posting> {
    pub postings: Vec<R>,
    /// The last position that was searched. The next page begins after it.
    pub last: Outbound,
    /// Whether the log continues after that.
    pub has_more: bool,
}

/// About `limit` postings after a position. Postings with the same position are never split across pages.
///
/// # Errors
/// The node lacks some of them, or the file cannot be read.
pub(crate) fn postings_after(
    log: &LogView<Posting>,
    after: Outbound,
    limit: usize,
) -> io::Result<PostingPage> {
    search_postings(log, after, &(Nanos(0)..Nanos(u64::MAX)), limit, &|_| true)
}

/// About `limit` matching postings after a position and within `period`, never splitting a position. The page
/// also ends after [`MAX_SEARCHED`] postings have been scanned, even if it is empty.
///
/// # Errors
/// The node lacks some of them, or the file cannot be read.
pub(crate) fn search_postings<R: Positioned>(
    log: &LogView<R>,
    after: Outbound,
    period: &Range<Nanos>,
    limit: usize,
    matches: &dyn Fn(&R) -> bool,
) -> io::Result<PostingPage<R>> {
    let first = first_searched(log, after, period)?;
    let mut page = PostingPage { postings: Vec::new(), last: after, has_more: false };
    let mut number = first;
    while number < log.end() {
        for posting in log.range(number, RECORDS_PER_READ)? {
            if posting.at() >= period.end {
                return Ok(page);
            }
            let is_full = page.postings.len() >= limit || number - first >= MAX_SEARCHED as u64;
            if is_full && posting.position() != page.last {
                return Ok(PostingPage { has_more: true, ..page });
            }
            if matches(&posting) {
                page.postings.push(posting);
            }
            (page.last, number) = (posting.position(), number + 1);
        }
    }
    Ok(page)
}

/// The number of the first record that is after position `after` and not before the start of `period`.
pub(super) fn first_searched<R: Positioned>(
    log: &LogView<R>,
    after: Outbound,
    period: &Range<Nanos>,
) -> io::Result<u64> {
    let first = log.first_after(after, &R::position)?;
    if period.start == Nanos(0) {
        return Ok(first);
    }
    Ok(first.max(log.partition_point(&|posting| posting.at() >= period.start)?))
}

/// Like [`search_postings`], but finds the last matches before a position. They are returned in log order.
/// The page stops where records are missing or removed.
///
/// # Errors
/// The records just before the position are unavailable, or the file cannot be read.
pub(super) fn search_earlier<R: Positioned>(
    log: &LogView<R>,
    before: Outbound,
    period: &Range<Nanos>,
    limit: usize,
    matches: &dyn Fn(&R) -> bool,
) -> io::Result<PostingPage<R>> {
    let complete_from = log.incomplete_until()?.map(|until| Outbound(until.0.saturating_add(1)));
    let is_retained = log.oldest_after_removal()?.is_some_and(|oldest| oldest.at() < period.start);
    let complete_from = complete_from.filter(|_| !is_retained);
    if complete_from.is_some_and(|from| before <= from) {
        return Err(log.error_before_begin());
    }
    let below = log.partition_point(&|posting| posting.position() >= before || posting.at() >= period.end)?;
    let mut page = PostingPage { postings: Vec::new(), last: before, has_more: false };
    let mut gap = complete_from;
    log.visit_newest(below, &mut |number, posting| {
        let is_full = page.postings.len() >= limit || below - number > MAX_SEARCHED as u64;
        page.has_more = posting.at() >= period.start && is_full && posting.position() != page.last;
        if page.has_more || posting.at() < period.start {
            gap = gap.filter(|from| posting.position() < *from && posting.at() >= period.start);
            return ControlFlow::Break(());
        }
        page.postings.extend(matches(posting).then_some(*posting));
        page.last = posting.position();
        ControlFlow::Continue(())
    })?;
    page.postings.reverse();
    Ok(match gap {
        Some(last) => PostingPage { last, has_more: true, ..page },
        None => page,
    })
}
