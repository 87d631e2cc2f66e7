//! Requests about assets, instruments, trading phases, trades and orders.

use super::actions::{Action, Context, choice, invalid, price, quantity, requests, text, units};
use crate::api::Problem;
use crate::listing::{FEE_DECIMALS, FeeTier, TickBand};
use cluster::AdminCommand;
use decimals::decimal::decimals_of;
use exchange_config::{ExchangeConfiguration as _, ItchRange, check_listing};
use exchange_control::commands;
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::{DefineCurrency, DefineInstrument, SetBands};
use exchange_messages::market::{BaseAsset, Delisted, Fees, Lot, MarketError, MarketTerms};
use exchange_messages::operators::{FirstFree, KeepHalts};
use exchange_messages::terms::{Checks, EngineLimit, InstrumentTerms, MAX_QUANTITY_DECIMALS, MassScope};
use exchange_messages::{
    AttachmentKind, CurrencyCode, CurrencyId, InstrumentId, Price, Qty, Symbol, TradeId, market, terms,
};
use wire::AttachmentBuffer;
use zerocopy::IntoBytes;

/// The most decimals of an asset, and of a price.
const MAX_DECIMALS: (u8, u8) = (18, 12);
/// A trade's value has as many decimals as price and quantity together. The quote asset may have at most this
/// many decimals more than that.
const MAX_SURPLUS_DECIMALS: u8 = 12;

choice!(
    /// A trading phase. `openingAuction` collects orders, which `continuous` then matches at one price.
    NewPhase for terms::Phase { Closed, PreOpen, OpeningAuction, Continuous, ClosingAuction, Halted }
);

requests! {
    /// Adds an asset: a currency, a coin or a token.
    pub(super) struct AddAsset {
        /// The asset code: up to 8 characters.
        code: String,
        /// The number of decimal places, up to 18. A quote asset needs at least its instrument's price
        /// decimals plus quantity decimals.
        decimals: u8,
    }

    /// Lists an instrument whose orders are pre-funded and whose trades settle immediately. If a publisher sends ITCH,
    /// its upper price band is the highest price that the feed can show.
    pub(super) struct ListInstrument {
        /// Its symbol, of up to 16 characters.
        symbol: String,
        /// The asset that a buyer receives. Without it, trades deliver shares of the instrument.
        base: Option<String>,
        /// The quote asset, in which buyers pay.
        quote: String,
        /// The tick size, such as "0.01". It sets the decimal places of prices, unless `priceDecimals` is
        /// higher.
        tick: String,
        /// The lot size, such as "0.0001". It sets the decimal places of quantities, unless
        /// `quantityDecimals` is higher.
        lot: String,
        /// The decimal places of prices. Extra places allow a finer tick later.
        price_decimals: Option<u8>,
        /// The decimal places of quantities. Extra places allow a finer lot later.
        quantity_decimals: Option<u8>,
        /// The fee rates by tier, starting at 0. Default: no fees.
        fee_tiers: Option<Vec<FeeTier>>,
        /// The lowest value of an order.
        minimum_value: Option<String>,
        /// The reference price until the first trade.
        reference_price: Option<String>,
        /// The price collar: orders priced further than this from the reference price are rejected.
        collar: Option<String>,
        /// The maximum move from the last price, in percent. A trade beyond it starts a two-minute auction
        /// instead. Default: 10, unless there is a collar. "0" for none.
        corridor: Option<String>,
        /// The initial trading phase. Default: the calendar's phase, or `continuous`.
        phase: Option<NewPhase>,
    }

    /// Changes the ticks, the lot or the fees of an instrument, or delists it. Open orders keep their prices, places and fees.
    pub(super) struct ChangeInstrument {
        /// The instrument.
        symbol: String,
        /// Its tick table: up to 24 bands, the first from 0.
        ticks: Option<Vec<TickBand>>,
        /// The lot size for new quantities.
        lot: Option<String>,
        /// The fees of new orders, from tier 0 on: up to 16 tiers.
        fee_tiers: Option<Vec<FeeTier>>,
        /// The lowest value of a new or changed order; "0" for none.
        minimum_value: Option<String>,
        /// True cancels the instrument's orders and closes it. False relists it, closed until its next phase.
        delisted: Option<bool>,
    }

    /// Halts or resumes trading, or begins an auction.
    pub(super) struct ChangePhase {
        /// The instrument; all if it is left out.
        symbol: Option<String>,
        /// The new phase.
        phase: NewPhase,
        /// If true, no halt is lifted. Otherwise a change of all instruments ends a halt of all, but not those of single
        /// instruments.
        keep_halts: Option<bool>,
    }

    /// Sets an instrument's price bands. Open orders are not affected.
    pub(super) struct SetPriceBands {
        /// The instrument.
        symbol: String,
        /// The lowest limit price of an order; "0" for none.
        low: String,
        /// The highest limit price of an order; "0" for none.
        high: String,
        /// How far from the reference price an order may be priced; "0" for no limit.
        collar: String,
    }

    /// Sets the reference price, from which the collar and the corridors are measured until the next trade.
    pub(super) struct SetReferencePrice {
        /// The instrument.
        symbol: String,
        /// The price.
        price: String,
    }

    /// Busts a trade of this day.
    pub(super) struct Bust {
        /// The trade's id.
        trade: String,
        /// Unless this is true, a request that would overdraw an account is rejected, naming the account.
        allow_debt: Option<bool>,
    }

    /// Corrects the price and the quantity of a trade of this day.
    pub(super) struct Correct {
        /// The trade's id.
        trade: String,
        /// The correct price.
        price: String,
        /// The correct quantity, at most the trade's current quantity.
        quantity: String,
        /// Unless this is true, a request that would overdraw an account is rejected, naming the account.
        allow_debt: Option<bool>,
    }

    /// Cancels the open orders of an instrument or of a participant.
    pub(super) struct CancelOrders {
        /// The instrument.
        symbol: Option<String>,
        /// The participant.
        participant: Option<u32>,
    }

    /// Raises a limit of the exchange, to at most four times its value. `lockstep raise-limit` allows more, after it has checked the
    /// engines' memory.
    pub(super) struct RaiseEngineLimit {
        /// The limit's name, as in the overview's `limits`.
        limit: String,
        /// The limit's new value.
        value: u32,
    }
}

impl Action for AddAsset {
    const PATH: &str = "/admin/v1/assets";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        if self.decimals > MAX_DECIMALS.0 {
            return Err(invalid("decimals", format!("decimals must not be above {}", MAX_DECIMALS.0)));
        }
        let configured = context.admin.app.configuration.venue().currencies.iter().map(|entry| entry.id);
        let highest =
            context.state.ledger.currencies.keys().copied().chain(configured).max().unwrap_or_default();
        let (currency, code) = (CurrencyId(highest.0 + 1), text("code", &self.code, CurrencyCode::new)?);
        let command = DefineCurrency { currency, decimals: self.decimals, reserved: [0; 5], code };
        Ok(AdminCommand::of_with(&command, &FirstFree(1)))
    }
}

pub(super) fn attach_fees(tiers: &[FeeTier], to: &mut AttachmentBuffer) -> Result<(), Problem> {
    let rates = |tier: &FeeTier| {
        Ok(Fees {
            maker: units("makerFee", &tier.maker_fee, FEE_DECIMALS)?,
            taker: units("takerFee", &tier.taker_fee, FEE_DECIMALS)?,
        })
    };
    let fees = tiers.iter().map(rates).collect::<Result<Vec<_>, Problem>>()?;
    if !(1..=market::MAX_FEE_TIERS).contains(&fees.len()) {
        return Err(invalid("feeTiers", MarketError::Fees.to_string()));
    }
    to.add_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
    Ok(())
}

pub(super) fn attach_minimum(
    given: Option<&str>,
    terms: &InstrumentTerms,
    context: &Context<'_>,
    to: &mut AttachmentBuffer,
) -> Result<(), Problem> {
    let Some(given) = given else { return Ok(()) };
    to.add(&commands::minimum_value("minimumValue", given, context.state.ledger.money_decimals(terms))?);
    Ok(())
}

pub(super) fn check_terms(terms: &InstrumentTerms, attached: &AttachmentBuffer) -> Result<(), Problem> {
    MarketTerms::of(terms).changed_by(attached.get()).map(|_| ()).map_err(|error| {
        let field = match error {
            MarketError::Ticks => "ticks",
            MarketError::Fees => "feeTiers",
            _ => "lot",
        };
        invalid(field, error.to_string())
    })
}

/// The number of decimal places for a new instrument's prices and quantities, from its tick and its lot unless the
/// request names them. Fails unless the quote asset can represent the value of every trade exactly.
pub(super) fn decimals(
    context: &Context<'_>,
    (quote_field, quote): (&'static str, &str),
    tick_and_lot: [(&str, Option<u8>); 2],
) -> Result<(u8, u8), Problem> {
    let [for_price, for_qty] = tick_and_lot.map(|(step, named)| named.unwrap_or_else(|| decimals_of(step)));
    if for_price > MAX_DECIMALS.1 || for_qty > MAX_QUANTITY_DECIMALS {
        return Err(invalid(
            if for_price > MAX_DECIMALS.1 { "tick" } else { "lot" },
            "prices and quantities have up to 12 decimals",
        ));
    }
    let (needed, (_, paying)) = (for_price + for_qty, context.asset(quote_field, quote)?);
    let least = paying.saturating_sub(MAX_SURPLUS_DECIMALS);
    if !(least..=paying).contains(&needed) {
        let detail = format!(
            "prices have {for_price} decimals and quantities {for_qty}. Together they must have {least} to {paying}, since {quote} has \
             {paying} and every trade is paid exactly"
        );
        return Err(invalid("lot", detail));
    }
    Ok((for_price, for_qty))
}

impl Action for ListInstrument {
    const PATH: &str = "/admin/v1/instruments";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (configuration, symbol) =
            (&context.admin.app.configuration, text("symbol", &self.symbol, Symbol::new)?);
        // Only the engine knows whether the symbol of a removed contract is still reserved.
        if context
            .instrument(self.symbol.trim())
            .is_ok_and(|found| !context.state.ledger.contracts.is_removed(found.instrument))
        {
            return Err(invalid("symbol", format!("{symbol} is listed already")));
        }
        let listed = context
            .state
            .orders
            .instruments()
            .map(|found| &found.terms)
            .chain(&configuration.venue().instruments);
        let highest = listed.map(|terms| terms.instrument).filter(|id| !id.is_contract()).max();
        let id = InstrumentId(highest.map_or(0, |id| id.0) + 1);
        let (price_decimals, qty_decimals) = decimals(
            context,
            ("quote", &self.quote),
            [(&self.tick, self.price_decimals), (&self.lot, self.quantity_decimals)],
        )?;
        let mut terms = InstrumentTerms::plain(id, symbol, price_decimals, Price(1), Qty(1))
            .with_quantity_decimals(qty_decimals);
        (terms.currency, terms.checks) = (context.asset("quote", &self.quote)?.0, Checks::Funds);
        (terms.tick, terms.lot) = (price("tick", &self.tick, &terms)?, quantity("lot", &self.lot, &terms)?);
        if { terms.tick } == Price(0) {
            return Err(invalid("tick", "tick must be above zero"));
        }
        let optional = |field, given: &Option<String>| {
            given.as_deref().map_or(Ok(Price(0)), |given| price(field, given, &terms))
        };
        (terms.bands.reference, terms.bands.collar) =
            (optional("referencePrice", &self.reference_price)?, optional("collar", &self.collar)?);
        terms.bands.high =
            ItchRange::of(configuration, &terms).map_or(Price(0), |range| range.highest_price());
        check_listing(configuration, &terms, ("high", terms.bands.high))
            .map_err(|reason| invalid("symbol", reason))?;
        let scheduled = configuration
            .venue()
            .calendar
            .as_ref()
            .map(|calendar| calendar.phase(context.admin.app.clock.now()));
        terms.phase = self.phase.map(Into::into).or(scheduled).unwrap_or(terms::Phase::Continuous);

        let mut attached = AttachmentBuffer::of(&Lot(terms.lot));
        attached.add(&FirstFree(1));
        attach_minimum(self.minimum_value.as_deref(), &terms, context, &mut attached)?;
        attached.add_bytes(AttachmentKind::TickTable, MarketTerms::of(&terms).ticks().as_bytes());
        if let Some(code) = &self.base {
            let (base, decimals) = context.asset("base", code)?;
            if base == { terms.currency } || qty_decimals > decimals {
                return Err(invalid(
                    "base",
                    format!("base must be another asset than quote, with at least {qty_decimals} decimals"),
                ));
            }
            attached.add(&BaseAsset(base));
        }
        let dynamic_corridor = match self.corridor.as_deref() {
            None if { terms.bands.collar } == Price(0) => PriceControls::FALLBACK.dynamic_corridor,
            None | Some("none") => Corridor(0),
            Some(percent) => Corridor(units("corridor", percent.trim_end_matches('%'), 2)?),
        };
        if dynamic_corridor != Corridor(0) {
            let controls = PriceControls { dynamic_corridor, ..PriceControls::FALLBACK };
            attached.add(
                &Some(controls)
                    .filter(PriceControls::is_valid)
                    .ok_or_else(|| invalid("corridor", "corridor is at most 100"))?,
            );
        }
        self.fee_tiers.iter().try_for_each(|tiers| attach_fees(tiers, &mut attached))?;
        check_terms(&terms, &attached)?;
        Ok(AdminCommand::of(&DefineInstrument { terms }).with(attached.get()))
    }
}

impl Action for ChangeInstrument {
    const PATH: &str = "/admin/v1/instruments/change";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (terms, mut attached) = (context.instrument(&self.symbol)?, AttachmentBuffer::default());
        if let Some(bands) = &self.ticks {
            let band = |band: &TickBand| {
                Ok(market::TickBand {
                    from: price("from", &band.from, &terms)?,
                    tick: price("tick", &band.tick, &terms)?,
                })
            };
            let bands = bands.iter().map(band).collect::<Result<Vec<_>, Problem>>()?;
            MarketTerms::of(&terms).set_ticks(&bands).map_err(|error| invalid("ticks", error.to_string()))?;
            if let Some(range) = ItchRange::of(&context.admin.app.configuration, &terms) {
                range.check_ticks(&bands).map_err(|reason| invalid("ticks", reason))?;
            }
            attached.add_bytes(AttachmentKind::TickTable, bands.as_bytes());
        }
        if let Some(lot) = &self.lot {
            attached.add(&Lot(quantity("lot", lot, &terms)?));
        }
        self.fee_tiers.iter().try_for_each(|tiers| attach_fees(tiers, &mut attached))?;
        attach_minimum(self.minimum_value.as_deref(), &terms, context, &mut attached)?;
        self.delisted.into_iter().for_each(|is_delisted| attached.add(&Delisted(is_delisted.into())));
        if attached.get().is_empty() {
            return Err(invalid(
                "symbol",
                "there is nothing to change: give ticks, lot, feeTiers, minimumValue or delisted",
            ));
        }
        check_terms(&terms, &attached)?;
        Ok(commands::set_market(terms.instrument, &attached, context.attribution))
    }
}

impl Action for ChangePhase {
    const PATH: &str = "/admin/v1/instruments/phase";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let instrument = context.instrument_or_all(self.symbol.as_deref())?;
        let command = commands::set_phase(instrument, self.phase.into(), context.attribution);
        match self.keep_halts {
            Some(true) if self.symbol.is_some() => {
                Err(invalid("keepHalts", "keepHalts is for all instruments: leave out symbol"))
            }
            Some(true) => Ok(command.with_value(&exchange_schema::ExchangeSchema, &KeepHalts(1))),
            _ => Ok(command),
        }
    }
}

impl Action for SetPriceBands {
    const PATH: &str = "/admin/v1/instruments/bands";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let terms = context.instrument(&self.symbol)?;
        let (low, high) = (price("low", &self.low, &terms)?, price("high", &self.high, &terms)?);
        if high != Price(0) && low > high {
            return Err(invalid("low", "low must not be above high"));
        }
        // A contract needs no upper band: its cap was checked against the feed when it was listed.
        if let Some(range) = ItchRange::of(&context.admin.app.configuration, &terms)
            && !{ terms.instrument }.is_contract()
        {
            range.check_price("high", high).map_err(|reason| invalid("high", reason))?;
        }
        // A reference price of 0 keeps the current one.
        let bands =
            terms::Bands { low, high, collar: price("collar", &self.collar, &terms)?, reference: Price(0) };
        Ok(AdminCommand::of(&SetBands {
            instrument: terms.instrument,
            reserved: [0; 4],
            bands,
            act: context.attribution,
        }))
    }
}

impl Action for SetReferencePrice {
    const PATH: &str = "/admin/v1/instruments/reference";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let terms = context.instrument(&self.symbol)?;
        Ok(commands::set_reference(
            terms.instrument,
            price("price", &self.price, &terms)?,
            context.attribution,
        ))
    }
}

/// Looks up a trade that can still be busted or corrected, along with its instrument's terms.
fn trade(context: &Context<'_>, id: &str) -> Result<(TradeId, InstrumentTerms), Problem> {
    let orders = &context.state.orders;
    let found = id.trim().parse().ok().and_then(|id| orders.execution(TradeId(id)));
    let found = found.and_then(|found| Some((found.trade, orders.instrument(found.instrument)?.terms)));
    found.ok_or_else(|| invalid("trade", "there is no such trade among the last ones of this day"))
}

impl Action for Bust {
    const PATH: &str = "/admin/v1/trades/bust";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (trade, _) = trade(context, &self.trade)?;
        Ok(commands::change_trade(trade, None, self.allow_debt == Some(true), context.attribution))
    }
}

impl Action for Correct {
    const PATH: &str = "/admin/v1/trades/correct";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (trade, terms) = trade(context, &self.trade)?;
        let (price, qty) =
            (price("price", &self.price, &terms)?, quantity("quantity", &self.quantity, &terms)?);
        Ok(commands::change_trade(
            trade,
            Some((price, qty)),
            self.allow_debt == Some(true),
            context.attribution,
        ))
    }
}

impl Action for CancelOrders {
    const PATH: &str = "/admin/v1/orders/cancel";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (scope, subject) = match (&self.symbol, self.participant) {
            (Some(symbol), None) => (MassScope::Instrument, context.instrument(symbol)?.instrument.0),
            (None, Some(participant)) => (MassScope::Participant, context.participant(participant)?.0),
            _ => return Err(invalid("symbol", "give either symbol or participant")),
        };
        Ok(commands::cancel_orders(scope, subject, context.attribution))
    }
}

impl Action for RaiseEngineLimit {
    const PATH: &str = "/admin/v1/limits";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let limit = EngineLimit::ALL.into_iter().find(|limit| limit.name() == self.limit);
        let limit = limit.ok_or_else(|| {
            invalid("limit", format!("the limits are {}", EngineLimit::ALL.map(EngineLimit::name).join(", ")))
        })?;
        let present = context.admin.control.view().limits.into_iter().find(|usage| usage.name == self.limit);
        let present = present.ok_or_else(|| invalid("limit", "no hot engine has reported its limits"))?.value;
        if !(present + 1..=present.saturating_mul(4)).contains(&self.value) {
            return Err(invalid(
                "value",
                format!("value must be above {present}, and at most four times that"),
            ));
        }
        Ok(commands::raise_limit(limit, self.value, context.attribution))
    }
}
