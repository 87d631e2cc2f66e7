//! Encodes the rejections that the gateway issues itself, without involving the engine. They cannot be
//! rebuilt from an event, so `session::fix::rejection_log` records them for resends.

use super::{Dialect, ReportKind, codes, order_id, short_sale, write_route};
use crate::exchange::reference_data::Instruments;
use crate::fix::requests::{RejectedMassCancel, RejectedOrder, RejectedQuery, RejectionReason};
use exchange_messages::OrderId;
use exchange_messages::command::NewOrder;
use exchange_messages::strings::AttachedStrings;
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, Session, decimal};
use std::borrow::Cow;
use wire::{Attachments, Nanos};

/// Sends the ExecutionReport (8) for an order that the gateway itself rejects. There is no event to take the
/// ExecID (17) from, so the gateway generates one.
pub(crate) fn reject_order<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    exec_id: &GatewayReportId,
    rejected: &RejectedOrder,
    attached: Attachments<'_>,
) {
    let dialect = Dialect::of(fix);
    fix.send(now, msg_type::EXECUTION_REPORT, |f| {
        write_route(f, attached);
        order_id(f, OrderId(0));
        f.bytes(tags::CL_ORD_ID, attached.string_of(rejected.cl_ord_id).as_bytes());
        exec_id.write(f, tags::EXEC_ID);
        dialect.write_kind(f, ReportKind::Rejected, '8');
        write_instrument(f, rejected, attached);
        write_quantities(f, rejected);
        f.timestamp(tags::TRANSACT_TIME, now);
        f.u64(tags::ORD_REJ_REASON, dialect.ord_rej_reason(rejected.reason.to_reject_reason()));
        f.str(tags::TEXT, &rejected.text);
        dialect.write_repeated(f, attached);
    });
}

/// Symbol (55) and Side (54) of a rejected order.
pub(super) fn write_instrument(f: &mut Fields<'_>, rejected: &RejectedOrder, attached: Attachments<'_>) {
    f.bytes(tags::SYMBOL, &rejected.symbol);
    f.char(tags::SIDE, short_sale(attached).unwrap_or(codes::rejected_side(rejected.side)));
}

/// The quantities of a rejected order.
pub(super) fn write_quantities(f: &mut Fields<'_>, rejected: &RejectedOrder) {
    f.bytes(tags::ORDER_QTY, &rejected.qty);
    f.u64(tags::LEAVES_QTY, 0);
    f.u64(tags::CUM_QTY, 0);
    f.u64(tags::AVG_PX, 0);
}

/// Answers a rejected mass cancel.
pub(crate) fn reject_mass_cancel<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    rejected: &RejectedMassCancel,
    attached: Attachments<'_>,
) {
    fix.send(now, msg_type::ORDER_MASS_CANCEL_REPORT, |f| {
        write_route(f, attached);
        f.bytes(tags::CL_ORD_ID, attached.string_of(rejected.cl_ord_id).as_bytes());
        order_id(f, OrderId(0));
        f.bytes(tags::MASS_CANCEL_REQUEST_TYPE, &rejected.request_type);
        f.char(tags::MASS_CANCEL_RESPONSE, '0');
        f.u64(tags::MASS_CANCEL_REJECT_REASON, rejected.reason);
        f.timestamp(tags::TRANSACT_TIME, now);
        f.str(tags::TEXT, &rejected.text);
    });
}

/// Rejects a query with a BusinessMessageReject (j). The query must be the message that the session is
/// currently processing.
pub(crate) fn reject_query<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    rejected: &RejectedQuery,
    attached: Attachments<'_>,
) {
    let RejectedQuery { request, reason, text } = rejected;
    fix.business_reject_current(now, *reason, &attached.string_of(*request), format_args!("{text}"));
}

/// The id of a report that the gateway generates itself, made unique by the gateway instance and a counter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GatewayReportId {
    pub(crate) instance: cluster::GatewayInstance,
    pub(crate) count: u64,
}

impl GatewayReportId {
    pub(super) fn write(&self, f: &mut Fields<'_>, tag: u32) {
        let cluster::GatewayInstance { gateway, incarnation } = self.instance;
        let mut id = smallvec::SmallVec::<u8, 64>::new();
        for (before, number) in [(b'G', gateway.0.into()), (b'-', incarnation.0.into()), (b'-', self.count)] {
            id.push(before);
            id.extend(itoa::Buffer::new().format::<u64>(number).as_bytes());
        }
        f.bytes(tag, &id);
    }
}

/// Builds the rejection for an order that has already been parsed into a command.
pub(crate) fn rejected_order(
    order: &NewOrder,
    attached: Attachments<'_>,
    instruments: &Instruments,
    reason: RejectionReason,
    text: Cow<'static, str>,
) -> RejectedOrder {
    if let Some(invalid) = RejectedOrder::attached(order.cl_ord_id, attached) {
        return RejectedOrder { reason, text, ..invalid };
    }
    let terms = order.terms;
    let instrument = terms.instrument;
    let known = instruments.get(instrument);
    let symbol = known.map(|known| known.symbol.as_bytes().into());
    let mut qty = Vec::new();
    decimal::write_scaled(&mut qty, { terms.qty }.0, known.map_or(0, |known| known.decimals.qty));
    RejectedOrder {
        cl_ord_id: order.cl_ord_id,
        symbol: symbol.unwrap_or_else(|| instrument.to_string().into_bytes().into()),
        side: codes::side(terms.side),
        qty,
        reason,
        text,
    }
}
