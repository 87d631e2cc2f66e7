//! The settings of a sequencer.

use crate::snapshot_schedule::SnapshotInterval;
use bus::GapConfig;
use cluster::Role;
use cluster::candidacy::CandidateTimeouts;
use node::configuration::UncommittedLimit;
use node::{Configuration, NodeEntry, SessionNames};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use wire::{Nanos, NodeId};

/// A gateway is declared silent after this many failover timeouts. The wait is long because declaring a
/// gateway silent can cancel its clients' orders, and doing so sooner gains nothing: a gateway has no standby
/// to fail over to.
const SILENT_FAILOVERS: u64 = 8;

/// The settings of a sequencer.
#[derive(Clone, Debug)]
pub struct SequencerSettings {
    /// This node's id.
    pub node: NodeId,
    /// Distinguishes this process from earlier processes of the same node.
    pub token: u64,
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The MoldUDP64 session names of the cluster's streams.
    pub names: SessionNames,
    /// Each gateway's address for command retransmission requests.
    pub gateways: BTreeMap<NodeId, SocketAddr>,
    /// Each logger's address for frame retransmission requests.
    pub loggers: BTreeMap<NodeId, SocketAddr>,
    /// Each sequencer's address for frame retransmission requests.
    pub sequencers: BTreeMap<NodeId, SocketAddr>,
    /// Validates the application's commands.
    pub schema: &'static dyn cluster::Schema,
    /// The reorder window and retransmission timing for the gateways' command streams.
    pub gap: GapConfig,
    /// The leader sequences a `Tick` after this long without a command.
    pub tick_interval: Nanos,
    /// Interval of a leader's heartbeats.
    pub leader_heartbeat_interval: Nanos,
    /// Interval of the node's heartbeats.
    pub heartbeat_interval: Nanos,
    /// Supervisors replace a leader that is silent for this long.
    pub failover: Nanos,
    /// How long without a heartbeat before a gateway is declared silent, or a standby reports that it has no
    /// leader.
    pub silence_timeout: Nanos,
    /// The limit on the [slots](wire::slots) of the frames that are sequenced but not yet committed.
    pub max_uncommitted: UncommittedLimit,
    /// The interval of snapshots.
    pub snapshots: SnapshotInterval,
    /// The timeouts of a candidate.
    pub candidate_timeouts: CandidateTimeouts,
}

impl SequencerSettings {
    /// Derives the settings for `node` from the cluster's configuration.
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
            // Under backpressure, a gateway's commands queue in the reorder window, so make it large enough
            // for all commands that a gateway can have in flight. Commands that did not fit would be dropped,
            // and then retransmitted only a few hundred at a time.
            gap: GapConfig {
                window: configuration.rings.reorder.max(configuration.rings.commands),
                ..configuration.gap()
            },
            // Engines take a minute without a frame for an outage.
            tick_interval: timing.tick.min(Nanos(30 * Nanos::SECOND.0)),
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
