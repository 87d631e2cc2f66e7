//! After any run of the engine, its events alone yield the engine's orders, queues, levels and instruments.

use crate::consumer::Consumer;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::pair::{Coverage, Draw, Generator, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::command::RulesVersion;

/// Orders, books and instruments are compared after each command. ClOrdIDs are compared at this interval.
const NAMES_EVERY: usize = 50;

/// A random run with a consumer of its events, and another one that applies them all at the end.
fn run(seed: u64, commands: usize, limits: orders::Limits, latest_from: usize) -> Coverage {
    let mut random = SmallRng::seed_from_u64(seed);
    // A capacity that is small enough to be exhausted within a run.
    let mut pair = Pair::new(exchange::Limits { resting_orders: 90, ..WORLD }, None);
    let mut generator = Generator::under(wire::Rules(1));
    let mut live = Consumer::new(limits);
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
        live.apply_events(&pair.venue.replica);
    }
    for at in 0..commands {
        if at == latest_from {
            let activation = RulesVersion { rules: exchange::RULES, reserved: [0; 4] };
            pair.apply(GATEWAY, INCARNATION, &activation.into()).expect("engine and model agree");
            live.apply_events(&pair.venue.replica);
            generator.go_on_under(exchange::RULES);
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        generator.step(&mut pair, draw).expect("engine and model agree");
        live.apply_events(&pair.venue.replica);
        let exchange = pair.venue.replica.machine();
        let verdict = live.compare(exchange).and_then(|()| {
            if at % NAMES_EVERY == 0 || at + 1 == commands { live.compare_names() } else { Ok(()) }
        });
        verdict.unwrap_or_else(|why| panic!("seed {seed}, command {at}: {why}"));
    }
    let late = live.replayed();
    late.compare(pair.venue.replica.machine())
        .expect("a consumer that begins at event 1 is where the other one is");
    assert_eq!(live.orders_in_order(), late.orders_in_order());
    assert!(live.orders.executions().eq(late.orders.executions()));
    pair.coverage
}

/// Enough capacity to keep everything of a day.
const PLENTY: orders::Limits = orders::Limits {
    open_orders: WORLD.resting_orders + 1,
    done_orders: 1 << 15,
    executions: 1 << 15,
    levels: 1 << 10,
    instruments: 8,
    sessions: 8,
};

#[test]
fn after_every_command_books_and_orders_equal_the_engines_under_rules_1() {
    let seen = run(20_250_117, 150_000, PLENTY, usize::MAX);
    assert_eq!(seen.missing(), [""; 0], "everything that can happen did:\n{seen}");
}

#[test]
fn after_every_command_books_and_orders_equal_the_engines_also_across_the_change_to_the_newest_rules() {
    let seen = run(20_261_226, 200_000, PLENTY, 0);
    assert!(
        ["volatility interruption", "quote reduced", "quotes pulled"]
            .iter()
            .all(|what| seen.count(what) > 20),
        "{seen}"
    );
    for seed in 0..60 {
        run(seed, 1_500, PLENTY, 1_000);
    }
}

#[test]
fn a_consumer_with_little_capacity_for_finished_orders_equals_the_engine_too() {
    let little = orders::Limits { done_orders: 3, executions: 2, ..PLENTY };
    let seen = run(20_250_118, 150_000, little, 50_000);
    assert_eq!(seen.missing(), [""; 0], "everything that can happen did:\n{seen}");
}
