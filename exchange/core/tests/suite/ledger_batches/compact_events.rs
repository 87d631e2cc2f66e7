//! Compact events say what the events of the same batch say without them.

use super::*;
use exchange_messages::ExchangeEvent;
use exchange_messages::keys::Scopes;
use wire::Event;

impl Books {
    pub(super) fn send_for_compact_events(
        &mut self,
        session: SessionId,
        operations: &[Op],
    ) -> Vec<SentEvent> {
        let attached = AttachmentBuffer::of(&CompactEvents { is_wanted: 1 });
        let frame = self.stamp_batch_with(session, operations, attached);
        let events = self.0.apply(&frame);
        self.0.audit();
        events
    }

    /// The owner, the recipient, the kind, and all after the header, of each part of the last events.
    fn contents(&self) -> Vec<(SessionId, SessionId, u8, Vec<u8>)> {
        let mut contents = Vec::new();
        for bytes in self.0.replica.events() {
            let read = Event::read_verified(bytes).unwrap().try_for_each_part(|part| {
                let (header, rest) = (part.header(), &part.bytes()[wire::event::EVENT_HEADER_LEN..]);
                contents.push((header.session, header.recipient(), header.kind, rest.to_vec()));
                part.stored().map(|_| ())
            });
            read.unwrap();
        }
        contents
    }

    /// The transfers in each of the last events; 0 if it is not compact.
    fn counts(&self) -> Vec<u8> {
        let count =
            |bytes| Event::read_verified(bytes).unwrap().compact_transfers().map_or(0, |all| all.count());
        self.0.replica.events().map(count).collect()
    }
}

#[test]
fn consecutive_transfers_share_an_event_and_a_report_number() {
    let mut books = Books::new();
    let one = |id| pay(id, "alice", "bob", 1);
    let mut operations = vec![one("a"), one("b"), one("a"), one("c"), hold("d", "alice", "bob", 1)];
    operations.extend(chain([one("e"), one("f")]));
    operations.extend([one("g").with(&ValueDate { at: Nanos(1) }), pay("h", "alice", "1", 1), one("i")]);
    let events = books.send_for_compact_events(ALICE, &operations);
    assert_eq!(books.counts(), [2, 0, 1, 0, 0, 0, 0, 2]);
    let first = events[0];
    let numbers =
        events.iter().map(|it| (it.outbound.0 - first.outbound.0, u64::from(it.report.0 - first.report.0)));
    assert_eq!(numbers.collect::<Vec<_>>(), [0, 0, 1, 2, 3, 4, 5, 6, 7, 7].map(|at| (at, at)));
}

#[test]
fn separate_requests_share_none() {
    let mut books = Books::new();
    let one = |(id, begins_request)| Op { begins_request, ..pay(id, "alice", "bob", 1) };
    books.send_for_compact_events(ALICE, &[("a", true), ("b", true), ("c", false), ("d", true)].map(one));
    assert_eq!(books.counts(), [1, 2, 1]);
}

#[test]
fn the_largest_batch_with_the_longest_transfers_is_one_event() {
    let mut books = Books::new();
    books.deposit("alice", USD, 1 << 90, None);
    let wide = |at: u8| {
        Op::new(&Transfer {
            currency: USD,
            reference: [1; 16],
            ..terms(&format!("w{at}"), "alice", "bob", 1)
        })
    };
    books.send_for_compact_events(ALICE, &(0..65).map(wide).collect::<Vec<_>>());
    assert_eq!(books.counts(), [65]);
}

#[test]
fn any_batch_has_the_same_answers_with_and_without_them() {
    let (mut compact_transfers, mut of_keys) = (0, 0);
    for seed in 0..300 {
        let (mut random, mut books) = (SmallRng::seed_from_u64(seed), Books::with_web_node());
        let keys = ["one", "other"].map(|token| books.create(token, Scopes::ALL));
        let session = *[ALICE, keys::WEB].choose(&mut random).unwrap();
        let names = ["alice", "alice", "shop", "bob", "1", "nobody"];
        let draw = |at| {
            let id = format!("n{}", random.random_range(at / 2..=at));
            let [debit, credit] = [(); 2].map(|()| *names.choose(&mut random).unwrap());
            let mut operation = match random.random_range(0..12) {
                0 => hold(&id, debit, credit, 5),
                1 => pay(&id, debit, credit, 5).with(&ValueDate { at: Nanos(1) }),
                2 => Op::new(&Transfer { rule: AmountRule::UpToAvailable, ..terms(&id, debit, credit, 300) }),
                _ => Op::new(&Transfer {
                    code: at,
                    reference: [at as u8 % 2; 16],
                    ..terms(&id, debit, credit, 5)
                }),
            };
            operation.is_linked = random.random_ratio(1, 8);
            let key = *keys.choose(&mut random).unwrap();
            if session == ALICE { operation } else { keys::for_key(key, operation) }
        };
        let operations: Vec<_> = (0..40).map(draw).collect();
        let mut twin = books.clone();
        books.send_for_compact_events(session, &operations);
        twin.send(session, &operations);
        assert_eq!(books.contents(), twin.contents(), "seed {seed}");
        let count: usize = books.counts().into_iter().map(usize::from).sum();
        (compact_transfers, of_keys) =
            (compact_transfers + count, of_keys + count * usize::from(session != ALICE));
    }
    assert!(of_keys > 100 && compact_transfers > of_keys + 100, "{of_keys} of {compact_transfers}");
}
