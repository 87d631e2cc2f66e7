//! Clients offer several times what the engines can execute: gateways refuse the excess at once, and nothing else suffers.

use crate::support::Cluster;
use hdrhistogram::Histogram;
use launcher::LocalPlan;
use node::Shutdown;
use std::time::Duration;
use testbed::cluster::checker_inputs;
use testbed::load::burst::{self, Burst, BurstReport, DutyCycle};
use wire::Nanos;

/// Frames in the ring before an engine.
const RING: usize = 2_048;
/// Engines run for a fortieth of the time. Each pause alone lasts for twice a ring of requests, so the ring fills however fast they are.
const BURST: Burst = Burst {
    rate: 8_000,
    measured_rate: 300,
    duration: Nanos(3 * Nanos::SECOND.0),
    priority: 0,
    engines: DutyCycle::new(25, Duration::from_millis(520)),
};

#[test]
fn gateways_refuse_the_excess_of_a_burst_at_once_and_accepted_orders_are_executed_in_time() {
    let plan = LocalPlan { sessions: 5, more: burst::settings(RING), ..LocalPlan::default() };
    let run = |seconds| {
        let (mut cluster, directory) = (Cluster::start(&plan), tempfile::tempdir().unwrap());
        let burst = Burst { duration: Nanos(seconds * Nanos::SECOND.0), ..BURST };
        let (clients, shutdown) = (plan.comp_ids(), Shutdown::default());
        let report =
            burst.run(&mut cluster.cluster, &clients, &plan.instruments, directory.path(), &shutdown);
        (cluster, directory, report.unwrap_or_else(|error| panic!("{error:#}")))
    };
    // Clients cancel only orders that were acknowledged, which on a slow machine may take longer than a short burst.
    let with_cancels =
        [3, 12, 48].into_iter().map(run).find(|(.., report)| !report.answer_times.cancels.is_empty());
    let (cluster, _directory, report) = with_cancels.expect("an order is acknowledged during a burst");

    let BurstReport { answer_times, refused_by_gateways, sequencer_waits, measured, .. } = &report;
    let median = |histogram: &Histogram<u64>| Duration::from_nanos(histogram.value_at_quantile(0.5));
    let (accepted, refused) = (median(&answer_times.accepted), median(&answer_times.refused));
    println!(
        "{refused_by_gateways} orders refused by gateways, of {} and {} requests; the sequencer waited {sequencer_waits} times\n\
         {refused:?} until an order was refused, {accepted:?} until one was accepted, {:?} until one was cancelled",
        report.burst.sent.total(),
        measured.sent.total(),
        median(&answer_times.cancels)
    );
    assert!(
        *refused_by_gateways > 0 && !answer_times.refused.is_empty(),
        "the gateways refused nothing:\n{}",
        report.burst
    );
    assert!(
        refused < accepted,
        "a refusal waits for no engine: it took {refused:?}, an accepted order {accepted:?}"
    );
    assert_eq!(answer_times.cancels_refused, 0, "gateways refuse no cancels:\n{measured}");

    assert_eq!(cluster.cluster.board().disagreement(), None);
    let configuration = cluster.cluster.configuration().clone();
    let _written = cluster.stop_and_leave();
    let verdict = checker::check(&checker_inputs(&configuration, report.records), &mut |_| {}).unwrap();
    assert!(verdict.is_clean() && verdict.counts.acknowledged > 0, "{verdict}");
}
