//! Computes how far a node lags, in commands or, for nodes that follow events, in events.
//!
//! A node cannot report this itself, because just after starting it does not know how much it is missing.
//! Nodes report at different moments, so each is compared with the leader's latest report that is not newer
//! than its own.

use super::{NodeState, StatusBoard};
use cluster::EngineMode;
use cluster::status::{Detail, Status};
use std::collections::VecDeque;
use wire::{Nanos, NodeId};

/// The number of reports kept per node. The leader's history must reach back to every other node's latest
/// report.
const REPORTS_KEPT: usize = 8;

/// A node's progress at the time of one report.
#[derive(Clone, Copy, Debug)]
struct Report {
    at: Nanos,
    /// The commit index for a sequencer, and the log position for other nodes.
    commands: u64,
    /// The number of the node's latest event.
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

    /// The latest report at or before `at`. Falls back to the newest report if all are later, which happens
    /// when `at` comes from a node that has gone silent.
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
    /// A node's lag in committed commands, or in events for followers and relays. `None` for supervisors, and
    /// until both the node and the leader have reported.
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
    use exchange_config::ExchangeConfiguration as _;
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
        // Once the node has gone silent, it is compared with the leader's newest report.
        for report in 3..=20 {
            cluster.report(leader, 100 * report, 1_000 * report, sequencer(1_000 * report));
        }
        assert_eq!(cluster.0.behind(other), Some(20_000 - 1_050));
    }
}
