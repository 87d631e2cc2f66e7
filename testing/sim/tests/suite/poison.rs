//! Orders that make every engine panic, among all other faults. The operator quarantines them, and every
//! guarantee holds.
//!
//! `RUSTFLAGS="--cfg lockstep_planted" CARGO_TARGET_DIR=target/planted cargo test -p sim --test suite poison::`

use sim::{plans, run_plan};
use simulator::plan::Plan;
use simulator::trace::Counts;

/// Each run has two such orders.
const RUNS: u64 = 40;

#[test]
fn commands_that_make_engines_panic_are_quarantined() {
    let mut counts = Counts::new();
    for seed in 0..RUNS {
        let outcome = run_plan(Plan { poison: 2, ..plans::of(seed) }, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        for (what, times) in outcome.counts {
            *counts.entry(what).or_default() += times;
        }
    }
    let count = |what| counts.get(what).copied().unwrap_or(0);
    println!("{counts:#?}");
    // Some orders are refused before they reach the panic.
    assert!(count("engine panicked") >= RUNS, "{counts:?}");
    assert!(count("engine stopped before it") > 0 && count("operator quarantined") > 0, "{counts:?}");
    // Two engines leave out each command, and engines that restart do so again.
    assert!(count("command left out") >= 2 * RUNS, "{counts:?}");
    assert!(count("quarantine in the stream") >= RUNS, "{counts:?}");
}
