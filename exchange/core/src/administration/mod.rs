//! Administrative commands: they define currencies, participants, accounts, sessions and instruments, move
//! money and shares, and set limits and permissions.

pub(crate) mod corrections;
pub(crate) mod customers;
pub(crate) mod proposals;
pub(crate) mod quarantine;
pub(crate) mod raised_limits;
pub(crate) mod supervision;

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, LADDER_DIRECTIONS, are_valid, base_digits};
use crate::limits::{MAX_CURRENCY_DECIMALS, MAX_FINER_DECIMALS};
use crate::sessions::MovedSession;
use crate::sessions::drop_copies::DropCopySource;
use exchange_messages::auction::PriceControls;
use exchange_messages::batch::MovementId;
use exchange_messages::command::{
    AssignSession, BeginNumbers, DefineAccount, DefineCurrency, DefineInstrument, DefineParticipant,
    LogoutReason, MoveShares, NameSession, ResetSession, SetBands, SetDropCopy, SetLead, SetLimits,
    SetPermission,
};
use exchange_messages::event::{
    AccountDefined, BandsChanged, CurrencyDefined, DropCopyChanged, InstrumentDefined, LeadChanged,
    LimitsChanged, ParticipantDefined, PermissionChanged, RejectReason, SessionAssigned, SessionNamed,
    SessionReset, SharesMoved,
};
use exchange_messages::market::{BaseAsset, MarketTerms};
use exchange_messages::operators::FirstFree;
use exchange_messages::operators::{NamedCurrency, NamedInstrument};
use exchange_messages::terms::{DropCopy, InstrumentTerms, MassScope, Permission, RiskLimits, Transfer};
use exchange_messages::{
    AccountId, AttachmentKind, CommandKind, CompId, CurrencyId, ExchangeRules, InstrumentId, Money,
    ParticipantId, ParticipantName, Price, Qty,
};
use ledger::Market;
use twox_hash::XxHash3_64;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, EventBody, Nanos, SessionId};
use zerocopy::IntoBytes;

/// Emits the command's success event or its rejection.
fn announce_result<B: EventBody>(
    kind: CommandKind,
    done: Result<B, RejectReason>,
    context: &mut CommandContext<'_>,
) {
    match done {
        Ok(body) => context.events.announce(&body),
        Err(reason) => reject_command(kind, reason, context),
    }
}

/// The price controls that are attached to the command, if there are any.
fn attached_controls(context: &CommandContext<'_>) -> Result<Option<PriceControls>, RejectReason> {
    let valid =
        |_| context.attachments.value().filter(PriceControls::is_valid).ok_or(RejectReason::OutOfRange);
    context.attachments.get(AttachmentKind::PriceControls).map(valid).transpose()
}

/// If `controls` is given, sets the instrument's price controls and reports them as an attachment on the last
/// event.
fn apply_controls(
    instrument: &mut Instrument,
    controls: Option<PriceControls>,
    context: &mut CommandContext<'_>,
) {
    if let Some(controls) = controls {
        instrument.set_controls(controls);
        context.events.attach(AttachmentBuffer::of(&controls).get());
    }
}

impl Exchange {
    /// Chooses the id of a new currency or instrument. Commands prepared concurrently may all propose the
    /// same id, so a command with `FirstFree` gets the first free id at or above `named`.
    fn number_for(&self, named: u32, is_taken: impl Fn(u32) -> bool, context: &CommandContext<'_>) -> u32 {
        let is_chosen = self.rules.chooses_numbers() && context.attachments.value::<FirstFree>().is_some();
        (named..=u32::MAX).find(|number| !is_chosen || !is_taken(*number)).unwrap_or(named)
    }

    pub(crate) fn define_instrument(&mut self, command: &DefineInstrument, context: &mut CommandContext<'_>) {
        let mut terms = command.terms;
        let is_taken = |number| u16::try_from(number).is_ok_and(|slot| self.instruments.is_slot_taken(slot));
        terms.instrument.0 = self.number_for(terms.instrument.0, is_taken, context);
        let Some((controls, market)) = self.try_define_instrument(terms, context) else {
            return reject_command(CommandKind::DefineInstrument, RejectReason::InstrumentRefused, context);
        };
        let instrument = self.instruments.existing(terms.instrument);
        context.events.announce(&InstrumentDefined { terms: instrument.terms });
        let mut attached = AttachmentBuffer::default();
        if let Some(controls) = controls {
            instrument.set_controls(controls);
            attached.add(&controls);
        }
        if market != MarketTerms::of(&instrument.terms) {
            market.write(&mut attached);
        }
        context.events.attach(attached.get());
    }

    fn try_define_instrument(
        &mut self,
        terms: InstrumentTerms,
        context: &CommandContext<'_>,
    ) -> Option<(Option<PriceControls>, MarketTerms)> {
        if terms.instrument.is_contract() || self.instruments.is_symbol_taken(terms.symbol, context.timestamp)
        {
            return None;
        }
        let controls = attached_controls(context).ok()?;
        let mut market = self.changed_terms(&MarketTerms::of(&terms), context)?;
        market.base = context.attachments.value().map_or(CurrencyId(0), |BaseAsset(base)| base);
        let base_digits =
            base_digits(&terms, market.base, &self.ledger.accounts).filter(|_| !market.is_delisted)?;
        self.add_instrument(&terms)?;
        self.instruments.set_market_terms(terms.instrument, &market, base_digits);
        Some((controls, market))
    }

    /// Adds an instrument with its ladders. Returns `None` if its terms are invalid, or its id or symbol is in use.
    pub(crate) fn add_instrument(&mut self, terms: &InstrumentTerms) -> Option<()> {
        let orders = &mut self.orders;
        let open = || LADDER_DIRECTIONS.map(|direction| orders.open(direction))[0].0;
        self.instruments.define(terms, self.rules, &self.ledger.accounts, open)?;
        let instrument = self.instruments.existing(terms.instrument);
        self.general_halt.cover(&mut instrument.terms);
        instrument.market.phase = instrument.terms.phase;
        Some(())
    }

    pub(crate) fn set_bands(&mut self, command: &SetBands, context: &mut CommandContext<'_>) {
        let SetBands { instrument: id, mut bands, act, .. } = *command;
        let fits_cap = self.bands_fit_cap(id, bands);
        let Some(instrument) = self.instruments.get_mut(id) else {
            return reject_command(CommandKind::SetBands, RejectReason::UnknownInstrument, context);
        };
        let Some(controls) = attached_controls(context).ok().filter(|_| are_valid(&bands)) else {
            return reject_command(CommandKind::SetBands, RejectReason::OutOfRange, context);
        };
        if id.is_contract() && controls.is_some_and(|controls| controls != PriceControls::default()) {
            return reject_command(CommandKind::SetBands, RejectReason::UnsupportedOrder, context);
        }
        if !fits_cap {
            return reject_command(CommandKind::SetBands, RejectReason::PriceTooLarge, context);
        }
        if { bands.reference } != Price(0) {
            instrument.set_reference(bands.reference, self.trades.last, self.rules);
        }
        bands.reference = instrument.reference;
        instrument.terms.bands = bands;
        context.events.announce(&BandsChanged { instrument: id, reserved: [0; 4], bands, act });
        apply_controls(instrument, controls, context);
    }

    pub(crate) fn set_lead(&mut self, command: &SetLead, context: &mut CommandContext<'_>) {
        let SetLead { instrument: id, mut lead, act } = *command;
        lead.reserved = [0; 3];
        let known = self.ledger.accounts.is_known_or_none(lead.participant);
        let done = match self.instruments.get_mut(id) {
            None => Err(RejectReason::UnknownInstrument),
            Some(_) if !known => Err(RejectReason::UnknownParticipant),
            Some(_) if lead.share > 100 => Err(RejectReason::OutOfRange),
            Some(instrument) => {
                instrument.terms.lead = lead;
                instrument.market.lead = lead.participant;
                instrument.market.lead_share = lead.share;
                Ok(LeadChanged { instrument: id, lead, act })
            }
        };
        announce_result(CommandKind::SetLead, done, context);
    }

    /// The reason to reject an operator's command that was composed for another instrument or currency of the same id.
    pub(crate) fn misnamed_object(&self, context: &CommandContext<'_>) -> Option<RejectReason> {
        if context.sender.gateway != wire::OPERATORS || !self.rules.checks_names_of_objects() {
            return None;
        }
        self.misnamed_in(context.attachments)
    }

    pub(crate) fn misnamed_in(&self, attached: wire::Attachments<'_>) -> Option<RejectReason> {
        if let Some(NamedInstrument { instrument, symbol }) = attached.value()
            && self.instruments.get(instrument).is_some_and(|found| { found.terms.symbol } != symbol)
        {
            return Some(RejectReason::UnknownInstrument);
        }
        let NamedCurrency { currency, code } = attached.value()?;
        (self.ledger.accounts.currency(currency)?.code != code).then_some(RejectReason::UnknownCurrency)
    }

    pub(crate) fn define_currency(&mut self, command: &DefineCurrency, context: &mut CommandContext<'_>) {
        let DefineCurrency { currency, decimals, code, .. } = *command;
        // The casts to `u16` cannot truncate, because the currency limit is far below `u16::MAX`.
        let is_taken = |number| self.ledger.accounts.currency(CurrencyId(number as u16)).is_some();
        let currency = CurrencyId(self.number_for(currency.0.into(), is_taken, context) as u16);
        let most =
            if self.rules.allows_fine_currencies() { MAX_CURRENCY_DECIMALS } else { MAX_FINER_DECIMALS };
        let done = self.ledger.accounts.define_currency(currency, decimals, most, code);
        let done = done.map(|()| CurrencyDefined { currency, decimals, reserved: [0; 5], code });
        announce_result(CommandKind::DefineCurrency, done, context);
    }

    pub(crate) fn define_participant(
        &mut self,
        command: &DefineParticipant,
        context: &mut CommandContext<'_>,
    ) {
        let DefineParticipant { participant, name, .. } = *command;
        let done = if ParticipantName::new(name.as_bytes()) == Ok(name) {
            self.ledger.accounts.define_participant(participant)
        } else {
            Err(RejectReason::OutOfRange)
        };
        let done = done.map(|()| ParticipantDefined { participant, reserved: [0; 4], name });
        announce_result(CommandKind::DefineParticipant, done, context);
    }

    pub(crate) fn define_account(&mut self, command: &DefineAccount, context: &mut CommandContext<'_>) {
        let DefineAccount { account, participant } = *command;
        let done = self.ledger.accounts.define_account(account, participant);
        announce_result(
            CommandKind::DefineAccount,
            done.map(|()| AccountDefined { account, participant }),
            context,
        );
    }

    pub(crate) fn assign_session(&mut self, command: &AssignSession, context: &mut CommandContext<'_>) {
        let AssignSession { session, participant } = *command;
        let done = if self.sessions.get(session).is_none() {
            Err(RejectReason::OutOfRange)
        } else if !self.ledger.accounts.is_known_or_none(participant) {
            Err(RejectReason::UnknownParticipant)
        } else {
            let now = MovedSession { by: context.seq, at: context.timestamp };
            if self.sessions.participant(session) != participant {
                self.mass_cancels.remove_owner(session);
            }
            self.sessions.assign(session, participant, self.rules.tracks_moved_sessions().then_some(now));
            Ok(SessionAssigned { session, participant })
        };
        announce_result(CommandKind::AssignSession, done, context);
    }

    /// Resets a session's FIX sequence numbers at the first logon of a new day, provided that the client has
    /// reset its own. The day starts at the command's `since`, or with the trading day if that is 0.
    pub(crate) fn begin_numbers(&mut self, command: &BeginNumbers, context: &mut CommandContext<'_>) {
        let BeginNumbers { session, client_seq, since } = *command;
        let since = if since == Nanos(0) { self.day_began } else { since };
        if self.sessions.may_begin_numbers(session, client_seq, since) {
            self.restart_numbers(session, OperatorAction::default(), context);
        }
    }

    pub(crate) fn reset_session(&mut self, command: &ResetSession, context: &mut CommandContext<'_>) {
        let ResetSession { session, act } = *command;
        let was_owned = self.sessions.get(session).is_some_and(|known| known.owner.is_some());
        if !self.restart_numbers(session, act, context) {
            return reject_command(CommandKind::ResetSession, RejectReason::OutOfRange, context);
        }
        if was_owned {
            // The reset makes the gateway disconnect the client without sending a `SessionLogout` command, so
            // apply cancel on disconnect here.
            self.end_connection(session, LogoutReason::Gateway, context);
        }
    }

    fn restart_numbers(
        &mut self,
        session: SessionId,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let begun = self.sessions.begin_numbers(session, context.timestamp).is_some();
        if begun {
            self.report(context, session, &SessionReset { session, act });
        }
        begun
    }

    pub(crate) fn name_session(&mut self, command: &NameSession, context: &mut CommandContext<'_>) {
        let NameSession { session, comp_id } = *command;
        let done = if comp_id.is_empty() || CompId::new(comp_id.as_bytes()) == Ok(comp_id) {
            self.sessions.name(session, comp_id)
        } else {
            Err(RejectReason::OutOfRange)
        };
        announce_result(CommandKind::NameSession, done.map(|()| SessionNamed { session, comp_id }), context);
    }

    /// Deposits or withdraws shares. Their ids share one namespace with those of money.
    pub(crate) fn move_shares(&mut self, command: &MoveShares, context: &mut CommandContext<'_>) {
        let MoveShares { account, instrument, direction, qty, act, .. } = *command;
        let funded = self.instruments.get(instrument).is_some_and(|found| found.market.is_funded());
        let account = self.ledger.named_account(account, context.attachments);
        let id =
            context.attachments.value::<MovementId>().filter(|_| self.rules.identifies_share_movements());
        let fields = MoveShares { account, reserved: [0; 7], act: OperatorAction::default(), ..*command };
        let fields = XxHash3_64::oneshot_with_seed(CommandKind::MoveShares as u64, fields.as_bytes());
        let done = if let Err(reason) = self.ledger.check_movement_id(id, fields) {
            Err(reason)
        } else if self.ledger.trading_owner(account).is_none() {
            Err(RejectReason::UnknownAccount)
        } else if self.instruments.get(instrument).is_none() {
            Err(RejectReason::UnknownInstrument)
        } else if instrument.is_contract() {
            Err(RejectReason::UnsupportedOrder)
        } else if qty == Qty(0) || self.instruments.existing(instrument).market.has_base() {
            Err(RejectReason::OutOfRange)
        } else {
            match direction {
                Transfer::Deposit => self.ledger.accounts.deposit_shares(account, instrument, qty),
                Transfer::Withdrawal => {
                    self.ledger.accounts.withdraw_shares(account, instrument, qty, funded)
                }
            }
        };
        let done = done.map(|holding| SharesMoved {
            account,
            instrument,
            direction,
            reserved: [0; 7],
            qty,
            position: i64::try_from(holding.position).unwrap_or(if holding.position < 0 {
                i64::MIN
            } else {
                i64::MAX
            }),
            withheld: if funded { holding.open_sells } else { Qty(0) },
            act,
        });
        self.ledger.record_movement(id.filter(|_| done.is_ok()), fields);
        announce_result(CommandKind::MoveShares, done, context);
    }

    pub(crate) fn set_limits(&mut self, command: &SetLimits, context: &mut CommandContext<'_>) {
        let SetLimits { account, instrument, mut limits, act } = *command;
        limits.reserved = [0; 4];
        let account = self.ledger.named_account(account, context.attachments);
        let done = if self.ledger.trading_owner(account).is_none() {
            Err(RejectReason::UnknownAccount)
        } else if instrument != InstrumentId::ALL && self.instruments.get(instrument).is_none() {
            Err(RejectReason::UnknownInstrument)
        } else if { limits.order_value } < Money(0) {
            Err(RejectReason::OutOfRange)
        } else {
            self.ledger.accounts.set_limits(account, instrument, limits)
        };
        if done.is_ok() {
            self.ledger.record_rights(account, limits != RiskLimits::default());
        }
        let done = done.map(|()| LimitsChanged { account, instrument, limits, act });
        announce_result(CommandKind::SetLimits, done, context);
    }

    pub(crate) fn set_permission(&mut self, command: &SetPermission, context: &mut CommandContext<'_>) {
        let SetPermission { account, instrument, permission, act, .. } = *command;
        let account = self.ledger.named_account(account, context.attachments);
        let done = if self.ledger.trading_owner(account).is_none() {
            Err(RejectReason::UnknownAccount)
        } else if instrument != InstrumentId::ALL && self.instruments.get(instrument).is_none() {
            Err(RejectReason::UnknownInstrument)
        } else {
            self.ledger.accounts.set_permission(account, instrument, permission)
        };
        if done.is_ok() {
            self.ledger.record_rights(account, permission != Permission::Trade);
        }
        let done =
            done.map(|()| PermissionChanged { account, instrument, permission, reserved: [0; 7], act });
        announce_result(CommandKind::SetPermission, done, context);
    }

    pub(crate) fn set_drop_copy(&mut self, command: &SetDropCopy, context: &mut CommandContext<'_>) {
        let SetDropCopy { session, scope, copies, subject, act, .. } = *command;
        let done = self.drop_copy_source(scope, subject).and_then(|of| {
            let place = self.sessions.get(session).filter(|_| of != DropCopySource::Session(session));
            place.ok_or(RejectReason::OutOfRange)?;
            match copies {
                DropCopy::Given => self.sessions.copies.subscribe(of, session),
                DropCopy::Ended => self.sessions.copies.unsubscribe(of, session),
            }
        });
        let reserved = [0; 2];
        let done = done.map(|()| DropCopyChanged { session, scope, copies, reserved, subject, act });
        announce_result(CommandKind::SetDropCopy, done, context);
    }

    /// Resolves a command's scope and subject to a drop copy source. Fails if the subject does not exist.
    pub(crate) fn drop_copy_source(
        &self,
        scope: MassScope,
        subject: u32,
    ) -> Result<DropCopySource, RejectReason> {
        match scope {
            MassScope::Session => {
                let session = SessionId(subject);
                self.sessions
                    .get(session)
                    .map(|_| DropCopySource::Session(session))
                    .ok_or(RejectReason::OutOfRange)
            }
            MassScope::Account => {
                let account = AccountId(subject);
                let found = self.ledger.accounts.owner(account).ok_or(RejectReason::UnknownAccount);
                found.map(|_| DropCopySource::Account(account))
            }
            MassScope::Participant => {
                let participant = ParticipantId(subject);
                let found =
                    self.ledger.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant);
                found.map(|_| DropCopySource::Participant(participant))
            }
            MassScope::Instrument | MassScope::Everything => Err(RejectReason::OutOfRange),
        }
    }
}
