//! Market data over FIX without sockets. Every message is judged by the stock dictionary of its version.

use crate::stock;
use crate::support::{each_event, limits, run_randomly};
use exchange_messages::command::{BustTrade, CorrectTrade, SetPhase};
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{EventData, ExchangeEvent, Price, Qty, TradeId};
use fix::{Config, Version};
use market::Market;
use publisher::Feed;
use publisher::fix_feed::{Member, MemberLimits, PublicBooks, UpdateCollector};
use std::collections::BTreeMap;
use test_exchange::support::{ACME, ALICE, BOB, LIMITS, TestVenue, act, define, logon, order};
use wire::{CommandBody, Nanos, Rules};

const NOW: Nanos = Nanos(1_800_000_000 * Nanos::SECOND.0);
pub(crate) const ROOMY: MemberLimits = MemberLimits { unsent_bytes: 1 << 20, rate: 0 };

/// The way from the events to the members' books.
pub(crate) struct Publisher {
    pub(crate) feed: Feed,
    pub(crate) collector: UpdateCollector,
    pub(crate) books: PublicBooks,
}

impl Publisher {
    pub(crate) fn new() -> Self {
        Self {
            feed: Feed::new(&limits()),
            collector: UpdateCollector::default(),
            books: PublicBooks::default(),
        }
    }

    pub(crate) fn apply(&mut self, venue: &TestVenue) {
        each_event(venue, |event| {
            let change = self.feed.apply(event, &mut |_| {}).unwrap();
            self.collector.apply(event, &change, &self.feed);
        });
    }

    pub(crate) fn publish(&mut self, clients: &mut [Client]) {
        if let Some(updates) = self.collector.take(&self.feed) {
            self.books.apply(updates, |books, changes| {
                clients.iter_mut().for_each(|client| client.member.handle_changes(NOW, books, changes));
            });
        }
    }
}

/// A member and the peer that writes its requests as text.
pub(crate) struct Client {
    version: Version,
    member: Member,
    next: u64,
}

impl Client {
    fn connect(version: Version, limits: MemberLimits) -> Self {
        Self {
            version,
            member: Member::new(NOW, Config { version, ..Config::acceptor("LOCKSTEP", "MEMBER") }, limits),
            next: 1,
        }
    }

    pub(crate) fn log_on(version: Version, limits: MemberLimits, books: &PublicBooks) -> Self {
        let mut client = Self::connect(version, limits);
        assert_eq!(client.ask("A", "98=0|108=30|", books), ["A|98=0|108=30|"]);
        client
    }

    fn send(&mut self, kind: &str, fields: &str, books: &PublicBooks) {
        let time = String::from_utf8(fix::timestamp::to_text(NOW).to_vec()).unwrap();
        let body = format!("35={kind}|49=MEMBER|56=LOCKSTEP|34={}|52={time}|{fields}", self.next);
        self.next += 1;
        let text = format!("8={}|9={}|{body}", self.version.begin_string(), body.len()).replace('|', "\x01");
        let sum = text.bytes().fold(0_u8, u8::wrapping_add);
        self.member.handle_bytes(NOW, format!("{text}10={sum:03}\x01").as_bytes(), books);
    }

    pub(crate) fn ask(&mut self, kind: &str, fields: &str, books: &PublicBooks) -> Vec<String> {
        self.send(kind, fields, books);
        self.receive()
    }

    /// The messages that wait, each as its type and its body without times.
    pub(crate) fn receive(&mut self) -> Vec<String> {
        let text = String::from_utf8(self.member.take_output()).unwrap();
        let fields = text.split_terminator('\x01').map(|field| field.split_once('=').unwrap());
        let fields: Vec<(u32, &str)> = fields.map(|(tag, value)| (tag.parse().unwrap(), value)).collect();
        let messages = fields.split_inclusive(|(tag, _)| *tag == 10).map(|message| {
            stock::of(self.version).check(message).unwrap_or_else(|why| panic!("{why}: {message:?}"));
            let body = message
                .iter()
                .filter(|(tag, _)| !fix::tags::is_header(*tag) && ![10, 60, 272, 273].contains(tag));
            body.fold(format!("{}|", message[2].1), |text, (tag, value)| format!("{text}{tag}={value}|"))
        });
        messages.collect()
    }
}

/// A venue with one instrument, its publisher and one member.
struct Session {
    venue: TestVenue,
    publisher: Publisher,
    client: Client,
}

impl Session {
    fn new(version: Version, limits: MemberLimits) -> Self {
        let mut this = Self {
            venue: TestVenue::blank(LIMITS),
            publisher: Publisher::new(),
            client: Client::connect(version, limits),
        };
        this.execute(&wire::command::RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        this.execute(&define(ACME, b"ACME"));
        this.execute(&logon(ALICE));
        this.execute(&logon(BOB));
        this.client = Client::log_on(version, limits, &this.publisher.books);
        this
    }

    fn execute(&mut self, command: &impl CommandBody) {
        self.venue.send(command);
        self.publisher.apply(&self.venue);
        self.publisher.publish(std::slice::from_mut(&mut self.client));
    }

    fn after(&mut self, command: &impl CommandBody) -> Vec<String> {
        self.execute(command);
        self.client.receive()
    }

    fn ask(&mut self, kind: &str, fields: &str) -> Vec<String> {
        self.client.ask(kind, fields, &self.publisher.books)
    }
}

const EVERYTHING: &str = "267=3|269=0|269=1|269=2|146=1|55=ACME|";

#[test]
fn a_subscriber_gets_a_snapshot_then_levels_trades_corrections_and_busts_until_it_unsubscribes() {
    for version in Version::ALL {
        let mut session = Session::new(version, ROOMY);
        session.execute(&order(ALICE, "s1", Side::Sell, 100, 1_005));
        assert_eq!(
            session.ask("V", &format!("262=a|263=1|264=1|265=1|{EVERYTHING}")),
            ["W|262=a|55=ACME|268=1|269=1|270=10.05|271=100|346=1|290=1|"]
        );
        assert_eq!(
            session.after(&order(ALICE, "s2", Side::Sell, 50, 1_010)),
            [""; 0],
            "it is beyond the depth"
        );
        assert_eq!(
            session.after(&order(BOB, "b1", Side::Buy, 100, 1_005)),
            ["X|262=a|268=3|279=0|269=2|278=1|55=ACME|270=10.05|271=100|279=2|269=1|55=ACME|270=10.05|\
              279=0|269=1|55=ACME|270=10.10|271=50|346=1|"]
        );
        assert_eq!(
            session.after(&CorrectTrade { trade: TradeId(1), price: Price(1_000), qty: Qty(90), act: act() }),
            ["X|262=a|268=1|279=1|269=2|278=1|55=ACME|270=10.00|271=90|"]
        );
        let last_trade = "262=b|263=0|264=0|267=1|269=2|146=1|55=ACME|";
        assert_eq!(session.ask("V", last_trade), ["W|262=b|55=ACME|268=1|269=2|270=10.00|271=90|"]);
        assert_eq!(
            session.after(&BustTrade { trade: TradeId(1), act: act() }),
            ["X|262=a|268=1|279=2|285=0|269=2|278=1|55=ACME|270=10.00|271=90|"]
        );
        assert_eq!(session.ask("V", last_trade), ["W|262=b|55=ACME|268=0|"]);
        assert_eq!(session.ask("V", &format!("262=a|263=2|264=1|{EVERYTHING}")), [""; 0]);
        assert_eq!(session.after(&order(BOB, "b2", Side::Buy, 10, 1_010)), [""; 0]);
    }
}

#[test]
fn the_trading_status_is_sent_on_request_and_with_each_change() {
    for (version, text) in [(Version::Fix42, false), (Version::Fix44, true)] {
        let mut session = Session::new(version, ROOMY);
        let status = |update, code, name: &str| {
            [format!(
                "f|324=s|55=ACME|325={update}|326={code}|{}",
                if text { format!("58={name}|") } else { String::new() }
            )]
        };
        let phase = |phase| SetPhase { instrument: ACME, phase, reserved: [0; 3], act: act() };
        assert_eq!(session.ask("e", "324=s|55=ACME|263=1|"), status('N', 17, "continuous"));
        assert_eq!(session.after(&phase(Phase::Halted)), status('Y', 2, "halted"));
        assert_eq!(session.ask("e", "324=s|55=ACME|263=2|"), status('N', 2, "halted"));
        assert_eq!(session.after(&phase(Phase::Closed)), [""; 0]);
        assert_eq!(session.ask("e", "324=t|55=NONE|263=0|"), ["f|324=t|55=NONE|325=N|326=20|"]);
    }
}

#[test]
fn a_request_that_cannot_be_served_is_rejected_with_its_field_and_has_no_effect() {
    for version in Version::ALL {
        let mut session = Session::new(version, MemberLimits { rate: 2, ..ROOMY });
        session.ask("V", &format!("262=used|263=1|264=1|265=1|{EVERYTHING}"));
        session.ask("V", &format!("262=once|263=0|264=1|{EVERYTHING}"));
        for (kind, request, answer, field) in [
            (
                "V",
                "262=a|263=1|264=1|265=1|267=1|269=0|146=2|55=ACME|55=NONE|".to_owned(),
                "Y|262=a|281=0|",
                "(55)=NONE",
            ),
            ("V", "262=a|263=0|264=1|267=1|269=0|146=0|".to_owned(), "Y|262=a|281=0|", "(146)"),
            ("V", format!("262=used|263=1|264=1|265=1|{EVERYTHING}"), "Y|262=used|281=1|", "(262)"),
            ("V", format!("262=a|263=1|264=1|265=1|{EVERYTHING}"), "Y|262=a|281=2|", "max_rate"),
            ("V", format!("262=a|263=1|264=101|265=1|{EVERYTHING}"), "Y|262=a|281=5|", "(264)"),
            ("V", format!("262=a|263=1|264=-1|265=1|{EVERYTHING}"), "Y|262=a|281=5|", "(264)"),
            ("V", format!("262=a|263=1|264=1|{EVERYTHING}"), "Y|262=a|281=6|", "(265)"),
            ("V", format!("262=a|263=1|264=0|265=0|{EVERYTHING}"), "Y|262=a|281=6|", "(265)"),
            ("V", format!("262=a|263=0|264=1|266=N|{EVERYTHING}"), "Y|262=a|281=7|", "(266)"),
            ("V", "262=a|263=0|264=1|267=1|269=7|146=1|55=ACME|".to_owned(), "Y|262=a|281=8|", "(269)=7"),
            ("V", format!("262=a|263=2|264=1|{EVERYTHING}"), "Y|262=a|58=", "(262)"),
            ("V", "262=a|263=0|264=1|267=2|269=0|146=1|55=ACME|".to_owned(), "3|", "371=267"),
            ("V", format!("263=0|264=1|{EVERYTHING}"), "3|", "371=262"),
            ("V", format!("262={}|263=0|264=1|{EVERYTHING}", "x".repeat(65)), "3|", "at most 64 bytes"),
            ("e", "324=s|263=0|".to_owned(), "3|", "371=55"),
            ("e", "324=s|55=ACME|263=0|".to_owned(), "j|", "379=s"),
            ("H", "11=order|55=ACME|54=1|".to_owned(), "j|", "380=3"),
        ] {
            let answers = session.ask(kind, &request);
            assert!(
                matches!(&answers[..], [only] if only.starts_with(answer) && only.contains(field)),
                "{request}: {answers:?}"
            );
        }
        let updates = session.after(&order(ALICE, "b1", Side::Buy, 10, 1_000));
        assert!(matches!(&updates[..], [only] if only.starts_with("X|262=used|")), "{updates:?}");
    }
}

#[test]
fn a_logon_is_rejected_before_the_publisher_has_caught_up_and_with_old_numbers() {
    let answers = Client::connect(Version::Fix44, ROOMY).ask("A", "98=0|108=30|", &PublicBooks::default());
    assert!(answers[0].starts_with("5|58=the publisher is still catching up"), "{answers:?}");
    let mut session = Session::new(Version::Fix44, ROOMY);
    session.client = Client { next: 57, ..Client::connect(Version::Fix44, ROOMY) };
    let answers = session.ask("A", "98=0|108=30|");
    assert!(answers[0].starts_with("5|") && answers[0].contains("(141)=Y"), "{answers:?}");
    assert!(session.client.member.ended().is_some());
}

#[test]
fn missed_messages_are_replaced_by_snapshots() {
    let mut session = Session::new(Version::Fix44, ROOMY);
    session.ask("V", &format!("262=a|263=1|264=0|265=1|{EVERYTHING}"));
    session.ask("e", "324=s|55=ACME|263=1|");
    session.after(&order(ALICE, "b1", Side::Buy, 10, 1_000));
    let answers = session.ask("2", "7=4|16=0|");
    assert!(answers[0].starts_with("4|") && answers[2].starts_with("f|"), "{answers:?}");
    assert_eq!(answers[1], "W|262=a|55=ACME|268=1|269=0|270=10.00|271=10|346=1|290=1|");
}

#[test]
fn a_subscriber_that_would_miss_something_is_logged_out() {
    let subscribe = |limits| {
        let mut session = Session::new(Version::Fix44, limits);
        session.ask("V", &format!("262=a|263=1|264=0|265=1|{EVERYTHING}"));
        session
    };
    let mut session = subscribe(MemberLimits { unsent_bytes: 1_000, ..ROOMY });
    (0..30).for_each(|nth| session.execute(&order(ALICE, &format!("b{nth}"), Side::Buy, 10, 1_000)));
    let messages = session.client.receive();
    assert!(messages.len() < 12 && messages.last().unwrap().contains("fix.max_unsent"), "{messages:?}");
    // After its next logon, the member's snapshot includes every order that it has missed.
    session.client = Client::log_on(Version::Fix44, ROOMY, &session.publisher.books);
    let snapshot = session.ask("V", &format!("262=a|263=1|264=0|265=1|{EVERYTHING}"));
    assert_eq!(snapshot, ["W|262=a|55=ACME|268=1|269=0|270=10.00|271=300|346=30|290=1|"]);

    // The publishing thread drops its updates in this way when too many wait.
    let mut session = subscribe(ROOMY);
    session.publisher.collector = UpdateCollector::default();
    let messages = session.after(&order(ALICE, "b1", Side::Buy, 10, 1_000));
    assert!(matches!(&messages[..], [only] if only.starts_with("5|58=market data was lost")), "{messages:?}");
}

/// What a subscriber makes of W and X: quantity and orders by symbol, entry type and price; and the trades that stand.
#[derive(Default)]
struct Received {
    levels: BTreeMap<(String, char, i64), (u64, u32)>,
    trades: BTreeMap<u64, (i64, u64)>,
}

impl Received {
    fn take(&mut self, message: &str) {
        let fields: Vec<_> =
            message.split_terminator('|').skip(1).map(|field| field.split_once('=').unwrap()).collect();
        let is_snapshot = message.starts_with("W|");
        let mut entries = fields.chunk_by(|_, (tag, _)| *tag != if is_snapshot { "269" } else { "279" });
        let head: BTreeMap<_, _> = entries.next().unwrap().iter().copied().collect();
        if is_snapshot {
            self.levels.retain(|(symbol, ..), _| symbol != head["55"]);
        }
        for entry in entries {
            let entry: BTreeMap<_, _> = head.clone().into_iter().chain(entry.iter().copied()).collect();
            let number = |tag: &str| entry[tag].replace('.', "").parse::<u64>().unwrap();
            let (price, action) = (number("270").cast_signed(), entry.get("279").copied().unwrap_or("0"));
            let key = (entry["55"].to_owned(), entry["269"].parse().unwrap(), price);
            match (key.1, action) {
                ('2', _) if is_snapshot => {}
                ('2', "2") => _ = self.trades.remove(&number("278")),
                ('2', _) => _ = self.trades.insert(number("278"), (price, number("271"))),
                (_, "2") => assert!(self.levels.remove(&key).is_some(), "{message}"),
                _ => {
                    let before = self.levels.insert(key, (number("271"), number("346").try_into().unwrap()));
                    assert_eq!(before.is_some(), action == "1", "{message}");
                }
            }
        }
    }
}

/// The levels of a book as they follow from its orders.
fn levels_of_orders(market: &Market, depth: usize) -> BTreeMap<(String, char, i64), (u64, u32)> {
    let mut levels = BTreeMap::new();
    for instrument in market.books().instruments() {
        for (side, entry_type) in [(Side::Buy, '0'), (Side::Sell, '1')] {
            let queue = market.books().queue(instrument.terms.instrument, side);
            let orders: Vec<_> = queue.collect();
            for level in orders.chunk_by(|one, other| one.price == other.price).take(depth) {
                let total = (level.iter().map(|order| order.shown.0).sum(), level.len().try_into().unwrap());
                levels.insert((instrument.terms.symbol.to_string(), entry_type, level[0].price.0), total);
            }
        }
    }
    levels
}

#[test]
fn however_the_updates_are_batched_each_subscriber_has_the_books_and_every_trade() {
    // Version, MarketDepth(264) and MDUpdateType(265).
    let scopes =
        [(Version::Fix44, 0, 1), (Version::Fix42, 3, 1), (Version::Fix44, 1, 1), (Version::Fix42, 2, 0)];
    let (mut publisher, mut clients, mut commands) = (Publisher::new(), Vec::new(), 0_usize);
    let (mut received, mut trades) = (scopes.map(|_| Received::default()), BTreeMap::new());
    let is_subscribed = |instrument: exchange_messages::InstrumentId| instrument.0 <= 4;
    run_randomly(20_261_227, 12_000, &[Rules(2), Rules(4), exchange::RULES], |venue| {
        publisher.apply(venue);
        each_event(venue, |event| match event.stored() {
            _ if clients.is_empty() => {}
            Ok(EventData::Filled(fill)) if is_subscribed(fill.order.terms.instrument) => {
                _ = trades.insert({ fill.trade }.0, ({ fill.last_price }.0, { fill.last_qty }.0));
            }
            Ok(EventData::TradeCorrected(body)) if is_subscribed(body.trade.instrument) => {
                trades.insert({ body.trade.trade }.0, ({ body.trade.price }.0, { body.trade.qty }.0));
            }
            Ok(EventData::TradeBusted(body)) => _ = trades.remove(&{ body.trade.trade }.0),
            _ => {}
        });
        commands += 1;
        if commands < 500 || commands % 7 > 2 {
            return;
        }
        publisher.publish(&mut clients);
        for (version, depth, update_type) in scopes.into_iter().skip(clients.len()) {
            let mut client = Client::log_on(version, ROOMY, &publisher.books);
            let request = format!(
                "262=a|263=1|264={depth}|265={update_type}|267=3|269=0|269=1|269=2|146=4|55=I1|55=I2|55=I3|55=I4|"
            );
            client.send("V", &request, &publisher.books);
            clients.push(client);
        }
        for ((client, received), (_, depth, _)) in clients.iter_mut().zip(&mut received).zip(scopes) {
            client.receive().iter().for_each(|message| received.take(message));
            let mut expected =
                levels_of_orders(publisher.feed.market(), if depth == 0 { usize::MAX } else { depth });
            expected.retain(|(symbol, ..), _| ["I1", "I2", "I3", "I4"].contains(&symbol.as_str()));
            assert_eq!(received.levels, expected, "command {commands}, depth {depth}");
        }
        assert!(
            commands % 700 != 0 || received[..3].iter().all(|received| received.trades == trades),
            "command {commands}"
        );
    });
    assert!(trades.len() > 500, "{} trades", trades.len());
}
