//! Removes old postings, except those that queries about the retained period still need.

use super::postings::{PostingPage, postings_after};
use super::{Posting, PostingKind};
use crate::history::{Kept, KeptRecords, LogView, RECORDS_PER_READ, RemovedHistory};
use exchange_messages::{AccountId, ParticipantId};
use std::collections::BTreeMap;
use std::io;
use wire::{Nanos, Outbound};

/// A reason to keep an expired posting: it is the newest expired one of its balance. It is kept so that the
/// past balances of an idle account can still be queried.
const LAST_OF_BALANCE: u8 = 1;
/// A reason to keep an expired posting: it placed a hold that is still open, or whose post, void or expiry is
/// within the retention period. It is kept so that a retried post or void can be compared with it.
const OPEN_HOLD: u8 = 2;
/// A reason to keep an expired posting: it belongs to a cross-cluster transfer. These are kept forever,
/// because repairing two clusters after a restore compares all transfers ever made between them.
const CROSS_CLUSTER: u8 = 4;

/// A pass examines at most this many postings, which bounds its memory.
const MAX_EXAMINED: u64 = 1 << 20;
/// Each retention pass rewrites the whole file of expired postings that must be kept. A pass that would
/// remove fewer postings than that file holds is not worth the cost, and is deferred for up to this long.
const MAX_DELAY: Nanos = Nanos(86_400 * Nanos::SECOND.0);

/// One pass's changes to the set of kept postings.
#[derive(Default)]
struct Pass {
    added: BTreeMap<u64, Kept<Posting>>,
    /// By record number: the reasons for keeping that no longer apply to postings kept by earlier passes.
    lapsed: BTreeMap<u64, u8>,
}

impl Pass {
    fn examine(&mut self, owner: ParticipantId, number: u64, posting: Posting, is_of_transit: bool) {
        // Keep a hold only in the log of the participant that requested it, where lookups search for it. If a
        // custodian placed it on this owner's account, the custodian's log has a copy.
        let is_own = [owner, ParticipantId(0)].contains(&{ posting.requester });
        self.lapse(posting.previous, LAST_OF_BALANCE);
        if is_own && matches!(posting.kind, PostingKind::Post | PostingKind::Void | PostingKind::Expire) {
            self.lapse(posting.held, OPEN_HOLD);
        }
        let reasons = [
            (LAST_OF_BALANCE, posting.nth > 0),
            (OPEN_HOLD, is_own && posting.kind == PostingKind::Hold),
            (CROSS_CLUSTER, is_of_transit || posting.kind == PostingKind::Sent),
        ];
        let reasons = reasons.into_iter().filter_map(|(reason, applies)| applies.then_some(reason)).sum();
        if reasons != 0 {
            self.added.insert(number, Kept { number, reasons, record: posting });
        }
    }

    /// Drops one reason to keep a posting. `link` is its record number plus one, or 0 for no posting.
    fn lapse(&mut self, link: u64, reason: u8) {
        let Some(number) = link.checked_sub(1) else { return };
        match self.added.get_mut(&number) {
            Some(kept) if kept.reasons == reason => _ = self.added.remove(&number),
            Some(kept) => kept.reasons &= !reason,
            None => *self.lapsed.entry(number).or_default() |= reason,
        }
    }

    fn still_needed(&self, earlier: Kept<Posting>) -> Option<Kept<Posting>> {
        let reasons = earlier.reasons & !self.lapsed.get(&earlier.number).unwrap_or(&0);
        (reasons != 0).then_some(Kept { reasons, ..earlier })
    }
}

/// Removes the postings before a time from a participant's log. Every posting is read and checked first.
///
/// # Errors
/// A file is damaged, or cannot be read or written. Nothing is lost.
pub(crate) fn remove_postings(
    log: &LogView<Posting>,
    owner: ParticipantId,
    before: Nanos,
    is_transit: &dyn Fn(AccountId) -> bool,
) -> io::Result<()> {
    // Fast path: most participants have less than one block, so nothing can be removed and their files need
    // not be opened.
    if log.possible_beginning(log.end()) == 0 {
        return Ok(());
    }
    let newest_old = log.partition_point(&|posting| { posting.at } >= before)?.saturating_sub(1);
    let mut examined = None;
    loop {
        let earlier = KeptRecords::of(log)?;
        let (from, count, is_complete) = earlier
            .as_ref()
            .map_or((log.begin(), 0, log.begin() == 0), |kept| (kept.anchor, kept.count, kept.is_complete));
        let anchor = log.possible_beginning(newest_old.min(from + MAX_EXAMINED));
        let may_wait = || {
            Ok::<_, io::Error>(newest_old - from < count && before.since(log.require(from)?.at) < MAX_DELAY)
        };
        if anchor <= from || examined.replace(anchor) == Some(anchor) || may_wait()? {
            return Ok(());
        }
        let mut pass = Pass::default();
        for first in (from..anchor).step_by(RECORDS_PER_READ as usize) {
            for (number, posting) in (first..anchor).zip(log.range(first, RECORDS_PER_READ)?) {
                // Recheck each timestamp. Files from early releases have no checksums, so corruption could
                // have misled the binary search.
                if { posting.at } >= before {
                    return Err(io::Error::other(format!(
                        "the times of the postings of participant {owner} are out of order"
                    )));
                }
                pass.examine(owner, number, posting, is_transit(posting.account));
            }
        }
        let earlier = earlier.iter().flat_map(|kept| (0..kept.count).map(|index| kept.entry(index)));
        let earlier = earlier.filter_map(|entry| entry.map(|entry| pass.still_needed(entry)).transpose());
        log.remove_all_but(earlier.chain(pass.added.values().copied().map(Ok)), anchor, is_complete)?;
    }
}

/// About `limit` postings after a log position. Unlike [`postings_after`], this also works before the
/// retention period, by reading the expired postings that retention has kept. For that time the result is
/// complete only for transit accounts, which stand for other clusters.
///
/// # Errors
/// The node lacks some of those postings, or a file cannot be read.
pub fn transit_postings_after(
    log: &LogView<Posting>,
    after: Outbound,
    limit: usize,
) -> io::Result<PostingPage> {
    let kept = match postings_after(log, after, limit) {
        Err(error) if RemovedHistory::is_cause_of(&error) => {
            KeptRecords::of(log)?.filter(|kept| kept.is_complete).ok_or(error)?
        }
        page => return page,
    };
    let first = kept.partition_point(|entry| { entry.record.event } > after)?;
    let removed = (first..kept.count).map(|index| kept.entry(index).map(|entry| entry.record));
    let mut page = PostingPage { postings: Vec::new(), last: after, has_more: false };
    for posting in removed.chain((kept.anchor..log.end()).map(|number| log.require(number))) {
        let posting = posting?;
        if page.postings.len() >= limit && { posting.event } != page.last {
            return Ok(PostingPage { has_more: true, ..page });
        }
        page.last = posting.event;
        page.postings.push(posting);
    }
    Ok(page)
}
