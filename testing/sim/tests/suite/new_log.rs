//! Empty loggers begin a log only on an operator's order, which one supervisor spreads to the others.

use sim::{ExchangeRun as _, Simulation, plans};
use wire::Nanos;

const RUNS: u64 = 12;

/// Runs for up to a minute of virtual time, and returns whether `condition` came true.
fn reaches(simulation: &mut Simulation, condition: impl Fn(&Simulation) -> bool) -> bool {
    (0..6_000).any(|_| {
        simulation.run_until(simulation.now().saturating_add(Nanos::from_millis(10))).expect("no violation");
        condition(simulation)
    })
}

#[test]
fn no_fault_lets_a_new_log_begin_before_one_supervisor_has_the_order() {
    for seed in 0..RUNS {
        let plan = plans::of(seed);
        let faults_end = plan.fault_period;
        let mut simulation = Simulation::new(plan);
        simulation.set_founders(0);
        let has_epoch = |simulation: &Simulation| {
            simulation.decisions().is_some_and(|decisions| decisions.highest_grant().is_some())
        };
        reaches(&mut simulation, |simulation| has_epoch(simulation) || simulation.now() > faults_end);
        assert!(!has_epoch(&simulation) && simulation.reports() == 0, "seed {seed}");
        simulation.set_founders(1);
        assert!(reaches(&mut simulation, |simulation| simulation.reports() > 0), "seed {seed}");
    }
}
