//! The sequencer puts all commands into one total order while it leads an epoch granted by the supervisors.
//!
//! It *stamps* each command with a sequence number, epoch, timestamp and chain hash, and publishes the
//! resulting frame. It executes nothing and keeps no log on disk, so a standby can take over using only the
//! loggers' logs.
//!
//! | file | job |
//! |---|---|
//! | `node` | the node's roles: standby, candidate and leader |
//! | `node/handover`, `recent_frames` | when a change of leader begins, and the frames that a standby brings along |
//! | `command_sequencer` | merges the gateways' command streams |
//! | `stamp` | assigns each frame its sequence number, epoch, timestamp and chain hash |
//! | `committed_state` | the state that a new leader needs from the committed log |
//! | `service`, `exit_signal` | the process: sockets, shutdown, and how other nodes detect its exit |
//! | `node/administration`, `snapshot_schedule`, `gateway_monitor` | commands that the leader originates |
//!
//! Only `service` and `exit_signal` do I/O directly. Everything else goes through ports, which the simulator
//! replaces with its own.
//!
//! # Invariants
//!
//! - The commands of a gateway incarnation are sequenced in the order sent, without gaps or duplicates, even
//!   across epochs.
//! - Timestamps never decrease, except at an operator's `ResetTime`.
//! - While the cluster is [closed](cluster::closure), timestamps do not increase, and no command is sequenced from a
//!   gateway incarnation that began before the closure. Timestamps also stand still under rules below the floor.
//! - A sequencer starts and continues an epoch only while its clock is confirmed by a majority of the
//!   loggers' hosts and no majority contradicts it.
//! - A protocol violation closes only the offending gateway incarnation.
//! - Commands from gateways are sequenced only while the uncommitted frames fit `rings.uncommitted`.
//!   An adopted log, the frames that begin an epoch, a snapshot marker and operators' commands can exceed
//!   that limit. Operators' commands go before the gateways' queued commands.
//! - Quarantined commands and snapshot positions are recorded in the log, so the log is self-contained.
//! - Each scheduled command in the application's [`app::Agenda`] carries its scheduled time as its timestamp,
//!   and all other frames before it have earlier timestamps. A log's last timestamp therefore shows which
//!   scheduled commands it already contains.

#![deny(unsafe_code)]

mod command_sequencer;
mod committed_state;
mod exit_signal;
mod gateway_monitor;
mod node;
mod recent_frames;
mod service;
mod settings;
mod snapshot_schedule;
mod stamp;

pub use crate::node::{SequencerNode, SequencerPorts, check_snapshot};
pub use command_sequencer::{CommandSequencer, ProtocolViolation, SequencingCounters, ViolationKind};
pub use gateway_monitor::GatewayMonitor;
pub use service::open;
pub use settings::SequencerSettings;
pub use snapshot_schedule::{SnapshotInterval, SnapshotSchedule};
pub use stamp::Stamper;
