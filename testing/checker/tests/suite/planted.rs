//! Plants each defect that the checker promises to find into a run that is otherwise correct.

use crate::support;
use crate::support::{GATEWAY, Log, Message, TestRun, events_of, expected, order, stamp_of, view};
use checker::Promise::{
    EnginesAgree, EventsSound, GatewayOrder, LogsSound, NothingFalse, NothingLost, NothingTwice, OneHistory,
};
use checker::{Sessions, check};
use exchange_messages::event::{Accepted, OrderStatus};
use exchange_messages::terms::Side;
use exchange_messages::{EventData, ExchangeEvent};
use wire::command::{AdoptedHistory, CommitStart, EpochOpen, Tick};
use wire::event::EventMetadata;
use wire::{
    Chain, Digest, Epoch, Event, Frame, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq, Seq, SessionId,
    SourceSeq, frame,
};

/// A correct run with this log on all loggers, and its events and reports.
fn run_of(build: impl FnOnce(&mut Log)) -> TestRun {
    let mut log = Log::started();
    build(&mut log);
    TestRun::of(&log)
}

/// Changes the log of every logger.
fn each_log(test_run: &mut TestRun, change: impl Fn(&mut Log)) {
    test_run.logs.iter_mut().for_each(change);
}

#[test]
fn a_correct_run_passes_and_everything_in_it_is_checked() {
    let verdict = TestRun::clean().is_clean();
    let counts = verdict.counts;
    assert_eq!((counts.frames, counts.epochs, counts.gateway_instances, counts.commands), (10, 1, 1, 7));
    assert_eq!((counts.events, counts.accepted), (11, 4));
    assert_eq!((counts.acknowledged, counts.reports, counts.edge_reports), (3, 5, 1));
    assert_eq!((counts.unknown_in_history, counts.unknown_not_in_history), (1, 2));
    assert_eq!((counts.digests, counts.digest_positions), (2, 1));
    assert!(!verdict.to_string().contains("not shown"), "{verdict}");
}

#[test]
fn logs_and_journals_may_end_at_different_places() {
    let mut test_run = TestRun::clean();
    test_run.logs[0].frames.truncate(7);
    test_run.journals[1].truncate(4);
    test_run.is_clean();
}

#[test]
fn a_run_longer_than_a_segment_is_read_completely() {
    let mut test_run = run_of(|log| {
        for at in 0..200 {
            log.order(1 + at % 2, if at % 3 == 0 { Side::Sell } else { Side::Buy }, &format!("order-{at}"));
        }
    });
    let verdict = test_run.is_clean();
    assert_eq!((verdict.counts.accepted, verdict.counts.frames), (200, 205));
    let row = test_run.executions.pop().unwrap();
    test_run.executions.push(row.replace("100.50", "100.5"));
    test_run.is_clean();
}

#[test]
fn a_frame_that_is_missing_in_a_log_is_a_gap() {
    let mut test_run = TestRun::clean();
    test_run.logs[1].frames.remove(8);
    let verdict =
        test_run.assert_broken(&[LogsSound], &["logger-2: gap: frame 9 should stand", "and 10 does"]);
    assert_eq!(verdict.count(LogsSound), 1);
}

#[test]
fn a_frame_that_does_not_continue_the_chain_is_found() {
    let mut test_run = TestRun::clean();
    let (last, before) = (test_run.logs[2].frames.pop().unwrap(), test_run.logs[2].last());
    let wrong = Position { chain: Chain(before.chain.0 ^ 1), ..before };
    test_run.logs[2].stamp(last, wrong, 1, stamp_of(10));
    let verdict = test_run.check();
    // In the same epoch such a frame also differs from the history, so there are two findings.
    assert_eq!(support::broken(&verdict), [LogsSound, OneHistory], "{verdict}");
    assert!(verdict.against(LogsSound).words[0].contains("chain: frame 10"), "{verdict}");
}

#[test]
fn an_epoch_that_falls_is_found() {
    let mut log = Log::started();
    log.start(2, CommitStart::AtStart);
    log.tick();
    log.epoch = 1;
    log.tick();
    let test_run = TestRun::of(&log);
    test_run.assert_broken(&[LogsSound], &["epoch: frame 8", "is of epoch 1, the one before it of 2"]);
}

#[test]
fn a_time_stamp_that_goes_back_is_found() {
    let mut test_run = TestRun::clean();
    each_log(&mut test_run, |log| {
        let last = log.frames.pop().unwrap();
        let before = log.last();
        log.stamp(last, before, 1, stamp_of(3));
    });
    let mut at = test_run.logs[0].last();
    at.epoch = Epoch(1);
    test_run.journals = vec![events_of(&test_run.logs[0]); 3];
    test_run.engines.iter_mut().for_each(|engine| engine.at = at);
    let verdict = test_run.check();
    assert!(verdict.against(LogsSound).words[0].contains("time: frame 10"), "{verdict}");
    // The event of that frame carries the correct time stamp.
    assert!(verdict.against(EventsSound).words[0].contains("is not the stamp of"), "{verdict}");
}

#[test]
fn an_epoch_that_is_started_twice_in_one_log_is_found() {
    let mut log = Log::started();
    log.start(2, CommitStart::AtStart);
    log.start(2, CommitStart::AtStart);
    TestRun::of(&log).assert_broken(&[LogsSound], &["epoch 2 is started again by frame 7"]);
}

#[test]
fn an_epoch_that_two_logs_start_differently_is_found() {
    let mut log = Log::started();
    let mut other = log.clone();
    other.start(2, CommitStart::AtStart);
    log.tick();
    log.start(2, CommitStart::AtStart);
    log.tick();
    let mut test_run = TestRun::of(&log);
    test_run.logs[1] = other;
    test_run.assert_broken(&[LogsSound], &["epoch 2 was started twice", "logger-1", "logger-2"]);
}

#[test]
fn an_epoch_whose_first_frame_is_no_epoch_start_is_found() {
    let mut log = Log::started();
    log.epoch = 2;
    log.tick();
    TestRun::of(&log).assert_broken(&[LogsSound], &["epoch 2 begins with frame 6", "not an EpochStart"]);
}

#[test]
fn an_epoch_that_names_another_parent_is_found() {
    let mut log = Log::started();
    log.start(2, CommitStart::AtStart);
    let start = log.frames.pop().unwrap();
    log.epoch = 1;
    log.tick();
    let last = log.last();
    log.stamp(start, last, 2, stamp_of(7));
    TestRun::of(&log).assert_broken(&[LogsSound], &["epoch 2 names 1:5:", "follows 1:6:"]);
}

/// Epoch 1 up to frame 5. Then some loggers have frames of it that epoch 2 does not adopt.
fn forked(holders: &[usize], opening: CommitStart) -> TestRun {
    let mut log = Log::started();
    let mut other = log.clone();
    if opening == CommitStart::AtOpen {
        other.start(2, opening);
    }
    other.order(1, Side::Sell, "lost");
    log.start(3, CommitStart::AtStart);
    log.order(1, Side::Sell, "kept");
    let mut test_run = TestRun::of(&log);
    holders.iter().for_each(|at| test_run.logs[*at] = other.clone());
    test_run
}

#[test]
fn a_fork_on_a_minority_is_noted_and_tolerated() {
    let verdict = forked(&[1], CommitStart::AtStart).is_clean();
    assert_eq!((verdict.counts.forks, verdict.counts.forked_frames), (1, 1));
    assert!(verdict.to_string().contains("note: logger-2's log leaves the history with 1:6:"), "{verdict}");
}

#[test]
fn a_frame_on_a_majority_that_the_history_does_not_hold_was_overruled() {
    let verdict = forked(&[0, 2], CommitStart::AtStart)
        .assert_broken(&[OneHistory], &["committed frame 1:6:", "logger-1, logger-3 hold it"]);
    assert_eq!((verdict.count(OneHistory), verdict.history), (1, Some(1)));
}

#[test]
fn frames_on_a_majority_were_not_committed_while_their_epoch_was_not_open() {
    let mut test_run = forked(&[0, 2], CommitStart::AtOpen);
    test_run.is_clean();
    for at in [0, 2] {
        test_run.logs[at].sequencer_sends(&EpochOpen {});
    }
    test_run.assert_broken(&[OneHistory], &["committed frame 2:8:"]);
}

#[test]
fn a_logger_that_does_not_vote_in_the_epoch_makes_no_majority() {
    let test_run = forked(&[0, 2], CommitStart::AtStart);
    let directory = tempfile::tempdir().unwrap();
    let mut inputs = test_run.write(directory.path());
    inputs.loggers[2].node = Some(wire::NodeId(99));
    let verdict = check(&inputs, &mut |_| {}).unwrap();
    assert!(verdict.is_clean() && verdict.counts.forks == 2, "{verdict}");
}

#[test]
fn a_longer_log_of_an_older_epoch_is_not_the_history() {
    let mut test_run = forked(&[1], CommitStart::AtStart);
    for _ in 0..5 {
        test_run.logs[1].tick();
    }
    let verdict = test_run.is_clean();
    assert_eq!((verdict.history, verdict.last.epoch), (Some(0), Epoch(3)));
    // On two loggers, the frames beyond the end of the history are overruled as well.
    test_run.logs[2] = test_run.logs[1].clone();
    let verdict = test_run.assert_broken(&[OneHistory], &["the history ends before 8"]);
    assert_eq!(verdict.count(OneHistory), 6);
}

#[test]
fn two_frames_of_one_epoch_under_one_number_are_two_histories_even_on_a_minority() {
    let mut test_run = TestRun::clean();
    let last = test_run.logs[2].last().seq.0;
    test_run.logs[2] = test_run.logs[2].without(last);
    test_run.logs[2].tick();
    test_run.assert_broken(&[OneHistory], &["epoch 1 has two frames with number 10", "logger-3"]);
}

#[test]
fn a_repeated_gateway_number_is_found() {
    let test_run = run_of(|log| {
        log.order(1, Side::Sell, "a");
        log.number -= 1;
        log.order(1, Side::Sell, "b");
    });
    test_run.assert_broken(
        &[GatewayOrder],
        &["frame 7, number 4 of gateway 5 in incarnation 1", "the last one was 4"],
    );
}

#[test]
fn a_missing_gateway_number_is_found() {
    let test_run = run_of(|log| {
        log.number += 1;
        log.order(1, Side::Sell, "a");
    });
    test_run
        .assert_broken(&[GatewayOrder], &["number 5 of gateway 5", "a gap: the last number before it was 3"]);
}

#[test]
fn a_command_of_an_older_gateway_instance_after_a_newer_one_is_found() {
    let test_run = run_of(|log| {
        log.open_gateway(2);
        log.log_on(1);
        log.append(GATEWAY, 1, 4, &order(1, Side::Sell, "late"));
        log.order(1, Side::Sell, "good");
    });
    let verdict =
        test_run.assert_broken(&[GatewayOrder], &["comes after incarnation 2 was opened by frame 6"]);
    assert_eq!((verdict.count(GatewayOrder), verdict.counts.gateway_instances), (1, 2));
}

#[test]
fn a_gateway_instance_without_an_opening_is_found() {
    let test_run = run_of(|log| {
        (log.incarnation, log.number) = (2, 0);
        log.order(1, Side::Sell, "a");
    });
    test_run.assert_broken(&[GatewayOrder], &["begins without a GatewayOpen"]);
}

#[test]
fn an_acknowledged_order_that_the_history_does_not_hold_is_lost() {
    let test_run = TestRun::clean();
    // The same run without frame 8, order c, as if no log had ever had it.
    let log = test_run.logs[0].without(8);
    let mut lost = TestRun {
        requests: test_run.requests.clone(),
        executions: test_run.executions.clone(),
        ..TestRun::of(&log)
    };
    // Later numbers differ, so only earlier ones are compared.
    lost.requests.retain(|row| !row.contains("unanswered"));
    let verdict = lost.check();
    let words = &verdict.against(NothingLost).words;
    assert!(words.iter().any(|w| w.contains("holds report 10 on order 8 (c)")), "{verdict}");
    assert!(
        words.iter().any(|w| w.contains("order c of CLIENT1 was acknowledged, and the history")),
        "{verdict}"
    );
}

/// Orders a and b were acknowledged at 99. Then a power cut destroyed b's frame, and the cluster continued in
/// epoch 2 behind a.
fn after_a_power_cut(adopted: AdoptedHistory) -> TestRun {
    let mut before = Log::started();
    before.order(1, Side::Sell, "a");
    let mut log = before.clone();
    before.order(1, Side::Sell, "b");
    log.start_on(2, CommitStart::AtOpen, adopted);
    log.sequencer_sends(&EpochOpen {});
    log.open_gateway(2);
    log.log_on(2);
    log.order(2, Side::Sell, "x");
    let (old, mut test_run) = (TestRun::of(&before), TestRun::of(&log));
    let since = |row: &String| row.contains(",x,").then(|| row.replace(",99,", ",2000,"));
    test_run.executions =
        old.executions.iter().cloned().chain(test_run.executions.iter().filter_map(since)).collect();
    let rows = ["1,a,new,accepted,6,99", "1,b,new,accepted,7,99", "2,x,new,accepted,11,2000"];
    test_run.requests = rows.map(|row| format!("CLIENT{row}")).to_vec();
    test_run.sessions =
        Some([("CLIENT1".to_owned(), SessionId(1)), ("CLIENT2".to_owned(), SessionId(2))].into());
    test_run
}

#[test]
fn losses_accepted_by_an_operator_are_counted_and_break_nothing() {
    let verdict = after_a_power_cut(AdoptedHistory::MayLack).is_clean();
    let [loss] = verdict.losses[..] else { panic!("{verdict}") };
    assert_eq!((loss.epoch.0, loss.frames.0, loss.events.0), (2, 6, 6));
    assert_eq!((verdict.counts.acknowledged, verdict.counts.acknowledged_given_up), (3, 1), "{verdict}");
    assert_eq!((verdict.counts.reports, verdict.counts.reports_given_up), (3, 1), "{verdict}");
    assert!(verdict.to_string().contains("GIVEN UP: 1 acknowledged orders and 1 reports"), "{verdict}");
}

#[test]
fn losses_accepted_by_no_operator_break_the_guarantee() {
    let verdict = after_a_power_cut(AdoptedHistory::Whole).check();
    assert!(verdict.count(NothingLost) > 0 && verdict.count(NothingFalse) > 0, "{verdict}");
    // Only frames behind the parent, and only those reported before, may be lost.
    for row in ["CLIENT1,z,new,accepted,5,99", "CLIENT1,b,new,accepted,7,2000", "CLIENT1,b,new,accepted,7,"] {
        let mut test_run = after_a_power_cut(AdoptedHistory::MayLack);
        test_run.requests.push(row.to_owned());
        assert_eq!(test_run.check().count(NothingLost), 1, "{row}");
    }
    for row in ["CLIENT1,99,a,6,6,F,2,5,100.50,5,0", "CLIENT1,2000,b,7,7,0,0,,,0,5"] {
        let mut test_run = after_a_power_cut(AdoptedHistory::MayLack);
        test_run.executions.push(row.to_owned());
        assert!(test_run.check().count(NothingFalse) > 0, "{row}");
    }
}

#[test]
fn an_acknowledged_order_with_another_number_is_found() {
    let mut test_run = TestRun::clean();
    test_run.requests[2] = "CLIENT1,c,new,accepted,7".to_owned();
    test_run.assert_broken(&[NothingLost], &["as order 7; the journal of events has it as 8"]);
}

#[test]
fn an_acknowledged_order_of_another_session_is_lost() {
    let mut test_run = TestRun::clean();
    test_run.requests[2] = "CLIENT2,c,new,accepted,8".to_owned();
    test_run.assert_broken(&[NothingLost], &["the history holds no such order of session 2"]);
}

#[test]
fn a_retry_that_was_refused_is_no_second_execution() {
    let mut test_run = run_of(|log| {
        log.order(1, Side::Sell, "a");
        log.order(1, Side::Sell, "a");
    });
    test_run.requests = vec!["CLIENT1,a,new,accepted,6".to_owned()];
    assert_eq!(test_run.is_clean().counts.accepted, 1);
}

/// An event that accepts the order of this frame, as the next one of its journal.
fn accepted_again(test_run: &TestRun, seq: u64, report: u32, name: &str) -> Message {
    let address = EventMetadata {
        outbound: Outbound(test_run.journals[0].len() as u64 + 1),
        cause: test_run.logs[0].position(seq),
        timestamp: Nanos(stamp_of(seq)),
        session: SessionId(1),
        report: ReportSeq(report),
    };
    let order = view(address.cause, &order(1, Side::Sell, name), OrderStatus::New, 0);
    expected(address, &Accepted { order })
}

#[test]
fn an_order_that_was_accepted_twice_was_executed_twice() {
    let mut test_run = run_of(|log| {
        log.order(1, Side::Sell, "a");
        log.order(1, Side::Sell, "a");
    });
    test_run.executions.pop();
    test_run.journals.iter_mut().for_each(|journal| {
        journal.pop();
    });
    let again = accepted_again(&test_run, 7, 3, "a");
    test_run.journals.iter_mut().for_each(|journal| journal.push(again.clone()));
    test_run.assert_broken(
        &[NothingTwice],
        &["order a of session 1 stands 2 times in the history", "accepted 2 times"],
    );
}

#[test]
fn a_repeated_command_with_a_single_answer_is_found() {
    let mut test_run = run_of(|log| {
        log.order(1, Side::Sell, "a");
        log.order(1, Side::Sell, "a");
        log.order(2, Side::Sell, "b");
    });
    // As if the engine had executed the second one without an event.
    let silent: Vec<Message> = test_run.journals[0]
        .iter()
        .filter(|bytes| !matches!(Event::read(bytes).unwrap().data(), Ok(EventData::Rejected(_))))
        .cloned()
        .collect();
    let renumbered: Vec<Message> =
        silent.iter().enumerate().map(|(at, bytes)| numbered(bytes, at as u64 + 1)).collect();
    test_run.journals = vec![renumbered; 3];
    test_run.executions.clear();
    test_run.assert_broken(&[NothingTwice], &["accepted 1 times and refused 0 times"]);
}

/// The same event with another number.
fn numbered(bytes: &[u8], number: u64) -> Message {
    let mut bytes = bytes.to_vec();
    bytes[8..16].copy_from_slice(&number.to_le_bytes());
    resealed(bytes)
}

fn resealed(mut bytes: Message) -> Message {
    let crc = crc32fast::hash(&bytes[4..]);
    bytes[..4].copy_from_slice(&crc.to_le_bytes());
    bytes
}

#[test]
fn a_report_that_differs_from_the_journal_in_any_field_is_false() {
    let clean = TestRun::clean();
    // CLIENT1's fill of order a is event 8.
    let at = clean.executions.iter().position(|row| row.contains(",8,F,2,")).unwrap();
    let row = "CLIENT1,99,a,6,8,F,2,5,100.50,5,0";
    assert_eq!(clean.executions[at], row);
    for changed in [
        "CLIENT1,99,c,6,8,F,2,5,100.50,5,0",
        "CLIENT1,99,a,8,8,F,2,5,100.50,5,0",
        "CLIENT1,99,a,6,8,0,2,5,100.50,5,0",
        "CLIENT1,99,a,6,8,F,1,5,100.50,5,0",
        "CLIENT1,99,a,6,8,F,2,4,100.50,5,0",
        "CLIENT1,99,a,6,8,F,2,5,100.51,5,0",
        "CLIENT1,99,a,6,8,F,2,5,100.50,6,0",
        "CLIENT1,99,a,6,8,F,2,5,100.50,5,1",
        "CLIENT2,99,a,6,8,F,2,5,100.50,5,0",
        "CLIENT1,99,a,6,80,F,2,5,100.50,5,0",
        // An event without a report.
        "CLIENT1,99,a,6,1,F,2,5,100.50,5,0",
    ] {
        let mut test_run = clean.clone();
        test_run.executions[at] = changed.to_owned();
        let verdict = test_run.check();
        assert_eq!(support::broken(&verdict), [NothingFalse], "{changed}\n{verdict}");
        assert_eq!(verdict.count(NothingFalse), 1, "{changed}\n{verdict}");
    }
    let mut test_run = clean;
    test_run.executions[at] = "CLIENT1,99,a,6,8,F,2,4,100.50,5,0".to_owned();
    test_run.assert_broken(
        &[NothingFalse],
        &["the journal has for session 1: order 6 (a), exec type F, status 2, 5 at 100.50"],
    );
}

#[test]
fn a_report_on_an_order_that_the_history_does_not_hold_is_a_lost_order_as_well() {
    let mut test_run = TestRun::clean();
    test_run.executions.push("CLIENT1,99,z,9,80,0,0,,,0,5".to_owned());
    test_run.assert_broken(
        &[NothingLost, NothingFalse],
        &["the history has no such order", "the journal has no such event"],
    );
}

#[test]
fn two_different_reports_with_one_number_are_found() {
    let mut test_run = TestRun::clean();
    test_run.executions.push("CLIENT1,99,a,6,8,F,2,5,100.50,6,0".to_owned());
    test_run.assert_broken(&[NothingFalse], &["two different reports have the number 8"]);
}

#[test]
fn a_report_that_a_client_holds_twice_is_found_unless_it_is_marked_as_a_repetition() {
    let mut test_run = TestRun::clean();
    test_run.executions.push(test_run.executions[0].clone());
    let verdict = test_run.assert_broken(&[NothingFalse], &["CLIENT1 holds report 6 twice"]);
    assert_eq!(verdict.counts.repeated, 1);

    let directory = tempfile::tempdir().unwrap();
    let inputs = test_run.write(directory.path());
    let path = inputs.clients[0].join("executions.csv");
    let text = std::fs::read_to_string(&path).unwrap();
    let mut marked: Vec<String> = text.lines().map(|line| format!("{line},")).collect();
    marked[0].push_str("poss_resend");
    marked.last_mut().unwrap().push('Y');
    std::fs::write(&path, marked.join("\n") + "\n").unwrap();
    let verdict = check(&inputs, &mut |_| {}).unwrap();
    assert!(verdict.is_clean() && verdict.counts.repeated == 1, "{verdict}");
}

#[test]
fn an_order_that_was_refused_at_the_edge_and_executed_is_found() {
    let mut test_run = TestRun::clean();
    test_run.requests[3] = "CLIENT2,d,new,rejected,".to_owned();
    test_run.assert_broken(&[NothingFalse], &["CLIENT2 received a rejection of d; it was accepted as 10"]);
}

#[test]
fn a_report_of_an_event_whose_cause_is_not_in_the_history_is_void() {
    let mut test_run = TestRun::clean();
    // The last event, d's acceptance, was caused by a frame of another history.
    let last = test_run.journals[0].last().unwrap().clone();
    let mut bytes = last;
    bytes[40] ^= 1;
    let void = resealed(bytes);
    test_run.journals.iter_mut().for_each(|journal| *journal.last_mut().unwrap() = void.clone());
    test_run.assert_broken(
        &[EventsSound],
        &["event 11 is void: it was caused by 1:10:", "the history has 1:10:"],
    );
    test_run.executions.push("CLIENT2,99,d,10,11,0,0,,,0,5".to_owned());
    test_run.assert_broken(&[NothingFalse, EventsSound], &["and that event is void"]);
}

#[test]
fn an_event_behind_the_end_of_the_history_is_void() {
    let mut test_run = TestRun::clean();
    each_log(&mut test_run, |log| log.frames.truncate(9));
    test_run.engines.clear();
    test_run.assert_broken(&[EventsSound], &["event 11 is void", "the history has no such frame"]);
}

#[test]
fn a_journal_with_a_gap_or_with_another_event_is_found() {
    let mut test_run = TestRun::clean();
    test_run.journals[1].remove(6);
    test_run.assert_broken(&[EventsSound], &["logger-2: event 7 should follow event 6, and 8 does"]);

    let mut test_run = TestRun::clean();
    let again = test_run.journals[2][4].clone();
    test_run.journals[2][5] = numbered(&again, 6);
    test_run
        .assert_broken(&[EventsSound], &["event 6 is not the same in logger-1's journal and in logger-3's"]);
}

#[test]
fn an_events_sender_and_epoch_make_no_difference() {
    let mut test_run = TestRun::clean();
    for bytes in &mut test_run.journals[1] {
        wire::event::set_publisher(
            bytes,
            wire::event::PublishingEngine { epoch: Epoch(4), term: wire::Term(9), node: wire::NodeId(3) },
        );
    }
    test_run.is_clean();
}

#[test]
fn an_accepted_order_that_differs_from_its_command_is_found() {
    let mut test_run = run_of(|log| log.order(1, Side::Sell, "a"));
    test_run.executions.clear();
    test_run.journals.iter_mut().for_each(|journal| {
        journal.pop();
    });
    let other = accepted_again(&test_run, 6, 2, "b");
    test_run.journals.iter_mut().for_each(|journal| journal.push(other.clone()));
    test_run.assert_broken(&[EventsSound], &["event 6 answers order b of session 1; 1:6:"]);
}

#[test]
fn causes_out_of_order_are_found() {
    let mut test_run = TestRun::clean();
    let again = accepted_again(&test_run, 8, 5, "x");
    test_run.journals.iter_mut().for_each(|journal| journal.push(again.clone()));
    let verdict = test_run.check();
    assert!(verdict.against(EventsSound).words[0].contains("causes fall"), "{verdict}");
}

#[test]
fn a_sessions_reports_are_numbered_without_gaps() {
    let mut test_run = run_of(|log| log.tick());
    let log = &mut test_run.logs[0];
    log.order(1, Side::Sell, "a");
    let log = log.clone();
    each_log(&mut test_run, |other| *other = log.clone());
    let skipped = accepted_again(&test_run, 7, 3, "a");
    test_run.journals.iter_mut().for_each(|journal| journal.push(skipped.clone()));
    test_run.assert_broken(&[EventsSound], &["is report 3 of session 1, 2 is the next"]);
}

#[test]
fn engines_that_differ_or_stand_in_another_history_are_found() {
    let mut test_run = TestRun::clean();
    test_run.engines[1].digest = Digest(78);
    test_run.assert_broken(
        &[EnginesAgree],
        &["engine-2 has digest 000000000000004e", "engine-1 has 000000000000004d"],
    );

    let mut test_run = TestRun::clean();
    test_run.engines[1].at.chain = Chain(1);
    test_run
        .assert_broken(&[EnginesAgree], &["engine-2 stands at 1:10:0000000000000001; the history has 1:10:"]);

    let mut test_run = TestRun::clean();
    test_run.engines[0].at.seq = Seq(99);
    test_run.assert_broken(&[EnginesAgree], &["the history ends before"]);
}

#[test]
fn a_client_with_another_clients_reports_is_found_if_the_sessions_are_known() {
    let mut test_run = TestRun::clean();
    for row in &mut test_run.executions {
        *row = match row.strip_prefix("CLIENT1") {
            Some(rest) => format!("CLIENT2{rest}"),
            None => format!("CLIENT1{}", row.strip_prefix("CLIENT2").unwrap()),
        };
    }
    test_run.requests.clear();
    test_run.is_clean();
    let sessions = [("CLIENT1", 1), ("CLIENT2", 2)];
    test_run.sessions =
        Some(sessions.iter().map(|(n, id)| ((*n).to_owned(), SessionId(*id))).collect::<Sessions>());
    let verdict = test_run.assert_broken(&[NothingFalse], &["CLIENT2 (session 2) received report 6"]);
    assert_eq!(verdict.count(NothingFalse), 5);
}

#[test]
fn the_number_of_findings_in_words_is_limited_and_all_are_counted() {
    let mut test_run = TestRun::clean();
    for number in 100..150 {
        test_run.executions.push(format!("CLIENT1,99,a,6,{number},F,2,5,100.50,5,0"));
    }
    let verdict = test_run.check();
    assert_eq!((verdict.count(NothingFalse), verdict.against(NothingFalse).words.len()), (50, 20));
    assert!(verdict.to_string().contains("and 30 more"), "{verdict}");
    assert_eq!(verdict.json()["promises"][5]["findings"], 50);
}

#[test]
fn a_gateway_command_without_a_gateway_number_is_found() {
    let test_run = run_of(|log| {
        log.append(GATEWAY, 1, 0, &order(1, Side::Sell, "a"));
    });
    test_run.assert_broken(&[GatewayOrder], &["number 0 of gateway 5"]);
}

#[test]
fn numbers_far_beyond_all_others_do_not_exhaust_memory() {
    let mut test_run = TestRun::clean();
    let mut bytes = [0; MAX_FRAME_LEN];
    let origin = frame::Origin {
        source: wire::NodeId(1),
        incarnation: wire::Incarnation(0),
        source_seq: SourceSeq(0),
        received: Nanos(0),
    };
    let length = frame::write(&mut bytes, origin, &Tick {});
    let far = Position { seq: Seq(1 << 60), ..test_run.logs[1].last() };
    test_run.logs[1].stamp(bytes[..length].to_vec(), far, 1, stamp_of(11));
    assert!(Frame::read(test_run.logs[1].frames.last().unwrap()).is_ok());
    let far = numbered(test_run.journals[0].last().unwrap(), 1 << 60);
    test_run.journals[0].push(far);
    let verdict = test_run.check();
    assert!(verdict.count(LogsSound) == 1 && verdict.count(EventsSound) > 0, "{verdict}");
}
