//! What clients noticed of each fault, from their own records: how long no report came while requests waited, and how soon after a decision
//! of the supervisors the next request was executed.

use super::decisions::{Decision, DecisionState, DecisionSubject};
use super::fault::Expectation;
use super::rounds::Round;
use crate::load::Interruption;
use anyhow::Context;
use cluster::Role;
use std::collections::BTreeMap;
use std::path::Path;
use wire::Nanos;

/// A request, as its client recorded it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct RequestRecord {
    sent: Nanos,
    /// Its first answer, if that was no refusal.
    executed: Option<Nanos>,
}

/// Everything that clients sent and received.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// In the order in which they were sent.
    requests: Vec<RequestRecord>,
    /// When each execution report came, and to which client, in that order.
    reports: Vec<(Nanos, String)>,
    /// The same of each client by itself.
    clients: BTreeMap<String, Records>,
}

/// What clients noticed of a round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientImpact {
    /// The longest time without a report while requests waited, from the fault until it was undone, or until requests were executed again
    /// where none could be before. If it is longer, the time without a report of a single client: one that lost its connection, or one
    /// whose gateway could not answer.
    pub gap: Option<Nanos>,
    /// The longest such time while the targets came back.
    pub return_gap: Option<Nanos>,
    /// From the proposal of a successor to the next executed request.
    pub after_detection: Option<Nanos>,
    /// From the decision on a successor to the next executed request.
    pub after_decision: Option<Nanos>,
}

impl Records {
    /// Reads what `lockstep load --records` and chaos leave in a directory.
    pub fn read(directory: &Path) -> anyhow::Result<Self> {
        Self::read_all([directory])
    }

    /// Reads several such directories, of one load after the other.
    pub fn read_all<'a>(directories: impl IntoIterator<Item = &'a Path>) -> anyhow::Result<Self> {
        let mut records = Self::default();
        for directory in directories {
            records.add(directory)?;
        }
        records.sort();
        Ok(records)
    }

    fn sort(&mut self) {
        self.requests.sort_by_key(|request| request.sent);
        self.reports.sort();
        self.clients.values_mut().for_each(Self::sort);
    }

    fn add(&mut self, directory: &Path) -> anyhow::Result<()> {
        let records = self;
        let nanos = |text: &str| text.parse::<u64>().ok().map(Nanos);
        let columns = ["client", "sent_ns", "first_report_ns", "outcome"];
        for_each_row(&directory.join("requests.csv"), columns, |[client, sent, first, outcome]| {
            let refused = matches!(outcome, "rejected" | "cancel_rejected");
            let executed = nanos(first).filter(|_| !refused);
            let request =
                RequestRecord { sent: nanos(sent).context("a request without its sending time")?, executed };
            records.clients.entry(client.to_owned()).or_default().requests.push(request.clone());
            records.requests.push(request);
            Ok(())
        })?;
        for_each_row(&directory.join("executions.csv"), ["client", "received_ns", "exec_id"], |row| {
            let [client, received, exec_id] = row;
            // A gateway's own refusals have an ExecID that is no number. They show nothing of the exchange behind it.
            if exec_id.parse::<u64>().is_ok() {
                let at = nanos(received).context("a report without its arrival time")?;
                let report = (at, client.to_owned());
                records.clients.entry(client.to_owned()).or_default().reports.push(report.clone());
                records.reports.push(report);
            }
            Ok(())
        })
    }

    /// The longest time between two reports that touches a span, less the part in which no request waited for its answer.
    fn longest_gap(&self, from: Nanos, to: Nanos) -> Option<Nanos> {
        let first = self.reports.partition_point(|(at, _)| *at <= from).saturating_sub(1);
        let mut longest = None;
        for pair in self.reports[first..].windows(2) {
            let (before, after) = (pair[0].0, pair[1].0);
            if before > to {
                break;
            }
            if longest.is_some_and(|longest| after.since(before) <= longest) {
                continue;
            }
            let waits = self.waiting_since(before, after);
            longest = longest.max(waits.map(|since| after.since(since)));
        }
        longest
    }

    /// Since when a request waited between two reports.
    fn waiting_since(&self, before: Nanos, after: Nanos) -> Option<Nanos> {
        // A request that waits longer was lost, or belongs to a stall that is measured by itself.
        const LONGEST: Nanos = Nanos(60 * Nanos::SECOND.0);
        let from = self.requests.partition_point(|request| request.sent.saturating_add(LONGEST) < before);
        self.requests[from..]
            .iter()
            .take_while(|request| request.sent < after)
            .find(|request| request.executed.is_some_and(|executed| executed >= after))
            .map(|request| request.sent.max(before))
    }

    /// The time without a report of a client that lost its connection. All of it counts, since the client could send no request.
    fn disconnected_time(&self, lost: &Interruption) -> Option<Nanos> {
        let to_client = |report: &&(Nanos, String)| report.1 == lost.client;
        let turn = self.reports.partition_point(|(at, _)| *at <= lost.lost_at);
        let before = self.reports[..turn].iter().rfind(to_client)?.0;
        let after = self.reports[turn..].iter().find(to_client)?.0;
        Some(after.since(before))
    }

    /// When a client that lost its connection received its next report.
    #[must_use]
    pub fn first_report_after(&self, lost: &Interruption) -> Option<Nanos> {
        let reports = &self.clients.get(&lost.client)?.reports;
        reports.iter().map(|(at, _)| *at).find(|at| *at > lost.lost_at)
    }

    /// When the first request after this time was executed.
    pub(super) fn next_executed(&self, after: Nanos) -> Option<Nanos> {
        self.requests.iter().filter_map(|request| request.executed).filter(|executed| *executed > after).min()
    }

    /// What clients noticed of a round.
    #[must_use]
    pub fn impact_of(
        &self,
        round: &Round,
        decisions: &[Decision],
        interruptions: &[Interruption],
    ) -> ClientImpact {
        let waits = round.keeps_clients_waiting();
        let longest_gap = |from: Nanos, to: Nanos| {
            let lost = interruptions.iter().filter(|lost| (from..to).contains(&lost.lost_at));
            let waiting = self.clients.values().filter(|_| waits).filter_map(|one| one.longest_gap(from, to));
            let disconnected = lost.filter_map(|lost| self.disconnected_time(lost));
            disconnected.chain(waiting).chain(self.longest_gap(from, to)).max()
        };
        let stalls = round.expectation == Expectation::Stall;
        let turn = if stalls { round.resumed } else { round.undone };
        let subject = if round.struck(Role::Sequencer) {
            Some(DecisionSubject::Sequencer)
        } else {
            round.struck(Role::Engine).then_some(DecisionSubject::Engine)
        };
        let decided = |state| {
            let of_round = |decision: &&Decision| {
                Some(decision.subject) == subject
                    && decision.state == state
                    && (round.began..=round.healthy).contains(&decision.at)
            };
            let mut of_round = decisions.iter().filter(of_round).map(|decision| decision.at);
            match stalls {
                // A successor that was named before the stall did not end it.
                true => of_round.rfind(|at| *at <= round.resumed),
                false => of_round.next(),
            }
        };
        let until_executed =
            |state| decided(state).and_then(|at| self.next_executed(at).map(|executed| executed.since(at)));
        ClientImpact {
            gap: longest_gap(round.began, turn),
            return_gap: longest_gap(turn, round.healthy),
            after_detection: until_executed(DecisionState::Proposed),
            after_decision: until_executed(DecisionState::Decided),
        }
    }
}

fn for_each_row<const N: usize>(
    path: &Path,
    columns: [&str; N],
    mut with: impl FnMut([&str; N]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut reader =
        csv::Reader::from_path(path).with_context(|| format!("cannot read {}", path.display()))?;
    let header = reader.headers()?.clone();
    let mut indices = [0; N];
    for (index, column) in indices.iter_mut().zip(columns) {
        let found = header.iter().position(|name| name == column);
        *index = found.with_context(|| format!("{} has no column {column}", path.display()))?;
    }
    for row in reader.records() {
        let row = row.with_context(|| format!("cannot read {}", path.display()))?;
        with(indices.map(|index| row.get(index).unwrap_or_default()))?;
    }
    Ok(())
}

/// The usual gap is measured in so much time before a fault.
const USUAL_GAP_SPAN: Nanos = Nanos::SECOND;

impl Records {
    /// The longest time between two consecutive reports to any client, from the last one before `began` to the first answer to a request
    /// that was sent after `injected`. `None` if one of these two never came.
    #[must_use]
    pub fn gap(&self, began: Nanos, injected: Nanos) -> Option<Nanos> {
        let turn = self.reports.partition_point(|(at, _)| *at <= began);
        let first = turn.checked_sub(1)?;
        let end = self.first_answer(injected)?;
        let between = self.reports[first..].windows(2).take_while(|pair| pair[0].0 < end);
        between.map(|pair| pair[1].0.since(pair[0].0)).max()
    }

    /// The median time between two consecutive reports in the second before a time. `None` if fewer than two came.
    #[must_use]
    pub fn usual_gap(&self, before: Nanos) -> Option<Nanos> {
        let from = self.reports.partition_point(|(at, _)| at.saturating_add(USUAL_GAP_SPAN) < before);
        let to = self.reports.partition_point(|(at, _)| *at < before);
        let mut gaps: Vec<Nanos> =
            self.reports[from..to].windows(2).map(|pair| pair[1].0.since(pair[0].0)).collect();
        gaps.sort();
        gaps.get(gaps.len() / 2).copied()
    }

    /// The first answer, other than a refusal, to a request that was sent after a time.
    #[must_use]
    pub fn first_answer(&self, after: Nanos) -> Option<Nanos> {
        let from = self.requests.partition_point(|request| request.sent <= after);
        let mut first: Option<Nanos> = None;
        for request in &self.requests[from..] {
            // A request that was sent later than the first answer has a later answer.
            if first.is_some_and(|first| request.sent >= first) {
                break;
            }
            first = [first, request.executed].into_iter().flatten().min();
        }
        first
    }
}

#[cfg(test)]
mod tests {
    use super::super::fault::{Fault, FaultKind, Target};
    use super::*;
    use wire::NodeId;

    fn records(requests: &[(u64, Option<u64>)], reports: &[u64]) -> Records {
        let record = |(sent, executed): &(u64, Option<u64>)| RequestRecord {
            sent: Nanos(*sent),
            executed: executed.map(Nanos),
        };
        Records {
            requests: requests.iter().map(record).collect(),
            reports: reports.iter().map(|at| (Nanos(*at), "A".to_owned())).collect(),
            ..Records::default()
        }
    }

    fn round(kind: FaultKind, role: Role) -> Round {
        Round {
            number: 1,
            fault: Fault::of(kind, &[role]),
            targets: vec![Target { id: NodeId(1), name: "one".to_owned(), role, kind }],
            expectation: Expectation::Progress,
            began: Nanos(100),
            injected: Nanos(101),
            undone: Nanos(500),
            resumed: Nanos(450),
            healthy: Nanos(900),
            unexpected_progress: false,
        }
    }

    #[test]
    fn a_gap_counts_only_while_a_request_waits() {
        let reports = [90, 105, 400, 410, 700, 905];
        // Sent at 110 and executed at 400: it waited 290 of the 295 without a report.
        let records = records(&[(80, Some(90)), (110, Some(400)), (690, Some(700)), (600, None)], &reports);
        let impact = records.impact_of(&round(FaultKind::Kill, Role::Logger), &[], &[]);
        assert_eq!(impact.gap, Some(Nanos(290)));
        // From 410 to 700 only the request of 690 waited; the one of 600 has no answer at all.
        assert_eq!(impact.return_gap, Some(Nanos(10)));
        assert_eq!(impact.after_detection, None);
    }

    #[test]
    fn a_client_that_lost_its_connection_has_a_gap_of_its_own() {
        let mut records = records(&[(80, Some(90)), (110, Some(115))], &[90, 105, 110, 115, 120]);
        let more = [(95, "B"), (340, "B"), (910, "A")];
        records.reports.extend(more.map(|(at, client)| (Nanos(at), client.to_owned())));
        records.reports.sort();
        let gateway = "127.0.0.1:1".parse().unwrap();
        let lost = Interruption {
            client: "B".to_owned(),
            gateway,
            lost_at: Nanos(103),
            reason: String::new(),
            reconnected_at: None,
        };
        let round = round(FaultKind::Kill, Role::Gateway);
        assert_eq!(records.impact_of(&round, &[], &[lost]).gap, Some(Nanos(340 - 95)));
        assert!(records.impact_of(&round, &[], &[]).gap < Some(Nanos(20)));
    }

    #[test]
    fn a_client_whose_gateway_is_frozen_has_a_gap_of_its_own() {
        // The other client is served all the while.
        let mut all = records(&[(80, Some(90)), (110, Some(115))], &[90, 105, 115, 300, 480, 600]);
        all.clients.insert("B".to_owned(), records(&[(120, Some(520))], &[95, 520]));
        assert_eq!(all.impact_of(&round(FaultKind::Freeze, Role::Gateway), &[], &[]).gap, Some(Nanos(400)));
        assert_eq!(all.impact_of(&round(FaultKind::Freeze, Role::Logger), &[], &[]).gap, Some(Nanos(5)));
    }

    #[test]
    fn the_time_after_detection_ends_with_the_next_executed_request() {
        let records = records(&[(80, Some(120)), (110, Some(400)), (300, Some(410))], &[120, 400, 410]);
        let decision = |at, state| Decision { at: Nanos(at), subject: DecisionSubject::Sequencer, state };
        let decisions = [
            decision(50, DecisionState::Proposed),
            decision(350, DecisionState::Proposed),
            decision(360, DecisionState::Decided),
        ];
        let impact = records.impact_of(&round(FaultKind::Kill, Role::Sequencer), &decisions, &[]);
        assert_eq!((impact.after_detection, impact.after_decision), (Some(Nanos(50)), Some(Nanos(40))));
        // Decisions about sequencers do not count for engines.
        let impact = records.impact_of(&round(FaultKind::Kill, Role::Engine), &decisions, &[]);
        assert_eq!(impact.after_detection, None);
    }

    fn recorded() -> Records {
        // Sent at 135 while no request was answered; the one of 150 was answered first.
        let requests =
            [(95, Some(100)), (112, Some(130)), (135, Some(200)), (150, Some(190)), (290, Some(300))];
        records(&requests, &[100, 110, 121, 130, 190, 200, 300, 310])
    }

    #[test]
    fn a_gap_lasts_from_the_last_report_before_the_fault_to_the_first_answer_to_a_later_request() {
        // Reports that were on their way still come, at 121 and 130.
        assert_eq!(recorded().gap(Nanos(120), Nanos(132)), Some(Nanos(60)));
        assert_eq!(recorded().gap(Nanos(195), Nanos(196)), Some(Nanos(100)));
        assert_eq!(recorded().gap(Nanos(105), Nanos(111)), Some(Nanos(11)));
    }

    #[test]
    fn without_a_report_before_or_an_answer_after_there_is_no_gap() {
        assert_eq!(recorded().gap(Nanos(50), Nanos(51)), None);
        assert_eq!(recorded().gap(Nanos(300), Nanos(301)), None);
    }

    #[test]
    fn the_usual_gap_is_the_median_of_the_second_before() {
        assert_eq!(recorded().usual_gap(Nanos(200)), Some(Nanos(11)));
        assert_eq!(recorded().usual_gap(Nanos(105)), None);
    }
}
