//! How far a node is behind: what it lacks of the commands, or of the events if it follows those.
//!
//! A node that has just started knows nothing of what it lacks, so this cannot come from the node. Reports of different nodes are from
//! different moments: a node is compared with the last report of the leader that is not newer than its own.

use super::{NodeState, StatusBoard};
use cluster::EngineMode;
use cluster::status::{Detail, Status};
use std::collections::VecDeque;
use wire::{Nanos, NodeId};

/// The number of a node's reports that are kept. Those of a leader must reach back to the last report of any node.
const REPORTS_KEPT: usize = 8;

/// How far a node was when it reported.
#[derive(Clone, Copy, Debug)]
struct Report {
    at: Nanos,
    /// The last committed command that it knows, or the last one that it has.
    commands: u64,
    /// The last event that it has.
    events: u64,
}

/// The latest reports of a node, the oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct RecentReports(VecDeque<Report>);

impl RecentReports {
    pub(super) fn push(&mut self, status: &Status) {
        if self.0.len() == REPORTS_KEPT {
            self.0.pop_front();
        }
        self.0.push_back(Report::of(status));
    }

    /// The last report that is not newer than `at`. If all are newer, as for a node that is silent, the newest.
    fn as_of(&self, at: Nanos) -> Option<Report> {
        self.0.iter().rev().find(|report| report.at <= at).or(self.0.back()).copied()
    }
}

impl Report {
    fn of(status: &Status) -> Self {
        let position = status.position.seq.0;
        let (commands, events) = match status.detail {
            Detail::Sequencer { committed, .. } => (committed.0, 0),
            Detail::Logger { events, .. } => (position, events.0),
            Detail::Engine { outbound, .. }
            | Detail::Gateway { outbound, .. }
            | Detail::Follower { outbound, .. }
            | Detail::Relay { outbound, .. } => (position, outbound.0),
            Detail::Supervisor { .. } => (position, 0),
        };
        Self { at: status.at, commands, events }
    }
}

impl StatusBoard {
    /// The number of committed commands that a node lacks, or of events for a node that follows those. `None` for supervisors, and as
    /// long as nothing is known of the node or of the leader.
    pub(super) fn behind(&self, node: NodeId) -> Option<u64> {
        let status = self.status(node)?;
        let own = Report::of(status);
        let as_of = |leader: &NodeState| leader.reports.as_of(status.at);
        match status.detail {
            Detail::Supervisor { .. } => None,
            Detail::Follower { .. } | Detail::Relay { .. } => {
                let events = as_of(self.hot_engine()?)?.events;
                Some(events.saturating_sub(own.events))
            }
            _ => {
                let leader = self.leader()?.node;
                let commands = as_of(self.nodes.get(&leader)?)?.commands;
                Some(commands.saturating_sub(own.commands))
            }
        }
    }

    /// The hot engine of the highest term.
    pub(super) fn hot_engine(&self) -> Option<&NodeState> {
        let hot = self.nodes.values().filter_map(|known| match known.status.detail {
            Detail::Engine { mode: EngineMode::Hot, term, .. } => Some((term, known)),
            _ => None,
        });
        hot.max_by_key(|(term, known)| (*term, known.status.node)).map(|(_, known)| known)
    }
}

#[cfg(test)]
mod tests {
    use super::super::record;
    use super::*;
    use cluster::Role;
    use cluster::status::Traffic;
    use node::Configuration;
    use std::net::SocketAddr;
    use std::path::Path;
    use wire::{Chain, Epoch, Outbound, Position, Seq, Term};

    const MILLI: u64 = Nanos::MILLI.0;

    struct Cluster(StatusBoard);

    impl Cluster {
        fn new() -> Self {
            let text = include_str!("../../../../deploy/examples/one-machine.toml");
            let configuration = Configuration::parse(Path::new("cluster.toml"), text).unwrap();
            Self(StatusBoard::open(&configuration, None).unwrap())
        }

        fn report(&mut self, node: NodeId, at_millis: u64, seq: u64, detail: Detail) {
            let status = Status {
                cluster: self.0.configuration.cluster_id(),
                node,
                process: 1,
                at: Nanos(at_millis * MILLI),
                epoch: Epoch(1),
                position: Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq) },
                lag: 0,
                traffic: Traffic::default(),
                detail,
            };
            let now = status.at;
            record(&mut self.0.nodes, status, SocketAddr::from(([127, 0, 0, 1], 1)), now);
        }

        fn first(&self, role: Role) -> NodeId {
            self.0.configuration.nodes_of(role).next().unwrap().id
        }
    }

    fn sequencer(committed: u64) -> Detail {
        let committed = Seq(committed);
        Detail::Sequencer {
            leads: true,
            hears_leader: true,
            committed,
            lanes: 1,
            refused: 0,
            closed_lanes: 0,
            waits: 0,
        }
    }

    fn engine(outbound: u64) -> Detail {
        Detail::Engine {
            mode: EngineMode::Hot,
            ready: true,
            stopped: None,
            term: Term(1),
            outbound: Outbound(outbound),
            ring_used: 0,
            ring_len: 1,
            resting: 0,
            marks: Vec::new(),
        }
    }

    #[test]
    fn a_node_that_has_just_started_is_behind_by_the_whole_history() {
        let mut cluster = Cluster::new();
        let (leader, other) = (cluster.first(Role::Sequencer), cluster.first(Role::Engine));
        cluster.report(other, 90, 0, engine(0));
        assert_eq!(cluster.0.behind(other), None, "nothing is known of the leader");
        cluster.report(leader, 100, 7_010, sequencer(7_000));
        cluster.report(other, 110, 0, engine(0));
        assert_eq!(cluster.0.behind(other), Some(7_000));
        assert_eq!(cluster.0.behind(leader), Some(0));
        let web = NodeId(u16::MAX);
        cluster.report(other, 120, 7_000, engine(9_000));
        let follower = Detail::Follower { role: Role::Web, outbound: Outbound(8_990), current: false };
        cluster.report(web, 130, 0, follower);
        assert_eq!(cluster.0.behind(web), Some(10), "followers lack events");
    }

    #[test]
    fn what_was_committed_since_a_node_reported_does_not_count() {
        let mut cluster = Cluster::new();
        let (leader, other) = (cluster.first(Role::Sequencer), cluster.first(Role::Engine));
        cluster.report(leader, 100, 1_000, sequencer(1_000));
        cluster.report(other, 150, 1_050, engine(0));
        cluster.report(leader, 200, 1_100, sequencer(1_100));
        assert_eq!(cluster.0.behind(other), Some(0));
        // Once the node is silent, everything since then counts.
        for report in 3..=20 {
            cluster.report(leader, 100 * report, 1_000 * report, sequencer(1_000 * report));
        }
        assert_eq!(cluster.0.behind(other), Some(20_000 - 1_050));
    }
}
