//! Translates engine events into order-by-order (ITCH) messages. The output is a pure function of the events
//! from event 1 onwards, so all publishers send the same messages with the same sequence numbers.
//!
//! An incoming order is displayed only once it rests in the book. Its immediate fills are reported as
//! executions of the resting orders that it matches. New orders are therefore held back until the books show
//! that the command has no more events to come ([`orders::Books::is_settled`]). This makes the output
//! independent of how events are batched.

use crate::blocks::Blocks;
use crate::calls::Calls;
use crate::itch::{AddOrder, BrokenTrade, CrossTrade, Encode, Head, Number, SystemEvent, Trade};
use crate::listing::{ItchLimitation, Listing};
pub(crate) use display::{DisplayedOrder, ReferenceKind};
use exchange_messages::event::{
    Accepted, Cancelled, Liquidity, PhaseChanged, Replaced, Restated, TradeSide, Triggered,
};
use exchange_messages::terms::{OrderType, Phase, Side, Terms};
use exchange_messages::{EventData, ExchangeEvent, InstrumentId, OrderId, Price, Qty, TradeId};
use hashbrown::{HashMap, HashSet};
use market::{Change, ClosedCandle, Market};
use node::configuration::FeedFormat;
use orders::{Books, Inconsistent, OrderQueue, Touched, keeps_priority};
use rustc_hash::FxBuildHasher;
use wire::command::AdoptedHistory;
use wire::{Event, Nanos};

mod contracts;
mod display;

type Map<K, V> = HashMap<K, V, FxBuildHasher>;

/// The base of the order references and match numbers that the feed assigns itself. Their low bits are the
/// number of the message that introduces them. Values below this base are the exchange's own order ids (FIX
/// tag 37) and trade ids.
pub const FIRST_FEED_REFERENCE: u64 = 1 << 63;

/// The order-by-order feed: the market's state, what consumers have been shown of it, and the unsent
/// messages.
#[derive(Clone, Debug)]
pub struct Feed {
    pub(crate) format: FeedFormat,
    pub(crate) market: Market,
    pub(crate) calls: Calls,
    pub(crate) listings: Map<InstrumentId, Listing>,
    /// The locate codes in `listings`.
    pub(crate) locates: HashSet<u16, FxBuildHasher>,
    /// The final prices of the contracts that have one and are not removed yet.
    pub(crate) final_prices: Map<InstrumentId, Price>,
    pub(crate) displayed: Map<OrderId, DisplayedOrder>,
    /// Orders to display once the current command completes. Empty between commands.
    pub(crate) to_display: Map<OrderId, ReferenceKind>,
    /// The instrument of the orders in `to_display`.
    pub(crate) to_display_in: InstrumentId,
    /// The number of instruments defined so far, without contracts.
    pub(crate) defined_count: usize,
    /// The time stamp of the last event.
    pub(crate) time: Nanos,
    /// Whether the trading day has begun.
    pub(crate) day_has_begun: bool,
    /// The type of the next auction, as ITCH's cross type.
    pub(crate) cross: u8,
    pub(crate) session: u32,
    /// The number of the last message.
    pub(crate) last: u64,
    pub(crate) pending: Blocks,
    limitations: Vec<ItchLimitation>,
}

impl Feed {
    /// Creates an ITCH feed that has not applied any event.
    #[must_use]
    pub fn new(limits: &market::Limits) -> Self {
        Self::with_format(limits, FeedFormat::Itch)
    }

    /// Creates a feed in the given format that has not applied any event.
    #[must_use]
    pub fn with_format(limits: &market::Limits, format: FeedFormat) -> Self {
        Self {
            format,
            market: Market::new(limits),
            calls: Calls::default(),
            listings: Map::default(),
            locates: HashSet::default(),
            final_prices: Map::default(),
            displayed: Map::with_capacity_and_hasher(limits.books.open_orders as usize, FxBuildHasher),
            to_display: Map::default(),
            to_display_in: InstrumentId::default(),
            defined_count: 0,
            time: Nanos(0),
            day_has_begun: false,
            cross: b'O',
            session: 1,
            last: 0,
            pending: Blocks::default(),
            limitations: Vec::new(),
        }
    }

    /// Applies the next event and produces its messages. Candles that are evicted from memory are passed to
    /// `closed`.
    ///
    /// # Errors
    /// The event contradicts earlier ones. The feed cannot continue.
    pub fn apply(
        &mut self,
        event: &Event<'_>,
        closed: &mut dyn FnMut(ClosedCandle),
    ) -> Result<Change, Inconsistent> {
        let header = event.header();
        let data = event.data();
        let old_terms = match data {
            Ok(EventData::Replaced(Replaced { order, .. }) | EventData::Triggered(Triggered { order })) => {
                self.books().order(order.order).map(|(_, order)| order.view.terms)
            }
            _ => None,
        };
        let change = self.market.apply(event, closed)?;
        self.calls.apply(event, self.market.books());
        if header.copied().is_some() {
            return Ok(change);
        }
        // The books have checked that an event which `data` cannot decode is known otherwise, or safe to skip.
        // Single positions are not public, and must not even advance the feed's time.
        let Some(data) = data.ok().filter(|data| !matches!(data, EventData::PositionSettled(_))) else {
            return Ok(change);
        };
        self.advance_to(header.timestamp);
        if let EventData::ContractChanged(changed) = data {
            self.contract_changed(changed);
            return Ok(change);
        }
        self.translate(&data, &change, old_terms);
        if let EventData::MarketChanged(body) = data {
            self.repeat_directory(body.instrument);
        }
        self.display_settled();
        self.print_imbalances();
        Ok(change)
    }

    /// The books, trades and candles that the feed has built from the events.
    #[must_use]
    pub fn market(&self) -> &Market {
        &self.market
    }

    /// The messages that were not sent yet.
    #[must_use]
    pub fn pending_messages(&self) -> &Blocks {
        &self.pending
    }

    /// Removes the messages after they were sent.
    pub fn clear_pending(&mut self) {
        self.pending.clear();
    }

    /// The number of the last message; 0 before the first.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.last
    }

    /// The MoldUDP64 session number. It increases when the cluster may have lost committed history, because
    /// messages already published may then be invalid.
    #[must_use]
    pub fn session(&self) -> u32 {
        self.session
    }

    /// Returns and clears the warnings about values that did not fit ITCH's fields, for the caller to log.
    pub fn take_limitations(&mut self) -> Vec<ItchLimitation> {
        std::mem::take(&mut self.limitations)
    }

    fn books(&self) -> &Books {
        self.market.books()
    }

    /// Sets the time of the next messages, and announces the trading day if they are its first.
    fn advance_to(&mut self, time: Nanos) {
        self.time = time;
        if !std::mem::replace(&mut self.day_has_begun, true) {
            self.emit(0, |head| SystemEvent { head, event: b'O' });
        }
    }

    /// The instrument's locate code; 0 if it has none.
    fn locate(&self, instrument: InstrumentId) -> u16 {
        self.listings.get(&instrument).map_or(0, |listing| listing.locate)
    }

    /// Appends a message and returns its number.
    fn emit<M: Encode>(&mut self, locate: u16, message: impl FnOnce(Head) -> M) -> u64 {
        let message = message(Head::new(locate, self.time));
        self.pending.push_with(|to| message.encode(self.format, to));
        self.last += 1;
        self.last
    }

    fn translate(&mut self, data: &EventData<'_>, change: &Change, old_terms: Option<Terms>) {
        let in_book = matches!(change.touched, Touched::Levels { is: Some(_), .. });
        let data = *data;
        if let EventData::TriggerFollows(_) = data {
            return;
        }
        match data {
            // A limit order triggers through its stop-loss, which moves it to another price or out of the book.
            EventData::Replaced(Replaced { order, .. }) | EventData::Triggered(Triggered { order })
                if matches!(data, EventData::Replaced(_))
                    || old_terms.is_some_and(|old| old.order_type == OrderType::Limit) =>
            {
                let (id, new_terms) = (order.order, order.terms);
                if old_terms.is_some_and(|old_terms| keeps_priority(OrderQueue::Book, &old_terms, &new_terms))
                {
                    self.reduce(id, new_terms.instrument);
                } else {
                    self.replace(id, new_terms.instrument, in_book);
                }
            }
            EventData::Accepted(Accepted { order }) | EventData::Triggered(Triggered { order })
                if in_book =>
            {
                self.display_later(order.order, order.terms.instrument, ReferenceKind::OrderId);
            }
            EventData::Filled(fill) => {
                match fill.liquidity {
                    Liquidity::Maker => self.fill_in_book(fill),
                    Liquidity::Auction => self.fill_in_auction(fill),
                    // ITCH reports each trade once, as an execution of the maker's order.
                    Liquidity::Taker => {}
                }
                if { fill.order.leaves } == Qty(0) {
                    self.to_display.remove(&{ fill.order.order });
                }
            }
            EventData::Cancelled(Cancelled { order, .. }) => {
                self.delete(order.order, order.terms.instrument);
            }
            EventData::Restated(Restated { order }) => self.reduce(order.order, order.terms.instrument),
            EventData::InstrumentDefined(body) => {
                let terms = body.terms;
                let locate = self.next_locate(terms.instrument);
                if let Some(listing) = Listing::new(&terms, locate, self.format, &mut self.limitations) {
                    self.locates.insert(listing.locate);
                    self.emit(listing.locate, |head| listing.directory(head, &terms));
                    self.emit(listing.locate, |head| listing.action(head, terms.phase, None));
                    self.listings.insert(terms.instrument, listing);
                }
            }
            EventData::PhaseChanged(body) => self.phase_changed(body),
            EventData::AuctionUncrossed(body) => self.print_auction(body.instrument, body.price, body.qty),
            // Busts and corrections produce one event per side. Publish only for the buy side.
            EventData::TradeBusted(body) if body.trade.side == Side::Buy => {
                self.print_broken_trade(&body.trade);
            }
            EventData::TradeCorrected(body) if body.trade.side == Side::Buy => {
                let TradeSide { instrument, price, qty, trade, .. } = body.trade;
                self.print_broken_trade(&body.trade);
                self.print_trade(instrument, Side::Buy, price, qty, trade);
            }
            EventData::DayEnded(_) => {
                self.emit(0, |head| SystemEvent { head, event: b'C' });
                self.day_has_begun = false;
            }
            EventData::EpochStarted(body) if body.adopted == AdoptedHistory::MayLack => self.session += 1,
            _ => {}
        }
    }

    /// Republishes an instrument's Stock Directory message, because its lot size may have changed.
    fn repeat_directory(&mut self, instrument: InstrumentId) {
        let terms = self.books().instrument(instrument).map(|found| found.terms);
        if let Some((listing, terms)) = self.listings.get(&instrument).zip(terms) {
            let directory = listing.directory(Head::new(listing.locate, self.time), &terms);
            self.emit(listing.locate, |_| directory);
        }
    }

    /// Reports a trade with quantity that was not displayed.
    fn print_trade(&mut self, instrument: InstrumentId, side: Side, price: Price, qty: Qty, trade: TradeId) {
        let Some(listing) = self.listings.get_mut(&instrument) else { return };
        let Some(price) = listing.price(price, &mut self.limitations) else { return };
        let (locate, stock) = (listing.locate, listing.stock);
        let (mut left, most) = (qty.0, listing.max_number());
        while left > 0 {
            // Split a quantity that is too large for the field across several messages.
            let shares = left.min(most);
            left -= shares;
            self.emit(locate, |head| Trade {
                head,
                reference: 0,
                side: letter(side),
                shares: Number(shares),
                stock,
                price,
                trade: trade.0,
            });
        }
    }

    fn print_broken_trade(&mut self, side: &TradeSide) {
        let trade = side.trade.0;
        if let Some(listing) = self.listings.get(&{ side.instrument }) {
            self.emit(listing.locate, |head| BrokenTrade { head, trade });
        }
    }

    fn print_auction(&mut self, instrument: InstrumentId, price: Price, qty: Qty) {
        // Assign the cross its own match number. Its individual trades keep theirs, so that each can be
        // busted.
        let (trade, cross) = (FIRST_FEED_REFERENCE | (self.last + 1), self.cross);
        let Some(listing) = self.listings.get_mut(&instrument) else { return };
        let Some(price) = listing.price(price, &mut self.limitations) else { return };
        let (locate, stock) = (listing.locate, listing.stock);
        self.emit(locate, |head| CrossTrade { head, shares: qty.0, stock, price, trade, cross });
    }

    fn print_imbalances(&mut self) {
        let changed: Vec<_> = self.calls.changed().collect();
        for (id, call) in changed {
            let Some(listing) = self.listings.get_mut(&id) else { continue };
            // Called only for its side effect: it warns the operator if the price does not fit.
            listing.price(call.price, &mut self.limitations);
            let listing = listing.clone();
            self.emit(listing.locate, |head| listing.imbalance(head, &call));
        }
    }

    fn phase_changed(&mut self, body: &PhaseChanged) {
        let (id, phase, before) = (body.instrument, body.phase, body.before);
        self.cross = match (before, phase) {
            (_, Phase::Closed) => b'C',
            (Phase::Halted, _) => b'H',
            _ => self.calls.ended.map_or(b'O', |call| call.cross),
        };
        let call = self.calls.get(id);
        if let Some(listing) = self.listings.get(&id).cloned() {
            self.emit(listing.locate, |head| listing.action(head, phase, call));
        }
        let is_interrupted = call.is_some() && before == Phase::Continuous;
        if is_interrupted || phase == Phase::ClosingAuction {
            // Display the orders that joined the book with this phase change: those waiting for the auction,
            // or the remainder of the order that triggered the volatility interruption.
            let queue =
                [Side::Buy, Side::Sell].into_iter().flat_map(|side| self.market.books().queue(id, side));
            let orders = queue.map(|order| order.view.order);
            let joined: Vec<_> = orders
                .filter(|order| !self.displayed.contains_key(order) && !self.to_display.contains_key(order))
                .collect();
            joined.into_iter().for_each(|order| self.display_later(order, id, ReferenceKind::Assigned));
        } else if before == Phase::ClosingAuction && phase == Phase::Halted {
            let left: Vec<_> = self.books().waiting(id).map(|order| order.view.order).collect();
            left.into_iter().for_each(|order| self.delete(order, id));
        }
    }
}

/// The letter of a side in ITCH.
fn letter(side: Side) -> u8 {
    match side {
        Side::Buy => b'B',
        Side::Sell => b'S',
    }
}

impl Feed {
    /// Builds a snapshot for late joiners: every instrument with its trading state, and every displayed order
    /// in queue priority. After applying it, a consumer continues with the message after [`Feed::last`].
    #[must_use]
    pub fn snapshot(&self) -> Blocks {
        let mut blocks = Blocks::default();
        let mut write = |message: &dyn Encode| blocks.push_with(|to| message.encode(self.format, to));
        for instrument in self.books().instruments() {
            let id = instrument.terms.instrument;
            let Some(listing) = self.listings.get(&id) else { continue };
            let (head, call) = (Head::new(listing.locate, self.time), self.calls.get(id));
            write(&listing.directory(head, &instrument.terms));
            write(&listing.action(head, instrument.phase(), call));
            if let Some(call) = &call {
                write(&listing.imbalance(head, call));
            }
            if let Some(price) = self.final_prices.get(&id) {
                let (cross, action) = contracts::settlement(head, listing, *price, 0);
                cross.iter().for_each(|cross| write(cross));
                write(&action);
            }
            for side in [Side::Buy, Side::Sell] {
                for order in self.books().queue(id, side) {
                    let Some(shown) = self.displayed.get(&{ order.view.order }) else { continue };
                    let Some(price) = listing.scaled(order.price) else { continue };
                    write(&AddOrder {
                        head,
                        reference: shown.reference,
                        side: letter(side),
                        shares: Number(shown.shares),
                        stock: listing.stock,
                        price,
                    });
                }
            }
        }
        blocks
    }
}
