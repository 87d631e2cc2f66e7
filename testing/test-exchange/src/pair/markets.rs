//! Operators' commands of rules 6 about markets: base assets, ticks, lots, fees and delisting.

use super::generator::act;
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use exchange_messages::command::{DefineInstrument, SetFeeTier, SetMarket};
use exchange_messages::market::{BaseAsset, Delisted, Fees, Lot, TickBand};
use exchange_messages::terms::{Algorithm, Bands, Checks, InstrumentTerms};
use exchange_messages::{AttachmentKind, CurrencyId, InstrumentId, Price, Qty, Symbol};
use zerocopy::IntoBytes;

/// The instruments with a base asset: USD for EUR, and fractions of EUR for USD.
pub(super) const WITH_BASE: [InstrumentId; 2] = [InstrumentId(6), InstrumentId(7)];

/// Mostly tables that the generated prices fit, around 1,000; rarely invalid ones.
pub(super) fn with_ticks(command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
    let bands: &[(i64, i64)] = d.weighed(&[
        (12, &[(0, 5)][..]),
        (6, &[(0, 5), (1_000, 10)]),
        (4, &[(0, 1), (985, 5), (1_020, 20)]),
        (2, &[(0, 10)]),
        (1, &[(0, 5), (1_001, 10)]),
        (1, &[(5, 5)]),
    ]);
    let bands: Vec<_> =
        bands.iter().map(|&(from, tick)| TickBand { from: Price(from), tick: Price(tick) }).collect();
    command.with_bytes(AttachmentKind::TickTable, bands.as_bytes())
}

/// Tiers with rebates, some above the taker's fee; rarely invalid ones.
pub(super) fn with_fees(command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
    let tiers: &[(i32, i32)] = d.weighed(&[
        (4, &[(1_003, 2_507)][..]),
        (8, &[(1_003, 2_507), (-499, 1_201), (-1_900, 701)]),
        (4, &[(-2_000, 1_500), (9_001, 0)]),
        (1, &[(0, -1)]),
        (1, &[(-1_000_001, 5)]),
    ]);
    let tiers: Vec<_> = tiers.iter().map(|&(maker, taker)| Fees { maker, taker }).collect();
    command.with_bytes(AttachmentKind::FeeSchedule, tiers.as_bytes())
}

fn set_market(instrument: InstrumentId) -> OwnedCommand {
    OwnedCommand::extra(&SetMarket { instrument, act: act() })
}

impl Generator {
    /// Defines the instruments with a base asset, lists again what was delisted, and returns to the lot and the tick
    /// that most generated orders fit.
    pub(super) fn keep_markets_open(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        let undefined = WITH_BASE.into_iter().find(|id| model.market(*id).is_none());
        if let Some(id) = undefined.filter(|_| d.one_in(20)) {
            return Some(define_with_base(id, d));
        }
        let usual_ticks = [TickBand { from: Price(0), tick: Price(5) }];
        let is_unusual = |id: &InstrumentId| {
            model.instrument(*id).is_some_and(|(terms, ..)| { terms.lot } != Qty(10))
                || model.market(*id).is_some_and(|market| market.ticks != usual_ticks)
        };
        let unusual: Vec<_> = (0..super::INSTRUMENTS).map(InstrumentId).filter(is_unusual).collect();
        if !unusual.is_empty() && d.one_in(150) {
            let command = set_market(d.of(&unusual)).with(&Lot(Qty(10)));
            return Some(command.with_bytes(AttachmentKind::TickTable, usual_ticks.as_bytes()));
        }
        let is_delisted = |id: &InstrumentId| model.market(*id).is_some_and(|market| market.is_delisted);
        let delisted = (0..super::INSTRUMENTS).map(InstrumentId).find(is_delisted);
        delisted.filter(|_| d.one_in(20)).map(|id| set_market(id).with(&Delisted(0)))
    }

    pub(super) fn change_market(&mut self, d: &mut Draw) -> OwnedCommand {
        if d.one_in(4) {
            let (participant, tier) =
                (self.any_participant(d), d.weighed(&[(4, 0), (4, 1), (4, 2), (2, 15), (1, 16)]));
            return OwnedCommand::extra(&SetFeeTier { participant, tier, act: act() });
        }
        let mut command = set_market(self.any_instrument(d));
        if d.one_in(2) {
            command = with_ticks(command, d);
        }
        if d.one_in(2) {
            command = with_fees(command, d);
        }
        if d.one_in(2) {
            command = command.with(&Lot(Qty(d.weighed(&[(16, 10), (3, 20), (2, 5), (2, 30), (1, 0)]))));
        }
        if d.one_in(16) { command.with(&Delisted(1)) } else { command }
    }
}

fn define_with_base(id: InstrumentId, d: &mut Draw) -> OwnedCommand {
    let (currency, base, price_decimals, qty_decimals) =
        if id == WITH_BASE[0] { (1, 2, 2, 0) } else { (2, 1, 1, 1) };
    let symbol = Symbol::new(format!("I{id}").as_bytes()).expect("short");
    let terms = InstrumentTerms {
        currency: CurrencyId(currency),
        checks: d.weighed(&[(8, Checks::Funds), (1, Checks::Risk)]),
        algorithm: if id == WITH_BASE[0] { Algorithm::PriceTime } else { d.of(Algorithm::ALL) },
        bands: Bands { low: Price(0), high: Price(0), collar: Price(40), reference: Price(1_000) },
        maker_fee: 11,
        taker_fee: 1_999,
        ..InstrumentTerms::plain(id, symbol, price_decimals, Price(5), Qty(10))
    };
    let command = OwnedCommand::from(DefineInstrument { terms: terms.with_quantity_decimals(qty_decimals) });
    let command = command.with(&BaseAsset(CurrencyId(d.weighed(&[(8, base), (1, currency), (1, 3)]))));
    let command = if d.one_in(2) { with_ticks(command, d) } else { command };
    if d.one_in(2) { with_fees(command, d) } else { command }
}
