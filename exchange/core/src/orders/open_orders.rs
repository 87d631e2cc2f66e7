//! Storage for open orders. Each order's record fills two cache lines. Fields that few orders need, the *rare
//! terms*, live in a side table to keep the record that small.

use crate::orders::checks;
use crate::orders::cl_ord_ids::ClOrdIdRef;
use crate::orders::echoes::EchoId;
use crate::orders::{LadderKind, Order, QuoteKey, SessionLinks};
use book::{OrderStore, Room, Slot};
use collections::Timer;
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::market::Fees;
use exchange_messages::terms::{OrderType, PostOnly, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Notional, OrderId, ParticipantId, Price, Qty};
use ledger::HoldingId;
use memory::ReservedVec;
use std::ops::{Deref, DerefMut};
use wire::{Nanos, SessionId};

/// The stored fields common to all open orders; see [`Order`] for their meaning.
#[derive(Clone, Debug)]
#[repr(C, align(64))]
pub(crate) struct OrderRecord {
    id: OrderId,
    instrument: InstrumentId,
    side: Side,
    order_type: OrderType,
    time_in_force: TimeInForce,
    self_trade: SelfTrade,
    post_only: PostOnly,
    status: OrderStatus,
    pub(crate) lost_cl_ord_id: bool,
    has_rare_terms: bool,
    cl_ord_id: ClOrdId,
    /// The limit price or, if `has_rare_terms`, the index of the order's [`RareTerms`].
    price_or_place: i64,
    qty: Qty,
    cum: Qty,
    leaves: Qty,
    /// Stored as two halves, because a `u128` would need 16-byte alignment.
    notional: [u64; 2],
    pub(crate) account: AccountId,
    pub(crate) fees: Fees,
    pub(crate) echo: EchoId,
    pub(crate) session: SessionId,
    pub(crate) participant: ParticipantId,
    pub(crate) cl_ord_id_ref: ClOrdIdRef,
    pub(crate) holding: HoldingId,
    pub(crate) session_links: SessionLinks,
}

const _: () = assert!(size_of::<OrderRecord>() == 128);

/// The fields in which stops, icebergs, market orders and good-till-date orders differ from a plain resting
/// limit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RareTerms {
    price: Price,
    limit: Price,
    funded_at: Price,
    stop_price: Price,
    display: Qty,
    min_qty: Qty,
    expire: Nanos,
    timer: Timer,
    ladder: LadderKind,
}

impl RareTerms {
    #[inline(always)]
    fn of_limit_order(price: Price) -> Self {
        Self {
            price,
            limit: price,
            funded_at: price,
            stop_price: Price(0),
            display: Qty(0),
            min_qty: Qty(0),
            expire: Nanos(0),
            timer: Timer::NONE,
            ladder: LadderKind::Book,
        }
    }

    #[inline(always)]
    fn of(order: &Order) -> Self {
        let Terms { price, stop_price, display, min_qty, expire, .. } = order.view.terms;
        let Order { limit, funded_at, timer, ladder, .. } = *order;
        Self { price, limit, funded_at, stop_price, display, min_qty, expire, timer, ladder }
    }
}

impl OrderRecord {
    /// Builds the stored record as if the order were a plain limit order. Fields that belong in the side
    /// table (`RareTerms`), such as a stop price or an expiry, are ignored.
    #[inline(always)]
    pub(crate) fn plain(order: &Order) -> Self {
        let OrderView { terms, notional, .. } = order.view;
        Self {
            id: order.view.order,
            instrument: terms.instrument,
            side: terms.side,
            order_type: terms.order_type,
            time_in_force: terms.time_in_force,
            self_trade: terms.self_trade,
            post_only: terms.post_only,
            status: order.view.status,
            lost_cl_ord_id: order.lost_cl_ord_id,
            has_rare_terms: false,
            cl_ord_id: order.view.cl_ord_id,
            price_or_place: { terms.price }.0,
            qty: terms.qty,
            cum: order.view.cum,
            leaves: order.view.leaves,
            notional: halves(notional),
            account: order.view.account,
            fees: order.fees,
            echo: order.echo,
            session: order.session,
            participant: order.participant,
            cl_ord_id_ref: order.cl_ord_id_ref,
            holding: order.holding,
            session_links: order.session_links,
        }
    }

    #[inline(always)]
    fn with(&self, rare: &RareTerms) -> Order {
        let terms = Terms {
            instrument: self.instrument,
            side: self.side,
            order_type: self.order_type,
            time_in_force: self.time_in_force,
            self_trade: self.self_trade,
            post_only: self.post_only,
            reserved: [0; 3],
            price: rare.price,
            qty: self.qty,
            stop_price: rare.stop_price,
            display: rare.display,
            min_qty: rare.min_qty,
            expire: rare.expire,
        };
        Order {
            view: OrderView {
                order: self.id,
                terms,
                status: self.status,
                reserved: [0; 3],
                cum: self.cum,
                leaves: self.leaves,
                notional: Notional(u128::from(self.notional[0]) | u128::from(self.notional[1]) << 64),
                cl_ord_id: self.cl_ord_id,
                account: self.account,
            },
            limit: rare.limit,
            funded_at: rare.funded_at,
            fees: self.fees,
            echo: self.echo,
            session: self.session,
            participant: self.participant,
            cl_ord_id_ref: self.cl_ord_id_ref,
            holding: self.holding,
            timer: rare.timer,
            session_links: self.session_links,
            ladder: rare.ladder,
            lost_cl_ord_id: self.lost_cl_ord_id,
        }
    }

    /// Expands the record to a full order without reading the side table. If the order has rare terms, those
    /// fields and the price will be wrong.
    #[inline(always)]
    pub(crate) fn without_rare_terms(&self) -> Order {
        self.with(&RareTerms::of_limit_order(Price(self.price_or_place)))
    }

    pub(crate) fn has_rare_terms(&self) -> bool {
        self.has_rare_terms
    }

    /// Copies the fields that [`Order::fill`] changes.
    #[inline(always)]
    pub(crate) fn set_filled(&mut self, view: &OrderView) {
        (self.status, self.cum, self.leaves, self.notional) =
            (view.status, view.cum, view.leaves, halves(view.notional));
    }

    /// Applies a replace in place. The order must be a plain limit order both before and after, with no
    /// fields in the side table (`RareTerms`).
    #[inline(always)]
    pub(crate) fn replace(&mut self, terms: &Terms, leaves: Qty, cl_ord_id: ClOrdId) {
        (self.order_type, self.time_in_force) = (terms.order_type, terms.time_in_force);
        (self.self_trade, self.post_only) = (terms.self_trade, terms.post_only);
        (self.price_or_place, self.qty) = ({ terms.price }.0, terms.qty);
        (self.leaves, self.cl_ord_id) = (leaves, cl_ord_id);
    }

    #[inline(always)]
    fn rare_place(&self) -> Option<usize> {
        self.has_rare_terms.then_some(self.price_or_place as usize)
    }

    pub(crate) fn id(&self) -> OrderId {
        self.id
    }

    pub(crate) fn instrument(&self) -> InstrumentId {
        self.instrument
    }

    pub(crate) fn side(&self) -> Side {
        self.side
    }

    pub(crate) fn leaves(&self) -> Qty {
        self.leaves
    }

    pub(crate) fn time_in_force(&self) -> TimeInForce {
        self.time_in_force
    }

    /// See [`Order::is_unpriced`].
    pub(crate) fn is_unpriced(&self) -> bool {
        checks::is_unpriced_type(self.order_type)
    }

    /// The successor of a stop-loss has an id like a quote's, but no price.
    pub(crate) fn is_quote(&self) -> bool {
        self.id().is_quote() && !self.is_unpriced()
    }

    pub(crate) fn quote_key(&self) -> QuoteKey {
        (self.session, self.instrument, self.side)
    }
}

#[inline(always)]
fn halves(notional: Notional) -> [u64; 2] {
    [notional.0 as u64, (notional.0 >> 64) as u64]
}

/// The order store plus the side table of rare terms. It dereferences to the store for queue and ladder
/// operations.
#[derive(Clone, Debug)]
pub(crate) struct OpenOrders {
    store: OrderStore<OrderRecord>,
    /// The side table of rare terms. A freed slot keeps its contents until it is reused.
    rare: ReservedVec<RareTerms>,
    vacant: ReservedVec<u32>,
}

impl Deref for OpenOrders {
    type Target = OrderStore<OrderRecord>;

    #[inline(always)]
    fn deref(&self) -> &Self::Target {
        &self.store
    }
}

impl DerefMut for OpenOrders {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.store
    }
}

impl OpenOrders {
    /// Address space is reserved for this many orders with rare terms. Growing beyond it relocates the table.
    const RESERVED_RARE: usize = 1 << 26;

    pub(crate) fn new(room: Room) -> Self {
        let (rare, vacant) =
            (ReservedVec::new(0, Self::RESERVED_RARE), ReservedVec::new(0, Self::RESERVED_RARE));
        Self { store: OrderStore::new(room), rare, vacant }
    }

    /// Returns a copy of an order. A removed order remains readable until the next order is inserted or
    /// changed.
    #[inline(always)]
    pub(crate) fn order(&self, slot: Slot) -> Order {
        self.complete(self.store.order(slot))
    }

    #[inline(always)]
    fn complete(&self, record: &OrderRecord) -> Order {
        let of_limit_order = || RareTerms::of_limit_order(Price(record.price_or_place));
        record.with(&record.rare_place().map_or_else(of_limit_order, |place| self.rare[place]))
    }

    #[inline(always)]
    pub(crate) fn record(&self, slot: Slot) -> &OrderRecord {
        self.store.order(slot)
    }

    #[inline(always)]
    pub(crate) fn record_mut(&mut self, slot: Slot) -> &mut OrderRecord {
        self.store.order_mut(slot)
    }

    /// All orders, in no particular order.
    pub(crate) fn slots(&self) -> impl Iterator<Item = (Slot, Order)> {
        self.store.slots().map(|(slot, record)| (slot, self.complete(record)))
    }

    /// Iterates over the raw records, which is cheaper than expanding each to an `Order`.
    pub(crate) fn records(&self) -> impl Iterator<Item = (Slot, &OrderRecord)> {
        self.store.slots()
    }

    /// Adds an order that is on no ladder yet.
    pub(crate) fn insert(&mut self, order: &Order) -> Slot {
        let record = || OrderRecord::plain(order);
        let slot = self.store.insert_with(record, order.leaves(), order.display_qty(), order.participant.0);
        self.set_rare_terms(slot, None, RareTerms::of(order));
        slot
    }

    /// Expands an order, applies `change` to it, and writes it back.
    #[inline(always)]
    pub(crate) fn change<R>(&mut self, slot: Slot, change: impl FnOnce(&mut Order) -> R) -> R {
        let (mut order, place) = (self.order(slot), self.record(slot).rare_place());
        let result = change(&mut order);
        *self.record_mut(slot) = OrderRecord::plain(&order);
        self.set_rare_terms(slot, place, RareTerms::of(&order));
        result
    }

    /// Completes a record that `OrderRecord::plain` has just written: if the order is not a plain limit
    /// order, stores its extra fields (`rare`) in the side table and links the record to them. An order that
    /// already has a slot there (`place`) keeps that slot.
    #[inline(always)]
    fn set_rare_terms(&mut self, slot: Slot, place: Option<usize>, rare: RareTerms) {
        if place.is_none() && rare == RareTerms::of_limit_order(rare.price) {
            return;
        }
        let place =
            place.or_else(|| self.vacant.pop().map(|place| place as usize)).unwrap_or(self.rare.len());
        match self.rare.get_mut(place) {
            Some(earlier) => *earlier = rare,
            None => self.rare.push(rare),
        }
        let record = self.store.order_mut(slot);
        (record.has_rare_terms, record.price_or_place) = (true, place as i64);
    }

    #[inline(always)]
    pub(crate) fn funded_at(&self, slot: Slot) -> Price {
        let record = self.record(slot);
        record.rare_place().map_or(Price(record.price_or_place), |place| self.rare[place].funded_at)
    }

    #[inline(always)]
    pub(crate) fn timer(&self, slot: Slot) -> Timer {
        self.record(slot).rare_place().map_or(Timer::NONE, |place| self.rare[place].timer)
    }

    /// Sets the timer of an order that has an expiry, or had one.
    pub(crate) fn set_timer(&mut self, slot: Slot, timer: Timer) {
        let place = self.record(slot).rare_place().expect("an expiry is a rare term");
        self.rare[place].timer = timer;
    }

    /// See [`OrderStore::remove`].
    #[inline(always)]
    pub(crate) fn remove(&mut self, slot: Slot) {
        self.release_rare_terms(slot);
        self.store.remove(slot);
    }

    /// See [`OrderStore::vacate`].
    #[inline(always)]
    pub(crate) fn vacate(&mut self, slot: Slot) {
        self.release_rare_terms(slot);
        self.store.vacate(slot);
    }

    #[inline(always)]
    fn release_rare_terms(&mut self, slot: Slot) {
        if let Some(place) = self.record(slot).rare_place() {
            // The cast is lossless: the side table has no more slots than the order store.
            self.vacant.push(place as u32);
        }
    }

    /// Whether each slot of the side table is either free or used by exactly one order.
    pub(crate) fn has_consistent_rare_terms(&self) -> bool {
        let used = self.store.slots().filter_map(|(_, record)| record.rare_place());
        let mut places: Vec<_> = used.chain(self.vacant.iter().map(|place| *place as usize)).collect();
        places.sort_unstable();
        places.into_iter().eq(0..self.rare.len())
    }
}
