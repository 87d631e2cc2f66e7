//! The open holds, including cross-cluster transfers in flight. They are part of the checkpointed state, so a
//! node knows them even if it lacks the history files with their postings.

use super::{Posting, PostingKind};
use exchange_messages::{AccountId, ClOrdId, ParticipantId};
use persist::{Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use wire::Outbound;

/// The posting of each open hold.
#[derive(Clone, Debug, Default)]
pub struct OpenHolds {
    /// Keyed by owner and record number. The postings are boxed, because appending to a B-tree leaves its
    /// nodes half empty.
    postings: BTreeMap<(ParticipantId, u64), Box<Posting>>,
    numbers: BTreeMap<(ParticipantId, ClOrdId), u64>,
    /// The keys of `postings` by credit account and log position, without cross-cluster transfers.
    by_payee: BTreeSet<(AccountId, Outbound, ParticipantId, u64)>,
}

impl OpenHolds {
    /// Tracks the posting if it opens a hold. `number` is its record number in the owner's log.
    pub(super) fn open(&mut self, owner: ParticipantId, number: u64, posting: &Posting) {
        if matches!(posting.kind, PostingKind::Hold | PostingKind::Sent) {
            self.postings.insert((owner, number), Box::new(*posting));
            self.numbers.insert((owner, posting.id), number);
            if posting.kind == PostingKind::Hold {
                self.by_payee.insert((posting.other, posting.event, owner, number));
            }
        }
    }

    /// Removes the hold that `end` resolves. Returns `end` with a link to the hold's posting, and with the
    /// hold's code and reference.
    pub(super) fn close(&mut self, end: Posting) -> Posting {
        let owner = end.requester;
        let Some(number) = self.numbers.remove(&(owner, end.hold)) else { return end };
        let Some(hold) = self.postings.remove(&(owner, number)) else { return end };
        self.by_payee.remove(&(hold.other, hold.event, owner, number));
        Posting { held: number + 1, code: hold.code, reference: hold.reference, ..end }
    }

    /// The open hold of a participant with this id.
    pub fn find(&self, owner: ParticipantId, id: ClOrdId) -> Option<&Posting> {
        self.postings.get(&(owner, *self.numbers.get(&(owner, id))?)).map(|posting| &**posting)
    }

    /// A participant's open holds with record numbers below `before`, newest first.
    pub fn before(&self, owner: ParticipantId, before: u64) -> impl Iterator<Item = (u64, &Posting)> {
        let own = self.postings.range((owner, 0)..(owner, before));
        own.rev().map(|((_, number), posting)| (*number, &**posting))
    }

    /// A page of the open holds that would credit `account` and were placed before log position `before`,
    /// newest first. Also returns the cursor for the next page, if there is one. A page can exceed `limit`,
    /// because the holds of one atomic group share a position and are never split.
    pub fn towards(
        &self,
        account: AccountId,
        before: Outbound,
        limit: usize,
    ) -> (Vec<Posting>, Option<Outbound>) {
        let first_at = |position| (account, position, ParticipantId(0), 0);
        let (mut page, mut last) = (Vec::new(), before);
        for &(_, position, owner, number) in
            self.by_payee.range(first_at(Outbound(0))..first_at(before)).rev()
        {
            if page.len() >= limit && position != last {
                return (page, Some(last));
            }
            page.extend(self.postings.get(&(owner, number)).map(|posting| **posting));
            last = position;
        }
        (page, None)
    }
}

impl Persist for OpenHolds {
    fn save(&self, to: &mut Vec<u8>) {
        self.postings.len().save(to);
        self.postings.iter().for_each(|(key, posting)| (*key, **posting).save(to));
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut holds = Self::default();
        for _ in 0..from.count()? {
            let (owner, number, posting) = from.read()?;
            holds.open(owner, number, &posting);
        }
        Ok(holds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Nanos;

    #[test]
    fn the_pages_of_a_payee_have_each_open_hold_of_every_payer_once() {
        let (mut holds, id) = (OpenHolds::default(), ClOrdId::new(b"same").unwrap());
        let blank = |position| Posting::blank(Nanos(1), Outbound(position));
        for (payer, position, payee) in [(1, 10, 7), (2, 11, 7), (3, 11, 7), (4, 12, 8), (5, 13, 7)] {
            let hold = Posting { kind: PostingKind::Hold, id, other: AccountId(payee), ..blank(position) };
            holds.open(ParticipantId(payer), 0, &hold);
        }
        holds.close(Posting { requester: ParticipantId(5), hold: id, ..blank(14) });
        let page = |before| {
            let (page, next) = holds.towards(AccountId(7), Outbound(before), 1);
            (page.len(), next)
        };
        assert_eq!([page(u64::MAX), page(11), page(0)], [(2, Some(Outbound(11))), (1, None), (0, None)]);
    }
}
