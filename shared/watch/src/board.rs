//! The status of every node of a cluster, as its nodes report it.
//!
//! [`table`](StatusBoard::table) shows it to people, [`document`](StatusBoard::document) to programs.
//! [`Settling`] waits until the cluster has caught up.

mod behind;
mod document;
mod network;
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
/// Two processes that run as one node are shown for this long after they last reported in turns.
const DUPLICATE_SHOWN_FOR: Nanos = Nanos(5 * Nanos::SECOND.0);
/// A log that is ahead by less, in seconds, is not worth a reset: its time stands still until the clocks have caught up.
const MAX_LOG_AHEAD_S: u64 = 5;
/// The most peers of another protocol version that are shown.
const MAX_INCOMPATIBLE_PEERS: usize = 64;

/// Identifies a node's process. The process id alone does not: containers on different hosts have the same
/// ones.
type Source = (u32, SocketAddr);

/// The last status of a node, and what the earlier ones have shown.
struct NodeState {
    status: Status,
    heard_at: Nanos,
    /// When the first status of this process arrived.
    first_heard_at: Nanos,
    /// The number of statuses of the node that have arrived.
    count: u64,
    source: Source,
    /// The process that reported as this node before the present one.
    former: Option<Source>,
    /// When two processes reported in turns as this node, and their addresses.
    duplicate: Option<(Nanos, [SocketAddr; 2])>,
    /// Position and time of a status about a second earlier, for the rate.
    rate_since: (u64, Nanos),
    /// Positions a second.
    rate: u64,
    reports: RecentReports,
}

/// Receives the status of every node.
pub struct StatusBoard {
    configuration: Configuration,
    socket: DatagramSocket,
    nodes: BTreeMap<NodeId, NodeState>,
    /// The last supplement of each node. One of another process than the status is out of date.
    supplements: BTreeMap<NodeId, Supplement>,
    comparison: DigestComparison,
    mismatch: Option<DigestMismatch>,
    /// Peers of another protocol version, whose status cannot be read.
    incompatible_peers: BTreeMap<SocketAddr, ControlError>,
    polled_at: Nanos,
}

impl StatusBoard {
    /// Joins the status group of a cluster, on the interface of this address or on the one that the
    /// configuration suggests.
    pub fn open(configuration: &Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Self> {
        let socket =
            DatagramSocket::join(configuration.streams.status, &configuration.console_options(interface))
                .context("cannot join the status group")?;
        Ok(Self {
            configuration: configuration.clone(),
            socket,
            nodes: BTreeMap::new(),
            supplements: BTreeMap::new(),
            comparison: DigestComparison::default(),
            mismatch: None,
            incompatible_peers: BTreeMap::new(),
            polled_at: Nanos(0),
        })
    }

    /// Becomes readable when a status has arrived.
    #[must_use]
    pub fn descriptor(&self) -> RawFd {
        self.socket.as_raw_fd()
    }

    /// Reads what has arrived. Returns whether anything has.
    pub fn poll(&mut self, now: Nanos) -> anyhow::Result<bool> {
        self.poll_each(now, &mut |_| {})
    }

    /// As [`StatusBoard::poll`], and passes on every status.
    pub fn poll_each(&mut self, now: Nanos, on_status: &mut dyn FnMut(&Status)) -> anyhow::Result<bool> {
        let cluster = self.configuration.cluster_id();
        let mut any = false;
        self.polled_at = now;
        loop {
            let Self { nodes, supplements, comparison, mismatch, incompatible_peers, .. } = self;
            let received = self.socket.recv(|peer, bytes| {
                if let Some(supplement) = Supplement::decode(bytes) {
                    if supplement.cluster == cluster {
                        supplements.insert(supplement.node, supplement);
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

    /// The last supplement of a node; `None` if its program is of a release without supplements, or if it has
    /// just started.
    #[must_use]
    pub fn supplement(&self, node: NodeId) -> Option<&Supplement> {
        let process = self.status(node)?.process;
        self.supplements.get(&node).filter(|supplement| supplement.process == process)
    }

    /// Why the cluster cannot change to this version of the exchange's rules: each running node whose program
    /// does not know them. The second list has the silent nodes: nothing is known of the program with which
    /// they will start.
    ///
    /// Poll for a second before: nodes report one after the other.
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

    /// The voters, as the leading supervisor reports them.
    #[must_use]
    pub fn voters(&self) -> Option<&Voters> {
        self.of_leading_supervisor()?.voters.as_ref()
    }

    /// What instructions must name as their cluster to be valid for no other one, once the leading supervisor has reported.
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

    /// The highest position at which two engines had the same digest, compared here or by an engine.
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

    /// The number of digests that were compared here and are equal.
    #[must_use]
    pub fn compared(&self) -> u64 {
        self.comparison.compared()
    }

    /// The first difference between engines that was found here.
    #[must_use]
    pub fn disagreement(&self) -> Option<DigestMismatch> {
        self.mismatch
    }

    /// The last event that any engine has computed.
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

    /// What keeps a node from its work though it runs: the problems that it reports, and those that are
    /// visible from here.
    #[must_use]
    pub fn problems(&self, node: NodeId) -> Vec<String> {
        let supplement = self.supplement(node);
        let mut problems = supplement.map_or_else(Vec::new, |supplement| supplement.problems.clone());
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

/// Records a status that has arrived from this address.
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
                // This process has reported before the last one did, so both run.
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
