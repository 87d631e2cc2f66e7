//! Engine and naive model execute the same commands, and have the same events and state.

use super::commands::{COMMANDS, LATEST, LIMITS};
use super::wild::Wild;
use test_exchange::pair::{Draw, Generator, NUMBERS, OwnedCommand, Pair};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::Rules;

/// Half of the inputs generate commands that mostly make sense, half arbitrary ones; half of both begin with the latest rules.
///
/// # Panics
/// If engine and model differ.
pub fn run(bytes: &[u8]) {
    let Some((first, rest)) = bytes.split_first() else { return };
    let mut pair = Pair::new(LIMITS, None);
    for command in Generator::under(Rules(1)).prologue() {
        agree(pair.apply(GATEWAY, INCARNATION, &command));
    }
    let mut latest = Rules(1);
    if first & 2 != 0 {
        latest = LATEST.rules;
        agree(pair.apply(GATEWAY, INCARNATION, &LATEST.into()));
    }
    if first & 1 == 0 { drawn(&mut pair, latest, rest) } else { wild(&mut pair, rest) }
}

fn drawn(pair: &mut Pair, latest: Rules, bytes: &[u8]) {
    let mut generator = Generator::under(latest);
    for chunk in bytes.chunks(2 * NUMBERS).take(COMMANDS) {
        let number = |at: usize| {
            u16::from_le_bytes(std::array::from_fn(|byte| chunk.get(2 * at + byte).copied().unwrap_or(0)))
        };
        agree(generator.step(pair, Draw::new(std::array::from_fn(number))));
        agree(pair.compare());
    }
}

fn wild(pair: &mut Pair, bytes: &[u8]) {
    let mut wild = Wild(bytes);
    for _ in 0..COMMANDS {
        if !wild.has_more() {
            break;
        }
        pair.venue.log.now.0 += u64::from(wild.byte() & 15);
        let command: OwnedCommand = wild.command();
        agree(pair.apply(GATEWAY, INCARNATION, &command));
        agree(pair.compare());
    }
}

fn agree(verdict: Result<(), String>) {
    if let Err(why) = verdict {
        panic!("{why}");
    }
}
