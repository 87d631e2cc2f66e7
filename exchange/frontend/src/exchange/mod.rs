//! The gateway's view of the exchange's state, derived from snapshots and events.

pub(crate) mod beginning;
pub(crate) mod confirmation;
pub(crate) mod contracts;
pub(crate) mod reference_data;
pub(crate) mod used_ids;
