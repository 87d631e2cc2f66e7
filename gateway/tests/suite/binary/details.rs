//! Parties and short sales.

use super::{Peer, order, reject, start};
use exchange_messages::OrderId;
use exchange_messages::terms::Side;
use sbe::GatewayMessage::{ExecutionReport, OrderDetails};
use sbe::details::{DetailedOrder, DetailedReplace, Party, ShortSale};
use sbe::orders::NewOrder;
use sbe::session::Logout;

fn party(id: &str) -> Party {
    Party { role: 3, source: b'D', party_id: id.into() }
}

fn short_sale(side: Side, parties: Vec<Party>) -> DetailedOrder {
    let NewOrder { terms, account, amount, on_behalf_of, request_id } = order("a", side, 10, 100);
    DetailedOrder {
        terms,
        account,
        amount,
        on_behalf_of,
        short_sale: Some(ShortSale::Marked),
        parties,
        request_id,
    }
}

#[test]
fn the_details_of_an_order_come_with_its_reports_in_both_protocols() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let order = short_sale(Side::Sell, vec![party("first"), Party { role: 0, source: 0, ..party("plain") }]);
    let [OrderDetails(details), ExecutionReport(accepted)] = &peer.ask(&mut harness, &order)[..] else {
        panic!()
    };
    assert_eq!(
        (details.report, details.short_sale, &details.parties),
        (accepted.report, order.short_sale, &order.parties)
    );
    let replace = DetailedReplace {
        terms: order.terms,
        order_id: OrderId(0),
        on_behalf_of: order.on_behalf_of,
        short_sale: Some(ShortSale::Exempt),
        parties: vec![party("second")],
        request_id: "b".into(),
        original_id: "a".into(),
    };
    assert!(
        matches!(&peer.ask(&mut harness, &replace)[..], [OrderDetails(details), _] if details.parties == replace.parties)
    );
    peer.ask(&mut harness, &Logout::default());
    harness.log_on([0, 2]);
    harness.order(2, "x", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "11=b|150=F|54=6|453=1|448=second|447=D|452=3");
}

#[test]
fn details_that_fix_cannot_carry_are_rejected_by_their_field() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    for (order, text) in [
        (short_sale(Side::Buy, Vec::new()), "shortSale must be null"),
        (short_sale(Side::Sell, vec![party("a"), party("b\x01")]), "party 2: partyId"),
        (short_sale(Side::Sell, vec![Party { role: 99, ..party("a") }]), "party 1: role is 99"),
        (short_sale(Side::Sell, vec![Party { source: 1, ..party("a") }]), "party 1: source is 1"),
        (short_sale(Side::Sell, vec![party("someone"); 100]), "parties take"),
    ] {
        let answers = peer.ask(&mut harness, &order);
        assert!(reject(&answers).text.starts_with(text.as_bytes()), "{answers:?}");
    }
}
