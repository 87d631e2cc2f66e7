//! Differential test of contracts. The pair also checks their invariants after every command.

use exchange::Limits;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::naive::Fault;
use test_exchange::pair::{Coverage, Draw, Generator, Pair, Step, WITH_CONTRACTS};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::Rules;
use wire::command::RulesVersion;

/// Limits that are reached all the time.
const TIGHT: Limits =
    Limits { instruments: 9, resting_orders: 30, names: 300, holdings: 20, trades: 5, ..WITH_CONTRACTS };

/// A run begins under rules 9, which reject contracts, and activates the latest rules after this many commands.
const UPGRADE_AT: usize = 300;
/// The whole state is compared after this many commands, and the engine continues from its snapshot.
const RESTORED_EVERY: usize = 97;

/// Runs from this seed on have events, results that wait, and drafts.
const WITH_QUESTIONS: u64 = 1 << 40;

/// What such runs must show. The short run needs only the first few.
const COVERED_WITH_QUESTIONS: [&str; 18] = [
    "contract result announced by warden",
    "contract result announced by exchange",
    "contract result held",
    "contract settling by exchange",
    "contract void and settled",
    "command 0x7d: Unbalanced",
    "command 0x6d: UnknownOrder",
    "command 0x6d: OutOfRange",
    "command 0x6c: UnknownOrder",
    "command 0x6e: TooLate",
    "command 0x6f: OutOfRange",
    "command 0x6f: TooLate",
    "command 0x7b: DuplicateClOrdId",
    "command 0x7b: UnknownInstrument",
    "command 0x7b: TooLate",
    "command 0x7b: OrderMismatch",
    "command 0x7d: DuplicateClOrdId",
    "command 0x7d: UnknownInstrument",
];

/// What a million commands must show. The short run needs only the first few.
const COVERED: [&str; 40] = [
    "contract ended by warden",
    "contract ended by exchange",
    "contract settled by exchange",
    "contract removed by exchange",
    "contract in a used slot",
    "contract slice used up",
    "contract position shrank",
    "contract fill of a Market order",
    "contract fill that closes",
    "contract fill that changes sides",
    "contract fill with an uneven cost",
    "contract fill with a rebate",
    "contract replace",
    "contract cancel, SelfTrade",
    "contract order, UnsupportedOrder",
    "contract order, InsufficientShares",
    "contract order, InsufficientFunds",
    "contract order, PriceTooLarge",
    "contract fill of an opened account",
    "contract settlement of an opened account",
    "contract settlement without a session",
    "contract settlement copied",
    "contract cancel, MassCancel",
    "contract order, NotInThisPhase",
    "contract order, UnknownInstrument",
    "contract order, WouldTake",
    "contract order, OrderValueLimit",
    "contract order, PositionLimit",
    "contract order, NotPermitted",
    "contract Replace, InsufficientShares",
    "contract Replace, OrderMismatch",
    "command 0x4c: UnsupportedOrder",
    "command 0x7b: UnknownCurrency",
    "command 0x7b: AlreadyDefined",
    "command 0x7b: BookFull",
    "command 0x7b: InstrumentRefused",
    "command 0x7c: TooLate",
    "command 0x7d: MarketNotClosed",
    "command 0x7d: OutOfRange",
    "command 0x7d: AlreadyDefined",
];

/// A run from a seed.
fn run(limits: Limits, fault: Option<Fault>, seed: u64, commands: usize) -> Result<Coverage, String> {
    let (mut random, mut pair) = (SmallRng::seed_from_u64(seed), Pair::new(limits, fault));
    // Customers make the tables large, and so snapshots slow.
    let has_customers = seed % 10 == 5;
    let generator = Generator::under(Rules(9)).with_contracts();
    let generator = if seed >= WITH_QUESTIONS { generator.with_questions() } else { generator };
    let mut generator = if has_customers { generator.with_customers() } else { generator };
    let mut scripted = generator.prologue();
    for at in 0..commands {
        if at == UPGRADE_AT {
            scripted.push(RulesVersion { rules: exchange::RULES, reserved: [0; 4] }.into());
            generator.go_on_under(exchange::RULES);
        }
        let step = if scripted.is_empty() {
            generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())))
        } else {
            Step {
                now: pair.venue.log.now,
                source: GATEWAY,
                incarnation: INCARNATION,
                command: scripted.remove(0),
            }
        };
        let mut verdict = pair.apply(step.source, step.incarnation, &step.command);
        // A snapshot between two slices is rare unless it is sought.
        let is_due = at % RESTORED_EVERY == 0 || at % 3 == 0 && pair.model.last_settlement_slice().is_some();
        if is_due && (!has_customers || at % (25 * RESTORED_EVERY) == 0) {
            verdict = verdict.and_then(|()| pair.compare()).and_then(|()| pair.restore_from_snapshot());
        }
        verdict.map_err(|why| format!("seed {seed}, command {at}: {why}"))?;
    }
    pair.compare().map(|()| pair.coverage)
}

/// A run that must not fail.
pub(crate) fn agreed(seed: u64, commands: usize) -> Coverage {
    let limits = if seed % 4 == 3 { TIGHT } else { WITH_CONTRACTS };
    run(limits, None, seed, commands).unwrap_or_else(|why| panic!("{why}"))
}

fn assert_covered(coverage: &Coverage, expected: &[&str]) {
    crate::model::show(coverage);
    let missing: Vec<_> = expected.iter().filter(|what| coverage.count(what) == 0).collect();
    assert!(missing.is_empty(), "{missing:?}\n{coverage}");
}

#[test]
fn contracts_give_the_models_events_and_positions_across_snapshots() {
    let mut coverage = agreed(0, 20_000);
    coverage.merge(&agreed(3, 10_000));
    assert_covered(&coverage, &COVERED[..18]);
}

#[test]
fn a_million_commands_with_contracts_give_the_models_events_and_positions() {
    // Fees and operators drain the accounts, so each run begins with a new exchange.
    const PER_RUN: usize = 25_000;
    let mut coverage = Coverage::default();
    for run in 0..crate::model::commands().div_ceil(PER_RUN) {
        coverage.merge(&agreed(100 + run as u64 + crate::model::other_seed(), PER_RUN));
    }
    assert_covered(&coverage, &COVERED);
}

#[test]
fn events_and_announced_results_agree_with_the_model_across_snapshots() {
    let mut coverage = agreed(WITH_QUESTIONS, 20_000);
    coverage.merge(&agreed(WITH_QUESTIONS + 3, 10_000));
    assert_covered(&coverage, &COVERED_WITH_QUESTIONS[..7]);
}

#[test]
fn a_million_commands_with_events_give_the_models_events_and_positions() {
    const PER_RUN: usize = 25_000;
    let mut coverage = Coverage::default();
    for run in 0..crate::model::commands().div_ceil(PER_RUN) {
        coverage.merge(&agreed(WITH_QUESTIONS + 100 + run as u64 + crate::model::other_seed(), PER_RUN));
    }
    assert_covered(&coverage, &COVERED_WITH_QUESTIONS);
}

#[test]
fn the_comparison_finds_every_fault_of_the_model_in_contracts() {
    // Without a fault this run agrees, so a difference is that of the fault.
    agreed(0, 20_000);
    let is_unnoticed = |fault: &Fault| run(WITH_CONTRACTS, Some(*fault), 0, 20_000).is_ok();
    assert_eq!(Fault::CONTRACTS.into_iter().filter(is_unnoticed).collect::<Vec<_>>(), []);
}
