//! Which engine the supervisors name first, and that no guarantee depends on the nodes that they take to share a process.

use node::configuration::ProcessEntry;
use sim::{ExchangeRun as _, Simulation, plans, run_plan};
use simulator::plan::Plan;
use wire::{Nanos, NodeId};

const RUNS: u64 = 30;

/// Each sequencer with the engine of the other number, so that the configured hot engine is not the first choice.
const CROSSED: [[&str; 2]; 2] = [["sequencer-1", "engine-2"], ["sequencer-2", "engine-1"]];

/// The nodes keep their simulated hosts, and fail one by one, as nodes of a process can.
fn crossed(mut plan: Plan) -> Plan {
    let process = |nodes: [&str; 2]| ProcessEntry {
        name: nodes.join("+"),
        threads: vec![nodes.map(str::to_owned).to_vec()],
    };
    plan.configuration.processes = CROSSED.map(process).to_vec();
    plan
}

/// The names of the leading sequencer and of the first hot engine, in a run without faults.
fn first_active(plan: Plan) -> [String; 2] {
    let (seed, nodes) = (plan.seed, plan.configuration.nodes.clone());
    let name = |id: NodeId| nodes.iter().find(|node| node.id == id).expect("a configured node").name.clone();
    let mut simulation = Simulation::new(Plan { fault_count: 0, ..plan });
    let named = (1..5_000).find_map(|millis| {
        simulation.run_until(Nanos::from_millis(millis)).expect("no violation");
        let decisions = simulation.decisions()?;
        Some([decisions.highest_grant()?.sequencer, decisions.hot_engine()?.engine])
    });
    named.unwrap_or_else(|| panic!("seed {seed}: no engine is named")).map(name)
}

#[test]
fn the_first_hot_engine_is_the_configured_one() {
    for seed in 0..RUNS {
        assert_eq!(first_active(plans::of(seed))[1], "engine-1", "seed {seed}");
    }
}

#[test]
fn the_first_hot_engine_is_in_the_process_of_the_leading_sequencer() {
    for seed in 0..RUNS {
        let [sequencer, engine] = first_active(crossed(plans::of(seed)));
        assert!(CROSSED.contains(&[&sequencer, &engine]), "seed {seed}: {sequencer} with {engine}");
    }
}

#[test]
fn every_guarantee_holds_with_shared_processes_and_two_journals_of_events() {
    let (mut damaged, mut recalls, mut carried) = (0, 0, 0);
    for seed in 0..RUNS {
        let outcome = run_plan(plans::with_shared_processes(seed), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        damaged += outcome.counts.get("damaged datagram shared in a process").copied().unwrap_or(0);
        recalls += outcome.counts.get("missed events looked for").copied().unwrap_or(0);
        carried += outcome.counts.get("acknowledgement sent with frames").copied().unwrap_or(0);
    }
    assert!(carried > 100 * RUNS, "only {carried} acknowledgements came with frames");
    assert!(damaged > RUNS && recalls > RUNS, "{damaged} damaged datagrams, {recalls} recalls");
}

#[test]
fn every_guarantee_holds_under_faults_with_these_choices() {
    let mut epochs = 0;
    for seed in 40_000..40_000 + RUNS {
        let outcome = run_plan(crossed(plans::of(seed)), false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        epochs += outcome.counts.get("epoch granted").copied().unwrap_or(0);
    }
    assert!(epochs >= 2 * RUNS, "only {epochs} epochs");
}
