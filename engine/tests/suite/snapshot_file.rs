//! A replica restored from a file continues exactly like the one that wrote it. Files that this engine cannot use are
//! refused with the reason.

use app::{EventSink, Mark, Replica};
use archive::{HEAD_LEN, SnapshotFault, SnapshotHead, SnapshotMetadata, SnapshotReader, SnapshotStore};
use engine_state::snapshots::{self, Unusable};
use exchange::snapshot::SNAPSHOT_VERSION;
use exchange::{Exchange, Limits, SnapshotError};
use exchange_messages::event::{EventData, InstrumentDefined};
use exchange_messages::{AccountId, CurrencyId, ExchangeEvent, InstrumentId, ParticipantId, Symbol};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::io::Cursor;
use std::path::Path;
use test_exchange::pair::{Draw, Generator, Pair, Step, WORLD};
use test_exchange::support;
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::command::{RulesVersion, Snapshot as TakeSnapshot, SnapshotReason};
use wire::{Event, Frame, NodeId, Rules, Seq, SessionId, prelude};

const CLUSTER: u64 = 0xc1;

/// Frames with all features, and a snapshot command after every `every` commands. The second half has the latest rules.
fn frames(seed: u64, commands: usize, every: usize) -> Vec<Vec<u8>> {
    frames_under(exchange::RULES, seed, commands, every)
}

/// The same with these rules in the second half.
fn frames_under(rules: Rules, seed: u64, commands: usize, every: usize) -> Vec<Vec<u8>> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = Pair::new(WORLD, None);
    let mut log = support::Log::new();
    let mut generator = Generator::under(Rules(1));
    let mut all = Vec::new();
    let mut take = |pair: &mut Pair, step: Step| {
        log.now = step.now;
        all.push(step.command.stamp(&mut log, step.source, step.incarnation));
        pair.apply(step.source, step.incarnation, &step.command).expect("engine and model agree");
    };
    for command in generator.prologue() {
        let now = pair.venue.log.now;
        take(&mut pair, Step { now, source: GATEWAY, incarnation: INCARNATION, command });
    }
    for n in 0..commands {
        if n == commands / 2 {
            let (now, command) = (pair.venue.log.now, RulesVersion { rules, reserved: [0; 4] }.into());
            take(&mut pair, Step { now, source: GATEWAY, incarnation: INCARNATION, command });
            generator.go_on_under(rules);
        }
        let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
        let now = step.now;
        take(&mut pair, step);
        if n % every == 0 {
            let command = TakeSnapshot { why: SnapshotReason::Schedule, reserved: [0; 7] }.into();
            take(&mut pair, Step { now, source: NodeId(1), incarnation: wire::Incarnation(0), command });
        }
    }
    all
}

fn fresh() -> Replica<Exchange> {
    Replica::new(Exchange::new(WORLD).expect("small"), EventSink::with_capacity(64))
}

fn apply(replica: &mut Replica<Exchange>, bytes: &[u8]) {
    replica.apply(&Frame::read(bytes).expect("stamped by this test")).expect("follows");
}

fn after(frames: &[Vec<u8>]) -> Replica<Exchange> {
    let mut replica = fresh();
    frames.iter().for_each(|bytes| apply(&mut replica, bytes));
    replica
}

fn written(replica: &Replica<Exchange>) -> (SnapshotHead, Vec<u8>) {
    let (head, bytes) =
        snapshots::write_to(replica.machine(), &replica.checkpoint(), CLUSTER, Cursor::new(Vec::new()))
            .expect("memory");
    (head, bytes.into_inner())
}

fn read(bytes: &[u8], limits: Limits, cluster: u64) -> Result<Replica<Exchange>, Unusable<Exchange>> {
    snapshots::read(SnapshotReader::open(bytes)?, &limits, cluster)
}

#[test]
fn a_restored_replica_continues_exactly_like_the_original() {
    let frames = frames(21, 6_000, 100);
    let mut first = fresh();
    let mut other = fresh();
    let mut times = 0;
    for (at, bytes) in frames.iter().enumerate() {
        apply(&mut first, bytes);
        apply(&mut other, bytes);
        assert!(first.events().eq(other.events()), "frame {at}");
        assert_eq!((first.digest(), first.position()), (other.digest(), other.position()), "frame {at}");
        assert_eq!(
            (first.outbound(), first.stream_state()),
            (other.outbound(), other.stream_state()),
            "frame {at}"
        );
        if wire::command::takes_snapshot(Frame::read(bytes).expect("whole").header().kind) {
            let mark = Mark { at: first.position(), digest: first.digest(), outbound: first.outbound() };
            assert_eq!(first.marks().last(), Some(mark), "a mark stands wherever a snapshot is taken");
            let (head, file) = written(&first);
            assert_eq!(head.info.position, first.position());
            assert_eq!(head.state_digest, first.machine().digest());
            assert_eq!(written(&other).1, file, "both write the same file");
            other = read(&file, WORLD, CLUSTER).expect("just written");
            assert_eq!(other.marks().collect::<Vec<_>>(), [mark]);
            assert_eq!(other.machine().digest(), first.machine().digest());
            times += 1;
        }
    }
    assert!(times >= 60, "{times} snapshots");
    let since: Vec<_> = other.marks().collect();
    let all: Vec<_> = first.marks().collect();
    assert_eq!(all[all.len() - since.len()..], since);
}

#[test]
fn a_file_of_another_cluster_or_machine_or_of_later_rules_is_refused() {
    let (head, file) = written(&after(&frames(22, 200, 50)));
    let refused = read(&file, WORLD, CLUSTER + 1).expect_err("another cluster");
    assert!(matches!(refused, Unusable::OtherCluster { found: CLUSTER, .. }), "{refused}");
    assert!(refused.to_string().contains("it is of cluster 00000000000000c1"), "{refused}");
    let of = |change: fn(&mut SnapshotHead)| {
        let mut head = head;
        change(&mut head);
        [&head.to_bytes(), &file[HEAD_LEN..]].concat()
    };
    let refused = read(&of(|head| head.info.machine = SNAPSHOT_VERSION + 1), WORLD, CLUSTER)
        .expect_err("another layout");
    assert!(matches!(refused, Unusable::OtherMachine { .. }), "{refused}");
    let refused = read(&of(|head| head.info.rules = Rules(99)), WORLD, CLUSTER).expect_err("later rules");
    assert!(matches!(refused, Unusable::UnknownRules(_)), "{refused}");
}

#[test]
fn a_snapshot_of_rules_4_has_the_limits_of_the_exchange() {
    let replica = after(&frames(24, 1_000, 50));
    let (_, file) = written(&replica);
    let other = Limits { sessions: 3, names: WORLD.names * 2, resting_orders: 1, levels: 77, ..WORLD };
    let restored = read(&file, other, CLUSTER).expect("it needs none of the engine's own");
    assert_eq!(restored.machine().limits(), &Limits { levels: 77, ..*replica.machine().limits() });
    assert_eq!(written(&restored).1, file);
}

#[test]
fn before_rules_4_limits_that_decide_what_is_rejected_must_match_and_reserved_memory_may_differ() {
    let frames = frames_under(Rules(3), 23, 1_000, 50);
    let replica = after(&frames[..600]);
    let (_, file) = written(&replica);
    for other in [
        Limits { sessions: WORLD.sessions + 1, ..WORLD },
        Limits { names: WORLD.names + 1, ..WORLD },
        Limits { resting_orders: WORLD.resting_orders - 1, ..WORLD },
    ] {
        let refused = read(&file, other, CLUSTER).expect_err("other limits");
        assert!(
            matches!(&refused, Unusable::OtherConfig(error) if matches!(**error, SnapshotError::OtherLimits { .. })),
            "{refused}"
        );
    }
    let roomy = Limits { levels: WORLD.levels * 2, events_reserved: 9, ..WORLD };
    let mut other = read(&file, roomy, CLUSTER).expect("more room changes nothing");
    assert_eq!(other.machine().limits(), &roomy);
    assert_eq!(other.machine().digest(), replica.machine().digest(), "room is no part of the state");
    let mut first = replica;
    for bytes in &frames[600..] {
        apply(&mut first, bytes);
        apply(&mut other, bytes);
        assert!(first.events().eq(other.events()));
    }
    assert_eq!(first.digest(), other.digest());
}

#[test]
fn a_damaged_file_is_reported_as_damaged() {
    let (_, file) = written(&after(&frames(24, 300, 50)));
    for at in (HEAD_LEN..file.len()).step_by(41) {
        let mut bytes = file.clone();
        bytes[at] ^= 0x08;
        let refused = read(&bytes, WORLD, CLUSTER).map(|_| ()).expect_err("damaged");
        let fault = matches!(
            refused,
            Unusable::Damaged(
                SnapshotFault::Metadata
                    | SnapshotFault::Body
                    | SnapshotFault::Packed { .. }
                    | SnapshotFault::Unpacked { .. }
            ) | Unusable::Ledger(_)
        );
        assert!(fault, "byte {at}: {refused}");
    }
}

#[test]
fn the_newest_usable_snapshot_is_restored_and_skipped_ones_are_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let store = SnapshotStore::open(dir.path()).expect("new");
    let frames = frames(25, 400, 50);
    let mut replica = fresh();
    let mut digests = Vec::new();
    for (n, bytes) in frames.iter().enumerate() {
        apply(&mut replica, bytes);
        if n % 100 == 99 {
            let cluster = if n == 299 { CLUSTER + 1 } else { CLUSTER };
            let (head, aside) =
                snapshots::write(replica.machine(), &replica.checkpoint(), cluster, &store).expect("room");
            aside.publish().expect("room");
            digests.push((head.info.position.seq, replica.machine().digest()));
        }
    }
    let newest = digests.last().expect("some").0;
    let path = store.path(newest);
    let mut bytes = std::fs::read(&path).expect("there");
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    std::fs::write(&path, bytes).expect("room");
    let mut skipped = Vec::new();
    let taken = store
        .newest(&mut |seq, why: &Unusable<Exchange>| skipped.push((seq, why.to_string())), |seq| {
            snapshots::read(store.read(seq)?, &WORLD, CLUSTER)
        })
        .expect("readable")
        .expect("two fit");
    assert_eq!(skipped.len(), digests.len() - 2);
    assert_eq!(skipped[0].0, newest);
    assert!(skipped.iter().any(|(_, why)| why.contains("it is of cluster")), "{skipped:?}");
    assert_eq!((taken.position().seq, taken.machine().digest()), digests[1]);
    assert_eq!(taken.position().seq, Seq(200));
}

/// The committed samples: version of the file, version of the state in it.
const SAMPLES: [(u32, u32); 11] =
    [(1, 1), (2, 1), (2, 2), (2, 3), (2, 4), (2, 5), (2, 6), (2, 7), (2, 8), (2, 9), (2, 10)];

fn sample((version, state): (u32, u32)) -> std::path::PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/archive/tests/samples");
    let state = if state == 1 { String::new() } else { format!("-state-{state}") };
    samples.join(format!("version-{version}{state}.snapshot"))
}

/// The properties of the replica that wrote a sample.
fn account(head: &SnapshotHead, replica: &Replica<Exchange>, definitions: &[u8]) -> String {
    let mut account = format!(
        "position {}\nrunning digest {:016x}\nstate digest {:016x}\nopen orders {}\nlast snapshot {}\n",
        head.info.position,
        replica.digest().0,
        head.state_digest.0,
        replica.machine().resting_orders(),
        replica.stream_state().last_snapshot(),
    );
    if head.has_definitions() {
        let (count, digest) = (events(definitions).len(), twox_hash::XxHash3_64::oneshot(definitions));
        account += &format!("definitions {count}, digest {digest:016x}\n");
    }
    account
}

/// Reads consecutive events.
fn events(mut bytes: &[u8]) -> Vec<Event<'_>> {
    let mut all = Vec::new();
    while !bytes.is_empty() {
        let (event, behind) = bytes.split_at(prelude::peek(bytes).expect("whole").length.into());
        all.push(Event::read(event).expect("sealed"));
        bytes = behind;
    }
    all
}

#[test]
fn the_committed_samples_are_read_as_they_were_written() {
    for (version, state) in SAMPLES {
        let path = sample((version, state));
        let file = std::fs::read(&path).expect("committed");
        let snapshot = SnapshotReader::open(file.as_slice()).expect("committed");
        let definitions = snapshot.definitions().to_vec();
        let head = snapshot.verify().expect("committed");
        assert_eq!((head.version, head.info.machine), (version, state));
        let replica = read(&file, WORLD, CLUSTER).expect("this build reads it");
        let recorded = std::fs::read_to_string(path.with_extension("txt")).expect("committed");
        assert_eq!(account(&head, &replica, &definitions), recorded);
        let (about, again) = (written(&replica).0.info, written(&replica).1);
        assert_eq!(head.state_digest, replica.machine().digest(), "and would be written alike");
        assert_eq!(about, head.info);
        let again = SnapshotReader::open(again.as_slice()).expect("just written");
        assert!(version == 1 || again.definitions() == definitions, "version {version}");
    }
}

#[test]
#[ignore = "writes the sample for a new version: cargo test -p engine --test suite snapshot_file:: -- --ignored"]
fn write_the_sample() {
    let sample = sample((archive::VERSION, SNAPSHOT_VERSION));
    assert!(!sample.exists(), "the sample of this version exists and must not change");
    // A state that needs the latest version.
    let replicas = (31..).map(|seed| after(&frames(seed, 1_500, 100)));
    let latest = |replica: &Replica<Exchange>| written(replica).0.info.machine == SNAPSHOT_VERSION;
    let replica = replicas.into_iter().find(latest).expect("there is no end of them");
    let (head, file) = written(&replica);
    let definitions = SnapshotReader::open(file.as_slice()).expect("just written").definitions().to_vec();
    std::fs::create_dir_all(sample.parent().expect("a directory")).expect("room");
    std::fs::write(&sample, file).expect("room");
    std::fs::write(sample.with_extension("txt"), account(&head, &replica, &definitions)).expect("room");
}

/// The definitions of the latest events.
#[derive(Debug, Default, PartialEq, Eq)]
struct Defined {
    currencies: BTreeMap<CurrencyId, u8>,
    accounts: BTreeMap<AccountId, ParticipantId>,
    sessions: BTreeMap<SessionId, ParticipantId>,
    instruments: BTreeMap<InstrumentId, (Symbol, u8, CurrencyId)>,
}

impl Defined {
    fn apply(&mut self, event: &Event<'_>) {
        if event.compact_transfers().is_some() {
            return;
        }
        match event.stored().expect("known") {
            EventData::CurrencyDefined(event) => {
                self.currencies.insert(event.currency, event.decimals);
            }
            EventData::AccountDefined(event) => {
                self.accounts.insert(event.account, event.participant);
            }
            EventData::SessionAssigned(event) if { event.participant } == ParticipantId(0) => {
                self.sessions.remove(&{ event.session });
            }
            EventData::SessionAssigned(event) => {
                self.sessions.insert(event.session, event.participant);
            }
            EventData::InstrumentDefined(InstrumentDefined { terms }) => {
                let (symbol, decimals, currency) = (terms.symbol, terms.price_decimals, terms.currency);
                self.instruments.insert(terms.instrument, (symbol, decimals, currency));
            }
            _ => {}
        }
    }
}

#[test]
fn the_definitions_contain_those_of_all_earlier_events() {
    let (mut replica, mut expected) = (fresh(), Defined::default());
    let mut times = 0;
    for (n, bytes) in frames(26, 4_000, 500).iter().enumerate() {
        apply(&mut replica, bytes);
        for event in replica.events_mut() {
            wire::event::set_publisher(event, wire::event::PublishingEngine::default());
            expected.apply(&Event::read(event).expect("spoken"));
        }
        if n % 61 == 0 || n < 40 {
            let (head, file) = written(&replica);
            let front = SnapshotMetadata::read(&file[..head.metadata_len() as usize]).expect("just written");
            let mut definitions = Defined::default();
            for event in events(front.definitions()) {
                assert_eq!(event.cause(), head.info.position);
                assert_eq!({ event.header().outbound }.next(), head.info.outbound);
                definitions.apply(&event);
            }
            assert_eq!(definitions, expected, "behind frame {n}");
            times += 1;
        }
    }
    assert!(times > 100 && expected.sessions.len() > 1 && expected.instruments.len() > 1, "{expected:?}");
}
