//! Checkpoints of a follower's own state, so that it need not replay years of events at startup.
//!
//! A node writes a checkpoint periodically and at shutdown. It uploads the periodic ones to the loggers, from
//! which a new node with the same role can bootstrap. A checkpoint is only a cache: one that is corrupt, from
//! a diverged history or in another state version is logged and skipped. Without a usable one, the node
//! replays all events.

use crate::{EventPosition, Received, check_history};
use anyhow::Context;
use archive::{CheckpointInfo, HistoryClient, decode_checkpoint, encode_checkpoint, write_whole};
use cluster::Role;
use node::process::lower_priority;
use node::{Started, health};
use persist::Reader;
use seal::Peer;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::{Nanos, Outbound};

/// How many checkpoints are retained. The older one is a fallback in case the newest is corrupt.
const KEPT: usize = 2;
/// The `nice` value of the writing thread.
const NICE: i32 = 15;
const SUFFIX: &str = ".checkpoint";
/// Hides a checkpoint from the previous release; see [`Checkpoints::spare_previous_release`].
const HIDDEN: &str = "next-";
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The delay before retrying when no logger could be reached.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How often a stopping node checks whether a checkpoint in progress has reached the disk.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A due checkpoint normally waits until no events are arriving. If that never happens, it is written anyway
/// after this many checkpoint intervals.
const LATEST: u64 = 2;

/// The checkpoints of one node.
#[derive(Debug)]
pub struct Checkpoints {
    directory: PathBuf,
    cluster: u64,
    role: Role,
    version: u32,
    loggers: Vec<Peer>,
    started: Started,
    every: Nanos,
    written_at: Nanos,
    /// The last event included in the most recent checkpoint.
    written: Outbound,
    writing: Option<Writing>,
    /// The prefix of the names of new checkpoints.
    prefix: &'static str,
}

/// A checkpoint that is being written, and then sent to the loggers.
#[derive(Debug)]
struct Writing {
    thread: JoinHandle<()>,
    /// Set once the local write has finished or failed. The upload may still be running.
    is_stored: Arc<AtomicBool>,
}

impl Checkpoints {
    /// Manages the checkpoints in the node's data directory. Increment `version` whenever the format of the
    /// role's state changes.
    #[must_use]
    pub fn of(started: &Started, version: u32) -> Self {
        let Started { description: configuration, node, clock, .. } = started;
        Self {
            directory: configuration.data_of(node).join("checkpoints"),
            cluster: configuration.cluster_id(),
            role: node.role,
            version,
            loggers: configuration.loggers(),
            started: started.clone(),
            every: configuration.snapshot.followers,
            written_at: clock.now(),
            written: Outbound(0),
            writing: None,
            prefix: "",
        }
    }

    /// While this is set, the previous release's checkpoints are not deleted, and new ones get names that it ignores. After
    /// a rollback, it then continues with the checkpoint that matches its own files.
    pub fn spare_previous_release(&mut self, is_spared: bool) {
        self.prefix = if is_spared { HIDDEN } else { "" };
    }

    /// The last events of the checkpoints that the previous release can see, in ascending order.
    #[must_use]
    pub fn visible_to_previous_release(&self) -> Vec<Outbound> {
        self.own().into_iter().filter(|(_, path)| !has_prefix(path, HIDDEN)).map(|(event, _)| event).collect()
    }

    /// Makes the next checkpoint be written even if no event has arrived since the last one.
    pub fn invalidate(&mut self) {
        self.written = Outbound(0);
    }

    /// Restores the newest usable local checkpoint, or else one from the loggers, and returns the position of
    /// its last event. Without a usable checkpoint, returns the position before the first event.
    ///
    /// The `restore` callback decodes the state, and must leave the node unchanged if it fails.
    pub fn restore(
        &mut self,
        restore: &mut dyn FnMut(&mut Reader<'_>) -> anyhow::Result<()>,
    ) -> EventPosition {
        for (event, path) in self.own().into_iter().rev() {
            match std::fs::read(&path)
                .map_err(anyhow::Error::from)
                .and_then(|file| self.begin_with(&file, restore))
            {
                Ok(position) => {
                    tracing::info!(at = %position, "restored from this node's own checkpoint");
                    return position;
                }
                Err(error) => {
                    tracing::warn!(%event, file = %path.display(), "a checkpoint is skipped: {error:#}");
                }
            }
            if self.started.shutdown.requested() {
                return EventPosition::default();
            }
        }
        for file in self.kept_by_loggers() {
            match self.begin_with(&file, restore) {
                Ok(position) => {
                    tracing::info!(at = %position, "restored from the checkpoint of another {}: what only that one has written is not here", self.role);
                    return position;
                }
                Err(error) => {
                    tracing::info!("the loggers' checkpoint of a {} is skipped: {error:#}", self.role);
                }
            }
        }
        tracing::info!("no checkpoint can be used: reading all events");
        EventPosition::default()
    }

    fn begin_with(
        &mut self,
        file: &[u8],
        restore: &mut dyn FnMut(&mut Reader<'_>) -> anyhow::Result<()>,
    ) -> anyhow::Result<EventPosition> {
        let (info, state) = decode_checkpoint(self.cluster, self.role, file)?;
        anyhow::ensure!(
            info.version == self.version,
            "its state has version {}, and this release writes {}",
            info.version,
            self.version
        );
        let position = EventPosition { outbound: info.event, cause: info.cause };
        check_history(&self.started, position).with_context(|| format!("it includes {position}"))?;
        let mut from = Reader::new(&state);
        restore(&mut from)?;
        self.written = info.event;
        Ok(position)
    }

    /// Lists this node's local checkpoints in ascending event order.
    fn own(&self) -> Vec<(Outbound, PathBuf)> {
        let Ok(entries) = std::fs::read_dir(&self.directory) else { return Vec::new() };
        let event = |path: PathBuf| {
            let digits = path.file_name()?.to_str()?.strip_suffix(SUFFIX)?;
            Some((Outbound(digits.trim_start_matches(HIDDEN).parse().ok()?), path))
        };
        let mut all: Vec<_> = entries.filter_map(|entry| event(entry.ok()?.path())).collect();
        all.sort();
        all
    }

    /// Fetches the distinct checkpoints that the loggers hold for this role, retrying until a logger is
    /// reachable.
    fn kept_by_loggers(&self) -> Vec<Vec<u8>> {
        let mut found: Vec<Vec<u8>> = Vec::new();
        let mut is_answered = false;
        while !is_answered && !self.started.shutdown.requested() {
            for logger in &self.loggers {
                let mut client = match HistoryClient::connect(*logger, CONNECT_TIMEOUT) {
                    Ok(client) => client,
                    Err(error) => {
                        tracing::debug!(%error, "this logger cannot be asked for a checkpoint");
                        continue;
                    }
                };
                is_answered = true;
                match client.fetch_checkpoint(self.role) {
                    Ok(file) if !found.contains(&file) => found.push(file),
                    Ok(_) => {}
                    Err(error) => tracing::debug!(%error, "this logger has no checkpoint"),
                }
            }
            if !is_answered {
                std::thread::park_timeout(RETRY_PAUSE);
            }
        }
        found
    }

    /// Whether to write a checkpoint now. One is due at the first idle moment after the interval, or after
    /// twice the interval under continuous load.
    #[must_use]
    pub fn is_due(&self, now: Nanos, received: Received) -> bool {
        let since = now.since(self.written_at);
        let latest = Nanos(self.every.0.saturating_mul(LATEST));
        let is_time = since >= self.every && (received == Received::Quiet || since >= latest);
        is_time && self.writing.as_ref().is_none_or(|writing| writing.thread.is_finished())
    }

    /// Writes and uploads a checkpoint in a background thread, after `sync` has made the files durable
    /// on which the state depends. A failure is only logged, because the next checkpoint may succeed.
    pub fn write(
        &mut self,
        now: Nanos,
        position: EventPosition,
        state: Vec<u8>,
        sync: impl FnOnce() -> io::Result<()> + Send + 'static,
    ) {
        self.written_at = now;
        if position.outbound == self.written {
            return;
        }
        self.written = position.outbound;
        let (writer, info) = (self.writer(), self.info(position));
        let is_stored = Arc::<AtomicBool>::default();
        let stored = Arc::clone(&is_stored);
        let work = health::inherit(move || {
            lower_priority(NICE);
            let file = writer.write(&info, &state, sync);
            stored.store(true, Ordering::Release);
            file.iter().for_each(|file| writer.send(info.role, file));
        });
        match std::thread::Builder::new().name("checkpoint".to_owned()).spawn(work) {
            Ok(thread) => self.writing = Some(Writing { thread, is_stored }),
            Err(error) => tracing::warn!(%error, "cannot start the thread that writes a checkpoint"),
        }
    }

    /// Writes a final local checkpoint at shutdown, blocking until it is done.
    pub fn write_last(
        mut self,
        position: EventPosition,
        state: impl FnOnce() -> Vec<u8>,
        sync: impl FnOnce() -> io::Result<()>,
    ) {
        if let Some(Writing { thread, is_stored }) = self.writing.take() {
            // Wait only for the local write. The upload to the loggers can be slow, and must not delay
            // shutdown.
            while !is_stored.load(Ordering::Acquire) && !thread.is_finished() {
                std::thread::park_timeout(POLL_INTERVAL);
            }
        }
        if position.outbound > self.written {
            self.writer().write(&self.info(position), &state(), sync);
        }
    }

    fn info(&self, position: EventPosition) -> CheckpointInfo {
        let (cluster, role, version) = (self.cluster, self.role, self.version);
        CheckpointInfo { cluster, role, version, event: position.outbound, cause: position.cause }
    }

    fn writer(&self) -> Writer {
        Writer { directory: self.directory.clone(), loggers: self.loggers.clone(), prefix: self.prefix }
    }
}

/// Writes checkpoints to disk and uploads them to the loggers. Its methods block on I/O.
struct Writer {
    directory: PathBuf,
    loggers: Vec<Peer>,
    prefix: &'static str,
}

impl Writer {
    /// Writes a checkpoint to disk and returns its encoded bytes. On failure, logs a warning and returns
    /// `None`.
    fn write(
        &self,
        info: &CheckpointInfo,
        state: &[u8],
        sync: impl FnOnce() -> io::Result<()>,
    ) -> Option<Vec<u8>> {
        match self.store(info, state, sync) {
            Ok(file) => {
                tracing::info!(event = %info.event, bytes = file.len(), "checkpoint written");
                Some(file)
            }
            Err(error) => {
                tracing::warn!(directory = %self.directory.display(), %error, "a checkpoint cannot be written: the next start reads more events");
                None
            }
        }
    }

    /// Sends a checkpoint to the loggers, which keep it for new nodes.
    fn send(&self, role: Role, file: &[u8]) {
        for logger in &self.loggers {
            let sent = HistoryClient::connect(*logger, CONNECT_TIMEOUT)
                .and_then(|mut client| client.upload_checkpoint(role, file));
            if let Err(error) = sent {
                tracing::info!(%error, "this logger does not keep the checkpoint for new nodes");
            }
        }
    }

    fn store(
        &self,
        info: &CheckpointInfo,
        state: &[u8],
        sync: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<Vec<u8>> {
        let file = encode_checkpoint(info, state)?;
        sync()?;
        write_whole(&self.directory, &format!("{}{:020}{SUFFIX}", self.prefix, info.event.0), &file)?;
        let mut names: Vec<_> = std::fs::read_dir(&self.directory)?
            .filter_map(|entry| Some(entry.ok()?.path()))
            .filter(|path| path.to_string_lossy().ends_with(SUFFIX) && has_prefix(path, self.prefix))
            .collect();
        // Keep the most recently written checkpoints, not those with the highest event numbers. After
        // `lockstep recover`, the highest numbers may belong to events that were discarded.
        names.sort_by_key(|path| path.metadata().and_then(|metadata| metadata.modified()).ok());
        let old = names.len().saturating_sub(KEPT);
        names[..old].iter().try_for_each(std::fs::remove_file)?;
        Ok(file)
    }
}

fn has_prefix(path: &Path, prefix: &str) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(prefix.as_bytes()))
}
