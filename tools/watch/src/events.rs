//! Events of a cluster, such as failovers, silent nodes and disputes, detected from the status and the
//! control messages of its nodes.

use cluster::status::Detail;
use cluster::{ChangeReason, Dispute, Disputes, Leadership, LeadershipChange, Message, Status};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use wire::{Epoch, Nanos, NodeId, Seq};

/// A node is silent if no status of it has arrived for this long.
pub const SILENCE_TIMEOUT: Nanos = Nanos::SECOND;
/// At startup, the detector collects past leadership changes from all supervisors for this long before it
/// reports them. It waits for all of them because a restarted supervisor may give its restart time instead of
/// the time of the change.
const COLLECT_TIME: Nanos = Nanos::from_millis(600);

/// The minimum interval between repeated reports of the same duplicate node.
const DUPLICATE_REPORT_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);

/// An event of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterEvent {
    /// When it happened, as far as that is known.
    pub at: Nanos,
    /// What happened.
    pub kind: EventKind,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The supervisors have granted an epoch to a sequencer or a term to an engine.
    LeadershipGranted {
        /// The epoch or term.
        leadership: Leadership,
        /// The sequencer or engine.
        node: NodeId,
        /// The reason.
        why: ChangeReason,
        /// Whether the supervisors made this decision before the event detector started. If so, the event's
        /// time may be that of a supervisor's restart rather than of the decision.
        before: bool,
    },
    /// A sequencer leads: its epoch is open, and commands are committed in it.
    Leads {
        /// Its epoch.
        epoch: Epoch,
        /// The sequencer.
        node: NodeId,
    },
    /// No status of a node has arrived for [`SILENCE_TIMEOUT`].
    Silent {
        /// The node.
        node: NodeId,
        /// The position in its last status.
        last: Seq,
    },
    /// A silent node reports its status again.
    Returned {
        /// The node.
        node: NodeId,
        /// How long it was silent.
        after: Nanos,
    },
    /// A node was restarted: it reports a new process id.
    Restarted {
        /// The node.
        node: NodeId,
    },
    /// Two processes run as one node.
    DuplicateProcess {
        /// The node.
        node: NodeId,
    },
    /// An engine has stopped before a command that made it panic.
    EngineStopped {
        /// The node.
        node: NodeId,
        /// The position of that command.
        before: Seq,
    },
    /// Two engines have different digests at one position.
    DisputeOpened {
        /// The dispute's number.
        number: u64,
        /// The engines and the position.
        dispute: Dispute,
    },
    /// The supervisors have resolved a dispute, which is a digest mismatch between two engines.
    DisputeSettled {
        /// The dispute's number.
        number: u64,
        /// The engines that were found to have diverged from the log, and were fenced.
        wrong: Vec<NodeId>,
    },
    /// The quorum of voting loggers was lost or restored.
    QuorumChanged {
        /// Whether the quorum is now lost.
        missing: bool,
    },
}

/// The parts of a node's last status that event detection needs.
#[derive(Clone, Copy, Debug)]
struct LastStatus {
    process: u32,
    /// The process that reported before this one.
    former: Option<u32>,
    /// When this node was last reported as a duplicate.
    duplicate_reported_at: Option<Nanos>,
    heard_at: Nanos,
    last: Seq,
    silent: bool,
    stopped: Option<Seq>,
}

/// Derives cluster events from status and control messages. It does no I/O: the caller passes the messages
/// in.
#[derive(Debug, Default)]
pub struct EventDetector {
    started_at: Option<Nanos>,
    nodes: BTreeMap<NodeId, LastStatus>,
    /// The decisions of the supervisors, each with the earliest time that one of them reports.
    leadership_changes: BTreeMap<Leadership, LeadershipChange>,
    /// Whether the initial collection period is over and past decisions have been reported.
    has_collected: bool,
    open_epoch: Epoch,
    disputes: Option<Disputes>,
    votes_missing: bool,
    pending: Vec<ClusterEvent>,
}

impl EventDetector {
    /// Takes the events since the last call, the oldest first.
    pub fn take_events(&mut self) -> Vec<ClusterEvent> {
        self.pending.sort_by_key(|event| event.at);
        std::mem::take(&mut self.pending)
    }

    fn push(&mut self, at: Nanos, kind: EventKind) {
        self.pending.push(ClusterEvent { at, kind });
    }

    /// Handles timeouts: reports past decisions once they have been collected, and detects silent nodes.
    pub fn handle_time(&mut self, now: Nanos) {
        let started_at = *self.started_at.get_or_insert(now);
        if !self.has_collected && now.since(started_at) >= COLLECT_TIME {
            self.has_collected = true;
            for LeadershipChange { at, leadership, node, why } in
                self.leadership_changes.values().copied().collect::<Vec<_>>()
            {
                self.push(at, EventKind::LeadershipGranted { leadership, node, why, before: true });
            }
        }
        let mut silent = Vec::new();
        for (node, seen) in &mut self.nodes {
            if !seen.silent && now.since(seen.heard_at) >= SILENCE_TIMEOUT {
                seen.silent = true;
                silent.push((seen.heard_at, EventKind::Silent { node: *node, last: seen.last }));
            }
        }
        silent.into_iter().for_each(|(at, kind)| self.push(at, kind));
    }

    /// Detects events by comparing a node's status with its previous one.
    pub fn handle_status(&mut self, now: Nanos, status: &Status) {
        let node = status.node;
        let stopped = match status.detail {
            Detail::Engine { stopped, .. } => stopped,
            _ => None,
        };
        let known = self.nodes.get(&node).copied();
        let changed = known.filter(|known| known.process != status.process);
        // A new process id normally means a restart. But if the id is that of the node's previous process,
        // two processes are running as this node.
        let is_duplicate = changed.is_some_and(|known| known.former == Some(status.process));
        let reported_at = known.and_then(|known| known.duplicate_reported_at);
        let reported_at = reported_at.filter(|at| now.since(*at) < DUPLICATE_REPORT_INTERVAL);
        let seen = LastStatus {
            process: status.process,
            former: changed.map(|known| known.process).or(known.and_then(|known| known.former)),
            duplicate_reported_at: reported_at.or(is_duplicate.then_some(now)),
            heard_at: now,
            last: status.position.seq,
            silent: false,
            stopped,
        };
        let before = self.nodes.insert(node, seen);
        if is_duplicate && reported_at.is_none() {
            self.push(now, EventKind::DuplicateProcess { node });
        }
        if let Some(before) = before.filter(|before| before.silent) {
            self.push(now, EventKind::Returned { node, after: now.since(before.heard_at) });
        }
        if changed.is_some() && !is_duplicate && reported_at.is_none() {
            self.push(now, EventKind::Restarted { node });
        }
        if let Some(at) = stopped
            && before.and_then(|before| before.stopped) != stopped
        {
            self.push(now, EventKind::EngineStopped { node, before: at });
        }
        if let Detail::Supervisor { leads, waits, disputes, decisions, .. } = &status.detail {
            decisions.iter().for_each(|change| self.handle_leadership_change(*change));
            self.handle_disputes(now, disputes);
            if *leads && *waits != self.votes_missing {
                self.votes_missing = *waits;
                self.push(now, EventKind::QuorumChanged { missing: *waits });
            }
        }
    }

    /// Detects a newly opened epoch from the leader's heartbeats.
    pub fn handle_message(&mut self, now: Nanos, from: NodeId, message: &Message) {
        if let Message::Leader(leading) = message
            && leading.open
            && leading.epoch > self.open_epoch
        {
            let first = self.open_epoch == Epoch(0);
            self.open_epoch = leading.epoch;
            // The first leader observed was already leading, so it is not reported as a change.
            if !first {
                self.push(now, EventKind::Leads { epoch: leading.epoch, node: from });
            }
        }
    }

    fn handle_leadership_change(&mut self, change: LeadershipChange) {
        let LeadershipChange { at, leadership, node, why } = change;
        let known = self.leadership_changes.get_mut(&leadership);
        match known {
            Some(known) => known.at = known.at.min(at),
            None => {
                self.leadership_changes.insert(leadership, change);
                if self.has_collected {
                    self.push(at, EventKind::LeadershipGranted { leadership, node, why, before: false });
                }
            }
        }
    }

    fn handle_disputes(&mut self, now: Nanos, disputes: &Disputes) {
        let known = self.disputes.as_ref().map_or((0, true), Disputes::rank);
        if disputes.rank() <= known {
            return;
        }
        let Disputes { number, open, fenced } = disputes;
        match open {
            Some(dispute) => self.push(now, EventKind::DisputeOpened { number: *number, dispute: *dispute }),
            None => {
                let wrong = fenced.iter().filter(|fenced| fenced.number == *number);
                let wrong = wrong.map(|fenced| fenced.engine).collect();
                self.push(now, EventKind::DisputeSettled { number: *number, wrong });
            }
        }
        self.disputes = Some(disputes.clone());
    }
}

/// Formats an event as human-readable text.
#[must_use]
pub fn event_text(kind: &EventKind, name: &dyn Fn(NodeId) -> String) -> String {
    match kind {
        EventKind::LeadershipGranted { leadership, node, why, before } => {
            let node = name(*node);
            let known = if *before { " (known since then, or decided earlier)" } else { "" };
            match leadership {
                Leadership::Epoch(epoch) => format!("{node} is to lead in epoch {epoch}: {why}{known}"),
                Leadership::Term(term) => format!("{node} is the hot engine, in term {term}: {why}{known}"),
            }
        }
        EventKind::Leads { epoch, node } => format!("{} leads: epoch {epoch} is open", name(*node)),
        EventKind::Silent { node, last } => {
            format!("{} reported last, at position {last}: it is silent", name(*node))
        }
        EventKind::Returned { node, after } => {
            format!("{} is back after {:.1} s", name(*node), after.0 as f64 / 1e9)
        }
        EventKind::Restarted { node } => format!("{} was started again", name(*node)),
        EventKind::DuplicateProcess { node } => {
            format!("two processes run as {}: stop the one that does not belong there", name(*node))
        }
        EventKind::EngineStopped { node, before } => {
            format!(
                "{} stops before frame {before}, which made it panic: see `lockstep quarantine`",
                name(*node)
            )
        }
        EventKind::DisputeOpened { number, dispute: Dispute { at, between: [one, other] } } => {
            let (one, other) = (name(one.engine), name(other.engine));
            format!("{one} and {other} differ at position {}: dispute {number} is open", at.seq)
        }
        EventKind::DisputeSettled { number, wrong } if wrong.is_empty() => {
            format!("dispute {number} is over: no engine was found wrong")
        }
        EventKind::DisputeSettled { number, wrong } => {
            let wrong = wrong.iter().map(|node| name(*node)).collect::<Vec<_>>().join(", ");
            format!("dispute {number} is over: found wrong: {wrong}")
        }
        EventKind::QuorumChanged { missing: true } => {
            "too few voting loggers are left: see `lockstep recover`".to_owned()
        }
        EventKind::QuorumChanged { missing: false } => "enough loggers vote again".to_owned(),
    }
}

/// An event as JSON: its name, its fields, and its text.
#[must_use]
pub fn event_json(kind: &EventKind, text: &str, name: &dyn Fn(NodeId) -> String) -> Map<String, Value> {
    let (event, fields) = match kind {
        EventKind::LeadershipGranted { leadership, node, why, before } => {
            let (event, number) = match leadership {
                Leadership::Epoch(epoch) => ("epoch_granted", epoch.0),
                Leadership::Term(term) => ("hot_engine_named", term.0),
            };
            let why = why.to_string();
            (event, json!({ "node": name(*node), "number": number, "why": why, "before": before }))
        }
        EventKind::Leads { epoch, node } => ("leads", json!({ "node": name(*node), "number": epoch })),
        EventKind::Silent { node, last } => ("silent", json!({ "node": name(*node), "position": last })),
        EventKind::Returned { node, after } => {
            ("back", json!({ "node": name(*node), "seconds": after.0 as f64 / 1e9 }))
        }
        EventKind::Restarted { node } => ("restarted", json!({ "node": name(*node) })),
        EventKind::DuplicateProcess { node } => ("runs_twice", json!({ "node": name(*node) })),
        EventKind::EngineStopped { node, before } => {
            ("stopped", json!({ "node": name(*node), "position": before }))
        }
        EventKind::DisputeOpened { number, dispute } => {
            let engines = dispute.between.map(|side| name(side.engine));
            ("engines_differ", json!({ "number": number, "engines": engines, "position": dispute.at.seq }))
        }
        EventKind::DisputeSettled { number, wrong } => {
            let wrong: Vec<_> = wrong.iter().map(|node| name(*node)).collect();
            ("dispute_settled", json!({ "number": number, "wrong": wrong }))
        }
        EventKind::QuorumChanged { missing } => {
            (if *missing { "votes_missing" } else { "votes_back" }, json!({}))
        }
    };
    let mut object = Map::from_iter([("event".to_owned(), json!(event)), ("words".to_owned(), json!(text))]);
    if let Value::Object(fields) = fields {
        object.extend(fields);
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::status::Traffic;
    use wire::{Position, Term};

    const GRANT: Leadership = Leadership::Epoch(Epoch(2));
    const HOT: Leadership = Leadership::Term(Term(5));

    fn status(node: u16, process: u32, detail: Detail) -> Status {
        let position = Position { seq: Seq(70), ..Position::GENESIS };
        let (traffic, node) = (Traffic::default(), NodeId(node));
        Status { cluster: 1, node, process, at: Nanos(0), epoch: Epoch(1), position, lag: 0, traffic, detail }
    }

    fn supervisor(decisions: &[(u64, Leadership)]) -> Detail {
        let decision = |(at, leadership): &(u64, Leadership)| LeadershipChange {
            at: Nanos(*at),
            leadership: *leadership,
            node: NodeId(6),
            why: ChangeReason::Silent,
        };
        Detail::Supervisor {
            leads: true,
            knows_leader: true,
            sequencer: None,
            hot: None,
            successor: None,
            waits: false,
            disputes: Disputes::default(),
            decisions: decisions.iter().map(decision).collect(),
        }
    }

    fn sequencer() -> Detail {
        let (committed, refused, waits) = (Seq(0), 0, 0);
        Detail::Sequencer {
            leads: false,
            hears_leader: true,
            committed,
            lanes: 0,
            refused,
            closed_lanes: 0,
            waits,
        }
    }

    fn decided(leadership: Leadership, before: bool) -> EventKind {
        EventKind::LeadershipGranted { leadership, node: NodeId(6), why: ChangeReason::Silent, before }
    }

    #[test]
    fn an_earlier_decision_is_reported_once_with_the_earliest_time_that_a_supervisor_knows() {
        let mut detector = EventDetector::default();
        detector.handle_time(Nanos(1_000));
        detector.handle_status(Nanos(1_000), &status(9, 1, supervisor(&[(900, GRANT)])));
        detector.handle_status(Nanos(1_000), &status(10, 1, supervisor(&[(200, GRANT)])));
        assert_eq!(detector.take_events(), []);
        detector.handle_time(Nanos(1_000).saturating_add(COLLECT_TIME));
        assert_eq!(detector.take_events(), [ClusterEvent { at: Nanos(200), kind: decided(GRANT, true) }]);
        for supervisor_node in [9, 10] {
            let report = supervisor(&[(200, GRANT), (5_000, HOT)]);
            detector.handle_status(Nanos(6_000), &status(supervisor_node, 1, report));
        }
        assert_eq!(detector.take_events(), [ClusterEvent { at: Nanos(5_000), kind: decided(HOT, false) }]);
    }

    #[test]
    fn two_processes_of_one_node_are_reported_once_and_not_as_restarts() {
        let mut detector = EventDetector::default();
        let node = NodeId(1);
        for (at, process) in [(1, 7), (2, 8), (3, 7), (4, 8), (5, 7)] {
            detector.handle_status(Nanos(at), &status(1, process, sequencer()));
        }
        let events: Vec<_> = detector.take_events().into_iter().map(|event| event.kind).collect();
        assert_eq!(events, [EventKind::Restarted { node }, EventKind::DuplicateProcess { node }]);
    }

    #[test]
    fn silence_return_and_restart_of_a_node_are_three_events() {
        let mut detector = EventDetector::default();
        let node = NodeId(1);
        detector.handle_status(Nanos(5), &status(1, 1, sequencer()));
        detector.handle_time(Nanos(5).saturating_add(SILENCE_TIMEOUT));
        detector.handle_time(Nanos(6).saturating_add(SILENCE_TIMEOUT));
        assert_eq!(
            detector.take_events(),
            [ClusterEvent { at: Nanos(5), kind: EventKind::Silent { node, last: Seq(70) } }]
        );
        let now = Nanos(5 + 3 * SILENCE_TIMEOUT.0);
        detector.handle_status(now, &status(1, 2, sequencer()));
        let after = Nanos(3 * SILENCE_TIMEOUT.0);
        let back = [EventKind::Returned { node, after }, EventKind::Restarted { node }];
        assert_eq!(detector.take_events(), back.map(|kind| ClusterEvent { at: now, kind }));
    }

    #[test]
    fn a_failover_has_its_reason_in_text_and_json() {
        let leadership = Leadership::Epoch(Epoch(3));
        let kind = EventKind::LeadershipGranted {
            leadership,
            node: NodeId(6),
            why: ChangeReason::Silent,
            before: false,
        };
        let name = |node: NodeId| format!("sequencer-{node}");
        let text = event_text(&kind, &name);
        assert_eq!(text, "sequencer-6 is to lead in epoch 3: the one before has fallen silent");
        let json = event_json(&kind, &text, &name);
        assert_eq!(json["event"], "epoch_granted");
        assert_eq!((&json["number"], &json["node"]), (&3.into(), &"sequencer-6".into()));
    }
}
