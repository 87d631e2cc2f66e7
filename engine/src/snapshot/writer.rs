//! Writes snapshots while the engine continues, and uploads them to the loggers.

use crate::node::SnapshotTaker;
use app::ReplicaCheckpoint;
use archive::{HistoryClient, SnapshotHead, SnapshotStore};
use seal::Peer;
use std::io;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use wire::{Position, Seq};

/// The time to connect to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The outcome of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotOutcome {
    /// The position of the state.
    pub at: Position,
    /// The head of the file, once that is synced and published; or why there is no file.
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

/// Uploads the snapshots of another writer to the loggers, and removes old ones. That has a thread of its own, since it blocks.
#[derive(Debug)]
pub struct SnapshotUploader<W> {
    pub(super) writer: W,
    finished: Sender<Seq>,
}

impl<W> SnapshotUploader<W> {
    /// Starts the thread. When this is dropped, the thread ends after the present upload.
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

    pub(super) fn upload(&self, outcome: &SnapshotOutcome) {
        if outcome.kept.is_ok() {
            // If the thread has panicked, the snapshot is still in the store.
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
