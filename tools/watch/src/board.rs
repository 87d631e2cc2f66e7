//! Collects the status reports of all nodes in a cluster.
//!
//! [`table`](StatusBoard::table) renders them as text, and [`document`](StatusBoard::document) as JSON.
//! [`Settling`] waits until the cluster has caught up.

mod behind;
mod document;
mod floor;
mod network;
mod notices;
mod settling;
mod table;

pub use settling::Settling;

use anyhow::Context;
use behind::RecentReports;
use bus::DatagramSocket;
use cluster::agreement::{DigestComparison, DigestMismatch};
use cluster::clocks::{CLOCK_TOLERANCE, ClockOffset};
use cluster::control::ControlError;
use cluster::status::{Detail, Status};
use cluster::{Disputes, control};
use node::{Configuration, Supplement, Voters};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::{AsRawFd, RawFd};
use wire::{Nanos, NodeId, Position, Rules};

/// A node is shown as silent if no status of it has arrived for this long.
const SILENCE_TIMEOUT: Nanos = Nanos::SECOND;
/// If two processes run as the same node, their status reports alternate, and the board shows a warning. The
/// warning stays visible for this long after the last alternation.
const DUPLICATE_SHOWN_FOR: Nanos = Nanos(5 * Nanos::SECOND.0);
/// How many seconds the log's time must be ahead of the clocks to count as a problem. A smaller lead is not
/// worth a reset, since the log's time simply pauses until the clocks catch up.
const MAX_LOG_AHEAD_S: u64 = 5;
/// The maximum number of peers that are listed as using an incompatible protocol version.
const MAX_INCOMPATIBLE_PEERS: usize = 64;

/// Identifies a node's process by process id and source address. The id alone is not unique, since containers
/// on different hosts often have the same PID.
type Source = (u32, SocketAddr);

/// A node's latest status, and state derived from its earlier ones.
struct NodeState {
    status: Status,
    heard_at: Nanos,
    /// When the first status of this process arrived.
    first_heard_at: Nanos,
    /// The number of status reports received from the node.
    count: u64,
    source: Source,
    /// The process that reported as this node before the current one.
    former: Option<Source>,
    /// When reports from two processes last alternated under this node's id, and the two addresses.
    duplicate: Option<(Nanos, [SocketAddr; 2])>,
    /// The log position and arrival time of the status from which the next `rate` is measured. It is renewed
    /// about once a second.
    rate_since: (u64, Nanos),
    /// The node's progress, in log positions per second.
    rate: u64,
    reports: RecentReports,
}

/// Receives the status of every node.
pub struct StatusBoard {
    configuration: Configuration,
    socket: DatagramSocket,
    nodes: BTreeMap<NodeId, NodeState>,
    /// Each node's latest supplement, a less frequent report with further details such as its problems. A
    /// supplement is stale if its process id differs from the one in the node's latest status.
    supplements: BTreeMap<NodeId, Supplement>,
    /// Why each node that its process has reported as failed has ended, and when that was last reported.
    failures: BTreeMap<NodeId, (String, Nanos)>,
    comparison: DigestComparison,
    mismatch: Option<DigestMismatch>,
    /// Peers of another protocol version, whose status cannot be read.
    incompatible_peers: BTreeMap<SocketAddr, ControlError>,
    polled_at: Nanos,
}

impl StatusBoard {
    /// Joins the cluster's status group on `interface`, or by default on the interface derived from the
    /// configuration.
    pub fn open(configuration: &Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Self> {
        let socket =
            DatagramSocket::join(configuration.streams.status, &configuration.console_options(interface))
                .context("cannot join the status group")?;
        Ok(Self {
            configuration: configuration.clone(),
            socket,
            nodes: BTreeMap::new(),
            supplements: BTreeMap::new(),
            failures: BTreeMap::new(),
            comparison: DigestComparison::default(),
            mismatch: None,
            incompatible_peers: BTreeMap::new(),
            polled_at: Nanos(0),
        })
    }

    /// A file descriptor that becomes readable when a status arrives.
    #[must_use]
    pub fn descriptor(&self) -> RawFd {
        self.socket.as_raw_fd()
    }

    /// Processes all pending reports, and returns whether there were any.
    pub fn poll(&mut self, now: Nanos) -> anyhow::Result<bool> {
        self.poll_each(now, &mut |_| {})
    }

    /// Like [`StatusBoard::poll`], but also calls `on_status` for every status.
    pub fn poll_each(&mut self, now: Nanos, on_status: &mut dyn FnMut(&Status)) -> anyhow::Result<bool> {
        let cluster = self.configuration.cluster_id();
        let mut any = false;
        self.polled_at = now;
        loop {
            let Self { nodes, supplements, failures, comparison, mismatch, incompatible_peers, .. } = self;
            let received = self.socket.recv(|peer, bytes| {
                if let Some(supplement) = Supplement::decode(bytes) {
                    match supplement.failure {
                        _ if supplement.cluster != cluster => {}
                        Some(failure) => drop(failures.insert(supplement.node, (failure, now))),
                        None => drop(supplements.insert(supplement.node, supplement)),
                    }
                    return;
                }
                let status = match control::decode::<Status>(bytes) {
                    Ok(status) => status,
                    Err(error @ ControlError::Version(_))
                        if incompatible_peers.len() < MAX_INCOMPATIBLE_PEERS =>
                    {
                        incompatible_peers.insert(peer, error);
                        return;
                    }
                    Err(_) => return,
                };
                if status.cluster != cluster {
                    return;
                }
                if let Detail::Engine { marks, .. } = &status.detail {
                    for digest in marks {
                        if let Err(found) = comparison.handle_digest(status.node, *digest) {
                            mismatch.get_or_insert(found);
                        }
                    }
                }
                on_status(&status);
                failures.remove(&status.node);
                record(nodes, status, peer, now);
            })?;
            if received == 0 {
                return Ok(any);
            }
            any = true;
        }
    }

    /// The last status of a node.
    #[must_use]
    pub fn status(&self, node: NodeId) -> Option<&Status> {
        self.nodes.get(&node).map(|known| &known.status)
    }

    /// A node's latest supplement, the less frequent report with details such as its version and problems.
    /// `None` if the node has only just started or its release predates supplements.
    #[must_use]
    pub fn supplement(&self, node: NodeId) -> Option<&Supplement> {
        let process = self.status(node)?.process;
        self.supplements.get(&node).filter(|supplement| supplement.process == process)
    }

    /// Why a node has ended, if its process still runs and reports that.
    #[must_use]
    pub fn failure(&self, node: NodeId) -> Option<&str> {
        let (failure, at) = self.failures.get(&node)?;
        (self.polled_at.since(*at) <= SILENCE_TIMEOUT).then_some(failure)
    }

    /// Checks whether the cluster can activate a rules version. The first list describes each running node
    /// that does not support it. The second names the silent nodes, whose software version is unknown.
    ///
    /// Poll for a second before calling this, so that every node has had time to report.
    #[must_use]
    pub fn without_rules(&self, rules: Rules, now: Nanos) -> (Vec<String>, Vec<String>) {
        let (mut without, mut silent) = (Vec::new(), Vec::new());
        for node in &self.configuration.nodes {
            let is_up =
                self.nodes.get(&node.id).is_some_and(|known| now.since(known.heard_at) <= SILENCE_TIMEOUT);
            match self.supplement(node.id) {
                _ if !is_up => silent.push(node.name.clone()),
                Some(known) if known.rules >= rules => {}
                Some(known) => without.push(format!("{} knows rules up to {}", node.name, known.rules)),
                None => without.push(format!("{} runs a release that knows rules 1 only", node.name)),
            }
        }
        (without, silent)
    }

    /// The names of the nodes that are not up yet.
    #[must_use]
    pub fn not_ready(&self) -> Vec<String> {
        let is_up = |node: &node::NodeEntry| match self.status(node.id).map(|status| &status.detail) {
            None => false,
            Some(Detail::Gateway { open, .. }) => *open,
            Some(_) => true,
        };
        self.configuration.nodes.iter().filter(|node| !is_up(node)).map(|node| node.name.clone()).collect()
    }

    /// The last status of the sequencer that leads.
    #[must_use]
    pub fn leader(&self) -> Option<&Status> {
        let leads = |status: &&Status| matches!(status.detail, Detail::Sequencer { leads: true, .. });
        self.nodes.values().map(|known| &known.status).filter(leads).max_by_key(|status| status.epoch)
    }

    /// Why and since when the cluster is closed, if the leading sequencer reports that it is.
    #[must_use]
    pub fn closure(&self) -> Option<cluster::Closure> {
        self.supplement(self.leader()?.node)?.closure
    }

    /// Whether any running node still treats the cluster as closed by this epoch.
    #[must_use]
    pub fn is_closed_anywhere(&self, closed_in: wire::Epoch) -> bool {
        let running =
            self.nodes.iter().filter(|(_, known)| self.polled_at.since(known.heard_at) <= SILENCE_TIMEOUT);
        running
            .filter_map(|(node, _)| self.supplement(*node)?.closure)
            .any(|closure| closure.epoch == closed_in)
    }

    /// The voters, as the leading supervisor reports them.
    #[must_use]
    pub fn voters(&self) -> Option<&Voters> {
        self.of_leading_supervisor()?.voters.as_ref()
    }

    /// The cluster id to put in operator instructions so that they are valid for this cluster only. `None`
    /// until the leading supervisor has reported.
    #[must_use]
    pub fn instance(&self) -> Option<u64> {
        Some(self.of_leading_supervisor()?.instance.unwrap_or(self.configuration.cluster_id()))
    }

    fn of_leading_supervisor(&self) -> Option<&Supplement> {
        let leads =
            |known: &&NodeState| matches!(known.status.detail, Detail::Supervisor { leads: true, .. });
        let leader = self.nodes.values().filter(leads).max_by_key(|known| known.heard_at)?;
        self.supplement(leader.status.node)
    }

    /// The highest position at which two engines had the same digest, whether this board or an engine
    /// compared them.
    #[must_use]
    pub fn agreed(&self) -> Option<Position> {
        let by_engines = self.nodes.keys().filter_map(|node| self.supplement(*node)?.attested);
        by_engines.chain(self.comparison.last_equal()).max_by_key(|agreed| (agreed.epoch, agreed.seq))
    }

    /// The disputes between engines, as the supervisors report them.
    #[must_use]
    pub fn disputes(&self) -> Option<&Disputes> {
        let reported = self.nodes.values().filter_map(|known| match &known.status.detail {
            Detail::Supervisor { disputes, .. } => Some(disputes),
            _ => None,
        });
        reported.max_by_key(|disputes| disputes.rank())
    }

    /// The number of matching digests that this board has compared.
    #[must_use]
    pub fn compared(&self) -> u64 {
        self.comparison.compared()
    }

    /// The first digest mismatch between engines that this board has found.
    #[must_use]
    pub fn disagreement(&self) -> Option<DigestMismatch> {
        self.mismatch
    }

    /// The highest event number that any engine has reported.
    #[must_use]
    pub fn engine_outbound(&self) -> u64 {
        let outbound = |known: &NodeState| match known.status.detail {
            Detail::Engine { outbound, .. } => Some(outbound.0),
            _ => None,
        };
        self.nodes.values().filter_map(outbound).max().unwrap_or(0)
    }

    /// The name of a node.
    #[must_use]
    pub fn name(&self, id: NodeId) -> String {
        self.configuration.node_by_id(id).map_or_else(|| format!("node {id}"), |node| node.name.clone())
    }

    /// The problems that prevent a node from working: those that it reports itself, and those that
    /// this board detects.
    #[must_use]
    pub fn problems(&self, node: NodeId) -> Vec<String> {
        let supplement = self.supplement(node);
        let mut problems = supplement.map_or_else(Vec::new, |supplement| supplement.problems.clone());
        problems.extend(self.failure(node).map(str::to_owned));
        let duplicate = self.nodes.get(&node).and_then(|known| known.duplicate);
        let is_recent = |at: Nanos| self.polled_at.since(at) < DUPLICATE_SHOWN_FOR;
        if let Some((_, [one, other])) = duplicate.filter(|(at, _)| is_recent(*at)) {
            problems.push(format!(
                "two processes run as this node, at {} and {}: stop the one that does not belong there",
                one.ip(),
                other.ip()
            ));
        }
        let offset = supplement.and_then(|supplement| supplement.clock_offset_ms);
        let offset = offset.map(|millis| ClockOffset(millis.saturating_mul(1_000_000)));
        if let Some(offset) = offset.filter(|offset| offset.size() > CLOCK_TOLERANCE && problems.is_empty()) {
            problems.push(format!("the clock of its host is {offset}: correct it"));
        }
        if let Some(ahead) =
            supplement.map(|supplement| supplement.log_ahead_s).filter(|ahead| *ahead >= MAX_LOG_AHEAD_S)
        {
            problems.push(format!(
                "the time of the log is {ahead} s ahead, and stands still: see `lockstep reset-time`"
            ));
        }
        if self.voters().is_some_and(|voters| voters.removed.contains(&node)) {
            problems.push("an operator has removed this node: take it out of the configuration, or undo that with `lockstep return`".to_owned());
        } else if supplement.is_some_and(|supplement| supplement.votes == Some(false)) {
            problems.push(
                "this logger does not vote: it has another incarnation than the one that does, and has to catch up"
                    .to_owned(),
            );
        }
        problems
    }
}

/// Records a status received from `peer`.
fn record(nodes: &mut BTreeMap<NodeId, NodeState>, status: Status, peer: SocketAddr, now: Nanos) {
    let (position, source) = (status.position.seq.0, (status.process, peer));
    match nodes.get_mut(&status.node) {
        Some(known) if known.source == source => {
            let (position_before, time_before) = known.rate_since;
            let elapsed = now.since(time_before);
            if elapsed >= Nanos::SECOND {
                let advanced = u128::from(position.saturating_sub(position_before));
                known.rate =
                    u64::try_from(advanced * 1_000_000_000 / u128::from(elapsed.0)).unwrap_or(u64::MAX);
                known.rate_since = (position, now);
            }
            known.heard_at = now;
            known.count += 1;
            known.reports.push(&status);
            known.status = status;
        }
        known => {
            let (count, former, duplicate) = match known {
                // This status comes from the process that reported before the current one. So the node was
                // not restarted: two processes are running under its id.
                Some(NodeState { count, source: last, former, .. }) if *former == Some(source) => {
                    (*count, Some(*last), Some((now, [last.1, peer])))
                }
                Some(NodeState { count, source: last, duplicate, .. }) => (*count, Some(*last), *duplicate),
                None => (0, None, None),
            };
            let mut reports = RecentReports::default();
            reports.push(&status);
            let state = NodeState {
                heard_at: now,
                first_heard_at: now,
                count: count + 1,
                source,
                former,
                duplicate,
                rate_since: (position, now),
                rate: 0,
                reports,
                status,
            };
            nodes.insert(state.status.node, state);
        }
    }
}
