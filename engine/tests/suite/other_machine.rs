//! An engine runs a machine that is not the exchange.

use crate::harness::history::opening;
use crate::harness::{NODE, Rig, Setup, TOKEN};
use crate::node::trades;
use app::{Decoded, Divergence, EventSink, Executor, Machine, Replica, RestoreError};
use archive::SnapshotReader;
use engine_state::snapshots::{self, Unusable};
use std::convert::Infallible;
use std::io::{self, Cursor, Read, Write};
use std::ops::RangeInclusive;
use test_exchange::support::Log;
use wire::event::{AdministrationRefused, RejectReason};
use wire::{Frame, Position, Rules};

const CLUSTER: u64 = 5;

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
    let of_exchange = snapshots::read::<engine::Exchange>(open(), &engine::Limits::default(), CLUSTER);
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
