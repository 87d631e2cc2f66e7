//! Commands under rules 1 have the same events and the same state in every later release.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::pair::{Draw, Generator, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::Rules;

/// The running digest over all events, and the state's digests after every thousandth command, folded. The release that knew only
/// rules 1 had these values.
const RELEASED: (u64, u64) = (16_300_259_365_223_168_295, 13_436_827_938_250_440_398);

#[test]
fn a_run_under_rules_1_has_the_digests_of_the_first_release() {
    let mut random = SmallRng::seed_from_u64(1_223);
    let mut pair = Pair::new(WORLD, None);
    let mut generator = Generator::under(Rules(1));
    let mut states = 0_u64;
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
    }
    for at in 1..=30_000 {
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        generator.step(&mut pair, draw).expect("engine and model agree");
        if at % 1_000 == 0 {
            states = states.rotate_left(7) ^ pair.venue.replica.machine().digest().0;
        }
    }
    assert_eq!((pair.venue.replica.digest().0, states), RELEASED);
}
