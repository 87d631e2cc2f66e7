//! Mass cancels and order expiry.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::Order;
use crate::orders::pending_cancels::{BegunCancel, CancelResult};
use crate::orders::recent_mass_cancels::ExecutedMassCancel;
use book::Slot;
use exchange_messages::attachment::{CancelAfter, IdempotentCancel, OwnSwitch};
use exchange_messages::command::MassCancel;
use exchange_messages::event::{CancelReason, MassCancelRejected, MassCancelled, RejectReason};
use exchange_messages::terms::{Checks, MassScope};
use exchange_messages::{AccountId, ClOrdId, ExchangeRules, InstrumentId, OrderId};
use wire::{Attachments, Nanos, SessionId};

/// Which open orders to search.
#[derive(Clone, Copy)]
pub(crate) enum OrderScope<'a> {
    All,
    Instrument(InstrumentId),
    Session(SessionId),
    /// The orders of these sessions, each listed only once.
    Sessions(&'a [SessionId]),
    /// The orders of these sessions, plus all orders in instruments without account checks, where any session
    /// may use any account.
    SessionsOrUnchecked(&'a [SessionId]),
}

/// The filter by which a client's mass request selects its own orders.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnOrders {
    pub(crate) session: SessionId,
    pub(crate) scope: MassScope,
    /// Used if the scope is an instrument.
    pub(crate) instrument: InstrumentId,
    /// Used if the scope is an account.
    pub(crate) account: AccountId,
}

impl OwnOrders {
    pub(crate) fn has(&self, order: &Order) -> bool {
        order.session == self.session && self.is_in_scope(order)
    }

    fn is_in_scope(&self, order: &Order) -> bool {
        match self.scope {
            MassScope::Instrument => order.instrument() == self.instrument,
            MassScope::Account => self.account == { order.view.account },
            _ => true,
        }
    }
}

impl Exchange {
    /// Lists the matching open orders by ascending order id, in the buffer `scratch.selected`. A caller that is
    /// done with the list should empty it and put it back.
    pub(crate) fn select_orders(
        &mut self,
        scope: OrderScope<'_>,
        matches: impl Fn(&Order) -> bool,
    ) -> Vec<(OrderId, Slot)> {
        let mut selected = std::mem::take(&mut self.scratch.selected);
        let mut select = |slot: Slot, order: &Order| {
            if matches(order) {
                selected.push((order.id(), slot));
            }
        };
        let select_slot = |slot| select(slot, &self.orders.order(slot));
        let of_session = |session: &SessionId| self.session_orders.of(*session, &self.orders);
        let of_market = |market: &MatchingTerms| {
            let levels = market.ladders().flat_map(|ladder| self.orders.levels(ladder));
            levels.flat_map(|level| self.orders.queue(level))
        };
        match scope {
            OrderScope::All => self.orders.slots().for_each(|(slot, order)| select(slot, &order)),
            OrderScope::Session(session) => of_session(&session).for_each(select_slot),
            OrderScope::Sessions(sessions) => sessions.iter().flat_map(of_session).for_each(select_slot),
            OrderScope::SessionsOrUnchecked(sessions) => {
                let markets =
                    self.instruments.numbers().filter_map(|id| Some(&self.instruments.get(id)?.market));
                let unchecked = markets.filter(|market| market.checks == Checks::None).flat_map(of_market);
                sessions.iter().flat_map(of_session).chain(unchecked).for_each(select_slot);
            }
            OrderScope::Instrument(id) => {
                self.instruments
                    .get(id)
                    .into_iter()
                    .flat_map(|found| of_market(&found.market))
                    .for_each(select_slot);
            }
        }
        selected.sort_unstable();
        selected.dedup();
        selected
    }

    /// Calls `act` for every matching open order, by ascending order id. The number of matches is passed to
    /// `act` and returned.
    pub(crate) fn for_each_order(
        &mut self,
        scope: OrderScope<'_>,
        matches: impl Fn(&Order) -> bool,
        mut act: impl FnMut(&mut Self, Slot, u32),
    ) -> u32 {
        let mut selected = self.select_orders(scope, matches);
        let count = u32::try_from(selected.len()).expect("the limit of open orders is a u32");
        for (_, slot) in &selected {
            act(self, *slot, count);
        }
        selected.clear();
        self.scratch.selected = selected;
        count
    }

    /// Cancels every matching open order within this command, by ascending order id. Returns how many were
    /// cancelled, without those that an earlier mass cancel has counted.
    pub(crate) fn cancel_all(
        &mut self,
        scope: OrderScope<'_>,
        reason: CancelReason,
        context: &mut CommandContext<'_>,
        matches: impl Fn(&Order) -> bool,
    ) -> u32 {
        let mut count = 0;
        self.for_each_order(scope, matches, |exchange, slot, _| {
            count += u32::from(!exchange.pending_cancels.has(slot));
            exchange.cancel_resting(slot, reason, ClOrdId::default(), context);
        });
        count
    }

    /// Responds to a client's mass cancel once its orders are reported.
    pub(crate) fn finish_own_cancel(
        &mut self,
        &MassCancel { session, scope, cl_ord_id: request, .. }: &MassCancel,
        begun: BegunCancel,
        attached: Attachments<'_>,
        context: &mut CommandContext<'_>,
    ) {
        let body = MassCancelled { request, count: begun.count, scope, reserved: [0; 7] };
        let result = CancelResult::Client { session, agent: self.sessions.agent_of(session), body };
        self.finish_cancel(begun, result, attached, context);
    }

    /// Validates a client's mass request and records its MsgSeqNum.
    pub(crate) fn check_mass_request(
        &mut self,
        own: &OwnOrders,
        client_seq: u32,
        context: &CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        if !self.sessions.accept_message(own.session, context.sender, client_seq) {
            return Err(RejectReason::NotLoggedOn);
        }
        match own.scope {
            MassScope::Everything => Err(RejectReason::UnsupportedOrder),
            MassScope::Participant => self.check_participant_scope(own.session),
            MassScope::Instrument if self.instruments.get(own.instrument).is_none() => {
                Err(RejectReason::UnknownInstrument)
            }
            MassScope::Session | MassScope::Instrument | MassScope::Account => Ok(()),
        }
    }

    /// Cancels many orders for a client, or rejects the request.
    pub(crate) fn mass_cancel(&mut self, command: &MassCancel, context: &mut CommandContext<'_>) {
        let MassCancel { session, client_seq, scope, instrument, account, cl_ord_id: request, .. } = *command;
        let own = OwnOrders { session, scope, instrument, account };
        let done = self.check_mass_request(&own, client_seq, context).and_then(|()| match scope {
            MassScope::Participant => self.cancel_for_participant(command, context),
            _ => self.cancel_own(&own, command, context),
        });
        if let Err(reason) = done {
            self.report(context, session, &MassCancelRejected { request, scope, reason, reserved: [0; 2] });
        }
    }

    /// Cancels the orders of the client's session and of the sessions that share its logon token. With a
    /// delay, sets a dead man's switch instead.
    fn cancel_own(
        &mut self,
        own: &OwnOrders,
        command: &MassCancel,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let OwnOrders { session, scope, .. } = *own;
        let delay = context.attachments.value().map(|CancelAfter(ms)| Nanos::from_millis(ms.into()));
        if delay.is_some() && scope != MassScope::Session {
            return Err(RejectReason::UnsupportedOrder);
        }
        let has_key =
            self.rules.remembers_mass_cancels() && context.attachments.value::<IdempotentCancel>().is_some();
        let begun = match delay {
            None if has_key => self.cancel_own_once(own, command.cl_ord_id, context)?,
            None => self.cancel_own_now(own, context),
            Some(delay) => {
                let sender = self.sessions.agent_of(session).unwrap_or(session);
                let holder = context.attachments.value::<OwnSwitch>().map_or(SessionId(0), |_| sender);
                self.disconnects.set_deadline(
                    (session, holder),
                    context.timestamp.saturating_add(delay),
                    delay,
                );
                BegunCancel::done(0)
            }
        };
        self.finish_own_cancel(command, begun, context.attachments.returned(), context);
        Ok(())
    }

    fn cancel_own_now(&mut self, own: &OwnOrders, context: &mut CommandContext<'_>) -> BegunCancel {
        let owners = self.sessions_sharing(own.session);
        self.begin_cancel(OrderScope::Sessions(&owners), CancelReason::MassCancel, context, |order| {
            own.is_in_scope(order)
        })
    }

    /// Executes a mass cancel that has an idempotency key. A retry cancels nothing, and returns the count of
    /// the first attempt.
    fn cancel_own_once(
        &mut self,
        own: &OwnOrders,
        key: ClOrdId,
        context: &mut CommandContext<'_>,
    ) -> Result<BegunCancel, RejectReason> {
        let OwnOrders { session: owner, scope, instrument, .. } = *own;
        match self.mass_cancels.find(owner, key) {
            Some(first) if (first.scope, first.instrument) == (scope, instrument) => {
                Ok(BegunCancel::done(first.count).after_others(self.pending_cancels.has_request(owner, key)))
            }
            Some(_) => Err(RejectReason::DuplicateClOrdId),
            None => {
                let begun = self.cancel_own_now(own, context);
                self.mass_cancels.insert(ExecutedMassCancel {
                    owner,
                    key,
                    scope,
                    instrument,
                    count: begun.count,
                });
                Ok(begun)
            }
        }
    }

    /// Cancels the orders whose expiry has passed, the earliest first.
    #[cold]
    pub(crate) fn expire_orders(&mut self, context: &mut CommandContext<'_>) {
        while let Some(next) = self.expiries.next().filter(|next| next.at <= context.timestamp) {
            self.cancel_resting(next.slot, CancelReason::Expired, ClOrdId::default(), context);
        }
    }
}
