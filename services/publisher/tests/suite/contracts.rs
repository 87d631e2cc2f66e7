//! A contract's life in the feeds, with a checkpoint and a late consumer after every command.

use crate::consumer::Consumer;
use crate::fix_members::{Client, Publisher, ROOMY};
use crate::support::{each_event, limits};
use exchange_messages::command::*;
use exchange_messages::command::{EndContract, ListContract, SettleContract};
use exchange_messages::terms::*;
use exchange_messages::{
    AttachmentKind, CurrencyCode, InstrumentId, Money, ParticipantName, Price, Qty, Symbol,
};
use fix::Version;
use persist::Reader;
use publisher::{DepthFeed, Feed};
use test_exchange::support::*;
use wire::command::*;
use wire::{AttachmentBuffer, Attachments, CommandBody, Nanos};

struct Market {
    venue: TestVenue,
    publisher: Publisher,
    depth: DepthFeed,
    itch: Consumer,
    members: Vec<Client>,
    closed_candles: usize,
    /// The size of the last checkpoint of both feeds, without the books, which keep removed contracts.
    state_len: usize,
}

impl Market {
    fn new() -> Self {
        let (itch, members, closed_candles, state_len) = Default::default();
        let (venue, publisher, depth) = (TestVenue::blank(LIMITS), Publisher::new(), DepthFeed::new(5));
        let mut this = Self { venue, publisher, depth, itch, members, closed_candles, state_len };
        this.execute(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        let code = CurrencyCode::new(b"EUR").unwrap();
        this.execute(&DefineCurrency { currency: EUR, decimals: 4, reserved: [0; 5], code });
        for (session, participant, account, name) in [(ALICE, HOUSE, SAVINGS, b"A"), (BOB, BANK, VAULT, b"B")]
        {
            let name = ParticipantName::new(name).unwrap();
            this.execute(&DefineParticipant { participant, reserved: [0; 4], name });
            this.execute(&DefineAccount { account, participant });
            this.execute(&AssignSession { session, participant });
            this.execute(&logon(session));
            let (direction, amount) = (Transfer::Deposit, Money(1 << 40));
            this.execute(&MoveMoney { account, currency: EUR, direction, reserved: 0, amount, act: act() });
        }
        this
    }

    fn execute(&mut self, command: &impl CommandBody) {
        self.venue.send(command);
        self.follow();
    }

    fn operate<B: CommandBody>(&mut self, command: &B, attached: Attachments<'_>) {
        let (mut bytes, origin) = ([0; wire::MAX_FRAME_LEN], Log::origin(GATEWAY, INCARNATION));
        let length = wire::frame::write_body(&mut bytes, origin, B::KIND, command.as_bytes());
        let mut bytes = bytes[..length].to_vec();
        wire::frame::attach(&mut bytes, attached);
        let frame = self.venue.log.stamp_frame(bytes);
        self.venue.apply(&frame);
        self.follow();
    }

    fn follow(&mut self) {
        let Publisher { feed, collector, .. } = &mut self.publisher;
        each_event(&self.venue, |event| {
            let change = feed.apply(event, &mut |_| self.closed_candles += 1).unwrap();
            self.depth.apply(event, &change, feed);
            collector.apply(event, &change, feed);
        });
        self.itch.read(feed.pending_messages().bytes());
        let mut state = Vec::new();
        feed.save(&mut state);
        *feed = Feed::new(&limits());
        feed.restore(&mut Reader::new(&state)).unwrap();
        self.depth.save(&mut state);
        let mut books = Vec::new();
        feed.market().books().save(&mut books);
        self.state_len = state.len() - books.len();
        let mut late = Consumer::default();
        late.read(feed.snapshot().bytes());
        late.assert_equals(&self.itch);
        self.publisher.publish(&mut self.members);
    }

    fn list(&mut self, symbol: &str) -> InstrumentId {
        let symbol = Symbol::new(symbol.as_bytes()).unwrap();
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(AttachmentKind::Description, b"Will it rain?");
        let listing = ListContract {
            symbol,
            currency: EUR,
            price_decimals: 2,
            quantity_decimals: 0,
            tick: Price(1),
            lot: Qty(1),
            cap: Price(100),
            expiry: self.venue.log.now.saturating_add(Nanos(3_600 * Nanos::SECOND.0)),
            act: act(),
        };
        self.operate(&listing, attached.get());
        let mut instruments = self.publisher.feed.market().books().instruments();
        instruments.find(|found| { found.terms.symbol } == symbol).unwrap().terms.instrument
    }

    /// Trades 4 at 0.40, and leaves a bid for 6.
    fn trade(&mut self, contract: InstrumentId) {
        for (session, account, side, qty) in [(ALICE, SAVINGS, Side::Buy, 10), (BOB, VAULT, Side::Sell, 4)] {
            let order = for_account(account, order(session, &contract.to_string(), side, qty, 40));
            self.execute(&with_terms(order, |terms| terms.instrument = contract));
        }
    }

    fn settle(&mut self, instrument: InstrumentId, price: i64) {
        self.operate(&EndContract { instrument, at: Nanos(0), act: act() }, Attachments::NONE);
        self.operate(&SettleContract { instrument, price: Price(price), act: act() }, Attachments::NONE);
    }
}

#[test]
fn itch_has_a_contract_under_the_lowest_free_code_until_it_is_removed_and_the_state_does_not_grow() {
    let (mut market, mut state_lens) = (Market::new(), Vec::new());
    for nth in 0..20 {
        let symbol = format!("RAIN{nth}");
        let contract = market.list(&symbol);
        let locate = 1;
        assert_eq!(market.itch.symbols[&locate], symbol);
        market.trade(contract);
        assert_eq!(market.itch.queue(locate, true)[0].shares, 6);
        market.settle(contract, nth);
        assert_eq!(
            (i64::from(market.itch.final_prices[&locate]), market.itch.phases[&locate].as_str()),
            (nth * 100, "SETL")
        );
        market.execute(&EndDay { act: act() });
        assert!(market.itch.symbols.is_empty());
        assert_eq!(market.depth.snapshot(&market.publisher.feed).count(), 0);
        state_lens.push(market.state_len);
    }
    assert_eq!(state_lens[10], state_lens[19], "{state_lens:?}");
    assert_eq!((market.itch.seen[&'Q'], market.closed_candles), (20, 20 * market::Resolution::ALL.len()));
    market.execute(&define(ACME, b"ACME"));
    assert_eq!(market.itch.symbols[&1], "ACME", "contracts use up none of the other instruments' codes");
}

#[test]
fn a_fix_subscriber_gets_the_final_price_and_its_subscriptions_end_with_the_contract() {
    let mut market = Market::new();
    market.execute(&define(ACME, b"ACME"));
    let contract = market.list("RAIN");
    let books = &market.publisher.books;
    let mut member = Client::log_on(Version::Fix44, ROOMY, books);
    let subscribe = |symbol: &str| format!("262=a|263=1|264=0|265=1|267=1|269=2|146=1|55={symbol}|");
    member.ask("V", &subscribe("RAIN"), books);
    member.ask("e", "324=s|55=RAIN|263=1|", books);
    market.members.push(member);
    market.trade(contract);
    market.settle(contract, 100);
    market.execute(&SetPhase { instrument: ACME, phase: Phase::Closed, reserved: [0; 3], act: act() });
    market.execute(&EndDay { act: act() });
    let (member, books) = (&mut market.members[0], &market.publisher.books);
    assert_eq!(
        member.receive(),
        [
            "X|262=a|268=1|279=0|269=2|278=1|55=RAIN|270=0.40|271=4|",
            "f|324=s|55=RAIN|325=Y|326=18|58=closed|",
            "f|324=s|55=RAIN|325=Y|326=18|31=1.00|58=settled|",
            "f|324=s|55=RAIN|325=Y|326=20|",
        ]
    );
    assert!(member.ask("V", &subscribe("RAIN"), books)[0].starts_with("Y|262=a|281=0|"));
    assert_eq!(
        member.ask("V", &subscribe("ACME"), books),
        ["W|262=a|55=ACME|268=0|"],
        "the id is free again"
    );
    let mut restarted = Publisher { feed: market.publisher.feed, ..Publisher::new() };
    restarted.publish(&mut []);
    let mut late = Client::log_on(Version::Fix44, ROOMY, &restarted.books);
    assert!(late.ask("V", &subscribe("RAIN"), &restarted.books)[0].starts_with("Y|262=a|281=0|"));
}
