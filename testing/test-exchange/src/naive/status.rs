//! §9: status requests, and possible resends.

use super::forgetting::Found;
use super::{ClOrdIdUse, Fault, Model};
use crate::support::OwnedExtension;
use exchange_messages::command::{MassStatusRequest, StatusRequest};
use exchange_messages::event::{
    DoneReported, MassStatusRejected, MassStatusReported, OrderView, RejectReason, StatusRejected,
    StatusReported,
};
use exchange_messages::extension::EndedOrder;
use exchange_messages::{ClOrdId, Command, OrderId};

impl Model {
    pub(super) fn status(&mut self, c: &StatusRequest) {
        let (session, asked, request) = (c.session, c.cl_ord_id, c.request);
        let (instrument, side) = (c.instrument, c.side);
        let is_former = matches!(self.cl_ord_ids.get(&(session, asked)), Some(ClOrdIdUse::Redirect(_)));
        let quote = self.quote_named(session, asked, (instrument, side));
        let (reason, ended) = match self.look_up_own(session, asked) {
            _ if !self.is_logged_on(session) => (RejectReason::NotLoggedOn, None),
            _ if is_former && self.fault == Some(Fault::StatusByEarlierIdFails) => {
                (RejectReason::UnknownOrder, None)
            }
            Found::Order(order) => return self.report_order({ order.order }.0, c),
            Found::Ended(id) => (RejectReason::TooLate, Some(EndedOrder { order: OrderId(id) })),
            _ if quote.is_some() => return self.report_order(quote.map_or(0, |quote| quote.id), c),
            Found::Unused => (RejectReason::UnknownOrder, None),
            Found::Unchecked => (RejectReason::IdUnchecked, None),
        };
        let body = StatusRejected { instrument, side, reason, reserved: [0; 2], asked, request };
        self.report_extended(session, body, ended.map(OwnedExtension::Ended));
    }

    /// Reports an open order, or one that was closed today.
    fn report_order(&mut self, id: u64, c: &StatusRequest) {
        let (asked, request) = (c.cl_ord_id, c.request);
        if let Some(order) = self.orders.iter().find(|order| order.id == id) {
            let order = order.view();
            return self.report(c.session, StatusReported { order, asked, request });
        }
        let closed = self.closed_order(id).expect("it was found");
        let OrderView { terms, status, cum, notional, cl_ord_id, .. } = closed;
        let body = DoneReported {
            order: OrderId(id),
            instrument: terms.instrument,
            side: terms.side,
            status,
            reserved: [0; 2],
            cum,
            notional,
            cl_ord_id,
            asked,
            request,
        };
        self.report(c.session, body);
    }

    /// An order that has ended; `None` if its last ClOrdID is forgotten.
    pub(super) fn closed_order(&self, id: u64) -> Option<OrderView> {
        self.cl_ord_ids.values().find_map(|used| match used {
            ClOrdIdUse::Closed(order, view) if *order == id => Some(*view),
            _ => None,
        })
    }

    /// Rules 2: a possible resend with a used ClOrdID is answered with the state of its order.
    pub(super) fn answer_possible_resend(&mut self, request: &Command<'_>) -> bool {
        let (session, name) = match request {
            Command::NewOrder(c) => (c.session, c.cl_ord_id),
            Command::CancelOrder(c) => (c.session, c.cl_ord_id),
            Command::ReplaceOrder(c) => (c.session, c.cl_ord_id),
            _ => return false,
        };
        let Found::Order(order) = self.look_up_own(session, name) else { return false };
        if self.fault == Some(Fault::ResendTreatedAsNew) {
            return false;
        }
        let (asked, request, more) = (name, ClOrdId::default(), Some(OwnedExtension::PossibleResend));
        if { order.leaves } > exchange_messages::Qty(0) {
            self.report_extended(session, StatusReported { order, asked, request }, more);
        } else {
            let body = DoneReported {
                order: order.order,
                instrument: order.terms.instrument,
                side: order.terms.side,
                status: order.status,
                reserved: [0; 2],
                cum: order.cum,
                notional: order.notional,
                cl_ord_id: order.cl_ord_id,
                asked,
                request,
            };
            self.report_extended(session, body, more);
        }
        true
    }

    pub(super) fn mass_status(&mut self, c: &MassStatusRequest) {
        let (session, scope, instrument, request) = (c.session, c.scope, c.instrument, c.request);
        let found = match self.selected(session, scope, instrument, c.account, |of| of == session) {
            Ok(ids) if ids.is_empty() => Err(RejectReason::UnknownOrder),
            found => found,
        };
        let ids = match found {
            Ok(ids) => ids,
            Err(reason) => {
                let body = MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] };
                return self.report(session, body);
            }
        };
        let total = u32::try_from(ids.len()).expect("orders are few");
        for (nth, id) in (1..).zip(ids) {
            let order = self.orders[self.find(id)].view();
            self.report(session, MassStatusReported { order, request, total, nth });
        }
    }
}
