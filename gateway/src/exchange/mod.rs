//! The way to the sequencer and back: commands go out, commits and events come in.

pub(crate) mod admission;
pub(crate) mod backpressure;
pub(crate) mod beginning;
pub(crate) mod commit;
pub(crate) mod confirmation;
pub(crate) mod latency;
pub(crate) mod link;
pub(crate) mod quorum;
pub(crate) mod reference_data;
pub(crate) mod shedding;
pub(crate) mod stall;
pub(crate) mod used_ids;
