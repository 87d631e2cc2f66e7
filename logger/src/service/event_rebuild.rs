//! Computes events that no other journal has from this logger's own log.

use archive::{EventComputer, SnapshotStore};
use engine_state::Replayer;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::Outbound;

/// Events are passed on in pieces of about this many bytes.
const PIECE_LEN: usize = 256 << 10;
/// The replay has caught up when the log has grown by fewer frames during a pass. Engines still have the later events.
const CAUGHT_UP_FRAMES: u64 = 1_000;

#[derive(Debug)]
pub(super) struct EventRebuild {
    replayer: Replayer,
    log: PathBuf,
    snapshots: SnapshotStore,
    /// The event that was requested last.
    requested: AtomicU64,
}

impl EventRebuild {
    /// For the logger with this directory.
    pub(super) fn new(replayer: Replayer, data: &std::path::Path) -> Self {
        Self {
            replayer,
            log: data.join("log"),
            snapshots: SnapshotStore::open_read_only(&data.join("snapshots")),
            requested: AtomicU64::new(0),
        }
    }

    /// The first event that it can compute.
    pub(super) fn first_event(&self) -> Option<Outbound> {
        engine_state::first_event(&self.log, &self.snapshots)
    }

    /// Counts the events in `sent`, also if it fails later.
    fn replay(
        &self,
        from: Outbound,
        send: &mut dyn FnMut(Vec<u8>) -> bool,
        sent: &mut u64,
    ) -> anyhow::Result<()> {
        let mut replay = self.replayer.open(&self.log, &self.snapshots, from)?;
        let (mut piece, mut is_wanted) = (Vec::new(), true);
        loop {
            let frames = replay(&mut |event| {
                piece.extend_from_slice(event);
                piece.resize(piece.len().next_multiple_of(8), 0);
                *sent += 1;
                is_wanted = piece.len() < PIECE_LEN || send(std::mem::take(&mut piece));
                Ok(is_wanted)
            });
            is_wanted &= piece.is_empty() || send(std::mem::take(&mut piece));
            if frames? < CAUGHT_UP_FRAMES || !is_wanted {
                return Ok(());
            }
        }
    }
}

impl EventComputer for EventRebuild {
    fn compute(&self, from: Outbound, send: &mut dyn FnMut(Vec<u8>) -> bool) -> bool {
        // A replay takes the memory of an engine. After the first request the other engines are asked, which mostly have the event.
        let is_repeated = self.requested.swap(from.0, Ordering::Relaxed) == from.0;
        let Some(first) = self.first_event().filter(|first| *first <= from) else { return false };
        if !is_repeated && from != first {
            return false;
        }
        tracing::warn!(%from, "no other logger sends these events: computing them from the log");
        let mut sent = 0;
        match self.replay(from, send, &mut sent) {
            Ok(()) => tracing::info!(%from, events = sent, "events computed from the log"),
            Err(error) => tracing::error!(%from, events = sent, "{error:#}"),
        }
        sent > 0
    }
}
