//! Every change of a balance of the ledger. The postings of a participant's accounts stand in one log, in the order of
//! the events. Each names the one before it in the same balance, so the past of an account is read without that of
//! others.

use super::accounts::{Funds, PostingChain};
use super::details::DetailsRange;
use crate::history::{LogView, MAX_SEARCHED, Page, RECORDS_PER_READ, Record, RemovedHistory};
use std::collections::BinaryHeap;
use std::io;
use std::ops::{ControlFlow, Range};
use wire::batch::RefusalDetail;
use wire::{AccountId, AccountName, ClOrdId, CurrencyId, Money, Nanos, Outbound, ParticipantId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Why a balance has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub(crate) enum PostingKind {
    /// An operator paid money in.
    Deposit = 1,
    /// An operator paid money out.
    Withdrawal = 2,
    /// Money was transferred.
    Transfer = 3,
    /// Money was withheld.
    Hold = 4,
    /// Withheld money went to the account that receives.
    Post = 5,
    /// Withheld money was released on request.
    Void = 6,
    /// The same since the hold's time was over.
    Expire = 7,
    /// One leg of a transfer with several.
    Leg = 8,
    /// A leg for an account of another participant. It stands in the log of the one that has sent the request.
    ForeignLeg = 9,
    /// A request was refused for good. No balance has changed.
    Refused = 10,
    /// Money was withheld for an account of another cluster.
    Sent = 11,
    /// A request that changes no balance was executed. Rules 6.
    Executed = 12,
    /// Paid or received in a trade.
    Trade = 13,
    /// The fee or the rebate of a trade.
    Fee = 14,
    /// A trade was busted or corrected.
    Correction = 15,
}

/// Marks the copy of a posting in the log of the custodian that has caused it, where its request is found.
pub(super) const CUSTODY: u8 = u8::MAX;

/// A change of a balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct Posting {
    pub(crate) at: Nanos,
    /// Its position: the first event of its chain, or of its transfer with legs.
    pub(crate) event: Outbound,
    /// The number of the posting before it in the same balance, from 1; 0 for none.
    pub(crate) previous: u64,
    /// Its place among the postings of the balance, from 1.
    pub(crate) nth: u32,
    pub(crate) account: AccountId,
    /// The account on the other side; 0 for none, or several.
    pub(crate) other: AccountId,
    pub(crate) currency: CurrencyId,
    /// A number of the caller's own.
    pub(crate) code: u16,
    pub(crate) kind: PostingKind,
    /// Index of the leg, from 1, and their number; 0 for other postings. A refusal has the leg that it is about.
    pub(crate) leg: u8,
    pub(crate) legs: u8,
    /// Why the request was refused, here or by another cluster, as [`wire::event::RejectReason`]; 0 if it was not.
    pub(crate) reason: u8,
    /// Id of the request; empty if there was none.
    pub(crate) id: ClOrdId,
    /// Id of the transfer that withheld the money, if this ends a hold. For [`PostingKind::Sent`]: the account that receives
    /// it in the other cluster ([`Posting::account_there`]).
    pub(crate) hold: ClOrdId,
    /// What the account has received; below zero: what it has paid, or what was withheld.
    pub(crate) amount: Money,
    /// Available balance after it.
    pub(crate) available: Money,
    /// Withheld balance after it.
    pub(crate) withheld: Money,
    /// When the hold expires; 0 for never.
    pub(crate) expires: Nanos,
    /// Bytes of the caller's own.
    pub(crate) reference: [u8; 16],
    // A `ShortPosting` ends here.
    /// All that the balance has received up to and with this posting, modulo 2^128.
    pub(crate) credits: u128,
    /// The participant whose request it is. For the end of a hold: the one that has made the hold.
    pub(crate) requester: ParticipantId,
    /// If it ends a hold: the number of the hold's posting in the log of `requester`, from 1. For a posting of a trade: the
    /// trade. Else 0.
    pub(crate) held: u64,
    /// By which the engine recognises the request; 0 before rules 6.
    pub(crate) fingerprint: u64,
    pub(crate) details: DetailsRange,
    /// The [`RefusalDetail`] of a refusal; [`CUSTODY`]; else 0.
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
pub(crate) trait Positioned: Record {
    fn position(&self) -> Outbound;
}

impl Positioned for Posting {
    fn position(&self) -> Outbound {
        self.event
    }
}

impl<R: Positioned> LogView<R> {
    /// The last position at which records may be lacking or removed, if any are.
    pub(crate) fn incomplete_until(&self) -> io::Result<Option<Outbound>> {
        Ok(self.oldest_after_removal()?.map(|oldest| oldest.position()).or(self.missing_until()))
    }
}

persist::persist_bytes!(Posting);

/// The name of an account in the place of an id, which has as many bytes.
pub(super) fn as_id(name: AccountName) -> ClOrdId {
    zerocopy::transmute!(name)
}

impl Posting {
    /// Whether a balance of the log's owner has changed.
    pub(crate) const fn changes_account(&self) -> bool {
        use PostingKind::{Executed, ForeignLeg, Refused};
        !matches!(self.kind, ForeignLeg | Refused | Executed) && self.detail != CUSTODY
    }

    /// The account that receives the money in another cluster.
    pub(crate) fn account_there(&self) -> Option<AccountName> {
        (self.kind == PostingKind::Sent).then(|| zerocopy::transmute!(self.hold))
    }

    /// The trade that has caused it.
    pub(crate) fn trade(&self) -> Option<u64> {
        matches!(self.kind, PostingKind::Trade | PostingKind::Fee | PostingKind::Correction)
            .then_some(self.held)
    }

    /// What the reason of a refusal does not say.
    pub(crate) fn refusal_detail(&self) -> Option<RefusalDetail> {
        RefusalDetail::try_read_from_bytes(&[self.detail]).ok()
    }

    /// What it adds to the account's money, available and withheld together; 0 if it adds nothing.
    pub(super) fn credit(&self) -> u128 {
        use PostingKind::{Correction, Deposit, Fee, Leg, Post, Trade, Transfer};
        let amount = u128::try_from({ self.amount }.0).unwrap_or(0);
        if matches!(self.kind, Deposit | Transfer | Post | Leg | Trade | Fee | Correction) {
            amount
        } else {
            0
        }
    }

    /// The balance after it.
    pub(crate) fn funds(&self) -> Funds {
        Funds { available: self.available, withheld: self.withheld, credits: self.credits }
    }

    /// A posting of this event that says nothing yet.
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
            kind: PostingKind::Refused,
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

/// Whether a posting, with its number, lies behind the searched moment. All later ones do too.
pub(crate) type IsBehind<'a> = &'a dyn Fn(u64, &Posting) -> bool;

/// The past of one account. Reading from it needs no lock.
#[derive(Debug)]
pub(crate) struct AccountPast {
    pub(crate) log: LogView<Posting>,
    pub(crate) chains: Vec<PostingChain>,
}

impl AccountPast {
    /// The last posting of a balance that does not lie behind a moment, with its number.
    fn last_before(
        &self,
        chain: &PostingChain,
        is_behind: IsBehind<'_>,
    ) -> io::Result<Option<(u64, Posting)>> {
        let (mut low, mut high) = (0, chain.checkpoints.len());
        while low < high {
            let middle = low + (high - low) / 2;
            let number = chain.checkpoints[middle];
            // Missing postings are the oldest. If the moment is among them, the steps below fail.
            if self.log.get(number)?.is_some_and(|posting| is_behind(number, &posting)) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        // From the first checkpoint behind the moment, the posting is few steps away.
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

    /// The last posting of each balance before a moment.
    ///
    /// # Errors
    /// The files cannot be read.
    pub(crate) fn balances(&self, is_behind: IsBehind<'_>) -> io::Result<Vec<Posting>> {
        let last = |chain| self.last_before(chain, is_behind).transpose();
        self.chains.iter().filter_map(last).map(|found| found.map(|(_, posting)| posting)).collect()
    }

    /// A page of the account's last postings before a moment and not before `start`, the newest first. A page that
    /// reaches removed postings is not the last one: the next one gets the error.
    ///
    /// # Errors
    /// The files cannot be read, or the first of these postings may have been removed.
    pub(crate) fn newest(
        &self,
        is_behind: IsBehind<'_>,
        start: Nanos,
        limit: usize,
    ) -> io::Result<Page<Posting>> {
        // The number of the next posting of each balance. Any number before the log's beginning stands for a
        // removed posting.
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
pub(crate) struct PostingPage<R = Posting> {
    pub(crate) postings: Vec<R>,
    /// The last position that was searched. The next page begins after it.
    pub(crate) last: Outbound,
    /// Whether the log continues after that.
    pub(crate) has_more: bool,
}

/// The first postings after a position, about `limit` of them. Those of one position are never divided.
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

/// The same for those of a period that match. The page also ends once [`MAX_SEARCHED`] postings were read, even if it is empty.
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

/// The number of the first record after a position, and not before a period.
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

/// [`search_postings`] backwards: the last ones before a position, in the order of the log. The page ends where the node lacks records.
///
/// # Errors
/// The node lacks the first of them, or the file cannot be read.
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
