//! What orders in contracts add to the usual checks and to matching.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use crate::orders::checks;
use crate::orders::echoes::EchoId;
use crate::orders::market_orders::Taker;
use crate::orders::matching::Match;
use crate::orders::new_order::Admission;
use crate::orders::stop_conditions::StopCondition;
use crate::orders::{LadderKind, Order};
use book::Slot;
use exchange_messages::contracts::{Contract, MAX_POSITION, PositionShrank, ReduceOnly};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{OrderType, Side, Terms, TimeInForce};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, ExchangeRules, InstrumentId, Money, OrderId, Price, Qty,
};
use ledger::{
    Exposure, FIRST_ACCOUNT, HoldingId, PositionKey, REDUCE_ONLY, RiskRequest, notional_value, signed,
};
use std::collections::BTreeMap;
use wire::{Attachments, Rules, SessionId};

/// The reduce-only orders in the books, by position and age. Derived from the orders.
pub(crate) type ReduceOnlyOrders = BTreeMap<(PositionKey, OrderId), Slot>;

/// Whether an order in this instrument can have these attachments.
pub(crate) fn supports(instrument: InstrumentId, attachments: Attachments<'_>, rules: Rules) -> bool {
    if instrument.is_contract() {
        let allows_amount = rules.values_contract_orders_by_cost() && !ReduceOnly::is_in(attachments);
        (allows_amount || attachments.get(AttachmentKind::Amount).is_none())
            && StopCondition::of(attachments).is_none()
    } else {
        !ReduceOnly::is_in(attachments)
    }
}

impl Order {
    pub(crate) fn is_reduce_only(&self) -> bool {
        self.instrument().is_contract() && self.funded_at == REDUCE_ONLY
    }

    pub(crate) fn position_key(&self) -> PositionKey {
        (self.instrument(), self.view.account)
    }
}

impl Exchange {
    /// Checks that contracts support the order's type and instructions, and returns the order's contract. Fill-or-
    /// kill orders, minimum quantities and auctions are unsupported because they compute the available liquidity in
    /// advance. In a contract that figure is unreliable, since any fill can cancel resting reduce-only orders.
    #[inline(never)]
    pub(crate) fn check_contract_terms(&self, terms: &Terms) -> Result<Contract, RejectReason> {
        use TimeInForce::{Day, GoodTillCancel, GoodTillDate, ImmediateOrCancel};
        let contract =
            self.ledger.accounts.contracts().get(terms.instrument).ok_or(RejectReason::UnknownInstrument)?;
        let is_supported = matches!(terms.order_type, OrderType::Limit | OrderType::Market)
            && matches!(terms.time_in_force, Day | GoodTillCancel | GoodTillDate | ImmediateOrCancel)
            && (terms.display, terms.min_qty) == (Qty(0), Qty(0));
        if !is_supported {
            Err(RejectReason::UnsupportedOrder)
        } else if { terms.price } >= { contract.cap } {
            Err(RejectReason::PriceTooLarge)
        } else {
            Ok(contract)
        }
    }

    /// Does for an order in a contract what [`Exchange::check_terms`] does for others.
    #[inline(never)]
    pub(crate) fn check_contract_order(
        &self,
        instrument: &Instrument,
        session: SessionId,
        number: AccountId,
        terms: &Terms,
        context: &CommandContext<'_>,
    ) -> Result<Admission, RejectReason> {
        let contract = self.check_contract_terms(terms)?;
        checks::check_against_instrument(instrument, terms, context.timestamp, || {
            self.check_further_terms(terms, None)
        })?;
        let (market, participant, side, qty) =
            (instrument.market, self.sessions.participant(session), terms.side, terms.qty);
        let rests = !(checks::is_immediate(terms) || checks::is_unpriced(terms));
        if rests {
            self.check_share(session, participant)?;
        }
        let found = self.check_capacity(&market, number, participant, rests)?;
        let account = self
            .ledger
            .accounts
            .account(number)
            .copied()
            .or_else(|| self.ledger.opened_trader(number, &market));
        self.check_account(market.checks, account.as_ref(), participant)?;
        let account = account.ok_or(RejectReason::UnknownAccount)?;

        let (fees, worst) = (self.fees_for(&market, participant), self.worst_price_in(instrument, terms));
        let price = if checks::is_unpriced(terms) {
            let taker = Taker { terms, limit: worst, participant, fees, qty };
            Some(self.offered(&taker, None, &market, context).last).filter(|last| *last != Price(0))
        } else {
            Some(worst)
        };
        let value = price.map_or(0, |price| notional_value(&market, contract.margin(side, price), qty));
        let mut request = RiskRequest { side, qty, value, open: qty, before: None };
        let least = if price.is_some() { i128::MAX } else { 0 };
        self.check_cost(
            &market,
            (number, found),
            ReduceOnly::is_in(context.attachments),
            least,
            &mut request,
        )?;
        self.check_permission(&market, number, &account, found, &request)?;
        self.check_risk_limits(&market, number, &account, found, &request)?;

        let funded_at =
            if ReduceOnly::is_in(context.attachments) { REDUCE_ONLY } else { price.unwrap_or(contract.cap) };
        let (holding, limit) = (found.unwrap_or(HoldingId::NONE), price.unwrap_or(worst));
        self.check_contract_funds(
            &market,
            number,
            Exposure { holding, side, limit: funded_at, fees },
            &request,
            0,
        )?;
        if number >= FIRST_ACCOUNT {
            self.ledger.check_balance_places(number, &market)?;
        }
        if self.would_match(terms, limit, &market) {
            return Err(RejectReason::WouldTake);
        }
        Ok(Admission {
            market,
            limit,
            funded_at,
            ladder: LadderKind::Book,
            participant,
            holding,
            fees,
            money: 0,
        })
    }

    /// The worst price at which an order may trade, in any instrument.
    pub(crate) fn worst_price_in(&self, instrument: &Instrument, terms: &Terms) -> Price {
        let worst = checks::worst_price(instrument, terms);
        match self.ledger.accounts.contracts().get(terms.instrument) {
            Some(contract)
                if checks::is_unpriced(terms) && self.rules.bounds_market_orders_in_contracts() =>
            {
                let best = self.best_price(&instrument.market, terms.side.opposite());
                contract.bound_market_order(
                    terms.side,
                    worst,
                    &instrument.terms.bands,
                    instrument.reference,
                    best,
                )
            }
            _ => worst,
        }
    }

    /// What one unit of an order costs at this price, in any instrument.
    pub(crate) fn unit_cost(&self, id: InstrumentId, side: Side, price: Price) -> Price {
        let contract = id.is_contract().then(|| self.ledger.accounts.contracts().get(id)).flatten();
        contract.map_or(price, |contract| contract.margin(side, price))
    }

    /// Checks an order's cost against the minimum value, or against `least` if that is lower. An order that only closes a
    /// position costs nothing, so it passes, and its value is set to 0 for the risk limits.
    pub(crate) fn check_cost(
        &self,
        market: &MatchingTerms,
        (account, holding): (AccountId, Option<HoldingId>),
        is_reduce_only: bool,
        least: i128,
        request: &mut RiskRequest,
    ) -> Result<(), RejectReason> {
        if !self.rules.values_contract_orders_by_cost() {
            return Ok(());
        }
        let minimum = market.has_further_checks.then(|| self.instruments.markets[&market.id].minimum_value.0);
        if is_reduce_only
            || checks::only_closes(&self.ledger.accounts.checked_holding(market, account, holding), request)
        {
            request.value = 0;
        } else if minimum.is_some_and(|minimum| request.value < minimum.min(least)) {
            return Err(RejectReason::OrderValueLimit);
        }
        Ok(())
    }

    /// Checks that the position stays in range, and that the account's money covers the order, or its position does if the
    /// order is reduce-only. `held` is what the order has reserved so far.
    #[inline(never)]
    pub(crate) fn check_contract_funds(
        &self,
        market: &MatchingTerms,
        account: AccountId,
        order: Exposure,
        request: &RiskRequest,
        held: i128,
    ) -> Result<(), RejectReason> {
        let holding = self.ledger.accounts.checked_holding(
            market,
            account,
            Some(order.holding).filter(|id| *id != HoldingId::NONE),
        );
        let largest = exchange_messages::terms::RiskLimits { position: MAX_POSITION, ..Default::default() };
        checks::check_risk_limits(&largest, &holding, request)?;
        let contracts = self.ledger.accounts.contracts();
        if order.limit != REDUCE_ONLY {
            let more = contracts.reservation(market, order, request.open) - held;
            return self.ledger.accounts.check_money(market.currency, account, more);
        }
        let more = signed(order.side, request.open) - signed(order.side, request.before.unwrap_or_default());
        let opposes = signed(order.side, Qty(1)) == -holding.position.signum();
        if opposes && contracts.covers_reducing((market.id, account), more) {
            Ok(())
        } else {
            Err(RejectReason::InsufficientShares)
        }
    }

    /// Moves the money of one side of a trade. `order` is already filled. Returns the fee, and the attachments for the
    /// report, which the caller must release.
    #[inline(never)]
    pub(crate) fn fill_contract_order(
        &mut self,
        order: &Order,
        matched: &Match,
        rate: i32,
        market: &MatchingTerms,
    ) -> (Money, EchoId) {
        let (account, left) = (order.view.account, order.leaves());
        self.ledger.accounts.change_contract_order(
            market,
            account,
            order.exposure(),
            Qty(left.0 + matched.qty.0),
            left,
        );
        let fill = (order.side(), matched.price, matched.qty);
        let (fee, change) = self.ledger.accounts.fill_position(market, (account, order.session), fill, rate);
        (fee, self.echoes.with_value(order.echo, &change))
    }

    /// Cancels an account's newest reduce-only orders until their total no longer exceeds its position. The matcher
    /// calls this after each trade, and may keep using both orders of that trade: filling a reduce-only order lowers
    /// the total and the position equally, so neither order is ever cancelled here.
    #[inline(never)]
    pub(crate) fn trim_reduce_only(&mut self, key: PositionKey, context: &mut CommandContext<'_>) {
        while !self.ledger.accounts.contracts().covers_reducing(key, 0)
            && let Some((_, &slot)) =
                self.reduce_only.range((key, OrderId(0))..=(key, OrderId(u64::MAX))).next_back()
        {
            if !self.pending_cancels.has(slot) {
                self.attach_to_order(slot, &PositionShrank(1));
            }
            self.cancel_resting(slot, PositionShrank::REASON, ClOrdId::default(), context);
        }
    }

    /// Must be called before an order leaves the order store.
    #[inline(never)]
    pub(crate) fn unindex_reduce_only(&mut self, slot: Slot) {
        let order = self.orders.record(slot);
        if order.instrument().is_contract() {
            self.reduce_only.remove(&((order.instrument(), order.account), order.id()));
        }
    }
}
