//! Cancel and replace requests for a single order.
//!
//! Since rules version 2, a request may refer to the order by any ClOrdID that it has had, so a cancel that
//! races with a replace still finds it. All checks run before any change, so a rejection leaves the order
//! intact. A replace keeps time priority only if it lowers the quantity at the same price and display
//! quantity (for a waiting stop, at the same stop price). Otherwise the order is re-entered and may match.

use crate::contracts;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::age;
use crate::orders::checks;
use crate::orders::cl_ord_ids::{ClOrdIdKey, ClOrdIdRef, ClOrdIdState, ClosedOrder};
use crate::orders::echoes::{EchoId, StringSource};
use crate::orders::eviction::{ClOrdIdUse, KnownOrder};
use crate::orders::market_orders::{Taker, Valuation};
use crate::orders::new_order::Arrival;
use crate::orders::stop_conditions::{StopCondition, keep_unnamed};
use crate::orders::{Addressee, LadderKind, Order, QuoteKey};
use book::Slot;
use collections::{Expiry, Timer};
use exchange_messages::attachment::{NamedOrder, TooOld};
use exchange_messages::command::{CancelOrder, ReplaceOrder};
use exchange_messages::contracts::ReduceOnly;
use exchange_messages::event::{
    CancelReason, CancelRejected, OrderStatus, RejectReason, Replaced, ResponseTo,
};
use exchange_messages::extension::{Extended, GatewayRefusal};
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{Phase, Side, Terms, TimeInForce};
use exchange_messages::{ClOrdId, ExchangeRules, InstrumentId, OrderId, Price, Qty, RefusalText};
use ledger::{Accounts, Exposure, FIRST_ACCOUNT, Market, RiskRequest, notional_value, required_funds};
use wire::{Nanos, SessionId};

/// The order that a cancel or replace request refers to.
struct Target {
    order: OrderId,
    status: OrderStatus,
    slot: Result<Slot, RejectReason>,
    /// The order's current ClOrdID. Set only since rules version 2.
    cl_ord_id: Option<ClOrdId>,
}

impl Target {
    fn unknown(reason: RejectReason) -> Self {
        Self { order: OrderId(0), status: OrderStatus::Rejected, slot: Err(reason), cl_ord_id: None }
    }
}

/// The fields of a cancel or replace request that its rejection repeats.
struct RejectedRequest {
    response_to: ResponseTo,
    instrument: InstrumentId,
    /// The request's own ClOrdID.
    request: ClOrdId,
    orig_cl_ord_id: ClOrdId,
}

/// The new values that a validated replace gives an order.
struct Replacement {
    terms: Terms,
    limit: Price,
    funded_at: Price,
    leaves: Qty,
    keeps_priority: bool,
    condition: StopCondition,
}

impl Exchange {
    /// Cancels the order, or rejects the request. `invalid` is set if the gateway already found the request
    /// invalid.
    #[inline(never)]
    pub(crate) fn cancel_order(
        &mut self,
        command: &CancelOrder,
        invalid: Option<&GatewayRefusal>,
        context: &mut CommandContext<'_>,
    ) {
        let (session, request) = (command.session, command.cl_ord_id);
        let key = self.cl_ord_ids.key(session, request);
        self.cl_ord_ids.prefetch(key.hash());
        let target = self.find_target(
            (session, command.instrument, command.side),
            command.client_seq,
            command.orig_cl_ord_id,
            context,
        );
        let found = match invalid {
            Some(invalid) => Err(invalid.reason),
            None => self.check_target(&target, &key, command.instrument, command.side, context).or_else(
                |reason| {
                    // `IdUnchecked` means that the cancel's own ClOrdID may have been used and then evicted.
                    // Proceed anyway: a duplicate cancel is harmless, because it finds the order already
                    // cancelled.
                    let unchecked = reason == RejectReason::IdUnchecked;
                    if unchecked {
                        self.check_order(&target, command.instrument, command.side)
                    } else {
                        Err(reason)
                    }
                },
            ),
        };
        match found {
            Ok(slot) => {
                let id = self.orders.record(slot).cl_ord_id_ref;
                self.cl_ord_ids.insert(&key, target.order, ClOrdIdState::Redirect(id), context.seq);
                if request.is_hashed() {
                    // The `Cancelled` event also contains the request's ClOrdID, so attach its full string.
                    let order = self.orders.record_mut(slot);
                    let echo = self.echoes.with_strings(
                        order.echo,
                        [request],
                        StringSource::Command(context.attachments),
                    );
                    self.echoes.release(std::mem::replace(&mut order.echo, echo));
                }
                self.cancel_resting(slot, CancelReason::Requested, request, context);
            }
            Err(reason) => {
                let rejected = RejectedRequest {
                    response_to: ResponseTo::Cancel,
                    instrument: command.instrument,
                    request,
                    orig_cl_ord_id: command.orig_cl_ord_id,
                };
                let text = invalid.map(|invalid| invalid.text);
                self.reject_request(session, &target, &rejected, reason, text, context);
            }
        }
    }

    /// Replaces the order, which may then match, or rejects the request. `invalid` is set if the gateway
    /// already found the request invalid.
    #[inline(never)]
    pub(crate) fn replace_order(
        &mut self,
        command: &ReplaceOrder,
        invalid: Option<&GatewayRefusal>,
        context: &mut CommandContext<'_>,
    ) {
        let (session, request, orig_cl_ord_id) = (command.session, command.cl_ord_id, command.orig_cl_ord_id);
        let instrument = { command.terms }.instrument;
        let key = self.cl_ord_ids.key(session, request);
        self.cl_ord_ids.prefetch(key.hash());
        let target = self.find_target(
            (session, instrument, command.terms.side),
            command.client_seq,
            orig_cl_ord_id,
            context,
        );
        let found = match invalid {
            Some(invalid) => Err(invalid.reason),
            None => {
                let side = { command.terms }.side;
                self.check_target(&target, &key, instrument, side, context).and_then(|slot| {
                    if !self.pending_cancels.is_empty() {
                        self.report_crossed_by_replace(slot, &command.terms, context)?;
                    }
                    let change = self.check_replacement(slot, &command.terms, context)?;
                    if context.is_too_old && self.adds_risk(slot, &change, context) {
                        return Err(TooOld::REASON);
                    }
                    Ok((slot, change))
                })
            }
        };
        let (slot, change) = match found {
            Ok(found) => found,
            Err(reason) => {
                let rejected =
                    RejectedRequest { response_to: ResponseTo::Replace, instrument, request, orig_cl_ord_id };
                let text = invalid.map(|invalid| invalid.text);
                return self.reject_request(session, &target, &rejected, reason, text, context);
            }
        };
        let market = self.instruments.existing(instrument).market;
        let order = self.orders.order(slot);
        // Report the order's current ClOrdID as OrigClOrdID, even if the client used an earlier one.
        let (old, orig_cl_ord_id, order_echo) = (order.cl_ord_id_ref, order.view.cl_ord_id, order.echo);
        let id = self.cl_ord_ids.insert(&key, target.order, ClOrdIdState::Open(slot), context.seq);
        self.cl_ord_ids.set_state(old, ClOrdIdState::Redirect(id));
        // A replace restates the whole order, so its attachments supersede the old ones.
        let mut echo = self.request_attachments(orig_cl_ord_id, order_echo, context);
        if !change.condition.is_none() {
            echo = self.echo_with(echo, change.condition);
        } else if order.is_reduce_only() {
            echo = self.echoes.replace_value(echo, &ReduceOnly(1));
        }
        self.echoes.release(std::mem::replace(&mut self.orders.record_mut(slot).echo, echo));
        let (addressee, subject) = (Addressee { session, echo }, self.orders.order(slot).subject());
        if change.leaves == Qty(0) {
            let mut order = self.remove_order(slot);
            self.ledger.accounts.close_order(&market, order.exposure(), order.leaves());
            order.set_cl_ord_id(id, request);
            order.apply_replacement(&change);
            order.view.status = OrderStatus::Filled;
            self.cl_ord_ids.close(id, OrderStatus::Filled, &order.view);
            self.report_change(
                context,
                addressee,
                subject,
                &Replaced { order: order.view, orig_cl_ord_id, reserved: [0; 4] },
            );
            self.echoes.release(echo);
        } else if change.keeps_priority {
            let order = self.orders.order(slot);
            let (was, before) = (order.exposure(), order.leaves());
            let timed = { order.terms().expire } != { change.terms.expire };
            let order = self.orders.change(slot, |order| {
                order.set_cl_ord_id(id, request);
                order.apply_replacement(&change);
                order.clone()
            });
            let (is, view, ladder) = (order.exposure(), order.view, order.ladder);
            let display_qty = order.display_qty();
            self.orders.reduce(slot, Qty(before.0 - change.leaves.0));
            if ladder == LadderKind::Stop {
                // Update the quantity that a waiting stop will display when it enters the book. An order
                // already in the book keeps its displayed part.
                self.orders.show(slot, display_qty);
            }
            if timed {
                self.reschedule_expiry(slot);
            }
            if !change.condition.is_none() {
                self.unindex_condition(slot);
                self.index_condition(slot);
            }
            self.ledger.accounts.change_open_qty(&market, was, before, Qty(0));
            self.ledger.accounts.change_open_qty(&market, is, Qty(0), change.leaves);
            self.report_change(
                context,
                addressee,
                subject,
                &Replaced { order: view, orig_cl_ord_id, reserved: [0; 4] },
            );
        } else {
            let mut order = self.remove_order(slot);
            self.ledger.accounts.change_open_qty(&market, order.exposure(), order.leaves(), Qty(0));
            order.set_cl_ord_id(id, request);
            order.apply_replacement(&change);
            self.ledger.accounts.change_open_qty(&market, order.exposure(), Qty(0), order.leaves());
            self.report_change(
                context,
                addressee,
                subject,
                &Replaced { order: order.view, orig_cl_ord_id, reserved: [0; 4] },
            );
            self.route_order(&mut order, &market, Arrival::Replaced, context);
        }
    }

    /// Reports the pending orders that the replaced order would meet, unless the replace is invalid anyway.
    #[cold]
    fn report_crossed_by_replace(
        &mut self,
        slot: Slot,
        terms: &Terms,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        if self.rules.validates_before_reporting()
            && let Err(reason) = self.check_replacement(slot, terms, context)
            && reason != RejectReason::WouldTake
        {
            return Err(reason);
        }
        let Order { ladder, participant, .. } = self.orders.order(slot);
        if ladder == LadderKind::Book {
            self.report_crossed(terms, |_| participant, context);
        }
        Ok(())
    }

    /// Whether the order stays open, and the replace has riskier terms or sets a stop condition.
    #[cold]
    fn adds_risk(&self, slot: Slot, change: &Replacement, context: &CommandContext<'_>) -> bool {
        change.leaves > Qty(0)
            && (age::adds_risk(self.orders.order(slot).terms(), &change.terms)
                || !StopCondition::of(context.attachments).is_none())
    }

    /// Stores the attachments that the response to a cancel or replace must echo. If the order's current
    /// ClOrdID is too long for its field, its full string is added from the order's own attachments, because
    /// the request may have identified the order by another id.
    fn request_attachments(
        &mut self,
        current: ClOrdId,
        order: EchoId,
        context: &CommandContext<'_>,
    ) -> EchoId {
        let own = self.echoes.insert(context.attachments);
        let all = self.echoes.with_strings(own, [current], StringSource::Order(order));
        self.echoes.release(own);
        all
    }

    /// Finds the order that a cancel or replace refers to, among the orders of the requesting session. If a mass
    /// cancel has marked the order, its cancellation is reported now, and the request comes too late.
    #[inline(always)]
    fn find_target(
        &mut self,
        described @ (session, ..): QuoteKey,
        client_seq: u32,
        orig: ClOrdId,
        context: &mut CommandContext<'_>,
    ) -> Target {
        let is_owner = self.sessions.accept_message(session, context.sender, client_seq);
        let target = if self.rules.former_ids_find_the_order() {
            let used = match self.cl_ord_ids.find_probable(self.probably_named(context.seq), session, &orig) {
                Some(id) => self.use_of(id),
                None => self.look_up(&self.cl_ord_ids.key(session, orig), context.original_id()),
            };
            match used {
                ClOrdIdUse::Order(order) => self.target(order),
                ClOrdIdUse::Ended(order) => Target { order, ..Target::unknown(RejectReason::TooLate) },
                ClOrdIdUse::Unused => Target::unknown(RejectReason::UnknownOrder),
                ClOrdIdUse::Unchecked => Target::unknown(RejectReason::IdUnchecked),
            }
        } else if is_owner {
            self.current_target(&self.cl_ord_ids.key(session, orig))
        } else {
            Target::unknown(RejectReason::NotLoggedOn)
        };
        let target = match context.attachments.value().map(|NamedOrder(order)| order) {
            Some(order) if order.is_quote() && self.rules.finds_quotes_by_entry() => {
                let quote = self.session_orders.quote(described);
                let quote = self.quote_target(quote.filter(|slot| self.orders.record(*slot).id() == order));
                quote.unwrap_or_else(|| self.numbered_target(session, orig, target, order))
            }
            Some(order) => self.numbered_target(session, orig, target, order),
            None if target.order == OrderId(0) => {
                self.quote_target(self.find_quote(described, orig)).unwrap_or(target)
            }
            None => target,
        };
        let slot = if is_owner { target.slot } else { Err(RejectReason::NotLoggedOn) };
        match slot {
            Ok(slot) if self.pending_cancels.has(slot) => {
                self.report_pending(slot, context);
                Target { slot: Err(RejectReason::TooLate), status: OrderStatus::Cancelled, ..target }
            }
            slot => Target { slot, ..target },
        }
    }

    /// Builds the target for a quote. `cl_ord_id` is unset so that a rejection echoes the id from the
    /// request: a quote's internal ClOrdID means nothing to the client.
    fn quote_target(&self, quote: Option<Slot>) -> Option<Target> {
        quote.map(|slot| Target { cl_ord_id: None, ..self.target(KnownOrder::Open(slot)) })
    }

    /// Resolves a request that also carries an OrderID. OrderID and OrigClOrdID must refer to the same order,
    /// unless OrigClOrdID is the conventional placeholder `NONE`.
    #[inline(never)]
    fn numbered_target(&self, session: SessionId, orig: ClOrdId, named: Target, order: OrderId) -> Target {
        if named.order == OrderId(0) && orig.as_bytes() == b"NONE" {
            let found = self
                .session_orders
                .of(session, &self.orders)
                .find(|slot| self.orders.record(*slot).id() == order);
            found.map_or(named, |slot| self.target(KnownOrder::Open(slot)))
        } else if named.order == OrderId(0) || named.order == order {
            named
        } else {
            Target { slot: Err(RejectReason::OrderMismatch), ..named }
        }
    }

    #[inline(always)]
    fn target(&self, order: KnownOrder) -> Target {
        match order {
            KnownOrder::Open(slot) => {
                self.orders.prefetch(slot);
                let view = &self.orders.order(slot).view;
                let cl_ord_id = Some(view.cl_ord_id);
                Target { order: view.order, status: view.status, slot: Ok(slot), cl_ord_id }
            }
            KnownOrder::Closed(id) => {
                let used = self.cl_ord_ids.get(id);
                let ClOrdIdState::Closed(ClosedOrder { status, .. }) = used.state else {
                    unreachable!("the ClOrdID of a closed order says how it ended")
                };
                let (slot, cl_ord_id) = (Err(RejectReason::TooLate), Some(used.cl_ord_id()));
                Target { order: used.order, status, slot, cl_ord_id }
            }
        }
    }

    /// Finds an order under rules version 1, where only its current ClOrdID identifies it.
    fn current_target(&self, key: &ClOrdIdKey) -> Target {
        let order = self.cl_ord_ids.find(key).and_then(|id| match self.cl_ord_ids.get(id).state {
            ClOrdIdState::Open(slot) => Some(KnownOrder::Open(slot)),
            ClOrdIdState::Closed(_) => Some(KnownOrder::Closed(id)),
            ClOrdIdState::Redirect(_) => None,
        });
        match order {
            Some(order) => Target { cl_ord_id: None, ..self.target(order) },
            None => Target::unknown(RejectReason::UnknownOrder),
        }
    }

    /// Runs the checks common to cancel and replace, in this order: session, ClOrdID, order state, instrument
    /// and side.
    #[inline(always)]
    fn check_target(
        &mut self,
        target: &Target,
        request: &ClOrdIdKey,
        instrument: InstrumentId,
        side: Side,
        context: &CommandContext<'_>,
    ) -> Result<Slot, RejectReason> {
        if target.slot == Err(RejectReason::NotLoggedOn) {
            return target.slot;
        }
        if self.is_unused_id(request, context.own_id()) {
            return self.check_order(target, instrument, side);
        }
        match self.look_up(request, context.own_id()) {
            ClOrdIdUse::Unused => self.check_order(target, instrument, side),
            ClOrdIdUse::Unchecked => Err(RejectReason::IdUnchecked),
            ClOrdIdUse::Order(_) | ClOrdIdUse::Ended(_) => Err(RejectReason::DuplicateClOrdId),
        }
    }

    /// Checks that the order is open and that its instrument and side match the request.
    #[inline(always)]
    fn check_order(
        &self,
        target: &Target,
        instrument: InstrumentId,
        side: Side,
    ) -> Result<Slot, RejectReason> {
        let slot = target.slot?;
        let order = self.orders.order(slot);
        if (order.instrument(), order.side()) != (instrument, side) {
            return Err(RejectReason::OrderMismatch);
        }
        Ok(slot)
    }

    /// Runs the checks specific to a replace, and computes the order's new values.
    fn check_replacement(
        &self,
        slot: Slot,
        requested: &Terms,
        context: &CommandContext<'_>,
    ) -> Result<Replacement, RejectReason> {
        let order = self.orders.order(slot);
        let own = order.terms();
        let (had, mut condition) = (self.condition_of(slot), StopCondition::of(context.attachments));
        let mut terms = *requested;
        if !had.is_none() && self.rules.keeps_unnamed_terms() {
            keep_unnamed(&mut terms, &mut condition, own, had);
        }
        let mut terms = checks::normalize(&terms);
        let stays =
            |time| matches!(time, TimeInForce::Day | TimeInForce::GoodTillCancel | TimeInForce::GoodTillDate);
        let (was, is) = (own.time_in_force, terms.time_in_force);
        let asked = context.attachments.value().filter(|_| self.rules.has_contracts());
        // Quotes cannot be replaced; only a mass quote can change them.
        if order.id().is_quote()
            || terms.order_type != own.order_type
            || asked.is_some_and(|ReduceOnly(flag)| (flag != 0) != order.is_reduce_only())
            || !(was == is || stays(was) && stays(is))
        {
            return Err(RejectReason::OrderMismatch);
        }
        // The minimum quantity applies only when an order is first entered, so leave it out of the checks on
        // a replace.
        terms.min_qty = Qty(0);
        let contract = match order.instrument() {
            id if !id.is_contract() => None,
            id if contracts::orders::supports(id, context.attachments, self.rules) => {
                Some(self.check_contract_terms(&terms)?)
            }
            _ => return Err(RejectReason::UnsupportedOrder),
        };
        if !had.is_none() || !condition.is_none() {
            condition = self.replaced_condition(slot, condition, &mut terms)?;
        }
        if !checks::is_supported_combination(&terms) {
            return Err(RejectReason::UnsupportedOrder);
        }
        let instrument = self.instruments.get(own.instrument).ok_or(RejectReason::UnknownInstrument)?;
        checks::check_numbers(instrument, &terms, context.timestamp)?;
        if instrument.market.has_further_checks {
            self.check_further_terms(&terms, Some(own))?;
        }
        terms.min_qty = own.min_qty;
        let (qty, cum) = (terms.qty, order.view.cum);
        if qty <= cum && !self.rules.replace_below_filled_ends_the_order() {
            return Err(RejectReason::QuantityBelowFilled);
        }
        let market = &instrument.market;
        if matches!(market.phase, Phase::Closed | Phase::Halted) {
            return Err(RejectReason::NotInThisPhase);
        }
        if order.ladder == LadderKind::Book {
            terms.stop_price = own.stop_price;
        }
        if qty <= cum {
            // The new quantity is filled already: nothing is left open.
            terms.qty = cum;
            return Ok(Replacement {
                terms,
                limit: order.limit,
                funded_at: order.funded_at,
                leaves: Qty(0),
                keeps_priority: false,
                condition,
            });
        }
        checks::check_bands(instrument, &terms)?;
        if order.ladder == LadderKind::Stop {
            checks::check_stop_waits(instrument, &terms, self.rules)
                .inspect_err(|_| context.note_rejected_stop(instrument, &terms, self.rules))?;
        }
        if let Some(stop_loss) = condition.stop_loss.filter(|stop_loss| stop_loss.is_triggered == 0) {
            let before = had.stop_loss.map(|before: StopLoss| before.as_stop(own));
            self.check_stop_loss(instrument, stop_loss, &terms, before.as_ref()).inspect_err(|_| {
                context.note_rejected_stop(instrument, &stop_loss.as_stop(&terms), self.rules);
            })?;
            let passes = had.stop_loss.is_some_and(|before| stop_loss.passes_its_limit(before, terms.side));
            if passes && self.rules.keeps_unnamed_terms() {
                return Err(RejectReason::StopPriceRefused);
            }
        }
        if !self.rules.forgets_old_ids() && self.cl_ord_ids.remaining() < self.orders.len() + 1 {
            return Err(RejectReason::BookFull);
        }
        self.ledger.check_participant(self.sessions.participant(order.session))?;
        let leaves = Qty(qty.0 - cum.0);
        let standing = |terms: &Terms| match order.ladder {
            LadderKind::Book | LadderKind::AtClose => (terms.price, terms.display),
            LadderKind::Stop => (terms.stop_price, Qty(0)),
        };
        let keeps_priority = standing(own) == standing(&terms) && qty < { own.qty };
        let limit = if keeps_priority && order.is_unpriced() {
            order.limit
        } else {
            checks::worst_price(instrument, &terms)
        };
        let (side, before) = (terms.side, order.leaves());
        let holding = Accounts::require_account(market.checks).then_some(order.holding);
        let Valuation { funded_at, value, .. } = if order.is_unpriced()
            && self.rules.market_buys_pay_their_cost()
        {
            let taker = Taker { terms: &terms, limit, participant: order.participant, fees: order.fees, qty };
            self.value_market_order(instrument, &taker, false, context)
        } else if let Some(contract) = contract {
            let funded_at = if order.is_reduce_only() { order.funded_at } else { limit };
            Valuation { funded_at, value: notional_value(market, contract.margin(side, limit), qty), cost: 0 }
        } else {
            let funded_at = condition.funding_price(side, limit);
            let value = if holding.is_some() { notional_value(market, funded_at, qty) } else { 0 };
            Valuation { funded_at, value, cost: 0 }
        };
        let funded_at = if keeps_priority && order.is_unpriced() { order.funded_at } else { funded_at };
        let mut request = RiskRequest { side, qty, value, open: leaves, before: Some(before) };
        let number = order.view.account;
        if let Some(contract) = contract {
            let former = notional_value(market, contract.margin(side, own.price), own.qty);
            self.check_cost(market, (number, holding), order.is_reduce_only(), former, &mut request)?;
        }
        let opened = (number >= FIRST_ACCOUNT).then(|| self.ledger.opened_trader(number, market)).flatten();
        if let Some(account) = self.ledger.accounts.account(number).or(opened.as_ref()) {
            self.check_permission(market, number, account, holding, &request)?;
            if holding.is_some() {
                self.check_risk_limits(market, number, account, holding, &request)?;
            }
        }
        if contract.is_some() {
            let held = self.ledger.accounts.contracts().reservation(market, order.exposure(), before);
            self.check_contract_funds(
                market,
                number,
                Exposure { limit: funded_at, ..order.exposure() },
                &request,
                held,
            )?;
        } else if market.is_funded() {
            match side {
                Side::Buy => {
                    let held = required_funds(market, order.fees, order.funded_at, before);
                    let more = required_funds(market, order.fees, funded_at, leaves) - held;
                    self.ledger.accounts.check_money(market.currency, number, more)?;
                }
                Side::Sell if market.has_base() => {
                    let more = market.base_amount(leaves) - market.base_amount(before);
                    self.ledger.accounts.check_money(market.base, number, more)?;
                }
                Side::Sell => {
                    let more = i128::from(leaves.0) - i128::from(before.0);
                    self.ledger.accounts.check_shares(holding, more)?;
                }
            }
        }
        let change = Replacement { terms, limit, funded_at, leaves, keeps_priority, condition };
        if order.ladder == LadderKind::Book
            && !keeps_priority
            && self.would_match(&change.terms, limit, market)
        {
            return Err(RejectReason::WouldTake);
        }
        Ok(change)
    }

    /// Sets the expiry of an order whose terms have changed.
    fn reschedule_expiry(&mut self, slot: Slot) {
        let order = self.orders.order(slot);
        let (timer, at, id) = (order.timer, order.terms().expire, order.id());
        let orders = &mut self.orders;
        let mut moved = |slot, timer| orders.set_timer(slot, timer);
        if timer != Timer::NONE {
            self.expiries.remove(timer, &mut moved);
        }
        if at != Nanos(0) {
            self.expiries.insert(Expiry { at, order: id, slot }, moved);
        }
    }

    /// Sends `CancelRejected`. `text` is the gateway's explanation if it found the request invalid.
    #[inline(never)]
    fn reject_request(
        &mut self,
        session: SessionId,
        target: &Target,
        rejected: &RejectedRequest,
        reason: RejectReason,
        text: Option<RefusalText>,
        context: &mut CommandContext<'_>,
    ) {
        let RejectedRequest { response_to, instrument, request, orig_cl_ord_id } = *rejected;
        let orig_cl_ord_id = target.cl_ord_id.unwrap_or(orig_cl_ord_id);
        let body = CancelRejected {
            order: target.order,
            instrument,
            status: target.status,
            response_to,
            reason,
            reserved: 0,
            request,
            orig_cl_ord_id,
        };
        let order = target.slot.map_or(EchoId::NONE, |slot| self.orders.record(slot).echo);
        let echo = self.request_attachments(orig_cl_ord_id, order, context);
        match text {
            Some(extension) => {
                self.report_order(context, Addressee { session, echo }, &Extended { body, extension });
            }
            None if let Some(attached) = context.with_mark(reason, self.echoes.get(echo)) => {
                self.sessions.report_with(context.events, session, &body, attached.get());
            }
            None => self.report_order(context, Addressee { session, echo }, &body),
        }
        self.echoes.release(echo);
    }
}

impl Order {
    fn set_cl_ord_id(&mut self, id: ClOrdIdRef, cl_ord_id: ClOrdId) {
        self.cl_ord_id_ref = id;
        self.view.cl_ord_id = cl_ord_id;
    }

    fn apply_replacement(&mut self, change: &Replacement) {
        self.view.terms = change.terms;
        (self.limit, self.funded_at) = (change.limit, change.funded_at);
        self.view.leaves = change.leaves;
    }
}
