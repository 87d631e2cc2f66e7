//! Ownership of sessions, report numbers, and the cluster's own commands.

use exchange::Owner;
use exchange_messages::command::{LogoutReason, ResetSeqNums, SessionLogout};
use exchange_messages::event::{OrderStatus, RejectReason};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, Price};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, GATEWAY, INCARNATION, LIMITS, OwnedEvent, SentEvent, TestVenue, accepted, book, cancel,
    cancel_rejected, define, logon, order, reason, rejected, replace,
};
use wire::command::{EpochStart, GatewayOpen, MAX_LOGGERS, RulesVersion, Tick};
use wire::{Chain, Epoch, Incarnation, NodeId, ReportSeq, Seq, SessionId};

use Side::{Buy, Sell};

#[test]
fn only_the_gateway_instance_that_owns_a_session_can_send_its_orders() {
    let mut venue = TestVenue::empty(LIMITS);
    venue.send(&define(support::ACME, b"ACME"));
    let command = order(ALICE, "a", Buy, 10, 100);
    assert_eq!(reason(&venue.send(&command)), RejectReason::NotLoggedOn, "before the logon");
    venue.send(&logon(ALICE));
    let later = Incarnation(INCARNATION.0 + 1);
    assert_eq!(reason(&venue.send_from(GATEWAY, later, &command)), RejectReason::NotLoggedOn, "another life");
    assert_eq!(
        reason(&venue.send_from(NodeId(11), INCARNATION, &command)),
        RejectReason::NotLoggedOn,
        "another gateway"
    );
    let not_logged_on = (RejectReason::NotLoggedOn, accepted(&venue.send(&command)), OrderStatus::New);
    let events = cancel_rejected(&venue.send_from(GATEWAY, later, &cancel(ALICE, "x", "a", Buy)));
    assert_eq!((events.0, events.1, events.2), not_logged_on);
    let events = cancel_rejected(&venue.send_from(GATEWAY, later, &replace(ALICE, "x", "a", Buy, 20, 100)));
    assert_eq!((events.0, events.1, events.2), not_logged_on);
    let bye =
        SessionLogout { session: ALICE, client_seq: 9, reason: LogoutReason::Disconnected, reserved: [0; 7] };
    let events = venue.send(&bye);
    assert!(
        matches!(events[..], [SentEvent { session: ALICE, body: OwnedEvent::SessionClosed(b), .. }] if { b.gateway } == GATEWAY)
    );
    assert_eq!(
        reason(&venue.send(&order(ALICE, "b", Buy, 10, 100))),
        RejectReason::NotLoggedOn,
        "after the logout"
    );
    assert_eq!(book(&venue, Buy), [(100, 10, 1)], "orders outlive their session");
}

#[test]
fn a_logon_through_another_gateway_takes_over_the_session_with_its_orders() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    let events = venue.send_from(NodeId(11), Incarnation(1), &logon(ALICE));
    assert!(matches!(events[..], [SentEvent { session: ALICE, body: OwnedEvent::SessionOpened(b), .. }]
            if { b.gateway } == NodeId(11) && { b.incarnation } == Incarnation(1) && b.reset == ResetSeqNums::No));
    let owner = Owner { gateway: NodeId(11), incarnation: Incarnation(1) };
    assert_eq!(venue.replica.machine().session(ALICE).and_then(|s| s.owner), Some(owner));
    let retry = venue.send_from(NodeId(11), Incarnation(1), &order(ALICE, "a", Buy, 10, 100));
    assert_eq!(rejected(&retry), (RejectReason::DuplicateClOrdId, id));
    assert_eq!(reason(&venue.send(&order(ALICE, "b", Buy, 10, 100))), RejectReason::NotLoggedOn);
}

#[test]
fn reports_are_numbered_within_their_session_from_one() {
    let mut venue = TestVenue::new();
    let mut reports: Vec<(SessionId, u32)> = Vec::new();
    for events in [
        venue.send(&order(ALICE, "a", Sell, 10, 100)),
        venue.send(&order(BOB, "b", Buy, 20, 100)),
        venue.send(&order(BOB, "b", Buy, 20, 100)),
    ] {
        reports.extend(events.iter().map(|t| (t.session, t.report.0)));
    }
    // The logons were number 1.
    assert_eq!(reports, [(ALICE, 2), (BOB, 2), (ALICE, 3), (BOB, 3), (BOB, 4)]);
    assert_eq!(venue.replica.machine().session(BOB).map(|s| s.last_report), Some(ReportSeq(4)));
}

#[test]
fn a_session_number_out_of_range_is_refused_but_answered() {
    let mut venue = TestVenue::new();
    let far = SessionId(LIMITS.sessions);
    let events = venue.send(&logon(far));
    let [SentEvent { session, report: ReportSeq(0), body: OwnedEvent::AdministrationRefused(body), .. }] =
        events[..]
    else {
        panic!("{events:#?}")
    };
    assert_eq!((session, body.kind, body.reason), (far, 0x11, RejectReason::NotLoggedOn));
    assert_eq!(reason(&venue.send(&order(far, "a", Buy, 10, 100))), RejectReason::NotLoggedOn);
    assert_eq!(reason(&venue.send(&order(SessionId(0), "a", Buy, 10, 100))), RejectReason::NotLoggedOn);
}

#[test]
fn an_instrument_is_defined_once() {
    let mut venue = TestVenue::new();
    let events = venue.send(&define(InstrumentId(5), b"NEW"));
    assert!(
        matches!(events[..], [SentEvent { session: SessionId(0), report: ReportSeq(0), body: OwnedEvent::InstrumentDefined(b), .. }]
            if { b.terms.instrument } == InstrumentId(5) && { b.terms.tick } == Price(5))
    );
    let events = venue.send(&define(InstrumentId(5), b"NEWER"));
    assert!(
        matches!(events[..], [SentEvent { session: SessionId(0), body: OwnedEvent::AdministrationRefused(b), .. }]
            if b.kind == 0x40 && b.reason == RejectReason::InstrumentRefused)
    );
    assert_eq!(venue.replica.machine().instruments().count(), 2);
}

#[test]
fn the_clusters_own_commands_are_announced_to_no_session() {
    let mut venue = TestVenue::empty(LIMITS);
    let start = EpochStart {
        parent_epoch: Epoch(0),
        sequencer: NodeId(1),
        logger_count: 0,
        parent_seq: Seq(0),
        parent_chain: Chain(0),
        nonce: 0,
        cluster: 0,
        loggers: [wire::command::LoggerMember::default(); MAX_LOGGERS],
        opening: wire::command::CommitStart::AtStart,
        adopted: Default::default(),
        reserved: [0; 6],
    };
    let events = venue.send(&start);
    assert!(
        matches!(events[..], [SentEvent { session: SessionId(0), body: OwnedEvent::EpochStarted(b), .. }]
            if { b.sequencer } == NodeId(1))
    );
    assert_eq!(venue.replica.machine().epoch(), Epoch(1));
    let events = venue.send(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
    assert!(
        matches!(events[..], [SentEvent { session: SessionId(0), body: OwnedEvent::RulesActivated(b), .. }]
            if { b.rules } == exchange::RULES)
    );
    assert_eq!(venue.replica.machine().rules(), exchange::RULES);
    let events = venue.send(&GatewayOpen { version: 1, reserved: [0; 4] });
    assert!(
        matches!(events[..], [SentEvent { session: SessionId(0), body: OwnedEvent::GatewayOpened(b), .. }]
            if { b.gateway } == GATEWAY && { b.incarnation } == INCARNATION)
    );
    assert_eq!(venue.send(&Tick {}), [], "time goes on in silence");
}
