//! This exchange's order book behind the C interface of an external benchmark,
//! flash1-dev/matching-engine-benchmark.
//!
//! `scripts/bench judge` builds this library and passes it to the benchmark's harness, which replays a
//! workload, compares every report with a reference, and measures. The benchmark defines the symbols,
//! structures and calls (`api/matching_engine_api.h` there); none of its code is here.
//!
//! - [`matcher`]: price-time matching on an [`book::OrderStore`]. Safe code.
//! - [`ring`]: a queue of reports to the harness's thread, for all engines of a comparison. Unsafe, because two threads share its cells.
//! - [`interface`]: the C interface. Unsafe, because of foreign pointers and of state between calls.
//! - [`messages`]: the structures of the interface.
//!
//! Messages are processed one at a time. The optional batch and look-ahead calls are not offered, and no
//! product binary contains this crate.

mod interface;
mod matcher;
mod messages;
mod ring;
