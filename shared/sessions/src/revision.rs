//! The differences between [revisions](cluster::schema::REVISION) of this crate, each as a named predicate.

use serde::{Deserialize, Serialize};

/// The level of this crate's features that a cluster's log has activated. It is separate from the version of
/// the user's service. The default, 0, is the behaviour of release 0.3.0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Revision(pub(crate) u8);

impl Revision {
    /// Whether gateways serve clients. Under older revisions, a cluster only replays its log and takes operators' commands.
    pub(crate) fn serves_clients(self) -> bool {
        self.0 >= cluster::schema::FLOOR_REVISION
    }

    /// The [level](cluster::schema::LEVEL) that comes with this revision. Those before 3 do not announce themselves to
    /// gateways, which then assume the oldest level.
    pub(crate) fn cluster_rules(self) -> wire::Rules {
        wire::Rules(match self.0 {
            ..3 => 7,
            3 => 10,
            4.. => 11,
        })
    }

    /// Whether sessions belong to callers, and the service can publish to one caller.
    pub(crate) fn has_callers(self) -> bool {
        self.0 >= 1
    }

    /// Whether a reply or publication may be longer than one event.
    pub(crate) fn has_long_messages(self) -> bool {
        self.0 >= 1
    }

    /// Whether quarantining (skipping) a frame can also drop the timers that are due at that frame.
    pub(crate) fn quarantines_timers(self) -> bool {
        self.0 >= 1
    }

    /// Whether the cluster behaves as under rules 10, so that gateways let requests share a frame.
    pub(crate) fn shares_frames(self) -> bool {
        self.0 >= 3
    }

    /// Whether snapshots have version 2, which release 0.3.0 cannot read.
    pub(crate) fn extends_snapshots(self) -> bool {
        self.0 >= 1
    }
}
