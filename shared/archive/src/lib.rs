//! Snapshot files, the TCP protocol that transfers snapshots and the log, and the catch-up logic that every
//! node uses.
//!
//! `docs/internals/snapshot.md` describes the format byte by byte. A file consists of a [`SnapshotHead`] and
//! three sections, which this crate does not interpret: the sequencer's state of all gateway streams (called
//! *ledger*, unrelated to the ledger of accounts), the gateways' reference data (*definitions*), and the
//! engine's state. Everything before the engine's state can be read on its own, as [`SnapshotMetadata`].
//!
//! - [`SnapshotStore`] is a directory of snapshots. [`SnapshotFileWriter`] and [`SnapshotReader`] implement
//!   the file format.
//! - [`HistoryServer`] runs in each logger; [`HistoryClient`] fetches snapshots, frames and events from it.
//! - [`CatchUp`] decides when a node leaves the live stream, what it fetches, and when it rejoins. It reads
//!   from a [`HistorySource`]. [`HistoryFetcher`] implements that trait over TCP, on a background thread.
//! - [`ReportSource`] and [`ReportFetcher`] fetch reports that clients missed. [`EventSource`] and
//!   [`EventFetcher`] fetch the complete event stream.
//! - [`Survey`] decides from every logger's [`LoggerState`] which of them a follower may read, and
//!   [`current_loggers`] makes that choice once.
//!   [`ReadBarrier`] asks them what a linearizable read must include.
//! - A checkpoint ([`encode_checkpoint`]) is the equivalent of a snapshot for nodes that build their state
//!   from events. Each logger stores the latest checkpoint of each role.
//!
//! Invariants:
//!
//! - A snapshot is published only when it is complete and synced, and used only after every byte has been
//!   verified.
//! - A damaged snapshot slows recovery but loses no history: the reader falls back to the previous snapshot,
//!   and the error names the damaged file.
//! - The history server only reads the log's files, so it never delays the logger.
//! - [`CatchUp`] fetches committed frames, which no later leader can truncate. Only candidates and loggers
//!   also fetch the frames that a new epoch adopts.
//!
//! # Decisions
//!
//! - A node loads its initial snapshot only once it knows the leader. Until then it cannot verify that the
//!   snapshot belongs to the leader's history.

#![forbid(unsafe_code)]

mod catch_up;
mod checkpoint;
mod connection;
mod current_loggers;
mod damage_reports;
mod error;
mod event_source;
mod history_client;
mod history_server;
mod history_source;
mod logger_state;
mod message;
mod read_barrier;
mod report_source;
mod snapshot_head;
mod snapshot_reader;
mod snapshot_store;
mod snapshot_writer;
mod survey;
mod throttled_writer;

pub use catch_up::{Action, CatchUp, Held, MAX_ACTIONS_PER_CYCLE, Progress};
pub use checkpoint::{CheckpointError, CheckpointInfo, decode_checkpoint, encode_checkpoint, write_whole};
pub use current_loggers::{NoCurrentLogger, current_loggers, latest_epoch};
pub use damage_reports::DamageReports;
pub use error::{SnapshotError, SnapshotFault};
pub use event_source::{EventComputer, EventFetcher, EventSource, FetchedEvent, NoEventSource};
pub use history_client::{ClientError, EventStream, FrameStream, Hangup, HistoryClient, PeerSource};
pub use history_server::{HistoryServer, HistoryServerSettings, JournalEpoch, MAX_CONNECTIONS, StateSource};
pub use history_source::{
    FetchStart, Fetched, HistoryFetcher, HistoryRequest, HistorySource, MetadataLoader, NoHistorySource,
    SnapshotLoader,
};
pub use journal::{EarlierArchive, ReportRange, link_archive};
pub use logger_state::{EventId, JournalState, LoggerState, StateClient, VerifiedEvents, without_outdated};
pub use message::SnapshotEntry;
pub use read_barrier::{LastRequest, ReadBarrier, Round, Verdict};
pub use report_source::{FetchedReports, NoReportSource, ReportFetcher, ReportSource};
pub use snapshot_head::{
    HEAD_LEN, MAX_DEFINITIONS_LEN, MAX_LEDGER_LEN, OLDEST_VERSION, SnapshotHead, SnapshotInfo, VERSION,
};
pub use snapshot_reader::{SnapshotMetadata, SnapshotReader, StateReader, verify};
pub use snapshot_store::{SnapshotDraft, SnapshotStore, SnapshotUpload, UnpublishedFile};
pub use snapshot_writer::SnapshotFileWriter;
pub use survey::{Contradiction, Evidence, Objection, Survey};
pub use throttled_writer::ThrottledWriter;
