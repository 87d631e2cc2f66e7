//! Fetching of history: an empty node begins with a snapshot and the log behind it; others fetch only the log, archives
//! included.

use crate::serving_support;
use crate::serving_support::{KEY, Logger, frames, position_of};
use crate::support::info;
use archive::{
    FetchStart, Fetched, HistoryFetcher, HistoryRequest, MetadataLoader, SnapshotInfo, SnapshotMetadata,
    SnapshotStore,
};
use seal::Peer;
use std::fmt;
use std::fs;
use std::io::Write;
use wire::{Chain, Frame, Position, Seq};

const CLUSTER: &str = "test";

/// Everything that a request fetches.
#[derive(Default, PartialEq, Eq)]
struct Everything {
    snapshots: Vec<Position>,
    frames: Vec<Vec<u8>>,
    is_not_held: bool,
}

impl fmt::Debug for Everything {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { snapshots, frames, is_not_held } = self;
        let number = |frame: &Vec<u8>| Frame::read(frame).map(|frame| frame.position().seq.0);
        let ends = (frames.first().map(number), frames.last().map(number));
        write!(f, "{snapshots:?}, {} frames: {ends:?}, is not held: {is_not_held}", frames.len())
    }
}

fn fetcher(loggers: &[Peer]) -> HistoryFetcher<SnapshotMetadata> {
    let judge = |beginning: &SnapshotMetadata| match beginning.definitions() {
        b"definitions" => Ok(()),
        other => Err(format!("{other:?} defines nothing")),
    };
    HistoryFetcher::start(
        MetadataLoader { cluster: wire::cluster_id(CLUSTER), check: judge },
        loggers.to_vec(),
    )
    .unwrap()
}

fn fetch_all(
    fetcher: &mut HistoryFetcher<SnapshotMetadata>,
    start: FetchStart,
    upto: Position,
) -> Everything {
    fetcher.request(HistoryRequest { start, upto });
    let mut fetched = Everything::default();
    serving_support::wait_until(|| {
        loop {
            match fetcher.poll() {
                Fetched::Pending => return false,
                Fetched::Snapshot(snapshot) => {
                    assert_eq!(snapshot.ledger(), b"ledger");
                    assert!(fetched.frames.is_empty(), "a snapshot comes first");
                    fetched.snapshots.push(snapshot.info().position);
                }
                Fetched::Frame(bytes) => {
                    fetched.frames.push(bytes.to_vec());
                    fetcher.advance();
                }
                Fetched::End => return true,
                Fetched::NotHeld => {
                    fetched.is_not_held = true;
                    return true;
                }
            }
        }
    });
    fetched
}

/// Stores a snapshot of this position.
fn put_snapshot(store: &SnapshotStore, at: Position) {
    let info = SnapshotInfo { position: at, ..info(at.seq.0) };
    let mut to = store.begin(info, b"ledger", b"definitions").unwrap();
    to.write_all(b"state").unwrap();
    to.commit().unwrap();
}

fn spoil(store: &SnapshotStore, seq: u64, at: usize) {
    let path = store.path(Seq(seq));
    let mut bytes = fs::read(&path).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn the_newest_snapshot_of_the_history_is_fetched_and_then_the_log_behind_it() {
    let frames = frames(900);
    let (one, other) = (Logger::with_key(&frames), Logger::with_key(&frames));
    put_snapshot(&one.store, position_of(&frames, 300));
    put_snapshot(&other.store, position_of(&frames, 400));
    put_snapshot(&one.store, position_of(&frames, 500));
    let mut fetcher = fetcher(&[one.peer, other.peer]);
    let upto = position_of(&frames, 899);
    let snapshot_and_frames = |at: u64, upto: u64| Everything {
        snapshots: vec![position_of(&frames, at)],
        frames: frames[at as usize..upto as usize].to_vec(),
        is_not_held: false,
    };
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), snapshot_and_frames(500, 899));
    // A later snapshot cannot be used.
    assert_eq!(
        fetch_all(&mut fetcher, FetchStart::NewestSnapshot, position_of(&frames, 450)),
        snapshot_and_frames(400, 450)
    );
    assert_eq!(
        fetch_all(&mut fetcher, FetchStart::NewestSnapshot, position_of(&frames, 400)),
        snapshot_and_frames(400, 400)
    );
    // Damage before the state is detected. The state itself is not read.
    let path = one.store.path(Seq(500));
    spoil(&one.store, 500, fs::metadata(path).unwrap().len() as usize - 1);
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), snapshot_and_frames(500, 899));
    let front = one.store.head(Seq(500)).unwrap().metadata_len() as usize;
    spoil(&one.store, 500, front - 1);
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), snapshot_and_frames(400, 899));
    spoil(&other.store, 400, 3);
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), snapshot_and_frames(300, 899));
    // A file of the first version can only be used by an engine.
    let first = include_bytes!("../samples/version-1.snapshot");
    fs::write(one.store.path(Seq(300)), first).unwrap();
    let all = Everything { frames: frames[..899].to_vec(), ..Everything::default() };
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), all);
}

#[test]
fn snapshots_of_another_history_or_cluster_and_refused_ones_are_not_used() {
    let frames = frames(600);
    let logger = Logger::with_key(&frames);
    let right = position_of(&frames, 200);
    put_snapshot(&logger.store, right);
    put_snapshot(&logger.store, Position { chain: Chain(7), ..position_of(&frames, 400) });
    let foreign = SnapshotInfo { cluster: 1, position: position_of(&frames, 300), ..info(300) };
    logger.store.begin(foreign, b"ledger", b"definitions").unwrap().commit().unwrap();
    let useless = SnapshotInfo { position: position_of(&frames, 310), ..info(310) };
    logger.store.begin(useless, b"ledger", b"").unwrap().commit().unwrap();
    let mut fetcher = fetcher(&[logger.peer]);
    assert_eq!(
        fetch_all(&mut fetcher, FetchStart::NewestSnapshot, position_of(&frames, 500)).snapshots,
        [right]
    );
    // A log that does not hold the last position is not used.
    let elsewhere = Position { chain: Chain(7), ..position_of(&frames, 500) };
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, elsewhere), Everything::default());
}

#[test]
fn the_log_is_fetched_behind_the_first_position_that_a_logger_holds() {
    let frames = frames(3_000);
    let (short, long) =
        (Logger::with_key(&frames[..1_000]), Logger::start_with(&frames, 16 << 10, Some(KEY)));
    let unreachable = Peer { address: ([127, 0, 0, 1], 9).into(), key: Some(KEY) };
    let mut fetcher = fetcher(&[unreachable, short.peer, long.peer]);
    let void = |seq| Position { chain: Chain(9), ..position_of(&frames, seq) };
    let upto = position_of(&frames, 2_500);
    let positions = FetchStart::FirstHeld(vec![
        void(2_000),
        void(1_999),
        position_of(&frames, 1_997),
        position_of(&frames, 1_000),
    ]);
    let expected =
        |after: usize| Everything { frames: frames[after..2_500].to_vec(), ..Everything::default() };
    assert_eq!(fetch_all(&mut fetcher, positions.clone(), upto), expected(1_997));
    // An archived segment is read too.
    let archive = long.log.join("archive");
    fs::create_dir(&archive).unwrap();
    let segments = long.segments();
    assert!(segments.len() > 4);
    for segment in &segments[..3] {
        fs::rename(segment, archive.join(segment.file_name().unwrap())).unwrap();
    }
    let first = FetchStart::FirstHeld(vec![Position::GENESIS]);
    assert_eq!(fetch_all(&mut fetcher, first.clone(), upto), expected(0));
    // Without the archive, nothing is fetched.
    fs::remove_dir_all(&archive).unwrap();
    let is_not_held = Everything { is_not_held: true, ..Everything::default() };
    assert_eq!(fetch_all(&mut fetcher, first.clone(), upto), is_not_held);
    assert_eq!(fetch_all(&mut fetcher, FetchStart::NewestSnapshot, upto), is_not_held);
    assert_eq!(fetch_all(&mut fetcher, positions, upto), expected(1_997));
    // A node that accepts a snapshot then begins with one.
    let behind = FetchStart::BehindOrSnapshot(Position::GENESIS);
    assert_eq!(fetch_all(&mut fetcher, behind.clone(), upto), is_not_held);
    put_snapshot(&long.store, position_of(&frames, 2_000));
    let snapshot_and_frames = Everything { snapshots: vec![position_of(&frames, 2_000)], ..expected(2_000) };
    assert_eq!(fetch_all(&mut fetcher, behind, upto), snapshot_and_frames);
    assert_eq!(
        fetch_all(&mut fetcher, FetchStart::BehindOrSnapshot(position_of(&frames, 1_990)), upto),
        expected(1_990)
    );
    // Missing frames are fetched from another logger, and the first one continues.
    assert!(fetch_all(&mut fetcher, first, position_of(&frames, 900)).frames == frames[..900]);
}
