//! Validates the exchange's tables, each after the tables that it refers to.

use crate::calendar::calendar;
use crate::changes::NamedKeys;
use crate::instruments::{instruments, markets};
use crate::price_controls::price_controls;
use crate::web::web;
use crate::{EngineLimits, ExchangeConfiguration as _, Ids, ItchRange, Venue, parties, raw};
use exchange_messages::{InstrumentId, ParticipantId};
use node::configuration::SourceFile;
use node::{Configuration, ConfigurationError};

/// The number of frames that the first epoch needs besides the founding commands, which define the configured
/// market: one each to start the epoch, set the rules version and open the epoch.
const EPOCH_START_FRAMES: usize = 3;

/// The minimum value of `ids.memory`, in bytes.
const MIN_ID_MEMORY_BYTES: u64 = 1 << 20;

/// Adds the exchange's settings to the cluster's configuration.
pub(crate) fn complete(
    source: &SourceFile<'_>,
    configuration: &mut Configuration,
) -> Result<(), ConfigurationError> {
    let file: raw::File = source.keys()?;
    let venue = venue(source, &file)?;
    check_founding(source, &venue, configuration)?;
    if file.fix.max_connections.is_none() {
        configuration.fix.max_connections += venue.sessions.len();
    }
    configuration.set_application(venue);
    check_trading(source, &file, configuration);
    Ok(())
}

/// Requires the choices that no default can make for a market.
fn check_trading(source: &SourceFile<'_>, file: &raw::File, configuration: &Configuration) {
    let (Some(first), venue) = (file.instrument.first(), configuration.venue()) else { return };
    if let Err(reason) = venue.check_days_end() {
        source.defer(source.error_at(first, reason));
    }
    for (entry, terms) in file.instrument.iter().zip(&venue.instruments) {
        let Some(range) = ItchRange::of(configuration, terms) else { break };
        let ticks = || range.check_ticks(venue.market_terms(terms).ticks());
        if let Err(reason) = range.check_instrument("band_high", terms.bands.high).and_then(|()| ticks()) {
            source.defer(source.error_at(entry, format!("instrument \"{}\": {reason}", terms.symbol)));
        }
    }
    for entry in file.participant.iter().filter(|entry| entry.get_ref().self_trade.is_none()) {
        let reason = format!(
            "participant \"{}\": add self_trade = \"cancel-oldest\" or another mode, so that it cannot set prices by \
             trading with itself. A broker that crosses its clients' orders needs \"allow\"",
            entry.get_ref().name
        );
        source.defer(source.error_at(entry, reason));
    }
}

fn venue(source: &SourceFile<'_>, file: &raw::File) -> Result<Venue, ConfigurationError> {
    let currencies = parties::currencies(source, file)?;
    let participants = parties::participants(source, file)?;
    let sessions = parties::sessions(source, file, &participants)?;
    let instruments = instruments(source, file, &currencies, &participants)?;
    let accounts = parties::accounts(source, file, &currencies, &participants, &instruments)?;
    let markets = markets(source, file, &currencies, &instruments)?;
    let created_sessions = parties::created_sessions(file);
    let price_controls = price_controls(source, file)?;
    let participant_entries = file.participant.iter().map(|entry| entry.get_ref());
    let self_trade =
        participant_entries.map(|raw| (ParticipantId(raw.id), raw.self_trade.unwrap_or_default().into()));
    let named_keys = file
        .instrument
        .iter()
        .map(|entry| (InstrumentId(entry.get_ref().id), NamedKeys::of(entry.get_ref())));
    Ok(Venue {
        engine: EngineLimits {
            instruments: file.engine.instruments,
            sessions: file.engine.sessions,
            resting_orders: file.engine.resting_orders,
            levels: file.engine.levels,
            names: file.engine.names,
            participants: file.engine.participants,
            accounts: file.engine.accounts,
            currencies: file.engine.currencies,
            holdings: file.engine.holdings,
            trades: file.engine.trades,
        },
        ids: ids(source, &file.ids)?,
        web: web(source, &file.web)?,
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
        customer_self_trade: file
            .customers
            .as_ref()
            .map(|customers| customers.self_trade)
            .unwrap_or_default()
            .into(),
        ends_days_by_hand: file.calendar.as_ref().is_some_and(|calendar| calendar.get_ref().by_hand),
        named_keys: named_keys.collect(),
    })
}

fn ids(source: &SourceFile<'_>, ids: &raw::Ids) -> Result<Ids, ConfigurationError> {
    if ids.memory.0 < MIN_ID_MEMORY_BYTES {
        let reason = "memory must be at least 1MiB, or every new order reads the disk";
        return Err(source.error_in("ids", "memory", reason));
    }
    Ok(Ids { memory: usize::try_from(ids.memory.0).unwrap_or(usize::MAX) })
}

fn check_founding(
    source: &SourceFile<'_>,
    venue: &Venue,
    configuration: &Configuration,
) -> Result<(), ConfigurationError> {
    let founding = venue.founding().len();
    // The sequencer emits the first epoch's initial frames and all founding commands in one go, so they must
    // fit in the window of uncommitted frames.
    if founding + EPOCH_START_FRAMES > configuration.rings.uncommitted.deep {
        let reason = format!(
            "initializing this exchange takes {founding} commands at once: uncommitted must be at least {}",
            founding + EPOCH_START_FRAMES
        );
        return Err(source.error_in("rings", "uncommitted", reason));
    }
    Ok(())
}
