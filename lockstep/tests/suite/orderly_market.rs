//! What members and regulators expect of any market, whatever its rulebook says. Random days are traded under the settings of
//! `lockstep init`, and with none; an observer judges them by the events alone.

use exchange_config::ExchangeConfiguration as _;
use exchange_messages::attachment::Amount;
use exchange_messages::command::*;
use exchange_messages::event::Liquidity;
use exchange_messages::terms::*;
use exchange_messages::{AccountId, ClOrdId, CurrencyId, InstrumentId, Money, OrderId, Price, Qty};
use node::Configuration;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::process::Command;
use test_exchange::support::{
    self, ACME, CALENDAR, GATEWAY, INCARNATION, LIMITS, Log, OwnedEvent, SentEvent, TestVenue,
};
use wire::command::*;
use wire::frame::{self};
use wire::{Nanos, SessionId};

/// AMZN has the number of the test venue's instrument, four price decimals, and a tick of one cent.
const CENT: i64 = 100;
/// Millionths of a dollar in a price unit.
const UNIT: i128 = 100;
const TAKER_FEE_PPM: i128 = 50;

/// The file of `lockstep init`, without the lines that begin with these words.
fn configuration(without: &[&str]) -> Configuration {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cluster.toml");
    let init =
        Command::new(env!("CARGO_BIN_EXE_lockstep")).args(["init", "--config"]).arg(&path).output().unwrap();
    assert!(init.status.success(), "{init:?}");
    let text = std::fs::read_to_string(&path).unwrap();
    let kept: Vec<_> = text.lines().filter(|line| !without.iter().any(|key| line.starts_with(key))).collect();
    Configuration::parse(&path, &kept.join("\n")).unwrap()
}

fn found(configuration: &Configuration) -> TestVenue {
    let mut venue = TestVenue::empty(LIMITS);
    for command in configuration.venue().founding() {
        let mut buffer = [0; wire::MAX_FRAME_LEN];
        let length = command.write(&mut buffer, Log::origin(CALENDAR.0, CALENDAR.1));
        let mut bytes = buffer[..length].to_vec();
        frame::attach(&mut bytes, configuration.venue().founding_attachments(&command).get());
        let bytes = venue.log.stamp_frame(bytes);
        venue.apply(&bytes);
    }
    for session in [1, 2] {
        venue.send(&support::logon(SessionId(session)));
    }
    venue
}

/// What follows from the events.
#[derive(Default)]
struct Observer {
    /// The dynamic and the static corridor in percent.
    corridors: (i64, i64),
    /// The last price, or the configured reference price; 0 for none.
    reference: i64,
    last_auction: i64,
    phase: Option<Phase>,
    open: BTreeMap<OrderId, (SessionId, exchange_messages::event::OrderView)>,
    counts: BTreeMap<&'static str, u32>,
}

impl Observer {
    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// Judges the events of one command. `request` is the ClOrdID of a client's request.
    fn judge(&mut self, events: &[SentEvent], request: Option<ClOrdId>) {
        let (mut before, mut answers) = (self.reference, Vec::new());
        for event in events {
            let order = match event.body {
                OwnedEvent::Rejected(b) => {
                    answers.push(b.order.cl_ord_id);
                    continue;
                }
                OwnedEvent::CancelRejected(b) => {
                    answers.push(b.request);
                    continue;
                }
                OwnedEvent::Accepted(b) => {
                    answers.push(b.order.cl_ord_id);
                    assert!(self.open.insert(b.order.order, (event.session, b.order)).is_none());
                    continue;
                }
                OwnedEvent::PhaseChanged(b) if { b.instrument } == ACME => {
                    if (b.before, b.phase) == (Phase::Continuous, Phase::OpeningAuction) {
                        self.count("interruptions");
                    }
                    self.phase = Some(b.phase);
                    continue;
                }
                OwnedEvent::AuctionUncrossed(b) => {
                    self.judge_auction({ b.price }.0);
                    before = self.last_auction;
                    continue;
                }
                OwnedEvent::Filled(b) => {
                    self.reference = { b.last_price }.0;
                    if b.liquidity != Liquidity::Auction {
                        self.judge_trade(before);
                    }
                    b.order
                }
                OwnedEvent::Cancelled(b) => {
                    answers.extend(Some(b.request).filter(|request| !request.is_empty()));
                    b.order
                }
                OwnedEvent::Replaced(b) => {
                    answers.push(b.order.cl_ord_id);
                    b.order
                }
                OwnedEvent::Triggered(b) => b.order,
                _ => continue,
            };
            assert!(
                self.open.remove(&{ order.order }).is_some(),
                "nothing follows an order's final report: {event:?}"
            );
            if { order.leaves } > Qty(0) {
                self.open.insert(order.order, (event.session, order));
            }
        }
        assert_eq!(answers, Vec::from_iter(request), "a request has exactly one answer");
    }

    fn judge_auction(&mut self, price: i64) {
        let limits = self.open.values().map(|(_, order)| { order.terms.price }.0);
        let named: Vec<i64> = limits.chain([self.reference]).filter(|price| *price != 0).collect();
        assert!(
            named.iter().any(|low| *low <= price) && named.iter().any(|high| *high >= price),
            "an auction at {price} is outside the limits and the reference price: {named:?}"
        );
        self.last_auction = price;
        self.count("auctions");
    }

    fn judge_trade(&mut self, before: i64) {
        self.count("fills");
        let (near, wide) = self.corridors;
        for (centre, percent) in [(before, near), (self.last_auction, wide)] {
            let price = self.reference;
            assert!(
                centre == 0 || (price - centre).abs() * 100 <= centre * percent,
                "{price} is more than {percent} % from {centre}"
            );
        }
    }
}

struct Day {
    venue: TestVenue,
    observer: Observer,
    random: SmallRng,
    requests: u32,
}

impl Day {
    fn id(&mut self) -> ClOrdId {
        self.requests += 1;
        support::cl_ord_id(&self.requests.to_string())
    }

    /// A price near the last one, now and then far from it.
    fn price(&mut self) -> Price {
        let centre = if self.observer.reference == 0 { 200_000 } else { self.observer.reference };
        let per_mille = if self.random.random_ratio(1, 6) { 180 } else { 25 };
        Price(
            (centre + centre * self.random.random_range(-per_mille..=per_mille) / 1_000).max(CENT) / CENT
                * CENT,
        )
    }

    fn order(&mut self, terms: Terms, member: u32) -> NewOrder {
        NewOrder {
            session: SessionId(member),
            client_seq: 2,
            terms,
            cl_ord_id: self.id(),
            account: AccountId(member),
        }
    }

    fn request(&mut self) {
        let open: Vec<_> = self.observer.open.values().copied().collect();
        let target = open
            .choose(&mut self.random)
            .copied()
            .filter(|_| self.random.random_ratio(open.len().min(40) as u32, 50));
        let (events, id) = if let Some((session, order)) = target {
            let (cl_ord_id, orig_cl_ord_id, Terms { instrument, side, .. }) =
                (self.id(), order.cl_ord_id, order.terms);
            let terms = Terms { price: self.price(), ..order.terms };
            let events = if self.random.random() {
                self.venue.send(&ReplaceOrder { session, client_seq: 2, terms, cl_ord_id, orig_cl_ord_id })
            } else {
                self.venue.send(&CancelOrder {
                    session,
                    client_seq: 2,
                    instrument,
                    side,
                    reserved: [0; 3],
                    cl_ord_id,
                    orig_cl_ord_id,
                })
            };
            (events, cl_ord_id)
        } else {
            use OrderType::{Limit, Market, Stop, StopLimit};
            let (side, qty) =
                (*Side::ALL.choose(&mut self.random).unwrap(), Qty(self.random.random_range(1..60)));
            let terms = Terms {
                order_type: *[Limit, Limit, Limit, Limit, Market, Market, Stop, StopLimit]
                    .choose(&mut self.random)
                    .unwrap(),
                stop_price: self.price(),
                ..Terms::limit(ACME, side, self.price(), qty)
            };
            let member = self.random.random_range(1..=2);
            let order = self.order(terms, member);
            (self.venue.send(&order), order.cl_ord_id)
        };
        self.observer.judge(&events, Some(id));
    }

    fn wait(&mut self, seconds: u64) {
        self.venue.log.now.0 += seconds * Nanos::SECOND.0;
        self.observer.judge(&self.venue.send(&Tick {}), None);
    }

    /// Trades for a while. Then every call that is due ends within the time that the settings allow.
    fn trade(&mut self, step: Phase, requests: usize) {
        let command =
            SetPhase { instrument: InstrumentId::ALL, phase: step, reserved: [0; 3], act: support::act() };
        self.observer.judge(&self.venue.send_from(CALENDAR.0, CALENDAR.1, &command), None);
        for nth in 0..requests {
            self.request();
            if nth % 10 == 0 {
                self.wait(60);
                self.buy_the_offers();
            }
        }
        for _ in 0..400 {
            self.wait(1);
        }
    }

    /// What a rich account gets with a limit order, an account with just the money for it gets with a market order, and by amount.
    fn buy_the_offers(&mut self) {
        let limit = Terms::limit(ACME, Side::Buy, self.price(), Qty(self.random.random_range(1..200)));
        let order = self.order(Terms { time_in_force: TimeInForce::ImmediateOrCancel, ..limit }, 1);
        let bought = |events: Vec<SentEvent>| {
            let mut fills = events.into_iter().filter_map(|event| match event.body {
                OwnedEvent::Filled(b) if b.order.cl_ord_id == order.cl_ord_id => {
                    Some((b.order.cum, { b.order.notional }.0))
                }
                _ => None,
            });
            fills.next_back()
        };
        let Some(offers @ (qty, notional)) = bought(self.venue.clone().send(&order)) else { return };
        let (mut poor, value) = (self.venue.clone(), notional as i128 * UNIT);
        let (account, currency) = (AccountId(1), CurrencyId(1));
        let spare = poor.replica.machine().cash(account, currency).available.0
            - value
            - value * TAKER_FEE_PPM / 1_000_000;
        let direction = Transfer::Withdrawal;
        poor.send(&MoveMoney {
            account,
            currency,
            direction,
            reserved: 0,
            amount: Money(spare),
            act: support::act(),
        });
        let market = |qty| NewOrder { terms: Terms { order_type: OrderType::Market, qty, ..limit }, ..order };
        assert_eq!(bought(poor.clone().send_from(GATEWAY, INCARNATION, &market(qty))), Some(offers));
        assert_eq!(bought(poor.send_with(&market(Qty(0)), &Amount(Money(value)))), Some(offers));
        self.observer.count("market buys");
    }
}

/// Returns how often what happened.
fn trade_days(configuration: &Configuration, corridors: (i64, i64)) -> BTreeMap<&'static str, u32> {
    let mut counts = BTreeMap::new();
    for seed in 0..12 {
        let reference = { configuration.venue().instruments[0].bands.reference }.0;
        let observer =
            Observer { corridors, reference, last_auction: reference, counts, ..Observer::default() };
        let mut day =
            Day { venue: found(configuration), observer, random: SmallRng::seed_from_u64(seed), requests: 0 };
        day.trade(Phase::Closed, 0);
        for _ in 0..5 {
            // The static corridor of a day begins around the price with which the day before has ended.
            day.observer.last_auction = day.observer.reference;
            // A few orders make the auctions in which market orders decide.
            let call = day.random.random_range(2..30);
            day.trade(Phase::OpeningAuction, call);
            day.trade(Phase::Continuous, 300);
            assert_eq!(day.observer.phase, Some(Phase::Continuous), "an interruption ends by itself");
            day.trade(Phase::ClosingAuction, call);
            day.trade(Phase::Closed, 0);
            assert_eq!(day.observer.open.len(), 0, "every order of the day has its final report");
            assert_eq!(day.venue.end_day()[0], "DayEnded");
        }
        counts = day.observer.counts;
    }
    for what in ["auctions", "fills", "market buys"] {
        assert!(counts[what] > 50, "{counts:?}");
    }
    counts
}

#[test]
fn the_market_is_orderly_with_the_settings_of_init() {
    assert!(trade_days(&configuration(&[]), (5, 10))["interruptions"] > 50);
}

#[test]
fn the_market_is_orderly_with_no_settings() {
    let keys = [
        "reference",
        "collar",
        "dynamic_corridor",
        "static_corridor",
        "interruption",
        "auction_corridor",
        "extension",
        "random_end",
    ];
    // The default is a dynamic corridor of 10%, and no static one.
    assert!(trade_days(&configuration(&keys), (10, 10_000))["interruptions"] > 50);
}
