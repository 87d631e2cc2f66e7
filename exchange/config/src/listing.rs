//! What the cluster must provide for an instrument, whether the file lists it or an operator does so at run time.

use crate::{ExchangeConfiguration as _, Venue};
use cluster::Role;
use exchange_messages::Price;
use exchange_messages::market::TickBand;
use exchange_messages::terms::InstrumentTerms;
use node::Configuration;
use node::configuration::FeedFormat;

/// The decimals of a price in ITCH.
const ITCH_PRICE_DECIMALS: u8 = 4;
/// With more decimals, the 32 bits of an ITCH quantity would end below 100,000.
const MAX_ITCH_QUANTITY_DECIMALS: u8 = 4;
const WIDE: &str = "or give the publishers feed_format = \"wide\"";

impl Venue {
    /// Fails unless trading days end, or the operators have chosen to end them.
    pub fn check_days_end(&self) -> Result<(), &'static str> {
        if self.calendar.is_some() || self.ends_days_by_hand {
            return Ok(());
        }
        Err(
            "day orders and daily limits need an end of the day: add [calendar] with zone = \"UTC\" to end it at \
             midnight, or with by_hand = true if operators run `lockstep end-day`",
        )
    }
}

/// The limits that a standard ITCH feed imposes on an instrument.
#[derive(Clone, Copy, Debug)]
pub struct ItchRange {
    terms: InstrumentTerms,
    /// The feed divides prices by this power of ten to get four decimals. It is 1 if they have at most four, or if
    /// the tick needs more.
    divisor: i64,
}

impl ItchRange {
    /// `None` if no publisher sends standard ITCH.
    #[must_use]
    pub fn of(configuration: &Configuration, terms: &InstrumentTerms) -> Option<Self> {
        configuration
            .nodes_of(Role::Publisher)
            .find(|node| node.publisher.feed_format == FeedFormat::Itch)?;
        let surplus = 10_i64.pow(terms.price_decimals.saturating_sub(ITCH_PRICE_DECIMALS).into());
        Some(Self { terms: *terms, divisor: if { terms.tick }.0 % surplus == 0 { surplus } else { 1 } })
    }

    /// The highest price that the feed can show.
    #[must_use]
    pub fn highest_price(&self) -> Price {
        let factor = 10_i64.pow(ITCH_PRICE_DECIMALS.saturating_sub(self.terms.price_decimals).into());
        Price(i64::from(u32::MAX) * self.divisor / factor).min(exchange_messages::terms::MAX_PRICE)
    }

    /// Checks the quantities of an instrument, and its prices up to `high`.
    pub(crate) fn check_instrument(&self, field: &str, high: Price) -> Result<(), String> {
        self.check_price(field, high)?;
        self.check_quantities()
    }

    /// Fails if the feed would omit orders up to the price `high`, which is 0 if there is no limit.
    pub fn check_price(&self, field: &str, high: Price) -> Result<(), String> {
        if (Price(1)..=self.highest_price()).contains(&high) {
            return Ok(());
        }
        let highest =
            crate::comparison::quantity(self.highest_price().0.unsigned_abs(), self.terms.price_decimals);
        Err(format!("the ITCH feed cannot show prices above {highest}: set {field} to that or less, {WIDE}"))
    }

    /// Fails if the feed would understate ordinary quantities.
    pub fn check_quantities(&self) -> Result<(), String> {
        if self.terms.quantity_decimals() <= MAX_ITCH_QUANTITY_DECIMALS {
            return Ok(());
        }
        let highest = crate::comparison::quantity(u32::MAX.into(), self.terms.quantity_decimals());
        Err(format!(
            "the ITCH feed cannot show quantities above {highest}: give them at most {MAX_ITCH_QUANTITY_DECIMALS} decimals, {WIDE}"
        ))
    }

    /// Fails if the feed would omit orders at prices that these ticks allow.
    pub fn check_ticks(&self, ticks: &[TickBand]) -> Result<(), String> {
        if ticks.iter().all(|band| { band.tick }.0 % self.divisor == 0) {
            return Ok(());
        }
        Err(format!(
            "the ITCH feed shows this instrument with {ITCH_PRICE_DECIMALS} decimals: choose a coarser tick, {WIDE}"
        ))
    }
}

/// Checks a new instrument or contract, whose field `field` limits its prices to `high`.
pub fn check_listing(
    configuration: &Configuration,
    terms: &InstrumentTerms,
    (field, high): (&str, Price),
) -> Result<(), String> {
    configuration.venue().check_days_end()?;
    ItchRange::of(configuration, terms).map_or(Ok(()), |range| range.check_instrument(field, high))
}
