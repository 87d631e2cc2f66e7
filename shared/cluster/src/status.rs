//! The status that every node publishes several times a second, and whether a node is ready according to it.
//! Monitoring and the console use the same rules.

use crate::{Disputes, EngineMode, LeadershipChange, Role};
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::{Digest, Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq, Term};

/// The status of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The node.
    pub node: NodeId,
    /// The node's process id. A change indicates a restart.
    pub process: u32,
    /// The node's time when it sent this.
    pub at: Nanos,
    /// The followed epoch.
    pub epoch: Epoch,
    /// The last position that the node has sequenced, executed, written or received, depending on its role.
    pub position: Position,
    /// How many messages the node is behind on the streams that it follows.
    pub lag: u64,
    /// The counters of its streams.
    pub traffic: Traffic,
    /// The part that depends on its role.
    pub detail: Detail,
}

/// Counters of a node's streams since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Datagrams received.
    pub datagrams: u64,
    /// Messages delivered in order.
    pub delivered: u64,
    /// Messages received again and dropped.
    pub duplicates: u64,
    /// Lost or late messages for which retransmission was requested. Catch-up after startup is not counted.
    pub repaired: u64,
    /// Datagrams that were corrupt or belonged to another MoldUDP64 session.
    pub unusable: u64,
}

impl Traffic {
    /// The sum of two streams' counters.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            datagrams: self.datagrams + other.datagrams,
            delivered: self.delivered + other.delivered,
            duplicates: self.duplicates + other.duplicates,
            repaired: self.repaired + other.repaired,
            unusable: self.unusable + other.unusable,
        }
    }
}

/// An engine's running digest at a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PositionDigest {
    /// The position.
    pub position: Position,
    /// The digest.
    pub digest: Digest,
}

/// The overload because of which a gateway rejects new orders. A gateway also rejects them while two engines
/// disagree on their state, but that is reported separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Overload {
    /// No heartbeat of a leading sequencer arrived for longer than a failover takes.
    Leaderless,
    /// The number of uncommitted frames is close to its limit: the loggers are too slow.
    Loggers,
    /// The hot engine's input ring buffer is nearly full.
    Engine,
    /// The input ring buffer of the standby engine that would take over (the successor) is nearly full.
    Successor,
    /// The number of the gateway's uncommitted commands is close to its limit.
    Gateway,
}

impl fmt::Display for Overload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leaderless => "no sequencer leads",
            Self::Loggers => "the loggers are behind",
            Self::Engine => "the hot engine is behind",
            Self::Successor => "the successor of the hot engine is behind",
            Self::Gateway => "this gateway has too many commands in flight",
        })
    }
}

/// The part of a status that depends on the role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Detail {
    /// A sequencer.
    Sequencer {
        /// Whether it is the leader; otherwise it is a standby.
        leads: bool,
        /// Whether it recently received a heartbeat of the leader.
        hears_leader: bool,
        /// The last sequence number that it knows to be committed.
        committed: Seq,
        /// The number of connected gateways.
        lanes: u32,
        /// Packets from unknown gateways or old incarnations.
        refused: u64,
        /// Gateway connections that were closed after a protocol error.
        closed_lanes: u32,
        /// How often commands had to wait because the limit on uncommitted frames was reached.
        waits: u64,
    },
    /// A supervisor.
    Supervisor {
        /// Whether it is the leader of the supervisors.
        leads: bool,
        /// Whether it knows the leader of the supervisors.
        knows_leader: bool,
        /// The sequencer to which the latest epoch was granted.
        sequencer: Option<NodeId>,
        /// The hot engine.
        hot: Option<NodeId>,
        /// The engine that takes over if the hot one fails.
        successor: Option<NodeId>,
        /// Whether a majority of the voting loggers is missing, so that it waits for them or for an operator.
        waits: bool,
        /// The state of disputes between engines.
        disputes: Disputes,
        /// The latest changes of the leading sequencer and the hot engine, the oldest first.
        decisions: Vec<LeadershipChange>,
    },
    /// An engine.
    Engine {
        /// Whether it publishes its events.
        mode: EngineMode,
        /// Whether it has executed nearly all frames that it knows to be committed.
        ready: bool,
        /// The command at which the engine has stopped because executing it caused a panic.
        stopped: Option<Seq>,
        /// The highest term that it knows. A hot engine publishes in it.
        term: Term,
        /// The number of the last event that it computed.
        outbound: Outbound,
        /// The number of frames in the ring between its receiving thread and its matching thread.
        ring_used: u32,
        /// The capacity of the ring between the receiving and matching threads.
        ring_len: u32,
        /// Orders resting in all books.
        resting: u64,
        /// Digests at committed positions, newest first: the last executed frame if it is committed, then the
        /// most recent periodic samples.
        marks: Vec<PositionDigest>,
    },
    /// A logger.
    Logger {
        /// The incarnation number that identifies the logger's copy of the log; 0 before it has one.
        incarnation: Incarnation,
        /// The epoch that it has promised.
        promised: Epoch,
        /// The last position that it acknowledged in the followed epoch.
        acknowledged: Position,
        /// The last synced sequence number.
        synced: Seq,
        /// The number of the last event in its journal.
        events: Outbound,
        /// The number of the log's segments.
        segments: u32,
        /// The size of the log in bytes.
        bytes: u64,
    },
    /// A gateway.
    Gateway {
        /// Its incarnation.
        incarnation: Incarnation,
        /// Whether it accepts clients.
        open: bool,
        /// The number of connections.
        connections: u32,
        /// The number of sessions that are logged on.
        sessions: u32,
        /// The number of its uncommitted commands.
        in_flight: u32,
        /// The maximum for `in_flight`.
        in_flight_limit: u32,
        /// The number of client requests without a response.
        unanswered: u32,
        /// Whether the gateway rejects new orders because of a dispute between engines.
        halted: bool,
        /// The overload for which the gateway currently rejects new orders, if any.
        overload: Option<Overload>,
        /// The number of new orders rejected because of overload.
        shed: u64,
        /// The number of the last published event.
        outbound: Outbound,
        /// The last sequence number that it knows to be committed.
        committed: Seq,
        /// The number of speculative events discarded because their originating command was dropped from the
        /// log.
        void: u64,
    },
    /// A node that only reads the stream of events.
    Follower {
        /// Its role.
        role: Role,
        /// The number of the last processed event.
        outbound: Outbound,
        /// Whether the follower was caught up at the last check.
        current: bool,
    },
    /// A relay, which copies the log to another site.
    Relay {
        /// Whether the other site responds.
        connected: bool,
        /// The last frame that the other site has synced.
        held: Seq,
        /// The last event that the other site has synced.
        outbound: Outbound,
        /// The recent delay between sequencing a frame and syncing it at the other site.
        delay: Nanos,
    },
}

impl Detail {
    /// The role of the node.
    #[must_use]
    pub const fn role(&self) -> Role {
        match self {
            Self::Sequencer { .. } => Role::Sequencer,
            Self::Supervisor { .. } => Role::Supervisor,
            Self::Engine { .. } => Role::Engine,
            Self::Logger { .. } => Role::Logger,
            Self::Gateway { .. } => Role::Gateway,
            Self::Follower { role, .. } => *role,
            Self::Relay { .. } => Role::Relay,
        }
    }
}

/// Why a node cannot do its work at the moment. It may become ready by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unready {
    /// A standby sequencer is not receiving heartbeats from a leader.
    Leaderless,
    /// A supervisor does not know of a Raft leader.
    NoSupervisorLeads,
    /// An engine has not executed all committed frames.
    Behind,
    /// A node that follows the exchange has not received all events.
    CatchingUp,
    /// An engine has stopped before a command that made it panic.
    Stopped(Seq),
    /// A logger is still waiting for the supervisors to issue the incarnation number that identifies its copy
    /// of the log. Until then its acknowledgements would not count.
    NotAdmitted,
    /// A logger has acknowledged no frame of the epoch that it follows.
    Unacknowledging,
    /// A gateway accepts no clients yet.
    Closed,
}

impl fmt::Display for Unready {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leaderless => {
                "this sequencer is not the leader, and has received no heartbeat of one recently"
            }
            Self::NoSupervisorLeads => {
                "this supervisor knows no leader of the supervisors: is a majority of them running?"
            }
            Self::Behind => "this engine has not executed all committed commands yet",
            Self::CatchingUp => "this node has not received all events yet, or no logger sends them",
            Self::Stopped(seq) => {
                return write!(
                    f,
                    "this engine stops before frame {seq}, which made it panic: see `lockstep quarantine`"
                );
            }
            Self::NotAdmitted => "this logger waits for the supervisors to issue its incarnation",
            Self::Unacknowledging => "this logger has acknowledged nothing yet in the epoch that it follows",
            Self::Closed => "this gateway takes no clients yet",
        })
    }
}

impl Status {
    /// Why this node is not ready, if it is not.
    #[must_use]
    pub fn unready(&self) -> Option<Unready> {
        match &self.detail {
            Detail::Sequencer { leads: false, hears_leader: false, .. } => Some(Unready::Leaderless),
            Detail::Supervisor { leads: false, knows_leader: false, .. } => Some(Unready::NoSupervisorLeads),
            Detail::Engine { stopped: Some(seq), .. } => Some(Unready::Stopped(*seq)),
            Detail::Engine { ready: false, .. } => Some(Unready::Behind),
            Detail::Follower { current: false, .. } => Some(Unready::CatchingUp),
            Detail::Logger { incarnation: Incarnation(0), .. } => Some(Unready::NotAdmitted),
            Detail::Logger { acknowledged: Position::GENESIS, .. } => Some(Unready::Unacknowledging),
            Detail::Gateway { open: false, .. } => Some(Unready::Closed),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{ControlError, MAX_CONTROL_LEN, decode, encode};

    fn status(marks: usize) -> Status {
        Status {
            cluster: u64::MAX,
            node: NodeId(3),
            process: u32::MAX,
            at: Nanos(u64::MAX),
            epoch: Epoch(u32::MAX),
            position: Position { epoch: Epoch(7), seq: Seq(u64::MAX), chain: wire::Chain(u64::MAX) },
            lag: 12,
            traffic: Traffic::default(),
            detail: Detail::Engine {
                mode: EngineMode::Hot,
                ready: true,
                stopped: Some(Seq(u64::MAX)),
                term: Term(1),
                outbound: Outbound(77),
                ring_used: 3,
                ring_len: 65_536,
                resting: 5,
                marks: vec![
                    PositionDigest {
                        position: Position { seq: Seq(u64::MAX), ..Position::GENESIS },
                        digest: Digest(u64::MAX)
                    };
                    marks
                ],
            },
        }
    }

    #[test]
    fn an_encoded_status_can_be_decoded() {
        let said = status(9);
        let bytes = encode(&said).unwrap();
        assert!(bytes.len() < MAX_CONTROL_LEN / 2, "{} bytes", bytes.len());
        assert_eq!(decode::<Status>(&bytes), Ok(said));
    }

    #[test]
    fn every_damaged_status_is_refused() {
        let bytes = encode(&status(2)).unwrap();
        for cut in 0..bytes.len() {
            assert!(decode::<Status>(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 0x10;
            assert_eq!(decode::<Status>(&flipped), Err(ControlError::Corrupt), "flipped at {at}");
        }
    }

    #[test]
    fn a_message_above_the_limit_is_refused() {
        assert_eq!(encode(&status(200)), Err(ControlError::Shape));
    }
}
