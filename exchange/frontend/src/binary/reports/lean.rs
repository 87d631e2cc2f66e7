//! Encodes the usual events about a session's own orders as OrderUpdate and OrderFill, which leave out what the
//! client has sent itself.
//!
//! A client can complete such a report from its own records. It has none of the orders in a drop copy, and cannot
//! foresee what attachments say, so those events keep their ExecutionReport. So does a cancellation that it has
//! not requested.

use crate::binary::connection::BinaryConnection;
use exchange_messages::ClOrdId;
use exchange_messages::event::{Accepted, CancelReason, Cancelled, Filled, OrderView, Replaced};
use sbe::orders::{ExecutionKind, OrderFill, OrderUpdate};
use wire::{Attachments, Event, Nanos};

/// Sends the lean report of an event. Returns false, and sends nothing, if the event needs its full report.
#[inline]
pub(super) fn report(connection: &mut BinaryConnection, now: Nanos, event: &Event<'_>) -> bool {
    let header = event.header();
    if header.version != wire::prelude::VERSION || header.copied().is_some() || header.agent().is_some() {
        return false;
    }
    let (report, transact_time, last) =
        ({ header.report }.0.into(), header.timestamp, header.is_last_report());
    let text = |id| super::text(id, Attachments::NONE);
    let mut update = |kind, order: &OrderView, request: ClOrdId| {
        let (event, order_id, open_quantity, status) =
            (header.outbound, order.order, order.leaves, order.status);
        let is_lean = !order_id.is_quote() && !request.is_empty();
        if is_lean {
            let request_id = text(request);
            let update = OrderUpdate {
                report,
                event,
                transact_time,
                order_id,
                open_quantity,
                kind,
                status,
                last,
                request_id,
            };
            connection.send(now, &update);
        }
        is_lean
    };
    if let Some(Accepted { order }) = event.body() {
        update(ExecutionKind::Accepted, order, order.cl_ord_id)
    } else if let Some(Cancelled { order, request, reason: CancelReason::Requested, .. }) = event.body() {
        update(ExecutionKind::Cancelled, order, *request)
    } else if let Some(Replaced { order, .. }) = event.body() {
        update(ExecutionKind::Replaced, order, order.cl_ord_id)
    } else if let Some(fill) = event.body::<Filled>().filter(|fill| !{ fill.order.order }.is_quote()) {
        let fill = OrderFill {
            report,
            event: header.outbound,
            transact_time,
            order_id: fill.order.order,
            open_quantity: fill.order.leaves,
            trade_id: fill.trade,
            trade_price: fill.last_price,
            trade_quantity: fill.last_qty,
            fee: fill.fee,
            liquidity: fill.liquidity,
            status: fill.order.status,
            last,
            client_order_id: text(fill.order.cl_ord_id),
        };
        connection.send(now, &fill);
        true
    } else {
        false
    }
}
