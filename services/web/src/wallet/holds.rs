//! The open holds, money for other clusters included. They are a part of the state, so a node knows them even if it lacks their postings.

use super::{Posting, PostingKind};
use persist::{Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::{ClOrdId, ParticipantId};

/// The posting of each open hold.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenHolds {
    /// By owner and the number in its log. Boxed, since the nodes of a map that grows at its end are half empty.
    postings: BTreeMap<(ParticipantId, u64), Box<Posting>>,
    numbers: BTreeMap<(ParticipantId, ClOrdId), u64>,
}

impl OpenHolds {
    /// Keeps a posting with this number in its owner's log, if it opens a hold.
    pub(super) fn open(&mut self, owner: ParticipantId, number: u64, posting: &Posting) {
        if matches!(posting.kind, PostingKind::Hold | PostingKind::Sent) {
            self.postings.insert((owner, number), Box::new(*posting));
            self.numbers.insert((owner, posting.id), number);
        }
    }

    /// Removes the hold that a posting ends, and returns that posting with the hold's place, code and reference.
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

    /// The open holds of a participant before this number of its log, the newest first, with their numbers.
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
