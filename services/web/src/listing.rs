//! The JSON representation of an instrument.

use crate::contracts::ContractInfo;
use crate::json::{Decimals, Phase, amount, price_limits};
use exchange_messages::market::Fees;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{Price, terms};
use orders::Instrument;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use views::ExchangeState;

/// A price band and its tick size.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TickBand {
    /// The lowest price of the band; 0 in the first one.
    #[schema(format = "decimal")]
    pub(crate) from: String,
    /// The tick size: prices in this band are multiples of it.
    #[schema(format = "decimal")]
    pub(crate) tick: String,
}

/// The fee rates of one tier, as fractions of a trade's value.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct FeeTier {
    /// The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee.
    #[schema(format = "decimal")]
    pub(crate) maker_fee: String,
    /// The rate for orders filled on entry or in an auction.
    #[schema(format = "decimal")]
    pub(crate) taker_fee: String,
}

/// An instrument and its trading terms.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Listing {
    /// The instrument's symbol.
    pub(crate) symbol: String,
    /// The quote currency, if the instrument settles on this exchange.
    pub(crate) currency: Option<String>,
    /// The number of decimal places in prices.
    pub(crate) price_decimals: u8,
    /// The number of decimal places in quantities.
    pub(crate) quantity_decimals: u8,
    /// The tick size in the first band of `ticks`.
    #[schema(format = "decimal")]
    pub(crate) tick: String,
    /// The lot size: quantities are multiples of it.
    #[schema(format = "decimal")]
    pub(crate) lot: String,
    /// The current trading phase.
    pub(crate) phase: Phase,
    /// The last trade price.
    #[schema(format = "decimal")]
    pub(crate) last_price: Option<String>,
    /// The lowest price at which a new order can sell now, if there is such a limit.
    #[schema(format = "decimal")]
    pub(crate) lowest_price: Option<String>,
    /// The highest price at which a new order can buy now, if there is such a limit.
    #[schema(format = "decimal")]
    pub(crate) highest_price: Option<String>,
    /// The tier 0 fee for resting orders, as a fraction of the trade's value.
    #[schema(format = "decimal")]
    pub(crate) maker_fee: String,
    /// The tier 0 fee for orders filled on entry or in an auction, as a fraction of the trade's value.
    #[schema(format = "decimal")]
    pub(crate) taker_fee: String,
    /// Whether this is a test instrument.
    pub(crate) test: bool,
    /// The asset that a buyer receives; absent if it receives shares.
    pub(crate) base: Option<String>,
    /// The tick table, by price.
    pub(crate) ticks: Vec<TickBand>,
    /// The fee rates by tier, starting at 0. Tiers beyond the list use its last entry.
    pub(crate) fee_tiers: Vec<FeeTier>,
    /// The lowest value of an order, if there is such a limit.
    #[schema(format = "decimal")]
    pub(crate) minimum_value: Option<String>,
    /// Whether the instrument is delisted: it has no orders and stays closed.
    pub(crate) delisted: bool,
    /// Present if the instrument is a contract.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) contract: Option<ContractInfo>,
}

impl Listing {
    pub(crate) fn of(instrument: &Instrument, state: &ExchangeState) -> Self {
        let InstrumentTerms { symbol, price_decimals, lot, phase, currency, purpose, .. } = instrument.terms;
        let market = state.ledger.markets.of(&instrument.terms);
        let Fees { maker: maker_fee, taker: taker_fee } = market.fees(0);
        let tier = |&Fees { maker, taker }: &Fees| FeeTier {
            maker_fee: amount(maker, FEE_DECIMALS),
            taker_fee: amount(taker, FEE_DECIMALS),
        };
        let [lowest, highest] = price_limits(instrument);
        let decimals = Decimals::of(&instrument.terms);
        let price = |price: Price| decimals.price_text(price);
        Self {
            symbol: symbol.to_string(),
            currency: state.ledger.currency(currency).map(|currency| currency.code.to_string()),
            price_decimals,
            quantity_decimals: decimals.qty,
            tick: price(market.tick_at(Price(0))),
            lot: decimals.qty_text(lot),
            phase: phase.into(),
            last_price: (instrument.last != Price(0)).then(|| price(instrument.last)),
            lowest_price: lowest.map(price),
            highest_price: highest.map(price),
            maker_fee: amount(maker_fee, FEE_DECIMALS),
            taker_fee: amount(taker_fee, FEE_DECIMALS),
            test: purpose == terms::Purpose::Testing,
            base: state.ledger.currency(market.base).map(|base| base.code.to_string()),
            ticks: market
                .ticks()
                .iter()
                .map(|band| TickBand { from: price(band.from), tick: price(band.tick) })
                .collect(),
            fee_tiers: market.fee_tiers().iter().map(tier).collect(),
            minimum_value: (market.minimum_value.0 != 0)
                .then(|| amount(market.minimum_value.0, state.ledger.money_decimals(&instrument.terms))),
            delisted: market.is_delisted,
            contract: state
                .ledger
                .contracts
                .get(instrument.terms.instrument)
                .map(|listed| ContractInfo::of(listed, state)),
        }
    }
}

/// Fee rates are in millionths of a trade's value.
pub(crate) const FEE_DECIMALS: u8 = 6;
