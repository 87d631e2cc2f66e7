//! The ClOrdIDs (FIX 11) that sessions have used in the trading day, for duplicate detection and order
//! lookup.
//!
//! An accepted order, replace or cancel consumes its ClOrdID. A rejected one does not, so the client may
//! correct the request and resend it with the same ClOrdID. This follows FIX practice: a ClOrdID is unique
//! within the day across orders and requests, and OrigClOrdID (41) is the order's *last accepted* ClOrdID.
//! After a replace, only the new ClOrdID points directly to the order. The old one redirects to the new one,
//! as does a cancel request's, so a status request with an old ClOrdID still finds the order.
//!
//! Since rules version 3, the oldest ClOrdIDs are evicted when the table is nearly full
//! ([`crate::orders::eviction`]).

use crate::limits::MAX_NAMES;
use book::Slot;
use collections::{BlockQueue, HashIndex, Vacancy};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, InstrumentId, Notional, OrderId, Qty};
use memory::{ReservedVec, prefetch};
use wire::{Seq, SessionId};

/// The prefetch distance, in records, when appending or scanning ClOrdIDs.
const PREFETCHED_USES: usize = 8;

/// The end of day removes ClOrdIDs in batches of this size, which gives the prefetches of their index entries
/// time to complete.
const ENDED_TOGETHER: usize = 32;

/// The maximum number of ClOrdIDs evicted in one step.
pub(crate) const MOST_EVICTED: usize = 8;

/// The slot index of a used ClOrdID. After eviction, the slot may be reused for another ClOrdID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClOrdIdRef(u32);

impl ClOrdIdRef {
    /// No ClOrdID.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

/// What a used ClOrdID stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClOrdIdState {
    /// An open order.
    Open(Slot),
    /// An order that is filled, cancelled or expired.
    Closed(ClosedOrder),
    /// The ClOrdID of a cancel request, or one that a replace superseded. Following the redirects leads to
    /// the order's current ClOrdID.
    Redirect(ClOrdIdRef),
}

/// An order that is filled, cancelled or expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClosedOrder {
    pub(crate) status: OrderStatus,
    pub(crate) side: Side,
    /// 0 if the order was restored from a snapshot of version 5 or older, which lacks this field.
    pub(crate) instrument: InstrumentId,
}

impl ClosedOrder {
    /// A closed order of which only the status is known, as in snapshots of version 5 and older.
    pub(crate) fn with_status(status: OrderStatus) -> Self {
        Self { status, side: Side::Buy, instrument: InstrumentId(0) }
    }
}

/// One used ClOrdID.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UsedClOrdId {
    /// The order that this ClOrdID identified, or that its request targeted.
    pub(crate) order: OrderId,
    pub(crate) state: ClOrdIdState,
    session: SessionId,
    cl_ord_id: ClOrdId,
    /// The filled quantity and notional of a closed order. They are separate fields because the padding of a
    /// [`FilledAmount`] would make this struct larger than a cache line.
    cum: Qty,
    notional: Notional,
}

// One cache line.
const _: () = assert!(size_of::<UsedClOrdId>() == 64);

impl UsedClOrdId {
    /// The contents of a free slot.
    fn none() -> Self {
        Self {
            order: OrderId(0),
            state: ClOrdIdState::Redirect(ClOrdIdRef::NONE),
            session: SessionId(0),
            cl_ord_id: ClOrdId::default(),
            cum: Qty(0),
            notional: Notional(0),
        }
    }
}

/// An entry in the eviction queue.
#[derive(Clone, Copy, Debug)]
struct Aged {
    /// The command that used the ClOrdID.
    used_at: Seq,
    id: ClOrdIdRef,
    /// The low bits of the ClOrdID's hash, which select its index bucket.
    hash: u32,
}

const _: () = assert!(size_of::<Aged>() == 16);

/// The ClOrdID eviction watermark for the current trading day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Evicted {
    /// Every evicted ClOrdID was used at or before this sequence number. It starts at the command that began
    /// the day or activated rules version 3.
    pub(crate) up_to: Seq,
    /// Whether any ClOrdID has been evicted today.
    pub(crate) any: bool,
}

/// The filled quantity of an order, and its value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FilledAmount {
    /// Filled quantity (FIX CumQty, 14).
    pub(crate) cum: Qty,
    /// Sum of price times quantity.
    pub(crate) notional: Notional,
}

impl UsedClOrdId {
    /// The order's filled quantity and notional. Valid only once the order is closed.
    pub(crate) fn filled(&self) -> FilledAmount {
        FilledAmount { cum: self.cum, notional: self.notional }
    }

    pub(crate) fn cl_ord_id(&self) -> ClOrdId {
        self.cl_ord_id
    }
}

/// A session's ClOrdID with its hash, to look it up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClOrdIdKey {
    hash: u64,
    session: SessionId,
    cl_ord_id: ClOrdId,
}

impl ClOrdIdKey {
    pub(crate) fn session(&self) -> SessionId {
        self.session
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }
}

/// Hashes a session's ClOrdID. [Counted ClOrdIDs](ClOrdId::split_counter) hash to the same or neighbouring buckets, so the
/// next lookup usually hits the cache.
#[inline(always)]
fn hash(seed: u64, session: SessionId, cl_ord_id: &ClOrdId) -> u64 {
    let (stem, place) = cl_ord_id.split_counter();
    let seed = seed ^ u64::from(session.0);
    let hash = fold(fold(stem[0] ^ seed, stem[1] ^ ODD) ^ stem[2], seed ^ ODD.rotate_left(32));
    // The low bits select the bucket, which five places share, and the high bits distinguish entries within it.
    hash.wrapping_add(place / 5) ^ place << 57
}

/// An odd number with well mixed bits.
const ODD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Folded multiplication, as in wyhash: every bit depends on all bits of both factors. Clients do not know
/// the seed, so they cannot choose ClOrdIDs that collide.
#[inline]
fn fold(one: u64, other: u64) -> u64 {
    let product = u128::from(one) * u128::from(other);
    product as u64 ^ (product >> 64) as u64
}

/// The used ClOrdIDs of the day: kept in the order of use, found by hash.
#[derive(Clone, Debug)]
pub(crate) struct ClOrdIdIndex {
    used: ReservedVec<UsedClOrdId>,
    /// The eviction queue: the slots of all stored ClOrdIDs, oldest first.
    ages: BlockQueue<Aged>,
    /// Free slots. The most recently freed one is reused first, because it is still in the CPU cache.
    free: Vec<ClOrdIdRef>,
    index: HashIndex,
    limit: usize,
    /// Eviction starts when fewer than this many slots are free.
    reserve: usize,
    pub(crate) evicted: Evicted,
    /// Mixed into every hash, so that clients cannot craft colliding ClOrdIDs.
    pub(crate) seed: u64,
}

impl ClOrdIdIndex {
    /// Preallocates `limit` slots. `reserve` is the number of slots that eviction keeps free.
    pub(crate) fn new(limit: u32, reserve: u32) -> Self {
        let limit = limit as usize;
        Self {
            used: ReservedVec::new(limit, MAX_NAMES as usize),
            ages: BlockQueue::new(limit),
            free: Vec::with_capacity(reserve as usize + MOST_EVICTED),
            index: HashIndex::new(limit),
            limit,
            reserve: reserve as usize,
            evicted: Evicted::default(),
            seed: 0,
        }
    }

    /// Raises the capacity and the number of slots that eviction keeps free.
    pub(crate) fn raise(&mut self, limit: u32, reserve: u32) {
        (self.limit, self.reserve) = (limit as usize, reserve as usize);
        self.used.reserve(self.limit);
        self.index.raise(self.limit);
    }

    /// Migrates a few index entries after a resize. Returns whether any remain.
    pub(crate) fn move_index_entries(&mut self) -> bool {
        let Self { index, used, seed, .. } = self;
        let used: &[UsedClOrdId] = used;
        let hash_of = |at: u32| {
            let used = &used[at as usize];
            hash(*seed, used.session, &used.cl_ord_id)
        };
        index.move_entries(hash_of, |at| prefetch(used, at as usize));
        index.is_moving()
    }

    /// Adopts the hash seed from the log, but only while the table is empty: existing entries were hashed
    /// with the old seed.
    pub(crate) fn seed(&mut self, seed: u64) {
        if self.len() == 0 {
            self.seed = seed;
        }
    }

    /// The key of a session's ClOrdID.
    #[inline]
    pub(crate) fn key(&self, session: SessionId, cl_ord_id: ClOrdId) -> ClOrdIdKey {
        ClOrdIdKey { hash: hash(self.seed, session, &cl_ord_id), session, cl_ord_id }
    }

    /// Touches all allocated memory, so that no command waits for a page fault.
    pub(crate) fn prefault(&mut self) {
        self.index.prefault();
        let used = self.used.len();
        self.used.resize(self.limit, UsedClOrdId::none());
        self.used.truncate(used);
        self.ages.prefault(Aged { used_at: Seq(0), id: ClOrdIdRef::NONE, hash: 0 });
    }

    /// The number of free slots.
    pub(crate) fn remaining(&self) -> usize {
        self.limit - self.len()
    }

    /// The number of stored ClOrdIDs.
    pub(crate) fn len(&self) -> usize {
        self.ages.len()
    }

    /// Finds an earlier use of this ClOrdID, unless it has been evicted.
    pub(crate) fn find(&self, key: &ClOrdIdKey) -> Option<ClOrdIdRef> {
        let same = |at: u32| {
            let used = &self.used[at as usize];
            used.session == key.session && used.cl_ord_id == key.cl_ord_id
        };
        self.index.find(key.hash, same).map(ClOrdIdRef)
    }

    /// Like `find`, but tries the slot `probable` first, which avoids hashing if the hint is right.
    #[inline(always)]
    pub(crate) fn find_probable(
        &self,
        probable: ClOrdIdRef,
        session: SessionId,
        cl_ord_id: &ClOrdId,
    ) -> Option<ClOrdIdRef> {
        if self.is_at(probable, session, cl_ord_id) {
            Some(probable)
        } else {
            self.find_by_hash(session, cl_ord_id)
        }
    }

    #[inline(never)]
    fn find_by_hash(&self, session: SessionId, cl_ord_id: &ClOrdId) -> Option<ClOrdIdRef> {
        self.find(&self.key(session, *cl_ord_id))
    }

    /// The index position at which to insert a new ClOrdID. Returns `None` if the ClOrdID is already stored
    /// or the table is full.
    #[inline(always)]
    pub(crate) fn vacancy(&self, session: SessionId, cl_ord_id: &ClOrdId) -> Option<Vacancy> {
        let hash = hash(self.seed, session, cl_ord_id);
        let search = || self.find_by_hash(session, cl_ord_id).is_none().then(|| Vacancy::anywhere(hash));
        if self.len() < self.limit { self.index.vacancy(hash).or_else(search) } else { None }
    }

    /// Whether the slot `id` holds this ClOrdID of this session. `id` may be stale.
    #[inline(always)]
    fn is_at(&self, id: ClOrdIdRef, session: SessionId, cl_ord_id: &ClOrdId) -> bool {
        self.used.get(id.0 as usize).is_some_and(|used| {
            used.order != OrderId(0) && used.session == session && used.cl_ord_id == *cl_ord_id
        })
    }

    // Prefetching; see [`crate::lookahead`].

    /// Prefetches what [`ClOrdIdIndex::find`] reads first.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        self.index.prefetch(hash);
    }

    /// Prefetches the record that probably has this hash, and returns its slot. Call `prefetch` earlier, so
    /// that the index entry is already cached.
    #[inline]
    pub(crate) fn prefetch_probable(&self, hash: u64) -> ClOrdIdRef {
        let at = self.index.guess(hash);
        prefetch(&self.used, at as usize);
        ClOrdIdRef(at)
    }

    /// The open order that this ClOrdID points directly to, if any. `id` may be stale.
    #[inline]
    pub(crate) fn open_slot(&self, id: ClOrdIdRef) -> Option<Slot> {
        match self.used.get(id.0 as usize)?.state {
            ClOrdIdState::Open(slot) => Some(slot),
            ClOrdIdState::Closed(_) | ClOrdIdState::Redirect(_) => None,
        }
    }

    pub(crate) fn get(&self, id: ClOrdIdRef) -> &UsedClOrdId {
        &self.used[id.0 as usize]
    }

    /// Follows redirects to the order's current ClOrdID, compressing the path for later lookups. Returns
    /// `None` if the order has ended and its last ClOrdID has been evicted.
    #[inline]
    pub(crate) fn resolve(&mut self, from: ClOrdIdRef) -> Option<ClOrdIdRef> {
        match self.get(from).state {
            ClOrdIdState::Redirect(_) => self.follow_redirects(from),
            ClOrdIdState::Open(_) | ClOrdIdState::Closed(_) => Some(from),
        }
    }

    fn follow_redirects(&mut self, from: ClOrdIdRef) -> Option<ClOrdIdRef> {
        let order = self.get(from).order;
        let mut last = from;
        while let ClOrdIdState::Redirect(next) = self.get(last).state {
            // If the ClOrdID that this redirect points to was evicted, its slot is free or belongs to another
            // order. That can only happen once the order has ended: an open order's ClOrdIDs are evicted
            // oldest first, so the chain from a stored one to the current one has no gaps.
            if self.used.get(next.0 as usize).is_none_or(|used| used.order != order) {
                return None;
            }
            last = next;
        }
        let mut at = from;
        while let ClOrdIdState::Redirect(next) = self.get(at).state {
            self.set_state(at, ClOrdIdState::Redirect(last));
            at = next;
        }
        Some(last)
    }

    /// Rebuilds the links of all redirect entries (superseded ClOrdIDs and those of cancel requests), so that
    /// each points to its order's current ClOrdID. Returns false if some order's current ClOrdID is not in
    /// the table.
    pub(crate) fn link_redirects(&mut self) -> bool {
        let is_redirect = |used: &UsedClOrdId| matches!(used.state, ClOrdIdState::Redirect(_));
        let mut orders: Vec<(OrderId, ClOrdIdRef)> = Vec::new();
        orders.extend(
            self.refs().map(|id| (self.get(id).order, id)).filter(|(_, id)| !is_redirect(self.get(*id))),
        );
        orders.sort_unstable_by_key(|(order, _)| *order);
        let mut complete = true;
        for used in self.used.iter_mut().filter(|used| is_redirect(used) && used.order != OrderId(0)) {
            let found = orders.binary_search_by_key(&used.order, |(order, _)| *order);
            complete &= found.is_ok();
            used.state = ClOrdIdState::Redirect(found.map_or(ClOrdIdRef::NONE, |at| orders[at].1));
        }
        complete
    }

    /// All remembered ClOrdIDs, the oldest first.
    fn refs(&self) -> impl Iterator<Item = ClOrdIdRef> + Clone {
        self.ages.iter().map(|aged| aged.id)
    }

    /// All remembered ClOrdIDs with their sessions, the oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&UsedClOrdId, SessionId, ClOrdId)> + Clone {
        self.refs().map(|id| self.get(id)).map(|used| (used, used.session, used.cl_ord_id))
    }

    /// The ClOrdIDs of all open orders.
    pub(crate) fn iter_open(&self) -> impl Iterator<Item = (ClOrdIdRef, Slot)> {
        self.refs().filter_map(|id| self.open_slot(id).map(|slot| (id, slot)))
    }

    pub(crate) fn set_state(&mut self, id: ClOrdIdRef, state: ClOrdIdState) {
        self.used[id.0 as usize].state = state;
    }

    /// Records the final state of a filled, cancelled or expired order under its ClOrdID.
    pub(crate) fn close(&mut self, id: ClOrdIdRef, status: OrderStatus, order: &OrderView) {
        let closed = ClosedOrder { status, side: order.terms.side, instrument: order.terms.instrument };
        let used = &mut self.used[id.0 as usize];
        (used.state, used.cum, used.notional) = (ClOrdIdState::Closed(closed), order.cum, order.notional);
    }

    /// Updates a closed order's status and filled amount after a bust or correction.
    pub(crate) fn amend_closed(&mut self, id: ClOrdIdRef, status: OrderStatus, filled: FilledAmount) {
        let used = &mut self.used[id.0 as usize];
        if let ClOrdIdState::Closed(closed) = &mut used.state {
            closed.status = status;
            (used.cum, used.notional) = (filled.cum, filled.notional);
        }
    }

    /// Restores the fields of a closed order that a snapshot stores apart from its ClOrdID record. Returns
    /// `None` if the order is not closed.
    pub(crate) fn restore_closed(
        &mut self,
        number: u32,
        instrument: InstrumentId,
        side: Side,
        filled: FilledAmount,
    ) -> Option<()> {
        let used = self.used.get_mut(number as usize)?;
        let ClOrdIdState::Closed(closed) = &mut used.state else { return None };
        (closed.instrument, closed.side) = (instrument, side);
        (used.cum, used.notional) = (filled.cum, filled.notional);
        Some(())
    }

    /// Adds a ClOrdID that [`ClOrdIdIndex::find`] did not find. `used_at` is the command that used it. There
    /// must be a [free slot](ClOrdIdIndex::remaining).
    #[inline(always)]
    pub(crate) fn insert(
        &mut self,
        key: &ClOrdIdKey,
        order: OrderId,
        state: ClOrdIdState,
        used_at: Seq,
    ) -> ClOrdIdRef {
        assert!(self.len() < self.limit, "the caller has checked that there is room for a ClOrdID");
        self.insert_at(Vacancy::anywhere(key.hash), key.session, &key.cl_ord_id, order, state, used_at)
    }

    /// Inserts a ClOrdID at the position that [`ClOrdIdIndex::vacancy`] returned.
    #[inline(always)]
    pub(crate) fn insert_at(
        &mut self,
        vacancy: Vacancy,
        session: SessionId,
        cl_ord_id: &ClOrdId,
        order: OrderId,
        state: ClOrdIdState,
        used_at: Seq,
    ) -> ClOrdIdRef {
        let used = || UsedClOrdId {
            order,
            state,
            session,
            cl_ord_id: *cl_ord_id,
            cum: Qty(0),
            notional: Notional(0),
        };
        let id = if let Some(id) = self.free.pop() {
            let place = &mut self.used[id.0 as usize];
            *place = used();
            id
        } else {
            let at = self.used.len();
            self.used.push_with(used);
            // Prefetch explicitly, because the hardware prefetcher stops at page boundaries.
            prefetch(&self.used, at.wrapping_add(PREFETCHED_USES));
            // The cast is lossless, because the capacity is a `u32`.
            ClOrdIdRef(at as u32)
        };
        self.ages.push_back(Aged { used_at, id, hash: vacancy.hash as u32 });
        self.index.insert_at(vacancy, id.0);
        id
    }

    // Eviction; see [`crate::orders::eviction`].

    /// Whether so few slots are free that eviction must run.
    #[inline]
    pub(crate) fn is_short(&self) -> bool {
        self.limit.wrapping_sub(self.len()) < self.reserve && self.len() > 0
    }

    /// Evicts the `count` oldest ClOrdIDs, at most [`MOST_EVICTED`]. An open order's current ClOrdID moves to
    /// the back of the queue instead. When an evicted ClOrdID was an earlier one of an order that is still
    /// open, calls `lost` with that order.
    #[inline(never)]
    pub(crate) fn evict_oldest(&mut self, count: usize, mut lost: impl FnMut(Slot)) {
        for _ in 0..count {
            let Some(aged) = self.ages.pop_front() else { break };
            if let Some(slot) = self.pass(aged) {
                lost(slot);
            }
        }
        // Prefetch for upcoming evictions. For the ClOrdIDs that the next call will evict, load their index
        // buckets and the records that they redirect to. For those of the call after that, load their own
        // records.
        let upcoming = self.ages.front(2 * MOST_EVICTED);
        let (next, later) = upcoming.split_at(upcoming.len() / 2);
        for aged in next {
            self.index.prefetch(aged.hash.into());
            if let ClOrdIdState::Redirect(current) = self.get(aged.id).state {
                prefetch(&self.used, current.0 as usize);
            }
        }
        later.iter().for_each(|aged| prefetch(&self.used, aged.id.0 as usize));
    }

    /// Evicts or requeues one entry for [`ClOrdIdIndex::evict_oldest`]. If it was a former ClOrdID of an
    /// open order, returns that order.
    #[inline(always)]
    fn pass(&mut self, aged: Aged) -> Option<Slot> {
        let Aged { used_at, id, .. } = aged;
        let earlier = match self.get(id).state {
            ClOrdIdState::Open(_) => {
                self.ages.push_back(aged);
                return None;
            }
            ClOrdIdState::Closed(_) => None,
            ClOrdIdState::Redirect(_) => self.resolve(id).and_then(|current| self.open_slot(current)),
        };
        self.remove(aged);
        self.evicted = Evicted { up_to: self.evicted.up_to.max(used_at), any: true };
        earlier
    }

    /// Frees the slot of a ClOrdID that has been popped from the eviction queue.
    #[inline(always)]
    fn remove(&mut self, Aged { id, hash, .. }: Aged) {
        self.index.remove(hash.into(), id.0);
        let used = &mut self.used[id.0 as usize];
        (used.order, used.state) = (OrderId(0), ClOrdIdState::Redirect(ClOrdIdRef::NONE));
        self.free.push(id);
    }

    /// The sequence number at which each stored ClOrdID was used, in queue order. Values below the eviction
    /// watermark are raised to it.
    pub(crate) fn uses(&self) -> impl Iterator<Item = Seq> + Clone {
        self.ages.iter().map(|aged| aged.used_at.max(self.evicted.up_to))
    }

    /// Restores, from a snapshot, the sequence number at which a ClOrdID was used.
    pub(crate) fn restore_use(&mut self, number: usize, used_at: Seq) -> Option<()> {
        self.ages.get_mut(number)?.used_at = used_at;
        Some(())
    }

    /// Removes all ClOrdIDs except the current and former ones of open orders, which keep their slots.
    pub(crate) fn end_day(&mut self) {
        let mut ended = Vec::with_capacity(ENDED_TOGETHER);
        for left in (0..self.len()).rev() {
            let aged = self.ages.pop_front().expect("they were counted");
            if let Some(later) = self.ages.get(PREFETCHED_USES) {
                prefetch(&self.used, later.id.0 as usize);
            }
            if self.resolve(aged.id).and_then(|current| self.open_slot(current)).is_some() {
                self.ages.push_back(aged);
            } else {
                self.index.prefetch(aged.hash.into());
                ended.push(aged);
            }
            if ended.len() == ENDED_TOGETHER || left == 0 {
                ended.drain(..).for_each(|aged| self.remove(aged));
            }
        }
    }

    /// Whether every remembered ClOrdID is found, and nothing else is in the index.
    pub(crate) fn is_consistent(&self) -> bool {
        let found = |id: ClOrdIdRef| {
            let used = self.get(id);
            self.find(&self.key(used.session, used.cl_ord_id)) == Some(id)
        };
        self.index.len() == self.len()
            && self.used.len() == self.len() + self.free.len()
            && self.refs().all(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    const FILLED: ClosedOrder =
        ClosedOrder { status: OrderStatus::Filled, side: Side::Buy, instrument: InstrumentId(1) };

    fn key(index: &ClOrdIdIndex, session: u32, text: &str) -> ClOrdIdKey {
        index.key(SessionId(session), ClOrdId::new(text.as_bytes()).expect("short and printable"))
    }

    #[test]
    fn a_cl_ord_id_is_known_within_its_session_only() {
        let mut index = ClOrdIdIndex::new(8, 0);
        index.seed(99);
        let first = key(&index, 1, "a");
        let id = index.insert(&first, OrderId(5), ClOrdIdState::Closed(FILLED), Seq(5));
        assert_eq!(index.find(&key(&index, 1, "a")), Some(id));
        assert_eq!(index.find(&key(&index, 2, "a")), None);
        assert_eq!(index.find(&key(&index, 1, "b")), None);
        index.set_state(id, ClOrdIdState::Open(Slot::NONE));
        assert_eq!((index.get(id).order, index.get(id).state), (OrderId(5), ClOrdIdState::Open(Slot::NONE)));
        assert_eq!((index.len(), index.remaining()), (1, 7));
    }

    /// Simulates an order that is replaced repeatedly, taking each ClOrdID in `texts` in turn.
    fn replaced(index: &mut ClOrdIdIndex, order: u64, texts: &[&str]) -> Vec<ClOrdIdRef> {
        let mut ids: Vec<ClOrdIdRef> = Vec::new();
        for text in texts {
            let open = ClOrdIdState::Open(Slot::NONE);
            let id = index.insert(&key(index, 1, text), OrderId(order), open, Seq(order));
            if let Some(old) = ids.last() {
                index.set_state(*old, ClOrdIdState::Redirect(id));
            }
            ids.push(id);
        }
        ids
    }

    #[test]
    fn earlier_cl_ord_ids_and_those_of_requests_lead_to_the_present_one() {
        let mut index = ClOrdIdIndex::new(16, 0);
        let ids = replaced(&mut index, 5, &["a", "b", "c", "d"]);
        replaced(&mut index, 6, &["other"]);
        let redirect = ClOrdIdState::Redirect(ids[3]);
        let request = index.insert(&key(&index, 1, "cancel"), OrderId(5), redirect, Seq(9));
        for id in ids.iter().chain([&request]) {
            assert_eq!(index.resolve(*id), Some(ids[3]));
        }
        assert!(
            ids[..3].iter().all(|id| index.get(*id).state == ClOrdIdState::Redirect(ids[3])),
            "redirects were shortened"
        );
    }

    #[test]
    fn cl_ord_ids_lead_to_the_same_order_after_the_end_of_the_day() {
        let mut index = ClOrdIdIndex::new(16, 0);
        replaced(&mut index, 4, &["gone"]);
        let done = ClOrdIdState::Closed(FILLED);
        index.set_state(ClOrdIdRef(0), done);
        replaced(&mut index, 5, &["a", "b", "c"]);
        index.end_day();
        assert_eq!(index.len(), 3);
        let first = index.find(&key(&index, 1, "a")).expect("the order is open");
        let current = index.resolve(first).expect("it is open");
        assert_eq!(index.get(current).cl_ord_id, ClOrdId::new(b"c").expect("short"));
    }

    #[test]
    fn a_redirect_to_an_unknown_order_is_detected() {
        let mut index = ClOrdIdIndex::new(4, 0);
        let redirect = ClOrdIdState::Redirect(ClOrdIdRef::NONE);
        index.insert(&key(&index, 1, "a"), OrderId(5), redirect, Seq(5));
        assert!(!index.link_redirects());
    }

    #[test]
    fn clients_that_count_in_any_alphabet_fill_no_bucket() {
        let digit = |number: usize, place: u32| {
            b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                [number / 62_usize.pow(place) % 62]
        };
        let short = |number: usize| {
            let digits = [2, 1, 0].map(|place| digit(number, place));
            ClOrdId::new(&[b"ORDER-", &digits[..]].concat()).expect("short and printable")
        };
        let long = |number: usize| {
            ClOrdId::encode(format!("{:030}", 7_000_000_000 + number).as_bytes()).expect("decimal digits fit")
        };
        for id_of in [&short as &dyn Fn(usize) -> ClOrdId, &long] {
            let (mut buckets, mut hashes): (BTreeMap<u64, u32>, BTreeSet<u64>) = Default::default();
            for number in 0..20_000 {
                let hash = hash(99, SessionId(7), &id_of(number));
                *buckets.entry(hash & 0xF_FFFF).or_default() += 1;
                hashes.insert(hash);
            }
            let most = buckets.values().max().copied();
            assert!(most <= Some(15), "{most:?} ClOrdIDs begin in the same bucket");
            // Allow a few collisions: an encoded ClOrdID that ends in a zero byte can share its hash with
            // another.
            assert!(hashes.len() > 19_900, "{} different hashes", hashes.len());
        }
    }

    #[test]
    fn thousands_of_cl_ord_ids_are_found_again_and_those_of_open_orders_after_the_day() {
        let mut index = ClOrdIdIndex::new(5000, 0);
        let done = ClOrdIdState::Closed(FILLED);
        for n in 0..5000_u32 {
            let state = if n % 10 == 0 { ClOrdIdState::Open(Slot::NONE) } else { done };
            let key = key(&index, n % 7, &format!("order-{n}"));
            index.insert(&key, OrderId(u64::from(n) + 1), state, Seq(u64::from(n)));
        }
        let found = |index: &ClOrdIdIndex, n: u32| {
            index.find(&key(index, n % 7, &format!("order-{n}"))).map(|id| index.get(id).order)
        };
        for n in 0..5000_u32 {
            assert_eq!(found(&index, n), Some(OrderId(u64::from(n) + 1)));
        }
        index.end_day();
        assert_eq!((index.iter_open().count(), index.len()), (500, 500));
        assert!(index.is_consistent());
        for n in 0..5000_u32 {
            assert_eq!(found(&index, n).is_some(), n % 10 == 0);
        }
    }

    /// The expected contents of the index, oldest first: order id, whether the order is open, and sequence
    /// number of use.
    type Expected = Vec<(u64, bool, u64)>;

    fn check_against(index: &ClOrdIdIndex, expected: &Expected, evicted: u64) {
        assert!(index.is_consistent());
        assert_eq!((index.len(), index.remaining()), (expected.len(), index.limit - expected.len()));
        let orders: Vec<u64> = index.iter().map(|(used, ..)| used.order.0).collect();
        assert_eq!(orders, expected.iter().map(|(order, ..)| *order).collect::<Vec<_>>());
        let uses: Vec<u64> = index.uses().map(|seq| seq.0).collect();
        assert_eq!(uses, expected.iter().map(|(_, _, at)| (*at).max(evicted)).collect::<Vec<_>>());
        assert_eq!(index.evicted.up_to, Seq(evicted));
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        /// Each step evicts some ClOrdIDs, closes an order, and enters a new one.
        #[test]
        fn the_oldest_cl_ord_ids_are_forgotten_and_those_of_open_orders_stay(
            steps in prop::collection::vec((0_usize..4, 0_usize..30, any::<bool>()), 1..200)
        ) {
            let mut index = ClOrdIdIndex::new(7, 4);
            let (mut expected, mut evicted): (Expected, u64) = (Vec::new(), 0);
            for (number, (evict, close, open)) in (1..).zip(steps) {
                if number == 40 {
                    index.raise(20, 4);
                }
                index.move_index_entries();
                for _ in 0..evict.min(expected.len()) {
                    index.evict_oldest(1, |_| {});
                    let (order, is_open, at) = expected.remove(0);
                    if is_open {
                        expected.push((order, true, at));
                    } else {
                        evicted = evicted.max(at);
                    }
                }
                if let Some((order, is_open, _)) = expected.get_mut(close) {
                    *is_open = false;
                    let id = index.find(&key(&index, 1, &format!("{order}"))).expect("it is remembered");
                    index.set_state(id, ClOrdIdState::Closed(FILLED));
                }
                let limit = if number < 40 { 7 } else { 20 };
                if expected.len() < limit {
                    let state = if open { ClOrdIdState::Open(Slot::NONE) } else { ClOrdIdState::Closed(FILLED) };
                    index.insert(&key(&index, 1, &format!("{number}")), OrderId(number), state, Seq(number));
                    expected.push((number, open, number));
                }
                check_against(&index, &expected, evicted);
            }
        }
    }

    #[test]
    fn a_request_for_an_ended_order_that_is_forgotten_leads_nowhere() {
        let mut index = ClOrdIdIndex::new(4, 0);
        let order = replaced(&mut index, 5, &["a", "b"]);
        let request = key(&index, 1, "cancel");
        let request = index.insert(&request, OrderId(5), ClOrdIdState::Redirect(order[1]), Seq(6));
        index.set_state(order[1], ClOrdIdState::Closed(FILLED));
        index.evict_oldest(1, |_| {});
        assert_eq!(index.resolve(request), Some(order[1]));
        index.evict_oldest(1, |_| {});
        assert_eq!(index.resolve(request), None);
        // Another order reuses the freed slot.
        replaced(&mut index, 7, &["c", "d", "e"]);
        assert_eq!((index.resolve(request), index.get(request).order), (None, OrderId(5)));
    }
}
