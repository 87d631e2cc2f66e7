//! §3, §4 and §6: matching of an incoming order, allocation at a price, and the stops that trades trigger.

use super::order::{LadderKind, Order};
use super::stop_conditions::Condition;
use super::{ClOrdIdUse, Fault, Model};
use crate::support::OwnedExtension;
use exchange_messages::event::{CancelReason, Filled, Liquidity, OrderView, Restated, Triggered};
use exchange_messages::extension::LastReport;
use exchange_messages::terms::{Algorithm, OrderType, Phase, SelfTrade, Side, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use wire::SessionId;

/// One side of a trade.
#[derive(Clone, Copy, Debug)]
pub(super) struct Party {
    pub(super) session: SessionId,
    pub(super) order: OrderId,
    pub(super) account: AccountId,
    pub(super) name: ClOrdId,
    /// The fee, in millionths of the value.
    pub(super) rate: i32,
    pub(super) fee: i128,
    /// The event that reported the trade last, and its kind; only under rules 2.
    pub(super) told_by: (u64, LastReport),
}

/// A trade that can be busted or corrected.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trade {
    pub(super) id: u64,
    pub(super) instrument: InstrumentId,
    pub(super) price: i64,
    pub(super) qty: u64,
    pub(super) undone: bool,
    pub(super) buyer: Party,
    pub(super) seller: Party,
}

pub(super) type Span = Option<(i64, i64)>;

impl Model {
    /// Matches an incoming order, and then the stops that it triggers.
    pub(super) fn match_incoming(&mut self, order: Order, entry: bool) {
        let instrument = order.ask.instrument;
        let mut span = None;
        self.match_order(order, entry, &mut span);
        self.trigger_stops(instrument, &mut span);
    }

    /// §6: one stop after the other, until no traded price reaches one.
    pub(super) fn trigger_stops(&mut self, instrument: InstrumentId, span: &mut Span) {
        while let Some((low, high)) = *span {
            self.pull_quotes();
            let must_pass = i64::from(self.fault == Some(Fault::StopTriggersBeyondPrice));
            let reached = |o: &&Order| match o.ask.side {
                Side::Buy => o.ask.stop + must_pass <= high,
                Side::Sell => o.ask.stop - must_pass >= low,
            };
            let of = |side: Side| {
                let mut stops = self.stop_queue(instrument, side);
                stops.retain(|o| o.condition == Condition::None);
                if self.fault == Some(Fault::StopsByNumber) {
                    stops.sort_by_key(|o| o.id);
                }
                let plain = stops.into_iter().find(reached).map(|o| (o.ask.stop, o.id));
                match (self.first_reached_condition(instrument, side, (low, high)), plain) {
                    (Some((stop, _)), Some((other, id)))
                        if other != stop && (other < stop) == (side == Side::Buy) =>
                    {
                        Some(id)
                    }
                    (first, plain) => first.or(plain).map(|(_, id)| id),
                }
            };
            let next = match (of(Side::Buy), of(Side::Sell)) {
                (Some(buy), Some(sell)) => buy.min(sell),
                (Some(one), None) | (None, Some(one)) => one,
                (None, None) => break,
            };
            if self.report_pending(&[next]) {
                continue;
            }
            let at = self.find(next);
            let mut order = self.orders.remove(at);
            if self.trigger_stop_loss(order, span) {
                continue;
            }
            self.tighten_protection(&mut order);
            self.report_crossed(&order.ask, order.participant);
            let order = self.trigger(order);
            if self.phase(instrument) == Phase::Continuous {
                self.match_order(order, false, span);
            } else {
                self.rest_or_cancel(order, !order.ask.is_immediate());
            }
        }
        self.fixed_centres = None;
    }

    pub(super) fn trigger(&mut self, mut order: Order) -> Order {
        order.ladder = LadderKind::Book;
        order.triggered = true;
        self.report(order.session, Triggered { order: order.view() });
        order
    }

    /// §3, 1 to 3. The order is in no list.
    pub(super) fn match_order(&mut self, mut order: Order, entry: bool, span: &mut Span) {
        let entry = entry || self.fault == Some(Fault::MinimumAfterReplace);
        order.funded_at =
            self.funding_price(&Order { ask: order.at_market.unwrap_or(order.ask), ..order }, true);
        let needs = if order.ask.tif == TimeInForce::FillOrKill {
            Some((order.leaves(), CancelReason::FillOrKill))
        } else if entry && order.ask.min > 0 {
            Some((order.ask.min, CancelReason::MinimumQuantity))
        } else {
            None
        };
        if let Some((least, reason)) = needs
            && !self.can_fill(&order, least)
        {
            return self.report_cancelled(&order, reason, ClOrdId::default());
        }
        let algorithm = self.instruments[&order.ask.instrument.0].terms.algorithm;
        while order.leaves() > 0 {
            let level = self.best_level(&order);
            if level.is_empty() {
                break;
            }
            self.fixed_centres = Some(self.centres(&order));
            let price = self.orders[self.find(level[0])].limit;
            if !self.is_in_corridors(&order, price) {
                let met = if algorithm == Algorithm::PriceTime { &level[..1] } else { &level[..] };
                let prevents = self.rules >= 7 && self.self_trade_of(&order) != SelfTrade::Allow;
                if let Some(own) = met.iter().find(|id| prevents && self.is_same_participant(&order, **id)) {
                    if self.prevent_self_trade(&mut order, *own) {
                        continue;
                    }
                    return;
                }
                if let Some(stop) = order.at_market {
                    self.continue_in_auction(&order, stop, true);
                    return self.interrupt(stop.instrument);
                }
                let has_place = order.ask.kind != OrderType::Market || self.check_share(&order).is_ok();
                self.rest_or_cancel(order, has_place && !order.ask.is_immediate());
                return self.interrupt(order.ask.instrument);
            }
            let wanted = self.wanted(&order, price);
            if wanted == 0 {
                break;
            }
            let goes_on = match algorithm {
                Algorithm::PriceTime => self.match_first(&mut order, (level[0], wanted), span),
                Algorithm::LeadMarketMaker | Algorithm::ProRata => {
                    self.match_level(&mut order, (&level, wanted), algorithm, span)
                }
            };
            if !goes_on {
                return;
            }
        }
        if order.leaves() > 0 && order.at_market.is_some() {
            self.report_cancelled(&order, CancelReason::NoLiquidity, ClOrdId::default());
        } else if order.leaves() > 0 {
            self.rest_or_cancel(order, order.ask.has_limit() && !order.ask.is_immediate());
        }
    }

    fn rest_or_cancel(&mut self, order: Order, rests: bool) {
        if rests {
            self.join_book(order);
        } else if order.ask.has_limit() {
            self.report_cancelled(&order, CancelReason::ImmediateRemainder, ClOrdId::default());
        } else {
            self.report_cancelled(&order, CancelReason::NoLiquidity, ClOrdId::default());
        }
    }

    pub(super) fn join_book(&mut self, mut order: Order) {
        order.ladder = LadderKind::Book;
        order.rank = self.rank();
        order.show();
        self.orders.push(order);
    }

    fn is_same_participant(&self, incoming: &Order, id: u64) -> bool {
        let resting = &self.orders[self.find(id)];
        incoming.participant != 0 && incoming.participant == resting.participant
    }

    /// Whether the order could be filled with this quantity at once, and pay for it.
    fn can_fill(&self, order: &Order, least: u64) -> bool {
        let offer = self.offer(order, least, None);
        let cost = self.with_taker_fee(order, offer.value);
        offer.qty == least && (!self.pays_as_it_trades(order) || cost <= self.available(order))
    }

    /// True if the order would trade, or meet an order of its own participant.
    pub(super) fn would_match(&self, order: &Order) -> bool {
        !self.best_level(order).is_empty()
    }

    /// The orders at the best price of the other side, in the order of time; none if the order does not accept it.
    fn best_level(&self, order: &Order) -> Vec<u64> {
        let book = self.book(order.ask.instrument, order.ask.side.opposite());
        let Some(best) = book.first().map(|o| o.limit).filter(|best| order.accepts(*best)) else {
            return Vec::new();
        };
        book.iter().take_while(|o| o.limit == best).map(|o| o.id).collect()
    }

    /// Price-time: matches the first order. False if the incoming order is cancelled.
    fn match_first(&mut self, order: &mut Order, (front, wanted): (u64, u64), span: &mut Span) -> bool {
        if self.self_trade_of(order) != SelfTrade::Allow && self.is_same_participant(order, front) {
            let decrement = self.self_trade_of(order) == SelfTrade::Decrement;
            if !(decrement && self.fault == Some(Fault::DecrementIgnored)) {
                return self.prevent_self_trade(order, front);
            }
        }
        let qty = self.orders[self.find(front)].shown.min(wanted);
        self.fill(order, front, qty, span);
        self.replenish(&[front]);
        true
    }

    /// Lead market maker, pro rata: matches one price level. False if the incoming order is cancelled.
    fn match_level(
        &mut self,
        order: &mut Order,
        (level, wanted): (&[u64], u64),
        algorithm: Algorithm,
        span: &mut Span,
    ) -> bool {
        if self.self_trade_of(order) != SelfTrade::Allow {
            for id in level {
                if self.is_same_participant(order, *id) && !self.prevent_self_trade(order, *id) {
                    return false;
                }
            }
        }
        let level: Vec<u64> =
            level.iter().copied().filter(|id| self.orders.iter().any(|o| o.id == *id)).collect();
        let shown: Vec<u64> = level.iter().map(|id| self.orders[self.find(*id)].shown).collect();
        let total: u128 = shown.iter().map(|s| u128::from(*s)).sum();
        let shared = u128::from(order.leaves().min(wanted)).min(total);
        if shared == 0 {
            return true;
        }
        let terms = self.instruments[&order.ask.instrument.0].terms;
        let lot = u128::from({ terms.lot }.0);
        let mut given: Vec<u128> = vec![0; level.len()];
        let mut left = shared;
        match algorithm {
            Algorithm::ProRata => {
                let lot = if self.fault == Some(Fault::ProRataIgnoresLot) { 1 } else { lot };
                for (at, shown) in shown.iter().enumerate() {
                    given[at] = shared * u128::from(*shown) / total / lot * lot;
                    left -= given[at];
                }
            }
            _ => {
                let mut share = shared * u128::from(terms.lead.share) / 100 / lot * lot;
                let leader = { terms.lead.participant }.0;
                for (at, id) in level.iter().enumerate() {
                    let leads = leader != 0
                        && self.orders[self.find(*id)].participant == leader
                        && self.fault != Some(Fault::LeadShareIgnored);
                    if leads {
                        given[at] = share.min(u128::from(shown[at]));
                        share -= given[at];
                        left -= given[at];
                    }
                }
            }
        }
        for (at, shown) in shown.iter().enumerate() {
            let more = left.min(u128::from(*shown) - given[at]);
            given[at] += more;
            left -= more;
        }
        for (id, qty) in level.iter().zip(&given) {
            if *qty > 0 {
                self.fill(order, *id, u64::try_from(*qty).expect("at most what is shown"), span);
            }
        }
        self.replenish(&level);
        true
    }

    /// Replenishes icebergs that show nothing, behind all others, in the given order.
    fn replenish(&mut self, ids: &[u64]) {
        for id in ids {
            let Some(at) = self.orders.iter().position(|o| o.id == *id) else { continue };
            if self.orders[at].shown == 0 {
                if self.fault != Some(Fault::IcebergKeepsPriority) {
                    self.orders[at].rank = self.rank();
                }
                self.orders[at].show();
            }
        }
    }

    /// Self-trade prevention. False if the incoming order is cancelled.
    fn prevent_self_trade(&mut self, incoming: &mut Order, id: u64) -> bool {
        let why = CancelReason::SelfTrade;
        let no_request = ClOrdId::default();
        match self.self_trade_of(incoming) {
            SelfTrade::Allow => true,
            SelfTrade::CancelNewest => {
                self.report_cancelled(incoming, why, no_request);
                false
            }
            SelfTrade::CancelOldest => {
                self.cancel_resting(id, why, no_request);
                true
            }
            SelfTrade::CancelBoth => {
                self.cancel_resting(id, why, no_request);
                self.report_cancelled(incoming, why, no_request);
                false
            }
            SelfTrade::Decrement => {
                let at = self.find(id);
                let smaller = self.orders[at].leaves().min(incoming.leaves());
                if self.orders[at].leaves() == smaller {
                    self.cancel_resting(id, why, no_request);
                } else {
                    let resting = &mut self.orders[at];
                    resting.ask.qty -= smaller;
                    // What is hidden goes first.
                    resting.shown = resting.shown.min(resting.leaves());
                    let (session, view) = (resting.session, resting.view());
                    self.report(session, Restated { order: view });
                }
                if incoming.leaves() == smaller {
                    self.report_cancelled(incoming, why, no_request);
                    return false;
                }
                incoming.ask.qty -= smaller;
                self.report(incoming.session, Restated { order: incoming.view() });
                true
            }
        }
    }

    fn fill(&mut self, incoming: &mut Order, id: u64, qty: u64, span: &mut Span) {
        let at = self.find(id);
        let mut resting = self.orders.remove(at);
        let takers = self.fault == Some(Fault::TradeAtTakerPrice) && incoming.ask.kind == OrderType::Limit;
        let price = if takers { incoming.limit } else { resting.limit };
        *span = Some(span.map_or((price, price), |(low, high)| (low.min(price), high.max(price))));
        let roles = [Liquidity::Maker, Liquidity::Taker];
        self.trade(&mut resting, incoming, roles, price, qty);
        if resting.leaves() > 0 {
            self.orders.insert(at, resting);
        }
        if self.is_contract(incoming.ask.instrument) {
            self.trim_reduce_only(resting.account, incoming.ask.instrument);
            self.trim_reduce_only(incoming.account, incoming.ask.instrument);
        }
    }

    /// One match, reported to the first order, then to the second. Neither is in a list.
    pub(super) fn trade(
        &mut self,
        first: &mut Order,
        second: &mut Order,
        roles: [Liquidity; 2],
        price: i64,
        qty: u64,
    ) {
        assert!(
            [first.id, second.id].iter().all(|id| self.pending_reason(*id).is_none()),
            "a cancelled order trades"
        );
        self.last_trade += 1;
        let instrument = first.ask.instrument;
        let known = self.instruments.get_mut(&instrument.0).expect("it has orders");
        known.last = price;
        known.reference = price;
        if roles[0] == Liquidity::Auction || (known.prices.centre == 0 && known.prices.controls.interrupts())
        {
            known.prices.centre = price;
        }
        self.trail(instrument, price, roles[0] != Liquidity::Auction, true);
        let ids = [first.id, second.id];
        let mut rates = [first.fees.taker, second.fees.taker];
        if roles[0] == Liquidity::Maker {
            let lowest = if self.fault == Some(Fault::RebateAboveTakerFee) { i32::MIN } else { -rates[1] };
            rates[0] = { first.fees.maker }.max(lowest);
        }
        let mut parties = Vec::new();
        for (at, order) in [first, second].into_iter().enumerate() {
            order.cum += qty;
            order.shown = order.shown.saturating_sub(qty);
            order.notional += qty as u128 * price as u128;
            let fee = self.fee(instrument, rates[at], price, qty);
            if order.leaves() == 0 {
                self.cl_ord_ids
                    .insert((order.session, order.cl_ord_id), ClOrdIdUse::Closed(order.id, order.view()));
            }
            let view: OrderView = order.view();
            let body = Filled {
                order: view,
                last_price: Price(price),
                last_qty: Qty(qty),
                trade: TradeId(self.last_trade),
                contra: OrderId(ids[1 - at]),
                fee: Money(fee),
                liquidity: roles[at],
                reserved: [0; 7],
            };
            let told_by = match self.rules {
                0 | 1 => (0, LastReport::Unknown),
                _ => (self.next_event(), LastReport::Fill),
            };
            let change = self.is_contract(instrument).then(|| self.fill_position(order, price, qty, fee));
            self.report_extended(order.session, body, change.map(OwnedExtension::Position));
            if roles[at] != Liquidity::Auction {
                self.count_fill(order, qty);
            }
            let party = Party {
                session: order.session,
                order: OrderId(order.id),
                account: AccountId(order.account),
                name: order.cl_ord_id,
                rate: rates[at],
                fee,
                told_by,
            };
            parties.push((order.ask.side, party));
        }
        parties.sort_by_key(|(side, _)| *side);
        let trade = Trade {
            id: self.last_trade,
            instrument,
            price,
            qty,
            undone: false,
            buyer: parties[0].1,
            seller: parties[1].1,
        };
        self.settle(&trade, 1);
        self.count_volume(&trade);
        self.trades.push(trade);
        let kept = self.limits.trades as usize;
        if self.trades.len() > kept {
            let oldest = self.trades.remove(0);
            if !oldest.undone && !oldest.instrument.is_contract() {
                self.instrument_mut(oldest.instrument).prices.settled = (oldest.price, oldest.id);
                self.secure_trade(oldest.instrument, oldest.id, oldest.price);
            }
        }
    }
}
