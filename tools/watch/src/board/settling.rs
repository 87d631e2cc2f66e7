//! Waits until every node has caught up with the commands that were sent before the wait began.

use super::StatusBoard;
use cluster::status::{Detail, Status};
use cluster::{Disputes, Role};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Nanos, NodeId, Outbound, Seq};

/// After this time, the commands that were in flight when the wait began are assumed to be sequenced, since a
/// gateway retransmits each command until it is.
const MAX_TIME_IN_FLIGHT: Nanos = Nanos::SECOND;

/// How long to wait for a node's status supplement, which carries its problems and is sent less often than
/// the status. The wait is bounded because the first release sends no supplements.
const SUPPLEMENT_TIMEOUT: Nanos = Nanos::SECOND;

/// Waits until the cluster has settled. It has settled once
///
/// - every configured node has reported since the wait began, and has no problem; every logger votes;
/// - every node holds each command that gateways had sent by then, and each event that these commands caused;
/// - no dispute is open, and two engines had the same digest once these commands were executed, if there is
///   more than one engine.
///
/// The positions to reach are fixed near the beginning, so the wait ends under load too.
#[derive(Clone, Debug, Default)]
pub struct Settling {
    /// The configured nodes that are not waited for.
    ignored: BTreeSet<NodeId>,
    /// How many status reports each node had sent when the wait began, used to recognize newer ones. The
    /// counts are taken again once the commands in flight have been sequenced.
    counts: Option<BTreeMap<NodeId, u64>>,
    /// When the first status of the leading sequencer arrived.
    began_at: Option<Nanos>,
    /// The gateways that have reported no commands in flight at least once since the wait began.
    idle_gateways: BTreeSet<NodeId>,
    /// Whether all commands that gateways had sent when the wait began have been sequenced.
    is_stamped: bool,
    /// The position that every node must reach. It covers all commands sent before the wait began.
    target: Option<Seq>,
    /// The event number that nodes must reach. It covers all events of the commands up to `target`.
    target_event: Option<Outbound>,
}

/// The latest status, with its arrival time, of each node that has reported since `Settling` last recorded
/// the nodes' report counts.
type Fresh<'a> = BTreeMap<NodeId, (&'a Status, Nanos)>;

impl Settling {
    /// Waits for all configured nodes except `ignored`, such as those of hosts that are about to be added.
    #[must_use]
    pub fn without(ignored: BTreeSet<NodeId>) -> Self {
        Self { ignored, ..Self::default() }
    }

    /// Describes the conditions that are still unmet, or returns an empty list once the cluster has settled.
    /// Poll `board` before each call.
    pub fn missing(&mut self, board: &StatusBoard) -> Vec<String> {
        let fresh = self.fresh(board);
        let leads =
            |(status, _): &&(&Status, Nanos)| matches!(status.detail, Detail::Sequencer { leads: true, .. });
        let Some(&(leader, heard_at)) = fresh.values().filter(leads).max_by_key(|(status, _)| status.epoch)
        else {
            return vec!["no sequencer that leads has reported yet".to_owned()];
        };
        if !self.is_stamped {
            let in_flight = self.in_flight(board, &fresh, heard_at);
            if !in_flight.is_empty() {
                return in_flight;
            }
            self.is_stamped = true;
            self.counts = None;
            self.fresh(board);
            return vec!["the sequencer that leads has not reported since".to_owned()];
        }
        let target = *self.target.get_or_insert(leader.position.seq);
        let has_executed = |(status, _): &(&Status, Nanos)| match status.detail {
            Detail::Engine { outbound, .. } => (status.position.seq >= target).then_some(outbound),
            _ => None,
        };
        self.target_event = self.target_event.or_else(|| fresh.values().find_map(has_executed));
        let mut missing = Vec::new();
        for node in board.configuration.nodes.iter().filter(|node| !self.ignored.contains(&node.id)) {
            let lacks = match fresh.get(&node.id) {
                None => Some("has not reported since".to_owned()),
                Some((status, _))
                    if node.role == Role::Supervisor
                        && status.epoch < leader.epoch
                        && status.unready().is_none() =>
                {
                    Some(format!(
                        "has applied the decisions up to epoch {} of {}",
                        status.epoch, leader.epoch
                    ))
                }
                Some((status, _)) => {
                    self.lacks(status, board.configuration.keeps_events(node), node.role, target)
                }
            };
            let lacks = lacks.or_else(|| {
                let known = board.nodes.get(&node.id).filter(|_| board.supplement(node.id).is_none())?;
                (known.heard_at.since(known.first_heard_at) < SUPPLEMENT_TIMEOUT)
                    .then(|| "has not reported its problems yet".to_owned())
            });
            let problem = || board.problems(node.id).into_iter().next();
            missing.extend(lacks.or_else(problem).map(|lacks| format!("{}: {lacks}", node.name)));
        }
        if let Some(Disputes { number, open: Some(_), .. }) = board.disputes() {
            missing.push(format!("the engines differ, and dispute {number} is not decided"));
        }
        let engines = board.configuration.nodes_of(Role::Engine);
        let several = engines.filter(|engine| !self.ignored.contains(&engine.id)).nth(1).is_some();
        if several && board.agreed().is_none_or(|agreed| agreed.seq < target) {
            missing.push(format!("the engines' digests are not compared at {target} yet"));
        }
        missing
    }

    /// The latest status of each node that has reported since `counts` was recorded. If `counts` is `None`,
    /// records it first.
    fn fresh<'a>(&mut self, board: &'a StatusBoard) -> Fresh<'a> {
        let counted = || board.nodes.iter().map(|(node, known)| (*node, known.count)).collect();
        let counts = self.counts.get_or_insert_with(counted);
        let since =
            board.nodes.iter().filter(|(node, known)| known.count > counts.get(node).copied().unwrap_or(0));
        since.map(|(node, known)| (*node, (&known.status, known.heard_at))).collect()
    }

    /// The gateways that may still have commands in flight from before the wait began.
    fn in_flight(&mut self, board: &StatusBoard, fresh: &Fresh<'_>, now: Nanos) -> Vec<String> {
        let began_at = *self.began_at.get_or_insert(now);
        if now.since(began_at) >= MAX_TIME_IN_FLIGHT {
            return Vec::new();
        }
        let idle =
            |(status, _): &&(&Status, Nanos)| matches!(status.detail, Detail::Gateway { in_flight: 0, .. });
        self.idle_gateways.extend(fresh.values().filter(idle).map(|(status, _)| status.node));
        let gateways = board.configuration.nodes_of(Role::Gateway);
        let busy = gateways
            .filter(|node| !self.idle_gateways.contains(&node.id) && !self.ignored.contains(&node.id));
        busy.map(|node| format!("{}: may have commands in flight", node.name)).collect()
    }

    /// Describes why a node has not settled yet, or returns `None` if it has.
    fn lacks(&self, status: &Status, keeps_events: bool, role: Role, target: Seq) -> Option<String> {
        let at = status.position.seq;
        if role != Role::Supervisor && !role.follows() && at < target {
            return Some(format!("is at {at} of {target}"));
        }
        let events = match status.detail {
            Detail::Logger { events, .. } => keeps_events.then_some(events),
            Detail::Gateway { outbound, .. } | Detail::Follower { outbound, .. } => Some(outbound),
            // Wait for a relay only while it is connected to the other site.
            Detail::Relay { connected: true, outbound, .. } => Some(outbound),
            _ => None,
        };
        match (events, self.target_event) {
            (Some(_), None) => return Some(format!("no engine has executed {target} yet")),
            (Some(has), Some(target)) if has < target => {
                return Some(format!("is at event {has} of {target}"));
            }
            _ => {}
        }
        match &status.detail {
            // Skip the readiness check for these roles. A follower that is busy with events after the target,
            // or a drained gateway, is not ready but has settled.
            Detail::Follower { .. } | Detail::Gateway { .. } => None,
            _ => status.unready().map(|why| why.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::record;
    use super::*;
    use cluster::status::Traffic;
    use cluster::{Disputes, EngineMode};
    use exchange_config::ExchangeConfiguration as _;
    use node::Configuration;
    use std::net::SocketAddr;
    use std::path::Path;
    use wire::{Chain, Epoch, Incarnation, Position, Term};

    /// A status board that the test feeds with synthetic reports.
    struct Cluster {
        board: StatusBoard,
        settling: Settling,
        now: Nanos,
    }

    fn at(seq: u64) -> Position {
        Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq) }
    }

    impl Cluster {
        fn new() -> Self {
            let text = include_str!("../../../../deploy/examples/one-machine.toml");
            let configuration = Configuration::parse(Path::new("cluster.toml"), text).unwrap();
            let board = StatusBoard::open(&configuration, None).unwrap();
            Self { board, settling: Settling::default(), now: Nanos::SECOND }
        }

        /// Every node reports that it is at position `stamped`, and each gateway has `in_flight` commands in
        /// flight.
        fn report(&mut self, stamped: u64, in_flight: u32) {
            self.now = Nanos(self.now.0 + 100 * Nanos::MILLI.0);
            for node in self.board.configuration.nodes.clone() {
                let outbound = Outbound(stamped * 2);
                let detail = match node.role {
                    Role::Sequencer => Detail::Sequencer {
                        leads: node.id == self.board.configuration.sequencer().id,
                        hears_leader: true,
                        committed: Seq(stamped),
                        lanes: 1,
                        refused: 0,
                        closed_lanes: 0,
                        waits: 0,
                    },
                    Role::Supervisor => Detail::Supervisor {
                        leads: true,
                        knows_leader: true,
                        sequencer: None,
                        hot: None,
                        successor: None,
                        waits: false,
                        disputes: Disputes::default(),
                        decisions: Vec::new(),
                    },
                    Role::Engine => Detail::Engine {
                        mode: EngineMode::Hot,
                        ready: true,
                        stopped: None,
                        term: Term(1),
                        outbound,
                        ring_used: 0,
                        ring_len: 1,
                        resting: 0,
                        marks: Vec::new(),
                    },
                    Role::Logger => Detail::Logger {
                        incarnation: Incarnation(1),
                        promised: Epoch(1),
                        acknowledged: at(stamped),
                        synced: Seq(stamped),
                        events: outbound,
                        segments: 1,
                        bytes: 1,
                    },
                    Role::Gateway => Detail::Gateway {
                        incarnation: Incarnation(1),
                        open: true,
                        connections: 0,
                        sessions: 0,
                        in_flight,
                        in_flight_limit: 9,
                        unanswered: 0,
                        halted: false,
                        overload: None,
                        shed: 0,
                        outbound,
                        committed: Seq(stamped),
                        void: 0,
                    },
                    role => Detail::Follower { role, outbound, current: true },
                };
                self.report_one(node.id, stamped, detail);
            }
        }

        fn report_one(&mut self, node: NodeId, seq: u64, detail: Detail) {
            let status = Status {
                cluster: self.board.configuration.cluster_id(),
                node,
                process: 1,
                at: self.now,
                epoch: Epoch(1),
                position: at(seq),
                lag: 0,
                traffic: Traffic::default(),
                detail,
            };
            let supplement = node::Supplement::new(status.cluster, node, 1, wire::Rules(7), &[]);
            self.board.supplements.entry(node).or_insert(supplement);
            record(&mut self.board.nodes, status, SocketAddr::from(([127, 0, 0, 1], 1)), self.now);
        }

        /// An engine reports that another one had the same digest at this position.
        fn attest(&mut self, seq: u64) {
            let engine = self.board.configuration.nodes_of(Role::Engine).next().unwrap().id;
            let supplement =
                node::Supplement::new(self.board.configuration.cluster_id(), engine, 1, wire::Rules(7), &[]);
            let attested = Some(at(seq));
            self.board.supplements.insert(engine, node::Supplement { attested, ..supplement });
        }

        fn missing(&mut self) -> String {
            self.settling.missing(&self.board).join("; ")
        }
    }

    #[test]
    fn a_node_refuses_to_join_only_an_earlier_release_below_the_floor() {
        let refusal = |rules, last_upgrade_step: Option<&str>| {
            let mut cluster = Cluster::new();
            cluster.report(1_000, 0);
            for supplement in cluster.board.supplements.values_mut() {
                supplement.active_rules = Some(wire::Rules(rules));
                supplement.last_upgrade_step = last_upgrade_step.map(str::to_owned);
            }
            cluster.board.check_floor().err().map(|error| error.to_string())
        };
        assert!(
            refusal(9, None).is_some_and(|text| text.contains("`lockstep rules 10` under release 0.6.0"))
        );
        assert_eq!([refusal(10, None), refusal(9, Some("rules 10"))], [None, None]);
    }

    #[test]
    fn a_cluster_settles_under_constant_load() {
        let mut cluster = Cluster::new();
        let mut rounds = 0;
        cluster.report(1_000, 7);
        while !cluster.missing().is_empty() {
            rounds += 1;
            assert!(rounds < 20, "{}", cluster.missing());
            // The engines' comparisons are always a little behind.
            cluster.report(1_000 + rounds * 500, 7);
            cluster.attest(900 + rounds * 500);
        }
        assert!(rounds > 2, "a status from before the wait must not count");
    }

    #[test]
    fn a_cluster_that_has_not_settled_names_what_it_waits_for() {
        let mut cluster = Cluster::new();
        assert_eq!(cluster.missing(), "no sequencer that leads has reported yet");
        cluster.report(10, 1);
        assert!(
            cluster.missing().contains("gateway-1: may have commands in flight"),
            "{}",
            cluster.missing()
        );
        cluster.report(10, 0);
        assert_eq!(cluster.missing(), "the sequencer that leads has not reported since");
        cluster.report(20, 0);
        assert_eq!(cluster.missing(), "the engines' digests are not compared at 20 yet");
        cluster.attest(20);
        let logger = cluster.board.configuration.nodes_of(Role::Logger).next().unwrap().clone();
        let status = cluster.board.status(logger.id).unwrap().clone();
        cluster.report_one(logger.id, 15, status.detail.clone());
        assert_eq!(cluster.missing(), format!("{}: is at 15 of 20", logger.name));
        cluster.report_one(logger.id, 20, status.detail);
        assert_eq!(cluster.missing(), "");
    }

    #[test]
    fn an_ignored_node_is_not_waited_for() {
        let mut cluster = Cluster::new();
        let absent = cluster.board.configuration.nodes_of(Role::Gateway).next().unwrap().id;
        let mut settles = |settling| {
            cluster.settling = settling;
            (0..30).any(|_| {
                cluster.report(10, 0);
                cluster.attest(10);
                cluster.board.nodes.remove(&absent);
                cluster.missing().is_empty()
            })
        };
        assert!(!settles(Settling::default()));
        assert!(settles(Settling::without([absent].into())));
    }

    #[test]
    fn a_node_whose_problems_are_not_known_yet_has_not_settled() {
        let mut cluster = Cluster::new();
        let sequencer = cluster.board.configuration.sequencer().clone();
        let mut round = || {
            cluster.report(10, 0);
            cluster.attest(10);
            cluster.board.supplements.remove(&sequencer.id);
            cluster.missing()
        };
        let missing: Vec<_> = (0..12).map(|_| round()).collect();
        assert_eq!(missing[5], format!("{}: has not reported its problems yet", sequencer.name));
        assert_eq!(missing[11], "", "it is of a release without supplements");
    }

    #[test]
    fn two_processes_of_one_node_are_a_problem_and_a_restart_is_not() {
        let mut cluster = Cluster::new();
        cluster.report(10, 0);
        let logger = cluster.board.configuration.nodes_of(Role::Logger).next().unwrap().id;
        let status = cluster.board.status(logger).unwrap().clone();
        let mut report_from = |host: u8| {
            let peer = SocketAddr::from(([10, 0, 0, host], 1));
            record(&mut cluster.board.nodes, status.clone(), peer, cluster.now);
            cluster.board.polled_at = cluster.now;
            cluster.board.problems(logger).join("; ")
        };
        assert_eq!([report_from(7), report_from(8), report_from(8)], ["", "", ""]);
        let problems = report_from(7);
        assert!(problems.contains("two processes run as this node, at 10.0.0.8 and 10.0.0.7"), "{problems}");
    }
}
