//! Regenerates events that no other journal has by replaying this logger's own log.

use archive::{EventComputer, SnapshotStore};
use engine_state::Replayer;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::Outbound;

/// Regenerated events are sent in chunks of about this many bytes.
const CHUNK_LEN: usize = 256 << 10;
/// The replay counts as caught up once a pass executes fewer than this many frames. The engines can
/// retransmit the remaining events.
const CAUGHT_UP_FRAMES: u64 = 1_000;

#[derive(Debug)]
pub(super) struct EventRebuild {
    replayer: Replayer,
    log: PathBuf,
    snapshots: SnapshotStore,
    /// The first event of the previous request, used to recognise a retry.
    requested: AtomicU64,
}

impl EventRebuild {
    /// Creates a rebuilder that reads the log and snapshots in the logger's directory `data`.
    pub(super) fn new(replayer: Replayer, data: &std::path::Path) -> Self {
        Self {
            replayer,
            log: data.join("log"),
            snapshots: SnapshotStore::open_read_only(&data.join("snapshots")),
            requested: AtomicU64::new(0),
        }
    }

    /// The earliest event that the local log and snapshots can regenerate.
    pub(super) fn first_event(&self) -> Option<Outbound> {
        engine_state::first_event(&self.log, &self.snapshots)
    }

    /// Replays the log and sends the events from `from` on. The count is kept in `sent` so that it is
    /// available even after an error.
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
                is_wanted = piece.len() < CHUNK_LEN || send(std::mem::take(&mut piece));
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
        // Replaying the log needs as much memory as an engine, so it is a last resort. Decline the first
        // request for an event; the logger then asks the other engines, which usually have it. Replay only if
        // the same event is requested again, or if it is the earliest event that this log can regenerate.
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
