//! Cancel on disconnect.

use Side::{Buy, Sell};
use exchange::Exchange;
use exchange_messages::command::{LogoutReason, ResetSeqNums, SessionLogon, SessionLogout, SetPhase};
use exchange_messages::event::{CancelReason, OrderStatus};
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen, OrderType, Phase, Side, TimeInForce};
use exchange_messages::{OrderId, Price};
use test_exchange::pair::OwnedCommand;
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, GATEWAY, INCARNATION, LIMITS, OwnedEvent, SentEvent, TestVenue, accepted, define, logon,
    order, with_terms,
};
use wire::command::{GatewayOpen, GatewayPresence, Presence, ResetTime, Tick};
use wire::operators::OperatorAction;
use wire::{Incarnation, Nanos, NodeId, Rules, SessionId};

const ELSEWHERE: NodeId = NodeId(11);

/// Alice has logged on with this rule, Bob with none. Each has an order.
fn venue(when: CancelWhen, after_ms: u32) -> (TestVenue, OrderId) {
    venue_under(exchange::RULES, when, after_ms)
}

fn venue_under(rules: Rules, when: CancelWhen, after_ms: u32) -> (TestVenue, OrderId) {
    let mut venue = TestVenue::empty_under(rules, LIMITS);
    venue.send(&define(support::ACME, b"ACME"));
    venue.send(&wanting(when, after_ms));
    venue.send(&logon(BOB));
    venue.send(&order(BOB, "b", Buy, 10, 100));
    let hers = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    (venue, hers)
}

fn wanting(when: CancelWhen, after_ms: u32) -> SessionLogon {
    SessionLogon { cancel: CancelOnDisconnect { when, reserved: 0, after_ms }, ..logon(ALICE) }
}

fn leaves(reason: LogoutReason) -> SessionLogout {
    SessionLogout { session: ALICE, client_seq: 9, reason, reserved: [0; 7] }
}

fn presence(presence: Presence) -> GatewayPresence {
    GatewayPresence { gateway: GATEWAY, presence, reserved: 0, incarnation: INCARNATION }
}

/// The orders that were cancelled because their client is gone.
fn cancelled(events: &[SentEvent]) -> Vec<(SessionId, OrderId)> {
    let gone = events.iter().filter_map(|events| match events.body {
        OwnedEvent::Cancelled(body) if body.reason == CancelReason::ClientGone => {
            assert_eq!(({ body.order }.status, { body.request }.is_empty()), (OrderStatus::Cancelled, true));
            Some((events.session, { body.order }.order))
        }
        _ => None,
    });
    gone.collect()
}

/// Advances the clock by this many milliseconds, and executes a tick.
fn later(venue: &mut TestVenue, ms: u64) -> Vec<(SessionId, OrderId)> {
    // Each timestamp is a nanosecond after the one before.
    venue.log.now.0 += ms * 1_000_000 - 1;
    cancelled(&venue.send(&Tick {}))
}

#[test]
fn each_kind_of_logout_cancels_the_orders_of_the_sessions_that_asked_for_it() {
    use CancelWhen::{Disconnected, Gone, LoggedOut, Never};
    for (when, reason, counts) in [
        (Never, LogoutReason::Disconnected, false),
        (Never, LogoutReason::Requested, false),
        (Disconnected, LogoutReason::Disconnected, true),
        (Disconnected, LogoutReason::Gateway, true),
        (Disconnected, LogoutReason::Requested, false),
        (LoggedOut, LogoutReason::Disconnected, false),
        (LoggedOut, LogoutReason::Gateway, false),
        (LoggedOut, LogoutReason::Requested, true),
        (Gone, LogoutReason::Disconnected, true),
        (Gone, LogoutReason::Requested, true),
    ] {
        let (mut venue, hers) = venue(when, 0);
        let events = venue.send(&leaves(reason));
        assert!(
            matches!(events[0].body, OwnedEvent::SessionClosed(_)),
            "first that it has ended: {events:?}"
        );
        let expected = if counts { vec![(ALICE, hers)] } else { vec![] };
        assert_eq!(cancelled(&events), expected, "{when:?} {reason:?}");
        assert_eq!(later(&mut venue, 100_000), [], "{when:?} {reason:?}");
        assert_eq!(venue.replica.machine().resting_orders(), if counts { 1 } else { 2 });
        venue.audit();
    }
}

#[test]
fn a_client_that_reconnects_in_time_keeps_its_orders_at_any_gateway() {
    let (mut venue, hers) = venue(CancelWhen::Disconnected, 500);
    venue.send(&leaves(LogoutReason::Disconnected));
    assert_eq!(later(&mut venue, 499), []);
    let back = SessionLogon { client_seq: 9, ..wanting(CancelWhen::Disconnected, 20) };
    venue.send_from(ELSEWHERE, INCARNATION, &back);
    assert_eq!(later(&mut venue, 10_000), [], "it is there");
    // A late logout through the gateway that had the session before.
    venue.send(&leaves(LogoutReason::Disconnected));
    assert_eq!(later(&mut venue, 10_000), []);
    venue.send_from(ELSEWHERE, INCARNATION, &leaves(LogoutReason::Disconnected));
    assert_eq!(later(&mut venue, 19), []);
    assert_eq!(later(&mut venue, 1), [(ALICE, hers)], "what it wanted last counts");
}

#[test]
fn orders_are_cancelled_before_the_first_command_after_the_delay() {
    let (mut venue, hers) = venue(CancelWhen::Gone, 500);
    venue.send(&leaves(LogoutReason::Requested));
    venue.log.now.0 += 500_000_000;
    let events = venue.send(&order(BOB, "s", Sell, 20, 100));
    assert_eq!(cancelled(&events), [(ALICE, hers)]);
    assert!(matches!(events[0].body, OwnedEvent::Cancelled(_)), "before anything else: {events:?}");
    let fills = events.iter().filter(|events| matches!(events.body, OwnedEvent::Filled(_))).count();
    assert_eq!(fills, 2, "only Bob's own order was left to meet: {events:?}");
}

#[test]
fn clients_of_a_lost_gateway_count_as_disconnected() {
    let (mut silent, hers) = venue(CancelWhen::Disconnected, 500);
    assert_eq!(cancelled(&silent.send(&presence(Presence::Silent))), []);
    assert_eq!(later(&mut silent, 300), []);
    silent.send(&presence(Presence::Silent));
    assert_eq!(later(&mut silent, 200), [(ALICE, hers)], "said twice, it counts from the first time");

    let (mut heard, hers) = venue(CancelWhen::Disconnected, 500);
    heard.send(&presence(Presence::Silent));
    heard.send(&presence(Presence::Heard));
    assert_eq!(later(&mut heard, 10_000), []);
    heard.send(&leaves(LogoutReason::Disconnected));
    assert_eq!(later(&mut heard, 500), [(ALICE, hers)], "it is as if nothing had been");

    let (mut restarted, hers) = venue(CancelWhen::Disconnected, 0);
    let open = GatewayOpen { version: 1, reserved: [0; 4] };
    assert_eq!(cancelled(&restarted.send_from(ELSEWHERE, Incarnation(9), &open)), [], "another gateway");
    let events = restarted.send_from(GATEWAY, Incarnation(INCARNATION.0 + 1), &open);
    assert_eq!(cancelled(&events), [(ALICE, hers)]);

    let (mut unasked, _) = venue(CancelWhen::LoggedOut, 0);
    assert_eq!(cancelled(&unasked.send(&presence(Presence::Silent))), []);
}

#[test]
fn orders_of_every_kind_are_cancelled_by_their_numbers_in_every_phase() {
    let (mut venue, first) = venue(CancelWhen::Gone, 0);
    let mut hers = vec![first];
    let kinds: [fn(&mut exchange_messages::terms::Terms); 4] = [
        |terms| terms.time_in_force = TimeInForce::GoodTillCancel,
        |terms| (terms.order_type, terms.stop_price) = (OrderType::Stop, Price(150)),
        |terms| terms.time_in_force = TimeInForce::AtTheClose,
        |terms| (terms.time_in_force, terms.expire) = (TimeInForce::GoodTillDate, Nanos(1 << 60)),
    ];
    for (nth, change) in kinds.into_iter().enumerate() {
        let name = format!("k{nth}");
        hers.push(accepted(&venue.send(&with_terms(order(ALICE, &name, Buy, 10, 90), change))));
    }
    let (phase, act) = (Phase::Halted, OperatorAction::default());
    venue.send(&SetPhase { instrument: support::ACME, phase, reserved: [0; 3], act });
    let events = cancelled(&venue.send(&leaves(LogoutReason::Requested)));
    assert_eq!(events, hers.into_iter().map(|order| (ALICE, order)).collect::<Vec<_>>());
    assert_eq!(venue.replica.machine().resting_orders(), 1);
    venue.audit();
}

#[test]
fn a_snapshot_contains_pending_cancels() {
    let (mut waiting, _) = venue(CancelWhen::Disconnected, 500);
    waiting.send(&leaves(LogoutReason::Disconnected));
    let mut bytes = Vec::new();
    waiting.replica.machine().snapshot(&mut bytes).expect("a vector takes everything");
    let restored =
        Exchange::new(LIMITS).expect("small").restore(&mut bytes.as_slice()).expect("just written");
    assert_eq!(restored.digest(), waiting.replica.machine().digest());
    assert_eq!(later(&mut waiting, 500).len(), 1);
    assert_ne!(restored.digest(), waiting.replica.machine().digest());
}

#[test]
fn under_rules_1_a_snapshot_contains_pending_cancels_and_is_unchanged_without_them() {
    let written = |venue: &TestVenue| {
        let mut bytes = Vec::new();
        venue.replica.machine().snapshot(&mut bytes).expect("a vector takes everything");
        bytes
    };
    let layout = |bytes: &[u8]| bytes[8];
    let (plain, _) = venue_under(Rules(1), CancelWhen::Never, 0);
    assert_eq!(layout(&written(&plain)), 1);
    let (mut waiting, _) = venue_under(Rules(1), CancelWhen::Disconnected, 500);
    assert_eq!(layout(&written(&waiting)), 4);
    waiting.send(&leaves(LogoutReason::Disconnected));
    let bytes = written(&waiting);
    let restored =
        Exchange::new(LIMITS).expect("small").restore(&mut bytes.as_slice()).expect("just written");
    assert_eq!(restored.digest(), waiting.replica.machine().digest());
    assert_eq!(later(&mut waiting, 500).len(), 1);
    assert_eq!(layout(&written(&waiting)), 6, "there is more to say of the order, but not of who is gone");
}

#[test]
fn a_refused_logon_does_not_stop_the_cancel() {
    let (mut venue, hers) = venue(CancelWhen::Disconnected, 500);
    venue.send(&leaves(LogoutReason::Disconnected));
    assert_eq!(later(&mut venue, 300), []);
    // The client has lost its message numbers, and does not ask for new ones.
    venue.send(&SessionLogon {
        client_seq: 1,
        reset: ResetSeqNums::No,
        ..wanting(CancelWhen::Disconnected, 500)
    });
    venue.send(&leaves(LogoutReason::Gateway));
    assert_eq!(later(&mut venue, 200), [(ALICE, hers)]);
}

#[test]
fn a_reset_of_the_time_leaves_a_disconnected_client_its_delay_since_rules_8() {
    for (rules, expected) in [(Rules(7), [1, 0, 0]), (Rules(8), [0, 0, 1])] {
        let (mut venue, _) = venue_under(rules, CancelWhen::Disconnected, 500);
        let right_time = venue.log.now;
        later(&mut venue, 3_600_000);
        venue.send(&leaves(LogoutReason::Disconnected));
        venue.log.now = right_time;
        let reset = OwnedCommand::extra(&ResetTime { act: support::act() });
        let frame = reset.stamp(&mut venue.log, GATEWAY, INCARNATION);
        let gone = [cancelled(&venue.apply(&frame)), later(&mut venue, 499), later(&mut venue, 1)];
        assert_eq!(gone.map(|orders| orders.len()), expected, "rules {rules}");
        let state = venue.replica.machine().cancel_on_disconnect(ALICE).unwrap();
        assert_eq!(state.rule, CancelOnDisconnect::NEVER);
    }
}
