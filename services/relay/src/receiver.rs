//! The secondary site's receiver. It stores frames and events in a logger's on-disk format, and acknowledges
//! them once they are synced.

use crate::protocol::{
    BatchHeader, CopyPosition, Hello, HelloReply, MAX_BATCH_LEN, PEER_TIMEOUT, Stream, VERSION,
    receive_message, send_message,
};
use crate::tls::TlsFiles;
use anyhow::Context;
use journal::{Journal, Options, Syncer};
use node::Shutdown;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use wire::{Event, Nanos, Position, prelude};
use zerocopy::FromBytes;

/// The maximum number of received batches queued for the disk.
const QUEUED_BATCHES: usize = 16;
/// The interval at which the process checks whether to stop, and whether the copy's directory still exists.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The interval at which the state of the sending site is saved.
const SAVE_INTERVAL: Nanos = Nanos::SECOND;
const STATE_FILE: &str = "home.json";

/// The settings of the receiving site.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The address to which the sending site connects.
    pub listen: SocketAddr,
    /// The directory of the copy.
    pub data: PathBuf,
    /// The name of the cluster.
    pub cluster: String,
    /// The size of a segment in bytes.
    pub segment: u64,
    /// This site's certificate and key.
    pub tls: TlsFiles,
}

/// The last known state of the sending site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SenderState {
    /// The primary's last committed frame.
    pub committed: u64,
    /// The primary's clock when it reported `committed`.
    pub at: Nanos,
}

impl SenderState {
    /// Reads the state that was saved beside a copy.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(data: &Path) -> anyhow::Result<Option<Self>> {
        let path = data.join(STATE_FILE);
        match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .map(Some)
                .with_context(|| format!("{} is damaged", path.display())),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Saves the state atomically, so that a power cut leaves either this version or the previous one.
    fn save(self, data: &Path) -> anyhow::Result<()> {
        let (path, temporary) = (data.join(STATE_FILE), data.join("home.new"));
        atomic_file::replace(&path, &temporary, &serde_json::to_vec(&self)?)
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

/// The secondary site's copy of the primary's data: one journal of frames and one of events.
struct CopyJournals {
    cluster: u64,
    data: PathBuf,
    frames: Mutex<Journal>,
    events: Mutex<Journal>,
}

impl CopyJournals {
    fn of(&self, stream: Stream) -> &Mutex<Journal> {
        match stream {
            Stream::Frames => &self.frames,
            Stream::Events => &self.events,
        }
    }
}

/// Receives and stores the primary site's frames and events until shutdown is requested.
///
/// # Errors
/// The address is not available, or the disk fails.
pub fn run(settings: &Settings, shutdown: &Shutdown) -> anyhow::Result<()> {
    let acceptor = TlsAcceptor::from(settings.tls.server()?);
    let cluster = wire::cluster_id(&settings.cluster);
    let open = |stream: Stream| -> anyhow::Result<Mutex<Journal>> {
        let dir = settings.data.join(stream.directory());
        std::fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        // Always tolerate a torn tail, as after a power cut. Everything acknowledged was synced, and the
        // primary resends the rest.
        let options = Options {
            cluster,
            stream: stream.journal_stream(),
            segment_len: settings.segment,
            create: true,
            power_cut: true,
        };
        let (journal, opened) = Journal::open(&dir, &options, &mut |_| {})?;
        // An earlier failed sync is harmless here: unsynced messages were never acknowledged, and the primary
        // resumes from wherever the copy ends.
        journal.syncer().forget_failed_sync()?;
        tracing::info!(%stream, held = opened.next - 1, directory = %dir.display(), "the copy is open");
        Ok(Mutex::new(journal))
    };
    let copy = Arc::new(CopyJournals {
        cluster,
        data: settings.data.clone(),
        frames: open(Stream::Frames)?,
        events: open(Stream::Events)?,
    });
    let disks = [&copy.frames, &copy.events]
        .map(|journal| journal.lock().unwrap_or_else(PoisonError::into_inner).syncer());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let listener = TcpListener::bind(settings.listen)
            .await
            .with_context(|| format!("cannot listen at {}", settings.listen))?;
        tracing::info!(address = %settings.listen, cluster = settings.cluster, "waiting for the other site");
        let mut failures = 0_u64;
        while !shutdown.requested() {
            // Exit on a disk failure. After a failed sync, only a restart can establish what is really on
            // disk.
            disks.iter().try_for_each(Syncer::check_directory)?;
            let Ok(accepted) = timeout(POLL_INTERVAL, listener.accept()).await else { continue };
            let (stream, peer) = match accepted {
                Ok(accepted) => accepted,
                // The process has probably run out of file descriptors. Keep listening; the primary will
                // reconnect.
                Err(error) => {
                    failures += 1;
                    if failures.is_power_of_two() {
                        tracing::warn!(times = failures, %error, "no connection can be accepted at the moment; retrying");
                    }
                    tokio::time::sleep(POLL_INTERVAL).await;
                    continue;
                }
            };
            let (acceptor, copy) = (acceptor.clone(), Arc::clone(&copy));
            tokio::spawn(async move {
                if let Err(error) = serve_connection(acceptor, stream, &copy).await {
                    tracing::info!(%peer, "connection ended: {error:#}");
                }
            });
        }
        anyhow::Ok(())
    });
    runtime.shutdown_timeout(PEER_TIMEOUT);
    ended
}

async fn serve_connection(
    acceptor: TlsAcceptor,
    stream: TcpStream,
    copy: &Arc<CopyJournals>,
) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let greet = async {
        let tls = acceptor.accept(stream).await.context("no trust")?;
        let (mut from, to) = tokio::io::split(tls);
        anyhow::Ok((receive_message::<Hello>(&mut from).await?, from, to))
    };
    let (hello, from, mut to) = timeout(PEER_TIMEOUT, greet).await.context("it sends nothing")??;
    let rejection = match hello {
        Hello { version, .. } if version != VERSION => Some(format!(
            "this relay uses version {VERSION}, and that one {version}: install the same release at both sites"
        )),
        Hello { cluster, .. } if cluster != copy.cluster => {
            Some("this is the copy of another cluster (--cluster)".to_owned())
        }
        _ => None,
    };
    if let Some(reason) = rejection {
        tracing::warn!("a connection is refused: {reason}");
        return send_message(&mut to, &HelloReply::Refused(reason)).await;
    }
    let stream = hello.stream;
    let (batches, next) = channel(QUEUED_BATCHES);
    let (acknowledge, mut acknowledgements) = channel(QUEUED_BATCHES);
    let writing = {
        let copy = Arc::clone(copy);
        tokio::task::spawn_blocking(move || write(&copy, stream, next, &acknowledge))
    };
    let received = async {
        // Wait for this connection's writer thread to report the last stored message. That thread may first
        // have to wait for the previous connection's writer to unlock the journal.
        let held = acknowledgements.recv().await.context("the copy is out of use")?;
        tracing::info!(%stream, held = held.number, "taking in");
        send_message(&mut to, &HelloReply::Continue(held)).await?;
        tokio::select! {
            read = read(from, batches) => read,
            acknowledged = async {
                while let Some(held) = acknowledgements.recv().await {
                    to.write_u64_le(held.number).await?;
                    to.flush().await?;
                }
                anyhow::Ok(())
            } => acknowledged,
        }
    };
    let received = received.await;
    // Stop the writer thread. Its error takes precedence, because a disk failure matters more than a lost
    // connection.
    drop(acknowledgements);
    writing.await?.and(received)
}

/// Reads batches until the sending site falls silent.
async fn read(
    mut from: impl AsyncRead + Unpin,
    batches: Sender<(BatchHeader, Vec<u8>)>,
) -> anyhow::Result<()> {
    loop {
        let mut head = [0; size_of::<BatchHeader>()];
        timeout(PEER_TIMEOUT, from.read_exact(&mut head)).await.context("it has stopped sending")??;
        let head = BatchHeader::read_from_bytes(&head).expect("as many bytes as it has");
        anyhow::ensure!(head.length as usize <= MAX_BATCH_LEN, "a batch of {} bytes came", { head.length });
        let mut bytes = vec![0; head.length as usize];
        timeout(PEER_TIMEOUT, from.read_exact(&mut bytes)).await.context("it has stopped sending")??;
        if batches.send((head, bytes)).await.is_err() {
            return Ok(());
        }
    }
}

/// Appends and syncs batches, and acknowledges them. Only this thread waits for the disk.
fn write(
    copy: &CopyJournals,
    stream: Stream,
    mut batches: Receiver<(BatchHeader, Vec<u8>)>,
    acknowledge: &Sender<CopyPosition>,
) -> anyhow::Result<()> {
    let mut journal = copy.of(stream).lock().unwrap_or_else(PoisonError::into_inner);
    let mut syncer = journal.syncer();
    let mut held = last(&journal, stream)?;
    let mut saved = SenderState::default();
    if acknowledge.blocking_send(held).is_err() {
        return Ok(());
    }
    while let Some((mut head, mut bytes)) = batches.blocking_recv() {
        // Group commit: append every queued batch, then sync once.
        loop {
            append(&mut journal, &bytes)?;
            match batches.try_recv() {
                Ok(next) => (head, bytes) = next,
                Err(_) => break,
            }
        }
        syncer.sync_once()?;
        syncer.prepare_once()?;
        syncer.seal_once()?;
        if stream == Stream::Frames && head.at.since(saved.at) >= SAVE_INTERVAL {
            saved = SenderState { committed: head.known, at: head.at };
            saved.save(&copy.data)?;
        }
        held.number = journal.next() - 1;
        if acknowledge.blocking_send(held).is_err() {
            break;
        }
    }
    Ok(())
}

fn append(journal: &mut Journal, mut bytes: &[u8]) -> anyhow::Result<()> {
    while !bytes.is_empty() {
        let length = usize::from(prelude::peek(bytes)?.length);
        let (message, rest) = bytes.split_at_checked(length).context("a batch ends within a message")?;
        journal.append(message).context("a message cannot be stored")?;
        bytes = rest;
    }
    Ok(())
}

/// The last stored message.
fn last(journal: &Journal, stream: Stream) -> anyhow::Result<CopyPosition> {
    let number = journal.next() - 1;
    let position = match (stream, journal.get(number)) {
        (Stream::Frames, _) => journal.last_position(),
        (Stream::Events, None) => Position::GENESIS,
        (Stream::Events, Some(bytes)) => Event::read(bytes)?.cause(),
    };
    Ok(CopyPosition { number, position })
}
