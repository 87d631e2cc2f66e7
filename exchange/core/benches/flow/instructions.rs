//! Instructions for each command, counted by callgrind. They are the same on a busy machine and on a quiet one.

use crate::customers::{self, Retail};
use crate::flow::{Flow, FlowCommand};
use crate::scenarios::{ALL_FEATURES, Scenario, mix, take};
use exchange::Limits;
use exchange_messages::terms::Checks;
use std::hint::black_box;
use std::process::{Command, Stdio, exit};

/// So many ids are in use before, that the exchange loads the memory of the next commands in advance.
const BEFORE: usize = 140_000;
const COUNTED: usize = 20_000;
/// Orders that fill about ten others each.
const SWEEPS: usize = COUNTED / 10;

/// What is counted, and its goal.
const COUNTS: [(&str, Option<u64>); 12] = [
    ("new order", Some(1_200)),
    ("cancel", Some(950)),
    ("fill", Some(850)),
    ("replace", None),
    ("realistic mix", None),
    (ALL_FEATURES, None),
    ("matching thread", Some(2_000)),
    ("thread that forgets ids", None),
    (customers::FLOWS[0].0, None),
    (customers::FLOWS[1].0, None),
    (customers::FLOWS[2].0, None),
    (customers::FLOWS[3].0, None),
];

/// Callgrind counts only within this function.
#[inline(never)]
fn counted_work(work: &mut dyn FnMut()) {
    black_box(work)();
}

/// Executes one flow, and prints by how much its instructions are divided: 0 if this release cannot execute it.
pub(crate) fn execute(name: &str) {
    let (name, _) = COUNTS.into_iter().find(|(known, _)| *known == name).expect("the parent names a flow");
    let (mut flow, mut limits) = (Flow::new(1, 1), Limits::default());
    let (before, measured): (_, Vec<FlowCommand>) = match name {
        "new order" => (take(BEFORE, || flow.resting()), take(COUNTED, || flow.resting())),
        "cancel" => {
            (take(BEFORE, || flow.resting()), (0..COUNTED).filter_map(|_| flow.cancelling()).collect())
        }
        "replace" => {
            (take(BEFORE, || flow.resting()), (0..COUNTED).filter_map(|_| flow.replacing()).collect())
        }
        "fill" => (take(BEFORE, || flow.resting_within(10)), take(SWEEPS, || flow.taking(10, 50))),
        "thread that forgets ids" => {
            // As the default engine does after two million ids.
            (limits.names, limits.resting_orders) = (1 << 18, 1 << 15);
            (mix(&mut flow, 2 * BEFORE), mix(&mut flow, COUNTED))
        }
        _ => (mix(&mut flow, BEFORE), mix(&mut flow, COUNTED)),
    };
    let mut scenario = Scenario { name, instruments: 1, before, measured, limits: Some(limits) };
    let mut divisor = scenario.measured.len() as u64;
    if let Some((_, has_customers, has_contract)) = customers::FLOWS.into_iter().find(|flow| flow.0 == name) {
        let mut retail = Retail::new(limits, has_customers, has_contract);
        retail.adapt(&mut scenario.before);
        retail.adapt(&mut scenario.measured);
        retail.apply_all(&scenario.before, true);
        counted_work(&mut || retail.apply_all(&scenario.measured, false));
    } else if name.contains("thread") {
        let mut thread = scenario.thread(Checks::Funds);
        thread.fill_ring(&scenario.measured);
        counted_work(&mut || thread.drain_ring());
    } else if let Some(mut venue) = scenario.exchange(Checks::Funds) {
        let first = venue.sink.outbound().0;
        counted_work(&mut || venue.apply_all(&scenario.measured));
        if name == "fill" {
            // One event accepts an order, and two report each fill.
            divisor = (venue.sink.outbound().0 - first - divisor) / 2;
        }
    } else {
        divisor = 0;
    }
    println!("{divisor}");
}

/// Runs this program under callgrind for each flow. `keep`: a directory for callgrind's files.
pub(crate) fn print_table(only: Option<&str>, keep: Option<&str>) {
    let temporary = tempfile::tempdir().expect("a temporary directory");
    let directory = keep.map_or(temporary.path(), std::path::Path::new);
    let program = std::env::current_exe().expect("this program has a path");
    let start = |(name, goal): (&'static str, Option<u64>)| {
        let file = directory.join(name.replace(' ', "-"));
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=callgrind", "--quiet", "--toggle-collect=*counted_work*"]);
        valgrind
            .arg(format!("--callgrind-out-file={}", file.display()))
            .arg(&program)
            .args(["--counted", name]);
        let child = valgrind.stdout(Stdio::piped()).spawn().unwrap_or_else(|error| {
            eprintln!("--instructions needs valgrind, which does not start: {error}");
            exit(2)
        });
        (name, goal, file, child)
    };
    let chosen = COUNTS
        .into_iter()
        .filter(|(name, _)| only.is_none_or(|only| name.contains(only) || *name == "new order"));
    let running: Vec<_> = chosen.map(start).collect();
    println!("{:<26} {:>12} {:>6}", "", "instructions", "goal");
    let mut new_order = 0;
    for (name, goal, file, child) in running {
        let output = child.wait_with_output().expect("it was started");
        let divisor: u64 =
            String::from_utf8_lossy(&output.stdout).trim().parse().expect("the flow has ended");
        let counts = std::fs::read_to_string(file).expect("callgrind has written its file");
        let total = counts.lines().find_map(|line| line.strip_prefix("totals: ")?.trim().parse::<u64>().ok());
        // Fills are counted without the orders that cause them.
        let orders = if name == "fill" { SWEEPS as u64 * new_order } else { 0 };
        if let Some(each) = (total.expect("the file has a total") - orders).checked_div(divisor) {
            if name == "new order" {
                new_order = each;
            }
            println!("{name:<26} {each:>12} {:>6}", goal.map(|goal| goal.to_string()).unwrap_or_default());
        }
    }
}
