//! The state of the exchange.

mod limits;
mod point_in_time;
pub mod snapshot_file;

pub use limits::limits_of;
pub use point_in_time::{PointInTimeError, PointInTimeReplay};

use crate::Replayer;
use exchange::Exchange;
use node::Configuration;

/// Computes the events of the exchange of this configuration.
#[must_use]
pub fn exchange_replayer(configuration: &Configuration) -> Replayer {
    Replayer::of::<Exchange>(limits_of(configuration), configuration.cluster_id())
}
