//! The terms that result if the file is applied to a running exchange. A key that the file lacks keeps the log's
//! value, because an operator may have set it through the API.

use crate::{Definitions, Venue, raw};
use exchange_messages::auction::PriceControls;
use exchange_messages::market::{Fees, MarketError, MarketTerms, TickBand};
use exchange_messages::terms::{Bands, InstrumentTerms, LeadMarketMaker, RiskLimits};
use exchange_messages::{AccountId, InstrumentId, Money, Price, Qty};

/// The risk limits that an operator names. 0 removes a limit.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs, reason = "the fields are those of `RiskLimits`")]
pub struct NamedLimits {
    pub order_qty: Option<Qty>,
    pub order_value: Option<Money>,
    pub position: Option<Qty>,
    pub day_volume: Option<Qty>,
    pub open_orders: Option<u32>,
}

impl NamedLimits {
    /// The limits `before`, with the named ones replaced.
    #[must_use]
    pub fn over(self, before: Option<RiskLimits>) -> RiskLimits {
        let before = before.unwrap_or_default();
        RiskLimits {
            order_qty: self.order_qty.unwrap_or(before.order_qty),
            order_value: self.order_value.unwrap_or(before.order_value),
            position: self.position.unwrap_or(before.position),
            day_volume: self.day_volume.unwrap_or(before.day_volume),
            open_orders: self.open_orders.unwrap_or(before.open_orders),
            reserved: [0; 4],
        }
    }
}

/// The optional keys of an `[[instrument]]` that operators can change, as far as the file has them.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedKeys(Vec<&'static str>);

impl NamedKeys {
    pub(crate) fn of(raw: &raw::Instrument) -> Self {
        macro_rules! present {
            ($($key:ident)*) => { [$(raw.$key.as_ref().map(|_| stringify!($key))),*] };
        }
        let keys = present!(
            lot ticks maker_fee_ppm taker_fee_ppm fee_tiers band_low band_high collar lead static_corridor
            dynamic_corridor interruption auction_corridor extension extensions random_end
        );
        Self(keys.into_iter().flatten().collect())
    }

    fn choose<T>(&self, key: &str, configured: T, logged: T) -> T {
        if self.0.contains(&key) { configured } else { logged }
    }
}

/// What `lockstep bands` sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PriceProtection {
    /// The bands and the collar. The reference price is 0, which keeps the one that trades have set.
    pub bands: Bands,
    /// The corridors and the ends of auctions.
    pub controls: PriceControls,
    /// The lead market maker.
    pub lead: LeadMarketMaker,
}

impl Definitions {
    /// An instrument's present protection.
    pub(crate) fn protection(&self, id: InstrumentId) -> Option<PriceProtection> {
        let &InstrumentTerms { bands, lead, .. } = self.instruments.get(&id)?;
        let controls = self.price_controls.get(&id).copied().unwrap_or_default();
        Some(PriceProtection { bands: Bands { reference: Price(0), ..bands }, controls, lead })
    }

    /// An account's present limits for one instrument, or its default limits for `InstrumentId::ALL`.
    #[must_use]
    pub fn limits_of(&self, account: AccountId, instrument: InstrumentId) -> Option<RiskLimits> {
        self.limits.get(&(account, instrument)).copied()
    }
}

impl Venue {
    fn named_keys(&self, terms: &InstrumentTerms) -> NamedKeys {
        self.named_keys.get(&{ terms.instrument }).cloned().unwrap_or_default()
    }

    /// The log's ticks, lot and fees of a configured instrument, with those that the file names.
    ///
    /// # Errors
    /// The file's values do not go with those of the log.
    pub fn market_over(
        &self,
        terms: &InstrumentTerms,
        log: &Definitions,
    ) -> Result<MarketTerms, MarketError> {
        let (id, named, configured) = (terms.instrument, self.named_keys(terms), self.market_terms(terms));
        let logged = log.markets.get(&id).copied().or_else(|| log.instruments.get(&id).map(MarketTerms::of));
        let mut market = logged.unwrap_or(configured);
        let higher = named.choose("ticks", &configured, &market).ticks().iter().skip(1);
        let ticks: Vec<TickBand> = configured.ticks().iter().take(1).chain(higher).copied().collect();
        let (own, before) = (configured.fees(0), market.fees(0));
        let first = Fees {
            maker: named.choose("maker_fee_ppm", own.maker, before.maker),
            taker: named.choose("taker_fee_ppm", own.taker, before.taker),
        };
        let higher = named.choose("fee_tiers", &configured, &market).fee_tiers().iter().skip(1);
        let fees: Vec<Fees> = [first].into_iter().chain(higher.copied()).collect();
        market.set_ticks(&ticks)?;
        market.set_fees(&fees)?;
        market.lot = named.choose("lot", configured.lot, market.lot);
        Ok(market)
    }

    /// The log's protection of a configured instrument, with what the file names. An instrument that would be left
    /// without any gets the default corridor, unless the file rules that out.
    #[must_use]
    pub fn protection_over(&self, terms: &InstrumentTerms, log: &Definitions) -> PriceProtection {
        let (id, named) = (terms.instrument, self.named_keys(terms));
        let own = self.price_controls.get(&id).copied().unwrap_or_default();
        let configured = PriceProtection { bands: terms.bands, controls: own, lead: terms.lead };
        let PriceProtection { bands, controls, lead } = log.protection(id).unwrap_or(configured);
        let bands = Bands {
            low: named.choose("band_low", terms.bands.low, bands.low),
            high: named.choose("band_high", terms.bands.high, bands.high),
            collar: named.choose("collar", terms.bands.collar, bands.collar),
            reference: Price(0),
        };
        let has_extension = controls.extension_ms != 0;
        let mut controls = PriceControls {
            static_corridor: named.choose("static_corridor", own.static_corridor, controls.static_corridor),
            dynamic_corridor: named.choose(
                "dynamic_corridor",
                own.dynamic_corridor,
                controls.dynamic_corridor,
            ),
            auction_corridor: named.choose(
                "auction_corridor",
                own.auction_corridor,
                controls.auction_corridor,
            ),
            extensions: if has_extension {
                named.choose("extensions", own.extensions, controls.extensions)
            } else {
                own.extensions
            },
            reserved: 0,
            interruption_ms: named.choose("interruption", own.interruption_ms, controls.interruption_ms),
            extension_ms: named.choose("extension", own.extension_ms, controls.extension_ms),
            random_end_ms: named.choose("random_end", own.random_end_ms, controls.random_end_ms),
        };
        if { bands.collar } == Price(0) && !controls.interrupts() {
            controls.dynamic_corridor = own.dynamic_corridor;
        }
        if controls.interrupts() && controls.interruption_ms == 0 {
            controls.interruption_ms = own.interruption_ms;
        }
        PriceProtection { bands, controls, lead: named.choose("lead", terms.lead, lead) }
    }
}
