//! Validates the `[[instrument]]` entries.

use super::market::{CurrencyEntry, ParticipantEntry};
use crate::parse_scaled;
use crate::raw::{self, File};
use exchange_messages::market::{Fees, MarketTerms, TickBand};
use exchange_messages::terms::{
    Bands, Checks, InstrumentTerms, LeadMarketMaker, MAX_QUANTITY_DECIMALS, Phase, Purpose,
};
use exchange_messages::{CurrencyId, InstrumentId, ParticipantId, Price, Qty, Symbol};
use node::ConfigurationError;
use node::configuration::{SourceFile, ascii};
use std::collections::{BTreeMap, BTreeSet};

/// The largest tick, lot and price.
const MAX_VALUE: u64 = 1 << 40;
/// The maximum number of decimal places in a price.
const MAX_DECIMALS: u8 = 12;
/// How many more decimal places a currency may have than an instrument's price and quantity have together.
/// This keeps the value of the largest order within 128 bits.
const MAX_SURPLUS_DECIMALS: u8 = 12;
/// The maximum quantity, in the instrument's smallest unit.
pub(super) const MAX_QUANTITY: u64 = 1 << 60;
/// The maximum fee, in parts per million of the trade's value: 100%.
const MAX_FEE_PPM: u32 = 1_000_000;

/// Validates the file's instruments and returns their terms.
pub(super) fn instruments(
    source: &SourceFile<'_>,
    file: &File,
    currencies: &[CurrencyEntry],
    participants: &[ParticipantEntry],
) -> Result<Vec<InstrumentTerms>, ConfigurationError> {
    let mut ids = BTreeSet::new();
    let mut symbols = BTreeSet::new();
    let mut instruments = Vec::new();
    for entry in &file.instrument {
        let raw = entry.get_ref();
        let reject =
            |reason: String| source.error_at(entry, format!("instrument \"{}\": {reason}", raw.symbol));
        if raw.id == 0 || raw.id >= file.engine.instruments {
            let most = file.engine.instruments.saturating_sub(1);
            let reason = format!("id {} must be between 1 and {most} ([engine] instruments)", raw.id);
            return Err(reject(reason));
        }
        if !ids.insert(raw.id) {
            return Err(reject(format!("id {} is taken", raw.id)));
        }
        if raw.checks.is_none() {
            let reason = "add checks = \"funds\", so that orders must be covered and trades are paid. If trades settle \
                elsewhere, write \"risk\" or \"none\". An instrument that has run without this key must keep \"none\"";
            source.defer(reject(reason.to_owned()));
        }
        let mut terms = terms(raw, currencies, participants).map_err(reject)?;
        let has_hours = file.calendar.as_ref().is_some_and(|calendar| calendar.get_ref().open.is_some());
        terms.phase = match raw.phase {
            Some(phase) => phase.into(),
            // With trading hours, the instrument starts closed and opens on schedule.
            None if has_hours => Phase::Closed,
            None => Phase::Continuous,
        };
        if !symbols.insert(terms.symbol) {
            return Err(reject("the symbol is taken".to_owned()));
        }
        instruments.push(terms);
    }
    Ok(instruments)
}

/// The terms of the instruments that have a base asset, a tick table, a rebate or tiers of fees.
pub(super) fn markets(
    source: &SourceFile<'_>,
    file: &File,
    currencies: &[CurrencyEntry],
    instruments: &[InstrumentTerms],
) -> Result<BTreeMap<InstrumentId, MarketTerms>, ConfigurationError> {
    let mut markets = BTreeMap::new();
    for (entry, terms) in file.instrument.iter().zip(instruments) {
        let raw = entry.get_ref();
        let reject =
            |reason: String| source.error_at(entry, format!("instrument \"{}\": {reason}", raw.symbol));
        let market = market(raw, terms, currencies).map_err(reject)?;
        let mut deposits = file.account.iter().flat_map(|account| &account.get_ref().shares);
        if let (Some(base), true) =
            (&raw.base, deposits.any(|deposit| deposit.get_ref().symbol == raw.symbol))
        {
            return Err(reject(format!(
                "it has the base asset {base}, so accounts hold money in {base} and no shares of it"
            )));
        }
        if market != MarketTerms::of(terms) {
            markets.insert(terms.instrument, market);
        }
    }
    Ok(markets)
}

fn market(
    raw: &raw::Instrument,
    terms: &InstrumentTerms,
    currencies: &[CurrencyEntry],
) -> Result<MarketTerms, String> {
    let mut market = MarketTerms::of(terms);
    let mut ticks = market.ticks().to_vec();
    for band in raw.ticks.iter().flatten() {
        let from = parse_scaled(&band.from, raw.price_decimals)
            .map_err(|reason| format!("ticks: from: {reason}"))?;
        ticks.push(TickBand { from: Price(i64::try_from(from).unwrap_or(i64::MAX)), tick: Price(band.tick) });
    }
    market.set_ticks(&ticks).map_err(|error| format!("ticks: {error}"))?;
    let tiers = raw
        .fee_tiers
        .iter()
        .flatten()
        .map(|tier| Fees { maker: tier.maker_fee_ppm, taker: tier.taker_fee_ppm });
    let fees: Vec<_> =
        [Fees { maker: raw.maker_fee_ppm.unwrap_or(0), ..market.fees(0) }].into_iter().chain(tiers).collect();
    market.set_fees(&fees).map_err(|error| format!("fee_tiers: {error}"))?;

    let Some(code) = &raw.base else { return Ok(market) };
    let base = currencies.iter().find(|currency| currency.code.as_bytes() == code.as_bytes());
    let base = base.ok_or_else(|| format!("base: no [[currency]] has the code \"{code}\""))?;
    if terms.checks != Checks::Funds || base.id == { terms.currency } {
        return Err("a base asset needs checks = \"funds\", and another currency that pays for it".to_owned());
    }
    if raw.quantity_decimals > base.decimals {
        return Err(format!(
            "quantity_decimals must not be above the decimals of {code} ({})",
            base.decimals
        ));
    }
    market.base = base.id;
    Ok(market)
}

/// Validates a single instrument. The caller does the checks that span instruments, such as uniqueness.
fn terms(
    raw: &raw::Instrument,
    currencies: &[CurrencyEntry],
    participants: &[ParticipantEntry],
) -> Result<InstrumentTerms, String> {
    let symbol = ascii(&raw.symbol, Symbol::new).map_err(|error| format!("the symbol {error}"))?;
    if raw.price_decimals > MAX_DECIMALS {
        return Err(format!("price_decimals must not be above {MAX_DECIMALS}"));
    }
    if raw.quantity_decimals > MAX_QUANTITY_DECIMALS {
        return Err(format!("quantity_decimals must not be above {MAX_QUANTITY_DECIMALS}"));
    }
    let tick = u64::try_from(raw.tick).unwrap_or(0);
    let lot = raw.lot.as_ref().map(|lot| quantity("lot", lot, raw.quantity_decimals)).transpose()?;
    let Qty(lot) = lot.unwrap_or(Qty(1));
    if !(1..=MAX_VALUE).contains(&tick) || !(1..=MAX_VALUE).contains(&lot) {
        return Err(format!("tick and lot must be in 1..={MAX_VALUE}"));
    }
    let (maker_fee, taker_fee) = (raw.maker_fee_ppm.unwrap_or(0), raw.taker_fee_ppm.unwrap_or(0));
    for (name, fee) in [("maker_fee_ppm", maker_fee.unsigned_abs()), ("taker_fee_ppm", taker_fee)] {
        if fee > MAX_FEE_PPM {
            return Err(format!("{name} must not be above {MAX_FEE_PPM}, which is the whole value"));
        }
    }
    // A missing key has been reported already.
    let checks = raw.checks.map_or(Checks::None, Checks::from);
    let terms = InstrumentTerms {
        currency: currency(raw, checks, currencies)?,
        checks,
        bands: bands(raw)?,
        lead: lead(raw, participants)?,
        algorithm: raw.algorithm.into(),
        purpose: if raw.test { Purpose::Testing } else { Purpose::Trading },
        maker_fee: maker_fee.max(0).unsigned_abs(),
        taker_fee,
        ..InstrumentTerms::plain(InstrumentId(raw.id), symbol, raw.price_decimals, Price(raw.tick), Qty(lot))
    };
    Ok(terms.with_quantity_decimals(raw.quantity_decimals))
}

/// Parses a quantity into the smallest unit of an instrument with `decimals` quantity decimals.
pub(super) fn quantity(name: &str, raw: &raw::Quantity, decimals: u8) -> Result<Qty, String> {
    let units = parse_scaled(&raw.0, decimals).map_err(|reason| format!("{name}: {reason}"))?;
    match u64::try_from(units) {
        Ok(units) if units <= MAX_QUANTITY => Ok(Qty(units)),
        _ => Err(format!("{name} must not be above {MAX_QUANTITY} of the smallest unit")),
    }
}

fn currency(
    raw: &raw::Instrument,
    checks: Checks,
    currencies: &[CurrencyEntry],
) -> Result<CurrencyId, String> {
    let Some(code) = &raw.currency else {
        return match checks {
            Checks::Funds => Err("checks = \"funds\" needs a currency = \"CODE\"".to_owned()),
            Checks::None | Checks::Risk => Ok(CurrencyId(0)),
        };
    };
    let Some(currency) = currencies.iter().find(|currency| currency.code.as_bytes() == code.as_bytes())
    else {
        return Err(format!("no [[currency]] has the code \"{code}\""));
    };
    if raw.price_decimals > currency.decimals {
        return Err(format!(
            "price_decimals ({}) must not be above the decimals of {code} ({})",
            raw.price_decimals, currency.decimals
        ));
    }
    let needed = raw.price_decimals + raw.quantity_decimals;
    if needed > currency.decimals {
        return Err(format!(
            "price_decimals ({}) and quantity_decimals ({}) need a currency with {needed} decimals, so that every trade \
             can be paid exactly: {code} has {}. Use fewer of them, or another currency",
            raw.price_decimals, raw.quantity_decimals, currency.decimals
        ));
    }
    let least = currency.decimals.saturating_sub(MAX_SURPLUS_DECIMALS);
    if needed < least {
        return Err(format!(
            "price_decimals and quantity_decimals must add up to at least {least}, since {code} has {} decimals. Use more of them, \
             with a larger tick or lot",
            currency.decimals
        ));
    }
    Ok(currency.id)
}

fn bands(raw: &raw::Instrument) -> Result<Bands, String> {
    let price = |name: &str, text: &Option<String>| -> Result<Price, String> {
        let Some(text) = text else { return Ok(Price(0)) };
        let price = parse_scaled(text, raw.price_decimals).map_err(|reason| format!("{name}: {reason}"))?;
        match i64::try_from(price) {
            Ok(price) if (0..=MAX_VALUE.cast_signed()).contains(&price) => Ok(Price(price)),
            _ => Err(format!("{name} must be in 0..={MAX_VALUE} price units")),
        }
    };
    let bands = Bands {
        low: price("band_low", &raw.band_low)?,
        high: price("band_high", &raw.band_high)?,
        collar: price("collar", &raw.collar)?,
        reference: price("reference", &raw.reference)?,
    };
    if { bands.high } != Price(0) && { bands.low } > { bands.high } {
        return Err("band_low must not be above band_high".to_owned());
    }
    Ok(bands)
}

fn lead(raw: &raw::Instrument, participants: &[ParticipantEntry]) -> Result<LeadMarketMaker, String> {
    if raw.lead_share > 100 {
        return Err("lead_share is a percentage: 100 at most".to_owned());
    }
    let Some(participant) = raw.lead else {
        return match raw.lead_share {
            0 => Ok(LeadMarketMaker::default()),
            _ => Err("lead_share needs a lead = PARTICIPANT".to_owned()),
        };
    };
    if !participants.iter().any(|entry| entry.id.0 == participant) {
        return Err(format!("lead: no [[participant]] has the id {participant}"));
    }
    Ok(LeadMarketMaker { participant: ParticipantId(participant), share: raw.lead_share, reserved: [0; 3] })
}
