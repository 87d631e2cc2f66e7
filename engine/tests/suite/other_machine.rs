//! An engine runs a machine that is not the exchange.

use crate::harness::history::opening;
use crate::harness::{NODE, Rig, SEQUENCER, Setup, TOKEN};
use crate::node::trades;
use app::{Decoded, Divergence, EventSink, Executor, Machine, Replica, RestoreError};
use archive::{SnapshotReader, SnapshotStore};
use engine::ForkSnapshotWriter;
use engine_state::snapshots::{self, Unusable};
use exchange_messages::event::{AdministrationRefused, RejectReason};
use std::convert::Infallible;
use std::io::{self, Cursor, Read, Write};
use std::ops::RangeInclusive;
use std::time::Duration;
use test_exchange::support::Log;
use wire::command::{Snapshot, SnapshotReason};
use wire::{Frame, Incarnation, Nanos, Position, Rules};

const CLUSTER: u64 = 5;
/// Snapshots of a lower sum fail their check.
const LOWEST_READABLE: u64 = 3_000;

/// Adds up the lengths of all frames, and has one event for each.
#[derive(Debug, PartialEq, Eq)]
struct Lengths(u64);

impl Executor for Lengths {
    type Command<'a> = u64;

    fn decode(frame: &Frame<'_>) -> u64 {
        frame.bytes().len() as u64
    }

    fn apply(&mut self, decoded: &Decoded<'_, u64>, events: &mut EventSink) -> Result<(), Divergence> {
        self.0 += decoded.command;
        self.skip(&decoded.frame, events)
    }

    fn skip(&mut self, frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence> {
        events.announce(&AdministrationRefused {
            kind: frame.header().kind,
            reason: RejectReason::TooLate,
            reserved: [0; 6],
        });
        Ok(())
    }
}

impl Machine for Lengths {
    type Config = ();
    type ConfigError = Infallible;
    type StateError = Infallible;

    const NEWEST_RULES: Rules = Rules(1);
    const SNAPSHOT_VERSIONS: RangeInclusive<u32> = 1000..=1000;

    fn new((): &()) -> Result<Self, Infallible> {
        Ok(Self(0))
    }

    fn rules(&self) -> Rules {
        Rules(1)
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        to.write_all(&self.0.to_le_bytes())
    }

    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<Infallible>> {
        let mut sum = [0; 8];
        from.read_exact(&mut sum).map_err(RestoreError::Io)?;
        Ok(Self(u64::from_le_bytes(sum)))
    }

    fn check_snapshot(from: &mut impl Read) -> io::Result<()> {
        let Self(sum) = Self(0).restore(from).unwrap();
        if sum < LOWEST_READABLE { Err(io::Error::other("too low")) } else { Ok(()) }
    }
}

#[test]
fn it_executes_publishes_and_continues_from_a_snapshot() {
    let (mut rig, mut log) = (Rig::of(Setup::<Lengths>::of_machine((), 64)), Log::new());
    let mut history = opening(&mut log);
    history.extend(trades(&mut log, "c", 5));
    rig.report_quarantined(&[]);
    rig.sequence(1, &history);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    rig.name_hot(3, NODE, TOKEN);
    rig.run();
    let before = rig.engine.matcher.replica();
    assert_eq!(before.machine().0, history.iter().map(|frame| frame.len() as u64).sum::<u64>());
    assert!(rig.engine.matcher.is_publishing() && before.outbound().0 == 1 + history.len() as u64);

    let (_, file) =
        snapshots::write_to(before.machine(), &before.checkpoint(), CLUSTER, Cursor::new(Vec::new()))
            .unwrap();
    let open = || SnapshotReader::open(&file.get_ref()[..]).unwrap();
    let of_exchange = snapshots::read::<exchange::Exchange>(open(), &exchange::Limits::default(), CLUSTER);
    assert!(matches!(of_exchange, Err(Unusable::OtherMachine { found: 1000 })));
    let mut restored: Replica<Lengths> = snapshots::read(open(), &(), CLUSTER).unwrap();
    let later = trades(&mut log, "l", 5);
    later.iter().for_each(|frame| restored.apply(&Frame::read(frame).unwrap()).unwrap());
    rig.sequence(1, &later);
    rig.receive_leader(1, Position::GENESIS, log.last);
    rig.run();
    let running = rig.engine.matcher.replica();
    assert_eq!((restored.machine(), restored.checkpoint()), (running.machine(), running.checkpoint()));
}

#[test]
fn an_unreadable_snapshot_is_discarded_and_reported_until_one_succeeds() {
    let directory = tempfile::tempdir().unwrap();
    let store = SnapshotStore::open(directory.path()).unwrap();
    let snapshot_writer = Box::new(ForkSnapshotWriter::new(store.clone(), CLUSTER));
    let mut rig = Rig::of(Setup::<Lengths> { snapshot_writer, ..Setup::<Lengths>::of_machine((), 256) });
    let mut log = Log::new();
    rig.report_quarantined(&[]);
    rig.name_hot(1, NODE, TOKEN);
    for expected in [Some("it cannot be restored: too low"), None] {
        let frames = if expected.is_some() { opening(&mut log) } else { trades(&mut log, "c", 60) };
        rig.sequence(1, &frames);
        rig.receive_leader(1, Position::GENESIS, log.last);
        rig.run();
        let command = Snapshot { why: SnapshotReason::Asked, reserved: [0; 7] };
        rig.sequence(1, &[log.stamp(SEQUENCER, Incarnation(0), &command)]);
        let has_ended = (0..60_000).any(|_| {
            std::thread::park_timeout(Duration::from_millis(1));
            rig.advance_time(Nanos::from_millis(5));
            rig.receive_leader(1, Position::GENESIS, log.last);
            rig.run();
            rig.engine.matcher.snapshot_failure() == expected
        });
        assert!(has_ended, "{:?}", rig.engine.matcher.snapshot_failure());
        assert_eq!(store.list().unwrap().len(), usize::from(expected.is_none()));
    }
}
