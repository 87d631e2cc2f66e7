//! New limit orders on the fast path, with the same result as [`crate::orders::new_order`], which defines the
//! rules. A day or good-till-cancel order that does not cross is written straight into the book. Any other
//! accepted order goes to the regular matching code.

use super::{finish_report, is_plain, stays};
use crate::exchange::{CommandContext, Exchange};
use crate::orders::cl_ord_ids::{ClOrdIdRef, ClOrdIdState};
use crate::orders::echoes::EchoId;
use crate::orders::new_order::{Arrival, new_view};
use crate::orders::open_orders::OrderRecord;
use crate::orders::{LadderKind, Order, SessionLinks};
use crate::sequenced::Sequenced;
use app::EventSink;
use collections::Timer;
use exchange_messages::command::NewOrder;
use exchange_messages::event::Accepted;
use exchange_messages::extension::IdCheck;
use exchange_messages::market::Fees;
use exchange_messages::terms::{PostOnly, TimeInForce};
use exchange_messages::{ExchangeRules, OrderId, ParticipantId};
use ledger::{HoldingId, RiskRequest, require, small_funds, small_value};

impl Exchange {
    #[inline(never)]
    pub(super) fn enter_fast<const ANY: bool>(
        &mut self,
        command: &NewOrder,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> Option<()> {
        let NewOrder { session, ref terms, account, .. } = *command;
        require!(is_plain(terms) && (stays(terms) || terms.time_in_force == TimeInForce::ImmediateOrCancel));
        let participant = self.sessions.requester::<ANY>(session, input.sender())?;
        require!(
            self.ledger.accounts.may_trade::<ANY>(participant) && !self.sessions.copies.has_any(session)
        );
        let (instrument, level) = self.allowed_terms(terms)?;
        let (market, side, price, qty) = (&instrument.market, terms.side, terms.price, terms.qty);
        let only_rests = stays(terms) && !self.orders.reaches(market.book(side.opposite()), level);
        require!(only_rests || terms.post_only == PostOnly::No);
        let own = self.session_orders.count_of_participant(participant);
        require!(
            self.orders.len() + (own as usize) < self.limits.most_open_orders() as usize
                && !self.orders.is_full()
        );
        require!(!ANY || self.ledger.customer_terms(participant).is_none_or(|terms| own < terms.open_orders));
        require!(self.ledger.accounts.has_balances::<ANY>(account, market));

        let holding = self.ledger.accounts.find_recent_holding(account, market.id)?;
        let fees = self.fees_for(market, participant);
        let withheld = self.ledger.accounts.withheld::<ANY>(
            market,
            account,
            side,
            small_funds(market, fees, price, qty)?,
            qty,
        )?;
        let request = RiskRequest {
            side,
            qty,
            value: small_value(market, price, qty)?.into(),
            open: qty,
            before: None,
        };
        require!(self.ledger.allows::<ANY>(market, account, holding, request, withheld)? == participant);
        let (ladder, currencies) = (market.book(side), (market.currency, market.base));
        let vacancy = self.vacancy_for(session, &command.cl_ord_id, check)?;

        self.ledger.accounts.set_recent(account, terms.instrument, holding);
        self.ledger.accounts.change_open(holding, side, qty.0.cast_signed(), 1, withheld);
        let id = OrderId(input.at.seq.0);
        events.emit_with(session, self.sessions.answer::<ANY>(session, command.client_seq), || Accepted {
            order: new_view(id, command.terms, command.cl_ord_id, command.account),
        });
        finish_report::<ANY, Accepted>(
            (session, account),
            currencies,
            &self.ledger.accounts,
            &mut self.sessions,
            events,
        );
        let state = if only_rests {
            ClOrdIdState::Open(self.orders.next_slot())
        } else {
            ClOrdIdState::Redirect(ClOrdIdRef::NONE)
        };
        let used = self.cl_ord_ids.insert_at(vacancy, session, &command.cl_ord_id, id, state, input.at.seq);
        if only_rests {
            let slot = self.orders.insert_with(
                #[inline(always)]
                move || OrderRecord::plain(&limit_order(command, id, participant, fees, holding, used)),
                qty,
                qty,
                participant.0,
            );
            self.orders.prefetch_vacant();
            self.session_orders.insert(slot, &mut self.orders);
            self.orders.join(slot, ladder, level);
        } else {
            let market = self.instruments.existing(terms.instrument).market;
            let context = &mut CommandContext::new(input, events);
            let order = &mut limit_order(command, id, participant, fees, holding, used);
            self.route_order(order, &market, Arrival::New, context);
            // The order may have interrupted trading, and triggered market buys that now wait for the auction.
            // With `ANY`, the caller checks that once the agent has stopped acting.
            if !ANY && self.rules.checks_calls_on_fast_path() {
                self.check_changed_calls(context);
            }
        }
        Some(())
    }
}

#[inline(always)]
fn limit_order(
    command: &NewOrder,
    id: OrderId,
    participant: ParticipantId,
    fees: Fees,
    holding: HoldingId,
    cl_ord_id_ref: ClOrdIdRef,
) -> Order {
    Order {
        view: new_view(id, command.terms, command.cl_ord_id, command.account),
        limit: command.terms.price,
        funded_at: command.terms.price,
        fees,
        echo: EchoId::NONE,
        session: command.session,
        participant,
        cl_ord_id_ref,
        holding,
        timer: Timer::NONE,
        session_links: SessionLinks::NONE,
        ladder: LadderKind::Book,
        lost_cl_ord_id: false,
    }
}
