//! An instrument's reference prices and volatility corridors: how they are set, and how a bust restores them.
//! Since rules version 6.

use crate::auctions::calls::RunningCall;
use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::{Instrument, MatchingTerms};
use exchange_messages::attachment::LastPrice;
use exchange_messages::auction::PriceControls;
use exchange_messages::command::SetReference;
use exchange_messages::event::{BandsChanged, RejectReason};
use exchange_messages::stops::MovedStop;
use exchange_messages::terms::{MAX_PRICE, Side};
use exchange_messages::{AttachmentKind, CommandKind, ExchangeRules, InstrumentId, Price, TradeId};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Rules};
use zerocopy::IntoBytes;

/// An unbounded corridor, for instruments that have none configured.
pub(crate) const ANY_PRICE: (Price, Price) = (Price(0), Price(i64::MAX));

/// A price, with the exchange's latest trade id at the time it was set. The id shows which of two prices is
/// newer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DatedPrice {
    pub(crate) price: Price,
    pub(crate) trade: TradeId,
}

/// An instrument's price controls, reference price history and auction timer, which few commands need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PriceState {
    pub(crate) controls: PriceControls,
    /// The reference price at the centre of the static volatility corridor; 0 if there is none yet.
    pub(crate) static_reference: Price,
    /// The reference price to fall back to if later trades are busted: the one that was last set explicitly,
    /// or the one at the start of the day, whichever is more recent.
    pub(crate) set: DatedPrice,
    /// The price of the latest trade that is too old to bust. It becomes the last price again if all later
    /// trades are busted.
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
    /// The instrument's volatility corridors and the settings for ending its auctions.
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

    /// Sets the dynamic and the static reference price. `trade` is the exchange's latest trade id.
    pub(crate) fn set_reference(&mut self, price: Price, trade: TradeId, rules: Rules) {
        self.reference = price;
        if rules.busts_restore_prices() {
            self.prices.static_reference = price;
            self.prices.set = DatedPrice { price, trade };
        }
    }

    /// Called when trades up to `trade` can no longer be busted. Saves the current last and reference prices,
    /// to be restored if all later trades are busted.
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
    /// The lowest and highest price at which an incoming order on this side may trade. Once fixed, the range
    /// also applies to everything else that the command triggers.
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
            // Without a reference price, centre the corridor on the best opposite price, where the first
            // trade will occur.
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
        let fits_cap = self.bands_fit_cap(
            instrument,
            exchange_messages::terms::Bands { reference: price, ..Default::default() },
        );
        let reason = match self.instruments.get_mut(instrument) {
            _ if !self.rules.busts_restore_prices() => RejectReason::OutOfRange,
            None => RejectReason::UnknownInstrument,
            Some(_) if !fits_cap => RejectReason::PriceTooLarge,
            Some(found) if (Price(1)..=MAX_PRICE).contains(&price) && found.market.tick.divides(price) => {
                found.set_reference(price, self.trades.last, self.rules);
                return found.announce_bands(act, context);
            }
            Some(_) => RejectReason::OutOfRange,
        };
        reject_command(CommandKind::SetReference, reason, context);
    }

    /// Recomputes the last and reference prices from the remaining trades, after a trade at the price
    /// `former` was busted or corrected.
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
            if last.price != Price(0) && !self.rules.busts_move_stops_back() {
                self.stop_index.follow(id, last.price);
            }
        }
        if self.rules.busts_move_stops_back() {
            let standing = self.trades.iter().filter(|trade| trade.instrument == id && !trade.busted);
            let moved = self.stop_index.follow_again(id, &standing.map(|trade| (trade.trade, trade.price)));
            for stops in moved.chunks(MovedStop::PER_EVENT) {
                instrument.announce_bands(act, context);
                let mut attached = AttachmentBuffer::default();
                attached.add_bytes(AttachmentKind::MovedStops, stops.as_bytes());
                context.events.attach(attached.get());
            }
        }
    }

    /// When rules version 6 is activated, initialises the prices that a bust restores. If an instrument has
    /// trades that can still be busted, earlier versions did not record its prices before those trades, so
    /// the reference price in its price bands stands in.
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
