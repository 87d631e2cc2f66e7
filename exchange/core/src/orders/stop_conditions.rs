//! Stop-losses on limit orders, and trailing stops: their checks, and what happens when they trigger
//! (docs/reference/matching.md, section 6). Since rules version 9.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use crate::orders::cl_ord_ids::ClOrdIdState;
use crate::orders::echoes::EchoId;
use crate::orders::new_order::Arrival;
use crate::orders::stop_index::IndexedOrder;
use crate::orders::trailed_prices::TrailStart;
use crate::orders::{LadderKind, Order, accepts, checks};
use book::Slot;
use exchange_messages::event::{CancelReason, OrderView, RejectReason, Replaced, Triggered};
use exchange_messages::stops::{StopLoss, Trail, TrailedStop, Unnamed};
use exchange_messages::terms::{OrderType, Phase, PostOnly, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{ClOrdId, ExchangeRules, Price, Qty};
use ledger::{Market, required_funds};
use wire::{Attachments, Nanos};

/// What an order has beyond its terms. At most one of the two is valid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StopCondition {
    pub(crate) stop_loss: Option<StopLoss>,
    pub(crate) trail: Option<Trail>,
}

impl StopCondition {
    pub(crate) const NONE: Self = Self { stop_loss: None, trail: None };

    #[inline(always)]
    pub(crate) fn of(attachments: Attachments<'_>) -> Self {
        if attachments.is_empty() {
            return Self::NONE;
        }
        Self { stop_loss: attachments.value(), trail: attachments.value() }
    }

    #[inline(always)]
    pub(crate) fn is_none(self) -> bool {
        self.stop_loss.is_none() && self.trail.is_none()
    }

    /// The price at which a limit order with this condition is valued, and a buy reserves funds.
    #[inline(always)]
    pub(crate) fn funding_price(self, side: Side, limit: Price) -> Price {
        match self.stop_loss {
            Some(stop_loss) if side == Side::Buy && stop_loss.is_triggered == 0 => {
                stop_loss.highest_price(limit)
            }
            _ => limit,
        }
    }

    /// Whether a request names the same prices or distance as the order's own condition.
    fn repeats(self, own: Self) -> bool {
        let named = |Self { stop_loss, trail }| {
            (stop_loss.map(|it| (it.stop_price, it.limit)), trail.map(|it| (it.ticks, it.basis_points)))
        };
        named(self) == named(own)
    }

    /// Whether an order with these terms can have this condition.
    fn is_supported(self, terms: &Terms) -> bool {
        use TimeInForce::{Day, GoodTillCancel, GoodTillDate};
        let is_plain = { terms.display } == Qty(0) && { terms.min_qty } == Qty(0);
        let fits_type = match (self.stop_loss, self.trail) {
            (Some(stop_loss), None) => terms.order_type == OrderType::Limit && stop_loss.is_triggered == 0,
            (None, Some(trail)) => terms.order_type == OrderType::Stop && trail.is_valid(),
            _ => false,
        };
        fits_type && is_plain && matches!(terms.time_in_force, Day | GoodTillCancel | GoodTillDate)
    }
}

/// Gives a replace request the order's own terms wherever it names none. A distance that it repeats keeps the size of
/// its ticks, although the last price may lie in another band by now.
#[cold]
pub(crate) fn keep_unnamed(
    terms: &mut Terms,
    condition: &mut StopCondition,
    own: &Terms,
    had: StopCondition,
) {
    if Unnamed::TIME_IN_FORCE.is_in(terms) {
        terms.time_in_force = own.time_in_force;
        if { terms.expire } == Nanos(0) {
            terms.expire = own.expire;
        }
    }
    if Unnamed::POST_ONLY.is_in(terms) {
        terms.post_only = own.post_only;
    }
    if Unnamed::SELF_TRADE.is_in(terms) {
        terms.self_trade = own.self_trade;
    }
    if let Some((stop_loss, own)) = condition.stop_loss.as_mut().zip(had.stop_loss) {
        if Unnamed::STOP_LOSS_PRICE.is_in(terms) {
            stop_loss.stop_price = own.stop_price;
        }
        if Unnamed::STOP_LOSS_LIMIT.is_in(terms) {
            stop_loss.limit = own.limit;
        }
    }
    if let Some((trail, own)) = condition.trail.as_mut().zip(had.trail) {
        trail.tick = if { trail.ticks } == { own.ticks } { own.tick } else { Price(0) };
    }
}

impl Exchange {
    fn indexed(&self, slot: Slot) -> IndexedOrder {
        let order = self.orders.record(slot);
        IndexedOrder { id: order.id(), instrument: order.instrument(), side: order.side(), slot }
    }

    /// The condition of an open order. It may have triggered already.
    pub(crate) fn condition_of(&self, slot: Slot) -> StopCondition {
        StopCondition::of(self.echoes.get(self.orders.record(slot).echo))
    }

    /// Checks that a request's condition fits its terms. For a trailing stop, also sets the size of a tick and the
    /// stop price. `best` is the order's best price so far, or `None` for a new order.
    #[cold]
    pub(crate) fn complete_condition(
        &self,
        mut condition: StopCondition,
        terms: &mut Terms,
        best: Option<Price>,
    ) -> Result<StopCondition, RejectReason> {
        let table = self.instruments.market_terms(terms.instrument).ok_or(RejectReason::UnknownInstrument)?;
        if !self.rules.has_stop_conditions() || !condition.is_supported(terms) {
            return Err(RejectReason::UnsupportedOrder);
        }
        if let Some(trail) = &mut condition.trail {
            let last = self.instruments.get(terms.instrument).map_or(Price(0), |instrument| instrument.last);
            if best.is_none() || { trail.tick } == Price(0) {
                trail.tick = table.tick_at(last);
            }
            // Busting the only trade leaves no last price. An open trailing stop still has the best price that it has seen.
            let has_price = last != Price(0) || best.is_some() && self.rules.replaces_any_stop();
            let first =
                trail.first_stop_price(terms.side, best.unwrap_or(last), &table).filter(|_| has_price);
            terms.stop_price = first.ok_or(RejectReason::StopPriceRefused)?;
        }
        Ok(condition)
    }

    /// The condition that an order has after a replace. A request without one keeps the order's, so that a
    /// client that knows nothing of it cannot remove the protection. No request can add one.
    #[cold]
    pub(crate) fn replaced_condition(
        &self,
        slot: Slot,
        requested: StopCondition,
        terms: &mut Terms,
    ) -> Result<StopCondition, RejectReason> {
        let (own, order) = (self.condition_of(slot), self.indexed(slot));
        let kinds = |condition: StopCondition| (condition.stop_loss.is_some(), condition.trail.is_some());
        let is_waiting = self.stop_index.has(order.id);
        let may_be_named = is_waiting || self.rules.replaces_any_stop() && requested.repeats(own);
        if !requested.is_none() && (!may_be_named || kinds(requested) != kinds(own)) {
            return Err(RejectReason::OrderMismatch);
        }
        if !is_waiting {
            terms.stop_price = self.orders.order(slot).terms().stop_price;
            return Ok(own);
        }
        let mut condition = if requested.is_none() { own } else { requested };
        if !self.rules.keeps_unnamed_terms() {
            condition.trail = requested.trail.map(|trail| Trail { tick: Price(0), ..trail }).or(own.trail);
        } else if requested.is_none() && { terms.stop_price } != Price(0) {
            // Only a trailing stop can have a stop price here, which the client cannot move.
            return Err(RejectReason::StopPriceRefused);
        }
        let condition =
            self.complete_condition(condition, terms, self.stop_index.trail_of(order).map(|(_, best)| best))?;
        let Some(start) = self.stop_index.start_of(order).filter(|_| self.rules.busts_move_stops_back())
        else {
            return Ok(condition);
        };
        // The stop price in the terms decides the order's place on the ladder and its protection price. A bust could not
        // move those back, so they follow from the starting price, once the current stop price is known to wait.
        let instrument = self.instruments.get(order.instrument).ok_or(RejectReason::UnknownInstrument)?;
        checks::check_stop_waits(instrument, terms, self.rules)?;
        self.complete_condition(condition, terms, Some(start.price))
    }

    /// Runs [`checks::check_stop_loss`]. For a replace, `before` holds the terms of the former stop.
    #[cold]
    pub(crate) fn check_stop_loss(
        &self,
        instrument: &Instrument,
        stop_loss: StopLoss,
        terms: &Terms,
        before: Option<&Terms>,
    ) -> Result<(), RejectReason> {
        checks::check_stop_loss(instrument, stop_loss, terms, |stop| self.check_further_terms(stop, before))?;
        if self.rules.keeps_unnamed_terms() && stop_loss.has_unreachable_limit(terms) {
            return Err(RejectReason::StopPriceRefused);
        }
        Ok(())
    }

    /// Returns a copy of the attachments `echo` with this condition, and releases `echo`.
    #[cold]
    pub(crate) fn echo_with(&mut self, mut echo: EchoId, condition: StopCondition) -> EchoId {
        if let Some(stop_loss) = condition.stop_loss {
            echo = self.echoes.replace_value(echo, &stop_loss);
        }
        if let Some(trail) = condition.trail {
            echo = self.echoes.replace_value(echo, &trail);
        }
        echo
    }

    /// Adds an order that has come to rest to the index, if it has a condition that waits.
    #[inline(never)]
    pub(crate) fn index_condition(&mut self, slot: Slot) {
        let (condition, order) = (self.condition_of(slot), self.indexed(slot));
        if let Some(stop_loss) = condition.stop_loss.filter(|stop_loss| stop_loss.is_triggered == 0) {
            self.stop_index.add_stop_loss(order, stop_loss.stop_price);
        } else if let Some(trail) =
            condition.trail.filter(|_| self.orders.order(slot).ladder == LadderKind::Stop)
        {
            let start = TrailStart::new(self.instruments.existing(order.instrument).last, self.trades.last);
            self.stop_index.add_trailing(order, trail, start);
        }
    }

    /// Adds a trailing stop from a snapshot to the index. Returns `None` if the order is not a trailing stop.
    pub(crate) fn restore_trailing_stop(&mut self, slot: Slot, best: Price) -> Option<()> {
        self.stop_index.add_trailing(
            self.indexed(slot),
            self.condition_of(slot).trail?,
            TrailStart::new(best, self.trades.last),
        );
        Some(())
    }

    #[inline(never)]
    pub(crate) fn unindex_condition(&mut self, slot: Slot) {
        self.stop_index.remove(self.indexed(slot));
    }

    /// Whether exactly the orders whose conditions wait are in the index.
    pub(crate) fn is_stop_index_consistent(&self) -> bool {
        let waiting = self.orders.records().filter(|(slot, record)| {
            let attachments = self.echoes.get(record.echo);
            StopLoss::waiting(attachments).is_some()
                || attachments.value::<Trail>().is_some()
                    && self.orders.order(*slot).ladder == LadderKind::Stop
        });
        let indexed: Vec<bool> = waiting.map(|(_, record)| self.stop_index.has(record.id())).collect();
        indexed.len() == self.stop_index.len() && !indexed.contains(&false)
    }

    /// Returns the attachments for a status report of an open order, which give a trailing stop's current stop
    /// price. The caller must release the returned reference.
    pub(crate) fn status_echo(&mut self, slot: Slot) -> EchoId {
        let (order, echo) = (self.indexed(slot), self.orders.record(slot).echo);
        self.echoes.share(echo);
        match self.stop_index.trail_of(order) {
            Some((trail, best)) => {
                self.echoes.replace_value(echo, &TrailedStop(trail.stop_price(order.side, best)))
            }
            None => echo,
        }
    }

    /// Prepares a trailing stop for its trigger at `stop_price`. Its protection price moves with the stop price.
    #[cold]
    pub(crate) fn fix_trailing_stop(&mut self, order: &mut Order, stop_price: Price) {
        let protection = self.instruments.existing(order.instrument()).protection(order.side(), stop_price);
        if order.accepts(protection) {
            order.limit = protection;
        }
        order.echo = self.echoes.replace_value(order.echo, &TrailedStop(stop_price));
    }

    /// Executes what remains of an order whose stop-loss was reached. The order is on no ladder.
    #[cold]
    pub(crate) fn trigger_stop_loss(
        &mut self,
        mut order: Order,
        stop_loss: StopLoss,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        let stop = Terms { qty: order.leaves(), ..stop_loss.as_stop(order.terms()) };
        self.report_crossed(&stop, |_| order.participant, context);
        if self.rules.triggers_stop_losses_in_place() {
            return self.trigger_in_place(order, stop_loss, market, context);
        }
        let is_at_market = checks::is_unpriced(&stop);
        let is_continuous =
            |exchange: &mut Self| exchange.instruments.existing(market.id).market.phase == Phase::Continuous;
        let is_like_stop = is_at_market && self.rules.executes_stop_losses_as_stops();
        let price = match is_at_market {
            false => Some(stop.price),
            true if is_like_stop && !is_continuous(self) => None,
            true => self.price_at_market(&order, &stop, market),
        };

        let (cl_ord_id, no_id, reserved) = (order.view.cl_ord_id, ClOrdId::default(), [0; 4]);
        let view = OrderView { cl_ord_id: no_id, ..order.view };
        self.report_order(
            context,
            order.addressee(),
            &Replaced { order: view, orig_cl_ord_id: cl_ord_id, reserved },
        );
        order.limit = price.unwrap_or(order.limit);
        (order.view.terms.price, order.view.terms.post_only) = (order.limit, PostOnly::No);
        // A buy at the market may be unable to pay its last level in full, so it reserves nothing more.
        let funded_at = if is_like_stop { order.limit.min(order.funded_at) } else { order.limit };
        order.fund_at(funded_at, market, &mut self.ledger.accounts);
        order.echo = self.echoes.replace_value(order.echo, &StopLoss { is_triggered: 1, ..stop_loss });
        let triggered = Replaced { order: order.view, orig_cl_ord_id: no_id, reserved };
        self.report_change(context, order.addressee(), order.subject(), &triggered);

        if is_like_stop {
            self.execute_at_market(order, stop, price.is_some(), market, context);
        } else if price.is_none() {
            self.cancel_incoming(&mut order, market, CancelReason::NoLiquidity, context);
        } else if is_continuous(self) {
            self.match_incoming(&mut order, market, Arrival::Replaced, context);
            if let ClOrdIdState::Open(slot) = self.cl_ord_ids.get(order.cl_ord_id_ref).state
                && is_at_market
                && is_continuous(self)
            {
                self.cancel_resting(slot, CancelReason::NoLiquidity, no_id, context);
            }
        } else {
            self.rest_order(&order, market);
        }
    }

    /// Gives an order its second limit, or turns it into a triggered stop order, and executes it as one.
    fn trigger_in_place(
        &mut self,
        mut order: Order,
        stop_loss: StopLoss,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        let instrument = self.instruments.existing(market.id);
        let is_continuous = instrument.market.phase == Phase::Continuous;
        let mut terms = stop_loss.as_stop(order.terms());
        order.limit = checks::worst_price(instrument, &terms);
        // On entry, a buy reserved funds at the highest of its limit, stop price and second limit. Changing to one
        // of those prices can therefore only release funds.
        let funded_at = match (checks::is_unpriced(&terms), terms.side) {
            (true, Side::Buy) if is_continuous => Price(0),
            (true, Side::Buy) => terms.stop_price,
            _ => order.limit,
        };
        if !checks::is_unpriced(&terms) {
            (terms.order_type, terms.stop_price) = (OrderType::Limit, Price(0));
        }
        order.view.terms = terms;
        order.fund_at(funded_at, market, &mut self.ledger.accounts);
        order.echo = self.echoes.replace_value(order.echo, &StopLoss { is_triggered: 1, ..stop_loss });
        self.report_change(context, order.addressee(), order.subject(), &Triggered { order: order.view });
        if is_continuous {
            self.match_incoming(&mut order, market, Arrival::Replaced, context);
        } else {
            self.rest_order(&order, market);
        }
    }

    /// The limit with which an order executes at the market: the worst price level that it needs, as far as its
    /// protection price allows. Before rules version 10, its account must also be able to pay that price for all of
    /// it. `None` if there is no such level.
    fn price_at_market(&self, order: &Order, stop: &Terms, market: &MatchingTerms) -> Option<Price> {
        let (side, protection) = (order.side(), checks::worst_price(self.instruments.get(market.id)?, stop));
        let can_pay = |price| {
            let funds = |price| required_funds(market, order.fees, price, order.leaves());
            side == Side::Sell
                || self.rules.executes_stop_losses_as_stops()
                || !market.is_funded()
                || funds(price) - funds(order.funded_at) <= self.available(order.view.account, market).max(0)
        };
        let avoids_own = self.ledger.self_trade_of(order.participant, stop.self_trade) != SelfTrade::Allow;
        let (mut found, mut unfilled) = (None, order.leaves().0);
        for level in self.orders.levels(market.book(side.opposite())) {
            let price = market.price(level.key());
            if unfilled == 0 || !accepts(side, protection, price) || !can_pay(price) {
                break;
            }
            found = Some(price);
            for slot in self.orders.queue(level) {
                let is_own = avoids_own && self.orders.tag(slot) == order.participant.0;
                if !is_own && !self.pending_cancels.has(slot) {
                    unfilled = unfilled.saturating_sub(self.orders.leaves(slot).0);
                }
                if unfilled == 0 {
                    break;
                }
            }
        }
        found
    }
}
