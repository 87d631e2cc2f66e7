//! An instrument's reference prices and corridors: what sets them, and how a bust restores them. Rules 6.

use crate::calls::RunningCall;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use crate::phases::refuse_extra;
use wire::attachment::LastPrice;
use wire::auction::PriceControls;
use wire::command::{OperatorAction, Side};
use wire::event::{BandsChanged, RejectReason};
use wire::extra::SetReference;
use wire::terms::MAX_PRICE;
use wire::{AttachmentBuffer, ExtraCommandKind, InstrumentId, Price, Rules, TradeId};

/// The corridor of an instrument without one.
pub(crate) const ANY_PRICE: (Price, Price) = (Price(0), Price(i64::MAX));

/// A price, and the last trade of the exchange when it came about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DatedPrice {
    pub(crate) price: Price,
    pub(crate) trade: TradeId,
}

/// What few commands need of an instrument.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PriceState {
    pub(crate) controls: PriceControls,
    /// The centre of the static corridor; 0 for none yet.
    pub(crate) static_reference: Price,
    /// The reference price that was set last, or with which the day began.
    pub(crate) set: DatedPrice,
    /// The last trade that can no longer be busted.
    pub(crate) settled: DatedPrice,
    pub(crate) call: Option<RunningCall>,
}

impl PriceState {
    pub(crate) fn new(reference: Price, rules: Rules) -> Self {
        let reference = if rules.busts_restore_prices() { reference } else { Price(0) };
        Self {
            static_reference: reference,
            set: DatedPrice { price: reference, trade: TradeId(0) },
            ..Self::default()
        }
    }
}

impl Instrument {
    /// Its corridors, and how its auctions end.
    #[must_use]
    pub fn price_controls(&self) -> PriceControls {
        self.prices.controls
    }

    pub(crate) fn set_controls(&mut self, controls: PriceControls) {
        if !self.market.has_corridor {
            self.prices.static_reference = self.reference;
        }
        self.prices.controls = controls;
        self.market.has_corridor = controls.interrupts();
    }

    /// Sets both reference prices. `trade` is the exchange's last one.
    pub(crate) fn set_reference(&mut self, price: Price, trade: TradeId, rules: Rules) {
        self.reference = price;
        if rules.busts_restore_prices() {
            self.prices.static_reference = price;
            self.prices.set = DatedPrice { price, trade };
        }
    }

    /// No trade up to this one can be busted any more.
    pub(crate) fn settle_prices(&mut self, trade: TradeId, rules: Rules) {
        self.set_reference(self.reference, trade, rules);
        self.prices.settled = DatedPrice { price: self.last, trade };
    }

    pub(crate) fn announce_bands(&mut self, act: OperatorAction, context: &mut CommandContext<'_>) {
        self.terms.bands.reference = self.reference;
        let (instrument, bands) = (self.market.id, self.terms.bands);
        context.events.announce(&BandsChanged { instrument, reserved: [0; 4], bands, act });
    }
}

impl Exchange {
    /// The lowest and the highest price at which an incoming order of this side may trade. They hold for all that its command triggers.
    #[inline]
    pub(crate) fn corridor(
        &self,
        market: &MatchingTerms,
        side: Side,
        context: &CommandContext<'_>,
    ) -> (Price, Price) {
        if !market.has_corridor {
            return ANY_PRICE;
        }
        context.corridor.unwrap_or_else(|| {
            let Some(instrument) = self.instruments.get(market.id) else { return ANY_PRICE };
            let or = |price, other| if price == Price(0) { other } else { price };
            // An instrument that has no price yet gets it from its first trade.
            let reference =
                or(instrument.reference, self.best_price(market, side.opposite()).unwrap_or_default());
            let PriceControls { static_corridor, dynamic_corridor, .. } = instrument.prices.controls;
            let near = dynamic_corridor.around(reference);
            let wide = static_corridor.around(or(instrument.prices.static_reference, reference));
            (near.0.max(wide.0), near.1.min(wide.1))
        })
    }

    pub(crate) fn set_reference(&mut self, command: &SetReference, context: &mut CommandContext<'_>) {
        let SetReference { instrument, price, act, .. } = *command;
        let reason = match self.instruments.get_mut(instrument) {
            _ if !self.rules.busts_restore_prices() => RejectReason::OutOfRange,
            None => RejectReason::UnknownInstrument,
            Some(found) if (Price(1)..=MAX_PRICE).contains(&price) && found.market.tick.divides(price) => {
                found.set_reference(price, self.trades.last, self.rules);
                return found.announce_bands(act, context);
            }
            Some(_) => RejectReason::OutOfRange,
        };
        refuse_extra(ExtraCommandKind::SetReference, reason, context);
    }

    /// A trade at `former` was busted or corrected: the prices become what the trades that stand make them.
    pub(crate) fn restore_prices(
        &mut self,
        id: InstrumentId,
        former: Price,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        if !self.rules.busts_restore_prices() {
            return;
        }
        let standing = || self.trades.newest_first().filter(|trade| trade.instrument == id && !trade.busted);
        let instrument = self.instruments.existing(id);
        let PriceState { set, settled, static_reference, .. } = instrument.prices;
        let last =
            standing().next().map_or(settled, |trade| DatedPrice { price: trade.price, trade: trade.trade });
        let reference = if last.trade > set.trade { last.price } else { set.price };
        if static_reference == former && set.price != former && !standing().any(|trade| trade.price == former)
        {
            instrument.prices.static_reference = reference;
        }
        if (instrument.last, instrument.reference) != (last.price, reference) {
            (instrument.last, instrument.reference) = (last.price, reference);
            instrument.announce_bands(act, context);
            context.events.attach(AttachmentBuffer::of(&LastPrice(last.price)).get());
        }
    }

    /// Rules 6 begin. Earlier states do not record the prices before the trades that can still be busted.
    pub(crate) fn begin_price_states(&mut self) {
        for instrument in self.instruments.iter_mut() {
            instrument.settle_prices(self.trades.last, self.rules);
        }
        for trade in self.trades.iter() {
            let instrument = self.instruments.existing(trade.instrument);
            instrument.prices.settled = DatedPrice::default();
            if instrument.reference == instrument.last {
                instrument.prices.set =
                    DatedPrice { price: instrument.terms.bands.reference, trade: TradeId(0) };
            }
        }
    }
}
