//! Order status requests, and requests that a client may have sent before (FIX PossResend). They change no
//! order.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::Addressee;
use crate::orders::cl_ord_ids::{ClOrdIdState, ClosedOrder};
use crate::orders::eviction::{ClOrdIdUse, KnownOrder};
use crate::orders::mass_cancel::{OrderScope, OwnOrders};
use exchange_messages::command::{CancelOrder, MassStatusRequest, NewOrder, ReplaceOrder, StatusRequest};
use exchange_messages::event::{
    DoneReported, MassStatusRejected, MassStatusReported, RejectReason, StatusRejected, StatusReported,
};
use exchange_messages::extension::{EndedOrder, Extended, PossibleResend};
use exchange_messages::terms::{MassScope, Side};
use exchange_messages::{ClOrdId, Command, ExchangeRules, InstrumentId};
use wire::SessionId;

/// A request for the status of one order.
pub(crate) struct StatusQuery {
    pub(crate) session: SessionId,
    /// The ClOrdID that names the order.
    pub(crate) name: ClOrdId,
    /// The client's identifier of the request; empty if it gave none.
    pub(crate) request: ClOrdId,
    /// The instrument given in the request, reported only if the order's own is unknown.
    pub(crate) instrument: InstrumentId,
    /// The side given in the request, reported only if the order's own is unknown.
    pub(crate) side: Side,
    /// Whether the query comes from a PossResend duplicate instead of a status request.
    pub(crate) resent: bool,
}

impl Exchange {
    /// Reports an order's status. The client may identify the order by its current or a former ClOrdID, or by
    /// that of a cancel request for it.
    pub(crate) fn report_status(&mut self, command: &StatusRequest, context: &mut CommandContext<'_>) {
        let StatusRequest { session, client_seq, instrument, side, cl_ord_id: asked, request, .. } = *command;
        let rejected = |reason| StatusRejected { instrument, side, reason, reserved: [0; 2], asked, request };
        if !self.sessions.accept_message(session, context.sender, client_seq) {
            return self.report(context, session, &rejected(RejectReason::NotLoggedOn));
        }
        let used = match self.look_up(&self.cl_ord_ids.key(session, asked), context.own_id()) {
            unknown @ (ClOrdIdUse::Unused | ClOrdIdUse::Unchecked) => self
                .find_quote((session, instrument, side), asked)
                .map_or(unknown, |slot| ClOrdIdUse::Order(KnownOrder::Open(slot))),
            used => used,
        };
        match used {
            ClOrdIdUse::Order(order) => {
                let query = StatusQuery { session, name: asked, request, instrument, side, resent: false };
                self.report_order_status(order, &query, context);
            }
            ClOrdIdUse::Ended(order) => {
                let (body, extension) = (rejected(RejectReason::TooLate), EndedOrder { order });
                self.report(context, session, &Extended { body, extension });
            }
            ClOrdIdUse::Unused => self.report(context, session, &rejected(RejectReason::UnknownOrder)),
            ClOrdIdUse::Unchecked => self.report(context, session, &rejected(RejectReason::IdUnchecked)),
        }
    }

    pub(crate) fn report_order_status(
        &mut self,
        order: KnownOrder,
        query: &StatusQuery,
        context: &mut CommandContext<'_>,
    ) {
        let StatusQuery { session, name: asked, request, resent, .. } = *query;
        match order {
            KnownOrder::Open(slot) => {
                let order = self.orders.order(slot);
                let addressee = Addressee { echo: self.status_echo(slot), ..order.addressee() };
                let body = StatusReported { order: order.view, asked, request };
                if resent {
                    self.report_order_with(
                        context,
                        addressee,
                        [asked],
                        &Extended { body, extension: PossibleResend::Yes },
                    );
                } else {
                    self.report_order_with(context, addressee, [asked, request], &body);
                }
                self.echoes.release(addressee.echo);
            }
            KnownOrder::Closed(id) => {
                let current = *self.cl_ord_ids.get(id);
                let ClOrdIdState::Closed(ClosedOrder { status, side: own_side, instrument: own_instrument }) =
                    current.state
                else {
                    unreachable!("the ClOrdID of a closed order says how it ended")
                };
                let known = own_instrument != InstrumentId(0);
                let (instrument, side) =
                    if known { (own_instrument, own_side) } else { (query.instrument, query.side) };
                let body = DoneReported {
                    order: current.order,
                    instrument,
                    side,
                    status,
                    reserved: [0; 2],
                    cum: current.filled().cum,
                    notional: current.filled().notional,
                    cl_ord_id: current.cl_ord_id(),
                    asked,
                    request,
                };
                if resent {
                    self.report(context, session, &Extended { body, extension: PossibleResend::Yes });
                } else {
                    self.report(context, session, &body);
                }
            }
        }
    }

    /// Sends a status report for each open order that the request selects. Each report includes its position
    /// and the total count.
    pub(crate) fn report_mass_status(
        &mut self,
        command: &MassStatusRequest,
        context: &mut CommandContext<'_>,
    ) {
        let MassStatusRequest { session, client_seq, scope, instrument, account, request, .. } = *command;
        let own = OwnOrders { session, scope, instrument, account };
        if let Some(first) = context.attachments.value().filter(|_| self.rules.reports_holdings()) {
            return self.report_holdings(command, first, context);
        }
        let mut nth = 0;
        let count = self.check_mass_request(&own, client_seq, context).map(|()| {
            if scope == MassScope::Participant {
                return self.list_for_participant(session, request, context);
            }
            let report = |exchange: &mut Self, slot, total| {
                nth += 1;
                let order = exchange.orders.order(slot);
                let (addressee, order) =
                    (Addressee { echo: exchange.status_echo(slot), ..order.addressee() }, order.view);
                exchange.report_order_with(
                    context,
                    addressee,
                    [request],
                    &MassStatusReported { order, request, total, nth },
                );
                exchange.echoes.release(addressee.echo);
            };
            self.for_each_order(OrderScope::Session(session), |order| own.has(order), report)
        });
        let result =
            count.and_then(|count| if count == 0 { Err(RejectReason::UnknownOrder) } else { Ok(()) });
        if let Err(reason) = result {
            let body = MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] };
            self.report(context, session, &body);
        }
    }

    /// If a PossResend request's ClOrdID was already used, responds with the order's status and returns true.
    /// Otherwise the caller processes the request normally: it is executed if the ClOrdID is new, or rejected
    /// as a duplicate if the order's state has been evicted.
    #[cold]
    pub(crate) fn respond_to_possible_resend(
        &mut self,
        request: &Command<'_>,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let (session, client_seq, name, instrument, side) = match *request {
            Command::NewOrder(&NewOrder { session, client_seq, cl_ord_id, terms, .. })
            | Command::ReplaceOrder(&ReplaceOrder { session, client_seq, cl_ord_id, terms, .. }) => {
                (session, client_seq, cl_ord_id, terms.instrument, terms.side)
            }
            Command::CancelOrder(&CancelOrder {
                session, client_seq, cl_ord_id, instrument, side, ..
            }) => (session, client_seq, cl_ord_id, instrument, side),
            _ => return false,
        };
        let ClOrdIdUse::Order(order) = self.look_up(&self.cl_ord_ids.key(session, name), context.own_id())
        else {
            return false;
        };
        // Record the MsgSeqNum, but ignore whether the sending gateway still owns the session. The order's
        // status is reported even if the client has since logged on through another gateway.
        self.sessions.accept_message(session, context.sender, client_seq);
        let query =
            StatusQuery { session, name, request: ClOrdId::default(), instrument, side, resent: true };
        self.report_order_status(order, &query, context);
        true
    }
}
