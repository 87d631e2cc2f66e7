//! What came of a run: the table for people, the goals, and a row for each round.

use super::binary_load::BinaryCounts;
use super::fault::{Fault, FaultKind};
use super::measure::ClientImpact;
use super::rounds::Round;
use super::series::ScenarioResult;
use crate::cluster::other_site::Copied;
use crate::goals::{Goals, Weight};
use crate::load::Report;
use checker::Verdict;
use cluster::Role;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use wire::Nanos;

/// A sequencer's successor should answer within so many milliseconds of detection.
const FAILOVER_GOAL_MS: f64 = 10.0;

/// Characters of the column for the fault.
const FAULT_WIDTH: usize = 44;

/// Times in ascending order.
#[derive(Clone, Debug, Default)]
pub(super) struct SortedTimes(Vec<Nanos>);

impl SortedTimes {
    pub(super) fn new(times: impl Iterator<Item = Option<Nanos>>) -> Self {
        let mut times: Vec<Nanos> = times.flatten().collect();
        times.sort();
        Self(times)
    }

    /// The nearest-rank percentile, in milliseconds.
    pub(super) fn percentile_ms(&self, percent: usize) -> Option<f64> {
        let rank = (self.0.len() * percent).div_ceil(100).max(1);
        self.0.get(rank - 1).map(|nanos| nanos.0 as f64 / 1e6)
    }

    fn columns(&self) -> String {
        let shown = |percent| self.percentile_ms(percent).map_or("-".to_owned(), |ms| format!("{ms:.1}"));
        format!("{:>9}{:>9}{:>9}", shown(50), shown(99), shown(100))
    }
}

/// The lines above the rows of a table.
pub(super) fn table_head(failover: Nanos) -> String {
    let ms = failover.0 / Nanos::MILLI.0;
    let mut head = format!("milliseconds; a silent node times out after {ms} ms (timing.failover)\n");
    let heads = ["gap for clients", "after detection", "after decision", "gap at return", "all well"];
    // Writing to a string does not fail.
    let _ = write!(head, "{:<FAULT_WIDTH$}{:>6}", "", "");
    for name in heads {
        let _ = write!(head, "  {name:>27}");
    }
    let _ = write!(head, "\n{:<FAULT_WIDTH$}{:>6}", "fault", "rounds");
    for _ in heads {
        let _ = write!(head, "  {:>9}{:>9}{:>9}", "p50", "p99", "max");
    }
    head.push('\n');
    head
}

/// The row of a fault.
pub(super) fn table_row<'a>(fault: &str, rounds: impl Iterator<Item = &'a (Round, ClientImpact)>) -> String {
    let rounds: Vec<_> = rounds.collect();
    let times = |time: fn(&Round, &ClientImpact) -> Option<Nanos>| {
        SortedTimes::new(rounds.iter().map(|(round, impact)| time(round, impact)))
    };
    let all = [
        times(|_, impact| impact.gap),
        times(|_, impact| impact.after_detection),
        times(|_, impact| impact.after_decision),
        times(|_, impact| impact.return_gap),
        times(|round, _| Some(round.healthy.since(round.began))),
    ];
    let mut row = format!("{fault:<FAULT_WIDTH$}{:>6}", rounds.len());
    for times in all {
        let _ = write!(row, "  {}", times.columns());
    }
    row.push('\n');
    row
}

/// What came of a run.
#[derive(Debug)]
pub struct ChaosReport {
    /// The rounds that ended well, and what clients noticed of each.
    pub rounds: Vec<(Round, ClientImpact)>,
    /// How many there should have been.
    pub planned: u64,
    /// The cluster's failover timeout.
    pub failover: Nanos,
    /// The report of the load; `None` if it failed.
    pub load: Option<Report>,
    /// What the client of the binary protocol has executed, if there was one and it has not failed.
    pub binary: Option<BinaryCounts>,
    /// What the checker found.
    pub verdict: Verdict,
    /// Whether the engines' digests were compared and never differed.
    pub engines_agree: bool,
    /// What another site has copied, if there was one.
    pub copied: Option<Copied>,
    /// Why the run did not complete.
    pub failure: Option<String>,
}

impl ChaosReport {
    /// A row for each fault.
    #[must_use]
    pub fn table(&self) -> String {
        let faults: BTreeSet<&Fault> = self.rounds.iter().map(|(round, _)| &round.fault).collect();
        let mut table = table_head(self.failover);
        for fault in faults {
            let of_fault = self.rounds.iter().filter(|(round, _)| round.fault == *fault);
            table.push_str(&table_row(&fault.words(), of_fault));
        }
        table
    }

    /// Sessions that lost their connection though no gateway was struck at that time.
    fn dropped_sessions(&self) -> Vec<String> {
        let Some(load) = &self.load else { return Vec::new() };
        let is_gateway_struck = |at: Nanos| {
            let of_gateway = |round: &&(Round, ClientImpact)| round.0.disconnects_clients();
            let mut rounds = self.rounds.iter().filter(of_gateway);
            rounds.any(|(round, _)| (round.began..=round.healthy).contains(&at))
        };
        let mut dropped: Vec<String> = load
            .interruptions
            .iter()
            .filter(|interruption| !is_gateway_struck(interruption.lost_at))
            .map(|interruption| format!("{}: {}", interruption.client, interruption.reason))
            .collect();
        dropped.extend(load.lost_sessions.iter().map(ToString::to_string));
        dropped
    }

    /// The goals, a line each.
    #[must_use]
    pub fn goals(&self) -> Goals {
        let mut goals = Goals::default();
        goals.add_promises(&[&self.verdict]);
        let none = |goals: &mut Goals, name: &str, count: u64| {
            goals.add(Weight::Safety, name, count, 0, count == 0);
        };
        let agree = if self.engines_agree { "yes" } else { "no" };
        goals.add(Weight::Safety, "engine_digests_agree", agree, "yes", self.engines_agree);
        let violations =
            self.load.as_ref().map_or(0, |load| load.violation_count + load.duplicates_of_exec_id);
        none(&mut goals, "client_violations", violations);
        none(&mut goals, "sessions_dropped", self.dropped_sessions().len() as u64);
        let unexpected = self.rounds.iter().filter(|(round, _)| round.unexpected_progress).count() as u64;
        none(&mut goals, "rounds_with_answers_that_nobody_could_give", unexpected);
        if let Some(Copied { frames, events, different }) = self.copied {
            none(&mut goals, "messages_that_the_other_site_has_otherwise", different as u64);
            let copied = frames.min(events);
            goals.add(Weight::Safety, "frames_and_events_at_the_other_site", copied, ">0", copied > 0);
        }
        let drains = |(round, _): &(Round, ClientImpact)| {
            round.targets.iter().all(|target| target.kind == FaultKind::Drain)
        };
        if !self.rounds.is_empty() && self.rounds.iter().all(drains) {
            // A drained gateway delivers every answer before it ends. After other faults an answer may be lost with its gateway.
            none(&mut goals, "orders_taken_and_never_answered", self.verdict.counts.unknown_in_history);
        }
        let done = self.rounds.len() as u64;
        let complete = done == self.planned && self.failure.is_none();
        goals.add(Weight::Safety, "rounds_after_which_all_was_well", done, self.planned, complete);
        let acknowledged = self.verdict.counts.acknowledged;
        let judged = self.load.is_some() && acknowledged > 0;
        goals.add(Weight::Safety, "acknowledged_orders_judged", acknowledged, ">0", judged);
        if let Some(BinaryCounts { transfers, orders }) = self.binary {
            goals.add(
                Weight::Safety,
                "binary_requests_executed_once",
                transfers + orders,
                ">0",
                transfers > 0 && orders > 0,
            );
        }
        let only_sequencer = |(round, _): &&(Round, ClientImpact)| {
            round.struck(Role::Sequencer) && round.targets.len() == 1 && !round.fault.lossy
        };
        let after = self.rounds.iter().filter(only_sequencer).map(|(_, impact)| impact.after_detection);
        if let Some(ms) = SortedTimes::new(after).percentile_ms(99) {
            goals.add(
                Weight::Speed,
                "failover_ms_p99_after_detection",
                format!("{ms:.1}"),
                format!("<{FAILOVER_GOAL_MS}"),
                ms < FAILOVER_GOAL_MS,
            );
        }
        goals
    }

    /// The row of the scenario in the table of all.
    #[must_use]
    pub fn result(&self) -> ScenarioResult {
        ScenarioResult::new(&self.rounds, self.planned, &self.goals(), self.failure.as_deref())
    }

    /// Everything, for people.
    #[must_use]
    pub fn words(&self) -> String {
        let mut words = String::new();
        if let Some(load) = &self.load {
            let _ = writeln!(words, "{load}");
            for dropped in self.dropped_sessions() {
                let _ = writeln!(words, "dropped: {dropped}");
            }
        }
        let _ = writeln!(words, "{}\n\n{}", self.verdict, self.table());
        if let Some(failure) = &self.failure {
            let _ = writeln!(words, "THE RUN DID NOT COME TO ITS END: {failure}\n");
        }
        for line in self.goals().lines() {
            let _ = writeln!(words, "{line}");
        }
        words
    }

    /// A CSV row for each round.
    #[must_use]
    pub fn rows(&self) -> String {
        let mut rows = String::from(
            "round,fault,victims,began_ns,harmed_ns,revived_ns,resumed_ns,well_ns,gap_ns,after_detection_ns,after_decision_ns,return_gap_ns\n",
        );
        for (round, impact) in &self.rounds {
            let Round { number, targets, began, injected, undone, resumed, healthy, .. } = round;
            let names: Vec<_> = targets.iter().map(|target| target.name.as_str()).collect();
            let _ = write!(
                rows,
                "{number},{},{},{},{},{},{},{}",
                // A comma would begin another column.
                round.fault.words().replace(',', ";"),
                names.join("+"),
                began.0,
                injected.0,
                undone.0,
                resumed.0,
                healthy.0
            );
            for time in [impact.gap, impact.after_detection, impact.after_decision, impact.return_gap] {
                let _ = write!(rows, ",{}", time.map_or(String::new(), |nanos| nanos.0.to_string()));
            }
            rows.push('\n');
        }
        rows
    }
}
