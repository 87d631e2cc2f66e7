//! Every change of a balance of the ledger. The postings of a participant's accounts stand in one log, in the order of
//! the events. Each names the one before it in the same balance, so the past of an account is read without that of
//! others.

use super::accounts::PostingChain;
use crate::history::{LogView, Record};
use std::io;
use wire::{AccountId, AccountName, ClOrdId, CurrencyId, Money, Nanos, Outbound};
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
}

impl PostingKind {
    /// Whether a balance of the log's owner has changed.
    pub(crate) const fn changes_account(self) -> bool {
        !matches!(self, Self::ForeignLeg | Self::Refused)
    }
}

/// A change of a balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct Posting {
    pub(crate) at: Nanos,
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
    /// Index of the leg, from 1, and their number; 0 for other postings.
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
}

impl Record for Posting {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

/// The name of an account in the place of an id, which has as many bytes.
pub(super) fn as_id(name: AccountName) -> ClOrdId {
    zerocopy::transmute!(name)
}

impl Posting {
    /// The account that receives the money in another cluster.
    pub(crate) fn account_there(&self) -> Option<AccountName> {
        (self.kind == PostingKind::Sent).then(|| zerocopy::transmute!(self.hold))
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
    fn read(&self, number: u64) -> io::Result<Posting> {
        self.log
            .get(number)?
            .ok_or_else(|| io::Error::other("earlier postings are not kept, since the disk fails"))
    }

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
            if is_behind(number, &self.read(number)?) { high = middle } else { low = middle + 1 }
        }
        // From the first checkpoint behind the moment, the posting is few steps away.
        let mut next = chain.checkpoints.get(low).map_or(chain.last, |number| number + 1);
        while next > 0 {
            let posting = self.read(next - 1)?;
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

    /// The last postings of the account before a moment, the newest first, with their numbers.
    ///
    /// # Errors
    /// The files cannot be read.
    pub(crate) fn newest(&self, is_behind: IsBehind<'_>, limit: usize) -> io::Result<Vec<(u64, Posting)>> {
        let mut heads = Vec::new();
        for chain in &self.chains {
            heads.extend(self.last_before(chain, is_behind)?);
        }
        let mut found = Vec::new();
        while found.len() < limit
            && let Some(at) = (0..heads.len()).max_by_key(|at| heads[*at].0)
        {
            let newest = heads[at];
            found.push(newest);
            match newest.1.previous {
                0 => _ = heads.swap_remove(at),
                previous => heads[at] = (previous - 1, self.read(previous - 1)?),
            }
        }
        Ok(found)
    }
}

/// Postings in the order of the log.
#[derive(Debug)]
pub(crate) struct PostingPage {
    pub(crate) postings: Vec<Posting>,
    /// Whether the log goes on behind them.
    pub(crate) has_more: bool,
}

/// The first postings behind an event, about `limit` of them. Those of one event are never divided.
///
/// # Errors
/// The file cannot be read.
pub(crate) fn postings_after(
    log: &LogView<Posting>,
    after: Outbound,
    limit: usize,
) -> io::Result<PostingPage> {
    /// An event has two postings in one log at the most.
    const POSTINGS_OF_AN_EVENT: usize = 2;
    let from = log.partition_point(&|posting| { posting.event } > after)?;
    let mut postings = log.range(from, (limit + POSTINGS_OF_AN_EVENT) as u64)?;
    let mut end = limit.min(postings.len());
    while end > 0 && end < postings.len() && { postings[end].event } == { postings[end - 1].event } {
        end += 1;
    }
    postings.truncate(end);
    Ok(PostingPage { has_more: from + (end as u64) < log.end(), postings })
}
