//! Quarantined commands: they made an engine panic, and are skipped with a rejection.

use crate::exchange::Exchange;
use crate::machine::Sequenced;
use crate::sessions::Owner;
use crate::sink::EventSink;
use wire::command::{
    CancelOrder, MassCancel, MassStatusRequest, NewOrder, OpenAccount, ReplaceOrder, ResolveHold,
    ResolveSent, SendMoney, StatusRequest, TransferLegs, TransferMoney,
};
use wire::event::{
    AdministrationRefused, CancelRejected, EpochStarted, GatewayOpened, MassCancelRejected,
    MassStatusRejected, OrderStatus, OrderView, RejectReason, Rejected, ResponseTo, StatusRejected,
    TransferRejected,
};
use wire::{ClOrdId, Command, CommandKind, EventBody, Notional, OrderId, Qty, Seq, SessionId};

const REASON: RejectReason = RejectReason::Quarantined;

impl Exchange {
    /// Rejects the command. Only the state of sessions is used and changed. Orders that have expired by its time are cancelled
    /// with the next command.
    pub(crate) fn skip_command(&mut self, input: &Sequenced<'_>, events: &mut EventSink) {
        let from = Owner { gateway: input.source, incarnation: input.incarnation };
        let refused =
            AdministrationRefused { kind: input.command.kind() as u8, reason: REASON, reserved: [0; 6] };
        let kind = input.command.kind();
        match input.command {
            Command::NewOrder(asked) => {
                let order = rejected(asked);
                let body = Rejected { order, original: OrderId(0), reason: REASON, reserved: [0; 7] };
                self.answer(asked.session, from, asked.client_seq, &body, events);
            }
            Command::CancelOrder(asked) => {
                let CancelOrder { session, client_seq, instrument, cl_ord_id, orig_cl_ord_id, .. } = *asked;
                let named = CancelRejected {
                    order: OrderId(0),
                    instrument,
                    status: OrderStatus::Rejected,
                    response_to: ResponseTo::Cancel,
                    reason: REASON,
                    reserved: 0,
                    request: cl_ord_id,
                    orig_cl_ord_id,
                };
                self.answer(session, from, client_seq, &named, events);
            }
            Command::ReplaceOrder(asked) => {
                let ReplaceOrder { session, client_seq, terms, cl_ord_id, orig_cl_ord_id, .. } = *asked;
                let named = CancelRejected {
                    order: OrderId(0),
                    instrument: terms.instrument,
                    status: OrderStatus::Rejected,
                    response_to: ResponseTo::Replace,
                    reason: REASON,
                    reserved: 0,
                    request: cl_ord_id,
                    orig_cl_ord_id,
                };
                self.answer(session, from, client_seq, &named, events);
            }
            Command::MassCancel(asked) => {
                let MassCancel { session, client_seq, scope, cl_ord_id: request, .. } = *asked;
                let body = MassCancelRejected { request, scope, reason: REASON, reserved: [0; 2] };
                self.answer(session, from, client_seq, &body, events);
            }
            Command::StatusRequest(asked) => {
                let StatusRequest { session, client_seq, instrument, side, cl_ord_id, request, .. } = *asked;
                let (reason, reserved) = (REASON, [0; 2]);
                let body = StatusRejected { instrument, side, reason, reserved, asked: cl_ord_id, request };
                self.answer(session, from, client_seq, &body, events);
            }
            Command::MassStatusRequest(asked) => {
                let MassStatusRequest { session, client_seq, scope, instrument, request, .. } = *asked;
                let body =
                    MassStatusRejected { request, instrument, scope, reason: REASON, reserved: [0; 2] };
                self.answer(session, from, client_seq, &body, events);
            }
            Command::OpenAccount(asked) => {
                let OpenAccount { session, client_seq, request, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(request, kind), events);
            }
            Command::TransferMoney(asked) => {
                let TransferMoney { session, client_seq, id, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(id, kind), events);
            }
            Command::ResolveHold(asked) => {
                let ResolveHold { session, client_seq, id, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(id, kind), events);
            }
            Command::TransferLegs(asked) => {
                let TransferLegs { session, client_seq, id, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(id, kind), events);
            }
            Command::SendMoney(asked) => {
                let SendMoney { session, client_seq, id, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(id, kind), events);
            }
            Command::ResolveSent(asked) => {
                let ResolveSent { session, client_seq, id, .. } = *asked;
                self.answer(session, from, client_seq, &refused_transfer(id, kind), events);
            }
            // The owner of the session stays. A later logon takes it over.
            Command::SessionLogon(asked) => self.sessions.report(events, asked.session, &refused),
            Command::SessionLogout(asked) => self.sessions.report(events, asked.session, &refused),
            // Gateways and followers depend on these events.
            Command::GatewayOpen(_) => {
                let Owner { gateway, incarnation } = from;
                events.announce(&GatewayOpened { gateway, reserved: [0; 2], incarnation });
            }
            Command::EpochStart(start) => {
                self.epoch = input.at.epoch;
                self.begin_history(input.at.chain);
                let (sequencer, adopted) = (start.sequencer, start.adopted);
                events.announce(&EpochStarted { sequencer, adopted, reserved: [0; 5] });
            }
            Command::Tick(_)
            | Command::EpochOpen(_)
            | Command::Snapshot(_)
            | Command::Quarantine(_)
            | Command::GatewayPresence(_)
            | Command::BeginNumbers(_)
            | Command::SessionMark(_) => {}
            Command::RulesVersion(_)
            | Command::DefineInstrument(_)
            | Command::SetPhase(_)
            | Command::SetBands(_)
            | Command::SetLead(_)
            | Command::DefineCurrency(_)
            | Command::DefineParticipant(_)
            | Command::DefineAccount(_)
            | Command::AssignSession(_)
            | Command::MoveMoney(_)
            | Command::MoveShares(_)
            | Command::SetLimits(_)
            | Command::SetTrading(_)
            | Command::BustTrade(_)
            | Command::CorrectTrade(_)
            | Command::CancelFor(_)
            | Command::MassCancelFor(_)
            | Command::EndDay(_)
            | Command::SetVerification(_)
            | Command::SetPermission(_)
            | Command::SetDropCopy(_)
            | Command::ResetSession(_)
            | Command::NameSession(_)
            | Command::SetAccountStatus(_)
            | Command::RaiseLimit(_)
            | Command::MoveAccount(_) => events.announce(&refused),
        }
    }

    /// Notes the client's message number, so that the message does not count as missing.
    fn answer<B: EventBody>(
        &mut self,
        session: SessionId,
        from: Owner,
        client_seq: u32,
        body: &B,
        events: &mut EventSink,
    ) {
        self.sessions.accept_message(session, from, client_seq);
        self.sessions.report(events, session, body);
    }
}

fn refused_transfer(id: ClOrdId, kind: CommandKind) -> TransferRejected {
    TransferRejected { id, kind: kind as u8, reason: REASON, leg: 0, reserved: 0, first: Seq(0) }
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
