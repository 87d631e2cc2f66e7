//! The longest commands while limits are raised to millions, beside the same commands without that: `scripts/bench raise-limit`. Times are CPU
//! time of the thread, with that of the kernel for its page faults.

#![allow(clippy::print_stdout)]

use exchange::{EventSink, Exchange, Limits, RULES, Sequenced};
use exchange_messages::command::{
    CancelOrder, DefineInstrument, NewOrder, RaiseLimit, ResetSeqNums, SequenceNumberRequest, SessionLogon,
};
use exchange_messages::terms::{EngineLimit, InstrumentTerms, Side, Terms};
use exchange_messages::{AccountId, ClOrdId, Command, InstrumentId, Price, Qty, Symbol};
use hdrhistogram::Histogram;
use rustix::time::{ClockId, clock_gettime};
use wire::command::{RulesVersion, Tick};
use wire::operators::OperatorAction;
use wire::{Chain, Epoch, Incarnation, Nanos, NodeId, Position, Seq, SessionId};

const ACME: InstrumentId = InstrumentId(1);
const SESSION: SessionId = SessionId(1);
/// Open orders, and ClOrdIDs that are in use, when the limits are raised.
const OPEN: u64 = 100_000;
const USED: u64 = 1_500_000;
/// Commands that are timed.
const TIMED: u64 = 400_000;

struct Engine {
    exchange: Exchange,
    sink: EventSink,
    seq: u64,
}

impl Engine {
    fn new() -> Self {
        let mut exchange = Exchange::new(Limits::default()).expect("the default limits can be granted");
        exchange.prefault();
        let mut engine = Self { exchange, sink: EventSink::with_capacity(4096), seq: 0 };
        engine.apply(&Command::RulesVersion(&RulesVersion { rules: RULES, reserved: [0; 4] }));
        let symbol = Symbol::new(b"ACME").expect("short and printable");
        let terms = InstrumentTerms::plain(ACME, symbol, 2, Price(1), Qty(1));
        engine.apply(&Command::DefineInstrument(&DefineInstrument { terms }));
        engine.apply(&Command::SessionLogon(&SessionLogon {
            session: SESSION,
            client_seq: 1,
            reset: ResetSeqNums::No,
            numbers: SequenceNumberRequest::Unasked,
            cancel: Default::default(),
        }));
        for number in 0..OPEN {
            engine.order(number, 1 + (number % 5_000) as i64);
        }
        for number in OPEN..USED {
            engine.enter_and_cancel(number);
        }
        engine
    }

    fn apply(&mut self, command: &Command<'_>) {
        self.seq += 1;
        let at = Position { epoch: Epoch(1), seq: Seq(self.seq), chain: Chain(self.seq) };
        let timestamp = Nanos(self.seq);
        self.sink.begin(at, timestamp);
        let (source, incarnation) = (NodeId(1), Incarnation(1));
        let input = Sequenced { at, timestamp, source, incarnation, command: *command };
        self.exchange.execute(&input, None, wire::Attachments::NONE, &mut self.sink);
    }

    fn order(&mut self, number: u64, price: i64) {
        let terms = Terms::limit(ACME, Side::Buy, Price(price), Qty(1));
        let (cl_ord_id, account) = (id(number), AccountId(0));
        self.apply(&Command::NewOrder(&NewOrder {
            session: SESSION,
            client_seq: 2,
            cl_ord_id,
            terms,
            account,
        }));
    }

    /// Every second command cancels the order before it.
    fn enter_and_cancel(&mut self, number: u64) {
        if number.is_multiple_of(2) {
            return self.order(number, 9_000 + (number % 100) as i64);
        }
        self.apply(&Command::CancelOrder(&CancelOrder {
            session: SESSION,
            client_seq: 2,
            cl_ord_id: id(number),
            orig_cl_ord_id: id(number - 1),
            instrument: ACME,
            side: Side::Buy,
            reserved: [0; 3],
        }));
    }
}

fn id(number: u64) -> ClOrdId {
    ClOrdId::new(format!("order-{number}").as_bytes()).expect("short and printable")
}

/// How long this thread has been executed, in nanoseconds.
fn cpu_time() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec.unsigned_abs() * 1_000_000_000 + time.tv_nsec.unsigned_abs()
}

/// Times each command. Meanwhile nine others raise a limit each, or do nothing.
fn measure(raises: bool) -> (Histogram<u64>, u64) {
    let mut engine = Engine::new();
    let mut times = Histogram::new(3).expect("three digits");
    let mut longest = 0;
    let higher = [65_536, 1 << 20, 8_000_000, 64_000_000, 1 << 20, 16_000_000, 1 << 20, 256, 60_000_000];
    let mut limits = EngineLimit::ALL.into_iter().zip(higher);
    for number in 0..TIMED {
        if number % 10_000 == 5_000
            && let Some((limit, value)) = limits.next()
        {
            let before = cpu_time();
            if raises {
                let act = OperatorAction::default();
                engine.apply(&Command::RaiseLimit(&RaiseLimit { limit, reserved: [0; 3], value, act }));
                assert_eq!(engine.exchange.limits().get(limit), value);
            } else {
                engine.apply(&Command::Tick(&Tick {}));
            }
            longest = longest.max(cpu_time() - before);
        }
        let before = cpu_time();
        engine.enter_and_cancel(USED + number);
        times.saturating_record(cpu_time() - before);
    }
    (times, longest)
}

fn main() {
    println!("microseconds             median   99.99 %   longest   the command that raises a limit");
    for round in 1..=3 {
        for (name, raises) in [("without", false), ("limits raised", true)] {
            let (times, longest) = measure(raises);
            let micros = |nanos: u64| nanos as f64 / 1e3;
            println!(
                "{round} {name:<20} {:>8.2} {:>9.1} {:>9.1} {:>9.1}",
                micros(times.value_at_quantile(0.5)),
                micros(times.value_at_quantile(0.9999)),
                micros(times.max()),
                micros(longest)
            );
        }
    }
}
