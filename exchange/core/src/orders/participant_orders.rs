//! Participant-wide client requests: listing or cancelling orders across all its sessions and API keys, and
//! the participant's own kill switch.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::Order;
use crate::orders::mass_cancel::OrderScope;
use crate::orders::pending_cancels::BegunCancel;
use book::Slot;
use exchange_messages::attachment::{CancelAfter, KillSwitch, NamedOrder, ShortSale};
use exchange_messages::command::MassCancel;
use exchange_messages::event::{CancelReason, MassStatusReported, RejectReason};
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::{ClOrdId, ExchangeRules, ParticipantId};
use wire::{AttachmentBuffer, SessionId};

impl Exchange {
    /// Checks that the session may ask for all orders of its participant.
    pub(crate) fn check_participant_scope(&self, session: SessionId) -> Result<(), RejectReason> {
        if !self.rules.has_participant_scope() {
            Err(RejectReason::UnsupportedOrder)
        } else if self.sessions.copies.has_any(session) {
            // A drop copy session may see only what an operator subscribed it to, which can be less than all
            // the participant's orders.
            Err(RejectReason::DropCopyOnly)
        } else {
            let participant = self.ledger.accounts.participant(self.sessions.participant(session));
            participant.map(|_| ()).ok_or(RejectReason::UnknownParticipant)
        }
    }

    /// Calls `act` with the sessions and API keys that may have orders of this participant. Searching only
    /// these keeps a request's cost independent of other participants' orders. Reassigned sessions are
    /// included, because an order stays with the participant for which it was entered.
    pub(crate) fn with_owners<T>(
        &mut self,
        participant: ParticipantId,
        act: impl FnOnce(&mut Self, &[SessionId]) -> T,
    ) -> T {
        let mut owners = std::mem::take(&mut self.scratch.owners);
        let sessions = (0..).map(SessionId).zip(self.sessions.iter().take(self.sessions.used()));
        let sessions = sessions.filter(|(number, known)| {
            known.participant == participant || self.sessions.moved.contains_key(number)
        });
        owners.extend(sessions.map(|(number, _)| number).chain(self.sessions.keys.of(participant)));
        let result = act(self, &owners);
        owners.clear();
        self.scratch.owners = owners;
        result
    }

    /// Whether the sessions and API keys in `owners` (from [`Exchange::with_owners`]) hold all the
    /// participant's open orders. Some can be missed in two cases. A session may have been reassigned before
    /// rules version 4, when that was not recorded. Or an order was entered without a participant, and still
    /// counts under participant 0 after its session was assigned one.
    pub(crate) fn have_all_orders(&self, owners: &[SessionId], participant: ParticipantId) -> bool {
        let slots = owners.iter().flat_map(|owner| self.session_orders.of(*owner, &self.orders));
        let found = slots.filter(|slot| self.orders.record(*slot).participant == participant).count();
        found == self.session_orders.count_of_participant(participant) as usize
    }

    /// The search scope for a participant-wide request. Since rules version 7, it falls back to all orders if
    /// `owners` would miss any.
    fn scope_of_participant<'a>(
        &self,
        owners: &'a [SessionId],
        participant: ParticipantId,
    ) -> OrderScope<'a> {
        if self.rules.finds_all_orders_of_participant() && !self.have_all_orders(owners, participant) {
            OrderScope::All
        } else {
            OrderScope::Sessions(owners)
        }
    }

    /// Cancels all orders of the sender's participant, or one given by order id, and sets or clears the
    /// participant's own kill switch if requested. The caller has already authorised the request.
    pub(crate) fn cancel_for_participant(
        &mut self,
        command: &MassCancel,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let participant = self.sessions.participant(command.session);
        let named = context.attachments.value().map(|NamedOrder(order)| order);
        let switch = context.attachments.value::<KillSwitch>();
        if context.attachments.value::<CancelAfter>().is_some() || named.is_some() && switch.is_some() {
            return Err(RejectReason::UnsupportedOrder);
        }
        let mut attached = AttachmentBuffer::default();
        attached.set(context.attachments.returned());
        let is_on = switch.map(|KillSwitch(is_on)| is_on != 0);
        if let Some(is_on) = is_on {
            self.ledger.accounts.participant_mut(participant)?.has_stopped_itself = is_on;
            attached.add(&KillSwitch(is_on.into()));
        }
        let begun = self.with_owners(participant, |exchange, owners| {
            let scope = if is_on == Some(false) {
                OrderScope::Sessions(&[])
            } else {
                exchange.scope_of_participant(owners, participant)
            };
            let (reason, is_own) =
                (CancelReason::MassCancel, |order: &Order| order.participant == participant);
            match named {
                Some(id) => BegunCancel::done(
                    exchange.cancel_all(scope, reason, context, |order| is_own(order) && order.id() == id),
                ),
                None => exchange.begin_cancel(scope, reason, context, is_own),
            }
        });
        if named.is_some() && begun.count == 0 {
            return Err(RejectReason::UnknownOrder);
        }
        // Readers learn the state of the kill switch from the results, so those must stay in order.
        let begun = begun.after_others(switch.is_some() && !self.pending_cancels.is_empty());
        self.finish_own_cancel(command, begun, attached.get(), context);
        Ok(())
    }

    /// Reports all open orders of a session's participant to that session, and returns their count.
    pub(crate) fn list_for_participant(
        &mut self,
        session: SessionId,
        request: ClOrdId,
        context: &mut CommandContext<'_>,
    ) -> u32 {
        let participant = self.sessions.participant(session);
        let (mut attached, mut nth) = (AttachmentBuffer::default(), 0);
        let report = |exchange: &mut Self, slot: Slot, total| {
            nth += 1;
            let Order { view: order, echo, .. } = exchange.orders.order(slot);
            // Copy only the order's short-sale marker and full ClOrdID. Its routing and broker fields are
            // meant for the client that entered it.
            let of_order = exchange.echoes.get(echo);
            attached.set(context.attachments.returned());
            if let Some(side) = of_order.value::<ShortSale>() {
                attached.add(&side);
            }
            if { order.cl_ord_id }.is_hashed() {
                _ = attached.add_string(of_order.string_of(order.cl_ord_id).as_bytes());
            }
            let body = MassStatusReported { order, request, total, nth };
            exchange.sessions.report_with(context.events, session, &body, attached.get());
        };
        self.with_owners(participant, |exchange, owners| {
            exchange.for_each_order(
                exchange.scope_of_participant(owners, participant),
                |order| order.participant == participant,
                report,
            )
        })
    }
}
