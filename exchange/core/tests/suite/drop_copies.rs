//! Drop copies: a session receives the execution reports of others, each once and in order.

use Side::{Buy, Sell};
use exchange::Exchange;
use exchange_messages::command::{
    AssignSession, BustTrade, DefineAccount, DefineParticipant, NewOrder, SetDropCopy, StatusRequest,
};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{DropCopy, MassScope, Side};
use exchange_messages::{AccountId, ClOrdId, ParticipantId, ParticipantName, TradeId};
use test_exchange::support;
use test_exchange::support::{
    ACME, ALICE, BOB, LIMITS, OwnedEvent, SentEvent, TestVenue, accepted, cancel, define, logon, order,
    reason, rejected,
};
use wire::operators::OperatorAction;
use wire::{Outbound, ReportSeq, SessionId};

/// The session that receives copies.
const CAROL: SessionId = SessionId(3);
const DAVE: SessionId = SessionId(4);
/// Alice's participant, and its account.
const HOUSE: u32 = 1;
const VAULT: u32 = 7;

fn copying(session: SessionId, scope: MassScope, subject: u32, copies: DropCopy) -> SetDropCopy {
    SetDropCopy { session, scope, copies, reserved: [0; 2], subject, act: OperatorAction::default() }
}

/// Alice belongs to a participant with an account. There are no subscriptions yet.
fn venue() -> TestVenue {
    let mut venue = TestVenue::empty(LIMITS);
    let (participant, name) = (ParticipantId(HOUSE), ParticipantName::new(b"House").expect("short"));
    venue.send(&DefineParticipant { participant, reserved: [0; 4], name });
    venue.send(&DefineAccount { account: AccountId(VAULT), participant });
    venue.send(&AssignSession { session: ALICE, participant });
    venue.send(&define(ACME, b"ACME"));
    for session in [ALICE, BOB, CAROL, DAVE] {
        venue.send(&logon(session));
    }
    venue
}

fn give(venue: &mut TestVenue, to: SessionId, scope: MassScope, subject: u32) -> Vec<SentEvent> {
    venue.send(&copying(to, scope, subject, DropCopy::Given))
}

fn refusal(events: &[SentEvent]) -> Option<RejectReason> {
    match events {
        [SentEvent { body: OwnedEvent::AdministrationRefused(body), .. }] => Some(body.reason),
        _ => None,
    }
}

/// The events that a session received; for a copy, with the number and the session of the original.
fn to(session: SessionId, events: &[SentEvent]) -> Vec<(&'static str, Option<(Outbound, SessionId)>)> {
    let its = events.iter().filter(|events| events.session == session);
    its.map(|events| (events.body.name(), events.copy)).collect()
}

/// An order without an account, as Bob's are.
fn unbound(order: NewOrder) -> NewOrder {
    NewOrder { account: AccountId(0), ..order }
}

#[test]
fn a_drop_copy_follows_the_original_and_has_the_recipients_report_number() {
    let mut venue = venue();
    assert_eq!(refusal(&give(&mut venue, CAROL, MassScope::Session, ALICE.0)), None);
    let events = venue.send(&order(ALICE, "a", Buy, 10, 100));
    let [original, copy] = &events[..] else { panic!("two were expected: {events:#?}") };
    assert_eq!((original.session, original.copy), (ALICE, None));
    assert_eq!((copy.session, copy.copy), (CAROL, Some((original.outbound, ALICE))));
    assert_eq!((copy.body, copy.report), (original.body, ReportSeq(2)), "the logon was number 1");
}

#[test]
fn a_session_subscribed_by_session_account_and_participant_receives_one_copy() {
    let mut venue = venue();
    for (scope, subject) in
        [(MassScope::Participant, HOUSE), (MassScope::Account, VAULT), (MassScope::Session, ALICE.0)]
    {
        give(&mut venue, CAROL, scope, subject);
    }
    give(&mut venue, DAVE, MassScope::Account, VAULT);
    let events = venue.send(&order(ALICE, "a", Buy, 10, 100));
    let copied = Some((events[0].outbound, ALICE));
    assert_eq!(to(CAROL, &events), [("Accepted", copied)]);
    assert_eq!(to(DAVE, &events), [("Accepted", copied)]);
    assert_eq!(events.len(), 3);
    // Both sides of a match are reported, and the copies of a report follow it at once.
    give(&mut venue, CAROL, MassScope::Session, BOB.0);
    let events = venue.send(&unbound(order(BOB, "b", Sell, 10, 100)));
    let sessions: Vec<_> =
        events.iter().map(|events| (events.session, events.copy.map(|(_, of)| of))).collect();
    assert_eq!(
        sessions,
        [
            (BOB, None),
            (CAROL, Some(BOB)),
            (ALICE, None),
            (CAROL, Some(ALICE)),
            (DAVE, Some(ALICE)),
            (BOB, None),
            (CAROL, Some(BOB)),
        ]
    );
    let events = venue.send(&BustTrade { trade: TradeId(1), act: OperatorAction::default() });
    assert_eq!(to(DAVE, &events).len(), 1, "what becomes of a trade is a report too");
}

#[test]
fn answers_and_cancel_rejects_are_not_copied_and_rejected_orders_have_no_account() {
    let mut venue = venue();
    give(&mut venue, CAROL, MassScope::Session, ALICE.0);
    give(&mut venue, DAVE, MassScope::Account, VAULT);
    let events = venue.send(&order(ALICE, "a", Buy, 0, 100));
    assert_eq!((to(CAROL, &events).len(), to(DAVE, &events).len()), (1, 0), "anybody can name any account");
    assert_eq!(venue.send(&cancel(ALICE, "x", "never", Buy)).len(), 1);
    let (cl_ord_id, request, reserved) = (support::cl_ord_id("a"), ClOrdId::default(), [0; 3]);
    let (session, client_seq, instrument, side) = (ALICE, 9, ACME, Buy);
    let command = StatusRequest { session, client_seq, instrument, side, reserved, cl_ord_id, request };
    assert_eq!(venue.send(&command).len(), 1);
}

#[test]
fn a_drop_copy_session_cannot_enter_orders() {
    let mut venue = venue();
    accepted(&venue.send(&unbound(order(CAROL, "before", Buy, 10, 90))));
    give(&mut venue, CAROL, MassScope::Session, ALICE.0);
    assert_eq!(reason(&venue.send(&unbound(order(CAROL, "c", Buy, 10, 100)))), RejectReason::DropCopyOnly);
    assert_eq!(to(CAROL, &venue.send(&cancel(CAROL, "x", "before", Buy)))[0].0, "Cancelled");
    venue.send(&copying(CAROL, MassScope::Session, ALICE.0, DropCopy::Ended));
    accepted(&venue.send(&unbound(order(CAROL, "c", Buy, 10, 100))));
    assert_eq!(venue.send(&order(ALICE, "a", Buy, 10, 90)).len(), 1, "and is told no more");
    assert_eq!(rejected(&venue.send(&order(ALICE, "a", Buy, 10, 90))).0, RejectReason::DuplicateClOrdId);
}

#[test]
fn subscriptions_to_unknown_sources_and_above_the_limit_are_refused() {
    let mut venue = venue();
    let mut refused = |to, scope, subject| refusal(&give(&mut venue, to, scope, subject));
    assert_eq!(refused(CAROL, MassScope::Session, CAROL.0), Some(RejectReason::OutOfRange), "its own");
    assert_eq!(refused(CAROL, MassScope::Session, 99), Some(RejectReason::OutOfRange));
    assert_eq!(refused(SessionId(99), MassScope::Session, 1), Some(RejectReason::OutOfRange));
    assert_eq!(refused(CAROL, MassScope::Account, 99), Some(RejectReason::UnknownAccount));
    assert_eq!(refused(CAROL, MassScope::Participant, 5), Some(RejectReason::UnknownParticipant));
    assert_eq!(refused(CAROL, MassScope::Everything, 0), Some(RejectReason::OutOfRange));
    assert_eq!(refused(CAROL, MassScope::Account, VAULT), None);
    assert_eq!(refused(CAROL, MassScope::Account, VAULT), Some(RejectReason::AlreadyDefined));
    let ended = venue.send(&copying(DAVE, MassScope::Account, VAULT, DropCopy::Ended));
    assert_eq!(refusal(&ended), Some(RejectReason::OutOfRange), "it had none");

    let mut wide = TestVenue::with_limits(exchange::Limits { sessions: 40, ..LIMITS });
    let given: Vec<_> = (3..30)
        .map(|reader| refusal(&give(&mut wide, SessionId(reader), MassScope::Session, ALICE.0)))
        .collect();
    assert_eq!(given.iter().filter(|refusal| refusal.is_none()).count(), 16);
    assert_eq!(wide.send(&order(ALICE, "a", Buy, 10, 100)).len(), 17);
}

#[test]
fn drop_copy_subscriptions_are_part_of_the_state() {
    let mut venue = venue();
    give(&mut venue, CAROL, MassScope::Participant, HOUSE);
    give(&mut venue, DAVE, MassScope::Account, VAULT);
    let mut bytes = Vec::new();
    venue.replica.machine().snapshot(&mut bytes).expect("a vector takes everything");
    let restored =
        Exchange::new(LIMITS).expect("small").restore(&mut bytes.as_slice()).expect("just written");
    assert_eq!(restored.digest(), venue.replica.machine().digest());
    venue.send(&copying(DAVE, MassScope::Account, VAULT, DropCopy::Ended));
    assert_ne!(restored.digest(), venue.replica.machine().digest());
}
