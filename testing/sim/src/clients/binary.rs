//! A client of the binary protocol: the session of the crate `client`, with orders, transfers and, beside market makers, quotes. Each id is used once, and the session
//! sends a request again only if it was not executed. So no answer may say that an id is known already.

use super::makers::executed_id;
use super::{ClientAction, Connection};
use crate::contracts::CONTRACTS;
use crate::contracts::ContractHistory as _;
use crate::reports::ReportHistory as _;
use crate::{ClientReport, HistoryChecker};
use client::{
    Answer, AttributeValue, AttributedOrder, CancelOrder, Config, Error, ExecutionKind, ExecutionReport,
    MassQuote, NewOrder, Operation, OperationResult, OrderTerms, Outcome, Output, Quote, Report, Session,
};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::event::compact::CompactTransfers;
use exchange_messages::event::{MoneyTransferred, OrderStatus, RejectReason};
use exchange_messages::keys::KeyId;
use exchange_messages::terms::Side;
use exchange_messages::{
    ClOrdId, CurrencyId, EventData, ExchangeEvent, InstrumentId, Money, OrderId, Price, Qty,
};
use simulator::history::{Verdict, broken};
use simulator::plan::Plan;
use simulator::random::Random;
use simulator::trace;
use std::collections::BTreeSet;
use std::time::Duration;
use wire::{Event, Nanos, SessionId};

/// Its CompID.
pub(crate) const COMP_ID: &str = "BINARY";
/// The number of its session, participant and account.
pub(crate) const NUMBER: u32 = 9;

/// The token by which its session is trusted.
pub(crate) const TOKEN: &[u8] = b"binary";

/// Whether half of its requests are for an API key. They are rejected until the operator has created that.
pub(crate) fn acts_for_key(plan: &Plan) -> bool {
    plan.seed % 2 == 1
        && !plan.has_makers
        && plan.configuration.venue().sessions.iter().any(|session| session.comp_id == COMP_ID)
}

const SESSION: SessionId = SessionId(NUMBER);
const ABC: InstrumentId = InstrumentId(1);
const MAX_PENDING: usize = 24;

/// The ids of a request.
type Ticket = Vec<String>;

pub(super) struct BinaryClient {
    session: Session<Ticket>,
    random: Random,
    pub(super) connection: Option<Connection>,
    gateway: usize,
    connect_at: Nanos,
    next_request_at: Nanos,
    think_time: Nanos,
    requests_left: u32,
    pub(super) requests: u32,
    pub(super) reports: u64,
    unanswered: BTreeSet<String>,
    /// Ids whose answer says that nothing was done.
    not_done: Vec<String>,
    /// Each with its `on_behalf_of`.
    resting: Vec<(OrderId, InstrumentId, Side, SessionId)>,
    acts_for_key: bool,
    is_maker: bool,
    has_long_batches: bool,
    received_events: BTreeSet<u64>,
    /// The exchange has lost history or reports, so an id can be used twice, and a report can be missing.
    has_gap: bool,
}

impl std::fmt::Debug for BinaryClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (left, first, problem) = (self.requests_left, self.unanswered.first(), self.session.problem());
        write!(
            f,
            "{COMP_ID}: {left} requests left, first unanswered {first:?}, ready {}, {problem}",
            self.session.is_ready()
        )
    }
}

impl BinaryClient {
    pub(super) fn new(plan: &Plan, random: Random) -> Self {
        let mut config = Config::new(COMP_ID);
        // Longer than any run, and shorter than most outages.
        (config.timeout, config.gateway_timeout) = (Duration::from_secs(86_400), Duration::from_millis(300));
        if acts_for_key(plan) {
            config.token = TOKEN.to_vec().into();
        }
        Self {
            acts_for_key: acts_for_key(plan),
            is_maker: plan.has_makers,
            has_long_batches: plan.has_long_batches,
            session: Session::new(config, 0),
            random,
            connection: None,
            gateway: 0,
            connect_at: Nanos::from_millis(20),
            next_request_at: Nanos(0),
            think_time: plan.think_time,
            requests_left: plan.requests,
            requests: 0,
            reports: 0,
            unanswered: BTreeSet::new(),
            not_done: Vec::new(),
            resting: Vec::new(),
            received_events: BTreeSet::new(),
            has_gap: false,
        }
    }

    pub(super) fn all_answered(&self) -> bool {
        self.requests_left == 0 && self.unanswered.is_empty()
    }

    pub(super) fn missing_report(&self, checker: &HistoryChecker) -> Option<String> {
        let is_missing =
            |number: &u64| !self.received_events.contains(number) && !is_late_rejection(checker, *number);
        let missing = checker.reports_of(SESSION).find(is_missing).filter(|_| !self.has_gap)?;
        Some(format!("{COMP_ID} has no report of event {missing}"))
    }

    pub(super) fn forget_history(&mut self) {
        self.not_done.clear();
        self.has_gap = true;
    }

    pub(super) fn next_deadline(&self, now: Nanos) -> Nanos {
        let Some(_) = self.connection else { return self.connect_at };
        let next = self.wants_request().then_some(self.next_request_at);
        self.session
            .next_deadline()
            .into_iter()
            .chain(next)
            .min()
            .unwrap_or(now.saturating_add(Nanos::SECOND))
    }

    fn wants_request(&self) -> bool {
        self.requests_left > 0 && self.session.pending() < MAX_PENDING
    }

    pub(super) fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.session.handle_bytes(now, bytes);
    }

    pub(super) fn handle_closed(&mut self, now: Nanos) {
        self.session.disconnected("the connection is closed");
        self.connection = None;
        self.connect_at =
            now.saturating_add(self.random.time(Nanos::from_micros(100), Nanos::from_millis(20)));
    }

    pub(super) fn run(
        &mut self,
        now: Nanos,
        (gateways, last_connection): (&[Option<u64>], &mut Connection),
        checker: &HistoryChecker,
        actions: &mut Vec<ClientAction>,
    ) -> Verdict {
        if self.connection.is_none() && now >= self.connect_at {
            self.gateway = (self.gateway + 1) % gateways.len();
            if gateways[self.gateway].is_some() {
                *last_connection += 1;
                self.connection = Some(*last_connection);
                actions.push(ClientAction::Connect(*last_connection, self.gateway));
                self.session.connected(now);
            } else {
                self.handle_closed(now);
            }
        }
        self.session.handle_timeout(now);
        let mut hangs_up = false;
        while self.wants_request() && now >= self.next_request_at {
            self.next_request_at = Nanos(
                self.next_request_at.0.max(now.0.saturating_sub(4 * self.think_time.0))
                    + self.random.tailed(self.think_time).0,
            );
            self.make_request(now, checker);
            // Connections break without any fault too, while requests are in flight.
            hangs_up |= self.random.per_mille(if self.is_maker { 80 } else { 20 });
        }
        while let Some(output) = self.session.poll() {
            self.check(output, checker)?;
        }
        let Some(connection) = self.connection else { return Ok(()) };
        let bytes = self.session.transmit(now).to_vec();
        self.session.transmitted(bytes.len());
        actions.extend((!bytes.is_empty()).then_some(ClientAction::Send(connection, bytes)));
        if self.session.is_closing() || hangs_up {
            if self.session.is_ready() && self.session.pending() > 0 {
                trace::count("binary client reconnected with unanswered requests");
            }
            actions.push(ClientAction::Disconnect(connection));
            self.handle_closed(now);
        }
        Ok(())
    }

    fn make_request(&mut self, now: Nanos, checker: &HistoryChecker) {
        (self.requests, self.requests_left) = (self.requests + 1, self.requests_left - 1);
        let id = format!("b-{}", self.requests);
        let kind = self.random.below(10);
        let is_for_key = self.acts_for_key && self.requests.is_multiple_of(2);
        let on_behalf_of = if is_for_key { SessionId::FIRST_KEY } else { SessionId(0) };
        if kind < 4 {
            // Some need several batches.
            let (share, most) = if self.has_long_batches { (300, 600) } else { (20, 100) };
            let count = if self.random.per_mille(share) { most } else { self.random.between(1, 4) };
            let ids: Ticket = (0..count).map(|at| format!("{id}-{at}")).collect();
            let transfer = |id: &String| Operation {
                on_behalf_of,
                ..Operation::transfer(id.as_str(), NUMBER.to_string(), "1", Money(1), CurrencyId(1))
            };
            self.unanswered.extend(ids.clone());
            return self.session.ledger(now, ids.iter().map(transfer).collect(), ids);
        }
        let request = if kind < 6 && !self.resting.is_empty() {
            let (order_id, instrument, side, on_behalf_of) =
                self.resting.swap_remove(self.random.index(self.resting.len()));
            CancelOrder {
                on_behalf_of,
                instrument,
                side,
                order_id,
                request_id: id.as_str().into(),
                original_id: "".into(),
            }
            .into()
        } else if kind < 8 && self.is_maker {
            let (bid_price, offer_price) = (Price(9_950 + 5 * self.random.below(10) as i64), Price(10_050));
            let quote = Quote {
                instrument: ABC,
                bid_price,
                bid_quantity: Qty(2),
                offer_price,
                offer_quantity: Qty(2),
                entry_id: "e".into(),
            };
            MassQuote::new(id.as_str(), vec![quote]).into()
        } else if let Some((contract, _)) =
            checker.contract(CONTRACTS[self.requests as usize % CONTRACTS.len()].0).filter(|_| kind < 9)
        {
            let (side, price) = (*self.random.pick(Side::ALL), Price(self.random.between(57, 63) as i64));
            let terms = OrderTerms::limit(contract, side, price, Qty(self.random.between(1, 10)));
            let reduce_only = (kind == 8).then(|| AttributeValue::new(client::attributes::REDUCE_ONLY, 1));
            AttributedOrder {
                on_behalf_of,
                ..AttributedOrder::new(id.as_str(), terms, Vec::from_iter(reduce_only))
            }
            .into()
        } else {
            let (side, ticks) = (*self.random.pick(Side::ALL), self.random.below(40) as i64);
            let terms =
                OrderTerms::limit(ABC, side, Price(9_900 + 5 * ticks), Qty(self.random.between(1, 20)));
            let order = NewOrder { on_behalf_of, ..NewOrder::new(id.as_str(), terms) }.into();
            // No trading day ends in a run, so a dated order must fare like any other, also when it is resent.
            if ticks % 4 == 0 {
                client::Request::Dated { first_attempt: Nanos(0), request: Box::new(order) }
            } else {
                order
            }
        };
        self.unanswered.insert(id.clone());
        self.session.request(now, request, vec![id]);
    }

    fn check(&mut self, output: Output<Ticket>, checker: &HistoryChecker) -> Verdict {
        // What a diverged engine has published is not the history.
        self.has_gap |= checker.has_diverged() || checker.is_after_loss();
        match output {
            Output::Answer(ids, answer) => {
                let is_right = match &answer {
                    Ok(Answer::Rejected(rejected)) => rejected.reason != RejectReason::DuplicateClOrdId,
                    Ok(Answer::Order(order)) => *order.request_id == *ids[0].as_bytes(),
                    Ok(Answer::Quotes(quotes)) => {
                        trace::count("binary client had a mass quote answered");
                        event(checker, quotes.event.0).and_then(|event| executed_id(&event)).as_ref()
                            == ids.first()
                    }
                    _ => false,
                };
                self.finish(&ids[0], answer.as_ref().map(|answer| (is_right, answer)))
            }
            Output::Results(ids, results) if ids.len() == results.len() => {
                ids.iter().zip(&results).try_for_each(|(id, result)| {
                    self.finish(
                        id,
                        result.as_ref().map(|result| (is_in_history(checker, id, result), result)),
                    )
                })
            }
            Output::Results(ids, results) => {
                Err(broken("answered", format_args!("{ids:?} has {} results", results.len())))
            }
            Output::Report(Report::Execution(report)) => self.check_execution(&report, checker),
            Output::Report(Report::Settlement(settled)) => {
                self.receive(settled.event.0)?;
                if self.has_gap {
                    Ok(())
                } else {
                    checker.check_settlement(SESSION, settled.event.0, settled.paid.0)
                }
            }
            Output::Report(Report::Rejected(rejected)) => self.receive(rejected.event.0),
            Output::Report(Report::Gap) if self.is_maker && !self.has_gap => {
                Err(broken("answered", format_args!("{COMP_ID} lacks reports, and no history was lost")))
            }
            Output::Report(report) => {
                self.has_gap |= report == Report::Gap;
                Ok(())
            }
        }
    }

    /// Takes the final answer for an id, and whether that is right.
    fn finish(&mut self, id: &str, answer: Result<(bool, &impl std::fmt::Debug), &Error>) -> Verdict {
        if !self.unanswered.remove(id) {
            return Err(broken("answered once", format_args!("{id} has a second answer: {answer:?}")));
        }
        match answer {
            Ok((true, _)) => {}
            Err(Error::Refused { .. }) => {
                trace::count("binary client had a request rejected by its gateway");
                self.not_done.push(id.to_owned());
            }
            _ if self.has_gap => {}
            _ => return Err(broken("answered", format_args!("{COMP_ID}'s {id} has the answer {answer:?}"))),
        }
        Ok(())
    }

    fn receive(&mut self, event: u64) -> Verdict {
        self.reports += 1;
        if self.received_events.insert(event) || self.has_gap {
            return Ok(());
        }
        Err(broken("reported once", format_args!("{COMP_ID} has received event {event} twice")))
    }

    fn check_execution(&mut self, report: &ExecutionReport, checker: &HistoryChecker) -> Verdict {
        self.receive(report.event.0)?;
        let exec_type = match report.kind {
            ExecutionKind::Accepted => '0',
            ExecutionKind::Filled => 'F',
            ExecutionKind::Cancelled if report.status == OrderStatus::Expired => 'C',
            ExecutionKind::Cancelled => '4',
            _ => 'D',
        };
        if report.kind == ExecutionKind::Accepted {
            self.resting.push((
                report.order_id,
                report.terms.instrument,
                report.terms.side,
                report.on_behalf_of,
            ));
            if report.on_behalf_of.is_key() {
                trace::count("binary client had an order of an API key accepted");
            }
        }
        if self.has_gap {
            return Ok(());
        }
        let name = if report.request_id.is_empty() { &report.client_order_id } else { &report.request_id };
        checker.check_report(&ClientReport {
            session: if report.on_behalf_of.is_key() { report.on_behalf_of } else { SESSION },
            exec_id: report.event.to_string(),
            exec_type,
            cl_ord_id: name.to_string(),
            cum: report.filled_quantity.0,
            leaves: report.open_quantity.0,
            possible_resend: false,
        })
    }

    /// Checks at the end that no refused request was executed.
    pub(super) fn check_outcomes(&self, checker: &HistoryChecker) -> Verdict {
        let own = || events(checker).filter(|event| event.header().recipient() == SESSION);
        let cancels = own().filter_map(|event| match event.data() {
            Ok(EventData::Cancelled(cancelled)) => Some(cancelled.request),
            _ => None,
        });
        let compact =
            events(checker).filter_map(|event| event.compact_transfers()).flat_map(CompactTransfers::ids);
        let mut executed: BTreeSet<String> = cancels.chain(compact).map(|id| id.to_string()).collect();
        if let Some(id) = own()
            .filter_map(|event| executed_id(&event))
            .find(|id| !executed.insert(id.clone()) && !self.has_gap)
        {
            return Err(broken("outcome", format_args!("{COMP_ID}'s {id} was executed twice")));
        }
        match self.not_done.iter().find(|id| executed.contains(*id) && !self.has_gap) {
            Some(id) => Err(broken(
                "outcome",
                format_args!("{COMP_ID}'s {id} was refused, and the history has executed it"),
            )),
            None => Ok(()),
        }
    }
}

fn events(checker: &HistoryChecker) -> impl Iterator<Item = Event<'_>> {
    checker.all_events().iter().filter_map(|bytes| Event::read(bytes).ok())
}

fn event(checker: &HistoryChecker, number: u64) -> Option<Event<'_>> {
    Event::read(checker.all_events().get(usize::try_from(number).ok()?.checked_sub(1)?)?).ok()
}

/// The rejection of a request that an earlier gateway has delivered too late has no report.
fn is_late_rejection(checker: &HistoryChecker, number: u64) -> bool {
    matches!(event(checker, number).map(|event| event.data()), Some(Ok(EventData::Rejected(rejected))) if rejected.reason == RejectReason::NotLoggedOn)
}

/// Whether the committed history has this result as the first one for its id.
fn is_in_history(
    checker: &HistoryChecker,
    id: &str,
    OperationResult { first, .. }: &OperationResult,
) -> bool {
    let id = ClOrdId::new(id.as_bytes()).unwrap_or_default();
    let Some(event) = event(checker, first.event.0) else { return false };
    let is_done = |body: &MoneyTransferred| {
        first.outcome == Outcome::Done && (body.id, body.debit_available) == (id, first.available)
    };
    if let Some(transfers) = event.compact_transfers() {
        trace::count("binary client had a result from a compact event");
        return transfers.iter().any(|(body, _)| is_done(&body));
    }
    match event.data() {
        Ok(EventData::MoneyTransferred(body)) => is_done(body),
        Ok(EventData::TransferRejected(body)) => {
            (body.id, Some(body.reason), body.first) == (id, first.reason, wire::Seq(0))
        }
        _ => false,
    }
}
