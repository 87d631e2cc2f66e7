//! Encodes order events as ExecutionReport, RequestRejected, MassCancelReport, QuoteReport and AccountReport
//! messages, preceded by OrderCondition, OrderDetails or ProtectionNotice where needed.

use super::{contracts, text};
use crate::binary::connection::BinaryConnection;
use crate::binary::details;
use exchange_messages::contracts::rejection_text;
use exchange_messages::event::{OrderStatus, OrderView, RejectReason, Rejection, ResponseTo, TradeSide};
use exchange_messages::holdings::{CashHolding, NextHolding, ShareHolding};
use exchange_messages::quotes::{PullCause, QuoteAnswer, RejectedEntry, reported_id};
use exchange_messages::terms::{Side, Terms};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, EventData, EventExtension, ExchangeEvent, InstrumentId, Money,
    Notional, OrderId, Price, Qty, TradeId,
};
use sbe::Text;
use sbe::accounts::{AccountReport, Balance, Position};
use sbe::orders::{ExecutionKind, ExecutionReport, MassCancelReport, RequestKind, RequestRejected};
use sbe::quotes::{ProtectionNotice, QuoteReport, RejectedQuote};
use wire::event::EventHeader;
use wire::{Attachments, Event, Nanos, Outbound, SessionId};

/// Sends the report of an event about orders.
pub(super) fn report(connection: &mut BinaryConnection, now: Nanos, event: &Event<'_>, data: &EventData<'_>) {
    let (header, attached) = (event.header(), event.attachments());
    if let Some(mut report) = execution(event, data) {
        if !attached.is_empty() {
            if let Some(exchange_messages::stops::TrailedStop(stop_price)) = attached.value() {
                report.terms.stop_price = stop_price;
            }
            if let Some(condition) = details::condition_of_report(report.report, attached) {
                connection.send(now, &condition);
            }
            details::of_report(report.report, attached)
                .iter()
                .for_each(|details| connection.send(now, details));
            if report.terms.instrument.is_contract() {
                contracts::precede_report(connection, now, report.report, attached);
            }
        }
        connection.send(now, &report);
    } else if let Some(report) = contracts::positions(event) {
        connection.send(now, &report);
    } else if let Some(report) = account(event, data) {
        connection.send(now, &report);
    } else if let Some(report) =
        rejection(event, data).filter(|report| report.reason != RejectReason::NotLoggedOn)
    {
        connection.send(now, &report);
    } else if let EventData::MassCancelled(done) = data {
        let (report, event, transact_time) = ({ header.report }.0.into(), header.outbound, header.timestamp);
        let (cancelled, request_id) = (done.count, text(done.request, attached));
        match QuoteAnswer::for_client(attached).map(|answer| (answer.status, answer.reason())) {
            None => {
                let on_behalf_of = acted_for(header);
                connection.send(
                    now,
                    &MassCancelReport { report, event, transact_time, cancelled, on_behalf_of, request_id },
                );
            }
            Some((_, Some(RejectReason::NotLoggedOn))) => {}
            Some((status, reason)) => {
                protection_notices(report, attached).for_each(|notice| connection.send(now, &notice));
                let rejected = RejectedEntry::all_of(attached).iter().map(rejected_quote).collect();
                connection.send(
                    now,
                    &QuoteReport {
                        report,
                        event,
                        transact_time,
                        status,
                        reason,
                        cancelled,
                        rejected,
                        request_id,
                    },
                );
            }
        }
    }
}

fn protection_notices(report: u64, attached: Attachments<'_>) -> impl Iterator<Item = ProtectionNotice> {
    let notice =
        move |reason, group_number, instrument| ProtectionNotice { report, reason, group_number, instrument };
    let pulled = attached
        .value()
        .map(|PullCause { reason, group, instrument }| notice(Some(reason), group, instrument));
    let protected = RejectedEntry::all_of(attached)
        .iter()
        .filter(|entry| entry.reasons.contains(&RejectedEntry::PROTECTED));
    pulled.into_iter().chain(protected.map(move |entry| notice(None, 0, entry.name.instrument)))
}

fn account(event: &Event<'_>, data: &EventData<'_>) -> Option<AccountReport> {
    let EventData::MassStatusRejected(body) = data else { return None };
    let (header, attached) = (event.header(), event.attachments());
    let NextHolding(next_entry) = attached.value()?;
    let balance = |&CashHolding { currency, available, withheld }| Balance { currency, available, withheld };
    let position = |&ShareHolding { instrument, position, open_buys, open_sells }| Position {
        instrument,
        quantity: position,
        open_buys,
        open_sells,
    };
    Some(AccountReport {
        report: { header.report }.0.into(),
        event: header.outbound,
        transact_time: header.timestamp,
        next_entry,
        balances: attached.list(AttachmentKind::CashHoldings).iter().map(balance).collect(),
        positions: attached.list(AttachmentKind::ShareHoldings).iter().map(position).collect(),
        request_id: text(body.request, attached),
    })
}

fn rejected_quote(entry: &RejectedEntry) -> RejectedQuote {
    let [bid_reason, offer_reason] = entry.reasons();
    RejectedQuote {
        instrument: entry.name.instrument,
        bid_reason,
        offer_reason,
        entry_id: entry.name.id.text().as_bytes().into(),
    }
}

/// For a drop copy, returns the original event's number and session. Otherwise returns the event's own number
/// and session 0.
pub(super) fn origin(header: &EventHeader) -> (Outbound, SessionId) {
    header.copied().unwrap_or((header.outbound, SessionId(0)))
}

/// The API key or session on whose behalf the event's recipient acted, or 0 if it acted for itself.
#[inline]
fn acted_for(header: &EventHeader) -> SessionId {
    header.agent().map_or(SessionId(0), |_| header.session)
}

#[inline]
fn execution(event: &Event<'_>, data: &EventData<'_>) -> Option<ExecutionReport> {
    let of = |kind, order: &OrderView, request| order_report(event, kind, order, request);
    let none = ClOrdId::default();
    Some(match *data {
        EventData::Accepted(body) => of(ExecutionKind::Accepted, &body.order, body.order.cl_ord_id),
        EventData::Replaced(body) => of(ExecutionKind::Replaced, &body.order, body.order.cl_ord_id),
        EventData::Triggered(body) => of(ExecutionKind::Triggered, &body.order, none),
        EventData::Restated(body) => of(ExecutionKind::Restated, &body.order, none),
        EventData::Cancelled(body) => ExecutionReport {
            cancel_reason: Some(body.reason),
            ..of(ExecutionKind::Cancelled, &body.order, body.request)
        },
        EventData::Filled(body) => ExecutionReport {
            trade_id: body.trade,
            trade_price: body.last_price,
            trade_quantity: body.last_qty,
            fee: body.fee,
            liquidity: Some(body.liquidity),
            ..of(ExecutionKind::Filled, &body.order, none)
        },
        EventData::StatusReported(body) => of(ExecutionKind::Status, &body.order, body.request),
        EventData::MassStatusReported(body) => ExecutionReport {
            remaining: body.total - body.nth,
            ..of(ExecutionKind::Status, &body.order, body.request)
        },
        EventData::DoneReported(body) => {
            let order = ended_order(body.order, body.cl_ord_id, body.instrument, body.side);
            of(
                ExecutionKind::Status,
                &OrderView { status: body.status, cum: body.cum, notional: body.notional, ..order },
                body.request,
            )
        }
        EventData::TradeBusted(body) => changed_trade(event, ExecutionKind::Busted, &body.trade),
        EventData::TradeCorrected(body) => changed_trade(event, ExecutionKind::Corrected, &body.trade),
        _ => return None,
    })
}

#[inline]
fn order_report(
    event: &Event<'_>,
    kind: ExecutionKind,
    order: &OrderView,
    request: ClOrdId,
) -> ExecutionReport {
    let (header, attached) = (event.header(), event.attachments());
    let (event, copy_of) = origin(header);
    ExecutionReport {
        report: { header.report }.0.into(),
        event,
        transact_time: header.timestamp,
        kind,
        status: order.status,
        last: header.is_last_report(),
        copy_of,
        on_behalf_of: acted_for(header),
        order_id: order.order,
        account: order.account,
        terms: order.terms.into(),
        filled_quantity: order.cum,
        open_quantity: order.leaves,
        notional: order.notional,
        trade_id: TradeId(0),
        trade_price: Price(0),
        trade_quantity: Qty(0),
        fee: Money(0),
        liquidity: None,
        cancel_reason: None,
        remaining: 0,
        client_order_id: text(reported_id(order.cl_ord_id, attached), attached),
        request_id: text(reported_id(request, attached), attached),
    }
}

/// Builds a placeholder view of a closed order, whose terms the engine no longer stores.
fn ended_order(order: OrderId, cl_ord_id: ClOrdId, instrument: InstrumentId, side: Side) -> OrderView {
    OrderView {
        order,
        terms: Terms::limit(instrument, side, Price(0), Qty(0)),
        status: OrderStatus::Filled,
        reserved: [0; 3],
        cum: Qty(0),
        leaves: Qty(0),
        notional: Notional(0),
        cl_ord_id,
        account: AccountId(0),
    }
}

fn changed_trade(event: &Event<'_>, kind: ExecutionKind, trade: &TradeSide) -> ExecutionReport {
    let mut order = OrderView {
        account: trade.account,
        ..ended_order(trade.order, trade.cl_ord_id, trade.instrument, trade.side)
    };
    if let Some(EventExtension::Execution(change)) = event.extension() {
        let state = change.order;
        order = OrderView {
            status: state.status,
            cum: state.cum,
            leaves: state.leaves,
            notional: state.notional,
            ..order
        };
    }
    ExecutionReport {
        trade_id: trade.trade,
        trade_price: trade.price,
        trade_quantity: trade.qty,
        fee: trade.fee,
        ..order_report(event, kind, &order, ClOrdId::default())
    }
}

fn rejection(event: &Event<'_>, data: &EventData<'_>) -> Option<RequestRejected> {
    let (request, id, reason, order_id, status) = match *data {
        EventData::Rejected(body) => {
            (RequestKind::NewOrder, body.order.cl_ord_id, body.reason, body.original, None)
        }
        EventData::CancelRejected(body) => {
            let request = if body.response_to == ResponseTo::Cancel {
                RequestKind::CancelOrder
            } else {
                RequestKind::ReplaceOrder
            };
            (
                request,
                body.request,
                body.reason,
                body.order,
                Some(body.status).filter(|status| *status != OrderStatus::Rejected),
            )
        }
        EventData::MassCancelRejected(body) => {
            (RequestKind::MassCancel, body.request, body.reason, OrderId(0), None)
        }
        EventData::StatusRejected(body) => {
            (RequestKind::OrderStatus, body.request, body.reason, OrderId(0), None)
        }
        EventData::MassStatusRejected(body) => {
            (RequestKind::OpenOrders, body.request, body.reason, OrderId(0), None)
        }
        _ => return None,
    };
    let header = event.header();
    let (number, copy_of) = origin(header);
    let mut report = RequestRejected {
        report: { header.report }.0.into(),
        event: number,
        transact_time: header.timestamp,
        request,
        reason,
        copy_of,
        on_behalf_of: acted_for(header),
        order_id,
        status,
        request_id: text(id, event.attachments()),
        text: Text::default(),
    };
    match event.extension() {
        Some(EventExtension::Order(state)) => report.status = Some(state.status),
        Some(EventExtension::Ended(ended)) => report.order_id = ended.order,
        Some(EventExtension::Text(text)) => report.text = text.as_bytes().into(),
        _ if let Some(text) = Rejection::of(report.reason, event.attachments()).own_text() => {
            report.text = text.as_bytes().into();
        }
        _ => {
            let instrument = match data {
                EventData::Rejected(body) => body.order.terms.instrument,
                EventData::CancelRejected(body) => body.instrument,
                _ => return Some(report),
            };
            if let Some(text) = rejection_text(instrument, reason, event.attachments()) {
                report.text = text.into();
            }
        }
    }
    Some(report)
}
