//! Commands with numbers of every size for an exchange with little capacity, which audits itself after each.

use super::wild::Wild;
use exchange::Limits;
use test_exchange::pair::Generator;
use test_exchange::support::{GATEWAY, INCARNATION, TestVenue};
use wire::command::RulesVersion;

/// Limits that are reached soon.
pub const LIMITS: Limits = Limits {
    instruments: 8,
    sessions: 6,
    resting_orders: 24,
    names: 120,
    accounts: 8,
    holdings: 16,
    participants: 5,
    currencies: 4,
    trades: 8,
    levels: 16,
    events_reserved: 16,
};

/// Activates the latest rules.
pub const LATEST: RulesVersion = RulesVersion { rules: exchange::RULES, reserved: [0; 4] };

/// The most commands of one input.
pub const COMMANDS: usize = 200;

/// Some inputs begin with the set-up of the differential test, some with an empty exchange, and some with the latest rules.
pub fn run(bytes: &[u8]) {
    let mut venue = TestVenue::blank(LIMITS);
    let mut wild = Wild(bytes);
    let first = wild.byte();
    if first & 1 == 0 {
        for command in Generator::under(wire::Rules(1)).prologue() {
            let frame = command.stamp(&mut venue.log, GATEWAY, INCARNATION);
            venue.apply(&frame);
        }
    }
    if first & 2 != 0 {
        let frame = venue.log.stamp(GATEWAY, INCARNATION, &LATEST);
        venue.apply(&frame);
    }
    for _ in 0..COMMANDS {
        if !wild.has_more() {
            break;
        }
        venue.log.now.0 += u64::from(wild.byte() & 15);
        let frame = wild.command().stamp(&mut venue.log, GATEWAY, INCARNATION);
        venue.apply(&frame);
        venue.audit();
    }
}
