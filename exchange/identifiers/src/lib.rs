//! An index on disk of the ids that clients have used, of the command behind each, and of the ledger's first answer to it.
//!
//! Engines remember the latest ids only. A gateway asks this index about the older ones, and sends the answer with
//! each request.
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
//! | `hash` | ids with their owners as hashes of 128 bits |
//! | `answer` | the first answer to a request to the ledger |
//! | `recent` | the latest ids: one thread adds, others read without locks |
//! | `run`, `filter`, `merge` | sorted files that never change, the filter in front of each, and how several become one |
//! | `days` | which ids count after the end of a trading day: all of the ledger, in files of their own |
//! | `index`, `state` | all of these together, and the file that names them |
//! | `reader` | the look-up |
//! | `event`, `ledger`, `orders` | which events use and free client order ids; which use ids of requests to the ledger; the index that follows them |
//! | `storage` | the directory; tests have one in memory |
//! | `copy` | copies the index of a gateway that runs |
//!
//! # Invariants
//!
//! - A look-up waits for no write, no merge and no disk. An id that is on the disk only is [`IdLookup::Loading`] until
//!   the system has read its block.
//! - The answers are complete up to [`IdReader::refresh`]'s command. Later ids may be known too.
//! - Files are written once, synced, and then named in the state file, which is replaced at once. After a crash at any
//!   moment the index continues from the events behind that state.
//! - Every block has a checksum. An index with a damaged file is set up again from the events.
//! - A disk that is full or fails stops no reader: ids stay in memory up to [`IndexLimits::waiting_tables`].
//!
//! # Size
//!
//! An id takes 24.1 bytes on disk, one of the ledger twice that, and up to three times as much for the time of a merge. In memory it takes 1.5 bytes
//! for the filter, 2.25 in files of up to 4 million ids and 3 for the ledger ([`IndexLimits::filter_bytes`] bounds all filters of orders' ids,
//! and those of the ledger's; fewer bits let more look-ups read a block), and 0.05 for the places of the blocks. The
//! recent ids take 13 MB, twice that with the ledger, and each open order some 30 bytes.
//!
//! | ids | disk | memory |
//! |---|---|---|
//! | 10 million | 0.24 GB | 40 MB |
//! | a billion | 24 GB | 1.2 GB, 1.4 GB while files are merged |
//!
//! # Decisions
//!
//! - The index of used ids is the gateway's, and its answer is part of the command: engines read no disk, and every replay decides
//!   alike. An id of a former day counts if its order was open when the day ended, so the end of a day writes no id again. Ids of the
//!   ledger count for good and have files of their own in the same index, so one thread reads the events once for both.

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
