//! Market supervision: cancels on behalf of participants, the kill switch, verification, and the end of the
//! trading day.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::Instrument;
use crate::orders::cl_ord_ids::ClOrdIdState;
use crate::orders::eviction::{ClOrdIdUse, KnownOrder};
use crate::orders::mass_cancel::OrderScope;
use crate::orders::pending_cancels::{BegunCancel, CancelResult};
use crate::orders::trailed_prices::TrailStart;
use crate::orders::{Order, checks};
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{CancelFor, EndDay, MassCancelFor, SetTrading, SetVerification};
use exchange_messages::event::{
    CancelReason, DayEnded, MassCancelledFor, RejectReason, TradingChanged, TradingDayBegan,
    VerificationChanged,
};
use exchange_messages::extension::IdCheck;
use exchange_messages::terms::{AccountStatus, MassScope, Phase, TimeInForce, Trading, Verification};
use exchange_messages::{
    AccountId, ClOrdId, Command, CommandKind, ExchangeRules, InstrumentId, ParticipantId,
};
use std::collections::BTreeSet;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Attachments, Event, SessionId};

impl Exchange {
    /// Cancels one order, found by its session and ClOrdID.
    pub(crate) fn cancel_for(&mut self, command: &CancelFor, context: &mut CommandContext<'_>) {
        let CancelFor { session, cl_ord_id, act } = *command;
        let key = self.cl_ord_ids.key(session, cl_ord_id);
        // Under rules version 1, only the order's current ClOrdID identifies it.
        let is_former = |id| matches!(self.cl_ord_ids.get(id).state, ClOrdIdState::Redirect(_));
        let used =
            if !self.rules.former_ids_find_the_order() && self.cl_ord_ids.find(&key).is_some_and(is_former) {
                ClOrdIdUse::Unused
            } else {
                self.look_up(&key, IdCheck::default())
            };
        let slot = match used {
            ClOrdIdUse::Order(KnownOrder::Open(slot)) if self.pending_cancels.has(slot) => {
                self.report_pending(slot, context);
                return reject_command(CommandKind::CancelFor, RejectReason::TooLate, context);
            }
            ClOrdIdUse::Order(KnownOrder::Open(slot)) => slot,
            ClOrdIdUse::Order(KnownOrder::Closed(_)) | ClOrdIdUse::Ended(_) => {
                return reject_command(CommandKind::CancelFor, RejectReason::TooLate, context);
            }
            ClOrdIdUse::Unused | ClOrdIdUse::Unchecked => {
                return reject_command(CommandKind::CancelFor, RejectReason::UnknownOrder, context);
            }
        };
        self.cancel_resting(slot, CancelReason::Operator, ClOrdId::default(), context);
        context.events.announce(&mass_cancelled(MassScope::Session, session.0, 1, act));
    }

    /// Executes an operator's mass cancel, which can affect the orders of any session. Its result may come with
    /// a later command, so this function also attributes it to the operator.
    pub(crate) fn mass_cancel_for(&mut self, command: &MassCancelFor, context: &mut CommandContext<'_>) {
        let MassCancelFor { scope, subject, act, .. } = *command;
        let mut begin = |exchange: &mut Self, scope: OrderScope<'_>, matches: &dyn Fn(&Order) -> bool| {
            exchange.begin_cancel(scope, CancelReason::Operator, context, matches)
        };
        let begun = match scope {
            MassScope::Everything => begin(self, OrderScope::All, &|_| true),
            MassScope::Instrument => begin(self, OrderScope::Instrument(InstrumentId(subject)), &|_| true),
            MassScope::Session => begin(self, OrderScope::Session(SessionId(subject)), &|_| true),
            MassScope::Participant => self
                .with_scope_of_participant(ParticipantId(subject), |exchange, scope| {
                    begin(exchange, scope, &|order| order.participant.0 == subject)
                }),
            MassScope::Account => self.with_scope_of_account(AccountId(subject), |exchange, scope| {
                begin(exchange, scope, &|order| { order.view.account }.0 == subject)
            }),
        };
        let (body, before) = (mass_cancelled(scope, subject, begun.count, act), context.events.savepoint());
        context.events.announce(&body);
        self.attribute_command(Command::MassCancelFor(command), context);
        if begun.pending.is_some() {
            let result =
                context.events.last().and_then(|last| Event::read_verified(context.events.bytes(last)).ok());
            let mut attached = AttachmentBuffer::default();
            attached.set(result.expect("it was just written").attachments());
            context.events.roll_back(before, |_| {});
            self.finish_cancel(begun, CancelResult::Operator(body), attached.get(), context);
        }
    }

    /// Sets or clears the operators' kill switch for a participant. Stopping a participant cancels all its
    /// orders.
    pub(crate) fn set_trading(&mut self, command: &SetTrading, context: &mut CommandContext<'_>) {
        let SetTrading { participant, trading, act, .. } = *command;
        match self.ledger.accounts.participant_mut(participant) {
            Ok(found) => found.trading = trading,
            Err(reason) => return reject_command(CommandKind::SetTrading, reason, context),
        }
        if trading == Trading::Stopped {
            self.cancel_orders_of(participant, context);
        }
        context.events.announce(&TradingChanged { participant, trading, reserved: [0; 3], act });
    }

    pub(crate) fn set_verification(&mut self, command: &SetVerification, context: &mut CommandContext<'_>) {
        let SetVerification { participant, verification, act, .. } = *command;
        match self.ledger.accounts.participant_mut(participant) {
            Ok(found) => found.verification = verification,
            Err(reason) => return reject_command(CommandKind::SetVerification, reason, context),
        }
        if verification == Verification::Suspended {
            self.cancel_orders_of(participant, context);
        }
        context.events.announce(&VerificationChanged { participant, verification, reserved: [0; 3], act });
    }

    fn cancel_orders_of(&mut self, participant: ParticipantId, context: &mut CommandContext<'_>) {
        self.with_scope_of_participant(participant, |exchange, scope| {
            exchange.cancel_without_result(scope, CancelReason::ParticipantStopped, context, |order| {
                order.participant == participant
            });
        });
    }

    /// Cancels the orders of an account that may no longer pay, since their fills could not be rejected.
    pub(crate) fn cancel_orders_of_account(
        &mut self,
        account: AccountId,
        reason: CancelReason,
        context: &mut CommandContext<'_>,
    ) {
        let is_in_use =
            self.ledger.account_status(account).is_some_and(|(status, _)| status != AccountStatus::Closed);
        if is_in_use && self.rules.restrictions_cancel_orders() {
            self.with_scope_of_account(account, |exchange, scope| {
                exchange.cancel_without_result(
                    scope,
                    reason,
                    context,
                    |order| { order.view.account } == account,
                );
            });
        }
    }

    /// When rules version 11 begins, cancels the orders of the accounts that were restricted before.
    pub(crate) fn cancel_orders_of_restricted_accounts(&mut self, context: &mut CommandContext<'_>) {
        let is_restricted = |account: &AccountId| {
            self.ledger.account_status(*account).is_some_and(|(status, _)| status.is_restricted())
        };
        let accounts: BTreeSet<_> =
            self.orders.slots().map(|(_, order)| order.view.account).filter(is_restricted).collect();
        self.cancel_without_result(OrderScope::All, CancelReason::Operator, context, |order| {
            accounts.contains(&{ order.view.account })
        });
    }

    /// Calls `act` with a scope that includes all orders of the participant.
    fn with_scope_of_participant<T>(
        &mut self,
        participant: ParticipantId,
        act: impl FnOnce(&mut Self, OrderScope<'_>) -> T,
    ) -> T {
        self.with_owners(participant, |exchange, owners| {
            let is_complete = exchange.have_all_orders(owners, participant);
            act(exchange, if is_complete { OrderScope::Sessions(owners) } else { OrderScope::All })
        })
    }

    /// Calls `act` with a scope that includes all orders for the account.
    fn with_scope_of_account<T>(
        &mut self,
        account: AccountId,
        act: impl FnOnce(&mut Self, OrderScope<'_>) -> T,
    ) -> T {
        let Some(participant) = self.ledger.owner(account) else {
            return act(self, OrderScope::SessionsOrUnchecked(&[]));
        };
        self.with_owners(participant, |exchange, owners| {
            let is_complete = exchange.have_all_orders(owners, participant);
            act(exchange, if is_complete { OrderScope::SessionsOrUnchecked(owners) } else { OrderScope::All })
        })
    }

    /// Called when an operator sets the log's clock back to `now`. Recorded times that would then lie in the
    /// future, such as the start of the trading day, are clamped to `now`. Orders and holds keep the expiry
    /// times that were reported to their owners.
    pub(crate) fn reset_time(&mut self, now: wire::Nanos) {
        self.day_began = self.day_began.min(now);
        self.ledger.books.handle_time(now);
        self.sessions.reset_time(now);
        self.disconnects.reset_time(now);
        self.reset_call_times(now);
        self.reset_contract_times(now);
    }

    /// Ends the trading day. An exchange that never closes expires its day orders first, in slices if they are many.
    /// Its trades stay, because the last of them were made only a moment ago.
    pub(crate) fn end_day(&mut self, command: &EndDay, context: &mut CommandContext<'_>) {
        let is_ending = self.pending_cancels.has_day_end();
        self.report_all_slices(context);
        if is_ending {
            // The sender has repeated the command because the day had not ended yet. It must not end the next day too.
            return;
        }
        let keep_phases =
            context.attachments.value::<KeepPhases>().filter(|_| self.rules.ends_days_while_open());
        let Some(keep_phases) = keep_phases else {
            return match self.end_day_after_close(command.act, context) {
                Ok(()) => self.begin_day(command.act, Attachments::NONE, context),
                Err(reason) => reject_command(CommandKind::EndDay, reason, context),
            };
        };
        let is_for_today = |order: &Order| {
            order.terms().time_in_force == TimeInForce::Day || checks::is_immediate(order.terms())
        };
        let begun = if self.rules.slices_all_cancels() {
            self.begin_cancel(OrderScope::All, CancelReason::Expired, context, is_for_today)
        } else {
            BegunCancel::done(self.cancel_all(OrderScope::All, CancelReason::Expired, context, is_for_today))
        };
        let attached = AttachmentBuffer::of(&keep_phases);
        self.finish_cancel(begun, CancelResult::DayEnd(command.act), attached.get(), context);
        if self.pending_cancels.has_day_end() && context.sender.gateway == wire::OPERATORS {
            // The audit data go on the command's last event, which must not be a member's report.
            self.announce_unchanged_limit(command.act, context);
        }
    }

    /// Centres the static corridors on the current reference prices.
    pub(crate) fn centre_corridors(&mut self) {
        self.instruments.iter_mut().for_each(|found| found.prices.static_reference = found.reference);
    }

    /// Clears the ClOrdIDs and the day volumes, and announces the end of the day with these attachments.
    pub(crate) fn begin_day(
        &mut self,
        act: OperatorAction,
        attached: Attachments<'_>,
        context: &mut CommandContext<'_>,
    ) {
        self.ledger.accounts.end_day();
        self.remove_settled_contracts(context);
        if self.rules.frees_holdings() {
            self.free_unused_holdings();
        }
        self.cl_ord_ids.end_day();
        self.mass_cancels.clear();
        if self.rules.forgets_old_ids() {
            self.begin_eviction(context.seq);
        }
        context.events.announce(&DayEnded { act });
        context.events.attach(attached);
        if self.rules.announces_trading_days() {
            self.day_began = context.timestamp;
            context.events.announce(&TradingDayBegan { since: context.timestamp });
        }
    }

    /// Makes the day's trades final. Fails unless every instrument is closed, halted or a contract.
    fn end_day_after_close(
        &mut self,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        for id in self.instruments.numbers() {
            let is_closing = |found: &Instrument| {
                found.market.phase == Phase::ClosingAuction && found.prices.call.is_some()
            };
            if context.is_from_calendar() && self.instruments.get(id).is_some_and(is_closing) {
                self.change_phase(id, Phase::Closed, act, context);
            }
        }
        let may_be_halted = self.rules.halts_outlast_the_calendar();
        let skips_close = |found: &Instrument| {
            may_be_halted && found.market.phase == Phase::Halted || found.market.id.is_contract()
        };
        if self.instruments.iter().any(|found| found.market.phase != Phase::Closed && !skips_close(found)) {
            return Err(RejectReason::MarketNotClosed);
        }
        for id in self.instruments.numbers() {
            if self.instruments.get(id).is_some_and(skips_close) {
                self.cancel_after_close(id, context);
            }
        }
        if self.rules.busts_restore_prices() {
            self.instruments.iter_mut().for_each(|found| found.settle_prices(self.trades.last, self.rules));
        }
        if self.echoes.is_in_use() {
            for party in self.trades.iter().flat_map(|trade| [&trade.buyer, &trade.seller]) {
                self.echoes.release(party.echo);
            }
        }
        self.stop_index.change_starts(|_, start, secured| Some(TrailStart { secured, ..start }));
        self.trades.end_day();
        Ok(())
    }
}

pub(crate) fn mass_cancelled(
    scope: MassScope,
    subject: u32,
    count: u32,
    act: OperatorAction,
) -> MassCancelledFor {
    MassCancelledFor { scope, reserved: [0; 3], subject, count, reserved2: [0; 4], act }
}
