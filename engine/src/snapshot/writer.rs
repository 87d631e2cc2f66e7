//! Uploads finished snapshots to the loggers. Also defines a snapshot's outcome and a no-op writer.

use crate::node::SnapshotTaker;
use app::ReplicaCheckpoint;
use archive::{HistoryClient, SnapshotHead, SnapshotStore};
use seal::Peer;
use std::io;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use wire::{Position, Seq};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The outcome of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotOutcome {
    /// The log position at which the snapshot was taken.
    pub at: Position,
    /// The header of the synced and published file, or the reason why the snapshot failed.
    pub kept: Result<SnapshotHead, String>,
}

/// Writes no snapshots.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoSnapshotWriter;

impl<M> SnapshotTaker<M> for NoSnapshotWriter {
    fn begin(&mut self, _machine: &M, _at: &ReplicaCheckpoint) -> io::Result<()> {
        Ok(())
    }

    fn at(&self) -> Option<Position> {
        None
    }

    fn show(&mut self) {}

    fn give_up(&mut self) {}

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        None
    }
}

/// Wraps a snapshot writer to upload each finished snapshot to the loggers and prune old local ones. This
/// work blocks, so it runs on a separate thread.
#[derive(Debug)]
pub struct SnapshotUploader<W> {
    writer: W,
    finished: Sender<Seq>,
}

impl<W> SnapshotUploader<W> {
    /// Starts the upload thread. After the uploader is dropped, the thread finishes the queued uploads and
    /// exits.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(writer: W, store: SnapshotStore, loggers: Vec<Peer>, keep: usize) -> io::Result<Self> {
        let (finished, waiting) = channel::<Seq>();
        std::thread::Builder::new().name("uploader".to_owned()).spawn(move || {
            while let Ok(seq) = waiting.recv() {
                loggers.iter().for_each(|logger| upload(&store, seq, *logger));
                match store.retire(keep.max(1)) {
                    Ok(retired) => tracing::info!(snapshot = %seq, retired = retired.len(), "snapshot kept"),
                    Err(error) => tracing::warn!(%error, "old snapshots are not removed"),
                }
            }
        })?;
        Ok(Self { writer, finished })
    }

    fn upload(&self, outcome: &SnapshotOutcome) {
        if outcome.kept.is_ok() {
            // Sending fails only if the upload thread has panicked. The snapshot is still in the local store.
            let _ = self.finished.send(outcome.at.seq);
        }
    }
}

fn upload(store: &SnapshotStore, seq: Seq, logger: Peer) {
    let uploaded = HistoryClient::connect(logger, CONNECT_TIMEOUT)
        .and_then(|mut client| client.upload_snapshot(store, seq));
    if let Err(error) = uploaded {
        tracing::warn!(%logger, snapshot = %seq, %error, "a logger did not accept this snapshot; the next one is offered to it again");
    }
}

impl<M, W: SnapshotTaker<M>> SnapshotTaker<M> for SnapshotUploader<W> {
    fn begin(&mut self, machine: &M, at: &ReplicaCheckpoint) -> io::Result<()> {
        self.writer.begin(machine, at)
    }

    fn at(&self) -> Option<Position> {
        self.writer.at()
    }

    fn show(&mut self) {
        self.writer.show();
    }

    fn give_up(&mut self) {
        self.writer.give_up();
    }

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        self.writer.poll().inspect(|outcome| self.upload(outcome))
    }
}
