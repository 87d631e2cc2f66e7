//! A consumer of the feed that shares no code with the publisher. It reads messages with a third-party parser
//! and rebuilds the books as the specification says.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    reason = "helpers of tests: what goes wrong here shall fail the test"
)]

pub mod levels;

use itchy::{Body, Message, MessageStream, Side};
use std::collections::BTreeMap;

/// A displayed order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Order {
    pub reference: u64,
    pub shares: u32,
    pub price: u32,
}

/// The orders of one side of an instrument, in matching order.
type Queue = Vec<Order>;

/// The state of the consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consumer {
    /// By locate code and side.
    queues: BTreeMap<(u16, bool), Queue>,
    places: BTreeMap<u64, (u16, bool)>,
    pub symbols: BTreeMap<u16, String>,
    pub phases: BTreeMap<u16, String>,
    /// The last imbalance indicator of each running call: price, paired quantity, imbalance, its direction and the cross type.
    pub imbalances: BTreeMap<u16, (u32, u64, u64, String)>,
    /// The final prices of contracts.
    pub final_prices: BTreeMap<u16, u32>,
    /// The type of the last auction.
    pub cross: String,
    /// Traded quantity by match number, without broken trades.
    pub printed: BTreeMap<u64, u64>,
    /// The largest execution in each trade of an auction.
    pub auction_trades: BTreeMap<u64, u32>,
    /// The number of messages of each type.
    pub seen: BTreeMap<char, u64>,
}

impl Consumer {
    /// Applies messages, each behind its length.
    pub fn read(&mut self, blocks: &[u8]) {
        for message in MessageStream::from_reader(blocks) {
            self.take(&message.expect("the parser knows every message"));
        }
    }

    /// The orders of a side in matching order.
    pub fn queue(&self, locate: u16, buy: bool) -> &[Order] {
        self.queues.get(&(locate, buy)).map_or(&[], Vec::as_slice)
    }

    pub fn take(&mut self, message: &Message) {
        *self.seen.entry(char::from(message.tag)).or_default() += 1;
        let locate = message.stock_locate;
        match &message.body {
            Body::AddOrder(add) => {
                let order = Order { reference: add.reference, shares: add.shares, price: add.price.raw() };
                self.add(locate, add.side == Side::Buy, order);
            }
            Body::OrderExecuted { reference, executed, match_number } => {
                self.lessen(*reference, *executed);
                *self.printed.entry(*match_number).or_default() += u64::from(*executed);
            }
            Body::OrderExecutedWithPrice { reference, executed, printable, match_number, .. } => {
                let largest = self.auction_trades.entry(*match_number).or_default();
                *largest = (*largest).max(*executed);
                assert!(!printable, "the volume of an auction is told as a whole");
                self.lessen(*reference, *executed);
            }
            Body::OrderCancelled { reference, cancelled } => self.lessen(*reference, *cancelled),
            Body::DeleteOrder { reference } => {
                self.remove(*reference);
            }
            Body::ReplaceOrder(replace) => {
                let (locate, buy) = self.remove(replace.old_reference);
                let order = Order {
                    reference: replace.new_reference,
                    shares: replace.shares,
                    price: replace.price.raw(),
                };
                self.add(locate, buy, order);
            }
            Body::NonCrossTrade(trade) => {
                *self.printed.entry(trade.match_number).or_default() += u64::from(trade.shares);
            }
            Body::CrossTrade(cross) if cross.shares == 0 => {
                self.final_prices.insert(locate, cross.cross_price.raw());
            }
            Body::CrossTrade(cross) => {
                *self.printed.entry(cross.match_number).or_default() += cross.shares;
                self.cross = format!("{:?}", cross.cross_type);
            }
            Body::BrokenTrade { match_number } => {
                self.printed.remove(match_number);
            }
            Body::StockDirectory(directory) => {
                let symbol = directory.stock.trim_end().to_owned();
                // The message is repeated when an operator changes the instrument's market.
                assert_eq!(*self.symbols.entry(locate).or_insert(symbol.clone()), symbol);
            }
            Body::Imbalance(it) => {
                assert!(it.far_price == it.near_price && it.near_price == it.current_ref_price, "{it:?}");
                let kind = format!("{:?} {:?}", it.imbalance_direction, it.cross_type);
                self.imbalances
                    .insert(locate, (it.near_price.raw(), it.paired_shares, it.imbalance_shares, kind));
            }
            Body::TradingAction { reason, trading_state, .. } => {
                if *trading_state != itchy::TradingState::QuotationOnly {
                    self.imbalances.remove(&locate);
                }
                if reason.as_str() == "RMVD" {
                    self.symbols.remove(&locate);
                    self.phases.remove(&locate);
                    self.final_prices.remove(&locate);
                } else {
                    self.phases.insert(locate, reason.to_string());
                }
            }
            Body::SystemEvent { .. } => {}
            other => panic!("no such message is specified: {other:?}"),
        }
    }

    fn add(&mut self, locate: u16, buy: bool, order: Order) {
        assert!(order.shares > 0, "{order:?} shows nothing");
        assert!(self.places.insert(order.reference, (locate, buy)).is_none(), "{order:?} was there before");
        let queue = self.queues.entry((locate, buy)).or_default();
        // Behind all orders of the same or a better price.
        let better =
            |other: &Order| if buy { other.price >= order.price } else { other.price <= order.price };
        let at = queue.partition_point(better);
        queue.insert(at, order);
    }

    fn remove(&mut self, reference: u64) -> (u16, bool) {
        let place = self.places.remove(&reference).unwrap_or_else(|| panic!("{reference} does not show"));
        self.queues.get_mut(&place).unwrap().retain(|order| order.reference != reference);
        place
    }

    fn lessen(&mut self, reference: u64, by: u32) {
        let place = *self.places.get(&reference).unwrap_or_else(|| panic!("{reference} does not show"));
        let queue = self.queues.get_mut(&place).unwrap();
        let order = queue.iter_mut().find(|order| order.reference == reference).unwrap();
        assert!(by > 0 && by <= order.shares, "{by} of {order:?}");
        order.shares -= by;
        if order.shares == 0 {
            self.remove(reference);
        }
    }
}

impl Consumer {
    /// Asserts that both consumers have the same instruments, phases and queues.
    pub fn assert_equals(&self, other: &Self) {
        assert_eq!(self.symbols, other.symbols);
        assert_eq!(self.phases, other.phases);
        assert_eq!(self.imbalances, other.imbalances);
        assert_eq!(self.final_prices, other.final_prices);
        assert_eq!(self.places, other.places);
        for place in self.places.values() {
            assert_eq!(self.queues.get(place), other.queues.get(place), "of {place:?}");
        }
    }
}
