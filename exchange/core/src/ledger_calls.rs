//! Passes commands to the ledger, and lends it the sessions through which it responds.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::Instruments;
use crate::orders::SessionOrders;
use crate::orders::open_orders::OpenOrders;
use crate::sessions::keys::Key;
use crate::sessions::{Owner, Sessions};
use app::EventSink;
use exchange_messages::batch::Step;
use exchange_messages::command::{
    LedgerBatch, MoveAccount, MoveMoney, SetAccountStatus, SetLedgerRights, TransferLegs, VoidHold,
};
use exchange_messages::event::{CancelReason, MoneyTransferred, RejectReason};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::keys::{ApiKey, Scopes};
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::{AccountId, Command, CommandKind, ExchangeRules, InstrumentId, ParticipantId};
use ledger::{Context, Ledger, MovedSession, Parties};
use wire::{Attachments, EventBody, Nanos, ReportSeq, Rules, SessionId};

impl Exchange {
    #[inline(always)]
    fn call_ledger<R>(
        &mut self,
        context: &mut CommandContext<'_>,
        call: impl FnOnce(&mut Ledger, &mut Context<'_, Clients<'_>>) -> R,
    ) -> R {
        let parties = Clients {
            uses_fast_path: self.uses_fast_path(),
            sessions: &mut self.sessions,
            session_orders: &mut self.session_orders,
            orders: &self.orders,
            instruments: &self.instruments,
            sender: context.sender,
            rules: self.rules,
        };
        let CommandContext { seq, timestamp, chain, attachments, .. } = *context;
        call(
            &mut self.ledger,
            &mut Context { seq, timestamp, chain, attachments, events: context.events, parties },
        )
    }

    pub(crate) fn execute_ledger_command(
        &mut self,
        session: SessionId,
        client_seq: u32,
        command: &Command<'_>,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        self.call_ledger(context, |ledger, context| {
            ledger.execute(session, client_seq, command, check, context);
        });
    }

    pub(crate) fn execute_legs_command(
        &mut self,
        command: &TransferLegs,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        self.call_ledger(context, |ledger, context| ledger.execute_legs(command, check, context));
    }

    pub(crate) fn execute_batch(
        &mut self,
        batch: &LedgerBatch,
        is_quarantined: bool,
        context: &mut CommandContext<'_>,
    ) {
        self.call_ledger(context, |ledger, context| ledger.execute_batch(batch, is_quarantined, context));
        for account in self.ledger.take_restricted_accounts() {
            self.cancel_orders_of_account(account, CancelReason::MassCancel, context);
        }
    }

    #[cold]
    pub(crate) fn expire_holds(&mut self, context: &mut CommandContext<'_>) {
        self.call_ledger(context, |ledger, context| ledger.expire_holds(context));
    }

    pub(crate) fn move_money(&mut self, command: &MoveMoney, context: &mut CommandContext<'_>) {
        if let Err(reason) = self.call_ledger(context, |ledger, context| ledger.move_money(command, context))
        {
            reject_command(CommandKind::MoveMoney, reason, context);
        }
    }

    pub(crate) fn set_account_status(
        &mut self,
        command: &SetAccountStatus,
        context: &mut CommandContext<'_>,
    ) {
        // The audit trail shows only a command's last event. Emit the cancellations first, so that it shows the
        // change of the account's status.
        if command.status.is_restricted() {
            let account = self.ledger.named_account(command.account, context.attachments);
            self.cancel_orders_of_account(account, CancelReason::Operator, context);
        }
        if let Err(reason) =
            self.call_ledger(context, |ledger, context| ledger.set_account_status(command, context))
        {
            reject_command(CommandKind::SetAccountStatus, reason, context);
        }
    }

    pub(crate) fn move_account(&mut self, command: &MoveAccount, context: &mut CommandContext<'_>) {
        if let Err(reason) =
            self.call_ledger(context, |ledger, context| ledger.move_account(command, context))
        {
            reject_command(CommandKind::MoveAccount, reason, context);
        }
    }

    pub(crate) fn set_ledger_rights(&mut self, command: &SetLedgerRights, context: &mut CommandContext<'_>) {
        if let Err(reason) =
            self.call_ledger(context, |ledger, context| ledger.set_ledger_rights(command, context))
        {
            reject_command(CommandKind::SetLedgerRights, reason, context);
        }
    }

    pub(crate) fn void_hold(&mut self, command: &VoidHold, context: &mut CommandContext<'_>) {
        if let Err(reason) = self.call_ledger(context, |ledger, context| ledger.void_hold(command, context)) {
            return reject_command(CommandKind::VoidHold, reason, context);
        }
        self.announce_executed(command, command.act, context);
        // The audit trail needs the full strings of a long name or id.
        let strings = context.attachments.strings();
        context.events.change_last(|to| strings.for_each(|string| _ = to.add_string(string.as_bytes())));
    }
}

/// What the ledger sees of the exchange during one command.
struct Clients<'e> {
    sessions: &'e mut Sessions,
    session_orders: &'e mut SessionOrders,
    orders: &'e OpenOrders,
    instruments: &'e Instruments,
    /// The gateway instance that sent the command.
    sender: Owner,
    rules: Rules,
    uses_fast_path: bool,
}

impl Parties for Clients<'_> {
    #[inline(always)]
    fn participant(&self, session: SessionId) -> ParticipantId {
        self.sessions.participant(session)
    }

    #[inline(always)]
    fn admit(&mut self, session: SessionId, client_seq: u32) -> Result<(), RejectReason> {
        if !self.sessions.accept_message(session, self.sender, client_seq) {
            Err(RejectReason::NotLoggedOn)
        } else if self.sessions.copies.has_any(session) {
            Err(RejectReason::DropCopyOnly)
        } else {
            Ok(())
        }
    }

    #[inline(always)]
    fn moved(&self, session: SessionId) -> Option<MovedSession> {
        self.sessions.moved.get(&session).copied()
    }

    #[inline(always)]
    fn report<B: EventBody>(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        body: &B,
        attached: Attachments<'_>,
    ) {
        self.sessions.report_with(events, session, body, attached);
    }

    #[inline(always)]
    fn report_compactly(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        begins_request: bool,
        body: &MoneyTransferred,
        step: Step,
    ) {
        self.sessions.report_compactly(events, session, begins_request, body, step);
    }

    fn roll_back_report(&mut self, session: SessionId) {
        self.sessions.roll_back_report(session);
    }

    #[inline(always)]
    fn allows_fast_path(&self, session: SessionId) -> bool {
        self.uses_fast_path && self.sessions.is_near(session) && self.sessions.acts_for_none()
    }

    #[inline(always)]
    fn next_report(&mut self, session: SessionId) -> ReportSeq {
        self.sessions.next_report(session)
    }

    fn key_scopes(&self, agent: SessionId, key: SessionId, now: Nanos) -> Scopes {
        self.sessions.keys.scopes(agent, key, now)
    }

    #[inline(always)]
    fn act_for(&mut self, acting: Option<(SessionId, SessionId)>) {
        self.sessions.act_for(acting);
    }

    fn key(&self, key: SessionId) -> Option<ApiKey> {
        self.sessions.keys.get(key).map(|key| key.state)
    }

    fn add_key(
        &mut self,
        maker: SessionId,
        state: ApiKey,
        most: u32,
        now: Nanos,
    ) -> Result<SessionId, RejectReason> {
        let participant = self.sessions.participant(maker);
        let key = Key { participant, state, maker: self.rules.revokes_descendant_keys().then_some(maker) };
        self.sessions.keys.add_own(key, most, self.rules, now, self.session_orders)
    }

    fn revoke_key(&mut self, participant: ParticipantId, key: SessionId) -> Result<(), RejectReason> {
        self.sessions
            .keys
            .get(key)
            .filter(|found| found.participant == participant)
            .ok_or(RejectReason::OutOfRange)?;
        self.sessions.keys.revoke(key)
    }

    fn announce_key(&self, events: &mut EventSink, key: SessionId) {
        self.sessions.announce_key(key, events);
    }

    fn instruments(&self) -> impl Iterator<Item = InstrumentId> {
        self.instruments.numbers()
    }

    fn has_orders(&self, account: AccountId) -> bool {
        self.orders.slots().any(|(_, order)| { order.view.account } == account)
    }
}
