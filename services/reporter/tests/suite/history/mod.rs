//! A history of some days with all kinds of events, made by the engine itself.
#![allow(dead_code, unreachable_pub, reason = "each test file uses its part")]

use exchange::{Exchange, Replica};
use exchange_messages::calendar::Date;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::pair::{Draw, Generator, OwnedCommand, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION, Log};
use wire::command::RulesVersion;
use wire::event::{self, PublishingEngine};
use wire::{Attachments, MAX_FRAME_LEN, Nanos, Rules, frame};

/// The day on which it begins.
pub const FIRST: Date = Date { year: 2026, month: 12, day: 19 };
/// The time between two bursts of commands: a little more than a third of a day.
const PAUSE: u64 = 30_000 * Nanos::SECOND.0;

/// The events of a history, and the engine at the end of each day.
pub struct ExchangeHistory {
    pub events: Vec<Vec<u8>>,
    pub ends: BTreeMap<Date, Replica<Exchange>>,
    pair: Pair,
}

impl ExchangeHistory {
    /// A small exchange in the morning of the first day.
    pub fn new() -> Self {
        Self::under(exchange::RULES)
    }

    pub fn under(rules: Rules) -> Self {
        let mut pair = Pair::new(WORLD, None);
        pair.venue.log.now = Nanos(FIRST.begin().expect("there is such a day").0 + PAUSE);
        let mut history = Self { events: Vec::new(), ends: BTreeMap::new(), pair };
        history.execute(Generator::under(rules).prologue());
        history
    }

    /// Applies these commands.
    pub fn execute(&mut self, commands: impl IntoIterator<Item = OwnedCommand>) {
        for command in commands {
            self.pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
            self.apply();
        }
    }

    /// Applies an encoded command of rules 6, which the model need not know.
    pub fn execute_with(&mut self, kind: u8, body: &[u8], attached: Attachments<'_>) {
        let mut frame = [0; MAX_FRAME_LEN];
        let length = frame::write_body(&mut frame, Log::origin(GATEWAY, INCARNATION), kind, body);
        let mut frame = frame[..length].to_vec();
        frame::attach(&mut frame, attached);
        let frame = self.pair.venue.log.stamp_frame(frame);
        self.pair.venue.apply(&frame);
        self.apply();
    }

    /// Lets some hours pass.
    pub fn pause(&mut self) {
        let now = &mut self.pair.venue.log.now;
        let day = Date::of(*now);
        now.0 += PAUSE;
        if Date::of(*now) > day {
            self.ends.insert(day, self.pair.venue.replica.clone());
        }
    }

    /// Randomly generated commands with pauses among them. The first half has rules 1, 2 and 4 in turn, the second one the newest.
    pub fn draw(seed: u64, commands: usize, pauses: usize) -> Self {
        let upgrades = [(commands / 6, Rules(2)), (commands / 3, Rules(4)), (commands / 2, exchange::RULES)];
        Self::under(Rules(1)).generate(Generator::under(Rules(1)), &upgrades, seed, commands, pauses)
    }

    /// Continues a [new](Self::new) history with such commands, all under the newest rules.
    pub fn and_draw(self, seed: u64, commands: usize, pauses: usize) -> Self {
        self.generate(Generator::new(), &[], seed, commands, pauses)
    }

    fn generate(
        mut self,
        mut generator: Generator,
        upgrades: &[(usize, Rules)],
        seed: u64,
        commands: usize,
        pauses: usize,
    ) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        for at in 1..=commands {
            for &(_, rules) in upgrades.iter().filter(|(begins, _)| *begins == at) {
                self.execute([RulesVersion { rules, reserved: [0; 4] }.into()]);
                generator.go_on_under(rules);
            }
            let draw = Draw::new(std::array::from_fn(|_| random.random()));
            generator.step(&mut self.pair, draw).expect("engine and model agree");
            self.apply();
            if at % (commands / (pauses + 1)).max(1) == 0 {
                self.pause();
            }
        }
        self
    }

    fn apply(&mut self) {
        for bytes in self.pair.venue.replica.events() {
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            self.events.push(bytes);
        }
    }
}
