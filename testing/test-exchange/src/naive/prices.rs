//! §3, §5 and §10 under rules 6: corridors, calls that end by themselves, and the prices after a bust.

use super::order::{LadderKind, Order};
use super::{Fault, Instrument, Model};
use exchange_messages::auction::{CallReason, Corridor, PriceControls};
use exchange_messages::command::SetReference;
use exchange_messages::event::{BandsChanged, PhaseChanged, RejectReason};
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{AttachmentKind, InstrumentId, Price};
use wire::operators::OperatorAction;
use wire::{OperatorName, ReasonText};

const MILLISECOND: u64 = 1_000_000;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Prices {
    pub(super) controls: PriceControls,
    /// The centre of the static corridor; 0 for none.
    pub(super) centre: i64,
    /// The reference price that was set last, and the last trade before that.
    pub(super) set: (i64, u64),
    /// The price and the number of the last trade that can no longer be busted.
    pub(super) settled: (i64, u64),
    /// When the call ends, and how often it was extended.
    pub(super) call: Option<(u64, u8)>,
}

impl Instrument {
    pub(super) fn set_reference(&mut self, price: i64, last_trade: u64) {
        (self.reference, self.prices.centre, self.prices.set) = (price, price, (price, last_trade));
    }

    pub(super) fn settle_prices(&mut self, last_trade: u64) {
        self.set_reference(self.reference, last_trade);
        self.prices.settled = (self.last, last_trade);
    }

    pub(super) fn set_controls(&mut self, controls: PriceControls) {
        if !self.prices.controls.interrupts() {
            self.prices.centre = self.reference;
        }
        self.prices.controls = controls;
    }
}

fn is_within(corridor: Corridor, centre: i64, price: i64) -> bool {
    corridor.0 == 0 || centre == 0 || (price - centre).abs() * 10_000 <= centre * i64::from(corridor.0)
}

pub(super) fn by_the_exchange(why: &str) -> OperatorAction {
    let by = OperatorName::new(b"exchange").expect("short");
    OperatorAction { by, why: ReasonText::new(why.as_bytes()).expect("short") }
}

impl Model {
    pub(super) fn instrument_mut(&mut self, id: InstrumentId) -> &mut Instrument {
        self.instruments.get_mut(&id.0).expect("looked up")
    }

    /// The controls that are attached to the command; an error if they are invalid.
    pub(super) fn attached_controls(&self) -> Result<Option<PriceControls>, ()> {
        let attached = self.attached.get();
        match attached.value::<PriceControls>() {
            _ if attached.get(AttachmentKind::PriceControls).is_none() => Ok(None),
            Some(controls) if controls.is_valid() => Ok(Some(controls)),
            _ => Err(()),
        }
    }

    /// The centres of the dynamic and the static corridor for an active order.
    pub(super) fn centres(&self, order: &Order) -> (i64, i64) {
        let known = &self.instruments[&order.ask.instrument.0];
        let best = self.book(order.ask.instrument, order.ask.side.opposite()).first().map_or(0, |o| o.limit);
        let reference = if known.reference == 0 { best } else { known.reference };
        let present = (reference, if known.prices.centre == 0 { reference } else { known.prices.centre });
        self.fixed_centres.filter(|_| self.fault != Some(Fault::CorridorFollowsTheStops)).unwrap_or(present)
    }

    pub(super) fn is_in_corridors(&self, order: &Order, price: i64) -> bool {
        let (controls, (near, wide)) =
            (self.instruments[&order.ask.instrument.0].prices.controls, self.centres(order));
        is_within(controls.dynamic_corridor, near, price) && is_within(controls.static_corridor, wide, price)
    }

    pub(super) fn interrupt(&mut self, id: InstrumentId) {
        let length = self.instrument_mut(id).prices.controls.interruption_ms;
        self.prolong(id, CallReason::VolatilityInterruption, length, 0);
    }

    /// The calendar's time for the auction has come.
    pub(super) fn end_call_soon(&mut self, id: InstrumentId, act: OperatorAction) {
        match self.instrument_mut(id).prices.controls.random_end_ms {
            0 => self.end_call(id, 0, act),
            _ => self.prolong(id, CallReason::RandomEnd, 0, 0),
        }
    }

    fn prolong(&mut self, instrument: InstrumentId, reason: CallReason, ms: u32, extensions: u8) {
        let (earliest, chain) = (self.now + u64::from(ms) * MILLISECOND, self.chain);
        let known = self.instrument_mut(instrument);
        known.prices.call =
            Some((earliest + known.prices.controls.random_delay(chain, instrument).0, extensions));
        let before = known.terms.phase;
        let phase = if before == Phase::Continuous { Phase::OpeningAuction } else { before };
        known.terms.phase = phase;
        self.announce(PhaseChanged {
            instrument,
            phase,
            before,
            reserved: [0; 2],
            act: by_the_exchange(reason.text()),
        });
    }

    pub(super) fn end_calls(&mut self) {
        for (id, known) in self.instruments.clone() {
            if let Some((_, extensions)) = known.prices.call.filter(|(ends, _)| *ends <= self.now) {
                self.end_call(InstrumentId(id), extensions, by_the_exchange("end of the call"));
            }
        }
    }

    fn end_call(&mut self, id: InstrumentId, extensions: u8, act: OperatorAction) {
        self.report_pending(&self.open_where(|o| o.ask.instrument == id));
        let known = *self.instrument_mut(id);
        let (paying, _) = self.without_unfunded(id);
        let (controls, found) = (known.prices.controls, paying.auction_price(id));
        let unpriced = |side| paying.unpriced(id, side).iter().map(|o| u128::from(o.leaves())).sum::<u128>();
        let reason = match found {
            _ if extensions >= controls.extensions => None,
            Some((price, _)) if !is_within(controls.auction_corridor, known.reference, price) => {
                Some(CallReason::PriceExtension)
            }
            _ if unpriced(Side::Buy).max(unpriced(Side::Sell)) > found.map_or(0, |found| found.1) => {
                Some(CallReason::MarketOrderExtension)
            }
            _ => None,
        };
        match reason {
            Some(reason) => self.prolong(id, reason, controls.extension_ms, extensions + 1),
            None if known.terms.phase == Phase::ClosingAuction => self.change_phase(id, Phase::Closed, act),
            None => self.change_phase(id, Phase::Continuous, act),
        }
    }

    /// Whether some call will end by itself.
    pub fn has_timed_call(&self) -> bool {
        self.instruments.values().any(|known| known.prices.call.is_some())
    }

    pub(super) fn announce_bands(&mut self, instrument: InstrumentId, act: OperatorAction) {
        let known = self.instrument_mut(instrument);
        known.terms.bands.reference = Price(known.reference);
        let bands = known.terms.bands;
        self.announce(BandsChanged { instrument, reserved: [0; 4], bands, act });
    }

    pub(super) fn set_reference(&mut self, c: &SetReference) -> Result<(), RejectReason> {
        let (price, last_trade) = ({ c.price }.0, self.last_trade);
        if self.rules >= 11 && self.cap(c.instrument).is_some_and(|cap| price >= cap) {
            return Err(RejectReason::PriceTooLarge);
        }
        let known = self.instruments.get_mut(&{ c.instrument }.0).ok_or(RejectReason::UnknownInstrument)?;
        if !(1..=1 << 40).contains(&price) || price % { known.terms.tick }.0 != 0 {
            return Err(RejectReason::OutOfRange);
        }
        known.set_reference(price, last_trade);
        self.announce_bands(c.instrument, c.act);
        Ok(())
    }

    /// The time has gone back: no call lasts longer from now than one can.
    pub(super) fn shorten_calls(&mut self) {
        for Prices { controls, call, .. } in self.instruments.values_mut().map(|known| &mut known.prices) {
            let longest_ms = controls.interruption_ms.max(controls.extension_ms) + controls.random_end_ms;
            if let Some((ends, _)) = call {
                *ends = (*ends).min(self.now + u64::from(longest_ms) * MILLISECOND);
            }
        }
    }

    /// A trade at `former` was busted or corrected.
    pub(super) fn restore_prices(&mut self, id: InstrumentId, former: i64, act: OperatorAction) {
        if self.rules < 6 || self.fault == Some(Fault::BustedPriceStays) {
            return;
        }
        let standing: Vec<_> =
            self.trades.iter().filter(|t| t.instrument == id && !t.undone).map(|t| (t.price, t.id)).collect();
        let known = self.instrument_mut(id);
        let (set, last) = (known.prices.set, standing.last().copied().unwrap_or(known.prices.settled));
        let reference = if last.1 > set.1 { last.0 } else { set.0 };
        if known.prices.centre == former
            && set.0 != former
            && standing.iter().all(|(price, _)| *price != former)
        {
            known.prices.centre = reference;
        }
        if (known.last, known.reference) != (last.0, reference) {
            (known.last, known.reference) = (last.0, reference);
            self.announce_bands(id, act);
            if last.0 != 0 && self.rules < 10 {
                self.trail(id, last.0, false, true);
            }
        }
        if self.rules >= 10 {
            for _ in 0..self.trail_again(id).div_ceil(200) {
                self.announce_bands(id, act);
            }
        }
    }

    /// Market orders leave the price levels. The prices before the trades that can still be busted are not known.
    pub(super) fn begin_rules_6(&mut self) {
        for id in self.instruments.clone().into_keys().map(InstrumentId) {
            let book = [Side::Buy, Side::Sell].into_iter().flat_map(|side| self.book(id, side));
            for order in book.filter(|o| !o.ask.has_limit()).map(|o| o.id).collect::<Vec<_>>() {
                let at = self.find(order);
                self.orders[at].rank = self.rank();
            }
            let (has_trades, last_trade) = (self.trades.iter().any(|t| t.instrument == id), self.last_trade);
            let known = self.instrument_mut(id);
            known.settle_prices(last_trade);
            if has_trades {
                known.prices.settled = (0, 0);
                if known.reference == known.last {
                    known.prices.set = ({ known.terms.bands.reference }.0, 0);
                }
            }
        }
    }

    /// The orders without a limit that take part in the auction, by time.
    pub(super) fn unpriced(&self, instrument: InstrumentId, side: Side) -> Vec<&Order> {
        let is_one =
            |o: &&Order| self.rules >= 6 && o.is_on(instrument, side, LadderKind::Book) && !o.ask.has_limit();
        let mut orders: Vec<&Order> = self.orders.iter().filter(is_one).collect();
        orders.sort_by_key(|o| o.rank);
        orders
    }
}
