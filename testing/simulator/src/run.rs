//! One run, from its plan to its outcome.

use crate::history::{Verdict, Violation, broken};
use crate::plan::Plan;
use crate::random::Random;
use crate::simulation::Simulation;
use crate::trace::{self, Counts, Listener};
use crate::workload::Workload;
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::Nanos;

/// The cluster must converge within this time after the repair.
const CONVERGENCE_LIMIT: Nanos = Nanos(20 * Nanos::SECOND.0);
/// How often convergence is checked.
const CHECK_INTERVAL: Nanos = Nanos::from_millis(10);

/// The outcome of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// The first violation, if there was one.
    pub violation: Option<Violation>,
    /// How often each event of [`trace::INTERESTING`] happened.
    pub counts: Counts,
    /// The most events that one committed command had.
    pub longest_command: usize,
    /// A hash of every choice: equal runs have equal ones.
    pub fingerprint: u64,
    /// Virtual duration.
    pub took: Nanos,
    /// Committed frames.
    pub frames: u64,
    /// Requests that clients made.
    pub requests: u64,
    /// Reports that clients received.
    pub reports: u64,
    /// Datagrams that arrived.
    pub datagrams: u64,
    /// Duty cycles of all threads.
    pub cycles: u64,
}

/// Runs a plan.
#[must_use]
pub fn run_workload<W: Workload>(
    plan: Plan,
    traced: bool,
    clients: impl FnOnce(&Plan, usize, &mut Random) -> W,
) -> Outcome {
    let seed = plan.seed;
    let level = if traced { tracing::Level::DEBUG } else { tracing::Level::INFO };
    let listener = tracing::Dispatch::new(Listener { level });
    tracing::dispatcher::with_default(&listener, || {
        trace::begin(traced);
        let mut simulation = Simulation::with(plan, clients);
        let verdict = catch_unwind(AssertUnwindSafe(|| simulate(&mut simulation)));
        let verdict = verdict
            .unwrap_or_else(|panic| Err(broken("assertion", format_args!("{}", panic_message(&*panic)))));
        let logs = simulation.disks.iter().flatten().map(|disk| disk.frames.borrow());
        let longest = logs.max_by_key(|log| log.written().len());
        let frames = longest.map(|log| log.records(0..log.written().len()));
        let verdict = frames.map_or(Ok(()), |frames| simulation.clients.check_log(&frames)).and(verdict);
        if let Err(violation) = &verdict {
            trace::set_context(simulation.now(), "checker");
            trace::log(format_args!("{violation}"));
        }
        let outcome = Outcome {
            seed,
            violation: verdict.err(),
            counts: trace::counts(),
            longest_command: simulation.checker.longest_command(),
            fingerprint: simulation.fingerprint(),
            took: simulation.now(),
            frames: simulation.checker.last().seq.0,
            requests: simulation.clients.requests(),
            reports: simulation.clients.reports(),
            datagrams: simulation.tally().delivered,
            cycles: simulation.cycles(),
        };
        // After a panic the processes may be in any state, and dropping them may panic again.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(simulation)));
        outcome
    })
}

fn simulate<W: Workload>(simulation: &mut Simulation<W>) -> Verdict {
    W::prepare(simulation)?;
    simulation.advance_to(simulation.plan.fault_period.saturating_add(Nanos::from_millis(100)))?;
    simulation.repair_all();
    if simulation.plan.has_network_faults || simulation.plan.has_greedy_member {
        simulation.clients.stop_requests();
    }
    let until = simulation.now().saturating_add(CONVERGENCE_LIMIT);
    while !simulation.is_quiet() {
        if simulation.now() >= until {
            return Err(simulation.liveness_violation());
        }
        simulation.advance_to(simulation.now().saturating_add(CHECK_INTERVAL))?;
    }
    simulation.check_final_state()
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("a panic without a message")
}
