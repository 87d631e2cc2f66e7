//! Counts the instructions of a trade that sets a new high, without trailing stops and with 100,000 of them:
//! `cargo bench -p exchange --bench trailing_stops`. It needs valgrind.

#![allow(clippy::print_stdout)]

mod flow;

use exchange::Limits;
use exchange_messages::command::NewOrder;
use exchange_messages::stops::Trail;
use exchange_messages::terms::{Checks, OrderType, Side, Terms, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Price, Qty};
use flow::{BenchExchange, FlowCommand, MIDDLE};
use std::process::Command;
use wire::{AttachmentBuffer, SessionId};

const STOPS: i64 = 100_000;
/// The price falls by this many ticks while the stops are entered, so they have this many different best prices.
/// The counted trades then rise by twice as many.
const STEPS: i64 = 5_000;
const TICK: i64 = 5;

/// Callgrind counts only within this function.
#[inline(never)]
fn counted_work(work: &mut dyn FnMut()) {
    std::hint::black_box(work)();
}

fn execute(stops: i64) {
    let mut venue = BenchExchange::new(1, Checks::Funds, Limits::default());
    let mut sent = 0;
    let mut order = |side, price| {
        sent += 1;
        let client = if side == Side::Buy { 1 } else { 2 };
        let cl_ord_id = ClOrdId::new(format!("{sent}").as_bytes()).expect("a few digits");
        let terms = Terms::limit(InstrumentId(0), side, Price(price), Qty(1));
        NewOrder { session: SessionId(client), client_seq: 2, terms, cl_ord_id, account: AccountId(client) }
    };
    for step in 0..STEPS {
        let price = MIDDLE - TICK * step;
        venue.apply_all(&[Side::Sell, Side::Buy].map(|side| FlowCommand::New(order(side, price))));
        for number in 0..stops / STEPS {
            // Every distance is longer than the fall.
            let spread = u32::try_from((step * 31 + number * 97) % 3_000).expect("below 3,000");
            let (ticks, basis_points) =
                if number % 2 == 0 { (6_000 + spread, 0) } else { (0, 3_000 + spread) };
            let mut stop = order(Side::Sell, 0);
            (stop.terms.order_type, stop.terms.time_in_force) =
                (OrderType::Stop, TimeInForce::GoodTillCancel);
            let trail = AttachmentBuffer::of(&Trail { ticks, basis_points, tick: Price(0) });
            let (input, _) = venue.next_input(exchange_messages::Command::NewOrder(&stop));
            venue.exchange.execute(&input, None, trail.get(), &mut venue.sink);
        }
    }
    let [offers, takers] = [Side::Sell, Side::Buy].map(|side| {
        let prices = (1..=2 * STEPS).map(|step| MIDDLE + TICK * (step + 1 - STEPS));
        prices.map(|price| FlowCommand::New(order(side, price))).collect::<Vec<_>>()
    });
    venue.apply_all(&offers);
    counted_work(&mut || venue.apply_all(&takers));
    assert_eq!(venue.exchange.resting_orders() as i64, stops, "only the stops are still open");
}

/// The instructions for each trade.
fn count(stops: i64) -> i64 {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=callgrind", "--quiet", "--toggle-collect=*counted_work*"]);
    valgrind.arg(format!("--callgrind-out-file={}", file.path().display()));
    valgrind.arg(std::env::current_exe().expect("this program has a path")).arg(stops.to_string());
    assert!(valgrind.status().expect("valgrind is installed").success());
    let counts = std::fs::read_to_string(file).expect("callgrind has written its file");
    let total = counts.lines().find_map(|line| line.strip_prefix("totals: ")?.trim().parse::<i64>().ok());
    total.expect("the file has a total") / (2 * STEPS)
}

fn main() {
    match std::env::args().find_map(|argument| argument.parse().ok()) {
        Some(stops) => execute(stops),
        None => {
            [0, STOPS].into_iter().for_each(|stops| println!("{stops} stops: {} instructions", count(stops)));
        }
    }
}
