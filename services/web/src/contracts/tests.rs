//! Random trading in contracts: the events alone yield the engine's money, positions and pools.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use crate::admin::finances::trial_balance_of;
use crate::api::instrument_list::InstrumentQuery;
use crate::history::{LogKey, MovementKind};
use crate::state::ExchangeState;
use crate::wallet::{FurtherEntry, Posting, PostingKind};
use exchange_messages::event::{FIRST_SKIPPABLE_KIND, RulesActivated};
use exchange_messages::{AccountId, InstrumentId, Money};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::sync::RwLock;
use test_exchange::pair::{Draw, Generator, Pair, WITH_CONTRACTS};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::event::{EventHeader, PublishingEngine, set_publisher};
use wire::{Event, SessionId};

fn empty() -> ExchangeState {
    let books = orders::Limits {
        open_orders: WITH_CONTRACTS.resting_orders + 1,
        done_orders: 64,
        executions: WITH_CONTRACTS.trades,
        levels: 1 << 10,
        instruments: 8,
        sessions: 8,
    };
    let state = ExchangeState::new(&market::Limits { books, trades: 64, candles: 4 });
    ExchangeState { serves_customers: true, ..state.with_traders([(SessionId(1), None)]) }
}

fn apply_events(state: &mut ExchangeState, pair: &Pair) {
    for bytes in pair.venue.replica.events() {
        let mut bytes = bytes.to_vec();
        set_publisher(&mut bytes, PublishingEngine::default());
        state.apply(&Event::read(&bytes).unwrap()).unwrap();
    }
}

fn restarted(state: &ExchangeState) -> ExchangeState {
    let (mut checkpoint, mut restored) = (Vec::new(), empty());
    state.save(&mut checkpoint);
    restored.restore(&mut persist::Reader::new(&checkpoint)).unwrap();
    assert_eq!(restored.symbols, state.symbols);
    restored
}

fn compare(state: &ExchangeState, pair: &Pair, at: usize) {
    let exchange = pair.venue.replica.machine();
    let accounts: Vec<AccountId> =
        state.ledger.accounts.keys().copied().chain(state.wallet.accounts.in_order(None, 0)).collect();
    for account in accounts {
        for (currency, available, withheld) in state.balances(account) {
            let cash = exchange.cash(account, currency);
            assert_eq!(
                (available, withheld),
                (cash.available, cash.withheld),
                "command {at}: account {account}"
            );
        }
    }
    let mut positions: Vec<_> =
        state.positions.iter().map(|((_, (account, id)), last)| (*account, *id, last.position)).collect();
    let mut expected: Vec<_> = exchange.positions().collect();
    [&mut positions, &mut expected]
        .into_iter()
        .for_each(|all| all.sort_by_key(|(account, id, _)| (*account, *id)));
    assert_eq!(positions, expected, "command {at}");
    assert_eq!(state.ledger.contracts.existing(0).count(), exchange.contracts().count(), "command {at}");
    for view in exchange.contracts() {
        let listed = state.ledger.contracts.get(view.id).unwrap();
        assert_eq!(
            (listed.contract, listed.pool, &*listed.description),
            (view.contract, view.pool, view.description)
        );
        assert_eq!(
            { state.instrument(&{ listed.terms.symbol }.to_string()).unwrap().terms.instrument },
            view.id
        );
    }
}

/// The state after random commands. The node restarts from a checkpoint now and then.
fn run(mut generator: Generator, commands: usize) -> ExchangeState {
    let (mut state, mut pair) = (empty(), Pair::new(WITH_CONTRACTS, None));
    let mut random = SmallRng::seed_from_u64(112);
    for command in generator.prologue() {
        pair.apply(GATEWAY, INCARNATION, &command).unwrap();
        apply_events(&mut state, &pair);
    }
    for at in 0..commands {
        generator.step(&mut pair, Draw::new(std::array::from_fn(|_| random.random()))).unwrap();
        apply_events(&mut state, &pair);
        compare(&state, &pair, at);
        if at % 500 == 499 {
            let lock = RwLock::new(restarted(&state));
            assert!(trial_balance_of(&lock, Vec::new(), false).0.is_balanced(), "command {at}");
            state = lock.into_inner().unwrap();
        }
    }
    state
}

#[test]
fn an_unknown_event_stops_the_node_unless_it_is_safe_to_skip() {
    let mut sink = exchange::EventSink::with_capacity(1);
    sink.announce(&RulesActivated { rules: exchange::RULES, reserved: [0; 4] });
    let apply = |kind: u8| {
        let mut bytes = sink.iter().next().unwrap().to_vec();
        bytes[std::mem::offset_of!(EventHeader, kind)] = kind;
        set_publisher(&mut bytes, PublishingEngine::default());
        empty().apply(&Event::read(&bytes).unwrap()).map(drop).map_err(|error| error.to_string())
    };
    assert_eq!(apply(FIRST_SKIPPABLE_KIND), Ok(()));
    let error = apply(FIRST_SKIPPABLE_KIND - 1).unwrap_err();
    assert!(error.contains("upgrade this program"), "{error}");
}

/// The ids in all pages of a list of instruments.
fn listed(state: &ExchangeState, query: &str) -> Vec<InstrumentId> {
    let (mut ids, mut after) = (Vec::new(), Some("0".to_owned()));
    while let Some(cursor) = after {
        let (page, next) = InstrumentQuery::of_lenient(Some(&format!("{query}&after={cursor}")))
            .unwrap()
            .page(state)
            .unwrap();
        ids.extend(page.iter().map(|found| found.terms.instrument));
        after = next;
    }
    ids
}

#[test]
fn money_positions_and_pools_are_the_engines_across_restarts_and_lists_page_through_all_contracts() {
    let state = run(Generator::new().with_contracts(), 20_000);

    let (mut numbered, mut named) = (BTreeSet::new(), BTreeSet::new());
    for key in state.history.logs.keys().copied() {
        if let LogKey::FurtherEntries(_) = key {
            let log = state.history.log::<FurtherEntry>(key);
            let movements = log.range(log.begin(), u64::MAX).unwrap().into_iter().map(|entry| entry.movement);
            numbered.extend(movements.filter(|it| it.kind == MovementKind::Settlement).map(|it| it.settled));
        } else if let LogKey::Postings(_) = key {
            let log = state.history.log::<Posting>(key);
            let postings = log.range(log.begin(), u64::MAX).unwrap().into_iter();
            named.extend(postings.filter(|it| it.kind == PostingKind::Settlement).map(|it| it.settled()));
        }
    }
    assert!(!numbered.is_empty() && !named.is_empty(), "both kinds of accounts were paid");
    assert!(
        numbered.union(&named).all(|id| state.ledger.contracts.get(*id).unwrap().final_price().is_some())
    );

    let all = state.ledger.contracts.all();
    let (removed, existing): (Vec<_>, Vec<_>) =
        all.iter().map(|it| it.terms.instrument).partition(|id| state.ledger.contracts.is_removed(*id));
    assert!(
        removed.len() > 3
            && removed.iter().all(|id| state.ledger.contracts.get(*id).unwrap().pool == Money(0))
    );
    assert_eq!(listed(&state, "state=removed&limit=2"), removed);
    assert_eq!(listed(&state, "kind=contract&limit=1"), existing);
    let spot = listed(&state, "kind=spot");
    assert!(!spot.is_empty() && spot.iter().all(|id| !id.is_contract()));
    assert_eq!(listed(&state, "limit=3"), [spot, existing].concat());
}
