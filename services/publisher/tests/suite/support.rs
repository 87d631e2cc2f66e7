//! What several tests need: the events of a command, and long random runs of the engine.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::pair::{Draw, Generator, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION, TestVenue};
use wire::command::RulesVersion;
use wire::event::{self, PublishingEngine};
use wire::{Event, Rules};

/// Limits for a test's market, with few recent trades so that older ones are busted too.
pub(crate) fn limits() -> market::Limits {
    let books =
        orders::Limits { open_orders: 1 << 12, levels: 1 << 10, instruments: 8, ..orders::Limits::default() };
    market::Limits { books, trades: 4, candles: 8 }
}

/// Passes on the events of the venue's last command.
pub(crate) fn each_event(venue: &TestVenue, mut take: impl FnMut(&Event<'_>)) {
    for bytes in venue.replica.events() {
        let mut bytes = bytes.to_vec();
        event::set_publisher(&mut bytes, PublishingEngine::default());
        take(&Event::read(&bytes).unwrap());
    }
}

/// Executes random commands, an equal share under each of these rules, and shows the venue after each.
pub(crate) fn run_randomly(
    seed: u64,
    commands: usize,
    all_rules: &[Rules],
    mut after: impl FnMut(&TestVenue),
) {
    let (mut random, mut pair, mut generator) =
        (SmallRng::seed_from_u64(seed), Pair::new(WORLD, None), Generator::under(Rules(1)));
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).unwrap();
        after(&pair.venue);
    }
    for &rules in all_rules {
        pair.apply(GATEWAY, INCARNATION, &RulesVersion { rules, reserved: [0; 4] }.into()).unwrap();
        after(&pair.venue);
        generator.go_on_under(rules);
        for _ in 0..commands / all_rules.len() {
            generator.step(&mut pair, Draw::new(std::array::from_fn(|_| random.random()))).unwrap();
            after(&pair.venue);
        }
    }
}
