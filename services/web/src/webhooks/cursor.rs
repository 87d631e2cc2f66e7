//! The last position that a webhook receiver has acknowledged. The cursor's file is not fsynced, because a
//! stale or lost cursor only causes duplicate deliveries.

use std::io;
use std::path::Path;
use views::account_changes::ChangeLog;
use views::history::LogView;
use views::wallet::{Positioned, Statement};
use wire::{Nanos, Outbound};

/// A log position and its time. The time disambiguates it, because a restored cluster reuses positions, but
/// at later times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    pub(super) position: Outbound,
    pub(super) at: Nanos,
}

impl Cursor {
    /// Loads a cursor. Returns `None` if the file is missing or damaged.
    pub(super) fn read(path: &Path) -> Option<Self> {
        let text = std::fs::read_to_string(path).ok()?;
        let (position, at) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(Self { position: Outbound(position.parse().ok()?), at: Nanos(at.parse().ok()?) })
    }

    pub(super) fn write(self, path: &Path) -> io::Result<()> {
        let new = path.with_extension("new");
        std::fs::write(&new, format!("{} {}\n", self.position.0, self.at.0))?;
        std::fs::rename(new, path)
    }

    /// The log position after which to resume delivery. Normally this is the cursor's position. If a restore
    /// of the cluster has discarded it, this is the last delivered position that survived the restore.
    pub(super) fn resume_in(self, statement: &Statement, changes: &ChangeLog) -> io::Result<Outbound> {
        let of_money = self.resume_in_log(&statement.postings)?.max(self.resume_in_log(&statement.further)?);
        Ok(of_money.max(self.resume_in_log(&changes.records)?))
    }

    fn resume_in_log<R: Positioned>(self, log: &LogView<R>) -> io::Result<Outbound> {
        let confirmed =
            log.partition_point(&|entry| entry.position() > self.position || entry.at() > self.at)?;
        let Some(last) = confirmed.checked_sub(1) else { return Ok(Outbound(0)) };
        // Fail if this node lacks the last delivered record, as it does while rebuilding its history. A
        // record that retention has removed is not an error here: `Delivery` notifies the receiver of such
        // removals.
        log.check_kept(log.skip_removed(last))?;
        Ok(log.get(last)?.map_or(self.position, |entry| entry.position()))
    }
}
