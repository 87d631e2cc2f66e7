//! New orders: validation, acceptance, and routing to the matcher or to a ladder.
//!
//! The checks run in the order that the rulebook specifies, and the first failure is reported. Only an order
//! that passes all of them consumes its ClOrdID and reserves funds, so a rejection leaves nothing to undo.
//!
//! Functions that every order runs through are always inlined, here and in the modules called from here,
//! because call overhead would make up a tenth of an order's instructions. Rarely needed code stays out of
//! line to keep the hot code compact.

use crate::contracts;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::checks;
use crate::orders::cl_ord_ids::{ClOrdIdIndex, ClOrdIdKey, ClOrdIdRef, ClOrdIdState};
use crate::orders::echoes::EchoId;
use crate::orders::eviction::ClOrdIdUse;
use crate::orders::market_orders::{Taker, Valuation};
use crate::orders::stop_conditions::StopCondition;
use crate::orders::{LadderKind, Order, SessionLinks, accepts};
use book::Slot;
use cluster::planted::is_poison;
use collections::Timer;
use exchange_messages::attachment::{Amount, TooOld};
use exchange_messages::command::NewOrder;
use exchange_messages::event::{
    Accepted, CancelReason, Cancelled, OrderStatus, OrderView, RejectReason, Rejected,
};
use exchange_messages::extension::Extended;
use exchange_messages::market::Fees;
use exchange_messages::terms::{Checks, Permission, Phase, PostOnly, Side, Terms, TimeInForce};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, ExchangeRules, Notional, OrderId, ParticipantId, Price, Qty,
};
use ledger::{
    Account, Accounts, Exposure, FIRST_ACCOUNT, Holding, HoldingId, Market, RiskRequest, notional_value,
    required_funds,
};
use wire::{Seq, SessionId};
use zerocopy::TryFromBytes;

/// Why a new order is rejected.
struct Rejection {
    reason: RejectReason,
    /// The earlier order with the same ClOrdID, or 0.
    original: OrderId,
}

impl From<RejectReason> for Rejection {
    fn from(reason: RejectReason) -> Self {
        Self { reason, original: OrderId(0) }
    }
}

/// Values computed while checking a new order, which are reused to open it.
pub(crate) struct Admission {
    pub(crate) market: MatchingTerms,
    /// The worst price at which the order may trade.
    pub(crate) limit: Price,
    pub(crate) funded_at: Price,
    pub(crate) ladder: LadderKind,
    pub(crate) participant: ParticipantId,
    /// The account's holding in the instrument, or `HoldingId::NONE` if it has none yet.
    pub(crate) holding: HoldingId,
    pub(crate) fees: Fees,
    /// The amount to reserve for the order.
    pub(crate) money: i128,
}

/// Whether an incoming order is new, or was replaced and has lost its priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    New,
    Replaced,
}

impl Order {
    /// The fields that determine what the account reserves for this order.
    pub(crate) fn exposure(&self) -> Exposure {
        Exposure { holding: self.holding, side: self.side(), limit: self.funded_at, fees: self.fees }
    }
}

impl Exchange {
    /// Validates a new order, and either rejects it or accepts it. An accepted order is then matched, or
    /// queued if it cannot trade yet.
    #[inline(never)]
    pub(crate) fn new_order(&mut self, command: &NewOrder, context: &mut CommandContext<'_>) {
        #[cfg(lockstep_planted)]
        let command = &self.read_order(command);
        let may_meet_pending = !self.pending_cancels.is_empty() && !checks::is_stop(&command.terms);
        if may_meet_pending && !self.rules.validates_before_reporting() {
            self.report_crossed(
                &command.terms,
                |exchange| exchange.sessions.participant(command.session),
                context,
            );
        }
        let completed;
        let (command, condition, rejection) = if context.attachments.is_empty() {
            (command, StopCondition::NONE, None)
        } else {
            completed = self.complete_order(command, context);
            match &completed {
                Ok((command, condition)) => (command, *condition, None),
                Err(reason) => (command, StopCondition::NONE, Some(*reason)),
            }
        };
        let terms = checks::normalize(&command.terms);
        let key = self.cl_ord_ids.key(command.session, command.cl_ord_id);
        let mut checked =
            self.check_new_order(command, &terms, rejection.map_or(Ok(condition), Err), &key, context);
        if may_meet_pending && self.rules.validates_before_reporting() {
            self.report_crossed_if_valid(&mut checked, command, &terms, condition, context);
        }
        let admission = match checked {
            Ok(admission) => admission,
            Err(Rejection { reason, original }) => {
                return self.report_rejection(command, reason, original, context);
            }
        };
        let view = new_view(OrderId(context.seq.0), terms, command.cl_ord_id, command.account);
        let mut echo = self.echoes.insert(context.attachments);
        if !condition.is_none() {
            echo = self.echo_with(echo, condition);
        }
        let mut order = self.open_order(&key, view, echo, &admission, context.seq);
        self.report_change(context, order.addressee(), order.subject(), &Accepted { order: order.view });
        self.route_order(&mut order, &admission.market, Arrival::New, context);
    }

    /// Reports the pending orders that a valid order would meet, and checks it again: without them it may have lost its
    /// holding, or may no longer take liquidity.
    #[cold]
    fn report_crossed_if_valid(
        &mut self,
        checked: &mut Result<Admission, Rejection>,
        &NewOrder { session, account, .. }: &NewOrder,
        terms: &Terms,
        condition: StopCondition,
        context: &mut CommandContext<'_>,
    ) {
        if matches!(checked, Ok(_) | Err(Rejection { reason: RejectReason::WouldTake, .. })) {
            self.report_crossed(terms, |exchange| exchange.sessions.participant(session), context);
            *checked = self.check_terms(session, account, terms, condition, context).map_err(Rejection::from);
        }
    }

    /// Creates an order that has passed its checks, records its ClOrdID as used, and reserves its funds or
    /// shares.
    #[inline(always)]
    pub(crate) fn open_order(
        &mut self,
        key: &ClOrdIdKey,
        view: OrderView,
        echo: EchoId,
        admission: &Admission,
        now: Seq,
    ) -> Order {
        let Admission { ref market, limit, funded_at, ladder, participant, holding, fees, money } =
            *admission;
        // The ClOrdID's state is a placeholder until the order rests or closes.
        let cl_ord_id_ref =
            self.cl_ord_ids.insert(key, view.order, ClOrdIdState::Redirect(ClOrdIdRef::NONE), now);
        let is_poison = cfg!(lockstep_planted) && is_poison({ view.cl_ord_id }.as_bytes());
        assert!(!is_poison, "a planted panic at order {}", { view.order });
        let (timer, session_links) = (Timer::NONE, SessionLinks::NONE);
        let mut order = Order {
            view,
            limit,
            funded_at,
            fees,
            echo,
            session: key.session(),
            participant,
            cl_ord_id_ref,
            holding,
            timer,
            session_links,
            ladder,
            lost_cl_ord_id: false,
        };
        if Accounts::require_account(market.checks) {
            if holding == HoldingId::NONE {
                let made = self.ledger.accounts.find_or_create_holding(view.account, market.id);
                order.holding = made.expect("the checks have found room for a holding");
            }
            self.ledger.accounts.set_recent(view.account, market.id, order.holding);
            self.ledger.accounts.open_order(market, order.exposure(), order.leaves(), money);
        }
        order
    }

    /// Applies the command's attachments: converts an order by cash amount to a quantity and completes its stop
    /// condition, or returns the reason for rejecting the order. The caller reports such an error only if the session and
    /// ClOrdID checks pass.
    #[inline(never)]
    fn complete_order(
        &self,
        order: &NewOrder,
        context: &CommandContext<'_>,
    ) -> Result<(NewOrder, StopCondition), RejectReason> {
        if let Some(rejection) = context.attachments.get(AttachmentKind::Refusal) {
            let reason = RejectReason::try_read_from_prefix(rejection);
            return Err(reason.map_or(RejectReason::UnsupportedOrder, |(reason, _)| reason));
        }
        if self.rules.has_contracts()
            && !contracts::orders::supports(order.terms.instrument, context.attachments, self.rules)
        {
            return Err(RejectReason::UnsupportedOrder);
        }
        let (mut terms, mut condition) = (order.terms, StopCondition::of(context.attachments));
        if let Some(Amount(amount)) = context.attachments.value() {
            terms.qty = self.quantity_for(order, amount, context)?;
        }
        if !condition.is_none() {
            condition = self.complete_condition(condition, &mut terms, None)?;
        }
        Ok((NewOrder { terms, ..*order }, condition))
    }

    /// Reports a rejected order. Since rules version 2, the rejection of a duplicate ClOrdID includes the
    /// original order's state, so that the client does not conclude that the original was rejected.
    #[cold]
    fn report_rejection(
        &mut self,
        command: &NewOrder,
        reason: RejectReason,
        original: OrderId,
        context: &mut CommandContext<'_>,
    ) {
        let NewOrder { session, terms, cl_ord_id, account, .. } = *command;
        let view = new_view(OrderId(0), terms, cl_ord_id, account);
        let order = OrderView { status: OrderStatus::Rejected, leaves: Qty(0), ..view };
        let body = Rejected { order, original, reason, reserved: [0; 7] };
        if let Some(attached) = context.with_mark(reason, context.attachments.returned()) {
            return self.sessions.report_with(context.events, session, &body, attached.get());
        }
        let key = &self.cl_ord_ids.key(session, cl_ord_id);
        let used = if self.rules.duplicates_show_the_order() {
            self.look_up(key, context.own_id())
        } else {
            ClOrdIdUse::Unused
        };
        match used {
            ClOrdIdUse::Order(order) => {
                let body = Rejected { original: self.number_of(order), ..body };
                let extension = self.order_state(order);
                self.report(context, session, &Extended { body, extension });
            }
            ClOrdIdUse::Ended(original) => self.report(context, session, &Rejected { original, ..body }),
            ClOrdIdUse::Unused | ClOrdIdUse::Unchecked => self.report(context, session, &body),
        }
    }

    /// Runs all checks on a new order: first the session, then the ClOrdID, the age and the terms.
    #[inline(always)]
    fn check_new_order(
        &mut self,
        command: &NewOrder,
        terms: &Terms,
        condition: Result<StopCondition, RejectReason>,
        key: &ClOrdIdKey,
        context: &CommandContext<'_>,
    ) -> Result<Admission, Rejection> {
        let session = command.session;
        if !self.sessions.accept_message(session, context.sender, command.client_seq) {
            return Err(RejectReason::NotLoggedOn.into());
        }
        if self.sessions.copies.has_any(session) {
            return Err(RejectReason::DropCopyOnly.into());
        }
        if !self.is_unused_id(key, context.own_id()) {
            self.reject_used(command, context)?;
        }
        if context.is_too_old {
            return Err(TooOld::REASON.into());
        }
        Ok(self.check_terms(session, command.account, terms, condition?, context)?)
    }

    /// Checks a new order against its instrument, the capacity limits, and its account's permission, risk
    /// limits and funds. The caller checks the session and the ClOrdID.
    #[inline(always)]
    pub(crate) fn check_terms(
        &self,
        session: SessionId,
        number: AccountId,
        terms: &Terms,
        condition: StopCondition,
        context: &CommandContext<'_>,
    ) -> Result<Admission, RejectReason> {
        let instrument = self.instruments.get(terms.instrument).ok_or(RejectReason::UnknownInstrument)?;
        if terms.instrument.is_contract() {
            return self.check_contract_order(instrument, session, number, terms, context);
        }
        checks::check_against_instrument(instrument, terms, context.timestamp, || {
            self.check_further_terms(terms, None)
        })?;
        let market = instrument.market;
        let limit = checks::worst_price(instrument, terms);
        let ladder = initial_ladder(market.phase, terms);
        if ladder == LadderKind::Stop {
            checks::check_stop_waits(instrument, terms, self.rules)
                .inspect_err(|_| context.note_rejected_stop(instrument, terms, self.rules))?;
        }
        if let Some(stop_loss) = condition.stop_loss {
            self.check_stop_loss(instrument, stop_loss, terms, None).inspect_err(|_| {
                context.note_rejected_stop(instrument, &stop_loss.as_stop(terms), self.rules);
            })?;
        }
        let participant = self.sessions.participant(session);
        let rests = ladder != LadderKind::Book
            || market.phase != Phase::Continuous
            || !(checks::is_immediate(terms) || checks::is_unpriced(terms));
        if rests && self.rules.shares_order_capacity() {
            self.check_share(session, participant)?;
        }
        let found = self.check_capacity(&market, number, participant, rests)?;
        let opened;
        let account = if number < FIRST_ACCOUNT {
            self.ledger.accounts.account(number)
        } else {
            opened = self.ledger.opened_trader(number, &market);
            opened.as_ref()
        };
        self.check_account(market.checks, account, participant)?;
        let (side, qty) = (terms.side, terms.qty);
        let fees = self.fees_for(&market, participant);
        let requires_account = Accounts::require_account(market.checks);
        let Valuation { funded_at, value, cost } =
            if checks::is_unpriced(terms) && self.rules.market_buys_pay_their_cost() {
                self.value_market_order(
                    instrument,
                    &Taker { terms, limit, participant, fees, qty },
                    !rests,
                    context,
                )
            } else {
                let funded_at = condition.funding_price(side, limit);
                let value = if requires_account { notional_value(&market, funded_at, qty) } else { 0 };
                Valuation { funded_at, value, cost: 0 }
            };
        let request = RiskRequest { side, qty, value, open: qty, before: None };
        let mut money = 0;
        if let Some(account) = account {
            self.check_permission(&market, number, account, found, &request)?;
            if requires_account {
                self.check_risk_limits(&market, number, account, found, &request)?;
            }
            if market.is_funded() {
                match side {
                    Side::Buy => {
                        money = required_funds(&market, fees, funded_at, qty);
                        self.ledger.accounts.check_money(market.currency, number, money + cost)?;
                    }
                    Side::Sell if market.has_base() => {
                        money = market.base_amount(qty);
                        self.ledger.accounts.check_money(market.base, number, money)?;
                    }
                    Side::Sell => self.ledger.accounts.check_shares(found, i128::from(qty.0))?,
                }
                if number >= FIRST_ACCOUNT {
                    self.ledger.check_balance_places(number, &market)?;
                }
            }
        }
        if ladder == LadderKind::Book && self.would_match(terms, limit, &market) {
            return Err(RejectReason::WouldTake);
        }
        let holding = found.unwrap_or(HoldingId::NONE);
        Ok(Admission { market, limit, funded_at, ladder, participant, holding, fees, money })
    }

    /// Rejects an order whose ClOrdID was already used, or cannot be shown to be unused.
    #[cold]
    fn reject_used(&mut self, order: &NewOrder, context: &CommandContext<'_>) -> Result<(), Rejection> {
        let key = &self.cl_ord_ids.key(order.session, order.cl_ord_id);
        let original = match self.look_up(key, context.own_id()) {
            ClOrdIdUse::Unused => return Ok(()),
            ClOrdIdUse::Unchecked => return Err(RejectReason::IdUnchecked.into()),
            ClOrdIdUse::Order(order) => self.number_of(order),
            ClOrdIdUse::Ended(order) => order,
        };
        Err(Rejection { reason: RejectReason::DuplicateClOrdId, original })
    }

    /// Checks that there is capacity for another order, its ClOrdIDs and its account's holding. Returns the
    /// holding if it already exists.
    #[inline(always)]
    pub(crate) fn check_capacity(
        &self,
        market: &MatchingTerms,
        account: AccountId,
        participant: ParticipantId,
        rests: bool,
    ) -> Result<Option<HoldingId>, RejectReason> {
        // Without eviction, one ClOrdID slot must stay free for each open order, so that it can be cancelled.
        let cl_ord_ids =
            if self.rules.forgets_old_ids() { 1 } else { self.orders.len() + 1 + usize::from(rests) };
        if rests && self.orders.is_full() || self.cl_ord_ids.remaining() < cl_ord_ids {
            return Err(RejectReason::BookFull);
        }
        if !Accounts::require_account(market.checks) {
            return Ok(None);
        }
        let holding = self.ledger.accounts.find_recent_holding(account, market.id);
        if holding.is_none() {
            self.ledger.check_share_of_holdings(participant)?;
        }
        Ok(holding)
    }

    /// Enforces fair sharing of order capacity: a participant may add an order only while it has fewer open
    /// orders than there are free slots. A single participant can thus take at most half, leaving capacity
    /// for others. A session without a participant is counted on its own.
    #[inline(always)]
    pub(crate) fn check_share(
        &self,
        session: SessionId,
        participant: ParticipantId,
    ) -> Result<(), RejectReason> {
        let most = self.limits.most_open_orders() as usize;
        let free = most.saturating_sub(self.orders.len());
        let own = if participant == ParticipantId(0) {
            self.session_orders.count(session)
        } else {
            self.session_orders.count_of_participant(participant)
        };
        if free == 0 {
            Err(RejectReason::BookFull)
        } else if own as usize >= free
            || self.ledger.customer_terms(participant).is_some_and(|terms| own >= terms.open_orders)
        {
            Err(RejectReason::OpenOrdersLimit)
        } else {
            Ok(())
        }
    }

    /// Whether the participant owns the account and may trade.
    #[inline(always)]
    pub(crate) fn check_account(
        &self,
        checks: Checks,
        account: Option<&Account>,
        participant: ParticipantId,
    ) -> Result<(), RejectReason> {
        match account {
            None if Accounts::require_account(checks) => return Err(RejectReason::UnknownAccount),
            Some(found) if found.participant != participant => return Err(RejectReason::AccountNotPermitted),
            _ => {}
        }
        if self.ledger.accounts.participant(participant).is_some_and(|found| found.has_stopped_itself) {
            return Err(RejectReason::ParticipantStopped);
        }
        self.ledger.check_participant(participant)
    }

    /// Checks that the account's trading permission allows this order. A close-only account needs a holding
    /// or a base asset, since it otherwise has no position to close.
    #[inline(always)]
    pub(crate) fn check_permission(
        &self,
        market: &MatchingTerms,
        number: AccountId,
        account: &Account,
        holding: Option<HoldingId>,
        request: &RiskRequest,
    ) -> Result<(), RejectReason> {
        // For instruments without account checks, the caller has not looked up the holding, which may carry
        // its own permission.
        let known = if Accounts::require_account(market.checks) {
            holding
        } else {
            self.ledger.accounts.find_holding(number, market.id)
        };
        let has_position = holding.is_some() || market.has_base();
        let closes = || {
            has_position
                && checks::only_closes(
                    &self.ledger.accounts.checked_holding(market, number, holding),
                    request,
                )
        };
        match self.ledger.accounts.permission(account, known) {
            Permission::Trade => Ok(()),
            Permission::CloseOnly if closes() => Ok(()),
            Permission::CloseOnly | Permission::Nothing => Err(RejectReason::NotPermitted),
        }
    }

    /// Whether the account's risk limits allow this order.
    #[inline(always)]
    pub(crate) fn check_risk_limits(
        &self,
        market: &MatchingTerms,
        number: AccountId,
        account: &Account,
        holding: Option<HoldingId>,
        request: &RiskRequest,
    ) -> Result<(), RejectReason> {
        let limits = self.ledger.accounts.limits(account, holding);
        if market.has_base() && { limits.position } != Qty(0) {
            return checks::check_risk_limits(
                limits,
                &self.ledger.accounts.checked_holding(market, number, holding),
                request,
            );
        }
        let held = holding.map_or(&Holding::NONE, |id| self.ledger.accounts.holding(id));
        checks::check_risk_limits(limits, held, request)
    }

    /// Whether the order is post-only and would match immediately.
    #[inline(always)]
    pub(crate) fn would_match(&self, terms: &Terms, limit: Price, market: &MatchingTerms) -> bool {
        let best = || self.best_price(market, terms.side.opposite());
        market.phase == Phase::Continuous
            && terms.post_only == PostOnly::Yes
            && best().is_some_and(|price| accepts(terms.side, limit, price))
    }

    /// The best price of a side of the book.
    pub(crate) fn best_price(&self, market: &MatchingTerms, side: Side) -> Option<Price> {
        self.orders.best_key(market.book(side)).map(|key| market.price(key))
    }

    /// Matches an accepted or replaced order. If it cannot trade yet, as in an auction call or for an
    /// untriggered stop, queues it instead.
    pub(crate) fn route_order(
        &mut self,
        order: &mut Order,
        market: &MatchingTerms,
        arrival: Arrival,
        context: &mut CommandContext<'_>,
    ) {
        let continuous = market.phase == Phase::Continuous;
        if continuous
            && order.ladder == LadderKind::Stop
            && checks::is_stop_reached(order.terms(), self.instruments.existing(order.instrument()).last)
        {
            self.trigger(order, market, true, context);
        }
        if continuous && order.ladder == LadderKind::Book {
            self.match_incoming(order, market, arrival, context);
            if context.traded_range.is_some() {
                self.trigger_stops(market, context);
            }
        } else {
            self.rest_order(order, market);
        }
    }

    /// Cancels an order that is on a ladder. `request` is the ClOrdID of the cancel request, if there was
    /// one. An order that a mass cancel has marked keeps the reason of that mass cancel.
    pub(crate) fn cancel_resting(
        &mut self,
        slot: Slot,
        reason: CancelReason,
        request: ClOrdId,
        context: &mut CommandContext<'_>,
    ) {
        let reason = self.pending_cancels.take_reason(slot).unwrap_or(reason);
        self.orders.leave(slot);
        self.cancel_triggers(slot);
        let mut order = self.orders.order(slot);
        let market = &self.instruments.existing(order.instrument()).market;
        close_order(&mut order, market, reason, &mut self.ledger.accounts, &mut self.cl_ord_ids);
        let body = Cancelled { order: order.view, request, reason, reserved: [0; 3] };
        let (addressee, subject) = (order.addressee(), order.subject());
        self.report_change(context, addressee, subject, &body);
        self.echoes.release(addressee.echo);
        self.session_orders.remove(slot, &mut self.orders);
        self.orders.vacate(slot);
    }

    /// Cancels an incoming order, which is not on a ladder.
    pub(crate) fn cancel_incoming(
        &mut self,
        order: &mut Order,
        market: &MatchingTerms,
        reason: CancelReason,
        context: &mut CommandContext<'_>,
    ) {
        close_order(order, market, reason, &mut self.ledger.accounts, &mut self.cl_ord_ids);
        let body = Cancelled { order: order.view, request: ClOrdId::default(), reason, reserved: [0; 3] };
        self.report_change(context, order.addressee(), order.subject(), &body);
        self.echoes.release(order.echo);
    }
}

/// Builds the view of a new, unfilled order.
#[inline(always)]
pub(crate) fn new_view(order: OrderId, terms: Terms, cl_ord_id: ClOrdId, account: AccountId) -> OrderView {
    OrderView {
        order,
        terms,
        status: OrderStatus::New,
        reserved: [0; 3],
        cum: Qty(0),
        leaves: terms.qty,
        notional: Notional(0),
        cl_ord_id,
        account,
    }
}

/// Closes a cancelled or expired order: releases its reservation and records its final status.
#[inline(always)]
fn close_order(
    order: &mut Order,
    market: &MatchingTerms,
    reason: CancelReason,
    accounts: &mut Accounts,
    cl_ord_ids: &mut ClOrdIdIndex,
) {
    accounts.close_order(market, order.exposure(), order.leaves());
    order.view.status = match reason {
        CancelReason::Expired | CancelReason::AuctionRemainder => OrderStatus::Expired,
        _ => OrderStatus::Cancelled,
    };
    order.view.leaves = Qty(0);
    cl_ord_ids.close(order.cl_ord_id_ref, order.view.status, &order.view);
}

/// Where a new order is queued. Stops wait outside the book until they trigger, and at-the-close orders until
/// the closing auction starts.
#[inline(always)]
fn initial_ladder(phase: Phase, terms: &Terms) -> LadderKind {
    if checks::is_stop(terms) {
        LadderKind::Stop
    } else if terms.time_in_force == TimeInForce::AtTheClose && phase != Phase::ClosingAuction {
        LadderKind::AtClose
    } else {
        LadderKind::Book
    }
}
