//! Validates instruments' price corridors and the settings for ending auctions.

use crate::parse_scaled;
use crate::raw::{self, File};
use exchange_messages::InstrumentId;
use exchange_messages::auction::{Corridor, PriceControls};
use node::ConfigurationError;
use node::configuration::SourceFile;
use node::quantity::Duration;
use std::collections::BTreeMap;
use wire::Nanos;

/// Validates the price controls. Instruments without any are omitted from the result.
pub(super) fn price_controls(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<BTreeMap<InstrumentId, PriceControls>, ConfigurationError> {
    let mut all = BTreeMap::new();
    for entry in &file.instrument {
        let raw = entry.get_ref();
        let reject = |reason| source.error_at(entry, format!("instrument \"{}\": {reason}", raw.symbol));
        let controls = controls(raw).map_err(reject)?;
        if controls != PriceControls::default() {
            all.insert(InstrumentId(raw.id), controls);
        }
    }
    Ok(all)
}

fn controls(raw: &raw::Instrument) -> Result<PriceControls, String> {
    let mut controls = PriceControls {
        static_corridor: corridor("static_corridor", raw.static_corridor.as_deref())?,
        dynamic_corridor: corridor("dynamic_corridor", raw.dynamic_corridor.as_deref())?,
        auction_corridor: corridor("auction_corridor", raw.auction_corridor.as_deref())?,
        extensions: raw.extensions.unwrap_or(raw.extension.is_some().into()),
        reserved: 0,
        interruption_ms: milliseconds("interruption", raw.interruption)?,
        extension_ms: milliseconds("extension", raw.extension)?,
        random_end_ms: milliseconds("random_end", raw.random_end)?,
    };
    let has_collar = raw.collar.as_ref().is_some_and(|text| parse_scaled(text, raw.price_decimals) != Ok(0));
    if !has_collar && !controls.interrupts() && raw.dynamic_corridor.is_none() {
        controls.dynamic_corridor = PriceControls::FALLBACK.dynamic_corridor;
    }
    if raw.interruption.is_none() && controls.interrupts() {
        controls.interruption_ms = PriceControls::FALLBACK.interruption_ms;
    }
    if raw.interruption.is_some() && !controls.interrupts() {
        return Err("interruption needs a static_corridor or a dynamic_corridor, as in \"5%\"".to_owned());
    }
    if raw.extension.is_none() && (raw.auction_corridor.is_some() || controls.extensions > 0) {
        return Err(
            "auction_corridor and extensions need the length of an extension, as in extension = \"1min\""
                .to_owned(),
        );
    }
    Ok(controls)
}

fn corridor(name: &str, text: Option<&str>) -> Result<Corridor, String> {
    let Some(text) = text.filter(|text| *text != "none") else { return Ok(Corridor(0)) };
    let hundredths = text.strip_suffix('%').and_then(|number| parse_scaled(number.trim(), 2).ok());
    match hundredths.and_then(|hundredths| u16::try_from(hundredths).ok()) {
        Some(hundredths) if (1..=Corridor::WIDEST.0).contains(&hundredths) => Ok(Corridor(hundredths)),
        _ => Err(format!(
            "{name}: \"{text}\" is not a percentage from 0.01% to 100%, as in \"5%\", or \"none\""
        )),
    }
}

fn milliseconds(name: &str, duration: Option<Duration>) -> Result<u32, String> {
    let Some(Duration(Nanos(nanos))) = duration else { return Ok(0) };
    match u32::try_from(nanos / Nanos::MILLI.0) {
        Ok(ms @ 1..=PriceControls::MAX_MS) => Ok(ms),
        _ => Err(format!("{name} must be between 1ms and 1h. Leave the key out for none")),
    }
}
