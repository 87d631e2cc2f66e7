//! Snapshot files, their transfer and that of the log over TCP, and the way in which every node catches up with the stream.
//!
//! `docs/internals/snapshot.md` describes the format byte by byte. A file is a [`SnapshotHead`], the state of all gateway streams for
//! sequencers (*ledger*), the configuration for gateways (*definitions*), and the state of an engine. This crate does not
//! interpret these sections. Everything before the engine's state can be read alone, as [`SnapshotMetadata`].
//!
//! - [`SnapshotStore`] is a directory of snapshots. [`SnapshotFileWriter`] and [`SnapshotReader`] are the format itself.
//! - [`HistoryServer`] runs in each logger; [`HistoryClient`] fetches snapshots, frames and events from it.
//! - [`CatchUp`] decides when a node leaves the stream, what it requests, and when it returns. It takes history from a
//!   [`HistorySource`]. [`HistoryFetcher`] is the one over TCP, with a thread that may block.
//! - [`ReportSource`] and [`ReportFetcher`] do the same for missed reports of clients, [`EventSource`] and [`EventFetcher`] for all
//!   events.
//! - A checkpoint ([`encode_checkpoint`]) is the same for nodes that follow the events. Each logger keeps the last one of each role.
//!
//! Invariants:
//! - A snapshot is only published when it is complete and synced, and only used after every byte of it was checked.
//! - A damaged snapshot costs time, never history: the reader takes the one before, and the error says which file is damaged.
//! - The history server only reads the log's files, so that it never delays the logger.
//! - [`CatchUp`] fetches only committed frames, so that they belong to every later history.
//!
//! # Decisions
//!
//! - Every node begins with a snapshot, once it is known who leads: only then is it certain that the snapshot belongs to that history.

#![forbid(unsafe_code)]

mod catch_up;
mod checkpoint;
mod connection;
mod damage_reports;
mod error;
mod event_source;
mod history_client;
mod history_server;
mod history_source;
mod message;
mod report_source;
mod snapshot_head;
mod snapshot_reader;
mod snapshot_store;
mod snapshot_writer;
mod throttled_writer;

pub use catch_up::{Action, CatchUp, Held, MAX_ACTIONS_PER_CYCLE, Progress};
pub use checkpoint::{CheckpointError, CheckpointInfo, decode_checkpoint, encode_checkpoint, write_whole};
pub use damage_reports::DamageReports;
pub use error::{SnapshotError, SnapshotFault};
pub use event_source::{EventComputer, EventFetcher, EventSource, FetchedEvent, NoEventSource};
pub use history_client::{ClientError, EventStream, FrameStream, HistoryClient, PeerSource};
pub use history_server::{HistoryServer, HistoryServerSettings, JournalEpoch, MAX_CONNECTIONS};
pub use history_source::{
    FetchStart, Fetched, HistoryFetcher, HistoryRequest, HistorySource, MetadataLoader, NoHistorySource,
    SnapshotLoader,
};
pub use journal::{EarlierArchive, ReportRange, link_archive};
pub use message::SnapshotEntry;
pub use report_source::{FetchedReports, NoReportSource, ReportFetcher, ReportSource};
pub use snapshot_head::{
    HEAD_LEN, MAX_DEFINITIONS_LEN, MAX_LEDGER_LEN, OLDEST_VERSION, SnapshotHead, SnapshotInfo, VERSION,
};
pub use snapshot_reader::{SnapshotMetadata, SnapshotReader, StateReader, verify};
pub use snapshot_store::{SnapshotDraft, SnapshotStore, SnapshotUpload, UnpublishedFile};
pub use snapshot_writer::SnapshotFileWriter;
pub use throttled_writer::ThrottledWriter;
