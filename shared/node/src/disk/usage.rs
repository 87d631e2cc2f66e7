//! Sizes and growth of a node's files, as its status reports them, and the time until a disk is full.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The category of a node's file. The serialized names are part of the released interface and must not
/// change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileKind {
    /// A logger's log.
    Log,
    /// The archived part of a logger's log.
    LogArchive,
    /// A logger's journal of events.
    Events,
    /// The archived part of a logger's event journal.
    EventsArchive,
    /// Damaged segments that were set aside.
    Damaged,
    /// Snapshots of the exchange.
    Snapshots,
    /// A publisher's feed.
    Feed,
    /// A publisher's candles.
    Candles,
    /// A reporter's files.
    Reports,
    /// A supervisor's votes and decisions.
    Control,
    /// A web node's history.
    History,
    /// A gateway's index of the ids that clients have used.
    Ids,
    /// Checkpoints of a follower's state, including the copies that loggers keep to bootstrap new followers.
    Checkpoints,
    /// The log lines of nodes that `lockstep up` has started.
    NodeLog,
    /// Any other file, including kinds that only a newer release knows.
    #[serde(other)]
    Other,
}

impl FileKind {
    /// All kinds.
    pub const ALL: [Self; 15] = [
        Self::Log,
        Self::LogArchive,
        Self::Events,
        Self::EventsArchive,
        Self::Damaged,
        Self::Snapshots,
        Self::Feed,
        Self::Candles,
        Self::Reports,
        Self::Control,
        Self::History,
        Self::Ids,
        Self::Checkpoints,
        Self::NodeLog,
        Self::Other,
    ];

    /// The machine-readable name, as used in JSON and metric labels.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::LogArchive => "log_archive",
            Self::Events => "events",
            Self::EventsArchive => "events_archive",
            Self::Damaged => "damaged",
            Self::Snapshots => "snapshots",
            Self::Feed => "feed",
            Self::Candles => "candles",
            Self::Reports => "reports",
            Self::Control => "control",
            Self::History => "history",
            Self::Ids => "ids",
            Self::Checkpoints => "checkpoints",
            Self::NodeLog => "node_log",
            Self::Other => "other",
        }
    }

    /// Whether files of this kind grow with order volume. The other kinds are replaced rather than appended
    /// to, or grow only rarely.
    pub(super) const fn grows(self) -> bool {
        !matches!(self, Self::Damaged | Self::Snapshots | Self::Checkpoints | Self::Control | Self::Other)
    }
}

impl fmt::Display for FileKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name().replace('_', " "))
    }
}

/// The disk space used by a node's files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskUsage {
    /// The file systems with the node's files.
    pub disks: Vec<Disk>,
    /// The files, by kind and file system.
    pub files: Vec<FileUsage>,
}

/// A file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// The device id, which is unique only within the host.
    pub id: u64,
    /// The total size, in bytes.
    pub size: u64,
    /// The space available to the node, in bytes.
    pub free: u64,
}

/// Files of one kind on one file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileUsage {
    /// The kind.
    pub kind: FileKind,
    /// The file system.
    pub disk: u64,
    /// The space used, in bytes.
    pub bytes: u64,
    /// The growth in bytes per day, averaged over the last week or, if that is shorter, since the first file
    /// was created.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub per_day: u64,
    /// The steady-state size under the retention policy, or `None` if the files grow without bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most: Option<u64>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// How files grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Growth {
    /// Bytes a day.
    pub per_day: u64,
    /// How many more bytes the files will grow before they reach their steady-state size. `None` means
    /// unbounded.
    pub room: Option<u64>,
}

impl From<FileUsage> for Growth {
    fn from(files: FileUsage) -> Self {
        Self { per_day: files.per_day, room: files.most.map(|most| most.saturating_sub(files.bytes)) }
    }
}

/// Predicts in how many days `files` will have used up the `free` bytes on their disk. Returns `None` if they
/// stop growing before that.
#[must_use]
pub fn days_until_full(free: u64, files: &[Growth]) -> Option<f64> {
    let day_of_limit = |files: &Growth| Some((files.room? as f64 / files.per_day as f64, files.per_day));
    let growing = || files.iter().filter(|files| files.per_day > 0);
    let mut limits: Vec<_> = growing().filter_map(day_of_limit).collect();
    limits.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut per_day: u64 = growing().map(|files| files.per_day).fold(0, u64::saturating_add);
    let (mut left, mut day) = (free as f64, 0.0);
    for (limit, ends) in limits {
        let used = per_day as f64 * (limit - day);
        if used >= left {
            break;
        }
        (left, day, per_day) = (left - used, limit, per_day - ends);
    }
    (per_day > 0).then(|| day + left / per_day as f64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn each_kind_travels_by_its_name_and_an_unknown_one_is_something_else() {
        for kind in FileKind::ALL {
            let text = format!("\"{}\"", kind.name());
            assert_eq!(serde_json::to_string(&kind).unwrap(), text);
            assert_eq!(serde_json::from_str::<FileKind>(&text).unwrap(), kind);
        }
        assert_eq!(serde_json::from_str::<FileKind>("\"of a later release\"").unwrap(), FileKind::Other);
    }

    #[test]
    fn files_without_growth_never_fill_a_disk() {
        assert_eq!(days_until_full(0, &[]), None);
        assert_eq!(days_until_full(100, &[Growth { per_day: 0, room: None }]), None);
        assert_eq!(days_until_full(100, &[Growth { per_day: 10, room: Some(99) }]), None);
        assert_eq!(days_until_full(100, &[Growth { per_day: 10, room: None }]), Some(10.0));
        assert_eq!(days_until_full(0, &[Growth { per_day: 10, room: None }]), Some(0.0));
    }

    proptest! {
        /// Compares with a naive model that computes the total growth after a whole number of days.
        #[test]
        fn a_disk_is_full_on_the_day_on_which_growing_files_have_filled_it(
            free in 0_u64..2_000,
            files in prop::collection::vec((0_u64..50, prop::option::of(0_u64..500)), 0..5),
        ) {
            let files: Vec<_> = files.into_iter().map(|(per_day, room)| Growth { per_day, room }).collect();
            let grown = |days: u64| -> u64 {
                files.iter().map(|files| (files.per_day * days).min(files.room.unwrap_or(u64::MAX))).sum()
            };
            match days_until_full(free, &files) {
                None => prop_assert!(grown(1_000_000) <= free),
                Some(days) => {
                    prop_assert!(grown(days.ceil() as u64) >= free, "{days}");
                    prop_assert!(days == 0.0 || grown((days - 1e-6).floor() as u64) <= free, "{days}");
                }
            }
        }
    }
}
