//! §1, §7, §8, §10: administrative commands.

use super::{ClOrdIdUse, Instrument, Model};
use exchange_messages::batch::MovementId;
use exchange_messages::command::{
    CancelFor, DefineAccount, DefineCurrency, DefineInstrument, DefineParticipant, EndDay, MassCancelFor,
    MoveMoney, MoveShares, SetBands, SetLead, SetLimits, SetPermission, SetTrading, SetVerification,
};
use exchange_messages::event::{
    AccountDefined, AdministrationRefused, BandsChanged, CancelReason, CurrencyDefined, DayEnded,
    InstrumentDefined, LeadChanged, LimitsChanged, MassCancelledFor, MoneyMoved, ParticipantDefined,
    PermissionChanged, RejectReason, SessionAssigned, SharesMoved, TradingChanged, TradingDayBegan,
    VerificationChanged,
};
use exchange_messages::market::HouseFees;
use exchange_messages::terms::{Checks, InstrumentTerms, MassScope, Phase, Trading, Transfer, Verification};
use exchange_messages::{
    ClOrdId, Command, CurrencyCode, InstrumentId, ParticipantId, ParticipantName, Price, Qty, Symbol,
};
use wire::operators::OperatorAction;

/// The highest price, and the largest quantity.
const MOST: i64 = 1 << 40;

/// What makes a deposit or withdrawal the same again: account, currency (or else instrument), direction, amount, and whether it is one
/// of fees.
pub(super) type Movement = (u32, Result<u16, u32>, Transfer, i128, bool);

fn are_valid_bands(bands: &exchange_messages::terms::Bands) -> bool {
    let (low, high) = ({ bands.low }.0, { bands.high }.0);
    [low, high, { bands.collar }.0, { bands.reference }.0].iter().all(|p| (0..=MOST).contains(p))
        && (low == 0 || high == 0 || low <= high)
}

impl Model {
    pub(super) fn refuse(&mut self, kind: u8, reason: RejectReason) {
        self.announce(AdministrationRefused { kind, reason, reserved: [0; 6] });
    }

    pub(super) fn administer(&mut self, command: &Command<'_>) {
        let refusal = match command {
            Command::DefineInstrument(c) => self.define_instrument(c),
            Command::DefineCurrency(c) => self.define_currency(c),
            Command::DefineParticipant(c) => self.define_participant(c),
            Command::DefineAccount(c) => self.define_account(c),
            Command::AssignSession(c) => {
                let (session, participant) = (c.session, c.participant);
                if !self.is_valid_session(session) {
                    Err(RejectReason::OutOfRange)
                } else if !self.is_known_or_none(participant) {
                    Err(RejectReason::UnknownParticipant)
                } else {
                    let before = self.participants_of.insert(session.0, participant.0).unwrap_or(0);
                    self.mass_cancels
                        .retain(|(first, _)| { first.session } != session || before == participant.0);
                    if self.rules >= 4 && before != 0 && before != participant.0 {
                        self.moved.insert(session.0, (self.seq, self.now));
                    }
                    self.announce(SessionAssigned { session, participant });
                    Ok(())
                }
            }
            Command::MoveMoney(c) => self.move_money(c),
            Command::MoveShares(c) => self.move_shares(c),
            Command::SetLimits(c) => self.set_limits(c),
            Command::SetBands(c) => self.set_bands(c),
            Command::SetLead(c) => self.set_lead(c),
            Command::SetTrading(c) => self.set_trading(c),
            Command::SetVerification(c) => self.set_verification(c),
            Command::SetPermission(c) => self.set_permission(c),
            Command::SetDropCopy(c) => self.set_drop_copy(c),
            Command::SetAccountStatus(c) => self.set_account_status(c),
            Command::RaiseLimit(c) => self.raise_limit(c),
            Command::MoveAccount(c) => self.move_account(c),
            Command::CancelFor(c) => self.cancel_for(c),
            Command::MassCancelFor(c) => {
                self.mass_cancel_for(c);
                Ok(())
            }
            Command::EndDay(c) => self.end_day(c),
            Command::BustTrade(c) => {
                self.bust(c);
                Ok(())
            }
            Command::CorrectTrade(c) => {
                self.correct(c);
                Ok(())
            }
            other => panic!("no administrative command: {other:?}"),
        };
        if let Err(reason) = refusal {
            self.refuse(command.kind() as u8, reason);
        }
    }

    fn is_known_or_none(&self, participant: ParticipantId) -> bool {
        participant.0 == 0 || self.participants.contains_key(&participant.0)
    }

    fn define_instrument(&mut self, c: &DefineInstrument) -> Result<(), RejectReason> {
        let mut t: InstrumentTerms = c.terms;
        while self.chooses_number() && self.is_slot_taken({ t.instrument }.0) {
            t.instrument.0 += 1;
        }
        let taken = self.is_slot_taken({ t.instrument }.0) || self.is_symbol_taken(t.symbol);
        let currency = match self.currencies.get(&{ t.currency }.0) {
            Some((decimals, _)) => (0..=12).contains(
                &(i32::from(*decimals) - i32::from(t.price_decimals) - i32::from(self.qty_decimals(&t))),
            ),
            None => { t.currency }.0 == 0 && t.checks != Checks::Funds,
        };
        let sane = { t.instrument }.0 < self.limits.instruments
            && Symbol::new(t.symbol.as_bytes()) == Ok(t.symbol)
            && t.price_decimals <= 12
            && self.qty_decimals(&t) <= 12
            && (1..=MOST).contains(&{ t.tick }.0)
            && (1..=MOST as u64).contains(&{ t.lot }.0)
            && are_valid_bands(&t.bands)
            && self.is_known_or_none(t.lead.participant)
            && t.lead.share <= 100
            && t.maker_fee <= 1_000_000
            && t.taker_fee <= 1_000_000;
        let market = (!taken && currency && sane).then_some(t).and_then(|t| self.new_market(t));
        let (Ok(controls), Some((t, market))) = (self.attached_controls(), market) else {
            return Err(RejectReason::InstrumentRefused);
        };
        let t = self.halt_with_all(t);
        self.markets.insert({ t.instrument }.0, market);
        let mut known = Instrument { terms: t, last: 0, reference: 0, prices: Default::default() };
        known.set_reference({ t.bands.reference }.0, 0);
        known.set_controls(controls.unwrap_or_default());
        self.instruments.insert({ t.instrument }.0, known);
        self.announce(InstrumentDefined { terms: t });
        Ok(())
    }

    /// §16: before rules 3 quantities are whole numbers.
    pub(super) fn qty_decimals(&self, terms: &InstrumentTerms) -> u8 {
        if self.rules >= 3 { terms.reserved } else { 0 }
    }

    fn chooses_number(&self) -> bool {
        self.rules >= 7 && self.attached.get().value::<exchange_messages::operators::FirstFree>().is_some()
    }

    fn define_currency(&mut self, c: &DefineCurrency) -> Result<(), RejectReason> {
        let mut number = { c.currency }.0;
        while self.chooses_number() && self.currencies.contains_key(&number) {
            number += 1;
        }
        if number == 0
            || u32::from(number) >= self.limits.currencies
            || c.decimals > if self.rules >= 6 { 18 } else { 12 }
            || CurrencyCode::new(c.code.as_bytes()) != Ok(c.code)
        {
            return Err(RejectReason::OutOfRange);
        }
        if self.currencies.contains_key(&number) || self.currencies.values().any(|(_, code)| *code == c.code)
        {
            return Err(RejectReason::AlreadyDefined);
        }
        self.currencies.insert(number, (c.decimals, c.code));
        let (currency, decimals, code) = (exchange_messages::CurrencyId(number), c.decimals, c.code);
        self.announce(CurrencyDefined { currency, decimals, reserved: [0; 5], code });
        Ok(())
    }

    fn define_participant(&mut self, c: &DefineParticipant) -> Result<(), RejectReason> {
        let number = { c.participant }.0;
        if number == 0
            || number >= self.limits.participants
            || ParticipantName::new(c.name.as_bytes()) != Ok(c.name)
        {
            return Err(RejectReason::OutOfRange);
        }
        if self.participants.contains_key(&number) {
            return Err(RejectReason::AlreadyDefined);
        }
        self.participants.insert(number, false);
        self.announce(ParticipantDefined { participant: c.participant, reserved: [0; 4], name: c.name });
        Ok(())
    }

    fn define_account(&mut self, c: &DefineAccount) -> Result<(), RejectReason> {
        let (account, participant) = (c.account, c.participant);
        if account.0 == 0 || account.0 >= self.limits.accounts {
            return Err(RejectReason::OutOfRange);
        }
        if !self.participants.contains_key(&participant.0) {
            return Err(RejectReason::UnknownParticipant);
        }
        if self.accounts.contains_key(&account.0) {
            return Err(RejectReason::AlreadyDefined);
        }
        self.accounts.insert(account.0, participant.0);
        self.announce(AccountDefined { account, participant });
        Ok(())
    }

    fn move_money(&mut self, c: &MoveMoney) -> Result<(), RejectReason> {
        let (account, currency, amount) = (self.named_account(c.account), c.currency, { c.amount }.0);
        let id = self.attached.get().value::<MovementId>().map(|id| id.id);
        let is_fees = self.attached.get().value::<HouseFees>().is_some();
        let movement = (account.0, Ok(currency.0), c.direction, amount, is_fees);
        match id.and_then(|id| self.movements.get(&id)) {
            Some(first) if *first == movement => return Err(RejectReason::DuplicateClOrdId),
            Some(_) => return Err(RejectReason::IdReused),
            None => {}
        }
        if !self.is_account(account) {
            return Err(RejectReason::UnknownAccount);
        }
        if !self.currencies.contains_key(&currency.0) {
            return Err(RejectReason::UnknownCurrency);
        }
        let total = self.deposits.get(&currency.0).copied().unwrap_or(0);
        let comes_in = c.direction == Transfer::Deposit;
        let is_too_much = total.checked_add(amount).is_none_or(|total| total > 1 << 100);
        if amount <= 0 || (comes_in && !is_fees && is_too_much) {
            return Err(RejectReason::OutOfRange);
        }
        let source = if comes_in { self.collected(currency) } else { self.cash(account, currency).0 };
        if (!comes_in || is_fees) && amount > source.0 {
            return Err(RejectReason::InsufficientFunds);
        }
        if !self.has_room_for(account.0, currency.0) {
            return Err(RejectReason::BookFull);
        }
        self.use_currency(account.0, currency.0);
        let moved = if comes_in { amount } else { -amount };
        if is_fees {
            *self.collected.entry(currency.0).or_default() -= moved;
        } else {
            *self.deposits.entry(currency.0).or_default() += moved;
        }
        self.movements.extend(id.map(|id| (id, movement)));
        *self.money.entry((account.0, currency.0)).or_default() += moved;
        let (available, withheld) = self.cash(account, currency);
        self.announce(MoneyMoved {
            account,
            currency,
            direction: c.direction,
            reserved: 0,
            amount: c.amount,
            available,
            withheld,
            act: c.act,
        });
        if comes_in {
            self.forward_deposit((account.0, currency.0, amount), id);
        }
        Ok(())
    }

    fn move_shares(&mut self, c: &MoveShares) -> Result<(), RejectReason> {
        let (account, instrument, qty) =
            (self.named_account(c.account), c.instrument, i128::from({ c.qty }.0));
        let id = self.attached.get().value::<MovementId>().map(|id| id.id).filter(|_| self.rules >= 9);
        let movement = (account.0, Err(instrument.0), c.direction, qty, false);
        match id.and_then(|id| self.movements.get(&id)) {
            Some(first) if *first == movement => return Err(RejectReason::DuplicateClOrdId),
            Some(_) => return Err(RejectReason::IdReused),
            None => {}
        }
        if self.trading_owner(account.0).is_none() {
            return Err(RejectReason::UnknownAccount);
        }
        if !self.instruments.contains_key(&instrument.0) {
            return Err(RejectReason::UnknownInstrument);
        }
        if self.is_contract(instrument) {
            return Err(RejectReason::UnsupportedOrder);
        }
        let total = self.shares.get(&instrument.0).copied().unwrap_or(0);
        let comes_in = c.direction == Transfer::Deposit;
        if qty == 0 || self.base_of(instrument).is_some() || (comes_in && total + qty > 1 << 60) {
            return Err(RejectReason::OutOfRange);
        }
        if !self.has_holding(account.0, instrument) {
            return Err(RejectReason::BookFull);
        }
        let held = self.holding(account, instrument);
        let withheld = if self.checks(instrument) == Checks::Funds { held.open_sells } else { 0 };
        if !comes_in && qty > held.position - i128::from(withheld) {
            return Err(RejectReason::InsufficientShares);
        }
        let moved = if comes_in { qty } else { -qty };
        self.movements.extend(id.map(|id| (id, movement)));
        self.holdings.insert((account.0, instrument.0));
        *self.shares.entry(instrument.0).or_default() += moved;
        *self.positions.entry((account.0, instrument.0)).or_default() += moved;
        let position = self.holding(account, instrument).position;
        self.announce(SharesMoved {
            account,
            instrument,
            direction: c.direction,
            reserved: [0; 7],
            qty: c.qty,
            position: i64::try_from(position).expect("no more than was deposited"),
            withheld: Qty(withheld),
            act: c.act,
        });
        Ok(())
    }

    fn set_limits(&mut self, c: &SetLimits) -> Result<(), RejectReason> {
        let (account, instrument) = (self.named_account(c.account), c.instrument);
        if self.trading_owner(account.0).is_none() {
            return Err(RejectReason::UnknownAccount);
        }
        let one = instrument != InstrumentId::ALL;
        if one && !self.instruments.contains_key(&instrument.0) {
            return Err(RejectReason::UnknownInstrument);
        }
        if { c.limits.order_value }.0 < 0 {
            return Err(RejectReason::OutOfRange);
        }
        if one && !self.has_holding(account.0, instrument) {
            return Err(RejectReason::BookFull);
        }
        if one {
            self.holdings.insert((account.0, instrument.0));
        }
        self.risk.insert((account.0, instrument.0), c.limits);
        if self.rules >= 6 {
            self.find_limited();
        }
        self.announce(LimitsChanged { account, instrument, limits: c.limits, act: c.act });
        Ok(())
    }

    fn set_bands(&mut self, c: &SetBands) -> Result<(), RejectReason> {
        let (instrument, controls) = (c.instrument, self.attached_controls());
        let cap = self.cap(instrument).filter(|_| self.rules >= 11).map(Price);
        let Some(known) = self.instruments.get_mut(&instrument.0) else {
            return Err(RejectReason::UnknownInstrument);
        };
        let mut bands = c.bands;
        let (Ok(controls), true) = (controls, are_valid_bands(&bands)) else {
            return Err(RejectReason::OutOfRange);
        };
        if instrument.is_contract() && controls.is_some_and(|controls| controls != Default::default()) {
            return Err(RejectReason::UnsupportedOrder);
        }
        if cap.is_some_and(|cap| { bands.low } >= cap || { bands.reference } >= cap || { bands.high } > cap || { bands.collar } > cap) {
            return Err(RejectReason::PriceTooLarge);
        }
        if { bands.reference }.0 != 0 {
            known.set_reference({ bands.reference }.0, self.last_trade);
        }
        bands.reference = Price(known.reference);
        known.terms.bands = bands;
        known.set_controls(controls.unwrap_or(known.prices.controls));
        self.announce(BandsChanged { instrument, reserved: [0; 4], bands, act: c.act });
        Ok(())
    }

    fn set_lead(&mut self, c: &SetLead) -> Result<(), RejectReason> {
        let (instrument, lead) = (c.instrument, c.lead);
        if !self.instruments.contains_key(&instrument.0) {
            return Err(RejectReason::UnknownInstrument);
        }
        if !self.is_known_or_none(lead.participant) {
            return Err(RejectReason::UnknownParticipant);
        }
        if lead.share > 100 {
            return Err(RejectReason::OutOfRange);
        }
        self.instruments.get_mut(&instrument.0).expect("looked up").terms.lead = lead;
        self.announce(LeadChanged { instrument, lead, act: c.act });
        Ok(())
    }

    fn set_trading(&mut self, c: &SetTrading) -> Result<(), RejectReason> {
        let participant = c.participant;
        if !self.participants.contains_key(&participant.0) {
            return Err(RejectReason::UnknownParticipant);
        }
        let stopped = c.trading == Trading::Stopped;
        self.participants.insert(participant.0, stopped);
        if stopped {
            let orders = self.open_where(|o| o.participant == participant.0);
            self.cancel_without_result(&orders, CancelReason::ParticipantStopped);
        }
        self.announce(TradingChanged { participant, trading: c.trading, reserved: [0; 3], act: c.act });
        Ok(())
    }

    fn set_verification(&mut self, c: &SetVerification) -> Result<(), RejectReason> {
        let (participant, verification) = (c.participant, c.verification);
        if !self.participants.contains_key(&participant.0) {
            return Err(RejectReason::UnknownParticipant);
        }
        if verification == Verification::Verified {
            self.unverified.remove(&participant.0);
        } else {
            self.unverified.insert(participant.0, verification);
        }
        if verification == Verification::Suspended {
            let orders = self.open_where(|o| o.participant == participant.0);
            self.cancel_without_result(&orders, CancelReason::ParticipantStopped);
        }
        self.announce_participant(participant, c.act)
    }

    /// The event of every change of a participant's verification, rights or fee tier.
    pub(super) fn announce_participant(
        &mut self,
        participant: ParticipantId,
        act: OperatorAction,
    ) -> Result<(), RejectReason> {
        if !self.participants.contains_key(&participant.0) {
            return Err(RejectReason::UnknownParticipant);
        }
        let verification = self.unverified.get(&participant.0).copied().unwrap_or(Verification::Verified);
        self.announce(VerificationChanged { participant, verification, reserved: [0; 3], act });
        Ok(())
    }

    fn set_permission(&mut self, c: &SetPermission) -> Result<(), RejectReason> {
        let (account, instrument, permission) = (self.named_account(c.account), c.instrument, c.permission);
        if self.trading_owner(account.0).is_none() {
            return Err(RejectReason::UnknownAccount);
        }
        if instrument != InstrumentId::ALL {
            if !self.instruments.contains_key(&instrument.0) {
                return Err(RejectReason::UnknownInstrument);
            }
            if !self.has_holding(account.0, instrument) {
                return Err(RejectReason::BookFull);
            }
            self.holdings.insert((account.0, instrument.0));
        }
        self.permissions.insert((account.0, instrument.0), permission);
        if self.rules >= 6 {
            self.find_limited();
        }
        self.announce(PermissionChanged { account, instrument, permission, reserved: [0; 7], act: c.act });
        Ok(())
    }

    fn cancel_for(&mut self, c: &CancelFor) -> Result<(), RejectReason> {
        let order = self.named(c.session, c.cl_ord_id).map_err(|(reason, _)| match reason {
            RejectReason::IdUnchecked => RejectReason::UnknownOrder,
            reason => reason,
        })?;
        if self.report_pending(&[order.id]) {
            return Err(RejectReason::TooLate);
        }
        self.cancel_resting(order.id, CancelReason::Operator, ClOrdId::default());
        self.announce(MassCancelledFor {
            scope: MassScope::Session,
            reserved: [0; 3],
            subject: { c.session }.0,
            count: 1,
            reserved2: [0; 4],
            act: c.act,
        });
        Ok(())
    }

    fn mass_cancel_for(&mut self, c: &MassCancelFor) {
        let ids = self.in_scope(c.scope, c.subject, |_| true);
        let MassCancelFor { scope, subject, act, .. } = *c;
        let result = |count| {
            Some(MassCancelledFor { scope, reserved: [0; 3], subject, count, reserved2: [0; 4], act }.into())
        };
        self.is_result_put_off =
            self.cancel_many(&ids, CancelReason::Operator, (wire::SessionId(0), false), result);
    }

    /// Rules 7 frees holdings at the end of the day, and rules 9 after every command.
    pub(super) fn free_holdings(&mut self) {
        for key @ (account, instrument) in self.holdings.clone() {
            let is_set = self.risk.contains_key(&key) || self.permissions.contains_key(&key);
            let held = self.holding(exchange_messages::AccountId(account), InstrumentId(instrument));
            let is_empty = super::Position { day_volume: 0, ..held } == super::Position::default();
            if !is_set && is_empty && (held.day_volume == 0 || self.markets[&instrument].is_delisted) {
                self.holdings.remove(&key);
                self.volumes.remove(&key);
            }
        }
    }

    fn close_day(&mut self, c: &EndDay) -> Result<(), RejectReason> {
        for (id, known) in self.instruments.clone() {
            if self.is_scheduled()
                && known.terms.phase == Phase::ClosingAuction
                && known.prices.call.is_some()
            {
                self.change_phase(InstrumentId(id), Phase::Closed, c.act);
            }
        }
        let is_over = |phase| phase == Phase::Closed || (self.rules >= 6 && phase == Phase::Halted);
        if !self
            .instruments
            .iter()
            .all(|(id, known)| is_over(known.terms.phase) || self.is_contract(InstrumentId(*id)))
        {
            return Err(RejectReason::MarketNotClosed);
        }
        for (id, known) in self.instruments.clone() {
            if known.terms.phase == Phase::Halted || self.is_contract(InstrumentId(id)) {
                self.close(InstrumentId(id));
            }
        }
        self.instruments.values_mut().for_each(|known| known.settle_prices(self.last_trade));
        for trade in std::mem::take(&mut self.trades).into_iter().filter(|trade| !trade.undone) {
            self.secure_trade(trade.instrument, trade.id, trade.price);
        }
        Ok(())
    }

    fn end_day(&mut self, c: &EndDay) -> Result<(), RejectReason> {
        let is_ending = self.is_day_ending();
        self.report_slice(usize::MAX);
        if is_ending {
            return Ok(());
        }
        if self.rules < 9
            || self.attached.get().value::<exchange_messages::attachment::KeepPhases>().is_none()
        {
            self.close_day(c)?;
            self.begin_day(c.act);
            return Ok(());
        }
        let expired = self
            .open_where(|o| o.ask.tif == exchange_messages::terms::TimeInForce::Day || o.ask.is_immediate());
        if self.rules >= 10 {
            let ended = |_| Some(DayEnded { act: c.act }.into());
            self.cancel_many(&expired, CancelReason::Expired, (wire::SessionId(0), false), ended);
        } else {
            self.cancel_without_result(&expired, CancelReason::Expired);
            self.end_open_day(c.act);
        }
        Ok(())
    }

    /// Ends the day of an exchange that stays open, once its day orders have expired.
    pub(super) fn end_open_day(&mut self, act: wire::operators::OperatorAction) {
        self.instruments.values_mut().for_each(|known| known.prices.centre = known.reference);
        self.begin_day(act);
    }

    fn begin_day(&mut self, act: wire::operators::OperatorAction) {
        self.volumes.clear();
        self.mass_cancels.clear();
        if self.rules >= 7 {
            self.free_holdings();
        }
        if self.fault != Some(super::Fault::ClOrdIdsNeverFreed) {
            let open: Vec<u64> = self.orders.iter().map(|o| o.id).collect();
            self.cl_ord_ids.retain(|_, used| match used {
                ClOrdIdUse::Open(_) => true,
                ClOrdIdUse::Closed(..) => false,
                ClOrdIdUse::Redirect(id) => open.contains(id),
            });
            self.ids_by_age.retain(|(name, _)| self.cl_ord_ids.contains_key(name));
            self.index.retain(|_, order| open.contains(order));
        }
        if self.rules >= 3 {
            self.begin_forgetting();
        }
        self.remove_settled();
        self.announce(DayEnded { act });
        if self.rules >= 2 {
            self.day_began = self.now;
            self.announce(TradingDayBegan { since: wire::Nanos(self.now) });
        }
    }
}
