use super::*;
use crate::report::Report;
use exchange_messages::terms::{OrderType, TimeInForce};
use proptest::prelude::*;

fn instrument() -> Instrument {
    Instrument { symbol: "A".into(), price_decimals: 2, tick: 1, qty_decimals: 0, lot: 1, start_price: None }
}

fn orders(sessions: usize) -> Orders {
    Orders::new(ClientOrderIds::new(Nanos::SECOND), vec![instrument()], sessions)
}

fn new_order(qty: u64, time_in_force: TimeInForce) -> Request {
    let action = Action::New { order_type: OrderType::Limit, time_in_force };
    Request { session: 0, instrument: 0, action, side: Side::Buy, price: 1_000, qty }
}

fn change(action: Action, qty: u64) -> Request {
    Request { session: 0, instrument: 0, action, side: Side::Buy, price: 1_000, qty }
}

/// Handles a report with ExecID, ExecType, LastQty, CumQty and LeavesQty.
fn receive(orders: &mut Orders, about: RequestId, exec: &str, kind: u8, last: u64, cum: u64, leaves: u64) {
    let cl_ord_id = orders.cl_ord_id(about);
    let report = ExchangeReport {
        cl_ord_id: cl_ord_id.as_bytes(),
        exec_id: exec.as_bytes(),
        order_id: b"7",
        exec_type: kind,
        last_qty: Some(last),
        last_px: b"10.00",
        cum_qty: Some(cum),
        leaves_qty: Some(leaves),
        text: b"no",
        ..ExchangeReport::default()
    };
    orders.handle_execution(Nanos(100), 0, &report);
}

fn finished_report(orders: &Orders) -> Report {
    let report = Report::new(orders, 0, Vec::new(), None);
    assert!(report.adds_up(), "{report:?}");
    report
}

#[test]
fn an_order_is_followed_from_its_acknowledgement_through_a_replace_to_its_last_fill() {
    let mut orders = orders(1);
    let (id, orig) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    assert_eq!((orig, orders.resting_count(0), orders.unanswered(0)), (None, 0, 1));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    assert_eq!((orders.resting_count(0), orders.unanswered(0)), (1, 0));
    receive(&mut orders, id, "2", b'F', 30, 30, 70);
    assert_eq!(orders.resting_order(0, 0).cum_qty, 30);
    let (replace, orig) = orders.send(Nanos(20), change(Action::Replace(id), 50));
    assert_eq!((orig, orders.resting_count(0)), (Some(id), 0));
    receive(&mut orders, replace, "3", b'5', 0, 30, 20);
    assert_eq!((orders.resting_order(0, 0).qty, orders.resting_order(0, 0).order), (50, id));
    receive(&mut orders, replace, "4", b'F', 20, 50, 0);
    assert_eq!((orders.resting_count(0), orders.status(id)), (0, (Outcome::Filled, 50)));
    let report = finished_report(&orders);
    assert_eq!((report.violation_count, report.fills, report.filled, report.replaced), (0, 2, 1, 1));
    assert_eq!((report.acknowledged.total(), report.latency.len()), (2, 2));
}

#[test]
fn the_orig_cl_ord_id_of_a_cancel_is_that_of_the_last_replace_that_was_not_rejected() {
    let mut orders = orders(1);
    let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    let (first, _) = orders.send(Nanos(20), change(Action::Replace(id), 90));
    let (second, orig) = orders.send(Nanos(21), change(Action::Replace(id), 80));
    assert_eq!(orig, Some(first));
    receive(&mut orders, first, "2", b'5', 0, 0, 90);
    assert_eq!(orders.resting_count(0), 0, "another change is under way");
    let cl_ord_id = orders.cl_ord_id(second);
    let refused = ExchangeReport {
        cl_ord_id: cl_ord_id.as_bytes(),
        ord_status: b'0',
        text: b"late",
        ..ExchangeReport::default()
    };
    orders.handle_cancel_reject(Nanos(30), 0, &refused);
    assert_eq!((orders.resting_count(0), orders.resting_order(0, 0).qty), (1, 90));
    let (cancel, orig) = orders.send(Nanos(40), change(Action::Cancel(id), 90));
    assert_eq!(orig, Some(first));
    receive(&mut orders, cancel, "3", b'4', 0, 0, 0);
    assert_eq!(orders.status(id).0, Outcome::Cancelled);
    let report = finished_report(&orders);
    assert_eq!((report.cancel_rejected, report.cancelled, report.violation_count), (1, 1, 0));
    assert_eq!(report.reject_texts, [("late".to_owned(), 1)]);
}

#[test]
fn an_immediate_order_is_settled_only_at_its_end() {
    let mut orders = orders(1);
    let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::ImmediateOrCancel));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    receive(&mut orders, id, "2", b'F', 30, 30, 70);
    assert_eq!((orders.unanswered(0), orders.is_settled(0), orders.resting_count(0)), (0, false, 0));
    receive(&mut orders, id, "3", b'4', 0, 30, 0);
    assert!(orders.is_settled(0));
    let report = finished_report(&orders);
    assert_eq!((report.cancelled, report.filled, report.open, report.violation_count), (1, 1, 0, 0));
}

#[test]
fn fills_of_orders_of_an_earlier_run_are_no_violation() {
    let mut orders = orders(1);
    let mut report = |cl_ord_ids: ClientOrderIds| {
        let cl_ord_id = cl_ord_ids.cl_ord_id(RequestId(3));
        let (cl_ord_id, exec_type) = (cl_ord_id.as_bytes(), b'F');
        let fill = ExchangeReport { cl_ord_id, exec_id: cl_ord_id, exec_type, ..ExchangeReport::default() };
        orders.handle_execution(Nanos(100), 0, &fill);
        let report = finished_report(&orders);
        (report.of_earlier_runs, report.executions, report.violation_count)
    };
    assert_eq!(report(ClientOrderIds::new(Nanos(Nanos::SECOND.0 - Nanos::MILLI.0))), (1, 0, 0));
    assert_eq!(report(ClientOrderIds::new(Nanos::SECOND)), (1, 1, 1), "this run has sent nothing");
    assert_eq!(report(ClientOrderIds::new(Nanos(2 * Nanos::SECOND.0))).2, 2, "a later run cannot have");
}

#[test]
fn rejects_of_requests_of_an_earlier_run_are_no_violation() {
    let mut orders = orders(1);
    let mut refused = |cl_ord_ids: ClientOrderIds| {
        let cl_ord_id = cl_ord_ids.cl_ord_id(RequestId(3));
        let refusal = ExchangeReport { cl_ord_id: cl_ord_id.as_bytes(), ..ExchangeReport::default() };
        orders.handle_cancel_reject(Nanos(100), 0, &refusal);
        orders.handle_stray_refusal(&refusal);
        let report = finished_report(&orders);
        (report.of_earlier_runs, report.violation_count)
    };
    assert_eq!(refused(ClientOrderIds::new(Nanos(Nanos::SECOND.0 - Nanos::MILLI.0))), (2, 0));
    assert_eq!(refused(ClientOrderIds::new(Nanos::SECOND)), (2, 2), "this run has sent nothing");
}

#[test]
fn inconsistent_reports_are_violations_that_name_the_inconsistency() {
    let mut orders = orders(2);
    let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    let (other, _) = orders.send(Nanos(10), new_order(10, TimeInForce::Day));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    let expect =
        |orders: &mut Orders, about: RequestId, exec: &str, kind, numbers: (u64, u64, u64), words: &str| {
            let before = orders.counters().violations.len();
            receive(orders, about, exec, kind, numbers.0, numbers.1, numbers.2);
            let told = orders.counters().violations[before..].join("; ");
            assert!(told.contains(words), "{told:?} does not say {words:?}");
        };
    expect(&mut orders, id, "1", b'0', (0, 0, 100), "ExecID came before");
    expect(&mut orders, id, "2", b'0', (0, 0, 100), "accepted");
    expect(&mut orders, id, "3", b'F', (40, 50, 50), "the fills add up to 40");
    expect(&mut orders, id, "4", b'F', (10, 60, 50), "LeavesQty is 50, not 40");
    expect(&mut orders, id, "5", b'F', (70, 130, 0), "filled 130 of 100");
    expect(&mut orders, id, "6", b'4', (0, 130, 0), "an order ends that is filled");
    expect(&mut orders, other, "7", b'5', (0, 0, 10), "a replace is confirmed");
    expect(&mut orders, RequestId(99), "8", b'0', (0, 0, 0), "never sent");
    let cl_ord_id = orders.cl_ord_id(other);
    let worse = ExchangeReport {
        cl_ord_id: cl_ord_id.as_bytes(),
        exec_id: b"9",
        exec_type: b'F',
        last_qty: Some(10),
        last_px: b"10.01",
        cum_qty: Some(10),
        leaves_qty: Some(0),
        ..ExchangeReport::default()
    };
    orders.handle_execution(Nanos(100), 0, &worse);
    assert!(orders.counters().violations.last().unwrap().contains("beyond its limit"));
    orders.handle_execution(Nanos(100), 1, &worse);
    assert!(orders.counters().violations.join(";").contains("session 1: ExecutionReport"));
    let report = finished_report(&orders);
    assert_eq!(report.duplicates_of_exec_id, 2, "of the ExecIDs 1 and 9");
    assert!(!report.is_clean());
}

#[test]
fn a_repeated_report_with_a_mark_is_no_violation() {
    let mut orders = orders(1);
    let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    let cl_ord_id = orders.cl_ord_id(id);
    let again = ExchangeReport {
        cl_ord_id: cl_ord_id.as_bytes(),
        exec_id: b"1",
        exec_type: b'0',
        poss_resend: true,
        ..ExchangeReport::default()
    };
    orders.handle_execution(Nanos(100), 0, &again);
    let report = finished_report(&orders);
    assert_eq!((report.repeated, report.violation_count), (1, 0));
}

#[test]
fn a_rejected_order_has_ended_and_its_reject_text_is_counted() {
    let mut orders = orders(1);
    for n in 0..3 {
        let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::ImmediateOrCancel));
        receive(&mut orders, id, &n.to_string(), b'8', 0, 0, 0);
    }
    let (last, _) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    orders.handle_refusal(
        Nanos(20),
        last,
        &ExchangeReport { text: b"too fast", ..ExchangeReport::default() },
    );
    assert!(orders.is_settled(0));
    let report = finished_report(&orders);
    assert_eq!(report.reject_texts, [("no".to_owned(), 3), ("too fast".to_owned(), 1)]);
    assert_eq!((report.rejected, report.acknowledged.total(), report.violation_count), (4, 0, 0));
}

#[test]
fn the_report_is_printed_as_a_table() {
    let mut orders = orders(1);
    let (id, _) = orders.send(Nanos(1_000), new_order(100, TimeInForce::Day));
    let (_unanswered, _) = orders.send(Nanos(1_000), new_order(100, TimeInForce::Day));
    let cl_ord_id = orders.cl_ord_id(id);
    let report = ExchangeReport {
        cl_ord_id: cl_ord_id.as_bytes(),
        exec_id: b"1",
        exec_type: b'0',
        cum_qty: Some(0),
        leaves_qty: Some(100),
        ..ExchangeReport::default()
    };
    orders.handle_execution(Nanos(501_000), 0, &report);
    let report = finished_report(&orders);
    let text = report.to_string();
    assert_eq!((report.unanswered, report.duration), (1, Nanos(500_000)));
    assert!((report.throughput() - 2_000.0).abs() < 1e-6);
    assert!(
        text.contains("sent                             2           0           0           2"),
        "{text}"
    );
    assert!(text.contains("sent to first report         500."), "{text}");
}

proptest! {
    /// The report adds up and nothing panics, however wrong the exchange's reports are.
    #[test]
    fn wrong_reports_never_break_the_counts(
        steps in proptest::collection::vec((0u8..6, 0u32..12, 0u8..20, 0u64..150, 0u64..150), 0..120)
    ) {
        let mut orders = orders(2);
        for (n, (step, about, kind, last, cum)) in steps.into_iter().enumerate() {
            let sent = orders.records().len() as u32;
            let order = (0..sent).map(RequestId).filter(|id| matches!(orders.records()[id.0 as usize].request.action, Action::New { .. })).nth(about as usize);
            match (step, order) {
                (0, _) => { orders.send(Nanos(n as u64), new_order(100, TimeInForce::Day)); }
                (1, _) => { orders.send(Nanos(n as u64), new_order(100, TimeInForce::ImmediateOrCancel)); }
                (2, Some(order)) => { orders.send(Nanos(n as u64), change(Action::Cancel(order), 100)); }
                (3, Some(order)) => { orders.send(Nanos(n as u64), change(Action::Replace(order), last.max(1))); }
                _ => {
                    let cl_ord_id = orders.cl_ord_id(RequestId(about));
                    let exec = (n as u64 + 1 - last % 2).to_string();
                    let report = ExchangeReport {
                        cl_ord_id: cl_ord_id.as_bytes(),
                        exec_id: exec.as_bytes(),
                        exec_type: b"0F458C6AEDI12390"[usize::from(kind) % 16],
                        ord_status: b"012468C"[usize::from(kind) % 7],
                        last_qty: Some(last),
                        last_px: b"9.99",
                        cum_qty: Some(cum),
                        leaves_qty: Some(100u64.saturating_sub(cum)),
                        ..ExchangeReport::default()
                    };
                    match kind {
                        18 => orders.handle_cancel_reject(Nanos(n as u64), u16::from(kind % 2), &report),
                        19 if about < sent => orders.handle_refusal(Nanos(n as u64), RequestId(about), &report),
                        _ => orders.handle_execution(Nanos(n as u64), 0, &report),
                    }
                }
            }
            let resting: Vec<_> = (0..orders.resting_count(0)).map(|i| orders.resting_order(0, i).order).collect();
            let mut unique = resting.clone();
            unique.sort();
            unique.dedup();
            prop_assert_eq!(unique.len(), resting.len());
            for order in resting {
                prop_assert!(matches!(orders.status(order).0, Outcome::Accepted | Outcome::PartiallyFilled));
            }
        }
        finished_report(&orders);
    }
}

#[test]
fn a_triggered_stop_a_corrected_trade_and_a_busted_trade_change_no_order() {
    let mut orders = orders(1);
    let (id, _) = orders.send(Nanos(10), new_order(100, TimeInForce::Day));
    receive(&mut orders, id, "1", b'0', 0, 0, 100);
    receive(&mut orders, id, "2", b'L', 0, 0, 100);
    receive(&mut orders, id, "3", b'F', 30, 30, 70);
    receive(&mut orders, id, "4", b'G', 20, 20, 0);
    receive(&mut orders, id, "5", b'H', 20, 0, 0);
    assert_eq!((orders.resting_count(0), orders.resting_order(0, 0).cum_qty), (1, 30));
    receive(&mut orders, id, "6", b'C', 0, 30, 0);
    assert_eq!(orders.resting_count(0), 0);
    assert_eq!(finished_report(&orders).violations, Vec::<String>::new());
}
