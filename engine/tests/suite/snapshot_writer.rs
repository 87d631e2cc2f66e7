//! A child process writes the state at the moment of the fork, while the replica continues.

use app::{EventSink, Replica};
use archive::SnapshotStore;
use engine::node::SnapshotTaker;
use engine::{ForkSnapshotWriter, SnapshotOutcome};
use engine_state::snapshots;
use exchange::{Exchange, Limits};
use exchange_messages::terms::Side;
use node::process::Clock;
use std::path::Path;
use std::time::Duration;
use test_exchange::support::{ACME, ALICE, BOB, LIMITS, TestVenue, cancel, define, logon, order};
use wire::Nanos;
use wire::command::Tick;

const CLUSTER: u64 = 7;
/// The time after which a test fails.
const TEST_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);

fn wait_until(otherwise: &str, mut holds: impl FnMut() -> bool) {
    let clock = Clock::start();
    let began = clock.now();
    while !holds() {
        assert!(clock.now().since(began) < TEST_TIMEOUT, "{otherwise}");
        std::thread::park_timeout(Duration::from_millis(1));
    }
}

/// Whether the child has written a part of its file.
fn has_written(dir: &Path) -> bool {
    let mut files = std::fs::read_dir(dir).expect("there").flatten();
    files.any(|name| name.metadata().is_ok_and(|file| file.len() > 256))
}

type Writer = Box<dyn SnapshotTaker<Exchange>>;

fn writer_into(store: SnapshotStore) -> Writer {
    Box::new(ForkSnapshotWriter::new(store, CLUSTER))
}

fn begin(writer: &mut Writer, venue: &TestVenue) -> std::io::Result<()> {
    writer.begin(venue.replica.machine(), &venue.replica.checkpoint())
}

/// Restores the newest snapshot, which must be usable.
fn newest(store: &SnapshotStore, limits: Limits) -> Replica<Exchange> {
    let seq = *store.list().expect("readable").last().expect("just written");
    snapshots::read(store.read(seq).expect("readable"), &limits, CLUSTER).expect("usable")
}

/// Waits for the outcome of the snapshot.
fn outcome(writer: &mut Writer) -> SnapshotOutcome {
    let mut outcome = None;
    wait_until("the child has not ended", || {
        outcome = writer.poll();
        outcome.is_some()
    });
    assert!(writer.at().is_none());
    assert_eq!(writer.poll(), None, "it is returned once");
    outcome.expect("waited for")
}

/// Adds trades with these numbers.
fn trade(venue: &mut TestVenue, from: u32, to: u32) {
    for n in from..to {
        let (a, b) = (format!("a{n}"), format!("b{n}"));
        venue.send(&order(ALICE, &a, Side::Buy, 30, 100 - 5 * i64::from(n % 4)));
        venue.send(&order(BOB, &b, Side::Sell, 20, 90 + 5 * i64::from(n % 5)));
        if n % 3 == 0 {
            venue.send(&cancel(ALICE, &format!("x{n}"), &a, Side::Buy));
        }
    }
}

fn files(dir: &Path) -> usize {
    std::fs::read_dir(dir).expect("there").count()
}

#[test]
fn the_file_has_the_state_at_the_fork_although_the_replica_continues() {
    let dir = tempfile::tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let mut writer = writer_into(store.clone());
    let mut venue = TestVenue::new();
    trade(&mut venue, 0, 300);
    let then = venue.replica.clone();
    begin(&mut writer, &venue).expect("a fork");
    assert_eq!(writer.at(), Some(then.position()));
    trade(&mut venue, 300, 900);
    assert_ne!(venue.replica.machine().digest(), then.machine().digest());
    // The position is not known to be committed: the written file does not count.
    assert_eq!((writer.poll(), store.list().expect("readable")), (None, vec![]));
    writer.show();
    let SnapshotOutcome { at, kept } = outcome(&mut writer);
    assert_eq!(at, then.position());
    let head = kept.expect("kept");
    assert_eq!((head.info.position, head.info.digest), (then.position(), then.digest()));
    assert_eq!(head.state_digest, then.machine().digest());
    assert_eq!(store.list().expect("readable"), [then.position().seq]);
    let read = newest(&store, LIMITS);
    assert_eq!(
        (read.position(), read.digest(), read.outbound()),
        (then.position(), then.digest(), then.outbound())
    );
    assert_eq!(
        (read.stream_state(), read.machine().digest()),
        (then.stream_state(), then.machine().digest())
    );
    venue.replica.machine().audit().expect("the parent's state is untouched");
}

#[test]
fn only_one_snapshot_is_written_at_a_time() {
    let dir = tempfile::tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let mut writer = writer_into(store.clone());
    let mut venue = TestVenue::new();
    for n in 0..3 {
        trade(&mut venue, 10 * n, 10 * n + 10);
        begin(&mut writer, &venue).expect("a fork");
        let refused = begin(&mut writer, &venue).expect_err("one at a time");
        assert!(refused.to_string().contains("is still being written"), "{refused}");
        writer.show();
        assert_eq!(outcome(&mut writer).kept.expect("kept").info.position, venue.replica.position());
    }
    assert_eq!(store.list().expect("readable").len(), 3);
    assert_eq!(files(dir.path()), 3);
}

#[test]
fn a_discarded_snapshot_leaves_no_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut writer = writer_into(SnapshotStore::open(dir.path()).expect("new"));
    let mut venue = TestVenue::new();
    trade(&mut venue, 0, 300);
    begin(&mut writer, &venue).expect("a fork");
    writer.give_up();
    writer.show();
    let SnapshotOutcome { at, kept } = outcome(&mut writer);
    assert_eq!(at, venue.replica.position());
    let why = kept.expect_err("given up");
    assert!(why.contains("was stopped") || why.contains("given up"), "{why}");
    assert_eq!(files(dir.path()), 0);
    begin(&mut writer, &venue).expect("a fork");
    drop(writer);
    assert_eq!(files(dir.path()), 0, "an engine that stops leaves nothing either");
}

#[test]
fn a_child_that_cannot_write_reports_the_reason() {
    let dir = tempfile::tempdir().expect("a directory");
    let nowhere = dir.path().join("gone");
    let mut writer = writer_into(SnapshotStore::open_read_only(&nowhere));
    let mut venue = TestVenue::new();
    begin(&mut writer, &venue).expect("a fork");
    let why = outcome(&mut writer).kept.expect_err("there is no such directory");
    assert!(why.contains("cannot create") && why.contains("gone") && why.contains("No such file"), "{why}");
    // The next snapshot succeeds.
    std::fs::create_dir(&nowhere).expect("room");
    venue.send(&Tick {});
    begin(&mut writer, &venue).expect("a fork");
    writer.show();
    assert_eq!(outcome(&mut writer).kept.expect("kept").info.position, venue.replica.position());
}

#[test]
fn a_child_closes_the_sockets_of_its_parent() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut writer = writer_into(SnapshotStore::open(dir.path()).expect("new"));
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let address = socket.local_addr().expect("bound");
    begin(&mut writer, &TestVenue::new()).expect("a fork");
    // The child then waits until it may publish the file.
    wait_until("the child writes nothing", || has_written(dir.path()));
    drop(socket);
    // The children of other tests have a copy of the socket between their fork and the moment at which they close it.
    wait_until("the port is not free while the child lives", || std::net::UdpSocket::bind(address).is_ok());
    assert!(writer.at().is_some() && writer.poll().is_none());
    writer.show();
    outcome(&mut writer).kept.expect("kept");
}

#[test]
fn a_child_dies_with_the_thread_that_began_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let (store, at) = (SnapshotStore::open(dir.path()).expect("new"), dir.path().to_owned());
    let began = std::thread::spawn(move || {
        let mut writer = writer_into(store);
        begin(&mut writer, &TestVenue::new()).expect("a fork");
        // By then the child is set to die with this thread.
        wait_until("the child writes nothing", || has_written(&at));
        writer
    });
    let mut writer = began.join().expect("no panic");
    // The child is neither told to publish the file nor to discard it.
    let why = outcome(&mut writer).kept.expect_err("it was stopped");
    assert!(why.contains("was stopped"), "{why}");
    assert_eq!(files(dir.path()), 0);
}

/// `cargo test --release -p engine --test suite snapshot_writer:: -- --ignored --nocapture`
#[test]
#[ignore = "a measurement: cargo test --release -p engine --test suite snapshot_writer:: -- --ignored --nocapture"]
fn the_pause_of_a_million_resting_orders() {
    const ORDERS: u32 = 1_000_000;
    let limits = Limits { resting_orders: 1 << 20, names: 1 << 21, levels: 1 << 17, ..LIMITS };
    let dir = tempfile::tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let mut writer = writer_into(store.clone());
    let mut exchange = Exchange::new(limits).expect("granted");
    exchange.prefault();
    let mut venue = TestVenue::of(Replica::new(exchange, EventSink::with_capacity(64)));
    venue.send(&define(ACME, b"ACME"));
    venue.send(&logon(ALICE));
    venue.send(&logon(BOB));
    for n in 0..ORDERS {
        let price = 5 * (1 + i64::from(n % 10_000));
        venue.send(&order(ALICE, &format!("o{n}"), Side::Buy, 10, price));
    }
    assert_eq!(venue.replica.machine().resting_orders(), ORDERS as usize);
    let clock = Clock::start();
    let memory = std::fs::read_to_string("/proc/self/status").expect("Linux");
    let resident = memory.lines().find(|line| line.starts_with("VmRSS")).unwrap_or_default();
    println!("{resident}");
    for round in 0..5 {
        venue.send(&Tick {});
        let before = clock.now();
        begin(&mut writer, &venue).expect("a fork");
        let paused = clock.now().since(before);
        writer.show();
        // The cost of the first orders after the fork, which copy memory pages.
        let mut slowest = Nanos(0);
        let mut sum = Nanos(0);
        for n in 0..10_000 {
            let asked = order(BOB, &format!("s{round}-{n}"), Side::Sell, 10, 60_000);
            let from = clock.now();
            venue.send(&asked);
            let took = clock.now().since(from);
            slowest = slowest.max(took);
            sum = Nanos(sum.0 + took.0);
        }
        let head = outcome(&mut writer).kept.expect("kept");
        println!(
            "begin {} us; then 10000 orders {} ns each, the slowest {} us; the file after {} ms: {} MB, {} MB unpacked",
            paused.0 / 1_000,
            sum.0 / 10_000,
            slowest.0 / 1_000,
            clock.now().since(before).0 / 1_000_000,
            head.file_len() >> 20,
            head.state_bytes >> 20,
        );
    }
    let before = clock.now();
    let read = newest(&store, limits);
    println!("restored in {} ms", clock.now().since(before).0 / 1_000_000);
    assert!(read.machine().resting_orders() >= ORDERS as usize);
}
