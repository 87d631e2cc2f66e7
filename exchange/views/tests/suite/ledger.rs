//! After any run of the engine, its events alone yield the engine's accounts: money, positions, and what is
//! withheld of both.

use exchange_messages::terms::Checks;
use exchange_messages::{AccountId, CurrencyId, InstrumentId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::pair::{ACCOUNTS, CURRENCIES, Draw, Generator, INSTRUMENTS, OwnedCommand, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION};
use views::ExchangeState;
use wire::command::RulesVersion;
use wire::event::{self, PublishingEngine};
use wire::{Event, Rules};

/// The interval, in commands, at which accounts are compared.
const EVERY: usize = 7;

fn apply_events(state: &mut ExchangeState, pair: &Pair) {
    for bytes in pair.venue.replica.events() {
        let mut bytes = bytes.to_vec();
        event::set_publisher(&mut bytes, PublishingEngine::default());
        state
            .apply(&Event::read(&bytes).expect("a spoken event is whole"))
            .expect("the engine does not contradict itself");
    }
}

fn compare(state: &ExchangeState, pair: &Pair, at: usize) {
    let exchange = pair.venue.replica.machine();
    for account in (1..ACCOUNTS).map(AccountId) {
        let has: BTreeMap<_, _> =
            state.balances(account).into_iter().map(|(id, free, held)| (id, (free.0, held.0))).collect();
        for currency in (1..CURRENCIES).map(CurrencyId) {
            let cash = exchange.cash(account, currency);
            let engine = (cash.available.0, cash.withheld.0);
            assert_eq!(
                has.get(&currency).copied().unwrap_or((0, 0)),
                engine,
                "command {at}: account {account}, currency {currency}"
            );
        }
        let has: BTreeMap<_, _> = state.ledger.shares_of(account).collect();
        for instrument in (1..INSTRUMENTS).map(InstrumentId) {
            let holding = exchange.holding(account, instrument);
            let position = has.get(&instrument).copied().unwrap_or(0);
            assert_eq!(
                position, holding.position,
                "command {at}: account {account}, instrument {instrument}"
            );
            let funded =
                exchange.instrument(instrument).is_some_and(|known| known.terms.checks == Checks::Funds);
            let has_base =
                exchange.market_terms(instrument).is_some_and(|market| market.base != CurrencyId(0));
            let withheld = if funded && !has_base { i128::from(holding.open_sells.0) } else { 0 };
            assert_eq!(
                state.withheld_shares(account, instrument),
                withheld,
                "command {at}: {account}, {instrument}"
            );
        }
    }
}

/// The state of a web node, and an exchange that has begun.
fn begin(prologue: Vec<OwnedCommand>) -> (ExchangeState, Pair) {
    let mut pair = Pair::new(exchange::Limits { resting_orders: 90, ..WORLD }, None);
    // Every trade that can be corrected is kept.
    let books = orders::Limits {
        open_orders: WORLD.resting_orders + 1,
        done_orders: 64,
        executions: WORLD.trades,
        levels: 1 << 10,
        instruments: 8,
        sessions: 8,
    };
    let mut state = ExchangeState::new(&market::Limits { books, trades: 64, candles: 4 });
    for command in prologue {
        pair.apply(GATEWAY, INCARNATION, &command).expect("engine and model agree");
        apply_events(&mut state, &pair);
    }
    (state, pair)
}

#[test]
fn trading_accounts_are_the_engines_through_transfers_and_holds() {
    let mut random = SmallRng::seed_from_u64(20_261_224);
    let mut generator = Generator::new().for_ledger();
    let (mut state, mut pair) = begin(generator.prologue());
    for at in 0..20_000 {
        if at % 40 == 0 {
            // Holds expire after whole seconds.
            pair.venue.log.now.0 += 300_000_000;
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        generator.step(&mut pair, draw).expect("engine and model agree");
        apply_events(&mut state, &pair);
        if at % EVERY == 0 {
            compare(&state, &pair, at);
        }
    }
}

#[test]
fn what_market_buys_reserve_is_the_engines_also_across_the_change_of_rules() {
    let mut random = SmallRng::seed_from_u64(20_261_226);
    for _run in 0..10 {
        let mut generator = Generator::under(Rules(1));
        let (mut state, mut pair) = begin(generator.prologue());
        for at in 0..4_000 {
            if let Some((_, rules)) =
                [(0, Rules(5)), (1_000, Rules(6))].into_iter().find(|(from, _)| *from == at)
            {
                let version = RulesVersion { rules, reserved: [0; 4] };
                pair.apply(GATEWAY, INCARNATION, &version.into()).expect("engine and model agree");
                apply_events(&mut state, &pair);
                generator.go_on_under(rules);
            }
            let draw = Draw::new(std::array::from_fn(|_| random.random()));
            generator.step(&mut pair, draw).expect("engine and model agree");
            apply_events(&mut state, &pair);
            compare(&state, &pair, at);
        }
    }
}

#[test]
fn accounts_are_the_engines_through_fills_busts_corrections_and_withdrawals() {
    let mut random = SmallRng::seed_from_u64(20_261_219);
    let mut generator = Generator::under(Rules(1));
    let (mut state, mut pair) = begin(generator.prologue());
    for at in 0..60_000 {
        if let Some((_, rules)) =
            [(15_000, Rules(2)), (30_000, exchange::RULES)].into_iter().find(|(from, _)| *from == at)
        {
            let version = RulesVersion { rules, reserved: [0; 4] };
            pair.apply(GATEWAY, INCARNATION, &version.into()).expect("engine and model agree");
            apply_events(&mut state, &pair);
            generator.go_on_under(rules);
        }
        let draw = Draw::new(std::array::from_fn(|_| random.random()));
        generator.step(&mut pair, draw).expect("engine and model agree");
        apply_events(&mut state, &pair);
        if at % EVERY == 0 {
            compare(&state, &pair, at);
        }
    }
    let seen = &pair.coverage;
    assert_eq!(seen.missing(), [""; 0], "everything that can happen did:\n{seen}");
}
