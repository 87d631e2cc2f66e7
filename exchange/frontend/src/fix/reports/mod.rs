//! Encodes events as FIX messages: ExecutionReport (8), OrderCancelReject (9), OrderMassCancelReport (r),
//! MassQuoteAcknowledgement (b), PositionReport (AP) and LedgerReport (UX).
//!
//! A report is built only from its event and reference data, and its ExecID derives from the log. Gateways
//! therefore store no orders, and any gateway can rebuild a report with the same ExecID.

mod attributes;
mod codes;
mod dialect;
mod ledger;
mod positions;
mod quotes;
mod reference_data;
mod rejections;
mod status;
#[cfg(test)]
mod tests;

use crate::exchange::reference_data::{Decimals, Instruments, Notation};
use crate::fix::requests::RejectedOrder;
use exchange_messages::attachment::{Amount, ShortSale};
use exchange_messages::contracts::{PositionShrank, rejection_text};
use exchange_messages::event::{
    CancelReason, CancelRejected, Cancellation, Cancelled, EventData, Filled, MassCancelRejected,
    MassCancelled, OrderStatus, OrderView, RejectReason, Rejected, Rejection, Replaced, TradeSide,
};
use exchange_messages::extension::OrderState;
use exchange_messages::quotes::{PullCause, PullReason, reported_id};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{OrderType, PostOnly, Side, Terms};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, EventExtension, ExchangeEvent, ExchangeRules, InstrumentId, Money,
    Notional, OrderId, Price, Qty,
};
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, Session};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::event::EventHeader;
use wire::operators::OperatorAction;
use wire::{Attachments, Event, FrameError, Nanos, Outbound, SessionId};

pub(crate) use codes::overload_text;
use dialect::{Dialect, ReportKind};
pub(crate) use positions::report_positions;
pub(crate) use reference_data::{answer, max_response_messages, report_phase};
pub(crate) use rejections::{
    GatewayReportId, reject_mass_cancel, reject_order, reject_query, rejected_order,
};

/// Symbol (55) of a report without an instrument.
const NO_SYMBOL: &str = "[N/A]";
/// CommType (13): the commission is an amount.
const COMMISSION_IS_AMOUNT: char = '3';

/// The reference data needed to turn an event into a report, since events carry only numeric ids.
#[derive(Clone, Copy)]
pub(crate) struct ReportContext<'a> {
    pub(crate) instruments: &'a Instruments,
    /// The clients' CompIDs, by session.
    pub(crate) comp_ids: &'a HashMap<SessionId, String, FxBuildHasher>,
    /// The market's time zone; `None` for UTC.
    pub(crate) zone: Option<&'a calendar::Zone>,
}

/// Sends the report of an event. Returns false for an event that needs none.
///
/// # Errors
/// The event cannot be read.
pub(crate) fn report<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    event: &Event<'_>,
    context: ReportContext<'_>,
) -> Result<bool, FrameError> {
    let report = Report::of(event, context, Dialect::of(fix));
    let Some(data) = event.known_data()? else { return Ok(false) };
    if let EventData::PositionSettled(settled) = data {
        report.settlement(fix, now, settled);
        return Ok(true);
    }
    if is_unreported(event) {
        return Ok(false);
    }
    if let Some(contract) = data.reported_contract().filter(|id| report.notation(*id).is_none()) {
        report.removed_contract(fix, now, contract);
        return Ok(true);
    }
    Ok(report.send(fix, now, &data))
}

/// Whether an event is suppressed in both protocols, although events of its kind are normally reported.
#[inline]
pub(crate) fn is_unreported(event: &Event<'_>) -> bool {
    let attached = event.attachments();
    // The event that precedes the trigger of a stop-loss exists only for followers of earlier releases.
    if event.body().is_some_and(exchange_messages::event::Replaced::precedes_trigger) {
        return true;
    }
    // Two more kinds are suppressed. The first only records in the log the rejections that the gateway has already
    // sent. The second is an order event caused by a mass quote, which the mass quote's acknowledgement
    // covers. Drop-copy sessions get no such acknowledgement, so they do receive these order events.
    attached.get(AttachmentKind::RefusedRequests).is_some()
        || attached.get(AttachmentKind::Requoted).is_some() && event.header().copied().is_none()
}

impl<'a> Report<'a> {
    #[inline]
    fn of(event: &Event<'a>, context: ReportContext<'a>, dialect: Dialect) -> Self {
        Self {
            header: event.header(),
            extension: event.extension(),
            attached: event.attachments(),
            context,
            dialect,
        }
    }

    /// Sends a message, adding the routing and other fields echoed from the request or order.
    #[inline]
    fn write<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        kind: &str,
        body: impl FnOnce(&mut Fields<'_>),
    ) {
        fix.send(now, kind, |f| {
            // A drop copy goes to a different client, so it must not carry the original's routing fields.
            if self.header.copied().is_none() {
                write_route(f, self.attached);
            }
            body(f);
            if kind == msg_type::EXECUTION_REPORT {
                self.dialect.write_repeated(f, self.attached);
            }
        });
    }

    fn send<O: Outbox>(&self, fix: &mut Session<O>, now: Nanos, data: &EventData<'_>) -> bool {
        let (report, dialect) = (self, self.dialect);
        match *data {
            EventData::Accepted(accepted) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| {
                    report.order(f, ReportKind::Accepted, &accepted.order, |f| {
                        if let Some(order) = accepted.order.predecessor() {
                            f.text(tags::TEXT, format_args!("continues order {order} at the market"));
                        }
                    });
                });
            }
            EventData::Rejected(rejected) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.rejected(f, rejected));
            }
            EventData::Filled(filled) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.filled(f, filled));
            }
            EventData::Cancelled(cancelled) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.cancelled(f, cancelled));
            }
            EventData::Replaced(replaced) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.replaced(f, replaced));
            }
            EventData::CancelRejected(rejected) => {
                report
                    .write(fix, now, msg_type::ORDER_CANCEL_REJECT, |f| report.cancel_rejected(f, rejected));
            }
            EventData::Triggered(triggered) => report.triggered(fix, now, &triggered.order),
            EventData::Restated(restated) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| {
                    report.order(f, ReportKind::Reduced, &restated.order, |f| {
                        f.str(tags::TEXT, "self-trade prevention took from the quantity");
                    });
                });
            }
            EventData::TradeBusted(busted) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| {
                    report.trade(f, ReportKind::Busted, &busted.trade, &busted.act);
                });
            }
            EventData::TradeCorrected(corrected) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| {
                    report.trade(f, ReportKind::Corrected, &corrected.trade, &corrected.act);
                });
            }
            EventData::MassCancelled(done) if self.attached.get(AttachmentKind::QuoteAnswer).is_some() => {
                return report.send_quote_answer(fix, now, done);
            }
            EventData::MassCancelled(_) | EventData::MassCancelRejected(_)
                if !dialect.has_message(msg_type::ORDER_MASS_CANCEL_REPORT) =>
            {
                return false;
            }
            EventData::MassCancelled(done) => {
                report
                    .write(fix, now, msg_type::ORDER_MASS_CANCEL_REPORT, |f| report.mass_cancelled(f, done));
            }
            EventData::MassCancelRejected(rejected) => {
                report.write(fix, now, msg_type::ORDER_MASS_CANCEL_REPORT, |f| {
                    report.mass_cancel_rejected(f, rejected);
                });
            }
            EventData::StatusReported(reported) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.status(f, reported));
            }
            EventData::DoneReported(reported) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.closed_status(f, reported));
            }
            EventData::StatusRejected(rejected) if rejected.reason == RejectReason::UnknownOrder => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.unknown_order(f, rejected));
            }
            EventData::StatusRejected(rejected) => {
                report.write(fix, now, msg_type::BUSINESS_MESSAGE_REJECT, |f| {
                    report.reject_query(f, msg_type::ORDER_STATUS_REQUEST, rejected.asked, rejected.reason);
                });
            }
            EventData::MassStatusReported(reported) => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.mass_status(f, reported));
            }
            EventData::MassStatusRejected(rejected) if rejected.reason == RejectReason::UnknownOrder => {
                report.write(fix, now, msg_type::EXECUTION_REPORT, |f| report.no_open_order(f, rejected));
            }
            EventData::MassStatusRejected(rejected) => {
                report.write(fix, now, msg_type::BUSINESS_MESSAGE_REJECT, |f| {
                    report.reject_query(
                        f,
                        msg_type::ORDER_MASS_STATUS_REQUEST,
                        rejected.request,
                        rejected.reason,
                    );
                });
            }
            EventData::AccountOpened(_)
            | EventData::MoneyTransferred(_)
            | EventData::HoldResolved(_)
            | EventData::LegPosted(_)
            | EventData::TransferRejected(_)
            | EventData::TransferRepeated(_)
            | EventData::MoneySent(_)
            | EventData::AccountStatusChanged(_)
            | EventData::SentResolved(_) => return report.send_ledger(fix, now, data),
            EventData::EpochStarted(_)
            | EventData::RulesActivated(_)
            | EventData::GatewayOpened(_)
            | EventData::SessionOpened(_)
            | EventData::SessionClosed(_)
            | EventData::SessionNumbers(_)
            | EventData::SessionReset(_)
            | EventData::SessionNamed(_)
            | EventData::TradingDayBegan(_)
            | EventData::InstrumentDefined(_)
            | EventData::AdministrationRefused(_)
            | EventData::PhaseChanged(_)
            | EventData::BandsChanged(_)
            | EventData::LeadChanged(_)
            | EventData::CurrencyDefined(_)
            | EventData::ParticipantDefined(_)
            | EventData::AccountDefined(_)
            | EventData::SessionAssigned(_)
            | EventData::MoneyMoved(_)
            | EventData::SharesMoved(_)
            | EventData::LimitsChanged(_)
            | EventData::TradingChanged(_)
            | EventData::VerificationChanged(_)
            | EventData::PermissionChanged(_)
            | EventData::DropCopyChanged(_)
            | EventData::MassCancelledFor(_)
            | EventData::DayEnded(_)
            | EventData::AuctionUncrossed(_)
            | EventData::LimitRaised(_)
            | EventData::AccountMoved(_)
            | EventData::ContractChanged(_)
            | EventData::PositionSettled(_)
            | EventData::KeyChanged(..)
            | EventData::TrustChanged(..)
            | EventData::LogonTokenChanged(..)
            | EventData::LoginChanged(..)
            | EventData::FeeTierChanged(..)
            | EventData::LedgerRightsChanged(..)
            | EventData::MarketChanged(..)
            | EventData::UnfundedBuysChanged(..)
            | EventData::DebtsReported(..)
            | EventData::Executed(..)
            | EventData::TriggerFollows(..) => return false,
        }
        true
    }
}

/// The parts of an event, and the reference data, needed to encode the event as a FIX report.
struct Report<'a> {
    header: &'a EventHeader,
    /// Optional data that follows the event's body, such as an order's state or a rejection text.
    extension: Option<EventExtension<'a>>,
    attached: Attachments<'a>,
    context: ReportContext<'a>,
    dialect: Dialect,
}

impl Report<'_> {
    /// Writes the fields common to all ExecutionReports about an order, in the standard's field order. `more`
    /// adds the fields specific to this kind of report.
    fn order(
        &self,
        f: &mut Fields<'_>,
        kind: ReportKind,
        order: &OrderView,
        more: impl FnOnce(&mut Fields<'_>),
    ) {
        let terms = order.terms;
        let decimals = self.decimals(terms.instrument);
        self.copy(f);
        order_id(f, order.order);
        f.bytes(
            tags::CL_ORD_ID,
            self.attached.string_of(reported_id(order.cl_ord_id, self.attached)).as_bytes(),
        );
        // For a fill, `Dialect::write_fill` writes the ExecID, whose format depends on the FIX version.
        if kind != ReportKind::Filled {
            f.u64(tags::EXEC_ID, self.number().0);
        }
        self.dialect.write_kind(f, kind, codes::status(order.status));
        account(f, order.account);
        self.symbol(f, terms.instrument);
        f.char(tags::SIDE, self.side(terms.side));
        if self.attached.is_empty() {
            self.terms(f, &terms, decimals);
        } else {
            self.terms(f, &attributes::with_current_stop(terms, self.attached), decimals);
            attributes::write(f, &terms, self.attached, decimals, kind, self.header.copied().is_some());
        }
        if let Some(Amount(amount)) = self.attached.value()
            && let Some(instrument) = self.context.instruments.get(terms.instrument)
        {
            f.decimal(tags::CASH_ORDER_QTY, amount.0, instrument.amount_decimals());
        }
        f.decimal(tags::LEAVES_QTY, { order.leaves }.0, decimals.qty);
        self.filled_quantity(f, order.cum, order.notional, decimals);
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
        more(f);
        // Mark a request's last report with LastRptRequested (912). Status reports are excluded, because a
        // mass status response writes that field itself.
        if kind != ReportKind::Status && self.header.is_last_report() {
            self.dialect.write_last_report(f);
        }
    }

    fn side(&self, side: Side) -> char {
        short_sale(self.attached).filter(|_| side == Side::Sell).unwrap_or(codes::side(side))
    }

    /// CumQty (14) and AvgPx (6).
    fn filled_quantity(&self, f: &mut Fields<'_>, cum: Qty, notional: Notional, decimals: Decimals) {
        f.decimal(tags::CUM_QTY, cum.0, decimals.qty);
        // Use two more decimal places than prices have, since an average can fall between two prices.
        f.average(tags::AVG_PX, notional.0, cum.0, decimals.price, decimals.price + 2);
    }

    /// The event number to use as the ExecID (17). A drop copy uses the original's number, so that both
    /// reports match.
    fn number(&self) -> Outbound {
        self.header.copied().map_or(self.header.outbound, |(original, _)| original)
    }

    /// Writes the fields that identify a drop copy. Must be called first, because OnBehalfOfCompID (115) is a
    /// header field.
    fn copy(&self, f: &mut Fields<'_>) {
        if self.header.copied().is_some() {
            self.copied_session(f);
            self.dialect.write_copy(f);
        }
    }

    /// Writes OnBehalfOfCompID (115) in a drop copy. Only ExecutionReports have a second field that marks a copy.
    fn copied_session(&self, f: &mut Fields<'_>) {
        if let Some((_, session)) = self.header.copied() {
            match self.context.comp_ids.get(&session) {
                Some(comp_id) => f.str(tags::ON_BEHALF_OF_COMP_ID, comp_id),
                // An API key has no CompID.
                None => f.str(tags::ON_BEHALF_OF_COMP_ID, &session.to_string()),
            };
        }
    }

    /// Writes the order's current terms.
    fn terms(&self, f: &mut Fields<'_>, terms: &Terms, decimals: Decimals) {
        f.decimal(tags::ORDER_QTY, { terms.qty }.0, decimals.qty);
        self.dialect.write_order_type(f, terms);
        if matches!(terms.order_type, OrderType::Limit | OrderType::StopLimit) {
            f.decimal(tags::PRICE, { terms.price }.0, decimals.price);
        }
        if matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit) {
            f.decimal(tags::STOP_PX, { terms.stop_price }.0, decimals.price);
        }
        if { terms.expire } != Nanos(0) {
            f.timestamp(tags::EXPIRE_TIME, terms.expire);
        }
        if terms.post_only == PostOnly::Yes {
            f.char(tags::EXEC_INST, '6');
        }
        if { terms.min_qty } != Qty(0) {
            f.decimal(tags::MIN_QTY, { terms.min_qty }.0, decimals.qty);
        }
        if { terms.display } != Qty(0) {
            f.decimal(tags::MAX_FLOOR, { terms.display }.0, decimals.qty);
        }
    }

    /// The notation of the event's instrument, which may be a contract that was removed long ago.
    #[inline]
    fn notation(&self, instrument: InstrumentId) -> Option<Notation> {
        let known = self.context.instruments;
        known.notation(instrument).or_else(|| Some(known.attached_notation(self.attached.value()?)))
    }

    fn decimals(&self, instrument: InstrumentId) -> Decimals {
        self.notation(instrument).map(|notation| notation.decimals).unwrap_or_default()
    }

    /// Writes a fill's fee as Commission (12), in the instrument's currency. Writes nothing if this exchange
    /// does not settle the instrument's trades.
    fn fee(&self, f: &mut Fields<'_>, instrument: InstrumentId, fee: Money) {
        let notation = self.notation(instrument);
        if let Some(currency) = notation.and_then(|notation| notation.currency) {
            f.decimal(tags::COMMISSION, fee.0, currency.decimals);
            f.char(tags::COMM_TYPE, COMMISSION_IS_AMOUNT);
        }
    }

    fn symbol(&self, f: &mut Fields<'_>, instrument: InstrumentId) {
        match self.notation(instrument) {
            Some(known) => f.bytes(tags::SYMBOL, known.symbol.as_bytes()),
            None if instrument == InstrumentId::ALL => f.str(tags::SYMBOL, NO_SYMBOL),
            None => f.text(tags::SYMBOL, format_args!("{instrument}")),
        }
    }

    fn rejected(&self, f: &mut Fields<'_>, rejected: &Rejected) {
        let (order, terms) = (rejected.order, rejected.order.terms);
        let by_gateway = RejectedOrder::attached(order.cl_ord_id, self.attached);
        let state = match self.extension {
            Some(EventExtension::Order(state)) => Some(state),
            _ => None,
        };
        let explain = |f: &mut Fields<'_>| {
            f.u64(tags::ORD_REJ_REASON, self.dialect.ord_rej_reason(rejected.reason));
            let text = match &by_gateway {
                // The code stays 0, because the dictionaries that brokers already have lack 8 (stale order).
                _ if let Some(text) = Rejection::of(rejected.reason, self.attached).own_text() => text,
                Some(by_gateway) if by_gateway.reason.to_reject_reason() == rejected.reason => {
                    &by_gateway.text
                }
                _ if self.attached.get(AttachmentKind::Amount).is_some()
                    && !{ terms.instrument }.is_contract() =>
                {
                    codes::amount_reject_text(rejected.reason)
                }
                _ => self.reject_text(terms.instrument, rejected.reason),
            };
            match rejected.original {
                OrderId(0) => f.str(tags::TEXT, text),
                original => f.text(tags::TEXT, format_args!("{text}: it names order {original}")),
            }
        };
        if state.is_none() && by_gateway.is_none() {
            return self.order(f, ReportKind::Rejected, &order, explain);
        }
        // Two special cases remain. If the ClOrdID (11) is a duplicate, report the existing order's state, so
        // that the client does not think that the existing order was rejected. If the gateway found the order
        // invalid, there are no parsed terms, so echo the fields as they were received.
        self.copy(f);
        order_id(f, rejected.original);
        f.bytes(tags::CL_ORD_ID, self.attached.string_of(order.cl_ord_id).as_bytes());
        f.u64(tags::EXEC_ID, self.number().0);
        let status = state.map_or(OrderStatus::Rejected, |state| state.status);
        self.dialect.write_kind(f, ReportKind::Rejected, codes::status(status));
        account(f, order.account);
        match &by_gateway {
            Some(by_gateway) => rejections::write_instrument(f, by_gateway, self.attached),
            None => {
                self.symbol(f, terms.instrument);
                f.char(tags::SIDE, self.side(terms.side));
            }
        }
        if let Some(state) = state {
            self.state(f, state, self.decimals(terms.instrument));
        } else if let Some(by_gateway) = &by_gateway {
            rejections::write_quantities(f, by_gateway);
        }
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
        explain(f);
    }

    /// Writes LeavesQty (151), CumQty (14) and AvgPx (6), preceded by OrderQty (38) if the order is still
    /// open.
    fn state(&self, f: &mut Fields<'_>, state: &OrderState, decimals: Decimals) {
        let (cum, leaves) = (state.cum, state.leaves);
        if leaves > Qty(0) {
            f.decimal(tags::ORDER_QTY, cum.0 + leaves.0, decimals.qty);
        }
        f.decimal(tags::LEAVES_QTY, leaves.0, decimals.qty);
        self.filled_quantity(f, cum, state.notional, decimals);
    }

    fn filled(&self, f: &mut Fields<'_>, filled: &Filled) {
        let Terms { instrument, side, .. } = filled.order.terms;
        let decimals = self.decimals(instrument);
        self.order(f, ReportKind::Filled, &filled.order, |f| {
            self.dialect.write_fill(f, self.number(), filled.trade, side);
            f.decimal(tags::LAST_QTY, { filled.last_qty }.0, decimals.qty);
            f.decimal(tags::LAST_PX, { filled.last_price }.0, decimals.price);
            self.fee(f, instrument, filled.fee);
            self.dialect.write_liquidity(f, filled.liquidity);
        });
    }

    fn cancelled(&self, f: &mut Fields<'_>, cancelled: &Cancelled) {
        let mut order = cancelled.order;
        let name = reported_id(order.cl_ord_id, self.attached);
        let requested = !{ cancelled.request }.is_empty();
        if requested {
            order.cl_ord_id = cancelled.request;
        }
        let expired = codes::is_expiry(cancelled.reason);
        if expired {
            order.status = OrderStatus::Expired;
        }
        self.order(f, if expired { ReportKind::Expired } else { ReportKind::Cancelled }, &order, |f| {
            if requested {
                f.bytes(tags::ORIG_CL_ORD_ID, self.attached.string_of(name).as_bytes());
            }
            f.str(tags::TEXT, self.cancel_text(cancelled));
        });
    }

    fn cancel_text(&self, cancelled: &Cancelled) -> &'static str {
        let (terms, instruments) = (cancelled.order.terms, self.context.instruments);
        let pays = || {
            instruments.rules.market_buys_pay_their_cost()
                && !{ terms.instrument }.is_contract()
                && instruments.get(terms.instrument).is_some_and(|instrument| instrument.currency.is_some())
        };
        if let Some(PullCause { reason, .. }) = self.attached.value() {
            if reason == PullReason::Halt { "the instrument is halted" } else { "market-maker protection" }
        } else if Cancellation::of(cancelled.reason, self.attached) == Cancellation::PositionShrank {
            PositionShrank::TEXT
        } else if self.attached.get(AttachmentKind::Continued).is_some() {
            "the stop-loss has triggered: a new order, whose ClOrdID is ~s and this OrderID, takes the rest to the auction"
        } else if cancelled.reason == CancelReason::NoLiquidity && terms.side == Side::Buy && pays() {
            "market order: no more counterparties, or no more money to pay them"
        } else {
            codes::cancel_text(cancelled.reason)
        }
    }

    fn triggered<O: Outbox>(&self, fix: &mut Session<O>, now: Nanos, order: &OrderView) {
        self.write(fix, now, msg_type::EXECUTION_REPORT, |f| {
            self.order(f, ReportKind::Triggered, order, |f| {
                f.str(tags::TEXT, "the stop price was reached: the order is active");
            });
        });
    }

    fn replaced(&self, f: &mut Fields<'_>, replaced: &Replaced) {
        self.order(f, ReportKind::Replaced, &replaced.order, |f| {
            f.bytes(tags::ORIG_CL_ORD_ID, self.attached.string_of(replaced.orig_cl_ord_id).as_bytes());
        });
    }

    /// Reports a trade bust or correction. Since rules version 2, the event identifies the affected report
    /// and the order's new state. For older events, only the trade is reported.
    fn trade(&self, f: &mut Fields<'_>, kind: ReportKind, trade: &TradeSide, act: &OperatorAction) {
        let decimals = self.decimals(trade.instrument);
        let change = match self.extension {
            Some(EventExtension::Execution(change)) => Some(change),
            _ => None,
        };
        self.copy(f);
        order_id(f, trade.order);
        f.bytes(
            tags::CL_ORD_ID,
            self.attached.string_of(reported_id(trade.cl_ord_id, self.attached)).as_bytes(),
        );
        f.u64(tags::EXEC_ID, self.number().0);
        self.dialect.write_execution(f, trade.trade, trade.side, change);
        let status_of_trade = if kind == ReportKind::Busted { '4' } else { '2' };
        self.dialect.write_kind(
            f,
            kind,
            change.map_or(status_of_trade, |change| codes::status(change.order.status)),
        );
        account(f, trade.account);
        self.symbol(f, trade.instrument);
        f.char(tags::SIDE, self.side(trade.side));
        f.decimal(tags::LAST_QTY, { trade.qty }.0, decimals.qty);
        f.decimal(tags::LAST_PX, { trade.price }.0, decimals.price);
        self.fee(f, trade.instrument, trade.fee);
        match change {
            Some(change) => self.state(f, &change.order, decimals),
            None => {
                let busted = kind == ReportKind::Busted;
                let (cum, average) = if busted { (Qty(0), Price(0)) } else { (trade.qty, trade.price) };
                f.u64(tags::LEAVES_QTY, 0);
                f.decimal(tags::CUM_QTY, cum.0, decimals.qty);
                f.decimal(tags::AVG_PX, average.0, decimals.price);
            }
        }
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
        f.text(tags::TEXT, format_args!("{}: {}", act.by, act.why));
    }

    fn cancel_rejected(&self, f: &mut Fields<'_>, rejected: &CancelRejected) {
        order_id(f, rejected.order);
        f.bytes(tags::CL_ORD_ID, self.attached.string_of(rejected.request).as_bytes());
        f.bytes(tags::ORIG_CL_ORD_ID, self.attached.string_of(rejected.orig_cl_ord_id).as_bytes());
        f.char(tags::ORD_STATUS, codes::status(rejected.status));
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
        f.char(tags::CXL_REJ_RESPONSE_TO, codes::response_to(rejected.response_to));
        f.u64(tags::CXL_REJ_REASON, self.dialect.cxl_rej_reason(rejected.reason));
        match self.extension {
            Some(EventExtension::Text(text)) => f.bytes(tags::TEXT, text.as_bytes()),
            _ if let Some(text) = Rejection::of(rejected.reason, self.attached).own_text() => {
                f.str(tags::TEXT, text);
            }
            _ => f.str(tags::TEXT, self.reject_text(rejected.instrument, rejected.reason)),
        }
    }

    /// Text (58) of a rejected order, cancel or replace.
    fn reject_text(&self, instrument: InstrumentId, reason: RejectReason) -> &'static str {
        rejection_text(instrument, reason, self.attached).unwrap_or(codes::reject_text(reason))
    }

    fn mass_cancelled(&self, f: &mut Fields<'_>, done: &MassCancelled) {
        let scope = codes::mass_scope(done.scope);
        self.mass(f, done.request, scope);
        f.char(tags::MASS_CANCEL_RESPONSE, scope);
        f.u64(tags::TOTAL_AFFECTED_ORDERS, u64::from(done.count));
    }

    fn mass_cancel_rejected(&self, f: &mut Fields<'_>, rejected: &MassCancelRejected) {
        self.mass(f, rejected.request, codes::mass_scope(rejected.scope));
        f.char(tags::MASS_CANCEL_RESPONSE, '0');
        f.u64(tags::MASS_CANCEL_REJECT_REASON, codes::mass_cancel_reject_reason(rejected.reason));
        f.str(tags::TEXT, codes::reject_text(rejected.reason));
    }

    /// Writes the fields common to every OrderMassCancelReport (r). The command's log sequence number serves
    /// as the OrderID (37).
    fn mass(&self, f: &mut Fields<'_>, request: ClOrdId, scope: char) {
        f.bytes(tags::CL_ORD_ID, self.attached.string_of(request).as_bytes());
        f.u64(tags::ORDER_ID, { self.header.cause_seq }.0);
        f.char(tags::MASS_CANCEL_REQUEST_TYPE, scope);
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
    }
}

/// Writes the routing fields that direct a report back to the request's originator. They are header fields,
/// so they must come first.
#[inline]
fn write_route(f: &mut Fields<'_>, attached: Attachments<'_>) {
    write_fields(f, attached.get(AttachmentKind::FixRoute));
}

#[inline]
fn write_fields(f: &mut Fields<'_>, fields: Option<&[u8]>) {
    if let Some(fields @ [.., fix::SOH]) = fields {
        f.raw(fields);
    }
}

/// Side (54) of a short sale.
fn short_sale(attached: Attachments<'_>) -> Option<char> {
    attached.value().map(|ShortSale(side)| char::from(side))
}

/// Writes the account number as Account (1), unless it is 0.
fn account(f: &mut Fields<'_>, account: AccountId) {
    if account != AccountId(0) {
        f.u64(tags::ACCOUNT, u64::from(account.0));
    }
}

fn order_id(f: &mut Fields<'_>, order: OrderId) {
    match order {
        OrderId(0) => f.str(tags::ORDER_ID, "NONE"),
        OrderId(number) => f.u64(tags::ORDER_ID, number),
    }
}
