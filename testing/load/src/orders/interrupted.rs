//! Orders whose connection was lost. Reports may have been missed meanwhile, so later ones are not checked against the known state.

use super::{ExchangeReport, NONE, Orders, Outcome};
use crate::messages::Action;
use wire::Nanos;

impl Orders {
    /// Records that the session's connection is lost. The outcome of its unanswered requests is unknown until it is logged on again, and
    /// is not waited for. Its resting orders stay in the book and are not changed any more, since missed reports may have changed them.
    pub fn connection_lost(&mut self, session: u16) {
        let state = &mut self.sessions[usize::from(session)];
        state.unanswered = 0;
        state.immediate = 0;
        // There are no more requests than RequestIds.
        state.interrupted_below = self.records.len() as u32;
        for order in std::mem::take(&mut state.resting) {
            self.records[order as usize].resting_index = NONE;
        }
    }

    /// Whether a request was sent over a connection that was lost since. A session changes none of these orders, so all requests about an
    /// order have the same answer.
    pub(super) fn is_interrupted(&self, id: u32) -> bool {
        id < self.sessions[usize::from(self.records[id as usize].request.session)].interrupted_below
    }

    /// Handles an ExecutionReport for such an order. Fills may be missing between this report and the last one.
    pub(super) fn handle_interrupted_execution(&mut self, now: Nanos, id: u32, report: &ExchangeReport<'_>) {
        self.answer_interrupted(now, id);
        let number = std::str::from_utf8(report.order_id).ok().and_then(|text| text.parse().ok());
        let record = &mut self.records[id as usize];
        if record.order_id == 0 {
            record.order_id = number.unwrap_or(0);
        }
        let root = record.root;
        if root != id {
            match report.exec_type {
                b'4' => record.outcome = Outcome::Cancelled,
                b'5' => record.outcome = Outcome::Replaced,
                b'8' => record.outcome = Outcome::Rejected,
                _ => {}
            }
        }
        let order = &mut self.records[root as usize];
        order.cum_qty = report.cum_qty.unwrap_or(order.cum_qty);
        match report.exec_type {
            b'0' | b'5' => {
                order.outcome = if order.cum_qty > 0 { Outcome::PartiallyFilled } else { Outcome::Accepted }
            }
            b'F' | b'1' | b'2' => {
                self.counters.fills += 1;
                order.outcome =
                    if report.ord_status == b'2' { Outcome::Filled } else { Outcome::PartiallyFilled };
            }
            b'4' => order.outcome = Outcome::Cancelled,
            b'C' | b'3' => order.outcome = Outcome::Expired,
            b'8' if root == id => {
                order.outcome = Outcome::Rejected;
                self.counters.count_reject_text(report.text);
            }
            _ => {}
        }
    }

    /// Handles the reject of such a request.
    pub(super) fn handle_interrupted_refusal(
        &mut self,
        now: Nanos,
        id: u32,
        outcome: Outcome,
        report: &ExchangeReport<'_>,
    ) {
        self.answer_interrupted(now, id);
        self.counters.count_reject_text(report.text);
        let record = &mut self.records[id as usize];
        let of_order = matches!(record.request.action, Action::New { .. });
        if of_order && outcome == Outcome::CancelRejected {
            return self.add_violation(report, format_args!("an OrderCancelReject answers a new order"));
        }
        record.outcome = outcome;
    }

    /// Records the answer without its latency, which says nothing about the exchange.
    fn answer_interrupted(&mut self, now: Nanos, id: u32) {
        let record = &mut self.records[id as usize];
        if record.first_report == Nanos(0) {
            record.first_report = now.max(Nanos(1));
            self.counters.answered += 1;
        }
    }
}
