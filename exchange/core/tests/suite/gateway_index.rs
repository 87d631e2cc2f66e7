//! A gateway computes its index of client order ids from the events alone. It must have the ids that the rulebook calls
//! used, after every kind of command.

use exchange_messages::ClOrdId;
use identifiers::{Directory, DiskFile, IdLookup, IdOwner, IdReader, IndexLimits, OrderIds, PublishedIds};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use test_exchange::pair::{Draw, Generator, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION};
use wire::event::{self, PublishingEngine};
use wire::{Event, Rules, Seq, SessionId};

/// So small that files are written and merged all the time.
const LIMITS: IndexLimits = IndexLimits { recent_ids: 100, waiting_tables: 8, filter_bytes: 1 << 12 };
const COMMANDS: usize = 30_000;
const COMPARED_EVERY: usize = 500;

struct GatewayIndex {
    ids: OrderIds<Directory>,
    reader: IdReader<DiskFile>,
    /// All ids that were ever used.
    known: BTreeSet<(SessionId, ClOrdId)>,
}

impl GatewayIndex {
    /// Applies the events of the last command.
    fn follow(&mut self, pair: &Pair) {
        for bytes in pair.venue.replica.events() {
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            self.ids.handle_event(&Event::read(&bytes).unwrap()).unwrap();
        }
        self.ids.write(300).unwrap();
    }

    fn compare(&mut self, pair: &Pair) {
        let used = pair.model.index();
        self.known.extend(used.keys());
        self.reader.refresh().unwrap();
        for (session, id) in &self.known {
            let found = loop {
                match self.reader.find(IdOwner::Session(*session), *id) {
                    IdLookup::Loading => std::thread::yield_now(),
                    IdLookup::Unused => break None,
                    IdLookup::Used(Seq(order)) => break Some(order),
                    IdLookup::Unreadable => panic!("the index cannot be read"),
                }
            };
            assert_eq!(found, used.get(&(*session, *id)).copied(), "{id} of session {session}");
        }
    }
}

#[test]
fn the_index_of_a_gateway_has_exactly_the_ids_that_are_used() {
    for (seed, rules) in [(1, Rules(2)), (2, Rules(3)), (3, exchange::RULES)] {
        let directory = tempfile::tempdir().unwrap();
        let published = PublishedIds::default();
        let storage = Directory::open(directory.path()).unwrap();
        let ids = OrderIds::open(storage, 1, [5, 6], LIMITS, published.clone()).unwrap();
        let mut index = GatewayIndex { ids, reader: IdReader::new(published), known: BTreeSet::new() };
        let mut pair = Pair::new(WORLD, None);
        let (mut random, mut generator) = (SmallRng::seed_from_u64(seed), Generator::under(rules));
        for command in generator.prologue() {
            pair.apply(GATEWAY, INCARNATION, &command).unwrap();
            index.follow(&pair);
        }
        for at in 1..=COMMANDS {
            let draw = Draw::new(std::array::from_fn(|_| random.random()));
            generator.step(&mut pair, draw).unwrap_or_else(|why| panic!("seed {seed}, command {at}: {why}"));
            index.follow(&pair);
            if at % COMPARED_EVERY == 0 {
                index.compare(&pair);
            }
        }
        assert!(index.known.len() > 1_000 && index.known.len() > 2 * pair.model.index().len());
    }
}
