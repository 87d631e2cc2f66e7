//! Differential test of the ledger: engine and naive model execute the same requests, and have the same events, balances and holds.

use exchange::{EventSink, Exchange, Limits};
use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::naive::Fault;
use test_exchange::pair::{Coverage, Draw, Generator, NUMBERS, Pair, Step, WORLD, shortest};
use test_exchange::support;
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::Frame;

/// So few ids are remembered that requests are forgotten all the time, and so few places exist that they run out.
const TIGHT: Limits = Limits { names: 8, resting_orders: 4, ..WORLD };

/// The whole state is compared after this many commands.
const COMPARED_EVERY: usize = 100;

fn generator() -> Generator {
    Generator::new().for_ledger()
}

/// A run from a seed. Its steps are kept if `steps` is given.
fn run(
    limits: Limits,
    fault: Option<Fault>,
    seed: u64,
    commands: usize,
    mut steps: Option<&mut Vec<Step>>,
) -> Result<Coverage, String> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = Pair::new(limits, fault);
    let mut apply = |pair: &mut Pair, step: Step| {
        if let Some(steps) = &mut steps {
            steps.push(step);
        }
        pair.apply(step.source, step.incarnation, &step.command)
    };
    for command in generator().prologue() {
        let now = pair.venue.log.now;
        apply(&mut pair, Step { now, source: GATEWAY, incarnation: INCARNATION, command })?;
    }
    let mut generator = generator();
    for at in 0..commands {
        // Timeouts are whole seconds.
        if random.random_range(0..40) == 0 {
            pair.venue.log.now.0 += random.random_range(0..600_000_000);
        }
        let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
        let verdict = apply(&mut pair, step);
        let compared = at % COMPARED_EVERY == 0 || at + 1 == commands;
        verdict
            .and_then(|()| if compared { pair.compare() } else { Ok(()) })
            .map_err(|why| format!("seed {seed}, command {at}: {why}"))?;
    }
    Ok(pair.coverage)
}

/// A run that must not fail. If it does, the message has a short sequence that fails too.
fn agreed(limits: Limits, seed: u64, commands: usize) -> Coverage {
    run(limits, None, seed, commands, None).unwrap_or_else(|why| {
        let mut steps = Vec::new();
        let _ = run(limits, None, seed, commands, Some(&mut steps));
        panic!("{why}\n{}", shortest(limits, None, steps))
    })
}

/// What must occur in the long runs.
const OUTCOMES: [&str; 59] = [
    "AccountOpened",
    "MoneyTransferred",
    "LegPosted",
    "TransferRepeated",
    "AccountStatusChanged",
    "hold ended: Post",
    "hold ended: Void",
    "hold ended: Expire",
    "request 0x30: OutOfRange",
    "request 0x30: AlreadyDefined",
    "request 0x30 again: AlreadyDefined",
    "request 0x31: NotLoggedOn",
    "request 0x31: UnknownParticipant",
    "request 0x31: OutOfRange",
    "request 0x31: UnknownCurrency",
    "request 0x31: UnknownAccount",
    "request 0x31: AccountNotPermitted",
    "request 0x31: AccountStatus",
    "request 0x31: Unbalanced",
    "request 0x31: InsufficientFunds",
    "request 0x31 again: InsufficientFunds",
    "request 0x31 again: IdReused",
    "request 0x31: ParticipantStopped",
    "request 0x31: NotVerified",
    "request 0x31: DropCopyOnly",
    "request 0x32: OutOfRange",
    "request 0x32: UnknownHold",
    "request 0x33: OutOfRange",
    "request 0x33: UnknownCurrency",
    "request 0x33: UnknownAccount",
    "request 0x33: AccountNotPermitted",
    "request 0x33: AccountStatus",
    "request 0x33: Unbalanced",
    "request 0x33: InsufficientFunds",
    "command 0x56: UnknownAccount",
    "command 0x56: AccountInUse",
    "command 0x56: AccountStatus",
    "MoneySent",
    "SentResolved",
    "request 0x34: OutOfRange",
    "request 0x34: UnknownCurrency",
    "request 0x34: UnknownAccount",
    "request 0x34: AccountNotPermitted",
    "request 0x34: AccountStatus",
    "request 0x34: Unbalanced",
    "request 0x34: InsufficientFunds",
    "request 0x34: ParticipantStopped",
    "request 0x35: OutOfRange",
    "request 0x35: UnknownHold",
    "request 0x35: AccountNotPermitted",
    "request 0x35: UnknownParticipant",
    "AccountMoved",
    "request 0x31: AccountMoved",
    "request 0x31 again: AccountMoved",
    "command 0x58: UnknownAccount",
    "command 0x58: NotPermitted",
    "command 0x58: AccountStatus",
    "command 0x58: InsufficientFunds",
    "command 0x58: AccountNotPermitted",
];

/// What occurs only where ids are forgotten and places run out.
const TIGHT_OUTCOMES: [&str; 5] = [
    "request 0x30: BookFull",
    "request 0x31: IdUnchecked",
    "request 0x31 again: DuplicateClOrdId",
    "request 0x31: BookFull",
    "request 0x33: IdUnchecked",
];

fn missing(coverage: &Coverage, outcomes: &[&'static str]) -> Vec<&'static str> {
    outcomes.iter().copied().filter(|outcome| coverage.count(outcome) == 0).collect()
}

/// With LOCKSTEP_MODEL_COMMANDS set, runs are as long as it says.
fn commands() -> usize {
    match std::env::var("LOCKSTEP_MODEL_COMMANDS") {
        Ok(count) => count.parse().expect("LOCKSTEP_MODEL_COMMANDS is a number of commands"),
        Err(_) => 60_000,
    }
}

#[test]
fn requests_to_the_ledger_give_the_models_events_and_balances() {
    let mut coverage = agreed(WORLD, 31, commands());
    // A run can miss the rarest outcomes, and every change to the generator changes which run does.
    for seed in 33..36 {
        if [&OUTCOMES[..], &BATCH_OUTCOMES].iter().any(|outcomes| !missing(&coverage, outcomes).is_empty()) {
            coverage.merge(&agreed(WORLD, seed, commands()));
        }
    }
    assert_eq!(missing(&coverage, &OUTCOMES), [""; 0], "{coverage}");
    assert_eq!(missing(&coverage, &BATCH_OUTCOMES), [""; 0], "{coverage}");
}

/// What must occur in batches.
const BATCH_OUTCOMES: [&str; 14] = [
    "operation of a chain",
    "operation of a key",
    "operation of a repair",
    "compact event",
    "detail: LinkedFailed",
    "detail: InvalidChain",
    "detail: UpperBound",
    "detail: NoCreditRight",
    "detail: SetByOperator",
    "detail: TransitAccount",
    "detail: ReservedName",
    "detail: LinkChanged",
    "detail: KeyNotPermitted",
    "detail: OverQuota",
];

#[test]
fn a_ledger_that_forgets_gives_the_models_events_and_balances() {
    let coverage = agreed(TIGHT, 32, commands());
    assert_eq!(missing(&coverage, &TIGHT_OUTCOMES), [""; 0], "{coverage}");
}

#[test]
fn the_comparison_finds_every_fault_of_the_models_ledger() {
    let unnoticed: Vec<Fault> = Fault::LEDGER
        .into_iter()
        .filter(|fault| (7..20).all(|seed| run(WORLD, Some(*fault), seed, 20_000, None).is_ok()))
        .collect();
    assert_eq!(unnoticed, []);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_short_sequence_gives_the_models_events_and_balances(
        draws in prop::collection::vec(prop::array::uniform28(any::<u16>()), 1..150),
        tight in any::<bool>(),
    ) {
        const { assert!(NUMBERS == 28) };
        let mut pair = Pair::new(if tight { TIGHT } else { WORLD }, None);
        for command in generator().prologue() {
            pair.apply(GATEWAY, INCARNATION, &command).map_err(TestCaseError::fail)?;
        }
        let mut generator = generator();
        for draw in draws {
            generator.step(&mut pair, Draw::new(draw)).map_err(TestCaseError::fail)?;
            pair.compare().map_err(TestCaseError::fail)?;
        }
    }
}

#[test]
fn a_restored_ledger_continues_like_the_original() {
    let mut steps = Vec::new();
    run(TIGHT, None, 33, 6_000, Some(&mut steps)).expect("engine and model agree");
    let mut log = support::Log::new();
    let mut sinks = [EventSink::with_capacity(64), EventSink::with_capacity(64)];
    let [mut first, mut other] = [(); 2].map(|()| Exchange::new(TIGHT).expect("small"));
    let mut held = 0;
    for (at, step) in steps.iter().enumerate() {
        log.now = step.now;
        let bytes = step.command.stamp(&mut log, step.source, step.incarnation);
        let frame = Frame::read(&bytes).expect("just stamped");
        for (exchange, sink) in [&mut first, &mut other].into_iter().zip(&mut sinks) {
            test_exchange::support::execute(exchange, &frame, sink);
        }
        assert!(sinks[0].iter().eq(sinks[1].iter()), "step {at}");
        if at % 50 == 0 {
            let mut written = Vec::new();
            first.snapshot(&mut written).expect("a vector takes everything");
            other =
                Exchange::new(TIGHT).expect("small").restore(&mut written.as_slice()).expect("just written");
            assert_eq!(other.digest(), first.digest(), "step {at}");
            held = held.max(other.holds().count());
        }
    }
    assert!(held > 3, "the snapshots held something: {held} holds at most");
}
