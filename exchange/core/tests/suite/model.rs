//! Differential test: engine and naive model execute the same commands, and have the same events, books, stops, balances and
//! positions.

use exchange::Limits;
use exchange_messages::command::{
    AssignSession, CreateCustomer, OpenAccountFor, SetMaxOrderAge, TransferMoney, VoidHold,
};
use exchange_messages::customers::FIRST_CREATED;
use exchange_messages::keys::{Scopes, TokenHash};
use exchange_messages::terms::{TransferMode, Verification};
use exchange_messages::{ParticipantId, ParticipantName};
use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::naive::Fault;
use test_exchange::pair::{Coverage, Draw, Generator, NUMBERS, OwnedCommand, Pair, Step, WORLD, shortest};
use test_exchange::support::{GATEWAY, INCARNATION, account_name, act, cl_ord_id, open_account, transfer};
use wire::command::{AuditNote, RulesVersion};
use wire::operators::ClusterRequest;
use wire::{Nanos, Rules, SessionId};

/// Limits that are reached all the time.
const TIGHT: Limits = Limits { resting_orders: 14, names: 140, holdings: 12, trades: 5, ..WORLD };

/// Events are always compared; the whole state after this many commands.
const COMPARED_EVERY: usize = 200;

/// Which rules a run activates, and after how many commands.
#[derive(Clone, Copy)]
struct Under {
    rules: Rules,
    from: usize,
}

const RULES_1: Under = Under { rules: Rules(1), from: usize::MAX };
const RULES_2: Under = Under { rules: Rules(2), from: 0 };
const RULES_3: Under = Under { rules: Rules(3), from: 0 };
const LATEST: Under = Under { rules: exchange::RULES, from: 0 };
/// The state of rules 1 continues under rules 2.
const FROM_1_TO_2: Under = Under { rules: Rules(2), from: 20_000 };

impl Under {
    /// The command that activates the rules, if it is due now.
    fn activated(self, at: usize) -> Option<OwnedCommand> {
        (at == self.from).then(|| RulesVersion { rules: self.rules, reserved: [0; 4] }.into())
    }
}

fn world(limits: Limits, fault: Option<Fault>) -> Result<Pair, String> {
    let mut pair = Pair::new(limits, fault);
    for command in Generator::under(Rules(1)).prologue() {
        pair.apply(GATEWAY, INCARNATION, &command)?;
    }
    Ok(pair)
}

/// A run from a seed.
fn run(
    limits: Limits,
    fault: Option<Fault>,
    under: Under,
    seed: u64,
    commands: usize,
) -> Result<Coverage, String> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = world(limits, fault)?;
    let mut generator = Generator::under(Rules(1));
    for at in 0..commands {
        if let Some(command) = under.activated(at) {
            pair.apply(GATEWAY, INCARNATION, &command)?;
            generator.go_on_under(under.rules);
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        let compared = at % COMPARED_EVERY == 0 || at + 1 == commands;
        let verdict = generator.step(&mut pair, draw);
        verdict
            .and_then(|()| if compared { pair.compare() } else { Ok(()) })
            .map_err(|why| format!("seed {seed}, command {at}: {why}"))?;
        if at % 5_000_000 == 4_999_999 {
            progress(seed, at + 1);
        }
    }
    Ok(pair.coverage)
}

/// A run that must not fail. If it does, the message contains its seed and a short sequence that fails too.
fn agreed(limits: Limits, under: Under, seed: u64, commands: usize) -> Coverage {
    run(limits, None, under, seed, commands)
        .unwrap_or_else(|why| panic!("{why}\n{}", explain(limits, under, seed, commands)))
}

/// Repeats the run, keeps its commands, and searches for a shorter sequence that fails.
fn explain(limits: Limits, under: Under, seed: u64, commands: usize) -> String {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = Pair::new(limits, None);
    let mut generator = Generator::under(Rules(1));
    let mut steps: Vec<Step> = Vec::new();
    for command in generator.prologue() {
        let step = Step { now: pair.venue.log.now, source: GATEWAY, incarnation: INCARNATION, command };
        steps.push(step);
        if let Err(why) = pair.apply(step.source, step.incarnation, &step.command) {
            return why;
        }
    }
    for at in 0..commands.min(400_000) {
        if let Some(command) = under.activated(at) {
            let step = Step { now: pair.venue.log.now, source: GATEWAY, incarnation: INCARNATION, command };
            steps.push(step);
            if let Err(why) = pair.apply(step.source, step.incarnation, &step.command) {
                return why;
            }
            generator.go_on_under(under.rules);
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        let step = generator.draw(&mut pair, draw);
        steps.push(step);
        let verdict = pair.apply(step.source, step.incarnation, &step.command);
        if verdict.is_err() || (at % COMPARED_EVERY == 0 && pair.compare().is_err()) {
            break;
        }
    }
    shortest(limits, None, steps)
}

#[expect(clippy::print_stderr, reason = "a run of an hour says that it goes on")]
fn progress(seed: u64, commands: usize) {
    eprintln!("seed {seed}: {commands} commands, engine and model agree");
}

/// With LOCKSTEP_MODEL_SHOW set, prints how often everything occurred.
#[expect(clippy::print_stderr, reason = "the environment variable asks for it")]
pub(crate) fn show(coverage: &Coverage) {
    if std::env::var_os("LOCKSTEP_MODEL_SHOW").is_some() {
        eprintln!("{coverage}");
    }
}

/// The number of commands of all long runs together.
pub(crate) fn commands() -> usize {
    match std::env::var("LOCKSTEP_MODEL_COMMANDS") {
        Ok(count) => count.parse().expect("LOCKSTEP_MODEL_COMMANDS is a number of commands"),
        Err(_) => 1_000_000,
    }
}

/// LOCKSTEP_MODEL_SEED changes the seeds of all long runs.
pub(crate) fn other_seed() -> u64 {
    match std::env::var("LOCKSTEP_MODEL_SEED") {
        Ok(seed) => seed.parse().expect("LOCKSTEP_MODEL_SEED is a number"),
        Err(_) => 0,
    }
}

fn draws(longest: usize) -> impl Strategy<Value = Vec<[u16; NUMBERS]>> {
    prop::collection::vec(prop::array::uniform28(any::<u16>()), 1..longest)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_short_sequence_gives_the_models_events_and_books(draws in draws(150), tight in any::<bool>(), latest in 2..=exchange::RULES.0, from in 0_usize..250) {
        let mut pair = world(if tight { TIGHT } else { WORLD }, None).map_err(TestCaseError::fail)?;
        let mut generator = Generator::under(Rules(1));
        let under = Under { rules: Rules(latest), from: from.saturating_sub(75) };
        for (at, draw) in draws.into_iter().enumerate() {
            if let Some(command) = under.activated(at) {
                pair.apply(GATEWAY, INCARNATION, &command).map_err(TestCaseError::fail)?;
                generator.go_on_under(under.rules);
            }
            generator.step(&mut pair, Draw::new(draw)).map_err(TestCaseError::fail)?;
            pair.compare().map_err(TestCaseError::fail)?;
        }
    }
}

/// Two of these run in parallel on two cores.
fn long_run(under: Under, seeds: [u64; 2]) -> Coverage {
    let mut coverage = Coverage::default();
    for seed in seeds {
        coverage.merge(&agreed(WORLD, under, seed + other_seed(), commands() / 5));
    }
    coverage
}

#[test]
fn a_million_commands_give_the_models_events_and_books_from_rules_1_to_2() {
    let coverage = long_run(FROM_1_TO_2, [20_120_621, 1]);
    assert_eq!(coverage.missing(), [""; 0], "everything that can happen did:\n{coverage}");
    show(&coverage);
}

#[test]
fn a_million_commands_give_the_models_events_and_books_under_rules_1() {
    let coverage = long_run(RULES_1, [20_120_622, 2]);
    assert_eq!(coverage.missing(), [""; 0], "everything that can happen did:\n{coverage}");
    show(&coverage);
}

/// A shorter run with the commands that long runs leave out.
fn run_with_customers(seed: u64) -> Coverage {
    let (mut random, mut generator) = (SmallRng::seed_from_u64(seed), Generator::new().with_customers());
    let mut pair = Pair::new(WORLD, None);
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
    }
    for at in 1..=40_000 {
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        let verdict = generator.step(&mut pair, draw);
        let verdict = verdict.and_then(|()| if at % 2_000 == 0 { pair.compare() } else { Ok(()) });
        verdict.unwrap_or_else(|why| panic!("seed {seed}, command {at}: {why}"));
    }
    pair.coverage
}

/// The commands of rules 8 in a script, because random customers rarely get as far as placing a hold.
fn run_of_rules_8() -> Coverage {
    let (session, participant, act) = (SessionId(4), ParticipantId(FIRST_CREATED), act());
    let (account, verification) = (account_name("anna"), Verification::Verified);
    let (name, scopes, token) = (ParticipantName::default(), Scopes::ALL, TokenHash::NONE);
    let hold = |id, to| TransferMoney { mode: TransferMode::Hold, ..transfer(session, id, "anna", to, 1) };
    let script: [OwnedCommand; 8] = [
        OwnedCommand::extra(&CreateCustomer {
            name,
            account,
            verification,
            scopes,
            expires: Nanos(0),
            token,
            act,
        }),
        AssignSession { session, participant }.into(),
        transfer(SessionId(1), "funds", "1", "anna", 10).into(),
        open_account(session, "anna ", "deceptive").into(),
        open_account(session, "clearing-x", "reserved").into(),
        OwnedCommand::extra(&OpenAccountFor { participant, account: account_name("clearing-x"), act }),
        hold("ordinary", "1").into(),
        hold("pay-out", "clearing-x").into(),
    ];
    let voids = ["pay-out", "ordinary", "ordinary"]
        .map(|id| OwnedCommand::extra(&VoidHold { account, hold: cl_ord_id(id), act }));
    let mut pair = Pair::new(WORLD, None);
    for command in Generator::new().prologue().into_iter().chain(script).chain(voids) {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
    }
    let note = AuditNote { request: ClusterRequest::Drain, subject: act.why, accepted: Nanos(1), act };
    pair.apply(wire::OPERATORS, INCARNATION, &OwnedCommand::extra(&note)).expect("engine and model agree");
    pair.compare().expect("engine and model agree");
    let open: Vec<_> = pair.venue.replica.machine().holds().map(|hold| hold.id).collect();
    assert_eq!(open, [cl_ord_id("pay-out")]);
    pair.coverage
}

/// A run in which every fourth command is older than the limit.
fn run_with_old_orders(seed: u64) -> Coverage {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut pair = world(WORLD, None).expect("engine and model agree");
    let mut generator = Generator::under(Rules(1));
    pair.venue.log.now = Nanos(3_600 * Nanos::SECOND.0);
    let limit = OwnedCommand::extra(&SetMaxOrderAge { limit: Nanos::SECOND });
    for command in [limit, RulesVersion { rules: exchange::RULES, reserved: [0; 4] }.into(), limit] {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
    }
    generator.go_on_under(exchange::RULES);
    for at in 0..20_000 {
        let age = Nanos::from_millis(if at % 4 == 0 { 1_010 } else { 990 });
        let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
        pair.apply_aged(&step, age).unwrap_or_else(|why| panic!("seed {seed}, command {at}: {why}"));
    }
    pair.compare().expect("engine and model agree");
    pair.coverage
}

#[test]
fn every_kind_of_command_gives_the_models_events_and_books() {
    let mut coverage = long_run(Under { from: 5_000, ..LATEST }, [20_261_226, 3]);
    coverage.merge(&run_with_customers(4 + other_seed()));
    coverage.merge(&run_of_rules_8());
    coverage.merge(&crate::contracts_model::agreed(6 + other_seed(), 10_000));
    coverage.merge(&run_with_old_orders(5 + other_seed()));
    assert_eq!(coverage.missing_commands(), [""; 0], "the generator and the model know all of `wire`");
    for what in [
        "volatility interruption",
        "random end",
        "price monitoring extension",
        "market order extension",
        "end of the call",
        "filled with rebate",
        "filled with base asset",
        "filled with opened account",
        "order from an agent",
    ] {
        assert!(coverage.count(what) > 20, "{what}\n{coverage}");
    }
    show(&coverage);
}

#[test]
fn the_comparison_finds_every_fault_of_the_model_in_prices_markets_and_keys() {
    // Without a fault these runs agree, so a difference is that of the fault.
    for seed in 7..10 {
        agreed(WORLD, LATEST, seed, 40_000);
    }
    let is_unnoticed =
        |fault: &Fault| (7..10).all(|seed| run(WORLD, Some(*fault), LATEST, seed, 40_000).is_ok());
    let unnoticed: Vec<Fault> =
        Fault::PRICES.into_iter().chain(Fault::MARKETS).filter(is_unnoticed).collect();
    assert_eq!(unnoticed, []);
}

#[test]
fn a_full_exchange_gives_the_models_events_and_books_under_rules_2() {
    let coverage = agreed(TIGHT, RULES_2, 77 + other_seed(), commands() / 5);
    assert!(coverage.count("new order: BookFull") > 1_000, "{coverage}");
    assert!(coverage.count("Replace: BookFull") > 10, "{coverage}");
}

#[test]
fn client_order_ids_are_forgotten_like_in_the_model() {
    let coverage = agreed(TIGHT, LATEST, 78 + other_seed(), commands() / 5);
    for what in [
        "new order: DuplicateClOrdId",
        "new order: IdUnchecked",
        "new order: OpenOrdersLimit",
        "Replace: IdUnchecked",
        "Cancel: TooLate",
        "Cancel: DuplicateClOrdId",
        "status: TooLate",
        "status: IdUnchecked",
    ] {
        assert!(coverage.count(what) > 2, "{what}\n{coverage}");
    }
    show(&coverage);
}

#[test]
fn the_smallest_exchanges_agree_with_the_model_too() {
    for names in 1..=20 {
        for resting_orders in [1, 4, 30] {
            agreed(Limits { names, resting_orders, ..TIGHT }, LATEST, u64::from(names), 1_000);
        }
    }
}

#[test]
fn raised_limits_give_the_models_events_and_balances() {
    for (limits, seed) in [(TIGHT, 79), (WORLD, 80)] {
        let mut random = SmallRng::seed_from_u64(seed + other_seed());
        let mut pair = world(limits, None).expect("engine and model agree");
        pair.apply(GATEWAY, INCARNATION, &LATEST.activated(0).expect("it is due")).expect("they agree");
        let mut generator = Generator::under(LATEST.rules).for_limits();
        for at in 0..30_000 {
            let draw = Draw::new(std::array::from_fn(|_| random.random()));
            generator.step(&mut pair, draw).unwrap_or_else(|why| panic!("command {at}: {why}"));
            if at % COMPARED_EVERY == 0 {
                pair.compare().unwrap_or_else(|why| panic!("command {at}: {why}"));
            }
        }
        let raised = *pair.model.limits();
        assert_eq!(pair.venue.replica.machine().limits().deciding(), raised.deciding());
        assert!(raised.names > limits.names + 50 && raised.trades > limits.trades + 50, "{raised:?}");
        assert!(pair.coverage.count("command 0x57: OutOfRange") > 10);
    }
}

#[test]
fn the_comparison_finds_every_fault_of_the_model() {
    let world = |fault: Fault| if fault.is_of_rules_3() { (TIGHT, RULES_3) } else { (WORLD, RULES_2) };
    for seed in 7..10 {
        agreed(WORLD, RULES_2, seed, 40_000);
    }
    let is_unnoticed = |fault: &Fault| {
        let (limits, under) = world(*fault);
        (7..10).all(|seed| run(limits, Some(*fault), under, seed, 40_000).is_ok())
    };
    let unnoticed: Vec<Fault> = Fault::ALL.into_iter().filter(is_unnoticed).collect();
    assert_eq!(unnoticed, []);
}

#[test]
fn engine_and_model_agree_on_commands_that_share_frames() {
    const ROUNDS: usize = 1_000;
    const COMMANDS_PER_ROUND: usize = 20;
    let mut random = SmallRng::seed_from_u64(10);
    // The generator needs the result of each command before it draws the next, so a second pair runs ahead.
    let [mut ahead, mut pair] = [(); 2].map(|()| world(WORLD, None).unwrap());
    let mut generator = Generator::under(Rules(1));
    for pair in [&mut ahead, &mut pair] {
        pair.apply(GATEWAY, INCARNATION, &LATEST.activated(0).unwrap()).unwrap();
    }
    generator.go_on_under(LATEST.rules);
    let mut frames = 0;
    for round in 0..ROUNDS {
        let steps = [(); COMMANDS_PER_ROUND].map(|()| {
            let step = generator.draw(&mut ahead, Draw::new(std::array::from_fn(|_| random.random())));
            ahead.apply(step.source, step.incarnation, &step.command).unwrap();
            step
        });
        pair.venue.log.now = pair.venue.log.now.max(steps[0].now);
        frames += pair.apply_shared(&steps).unwrap_or_else(|why| panic!("round {round}: {why}"));
        pair.compare().unwrap_or_else(|why| panic!("round {round}: {why}"));
    }
    assert!(frames < ROUNDS * COMMANDS_PER_ROUND * 3 / 4, "{frames} frames");
}
