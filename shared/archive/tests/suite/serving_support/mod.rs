//! A history server over a log of ticks and orders, in a thread of the test.

#![allow(dead_code, reason = "each test file takes what it needs")]

use archive::{
    HistoryClient, HistoryServer, HistoryServerSettings, JournalEpoch, LoggerState, SnapshotStore,
};
use journal::{Journal, Options, Stream};
use seal::{Key, Peer};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use tempfile::TempDir;
use wire::command::Tick;
use wire::frame::{self, Origin};
use wire::*;

pub(crate) const TIMEOUT: Duration = test_support::wait::PATIENCE;
/// The key of clusters that have one.
pub(crate) const KEY: Key = Key::new([7; 32]);

/// Alternating ticks and longer frames, whose length is no multiple of eight.
pub(crate) fn frames(count: usize) -> Vec<Vec<u8>> {
    let mut last = Position::GENESIS;
    let stamped = |nth| {
        let mut to = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(3),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(nth as u64),
            received: Nanos(5),
        };
        let length = if nth % 2 == 0 {
            frame::write(&mut to, origin, &Tick {})
        } else {
            frame::write_body(&mut to, origin, 0x21, format!("{nth:>56}").as_bytes())
        };
        last = frame::stamp(&mut to[..length], last, Epoch(1), Nanos(nth as u64));
        to[..length].to_vec()
    };
    (0..count).map(stamped).collect()
}

/// The position of a frame.
pub(crate) fn position_of(frames: &[Vec<u8>], number: u64) -> Position {
    match number {
        0 => Position::GENESIS,
        _ => Frame::read(&frames[number as usize - 1]).unwrap().position(),
    }
}

/// A logger that serves until it is dropped.
pub(crate) struct Logger {
    pub(crate) peer: Peer,
    pub(crate) log: PathBuf,
    pub(crate) store: SnapshotStore,
    stored: Arc<Mutex<Vec<u64>>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    dir: TempDir,
}

pub(crate) fn try_open(at: Peer, log: &Path, store: SnapshotStore) -> std::io::Result<HistoryServer> {
    open(at, log, store, Arc::default(), None)
}

/// A server that has nothing but its state.
pub(crate) fn with_state(dir: &Path, state: LoggerState) -> HistoryServer {
    let anywhere = Peer { address: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), key: None };
    open(anywhere, dir, SnapshotStore::open(dir).unwrap(), Arc::default(), Some(state)).unwrap()
}

fn open(
    at: Peer,
    log: &Path,
    store: SnapshotStore,
    stored: Arc<Mutex<Vec<u64>>>,
    state: Option<LoggerState>,
) -> std::io::Result<HistoryServer> {
    let events_epoch = JournalEpoch::default();
    events_epoch.set(Some(wire::Epoch(1)));
    let settings = HistoryServerSettings {
        state: Box::new(move || Some((state.clone()?, Nanos(0)))),
        last_request: Default::default(),
        damage: Default::default(),
        cluster: wire::cluster_id("test"),
        key: at.key,
        log: log.into(),
        events: Some(log.with_file_name("events")),
        events_epoch,
        events_landmarks: Default::default(),
        store,
        keep: 3,
        on_stored: Box::new(move |head| stored.lock().unwrap().push(head.info.position.seq.0)),
    };
    HistoryServer::open(at.address, settings)
}

impl Logger {
    /// Starts a logger with segments of 64 KiB.
    pub(crate) fn start(frames: &[Vec<u8>]) -> Self {
        Self::start_with(frames, 64 << 10, None)
    }

    /// The same, of a cluster with a key.
    pub(crate) fn with_key(frames: &[Vec<u8>]) -> Self {
        Self::start_with(frames, 64 << 10, Some(KEY))
    }

    pub(crate) fn start_with(frames: &[Vec<u8>], segment_len: u64, key: Option<Key>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let options = Options {
            cluster: wire::cluster_id("test"),
            stream: Stream::Frames,
            segment_len,
            create: true,
            power_cut: false,
        };
        let (mut journal, _) = Journal::open(&log, &options, &mut |_| {}).unwrap();
        frames.iter().for_each(|frame| journal.append(frame).unwrap());
        let store = SnapshotStore::open(&dir.path().join("snapshots")).unwrap();
        let (stored, stop) = (Arc::<Mutex<Vec<u64>>>::default(), Arc::<AtomicBool>::default());
        let anywhere = Peer { address: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), key };
        let server = open(anywhere, &log, store.clone(), Arc::clone(&stored), None).unwrap();
        let peer = Peer { address: server.address().unwrap(), key };
        let wait_until = Arc::clone(&stop);
        let thread = std::thread::spawn(move || server.run(&|| wait_until.load(Ordering::Acquire)).unwrap());
        Self { peer, log, store, stored, stop, thread: Some(thread), dir }
    }

    pub(crate) fn connect(&self) -> HistoryClient {
        HistoryClient::connect(self.peer, TIMEOUT).unwrap()
    }

    /// Which snapshots the service has stored of, since it was asked last.
    pub(crate) fn stored(&self) -> Vec<u64> {
        std::mem::take(&mut *self.stored.lock().unwrap())
    }

    /// The store of another node.
    pub(crate) fn other_store(&self) -> SnapshotStore {
        let dir = tempfile::tempdir_in(self.dir.path()).unwrap().keep();
        SnapshotStore::open(&dir).unwrap()
    }

    pub(crate) fn segments(&self) -> Vec<PathBuf> {
        let mut found: Vec<PathBuf> =
            std::fs::read_dir(&self.log).unwrap().map(|entry| entry.unwrap().path()).collect();
        found.retain(|path| path.extension().is_some_and(|extension| extension == "seg"));
        found.sort();
        found
    }
}

impl Drop for Logger {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        let ended = self.thread.take().unwrap().join();
        assert!(ended.is_ok() || std::thread::panicking(), "the server panicked");
    }
}

/// Sends the raw request of [`archive::HistoryClient::upload_snapshot`], without the file.
pub(crate) fn request_upload(stream: &mut TcpStream, seq: u64, length: u64) {
    #[derive(serde::Serialize)]
    enum Request {
        #[allow(dead_code)]
        List,
        #[allow(dead_code)]
        Snapshot(u64),
        Keep {
            seq: u64,
            length: u64,
        },
    }
    let body = cluster::control::encode_within::<4096, _>(&Request::Keep { seq, length }).unwrap();
    let mut bytes = u32::try_from(body.len()).unwrap().to_le_bytes().to_vec();
    bytes.extend(body);
    std::io::Write::write_all(stream, &bytes).unwrap();
}

/// Waits for a condition.
pub(crate) fn wait_until(mut condition: impl FnMut() -> bool) {
    for _ in 0..1_000 {
        if condition() {
            return;
        }
        std::thread::park_timeout(Duration::from_millis(10));
    }
    panic!("waited in vain");
}
