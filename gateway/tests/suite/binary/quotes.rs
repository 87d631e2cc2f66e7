//! Mass quotes and market-maker protection.

use super::{ABC, Peer, logon, reject, start};
use exchange_messages::event::RejectReason;
use exchange_messages::quotes::{MAX_QUOTES, PullReason, QuoteStatus};
use exchange_messages::{Price, Qty};
use sbe::GatewayMessage::{ExecutionReport, ProtectionNotice, QuoteReport};
use sbe::orders::ExecutionKind;
use sbe::quotes::{MassQuote, ProtectedInstrument, Quote, QuoteProtection};
use sbe::session::Logon;

fn quote(id: &str, bid: i64, offer: i64) -> Quote {
    Quote {
        instrument: ABC,
        bid_price: Price(bid),
        bid_quantity: Qty(10),
        offer_price: Price(offer),
        offer_quantity: Qty(10),
        entry_id: id.into(),
    }
}

#[test]
fn a_market_maker_that_was_away_learns_of_its_fill_and_that_its_quotes_were_pulled() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let request = MassQuote {
        protection_fills: 1,
        protection_window_ms: 1_000,
        ..MassQuote::new("q", vec![quote("e", 95, 105)])
    };
    let [QuoteReport(answer)] = &peer.ask(&mut harness, &request)[..] else { panic!() };
    assert_eq!((answer.status, answer.rejected.len()), (QuoteStatus::Accepted, 0));
    harness.break_connection(peer.0);
    harness.log_on([2]);
    harness.order(2, "x", 1, 4, "1.05");
    harness.settle();
    let (peer, missed) =
        Peer::connect(&mut harness, 1, &Logon { last_report: answer.report, ..logon("CLIENT1") });
    let [
        _,
        ExecutionReport(fill),
        ExecutionReport(bid),
        ExecutionReport(_),
        ProtectionNotice(_),
        QuoteReport(notice),
        _,
    ] = &missed[..]
    else {
        panic!("{missed:?}")
    };
    assert_eq!(
        (fill.client_order_id.to_string().as_str(), fill.trade_quantity, bid.kind),
        ("e", Qty(4), ExecutionKind::Cancelled)
    );
    assert_eq!((notice.status, notice.cancelled, notice.request_id.len()), (QuoteStatus::Pulled, 2, 0));
    assert!(
        matches!(&peer.ask(&mut harness, &request)[..], [QuoteReport(answer)] if answer.status == QuoteStatus::Suspended)
    );
}

#[test]
fn the_largest_mass_quote_has_room_for_the_rejection_of_every_entry() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let mut request = MassQuote::new("q", vec![quote("e", -5, 105); MAX_QUOTES]);
    let [QuoteReport(answer)] = &peer.ask(&mut harness, &request)[..] else { panic!() };
    let reasons = answer.rejected.iter().map(|entry| (entry.bid_reason, entry.offer_reason));
    assert!(reasons.eq([(Some(RejectReason::PriceNotPositive), None); MAX_QUOTES]), "{answer:?}");
    request.quotes.push(quote("e", 95, 105));
    assert!(reject(&peer.ask(&mut harness, &request)).text.ends_with(b"80 is the limit: split it"));
}

#[test]
fn a_notice_says_which_limit_has_pulled_the_quotes() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let instruments = vec![ProtectedInstrument { instrument: ABC }];
    let protection = QuoteProtection {
        window_ms: 1_000,
        net_quantity: Qty(4),
        instruments,
        request_id: "p".into(),
        ..Default::default()
    };
    peer.ask(&mut harness, &MassQuote::new("q", vec![quote("e", 95, 105)]));
    assert!(matches!(&peer.ask(&mut harness, &protection)[..], [QuoteReport(set)] if set.cancelled == 0));
    harness.log_on([2]);
    harness.order(2, "x", 1, 4, "1.05");
    let [_, _, _, ProtectionNotice(notice), QuoteReport(pulled)] = &peer.receive(&mut harness)[..] else {
        panic!()
    };
    assert_eq!(
        (notice.reason, notice.instrument, notice.report),
        (Some(PullReason::NetQuantity), ABC, pulled.report)
    );
    let answers = peer.ask(&mut harness, &QuoteProtection { window_ms: 0, ..protection });
    assert!(reject(&answers).text.ends_with(b"need a windowMs above 0"));
}
