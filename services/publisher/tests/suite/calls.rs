//! What the three feeds say during a call: the indicative price, interruptions and extensions, and no price of a market order.

use crate::consumer::Consumer;
use crate::consumer::levels::Levels;
use crate::fix_members::{Client, Publisher, ROOMY};
use crate::support::{each_event, limits};
use exchange_messages::auction::{Call, Corridor, PriceControls};
use exchange_messages::command::{BustTrade, NewOrder, SetPhase};
use exchange_messages::terms::{OrderType, Phase, Side, TimeInForce};
use exchange_messages::{Price, TradeId};
use fix::Version;
use persist::Reader;
use publisher::{DepthFeed, Feed};
use test_exchange::support::{ACME, ALICE, BOB, LIMITS, TestVenue, act, define, logon, order, with_terms};
use wire::command::RulesVersion;
use wire::{CommandBody, Nanos, Rules, SessionId};

/// A venue with one instrument whose reference price is 10.00, and a consumer of each feed.
struct Market {
    venue: TestVenue,
    publisher: Publisher,
    depth: DepthFeed,
    itch: Consumer,
    levels: Levels,
    member: Vec<Client>,
    /// The FIX messages of the last command.
    fix: Vec<String>,
    /// The last timing of a call that an event had.
    call: Option<Call>,
}

impl Market {
    fn new(rules: Rules, controls: Option<PriceControls>) -> Self {
        let (itch, levels, member, fix, call) = Default::default();
        let (venue, publisher, depth) = (TestVenue::blank(LIMITS), Publisher::new(), DepthFeed::new(5));
        let mut this = Self { venue, publisher, depth, itch, levels, member, fix, call };
        this.execute(&RulesVersion { rules, reserved: [0; 4] });
        let mut definition = define(ACME, b"ACME");
        (definition.terms.bands.reference, definition.terms.bands.collar) = (Price(1_000), Price(500));
        match controls {
            Some(controls) => this.venue.send_with(&definition, &controls),
            None => this.venue.send(&definition),
        };
        this.follow();
        this.execute(&logon(ALICE));
        this.execute(&logon(BOB));
        let books = &this.publisher.books;
        let mut member = Client::log_on(Version::Fix44, ROOMY, books);
        member.ask("V", "262=a|263=1|264=0|265=1|267=2|269=0|269=1|146=1|55=ACME|", books);
        member.ask("e", "324=s|55=ACME|263=1|", books);
        this.member.push(member);
        this
    }

    fn execute(&mut self, command: &impl CommandBody) {
        self.venue.send(command);
        self.follow();
    }

    fn phase(&mut self, phase: Phase) {
        self.execute(&SetPhase { instrument: ACME, phase, reserved: [0; 3], act: act() });
    }

    /// Lets a second pass, and executes a command so that the engine notices.
    fn wait(&mut self) {
        self.venue.log.now.0 += Nanos::SECOND.0;
        self.execute(&logon(ALICE));
    }

    /// Passes the last command's events to all consumers, checks that late ones get the same, and continues from a checkpoint.
    fn follow(&mut self) {
        let Publisher { feed, collector, .. } = &mut self.publisher;
        each_event(&self.venue, |event| {
            let change = feed.apply(event, &mut |_| {}).unwrap();
            self.depth.apply(event, &change, feed);
            collector.apply(event, &change, feed);
            self.call = event.attachments().value().or(self.call);
        });
        self.itch.read(feed.pending_messages().bytes());
        self.levels.read(self.depth.pending_messages().bytes());
        self.depth.clear_pending();
        let mut state = Vec::new();
        feed.save(&mut state);
        *feed = Feed::new(&limits());
        feed.restore(&mut Reader::new(&state)).unwrap();
        let (mut late, mut late_levels) = (Consumer::default(), Levels::default());
        late.read(feed.snapshot().bytes());
        late.assert_equals(&self.itch);
        late_levels.read(self.depth.snapshot(feed).bytes());
        assert_eq!(late_levels.calls, self.levels.calls);
        self.publisher.publish(&mut self.member);
        self.fix = self.member.iter_mut().flat_map(Client::receive).collect();
    }

    fn imbalance(&self) -> Option<(u32, u64, u64, &str)> {
        self.itch
            .imbalances
            .get(&1)
            .map(|(price, paired, imbalance, kind)| (*price, *paired, *imbalance, kind.as_str()))
    }

    fn status(&self) -> &str {
        let last = self.fix.iter().rev().find_map(|message| message.strip_prefix("f|324=s|55=ACME|325=Y|"));
        last.unwrap_or_else(|| panic!("no status in {:?}", self.fix))
    }
}

fn at_market(session: SessionId, id: &str, side: Side, qty: u64) -> NewOrder {
    with_terms(order(session, id, side, qty, 0), |terms| terms.order_type = OrderType::Market)
}

#[test]
fn every_feed_has_the_indicative_price_of_a_call_and_no_price_of_a_market_order() {
    let mut market = Market::new(Rules(6), None);
    [Phase::Closed, Phase::PreOpen, Phase::OpeningAuction].into_iter().for_each(|phase| market.phase(phase));
    assert_eq!(market.imbalance(), Some((0, 0, 0, "InsufficientOrders Opening")));
    assert_eq!(market.status(), "326=22|58=opening auction|");
    market.execute(&order(ALICE, "s1", Side::Sell, 60, 1_005));
    market.execute(&at_market(BOB, "b1", Side::Buy, 100));
    assert_eq!(market.imbalance(), Some((100_500, 60, 40, "Buy Opening")));
    assert_eq!(market.levels.calls[&1], ('O', 0, 0, [1_005, 100, 60, 0]));
    assert_eq!(market.fix.len(), 1, "no level has changed: {:?}", market.fix);
    assert_eq!(market.status(), "326=22|330=100|331=60|332=10.05|333=10.05|58=opening auction|");
    assert!(market.levels.side(1, true).is_empty() && market.itch.queue(1, true).is_empty());

    market.execute(&order(ALICE, "s2", Side::Sell, 50, 1_010));
    assert_eq!(market.imbalance(), Some((101_000, 100, 10, "Sell Opening")));
    market.phase(Phase::Continuous);
    assert_eq!((market.imbalance(), market.itch.cross.as_str()), (None, "Opening"));
    assert_eq!(market.itch.printed.values().sum::<u64>(), 100);
    assert_eq!(market.status(), "326=17|58=continuous|");
}

#[test]
fn an_interruption_and_its_extension_are_reported_without_their_random_end() {
    let (corridor, ms) = (Corridor(500), 500);
    let controls = PriceControls {
        dynamic_corridor: corridor,
        auction_corridor: corridor,
        extensions: 1,
        interruption_ms: ms,
        extension_ms: ms,
        random_end_ms: ms - 1,
        ..PriceControls::default()
    };
    let mut market = Market::new(Rules(6), Some(controls));
    market.execute(&order(ALICE, "s1", Side::Sell, 60, 1_100));
    market.execute(&order(BOB, "b1", Side::Buy, 100, 1_100));
    assert_eq!(market.itch.phases[&1], "LUDP");
    assert_eq!(market.imbalance(), Some((110_000, 60, 40, "Buy IpoOrHalted")));
    assert_eq!((market.itch.queue(1, true).len(), market.levels.side(1, true)), (1, vec![(1_100, 100, 1)]));
    let Call { earliest, ends, .. } = market.call.unwrap();
    assert!(earliest < ends);
    assert_eq!(market.levels.calls[&1], ('H', 1, 0, [1_100, 100, 60, earliest.0]));
    assert_eq!(market.status(), "326=6|330=100|331=60|332=11.00|333=11.00|58=volatility interruption|");

    market.wait();
    assert_eq!(market.itch.phases[&1], "EXTP");
    assert_eq!(market.levels.calls[&1], ('H', 2, 1, [1_100, 100, 60, { market.call.unwrap().earliest }.0]));
    assert!(market.status().starts_with("326=1|"), "{:?}", market.fix);
    market.wait();
    assert_eq!((market.itch.phases[&1].as_str(), market.itch.cross.as_str()), ("CONT", "IpoOrHalted"));
    assert_eq!((market.imbalance(), market.levels.side(1, true)), (None, vec![(1_100, 40, 1)]));

    // Whether or not the rest of an immediate order stays for the auction, all feeds agree with the engine.
    market.execute(&order(ALICE, "s2", Side::Sell, 60, 1_300));
    market.execute(&with_terms(order(BOB, "b2", Side::Buy, 20, 1_300), |terms| {
        terms.time_in_force = TimeInForce::ImmediateOrCancel;
    }));
    let bids = market.venue.queue(Side::Buy).len();
    assert_eq!((market.itch.queue(1, true).len(), market.levels.side(1, true).len()), (bids, bids));
}

#[test]
fn earlier_rules_have_no_new_message_and_rules_6_take_waiting_market_orders_off_the_levels() {
    let mut market = Market::new(Rules(5), None);
    [Phase::Closed, Phase::PreOpen].into_iter().for_each(|phase| market.phase(phase));
    market.execute(&order(ALICE, "s1", Side::Sell, 60, 1_005));
    market.execute(&at_market(BOB, "b1", Side::Buy, 100));
    assert!(market.imbalance().is_none() && market.levels.calls.is_empty());
    assert_eq!(market.levels.side(1, true), [(1_500, 100, 1)]);

    market.execute(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    assert_eq!(market.imbalance(), Some((100_500, 60, 40, "Buy Opening")));
    assert_eq!(market.levels.side(1, true), []);
    assert!(
        market.fix.iter().any(|message| message.ends_with("|279=2|269=0|55=ACME|270=15.00|")),
        "{:?}",
        market.fix
    );
}

#[test]
fn from_rules_6_on_the_depth_feed_has_the_bust_of_a_trade_that_is_no_longer_recent() {
    for (rules, status) in [(Rules(5), 'D'), (Rules(6), 'X')] {
        let mut market = Market::new(rules, None);
        market.execute(&order(ALICE, "s1", Side::Sell, 1_000, 1_000));
        (0..=limits().trades)
            .for_each(|nth| market.execute(&order(BOB, &format!("b{nth}"), Side::Buy, 10, 1_000)));
        market.execute(&BustTrade { trade: TradeId(1), act: act() });
        assert_eq!(market.levels.trades[&1], (1_000, 10, status));
    }
}

#[test]
fn from_rules_7_on_itch_has_the_quantity_of_an_auction_trade_that_no_book_has_displayed() {
    for (rules, size) in [(Rules(6), None), (Rules(7), Some(30))] {
        let mut market = Market::new(rules, None);
        [Phase::Closed, Phase::PreOpen, Phase::OpeningAuction]
            .into_iter()
            .for_each(|phase| market.phase(phase));
        market.execute(&at_market(ALICE, "b", Side::Buy, 30));
        market.execute(&at_market(BOB, "s", Side::Sell, 30));
        market.phase(Phase::Continuous);
        assert_eq!(market.itch.auction_trades.get(&1).copied(), size);
        assert!(market.itch.queue(1, true).is_empty());
    }
}
