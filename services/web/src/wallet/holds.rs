//! The open holds, including cross-cluster transfers in flight. They are part of the checkpointed state, so a
//! node knows them even if it lacks the history files with their postings.

use super::{Posting, PostingKind};
use persist::{Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::{ClOrdId, ParticipantId};

/// The posting of each open hold.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenHolds {
    /// Keyed by owner and record number. The postings are boxed, because appending to a B-tree leaves its
    /// nodes half empty.
    postings: BTreeMap<(ParticipantId, u64), Box<Posting>>,
    numbers: BTreeMap<(ParticipantId, ClOrdId), u64>,
}

impl OpenHolds {
    /// Tracks the posting if it opens a hold. `number` is its record number in the owner's log.
    pub(super) fn open(&mut self, owner: ParticipantId, number: u64, posting: &Posting) {
        if matches!(posting.kind, PostingKind::Hold | PostingKind::Sent) {
            self.postings.insert((owner, number), Box::new(*posting));
            self.numbers.insert((owner, posting.id), number);
        }
    }

    /// Removes the hold that `end` resolves. Returns `end` with a link to the hold's posting, and with the
    /// hold's code and reference.
    pub(super) fn close(&mut self, end: Posting) -> Posting {
        let owner = end.requester;
        let Some(number) = self.numbers.remove(&(owner, end.hold)) else { return end };
        let Some(hold) = self.postings.remove(&(owner, number)) else { return end };
        Posting { held: number + 1, code: hold.code, reference: hold.reference, ..end }
    }

    /// The open hold of a participant with this id.
    pub(crate) fn find(&self, owner: ParticipantId, id: ClOrdId) -> Option<&Posting> {
        self.postings.get(&(owner, *self.numbers.get(&(owner, id))?)).map(|posting| &**posting)
    }

    /// A participant's open holds with record numbers below `before`, newest first.
    pub(crate) fn before(&self, owner: ParticipantId, before: u64) -> impl Iterator<Item = (u64, &Posting)> {
        let own = self.postings.range((owner, 0)..(owner, before));
        own.rev().map(|((_, number), posting)| (*number, &**posting))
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
