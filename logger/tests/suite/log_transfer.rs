//! A logger without an incarnation fetches committed frames over TCP, including archived ones.

use crate::support::{History, Process, Start, cluster};
use archive::{HistoryServer, HistoryServerSettings, JournalEpoch, SnapshotInfo, SnapshotStore};
use journal::{Journal, Options, Stream};
use logger::{catch_up, fetch_log_base};
use seal::Peer;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use tempfile::{TempDir, tempdir};
use wire::{Digest, Incarnation, Nanos, Outbound, Position, Rules, Seq};

/// Another logger's history server.
struct Other {
    peer: Peer,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    dir: TempDir,
}

fn journal(dir: &Path) -> Journal {
    let options = Options {
        cluster: cluster(),
        stream: Stream::Frames,
        segment_len: 4096,
        create: true,
        power_cut: false,
    };
    Journal::open(dir, &options, &mut |_| {}).unwrap().0
}

impl Other {
    /// Serves this history with a snapshot at this frame. All segments before it are archived.
    fn start(history: &History, snapshot: u64) -> Self {
        Self::start_with(history, &[snapshot])
    }

    /// The same with several snapshots, the oldest first.
    fn start_with(history: &History, snapshots: &[u64]) -> Self {
        let dir = tempdir().unwrap();
        let log = dir.path().join("log");
        let mut journal = journal(&log);
        history.frames.iter().for_each(|frame| journal.append(frame).unwrap());
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_once().unwrap().is_some() {}
        while syncer.archive_once(history.position(snapshots[0])).unwrap().is_some() {}
        assert!(journal.first() > 1);
        let store = SnapshotStore::open(&dir.path().join("snapshots")).unwrap();
        for snapshot in snapshots {
            let about = SnapshotInfo {
                cluster: cluster(),
                machine: 1,
                position: history.position(*snapshot),
                rules: Rules(1),
                timestamp: Nanos(0),
                outbound: Outbound(1),
                digest: Digest(0),
            };
            store.begin(about, b"", b"").unwrap().commit().unwrap();
        }
        let events = Some(log.with_file_name("events"));
        let settings = HistoryServerSettings {
            state: Box::new(|| None),
            last_request: Default::default(),
            damage: Default::default(),
            cluster: cluster(),
            key: None,
            log,
            events,
            events_epoch: JournalEpoch::default(),
            events_landmarks: Default::default(),
            store,
            keep: 3,
            on_stored: Box::new(|_| {}),
        };
        let service = HistoryServer::open(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), settings).unwrap();
        let (peer, stop) =
            (Peer { address: service.address().unwrap(), key: None }, Arc::<AtomicBool>::default());
        let until = Arc::clone(&stop);
        let thread = std::thread::spawn(move || service.run(&|| until.load(Ordering::Acquire)).unwrap());
        Self { peer, stop, thread: Some(thread), dir }
    }

    /// Removes the archive, like an operator who moves it to another disk.
    fn move_archive_away(&self) {
        std::fs::remove_dir_all(self.dir.path().join("log/archive")).unwrap();
    }
}

impl Drop for Other {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        let _ = self.thread.take().unwrap().join();
    }
}

fn unreachable_peer() -> Peer {
    // The port was free a moment ago.
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    Peer { address: listener.local_addr().unwrap(), key: None }
}

#[test]
fn an_empty_log_is_filled_up_to_the_newest_snapshot_and_continues_from_the_stream() {
    let history = History::first(499);
    let other = Other::start(&history, 400);
    let dir = tempdir().unwrap();
    let mut log = journal(&dir.path().join("log"));
    catch_up(&mut log, &[unreachable_peer(), other.peer], &|| false).unwrap();
    assert_eq!((log.last_position(), log.synced()), (history.position(400), 400));
    drop(log);
    let mut process = Process::start(dir.path(), Start::default());
    process.follow(&history, 450);
    assert_eq!(process.frames(), history.frames);
    assert_eq!(process.subscribed_from(bus::StreamKind::Sequenced, 1), [401], "nothing is heard twice");
    assert_eq!(process.acks(), [], "it has no incarnation yet");
    process.admit(1, 4);
    assert_eq!(process.node.durable_state().incarnation, Incarnation(4));
    assert_eq!(process.acks(), [history.last()]);
}

#[test]
fn an_uncommitted_tail_is_truncated_where_it_leaves_the_history() {
    let trunk = History::first(199);
    let committed = trunk.next(2, 150, 300);
    let other = Other::start(&committed, 400);
    for own in [&trunk, &trunk.next(3, 120, 40), &trunk.next(3, 1, 600)] {
        let dir = tempdir().unwrap();
        let mut log = journal(dir.path());
        own.frames.iter().for_each(|frame| log.append(frame).unwrap());
        catch_up(&mut log, &[other.peer], &|| false).unwrap();
        assert_eq!(log.last_position(), committed.position(400));
        assert_eq!(log.iter_from(1).collect::<Vec<_>>(), committed.frames[..400]);
    }
}

#[test]
fn a_log_that_holds_the_newest_snapshots_position_is_unchanged() {
    let history = History::first(499);
    let other = Other::start(&history, 400);
    let dir = tempdir().unwrap();
    let mut log = journal(dir.path());
    history.frames.iter().for_each(|frame| log.append(frame).unwrap());
    catch_up(&mut log, &[other.peer], &|| false).unwrap();
    assert_eq!((log.last_position(), log.stats().truncations), (history.last(), 0));
}

#[test]
fn a_transfer_stops_on_request_and_skips_an_unreachable_logger() {
    let history = History::first(9_999);
    let other = Other::start(&history, 9_000);
    let dir = tempdir().unwrap();
    let mut log = journal(dir.path());
    catch_up(&mut log, &[unreachable_peer()], &|| false).unwrap();
    assert_eq!(log.last_position(), Position::GENESIS);
    catch_up(&mut log, &[other.peer], &|| true).unwrap();
    assert_eq!(log.last_position(), history.position(4_096));
    catch_up(&mut log, &[other.peer], &|| false).unwrap();
    assert_eq!(log.last_position(), history.position(9_000));
}

#[test]
fn an_empty_log_begins_behind_the_oldest_snapshot_if_no_logger_has_the_first_frames() {
    let history = History::first(999);
    let other = Other::start_with(&history, &[600, 700, 800]);
    let dir = tempdir().unwrap();
    let (log, other_nodes) = (dir.path().join("log"), [unreachable_peer(), other.peer]);
    let store = SnapshotStore::open(&dir.path().join("snapshots")).unwrap();
    assert_eq!(fetch_log_base(&other_nodes, &store), None, "it is in the archive");
    other.move_archive_away();
    let mut empty = journal(&log);
    catch_up(&mut empty, &other_nodes, &|| false).unwrap();
    assert_eq!(empty.next(), 1);
    drop(empty);
    let position = fetch_log_base(&other_nodes, &store).unwrap();
    assert_eq!((position, store.list().unwrap()), (history.position(600), vec![Seq(600)]));
    let options = Options {
        cluster: cluster(),
        stream: Stream::Frames,
        segment_len: 4096,
        create: true,
        power_cut: false,
    };
    journal::begin_behind(&log, &options, position).unwrap();
    let mut log = journal(&log);
    catch_up(&mut log, &other_nodes, &|| false).unwrap();
    assert_eq!((log.first(), log.last_position()), (601, history.position(800)));
    drop(log);
    // Then it follows the stream, stores events of frames that it never had, and acknowledges.
    let mut process = Process::start(dir.path(), Start::default());
    process.publish_events(1, &[history.event(1, 5), history.event(2, 900)]);
    process.follow(&history, 950);
    assert_eq!(process.frames(), history.frames[600..]);
    assert_eq!(process.events().len(), 2);
    process.admit(1, 4);
    assert_eq!(process.acks(), [history.last()]);
}
