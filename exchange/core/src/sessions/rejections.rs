//! Rejects any kind of client request without validating or executing it. Used for quarantined commands and
//! unauthorised agents.

use crate::exchange::Exchange;
use app::EventSink;
use exchange_messages::command::{
    CancelOrder, MassCancel, MassStatusRequest, NewOrder, OpenAccount, ReplaceOrder, ResolveHold,
    ResolveSent, SendMoney, StatusRequest, TransferLegs, TransferMoney,
};
use exchange_messages::event::{
    CancelRejected, MassCancelRejected, MassStatusRejected, OrderStatus, OrderView, RejectReason, Rejected,
    ResponseTo, StatusRejected, TransferRejected,
};
use exchange_messages::{Command, Notional, OrderId, Qty};
use wire::{Attachments, Seq, SessionId};

/// The session and MsgSeqNum of a client's request; `None` for other commands.
pub(crate) fn sender_of(command: &Command<'_>) -> Option<(SessionId, u32)> {
    match *command {
        Command::NewOrder(&NewOrder { session, client_seq, .. })
        | Command::CancelOrder(&CancelOrder { session, client_seq, .. })
        | Command::ReplaceOrder(&ReplaceOrder { session, client_seq, .. })
        | Command::MassCancel(&MassCancel { session, client_seq, .. })
        | Command::StatusRequest(&StatusRequest { session, client_seq, .. })
        | Command::MassStatusRequest(&MassStatusRequest { session, client_seq, .. })
        | Command::OpenAccount(&OpenAccount { session, client_seq, .. })
        | Command::TransferMoney(&TransferMoney { session, client_seq, .. })
        | Command::ResolveHold(&ResolveHold { session, client_seq, .. })
        | Command::TransferLegs(&TransferLegs { session, client_seq, .. })
        | Command::SendMoney(&SendMoney { session, client_seq, .. })
        | Command::ResolveSent(&ResolveSent { session, client_seq, .. }) => Some((session, client_seq)),
        _ => None,
    }
}

impl Exchange {
    /// Sends the rejection event that matches the command's kind to the session `to`. Does nothing if the
    /// command is not a client request (see [`sender_of`]).
    pub(crate) fn reject_unread(
        &mut self,
        command: &Command<'_>,
        to: SessionId,
        reason: RejectReason,
        attached: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let (sessions, attached) = (&mut self.sessions, attached.returned());
        let change = |instrument, response_to, request, orig_cl_ord_id| CancelRejected {
            order: OrderId(0),
            instrument,
            status: OrderStatus::Rejected,
            response_to,
            reason,
            reserved: 0,
            request,
            orig_cl_ord_id,
        };
        match *command {
            Command::NewOrder(asked) => {
                let body =
                    Rejected { order: rejected(asked), original: OrderId(0), reason, reserved: [0; 7] };
                sessions.report_with(events, to, &body, attached);
            }
            Command::CancelOrder(&CancelOrder { instrument, cl_ord_id, orig_cl_ord_id, .. }) => {
                let body = change(instrument, ResponseTo::Cancel, cl_ord_id, orig_cl_ord_id);
                sessions.report_with(events, to, &body, attached);
            }
            Command::ReplaceOrder(&ReplaceOrder { terms, cl_ord_id, orig_cl_ord_id, .. }) => {
                let body = change(terms.instrument, ResponseTo::Replace, cl_ord_id, orig_cl_ord_id);
                sessions.report_with(events, to, &body, attached);
            }
            Command::MassCancel(&MassCancel { scope, cl_ord_id: request, .. }) => {
                let body = MassCancelRejected { request, scope, reason, reserved: [0; 2] };
                sessions.report_with(events, to, &body, attached);
            }
            Command::StatusRequest(&StatusRequest {
                instrument, side, cl_ord_id: asked, request, ..
            }) => {
                let body = StatusRejected { instrument, side, reason, reserved: [0; 2], asked, request };
                sessions.report_with(events, to, &body, attached);
            }
            Command::MassStatusRequest(&MassStatusRequest { scope, instrument, request, .. }) => {
                let body = MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] };
                sessions.report_with(events, to, &body, attached);
            }
            Command::OpenAccount(&OpenAccount { request: id, .. })
            | Command::TransferMoney(&TransferMoney { id, .. })
            | Command::ResolveHold(&ResolveHold { id, .. })
            | Command::TransferLegs(&TransferLegs { id, .. })
            | Command::SendMoney(&SendMoney { id, .. })
            | Command::ResolveSent(&ResolveSent { id, .. }) => {
                let kind = command.kind() as u8;
                let body = TransferRejected { id, kind, reason, leg: 0, reserved: 0, first: Seq(0) };
                sessions.report_with(events, to, &body, attached);
            }
            _ => {}
        }
    }
}

fn rejected(asked: &NewOrder) -> OrderView {
    OrderView {
        order: OrderId(0),
        terms: asked.terms,
        status: OrderStatus::Rejected,
        reserved: [0; 3],
        cum: Qty(0),
        leaves: Qty(0),
        notional: Notional(0),
        cl_ord_id: asked.cl_ord_id,
        account: asked.account,
    }
}
