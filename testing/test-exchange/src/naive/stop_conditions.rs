//! §6, under rules 9: stop-losses on limit orders, and trailing stops. Every trade visits every trailing stop.

use super::Model;
use super::order::{Ask, LadderKind, Order};
use super::trading::Span;
use exchange_messages::event::{CancelReason, OrderView, RejectReason, Replaced};
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::{Checks, OrderType, Phase, SelfTrade, Side, TimeInForce};
use exchange_messages::{ClOrdId, InstrumentId};

/// What an order waits for beyond its terms.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Condition {
    None,
    /// `limit` is 0 to execute at the market.
    StopLoss {
        stop: i64,
        limit: i64,
    },
    /// One of `ticks` and `basis_points` is 0, and `distance` is the price of the ticks. Once a trade has reached the stop, `best` stays as it is.
    Trail {
        ticks: u32,
        distance: i64,
        basis_points: i64,
        best: i64,
        is_reached: bool,
        start: Start,
    },
    /// It had a condition, which has triggered.
    Spent,
}

/// Where a trailing stop began.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Start {
    price: i64,
    /// The latest trade at its entry.
    after: u64,
    /// The best of `price` and the later trades that can no longer be busted.
    secured: i64,
}

fn better(side: Side, one: i64, other: i64) -> i64 {
    if side == Side::Buy { one.min(other) } else { one.max(other) }
}

impl Order {
    /// The stop price of its condition, as it stands.
    fn conditional_stop(&self) -> Option<i64> {
        match self.condition {
            Condition::None | Condition::Spent => None,
            Condition::StopLoss { stop, .. } => Some(stop),
            Condition::Trail { distance, basis_points, best, .. } => {
                let distance = distance + (best * basis_points + 9_999) / 10_000;
                Some(if self.ask.side == Side::Buy { best + distance } else { best - distance })
            }
        }
    }

    /// The stop order that its stop-loss amounts to.
    fn stop_loss_ask(&self) -> Option<Ask> {
        let (Condition::StopLoss { stop, limit }, false) = (self.condition, self.triggered) else {
            return None;
        };
        let kind = if limit == 0 { OrderType::Stop } else { OrderType::StopLimit };
        Some(Ask { kind, post_only: false, price: limit, stop, ..self.ask })
    }

    /// The prices that the instrument's grid must divide.
    pub(super) fn prices(&self) -> [i64; 4] {
        let stop_loss = self.stop_loss_ask().map_or((0, 0), |ask| (ask.price, ask.stop));
        [self.ask.price, self.ask.stop, stop_loss.0, stop_loss.1]
    }

    /// The price at which an order with a limit is valued.
    pub(super) fn valued_at(&self) -> i64 {
        match self.stop_loss_ask() {
            Some(stop) if self.ask.side == Side::Buy => self.limit.max(stop.stop).max(stop.price),
            _ => self.limit,
        }
    }
}

fn reaches(side: Side, stop: i64, (low, high): (i64, i64)) -> bool {
    if side == Side::Buy { high >= stop } else { low <= stop }
}

impl Model {
    /// The condition that the current command gives an order, and its terms with the first stop price of a trailing
    /// stop. `old` is the order that is replaced, and `unnamed` has a bit for each term that it keeps.
    pub(super) fn requested_condition(
        &self,
        mut ask: Ask,
        old: Option<&Order>,
        unnamed: u8,
    ) -> Result<(Ask, Condition), RejectReason> {
        let (stop_loss, trail) =
            (self.attached.get().value::<StopLoss>(), self.attached.get().value::<Trail>());
        let had = old.map_or(Condition::None, |old| old.condition);
        if let Some(old) = old.filter(|old| self.rules >= 11 && old.triggered) {
            let is_repeated = match (had, stop_loss, trail) {
                (Condition::StopLoss { stop, limit }, Some(named), None) => {
                    (unnamed & 8 != 0 || { named.stop_price }.0 == stop)
                        && (unnamed & 16 != 0 || { named.limit }.0 == limit)
                }
                (Condition::Trail { ticks, basis_points, .. }, None, Some(named)) => {
                    (named.ticks, i64::from(named.basis_points)) == (ticks, basis_points)
                }
                (had, stop_loss, trail) => had != Condition::None && (stop_loss, trail) == (None, None),
            };
            if is_repeated {
                return Ok((Ask { stop: old.ask.stop, ..ask }, had));
            }
        }
        let had = if old.is_some_and(|old| old.triggered) && had != Condition::None {
            Condition::Spent
        } else {
            had
        };
        match (old, had, stop_loss, trail) {
            (_, Condition::None, None, None) => return Ok((ask, had)),
            (Some(old), Condition::Spent, None, None) => {
                return Ok((Ask { stop: old.ask.stop, ..ask }, old.condition));
            }
            (None, ..) | (_, Condition::StopLoss { .. }, _, None) | (_, Condition::Trail { .. }, None, _) => {
            }
            _ => return Err(RejectReason::OrderMismatch),
        }
        if self.rules >= 10 && ask.is_stop() && ask.stop != 0 && (stop_loss, trail) == (None, None) {
            return Err(RejectReason::StopPriceRefused);
        }
        let last = self.instruments.get(&ask.instrument.0).ok_or(RejectReason::UnknownInstrument)?.last;
        let bands = &self.markets[&ask.instrument.0].ticks;
        let tick_at = |price: i64| {
            bands.iter().rfind(|band| { band.from }.0 <= price).map_or(1, |band| { band.tick }.0)
        };
        let (best, start) = match had {
            Condition::Trail { best, start, .. } => (best, start),
            _ => (last, Start { price: last, after: self.last_trade, secured: last }),
        };
        let condition = match (stop_loss, trail) {
            (None, None) => had,
            (Some(StopLoss { stop_price, limit, is_triggered: 0 }), None) => {
                let own = if let Condition::StopLoss { stop, limit } = had { (stop, limit) } else { (0, 0) };
                Condition::StopLoss {
                    stop: if unnamed & 8 == 0 { stop_price.0 } else { own.0 },
                    limit: if unnamed & 16 == 0 { limit.0 } else { own.1 },
                }
            }
            (None, Some(Trail { ticks: ticks @ 1.., basis_points: 0, .. })) => Condition::Trail {
                ticks,
                distance: match had {
                    Condition::Trail { ticks: own, distance, .. } if self.rules >= 10 && own == ticks => {
                        distance
                    }
                    _ => i64::from(ticks) * tick_at(last),
                },
                basis_points: 0,
                best,
                is_reached: false,
                start,
            },
            (None, Some(Trail { ticks: 0, basis_points: basis_points @ 1..10_000, .. })) => {
                Condition::Trail {
                    ticks: 0,
                    distance: 0,
                    basis_points: basis_points.into(),
                    best,
                    is_reached: false,
                    start,
                }
            }
            _ => return Err(RejectReason::UnsupportedOrder),
        };
        let is_trail = matches!(condition, Condition::Trail { .. });
        let lasts =
            matches!(ask.tif, TimeInForce::Day | TimeInForce::GoodTillCancel | TimeInForce::GoodTillDate);
        let kind = if is_trail { OrderType::Stop } else { OrderType::Limit };
        if self.rules < 9 || ask.kind != kind || !lasts || ask.display != 0 || ask.min != 0 {
            return Err(RejectReason::UnsupportedOrder);
        }
        if let Condition::Trail { distance, basis_points, .. } = condition {
            let side = ask.side;
            let stop_at = |best: i64| {
                let distance = distance + (best * basis_points + 9_999) / 10_000;
                let exact = if side == Side::Buy { best + distance } else { best - distance };
                if last == 0 && (self.rules < 11 || old.is_none()) || exact <= 0 || exact > 1 << 40 {
                    return Err(RejectReason::StopPriceRefused);
                }
                let below = exact - exact % tick_at(exact);
                Ok(if side == Side::Buy && below < exact { below + tick_at(exact) } else { below })
            };
            ask.stop = stop_at(best)?;
            if self.rules >= 10 && old.is_some() {
                self.check_stop_waits(&ask)?;
                ask.stop = stop_at(start.price)?;
            }
        }
        Ok((ask, condition))
    }

    /// A stop-loss must be a valid stop order, and the last price must lie between its stop price and the limit.
    pub(super) fn check_stop_loss(&self, order: &Order, old: Option<&Order>) -> Result<(), RejectReason> {
        let Some(stop) = order.stop_loss_ask() else { return Ok(()) };
        self.check_terms(&stop)?;
        self.check_tick_table(&stop, old.and_then(Order::stop_loss_ask).as_ref())?;
        self.check_price(&stop)?;
        let last =
            Some(self.instruments[&stop.instrument.0].last).filter(|last| *last != 0).unwrap_or(order.limit);
        let is_between = match stop.side {
            Side::Buy => order.limit <= last && last < stop.stop,
            Side::Sell => stop.stop < last && last <= order.limit,
        };
        // A sell's prices, or the negated ones of a buy.
        let sign = if stop.side == Side::Sell { 1 } else { -1 };
        let is_past = |ask: &Ask| sign * ask.stop < sign * ask.price;
        let before = old.and_then(Order::stop_loss_ask).filter(|before| before.price == stop.price);
        let is_disabled = self.rules >= 10
            && stop.has_limit()
            && (sign * stop.price >= sign * order.limit
                || is_past(&stop) && before.is_some_and(|before| !is_past(&before)));
        if is_between && !is_disabled { Ok(()) } else { Err(RejectReason::StopPriceRefused) }
    }

    /// The instrument, side, best price and start of each trailing stop that waits.
    fn trailing_stops(
        orders: &mut [Order],
    ) -> impl Iterator<Item = (InstrumentId, Side, &mut i64, &mut Start)> {
        orders.iter_mut().filter(|o| o.ladder == LadderKind::Stop).filter_map(|o| match &mut o.condition {
            Condition::Trail { best, start, .. } => Some((o.ask.instrument, o.ask.side, best, start)),
            _ => None,
        })
    }

    /// Rules 10 begin: the stops keep what they have reached.
    pub(super) fn restart_trailing_stops(&mut self) {
        for (_, _, best, start) in Self::trailing_stops(&mut self.orders) {
            *start = Start { price: *best, after: self.last_trade, secured: *best };
        }
    }

    /// A trade can no longer be busted.
    pub(super) fn secure_trade(&mut self, of: InstrumentId, trade: u64, price: i64) {
        for (instrument, side, _, start) in Self::trailing_stops(&mut self.orders) {
            if instrument == of && trade > start.after {
                start.secured = better(side, start.secured, price);
            }
        }
    }

    /// After a bust or correction, the stops trail the trades that stand. Returns how many have moved.
    pub(super) fn trail_again(&mut self, of: InstrumentId) -> usize {
        let mut moved = 0;
        for (_, side, best, start) in
            Self::trailing_stops(&mut self.orders).filter(|(instrument, ..)| *instrument == of)
        {
            let standing =
                self.trades.iter().filter(|t| t.instrument == of && !t.undone && t.id > start.after);
            let now = standing.fold(start.secured, |best, trade| better(side, best, trade.price));
            moved += usize::from(std::mem::replace(best, now) != now);
        }
        moved
    }

    /// Tells the trailing stops of a last price. It can reach them only if `triggers`, and move them only if `moves`.
    pub(super) fn trail(&mut self, instrument: InstrumentId, price: i64, triggers: bool, moves: bool) {
        for order in
            self.orders.iter_mut().filter(|o| o.ask.instrument == instrument && o.ladder == LadderKind::Stop)
        {
            let (side, stop) = (order.ask.side, order.conditional_stop());
            if let Condition::Trail { best, is_reached: is_reached @ false, .. } = &mut order.condition {
                *is_reached = triggers && stop.is_some_and(|stop| reaches(side, stop, (price, price)));
                if moves {
                    *best = better(side, *best, price);
                }
            }
        }
    }

    /// The stop price and id of the first stop-loss or trailing stop of a side that the traded prices have reached.
    pub(super) fn first_reached_condition(
        &self,
        instrument: InstrumentId,
        side: Side,
        span: (i64, i64),
    ) -> Option<(i64, u64)> {
        let own = self
            .orders
            .iter()
            .filter(|o| o.ask.instrument == instrument && o.ask.side == side && !o.triggered);
        let reached = own.filter_map(|o| match o.condition {
            Condition::Trail { is_reached: false, .. } => None,
            _ => Some((o.conditional_stop().filter(|stop| reaches(side, *stop, span))?, o.id)),
        });
        reached.min_by_key(|(stop, id)| (if side == Side::Buy { *stop } else { -stop }, *id))
    }

    /// A triggered trailing stop trades no further from its last stop price than any stop does.
    pub(super) fn tighten_protection(&self, order: &mut Order) {
        if let Some(stop) = order.conditional_stop() {
            let protection = self.worst_price(&Ask { stop, ..order.ask });
            order.limit = if order.ask.side == Side::Buy {
                order.limit.min(protection)
            } else {
                order.limit.max(protection)
            };
        }
    }

    /// Executes the order at its second price, if it has a stop-loss. It is in no list.
    pub(super) fn trigger_stop_loss(&mut self, mut order: Order, span: &mut Span) -> bool {
        let Some(stop) = order.stop_loss_ask() else { return false };
        self.report_crossed(&Ask { qty: order.leaves(), ..stop }, order.participant);
        if self.rules >= 11 {
            order.ask = if stop.has_limit() { Ask { kind: OrderType::Limit, stop: 0, ..stop } } else { stop };
            (order.limit, order.triggered) = (self.worst_price(&stop), true);
            order.funded_at = self.funding_price(&order, false);
            let order = self.trigger(order);
            if self.phase(stop.instrument) == Phase::Continuous {
                self.match_order(order, false, span);
            } else {
                self.join_book(order);
            }
            return true;
        }
        let is_like_stop = self.rules >= 10 && !stop.has_limit();
        let is_continuous = self.phase(stop.instrument) == Phase::Continuous;
        let price = if stop.has_limit() { Some(stop.price) } else { self.worst_needed_price(&order, &stop) };
        let price = price.filter(|_| is_continuous || !is_like_stop);
        let (no_id, reserved) = (ClOrdId::default(), [0; 4]);
        let view = OrderView { cl_ord_id: no_id, ..order.view() };
        self.report(order.session, Replaced { order: view, orig_cl_ord_id: order.cl_ord_id, reserved });
        order.limit = price.unwrap_or(order.limit);
        (order.ask.price, order.funded_at, order.ask.post_only) = (order.limit, order.limit, false);
        order.triggered = true;
        self.report(order.session, Replaced { order: order.view(), orig_cl_ord_id: no_id, reserved });
        if is_like_stop && !is_continuous {
            self.continue_in_auction(&order, stop, false);
        } else if is_like_stop && price.is_some() {
            self.match_order(Order { at_market: Some(stop), ..order }, false, span);
        } else if price.is_none() {
            self.report_cancelled(&order, CancelReason::NoLiquidity, no_id);
        } else if self.phase(stop.instrument) == Phase::Continuous {
            self.match_order(order, false, span);
            let rests = self.orders.iter().any(|o| o.id == order.id);
            if rests && !stop.has_limit() && self.phase(stop.instrument) == Phase::Continuous {
                self.cancel_resting(order.id, CancelReason::NoLiquidity, no_id);
            }
        } else {
            self.join_book(order);
        }
        true
    }

    /// Under rules 10: a triggered stop order takes the place of a stop-loss that would join an auction.
    /// `has_matched` says whether the order has begun to match, and so has given up its funds.
    pub(super) fn continue_in_auction(&mut self, order: &Order, stop: Ask, has_matched: bool) {
        self.report_cancelled(order, CancelReason::NoLiquidity, ClOrdId::default());
        let cl_ord_id = ClOrdId::of_successor(exchange_messages::OrderId(order.id));
        if self.cl_ord_ids.contains_key(&(order.session, cl_ord_id)) {
            return;
        }
        self.forget_ids();
        while self.cl_ord_ids_left() == 0 {
            self.forget_ids();
        }
        let ask = Ask { qty: order.leaves(), ..stop };
        let id = exchange_messages::OrderId::of_quote(wire::Outbound(self.next_event())).0;
        let (limit, condition) = (self.worst_price(&ask), Condition::None);
        let mut successor =
            Order { id, cl_ord_id, ask, limit, condition, at_market: None, cum: 0, notional: 0, ..*order };
        successor.funded_at = self.funding_price(&successor, has_matched);
        self.use_id(order.session, cl_ord_id, super::ClOrdIdUse::Open(id));
        self.report(order.session, exchange_messages::event::Accepted { order: successor.view() });
        let successor = self.trigger(successor);
        self.join_book(successor);
    }

    /// The worst price in the book that the order needs, may trade at, and can pay for.
    fn worst_needed_price(&self, order: &Order, stop: &Ask) -> Option<i64> {
        let at_market = Order { limit: self.worst_price(stop), ..*order };
        let can_pay = |price| {
            stop.side == Side::Sell
                || self.rules >= 10
                || self.checks(stop.instrument) != Checks::Funds
                || self.required_funds(&Order { funded_at: price, ..*order })
                    <= self.available(order).max(self.required_funds(order))
        };
        let avoids_own = order.participant != 0 && self.self_trade_of(order) != SelfTrade::Allow;
        let (mut worst, mut offered) = (None, 0);
        for other in self.book(stop.instrument, stop.side.opposite()) {
            if offered >= u128::from(order.leaves())
                || !at_market.accepts(other.limit)
                || !can_pay(other.limit)
            {
                break;
            }
            worst = Some(other.limit);
            if !(avoids_own && other.participant == order.participant)
                && self.pending_reason(other.id).is_none()
            {
                offered += u128::from(other.leaves());
            }
        }
        worst
    }

    /// Whether an open order has a stop-loss that waits, and whether it is a trailing stop that waits.
    pub fn conditions_of(&self, session: wire::SessionId, name: ClOrdId) -> (bool, bool) {
        let order = self.orders.iter().find(|o| (o.session, o.cl_ord_id) == (session, name) && !o.triggered);
        let condition = order.map_or(Condition::None, |order| order.condition);
        (matches!(condition, Condition::StopLoss { .. }), matches!(condition, Condition::Trail { .. }))
    }
}
