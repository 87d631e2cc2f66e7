//! A consumer of the event stream, and its comparison with the engine.
#![allow(unreachable_pub)]

use exchange::{Exchange, Replica};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::terms::Side;
use exchange_messages::{EventData, ExchangeEvent, InstrumentId, OrderId, Price, Qty};
use orders::{Books, Limits, OrderManager, OrderQueue, Outcome, RestingOrder, State, Touched, TrackedOrder};
use std::collections::BTreeMap;
use wire::event::PublishingEngine;
use wire::{Event, event};

type Sums = BTreeMap<(u32, Side, Price), (Qty, Qty, u32)>;

/// Both views, and the events that they have applied.
pub struct Consumer {
    pub orders: OrderManager,
    pub books: Books,
    limits: Limits,
    applied: Vec<Vec<u8>>,
    /// Both views are saved and restored before each event whose number is a multiple of this, also in the middle of a command.
    restarts_every: u64,
    /// The levels as a publisher has them that follows the changes reported by the books.
    published: Sums,
    /// The indicative price before the last event, if that changed a phase.
    indicated: Option<orders::Uncrossing>,
}

impl Consumer {
    pub fn new(limits: Limits) -> Self {
        let published = Sums::new();
        Self {
            orders: OrderManager::new(&limits),
            books: Books::new(&limits),
            limits,
            applied: Vec::new(),
            restarts_every: 97,
            published,
            indicated: None,
        }
    }

    fn restart(&mut self) {
        let mut state = Vec::new();
        self.orders.save(&mut state);
        self.books.save(&mut state);
        let mut from = persist::Reader::new(&state);
        (self.orders, self.books) = (OrderManager::new(&self.limits), Books::new(&self.limits));
        self.orders.restore(&mut from).expect("it was written by the same release");
        self.books.restore(&mut from).expect("it was written by the same release");
        from.finish().expect("nothing is left");
    }

    /// Applies the events of the engine's last command.
    pub fn apply_events(&mut self, replica: &Replica<Exchange>) {
        for bytes in replica.events() {
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            self.take(&bytes);
            self.applied.push(bytes);
        }
    }

    fn take(&mut self, bytes: &[u8]) {
        let event = Event::read(bytes).expect("a spoken event is whole");
        if event.header().outbound.0.is_multiple_of(self.restarts_every) {
            self.restart();
        }
        match (event.stored(), self.indicated.take()) {
            (Ok(EventData::PhaseChanged(b)), _) => self.indicated = self.books.indicative(b.instrument),
            (Ok(EventData::AuctionUncrossed(b)), Some(shown)) => {
                assert_eq!(
                    (shown.price, shown.matched()),
                    (b.price, b.qty),
                    "an auction trades what was indicated"
                );
            }
            _ => {}
        }
        let outcome =
            self.orders.apply(&event).unwrap_or_else(|wrong| panic!("{wrong}: {:?}", event.stored()));
        let touched =
            self.books.apply(&event).unwrap_or_else(|wrong| panic!("{wrong}: {:?}", event.stored()));
        check_outcome(&event, &outcome);
        match touched {
            Touched::Nothing => {}
            Touched::Levels { instrument, side, was, is } => {
                for price in was.into_iter().chain(is) {
                    self.publish(instrument, side, price);
                }
            }
            Touched::Whole(instrument) => self.publish_whole(instrument),
        }
        // Rules 6 take market orders off the levels of all books.
        if matches!(event.stored(), Ok(EventData::RulesActivated(_))) {
            (0..self.limits.instruments).for_each(|id| self.publish_whole(InstrumentId(id)));
        }
    }

    fn publish_whole(&mut self, instrument: InstrumentId) {
        self.published.retain(|(id, _, _), _| *id != instrument.0);
        for side in [Side::Buy, Side::Sell] {
            let prices: Vec<_> = self.books.levels(instrument, side).map(|level| level.price).collect();
            prices.into_iter().for_each(|price| self.publish(instrument, side, price));
        }
    }

    fn publish(&mut self, instrument: InstrumentId, side: Side, price: Price) {
        let key = (instrument.0, side, price);
        match self.books.level_at(instrument, side, price) {
            Some(level) => self.published.insert(key, (level.qty, level.hidden, level.orders)),
            None => self.published.remove(&key),
        };
    }

    /// Another consumer that has applied the same events.
    pub fn replayed(&self) -> Self {
        // This one reads everything from event 1 on.
        let mut again = Self { restarts_every: u64::MAX, ..Self::new(self.limits) };
        for bytes in &self.applied {
            again.take(bytes);
        }
        again
    }

    /// All open orders by id.
    pub fn orders_in_order(&self) -> Vec<(TrackedOrder, State)> {
        let mut all: Vec<_> =
            self.orders.open().map(|order| (order.clone(), self.orders.state(order))).collect();
        all.sort_by_key(|(order, _)| order.view.order.0);
        all
    }

    /// Compares books, stop orders, waiting orders, levels, instruments and open orders with the engine's.
    pub fn compare(&self, engine: &Exchange) -> Result<(), String> {
        let mut open = 0;
        let mut levels = Sums::new();
        for known in engine.instruments() {
            let id = known.terms.instrument;
            for mine in [self.books.instrument(id), self.orders.instrument(id)] {
                let mine = mine.ok_or(format!("instrument {id} is not known"))?;
                same(
                    "instrument",
                    id,
                    &(mine.terms, mine.last, mine.reference),
                    &(known.terms, known.last, known.reference),
                )?;
            }
            let book = engine.book(id).expect("it is defined");
            for side in [Side::Buy, Side::Sell] {
                open += self.compare_queue(
                    "book",
                    id,
                    self.books.queue(id, side),
                    book.queue(side),
                    OrderQueue::Book,
                )?;
                let (mine, theirs) = (self.books.market_orders(id, side), engine.market_orders(id, side));
                open += self.compare_queue("market orders", id, mine, theirs, OrderQueue::Book)?;
                open += self.compare_queue(
                    "stops",
                    id,
                    self.books.stops(id, side),
                    engine.stops(id, side),
                    OrderQueue::Stop,
                )?;
                let mine: Vec<_> =
                    self.books.levels(id, side).map(|l| (l.price, l.qty, l.hidden, l.orders)).collect();
                let theirs: Vec<_> =
                    book.levels(side).map(|l| (l.price, l.qty, l.hidden, l.orders)).collect();
                same("levels", id, &mine, &theirs)?;
                levels.extend(theirs.into_iter().map(|(p, q, h, n)| ((id.0, side, p), (q, h, n))));
            }
            open += self.compare_queue(
                "waiting",
                id,
                self.books.waiting(id),
                engine.waiting(id),
                OrderQueue::Waiting,
            )?;
            if !self.books.is_settled(id) {
                return Err(format!("the book of {id} is not settled after a command"));
            }
        }
        same("open orders of the books", "", &self.books.open_count(), &open)?;
        same("open orders of the manager", "", &self.orders.open_count(), &open)?;
        same("open orders that the manager lists", "", &self.orders.open().count(), &open)?;
        same("open orders of the engine", "", &engine.resting_orders(), &open)?;
        same("published levels", "", &self.published, &levels)
    }

    /// Compares a queue, also with the manager's orders. Returns the number of orders.
    fn compare_queue(
        &self,
        what: &str,
        id: InstrumentId,
        mine: impl Iterator<Item = RestingOrder>,
        theirs: impl Iterator<Item = OrderView>,
        place: OrderQueue,
    ) -> Result<usize, String> {
        let (mine, theirs): (Vec<RestingOrder>, Vec<OrderView>) = (mine.collect(), theirs.collect());
        if !mine.iter().map(|order| order.view).eq(theirs.iter().copied()) {
            let number = |view: &OrderView| view.order;
            let mine: Vec<OrderId> = mine.iter().map(|order| number(&order.view)).collect();
            let numbers: Vec<OrderId> = theirs.iter().map(number).collect();
            return Err(format!("{what} of {id}: {mine:?} where the engine has {numbers:?}"));
        }
        let state = match place {
            OrderQueue::Book => State::InBook,
            OrderQueue::Stop => State::WaitingStop,
            OrderQueue::Waiting => State::WaitingClose,
        };
        for order in &mine {
            let number = order.view.order;
            let known =
                self.orders.order(number).ok_or(format!("the manager does not know order {number}"))?;
            same(
                "order",
                number,
                &(known.view, known.done, known.session),
                &(order.view, false, order.session),
            )?;
            same("state", number, &self.orders.state(known), &state)?;
            same("fills", number, &(known.filled, known.notional), &(order.view.cum, order.view.notional))?;
            let (found, _) = self.books.order(number).ok_or(format!("order {number} is not in the books"))?;
            same("place", number, &found, &place)?;
        }
        Ok(mine.len())
    }

    /// Checks that every order is found by its present ClOrdID and not by former ones, that finished orders are marked
    /// so, and that the capacity is not exceeded.
    pub fn compare_names(&self) -> Result<(), String> {
        for order in self.orders.open().chain(self.orders.done()) {
            let number = order.view.order;
            let named = self.orders.named(order.session, order.view.cl_ord_id).map(|named| named.view.order);
            same("name", number, &named, &Some(number))?;
            for former in &order.former_names {
                let named = self.orders.named(order.session, *former).map(|named| named.view.order);
                if named == Some(number) {
                    return Err(format!("order {number} still answers to {former:?}"));
                }
            }
            let over = matches!(
                order.view.status,
                OrderStatus::Filled | OrderStatus::Cancelled | OrderStatus::Expired
            );
            same("done", number, &order.done, &over)?;
        }
        if self.orders.done().count() > self.limits.done_orders as usize
            || self.orders.executions().count() > self.limits.executions as usize
        {
            return Err("more is kept than was granted".into());
        }
        for execution in self.orders.executions() {
            if execution.buyer.is_none() || execution.seller.is_none() {
                return Err(format!("trade {} has one side", execution.trade));
            }
        }
        Ok(())
    }
}

/// Checks that the outcome agrees with the event.
fn check_outcome(event: &Event<'_>, outcome: &Outcome) {
    if event.compact_transfers().is_some() {
        return assert_eq!(*outcome, Outcome::Nothing);
    }
    let fits = match event.stored().expect("it was applied") {
        // The original has events it.
        _ if event.header().copied().is_some() => *outcome == Outcome::Nothing,
        EventData::Accepted(b) => matches!(outcome, Outcome::Opened { order, .. } if *order == b.order),
        EventData::Filled(b) => {
            matches!(outcome, Outcome::Filled { after, trade, .. } if *after == b.order && *trade == { b.trade })
        }
        EventData::Cancelled(b) => matches!(outcome, Outcome::Done { after, .. } if *after == b.order),
        EventData::Replaced(b) if b.precedes_trigger() => *outcome == Outcome::Nothing,
        EventData::Replaced(b) => matches!(outcome, Outcome::Changed { after, .. } if *after == b.order),
        EventData::Restated(b) => matches!(outcome, Outcome::Changed { after, .. } if *after == b.order),
        EventData::Triggered(b) => matches!(outcome, Outcome::Changed { before, .. } if *before == b.order),
        EventData::TradeBusted(b) => *outcome == Outcome::TradeChanged(b.trade.trade),
        EventData::TradeCorrected(b) => *outcome == Outcome::TradeChanged(b.trade.trade),
        EventData::DayEnded(_) => *outcome == Outcome::DayEnded,
        EventData::InstrumentDefined(_)
        | EventData::PhaseChanged(_)
        | EventData::BandsChanged(_)
        | EventData::LeadChanged(_)
        | EventData::AuctionUncrossed(_) => matches!(outcome, Outcome::InstrumentChanged(_)),
        _ => *outcome == Outcome::Nothing,
    };
    assert!(fits, "{outcome:?} of {:?}", event.stored());
}

fn same<T: PartialEq + std::fmt::Debug>(
    what: &str,
    of: impl std::fmt::Display,
    mine: &T,
    theirs: &T,
) -> Result<(), String> {
    if mine == theirs {
        Ok(())
    } else {
        Err(format!("{what} {of}: {mine:?} where the engine has {theirs:?}"))
    }
}
