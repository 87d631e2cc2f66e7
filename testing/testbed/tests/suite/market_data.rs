//! The feeds of a cluster's publishers, as consumers receive them: with packet loss, from the first message or late, and after one
//! publisher was killed.

use crate::consumer::Consumer;
use crate::consumer::levels::Levels;
use crate::support;
use crate::support::PATIENCE;
use crate::support::market::{FeedKind, FeedListener, fetch_state};
use bus::mold::Packet;
use bus::{DatagramSocket, SocketOptions};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::terms::Side;
use follower::{EventPosition, Follower, Received, View};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, NodeEntry, Shutdown};
use orders::{Books, Inconsistent};
use publisher::{DepthFeed, Feed};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use test_support::skip::{needs, skip};
use testbed::load::{self, Pace, Plan, RunLength, fix_addresses};
use wire::Event;

/// All orders and trades from the events of the cluster's loggers.
struct Truth {
    feed: Feed,
    depths: DepthFeed,
}

impl View for Truth {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        let change = self.feed.apply(event, &mut |_| {})?;
        self.depths.apply(event, &change, &self.feed);
        Ok(())
    }
}

impl Truth {
    fn of(configuration: &Configuration) -> Self {
        let loggers = configuration.loggers();
        let mut truth = Self { feed: Feed::new(&market::Limits::default()), depths: DepthFeed::new(5) };
        let mut follower = Follower::new(loggers, EventPosition::default());
        while follower.receive(&mut truth).unwrap() != Received::Quiet {}
        truth
    }
}

pub(crate) fn trade(cluster: &LocalCluster, plan: &LocalPlan, requests: u64) {
    let gateways = fix_addresses(cluster.configuration());
    let load = Plan {
        pace: Pace::Window(16),
        amount: RunLength::Requests(requests),
        ..Plan::new(gateways, plan.comp_ids(), plan.instruments.clone())
    };
    let report = load::run(&load, &Shutdown::default(), &mut |_| {}).unwrap();
    assert_eq!(report.unanswered, 0, "{report}");
}

/// Checks all levels of all books against the sums of the received orders.
fn check_levels(received: &Consumer, books: &Books) {
    let mut levels = 0;
    for (number, instrument) in books.instruments().enumerate() {
        let (locate, terms) = (u16::try_from(number + 1).unwrap(), instrument.terms);
        let power = |digits: u8| 10_i64.pow(digits.into());
        for side in [Side::Buy, Side::Sell] {
            let mut sums: Vec<(i64, u64, u32)> = Vec::new();
            for order in received.queue(locate, side == Side::Buy) {
                let price = i64::from(order.price);
                // The default cluster has an instrument with five decimals, according to the directory messages.
                let price =
                    if terms.price_decimals <= 4 { price / power(4 - terms.price_decimals) } else { price };
                match sums.last_mut().filter(|level| level.0 == price) {
                    Some((_, shares, orders)) => {
                        (*shares, *orders) = (*shares + u64::from(order.shares), *orders + 1);
                    }
                    None => sums.push((price, order.shares.into(), 1)),
                }
            }
            let books =
                books.levels(terms.instrument, side).map(|level| (level.price.0, level.qty.0, level.orders));
            assert_eq!(sums, books.collect::<Vec<_>>(), "{} {side:?}", terms.symbol);
            levels += sums.len();
        }
    }
    assert!(levels > 10, "{levels} levels are too few to show anything");
}

/// Starts the sample consumer of the specification, which ends after some messages. `None` without python3.
pub(crate) fn sample_consumer(publisher: &NodeEntry) -> Option<Child> {
    let listen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/market-kit/listen.py");
    let started = Command::new("python3")
        .arg(listen)
        .args([
            "--group",
            &publisher.feed.unwrap().to_string(),
            "--publisher",
            &publisher.address.to_string(),
        ])
        .args(["--messages", "500"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    started.inspect_err(|_| skip(needs::PYTHON)).ok()
}

/// Trades until the sample consumer has received enough messages, however late it started.
pub(crate) fn check_sample(sample: Option<Child>, plan: &LocalPlan, trade_on: impl Fn()) {
    let Some(mut sample) = sample else { return };
    let mut rounds = 0;
    while sample.try_wait().unwrap().is_none() {
        if rounds == 100 {
            sample.kill().unwrap();
            break;
        }
        trade_on();
        rounds += 1;
    }
    let ended = sample.wait_with_output().unwrap();
    let output = String::from_utf8(ended.stdout).unwrap();
    assert!(ended.status.success(), "{output}\n{}", String::from_utf8_lossy(&ended.stderr));
    for instrument in &plan.instruments {
        assert!(output.contains(&instrument.symbol), "{}: {output}", instrument.symbol);
    }
}

#[test]
fn a_consumer_with_packet_loss_has_the_books_although_a_publisher_is_killed() {
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan {
        sequencers: 1,
        engines: 2,
        loggers: 1,
        supervisors: 1,
        publishers: 2,
        drop: Some("5%".to_owned()),
        ..LocalPlan::default()
    };
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let mut cluster = LocalCluster::start(configuration.clone(), support::binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let publishers = ["publisher-1", "publisher-2"].map(|name| configuration.node(name).unwrap());
    let listeners =
        publishers.map(|publisher| FeedListener::open(&configuration, publisher, FeedKind::Orders, 1));
    let levels = FeedListener::open(&configuration, publishers[1], FeedKind::Depth, 1);

    trade(&cluster, &plan, 1_500);
    cluster.kill("publisher-1").unwrap();
    // Each run uses other sessions, since the books hold orders of the earlier ones.
    trade(&cluster, &LocalPlan { sessions: 3, ..plan.clone() }, 1_500);
    let (state, next) = fetch_state(&configuration, publishers[1], FeedKind::Orders);
    let late = FeedListener::open(&configuration, publishers[1], FeedKind::Orders, next);
    let (before, mut line) = (
        listeners[0].count(),
        DatagramSocket::join(publishers[0].feed.unwrap(), &SocketOptions::LOOPBACK).unwrap(),
    );
    cluster.start_node(publishers[0]).unwrap();
    let sample = sample_consumer(publishers[1]);
    let few = LocalPlan { sessions: 2, ..plan.clone() };
    trade(&cluster, &few, 1_500);
    check_sample(sample, &plan, || trade(&cluster, &few, 200));
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();
    // A publisher sends nothing while it catches up, which may have lasted until now.
    trade(&cluster, &few, 200);
    cluster.wait_until_settled(PATIENCE, &Shutdown::default()).unwrap();

    let Truth { feed: truth, depths } = Truth::of(&configuration);
    let all = truth.last();
    assert!(all > 3_000 && next > 1_000, "{all} messages, a latecomer begins with {next}");
    for listener in listeners {
        assert!(
            listener.receive(all) == truth.pending_messages().bytes(),
            "both lines say what follows from the events, byte by byte"
        );
    }
    let mut first = None;
    let mut look = |_, datagram: &[u8]| {
        let packet = Packet::parse(datagram).unwrap();
        first = first.or((packet.blocks().count() > 0).then_some(packet.first()));
    };
    while line.recv(&mut look).unwrap() > 0 {}
    assert!(first.is_some_and(|first| first > before), "{first:?} was sent again after {before}");

    let mut received = Consumer::default();
    received.read(truth.pending_messages().bytes());
    check_levels(&received, truth.market().books());

    let mut joined = Consumer::default();
    joined.read(&state);
    joined.read(&late.receive(all + 1 - next));
    joined.assert_equals(&received);
    let mut shown = Consumer::default();
    let (state, next) = fetch_state(&configuration, publishers[0], FeedKind::Orders);
    shown.read(&state);
    shown.assert_equals(&received);
    assert_eq!(next, all + 1, "one that started again shows the same state");

    assert!(levels.receive(depths.last()) == depths.pending_messages().bytes());
    let (mut received, mut shown) = (Levels::default(), Levels::default());
    received.read(depths.pending_messages().bytes());
    let (state, next) = fetch_state(&configuration, publishers[0], FeedKind::Depth);
    shown.read(&state);
    assert_eq!((next, &shown.instruments), (depths.last() + 1, &received.instruments));
    for instrument in received.instruments.keys() {
        for buy in [true, false] {
            assert_eq!(shown.side(*instrument, buy), received.side(*instrument, buy));
        }
    }
    cluster.stop().unwrap();
}
