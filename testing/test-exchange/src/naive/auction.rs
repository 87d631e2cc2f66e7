//! §1 and §5: trading phases and auctions.

use super::order::{Ask, LadderKind, Order};
use super::prices::by_the_exchange;
use super::{Fault, Model};
use crate::support::OwnedEvent;
use exchange_messages::command::SetPhase;
use exchange_messages::event::{
    AuctionUncrossed, BandsChanged, CancelReason, Liquidity, PhaseChanged, RejectReason,
};
use exchange_messages::operators::KeepHalts;
use exchange_messages::terms::{Checks, InstrumentTerms, OrderType, Phase, Side, TimeInForce};
use exchange_messages::{ClOrdId, InstrumentId, Price, Qty};
use std::collections::BTreeSet;
use wire::operators::OperatorAction;

fn reachable(from: Phase, to: Phase) -> bool {
    use Phase::{Closed, ClosingAuction, Continuous, Halted, OpeningAuction, PreOpen};
    match from {
        Closed => matches!(to, PreOpen | OpeningAuction | Continuous | Halted),
        PreOpen => matches!(to, OpeningAuction | Continuous | Closed | Halted),
        OpeningAuction => matches!(to, Continuous | Closed | Halted),
        Continuous => matches!(to, ClosingAuction | Closed | Halted),
        ClosingAuction => matches!(to, Closed | Halted),
        Halted => to != Halted,
    }
}

/// Whether an order is cancelled at the close.
type Over = fn(&Order) -> bool;

impl Model {
    pub(super) fn phase(&self, instrument: InstrumentId) -> Phase {
        self.instruments[&instrument.0].terms.phase
    }

    pub(super) fn set_phase(&mut self, c: &SetPhase) {
        let which: Vec<u32> = if { c.instrument } == InstrumentId::ALL {
            if c.phase == Phase::Closed {
                self.report_pending(&self.open_where(|_| true));
            }
            self.instruments.keys().copied().collect()
        } else if self.instruments.contains_key(&{ c.instrument }.0)
            && let Ok(named) = self.named_instruments(c.instrument)
        {
            named.iter().map(|id| id.0).collect()
        } else {
            return self.refuse(0x41, RejectReason::UnknownInstrument);
        };
        let was_all_halted = self.is_all_halted;
        if self.rules >= 11 && { c.instrument } == InstrumentId::ALL {
            let keeps = self.is_scheduled() || self.attached.get().value::<KeepHalts>().is_some();
            self.is_all_halted = c.phase == Phase::Halted || keeps && was_all_halted;
        }
        let has_changed = self.is_all_halted != was_all_halted;
        if !which.into_iter().fold(has_changed, |moved, id| self.move_instrument(InstrumentId(id), c) | moved)
        {
            self.refuse(0x41, RejectReason::PhaseNotReachable);
        }
        self.hold_or_release_results(c.act);
    }

    /// Whether the present command is a step of the calendar, under rules 6.
    pub(super) fn is_scheduled(&self) -> bool {
        self.rules >= 6 && self.sender.1.0 == 0 && self.sender.0 != wire::OPERATORS
    }

    fn move_instrument(&mut self, id: InstrumentId, c: &SetPhase) -> bool {
        use Phase::{Closed, ClosingAuction, Continuous, Halted, OpeningAuction, PreOpen};
        let (scheduled, is_timed) = (self.is_scheduled(), self.instrument_mut(id).prices.call.is_some());
        let is_kept = self.rules >= 7 && self.attached.get().value::<KeepHalts>().is_some();
        let (is_for_all, has_own_halt) =
            (self.rules >= 11 && { c.instrument } == InstrumentId::ALL, !self.halted_with_all.contains(&id));
        let is_kept = is_kept || is_for_all && has_own_halt && c.phase != Halted;
        let is_idle = self.rules >= 11
            && !scheduled
            && self.is_contract(id)
            && (self.listed(id).is_pending
                || self.state(id) == exchange_messages::contracts::ContractState::Ended);
        match (self.phase(id), c.phase) {
            (Halted, Halted) if !is_for_all && !has_own_halt => {
                self.halted_with_all.retain(|other| *other != id);
            }
            _ if self.markets[&id.0].is_delisted => return false,
            (Closed, Halted) if is_idle && !is_for_all => _ = self.announce_phase(id, Halted, c.act),
            (Halted, Continuous) if is_idle && !is_kept => _ = self.announce_phase(id, Closed, c.act),
            step if self.is_contract(id)
                && (scheduled || !matches!(step, (Continuous, Halted) | (Halted, Continuous))) =>
            {
                return false;
            }
            (Halted, to) if (scheduled || is_kept) && self.fault != Some(Fault::CalendarLiftsHalts) => {
                if to == Closed {
                    self.close(id);
                }
            }
            (PreOpen | OpeningAuction, Continuous) | (ClosingAuction, Closed) if scheduled => {
                if !is_timed {
                    self.end_call_soon(id, c.act);
                }
            }
            (PreOpen | OpeningAuction, ClosingAuction) if is_timed => self.change_phase(id, c.phase, c.act),
            (from, to) if reachable(from, to) => {
                self.change_phase(id, to, c.act);
                self.halted_with_all.extend((is_for_all && to == Halted).then_some(id));
            }
            _ => return false,
        }
        true
    }

    /// The terms with which a new instrument begins.
    pub(super) fn halt_with_all(&mut self, terms: InstrumentTerms) -> InstrumentTerms {
        if !self.is_all_halted || terms.phase == Phase::Halted {
            return terms;
        }
        self.halted_with_all.push(terms.instrument);
        InstrumentTerms { phase: Phase::Halted, ..terms }
    }

    /// Sets the phase, and returns the one before.
    pub(super) fn announce_phase(
        &mut self,
        instrument: InstrumentId,
        phase: Phase,
        act: OperatorAction,
    ) -> Phase {
        self.report_unfunded(instrument);
        self.halted_with_all.retain(|other| *other != instrument);
        let known = self.instruments.get_mut(&instrument.0).expect("looked up");
        let before = known.terms.phase;
        (known.terms.phase, known.prices.call) = (phase, None);
        self.announce(PhaseChanged { instrument, phase, before, reserved: [0; 2], act });
        before
    }

    pub(super) fn change_phase(&mut self, instrument: InstrumentId, phase: Phase, act: OperatorAction) {
        if matches!(phase, Phase::Continuous | Phase::Closed) {
            self.report_pending(&self.open_where(|o| o.ask.instrument == instrument));
        }
        let before = self.announce_phase(instrument, phase, act);
        if phase == Phase::Halted {
            self.pull_halted(instrument);
        }
        let at_the_close =
            move |o: &Order| o.ask.instrument == instrument && o.ask.tif == TimeInForce::AtTheClose;
        match phase {
            Phase::Continuous => {
                self.uncross(instrument);
                let here =
                    self.open_where(|o| o.ask.instrument == instrument && o.ladder == LadderKind::Book);
                for id in here {
                    let ask = self.orders[self.find(id)].ask;
                    if ask.tif == TimeInForce::AtTheOpen {
                        self.cancel_resting(id, CancelReason::AuctionRemainder, ClOrdId::default());
                    } else if !ask.has_limit() {
                        self.cancel_resting(id, CancelReason::NoLiquidity, ClOrdId::default());
                    }
                }
                let last = self.instruments[&instrument.0].last;
                if last != 0 {
                    self.trail(instrument, last, true, false);
                    self.trigger_stops(instrument, &mut Some((last, last)));
                }
            }
            Phase::ClosingAuction => {
                let mut waiting: Vec<(u64, u64)> = self
                    .orders
                    .iter()
                    .filter(|o| o.ask.instrument == instrument && o.ladder == LadderKind::AtClose)
                    .map(|o| (o.rank, o.id))
                    .collect();
                waiting.sort_unstable();
                for (_, id) in waiting {
                    let at = self.find(id);
                    let order = self.orders.remove(at);
                    self.join_book(order);
                }
            }
            Phase::Halted if before == Phase::ClosingAuction => {
                if self.fault == Some(Fault::HaltedCloseOrdersStay) {
                    return;
                }
                for id in self.open_where(|o| at_the_close(o) && o.ladder == LadderKind::Book) {
                    let rank = self.rank();
                    let at = self.find(id);
                    self.orders[at].ladder = LadderKind::AtClose;
                    self.orders[at].rank = rank;
                }
            }
            Phase::Closed => {
                if before == Phase::ClosingAuction {
                    self.uncross(instrument);
                }
                self.close(instrument);
            }
            Phase::Halted | Phase::PreOpen | Phase::OpeningAuction => {}
        }
    }

    /// §1, 7.
    pub(super) fn close(&mut self, instrument: InstrumentId) {
        let over: [(CancelReason, Over); 3] = [
            (CancelReason::AuctionRemainder, |o| {
                matches!(o.ask.tif, TimeInForce::AtTheOpen | TimeInForce::AtTheClose)
            }),
            (CancelReason::Expired, |o| o.ask.tif == TimeInForce::Day || o.ask.is_immediate()),
            (CancelReason::NoLiquidity, |o| o.ladder == LadderKind::Book && !o.ask.has_limit()),
        ];
        for (reason, is_over) in over {
            for id in self.open_where(|o| o.ask.instrument == instrument && is_over(o)) {
                self.cancel_resting(id, reason, ClOrdId::default());
            }
        }
    }

    /// The orders of one side as the auction sees them, in matching order: market orders go as far as the protection price of now, and
    /// as far as any limit of their side.
    fn auction_side(&self, instrument: InstrumentId, side: Side) -> Vec<Order> {
        let book = self.book(instrument, side);
        let unpriced = self.unpriced(instrument, side).into_iter().map(|o| {
            let protected =
                Order { limit: self.worst_price(&Ask { kind: OrderType::Market, ..o.ask }), ..*o };
            let further = book.first().filter(|best| !protected.accepts(best.limit));
            Order { limit: further.map_or(protected.limit, |best| best.limit), ..*o }
        });
        unpriced.chain(book.iter().map(|o| **o)).collect()
    }

    /// §5: the price and the volume. `None` if nothing can be executed.
    pub(super) fn auction_price(&self, instrument: InstrumentId) -> Option<(i64, u128)> {
        let (bids, offers) =
            (self.auction_side(instrument, Side::Buy), self.auction_side(instrument, Side::Sell));
        let names_a_price =
            |o: &&Order| self.rules < 6 || o.ask.has_limit() || self.fault == Some(Fault::ProtectionIsALimit);
        let mut prices: Vec<i64> =
            bids.iter().chain(&offers).filter(names_a_price).map(|o| o.limit).collect();
        let known = &self.instruments[&instrument.0];
        let (reference, tick) = (known.reference, { known.terms.tick }.0);
        if self.rules >= 6 && reference != 0 {
            prices.push((reference / tick).max(1) * tick);
        }
        prices.sort_unstable();
        prices.dedup();
        // Price, executed, surplus of bids (below zero: of offers).
        let mut found: Vec<(i64, u128, i128)> = prices
            .into_iter()
            .map(|price| {
                let sum = |orders: &[Order]| -> u128 {
                    orders.iter().filter(|o| o.accepts(price)).map(|o| u128::from(o.leaves())).sum()
                };
                let (bid, offered) = (sum(&bids), sum(&offers));
                (price, bid.min(offered), bid as i128 - offered as i128)
            })
            .collect();
        let most = found.iter().map(|f| f.1).max().filter(|most| *most > 0)?;
        found.retain(|f| f.1 == most);
        let least = found.iter().map(|f| f.2.abs()).min()?;
        found.retain(|f| f.2.abs() == least);
        let last_bid = found.iter().filter(|f| f.2 > 0).map(|f| f.0).max();
        let first_offer = found.iter().filter(|f| f.2 < 0).map(|f| f.0).min();
        if let Some(pair) = last_bid.zip(first_offer).filter(|_| self.rules >= 6) {
            found.retain(|f| f.0 == pair.0 || f.0 == pair.1);
        }
        let (lowest, highest) = (found.first()?.0, found.last()?.0);
        let price = if self.fault == Some(Fault::AuctionAtLowestPrice) {
            lowest
        } else if found.iter().all(|f| f.2 > 0) {
            highest
        } else if found.iter().all(|f| f.2 < 0) || reference == 0 {
            lowest
        } else {
            // Of two equally near ones the higher.
            found.iter().map(|f| f.0).min_by_key(|p| ((p - reference).abs(), -p))?
        };
        Some((price, most))
    }

    /// §5: this exchange without the market buys that cannot pay the auction's price, and those. Their money counts as still withheld.
    pub(super) fn without_unfunded(&self, instrument: InstrumentId) -> (Self, Vec<Order>) {
        let (mut rest, mut unfunded) = (self.clone(), Vec::<Order>::new());
        while let Some((price, _)) =
            rest.auction_price(instrument).filter(|_| self.has_paying_buys(instrument))
        {
            let (before, mut paid) = (unfunded.len(), Vec::<(u32, i128)>::new());
            for order in rest.unpriced(instrument, Side::Buy).into_iter().filter(|o| o.funded_at < price) {
                let more =
                    self.required_funds(&Order { funded_at: price, ..*order }) - self.required_funds(order);
                let earlier: i128 =
                    paid.iter().filter(|(by, _)| *by == order.account).map(|(_, paid)| paid).sum();
                if earlier + more <= self.available(order) {
                    paid.push((order.account, more));
                } else {
                    unfunded.push(*order);
                }
            }
            rest.orders.retain(|order| unfunded.iter().all(|other| other.id != order.id));
            if unfunded.len() == before {
                break;
            }
        }
        unfunded.sort_by_key(|order| order.id);
        (rest, unfunded)
    }

    fn has_paying_buys(&self, instrument: InstrumentId) -> bool {
        self.rules >= 7
            && self.checks(instrument) == Checks::Funds
            && !self.unpriced(instrument, Side::Buy).is_empty()
    }

    fn unfunded_buys(&self, instrument: InstrumentId) -> Vec<Order> {
        // Copying the exchange is slow.
        if self.has_paying_buys(instrument) { self.without_unfunded(instrument).1 } else { Vec::new() }
    }

    pub(super) fn report_unfunded(&mut self, instrument: InstrumentId) {
        let orders =
            if self.phase(instrument).is_call() { self.unfunded_buys(instrument) } else { Vec::new() };
        let qty = orders.iter().map(Order::leaves).sum();
        if self.unfunded.insert(instrument.0, qty).unwrap_or(0) != qty {
            let known = self.instruments.get_mut(&instrument.0).expect("it has market buys, or had");
            known.terms.bands.reference = Price(known.reference);
            let bands = known.terms.bands;
            let act = by_the_exchange("market buys that cannot pay");
            self.announce(BandsChanged { instrument, reserved: [0; 4], bands, act });
        }
    }

    pub(super) fn report_unfunded_of_events(&mut self) {
        let named = self.out.iter().filter_map(|event| match event.body {
            OwnedEvent::Accepted(body) => Some(body.order.terms.instrument),
            OwnedEvent::Replaced(body) => Some(body.order.terms.instrument),
            OwnedEvent::Cancelled(body) => Some(body.order.terms.instrument),
            OwnedEvent::Restated(body) => Some(body.order.terms.instrument),
            OwnedEvent::PhaseChanged(body) => Some(body.instrument),
            OwnedEvent::BandsChanged(body) => Some(body.instrument),
            _ => None,
        });
        named.collect::<BTreeSet<_>>().into_iter().for_each(|instrument| self.report_unfunded(instrument));
    }

    fn uncross(&mut self, instrument: InstrumentId) {
        for order in self.unfunded_buys(instrument) {
            self.cancel_resting(order.id, CancelReason::NoLiquidity, ClOrdId::default());
        }
        let Some((price, most)) = self.auction_price(instrument) else { return };
        if self.fund_market_buys(instrument, price) {
            return self.uncross(instrument);
        }
        let qty = Qty(u64::try_from(most).expect("orders are few"));
        self.announce(AuctionUncrossed { instrument, reserved: [0; 4], price: Price(price), qty });
        let ids = |side: Side| -> Vec<u64> {
            self.auction_side(instrument, side).iter().filter(|o| o.accepts(price)).map(|o| o.id).collect()
        };
        let (mut bids, mut offers) = (ids(Side::Buy), ids(Side::Sell));
        while let (Some(bid), Some(offer)) = (bids.first().copied(), offers.first().copied()) {
            let at = self.find(bid);
            let mut buyer = self.orders.remove(at);
            let at = self.find(offer);
            let mut seller = self.orders.remove(at);
            let qty = buyer.leaves().min(seller.leaves());
            self.trade(&mut buyer, &mut seller, [Liquidity::Auction; 2], price, qty);
            for (mut order, list) in [(buyer, &mut bids), (seller, &mut offers)] {
                if order.leaves() == 0 {
                    list.remove(0);
                } else {
                    if self.fault != Some(Fault::AuctionIcebergNotReplenished) || order.shown == 0 {
                        order.show();
                    }
                    order.shown = order.shown.min(order.leaves());
                    self.orders.push(order);
                }
            }
        }
    }
}
