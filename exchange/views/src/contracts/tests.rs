//! Random trading in contracts: the events alone yield the engine's money, positions and pools.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use crate::history::{LogKey, MovementKind};
use crate::state::ExchangeState;
use crate::trial_balance::trial_balance_of;
use crate::wallet::{FurtherEntry, Posting, PostingKind};
use exchange_messages::event::{FIRST_SKIPPABLE_KIND, RulesActivated};
use exchange_messages::{AccountId, Money};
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
            assert!(trial_balance_of(&lock, &[], false).0.is_balanced(), "command {at}");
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

#[test]
fn money_positions_and_pools_are_the_engines_across_restarts() {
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
    let removed: Vec<_> = all.iter().filter(|it| it.is_removed()).collect();
    assert!(removed.len() > 3 && removed.iter().all(|it| it.pool == Money(0)));
}

/// The journal's answer against a sum of every entry from the beginning.
#[test]
fn a_trial_balance_from_the_journal_equals_one_from_all_events() {
    use exchange_control::period_report::{Basis, Entry, PeriodSums, Question, Subject};
    for mut generator in [Generator::new().with_contracts(), Generator::new().for_ledger()] {
        let (directory, mut random) = (tempfile::tempdir().unwrap(), SmallRng::seed_from_u64(127));
        let (mut state, mut pair) = (
            empty().with_history(store::Store::open(directory.path()).unwrap()),
            Pair::new(WITH_CONTRACTS, None),
        );
        let (mut entries, prologue) = (Vec::new(), generator.prologue());
        for at in 0..8_000 {
            pair.venue.log.now.0 += 1_000_000;
            match prologue.get(at) {
                Some(command) => pair.apply(GATEWAY, INCARNATION, command).unwrap(),
                None => {
                    generator.step(&mut pair, Draw::new(std::array::from_fn(|_| random.random()))).unwrap();
                }
            }
            for bytes in pair.venue.replica.events() {
                let mut bytes = bytes.to_vec();
                set_publisher(&mut bytes, PublishingEngine::default());
                let event = Event::read(&bytes).unwrap();
                state.apply(&event).unwrap();
                let (seq, booked) = (event.header().outbound, event.header().timestamp);
                let value_date = state.wallet.last_value_date().map(|(date, _)| date);
                let entry =
                    |&(holder, asset, amount)| Entry { holder, asset, amount, seq, booked, value_date };
                entries.extend(state.ledger.entries.iter().map(entry));
            }
        }
        let lock = RwLock::new(state);
        crate::writes::write_due(&lock);
        assert!(entries.len() > 500, "{}", entries.len());
        for basis in [Basis::LogTime, Basis::ValueDate].repeat(10) {
            let mut times =
                [(); 2].map(|()| entries[random.random_range(entries.len() / 10..entries.len())].booked);
            times.sort();
            let question =
                Question { basis, from: Some(times[0]), before: Some(times[1]), ..Question::default() };
            let found = crate::trial_balance::trial_balance_from_journal(&lock, "", &question).unwrap();
            let (mut sums, state) = (PeriodSums::new(question), lock.read().unwrap());
            entries.iter().for_each(|entry| sums.add(*entry, || ()));
            let name_of =
                |account| state.ledger.owner_of(account).is_none().then(|| state.wallet.name(account));
            let describe = |asset| state.ledger.describe(&state.orders, asset);
            let expected = sums.finish(Subject::clone(&found.subject), name_of, describe, |()| String::new());
            assert!(found.is_balanced);
            assert_eq!(
                (found.rows, found.period, found.late_count),
                (expected.rows, expected.period, expected.late_count)
            );
        }
    }
}
