//! Measures the time in the gateway alone: from a client's order until its command is sent, and from the
//! order's event until the report is sent. Sockets are in memory, and so is the exchange, which the tests
//! have too. `scripts/bench gateway` runs this, and then compares a whole process with a bare echo.

#![allow(clippy::disallowed_methods, reason = "a measurement reads the clock")]
#![allow(clippy::print_stdout, reason = "it prints its figures")]
#![allow(clippy::unwrap_used, reason = "an exchange in memory cannot fail")]
#![allow(dead_code, reason = "the tests use more of their exchange")]

#[path = "../tests/suite/exchange.rs"]
mod exchange;
#[path = "../tests/suite/log_source.rs"]
mod log_source;
#[path = "../tests/suite/memory.rs"]
mod memory;
#[path = "../tests/suite/network.rs"]
mod network;

use exchange_config::SessionLimits;
use exchange_frontend::{ClientConfig, PendingLogonLimits, SessionsConfig, ThrottleSettings};
use exchange_messages::terms::CancelOnDisconnect;
use fix::{Config, MemoryOutbox, Output, Session, tags};
use gateway::{ClientEvent, ClientOutput, ConnectionId, GatewayNode};
use hdrhistogram::Histogram;
use log_source::LogSource;
use memory::{Hub, Memory};
use network::Network;
use node::ThreadConfig;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Instant;
use test_support::allocations::{self, CountingAllocator};
use wire::{Nanos, NodeId, SessionId};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const GATEWAY: NodeId = NodeId(10);
const CONNECTION: ConnectionId = ConnectionId(1);
const START: Nanos = Nanos(1_800_000_000_000_000_000);
/// Time between two steps.
const STEP: Nanos = Nanos(200_000);
/// Orders of a run. The exchange in memory has room for the ids of this many, and of their cancels.
const ORDERS: u64 = 7_000;
/// Orders until the buffers have grown and measuring begins.
const WARM_UP_ORDERS: u64 = 2_000;
/// Bytes that the session keeps for resends. They are full when measuring begins.
const RESEND_BYTES: usize = 256 << 10;
/// More than the caches of a core hold.
const OTHER_WORK_BYTES: usize = 2 << 20;

/// One direction through the gateway: its times and allocations.
struct Direction {
    nanos: Histogram<u64>,
    allocations: u64,
    bytes: usize,
}

impl Direction {
    fn new() -> Self {
        let nanos = Histogram::new_with_bounds(1, Nanos::SECOND.0, 3).expect("up to a second");
        Self { nanos, allocations: 0, bytes: 0 }
    }

    /// Runs `act`, and records its time once everything is warm.
    fn time(&mut self, is_warm: bool, act: impl FnOnce()) {
        let (before, start) = (allocations::count(), Instant::now());
        act();
        let took = start.elapsed();
        if is_warm {
            self.allocations += allocations::count() - before;
            self.nanos.saturating_record(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX).max(1));
        }
    }
}

/// A gateway with one client, and the exchange.
struct TestSetup {
    now: Nanos,
    core: exchange::Core,
    network: Network,
    node: GatewayNode<Memory, exchange_frontend::ExchangeFrontend>,
    client: Session<MemoryOutbox>,
    to_gateway: Vec<u8>,
    to_client: Vec<u8>,
}

fn config() -> SessionsConfig {
    let limits = SessionLimits { rate: u32::MAX, hard_rate: u32::MAX, in_flight: u32::MAX };
    SessionsConfig {
        gateway: GATEWAY,
        comp_id: "EXCHANGE".to_owned(),
        clients: vec![ClientConfig {
            session: SessionId(1),
            comp_id: "CLIENT1".to_owned(),
            version: fix::Version::Fix44,
            limits,
            cancel_on_disconnect: CancelOnDisconnect::NEVER,
            schedule: Default::default(),
        }],
        venue: None,
        heartbeat_limits_secs: (1, 300),
        pending_logons: PendingLogonLimits {
            logon_timeout: Nanos(10 * Nanos::SECOND.0),
            max_logon_bytes: 4 << 10,
            max_received_bytes: 64 << 10,
            max_connections: 16,
            throttle: ThrottleSettings { max_failures: 0, retry_interval: Nanos::SECOND },
        },
        resend_messages: 4_096,
        resend_bytes: RESEND_BYTES,
        max_report: wire::ReportSeq::LIMIT,
        compact_events: true,
        in_flight_limit: 1_024,
    }
}

impl TestSetup {
    /// Starts everything, and logs the client on.
    fn new() -> Self {
        let (hub, log_source) = (Hub::default(), LogSource::default());
        let ports = exchange::ports(&hub, GATEWAY, 1_024, &log_source);
        let mut setup = Self {
            now: START,
            core: exchange::Core::new(
                &hub,
                START,
                vec![GATEWAY],
                ::exchange::Limits::default(),
                ::exchange::RULES,
            ),
            network: Network::default(),
            node: GatewayNode::new(
                exchange_frontend::ExchangeFrontend::new(&config()),
                exchange::settings(GATEWAY, 1, 4_096),
                ports,
            ),
            client: Session::new(
                Config::initiator("CLIENT1", "EXCHANGE"),
                MemoryOutbox::new(RESEND_BYTES, 4_096),
            ),
            to_gateway: Vec::with_capacity(RESEND_BYTES),
            to_client: Vec::with_capacity(RESEND_BYTES),
        };
        while !setup.node.frontend().sessions().is_open() {
            setup.step();
        }
        let from = IpAddr::V4(Ipv4Addr::LOCALHOST);
        setup.node.handle_client(setup.now, CONNECTION, ClientEvent::Connected(from), &mut |_| {});
        setup.client.connected(setup.now);
        while !setup.client.is_logged_on() {
            setup.receive();
            setup.step();
        }
        setup
    }

    /// The exchange takes what the gateway has sent, and answers.
    fn run_exchange(&mut self) {
        self.now = self.now.saturating_add(STEP);
        self.core.step(self.now, &mut self.network);
    }

    fn step(&mut self) {
        self.process_client();
        self.run_exchange();
        self.process_exchange();
    }

    /// The gateway takes the client's bytes, and sends commands.
    fn process_client(&mut self) {
        let Self { now, node, to_gateway, to_client, .. } = self;
        let out = &mut |output: ClientOutput<'_>| carry_out(output, to_client);
        if !to_gateway.is_empty() {
            node.handle_client(*now, CONNECTION, ClientEvent::Received(to_gateway), out);
        }
        node.do_work(*now, out).unwrap();
        to_gateway.clear();
    }

    /// The gateway takes the exchange's messages, and sends reports.
    fn process_exchange(&mut self) {
        let Self { now, node, to_client, .. } = self;
        node.do_work(*now, &mut |output| carry_out(output, to_client)).unwrap();
    }

    /// The client takes its messages. Returns the length of the last report.
    fn receive(&mut self) -> usize {
        let mut report = 0;
        self.client.handle_bytes(self.now, &self.to_client);
        self.client.handle_timeout(self.now);
        while let Some(output) = self.client.poll_output() {
            match output {
                Output::Transmit(bytes) => self.to_gateway.extend_from_slice(bytes),
                Output::Application(message) => {
                    assert!(message.get(tags::EXEC_TYPE).is_some_and(|kind| matches!(kind, b"0" | b"4")));
                    report = self.to_client.len();
                }
                Output::Disconnect(why) => panic!("{why}"),
                _ => {}
            }
        }
        self.to_client.clear();
        report
    }

    /// The client sends an order that rests, or its cancel.
    fn send_request(&mut self, nth: u64, cancel: bool) {
        let now = self.now;
        self.client.send(now, if cancel { "F" } else { "D" }, |fields| {
            if cancel {
                fields.text(tags::CL_ORD_ID, format_args!("20270115-C{nth:06}"));
                fields.text(tags::ORIG_CL_ORD_ID, format_args!("20270115-D{nth:06}"));
            } else {
                fields.text(tags::CL_ORD_ID, format_args!("20270115-D{nth:06}"));
                fields.char(tags::ORD_TYPE, '2');
                fields.decimal(tags::PRICE, 1_000 + 5 * (nth % 100) as i64, 2);
            }
            fields.str(tags::SYMBOL, "ABC");
            fields.char(tags::SIDE, '1');
            fields.timestamp(tags::TRANSACT_TIME, now);
            fields.u64(tags::ORDER_QTY, 100);
        });
        self.receive();
    }
}

fn carry_out(output: ClientOutput<'_>, to_client: &mut Vec<u8>) {
    match output {
        ClientOutput::Transmit(_, bytes) => to_client.extend_from_slice(bytes),
        ClientOutput::Close(_) => panic!("the gateway closed the connection"),
    }
}

/// Other work on the gateway's core: it drops everything of the gateway from the caches.
fn run_others(memory: &mut [u8]) {
    memory.iter_mut().step_by(64).for_each(|byte| *byte = byte.wrapping_add(1));
    std::hint::black_box(memory);
}

/// Runs both directions. Other work comes before each step.
fn run(others: &mut [u8]) -> [Direction; 2] {
    let mut setup = TestSetup::new();
    let [mut inwards, mut outwards] = [Direction::new(), Direction::new()];
    for nth in 0..ORDERS {
        let is_warm = nth >= WARM_UP_ORDERS;
        setup.send_request(nth, false);
        inwards.bytes = setup.to_gateway.len();
        run_others(others);
        inwards.time(is_warm, || setup.process_client());
        setup.run_exchange();
        run_others(others);
        outwards.time(is_warm, || setup.process_exchange());
        outwards.bytes = setup.receive();
        assert!(outwards.bytes > 0, "the order is answered at once");
        setup.send_request(nth, true);
        setup.step();
        assert!(setup.receive() > 0, "and so is its cancel");
    }
    [inwards, outwards]
}

/// The median time between two readings of the clock.
fn clock_ns() -> u64 {
    let mut nothing = Direction::new();
    (0..100_000).for_each(|_| nothing.time(true, || {}));
    nothing.nanos.value_at_quantile(0.5)
}

fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let number = |flag: &str, or: u8| {
        let at = arguments.iter().position(|argument| argument == flag);
        at.and_then(|at| arguments.get(at + 1)).and_then(|text| text.parse().ok()).unwrap_or(or)
    };
    let (runs, priority) = (number("--runs", 9), number("--priority", 10));
    // A higher priority keeps other processes out of the measurement.
    ThreadConfig { priority, ..ThreadConfig::ORDINARY }.apply();
    println!(
        "The gateway by itself, sockets in memory: medians of {runs} runs of {} orders; the clock costs {} ns of each",
        ORDERS - WARM_UP_ORDERS,
        clock_ns()
    );
    println!(
        "{:<58}{:>8}{:>10}{:>10}{:>10}{:>16}",
        "", "bytes", "p50 ns", "p99 ns", "p99.9 ns", "allocations"
    );
    for (others, whose) in [(0, ""), (OTHER_WORK_BYTES, ", behind others on its core")] {
        let mut others = vec![0; others];
        let runs: Vec<_> = (0..runs.max(1)).map(|_| run(&mut others)).collect();
        for (at, name) in
            ["FIX order in, command packet out", "frame and event in, FIX report out"].iter().enumerate()
        {
            let of = |figure: &dyn Fn(&Direction) -> f64| {
                median(runs.iter().map(|directions| figure(&directions[at])).collect())
            };
            print!("{:<58}{:>8}", format!("{name}{whose}"), runs[0][at].bytes);
            for quantile in [0.5, 0.99, 0.999] {
                print!("{:>10.0}", of(&|direction| direction.nanos.value_at_quantile(quantile) as f64));
            }
            println!(
                "{:>16.3}",
                of(&|direction| direction.allocations as f64 / direction.nanos.len() as f64)
            );
        }
    }
}
