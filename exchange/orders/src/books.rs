//! Rebuilds the order books from the event stream.
//!
//! Events do not carry queue positions, so this module reapplies the priority rules on the same price ladders
//! that the engine uses. Each event is validated before anything changes, and after a command's last event
//! the books match the engine's.

use crate::checks::{self, EventSequence};
use crate::instruments::Instruments;
use crate::rulebook::{self, PendingEvents};
use crate::{Fault, Inconsistent, Instrument, Limits, OrderQueue, Touched, capacity_for};
use book::auction::{Auction, MarketOrders, Uncrossing};
use book::{Direction, LadderId, Level, OrderStore, Room, Slot};
use exchange_messages::event::{
    Cancelled, Filled, Liquidity, OrderView, PhaseChanged, Replaced, Restated, TradeBusted, TradeCorrected,
    Triggered,
};
use exchange_messages::terms::{EngineLimit, Phase, Side};
use exchange_messages::{
    EventData, EventExtension, ExchangeEvent, ExchangeRules, InstrumentId, OrderId, Price, Qty,
};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use wire::event::EventHeader;
use wire::{Event, Outbound, Rules, SessionId};

/// The sort direction of each instrument's five ladders: bids, offers, buy stops, sell stops, and orders
/// waiting for the closing auction. During an auction call, the last ladder also holds market orders, under
/// one key per side.
pub(crate) const LADDERS: [Direction; 5] =
    [Direction::Falling, Direction::Rising, Direction::Rising, Direction::Falling, Direction::Rising];

/// The record of an open order.
#[derive(Clone, Debug)]
pub(crate) struct BookOrder {
    pub(crate) view: OrderView,
    pub(crate) session: SessionId,
    /// The worst price at which the order may trade: its limit, or a market order's protection price.
    pub(crate) limit: Price,
    pub(crate) queue: OrderQueue,
}

/// An order in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestingOrder {
    /// The order as the last event showed it.
    pub view: OrderView,
    /// The session that owns it.
    pub session: SessionId,
    /// The order's limit price. For a market order this is 0, or its protection price before rules version 6.
    pub price: Price,
    /// The displayed quantity.
    pub shown: Qty,
}

/// The totals of a price level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LevelView {
    /// The price, in price units.
    pub price: Price,
    /// The total displayed quantity at this price.
    pub qty: Qty,
    /// The total undisplayed quantity of the iceberg orders at this price.
    pub hidden: Qty,
    /// The number of orders.
    pub orders: u32,
}

/// The order books of all instruments, with every resting order, rebuilt from the event stream. The crate's
/// documentation says which events are needed and what is inferred from them.
#[derive(Clone, Debug)]
pub struct Books {
    pub(crate) sequence: EventSequence,
    pub(crate) instruments: Instruments,
    pub(crate) store: OrderStore<BookOrder>,
    pub(crate) slots: HashMap<OrderId, Slot, FxBuildHasher>,
    pub(crate) pending: PendingEvents,
    /// The active rules version. A checkpoint may not store the version if it is below 6, in which case this
    /// is 0 after a restore.
    pub(crate) rules: Rules,
    /// The open-order capacity required by the last `LimitRaised` event, or 0 if there was none.
    pub(crate) raised_to: u32,
    /// Per instrument, the quantity of market buys that an auction would exclude for lack of funds. Zero
    /// quantities have no entry.
    pub(crate) unfunded_buys: BTreeMap<InstrumentId, Qty>,
    /// Buffer for sorting; empty between events.
    sorted: Vec<(OrderId, Slot)>,
}

impl Books {
    /// Creates the state before event 1.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        let pages = limits.levels / 4 + limits.instruments * 2;
        let capacity = Room { orders: limits.open_orders, levels: limits.levels, pages };
        Self {
            sequence: EventSequence::START,
            instruments: Instruments::new(limits.instruments),
            store: OrderStore::new(capacity),
            slots: HashMap::with_capacity_and_hasher(limits.open_orders as usize, FxBuildHasher),
            pending: PendingEvents::default(),
            rules: Rules(0),
            raised_to: 0,
            unfunded_buys: BTreeMap::new(),
            sorted: Vec::new(),
        }
    }

    /// Applies the next event and returns what it changed. After an error nothing has changed.
    pub fn apply(&mut self, event: &Event<'_>) -> Result<Touched, Inconsistent> {
        let outbound = event.header().outbound;
        self.sequence.check(outbound)?;
        let touched = self.apply_checked(event).map_err(|fault| Inconsistent { outbound, fault })?;
        self.sequence.advance(event.header());
        Ok(touched)
    }

    /// The number of the last event; 0 before the first.
    #[must_use]
    pub fn last(&self) -> Outbound {
        self.sequence.last()
    }

    /// An instrument.
    #[must_use]
    pub fn instrument(&self, id: InstrumentId) -> Option<&Instrument> {
        self.instruments.get(id)
    }

    /// All instruments, in the order in which they were defined.
    pub fn instruments(&self) -> impl Iterator<Item = &Instrument> {
        self.instruments.iter()
    }

    /// Looks up an open order and the queue that it is in.
    #[must_use]
    pub fn order(&self, id: OrderId) -> Option<(OrderQueue, RestingOrder)> {
        self.slots.get(&id).map(|slot| (self.store.order(*slot).queue, self.resting(*slot)))
    }

    /// The number of open orders, in books and waiting.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.store.len()
    }

    /// The best level of a side of a book.
    #[must_use]
    pub fn best(&self, id: InstrumentId, side: Side) -> Option<LevelView> {
        self.levels(id, side).next()
    }

    /// The levels of a side of a book, best first.
    pub fn levels(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = LevelView> {
        let tick = self.instruments.get(id).map_or(Price(1), |instrument| instrument.terms.tick);
        self.ladder_levels(id, OrderQueue::Book, side).map(move |level| LevelView {
            price: Price(level.key() * tick.0),
            qty: level.shown(),
            hidden: level.hidden(),
            orders: level.orders(),
        })
    }

    /// The level of this price, if it has orders.
    #[must_use]
    pub fn level_at(&self, id: InstrumentId, side: Side, price: Price) -> Option<LevelView> {
        let tick = self.instruments.get(id)?.terms.tick;
        let level = self.store.level_at(self.ladder(id, OrderQueue::Book, side)?, price.0 / tick.0)?;
        Some(LevelView { price, qty: level.shown(), hidden: level.hidden(), orders: level.orders() })
    }

    /// The orders of a side of a book in matching order.
    pub fn queue(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = RestingOrder> {
        self.orders_in(id, OrderQueue::Book, side)
    }

    /// The stop orders of a side, in the order in which they would be triggered.
    pub fn stops(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = RestingOrder> {
        self.orders_in(id, OrderQueue::Stop, side)
    }

    /// The orders that wait for the closing auction, in the order in which they would join the book.
    pub fn waiting(&self, id: InstrumentId) -> impl Iterator<Item = RestingOrder> {
        self.auction_queue(id, 0)
    }

    /// One side's market orders in the current auction, in time priority. Since rules version 6 they are not
    /// on any price level, and their price is 0.
    pub fn market_orders(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = RestingOrder> {
        self.auction_queue(id, MarketOrders::key(side))
    }

    /// The indicative price and quantities at which the auction would uncross now. Returns `None` outside an
    /// auction call, or if nothing would trade. Any order event for the instrument can change the result,
    /// even one that touches no price level.
    #[must_use]
    pub fn indicative(&self, id: InstrumentId) -> Option<Uncrossing> {
        let Instrument { terms, reference, .. } =
            *self.instruments.get(id).filter(|found| found.phase().is_call())?;
        let (bands, tick) = (terms.bands, terms.tick);
        let market_orders = MarketOrders {
            ladder: self.ladder(id, OrderQueue::Waiting, Side::Buy)?,
            highest: bands.protection(tick, Side::Buy, reference),
            lowest: bands.protection(tick, Side::Sell, reference),
        };
        let auction = Auction {
            bids: self.ladder(id, OrderQueue::Book, Side::Buy)?,
            offers: self.ladder(id, OrderQueue::Book, Side::Sell)?,
            tick,
            reference,
            market_orders: self.rules.market_orders_name_no_price().then_some(market_orders),
        };
        self.store.uncrossing_without(&auction, self.unfunded_buys.get(&id).copied().unwrap_or_default())
    }

    /// The active rules version. After a restore from a checkpoint, versions before 6 may be reported as 0.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// Whether rules version 6 or later is active. Market orders then have their own queue instead of resting
    /// on price levels, and auction calls can end automatically. The `RulesActivated` event that switches to
    /// these rules can change the levels of every book, even though applying it returns [`Touched::Nothing`].
    #[must_use]
    pub fn market_orders_name_no_price(&self) -> bool {
        self.rules.market_orders_name_no_price()
    }

    fn auction_queue(&self, id: InstrumentId, key: i64) -> impl Iterator<Item = RestingOrder> {
        self.auction_slots(id, key).map(|slot| self.resting(slot))
    }

    fn auction_slots(&self, id: InstrumentId, key: i64) -> impl Iterator<Item = Slot> {
        let level = self
            .ladder(id, OrderQueue::Waiting, Side::Buy)
            .and_then(|ladder| self.store.level_at(ladder, key));
        level.into_iter().flat_map(|level| self.store.queue(level))
    }

    /// Whether the order rests in the separate market-order queue rather than on a price level.
    fn names_no_price(&self, order: &BookOrder) -> bool {
        order.queue == OrderQueue::Book
            && rulebook::is_unpriced(&{ order.view.terms })
            && self.market_orders_name_no_price()
    }

    /// Whether the instrument's book may be in its final state for the current command. One command can
    /// produce many events. This returns `false` if more must follow, because the last event implies others
    /// or the book is crossed in continuous trading. `true` does not prove that the command is finished; only
    /// an event from the next command does.
    #[must_use]
    pub fn is_settled(&self, id: InstrumentId) -> bool {
        let continuous = self.instruments.get(id).is_some_and(|it| it.phase() == Phase::Continuous);
        let best = |side| self.store.best_key(self.ladder(id, OrderQueue::Book, side)?);
        let crossed = best(Side::Buy).zip(best(Side::Sell)).is_some_and(|(bid, offer)| bid >= offer);
        self.pending.is_empty() && !(continuous && crossed)
    }

    fn ladder(&self, id: InstrumentId, queue: OrderQueue, side: Side) -> Option<LadderId> {
        let first = self.instruments.index(id)? * LADDERS.len() as u32;
        Some(LadderId(match queue {
            OrderQueue::Book => first + side as u32 - 1,
            OrderQueue::Stop => first + 1 + side as u32,
            OrderQueue::Waiting => first + 4,
        }))
    }

    fn ladder_levels(&self, id: InstrumentId, queue: OrderQueue, side: Side) -> impl Iterator<Item = &Level> {
        self.ladder(id, queue, side).into_iter().flat_map(|ladder| self.store.levels(ladder))
    }

    fn orders_in(
        &self,
        id: InstrumentId,
        queue: OrderQueue,
        side: Side,
    ) -> impl Iterator<Item = RestingOrder> {
        self.ladder_levels(id, queue, side)
            .flat_map(|level| self.store.queue(level))
            .map(|slot| self.resting(slot))
    }

    fn resting(&self, slot: Slot) -> RestingOrder {
        let order = self.store.order(slot);
        RestingOrder {
            view: order.view,
            session: order.session,
            price: if self.names_no_price(order) { Price(0) } else { order.limit },
            shown: self.store.shown(slot),
        }
    }

    /// Validates the event fully before changing any state, so that an error leaves the books untouched.
    fn apply_checked(&mut self, event: &Event<'_>) -> Result<Touched, Fault> {
        let header = event.header();
        if header.copied().is_some() {
            return Ok(Touched::Nothing);
        }
        let Some(data) = event.known_data().map_err(Fault::Body)? else {
            return Ok(Touched::Nothing);
        };
        match data {
            EventData::Accepted(body) => {
                let view = checks::accepted(header, body)?;
                let terms = view.terms;
                let instrument = self.instruments.known(terms.instrument)?;
                if self.slots.contains_key(&{ view.order }) {
                    return Err(Fault::KnownOrder(view.order));
                }
                if self.store.is_full() {
                    return Err(Fault::NoRoom);
                }
                let queue = rulebook::initial_queue(instrument.phase(), &terms);
                let limit = instrument.limit(&terms);
                let slot = self.insert(BookOrder { view, session: header.session, limit, queue });
                if queue == OrderQueue::Book {
                    self.pending.order_entered(&view, self.store.is_on_ladder(slot), terms.min_qty);
                }
                Ok(self.touched(&view, None, self.price(slot)))
            }
            EventData::Filled(body) => self.filled(header, &data, body),
            EventData::Cancelled(body) => self.cancelled(header, body),
            EventData::Replaced(body) => self.replaced(header, body),
            EventData::Triggered(body) => match checks::as_replace(event, body) {
                Some(replace) => self.replaced(header, &replace),
                None => self.triggered(header, body),
            },
            EventData::Restated(body) => self.restated(event, body),
            EventData::TradeBusted(TradeBusted { trade, .. })
            | EventData::TradeCorrected(TradeCorrected { trade, .. }) => {
                // A bust or correction leaves the order's open quantity unchanged, so no level is affected.
                if let Some(EventExtension::Execution(change)) = event.extension()
                    && let Some(slot) = self.slots.get(&{ trade.order })
                {
                    let view = &mut self.store.order_mut(*slot).view;
                    *view = checks::amended(view, true, &change.order)?;
                }
                Ok(Touched::Nothing)
            }
            _ => {
                let changed = self.instruments.check(&data)?;
                let tick_of = |books: &Self| Some(books.instruments.get(changed?)?.terms.tick);
                let tick_before = tick_of(self);
                self.instruments.record(&data);
                self.instruments.record_attached(event, &data);
                if let (Some(id), Some((before, tick))) = (changed, tick_before.zip(tick_of(self)))
                    && before != tick
                {
                    self.rejoin(id);
                }
                match data {
                    EventData::RulesActivated(body) => {
                        self.activate(body.rules);
                        return Ok(Touched::Nothing);
                    }
                    // `BandsChanged` can move the indicative auction price, for example when a bust changes
                    // the reference price. Report the whole instrument as touched.
                    EventData::BandsChanged(_) | EventData::MarketChanged(_)
                        if self.market_orders_name_no_price() => {}
                    EventData::UnfundedBuysChanged(body, Qty(0)) => {
                        _ = self.unfunded_buys.remove(&{ body.instrument });
                    }
                    EventData::UnfundedBuysChanged(body, qty) => {
                        _ = self.unfunded_buys.insert(body.instrument, qty);
                    }
                    EventData::InstrumentDefined(_) => LADDERS.iter().for_each(|direction| {
                        self.store.open(*direction);
                    }),
                    EventData::PhaseChanged(body) => self.change_phase(body),
                    EventData::AuctionUncrossed(body) => {
                        self.pending.auction_started(body.qty);
                        return Ok(Touched::Nothing);
                    }
                    EventData::LimitRaised(body) if body.limit == EngineLimit::RestingOrders => {
                        self.raised_to = capacity_for(body.value);
                        self.store.raise_capacity(self.raised_to);
                        return Ok(Touched::Nothing);
                    }
                    _ => return Ok(Touched::Nothing),
                }
                Ok(changed.map_or(Touched::Nothing, Touched::Whole))
            }
        }
    }

    /// Returns the slot and previous state of the event's order, checking that the event's session owns it.
    fn order_before(&self, header: &EventHeader, reported: &OrderView) -> Result<(Slot, OrderView), Fault> {
        let slot = *self.slots.get(&{ reported.order }).ok_or(Fault::UnknownOrder(reported.order))?;
        let order = self.store.order(slot);
        checks::check_owner(header, order.session, reported.order)?;
        Ok((slot, order.view))
    }

    /// The price at which an order rests in the book, if it does.
    fn price(&self, slot: Slot) -> Option<Price> {
        let order = self.store.order(slot);
        (order.queue == OrderQueue::Book && self.store.is_on_ladder(slot) && !self.names_no_price(order))
            .then_some(order.limit)
    }

    fn touched(&self, view: &OrderView, was: Option<Price>, is: Option<Price>) -> Touched {
        if was.is_none() && is.is_none() {
            return Touched::Nothing;
        }
        let terms = view.terms;
        Touched::Levels { instrument: terms.instrument, side: terms.side, was, is }
    }

    /// Inserts an order at the back of its queue.
    fn insert(&mut self, order: BookOrder) -> Slot {
        let (view, leaves, shown) = (order.view, order.view.leaves, rulebook::displayed(&order.view));
        let slot = self.store.insert(order, leaves, shown, 0);
        self.slots.insert(view.order, slot);
        self.join(slot);
        slot
    }

    /// Appends an unqueued order to the back of its queue. Orders that cannot rest, such as IOC, stay
    /// unqueued.
    fn join(&mut self, slot: Slot) {
        let BookOrder { view, limit, queue, .. } = *self.store.order(slot);
        let terms = view.terms;
        let Some(instrument) = self.instruments.get(terms.instrument) else { return };
        let tick = { instrument.terms.tick }.0;
        let (queue, key) = match queue {
            OrderQueue::Book if !rulebook::may_rest(instrument.phase(), &terms) => return,
            _ if self.names_no_price(self.store.order(slot)) => {
                (OrderQueue::Waiting, MarketOrders::key(terms.side))
            }
            OrderQueue::Book => (queue, limit.0 / tick),
            OrderQueue::Stop => (queue, { terms.stop_price }.0 / tick),
            OrderQueue::Waiting => (queue, 0),
        };
        if let Some(ladder) = self.ladder(terms.instrument, queue, terms.side) {
            self.store.join(slot, ladder, key);
        }
    }

    fn remove_order(&mut self, slot: Slot) -> BookOrder {
        if self.store.is_on_ladder(slot) {
            self.store.leave(slot);
        }
        let order = self.store.free(slot);
        self.slots.remove(&{ order.view.order });
        order
    }

    fn filled(
        &mut self,
        header: &EventHeader,
        data: &EventData<'_>,
        body: &Filled,
    ) -> Result<Touched, Fault> {
        let (slot, before) = self.order_before(header, &body.order)?;
        let after = checks::filled(&before, body)?;
        let (qty, at) = (body.last_qty, body.last_price);
        let was = self.price(slot);
        let BookOrder { limit, queue, .. } = *self.store.order(slot);
        let accepts = match { before.terms }.side {
            Side::Buy => at <= limit,
            Side::Sell => at >= limit,
        };
        let stands = match body.liquidity {
            Liquidity::Maker => was == Some(at) && qty <= self.store.shown(slot),
            Liquidity::Taker => queue == OrderQueue::Book && accepts,
            Liquidity::Auction if self.names_no_price(self.store.order(slot)) => {
                self.store.is_on_ladder(slot)
            }
            Liquidity::Auction => was.is_some() && accepts,
        };
        if !stands {
            return Err(Fault::NotInBook(before.order));
        }
        self.store.fill(slot, qty);
        self.store.order_mut(slot).view = after;
        let mut is = was;
        if { after.leaves } == Qty(0) {
            self.remove_order(slot);
            is = None;
        } else if body.liquidity != Liquidity::Maker {
            self.store.show(slot, rulebook::displayed(&after));
        } else if self.store.shown(slot) == Qty(0) {
            self.store.replenish(slot, rulebook::displayed(&after));
        }
        self.instruments.record(data);
        self.pending.filled(body, is.is_some());
        Ok(self.touched(&after, was, is))
    }

    fn cancelled(&mut self, header: &EventHeader, body: &Cancelled) -> Result<Touched, Fault> {
        let (slot, before) = self.order_before(header, &body.order)?;
        let after = checks::cancelled(&before, body)?;
        let was = self.price(slot);
        self.remove_order(slot);
        self.pending.cancelled(after.order, body.reason);
        Ok(self.touched(&after, was, None))
    }

    fn replaced(&mut self, header: &EventHeader, body: &Replaced) -> Result<Touched, Fault> {
        let (slot, before) = self.order_before(header, &body.order)?;
        let after = checks::replaced(&before, body)?;
        let (had, has) = (before.terms, after.terms);
        let instrument = self.instruments.known(has.instrument)?;
        let BookOrder { limit, queue, .. } = *self.store.order(slot);
        let keeps = rulebook::keeps_priority(queue, &had, &has);
        let limit = if keeps && rulebook::is_unpriced(&had) { limit } else { instrument.limit(&has) };
        let was = self.price(slot);
        if { after.leaves } == Qty(0) {
            self.remove_order(slot);
            return Ok(self.touched(&after, was, None));
        }
        if keeps {
            // A replace keeps the order's priority only if it lowers the total quantity. The filled quantity
            // is unchanged, so this subtraction cannot underflow.
            self.store.reduce(slot, Qty({ before.leaves }.0 - { after.leaves }.0));
            let order = self.store.order_mut(slot);
            (order.view, order.limit) = (after, limit);
            if queue == OrderQueue::Stop {
                // A stop order can change its display quantity and keep its priority, so recompute what it
                // will show.
                self.store.show(slot, rulebook::displayed(&after));
            }
            return Ok(self.touched(&after, was, was));
        }
        let order = self.remove_order(slot);
        let slot = self.insert(BookOrder { view: after, limit, ..order });
        if queue == OrderQueue::Book {
            self.pending.order_entered(&after, self.store.is_on_ladder(slot), Qty(0));
        }
        Ok(self.touched(&after, was, self.price(slot)))
    }

    fn triggered(&mut self, header: &EventHeader, body: &Triggered) -> Result<Touched, Fault> {
        let (slot, before) = self.order_before(header, &body.order)?;
        let after = checks::triggered(&before, body)?;
        if self.store.order(slot).queue != OrderQueue::Stop {
            return Err(Fault::NoStop(before.order));
        }
        self.store.leave(slot);
        self.store.order_mut(slot).queue = OrderQueue::Book;
        self.join(slot);
        self.pending.order_entered(&after, self.store.is_on_ladder(slot), Qty(0));
        Ok(self.touched(&after, None, self.price(slot)))
    }

    fn restated(&mut self, event: &Event<'_>, body: &Restated) -> Result<Touched, Fault> {
        let (slot, before) = self.order_before(event.header(), &body.order)?;
        let after = checks::restated(&before, body)?;
        self.store.reduce(slot, Qty({ before.leaves }.0 - { after.leaves }.0));
        self.store.order_mut(slot).view = after;
        let price = self.price(slot);
        if event.attachments().get(exchange_messages::AttachmentKind::Requoted).is_none() {
            self.pending.self_trade_prevented(after.order, price.is_some());
        }
        Ok(self.touched(&after, price, price))
    }

    /// Moves orders between queues on a phase change. At-the-close orders join the book in waiting order when
    /// the closing auction starts. If that auction is halted, they return to the waiting queue sorted by
    /// order id.
    fn change_phase(&mut self, body: &PhaseChanged) {
        let id = body.instrument;
        if body.phase == Phase::ClosingAuction {
            let Some(waiting) = self.ladder(id, OrderQueue::Waiting, Side::Buy) else { return };
            while let Some(slot) = self.store.level_at(waiting, 0).map(Level::first) {
                self.store.leave(slot);
                self.move_to(slot, OrderQueue::Book);
            }
        } else if body.before == Phase::Continuous && body.phase == Phase::OpeningAuction {
            // An auction has interrupted continuous trading, possibly while an incoming order was being
            // matched. If that order is not queued yet, its remainder joins the auction.
            let incoming = self.pending.order.take().and_then(|order| self.slots.get(&order)).copied();
            if let Some(slot) = incoming.filter(|slot| !self.store.is_on_ladder(*slot)) {
                self.join(slot);
            }
        } else if body.phase == Phase::Halted && body.before == Phase::ClosingAuction {
            let mut leaving = std::mem::take(&mut self.sorted);
            for side in [Side::Buy, Side::Sell] {
                let slots =
                    self.ladder_levels(id, OrderQueue::Book, side).flat_map(|level| self.store.queue(level));
                let slots = slots.chain(self.auction_slots(id, MarketOrders::key(side)));
                let orders = slots.map(|slot| (self.store.order(slot).view, slot));
                let at_the_close = orders.filter(|(view, _)| rulebook::is_at_the_close(&{ view.terms }));
                leaving.extend(at_the_close.map(|(view, slot)| (view.order, slot)));
            }
            leaving.sort_unstable();
            for (_, slot) in leaving.drain(..) {
                self.store.leave(slot);
                self.move_to(slot, OrderQueue::Waiting);
            }
            self.sorted = leaving;
        }
    }

    /// Activates a rules version. Version 6 moves market orders that rest at their protection price into the
    /// separate market-order queue.
    fn activate(&mut self, rules: Rules) {
        self.rules = rules;
        let sides = self
            .instruments
            .iter()
            .flat_map(|found| [Side::Buy, Side::Sell].map(|side| (found.terms.instrument, side)));
        let levels = sides.flat_map(|(id, side)| self.ladder_levels(id, OrderQueue::Book, side));
        let slots = levels.flat_map(|level| self.store.queue(level));
        for slot in slots.filter(|slot| self.names_no_price(self.store.order(*slot))).collect::<Vec<_>>() {
            self.store.leave(slot);
            self.join(slot);
        }
    }

    /// Requeues an instrument's orders after its tick size changes, because level keys are measured in ticks.
    /// Priority is preserved.
    fn rejoin(&mut self, id: InstrumentId) {
        let ladders = [OrderQueue::Book, OrderQueue::Stop]
            .into_iter()
            .flat_map(|queue| [(queue, Side::Buy), (queue, Side::Sell)]);
        let levels = ladders.flat_map(|(queue, side)| self.ladder_levels(id, queue, side));
        let slots: Vec<_> = levels.flat_map(|level| self.store.queue(level)).collect();
        slots.iter().for_each(|slot| self.store.leave(*slot));
        slots.into_iter().for_each(|slot| self.join(slot));
    }

    fn move_to(&mut self, slot: Slot, queue: OrderQueue) {
        self.store.order_mut(slot).queue = queue;
        self.join(slot);
    }
}
