//! An instrument's base asset, and the terms that can change while orders are resting: tick sizes, lot size,
//! fees and listing status. Since rules version 6; see `docs/reference/matching.md`, sections 7 and 8.
//!
//! A command attaches only the terms that it changes. An `InstrumentDefined` or `BandsChanged` event attaches
//! all of them, unless [`InstrumentTerms`] alone fully describes the instrument.

use crate::attachment::attachments;
use crate::terms::{InstrumentTerms, MAX_PRICE, MAX_QTY};
use crate::{AttachmentKind, CurrencyId, EventData, InstrumentId, Money, Price, Qty};
use wire::attachment::Attachment;
use wire::{AttachmentBuffer, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The maximum number of bands in a tick table. MiFID II has 19.
pub const MAX_TICK_BANDS: usize = 24;
/// The maximum number of tiers in a fee schedule.
pub const MAX_FEE_TIERS: usize = 16;
/// A fee rate of 100 %.
pub const WHOLE_VALUE: i32 = 1_000_000;

/// Computes `rate` millionths of `value`. Rounds towards zero, so a rebate never exceeds a fee at the same
/// rate.
#[inline(always)]
#[must_use]
pub fn fee(value: i128, rate: i32) -> i128 {
    let small = i64::try_from(value).ok().and_then(|value| small_fee(value, rate));
    small.map_or_else(|| large_fee(value, rate), i128::from)
}

/// Like [`fee`], in 64 bits. Returns `None` on overflow.
#[inline(always)]
#[must_use]
pub fn small_fee(value: i64, rate: i32) -> Option<i64> {
    Some(value.checked_mul(rate.into())? / i64::from(WHOLE_VALUE))
}

#[cold]
fn large_fee(value: i128, rate: i32) -> i128 {
    // Whole millions first, so that no product overflows.
    let (million, rate) = (i128::from(WHOLE_VALUE), i128::from(rate));
    value / million * rate + value % million * rate / million
}

attachments! {
    /// The lowest value of an instrument's orders, in the smallest unit of its currency; 0 for none. Since
    /// rules version 7.
    MinimumValue(Money);
    /// The currency in which an instrument's quantities are denominated. It can be set only when the
    /// instrument is defined.
    BaseAsset(CurrencyId);
    /// The quantities of new orders are multiples of this.
    Lot(Qty);
    /// 1 if the instrument is delisted, else 0.
    Delisted(u8);
    /// The price step that divides all of an instrument's tick sizes and open order prices
    /// ([`MarketTerms::grid`]). Attached to events.
    PriceGrid(Price);
    /// In a `VerificationChanged`: the participant's tier in every fee schedule.
    FeeTier(u8);
    /// Attached to a deposit or withdrawal, to book it against the exchange's own `fees` account. The value
    /// is always 1.
    HouseFees(u8);
}

/// One row of a tick table: the tick size for prices from `from` up to the next band.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct TickBand {
    /// The lowest price of the band; 0 in the first one.
    pub from: Price,
    /// The tick size within this band.
    pub tick: Price,
}

impl TickBand {
    /// The bands that a message has attached; none if the attachment is missing or malformed.
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> &[Self] {
        attached
            .get(AttachmentKind::TickTable)
            .and_then(|bytes| <[Self]>::ref_from_bytes(bytes).ok())
            .unwrap_or_default()
    }
}

/// Fee rates, in millionths of a fill's value.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Fees {
    /// The rate for the resting order. A negative rate is a rebate.
    pub maker: i32,
    /// The rate for the incoming order, and for both sides in an auction. Never negative.
    pub taker: i32,
}

impl Fees {
    /// The tiers that a message has attached; none if the attachment is missing or malformed.
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> &[Self] {
        attached.list(AttachmentKind::FeeSchedule)
    }

    /// The higher of the two rates, which an open buy order must reserve funds for.
    #[inline]
    #[must_use]
    pub fn highest(self) -> i32 {
        { self.maker }.max(self.taker)
    }

    /// The maker's fee rate in a trade whose taker pays the rates in `taker`. A maker's rebate is paid out of
    /// the taker's fee, so it is capped at that fee.
    #[inline]
    #[must_use]
    pub fn maker_against(self, taker: Self) -> i32 {
        { self.maker }.max(-taker.taker)
    }
}

/// A ledger account's balances after an event about one of its orders.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Balances {
    /// The available and reserved balances in the quote currency.
    pub quote: [Money; 2],
    /// The available and reserved balances in the base asset; zeros if the instrument has none.
    pub base: [Money; 2],
}

impl Attachment for Balances {
    const KIND: u8 = AttachmentKind::Balances as u8;
}

/// Why terms are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MarketError {
    /// The tick table is invalid.
    #[error(
        "a tick table has 1 to {MAX_TICK_BANDS} bands with ticks above 0. The first begins at 0, and each other one at a higher \
         price that is a multiple of its tick"
    )]
    Ticks,
    /// The fee schedule is invalid.
    #[error(
        "a fee schedule has 1 to {MAX_FEE_TIERS} tiers. A taker's fee is 0 to 100 % of the value, and a maker's -100 to 100 %"
    )]
    Fees,
    /// The lot size is invalid.
    #[error("a lot is above 0, and no larger than the largest order")]
    Lot,
}

/// The terms of one instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarketTerms {
    /// Its base asset; 0 if its trades deliver shares.
    pub base: CurrencyId,
    /// Every tick, and every price of an open order, is a multiple of this. It is the `tick` of the
    /// [`InstrumentTerms`].
    pub grid: Price,
    /// The quantities of new orders are multiples of this.
    pub lot: Qty,
    /// Whether the instrument is delisted, in which case it has no orders and stays closed.
    pub is_delisted: bool,
    /// The lowest value of a new or changed order; 0 for none.
    pub minimum_value: Money,
    ticks: [TickBand; MAX_TICK_BANDS],
    bands: usize,
    fees: [Fees; MAX_FEE_TIERS],
    tiers: usize,
}

/// The greatest common divisor of two prices. If one is 0, returns the other.
#[must_use]
pub fn common_step(mut one: Price, mut other: Price) -> Price {
    while other != Price(0) {
        (one, other) = (other, Price(one.0 % other.0));
    }
    one
}

impl MarketTerms {
    /// The market terms of an instrument that was defined without attachments.
    #[must_use]
    pub fn of(terms: &InstrumentTerms) -> Self {
        let (mut ticks, mut fees) = ([TickBand::default(); MAX_TICK_BANDS], [Fees::default(); MAX_FEE_TIERS]);
        let rate = |rate: u32| i32::try_from(rate).unwrap_or(i32::MAX);
        ticks[0].tick = terms.tick;
        fees[0] = Fees { maker: rate(terms.maker_fee), taker: rate(terms.taker_fee) };
        let (grid, lot) = (terms.tick, terms.lot);
        Self {
            base: CurrencyId(0),
            grid,
            lot,
            is_delisted: false,
            minimum_value: Money(0),
            ticks,
            bands: 1,
            fees,
            tiers: 1,
        }
    }

    /// The instrument and its terms, if the event defines or changes them.
    #[must_use]
    pub fn of_event(data: &EventData<'_>, attached: Attachments<'_>) -> Option<(InstrumentId, Self)> {
        let id = match data {
            EventData::InstrumentDefined(body) => body.terms.instrument,
            EventData::MarketChanged(body) => body.instrument,
            _ => return None,
        };
        Some((id, Self::read(attached)?))
    }

    /// Reads what [`MarketTerms::write`] has attached.
    #[must_use]
    pub fn read(attached: Attachments<'_>) -> Option<Self> {
        let (PriceGrid(grid), BaseAsset(base)) = (attached.value()?, attached.value()?);
        let plain = InstrumentTerms::plain(Default::default(), Default::default(), 0, grid, Qty(1));
        (grid > Price(0)).then_some(Self { base, grid, ..Self::of(&plain).changed_by(attached).ok()? })
    }

    /// Writes the complete terms as attachments.
    pub fn write(&self, to: &mut AttachmentBuffer) {
        to.add(&BaseAsset(self.base));
        to.add_bytes(AttachmentKind::TickTable, self.ticks().as_bytes());
        to.add_bytes(AttachmentKind::FeeSchedule, self.fee_tiers().as_bytes());
        to.add(&Lot(self.lot));
        to.add(&Delisted(self.is_delisted.into()));
        to.add(&PriceGrid(self.grid));
        if self.minimum_value != Money(0) {
            to.add(&MinimumValue(self.minimum_value));
        }
    }

    /// Applies the changes attached to a command, ignoring any base asset. A new tick table also sets `grid`
    /// to the greatest common divisor of the new ticks, without checking that the prices of open orders are
    /// multiples of it.
    ///
    /// # Errors
    /// Fails if the attached tick table, fee schedule or lot size is invalid.
    pub fn changed_by(mut self, attached: Attachments<'_>) -> Result<Self, MarketError> {
        if let Some(bytes) = attached.get(AttachmentKind::TickTable) {
            self.set_ticks(<[TickBand]>::ref_from_bytes(bytes).map_err(|_| MarketError::Ticks)?)?;
        }
        if let Some(bytes) = attached.get(AttachmentKind::FeeSchedule) {
            self.set_fees(<[Fees]>::ref_from_bytes(bytes).map_err(|_| MarketError::Fees)?)?;
        }
        if attached.get(AttachmentKind::Lot).is_some() {
            let lot = attached.value().map(|Lot(lot)| lot).filter(|lot| (Qty(1)..=MAX_QTY).contains(lot));
            self.lot = lot.ok_or(MarketError::Lot)?;
        }
        if let Some(Delisted(is_delisted)) = attached.value() {
            self.is_delisted = is_delisted != 0;
        }
        if let Some(MinimumValue(value)) = attached.value() {
            self.minimum_value = value.max(Money(0));
        }
        Ok(self)
    }

    /// Replaces the tick table and sets `grid` to the greatest common divisor of its ticks.
    ///
    /// # Errors
    /// Fails if the table is invalid.
    pub fn set_ticks(&mut self, ticks: &[TickBand]) -> Result<(), MarketError> {
        let is_band = |&TickBand { from, tick }: &TickBand| {
            (Price(1)..=MAX_PRICE).contains(&tick) && from <= MAX_PRICE && from.0 % tick.0 == 0
        };
        let is_valid = ticks.len() <= MAX_TICK_BANDS
            && ticks.first().is_some_and(|first| { first.from } == Price(0))
            && ticks.iter().all(is_band)
            && ticks.is_sorted_by(|one, next| { one.from } < { next.from });
        if !is_valid {
            return Err(MarketError::Ticks);
        }
        self.ticks = std::array::from_fn(|at| ticks.get(at).copied().unwrap_or_default());
        self.bands = ticks.len();
        self.grid = ticks.iter().fold(Price(0), |grid, band| common_step(grid, band.tick));
        Ok(())
    }

    /// Replaces the fee schedule.
    ///
    /// # Errors
    /// Fails if the number of tiers or a rate is out of range.
    pub fn set_fees(&mut self, tiers: &[Fees]) -> Result<(), MarketError> {
        let is_tier = |&Fees { maker, taker }: &Fees| {
            (-WHOLE_VALUE..=WHOLE_VALUE).contains(&maker) && (0..=WHOLE_VALUE).contains(&taker)
        };
        if !(1..=MAX_FEE_TIERS).contains(&tiers.len()) || !tiers.iter().all(is_tier) {
            return Err(MarketError::Fees);
        }
        self.fees = std::array::from_fn(|at| tiers.get(at).copied().unwrap_or_default());
        self.tiers = tiers.len();
        Ok(())
    }

    /// The tick table, by price.
    #[must_use]
    pub fn ticks(&self) -> &[TickBand] {
        &self.ticks[..self.bands]
    }

    /// The tick of a new order with this price.
    #[must_use]
    pub fn tick_at(&self, price: Price) -> Price {
        let band = self.ticks().iter().rfind(|band| { band.from } <= price);
        band.unwrap_or(&self.ticks[0]).tick
    }

    /// The fee schedule, from tier 0 on.
    #[must_use]
    pub fn fee_tiers(&self) -> &[Fees] {
        &self.fees[..self.tiers]
    }

    /// The fee rates for `tier`. Tiers beyond the end of the schedule use its last entry.
    #[must_use]
    pub fn fees(&self, tier: u8) -> Fees {
        self.fees[usize::from(tier).min(self.tiers - 1)]
    }

    /// Copies the subset that [`InstrumentTerms`] can represent: the grid, the lot size and the tier 0 fees,
    /// with any rebate clamped to zero.
    pub fn apply_to(&self, terms: &mut InstrumentTerms) {
        let Fees { maker, taker } = self.fees[0];
        (terms.tick, terms.lot) = (self.grid, self.lot);
        (terms.maker_fee, terms.taker_fee) = (maker.max(0).unsigned_abs(), taker.unsigned_abs());
    }
}

/// Whether these attachments have a fee schedule with a rate other than zero.
#[must_use]
pub fn has_fees(attached: Attachments<'_>) -> bool {
    attached.get(AttachmentKind::FeeSchedule).is_some_and(|rates| rates.iter().any(|byte| *byte != 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain() -> MarketTerms {
        MarketTerms::of(&InstrumentTerms::plain(Default::default(), Default::default(), 2, Price(5), Qty(1)))
    }

    fn bands(bands: &[(i64, i64)]) -> Vec<TickBand> {
        bands.iter().map(|&(from, tick)| TickBand { from: Price(from), tick: Price(tick) }).collect()
    }

    #[test]
    fn a_band_begins_at_its_price_and_terms_are_read_as_they_were_written() {
        let mut terms = MarketTerms { base: CurrencyId(3), is_delisted: true, ..plain() };
        terms.set_ticks(&bands(&[(0, 20), (1_000, 50)])).expect("a valid table");
        terms
            .set_fees(&[Fees { maker: 5, taker: 9 }, Fees { maker: -2, taker: 4 }])
            .expect("a valid schedule");
        assert_eq!([999, 1_000].map(|price| terms.tick_at(Price(price))), [Price(20), Price(50)]);
        assert_eq!((terms.grid, terms.fees(200)), (Price(10), Fees { maker: -2, taker: 4 }));

        // Open orders can make the grid finer than the ticks do.
        terms.grid = Price(5);
        let mut attached = AttachmentBuffer::default();
        terms.write(&mut attached);
        assert_eq!(MarketTerms::read(attached.get()), Some(terms));
    }

    #[test]
    fn invalid_tables_are_refused() {
        let too_many: Vec<_> = (0..=MAX_TICK_BANDS as i64).map(|from| (from, 1)).collect();
        for table in [&[][..], &[(5, 5)], &[(0, 0)], &[(0, 1), (0, 2)], &[(0, 1), (15, 10)], &too_many] {
            assert_eq!(plain().set_ticks(&bands(table)), Err(MarketError::Ticks), "{table:?}");
        }
        for (maker, taker) in [(0, -1), (0, WHOLE_VALUE + 1), (-WHOLE_VALUE - 1, 0)] {
            assert_eq!(plain().set_fees(&[Fees { maker, taker }]), Err(MarketError::Fees));
        }
    }
}
