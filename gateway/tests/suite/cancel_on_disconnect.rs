//! Cancel on disconnect, as it is configured and as a Logon asks for it.

use crate::harness::{Harness, HarnessConfig};
use crate::logons::logon_with_fields;
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen};
use fix::Version;
use wire::NodeId;
use wire::command::{GatewayPresence, Presence, Tick};

fn with_cancel_on_disconnect(when: CancelWhen, after_ms: u32) -> Harness {
    let cancel = CancelOnDisconnect { when, reserved: 0, after_ms };
    let mut harness = Harness::with(HarnessConfig { gateways: 2, cancel, ..HarnessConfig::default() });
    harness.log_on([0, 1]);
    harness.order(0, "hers", 1, 5, "10.00");
    harness.order(1, "his", 1, 5, "10.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=hers");
    harness
}

fn resting_orders(harness: &Harness) -> usize {
    harness.core.engine.machine().resting_orders()
}

/// Lets this many seconds pass at the exchange too.
fn run_exchange_seconds(harness: &mut Harness, seconds: u64) {
    harness.run_seconds(seconds);
    harness.core.submit(harness.now, &Tick {});
    harness.settle();
}

#[test]
fn the_orders_of_a_disconnected_client_are_cancelled_and_reported_when_it_is_back() {
    let mut harness = with_cancel_on_disconnect(CancelWhen::Disconnected, 0);
    harness.disconnect(0);
    harness.settle();
    assert_eq!(resting_orders(&harness), 1);
    harness.connect(0, 1);
    harness.settle();
    harness.expect_message(0, "35=A");
    let report =
        harness.expect_message(0, "150=4|39=4|11=hers|151=0|58=cancel on disconnect: the client was gone");
    assert_eq!(report.get(41), "", "the client did not ask for it");
}

#[test]
fn a_client_that_is_back_in_time_keeps_its_orders_through_any_gateway() {
    let mut harness = with_cancel_on_disconnect(CancelWhen::Disconnected, 3_000);
    harness.disconnect(0);
    run_exchange_seconds(&mut harness, 2);
    harness.connect(0, 1);
    harness.settle();
    harness.expect_message(0, "35=A");
    run_exchange_seconds(&mut harness, 10);
    assert_eq!(resting_orders(&harness), 2);
    harness.disconnect(0);
    run_exchange_seconds(&mut harness, 4);
    assert_eq!(resting_orders(&harness), 1);
}

#[test]
fn orders_are_cancelled_when_the_gateway_of_their_client_dies() {
    let mut harness = with_cancel_on_disconnect(CancelWhen::Disconnected, 1_000);
    let incarnation = harness.gateway(0).incarnation();
    harness.restart(0, false);
    harness.settle();
    assert_eq!(resting_orders(&harness), 2);
    run_exchange_seconds(&mut harness, 2);
    assert_eq!(resting_orders(&harness), 0, "the incarnation after {incarnation} shows that it is over");

    let mut harness = with_cancel_on_disconnect(CancelWhen::Disconnected, 1_000);
    let (presence, gateway) = (Presence::Silent, NodeId(10));
    harness.core.submit(harness.now, &GatewayPresence { gateway, presence, reserved: 0, incarnation });
    run_exchange_seconds(&mut harness, 2);
    assert_eq!(resting_orders(&harness), 0, "or the sequencer that it is silent");
}

#[test]
fn a_logon_can_ask_for_cancel_on_disconnect_in_both_versions() {
    for version in [Version::Fix42, Version::Fix44] {
        let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
        let client = harness.open_connection(0);
        let bytes = logon_with_fields(&harness, version, "35002=3|35003=2000|");
        harness.send_bytes(client, &bytes);
        harness.settle();
        assert!(harness.messages_on(client)[0].has("35=A"));
        let asked = harness.core.engine.machine().cancel_on_disconnect(wire::SessionId(1)).unwrap().rule;
        assert_eq!(asked, CancelOnDisconnect { when: CancelWhen::Gone, reserved: 0, after_ms: 2_000 });
    }
}

#[test]
fn the_configuration_applies_to_fields_that_a_logon_leaves_out() {
    let cancel = CancelOnDisconnect { when: CancelWhen::Disconnected, reserved: 0, after_ms: 700 };
    for (asked, when, after_ms) in [
        ("", CancelWhen::Disconnected, 700),
        ("35003=0|", CancelWhen::Disconnected, 0),
        ("35002=2|", CancelWhen::LoggedOut, 700),
        ("35002=0|", CancelWhen::Never, 0),
    ] {
        let mut harness = Harness::with(HarnessConfig { cancel, ..HarnessConfig::default() });
        let client = harness.open_connection(0);
        let bytes = logon_with_fields(&harness, Version::Fix44, asked);
        harness.send_bytes(client, &bytes);
        harness.settle();
        let rule = harness.core.engine.machine().cancel_on_disconnect(wire::SessionId(1)).unwrap().rule;
        assert_eq!(rule, CancelOnDisconnect { when, reserved: 0, after_ms }, "{asked}");
    }
}

#[test]
fn a_logon_with_an_invalid_cancel_on_disconnect_is_refused_with_the_reason() {
    for (fields, text) in [
        ("35002=4|", "CancelOnDisconnectType(35002)=4"),
        ("35002=1|35003=60001|", "CODTimeoutWindow(35003)=60001"),
        ("35002=1|35003=soon|", "CODTimeoutWindow(35003)=soon"),
    ] {
        let mut harness = Harness::new();
        let client = harness.open_connection(0);
        let bytes = logon_with_fields(&harness, Version::Fix44, fields);
        harness.send_bytes(client, &bytes);
        harness.settle();
        let messages = harness.messages_on(client);
        assert!(messages[0].has("35=5") && messages[0].get(58).contains(text), "{messages:?}");
        assert!(harness.is_closed(client));
    }
}

/// Who ends a session, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    ClientLogsOut,
    ConnectionBreaks,
    ClientFallsSilent,
    ExchangeLogsOut { is_answered: bool },
    GatewayStops,
    GatewayDies,
}

/// Each setting with each ending, and whether that cancels the orders. Only a Logout that the client begins is its own.
pub(crate) fn table() -> impl Iterator<Item = (CancelWhen, Ending, bool)> {
    let endings = [
        Ending::ClientLogsOut,
        Ending::ConnectionBreaks,
        Ending::ClientFallsSilent,
        Ending::ExchangeLogsOut { is_answered: true },
        Ending::ExchangeLogsOut { is_answered: false },
        Ending::GatewayStops,
        Ending::GatewayDies,
    ];
    let settings = [
        (CancelWhen::Never, false, false),
        (CancelWhen::Disconnected, false, true),
        (CancelWhen::LoggedOut, true, false),
        (CancelWhen::Gone, true, true),
    ];
    settings.into_iter().flat_map(move |(when, at_own, at_other)| {
        endings.map(|ending| (when, ending, if ending == Ending::ClientLogsOut { at_own } else { at_other }))
    })
}

#[test]
fn who_ends_a_session_and_its_setting_decide_whether_its_orders_are_cancelled() {
    for (when, ending, is_cancelled) in table() {
        let cancel = CancelOnDisconnect { when, reserved: 0, after_ms: 0 };
        let mut harness = Harness::with(HarnessConfig { cancel, ..HarnessConfig::default() });
        harness.log_on([0]);
        harness.order(0, "a", 1, 5, "10.00");
        harness.settle();
        match ending {
            Ending::ClientLogsOut => harness.log_out(0),
            Ending::ConnectionBreaks => harness.disconnect(0),
            Ending::ClientFallsSilent => {
                harness.freeze(0);
                harness.run_seconds(80);
            }
            Ending::ExchangeLogsOut { is_answered } => {
                harness.core.report_drained(1, &[NodeId(10)]);
                if !is_answered {
                    harness.freeze(0);
                    harness.run_seconds(15);
                }
            }
            Ending::GatewayStops => harness.shut_down(0),
            Ending::GatewayDies => harness.restart(0, false),
        }
        harness.settle();
        assert!(harness.is_closed(harness.connection_of(0)), "{ending:?}");
        assert_eq!(resting_orders(&harness) == 0, is_cancelled, "{when:?}, {ending:?}");
    }
}
