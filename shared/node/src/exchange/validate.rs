//! Validates the exchange's tables, each after the tables that it refers to.

use super::calendar::calendar;
use super::instruments::instruments;
use super::parties;
use crate::configuration::source::SourceFile;
use crate::configuration::{
    AccountEntry, Configuration, ConfigurationError, CurrencyEntry, ParticipantEntry, SessionEntry,
    SessionLimits, raw,
};
use ::calendar::{SessionSchedule, TradingCalendar};
use std::collections::BTreeMap;
use wire::auction::PriceControls;
use wire::market::MarketTerms;
use wire::terms::{InstrumentTerms, SelfTrade};
use wire::{InstrumentId, ParticipantId};

/// The number of frames that the first epoch needs besides the founding commands, which define the configured
/// market: one each to start the epoch, set the rules version and open the epoch.
const EPOCH_START_FRAMES: usize = 3;

pub(crate) struct Market {
    pub(crate) calendar: Option<TradingCalendar>,
    pub(crate) currencies: Vec<CurrencyEntry>,
    pub(crate) participants: Vec<ParticipantEntry>,
    pub(crate) accounts: Vec<AccountEntry>,
    pub(crate) sessions: Vec<SessionEntry>,
    pub(crate) instruments: Vec<InstrumentTerms>,
    pub(crate) price_controls: BTreeMap<InstrumentId, PriceControls>,
    pub(crate) markets: BTreeMap<InstrumentId, MarketTerms>,
    pub(crate) created_sessions: (SessionLimits, SessionSchedule),
    pub(crate) self_trade: BTreeMap<ParticipantId, SelfTrade>,
}

impl Market {
    pub(crate) fn session_count(&self) -> usize {
        self.sessions.len()
    }
}

pub(crate) fn validate_market(
    source: &SourceFile<'_>,
    file: &raw::File,
) -> Result<Market, ConfigurationError> {
    let currencies = parties::currencies(source, file)?;
    let participants = parties::participants(source, file)?;
    let sessions = parties::sessions(source, file, &participants)?;
    let instruments = instruments(source, file, &currencies, &participants)?;
    let accounts = parties::accounts(source, file, &currencies, &participants, &instruments)?;
    let markets = super::instruments::markets(source, file, &currencies, &instruments)?;
    let created_sessions = parties::created_sessions(file);
    let price_controls = super::price_controls::price_controls(source, file)?;
    let participant_entries = file.participant.iter().map(|entry| entry.get_ref());
    let self_trade = participant_entries.map(|raw| (ParticipantId(raw.id), raw.self_trade.into()));
    Ok(Market {
        calendar: calendar(source, file, &price_controls)?,
        currencies,
        participants,
        accounts,
        sessions,
        instruments,
        price_controls,
        markets,
        created_sessions,
        self_trade: self_trade.collect(),
    })
}

pub(crate) fn check_founding(
    source: &SourceFile<'_>,
    configuration: &Configuration,
) -> Result<(), ConfigurationError> {
    let founding = configuration.founding().len();
    // The sequencer emits the first epoch's initial frames and all founding commands in one go, so they must
    // fit in the window of uncommitted frames.
    if founding + EPOCH_START_FRAMES > configuration.rings.uncommitted {
        let reason = format!(
            "initializing this exchange takes {founding} commands at once: uncommitted must be at least {}",
            founding + EPOCH_START_FRAMES
        );
        return Err(source.error_in("rings", "uncommitted", reason));
    }
    Ok(())
}
