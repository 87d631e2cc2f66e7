//! §2: the checks of a new order, its worst price, and where it goes.

use super::forgetting::Found;
use super::order::{Ask, LadderKind, Order};
use super::stop_conditions::Condition;
use super::{ClOrdIdUse, Fault, Model};
use crate::support::OwnedExtension;
use exchange_messages::command::NewOrder;
use exchange_messages::event::{Accepted, OrderStatus, OrderView, RejectReason, Rejected};
use exchange_messages::extension::OrderState;
use exchange_messages::terms::{Checks, OrderType, Phase, Side, Terms, TimeInForce};
use exchange_messages::{InstrumentId, Notional, OrderId, Qty};

/// The highest price, and the largest quantity.
const MOST: i64 = 1 << 40;

impl Model {
    /// Checks 4 to 10.
    pub(super) fn check_terms(&self, ask: &Ask) -> Result<(), RejectReason> {
        let terms = &self.instruments[&ask.instrument.0].terms;
        let (tick, lot) = ({ terms.tick }.0, { terms.lot }.0);
        if !ask.is_supported_combination() {
            return Err(RejectReason::UnsupportedOrder);
        }
        if ask.qty == 0 {
            return Err(RejectReason::ZeroQuantity);
        }
        if !ask.qty.is_multiple_of(lot) {
            return Err(RejectReason::OffLot);
        }
        if ask.qty > MOST as u64 {
            return Err(RejectReason::QuantityTooLarge);
        }
        if ask.has_limit() {
            if ask.price <= 0 {
                return Err(RejectReason::PriceNotPositive);
            }
            if ask.price % tick != 0 {
                return Err(RejectReason::OffTick);
            }
            if ask.price > MOST {
                return Err(RejectReason::PriceTooLarge);
            }
        }
        if ask.is_stop() && (ask.stop <= 0 || ask.stop % tick != 0 || ask.stop > MOST) {
            return Err(RejectReason::StopPriceRefused);
        }
        if !ask.display.is_multiple_of(lot) || ask.display > ask.qty {
            return Err(RejectReason::DisplayRefused);
        }
        if !ask.min.is_multiple_of(lot) || ask.min > ask.qty {
            return Err(RejectReason::MinimumRefused);
        }
        if ask.tif == TimeInForce::GoodTillDate && ask.expire <= self.now {
            return Err(RejectReason::ExpiryRefused);
        }
        Ok(())
    }

    /// Check 11, by the table of §1.
    fn check_phase(&self, ask: &Ask) -> Result<(), RejectReason> {
        let takes = match self.phase(ask.instrument) {
            Phase::Closed | Phase::Halted => false,
            Phase::PreOpen | Phase::OpeningAuction => !ask.is_immediate() && ask.min == 0,
            Phase::Continuous => ask.tif != TimeInForce::AtTheOpen,
            Phase::ClosingAuction => !ask.is_immediate() && ask.min == 0 && ask.tif != TimeInForce::AtTheOpen,
        };
        if takes { Ok(()) } else { Err(RejectReason::NotInThisPhase) }
    }

    /// The base of collar and protection price; 0 for none.
    pub(super) fn measured_from(&self, ask: &Ask) -> i64 {
        if ask.is_stop() { ask.stop } else { self.instruments[&ask.instrument.0].reference }
    }

    /// Checks 12 and 13.
    pub(super) fn check_price(&self, ask: &Ask) -> Result<(), RejectReason> {
        if !ask.has_limit() {
            return Ok(());
        }
        let bands = self.instruments[&ask.instrument.0].terms.bands;
        let (low, high, collar) = ({ bands.low }.0, { bands.high }.0, { bands.collar }.0);
        if (low != 0 && ask.price < low) || (high != 0 && ask.price > high) {
            return Err(RejectReason::OutsideBands);
        }
        let from = self.measured_from(ask);
        if collar != 0 && from != 0 {
            let beyond = match ask.side {
                Side::Buy => ask.price > from + collar,
                Side::Sell => ask.price < from - collar,
            };
            if beyond {
                return Err(RejectReason::OutsideCollar);
            }
        }
        Ok(())
    }

    /// Its limit, or its protection price.
    pub(super) fn worst_price(&self, ask: &Ask) -> i64 {
        if ask.has_limit() {
            return ask.price;
        }
        let terms = &self.instruments[&ask.instrument.0].terms;
        let bands = terms.bands;
        let (tick, mut collar) = ({ terms.tick }.0, { bands.collar }.0);
        if self.fault == Some(Fault::ProtectionWithoutCollar) {
            collar = 0;
        }
        let from = self.measured_from(ask);
        let mut edges = Vec::new();
        match ask.side {
            Side::Buy => {
                edges.push(MOST);
                if { bands.high }.0 != 0 {
                    edges.push({ bands.high }.0);
                }
                if collar != 0 && from != 0 {
                    edges.push(from + collar);
                }
                let edge = edges.into_iter().min().expect("there is one");
                edge / tick * tick
            }
            Side::Sell => {
                edges.push(tick);
                if { bands.low }.0 != 0 {
                    edges.push({ bands.low }.0);
                }
                if collar != 0 && from != 0 {
                    edges.push(from - collar);
                }
                let edge = edges.into_iter().max().expect("there is one");
                (edge + tick - 1) / tick * tick
            }
        }
    }

    /// ClOrdIDs that can still be used.
    pub(super) fn cl_ord_ids_left(&self) -> usize {
        self.limits.names as usize - self.cl_ord_ids.len()
    }

    /// Whether there is a holding, or room for one.
    pub(super) fn has_holding(&self, account: u32, instrument: InstrumentId) -> bool {
        self.holdings.contains(&(account, instrument.0))
            || self.holdings.len() < self.limits.holdings as usize
    }

    fn never_rests(&self, ask: &Ask) -> bool {
        self.phase(ask.instrument) == Phase::Continuous
            && !ask.is_stop()
            && ask.tif != TimeInForce::AtTheClose
            && (ask.is_immediate() || ask.kind == OrderType::Market)
    }

    /// Check 14.
    fn check_room(&self, order: &Order) -> Result<(), RejectReason> {
        let (ask, account) = (&order.ask, order.account);
        let could_rest = usize::from(!self.never_rests(ask));
        if could_rest == 1 && self.rules >= 3 {
            self.check_share(order)?;
        }
        if could_rest == 1 && self.orders.len() >= self.limits.resting_orders as usize {
            return Err(RejectReason::BookFull);
        }
        if self.rules < 3 && self.cl_ord_ids_left() < self.orders.len() + 1 + could_rest {
            return Err(RejectReason::BookFull);
        }
        if self.checks(ask.instrument) != Checks::None
            && !self.holdings.contains(&(account, ask.instrument.0))
        {
            self.check_new_holding(order.participant)?;
        }
        Ok(())
    }

    /// Check 14, rules 3: a participant can have as many open orders as there is room for others.
    pub(super) fn check_share(&self, order: &Order) -> Result<(), RejectReason> {
        let free = self.most_open_orders().saturating_sub(self.orders.len());
        let own = self.orders.iter().filter(|open| match order.participant {
            0 => open.session == order.session,
            participant => open.participant == participant,
        });
        if free == 0 {
            Err(RejectReason::BookFull)
        } else if own.clone().count() >= free && self.fault != Some(Fault::OneTakesAllRoom)
            || !self.is_within_share(order.participant, own.count(), |terms| terms.open_orders)
        {
            Err(RejectReason::OpenOrdersLimit)
        } else {
            Ok(())
        }
    }

    /// Check 15.
    fn check_account(&self, order: &Order) -> Result<(), RejectReason> {
        match self.trader_of(order) {
            Some(owner) if owner == order.participant => Ok(()),
            Some(_) => Err(RejectReason::AccountNotPermitted),
            None if self.checks(order.ask.instrument) == Checks::None => Ok(()),
            None => Err(RejectReason::UnknownAccount),
        }
    }

    /// Check 16, the part about the participant.
    pub(super) fn check_participant(&self, participant: u32) -> Result<(), RejectReason> {
        let stopped = self.participants.get(&participant) == Some(&true);
        if stopped && self.fault != Some(Fault::KillSwitchIgnored) {
            return Err(RejectReason::ParticipantStopped);
        }
        if self.unverified.contains_key(&participant) && self.fault != Some(Fault::VerificationIgnored) {
            return Err(RejectReason::NotVerified);
        }
        Ok(())
    }

    /// Check 19, also for a replace.
    pub(super) fn check_post_only(&self, order: &Order) -> Result<(), RejectReason> {
        let continuous = self.phase(order.ask.instrument) == Phase::Continuous;
        if order.ask.post_only && continuous && self.would_match(order) {
            return Err(RejectReason::WouldTake);
        }
        Ok(())
    }

    pub(super) fn order_of(&self, c: &NewOrder, ask: Ask) -> Order {
        let limit = self.worst_price(&ask);
        let mut order = Order {
            id: self.seq,
            session: c.session,
            participant: self.participant_of(c.session),
            account: { c.account }.0,
            cl_ord_id: c.cl_ord_id,
            ask,
            limit,
            funded_at: limit,
            fees: self.fees_of(ask.instrument, self.participant_of(c.session)),
            cum: 0,
            notional: 0,
            shown: 0,
            ladder: LadderKind::Book,
            rank: 0,
            triggered: false,
            at_market: None,
            condition: Condition::None,
            is_reduce_only: self.requested_reduce_only() == Some(true),
        };
        order.show();
        order
    }

    /// Checks 1 to 19: the accepted order, or the reason and the earlier order with its ClOrdID.
    fn check_new(
        &self,
        c: &NewOrder,
        condition: Result<Condition, RejectReason>,
    ) -> Result<Order, (RejectReason, u64)> {
        let (session, asked) = (c.session, Ask::of(&c.terms));
        if !self.is_logged_on(session) {
            return Err((RejectReason::NotLoggedOn, 0));
        }
        if self.receives_copies(c.session) {
            return Err((RejectReason::DropCopyOnly, 0));
        }
        match self.look_up_own(session, c.cl_ord_id) {
            Found::Unused => {}
            Found::Unchecked => return Err((RejectReason::IdUnchecked, 0)),
            Found::Order(order) => return Err((RejectReason::DuplicateClOrdId, { order.order }.0)),
            Found::Ended(id) => return Err((RejectReason::DuplicateClOrdId, id)),
        }
        if self.is_too_old {
            return Err((RejectReason::BookFull, 0));
        }
        let condition = condition.map_err(|reason| (reason, 0))?;
        if !self.instruments.contains_key(&asked.instrument.0) {
            return Err((RejectReason::UnknownInstrument, 0));
        }
        self.check_order(c, asked, condition).map_err(|reason| (reason, 0))
    }

    /// Checks 4 to 19.
    pub(super) fn check_order(
        &self,
        c: &NewOrder,
        asked: Ask,
        condition: Condition,
    ) -> Result<Order, RejectReason> {
        self.check_terms(&asked)?;
        self.check_tick_table(&asked, None)?;
        self.check_phase(&asked)?;
        self.check_price(&asked)?;
        self.check_stop_waits(&asked)?;
        let (mut order, at_once) = (self.order_of(c, asked.normalized()), self.never_rests(&asked));
        order.condition = condition;
        self.check_stop_loss(&order, None)?;
        order.funded_at = self.funding_price(&order, at_once);
        self.limit_market_order(&mut order);
        self.check_room(&order)?;
        self.check_account(&order)?;
        if self.self_stopped.contains(&order.participant) {
            return Err(RejectReason::ParticipantStopped);
        }
        self.check_participant(order.participant)?;
        self.check_minimum_cost(&order, None)?;
        self.check_permission(&order, None)?;
        self.check_risk_limits(&order, None, at_once)?;
        let lacks_room = |currency: &u16| !self.has_room_for(order.account, *currency);
        if self.checks(asked.instrument) == Checks::Funds
            && self.currencies_of(asked.instrument).iter().any(lacks_room)
        {
            return Err(RejectReason::BookFull);
        }
        self.check_post_only(&order)?;
        Ok(order)
    }

    /// An order or a quote has passed its checks.
    pub(super) fn accept(&mut self, order: Order) {
        let instrument = order.ask.instrument;
        if self.checks(instrument) != Checks::None {
            self.holdings.insert((order.account, instrument.0));
        }
        if self.checks(instrument) == Checks::Funds {
            for currency in self.currencies_of(instrument) {
                self.use_currency(order.account, currency);
            }
        }
        self.use_id(order.session, order.cl_ord_id, ClOrdIdUse::Open(order.id));
        self.report(order.session, Accepted { order: order.view() });
        self.route(order, true);
    }

    pub(super) fn rejected_view(c: &NewOrder) -> OrderView {
        OrderView {
            order: OrderId(0),
            terms: c.terms,
            status: OrderStatus::Rejected,
            reserved: [0; 3],
            cum: Qty(0),
            leaves: Qty(0),
            notional: Notional(0),
            cl_ord_id: c.cl_ord_id,
            account: c.account,
        }
    }

    pub(super) fn new_order(&mut self, c: &NewOrder) {
        if self.rules < 10 && !Ask::of(&c.terms).is_stop() {
            self.report_crossed(&Ask::of(&c.terms), self.participant_of(c.session));
        }
        let completed = self
            .check_contract_terms(&Ask::of(&c.terms))
            .and_then(|()| self.quantity_of(c))
            .and_then(|qty| self.requested_condition(Ask { qty, ..Ask::of(&c.terms) }, None, 0));
        let with = |(ask, _): (Ask, _)| Terms {
            qty: Qty(ask.qty),
            stop_price: exchange_messages::Price(ask.stop),
            ..c.terms
        };
        let c = &NewOrder { terms: completed.map_or(c.terms, with), ..*c };
        let condition = completed.map(|(_, condition)| condition);
        let is_valid = matches!(self.check_new(c, condition), Ok(_) | Err((RejectReason::WouldTake, _)));
        if self.rules >= 10 && is_valid && !Ask::of(&c.terms).is_stop() {
            self.report_crossed(&Ask::of(&c.terms), self.participant_of(c.session));
        }
        match self.check_new(c, condition) {
            Ok(order) => self.accept(order),
            Err((reason, original)) => {
                let order = Self::rejected_view(c);
                let (other, original) = match self.look_up_own(c.session, c.cl_ord_id) {
                    Found::Order(other) if self.rules >= 2 => (Some(other), other.order),
                    Found::Ended(id) if self.rules >= 2 => (None, OrderId(id)),
                    _ => (None, OrderId(original)),
                };
                let more = other.map(|other| {
                    OwnedExtension::Order(OrderState {
                        cum: other.cum,
                        leaves: other.leaves,
                        notional: other.notional,
                        status: other.status,
                        reserved: [0; 7],
                    })
                });
                self.report_extended(c.session, Rejected { order, original, reason, reserved: [0; 7] }, more);
            }
        }
    }

    /// Matches an accepted order, or one that was replaced and lost its priority, or puts it where it waits. It is in no list
    /// yet.
    pub(super) fn route(&mut self, mut order: Order, entry: bool) {
        let phase = self.phase(order.ask.instrument);
        let waits_for_the_close = order.ask.tif == TimeInForce::AtTheClose && phase != Phase::ClosingAuction;
        if order.ask.is_stop() && !order.triggered {
            if phase == Phase::Continuous && self.is_reached(&order.ask) {
                let order = self.trigger(order);
                return self.match_incoming(order, entry);
            }
            self.wait_at(order, LadderKind::Stop);
        } else if waits_for_the_close {
            self.wait_at(order, LadderKind::AtClose);
        } else if phase == Phase::Continuous {
            self.match_incoming(order, entry);
        } else {
            order.ladder = LadderKind::Book;
            self.join_book(order);
        }
    }

    /// Puts the order behind all others of this kind.
    fn wait_at(&mut self, mut order: Order, ladder: LadderKind) {
        order.ladder = ladder;
        order.rank = self.rank();
        order.show();
        self.orders.push(order);
    }

    /// Whether the last trade price has reached the stop price.
    fn is_reached(&self, ask: &Ask) -> bool {
        let last = self.instruments[&ask.instrument.0].last;
        last != 0
            && match ask.side {
                Side::Buy => ask.stop <= last,
                Side::Sell => ask.stop >= last,
            }
    }

    /// The last part of check 13, for an order that is not triggered.
    pub(super) fn check_stop_waits(&self, ask: &Ask) -> Result<(), RejectReason> {
        let is_continuous = self.phase(ask.instrument) == Phase::Continuous;
        if self.rules >= 9 && ask.is_stop() && is_continuous && self.is_reached(ask) {
            return Err(RejectReason::StopPriceRefused);
        }
        Ok(())
    }
}
