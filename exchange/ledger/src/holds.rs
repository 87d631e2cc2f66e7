//! The store of open holds, indexed by participant and hold id, with a heap of their expiry times.

use super::growing_index::GrowingIndex;
use super::growing_list::GrowingList;
use super::ids::{Outcome, UsedId};
use super::shares::Shares;
use crate::limits::MAX_NAMES;
use collections::{Expiries, Expiry, Timer};
use exchange_messages::batch::{ActionKind, Label};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, ExchangeRules, Money, OrderId, ParticipantId};
use wire::{Nanos, Rules, Seq, SessionId};

/// The kind of a hold, which determines who may post or void it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HoldKind {
    /// An ordinary hold. The participant that placed it posts or voids it, or it times out.
    Transfer,
    /// A cross-cluster transfer in flight. Only the owner of the credited transit account may post or void
    /// it.
    Sent,
}

/// An open hold. Its expiry time is stored in the expiry heap, at position `timer`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hold {
    pub(crate) amount: Money,
    /// The sequence number of the command that placed the hold.
    pub(crate) first: Seq,
    /// The 0-based position of the hold's operation in its batch.
    pub(crate) number: u8,
    /// A hash of the request's fields.
    pub(crate) fields: u64,
    /// The session that placed the hold. It is 0 if the engine placed the hold to forward a moved account's
    /// money to another cluster, or if a coordinator rebooked it during a repair.
    pub(crate) session: SessionId,
    pub(crate) participant: ParticipantId,
    pub(crate) id: ClOrdId,
    pub(crate) debit: AccountId,
    pub(crate) credit: AccountId,
    pub(crate) currency: CurrencyId,
    pub(crate) timer: Timer,
    pub(crate) kind: HoldKind,
    pub(crate) label: Label,
    /// Whether the credited balance had bounds when the hold was placed. Before rules version 7, only such
    /// holds count towards the upper bound.
    pub(crate) is_bounded: bool,
}

impl Hold {
    /// Returns the hold with its request's code and reference, which are stored since rules version 6.
    #[inline]
    pub(super) fn labelled(self, label: Label, rules: Rules) -> Self {
        if rules.has_ledger_batches() { Self { label, ..self } } else { self }
    }

    /// The hold's idempotency record. An open hold keeps its key in use even after the key has been evicted
    /// from the recent ids.
    #[inline]
    pub(super) fn used_id(&self) -> UsedId {
        let Self { amount, first, fields, participant, id, .. } = *self;
        let kind = match self.kind {
            HoldKind::Transfer => ActionKind::Transfer,
            HoldKind::Sent => ActionKind::Remit,
        };
        let outcome = Outcome::Executed;
        UsedId { amount, first, fields, participant, id, kind, outcome }
    }
}

/// A slab of all open holds, addressed by slot index.
#[derive(Clone, Debug)]
pub(crate) struct Holds {
    /// The slots; `None` marks a free one.
    holds: GrowingList<Option<Hold>>,
    vacant: Vec<u32>,
    index: GrowingIndex,
    expiries: Expiries<u32>,
    shares: Shares,
}

impl Holds {
    pub(super) fn new(participants: u32, limit: u32) -> Self {
        Self {
            holds: GrowingList::new(),
            vacant: Vec::new(),
            index: GrowingIndex::new(),
            expiries: Expiries::new(limit, MAX_NAMES),
            shares: Shares::new(participants, limit),
        }
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.holds.len() - self.vacant.len()
    }

    /// Raises the limits of participants and of open holds.
    pub(super) fn raise(&mut self, participants: u32, limit: u32) {
        self.shares.raise(participants, limit);
    }

    #[inline]
    pub(crate) fn shares(&self) -> &Shares {
        &self.shares
    }

    #[inline]
    pub(super) fn find(&self, hash: u64, participant: ParticipantId, id: &ClOrdId) -> Option<u32> {
        if self.len() == 0 {
            return None;
        }
        self.index.find(hash, |at| {
            let hold = self.get(at);
            hold.participant == participant && hold.id == *id
        })
    }

    #[inline]
    pub(crate) fn get(&self, at: u32) -> &Hold {
        self.holds[at as usize].as_ref().expect("only open holds are in the index and in the heap")
    }

    /// When a hold expires; 0 for never.
    #[inline]
    pub(crate) fn expires(&self, hold: &Hold) -> Nanos {
        self.expiries.get(hold.timer).map_or(Nanos(0), |expiry| expiry.at)
    }

    /// The slot of the earliest-expiring hold, if it has expired by `now`.
    #[inline]
    pub(crate) fn due(&self, now: Nanos) -> Option<u32> {
        self.expiries.next().filter(|next| next.at <= now).map(|next| next.slot)
    }

    pub(super) fn open(&mut self, hash: u64, hold: Hold, expires: Nanos, hash_of: impl Fn(&Hold) -> u64) {
        let at = match self.vacant.pop() {
            Some(at) => {
                self.holds[at as usize] = Some(hold);
                at
            }
            None => {
                self.holds.push(Some(hold));
                u32::try_from(self.holds.len() - 1).expect("the limit is a u32")
            }
        };
        self.shares.take(hold.participant);
        let holds = &mut self.holds;
        self.index.insert(hash, at, |at| holds[at as usize].as_ref().map_or(0, &hash_of));
        if expires != Nanos(0) {
            let expiry = Expiry {
                at: expires,
                order: OrderId(hold.first.0 << u8::BITS | u64::from(hold.number)),
                slot: at,
            };
            self.expiries.insert(expiry, |at, timer| set_timer(holds, at, timer));
        }
    }

    #[inline]
    pub(super) fn remove(&mut self, hash: u64, at: u32) -> Hold {
        let timer = self.get(at).timer;
        let holds = &mut self.holds;
        if timer != Timer::NONE {
            self.expiries.remove(timer, |at, timer| set_timer(holds, at, timer));
        }
        self.index.remove(hash, at);
        let hold = self.holds[at as usize].take().expect("it was open");
        self.vacant.push(at);
        self.shares.release(hold.participant);
        hold
    }

    /// Iterates over the open holds in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Hold> + Clone {
        self.holds.iter().flatten()
    }

    /// The number of holds that have a timeout.
    pub(super) fn timed(&self) -> usize {
        self.expiries.iter().count()
    }
}

#[inline]
fn set_timer(holds: &mut GrowingList<Option<Hold>>, at: u32, timer: Timer) {
    if let Some(hold) = &mut holds[at as usize] {
        hold.timer = timer;
    }
}
