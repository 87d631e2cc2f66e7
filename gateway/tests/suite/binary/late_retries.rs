//! Requests that say when they were first attempted.

use super::{Peer, executions, order, reject, start};
use crate::poss_dup::end_day;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::Side;
use sbe::GatewayMessage::RequestRejected;
use sbe::Message;
use sbe::orders::DatedRequest;
use wire::Nanos;

fn dated(first_attempt: Nanos, request: &impl Message) -> DatedRequest {
    let mut encoded = Vec::new();
    request.encode(&mut encoded);
    DatedRequest { first_attempt, encoded_request: encoded.as_slice().into() }
}

#[test]
fn the_engine_rejects_a_retry_after_the_end_of_the_day_and_the_id_can_be_used_anew() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let buy = order("a", Side::Buy, 10, 100);
    assert_eq!(executions(peer.ask(&mut harness, &dated(Nanos(0), &buy))).len(), 1);
    end_day(&mut harness);
    peer.receive(&mut harness);
    let answers = peer.ask(&mut harness, &dated(Nanos(0), &buy));
    let [RequestRejected(rejected)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!(rejected.reason, RejectReason::IdUnchecked);
    assert_eq!(executions(peer.ask(&mut harness, &dated(rejected.transact_time, &buy))).len(), 1);
}

#[test]
fn a_dated_request_needs_exactly_one_request_about_orders() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT2");
    let valid = dated(Nanos(0), &order("a", Side::Buy, 10, 100));
    let with = |bytes: &[u8]| DatedRequest { encoded_request: bytes.into(), ..valid };
    let bytes = &*valid.encoded_request;
    for invalid in
        [dated(Nanos(0), &valid), with(&[]), with(&bytes[..20]), with(&bytes[1..]), with(&bytes.repeat(2))]
    {
        assert!(reject(&peer.ask(&mut harness, &invalid)).text.starts_with(b"encodedRequest"));
    }
}
