//! Contracts over the binary protocol.

use super::{Peer, order, start};
use crate::contracts::{EXPIRY, QUESTION, WAIT, list, list_outcome, settle};
use crate::poss_dup::end_day;
use exchange_messages::attributes::REDUCE_ONLY;
use exchange_messages::contracts::{ContractState, MAX_DESCRIPTION_LEN, PositionShrank};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, InstrumentId, Money, Price};
use sbe::GatewayMessage::{
    AccountReport, Contracts, ExecutionReport, PositionUpdate, PositionsReport, Questions, ReduceOnlyNotice,
    RequestRejected, Settlement,
};
use sbe::accounts::AccountRequest;
use sbe::attributes::{AttributeValue, AttributedOrder};
use sbe::contracts::{ContractsRequest, PositionsRequest, QuestionsRequest, ValuedPosition};
use sbe::orders::NewOrder;
use sbe::session::Logon;

fn order_in(instrument: InstrumentId, id: &str, side: Side, quantity: u64, price: i64) -> NewOrder {
    let mut order = order(id, side, quantity, price);
    order.terms.instrument = instrument;
    order
}

#[test]
fn terms_come_in_pages_that_fit_a_message_and_end_with_the_removal() {
    let harness = &mut start();
    let ids: Vec<_> =
        (0..51).map(|nth| list(harness, &format!("C{nth}"), &"x".repeat(MAX_DESCRIPTION_LEN))).collect();
    let (peer, _) = Peer::log_on(harness, 0, "CLIENT1");
    settle(harness, ids[0], 30);
    let [Contracts(first)] = &peer.ask(harness, &ContractsRequest::default())[..] else { panic!() };
    let terms = &first.contract_list[0];
    assert_eq!(
        (first.contract_list.len(), terms.cap, terms.expiry, terms.description.len()),
        (50, Price(100), EXPIRY, MAX_DESCRIPTION_LEN)
    );
    let rest = ContractsRequest { first_instrument: first.next_instrument };
    let [Contracts(second)] = &peer.ask(harness, &rest)[..] else { panic!() };
    let [last] = &second.contract_list[..] else { panic!("{second:?}") };
    assert_eq!((last.instrument, last.state, last.final_price), (ids[0], ContractState::Settled, Price(30)));
    end_day(harness);
    assert!(matches!(&peer.ask(harness, &rest)[..], [Contracts(page)] if page.contract_list.is_empty()));
}

#[test]
fn a_question_shows_its_event_and_its_announced_result() {
    let harness = &mut start();
    let rain = list_outcome(harness);
    let (peer, _) = Peer::log_on(harness, 0, "CLIENT1");
    for is_announced in [false, true] {
        let [Questions(page)] = &peer.ask(harness, &QuestionsRequest::default())[..] else { panic!() };
        let [question, _] = &page.question_list[..] else { panic!("{page:?}") };
        assert_eq!(
            (question.instrument, question.waiting_time, &question.event_symbol),
            (rain, WAIT, &"WEATHER".into())
        );
        assert_eq!(
            (question.is_announced, question.payment_time > harness.now),
            (is_announced, is_announced)
        );
        settle(harness, rain, 0);
    }
}

#[test]
fn a_client_follows_its_position_from_the_first_fill_to_a_settlement_that_it_missed() {
    let harness = &mut start();
    let rain = list(harness, "RAIN", QUESTION);
    let ((long, _), (short, _)) = (Peer::log_on(harness, 0, "CLIENT1"), Peer::log_on(harness, 1, "CLIENT3"));
    short.ask(harness, &order_in(rain, "s", Side::Sell, 10, 40));
    let answers = long.ask(harness, &order_in(rain, "b", Side::Buy, 10, 40));
    let [_, PositionUpdate(update), ExecutionReport(fill)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!(
        (update.report, update.quantity, update.entry_price, update.paid),
        (fill.report, 10, Price(40), Money(-40_000))
    );

    let reduce = |id: &str, quantity| {
        let terms = order_in(rain, id, Side::Sell, quantity, 90).terms;
        AttributedOrder::new(id, terms, vec![AttributeValue::new(REDUCE_ONLY, 1)])
    };
    let answers = long.ask(harness, &reduce("much", 11));
    assert!(
        matches!(&answers[..], [RequestRejected(it)] if it.text.starts_with(b"reduce-only")),
        "{answers:?}"
    );
    let answers = long.ask(harness, &reduce("all", 10));
    assert!(
        matches!(&answers[..], [ReduceOnlyNotice(it), ExecutionReport(_)] if it.text.is_empty()),
        "{answers:?}"
    );
    short.ask(harness, &order_in(rain, "bid", Side::Buy, 4, 50));
    let answers = long.ask(harness, &order_in(rain, "sale", Side::Sell, 4, 50));
    let [_, PositionUpdate(update), _, ReduceOnlyNotice(notice), _] = &answers[..] else {
        panic!("{answers:?}")
    };
    assert_eq!((update.realized, notice.text.to_string().as_str()), (Money(4_000), PositionShrank::TEXT));

    let answers = long.ask(harness, &AccountRequest { request_id: "a".into(), ..AccountRequest::default() });
    assert!(
        matches!(&answers[..], [AccountReport(it)] if it.positions.last().unwrap().quantity == 6),
        "{answers:?}"
    );
    let request = PositionsRequest { request_id: "p".into(), ..PositionsRequest::default() };
    let [PositionsReport(report)] = &long.ask(harness, &request)[..] else { panic!() };
    let position = ValuedPosition {
        instrument: rain,
        quantity: 6,
        entry_price: Price(40),
        mark_price: Price(50),
        unrealized: Money(6_000),
        realized: Money(4_000),
    };
    assert_eq!(report.positions, [position]);

    harness.break_connection(long.0);
    harness.settle();
    settle(harness, rain, 100);
    let (_, missed) =
        Peer::connect(harness, 1, &Logon { last_report: report.report, ..super::logon("CLIENT1") });
    let [_, Settlement(paid), _] = missed[..] else { panic!("{missed:?}") };
    assert_eq!(
        (paid.account, paid.instrument, paid.quantity, paid.final_price, paid.paid, paid.realized),
        (AccountId(11), rain, 6, Price(100), Money(60_000), Money(36_000))
    );
}
