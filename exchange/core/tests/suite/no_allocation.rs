//! After start-up the exchange allocates nothing while it trades: a counting allocator proves it.
//!
//! The reserved memory must suffice. A last test shows that the counter notices growth beyond it.

use exchange::{LOOKAHEAD, Limits};
use exchange_messages::command::NewOrder;
use exchange_messages::extension::{Extended, IdCheck};
use exchange_messages::terms::{Side, TimeInForce};
use exchange_messages::{AccountId, CommandKind, ExchangeFrame, InstrumentId, OrderId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use test_exchange::pair::{Draw, Generator, OwnedCommand, Pair};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, GATEWAY, INCARNATION, LIMITS, TestVenue, cancel, define, logon, order, replace, with_terms,
};
use test_support::allocations::{self, CountingAllocator};
use wire::command::{RulesVersion, Tick};
use wire::{Digest, Frame, Rules, SessionId};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Number of allocations while the engine executes these frames, and announces each some frames ahead.
fn allocations(venue: &mut TestVenue, frames: &[Vec<u8>]) -> u64 {
    let before = allocations::count();
    for (at, bytes) in frames.iter().enumerate() {
        if let Some(Ok(next)) = frames.get(at + LOOKAHEAD).map(|next| Frame::read_verified(next)) {
            venue.replica.announce(&next);
        }
        let frame = Frame::read(bytes).expect("stamped by this test");
        venue.replica.apply(&frame).expect("the next frame of the same log");
        for event in venue.replica.events_mut() {
            wire::event::set_publisher(event, wire::event::PublishingEngine::default());
        }
    }
    allocations::count() - before
}

#[test]
fn a_trading_day_within_the_limits_allocates_nothing() {
    let mut venue = TestVenue::new();
    let mut frames = Vec::new();
    let mut stamp = |venue: &mut TestVenue, n: i64| {
        let (side, session) = if n % 2 == 0 { (Side::Buy, ALICE) } else { (Side::Sell, BOB) };
        let away = if side == Side::Buy { -5 } else { 5 };
        let price = 1000 + away * (n % 7);
        let (o, r, c) = (format!("o{n}"), format!("r{n}"), format!("c{n}"));
        let log = &mut venue.log;
        let (source, life) = (GATEWAY, INCARNATION);
        frames.push(log.stamp(source, life, &order(session, &o, side, 50, price)));
        frames.push(log.stamp(source, life, &replace(session, &r, &o, side, 40, price + away)));
        frames.push(log.stamp(source, life, &order(session, &o, side, 50, price)));
        let taker = with_terms(order(ALICE, &format!("i{n}"), Side::Buy, 70, 1010), |t| {
            t.time_in_force = TimeInForce::ImmediateOrCancel;
        });
        frames.push(log.stamp(source, life, &taker));
        frames.push(log.stamp(source, life, &cancel(session, &c, &r, side)));
        frames.push(log.stamp(source, life, &Tick {}));
    };
    for n in 0..5_000 {
        stamp(&mut venue, n);
    }
    assert_eq!(allocations(&mut venue, &frames), 0);
    assert!(venue.replica.outbound().0 > 25_000, "the day was a busy one");
    venue.audit();
}

#[test]
fn forgetting_client_order_ids_allocates_nothing() {
    let mut venue = TestVenue::with_limits(Limits { names: 600, resting_orders: 200, ..LIMITS });
    let (mut frames, mut count) = (Vec::new(), 0);
    // Resting orders that never match, so that the state is no small one.
    for n in 0..60 {
        frames.push(venue.log.stamp(
            GATEWAY,
            INCARNATION,
            &order(ALICE, &format!("rest{n}"), Side::Buy, 10, 5),
        ));
    }
    let known = |log: &support::Log| IdCheck { checked: log.last.seq, known: OrderId(0) };
    for n in 0..5_000 {
        let body = order(BOB, &format!("o{n}"), Side::Sell, 10, 2_000);
        let extension = known(&venue.log);
        frames.push(venue.log.stamp(GATEWAY, INCARNATION, &Extended { body, extension }));
        let body = cancel(BOB, &format!("c{n}"), &format!("o{n}"), Side::Sell);
        frames.push(venue.log.stamp(GATEWAY, INCARNATION, &body));
        count += 2;
    }
    assert_eq!(allocations(&mut venue, &frames), 0);
    let exchange = venue.replica.machine();
    assert!(exchange.names_forgotten().is_some() && exchange.names_used() < 600);
    assert_eq!(exchange.resting_orders(), 60, "{count} requests, and each order was cancelled");
    venue.audit();
}

/// A debug build audits the state after each command while no more orders than these are open, and allocates for that.
const SMALL_WORLD: usize = 48;

/// Days like those of the differential test under rules 1 and 2, with enough orders that never match. Later rules have commands that
/// allocate by design: they open accounts, create keys and raise limits.
fn days(limits: Limits, commands: usize) -> (Vec<Vec<u8>>, Digest) {
    let (deep, keeper) = (InstrumentId(7), SessionId(7));
    let mut pair = Pair::new(limits, None);
    let mut frames = Vec::new();
    let mut take = |pair: &mut Pair, source, life, command: OwnedCommand| {
        frames.push(command.stamp(&mut pair.venue.log.clone(), source, life));
        pair.apply(source, life, &command).expect("engine and model agree");
    };
    let (mut generator, mut random) = (Generator::under(Rules(1)), SmallRng::seed_from_u64(5));
    for command in generator.prologue() {
        take(&mut pair, GATEWAY, INCARNATION, command);
    }
    take(&mut pair, GATEWAY, INCARNATION, define(deep, b"DEEP").into());
    take(&mut pair, GATEWAY, INCARNATION, logon(keeper).into());
    for n in 0..commands {
        if n == commands / 2 {
            take(&mut pair, GATEWAY, INCARNATION, RulesVersion { rules: Rules(2), reserved: [0; 4] }.into());
            generator.go_on_under(Rules(2));
        }
        if pair.model.open_orders() < SMALL_WORLD + 20 {
            let ballast = with_terms(order(keeper, &format!("ballast{n}"), Side::Buy, 10, 5), |t| {
                (t.instrument, t.time_in_force) = (deep, TimeInForce::GoodTillCancel);
            });
            take(&mut pair, GATEWAY, INCARNATION, NewOrder { account: AccountId(0), ..ballast }.into());
        }
        let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
        take(&mut pair, step.source, step.incarnation, step.command);
    }
    (frames, pair.venue.replica.digest())
}

#[test]
fn days_of_every_feature_allocate_nothing() {
    // Stops, icebergs, auctions, money, limits, busts, operators.
    let limits = Limits {
        names: 30_000,
        resting_orders: 200,
        holdings: 60,
        levels: 1 << 10,
        events_reserved: 1 << 10,
        ..LIMITS
    };
    let (frames, digest) = days(limits, 40_000);
    let mut venue = TestVenue::blank(limits);
    let mut counted = 0;
    for bytes in &frames {
        let found = allocations(&mut venue, std::slice::from_ref(bytes));
        let command = Frame::read(bytes).expect("stamped by this test");
        let command = command.command().expect("stamped by this test");
        // The end of a day may allocate: it is rare, and no order waits for it.
        let turn = matches!(command.kind(), CommandKind::SetPhase | CommandKind::EndDay);
        if !turn && venue.replica.machine().resting_orders() > SMALL_WORLD {
            assert_eq!(found, 0, "{command:?}");
            counted += 1;
        }
    }
    assert!(counted > frames.len() / 2, "{counted} of {}", frames.len());
    assert_eq!(venue.replica.digest(), digest, "the same days once more");
}

#[test]
fn levels_need_no_allocation_and_the_counter_notices_growth_beyond_the_reserved_events() {
    let limits = Limits { levels: 16, ..LIMITS };
    let mut venue = TestVenue::with_limits(limits);
    let mut frames = Vec::new();
    let levels = i64::from(limits.levels) * 4;
    for n in 1..=levels {
        let command = order(ALICE, &format!("o{n}"), Side::Sell, 10, 5 * n);
        frames.push(venue.log.stamp(GATEWAY, INCARNATION, &command));
    }
    assert_eq!(allocations(&mut venue, &frames), 0, "address space for them is reserved");
    let sweep = order(BOB, "sweep", Side::Buy, 10 * levels.unsigned_abs(), 5 * levels);
    let frames = [venue.log.stamp(GATEWAY, INCARNATION, &sweep)];
    assert_eq!(allocations(&mut venue, &frames), 1, "the sink has moved to a larger allocation");
}
