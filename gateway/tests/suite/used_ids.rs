//! The gateway looks client order ids up in its index, and sends what it finds with each request.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use ::exchange::Limits;
use exchange_frontend::UsedIdIndex;
use exchange_messages::command::{EndDay, SetPhase};
use exchange_messages::extension::{ChangeIdCheck, IdCheck};
use exchange_messages::terms::Phase;
use exchange_messages::*;
use exchange_messages::{ExchangeEvent, ExchangeFrame};
use identifiers::{IdLookup, IdOwner};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use wire::*;

/// An index whose answers the test gives.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestIndex(Arc<Mutex<Answers>>);

#[derive(Debug, Default)]
struct Answers {
    complete_to: Option<Seq>,
    used: BTreeMap<ClOrdId, Seq>,
    /// The index reads these from its disk, and does not finish.
    loading: BTreeSet<ClOrdId>,
    is_behind: bool,
}

impl TestIndex {
    fn answers(&self) -> MutexGuard<'_, Answers> {
        self.0.lock().unwrap()
    }

    /// Applies all events of the exchange so far.
    fn follow(&self, harness: &Harness) {
        let mut answers = self.answers();
        for event in harness.events() {
            let (name, order) = match event.stored().unwrap() {
                EventData::Accepted(body) => (body.order.cl_ord_id, body.order.order),
                EventData::Replaced(body) => (body.order.cl_ord_id, body.order.order),
                EventData::Cancelled(body) if !{ body.request }.is_empty() => {
                    (body.request, body.order.order)
                }
                _ => continue,
            };
            answers.used.insert(name, Seq(order.0));
        }
        answers.complete_to = Some(harness.core.last().seq);
    }
}

impl UsedIdIndex for TestIndex {
    fn is_behind(&self) -> bool {
        self.answers().is_behind
    }

    fn refresh(&mut self) -> Option<Seq> {
        self.answers().complete_to
    }

    fn find(&self, _: IdOwner, id: ClOrdId) -> IdLookup {
        let answers = self.answers();
        if answers.loading.contains(&id) {
            return IdLookup::Loading;
        }
        answers.used.get(&id).map_or(IdLookup::Unused, |command| IdLookup::Used(*command))
    }
}

fn id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

/// A gateway with an index. Client 0 and 1 are logged on.
fn harness() -> (Harness, TestIndex) {
    let index = TestIndex::default();
    let config = HarnessConfig { used_ids: Some(index.clone()), ..HarnessConfig::default() };
    let mut harness = Harness::with(config);
    harness.log_on([0, 1]);
    (harness, index)
}

/// What the commands of this session say about their ids, in their order.
fn checks_of(harness: &Harness, session: u32) -> Vec<(ClOrdId, Option<ChangeIdCheck>)> {
    let log = harness.core.commands();
    let frames = log.iter().map(|bytes| Frame::read(bytes).unwrap());
    let checks = frames.filter_map(|frame| {
        let (sender, id) = match frame.command().unwrap() {
            Command::NewOrder(body) => (body.session, body.cl_ord_id),
            Command::CancelOrder(body) => (body.session, body.cl_ord_id),
            Command::ReplaceOrder(body) => (body.session, body.cl_ord_id),
            Command::StatusRequest(body) => (body.session, body.cl_ord_id),
            _ => return None,
        };
        let ids = frame.extension().and_then(|extension| extension.ids());
        (sender == SessionId(session)).then_some((id, ids))
    });
    checks.collect()
}

#[test]
fn each_request_carries_what_the_index_knows_of_its_ids() {
    let (mut harness, index) = harness();
    let requests = |harness: &mut Harness| {
        harness.order(0, "new", 1, 1, "1.00");
        harness.send(0, "G", "11=replace|41=a|55=ABC|54=1|38=12|40=2|44=1.00");
        harness.send(0, "F", "11=a|41=b|55=ABC|54=1");
        harness.send(0, "H", "11=b|55=ABC|54=1");
        harness.send(0, "D", "97=Y|11=again|55=ABC|54=1|38=1|40=2|44=1.00");
        harness.send(0, "F", "97=Y|11=once more|41=a|55=ABC|54=1");
        harness.settle();
    };
    // There is no index yet.
    requests(&mut harness);
    let before = checks_of(&harness, 1);
    assert!(before.len() == 6 && before.iter().all(|(_, ids)| ids.is_none()), "{before:?}");

    let (a, b) = (Seq(70), Seq(71));
    index.answers().used.extend([(id("a"), a), (id("b"), b)]);
    index.answers().complete_to = Some(Seq(90));
    requests(&mut harness);
    let check = |known, original| {
        let own = IdCheck { checked: Seq(90), known: OrderId(known) };
        Some(ChangeIdCheck { own, original: OrderId(original) })
    };
    let expected = [
        (id("new"), check(0, 0)),
        (id("replace"), check(0, 70)),
        (id("a"), check(70, 71)),
        (id("b"), check(71, 0)),
        (id("again"), check(0, 0)),
        (id("once more"), check(0, 70)),
    ];
    assert_eq!(checks_of(&harness, 1)[6..], expected);
}

#[test]
fn a_request_waits_for_the_disk_with_all_later_ones_of_its_client_only() {
    let (mut harness, index) = harness();
    index.answers().complete_to = Some(Seq(90));
    index.answers().loading.insert(id("old"));
    harness.order(0, "first", 1, 1, "1.00");
    harness.order(0, "old", 1, 1, "1.00");
    harness.order(0, "last", 1, 1, "1.00");
    harness.order(1, "other", 1, 1, "1.00");
    harness.run_steps(20);
    assert_eq!((checks_of(&harness, 1).len(), checks_of(&harness, 2).len()), (1, 1));
    index.answers().loading.clear();
    index.answers().used.insert(id("old"), Seq(5));
    harness.settle();
    let sent = checks_of(&harness, 1);
    assert_eq!(sent.iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>(), ["first", "old", "last"]);
    assert_eq!(sent[1].1.map(|ids| ids.own), Some(IdCheck { checked: Seq(90), known: OrderId(5) }));
}

#[test]
fn a_disk_that_does_not_answer_delays_a_request_for_a_moment_only() {
    let (mut harness, index) = harness();
    index.answers().complete_to = Some(Seq(90));
    index.answers().loading.insert(id("old"));
    harness.order(0, "old", 1, 1, "1.00");
    harness.order(0, "new", 1, 1, "1.00");
    harness.run_seconds(1);
    harness.settle();
    let sent = checks_of(&harness, 1);
    assert_eq!((sent.len(), sent[0]), (2, (id("old"), None)));
    assert!(sent[1].1.is_some());
    harness.expect_message(0, "35=8|150=0|11=old");
    harness.expect_message(0, "35=8|150=0|11=new");
}

#[test]
fn a_waiting_request_of_a_client_that_leaves_still_counts() {
    for leaves_by_logout in [false, true] {
        let (mut harness, index) = harness();
        index.answers().complete_to = Some(Seq(90));
        index.answers().loading.insert(id("old"));
        harness.order(0, "old", 1, 1, "1.00");
        harness.run_steps(3);
        if leaves_by_logout {
            harness.shut_down(0);
        } else {
            harness.disconnect(0);
        }
        harness.run_seconds(1);
        assert_eq!(checks_of(&harness, 1), [(id("old"), None)]);
        assert_eq!(harness.core.engine.machine().resting_orders(), 1);
    }
}

#[test]
fn the_rejection_of_a_waiting_cancel_names_its_message_type_after_the_client_has_left() {
    let index = TestIndex::default();
    let config =
        HarnessConfig { used_ids: Some(index.clone()), in_flight_limit: 10, ..HarnessConfig::default() };
    let mut harness = Harness::with(config);
    harness.log_on([0, 1]);
    index.answers().complete_to = Some(Seq(90));
    index.answers().loading.insert(id("waits"));
    harness.network.cut = true;
    // Another client fills the window of commands in flight, so that the gateway must reject the cancel.
    (0..9).for_each(|nth| harness.order(0, &format!("n{nth}"), 1, 1, "1.00"));
    harness.send(0, "F", "11=last|41=n0|55=ABC|54=1");
    harness.run_steps(5);
    harness.send(1, "F", "11=waits|41=any|55=ABC|54=1");
    harness.run_steps(3);
    harness.disconnect(1);
    harness.run_steps(5);
    harness.network.cut = false;
    harness.settle();
    harness.connect(1, 0);
    harness.settle();
    harness.expect_later(1, "35=j|372=F|379=waits");
}

/// The engine remembers some ids only, and the index has the others.
#[test]
fn the_first_order_of_the_day_is_a_duplicate_until_the_day_ends() {
    let index = TestIndex::default();
    let limits = Limits { resting_orders: 64, names: 128, ..Limits::default() };
    let config = HarnessConfig { used_ids: Some(index.clone()), engine: limits, ..HarnessConfig::default() };
    let mut harness = Harness::with(config);
    harness.log_on([0]);
    let fill = |harness: &mut Harness, name: &str| {
        harness.send(0, "D", &format!("11={name}|55=ABC|54=1|38=1|40=2|44=1.00|59=3"));
        harness.settle();
    };
    for n in 0..300 {
        fill(&mut harness, &format!("order-{n}"));
        if n % 20 == 0 {
            index.follow(&harness);
        }
    }
    index.follow(&harness);
    harness.take_messages(0);
    fill(&mut harness, "order-0");
    harness.expect_message(0, "35=8|150=8|11=order-0|103=6");
    harness.send(0, "F", "11=cancel|41=order-1|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "35=9|11=cancel|102=0");
    fill(&mut harness, "new");
    harness.expect_message(0, "35=8|150=0|11=new");
    harness.take_messages(0);

    // An index that is too far behind decides nothing, and the client is told what to do.
    index.answers().complete_to = Some(Seq(1));
    fill(&mut harness, "newer");
    let refused = harness.expect_message(0, "35=8|150=8|11=newer|103=0");
    assert!(refused.get(58).ends_with("send the request again"), "{refused}");
    index.follow(&harness);
    fill(&mut harness, "newer");
    harness.expect_message(0, "35=8|150=0|11=newer");
    harness.take_messages(0);

    let phase = |phase| SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act: act() };
    harness.core.submit(harness.now, &phase(Phase::Closed));
    harness.core.submit(harness.now, &EndDay { act: act() });
    harness.core.submit(harness.now, &phase(Phase::Continuous));
    harness.settle();
    // The index does not know yet that the day has ended.
    fill(&mut harness, "order-0");
    harness.expect_message(0, "35=8|150=0|11=order-0");
}

#[test]
fn a_batch_waits_for_an_index_that_is_behind_and_orders_of_others_do_not() {
    let (mut harness, index) = harness();
    index.follow(&harness);
    index.answers().is_behind = true;
    let mut operations = Vec::new();
    let open = batch::Open { name: AccountName::encode(b"alice").unwrap(), id: id("open") };
    batch::Operation::new(batch::Action::Open(&open), Attachments::NONE).write(&mut operations);
    harness.send_batch(0, 1, &operations);
    harness.order(1, "order", 1, 1, "1.00");
    harness.run_steps(20);
    let has =
        |harness: &Harness, kind: EventKind| harness.events().any(|event| event.header().kind == kind as u8);
    assert!(has(&harness, EventKind::Accepted) && !has(&harness, EventKind::AccountOpened));
    index.answers().is_behind = false;
    harness.run_steps(20);
    assert!(has(&harness, EventKind::AccountOpened));
}
