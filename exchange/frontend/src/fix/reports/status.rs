//! Answers to OrderStatusRequest (H) and OrderMassStatusRequest (AF).

use super::{Report, ReportKind, codes, order_id};
use exchange_messages::event::{
    DoneReported, MassStatusRejected, MassStatusReported, OrderStatus, OrderView, RejectReason,
    StatusRejected, StatusReported,
};
use exchange_messages::quotes::reported_id;
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::MassScope;
use exchange_messages::{ClOrdId, EventExtension, InstrumentId, Notional, OrderId, Qty};
use fix::Fields;
use fix::tags;

/// BusinessRejectReason (380): other.
const OTHER: u64 = 0;
/// Side (54) "undisclosed", for a status report that refers to no order.
const NO_SIDE: char = '7';

/// The contents of a status report for an order that is closed or unknown.
struct ClosedOrder {
    order: OrderId,
    /// ClOrdID (11).
    cl_ord_id: ClOrdId,
    status: OrderStatus,
    instrument: InstrumentId,
    side: char,
    /// CumQty (14).
    cum: Qty,
    /// The sum of price times quantity over all fills.
    notional: Notional,
}

impl Report<'_> {
    pub(super) fn status(&self, f: &mut Fields<'_>, reported: &StatusReported) {
        let (asked, request) = (reported.asked, reported.request);
        let present = reported_id({ reported.order }.cl_ord_id, self.attached);
        let order = OrderView { cl_ord_id: self.answered_id(asked, present), ..reported.order };
        self.order(f, ReportKind::Status, &order, |f| self.status_request(f, asked, present, request));
    }

    /// The ClOrdID (11) for a status report: the resent request's id when answering a PossResend, otherwise
    /// the order's current id.
    fn answered_id(&self, asked: ClOrdId, present: ClOrdId) -> ClOrdId {
        if self.extension == Some(EventExtension::PossibleResend) { asked } else { present }
    }

    /// Writes OrdStatusReqID (790). The id that the client queried (`asked`) may differ from the order's
    /// current id (`present`), for example after a replace. ClOrdID (11) then holds one of the two, and this
    /// function writes the other as OrigClOrdID (41).
    fn status_request(&self, f: &mut Fields<'_>, asked: ClOrdId, present: ClOrdId, request: ClOrdId) {
        if asked != present {
            let other = if self.answered_id(asked, present) == asked { present } else { asked };
            f.bytes(tags::ORIG_CL_ORD_ID, self.attached.string_of(other).as_bytes());
        }
        f.bytes(tags::ORD_STATUS_REQ_ID, self.attached.string_of(request).as_bytes());
    }

    pub(super) fn mass_status(&self, f: &mut Fields<'_>, reported: &MassStatusReported) {
        self.order(f, ReportKind::Status, &reported.order, |f| {
            f.bytes(tags::MASS_STATUS_REQ_ID, self.attached.string_of(reported.request).as_bytes());
            f.u64(tags::TOT_NUM_REPORTS, reported.total.into());
            f.bool(tags::LAST_RPT_REQUESTED, { reported.nth } == { reported.total });
        });
    }

    /// Rejects a status query with a BusinessMessageReject (j), which implies nothing about the order's
    /// status.
    pub(super) fn reject_query(&self, f: &mut Fields<'_>, msg_type: &str, id: ClOrdId, reason: RejectReason) {
        f.str(tags::REF_MSG_TYPE, msg_type);
        f.bytes(tags::BUSINESS_REJECT_REF_ID, self.attached.string_of(id).as_bytes());
        f.u64(tags::BUSINESS_REJECT_REASON, OTHER);
        f.str(tags::TEXT, codes::reject_text(reason));
    }

    pub(super) fn closed_status(&self, f: &mut Fields<'_>, reported: &DoneReported) {
        let closed = ClosedOrder {
            order: reported.order,
            cl_ord_id: self.answered_id(reported.asked, reported.cl_ord_id),
            status: reported.status,
            instrument: reported.instrument,
            side: self.side(reported.side),
            cum: reported.cum,
            notional: reported.notional,
        };
        self.closed_order(f, &closed);
        self.status_request(f, reported.asked, reported.cl_ord_id, reported.request);
    }

    /// Writes the status report for a ClOrdID that no order has used.
    pub(super) fn unknown_order(&self, f: &mut Fields<'_>, rejected: &StatusRejected) {
        self.closed_order(f, &no_order(rejected.asked, rejected.instrument, self.side(rejected.side)));
        f.u64(tags::ORD_REJ_REASON, self.dialect.ord_rej_reason(rejected.reason));
        self.status_request(f, rejected.asked, rejected.asked, rejected.request);
        f.str(tags::TEXT, "no order of this session has had this ClOrdID(11) in the trading day");
    }

    /// Writes the response to a mass status request that matched no open order.
    pub(super) fn no_open_order(&self, f: &mut Fields<'_>, rejected: &MassStatusRejected) {
        let named = rejected.scope == MassScope::Instrument;
        let instrument = if named { rejected.instrument } else { InstrumentId::ALL };
        self.closed_order(f, &no_order(ClOrdId::default(), instrument, NO_SIDE));
        f.u64(tags::ORD_REJ_REASON, self.dialect.ord_rej_reason(rejected.reason));
        f.bytes(tags::MASS_STATUS_REQ_ID, self.attached.string_of(rejected.request).as_bytes());
        f.u64(tags::TOT_NUM_REPORTS, 0);
        f.bool(tags::LAST_RPT_REQUESTED, true);
        f.str(tags::TEXT, "no such order is open");
    }

    fn closed_order(&self, f: &mut Fields<'_>, closed: &ClosedOrder) {
        order_id(f, closed.order);
        f.bytes(tags::CL_ORD_ID, self.attached.string_of(closed.cl_ord_id).as_bytes());
        f.u64(tags::EXEC_ID, { self.header.outbound }.0);
        self.dialect.write_kind(f, ReportKind::Status, codes::status(closed.status));
        self.symbol(f, closed.instrument);
        f.char(tags::SIDE, closed.side);
        f.u64(tags::LEAVES_QTY, 0);
        self.filled_quantity(f, closed.cum, closed.notional, self.decimals(closed.instrument));
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
    }
}

fn no_order(cl_ord_id: ClOrdId, instrument: InstrumentId, side: char) -> ClosedOrder {
    ClosedOrder {
        order: OrderId(0),
        cl_ord_id,
        status: OrderStatus::Rejected,
        instrument,
        side,
        cum: Qty(0),
        notional: Notional(0),
    }
}
