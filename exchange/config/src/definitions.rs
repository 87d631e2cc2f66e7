//! Collects the reference data in the log (participants, accounts, sessions and instruments), so that it can
//! be compared with the configuration.

use crate::{CurrencyEntry, DropCopyEntry, Venue};
use exchange_messages::auction::PriceControls;
use exchange_messages::keys::KeyId;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{
    Bands, DropCopy, InstrumentTerms, LeadMarketMaker, MassScope, Permission, RiskLimits,
};
use exchange_messages::{
    AccountId, Command, CompId, CurrencyCode, CurrencyId, EventData, InstrumentId, ParticipantId,
    ParticipantName,
};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Attachments, SessionId};

/// The reference data defined in the log. A node builds it from all events, or from a snapshot and the events
/// after it. A sequencer builds it from commands instead.
///
/// Contracts are left out, with their limits and permissions. No configuration can name one, and they come and go by the
/// thousand, so keeping them would make this grow without a bound.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Definitions {
    pub(super) currencies: BTreeMap<CurrencyId, (CurrencyCode, u8)>,
    /// Participant names by id. The name is `None` if the participant is known only through its accounts or
    /// sessions.
    pub(super) participants: BTreeMap<ParticipantId, Option<ParticipantName>>,
    pub(super) accounts: BTreeMap<AccountId, ParticipantId>,
    /// The owner of each session that has one.
    pub(super) sessions: BTreeMap<SessionId, ParticipantId>,
    /// The CompID of each session. Empty under rules version 1, which does not log CompIDs.
    pub(super) comp_ids: BTreeMap<SessionId, String>,
    /// The sessions by CompID.
    pub(super) by_comp_id: BTreeMap<String, SessionId>,
    pub(super) instruments: BTreeMap<InstrumentId, InstrumentTerms>,
    /// Each instrument's extended market terms (base asset, tick table, fee tiers), if an event in the log
    /// has carried them.
    pub(super) markets: BTreeMap<InstrumentId, MarketTerms>,
    /// Each instrument's corridors and auction settings, if an event has carried them.
    pub(super) price_controls: BTreeMap<InstrumentId, PriceControls>,
    pub(super) limits: BTreeMap<(AccountId, InstrumentId), RiskLimits>,
    pub(super) permissions: BTreeMap<(AccountId, InstrumentId), Permission>,
    /// Each drop copy session with a source, as its scope and subject.
    drop_copies: BTreeSet<(SessionId, MassScope, u32)>,
    /// The engine limits, keyed by `EngineLimit` discriminant. The log records them since rules version 4.
    pub(super) engine_limits: BTreeMap<u8, u32>,
}

impl Definitions {
    /// Applies an event that defines or changes something.
    pub fn handle_event(&mut self, event: &EventData<'_>) {
        match event {
            EventData::CurrencyDefined(defined) => {
                self.currencies.insert(defined.currency, (defined.code, defined.decimals));
            }
            EventData::ParticipantDefined(defined) => {
                let name = Some(defined.name).filter(|name| !name.is_empty());
                self.participants.insert(defined.participant, name);
            }
            EventData::AccountDefined(defined) => self.define_account(defined.account, defined.participant),
            EventData::SessionAssigned(assigned) if !assigned.session.is_key() => {
                self.assign(assigned.session, assigned.participant);
            }
            EventData::SessionNamed(named) | EventData::LoginChanged(named, _) => {
                self.set_comp_id(named.session, named.comp_id);
            }
            EventData::InstrumentDefined(defined) if !{ defined.terms.instrument }.is_contract() => {
                self.instruments.insert({ defined.terms }.instrument, defined.terms);
            }
            EventData::BandsChanged(changed)
            | EventData::MarketChanged(changed)
            | EventData::UnfundedBuysChanged(changed, _) => self.set_bands(changed.instrument, changed.bands),
            EventData::LeadChanged(changed) => self.set_lead(changed.instrument, changed.lead),
            EventData::LimitsChanged(changed) if !{ changed.instrument }.is_contract() => {
                self.limits.insert((changed.account, changed.instrument), changed.limits);
            }
            EventData::PermissionChanged(changed) if !{ changed.instrument }.is_contract() => {
                self.permissions.insert((changed.account, changed.instrument), changed.permission);
            }
            EventData::DropCopyChanged(changed) => {
                let source = (changed.session, changed.scope, changed.subject);
                match changed.copies {
                    DropCopy::Given => self.drop_copies.insert(source),
                    DropCopy::Ended => self.drop_copies.remove(&source),
                };
            }
            EventData::LimitRaised(raised) => {
                self.engine_limits.insert(raised.limit as u8, raised.value);
            }
            _ => {}
        }
    }

    /// Like `handle_event`, but also applies the market terms and price controls in the event's attachments.
    pub fn handle_attached(&mut self, event: &EventData<'_>, attached: Attachments<'_>) {
        self.handle_event(event);
        let controlled = match event {
            EventData::InstrumentDefined(defined) => Some(defined.terms.instrument),
            EventData::BandsChanged(changed) => Some(changed.instrument),
            _ => None,
        };
        self.price_controls
            .extend(controlled.filter(|id| !id.is_contract()).zip(attached.value::<PriceControls>()));
        if let Some((id, market)) = MarketTerms::of_event(event, attached)
            && let Some(terms) = self.instruments.get_mut(&id)
        {
            market.apply_to(terms);
            self.markets.insert(id, market);
        }
    }

    /// Applies a command. Sequencers use this because they do not receive events.
    ///
    /// A sequencer cannot see whether the engines reject a command, so in doubt the entry counts as defined.
    /// An entry wrongly considered missing would be defined again, and its opening balance deposited twice.
    pub fn handle_command(&mut self, command: &Command<'_>) {
        match command {
            Command::DefineCurrency(body) => {
                self.currencies.entry(body.currency).or_insert((body.code, body.decimals));
            }
            Command::DefineParticipant(body) => {
                self.participants.entry(body.participant).or_insert(Some(body.name));
            }
            Command::DefineAccount(body) if !self.accounts.contains_key(&{ body.account }) => {
                self.define_account(body.account, body.participant);
            }
            // Mirror the engines, which allow a session to be reassigned, but only to a participant that
            // exists.
            Command::AssignSession(body)
                if { body.participant } == ParticipantId(0)
                    || self.participants.contains_key(&{ body.participant }) =>
            {
                self.assign(body.session, body.participant);
            }
            // Mirror the engines, which reject a CompID that another session already has.
            Command::NameSession(body) => match self.by_comp_id.get(&comp_id_of(body.comp_id)) {
                Some(other) if *other != { body.session } => {}
                _ => self.set_comp_id(body.session, body.comp_id),
            },
            Command::DefineInstrument(body) => {
                self.instruments.entry({ body.terms }.instrument).or_insert(body.terms);
            }
            Command::SetBands(body) => self.set_bands(body.instrument, body.bands),
            Command::SetLead(body) => self.set_lead(body.instrument, body.lead),
            Command::SetLimits(body) if !{ body.instrument }.is_contract() => {
                self.limits.insert((body.account, body.instrument), body.limits);
            }
            Command::SetPermission(body) if !{ body.instrument }.is_contract() => {
                self.permissions.insert((body.account, body.instrument), body.permission);
            }
            // Keep the maximum, because engines reject a value that does not exceed the current limit.
            Command::RaiseLimit(body) => {
                let known = self.engine_limits.entry(body.limit as u8).or_default();
                *known = body.value.max(*known);
            }
            _ => {}
        }
    }

    /// Whose reports are copied to this session. It needs definitions that were built from events.
    pub fn copies_to(&self, session: SessionId) -> impl Iterator<Item = DropCopyEntry> {
        let own = self.drop_copies.iter().filter(move |(to, ..)| *to == session);
        own.map(|&(_, scope, subject)| DropCopyEntry { scope, subject })
    }

    /// Whether the log already has the account, participant or drop copy that `command` defines, in the same form.
    #[must_use]
    pub fn has_definition(&self, command: &Command<'_>) -> bool {
        match command {
            Command::DefineAccount(body) => {
                self.accounts.get(&{ body.account }) == Some(&{ body.participant })
            }
            Command::DefineParticipant(body) => {
                self.participants.get(&{ body.participant }) == Some(&Some(body.name))
            }
            Command::SetDropCopy(body) if body.copies == DropCopy::Given => {
                self.drop_copies.contains(&(body.session, body.scope, body.subject))
            }
            _ => false,
        }
    }

    /// The instrument for which `command` sets a limit or a permission, if the log lacks that instrument.
    #[must_use]
    pub fn missing_instrument(&self, command: &Command<'_>) -> Option<InstrumentId> {
        let instrument = match command {
            Command::SetLimits(body) => body.instrument,
            Command::SetPermission(body) => body.instrument,
            _ => return None,
        };
        (instrument != InstrumentId::ALL && !self.instruments.contains_key(&instrument)).then_some(instrument)
    }

    /// Sets the CompID of a session; an empty one removes it.
    fn set_comp_id(&mut self, session: SessionId, comp_id: CompId) {
        if let Some(former) = self.comp_ids.remove(&session) {
            self.by_comp_id.remove(&former);
        }
        if !comp_id.is_empty() {
            let comp_id = comp_id_of(comp_id);
            self.comp_ids.insert(session, comp_id.clone());
            self.by_comp_id.insert(comp_id, session);
        }
    }

    fn define_account(&mut self, account: AccountId, participant: ParticipantId) {
        self.accounts.insert(account, participant);
        self.participants.entry(participant).or_default();
    }

    fn assign(&mut self, session: SessionId, participant: ParticipantId) {
        if participant == ParticipantId(0) {
            self.sessions.remove(&session);
        } else {
            self.sessions.insert(session, participant);
            self.participants.entry(participant).or_default();
        }
    }

    fn set_bands(&mut self, instrument: InstrumentId, bands: Bands) {
        if let Some(terms) = self.instruments.get_mut(&instrument) {
            terms.bands = bands;
        }
    }

    fn set_lead(&mut self, instrument: InstrumentId, lead: LeadMarketMaker) {
        if let Some(terms) = self.instruments.get_mut(&instrument) {
            terms.lead = lead;
        }
    }
}

impl Venue {
    /// Adds the currencies and instruments that operators listed at run time, which are in the log but not in
    /// the file.
    pub fn add_listed(&mut self, log: &Definitions) {
        for (&id, &(code, decimals)) in &log.currencies {
            if self.currencies.iter().all(|entry| entry.code != code) {
                self.currencies.push(CurrencyEntry { id, code, decimals });
            }
        }
        for terms in log.instruments.values() {
            if self.instruments.iter().all(|known| { known.symbol } != { terms.symbol }) {
                self.instruments.push(*terms);
                self.markets.extend(log.markets.get_key_value(&{ terms.instrument }));
            }
        }
    }

    /// The full market terms of a configured instrument.
    #[must_use]
    pub fn market_terms(&self, terms: &InstrumentTerms) -> MarketTerms {
        self.markets.get(&{ terms.instrument }).copied().unwrap_or_else(|| MarketTerms::of(terms))
    }
}

fn comp_id_of(comp_id: CompId) -> String {
    String::from_utf8_lossy(comp_id.as_bytes()).into_owned()
}
