//! Sessions begin, end, resume, and move to other gateways.

use crate::harness::{Harness, HarnessConfig};
use exchange_messages::ExchangeEvent;
use exchange_messages::command::LogoutReason;
use exchange_messages::event::EventData;
use gateway::CommandId;
use wire::{Frame, Incarnation, NodeId, SessionId};

fn two_gateways() -> Harness {
    Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() })
}

/// The reasons of a session's ends in the log.
fn logout_reasons(harness: &Harness, session: u32) -> Vec<LogoutReason> {
    let of = harness.events().filter(|event| { event.header().session } == SessionId(session));
    let reasons = of.filter_map(|event| match event.data().unwrap() {
        EventData::SessionClosed(closed) => Some(closed.reason),
        _ => None,
    });
    reasons.collect()
}

#[test]
fn a_logon_is_answered_only_after_the_exchange_has_sequenced_it() {
    let mut harness = Harness::new();
    harness.core.engine_runs = false;
    harness.connect(0, 0);
    harness.run_steps(50);
    harness.expect_nothing(0);
    harness.core.engine_runs = true;
    harness.settle();
    harness.expect_message(0, "35=A|34=1|98=0|108=30|141=");
    assert_eq!(harness.core.engine.machine().session(SessionId(1)).unwrap().owner.unwrap().gateway.0, 10);
}

#[test]
fn a_logon_that_the_core_does_not_answer_is_refused_in_time() {
    let mut harness = Harness::new();
    harness.network.cut = true;
    harness.connect(0, 0);
    harness.run_seconds(4);
    harness.expect_nothing(0);
    harness.run_seconds(2);
    harness.expect_silent_close(0);
    assert!(!harness.is_connected(0));
    // The network is back, and so is the client. The logon that was given up changes nothing.
    harness.network.cut = false;
    harness.connect(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A");
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    assert!(harness.received(0).iter().any(|message| message.has("150=0|11=a")), "{:?}", harness.received(0));
}

#[test]
fn refusals_of_a_gateway_that_does_not_know_the_numbers_never_take_that_of_a_report() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|34=2");
    harness.network.cut = true;
    harness.restart(0, false);
    harness.run_steps(5);
    for _ in 0..5 {
        harness.connect(0, 0);
        harness.settle();
        harness.expect_silent_close(0);
    }
}

#[test]
fn a_logon_before_the_gateway_is_open_is_refused() {
    let mut harness = Harness::new();
    harness.network.cut = true;
    harness.restart(0, false);
    harness.run_steps(5);
    harness.connect(0, 0);
    harness.settle();
    harness.expect_silent_close(0);
    assert!(!harness.gateway(0).is_open());
}

#[test]
fn a_logout_is_answered_and_sent_to_the_exchange() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.log_out(0);
    harness.settle();
    harness.expect_message(0, "35=5");
    assert_eq!(logout_reasons(&harness, 1), [LogoutReason::Requested]);
    assert_eq!(harness.core.engine.machine().session(SessionId(1)).unwrap().owner, None);
    assert_eq!(harness.gateway(0).logged_on(), 0);
}

#[test]
fn the_exchange_is_told_once_of_a_lost_connection() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.disconnect(0);
    harness.settle();
    assert_eq!(logout_reasons(&harness, 1), [LogoutReason::Disconnected]);
    // A connection that never logs on begins and ends no session.
    harness.connect(0, 0);
    harness.disconnect(0);
    harness.settle();
    assert!(logout_reasons(&harness, 1).len() <= 2, "{:?}", logout_reasons(&harness, 1));
}

#[test]
fn a_client_that_was_away_gets_the_missed_reports_through_any_gateway() {
    for gate in [0, 1] {
        let mut harness = two_gateways();
        harness.log_on([0, 1]);
        harness.order(0, "rests", 1, 10, "10.00");
        harness.settle();
        harness.expect_message(0, "150=0|34=2");
        harness.disconnect(0);
        harness.settle();
        harness.order(1, "hits", 2, 4, "10.00");
        harness.order(1, "again", 2, 6, "10.00");
        harness.settle();
        harness.connect(0, gate);
        harness.settle();
        harness.expect_message(0, "35=A|34=3");
        harness.expect_message(0, "35=8|150=F|11=rests|32=4|14=4|151=6|43=|97=");
        harness.expect_message(0, "35=8|150=F|11=rests|32=6|14=10|151=0|43=|97=|39=2");
        harness.expect_nothing(0);
    }
}

/// The connection broke with reports on their way. The client comes back through a new process of the
/// gateway, or another gateway.
#[test]
fn messages_of_another_gateway_that_a_client_missed_are_resent_from_the_log() {
    for (gate, restart) in [(0, true), (1, false)] {
        let mut harness = two_gateways();
        harness.log_on([0, 1]);
        harness.order(0, "rests", 1, 10, "10.00");
        harness.settle();
        harness.take_messages(0);
        harness.stop_reading(0);
        harness.order(1, "hits", 2, 4, "10.00");
        harness.order(1, "again", 2, 6, "10.00");
        harness.settle();
        harness.disconnect(0);
        harness.settle();
        if restart {
            harness.shut_down(0);
            harness.settle();
            harness.restart(0, false);
            harness.settle();
        }
        harness.connect(0, gate);
        harness.settle();
        harness.expect_message(0, "35=A|34=5");
        harness.expect_message(0, "35=8|150=F|11=rests|32=4|34=3|43=Y|97=Y");
        harness.expect_message(0, "35=8|150=F|11=rests|32=6|34=4|43=Y|97=Y");
        let fills = harness.received(0).iter().filter(|message| message.get(150) == "F").count();
        assert_eq!((fills, harness.is_logged_on(0)), (2, true));
    }
}

#[test]
fn a_client_whose_gateway_died_continues_its_numbers_and_misses_nothing() {
    for gate in [0, 1] {
        let mut harness = two_gateways();
        harness.log_on([0]);
        harness.connect(1, 1);
        harness.settle();
        harness.order(0, "rests", 1, 10, "10.00");
        harness.settle();
        harness.network.cut = true;
        harness.order(0, "lost", 1, 10, "10.00");
        harness.run_steps(5);
        harness.restart(0, false);
        harness.run_steps(5);
        harness.network.cut = false;
        harness.order(1, "hits", 2, 10, "10.00");
        harness.settle();
        harness.connect(0, gate);
        harness.settle();
        // Numbers that the dead gateway may have used are skipped, and reports that it may have sent are sent
        // again.
        let logon = harness.expect_message(0, "35=A");
        assert!(logon.number(34) > 4_096, "{logon}");
        harness.expect_later(0, "150=0|11=rests|97=Y|43=");
        harness.expect_later(0, "150=F|11=rests|32=10|97=Y|43=");
        assert_eq!(
            harness.received(0).iter().filter(|message| message.has("11=rests")).count(),
            2,
            "it takes each once"
        );
        // The dead gateway may have refused it, so it is not executed late.
        let lost: Vec<_> = harness.received(0).iter().filter(|message| message.has("11=lost")).collect();
        assert!(lost.len() == 1 && lost[0].has("150=8|103=4"), "{lost:?}");
        assert!(harness.is_logged_on(0));
        harness.take_messages(0);
        harness.order(0, "next", 1, 1, "1.00");
        harness.settle();
        harness.expect_message(0, "150=0|11=next|97=");
    }
}

#[test]
fn a_client_that_resets_begins_at_one() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    harness.disconnect(0);
    harness.settle();
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A|34=1|141=Y");
    harness.order(0, "b", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=b|34=2");
}

#[test]
fn a_client_that_comes_back_at_once_is_answered_for_its_own_logon() {
    let mut harness = Harness::new();
    harness.core.engine_runs = false;
    harness.connect(0, 0);
    harness.run_steps(5);
    harness.disconnect(0);
    harness.run_steps(5);
    harness.connect(0, 0);
    harness.run_steps(5);
    harness.core.engine_runs = true;
    harness.settle();
    assert!(harness.is_logged_on(0));
    assert!(harness.core.engine.machine().session(SessionId(1)).unwrap().owner.is_some());
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    assert!(harness.received(0).iter().any(|message| message.has("150=0|11=a")), "{:?}", harness.received(0));
}

#[test]
fn a_session_moves_to_the_gateway_of_its_last_logon() {
    let mut harness = two_gateways();
    harness.log_on([0, 1]);
    harness.order(0, "rests", 1, 10, "10.00");
    harness.settle();
    let left = harness.connection_of(0);
    harness.connect(0, 1);
    harness.settle();
    let messages = harness.messages_on(left);
    assert!(messages.last().unwrap().has("35=5|58=logged on through another gateway"), "{messages:?}");
    assert!(harness.is_closed(left));
    harness.expect_message(0, "35=A");
    harness.order(1, "hits", 2, 10, "10.00");
    harness.settle();
    harness.expect_later(0, "150=F|11=rests|32=10");
    assert_eq!((harness.gateway(0).logged_on(), harness.gateway(1).logged_on()), (1, 1));
    assert_eq!(logout_reasons(&harness, 1), [], "the session was not closed at the exchange: it only moved");
}

#[test]
fn an_id_used_through_one_gateway_is_a_duplicate_through_another() {
    let mut harness = two_gateways();
    harness.log_on([0]);
    harness.order(0, "same", 1, 10, "10.00");
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    harness.take_messages(0);
    harness.order(0, "same", 1, 10, "10.00");
    harness.settle();
    harness.expect_message(0, "150=8|103=6|11=same");
    assert_eq!(harness.core.engine.machine().resting_orders(), 1);
}

#[test]
fn a_move_to_another_gateway_that_fails_loses_no_fill() {
    let mut harness = two_gateways();
    harness.log_on([0, 1]);
    harness.order(0, "rests", 1, 10, "10.00");
    harness.settle();
    // The logon reaches the exchange after the client is gone.
    harness.core.engine_runs = false;
    harness.connect(0, 1);
    harness.run_steps(5);
    harness.disconnect(0);
    harness.run_steps(5);
    harness.core.engine_runs = true;
    harness.settle();
    harness.order(1, "hits", 2, 10, "10.00");
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    let fills = harness.received(0).iter().filter(|message| message.has("150=F|11=rests|32=10")).count();
    assert_eq!(
        fills,
        1,
        "the gateway that owns the session keeps what the client must get: {:?}",
        harness.received(0)
    );
}

#[test]
fn the_last_of_two_logons_that_cross_has_the_session() {
    let mut harness = two_gateways();
    harness.core.engine_runs = false;
    harness.connect(0, 0);
    harness.run_steps(5);
    harness.disconnect(0);
    harness.run_steps(5);
    harness.connect(0, 1);
    harness.run_steps(5);
    let left = harness.connection_of(0);
    harness.connect(0, 0);
    harness.run_steps(5);
    harness.core.engine_runs = true;
    harness.settle();
    assert!(harness.is_logged_on(0) && harness.is_closed(left));
    assert_eq!((harness.gateway(0).logged_on(), harness.gateway(1).logged_on()), (1, 0));
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    let last = harness.received(0).last().unwrap();
    assert!(last.has("150=0|11=a"), "{last}");
}

#[test]
fn a_restarted_gateway_executes_nothing_twice_for_a_client_that_resets_its_numbers() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "done", 1, 10, "10.00");
    harness.settle();
    harness.network.cut = true;
    harness.order(0, "lost", 1, 10, "10.00");
    harness.run_steps(5);
    harness.restart(0, true);
    harness.network.cut = false;
    harness.settle();
    assert!(!harness.is_connected(0) && harness.gateway(0).is_open());
    assert_eq!(
        harness.core.engine.machine().resting_orders(),
        1,
        "the command of the former incarnation came too late"
    );
    assert!(harness.core.intake.counters().rejected_packets > 0);
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A|34=1|141=Y");
    harness.expect_message(0, "150=0|11=done|97=Y|34=2");
    harness.order(0, "done", 1, 10, "10.00");
    harness.order(0, "lost", 1, 10, "10.00");
    harness.settle();
    harness.expect_message(0, "150=8|103=6|11=done");
    harness.expect_message(0, "150=0|11=lost");
    assert_eq!(harness.core.engine.machine().resting_orders(), 2);
}

#[test]
fn a_gateway_that_shuts_down_logs_its_clients_out_and_tells_the_exchange() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.shut_down(0);
    harness.settle();
    harness.expect_message(0, "35=5|58=the gateway is shutting down");
    assert!(harness.is_closed(harness.connection_of(0)));
    assert_eq!(logout_reasons(&harness, 1), [LogoutReason::Gateway]);
}

#[test]
fn a_silent_client_gets_a_test_request_and_is_then_disconnected() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    let connection = harness.connection_of(0);
    // The client's process hangs: it neither reads nor sends.
    harness.freeze(0);
    harness.run_seconds(35);
    assert!(!harness.is_closed(connection));
    harness.run_seconds(60);
    assert!(harness.is_closed(connection));
    assert_eq!(logout_reasons(&harness, 1), [LogoutReason::Gateway]);
}

#[test]
fn an_idle_session_costs_the_same_after_many_connections() {
    let idle = |comings: u64| {
        let mut harness = Harness::new();
        for _ in 0..comings {
            harness.log_on([0]);
            harness.run_seconds(1);
            harness.disconnect(0);
            harness.settle();
        }
        harness.log_on([0]);
        harness.run_seconds(100);
        let before = harness.work_of(0);
        harness.run_seconds(200);
        assert!(harness.is_logged_on(0));
        harness.expect_nothing(0);
        harness.work_of(0) - before
    };
    assert_eq!(idle(20), idle(0));
}

/// The commands of gateway 0 in the log, of all its incarnations.
fn own_commands(harness: &Harness) -> Vec<CommandId> {
    let headers = harness.core.commands().into_iter().map(|frame| *Frame::read(&frame).unwrap().header());
    let own = headers.filter(|header| { header.source } == NodeId(10));
    own.map(|header| CommandId { incarnation: header.incarnation, number: { header.source_seq }.0 }).collect()
}

/// The exchange accepts nothing more of this process. If it stayed, its clients' orders would get no answer.
#[test]
fn a_gateway_ends_when_the_log_shows_a_later_incarnation() {
    let mut harness = Harness::new();
    harness.restart(0, false);
    harness.settle();
    let mut former = harness.another_process(0);
    former.begin(harness.now, Incarnation(1), &mut |_| {}).unwrap();
    let superseded =
        own_commands(&harness).into_iter().find_map(|command| former.handle_committed(command).err());
    let superseded = superseded.unwrap();
    assert_eq!((superseded.own, superseded.later), (Incarnation(1), Incarnation(2)));
}

/// This process gets its incarnation late: another one has had a later incarnation meanwhile.
#[test]
fn a_gateway_does_not_begin_an_incarnation_that_is_over() {
    let mut harness = Harness::new();
    harness.restart(0, false);
    harness.settle();
    let mut slow = harness.another_process(0);
    own_commands(&harness).into_iter().for_each(|command| slow.handle_committed(command).unwrap());
    let superseded =
        slow.begin(harness.now, Incarnation(1), &mut |_| panic!("it sends nothing")).unwrap_err();
    assert_eq!((superseded.own, superseded.later), (Incarnation(1), Incarnation(2)));
}

/// The supervisors have lost their state, and issue an incarnation that another process has had.
#[test]
fn a_gateway_ends_when_the_log_shows_commands_of_its_incarnation_that_it_never_sent() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    let mut again = harness.another_process(0);
    again.begin(harness.now, Incarnation(1), &mut |_| {}).unwrap();
    let superseded =
        own_commands(&harness).into_iter().find_map(|command| again.handle_committed(command).err());
    let superseded = superseded.unwrap();
    assert_eq!((superseded.own, superseded.later), (Incarnation(1), Incarnation(1)));
}

#[test]
fn a_gateway_without_an_incarnation_refuses_logons() {
    let mut harness = Harness::new();
    harness.core.admits = false;
    harness.restart(0, false);
    harness.connect(0, 0);
    harness.settle();
    harness.expect_silent_close(0);
    assert!(!harness.is_connected(0) && harness.core.incarnation_of(NodeId(10)) == Incarnation(1));
    harness.core.admits = true;
    harness.settle();
    assert_eq!(harness.gateway(0).incarnation(), Incarnation(2));
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A|34=1|141=Y");
}

/// Messages that the client sends during a pending logout are processed by the next gateway.
#[test]
fn a_drained_gateway_answers_its_clients_before_it_logs_them_out() {
    for answers in [true, false] {
        let mut harness = two_gateways();
        harness.log_on([0, 1]);
        harness.core.engine_runs = false;
        harness.order(0, "asked", 1, 1, "1.00");
        harness.run_steps(50);
        harness.core.report_drained(1, &[NodeId(10)]);
        harness.run_steps(20);
        harness.expect_message(1, "35=5|58=this gateway is being taken out of service: log on at another one, which resends what you have missed");
        harness.order(0, "behind", 1, 1, "1.00");
        harness.run_steps(20);
        harness.expect_nothing(0);
        if answers {
            harness.core.engine_runs = true;
            harness.settle();
            harness.expect_message(0, "150=0|11=asked");
        } else {
            harness.run_seconds(2);
        }
        harness.expect_message(0, "35=5");
        harness.expect_nothing(0);
        assert!(!harness.is_connected(0));
        harness.core.engine_runs = true;
        harness.connect(0, 1);
        harness.settle();
        for name in ["asked", "behind"] {
            let reports = harness.received(0).iter().filter(|message| message.get(11) == name);
            assert_eq!(reports.map(|message| message.get(150)).collect::<Vec<_>>(), ["0"], "{name}");
        }
        harness.connect(1, 0);
        harness.settle();
        harness.expect_silent_close(1);
        harness.core.report_drained(2, &[]);
        harness.settle();
        harness.connect(1, 0);
        harness.settle();
        harness.expect_message(1, "35=A");
    }
}

#[test]
fn a_gateway_that_is_not_drained_any_more_keeps_its_remaining_clients() {
    let mut harness = two_gateways();
    harness.log_on([0]);
    harness.core.engine_runs = false;
    harness.order(0, "asked", 1, 1, "1.00");
    harness.run_steps(50);
    harness.core.report_drained(1, &[NodeId(10)]);
    harness.run_steps(20);
    harness.order(0, "behind", 1, 1, "1.00");
    harness.run_steps(20);
    harness.core.report_drained(2, &[]);
    harness.core.engine_runs = true;
    harness.settle();
    harness.expect_message(0, "150=0|11=asked");
    harness.expect_message(0, "150=0|11=behind");
}
