//! What a market maker relies on, whatever the rulebook says: an auction is what market data has shown, and no trade leaves a corridor
//! without warning. Money is so short that many market buys cannot pay.

use exchange_messages::auction::{Call, CallReason, Corridor, PriceControls};
use exchange_messages::command::MassQuote;
use exchange_messages::command::*;
use exchange_messages::event::{CancelReason, Liquidity};
use exchange_messages::quotes::{EntryName, Protection, QuoteAction, QuoteEntry, QuoteSide};
use exchange_messages::terms::*;
use exchange_messages::{AttachmentKind, CommandKind, EventData, ExchangeEvent, Price, Qty};
use orders::Books;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::support::*;
use wire::command::*;
use wire::{AttachmentBuffer, Event, MAX_FRAME_LEN, Nanos};
use zerocopy::IntoBytes;

/// In percent.
const STATIC: i64 = 6;
const DYNAMIC: i64 = 2;
const AUCTION: i64 = 3;
const FIRST_PRICE: i64 = 2_000;

/// A market, and what its events have shown so far.
struct Market {
    venue: TestVenue,
    books: Books,
    last_price: i64,
    auction_price: i64,
    is_extended: bool,
    /// 0 outside of a call.
    call_ends: Nanos,
    seen: BTreeMap<&'static str, u32>,
}

fn is_within(price: i64, percent: i64, reference: i64) -> bool {
    (price - reference).abs() * 100 <= reference * percent
}

impl Market {
    fn new() -> Self {
        let limits = orders::Limits {
            open_orders: 1_000,
            done_orders: 10,
            executions: 10,
            levels: 1_000,
            instruments: 8,
            sessions: 8,
        };
        let (venue, books, seen) = (TestVenue::blank(LIMITS), Books::new(&limits), BTreeMap::new());
        let mut this = Self {
            venue,
            books,
            last_price: FIRST_PRICE,
            auction_price: FIRST_PRICE,
            is_extended: false,
            call_ends: Nanos(0),
            seen,
        };
        this.send(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        this.send(&DefineCurrency {
            currency: EUR,
            decimals: 4,
            reserved: [0; 5],
            code: exchange_messages::CurrencyCode::new(b"EUR").unwrap(),
        });
        let mut definition = define(ACME, b"ACME");
        let mut terms = definition.terms;
        funds(&mut terms);
        (terms.tick, terms.lot, terms.bands.reference) = (Price(1), Qty(1), Price(FIRST_PRICE));
        definition.terms = terms;
        let corridor = |percent: i64| Corridor(100 * percent as u16);
        let controls = PriceControls {
            static_corridor: corridor(STATIC),
            dynamic_corridor: corridor(DYNAMIC),
            auction_corridor: corridor(AUCTION),
            extensions: 1,
            interruption_ms: 1_000,
            extension_ms: 500,
            ..PriceControls::default()
        };
        this.venue.send_with(&definition, &controls);
        this.follow();
        for (session, participant, account, name) in [(ALICE, HOUSE, SAVINGS, b"A"), (BOB, BANK, VAULT, b"B")]
        {
            this.send(&DefineParticipant {
                participant,
                reserved: [0; 4],
                name: exchange_messages::ParticipantName::new(name).unwrap(),
            });
            this.send(&DefineAccount { account, participant });
            this.send(&AssignSession { session, participant });
            this.send(&logon(session));
            this.venue.shares(account, Transfer::Deposit, 10_000);
            this.follow();
        }
        this
    }

    fn send(&mut self, command: &impl wire::CommandBody) {
        self.venue.send(command);
        self.follow();
    }

    fn wait(&mut self, ms: u64) {
        self.venue.log.now.0 += Nanos::from_millis(ms).0;
        self.send(&Tick {});
    }

    fn shown(&self) -> Option<(Price, Qty)> {
        self.books.indicative(ACME).map(|shown| (shown.price, shown.matched()))
    }

    /// Checks the events of the last command.
    fn follow(&mut self) {
        let (mut shown, mut reference) = (self.shown(), self.last_price);
        let (mut uncrossed, mut has_ended) = (None, false);
        for bytes in self.venue.replica.events() {
            let mut bytes = bytes.to_vec();
            wire::event::set_publisher(&mut bytes, wire::event::PublishingEngine::default());
            let event = Event::read(&bytes).unwrap();
            let mut see = |what| *self.seen.entry(what).or_default() += 1;
            match event.stored().unwrap() {
                EventData::PhaseChanged(_) => match event.attachments().value::<Call>() {
                    Some(call) => {
                        (self.is_extended, self.call_ends) =
                            (call.reason != CallReason::VolatilityInterruption, call.ends);
                    }
                    None => (has_ended, self.call_ends) = (true, Nanos(0)),
                },
                EventData::AuctionUncrossed(auction) => {
                    let price = { auction.price }.0;
                    assert!(
                        self.is_extended || is_within(price, AUCTION, reference),
                        "{auction:?} after {reference}"
                    );
                    see(if is_within(price, AUCTION, reference) {
                        "auction"
                    } else {
                        "auction after an extension"
                    });
                    (uncrossed, reference, self.auction_price) =
                        (Some((auction.price, auction.qty)), price, price);
                }
                EventData::Filled(fill) => {
                    let price = { fill.last_price }.0;
                    let is_orderly =
                        is_within(price, DYNAMIC, reference) && is_within(price, STATIC, self.auction_price);
                    assert!(
                        is_orderly,
                        "{fill:?} after {reference} and an auction at {}",
                        self.auction_price
                    );
                    see(if fill.liquidity == Liquidity::Auction {
                        "auction fill"
                    } else {
                        "continuous fill"
                    });
                    self.last_price = price;
                }
                EventData::Cancelled(gone)
                    if has_ended && uncrossed.is_none() && gone.reason == CancelReason::NoLiquidity =>
                {
                    see("market order left out");
                }
                _ => {}
            }
            self.books.apply(&event).unwrap();
            // A command that ends an auction first reports what is left of a large mass cancel.
            if !has_ended
                && matches!(event.stored(), Ok(EventData::Cancelled(gone)) if gone.reason == CancelReason::MassCancel)
            {
                shown = self.shown();
            }
        }
        if has_ended {
            assert_eq!(uncrossed, shown, "the auction is what was shown last");
        }
    }

    fn quote(
        &mut self,
        session: wire::SessionId,
        account: exchange_messages::AccountId,
        entries: &[QuoteEntry],
    ) {
        let command = MassQuote {
            session,
            client_seq: 2,
            id: cl_ord_id("q"),
            account,
            protection: Protection::default(),
            action: QuoteAction::Quote,
            self_trade: SelfTrade::Allow,
            post_only: PostOnly::No,
            resets_protection: false,
            is_quiet: false,
            reserved: [0; 3],
        };
        let (mut bytes, mut attached) = ([0; MAX_FRAME_LEN], AttachmentBuffer::default());
        let origin = Log::origin(GATEWAY, INCARNATION);
        let length =
            wire::frame::write_body(&mut bytes, origin, CommandKind::MassQuote as u8, command.as_bytes());
        let mut bytes = bytes[..length].to_vec();
        attached.add_bytes(AttachmentKind::QuoteEntries, entries.as_bytes());
        wire::frame::attach(&mut bytes, attached.get());
        let frame = self.venue.log.stamp_frame(bytes);
        self.venue.apply(&frame);
        self.follow();
    }

    fn step(&mut self, random: &mut SmallRng, id: &str) {
        let (session, account) = if random.random() { (ALICE, SAVINGS) } else { (BOB, VAULT) };
        let side = if random.random() { Side::Buy } else { Side::Sell };
        let (near, qty) = (self.last_price, random.random_range(1..20));
        let price = (near + near * random.random_range(-60..=60) / 1_000).max(1);
        let plain = for_account(account, order(session, id, side, qty, price));
        match random.random_range(0..20) {
            0..9 => self.send(&plain),
            9..13 => self.send(&with_terms(plain, |terms| {
                (terms.order_type, terms.price) = (OrderType::Market, Price(0));
            })),
            13 => self.send(&with_terms(plain, |terms| {
                (terms.order_type, terms.stop_price) = (OrderType::StopLimit, Price(price));
            })),
            14 => {
                // Each entry is a step within the corridor.
                let entry = |step: i64| {
                    let quote = QuoteSide { price: Price(near + near * step * 15 / 1_000), qty: Qty(qty) };
                    let name = EntryName { id: cl_ord_id("e"), instrument: ACME, ..EntryName::default() };
                    QuoteEntry { name, bid: quote, ..QuoteEntry::default() }
                };
                self.quote(session, account, &[1, 2, 3].map(entry));
            }
            15 => self.send(&mass_cancel(session, id, MassScope::Session)),
            16 | 17 => {
                // About what some shares cost, with the fee.
                let (wanted, available) =
                    (i128::from(near) * i128::from(qty) * 104, self.venue.cash(account).0);
                let direction = if wanted > available { Transfer::Deposit } else { Transfer::Withdrawal };
                // Market data shows the effect within 100 ms, and a call must not end sooner.
                if self.venue.log.now.0 + Nanos::from_millis(101).0 < self.call_ends.0
                    || self.call_ends == Nanos(0)
                {
                    self.venue.money(account, direction, (wanted - available).abs());
                    self.follow();
                    self.wait(100);
                }
            }
            _ => self.wait(300),
        }
    }
}

#[test]
fn an_auction_is_what_was_indicated_and_no_trade_leaves_a_corridor_without_warning() {
    let mut seen = BTreeMap::<_, u32>::new();
    for seed in 0..150 {
        let (mut market, mut random) = (Market::new(), SmallRng::seed_from_u64(seed));
        (0..400).for_each(|nth| market.step(&mut random, &format!("o{nth}")));
        market.seen.into_iter().for_each(|(what, times)| *seen.entry(what).or_default() += times);
    }
    assert!(seen.len() == 5 && seen.values().all(|times| *times > 30), "{seen:?}");
}
