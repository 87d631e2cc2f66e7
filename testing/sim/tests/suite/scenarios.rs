//! Runs that concentrate on one kind of fault or operation, beside the faults that a seed plans by itself.
//! Every guarantee must hold in each, and each must contain what it is about.

#![expect(clippy::print_stdout, reason = "the counts are what one reads after a failure")]

use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use node::configuration::Durability;
use sim::{ExchangeRun as _, Simulation, plans, run_plan};
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::plan::Plan;
use simulator::trace::Counts;
use std::path::Path;
use wire::Nanos;

/// Runs these plans, and adds up what has happened.
fn run_all(plans: impl Iterator<Item = Plan>) -> Counts {
    let mut counts = Counts::new();
    for plan in plans {
        let seed = plan.seed;
        let outcome = run_plan(plan, false);
        assert!(outcome.violation.is_none(), "seed {seed}: {:?}", outcome.violation);
        for (event, times) in outcome.counts {
            *counts.entry(event).or_default() += times;
        }
    }
    println!("{counts:#?}");
    counts
}

fn count(counts: &Counts, event: &str) -> u64 {
    counts.get(event).copied().unwrap_or(0)
}

#[test]
fn packed_datagrams_slices_and_stop_conditions_occur_under_faults() {
    let mut missing =
        vec!["packed datagram sent", "mass cancel sliced", "stop-loss triggered", "trailing stop triggered"];
    // Only about one seed in thirty has a mass cancel large enough to be reported in slices. Which seeds those
    // are changes with the protocol, so search instead of naming one.
    for seed in 95_000..95_400 {
        let counts = run_all(std::iter::once(plans::of(seed)));
        missing.retain(|event| count(&counts, event) == 0);
        if missing.is_empty() {
            return;
        }
    }
    panic!("no seed had {missing:?}");
}

// -- the trading calendar
// ------------------------------------------------------------------------------------------

/// Runs begin at 08:00:00 UTC, and their faults within two seconds.
const CALENDAR: &str = r#"
[calendar]
zone = "UTC"
weekdays = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
open = "08:00:02"
close = "08:00:01"
"#;

#[test]
fn an_exchange_opens_and_closes_by_its_calendar_under_faults() {
    const RUNS: u64 = 30;
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml");
    let text = std::fs::read_to_string(&path).expect("the default cluster");
    let configuration = Configuration::parse(
        &path,
        &(text.replace("[calendar]", "").replace("zone = \"UTC\"", "") + CALENDAR),
    )
    .expect("a valid configuration");
    let counts = run_all((90_000..90_000 + RUNS).map(|seed| {
        let mut plan = plans::of(seed);
        plan.configuration.venue_mut().calendar = configuration.venue().calendar.clone();
        plan
    }));
    assert!(count(&counts, "trading day ended by the calendar") >= RUNS / 2);
}

// -- operators
// -----------------------------------------------------------------------------------------------------

#[test]
fn every_command_of_an_operator_is_executed_once_and_in_order() {
    const RUNS: u64 = 40;
    /// Every third one is about a node.
    const INSTRUCTIONS: u64 = 18;
    let plans = (70_000..70_000 + RUNS).map(|seed| Plan { instructions: INSTRUCTIONS, ..plans::of(seed) });
    let counts = run_all(plans);
    let given = count(&counts, "operator's instruction given");
    assert!(given > RUNS * INSTRUCTIONS, "some are lost and sent again");
    // A note is missing if the run ends first, or if all supervisors restart before it is submitted.
    let noted = count(&counts, "audit note logged");
    assert!(noted > RUNS * (INSTRUCTIONS / 3) / 2, "{noted} operations on nodes were noted");
    for role in ["sequencer", "hot engine"] {
        let replaced = count(&counts, &format!("{role} replaced since an operator asked for it"));
        assert!(replaced > RUNS / 2, "{role}: {replaced}");
    }
}

#[test]
fn a_burst_of_operators_commands_keeps_its_order_through_losses_and_failovers() {
    const RUNS: u64 = 12;
    let plans = (71_000..71_000 + RUNS).map(|seed| Plan {
        instructions: 600,
        instructions_at_once: 120,
        ..plans::of(seed)
    });
    let together = count(&run_all(plans), "instructions accepted together");
    assert!(together > RUNS, "{together}");
}

// -- cancel on disconnect
// ------------------------------------------------------------------------------------------

#[test]
fn the_orders_of_clients_that_are_gone_are_cancelled() {
    const RUNS: u64 = 20;
    /// A seed that failed: a logger's older disk was mounted after a loss.
    const FAILED_BEFORE: u64 = 51_087;
    let counts = run_all((50_000..50_000 + RUNS).chain([FAILED_BEFORE]).map(|seed| {
        let mut plan = plans::of(seed);
        let gateways = (0..).zip(&plan.configuration.nodes).filter(|(_, node)| node.role == Role::Gateway);
        // All gateways are down for so long that their clients count as disconnected.
        let crashes = gateways.map(|(at, _)| PlannedFault {
            at: Nanos::from_millis(400),
            lasts: Nanos::from_millis(1_300),
            fault: InjectedFault::Crash(at),
        });
        plan.extra_faults = crashes.collect();
        plan
    }));
    assert!(count(&counts, "order cancelled since its client was gone") > RUNS);
    assert!(count(&counts, "gateway taken for silent") > RUNS / 2);
}

// -- snapshots
// -----------------------------------------------------------------------------------------------------

#[test]
fn engines_begin_with_snapshots_and_pass_over_damaged_ones() {
    const RUNS: u64 = 30;
    /// Many more than a seed plans by itself.
    const FAULTS: usize = 24;
    let counts = run_all((30_000..30_000 + RUNS).map(|seed| {
        let mut plan = Plan { fault_count: FAULTS, ..plans::of(seed) };
        plan.configuration.snapshot.commands = 60;
        plan
    }));
    assert!(count(&counts, "snapshot written") >= 5 * RUNS);
    assert!(count(&counts, "engine begun with a snapshot") >= RUNS / 2);
    assert!(count(&counts, "damaged snapshot passed over") > 0);
    assert!(count(&counts, "rebuilt from a snapshot") > 0);
}

#[test]
fn no_snapshots_are_written_where_the_configuration_has_none() {
    let counts = run_all((0..3).map(|seed| {
        let mut plan = plans::of(seed);
        plan.configuration.snapshot.commands = 0;
        plan
    }));
    assert_eq!(count(&counts, "snapshot written"), 0);
}

// -- loggers' disks
// ------------------------------------------------------------------------------------------------

/// Runs in which, again and again, one logger lags, a second one loses its page cache, and the third one
/// crashes together with the sequencer: only the logger that lags and the one with the loss answer the next
/// sequencer.
fn storage_outages(outage: fn(usize) -> InjectedFault, hide_losses: bool) -> impl Iterator<Item = Plan> {
    const RUNS: usize = 12;
    const OUTAGES: u64 = 5;
    const OUTAGE_INTERVAL_MS: u64 = 250;
    let suits = |plan: &Plan| {
        let Configuration { log, .. } = &plan.configuration;
        plan.configuration.nodes_of(Role::Logger).count() == 3 && log.durability == Durability::Written
    };
    (50_000..).map(plans::of).filter(suits).take(RUNS).map(move |mut plan| {
        let nodes = &plan.configuration.nodes;
        let loggers: Vec<_> = (0..nodes.len()).filter(|at| nodes[*at].role == Role::Logger).collect();
        let mut add = |ms: u64, lasts: u64, fault| {
            let (at, lasts) = (Nanos::from_millis(ms), Nanos::from_millis(lasts));
            plan.extra_faults.push(PlannedFault { at, lasts, fault });
        };
        for turn in 0..OUTAGES {
            let at = 250 + turn * OUTAGE_INTERVAL_MS;
            let [lags, loses, crashes] = [0, 1, 2].map(|nth| loggers[(turn as usize + nth) % 3]);
            add(at, 45, InjectedFault::DropIncoming(lags));
            let outage = outage(loses);
            // A sync fails some time after the fault.
            add(if matches!(outage, InjectedFault::FailSync(_)) { at + 5 } else { at + 40 }, 30, outage);
            add(at + 43, 150, InjectedFault::Crash(crashes));
            add(at + 43, 1, InjectedFault::CrashLeader);
        }
        // So that much is written between two syncs.
        plan.disks.every = Nanos::from_millis(30);
        plan.quality.loss = 0;
        plan.fault_period = Nanos::from_millis(250 + OUTAGES * OUTAGE_INTERVAL_MS);
        Plan { fault_count: 0, hide_losses, ..plan }
    })
}

#[test]
fn acknowledged_orders_survive_loggers_that_lose_their_page_cache() {
    for outage in [InjectedFault::RemountDisk, InjectedFault::FailSync] {
        run_all(storage_outages(outage, false));
    }
}

/// Shows that the outages above are severe enough to test the rule.
#[test]
fn acknowledged_orders_would_be_lost_if_loggers_trusted_their_disks() {
    for outage in [InjectedFault::RemountDisk, InjectedFault::FailSync] {
        let found = storage_outages(outage, true).find_map(|plan| run_plan(plan, false).violation);
        println!("{:?}: {found:?}", outage(0));
        assert!(found.is_some(), "{:?}: no violation", outage(0));
    }
}

// -- links that fail in one direction
// ------------------------------------------------------------------------------

/// A node loses its messages in one direction until the end of the run. Clients must receive reports again
/// after a bounded time, and the cluster must converge after the repair.
fn trading_continues_without(name: &str, fault: fn(usize) -> InjectedFault) {
    const RUNS: u64 = 6;
    const BEGINS: Nanos = Nanos::from_millis(400);
    const LASTS: Nanos = Nanos(4 * Nanos::SECOND.0);
    /// The node must be replaced within so many failover timeouts.
    const FAILOVERS: u64 = 12;
    /// Reports must arrive within this time afterwards.
    const REPORT_TIME: Nanos = Nanos::from_millis(200);
    for seed in 0..RUNS {
        let mut plan = plans::of(seed);
        plan.fault_count = 0;
        (plan.fault_period, plan.think_time) = (LASTS, Nanos(LASTS.0 / u64::from(plan.requests)));
        let node = plan.configuration.nodes.iter().position(|node| node.name == name);
        let node = node.expect("the simulator's cluster has this node");
        plan.extra_faults = vec![PlannedFault { at: BEGINS, lasts: LASTS, fault: fault(node) }];
        let replaced_by = Nanos(BEGINS.0 + FAILOVERS * plan.configuration.timing.failover.0);
        let mut simulation = Simulation::new(plan);
        let run = |simulation: &mut Simulation, until| {
            simulation.run_until(until).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        };
        run(&mut simulation, replaced_by);
        let before = simulation.reports();
        run(&mut simulation, replaced_by.saturating_add(REPORT_TIME));
        assert!(simulation.reports() > before, "seed {seed}: no client receives reports");
        simulation.repair_all();
        let limit = simulation.now().saturating_add(Nanos(20 * Nanos::SECOND.0));
        while !simulation.is_quiet() {
            assert!(simulation.now() < limit, "seed {seed}: {}", simulation.liveness_violation());
            let next = simulation.now().saturating_add(Nanos::from_millis(10));
            run(&mut simulation, next);
        }
        simulation.check_final_state().unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn a_hot_engine_that_receives_nothing_is_replaced() {
    trading_continues_without("engine-1", InjectedFault::DropIncoming);
}

#[test]
fn a_hot_engine_that_reaches_no_other_node_is_replaced() {
    trading_continues_without("engine-1", InjectedFault::DropOutgoing);
}

#[test]
fn a_leading_sequencer_that_receives_nothing_is_replaced() {
    trading_continues_without("sequencer-1", InjectedFault::DropIncoming);
}

#[test]
fn a_leading_sequencer_that_reaches_no_other_node_is_replaced() {
    trading_continues_without("sequencer-1", InjectedFault::DropOutgoing);
}
