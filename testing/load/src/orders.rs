//! The state of all orders as the clients know it from the reports, and the checks that any broker would make of these reports.
//!
//! There is one [`RequestRecord`] for each request. An order has the index of its first request; cancels and replaces refer to it.

mod interrupted;

use super::messages::{Action, ClientOrderId, ClientOrderIds, ExchangeReport, Request, RequestId};
use super::report::RunCounters;
use exchange_messages::AccountId;
use exchange_messages::terms::Side;
use fix::decimal;
use hashbrown::HashSet;
use launcher::Instrument;
use rustc_hash::FxBuildHasher;
use twox_hash::XxHash3_64;
use wire::Nanos;

/// Stands for a missing index.
const NONE: u32 = u32::MAX;

/// The outcome of a request as far as it is known. That of a new order is the state of the order, also after replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Outcome {
    /// No report has arrived: the outcome is unknown.
    Unanswered,
    /// New order: accepted. Cancel or replace: pending.
    Accepted,
    /// New order: partially filled, and open.
    PartiallyFilled,
    /// New order: completely filled.
    Filled,
    /// New order: cancelled by its owner or by its time in force. Cancel: done.
    Cancelled,
    /// New order: expired.
    Expired,
    /// Replace: done.
    Replaced,
    /// Rejected by an ExecutionReport, a BusinessMessageReject or a session Reject.
    Rejected,
    /// Cancel or replace: rejected by an OrderCancelReject.
    CancelRejected,
}

impl Outcome {
    /// The word in the file of requests.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Unanswered => "unanswered",
            Self::Accepted => "accepted",
            Self::PartiallyFilled => "partially_filled",
            Self::Filled => "filled",
            Self::Cancelled => "cancelled",
            Self::Expired => "expired",
            Self::Replaced => "replaced",
            Self::Rejected => "rejected",
            Self::CancelRejected => "cancel_rejected",
        }
    }
}

/// A request and its state. It is compact, since a run keeps one for each request.
#[derive(Clone, Copy, Debug)]
pub struct RequestRecord {
    /// The request.
    pub request: Request,
    /// When it was sent.
    pub sent: Nanos,
    /// When its first report arrived; 0 before.
    pub first_report: Nanos,
    /// OrderID(37) if it is a number, else 0.
    pub order_id: u64,
    /// The filled quantity of a new order (FIX 14).
    pub cum_qty: u64,
    /// The outcome.
    pub outcome: Outcome,
    /// Index of the order's first request.
    root: u32,
    /// For an order: index of the request with its current ClOrdID, price and quantity.
    terms: u32,
    /// For an order: index of the request whose ClOrdID is the OrigClOrdID of the next change. That is the last replace that was sent and
    /// not rejected.
    latest_request: u32,
    /// For an order: its index among the session's resting orders.
    resting_index: u32,
    /// For an order: the number of its cancels and replaces without an answer.
    pending_changes: u16,
}

impl RequestRecord {
    /// Whether it is an order that can still trade.
    fn is_open(&self) -> bool {
        matches!(self.outcome, Outcome::Accepted | Outcome::PartiallyFilled)
    }
}

/// A resting order without a pending change, as its session knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestingOrder {
    /// The number of the order.
    pub order: RequestId,
    /// Index of the instrument.
    pub instrument: u16,
    /// The side.
    pub side: Side,
    /// The limit price.
    pub price: i64,
    /// The whole quantity.
    pub qty: u64,
    /// The filled quantity.
    pub cum_qty: u64,
}

#[derive(Clone, Debug, Default)]
struct SessionState {
    resting: Vec<u32>,
    unanswered: u32,
    /// Immediate orders whose end is not reported yet.
    immediate: u32,
    /// Requests below this index were sent over a connection that was lost ([`Orders::connection_lost`]).
    interrupted_below: u32,
}

/// All requests of a run.
#[derive(Debug)]
pub struct Orders {
    cl_ord_ids: ClientOrderIds,
    instruments: Vec<Instrument>,
    /// Instruments that are traded in fractions, and the decimals of their quantities.
    fractional: Vec<(String, u8)>,
    /// Account(1) of each session's orders.
    accounts: Vec<AccountId>,
    records: Vec<RequestRecord>,
    sessions: Vec<SessionState>,
    /// XXH3-64 of each ExecID(17). In a million different ones, a collision has a probability of about 10^-8.
    exec_ids: HashSet<u64, FxBuildHasher>,
    counters: RunCounters,
}

impl Orders {
    /// No requests of this number of sessions.
    #[must_use]
    pub fn new(cl_ord_ids: ClientOrderIds, instruments: Vec<Instrument>, sessions: usize) -> Self {
        let fractional = instruments.iter().filter(|instrument| instrument.qty_decimals > 0);
        Self {
            cl_ord_ids,
            fractional: fractional.map(|it| (it.symbol.clone(), it.qty_decimals)).collect(),
            instruments,
            accounts: Vec::new(),
            records: Vec::new(),
            sessions: vec![SessionState::default(); sessions],
            exec_ids: HashSet::default(),
            counters: RunCounters::default(),
        }
    }

    /// Sets the accounts of the sessions, in their order.
    #[must_use]
    pub fn for_accounts(self, accounts: Vec<AccountId>) -> Self {
        Self { accounts, ..self }
    }

    /// The account of a session's orders; 0 for none.
    #[must_use]
    pub fn account(&self, session: u16) -> AccountId {
        self.accounts.get(usize::from(session)).copied().unwrap_or_default()
    }

    /// All requests, indexed by [`RequestId`].
    #[must_use]
    pub fn records(&self) -> &[RequestRecord] {
        &self.records
    }

    /// The digits behind the point of an instrument's quantities.
    #[must_use]
    pub fn qty_decimals(&self, symbol: &[u8]) -> u8 {
        let found = self.fractional.iter().find(|(known, _)| known.as_bytes() == symbol);
        found.map_or(0, |(_, decimals)| *decimals)
    }

    /// The traded instruments.
    #[must_use]
    pub fn instruments(&self) -> &[Instrument] {
        &self.instruments
    }

    /// The ClOrdID(11) of a request.
    #[must_use]
    pub fn cl_ord_id(&self, id: RequestId) -> ClientOrderId {
        self.cl_ord_ids.cl_ord_id(id)
    }

    /// The counters.
    #[must_use]
    pub fn counters(&self) -> &RunCounters {
        &self.counters
    }

    /// The number of the session's resting orders that can be changed.
    #[must_use]
    pub fn resting_count(&self, session: u16) -> usize {
        self.sessions[usize::from(session)].resting.len()
    }

    /// One of these orders, by an index below [`Orders::resting_count`].
    #[must_use]
    pub fn resting_order(&self, session: u16, index: usize) -> RestingOrder {
        let order = self.sessions[usize::from(session)].resting[index];
        let record = &self.records[order as usize];
        let terms = &self.records[record.terms as usize].request;
        RestingOrder {
            order: RequestId(order),
            instrument: terms.instrument,
            side: terms.side,
            price: terms.price,
            qty: terms.qty,
            cum_qty: record.cum_qty,
        }
    }

    /// The outcome and the filled quantity of an order.
    #[must_use]
    pub fn status(&self, order: RequestId) -> (Outcome, u64) {
        let record = &self.records[order.0 as usize];
        (record.outcome, record.cum_qty)
    }

    /// The number of the session's requests without any report.
    #[must_use]
    pub fn unanswered(&self, session: u16) -> u32 {
        self.sessions[usize::from(session)].unanswered
    }

    /// Whether all requests of the session are answered, and all its immediate orders have ended.
    #[must_use]
    pub fn is_settled(&self, session: u16) -> bool {
        let state = &self.sessions[usize::from(session)];
        state.unanswered == 0 && state.immediate == 0
    }

    /// Whether there is a number for another request.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.records.len() < NONE as usize
    }

    /// Records a request that is being sent. Returns its number, and for a cancel or replace the request whose ClOrdID is the OrigClOrdID.
    ///
    /// # Panics
    /// If a cancel or replace names a request that is no new order, or one of another session.
    pub fn send(&mut self, now: Nanos, request: Request) -> (RequestId, Option<RequestId>) {
        let id = u32::try_from(self.records.len()).expect("the driver stops before numbers run out");
        let mut record = RequestRecord {
            request,
            sent: now,
            first_report: Nanos(0),
            order_id: 0,
            cum_qty: 0,
            outcome: Outcome::Unanswered,
            root: id,
            terms: id,
            latest_request: id,
            resting_index: NONE,
            pending_changes: 0,
        };
        let mut orig = None;
        if let Action::Cancel(order) | Action::Replace(order) = request.action {
            self.remove_resting(order.0);
            let root = &mut self.records[order.0 as usize];
            assert!(
                root.root == order.0 && root.request.session == request.session,
                "a session changes its own orders"
            );
            orig = Some(RequestId(root.latest_request));
            root.pending_changes += 1;
            if matches!(request.action, Action::Replace(_)) {
                root.latest_request = id;
            }
            record.root = order.0;
        }
        let session = &mut self.sessions[usize::from(request.session)];
        session.unanswered += 1;
        session.immediate += u32::from(request.action.is_immediate());
        self.counters.sent.count(request.action);
        if self.counters.first_sent == Nanos(0) {
            self.counters.first_sent = now;
        }
        self.records.push(record);
        (RequestId(id), orig)
    }

    /// Records the delay of a request against the schedule.
    pub fn record_lateness(&mut self, late: Nanos) {
        self.counters.lateness.saturating_record(late.0);
    }

    /// Handles an ExecutionReport(8) of this session.
    pub fn handle_execution(&mut self, now: Nanos, session: u16, report: &ExchangeReport<'_>) {
        if self.is_of_earlier_run(report) {
            return;
        }
        self.counters.executions += 1;
        self.counters.last_report = now;
        let known = !self.exec_ids.insert(XxHash3_64::oneshot(report.exec_id));
        if known && report.poss_resend {
            self.counters.repeated += 1;
            return;
        }
        let id = self.find(session, report.cl_ord_id, "ExecutionReport");
        if known {
            self.counters.duplicates_of_exec_id += 1;
            self.add_violation(report, format_args!("its ExecID came before"));
        }
        let Some(id) = id else { return };
        if self.is_interrupted(id) {
            return self.handle_interrupted_execution(now, id, report);
        }
        let answers = self.record_answer(now, id);
        if known && !answers {
            return;
        }
        let record = &mut self.records[id as usize];
        if answers && report.exec_type != b'8' {
            self.counters.newest_executed = self.counters.newest_executed.max(record.sent);
        }
        if record.order_id == 0 {
            record.order_id =
                std::str::from_utf8(report.order_id).ok().and_then(|t| t.parse().ok()).unwrap_or(0);
        }
        let root = record.root;
        match report.exec_type {
            b'0' => self.handle_accepted(id, report),
            b'F' | b'1' | b'2' => self.handle_fill(root, report),
            b'4' => self.handle_end(id, Outcome::Cancelled, report),
            b'C' | b'3' => self.handle_end(id, Outcome::Expired, report),
            b'5' => self.handle_replaced(id, report),
            b'8' => self.handle_rejected(id, Outcome::Rejected, report),
            // Pending cancel, new or replace, restated, status, triggered: the request is answered, but the order has not changed.
            b'6' | b'A' | b'E' | b'D' | b'I' | b'L' => {
                if root != id && record.outcome == Outcome::Unanswered {
                    record.outcome = Outcome::Accepted;
                }
            }
            // The correction or the bust of a trade does not change the order.
            b'G' | b'H' => return,
            _ => self.add_violation(report, format_args!("its ExecType is not one of FIX 4.4")),
        }
        self.check_quantities(root, report);
    }

    /// Handles an OrderCancelReject(9) of this session.
    pub fn handle_cancel_reject(&mut self, now: Nanos, session: u16, report: &ExchangeReport<'_>) {
        if self.is_of_earlier_run(report) {
            return;
        }
        self.counters.last_report = now;
        let Some(id) = self.find(session, report.cl_ord_id, "OrderCancelReject") else { return };
        if self.is_interrupted(id) {
            return self.handle_interrupted_refusal(now, id, Outcome::CancelRejected, report);
        }
        self.record_answer(now, id);
        if matches!(self.records[id as usize].request.action, Action::New { .. }) {
            return self.add_violation(report, format_args!("an OrderCancelReject answers a new order"));
        }
        self.handle_rejected(id, Outcome::CancelRejected, report);
    }

    /// Handles a BusinessMessageReject(j) or a session Reject(3) of this request.
    pub fn handle_refusal(&mut self, now: Nanos, id: RequestId, report: &ExchangeReport<'_>) {
        self.counters.last_report = now;
        if self.is_interrupted(id.0) {
            return self.handle_interrupted_refusal(now, id.0, Outcome::Rejected, report);
        }
        self.record_answer(now, id.0);
        self.handle_rejected(id.0, Outcome::Rejected, report);
    }

    /// Handles a reject that belongs to no request of this run.
    pub fn handle_stray_refusal(&mut self, report: &ExchangeReport<'_>) {
        if !self.is_of_earlier_run(report) {
            self.add_violation(report, format_args!("a reject names no request of this session"));
        }
    }

    /// Orders of an earlier run may still rest and be filled, cancelled or expire, and the console leaves all its reports behind. After
    /// a power failure, the last requests of a run are answered only when the exchange is up again.
    fn is_of_earlier_run(&mut self, report: &ExchangeReport<'_>) -> bool {
        let is_foreign = !ClientOrderIds::is_of_a_run(report.cl_ord_id);
        let is_earlier = is_foreign || self.cl_ord_ids.is_earlier(report.cl_ord_id);
        self.counters.of_earlier_runs += u64::from(is_earlier);
        is_earlier
    }

    /// The request of a ClOrdID(11), if the session has sent it.
    #[must_use]
    pub fn request_of(&self, session: u16, cl_ord_id: &[u8]) -> Option<RequestId> {
        let id = self.cl_ord_ids.find(cl_ord_id)?;
        let record = self.records.get(id.0 as usize)?;
        (record.request.session == session).then_some(id)
    }

    fn find(&mut self, session: u16, cl_ord_id: &[u8], what: &str) -> Option<u32> {
        let found = self.request_of(session, cl_ord_id);
        if found.is_none() {
            let cl_ord_id = String::from_utf8_lossy(cl_ord_id);
            self.counters.add_violation(format_args!(
                "session {session}: {what} for ClOrdID {cl_ord_id}, which this session never sent"
            ));
        }
        found.map(|id| id.0)
    }

    /// Returns true for the first report of a request.
    fn record_answer(&mut self, now: Nanos, id: u32) -> bool {
        let record = &mut self.records[id as usize];
        if record.first_report != Nanos(0) {
            return false;
        }
        // 0 stands for a missing answer, also if the clock stands at 0.
        record.first_report = now.max(Nanos(1));
        self.counters.latency.saturating_record(now.since(record.sent).0);
        self.counters.answered += 1;
        self.sessions[usize::from(record.request.session)].unanswered -= 1;
        true
    }

    fn handle_accepted(&mut self, id: u32, report: &ExchangeReport<'_>) {
        let record = &mut self.records[id as usize];
        if !matches!(record.request.action, Action::New { .. }) || record.outcome != Outcome::Unanswered {
            let word = record.outcome.word();
            return self.add_violation(report, format_args!("a new order is accepted that is {word}"));
        }
        record.outcome = Outcome::Accepted;
        self.add_resting(id);
    }

    fn handle_fill(&mut self, root: u32, report: &ExchangeReport<'_>) {
        self.counters.fills += 1;
        let record = self.records[root as usize];
        let terms = self.records[record.terms as usize].request;
        if !record.is_open() && record.outcome != Outcome::Unanswered {
            self.add_violation(report, format_args!("a fill of an order that is {}", record.outcome.word()));
        }
        let last = report.last_qty.unwrap_or(0);
        if last == 0 {
            self.add_violation(report, format_args!("a fill without a quantity"));
        }
        self.check_price(&terms, report);
        let cum = record.cum_qty.saturating_add(last);
        if cum > terms.qty {
            self.add_violation(report, format_args!("filled {cum} of {}", terms.qty));
        }
        self.records[root as usize].cum_qty = cum;
        if cum >= terms.qty {
            self.end_order(root, Outcome::Filled);
        } else if record.is_open() || record.outcome == Outcome::Unanswered {
            self.records[root as usize].outcome = Outcome::PartiallyFilled;
            self.add_resting(root);
        }
    }

    /// Checks that an order trades at its limit or better.
    fn check_price(&mut self, terms: &Request, report: &ExchangeReport<'_>) {
        let decimals = self.instruments[usize::from(terms.instrument)].price_decimals;
        match decimal::parse_scaled(report.last_px, decimals) {
            Ok(price) => {
                let worse = if terms.side == Side::Buy { price > terms.price } else { price < terms.price };
                // A market order has the price 0 instead of a limit.
                if worse && terms.price != 0 {
                    self.add_violation(
                        report,
                        format_args!("filled at {price}, beyond its limit {}", terms.price),
                    );
                }
            }
            Err(error) => self.add_violation(report, format_args!("LastPx: {error}")),
        }
    }

    fn handle_end(&mut self, id: u32, outcome: Outcome, report: &ExchangeReport<'_>) {
        let root = self.records[id as usize].root;
        let before = self.records[root as usize].outcome;
        if !self.records[root as usize].is_open() && before != Outcome::Unanswered {
            self.add_violation(report, format_args!("an order ends that is {}", before.word()));
        }
        self.finish_change(id, outcome);
        self.end_order(root, outcome);
    }

    fn handle_replaced(&mut self, id: u32, report: &ExchangeReport<'_>) {
        let record = self.records[id as usize];
        if !matches!(record.request.action, Action::Replace(_)) || !self.finish_change(id, Outcome::Replaced)
        {
            let word = record.outcome.word();
            return self.add_violation(
                report,
                format_args!("a replace is confirmed that is no replace, or is {word}"),
            );
        }
        let root = &mut self.records[record.root as usize];
        root.terms = id;
        let (open, outcome, cum) = (root.is_open(), root.outcome, root.cum_qty);
        if !open {
            return self
                .add_violation(report, format_args!("an order is replaced that is {}", outcome.word()));
        }
        if record.request.qty <= cum {
            return self.end_order(record.root, Outcome::Filled);
        }
        self.add_resting(record.root);
    }

    fn handle_rejected(&mut self, id: u32, outcome: Outcome, report: &ExchangeReport<'_>) {
        let record = self.records[id as usize];
        if record.root == id && record.outcome == Outcome::Unanswered {
            self.counters.count_reject_text(report.text);
            return self.end_order(id, outcome);
        }
        if !self.finish_change(id, outcome) {
            let word = record.outcome.word();
            return self.add_violation(report, format_args!("a request is rejected that is {word}"));
        }
        self.counters.count_reject_text(report.text);
        let root = &mut self.records[record.root as usize];
        if root.latest_request == id {
            root.latest_request = root.terms;
        }
        // An order that has ended, or is unknown to the exchange, is not changed again.
        if !matches!(report.ord_status, b'2' | b'4' | b'8' | b'C') {
            self.add_resting(record.root);
        }
    }

    /// Records the answer to a cancel or replace. Returns false if it was answered before.
    fn finish_change(&mut self, id: u32, outcome: Outcome) -> bool {
        let record = &mut self.records[id as usize];
        let root = record.root;
        if root == id || !matches!(record.outcome, Outcome::Unanswered | Outcome::Accepted) {
            return false;
        }
        record.outcome = outcome;
        self.records[root as usize].pending_changes -= 1;
        true
    }

    fn end_order(&mut self, root: u32, outcome: Outcome) {
        self.remove_resting(root);
        let record = &mut self.records[root as usize];
        let has_ended = !record.is_open() && record.outcome != Outcome::Unanswered;
        if has_ended {
            return;
        }
        record.outcome = outcome;
        self.sessions[usize::from(record.request.session)].immediate -=
            u32::from(record.request.action.is_immediate());
    }

    /// An open order that can rest, and has no pending change, can be changed.
    fn add_resting(&mut self, root: u32) {
        let record = &mut self.records[root as usize];
        if !record.is_open()
            || record.resting_index != NONE
            || record.pending_changes > 0
            || record.request.action.is_immediate()
        {
            return;
        }
        let resting = &mut self.sessions[usize::from(record.request.session)].resting;
        // There are no more orders than requests, whose number is below NONE.
        record.resting_index = resting.len() as u32;
        resting.push(root);
    }

    fn remove_resting(&mut self, root: u32) {
        let record = &mut self.records[root as usize];
        let at = std::mem::replace(&mut record.resting_index, NONE);
        if at == NONE {
            return;
        }
        let resting = &mut self.sessions[usize::from(record.request.session)].resting;
        resting.swap_remove(at as usize);
        if let Some(moved) = resting.get(at as usize) {
            self.records[*moved as usize].resting_index = at;
        }
    }

    /// Checks that CumQty(14) is the sum of the fills, and LeavesQty(151) the open quantity, which is 0 after the end of the order.
    fn check_quantities(&mut self, root: u32, report: &ExchangeReport<'_>) {
        let record = self.records[root as usize];
        let qty = self.records[record.terms as usize].request.qty;
        let (Some(cum), Some(leaves)) = (report.cum_qty, report.leaves_qty) else {
            return self
                .add_violation(report, format_args!("CumQty or LeavesQty is missing or not an integer"));
        };
        if cum != record.cum_qty {
            self.add_violation(
                report,
                format_args!("CumQty is {cum}, the fills add up to {}", record.cum_qty),
            );
            // The difference is reported once: later reports are compared with the exchange's value.
            self.records[root as usize].cum_qty = cum;
        }
        let rest = if record.is_open() { qty.saturating_sub(cum) } else { 0 };
        if leaves != rest && !matches!(report.exec_type, b'6' | b'A' | b'E' | b'D' | b'I') {
            self.add_violation(
                report,
                format_args!("LeavesQty is {leaves}, not {rest} (quantity {qty}, filled {cum})"),
            );
        }
    }

    fn add_violation(&mut self, report: &ExchangeReport<'_>, what: std::fmt::Arguments<'_>) {
        let cl_ord_id = String::from_utf8_lossy(report.cl_ord_id);
        let exec = String::from_utf8_lossy(report.exec_id);
        self.counters.add_violation(format_args!("ClOrdID {cl_ord_id}, ExecID {exec}: {what}"));
    }
}

#[cfg(test)]
mod tests;
