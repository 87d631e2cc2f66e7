//! The settings of a sequencer.

use crate::snapshot_schedule::SnapshotInterval;
use bus::GapConfig;
use cluster::Role;
use cluster::candidacy::CandidateTimeouts;
use node::{Configuration, NodeEntry, SessionNames};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use wire::{Nanos, NodeId};

/// A gateway counts as gone after so many failover timeouts. Its clients' orders may be cancelled then, and no other node
/// takes over from it, so it pays to wait.
const SILENT_FAILOVERS: u64 = 8;

/// The settings of a sequencer.
#[derive(Clone, Debug)]
pub struct SequencerSettings {
    /// The number of this node.
    pub node: NodeId,
    /// Tells this process from earlier ones of the node.
    pub token: u64,
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The names of the cluster's sessions.
    pub names: SessionNames,
    /// Where each gateway takes requests for missing commands.
    pub gateways: BTreeMap<NodeId, SocketAddr>,
    /// Where the loggers take requests for frames.
    pub loggers: BTreeMap<NodeId, SocketAddr>,
    /// Where the sequencers take requests for frames.
    pub sequencers: BTreeMap<NodeId, SocketAddr>,
    /// The messages of the application.
    pub schema: &'static dyn cluster::Schema,
    /// The timing of gap repair.
    pub gap: GapConfig,
    /// A tick is stamped after so long without a command.
    pub tick_interval: Nanos,
    /// Interval of a leader's heartbeats.
    pub leader_heartbeat_interval: Nanos,
    /// Interval of the node's heartbeats.
    pub heartbeat_interval: Nanos,
    /// Supervisors replace a leader that is silent for so long.
    pub failover: Nanos,
    /// A gateway counts as gone after so long without a heartbeat, and a leader as not received.
    pub silence_timeout: Nanos,
    /// The most frames that may be stamped and not committed.
    pub max_uncommitted: usize,
    /// The interval of snapshots.
    pub snapshots: SnapshotInterval,
    /// The timeouts of a candidate.
    pub candidate_timeouts: CandidateTimeouts,
}

impl SequencerSettings {
    /// The settings of a node of this cluster.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry, token: u64) -> Self {
        let addresses = |role| -> BTreeMap<NodeId, SocketAddr> {
            configuration
                .nodes_of(role)
                .map(|node| (node.id, configuration.route(node, node.address)))
                .collect()
        };
        let timing = configuration.timing;
        Self {
            node: node.id,
            token,
            cluster: configuration.cluster_id(),
            names: configuration.session_names(),
            gateways: addresses(Role::Gateway),
            loggers: addresses(Role::Logger),
            sequencers: addresses(Role::Sequencer),
            schema: configuration.schema(),
            // Commands wait there for room. Those beyond the window would be dropped, and requested again a few hundred at a time.
            gap: GapConfig {
                window: configuration.rings.reorder.max(configuration.rings.commands),
                ..configuration.gap()
            },
            tick_interval: timing.tick,
            leader_heartbeat_interval: timing.lead,
            heartbeat_interval: timing.present(),
            failover: timing.failover,
            silence_timeout: Nanos(SILENT_FAILOVERS * timing.failover.0),
            max_uncommitted: configuration.rings.uncommitted,
            snapshots: SnapshotInterval {
                commands: configuration.snapshot.commands,
                every: configuration.snapshot.every,
            },
            candidate_timeouts: CandidateTimeouts {
                retry: timing.lead,
                linger: Nanos(0),
                fetch: Nanos(4 * timing.repair_retry.0).max(timing.lead),
            },
        }
    }
}
