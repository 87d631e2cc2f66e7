//! Tracks orders, executions and instruments from the event stream.
//!
//! Every order event carries the order's full state. The manager also computes that state from the previous
//! one and compares the two, so a missing event or an engine fault is reported instead of corrupting the
//! view.

use crate::checks::{self, EventSequence, ReportSequences};
use crate::executions::{ExecutionState, Executions};
use crate::instruments::Instruments;
use crate::order_table::OrderTable;
use crate::{
    Execution, Fault, Inconsistent, Instrument, Limits, OrderQueue, Outcome, State, TrackedOrder,
    capacity_for, rulebook,
};
use exchange_messages::event::{Filled, OrderView, Replaced, TradeSide};
use exchange_messages::terms::{EngineLimit, Phase};
use exchange_messages::{
    AttachmentKind, ClOrdId, EventData, EventExtension, ExchangeEvent, InstrumentId, OrderId, TradeId,
};
use wire::event::EventHeader;
use wire::{Event, Outbound, ReportSeq, SessionId};

/// Tracks the state of orders, executions and instruments by applying the event stream. The crate's
/// documentation says which events are needed.
#[derive(Clone, Debug)]
pub struct OrderManager {
    pub(crate) sequence: EventSequence,
    pub(crate) reports: ReportSequences,
    pub(crate) orders: OrderTable,
    pub(crate) executions: Executions,
    pub(crate) instruments: Instruments,
}

impl OrderManager {
    /// Creates the state before event 1.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        Self {
            sequence: EventSequence::START,
            reports: ReportSequences::new(limits.sessions),
            orders: OrderTable::new(limits),
            executions: Executions::new(limits.executions),
            instruments: Instruments::new(limits.instruments),
        }
    }

    /// Applies the next event and returns what it changed. After an error nothing has changed.
    pub fn apply(&mut self, event: &Event<'_>) -> Result<Outcome, Inconsistent> {
        let header = event.header();
        let outbound = header.outbound;
        self.sequence.check(outbound)?;
        let outcome = self.apply_checked(event).map_err(|fault| Inconsistent { outbound, fault })?;
        self.reports.record(header);
        self.sequence.advance(header);
        Ok(outcome)
    }

    /// The number of the last event; 0 before the first.
    #[must_use]
    pub fn last(&self) -> Outbound {
        self.sequence.last()
    }

    /// Looks up an open order, or a finished one that has not been evicted.
    #[must_use]
    pub fn order(&self, id: OrderId) -> Option<&TrackedOrder> {
        self.orders.get(id)
    }

    /// The order that has this ClOrdID, or had it when it finished.
    #[must_use]
    pub fn named(&self, session: SessionId, name: ClOrdId) -> Option<&TrackedOrder> {
        self.orders.named(session, name)
    }

    /// All open orders, in no particular order.
    pub fn open(&self) -> impl Iterator<Item = &TrackedOrder> {
        self.orders.iter().filter(|order| !order.done)
    }

    /// The finished orders that are still kept, in no particular order.
    pub fn done(&self) -> impl Iterator<Item = &TrackedOrder> {
        self.orders.iter().filter(|order| order.done)
    }

    /// The number of open orders.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.orders.open_count()
    }

    /// Derives an order's state from its terms and its instrument's phase. The result is briefly inexact
    /// while the events that end the closing auction are applied: at-the-close orders are reported as waiting
    /// although they are in the book. By that command's last event, all of them are finished.
    #[must_use]
    pub fn state(&self, order: &TrackedOrder) -> State {
        let terms = order.view.terms;
        if order.done {
            return State::Done(order.view.status);
        }
        let phase = self.instruments.get(terms.instrument).map(Instrument::phase);
        match rulebook::initial_queue(phase.unwrap_or(Phase::Closed), &terms) {
            OrderQueue::Stop if !order.triggered => State::WaitingStop,
            OrderQueue::Waiting => State::WaitingClose,
            OrderQueue::Book | OrderQueue::Stop => State::InBook,
        }
    }

    /// Looks up one of today's executions, unless it has been evicted.
    #[must_use]
    pub fn execution(&self, trade: TradeId) -> Option<&Execution> {
        self.executions.get(trade)
    }

    /// The executions of the day that are still kept, by trade id.
    pub fn executions(&self) -> impl DoubleEndedIterator<Item = &Execution> {
        self.executions.iter()
    }

    /// An instrument.
    #[must_use]
    pub fn instrument(&self, id: InstrumentId) -> Option<&Instrument> {
        self.instruments.get(id)
    }

    /// All instruments, in the order in which they were defined.
    pub fn instruments(&self) -> impl Iterator<Item = &Instrument> {
        self.instruments.iter()
    }

    /// The number of a session's last report; 0 before the first.
    #[must_use]
    pub fn last_report(&self, session: SessionId) -> ReportSeq {
        self.reports.last(session)
    }

    /// Raises the number of retained executions to at least `executions`. A consumer that applies busts and
    /// corrections must retain as many as the exchange does.
    pub fn raise_executions(&mut self, executions: u32) {
        self.executions.raise_limit(executions);
    }

    /// Drops the finished orders, as the end of the day does.
    pub fn forget_done(&mut self) {
        self.orders.forget_done();
    }

    /// Validates the event fully before changing any state, so that an error leaves the manager untouched.
    fn apply_checked(&mut self, event: &Event<'_>) -> Result<Outcome, Fault> {
        let header = event.header();
        let session = header.session;
        self.reports.check(header)?;
        if header.copied().is_some() {
            return Ok(Outcome::Nothing);
        }
        let Some(data) = event.known_data().map_err(Fault::Body)? else {
            return Ok(Outcome::Nothing);
        };
        if let EventData::Filled(body) = data {
            return self.filled(header, &data, body);
        }
        self.executions.check_complete()?;
        if let Some(id) = self.instruments.check(&data)? {
            self.instruments.record(&data);
            self.instruments.record_attached(event, &data);
            return Ok(Outcome::InstrumentChanged(id));
        }
        match data {
            EventData::Accepted(body) => {
                let order = checks::accepted(header, body)?;
                self.instruments.known({ order.terms }.instrument)?;
                self.orders.check_new(session, &order)?;
                self.orders.insert(session, header.timestamp, order);
                Ok(Outcome::Opened { session, order })
            }
            EventData::Cancelled(body) => {
                let before = self.order_before(header, &body.order)?.view;
                let after = checks::cancelled(&before, body)?;
                self.orders.update(&after, |_| {});
                self.orders.end(after.order);
                Ok(Outcome::Done { session, before, after, reason: body.reason })
            }
            EventData::Replaced(body) => self.replaced(header, body, false),
            EventData::Triggered(body) => {
                if let Some(replace) = checks::as_replace(event, body) {
                    return self.replaced(header, &replace, true);
                }
                let order = self.order_before(header, &body.order)?;
                if order.triggered || !rulebook::is_stop(&{ order.view.terms }) {
                    return Err(Fault::NoStop(order.view.order));
                }
                let before = order.view;
                let after = checks::triggered(&before, body)?;
                self.orders.update(&after, |order| order.triggered = true);
                Ok(Outcome::Changed { session, before, after })
            }
            EventData::Restated(body) => {
                let before = self.order_before(header, &body.order)?.view;
                let after = checks::restated(&before, body)?;
                self.orders.update(&after, |_| {});
                Ok(Outcome::Changed { session, before, after })
            }
            EventData::TradeBusted(body) => self.trade_changed(event, &body.trade, ExecutionState::Busted),
            EventData::TradeCorrected(body) => {
                self.trade_changed(event, &body.trade, ExecutionState::Corrected)
            }
            EventData::DayEnded(_) => {
                self.orders.forget_done();
                if event.attachments().get(AttachmentKind::KeepPhases).is_none() {
                    self.executions.end_day();
                }
                Ok(Outcome::DayEnded)
            }
            EventData::LimitRaised(body) => {
                if body.limit == EngineLimit::RestingOrders {
                    self.orders.raise_limit(capacity_for(body.value));
                }
                Ok(Outcome::Nothing)
            }
            _ => Ok(Outcome::Nothing),
        }
    }

    /// Returns the previous state of the event's order, checking that the event's session owns it.
    fn order_before(&self, header: &EventHeader, reported: &OrderView) -> Result<&TrackedOrder, Fault> {
        let order = self.orders.open(reported.order)?;
        checks::check_owner(header, order.session, reported.order)?;
        Ok(order)
    }

    fn filled(
        &mut self,
        header: &EventHeader,
        data: &EventData<'_>,
        body: &Filled,
    ) -> Result<Outcome, Fault> {
        let session = header.session;
        let before = self.order_before(header, &body.order)?.view;
        let after = checks::filled(&before, body)?;
        self.executions.check(body)?;
        self.executions.record(header, body);
        self.instruments.record(data);
        let (price, qty) = (body.last_price, body.last_qty);
        self.orders.update(&after, |order| {
            order.fills += 1;
            order.filled.0 += qty.0;
            order.notional.0 += u128::from(qty.0) * u128::from(price.0.unsigned_abs());
        });
        if { after.leaves }.0 == 0 {
            self.orders.end(after.order);
        }
        Ok(Outcome::Filled { session, before, after, trade: body.trade, contra: body.contra, price, qty })
    }

    fn replaced(
        &mut self,
        header: &EventHeader,
        body: &Replaced,
        is_trigger: bool,
    ) -> Result<Outcome, Fault> {
        let session = header.session;
        let before = self.order_before(header, &body.order)?.view;
        let after = checks::replaced(&before, body)?;
        if !is_trigger {
            self.orders.check_cl_ord_id(session, after.cl_ord_id)?;
        }
        self.orders.update(&after, |order| order.triggered |= is_trigger);
        if { after.leaves }.0 == 0 {
            self.orders.end(after.order);
        }
        Ok(Outcome::Changed { session, before, after })
    }

    fn trade_changed(
        &mut self,
        event: &Event<'_>,
        reported: &TradeSide,
        to: ExecutionState,
    ) -> Result<Outcome, Fault> {
        // Since rules version 2, the event also carries the order's state and current ClOrdID.
        let state = match event.extension() {
            Some(EventExtension::Execution(change)) => Some(&change.order),
            _ => None,
        };
        self.executions.check_change(event.header().session, reported, to, state.is_some())?;
        let known = self.orders.get(reported.order);
        let after = match known.zip(state) {
            Some((known, state)) => Some(checks::amended(&known.view, !known.done, state)?),
            None => None,
        };
        self.executions.change(reported, to);
        if let Some(after) = after {
            self.orders.update(&after, |order| {
                (order.filled, order.notional) = (after.cum, after.notional);
            });
        }
        Ok(Outcome::TradeChanged(reported.trade))
    }
}
