//! After any run of the engine, a consumer of the feed has the engine's books.

use crate::consumer::levels::Levels;
use crate::consumer::{Consumer, Order};
use exchange::Exchange;
use exchange_messages::event::{Liquidity, OrderView};
use exchange_messages::terms::{InstrumentTerms, OrderType, Side};
use exchange_messages::{EventData, ExchangeEvent, InstrumentId, Price, Qty};
use market::{Candle, ClosedCandle, Resolution};
use persist::Reader;
use publisher::{DepthFeed, FIRST_FEED_REFERENCE, Feed};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::pair::{Draw, Generator, OwnedCommand, Pair, WORLD};
use test_exchange::support;
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::command::{AdoptedHistory, CommitStart, EpochStart, LoggerMember, MAX_LOGGERS, RulesVersion};
use wire::event::PublishingEngine;
use wire::{Chain, Epoch, Event, Nanos, NodeId, Rules, Seq, event};

/// The interval, in commands, at which snapshots are compared.
const JOINS_EVERY: usize = 97;

/// The interval, in events, at which both feeds are saved and restored, also in the middle of a command.
const RESTARTS_EVERY: usize = 61;

/// The number of published levels: more than fit one message, and fewer than fit two.
const DEPTH: usize = 7;

/// Both feeds, their consumers, and the trades that the events report.
struct Consumers {
    feed: Feed,
    depths: DepthFeed,
    consumer: Consumer,
    levels: Levels,
    messages: Vec<u8>,
    events: Vec<Vec<u8>>,
    /// Traded quantity by match number, as the feed should report it.
    traded: BTreeMap<u64, u64>,
    auctioned: u64,
    terms: BTreeMap<u32, InstrumentTerms>,
    /// Every trade: instrument, time, price and quantity.
    trades: Vec<(InstrumentId, Nanos, Price, Qty)>,
    /// Candles that were evicted from memory.
    closed: Vec<ClosedCandle>,
    /// Levels with an iceberg whose position differs from the feed.
    displaced: u64,
    /// The number of books that were deeper than the published levels.
    deeper: u64,
}

/// A price as the specification defines it: with four decimals, if it fits.
fn scaled_price(terms: &InstrumentTerms, price: Price) -> Option<u32> {
    let scaled = match terms.price_decimals {
        decimals @ 0..=4 => price.0 * 10_i64.pow(4 - u32::from(decimals)),
        _ => price.0,
    };
    u32::try_from(scaled).ok()
}

impl Consumers {
    fn new() -> Self {
        Self {
            feed: feed(),
            depths: DepthFeed::new(DEPTH),
            consumer: Consumer::default(),
            levels: Levels::default(),
            messages: Vec::new(),
            events: Vec::new(),
            traded: BTreeMap::new(),
            auctioned: 0,
            terms: BTreeMap::new(),
            trades: Vec::new(),
            closed: Vec::new(),
            displaced: 0,
            deeper: 0,
        }
    }

    /// Applies the events of the engine's last command, and returns the feed's messages.
    fn apply_events(&mut self, pair: &Pair) -> Vec<u8> {
        let mut messages = Vec::new();
        for bytes in pair.venue.replica.events() {
            if self.events.len().is_multiple_of(RESTARTS_EVERY) {
                self.take_messages(&mut messages);
                self.restart();
            }
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            let event = Event::read(&bytes).unwrap();
            let change = self.feed.apply(&event, &mut |candle| self.closed.push(candle)).unwrap();
            self.depths.apply(&event, &change, &self.feed);
            if event.header().copied().is_none() && event.compact_transfers().is_none() {
                let data = event.stored().unwrap();
                if let EventData::Filled(fill) = data
                    && { fill.order.terms }.side == Side::Buy
                {
                    let instrument = { fill.order.terms }.instrument;
                    self.trades.push((instrument, event.header().timestamp, fill.last_price, fill.last_qty));
                }
                self.count(&data);
            }
            self.events.push(bytes);
        }
        self.take_messages(&mut messages);
        self.consumer.read(&messages);
        self.messages.extend_from_slice(&messages);
        messages
    }

    fn take_messages(&mut self, to: &mut Vec<u8>) {
        to.extend_from_slice(self.feed.pending_messages().bytes());
        self.feed.clear_pending();
        self.levels.read(self.depths.pending_messages().bytes());
        self.depths.clear_pending();
    }

    /// Goes on with feeds that have only the checkpoint of these.
    fn restart(&mut self) {
        let mut state = Vec::new();
        self.feed.save(&mut state);
        self.depths.save(&mut state);
        let mut from = Reader::new(&state);
        (self.feed, self.depths) = (feed(), DepthFeed::new(DEPTH));
        self.feed.restore(&mut from).unwrap();
        self.depths.restore(&mut from).unwrap();
        from.finish().unwrap();
    }

    fn count(&mut self, data: &EventData<'_>) {
        match data {
            EventData::InstrumentDefined(body) => {
                self.terms.insert({ body.terms.instrument }.0, body.terms);
            }
            EventData::Filled(fill) if fill.liquidity == Liquidity::Maker => {
                let terms = &self.terms[&{ fill.order.terms.instrument }.0];
                if scaled_price(terms, fill.last_price).is_some() {
                    self.traded.insert({ fill.trade }.0, { fill.last_qty }.0);
                }
            }
            EventData::AuctionUncrossed(body)
                if scaled_price(&self.terms[&{ body.instrument }.0], body.price).is_some() =>
            {
                self.auctioned += { body.qty }.0;
            }
            EventData::TradeBusted(body) => {
                self.traded.remove(&{ body.trade.trade }.0);
            }
            EventData::TradeCorrected(body)
                if scaled_price(&self.terms[&{ body.trade.instrument }.0], body.trade.price).is_some() =>
            {
                self.traded.insert({ body.trade.trade }.0, { body.trade.qty }.0);
            }
            _ => {}
        }
    }

    /// Checks that every displayed order has the position and quantity that it has in the engine.
    fn compare(&mut self, engine: &Exchange) -> Result<(), String> {
        for known in engine.instruments() {
            let terms = &known.terms;
            let symbol = terms.symbol.to_string();
            let locate =
                self.consumer.symbols.iter().find(|(_, stock)| **stock == symbol).map(|(locate, _)| *locate);
            let locate = locate.ok_or(format!("{symbol} is not in the directory"))?;
            let book = engine.book(terms.instrument).unwrap();
            for side in [Side::Buy, Side::Sell] {
                let best =
                    book.levels(side).take(DEPTH).map(|level| (level.price.0, level.qty.0, level.orders));
                let (best, received) =
                    (best.collect::<Vec<_>>(), self.levels.side({ terms.instrument }.0, side == Side::Buy));
                self.deeper += u64::from(book.depth(side) > DEPTH);
                if best != received {
                    return Err(format!("{symbol}, {side:?}: received {received:?} instead of {best:?}"));
                }
                let mut shows = self.consumer.queue(locate, side == Side::Buy);
                let orders: Vec<OrderView> = book.queue(side).collect();
                for level in book.levels(side) {
                    let Some(price) = scaled_price(terms, level.price) else { continue };
                    let at = |order: &&OrderView| match { order.terms }.order_type {
                        OrderType::Limit | OrderType::StopLimit => level.price == { { order.terms }.price },
                        _ => false,
                    };
                    let visible: Vec<&OrderView> = orders.iter().filter(at).collect();
                    let (here, behind) = shows.split_at_checked(visible.len()).unwrap_or((shows, &[]));
                    shows = behind;
                    let unpriced =
                        orders.iter().filter(|order| !at(order) && { { order.terms }.price } == Price(0));
                    // Orders without a price form a level at the edge of the book and are not displayed.
                    let edge = unpriced.count() > 0;
                    self.displaced += compare_level(here, &visible, price, (!edge).then_some(level.qty))
                        .map_err(|why| format!("{symbol}, {side:?} at {price}: {why}\nreceived {here:?}\nthe engine has {visible:?}"))?;
                }
                if !shows.is_empty() {
                    return Err(format!("{symbol}, {side:?}: the engine does not have {shows:?}"));
                }
            }
        }
        Ok(())
    }
}

/// Checks every candle, in memory or evicted, against the trades of its interval.
fn check_candles(consumers: &Consumers) {
    for (id, resolution) in
        (1..=4).flat_map(|id| Resolution::ALL.map(|resolution| (InstrumentId(id), resolution)))
    {
        let trades: Vec<_> = consumers.trades.iter().filter(|trade| trade.0 == id).collect();
        let naive =
            trades.chunk_by(|one, other| resolution.begin(one.1) == resolution.begin(other.1)).map(|chunk| {
                Candle {
                    begin: resolution.begin(chunk[0].1),
                    open: chunk[0].2,
                    high: chunk.iter().map(|trade| trade.2).max().unwrap(),
                    low: chunk.iter().map(|trade| trade.2).min().unwrap(),
                    close: chunk[chunk.len() - 1].2,
                    volume: Qty(chunk.iter().map(|trade| trade.3.0).sum()),
                    trades: chunk.len() as u64,
                }
            });
        let closed = consumers
            .closed
            .iter()
            .filter(|closed| (closed.instrument, closed.resolution) == (id, resolution));
        let young = consumers.feed.market().candles().of(id, resolution).copied();
        let all: Vec<Candle> = closed.map(|closed| closed.candle).chain(young).collect();
        assert!(!all.is_empty() && all == naive.collect::<Vec<_>>(), "{id} {resolution}");
    }
}

/// Compares a level order by order. Returns 1 if an iceberg has another position.
fn compare_level(
    received: &[Order],
    orders: &[&OrderView],
    price: u32,
    shown: Option<Qty>,
) -> Result<u64, String> {
    let most = u64::from(u32::MAX);
    let fits = |received: &Order, order: &OrderView| {
        let (display, leaves) = ({ order.terms }.display.0, { order.leaves }.0);
        let exact = display == 0 && leaves <= most;
        let shares = u64::from(received.shares);
        let named = received.reference == { order.order }.0 || received.reference >= FIRST_FEED_REFERENCE;
        named && received.price == price && if exact { shares == leaves } else { shares <= leaves }
    };
    if received.len() != orders.len() {
        return Err("another number of orders".into());
    }
    let sum: u64 = received.iter().map(|order| u64::from(order.shares)).sum();
    if shown.is_some_and(|shown| shown.0 <= most && shown.0 != sum) {
        return Err(format!("{sum} show where {shown:?} do"));
    }
    if received.iter().zip(orders).all(|(received, order)| fits(received, order)) {
        return Ok(0);
    }
    // An iceberg that was partly filled in an auction keeps its priority. No message can express that if it
    // displays more than before.
    let mut rest = received.iter();
    let plain = orders.iter().filter(|order| { { order.terms }.display } == Qty(0));
    let in_order = plain.clone().all(|order| rest.any(|received| fits(received, order)));
    if in_order && plain.count() < orders.len() {
        Ok(1)
    } else {
        Err("other orders, or in another order".into())
    }
}

fn feed() -> Feed {
    let books = orders::Limits {
        open_orders: WORLD.resting_orders + 1,
        levels: 1 << 10,
        instruments: 8,
        ..orders::Limits::default()
    };
    Feed::new(&market::Limits { books, trades: 64, candles: 8 })
}

/// Checks that an incoming order is displayed only when it rests: the same command sends no further message
/// about it.
fn check_entries(command: &OwnedCommand, events: &[Vec<u8>], messages: &[u8]) {
    let triggered =
        |bytes: &Vec<u8>| matches!(Event::read(bytes).unwrap().stored(), Ok(EventData::Triggered(_)));
    if !matches!(command, OwnedCommand::NewOrder(_) | OwnedCommand::ReplaceOrder(_))
        || events.iter().any(triggered)
    {
        return;
    }
    let mut added = Vec::new();
    for message in itchy::MessageStream::from_reader(messages) {
        use itchy::Body::*;
        match message.unwrap().body {
            AddOrder(add) => added.push(add.reference),
            OrderExecuted { reference, .. }
            | OrderCancelled { reference, .. }
            | DeleteOrder { reference } => {
                assert!(!added.contains(&reference), "{reference} was shown too early: {command:?}");
            }
            _ => {}
        }
    }
}

#[test]
fn after_every_command_a_consumer_of_the_feed_has_the_engines_books() {
    let (seed, commands) = (20_261_219, 100_000);
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = Pair::new(WORLD, None);
    let mut generator = Generator::under(Rules(1));
    let mut consumers = Consumers::new();
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).unwrap();
        consumers.apply_events(&pair);
    }
    for at in 0..commands {
        if let Some(rules) = [(30_000, Rules(2)), (60_000, exchange::RULES)]
            .into_iter()
            .find_map(|(from, rules)| (at == from).then_some(rules))
        {
            pair.apply(GATEWAY, INCARNATION, &RulesVersion { rules, reserved: [0; 4] }.into()).unwrap();
            consumers.apply_events(&pair);
            generator.go_on_under(rules);
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        let step = generator.draw(&mut pair, draw);
        pair.apply(step.source, step.incarnation, &step.command).unwrap();
        let before = consumers.events.len();
        let messages = consumers.apply_events(&pair);
        check_entries(&step.command, &consumers.events[before..], &messages);
        let verdict = consumers.compare(pair.venue.replica.machine());
        verdict.unwrap_or_else(|why| panic!("seed {seed}, command {at}: {:?}\n{why}", step.command));
        if at % JOINS_EVERY == 0 {
            let mut late = Consumer::default();
            late.read(consumers.feed.snapshot().bytes());
            late.assert_equals(&consumers.consumer);
            let mut late = Levels::default();
            late.trades.clone_from(&consumers.levels.trades);
            late.read(consumers.depths.snapshot(&consumers.feed).bytes());
            assert_eq!(late, consumers.levels);
        }
    }
    let seen = &consumers.consumer.seen;
    for kind in "SRHAECXDUPQBI".chars() {
        assert!(
            seen.get(&kind).is_some_and(|count| *count > 0),
            "no message of type {kind} was sent: {seen:?}"
        );
    }
    let printed = |own: bool| {
        let of = consumers
            .consumer
            .printed
            .iter()
            .filter(move |(trade, _)| (**trade >= FIRST_FEED_REFERENCE) == own);
        of.map(|(trade, qty)| (*trade, *qty)).collect::<BTreeMap<_, _>>()
    };
    assert_eq!(printed(false), consumers.traded, "every trade is printed once, with all of its quantity");
    assert_eq!(printed(true).values().sum::<u64>(), consumers.auctioned);
    assert!(
        consumers.displaced < commands as u64 / 100,
        "{} levels had an iceberg elsewhere",
        consumers.displaced
    );
    assert!(consumers.deeper > 1_000, "{} books were deeper than what is told", consumers.deeper);
    check_candles(&consumers);

    let mut again = feed();
    for bytes in &consumers.events {
        again.apply(&Event::read(bytes).unwrap(), &mut |_| {}).unwrap();
    }
    assert_eq!(again.last(), consumers.feed.last());
    assert!(again.pending_messages().bytes() == consumers.messages, "another publisher sends the same bytes");
}

#[test]
fn a_new_session_begins_only_when_acknowledged_history_was_given_up() {
    let (mut venue, mut feed) = (support::TestVenue::blank(support::LIMITS), feed());
    let mut apply_events = |venue: &support::TestVenue| {
        for bytes in venue.replica.events() {
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            feed.apply(&Event::read(&bytes).unwrap(), &mut |_| {}).unwrap();
        }
        feed.session()
    };
    venue.send(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
    apply_events(&venue);
    for (adopted, session) in [
        (AdoptedHistory::Whole, 1),
        (AdoptedHistory::MayLack, 2),
        (AdoptedHistory::Whole, 2),
        (AdoptedHistory::MayLack, 3),
    ] {
        venue.send(&EpochStart {
            parent_epoch: Epoch(0),
            sequencer: NodeId(1),
            logger_count: 0,
            parent_seq: Seq(0),
            parent_chain: Chain(0),
            nonce: 0,
            cluster: 0,
            loggers: [LoggerMember::default(); MAX_LOGGERS],
            opening: CommitStart::AtStart,
            adopted,
            reserved: [0; 6],
        });
        assert_eq!(apply_events(&venue), session);
    }
}
