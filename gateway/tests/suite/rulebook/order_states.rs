//! The order state change matrices of the standard (FIX 4.2 and 4.4, appendix D). They have no pending states
//! here: the engine answers at once. X is the order's ClOrdID, Y and Z are those of requests for it.
//!
//! Each expected report is a row of the matrix: ExecType (150) of FIX 4.4, OrdStatus (39), ClOrdID (11),
//! OrigClOrdID (41), OrderQty (38), CumQty (14), LeavesQty (151). Every report has the OrderID (37) of the
//! first one.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use crate::message::FixMessage;
use exchange_messages::ExchangeEvent;
use exchange_messages::command::*;
use exchange_messages::event::EventData;
use exchange_messages::terms::*;
use exchange_messages::*;
use fix::Version;
use wire::command::*;

const ABC: InstrumentId = InstrumentId(1);

/// An order of client 0, and other clients that trade with it.
struct Matrix {
    harness: Harness,
    version: Version,
    order_id: String,
    fills: usize,
}

/// Runs a matrix in both versions.
fn run_matrix(matrix: impl Fn(&mut Matrix)) {
    for version in Version::ALL {
        let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
        harness.log_on([0, 2]);
        matrix(&mut Matrix { harness, version, order_id: String::new(), fills: 0 });
    }
}

impl Matrix {
    /// Sends a buy order (D), a replace (G), a cancel (F) or a status request (H). `what` adds fields or
    /// replaces them.
    fn request(&mut self, msg_type: &str, what: &str) {
        let has = |tag: &str| what.split('|').any(|field| field.starts_with(tag));
        let mut line = what.to_owned();
        for (tag, value) in [("55=", "ABC"), ("54=", "1"), ("40=", "2"), ("44=", "10.00")] {
            let is_for_orders_alone = matches!(tag, "40=" | "44=");
            if !has(tag) && (matches!(msg_type, "D" | "G") || !is_for_orders_alone) {
                line.push_str(&format!("|{tag}{value}"));
            }
        }
        self.harness.send(0, msg_type, &line);
    }

    fn new_order(&mut self) {
        self.request("D", "11=X|38=100");
        self.expect("0 0 X - 100 0 100");
    }

    /// Another client sells this quantity to the best bids.
    fn fill(&mut self, qty: u64) {
        self.fills += 1;
        self.harness.order(2, &format!("s{}", self.fills), 2, qty, "10.00");
        self.harness.settle();
        self.harness.take_messages(2);
    }

    /// The next report is this row.
    #[track_caller]
    fn expect(&mut self, row: &str) -> FixMessage {
        self.harness.settle();
        let cells: Vec<_> = row.split(' ').collect();
        let [exec_type, status, name, former, qty, cum, leaves] = cells[..] else { panic!("{row}") };
        // In FIX 4.2 the ExecType of a trade is the order's status; ExecTransType (20) shows a bust or a
        // status.
        let (exec_type, status, trans) = match (self.version, exec_type) {
            (Version::Fix44, _) => (exec_type, status, ""),
            (Version::Fix42, "F") => (status, status, "0"),
            (Version::Fix42, "H") => (status, status, "1"),
            (Version::Fix42, "G") => (status, status, "2"),
            (Version::Fix42, "I") => (status, status, "3"),
            (Version::Fix42, _) => (exec_type, status, "0"),
        };
        let or_none = |cell: &str| if cell == "-" { String::new() } else { cell.to_owned() };
        let (former, qty) = (or_none(former), or_none(qty));
        let line = format!(
            "35=8|20={trans}|150={exec_type}|39={status}|11={name}|41={former}|38={qty}|14={cum}|151={leaves}"
        );
        let message = self.harness.expect_message(0, &line);
        if self.order_id.is_empty() {
            message.get(37).clone_into(&mut self.order_id);
        }
        assert_eq!(message.get(37), self.order_id, "{message}");
        message
    }

    /// The next answer refuses a request: OrdStatus (39), ClOrdID (11), OrigClOrdID (41), CxlRejReason (102).
    /// FIX 4.2 has no 99 (other) there, but 2 (the exchange's option).
    #[track_caller]
    fn expect_rejected(&mut self, row: &str) {
        self.harness.settle();
        let cells: Vec<_> = row.split(' ').collect();
        let [status, name, former, reason] = cells[..] else { panic!("{row}") };
        let reason = if self.version == Version::Fix42 && reason == "99" { "2" } else { reason };
        let order_id = if status == "8" { "NONE" } else { &self.order_id };
        let line = format!("35=9|37={order_id}|39={status}|11={name}|41={former}|102={reason}");
        self.harness.expect_message(0, &line);
    }

    #[track_caller]
    fn expect_nothing_more(&mut self) {
        self.harness.settle();
        self.harness.expect_nothing(0);
    }

    /// An operator sends a command.
    fn submit(&mut self, body: &impl CommandBody) {
        self.harness.core.submit(self.harness.now, body);
        self.harness.settle();
    }

    fn set_phase(&mut self, phase: Phase) {
        self.submit(&SetPhase { instrument: ABC, phase, reserved: [0; 3], act: act() });
    }

    fn last_trade(&self) -> TradeId {
        let trades = self.harness.events().filter_map(|event| match event.data().unwrap() {
            EventData::Filled(filled) => Some(filled.trade),
            _ => None,
        });
        trades.last().expect("something was filled")
    }
}

#[test]
fn an_order_is_filled_in_parts() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.fill(80);
        m.expect("F 2 X - 100 100 0");
        m.expect_nothing_more();
    });
}

#[test]
fn a_day_order_expires_with_what_was_filled() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.set_phase(Phase::Closed);
        m.expect("C C X - 100 20 0");
        m.expect_nothing_more();
    });
}

#[test]
fn the_id_of_a_refused_order_can_be_used_again() {
    run_matrix(|m| {
        m.request("D", "11=X|38=100|44=10.01");
        m.harness.settle();
        m.harness.expect_message(0, "35=8|37=NONE|150=8|39=8|11=X|38=100|14=0|151=0");
        m.new_order();
    });
}

#[test]
fn an_order_is_cancelled() {
    run_matrix(|m| {
        m.new_order();
        m.request("F", "11=Y|41=X");
        m.expect("4 4 Y X 100 0 0");
    });
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.request("F", "11=Y|41=X");
        m.expect("4 4 Y X 100 20 0");
        m.request("F", "11=Z|41=X");
        m.expect_rejected("4 Z X 0");
    });
}

#[test]
fn a_filled_order_cannot_be_cancelled_or_replaced() {
    run_matrix(|m| {
        m.new_order();
        m.fill(100);
        m.expect("F 2 X - 100 100 0");
        m.request("F", "11=Y|41=X");
        m.expect_rejected("2 Y X 0");
        m.request("G", "11=Z|41=X|38=120");
        m.expect_rejected("2 Z X 0");
        m.expect_nothing_more();
    });
}

#[test]
fn a_cancel_and_a_fill_pass_each_other() {
    run_matrix(|m| {
        m.new_order();
        m.request("F", "11=Y|41=X");
        m.harness.order(2, "s", 2, 100, "10.00");
        m.harness.settle();
        // One of them comes first. The reports add up in either case.
        let all = m.harness.take_messages(0);
        let last = all.last().expect("one of them was reported");
        assert!(all.iter().all(|message| message.get(37) == m.order_id), "{all:?}");
        assert!(last.has("35=8|39=4|14=0|151=0") || last.has("35=9|39=2|102=0|11=Y|41=X"), "{all:?}");
    });
}

#[test]
fn a_request_for_an_unknown_order_does_not_use_up_its_id() {
    run_matrix(|m| {
        m.new_order();
        m.request("F", "11=Y|41=V");
        m.expect_rejected("8 Y V 1");
        m.request("G", "11=Y|41=V|38=50");
        m.expect_rejected("8 Y V 1");
        m.request("F", "11=Y|41=X");
        m.expect("4 4 Y X 100 0 0");
    });
}

#[test]
fn a_quantity_is_increased() {
    run_matrix(|m| {
        m.new_order();
        m.request("G", "11=Y|41=X|38=110");
        m.expect("5 0 Y X 110 0 110");
        m.fill(10);
        m.expect("F 1 Y - 110 10 100");
        m.request("G", "11=Z|41=Y|38=120");
        m.expect("5 1 Z Y 120 10 110");
        m.fill(110);
        m.expect("F 2 Z - 120 120 0");
    });
}

#[test]
fn a_quantity_is_decreased_to_more_than_is_filled_or_to_that_or_below() {
    for (asked, row) in [("80", "5 1 Y X 80 20 60"), ("20", "5 2 Y X 20 20 0"), ("10", "5 2 Y X 20 20 0")] {
        run_matrix(|m| {
            m.new_order();
            m.fill(20);
            m.expect("F 1 X - 100 20 80");
            m.request("G", &format!("11=Y|41=X|38={asked}"));
            m.expect(row);
            m.expect_nothing_more();
            m.request("F", "11=Z|41=Y");
            if asked == "80" { drop(m.expect("4 4 Z Y 80 20 0")) } else { m.expect_rejected("2 Z Y 0") }
        });
    }
}

#[test]
fn requests_follow_each_other_before_the_first_is_answered() {
    run_matrix(|m| {
        m.new_order();
        m.request("G", "11=Y|41=X|38=110");
        m.request("G", "11=Z|41=Y|38=120");
        m.expect("5 0 Y X 110 0 110");
        m.expect("5 0 Z Y 120 0 120");
    });
    // The client uses the ClOrdID that it knew: it is the same order.
    run_matrix(|m| {
        m.new_order();
        m.request("G", "11=Y|41=X|38=110");
        m.request("F", "11=Z|41=X");
        m.expect("5 0 Y X 110 0 110");
        m.expect("4 4 Z Y 110 0 0");
    });
}

#[test]
fn a_replace_is_refused_and_the_next_one_is_accepted() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.request("G", "11=Y|41=X|38=80|44=10.01");
        m.expect_rejected("1 Y X 99");
        // The ClOrdID of a refused replace was never the order's.
        m.request("G", "11=Z|41=Y|38=80");
        m.expect_rejected("8 Z Y 1");
        m.request("G", "11=Z|41=X|38=80");
        m.expect("5 1 Z X 80 20 60");
    });
}

#[test]
fn a_request_that_the_gateway_refuses_reports_the_orders_state_too() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        for wrong in ["38=80|44=10.00001", "38=80|55=ACB", "38=80|18=G", "38=8.5"] {
            m.request("G", &format!("11=Y|41=X|{wrong}"));
            m.harness.settle();
            let message = m.harness.expect_message(0, "35=9|39=1|11=Y|41=X|434=2");
            assert_eq!(message.get(37), m.order_id, "{wrong}: {message}");
        }
        m.request("F", "11=Y|41=X|55=ACB");
        m.harness.settle();
        let message = m.harness.expect_message(0, "35=9|39=1|11=Y|41=X|434=1");
        assert_eq!(message.get(37), m.order_id, "{message}");
    });
}

#[test]
fn the_refusal_of_a_duplicate_id_reports_the_order_that_has_it() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.request("D", "11=X|38=50");
        let message = m.expect("8 1 X - 100 20 80");
        assert!(message.has("103=6"), "{message}");
        m.fill(80);
        m.expect("F 2 X - 100 100 0");
        m.request("D", "11=X|38=50");
        m.expect("8 2 X - - 100 0");
    });
}

#[test]
fn a_possible_resend_is_answered_by_the_state_of_its_order() {
    run_matrix(|m| {
        m.request("D", "11=X|38=100|97=Y");
        m.expect("0 0 X - 100 0 100");
        m.request("D", "11=X|38=100|97=Y");
        m.expect("I 0 X - 100 0 100");
        m.request("G", "11=Y|41=X|38=110|97=Y");
        m.expect("5 0 Y X 110 0 110");
        m.request("G", "11=Y|41=X|38=110|97=Y");
        m.expect("I 0 Y - 110 0 110");
        m.request("D", "11=X|38=100|97=Y");
        m.expect("I 0 X Y 110 0 110");
        m.request("F", "11=Z|41=Y|97=Y");
        m.expect("4 4 Z Y 110 0 0");
        m.request("F", "11=Z|41=Y|97=Y");
        m.expect("I 4 Z Y - 0 0");
        m.request("D", "11=X|38=100|97=Y");
        m.expect("I 4 X Y - 0 0");
        m.expect_nothing_more();
    });
}

#[test]
fn a_status_request_reports_the_orders_state() {
    run_matrix(|m| {
        m.new_order();
        m.request("H", "11=X");
        m.expect("I 0 X - 100 0 100");
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.request("H", "11=X");
        m.expect("I 1 X - 100 20 80");
        m.fill(80);
        m.expect("F 2 X - 100 100 0");
        m.request("H", "11=X");
        m.expect("I 2 X - - 100 0");
    });
}

#[test]
fn the_rest_of_an_immediate_order_is_cancelled() {
    run_matrix(|m| {
        m.fill(20);
        m.request("D", "11=X|38=100|59=3");
        m.expect("0 0 X - 100 0 100");
        m.expect("F 1 X - 100 20 80");
        m.expect("4 4 X - 100 20 0");
    });
    run_matrix(|m| {
        m.fill(20);
        m.request("D", "11=X|38=100|59=4");
        m.expect("0 0 X - 100 0 100");
        m.expect("4 4 X - 100 0 0");
    });
}

#[test]
fn an_order_lives_for_several_days() {
    run_matrix(|m| {
        m.request("D", "11=X|38=100|59=1");
        m.expect("0 0 X - 100 0 100");
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        m.set_phase(Phase::Closed);
        m.submit(&EndDay { act: act() });
        m.set_phase(Phase::Continuous);
        m.expect_nothing_more();
        m.fill(10);
        m.expect("F 1 X - 100 30 70");
        m.request("G", "11=Y|41=X|38=150|59=1");
        m.expect("5 1 Y X 150 30 120");
        m.request("F", "11=Z|41=Y");
        m.expect("4 4 Z Y 150 30 0");
    });
}

#[test]
fn an_order_is_cancelled_by_the_exchange() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        m.expect("F 1 X - 100 20 80");
        let (scope, subject) = (MassScope::Everything, 0);
        m.submit(&MassCancelFor { scope, reserved: [0; 3], subject, act: act() });
        m.expect("4 4 X - 100 20 0");
    });
}

#[test]
fn trading_halts() {
    run_matrix(|m| {
        m.new_order();
        m.set_phase(Phase::Halted);
        m.request("G", "11=Y|41=X|38=110");
        m.expect_rejected("0 Y X 2");
        m.request("F", "11=Y|41=X");
        m.expect("4 4 Y X 100 0 0");
    });
}

#[test]
fn a_trade_is_corrected_and_busted() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        let first = m.expect("F 1 X - 100 20 80");
        let trade = m.last_trade();
        m.fill(10);
        m.expect("F 1 X - 100 30 70");
        // 20 become 15, and as much stays open.
        m.submit(&CorrectTrade { trade, price: Price(995), qty: Qty(15), act: act() });
        let corrected = m.expect("G 1 X - 95 25 70");
        assert!(corrected.has(&format!("19={}|31=9.95|32=15", first.get(17))), "{corrected}");
        // The correction is the last report of the trade now.
        m.submit(&BustTrade { trade, act: act() });
        let busted = m.expect("H 1 X - 80 10 70");
        assert!(busted.has(&format!("19={}", corrected.get(17))), "{busted}");
        m.request("H", "11=X");
        m.expect("I 1 X - 80 10 70");
        m.fill(70);
        m.expect("F 2 X - 80 80 0");
        // Nothing is open any more: a quantity that is undone now is not wanted again.
        let trade = m.last_trade();
        m.submit(&BustTrade { trade, act: act() });
        m.expect("H 4 X - - 10 0");
        m.request("H", "11=X");
        m.expect("I 4 X - - 10 0");
    });
}

#[test]
fn all_trades_of_an_order_are_busted() {
    run_matrix(|m| {
        m.new_order();
        m.fill(20);
        let fill = m.expect("F 1 X - 100 20 80");
        m.submit(&BustTrade { trade: m.last_trade(), act: act() });
        let busted = m.expect("H 0 X - 80 0 80");
        assert!(busted.has(&format!("19={}|6=0.0000", fill.get(17))), "{busted}");
    });
}
