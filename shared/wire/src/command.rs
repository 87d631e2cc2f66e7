//! The cluster's own commands, which every application's log contains.
//!
//! Each body has a fixed, packed layout, so it can be validated and read without copying. An application defines
//! further commands in a [table](crate::bodies) of its own. The kind byte tells who sends a command: 0x01-0x0F come
//! from the sequencer itself, 0x10-0x3F from gateways, and 0x40-0x7F from operators.

use crate::operators::{ClusterRequest, OperatorAction};
use crate::{Chain, Epoch, Incarnation, Nanos, NodeId, ReasonText, Rules, Seq, bodies, choice};
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The kind byte of an application's command that ends an accounting period, such as a trading day. Engines write a
/// snapshot after it, so that each period can be replayed on its own.
pub const END_OF_PERIOD_KIND: u8 = 0x50;

/// The maximum number of loggers in one epoch.
pub const MAX_LOGGERS: usize = 7;

choice!(
    /// Whether a gateway is reachable.
    Presence {
        /// The gateway has become unreachable.
        Silent = 1,
        /// The gateway is reachable again.
        Heard = 2,
    }
);

/// The point in an epoch at which its frames can start to commit.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    Serialize,
    Deserialize,
    PartialEq,
    Eq,
    Hash,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(u8)]
pub enum CommitStart {
    /// Commits can start at `EpochStart`, because the epoch has the same loggers as the last epoch that was
    /// recorded as started.
    #[default]
    AtStart = 0,
    /// The set of loggers has changed, so nothing may commit before the `EpochOpen` frame. The leader
    /// sequences that frame once the supervisors have recorded in their Raft log that the epoch has started.
    /// Until then, a candidate for the next epoch would query only the old set of loggers, and could miss
    /// frames that the new set had committed.
    AtOpen = 1,
}

/// Whether the log that a new epoch inherits is known to contain every acknowledged frame.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    Serialize,
    Deserialize,
    PartialEq,
    Eq,
    Hash,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(u8)]
pub enum AdoptedHistory {
    /// The inherited log contains every acknowledged frame.
    #[default]
    Whole = 0,
    /// An operator forced the epoch to start without a quorum. Acknowledged frames beyond the end of the
    /// inherited log may be lost, and their sequence numbers and event numbers are reused.
    MayLack = 1,
}

/// Why a snapshot is taken.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum SnapshotReason {
    /// The frame count or time since the previous snapshot reached its threshold.
    Schedule = 1,
    /// An operator requested it.
    Asked = 2,
}

/// A fixed-layout body that a command frame can carry.
pub trait CommandBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
    const KIND: u8;
}

/// One voting logger of an epoch.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct LoggerMember {
    /// The logger's node; 0 for an unused entry.
    pub node: NodeId,
    /// Reserved; written as zero.
    pub reserved: [u8; 2],
    /// Identifies the copy of the log that the logger had when it became a voter. A logger that loses its log
    /// gets a new incarnation number, and its votes then do not count.
    pub incarnation: Incarnation,
}

bodies! {
    /// The kind byte of one of the cluster's commands.
    kinds ClusterCommandKind;
    /// One of the cluster's commands, read in place.
    views ClusterCommand;
    carried by CommandBody;
    trimmed by |_, body| body;
    including {}

    /// The first frame of an epoch: its sequencer, its voting loggers, and the history that it continues.
    0x01 EpochStart {
        /// The epoch of the last frame inherited from earlier epochs (the parent position). The cluster's
        /// first epoch inherits nothing, so its parent is [`crate::Position::GENESIS`].
        parent_epoch: Epoch,
        /// The sequencer of this epoch.
        sequencer: NodeId,
        /// Number of entries used in `loggers`.
        logger_count: u16,
        /// The sequence number of the last frame inherited from earlier epochs.
        parent_seq: Seq,
        /// The chain hash of the last frame inherited from earlier epochs.
        parent_chain: Chain,
        /// Identifies the leading sequencer's process, so that it can be told apart from a restarted process
        /// on the same node.
        nonce: u64,
        /// XXH3-64 of the cluster's name, so that a log of another cluster is recognised.
        cluster: u64,
        /// The voting loggers.
        loggers: [LoggerMember; MAX_LOGGERS],
        /// The point at which this epoch's frames can start to commit.
        opening: CommitStart,
        /// Whether the inherited log is known to contain every acknowledged frame.
        adopted: AdoptedHistory,
        /// If this frame closes the cluster, the first byte holds the reason. The others are zero.
        reserved: [u8; 6],
    }
    /// Advances the log's time while there are no other commands.
    0x02 Tick {}
    /// Activates a version of the engine's rules.
    0x03 RulesVersion {
        /// The rules version that takes effect.
        rules: Rules,
        /// Zero in the exchange's log. In the log of a custom service (another application on this cluster),
        /// the first byte holds the version of the cluster's own protocol that is in use.
        reserved: [u8; 4],
    }
    /// Signals that the supervisors' control log has recorded the epoch as started, so frames from here on
    /// can commit.
    0x04 EpochOpen {}
    /// Engines write a snapshot of their state after this command. It causes no event.
    0x05 Snapshot {
        /// The reason.
        why: SnapshotReason,
        /// Reserved; written as zero.
        reserved: [u8; 7],
    }
    /// Tells engines to skip a command that made one of them panic. That command may be earlier or later in
    /// the log than this one. Produces no event.
    0x06 Quarantine {
        /// The sequence number of the command to skip.
        seq: Seq,
        /// The chain hash of the command to skip.
        chain: Chain,
        /// The epoch of the command to skip.
        epoch: Epoch,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A gateway has become unreachable, or is reachable again. The only effect is on its clients' orders
    /// (cancel on disconnect).
    0x07 GatewayPresence {
        /// The gateway.
        gateway: NodeId,
        /// Whether the gateway is reachable.
        presence: Presence,
        /// Reserved; written as zero.
        reserved: u8,
        /// The gateway's incarnation number, which increases with each restart. All of its earlier
        /// incarnations have ended.
        incarnation: Incarnation,
    }
    /// The first command that a gateway sends after it starts or restarts (a new incarnation). No command
    /// from an earlier incarnation of that gateway can follow it in the log.
    0x10 GatewayOpen {
        /// The wire version that the gateway speaks.
        version: u32,
        /// Reserved; written as zero.
        reserved: [u8; 4],
    }
    /// Rewinds log time to the current time after a faulty clock pushed it into the future. This is the only
    /// frame whose timestamp may precede the previous frame's. Produces no event.
    0x59 ResetTime since 6 {
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Records in the log an operator's signed instruction (attached) that needs a second operator's
    /// approval. Once approved, the command in the instruction is logged with an
    /// [`Approval`](crate::operators::Approval).
    ///
    /// Its event carries a copy of the command in an `Executed` attachment.
    0x75 Propose since 7 {
        /// The id of the instruction.
        id: u64,
        /// When the proposal expires.
        until: Nanos,
        /// The kind byte of the proposed command.
        proposed: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Withdraws a proposal: its command is rejected if it is approved later.
    0x76 WithdrawProposal since 7 {
        /// The id of the instruction.
        id: u64,
        /// The kind byte of the proposed command, which determines who may withdraw the proposal.
        proposed: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Adds to the audit trail an operator's instruction that the supervisors carried out without the engine,
    /// such as draining a node. Only supervisors issue this command, and it changes no state.
    0x7F AuditNote since 8 {
        /// What the operator requested.
        request: ClusterRequest,
        /// What `request` applies to, as text: the node's name, the sequence number of the quarantined
        /// command, or the last epoch before a recovery. For a changed operator, it is the name, a blank, and
        /// the permissions as a decimal number with one bit for each.
        subject: ReasonText,
        /// When the supervisors accepted the instruction. This can be well before the frame's timestamp,
        /// because the note cannot be logged while there is no leading sequencer.
        accepted: Nanos,
        /// The operator who issued the instruction, and the reason they gave.
        act: OperatorAction,
    }
}

impl AuditNote {
    /// The first rules version under which the log can hold this note.
    #[must_use]
    pub const fn since(&self) -> Rules {
        match self.request {
            ClusterRequest::SetOperator | ClusterRequest::RemoveOperator => Rules(9),
            _ => ClusterCommandKind::AuditNote.since(),
        }
    }
}

/// Whether engines write a snapshot after a command of this kind.
#[inline]
#[must_use]
pub const fn takes_snapshot(kind: u8) -> bool {
    kind == Snapshot::KIND || kind == END_OF_PERIOD_KIND
}
