//! The sequencer: puts all commands into one order, in an epoch that was granted to it.
//!
//! | file | job |
//! |---|---|
//! | `node` | the node: standby, candidate or leader |
//! | `command_sequencer` | the commands of all gateways in one order |
//! | `stamp` | number, epoch, time and chain of each frame |
//! | `committed_state` | what the committed history defines, so that a new leader can go on |
//! | `service`, `exit_signal` | the sequencer as a process runs it: its sockets, how it ends, and how supervisors notice that |
//! | `node/administration`, `snapshot_schedule`, `gateway_monitor` | what a leader stamps by itself |
//!
//! All but these two do no I/O but through ports. The simulator drives the node with ports of its own.
//!
//! # Invariants
//!
//! - The commands of a gateway instance are stamped once and in the order in which it sent them, over epochs too.
//! - A stamp never goes back in time, except that of an operator's `ResetTime`.
//! - An epoch begins, and lasts, only while a majority of the loggers' hosts has confirmed the clock and none contradicts it.
//! - A gateway instance that breaks the protocol is closed, and no other.
//! - At most `rings.uncommitted` frames are stamped and not committed.
//! - Quarantined commands and the places of snapshots are named in the stream, so that the log is complete in itself.
//! - Each step of the application's [`app::Agenda`] is stamped with its own time, and no other frame at or behind that time comes before it. So the last stamp
//!   of a log tells which steps are done.

#![forbid(unsafe_code)]

mod command_sequencer;
mod committed_state;
mod exit_signal;
mod gateway_monitor;
mod node;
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
