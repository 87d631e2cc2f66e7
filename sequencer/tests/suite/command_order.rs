//! The network loses, repeats and reorders the gateways' packets, and still each gateway's commands are stamped once and in
//! their order.

use bus::mold::{self, Packet};
use bus::{GapConfig, Session, StreamKind};
use cluster::{GatewayInstance, StreamState, StreamUpdate};
use exchange_messages::command::{LogoutReason, SessionLogout};
use proptest::prelude::*;
use sequencer::{CommandSequencer, Stamper};
use wire::command::{GatewayOpen, Tick};
use wire::frame::{self, Origin};
use wire::*;

pub(crate) fn instance(gateway: u16, incarnation: u32) -> GatewayInstance {
    GatewayInstance { gateway: NodeId(gateway), incarnation: Incarnation(incarnation) }
}

pub(crate) fn command<B: CommandBody>(instance: GatewayInstance, number: u64, body: &B) -> Vec<u8> {
    let origin = Origin {
        source: instance.gateway,
        incarnation: instance.incarnation,
        source_seq: SourceSeq(number),
        received: Nanos(7),
    };
    let mut buffer = [0; MAX_FRAME_LEN];
    let length = frame::write(&mut buffer, origin, body);
    buffer[..length].to_vec()
}

/// The command of an instance with this number: the opening, then logouts whose session is the number.
pub(crate) fn nth(instance: GatewayInstance, number: u64) -> Vec<u8> {
    match number {
        1 => command(instance, 1, &GatewayOpen { version: 1, reserved: [0; 4] }),
        _ => {
            let session = SessionId(u32::try_from(number).unwrap());
            let body =
                SessionLogout { session, client_seq: 0, reason: LogoutReason::Requested, reserved: [0; 7] };
            command(instance, number, &body)
        }
    }
}

fn packet(first: u64, frames: &[Vec<u8>]) -> Vec<u8> {
    let session = Session::new(*b"TST", StreamKind::Commands, 1).unwrap().to_bytes();
    let mut bytes = mold::header(&session, first, u16::try_from(frames.len()).unwrap()).to_vec();
    for frame in frames {
        bytes.extend_from_slice(&u16::try_from(frame.len()).unwrap().to_be_bytes());
        bytes.extend_from_slice(frame);
    }
    bytes
}

pub(crate) struct Bench {
    pub(crate) core: CommandSequencer,
    pub(crate) room: usize,
    pub(crate) log: Vec<Vec<u8>>,
}

impl Bench {
    pub(crate) fn new(window: usize) -> Self {
        let stamper = Stamper::new(NodeId(1), Epoch(1), Position::GENESIS, Nanos(0));
        let gap = GapConfig { window, request_after_ns: 10, retry_after_ns: 100, ..GapConfig::default() };
        let core = CommandSequencer::new(
            &exchange_schema::ExchangeSchema,
            stamper,
            [NodeId(5), NodeId(6)],
            &StreamState::default(),
            gap,
        );
        Self { core, room: usize::MAX, log: Vec::new() }
    }

    /// The next epoch's sequencer, which knows no more than what the log shows.
    pub(crate) fn begin_next_epoch(&mut self) {
        let mut ledger = StreamState::default();
        let mut last = Position::GENESIS;
        for bytes in &self.log {
            let frame = Frame::read(bytes).unwrap();
            ledger.apply(StreamUpdate::from_frame(&frame));
            last = frame.position();
        }
        let stamper = Stamper::new(NodeId(2), Epoch(last.epoch.0 + 1), last, ledger.timestamp());
        self.core = CommandSequencer::new(
            &exchange_schema::ExchangeSchema,
            stamper,
            [NodeId(5), NodeId(6)],
            &ledger,
            GapConfig::default(),
        );
    }

    pub(crate) fn send(
        &mut self,
        now: u64,
        instance: GatewayInstance,
        first: u64,
        frames: &[Vec<u8>],
    ) -> Result<(), sequencer::ProtocolViolation> {
        let bytes = packet(first, frames);
        let log = &mut self.log;
        let packet = Packet::parse(&bytes).unwrap();
        self.core
            .handle_packet(Nanos(now), instance, &packet, self.room, &mut |frame| log.push(frame.to_vec()))
    }

    /// Checks the chain of all frames, and gives the numbers of one instance in their order.
    pub(crate) fn stamped_of(&self, instance: GatewayInstance) -> Vec<u64> {
        let mut previous = Position::GENESIS;
        let mut numbers = Vec::new();
        for bytes in &self.log {
            let frame = Frame::read(bytes).unwrap();
            assert!(frame.follows(previous), "{} does not follow {previous}", frame.position());
            previous = frame.position();
            let header = *frame.header();
            if (header.source, header.incarnation) == (instance.gateway, instance.incarnation) {
                numbers.extend(header.first_source_seq().0..={ header.source_seq }.0);
            }
        }
        numbers
    }
}

#[test]
fn the_next_epoch_continues_behind_the_last_command_of_each_gateway() {
    let mut bench = Bench::new(8);
    let (one, other) = (instance(5, 3), instance(6, 1));
    bench.send(0, one, 1, &[nth(one, 1), nth(one, 2)]).unwrap();
    bench.send(0, other, 1, &[nth(other, 1)]).unwrap();
    bench.begin_next_epoch();
    // A gateway sends again what may be lost. Duplicates are dropped.
    bench.send(9, one, 2, &[nth(one, 2), nth(one, 3)]).unwrap();
    bench.send(9, other, 1, &[nth(other, 1), nth(other, 2)]).unwrap();
    assert_eq!((bench.stamped_of(one), bench.stamped_of(other)), (vec![1, 2, 3], vec![1, 2]));
    let older = instance(5, 2);
    bench.send(10, older, 1, &[nth(older, 1)]).unwrap();
    assert_eq!(bench.stamped_of(older), [0u64; 0], "the log has a later incarnation");
}

#[test]
fn commands_without_room_wait_and_are_stamped_when_there_is_some() {
    let mut bench = Bench::new(8);
    let (one, other) = (instance(5, 1), instance(6, 1));
    bench.room = 2;
    bench.send(0, one, 1, &[nth(one, 1), nth(one, 2), nth(one, 3)]).unwrap();
    bench.room = 0;
    bench.send(1, other, 1, &[nth(other, 1)]).unwrap();
    assert_eq!((bench.stamped_of(one), bench.stamped_of(other)), (vec![1, 2], vec![]));
    let log = &mut bench.log;
    assert_eq!(bench.core.drain(Nanos(2), 0, &mut |frame| log.push(frame.to_vec())), Ok(0));
    assert_eq!(bench.core.drain(Nanos(2), 1, &mut |frame| log.push(frame.to_vec())), Ok(1));
    assert_eq!(bench.core.drain(Nanos(2), 9, &mut |frame| log.push(frame.to_vec())), Ok(1));
    assert_eq!(bench.core.drain(Nanos(2), 9, &mut |frame| log.push(frame.to_vec())), Ok(0));
    assert_eq!((bench.stamped_of(one), bench.stamped_of(other)), (vec![1, 2, 3], vec![1]));
}

#[test]
fn a_duplicate_is_dropped_and_missing_commands_are_requested() {
    let mut bench = Bench::new(8);
    let instance = instance(5, 1);
    bench.send(0, instance, 1, &[nth(instance, 1)]).unwrap();
    bench.send(1, instance, 1, &[nth(instance, 1)]).unwrap();
    bench.send(2, instance, 3, &[nth(instance, 3)]).unwrap();
    assert_eq!(bench.stamped_of(instance), [1]);
    let (asked, request) = bench.core.poll_request(Nanos(1_000)).unwrap();
    assert_eq!((asked, request.first, request.count), (instance, 2, 1));
    bench.send(1_001, instance, 2, &[nth(instance, 2)]).unwrap();
    assert_eq!(bench.stamped_of(instance), [1, 2, 3]);
    assert_eq!(bench.core.duplicates(), 1);
}

#[test]
fn a_new_incarnation_supersedes_the_former_one_once_it_has_opened() {
    let mut bench = Bench::new(8);
    let (old, new) = (instance(5, 1), instance(5, 2));
    bench.send(0, old, 1, &[nth(old, 1)]).unwrap();
    bench.send(1, new, 2, &[nth(new, 2)]).unwrap();
    bench.send(2, old, 2, &[nth(old, 2)]).unwrap();
    assert_eq!(bench.stamped_of(old), [1, 2], "the new incarnation has not opened yet");
    bench.send(3, new, 1, &[nth(new, 1)]).unwrap();
    bench.send(4, old, 3, &[nth(old, 3)]).unwrap();
    assert_eq!(bench.stamped_of(old), [1, 2]);
    assert_eq!(bench.stamped_of(new), [1, 2]);
    assert_eq!(bench.core.counters().rejected_packets, 1);
}

#[test]
fn an_unknown_gateway_is_refused() {
    let mut bench = Bench::new(8);
    let unknown = instance(9, 1);
    bench.send(0, unknown, 1, &[nth(unknown, 1)]).unwrap();
    assert_eq!(bench.stamped_of(unknown), [0u64; 0]);
    assert_eq!(bench.core.counters().rejected_packets, 1);
}

#[test]
fn a_violation_of_the_protocol_closes_the_instance_and_no_other() {
    type Violation = (&'static str, fn(GatewayInstance) -> Vec<u8>);
    let violations: [Violation; 4] = [
        ("gateways may not send Tick", |instance| command(instance, 2, &Tick {})),
        ("another gateway", |instance| nth(GatewayInstance { gateway: NodeId(6), ..instance }, 2)),
        ("another gateway, incarnation or number", |instance| nth(instance, 3)),
        ("must be the first command", |instance| {
            command(instance, 2, &GatewayOpen { version: 1, reserved: [0; 4] })
        }),
    ];
    for (expected, violation) in violations {
        let mut bench = Bench::new(8);
        let (bad, good) = (instance(5, 1), instance(6, 1));
        bench.send(0, bad, 1, &[nth(bad, 1)]).unwrap();
        let error = bench.send(1, bad, 2, &[violation(bad)]).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        bench.send(2, bad, 2, &[nth(bad, 2)]).unwrap();
        bench.send(3, good, 1, &[nth(good, 1)]).unwrap();
        assert_eq!(bench.stamped_of(bad), [1]);
        assert_eq!(bench.stamped_of(good), [1]);
        assert_eq!(bench.core.counters().closed_instances, 1);
    }
}

#[test]
fn a_damaged_command_is_requested_again() {
    let mut bench = Bench::new(8);
    let instance = instance(5, 1);
    bench.send(0, instance, 1, &[nth(instance, 1)]).unwrap();
    let mut damaged = nth(instance, 2);
    damaged[60] ^= 1;
    bench.send(1, instance, 2, &[damaged, nth(instance, 3)]).unwrap();
    bench.send(2, instance, 4, &[nth(instance, 4)]).unwrap();
    assert_eq!(bench.core.counters().damaged_packets, 1);
    assert!(bench.core.poll_request(Nanos(1_000)).is_some());
    bench.send(1_001, instance, 2, &[nth(instance, 2), nth(instance, 3)]).unwrap();
    assert_eq!(bench.stamped_of(instance), [1, 2, 3, 4]);
}

#[test]
fn stamps_never_go_back_over_epochs_either() {
    let mut bench = Bench::new(8);
    let instance = instance(5, 1);
    bench.send(5_000, instance, 1, &[nth(instance, 1)]).unwrap();
    bench.send(4_000, instance, 2, &[nth(instance, 2)]).unwrap();
    bench.begin_next_epoch();
    bench.send(3_000, instance, 3, &[nth(instance, 3)]).unwrap();
    let log = &mut bench.log;
    bench.core.stamp_command(Nanos(6_000), &Tick {}, &mut |frame| log.push(frame.to_vec()));
    let times: Vec<u64> =
        bench.log.iter().map(|f| { Frame::read(f).unwrap().header().timestamp }.0).collect();
    assert_eq!(times, [5_000, 5_000, 5_000, 6_000]);
    assert_eq!(bench.core.position().epoch, Epoch(2));
}

proptest! {
    #[test]
    fn every_command_is_stamped_once_and_in_order(
        arrivals in prop::collection::vec((0u16..2, 1u64..30, 1u64..6), 1..200), window in prop_oneof![Just(0usize), Just(4), Just(32)],
    ) {
        let mut bench = Bench::new(window);
        let mut now = 0;
        for (which, first, count) in arrivals {
            now += 50;
            let instance = instance(5 + which, 1);
            let frames: Vec<_> = (first..(first + count).min(31)).map(|number| nth(instance, number)).collect();
            bench.send(now, instance, first, &frames).unwrap();
        }
        // The network recovers: every request is answered.
        for _ in 0..1_000 {
            now += 1_000;
            while let Some((instance, request)) = bench.core.poll_request(Nanos(now)) {
                let end = request.first + u64::from(request.count);
                let frames: Vec<_> = (request.first..end).map(|number| nth(instance, number)).collect();
                bench.send(now, instance, request.first, &frames).unwrap();
            }
        }
        for gateway in [5, 6] {
            let numbers = bench.stamped_of(instance(gateway, 1));
            let expected: Vec<u64> = (1..=numbers.len() as u64).collect();
            prop_assert_eq!(numbers, expected);
        }
        prop_assert!(bench.core.poll_request(Nanos(now + 10_000)).is_none(), "nothing is missing any more");
    }
}

#[test]
fn gateways_whose_commands_wait_share_the_room() {
    let mut bench = Bench::new(64);
    for (gateway, commands) in [(5, 40), (6, 12)] {
        let frames: Vec<_> = (1..=commands).map(|number| nth(instance(gateway, 1), number)).collect();
        let bytes = packet(1, &frames);
        let packet = Packet::parse(&bytes).unwrap();
        bench.core.handle_packet(Nanos(1), instance(gateway, 1), &packet, 0, &mut |_| panic!()).unwrap();
    }
    let mut drain = |room| {
        let mut stamped = [0; 2];
        let mut count =
            |frame: &[u8]| stamped[usize::from({ Frame::read(frame).unwrap().header().source }.0) - 5] += 1;
        bench.core.drain(Nanos(2), room, &mut count).unwrap();
        stamped
    };
    assert_eq!([drain(20), drain(20), drain(20), drain(20)], [[10, 10], [18, 2], [12, 0], [0, 0]]);
}

#[test]
fn waiting_commands_of_an_incarnation_never_follow_the_opening_of_the_next() {
    for room in 1..50 {
        let mut bench = Bench::new(64);
        for (instance, commands) in [(instance(5, 1), 40), (instance(5, 2), 3)] {
            let frames: Vec<_> = (1..=commands).map(|number| nth(instance, number)).collect();
            let bytes = packet(1, &frames);
            // Only the first incarnation opens at once.
            let room = usize::from(instance.incarnation.0 == 1);
            bench
                .core
                .handle_packet(Nanos(1), instance, &Packet::parse(&bytes).unwrap(), room, &mut |_| {})
                .unwrap();
        }
        let mut incarnations = Vec::new();
        let mut note =
            |frame: &[u8]| incarnations.push({ Frame::read(frame).unwrap().header().incarnation }.0);
        while bench.core.drain(Nanos(2), room, &mut note).unwrap() > 0 {}
        assert!(
            incarnations.is_sorted() && incarnations.ends_with(&[1, 2, 2, 2]),
            "room {room}: {incarnations:?}"
        );
    }
}

#[test]
fn a_closed_cluster_stops_the_time_and_fences_earlier_incarnations_until_its_own_opening() {
    let (old, new) = (instance(5, 1), instance(5, 2));
    let mut bench = Bench::new(16);
    bench.send(100, old, 1, &[nth(old, 1)]).unwrap();
    let first = Frame::read(&bench.log[0]).unwrap();
    let (parent, mut state) = (first.position(), StreamState::default());
    state.apply_frame(&first);
    let closure = cluster::Closure {
        reason: cluster::ClosureReason::LossAccepted,
        epoch: Epoch(2),
        after: parent.seq,
        since: Nanos(100),
    };
    state.close(closure);
    let stamper = Stamper::new(NodeId(2), Epoch(2), parent, Nanos(100));
    bench.core = CommandSequencer::new(
        &exchange_schema::ExchangeSchema,
        stamper,
        [NodeId(5)],
        &state,
        GapConfig::default(),
    );
    bench.core.set_time_limit(Nanos(500));

    bench.send(600, old, 2, &[nth(old, 2)]).unwrap();
    bench.send(700, new, 1, &[nth(new, 1), nth(new, 2)]).unwrap();
    assert_eq!((bench.stamped_of(old), bench.stamped_of(new)), (vec![1], vec![1, 2]));
    assert_eq!((bench.core.last_time(), bench.core.time_limit()), (Nanos(100), Nanos(u64::MAX)));

    let mut open = |number, epoch| {
        let command =
            cluster::Closure { epoch, ..closure }.opening(wire::operators::OperatorAction::default());
        bench.core.stamp_operator_command(
            Nanos(800),
            &cluster::OperatorCommand { number, command },
            &mut |_| {},
        );
        (bench.core.is_closed(), bench.core.last_time())
    };
    assert_eq!(open(1, Epoch(1)), (true, Nanos(100)), "the opening of an earlier closure was resent");
    assert_eq!(open(2, Epoch(2)), (false, Nanos(499)), "the missed step of the calendar comes next");
}
