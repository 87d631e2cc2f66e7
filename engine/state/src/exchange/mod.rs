//! The state of the exchange.

mod limits;
mod point_in_time;
pub mod snapshot_file;

pub use limits::limits_of;
pub use point_in_time::{Moment, PointInTimeError, PointInTimeReplay};

use crate::EventReplay;
use archive::SnapshotStore;
use exchange::Exchange;
use node::Configuration;
use std::path::Path;
use wire::Outbound;

/// [`EventReplay::open`] for the exchange of this configuration.
///
/// # Errors
/// A limit is too high.
pub fn exchange_events(
    configuration: &Configuration,
    log: &Path,
    snapshots: &SnapshotStore,
    from: Outbound,
) -> anyhow::Result<EventReplay<Exchange>> {
    EventReplay::open(&limits_of(configuration), configuration.cluster_id(), log, snapshots, from)
}
