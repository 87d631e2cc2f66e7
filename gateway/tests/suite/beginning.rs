//! A gateway that starts when the streams do not reach back to the first frames and events begins with a
//! snapshot.

use crate::harness::{Harness, HarnessConfig};
use wire::Incarnation;

/// Trades, takes a snapshot, and drops everything before it from the streams.
fn with_a_snapshot() -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.log_on([0, 2]);
    harness.order(0, "resting", 2, 10, "1.00");
    harness.order(2, "taking", 1, 4, "1.00");
    harness.send(0, "D", "11=paid|55=FND|54=1|38=1|40=2|44=2.00|1=11");
    harness.settle();
    harness.take_snapshot();
    harness.core.forget_published();
    harness
}

/// Logs clients on again whose gateway was started anew.
fn log_on_anew<const N: usize>(harness: &mut Harness, clients: [usize; N]) {
    for client in clients {
        harness.connect_with_reset(client, 0);
    }
    harness.settle();
    for client in clients {
        harness.expect_message(client, "35=A|141=Y");
        assert!(harness.is_logged_on(client));
        // Reports that the former incarnation may have sent are sent again.
        assert!(harness.take_messages(client).iter().all(|message| message.get(97) == "Y"));
    }
}

#[test]
fn a_gateway_that_begins_with_a_snapshot_trades_like_one_with_the_whole_log() {
    let mut harness = with_a_snapshot();
    let events = harness.core.events.len() as u64;
    harness.restart(0, true);
    harness.settle();
    assert!(harness.gateway(0).is_open());
    assert_eq!(harness.gateway(0).incarnation(), Incarnation(2));
    assert_eq!(harness.node(0).committed(), harness.core.last());
    log_on_anew(&mut harness, [0, 2]);
    // An order from before is filled, an id from before is known, and so are an account and its money.
    harness.order(2, "more", 1, 6, "1.00");
    harness.settle();
    harness.order(0, "resting", 1, 1, "1.00");
    harness.order(0, "second", 2, 1, "1.05");
    harness.settle();
    let filled = harness.expect_message(0, "150=F|11=resting|32=6|151=0|55=ABC|31=1.00");
    assert!(filled.number(17) > events, "{filled}");
    harness.expect_message(0, "150=8|11=resting|103=6");
    harness.expect_message(0, "150=0|11=second");
    harness.send(0, "G", "11=dearer|41=paid|55=FND|54=1|38=1|40=2|44=2.01|1=11");
    harness.settle();
    harness.expect_message(0, "150=5|11=dearer|41=paid|55=FND|44=2.01");
}

#[test]
fn a_snapshot_tells_which_loggers_vote_in_its_epoch() {
    let mut harness = with_a_snapshot();
    harness.restart(0, false);
    harness.settle();
    log_on_anew(&mut harness, [0]);
    // From here on only the loggers' acknowledgements show what is committed.
    harness.core.leads_in_silence = true;
    harness.order(0, "told", 2, 1, "1.05");
    harness.run_steps(40);
    harness.expect_message(0, "150=0|11=told");
}

#[test]
fn without_a_snapshot_a_gateway_waits_for_the_first_frame_and_refuses_logons() {
    let mut harness = with_a_snapshot();
    harness.lose_archive();
    harness.restart(0, false);
    harness.run_seconds(20);
    assert!(!harness.gateway(0).is_open());
    assert_eq!(harness.node(0).committed(), wire::Position::GENESIS);
}

#[test]
fn a_change_of_sequencers_during_and_after_the_begin_with_a_snapshot_loses_nothing() {
    for turns in [0, 1, 2, 3, 5, 8, 13, 40] {
        let mut harness = with_a_snapshot();
        harness.restart(0, false);
        harness.run_steps(turns);
        harness.fail_over(0);
        harness.keep_log();
        harness.settle();
        assert!(harness.gateway(0).is_open(), "after {turns} turns");
        log_on_anew(&mut harness, [0]);
        harness.order(0, "after", 2, 1, "1.05");
        harness.settle();
        harness.expect_message(0, "150=0|11=after");
    }
}
