//! Continuous matching, self-trade prevention and the triggering of stop orders.
//!
//! An incoming order sweeps the opposite side of the book, best price first, and trades at the resting
//! orders' prices. The instrument's allocation algorithm decides who is filled within a level. Each match is
//! settled at once and reported to the maker, then to the taker. The remainder rests or is cancelled, so the
//! book is never left crossed in continuous trading. A price outside the volatility corridor starts an
//! auction instead of trading.
//!
//! Stops are triggered after the sweep, one at a time, because each can trade and trigger others.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::instruments::prices::DatedPrice;
use crate::orders::market_orders::{Taker, cost};
use crate::orders::new_order::Arrival;
use crate::orders::stop_index::trigger_rank;
use crate::orders::trades::{Trade, TradeParty};
use crate::orders::{LadderKind, Order, Subject, accepts};
use book::Slot;
use exchange_messages::event::{CancelReason, Filled, Liquidity, OrderStatus, Restated};
use exchange_messages::extension::LastReport;
use exchange_messages::terms::{Algorithm, Phase, SelfTrade, Side, TimeInForce};
use exchange_messages::{ClOrdId, ExchangeRules, OrderId, Price, Qty, TradeId};
use wire::Outbound;

/// What self-trade prevention decides for the incoming order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SelfTradeAction {
    Continue,
    CancelIncoming,
}

/// Why an incoming order stopped matching.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SweepEnd {
    /// The order is filled, or no liquidity remains that is within its limit and that it can pay for.
    Done,
    SelfTrade,
    /// The next trade would be outside the volatility corridor, the range of prices allowed in continuous
    /// trading.
    Corridor,
}

/// What both sides of a match have in common.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Match {
    pub(crate) trade: TradeId,
    pub(crate) price: Price,
    pub(crate) qty: Qty,
}

/// The details of a match that differ between its two sides.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MatchSide {
    pub(crate) contra: OrderId,
    pub(crate) liquidity: Liquidity,
    /// The fee rate, in millionths.
    pub(crate) rate: i32,
}

impl Exchange {
    /// Matches an incoming order, then rests or cancels any remainder.
    pub(crate) fn match_incoming(
        &mut self,
        order: &mut Order,
        market: &MatchingTerms,
        arrival: Arrival,
        context: &mut CommandContext<'_>,
    ) {
        self.release_estimate(order, market);
        if let Some(reason) = self.unfillable_reason(order, market, arrival, context) {
            return self.cancel_incoming(order, market, reason, context);
        }
        // Most orders do not trade on entry, so first test cheaply whether this one crosses. The best price
        // is available without loading a price level.
        let crosses = |exchange: &Self, order: &Order| {
            let best = exchange.best_price(market, order.side().opposite());
            best.is_some_and(|price| order.accepts(price))
        };
        let can_trade = crosses(self, order);
        let end = match order.side() {
            _ if !can_trade => SweepEnd::Done,
            Side::Buy => self.sweep::<true>(order, market, context),
            Side::Sell => self.sweep::<false>(order, market, context),
        };
        let reason = if end == SweepEnd::SelfTrade {
            CancelReason::SelfTrade
        } else if end == SweepEnd::Corridor {
            return self.interrupt_at(order, market, context);
        } else if order.leaves() == Qty(0) {
            self.echoes.release(order.echo);
            return self.cl_ord_ids.close(order.cl_ord_id_ref, OrderStatus::Filled, &order.view);
        } else if order.is_unpriced() || order.is_immediate() {
            remainder_reason(order)
        } else {
            // The book must never be crossed.
            assert!(!can_trade || !crosses(self, order), "order {} would cross the book", order.id());
            return self.rest_order(order, market);
        };
        self.cancel_incoming(order, market, reason, context);
    }

    /// Releases the estimated reservation of an incoming market buy, which pays for each fill from the
    /// available balance instead.
    #[inline(always)]
    fn release_estimate(&mut self, order: &mut Order, market: &MatchingTerms) {
        if order.is_unpriced()
            && order.side() == Side::Buy
            && self.rules.market_buys_pay_their_cost()
            && !market.id.is_contract()
        {
            order.fund_at(Price(0), market, &mut self.ledger.accounts);
        }
    }

    /// Activates a stop order and reports `Triggered`. `comes_in` says whether the caller will match the
    /// order next.
    pub(crate) fn trigger(
        &mut self,
        order: &mut Order,
        market: &MatchingTerms,
        comes_in: bool,
        context: &mut CommandContext<'_>,
    ) {
        order.ladder = LadderKind::Book;
        let triggered = exchange_messages::event::Triggered { order: order.view };
        if !comes_in || !self.rules.triggers_report_balances() {
            return self.report_order(context, order.addressee(), &triggered);
        }
        // A triggered stop that becomes a market buy gives up its estimated reservation of funds. Release it
        // here, so that `Triggered` reports the new balances: if the order then rests, no later event would
        // report them.
        self.release_estimate(order, market);
        self.report_change(
            context,
            order.addressee(),
            Subject { account: order.view.account, instrument: market.id },
            &triggered,
        );
    }

    /// Starts a volatility interruption. The incoming order's remainder joins the auction if it may rest, and
    /// is cancelled otherwise.
    #[cold]
    fn interrupt_at(&mut self, order: &mut Order, market: &MatchingTerms, context: &mut CommandContext<'_>) {
        // Check the limit on open orders for a market order. It skipped that check on entry, because it was
        // not expected to rest.
        let has_place = order.terms().order_type != exchange_messages::terms::OrderType::Market
            || self.check_share(order.session, order.participant).is_ok();
        if order.is_immediate() || !has_place {
            self.cancel_incoming(order, market, remainder_reason(order), context);
        } else {
            self.rest_order(order, market);
        }
        self.interrupt(market.id, context);
    }

    /// Returns a cancel reason if a fill-or-kill or minimum-quantity order cannot get, or cannot pay for, its
    /// required quantity right now.
    fn unfillable_reason(
        &self,
        order: &Order,
        market: &MatchingTerms,
        arrival: Arrival,
        context: &CommandContext<'_>,
    ) -> Option<CancelReason> {
        let terms = order.terms();
        let (least, reason) = match (terms.time_in_force, arrival) {
            (TimeInForce::FillOrKill, _) => (order.leaves(), CancelReason::FillOrKill),
            (_, Arrival::New) => (terms.min_qty, CancelReason::MinimumQuantity),
            (_, Arrival::Replaced) => (Qty(0), CancelReason::MinimumQuantity),
        };
        if least == Qty(0) {
            return None;
        }
        let taker =
            Taker { terms, limit: order.limit, participant: order.participant, fees: order.fees, qty: least };
        let found = self.offered(&taker, None, market, context);
        let lacks_money = Self::pays_as_it_trades(order, market)
            && cost(order.fees, found.value) > self.available(order.view.account, market);
        (found.qty < least || lacks_money).then_some(reason)
    }

    /// Whether a resting order belongs to the participant of the incoming one.
    fn is_same_participant(&self, order: &Order, slot: Slot) -> bool {
        self.orders.tag(slot) == order.participant.0
    }

    /// Matches the taker against the opposite side while it has open quantity and the best price is within
    /// its limit. `BUYS` says whether the taker is a buy.
    #[inline(never)]
    pub(crate) fn sweep<const BUYS: bool>(
        &mut self,
        taker: &mut Order,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> SweepEnd {
        let side = if BUYS { Side::Buy } else { Side::Sell };
        let (other, may_be_fast) = (market.book(side.opposite()), self.may_match_fast(taker, market));
        let (low, high) = self.corridor(market, side, context);
        context.corridor = Some((low, high));
        let pays_as_it_trades = Self::pays_as_it_trades(taker, market);
        let prevents_self_trades =
            self.ledger.self_trade_of(taker.participant, taker.terms().self_trade) != SelfTrade::Allow;
        let mut traded = None;
        let mut end = SweepEnd::Done;
        while taker.leaves() > Qty(0) {
            let Some(level) = self.orders.best(other) else { break };
            let price = market.price(level.key());
            if !accepts(side, taker.limit, price) {
                break;
            }
            if price < low || price > high {
                match self.reach_corridor(taker, market, context) {
                    Some(reason) => end = reason,
                    None => continue,
                }
                break;
            }
            let slot = level.first();
            let wanted =
                if pays_as_it_trades { self.affordable(taker, price, market) } else { taker.leaves() };
            if wanted == Qty(0) {
                break;
            }
            if market.algorithm == Algorithm::PriceTime {
                self.orders.prefetch_next(slot);
                if prevents_self_trades && self.is_same_participant(taker, slot) {
                    if self.prevent_self_trade(taker, slot, market, context)
                        == SelfTradeAction::CancelIncoming
                    {
                        end = SweepEnd::SelfTrade;
                        break;
                    }
                    continue;
                }
                let qty = self.orders.shown(slot).min(wanted);
                let fast_result = if may_be_fast {
                    self.match_fast::<BUYS>(taker, slot, price, qty, market, context.events)
                } else {
                    None
                };
                let stays = fast_result
                    .unwrap_or_else(|| self.execute_match(taker, slot, price, qty, market, context));
                if stays && self.orders.shown(slot) == Qty(0) {
                    self.replenish(slot);
                }
            } else {
                if prevents_self_trades {
                    if self.prevent_self_trades_at_best_level(taker, market, context)
                        == SelfTradeAction::CancelIncoming
                    {
                        end = SweepEnd::SelfTrade;
                        break;
                    }
                    let gone = self.orders.best(other).is_none_or(|level| market.price(level.key()) != price);
                    if taker.leaves() == Qty(0) || gone {
                        continue;
                    }
                }
                self.match_level(taker, price, wanted.min(taker.leaves()), market, context);
            }
            traded = Some((traded.map_or(price, |(first, _)| first), price));
        }
        if let Some((first, price)) = traded {
            // Prices only get worse for the taker as it sweeps the book, so its first and last trade give the
            // range of traded prices.
            let (least, most) = if BUYS { (first, price) } else { (price, first) };
            let (low, high) = context.traded_range.unwrap_or((least, most));
            context.traded_range = Some((low.min(least), high.max(most)));
            if !self.stop_index.is_empty() {
                self.stop_index.handle_trades(market.id, first, price);
            }
            let instrument = self.instruments.existing(market.id);
            if market.has_corridor && instrument.prices.static_reference == Price(0) {
                instrument.prices.static_reference = first;
            }
            instrument.last = price;
            instrument.reference = price;
            // Prefetch the order now at the top of the book, which the next incoming order will probably
            // match.
            if let Some(level) = self.orders.best(other) {
                self.orders.prefetch(level.first());
            }
        }
        end
    }

    /// Called when the best opposite price lies outside the volatility corridor. Trading is interrupted only
    /// if the taker would really trade at that price, so self-trade prevention runs first. Returns why
    /// matching ends, or `None` if self-trade prevention removed a resting order and matching should
    /// continue.
    #[cold]
    fn reach_corridor(
        &mut self,
        taker: &mut Order,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> Option<SweepEnd> {
        let prevents = self.rules.prevents_self_trades_first()
            && self.ledger.self_trade_of(taker.participant, taker.terms().self_trade) != SelfTrade::Allow;
        let level = self.orders.best(market.book(taker.side().opposite())).filter(|_| prevents);
        let met = if market.algorithm == Algorithm::PriceTime { 1 } else { usize::MAX };
        let own = level.and_then(|level| {
            self.orders.queue(level).take(met).find(|slot| self.is_same_participant(taker, *slot))
        });
        let Some(own) = own else { return Some(SweepEnd::Corridor) };
        (self.prevent_self_trade(taker, own, market, context) == SelfTradeAction::CancelIncoming)
            .then_some(SweepEnd::SelfTrade)
    }

    /// Matches the best level under pro-rata or lead-market-maker allocation. The fills are executed in time
    /// priority.
    #[inline(never)]
    fn match_level(
        &mut self,
        taker: &mut Order,
        price: Price,
        wanted: Qty,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        let mut allocations = std::mem::take(&mut self.scratch.allocations);
        self.allocate(taker.side(), wanted, market, &mut allocations);
        for (slot, qty) in &mut allocations {
            let stays = *qty == Qty(0) || self.execute_match(taker, *slot, price, *qty, market, context);
            if !stays {
                *slot = Slot::NONE;
            }
        }
        for (slot, _) in allocations.drain(..) {
            if slot != Slot::NONE && self.orders.shown(slot) == Qty(0) {
                self.replenish(slot);
            }
        }
        self.scratch.allocations = allocations;
    }

    /// Allocates the incoming quantity among the orders of the best level, listed in time priority. Orders
    /// that get nothing are omitted.
    fn allocate(&self, side: Side, wanted: Qty, market: &MatchingTerms, allocations: &mut Vec<(Slot, Qty)>) {
        let level = self.orders.best(market.book(side.opposite()));
        let level = level.expect("the caller has looked at the best level");
        let incoming = level.shown().min(wanted).0;
        let down_to_lot = |qty: u64| qty - qty % market.lot;
        allocations.extend(self.orders.queue(level).map(|slot| (slot, Qty(0))));
        let mut left = incoming;
        match market.algorithm {
            Algorithm::PriceTime => {}
            Algorithm::LeadMarketMaker => {
                let mut share = down_to_lot(percent(incoming, market.lead_share));
                let lead = market.lead.0;
                for (slot, part) in
                    allocations.iter_mut().filter(|(slot, _)| lead != 0 && self.orders.tag(*slot) == lead)
                {
                    part.0 = share.min(self.orders.shown(*slot).0);
                    share -= part.0;
                    left -= part.0;
                }
            }
            Algorithm::ProRata => {
                let all = u128::from(level.shown().0);
                for (slot, part) in allocations.iter_mut() {
                    let weighed = u128::from(incoming) * u128::from(self.orders.shown(*slot).0) / all;
                    part.0 = down_to_lot(u64::try_from(weighed).expect("at most the incoming quantity"));
                    left -= part.0;
                }
            }
        }
        for (slot, part) in allocations.iter_mut() {
            let more = left.min(self.orders.shown(*slot).0 - part.0);
            part.0 += more;
            left -= more;
        }
        allocations.retain(|(_, part)| *part > Qty(0));
    }

    /// Displays an iceberg order's next slice and moves the order to the back of its price level.
    #[inline(never)]
    fn replenish(&mut self, slot: Slot) {
        let display_qty = self.orders.order(slot).display_qty();
        self.orders.replenish(slot, display_qty);
    }

    /// Executes one match and reports it to the maker, then to the taker. Returns false if the maker is
    /// completely filled.
    #[inline(never)]
    fn execute_match(
        &mut self,
        taker: &mut Order,
        slot: Slot,
        price: Price,
        qty: Qty,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let matched = Match { trade: self.trades.next(), price, qty };
        let rate = self.orders.record(slot).fees.maker_against(taker.fees);
        let side = MatchSide { contra: taker.id(), liquidity: Liquidity::Maker, rate };
        let (maker, stays) = self.fill_resting(slot, &matched, &side, market, context);

        taker.fill(price, qty);
        let side = MatchSide { contra: maker.order, liquidity: Liquidity::Taker, rate: taker.fees.taker };
        let taken = self.settle_side(taker, &matched, &side, market, context);
        self.echoes.share(taker.echo);
        for (party, side) in [(&maker, taker.side().opposite()), (&taken, taker.side())] {
            if party.order.is_quote() {
                self.count_quote_fill((party.session, market.id, side), qty, context.timestamp);
            }
        }
        if market.id.is_contract() {
            for account in [maker.account, taken.account] {
                self.trim_reduce_only((market.id, account), context);
            }
        }

        let (buyer, seller) = match taker.side() {
            Side::Buy => (taken, maker),
            Side::Sell => (maker, taken),
        };
        self.record_trade(&matched, market, buyer, seller);
        stays
    }

    /// Fills a resting order, and removes it if nothing is left. Returns its side of the trade and whether
    /// the order is still open.
    pub(crate) fn fill_resting(
        &mut self,
        slot: Slot,
        matched: &Match,
        side: &MatchSide,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> (TradeParty, bool) {
        let left = self.orders.fill(slot, matched.qty);
        let mut order = self.orders.order(slot);
        order.fill(matched.price, matched.qty);
        self.orders.record_mut(slot).set_filled(&order.view);
        let party = self.settle_side(&order, matched, side, market, context);
        // The order's attachments are reference-counted, and the trade needs them in case of a bust. A
        // partial fill adds a reference; a complete fill hands over the order's own.
        if left > Qty(0) {
            self.echoes.share(order.echo);
        }
        if left == Qty(0) {
            self.cl_ord_ids.close(order.cl_ord_id_ref, OrderStatus::Filled, &order.view);
            self.cancel_triggers(slot);
            self.session_orders.remove(slot, &mut self.orders);
            self.orders.vacate(slot);
        }
        (party, left > Qty(0))
    }

    /// Settles and reports one side of a match. `order` is already filled.
    #[inline(always)]
    fn settle_side(
        &mut self,
        order: &Order,
        matched: &Match,
        side: &MatchSide,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> TradeParty {
        let (before, mut addressee) = (Qty(order.leaves().0 + matched.qty.0), order.addressee());
        let mut fee = self.ledger.accounts.settle_fill(
            market,
            order.exposure(),
            before,
            matched.price,
            matched.qty,
            side.rate,
        );
        if market.id.is_contract() {
            (fee, addressee.echo) = self.fill_contract_order(order, matched, side.rate, market);
        }
        let party = self.party(order, side.rate, fee, context);
        self.report_change(context, addressee, order.subject(), &fill_report(order, matched, side, fee));
        if market.id.is_contract() {
            self.echoes.release(addressee.echo);
        }
        party
    }

    /// Builds the order's side of a trade record. The order's fill report must be the next event, because the
    /// record stores that event's number.
    fn party(
        &self,
        order: &Order,
        rate: i32,
        fee: exchange_messages::Money,
        context: &CommandContext<'_>,
    ) -> TradeParty {
        let (execution, told_by) = if self.rules.corrections_change_the_orders() {
            (context.events.outbound(), LastReport::Fill)
        } else {
            (Outbound(0), LastReport::Unknown)
        };
        TradeParty {
            order: order.id(),
            session: order.session,
            account: order.view.account,
            holding: order.holding,
            cl_ord_id: order.view.cl_ord_id,
            echo: order.echo,
            rate,
            fee,
            execution,
            told_by,
        }
    }

    /// Keeps a trade for busts and corrections.
    pub(crate) fn record_trade(
        &mut self,
        matched: &Match,
        market: &MatchingTerms,
        buyer: TradeParty,
        seller: TradeParty,
    ) {
        let Match { price, qty, .. } = *matched;
        self.settle_oldest_trade();
        self.trades.record(|trade| Trade {
            trade,
            instrument: market.id,
            busted: false,
            price,
            qty,
            buyer,
            seller,
        });
    }

    /// Finalises the oldest stored trade if the next trade will evict it. It can then no longer be busted, so
    /// release its attachments and record its price as settled.
    #[inline(always)]
    pub(crate) fn settle_oldest_trade(&mut self) {
        if let Some(oldest) = self.trades.next_to_drop().filter(|_| self.rules.busts_restore_prices()) {
            self.echoes.release(oldest.buyer.echo);
            self.echoes.release(oldest.seller.echo);
            // The trade may be of a contract that has since been removed.
            if let Some(instrument) = self.instruments.get_mut(oldest.instrument).filter(|_| !oldest.busted) {
                instrument.prices.settled = DatedPrice { price: oldest.price, trade: oldest.trade };
                if !self.stop_index.is_empty() {
                    self.stop_index.settle(oldest.instrument, oldest.trade, oldest.price);
                }
            }
        }
    }

    /// Applies the incoming order's self-trade prevention to a resting order of the same participant.
    #[inline(never)]
    fn prevent_self_trade(
        &mut self,
        taker: &mut Order,
        slot: Slot,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> SelfTradeAction {
        let mode = self.ledger.self_trade_of(taker.participant, taker.terms().self_trade);
        match mode {
            SelfTrade::Allow => {}
            SelfTrade::CancelNewest => return SelfTradeAction::CancelIncoming,
            SelfTrade::CancelOldest | SelfTrade::CancelBoth => {
                self.cancel_resting(slot, CancelReason::SelfTrade, ClOrdId::default(), context);
                if mode == SelfTrade::CancelBoth {
                    return SelfTradeAction::CancelIncoming;
                }
            }
            SelfTrade::Decrement => {
                let by = self.orders.leaves(slot).min(taker.leaves());
                if by == self.orders.leaves(slot) {
                    self.cancel_resting(slot, CancelReason::SelfTrade, ClOrdId::default(), context);
                } else {
                    self.reduce_resting(slot, by, market, context);
                }
                if by == taker.leaves() {
                    return SelfTradeAction::CancelIncoming;
                }
                let before = taker.leaves();
                taker.reduce(by);
                self.ledger.accounts.change_open_qty(market, taker.exposure(), before, taker.leaves());
                self.report_change(
                    context,
                    taker.addressee(),
                    taker.subject(),
                    &Restated { order: taker.view },
                );
            }
        }
        SelfTradeAction::Continue
    }

    /// Reduces a resting order by `by`, which must be less than its open quantity. The order keeps its time
    /// priority.
    pub(crate) fn reduce_resting(
        &mut self,
        slot: Slot,
        by: Qty,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        self.orders.reduce(slot, by);
        let before = self.orders.order(slot).leaves();
        self.orders.change(slot, |order| order.reduce(by));
        let order = self.orders.order(slot);
        let (addressee, exposure, view) = (order.addressee(), order.exposure(), order.view);
        self.ledger.accounts.change_open_qty(market, exposure, before, Qty(before.0 - by.0));
        self.report_change(
            context,
            addressee,
            Subject { account: view.account, instrument: market.id },
            &Restated { order: view },
        );
    }

    /// Applies self-trade prevention, in time priority, to every order on the best level that belongs to the
    /// taker's participant.
    #[inline(never)]
    fn prevent_self_trades_at_best_level(
        &mut self,
        taker: &mut Order,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) -> SelfTradeAction {
        let other = market.book(taker.side().opposite());
        let mut at = self.orders.best(other).map_or(Slot::NONE, |level| level.first());
        while at != Slot::NONE {
            let next = self.orders.next(at);
            if self.is_same_participant(taker, at)
                && self.prevent_self_trade(taker, at, market, context) == SelfTradeAction::CancelIncoming
            {
                return SelfTradeAction::CancelIncoming;
            }
            at = next;
        }
        SelfTradeAction::Continue
    }

    /// The stop price and slot of the stop that is next to trigger on a side. At equal prices, stop-losses and
    /// trailing stops go first. The first stop price of a trailing stop, at which it is on the ladder, therefore
    /// never selects it.
    #[inline(always)]
    fn first_stop(&self, market: &MatchingTerms, side: Side) -> Option<(Price, Slot)> {
        let on_ladder =
            self.orders.best(market.stops(side)).map(|level| (market.price(level.key()), level.first()));
        if self.stop_index.is_empty() {
            return on_ladder;
        }
        let candidates = [self.stop_index.first(market.id, side), on_ladder].into_iter().flatten();
        candidates.min_by_key(|(stop_price, _)| trigger_rank(side, *stop_price))
    }

    /// Triggers the stop orders whose stop price has been reached, one at a time, since each can trade and
    /// trigger others. Before each stop, pulls any quotes whose market-maker protection has tripped.
    pub(crate) fn trigger_stops(&mut self, market: &MatchingTerms, context: &mut CommandContext<'_>) {
        while let Some((low, high)) = context.traded_range {
            if self.protections.has_due() {
                self.pull_quotes(context);
            }
            let buy = self.first_stop(market, Side::Buy).filter(|(stop_price, _)| *stop_price <= high);
            let sell = self.first_stop(market, Side::Sell).filter(|(stop_price, _)| *stop_price >= low);
            let next =
                [buy, sell].into_iter().flatten().min_by_key(|(_, slot)| self.orders.record(*slot).id());
            let Some((stop_price, slot)) = next else { break };
            if self.pending_cancels.has(slot) {
                self.report_pending(slot, context);
                continue;
            }
            let (condition, mut order) = (self.condition_of(slot), self.remove_order(slot));
            if let Some(stop_loss) = condition.stop_loss {
                self.trigger_stop_loss(order, stop_loss, market, context);
                continue;
            }
            if condition.trail.is_some() {
                self.fix_trailing_stop(&mut order, stop_price);
            }
            self.report_crossed(order.terms(), |_| order.participant, context);
            let is_continuous = self.instruments.existing(market.id).market.phase == Phase::Continuous;
            self.trigger(&mut order, market, is_continuous, context);
            if is_continuous {
                self.match_incoming(&mut order, market, Arrival::New, context);
            } else if order.is_immediate() {
                let reason = remainder_reason(&order);
                self.cancel_incoming(&mut order, market, reason, context);
            } else {
                // A volatility interruption began after the stop price was reached, so the order joins the
                // auction.
                self.rest_order(&order, market);
            }
        }
        (context.traded_range, context.corridor) = (None, None);
    }
}

/// The cancel reason for the unfilled remainder of an order that cannot rest.
fn remainder_reason(order: &Order) -> CancelReason {
    if order.is_unpriced() { CancelReason::NoLiquidity } else { CancelReason::ImmediateRemainder }
}

fn fill_report(order: &Order, matched: &Match, side: &MatchSide, fee: exchange_messages::Money) -> Filled {
    Filled {
        order: order.view,
        last_price: matched.price,
        last_qty: matched.qty,
        trade: matched.trade,
        contra: side.contra,
        fee,
        liquidity: side.liquidity,
        reserved: [0; 7],
    }
}

/// `share` percent of a quantity, rounded down.
fn percent(qty: u64, share: u8) -> u64 {
    qty / 100 * u64::from(share) + qty % 100 * u64::from(share) / 100
}
