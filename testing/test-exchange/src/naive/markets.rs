//! §7 and §8 under rules 6: tick tables, lots and fees that change, delisting, and base assets.

use super::order::Ask;
use super::{Fault, Model};
use exchange_messages::command::{SetFeeTier, SetMarket};
use exchange_messages::event::{CancelReason, RejectReason};
use exchange_messages::market::{BaseAsset, Delisted, Fees, Lot, TickBand};
use exchange_messages::terms::{Checks, InstrumentTerms, Phase};
use exchange_messages::{AttachmentKind, InstrumentId, Price};

/// The highest price, and the largest quantity.
const MOST: i64 = 1 << 40;

/// The terms of an instrument that `InstrumentTerms` cannot hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Market {
    pub ticks: Vec<TickBand>,
    /// By tier.
    pub fees: Vec<Fees>,
    /// 0 for none.
    pub base: u16,
    pub is_delisted: bool,
    /// 0 for none.
    pub minimum_value: i128,
}

impl Market {
    /// Whether the tick table suits a contract with this cap.
    pub(super) fn fits(&self, cap: i64) -> bool {
        self.ticks
            .iter()
            .all(|band| { band.from }.0 < cap && { band.tick }.0 < cap && cap % { band.tick }.0 == 0)
    }
}

fn common_divisor(one: i64, other: i64) -> i64 {
    if other == 0 { one } else { common_divisor(other, one % other) }
}

fn is_tick_table(bands: &[TickBand]) -> bool {
    let numbers: Vec<(i64, i64)> = bands.iter().map(|band| ({ band.from }.0, { band.tick }.0)).collect();
    (1..=24).contains(&numbers.len())
        && numbers[0].0 == 0
        && numbers.windows(2).all(|pair| pair[0].0 < pair[1].0)
        && numbers.iter().all(|(from, tick)| (1..=MOST).contains(tick) && *from <= MOST && from % tick == 0)
}

fn is_fee_schedule(tiers: &[Fees]) -> bool {
    let is_tier =
        |fees: &Fees| { fees.maker }.abs() <= 1_000_000 && (0..=1_000_000).contains(&{ fees.taker });
    (1..=16).contains(&tiers.len()) && tiers.iter().all(is_tier)
}

impl Model {
    /// The terms with what the command has attached; `None` if that is invalid.
    fn changed(&self, mut terms: InstrumentTerms, mut market: Market) -> Option<(InstrumentTerms, Market)> {
        let attached = self.attached.get();
        if attached.get(AttachmentKind::TickTable).is_some() {
            market.ticks = Some(TickBand::all_of(attached)).filter(|bands| is_tick_table(bands))?.to_vec();
            let orders = self.orders.iter().filter(|o| o.ask.instrument == { terms.instrument });
            let prices = orders.flat_map(super::order::Order::prices);
            let ticks = market.ticks.iter().map(|band| { band.tick }.0);
            terms.tick = Price(ticks.chain(prices).fold(0, common_divisor));
        }
        if attached.get(AttachmentKind::FeeSchedule).is_some() {
            market.fees = Some(Fees::all_of(attached)).filter(|tiers| is_fee_schedule(tiers))?.to_vec();
            terms.maker_fee = u32::try_from(market.fees[0].maker).unwrap_or(0);
            terms.taker_fee = u32::try_from(market.fees[0].taker).ok()?;
        }
        if let Some(Lot(lot)) = attached.value() {
            terms.lot = Some(lot).filter(|lot| (1..=MOST as u64).contains(&lot.0))?;
        }
        if let Some(Delisted(is_delisted)) = attached.value() {
            market.is_delisted = is_delisted != 0;
        }
        if let Some(exchange_messages::market::MinimumValue(value)) =
            attached.value().filter(|_| self.rules >= 7)
        {
            market.minimum_value = value.0.max(0);
        }
        Some((terms, market))
    }

    /// The terms of a new instrument whose `InstrumentTerms` are valid; `None` if the rest is not.
    pub(super) fn new_market(&self, terms: InstrumentTerms) -> Option<(InstrumentTerms, Market)> {
        let base = self.attached.get().value().map_or(0, |BaseAsset(base)| base.0);
        let can_be_base = |(decimals, _): &(u8, _)| {
            terms.checks == Checks::Funds
                && base != { terms.currency }.0
                && *decimals >= self.qty_decimals(&terms)
        };
        if base != 0 && !self.currencies.get(&base).is_some_and(can_be_base) {
            return None;
        }
        let ticks = vec![TickBand { from: Price(0), tick: terms.tick }];
        let fees = vec![Fees { maker: terms.maker_fee as i32, taker: terms.taker_fee as i32 }];
        let changed = self.changed(terms, Market { ticks, fees, base, is_delisted: false, minimum_value: 0 });
        changed.filter(|(_, market)| !market.is_delisted)
    }

    pub(super) fn set_market(&mut self, c: &SetMarket) -> Result<(), RejectReason> {
        let id = c.instrument;
        let before = self.markets.get(&id.0).ok_or(RejectReason::UnknownInstrument)?.clone();
        let changed = |model: &Self| model.changed(model.instruments[&id.0].terms, before.clone());
        if changed(self).ok_or(RejectReason::OutOfRange)?.1.is_delisted {
            if self.is_contract(id) {
                return Err(RejectReason::UnsupportedOrder);
            }
            let orders = self.open_where(|o| o.ask.instrument == id);
            self.cancel_without_result(&orders, CancelReason::Operator);
            if self.phase(id) != Phase::Closed && self.rules >= 10 {
                self.announce_phase(id, Phase::Closed, c.act);
            } else if self.phase(id) != Phase::Closed {
                self.change_phase(id, Phase::Closed, c.act);
            }
        }
        let (terms, market) = changed(self).expect("it was checked");
        if let Some(cap) = self.cap(id).filter(|_| self.rules >= 11) {
            let is_open = |id: &u64| self.pending_reason(*id).is_none();
            let is_in_use = !self.positions_in(id).is_empty()
                || self.open_where(|o| o.ask.instrument == id).iter().any(is_open);
            if market.ticks != before.ticks && !market.fits(cap) {
                return Err(RejectReason::PriceTooLarge);
            } else if is_in_use && !{ self.instruments[&id.0].terms.lot }.0.is_multiple_of({ terms.lot }.0) {
                return Err(RejectReason::OffLot);
            }
        }
        self.instrument_mut(id).terms = terms;
        self.markets.insert(id.0, market);
        self.announce_bands(id, c.act);
        Ok(())
    }

    pub(super) fn set_fee_tier(&mut self, c: &SetFeeTier) -> Result<(), RejectReason> {
        if c.tier >= 16 {
            return Err(RejectReason::OutOfRange);
        }
        self.announce_participant(c.participant, c.act)?;
        self.fee_tiers.insert({ c.participant }.0, c.tier);
        Ok(())
    }

    /// The rates of a participant's new order.
    pub(super) fn fees_of(&self, instrument: InstrumentId, participant: u32) -> Fees {
        let (tiers, tier) = (&self.markets[&instrument.0].fees, self.fee_tiers.get(&participant));
        let tier = tier.filter(|_| self.fault != Some(Fault::FeeTierIgnored)).copied().unwrap_or(0);
        *tiers.get(usize::from(tier)).or(tiers.last()).expect("a schedule has a tier")
    }

    /// Prices that the order did not have `before` must fit the tick of their band.
    pub(super) fn check_tick_table(&self, ask: &Ask, before: Option<&Ask>) -> Result<(), RejectReason> {
        let (ask, bands) = (ask.normalized(), &self.markets[&ask.instrument.0].ticks);
        let fits = |price: i64, before: Option<i64>| {
            let band = bands.iter().rfind(|band| { band.from }.0 <= price).expect("the first begins at 0");
            before == Some(price)
                || price % { band.tick }.0 == 0
                || self.fault == Some(Fault::TickTableIgnored)
        };
        if !fits(ask.price, before.map(|before| before.price)) {
            return Err(RejectReason::OffTick);
        }
        if !fits(ask.stop, before.map(|before| before.stop)) {
            return Err(RejectReason::StopPriceRefused);
        }
        let value = |ask: &Ask| {
            let price = [ask.price, ask.stop, self.instruments[&ask.instrument.0].reference]
                .into_iter()
                .find(|price| *price != 0)?;
            Some(self.value(ask.instrument, price, ask.qty))
        };
        let is_too_low = |own| {
            own < self.markets[&ask.instrument.0].minimum_value
                && before.and_then(value).is_none_or(|before| own < before)
        };
        if value(&ask).is_some_and(is_too_low) && !(self.rules >= 11 && self.is_contract(ask.instrument)) {
            return Err(RejectReason::OrderValueLimit);
        }
        Ok(())
    }

    /// The base asset, and how many of its smallest units a unit of quantity has.
    pub(super) fn base_of(&self, instrument: InstrumentId) -> Option<(u16, i128)> {
        let base = self.markets.get(&instrument.0)?.base;
        let (decimals, _) = self.currencies.get(&base)?;
        let finer = decimals - self.qty_decimals(&self.instruments[&instrument.0].terms);
        Some((base, 10_i128.pow(finer.into())))
    }

    /// The currencies that the fills of an instrument with checks of funds move.
    pub(super) fn currencies_of(&self, instrument: InstrumentId) -> Vec<u16> {
        let quote = { self.instruments[&instrument.0].terms.currency }.0;
        [quote].into_iter().chain(self.base_of(instrument).map(|(base, _)| base)).collect()
    }

    pub fn market(&self, instrument: InstrumentId) -> Option<&Market> {
        self.markets.get(&instrument.0)
    }
}
