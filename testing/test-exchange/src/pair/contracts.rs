//! Commands about contracts. Their prices lie around 1,000 too, so the usual orders and operators' commands fit them.

use super::generator::act;
use super::markets::{with_fees, with_ticks};
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use exchange_messages::ExchangeRules as _;
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{
    EndContract, EndDay, ListContract, NewOrder, NextSlice, SetPhase, SettleContract,
};
use exchange_messages::contracts::{Contract, ContractState, ReduceOnly};
use exchange_messages::market::MinimumValue;
use exchange_messages::operators::{NamedCurrency, NamedInstrument};
use exchange_messages::terms::{OrderType, Phase, Side, Terms, TimeInForce};
use exchange_messages::{AttachmentKind, CurrencyId, InstrumentId, Money, Price, Qty, Symbol};
use wire::{Nanos, Seq};

const DAY: u64 = 86_400 * Nanos::SECOND.0;
/// Symbols are few, so that listings meet those that are in use, reserved, and free again.
const SYMBOLS: u64 = 24;

/// The contracts that commands name.
#[derive(Clone, Debug, Default)]
pub(super) struct ContractIds {
    trading: Vec<InstrumentId>,
    /// The latest ones, including some that were removed.
    seen: Vec<InstrumentId>,
}

impl ContractIds {
    pub(super) fn update(&mut self, model: &Model) {
        self.trading = in_state(model, ContractState::Trading).into_iter().map(|(id, _)| id).collect();
        let new: Vec<_> = self.trading.iter().copied().filter(|id| !self.seen.contains(id)).collect();
        self.seen.extend(new);
        self.seen.drain(..self.seen.len().saturating_sub(16));
    }

    /// Mostly a contract that trades, and rarely the bare slot of one. `None` leaves room for other instruments.
    pub(super) fn any(&self, d: &mut Draw) -> Option<InstrumentId> {
        match d.below(60) {
            // One contract is busy, so that its accounts have several orders at once.
            20..42 => self.trading.first().copied(),
            42..56 if !self.trading.is_empty() => Some(d.of(&self.trading)),
            56..59 if !self.seen.is_empty() => Some(d.of(&self.seen)),
            59 if !self.seen.is_empty() => Some(InstrumentId(d.of(&self.seen).slot().into())),
            _ => None,
        }
    }
}

fn in_state(model: &Model, state: ContractState) -> Vec<(InstrumentId, Contract)> {
    model.contracts().filter(|(_, contract)| contract.state == state).collect()
}

/// How far the clock jumps: mostly not at all, and sometimes past the timeout of a slice or a symbol's reservation.
pub(super) fn time_jump(model: &Model, d: &mut Draw) -> u64 {
    if model.last_settlement_slice().is_some() && d.one_in(40) {
        d.of(&[60, 100]) * Nanos::MILLI.0
    } else if d.one_in(2_500) {
        d.of(&[11, 20, 30]) * DAY
    } else {
        0
    }
}

/// The same terms without what contracts do not support.
fn supported(mut terms: Terms, d: &mut Draw) -> Terms {
    if matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit) {
        terms.order_type = OrderType::Limit;
    }
    if matches!(
        terms.time_in_force,
        TimeInForce::FillOrKill | TimeInForce::AtTheOpen | TimeInForce::AtTheClose
    ) {
        terms.time_in_force = d.of(&[TimeInForce::GoodTillCancel, TimeInForce::ImmediateOrCancel]);
    }
    Terms { display: Qty(0), min_qty: Qty(0), ..terms }
}

/// Makes most orders in contracts valid, and some reduce-only.
pub(super) fn adapted(command: OwnedCommand, model: &Model, d: &mut Draw) -> OwnedCommand {
    match command {
        OwnedCommand::NewOrder(order)
            if model.contract(order.terms.instrument).is_some() && !d.one_in(20) =>
        {
            let mut terms = supported(order.terms, d);
            let size = model.position(order.account, terms.instrument).size;
            if !d.one_in(if size == 0 { 30 } else { 3 }) {
                return NewOrder { terms, ..order }.into();
            }
            let closing = if size > 0 { Side::Sell } else { Side::Buy };
            if terms.side != closing && !d.one_in(10) {
                // The price is mirrored too, so that most of these orders still rest.
                (terms.side, terms.price) = (closing, Price(2_000_i64.saturating_sub({ terms.price }.0)));
            }
            if d.one_in(2) {
                // Far from the market, it waits until other orders have reduced the position.
                terms.price = Price(if terms.side == Side::Buy { 965 } else { 1_035 });
                terms.time_in_force = TimeInForce::GoodTillCancel;
            }
            terms.qty = Qty(d.of(&[10, 10, 20, size.unsigned_abs().max(10), { terms.qty }.0]));
            OwnedCommand::from(NewOrder { terms, ..order }).with(&ReduceOnly(1))
        }
        OwnedCommand::ReplaceOrder(replace) if d.one_in(6) => {
            let is_reduce_only = model.is_reduce_only(replace.session, replace.orig_cl_ord_id);
            command.with(&ReduceOnly((is_reduce_only != d.one_in(6)).into()))
        }
        OwnedCommand::NewOrder(_) if d.one_in(60) => command.with(&ReduceOnly(d.of(&[0, 1]))),
        OwnedCommand::DefineInstrument(mut define) if d.one_in(2) => {
            define.terms.symbol = any_symbol(d);
            define.terms.instrument =
                InstrumentId(d.weighed(&[(4, model.limits().instruments - 1), (1, 65_536 + 9)]));
            define.into()
        }
        _ => command,
    }
}

fn any_symbol(d: &mut Draw) -> Symbol {
    Symbol::new(format!("C{}", d.below(SYMBOLS)).as_bytes()).expect("short")
}

impl Generator {
    /// Now and then a step in the life of a contract.
    pub(super) fn about_contracts(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        use ContractState::{Ended, Settled, Trading};
        let [trading, ended, settled] = [Trading, Ended, Settled].map(|state| in_state(model, state));
        let is_halted = |id| model.instrument(id).is_some_and(|(terms, ..)| terms.phase == Phase::Halted);
        let halted = trading.iter().map(|(id, _)| *id).find(|id| is_halted(*id));
        let slice = model.last_settlement_slice();
        let set_phase =
            |instrument, phase| SetPhase { instrument, phase, reserved: [0; 3], act: act() }.into();
        let weight = |is_due: bool, weight: u64| if is_due { weight } else { 0 };
        let choice = d.weighed(&[
            (2_000, 0),
            (1 + weight(trading.len() < 3, 60), 1),
            (5, 2),
            // Several contracts often wait, so that their settlements overlap.
            (2 + weight(ended.len() > 1, 40) + weight(!ended.is_empty() && slice.is_some(), 300), 3),
            (weight(slice.is_some(), 200), 4),
            (weight(!settled.is_empty(), 4), 5),
            (weight(halted.is_some(), 100), 6),
            (1, 7),
        ]);
        Some(match choice {
            1 => self.listing(false, d),
            2 => {
                let at = d.weighed(&[
                    (4, 0),
                    (1, self.now),
                    (1, self.now + 1),
                    (3, self.now + 300),
                    (1, u64::MAX),
                ]);
                let instrument = self.any_instrument(d);
                let command = OwnedCommand::extra(&EndContract { instrument, at: Nanos(at), act: act() });
                let symbol = model.instrument(instrument).map(|(terms, ..)| terms.symbol);
                match if self.latest.checks_names_of_objects() { d.below(6) } else { 0 } {
                    1 => command.with(&NamedInstrument { instrument, symbol: symbol.unwrap_or_default() }),
                    2 => command.with(&NamedInstrument { instrument, symbol: any_symbol(d) }),
                    3 => command.with(&NamedCurrency { currency: CurrencyId(1), code: Default::default() }),
                    _ => command,
                }
            }
            3 => {
                let all: Vec<_> = model.contracts().collect();
                let from = if ended.is_empty() || d.one_in(4) { &all } else { &ended };
                let (id, Contract { cap, final_price, .. }) = (!from.is_empty()).then(|| d.of(from))?;
                let instrument = if d.one_in(20) { self.any_instrument(d) } else { id };
                let price = d.of(&[0, cap.0, cap.0, 333, 1_001, final_price.0, final_price.0, -1, cap.0 + 1]);
                OwnedCommand::extra(&SettleContract { instrument, price: Price(price), act: act() })
            }
            4 => OwnedCommand::extra(&NextSlice { after: Seq(slice?.0 - d.below(4) / 3) }),
            // The usual generator ends the day once the other instruments are closed.
            5 if d.one_in(3) => set_phase(InstrumentId::ALL, Phase::Closed),
            5 => OwnedCommand::from(EndDay { act: act() }).with(&KeepPhases(1)),
            6 => set_phase(halted?, Phase::Continuous),
            7 => set_phase(self.any_instrument(d), Phase::Halted),
            _ => return None,
        })
    }

    /// Mostly a valid listing. Those that are `usual` fit into one event.
    pub(super) fn listing(&mut self, is_usual: bool, d: &mut Draw) -> OwnedCommand {
        let (currency, price_decimals, quantity_decimals) =
            d.of(&[(1, 2, 0), (1, 2, 1), (1, 3, 1), (2, 2, 0), (2, 1, 1)]);
        let mut listing = ListContract {
            symbol: any_symbol(d),
            currency: CurrencyId(currency),
            price_decimals,
            quantity_decimals,
            tick: Price(5),
            lot: Qty(d.of(&[10, 10, 1])),
            cap: Price(d.weighed(&[(8, 2_000), (4, 1_500), (4, 3_000), (2, 1_020), (1, (1 << 40) / 5 * 5)])),
            // Contracts that are listed one after the other often expire together.
            expiry: Nanos(d.of(&[(self.now / 2_000 + 1) * 2_000, self.now + 5_000_000, self.now + DAY])),
            act: act(),
        };
        if is_usual {
            let expiry = Nanos(self.now + DAY);
            listing = ListContract {
                currency: CurrencyId(1),
                price_decimals: 2,
                quantity_decimals: 0,
                cap: Price(2_000),
                expiry,
                ..listing
            };
        }
        let mut description = "Will it rain in Zürich?".as_bytes().to_vec();
        match d.below(60) {
            45 => listing.symbol = Symbol::default(),
            46 => listing.symbol = Symbol::new(b"I1").expect("short"),
            47 => listing.tick = Price(d.of(&[0, -5, i64::MIN])),
            48 => listing.cap = Price(d.of(&[0, 5, 1_001, -10, (1 << 40) + 4, i64::MAX / 5 * 5])),
            49 => listing.lot = Qty(d.of(&[0, (1 << 40) + 1])),
            50 => listing.expiry = Nanos(d.of(&[0, self.now, self.now + 1])),
            51 | 52 => listing.currency = CurrencyId(d.of(&[0, 3, 999])),
            53 => listing.price_decimals = d.of(&[5, 13, 255]),
            54 => listing.quantity_decimals = d.of(&[5, 13, 255]),
            55 | 56 => description = d.of(&[&b""[..], b"  ", b"two\nlines", b"\xFF"]).to_vec(),
            57 | 58 => description = vec![b'?'; d.of(&[500, 501])],
            _ => {}
        }
        let command = OwnedCommand::extra(&listing).with_bytes(AttachmentKind::Description, &description);
        let command = if d.one_in(5) { with_ticks(command, d) } else { command };
        let command = if d.one_in(8) { command.with(&MinimumValue(Money(20_000))) } else { command };
        if d.one_in(5) { command } else { with_fees(command, d) }
    }
}
