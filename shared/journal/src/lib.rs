//! The write-ahead log: messages exactly as they were sent, in preallocated, memory-mapped segments.
//!
//! Two streams have a journal each: the sequenced *frames*, which are the history itself, and the committed
//! *events* derived from it. `docs/internals/log.md` specifies the format byte by byte.
//!
//! One thread writes: [`Journal::open`] verifies everything, [`Journal::append`] copies a message into the
//! memory map, [`Journal::get`] and [`Journal::iter_from`] read it back. A second thread owns the [`Syncer`]
//! and repeatedly calls [`Syncer::sync_once`] and [`Syncer::prepare_once`]. The writer waits for it only if a
//! segment is full and the next one is not prepared.
//!
//! Readers of a directory take no lock, map nothing and change nothing. Verification and dumps use
//! [`scan()`]; services that send history to other nodes use [`History`], [`Tail`] and [`reports()`].
//!
//! Invariants:
//!
//! - The bytes on disk are the bytes of the message as it was sent.
//! - A message is appended only if it continues the chain (for events: the numbering).
//! - A segment is allocated in full before it is used, so a full disk cannot interrupt a write.
//! - A torn end, which a crash leaves, is cut off. Any other damage is refused until it is repaired from other copies ([`repair`]).
//! - A failed sync is final: the journal accepts no further message.
//! - Full segments are sealed in a chain of hashes.
//! - Nothing is deleted: damaged segments are moved to `damaged/`, dispensable ones to `archive/` and from there to another disk.

#![deny(unsafe_code)]

mod confirm;
mod disk_reader;
mod error;
mod file_system;
mod files;
mod header;
mod history;
#[allow(unsafe_code)]
mod map;
mod opening;
pub mod repair;
mod retention;
mod scan;
mod scrub;
mod seals;
mod segment;
mod sync;
mod watermark;
mod writer;

pub use error::{HeaderFault, JournalError, RecordFault};
pub use file_system::{FileSystem, is_cached, mount_identity};
pub use files::{archived_segment, copy_allocated};
pub use header::{HEADER_LEN, Header, Stream};
pub use history::{History, HistoryError, ReportRange, Tail, TailError, holds, last_event, reports};
pub use opening::{Opened, Options, Progress, begin_behind};
pub use retention::{Damage, EarlierArchive, SetAside, check_front, link_archive, move_archived};
pub use scan::{Expected, Scanned, ScannedRecord, Stop, scan, scan_with_archive};
pub use scrub::{SegmentScrub, segments_to_scrub};
pub use seals::{Digest, Hashed, NotADigest, Seal, Seals, SegmentHasher, hash_segment, read as read_seals};
pub use sync::{Sealing, Syncer};
pub use watermark::read as read_watermark;
pub use writer::{Journal, Records, Stats};

#[allow(deprecated, reason = "the former names stay usable")]
pub use {history::Reports, scan::Seen};

/// The smallest segment, in bytes: a page, since segments are mapped.
pub const MIN_SEGMENT_LEN: u64 = 4096;
/// The largest segment, in bytes: offsets within a segment have 32 bits.
pub const MAX_SEGMENT_LEN: u64 = 1 << 31;
/// The default segment length, in bytes: 64 MiB, more than half a million frames of 100 bytes.
pub const DEFAULT_SEGMENT_LEN: u64 = 64 << 20;

const _: () = assert!(MIN_SEGMENT_LEN as usize > HEADER_LEN + wire::MAX_FRAME_LEN);
