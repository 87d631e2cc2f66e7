//! Snapshot and replay support that is specific to the exchange.

mod limits;
mod point_in_time;
pub mod snapshot_file;

pub use limits::limits_of;
pub use point_in_time::{PointInTimeError, PointInTimeReplay};

use crate::Replayer;
use exchange::Exchange;
use node::Configuration;

/// Returns a replayer that regenerates the exchange's events for the configured cluster.
#[must_use]
pub fn exchange_replayer(configuration: &Configuration) -> Replayer {
    Replayer::of::<Exchange>(limits_of(configuration), configuration.cluster_id())
}
