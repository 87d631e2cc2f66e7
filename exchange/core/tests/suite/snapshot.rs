//! A snapshot contains the whole state: an exchange that is restored from it continues like the one that wrote it.

use exchange::snapshot::SNAPSHOT_VERSION;
use exchange::{EventSink, Exchange, Limits, SnapshotError};
use exchange_messages::{Command, ExchangeFrame};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::pair::{Draw, Generator, Pair, Step, WORLD};
use test_exchange::support;
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::command::RulesVersion;
use wire::event::{self, PublishingEngine};
use wire::{Event, Frame, ReportSeq, Rules, SessionId};

/// Few client order ids are remembered.
const FORGETFUL: Limits = Limits { names: 300, resting_orders: 60, ..WORLD };

/// Frames that use every feature; the second half under rules 2.
fn frames(seed: u64, commands: usize) -> Vec<Vec<u8>> {
    frames_under(WORLD, exchange::RULES, seed, commands)
}

/// Frames that use every feature; the second half under these rules.
fn frames_under(limits: Limits, rules: Rules, seed: u64, commands: usize) -> Vec<Vec<u8>> {
    frames_of(Generator::under(Rules(1)), limits, rules, seed, commands)
}

fn frames_of(
    mut generator: Generator,
    limits: Limits,
    rules: Rules,
    seed: u64,
    commands: usize,
) -> Vec<Vec<u8>> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = Pair::new(limits, None);
    let mut log = support::Log::new();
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
    for at in 0..commands {
        if at == commands / 2 {
            let (now, command) = (pair.venue.log.now, RulesVersion { rules, reserved: [0; 4] }.into());
            take(&mut pair, Step { now, source: GATEWAY, incarnation: INCARNATION, command });
            generator.go_on_under(rules);
        }
        let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
        take(&mut pair, step);
    }
    all
}

/// The events of a frame. The outbound numbers belong to the sink, so they are cleared.
fn events_of(
    exchange: &mut Exchange,
    sink: &mut EventSink,
    bytes: &[u8],
) -> Vec<(SessionId, ReportSeq, u8, Vec<u8>)> {
    let frame = Frame::read(bytes).expect("stamped by this test");
    test_exchange::support::execute(exchange, &frame, sink);
    let events = sink.iter_mut().map(|bytes| {
        event::set_publisher(bytes, PublishingEngine::default());
        let event = Event::read(bytes).expect("spoken and sealed");
        let header = event.header();
        (header.session, header.report, header.kind, bytes[event::EVENT_HEADER_LEN..].to_vec())
    });
    events.collect()
}

fn restored(from: &mut &[u8]) -> Result<Exchange, SnapshotError> {
    Exchange::new(WORLD).expect("small").restore(from)
}

fn bytes_of(exchange: &Exchange) -> Vec<u8> {
    let mut bytes = Vec::new();
    exchange.snapshot(&mut bytes).expect("a vector takes everything");
    bytes
}

#[test]
fn a_restored_exchange_gives_the_same_events_as_the_original() {
    for rules in [exchange::RULES, Rules(2)] {
        let exchange = restored_again_and_again(WORLD, &frames_under(WORLD, rules, 11, 12_000));
        assert_eq!(exchange.names_forgotten(), None);
    }
}

#[test]
fn a_restored_exchange_forgets_client_order_ids_like_the_original() {
    let exchange = restored_again_and_again(FORGETFUL, &frames_under(FORGETFUL, Rules(3), 15, 12_000));
    assert!(exchange.names_forgotten().is_some());
    assert_eq!(bytes_of(&exchange)[8], 8);
}

#[test]
fn an_exchange_begins_with_the_limits_of_the_snapshot_under_rules_4() {
    let generator = Generator::under(Rules(1)).for_limits();
    let frames = frames_of(generator, FORGETFUL, exchange::RULES, 16, 12_000);
    let exchange = restored_again_and_again(FORGETFUL, &frames);
    assert!(exchange.limits().names > FORGETFUL.names + 10, "{:?}", exchange.limits());
    let written = bytes_of(&exchange);
    assert_eq!(u32::from(written[8]), SNAPSHOT_VERSION);
    for limits in [FORGETFUL, Limits { names: 5_000, sessions: 90, levels: 7, ..WORLD }] {
        let other =
            Exchange::new(limits).expect("small").restore(&mut written.as_slice()).expect("it has its own");
        assert_eq!(other.limits(), &Limits { levels: limits.levels, ..*exchange.limits() });
        assert_eq!(bytes_of(&other), written);
    }
}

/// Executes the frames on two exchanges, one of which is restored from a snapshot after every 50 frames.
fn restored_again_and_again(limits: Limits, frames: &[Vec<u8>]) -> Exchange {
    let mut sinks = [EventSink::with_capacity(64), EventSink::with_capacity(64)];
    let mut first = Exchange::new(limits).expect("small");
    let mut other = Exchange::new(limits).expect("small");
    let mut open = 0;
    for (at, bytes) in frames.iter().enumerate() {
        let [one, two] = &mut sinks;
        assert_eq!(events_of(&mut first, one, bytes), events_of(&mut other, two, bytes), "frame {at}");
        if at % 50 == 0 {
            let written = bytes_of(&first);
            assert_eq!(written, bytes_of(&other), "frame {at}");
            let empty = Exchange::new(limits).expect("small");
            other = empty.restore(&mut written.as_slice()).expect("just written");
            assert_eq!(other.digest(), first.digest());
            open = open.max(other.resting_orders());
        }
    }
    assert!(open > 30, "the snapshots held something: {open} orders at most");
    first
}

#[test]
fn a_restored_state_of_rules_1_changes_to_rules_2_like_the_original() {
    let log = frames_under(WORLD, Rules(2), 14, 6_000);
    let activates = |bytes: &Vec<u8>| {
        let frame = Frame::read(bytes).expect("stamped by this test");
        matches!(frame.command(), Ok(Command::RulesVersion(body)) if { body.rules } == Rules(2))
    };
    let (before, after) = log.split_at(log.iter().position(activates).expect("rules 2 are activated"));
    let mut sinks = [EventSink::with_capacity(64), EventSink::with_capacity(64)];
    let mut first = Exchange::new(WORLD).expect("small");
    let mut other = Exchange::new(WORLD).expect("small");
    for bytes in before {
        // Both sinks have the same outbound numbers, because reports refer to them.
        events_of(&mut first, &mut sinks[0], bytes);
        events_of(&mut other, &mut sinks[1], bytes);
    }
    let written = bytes_of(&first);
    assert!(written[8] <= 6, "a release that knows rules 1 alone reads this layout");
    other = restored(&mut written.as_slice()).expect("just written");
    for (at, bytes) in after.iter().enumerate() {
        let [one, two] = &mut sinks;
        assert_eq!(
            events_of(&mut first, one, bytes),
            events_of(&mut other, two, bytes),
            "frame {at} under rules 2"
        );
    }
    assert_eq!(first.digest(), other.digest());
    assert_eq!(bytes_of(&first)[8], 7);
}

#[test]
fn replay_of_the_log_gives_the_digest_of_the_state() {
    let log = frames(12, 5_000);
    let replay = || {
        let (mut exchange, mut sink) = (Exchange::new(WORLD).expect("small"), EventSink::with_capacity(64));
        for bytes in &log {
            events_of(&mut exchange, &mut sink, bytes);
        }
        exchange.digest()
    };
    assert_eq!(replay(), replay());
    let (mut exchange, mut sink) = (Exchange::new(WORLD).expect("small"), EventSink::with_capacity(64));
    let mut digests = std::collections::BTreeSet::new();
    for bytes in log.iter().take(500) {
        events_of(&mut exchange, &mut sink, bytes);
        digests.insert(exchange.digest());
    }
    assert!(digests.len() > 300, "what changes the state changes the digest: {}", digests.len());
}

#[test]
fn invalid_snapshots_are_refused_without_a_panic() {
    let (mut exchange, mut sink) = (Exchange::new(WORLD).expect("small"), EventSink::with_capacity(64));
    for bytes in frames(13, 400) {
        events_of(&mut exchange, &mut sink, &bytes);
    }
    let written = bytes_of(&exchange);
    assert!(matches!(restored(&mut &b"LOCKSTEPer than ever: this is nothing of that kind, is it? It goes on and on and on, for a hundred bytes and more"[..]), Err(SnapshotError::Version { .. } | SnapshotError::Io(_) | SnapshotError::Record { .. })));
    assert!(matches!(restored(&mut &[0; 200][..]), Err(SnapshotError::Foreign)));
    for short in (0..written.len()).step_by(97) {
        assert!(restored(&mut &written[..short]).is_err(), "{short} bytes of {}", written.len());
    }
    let mut version = written.clone();
    let unknown = SNAPSHOT_VERSION + 1;
    version[8] = u8::try_from(unknown).expect("small");
    assert!(
        matches!(restored(&mut version.as_slice()), Err(SnapshotError::Version { found }) if found == unknown)
    );
}
