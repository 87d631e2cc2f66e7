//! The `Order` type, and the index of each session's open orders. The order store (crate `book`) tracks their
//! queues and their open and displayed quantities. Once an order closes, [`crate::orders::cl_ord_ids`] keeps
//! its outcome until it is evicted or the day ends.

pub(crate) mod age;
pub(crate) mod cancel_replace;
pub(crate) mod checks;
pub(crate) mod cl_ord_ids;
pub(crate) mod echoes;
pub(crate) mod eviction;
mod funds;
mod holdings_status;
pub(crate) mod market_orders;
pub(crate) mod mass_cancel;
pub(crate) mod matching;
pub(crate) mod new_order;
pub(crate) mod open_orders;
pub(crate) mod participant_orders;
pub(crate) mod pending_cancels;
pub(crate) mod recent_mass_cancels;
mod rejection_marks;
pub(crate) mod status;
pub(crate) mod stop_conditions;
pub(crate) mod stop_index;
pub(crate) mod stop_loss_market;
pub(crate) mod trades;
pub(crate) mod trailed_prices;

use crate::limits::Limits;
use crate::orders::cl_ord_ids::ClOrdIdRef;
use crate::orders::echoes::EchoId;
use crate::orders::open_orders::OrderRecord;
use book::{OrderStore, Slot};
use collections::{HashIndex, Registry, Timer};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::keys::KeyId;
use exchange_messages::market::Fees;
use exchange_messages::terms::{Side, Terms};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Notional, OrderId, ParticipantId, Price, Qty};
use ledger::HoldingId;
use std::collections::BTreeMap;
use wire::SessionId;

/// Whether an order with this limit would trade at this price.
pub(crate) fn accepts(side: Side, limit: Price, price: Price) -> bool {
    match side {
        Side::Buy => price <= limit,
        Side::Sell => price >= limit,
    }
}

/// The session that receives a report, and the attachments that the report echoes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Addressee {
    pub(crate) session: SessionId,
    pub(crate) echo: EchoId,
}

/// The account and instrument that a report is about. They determine which balances it carries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub(crate) account: AccountId,
    pub(crate) instrument: InstrumentId,
}

/// Where an open order is queued: in the book, among the untriggered stops, or among the orders that wait for
/// the closing auction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum LadderKind {
    Book,
    /// Stop orders that wait for their price.
    Stop,
    /// Orders that wait for the closing auction.
    AtClose,
}

/// The working copy of an order during a command. [`crate::orders::open_orders`] stores open orders in a more
/// compact form.
#[derive(Clone, Debug)]
pub(crate) struct Order {
    /// The order as reports show it; always up to date.
    pub(crate) view: OrderView,
    /// The worst price at which the order may trade: its limit or its protection price.
    pub(crate) limit: Price,
    /// The price at which a buy reserves money. This is the limit price, except for [market
    /// orders](crate::orders::market_orders). In a contract, sells have such a price too.
    pub(crate) funded_at: Price,
    /// The fee rates in force when the order was accepted.
    pub(crate) fees: Fees,
    pub(crate) echo: EchoId,
    pub(crate) session: SessionId,
    /// The session's participant when the order was entered; 0 for none.
    pub(crate) participant: ParticipantId,
    /// The slot of the order's current ClOrdID.
    pub(crate) cl_ord_id_ref: ClOrdIdRef,
    /// The account's holding; `HoldingId::NONE` in an instrument without account checks.
    pub(crate) holding: HoldingId,
    pub(crate) timer: Timer,
    pub(crate) session_links: SessionLinks,
    pub(crate) ladder: LadderKind,
    /// Whether one of the order's former ClOrdIDs was evicted. If so, the order is also indexed by order id.
    pub(crate) lost_cl_ord_id: bool,
}

impl Order {
    /// A dummy order for prefaulting memory.
    pub(crate) fn filler() -> Self {
        let terms = Terms::limit(InstrumentId(0), Side::Buy, Price(0), Qty(0));
        let view = OrderView {
            order: OrderId(0),
            terms,
            status: OrderStatus::Cancelled,
            reserved: [0; 3],
            cum: Qty(0),
            leaves: Qty(0),
            notional: Notional(0),
            cl_ord_id: ClOrdId::default(),
            account: AccountId(0),
        };
        Self {
            view,
            limit: Price(0),
            funded_at: Price(0),
            fees: Fees::default(),
            echo: EchoId::NONE,
            session: SessionId(0),
            participant: ParticipantId(0),
            cl_ord_id_ref: ClOrdIdRef::NONE,
            holding: HoldingId::NONE,
            timer: Timer::NONE,
            session_links: SessionLinks::NONE,
            ladder: LadderKind::Book,
            lost_cl_ord_id: false,
        }
    }

    pub(crate) fn id(&self) -> OrderId {
        self.view.order
    }

    /// The session that receives the order's reports, and the attachments that they echo.
    pub(crate) fn addressee(&self) -> Addressee {
        Addressee { session: self.session, echo: self.echo }
    }

    /// The order's account and instrument.
    pub(crate) fn subject(&self) -> Subject {
        Subject { account: self.view.account, instrument: self.instrument() }
    }

    pub(crate) fn terms(&self) -> &Terms {
        &self.view.terms
    }

    pub(crate) fn instrument(&self) -> InstrumentId {
        self.view.terms.instrument
    }

    pub(crate) fn side(&self) -> Side {
        self.view.terms.side
    }

    /// The open quantity.
    pub(crate) fn leaves(&self) -> Qty {
        self.view.leaves
    }

    /// The quantity to display when the order enters the book, and each time an iceberg is replenished.
    pub(crate) fn display_qty(&self) -> Qty {
        let (display, leaves) = (self.view.terms.display, self.leaves());
        if display == Qty(0) { leaves } else { display.min(leaves) }
    }

    /// True for a market order, and for a stop that becomes one.
    pub(crate) fn is_unpriced(&self) -> bool {
        checks::is_unpriced(&self.view.terms)
    }

    /// True for an order that never rests in the book.
    pub(crate) fn is_immediate(&self) -> bool {
        checks::is_immediate(&self.view.terms)
    }

    /// Whether it would trade at this price.
    pub(crate) fn accepts(&self, price: Price) -> bool {
        accepts(self.side(), self.limit, price)
    }

    #[inline(always)]
    pub(crate) fn fill(&mut self, price: Price, qty: Qty) {
        assert!(qty <= self.leaves() && price.0 > 0, "a fill is never above the open quantity");
        let (cum, leaves) = (self.view.cum.0 + qty.0, self.view.leaves.0 - qty.0);
        self.view.cum.0 = cum;
        self.view.leaves.0 = leaves;
        self.view.notional.0 += u128::from(qty.0) * u128::from(price.0.unsigned_abs());
        self.view.status = if leaves == 0 { OrderStatus::Filled } else { OrderStatus::PartiallyFilled };
    }

    /// Reduces both the order's total quantity and its open quantity by `by`.
    pub(crate) fn reduce(&mut self, by: Qty) {
        self.view.terms.qty.0 -= by.0;
        self.view.leaves.0 -= by.0;
    }
}

/// An order's links in its session's doubly linked list, which is ordered by time of entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionLinks {
    later: Slot,
    earlier: Slot,
}

impl SessionLinks {
    pub(crate) const NONE: Self = Self { later: Slot::NONE, earlier: Slot::NONE };

    /// Prefetches what [`SessionOrders::remove`] changes in the neighbours.
    #[inline]
    pub(crate) fn prefetch_neighbours(self, orders: &OrderStore<OrderRecord>) {
        for order in [self.later, self.earlier].into_iter().filter_map(|slot| orders.get(slot)) {
            memory::prefetch(std::slice::from_ref(&order.session_links), 0);
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct SessionList {
    latest: Slot,
    orders: u32,
}

/// Secondary indexes of the open orders: a linked list per session, so that a per-session search visits no
/// other orders; a count per participant; a partial index by order id; and the quotes.
#[derive(Clone, Debug)]
pub(crate) struct SessionOrders {
    sessions: Registry<SessionList>,
    /// The order list of each API key.
    keys: Registry<SessionList>,
    participants: Registry<u32>,
    /// An index by order id, which contains only the orders of which an earlier ClOrdID has been evicted. A
    /// request that uses the evicted ClOrdID finds the order through the order id that the gateway looked up
    /// on disk.
    by_number: HashIndex,
    quotes: BTreeMap<QuoteKey, Slot>,
}

/// Identifies a quote. A session has at most one per instrument and side.
pub(crate) type QuoteKey = (SessionId, InstrumentId, Side);

/// Hashes an order id. Ids are sequential, so their bits need mixing.
fn number_hash(order: OrderId) -> u64 {
    let product = u128::from(order.0) * 0x9E37_79B9_7F4A_7C15_u128;
    product as u64 ^ (product >> 64) as u64
}

impl SessionOrders {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            sessions: Registry::new(limits.sessions, SessionList { latest: Slot::NONE, orders: 0 }),
            keys: Registry::new(0, SessionList { latest: Slot::NONE, orders: 0 }),
            participants: Registry::new(limits.participants, 0),
            by_number: HashIndex::new(limits.resting_orders as usize),
            quotes: BTreeMap::new(),
        }
    }

    /// Raises the indexes' capacities to match `limits`.
    pub(crate) fn raise(&mut self, limits: &Limits) {
        self.sessions.raise(limits.sessions);
        self.participants.raise(limits.participants);
        self.by_number.raise(limits.resting_orders as usize);
    }

    /// Makes sure that there are order lists for `count` API keys.
    pub(crate) fn raise_keys(&mut self, count: u32) {
        self.keys.raise(count);
    }

    fn list(&self, session: SessionId) -> Option<&SessionList> {
        self.sessions.get(session.0 as usize).or_else(|| self.keys.get(crate::sessions::keys::place(session)))
    }

    #[inline(always)]
    fn list_mut(&mut self, session: SessionId) -> &mut SessionList {
        if session.is_key() {
            &mut self.keys[crate::sessions::keys::place(session)]
        } else {
            &mut self.sessions[session.0 as usize]
        }
    }

    /// Migrates a few entries of the order id index after a resize. Returns whether any remain.
    pub(crate) fn move_index_entries(&mut self, orders: &OrderStore<OrderRecord>) -> bool {
        let hash_of = |slot| number_hash(orders.order(Slot::at(slot)).id());
        self.by_number.move_entries(hash_of, |slot| orders.prefetch(Slot::at(slot)));
        self.by_number.is_moving()
    }

    #[inline(always)]
    pub(crate) fn insert(&mut self, slot: Slot, orders: &mut OrderStore<OrderRecord>) {
        let order = orders.order_mut(slot);
        if let Some(count) = self.participants.get_mut(order.participant.0 as usize) {
            *count += 1;
        }
        if order.lost_cl_ord_id || order.id().is_quote() {
            self.add_to_maps(order, slot);
        }
        let list = self.list_mut(order.session);
        order.session_links = SessionLinks { later: Slot::NONE, earlier: list.latest };
        if list.latest != Slot::NONE {
            orders.order_mut(list.latest).session_links.later = slot;
        }
        *list = SessionList { latest: slot, orders: list.orders + 1 };
    }

    /// Removes an order from all indexes. Must be called before the order leaves the order store.
    #[inline(always)]
    pub(crate) fn remove(&mut self, slot: Slot, orders: &mut OrderStore<OrderRecord>) {
        let order = orders.order(slot);
        let (session, SessionLinks { later, earlier }) = (order.session, order.session_links);
        if let Some(count) = self.participants.get_mut(order.participant.0 as usize) {
            *count -= 1;
        }
        if order.lost_cl_ord_id || order.id().is_quote() {
            self.remove_from_maps(order, slot);
        }
        let list = self.list_mut(session);
        list.orders -= 1;
        match later {
            Slot::NONE => list.latest = earlier,
            later => orders.order_mut(later).session_links.earlier = earlier,
        }
        if earlier != Slot::NONE {
            orders.order_mut(earlier).session_links.later = later;
        }
    }

    #[inline(never)]
    fn add_to_maps(&mut self, order: &OrderRecord, slot: Slot) {
        if order.lost_cl_ord_id {
            self.by_number.insert(number_hash(order.id()), slot_number(slot));
        }
        if order.is_quote() {
            self.quotes.insert(order.quote_key(), slot);
        }
    }

    #[inline(never)]
    fn remove_from_maps(&mut self, order: &OrderRecord, slot: Slot) {
        if order.lost_cl_ord_id {
            self.by_number.remove(number_hash(order.id()), slot_number(slot));
        }
        if order.is_quote() {
            self.quotes.remove(&order.quote_key());
        }
    }

    pub(crate) fn quote(&self, key: QuoteKey) -> Option<Slot> {
        self.quotes.get(&key).copied()
    }

    /// The session's quote with the lowest instrument id.
    pub(crate) fn first_quote(&self, session: SessionId) -> Option<Slot> {
        self.quotes_of(session).next().map(|(_, slot)| slot)
    }

    /// The session's quotes, by instrument and side.
    pub(crate) fn quotes_of(&self, session: SessionId) -> impl Iterator<Item = (QuoteKey, Slot)> {
        let from_first = self.quotes.range((session, InstrumentId(0), Side::Buy)..);
        from_first.map(|(key, slot)| (*key, *slot)).take_while(move |(key, _)| key.0 == session)
    }

    /// The lowest session id above `after` that has a quote.
    pub(crate) fn next_quoting_session(&self, after: SessionId) -> Option<SessionId> {
        self.quotes.range((SessionId(after.0 + 1), InstrumentId(0), Side::Buy)..).next().map(|(key, _)| key.0)
    }

    /// How many open orders the session has.
    pub(crate) fn count(&self, session: SessionId) -> u32 {
        self.list(session).map_or(0, |list| list.orders)
    }

    /// The number of open orders entered for the participant. Orders without a participant count under id 0.
    pub(crate) fn count_of_participant(&self, participant: ParticipantId) -> u32 {
        self.participants.get(participant.0 as usize).copied().unwrap_or(0)
    }

    /// The session's open orders, the latest first.
    pub(crate) fn of(
        &self,
        session: SessionId,
        orders: &OrderStore<OrderRecord>,
    ) -> impl Iterator<Item = Slot> {
        let latest = self.list(session).map_or(Slot::NONE, |list| list.latest);
        let is_one = |slot: &Slot| *slot != Slot::NONE;
        std::iter::successors(Some(latest).filter(is_one), move |slot| {
            Some(orders.order(*slot).session_links.earlier).filter(is_one)
        })
    }

    /// Indexes an order by order id, because one of its former ClOrdIDs has been evicted.
    pub(crate) fn lose_cl_ord_id(&mut self, slot: Slot, orders: &mut OrderStore<OrderRecord>) {
        let order = orders.order_mut(slot);
        if !order.lost_cl_ord_id {
            order.lost_cl_ord_id = true;
            self.by_number.insert(number_hash(order.id()), slot_number(slot));
        }
    }

    /// Finds an open order by order id. The index is partial: an order is found only if one of its earlier
    /// ClOrdIDs has been evicted.
    pub(crate) fn find_by_number(&self, number: OrderId, orders: &OrderStore<OrderRecord>) -> Option<Slot> {
        let same = |slot| orders.order(Slot::at(slot)).id() == number;
        self.by_number.find(number_hash(number), same).map(Slot::at)
    }

    /// Whether the participant counts, the order id index and the quote index match the open orders.
    pub(crate) fn is_consistent(&self, orders: &OrderStore<OrderRecord>) -> bool {
        let mut participants: BTreeMap<usize, u32> = BTreeMap::new();
        let mut lost = 0;
        for (slot, order) in orders.slots() {
            *participants.entry(order.participant.0 as usize).or_default() += 1;
            if order.lost_cl_ord_id {
                lost += 1;
                if self.find_by_number(order.id(), orders) != Some(slot) {
                    return false;
                }
            }
        }
        let counts = self.participants.iter().copied().enumerate().filter(|(_, count)| *count != 0);
        let quotes = || orders.slots().filter(|(_, order)| order.is_quote());
        let has_quotes = quotes().all(|(slot, order)| self.quote(order.quote_key()) == Some(slot))
            && quotes().count() == self.quotes.len();
        counts.eq(participants) && self.by_number.len() == lost && has_quotes
    }
}

fn slot_number(slot: Slot) -> u32 {
    u32::try_from(slot.index()).expect("slots are numbered by a u32")
}
