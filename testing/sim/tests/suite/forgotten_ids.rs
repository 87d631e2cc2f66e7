//! A client repeats transfers whose ids the engines have forgotten, under the faults of each seed and with an index that lags.

use crate::disk::Disk;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::ExchangeEvent;
use exchange_messages::event::{EventData, RejectReason};
use identifiers::{IdReader, IndexLimits, OrderIds, PublishedIds};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use sim::{ExchangeRun as _, LedgerRequests as _, Simulation, plans};
use simulator::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use wire::{Event, Nanos};

const REMEMBERED: u32 = 128;
const TRANSFERS: u32 = 600;
const IN_FLIGHT: usize = 8;
const STEP: Nanos = Nanos::from_millis(1);
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Returns how many repetitions of forgotten ids were answered; `None` if the cluster has given up history.
fn run(seed: u64) -> Option<u32> {
    let mut plan = Plan { requests: 0, poison: 0, ..plans::of(seed) };
    let limits = &mut plan.configuration.venue_mut().engine;
    (limits.names, limits.resting_orders) = (REMEMBERED, 64);
    let (mut simulation, published) = (Simulation::new(plan), PublishedIds::default());
    let limits = IndexLimits { recent_ids: 32, waiting_tables: 64, filter_bytes: 1 << 12 };
    let mut index = OrderIds::open(Disk::default(), 1, [5, 6], limits, published.clone()).unwrap();
    simulation.use_id_index(move || Box::new(IdReader::new(published.clone())));

    let (mut random, mut now) = (SmallRng::seed_from_u64(seed), Nanos(0));
    let (mut sent, mut recalled, mut waiting, mut reasons) = (0, 0, BTreeSet::new(), BTreeMap::new());
    while sent < TRANSFERS || !waiting.is_empty() {
        now = now.saturating_add(STEP);
        assert!(now < PATIENCE, "seed {seed}: {waiting:?} have no answer");
        if now == Nanos(10 * Nanos::SECOND.0) {
            simulation.repair_all();
        }
        simulation.run_until(now).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        if simulation.has_lost_history() {
            return None;
        }
        if random.random_ratio(1, 5) {
            let events = simulation.committed_events().iter().skip(index.applied().last.0 as usize);
            events.for_each(|event| index.handle_event(&Event::read(event).unwrap()).unwrap());
            while index.write(1_000).unwrap() {}
        }
        for answer in simulation.take_ledger_answers(0) {
            use RejectReason::{IdUnchecked, NotLoggedOn};
            let number: u32 = answer.id.parse().unwrap();
            if [IdUnchecked, NotLoggedOn].iter().all(|reason| answer.reason != *reason as u64) {
                waiting.remove(&number);
                let first = reasons.insert(number, answer.reason);
                assert!(
                    first.is_none_or(|first| first == answer.reason),
                    "seed {seed}: {answer:?} after {first:?}"
                );
                recalled += u32::from(first.is_some() && number + 2 * REMEMBERED < sent);
            }
        }
        if sent < TRANSFERS && waiting.len() < IN_FLIGHT {
            sent += 1;
            waiting.extend([sent, random.random_range(1..=sent)]);
        }
        for number in &waiting {
            let amount = if number % 5 == 0 { "99999999" } else { "0.0001" };
            let fields = [(5003, "1"), (5004, "2"), (5005, amount), (15, "USD")]
                .map(|(tag, value)| (tag, value.to_owned()));
            simulation.request_ledger(0, "UT", &number.to_string(), fields.into());
        }
    }
    let executed =
        simulation.committed_events().iter().filter_map(|event| match Event::read(event).unwrap().data() {
            Ok(EventData::MoneyTransferred(body)) => body.id.to_string().parse::<u32>().ok(),
            _ => None,
        });
    let mut executed: Vec<_> = executed.collect();
    executed.sort_unstable();
    assert_eq!(
        executed,
        Vec::from_iter(reasons.iter().filter(|(_, reason)| **reason == 0).map(|(number, _)| *number)),
        "seed {seed}"
    );
    assert!(
        executed.len() > 400
            && !reasons.values().any(|reason| *reason == RejectReason::DuplicateClOrdId as u64),
        "seed {seed}"
    );
    Some(recalled)
}

#[test]
fn a_forgotten_id_gets_its_first_answer_and_moves_money_once() {
    let recalled: Vec<_> = (0..12).filter_map(run).collect();
    assert!(recalled.len() >= 6 && recalled.iter().all(|count| *count > 50), "{recalled:?}");
}
