//! The flows of `scripts/bench matching`, and the exchanges that execute them.

use crate::flow::{self, BenchExchange, CommandReceiver, Flow, FlowCommand, REALISTIC};
use crate::thread::MatchingThread;
use crate::{all_features, lobster};
use exchange::Limits;
use exchange_messages::terms::Checks;
use wire::command::RulesVersion;

/// Open orders in one busy instrument.
const OPEN: usize = 20_000;
/// Frames that are stamped, then executed.
pub(crate) const RING: usize = 1_024;

/// The name of the flow that a whole matching thread executes.
pub(crate) const THREAD: &str = "matching thread";
/// The name of the flow with drop copies, limits for the instrument, a price corridor and a base asset.
pub(crate) const ALL_FEATURES: &str = "mix with all features";

/// The flows, in the order of the table.
pub(crate) const FLOWS: [&str; 11] = [
    THREAD,
    "realistic mix",
    "add",
    "cancel",
    "replace",
    "IOC sweeps of 10",
    "deep book (1,000,000)",
    "10,000 instruments, Zipf",
    "old ids forgotten",
    ALL_FEATURES,
    "LOBSTER day",
];

/// A measured flow: what is executed before, and what is measured.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) instruments: u32,
    pub(crate) before: Vec<FlowCommand>,
    pub(crate) measured: Vec<FlowCommand>,
    /// `None` for limits that hold all orders and ids of the flow.
    pub(crate) limits: Option<Limits>,
}

pub(crate) fn take(count: usize, mut next: impl FnMut() -> FlowCommand) -> Vec<FlowCommand> {
    (0..count).map(|_| next()).collect()
}

/// Commands of the realistic mix in one instrument.
pub(crate) fn mix(flow: &mut Flow, count: usize) -> Vec<FlowCommand> {
    take(count, || flow.mixed(&REALISTIC, OPEN))
}

impl Scenario {
    /// The flow with this name, of about so many commands. `None` if the recording of a day is missing.
    pub(crate) fn named(name: &'static str, commands: usize) -> Option<Self> {
        let seed = FLOWS.iter().position(|flow| *flow == name).expect("one of them") as u64;
        let instruments = if name == "10,000 instruments, Zipf" { 10_000 } else { 1 };
        let (mut flow, mut limits) = (Flow::new(seed, instruments), None);
        let (before, measured) = match name {
            THREAD | "old ids forgotten" => {
                let names = limits.insert(Limits::default()).names as usize;
                (mix(&mut flow, names * 5 / 4), mix(&mut flow, commands))
            }
            "realistic mix" | ALL_FEATURES => (mix(&mut flow, OPEN), mix(&mut flow, commands)),
            "add" => (Vec::new(), take(commands.min(1_000_000), || flow.resting())),
            "cancel" => {
                let before = take(commands.min(1_000_000), || flow.resting());
                let cancels = (0..before.len()).filter_map(|_| flow.cancelling()).collect();
                (before, cancels)
            }
            "replace" => {
                (take(100_000, || flow.resting()), (0..commands).filter_map(|_| flow.replacing()).collect())
            }
            "IOC sweeps of 10" => {
                let mut sweeps = Vec::new();
                while sweeps.len() < commands {
                    sweeps.extend(take(10, || flow.resting_within(10)));
                    sweeps.push(flow.taking(10, 50));
                }
                (Vec::new(), sweeps)
            }
            "deep book (1,000,000)" => {
                let before = take(1_000_000, || flow.resting_within(5_000));
                (before, take(commands, || flow.mixed(&REALISTIC, 1_000_000)))
            }
            "10,000 instruments, Zipf" => {
                (take(200_000, || flow.resting()), take(commands, || flow.mixed(&REALISTIC, 200_000)))
            }
            _ => {
                let Some((measured, skipped)) = lobster::day() else {
                    println!(
                        "{name}: skipped, the recording does not lie beside the repository (shared/data)"
                    );
                    return None;
                };
                println!(
                    "{name}: {} commands; {skipped} messages of it say nothing to ask for",
                    measured.len()
                );
                (Vec::new(), measured)
            }
        };
        Some(Self { name, instruments, before, measured, limits })
    }

    fn limits(&self) -> Limits {
        let commands = u32::try_from(self.before.len() + self.measured.len()).expect("some millions");
        self.limits.unwrap_or(Limits {
            instruments: self.instruments.max(16),
            sessions: 1 << 10,
            // A participant may take half of the room that is left.
            resting_orders: commands + commands / 16,
            names: commands * 9 / 4,
            accounts: 128,
            holdings: self.instruments * flow::CLIENTS + 1,
            participants: 128,
            currencies: 4,
            trades: commands.min(1 << 20),
            levels: 1 << 17,
            events_reserved: 1 << 16,
        })
    }

    /// An exchange that has executed what comes before; `None` if the flow does not exist with these checks.
    pub(crate) fn exchange(&self, checks: Checks) -> Option<BenchExchange> {
        let has_all = self.name == ALL_FEATURES;
        let mut venue = BenchExchange::new(if has_all { 0 } else { self.instruments }, checks, self.limits());
        if has_all {
            if checks != Checks::Funds {
                return None;
            }
            all_features::set_up(&mut venue);
        }
        venue.exchange.prefault();
        self.before.iter().for_each(|command| venue.apply(command.command()));
        Some(venue)
    }

    /// A matching thread that has executed what comes before.
    pub(crate) fn thread(&self, checks: Checks) -> MatchingThread {
        let mut thread = MatchingThread::new(self.limits());
        thread.receive(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        flow::set_up(self.instruments, checks, &mut thread);
        thread.replica.prefault();
        for commands in self.before.chunks(RING) {
            thread.fill_ring(commands);
            thread.drain_ring();
        }
        thread
    }
}
