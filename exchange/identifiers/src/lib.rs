//! An on-disk index of used client order ids and ledger idempotency keys. It maps each id to the command that
//! used it and, for a ledger request, to the original response.
//!
//! Engines keep only the most recent ids. To detect duplicates of older ones, a gateway looks up each
//! request's id here and sends the result with the command. The index is a log-structured merge tree.
//!
//! ```text
//!   events ──▶ OrderIds ──▶ IdIndex ──▶ recent ids in memory ──▶ sorted runs on disk ──▶ larger runs
//!                              │ publishes
//!                              ▼
//!                          IdReader: in the gateway's thread
//! ```
//!
//! | file | job |
//! |---|---|
//! | `hash` | hashes an id and its owner to a 128-bit key |
//! | `answer` | the stored original response to a ledger request |
//! | `recent` | the in-memory table of new ids: one writer, lock-free readers |
//! | `run`, `filter`, `merge` | immutable sorted files, their Bloom filters, and compaction |
//! | `days` | which ids expire when a trading day ends |
//! | `index`, `state` | the writer that combines these parts, and the manifest of its files |
//! | `reader` | lookups |
//! | `event`, `ledger` | which events consume or free client order ids and ledger ids |
//! | `orders` | applies the event stream to the index |
//! | `storage` | file access, which tests replace with memory |
//! | `copy` | copies the index of a running gateway |
//!
//! # Invariants
//!
//! - A lookup never blocks on a write, a merge or the disk. If it needs a block that is not in the page
//!   cache, it returns [`IdLookup::Loading`] until the kernel has read the block.
//! - Lookups are complete up to the command that [`IdReader::refresh`] returned. They may find later ids too.
//! - A file is written once, synced, and only then listed in the state file, which is replaced atomically.
//!   After a crash at any point, the index resumes with the first event after that state.
//! - Every block has a checksum. If a file is corrupt, the index is rebuilt from the events.
//! - A full or failing disk does not stop readers: unwritten ids stay in memory, up to
//!   [`IndexLimits::waiting_tables`].
//!
//! # Size
//!
//! On disk, an order id takes 24.1 bytes and a ledger id twice that. A merge can temporarily triple this.
//!
//! In memory, each id takes 0.05 bytes of block index and 1.5 bytes of Bloom filter (2.25 in files of up to 4
//! million ids, and 3 for ledger ids). [`IndexLimits::filter_bytes`] caps the filters of each kind of id;
//! with fewer bits per id, more lookups read a block. The table of recent ids takes 13 MB, or twice that once
//! it holds ledger ids. Each open order takes about 30 bytes.
//!
//! | ids | disk | memory |
//! |---|---|---|
//! | 10 million | 0.24 GB | 40 MB |
//! | a billion | 24 GB | 1.2 GB, 1.4 GB while files are merged |
//!
//! # Decisions
//!
//! - The gateway owns the index, and the lookup result is part of the command. Engines therefore never read
//!   the disk, and every replay reaches the same decision.
//! - An id from an earlier day is live only if its order was open when the day ended. Lookups check this, so
//!   ending a day does not have to reinsert any ids.
//! - Ledger ids never expire, so they have their own files. They share the index with order ids so that one
//!   thread reads the events once for both.

#![forbid(unsafe_code)]

mod answer;
mod copy;
mod days;
mod event;
mod filter;
mod hash;
mod index;
mod ledger;
mod merge;
mod orders;
mod reader;
mod recent;
mod run;
mod state;
mod storage;

pub use copy::{CopiedIndex, CopyError, copy_index};
pub use event::IdEvent;
pub use hash::IdOwner;
pub use index::{IdIndexError, IndexLimits, IndexSize};
pub use orders::{EventBatch, OrderIds};
pub use reader::{IdLookup, IdReader, PublishedIds};
pub use state::AppliedEvents;
pub use storage::{Directory, DiskFile, IdFile, IdStorage};
