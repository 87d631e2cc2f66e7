//! The registry of instruments.

pub(crate) mod contract_slots;
pub(crate) mod market_changes;
pub(crate) mod prices;

use crate::instruments::contract_slots::ContractSlots;
use crate::instruments::prices::PriceState;
use crate::limits::{MAX_FEE, MAX_FINER_DECIMALS, MAX_PRICE_DECIMALS};
use book::{Direction, LadderId};
use collections::Registry;
use exchange_messages::market::{Fees, MarketTerms};
use exchange_messages::terms::{
    Algorithm, Bands, Checks, InstrumentTerms, MAX_PRICE, MAX_QTY, MAX_QUANTITY_DECIMALS, Phase, Side,
};
use exchange_messages::{CurrencyId, ExchangeRules, InstrumentId, ParticipantId, Price, Symbol};
use hashbrown::HashMap;
use ledger::Accounts;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use wire::Rules;

/// The sort direction of each of an instrument's five ladders (collections of price levels): bids, offers,
/// buy stops, sell stops, and orders for the closing auction.
pub(crate) const LADDER_DIRECTIONS: [Direction; 5] =
    [Direction::Falling, Direction::Rising, Direction::Rising, Direction::Falling, Direction::Rising];

/// A defined instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instrument {
    /// The current terms, including all changes to the price bands, lead market maker and phase.
    pub terms: InstrumentTerms,
    /// The price of the last trade; 0 before the first.
    pub last: Price,
    /// The reference price from which the price collar is measured; 0 if there is none.
    pub reference: Price,
    pub(crate) market: MatchingTerms,
    pub(crate) prices: PriceState,
}

/// The terms that matching and settlement need, in one cache line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MatchingTerms {
    pub(crate) id: InstrumentId,
    /// The id of the instrument's first ladder. The others follow consecutively, in the order of
    /// [`LADDER_DIRECTIONS`].
    ladders: u32,
    pub(crate) tick: Tick,
    pub(crate) lot: u64,
    /// The factor that converts price × quantity into the currency's smallest unit.
    pub(crate) scale: u64,
    /// The fee rates of tier 0.
    pub(crate) fees: Fees,
    pub(crate) lead: ParticipantId,
    pub(crate) currency: CurrencyId,
    /// The base asset; 0 for none.
    pub(crate) base: CurrencyId,
    /// How many more decimals the base asset has than the instrument's quantities.
    pub(crate) base_digits: u8,
    pub(crate) lead_share: u8,
    pub(crate) algorithm: Algorithm,
    pub(crate) checks: Checks,
    pub(crate) phase: Phase,
    /// Whether continuous trading has a price corridor.
    pub(crate) has_corridor: bool,
    /// Whether orders need extra checks, because some price range has a tick size larger than `tick`, or
    /// because there is a minimum order value.
    pub(crate) has_further_checks: bool,
    pub(crate) has_fee_tiers: bool,
}

const _: () = assert!(size_of::<MatchingTerms>() == 64);

/// A tick size with a precomputed reciprocal, because every order's price is divided by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tick {
    size: i64,
    /// 2⁶⁴ / `size`, rounded up, for dividing by multiplication. It is 0 for sizes where that would not be
    /// exact.
    inverse: u64,
}

impl Tick {
    /// The largest tick size that uses the reciprocal. The result is exact while price × rounding error is
    /// below 2⁶⁴; prices are at most 2⁴⁰, and the error is less than the tick size.
    const MOST_WITH_INVERSE: i64 = 1 << 23;

    pub(crate) fn new(size: Price) -> Self {
        let inverse = match size.0 {
            2..=Self::MOST_WITH_INVERSE => u64::MAX / size.0.unsigned_abs() + 1,
            _ => 0,
        };
        Self { size: size.0, inverse }
    }

    /// How many whole ticks there are in a price.
    #[inline]
    pub(crate) fn count(self, price: Price) -> i64 {
        if self.inverse != 0 && (0..=MAX_PRICE.0).contains(&price.0) {
            let product = u128::from(price.0.unsigned_abs()) * u128::from(self.inverse);
            ((product >> 64) as u64).cast_signed()
        } else if self.size == 1 {
            price.0
        } else {
            price.0 / self.size
        }
    }

    /// Whether a price is a multiple of the tick.
    #[inline]
    pub(crate) fn divides(self, price: Price) -> bool {
        self.count(price) * self.size == price.0
    }
}

impl MatchingTerms {
    /// The ladder of one side of the book.
    pub(crate) fn book(&self, side: Side) -> LadderId {
        LadderId(self.ladders.wrapping_add(side as u32 - 1))
    }

    /// The ladder of stop orders of this side.
    pub(crate) fn stops(&self, side: Side) -> LadderId {
        LadderId(self.ladders + 1 + side as u32)
    }

    /// The ladder for orders that wait outside the book for an auction. At-the-close orders queue on its
    /// level with key 0. During an auction call, market orders queue on it too, on one level per side.
    pub(crate) fn at_close(&self) -> LadderId {
        LadderId(self.ladders + 4)
    }

    pub(crate) fn ladders(&self) -> impl Iterator<Item = LadderId> + use<> {
        (self.ladders..).take(LADDER_DIRECTIONS.len()).map(LadderId)
    }

    /// Converts a ladder key, which counts ticks, to a price.
    pub(crate) fn price(&self, key: i64) -> Price {
        Price(key * self.tick.size)
    }

    /// Converts a price, which must be a multiple of the tick, to a ladder key.
    pub(crate) fn key(&self, price: Price) -> i64 {
        self.tick.count(price)
    }
}

impl ledger::Market for MatchingTerms {
    #[inline(always)]
    fn id(&self) -> InstrumentId {
        self.id
    }

    #[inline(always)]
    fn currency(&self) -> CurrencyId {
        self.currency
    }

    #[inline(always)]
    fn scale(&self) -> u64 {
        self.scale
    }

    #[inline(always)]
    fn base(&self) -> CurrencyId {
        self.base
    }

    #[inline(always)]
    fn base_digits(&self) -> u8 {
        self.base_digits
    }

    #[inline(always)]
    fn is_funded(&self) -> bool {
        self.checks == Checks::Funds
    }
}

impl Instrument {
    /// Builds an instrument from validated terms. `ladders` is the id of its first ladder.
    pub(crate) fn new(terms: &InstrumentTerms, scale: u64, ladders: u32, rules: Rules) -> Self {
        let (tick, lot, lead) = (terms.tick, terms.lot, terms.lead);
        let market = MatchingTerms {
            id: terms.instrument,
            ladders,
            tick: Tick::new(tick),
            lot: lot.0,
            scale,
            fees: MarketTerms::of(terms).fees(0),
            base: CurrencyId(0),
            base_digits: 0,
            has_further_checks: false,
            has_fee_tiers: false,
            lead: lead.participant,
            currency: terms.currency,
            lead_share: lead.share,
            algorithm: terms.algorithm,
            checks: terms.checks,
            phase: terms.phase,
            has_corridor: false,
        };
        let reference = { terms.bands }.reference;
        Self { terms: *terms, last: Price(0), reference, market, prices: PriceState::new(reference, rules) }
    }

    /// Copies the price grid, lot, fees and base asset into the terms that matching reads.
    pub(crate) fn set_market_terms(&mut self, terms: &MarketTerms, base_digits: u8) {
        terms.apply_to(&mut self.terms);
        self.market = MatchingTerms {
            tick: Tick::new(terms.grid),
            lot: terms.lot.0,
            fees: terms.fees(0),
            base: terms.base,
            base_digits,
            has_further_checks: terms.ticks().iter().any(|band| { band.tick } != terms.grid)
                || terms.minimum_value != exchange_messages::Money(0),
            has_fee_tiers: terms.fee_tiers().len() > 1,
            ..self.market
        };
    }

    /// The protection price: the worst price at which an order without a limit may trade. The collar is
    /// measured from `base`, and does not apply if `base` is 0.
    pub(crate) fn protection(&self, side: Side, base: Price) -> Price {
        let bands = self.terms.bands;
        bands.protection(Price(self.market.tick.size), side, base)
    }
}

/// Whether all prices are in range, and the low band is not above the high one.
pub(crate) fn are_valid(bands: &Bands) -> bool {
    let range = Price(0)..=MAX_PRICE;
    let (low, high) = (bands.low, bands.high);
    [low, high, bands.collar, bands.reference].iter().all(|price| range.contains(price))
        && (low == Price(0) || high == Price(0) || low <= high)
}

/// All instruments, indexed by number.
#[derive(Clone, Debug)]
pub(crate) struct Instruments {
    slots: Registry<Option<Instrument>>,
    by_symbol: HashMap<Symbol, InstrumentId, FxBuildHasher>,
    /// Additional terms, such as a tick table, fee tiers or a base asset. Only instruments that
    /// [`InstrumentTerms`] cannot fully describe have an entry.
    pub(crate) markets: BTreeMap<InstrumentId, MarketTerms>,
    pub(crate) contracts: ContractSlots,
}

impl Instruments {
    pub(crate) fn new(limit: u32) -> Self {
        Self {
            slots: Registry::new(limit, None),
            by_symbol: HashMap::with_capacity_and_hasher(limit as usize, FxBuildHasher),
            markets: BTreeMap::new(),
            contracts: ContractSlots::default(),
        }
    }

    /// Raises the upper limit on instrument ids.
    pub(crate) fn raise(&mut self, limit: u32) {
        self.slots.raise(limit);
    }

    /// How much of the limit on instruments is used: one more than the highest id that is not a contract's, or the number
    /// of all instruments if that is more.
    pub(crate) fn used(&self) -> usize {
        self.slots.used().max(self.by_symbol.len())
    }

    pub(crate) fn get(&self, id: InstrumentId) -> Option<&Instrument> {
        self.slots.get(id.0 as usize).map_or_else(|| self.contracts.get(id), Option::as_ref)
    }

    /// A cheaper `get` for the fast path. It finds only ids within the table's initial capacity.
    #[inline(always)]
    pub(crate) fn near(&self, id: InstrumentId) -> Option<&Instrument> {
        self.slots.near(id.0)?.as_ref()
    }

    /// Prefetches an instrument; see [`crate::lookahead`].
    #[inline]
    pub(crate) fn prefetch(&self, id: InstrumentId) {
        self.slots.prefetch(id.0 as usize);
    }

    pub(crate) fn get_mut(&mut self, id: InstrumentId) -> Option<&mut Instrument> {
        self.slots.get_mut(id.0 as usize).map_or_else(|| self.contracts.get_mut(id), Option::as_mut)
    }

    /// Sets all existing instruments to whole-number quantities when rules version 3 is activated. Their
    /// definitions may have any value in the quantity decimals byte, which had no meaning before.
    pub(crate) fn begin_quantity_decimals(&mut self) {
        for instrument in self.iter_mut() {
            instrument.terms = instrument.terms.with_quantity_decimals(0);
        }
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Instrument> {
        self.slots
            .iter_mut()
            .filter_map(|(_, slot)| slot.as_mut())
            .chain(self.contracts.instruments.values_mut())
    }

    /// All instrument ids up to the highest in use, in ascending order. Some may be undefined.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = InstrumentId> + use<> {
        let contracts: Vec<_> = self.contracts.instruments.keys().copied().collect();
        (0..).take(self.slots.used()).map(InstrumentId).chain(contracts)
    }

    /// An instrument that is known to exist, such as that of an order.
    pub(crate) fn existing(&mut self, id: InstrumentId) -> &mut Instrument {
        self.get_mut(id).expect("an instrument is removed only after its orders")
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Instrument> + Clone {
        self.slots.iter().flatten().chain(self.contracts.instruments.values())
    }

    /// All terms of an instrument.
    pub(crate) fn market_terms(&self, id: InstrumentId) -> Option<MarketTerms> {
        self.markets.get(&id).copied().or_else(|| Some(MarketTerms::of(&self.get(id)?.terms)))
    }

    pub(crate) fn is_delisted(&self, id: InstrumentId) -> bool {
        self.markets.get(&id).is_some_and(|terms| terms.is_delisted)
    }

    /// Replaces an instrument's terms. If the price grid changes, the caller must first take all its orders
    /// off their ladders, because ladder keys depend on the grid.
    pub(crate) fn set_market_terms(&mut self, id: InstrumentId, terms: &MarketTerms, base_digits: u8) {
        let instrument = self.existing(id);
        instrument.set_market_terms(terms, base_digits);
        if *terms == MarketTerms::of(&instrument.terms) {
            self.markets.remove(&id);
        } else {
            self.markets.insert(id, *terms);
        }
    }

    /// Defines an instrument. The `ladders` callback creates its ladders and returns the first one's id.
    /// Returns `None` if the id or symbol is taken, or a value is out of range. Quantity decimals apply since
    /// rules version 3.
    pub(crate) fn define(
        &mut self,
        terms: &InstrumentTerms,
        rules: Rules,
        accounts: &Accounts,
        ladders: impl FnOnce() -> u32,
    ) -> Option<&Instrument> {
        let (id, scale) = (terms.instrument, self.scale_of_new(terms, rules, accounts)?);
        self.by_symbol.insert(terms.symbol, id);
        let instrument =
            Instrument::new(terms, scale, self.contracts.free_ladders.pop().unwrap_or_else(ladders), rules);
        if id.is_contract() {
            self.contracts.insert(id, instrument);
        } else {
            self.slots[id.0 as usize] = Some(instrument);
            self.slots.mark_used(id.0);
        }
        self.get(id)
    }

    pub(crate) fn can_define(&self, terms: &InstrumentTerms, rules: Rules, accounts: &Accounts) -> bool {
        self.scale_of_new(terms, rules, accounts).is_some()
    }

    /// The [`scale`] of a new instrument; `None` if it cannot be defined.
    fn scale_of_new(&self, terms: &InstrumentTerms, rules: Rules, accounts: &Accounts) -> Option<u64> {
        let (id, symbol) = (terms.instrument, terms.symbol);
        let qty_decimals = if rules.quantities_have_decimals() { terms.quantity_decimals() } else { 0 };
        let scale = scale(terms, qty_decimals, accounts)?;
        let (tick, lot, lead) = (terms.tick, terms.lot, terms.lead);
        let valid = Symbol::new(symbol.as_bytes()) == Ok(symbol)
            && terms.price_decimals <= MAX_PRICE_DECIMALS
            && qty_decimals <= MAX_QUANTITY_DECIMALS
            && (Price(1)..=MAX_PRICE).contains(&tick)
            && (1..=MAX_QTY.0).contains(&lot.0)
            && are_valid(&{ terms.bands })
            && terms.maker_fee <= MAX_FEE
            && terms.taker_fee <= MAX_FEE
            && lead.share <= 100
            && accounts.is_known_or_none(lead.participant)
            && id != InstrumentId::ALL;
        let is_in_range =
            if id.is_contract() { rules.has_contracts() } else { self.slots.get(id.0 as usize).is_some() };
        let is_free = !self.is_slot_taken(id.slot()) && !self.by_symbol.contains_key(&symbol);
        (valid && is_in_range && is_free).then_some(scale)
    }
}

/// How many more decimals the base asset has than the instrument's quantities; 0 without a base asset.
/// Returns `None` if `base` is not a valid base asset for this instrument.
pub(crate) fn base_digits(terms: &InstrumentTerms, base: CurrencyId, accounts: &Accounts) -> Option<u8> {
    if base == CurrencyId(0) {
        return Some(0);
    }
    let asset =
        accounts.currency(base).filter(|_| terms.checks == Checks::Funds && base != { terms.currency })?;
    asset.decimals.checked_sub(terms.quantity_decimals())
}

/// The factor that converts price × quantity into the currency's smallest unit. Returns `None` if the
/// currency has too few or too many decimals, or if the instrument checks funds but has no currency.
fn scale(terms: &InstrumentTerms, qty_decimals: u8, accounts: &Accounts) -> Option<u64> {
    let currency = terms.currency;
    if currency == CurrencyId(0) {
        return (terms.checks != Checks::Funds).then_some(1);
    }
    let finer =
        accounts.currency(currency)?.decimals.checked_sub(terms.price_decimals)?.checked_sub(qty_decimals)?;
    let finer = Some(finer).filter(|finer| *finer <= MAX_FINER_DECIMALS)?;
    Some(10_u64.pow(u32::from(finer)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn prices_are_divided_by_the_tick_exactly() {
        let mut random = SmallRng::seed_from_u64(6);
        let sizes =
            [1, 2, 3, 5, 7, 10, 25, 1_000, Tick::MOST_WITH_INVERSE, Tick::MOST_WITH_INVERSE + 1, MAX_PRICE.0];
        let drawn: Vec<i64> = (0..2_000).map(|_| 1 << random.random_range(0..40)).collect();
        let drawn = drawn.into_iter().map(|most| random.random_range(1..=most)).collect::<Vec<_>>();
        for size in sizes.into_iter().chain(drawn) {
            let tick = Tick::new(Price(size));
            let near = random.random_range(0..=MAX_PRICE.0 / size) * size;
            for price in [0, 1, near - 1, near, near + 1, MAX_PRICE.0, i64::MAX, -near, -near - 1, i64::MIN] {
                assert_eq!(tick.count(Price(price)), price / size, "{price} / {size}");
                assert_eq!(tick.divides(Price(price)), price % size == 0, "{price} % {size}");
            }
        }
    }
}
