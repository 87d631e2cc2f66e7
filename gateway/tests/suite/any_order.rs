//! Clients send random requests while packets are lost and sequencers change. Every order has exactly one
//! outcome, nothing executes twice, and clients and engine count the same quantities.

use crate::harness::{CLIENTS, Harness, HarnessConfig};
use crate::network::Network;
use exchange_messages::event::EventData;
use exchange_messages::{Command, ExchangeEvent, ExchangeFrame};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use wire::Frame;

#[derive(Clone, Debug)]
enum Act {
    Connect {
        client: usize,
        gate: usize,
    },
    HangUp(usize),
    LogOut(usize),
    Order {
        client: usize,
        side: u8,
        qty: u64,
        price: u64,
        kind: u8,
    },
    Cancel {
        client: usize,
        back: u64,
    },
    Replace {
        client: usize,
        back: u64,
        qty: u64,
        price: u64,
    },
    Turns(usize),
    Cut(bool),
    LoggersWrite(bool),
    /// Another sequencer takes over, from a log that lacks this many of the uncommitted frames.
    FailOver(usize),
}

fn act() -> impl Strategy<Value = Act> {
    let client = || 0..CLIENTS;
    prop_oneof![
        4 => (client(), 0usize..2).prop_map(|(client, gate)| Act::Connect { client, gate }),
        1 => client().prop_map(Act::HangUp),
        1 => client().prop_map(Act::LogOut),
        12 => (client(), 1u8..3, 1u64..20, 190u64..210, 0u8..20)
            .prop_map(|(client, side, qty, price, kind)| Act::Order { client, side, qty, price, kind }),
        3 => (client(), 0u64..5).prop_map(|(client, back)| Act::Cancel { client, back }),
        3 => (client(), 0u64..5, 1u64..20, 190u64..210)
            .prop_map(|(client, back, qty, price)| Act::Replace { client, back, qty, price }),
        8 => (1usize..12).prop_map(Act::Turns),
        1 => any::<bool>().prop_map(Act::Cut),
        2 => any::<bool>().prop_map(Act::LoggersWrite),
        1 => (0usize..12).prop_map(Act::FailOver),
    ]
}

fn network() -> impl Strategy<Value = Network> {
    (0u64..40, 0u64..40, 0u64..40, any::<u64>())
        .prop_map(|(lose, repeat, delay, seed)| Network::new(lose, repeat, delay, seed))
}

/// The clients' requests: each has an id of its own, and a side.
#[derive(Default)]
struct Requests {
    asked: BTreeMap<(usize, String), u8>,
    count: u64,
}

impl Requests {
    fn name(&mut self, client: usize, side: u8) -> String {
        self.count += 1;
        let name = format!("q{}", self.count);
        self.asked.insert((client, name.clone()), side);
        name
    }

    /// The id of a former request of this client.
    fn earlier(&self, client: usize, back: u64) -> Option<(String, u8)> {
        let mine = self.asked.iter().filter(|((who, _), _)| *who == client);
        let (mut names, newest_first) =
            (mine.collect::<Vec<_>>(), |name: &str| name[1..].parse::<u64>().unwrap());
        names.sort_by_key(|((_, name), _)| std::cmp::Reverse(newest_first(name)));
        names.get(usize::try_from(back).unwrap()).map(|((_, name), side)| (name.clone(), **side))
    }
}

fn price(ticks: u64) -> String {
    let cents = ticks * 5;
    format!("{}.{:02}", cents / 100, cents % 100)
}

fn perform(harness: &mut Harness, requests: &mut Requests, act: &Act) {
    match *act {
        Act::Connect { client, gate } => {
            if !harness.is_linked(client, gate) {
                harness.connect(client, gate);
            }
        }
        Act::HangUp(client) => harness.disconnect(client),
        Act::LogOut(client) => harness.log_out(client),
        Act::Order { client, side, qty, price: ticks, kind } => {
            let name = requests.name(client, side);
            let terms = match kind {
                0 => "40=1".to_owned(),
                1 => format!("40=2|59=3|44={}", price(ticks)),
                2 => "40=2|44=1.001".to_owned(),
                3 => format!("40=3|99={}", price(ticks)),
                4 => format!("40=4|44={}|99={}", price(ticks), price(ticks - 1)),
                5 => format!("40=2|59=4|44={}", price(ticks)),
                6 => format!("40=2|110={}|44={}", qty.min(3), price(ticks)),
                7 => format!("40=2|111=1|44={}", price(ticks)),
                8 => format!("40=2|18=6|44={}", price(ticks)),
                9..13 => format!("40=2|2964={}|44={}", kind - 8, price(ticks)),
                _ => format!("40=2|44={}", price(ticks)),
            };
            harness.send(client, "D", &format!("11={name}|55=ABC|54={side}|38={qty}|{terms}"));
        }
        Act::Cancel { client, back } => {
            let Some((orig, side)) = requests.earlier(client, back) else { return };
            let name = requests.name(client, side);
            harness.send(client, "F", &format!("11={name}|41={orig}|55=ABC|54={side}"));
        }
        Act::Replace { client, back, qty, price: ticks } => {
            let Some((orig, side)) = requests.earlier(client, back) else { return };
            let name = requests.name(client, side);
            let terms = format!("38={qty}|40=2|44={}", price(ticks));
            harness.send(client, "G", &format!("11={name}|41={orig}|55=ABC|54={side}|{terms}"));
        }
        Act::Turns(turns) => harness.run_steps(turns),
        Act::Cut(cut) => harness.network.cut = cut,
        Act::LoggersWrite(write) => harness.core.loggers_write = write,
        Act::FailOver(lacks) => harness.fail_over(lacks.min(harness.core.uncommitted())),
    }
}

/// Connects all clients and runs until nothing is left to be sent or resent.
fn come_to_rest(harness: &mut Harness) {
    harness.network.cut = false;
    harness.core.loggers_write = true;
    for round in 0..6 {
        for client in 0..CLIENTS {
            if !harness.is_connected(client) {
                harness.connect(client, (client + round) % 2);
            }
        }
        harness.settle();
        if (0..CLIENTS).all(|client| harness.is_logged_on(client)) {
            return;
        }
        // Half-open connections are found by then; and of two Logons that crossed, the refused one may be
        // repeated.
        harness.run_seconds(6);
    }
    panic!("some client cannot log on");
}

/// The requests that the log holds, by client and id.
fn executed(harness: &Harness) -> BTreeSet<(usize, String)> {
    let log = harness.core.commands();
    let commands = log.iter().map(|frame| Frame::read(frame).unwrap());
    let named = commands.filter_map(|frame| match frame.command().unwrap() {
        Command::NewOrder(asked) => Some((asked.session, asked.cl_ord_id)),
        Command::CancelOrder(asked) => Some((asked.session, asked.cl_ord_id)),
        Command::ReplaceOrder(asked) => Some((asked.session, asked.cl_ord_id)),
        _ => None,
    });
    named.map(|(session, name)| (session.0 as usize - 1, name.to_string())).collect()
}

/// Filled quantities by client and order, from the engine's events.
fn engines_view(harness: &Harness) -> BTreeMap<(usize, u64), u64> {
    let mut cum = BTreeMap::new();
    let mut sides = BTreeMap::<u64, u64>::new();
    for event in harness.events() {
        if let EventData::Filled(filled) = event.data().unwrap() {
            let client = { event.header().session }.0 as usize - 1;
            *cum.entry((client, { filled.order.order }.0)).or_default() += { filled.last_qty }.0;
            *sides.entry({ filled.trade }.0).or_default() += 1;
        }
    }
    assert!(sides.values().all(|sides| *sides == 2), "every trade has two sides: {sides:?}");
    cum
}

/// The same from the clients' reports.
fn clients_view(harness: &Harness) -> BTreeMap<(usize, u64), u64> {
    let mut cum = BTreeMap::new();
    for client in 0..CLIENTS {
        let mut seen = BTreeSet::new();
        let mut highest = BTreeMap::<u64, u64>::new();
        for message in harness.received(client).iter().filter(|message| message.get(35) == "8") {
            assert!(seen.insert(message.get(17).to_owned()), "client {client} gets {message} twice");
            if message.get(150) == "F" {
                let order = message.number(37);
                *cum.entry((client, order)).or_default() += message.number(32);
                let top = highest.entry(order).or_default();
                *top = (*top).max(message.number(14));
            }
        }
        for (order, top) in highest {
            assert_eq!(cum[&(client, order)], top, "LastQty of order {order} adds up to its CumQty");
        }
    }
    cum
}

fn check(acts: &[Act], network: Network, lose: u64, in_flight_limit: u64) -> Result<(), TestCaseError> {
    let mut harness =
        Harness::with(HarnessConfig { gateways: 2, in_flight_limit, ..HarnessConfig::default() });
    harness.hub.lose(lose, network.seed);
    harness.network = network;
    let mut requests = Requests::default();
    for client in 0..CLIENTS {
        harness.connect(client, client % 2);
    }
    harness.settle();
    for act in acts {
        perform(&mut harness, &mut requests, act);
    }
    come_to_rest(&mut harness);

    let executed = executed(&harness);
    for (client, name) in requests.asked.keys() {
        let answers: Vec<_> = harness
            .received(*client)
            .iter()
            .filter(|message| message.get(11) == name || message.get(379) == name)
            .filter(|message| {
                let asked = !message.get(41).is_empty();
                // If the client has left the gateway that asked the engine about a request, the next one passes on the engine's answer.
                let is_unknown = (message.get(150), message.get(39)) == ("I", "8");
                is_unknown
                    || matches!(message.get(35), "9" | "j")
                    || matches!(message.get(150), "0" | "8" | "5")
                    || message.get(150) == "4" && asked
            })
            .collect();
        // If a client leaves before it gets a gateway's own refusal, the next gateway refuses the request
        // again. Requests that reached the exchange have one answer.
        let done = answers.iter().filter(|message| matches!(message.get(150), "0" | "5" | "4")).count();
        let is_executed = executed.contains(&(*client, name.clone()));
        let right = !answers.is_empty() && (is_executed || done == 0) && (answers.len() <= 1 || done == 0);
        prop_assert!(right, "client {} asked {}: {:?}", client, name, answers);
    }
    for message in (0..CLIENTS).flat_map(|client| harness.received(client)) {
        // Such an answer reaches a client only to say that its order does not exist.
        prop_assert!(message.get(790) != "~gateway~" || message.get(37) == "NONE", "{}", message);
    }
    prop_assert_eq!(clients_view(&harness), engines_view(&harness));
    prop_assert_eq!(harness.core.engine.machine().audit(), Ok(()));
    prop_assert_eq!(harness.core.engine.position(), harness.core.last());
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, rng_seed: proptest::test_runner::RngSeed::Fixed(41), ..ProptestConfig::default() })]

    #[test]
    fn every_request_has_one_answer_and_clients_and_engine_agree_on_the_fills(
        acts in proptest::collection::vec(act(), 20..120), network in network(), lose in 0u64..20,
        in_flight_limit in prop::sample::select(vec![12u64, 1_000]),
    ) {
        check(&acts, network, lose, in_flight_limit)?;
    }
}

/// The second gateway asks the engine about requests that the client has sent again, and passes none of the answers on. The client logs
/// out before it has the report on its last cancel, which precedes those answers, and asks the first gateway for it.
#[test]
fn answers_to_a_gateways_own_questions_do_not_displace_a_report_that_is_sent_again() {
    use Act::*;
    let order = |kind| Order { client: 0, side: 1, qty: 1, price: 190, kind };
    let (cancel, to_second) = (Cancel { client: 0, back: 0 }, Connect { client: 0, gate: 1 });
    let at_first =
        [Turns(2), order(3), Turns(8), HangUp(1), LogOut(2), Turns(7), cancel.clone(), order(7), Turns(9)];
    let moving = [to_second.clone(), Turns(3), HangUp(0), to_second];
    let replace = Replace { client: 0, back: 2, qty: 1, price: 190 };
    let at_second = [order(3), order(0), replace, Turns(8), cancel, Turns(4), LogOut(0), Turns(3)];
    let acts = [&at_first[..], &moving, &at_second].concat();
    check(&acts, Network::new(6, 2, 11, 13_888_649_375_949_401_994), 17, 12).unwrap();
}

/// A gateway's own rejection is lost with its connection. The next gateway asks the engine about the order, but the client logs out
/// before the answer comes, and gets it at a third logon.
#[test]
fn a_client_that_keeps_changing_gateways_learns_that_its_rejected_order_does_not_exist() {
    use Act::*;
    let order = |client, price, kind| Order { client, side: 1, qty: 1, price, kind };
    let stop = || order(0, 190, 3);
    let connect = |client, gate| Connect { client, gate };
    let replace = Replace { client: 0, back: 0, qty: 1, price: 190 };
    let acts = [
        &[
            FailOver(0),
            order(2, 190, 2),
            HangUp(2),
            LogOut(0),
            stop(),
            LogOut(1),
            Turns(5),
            replace,
            LogOut(3),
            Turns(8),
        ][..],
        &[
            connect(2, 1),
            Turns(8),
            stop(),
            FailOver(0),
            Turns(1),
            FailOver(0),
            order(2, 190, 0),
            order(0, 195, 7),
        ],
        &[
            order(0, 190, 0),
            stop(),
            Turns(3),
            stop(),
            connect(0, 0),
            stop(),
            Turns(11),
            connect(0, 0),
            FailOver(0),
        ],
        &[connect(2, 0), LogOut(1), LogOut(0), Turns(5), HangUp(0), Turns(22), LogOut(2)],
    ];
    check(&acts.concat(), Network::new(12, 0, 17, 16_272_076_413_844_993_949), 11, 12).unwrap();
}
