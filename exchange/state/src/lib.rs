//! Rebuilds the exchange's events and past states from the log and the snapshots, without an engine.

#![forbid(unsafe_code)]

mod limits;
mod point_in_time;

pub use limits::limits_of;
pub use point_in_time::{PointInTimeError, PointInTimeReplay};

use engine_state::Replayer;
use exchange::Exchange;
use node::Configuration;

/// Returns a replayer that regenerates the exchange's events for the configured cluster.
#[must_use]
pub fn exchange_replayer(configuration: &Configuration) -> Replayer {
    Replayer::of::<Exchange>(limits_of(configuration), configuration.cluster_id())
}
