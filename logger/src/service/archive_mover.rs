//! The thread that moves archived segments to another disk. Their stored hashes (seals) and a snapshot go
//! with them, so that the archive alone is enough for a restore.

use crate::relocate;
use anyhow::Context;
use archive::SnapshotStore;
use node::process::lower_priority;
use node::{Shutdown, health};
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::Seq;

/// How often to check for archived segments to move.
const MOVE_INTERVAL: Duration = Duration::from_secs(1);
const NICE: i32 = 15;

/// Moves the archives of one logger.
#[derive(Debug)]
pub(super) struct ArchiveMover {
    /// The root directory of the long-term archive, usually on another disk.
    pub(super) root: PathBuf,
    /// The logger's data directory. `node` is the logger's name, used as its subdirectory under `root`.
    pub(super) data: PathBuf,
    pub(super) node: String,
}

impl ArchiveMover {
    /// Moves archived segments until shutdown. Errors are not fatal: the segments stay where they are and the
    /// move is retried.
    pub(super) fn run(&self, shutdown: &Shutdown) {
        lower_priority(NICE);
        let mut last_error = None;
        while !shutdown.requested() {
            let moved = self.move_one("log").and_then(|frames| Ok(self.move_one("events")? || frames));
            let error = moved.as_ref().err().map(|error| format!("{error:#}"));
            health::current().set_archive_failing("segments", error.is_some());
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!("archived segments stay on this disk: {error}");
            }
            last_error = error;
            if !matches!(moved, Ok(true)) {
                std::thread::park_timeout(MOVE_INTERVAL);
            }
        }
    }

    fn move_one(&self, journal: &str) -> anyhow::Result<bool> {
        let dir = self.data.join(journal);
        let Some(path) = relocate::move_archived(&dir, &self.root, &Path::new(&self.node).join(journal))?
        else {
            return Ok(false);
        };
        tracing::info!(path = %path.display(), "archived segment moved");
        let store = path.parent().context("a segment is in a directory")?;
        let is_archived = |seal: &&journal::Seal| store.join(format!("{:020}.seg", seal.first)).exists();
        let mut seals = journal::read_seals(&dir)?.seals;
        let archived = seals.iter().rfind(is_archived).map_or(0, |seal| seal.last);
        seals.retain(|seal| seal.last <= archived);
        let bytes: Vec<u8> = seals.into_iter().flat_map(journal::Seal::to_bytes).collect();
        archive::write_whole(store, "seals", &bytes)
            .with_context(|| format!("cannot write the seals into {}", store.display()))?;
        if journal == "log" {
            self.copy_snapshot(store, Seq(archived))?;
        }
        Ok(true)
    }

    /// Keeps two snapshots in the archive: the newest at or before the last archived frame, and the next one,
    /// which becomes usable once more segments are archived.
    fn copy_snapshot(&self, store: &Path, archived: Seq) -> anyhow::Result<()> {
        let (own, copies) = (
            SnapshotStore::open_read_only(&self.data.join("snapshots")),
            SnapshotStore::open(&store.join("snapshots"))?,
        );
        let kept = copies.list()?;
        if let Some(next) = own
            .list()?
            .into_iter()
            .find(|seq| *seq > archived)
            .filter(|_| kept.last().is_none_or(|last| *last <= archived))
        {
            let mut file = std::fs::File::open(own.path(next))?;
            let mut copy = copies.receive(next, file.metadata()?.len())?;
            std::io::copy(&mut file, &mut copy)
                .with_context(|| format!("cannot copy a snapshot into {}", copies.dir().display()))?;
            copy.publish_throttled()?;
        }
        for old in kept.iter().rev().filter(|seq| **seq <= archived).skip(1) {
            std::fs::remove_file(copies.path(*old))?;
        }
        Ok(())
    }
}
