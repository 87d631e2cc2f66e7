//! The depth feed: trades and the best price levels of every book, in Lockstep's own format
//! (docs/reference/feeds.md).
//!
//! Messages carry absolute values instead of deltas, so a consumer that misses some recovers with the book's
//! next change. Like the ITCH feed, this feed is a pure function of the events.

use crate::Feed;
use crate::blocks::Blocks;
use crate::calls::{PublicCall, moves_market_orders};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, Price};
use hashbrown::HashMap;
use market::{Change, Market, Trade, TradeStatus};
use orders::{Instrument, Touched};
use rustc_hash::FxBuildHasher;
use wire::{Event, Nanos};
use zerocopy::big_endian::{I64, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The number of price levels per side in one message.
pub const LEVELS: usize = 5;

/// A price level.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct Level {
    /// In price units of the instrument.
    pub price: I64,
    /// The displayed quantity.
    pub qty: U64,
    /// The number of orders.
    pub orders: U32,
}

/// `L`: the current state of up to five price levels on each side of a book.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct LevelsMessage {
    /// The message type, `L`.
    pub kind: u8,
    /// 0: levels 1 to 5; 1: levels 6 to 10; and so on.
    pub part: u8,
    /// The number of valid bids.
    pub bids: u8,
    /// The number of valid offers.
    pub offers: u8,
    /// The instrument's number.
    pub instrument: U32,
    /// Nanoseconds since the Unix epoch.
    pub at: U64,
    /// The bid levels, best first.
    pub bid: [Level; LEVELS],
    /// The offer levels, best first.
    pub offer: [Level; LEVELS],
}

/// `T`: a trade that was executed, corrected or busted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct TradeMessage {
    /// The message type, `T`.
    pub kind: u8,
    /// The side of the incoming order: `B` or `S`; blank in an auction.
    pub taker: u8,
    /// `D`: executed; `C`: corrected, with the new values; `X`: busted.
    pub status: u8,
    /// Zero.
    pub reserved: u8,
    /// The instrument's number.
    pub instrument: U32,
    /// When it was executed, in nanoseconds since the Unix epoch.
    pub at: U64,
    /// The trade id.
    pub trade: U64,
    /// In price units of the instrument.
    pub price: I64,
    /// The quantity.
    pub qty: U64,
}

/// `I`: an instrument. Sent when it is defined and when its phase changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct InstrumentMessage {
    /// The message type, `I`.
    pub kind: u8,
    /// 1 closed, 2 pre-open, 3 opening auction, 4 continuous, 5 closing auction, 6 halted.
    pub phase: u8,
    /// The number of decimal places of prices (low four bits) and quantities (high four bits).
    pub decimals: u8,
    /// 1 for a test symbol.
    pub testing: u8,
    /// The instrument's number.
    pub instrument: U32,
    /// Nanoseconds since the Unix epoch.
    pub at: U64,
    /// The symbol, padded with zeros.
    pub symbol: [u8; 16],
    /// Prices are multiples of this, in price units.
    pub tick: I64,
    /// Quantities are multiples of this.
    pub lot: U64,
}

/// `A`: the indicative price and volume of an auction call. Sent when the call begins and whenever it
/// changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct AuctionMessage {
    /// The message type, `A`.
    pub kind: u8,
    /// `O`: opening auction; `C`: closing auction; `H`: auction after a halt or a volatility interruption.
    pub cross: u8,
    /// The reason for the call: 0 regular phase, 1 volatility interruption, 2 price extension, 3 extension
    /// for unfilled market orders.
    pub cause: u8,
    /// How many times the call has been extended.
    pub extensions: u8,
    /// The instrument's number.
    pub instrument: U32,
    /// Nanoseconds since the Unix epoch.
    pub at: U64,
    /// The indicative price; 0 if nothing can be executed.
    pub price: I64,
    /// The quantity that is bid at this price or above.
    pub bid: U64,
    /// The quantity that is offered at this price or below.
    pub offered: U64,
    /// The earliest time at which the call can end, or 0 if none is scheduled.
    pub earliest_end: U64,
}

const _: () = assert!(
    size_of::<AuctionMessage>() == 48
        && size_of::<LevelsMessage>() == 216
        && size_of::<TradeMessage>() == 40
        && size_of::<InstrumentMessage>() == 48
);
const _: () = assert!(size_of::<LevelsMessage>() <= wire::MAX_FRAME_LEN);

/// The depth feed with the levels that it last published.
#[derive(Clone, Debug)]
pub struct DepthFeed {
    parts: usize,
    pub(crate) levels: usize,
    pub(crate) published: HashMap<InstrumentId, Vec<LevelsMessage>, FxBuildHasher>,
    /// The instrument whose book the current command has changed. Its levels are published once the command's
    /// remaining events have been applied.
    pub(crate) changed: Option<InstrumentId>,
    pending: Blocks,
    pub(crate) last: u64,
    pub(crate) at: Nanos,
}

impl DepthFeed {
    /// Creates an empty feed that publishes the best `levels` price levels of each side.
    ///
    /// # Panics
    /// `levels` is 0.
    #[must_use]
    pub fn new(levels: usize) -> Self {
        assert!(levels > 0, "a depth has levels");
        Self {
            parts: levels.div_ceil(LEVELS),
            levels,
            published: HashMap::default(),
            changed: None,
            pending: Blocks::default(),
            last: 0,
            at: Nanos(0),
        }
    }

    /// Produces the messages for an event that the order-by-order feed has already applied.
    pub fn apply(&mut self, event: &Event<'_>, change: &Change, feed: &Feed) {
        let market = feed.market();
        if event.header().copied().is_some() {
            return;
        }
        self.at = event.header().timestamp;
        if let Some(id) = market::removed_contract(event) {
            self.published.remove(&id);
            return;
        }
        // A correction or bust may concern a trade that has already been evicted from memory. Publish it only
        // if rules version 6 or later is active. Doing so for earlier events would change the sequence
        // numbers of all later messages on replay.
        let old_trade =
            || market.change_of_old_trade(event).filter(|_| market.books().market_orders_name_no_price());
        if let Some(trade) = change.trade.or_else(old_trade) {
            self.emit(&trade_message(&trade));
        }
        if moves_market_orders(event) {
            market
                .books()
                .instruments()
                .for_each(|instrument| self.publish_levels(instrument.terms.instrument, market));
        }
        match change.touched {
            Touched::Nothing => {}
            Touched::Levels { instrument, side, was, is } => {
                let behind = |price| self.is_behind(instrument, side, price);
                if !was.into_iter().chain(is).all(behind) {
                    self.changed = Some(instrument);
                }
            }
            Touched::Whole(id) => {
                if let Some(instrument) = market.books().instrument(id) {
                    self.emit(&instrument_message(instrument, self.at));
                }
                self.changed = Some(id);
            }
        }
        if let Some(instrument) = self.changed.filter(|id| market.books().is_settled(*id)) {
            self.changed = None;
            self.publish_levels(instrument, market);
        }
        for (id, call) in feed.calls.changed() {
            self.emit(&auction_message(id, &call, self.at));
        }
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

    /// Builds a snapshot for late joiners: every instrument, its auction call if any, and its last published
    /// levels.
    #[must_use]
    pub fn snapshot(&self, feed: &Feed) -> Blocks {
        let mut blocks = Blocks::default();
        for instrument in feed.instruments() {
            let id = instrument.terms.instrument;
            blocks.push(instrument_message(instrument, self.at).as_bytes());
            if let Some(call) = feed.calls.get(id) {
                blocks.push(auction_message(id, &call, self.at).as_bytes());
            }
            let published = self.published.get(&id);
            published.into_iter().flatten().for_each(|levels| blocks.push(levels.as_bytes()));
        }
        blocks
    }

    /// Whether `price` lies outside the published depth, so that a change there needs no message. This is the
    /// fast path for most orders in a deep book.
    fn is_behind(&self, instrument: InstrumentId, side: Side, price: Price) -> bool {
        let (part, last) = ((self.levels - 1) / LEVELS, (self.levels - 1) % LEVELS);
        let Some(published) = self.published.get(&instrument).and_then(|parts| parts.get(part)) else {
            return false;
        };
        let (levels, count) = match side {
            Side::Buy => (&published.bid, published.bids),
            Side::Sell => (&published.offer, published.offers),
        };
        let edge = levels[last].price.get();
        usize::from(count) > last && if side == Side::Buy { price.0 < edge } else { price.0 > edge }
    }

    /// Publishes the parts of a book that have changed.
    fn publish_levels(&mut self, id: InstrumentId, market: &Market) {
        let levels = |side| {
            let level = |level: orders::LevelView| Level {
                price: level.price.0.into(),
                qty: level.qty.0.into(),
                orders: level.orders.into(),
            };
            market.books().levels(id, side).take(self.levels).map(level)
        };
        let (mut bids, mut offers) = (levels(Side::Buy), levels(Side::Sell));
        let published = self.published.entry(id).or_default();
        for part in 0..self.parts {
            let (bid, bids) = fill(&mut bids);
            let (offer, offers) = fill(&mut offers);
            let now = LevelsMessage {
                kind: b'L',
                part: part as u8,
                bids,
                offers,
                instrument: id.0.into(),
                at: self.at.0.into(),
                bid,
                offer,
            };
            let same = |was: &LevelsMessage| LevelsMessage { at: now.at, ..*was } == now;
            match published.get_mut(part) {
                Some(was) if same(was) => continue,
                Some(was) => *was = now,
                None if bids == 0 && offers == 0 => break,
                None => published.push(now),
            }
            self.pending.push(now.as_bytes());
            self.last += 1;
        }
    }

    fn emit(&mut self, message: &(impl IntoBytes + Immutable)) {
        self.pending.push(message.as_bytes());
        self.last += 1;
    }
}

/// Takes up to `LEVELS` levels from `from` and returns them with their count.
fn fill(from: &mut impl Iterator<Item = Level>) -> ([Level; LEVELS], u8) {
    let mut levels = [Level::default(); LEVELS];
    let mut count = 0;
    for (place, level) in levels.iter_mut().zip(from) {
        *place = level;
        count += 1;
    }
    (levels, count)
}

fn trade_message(trade: &Trade) -> TradeMessage {
    let taker = match trade.taker {
        Some(Side::Buy) => b'B',
        Some(Side::Sell) => b'S',
        None => b' ',
    };
    let status = match trade.standing {
        TradeStatus::Done => b'D',
        TradeStatus::Corrected => b'C',
        TradeStatus::Busted => b'X',
    };
    TradeMessage {
        kind: b'T',
        taker,
        status,
        reserved: 0,
        instrument: trade.instrument.0.into(),
        at: trade.at.0.into(),
        trade: trade.trade.0.into(),
        price: trade.price.0.into(),
        qty: trade.qty.0.into(),
    }
}

fn auction_message(id: InstrumentId, call: &PublicCall, at: Nanos) -> AuctionMessage {
    AuctionMessage {
        kind: b'A',
        cross: call.cross,
        cause: call.cause as u8,
        extensions: call.extensions,
        instrument: id.0.into(),
        at: at.0.into(),
        price: call.price.0.into(),
        bid: call.bid.0.into(),
        offered: call.offered.0.into(),
        earliest_end: call.earliest_end.0.into(),
    }
}

fn instrument_message(instrument: &Instrument, at: Nanos) -> InstrumentMessage {
    let terms = &instrument.terms;
    let mut symbol = [0; 16];
    let text = terms.symbol.as_bytes();
    symbol[..text.len()].copy_from_slice(text);
    InstrumentMessage {
        kind: b'I',
        phase: terms.phase as u8,
        decimals: terms.price_decimals | terms.quantity_decimals() << 4,
        testing: terms.purpose as u8,
        instrument: { terms.instrument }.0.into(),
        at: at.0.into(),
        symbol,
        tick: { terms.tick }.0.into(),
        lot: { terms.lot }.0.into(),
    }
}
