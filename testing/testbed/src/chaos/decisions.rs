//! When the supervisors decided, and when engines wrote snapshots, from the timestamps of their log lines. These are by the same clock as
//! the clients' records.
//!
//! Detection is the line `proposing record=Grant` (or `Hot`) of the leading supervisor: it has just noticed the silence, and nothing is
//! replicated yet. `epoch granted` (or `hot engine named`) is the same decision once a majority of the supervisors holds it.

use anyhow::Context;
use cluster::Role;
use node::Configuration;
use wire::Nanos;

/// What a decision is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecisionSubject {
    /// Which sequencer leads.
    Sequencer,
    /// Which engine is hot.
    Engine,
}

/// How far a decision is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecisionState {
    /// The leading supervisor proposes it.
    Proposed,
    /// A majority of the supervisors holds it.
    Decided,
}

/// A decision, as a supervisor logged it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The time of the log line.
    pub at: Nanos,
    /// What it is about.
    pub subject: DecisionSubject,
    /// How far it is.
    pub state: DecisionState,
}

/// The log messages of decisions.
const MESSAGES: [(&str, DecisionSubject, DecisionState); 4] = [
    ("proposing record=Grant", DecisionSubject::Sequencer, DecisionState::Proposed),
    ("proposing record=Hot", DecisionSubject::Engine, DecisionState::Proposed),
    ("epoch granted", DecisionSubject::Sequencer, DecisionState::Decided),
    ("hot engine named", DecisionSubject::Engine, DecisionState::Decided),
];

/// All decisions of all supervisors, in the order of time.
pub fn read(configuration: &Configuration) -> anyhow::Result<Vec<Decision>> {
    let mut decisions = Vec::new();
    for log in logs_of(configuration, Role::Supervisor) {
        decisions.extend(log?.lines().filter_map(decision));
    }
    decisions.sort_by_key(|decision| decision.at);
    Ok(decisions)
}

/// When the nodes of a role have logged a message, in the order of time.
pub fn times_of(configuration: &Configuration, role: Role, message: &str) -> anyhow::Result<Vec<Nanos>> {
    let mut times = Vec::new();
    for log in logs_of(configuration, role) {
        let log = log?;
        let lines = log.lines().filter(|line| line.contains(message));
        times.extend(lines.filter_map(|line| parse_timestamp(line.split(' ').next()?)));
    }
    times.sort();
    Ok(times)
}

fn logs_of(configuration: &Configuration, role: Role) -> impl Iterator<Item = anyhow::Result<String>> {
    configuration.nodes_of(role).map(|node| {
        launcher::log_of(configuration, node).with_context(|| format!("cannot read the log of {}", node.name))
    })
}

fn decision(line: &str) -> Option<Decision> {
    let (_, subject, state) = *MESSAGES.iter().find(|(message, ..)| line.contains(message))?;
    Some(Decision { at: parse_timestamp(line.split(' ').next()?)?, subject, state })
}

/// Nanoseconds since the Unix epoch of a timestamp such as `2026-11-21T12:45:58.123456Z`.
fn parse_timestamp(text: &str) -> Option<Nanos> {
    u64::try_from(text.parse::<jiff::Timestamp>().ok()?.as_nanosecond()).ok().map(Nanos)
}

/// The log messages of an engine that begins a snapshot, and of one that writes none any more.
const SNAPSHOT_BEGUN: &str = "taking a snapshot";
const SNAPSHOT_ENDED: [&str; 3] = ["snapshot written", "no snapshot was written", "starting node="];

/// The spans in which an engine was writing a snapshot.
pub fn snapshot_spans(configuration: &Configuration) -> anyhow::Result<Vec<(Nanos, Nanos)>> {
    let mut spans = Vec::new();
    for log in logs_of(configuration, Role::Engine) {
        spans.extend(spans_in(&log?));
    }
    Ok(spans)
}

fn spans_in(log: &str) -> Vec<(Nanos, Nanos)> {
    let (mut spans, mut begun) = (Vec::new(), None);
    for line in log.lines() {
        let Some(at) = line.split(' ').next().and_then(parse_timestamp) else { continue };
        if line.contains(SNAPSHOT_BEGUN) {
            begun = Some(at);
        } else if SNAPSHOT_ENDED.iter().any(|message| line.contains(message)) {
            spans.extend(begun.take().map(|begun| (begun, at)));
        }
    }
    spans.extend(begun.map(|begun| (begun, Nanos(u64::MAX))));
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decision_is_read_with_its_time() {
        let line =
            "2026-11-21T12:45:58.123456Z  WARN supervisor::node: epoch granted: silent epoch=2 sequencer=6";
        let at = Nanos(1_795_265_158_123_456_000);
        let expected = Decision { at, subject: DecisionSubject::Sequencer, state: DecisionState::Decided };
        assert_eq!(decision(line), Some(expected));
        assert_eq!(
            decision("2026-11-21T12:45:58.123456Z  INFO supervisor::node: a process was admitted"),
            None
        );
        assert_eq!(decision("no timestamp: epoch granted"), None);
    }

    #[test]
    fn a_snapshot_ends_when_it_is_written_or_when_its_engine_is_restarted() {
        let line =
            |second: u32, message: &str| format!("2026-11-21T12:00:{second:02}.000000Z  INFO {message}\n");
        let log = [
            line(1, "engine::node::matcher: taking a snapshot at=1:2:3 resting=4"),
            line(2, "engine::node::matcher: speaking"),
            line(3, "engine::node::matcher: snapshot written at=1:2:3"),
            line(4, "engine::node::matcher: taking a snapshot at=1:9:3 resting=4"),
            line(6, "node::args: starting node=engine-1"),
            line(7, "engine::node::matcher: taking a snapshot at=1:12:3 resting=4"),
        ];
        let spans = spans_in(&log.concat());
        let seconds: Vec<_> = spans
            .iter()
            .map(|(from, to)| (from.0 / Nanos::SECOND.0 % 60, to.since(*from).0 / Nanos::SECOND.0))
            .collect();
        assert_eq!(seconds[..2], [(1, 2), (4, 2)]);
        assert_eq!((seconds[2].0, spans[2].1), (7, Nanos(u64::MAX)));
    }
}
