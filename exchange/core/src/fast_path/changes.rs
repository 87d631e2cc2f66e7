//! Cancels and replaces on the fast path. They must give the same result as
//! [`crate::orders::cancel_replace`], which defines the rules. Each function checks everything before its
//! first change, so that it can still fall back to the general path.

use super::{finish_report, is_plain, stays};
use crate::exchange::Exchange;
use crate::orders::cl_ord_ids::ClOrdIdState;
use crate::orders::echoes::EchoId;
use crate::sequenced::Sequenced;
use app::EventSink;
use book::Slot;
use exchange_messages::command::{CancelOrder, ReplaceOrder};
use exchange_messages::event::{CancelReason, Cancelled, OrderStatus, OrderView, Replaced};
use exchange_messages::extension::IdCheck;
use exchange_messages::terms::{Phase, Side, Terms};
use exchange_messages::{ClOrdId, InstrumentId, Qty};
use ledger::{Market, RiskRequest, require, small_funds, small_value};
use wire::{Seq, SessionId};

impl Exchange {
    /// Finds the open order whose current ClOrdID is `name`, provided that its instrument and side match the
    /// request and it has no attachments to echo.
    #[inline(always)]
    fn named_order(
        &self,
        now: Seq,
        session: SessionId,
        name: &ClOrdId,
        instrument: InstrumentId,
        side: Side,
    ) -> Option<Slot> {
        let slot = self.cl_ord_ids.open_slot(self.cl_ord_ids.find_probable(
            self.probably_named(now),
            session,
            name,
        )?)?;
        let order = self.orders.get(slot)?;
        require!((order.instrument(), order.side()) == (instrument, side) && order.echo == EchoId::NONE);
        Some(slot)
    }

    #[inline(never)]
    pub(super) fn cancel_fast<const ANY: bool>(
        &mut self,
        command: &CancelOrder,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> Option<()> {
        self.finish_changes(input.at.seq);
        let CancelOrder { session, instrument, side, .. } = *command;
        self.sessions.requester::<ANY>(session, input.sender())?;
        let vacancy = self.vacancy_for(session, &command.cl_ord_id, check)?;
        let slot = self.named_order(input.at.seq, session, &command.orig_cl_ord_id, instrument, side)?;
        let order = self.orders.record(slot);
        let (market, leaves) = (&self.instruments.near(instrument)?.market, order.leaves());
        require!(market.is_funded() && market.phase == Phase::Continuous);
        let funds = small_funds(market, order.fees, self.orders.funded_at(slot), leaves)?;
        let withheld = self.ledger.accounts.withheld::<ANY>(market, order.account, side, funds, leaves)?;
        let currencies = (market.currency, market.base);

        self.ledger.accounts.close_fast(order.holding, side, leaves, withheld);
        let report = self.sessions.answer::<ANY>(session, command.client_seq);
        events.emit_with(
            session,
            report,
            #[inline(always)]
            || Cancelled {
                order: OrderView {
                    status: OrderStatus::Cancelled,
                    leaves: Qty(0),
                    ..self.orders.order(slot).view
                },
                request: command.cl_ord_id,
                reason: CancelReason::Requested,
                reserved: [0; 3],
            },
        );
        finish_report::<ANY, Cancelled>(
            (session, order.account),
            currencies,
            &self.ledger.accounts,
            &mut self.sessions,
            events,
        );
        self.cl_ord_ids.close(order.cl_ord_id_ref, OrderStatus::Cancelled, &order.without_rare_terms().view);
        let state = ClOrdIdState::Redirect(order.cl_ord_id_ref);
        self.cl_ord_ids.insert_at(vacancy, session, &command.cl_ord_id, order.id(), state, input.at.seq);
        self.discard_order(slot);
        Some(())
    }

    /// Executes a replace on the fast path. Returns `None` with nothing changed if the general path is
    /// needed, for example because the new price would trade.
    #[inline(never)]
    pub(super) fn replace_fast<const ANY: bool>(
        &mut self,
        command: &ReplaceOrder,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> Option<()> {
        self.finish_changes(input.at.seq);
        let ReplaceOrder { session, ref terms, .. } = *command;
        let (side, price, qty) = (terms.side, terms.price, terms.qty);
        require!(
            self.ledger.accounts.may_trade::<ANY>(self.sessions.requester::<ANY>(session, input.sender())?)
        );
        let vacancy = self.vacancy_for(session, &command.cl_ord_id, check)?;
        let slot =
            self.named_order(input.at.seq, session, &command.orig_cl_ord_id, terms.instrument, side)?;
        let record = self.orders.record(slot);
        require!(!record.has_rare_terms());
        let order = record.without_rare_terms();
        let own = order.terms();
        // An order on this path has no stop condition, so it does not matter which terms the request has named.
        require!(
            is_plain(&Terms { reserved: [0; 3], ..*terms }) && stays(terms) && is_plain(own) && stays(own)
        );
        require!(!order.id().is_quote() && qty > { order.view.cum });
        let (instrument, level) = self.allowed_terms(terms)?;
        let market = &instrument.market;
        require!(!self.orders.reaches(market.book(side.opposite()), level));

        let (account, before, leaves) =
            (order.view.account, order.leaves(), Qty(qty.0 - { order.view.cum }.0));
        // A closure for both calls is not inlined, which costs a replace a tenth more instructions.
        let funds_before = small_funds(market, order.fees, order.funded_at, before)?;
        let held = self.ledger.accounts.withheld::<ANY>(market, account, side, funds_before, before)?;
        let funds = small_funds(market, order.fees, price, leaves)?;
        let needed = self.ledger.accounts.withheld::<ANY>(market, account, side, funds, leaves)?;
        let more = needed.beyond(held);
        let request = RiskRequest {
            side,
            qty,
            value: small_value(market, price, qty)?.into(),
            open: leaves,
            before: Some(before),
        };
        self.ledger.allows::<ANY>(market, account, order.holding, request, more)?;
        let (ladder, keeps_priority) = (market.book(side), price == { own.price } && qty < { own.qty });
        let currencies = (market.currency, market.base);

        self.ledger.accounts.change_open(
            order.holding,
            side,
            leaves.0.wrapping_sub(before.0).cast_signed(),
            0,
            more,
        );
        let (former_id, record) = (record.cl_ord_id_ref, self.orders.record_mut(slot));
        record.replace(terms, leaves, command.cl_ord_id);
        events.emit_with(
            session,
            self.sessions.answer::<ANY>(session, command.client_seq),
            #[inline(always)]
            || Replaced {
                order: record.without_rare_terms().view,
                orig_cl_ord_id: command.orig_cl_ord_id,
                reserved: [0; 4],
            },
        );
        finish_report::<ANY, Replaced>(
            (session, account),
            currencies,
            &self.ledger.accounts,
            &mut self.sessions,
            events,
        );
        let state = ClOrdIdState::Open(slot);
        let used =
            self.cl_ord_ids.insert_at(vacancy, session, &command.cl_ord_id, record.id(), state, input.at.seq);
        self.cl_ord_ids.set_state(former_id, ClOrdIdState::Redirect(used));
        record.cl_ord_id_ref = used;
        if keeps_priority {
            self.orders.reduce(slot, Qty(before.0 - leaves.0));
        } else {
            self.session_orders.remove(slot, &mut self.orders);
            self.session_orders.insert(slot, &mut self.orders);
            self.orders.leave(slot);
            self.orders.resize(slot, leaves);
            self.orders.join(slot, ladder, level);
        }
        Some(())
    }
}
