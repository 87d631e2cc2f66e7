//! Market makers under overload, with logouts and changes of gateway.

use sim::{plans, run_plan};
use simulator::plan::Plan;
use simulator::trace::{Counts, OF_FLOODS, OF_MAKERS};

const RUNS: u64 = 60;

#[test]
fn every_order_quote_and_transfer_has_one_outcome_which_its_client_learns() {
    run_seeds(plans::with_makers, OF_MAKERS);
}

#[test]
fn every_order_and_cancel_of_a_flood_has_one_outcome_which_its_client_learns() {
    run_seeds(plans::with_floods, OF_FLOODS);
}

#[test]
fn rare_cases_of_floods() {
    let cases = [
        ("a gateway restarts while its commands wait for room", &[158, 338, 547][..]),
        ("a maker moves on before the engine is asked about its resent requests", &[50, 519, 1_764]),
        ("a gateway gets a session back before the log has its last rejections", &[61, 99]),
        ("a gateway that is cut off refuses many logons", &[2_240]),
    ];
    for (case, seeds) in cases {
        for seed in seeds {
            let violation = run_plan(plans::with_floods(*seed), false).violation;
            assert!(violation.is_none(), "{case}, seed {seed}: {violation:?}");
        }
    }
}

fn run_seeds(plan: fn(u64) -> Plan, expected: &[(&str, &str)]) {
    let mut counts = Counts::default();
    for seed in 0..RUNS {
        let outcome = run_plan(plan(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        outcome.counts.into_iter().for_each(|(what, times)| *counts.entry(what).or_default() += times);
    }
    for (what, _) in expected {
        assert!(counts.get(what).is_some_and(|times| *times > RUNS), "{what}: {counts:?}");
    }
}
