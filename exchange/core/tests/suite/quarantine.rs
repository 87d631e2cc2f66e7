//! Quarantined commands are answered, and change nothing else.

use exchange_messages::command::{EndDay, LogoutReason, MassCancel, ReplaceOrder, SessionLogout};
use exchange_messages::event::{OrderStatus, RejectReason, ResponseTo};
use exchange_messages::terms::{MassScope, Side};
use exchange_messages::{AccountId, OrderId, Qty};
use test_exchange::support;
use test_exchange::support::{
    ACME, ALICE, BOB, GATEWAY, INCARNATION, OwnedEvent, SentEvent, TestVenue, cancel, define, logon,
    mass_status, order, sent_events, status,
};
use wire::command::{Quarantine, RulesVersion, Snapshot, SnapshotReason, Tick};
use wire::{CommandBody, Frame, ReportSeq, Rules, SessionId};

/// Skips this command.
fn skip<B: CommandBody>(venue: &mut TestVenue, body: &B) -> Vec<SentEvent> {
    let bytes = venue.log.stamp(GATEWAY, INCARNATION, body);
    let frame = Frame::read(&bytes).expect("just stamped");
    venue.replica.skip(&frame).expect("the next frame of the same log");
    venue.audit();
    sent_events(&venue.replica)
}

#[test]
fn a_quarantined_request_is_rejected_with_its_cl_ord_id() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Side::Buy, 30, 100));
    let before = venue.replica.machine().digest();
    let events = skip(&mut venue, &order(BOB, "b", Side::Sell, 30, 100));
    let [SentEvent { session: BOB, report: ReportSeq(2), body: OwnedEvent::Rejected(body), .. }] = events[..]
    else {
        panic!("{events:?}")
    };
    assert_eq!((body.reason, { body.order.order }), (RejectReason::Quarantined, OrderId(0)));
    assert_eq!((body.order.cl_ord_id, body.order.status), (support::cl_ord_id("b"), OrderStatus::Rejected));
    assert_eq!({ body.order.leaves }, Qty(0));
    let events = skip(&mut venue, &cancel(ALICE, "x", "a", Side::Buy));
    let [SentEvent { session: ALICE, body: OwnedEvent::CancelRejected(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!((body.reason, body.response_to), (RejectReason::Quarantined, ResponseTo::Cancel));
    assert_eq!((body.request, body.orig_cl_ord_id), (support::cl_ord_id("x"), support::cl_ord_id("a")));
    let terms = order(ALICE, "r", Side::Buy, 40, 100).terms;
    let (cl_ord_id, orig_cl_ord_id) = (support::cl_ord_id("r"), support::cl_ord_id("a"));
    let replace = ReplaceOrder { session: ALICE, client_seq: 4, terms, cl_ord_id, orig_cl_ord_id };
    let events = skip(&mut venue, &replace);
    let [SentEvent { body: OwnedEvent::CancelRejected(body), .. }] = events[..] else { panic!("{events:?}") };
    assert_eq!((body.reason, body.response_to), (RejectReason::Quarantined, ResponseTo::Replace));
    assert_eq!({ body.instrument }, ACME);
    let mass = MassCancel {
        session: ALICE,
        client_seq: 5,
        scope: MassScope::Session,
        reserved: [0; 3],
        instrument: ACME,
        account: AccountId(0),
        cl_ord_id: support::cl_ord_id("m"),
    };
    let events = skip(&mut venue, &mass);
    let [SentEvent { body: OwnedEvent::MassCancelRejected(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!((body.reason, body.request), (RejectReason::Quarantined, support::cl_ord_id("m")));
    let events = skip(&mut venue, &status(ALICE, "a"));
    let [SentEvent { session: ALICE, body: OwnedEvent::StatusRejected(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!(
        (body.reason, body.asked, body.request),
        (RejectReason::Quarantined, support::cl_ord_id("a"), support::cl_ord_id("please"))
    );
    let events = skip(&mut venue, &mass_status(ALICE, MassScope::Session));
    let [SentEvent { body: OwnedEvent::MassStatusRejected(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!((body.reason, body.request), (RejectReason::Quarantined, support::cl_ord_id("all")));
    assert_eq!(venue.replica.machine().resting_orders(), 1, "the order still rests");
    assert_ne!(venue.replica.machine().digest(), before, "sessions have heard more");
    // The ClOrdID of the skipped order is free.
    let events = venue.send(&order(BOB, "b", Side::Sell, 30, 100));
    assert!(matches!(events[0].body, OwnedEvent::Accepted(_)), "{events:?}");
    assert_eq!(venue.replica.machine().resting_orders(), 0);
}

#[test]
fn a_quarantined_administrative_command_is_refused_and_changes_nothing() {
    let mut venue = TestVenue::new();
    let before = venue.replica.machine().digest();
    let refused = |events: &[SentEvent], to: SessionId| {
        let [SentEvent { session, body: OwnedEvent::AdministrationRefused(body), .. }] = events else {
            panic!("{events:?}")
        };
        assert_eq!((*session, body.reason), (to, RejectReason::Quarantined));
        body.kind
    };
    let events = skip(&mut venue, &define(exchange_messages::InstrumentId(2), b"BETA"));
    assert_eq!(refused(&events, SessionId(0)), 0x40);
    let events = skip(&mut venue, &RulesVersion { rules: Rules(exchange::RULES.0 + 1), reserved: [0; 4] });
    assert_eq!(refused(&events, SessionId(0)), 0x03, "unknown rules can be skipped too");
    let events = skip(&mut venue, &EndDay { act: Default::default() });
    assert_eq!(refused(&events, SessionId(0)), 0x50);
    assert_eq!(skip(&mut venue, &quarantine()), []);
    assert_eq!(skip(&mut venue, &Tick {}), []);
    assert_eq!(skip(&mut venue, &Snapshot { why: SnapshotReason::Asked, reserved: [0; 7] }), []);
    assert_eq!(venue.replica.machine().digest(), before);
    assert!(venue.replica.machine().instrument(exchange_messages::InstrumentId(2)).is_none());
}

#[test]
fn a_quarantined_request_to_the_ledger_is_rejected_and_uses_up_no_id() {
    let mut venue = support::venue_with(|_| {});
    let request = support::open_account(ALICE, "alice", "open-1");
    let events = skip(&mut venue, &request);
    let [SentEvent { session: ALICE, body: OwnedEvent::TransferRejected(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!((body.reason, body.id), (RejectReason::Quarantined, support::cl_ord_id("open-1")));
    assert!(matches!(venue.send(&request)[0].body, OwnedEvent::AccountOpened(_)));
}

/// A quarantine of a position that no log has.
fn quarantine() -> Quarantine {
    Quarantine {
        seq: wire::Seq(0),
        chain: wire::Chain(0),
        epoch: wire::Epoch(0),
        reserved: [0; 4],
        act: Default::default(),
    }
}

#[test]
fn a_quarantined_logon_or_logout_does_not_change_the_owner_of_the_session() {
    let mut venue = TestVenue::new();
    let (other, life) = (wire::NodeId(11), wire::Incarnation(1));
    let bytes = venue.log.stamp(other, life, &logon(ALICE));
    venue.replica.skip(&Frame::read(&bytes).expect("just stamped")).expect("follows");
    let events = sent_events(&venue.replica);
    assert!(
        matches!(events[..], [SentEvent { session: ALICE, body: OwnedEvent::AdministrationRefused(b), .. }]
            if b.kind == 0x11 && b.reason == RejectReason::Quarantined),
        "{events:?}"
    );
    let events = venue.send(&order(ALICE, "a", Side::Buy, 30, 100));
    assert!(matches!(events[0].body, OwnedEvent::Accepted(_)), "the gateway that had it has it: {events:?}");
    let out =
        SessionLogout { session: ALICE, client_seq: 9, reason: LogoutReason::Requested, reserved: [0; 7] };
    let events = skip(&mut venue, &out);
    assert!(
        matches!(events[..], [SentEvent { body: OwnedEvent::AdministrationRefused(b), .. }] if b.kind == 0x12)
    );
    let events = venue.send_from(other, life, &logon(ALICE));
    assert!(
        matches!(events[0].body, OwnedEvent::SessionOpened(_)),
        "a later logon takes it over: {events:?}"
    );
}

#[test]
fn a_quarantine_command_changes_only_the_running_digest() {
    let mut venue = TestVenue::new();
    let (before, running) = (venue.replica.machine().digest(), venue.replica.digest());
    assert_eq!(venue.send(&quarantine()), []);
    assert_eq!(venue.replica.machine().digest(), before);
    assert_ne!(venue.replica.digest(), running);
}
