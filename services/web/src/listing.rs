//! The JSON representation of an instrument.

use crate::json::{Decimals, Phase, amount, price_limits};
use crate::state::ExchangeState;
use orders::Instrument;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::Price;
use wire::market::Fees;
use wire::terms::{self, InstrumentTerms};

/// The tick of the prices from one on.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TickBand {
    /// The lowest price of the band; 0 in the first one.
    pub(crate) from: String,
    /// Its prices are multiples of this.
    pub(crate) tick: String,
}

/// The fees of the participants in one tier, as shares of a trade's value.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct FeeTier {
    /// Of an order that rested; below zero for a rebate, which is never more than the taker's fee in the same trade.
    pub(crate) maker_fee: String,
    /// Of an order that was filled on entry or in an auction.
    pub(crate) taker_fee: String,
}

/// What can be traded.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Listing {
    /// Its symbol.
    pub(crate) symbol: String,
    /// The currency that it is paid in, if it is here.
    pub(crate) currency: Option<String>,
    /// Digits after the decimal point of its prices.
    pub(crate) price_decimals: u8,
    /// Digits after the decimal point of its quantities.
    pub(crate) quantity_decimals: u8,
    /// Prices are multiples of this, in the first band of `ticks`.
    pub(crate) tick: String,
    /// Quantities are multiples of this.
    pub(crate) lot: String,
    /// The phase of trading that it is in.
    pub(crate) phase: Phase,
    /// The price of its last trade.
    pub(crate) last_price: Option<String>,
    /// The lowest price at which a new order can sell now, if there is such a limit.
    pub(crate) lowest_price: Option<String>,
    /// The highest price at which a new order can buy now, if there is such a limit.
    pub(crate) highest_price: Option<String>,
    /// The fee of an order that rested before it was filled, as a share of the trade's value.
    pub(crate) maker_fee: String,
    /// The fee of an order that was filled on entry or in an auction, as a share of the trade's value.
    pub(crate) taker_fee: String,
    /// Whether it is there to try things out.
    pub(crate) test: bool,
    /// The asset that a buyer receives; absent if it receives shares.
    pub(crate) base: Option<String>,
    /// The tick table, by price.
    pub(crate) ticks: Vec<TickBand>,
    /// The fees by tier, from 0 on. Participants in a higher tier pay those of the last one.
    pub(crate) fee_tiers: Vec<FeeTier>,
    /// The lowest value of an order, if there is such a limit.
    pub(crate) minimum_value: Option<String>,
    /// It has no orders, and stays closed.
    pub(crate) delisted: bool,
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
        }
    }
}

/// Fee rates are in millionths of a trade's value.
pub(crate) const FEE_DECIMALS: u8 = 6;
